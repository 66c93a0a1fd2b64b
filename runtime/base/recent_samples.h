// SPDX-License-Identifier: Apache-2.0
//
// Exact percentiles of the most recent samples. A zeroed struct is empty.
#ifndef LEAT_BASE_RECENT_SAMPLES_H
#define LEAT_BASE_RECENT_SAMPLES_H

#include <stddef.h>
#include <stdint.h>

enum { RECENT_SAMPLES_MAX = 256 };

struct recent_samples {
    size_t n, next;
    int64_t ring[RECENT_SAMPLES_MAX]; // in order of arrival; `next` is overwritten next
    int64_t sorted[RECENT_SAMPLES_MAX];
};

// Adds a sample, in place of the oldest one if the window is full.
void recent_samples_add(struct recent_samples *s, int64_t value);
// Returns the sample that has `percent` of them before it in sorted order, or 0 if there is none.
int64_t recent_samples_percentile(const struct recent_samples *s, size_t percent);

#endif
