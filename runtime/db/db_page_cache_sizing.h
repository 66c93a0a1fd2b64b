// SPDX-License-Identifier: Apache-2.0
//
// The size of a connection's page cache, in bytes that include the overhead of each page.
#ifndef LEAT_DB_DB_PAGE_CACHE_SIZING_H
#define LEAT_DB_DB_PAGE_CACHE_SIZING_H

#include <stdint.h>

struct db;

int64_t db_cache_limit(const struct db *db);
// Changes the size up to which a writer's cache may grow, and frees the pages above it. After an
// error the old size stays.
void db_cache_set_limit(struct db *db, int64_t bytes);
int64_t db_cache_used(struct db *db);
// Returns the size of the WAL from which a busy writer checkpoints: `usual`, or more once its cache
// has grown.
int64_t db_cache_checkpoint_bytes(const struct db *db, int64_t usual);
// Frees the pages that are not in use. The cache has to grow again.
void db_cache_release(struct db *db);
// Keeps a reader's limit a little above its use, between DB_READER_CACHE_BYTES and `most`. So the
// cache grows by what many queries read, and a single scan adds little.
void db_cache_fit_reader(struct db *db, int64_t most);

#endif
