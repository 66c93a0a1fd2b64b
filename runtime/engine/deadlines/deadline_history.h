// SPDX-License-Identifier: Apache-2.0
//
// The rounds of deadlines that an earlier run of a job has journalled. A rebuild or a replay fires
// its deadlines at those offsets and clocks, and so repeats each race between a deadline and a
// record with the same outcome. Implemented by projections/inspect/deadline_journal.c.
//
// The rounds are kept until all earlier input is deleted. They do not fix the order of deadlines
// relative to timers and windows. If a deadline is overdue only under new code, and the old version
// still waits for it, its outputs are published at the switch.
#ifndef LEAT_ENGINE_DEADLINES_DEADLINE_HISTORY_H
#define LEAT_ENGINE_DEADLINES_DEADLINE_HISTORY_H

#include "runtime/engine/store.h"

struct deadline_history {
    // Gives the first round with a number above `after`. Returns 1, or 0 if there is none for now.
    int (*next)(struct deadline_history *h, int64_t after, struct arena *a,
                struct deadline_round *out, struct err *e);
    // Gives the earlier run's NUMBER_DEADLINE_SET_BACK, or 0.
    int (*last_set_back)(struct deadline_history *h, int64_t *number, struct err *e);
    // Called when the job is closed. May be NULL.
    void (*close)(struct deadline_history *h);
};

#endif
