// SPDX-License-Identifier: Apache-2.0
//
// A minimal Kafka client for requests that librdkafka lacks: one broker, no routing, no retries.
#ifndef LEAT_CLIENT_KAFKA_WIRE_CLIENT_H
#define LEAT_CLIENT_KAFKA_WIRE_CLIENT_H

#include "runtime/client/tcp.h"
#include "runtime/wire/wire.h"

struct wire_client {
    const char *address;
    struct tcp_stream stream;
    int32_t correlation_id;
    struct arena arena; // holds all responses until the client is closed
};

// Connects to the first address of a list. Call wire_client_close even if this fails.
int wire_client_open(struct wire_client *c, const char *address, struct err *e) LEAT_CHECKED;
void wire_client_close(struct wire_client *c);
int wire_client_call(struct wire_client *c, int key, int version, const void *request,
                     void *response, struct err *e) LEAT_CHECKED;

#endif
