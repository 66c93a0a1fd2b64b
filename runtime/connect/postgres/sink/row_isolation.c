// SPDX-License-Identifier: Apache-2.0
//
// Fault isolation within a batch that has failed: finds the rejected rows, and writes the others.
//
// Rows are written in growing windows while they succeed, and tried singly around a failure. A row
// that conflicts with other rows is postponed. Rows that still collide at the end may be waiting
// for each other, so they give up their unique values together, and are tried once more.
// The deletion of a resync is one statement, and is split into rows once postponing has not helped.
//
// If a deferred constraint fails, the rows are checked one by one, as if none were deferred.
#include "runtime/connect/postgres/sink/batch_writer.h"

#include "runtime/base/array.h"
#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/connect/postgres/sink/extra_rows.h"
#include "runtime/connect/postgres/sink/referential_actions.h"

enum {
    WINDOW_ROWS_MIN = 128,
    WINDOW_ROWS_MAX = 8192,
    SAMPLE_ROWS = 100,
    REJECTION_BYTES_MAX = 1 << 20, // the memory of rejected rows, at which they are parked
    // Limit POSTPONED_ROWS_MAX (Connectors, count): Rows of PostgreSQL mirrors that one transaction
    // tries again, for up to 8 rounds, after they have violated a foreign key, unique or exclusion
    // constraint.
    POSTPONED_ROWS_MAX = 100000,
    POSTPONED_ROUNDS_MAX = 8,
};

static bool is_collision(const char *state)
{
    return strcmp(state, "23505") == 0 || strcmp(state, "23P01") == 0;
}

static bool depends_on_other_rows(const char *state)
{
    return is_collision(state) || strcmp(state, "23503") == 0 ||
           strcmp(state, REPAIRABLE_SQLSTATE) == 0;
}

// --- rejected rows ---

int writer_park_rejected(struct writer *w, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < w->n_rejections; i++)
        w->parked_append = w->parked_append || w->rejections[i].seq != 0;
    if (w->n_rejections > 0)
        rc = w->handler->park(w->handler->arg, w->rejections, w->n_rejections, e);
    w->n_rejections = 0;
    arena_reset(&w->rejected);
    return rc;
}

static int reject(struct writer *w, const struct feed_row *row, const char *message, struct err *e)
{
    const struct feed_target *t = w->session->tables[row->target].target;
    struct arena *a = &w->rejected;

    blame_streak(&w->batch->blame, row->target, row->deleted)->rejected++;
    if (row->seq != 0 && !bytes_is_null(row->key))
        (void)hashmap_put(&w->blocked, row->key, w);
    struct feed_rejection r = feed_rejection_of(t, row, message, a);
    ARRAY_PUSH(w->rejections, w->n_rejections, w->cap_rejections, r);
    return a->used < REJECTION_BYTES_MAX ? 0 : writer_park_rejected(w, e);
}

static bool postpone(struct writer *w, struct pass p, const char *state)
{
    if (!w->postpones || !depends_on_other_rows(state) || w->n_postponed >= POSTPONED_ROWS_MAX)
        return false;
    ARRAY_PUSH(w->postponed, w->n_postponed, w->cap_postponed,
               ((struct single_row){.pass = p, .collides = is_collision(state)}));
    return true;
}

// Arranges another attempt at a pass that has failed: later in this round, in the next round, or in
// a repair (LEAT_EAGAIN). Returns 1 if there will be none.
static int try_later(struct writer *w, struct pass p, const char *state, struct err *e)
{
    if (postpone(w, p, state))
        return 0;
    if (w->batch->repairs || strcmp(state, REPAIRABLE_SQLSTATE) != 0)
        return !w->unguarded;
    w->batch->repairs = true;
    return err_set(e, LEAT_EAGAIN, "a referential action requires a resync");
}

// Tries a sample of the table's rows from this one on, and the newest, until one succeeds.
static int probe(struct writer *w, struct pass p, struct blame_streak *streak, struct err *e)
{
    const struct batch_part *part = &w->batch->parts[p.target];
    uint64_t stride =
        (uint64_t)(p.kind == PASS_REMOVE ? part->removes : part->puts) / SAMPLE_ROWS + 1;
    int rc = 0;

    streak->probed = true;
    if (p.kind == PASS_DIFFERING) // an equal row would succeed without being written
        p = writer_pass_over(w, p.target, PASS_PUT);
    for (p.end = part->end; p.at < p.end && rc == 0 && !streak->accepts;) {
        struct row_trial t = {.pass = p};
        struct feed_row row;

        rc = writer_next_row(w, &p, &row, e);
        if (rc == 1 && (p.at == p.end || random_entropy_u64() % stride == 0)) {
            rc = row_trials_run(w, &t, 1, false, e);
            streak->accepts = t.blame == BLAME_NONE;
        }
        rc = rc < 0 ? rc : 0;
    }
    return rc;
}

