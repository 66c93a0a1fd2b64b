// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/breaker.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"

enum { TOLERANCE_PER_FAILURE = 8 };

void breaker_note_verdict(struct breaker *b)
{
    int64_t tolerance = max_i64(b->tolerance + TOLERANCE_PER_FAILURE * b->streak - 1, 0);

    *b = (struct breaker){.verdicts = b->verdicts + 1,
                          .tolerance = min_i64(tolerance, BREAKER_TOLERANCE_MAX)};
}

static void add_failed(struct breaker *b, int64_t seq)
{
    for (int i = 0; i < b->n_failed; i++)
        if (b->failed[i] == seq)
            return;
    if (b->n_failed < BREAKER_FAILURES)
        b->failed[b->n_failed++] = seq;
    b->streak++;
}

static bool note_while_closed(struct breaker *b, const struct breaker_failure *f)
{
    const struct queued *q = f->item;
    bool repeated = queued_has_failed(q), is_early = b->n_failed < BREAKER_FAILURES;

    if (fail_switch("sink_no_breaker")) // negative control: an outage parks everything
        return true;
    if (repeated && (q->failed_at < b->verdicts || q->d.parked_id != 0)) {
        b->open = b->unreachable && ++b->streak >= BREAKER_FAILURES + BREAKER_TOLERANCE_MAX;
        return true;
    }
    add_failed(b, q->d.seq);
    b->open = b->n_failed == BREAKER_FAILURES && (b->unreachable || !f->overtaken) &&
              (repeated || b->streak >= BREAKER_FAILURES + b->tolerance);
    return is_early || (!repeated && !f->is_last);
}

bool breaker_note_failure(struct breaker *b, const struct breaker_failure *f)
{
    b->unreachable = f->status == 0 || (f->status >= 502 && f->status <= 504);

    bool counts = !b->open && !f->probe && note_while_closed(b, f);
    // A failure that looks like an outage needs a new verdict each time to be known.
    if (f->alone && (f->item->d.attempts == 0 || b->unreachable))
        f->item->failed_at = b->verdicts;
    return counts;
}
