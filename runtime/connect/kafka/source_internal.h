// SPDX-License-Identifier: Apache-2.0
//
// Internals of the external source, shared by source.c (the job's calls), source_fetcher.c (the
// fetcher thread), and source_metadata.c, source_refetch_probe.c and source_lag.c (the poller
// thread).
#ifndef LEAT_CONNECT_KAFKA_SOURCE_INTERNAL_H
#define LEAT_CONNECT_KAFKA_SOURCE_INTERNAL_H

#include <stdatomic.h>

#include "runtime/base/clock.h"
#include "runtime/connect/kafka/metadata_thread.h"
#include "runtime/connect/kafka/input_partition_state.h"
#include "runtime/connect/kafka/consumer_handle.h"
#include "runtime/base/thread.h"

// An input topic. Topic and partition structs never move in memory until the source is freed.
struct kafka_source_topic {
    char *name;
    bool wanted;       // the job uses this topic, so its metadata is polled
    struct err status; // the error of the last metadata request; code 0: `info` is valid
    struct source_topic info;
    struct kafka_source_part **parts;
    size_t n_parts, cap_parts;
    int64_t shrunk_ms; // since when metadata has listed fewer partitions; 0: it does not
    size_t audited;    // the partition that was last checked for a replaced log
};

struct kafka_source_part {
    struct source_partition handle;
    struct kafka_source *in;
    struct kafka_source_topic *topic;
    struct external_partition state;
    // The records behind an open transaction, from the same poll as the job's last `bounds`.
    struct source_hold hold;
    int64_t committed; // the job's offset; -1: unknown
    int64_t confirmed; // the job's confirmed offset, reported to the consumer group; -1: unknown
    bool aside;        // this partition's offset is not committed to the group
    bool probed;       // a record is being refetched, to check that the log is the same
    int64_t probe_ms;  // the earliest time to retry a failed refetch
};

// How urgently the poller must refresh offsets and metadata. Each level includes the earlier ones.
enum poll_urgency { POLL_ON_TIME, POLL_ENDS_SOON, POLL_ENDS_NOW, POLL_ALL_NOW };

enum consumer_role {
    CONSUMER_READS,      // read_committed, with the job's group
    CONSUMER_LISTS_HIGHS // read_uncommitted, without a group; it never fetches
};

struct kafka_source {
    struct source source;
    struct external *x;
    const struct rdk *rdk;
    char *job, *group;
    atomic_int refs;           // references: the job, the fetcher thread and the poller thread
    pthread_mutex_t wake_lock; // guards `wake`, which is NULL once the job is gone
    void (*wake)(void *arg);
    void *wake_arg;
    struct thread fetcher, poller;

    pthread_mutex_t lock; // guards the fields below, with all topics and partitions
    struct kafka_source_topic **topics;
    size_t n_topics, cap_topics;
    struct kafka_source_part **parts;
    size_t n_parts, cap_parts;
    int64_t era;        // incremented when the job drops its inputs; older responses are ignored
    int64_t assignment; // incremented to replace the consumer; the old one's records are dropped
    int64_t n_polls;    // number of polls whose offsets have been applied
    bool assigning;     // the job is still setting its start positions
    enum poll_urgency urgency;
    struct err error; // why the last poll failed; code 0: it succeeded
};

static inline int64_t kafka_source_now(void)
{
    return clock_mono_ms(clock_system());
}

// --- source.c ---

void kafka_source_wake(struct kafka_source *in);
void kafka_source_unref(struct kafka_source *in);
// The caller of these two functions must hold in->lock.
struct kafka_source_part *kafka_source_part_of(struct kafka_source *in,
                                               struct kafka_source_topic *t, int32_t partition);
void kafka_source_refresh(struct kafka_source *in, enum poll_urgency urgency);
// Opens a consumer with the settings that users cannot override, such as the isolation level.
int kafka_source_connect(struct kafka_source *in, struct consumer_handle *l,
                         enum consumer_role role, const struct kafka_property *defaults,
                         struct err *e) LEAT_CHECKED;
void kafka_source_on_queue(rd_kafka_t *rk, void *wakeup);
struct batch_record kafka_source_record(const struct rdk *rdk, const rd_kafka_message_t *m);
// Converts a message's error. Returns LEAT_ERANGE for an offset that the leader does not have,
// LEAT_EFORK for a truncated log, LEAT_ECORRUPT for corruption, and LEAT_EBUSY for transient
// errors.
int kafka_source_error(const struct kafka_source_part *p, const rd_kafka_message_t *m,
                       struct err *e);

// --- the two threads; the argument is the kafka_source ---

void *fetcher_run(void *arg);
void *poller_run(void *arg);

// --- source_refetch_probe.c ---

enum { PROBES_MAX = 32 };

struct probe {
    struct kafka_source_part *part; // the partition being refetched; NULL: this slot is unused
    rd_kafka_topic_t *topic;
    rd_kafka_queue_t *queue;
    int32_t partition;
    int64_t offset, check_id, since_ms;
};

// Starts and polls the refetches that verify a log is unchanged, without blocking. Returns false if
// one has timed out, in which case the consumer should be reopened.
bool probes_turn(struct probe probes[PROBES_MAX], struct kafka_source *in, rd_kafka_t *rk);
void probes_stop(struct probe probes[PROBES_MAX]);

// --- source_lag.c ---

struct lag_committer {
    rd_kafka_queue_t *status; // NULL: no commit is in flight
    int64_t committed_ms;
    bool warned;
};

// Commits the job's offsets to its consumer group when due. With `last`, commits now and waits
// briefly for the response.
void lag_commit(struct lag_committer *t, struct kafka_source *in, rd_kafka_t *rk, bool last);
void lag_stop(struct lag_committer *t, const struct rdk *rdk);

#endif
