// SPDX-License-Identifier: Apache-2.0
//
// Operator actions on the dead letters of sinks. They change the delivery, and never run the job's
// code. A dead letter is a row of _leat_parked with the class `sink`; its delivery stays in the
// queue, where it blocks the later ones of its key.
//
//   edit    the new value is stored beside the original, in the dead letter
//   retry   the delivery is due again; an edited value replaces its body, and gives it a new id.
//           An HTTP request is marked instead, for the job to render (delivery_render.h).
//           The dead letter stays, in the state `retry`, until the outcome is stored
//   skip    the delivery is deleted, and the dead letter stays with the reason
#ifndef LEAT_ENGINE_SINKS_DELIVERY_ACTIONS_H
#define LEAT_ENGINE_SINKS_DELIVERY_ACTIONS_H

#include "runtime/engine/dlq/decision.h"

// Applies the action to the dead letter's delivery, inside a step. The caller updates the letter.
int delivery_decide(struct store *s, const struct parked_row *letter, const struct decision *d,
                    struct arena *a, struct err *e) LEAT_CHECKED;
// Applies an action on a whole sink, inside a step.
int delivery_rule(struct store *s, const struct ruling *r, struct err *e) LEAT_CHECKED;

#endif
