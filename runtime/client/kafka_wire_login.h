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

#endif
