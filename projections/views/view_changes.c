// SPDX-License-Identifier: Apache-2.0
//
// Change data capture for materialized views, with log compaction by key.
//
// The preupdate hook logs a version for the old row and one for the new row of each write, and
// version_sorter.h groups them by key. The net change of a key leads from its first version, if
// that is an old row, to its last, if that is a new row. An update of the key needs no special
// case, and a rollback truncates the log.
//
// The backlog is a queue in _leat_view_changes. Its rows name their view and columns, so they stay
// valid when the job changes.
#include "projections/views/view_changes.h"

#include <libgen.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "projections/tables/changes.h"
#include "projections/tables/hook.h"
#include "projections/views/version_sorter.h"
#include "projections/views/view_handover.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"
#include "runtime/record/keys/key_parts.h"

// The memory of the log. The switch view_small_runs makes it spill to disk in small tests.
enum { LOG_BYTES = 16 * 1024 * 1024, SMALL_LOG_BYTES = 200 };

struct view_changes {
    struct version_sorter *log;
    struct err failed;                  // the error that kept the hook from logging a row
    struct buf version;                 // the key and the row that the hook is logging
    int64_t backlog, committed_backlog; // the number of waiting changes
    int64_t last_id;                    // the last row of the backlog that this step has read
    int64_t handover_id;                // VIEW_HANDOVER_ID; set when the step first reads a row
    bool is_correction;                 // the last change that was read is from a handover
    struct db_stmt *insert, *read;
    struct buf encoded;
    struct arena scratch; // memory for one change
};

// --- the log ---

// Appends a part of a key. NULL sorts first, then integers, other numbers, strings and blobs.
static void append_key_part(struct buf *out, const struct view_cell *v)
{
    const uint64_t sign = UINT64_C(1) << 63;
    int type = (int)v->type;
    double f = type == SQLITE_FLOAT ? v->f : 0;
    uint64_t bits;

    if (type == SQLITE_FLOAT && f > -0x1p63 && f < 0x1p63 && f == (double)(int64_t)f)
        type = SQLITE_INTEGER; // 1 and 1.0 are the same key
    buf_append_byte(out, type == SQLITE_NULL ? 0 : (uint8_t)type);
    if (type == SQLITE_INTEGER) {
        buf_append_be64(out, (uint64_t)(v->type == SQLITE_FLOAT ? (int64_t)f : v->i) ^ sign);
    } else if (type == SQLITE_FLOAT) {
        memcpy(&bits, &f, sizeof bits);
        buf_append_be64(out, f < 0 ? ~bits : bits | sign);
    } else if (type != SQLITE_NULL) {
        const uint8_t *p = v->p;

        for (uint32_t i = 0; i < v->n; i++) {
            buf_append_byte(out, p[i]);
            if (p[i] == 0)
                buf_append_byte(out, 1);
        }
        buf_append(out, "\0", 2);
    }
}

// Appends an SQLite type, and 8 bytes of a number or the length and the bytes of a string.
static void append_cell(struct buf *out, const struct view_cell *v)
{
    int type = (int)v->type;

    buf_append_byte(out, (uint8_t)type);
    if (type == SQLITE_INTEGER) {
        buf_append(out, &v->i, sizeof(int64_t));
    } else if (type == SQLITE_FLOAT) {
        buf_append(out, &v->f, sizeof(double));
    } else if (type != SQLITE_NULL) {
        const void *p = v->p;
        uint32_t n = v->n;

        buf_append(out, &n, sizeof n);
        if (n > 0)
            buf_append(out, p, n);
    }
}

static struct value read_cell(const uint8_t **at)
{
    int type = *(*at)++;
    int64_t i;
    double f;
    uint32_t n;

