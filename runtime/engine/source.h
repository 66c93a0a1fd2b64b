// SPDX-License-Identifier: Apache-2.0
//
// Where a job's records come from: the embedded broker's partitions, an external cluster's, an
// application's outbox, or a test's lists. The job asks the source about a topic by name, opens
// each of its partitions, and from then on uses their handles.
//
// All calls come from the job's thread; implementations do their own locking. A source shows only
// records that are committed and on disk, so what the engine has seen cannot disappear.
//
// No call waits for the network. A source whose answer is on its way returns LEAT_EAGAIN, and wakes
// the job when it has come.
#ifndef LEAT_ENGINE_SOURCE_H
#define LEAT_ENGINE_SOURCE_H

#include "runtime/base/diagnostic.h"
#include "runtime/base/uuid.h"
#include "runtime/record/batch.h"

struct source;
struct source_partition;

struct source_topic {
    struct uuid id;
    int32_t n_partitions;
    // The topic is on an external cluster. Its id may then be zero, for "not known". This field is
    // set with LEAT_ENOTFOUND too.
    bool remote;
    // With LEAT_ENOTFOUND: the topic may well exist, but the job has no right to know.
    bool hidden;
    // The job reads the partitions first, first + stride and so on. A stride of 0 counts as 1.
    int32_t first, stride;
};

// The number of the job's i-th partition of the topic, or -1 if it has no more.
static inline int32_t source_topic_partition(const struct source_topic *t, int i)
{
    int32_t partition = t->first + i * (t->stride > 0 ? t->stride : 1);

    return partition < t->n_partitions ? partition : -1;
}

// Identifies a record that has been read, so that it can be recognised later. All zero: no record.
struct source_mark {
    int64_t offset;
    int64_t sign; // a hash of what tells the record from others
};

// The `sign` of a mark that is no record's: a partition without `mark` has ended at that offset,
// below the job's position (input_truncation.c).
#define SOURCE_MARK_TRUNCATED (-1)

// Where a job stands in a partition.
struct source_place {
    int64_t next;
    int32_t epoch; // the leader epoch of the marked record; -1: not known
    struct source_mark mark;
    struct source_mark anchor; // the stored result of source_remote_ops.anchor
    bool aside; // the partition is no input, so no dashboard is told of its lag
};

// The producer_id of a transaction that is open on an external cluster.
#define SOURCE_PRODUCER_UNKNOWN (-2)

// What keeps records that have arrived from being read: an undecided transaction.
struct source_hold {
    int64_t offsets;     // how many offsets lie beyond the stable end; 0: nothing is held
    int64_t producer_id; // -1: the transaction has ended, and its marker is on the way to the disk
    int64_t first_offset;
    int64_t age_ms;
};

// What a partition on another machine needs besides. Its `bounds` and `resume` return LEAT_ESTOPPED
// with a reason alone, to which the job adds the partition's name and what a person can do.
struct source_remote_ops {
    // Says where the job begins, once, before the first fetch. Reading ahead starts with the next
    // call of `bounds`. The job never fetches below this offset or below what it has committed.
    void (*read_from)(struct source_partition *p, const struct source_place *at);
    // Gives an older record, which is known to be from the log that the job began with. The last
    // record may come from a topic that has replaced it. All zero if the topic's id tells that.
    struct source_mark (*anchor)(struct source_partition *p);
    // Ends reading, and forgets what was known of the partition.
    void (*release)(struct source_partition *p);
    // The time on the monotonic clock before which all that was stable lies within `bounds`, and
    // all other acknowledged records lie within `hold`.
    int64_t (*seen_ms)(struct source_partition *p);
    // Counts the updates of `bounds`, each of which covers all of the job's remote partitions.
    int64_t (*polls)(struct source_partition *p);
    // Has the end asked for at once. The job is woken by the answer.
    void (*look)(struct source_partition *p);
};

