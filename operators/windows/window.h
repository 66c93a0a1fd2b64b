// SPDX-License-Identifier: Apache-2.0
//
// Window arithmetic: which windows a time belongs to and when they close. Windows of a fixed size
// start at the multiples of `every` since the epoch (negative ones too), moved by `offset`, and are
// [start, start + size). With a time zone they begin when its clocks show that time: a day of 23 or
// 25 hours is a day, a shift of 8 hours may have 7 or 9, an hour that clocks show twice is one, and
// what the zone skipped is none. Months begin on their first day.
//
// Times are years 1 to 9999 (datetime.h) and spans at most WINDOW_SPAN_MAX, both checked at the
// door, so that no sum here overflows.
#ifndef LEAT_OPERATORS_WINDOWS_WINDOW_H
#define LEAT_OPERATORS_WINDOWS_WINDOW_H

#include "runtime/engine/operator.h"
#include "runtime/plan/operator_setting.h"

#define WINDOW_SPAN_MAX (INT64_C(10000) * 366 * 24 * 3600 * 1000)
#define WINDOWS_PER_RECORD_MAX 10000 // a hopping window with more is refused at load

// LEAT_EINVAL for impossible sizes.
int window_check(const struct plan_window *w, struct err *e) LEAT_CHECKED;

// LEAT_ETIME when t is outside of the calendar.
int window_time_check(int64_t t, struct err *e) LEAT_CHECKED;

// The starts of the windows that hold t: *first, the next ones, ... *last. LEAT_ETIME when t is
// outside of the calendar.
int window_of(const struct plan_window *w, int64_t t, int64_t *first, int64_t *last,
              struct err *e) LEAT_CHECKED;

int64_t window_next(const struct plan_window *w, int64_t start);
int64_t window_end(const struct plan_window *w, int64_t start);
// The watermark that closes the window: its end + grace.
int64_t window_deadline(const struct plan_window *w, int64_t start);
// Returns the latest time that is in a tumbling or hopping window which the watermark has closed.
int64_t window_horizon(const struct plan_window *w, int64_t watermark);
// operator_type.output_watermark of the three operators with windows.
int64_t window_output_watermark(const struct operator *o, enum plan_port port, int64_t w);
// The hook `touches` of the operators that run an aggregate.
unsigned window_touches(const struct operator *o);
unsigned window_node_touches(const struct plan_node *n);
// No window that starts before it is open at that watermark.
int64_t window_open_from(const struct plan_window *w, int64_t watermark);

// A window is a part of its aggregate's node. The word `aggregate` calls these for that part.
extern const struct setting window_settings[];
// Refuses impossible sizes, and loads the time zone.
int window_prepare(struct plan *p, struct plan_window *w, struct err *e) LEAT_CHECKED;
void window_lint(struct plan *p, const struct plan_node *n);
void window_says(const struct plan_node *n, struct buf *out);

#endif
