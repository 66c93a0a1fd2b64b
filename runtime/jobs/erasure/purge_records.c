// SPDX-License-Identifier: Apache-2.0
//
// Clears a job's system tables with optimistic concurrency: the purge's reader selects rows by
// their rules, and the job applies each rule again before it writes. All steps can be repeated.
//
//   step            does                                         after a crash
//   results         redacts                                      edited rows need no edit
//   parked          skips and clears, which may unblock sinks    a skipped row is cleared
//   queues          waits briefly for deliveries and outputs     waits again
//   journal         clears it, after parked records again        edited rows need no edit
//   diagnostics     late samples, errors, expired records        the same
//   search          notes the rows that stay                     the events still have the values
//   dead letters    blanks or notes them                         blank ones are passed over
//   events          notes other entities' events                 as the search
//   findings        stores the digests of the values that stay   the search finds them by those
//
// The search comes before the dead letters, so a letter is seen in the outbox or in its topic.
#include "runtime/jobs/erasure/record_sweep.h"

#include "projections/command_results.h"
#include "projections/jobfile_internal.h"
#include "runtime/base/active_diagnostics.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/broker/broker.h"
#include "runtime/engine/dlq/decision.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/sinks/job_sinks.h"
#include "runtime/engine/sinks/sink_queue.h"
#include "runtime/plan/editions/recompute_advice.h"

enum {
    PAGE_ROWS = 65536, // the most rows that one read transaction selects from
    PAGE_EDITS = 2048,
    SLICE_SKIPS = 64,
    SLICE_MS = 5,
    QUEUE_WAIT_MS = 3000,
    FINDINGS_BYTES_MAX = 2 << 20,
};

// --- rules ---

// The rows of a table that its rule has selected.
struct page {
    struct sweep *sweep;
    const char *table, *kind;
    row_rule *rule;
    int64_t after, last; // the ids that have been read, and the last one to read
    int64_t ids[PAGE_EDITS];
    size_t n, n_written;
    struct db *writer;
    struct decision skips[SLICE_SKIPS];
    size_t n_skips;
};

static int read_page(struct page *g, struct err *e)
{
    struct sweep *s = g->sweep;
    struct row_edit x = {.db = s->reader};
    const char *sql =
        arena_printf(&s->arena, "SELECT * FROM %s WHERE id > ?1 ORDER BY id", g->table);
    int rc = db_query_first(x.db, sql, DB_ARGS(db_int(g->after)), &x.row, e);

    g->n = g->n_written = 0;
    for (int i = 0; rc == 1 && i < PAGE_ROWS && g->n < PAGE_EDITS; i++) {
        arena_reset(&s->arena);
        g->after = db_column_int(x.row, 0);
        x.changed = 0;
        x.skips = false;
        rc = g->rule(s, &x, e);
        if (rc == 0 && x.changed != 0) {
            g->ids[g->n++] = g->after;
            purge_note(s->purge,
                       &(struct purge_note){
                           PURGE_REMOVED, x.skips ? "parked" : g->kind, g->table, 1,
                           g->rule == rule_for_parked ? sweep_parked_id(s, g->after) : NULL,
                           x.skips ? "These commands and deliveries are skipped for good." : NULL});
        }
        if (rc == 0)
            rc = db_next(x.row, e);
    }
    db_stmt_free(x.row);
    if (rc == 0)
        g->after = g->last;
    return rc < 0 ? rc : 0;
}

