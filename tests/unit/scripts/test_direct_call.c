// SPDX-License-Identifier: Apache-2.0
//
// Differential test of direct calls: generated functions run on awkward records with and without
// the interpreter of scripts/host/direct_call.c. Results, table writes and errors must be equal.
#include "runtime/base/failpoint.h"
#include "runtime/engine/table.h"
#include "tests/support/unit.h"
#include "tests/unit/scripts/support.h"

enum { FUNCTIONS = 300, RECORDS = 30 };

static struct random generator;

static bool with_state; // whether the functions are those of :process

static size_t below(size_t n)
{
    return (size_t)random_below(&generator, n);
}

#define ONE_OF(list) ((list)[below(ARRAY_LEN(list))])

// --- generated functions and records ---

static void put_expression(struct buf *b, int depth)
{
    static const char *const fields[] = {"v.a", "v.b", "v.c", "v.a", "v.b", "v.o.x", "v.s", "x"};
    static const char *const constants[] = {
        "0",   "1",     "-3",   "7",       "100000",  "1.5",      "2.0",     "-0.25",
        "'k'", "false", "true", "nil",     "LIMIT",   "ctx.time", "ctx.key", "9007199254740993",
        "''",  "v.o",   "NAME", "ctx.now", "v.absent"};
    static const char *const binary[] = {"+", "-",  "*", "/",  "//", "%",  "..",  "==",  "~=",
                                         "<", "<=", ">", ">=", "or", "or", "and", "and", "=="};
    static const char *const unary[] = {"-", "-", "not ", "not ", "#"};
    static const char *const calls[] = {"math.max(v.a, ",
                                        "math.min(2, v.b, ",
                                        "math.abs(",
                                        "math.ceil(",
                                        "floor(",
                                        "own.abs(",
                                        "string.upper(v.s .. ",
                                        "string.lower('\\u{c9}' .. ",
                                        "math.max(",
                                        "string.upper("};
    size_t kind = below(depth > 0 ? 12 : 5);

    if (kind < 5) {
        buf_append_str(b, kind < 3 ? ONE_OF(fields) : ONE_OF(constants));
        return;
    }
    buf_append_str(b, kind >= 10 ? ONE_OF(calls) : "(");
    if (kind < 9)
        put_expression(b, depth - 1);
    if (kind < 10)
        buf_printf(b, " %s ", kind < 9 ? ONE_OF(binary) : ONE_OF(unary));
    put_expression(b, depth - 1);
    buf_append_str(b, ")");
}

// Appends a template, with an expression for each '$'.
static void put_template(struct buf *b, const char *text)
{
    for (; *text != 0; text++) {
        if (*text == '$')
            put_expression(b, (int)below(3));
        else
            buf_append_byte(b, (uint8_t)*text);
    }
    buf_append_str(b, "\n");
}

static void put_job(struct buf *b)
{
    static const char *const statements[] = {
        "x = $",
        "if v.b == 'k' then x = v.b:upper() end",
        "do local y, z = math.abs($) x = z or y end",
        "ctx:emit { a = $, n = { b = v.b, r = v } }",
        "ctx:emit($)",
        "do local t = { a = v.a } t.t = $ and t or { b = $ } ctx:emit(t) end",
        "if $ then return nil end",
        "if $ then x = $ else x = $ end",
        "if $ then return { a = $ } end",
        "if v.a == 7 then error('seven') end",
        "ctx.db.one:put { id = $, a = $ }",
        "ctx.db.one:insert { b = v.a, a = v.b, id = 1 }",
        "ctx.db.one:patch($, { b = $ })",
        "ctx.db.two:add({ id = v.a, b = $ }, { a = 1 })",
        "ctx.db.one:delete(v.b)",
        "do local t = { a = $, id = 2 } ctx.db.one:put(t) t.a = $ ctx.db.one:put(t) end",
        "for i = 1, 2 do x = i end",
    };
    static const char *const on_state[] = {
        "ctx.state.n = (ctx.state.n or 0) + 1",
        "ctx.state.a = $",
        "ctx.state.b = v.b",
        "do local s = ctx.state s.a, s.b = s.b, v.a end",
        "x = ctx.state.a",
        "if ctx.state.b == $ then return ctx.state end",
        "if $ then return { a = ctx.state.a, c = ctx.state.b } end",
        "if $ then ctx.state = nil end",
        "if ctx.state == nil then ctx.state = {} end",
        "ctx.state = { b = $, z = v.c }",
        "ctx.state = $",
        "if v.a == 7 then ctx.state = { v.b, 2 } end",
        "do local s = ctx.state ctx.state = nil ctx:emit { s = s } end",
        "ctx:emit { s = ctx.state, a = $ }",
        "if $ then ctx.state.a = { b = v.b } end",
        "ctx:timer('t', ctx.time + 5)",
        "ctx:timer(v.s, $)",
        "if $ then ctx:cancel(v) else ctx:cancel($) end",
    };
    static const char *const returns[] = {"return { b = $, a = $, c = v.c }",
                                          "return { z = v.a, a = v.b }",
                                          "return { a = $, a = $ }",
                                          "return $",
                                          "return $, 2",
                                          "return v",
                                          ""};

    // The word "dec" makes the loader rewrite the bytecode.
    buf_append_str(b, below(2) ? "-- dec\n" : "\n");
    buf_append_str(b, "job 't' {} local LIMIT, NAME = 2.5, 'k'\n");
    buf_append_str(b, "local floor, own = math.floor, { abs = math.floor }\n");
    buf_append_str(b, "from 'a' :map(function(v, ctx) local x = v.c\n");
    for (size_t n = below(4); n > 0; n--)
        put_template(b, with_state ? ONE_OF(on_state) : ONE_OF(statements));
    put_template(b, ONE_OF(returns));
    buf_append_str(b, "end)");
}

