// SPDX-License-Identifier: Apache-2.0
//
// Broker-side schema validation of a client's batch (schema_validation_hook.h). Validation runs on
// the event loop, and pauses during a remote registry lookup or when it would delay other clients.
// Only the position in the batch is kept during a pause.
//
// From Produce version 8, a response has the index and the reason for up to 100 invalid records. A
// batch waits up to 5 s for a lookup, and later requests of its connection wait with it. A deletion
// in an external registry takes effect after about ten seconds. For an external Kafka cluster, leat
// only passes the settings on when it creates a topic, and Apache Kafka rejects them.
#ifndef LEAT_BROKER_API_SCHEMA_VALIDATION_H
#define LEAT_BROKER_API_SCHEMA_VALIDATION_H

#include "runtime/broker/api/api_handlers.h"

struct schema_validation {
    const char *topic;
    struct topic_schemas rules;
    int32_t n_passed;  // number of records already validated
    int64_t due_ms;    // when validation may continue, on the clock of broker_now
    int64_t lookup_ms; // when the pending schema registry lookup began; 0 if none
};

// Prepares to validate a batch, in the request's arena. NULL if the topic requires no schemas.
struct schema_validation *schema_validation_new(struct request *r, const struct topic *t);
// Continues validating the batch. Returns false if it must be called again at `due_ms`. Otherwise
// `out` has no error, INVALID_RECORD with the invalid records, or NOT_ENOUGH_REPLICAS if the schema
// registry is unavailable (all clients retry that code and assume that nothing was written).
bool schema_validation_run(struct request *r, struct schema_validation *in, struct bytes batch,
                           struct produce_response_partition *out);

#endif
