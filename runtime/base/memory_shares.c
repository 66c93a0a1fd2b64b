// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/memory_shares.h"

#include "runtime/base/minmax.h"

// An idle job may keep as much state as it would preload after a restart.
enum { IDLE_SHARE_MAX = MEMORY_SHARE_MAX / 4 };

int64_t memory_default_budget(int64_t cgroup_limit, int64_t machine)
{
    return cgroup_limit < machine ? cgroup_limit / 4 * 3 : machine / 2;
}

int64_t memory_next_pool(int64_t pool, int64_t budget, int64_t uncovered)
{
    int64_t room = max_i64(budget / 8 * 7 - max_i64(uncovered, 0), 0);

    return room < pool ? room : pool + (room - pool) / 16;
}

int64_t memory_share(int64_t pool, struct memory_demand d)
{
    int64_t share = min_i64(pool / d.weights * d.activity, pool - d.taken), unit = 1;

    share = min_i64(share, d.activity == MEMORY_IDLE ? IDLE_SHARE_MAX : MEMORY_SHARE_MAX);
    share = max_i64(share, MEMORY_SHARE_MIN);
    while (share / unit >= 8) // three significant bits, so that small changes resize nothing
        unit *= 2;
    return share / unit * unit;
}

struct memory_limits memory_limits_of(int64_t share)
{
    int64_t part = share / 16;

    return (struct memory_limits){.pages = 4 * part,
                                  .step = 7 * part,
                                  .cache = 3 * part,
                                  .queue = 2 * part,
                                  .input = 2 * part,
                                  .outputs = share < MEMORY_SHARE_MAX ? 2 * part : INT64_MAX,
                                  .sinks = share < MEMORY_SHARE_MAX ? 4 * part : INT64_MAX,
                                  .decodes_ahead = share >= IDLE_SHARE_MAX};
}
