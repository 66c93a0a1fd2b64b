// SPDX-License-Identifier: Apache-2.0
//
// A preloaded library that puts the wall clock 8 days ahead while the file $FAST_CLOCK exists.
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { AHEAD_S = 8 * 24 * 3600 };

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
__attribute__((visibility("default"))) int clock_gettime(clockid_t id, struct timespec *out)
{
    long rc = syscall(SYS_clock_gettime, id, out);
    const char *path = id == CLOCK_REALTIME ? getenv("FAST_CLOCK") : NULL;

    if (rc == 0 && path != NULL && access(path, F_OK) == 0)
        out->tv_sec += AHEAD_S;
    return (int)rc;
}
