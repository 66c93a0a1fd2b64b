// SPDX-License-Identifier: Apache-2.0
#include "projections/sinks/deliveries.h"

#include <stdio.h>

#include "projections/sinks/backfill_pages.h"
#include "projections/sinks/job_feed.h"
#include "projections/jobfile_internal.h"
#include "projections/sinks/sink_actions.h"
#include "projections/restore/stored_reused_offsets.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/random.h"
#include "runtime/db/db_query.h"

#define COLUMNS                                                                                    \
    "sink, id, key, target, options, reply, batch, mirror, topic, partition, offset, time,"        \
    " queued_at, attempts, next_at, parked_id, parked, body"
#define SELECT_ROWS "SELECT seq, " COLUMNS " FROM _leat_deliveries WHERE "
#define NEW_ROW "(?, ?, ?, ?, ?, ?, ?, 0, ?, ?, ?, ?, ?, 0, 0, NULL, 0, ?)"
#define TWICE(rows) rows "," rows

enum statement {
    ADD,
    ADD_GROUP,
    UPDATE,
    REMOVE,
    GET,
    GET_PARKED,
    SCAN,
    LAST_SEQ,
    DECLARE,
    COUNT,
    NOTE_ERROR,
    LOAD,
    OLDEST,
    LETTERS,
    MARKED,
    HAS_KIND,
    COPY,
    KEYS,
    N_STATEMENTS
};

static const char *const texts[N_STATEMENTS] = {
    [ADD] = ("INSERT OR ABORT INTO _leat_deliveries (" COLUMNS ") VALUES (?1, ?2, ?3, ?4, ?5, ?6,"
             " ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, nullif(?16, 0), ?17, ?18)"),
    // ABORT would need a statement journal, and after an error the step is rolled back anyway.
    [ADD_GROUP] = ("INSERT OR FAIL INTO _leat_deliveries (" COLUMNS
                   ") VALUES " TWICE(TWICE(TWICE(TWICE(TWICE(NEW_ROW)))))),
    [UPDATE] = ("UPDATE OR ABORT _leat_deliveries SET id = ?2, body = ?3, attempts = ?4,"
                " next_at = ?5, parked_id = nullif(?6, 0), parked = ?7, target = ?8,"
                " options = ?9, reply = ?10, batch = ?11 WHERE seq = ?1"),
    [REMOVE] = "DELETE FROM _leat_deliveries WHERE seq = ?1 AND id = ?2",
    [GET] = (SELECT_ROWS "seq = ?1"),
    [GET_PARKED] = (SELECT_ROWS "parked_id = ?1"),
    [SCAN] = (SELECT_ROWS "seq > ?1 AND seq <= ?2 AND sink = ?3 ORDER BY seq"),
    [LAST_SEQ] =
        "SELECT coalesce(max(seq), 0) FROM sqlite_sequence WHERE name = '_leat_deliveries'",
    [DECLARE] = ("INSERT OR ABORT INTO _leat_sinks (name, kind) VALUES (?1, ?2)"
                 " ON CONFLICT DO UPDATE SET kind = ?2"),
    [COUNT] = ("UPDATE OR ABORT _leat_sinks SET queued = queued + ?2, bytes = bytes + ?3"
               " WHERE name = ?1"),
    [NOTE_ERROR] = ("UPDATE OR ABORT _leat_sinks SET last_error = ?2, last_error_at = ?3,"
                    " paused = coalesce(paused, iif(?4, ?2, NULL)) WHERE name = ?1"),
    [LOAD] = ("SELECT queued, bytes, paused, last_error, last_error_at FROM _leat_sinks"
              " WHERE name = ?1"),
    [OLDEST] = ("SELECT seq, queued_at FROM _leat_deliveries WHERE seq >= ?2 AND sink = ?1"
                " ORDER BY seq LIMIT 1"),
    [LETTERS] = ("SELECT coalesce(sum(parked AND next_at >= 0), 0), count(*) FROM _leat_deliveries"
                 " INDEXED BY _leat_deliveries_parked WHERE parked_id NOT NULL AND sink = ?1"),
    [MARKED] = ("SELECT min(seq), max(seq) FROM _leat_deliveries INDEXED BY _leat_deliveries_parked"
                " WHERE parked_id NOT NULL AND sink = ?1 AND next_at < 0"),
    [HAS_KIND] = "SELECT 1 FROM _leat_sinks WHERE name = ?1 AND kind = ?2",
    [COPY] = ("INSERT OR FAIL INTO _leat_deliveries (" COLUMNS ") SELECT " COLUMNS
              " FROM _leat_deliveries WHERE seq = ?1"),
    [KEYS] = ("SELECT seq, sink, key, id FROM _leat_deliveries WHERE seq BETWEEN ?1 AND ?2"
              " AND key NOT NULL AND NOT mirror ORDER BY seq"),
};

