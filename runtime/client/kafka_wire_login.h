// SPDX-License-Identifier: Apache-2.0
//
// The client's side of SASL for the minimal Kafka client: PLAIN (RFC 4616), and SCRAM (RFC 5802)
// without channel binding.
#ifndef LEAT_CLIENT_KAFKA_WIRE_LOGIN_H
#define LEAT_CLIENT_KAFKA_WIRE_LOGIN_H

#include "runtime/client/kafka/client_config.h"
#include "runtime/client/kafka_wire_client.h"

// Connects to the first broker of `access`, with TLS and SASL as its properties say. Returns
// LEAT_EUSAGE for a mechanism or a key store that only librdkafka supports. Call wire_client_close
// even if this fails.
int wire_client_connect(struct wire_client *c, const struct kafka_access *access,
                        struct err *e) LEAT_CHECKED;

// The first message of a SCRAM server.
struct wire_challenge {
    const char *text, *nonce;
    struct bytes salt;
    int64_t iterations;
};

// Parses that message into the arena. Returns false if it is malformed, if its nonce does not begin
// with `own_nonce`, or if its iteration count is too low or too high.
bool wire_challenge_parse(struct bytes message, const char *own_nonce, struct arena *a,
                          struct wire_challenge *out) LEAT_CHECKED;

#endif