    if (type == SQLITE_NULL)
        return VALUE_OF_NULL;
    if (type == SQLITE_INTEGER || type == SQLITE_FLOAT) {
        memcpy(&i, *at, sizeof i);
        memcpy(&f, *at, sizeof f);
        *at += sizeof i;
        return type == SQLITE_INTEGER ? value_int(i) : value_float(f);
    }
    memcpy(&n, *at, sizeof n);
    *at += sizeof n + n;
    return (struct value){.type = type == SQLITE_TEXT ? VALUE_TEXT : VALUE_BYTES,
                          .s = bytes_of(*at - n, n)};
}

static void log_row(struct view_changes *ch, struct preupdate_row *w, const struct jobtable *t,
                    int table, enum row_side side)
{
    struct buf *b = &ch->version;
    struct view_cell v;
    int rc = 0;

    if (ch->failed.code != 0)
        return;
    buf_clear(b);
    for (int i = 0; i < t->n_pk && (rc = preupdate_row_read(w, side, t->pk[i], &v)) == 0; i++)
        append_key_part(b, &v);
    size_t key_size = b->n;
    for (int i = 0; i < t->n_columns && rc == 0 && (rc = preupdate_row_read(w, side, i, &v)) == 0;
         i++)
        append_cell(b, &v);
    if (rc != 0) {
        (void)err_set(&ch->failed, rc, "a change of view %s could not be recorded", t->name);
        return;
    }
    struct row_version version = {table, side == NEW_ROW, bytes_of(b->p, key_size),
                                  bytes_of(b->p + key_size, b->n - key_size)};
    ch->failed.code = version_sorter_add(ch->log, &version, &ch->failed);
}

static void note_write(struct jobfile *jf, struct preupdate_row *w, int table)
{
    if (w->op != SQLITE_INSERT)
        log_row(jf->view_changes, w, &jf->ddl.tables[table], table, OLD_ROW);
    if (w->op != SQLITE_DELETE)
        log_row(jf->view_changes, w, &jf->ddl.tables[table], table, NEW_ROW);
}

void view_changes_watch(struct jobfile *jf, int table)
{
    hook_watch(jf, table, HOOK_VIEW_CHANGES, note_write);
}

size_t view_changes_mark(const struct jobfile *jf)
{
    return jf->view_changes != NULL ? version_sorter_mark(jf->view_changes->log) : 0;
}

size_t view_changes_held(const struct jobfile *jf)
{
    return version_sorter_held(jf->view_changes->log);
}

void view_changes_rollback_to(struct jobfile *jf, size_t mark)
{
    if (jf->view_changes != NULL)
        version_sorter_truncate(jf->view_changes->log, mark);
}

// --- the batch ---

bool view_changes_take(struct store *s, int table)
{
    ASSERT(jobfile_of(s)->n_saves == 0);
    return version_sorter_take(jobfile_of(s)->view_changes->log, table);
}

// Decodes the row of a version. Its strings point into that.
static struct value decode_row(const struct jobtable *t, struct bytes row, struct arena *a)
{
    struct value_object *o = arena_alloc(a, sizeof *o);
    const uint8_t *at = row.p;
    size_t n = (size_t)t->n_columns;

    *o = (struct value_object){.n = n,
                               .names = arena_alloc(a, n * sizeof *o->names),
                               .values = arena_alloc(a, n * sizeof *o->values)};
    for (size_t i = 0; i < n; i++) {
        o->names[i] = bytes_str(t->columns[i].name);
        o->values[i] = changes_cell_value(read_cell(&at), &t->columns[i], a);
    }
    return (struct value){.type = VALUE_OBJECT, .object = o};
}

int view_changes_set_key(const struct jobtable *t, struct table_change *c, struct arena *a,
                         struct err *e)
{
    const struct value *row = value_is_nil(&c->row) ? &c->old : &c->row;
    struct value_array *parts = arena_alloc(a, sizeof *parts);
    int rc = 0;

    *parts = (struct value_array){.n = (size_t)t->n_pk,
                                  .items = arena_alloc(a, ((size_t)t->n_pk + 1) * sizeof c->key)};
    for (int i = 0; i < t->n_pk && rc == 0; i++)
        rc = value_member(row, bytes_str(t->pk_names[i]), a, &parts->items[i], e);
    if (rc != 0 || t->n_pk <= 1) {
        c->key = rc == 0 && t->n_pk == 1 ? parts->items[0] : value_text(bytes_str(t->name));
        return rc;
    }
    c->key = (struct value){.type = VALUE_ARRAY, .array = parts};
    return rc;
}

