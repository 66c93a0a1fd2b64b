// SPDX-License-Identifier: Apache-2.0
//
// The spool is a durable queue in SQLite. It is needed because PostgreSQL delivers each transaction
// once, while a job reads by offset and rereads after a failed batch. Its tables are:
//
//   notes     named strings: which server, which slot, up to which LSN or snapshot
//   lanes     one row per stream (source): its id, its end, and how far it is trimmed
//   records   `at` is the stream's number in the upper 16 bits and the offset in the lower 48
//   latest    for each key of a CDC table, the `at` of its newest record
//
// A record `replaces` the previous one of its key, so compaction needs no search by key. The keys
// in `latest` are text and come first, because SQLite has a faster comparison for that case.
//
// Within a transaction, a row of `records` with the negated `at` marks a record for spool_keep.
//
// Records and their PostgreSQL position are written in one SQLite transaction, so a crash leaves
// both or neither. The transaction may be larger than memory, since SQLite spills it to its WAL.
//
// Once the job has committed records, they are trimmed. An outbox's records are deleted. A CDC
// table's records are compacted by key, so that a reader can always rebuild the whole table. Old
// tombstones are purged once every version of the job has read them.
//
// Headers are stored as name, value, name, value; each is a 32-bit length (-1: null) and the bytes.
// The header that lists a table's binary columns is not stored with each record. The note "binary
// fields N" has a line "OFFSET VALUE" for each change of that list in stream N. The notes "decimal
// fields N" and "time fields N" have the same for numeric and money columns, and for timestamps.
#include "runtime/connect/postgres/change_spool.h"

#include <stdlib.h>

#include "runtime/base/endian.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/db/db_housekeeping.h"
#include "runtime/record/batch.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/json_put.h"

enum {
    OFFSET_BITS = 48,
    RECORD_OVERHEAD = 32,
    PURGE_ROWS = 10000,
    // Leaves room in a batch for the records before it.
    // Limit RECORD_BYTES_MAX (Connectors, bytes): Size of a captured PostgreSQL row as JSON. A
    // larger row is parked, until a smaller version of it replaces the parked one.
    RECORD_BYTES_MAX = BATCH_BYTES_MAX_HARD - 2 * 1024 * 1024,
    CACHE_BYTES = 8 * 1024 * 1024,
    CHECKPOINT_BYTES = 4 * 1024 * 1024,
};

#define CREATE_LATEST                                                                              \
    "CREATE TABLE latest (key TEXT, lane INTEGER, at INTEGER, PRIMARY KEY (key, lane))"            \
    " WITHOUT ROWID;"

static const char schema[] =
    "BEGIN; CREATE TABLE notes (name TEXT PRIMARY KEY, text TEXT NOT NULL) WITHOUT ROWID;"
    "CREATE TABLE lanes (number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, id BLOB NOT NULL,"
    " next INTEGER DEFAULT 1, trimmed INTEGER DEFAULT 1, bytes INTEGER DEFAULT 0);"
    "CREATE TABLE records (at INTEGER PRIMARY KEY, replaces INTEGER, bytes INTEGER, time INTEGER,"
    " handle TEXT, key BLOB, headers BLOB, value BLOB);" CREATE_LATEST
    "PRAGMA user_version = 3; COMMIT";

// Format 2 has the tables of format 1. A release that knows only format 1 would ignore its further
// notes and baseline streams, and deliver rows, columns and encodings that the job does not expect.
static const char migration_from_1[] =
    "BEGIN; INSERT OR REPLACE INTO notes VALUES ('" SPOOL_NOTE_BYTES_FROM "', '0');"
    "PRAGMA user_version = 2; COMMIT";

// Format 2 has the stream's number in place of `replaces`, and an index on that and the key. The
// number can stay in records that replace none, since it is the `at` of no record.
static const char migration_from_2[] =
    "BEGIN;" CREATE_LATEST
    "INSERT INTO latest SELECT CAST(key AS TEXT), keyed_lane, max(at) FROM records"
    " WHERE keyed_lane IS NOT NULL GROUP BY keyed_lane, key;"
    "CREATE TABLE replaced (at INTEGER PRIMARY KEY, previous INTEGER NOT NULL);"
    "INSERT OR IGNORE INTO replaced SELECT at, (SELECT max(o.at) FROM records o"
    "  WHERE o.keyed_lane = r.keyed_lane AND o.key = r.key AND o.at < r.at)"
    " FROM lanes JOIN records r ON at >= (number << 48) + trimmed AND at < (number << 48) + next;"
    "DROP INDEX by_key; ALTER TABLE records RENAME COLUMN keyed_lane TO replaces;"
    "UPDATE records SET replaces = (SELECT previous FROM replaced WHERE at = records.at)"
    " WHERE at IN (SELECT at FROM replaced);"
    "DROP TABLE replaced; PRAGMA user_version = 3; COMMIT";

