// SPDX-License-Identifier: Apache-2.0
//
// An application's outbox as a job's source: what is read, what is cleaned, what is refused, and
// that nothing is lost or doubled when the job dies anywhere.
#include "tests/unit/connect/outbox_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "operators/operators.h"
#include "projections/jobfile.h"
#include "runtime/connect/sqlite/outbox_source.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/testkit/driver_log.h"
#include "runtime/engine/job.h"
#include "scripts/script.h"
#include "operators/operator_registry.h"
#include "tests/support/unit.h"

static void looks(struct fixture *f, int64_t end)
{
    if (outbox_file_poll(&f->file, &f->e) != 0)
        fail_msg("%s", f->e.text);
    assert_int_equal(f->file.end, end);
}

// Reads to the end as an engine does; "1,2,5" are the offsets.
static void reads(struct fixture *f, int64_t from, const char *offsets)
{
    struct buf data = BUF_EMPTY, text = BUF_EMPTY;
    struct batch_record r;
    struct batch_iter it;
    struct arena a;

    arena_init(&a);
    while (from < f->file.end) {
        buf_clear(&data);
        assert_int_equal(outbox_file_read(&f->file, from, 300, &data, &from, &f->e), 0);
        for (size_t pos = 0; pos < data.n;) {
            struct bytes rest = bytes_of(data.p + pos, data.n - pos);
            assert_int_equal(batch_iter_init(&it, rest, BATCH_INFLATED_MAX, &a, &f->e), 0);
            while (batch_iter_next(&it, &r, &f->e) == 1)
                buf_printf(&text, "%s%lld", text.n ? "," : "", (long long)r.offset);
            pos += batch_size(&it.header);
        }
    }
    assert_string_equal(buf_cstr(&text), offsets);
    arena_deinit(&a);
    buf_deinit(&text);
    buf_deinit(&data);
}

// As long behind the application's last commit as it takes.
static int cleans_once(struct fixture *f)
{
    clock_fake_advance(&f->clock, 3000);
    return outbox_file_clean(&f->file, &f->e);
}

static void cleans(struct fixture *f, int64_t committed)
{
    int rc;

    outbox_file_committed(&f->file, committed);
    while ((rc = cleans_once(f)) == 1)
        continue;
    if (rc < 0)
        fail_msg("%s", f->e.text);
}

static void expect_why(struct fixture *f, int rc, int code, const char *why)
{
    assert_int_equal(rc, code);
    if (strstr(f->e.text, why) == NULL)
        fail_msg("\"%s\" is not in \"%s\"", why, f->e.text);
}

// Offsets are row numbers; what the application has taken back leaves a gap.
static void test_rows_are_read_in_the_order_of_commits(void **state)
{
    struct fixture *f = *state;

    app_runs(f, "pragma journal_mode=wal; " TABLE);
    looks(f, 1);
    app_inserts(f, 1, 5);
    app_runs(f, "delete from outbox where seq in (3, 5)");
    looks(f, 6);
    reads(f, 1, "1,2,4");
    reads(f, 4, "4");
    app_runs(f, "begin; insert into outbox(id) values ('x')");
    looks(f, 6); // not committed
    app_runs(f, "rollback");
    app_inserts(f, 6, 50);
    looks(f, 56);
    reads(f, 54, "54,55");
}

// Only what is committed goes, in slices; without AUTOINCREMENT the newest row stays until a newer
// one is there.
static void test_rows_are_deleted_behind_the_commit(void **state)
{
    struct fixture *f = *state;

    app_runs(f, "pragma journal_mode=wal; " TABLE);
    app_inserts(f, 1, 3 * OUTBOX_SLICE_ROWS + 2);
    looks(f, 3 * OUTBOX_SLICE_ROWS + 3);
    f->file.committed = 3 * OUTBOX_SLICE_ROWS;
    assert_int_equal(cleans_once(f), 1);
    assert_int_equal(app_int(f, "select count(*) from outbox"), 2 * OUTBOX_SLICE_ROWS + 2);
    cleans(f, 3 * OUTBOX_SLICE_ROWS);
    assert_int_equal(app_int(f, "select min(seq) from outbox"), 3 * OUTBOX_SLICE_ROWS);

    app_runs(f, "drop table outbox; create table outbox(seq integer primary key, id, "
                "aggregatetype, aggregateid, type, payload)");
    given_file(f, OUTBOX_DELETE);
    app_inserts(f, 1, 3);
    looks(f, 4);
    cleans(f, 4);
    assert_int_equal(app_int(f, "select min(seq) from outbox"), 3);
    app_inserts(f, 4, 1);
    looks(f, 5);
    cleans(f, 5);
    assert_int_equal(app_int(f, "select min(seq) from outbox"), 4);
    assert_int_equal(app_int(f, "select count(*) from outbox"), 1);
}