// Returns 1 and the next net change of the batch, or 0.
static int next_of_batch(struct jobfile *jf, struct arena *a, struct table_change *out,
                         struct err *e)
{
    struct view_changes *ch = jf->view_changes;
    struct row_version first, last;
    int rc;

    if (ch->failed.code != 0)
        return err_forward(e, ch->failed.code, &ch->failed);
    while ((rc = version_sorter_next(ch->log, &first, &last, e)) == 1) {
        const struct jobtable *t = &jf->ddl.tables[first.table];
        bool existed = !first.is_new, exists = last.is_new;

        if (existed == exists && (!exists || bytes_eq(first.row, last.row)))
            continue;
        *out =
            (struct table_change){.table = first.table,
                                  .old = existed ? decode_row(t, first.row, a) : VALUE_OF_MISSING,
                                  .row = exists ? decode_row(t, last.row, a) : VALUE_OF_MISSING};
        // Equal values can be stored differently, as a real without a fraction is.
        if (existed && exists && value_same(&out->old, &out->row, a))
            continue;
        rc = view_changes_set_key(t, out, a, e);
        return rc < 0 ? rc : 1;
    }
    return rc;
}

// --- the backlog ---

static int enqueue(struct jobfile *jf, const struct table_change *c, int64_t time, struct err *e)
{
    struct view_changes *ch = jf->view_changes;
    const struct value *values[] = {&c->key, &c->old, &c->row};
    size_t ends[ARRAY_LEN(values)];
    int rc = 0;

    if (ch->insert == NULL)
        rc = db_prepare(jf->db,
                        "INSERT OR ABORT INTO _leat_view_changes VALUES (NULL, ?1, ?2, ?3, ?4, ?5)",
                        &ch->insert, e);
    buf_clear(&ch->encoded);
    for (size_t i = 0; i < ARRAY_LEN(values) && rc == 0; i++) {
        rc = value_is_nil(values[i]) ? 0 : value_write_state(values[i], &ch->encoded, e);
        ends[i] = ch->encoded.n;
    }
    if (rc != 0)
        return rc;
    db_bind_str(ch->insert, 1, jf->ddl.tables[c->table].name);
    if (time > INT64_MIN)
        db_bind_int(ch->insert, 2, time);
    else
        db_bind_null(ch->insert, 2);
    for (size_t i = 0, from = 0; i < ARRAY_LEN(values); from = ends[i++]) {
        if (ends[i] > from)
            db_bind_blob(ch->insert, 3 + (int)i, bytes_of(ch->encoded.p + from, ends[i] - from));
        else
            db_bind_null(ch->insert, 3 + (int)i);
    }
    ch->backlog++;
    return db_run(ch->insert, e);
}

int view_changes_decode(struct db_stmt *s, struct arena *a, struct table_change *out, struct err *e)
{
    struct value *values[] = {&out->key, &out->old, &out->row};
    int rc = 0;

    *out = (struct table_change){.stamped = db_column_type(s, 2) != DB_NULL,
                                 .time = db_column_int(s, 2)};
    for (int i = 0; i < (int)ARRAY_LEN(values) && rc == 0; i++) {
        *values[i] = VALUE_OF_MISSING;
        if (db_column_type(s, 3 + i) != DB_NULL)
            rc = value_decode(FORMAT_STATE, arena_copy(a, db_column_blob(s, 3 + i)), a, values[i],
                              e);
    }
    if (rc == 0)
        rc = key_parts_restore(&out->key, a, e);
    return rc < 0 ? err_set(e, LEAT_ECORRUPT, "a row of _leat_view_changes cannot be decoded") : 0;
}