// Prepared statements. Those from STREAM_ADD on are for writers only.
enum statement {
    NOTE,
    STREAM,
    LATEST,
    NEWEST_ROW,
    LIVE_KEYS,
    FUTURE,
    HANDLES,
    SIZE,
    READ,
    STREAM_ADD,
    STREAM_PUT,
    NOTE_PUT,
    APPEND,
    KEY_ADD,
    KEY_MOVE,
    KEY_REMOVE,
    REDATE,
    FORGET,
    TRIM,
    COMPACT,
    KEEP,
    REWRITE,
    STATEMENTS
};

#define IN_RANGE " WHERE at >= ?1 AND at < ?2"
#define UNKEPT " AND NOT EXISTS (SELECT 1 FROM records k WHERE k.at = -r.at)"
#define IS_LATEST                                                                                  \
    " AND at = (SELECT at FROM latest WHERE key = CAST(r.key AS TEXT) AND lane = r.at >> 48)"

static const char *const texts[STATEMENTS] = {
    [NOTE] = "SELECT text FROM notes WHERE name = ?1",
    [STREAM] = "SELECT number, id, next, trimmed, bytes FROM lanes WHERE name = ?1",
    [LATEST] =
        "SELECT value, at FROM latest n JOIN records USING (at) WHERE n.key = ?1 AND lane = ?2",
    [NEWEST_ROW] = "SELECT value FROM records r" IN_RANGE " AND value IS NOT NULL" IS_LATEST
                   " ORDER BY at DESC",
    [LIVE_KEYS] = "SELECT key, at FROM records r" IN_RANGE " AND value IS NOT NULL" UNKEPT IS_LATEST
                  " ORDER BY at",
    [FUTURE] =
        "SELECT key, value FROM records r" IN_RANGE " AND time > ?3" IS_LATEST " ORDER BY at",
    [HANDLES] = "SELECT group_concat(handle) FROM records" IN_RANGE,
    [SIZE] = "SELECT sum(bytes) FROM records" IN_RANGE,
    [READ] = "SELECT at, time, key, headers, value FROM records" IN_RANGE " ORDER BY at",
    [STREAM_ADD] = "INSERT OR IGNORE INTO lanes (name, id) VALUES (?1, ?2)",
    [STREAM_PUT] = "UPDATE lanes SET next = ?2, trimmed = ?3, bytes = ?4 WHERE number = ?1",
    [NOTE_PUT] = "INSERT INTO notes VALUES (?1, ?2) ON CONFLICT DO UPDATE SET text = ?2",
    [APPEND] = "INSERT INTO records VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
    [KEY_ADD] = "INSERT OR IGNORE INTO latest VALUES (?1, ?2, ?3)",
    [KEY_MOVE] = "UPDATE latest SET at = ?3 WHERE key = ?1 AND lane = ?2",
    [KEY_REMOVE] = "DELETE FROM latest WHERE lane = ?1 >> 48 AND at = ?1"
                   " AND key = (SELECT CAST(key AS TEXT) FROM records WHERE at = ?1)",
    [REDATE] = "UPDATE records SET time = ?3" IN_RANGE " AND time > ?3",
    [FORGET] = "UPDATE records SET handle = NULL" IN_RANGE " AND handle IS NOT NULL",
    [TRIM] = "DELETE FROM records" IN_RANGE,
    [COMPACT] = "DELETE FROM records WHERE at IN (SELECT replaces FROM records" IN_RANGE
                " AND replaces IS NOT NULL)",
    [KEEP] = "INSERT OR IGNORE INTO records (at) VALUES (-?1)",
    [REWRITE] = "UPDATE records SET value = ?2 WHERE at = ?1",
};

