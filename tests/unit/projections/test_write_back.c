// SPDX-License-Identifier: Apache-2.0
//
// Differential testing of the write-back buffer: seeded steps of awkward writes run optimistically
// on one store and record by record on another. Every result, message and row must be the same,
// unless the optimistic step asks to be redone.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "projections/jobfile_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "tests/support/unit.h"

enum { TABLES = 3, VERBS = 5, COLUMNS_MAX = 8, SEEDS = 120, STEPS = 40, LARGE_STEP = 400 };

static const char *const parents[] = {
    "id text primary key, n integer not null default 0, x real, s text default 'none'",
    "id text primary key, n integer not null, x real default 1, d decimal(3,1) default 5",
    "id text primary key, n integer default 0 check (n < 6), s text",
    "id text primary key, n integer default '7', j json default '{}', b bool default 5",
    "id text primary key, n integer, twice integer as (n * 2) not null, s text",
    "id text primary key, n integer unique, s text",
    "id text primary key collate nocase, n integer default (1 + 1)",
};
static const char *const children[] = {
    "id text references t0, line integer, n integer default 2, primary key (id, line)",
    "id text references t0 on delete cascade, line integer, n integer, primary key (line, id)",
    "line integer primary key, id text references t0 on delete set null, n integer, x real",
    "line integer primary key, id text not null references t0 on update cascade, n integer",
    "line integer primary key, id text references t0, n integer references t1",
};
static const char *const others[] = {
    "k blob, at time, n any, w decimal(20,2), x real not null default 0, primary key (k, at)",
    "k integer primary key, n integer, j json, at time default 5",
    "k any primary key, n integer not null default 1",
    "k integer primary key desc, n integer",
};
static struct plan_index indexes[] = {{.sql = "n desc where n > 1"}, {.sql = "abs(n)"}};

struct side {
    struct store *store;
    struct table_action *actions[TABLES][VERBS][2];
    struct buf log; // what the records have seen, and the rows after the step
};

struct trial {
    struct plan plan;
    struct plan_table tables[TABLES];
    struct side plain, fast;
    struct random random;
    struct arena arena;
    uint64_t keys;    // the number of distinct values of a key column
    uint64_t awkward; // one choice in this many is awkward
    bool reports;     // a difference is printed
    int64_t kept, redone, buffered;
};

static uint64_t below(struct trial *t, uint64_t n)
{
    return random_below(&t->random, n);
}

static struct value awkward_value(struct trial *t)
{
    const struct value values[] = {
        VALUE_OF_NULL,        VALUE_OF_NULL,        VALUE_OF_MISSING,
        value_int(INT64_MAX), value_int(INT64_MIN), value_int(99),
        value_float(-0.0),    value_float(1.7e308), value_text(BYTES_LIT("")),
        value_bool(true),     value_float(1),       value_text(BYTES_LIT("K1")),
    };

    return values[below(t, ARRAY_LEN(values))];
}

static struct value value_for(struct trial *t, const struct column *c)
{
    int64_t n = (int64_t)below(t, c->pk > 0 || c->type == LOGICAL_TEXT ? t->keys : 4);

    if (below(t, t->awkward) == 0) {
        struct value v = awkward_value(t);
        // After the largest rowid, SQLite numbers new rows at random.
        return c->pk > 0 && v.type == VALUE_INT && v.i == INT64_MAX ? value_int(-9) : v;
    }
    if (c->pk == 0 && below(t, 5) == 0)
        return VALUE_OF_MISSING;
    if (c->type == LOGICAL_TEXT || c->type == LOGICAL_BLOB || c->type == LOGICAL_JSON)
        return value_text(bytes_str(arena_printf(&t->arena, "k%d", (int)n)));
    if (c->type == LOGICAL_REAL)
        return value_float(below(t, 4) == 0 ? 1e16 : 0.1 * (double)n);
    if (c->type == LOGICAL_TIME)
        return value_int(INT64_C(1700000000000) + n);
    return c->type == LOGICAL_BOOL ? value_bool(n > 1) : value_int(n - 1);
}

static bool takes(const struct column *c, enum table_verb verb, bool special)
{
    if (c->generated || verb == VERB_DELETE)
        return false;
    if (verb == VERB_ADD)
        return c->pk == 0 && c->type != LOGICAL_TEXT && c->type != LOGICAL_JSON &&
               c->type != LOGICAL_BOOL && c->type != LOGICAL_TIME;
    return verb != VERB_PATCH || c->pk == 0 || special;
}

