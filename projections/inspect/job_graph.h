// SPDX-License-Identifier: Apache-2.0
//
// A job's dataflow graph, with its tables and views, in topological order. The console draws it.
#ifndef LEAT_PROJECTIONS_INSPECT_JOB_GRAPH_H
#define LEAT_PROJECTIONS_INSPECT_JOB_GRAPH_H

#include "runtime/plan/plan.h"

// Writes the field `graph`: an array of the operators (`node`), the views, and the tables that
// either read (`name`, `kind`). `inputs` has pairs of an index into that array and a port.
void job_graph_json(const struct plan *p, struct arena *a, struct buf *out);

#endif
