// SPDX-License-Identifier: Apache-2.0
//
// Stores every schema that a job has used in _leat_schemas, so that its records can still be
// decoded without the registry.
#ifndef LEAT_PROJECTIONS_STORED_SCHEMAS_H
#define LEAT_PROJECTIONS_STORED_SCHEMAS_H

#include "runtime/engine/store.h"
#include "runtime/schema/schema_lookup_catalog.h"

// Searches the job database at `path` for the schema that `like` describes: by id, by guid, or by
// subject and text or version. LEAT_ENOTFOUND if the database lacks it, or cannot be read.
int stored_schemas_find(const char *path, const struct store_schema *like, struct arena *a,
                        struct catalog_entry *out) LEAT_CHECKED;

#endif
