// SPDX-License-Identifier: Apache-2.0
//
// What writes cost, in SQLite's VM steps and statements, and that the savings change no result.
#include <sqlite3.h>
#include <string.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/base/trace.h"
#include "runtime/db/db_query.h"
#include "tests/support/unit.h"
#include "tests/unit/projections/fixture.h"

enum { CELLS = 4, VERBS = 5, SEEDS = 48 };
#define YEAR_2027 INT64_C(1800000000000)

// A store whose table t has the columns id, a, b and n.
struct subject {
    struct plan plan;
    struct plan_table table[2];
    struct plan_index indexes[2];
    struct store *store;
    struct tables *t;
    struct db *db;
    struct table_action *actions[VERBS][2];
    uint64_t delays; // a random write is late by fewer milliseconds than this
    struct arena arena;
    struct err e;
};

static const char simple[] = "id text primary key, a any, b text, n integer";

// `keeps` is the table's history, or its ttl, or NULL.
static void given(struct subject *s, const char *body, const char *index, const char *keeps)
{
    bool is_ttl = keeps != NULL && strstr(keeps, "after") != NULL;

    *s = (struct subject){.indexes = {{.sql = index}, {.sql = "b collate nocase"}}};
    s->table[0] = (struct plan_table){.name = "t",
                                      .body = body,
                                      .aggregate = -1,
                                      .history = is_ttl ? NULL : keeps,
                                      .ttl = is_ttl ? keeps : NULL,
                                      .indexes = s->indexes,
                                      .n_indexes = index != NULL ? 2 : 0};
    s->table[1] =
        (struct plan_table){.name = "p", .body = "n integer primary key", .aggregate = -1};
    s->plan =
        (struct plan){.file = "a.lua", .job = "a", .version = 1, .tables = s->table, .n_tables = 2};
    if (jobfile_open(&s->store, &s->plan, &(struct jobfile_options){0}, &s->e) != 0)
        fail_msg("%s", s->e.text);
    s->t = s->store->tables;
    s->delays = 60;
    s->db = jobfile_of(s->store)->db;
    arena_init(&s->arena);
    assert_int_equal(db_exec(s->db, "INSERT INTO p VALUES (0), (1), (2), (3), (4), (5)", NULL), 0);
    assert_int_equal(s->store->ops->begin(s->store, 1, NULL), 0);
}

static void finish(struct subject *s)
{
    s->store->ops->abort(s->store);
    jobfile_close(s->store);
    arena_deinit(&s->arena);
}

static int run(struct subject *s, enum table_verb verb, bool of_changelog, const struct value *row)
{
    const struct bytes names[] = {BYTES_LIT("id"), BYTES_LIT("a"), BYTES_LIT("b"), BYTES_LIT("n")};
    int first = verb == VERB_DELETE ? CELLS : verb == VERB_ADD ? CELLS - 1 : verb == VERB_PATCH;
    struct table_shape shape = {.verb = verb,
                                .columns = names + first,
                                .n_cells = CELLS - first,
                                .replaces = of_changelog && verb == VERB_PUT,
                                .in_order = of_changelog};
    struct table_action **action = &s->actions[verb][of_changelog];

    if (*action == NULL)
        assert_int_equal(s->t->ops->prepare(s->t, &shape, action, NULL), 0);
    return s->t->ops->run(*action, row, row + first, NULL, &s->e);
}

static void put(struct subject *s, const char *id, int64_t at, struct value a, int64_t n)
{
    struct value row[] = {value_text(bytes_str(id)), a, value_text(BYTES_LIT("b")), value_int(n)};

    s->t->time = at;
    assert_int_equal(run(s, VERB_PUT, false, row), 0);
}

// Moves the watermark, and deletes at most `chunks` small chunks of expired versions.
static int advance(struct subject *s, int64_t to, int chunks)
{
    int64_t at;
    int n, rc = 0;

    s->t->watermark = to;
    while (rc == 0 && chunks-- > 0 && (rc = s->t->ops->due(s->t, to, &at, &s->e)) == 0 && at <= to)
        rc = s->t->ops->expire(s->t, at, 3, &n, &s->e);
    return rc;
}

