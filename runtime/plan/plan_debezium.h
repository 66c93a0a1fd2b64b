// SPDX-License-Identifier: Apache-2.0
//
// Validation of sources with format = "debezium". Downstream, such a source is a changelog of JSON
// rows, like from.table.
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
