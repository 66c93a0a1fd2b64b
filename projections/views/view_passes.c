// SPDX-License-Identifier: Apache-2.0
//
// Recomputation of dirty units in batches, with bisection to isolate the units that fail on data.
//
// Errors belong to the units of the passes that a build runs, so that the rows depend only on the
// inputs and not on which of them changed last. The passes that repeat those run first. If one of
// them fails, the stage is recomputed; if not, the failed units are retried, which removes the rows
// that it has added to them.
//
// A stage's key is unique only on inputs that are up to date. When view_refresh_drain runs the
// stage early, two units can claim one key, and the row of one would be deleted with the other.
// Such a batch is deferred: its units are computed again once all earlier stages have finished.
#include "projections/views/view_stage_run.h"

#include <stdlib.h>

#define BATCH_UNITS 256
// The memory of the dirty units that are collected before they are computed. A unit that is found
// again after that is computed again, but not written.
#define DIRTY_BYTES (8 * 1024 * 1024)
// A group stage with running totals may scan its input for each batch.
#define BATCH_GROUPS 65536
// The memory of a batch's rows, beyond which it is split. The rows of one unit are never split.
#define RESULT_BYTES (8 * 1024 * 1024)
// The memory of a stage's deferred units, beyond which all of its units are computed instead.
#define DEFERRED_BYTES (32 * 1024 * 1024)

enum { TOO_MANY_ROWS = 1, KEY_IS_TAKEN };

static size_t batch_size(const struct view_stage_run *s)
{
    return VIEW_LIMIT(s->stage->group != NULL ? BATCH_GROUPS : BATCH_UNITS);
}

// --- deferred units ---

static bool defers_conflicts(const struct view_stage_run *s)
{
    return s->is_drained && !fail_switch("view_defers_nothing"); // negative control
}

static void defer(struct view_stage_run *s, struct view_pass_run *p, struct view_cell *const *units,
                  size_t n)
{
    size_t max_bytes = fail_switch("view_defers_little") ? 1 : DEFERRED_BYTES;

    DEBUG_ASSERT(s->is_drained);
    for (size_t i = 0; i < n && !s->is_built; i++)
        (void)view_row_set_put(&p->deferred, units[i], p->pass->n_unit, &s->deferred_arena);
    if (s->deferred_arena.used > max_bytes) {
        atomic_fetch_add_explicit(&s->counts.recomputes, 1, memory_order_relaxed);
        s->is_built = true;
        view_passes_forget_deferred(s);
    }
}

bool view_passes_resume(struct view_stage_run *s)
{
    bool any = false;

    for (struct view_pass_run *p = s->passes; p < s->passes + s->stage->n_passes; p++) {
        for (size_t i = 0; i < p->deferred.n; i++)
            if (view_row_set_find(&p->dirty, p->deferred.rows[i]) == VIEW_NOT_FOUND)
                view_row_set_add(&p->dirty, p->deferred.rows[i]);
        any = any || p->deferred.n > 0;
    }
    return any;
}

void view_passes_forget_deferred(struct view_stage_run *s)
{
    for (int i = 0; i < s->stage->n_passes; i++)
        view_row_set_clear(&s->passes[i].deferred);
    arena_reset(&s->deferred_arena);
}

// --- one batch ---

static int read_result(struct view_stage_run *s, struct view_pass_run *p, struct err *e)
{
    size_t max_bytes = p->batch->n > 1 ? VIEW_LIMIT(RESULT_BYTES) : SIZE_MAX;
    int n = s->stage->n_columns, rc;

    while ((rc = view_sql_next(&s->db, p->select, e)) > 0) {
        view_row_read(p->select, n, s->scratch);
        rc = s->rows_arena->used > max_bytes ? TOO_MANY_ROWS
                                             : view_writer_check(&s->writer, s->scratch, e);
        if (rc != 0) {
            view_sql_reset(&s->db, p->select);
            return rc;
        }
        size_t n_before = s->result.n;
        if (view_row_set_put(&s->result, s->scratch, n, s->rows_arena) < n_before &&
            defers_conflicts(s)) {
            view_sql_reset(&s->db, p->select);
            return KEY_IS_TAKEN;
        }
    }
    return rc;
}

