// SPDX-License-Identifier: Apache-2.0
//
// The sender thread: publishes a job's send_queue exactly once, using Kafka transactions.
//
//   claim   read the newest progress record     from another job database: stop, changing nothing
//           fence all older producers           ends their open transactions
//           read the record again               it is now final, and the queues are set from it
//           commit our own progress record      makes the job's new owner visible to everybody
//   ship    wait for batches, and until `every` has passed since the last transaction began
//           begin, send the rows, send the progress record, commit
//           advance the queues, and wake the job to delete their rows
//   error   close the producer, back off, and claim again
//
// Each transaction includes a progress record with the counts of published rows, so no row is
// published twice. Rows are deleted from the job database only after the commit, so none is lost.
// After an error, the sender does not abort or guess the outcome. It opens a new producer and reads
// the progress record, because a competing process and a timeout cause the same client error. A
// commit whose EndTxn request was sent twice also counts as an error: the first request could
// arrive late and end the next transaction halfway. The new producer's epoch fences that request.
//
// The owners of a replicated shard share one transactional id, and their progress records carry
// their terms. A sender claims only while its shard is assigned here, and never after it has read a
// later term. A deposed owner can thus fence the new one once at most, which then claims again.
//
// With at-least-once delivery there is no progress record and no transaction. A row counts as
// published once acknowledged, and after a crash the rows still in the job database are sent again.
#ifndef LEAT_CONNECT_KAFKA_SENDER_THREAD_H
#define LEAT_CONNECT_KAFKA_SENDER_THREAD_H

#include <pthread.h>

#include "runtime/connect/kafka/producer.h"
#include "runtime/connect/kafka/publish_progress.h"

enum { SENDER_CHECK_MS = 2000 };

struct sender_output {
    char *name;
    bool rebind;           // treat the topic as recreated; see send_queue_bind
    struct target *target; // NULL until the topic has been found
};

struct sender {
    struct external *external;
    const struct external_job *job;
    pthread_t thread;
    struct wakeup wakeup; // wakes the sender thread when a batch is queued or the job stops
    // The following fields are shared with the job's thread, under the lock.
    pthread_mutex_t lock;
    struct send_queue queue;
    struct sender_output *outputs;
    size_t n_outputs;
    struct buf conflict; // the progress record that conflicts with the job database, if any
    bool ready;          // the sender has taken over the job's outputs, so the job may run
    struct err error;    // why publishing is blocked, if it is; LEAT_ESTOPPED is permanent
    // The following fields belong to the sender thread. Times are monotonic.
    struct progress_author me;
    char *progress_topic, *id;
    struct job_producer producer;
    struct buf record;
    bool small_batches;
    bool progress_checked; // the progress topic's settings have been checked
    bool versions_checked; // the progress topics of later versions have been looked for
    int latency_ms;        // latency of the last topic metadata request
    bool fenced;           // the last producer was fenced, by another process or a timeout
    int failures;          // number of errors since the last successful transaction
    int64_t began_ms, checked_ms, stop_ms;
};

int sender_start(struct sender **out, struct external *x, const struct external_job *job,
                 const struct publisher_claim *c, struct err *e) LEAT_CHECKED;
// Stops and frees the sender. First sends pending batches if the cluster accepts them at once,
// since an open transaction would block readers. Takes up to RESPONSE_MS_MAX if the cluster
// disappears during a commit.
void sender_end(struct sender *s);

// --- sender_output_topics.c: on the sender thread, with an open producer ---

int sender_ensure_progress_topic(struct sender *s, struct err *e) LEAT_CHECKED;
// Warns once if the job is restored, and a later version of it has a progress topic.
void sender_check_versions(struct sender *s);
// Returns whether the job needs a progress topic and the cluster reports that there is none.
bool sender_lacks_progress_topic(struct sender *s);
// Looks up the metadata of the job's output topics, and creates those that are missing.
int sender_find_outputs(struct sender *s, struct err *e) LEAT_CHECKED;
// Checks that the topics with unsent records still exist, each at most once per SENDER_CHECK_MS.
// Returns whether one was deleted or recreated.
bool sender_check_topics(struct sender *s);
// Warns, once per topic, if records about to be sent are older than the topic's retention.ms.
void sender_warn_of_old_times(struct sender *s);

#endif