// Fails unless there is reason to park a row whose error could be that of all rows (error_blame.h).
static int require_evidence(struct writer *w, const struct row_trial *t, int target, struct err *e)
{
    struct row_batch *b = w->batch;
    struct blame_streak *streak = blame_streak(&b->blame, target, t->pass.kind == PASS_REMOVE);
    const char *table = w->session->tables[target].target->table;
    bool lacks_partition = t->blame == BLAME_PARTITION;

    if (!lacks_partition || !blame_awaits_partition(&b->blame, clock_mono_ms(clock_system()))) {
        if (lacks_partition && b->rows > b->parts[target].puts)
            return 0;
        int rc = streak->accepts || streak->probed
                     ? 0
                     : probe(w, (struct pass){t->pass.kind, target, t->pass.at, 0}, streak, e);
        if (rc != 0 || streak->accepts || streak->before + ++streak->unproven <= BLAME_STREAK_MAX)
            return rc;
    }
    w->gave_up = true;
    if (lacks_partition)
        return err_set(e, LEAT_ESCHEMA,
                       "table %s has no partition for a row. Create that partition, or for all "
                       "such rows, in PostgreSQL, run: create table %s partition of %s default",
                       table,
                       pg_conn_identifier(
                           &w->values, arena_printf(&w->values, "%s_default",
                                                    w->session->tables[target].target->name.name)),
                       w->session->tables[target].name);
    return err_set(e, LEAT_ESQL,
                   "table %s rejects every row, so the sink waits until it accepts one: %s", table,
                   t->error.text);
}

// Before RULE_EXACT_TARGETS, the error alone decides. This fails, so that the sink waits, unless
// the error is about the row's data. So it does if a foreign key forbids a deletion of a resync.
static int require_data_error(struct writer *w, const struct row_trial *t,
                              const struct feed_row *row, struct err *e)
{
    // A guard's error looks the same, and must not stall the sink.
    bool is_of_resync = t->pass.kind == PASS_REMOVE && w->batch->parts[row->target].whole &&
                        strcmp(t->state, "23503") == 0 && !w->session->has_guards;

    if (!is_of_resync && (t->blame != BLAME_UNKNOWN || t->failed_check || row->retried ||
                          blame_is_unparsable(t->state)))
        return 0;
    w->gave_up = true;
    return err_set(e, LEAT_ESQL, "table %s rejects %s, so the sink waits: %s",
                   w->session->tables[row->target].target->table,
                   is_of_resync ? "a deletion of a resync" : "a row", t->error.text);
}

static bool json_has_nul(struct bytes json)
{
    for (size_t i = 0; i < json.n; i += json.p[i] == '\\' ? 2 : 1)
        if (json.n - i >= 6 && memcmp(json.p + i, "\\u0000", 6) == 0)
            return true;
    return false;
}

// Names the jsonb column that has a NUL, as PostgreSQL does not. Returns `message` if none has one.
static const char *explain_escape(const struct target_table *t, const struct feed_row *row,
                                  const char *message, struct arena *a)
{
    for (int i = 0; i < t->target->n_columns; i++)
        if (strcmp(t->types[i].scalar, "jsonb") == 0 && !row->cells[i].is_string &&
            json_has_nul(row->cells[i].text))
            return arena_printf(a, "column %s: PostgreSQL cannot store the character NUL in jsonb",
                                t->target->columns[i].name);
    return message;
}

