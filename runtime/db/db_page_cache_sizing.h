// SPDX-License-Identifier: Apache-2.0
//
// The size of a connection's page cache, in bytes that include the overhead of each page.
#ifndef LEAT_DB_DB_PAGE_CACHE_SIZING_H
#define LEAT_DB_DB_PAGE_CACHE_SIZING_H

#include <stdint.h>

struct db;

int64_t db_cache_limit(const struct db *db);
// Changes a writer's limit, and frees the pages above it. After an error the old limit stays.
void db_cache_set_limit(struct db *db, int64_t bytes);
int64_t db_cache_used(struct db *db);
// Frees the pages that are not in use.
void db_cache_release(struct db *db);
// Keeps a reader's limit a little above its use, between DB_READER_CACHE_BYTES and `most`. So the
// cache grows by what many queries read, and a single scan adds little.
void db_cache_fit_reader(struct db *db, int64_t most);

#endif
