// SPDX-License-Identifier: Apache-2.0
//
// A step is one transaction: what one batch of records did, together with the offsets after it.
//
//   starts   when there is a record, a retry, a tick, a window to close, a watermark that an idle
//            partition has released, or a new position to note; not while the last commit is
//            younger than the gap, nor while too many outbox rows wait for their destinations
//   ends     at a cap (records, output bytes, time, parked records, memory of operators), when
//            everything is read, or when a partition has more but not here
//   fails    back to before begin, then:
//
//        in              a record's class            passes by itself      anything else
//        records         again, record by record     wait                  stop; again when a
//                                                                          record overran
//        flush           again, record by record     wait                  stop
//        the same again  stop: nobody to blame       wait                  stop
//        commit          stop                        wait                  stop
//
// The errors that pass by themselves are a full disk, a busy or locked file, a time-out, a failed
// connection, and a lack of memory or descriptors (class.h). So a full disk does not stop the job:
// it waits, and tries the step again after growing pauses.
//
// A record that fails by itself is parked and does not come here. A constraint that breaks when
// many records' aggregates are written at once names no record, nor does a sum that overflows when
// its row is read, which aggregates put off until the flush or a window's end. The same batch run
// again with a flush after each record does, because a run is a function of its batch.
//
// The cap of time is for latency. Where writing takes a good part of that anyway, because the keys
// are many, a step may collect for four times as long as the last one took to write, up to ten
// times the cap or half of that write: fewer, larger steps write each page less often. The cap of
// records grows in the same proportion up to ten times, unless the job has written one. It does not
// grow for a step that has as many outputs as the cap was: these cost the same in a step of any
// size. A job that keeps up meets neither cap.
#include "runtime/engine/step.h"

#include "runtime/base/limits.h"
#include "runtime/engine/class.h"

enum { COLLECT_PER_WRITE = 4, REFRESH_RECORDS_MIN = 1000 };

enum step_verdict step_judge(enum step_phase phase, int rc, bool careful)
{
    if (rc == LEAT_EOVERRUN && phase == STEP_RECORDS)
        return STEP_AGAIN;
    if (class_of(rc) != 0)
        return phase != STEP_COMMIT && !careful ? STEP_AGAIN_CAREFUL : STEP_STOP;
    return class_is_passing(rc) ? STEP_WAIT : STEP_STOP;
}

enum step_start step_wanted(const struct step_wish *w)
{
    if (!w->record && !w->retry && !w->tick && !w->closing && !w->released && !w->unplaced)
        return STEP_NO;
    if (w->outbox_waiting >= w->outbox_max)
        return STEP_BLOCKED;
    return w->since_commit_ms < w->gap_ms ? STEP_TOO_SOON : STEP_YES;
}

int64_t step_collect_ms(int64_t every_ms, int64_t write_ms)
{
    int64_t longest = every_ms < INT64_MAX / 10 ? every_ms * 10 : INT64_MAX;

    if (write_ms >= longest / COLLECT_PER_WRITE)
        return longest > write_ms / 2 ? longest : write_ms / 2;
    return write_ms * COLLECT_PER_WRITE < every_ms ? every_ms : write_ms * COLLECT_PER_WRITE;
}

int64_t step_collect_records(int64_t written, int64_t write_ms)
{
    if (written > 0)
        return written;
    write_ms = write_ms < (int64_t)10 * STEP_MS_MAX ? write_ms : (int64_t)10 * STEP_MS_MAX;
    return STEP_RECORDS_MAX / STEP_MS_MAX * step_collect_ms(STEP_MS_MAX, write_ms);
}

// The lower bound keeps the cost of a large fan-out, which is the same for one record as for many,
// from being paid for each record.
int64_t step_refresh_cap(int64_t cap, int64_t records, int64_t refresh_ms, int64_t every_ms)
{
    if (refresh_ms > every_ms) {
        cap = records * every_ms / refresh_ms;
        return cap > REFRESH_RECORDS_MIN ? cap : REFRESH_RECORDS_MIN;
    }
    if (refresh_ms > every_ms / 2 || records < cap)
        return cap;
    return cap < STEP_RECORDS_MAX ? 2 * cap : 0;
}

bool step_full(const struct step_size *s, const struct step_caps *c)
{
    return s->records >= c->records || s->bytes >= c->bytes || s->elapsed_ms >= c->every_ms ||
           s->parked >= c->parked || s->memory;
}

int64_t step_backoff(int64_t last_ms)
{
    return last_ms == 0 ? 1000 : last_ms >= 15000 ? 30000 : last_ms * 2;
}
