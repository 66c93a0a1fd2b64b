// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/histogram.h"

const int64_t histogram_bound_us[HISTOGRAM_BOUNDS] = {
    100, 500, 1000, 2500, 5000, 10000, 25000, 50000, 100000, 250000, 1000000, 10000000};

void histogram_add(struct histogram *h, int64_t us)
{
    int i = 0;

    while (i < HISTOGRAM_BOUNDS && us > histogram_bound_us[i])
        i++;
    atomic_fetch_add_explicit(&h->buckets[i], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->sum_us, us, memory_order_relaxed);
}

struct histogram_counts histogram_read(const struct histogram *h)
{
    struct histogram_counts c = {.sum_us = h->sum_us};

    for (int i = 0; i < HISTOGRAM_BOUNDS; i++) {
        c.count += h->buckets[i];
        c.up_to[i] = c.count;
    }
    c.count += h->buckets[HISTOGRAM_BOUNDS];
    return c;
}
