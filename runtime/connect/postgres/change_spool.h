// SPDX-License-Identifier: Apache-2.0
//
// The spool: a durable SQLite queue between PostgreSQL and a job. It holds each table's records by
// offset, and the position up to which PostgreSQL has been read. See change_spool.c.
#ifndef LEAT_CONNECT_POSTGRES_CHANGE_SPOOL_H
#define LEAT_CONNECT_POSTGRES_CHANGE_SPOOL_H

#include "runtime/base/buf.h"
#include "runtime/base/uuid.h"
#include "runtime/record/row_record.h"

#define SPOOL_FILE "postgres.db"      // in the job's directory
#define SPOOL_TABLE_STREAM "table %s" // the name of a captured table's stream, by its topic
// Suffix of the empty marker file that a restore from backup leaves beside the spool.
#define SPOOL_RESTORED ".restored"
// The note with the lowest job version that gets bytea columns as bytes (binary_columns.c). Only a
// spool that was migrated from format 1 has it; it starts as 0, for no version.
#define SPOOL_NOTE_BYTES_FROM "bytes from version"

struct spool;

// The queued records of one PostgreSQL table, like a partition. Offsets start at 1.
struct spool_stream {
    struct spool *spool;
    int64_t number;
    struct uuid id;
    bool keyed;              // compacted: the newest record of each key is kept; tombstones expire
    int64_t end;             // the offset of the next record
    int64_t trimmed;         // records below this offset have been deleted, or compacted if `keyed`
    int64_t bytes;           // the size of the records from `trimmed` on
    bool as_base64;          // spool_read leaves FIELDS_BINARY out of BINARY_FIELDS_HEADER
    bool as_decimals;        // spool_read adds FIELDS_DECIMAL to that header
    bool as_times;           // spool_read adds FIELDS_TIME to that header
    int64_t identified_from; // see source_partition_ops; the session stores it in a note
    bool has_lost_rows;      // likewise
    int64_t snapshot_end;    // the job applies its unread records below this offset together
    // The expiry of tombstones has come to `swept`, and has deleted the last one before `purged`.
    int64_t swept, purged;
    struct spool_stream *next; // next stream of the same spool
};

// The lists of columns whose type the JSON of a record does not show.
enum field_list { FIELDS_BINARY, FIELDS_DECIMAL, FIELDS_TIME, FIELD_LISTS };

// Tests whether spool_read adds the list to the stream's records.
static inline bool spool_delivers(const struct spool_stream *l, enum field_list list)
{
    return list == FIELDS_BINARY    ? !l->as_base64
           : list == FIELDS_DECIMAL ? l->as_decimals
                                    : l->as_times;
}

struct spool_row {
    int64_t offset;
    struct bytes value;
};

// Opens the spool; a writer creates the file if needed. Only one thread at a time may use it.
int spool_open(struct spool **out, const char *path, bool writer, struct err *e) LEAT_CHECKED;
// Closes the spool and discards uncommitted writes. After an error, no other function may be
// called. `s` may be NULL.
void spool_close(struct spool *s);
// Finds or creates the named table's queue. *out must stay valid until the spool is closed.
int spool_stream(struct spool *s, const char *name, bool keyed, struct spool_stream *out,
                 struct err *e) LEAT_CHECKED;
// Reads the present offsets of that queue, for a reader. LEAT_ENOTFOUND if there is none.
int spool_find(struct spool *s, const char *name, bool keyed, struct spool_stream *out,
               struct err *e) LEAT_CHECKED;
int spool_commit(struct spool *s, struct err *e) LEAT_CHECKED;
// Calls db_housekeeping, unless there are uncommitted changes.
int spool_housekeeping(struct spool *s, struct err *e) LEAT_CHECKED;
// Discards all writes since the last commit. The streams must not be used afterwards.
void spool_rollback(struct spool *s);

// These two get and set a named string in the spool's metadata. An unset name gives "".
int spool_note(struct spool *s, const char *name, struct arena *a, const char **out,
               struct err *e) LEAT_CHECKED;
int spool_put_note(struct spool *s, const char *name, const char *text, struct err *e) LEAT_CHECKED;

// Appends a record; a value of BYTES_NULL is a tombstone. `handle` is the outbox row's primary key
// as an SQL literal, for deleting the row later, or BYTES_NULL.
int spool_append(struct spool_stream *l, int64_t time_ms, const struct row_record *r,
                 struct bytes handle, struct err *e) LEAT_CHECKED;
// Does the same with less work, if the caller knows the offset of the newest record of r->key.
int spool_replace(struct spool_stream *l, int64_t offset, int64_t time_ms,
                  const struct row_record *r, struct err *e) LEAT_CHECKED;
// Copies a key's newest record to the arena and returns 1. Returns 0 if the key has no value.
int spool_latest(struct spool_stream *l, struct bytes key, struct arena *a, struct spool_row *out,
                 struct err *e) LEAT_CHECKED;