static int read_stored(struct view_stage_run *s, struct view_pass_run *p, struct err *e)
{
    const struct view_stage *stage = s->stage;
    int rc;

    for (int i = 0; i < stage->n_columns; i++)
        s->scratch[i] = VIEW_CELL_NULL;
    while ((rc = view_sql_next(&s->db, p->stored, e)) > 0) {
        for (int i = 0; i < stage->n_pk; i++)
            s->scratch[stage->pk[i]] = view_cell_of(sqlite3_column_value(p->stored, i));
        (void)view_row_set_put(&s->stored, s->scratch, stage->n_columns, s->rows_arena);
    }
    return rc;
}

static int write_difference(struct view_stage_run *s, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < s->stored.n && rc == 0; i++)
        if (view_row_set_find(&s->result, s->stored.rows[i]) == VIEW_NOT_FOUND)
            rc = view_writer_delete(&s->writer, s->stored.rows[i], e);
    for (size_t i = 0; i < s->result.n && rc == 0; i++) {
        const struct view_cell *row = s->result.rows[i];
        bool is_new = view_row_set_find(&s->stored, row) == VIEW_NOT_FOUND;

        if (is_new && defers_conflicts(s))
            rc = view_writer_replace(&s->writer, NULL, row, e);
        else
            rc = view_writer_put(&s->writer, row, is_new, e);
    }
    if (rc == LEAT_ECONSTRAINT && defers_conflicts(s) && view_sql_failed_on_data(&s->db, rc))
        return KEY_IS_TAKEN;
    return rc;
}

// Replaces the stored rows of the batch with its result, or with nothing if it has `failed`.
static int apply_batch(struct view_stage_run *s, struct view_pass_run *p, bool failed,
                       struct err *e)
{
    DEBUG_ASSERT(s->result.n == 0 && s->stored.n == 0);
    int rc = failed ? 0 : read_result(s, p, e);

    if (rc == 0 && (failed || !s->was_empty))
        rc = read_stored(s, p, e);
    if (rc == 0)
        rc = write_difference(s, e);
    view_row_set_clear(&s->result);
    view_row_set_clear(&s->stored);
    arena_reset(s->rows_arena);
    return rc;
}

static int compute_batches(struct view_stage_run *s, struct view_pass_run *p,
                           struct view_cell *const *units, size_t n, struct err *e);

static int compute_units(struct view_stage_run *s, struct view_pass_run *p,
                         struct view_cell *const *units, size_t n, struct err *e)
{
    struct err why;

    DEBUG_ASSERT(n > 0);
    err_clear(&why);
    p->batch->rows = units;
    p->batch->n = n;
    int rc = apply_batch(s, p, false, &why);
    if (rc == 0) {
        for (size_t i = 0; s->has_errors && !p->pass->repeats && i < n && rc == 0; i++)
            rc = view_errors_set(s, p, units[i], NULL, e);
    } else if (rc == TOO_MANY_ROWS) {
        DEBUG_ASSERT(n > 1); // the rows of one unit are never split
        p->batch_units = n / 2;
        rc = compute_batches(s, p, units, n, e);
    } else if (rc == KEY_IS_TAKEN) {
        defer(s, p, units, n);
        rc = 0;
    } else if (!view_sql_failed_on_data(&s->db, rc)) {
        rc = err_set(e, rc, "%s", why.text);
    } else if (p->pass->repeats) {
        s->unsure = true;
        rc = 0;
    } else if (n > 1) {
        rc = compute_units(s, p, units, n / 2, e);
        if (rc == 0)
            rc = compute_units(s, p, units + n / 2, n - n / 2, e);
    } else if ((rc = apply_batch(s, p, true, e)) == 0) {
        rc = view_errors_set(s, p, units[0], why.text, e);
    }
    p->batch->n = 0;
    return rc;
}

static int compute_batches(struct view_stage_run *s, struct view_pass_run *p,
                           struct view_cell *const *units, size_t n, struct err *e)
{
    int rc = 0;

    while (n > 0 && rc == 0 && !s->unsure) {
        size_t size = n < p->batch_units ? n : p->batch_units;

        rc = compute_units(s, p, units, size, e);
        if (rc == 0)
            rc = view_refresh_drain(s, e);
        units += size;
        n -= size;
    }
    return rc;
}

static int compare_units(const void *p, const void *q, void *key)
{
    const struct view_cell *a = *(struct view_cell *const *)p, *b = *(struct view_cell *const *)q;
    int order = 0;

    for (int i = 0; i < ((const struct view_key *)key)->n && order == 0; i++)
        order = view_cell_compare(&a[i], &b[i]);
    return order;
}