struct spool {
    struct db *db;
    struct db_stmt *stmts[STATEMENTS];
    struct spool_stream *streams; // linked list of the streams whose offsets spool_commit stores
    struct buf packed;            // headers of the record being appended
    struct header headers[RECORD_HEADERS_MAX]; // headers of the record being read
    struct batch_builder batch;
};

static int check_format(struct spool *s, struct err *e)
{
    int64_t format = 0;
    int rc = db_query_int(s->db, "PRAGMA user_version", &format, e);

    if (rc == 0 && format > VERSION_OF(SPOOL))
        return err_set(e, LEAT_EUNSUPPORTED, "it was written by a newer version of leat");
    if (rc != 0 || format == VERSION_OF(SPOOL))
        return rc;
    if (format == 0)
        return db_exec(s->db, schema, e);
    rc = format == 1 ? db_exec(s->db, migration_from_1, e) : 0;
    return rc == 0 ? db_exec(s->db, migration_from_2, e) : rc;
}

int spool_open(struct spool **out, const char *path, bool writer, struct err *e)
{
    struct db_options writing = {
        .mode = DB_WRITER, .create = true, .can_shrink = true, .cache_bytes = CACHE_BYTES};
    struct db_options reading = {.mode = DB_READER};
    struct spool *s = heap_zalloc(sizeof *s);
    int rc = db_open(&s->db, path, writer ? &writing : &reading, e);

    batch_builder_init(&s->batch);
    if (rc == 0) {
        db_set_policy(s->db, NULL);
        rc = writer ? check_format(s, e) : 0;
    }
    for (int i = 0; i < (writer ? STATEMENTS : STREAM_ADD) && rc == 0; i++)
        rc = db_prepare(s->db, texts[i], &s->stmts[i], e);
    *out = rc == 0 ? s : NULL;
    if (rc == 0)
        return 0;
    spool_close(s);
    return err_wrap(e, rc, SPOOL_FILE);
}

void spool_close(struct spool *s)
{
    if (s == NULL)
        return;
    for (int i = 0; i < STATEMENTS; i++)
        db_stmt_free(s->stmts[i]);
    db_close(s->db);
    buf_deinit(&s->packed);
    batch_builder_deinit(&s->batch);
    heap_free(s);
}

static int begin(struct spool *s, struct err *e)
{
    return db_in_transaction(s->db) ? 0 : db_begin(s->db, e);
}

static int change(struct spool *s, struct db_stmt *statement, struct err *e)
{
    int rc = begin(s, e);

    if (rc == 0)
        rc = db_run(statement, e);
    return rc != 0 ? err_wrap(e, rc, SPOOL_FILE) : 0;
}

int spool_find(struct spool *s, const char *name, bool keyed, struct spool_stream *out,
               struct err *e)
{
    struct db_stmt *query = s->stmts[STREAM];

    db_bind_str(query, 1, name);
    int rc = db_next(query, e);
    if (rc <= 0)
        return rc < 0 ? rc : err_set(e, LEAT_ENOTFOUND, SPOOL_FILE " has no %s yet", name);
    if (db_column_blob(query, 1).n != sizeof out->id.b)
        return err_set(e, LEAT_ECORRUPT, SPOOL_FILE ": %s has no id", name);
    *out = (struct spool_stream){.spool = s,
                                 .number = db_column_int(query, 0),
                                 .keyed = keyed,
                                 .end = db_column_int(query, 2),
                                 .trimmed = db_column_int(query, 3),
                                 .bytes = db_column_int(query, 4)};
    memcpy(out->id.b, db_column_blob(query, 1).p, sizeof out->id.b);
    db_reset(query);
    return 0;
}

int spool_stream(struct spool *s, const char *name, bool keyed, struct spool_stream *out,
                 struct err *e)
{
    struct uuid id = uuid_random();

    db_bind_str(s->stmts[STREAM_ADD], 1, name);
    db_bind_blob(s->stmts[STREAM_ADD], 2, bytes_of(id.b, sizeof id.b));
    int rc = change(s, s->stmts[STREAM_ADD], e);
    if (rc != 0 || (rc = spool_find(s, name, keyed, out, e)) != 0)
        return rc;
    out->next = s->streams;
    s->streams = out;
    return 0;
}

