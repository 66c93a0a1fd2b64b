// SPDX-License-Identifier: Apache-2.0
//
// An external Kafka cluster that the jobs of this process read from and publish to. A process has
// one `external`, from which each job creates its source and publisher. No function here blocks on
// the cluster.
#ifndef LEAT_CONNECT_KAFKA_EXTERNAL_CLUSTER_H
#define LEAT_CONNECT_KAFKA_EXTERNAL_CLUSTER_H

#include <stdint.h>

#include "runtime/base/uuid.h"
#include "runtime/client/kafka/client_config.h"

struct candidate;
struct external;

// A topic to create if it is missing.
struct external_topic_spec {
    const char *name;
    int32_t n_partitions; // 0: the cluster's default
    const struct kafka_property *settings;
    int n_settings;
};

struct external_config {
    struct kafka_access access;
    const char *prefix; // prefix of group ids, transactional ids and progress topics
    int64_t every_ms;   // minimum interval between a job's transactions
    bool at_least_once; // outputs are published without transactions
    bool create;        // leat may create topics
    const struct external_topic_spec *topics;
    size_t n_topics;
};

struct external_status {
    bool reached;           // the cluster has responded at least once
    char why[ERR_TEXT_MAX]; // why and since when the cluster is unreachable; "": reachable
    char cluster_id[128];
    int n_brokers;
    char library[32];              // the version of librdkafka
    char limitation[ERR_TEXT_MAX]; // limitations or bugs of that version, as a sentence, or ""
};

// A fencing token: of two owners of a replicated shard, the later one has the higher offset.
struct owner_term {
    struct uuid log; // the id of the shard's state log; zero if the job is not replicated
    int64_t offset;  // the offset at which the owner fenced that log
};

struct external_job {
    const char *name;
    int version;
    int shard, n_shards;         // a job without shards is shard 0 of 1
    struct candidate *candidate; // the shard's election; NULL if the job is not replicated
    const char *host;
    bool is_restored; // its database is from a backup, and has not caught up
    // Wakes the job's worker. Any thread may call it until the source or publisher is freed.
    void (*wake)(void *arg);
    void *arg;
};

// Loads librdkafka and starts connecting to the cluster. `c` is copied.
int external_open(struct external **out, const struct external_config *c,
                  struct err *e) LEAT_CHECKED;
// Sources and publishers must have been freed. `x` may be NULL.
void external_close(struct external *x);
// Copies the last known status. Thread-safe.
void external_status(struct external *x, struct external_status *out);
// Thread-safe setter and getter for an output topic's cached max.message.bytes (0 if unknown). A
// new job version that runs without publishing (shadow mode) reads the limit from this cache.
void external_set_limit(struct external *x, const char *topic, int64_t bytes);
int64_t external_limit(struct external *x, const char *topic);

#endif