static int64_t number(struct subject *s, const char *sql)
{
    int64_t n;

    assert_int_equal(db_query_int(s->db, sql, &n, NULL), 0);
    return n;
}

// Returns a counter of all statements since the last call.
static int take(struct subject *s, int counter)
{
    int n = 0;

    for (sqlite3_stmt *h = NULL; (h = sqlite3_next_stmt(db_handle(s->db), h)) != NULL;)
        n += sqlite3_stmt_status(h, counter, 1);
    return n;
}

// --- costs ---

static int steps_with_versions(const char *body, int n)
{
    struct value key = value_text(BYTES_LIT("k")), row;
    struct subject s;

    given(&s, body, NULL, "640s");
    put(&s, "k", 1, value_int(1), 0); // no later write supersedes this one
    for (int i = 1; i <= n; i++)
        put(&s, "k", 2 * (int64_t)i, VALUE_OF_MISSING, i);
    assert_int_equal(advance(&s, 640002, 1), 0);
    take(&s, SQLITE_STMTSTATUS_VM_STEP);
    for (int i = 0; i < 40; i++)
        put(&s, "k", 20000 + i, VALUE_OF_MISSING, -1);
    put(&s, "k", n + 1, VALUE_OF_MISSING, -2);
    assert_int_equal(
        s.t->ops->sql(s.t, BYTES_LIT("update t set n = 7"), NULL, &s.arena, &row, NULL), 0);
    assert_int_equal(
        s.t->ops->get_at(s.t, &(struct table_moment){0, &key, 1, n}, &s.arena, &row, NULL), 0);
    int steps = take(&s, SQLITE_STMTSTATUS_VM_STEP);
    assert_int_equal(advance(&s, 650100, 1), 0); // trims the key's log for all chunks
    assert_in_range(take(&s, SQLITE_STMTSTATUS_VM_STEP), 1, 100 * n);
    assert_int_equal(advance(&s, 650100, 5), 0);
    steps += take(&s, SQLITE_STMTSTATUS_VM_STEP);
    finish(&s);
    return steps;
}

static void nothing_costs_more_with_more_versions(void **state)
{
    const char *bodies[] = {simple, "id any primary key, a any, b text, n integer",
                            "id text collate nocase primary key, a any, b text, n integer"};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(bodies); i++)
        assert_in_range(steps_with_versions(bodies[i], 1000), 1,
                        steps_with_versions(bodies[i], 100));
}

// Returns the VM steps of one expiry among n rows with the same first part of their key.
static int steps_of_expiry(int n)
{
    struct subject s;

    given(&s, "id text, a any, b text, n time, primary key (id, n)", NULL, "1s after n");
    for (int i = 0; i < n; i++)
        put(&s, "k", YEAR_2027, value_int(1), YEAR_2027 + i);
    take(&s, SQLITE_STMTSTATUS_VM_STEP);
    assert_int_equal(advance(&s, YEAR_2027 + 1001, INT32_MAX), 0);
    int steps = take(&s, SQLITE_STMTSTATUS_VM_STEP);
    assert_int_equal(number(&s, "SELECT count(*) FROM t"), n - 1);
    finish(&s);
    return steps;
}

static void expiry_seeks_by_the_whole_key(void **state)
{
    (void)state;
    assert_int_equal(steps_of_expiry(500), steps_of_expiry(5));
}

static void buffered_versions_share_statements(void **state)
{
    struct subject s;

    (void)state;
    given(&s, simple, NULL, "1d");
    s.t->ops->defer(s.t);
    assert_int_equal(s.store->ops->savepoint(s.store, NULL), 0);
    for (int i = 1; i <= 600; i++)
        put(&s, "k", i, value_int(1), i);
    assert_int_equal(s.store->ops->release(s.store, NULL), 0);
    assert_int_equal(s.t->ops->flush(s.t, NULL), 0);
    assert_in_range(take(&s, SQLITE_STMTSTATUS_RUN), 1, 500);
    assert_int_equal(number(&s, "SELECT count(*) FROM t__history"), 600);
    finish(&s);
}