struct delivery_sql {
    struct db_stmt *statements[N_STATEMENTS];
    // The queue has no index of keys, so one scan at the commit serves all calls of `requeue`.
    struct hashmap requeued; // by sink and key: the first `seq` to move
    int64_t requeued_from;   // the lowest of them; 0: there is none
    struct arena arena;
    struct buf name;
};

static struct jobfile *file_of(struct delivery_store *s)
{
    return container_of(s, struct jobfile, deliveries);
}

void deliveries_forget(struct jobfile *jf)
{
    struct delivery_sql *sql = jf->delivery_sql;

    if (sql == NULL || sql->requeued_from == 0)
        return;
    hashmap_deinit(&sql->requeued);
    arena_deinit(&sql->arena);
    buf_deinit(&sql->name);
    sql->requeued_from = 0;
}

void deliveries_unload(struct jobfile *jf)
{
    deliveries_forget(jf);
    for (int i = 0; jf->delivery_sql != NULL && i < N_STATEMENTS; i++)
        db_stmt_free(jf->delivery_sql->statements[i]);
    heap_free(jf->delivery_sql);
    jf->delivery_sql = NULL;
}

static int prepare(struct delivery_store *s, enum statement which, struct db_stmt **out,
                   struct err *e)
{
    struct jobfile *jf = file_of(s);
    int rc = 0;

    if (jf->delivery_sql == NULL)
        jf->delivery_sql = heap_zalloc(sizeof *jf->delivery_sql);

    struct db_stmt **slot = &jf->delivery_sql->statements[which];
    if (*slot == NULL)
        rc = db_prepare(jf->db, texts[which], slot, e);
    *out = *slot;
    return rc;
}

// Binds the arguments and steps once. Returns 1 if there is a row; the caller then resets *out.
static int first_row(struct delivery_store *s, enum statement which, const struct db_arg *args,
                     struct db_stmt **out, struct err *e)
{
    int rc = prepare(s, which, out, e);

    if (rc != 0)
        return rc;
    db_bind_args(*out, args);
    return db_next(*out, e);
}

static int change(struct delivery_store *s, enum statement which, const struct db_arg *args,
                  struct err *e)
{
    struct db_stmt *statement;
    int rc = jf_inside(file_of(s), e);

    return rc != 0 ? rc : jf_error(file_of(s), first_row(s, which, args, &statement, e), e);
}

// --- sinks ---

static struct db_arg kind_name(enum sink_kind kind)
{
    return db_str(kind == SINK_POSTGRES ? "postgres" : "http");
}

static int has_kind(struct delivery_store *s, struct bytes sink, enum sink_kind kind, struct err *e)
{
    struct db_stmt *row;
    int rc = first_row(s, HAS_KIND, DB_ARGS(db_text(sink), kind_name(kind)), &row, e);

    if (rc == 1)
        db_reset(row);
    return rc;
}

static int declare(struct delivery_store *s, struct bytes sink, enum sink_kind kind, struct err *e)
{
    return change(s, DECLARE, DB_ARGS(db_text(sink), kind_name(kind)), e);
}

