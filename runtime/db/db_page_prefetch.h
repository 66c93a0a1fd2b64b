// SPDX-License-Identifier: Apache-2.0
//
// Software prefetching for SQLite's page cache.
#ifndef LEAT_DB_DB_PAGE_PREFETCH_H
#define LEAT_DB_DB_PAGE_PREFETCH_H

// Wraps the page cache of all connections. Call it before sqlite3_initialize.
void page_prefetch_configure(void);

#endif
