// SPDX-License-Identifier: Apache-2.0
//
// What `leat check` warns of, and what it does not.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "operators/operators.h"
#include "projections/jobfile.h"
#include "scripts/script.h"
#include "operators/operator_registry.h"

#define JOB "job 'x' {}\n"
#define T "local t = table 't' [[id text primary key, n integer, at time, s text]] "

struct lint {
    const char *text, *want; // warnings without the file, a line each
};

static void warnings_of(const char *text, struct buf *out)
{
    struct script_options o = {.language = &job_language, .file = "j", .text = bytes_str(text)};
    struct err e = {0};
    struct plan *p;

    if (script_load(&p, &o, &e) != 0)
        fail_msg("%s\n%s", e.text, text);
    for (int i = 0; i < p->n_warnings; i++)
        buf_printf(out, "%s\n", p->warnings[i]);
    if (jobfile_check(p, out, &e) != 0)
        fail_msg("%s\n%s", e.text, text);
    plan_free(p);
}

static void check_all(const struct lint *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct buf out = BUF_EMPTY;

        warnings_of(list[i].text, &out);
        if (strcmp(buf_cstr(&out), list[i].want) != 0)
            fail_msg("%s\n--- warns\n%s--- not\n%s", list[i].text, buf_cstr(&out), list[i].want);
        buf_deinit(&out);
    }
}

