// SPDX-License-Identifier: Apache-2.0
//
// A differential test of the packed blocks of interval joins and sorts against the plain path, a
// row per record. The input has disorder, late records, equal times, keys of all types, records
// larger than a block, and records that are parked and retried. Seed: first argument.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <sqlite3.h>

#include "projections/state/state_rows.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/engine/state_blocks.h"
#include "tests/support/unit.h"
#include "tests/unit/pipeline/driven.h"

enum { RECORDS = 300, SEEDS = 12, TIGHT_BYTES = 4000 };

#define ROWS "plain_join_blocks,plain_sort_blocks"

static uint64_t first_seed = 1;

// A record after the join is parked until its gate has a row. One with x = 99 breaks a constraint,
// which aborts the step and has it repeated with a flush after each record.
static const char job[] =
    "job 'j' { version = 1 }\n"
    "local gates = table 'gates' [[ id integer primary key ]]\n"
    "from 'gates' { time = 't', idle = '1s' } :into(gates)\n"
    "local o = { time = 't', disorder = '%s', idle = false }\n"
    "local left = from('left', o) :by 'k'\n"
    "local p = left:join(from('right', o) :by 'k', { as = 'r', %s })\n"
    "p :to 'pairs'\n"
    "%s"
    "p :where 'gate' :join(gates, { as = 'g', on = 'gate', wait = '10m' }) :to 'gated'\n"
    "p :where 'x and r.i' :by 'x' :aggregate { m = max 'x' }\n"
    "  :into(table 'xs' [[ x integer primary key, m integer check (m < 99) ]])\n";

static const char sort[] = "left :sort() :to 'sorted'\n";

static const char *const settings[] = {
    "within = { '-2s', '5s' }, kind = 'outer'",
    "within = { '0s', '20s' }, kind = 'left', grace = '1s'",
    "within = { '-9s', '-2s' }, kind = 'outer', grace = '500ms'",
    "within = { '-6s', '6s' }",
};

struct variant {
    const char *switches[2]; // what is armed after an even and an odd number of restarts
    size_t cache_bytes;
    bool pauses; // steps end early, also in the middle of what a watermark emits
};

struct trial {
    struct driven d;
    struct random random;
    int64_t now;
    int gate; // the first gate that has no row yet
};

static void send_record(struct trial *t, uint64_t seed, int i)
{
    static const char *const keys[] = {"1", "1.0", "2.5", "\"1\"", "true", "\"a\\u0000b\"", "7"};
    struct random *r = &t->random;
    struct buf json = BUF_EMPTY;

    t->now += random_below(r, 60) == 0 ? 9000 : (int64_t)random_below(r, 300);
    int64_t time = t->now - (int64_t)random_below(r, random_below(r, 10) == 0 ? 9000 : 1000);

    buf_printf(&json, "{\"i\":%d,\"t\":%lld,\"k\":", i, (long long)(time - time % 500));
    if (random_below(r, 2) == 0)
        buf_append_str(&json, keys[random_below(r, ARRAY_LEN(keys))]);
    else
        buf_printf(&json, "\"k%d\"", (int)random_below(r, 30));
    if (seed % 3 != 0 && random_below(r, 25) == 0)
        buf_printf(&json, ",\"gate\":%d", t->gate);
    if (seed % 3 == 1 && i > RECORDS / 2 && random_below(r, 40) == 0)
        buf_append_str(&json, ",\"x\":99");
    if (random_below(r, 40) == 0)
        buf_printf(&json, ",\"pad\":\"%*s\"", 700, "");
    buf_append_byte(&json, '}');
    driven_send(&t->d, random_below(r, 2) == 0 ? "left" : "right", buf_cstr(&json));
    buf_deinit(&json);
}

static void open_gate(struct trial *t)
{
    char json[80];

    (void)snprintf(json, sizeof json, "{\"id\":%d,\"t\":%lld}", t->gate++, (long long)t->now);
    driven_send(&t->d, "gates", json);
    driven_ok(&t->d, driver_run(t->d.driver, &t->d.e));
    driven_ok(&t->d, driver_advance(t->d.driver, 5000, &t->d.e));
}

static int64_t number(struct driven *d, const char *sql)
{
    sqlite3 *db = db_handle(jobfile_of(driver_store(d->driver))->db);
    sqlite3_stmt *s;

    sqlite3_set_authorizer(db, NULL, NULL);
    assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &s, NULL), SQLITE_OK);
    int64_t n = sqlite3_step(s) == SQLITE_ROW ? sqlite3_column_int64(s, 0) : 0;

    sqlite3_finalize(s);
    return n;
}

static int64_t records_in_blocks(struct driven *d)
{
    return number(d, "SELECT sum(value) FROM _leat_numbers WHERE name GLOB 'buffered:*'");
}

