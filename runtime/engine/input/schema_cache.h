// SPDX-License-Identifier: Apache-2.0
//
// A lock-free cache of the first schemas that a job has seen, as a catalog for the workers of
// the pool (decode_ahead.h). The job's thread adds and the workers read. Any other schema gives
// LEAT_EAGAIN, so the job itself decodes the first record of each schema, and stores that schema in
// its database.
#ifndef LEAT_ENGINE_INPUT_SCHEMA_CACHE_H
#define LEAT_ENGINE_INPUT_SCHEMA_CACHE_H

#include <stdatomic.h>

#include "runtime/schema/schema_lookup_catalog.h"

enum { SCHEMA_CACHE_MAX = 64 };

struct schema_cache {
    struct catalog catalog;
    struct arena arena;
    struct {
        struct catalog_entry entry;
        struct uuid guid; // the schema's guid; zero if it was looked up by id
        bool is_deleted;  // the entry has only a subject and a version
    } all[SCHEMA_CACHE_MAX];
    atomic_int n;
};

struct schema_cache *schema_cache_new(void);
void schema_cache_free(struct schema_cache *m); // `m` may be NULL
// Copies the schema into the cache, unless it is already cached or the cache is full.
void schema_cache_add(struct schema_cache *m, const struct catalog_entry *entry, struct uuid guid);
// Caches that the version has been deleted, but only if it is below a cached one or `known`, a
// version that exists. Otherwise it may yet be registered.
void schema_cache_add_missing(struct schema_cache *m, const char *subject, int32_t version,
                              int32_t known);

#endif
