// SPDX-License-Identifier: Apache-2.0
//
// Finds the work that the old version has yet to do because of its parked records, so that the new
// version publishes the outputs of that work at the switchover.
//
//   an output comes from                          it is matched with a parked record by
//   an input record                               its position and place (parked_reach.h)
//   a timer, window, join or buffer that fires    that item's operator, key and time
//   any other derived record                      the output's own key, time and place
//
// Only timers and windows have unique names, and a rebuild does not repeat ticks or deadlines as
// they were. So any other parked derived record is *ambiguous*, as is one whose results wait again.
// That matters if it leads to an output of events, or of rows under another key.
#ifndef LEAT_JOBS_REBUILD_PARKED_WORK_H
#define LEAT_JOBS_REBUILD_PARKED_WORK_H

#include "runtime/jobs/rebuild/parked_reach.h"

struct pending_handover;
struct pending_item;

// A key's results wait if their time is at least `from`, and they were not due at `watermark`.
struct postponed {
    int64_t from, watermark;
    int64_t clock; // when the key's first record was parked
};

// All zero is valid, but `old` and `reach.lineage` must be set before any use.
struct parked_work {
    const struct primary *old;
    struct parked_reach reach;
    // Keys whose timers and windows the old version has postponed because a record failed. Maps
    // each to a struct postponed.
    struct hashmap deferred;
    struct arena arena;
    struct buf name;
};

// Tests whether the row comes from a record that has no position in an input.
bool parked_work_is_derived(const struct outbox_row *r);
// Tests for a parked *result*: a derived record whose outputs have yet to be published.
bool parked_work_is_result(struct parked_work *w, const struct primary_parked *p);

void parked_work_deinit(struct parked_work *w);
// Reads the old version's locks anew, and watches the operators whose firings must be told apart.
void parked_work_load(struct parked_work *w, const struct plan *p, struct pending_handover *h);
// Finds whether the old version has run what caused the row, at the question's place.
enum reach parked_work_ask(struct parked_work *w, const struct outbox_row *r,
                           struct reach_question q);
// Returns the time from which the old operator `op` has postponed the timers or deadlines of the
// key of `x`, whichever kind that is; INT64_MAX if it has not.
int64_t parked_work_first_unfired(struct parked_work *w, struct bytes op,
                                  const struct pending_item *x);
// Tests whether the result of `op` with this key and time is parked or postponed. `due` is the
// watermark at which it is emitted, or INT64_MAX if it is known to be pending.
bool parked_work_has_result(struct parked_work *w, struct bytes op, struct bytes key, int64_t time,
                            int64_t due);
// Counts the parked results, and gives the primary_name() of an ambiguous one, or BYTES_NULL.
int64_t parked_work_count_results(struct parked_work *w, struct bytes *ambiguous);
// Counts the parked input records that arrived behind the watermark of an operator that leads to
// events, and gives the primary_name() of one.
int64_t parked_work_count_late(struct parked_work *w, struct bytes *example);

#endif