// Foreign keys are as each connection wants them, "text" in double quotes is text: what is deleted
// here has no other effect than where the application deletes with SQLite's defaults.
static void test_the_rules_are_the_applications(void **state)
{
    struct fixture *f = *state;

    app_runs(f, TABLE);
    app_runs(f, "create table delivery(n integer primary key, outbox_seq integer references outbox "
                "on delete cascade); create table strict_one(seq integer references outbox); "
                "create table gone(what); create trigger t after delete on outbox begin "
                "insert into gone values (\"deleted\"); end");
    app_inserts(f, 1, 2);
    app_runs(f, "insert into delivery values (1, 1), (2, 2); insert into strict_one values (1)");
    looks(f, 3);
    cleans(f, 3);
    assert_int_equal(app_int(f, "select count(*) from outbox"), 0);
    assert_int_equal(app_int(f, "select count(*) from delivery"), 2);
    assert_int_equal(app_int(f, "select count(*) from gone where what = 'deleted'"), 2);
}

// SQLite takes Id and id for one name.
static void test_names_of_columns_have_no_case(void **state)
{
    struct fixture *f = *state;
    struct buf out = BUF_EMPTY;
    int64_t next;

    app_runs(f, "create table Outbox(Seq integer primary key autoincrement, Id, AggregateType, "
                "AggregateId, Type, PayLoad, Headers, Published_At, TraceId)");
    app_runs(f,
             "insert into outbox(id, aggregatetype, aggregateid, type, payload, headers, traceid)"
             " values ('e1', 'order', 'o1', 'Placed', '{\"n\":1}', '{\"h\":\"x\"}', 't')");
    given_file(f, OUTBOX_MARK);
    looks(f, 2);
    assert_int_equal(outbox_file_read(&f->file, 1, 1000, &out, &next, &f->e), 0);
    assert_non_null(memmem(out.p, out.n, "\"id\":\"e1\"", 9));
    assert_non_null(memmem(out.p, out.n, "\"payload\":{\"n\":1}", 17));
    assert_non_null(memmem(out.p, out.n, "\"TraceId\":\"t\"", 13));
    assert_null(memmem(out.p, out.n, "ublished", 8));
    buf_deinit(&out);
    cleans(f, 2);
    assert_int_equal(app_int(f, "select count(published_at) from outbox"), 1);
}

// What a job reads is written as the table has it; else rows would be deleted that it has not seen.
static void test_columns_that_are_misspelt(void **state)
{
    static const char *const wanted[] = {"CreatedAt", "later", "tenent"};
    struct fixture *f = *state;

    app_runs(f, "create table outbox(seq integer primary key autoincrement, id, aggregatetype,"
                " aggregateid, type, payload, CreatedAt, tenant)");
    f->source.outbox.wanted = (const char **)wanted;
    f->source.outbox.n_wanted = 2; // no column is like `later`: it may come later
    looks(f, 1);
    f->source.outbox.n_wanted = 3;
    given_file(f, OUTBOX_DELETE);
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ESTOPPED,
               "the job reads 'tenent', but there is no such column (did you mean 'tenant'?)");
    app_runs(f, "alter table outbox rename CreatedAt to createdat");
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ESTOPPED,
               "the job reads 'CreatedAt', but the column is spelled createdat");
}

// The job starts again: the number it has come to means something only while the row that bore it
// is the same, or gone.
static void resumes(struct fixture *f, struct source_mark m, int code, const char *why)
{
    enum outbox_after after = f->file.plan->after;

    given_file(f, after);
    if (code == 0 && outbox_file_resume(&f->file, m, &f->e) != 0)
        fail_msg("%s", f->e.text);
    if (code != 0)
        expect_why(f, outbox_file_resume(&f->file, m, &f->e), code, why);
}