// Runs a random verb. A `special` put replaces the whole row, and a special patch sets the key too.
static int run_verb(struct trial *t, struct side *s, int table, const struct value *key,
                    struct err *e)
{
    static const enum table_verb common[] = {VERB_PUT, VERB_PUT, VERB_ADD};
    const struct jobtable *of = &jobfile_of(s->store)->ddl.tables[table];
    enum table_verb verb = below(t, t->awkward) < 3 ? (enum table_verb)below(t, VERBS)
                                                    : common[below(t, ARRAY_LEN(common))];
    bool special = below(t, 4) == 0;
    struct bytes names[COLUMNS_MAX];
    struct value cells[COLUMNS_MAX];
    struct table_shape shape = {
        .table = table, .verb = verb, .columns = names, .replaces = special && verb == VERB_PUT};
    struct table_action **action = &s->actions[table][verb][special];
    struct tables *tables = s->store->tables;

    for (const struct column *c = of->columns; c < of->columns + of->n_columns; c++)
        if (takes(c, verb, special)) {
            names[shape.n_cells] = bytes_str(c->name);
            cells[shape.n_cells++] = value_for(t, c);
        }
    if (*action == NULL)
        assert_int_equal(tables->ops->prepare(tables, &shape, action, e), 0);
    return tables->ops->run(*action, key, cells, NULL, e);
}

static int run_call(struct trial *t, struct side *s)
{
    int table = (int)below(t, TABLES), rc;
    const struct jobtable *of = &jobfile_of(s->store)->ddl.tables[table];
    struct tables *tables = s->store->tables;
    struct value key[COLUMNS_MAX], result = VALUE_OF_NULL;
    struct err e = {0};
    uint64_t kind = below(t, 10 * t->keys);

    for (int i = 0; i < of->n_pk; i++)
        key[i] = value_for(t, &of->columns[of->pk[i]]);
    if (kind == 0)
        rc = tables->ops->sql(tables, BYTES_LIT("select count(*), max(n) from t1"), NULL, &t->arena,
                              &result, &e);
    else if (kind < 8)
        rc = tables->ops->get(tables, table, key, of->n_pk, &t->arena, &result, &e);
    else
        rc = run_verb(t, s, table, key, &e);
    buf_printf(&s->log, "%d %s ", rc, e.text);
    if (rc == 0 && value_write_json(&result, &s->log, NULL) != 0)
        buf_append_str(&s->log, "not JSON");
    return rc;
}

// Runs a record, which may catch the error of a call or fail by itself.
static int run_record(struct trial *t, struct side *s)
{
    const struct store_ops *ops = s->store->ops;
    bool catches = below(t, 2) == 0;
    struct err e = {0};
    int rc = ops->savepoint(s->store, &e);

    if (rc != 0)
        return rc;
    for (uint64_t calls = 1 + below(t, 2); calls > 0 && (rc == 0 || catches); calls--)
        rc = run_call(t, s);
    if ((rc != 0 && !catches) || below(t, 4 * t->awkward) == 0)
        return ops->rollback_to(s->store, &e);
    return ops->release(s->store, &e);
}

static void log_rows(struct side *s)
{
    char sql[32];
    struct db_stmt *rows;

    for (int table = 0; table < TABLES; table++) {
        (void)snprintf(sql, sizeof sql, "SELECT * FROM t%d", table);
        assert_int_equal(db_prepare(jobfile_of(s->store)->db, sql, &rows, NULL), 0);
        while (db_next(rows, NULL) == 1)
            for (int i = 0; i < db_column_count(rows); i++) {
                enum db_type type = db_column_type(rows, i);

                buf_printf(&s->log, "|%d %a ", type, db_column_double(rows, i));
                buf_append_bytes(&s->log, db_column_blob(rows, i));
            }
        db_stmt_free(rows);
    }
}

// Runs and commits the step of this seed. Returns false if it was aborted with TABLES_REDO.
static bool run_step(struct trial *t, struct side *s, uint64_t seed, bool optimistic)
{
    struct tables *tables = s->store->tables;
    struct err e = {0};
    int rc = 0;

    random_seed(&t->random, seed);
    buf_clear(&s->log);
    assert_int_equal(s->store->ops->begin(s->store, 1, &e), 0);
    if (optimistic)
        tables->ops->defer(tables);
    for (uint64_t n = 1 + below(t, t->keys > 4 ? LARGE_STEP : 8); n > 0 && rc == 0; n--)
        rc = run_record(t, s);
    t->buffered += tables->ops->held(tables) > 0;
    if (rc == 0)
        rc = tables->ops->flush(tables, &e);
    if (optimistic && rc == TABLES_REDO) {
        s->store->ops->abort(s->store);
        return false;
    }
    assert_int_equal(rc, 0);
    assert_int_equal(s->store->ops->commit(s->store, &(struct store_commit){.now = 1}, NULL, &e),
                     0);
    assert_int_equal(tables->ops->held(tables), 0);
    log_rows(s);
    return true;
}