int spool_commit(struct spool *s, struct err *e)
{
    struct db_stmt *put = s->stmts[STREAM_PUT];
    int rc = begin(s, e);

    for (const struct spool_stream *l = s->streams; l != NULL && rc == 0; l = l->next) {
        db_bind_int(put, 1, l->number);
        db_bind_int(put, 2, l->end);
        db_bind_int(put, 3, l->trimmed);
        db_bind_int(put, 4, l->bytes);
        rc = db_run(put, e);
    }
    if (rc == 0)
        rc = db_commit(s->db, e);
    if (rc == 0 && !db_in_place(s->db))
        rc = err_set(e, LEAT_ENOTFOUND, "the file has been moved or deleted");
    if (rc == 0)
        rc = db_checkpoint(s->db, CHECKPOINT_BYTES, e);
    return rc != 0 ? err_wrap(e, rc, SPOOL_FILE) : 0;
}

void spool_rollback(struct spool *s)
{
    db_rollback(s->db);
    s->streams = NULL;
}

int spool_note(struct spool *s, const char *name, struct arena *a, const char **out, struct err *e)
{
    db_bind_str(s->stmts[NOTE], 1, name);
    int rc = db_next(s->stmts[NOTE], e);
    *out = rc == 1 ? arena_printf(a, "%.*s", BYTES_FMT(db_column_text(s->stmts[NOTE], 0))) : "";
    db_reset(s->stmts[NOTE]);
    return rc < 0 ? rc : 0;
}

int spool_put_note(struct spool *s, const char *name, const char *text, struct err *e)
{
    db_bind_str(s->stmts[NOTE_PUT], 1, name);
    db_bind_str(s->stmts[NOTE_PUT], 2, text);
    return change(s, s->stmts[NOTE_PUT], e);
}

// --- writing records ---

static int64_t at(const struct spool_stream *l, int64_t offset)
{
    return (l->number << OFFSET_BITS) + offset;
}

static struct db_stmt *ranged(const struct spool_stream *l, enum statement which, int64_t from,
                              int64_t to)
{
    struct db_stmt *s = l->spool->stmts[which];

    db_bind_int(s, 1, at(l, from));
    db_bind_int(s, 2, at(l, to));
    return s;
}

static void pack(struct buf *out, struct bytes b)
{
    buf_append_be32(out, bytes_is_null(b) ? UINT32_MAX : (uint32_t)b.n);
    buf_append_bytes(out, b);
}

static struct db_stmt *by_key(const struct spool_stream *l, enum statement which, struct bytes key)
{
    struct db_stmt *s = l->spool->stmts[which];

    ASSERT(l->keyed && !bytes_is_null(key));
    db_bind_text(s, 1, key);
    db_bind_int(s, 2, l->number);
    if (which != LATEST)
        db_bind_int(s, 3, at(l, l->end));
    return s;
}

// Appends a record that replaces the one at the offset `replaced`, or none if that is 0.
static int insert(struct spool_stream *l, int64_t replaced, int64_t time_ms,
                  const struct row_record *r, struct bytes handle, struct err *e)
{
    struct db_stmt *s = l->spool->stmts[APPEND];
    struct buf *packed = &l->spool->packed;

    buf_clear(packed);
    for (size_t i = 0; i < r->n_headers; i++) {
        pack(packed, r->headers[i].name);
        pack(packed, r->headers[i].value);
    }
    int64_t bytes = (int64_t)(RECORD_OVERHEAD + handle.n + r->key.n + packed->n + r->value.n);
    db_bind_int(s, 1, at(l, l->end));
    if (replaced != 0)
        db_bind_int(s, 2, at(l, replaced));
    else
        db_bind_null(s, 2);
    db_bind_int(s, 3, bytes);
    db_bind_int(s, 4, time_ms);
    db_bind_text(s, 5, handle);
    db_bind_blob(s, 6, r->key);
    db_bind_blob(s, 7, buf_bytes(packed));
    db_bind_blob(s, 8, r->value);
    l->end++;
    l->bytes += bytes;
    return change(l->spool, s, e);
}

int spool_replace(struct spool_stream *l, int64_t offset, int64_t time_ms,
                  const struct row_record *r, struct err *e)
{
    int rc = change(l->spool, by_key(l, KEY_MOVE, r->key), e);

    ASSERT(offset > 0 && offset < l->end);
    return rc == 0 ? insert(l, offset, time_ms, r, BYTES_NULL, e) : rc;
}

