// SPDX-License-Identifier: Apache-2.0
//
// Lists the names of a Protobuf source on which a job's code or stored data depend, so that a later
// plan can be checked for renaming (projections/deploy/protobuf_names.h).
#ifndef LEAT_PLAN_SCHEMAS_PLAN_PROTOBUF_NAMES_H
#define LEAT_PLAN_SCHEMAS_PLAN_PROTOBUF_NAMES_H

#include "runtime/plan/plan.h"

// Appends fields to a node's JSON object, each of the form {"shop.State": {"1": "PAID"}}:
//
//   enum_names       the enums of the fields that the job uses or may keep in state
//   key_enum_names   the enums of the key
//   field_names      all messages, if an operator may keep whole records in its state
//
// Appends nothing for a node that is not a Protobuf source.
void plan_protobuf_names_json(const struct plan *p, int node, struct buf *out);

#endif