struct source_partition_ops {
    // Gives the first offset that can be read, and the first that cannot be read yet.
    // LEAT_ENOTFOUND, from fetch too: the topic was deleted, even if another has its name now.
    int (*bounds)(struct source_partition *p, int64_t *start, int64_t *stable, struct err *e);
    // Appends about `bytes_max` of whole batches from `offset` up to `stable` to `out`, without the
    // aborted ones. *next is where to go on. LEAT_ERANGE: the offset is gone or beyond the end.
    int (*fetch)(struct source_partition *p, int64_t offset, size_t bytes_max, struct buf *out,
                 int64_t *next, struct err *e);
    // Like `fetch`, for later records than those that the job is reading. The job may never use the
    // result, so finding nothing is no sign of trouble. NULL if reading ahead is not possible.
    int (*fetch_ahead)(struct source_partition *p, int64_t offset, size_t bytes_max,
                       struct buf *out, int64_t *next, struct err *e);
    // The first offset from `offset` on that is not damaged, missing or purged. NULL unless the
    // partition is a local log.
    int64_t (*past_damage)(struct source_partition *p, int64_t offset);
    // Whether other nodes have copies, from which damage is repaired. May be NULL.
    bool (*is_replica)(struct source_partition *p);
    // The offset of the first record below `next` with a higher leader epoch, or else `next`. A job
    // whose last record had `epoch` has not read it: the log was cut back there. May be NULL.
    int64_t (*forked_at)(struct source_partition *p, int32_t epoch, int64_t next);
    // The current leader epoch, which no record exceeds, and whether the partition accepts records.
    // NULL if `forked_at` is.
    int32_t (*epoch)(struct source_partition *p, bool *is_writable);
    // The offset up to which compaction has cleaned the partition, or 0. A remote log knows only
    // the end of a gap that includes the record given to `resume`. NULL unless it is a log.
    int64_t (*cleaned)(struct source_partition *p);
    // Set if records come in transactions that the job must apply whole (job_whole_transactions.h).
    // Gives the offset below which compaction may have removed parts of them.
    int64_t (*compacted_end)(struct source_partition *p);
    // Set if a restore does not reproduce the offsets. Gives the offset from which an outbox's ids,
    // or a captured table's offsets and timestamps, identify the records; 0 if they never do.
    int64_t (*identified_from)(struct source_partition *p);
    // Set for an outbox. Returns 1 if an earlier run of the job has deleted or marked rows that the
    // job's files lack, as after a restore. `committed` is the stored offset, or -1.
    int (*has_lost_rows)(struct source_partition *p, int64_t committed, struct err *e);
    // What held `stable` back when `bounds` was last called. NULL without transactions.
    struct source_hold (*hold)(struct source_partition *p);
    // Whether more records are known to come after `stable`. Such a partition does not turn idle,
    // however long they take. May be NULL.
    bool (*coming)(struct source_partition *p);
    // Tells the partition that the job has committed all records below `next`. Called after each
    // commit that moved the offset, and when the job has loaded it. May be NULL. A takeover can
    // still discard that commit, so this must have no effect outside of the process.
    void (*committed)(struct source_partition *p, int64_t next);
    // Follows `committed` once the commit cannot be discarded any more, which is at once unless the
    // job is replicated. It may skip offsets. May be NULL.
    void (*confirmed)(struct source_partition *p, int64_t next);
    // Gives the mark of the last record below `next`, which the job stores with the offset. NULL,
    // as `resume` is, unless other programs can give an offset to a second record.
    struct source_mark (*mark)(struct source_partition *p, int64_t next);
    // Hands the stored mark back when the job starts again. LEAT_ESTOPPED: another record has that
    // offset now, so the stored offset means nothing.
    int (*resume)(struct source_partition *p, struct source_mark m, struct err *e);
    // Lists the input's conditions, for the status of a running job. May be NULL.
    void (*conditions)(struct source_partition *p, struct diagnostics *out);
    // Writes the columns that the job uses, and that the input has had and has no longer, or leaves
    // `out` unchanged. May be NULL.
    void (*lost_columns)(struct source_partition *p, char *out, size_t size);
    void (*close)(struct source_partition *p);
    // Whoever reads the job's status can see the stable end too (job_status.stable_ends).
    bool in_process;
    const struct source_remote_ops *remote; // NULL for a partition on this machine
};

// The handle of an opened partition. It must be closed before its source is.
struct source_partition {
    const struct source_partition_ops *ops;
};

struct source_ops {
    // Describes the topic that has this name now. LEAT_ENOTFOUND: there is none, and the job waits.
    int (*topic)(struct source *s, const char *topic, struct source_topic *out, struct err *e);
    // Opens a partition of the topic with this name and id; the name must outlive the handle.
    // Opening cannot fail: a partition that cannot be reached says so whenever it is used.
    struct source_partition *(*open)(struct source *s, const char *topic, struct uuid id,
                                     int32_t partition);
    // Forgets a topic's marks, for `leat inputs resume` with the id `request`, or 0. May be NULL.
    void (*forget)(struct source *s, const char *topic, int64_t request);
    // After how many ms the job should look again. NULL if the job is woken when records arrive.
    int64_t (*poll_ms)(struct source *s);
};

struct source {
    const struct source_ops *ops;
};

#endif
