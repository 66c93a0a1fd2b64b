// SPDX-License-Identifier: Apache-2.0
//
// What the file of a word needs: the interfaces of the engine and of the plan, and the functions
// that several operators share. An operator's private struct starts with `struct operator`.
#ifndef LEAT_OPERATORS_OPERATORS_H
#define LEAT_OPERATORS_OPERATORS_H

#include "runtime/engine/horizon.h"
#include "runtime/engine/operator.h"
#include "runtime/plan/plan_type_inference.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/settings/setting_fingerprint.h"
#include "runtime/plan/settings/setting_explain.h"
#include "runtime/plan/operator_definition.h"

// The operator of a node whose work somebody else does, such as a source.
extern const struct operator_type operator_passive;
// The three operators of the word `aggregate`.
extern const struct operator_type operator_aggregate, operator_session, operator_last;

// `due` and `watermark` for an operator that only reads o->watermark. The engine keeps that field
// up to date for operators that have these two.
int64_t operator_never_due(struct operator *o);
int operator_nothing_due(struct operator *o, int64_t w, struct err *e);

// The event with another value. The view has no field plan: whoever receives it brings their own.
struct event event_with_value(const struct event *ev, struct value v, struct arena *a);
// Emits the event with another value. Its view has the readers' field plan, to save them a copy.
int operator_emit_value(struct operator *o, const struct event *ev, struct value v,
                        struct err *e) LEAT_CHECKED;

// Returns the event from which a key can be computed. That is the event itself, or for a deletion
// the row as it was, which is put into `before`.
struct event *event_or_old(struct operator *o, struct event *ev, struct event *before);

// Returns the fields of a :select node, or NULL with *n = 0 for another operator.
const struct plan_field *select_fields(const struct plan_node *node, int *n);

#endif