static void test_numbers_that_are_given_again(void **state)
{
    struct fixture *f = *state;
    struct source_mark m;

    app_runs(f, "create table outbox(seq integer primary key, id, aggregatetype, aggregateid, type,"
                " payload, sent)");
    app_inserts(f, 1, 3);
    given_file(f, OUTBOX_KEEP);
    looks(f, 4);
    reads(f, 1, "1,2,3");
    m = outbox_file_mark(&f->file, 4);
    assert_int_equal(m.offset, 3);
    assert_int_equal(outbox_file_mark(&f->file, 3).offset, 2);
    assert_int_equal(outbox_file_mark(&f->file, 1).offset, 0);
    // It is no other row for that.
    app_runs(f, "update outbox set sent = 1, payload = null, aggregateid = 'somebody'");
    looks(f, 4);
    resumes(f, m, 0, NULL);
    app_inserts(f, 4, 2);
    app_runs(f, "delete from outbox where seq <= 3"); // the application's own cleaning
    resumes(f, m, 0, NULL);
    looks(f, 6);
    reads(f, 4, "4,5");
    // All in one transaction, while we look on.
    app_runs(f, "begin; delete from outbox");
    app_runs(f, "insert into outbox(id) values ('a'), ('b'), ('c'), ('d'), ('e'), ('f'); commit");
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ESTOPPED, "row 5 is not the row");
    resumes(f, m, LEAT_ESTOPPED, "row 3 is not the row that was read");
    app_inserts(f, 10, 100);
    resumes(f, m, LEAT_ESTOPPED, "comes from a backup"); // however many came since
}

// A mark is a time; after a restart marking goes on where it stood.
static void test_rows_are_marked(void **state)
{
    struct fixture *f = *state;

    app_runs(f, TABLE);
    app_inserts(f, 1, 2 * OUTBOX_SLICE_ROWS);
    given_file(f, OUTBOX_MARK);
    looks(f, 2 * OUTBOX_SLICE_ROWS + 1);
    cleans(f, 5);
    assert_int_equal(app_int(f, "select count(*) from outbox where published_at is not null"), 4);
    assert_int_equal(app_int(f, "select max(published_at) from outbox"), 1767225603000);
    given_file(f, OUTBOX_MARK);
    looks(f, 2 * OUTBOX_SLICE_ROWS + 1);
    cleans(f, 8);
    assert_int_equal(f->file.cleaned, 8);
    assert_int_equal(app_int(f, "select min(published_at) from outbox"), 1767225603000);
    assert_int_equal(app_int(f, "select count(*) from outbox where published_at = 1767225606000"),
                     3);
}

// after = "keep" never opens the file for writing.
static void test_keep_only_reads(void **state)
{
    struct fixture *f = *state;

    app_runs(f, TABLE);
    app_inserts(f, 1, 2);
    given_file(f, OUTBOX_KEEP);
    looks(f, 3);
    assert_true(db_guest_readonly(f->file.db));
    cleans(f, 3);
    assert_int_equal(app_int(f, "select count(*) from outbox where published_at is null"), 2);
}

// What is not there yet is waited for; what is no outbox stops the job and says why.
static void test_what_is_no_outbox(void **state)
{
    static const struct {
        const char *sql;
        enum outbox_after after;
        int code;
        const char *why;
    } cases[] = {
        {"create table other(x)", OUTBOX_DELETE, LEAT_ENOTFOUND, "has no table outbox yet"},
        {"create view outbox as select 1", OUTBOX_DELETE, LEAT_ESTOPPED, "it is a view"},
        {"create table outbox(id text primary key, aggregatetype, aggregateid, type, payload)",
         OUTBOX_DELETE, LEAT_ESTOPPED, "VACUUM may change them. Give it a column  seq integer"},
        {"create table outbox(id text primary key, aggregatetype, aggregateid, type, payload)"
         " without rowid",
         OUTBOX_DELETE, LEAT_ESTOPPED, "it is WITHOUT ROWID"},
        {"create table outbox(id integer primary key, aggregatetype, aggregateid, payload)",
         OUTBOX_DELETE, LEAT_ESTOPPED, "it has no column type; an outbox has id, aggregatetype"},
        {"create table outbox(id integer primary key, aggregatetype, aggregateid, type, payload)",
         OUTBOX_MARK, LEAT_ESTOPPED, "alter table outbox add column published_at integer"},
    };
    struct fixture *f = *state;

    assert_int_equal(unlink(f->path), 0);
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ENOTFOUND, "app.db: No such file");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        (void)unlink(f->path);
        sqlite3_close(f->app);
        app_opens(f);
        app_runs(f, cases[i].sql);
        given_file(f, cases[i].after);
        expect_why(f, outbox_file_poll(&f->file, &f->e), cases[i].code, cases[i].why);
    }
    given_file(f, OUTBOX_KEEP);
    assert_int_equal(truncate(f->path, 100), 0);
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ECORRUPT, "app.db");
}

