// SPDX-License-Identifier: Apache-2.0
//
// Counts durations in fixed buckets. Any thread may add and read without a lock. All zeroes is an
// empty histogram.
#ifndef LEAT_BASE_HISTOGRAM_H
#define LEAT_BASE_HISTOGRAM_H

#include <stdatomic.h>
#include <stdint.h>

enum { HISTOGRAM_BOUNDS = 12 };

// The upper bounds of the buckets, rising. One more bucket takes what is longer.
extern const int64_t histogram_bound_us[HISTOGRAM_BOUNDS];

struct histogram {
    _Atomic int64_t buckets[HISTOGRAM_BOUNDS + 1];
    _Atomic int64_t sum_us;
};

struct histogram_counts {
    int64_t up_to[HISTOGRAM_BOUNDS]; // how many took at most the bound
    int64_t count, sum_us;
};

void histogram_add(struct histogram *h, int64_t us);
struct histogram_counts histogram_read(const struct histogram *h);

#endif