static int write_row(struct page *g, int64_t id, struct err *e)
{
    struct arena *a = &g->sweep->arena;
    struct row_edit x = {.db = g->writer};
    struct db_arg args[EDIT_COLUMNS_MAX + 2] = {db_int(id)};
    const char *sql = arena_printf(a, "SELECT * FROM %s WHERE id = ?1", g->table);
    int n = 1, rc = db_query_first(x.db, sql, args, &x.row, e);

    g->sweep->is_writing = true;
    if (rc == 1)
        rc = g->rule(g->sweep, &x, e);
    g->sweep->is_writing = false;
    sql = arena_printf(a, "UPDATE %s SET", g->table);
    for (int i = 0; i < EDIT_COLUMNS_MAX; i++) {
        if ((x.changed >> i & 1) == 0)
            continue;
        enum db_type type = db_column_type(x.row, i); // SQLite converts text for an integer
        struct bytes value = bytes_is_null(x.cells[i]) ? BYTES_NULL : arena_copy(a, x.cells[i]);
        args[n++] = type == DB_BLOB || type == DB_NULL ? db_blob(value) : db_text(value);
        sql = arena_printf(a, "%s%s %s = ?%d", sql, n > 2 ? "," : "", db_column_name(x.row, i), n);
    }
    db_stmt_free(x.row);
    if (rc == 0 && x.skips)
        g->skips[g->n_skips++] =
            (struct decision){.kind = DECISION_SKIP, .id = id, .reason = BYTES_LIT(CLEARED_TEXT)};
    else if (rc == 0 && x.changed != 0)
        rc = db_query_run(x.db, arena_printf(a, "%s WHERE id = ?1", sql), args, e);
    arena_reset(a);
    return rc;
}

static int write_rows(void *arg, struct store *store, struct store_commit *c, struct err *e)
{
    struct page *g = arg;
    int64_t until = clock_mono_ms(clock_system()) + SLICE_MS;
    int rc;

    (void)store, (void)c;
    do
        rc = write_row(g, g->ids[g->n_written++], e);
    while (rc == 0 && g->n_written < g->n && g->n_skips < SLICE_SKIPS &&
           clock_mono_ms(clock_system()) < until);
    return rc;
}

// Skips records as an operator would. The next slice then clears them.
static int write_slice(struct job *j, void *arg, struct err *e)
{
    struct page *g = arg;
    size_t first = g->n_written;

    g->writer = jobfile_db(j->config.store);
    g->n_skips = 0;
    int rc = job_transact(j, &(struct job_transaction){j->now, write_rows, g, false}, e);
    if (rc != 0 || g->n_skips == 0)
        return rc;
    g->n_written = first;
    return job_decide(j, g->skips, g->n_skips, j->now, e);
}

static int apply_rule(struct sweep *s, const char *table, const char *kind, row_rule *rule,
                      struct err *e)
{
    struct page g = {.sweep = s, .table = table, .kind = kind, .rule = rule};
    int rc = db_query_int(s->reader, arena_printf(&s->arena, "SELECT max(id) FROM %s", table),
                          &g.last, e);

    while (rc == 0 && g.after < g.last) {
        rc = purge_progress(s->purge, g.after, g.last, e);
        if (rc == 0)
            rc = read_page(&g, e);
        if (rc != 0 || g.n == 0 || s->purge->is_preview || fail_switch("purge_keeps_records"))
            continue;
        purge_assert_may_change(s->purge);
        for (rc = purge_confirm(s->purge, e); rc == 0 && g.n_written < g.n;) {
            rc = hosted_job_ask(s->purge->job, write_slice, &g, e);
            (void)failpoint("purge_records_cleared");
        }
    }
    return rc;
}

// Failed deliveries and paused sinks are not waited for.
static int await_queues(struct sweep *s, struct err *e)
{
    static const char queued[] =
        "SELECT 1 FROM _leat_batches WHERE id <= ?2 UNION ALL SELECT 1 FROM _leat_mirror_keys"
        " WHERE change <= ?3"
        " UNION ALL SELECT 1 FROM _leat_view_changes UNION ALL SELECT 1 FROM _leat_deliveries"
        " WHERE seq <= ?1 AND NOT parked"
        " AND sink IN (SELECT name FROM _leat_sinks WHERE paused IS NULL)";
    const struct db_arg *ends =
        DB_ARGS(db_int(s->last_delivery), db_int(s->last_batch), db_int(s->last_change));
    int64_t until = clock_mono_ms(clock_system()) + QUEUE_WAIT_MS;
    int rc = 0;

    while (rc == 0 && clock_mono_ms(clock_system()) < until &&
           (rc = db_query_exists(s->reader, queued, ends, e)) == 1)
        rc = purge_wait(s->purge, "queued deliveries and outputs are being sent", e);
    return rc;
}