// The application may hold its lock: nothing happens meanwhile, and after a while it is said.
static void test_a_locked_file(void **state)
{
    struct fixture *f = *state;
    struct buf out = BUF_EMPTY;
    int64_t next;

    app_runs(f, "pragma journal_mode=delete; " TABLE);
    app_inserts(f, 1, 2);
    looks(f, 3);
    app_runs(f, "begin exclusive");
    f->file.committed = 2;
    assert_int_equal(outbox_file_poll(&f->file, &f->e), 0);
    assert_int_equal(outbox_file_read(&f->file, 1, 100, &out, &next, &f->e), 0);
    assert_int_equal(next, 1);
    assert_int_equal(out.n, 0);
    assert_int_equal(cleans_once(f), 0);
    clock_fake_advance(&f->clock, OUTBOX_LOCKED_MS_MAX);
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_EBUSY, "another program for 13 s");
    expect_why(f, outbox_file_read(&f->file, 1, 100, &out, &next, &f->e), LEAT_EBUSY, "13 s");
    assert_int_equal(cleans_once(f), 0); // which keeps nobody from reading
    app_runs(f, "commit");
    looks(f, 3);
    reads(f, 1, "1,2");
    cleans(f, 2);
    assert_int_equal(f->file.locked_ms, 0);
    buf_deinit(&out);
}

// An application that died in a transaction so large that it had begun to write: what it wrote is
// taken back first, as every program does that opens the file.
static void test_a_transaction_that_was_cut_off(void **state)
{
    struct fixture *f = *state;
    char cut[112], command[500];

    app_runs(f, TABLE);
    app_inserts(f, 1, 2);
    app_runs(f, "pragma cache_size=5; begin; update outbox set payload = zeroblob(9000); "
                "insert into outbox(payload) select zeroblob(9000) from outbox, outbox, outbox");
    snprintf(cut, sizeof cut, "%s.cut", f->path);
    snprintf(command, sizeof command, "cp %s %s && cp %s-journal %s-journal", f->path, cut, f->path,
             cut);
    assert_int_equal(system(command), 0);
    f->source.outbox.path = cut;
    for (int after = OUTBOX_DELETE; after <= OUTBOX_KEEP; after += 2) {
        given_file(f, (enum outbox_after)after);
        looks(f, 3);
        reads(f, 1, "1,2");
        assert_int_equal(system(command), 0);
    }
    f->source.outbox.path = f->path;
    app_runs(f, "rollback");
}

// A restored, older copy, or a table whose newest row was deleted: numbers will be given again.
static void test_rows_that_went_back(void **state)
{
    struct fixture *f = *state;

    app_runs(f, TABLE);
    app_inserts(f, 1, 5);
    looks(f, 6);
    app_runs(f, "delete from outbox");
    looks(f, 6); // AUTOINCREMENT: as it should be
    assert_int_equal(unlink(f->path), 0);
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ENOTFOUND, "No such file");
    sqlite3_close(f->app);
    app_opens(f);
    app_runs(f, TABLE);
    app_inserts(f, 1, 4);
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ESTOPPED, "restored from a backup?");
    app_inserts(f, 5, 2);
    looks(f, 7);

    app_runs(f, "drop table outbox; create table outbox(seq integer primary key, id, "
                "aggregatetype, aggregateid, type, payload)");
    given_file(f, OUTBOX_KEEP);
    app_inserts(f, 1, 5);
    looks(f, 6);
    app_runs(f, "delete from outbox where seq = 5");
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ESTOPPED, "the newest row must stay");
}