static int count(struct delivery_store *s, struct bytes sink, int64_t n, int64_t bytes,
                 struct err *e)
{
    return change(s, COUNT, DB_ARGS(db_text(sink), db_int(n), db_int(bytes)), e);
}

static int note_error(struct delivery_store *s, struct bytes sink, const char *text, bool pauses,
                      struct err *e)
{
    return change(s, NOTE_ERROR,
                  DB_ARGS(db_text(sink), db_str(text), db_int(file_of(s)->now), db_int(pauses)), e);
}

static int reused_offsets(struct delivery_store *s, struct buf *out, struct err *e)
{
    return reused_offsets_read(file_of(s)->db, out, e);
}

static int last_seq(struct delivery_store *s, int64_t *seq, struct err *e)
{
    struct db_stmt *row;
    int rc = first_row(s, LAST_SEQ, NULL, &row, e);

    if (rc != 1)
        return rc;
    *seq = db_column_int(row, 0);
    db_reset(row);
    return 0;
}

static void copy_text(char out[ERR_TEXT_MAX], struct bytes text)
{
    snprintf(out, ERR_TEXT_MAX, "%.*s", (int)text.n, text.n > 0 ? (const char *)text.p : "");
}

static int load_oldest(struct delivery_store *s, struct bytes sink, struct sink_row *out,
                       struct err *e)
{
    struct db_stmt *row;

    out->oldest_at = 0;
    if (out->queued == 0)
        return last_seq(s, &out->oldest_seq, e);

    int rc = first_row(s, OLDEST, DB_ARGS(db_text(sink), db_int(out->oldest_seq)), &row, e);
    if (rc != 1)
        return rc;
    out->oldest_seq = db_column_int(row, 0);
    out->oldest_at = db_column_int(row, 1);
    db_reset(row);
    return 0;
}

static int load(struct delivery_store *s, struct bytes sink, bool letters, struct sink_row *out,
                struct err *e)
{
    struct db_stmt *row;
    int rc = first_row(s, LOAD, DB_ARGS(db_text(sink)), &row, e);

    if (rc != 1)
        return rc;
    out->queued = db_column_int(row, 0);
    out->bytes = db_column_int(row, 1);
    copy_text(out->paused, db_column_text(row, 2));
    copy_text(out->last_error, db_column_text(row, 3));
    out->last_error_at = db_column_int(row, 4);
    db_reset(row);
    rc = load_oldest(s, sink, out, e);
    if (rc == 0 && letters)
        rc = first_row(s, LETTERS, DB_ARGS(db_text(sink)), &row, e);
    if (rc != 1)
        return rc;
    out->parked = db_column_int(row, 0);
    out->retrying = db_column_int(row, 1) - out->parked;
    db_reset(row);
    return 0;
}

// --- deliveries ---

static int add(struct delivery_store *s, struct delivery *d, struct err *e)
{
    int rc =
        change(s, ADD,
               DB_ARGS(db_text(d->sink), db_str(d->id), db_blob(d->key), db_text(d->target),
                       db_text(d->options), db_text(d->reply), db_int(d->batch), db_int(d->mirror),
                       db_text(d->topic), db_int(d->partition), db_int(d->offset), db_int(d->time),
                       db_int(d->queued_at), db_int(d->attempts), db_int(d->next_at),
                       db_int(d->parked_id), db_int(d->parked), db_blob(d->body)),
               e);

    d->seq = db_last_rowid(file_of(s)->db);
    return rc;
}

