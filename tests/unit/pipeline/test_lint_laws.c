// SPDX-License-Identifier: Apache-2.0
//
// The warnings of `leat check` that follow from what the nodes read and write: lookups, changes(),
// deletions and nulls.
#include "tests/unit/pipeline/lint_cases.h"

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
#define EDITION_4 "job 'x' { edition = 4 }\n"
#define HISTORY                                                                                    \
    ":postgres('pg', { table = 'log', columns = 'op text, id text', operation_column = 'op' })"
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
        {EDITION_4 T "from 'a' { changelog = true } :into(t) t:changes()" APPEND,
         "the deletion of a row is left out"},
        {ROWS "t:changes()" HISTORY, NULL},
        {ROWS "t:changes():where 'n > 0'" HISTORY, "sink pg keeps its last value"},
        {ROWS "t:changes():select { id = 's' }" HISTORY, "it reads the old row"},
        {ROWS "t:changes():http('h', { key = 's' })", NULL},
        {EDITION_4 T "from 'a' :into(t) t:changes():http('h', { key = 's' })", "path or key"},
        {JOB "from 'a' { changelog = true } :http('h', { path = '/:id' })", NULL},
        {EDITION_4 "from 'a' { changelog = true } :http('h', { path = '/:id' })", "different keys"},
        {ROWS "t:changelog():http('h', { path = '/:s', key = '$key' })", NULL},
        {ROWS "t:changelog():http('h', { path = '/:id?s=:s' })", "a deletion before the row"},
        {ROWS "t:changelog():http('h', { headers = { T = 's' } })", "header T of a row"},
        {ROWS "t:changelog():http('h', { headers = { T = 'id', V = '1' } })", NULL},
        {ROWS "t:changelog():http('h', { path = '/:id?s=:s', headers = { T = 's' } })", NULL},
        {ROWS "t:changelog():http('h', { id = 'n' })", "it stays deleted"},
        {EDITION_4 "from 'a' { changelog = true } :merge(from 'b' { changelog = true }) "
                   ":http('h', { key = 's' })",
         "between the merged changelogs"},
        {ROWS "local a, b = t:changelog():merge(from 'b' { changelog = true }):split 'n > 0' "
              "a:http 'h' b:http 'h'",
         "same destination"},
        {ROWS "local u = table 'u' 'id text primary key' from 'b' :into(u) "
              "t:changes():merge(u:changes()):http 'h'",
         "one merged table to another"},
        {ROWS "t:changelog():to 'o' from 'b' { changelog = true } :to 'o'", "same destination"},
        {ROWS "t:changelog():http 'h' from 'b' { changelog = true } :http 'h'", "same destination"},
        {ROWS "t:changelog():http 'h' from 'b' { changelog = true } :http('h', { path = '/b' })",
         NULL},
        {ROWS "t:changelog():http('h', { path = '/:id?s=:s', key = 's' })", "different keys"},
        {ROWS "t:changelog():http('h', { path = '/:id?s=:s', key = null })", "different keys"},
        {EDITION_4 "from 'a' :by 'id' :window { size = '1m' } :aggregate { n = count() } "
                   ":changes() :http('h', { batch = 9 })",
         "all windows of a group"},
        {ROWS "t:changelog():where 'n > 0' :http('h', { path = '/:id' })", NULL},
        {ROWS "t:changelog():http('h', { path = '/:s', key = 's' })", NULL},
        {ROWS "t:changelog():http('h', { path = '/:s' })", "can have different keys"},
        {ROWS "t:changelog():http('h', { path = '/:id', key = 's' })", "can have different keys"},
        {ROWS "t:changelog():where 'n ~= $old.n' :http 'h'", NULL},
        {ROWS "t:changelog():where 'n > 0' :set { m = '$old.n' } :http 'h'", "sent as events"},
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
                    ":into(u)",
         "builds a row"},
        {TABLE_ROWS ":flatmap(function(v) local l = {} for _, x in ipairs(v and v.l or {}) do "
                    "l[#l + 1] = { id = x } end return l end) :into(u)",
         NULL},
        {TABLE_ROWS MAP("if not v then return { id = ctx.key, s = 'gone' } end "
                        "return { id = v.id, s = v.s }") ":into(u)",
         NULL},
        {TABLE_ROWS MAP("return { id = ctx.key, s = v and v.s, gone = v == nil }") ":to 'b'", NULL},
        {TABLE_ROWS MAP(
             "local r = { id = ctx.key } if not v then r.s = 'gone' end return r") ":into(u)",
         NULL},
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
                    "ctx.db.u:delete(ctx.key) end } :into(u)",
         NULL},
        {TABLE_ROWS ":merge(from 'b') :where 'n > 0' :to 'c'", "merged with events"},
        {ROWS U "from 'b' :merge(t:changelog()) :into(u)", "merged with events"},
        {TABLE_ROWS ":merge(from 'b') :to 'c'", NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define MATCH(cases) ":match 'k' { " cases " }"
#define CASE(name, body) name " = function(v, ctx) " body " end"
#define LOOP(head)                                                                                 \
    ":flatmap(function(v, ctx) local l = {} for " head " do "                                      \
    "l[#l + 1] = { id = ctx.key, s = v and v.s } end return l end) :into(u)"
#define PATCH "ctx.db.u:patch(ctx.key, { s = v.s })"
#define OTHER_ROWS JOB U "from 'b' { changelog = true } :into(u) from 'a' { changelog = true }"

static void deletions_in_cases_loops_and_patches(void **state)
{
    static const struct lint list[] = {
        {SOURCE_ROWS MATCH(CASE("A", PUT)), "no case removes the copy"},
        {SOURCE_ROWS MATCH("A = u:put { id = 'id' }, B = u:delete 'id'"), "no case removes"},
        {SOURCE_ROWS MATCH("A = u:put { id = 'id' }, _ = u:delete '$key'"), NULL},
        {SOURCE_ROWS MATCH(CASE("A", PUT) ", " CASE("_", "ctx.db.u:delete(ctx.key)")), NULL},
        {SOURCE_ROWS ":match \"k or 'gone'\" { A = u:put { id = 'id' }, gone = u:delete '$key' }",
         NULL},
        {SOURCE_ROWS MATCH("A = u:put { id = 's' }"), NULL},
        {SOURCE_ROWS MATCH(CASE("_", PUT)), "is parked here"},
        {SOURCE_ROWS MATCH(CASE("A", "return v")) ":into(u)", "in the case `_`"},
        {JOB U "from 'a'" MATCH(CASE("A", PUT)), NULL},
        {SOURCE_ROWS LOOP("i = 1, 2"), "builds a row"},
        {SOURCE_ROWS LOOP("_ in ipairs { 'a', 'b' }"), "builds a row"},
        {SOURCE_ROWS LOOP("i = 1, #{ 'a', 'b' }"), "builds a row"},
        {SOURCE_ROWS LOOP("i = 1, #(v and v.l or {})"), NULL},
        {SOURCE_ROWS LOOP("i = 1, v and v.n or 0"), NULL},
        {SOURCE_ROWS LOOP("_ in pairs(v or {})"), NULL},
        {SOURCE_ROWS MAP("for _ in pairs(v or {}) do end ctx:emit { id = ctx.key }") ":into(u)",
         "builds a row"},
        {SOURCE_ROWS MAP("if v then local r = {} for k, x in pairs(v) do r[k] = x end "
                         "ctx.db.u:put(r) end"),
         "does nothing for a deletion"},
        {OTHER_ROWS MAP("if v then " PATCH " end"), "so u keeps its values"},
        {OTHER_ROWS MATCH("A = u:patch('id', { s = 's' })"), "no case removes"},
        {SOURCE_ROWS MAP("if v then " PATCH " else ctx.db.u:patch(ctx.key, { s = null }) end"),
         NULL},
        {SOURCE_ROWS MAP("if v then ctx.db.u:patch(v.s, { was = v.id }) end"), NULL},
        {JOB U "local a = from 'a' { changelog = true } a:into(u) a" MAP("if v then " PATCH " end"),
         NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define JOB_4 "job 'x' { edition = 4, errors = { park = 'record' } }\n" U
#define RETURNS(row) "from 'a'" MAP("return " row) ":into(u)"
#define ENTITY(type, data, evolve, published)                                                      \
    JOB_4 "local e = entity 'e' { evolve = function(s, e) " evolve " end } "                       \
          "e:command 'set' { params = { p = " type " }, "                                          \
          "decide = function(c, s, ctx) ctx:event('Set', " data ") end } "                         \
          "e:command 'show' { decide = function(c, s, ctx) ctx:event('Shown', " published          \
          ") end } e:events()" MAP("return { id = v.id, s = v.data.s }") ":into(u)"
#define KEEP "s.q = e.data.p"
#define OMITTED "stored field q is null, the event omits it"

static void nulls_in_entities(void **state)
{
    static const struct lint list[] = {
        {ENTITY("'text?'", "c", KEEP, "{ s = s.q }"), OMITTED},
        {ENTITY("'text'", "c", KEEP, "{ s = s.q }"), NULL},
        {ENTITY("'text?'", "c", KEEP, "{ s = s.q or null }"), NULL},
        {ENTITY("'text?'", "c", KEEP, "{ other = s.q }"), NULL},
        {ENTITY("'text?'", "c", "s.q = e.data.p or 'none'", "{ s = s.q }"), NULL},
        {ENTITY("'text?'", "c", "s.q = e.data.p or null", "{ s = s.q }"), OMITTED},
        {ENTITY("'text?'", "c", "return { q = e.data.p }", "{ s = s.q }"), OMITTED},
        {ENTITY("'text?'", "c", "s.q = s.r s.r = e.data.p", "{ s = s.q }"), OMITTED},
        {ENTITY("'text?'", "{ q = c.p or null }", "return with(s, e.data)", "{ s = s.q }"),
         OMITTED},
        {ENTITY("'text?'", "{ p = c.p or 'none' }", KEEP, "{ s = s.q }"), NULL},
        {ENTITY("{ q = 'text?' }", "c", "s.o = e.data.p", "{ s = s.o.q }"), OMITTED},
        {ENTITY("'text?'", "c", "s.s = e.data.p", "s"), "In evolve, write s ="},
        {ENTITY("'text?'", "c", "s.s = e.data.p or null", "s"), NULL},
        {ENTITY("'text'", "c", "", "{ s = ctx.db.u:get('a').was }"), "stored field was is null"},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define DEEP                                                                                       \
    "local f = function(v) return { id = v.id, s = v.s } end "                                     \
    "for _ = 1, 110 do local g = f f = function(v) return (g(v)) end end "
#define PROXY "setmetatable({}, { __index = v })"

static void nulls_that_are_hard_to_follow(void **state)
{
    static const struct lint list[] = {
        {JOB_4 RETURNS("{ id = v.id, s = ctx.db:sql('select was from u')[1].was }"), "field was"},
        {JOB_4 RETURNS("{ id = v.id, s = ctx.db:sql('select was from u')[1].was or null }"), NULL},
        {JOB_4 "view 'w' [[select id, was from u]] { materialized = true, key = 'id' } " RETURNS(
             "{ id = v.id, s = ctx.db.w:get(v.id).was }"),
         "stored field was"},
        {JOB_4 RETURNS("setmetatable({ id = v.id, s = v.s }, {})"), "field s is null"},
        {JOB_4 RETURNS("setmetatable({ id = v.id, s = v.s or null }, {})"), NULL},
        {JOB_4 RETURNS("{ id = v.id, s = " PROXY ".s }"), "uses a metatable"},
        {JOB_4 RETURNS("{ id = v.id, s = " PROXY ".s or null }"), NULL},
        {JOB_4 DEEP RETURNS("f(v)"), "too complex to analyse"},
        {JOB_4 DEEP "from 'a'" MAP("ctx.db.u:put(f(v))"), "too complex to analyse"},
        {JOB_4 DEEP "from 'a' :map(f) :to 'b'", NULL},
        {JOB_4 DEEP "from 'a' :where(f) :into(u)", NULL},
        {JOB_4 RETURNS("{ id = v.id, s = uuid('a', v.s) }"), "field s is null"},
        {JOB_4 RETURNS("{ id = v.id, s = greatest('a', v.s) }"), "field s is null"},
        {JOB_4 "from 'a' :process { on = function(v, ctx) local r = { id = v.id, s = v.s } "
               "ctx.state.last = r return r end } :into(u)",
         "field s is null"},
        {JOB_4 "from 'a' :process { on = function(v, ctx) local s = ctx.state s.a = s.b s.b = v.s "
               "return { id = v.id, s = s.a } end } :into(u)",
         "stored field a is null"},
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
               ":join(from 'c', { as = 'y', within = { 0, 9 } }) :to 'o'",
         NULL},
        {JOB T "{ history = '1d' } from 'b' { changelog = true } :into(t) from 'a' "
               ":join(from 'c', { as = 'y', within = { 0, 9 } }) "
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

#define PUT_AT(id) ":map(function(v, ctx) ctx.db.t:put { id = " id ", n = 1 } end)"
#define PATCH_OF(column) ":map(function(v, ctx) ctx.db.t:patch(v.id, { " column " = 2 }) end)"
#define WAITED                                                                                     \
    JOB T "local h = table 'h' 'id text primary key' { history = '1d' } from 'b' :into(h) "        \
          "from 'a' :join(h, { as = 'h', at = '$time', wait = '1m' })"
#define PUT_RECORD ":map(function(v, ctx) ctx.db.t:put(v) end)"
#define TIMER_PUTS(id)                                                                             \
    JOB T "from 'a' :process { on = function(v, ctx) ctx:timer('t', ctx.time) end, "               \
          "timer = function(_, ctx) ctx.db.t:put { id = " id ", n = 1 } end }"
#define TWO_PARTS "local u = table 'u' 'a text, b text, n integer, primary key (a, b)' "
#define EXPIRES(by, put)                                                                           \
    JOB TWO_PARTS                                                                                  \
        "from 'a'" by ":process { on = function(v, ctx) ctx.db.u:put" put                          \
        " ctx:timer('t', 1) end, "                                                                 \
        "timer = function(_, ctx) ctx.db.u:delete { a = ctx.key[1], b = ctx.key[2] } end }"
#define DISORDERED_COUNT                                                                           \
    JOB "from 'a' { disorder = '3s' } :window { size = '1m' } :aggregate { n = count() }"
#define QUIET                                                                                      \
    ":process { on = function(v, ctx) ctx:timer('t', ctx.time) end, timer = function() end }"
#define WINDOWS_OF(source) source ":window { size = '1m' } :aggregate { n = count() }"
#define SLIDING ":window { last = '1m', grace = '1ms' } :aggregate { n = count() }"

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
        {JOB T "from 'a' { key = 's' }" SLIDING ":into(t)", "overwrite newer rows of t"},
        {JOB T "from 'a' { key = 'id' }" SLIDING ":into(t)", NULL},
        {JOB "local a = from 'a' a:sort() :merge(a:where 'n > 0') :http 'h'", "can get one id"},
        {JOB T "from 'a' { key = 's' } :sort()" PUT_AT("v.id"), "overwrite newer rows of t"},
        {JOB T "from 'a' { key = 's' } :sort()" PUT_AT("ctx.key"), NULL},
        {JOB T "from 'a' :merge(from 'b')" PUT_AT("ctx.key"), "may both overwrite t.n"},
        {JOB T "from 'a'" PUT_AT("v.id") " from 'b'" PATCH_OF("n"), "may both overwrite t.n"},
        {JOB T "from 'a'" PUT_AT("v.id") " from 'b'" PATCH_OF("at"), NULL},
        {JOB T "from 'a' :merge(from 'b') :sort()" PUT_AT("ctx.key"), NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

static void waiting_joins_and_windows(void **state)
{
    static const struct lint list[] = {
        {WAITED PUT_AT("v.id"), "is written after later records of other keys"},
        {WAITED PUT_AT("ctx.key"), NULL},
        {WAITED ":dedupe { within = '1m' } :to 'o'", NULL},
        {WAITED ":lag({ p = 'n' }, { ttl = '1m' }) :to 'o'", NULL},
        {WAITED ":process { ttl = '1m', on = function(v) return v end } :to 'o'", NULL},
        {WAITED ":aggregate({ n = count() }, { ttl = '1m' }) :into 'c'", NULL},
        {WAITED ":lag { p = 'n' } :to 'o'", NULL},
        {JOB
         "local a = " WINDOWS_OF("from 'a'") ":final() a:time '$time + 1' :merge(a, " WINDOWS_OF(
             "from 'b'") ":final()) :sort() :to 'o'",
         "that end together"},
        {JOB WINDOWS_OF("from 'a'") ":final() :merge(" WINDOWS_OF(
             "from 'b'") ":final()) :time '$time + 1' :merge(from 'c') :sort() :to 'o'",
         "that end together"},
        {WAITED
         ":map(function(v, ctx) if not ctx.db.k:get(v.id) then ctx.db.k:put { id = v.id } end "
         "end) table 'k' 'id text primary key'",
         "is written after later records of other keys"},
        {JOB WINDOWS_OF("from 'a'") ":final() :merge(" WINDOWS_OF(
             "from 'b'") ":final()) :sort() :to 'o'",
         "that end together"},
        {JOB WINDOWS_OF("from 'a'") ":final() :time '$time + 1' :merge(" WINDOWS_OF(
             "from 'b'") ":final()) :sort() :to 'o'",
         NULL},
        {JOB WINDOWS_OF("from 'a'") ":final() :time 'window_start' :merge(" WINDOWS_OF(
             "from 'b'") ":final() :time 'window_start') :sort() :to 'o'",
         "that end together"},
        {JOB "local a = from 'a' " WINDOWS_OF("a") ":final() :merge(" WINDOWS_OF(
             "a") ":final()) :sort() :to 'o'",
         NULL},
        {JOB "local a = " WINDOWS_OF(
             "from 'a'") ":changes() a:join(a, { as = 'j', within = { '0s', '1m' } }) :to 'o'",
         "under the window of the change that arrives second"},
        {JOB "local a = " WINDOWS_OF("from 'a'") ":changes() a:join(a, { as = 'j', within = { "
                                                 "'0s', '1m' } }) :by 'n' :to 'o'",
         NULL},
        {JOB WINDOWS_OF("from 'a'") ":final() :merge(" WINDOWS_OF(
             "from 'b'") ":final()) :time '$time + 1' :sort() :to 'o'",
         "that end together"},
        {WAITED ":map(function(v, ctx) return ctx.db.e:get(ctx.key) end) :to 'o' "
                "table 'e' 'id text primary key, at time' { ttl = '1m after at' }",
         NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

static void running_results_as_ids(void **state)
{
    static const struct lint list[] = {
        {JOB "from 'a' :aggregate { n = count() } :changes() :dedupe { by = 'n', within = '1m' } "
             ":to 'o'",
         "the id is a running result"},
        {JOB "local c = table 'c' 'id text primary key, n integer' "
             "from 'a' :match 'kind' { one = { c:add('id', { n = '1' }) } } "
             "c:changes() :dedupe { by = 'n', within = '1m' } :to 'o'",
         "the id is a running result"},
        {JOB "local c = table 'c' 'id text primary key, n integer' "
             "from 'a' :map(function(v, ctx) ctx.db.c:add(ctx.key, { n = 1 }) end) "
             "c:changes() :dedupe { by = 'n', within = '1m' } :to 'o'",
         "the id is a running result"},
        {JOB "local c = table 'c' 'id text primary key, n integer' "
             "from 'a' :map(function(v, ctx) ctx.db.c:insert { id = ctx.key, n = 1 } end) "
             "c:changes() :where '$old == nil' :dedupe { by = 'n', within = '1m' } :to 'o'",
         NULL},
        {JOB "local c = table 'c' 'id text primary key, n integer' from 'a' :into(c) "
             "c:changes() :where '$old ~= nil' :dedupe { by = 'n', within = '1m' } :to 'o'",
         NULL},
        {JOB "from 'a' :aggregate { n = count() } :changes() :dedupe { by = '$old.n', within = "
             "'1m' } :to 'o'",
         "the id is a running result"},
        {JOB "from 'a' :by 'k' :aggregate({ n = count() }, { ttl = '1d' }) :changes() "
             ":where '$old ~= nil' :dedupe { by = 'k', within = '1m' } :to 'o'",
         NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

static void writes_of_functions_and_timers(void **state)
{
    static const struct lint list[] = {
        {JOB T "from 'a' { key = 'id' } :sort()" PUT_RECORD, NULL},
        {JOB T "from 'a' { key = 's' } :sort()" PUT_RECORD, "overwrite newer rows of t"},
        {JOB TWO_PARTS "from 'a' :by('a', 'b') :sort() "
                       ":map(function(v, ctx) ctx.db.u:put { a = v.a, b = v.b, n = 1 } end)",
         NULL},
        {JOB TWO_PARTS "from 'a' :by('a', 'c') :sort() "
                       ":map(function(v, ctx) ctx.db.u:put { a = v.a, b = v.b, n = 1 } end)",
         "overwrite newer rows of u"},
        {JOB T "from 'a' :select { 'id', 'n' }" PUT_RECORD
               " from 'b' :select { 'id', 'at' }" PUT_RECORD,
         NULL},
        {JOB T "from 'a' :select { 'id', 'n' }" PUT_RECORD " from 'b'" PUT_RECORD,
         "may both overwrite t.n"},
        {JOB T
         "from 'a'" PUT_AT("v.id") " from 'b' :map(function(v, ctx) ctx.db.t:delete(v.id) end)",
         "may both overwrite t.n"},
        {JOB T TWO_PARTS "from 'a' :merge(from 'b') "
                         ":map(function(v, ctx) (v.p and ctx.db.t or ctx.db.u):put(v) end)",
         "may both overwrite"},
        {TIMER_PUTS("'all'"), "write one row of t for different keys"},
        {TIMER_PUTS("ctx.key"), NULL},
        {JOB "from 'a'" SLIDING ":by 's' :lag { p = 'n' } :to 'o'", "others overtake them"},
        {JOB "from 'a'" SLIDING ":by 's' :sort() :lag { p = 'n' } :to 'o'", NULL},
        {JOB T "local a = from 'a' { key = 's' } :sort() a:set { n = '1' } :merge(a) :into(t)",
         "overwrite newer rows of t"},
        {JOB T
         "local h = table 'h' 'id text primary key' { history = '1d' } from 'b' :into(h) "
         "local function look(s) return s:join(h, { as = 'h', at = '$time', wait = '1m' }) end "
         "local a = look(from 'a') look(a) :merge(a) :lag { p = 'n' } :to 'o'",
         "interleave"},
        {DISORDERED_COUNT ":changes()" QUIET, "whether a timer fires before a record"},
        {DISORDERED_COUNT ":final()" QUIET, NULL},
        {TIMER_PUTS("ctx.state.id"), "write one row of t for different keys"},
        {TIMER_PUTS("ctx.key[1]"), NULL},
        {EXPIRES(":by('a', 'b')", "{ a = v.a, b = v.b, n = 1 }"), NULL},
        {EXPIRES(":by('a', 'b')", "(v)"), NULL},
        {EXPIRES(":by('a', 'c')", "{ a = v.a, b = v.b, n = v.c }"), "write one row of u"},
        {EXPIRES(":by('a', 'b') :set { b = 'c' }", "(v)"), "write one row of u"},
        {TIMER_PUTS("tostring(ctx.key) .. '/' .. ctx.time"), NULL},
        {JOB T "from 'a' :process { on = function(v, ctx) ctx.db.t:put(v) ctx:timer('t', 1) end, "
               "timer = function(_, ctx) ctx.db.t:add('all', { n = 1 }) end }",
         NULL},
        {JOB T "from 'a' :merge(from 'b') :map(function(v, ctx) ctx.db.t:delete(v.id) end)", NULL},
        {JOB T TWO_PARTS "from 'a' :merge(from 'b') :map(function(v, ctx) "
                         "(v.p and ctx.db.t or ctx.db.u):add(v.id, { n = 1 }) end)",
         NULL},
        {JOB T "from 'a' :by 's' :sort()" SLIDING ":into(t)", "overwrite newer rows of t"},
        {JOB "local a = from 'a' :where 'n > 0' a:sort() :merge(a) :http 'h'", "can get one id"},
        {JOB "local a = from 'a' a:sort() :merge(a) :merge(from 'b') :http 'h'", "can get one id"},
        {JOB "local a = from 'a' a:merge(from 'b') :merge(a:sort()) :http 'h'", "can get one id"},
        {JOB "local a, b = from 'a' :split 'n > 0' a:sort() :merge(b) :http 'h'", NULL},
        {JOB T "from 'a' :by 's'" SLIDING ":into(t)", NULL},
        {JOB "local a = from 'a' a:where 'n == 0' :sort() :merge(a:where 'n > 0') :http 'h'", NULL},
        {JOB "local a = from 'a' a:sort() :merge(a:set { n = '1' }) :http 'h'", NULL},
        {JOB "local a = from 'a' :sort() a:merge(a:where 'n > 0') :http 'h'", NULL},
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
             "end s:by 'id' :lag { p = 'n' } :to 'out'",
         NULL},
        {JOB
         "local function split(s) for i = 1, 40 do s = s:where('n > 1'):merge(s:where('n <= 1'))"
         " end return s end split(split(from 'a'):process { timer = function() return {} end, "
         "on = function(v, ctx) ctx:deadline('due', ctx.time + 1000) end }) :to 'out'",
         NULL},
        {JOB T "from 'a' :into(t) for i = 1, 40 do "
               "local c = table('c' .. i)('id text primary key references t(id)') "
               "t:changes():into(c) t = c end",
         NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

#define TOTAL(rows, by) rows ":changelog():by '" by "' :aggregate { total = sum 'n' } "
#define PUBLISHED ":changes():to 'o'"
#define PARTIAL "results that never existed"
#define SUMS VIEW("", "select s, sum(n) n from t group by s", "s")
#define OTHER "local u = table 'u' [[id text primary key, s text, n integer]] "
#define FILLED SUMS OTHER "v:changelog():select { id = 's', 'n' } :into(u) "
#define SECOND(rows) "view 'w' 'select sum(n) n from " rows "' { materialized = true } "

static void partial_totals(void **state)
{
    static const struct lint list[] = {
        {SUMS TOTAL("v", "n % 2") PUBLISHED, "Aggregate in a materialized view"},
        {SUMS TOTAL("v", "s") PUBLISHED, NULL},
        {SUMS TOTAL("v", "upper(s)") PUBLISHED, PARTIAL},
        {SUMS TOTAL("v", "n % 2") ":changes { latest = true } :to 'o'", PARTIAL},
        {SUMS OTHER "v:changelog():select { id = 's', 'n' } :into(u) " TOTAL(
             "u", "n % 2") ":changes { latest = true } :to 'o'",
         "view that reads v,"},
        {FILLED SECOND("u") PUBLISHED, "Select from v instead"},
        {FILLED "view 'p' 'select * from u' " SECOND("p") ":changelog():to 'o'", PARTIAL},
        {SUMS OTHER SECOND("u") PUBLISHED " v:changelog():select { id = 's', 'n' } :into(u)",
         PARTIAL},
        {FILLED SECOND("v") PUBLISHED, NULL},
        {FILLED SECOND("u"), NULL},
        {JOB T "from 'a' :explode('l', 'id'):into(t) " TOTAL(
             "t", "s") ":changes { latest = true } :to 'o'",
         NULL},
        {SUMS TOTAL("v", "n % 2") ":into 'sums'", NULL},
        {SUMS TOTAL("v", "n % 2") ":changes():http 'hook'", PARTIAL},
        {ROWS TOTAL("t", "s") PUBLISHED, NULL},
        {ROWS OTHER TOTAL("t", "s") ":changes():select { id = 's', n = 'total' } :into(u) " TOTAL(
             "u", "n % 2") PUBLISHED,
         PARTIAL},
        {JOB T "from 'a' :map(function(v) return v end):into(t) " TOTAL("t", "s") PUBLISHED, NULL},
        {JOB T "from 'a' :explode('l', 'id'):into(t) " TOTAL("t", "s") PUBLISHED, "latest = true"},
        {JOB T "from 'a' { changelog = true } :by 'id' :into(t) " TOTAL("t", "s") PUBLISHED,
         PARTIAL},
        {JOB T "from 'a' :map(function(v, ctx) ctx.db.t:put(v.a) ctx.db.t:put(v.b) end) " TOTAL(
             "t", "s") PUBLISHED,
         PARTIAL},
        {JOB T "local a = from 'a' a:into(t) a:set { id = 's' } :into(t) " TOTAL("t", "s")
             PUBLISHED,
         PARTIAL},
        {JOB T OTHER "local a = from 'a' { changelog = true } a:where 'n > 0' :into(t) "
                     "a:where 'n <= 0' :into(u) t:changelog():merge(u:changelog()) "
                     ":aggregate { total = sum 'n' } " PUBLISHED,
         PARTIAL},
        {JOB "from 'a' { changelog = true } :explode('l', 'n'):by 's' "
             ":aggregate { total = sum 'n' } " PUBLISHED,
         NULL},
        {ROWS "from 'b' :flatmap(function(v) return v.l end):to 'c' " TOTAL("t", "s") PUBLISHED,
         NULL},
    };

    (void)state;
    check_laws(list, ARRAY_LEN(list));
}

int suite_plan_lint_laws(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(view_readers),
        cmocka_unit_test(changes_as_rows),
        cmocka_unit_test(changes_under_other_keys),
        cmocka_unit_test(deletions_that_do_not_arrive),
        cmocka_unit_test(deletions_that_become_rows),
        cmocka_unit_test(deletions_that_are_ignored),
        cmocka_unit_test(deletions_in_cases_loops_and_patches),
        cmocka_unit_test(nulls_in_entities),
        cmocka_unit_test(nulls_that_are_hard_to_follow),
        cmocka_unit_test(filters_on_keys),
        cmocka_unit_test(table_reads),
        cmocka_unit_test(lookups_of_own_rows),
        cmocka_unit_test(keys_that_meet),
        cmocka_unit_test(waiting_joins_and_windows),
        cmocka_unit_test(running_results_as_ids),
        cmocka_unit_test(writes_of_functions_and_timers),
        cmocka_unit_test(partial_totals),
        cmocka_unit_test(many_paths),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