// Rejects or postpones a row that has failed.
static int settle(struct writer *w, struct row_trial *t, struct err *e)
{
    struct pass p = t->pass;
    struct feed_row row;
    int rc = writer_next_row(w, &p, &row, e);

    if (rc <= 0 || p.kind == PASS_LIST) // the upsert of an unlisted row will be rejected too
        return rc < 0 ? rc : 0;
    const struct target_table *table = &w->session->tables[row.target];
    // A key that PostgreSQL cannot parse is in none of its rows, so there is nothing to delete.
    if (p.kind == PASS_REMOVE && blame_is_unparsable(t->state)) {
        struct row_trial parse = {.pass = t->pass};

        parse.pass.kind = PASS_PARSE_KEY;
        rc = row_trials_run(w, &parse, 1, false, e);
        if (rc != 0 || parse.blame != BLAME_NONE)
            return rc;
    }
    rc = try_later(w, t->pass, t->state, e);
    if (rc != 1)
        return rc;
    if (!table->target->is_exact)
        rc = require_data_error(w, t, &row, e);
    else if (t->blame != BLAME_ROW && !row.retried && !fail_switch("postgres_blames_rows"))
        rc = require_evidence(w, t, row.target, e);
    p = t->pass; // other reads have overwritten the row's cells
    rc = rc < 0 ? rc : writer_next_row(w, &p, &row, e);
    if (w->batch->repairs && table->guards.repaired_after != NULL && strcmp(t->state, "23503") == 0)
        (void)err_wrap(&t->error, LEAT_ESQL, "in a resync of the table with %s",
                       table->guards.repaired_after);
    const char *message = t->error.text;
    if (rc == 1 && strcmp(t->state, "22P05") == 0)
        message = explain_escape(table, &row, message, &w->values);
    if (row.seq == 0 && is_collision(t->state))
        message = arena_printf(
            &w->values,
            "%s. If rows may share values, drop the constraint; if they swap values, make it "
            "DEFERRABLE INITIALLY DEFERRED",
            message);
    return rc < 0 ? rc : reject(w, &row, message, e);
}

// --- passes ---

// Notes that the tables have accepted the rows of the pass.
static int note_accepted(struct writer *w, struct pass p, struct err *e)
{
    struct feed_row row;
    int rc = 0;

    while (p.kind != PASS_LIST && p.kind != PASS_DIFFERING &&
           (rc = writer_next_row(w, &p, &row, e)) == 1)
        blame_streak(&w->batch->blame, row.target, row.deleted)->accepts = true;
    return rc;
}

// Writes or settles each row. Returns how many have failed.
static int write_singly(struct writer *w, struct row_trial *rows, int n, struct err *e)
{
    int failed = 0, rc = n > 0 ? row_trials_run(w, rows, n, true, e) : 0;

    for (int i = 0; i < n && rc == 0; i++)
        rc = rows[i].blame == BLAME_NONE ? note_accepted(w, rows[i].pass, e) : 0;
    for (int i = 0; i < n && rc == 0; i++) {
        failed += rows[i].blame != BLAME_NONE;
        rc = rows[i].blame != BLAME_NONE ? settle(w, &rows[i], e) : 0;
    }
    return rc < 0 ? rc : failed;
}

// Takes the next rows of the pass, and returns their number. Their keys differ, since an append
// must not be tried before the previous one of its key has succeeded.
static int take_rows(struct writer *w, struct pass *p, struct row_trial *rows, struct err *e)
{
    uint64_t keys[TRIAL_ROWS_MAX];

    for (int n = 0; n < TRIAL_ROWS_MAX; n++) {
        struct pass next = *p;
        struct feed_row row;
        int rc = writer_next_row(w, &next, &row, e);

        if (rc <= 0) {
            *p = next;
            return rc < 0 ? rc : n;
        }
        keys[n] = bytes_is_null(row.key) ? (uint64_t)n : bytes_hash(row.key, 0);
        for (int i = 0; i < n; i++)
            if (keys[i] == keys[n])
                return n;
        rows[n].pass = (struct pass){p->kind, p->target, p->at, next.at};
        *p = next;
    }
    return TRIAL_ROWS_MAX;
}

static int write_pass(struct writer *w, struct pass p, struct err *e)
{
    struct row_trial rows[TRIAL_ROWS_MAX];
    int window = WINDOW_ROWS_MIN, rc = 0; // 0: the next rows are tried singly

    while (rc >= 0 && p.at < p.end) {
        struct pass written = p;

        if (window == 0) {
            rc = take_rows(w, &p, rows, e);
            rc = rc < 0 ? rc : write_singly(w, rows, rc, e);
            window = rc == 0 ? WINDOW_ROWS_MIN : 0;
            continue;
        }
        rc = row_trials_write_prefix(w, &p, window, e);
        window = rc < window ? 0 : window < WINDOW_ROWS_MAX ? 2 * window : window;
        written.end = p.at;
        rc = rc < 0 ? rc : note_accepted(w, written, e);
    }
    return rc < 0 ? rc : 0;
}