static int add_group(struct delivery_store *s, const struct delivery *const *group, struct err *e)
{
    struct db_stmt *rows;
    int n = 0, rc = jf_inside(file_of(s), e);

    if (rc == 0)
        rc = jf_error(file_of(s), prepare(s, ADD_GROUP, &rows, e), e);
    if (rc != 0)
        return rc;
    for (int i = 0; i < DELIVERY_GROUP; i++) {
        const struct delivery *d = group[i];

        ASSERT(!d->mirror && d->attempts == 0 && d->parked_id == 0);
        db_bind_text(rows, ++n, d->sink);
        db_bind_str(rows, ++n, d->id);
        db_bind_blob(rows, ++n, d->key);
        db_bind_text(rows, ++n, d->target);
        db_bind_text(rows, ++n, d->options);
        db_bind_text(rows, ++n, d->reply);
        db_bind_int(rows, ++n, d->batch);
        db_bind_text(rows, ++n, d->topic);
        db_bind_int(rows, ++n, d->partition);
        db_bind_int(rows, ++n, d->offset);
        db_bind_int(rows, ++n, d->time);
        db_bind_int(rows, ++n, d->queued_at);
        db_bind_blob(rows, ++n, d->body);
    }
    ASSERT(n == db_bind_count(rows));
    return jf_error(file_of(s), db_run(rows, e), e);
}

static int update(struct delivery_store *s, const struct delivery *d, struct err *e)
{
    return change(s, UPDATE,
                  DB_ARGS(db_int(d->seq), db_str(d->id), db_blob(d->body), db_int(d->attempts),
                          db_int(d->next_at), db_int(d->parked_id), db_int(d->parked),
                          db_text(d->target), db_text(d->options), db_text(d->reply),
                          db_int(d->batch)),
                  e);
}

static int remove_row(struct delivery_store *s, const struct delivery *d, struct err *e)
{
    int rc = change(s, REMOVE, DB_ARGS(db_int(d->seq), db_str(d->id)), e);

    return rc != 0 ? rc : db_changes(file_of(s)->db) > 0;
}

static struct delivery read_row(struct db_stmt *row)
{
    struct bytes id = db_column_text(row, 2);
    struct delivery d = {.seq = db_column_int(row, 0),
                         .sink = db_column_text(row, 1),
                         .key = db_column_blob(row, 3),
                         .target = db_column_text(row, 4),
                         .options = db_column_text(row, 5),
                         .reply = db_column_text(row, 6),
                         .batch = (int32_t)db_column_int(row, 7),
                         .mirror = db_column_int(row, 8) != 0,
                         .topic = db_column_text(row, 9),
                         .partition = (int32_t)db_column_int(row, 10),
                         .offset = db_column_int(row, 11),
                         .time = db_column_int(row, 12),
                         .queued_at = db_column_int(row, 13),
                         .attempts = (int32_t)db_column_int(row, 14),
                         .next_at = db_column_int(row, 15),
                         .parked_id = db_column_int(row, 16),
                         .parked = db_column_int(row, 17) != 0,
                         .body = db_column_blob(row, 18)};

    if (id.n > 0)
        memcpy(d.id, id.p, id.n < sizeof d.id ? id.n : sizeof d.id - 1);
    return d;
}

static int copy_row(int rc, struct db_stmt *row, struct arena *a, struct delivery *out)
{
    struct bytes *fields[] = {&out->sink, &out->key,   &out->target, &out->options,
                              &out->body, &out->reply, &out->topic};

    if (rc != 1)
        return rc;
    *out = read_row(row);
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (!bytes_is_null(*fields[i]))
            *fields[i] = arena_copy(a, *fields[i]);
    db_reset(row);
    return 1;
}

static int get(struct delivery_store *s, int64_t seq, struct arena *a, struct delivery *out,
               struct err *e)
{
    struct db_stmt *row;
    int rc = first_row(s, GET, DB_ARGS(db_int(seq)), &row, e);

    return copy_row(rc, row, a, out);
}

static int get_parked(struct delivery_store *s, int64_t parked_id, struct arena *a,
                      struct delivery *out, struct err *e)
{
    struct db_stmt *row;
    int rc = first_row(s, GET_PARKED, DB_ARGS(db_int(parked_id)), &row, e);

    return copy_row(rc, row, a, out);
}

