// SPDX-License-Identifier: Apache-2.0
//
// `leat dlq list`, `causes`, `retry` and `skip` over HTTP, for shards that other processes own.
#ifndef LEAT_CLI_JOB_DLQ_VIA_SERVER_H
#define LEAT_CLI_JOB_DLQ_VIA_SERVER_H

#include "runtime/cli/dlq/dlq.h"

// Returns whether the command needs a shard that is elsewhere, and can do without its files.
bool dlq_is_for_server(const struct dlq *d);
// Runs such a command through the data directory's server, and prints its result.
int dlq_via_server(struct dlq *d, struct err *e) LEAT_CHECKED;

#endif
