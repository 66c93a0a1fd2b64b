// SPDX-License-Identifier: Apache-2.0
//
// The command-line options of a server for replication, shards and the peer port.
#ifndef LEAT_CLI_SERVER_REPLICATION_ARGS_H
#define LEAT_CLI_SERVER_REPLICATION_ARGS_H

#include "runtime/cli/server/settings_merge.h"

// clang-format off
#define REPLICATION_OPTIONS \
    {"--replicate", 0, NULL, "let another process continue the jobs if this one fails"}, \
    {"--standby", 0, NULL, "keep a current copy of replicated jobs that run elsewhere"}, \
    {"--start-empty", 0, "JOB", "let a replicated job whose state is lost begin again"}, \
    {"--session-timeout", 0, "DURATION", "the silence after which an owner is replaced (10s)"}, \
    {"--hold-level", 0, NULL, "keep the feature level until `leat nodes raise`"}, \
    {"--peer-listen", 0, "HOST:PORT", "the address for requests from the other processes"}, \
    {"--peer-advertise", 0, "HOST:PORT", "the address at which they reach this one"}, \
    {"--secret", 0, "FILE", "the secret that the processes share, for the peer port"}

#define SHARD_OPTIONS \
    {"--shards", 0, "JOB=N", "split this job into N shards; repeatable"}
// clang-format on

// Fills `replication`, `peer` and the jobs' shards in s->config, whose `cluster` and `nodes` must
// be set. Returns LEAT_EUSAGE for options that contradict each other. `development`: leat run.
int replication_args_merge(const struct args *a, bool development, struct serve_settings *s,
                           struct err *e) LEAT_CHECKED;
// Checks the addresses of a node's peer port, for `leat check`. It looks for the node among the
// peers only if nodes.advertise names it, since that takes no look at this machine.
int replication_args_check_node(const struct args *a, struct serve_settings *s,
                                struct err *e) LEAT_CHECKED;

#endif
