// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/memory_shares.h"

#include "runtime/base/minmax.h"

// An idle job may keep as much state as it would preload after a restart.
enum { IDLE_SHARE_MAX = MEMORY_SHARE_ROOMY / 4 };
enum { PAGES_MAX = 2000 << 20 }; // SQLite reports the size of a cache as an int

int64_t memory_default_budget(int64_t cgroup_limit, int64_t machine)
{
    return cgroup_limit < machine ? cgroup_limit / 4 * 3 : machine / 2;
}

int64_t memory_next_pool(int64_t pool, int64_t budget, int64_t uncovered)
{
    int64_t room = max_i64(budget / 8 * 7 - max_i64(uncovered, 0), 0);

    return room < pool ? room : pool + (room - pool) / 16;
}

int64_t memory_claim(int64_t share, int64_t cached)
{
    return min_i64(share, cached + MEMORY_SHARE_ROOMY);
}

int64_t memory_share(int64_t pool, struct memory_demand d)
{
    int64_t share = min_i64(pool / d.weights * d.activity + d.spare, pool - d.taken), unit = 1;

    if (d.activity == MEMORY_IDLE)
        share = min_i64(share, IDLE_SHARE_MAX);
    share = max_i64(share, MEMORY_SHARE_MIN);
    while (share / unit >= 8) // three significant bits, so that small changes resize nothing
        unit *= 2;
    return share / unit * unit;
}

struct memory_limits memory_limits_of(int64_t share)
{
    int64_t part = min_i64(share, MEMORY_SHARE_ROOMY) / 16, extra = share / 16 - part;
    int64_t growth = (int64_t)MEMORY_SHARE_ROOMY / 16 * 7;

    return (struct memory_limits){.pages = min_i64(4 * (part + extra), PAGES_MAX),
                                  .step = 7 * part + 10 * extra,
                                  .cache = 3 * part + 8 * extra,
                                  .growth = growth,
                                  .queue = min_i64(2 * part + extra, growth),
                                  .input = 2 * part,
                                  .outputs = share < MEMORY_SHARE_ROOMY ? 2 * part : INT64_MAX,
                                  .sinks = share < MEMORY_SHARE_ROOMY ? 4 * part : INT64_MAX,
                                  .decodes_ahead = share >= IDLE_SHARE_MAX};
}
