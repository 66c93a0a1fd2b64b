// SPDX-License-Identifier: Apache-2.0
//
// The command-line options and settings that make a server a node of a cluster.
#ifndef LEAT_CLI_SERVER_NODES_ARGS_H
#define LEAT_CLI_SERVER_NODES_ARGS_H

#include "runtime/cli/server/settings_merge.h"

// clang-format off
#define NODES_OPTIONS \
    {"--peer", 0, "HOST[:PORT]", "a node of the cluster, this one included; repeatable"}, \
    {"--rack", 0, "NAME", "the rack of this node, for consumers that read from followers"}, \
    {"--node-timeout", 0, "DURATION", "the silence after which a leader is replaced (500ms)"}, \
    {"--lag-timeout", 0, "DURATION", "the stall after which a follower is out of sync (200ms)"}
// clang-format on

// Fills s->config.nodes except for `own_peer`, and refuses options that contradict a cluster or
// need one. s->config.cluster must be set. `development` is set for leat run.
int nodes_args_merge(const struct args *a, bool development, struct serve_settings *s,
                     struct err *e) LEAT_CHECKED;
// Finds this node among the peers, and completes s->config.peer with that address. It waits
// while a name may yet resolve to this machine, and returns LEAT_ECANCELED after a stop signal.
int nodes_args_find_self(struct serve_settings *s, struct err *e) LEAT_CHECKED;
// Checks the listeners, topics and broker settings of a node, once all of them are merged.
int nodes_args_check(const struct serve_settings *s, struct err *e) LEAT_CHECKED;

#endif
