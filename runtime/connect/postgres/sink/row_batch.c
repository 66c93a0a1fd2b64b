// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/row_batch.h"

#include "runtime/base/array.h"
#include "runtime/base/minmax.h"
#include "runtime/connect/postgres/sink/extra_rows.h"

enum { QUIET_MS = 250 };

void row_batch_init(struct row_batch *b, const struct sink_feed *feed, const char *directory)
{
    size_t n = (size_t)feed->n_mirrors + 1;

    *b = (struct row_batch){.spool = row_spool_new(feed, directory),
                            .versions = heap_zalloc(n * sizeof *b->versions),
                            .next_copy_at = heap_zalloc(n * sizeof *b->next_copy_at),
                            .due = INT64_MAX};
}

void row_batch_deinit(struct row_batch *b)
{
    row_spool_free(b->spool);
    arena_deinit(&b->cells);
    heap_free(b->blame.streaks);
    heap_free(b->parts);
    heap_free(b->versions);
    heap_free(b->next_copy_at);
}

static struct batch_part *part_of(struct row_batch *b, int target)
{
    while (b->n_parts <= (size_t)target)
        ARRAY_PUSH(b->parts, b->n_parts, b->cap_parts, (struct batch_part){0});
    return &b->parts[target];
}

static void warn_of_doubts(struct row_batch *b, const struct target_table *t, int i, int doubts)
{
    const char *column = t->target->columns[i].name;
    struct column_type *type = &t->types[i];

    if ((unsigned)doubts & CELL_ROUNDED)
        sink_session_warn(b->session, CODE("time-digits-lost"),
                          arena_printf(&b->cells,
                                       "column %s of table %s rounds nanoseconds to "
                                       "microseconds; to keep them, make it text",
                                       column, t->target->table));
    if (!((unsigned)doubts & CELL_GUESSED))
        return;
    sink_session_warn(b->session, CODE("target-value-ambiguous"),
                      arena_printf(&b->cells,
                                   "column %s of table %s gets values whose meaning as %s "
                                   "PostgreSQL has to guess; write %s, or declare edition = 5 to "
                                   "park such rows",
                                   column, t->target->table, type->shown,
                                   plain_spelling_advice(type->plain)));
    type->plain = NULL; // each further check could cost a round trip
}

static int convert_cells(struct row_batch *b, const struct target_table *t, struct feed_row *row,
                         struct err *e)
{
    size_t size = (size_t)t->target->n_columns * sizeof *row->cells;

    arena_reset(&b->cells);
    struct feed_cell *cells = memcpy(arena_alloc(&b->cells, size), row->cells, size);
    row->cells = cells;
    for (int i = 0; i < t->target->n_columns; i++) {
        const struct feed_column *c = &t->target->columns[i];

        if (bytes_is_null(cells[i].text) || !t->types[i].converts ||
            (row->invalid != NULL && !c->key))
            continue;
        int rc = cell_conversion_apply(&t->types[i], c, &cells[i], b->session->conn, &b->cells, e);
        if (rc == LEAT_ETYPE) {
            row->invalid = arena_printf(&b->cells, "column %s: %s", c->name, e->text);
            row->invalid_key = row->invalid_key || c->key;
        } else if (rc > 0) {
            warn_of_doubts(b, t, i, rc);
        } else if (rc != 0) {
            return rc;
        }
    }
    return 0;
}

// Warns of an appended NULL in a column with a default. Where records may lack the field, a job
// cannot tell that from a null, so the sink cannot choose between the two.
static void warn_of_defaults(struct row_batch *b, const struct target_table *t,
                             const struct feed_row *row)
{
    for (int i = 0; i < t->target->n_columns; i++) {
        if (!t->has_default[i] || !bytes_is_null(row->cells[i].text))
            continue;
        t->has_default[i] = false;
        sink_session_warn(b->session, CODE("target-table-unsafe"),
                          arena_printf(&b->cells,
                                       "column %s of table %s gets NULL, not its default, from "
                                       "records without a value: set the field in the job, or "
                                       "leave the column out of `columns`",
                                       t->target->columns[i].name, t->target->table));
    }
}

int row_batch_fit(struct row_batch *b, struct feed_row *row, struct err *e)
{
    const struct target_table *t = &b->session->tables[row->target];
    const char *misspelling = row->seq == 0 ? target_table_misspelling(t, row) : NULL;

    if (misspelling != NULL) {
        row->invalid = misspelling;
        row->invalid_key = true;
        return 0;
    }
    int rc = t->has_untyped_key ? b->feed->ops->has_namesake(b->feed, row, t->is_json, e) : 0;
    if (rc < 0)
        return rc;
    if (rc == 1)
        row->invalid = "the job has this key both as a number and as a string, which would share a "
                       "row: convert the key to one type in the job, or make its column jsonb";
    if (t->target->kind == FEED_APPEND && row->invalid == NULL)
        warn_of_defaults(b, t, row);
    return t->converts ? convert_cells(b, t, row, e) : 0;
}

