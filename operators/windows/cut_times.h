// SPDX-License-Identifier: Apache-2.0
//
// Warns once if min_by, max_by or top finds a tie between results of time(x), after that call has
// dropped the microseconds of some value. State does not keep them, so the tie may be real.
#ifndef LEAT_OPERATORS_WINDOWS_CUT_TIMES_H
#define LEAT_OPERATORS_WINDOWS_CUT_TIMES_H

#include "runtime/engine/operator.h"

struct cut_times {
    struct expr *argument; // x; NULL if the function has none, or once x has had microseconds
    bool warns;            // the next tie is logged
};

// Returns an entry for each of the `n` functions, or NULL if none ranks records by time(x).
struct cut_times *cut_times_new(const struct plan_aggregate *specs, int n);
void cut_times_free(struct cut_times *c, int n);
// Looks for microseconds in a record whose arguments have been evaluated.
void cut_times_note(struct cut_times *c, struct event *ev, struct arena *a);
// Reports a tie.
void cut_times_warn(struct cut_times *c, struct operator *o, const struct plan_aggregate *spec);

#endif
