// SPDX-License-Identifier: Apache-2.0
//
// The options, signal handling and output that `leat why`, `leat replay` and `leat query --at`
// share around a replay session.
#ifndef LEAT_CLI_QUERY_REPLAY_COMMAND_H
#define LEAT_CLI_QUERY_REPLAY_COMMAND_H

#include <stdio.h>

#include "runtime/cli/kafka_client_access.h"
#include "runtime/cli/shard_range.h"
#include "runtime/jobs/replay/event_list.h"

#define EVENT_LIST_EXITS "0 ok, 1 the operation failed, 2 usage error, 4 the result is uncertain"

// clang-format off
#define REPLAY_OPTIONS \
    {"--backup", 0, "PATH", "replay from this backup instead of from the start"}, \
    {"--brokers", 'b', "HOST:PORT", "the job's external cluster, if no server is running"}, \
    CLIENT_ACCESS_OPTIONS
// clang-format on

// Starts a replay with the command's options, and catches Ctrl-C. `shards` must be one shard; NULL
// means the command's first argument and --shard. Call replay_end or replay_finish even after a
// failure; they also accept a zeroed session.
int replay_begin(struct replay_session *p, const struct args *a, const struct shard_range *shards,
                 struct err *e) LEAT_CHECKED;
void replay_end(struct replay_session *p);
// Ends the replay, prints `answer` or `failure`, frees `answer`, and returns the exit code.
int replay_finish(struct replay_session *p, const struct args *a, const struct err *failure,
                  struct buf *answer);

// Prepares a list of events for --json and --limit.
int replay_events_init(struct event_list *l, const struct args *a, struct err *e) LEAT_CHECKED;
// Appends the list as text lines, or as the JSON fields of event_list_put_json.
void replay_put_events(const struct event_list *l, struct buf *out);
// Appends the replay's remarks and warnings, wrapped to the terminal width of `f`.
void replay_put_text(const struct replay_session *p, FILE *f, struct buf *out);
// Returns EXIT_DECIDE if the replay's result is uncertain, and otherwise EXIT_OK.
int replay_exit_code(const struct replay_session *p);

#endif
