// SPDX-License-Identifier: Apache-2.0
//
// Runs a query of `leat query` over HTTP: on the server that the command names, or else on the
// data directory's, which forwards it to the owners of a replicated job.
#ifndef LEAT_CLI_QUERY_QUERY_VIA_SERVER_H
#define LEAT_CLI_QUERY_QUERY_VIA_SERVER_H

#include "runtime/cli/query/query_run.h"

// Returns whether the query needs a shard that another process owns, and a server runs here.
bool query_needs_server(const struct query_run *in, const struct query_spec *q);
// Returns whether a server runs here, and the query is one that can be sent to it.
bool query_can_use_server(const struct query_run *in, const struct query_spec *q);
// Runs the query once, with --shard, --min-position and --wait, and prints its result.
int query_via_server(const struct query_run *in, const struct query_spec *q,
                     struct err *e) LEAT_CHECKED;
// Lets the server follow --min-position through other jobs, and then reopens the job's files. `e`
// has the error of query_run_wait, which stays if no server can do that.
int query_await_upstream(struct query_run *in, struct err *e) LEAT_CHECKED;

#endif