static void put_record(struct buf *b)
{
    static const char *const numbers[] = {"0",    "1",   "7",    "-3",   "-8",  "2",
                                          "1.50", "1.5", "-0.0", "2.00", "1e2", "14.7600"};
    static const char *const awkward[] = {"null",
                                          "true",
                                          "false",
                                          "\"k\"",
                                          "\"\"",
                                          "\"12\"",
                                          "\"\\u006b\"",
                                          "\"\\u00e9\"",
                                          "[1]",
                                          "1e400",
                                          "-0",
                                          "{}",
                                          "1e308",
                                          "9007199254740993",
                                          "9223372036854775807",
                                          "123456789012345678901234567890"};
    static const char *const names[] = {"\"a\":", "\"b\":", "\"c\":", "\"o\":{\"x\":"};

    buf_append_str(b, "{\"s\":\"k\"");
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (below(12) > 0)
            buf_printf(b, ",%s%s%s", names[i], below(5) > 0 ? ONE_OF(numbers) : ONE_OF(awkward),
                       i == 3 ? "}" : "");
    buf_append_str(b, "}");
}

// --- tables that log their writes ---

struct table_action {
    struct side *side;
    const char *name;
    int n_key, n_cells;
};

// One of the two ways to run the function.
struct side {
    struct tables tables;
    struct fixture fx;
    struct arena names;
    struct buf log;
    struct buf state; // the packed state, which goes from call to call
    int writes;       // every seventh write fails
};

static void log_value(struct buf *log, const struct value *v)
{
    buf_printf(log, " %d:", v->type);
    if (value_write_json(v, log, NULL) != 0)
        buf_append_str(log, "unwritable");
    for (size_t i = 0; v->type == VALUE_OBJECT && i < v->object->n; i++)
        log_value(log, &v->object->values[i]);
}

static int prepare(struct tables *t, const struct table_shape *shape, struct table_action **out,
                   struct err *e)
{
    struct side *s = container_of(t, struct side, tables);
    const char *name = arena_printf(&s->names, "%d %d", shape->table, (int)shape->verb);

    (void)e;
    for (int i = 0; i < shape->n_cells; i++)
        name = arena_printf(&s->names, "%s %.*s", name, BYTES_FMT(shape->columns[i]));
    *out = arena_alloc(&s->names, sizeof **out);
    **out = (struct table_action){s, name, shape->n_key, shape->n_cells};
    return 0;
}

// NOLINTNEXTLINE(readability-non-const-parameter): the signature is that of tables_ops.run
static int run(struct table_action *a, const struct value *key, const struct value *cells, bool *c,
               struct err *e)
{
    assert_null(c);
    buf_printf(&a->side->log, "\n%s", a->name);
    for (int i = 0; i < a->n_key + a->n_cells; i++)
        log_value(&a->side->log, i < a->n_key ? &key[i] : &cells[i - a->n_key]);
    return ++a->side->writes % 7 == 0 ? err_set(e, LEAT_ECONSTRAINT, "refused") : 0;
}

