// SPDX-License-Identifier: Apache-2.0
//
// How Raft renews a node's lease (io/lease.h), as a function without I/O. The raft thread calls it
// with every tick. That thread waits for each write of raft.db, so a hanging disk ends renewals.
//
//   the node                                    the lease lasts
//   is the only voter, and leads                for ever, since no other node can succeed it
//   waits for its disk to apply an entry        as long as before
//   does not lead, and fails to store an entry  as long as before
//   leads, and has just resumed after a pause   as long as before, since replies may be old
//   leads                                       two timeouts from the last contact with a majority
//   follows, or knows no leader                 two timeouts from now
//
// A leader that fails to store entries hands over instead (server/node_role.c). If all disks are
// full it has to go on serving, so that records can be deleted.
//
// A node without a leader claims nothing, so its lease only shows that it would notice one. Raft
// itself forgets a silent leader. Two timeouts are the longest that a follower waits for a leader,
// so a lease rarely lapses unless there is an election anyway.
//
// While the lease has lapsed, the node counts as a follower that knows no leader: requests for the
// leader wait, and jobs continue. A renewal in that time costs no takeover. When the lease expires,
// 5 s later, HTTP responds with 503 to every credential but the local admin token, streams end,
// Kafka connections are closed, and the jobs are given up. So the lease bounds how long a node
// serves old data (control: lease_never_lapses). No write depends on it, because the epoch fences
// those.
//
// If only other files hang or fail, such as a job's database, Raft continues. The leader then hands
// over once the lease finds its disk sick, but not within 3 s of its election. On a frozen file
// system, the broker's loop can itself block in an append. It then cannot close its connections,
// and their clients move after their own request timeout.
#ifndef LEAT_CLUSTER_LEASE_RENEWAL_H
#define LEAT_CLUSTER_LEASE_RENEWAL_H

#include "runtime/cluster/raft_driver.h"
#include "runtime/io/lease.h"

enum { LEASE_TIMEOUTS = 2, LEASE_TENURE_MS = 3000 };

// A zeroed struct is the initial state.
struct lease_renewal {
    int64_t until_ms;       // the end of the lease
    int64_t applied_index;  // the one of the last step
    int64_t stepped_ms;     // the time of the last step
    int64_t backlog_end_ms; // the time until which replies may date from before a pause
    int64_t led_term, led_since_ms;
};

struct renewal_facts {
    int64_t now_ms, timeout_ms;
    const struct raft_view *raft;
    int64_t applied_index;
    bool is_apply_failing; // whether the next entry cannot be applied to meta.db
    enum disk_health disk;
    bool is_disk_slow;
};

// Updates `until_ms`. Returns whether the node is a leader that should hand over because of its
// disk. It first leads for LEASE_TENURE_MS, since its successor's disk may be no better.
bool lease_renewal_step(struct lease_renewal *r, const struct renewal_facts *f);

#endif
