// SPDX-License-Identifier: Apache-2.0
//
// An incremental scan of the consumer groups' lag. One step reads a bounded number of groups, so an
// idle server's CPU use does not grow with their number. With more groups, a pass takes several
// steps, and the results of the last complete pass stay in use meanwhile.
#ifndef LEAT_SERVER_MONITOR_GROUP_SAMPLER_H
#define LEAT_SERVER_MONITOR_GROUP_SAMPLER_H

#include "runtime/base/buf.h"
#include "runtime/broker/broker.h"
#include "runtime/server/monitor/server_snapshot.h"

// Limit GROUPS_PER_SAMPLE (Operation, count): Consumer groups whose lag the status reads every 5
// seconds. With more groups, their lag is refreshed less often.
enum { GROUPS_PER_SAMPLE = 10000 };

// One pass over all groups, in the order of their ids. A zeroed pass has not begun.
struct group_pass {
    struct arena arena;
    struct group_snapshot *groups;
    size_t n, cap;
    struct bytes last; // the id of the last group that was read; BYTES_NULL: none
};

// Reads the next `limit` groups, and returns whether the pass is complete. With `times`, it also
// reads records to measure lag in seconds. It may wait for the disk and for the broker's loop.
bool group_pass_step(struct group_pass *p, struct broker *b, size_t limit, bool times);
// Frees the results, and leaves a pass that has not begun.
void group_pass_clear(struct group_pass *p);

#endif