// --- diagnostics, expired records and memory ---

#define LATE_SAMPLES "WHERE key NOT NULL OR value NOT NULL"

struct cleanup {
    struct sweep *sweep;
    struct job *job;
    int64_t n_changes; // the rows that the last flush has written or deleted
    bool is_ready;
};

static void clear_text(char *text)
{
    if (text[0] != 0)
        memcpy(text, CLEARED_TEXT, sizeof CLEARED_TEXT);
}

// A sink's error is cleared in any case, since it may end in the middle of a value.
static int write_diagnostics(void *arg, struct store *store, struct store_commit *c, struct err *e)
{
    static const char sinks[] =
        "UPDATE _leat_sinks SET last_error = iif(last_error IS NULL, NULL, ?1),"
        " paused = iif(?3 OR paused = last_error, ?1, paused) WHERE name = ?2";
    struct cleanup *u = arg;
    struct db *db = jobfile_db(u->job->config.store);
    struct db_stmt *row = NULL;
    int rc = db_exec(db, "UPDATE _leat_late SET key = NULL, value = NULL " LATE_SAMPLES, e);

    (void)store, (void)c;
    if (rc == 0)
        rc = db_prepare(db, "SELECT name, paused FROM _leat_sinks ORDER BY +name", &row, e);
    while (rc == 0 && (rc = db_next(row, e)) == 1) {
        bool has_value = erased_values_match(u->sweep->values, db_column_text(row, 1));
        rc = db_query_run(
            db, sinks,
            DB_ARGS(db_str(CLEARED_TEXT), db_text(db_column_text(row, 0)), db_int(has_value)), e);
    }
    db_stmt_free(row);
    return rc;
}

// Also drops the job's copies of rows. Operators leave out expired records when they load again.
static int clear_diagnostics(struct job *j, void *arg, struct err *e)
{
    struct cleanup *u = arg;
    int rc = job_drain(j, e);

    u->job = j;
    if (rc == 0 && j->ready)
        rc = job_sinks_prepare_action(j, e);
    if (rc == 0)
        rc = job_transact(j, &(struct job_transaction){j->now, write_diagnostics, u, false}, e);
    for (size_t i = 0; j->sinks != NULL && i < j->sinks->n; i++) {
        clear_text(j->sinks->queues[i].error);
        clear_text(j->sinks->queues[i].pause);
    }
    clear_text(j->run.reordering.why);
    active_diagnostics_forget_texts(j->plan->job);
    if (erased_values_match_tied(u->sweep->values, bytes_str(j->why.text)))
        clear_text(j->why.text);
    if (rc == 0 && j->ready)
        rc = job_sinks_load(j, e);
    return rc == 0 && j->ready ? job_abort(j, e) : rc;
}

static int write_flush(void *arg, struct store *store, struct store_commit *c, struct err *e)
{
    struct cleanup *u = arg;
    struct db *db = jobfile_db(u->job->config.store);
    int64_t before = 0;
    int rc = db_query_int(db, "SELECT total_changes()", &before, e);

    (void)store, (void)c;
    if (rc == 0)
        rc = run_flush(&u->job->run, e);
    if (rc == 0)
        rc = job_deferred_error(u->job, e);
    if (rc == 0)
        rc = db_query_number(db, "SELECT total_changes() - ?1", DB_ARGS(db_int(before)),
                             &u->n_changes, e);
    return rc >= 0 ? run_write(&u->job->run, e) : rc;
}

// Each flush deletes a bounded number of the operators' expired records.
static int flush_operators(struct job *j, void *arg, struct err *e)
{
    struct cleanup *u = arg;
    struct err second;
    int rc = job_drain(j, e);

    u->n_changes = 0;
    u->is_ready = j->ready;
    if (rc != 0 || !j->ready)
        return rc;
    rc = job_transact(j, &(struct job_transaction){j->now, write_flush, u, false}, e);
    if (rc == 0)
        run_committed(&j->run);
    else if (job_abort(j, &second) != 0)
        return err_wrap(e, rc, "%s", second.text);
    return rc;
}

