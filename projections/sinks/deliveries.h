// SPDX-License-Identifier: Apache-2.0
//
// The queues of a job's sinks in SQL: the implementation of engine/delivery_store.h. All sinks
// share one table, which is in the order of arrival and has no index by key, so that a commit
// writes only the pages at the ends of a queue.
#ifndef LEAT_PROJECTIONS_SINKS_DELIVERIES_H
#define LEAT_PROJECTIONS_SINKS_DELIVERIES_H

#include "runtime/engine/delivery_store.h"

struct jobfile;

extern const struct delivery_store_ops jobfile_delivery_ops;

// Frees the prepared statements, before the database is closed.
void deliveries_unload(struct jobfile *jf);
// Moves the keys that the open transaction has requeued, before it commits.
int deliveries_flush(struct jobfile *jf, struct err *e) LEAT_CHECKED;
// Forgets those keys, after a rollback.
void deliveries_forget(struct jobfile *jf);

#endif
