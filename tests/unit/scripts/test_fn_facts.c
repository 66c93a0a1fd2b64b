// SPDX-License-Identifier: Apache-2.0
//
// The facts of a Lua function do not depend on its spelling, and say so when they are unknown.
#include "tests/unit/scripts/support.h"

#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan.h"

// `expected` has some of the parts that `describe` writes. An open set ends in *.
static const struct {
    const char *expected, *before, *body;
} cases[] = {
    {"fields(a b) forwards(no) db(no) methods()", "", "return { x = v.a, y = v.b } -- v.c, ctx.db"},
    {"fields(a b)", "local function f(r) return r.b end", "local w = v return { w.a, f(w) }"},
    {"fields(a b)", "local A = 'a'", "return { v[A], has(v, 'b') }"},
    {"fields(items sku)", "", "for _, x in ipairs(v.items) do ctx:emit(x.sku:upper()) end"},
    {"fields(items sku)", "", "for i = 1, #v.items do ctx:emit(v.items[i].sku) end"},
    {"fields(items n)", "",
     "local l = copy(v.items) table.sort(l, function(a, b) return a.n < b.n end)"},
    {"fields(a) forwards(yes)", "", "local c = copy(v) c.b = c.a return c"},
    {"fields(*) forwards(unknown)", "",
     "local t = {} for k, x in pairs(v) do t[k] = x end return t"},
    {"fields(k *)", "", "return v[v.k]"},
    {"fields(*) forwards(unknown)", "", "ctx.state.last = v"},
    {"fields(*)", "", "return json(v)"},
    {"fields() forwards(yes)", "", "ctx:emit(with(v, { a = 1 }))"},
    {"forwards(yes)", "", "return { order = v }"},
    {"fields(n next)", "", "local x, n = v, 0 while x do n = n + x.n x = x.next end return n"},
    {"fields(left n right)",
     "local function sum(t) return t and t.n + sum(t.left) + sum(t.right) or 0 end",
     "return sum(v)"},
    {"fields(a)", "", "local x local function set() x = v end set() return x.a"},
    {"fields(a)", "", "local x local function get() return x.a end x = v return get()"},
    {"fields(a)", "local function f(...) local _, r = ... return r.a end", "return f(1, v)"},

    {"read(p) written() sql(no) db(yes)", "", "return ctx.db.p:get(v.id)"},
    {"read(p) written(q)", "", "local db = ctx.db local t = db.p db.q:put(t:get(1))"},
    {"read(p) written()", "local function f(c) return c.db.p:get(1) end", "return f(ctx)"},
    {"read(p) written()", "local M = { f = function(db) return db.p:get(1) end }",
     "return select(2, pcall(M.f, ctx.db))"},
    {"read(p) written()", "", "local env = { c = ctx } return env.c.db.p:get(1)"},
    {"read(p) written(q)",
     "local on = { a = function(c) c.db.p:get(1) end, b = function(c) c.db.q:delete(1) end }",
     "on[v.kind](ctx)"},
    {"read(p) db(yes)", "local DB = 'db'", "return ctx[DB].p:get(1)"},
    {"read(*) written(*)", "", "return ctx.db[v.name]:get(1)"},
    {"read(*) written(*) sql(yes)", "", "return ctx.db:sql('select 1')"},
    {"read(p *) methods(*)",
     "local C = { get = function(o) return o.c.db.p:get(1) end } "
     "C.__index = C",
     "return setmetatable({ c = ctx }, C):get()"},
    {"db(unknown) read() written()", "", "return v.db"},
    {"rows(p=a q+id=b q+?)", "local function f(db, k) return db.p:get(k) end",
     "f(ctx.db, 'a') ctx.db.q:put { id = 'b', n = v.n } ctx.db.q:put(v)"},
    {"rows(p=a) fields(k)", "local T = {} for i = 1, 5000 do T['k' .. i] = { n = i } end",
     "return T[v.k].n + ctx.db.p:get('a').n"},
    {"rows(p)", "", "local k = 'a' for _ = 1, 2 do ctx.db.p:get(k) k = k .. 'a' end"},
    {"rows(p+?)", "",
     "local r = { id = 'a' } for k, x in pairs(v) do r[k] = x end ctx.db.p:put(r)"},

    {"methods(emit) key(no)", "", "ctx:emit(v.keyword) ctx:emit({ key = ctx.key })"},
    {"key(no)", "", "ctx:emit(string.upper(v.key)) ctx:emit(v.key:match('(a)(b)'))"},
    {"key(yes)", "", "ctx:emit(v, { key = v.id })"},
    {"key(yes)", "local function out(c, o) c.emit(c, 1, o) end",
     "local o = {} o.key = 1 out(ctx, o)"},
    {"key(unknown)", "", "ctx:emit(v, v.options)"},
    {"key(unknown)", "", "ctx:emit(v, ctx.state.options)"},
    {"key(yes)", "", "ctx:emit(v, { ['k' .. 'ey'] = v.id })"},
    {"key(unknown)", "", "ctx:emit(v, v.key and v.options)"},
    {"key(no)", "local function send(c, ...) c:emit(...) end", "send(ctx, v)"},
    {"key(unknown)", "", "ctx:emit(v, json(string.format([[{\"key\":%q}]], v.k)))"},
    {"key(yes)", "local function f(c) c:emit(1, { key = 1 }) end",
     "local on = { [false] = f } on[v.n > 3](ctx)"},
    {"fields(a) methods(timer)", "local T = { [0.5] = 1, [null] = 2, [true] = 3, [{}] = 4, a = 5 }",
     "ctx:timer('a', T[v.a])"},
    {"methods(*)", "local T = { [function(c) c:timer('a', 1) end] = true }", "next(T)(ctx)"},
    {"methods(deadline timer)", "", "local c = ctx c:timer('a', 1) c.deadline(c, 'b', 2)"},
    {"methods()", "local o = { timer = function() end }", "o:timer()"},
    {"state(no)", "", "ctx.state.n = 1 ctx.state = {} ctx.state = nil"},
    {"state(yes)", "", "local c = ctx c.state = 1"},

    {"stored(named)", "local function f(s) return s.a end", "return { json(f(ctx.state)) }"},
    {"stored(named)", "", "local r = ctx.db.p:get(1) if r then ctx:emit(r.a[v.k]) end"},
    {"stored(whole)", "", "return { a = ctx.state.a, all = { copy(ctx.state) } }"},
    {"stored(whole)", "", "ctx:emit(with(ctx.db.p:get(1), { a = 1 }))"},
    {"stored(whole)", "", "ctx:emit(1, { headers = ctx.state })"},
    {"stored(whole)", "", "return json { ctx.state }"},
    {"stored(whole)", "", "return ctx.state[v]"},
    {"stored(whole)", "", "for k in pairs(ctx.state) do ctx:emit(k) end"},
    {"stored(whole)", "", "ctx.db.p:put(ctx.state)"},
    {"stored(whole)", "", "return ctx.state.a + #ctx.db:sql('select 1 from p where n > 1')"},
    {"stored(whole)", "", "return setmetatable({}, { __index = ctx.state })[v]"},

    {"moves(a<x b<p.y)", "", "return { a = v.x, b = v.p.y }"},
    {"moves(a<x! a<y)", "local function id(x) return x end", "return { a = id(v.x) or v.y }"},
    {"moves(a=[x y]! b=[x]scaled!)", "", "return { a = v.x + v.y, b = math.floor(v.x / 1000) }"},
    {"moves(a=[]stored b=[]!)", "", "local r = ctx.db.p:get(1) return { a = r.a, b = r.b or 0 }"},
    {"moves(*<*)", "", "local t = {} for k, x in pairs(v) do t[k] = x end return t"},

    {"deletion(nil) drops(no)", "", "return v and { a = v.a }"},
    {"deletion(null) drops(no)", "", "return v and v.n > 0 and v or null"},
    {"deletion(null) drops(yes)", "", "if v == nil then return null end if v.ok then return v end"},
    {"deletion(null)", "local function f(r) return type(r) ~= 'table' and null or r end",
     "return f(v)"},
    {"deletion(value)", "", "return { gone = not v }"},
    {"deletion(fails) drops(no)", "", "return { a = v.a }"},
    {"deletion(unknown)", "", "if ctx.key == 'a' then return null end"},
    {"deletion(unknown)", "", "ctx:emit(null)"},
};

