// SPDX-License-Identifier: Apache-2.0
//
// The topic `_schemas`, in which the embedded registry stores its schemas. The first change creates
// the topic. Another registry may already be using it, so its owner is checked:
//
//   at startup, the topic                          the embedded registry is
//   does not exist                                 on, until another client creates the topic
//   ends with a leat record, or leat created it    on, and reserves the topic
//                                                  (broker/reserved_topics.h)
//   is anything else                               off, and _schemas is an ordinary topic
//
// If the settings enable the registry explicitly, it takes over _schemas even from another
// registry. leat recognises its own records by a header.
//
// If _schemas cannot be read to its end, the registry is disabled, because it might assign an id
// twice. For the same reason, the registry rejects changes after a failed sync.
//
// In a cluster only the leader has the image, and a change succeeds once the high watermark covers
// it. If its outcome is unknown, the image is discarded, and read again when the log's end is safe.
//
// A client's write to the reserved topic fails with TOPIC_AUTHORIZATION_FAILED.
#ifndef LEAT_SERVER_REGISTRY_SCHEMAS_TOPIC_H
#define LEAT_SERVER_REGISTRY_SCHEMAS_TOPIC_H

#include <pthread.h>

#include "runtime/broker/broker.h"
#include "runtime/registry/schema_registry.h"

struct schemas_topic {
    struct registry_log log;
    struct broker *broker;
    struct registry *registry;
    bool asked;
    _Atomic int32_t epoch; // in a cluster: the leader epoch for which the image is loaded, or -1
    pthread_mutex_t lock;  // guards `off` against readers; only the main thread changes it
    struct err off;        // why the registry is off until it is loaded again; code 0: it is on
    struct err stopped;    // why appends are rejected; code 0: no sync has failed
    _Atomic bool is_claimed;
    struct slot *slot; // partition 0 of _schemas; NULL until it exists and is open
    struct buf held;   // for tests only: a batch whose append is deliberately delayed
};

// Initializes `t` with the registry disabled until schemas_topic_open. Errors quote `why`.
void schemas_topic_init(struct schemas_topic *t, const char *why);
// Replays _schemas into the registry, if leat owns the topic. Call before broker_start. Fails only
// if the user has explicitly enabled the registry (`asked`) and the topic cannot be taken over.
int schemas_topic_open(struct schemas_topic *t, struct broker *b, bool asked, struct registry *r,
                       struct err *e) LEAT_CHECKED;
// Loads the image for the epoch in which a cluster's node serves, unless that is done. With -1 it
// discards the image. After an error the call must be repeated.
int schemas_topic_lead(struct schemas_topic *t, int32_t epoch, struct err *e) LEAT_CHECKED;
// Reserves the topic on a follower that has received it since schemas_topic_open, if it is leat's.
void schemas_topic_reserve(struct schemas_topic *t);
void schemas_topic_deinit(struct schemas_topic *t);

#endif