static int add_row(void *arg, const struct feed_row *given, struct err *e)
{
    struct row_batch *b = arg;
    struct feed_row fitted = *given, *row = &fitted;

    if (row->target >= b->session->n_tables) // the next session opens the table
        return 0;
    int rc = row->invalid_key ? 0 : row_batch_fit(b, row, e);
    if (rc != 0)
        return rc;
    struct batch_part *part = part_of(b, row->target);
    if (part->puts + part->removes == 0)
        part->begin = row_spool_end(b->spool);
    part->puts += !row->deleted;
    part->removes += row->deleted;
    b->rows++;
    b->has_invalid = b->has_invalid || row->invalid != NULL;
    rc = row_spool_add(b->spool, row, e);
    part->end = row_spool_end(b->spool);
    return rc;
}

static int add_deletion(void *arg, const struct feed_row *row, struct err *e)
{
    return row->deleted ? add_row(arg, row, e) : 0;
}

// Returns 1 if the mirror is to be copied whole, otherwise 0.
static int needs_copy(struct row_batch *b, struct sink_feed *feed, const struct sink_session *s,
                      int i, int64_t now, struct err *e)
{
    bool changed = sink_session_version(s, i) != s->versions[i];
    int64_t at = b->hurries ? min_i64(b->next_copy_at[i], b->quiet_at) : b->next_copy_at[i];

    if (b->repairs && s->tables[i].guards.repaired_after != NULL)
        return 1;
    if (feed->targets[i]->kind == FEED_TABLE
            ? changed || extra_rows_have_exact_keys(feed->targets[i])
            : changed && now >= at)
        return changed;
    int rc = feed->ops->retried(feed, i, s->at, e);
    if (rc == 0 && changed)
        b->due = min_i64(b->due, at);
    return rc;
}

static int read_snapshot(struct row_batch *b, struct sink_feed *feed, const struct sink_session *s,
                         int64_t now, struct err *e)
{
    bool copies = false;

    b->feed = feed;
    b->session = s;
    for (int i = 0; i < feed->n_mirrors; i++) {
        int rc = needs_copy(b, feed, s, i, now, e);
        bool whole = part_of(b, i)->whole = rc == 1;
        bool refills = b->parts[i].refills = !whole && s->new_files[i] != NULL;

        b->versions[i] = whole ? sink_session_version(s, i) : s->versions[i];
        copies = copies || whole || refills;
        if (rc == 0 && feed->targets[i]->kind == FEED_TABLE)
            rc = feed->ops->rows(feed, i, &s->at, refills ? add_deletion : add_row, b, e);
        if (rc >= 0 && (whole || refills))
            rc = feed->ops->rows(feed, i, NULL, add_row, b, e);
        if (rc < 0)
            return rc;
    }
    b->appends_begin = row_spool_end(b->spool);
    struct feed_position after = {.seq = max_i64(s->at.seq, s->scanned_seq)};
    int rc = feed->ops->appends(feed, after, add_row, b, e);
    if (rc >= 0 && feed->n_targets > s->n_tables)
        return err_set(e, LEAT_EAGAIN, "the queue has rows for a further table");
    return rc < 0 ? rc : copies || b->rows > 0;
}

int row_batch_read(struct row_batch *b, struct sink_feed *feed, struct sink_session *s, int64_t now,
                   struct err *e)
{
    struct feed_history h;
    int rc = feed->ops->begin(feed, &h, e);

    row_spool_clear(b->spool);
    b->n_parts = 0;
    b->rows = 0;
    b->has_invalid = false;
    b->due = INT64_MAX;
    if (rc == 0 && h.accepts != 0)
        rc = err_set(e, LEAT_EAGAIN, "the sink is to claim its progress row again");
    if (rc == 0) {
        if (h.ends[h.n_ends - 1].changes != b->at.changes)
            b->quiet_at = now + QUIET_MS;
        b->at = h.ends[h.n_ends - 1];
        rc = read_snapshot(b, feed, s, now, e);
    }
    feed->ops->end(feed);
    if (rc == 0) // the backlog of another sink is not to be scanned again after each commit
        s->scanned_seq = b->at.seq;
    return rc;
}

void row_batch_committed(struct row_batch *b, struct sink_session *s, int64_t now)
{
    s->at = b->at;
    b->repairs = false;
    for (int i = 0; i < s->feed->n_mirrors; i++) {
        s->versions[i] = b->versions[i];
        if (b->parts[i].whole)
            b->next_copy_at[i] = add_saturated(now, s->feed->targets[i]->every_ms);
    }
    row_spool_clear(b->spool);
}
