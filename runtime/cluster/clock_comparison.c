// SPDX-License-Identifier: Apache-2.0
#include "runtime/cluster/clock_comparison.h"

#include <stdlib.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"

enum { WINDOW_MS = 300 };

const struct node_clock *clock_comparison_find(const struct clock_comparison *c, int32_t node)
{
    for (size_t i = 0; i < ARRAY_LEN(c->at); i++)
        if (c->at[i].node == node)
            return &c->at[i];
    return NULL;
}

// Returns the node's entry. A new one replaces the entry that was read least recently.
static struct node_clock *entry_of(struct clock_comparison *c, int32_t node, int64_t lead_ms,
                                   int64_t now_ms)
{
    struct node_clock *oldest = c->at;

    ASSERT(node > 0);
    for (struct node_clock *n = c->at; n < c->at + ARRAY_LEN(c->at); n++) {
        if (n->node == node)
            return n;
        oldest = n->read_ms < oldest->read_ms ? n : oldest;
    }
    *oldest = (struct node_clock){node, lead_ms, now_ms, now_ms, INT64_MIN};
    return oldest;
}

void clock_comparison_note(struct clock_comparison *c, int32_t node, int64_t wall_ms,
                           int64_t now_ms)
{
    struct node_clock *n = entry_of(c, node, wall_ms - now_ms, now_ms);

    if (now_ms - n->read_ms >= WINDOW_MS) // after a pause, the first readings are old ones
        n->window_ms = now_ms;
    n->read_ms = now_ms;
    n->best_ms = max_i64(n->best_ms, wall_ms - now_ms);
    if (now_ms - n->window_ms < WINDOW_MS)
        return;
    n->lead_ms = n->best_ms;
    n->best_ms = INT64_MIN;
    n->window_ms = now_ms;
}

void clock_comparison_set_own(struct clock_comparison *c, int32_t node, int64_t wall_ms,
                              int64_t now_ms)
{
    struct node_clock *n = entry_of(c, node, 0, now_ms);

    n->lead_ms = wall_ms - now_ms;
    n->read_ms = now_ms;
}

// Returns whether the clocks of a majority of the voters lie in a range that begins at `low`.
static bool is_majority(const struct clock_comparison *c, const struct raft_members *members,
                        int64_t low)
{
    int n = 0;

    for (int i = 0; i < members->n; i++) {
        const struct node_clock *other = clock_comparison_find(c, members->at[i].node);

        n += members->at[i].is_voter && other != NULL && other->lead_ms >= low &&
             other->lead_ms - low <= CLOCK_SKEW_MS_MAX;
    }
    return n > raft_members_count_voters(members) / 2;
}

int64_t clock_comparison_skew(const struct clock_comparison *c, const struct raft_members *members,
                              int32_t node)
{
    const struct node_clock *own = clock_comparison_find(c, node);
    int64_t skew_ms = 0;

    if (own == NULL || fail_switch("trust_any_clock"))
        return 0;
    for (int i = 0; i < members->n; i++) {
        const struct node_clock *low = clock_comparison_find(c, members->at[i].node);

        if (low == NULL || !is_majority(c, members, low->lead_ms))
            continue;
        skew_ms = own->lead_ms - low->lead_ms;
        if (llabs(skew_ms) <= CLOCK_SKEW_MS_MAX)
            return 0;
    }
    return skew_ms;
}