static void put_set(struct buf *out, const char *name, const struct name_set *s)
{
    buf_printf(out, "%s(", name);
    for (size_t i = 0; i < s->n; i++)
        buf_printf(out, "%s%.*s", i > 0 ? " " : "", BYTES_FMT(s->names[i]));
    buf_printf(out, "%s%s) ", s->is_open && s->n > 0 ? " " : "", s->is_open ? "*" : "");
}

static void put_move(struct buf *out, const struct fn_move *m)
{
    buf_append_bytes(out, bytes_is_null(m->to) ? BYTES_LIT("*") : m->to);
    buf_append_str(out, m->kind == MOVE_COMPUTED ? "=[" : "<");
    if (!bytes_is_null(m->within))
        buf_printf(out, "%.*s.", BYTES_FMT(m->within));
    if (m->kind != MOVE_COMPUTED)
        buf_append_bytes(out, m->kind == MOVE_FIELD ? m->from : BYTES_LIT("*"));
    for (size_t i = 0; i < m->sources.n; i++)
        buf_printf(out, "%s%.*s", i > 0 ? " " : "", BYTES_FMT(m->sources.names[i]));
    buf_printf(out, "%s%s%s", m->kind == MOVE_COMPUTED ? "]" : "", m->is_scaled ? "scaled" : "",
               m->never_nil ? "!" : "");
    buf_append_str(out, m->is_stored ? "stored" : "");
}

