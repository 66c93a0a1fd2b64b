// SPDX-License-Identifier: Apache-2.0
//
// Compares what a command reads from replicated jobs with their checksums. The check is below
// SQLite, so it covers every database that the command opens, and the file `versions` beside it.
//
// A running server has the checksums in memory, and the cost depends on what is read. A copy that
// was closed in order is compared as a whole, when the first of its databases is opened.
#ifndef LEAT_CLI_PAGE_CHECK_H
#define LEAT_CLI_PAGE_CHECK_H

#include "runtime/base/err.h"

struct args;

// Begins to check the databases that this process opens in the command's data directory. The first
// damage, and the first file that has no checksums, are each reported by a warning. `a` must stay
// valid while databases are opened.
void page_check_start(const struct args *a);
// Names the data directory, for a command that does not take it from endpoint_data.
void page_check_set_data_dir(const char *data_dir);
// Begins to check only the WALs, which a scrub leaves out. This is silent, and needs no server.
void page_check_start_wals(const struct args *a);
// Returns LEAT_ECORRUPT with the first damage that was found, or 0.
int page_check_damage(struct err *e) LEAT_CHECKED;

#endif