int spool_append(struct spool_stream *l, int64_t time_ms, const struct row_record *r,
                 struct bytes handle, struct err *e)
{
    int rc = l->keyed ? change(l->spool, by_key(l, KEY_ADD, r->key), e) : 0;

    if (rc != 0)
        return rc;
    if (!l->keyed || db_changes(l->spool->db) > 0)
        return insert(l, 0, time_ms, r, handle, e);
    struct db_stmt *s = by_key(l, LATEST, r->key);
    rc = db_next(s, e);
    if (rc != 1)
        return rc < 0 ? rc : err_set(e, LEAT_ECORRUPT, SPOOL_FILE ": a key has lost its record");
    int64_t replaced = db_column_int(s, 1) - at(l, 0);
    db_reset(s);
    return spool_replace(l, replaced, time_ms, r, e);
}

int spool_latest(struct spool_stream *l, struct bytes key, struct arena *a, struct spool_row *out,
                 struct err *e)
{
    struct db_stmt *s = by_key(l, LATEST, key);
    int rc = db_next(s, e);

    if (rc == 1 && db_column_type(s, 0) == DB_NULL)
        rc = 0;
    if (rc == 1)
        *out =
            (struct spool_row){db_column_int(s, 1) - at(l, 0), arena_copy(a, db_column_blob(s, 0))};
    db_reset(s);
    return rc;
}

int spool_key_offset(struct spool_stream *l, struct bytes key, int64_t *offset, struct err *e)
{
    struct db_stmt *s = by_key(l, LATEST, key);
    int rc = db_next(s, e);

    *offset = rc == 1 ? db_column_int(s, 1) - at(l, 0) : 0;
    db_reset(s);
    return rc < 0 ? rc : 0;
}

int spool_first(struct spool_stream *l, int64_t from, struct arena *a, struct bytes *key,
                struct spool_row *out, struct err *e)
{
    struct db_stmt *s = ranged(l, READ, from, l->end);
    int rc = db_next(s, e);

    if (rc == 1) {
        *key = arena_copy(a, db_column_blob(s, 2));
        *out =
            (struct spool_row){db_column_int(s, 0) - at(l, 0), arena_copy(a, db_column_blob(s, 4))};
    }
    db_reset(s);
    return rc;
}

int spool_newest_row(struct spool_stream *l, struct arena *a, struct bytes *value, struct err *e)
{
    struct db_stmt *s = ranged(l, NEWEST_ROW, 1, l->end);
    int rc = db_next(s, e);

    if (rc == 1)
        *value = arena_copy(a, db_column_blob(s, 0));
    db_reset(s);
    return rc;
}

int spool_has_row(struct spool *s, const char *name, spool_match_cb *matches, void *arg,
                  struct err *e)
{
    struct db_stmt *query = s->stmts[STREAM];
    struct spool_stream l = {.spool = s};

    db_bind_str(query, 1, name);
    int rc = db_next(query, e);
    if (rc != 1)
        return rc;
    l.number = db_column_int(query, 0);
    struct db_stmt *rows = ranged(&l, NEWEST_ROW, 1, db_column_int(query, 2));
    do
        rc = db_next(rows, e);
    while (rc == 1 && !matches(arg, db_column_blob(rows, 0)));
    db_reset(rows);
    db_reset(query);
    return rc;
}

static const char *fields_note(const struct spool_stream *l, enum field_list list, struct arena *a)
{
    static const char *const names[FIELD_LISTS] = {"binary", "decimal", "time"};

    return arena_printf(a, "%s fields %lld", names[list], (long long)l->number);
}

// Skips the lines of a note on fields that apply up to `offset`, and updates *names.
static void follow_fields_note(const char **lines, int64_t offset, struct bytes *names)
{
    char *rest;

    while (**lines != 0 && strtoll(*lines, &rest, 10) <= offset) {
        rest += *rest == ' ';
        *names = bytes_of(rest, strcspn(rest, "\n"));
        *lines = rest + names->n + (rest[names->n] != 0);
    }
}

int spool_fields(struct spool_stream *l, enum field_list list, int64_t offset, struct arena *a,
                 struct bytes *names, struct err *e)
{
    const char *lines;
    int rc = spool_note(l->spool, fields_note(l, list, a), a, &lines, e);