// Returns the statements that 600 new rows take, each of which is looked up first.
static int statements_of_appends(const char *switches)
{
    struct subject s;

    failpoint_arm(switches);
    given(&s, simple, NULL, NULL);
    put(&s, "a", 1, value_int(1), 1);
    s.t->ops->defer(s.t);
    assert_int_equal(s.store->ops->savepoint(s.store, NULL), 0);
    for (int i = 0; i < 600; i++) {
        const char *id = arena_printf(&s.arena, "k%d", i);
        struct value key = value_text(bytes_str(id)), row;

        assert_int_equal(s.t->ops->get(s.t, 0, &key, 1, &s.arena, &row, NULL), 0);
        put(&s, id, 1, value_int(1), i);
    }
    assert_int_equal(s.store->ops->release(s.store, NULL), 0);
    assert_int_equal(s.t->ops->flush(s.t, NULL), 0);
    int n = take(&s, SQLITE_STMTSTATUS_RUN);
    assert_int_equal(number(&s, "SELECT count(*) FROM t"), 601);
    finish(&s);
    failpoint_arm(NULL);
    return n;
}

static void appended_rows_share_statements(void **state)
{
    (void)state;
    assert_in_range(statements_of_appends(NULL), 1, 300);
    assert_in_range(statements_of_appends("plain_bulk_rows"), 1200, 1300);
}

// Each of 20 keys repeats its row for a while, and is then never written again.
static int64_t entries_after_repeats(const char *switches)
{
    struct subject s;

    failpoint_arm(switches);
    given(&s, simple, NULL, "100ms");
    for (int i = 0; i < 2000; i++) {
        put(&s, arena_printf(&s.arena, "k%d", i / 100), i, value_int(1), 1);
        assert_int_equal(advance(&s, i, INT32_MAX), 0);
    }
    int64_t n = number(&s, "SELECT count(*) FROM _leat_history_writes");
    finish(&s);
    failpoint_arm(NULL);
    return n;
}

static void the_write_log_is_bounded(void **state)
{
    (void)state;
    assert_in_range(entries_after_repeats(NULL), 100, 350);
    assert_int_equal(entries_after_repeats("history_no_sweep"), 2000);
}

static void an_expired_write_ends_at_the_next_write(void **state)
{
    struct subject s;

    (void)state;
    given(&s, simple, NULL, "50ms");
    put(&s, "k", 1, value_int(1), 1);
    put(&s, "k", 10, value_int(1), 1);
    assert_int_equal(advance(&s, 100, INT32_MAX), 0);
    put(&s, "k", 100, value_int(1), 1);
    put(&s, "k", 5, value_int(1), 9);
    assert_int_equal(number(&s, "SELECT max(n) FROM t__history WHERE valid_to > 50"), 1);
    finish(&s);
}

static void a_deletion_at_the_time_of_creation_lasts_as_long_as_the_history(void **state)
{
    struct value row[CELLS] = {value_text(BYTES_LIT("k"))};
    struct subject s;

    (void)state;
    for (int has_past = 0; has_past < 2; has_past++) {
        given(&s, simple, NULL, "50ms");
        if (has_past) {
            put(&s, "k", 1, value_int(1), 1);
            s.t->time = 2;
            assert_int_equal(run(&s, VERB_DELETE, false, row), 0);
        }
        put(&s, "k", 40, value_int(1), 1);
        assert_int_equal(run(&s, VERB_DELETE, false, row), 0);
        assert_int_equal(advance(&s, 60, INT32_MAX), 0);
        if (has_past)
            put(&s, "k", 30, value_int(1), 1);
        assert_int_equal(advance(&s, 100, INT32_MAX), 0);
        assert_int_equal(number(&s, "SELECT count(*) FROM t"), 0);
        assert_int_equal(number(&s, "SELECT count(*) FROM _leat_history_writes"), 0);
        finish(&s);
    }
}

