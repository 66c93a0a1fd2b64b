// SPDX-License-Identifier: Apache-2.0
//
// Stable operator ids for jobs with automatic versions. State, timers and parked records are stored
// under an operator's id, and a positional id changes when a branch is added or moved. So the
// operators of a new plan are matched with those of the running one, and inherit their ids.
//
// Two operators can match only if they have the same kind and the same target: the topic, table or
// sink that they name. An operator's "ends" are the targets downstream that both plans have. These
// rules are tried in order, each on the operators that are still unmatched:
//
//   1. the same :name (the target may differ), or the same source
//   2. the same records and code, and the same operators downstream
//   3. the same records and code, and the same ends
//   4. the same records and code, and an end in common
//   5. the same code, and the same ends
//   6. the same ends, unless the old code has moved to other ends
//   7. the same records and code
//   8. the same ends
//   9. an end in common
//
// Under rules 2, 3, 4 and 7 the candidates have equal state, so they are paired in order. The other
// rules pair edited operators. They need a source in common, and a clear match: the only candidate,
// or the only one that follows the same operator. A sort must keep its outputs
// (operator_successors.h). An operator without a match gets an id that neither plan uses.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_OPERATOR_IDS_H
#define LEAT_JOBS_DEPLOY_REBUILD_OPERATOR_IDS_H

#include "projections/deploy/sketch.h"
#include "runtime/base/buf.h"

// Appends plan.inherited_ids for `p`, which was loaded without any, or nothing if its positional
// ids are right. `running_path` is the running version's job database, which may be in use.
int operator_ids_inherit(const struct plan *p, const char *running_path, struct buf *ids,
                         struct err *e) LEAT_CHECKED;

// Does the same without I/O. `is` is the sketch of such a plan.
void operator_ids_match(const struct sketch *was, const struct sketch *is, struct arena *a,
                        struct buf *ids);

#endif
