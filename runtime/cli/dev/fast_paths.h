// SPDX-License-Identifier: Apache-2.0
//
// The part of `leat explain` that names the fast paths which a job's code turns off.
#ifndef LEAT_CLI_DEV_FAST_PATHS_H
#define LEAT_CLI_DEV_FAST_PATHS_H

#include "runtime/plan/plan.h"

// Appends a line for each, or the member `fast_paths_off` of a JSON object.
void fast_paths_explain(const struct plan *p, bool json, struct buf *out);

#endif
