// SPDX-License-Identifier: Apache-2.0
//
// Detects a wrong wall clock by a majority vote of the nodes, without I/O.
// Each node's wall time is stored as its lead over this node's monotonic clock. So a step of this
// node's own clock shows at once, and a node that has stopped still has its vote.
//
// A delayed message makes its sender seem behind, and never ahead. The estimate is therefore the
// highest reading of a short window.
//
// Raft's greetings carry the wall time. An elected node whose clock is wrong copies records until a
// member can take over, but its broker keeps following, so it neither dates events nor applies
// retention (control: trust_any_clock). A leader whose clock jumps hands over at its next tick. It
// serves until then, and for as long as no member can take over.
#ifndef LEAT_CLUSTER_CLOCK_COMPARISON_H
#define LEAT_CLUSTER_CLOCK_COMPARISON_H

#include "runtime/cluster/raft_driver.h"

enum { CLOCK_SKEW_MS_MAX = 5000 };

struct node_clock {
    int32_t node;      // 0 in an unused entry
    int64_t lead_ms;   // the estimate of its wall clock minus this node's monotonic clock
    int64_t read_ms;   // the monotonic time of the last reading
    int64_t window_ms; // the monotonic time at which the window began
    int64_t best_ms;   // the highest lead in the window, or INT64_MIN
};

// A zeroed struct knows no clock.
struct clock_comparison {
    struct node_clock at[RAFT_MEMBERS_MAX];
};

// Adds a reading of another node's clock, which was received at the monotonic time `now_ms`.
void clock_comparison_note(struct clock_comparison *c, int32_t node, int64_t wall_ms,
                           int64_t now_ms);
// Sets this node's own clock, which needs no window.
void clock_comparison_set_own(struct clock_comparison *c, int32_t node, int64_t wall_ms,
                              int64_t now_ms);
// Returns by how much the node's clock is ahead of a majority of the voters that agree with each
// other; negative if it is behind. Returns 0 if it is close to that majority, or if there is none.
int64_t clock_comparison_skew(const struct clock_comparison *c, const struct raft_members *members,
                              int32_t node);
// Returns the node's entry, or NULL.
const struct node_clock *clock_comparison_find(const struct clock_comparison *c, int32_t node);

#endif
