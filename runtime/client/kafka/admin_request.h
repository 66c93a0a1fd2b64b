// SPDX-License-Identifier: Apache-2.0
//
// A blocking request about one topic to librdkafka's admin API. The caller writes the error
// messages, because the CLI and the server phrase them differently.
#ifndef LEAT_CLIENT_KAFKA_ADMIN_REQUEST_H
#define LEAT_CLIENT_KAFKA_ADMIN_REQUEST_H

#include "runtime/client/kafka/rdk.h"

struct admin_request {
    const struct rdk *rdk;
    rd_kafka_t *rk;
    rd_kafka_AdminOptions_t *options;
    rd_kafka_queue_t *queue;
    int wait_ms;
    // The result, valid until admin_request_end.
    rd_kafka_event_t *response;
    rd_kafka_resp_err_t code; // RD_KAFKA_RESP_ERR__PARTIAL if the response omits the topic
    const char *why;          // the error message; may be NULL if `answered` is true
    bool answered;            // whether `code` is about the topic, rather than the whole request
};

// Prepares a request whose response is awaited for at most `wait_ms`. The caller sends it with
// `options` and `queue`, and then calls one of the await functions.
struct admin_request admin_request_begin(const struct rdk *rdk, rd_kafka_t *rk, int wait_ms);
void admin_request_end(struct admin_request *r);

// Waits for any response, and returns whether the request as a whole succeeded.
bool admin_request_await(struct admin_request *r);
// Waits for the result of CreateTopics, CreatePartitions or DeleteTopics.
void admin_request_await_topic(struct admin_request *r);
// Waits for DescribeConfigs or AlterConfigs. Returns the topic's result, or NULL if none arrived.
const rd_kafka_ConfigResource_t *admin_request_await_config(struct admin_request *r);
// Sends DescribeConfigs for a topic, waits, and returns the number of its settings.
size_t admin_request_settings(struct admin_request *r, const char *topic,
                              const rd_kafka_ConfigEntry_t ***entries);

#endif