// Gets the offset of a key's newest record, which may be a tombstone; 0 if it has none.
int spool_key_offset(struct spool_stream *l, struct bytes key, int64_t *offset,
                     struct err *e) LEAT_CHECKED;
// Copies the first record from the offset `from` on to the arena and returns 1, or returns 0.
int spool_first(struct spool_stream *l, int64_t from, struct arena *a, struct bytes *key,
                struct spool_row *out, struct err *e) LEAT_CHECKED;
// Copies the newest value that no later record has replaced, like spool_latest.
int spool_newest_row(struct spool_stream *l, struct arena *a, struct bytes *value,
                     struct err *e) LEAT_CHECKED;
// Returns whether the caller is looking for this row.
typedef bool spool_match_cb(void *arg, struct bytes value);
// Returns 1 if the newest value of any key of the named stream matches, and otherwise 0.
int spool_has_row(struct spool *s, const char *name, spool_match_cb *matches, void *arg,
                  struct err *e) LEAT_CHECKED;
// Sets a list for BINARY_FIELDS_HEADER (record/binary_fields.h), with which spool_read delivers
// the records that are appended from now on; "" for none. The first call also covers earlier
// records.
int spool_set_fields(struct spool_stream *l, enum field_list list, const char *names,
                     struct arena *a, struct err *e) LEAT_CHECKED;
// Gets that value for the record at `offset`, or BYTES_NULL if none has ever been set.
int spool_fields(struct spool_stream *l, enum field_list list, int64_t offset, struct arena *a,
                 struct bytes *names, struct err *e) LEAT_CHECKED;
// Exempts a record from the stream's next spool_delete_older, which must precede the next commit.
// Returns 1, or 0 if the record is exempt already.
int spool_keep(struct spool_stream *l, int64_t offset, struct err *e) LEAT_CHECKED;
// Appends a tombstone to `to` for each key of `l` whose newest value is at an offset below
// `offset`. If `to` is another stream, those records are removed from `l`.
int spool_delete_older(struct spool_stream *l, int64_t offset, struct spool_stream *to,
                       int64_t time_ms, struct err *e) LEAT_CHECKED;
// Removes a record that no job needs, and its key if that has no later record.
int spool_remove(struct spool_stream *l, int64_t offset, struct err *e) LEAT_CHECKED;
// Lowers later timestamps to `time_ms`. A keyed stream also gets those records again that are the
// newest of their keys, since the job may have parked them.
int spool_redate(struct spool_stream *l, int64_t time_ms, struct err *e) LEAT_CHECKED;

// Replaces *value, with memory from the arena.
typedef int spool_rewrite_cb(void *arg, struct bytes *value, struct arena *a, struct err *e);
// Replaces every value of the stream in place.
int spool_rewrite(struct spool_stream *l, spool_rewrite_cb *rewrite, void *arg,
                  struct err *e) LEAT_CHECKED;
// Overwrites what deleted and replaced records have left in the file's pages. After the commit, the
// WAL still has those bytes until db_empty_wal.
int spool_scrub(struct spool *s, struct err *e) LEAT_CHECKED;
struct db *spool_db(struct spool *s);
// Counts the records of each stream that has any, in the spool at `path`.
typedef void spool_count_cb(void *arg, const char *topic, int64_t records, int64_t tombstones);
int spool_count_streams(const char *path, spool_count_cb *each, void *arg,
                        struct err *e) LEAT_CHECKED;

// Appends the outbox primary keys of offsets [from, to) to `out`, as a comma-separated SQL list.
int spool_handles(struct spool_stream *l, int64_t from, int64_t to, struct buf *out,
                  struct err *e) LEAT_CHECKED;
int spool_forget_handles(struct spool_stream *l, struct err *e) LEAT_CHECKED;
// Adds the size of the records at the offsets [from, to) to *bytes.
int spool_add_size(struct spool_stream *l, int64_t from, int64_t to, int64_t *bytes,
                   struct err *e) LEAT_CHECKED;
// Deletes the records below `offset`, or compacts them if the stream is keyed.
int spool_trim(struct spool_stream *l, int64_t offset, struct err *e) LEAT_CHECKED;
// Deletes the tombstones from l->swept up to `offset`, which must be compacted. Stops at the first
// record that is not older than `time_ms`. Returns 1 if it has stopped early, to limit its work.
int spool_purge(struct spool_stream *l, int64_t offset, int64_t time_ms,
                struct err *e) LEAT_CHECKED;

// Appends about `bytes_max` of batches from *offset up to l->end to `out`, and advances *offset.
// A value that no batch can hold is replaced by a placeholder, which the job parks.
int spool_read(const struct spool_stream *l, int64_t *offset, size_t bytes_max, struct buf *out,
               struct err *e) LEAT_CHECKED;

#endif
