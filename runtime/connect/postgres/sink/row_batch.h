// SPDX-License-Identifier: Apache-2.0
//
// The rows of one PostgreSQL transaction: all that a snapshot of the job database has beyond the
// progress row.
//
// A mirror is resynced for its first load, a repair, a change of the job's operators or tables, a
// switch or rollback, a recreated or altered table or column, and a commit that changes more keys
// than fit into 32 MiB. A view is also resynced when a time zone's rules have changed, and a plain
// view that may use a zone at each start. A row whose deletion a foreign key or trigger prevents is
// parked.
//
// A mirror is refilled if it or a partition was truncated or rewritten, if a partition was detached
// or dropped, or if it is unlogged and PostgreSQL has restarted, even while leat was stopped.
// Unlike a resync, that leaves rows with other keys in place, except for a plain view.
#ifndef LEAT_CONNECT_POSTGRES_SINK_ROW_BATCH_H
#define LEAT_CONNECT_POSTGRES_SINK_ROW_BATCH_H

#include "runtime/connect/postgres/sink/error_blame.h"
#include "runtime/connect/postgres/sink/row_spool.h"
#include "runtime/connect/postgres/sink/sink_machine.h"
#include "runtime/connect/postgres/sink/sink_session.h"

// The rows of one target. Those of different appends are interleaved in the spool.
struct batch_part {
    int64_t begin, end; // offsets in the spool
    int64_t puts, removes;
    bool whole;   // the rows are all that the mirror has
    bool refills; // likewise, but only the rows that the job has deleted are removed
};

static inline bool batch_part_has_all_rows(const struct batch_part *p)
{
    return p->whole || p->refills;
}

struct row_batch {
    struct row_spool *spool;
    struct sink_feed *feed;             // that of the last read
    const struct sink_session *session; // likewise
    struct arena cells;                 // the converted cells of one row
    struct feed_position at;
    struct batch_part *parts; // by target
    size_t n_parts, cap_parts;
    int64_t appends_begin; // the offset of the first append, which only appends follow
    uint64_t *versions;    // what sink_session.versions becomes
    int64_t rows;
    int64_t rejected_mirrored; // the rows of mirrors that have been parked
    bool has_invalid;          // a row is known to be rejected
    int64_t *next_copy_at;     // for each view, the earliest time of its next copy
    int64_t due;               // the first of those times at which a view has changes; or INT64_MAX
    // With `hurries`, a view is also copied at `quiet_at`, once its tables have stopped changing.
    bool hurries;
    int64_t quiet_at;
    bool repairs; // the next commit is a repair (referential_actions.h)
    struct blame_history blame;
};

void row_batch_init(struct row_batch *b, const struct sink_feed *feed, const char *directory);
void row_batch_deinit(struct row_batch *b);
// Spools the next transaction's rows. Returns 1, or 0 if there is nothing to write. LEAT_EAGAIN:
// an operator has run `leat outbox accept`, or the feed has gained a target. Both take effect with
// a new claim.
int row_batch_read(struct row_batch *b, struct sink_feed *feed, struct sink_session *s, int64_t now,
                   struct err *e) LEAT_CHECKED;
// Converts a row with a valid key as it would be written, or marks it as invalid. Call it in the
// feed's callback, after a row_batch_read.
int row_batch_fit(struct row_batch *b, struct feed_row *row, struct err *e) LEAT_CHECKED;
// Notes that the batch has been committed.
void row_batch_committed(struct row_batch *b, struct sink_session *s, int64_t now);

// --- batch_writer.c ---

// The receiver of rejected rows. `park` returns once they are parked durably.
struct rejection_handler {
    int (*park)(void *arg, const struct feed_rejection *rows, size_t n, struct err *e);
    void *arg;
};

// Writes the batch in one transaction. LEAT_ECONSTRAINT means that PostgreSQL has rejected data in
// a way that this mode cannot attribute to a row; the transaction is then rolled back.
// LEAT_EAGAIN: a new session has to read the batch again, as a repair.
int row_batch_write(struct row_batch *b, struct sink_session *s, enum pg_write_mode mode,
                    const struct rejection_handler *h, struct err *e) LEAT_CHECKED;

#endif
