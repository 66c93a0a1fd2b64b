// SPDX-License-Identifier: Apache-2.0
//
// Exchanges what is known about damaged partitions with the running server of a data directory.
#ifndef LEAT_CLI_SERVER_PARTITION_DAMAGE_H
#define LEAT_CLI_SERVER_PARTITION_DAMAGE_H

#include <stdint.h>

// Asks the server, if one runs, to scrub the partition, so that it finds the damage too.
void partition_damage_report(const char *data_dir, const char *topic, int32_t partition);
// Warns that a backup may contain a damaged partition, for the reason `why`.
void partition_damage_print_warning(const char *why);
// Prints a warning for a backup, and returns true, if the server knows of a damaged partition.
bool partition_damage_warn(const char *data_dir);

#endif
