// SPDX-License-Identifier: Apache-2.0
//
// Reserved topics: another component can make a topic internal while the server runs, as the schema
// registry does with `_schemas`. Clients may read it, but not write, alter or delete it. This is
// not persisted: after a restart the topic is ordinary until it is reserved again.
#ifndef LEAT_BROKER_RESERVED_TOPICS_H
#define LEAT_BROKER_RESERVED_TOPICS_H

#include "runtime/auth/state_log_access.h"
#include "runtime/broker/broker.h"

// Reserves the topic if it exists, and otherwise prevents others from creating it. Call it before
// broker_start, or in a cluster at any time, for at most two names, which must outlive the broker.
void broker_reserve_topic(struct broker *b, const char *topic);
// Creates a reserved topic with one partition. LEAT_EEXISTS if it exists.
int broker_create_reserved(struct broker *b, const char *topic,
                           const struct broker_setting *settings, int n_settings,
                           struct err *e) LEAT_CHECKED;
// Like broker_topic_configure, for a topic that may be reserved already.
int broker_configure_reserved(struct broker *b, const char *topic,
                              const struct broker_setting *settings, int n_settings,
                              struct err *e) LEAT_CHECKED;
// Returns whether the broker is a node of a cluster, whose reserved topics only a leader writes.
bool broker_is_replicated(const struct broker *b);

#endif
