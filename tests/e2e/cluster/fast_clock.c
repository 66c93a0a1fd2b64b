// SPDX-License-Identifier: Apache-2.0
//
// A preloaded library that puts the wall clock 8 days ahead while the file $FAST_CLOCK exists.
// $FAST_CLOCK_DAYS gives another number of days.
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { DAYS = 8, DAY_S = 24 * 3600 };

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
__attribute__((visibility("default"))) int clock_gettime(clockid_t id, struct timespec *out)
{
    long rc = syscall(SYS_clock_gettime, id, out);
    const char *path = id == CLOCK_REALTIME ? getenv("FAST_CLOCK") : NULL;

    if (rc == 0 && path != NULL && access(path, F_OK) == 0) {
        const char *days = getenv("FAST_CLOCK_DAYS");

        out->tv_sec += (days != NULL ? strtol(days, NULL, 10) : DAYS) * DAY_S;
    }
    return (int)rc;
}

// librdkafka dates records with this one.
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
__attribute__((visibility("default"))) int gettimeofday(struct timeval *restrict out,
                                                        void *restrict zone)
{
    struct timespec now;
    int rc = clock_gettime(CLOCK_REALTIME, &now);

    (void)zone;
    *out = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return rc;
}