// It is waited for like one that was never there, and the reason is always what is so now.
static void test_a_table_that_is_made_anew(void **state)
{
    struct fixture *f = *state;
    struct buf out = BUF_EMPTY;
    int64_t next;

    app_runs(f, TABLE);
    app_inserts(f, 1, 5);
    looks(f, 6);
    app_runs(f, "drop table outbox");
    assert_int_equal(outbox_file_read(&f->file, 1, 1000, &out, &next, &f->e), 0);
    outbox_file_committed(&f->file, 3);
    assert_int_equal(cleans_once(f), 0);
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ENOTFOUND, "has no table outbox yet");
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ENOTFOUND, "has no table outbox yet");
    app_runs(f, TABLE);
    app_inserts(f, 1, 2);
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ESTOPPED, "was the table recreated?");
    app_inserts(f, 3, 3); // the same rows, as from a dump
    looks(f, 6);
    app_runs(f, "alter table outbox rename to old; create table outbox(payload, type, aggregateid, "
                "aggregatetype, id, seq integer primary key autoincrement); "
                "insert into outbox(id, seq) select id, seq from old; insert into outbox default "
                "values");
    looks(f, 7);
    buf_deinit(&out);
}

static void test_numbers_picked_by_hand(void **state)
{
    struct fixture *f = *state;

    app_runs(f, TABLE);
    app_inserts(f, 1, 5);
    looks(f, 6);
    cleans(f, 6);
    app_runs(f, "insert into outbox(seq, id) values (2, 'late')");
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ESTOPPED, "row 2 appeared below row 5");
    app_runs(f, "update outbox set seq = -2");
    expect_why(f, outbox_file_poll(&f->file, &f->e), LEAT_ESTOPPED, "they are read from 1 up");
}

// A row that a power cut could take back from the application is not shown.
static void test_rows_are_durable_before_they_are_shown(void **state)
{
    struct fixture *f = *state;

    app_runs(f, "pragma journal_mode=wal; pragma synchronous=normal; " TABLE);
    looks(f, 1);
    app_inserts(f, 1, 1);
    failpoint_arm("db_settle=eio");
    assert_int_equal(outbox_file_poll(&f->file, &f->e), LEAT_EIO);
    assert_int_equal(f->file.end, 1);
    failpoint_arm(NULL);
    looks(f, 2);
}

// With a rollback journal, full slices follow each other: else a backlog would only grow.
static void test_a_backlog_is_cleaned_without_long_pauses(void **state)
{
    enum { ROWS = 1000 * OUTBOX_SLICE_ROWS };
    struct fixture *f = *state;

    app_runs(f, TABLE);
    app_inserts(f, 1, ROWS);
    looks(f, ROWS + 1);
    cleans(f, ROWS + 1);
    assert_int_equal(app_int(f, "select count(*) from outbox"), 0);
}

// For single rows the file is locked seldom, however far apart their numbers are.
static void test_gaps_between_numbers_are_no_backlog(void **state)
{
    enum { ROWS = 120, GAP = 100000 };
    struct fixture *f = *state;
    int locked = 0;

    app_runs(f, TABLE);
    app_inserts(f, 1, ROWS);
    app_runs(f, "update outbox set seq = seq * 100000");
    app_runs(f, "update sqlite_sequence set seq = seq * 100000");
    looks(f, ROWS * GAP + 1);
    for (int64_t i = 1; i <= ROWS; i++) {
        cleans(f, i * GAP + 1);
        locked += app_int(f, "select count(*) from outbox") == ROWS - i;
    }
    // A lock counts as 1 ms, so one is allowed every 10 s of these six minutes.
    assert_in_range(locked, 36, 37);
}

static void test_a_row_that_is_too_large(void **state)
{
    struct fixture *f = *state;
    struct buf out = BUF_EMPTY;
    int64_t next;

    app_runs(f, TABLE);
    app_runs(f, "insert into outbox(id, payload) values ('a', '1'), ('b', zeroblob(17000000))");
    looks(f, 3);
    expect_why(f, outbox_file_read(&f->file, 1, 1000000, &out, &next, &f->e), LEAT_ESTOPPED,
               "delete it or make it smaller");
    assert_int_equal(out.n, 0);
    buf_deinit(&out);
}

// --- with a job ---

static const char job_text[] = "job 'relay' { version = 1 }\n"
                               "from.outbox { name = 'shop', sqlite = param 'app', "
                               "table = 'outbox', after = param('after', 'delete') }\n"
                               "  :select { 'id', n = 'payload.n' } :to 'orders'\n";

struct trial {
    struct fixture *f;
    struct plan *plan;
    struct driver_log log; // lives as long as the broker would
    struct source *sources;
    struct store *store;
    struct job *job;
};

