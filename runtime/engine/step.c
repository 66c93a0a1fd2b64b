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
//        a deferred      again, writing directly     wait                  stop
//        write
//        anywhere else   stop                        wait                  stop
//
// TABLES_REDO from a buffered or deferred write also repeats the step with direct writes.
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
// size. So do appended rows, and large steps would only keep the job and its writer from working
// at the same time. Therefore a write counts in full only if a quarter of it has changed existing
// pages, and below that in proportion. A job that keeps up meets neither cap.
//
// A write below 4 MiB always counts in full. A job without tables, state or a written cap of
// records ends a step early once the last commit has finished: after 4 MiB of outputs, and at least
// 1 MiB for each output partition. A version that is being built has the same caps, however many
// timers and rows its switch hands over.
#include "runtime/engine/step.h"

#include <stddef.h>

#include "runtime/base/limits.h"
#include "runtime/engine/class.h"
#include "runtime/engine/table.h"

enum { COLLECT_PER_WRITE = 4, REFRESH_RECORDS_MIN = 1000 };

static const struct {
    enum step_stage stage;
    enum step_event event;
    enum step_stage next;
} transitions[] = {
    {STAGE_NONE, STEP_ON_BEGIN, STAGE_RECORDS},  {STAGE_RECORDS, STEP_ON_FLUSH, STAGE_FLUSH},
    {STAGE_FLUSH, STEP_ON_REFRESH, STAGE_VIEWS}, {STAGE_VIEWS, STEP_ON_EMIT, STAGE_RECORDS},
    {STAGE_RECORDS, STEP_ON_WRITE, STAGE_WRITE}, {STAGE_FLUSH, STEP_ON_WRITE, STAGE_WRITE},
    {STAGE_WRITE, STEP_ON_SPILL, STAGE_RECORDS}, {STAGE_WRITE, STEP_ON_COMMIT, STAGE_NONE},
    {STAGE_WRITE, STEP_ON_SEAL, STAGE_SEALED},   {STAGE_SEALED, STEP_ON_COMMIT, STAGE_NONE},
    {STAGE_SEALED, STEP_ON_LOSE, STAGE_LOST},    {STAGE_NONE, STEP_ON_TRANSACT, STAGE_BETWEEN},
    {STAGE_BETWEEN, STEP_ON_COMMIT, STAGE_NONE},
};

#define FACT(name) offsetof(struct step_facts, name)

static const struct {
    size_t fact;
    unsigned rules_out; // bits of enum step_shortcut
} obstacles[] = {
    // A record is likely to be rolled back.
    {FACT(backs_off), STEP_BUFFER | STEP_DEFER | STEP_SEAL},
    {FACT(constrained), STEP_BUFFER | STEP_DEFER | STEP_SEAL},
    {FACT(careful_due), STEP_BUFFER | STEP_DEFER | STEP_SEAL},
    // Each write is checked against the locks before its record ends.
    {FACT(has_parked), STEP_DEFER | STEP_SEAL},
    // The job is not in a steady state, or would gain nothing from the queue.
    {FACT(is_first), STEP_DEFER | STEP_SEAL},
    {FACT(has_waited), STEP_DEFER | STEP_SEAL},
    {FACT(has_suspect), STEP_DEFER | STEP_SEAL},
    {FACT(just_promoted), STEP_DEFER | STEP_SEAL},
    {FACT(has_overrun), STEP_DEFER | STEP_SEAL},
    {FACT(disk_bound), STEP_DEFER | STEP_SEAL},
    {FACT(relay_busy), STEP_DEFER | STEP_SEAL},
    // Something waits for this commit, or its failure could not be undone in memory.
    {FACT(careful), STEP_SEAL},
    {FACT(stops), STEP_SEAL},
    {FACT(inputs_refuse), STEP_SEAL},
    {FACT(spills), STEP_SEAL},
    {FACT(has_rounds), STEP_SEAL},
    {FACT(outputs_refuse), STEP_SEAL},
};

_Static_assert(ARRAY_LEN(obstacles) == sizeof(struct step_facts), "each fact needs a row");

enum step_stage step_next(enum step_stage stage, enum step_event event)
{
    if (event == STEP_ON_ABORT)
        return stage != STAGE_SEALED ? STAGE_NONE : STAGE_INVALID;
    for (size_t i = 0; i < ARRAY_LEN(transitions); i++)
        if (transitions[i].stage == stage && transitions[i].event == event)
            return transitions[i].next;
    return STAGE_INVALID;
}

bool step_is_taken(enum step_outcome outcome)
{
    return outcome == STEP_COMMITTED || outcome == STEP_SEALED;
}

bool step_repeats(enum step_outcome outcome)
{
    return outcome >= STEP_REPEAT_PLAIN && outcome <= STEP_REPEAT_INPUTS;
}

enum step_outcome step_judge(const struct step_failure *f)
{
    bool in_records = !f->deferred && f->stage == STAGE_RECORDS;
    bool in_flush = !f->deferred && f->stage == STAGE_FLUSH;

    if (f->rc == TABLES_REDO && (f->deferred || f->optimistic))
        return STEP_REPEAT_PLAIN;
    if (f->rc == LEAT_EOVERRUN && in_records)
        return STEP_REPEAT_OVERRUN;
    if (class_of(f->rc) == 0)
        return class_is_passing(f->rc) ? STEP_WAIT : STEP_STOP;
    if (f->deferred)
        return STEP_REPEAT_PLAIN;
    return (in_records || in_flush) && !f->careful ? STEP_REPEAT_CAREFUL : STEP_STOP;
}

bool step_may(const struct step_facts *f, enum step_shortcut shortcut)
{
    for (size_t i = 0; i < ARRAY_LEN(obstacles); i++)
        if ((obstacles[i].rules_out & shortcut) != 0 &&
            *(const bool *)((const char *)f + obstacles[i].fact))
            return false;
    return true;
}

enum step_start step_wanted(const struct step_wish *w)
{
    if (!w->record && !w->retry && !w->tick && !w->closing && !w->released && !w->unplaced)
        return STEP_NO;
    if (w->outbox_waiting >= w->outbox_max)
        return STEP_BLOCKED;
    return w->since_commit_ms < w->gap_ms ? STEP_TOO_SOON : STEP_YES;
}

int64_t step_counted_write_ms(int64_t write_ms, int appended_percent)
{
    int counted = 4 * (100 - appended_percent);

    return counted < 100 ? write_ms * counted / 100 : write_ms;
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
