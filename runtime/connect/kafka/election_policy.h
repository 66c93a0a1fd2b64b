// SPDX-License-Identifier: Apache-2.0
//
// The state machine that decides when a process is a member of a job's owners' group. It does no
// I/O. Kafka assigns any shard of the job to any member, so membership is the only way for a
// process to accept or decline shards.
//
//   the process     the job's shards                                        the process
//   is no member    one is preparing, or none is willing                    stays out
//                   one is unable, and another process runs that shard      stays out
//                   its disk is sick                                        stays out
//                   its disk is on probation, and a member is healthy       stays out
//                   its clock is wrong, and a member is healthy             stays out
//                   otherwise, unless it has left less than AWAY_MS ago     joins
//   is a member     all are unable                                          leaves
//                   its disk is sick, and another member is healthy         leaves at once
//                   its clock is wrong, and another member is healthy       leaves at once
//                   one is unable and assigned, and there are other members leaves after a delay
//                   another member has far less to do                       leaves after a delay
//
// "Far less" is at least two shards fewer. Without that rule, jobs with fewer shards than there are
// processes would all stay on the process that started first.
//
// Leaving interrupts the job's other shards in this process, so each delay doubles with every use.
// A shard that retries, as after a full disk, is unable only in spells. Those add up to the delay.
// Members that each hold the shard that only the other can run must not leave together, or they
// would get the same assignment again. So the member of the lowest rank stays a little longer.
//
// A process with --standby joins only once its copies of all the job's shards have caught up. One
// without that option joins at once.
#ifndef LEAT_CONNECT_KAFKA_ELECTION_POLICY_H
#define LEAT_CONNECT_KAFKA_ELECTION_POLICY_H

#include <stdint.h>

#include "runtime/base/lease_step.h"

enum {
    MEMBERSHIP_AWAY_MS = 3000,  // the time that the other members get to take the shards
    MEMBERSHIP_DELAY_MS = 3000, // the first delay before leaving
    MEMBERSHIP_FIRST_MS = 1000, // the additional time for which the first member stays
    MEMBERSHIP_DELAY_MS_MAX = 10 * 60 * 1000,
};

// What a process knows about one job.
struct membership_view {
    int preparing, willing; // the numbers of shards with that readiness
    bool holds_unable;      // whether a shard that is unable is assigned here
    bool unable_runs;       // whether another process runs a shard that is unable here
    bool alone;             // whether the group is known to have no other member
    bool first;             // whether no other member has a lower rank
    bool overloaded;        // whether leaving would move a shard to a process with far fewer
    bool has_successor;     // whether another member has a healthy disk
    enum disk_health disk;  // the health of this process's disk
    bool has_better_clock;  // whether this clock is wrong, and a healthy member's is not
};

// Returns whether the process must give up its shards without waiting for them to stop. With a
// wrong clock they may never stop, because Kafka refuses the timestamps of their last commits.
static inline bool membership_is_forfeited(const struct membership_view *view)
{
    return (disk_is_sick(view->disk) && view->has_successor) || view->has_better_clock;
}

// The state of the machine. Initialize it to zero.
struct membership {
    bool member;
    int64_t join_at;   // the earliest time to join again
    int64_t leave_at;  // the time to leave if the imbalance persists; 0: there is none
    int64_t delay_ms;  // the next delay before leaving; 0: MEMBERSHIP_DELAY_MS
    int64_t left_at;   // the time of the last delayed departure
    int64_t unable_at; // the time of the last step, if an unable shard was a reason then; or 0
    int64_t unable_ms; // the total time for which that has been a reason in this membership
};

// Advances the machine to the monotonic time `now`, and returns whether to be a member.
bool election_step(struct membership *m, const struct membership_view *view, int64_t now);

#endif