static void load_plan(struct trial *t, const char *after)
{
    char *app = heap_printf("app=%s", t->f->path), *how = heap_printf("after=%s", after);
    const char *params[] = {app, how, NULL};
    struct script_options o = {.language = &job_language,
                               .file = "relay.lua",
                               .text = bytes_str(job_text),
                               .params = params};

    if (script_load(&t->plan, &o, &t->f->e) != 0)
        fail_msg("%s", t->f->e.text);
    heap_free(app);
    heap_free(how);
}

// Runs until the job rests, or dies at the failpoint; then everything is closed, as death does.
static void one_life(struct trial *t)
{
    char *path = heap_printf("%s/job.db", t->f->dir);
    struct jobfile_options o = {.path = path, .throwaway = true};
    struct job_config c = {
        .plan = t->plan, .clock = &t->f->clock.base, .publisher = &t->log.publisher, .gap_ms = -1};
    struct job_turn turn = {.worked = true};
    int rest = 0;

    if (jobfile_open(&t->store, t->plan, &o, &t->f->e) == 0) {
        c.store = t->store;
        c.source = t->sources = sources_new(t->plan, &t->log.source,
                                            &(struct sources_host){.clock = &t->f->clock.base});
        assert_int_equal(job_open(&t->job, &c, &t->f->e), 0);
        while (rest < 8 && job_turn(t->job, t->f->clock.wall, &turn, &t->f->e) == 0) {
            rest = turn.worked || turn.wait_ms == 0 ? 0 : rest + 1;
            clock_fake_advance(&t->f->clock, 1000);
        }
        job_close(t->job);
        sources_free(t->sources, &t->log.source);
        jobfile_close(t->store);
    }
    heap_free(path);
}

// Whether the topic holds the rows 1 to n, each once, in order.
static bool all_once(struct trial *t, int n)
{
    const struct batch_record *r;
    size_t got;
    char want[64];

    driver_log_find(&t->log, "orders")->taken = 0;
    got = driver_log_take(&t->log, "orders", &r);
    for (size_t i = 0; i < got; i++) {
        snprintf(want, sizeof want, "{\"id\":\"e%zu\",\"n\":%zu}", i + 1, i + 1);
        if (!bytes_eq_str(r[i].value, want))
            return false;
    }
    return got == (size_t)n;
}

static void given_trial(struct trial *t, struct fixture *f, const char *after)
{
    *t = (struct trial){.f = f};
    driver_log_init(&t->log, 1);
    load_plan(t, after);
    app_runs(f, "drop table if exists outbox; delete from sqlite_sequence;");
}

static void end_trial(struct trial *t)
{
    char *path = heap_printf("%s/job.db", t->f->dir);

    (void)unlink(path);
    heap_free(path);
    driver_log_deinit(&t->log);
    plan_free(t->plan);
}

// Nothing tells when an application commits: it is asked 10 times a second, more often while rows
// come or are cleaned.
static void test_how_often_it_is_asked(void **state)
{
    struct fixture *f = *state;
    struct source_topic topic;
    int64_t start, stable;
    struct trial t;
    struct source *s;
    struct source_partition *rows;

    app_runs(f, TABLE);
    given_trial(&t, f, "delete");
    app_runs(f, TABLE);
    clock_fake_advance(&f->clock, 60000);
    s = sources_new(t.plan, &t.log.source, &(struct sources_host){.clock = &f->clock.base});
    assert_int_equal(s->ops->topic(s, "shop", &topic, &f->e), 0);
    assert_int_equal(s->ops->poll_ms(s), 100);
    app_inserts(f, 1, OUTBOX_SLICE_ROWS + 1);
    assert_int_equal(s->ops->topic(s, "shop", &topic, &f->e), 0);
    assert_int_equal(s->ops->poll_ms(s), 20);
    clock_fake_advance(&f->clock, 60000);
    assert_int_equal(s->ops->poll_ms(s), 100);
    rows = s->ops->open(s, "shop", topic.id, 0);
    rows->ops->committed(rows, OUTBOX_SLICE_ROWS + 2);
    assert_int_equal(rows->ops->bounds(rows, &start, &stable, &f->e), 0);
    rows->ops->close(rows);
    assert_int_equal(s->ops->poll_ms(s), 20);
    sources_free(s, &t.log.source);
    end_trial(&t);
}

