// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/process_stats.h"

#include <dirent.h>
#include <time.h>
#include <unistd.h>

int64_t process_cpu_us(void)
{
    struct timespec t = {0};

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

int64_t process_open_files(void)
{
    DIR *d = opendir("/proc/self/fd");
    int64_t n = 0;

    if (d == NULL)
        return 0;
    for (struct dirent *entry; (entry = readdir(d)) != NULL;)
        n += entry->d_name[0] != '.';
    closedir(d);
    return n - 1; // excludes the descriptor that opendir itself used
}

int64_t process_files_max(void)
{
    long n = sysconf(_SC_OPEN_MAX);

    return n > 0 ? n : 0;
}
