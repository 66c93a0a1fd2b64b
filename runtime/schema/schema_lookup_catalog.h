// SPDX-License-Identifier: Apache-2.0
//
// The interface for schema lookup. Implementations: the embedded registry, a remote registry, a
// project's schema files, and the schemas stored in a job database. Any thread may call a catalog,
// and no call blocks on the network or on a sync.
//
// All functions can return these errors:
//
//   LEAT_ENOTFOUND   the schema does not exist; retrying will not help
//   LEAT_EAGAIN      the lookup is in progress; retry shortly
//   LEAT_ECONNECT    the registry is unreachable; retry later
#ifndef LEAT_SCHEMA_SCHEMA_LOOKUP_CATALOG_H
#define LEAT_SCHEMA_SCHEMA_LOOKUP_CATALOG_H

#include "runtime/base/uuid.h"
#include "runtime/schema/schema.h"

enum { CATALOG_LATEST = -1 };

struct catalog_entry {
    struct schema_text text;
    int32_t id;          // 0: not registered, for example read from a file
    const char *subject; // a subject that has the schema; NULL: unknown
    int32_t version;     // its version in that subject; 0: unknown
    // The ids of all versions of the subject, including this one. Set only by by_subject.
    const int32_t *ids;
    size_t n_ids;
    // A rule that transforms values, such as "hide (ENCRYPT)", and that a reader or a writer would
    // have to execute; NULL: there is none.
    const char *read_rule, *write_rule;
    const char *read_condition, *write_condition; // likewise, a rule that only checks values
};

// A warning, which takes the name of a condition.
#define CATALOG_UNCHECKED_RULE                                                                     \
    "leat does not check its rule %s, so records that violate the rule are accepted"

// Fails with LEAT_EINVAL if reading, or writing, with the schema requires executing a rule.
static inline int catalog_check_rules(const struct catalog_entry *entry, bool writes, struct err *e)
{
    const char *rule = writes ? entry->write_rule : entry->read_rule;

    if (rule == NULL)
        return 0;
    return err_set(e, LEAT_EINVAL,
                   "its rule %s changes values when they are %s, and leat cannot execute rules: "
                   "use a subject without the rule, or a client that executes it",
                   rule, writes ? "written" : "read");
}

struct catalog;

// The data that a returned entry points to is allocated in the arena `a`. Each registry context has
// its own ids; `context` is the result of subject_context, or BYTES_NULL if no subject is known.
struct catalog_ops {
    int (*by_id)(struct catalog *c, struct bytes context, int32_t id, struct arena *a,
                 struct catalog_entry *out, struct err *e);
    int (*id_of)(struct catalog *c, struct bytes context, struct uuid guid, int32_t *id,
                 struct err *e);
    // Looks up a subject's version, a number or CATALOG_LATEST. Deleted versions are not found.
    int (*by_subject)(struct catalog *c, const char *subject, int32_t version, struct arena *a,
                      struct catalog_entry *out, struct err *e);
    // Registers a schema that has no references, unless the subject already has it, and sets *id.
    // LEAT_ESCHEMA: the registry rejected the schema; the error has the reason.
    int (*register_schema)(struct catalog *c, const char *subject, const struct schema_text *t,
                           int32_t *id, struct err *e);
    // Returns 0 if a non-deleted version of the subject has this id. Only the catalog of a remote
    // registry implements this; it is NULL in all others.
    int (*has_id)(struct catalog *c, const char *subject, int32_t id, struct err *e);
};

struct catalog {
    const struct catalog_ops *ops;
};

#endif