static void put_row(struct buf *out, const struct fn_row *row)
{
    buf_printf(out, "%s%s%s", row->table, row->writes ? "+" : "", row->constants ? "" : "?");
    for (int i = 0; row->constants != NULL && i < row->n_constants; i++)
        buf_printf(out, "%.*s=%.*s", BYTES_FMT(row->constants[i].name),
                   BYTES_FMT(row->constants[i].expr.constant.s));
}

static void describe(const struct fn_facts *f, struct buf *out)
{
    static const char *const facts[] = {"no", "yes", "unknown"};
    static const char *const deletions[] = {"null", "nil", "value", "fails", "unknown"};

    put_set(out, "fields", &f->fields_read);
    put_set(out, "read", &f->tables_read);
    put_set(out, "written", &f->tables_written);
    put_set(out, "methods", &f->methods);
    buf_printf(out, "stored(%s) ", f->names_stored_fields ? "named" : "whole");
    buf_printf(out, "forwards(%s) db(%s) sql(%s) key(%s) state(%s) deletion(%s) drops(%s) moves(",
               facts[f->forwards_record], facts[f->uses_db], facts[f->uses_sql], facts[f->sets_key],
               facts[f->sets_state], deletions[f->on_deletion], facts[f->may_drop]);
    for (size_t i = 0; i < f->n_moves; i++) {
        buf_append_str(out, i > 0 ? " " : "");
        put_move(out, &f->moves[i]);
    }
    buf_append_str(out, ") rows(");
    for (size_t i = 0; i < f->n_rows; i++) {
        buf_append_str(out, i > 0 ? " " : "");
        put_row(out, &f->rows[i]);
    }
    buf_append_str(out, ")");
}

static const struct fn_facts *facts_of(struct fixture *fx, const char *before, const char *body)
{
    reset(fx);
    fx->time_ms = 60000;

    char *text = arena_printf(&fx->arena, "job 't' {} %s\nfrom 'a' :map(function(v, ctx) %s\nend)",
                              before, body);
    if (given_file(fx, text) != 0)
        fail_msg("%s", fx->err.text);
    fx->fn = script_fn_new(fx->script, 1, 1);
    return fn_facts(fx->fn);
}

