// SPDX-License-Identifier: Apache-2.0
//
// Bulk loading of row versions from the write-back buffer.
//
// If a row's writes can be merged and are in event-time order, its versions are computed in memory.
// They and the entries of the write log are inserted in key order, many per statement. The writes
// of any other row are replayed one by one, each with the time and the reach that it had. Rows that
// wait for their INSERT belong to keys that are finished, so no replay reads them.
#include "projections/tables/history_batch.h"

#include <inttypes.h>
#include <string.h>

#include "projections/tables/expire.h"
#include "projections/tables/history_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"

enum { LOG_TABLE, LOG_KEY, LOG_AT, LOG_COLUMNS, LOG_WIDTH };

struct stamp {
    int64_t at, reach;
};

struct history_batch {
    struct stamp *stamps; // by buffered_write.sequence
    size_t cap_stamps;

    // The row that is being flushed.
    struct value key[BUFFERED_COLUMNS_MAX];
    struct buf log_key;
    struct value version[BUFFERED_COLUMNS_MAX + 2]; // its open version
    int64_t from;                                   // valid_from of that version
    enum { VERSION_NONE, VERSION_STORED, VERSION_NEW } state;

    // The log's text for the columns of the last write.
    const struct table_action *action;
    uint64_t given;
    struct buf columns;
};

static int table_of(const struct table_action *a)
{
    return (int)(a->t - a->jf->ddl.tables);
}

void history_batch_stamp(const struct buffered_write *w)
{
    struct jobfile *jf = w->action->jf;
    struct history_batch *b = jf->history->batch;
    int table = table_of(w->action);

    if (b == NULL)
        b = jf->history->batch = heap_zalloc(sizeof *b);
    if (w->sequence >= b->cap_stamps) {
        b->cap_stamps = 2 * ((size_t)w->sequence + 1);
        b->stamps = heap_realloc(b->stamps, b->cap_stamps * sizeof *b->stamps);
    }
    b->stamps[w->sequence] =
        (struct stamp){history_time(jf), history_reach(jf, &jf->history->tables[table])};
    expire_version(jf, table, history_time(jf)); // the write ends no version earlier
}

void history_batch_free(struct history_batch *b)
{
    if (b == NULL)
        return;
    buf_deinit(&b->log_key);
    buf_deinit(&b->columns);
    heap_free(b->stamps);
    heap_free(b);
}

// --- one row ---

// Appends a part of a key as SQL's quote() does. Returns false for a text with a zero byte.
static bool append_literal(struct buf *out, const struct value *v)
{
    if (v->type == VALUE_INT) {
        buf_printf(out, "%" PRId64, v->i);
        return true;
    }
    buf_append_str(out, v->type == VALUE_BYTES ? "X'" : "'");
    for (const uint8_t *p = v->s.p; p < v->s.p + v->s.n; p++)
        if (v->type == VALUE_BYTES)
            buf_printf(out, "%02X", *p);
        else if (*p == '\'')
            buf_append_str(out, "''");
        else if (*p == 0)
            return false;
        else
            buf_append_byte(out, *p);
    buf_append_byte(out, '\'');
    return true;
}

// Compares as the hook does (history.c).
static bool is_same(const struct value *x, const struct value *y)
{
    if (x->type != y->type || x->type == VALUE_NULL)
        return x->type == y->type;
    if (x->type == VALUE_TEXT || x->type == VALUE_BYTES)
        return bytes_eq(x->s, y->s);
    return x->type == VALUE_FLOAT ? x->f == y->f : x->i == y->i;
}

// Returns 1 if the log has no write of the row after `at`.
static int follows_log(struct jobfile *jf, struct history_table *x, int64_t at, struct err *e)
{
    static const char sql[] =
        "SELECT 1 FROM _leat_history_writes WHERE \"table\" = ?1 AND key = ?2 AND at > ?3";
    int rc = x->later == NULL ? db_prepare(jf->db, sql, &x->later, e) : 0;

    if (rc != 0)
        return rc;
    db_bind_args(x->later, DB_ARGS(db_str(x->t->name),
                                   db_text(buf_bytes(&jf->history->batch->log_key)), db_int(at)));
    rc = db_next(x->later, e);
    if (rc == 1)
        db_reset(x->later);
    return rc < 0 ? rc : rc == 0 || fail_switch("history_ignores_log");
}

int history_batch_begin(const struct buffered_row *r, const struct value *row, bool *exists,
                        struct err *e)
{
    struct jobfile *jf = r->first->action->jf;
    struct history_table *x = &jf->history->tables[table_of(r->first->action)];
    struct history_batch *b = jf->history->batch;
    int64_t first = b->stamps[r->first->sequence].at;
    struct history_period newest;