static void keys_may_differ_after_a_zero_byte(void **state)
{
    struct value row[] = {value_text(BYTES_LIT("k\0x")), value_int(1), VALUE_OF_NULL, value_int(1)};
    struct subject s;

    (void)state;
    given(&s, simple, NULL, "1d");
    put(&s, "k", 20, value_int(1), 1);
    s.t->time = 10;
    assert_int_equal(run(&s, VERB_PUT, false, row), 0);
    assert_int_equal(number(&s, "SELECT count(*) FROM t"), 2);
    finish(&s);
}

// Returns the number of indexes that the statements of an update of n delete from.
static int indexes_written(const char *body, const char *index, const char *switches)
{
    struct subject s;
    struct db_stmt *program;
    int n = 0;

    failpoint_arm(switches);
    given(&s, body, index, NULL);
    for (int i = 0; i < 6; i++) {
        take(&s, SQLITE_STMTSTATUS_RUN);
        put(&s, "k", 1, value_int(1), i);
    }
    for (sqlite3_stmt *h = NULL; (h = sqlite3_next_stmt(db_handle(s.db), h)) != NULL;) {
        if (sqlite3_stmt_status(h, SQLITE_STMTSTATUS_RUN, 0) == 0)
            continue;
        assert_int_equal(
            db_prepare(s.db, arena_printf(&s.arena, "EXPLAIN %s", sqlite3_sql(h)), &program, NULL),
            0);
        while (db_next(program, NULL) == 1)
            n += bytes_eq(db_column_text(program, 1), BYTES_LIT("IdxDelete"));
        db_stmt_free(program);
    }
    finish(&s);
    failpoint_arm(NULL);
    return n;
}

static void only_changed_indexes_are_written(void **state)
{
    (void)state;
    assert_int_equal(indexes_written(simple, "a", "plain_unchanged_indexes"), 2);
    assert_int_equal(indexes_written(simple, "a", NULL), 0);
    assert_int_equal(indexes_written(simple, "a, n", NULL), 1);
    assert_int_equal(indexes_written(simple, "abs(a)", NULL), 0);
    assert_int_equal(indexes_written(simple, "b where a > 0", NULL), 0);
    assert_int_equal(
        indexes_written("id text primary key, a any unique, b text, n integer", NULL, NULL), 0);
    assert_int_equal(
        indexes_written("id text primary key, a any, b text, n integer, g integer as (a + 1)", "g",
                        NULL),
        0);
}

// --- the same results ---

static int log_row(void *log, struct db_stmt *s)
{
    for (int i = 0; i < db_column_count(s); i++) {
        buf_printf(log, "|%d ", db_column_type(s, i));
        buf_append_bytes(log, db_column_blob(s, i));
    }
    buf_append_byte(log, '\n');
    return 0;
}

