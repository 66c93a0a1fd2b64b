// SPDX-License-Identifier: Apache-2.0
//
// Implements fn_ops.behavior for Lua functions. See behavior.c.
#ifndef LEAT_SCRIPTS_HOST_BEHAVIOR_H
#define LEAT_SCRIPTS_HOST_BEHAVIOR_H

#include "runtime/plan/fn_facts.h"
#include "scripts/sandbox/host.h"

// Appends the description of function number `index`, which is called with `assignments`
// (token_origins.h). Returns false if it has none.
bool behavior_describe(struct host *h, int index, const struct fn_facts *facts,
                       struct bytes assignments, struct buf *out);

#endif
