// SPDX-License-Identifier: Apache-2.0
//
// Compares the pages that a command reads from replicated jobs with the checksums that their
// running server has in memory. The cost depends on what is read, and not on the size of the job.
#ifndef LEAT_CLI_PAGE_CHECK_H
#define LEAT_CLI_PAGE_CHECK_H

#include "runtime/base/err.h"

// Begins to check the databases of `data_dir` that this process opens. The first damage, and the
// first page that a running server gives no checksum for, are each reported by a warning.
void page_check_start(const char *data_dir);
// Begins to check only the WALs, which a scrub leaves out. This is silent, and needs no server.
void page_check_start_wals(const char *data_dir);
// Returns LEAT_ECORRUPT with the first damage that was found, or 0.
int page_check_damage(struct err *e) LEAT_CHECKED;
// Warns, once in a process, that a copy could not be compared. `why` completes the sentence.
void page_check_warn_uncompared(const char *data_dir, const char *instance, const char *why);

#endif
