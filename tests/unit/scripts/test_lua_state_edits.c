// SPDX-License-Identifier: Apache-2.0
//
// Tests in-place editing of a large ctx.state: it behaves as if it were copied for each record, and
// a record's cost depends only on what it touches. LEAT_SEED sets the first random seed.
#include "tests/support/unit.h"
#include "tests/unit/scripts/memory.h"
#include "tests/unit/scripts/support.h"

#include <stdlib.h>

#include "operators/operators.h"
#include "runtime/base/endian.h"
#include "runtime/record/lazy_state_tree.h"

enum { NODES_MAX = 16, N_KEYS = 2, WALKS = 8, WALK_RECORDS = 250 };
enum { STEP_BYTES = 4 << 20 };
enum { ON_FUNCTION = 2 };    // the index of `on` among the functions of state_walk.lua
enum { ROW_HAS_STATE = 32 }; // in a stored row, the position of the "has state" flag byte

// A running job whose :process operator is wrapped to measure its memory use.
struct rig {
    struct operator_type measured;
    const struct operator_type *types[NODES_MAX], *process;
    const struct plan_node *node;
    struct plan *plan;
    struct driver *driver;
    size_t work;     // bytes allocated by the last record, inside and outside Lua
    size_t held_max; // the operator's peak memory
};

static void expect_ok(int rc, const struct err *e)
{
    if (rc < 0)
        fail_msg("%s", e->text);
}

static size_t allocated(struct rig *r, struct operator *o)
{
    struct script *s = r->plan->owner;

    return s->host.memory_used + run_arena(o->run)->used + r->process->held(o);
}

static int measured_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct rig *r = container_of(o->type, struct rig, measured);
    size_t before = allocated(r, o);
    int rc = r->process->process(o, ev, input, e);

    r->work = allocated(r, o) - before;
    if (r->process->held(o) > r->held_max)
        r->held_max = r->process->held(o);
    return rc;
}

static void rig_open(struct rig *r, struct script_options o)
{
    struct driver_config c = {
        .operators = r->types,
        .stores = {.open = memory_open, .close = memory_close, .reopen = memory_reopen},
        .step_bytes = STEP_BYTES,
        .n_partitions = 1};
    struct err e = {0};

    *r = (struct rig){0};
    o.language = &job_language;
    expect_ok(script_load(&r->plan, &o, &e), &e);
    assert_true(r->plan->n_nodes <= NODES_MAX);
    for (int i = 0; i < r->plan->n_nodes; i++) {
        r->types[i] = word_operator(r->plan, &r->plan->nodes[i]);
        if (strcmp(r->plan->nodes[i].word->name, "process") != 0)
            continue;
        r->node = &r->plan->nodes[i];
        r->process = r->types[i];
        r->measured = *r->process;
        r->measured.process = measured_process;
        r->types[i] = &r->measured;
    }
    c.plan = r->plan;
    expect_ok(driver_open(&r->driver, &c, &e), &e);
}

static void rig_close(struct rig *r)
{
    driver_close(r->driver);
    plan_free(r->plan);
}

static void rig_send(struct rig *r, const char *json)
{
    struct driver_record record = {.value = bytes_str(json), .timestamp = -1};
    struct err e = {0};

    expect_ok(driver_send(r->driver, "in", &record, &e), &e);
}

// Processes the current batch.
static struct job_status rig_run(struct rig *r)
{
    struct job_status status;
    struct err e = {0};

    expect_ok(driver_batch_end(r->driver, &e), &e);
    expect_ok(driver_run(r->driver, &e), &e);
    job_status(driver_job(r->driver), &status);
    return status;
}

static struct bytes stored_state(struct rig *r, int key, struct arena *a)
{
    struct store *store = driver_store(r->driver);
    struct state_spec spec = {
        .id = r->node->id, .table = -1, .key_names = r->node->key_names, .n_key = 1};
    struct value part = value_int(key);
    struct state *rows;
    struct bytes row;
    struct err e = {0};
    int rc;

    expect_ok(store->states->ops->open(store->states, &spec, &rows, &e), &e);
    rc = store->states->ops->get(rows, &(struct state_key){.parts = &part}, a, &row, &e);
    expect_ok(rc, &e);
    if (rc == 0 || !row.p[ROW_HAS_STATE])
        return BYTES_NULL;
    return bytes_of(row.p + ROW_HAS_STATE + 5, load_be32(row.p + ROW_HAS_STATE + 1));
}