static void take(struct driven *d, const char *topic, struct buf *out)
{
    const struct batch_record *records;
    size_t n = driver_take(d->driver, topic, &records);

    for (size_t i = 0; i < n; i++)
        buf_printf(out, "%s %.*s %.*s @%lld\n", topic, BYTES_FMT(records[i].key),
                   BYTES_FMT(records[i].value), (long long)records[i].timestamp);
}

static void open_job(struct driven *d, const char *join, const char *more, struct variant v)
{
    struct buf text = BUF_EMPTY;

    buf_printf(&text, job, *more != 0 ? "6s" : "1s", join, more);
    driven_load(d, buf_cstr(&text));
    buf_deinit(&text);
    driven_open(d, (struct driver_config){.cache_bytes = v.cache_bytes,
                                          .step_bytes = v.pauses ? 1 : SIZE_MAX / 2});
}

// Appends the outputs and the number of parked records after each batch of input to `out`.
static void run_trial(uint64_t seed, struct variant v, struct buf *out)
{
    struct trial t = {.now = DRIVEN_START - 600000};
    int restarts = 0;
    bool used_blocks = false;

    random_seed(&t.random, seed);
    failpoint_arm(v.switches[0]);
    open_job(&t.d, settings[seed % ARRAY_LEN(settings)], seed % 5 < 3 ? sort : "", v);
    for (int i = 0; i < RECORDS;) {
        for (uint64_t n = random_below(&t.random, 2) == 0 ? 1 : 20; n > 0; n--)
            send_record(&t, seed, i++);
        driven_ok(&t.d, driver_run(t.d.driver, &t.d.e));
        used_blocks = used_blocks || records_in_blocks(&t.d) > 0;
        if (random_below(&t.random, 4) == 0) {
            failpoint_arm(v.switches[++restarts % 2]);
            driven_ok(&t.d, driver_restart(t.d.driver, &t.d.e));
        }
        if (random_below(&t.random, 6) == 0)
            open_gate(&t);
        take(&t.d, "pairs", out);
        take(&t.d, "gated", out);
        take(&t.d, "sorted", out);
        buf_printf(out, "%lld parked\n",
                   (long long)number(&t.d, "SELECT count(*) FROM _leat_parked"));
    }
    assert_true(used_blocks || v.switches[0] != NULL);
    driven_close(&t.d);
    failpoint_arm(NULL);
}

static const struct variant plain = {{ROWS, ROWS}, SIZE_MAX, false};

// Returns the offset of the first line that differs, or -1.
static int64_t first_difference(const struct buf *a, const struct buf *b)
{
    size_t line = 0, i = 0;

    while (i < a->n && i < b->n && a->p[i] == b->p[i])
        if (a->p[i++] == '\n')
            line = i;
    return i < a->n || i < b->n ? (int64_t)line : -1;
}

static void test_blocks_equal_rows(void **state)
{
    static const struct variant variants[] = {
        {{NULL, NULL}, SIZE_MAX, false},
        {{NULL, NULL}, TIGHT_BYTES, false},
        {{NULL, NULL}, TIGHT_BYTES, true},
        {{ROWS, NULL}, SIZE_MAX, false}, // rows as an earlier format left them
    };
    struct buf wanted = BUF_EMPTY, got = BUF_EMPTY;

    (void)state;
    for (uint64_t seed = first_seed; seed < first_seed + sliced(SEEDS); seed++) {
        buf_clear(&wanted);
        run_trial(seed, plain, &wanted);
        assert_true(wanted.n > 2000);
        for (size_t i = 0; i < ARRAY_LEN(variants); i++) {
            buf_clear(&got);
            run_trial(seed, variants[i], &got);
            int64_t at = first_difference(&wanted, &got);

            if (at >= 0)
                fail_msg("seed %llu, variant %zu\nplain: %.300s\nfast: %.300s",
                         (unsigned long long)seed, i, buf_cstr(&wanted) + at, buf_cstr(&got) + at);
        }
    }
    buf_deinit(&wanted);
    buf_deinit(&got);
}

// The negative control: matched flags that are not stored must show after a restart.
static void test_lost_flags_are_noticed(void **state)
{
    const struct variant broken = {
        {"join_blocks_lose_flags", "join_blocks_lose_flags"}, SIZE_MAX, false};
    struct buf wanted = BUF_EMPTY, got = BUF_EMPTY;

    (void)state;
    run_trial(9, plain, &wanted);
    run_trial(9, broken, &got);
    assert_true(first_difference(&wanted, &got) >= 0);
    buf_deinit(&wanted);
    buf_deinit(&got);
}

static int on_statement(unsigned kind, void *reads, void *statement, void *text)
{
    (void)kind;
    if (sqlite3_stmt_readonly(statement) && strstr(text, "_leat_windows_") != NULL)
        ++*(int *)reads;
    return 0;
}

static void send_step(struct driven *d, int i, int64_t time)
{
    char json[80];

    (void)snprintf(json, sizeof json, "{\"k\":%d,\"t\":%lld}", i, (long long)time);
    driven_send(d, "left", json);
    driven_send(d, "right", json);
    driven_ok(d, driver_run(d->driver, &d->e));
}

