// SPDX-License-Identifier: Apache-2.0
//
// The file between PostgreSQL and a job: records by source and offset, and the place in the
// database up to which they go. Essay in spool.c.
#ifndef LEAT_CONNECT_POSTGRES_SPOOL_H
#define LEAT_CONNECT_POSTGRES_SPOOL_H

#include "runtime/base/buf.h"
#include "runtime/base/uuid.h"
#include "runtime/record/row_record.h"

#define SPOOL_FILE "postgres.db" // in the job's folder
// Whoever restores a spool from a backup leaves an empty file beside it, with this after its name.
#define SPOOL_RESTORED ".restored"

struct spool;

// The records of one source. Offsets count from 1.
struct spool_lane {
    struct spool *spool;
    int64_t number;
    struct uuid id;
    bool keyed;      // the newest record of each key stays for ever, be it a deletion
    int64_t end;     // the offset of the next record
    int64_t trimmed; // the job has committed all below, and what need not stay of it is gone
    int64_t bytes;   // the size of the records from `trimmed` on
    struct spool_lane *next; // another lane of the same spool
};

// A writer makes the file if it is not there. One thread at a time uses a spool.
int spool_open(struct spool **out, const char *path, bool writer, struct err *e) LEAT_CHECKED;
// Drops what has not been committed; after an error, nothing else may be done. NULL is fine.
void spool_close(struct spool *s);
// Finds or makes the lane of this name. It must live as long as the spool.
int spool_lane(struct spool *s, const char *name, bool keyed, struct spool_lane *out,
               struct err *e) LEAT_CHECKED;
// Makes all that was written since the last commit durable, or nothing of it.
int spool_commit(struct spool *s, struct err *e) LEAT_CHECKED;
// Drops all since the last commit. The lanes must not be used afterwards.
void spool_rollback(struct spool *s);

// Notes are texts by name. One that was never put is "".
int spool_note(struct spool *s, const char *name, struct arena *a, const char **out,
               struct err *e) LEAT_CHECKED;
int spool_put_note(struct spool *s, const char *name, const char *text, struct err *e) LEAT_CHECKED;

// Appends a record; a value of BYTES_NULL is a deletion. `handle` finds the row in PostgreSQL when
// it is to be cleaned, or is BYTES_NULL.
int spool_append(struct spool_lane *l, int64_t time_ms, const struct row_record *r,
                 struct bytes handle, struct err *e) LEAT_CHECKED;
// Of a keyed lane. 1: *value is the key's row, in the arena; 0: it has none.
int spool_latest(struct spool_lane *l, struct bytes key, struct arena *a, struct bytes *value,
                 struct err *e) LEAT_CHECKED;
// Of a keyed lane: appends a deletion for each key whose row has an offset below `offset`.
int spool_delete_older(struct spool_lane *l, int64_t offset, int64_t time_ms,
                       struct err *e) LEAT_CHECKED;

// Appends the handles of the records in [from, to) to `out`, with commas between.
int spool_handles(struct spool_lane *l, int64_t from, int64_t to, struct buf *out,
                  struct err *e) LEAT_CHECKED;
int spool_forget_handles(struct spool_lane *l, struct err *e) LEAT_CHECKED;
// Moves `trimmed` up to `offset`.
int spool_trim(struct spool_lane *l, int64_t offset, struct err *e) LEAT_CHECKED;

// Appends about `bytes_max` of batches from *offset up to l->end to `out`, and moves *offset.
int spool_read(const struct spool_lane *l, int64_t *offset, size_t bytes_max, struct buf *out,
               struct err *e) LEAT_CHECKED;

#endif
