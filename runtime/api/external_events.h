// SPDX-License-Identifier: Apache-2.0
//
// A backward scan for one entity's events in a topic of an external Kafka cluster. A consumer only
// reads forwards, so the scan reads ranges of offsets that grow towards the start of the topic.
#ifndef LEAT_API_EXTERNAL_EVENTS_H
#define LEAT_API_EXTERNAL_EVENTS_H

#include "runtime/api/indexed_events.h"
#include "runtime/client/kafka/client_config.h"

// Appends the fields of a page, as a search of the embedded broker does, to an open JSON object.
// It tries the index first, and blocks while it waits for the cluster.
int external_events_put(const struct kafka_access *access, const struct events_query *q,
                        struct buf *out, struct err *e) LEAT_CHECKED;

#endif
