// SPDX-License-Identifier: Apache-2.0
//
// Copies a database page by page while another process writes to it.
#ifndef LEAT_DB_DB_COPY_H
#define LEAT_DB_DB_COPY_H

#include "runtime/db/db.h"

// Copies what the open transaction of `db` sees into a file in `dir`, and returns a descriptor of
// it. The file has no name, so it goes with the descriptor or with the process.
int db_copy_aside(struct db *db, const char *dir, struct err *e) LEAT_CHECKED;

#endif
