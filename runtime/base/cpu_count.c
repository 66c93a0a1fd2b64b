// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/cpu_count.h"

#include <limits.h>
#include <sched.h>

#include "runtime/base/cgroup.h"
#include "runtime/base/minmax.h"

int cores_of_quotas(const char *membership, const char *root)
{
    return (int)min_i64(cgroup_cores(membership, root), INT_MAX);
}

int cores_usable(void)
{
    cpu_set_t set;
    int n = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : 1;
    int quota = cores_of_quotas(CGROUP_MEMBERSHIP, CGROUP_ROOT);

    return n <= quota ? n : quota > 1 ? quota : 1;
}