// --- random walks, compared with a reference implementation ---

struct walk {
    struct rig rig;
    struct random random;
    bool careful, loose; // variants of state_walk.lua: its `careful` parameter and `loose` field
    struct fn *on;
    struct arena arena;
    struct bytes states[N_KEYS]; // each key's expected state, from the reference implementation
    struct buf expected;         // the reference implementation's output for this batch
    int n_failed, n_large;
};

static void add_output(struct walk *w, const struct value *v)
{
    assert_int_equal(value_write_json(v, &w->expected, NULL), 0);
}

// The reference implementation: decodes the whole state, copies it to Lua and back, and encodes it.
static bool reference_call(struct walk *w, const char *json, struct bytes *state)
{
    struct bytes before = bytes_is_null(*state) ? BYTES_LIT("\x80") : *state;
    struct event ev = {0};
    struct fn_keyed k = {0};
    struct fn_call c = {.event = &ev, .arena = &w->arena, .keyed = &k};
    struct buf packed = BUF_EMPTY;
    struct err e = {0};
    int rc;

    w->n_large += tree_is_large(before);
    expect_ok(view_scan(&ev.view, NULL, FORMAT_JSON, bytes_str(json), &w->arena, &e), &e);
    expect_ok(value_decode(FORMAT_STATE, before, &w->arena, &k.state, &e), &e);
    if (fn_call(w->on, &c, &e) != 0)
        return false;
    rc = value_write_state(&k.state, &packed, &e);
    if (k.used)
        *state = value_is_nil(&k.state) ? BYTES_NULL : arena_copy(&w->arena, buf_bytes(&packed));
    buf_deinit(&packed);
    for (size_t i = 0; i < c.n_emits && rc == 0; i++)
        add_output(w, &c.emits[i].value);
    if (rc == 0)
        add_output(w, &c.result);
    return rc == 0;
}

// Sends a random record that makes one or more state updates, which succeed or fail together.
static void walk_record(struct walk *w)
{
    static const char *const fates[] = {"fails later", "fails in the flush"};
    struct bytes before[N_KEYS];
    struct buf record = BUF_EMPTY;
    size_t n_expected = w->expected.n;
    bool ok = true;

    memcpy(before, w->states, sizeof before);
    do {
        int key = (int)random_below(&w->random, N_KEYS), fate = (int)random_below(&w->random, 14);
        bool fails = fate <= (w->careful ? 1 : 0);
        const char *call =
            arena_printf(&w->arena, "{\"seed\":%d,\"key\":%d,\"fate\":\"%s\",\"loose\":%s}",
                         (int)random_below(&w->random, INT32_MAX), key, fails ? fates[fate] : "",
                         w->loose ? "true" : "false");

        buf_printf(&record, "%c%s", record.n == 0 ? '[' : ',', call);
        ok = ok && reference_call(w, call, &w->states[key]) && !fails;
    } while (random_below(&w->random, 3) == 0);
    buf_append_byte(&record, ']');
    rig_send(&w->rig, buf_cstr(&record));
    buf_deinit(&record);
    if (ok)
        return;
    memcpy(w->states, before, sizeof before);
    w->expected.n = n_expected;
    w->n_failed++;
}

static void walk_batch(struct walk *w, int n_records)
{
    const struct batch_record *out;
    struct buf got = BUF_EMPTY;
    size_t n;

    buf_clear(&w->expected);
    driver_batch_begin(w->rig.driver);
    for (int i = 0; i < n_records; i++)
        walk_record(w);
    assert_int_equal(rig_run(&w->rig).parked, w->n_failed);
    n = driver_take(w->rig.driver, "out", &out);
    for (size_t i = 0; i < n; i++)
        buf_append_bytes(&got, out[i].value);
    assert_string_equal(buf_cstr(&got), buf_cstr(&w->expected));
    buf_deinit(&got);
    for (int key = 0; key < N_KEYS && !w->loose; key++)
        assert_true(bytes_eq(stored_state(&w->rig, key, &w->arena), w->states[key]));
}

