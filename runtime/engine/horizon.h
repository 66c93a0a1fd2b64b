// SPDX-License-Identifier: Apache-2.0
//
// Lateness, as operators see it. An operator's horizon is the latest event time at which a record
// could have affected something that the operator has emitted or deleted. The engine makes the one
// test (run/run_late_records.c): a record is late if it is older than the watermark, and not newer
// than the horizon. It then sets o->late for the call of process(), and counts the record
// afterwards. The operator may only say what has become of the record, or show from the state of
// its key that nothing was lost.
//
// A horizon must not depend on where steps end, or on what a cache holds. Expired state is deleted
// at no particular moment, so its horizon follows from the watermark and the oldest record.
//
// So an operator that has emitted and deleted nothing finds no record late, but windows, sorts and
// the wait of a stream join end even if they are empty. A join with a table is not late if it finds
// its row or passes on a tombstone, and a changelog's into never is. Every operator that drops a
// record counts it, and so does a sort. Others count it only if no operator before or after them
// does.
//
// Timers can fire while another partition delays the watermark, so a record that is older only than
// its own partition's watermark can be late too. A record that arrives after its deadline has fired
// is late only if it is also out of order.
//
// A retry is judged by the watermark of its first arrival, at every key that it has locked. It can
// still be late after a skip is undone, or if its time is edited to before the watermark that it
// had raised. A rebuild reads only the edited time, and counts that record.
#ifndef LEAT_ENGINE_HORIZON_H
#define LEAT_ENGINE_HORIZON_H

#include "runtime/base/minmax.h"
#include "runtime/engine/operator.h"

#define HORIZON_NONE INT64_MIN // no record is late

// Returns the value of a mark that has never been moved.
static inline int64_t horizon_mark_unset(enum horizon_mark m)
{
    return m < MARK_OLDEST ? HORIZON_NONE : INT64_MAX;
}

// Moves a mark to `time`, if that is later or, for the oldest record, earlier.
static inline void horizon_note(struct operator *o, enum horizon_mark m, int64_t time)
{
    if (m < MARK_OLDEST ? time > o->marks[m] : time < o->marks[m])
        operator_set_mark(o, m, time);
}

// Returns the horizon of state that expires `keep_ms` after its record, or never if that is
// negative. `oldest` is the state's mark.
static inline int64_t horizon_of_expiry(const struct operator *o, enum horizon_mark oldest,
                                        int64_t keep_ms)
{
    if (keep_ms < 0 || add_saturated(o->marks[oldest], keep_ms) >= o->watermark)
        return HORIZON_NONE;
    return o->watermark - 1;
}

// Notes that no state which the record needs has expired. Timers and rows may still make it late.
static inline void horizon_state_is_intact(struct operator *o, const struct event *ev)
{
    if (ev->time > o->marks[MARK_EMITTED] && ev->time > o->marks[MARK_ROWS])
        o->late = ON_TIME;
}

// Notes that the event uses its key's state, which has a ttl. `touched` is the time of the state's
// newest record, or INT64_MIN if the key has no state. A state may be the successor of one that
// has expired, and a record from before its beginning would have belonged to that one.
static inline void horizon_use_state(struct operator *o, const struct event *ev, int64_t touched,
                                     int64_t ttl_ms)
{
    if (touched == INT64_MIN) {
        if (add_saturated(o->marks[MARK_OLDEST], ttl_ms) < operator_forgets_by(o, ev->time))
            horizon_note(o, MARK_RENEWED, ev->time);
        horizon_note(o, MARK_OLDEST, ev->time);
    } else if (o->late != ON_TIME && ev->time >= min_i64(touched, o->marks[MARK_RENEWED])) {
        horizon_state_is_intact(o, ev);
    }
}

#endif