static const char *const column_names[] = {"id", "b", "a"};

static int columns(struct tables *t, int table, const char *const **names,
                   const char *const **types)
{
    (void)t;
    (void)table;
    *names = *types = column_names;
    return ARRAY_LEN(column_names);
}

static int primary_key(struct tables *t, int table, const char *const **names)
{
    (void)t;
    *names = column_names;
    return table + 1;
}

// --- the comparison ---

static void open_side(struct side *s, const char *text)
{
    static const struct tables_ops ops = {
        .prepare = prepare, .run = run, .columns = columns, .primary_key = primary_key};
    static struct plan_table tables[] = {{.name = "one"}, {.name = "two"}};
    static const struct plan plan = {.tables = tables, .n_tables = 2};

    *s = (struct side){.tables.ops = &ops, .fx.time_ms = 60000};
    if (given_file(&s->fx, text) != 0)
        fail_msg("%s\n%s", s->fx.err.text, text);
    s->fx.script->host.plan = &plan;
    s->fx.fn = script_fn_new(s->fx.script, 1, 1);
}

static void close_side(struct side *s)
{
    reset(&s->fx);
    arena_deinit(&s->fx.arena);
    arena_deinit(&s->names);
    buf_deinit(&s->log);
    buf_deinit(&s->state);
}

// Gives the call the state that the last call has left, or sometimes an empty table.
static void give_state(struct side *s, struct fn_keyed *k, bool empty)
{
    struct arena *a = &s->fx.arena;
    struct bytes packed = empty ? BYTES_LIT("\x80") : arena_copy(a, buf_bytes(&s->state));

    if (packed.n == 0)
        return;
    assert_int_equal(value_decode(FORMAT_STATE, packed, a, &k->state, NULL), 0);
    (void)!value_force(&k->state, a, NULL);
}

static void log_state(struct side *s, const struct fn_keyed *k)
{
    buf_printf(&s->log, "\nstate %d ", k->used);
    if (k->used) {
        s->state.n = 0;
        if (!value_is_nil(&k->state) && value_write_state(&k->state, &s->state, NULL) != 0)
            s->state.n = 0;
        buf_append_bytes(&s->log, buf_bytes(&s->state));
    }
    for (size_t i = 0; i < k->n_timers; i++)
        buf_printf(&s->log, "\ntimer %.*s %lld %d", BYTES_FMT(k->timers[i].name),
                   (long long)k->timers[i].at, k->timers[i].cancel);
}

static void call_side(struct side *s, const char *record, bool decoded)
{
    struct fixture *fx = &s->fx;
    struct fn_call c = {.event = &fx->event, .now = 1000, .arena = &fx->arena, .decoded = decoded};
    struct fn_keyed keyed = {.state = VALUE_OF_MISSING};
    int rc = view_scan(&fx->event.view, NULL, FORMAT_JSON, bytes_str(record), &fx->arena, &fx->err);

    assert_int_equal(rc, 0);
    fx->event.key = value_text(BYTES_LIT("key"));
    fx->event.time = 12;
    c.tables = &s->tables;
    s->log.n = 0;
    if (with_state) {
        give_state(s, &keyed, decoded);
        c.keyed = &keyed;
        if (strlen(record) % 8 == 0) // a timer fires
            view_of(&fx->event.view, NULL, value_text(BYTES_LIT("t")), &fx->arena);
    }
    rc = fn_call(fx->fn, &c, &fx->err);
    if (rc == 0 && with_state)
        log_state(s, &keyed);
    if (rc != 0)
        buf_printf(&s->log, "\nerror %d %s", rc, fx->err.text);
    else
        log_value(&s->log, &c.result);
    for (size_t i = 0; i < c.n_emits; i++) {
        log_value(&s->log, &c.emits[i].key);
        log_value(&s->log, &c.emits[i].value);
    }
}