static int scan(struct delivery_store *s, struct delivery_range range,
                int (*each)(void *arg, const struct delivery *d), void *arg, struct err *e)
{
    struct db_stmt *row;
    int rc = first_row(
        s, SCAN, DB_ARGS(db_int(range.after), db_int(range.through), db_text(range.sink)), &row, e);

    for (; rc == 1; rc = db_next(row, e)) {
        struct delivery d = read_row(row);
        int result = each(arg, &d);

        if (result != 0) {
            db_reset(row);
            return result;
        }
    }
    return rc;
}

static int find_marked(struct delivery_store *s, struct delivery_range *range, struct err *e)
{
    struct db_stmt *row;
    int rc = first_row(s, MARKED, DB_ARGS(db_text(range->sink)), &row, e);

    if (rc != 1)
        return rc;
    range->after = db_column_int(row, 0) - 1;
    range->through = db_column_int(row, 1);
    db_reset(row);
    return range->through > 0;
}

static int move_to_end(struct delivery_store *s, int64_t seq, const char *id, struct err *e)
{
    int rc = change(s, COPY, DB_ARGS(db_int(seq)), e);

    return rc != 0 ? rc : change(s, REMOVE, DB_ARGS(db_int(seq), db_str(id)), e);
}

static struct bytes key_name(struct delivery_sql *sql, struct bytes sink, struct bytes key)
{
    buf_clear(&sql->name);
    buf_append_bytes(&sql->name, sink);
    buf_append_byte(&sql->name, 0);
    buf_append_bytes(&sql->name, key);
    return buf_bytes(&sql->name);
}

static int requeue(struct delivery_store *s, const struct delivery *d, struct err *e)
{
    int rc = has_kind(s, d->sink, SINK_POSTGRES, e);
    struct delivery_sql *sql = file_of(s)->delivery_sql;

    if (rc != 1)
        return jf_error(file_of(s), rc, e);
    if (d->mirror || bytes_is_null(d->key)) // nothing is queued behind it
        return move_to_end(s, d->seq, d->id, e);
    if (sql->requeued_from == 0) {
        hashmap_init(&sql->requeued, random_entropy_u64());
        sql->requeued_from = d->seq;
    }

    int64_t *first = arena_alloc(&sql->arena, sizeof *first);
    const int64_t *other = hashmap_put(&sql->requeued, key_name(sql, d->sink, d->key), first);

    *first = other != NULL ? min_i64(*other, d->seq) : d->seq;
    sql->requeued_from = min_i64(sql->requeued_from, d->seq);
    return 0;
}

int deliveries_flush(struct jobfile *jf, struct err *e)
{
    struct delivery_sql *sql = jf->delivery_sql;
    struct db_stmt *row = NULL;
    int64_t last = 0;

    if (sql == NULL || sql->requeued_from == 0)
        return 0;

    int rc = last_seq(&jf->deliveries, &last, e);
    if (rc == 0)
        rc = first_row(&jf->deliveries, KEYS, DB_ARGS(db_int(sql->requeued_from), db_int(last)),
                       &row, e);
    for (; rc == 1; rc = db_next(row, e)) {
        int64_t seq = db_column_int(row, 0);
        const int64_t *first = hashmap_get(
            &sql->requeued, key_name(sql, db_column_text(row, 1), db_column_blob(row, 2)));

        if (first == NULL || seq < *first)
            continue;
        rc = move_to_end(&jf->deliveries, seq, (const char *)db_column_text(row, 3).p, e);
        if (rc != 0) {
            db_reset(row);
            break;
        }
    }
    deliveries_forget(jf);
    return rc;
}

const struct delivery_store_ops jobfile_delivery_ops = {
    .declare = declare,
    .count = count,
    .note_error = note_error,
    .load = load,
    .last_seq = last_seq,
    .reused_offsets = reused_offsets,
    .add = add,
    .add_group = add_group,
    .update = update,
    .remove = remove_row,
    .get = get,
    .get_parked = get_parked,
    .scan = scan,
    .has_kind = has_kind,
    .find_marked = find_marked,
    .requeue = requeue,
    .open_feed = job_feed_open,
    .act = sink_actions_apply,
    .backfills = &jobfile_backfills,
};