// State that is never given up.
static void growing_state(void **state)
{
    static const struct lint list[] = {
        {JOB "from 'a' :by 'k' :aggregate { n = count() } :into 'c'",
         "j:2: in aggregate: without a window its state grows with the number of keys; a ttl "
         "expires inactive keys: :aggregate({...}, {ttl = \"30d\"})\n"},
        {JOB "from 'a' :by 'k' :window { size = '1m' } :aggregate { n = count() } :into 'c'", ""},
        {JOB "from 'a' :by 'k' :aggregate({ n = count() }, { ttl = '1d' }) :into 'c'", ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

#define TYPED                                                                                      \
    JOB "local a = from 'a' { schema = schema 'a' { id = 'integer' } } "                           \
        "local b = from 'b' { schema = schema 'b' { id = 'text' } }\n"
#define COUNT ":aggregate({ n = count() }, { ttl = '1d' })"
#define MIXED(word)                                                                                \
    "j:3: in " word ": the key id is a string in one merged stream and a number in another, so 7 " \
    "and \"7\" have separate states. Convert it, as in :by \"text(id)\" (law 1)\n"
#define SESSIONS JOB "from 'a' :by 'id' :window { gap = '1m' } :aggregate { n = count() } "

// Equal keys that would get separate states or rows, and rows that would share a key.
static void forms_of_keys(void **state)
{
    static const struct lint list[] = {
        {TYPED "a:by 'id' :merge(b:by 'id')" COUNT ":into 'c'", MIXED("aggregate")},
        {TYPED "a:merge(b) :set { x = '1' } :by 'id'" COUNT ":into 'c'", MIXED("aggregate")},
        {TYPED "a:merge(b) :by 'id' :sort() :lag { p = 'id' } :to 'c'", MIXED("lag")},
        {TYPED "a:merge(b) :by 'text(id)'" COUNT ":into 'c'", ""},
        {TYPED "a:merge(b) :set { id = 'text(id)' } :by 'id'" COUNT ":into 'c'", ""},
        {TYPED "a:merge(b) :by 'id' :to 'c'", ""},
        {TYPED "a:merge(b) :by 'id'" COUNT
               ":into(table 'c' [[ id decimal(9,0) primary key, n integer ]])",
         ""},
        {JOB "from 'a' :by 'dec(k)'" COUNT ":into 'c'",
         "j:2: in aggregate: c.key has the type any and gets decimals of any scale, so 1.5 and "
         "1.50 can get two rows after a restart. Declare the table, with a type such as "
         "decimal(38,2) for that column (law 2)\n"},
        {JOB "from 'a' :by 'dec(k)'" COUNT
             ":into(table 'c' [[ key decimal(38,2) primary key, n integer ]])",
         ""},
        {SESSIONS ":changes() :http('s', { batch = 9 })",
         "j:2: in http: when sessions merge, sink s gets a deletion whose key lacks window_start. "
         "Give it a key with both, as in key = \"text(id) .. '/' .. iso(window_start)\" (law 4)\n"},
        {SESSIONS ":changes() :http('s', { batch = 9, key = \"id .. iso(window_start)\" })", ""},
        {SESSIONS ":final() :http('s', { batch = 9 })", ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

// A filter between changes() and a copy or a changelog topic leaves old rows standing.
static void stale_rows(void **state)
{
    static const struct lint list[] = {
        {JOB T
         "from 'a' :into(t) t:changes() :where 'n > 0' :into(table 'u' [[id text primary key]])",
         "j:2: in where: a row of u becomes stale when its next change is filtered out. Read the "
         "rows with changelog() instead of changes() (law 4)\n"},
        {JOB T "from 'a' :into(t) t:changes() :into(table 'u' [[id text primary key]])", ""},
        {JOB T "from 'a' :into(t) t:changes() :where 'n > 0' :to 'b'",
         "j:2: in where: no tombstone is published when a row stops passing, so \"b\" keeps its "
         "last value that passed. Read the rows with changelog() instead of changes(). If the "
         "changes are meant as events, read $old in this condition, or end the line with "
         "`-- leat: allow law 4` (law 4)\n"},
        {JOB T "from 'a' :into(t) t:changes() :into(table 'u' [[s text primary key, id text]])",
         "j:2: in into: the primary key of u lacks id, so its rows stay when those of t are "
         "deleted or get another key. Read the rows with changelog() instead of changes() "
         "(law 4)\n"},
        {JOB T "from 'a' :into(t) t:changes() :where 'n > $old.n' :to 'b'", ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

static void statements(void **state)
{
    static const struct lint list[] = {
        {JOB T "from 'a' :map(function(v, ctx) ctx.db:sql 'delete from t' end)",
         "j:2: in map: a parked record does not block records of other keys from the rows that "
         "ctx.db:sql uses. Use get, put, patch, add and delete of ctx.db.TABLE (law 3)\n"},
        {JOB T "from 'a' :map(function(v, ctx) ctx.db.t:delete(v.id) end)", ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

// Behind changes() changes are counted, which is said once; behind a changelog source rows are.
static void counted_changes(void **state)
{
    static const char warning[] =
        "j:3: in aggregate: downstream of changes() it counts changes, not rows: a row that "
        "changes twice counts twice, and deletions count too. To count rows, use a view (select "
        "..., count(*) from the table group by ...). To count changes, end the line with "
        "`-- leat: allow law 4` (law 4)\n";
    static const struct lint list[] = {
        {JOB T " from 'a' { changelog = true } :into(t)\nlocal c = t:changes():by 's'"
               ":window { size = '1h' } c:aggregate { n = count() } :into 'b'\n"
               "c:aggregate { m = count() } :into 'c'",
         warning},
        {JOB "from 'a' { changelog = true } :by 'k' :aggregate { n = count() } :into 'c'", ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

// A stream or an aggregate that leads nowhere, a table that nobody fills.
static void unused(void **state)
{
    static const struct lint list[] = {
        {JOB "from 'a' :to 'b'\nfrom 'c'",
         "j:3: in from: nothing reads this stream: end it with :to or :into\n"},
        {JOB "local s = from 'a'\ns:where 'n > 1'\ns:to 'b'",
         "j:3: in where: nothing reads this stream: end it with :to or :into\n"},
        {JOB "from 'a' :by 'k' :window { size = '1m' } :aggregate { n = count() }",
         "j:2: in aggregate: its results are unused: add :into \"name\", :final() or :changes()\n"},
        {JOB T "\nfrom 'a' :to 'b'", "j:2: table t: nothing writes it\n"},
        {JOB T "\nfrom 'a' :map(function(v, ctx) ctx.db.t:put { id = v.id } end)", ""},
        {JOB T "\nfrom 'a' :match 'k' { X = t:put { id = 'id' } }", ""},
        {JOB "local x, rest = from 'a' :split 'n > 1'\nx:to 'b'", ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

#define TIMED JOB "local t = table 't' [[ id text primary key, at time ]] "
#define UNDOES(option)                                                                             \
    "j:2: table t: the second options table overrides `" option                                    \
    "` of the first: put all options in one table\n"
#define NO_TOPIC(name)                                                                             \
    "j:1: errors.dead: invalid topic name \"" name                                                 \
    "\", so the job cannot run on a server: fix the name or remove the setting\n"

// Settings that load, and do not do what they say.
static void settings_without_effect(void **state)
{
    static const struct lint list[] = {
        {TIMED "{ ttl = '1d after at' } { index = { 'at' } } from 'a' :into(t)", UNDOES("ttl")},
        {TIMED "{ without_rowid = true } {} {} from 'a' :into(t)", UNDOES("without_rowid")},
        {TIMED "{ index = { 'at' } } { index = { 'at, id' } } from 'a' :into(t)", UNDOES("index")},
        {TIMED "{ index = { 'at' } } { ttl = '1d after at' } from 'a' :into(t)", ""},
        {"job 'x' { errors = { dead = '' } }\nfrom 'a' :to 'b'", NO_TOPIC("")},
        {"job 'x' { errors = { dead = 'a b' } }\nfrom 'a' :to 'b'", NO_TOPIC("a b")},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

// What a job writes and reads, or where its dead records would fail again.
static void circles(void **state)
{
    static const struct lint list[] = {
        {"job 'x' { errors = { dead = 'a' } }\nfrom 'a' :to 'b'",
         "j:2: from \"a\" reads the dead-letter topic (errors.dead): each dead letter would fail "
         "again, endlessly\n"},
        {JOB "from 'a' :where 'n > 1'\n  :to 'a'",
         "j:3: in to: the job also reads \"a\" (line 2), so it consumes its own output\n"},
        {"job 'x' { errors = { dead = 'd' } }\nfrom 'a' :to 'b'", ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

// Windows, timers and unmatched records behind a source that never counts as idle.
static void waiting_for_ever(void **state)
{
    static const struct lint list[] = {
        {JOB "from 'a' { idle = false }\n  :by 'k' :window { size = '1m' }\n"
             "  :aggregate { n = count() } :final() :to 'b'",
         "j:2: from \"a\" has idle = false: the windows of line 4 wait for its next record, "
         "however long that takes\n"},
        {JOB "from 'a' { idle = false } :by 'k' :process { on = function() end, timer = function() "
             "end } :to 'b'",
         "j:2: from \"a\" has idle = false: the timers of line 2 wait for its next record, however "
         "long that takes\n"},
        {JOB "from 'a' { idle = false } :where 'n > 1' :to 'b'", ""},
        {JOB "from 'a' { idle = '1m' } :by 'k' :window { size = '1m' } :aggregate { n = count() }"
             " :final() :to 'b'",
         ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

// A named query that reads a whole table.
static void scans(void **state)
{
    static const struct lint list[] = {
        {JOB T "\nfrom 'a' :into(t, { id = 'id' })\n"
               "query 'q' { params = { s = 'text' }, sql = 'select * from t where s = :s' }",
         "j:4: query q does a full scan of table t: an index on the columns that it filters by "
         "would help\n"},
        {JOB T "{ index = { 's' } }\nfrom 'a' :into(t, { id = 'id' })\n"
               "query 'q' { params = { s = 'text' }, sql = 'select * from t where s = :s' }",
         ""},
        {JOB T "\nfrom 'a' :into(t, { id = 'id' })\n"
               "query 'q' { params = { id = 'text' }, sql = 'select * from t where id = :id' }",
         ""},
        // All rows are wanted; no index can be given to what an aggregate makes.
        {JOB T "\nfrom 'a' :into(t, { id = 'id' })\nquery 'q' { sql = 'select * from t' }", ""},
        {JOB "from 'a' :by 'k' :window { size = '1m' } :aggregate { n = count() } :into 'sums'\n"
             "query 'q' { params = { n = 'integer' }, sql = 'select * from sums where n = :n' }",
         ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

// An index on what every event changes.
static void costly_indexes(void **state)
{
    static const struct lint list[] = {
        {JOB "local c = table 'c' [[k text primary key, n integer]]\n"
             "  { index = { 'n desc', 'k, n' } }\n"
             "from 'a' :by 'k' :window { last = '1h', grace = 1 } :aggregate { n = count() }"
             " :into(c, { k = 'k', n = 'n' })",
         ""},
        {JOB "local c = table 'c' [[window_start time, k text, n integer,\n"
             "  primary key (k, window_start)]] { index = { 'n desc', 'window_start, k' } }\n"
             "from 'a' :by 'k' :window { size = '1h' } :aggregate { n = count() } :into(c)",
         "j:2: index \"n desc\" of table c: every event changes n and therefore the index, which "
         "slows down each write\n"},
        {JOB T "{ index = { 's, at', 's' } }\n"
               "from 'a' :into(t, { id = 'id', at = '$time', s = 's' })",
         "j:2: index \"s, at\" of table t: every event changes at and therefore the index, which "
         "slows down each write\n"},
        {JOB T "{ index = { 'n' } }\nfrom 'a' :match 'k' { X = t:add('id', { n = '1' }) }",
         "j:2: index \"n\" of table t: every event changes n and therefore the index, which slows "
         "down each write\n"},
        {JOB T "{ index = { 'n' } }\n"
               "from 'a' :match 'k' { X = t:add('id', { n = '1' }),\n"
               "  Y = t:put { id = 'id', s = 's' } }",
         ""},
        {JOB T "{ index = { \"s where at > 5\" } }\n"
               "from 'a' :into(t, { id = 'id', at = '$time', s = 's' })",
         ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

// A closed window is in time for the next one, unless it is given an earlier time.
static void late_results(void **state)
{
#define CLOSED(window)                                                                             \
    JOB "from 'a' { disorder = '1d' } :by 'k' :window { " window " }\n"                            \
        ":aggregate { n = count(), at = min 'at' } :final()\n"
#define NEXT(grace) "\n:window { size = '5m'" grace " } :aggregate { n = sum 'n' } :into 'c'"
    static const struct lint list[] = {
        {CLOSED("size = '1m', grace = '10s'") NEXT(""), ""},
        {CLOSED("size = '1h'") ":time 'window_start'" NEXT(""), ""},
        {CLOSED("gap = '1m'") ":time 'window_end'" NEXT(""), ""},
        {CLOSED("size = '1h'") ":time 'at'" NEXT(""),
         "j:4: in time: a window of line 3 is emitted at its end, so with an earlier time it can "
         "be late on line 5: give the window there a grace as long as the longest window, such as "
         "grace = \"1h\" (law 4)\n"},
        {CLOSED("gap = '1m'") ":time 'window_start'" NEXT(""),
         "j:4: in time: a window of line 3 is emitted at its end, so with an earlier time it can "
         "be late on line 5: give the window there a grace as long as the longest session, such as "
         "grace = \"1d\" (law 4)\n"},
        {CLOSED("gap = '1m'") ":time 'window_start'" NEXT(", grace = '1d'"), ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

static void lookups(void **state)
{
#define FILLED(options) JOB T options " from 'b' { changelog = true } :into(t)\n"
#define LOOKUP(options) " :join(t, { on = 'id', as = 'x'" options " }) :to 'c'"
#define RACES(advice)                                                                              \
    "j:3: in join: the result depends on whether a record arrives before or after a change of "    \
    "its row in \"b\". " advice " (law 2)\n"
    static const struct lint list[] = {
        {FILLED("") "from 'a'" LOOKUP(""),
         RACES("For the row at the record's time, give the table history = \"30d\", and the join "
               "at = \"$time\", wait = \"1m\"")},
        {FILLED("{ history = '1d' }") "from 'a'" LOOKUP(", at = '$time'"),
         RACES("To hold the record until the table has reached its time, add wait = \"1m\"")},
        {FILLED("{ history = '1d' }") "from 'a'" LOOKUP(", at = '$time', wait = '1m'"), ""},
        {JOB T "local a = from 'a' a:into(t) a" LOOKUP(""), ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

static void chained_joins(void **state)
{
#define FIRST(within) JOB "from 'a' :join(from 'b', { as = 'b', within = { " within " } })\n"
#define SECOND(options) ":join(from 'c', { as = 'c', within = { '0s', '2h' }" options " }) :to 'd'"
    static const struct lint list[] = {
        {FIRST("'0s', '1h'") SECOND(""),
         "j:3: in join: within counts from the later record of each pair of line 2. To count from "
         "the first stream's record, put :set { t = \"$time\" } before that join and :time \"t\" "
         "after it, and give this join grace = \"1h\" (law 4)\n"},
        {FIRST("'0s', '1h'") ":time 't'" SECOND(", grace = '1h'"), ""},
        {FIRST("'-1h', '0s'") SECOND(""), ""},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

#define MERGED JOB "local a = from 'a'\nlocal b = from 'b'\n"
#define TIMERS ":process { on = function(v) return v end, timer = function() return {} end"
#define WAITING                                                                                    \
    "local h = table 'h' [[id text primary key]] { history = '1d' } b:into(h) "                    \
    "a:join(h, { as = 'h', at = '$time', wait = '1m' })"
#define INTERLEAVE(word, lines)                                                                    \
    "j:4: in " word ": the result depends on how the records of lines " lines " interleave, "      \
    "which differs between a live job and a backlog. Write :sort() before it (law 2)\n"

// Streams that interleave by arrival are harmless until their order counts; :sort() fixes it.
static void arrival_order(void **state)
{
    static const struct lint list[] = {
        {MERGED "a:merge(b) :lag { p = 'x' } :to 'c'", INTERLEAVE("lag", "2 and 3")},
        {MERGED "a:merge(b) :sort() :lag { p = 'x' } :to 'c'", ""},
        {MERGED "a:merge(b) :to 'c'", ""},
        {MERGED "a:merge(a:where 'x') :lag { p = 'x' } :to 'c' b:to 'd'", ""},
        {MERGED "a" TIMERS " } :lag { p = 'x' } :to 'c' b:to 'd'", ""},
        {MERGED "a" TIMERS " } :by 'k' :lag { p = 'x' } :to 'c' b:to 'd'",
         INTERLEAVE("lag", "2 and 4")},
        {MERGED "a" TIMERS " } :dedupe { by = 'k', within = '1h' } :to 'c' b:to 'd'",
         INTERLEAVE("dedupe", "2 and 4") "j:4: in dedupe: records that are blocked upstream by a "
                                         "parked record may arrive after their ids have expired. "
                                         "Dedupe before the operator that blocks them (law 3)\n"},
        {JOB "from 'a' { disorder = '1s' }" TIMERS " } :to 'c'",
         "j:2: in process: with an out-of-order source (disorder), whether a timer fires before a "
         "record depends on the records of other keys. Add ordered = true (law 2)\n"},
        {JOB "from 'a' { disorder = '1s' }" TIMERS ", ordered = true } :to 'c'", ""},
        {JOB "from 'a' :window { last = '1m' } :aggregate { n = count() } :to 'c'",
         "j:2: in aggregate: whether a record counts the later ones of its key in the same "
         "millisecond depends on the watermark. Give the window grace = \"1ms\" to wait for them "
         "(law 2)\n"},
        {JOB "from 'a' { changelog = true } :by 'k'" TIMERS " } :to 'c'",
         "j:2: in process: after :by a tombstone of the changelog has no key, and is parked. Write "
         "the changelog :into(t), and read t:changes(), which has the deleted row (law 4)\n"},
        {JOB "from 'a' :sort() :dedupe { within = '1m' } :to 'c'", ""},
        {JOB "from 'a' :sort() :dedupe { by = 'id', within = '1m' } :to 'c'",
         "j:2: in dedupe: records that are blocked upstream by a parked record may arrive after "
         "their ids have expired. Dedupe before the operator that blocks them (law 3)\n"},
        {JOB T "{ history = '1d' } from 'b' { changelog = true } :into(t) from 'a' { disorder = 1 }"
               " :join(t, { as = 'x', at = '$time', wait = '1m' }) :lag { p = 'n' } :to 'c'",
         "j:2: in lag: with an out-of-order source (disorder), a retried record may overtake a "
         "record that waits in the join on line 2. Write :sort() before it (law 3)\n"},
        {MERGED T "a:into(t) b:into(t)",
         "j:4: in into: the records of lines 2 and 3 may both overwrite t.at, so the one that "
         "arrives last wins. Give each stream its own columns, give the table a history, or write "
         "it from one stream, after :sort() (law 2)\n"},
        {MERGED T "a:select { 'id', 'n' }:into(t) b:into(t, { id = 'id', s = 's' })", ""},
        {MERGED "local t = table 't' [[ a text, b decimal(9,2), x text, y text, "
                "primary key (a desc, b) ]] "
                "a:select { 'a', 'b', 'x' }:into(t) b:select { 'a', 'b', 'y' }:into(t)",
         ""},
        {MERGED T "a:merge(b):sort():into(t)", ""},
        {MERGED T WAITING ":into(t)",
         "j:4: in into: a record that fails before the join of line 4 is written after later "
         "records of other keys once it is retried. If different keys write one row of t, give "
         "that table a history (law 3)\n"},
        {MERGED T WAITING ":into(t, { id = '$key', n = 'n' })", ""},
        {MERGED T "a:match 'k' { A = t:patch('id', { n = 'n' }) } "
                  "b:match 'k' { B = t:patch('id', { s = 's' }) }",
         ""},
        {JOB T "from 'a' :into(t) t:changes { latest = true } :lag { p = 'n' } :to 'c'",
         "j:2: in lag: changes { latest = true } on line 2 omits changes depending on commit "
         "boundaries, so the result depends on the load. Use changes() (law 2)\n"},
    };

    (void)state;
    check_all(list, ARRAY_LEN(list));
}

#define DEADLINE                                                                                   \
    "on = function(v, ctx) ctx:deadline('d', ctx.time) end, timer = function() return {} end"

static void deadlines(void **state)
{
    static const struct lint list[] = {
        {JOB "from 'a' :by 'k' :process { " DEADLINE " } :to 'b'", NULL},
        {JOB "from 'a' :process { ordered = true, " DEADLINE " } :to 'b'",
         "waits for the watermark in the sort"},
        {JOB "from 'a' :map(function(v) return v end) :by 'k' :process { " DEADLINE " } :to 'b'",
         "may fire while it is parked"},
        {JOB "from 'a' :process { " DEADLINE " } :window { size = '1m' } "
             ":aggregate { n = count() } :into 'c'",
         "the watermark may pass a deadline"},
        {JOB "from 'a' :process { on = function(v, ctx) ctx:deadline('d', 1) ctx:timer('t', 1) "
             "end, timer = function() end } :to 'b'",
         "go by different clocks"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(list); i++) {
        struct buf out = BUF_EMPTY;

        warnings_of(list[i].text, &out);
        if (list[i].want != NULL ? strstr(buf_cstr(&out), list[i].want) == NULL
                                 : strstr(buf_cstr(&out), "deadline") != NULL)
            fail_msg("%s\n--- warns\n%s", list[i].text, buf_cstr(&out));
        buf_deinit(&out);
    }
}

#define VIEW(ttl, sql, key)                                                                        \
    JOB T ttl " local a = from 'a' a:into(t) local v = view 'v' [[" sql "]] "                      \
              "{ materialized = true, key = '" key "' } "
#define READ "a:join(v, { on = 'id', as = 'v' }):to 'o'"
#define TTL "{ ttl = '1d after at' }"

// Each `want` is a part of the warnings, or NULL if none may name a law.
static void check_laws(const struct lint *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct buf out = BUF_EMPTY;

        warnings_of(list[i].text, &out);
        if (list[i].want != NULL ? strstr(buf_cstr(&out), list[i].want) == NULL
                                 : strstr(buf_cstr(&out), "(law ") != NULL)
            fail_msg("%s\n--- warns\n%s", list[i].text, buf_cstr(&out));
        buf_deinit(&out);
    }
}

static void view_readers(void **state)
{
    static const struct lint list[] = {
        {VIEW(TTL, "select id, n from t where n > 0", "id") READ, NULL},
        {VIEW("", "select s, count(*) c from t group by s", "s") READ, "parked write to t"},
        {VIEW("", "select a.id, b.n from t a join t b on b.id = a.s", "id") READ, "(law 3)"},
        {VIEW("", "select a.id, b.n from t a left join t b on b.id = a.id", "id") READ, NULL},
        {VIEW(TTL, "select s, count(*) c from t group by s", "s") READ, "expired rows of t"},
        {VIEW("", "select id, n from t", "id") "v:changelog():where 'n > 0' :to 'o'", NULL},
        {VIEW("", "select id, n from t", "id") "v:changelog():by 'n' :aggregate { c = count() } "
                                               ":into 'c'",
         NULL},
        {VIEW("", "select id, n from t", "id") "v:changelog():by 'n' :aggregate { c = last 'id' } "
                                               ":into 'c'",
         "(law 2)"},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define ROWS JOB T "from 'a' { changelog = true } :into(t) "
#define RESHAPE(rest) ":map(function(v) return v and { n = v.n }" rest " end)"
#define COPY(key) ":into(table 'u' [[id text, s text, primary key (" key ")]])"

static void changes_as_rows(void **state)
{
    static const struct lint list[] = {
        {ROWS "t:changes()" RESHAPE("") ":to 'b'", "deletion of a row may be dropped"},
        {ROWS "t:changes()" RESHAPE(" or null") ":to 'b'", NULL},
        {ROWS "t:changelog()" RESHAPE("") ":to 'b'", NULL},
        {JOB T "from 'a' :into(t) t:changes()" RESHAPE("") ":to 'b'", NULL},
        {ROWS "t:changes():map(function(v) return v end)" COPY("id"), "so u keeps the row"},
        {ROWS "t:changes():to('b', { key = 's' })", "keeps the old key"},
        {ROWS "t:changes():to('b', { key = 'id' })", NULL},
        {ROWS "t:changelog():to('b', { key = 's' })", NULL},
        {ROWS "t:changes():where 'n > 0' :to('b', { key = 'id' })", "no tombstone"},
        {ROWS "t:changes():where 'n > 0' :set { was = '$old.n' } :to 'b'", "no tombstone"},
        {ROWS "t:changes():select { was = '$old.n' } :where 'was > 0' :to 'b'", NULL},
        {ROWS "t:changes():flatmap(function(v) return { v } end):to 'b'", "no tombstone"},
        {ROWS "t:changes():dedupe { within = '1m' } :to 'b'", "without :dedupe"},
        {ROWS "t:changes():process { on = function(v) if v then return {} end end } :to 'b'", NULL},
        {ROWS "t:changes():by 's'" COPY("s"), "lacks id"},
        {ROWS "t:changes()" COPY("s, id"), "an update can change s"},
        {ROWS "t:changelog()" COPY("s, id"), NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define PAIRS                                                                                      \
    JOB "local c = table 'c' [[id text, s text, primary key (id, s)]] "                            \
        "from 'a' { changelog = true } :into(c) c:changes()"
#define GROUPS(by, options)                                                                        \
    JOB "from 'a' :by(" by ") :aggregate({ n = count() }" options ") :changes()"
#define JOINED                                                                                     \
    JOB T "local r = table 'r' [[id text primary key, g text]] "                                   \
          "from 'a' :into(t) from 'b' :into(r) "                                                   \
          "t:changes():join(r, { on = 'id', as = 'r', kind = 'left' })"
#define APPEND ":postgres('pg', { table = 'log', columns = 'id text' })"

static void changes_under_other_keys(void **state)
{
    static const struct lint list[] = {
        {GROUPS("'s'", "") ":where 'n < 3' :to('b', { key = 's' })", "no tombstone"},
        {GROUPS("'s'", "") ":where 'n > $old.n' :to('b', { key = 's' })", NULL},
        {GROUPS("'s'", "") ":to('b', { key = 's' })", NULL},
        {JOINED ":to('b', { key = 'r.g' })", "keeps the old key"},
        {JOINED ":set { s = 'r.g' }" COPY("id, s"), "an update can change s"},
        {ROWS "t:changes():to('b', { key = function(v, ctx) return ctx.db.t:get(v.id).id end })",
         "another key"},
        {JOINED ":to('b.*', { route = 'r.g' })", "another topic"},
        {ROWS "t:changes():to('b.*', { route = 's' })", NULL},
        {ROWS "t:changes():set { id = 'upper(id)' } :to('b', { key = 'id' })", "the old row"},
        {ROWS "t:changes():select { i = 'id' } :by 'i' :to 'b'", "the old row"},
        {ROWS "t:changes():set { n = '1' } :to('b', { key = 'upper(id)' })", NULL},
        {ROWS "t:changes():set { id = 'upper(id)' }" COPY("id"), "the wrong row or none"},
        {ROWS "t:changes():select { s = 'id' }" COPY("s"), NULL},
        {ROWS "t:changes():select { s = '$key' }" COPY("s"), NULL},
        {PAIRS COPY("s, id"), "the wrong row or none"},
        {PAIRS COPY("id, s"), NULL},
        {GROUPS("'id', 's'", ", { ttl = '1d' }") COPY("s, id"), "the wrong row or none"},
        {GROUPS("'id', 's'", ", { ttl = '1d' }") COPY("id"), "the wrong row or none"},
        {GROUPS("'id', 's'", ", { ttl = '1d' }") COPY("id, s"), NULL},
        {GROUPS("'id', 's'", "") COPY("s, id"), NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

static void deletions_that_do_not_arrive(void **state)
{
    static const struct lint list[] = {
        {ROWS "t:changes():where 'n > 0' :http 'h'", "sink h keeps its last value"},
        {ROWS "t:changes()" RESHAPE("") ":http 'h'", "so sink h keeps the row"},
        {ROWS "t:changes():http('h', { path = '/:s' })", "another path"},
        {ROWS "t:changes():http('h', { path = '/:id', key = 's' })", NULL},
        {ROWS "t:changes():where 'n > $old.n' :http 'h'", NULL},
        {ROWS "t:changes()" APPEND, "the deletion of a row is parked"},
        {ROWS "t:changes():select { id = '$old.id' }" APPEND, NULL},
        {ROWS "t:changes():where 'id ~= nil'" APPEND, NULL},
        {JOB T "from 'a' :into(t) t:changes()" APPEND, NULL},
        {ROWS "t:changes():map(function(v) return { n = v.n } end) :to 'b'", "is parked here"},
        {ROWS "t:changes():by 'id'" COPY("id"), "after the :by of line 2"},
        {ROWS "local u = table 'u' [[id text primary key, n integer]] from 'b' :into(u) "
              "u:changes()" RESHAPE("") ":to 'c'",
         NULL},
        {ROWS "local u = table 'u' [[id text primary key references t on delete cascade]] "
              "from 'b' :into(u) u:changes()" RESHAPE("") ":to 'c'",
         "may be dropped"},
        {ROWS "local u = table 'u' [[id text primary key]] t:changes():into(u) "
              "u:changes()" APPEND,
         "is parked"},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define U "local u = table 'u' [[id text primary key, s text, was text]] "
#define LOG "local u = table 'u' [[id text, n integer, primary key (id, n)]] "
#define TABLE_ROWS ROWS U "t:changelog()"
#define SOURCE_ROWS JOB U "from 'a' { changelog = true }"
#define EVENTS_OF_T ROWS U "t:changes()"
#define MAP(body) ":map(function(v, ctx) " body " end)"
#define COUNTED ":by 's' :aggregate({ c = count() }) :into 'c'"
#define NIL_SAFE MAP("return { id = ctx.key, s = v and v.s or 'none' }")
#define PUT "ctx.db.u:put { id = v.id, s = v.s }"
#define WAS ":set { was = '$old.s' }"

static void deletions_that_become_rows(void **state)
{
    static const struct lint list[] = {
        {TABLE_ROWS NIL_SAFE ":into(u)", "builds a row all the same"},
        {TABLE_ROWS NIL_SAFE COUNTED, "builds a row all the same"},
        {SOURCE_ROWS NIL_SAFE ":to 'b'", "builds a row all the same"},
        {EVENTS_OF_T NIL_SAFE ":into(u)", "return null end"},
        {TABLE_ROWS MAP("return with(v or {}, { id = ctx.key })") ":into(u)", "builds a row"},
        {TABLE_ROWS ":flatmap(function(v, ctx) return { { id = ctx.key, s = v and v.s } } end)"
                    ":into(u)", "builds a row"},
        {TABLE_ROWS ":flatmap(function(v) local l = {} for _, x in ipairs(v and v.l or {}) do "
                    "l[#l + 1] = { id = x } end return l end) :into(u)", NULL},
        {TABLE_ROWS MAP("if not v then return { id = ctx.key, s = 'gone' } end "
                        "return { id = v.id, s = v.s }") ":into(u)", NULL},
        {TABLE_ROWS MAP("return { id = ctx.key, s = v and v.s, gone = v == nil }") ":to 'b'", NULL},
        {TABLE_ROWS MAP("local r = { id = ctx.key } if not v then r.s = 'gone' end return r")
                    ":into(u)", NULL},
        {TABLE_ROWS WAS ":into(u)", "makes a record of a deletion"},
        {SOURCE_ROWS WAS COUNTED, "makes a record of a deletion"},
        {EVENTS_OF_T WAS ":into(u)", "Read changelog(), and follow"},
        {TABLE_ROWS WAS ":where 'id ~= nil' :into(u)", NULL},
        {TABLE_ROWS WAS ":where 'was ~= nil' :into(u)", "makes a record of a deletion"},
        {TABLE_ROWS WAS ":to 'b'", NULL},
        {TABLE_ROWS ":select { id = 'id or $old.id', was = '$old.s' } :into(u)", NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

static void deletions_that_are_ignored(void **state)
{
    static const struct lint list[] = {
        {TABLE_ROWS MAP("if v then " PUT " end"), "does nothing for a deletion"},
        {SOURCE_ROWS MAP("if v then ctx.db.u:put(v) end"), "does nothing for a deletion"},
        {EVENTS_OF_T MAP("if v then " PUT " end"), "does nothing for a deletion"},
        {TABLE_ROWS MAP("if v then " PUT " else ctx.db.u:delete(ctx.key) end"), NULL},
        {TABLE_ROWS ":where 'n > 0'" MAP("if v then " PUT " else ctx.db.u:delete(ctx.key) end"),
         "drops its next change"},
        {ROWS LOG "t:changes()" MAP("if v then ctx.db.u:insert { id = v.id, n = v.n } end"), NULL},
        {TABLE_ROWS MAP(PUT), "is parked here"},
        {EVENTS_OF_T MAP(PUT), "is parked here"},
        {JOB T U "from 'a' :into(t) t:changes()" MAP(PUT), NULL},
        {TABLE_ROWS ":process { on = function(v) return v end } :into(u)", "none for a deletion"},
        {TABLE_ROWS ":process { on = function(v) return { id = v.id } end } :to 'b'", "is parked"},
        {TABLE_ROWS ":process { on = function(v, ctx) if v then return v end "
                    "ctx.db.u:delete(ctx.key) end } :into(u)", NULL},
        {TABLE_ROWS ":merge(from 'b') :where 'n > 0' :to 'c'", "merged with events"},
        {ROWS U "from 'b' :merge(t:changelog()) :into(u)", "merged with events"},
        {TABLE_ROWS ":merge(from 'b') :to 'c'", NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

static void filters_on_keys(void **state)
{
    static const struct lint list[] = {
        {EVENTS_OF_T ":where \"$key ~= 'x'\" :into(u)", NULL},
        {EVENTS_OF_T ":where \"id ~= 'x'\" :into(u)", NULL},
        {EVENTS_OF_T ":where \"id == 'x'\" :into(u)", "may be dropped"},
        {EVENTS_OF_T ":where \"s ~= 'x'\" :into(u)", "becomes stale"},
        {EVENTS_OF_T ":set { id = 's' } :where \"id ~= 'x'\" :to 'b'", "stops passing"},
        {EVENTS_OF_T ":by 's' :where \"$key ~= 'x'\" :to 'b'", "stops passing"},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define GET ":map(function(v, ctx) return ctx.db.t:get(v.id) end) :to 'o'"
#define BRANCH(write) JOB T "local a = from 'a' a" write " a"
#define JOIN(on) ":join(t, { on = '" on "', as = 'x' }) :to 'o'"
#define SQL "from 'a' :map(function(v, ctx) ctx.db:sql 'delete from t' end)"

static void table_reads(void **state)
{
    static const struct lint list[] = {
        {ROWS "from 'b'" GET, "what ctx.db finds in t depends"},
        {ROWS "from 'b' :map(function(v, ctx) ctx.db.t:add(v.id, { n = 1 }) end)", NULL},
        {JOB T "local s = from 'a' :merge(from 'b') :sort() "
               "s:into(t, { id = '$key' }) s" JOIN("$key"),
         NULL},
        {BRANCH(":into(t)") GET, "blocked behind a parked one"},
        {BRANCH(":where 'n > 0' :into(t)") JOIN("id"), "blocked behind a parked one"},
        {BRANCH(":into(t)") JOIN("s"), "blocked behind a parked one"},
        {BRANCH(":into(t, { id = '$key' })") JOIN("$key"), NULL},
        {BRANCH(":into(t)") JOIN("$key"), "blocked behind a parked one"},
        {BRANCH(":into(t)") ":by 'id'" JOIN("$key"), "blocked behind a parked one"},
        {BRANCH(":match 'k' { A = t:add('id', { n = '1' }) }") JOIN("id"), "blocked behind"},
        {JOB T "local a = from 'a' { key = 'id' } a:into(t) a" JOIN("id"), NULL},
        {JOB T "from 'a' :match 'k' { A = t:put { id = 'id' }, "
               "B = function(v, ctx) return ctx.db.t:get(v.id) end }",
         "blocked behind a parked one"},
        {JOB T "{ history = '1d' } local a = from 'a' a:into(t) "
               "a:join(t, { on = 'id', as = 'x', at = '$time', wait = '1m' }) :to 'o'",
         NULL},
        {JOB T "{ history = '1d' } from 'b' { changelog = true } :into(t) from 'a' "
               ":join(t, { as = 'x', at = '$time', wait = '1m' }) "
               ":join(from 'c', { as = 'y', within = '1m' }) :to 'o'",
         "its partners here may expire"},
        {JOB T "{ history = '1d' } from 'b' { changelog = true } :into(t) from 'a' "
               ":join(from 'c', { as = 'y', within = '1m' }) "
               ":join(t, { as = 'x', at = '$time', wait = '1m' }) :to 'o'",
         NULL},
        {JOB T TTL SQL, "it sees expired rows"},
        {"job 'x' { errors = { park = 'record' } }" T SQL, NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define CALL(call) ":map(function(v, ctx) local t = ctx.db.t " call " end)"
#define KEYED(write) JOB T "local a = from 'a' { key = 'id' } a" write " a"
#define EVENTS(write)                                                                              \
    JOB T "local e = entity 'e' { evolve = function() end } "                                      \
          "e:command 'c' { create = true, decide = function() end } "                              \
          "local a = e:events() a" write " a"
#define BLOCKED "blocked behind a parked one"

static void lookups_of_own_rows(void **state)
{
    static const struct lint list[] = {
        {KEYED(":into(t)") CALL("t:get(ctx.key)"), NULL},
        {KEYED(":into(t)") CALL("t:get(v.id)"), NULL},
        {KEYED(":into(t)") CALL("t:get(v.s)"), BLOCKED},
        {KEYED(":into(t)") CALL("t:get(v.x.id)"), BLOCKED},
        {KEYED(":into(t)") CALL("t:get(ctx.key .. 'x')"), BLOCKED},
        {KEYED(":into(t)") CALL("t:get(v.n and ctx.key or ctx.state)"), BLOCKED},
        {KEYED(":into(t)") CALL("t:get(ctx.key) t:get(v.s)"), BLOCKED},
        {KEYED(":into(t)") CALL("t:get(ctx.key) ctx.db[v.s]:get(v.s)"), BLOCKED},
        {KEYED(":into(t)") ":set { id = 's' }" CALL("t:get(v.id)"), BLOCKED},
        {KEYED(":set { id = 's' } :into(t)") CALL("t:get(ctx.key)"), BLOCKED},
        {KEYED(":into(t, { id = 's' })") JOIN("$key"), BLOCKED},
        {KEYED(":into(t)") CALL("ctx:emit(v, { key = v.s })") JOIN("$key"), BLOCKED},
        {BRANCH(CALL("t:put { id = ctx.key, n = 1 }")) CALL("t:get(ctx.key)"), NULL},
        {BRANCH(CALL("t:add(ctx.key, { n = 1 })")) JOIN("$key"), NULL},
        {BRANCH(CALL("t:put { id = v.s, s = ctx.key }")) JOIN("$key"), BLOCKED},
        {BRANCH(":match 'k' { A = t:add('$key', { n = '1' }) }") CALL("t:get(ctx.key)"), NULL},
        {BRANCH(":match 'k' { A = t:delete '$key', B = t:delete 's' }") JOIN("$key"), BLOCKED},
        {EVENTS(":where 'version == 1' :into(t)") JOIN("id"), NULL},
        {EVENTS(CALL("return with(v.data, { id = v.id })") ":into(t)") JOIN("id"), NULL},
        {EVENTS(CALL("return { id = v.data.id }") ":into(t)") JOIN("id"), BLOCKED},
        {EVENTS(CALL("t:add(v.id, { n = 1 })")) JOIN("id"), NULL},
        {EVENTS(":where 'version == 1' :into(t)") JOIN("data.id"), BLOCKED},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define ALARM(id, options)                                                                         \
    JOB T "from 'a' :process { on = function(v, ctx) ctx:timer('t', ctx.time) end, "               \
          "timer = function(_, ctx) return { id = " id ", n = 1 } end" options " } :into(t)"

static void keys_that_meet(void **state)
{
    static const struct lint list[] = {
        {ALARM("'all'", ""), "write one row of t for different keys"},
        {ALARM("ctx.key", ""), NULL},
        {ALARM("'all'", ", ordered = true"), NULL},
        {JOB "from 'a' :sort() :by 'k' :lag { p = 'n' } :to 'o'", "others overtake them"},
        {JOB "from 'a' :sort() :by 'k' :sort() :lag { p = 'n' } :to 'o'", NULL},
        {JOB T "from 'a' { key = 's' } :sort() :into(t)", "overwrite newer rows of t"},
        {JOB T "from 'a' { key = 's' } :sort() :by 'id' :into(t)", "overwrite newer rows of t"},
        {JOB T "from 'a' { key = 's' } :by 'id' :sort() :into(t)", NULL},
        {JOB T "from 'a' :by('id', 's') :sort() :into(t)", "overwrite newer rows of t"},
        {JOB T "from 'a' { key = 'id' } :sort() :by 'id' :into(t)", NULL},
        {JOB T "{ history = '1d' } from 'a' { key = 's' } :sort() :into(t)", NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define LOOKUP_AFTER(step)                                                                         \
    JOB T "local s = from 'a' { key = 'id' } s:into(t) for _ = 1, 40 do s = " step " end "         \
          "s:join(t, { on = 'id', as = 't' }) :to 'o'"

// Each of these plans has 2^40 paths, so an analysis that walks them all never ends.
static void many_paths(void **state)
{
    static const struct lint list[] = {
        {LOOKUP_AFTER("s:map(function(v) return v.n and v or { id = v.id } end)"), NULL},
        {LOOKUP_AFTER("s:where('n > 1'):merge(s:where('n <= 1'))"), NULL},
        {JOB "local s = from 'a' for i = 1, 40 do s = s:where('n > 1'):merge(s:where('n <= 1')) "
               "end s:by 'id' :lag { p = 'n' } :to 'out'", NULL},
        {JOB T "from 'a' :into(t) for i = 1, 40 do "
               "local c = table('c' .. i)('id text primary key references t(id)') "
               "t:changes():into(c) t = c end", NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(growing_state),
        cmocka_unit_test(forms_of_keys),
        cmocka_unit_test(stale_rows),
        cmocka_unit_test(deletions_that_become_rows),
        cmocka_unit_test(deletions_that_are_ignored),
        cmocka_unit_test(filters_on_keys),
        cmocka_unit_test(statements),
        cmocka_unit_test(counted_changes),
        cmocka_unit_test(unused),
        cmocka_unit_test(circles),
        cmocka_unit_test(settings_without_effect),
        cmocka_unit_test(waiting_for_ever),
        cmocka_unit_test(scans),
        cmocka_unit_test(costly_indexes),
        cmocka_unit_test(late_results),
        cmocka_unit_test(lookups),
        cmocka_unit_test(chained_joins),
        cmocka_unit_test(arrival_order),
        cmocka_unit_test(deadlines),
        cmocka_unit_test(view_readers),
        cmocka_unit_test(changes_as_rows),
        cmocka_unit_test(changes_under_other_keys),
        cmocka_unit_test(deletions_that_do_not_arrive),
        cmocka_unit_test(table_reads),
        cmocka_unit_test(lookups_of_own_rows),
        cmocka_unit_test(keys_that_meet),
        cmocka_unit_test(many_paths),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
