// SPDX-License-Identifier: Apache-2.0
//
// Matches the operators of two versions of a job. An id is the path from the source, so it changes
// when an operator is added upstream, and may then name another operator. These rules are tried in
// order, each on the operators of one kind that are still unmatched:
//
//   1. the same id, and the same outputs downstream
//   2. the same settings and code, and the same outputs downstream
//   3. the same id
//   4. the only such operator in each version
//
// Only outputs that both versions have are compared. A sort is matched by the first two rules only:
// if it leads to other outputs, it buffers records that some of them have had, or lacks some.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_OPERATOR_SUCCESSORS_H
#define LEAT_JOBS_DEPLOY_REBUILD_OPERATOR_SUCCESSORS_H

#include "projections/deploy/version_lineage.h"

// Returns, for each node of the old version, its node in the new one or -1.
int *operator_successors(const struct lineage *l, struct arena *a);

#endif