    *names = BYTES_NULL;
    follow_fields_note(&lines, offset, names);
    return rc;
}

int spool_set_fields(struct spool_stream *l, enum field_list list, const char *names,
                     struct arena *a, struct err *e)
{
    struct bytes last = BYTES_NULL;
    const char *note, *lines;
    int rc = spool_note(l->spool, fields_note(l, list, a), a, &note, e);

    lines = note;
    follow_fields_note(&lines, INT64_MAX, &last);
    if (rc != 0 || (note[0] != 0 && bytes_eq_str(last, names)))
        return rc;
    int64_t from = note[0] != 0 ? l->end : 1;
    return spool_put_note(l->spool, fields_note(l, list, a),
                          arena_printf(a, "%s%lld %s\n", note, (long long)from, names), e);
}

int spool_keep(struct spool_stream *l, int64_t offset, struct err *e)
{
    db_bind_int(l->spool->stmts[KEEP], 1, at(l, offset));
    int rc = change(l->spool, l->spool->stmts[KEEP], e);
    return rc != 0 ? rc : db_changes(l->spool->db) > 0;
}

int spool_delete_older(struct spool_stream *l, int64_t offset, struct spool_stream *to,
                       int64_t time_ms, struct err *e)
{
    struct db_stmt *s = ranged(l, LIVE_KEYS, 1, offset), *unmark = l->spool->stmts[TRIM];
    int rc = begin(l->spool, e);

    ASSERT(l->keyed && offset <= l->end);
    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        struct row_record tombstone = {.key = db_column_blob(s, 0)};
        int64_t found = db_column_int(s, 1) - at(l, 0);

        rc = to == l ? spool_replace(l, found, time_ms, &tombstone, e)
                     : spool_append(to, time_ms, &tombstone, BYTES_NULL, e);
        if (rc == 0 && to != l)
            rc = spool_remove(l, found, e);
    }
    db_reset(s);
    db_bind_int(unmark, 1, -at(l, l->end));
    db_bind_int(unmark, 2, -at(l, 0));
    return rc == 0 ? change(l->spool, unmark, e) : rc;
}

int spool_remove(struct spool_stream *l, int64_t offset, struct err *e)
{
    db_bind_int(l->spool->stmts[KEY_REMOVE], 1, at(l, offset));
    int rc = change(l->spool, l->spool->stmts[KEY_REMOVE], e);
    return rc == 0 ? change(l->spool, ranged(l, TRIM, offset, offset + 1), e) : rc;
}

int spool_redate(struct spool_stream *l, int64_t time_ms, struct err *e)
{
    struct db_stmt *future = ranged(l, FUTURE, 1, l->end), *redate = ranged(l, REDATE, 1, l->end);
    int rc = begin(l->spool, e);

    db_bind_int(future, 3, time_ms);
    db_bind_int(redate, 3, time_ms);
    while (rc == 0 && l->keyed && (rc = db_next(future, e)) == 1) {
        struct row_record r = {.key = db_column_blob(future, 0),
                               .value = db_column_blob(future, 1)};

        rc = spool_append(l, time_ms, &r, BYTES_NULL, e);
    }
    db_reset(future);
    return rc == 0 ? change(l->spool, redate, e) : rc;
}

// --- erasing ---

int spool_rewrite(struct spool_stream *l, spool_rewrite_cb *rewrite, void *arg, struct err *e)
{
    struct db_stmt *put = l->spool->stmts[REWRITE];
    struct arena a;
    int rc = 0;

    arena_init(&a);
    for (int64_t offset = 1; rc == 0; offset++) {
        struct db_stmt *s = ranged(l, READ, offset, l->end);

        rc = db_next(s, e);
        if (rc != 1)
            break;
        offset = db_column_int(s, 0) - at(l, 0);
        bool is_tombstone = db_column_type(s, 4) == DB_NULL;
        arena_reset(&a);
        struct bytes value = arena_copy(&a, db_column_blob(s, 4));
        db_reset(s);
        rc = is_tombstone ? 0 : rewrite(arg, &value, &a, e);
        if (rc != 0 || is_tombstone)
            continue;
        db_bind_int(put, 1, at(l, offset));
        db_bind_blob(put, 2, value);
        rc = change(l->spool, put, e);
    }
    arena_deinit(&a);
    return rc;
}