static int random_record(struct subject *s, struct random *r, uint64_t seed, struct buf *log)
{
    const struct value anys[] = {value_int(1), value_float(1), value_text(BYTES_LIT("1")),
                                 VALUE_OF_NULL, VALUE_OF_MISSING};
    static const char *const texts[] = {"x", "X", "it's", "", "y"};
    static const enum table_verb rare[] = {VERB_DELETE, VERB_DELETE, VERB_ADD, VERB_ADD,
                                           VERB_PATCH};
    uint64_t id = random_below(r, ARRAY_LEN(texts)), kind = random_below(r, 50);
    bool varies = random_below(r, 2 + seed % 5) == 0, has_history = s->table[0].history != NULL;
    bool is_number = jobfile_of(s->store)->ddl.tables[0].columns[0].type == LOGICAL_INTEGER;
    struct value row[CELLS] = {is_number ? value_int((int64_t)id - 1)
                                         : value_text(bytes_str(texts[id]))};
    struct value found = VALUE_OF_NULL;
    enum table_verb verb = kind < ARRAY_LEN(rare) ? rare[kind] : VERB_PUT;
    bool of_changelog = seed % 3 == 0 && (verb == VERB_PUT || verb == VERB_DELETE);

    row[1] = anys[varies ? random_below(r, ARRAY_LEN(anys)) : id];
    row[2] = value_text(bytes_str(texts[varies ? random_below(r, 2) : id]));
    row[3] = value_int(varies ? (int64_t)random_below(r, 3) : 1);
    int rc = advance(s, s->t->watermark + (int64_t)random_below(r, 3), INT32_MAX);
    s->t->time =
        s->t->watermark - (random_below(r, 8) == 0 ? (int64_t)random_below(r, s->delays) : 0);
    if (rc != 0 || (rc = s->store->ops->savepoint(s->store, &s->e)) != 0)
        return rc;
    if (kind == 10 && has_history)
        rc = s->t->ops->get_at(s->t, &(struct table_moment){0, row, 1, s->t->time}, &s->arena,
                               &found, &s->e);
    else if (kind == 11)
        rc = s->t->ops->get(s->t, 0, row, 1, &s->arena, &found, &s->e);
    else if (kind == 12)
        rc = s->t->ops->sql(s->t, BYTES_LIT("update t set n = 0 where n > 1"), NULL, &s->arena,
                            &found, &s->e);
    else
        rc = run(s, verb, of_changelog, row);
    if (rc != 0 || value_write_json(&found, log, NULL) != 0)
        buf_printf(log, "%d %s\n", rc, rc != 0 ? s->e.text : "");
    for (struct table_change c; s->t->ops->next_change(s->t, &s->arena, &c, NULL) == 1;)
        buf_printf(log, "%d", value_write_json(&c.row, log, NULL));
    return (rc == 0 ? s->store->ops->release : s->store->ops->rollback_to)(s->store, &s->e);
}

// Returns false if the step has to be redone.
static bool random_step(struct subject *s, uint64_t seed, uint64_t step, bool defers,
                        struct buf *log)
{
    int64_t watermark = s->t->watermark;
    size_t logged = log->n;
    struct random r;
    int rc = 0;

    random_seed(&r, seed * 1000 + step);
    if (defers)
        s->t->ops->defer(s->t);
    for (uint64_t n = random_below(&r, 30); n > 0 && rc == 0; n--)
        rc = random_record(s, &r, seed, log);
    if (rc == 0 && (rc = s->t->ops->flush(s->t, &s->e)) == 0) {
        assert_int_equal(
            s->store->ops->commit(s->store, &(struct store_commit){.now = 1}, NULL, NULL), 0);
    } else {
        assert_int_equal(rc, TABLES_REDO);
        s->store->ops->abort(s->store);
        s->t->watermark = watermark;
        log->n = logged;
    }
    assert_int_equal(s->store->ops->begin(s->store, 1, NULL), 0);
    return rc == 0;
}

// Returns a hash of all that the writes of a seed show.
static uint64_t outcome(uint64_t seed, const char *switches)
{
    static const char *const bodies[] = {
        simple,
        "id integer primary key, a any default 1, b text, n real",
        "id blob primary key, a any, b text, n integer",
        "id text primary key, a any, b json, n integer references p",
        "id text primary key, a any, b text, n integer check (n < 4), g any as (a)",
        "id text primary key collate nocase, a any unique, b text collate nocase, n integer",
        "id text primary key, a any not null default 1.0, b text, n decimal(4,1)",
    };
    static const char *const histories[] = {"1d", "40ms", "70ms", NULL};
    static const char *const selects[] = {"SELECT * FROM t ORDER BY id",
                                          "SELECT * FROM _leat_history_writes WHERE at >= ?1 - 40",
                                          "SELECT * FROM t__history"};
    const char *history = histories[seed % ARRAY_LEN(histories)];
    struct buf log = BUF_EMPTY;
    struct subject s;

    failpoint_arm(switches);
    given(&s, bodies[seed % ARRAY_LEN(bodies)], seed % 5 ? "a" : "a, n", history);
    if (seed % 11 < 2)
        assert_int_equal(s.t->ops->watch(s.t, 0, NULL), 0);
    s.t->watermark = 1000;
    for (uint64_t step = 0; step < 25; step++) {
        assert_true(random_step(&s, seed, step, true, &log) ||
                    random_step(&s, seed, step, false, &log));
        for (size_t i = 0; i < (history != NULL ? ARRAY_LEN(selects) : 1); i++)
            assert_int_equal(
                db_each(s.db, selects[i], DB_ARGS(db_int(s.t->watermark)), log_row, &log, NULL), 0);
    }
    uint64_t hash = bytes_hash(buf_bytes(&log), 0);
    buf_deinit(&log);
    finish(&s);
    failpoint_arm(NULL);
    return hash;
}

