// SPDX-License-Identifier: Apache-2.0
//
// The broker's part of tables.json: its settings, those of topics, and its Kafka APIs.
#ifndef LEAT_REFERENCE_DUMP_BROKER_TABLES_H
#define LEAT_REFERENCE_DUMP_BROKER_TABLES_H

#include "runtime/base/buf.h"

// Appends the lists "topic_settings", "broker_settings" and "apis" to an open JSON object.
void dump_broker_tables(struct buf *out);

#endif