// After a burst has spilled to rows and expired, the join works without reading again.
static void test_no_reads_while_the_state_fits(void **state)
{
    struct driven d = {0};
    int64_t time = DRIVEN_START - 600000;
    int reads = 0;

    (void)state;
    open_job(&d, "within = { '-2s', '2s' }, kind = 'outer'", "",
             (struct variant){.cache_bytes = (size_t)2 * TIGHT_BYTES});
    sqlite3_trace_v2(db_handle(jobfile_of(driver_store(d.driver))->db), SQLITE_TRACE_STMT,
                     on_statement, &reads);
    for (int i = 0; i < 100; i++)
        send_step(&d, i, time);
    assert_true(reads > 10 && records_in_blocks(&d) < 200);
    for (int i = 0; i < 100; i++) {
        reads = i <= 80 ? 0 : reads;
        send_step(&d, i, time += 1000);
    }
    assert_int_equal(reads, 0);
    assert_int_equal(records_in_blocks(&d), 8); // two a second, for the range and the disorder
    driven_close(&d);
}

static const char decimals[] =
    "job 'j' { version = 1 }\n"
    "local o = { time = 't', idle = false }\n"
    "from('left', o) :by 'dec(k)'\n"
    "  :join(from('right', o) :by 'dec(k)', { as = 'r', within = { '-1m', '1m' } }) :to 'pairs'\n";

static void send_key(struct driven *d, const char *topic, const char *key)
{
    char json[80];

    (void)snprintf(json, sizeof json, "{\"k\":\"%s\",\"t\":%lld}", key, (long long)DRIVEN_START);
    driven_send(d, topic, json);
    driven_ok(d, driver_run(d->driver, &d->e));
}

// A spilled record meets a decimal of another scale after a restart, also if an older release has
// left no summary of the rows' keys, or one that is out of date.
static void test_spilled_scales_outlast_a_restart(void **state)
{
    static const char *const edits[] = {
        "SELECT 0",
        "DELETE FROM _leat_numbers WHERE name GLOB 'key-kinds-*'",
        "UPDATE _leat_numbers SET value = 1 WHERE name GLOB 'key-kinds-*'",
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(edits); i++) {
        const struct batch_record *pairs;
        struct driven d = {0};

        driven_load(&d, decimals);
        driven_open(&d,
                    (struct driver_config){.cache_bytes = TIGHT_BYTES, .step_bytes = SIZE_MAX / 2});
        send_key(&d, "right", "1.50");
        for (int k = 0; k < 100; k++)
            send_key(&d, "right", "2");
        assert_true(records_in_blocks(&d) < 100);
        (void)number(&d, edits[i]);
        for (int restarts = 0; restarts < 2; restarts++) {
            driven_ok(&d, driver_restart(d.driver, &d.e));
            send_key(&d, "left", "1.5");
            assert_int_equal(driver_take(d.driver, "pairs", &pairs), 1);
        }
        driven_close(&d);
    }
}

// A block that was edited by hand stops the job with an error.
static void test_damaged_blocks_are_refused(void **state)
{
    static const char *const edits[] = {
        "state = substr(state, 1, length(state) - 1)",
        "state = x'0000000263'",
        "key__piece = key__piece + 1",
        "key__side = key__side + 2",
        "key__number = 'one'",
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(edits); i++) {
        struct driven d = {0};
        struct buf sql = BUF_EMPTY;

        open_job(&d, "within = { '-2s', '2s' }", "", (struct variant){.cache_bytes = SIZE_MAX});
        send_step(&d, 1, DRIVEN_START);
        assert_int_equal(records_in_blocks(&d), 2);
        for (const struct state *st = states_first(jobfile_of(driver_store(d.driver))); st != NULL;
             st = st->next)
            if (strstr(st->id, BLOCKS_SUFFIX) != NULL)
                buf_printf(&sql, "UPDATE %s SET %s", st->table, edits[i]);
        (void)number(&d, buf_cstr(&sql));
        int rc = driver_restart(d.driver, &d.e);

        driven_send(&d, "left", "{\"k\":1,\"t\":1767225600000}");
        assert_int_not_equal(rc != 0 ? rc : driver_run(d.driver, &d.e), 0);
        if (strstr(d.e.text, "a buffered record is corrupt") == NULL)
            fail_msg("%s: %s", edits[i], d.e.text);
        buf_deinit(&sql);
        driven_close(&d);
    }
}

int suite_join_blocks(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_blocks_equal_rows),
                                       cmocka_unit_test(test_lost_flags_are_noticed),
                                       cmocka_unit_test(test_spilled_scales_outlast_a_restart),
                                       cmocka_unit_test(test_damaged_blocks_are_refused),
                                       cmocka_unit_test(test_no_reads_while_the_state_fits)};

    if (argc > 1)
        first_seed = strtoull(argv[1], NULL, 10);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
