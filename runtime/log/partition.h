// SPDX-License-Identifier: Apache-2.0
//
// A partition: an ordered sequence of segments on a file system, to which batches are appended as
// they came.
//
// Positions (all offsets, all atomically readable from any thread; start <= hw <= flushed <= end
// when durable):
//   start     first offset that may be read; moved by retention and DeleteRecords
//   end       log end offset (LEO): the next offset to be assigned
//   flushed   first offset not yet synced to disk
//   hw        high watermark: first offset not yet visible. Equal to `flushed`, or to `end` in
//             page-cache mode; at most that in a replicated partition
//   lso       last stable offset: hw, or where an undecided transaction begins (transactions.h)
//
// Besides the segments (and their .index and .snapshot), the folder holds `recovery-point` and
// `leader-epoch-checkpoint` (checkpoint.h). The caller makes the folder and syncs its parent.
//
// Life: partition_open recovers and leaves a partition READY or READ_ONLY, or fails. READ_ONLY
// means that durable bytes are damaged: that is logged once, and nothing is cut. A failed write or
// sync makes it FAILED until restart. On a full disk, what was written of the batch is truncated
// and only that append fails (LEAT_ENOSPC).
//
// Threads: any thread may append, read, sync and retain; positions are atomics; no lock is held
// over a read, so reads do not wait for writes. Retention detaches a segment; a reader holds a
// reference to the one it reads. Closing needs everybody else to be done.
#ifndef LEAT_LOG_PARTITION_H
#define LEAT_LOG_PARTITION_H

#include "runtime/base/clock.h"
#include "runtime/base/uuid.h"
#include "runtime/io/fs.h"
#include "runtime/record/batch.h"

struct partition;
struct flusher;
struct disk_space;

enum partition_state { PARTITION_READY, PARTITION_READ_ONLY, PARTITION_FAILED };

// Tells another thread that it may have work. `call` runs under locks and must not wait.
struct nudge {
    void (*call)(struct nudge *n);
};

static inline void nudge(struct nudge *n)
{
    if (n != NULL)
        n->call(n);
}

struct partition_config {
    struct fs *fs;
    struct clock *clock;
    struct clock_jump *jump;    // the steps of that clock; may be NULL
    struct disk_space *storage; // is told when the disk is full; may be NULL
    struct flusher *flusher; // syncs this partition; NULL only in tests that call partition_sync
    const char *dir;         // the partition's folder, which exists; copied
    const char *topic;       // the topic's name, for messages; copied
    int32_t partition;
    struct uuid topic_id;
    _Atomic int32_t leader_epoch;
    bool replicated; // the leader epoch and hw are told later (partition_replication.h)
    bool durable;                    // hw follows flushed (default), not end
    _Atomic int64_t segment_bytes;   // a segment is rolled at this size
    _Atomic int64_t segment_ms;      // a segment is rolled at this age
    _Atomic int64_t retention_bytes; // -1: no limit
    _Atomic int64_t retention_ms;    // -1: for ever
    _Atomic bool retention_waits;    // only partition_retain_below applies retention_ms
    _Atomic bool log_append_time;    // an append stamps its own time into the batch
    struct nudge *_Atomic rolled;    // is told when a segment has ended; may be NULL
    int64_t start_offset; // reading starts no lower than this; from the broker's metadata
    int64_t durable_end;  // a log that ends below this offset has lost records
    // Only in a replicated partition: who is told of appends, syncs, failures, and moves of the
    // start or the cleaning limit (may be NULL); and where a reset puts damaged files (not copied).
    struct nudge *changed;
    const char *damaged_dir;
    const _Atomic int32_t *level; // the feature level of a replica's cluster; NULL: the first
};

// What recovery read and cut while it opened the partition.
struct partition_recovery {
    int64_t scanned_bytes, cut_bytes;
    int64_t batches;
    bool torn;
};

int partition_open(struct partition **out, const struct partition_config *c,
                   struct partition_recovery *r, struct err *e) LEAT_CHECKED;
// Syncs, writes producer snapshots, frees. A FAILED partition is only freed.
void partition_close(struct partition *p);

int64_t partition_start(const struct partition *p);
int64_t partition_end(const struct partition *p);
int64_t partition_flushed(const struct partition *p);
int64_t partition_hw(const struct partition *p);
int64_t partition_lso(const struct partition *p);
int32_t partition_leader_epoch(const struct partition *p);
enum partition_state partition_state(const struct partition *p, struct err *why);
const char *partition_topic(const struct partition *p);
int32_t partition_index(const struct partition *p);
int64_t partition_bytes(const struct partition *p);
// Whether anything was appended since the partition was opened.
bool partition_has_grown(const struct partition *p);

// The size, and what has been appended and removed since the opening. Records are counted by their
// offsets, so markers of transactions count too.
struct partition_tally {
    int64_t bytes, appended_bytes, appended_records, removed_records;
};

struct partition_tally partition_tally(const struct partition *p);

