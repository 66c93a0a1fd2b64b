// SPDX-License-Identifier: Apache-2.0
//
// Validation of sources with format = "debezium". Downstream, such a source is a changelog of JSON
// rows, like from.table.
//
// A column that is not in `types` parks its record if a number would become a time, if a string
// that could be base64 would become a decimal, or if a string would go to a blob column. Columns
// are followed through expressions, joins, tables and the copies that Lua functions make. Any
// column with the name of such a destination needs a type too.
//
// A record is also parked if an expression would test a string of digits for equality with a
// number.
#ifndef LEAT_PLAN_PLAN_DEBEZIUM_H
#define LEAT_PLAN_PLAN_DEBEZIUM_H

#include "runtime/plan/plan.h"

// The choices for the `format` of `from`: those of format_names, and then "debezium".
extern const char *const plan_source_format_names[];

// Checks the settings that go with that last choice, which sets source.debezium.on.
int plan_debezium_check(struct plan *p, struct plan_node *n, struct err *e) LEAT_CHECKED;
// The pass that completes source.debezium.options, which every source gets. It rejects a source
// that is split among shards, and warns where a job unwraps Debezium's envelopes itself.
int plan_pass_debezium(struct plan *p, struct err *e) LEAT_CHECKED;

#endif