static int dequeue(struct jobfile *jf, struct arena *a, struct table_change *out, struct err *e)
{
    struct view_changes *ch = jf->view_changes;
    int rc = 0;

    if (ch->read == NULL)
        rc = db_prepare(jf->db, "SELECT * FROM _leat_view_changes WHERE id > ?1 ORDER BY id",
                        &ch->read, e);
    if (rc == 0 && ch->last_id == 0) {
        ch->handover_id = 0;
        rc = number_get(&jf->store, NUMBER(VIEW_HANDOVER), &ch->handover_id, e);
    }
    if (rc < 0)
        return rc;
    db_bind_int(ch->read, 1, ch->last_id);
    rc = db_next(ch->read, e);
    if (rc == 0)
        rc = err_set(e, LEAT_ECORRUPT, "_leat_view_changes has lost rows");
    if (rc == 1) {
        ch->last_id = db_column_int(ch->read, 0);
        ch->backlog--;
        ch->is_correction = ch->last_id <= ch->handover_id;
        rc = view_changes_decode(ch->read, a, out, e) < 0 ? LEAT_ECORRUPT : 1;
        out->table = plan_table_find(jf->plan, (const char *)db_column_text(ch->read, 1).p);
        ASSERT(out->table >= 0); // view_changes_open has deleted the others
    }
    db_reset(ch->read);
    return rc;
}

int view_changes_next(struct store *s, struct arena *a, struct table_change *out, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);

    jf->view_changes->is_correction = false;
    if (jf->view_changes->backlog > 0)
        return jf_error(jf, dequeue(jf, a, out, e), e);
    return next_of_batch(jf, a, out, e);
}

int view_changes_store_rest(struct store *s, int64_t time, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);
    struct view_changes *ch = jf->view_changes;
    struct table_change c;
    int rc;

    do {
        arena_reset(&ch->scratch);
        rc = next_of_batch(jf, &ch->scratch, &c, e);
        if (rc == 1)
            rc = enqueue(jf, &c, time, e);
        else if (rc == 0 && version_sorter_any_table(ch->log) < 0)
            return 0;
        else if (rc == 0)
            (void)view_changes_take(s, version_sorter_any_table(ch->log));
    } while (rc == 0);
    return jf_error(jf, rc, e);
}

bool view_changes_is_correction(const struct store *s)
{
    return container_of((uintptr_t)s, struct jobfile, store)->view_changes->is_correction;
}

int view_changes_count_backlog(struct jobfile *jf, struct err *e)
{
    return db_query_int(jf->db, "SELECT count(*) FROM _leat_view_changes",
                        &jf->view_changes->backlog, e);
}

int64_t view_changes_backlog(const struct store *s)
{
    return container_of((uintptr_t)s, struct jobfile, store)->view_changes->backlog;
}

bool view_changes_are_read(const struct jobfile *jf, int table)
{
    for (int i = 0; i < jf->plan->n_nodes; i++)
        if (jf->plan->nodes[i].kind == NODE_CHANGES && jf->plan->nodes[i].changes.table == table)
            return jf->plan->tables[table].select != NULL;
    return false;
}

int view_changes_add(struct jobfile *jf, int table, const struct jobtable *keyed,
                     const struct value *old, const struct value *row, struct err *e)
{
    struct view_changes *ch = jf->view_changes;
    struct table_change c = {.table = table, .old = *old, .row = *row};

    if (!view_changes_are_read(jf, table))
        return 0;
    arena_reset(&ch->scratch);
    int rc = view_changes_set_key(keyed, &c, &ch->scratch, e);
    if (rc == 0)
        rc = enqueue(jf, &c, INT64_MIN, e);
    ch->committed_backlog = ch->backlog; // the file is closed if its first transaction fails
    return rc;
}

// --- steps ---

