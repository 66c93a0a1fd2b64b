// SPDX-License-Identifier: Apache-2.0
#include "runtime/cluster/lease_renewal.h"

#include "runtime/base/minmax.h"

// Returns the latest time since which a majority of the voters has been heard, or -1.
static int64_t majority_heard_ms(const struct raft_view *v, int64_t now_ms)
{
    int64_t heard[RAFT_MEMBERS_MAX];
    int64_t latest = -1;
    int n_voters = 0;

    for (int i = 0; i < v->members.n; i++) {
        if (v->members.at[i].is_voter) {
            heard[n_voters++] = v->members.at[i].node == v->node ? now_ms : v->progress[i].heard_ms;
        }
    }
    for (int i = 0; i < n_voters; i++) {
        int n_since = 0;

        for (int k = 0; k < n_voters; k++) {
            n_since += heard[k] >= heard[i];
        }
        if (n_since > n_voters / 2) {
            latest = max_i64(latest, heard[i]);
        }
    }
    return latest;
}

bool lease_renewal_step(struct lease_renewal *r, const struct renewal_facts *f)
{
    const struct raft_view *v = f->raft;
    int64_t length_ms = LEASE_TIMEOUTS * f->timeout_ms;
    bool leads = v->leader == v->node;
    bool is_stuck = f->is_disk_slow && f->applied_index < v->commit_index &&
                    f->applied_index == r->applied_index;
    bool is_failing = f->is_apply_failing || (v->is_failing && disk_is_sick(f->disk));
    int64_t heard_ms = leads ? majority_heard_ms(v, f->now_ms) : f->now_ms;

    if (r->stepped_ms != 0 && f->now_ms - r->stepped_ms >= length_ms) {
        r->backlog_end_ms = f->now_ms + f->timeout_ms / 2;
    }
    bool is_heard_late = leads && heard_ms < r->backlog_end_ms;

    r->stepped_ms = f->now_ms;
    r->applied_index = f->applied_index;
    if (leads && raft_members_count_voters(&v->members) == 1) {
        r->until_ms = LEASE_FOREVER;
    } else if (is_stuck || (is_failing && !leads) || is_heard_late) {
        r->until_ms = min_i64(r->until_ms, f->now_ms + length_ms);
    } else {
        r->until_ms = heard_ms + length_ms;
    }
    if (leads && r->led_term != v->term) {
        r->led_term = v->term;
        r->led_since_ms = f->now_ms;
    }
    return leads && disk_is_sick(f->disk) && f->now_ms - r->led_since_ms >= LEASE_TENURE_MS;
}