    for (const struct buffered_write *w = r->first; w != NULL; w = w->next) {
        const struct stamp *s = &b->stamps[w->sequence];

        if (s->at < s->reach || (w->next != NULL && b->stamps[w->next->sequence].at < s->at))
            return 0;
    }
    buf_clear(&b->log_key);
    for (int i = 0; i < x->t->n_pk; i++) {
        b->key[i] = row[x->t->pk[i]];
        if (i > 0)
            buf_append_byte(&b->log_key, ',');
        if (!append_literal(&b->log_key, &b->key[i]))
            return 0;
    }
    int rc = history_seek(jf, x, b->key, HISTORY_FOREVER, &newest, e);
    *exists = newest.to == HISTORY_FOREVER;
    if (rc != 0 || first <= (*exists ? newest.from : newest.to))
        return rc;
    if (x->new_versions == NULL) {
        x->new_versions = bulk_insert_into(jf->db, x->t->history);
        x->new_writes =
            bulk_insert_new(jf->db, "INSERT OR IGNORE INTO _leat_history_writes", LOG_WIDTH);
    }
    b->from = newest.from;
    b->state = *exists ? VERSION_STORED : VERSION_NONE;
    jf->history->is_muted = true;
    return first >= x->logged_until ? 1 : follows_log(jf, x, first, e);
}

// A changelog's record also makes a version if only the open version differs from it.
int history_batch_base(const struct buffered_row *r, const struct value *row, struct err *e)
{
    const struct table_action *a = r->first->action;
    struct history_batch *b = a->jf->history->batch;
    struct history_place p = {.table = table_of(a), .key = b->key, .from = b->from};

    memcpy(b->version, row, (size_t)a->t->n_columns * sizeof *row);
    for (const struct buffered_write *w = r->first; w != NULL; w = w->next)
        if (w->action->in_order) {
            arena_reset(&a->jf->scratch);
            return history_version_equals(a->jf, &p, row, e);
        }
    return 1;
}

static int end_version(struct jobfile *jf, struct history_table *x, int64_t to, struct err *e)
{
    struct history_batch *b = jf->history->batch;
    struct history_place p = {
        .table = (int)(x - jf->history->tables), .key = b->key, .from = b->from};

    if (b->state == VERSION_STORED && to != HISTORY_FOREVER)
        return history_cut(jf, &p, to, e);
    if (b->state != VERSION_NEW || b->from == to)
        return 0;
    b->version[x->t->n_columns] = value_int(b->from);
    b->version[x->t->n_columns + 1] = value_int(to);
    return bulk_insert_add(x->new_versions, b->version, e);
}

static struct bytes logged_columns(struct history_batch *b, const struct buffered_write *w)
{
    const struct table_action *a = w->action;

    if (a != b->action || w->given != b->given) {
        bool given[BUFFERED_COLUMNS_MAX] = {0};

        for (int i = 0; i < a->n_cells; i++) {
            int column = (int)(a->cells[i] - a->t->columns);
            given[column] = a->replaces || (w->given & column_bit(column)) != 0;
        }
        history_columns_text(a->t, given, &b->columns);
        b->action = a;
        b->given = w->given;
    }
    return buf_bytes(&b->columns);
}

int history_batch_add(const struct buffered_write *w, const struct value *row, struct err *e)
{
    struct jobfile *jf = w->action->jf;
    struct history_table *x = &jf->history->tables[table_of(w->action)];
    struct history_batch *b = jf->history->batch;
    int64_t at = b->stamps[w->sequence].at;
    const struct value entry[] = {[LOG_TABLE] = value_text(bytes_str(x->t->name)),
                                  [LOG_KEY] = value_text(buf_bytes(&b->log_key)),
                                  [LOG_AT] = value_int(at),
                                  [LOG_COLUMNS] = value_text(logged_columns(b, w))};
    bool changes = b->state == VERSION_NONE;
    int rc = bulk_insert_add(x->new_writes, entry, e);

    for (int i = 0; i < x->t->n_columns && !changes; i++)
        changes = !is_same(&b->version[i], &row[i]);
    if (at > x->written_until)
        x->written_until = at;
    x->unswept += !changes;
    if (rc == 0 && changes) {
        rc = end_version(jf, x, at, e);
        memcpy(b->version, row, (size_t)x->t->n_columns * sizeof *row);
        b->from = at;
        b->state = VERSION_NEW;
    }
    return rc == 0 && w->next == NULL ? end_version(jf, x, HISTORY_FOREVER, e) : rc;
}

int history_batch_replay(const struct buffered_write *w, const struct value *key,
                         const struct value *cells, bool is_related, struct err *e)
{
    struct jobfile *jf = w->action->jf;
    struct history *hs = jf->history;
    const struct stamp *s = &hs->batch->stamps[w->sequence];

    hs->is_muted = false;
    hs->replay = (struct history_replay){true, is_related, s->at, s->reach};
    arena_reset(&jf->scratch);
    int rc = rows_run_stored(w->action, key, cells, false, e);
    if (rc == 0)
        rc = history_write(jf, e);
    history_forget(jf);
    hs->replay = (struct history_replay){0};
    return rc;
}

int history_batch_end(struct jobfile *jf, const struct jobtable *t, int rc, struct err *e)
{
    int table = (int)(t - jf->ddl.tables);

    jf->history->is_muted = false;
    jf->history->tables[table].logged_until = jf->history->tables[table].written_until;
    rc = bulk_insert_drain(jf->history->tables[table].new_versions, rc, e);
    rc = bulk_insert_drain(jf->history->tables[table].new_writes, rc, e);
    return rc == 0 ? history_sweep(jf, table, e) : rc;
}
