// SPDX-License-Identifier: Apache-2.0
//
// The authorizer for queries: allows reading the job's tables and views, and the system tables.
#include <string.h>
#include <strings.h>

#include "projections/jobfile_internal.h"
#include "projections/search/search_layout.h"

bool query_may(void *ctx, const struct db_access *a)
{
    const struct ddl *d = ctx;

    if (a->kind != DB_ACCESS_READ)
        return false;
    if (strncasecmp(a->table, SEARCH_PREFIX, strlen(SEARCH_PREFIX)) == 0) // only search() reads it
        return false;
    if (strcmp(a->table, "_leat_journal") == 0) // the job's code and parameters may hold secrets
        return strcmp(a->column, "content") != 0;
    return strncmp(a->table, "_leat_", 6) == 0 || ddl_readable(d, a->table) != NULL ||
           ddl_view(d, a->table) != NULL;
}
