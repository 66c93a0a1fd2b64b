// SPDX-License-Identifier: Apache-2.0
//
// Logs what the first start of this release changes in a data directory, apart from its jobs.
#ifndef LEAT_SERVER_FIRST_START_H
#define LEAT_SERVER_FIRST_START_H

#include "runtime/server/server.h"

// Logs the directory's upgrade_report, before it is opened. Returns whether it exists without
// the file `release`, as 0.2.0 and earlier leave it.
bool first_start_begin(const char *data_dir);
// Warns of the schemas whose records an early 0.2.0 may have encoded differently, and records this
// release in the directory.
void first_start_finish(struct server *s, bool is_from_unnamed_release);

#endif