// Returns the number of calls that differ. `switches` are armed for the direct calls.
static int compare(const char *switches, int functions)
{
    int differences = 0;
    uint64_t in_lua = 0;

    random_seed(&generator, 1);
    for (int i = 0; i < functions; i++) {
        struct buf job = BUF_EMPTY, record = BUF_EMPTY;
        struct side plain, direct;

        put_job(&job);
        open_side(&plain, buf_cstr(&job));
        open_side(&direct, buf_cstr(&job));
        for (int k = 0; k < RECORDS; k++) {
            record.n = 0;
            put_record(&record);
            failpoint_arm("plain_direct_call");
            call_side(&plain, buf_cstr(&record), k % 5 == 0);
            failpoint_arm(switches);
            call_side(&direct, buf_cstr(&record), k % 5 == 0);
            if (bytes_eq(buf_bytes(&plain.log), buf_bytes(&direct.log)))
                continue;
            if (differences++ == 0 && switches == NULL)
                printf("%s\n%s\nLua:%s\ndirect:%s\n", buf_cstr(&job), buf_cstr(&record),
                       buf_cstr(&plain.log), buf_cstr(&direct.log));
        }
        assert_int_equal(plain.fx.script->host.generation, RECORDS);
        in_lua += direct.fx.script->host.generation;
        close_side(&plain);
        close_side(&direct);
        buf_deinit(&job);
        buf_deinit(&record);
    }
    failpoint_arm(NULL);
    assert_true(in_lua < (uint64_t)functions * RECORDS * 2 / 3); // a third bypass Lua at least
    return differences;
}

static void direct_calls_equal_calls_in_lua(void **state)
{
    (void)state;
    assert_int_equal(compare(NULL, slice_factor() > 1 ? FUNCTIONS / 5 : FUNCTIONS), 0);
}

static void lost_digits_are_detected(void **state)
{
    (void)state;
    assert_true(compare("direct_call_forgets_origins", FUNCTIONS / 5) > 0);
}

static void states_and_timers_equal_those_in_lua(void **state)
{
    (void)state;
    with_state = true;
    assert_int_equal(compare(NULL, slice_factor() > 1 ? FUNCTIONS / 5 : FUNCTIONS), 0);
    assert_true(compare("direct_state_decoded", FUNCTIONS / 5) > 0); // the negative control
    with_state = false;
}

static void a_result_does_not_point_into_the_old_state(void **state)
{
    struct fixture *fx = *state;
    uint8_t packed[] = {0x92, 1, 2};
    struct fn_keyed keyed = {0};
    struct fn_call c = {.event = &fx->event, .arena = &fx->arena, .keyed = &keyed};

    assert_int_equal(given_function(fx, "local s = ctx.state ctx.state = nil return { s = s }"), 0);
    view_of(&fx->event.view, NULL, value_text(BYTES_LIT("t")), &fx->arena);
    assert_int_equal(
        value_decode(FORMAT_STATE, bytes_of(packed, sizeof packed), c.arena, &keyed.state, NULL),
        0);
    assert_int_equal(fn_call(fx->fn, &c, &fx->err), 0);
    packed[1] = 7;
    expect_json(&c.result, "{\"s\":[1,2]}");
}

static void a_result_does_not_share_names_with_the_old_state(void **state)
{
    struct fixture *fx = *state;
    uint8_t packed[] = {0x82, 0xa1, 'b', 0xa1, 'x', 0xa1, 'a', 2};
    struct fn_keyed keyed = {0};
    struct fn_call c = {.event = &fx->event, .arena = &fx->arena, .keyed = &keyed};

    assert_int_equal(given_function(fx, "return ctx.state"), 0);
    view_of(&fx->event.view, NULL, value_text(BYTES_LIT("t")), &fx->arena);
    assert_int_equal(
        value_decode(FORMAT_STATE, bytes_of(packed, sizeof packed), c.arena, &keyed.state, NULL),
        0);
    assert_int_equal(fn_call(fx->fn, &c, &fx->err), 0);
    memset(packed, '?', sizeof packed);
    expect_json(&c.result, "{\"a\":2,\"b\":\"x\"}");
}

// Lua's own order of the fields depends on the addresses in each state.
static void the_first_bad_field_by_name_is_reported(void **state)
{
    struct fixture *fx = *state;

    for (int i = 0; i < 20; i++) {
        char *body = heap_printf("return { z = ctx, a%d = 1 / 0, y = error, x = { [5] = 1 } }", i);

        assert_int_equal(given_function(fx, body), 0);
        assert_int_equal(when_called(fx, "{}"), LEAT_ENUMBER);
        heap_free(body);
        reset(fx);
    }
}

int suite_scripts_direct(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(direct_calls_equal_calls_in_lua),
        cmocka_unit_test(lost_digits_are_detected),
        cmocka_unit_test(states_and_timers_equal_those_in_lua),
        cmocka_unit_test_setup_teardown(a_result_does_not_point_into_the_old_state, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_result_does_not_share_names_with_the_old_state, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_first_bad_field_by_name_is_reported, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
