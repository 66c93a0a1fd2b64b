// SPDX-License-Identifier: Apache-2.0
//
// What `leat check` warns of, and what it does not.
#include "tests/unit/pipeline/lint_cases.h"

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
         "deletes inactive keys with their result rows: :aggregate({...}, {ttl = \"30d\"}). To "
         "keep all rows, end this line with `-- leat: allow state-without-ttl`\n"},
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

int suite_plan_lint(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(growing_state),
        cmocka_unit_test(forms_of_keys),
        cmocka_unit_test(stale_rows),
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
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