// With secure_delete, SQLite zeroes a page when it is freed. So records and keys are moved out and
// back, and the pages that were free already are filled and freed again. VACUUM would do the same,
// but with a copy of the whole file in memory.
int spool_scrub(struct spool *s, struct err *e)
{
    int rc = begin(s, e);

    if (rc == 0)
        rc = db_exec(s->db,
                     "PRAGMA secure_delete = ON; CREATE TABLE moved AS SELECT * FROM records;"
                     "DELETE FROM records; INSERT INTO records SELECT * FROM moved;"
                     "DELETE FROM moved; INSERT INTO moved (key, bytes, at) SELECT * FROM latest;"
                     "DELETE FROM latest; INSERT INTO latest SELECT key, bytes, at FROM moved;"
                     "DELETE FROM moved",
                     e);
    for (int64_t n_free = 1; rc == 0 && n_free > 0;) {
        rc = db_exec(s->db, "INSERT INTO moved (value) VALUES (zeroblob(262144))", e);
        if (rc == 0)
            rc = db_query_int(s->db, "PRAGMA freelist_count", &n_free, e);
    }
    if (rc == 0)
        rc = db_exec(s->db, "DROP TABLE moved; PRAGMA secure_delete = OFF", e);
    return rc != 0 ? err_wrap(e, rc, SPOOL_FILE) : 0;
}

int spool_housekeeping(struct spool *s, struct err *e)
{
    int rc = db_in_transaction(s->db) ? 0 : db_housekeeping(s->db, CHECKPOINT_BYTES, e);

    return rc < 0 ? err_wrap(e, rc, SPOOL_FILE) : rc;
}

struct db *spool_db(struct spool *s)
{
    return s->db;
}

// --- what the job has committed ---

int spool_handles(struct spool_stream *l, int64_t from, int64_t to, struct buf *out, struct err *e)
{
    struct db_stmt *s = ranged(l, HANDLES, from, to);
    int rc = db_next(s, e);

    if (rc == 1)
        buf_append_bytes(out, db_column_text(s, 0));
    db_reset(s);
    return rc < 0 ? rc : 0;
}

int spool_forget_handles(struct spool_stream *l, struct err *e)
{
    return change(l->spool, ranged(l, FORGET, l->trimmed, l->end), e);
}

int spool_add_size(struct spool_stream *l, int64_t from, int64_t to, int64_t *bytes, struct err *e)
{
    struct db_stmt *size = ranged(l, SIZE, from, to);
    int rc = db_next(size, e);

    if (rc == 1)
        *bytes += db_column_int(size, 0);
    db_reset(size);
    return rc < 0 ? rc : 0;
}

int spool_trim(struct spool_stream *l, int64_t offset, struct err *e)
{
    struct db_stmt *trim = ranged(l, l->keyed ? COMPACT : TRIM, l->trimmed, offset);
    int64_t bytes = 0;
    int rc = spool_add_size(l, l->trimmed, offset, &bytes, e);

    ASSERT(offset >= l->trimmed && offset <= l->end);
    if (rc < 0)
        return rc;
    l->bytes -= bytes;
    l->trimmed = offset;
    return change(l->spool, trim, e);
}

int spool_purge(struct spool_stream *l, int64_t offset, int64_t time_ms, struct err *e)
{
    struct db_stmt *s = ranged(l, READ, l->swept, offset);
    int rc = 0, n = 0;

    ASSERT(l->keyed && offset <= l->trimmed);
    while (rc == 0 && (rc = db_next(s, e)) == 1 && db_column_int(s, 1) < time_ms &&
           n < PURGE_ROWS) {
        bool is_tombstone = db_column_type(s, 4) == DB_NULL;

        n++;
        l->swept = db_column_int(s, 0) - at(l, 0) + 1;
        l->purged = is_tombstone ? l->swept : l->purged;
        rc = is_tombstone ? spool_remove(l, l->swept - 1, e) : 0;
    }
    db_reset(s);
    return rc < 0 ? rc : n == PURGE_ROWS;
}

// --- reading records ---

