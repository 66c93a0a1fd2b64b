// SPDX-License-Identifier: Apache-2.0
//
// Chooses which integers with a Kafka Connect unit become times, for an Avro source without
// format = "debezium". The choice is a guess from names and constants. Existing jobs' results
// depend on it, so it must not change; column lineage only finds where it is doubtful.
#ifndef LEAT_PLAN_SCHEMAS_PLAN_AVRO_TIMES_H
#define LEAT_PLAN_SCHEMAS_PLAN_AVRO_TIMES_H

#include "runtime/plan/plan.h"
#include "runtime/plan/schemas/plan_name_list.h"
#include "runtime/schema/schema.h"

// What the sources of a plan share. It is zeroed before the first one.
struct avro_times {
    struct reach *guess;
    const struct name_list **used;
};

// Returns the fields to convert, and adds warnings to the plan. Threads may share the result.
struct schema_names plan_avro_times(struct plan *p, const struct plan_node *source,
                                    struct avro_times *shared);
// Returns the guess without Lua, for times, decimals or bytes. A source with format = "debezium"
// guards these fields in every edition.
const struct name_list *plan_fields_named_as(struct plan *p, enum type_kind kind);

#endif