static int clean_up(struct sweep *s, bool is_last, struct err *e)
{
    struct purge *p = s->purge;
    struct purge_note late = {.outcome = PURGE_REMOVED, .kind = "late", .name = "_leat_late"};
    struct cleanup u = {.sweep = s, .n_changes = 1};
    int rc =
        db_query_int(s->reader, "SELECT count(*) FROM _leat_late " LATE_SAMPLES, &late.count, e);

    if (late.count > 0 && (is_last || !p->is_preview))
        purge_note(p, &late);
    if (rc != 0 || p->is_preview)
        return rc;
    purge_assert_may_change(p);
    rc = hosted_job_ask(p->job, clear_diagnostics, &u, e);
    for (int64_t done = 0; rc == 0 && u.n_changes > 0; done += u.n_changes) {
        rc = purge_progress(p, done, -1, e);
        if (rc == 0)
            rc = hosted_job_ask(p->job, flush_operators, &u, e);
    }
    (void)failpoint("purge_diagnostics_cleared");
    if (rc == 0 && is_last && !u.is_ready)
        purge_note(p, &(struct purge_note){PURGE_UNREACHED, "operator", s->plan->job, -1, NULL,
                                           "The job has not started, so its operators may still "
                                           "have expired records. Purge again when it runs."});
    return rc;
}

// --- findings ---

// The entry of _leat_meta that records that findings were left out. Only state migration passes
// it on; a rebuild turns it into `purge:lost` (event_findings.h).
#define FINDINGS_OVERFLOW ERASURE_FINDINGS "_overflow"
#define META_SQL "SELECT value FROM _leat_meta WHERE name = ?1"

struct stored_findings {
    struct buf bytes; // the format's version, and then what erased_values_save appends
    bool overflows;
    struct db *writer;
};

int purge_load_findings(struct purge *p, struct db *db, struct erased_values *values, struct err *e)
{
    struct buf stored = BUF_EMPTY;
    int rc = db_query_append(db, META_SQL, DB_ARGS(db_str(ERASURE_FINDINGS)), &stored, e);

    if (stored.n > 0 && (stored.p[0] != VERSION_OF(PURGE) ||
                         !erased_values_load(values, bytes_of(stored.p + 1, stored.n - 1))))
        rc = err_set(e, LEAT_ECORRUPT,
                     "the findings of the last purge in %s are damaged or from a newer leat",
                     p->job->db);
    buf_deinit(&stored);
    return rc < 0 ? rc : 0;
}

static int write_findings(void *arg, struct store *store, struct store_commit *c, struct err *e)
{
    static const char put[] = "REPLACE INTO _leat_meta VALUES (?1, ?2)";
    struct stored_findings *f = arg;
    bool is_empty = f->bytes.n == 1 || fail_switch("purge_forgets_findings");
    int rc = db_query_run(f->writer, is_empty ? "DELETE FROM _leat_meta WHERE name = ?1" : put,
                          DB_ARGS(db_str(ERASURE_FINDINGS), db_blob(buf_bytes(&f->bytes))), e);

    (void)store, (void)c;
    if (rc == 0 && f->overflows)
        rc = db_query_run(f->writer, put, DB_ARGS(db_str(FINDINGS_OVERFLOW), db_int(1)), e);
    return rc;
}

static int commit_findings(struct job *j, void *arg, struct err *e)
{
    ((struct stored_findings *)arg)->writer = jobfile_db(j->config.store);
    return job_transact(j, &(struct job_transaction){j->now, write_findings, arg, false}, e);
}

static int store_findings(struct sweep *s, struct err *e)
{
    struct stored_findings f = {0};
    int rc = db_query_exists(s->reader, META_SQL, DB_ARGS(db_str(FINDINGS_OVERFLOW)), e);

    buf_append_byte(&f.bytes, VERSION_OF(PURGE));
    f.overflows = erased_values_save(s->values, FINDINGS_BYTES_MAX, &f.bytes) > 0 || rc == 1;
    if (f.overflows && s->reports)
        purge_note(s->purge,
                   &(struct purge_note){
                       PURGE_UNREACHED, "findings", s->plan->job, -1, NULL,
                       arena_printf(&s->arena,
                                    "The job has kept more erased values than a purge can "
                                    "remember, so rows may be missing from its reports. To rebuild "
                                    "it, %s. Then purge again.",
                                    recompute_advice(s->plan))});
    if (rc >= 0 && !s->purge->is_preview) {
        s->purge->has_unconfirmed_findings = true;
        rc = hosted_job_ask(s->purge->job, commit_findings, &f, e);
        (void)failpoint("purge_findings_stored");
    }
    buf_deinit(&f.bytes);
    return rc < 0 ? rc : 0;
}

