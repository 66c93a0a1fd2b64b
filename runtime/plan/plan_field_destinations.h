// SPDX-License-Identifier: Apache-2.0
//
// Finds the fields of the sources that a job uses as times, as decimals or as bytes, from the
// nodes' declared uses and column lineage.
#ifndef LEAT_PLAN_PLAN_FIELD_DESTINATIONS_H
#define LEAT_PLAN_PLAN_FIELD_DESTINATIONS_H

#include "runtime/plan/plan.h"
#include "runtime/plan/schemas/plan_name_list.h"

// Returns a list for each node: the fields of a source that reach a value of this kind without
// being multiplied or divided. With `nested`, a list also has the last names of nested fields. The
// result lives as long as the plan.
const struct name_list **plan_fields_used_as(struct plan *p, enum type_kind kind, bool nested);

#endif