int view_pass_compute(struct view_stage_run *s, struct view_pass_run *p, struct err *e)
{
    s->units += (int64_t)p->dirty.n;
    p->batch_units = batch_size(s);
    // In key order, each page of the anchor's table and of the stage's is visited once.
    if (p->dirty.n > BATCH_UNITS)
        qsort_r(p->dirty.rows, p->dirty.n, sizeof(struct view_cell *), compare_units,
                &p->dirty.key);
    int rc = compute_batches(s, p, p->dirty.rows, p->dirty.n, e);
    view_row_set_clear(&p->dirty);
    arena_reset(&s->units_arena);
    return rc;
}

// --- finding dirty units ---

// Adds the units that a statement returns. They are computed whenever they fill `max_bytes`.
static int add_units(struct view_stage_run *s, struct view_pass_run *p, sqlite3_stmt *statement,
                     size_t max_bytes, struct err *e)
{
    int n = p->pass->n_unit, rc;

    while ((rc = view_sql_next(&s->db, statement, e)) > 0) {
        view_row_read(statement, n, s->scratch);
        (void)view_row_set_put(&p->dirty, s->scratch, n, &s->units_arena);
        if (s->units_arena.used >= max_bytes && (rc = view_pass_compute(s, p, e)) < 0) {
            view_sql_reset(&s->db, statement);
            break;
        }
    }
    return rc;
}

static int add_units_of(struct view_stage_run *s, struct view_pass_run *p, const char *sql,
                        size_t max_bytes, struct err *e)
{
    sqlite3_stmt *statement = NULL;
    int rc = view_sql_prepare(&s->db, sql, &statement, e);

    if (rc == 0)
        rc = add_units(s, p, statement, max_bytes, e);
    sqlite3_finalize(statement);
    return rc;
}

// Adds the units that the finds return for the images. Sets `unsure` if one fails.
static int find_units(struct view_stage_run *s, struct view_pass_run *p, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < p->pass->n_finds && rc == 0; i++) {
        const struct view_find_run *find = &p->finds[i];

        if (!find->input->has_changes)
            continue;
        view_source_show(find->input->source, find->input->columns, find->read);
        rc = add_units(s, p, find->statement, VIEW_LIMIT(DIRTY_BYTES), e);
    }
    if (!view_sql_failed_on_data(&s->db, rc))
        return rc;
    s->unsure = true;
    return 0;
}

int view_pass_add_known(struct view_stage_run *s, struct view_pass_run *p, struct err *e)
{
    int rc = view_errors_retry(s, p, e);

    return rc < 0 || s->was_empty ? rc : add_units_of(s, p, p->pass->stored_units, SIZE_MAX, e);
}

// --- all passes ---

int view_passes_build(struct view_stage_run *s, struct err *e)
{
    int rc = 0;

    s->unsure = false;
    for (int i = 0; i < s->stage->n_passes && rc == 0; i++) {
        struct view_pass_run *p = &s->passes[i];

        view_row_set_clear(&p->dirty);
        if (p->pass->repeats)
            continue;
        rc = view_pass_add_known(s, p, e);
        if (rc == 0)
            rc = add_units_of(s, p, p->pass->find_all, VIEW_LIMIT(DIRTY_BYTES), e);
        if (rc == 0)
            rc = view_pass_compute(s, p, e);
    }
    return rc;
}

int view_passes_refresh(struct view_stage_run *s, struct err *e)
{
    int64_t units = s->units;
    int rc = 0;

    for (int repeats = 1; repeats >= 0; repeats--) {
        bool repeated = s->units > units;

        for (int i = 0; i < s->stage->n_passes && rc == 0 && !s->unsure; i++) {
            struct view_pass_run *p = &s->passes[i];

            if (p->pass->repeats != repeats)
                continue;
            rc = find_units(s, p, e);
            if (rc == 0 && repeated)
                rc = view_errors_retry(s, p, e);
            if (rc == 0)
                rc = view_pass_compute(s, p, e);
        }
    }
    if (rc < 0 || !s->unsure)
        return rc;
    atomic_fetch_add_explicit(&s->counts.recomputes, 1, memory_order_relaxed);
    return view_passes_build(s, e);
}