// --- a round ---

static int sweep_round(struct sweep *s, bool is_last, struct err *e)
{
    // A preview stores nothing, so each of its rounds reports, and only one has the old findings.
    bool has_findings = is_last || !s->purge->is_preview;
    int rc = has_findings ? purge_load_findings(s->purge, s->reader, s->values, e) : 0;

    if (rc == 0)
        rc = db_query_int(s->reader, "SELECT max(seq) FROM _leat_deliveries", &s->last_delivery, e);
    if (rc == 0)
        rc = db_query_int(s->reader, "SELECT max(id) FROM _leat_batches", &s->last_batch, e);
    if (rc == 0)
        rc = db_query_int(s->reader, "SELECT max(change) FROM _leat_mirror_keys", &s->last_change,
                          e);
    if (rc == 0)
        rc = apply_rule(s, "_leat_results", "results", rule_for_result, e);
    if (s->shared_size != erased_values_size(s->values)) // the results have added values
        s->shared_size = 0;
    if (rc == 0 && is_last && !s->purge->is_preview &&
        (rc = apply_rule(s, "_leat_parked", "contents", rule_for_parked, e)) == 0)
        rc = await_queues(s, e);
    if (rc == 0)
        rc = apply_rule(s, "_leat_parked", "contents", rule_for_parked, e);
    if (rc == 0)
        rc = apply_rule(s, "_leat_journal", "journal", rule_for_journal, e);
    if (rc == 0)
        rc = apply_rule(s, "_leat_rulings", "reasons", rule_for_action, e);
    if (rc == 0)
        rc = clean_up(s, is_last, e);
    if (rc == 0)
        rc = sweep_search(s, e);
    if (rc == 0)
        rc = sweep_dead_letters(s, e);
    if (rc == 0 && s->failure.code == 0)
        rc = sweep_events(s, e);
    if (rc == 0 && s->failure.code != 0)
        rc = err_set(e, s->failure.code, "%s", s->failure.text);
    if (rc == 0 && has_findings)
        rc = store_findings(s, e);
    return rc;
}

int purge_records(struct purge *p, const struct purge_round *r, struct err *e)
{
    struct sweep s = {.purge = p,
                      .plan = p->job->plan,
                      .commands = plan_commands(p->job->plan),
                      .values = r->values,
                      .findings = r->findings,
                      .reports = r->is_last || p->is_preview};
    struct job_status status;
    int rc = file_open_made(p->job->db, &s.reader, e);

    if (rc != 0)
        return rc;
    hosted_job_read(p->job, &status);
    s.has_gaps = s.commands != NULL && status.events.end != status.events.sequence;
    db_rollback(s.reader);
    scan_init(&s.input);
    hashmap_init(&s.erasures, (uint64_t)p->id);
    struct erasure_link *links = heap_alloc((r->n_erasures + p->absent.n + 1) * sizeof *links);
    for (size_t i = 0; i < r->n_erasures + p->absent.n; i++) {
        const struct erasure *x =
            i < p->absent.n ? &p->absent.items[i] : &r->erasures[i - p->absent.n];

        links[i] = (struct erasure_link){x, hashmap_put(&s.erasures, x->id, &links[i])};
    }
    rc = sweep_round(&s, r->is_last, e);
    heap_free(links);
    hashmap_deinit(&s.erasures);
    scan_deinit(&s.input);
    if (s.input_slot != NULL)
        broker_slot_release(s.input_slot);
    arena_deinit(&s.arena);
    db_close(s.reader);
    return rc;
}
