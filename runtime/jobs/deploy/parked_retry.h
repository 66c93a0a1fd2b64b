// SPDX-License-Identifier: Apache-2.0
//
// Retries the failed records of a job with automatic versions once, after a change in place of its
// operators or tables, since that is how such records are usually fixed. A switch retries them
// itself. Commands, deliveries and overtaken records stay parked: they need a person's decision.
#ifndef LEAT_JOBS_DEPLOY_PARKED_RETRY_H
#define LEAT_JOBS_DEPLOY_PARKED_RETRY_H

#include "runtime/engine/store.h"
#include "runtime/plan/plan.h"

// Tests whether opening the database at `path` with `p` is such a change.
bool parked_retry_is_due(const struct plan *p, const char *path);
// Makes the records due, between two steps. If that fails, they stay parked, and a warning says so.
void parked_retry_all(const struct plan *p, struct store *s, int64_t now);

#endif
