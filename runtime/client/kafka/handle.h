// SPDX-License-Identifier: Apache-2.0
//
// The inside of a client, shared by this folder's files.
#ifndef LEAT_CLIENT_KAFKA_HANDLE_H
#define LEAT_CLIENT_KAFKA_HANDLE_H

#include <pthread.h>

#include "runtime/base/clock.h"
#include "runtime/client/kafka/client.h"
#include "runtime/client/kafka/auth_error.h"
#include "runtime/client/kafka/producer_deliveries.h"
#include "runtime/client/kafka/rdk.h"

enum {
    KAFKA_TIMEOUT_MS = 10000, // the wait for a server that does not answer
    // The wait for a server that refuses connections: it may be starting, or have two addresses.
    KAFKA_REFUSED_MS = 800,
    // That wait with several addresses. librdkafka reports all brokers as down when it has
    // lost the only one that it was connected to.
    KAFKA_FAILOVER_MS = 4000,
    KAFKA_STALL_MS = 30000 // the wait for a server that has answered before
};

// The start of kafka_client.refusal while the broker refuses InitProducerId.
#define KAFKA_NO_PRODUCER_ID "it assigns no producer id"

struct kafka_ack {
    int64_t last_offset; // per partition; -1: none yet
    int64_t unknown;     // records without an answer
};

struct kafka_client {
    struct rdk rdk;
    struct clock *clock; // measures how long a producer has had no answer
    rd_kafka_t *rk;
    struct kafka_access access;
    int64_t wait_ms;
    const atomic_bool *stop;
    struct err gone; // why no broker can be reached; code 0 while one can
    struct auth_error hindrance;
    bool all_down; // every address has failed at least once
    int answer_ms; // how long one question for a sign of life waits
    // producer
    rd_kafka_topic_t *topic; // the first record's topic; with it librdkafka finds leaders at once
    struct deliveries ledger;
    struct err delivery; // the first failure
    int64_t failed;      // mark of the record that failed first
    int64_t progress_ns; // the last delivery report, or the first record after an idle period
    struct kafka_ack *acks;
    int32_t n_acks;
    pthread_mutex_t refusal_lock; // guards `refusal`, which librdkafka's threads write
    char refusal[128];            // the error that the broker keeps answering with
    // consumer
    bool group_forbidden; // kafka_serve has heard that the group may not be described
    rd_kafka_topic_partition_list_t *assignment;
    rd_kafka_message_t *message; // the message that was handed out last
};

// LEAT_ECONNECT with the brokers named for transport errors, else a code near the Kafka one.
int kafka_error(const struct kafka_client *c, rd_kafka_resp_err_t code, const char *text,
                struct err *e);
// As kafka_error for a request about a topic. A refusal names the `right` that it needs.
int kafka_topic_error(const struct kafka_client *c, rd_kafka_resp_err_t code, const char *text,
                      const char *right, struct err *e);
// LEAT_ECONNECT, naming the address, when none of the advertised addresses can be reached.
int kafka_reach(struct kafka_client *c, struct err *e) LEAT_CHECKED;
// Takes the library's errors. A consumer must not have an assignment yet.
void kafka_serve(struct kafka_client *c, int ms);
// Whether the caller has set kafka_options.stop.
bool kafka_stopped(const struct kafka_client *c);
// Whether a broker answers within the time.
bool kafka_answers(struct kafka_client *c, int ms);
void kafka_delivered(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque);

struct kafka_creation {
    const char *name;
    int32_t n_partitions; // -1: the cluster's default
    const char *const *configs;
    size_t n_configs;
    bool dry; // the cluster only says whether it would make the topic
};

int kafka_create_request(struct kafka_client *c, const struct kafka_creation *topic,
                         struct err *e) LEAT_CHECKED;

#endif
