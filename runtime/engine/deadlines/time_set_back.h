// SPDX-License-Identifier: Apache-2.0
//
// Sets back a job's time after a wrong clock has moved it into the future. Time otherwise only
// advances: events are never dated before earlier ones, and watermarks never decrease.
//
// A set-back takes the place of a round of deadlines (job_deadlines.h). So it happens between two
// records, after all input that existed when it was requested, and is journalled with its offsets.
// Rebuilds and replays repeat it there. In the journal, this line precedes the offsets:
//
//   back CLOCK FROM WITHIN WHO: REASON
//
// Invariants:
//
//   1. A set-back is one commit. Its step reads no record after it, and fires no deadline.
//   2. Watermarks are lowered after the operators have flushed, and the job then reloads all that
//      it has in memory. No operator sees its watermark decrease, other than across a restart.
//   3. A deadline is moved or left alone, but never created or removed.
//
// The problem time-ahead appears when the difference exceeds a minute, or the source's `ahead` if
// its own records carry the time. A set-back can be requested on any node. A shard that cannot read
// its inputs to their ends within 20 s does not change.
//
// A pending deadline up to --move before the job's time moves too, and fires at once, unless it is
// nearer to the clock than to that time. If it is also within --move of the clock, a correct record
// may have set it, so --accept is required. A deadline that has already fired does not fire again.
//
// Afterwards, new events, ctx.now and ticks follow the clock, and watermarks that were ahead return
// to it, less the source's `disorder`. Later records of a reopened window replace its row with one
// that lacks the earlier records. A session or a sliding window starts again. Records that a stream
// join has dropped, or emitted as unmatched, match no later record. Writes to a history are out of
// order until the clock reaches the misdated version. What a misdated record has written expires
// that much later.
//
// A job that loses its database takes the future time from its events again, and needs another
// set-back.
#ifndef LEAT_ENGINE_DEADLINES_TIME_SET_BACK_H
#define LEAT_ENGINE_DEADLINES_TIME_SET_BACK_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"
#include "runtime/engine/deadline_shift.h"

struct job;

enum { TIME_AHEAD_MS = 60000 }; // a job's time may be this far ahead of the clock without a report

// What a set-back changes.
struct time_survey {
    int64_t time; // the job's time if that is ahead, and otherwise INT64_MIN
    struct deadline_shift deadlines;
    bool lowers_watermarks;
};

// Returns how far the job's time is ahead of its clock, or 0 up to TIME_AHEAD_MS.
int64_t time_ahead_ms(const struct job *j);
// Finds what a set-back to `clock` would change. Call it between records.
int time_survey(struct job *j, int64_t clock, int64_t within_ms, struct time_survey *out,
                struct err *e) LEAT_CHECKED;
// These two carry out a set-back: the first between records, and the second after the flush.
int time_move_deadlines(struct job *j, struct deadline_shift *shift, struct err *e) LEAT_CHECKED;
int time_lower_watermarks(struct job *j, int64_t clock, struct err *e) LEAT_CHECKED;

// Appends the journal's line.
void time_set_back_write(const struct time_set_back *s, const char *note, struct buf *out);
// Returns 1 and removes the line if a round's text begins with one, and else 0 or LEAT_ECORRUPT.
int time_set_back_read(struct bytes *text, struct time_set_back *out, struct err *e) LEAT_CHECKED;

#endif
