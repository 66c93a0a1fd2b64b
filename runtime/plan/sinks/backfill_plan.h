// SPDX-License-Identifier: Apache-2.0
//
// Finds the tables, materialized views and aggregates whose rows can be sent to a sink again: those
// whose changes reach it on a path that needs nothing but the row.
#ifndef LEAT_PLAN_SINKS_BACKFILL_PLAN_H
#define LEAT_PLAN_SINKS_BACKFILL_PLAN_H

#include "runtime/base/buf.h"
#include "runtime/plan/plan.h"

struct backfill_source {
    const char *name;
    int table;     // an index into plan.tables, or -1
    int aggregate; // the node that has the rows if no table does, or -1
    bool *nodes;   // by node: whether it is on a path from those rows to the sink
};

struct backfill_plan {
    struct backfill_source *sources;
    int n;
    uint64_t shape;       // a hash of the sources' layouts and of the paths
    const char *left_out; // a sentence about an output to the sink that gets no rows, or NULL
    bool has_business_id;
    bool *shares_address; // by output: whether several rows may have one key or one path
};

// Selects the source named `table`, or all for NULL. Fails with advice if there is none.
int backfill_plan_find(struct backfill_plan *out, const struct plan *p, const char *sink,
                       const char *table, struct arena *a, struct err *e) LEAT_CHECKED;
// Appends the command for each new output of `after` to a sink that lacks the existing rows.
void backfill_plan_advise(const struct plan *before, const struct plan *after, bool in_place,
                          struct buf *out);

#endif
