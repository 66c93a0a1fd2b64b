// SPDX-License-Identifier: Apache-2.0
//
// What a job's status says about its inputs.
#include "runtime/engine/input.h"

#include <stdio.h>

// Whether a timestamp, read as seconds, lies between September 2001 and tomorrow. Timestamps that
// are small on purpose count from zero and rarely get that far.
static bool looks_like_seconds(int64_t timestamp, int64_t now)
{
    return timestamp >= 1000000000 && timestamp <= now / 1000 + 86400;
}

// Such records are not parked, as those with seconds in a `time` field are: a job that does not
// care about time handles them correctly.
void inputs_tell_seconds(const struct inputs *in, int64_t now, char *out, size_t n)
{
    out[0] = 0;
    for (int i = 0; i < in->n_parts; i++) {
        const struct input_part *p = &in->parts[i];
        int64_t newest = in->sources[p->source].wm.parts[p->slot].newest;

        if (in->sources[p->source].plan->has_time || !looks_like_seconds(newest, now))
            continue;
        snprintf(out, n,
                 "records of %.90s have timestamps like %lld: in milliseconds that is early in "
                 "1970. Seconds? Have the producer send milliseconds, or give the source "
                 "time = \"$time * 1000\"",
                 in->sources[p->source].plan->topic, (long long)newest);
        return;
    }
}

int64_t inputs_stable_ends(const struct inputs *in)
{
    int64_t sum = 0;

    for (int i = 0; i < in->n_parts; i++) {
        const struct input_part *p = &in->parts[i];
        if (p->log != NULL && p->log->ops->in_process)
            sum += p->stable > p->next ? p->stable : p->next;
    }
    return sum;
}

int64_t inputs_lag(const struct inputs *in)
{
    int64_t lag = 0;

    for (int i = 0; i < in->n_parts; i++)
        if (in->parts[i].next >= 0 && in->parts[i].stable > in->parts[i].next)
            lag += in->parts[i].stable - in->parts[i].next;
    return lag;
}

int64_t inputs_held(const struct inputs *in)
{
    int64_t held = 0;

    for (int i = 0; i < in->n_parts; i++)
        held += in->parts[i].hold.offsets;
    return held;
}