static int remove_unlisted(struct writer *w, int target, struct err *e)
{
    const struct target_table *t = &w->session->tables[target];
    struct pass rows = {PASS_REMOVE, target, row_spool_end(w->batch->spool), 0};
    int rc = pg_conn_run(w->conn, "savepoint leat", e);

    w->kept_savepoints++;
    if (rc == 0)
        rc = writer_run_checked(w, t->sql.remove_unlisted, t->sql.check_unlisted, e);
    if (blame_of(w->conn, rc) < BLAME_UNKNOWN)
        return rc == 0 ? pg_conn_run(w->conn, "release leat", e) : rc;
    bool waits = !w->splits &&
                 postpone(w, writer_pass_over(w, target, PASS_UNLISTED), pg_conn_sqlstate(w->conn));
    rc = pg_conn_run(w->conn, "rollback to leat; release leat", e);
    if (rc != 0 || waits)
        return rc;
    rc = extra_rows_spool(w->batch, t, e);
    rows.end = row_spool_end(w->batch->spool);
    return rc == 0 ? write_pass(w, rows, e) : rc;
}

static int stage_by_row(struct writer *w, int target, struct err *e)
{
    const struct target_table *t = &w->session->tables[target];

    if (!w->batch->parts[target].whole)
        return 0;
    int rc = write_pass(w, writer_pass_over(w, target, PASS_LIST), e);
    return rc == 0 ? writer_check_unique(w, t, t->sql.repeated_key, e) : rc;
}

// --- postponed rows ---

static bool has_step(const struct writer *w, const struct single_row *r, enum pass_kind step)
{
    const struct target_sql *sql = &w->session->tables[r->pass.target].sql;

    return step == PASS_PUT || (step == PASS_VACATE ? sql->vacate : sql->check_unique) != NULL;
}

// Vacates, writes or checks the rows that swap. A row that cannot be written leaves the swap.
// Returns how many have failed.
static int run_swap_step(struct writer *w, enum pass_kind step, struct err *e)
{
    struct row_trial rows[TRIAL_ROWS_MAX];
    struct single_row *from[TRIAL_ROWS_MAX];
    int failed = 0, rc = 0;

    for (size_t i = 0; i < w->n_postponed && rc == 0;) {
        int n = 0;

        for (; i < w->n_postponed && n < TRIAL_ROWS_MAX; i++) {
            from[n] = &w->postponed[i];
            rows[n].pass = from[n]->pass;
            rows[n].pass.kind = step;
            n += from[n]->swaps && has_step(w, from[n], step);
        }
        rc = n > 0 ? row_trials_run(w, rows, n, step != PASS_CHECK_UNIQUE, e) : 0;
        for (int k = 0; k < n && rc == 0 && step != PASS_VACATE; k++) {
            from[k]->swaps = rows[k].blame == BLAME_NONE;
            failed += !from[k]->swaps;
        }
    }
    return rc < 0 ? rc : failed;
}

// Sets the mode of the constraints of those tables whose swapping rows cannot be vacated.
static int set_constraints(struct writer *w, const char *mode, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < w->session->feed->n_mirrors && rc == 0; i++) {
        const struct target_table *t = &w->session->tables[i];
        bool swaps = false;

        for (size_t k = 0; k < w->n_postponed; k++)
            swaps = swaps || (w->postponed[k].swaps && w->postponed[k].pass.target == i);
        if (swaps && t->sql.check_unique != NULL)
            rc = pg_conn_run(
                w->conn,
                arena_printf(&w->values, "set constraints %s %s", t->behavior.deferrable, mode), e);
    }
    return rc;
}

// Returns how many of the `n` rows have failed.
static int try_swap(struct writer *w, int n, struct err *e)
{
    static const enum pass_kind steps[] = {PASS_VACATE, PASS_PUT, PASS_CHECK_UNIQUE};
    int rc = set_constraints(w, "deferred", e);

    for (size_t i = 0; i < ARRAY_LEN(steps) && rc == 0; i++)
        rc = run_swap_step(w, steps[i], e);
    if (rc == 0)
        rc = set_constraints(w, "immediate", e);
    return blame_of(w->conn, rc) >= BLAME_UNKNOWN && !w->gave_up ? n : rc;
}

// Writes the postponed rows that collide only with each other's old values. An attempt is rolled
// back unless all its rows succeed, so no placeholder is ever committed.
static int swap_values(struct writer *w, struct err *e)
{
    int n = 0, failed = 1, rc = 0;
    size_t left = 0;

    for (size_t i = 0; i < w->n_postponed; i++) {
        struct single_row *r = &w->postponed[i];

        r->swaps = r->collides && (r->pass.kind == PASS_PUT || r->pass.kind == PASS_DIFFERING) &&
                   (has_step(w, r, PASS_VACATE) || has_step(w, r, PASS_CHECK_UNIQUE));
        n += r->swaps;
    }
    for (int round = 0; round < POSTPONED_ROUNDS_MAX && n > 1 && failed > 0 && rc == 0; round++) {
        rc = pg_conn_run(w->conn, "savepoint leat_swap", e);
        failed = rc == 0 ? try_swap(w, n, e) : rc;
        if (failed < 0)
            return failed;
        n -= failed;
        rc = pg_conn_run(
            w->conn, failed > 0 ? "rollback to leat_swap; release leat_swap" : "release leat_swap",
            e);
    }
    for (size_t i = 0; i < w->n_postponed; i++)
        if (failed > 0 || !w->postponed[i].swaps)
            w->postponed[left++] = w->postponed[i];
    w->n_postponed = left;
    return rc;
}

