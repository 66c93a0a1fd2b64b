// SPDX-License-Identifier: Apache-2.0
//
// Reports records that took effect out of order, where neither the plan nor a lock could prevent it
// (law 5 in docs/jobs/guarantees.md). Operators call run_reordered of operator.h.
#ifndef LEAT_ENGINE_RUN_RUN_REORDERING_H
#define LEAT_ENGINE_RUN_RUN_REORDERING_H

#include "runtime/engine/run/run_trace.h"

// Returns a bit for each table that the plan may add to: 1 << its index, modulo 64.
uint64_t reordering_added_tables(const struct plan *p);
// Watches a key whose state depends on the order of records. `x` is the record's touch of it.
void reordering_watch_key(struct tracer *t, const struct touch *x, const struct operator *o);
// Watches a row that one record may read or overwrite before another has written it.
void reordering_watch_row(struct tracer *t, const struct touch *x, const struct table_touch *row);
// Reports the parked record that has just been applied, or work that it had postponed, if later
// records or the watermark have passed it. `rank` is its place in arrival order.
int reordering_check(struct tracer *t, int64_t rank, struct err *e) LEAT_CHECKED;

#endif
