// SPDX-License-Identifier: Apache-2.0
//
// The primary key of a captured row, as a value for an output's key schema.
#ifndef LEAT_OPERATORS_SUPPORT_CAPTURED_KEY_H
#define LEAT_OPERATORS_SUPPORT_CAPTURED_KEY_H

#include "runtime/plan/plan.h"

// Returns the event's key, decoded for the type `wanted` if it is still the one from from.table.
struct value captured_key_for(const struct plan *p, const struct event *ev,
                              const struct type *wanted, struct arena *a);

#endif
