// SPDX-License-Identifier: Apache-2.0
//
// Access to the sinks' queues in a job database without its store, for commands, deployment and
// restore. A database that is missing, or of an older format, has no sinks.
#ifndef LEAT_PROJECTIONS_SINKS_SINK_QUEUES_H
#define LEAT_PROJECTIONS_SINKS_SINK_QUEUES_H

#include "runtime/base/arena.h"
#include "runtime/engine/sink_status.h"

struct db;

// The stored value by which the pause of a restore is recognized. It must not change.
#define SINK_PAUSED_BY_RESTORE                                                                     \
    "restored from a backup, so it may repeat requests that the receiver has had"

struct sink_list {
    struct sink_status *items;
    size_t n;
};

// Gives each sink of the plan a row in _leat_sinks, so that it can be paused before its first
// delivery. If the plan has a sink, deletes the rows of other sinks that have no queue. Needs an
// open transaction.
int sink_queues_declare(struct db *db, const struct plan *p, struct err *e) LEAT_CHECKED;
int sink_queues_count(struct db *db, int64_t *n, struct err *e) LEAT_CHECKED;

// Lists the sinks by name. What only the running job knows, such as an open circuit breaker, is
// left zero. Read-only, so the database may be in use.
int sink_queues_read(const char *path, struct arena *a, struct sink_list *out,
                     struct err *e) LEAT_CHECKED;
// Fails with LEAT_EINVAL if deliveries are queued for a sink that the plan lacks, or need a reply
// topic that it lacks. Read-only.
int sink_queues_check_plan(const char *path, const struct plan *p, struct err *e) LEAT_CHECKED;
// Pauses the HTTP sinks of a database that has just been restored, and adds their number to *n. An
// earlier pause keeps its reason.
int sink_queues_pause_restored(struct db *db, int64_t *n, struct err *e) LEAT_CHECKED;

#endif
