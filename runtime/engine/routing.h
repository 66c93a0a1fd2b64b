// SPDX-License-Identifier: Apache-2.0
//
// Content-based routing, as operators see it (output/routed_topics.h).
#ifndef LEAT_ENGINE_ROUTING_H
#define LEAT_ENGINE_ROUTING_H

#include "runtime/base/err.h"

struct plan_node;
struct run;

// Makes `topic` the destination of the node's next run_output. Fails with a record's class if the
// node has too many topics, or if the broker would never accept this one.
int run_route(struct run *r, const struct plan_node *to, const char *topic,
              struct err *e) LEAT_CHECKED;

#endif
