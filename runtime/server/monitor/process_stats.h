// SPDX-License-Identifier: Apache-2.0
//
// Resource usage of this process, from the kernel. An unavailable value is 0.
#ifndef LEAT_SERVER_MONITOR_PROCESS_STATS_H
#define LEAT_SERVER_MONITOR_PROCESS_STATS_H

#include <stdint.h>

int64_t process_cpu_us(void);
int64_t process_open_files(void);
int64_t process_files_max(void);

#endif
