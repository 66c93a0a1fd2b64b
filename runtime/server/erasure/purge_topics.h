// SPDX-License-Identifier: Apache-2.0
//
// The part of a purge that concerns the broker. On an external Kafka these functions do nothing.
#ifndef LEAT_SERVER_PURGE_PURGE_TOPICS_H
#define LEAT_SERVER_PURGE_PURGE_TOPICS_H

#include "runtime/jobs/erasure/purge.h"

// Runs before redactions are submitted, and lets the broker forget old ones if it has too many.
int purge_make_room(struct purge *p, struct err *e) LEAT_CHECKED;
// Removes the decided commands, and awaits the redactions of the job's topics.
int purge_topics(struct purge *p, struct err *e) LEAT_CHECKED;
// Waits until the in-sync set has applied the topic's redactions, and has deleted the files that it
// had set aside. It notes the other nodes, and those that keep failing.
int purge_await_redactions(struct purge *p, const char *topic, struct err *e) LEAT_CHECKED;

#endif
