// SPDX-License-Identifier: Apache-2.0
//
// Where schemas are looked up: the server's own registry, another registry, a project's files, or
// what a job's file has kept. Any thread may call a catalog, and none of its calls waits for the
// network or for a sync.
//
// All functions have these errors:
//
//   LEAT_ENOTFOUND   there is no such schema, and asking again will not help
//   LEAT_EAGAIN      the answer is on its way: ask again in a moment
//   LEAT_ECONNECT    the registry cannot be reached: ask again later
#ifndef LEAT_SCHEMA_CATALOG_H
#define LEAT_SCHEMA_CATALOG_H

#include "runtime/base/uuid.h"
#include "runtime/schema/schema.h"

enum { CATALOG_LATEST = -1 };

struct catalog_entry {
    struct schema_text text;
    int32_t id;          // 0: the schema is not registered, as one from a file
    const char *subject; // a subject that has the schema; NULL: not known
    int32_t version;     // its version there; 0: not known
    // Filled by by_subject only: the ids of all versions of the subject, this one included.
    const int32_t *ids;
    size_t n_ids;
};

struct catalog;

// What an entry points to is in the arena `a`.
struct catalog_ops {
    int (*by_id)(struct catalog *c, int32_t id, struct arena *a, struct catalog_entry *out,
                 struct err *e);
    // The id of the schema that has this guid.
    int (*id_of)(struct catalog *c, struct uuid guid, int32_t *id, struct err *e);
    // `version` is a number or CATALOG_LATEST. Deleted versions are not found.
    int (*by_subject)(struct catalog *c, const char *subject, int32_t version, struct arena *a,
                      struct catalog_entry *out, struct err *e);
    // Registers a schema without parts, unless the subject has it already, and gives its id.
    // LEAT_ESCHEMA: the registry refuses it, and the error says why.
    int (*enroll)(struct catalog *c, const char *subject, const struct schema_text *t, int32_t *id,
                  struct err *e);
    // Returns 0 if a version of the subject that is not deleted has this id. Only the catalog of
    // another registry has this function; in all others it is NULL.
    int (*holds)(struct catalog *c, const char *subject, int32_t id, struct err *e);
};

struct catalog {
    const struct catalog_ops *ops;
};

#endif
