// SPDX-License-Identifier: Apache-2.0
//
// Fault injection by LD_PRELOAD, so that it works on release binaries: a disk whose syncs hang,
// and a wall clock that is wrong. The test changes `struct faults` in the file that LIFE_FAULTS
// names, which every process of the machine maps.
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

struct faults {
    int64_t clock_offset_s;
    int64_t syncs_hang;
};

// A later timeout is on the wall clock, since no machine has been up for 30 years.
enum { WALL_CLOCK_MIN_S = 1000000000, POLL_US = 20000 };

static const struct faults none;
static const volatile struct faults *faults = &none;

// Declares `next`, the function of that name which this library hides.
#define DECLARE_NEXT(name)                                                                         \
    static typeof(name) *next;                                                                     \
    if (!next)                                                                                     \
    *(void **)&next = dlsym(RTLD_NEXT, #name)

__attribute__((constructor)) static void map_faults(void)
{
    const char *path = getenv("LIFE_FAULTS");
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *mapped = mmap(NULL, sizeof none, PROT_READ, MAP_SHARED, fd, 0);

    if (mapped == MAP_FAILED)
        abort();
    close(fd);
    faults = mapped;
}

static int sync_when_allowed(long call, int fd)
{
    while (faults->syncs_hang)
        usleep(POLL_US);
    return (int)syscall(call, fd);
}

int fsync(int fd)
{
    return sync_when_allowed(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    return sync_when_allowed(SYS_fdatasync, fd);
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    DECLARE_NEXT(clock_gettime);
    int code = next(clock, now);

    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)
        now->tv_sec += faults->clock_offset_s;
    return code;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
    DECLARE_NEXT(gettimeofday);
    int code = next(now, zone);

    now->tv_sec += faults->clock_offset_s;
    return code;
}

time_t time(time_t *out)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    if (out)
        *out = now.tv_sec;
    return now.tv_sec;
}

// librdkafka computes its timeouts from this, and glibc's version does not call clock_gettime.
int timespec_get(struct timespec *now, int base)
{
    return base == TIME_UTC && clock_gettime(CLOCK_REALTIME, now) == 0 ? base : 0;
}

// Converts a timeout to the kernel's clock, which has no offset.
static struct timespec kernel_time(const struct timespec *until)
{
    struct timespec converted = *until;

    if (converted.tv_sec > WALL_CLOCK_MIN_S)
        converted.tv_sec -= faults->clock_offset_s;
    return converted;
}

int pthread_cond_timedwait(pthread_cond_t *restrict cond, pthread_mutex_t *restrict mutex,
                           const struct timespec *restrict until)
{
    DECLARE_NEXT(pthread_cond_timedwait);
    struct timespec converted = kernel_time(until);

    return next(cond, mutex, &converted);
}

int cnd_timedwait(cnd_t *restrict cond, mtx_t *restrict mutex,
                  const struct timespec *restrict until)
{
    DECLARE_NEXT(cnd_timedwait);
    struct timespec converted = kernel_time(until);

    return next(cond, mutex, &converted);
}

int pthread_mutex_timedlock(pthread_mutex_t *restrict mutex, const struct timespec *restrict until)
{
    DECLARE_NEXT(pthread_mutex_timedlock);
    struct timespec converted = kernel_time(until);

    return next(mutex, &converted);
}

int pthread_timedjoin_np(pthread_t thread, void **result, const struct timespec *until)
{
    DECLARE_NEXT(pthread_timedjoin_np);
    struct timespec converted = kernel_time(until);

    return next(thread, result, &converted);
}

int sem_timedwait(sem_t *restrict sem, const struct timespec *restrict until)
{
    DECLARE_NEXT(sem_timedwait);
    struct timespec converted = kernel_time(until);

    return next(sem, &converted);
}