// Forgets a handover whose rows are gone, since their ids will be used again. Deleting the last
// rows has that effect too, so the number is lowered to those that remain.
static int trim_handover(struct jobfile *jf, struct err *e)
{
    int64_t last = 0;
    int rc = number_get(&jf->store, NUMBER(VIEW_HANDOVER), &last, e);

    if (rc < 0 || last <= 0)
        return rc < 0 ? rc : 0;
    rc = db_query_number(jf->db, "SELECT max(id) FROM _leat_view_changes WHERE id <= ?1",
                         DB_ARGS(db_int(last)), &last, e);
    return rc < 0 ? rc : numbers_write(jf->db, NUMBER(VIEW_HANDOVER), last, e);
}

int view_changes_flush(struct jobfile *jf, struct err *e)
{
    struct view_changes *ch = jf->view_changes;

    if (ch == NULL)
        return 0;
    int rc = view_changes_store_rest(&jf->store, INT64_MIN, e);
    if (rc == 0 && ch->last_id > 0)
        rc = db_query_run(jf->db, "DELETE FROM _leat_view_changes WHERE id <= ?1",
                          DB_ARGS(db_int(ch->last_id)), e);
    return rc == 0 && ch->last_id > 0 && ch->handover_id > 0 ? trim_handover(jf, e) : rc;
}

void view_changes_end_step(struct jobfile *jf, bool committed)
{
    struct view_changes *ch = jf->view_changes;

    if (ch == NULL)
        return;
    if (committed)
        ch->committed_backlog = ch->backlog;
    ch->backlog = ch->committed_backlog;
    ch->last_id = 0;
    ch->failed.code = 0;
    version_sorter_clear(ch->log);
}

static int delete_unread(struct jobfile *jf, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int64_t last = 0;
    int rc = db_query_int(jf->db, "SELECT coalesce(max(id), 0) FROM _leat_view_changes", &last, e);

    if (rc < 0 || (last == 0 && jf->ddl.n_materialized == 0))
        return rc;
    buf_append_str(&sql, "DELETE FROM _leat_view_changes WHERE view NOT IN (''");
    for (int i = 0; i < jf->plan->n_tables; i++)
        if (view_changes_are_read(jf, i)) // a name has only letters, digits and _
            buf_printf(&sql, ", '%s'", jf->plan->tables[i].name);
    buf_append_str(&sql, ")");
    rc = db_exec(jf->db, buf_cstr(&sql), e);
    buf_deinit(&sql);
    return rc == 0 ? trim_handover(jf, e) : rc;
}

// Returns the directory of the job database, or the temporary directory for one in memory.
static const char *spill_directory(struct jobfile *jf, struct arena *a)
{
    const char *temporary = getenv("TMPDIR");

    if (jf->path != NULL)
        return dirname(arena_strdup(a, jf->path));
    return temporary != NULL && temporary[0] != 0 ? arena_strdup(a, temporary) : "/tmp";
}

struct version_sorter *view_changes_new_sorter(struct jobfile *jf, struct arena *a)
{
    return version_sorter_new(spill_directory(jf, a),
                              fail_switch("view_small_runs") ? SMALL_LOG_BYTES : LOG_BYTES);
}

int view_changes_open(struct jobfile *jf, struct err *e)
{
    // A plan that was read back from a database has no nodes.
    int rc = jf->plan->n_nodes > 0 ? delete_unread(jf, e) : 0;

    if (rc < 0 || jf->ddl.n_materialized == 0)
        return rc;
    struct view_changes *ch = jf->view_changes = heap_zalloc(sizeof *ch);
    ch->log = view_changes_new_sorter(jf, &jf->arena);
    arena_init(&ch->scratch);
    rc = view_changes_count_backlog(jf, e);
    ch->committed_backlog = ch->backlog;
    return rc;
}

void view_changes_unload(struct jobfile *jf)
{
    struct view_changes *ch = jf->view_changes;

    if (ch == NULL)
        return;
    version_sorter_free(ch->log);
    buf_deinit(&ch->version);
    db_stmt_free(ch->insert);
    db_stmt_free(ch->read);
    buf_deinit(&ch->encoded);
    arena_deinit(&ch->scratch);
    heap_free(ch);
    jf->view_changes = NULL;
}