static bool has_facts(struct fixture *fx, const char *expected, const char *before,
                      const char *body)
{
    struct buf found = BUF_EMPTY;
    bool has = true;

    describe(facts_of(fx, before, body), &found);
    for (const char *at = expected, *end; (end = strchr(at, ')')) != NULL; at = end + 1)
        has = has && memmem(found.p, found.n, at + (*at == ' '), (size_t)(end - at) + (*at != ' '));
    if (!has)
        print_error("%.200s\n  expected %s\n  found %.400s\n", body, expected, buf_cstr(&found));
    buf_deinit(&found);
    return has;
}

static void each_case_has_its_facts(void **state)
{
    int n_wrong = 0;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        n_wrong += !has_facts(*state, cases[i].expected, cases[i].before, cases[i].body);
    assert_int_equal(n_wrong, 0);
}

static void constants_include_those_of_tables(void **state)
{
    const struct fn_facts *f = facts_of(*state, "local t = { a = { 'b' } }", "return t, 'c' -- d");

    assert_int_equal(f->constants.n, 3);
    assert_true(name_set_has(&f->constants, BYTES_LIT("b")));
    assert_int_equal(f->code_constants.n, 1);
}

// An operand can name only the first 256 constants.
static void many_constants_change_nothing(void **state)
{
    struct buf body = BUF_EMPTY;

    for (int i = 0; i < 300; i++)
        buf_printf(&body, "ctx.state.n = 'c%d' ", i);
    buf_append_str(&body, "ctx:deadline('a', v.at) ctx.db.p:get(1) return v.key and null");
    assert_true(
        has_facts(*state, "fields(at key) read(p) methods(deadline) key(no)", "", buf_cstr(&body)));
    buf_deinit(&body);
}

// Each function calls the one before it twice.
static void calls_do_not_multiply(void **state)
{
    struct buf chain = BUF_EMPTY;

    buf_append_str(&chain, "local f = function(c) return c.db.p:get(1) end ");
    buf_append_str(&chain, "for _ = 1, 40 do local g = f f = function(c) g(c) g(c) end end");
    assert_true(has_facts(*state, "read(p) written()", buf_cstr(&chain), "f(ctx)"));
    buf_deinit(&chain);
}

static void code_that_is_too_deep_is_unknown(void **state)
{
    assert_true(has_facts(*state, "fields(*) read(*) deletion(unknown) db(unknown) key(no)",
                          "local f = function(c) return c.db end "
                          "for _ = 1, 120 do local g = f f = function(c) g(c) end end",
                          "f(ctx)"));
}

static void a_long_chain_of_copies_is_unknown(void **state)
{
    struct buf body = BUF_EMPTY;

    for (int i = 0; i < 300; i++)
        buf_append_str(&body, "v = copy(v) ");
    buf_append_str(&body, "return v.a");
    assert_true(has_facts(*state, "fields(*) deletion(unknown)", "", buf_cstr(&body)));
    buf_deinit(&body);
}

static void a_field_is_no_method_of_an_escaped_ctx(void **state)
{
    struct fixture *fx = *state;

    (void)facts_of(fx, "", "local o = setmetatable({ c = ctx }, {}) o.c:timer('a', o.deadline)");
    assert_true(fn_calls_method(fx->fn, "timer"));
    assert_false(fn_calls_method(fx->fn, "deadline"));
}

int suite_scripts_facts(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_case_has_its_facts, setup, teardown),
        cmocka_unit_test_setup_teardown(constants_include_those_of_tables, setup, teardown),
        cmocka_unit_test_setup_teardown(many_constants_change_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(calls_do_not_multiply, setup, teardown),
        cmocka_unit_test_setup_teardown(code_that_is_too_deep_is_unknown, setup, teardown),
        cmocka_unit_test_setup_teardown(a_long_chain_of_copies_is_unknown, setup, teardown),
        cmocka_unit_test_setup_teardown(a_field_is_no_method_of_an_escaped_ctx, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