static void open_side(struct trial *t, struct side *s)
{
    struct err e = {0};

    *s = (struct side){0};
    if (jobfile_open(&s->store, &t->plan, &(struct jobfile_options){0}, &e) != 0)
        fail_msg("%s", e.text);
}

static void open_trial(struct trial *t, uint64_t seed)
{
    static const char *const names[] = {"t0", "t1", "t2"};
    static const char unrelated[] = "line integer primary key, n integer";
    const char *bodies[] = {parents[seed % ARRAY_LEN(parents)],
                            children[seed % ARRAY_LEN(children)], others[seed % ARRAY_LEN(others)]};
    bool large = seed % 29 == 0;

    random_seed(&t->random, seed);
    t->keys = large ? 200 : 2 + below(t, 3);
    t->awkward = large ? 5000 : 6 + below(t, 30);
    for (int i = 0; i < TABLES; i++)
        t->tables[i] = (struct plan_table){.name = names[i],
                                           .body = large && i == 1 ? unrelated : bodies[i],
                                           .aggregate = -1,
                                           .indexes = &indexes[below(t, 4) == 0],
                                           .n_indexes = 1};
    t->plan = (struct plan){
        .file = "a.lua", .job = "a", .version = 1, .tables = t->tables, .n_tables = TABLES};
    open_side(t, &t->plain);
    open_side(t, &t->fast);
    arena_init(&t->arena);
}

// Returns whether both paths agree in all steps.
static bool paths_agree(struct trial *t, uint64_t seed)
{
    bool same = true;

    open_trial(t, seed);
    for (uint64_t step = 0; step < (t->keys > 4 ? 4 : STEPS) && same; step++) {
        uint64_t step_seed = seed * STEPS + step;
        bool kept = run_step(t, &t->fast, step_seed, true);

        t->kept += kept;
        t->redone += !kept;
        if (!kept)
            run_step(t, &t->fast, step_seed, false);
        run_step(t, &t->plain, step_seed, false);
        same = bytes_eq(buf_bytes(&t->plain.log), buf_bytes(&t->fast.log));
        if (!same && t->reports)
            print_error("plain: %s\nfast:  %s\n", buf_cstr(&t->plain.log), buf_cstr(&t->fast.log));
        arena_reset(&t->arena);
        if (step % 5 == 4) { // keeps new rows frequent
            static const char empty[] = "DELETE FROM t2; DELETE FROM t1; DELETE FROM t0";
            assert_int_equal(db_exec(jobfile_of(t->plain.store)->db, empty, NULL), 0);
            assert_int_equal(db_exec(jobfile_of(t->fast.store)->db, empty, NULL), 0);
        }
    }
    jobfile_close(t->plain.store);
    jobfile_close(t->fast.store);
    buf_deinit(&t->plain.log);
    buf_deinit(&t->fast.log);
    arena_deinit(&t->arena);
    return same;
}

static void optimistic_steps_equal_plain_steps(void **state)
{
    struct trial t = {.reports = true};

    (void)state;
    for (uint64_t seed = 0; seed < sliced(SEEDS); seed++)
        if (!paths_agree(&t, seed))
            fail_msg("the paths differ with seed %d", (int)seed);
    assert_true(t.kept > sliced(SEEDS) * STEPS / 4);
    assert_true(t.redone > sliced(SEEDS));
    assert_true(t.buffered > sliced(SEEDS) * STEPS / 4);
}

static void negative_controls_are_caught(void **state)
{
    static const char *const switches[] = {"tables_any_order", "tables_no_redo",
                                           "tables_merge_unchecked", "tables_assume_parents",
                                           "tables_beyond_max"};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(switches); i++) {
        struct trial t = {0};
        uint64_t seed = 0;

        failpoint_arm(switches[i]);
        while (seed < SEEDS && paths_agree(&t, seed))
            seed++;
        failpoint_arm(NULL);
        if (seed == SEEDS)
            fail_msg("%s was not caught", switches[i]);
    }
}

int suite_write_back(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(optimistic_steps_equal_plain_steps),
                                       cmocka_unit_test(negative_controls_are_caught)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