// The job dies at the n-th passage of a failpoint, for every n until it lives through; rows come in
// between. True when everything was once and nothing is left to clean.
static bool dies_at(struct fixture *f, const char *point, const char *after, const char *control)
{
    char spec[64];
    bool good = true, fired = true;
    int n;

    for (n = 1; fired && good; n++) {
        struct trial t;
        given_trial(&t, f, after);
        app_runs(f, TABLE);
        app_inserts(f, 1, 2 * OUTBOX_SLICE_ROWS + 5);
        snprintf(spec, sizeof spec, "%s=eio@%d%s", point, n, control);
        failpoint_arm(spec);
        f->e.text[0] = 0;
        one_life(&t);
        fired = strstr(f->e.text, "failpoint") != NULL;
        app_inserts(f, 2 * OUTBOX_SLICE_ROWS + 6, 10);
        one_life(&t);
        failpoint_arm(NULL);
        one_life(&t);
        good = all_once(&t, 2 * OUTBOX_SLICE_ROWS + 15) &&
               app_int(f, "select count(*) from outbox where published_at is null") == 0;
        end_trial(&t);
    }
    assert_true(n > 2 || !good); // it died at least once
    return good;
}

// Whatever the job has just done when it dies, each row is published once and cleaned once.
static void test_dying_anywhere(void **state)
{
    static const char *const points[] = {"before_begin",     "after_lua",       "before_commit",
                                         "after_commit",     "outbox_clean",    "outbox_cleaning",
                                         "db_before_commit", "db_after_commit", "after_publish"};
    struct fixture *f = *state;

    app_runs(f, "create table t(x integer primary key autoincrement)"); // makes sqlite_sequence
    for (size_t i = 0; i < ARRAY_LEN(points); i += (size_t)slice_factor()) {
        if (!dies_at(f, points[i], "delete", ""))
            fail_msg("%s, delete", points[i]);
        if (!dies_at(f, points[i], "mark", ""))
            fail_msg("%s, mark", points[i]);
    }
}

// Control: rows that are deleted before the step that read them has committed get lost.
static void test_control_cleaning_early_loses_rows(void **state)
{
    struct fixture *f = *state;

    app_runs(f, "create table t(x integer primary key autoincrement)");
    assert_false(dies_at(f, "before_commit", "delete", ",outbox_early"));
}

// The application's disk fails or is full at any write of ours: the job stops or waits, and no row
// is lost or doubled.
static void test_any_write_fails(void **state)
{
    struct fixture *f = *state;
    bool fired = true;

    app_runs(f, "create table t(x integer primary key autoincrement)");
    for (int n = 0; fired; n++) {
        given_file(f, OUTBOX_DELETE);
        app_runs(f, "drop table if exists outbox; " TABLE);
        app_inserts(f, 1, OUTBOX_SLICE_ROWS + 5);
        looks(f, OUTBOX_SLICE_ROWS + 6);
        f->file.committed = OUTBOX_SLICE_ROWS + 3;
        db_fault_arm(f->file.db, n, n % 2 ? LEAT_ENOSPC : LEAT_EIO, false);
        while (cleans_once(f) == 1)
            continue;
        fired = db_fault_fired(f->file.db);
        given_file(f, OUTBOX_DELETE);
        looks(f, OUTBOX_SLICE_ROWS + 6);
        cleans(f, OUTBOX_SLICE_ROWS + 3);
        assert_int_equal(app_int(f, "select min(seq) from outbox"), OUTBOX_SLICE_ROWS + 3);
        assert_int_equal(app_int(f, "select count(*) from outbox"), 3);
    }
}

int suite_outbox(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_rows_are_read_in_the_order_of_commits),
        TEST(test_rows_are_deleted_behind_the_commit),
        TEST(test_the_rules_are_the_applications),
        TEST(test_names_of_columns_have_no_case),
        TEST(test_columns_that_are_misspelt),
        TEST(test_numbers_that_are_given_again),
        TEST(test_rows_are_marked),
        TEST(test_keep_only_reads),
        TEST(test_what_is_no_outbox),
        TEST(test_a_locked_file),
        TEST(test_a_transaction_that_was_cut_off),
        TEST(test_rows_that_went_back),
        TEST(test_a_table_that_is_made_anew),
        TEST(test_numbers_picked_by_hand),
        TEST(test_rows_are_durable_before_they_are_shown),
        TEST(test_a_backlog_is_cleaned_without_long_pauses),
        TEST(test_gaps_between_numbers_are_no_backlog),
        TEST(test_a_row_that_is_too_large),
        TEST(test_how_often_it_is_asked),
        TEST(test_dying_anywhere),
        TEST(test_control_cleaning_early_loses_rows),
        TEST(test_any_write_fails),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
