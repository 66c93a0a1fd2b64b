// SPDX-License-Identifier: Apache-2.0
//
// Watermark propagation in a running plan. The job supplies the watermarks of its sources and
// clocks; this module passes them through the operators, deletes expired rows, and reports when a
// step must end early. See run_event_time.c.
#ifndef LEAT_ENGINE_RUN_RUN_EVENT_TIME_H
#define LEAT_ENGINE_RUN_RUN_EVENT_TIME_H

#include "runtime/engine/run/run.h"

// Creates the event-time state of `r`, which must be open and outlive it.
struct run_time *run_time_new(struct run *r);
void run_time_free(struct run_time *rt);
// Sets where the watermark of a source node is read from.
void run_time_follow(struct run_time *rt, int source, const struct watermark *m);
// Restores all watermarks to their last committed values, without closing anything. Call it at the
// start and after an abort, once the sources' own watermarks are the committed ones.
int run_time_restore(struct run_time *rt, int64_t now, struct err *e) LEAT_CHECKED;

// Tests whether a record must advance the watermark before it runs, because results depend on its
// order relative to the windows and timers that it triggers.
bool run_time_moves_first(const struct run_time *rt);

// --- between steps ---

// Tests whether a window, timer or row would expire at wall-clock time `now` without new records.
bool run_time_is_due(struct run_time *rt, int64_t now);
// Returns the next wall-clock time at which something is due without new records, or INT64_MAX.
int64_t run_time_next_due(const struct run_time *rt, int64_t now);
// Tests whether an operator lags `w`, to which idle sources have let it go in another version of
// the job. That can happen where inputs meet, and after a temporal join that waits.
// With `raises`, the next step takes it there.
bool run_time_raise_meeting(struct run_time *rt, int node, int64_t w, bool raises);

// --- in a step ---

// Begins a batch: finishes the work that the previous batch left over, then propagates the source
// watermarks that the wall clock has advanced.
int run_time_begin(struct run_time *rt, struct err *e) LEAT_CHECKED;
// Notes that a source has read a record, and propagates its watermark if `moved` is true.
int run_time_record(struct run_time *rt, int source, bool moved, struct err *e) LEAT_CHECKED;
// Does the same for a record that was read earlier, and left the source's watermark at `w`.
int run_time_replay(struct run_time *rt, int source, int64_t w, struct err *e) LEAT_CHECKED;
// Returns run.expected for a record of that time from the partition in `slot`.
int64_t run_time_expect(const struct run_time *rt, int source, int slot, int64_t time);
// Advances the watermark of an `every` node to the step's clock, or as far as row expiry allows.
int run_time_tick(struct run_time *rt, int node, struct err *e) LEAT_CHECKED;
// Fires the windows and timers that are due at the current watermarks, then deletes expired rows.
int run_time_catch_up(struct run_time *rt, struct err *e) LEAT_CHECKED;
// Tests whether more is due than this step can handle. The step must then end before the next
// record.
bool run_time_is_held(const struct run_time *rt);
// Tests whether the last committed batch ended early, with windows, timers or row expiry left over.
bool run_time_was_held(const struct run_time *rt);
// Test whether this step, or the last one, has left work because it was full. Unlike the end of row
// expiry, that point depends on the job's memory, so a replay cannot find it again.
bool run_time_is_paused(const struct run_time *rt);
bool run_time_was_paused(const struct run_time *rt);
// Lowers the watermarks that lie after `clock`, once those of the sources have been set back to
// `lowest` or above. Call it between the flush and run_time_save, and restore after the commit.
int run_time_set_back(struct run_time *rt, int64_t clock, int64_t lowest,
                      struct err *e) LEAT_CHECKED;
// Stores, with the step's commit, the watermarks that cannot be derived from those of the sources.
int run_time_save(struct run_time *rt, struct err *e) LEAT_CHECKED;
void run_time_committed(struct run_time *rt);

#endif