static int write_backwards(struct writer *w, const struct single_row *list, size_t left,
                           struct err *e)
{
    struct row_trial rows[TRIAL_ROWS_MAX];
    int rc = 0;

    while (left > 0 && rc >= 0) {
        int n = 0;

        while (left > 0 && n < TRIAL_ROWS_MAX && list[left - 1].pass.kind != PASS_UNLISTED)
            rows[n++].pass = list[--left].pass;
        rc = n > 0 ? write_singly(w, rows, n, e) : remove_unlisted(w, list[--left].pass.target, e);
    }
    return rc < 0 ? rc : 0;
}

// Goes backwards, since a row usually waits for a later one.
static int run_round(struct writer *w, struct err *e)
{
    struct single_row *rows = w->postponed;
    size_t n = w->n_postponed;

    w->postponed = NULL;
    w->n_postponed = w->cap_postponed = 0;
    int rc = write_backwards(w, rows, n, e);
    heap_free(rows);
    return rc;
}

// Repeats the postponed rows while some succeed.
static int run_rounds(struct writer *w, struct err *e)
{
    size_t before = SIZE_MAX;
    int rc = 0;

    for (int i = 1; i < POSTPONED_ROUNDS_MAX && w->n_postponed < before && rc == 0; i++) {
        before = w->n_postponed;
        rc = run_round(w, e);
    }
    return rc;
}

static int write_postponed(struct writer *w, struct err *e)
{
    int rc = run_rounds(w, e);

    for (size_t i = 0; i < w->n_postponed; i++)
        w->splits = w->splits || w->postponed[i].pass.kind == PASS_UNLISTED;
    if (rc == 0 && w->splits)
        rc = run_round(w, e);
    if (rc == 0 && w->splits)
        rc = run_rounds(w, e);
    size_t before_swap = w->n_postponed;
    if (rc == 0)
        rc = swap_values(w, e);
    if (rc == 0 && w->n_postponed < before_swap)
        rc = run_rounds(w, e);
    w->postpones = w->splits = false; // the last round rejects the rest
    return rc == 0 ? run_round(w, e) : rc;
}

static int mirror_by_row(struct writer *w, struct err *e)
{
    const struct batch_part *parts = w->batch->parts;
    const int *order = w->session->order;
    int n_mirrors = w->session->feed->n_mirrors, rc = 0;

    w->postpones = true;
    for (int i = n_mirrors - 1; i >= 0 && rc == 0; i--)
        rc = parts[order[i]].whole ? remove_unlisted(w, order[i], e)
                                   : write_pass(w, writer_pass_over(w, order[i], PASS_REMOVE), e);
    for (int i = 0; i < n_mirrors && rc == 0; i++)
        rc = write_pass(
            w,
            writer_pass_over(w, order[i],
                             batch_part_has_all_rows(&parts[order[i]]) ? PASS_DIFFERING : PASS_PUT),
            e);
    return rc == 0 ? write_postponed(w, e) : rc;
}

int writer_write_by_row(struct writer *w, enum pg_write_mode mode, struct err *e)
{
    static const char check_now[] = "set constraints all immediate";
    const struct row_batch *b = w->batch;
    struct pass appends = {PASS_PUT, ALL_APPENDS, b->appends_begin, row_spool_end(b->spool)};
    int n_mirrors = w->session->feed->n_mirrors;
    int rc = writer_finish_pipeline(w, e);

    if (rc == 0 && mode == PG_WRITE_IMMEDIATE)
        rc = pg_conn_run(w->conn, check_now, e);
    for (int i = 0; i < n_mirrors && rc == 0; i++)
        rc = stage_by_row(w, i, e);
    if (rc == 0)
        rc = writer_write_mirrors(w, mirror_by_row, e);
    if (rc == 0)
        rc = write_pass(w, appends, e);
    if (rc == 0 && mode != PG_WRITE_IMMEDIATE)
        rc = writer_fire_deferred(w, e);
    if (rc == 0)
        rc = pg_conn_run(w->conn, check_now, e);
    return rc == 0 && !fail_switch("postgres_park_after_commit") ? writer_park_rejected(w, e) : rc;
}
