// SPDX-License-Identifier: Apache-2.0
//
// The resource limits of the process's control group, in cgroup v1 or v2.
#ifndef LEAT_BASE_CGROUP_H
#define LEAT_BASE_CGROUP_H

#include <stdint.h>

#define CGROUP_MEMBERSHIP "/proc/self/cgroup"
#define CGROUP_ROOT "/sys/fs/cgroup"

// Return the smallest limit of the cgroup and its ancestors, in whole cores and in bytes. Without a
// limit, the result is close to INT64_MAX. The file `membership` has the format of
// /proc/self/cgroup, and the cgroups are mounted at `root`.
int64_t cgroup_cores(const char *membership, const char *root);
int64_t cgroup_memory(const char *membership, const char *root);

#endif