struct append_result {
    int64_t base_offset; // offset of the batch's first record; for a duplicate, of the original's
    int64_t end_offset;  // ack when hw >= this
    int64_t append_time; // -1 for CreateTime
    int64_t start_offset;
    bool duplicate;
};

// Appends one validated batch (batch_validate). Stamps base offset and leader epoch into `batch` in
// place. Checks the producer's sequence: LEAT_ESEQUENCE, LEAT_EFENCED (a lower epoch), LEAT_EFORK
// (a job's duplicate with another CRC). For ids from PRODUCER_ID_RESERVED up any sequence at or
// below the last is a duplicate, and a first batch with a sequence above 0 is refused. Marks the
// partition dirty with its flusher. The bytes are in the page cache on return; they are durable
// when flushed >= end_offset.
int partition_append(struct partition *p, uint8_t *batch, const struct batch_header *h,
                     struct append_result *r, struct err *e) LEAT_CHECKED;
// Like partition_append, but never waits for a sync, a roll or another appender. Where it would
// have to, it appends nothing and returns LEAT_EBUSY; the flusher does what is needed, and tells
// its watchers when to try again.
int partition_try_append(struct partition *p, uint8_t *batch, const struct batch_header *h,
                         struct append_result *r, struct err *e) LEAT_CHECKED;

// Syncs what is dirty and moves flushed and hw. Called by the flusher. A failure is final.
int partition_sync(struct partition *p, struct err *e) LEAT_CHECKED;

// A run of whole batches, the first of which contains `offset`, at most `bytes_max` but at least
// one batch, all below `limit` (an offset: hw or lso). The bytes go to `out` (appended). next = the
// offset to read next. LEAT_ERANGE when offset < start or > end; an empty result at the end.
// LEAT_ECORRUPT names the position. Where compaction has taken records, the run goes on beyond
// `bytes_max` until it surely holds one from `offset` on, because some clients need that to
// advance.
int partition_read(struct partition *p, int64_t offset, int64_t limit, size_t bytes_max,
                   struct buf *out, int64_t *next, struct err *e) LEAT_CHECKED;

// The arguments of partition_read, and one more.
struct batch_run {
    int64_t offset, limit;
    size_t bytes_max;
    bool cached_only; // LEAT_EBUSY where the read would wait for the disk
    struct buf *out;
    int64_t next;
};

int partition_read_run(struct partition *p, struct batch_run *run, struct err *e) LEAT_CHECKED;

// The first record at or after `timestamp` that lies below `limit`; offset -1 when there is none.
// By record, not by batch (ListOffsets v1+).
int partition_find_time(struct partition *p, int64_t timestamp, int64_t limit, int64_t *offset,
                        int64_t *found_timestamp, struct err *e) LEAT_CHECKED;
// The first offset with the largest timestamp, and that timestamp (ListOffsets -3).
int partition_max_time(struct partition *p, int64_t limit, int64_t *offset, int64_t *timestamp,
                       struct err *e) LEAT_CHECKED;

// Takes over the segment and retention limits and `rolled` of `c`, and ignores its other fields.
// Never waits.
void partition_configure(struct partition *p, const struct partition_config *c);
// Drops whole segments that retention no longer wants. A segment is as old as its last append or
// its newest record, whichever is later. Sets the bytes freed.
int partition_retain(struct partition *p, int64_t *freed, struct err *e) LEAT_CHECKED;
// Like partition_retain. If retention waits, old segments go only if they end at or below `limit`.
int partition_retain_below(struct partition *p, int64_t limit, int64_t *freed,
                           struct err *e) LEAT_CHECKED;

// The segment that holds an offset, and the limits that retention applies to it now.
struct retention_outlook {
    int64_t end_offset;
    int64_t age_ms;      // negative if it has a record from the future
    int64_t later_bytes; // the size of the segments after it
    int64_t retention_ms, retention_bytes;
    bool waits; // partition_config.retention_waits
};

// Describes the first segment with records at or after `offset`. Returns false if there is none.
bool partition_retention_outlook(struct partition *p, int64_t offset,
                                 struct retention_outlook *out);
// Tells the partition that the wall clock was set forward by `ahead_ms`. Append times from
// `since_ms` on (by the old clock) move by as much, so that segments keep their age.
void partition_clock_moved(struct partition *p, int64_t since_ms, int64_t ahead_ms);
// When there will be something to drop, if nothing is appended until then; INT64_MAX: never.
int64_t partition_retain_at(struct partition *p);
// DeleteRecords: start moves up to `offset`; -1 = hw. LEAT_ERANGE above hw.
int partition_delete_before(struct partition *p, int64_t offset, struct err *e) LEAT_CHECKED;

// The epoch, last sequence and last offset of a producer; tests look at recovery through it.
// LEAT_ENOTFOUND when the partition has no state for the producer.
int partition_producer(struct partition *p, int64_t producer_id, int16_t *epoch,
                       int32_t *last_sequence, int64_t *last_offset) LEAT_CHECKED;

// Forgets client producers that have been silent for longer than expire_ms, unless they have an
// open transaction.
void partition_expire_producers(struct partition *p, int64_t expire_ms);

#endif
