// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/process_clocks.h"

void process_clocks_add(struct process_clocks *c, int64_t later_ms, int64_t earlier_ms)
{
    c->n_others++;
    if (later_ms > PROCESS_CLOCK_SKEW_MS_MAX) {
        c->n_later++;
        c->later_ms = later_ms;
    } else if (earlier_ms > PROCESS_CLOCK_SKEW_MS_MAX) {
        c->n_earlier++;
        c->earlier_ms = earlier_ms;
    }
}

static bool is_majority(const struct process_clocks *c, int n)
{
    return n > (c->n_others + 1) / 2;
}

bool process_clocks_is_wrong(const struct process_clocks *c)
{
    return is_majority(c, c->n_earlier) || is_majority(c, c->n_later);
}

int64_t process_clocks_skew(const struct process_clocks *c)
{
    if (is_majority(c, c->n_others + 1 - c->n_earlier - c->n_later)) {
        return 0;
    }
    return c->n_earlier > c->n_later ? c->earlier_ms : -c->later_ms;
}
