// SPDX-License-Identifier: Apache-2.0
//
// Checks that a cluster's advertised listeners are reachable. See advertised_listener_check.c.
#ifndef LEAT_CLIENT_KAFKA_ADVERTISED_LISTENER_CHECK_H
#define LEAT_CLIENT_KAFKA_ADVERTISED_LISTENER_CHECK_H

#include "runtime/client/kafka/rdk.h"

struct advertised {
    const char *brokers; // the bootstrap addresses that the user gave
    int timeout_ms;      // connect timeout per address
    bool (*stopped)(void *arg);
    void *arg;
};

// Returns LEAT_ECONNECT if none of the brokers in `md` accepts a connection.
int advertised_any(const struct advertised *r, const struct rd_kafka_metadata *md,
                   struct err *e) LEAT_CHECKED;

#endif
