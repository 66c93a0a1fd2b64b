// SPDX-License-Identifier: Apache-2.0
#include "runtime/db/db_stmt_handle.h"

#include "runtime/db/db_internal.h"

struct sqlite3_stmt *db_stmt_handle(struct db_stmt *s)
{
    return s->h;
}
