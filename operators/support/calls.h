// SPDX-License-Identifier: Apache-2.0
//
// What a user function gave back, sent down the chain: first what ctx:emit said, in order, then the
// value it returned; nil sends nothing. For map and for the functions of match.
#ifndef LEAT_OPERATORS_SUPPORT_CALLS_H
#define LEAT_OPERATORS_SUPPORT_CALLS_H

#include "operators/operators.h"

// Emits what the function gave to ctx:emit, with the keys that it named.
int operator_emit_emitted(struct operator *o, struct event *ev, const struct fn_call *call,
                          struct err *e) LEAT_CHECKED;
int operator_call_and_emit(struct operator *o, struct fn *f, struct event *ev,
                           struct err *e) LEAT_CHECKED;

// Calls a function that may be given the rows of a changelog. A deletion is given as nil, and a
// function that does not expect it (it reads a field of nil) returns nothing instead of failing,
// unless it may write tables.
int operator_call_row(struct operator *o, struct fn *f, struct event *ev, struct fn_call *call,
                      struct err *e) LEAT_CHECKED;

// Emits all that a finished call has given: first the values of ctx:emit, then its result.
int operator_emit_call(struct operator *o, struct event *ev, const struct fn_call *call,
                       struct err *e) LEAT_CHECKED;

#endif