static void walk(uint64_t seed)
{
    struct walk w = {.careful = seed % 4 == 2, .loose = seed % 4 == 3};
    const char *params[] = {w.careful ? "careful=true" : NULL, NULL};
    struct err e = {0};

    print_message("seed %llu\n", (unsigned long long)seed);
    random_seed(&w.random, seed);
    arena_init(&w.arena);
    rig_open(&w.rig, (struct script_options){.file = "tests/unit/scripts/state_walk.lua",
                                             .params = params});
    w.on = script_fn_new(w.rig.plan->owner, ON_FUNCTION, 1);
    for (int done = 0, n; done < WALK_RECORDS; done += n) {
        n = 1 + (int)random_below(&w.random, 30);
        walk_batch(&w, n);
        if (random_below(&w.random, 6) == 0)
            expect_ok(driver_restart(w.rig.driver, &e), &e);
    }
    assert_true(w.n_large > WALK_RECORDS / 2);
    assert_in_range(w.n_failed, 1, WALK_RECORDS * 2 / 3);
    w.on->ops->free(w.on);
    rig_close(&w.rig);
    buf_deinit(&w.expected);
    arena_deinit(&w.arena);
}

// Results, failures and stored bytes match the reference implementation, wherever commits occur.
static void test_same_as_copying(void **state)
{
    const char *given = getenv("LEAT_SEED");
    uint64_t first = given != NULL ? strtoull(given, NULL, 10) : 1;

    (void)state;
    for (uint64_t seed = first; seed < first + sliced(WALKS); seed++)
        walk(seed);
}

// --- cost ---

// Sends records to a job. The first record creates a state with Lua tables of `size` entries, and
// each later record runs the Lua code `body` on that state.
static void run_body(struct rig *r, const char *body, int size, int n_records)
{
    char *text = heap_printf(
        "job 'j' {} from 'in' :by 'key' :process { timer = function() end, ttl = '1h',\n"
        "on = function(v, ctx) local s = ctx.state\n"
        "  if s then s.n = s.n + 1; %s; return end\n"
        "  s = { n = 0, map = {}, list = {}, deep = { { rows = {} } } }\n"
        "  for i = 1, %d do s.map['k' .. i], s.list[i], s.deep[1].rows[i] = i, i, { n = i } end\n"
        "  ctx.state = s\n"
        "end } :to 'out'",
        body, size);

    rig_open(r, (struct script_options){.file = "j.lua", .text = bytes_str(text)});
    heap_free(text);
    lua_gc(((struct script *)r->plan->owner)->host.L, LUA_GCSTOP);
    driver_batch_begin(r->driver);
    for (int i = 0; i < n_records; i++)
        rig_send(r, "{\"key\":1}");
    assert_int_equal(rig_run(r).parked, 0);
    rig_close(r);
}

// Copying, decoding and encoding all allocate, so the bytes allocated are the measure of work.
static void test_cost_does_not_grow(void **state)
{
    static const char *const bodies[] = {
        "s.map.k1 = s.map.k2 + s.n",
        "s.map['new' .. s.n] = true; s.map['k' .. s.n] = nil",
        "assert(next(s.map) and rawget(s.map, 'k7') and not has(s.map, 'x'))",
        "s.list[#s.list + 1] = s.n",
        "s.list[#s.list] = nil",
        "table.insert(s.list, s.n); table.remove(s.list, 1)",
        "table.insert(s.list, 50, s.n); table.remove(s.list)",
        "local row = s.deep[1].rows[s.n]; row.n = row.n + 1; ctx:emit(row)",
        "for _, part in pairs(s) do assert(part) end",
        "ctx.state = { n = s.n, map = s.map, list = s.list, deep = s.deep }",
        "ctx:timer('t', ctx.time + 1000 * s.n)",
    };
    struct rig few, many;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(bodies); i++) {
        run_body(&few, bodies[i], 100, 6);
        run_body(&many, bodies[i], 4000, 6);
        if (few.work == 0 || many.work > few.work + few.work / 4)
            fail_msg("%s: %zu bytes with 100 members, %zu with 4000", bodies[i], few.work,
                     many.work);
    }
}

// Garbage from state edits counts towards the job's memory use, so the job commits its batch before
// too much garbage accumulates.
static void test_memory_is_bounded(void **state)
{
    enum { TEXT_BYTES = 200000 };
    struct rig r;

    (void)state;
    run_body(&r, "s.text = ('x'):rep(200000) .. s.n", 100, 3 * STEP_BYTES / TEXT_BYTES);
    assert_in_range(r.held_max, STEP_BYTES / 2, 2 * STEP_BYTES);
}

int suite_scripts_state(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_same_as_copying),
        cmocka_unit_test(test_cost_does_not_grow),
        cmocka_unit_test(test_memory_is_bounded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
