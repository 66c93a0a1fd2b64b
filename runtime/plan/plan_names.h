// SPDX-License-Identifier: Apache-2.0
//
// The names of fields: the one that an expression reads, and the keys in an aggregate's results.
// Also the format of plan.inherited_ids.
#ifndef LEAT_PLAN_PLAN_NAMES_H
#define LEAT_PLAN_PLAN_NAMES_H

#include "runtime/base/buf.h"
#include "runtime/plan/plan.h"

// Returns the path that the expression consists of, such as "a" or "a.b", or BYTES_NULL.
struct bytes plan_expr_path(const struct plan_expr *x);

// Returns a field name for each part of the aggregate's key. The Kafka record key counts as one
// part. If a name is already used by a window bound, an aggregate result or another key part, "_2",
// "_3", ... is appended.
const char **plan_key_fields(const struct plan_node *aggregate, struct arena *a);

// Appends an entry of plan.inherited_ids: the operator that would get the id `positional` gets
// `inherited`. Each of the two is stored with a NUL byte after it.
void plan_inherited_id_append(struct buf *ids, const char *positional, const char *inherited);

#endif
