// SPDX-License-Identifier: Apache-2.0
//
// Computes the states of erased entities from their redacted events, and stores them with
// optimistic concurrency control, since commands keep arriving.
//
//   attempt   commands   an entity that has a later version by now
//   1         run        gets its new events folded, and waits for the next attempt
//   2         run        likewise
//   later     wait       likewise; the job rests, so its versions stop changing
#ifndef LEAT_JOBS_PURGE_ERASED_STATES_H
#define LEAT_JOBS_PURGE_ERASED_STATES_H

#include "runtime/jobs/erasure/erased_events.h"

// Folds the located events. LEAT_ELIMIT: the states are too large for one round.
int erased_states_fold(struct erased_events *x, struct err *e) LEAT_CHECKED;
int erased_states_replace(struct erased_events *x, struct err *e) LEAT_CHECKED;

#endif
