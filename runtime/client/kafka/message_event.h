// SPDX-License-Identifier: Apache-2.0
//
// Converts a consumed message to an event that points into it. The value is not decoded.
#ifndef LEAT_CLIENT_KAFKA_MESSAGE_EVENT_H
#define LEAT_CLIENT_KAFKA_MESSAGE_EVENT_H

#include "runtime/client/kafka/client.h"
#include "runtime/record/event.h"

static inline struct event message_event(const char *topic, const struct kafka_message *m)
{
    return (struct event){.topic = bytes_str(topic),
                          .partition = m->partition,
                          .offset = m->offset,
                          .timestamp = m->timestamp,
                          .time = m->timestamp,
                          .key = value_of_key(m->key),
                          .key_raw = m->key,
                          .headers = m->headers,
                          .n_headers = m->n_headers};
}

#endif
