// SPDX-License-Identifier: Apache-2.0
//
// The embedded broker as a job's source and publisher: two thin adapters over partitions in the
// same process.
//
// The source shows nothing at or above min(last stable, flushed), in page-cache mode too: what a
// power cut could take back must not have been consumed. The publisher appends under the job's own
// producer id, and calls a record durable when it is flushed. One of each per job, used on its
// worker's thread only.
//
// The job is woken by the sync of any partition that it reads, but of only one that it writes: the
// one that it last found not to be durable. It then asks them all, and so awaits the next. A turn
// after each of a thousand syncs would cost nearly as much as the syncs.
//
// A handle takes hold of its partition when it is first used, and keeps it until it is closed or
// the topic is deleted. It knows its topic by id, so another topic of the same name is not found,
// not even between two calls of one step.
#ifndef LEAT_CONNECT_EMBEDDED_H
#define LEAT_CONNECT_EMBEDDED_H

#include "runtime/base/list.h"
#include "runtime/broker/broker.h"
#include "runtime/engine/publisher.h"
#include "runtime/engine/source.h"
#include "runtime/log/partition_set.h"

#include <pthread.h>

struct embedded {
    struct source source;
    struct publisher publisher;
    struct broker *broker;
    pthread_mutex_t lock; // is held to change the list or a slot, for embedded_stable_ends
    struct link handles;  // all that are open, for reading or for writing
    int64_t deletions;    // broker_deletions when the handles were last checked for deleted topics
    struct buf batch;     // a copy of the batch being appended, since the log stamps it in place
    struct partition_set read; // every partition that a reader has held
    // The output partition that was last found not to be durable. It is only compared.
    const struct partition *_Atomic awaited;
};

void embedded_init(struct embedded *em, struct broker *b);
// All handles must have been closed.
void embedded_deinit(struct embedded *em);
// Whether the job must be woken now that the partition has moved. Any thread may ask.
bool embedded_wakes(const struct embedded *em, const struct partition *p);
// The sum of the present stable ends of the partitions that the job reads. Any thread may ask.
int64_t embedded_stable_ends(struct embedded *em);

#endif
