// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/recent_samples.h"

#include "runtime/base/assert.h"

void recent_samples_add(struct recent_samples *s, int64_t value)
{
    size_t hole = 0;

    if (s->n < RECENT_SAMPLES_MAX)
        hole = s->n++;
    else
        while (s->sorted[hole] != s->ring[s->next])
            hole++;
    for (; hole > 0 && s->sorted[hole - 1] > value; hole--)
        s->sorted[hole] = s->sorted[hole - 1];
    for (; hole + 1 < s->n && s->sorted[hole + 1] < value; hole++)
        s->sorted[hole] = s->sorted[hole + 1];
    s->sorted[hole] = s->ring[s->next] = value;
    s->next = (s->next + 1) % RECENT_SAMPLES_MAX;
}

int64_t recent_samples_percentile(const struct recent_samples *s, size_t percent)
{
    ASSERT(percent < 100);
    return s->sorted[s->n * percent / 100];
}