static bool unpack(struct bytes *rest, struct bytes *out)
{
    if (rest->n < 4)
        return false;
    uint32_t n = load_be32(rest->p);
    *out = n == UINT32_MAX ? BYTES_NULL : bytes_of(rest->p + 4, n);
    if (out->n > rest->n - 4)
        return false;
    *rest = bytes_of(rest->p + 4 + out->n, rest->n - 4 - out->n);
    return true;
}

static int add_record(struct spool *s, struct db_stmt *row, struct bytes binary, struct err *e)
{
    struct bytes rest = db_column_blob(row, 3);
    size_t n = 0;

    for (; rest.n > 0; n++)
        if (n == RECORD_HEADERS_MAX || !unpack(&rest, &s->headers[n].name) ||
            !unpack(&rest, &s->headers[n].value))
            return err_set(e, LEAT_ECORRUPT, "the headers of a record are damaged");
    if (binary.n > 0 && n < RECORD_HEADERS_MAX)
        s->headers[n++] = (struct header){BYTES_LIT(BINARY_FIELDS_HEADER), binary};
    struct row_record r = {db_column_blob(row, 2), db_column_blob(row, 4), s->headers, n};
    struct arena arena;
    arena_init(&arena);
    size_t beside_value = r.key.n + (size_t)db_column_blob(row, 3).n;
    if (r.value.n + beside_value > RECORD_BYTES_MAX) {
        if (beside_value > RECORD_BYTES_MAX / 2)
            r = (struct row_record){.value = r.value};
        row_record_too_large(&r, &arena);
    }
    batch_builder_add(&s->batch, db_column_int(row, 1), r.key, r.value, r.headers, r.n_headers);
    arena_deinit(&arena);
    return 0;
}

// Returns the value of BINARY_FIELDS_HEADER for these lists, any of which may be absent.
static struct bytes join_lists(const struct bytes *lists, struct arena *a)
{
    struct bytes decimals = lists[FIELDS_DECIMAL], times = lists[FIELDS_TIME];
    struct buf all = BUF_EMPTY;

    if (decimals.n + times.n == 0)
        return lists[FIELDS_BINARY];
    if (lists[FIELDS_BINARY].n > 0) // the array is opened again
        buf_append(&all, lists[FIELDS_BINARY].p, lists[FIELDS_BINARY].n - 1);
    else
        json_put_open(&all, NULL, '[');
    if (decimals.n > 0)
        json_put_raw(&all, NULL, decimals);
    if (times.n > 0) {
        json_put_open(&all, NULL, '{');
        json_put_raw(&all, "times", times);
        json_put_close(&all, '}');
    }
    json_put_close(&all, ']');
    return arena_move(a, &all);
}

int spool_read(const struct spool_stream *l, int64_t *offset, size_t bytes_max, struct buf *out,
               struct err *e)
{
    struct batch_builder *b = &l->spool->batch;
    struct db_stmt *s = ranged(l, READ, *offset, l->end);
    struct bytes batch = BYTES_NULL, lists[FIELD_LISTS] = {0};
    int64_t next = l->end;
    const char *lines[FIELD_LISTS] = {"", "", ""};
    struct arena a;
    int rc = 0;

    arena_init(&a);
    for (enum field_list k = 0; k < FIELD_LISTS && rc == 0; k++)
        if (spool_delivers(l, k))
            rc = spool_note(l->spool, fields_note(l, k, &a), &a, &lines[k], e);
    batch_builder_reset(b);
    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        int64_t found = db_column_int(s, 0) - at(l, 0);

        for (int k = 0; k < FIELD_LISTS; k++)
            follow_fields_note(&lines[k], found, &lists[k]);
        if (b->buf.n >= bytes_max || !batch_builder_place(b, found, 0))
            next = found;
        else
            rc = add_record(l->spool, s, join_lists(lists, &a), e);
    }
    arena_deinit(&a);
    db_reset(s);
    if (rc >= 0 && !l->keyed && b->h.n_records != next - *offset)
        rc = err_set(e, LEAT_ERANGE, "records from offset %lld on are gone", (long long)*offset);
    if (rc >= 0 && b->h.n_records > 0)
        rc = batch_builder_finish(b, CODEC_NONE, &batch, e);
    if (rc < 0)
        return err_wrap(e, rc, SPOOL_FILE);
    buf_append_bytes(out, batch);
    *offset = next;
    return 0;
}