static uint64_t first_difference(const char *switches, uint64_t n_seeds)
{
    uint64_t seed = 0;

    while (seed < n_seeds && outcome(seed, switches) == outcome(seed, "plain,history_no_sweep"))
        seed++;
    return seed;
}

static void savings_change_no_result(void **state)
{
    uint64_t n_seeds = getenv("LEAT_LONG") != NULL ? 30 * SEEDS : sliced(SEEDS);

    (void)state;
    assert_int_equal(first_difference(NULL, n_seeds), n_seeds);
    assert_int_not_equal(first_difference("history_ignores_log", SEEDS), SEEDS);
    assert_int_not_equal(first_difference("update_ignores_types", SEEDS), SEEDS);
}

// Returns a hash of the rows and the last 40 ms of their versions, after each step.
static uint64_t recent_versions(uint64_t seed, const char *history, uint64_t delays)
{
    static const char sql[] =
        "SELECT id, a, b, n, max(valid_from, ?1), valid_to FROM t__history"
        " WHERE valid_to > max(valid_from, ?1) UNION ALL SELECT *, 0, 0 FROM t ORDER BY 1, 5";
    struct buf log = BUF_EMPTY;
    struct subject s;
    uint64_t hash = 0;

    given(&s, simple, NULL, history);
    s.delays = delays;
    s.t->watermark = 1000;
    for (uint64_t step = 0; step < 25; step++) {
        assert_true(random_step(&s, seed, step, false, &log));
        buf_clear(&log);
        assert_int_equal(
            db_each(s.db, sql, DB_ARGS(db_int(s.t->watermark - 40)), log_row, &log, NULL), 0);
        hash = bytes_hash(buf_bytes(&log), hash);
    }
    buf_deinit(&log);
    finish(&s);
    return hash;
}

static void retention_matters_only_to_older_writes(void **state)
{
    uint64_t n_seeds = getenv("LEAT_LONG") != NULL ? 6 * SEEDS : sliced(SEEDS / 2), seed;

    (void)state;
    for (seed = 0; seed < n_seeds; seed++)
        if (recent_versions(seed, "40ms", 41) != recent_versions(seed, "1d", 41))
            fail_msg("seed %d", (int)seed);
    for (seed = 0; recent_versions(seed, "40ms", 99) == recent_versions(seed, "1d", 99); seed++)
        assert_true(seed < SEEDS);
}

int suite_write_cost(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_costs_more_with_more_versions),
        cmocka_unit_test(expiry_seeks_by_the_whole_key),
        cmocka_unit_test(buffered_versions_share_statements),
        cmocka_unit_test(appended_rows_share_statements),
        cmocka_unit_test(the_write_log_is_bounded),
        cmocka_unit_test(an_expired_write_ends_at_the_next_write),
        cmocka_unit_test(a_deletion_at_the_time_of_creation_lasts_as_long_as_the_history),
        cmocka_unit_test(retention_matters_only_to_older_writes),
        cmocka_unit_test(keys_may_differ_after_a_zero_byte),
        cmocka_unit_test(only_changed_indexes_are_written),
        cmocka_unit_test(savings_change_no_result),
    };

    trace_level_set(TRACE_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
