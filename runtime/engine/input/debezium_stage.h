// SPDX-License-Identifier: Apache-2.0
//
// The stage (source_stage.h) of a source with format = "debezium".
#ifndef LEAT_ENGINE_INPUT_DEBEZIUM_STAGE_H
#define LEAT_ENGINE_INPUT_DEBEZIUM_STAGE_H

#include "runtime/engine/input/source_stage.h"

// Sets *out even after an error, so that the caller closes it.
int debezium_stage_open(struct source_stage **out, struct states *states, const struct plan_node *n,
                        struct err *e) LEAT_CHECKED;

#endif
