// SPDX-License-Identifier: Apache-2.0
//
// The registry's in-memory state, materialized from its log. Schemas are stored as text and parsed
// on demand.
//
//   subject ──► versions ──► schema          versions of any subjects may share a schema
//                  ▲────────── users
//
// A schema exists as long as a version uses it, soft-deleted or not, and a subject as long as it
// has a version or a setting. A version that is not deleted is "live". The image has no lock.
#ifndef LEAT_REGISTRY_STATE_IMAGE_H
#define LEAT_REGISTRY_STATE_IMAGE_H

#include "runtime/base/hashmap.h"
#include "runtime/registry/schema_contents.h"
#include "runtime/registry/subject_config.h"

enum { IMAGE_LATEST = -1 };

struct image_version {
    struct image_subject *subject;
    struct image_schema *schema;
    int32_t number;
    bool deleted;
};

struct image_versions {
    struct image_version **items;
    size_t n, cap;
};

struct image_schema {
    int32_t id;
    struct uuid guid;
    struct contents contents;
    struct image_versions users;
    struct image_schema *next_of_guid; // an import can give the same contents several ids
};

struct image_subject {
    struct image_versions versions; // sorted by number
    struct registry_rules rules;
    char name[];
};

struct image {
    struct hashmap subjects, by_id, by_guid;
    // Maps the id of a hard-deleted schema to its struct uuid. After a restart it has only those
    // deletions that compaction has not yet applied to the log.
    struct hashmap deleted;
    struct registry_rules rules;
    int32_t highest_id; // the highest id ever assigned
    size_t bytes;       // approximate memory usage
    int64_t gap_ms;     // the last recovery for which ids were skipped (id_gap.h), or 0
    // For log keys that another registry encoded differently: maps leat's encoding of a key to a
    // struct buf of the other encodings, each NUL-terminated. A delete must tombstone them all.
    struct hashmap key_variants;
};

void image_init(struct image *m);
void image_deinit(struct image *m);

// Each of these lookups returns NULL if nothing matches. image_version accepts a NULL subject.
struct image_subject *image_subject(const struct image *m, struct bytes name);
struct image_schema *image_schema(const struct image *m, int32_t id);
struct image_schema *image_by_guid(const struct image *m, struct uuid guid);
const struct uuid *image_deleted_guid(const struct image *m, int32_t id);
// Finds a subject's version. `number` may be IMAGE_LATEST.
struct image_version *image_version(const struct image_subject *s, int32_t number,
                                    bool deleted_too);
// Returns all subjects, sorted by name and NULL-terminated.
struct image_subject **image_subjects(const struct image *m, struct arena *a);

// Collects the text of a schema and of all its references. The result points into `m`. Returns
// LEAT_EINVAL if a reference is unresolved or cyclic, or if there are too many references.
int image_text(const struct image *m, const struct contents *c, struct arena *a,
               struct schema_text *out, struct err *e) LEAT_CHECKED;
// Parses a stored schema with its references. The result is a copy, and may outlive `m`.
int image_parse(const struct image *m, const struct image_schema *s, struct arena *a,
                const struct schema **out, struct err *e) LEAT_CHECKED;

// One version of a subject, as stored in a record of the registry's log.
struct image_entry {
    struct bytes subject;
    int32_t version, id;
    struct uuid guid; // if zero, the guid is computed from the contents
    struct contents contents;
    bool deleted;
};

// Adds or replaces a version. Returns LEAT_EEXISTS if its id belongs to a different schema.
int image_put(struct image *m, const struct image_entry *entry, struct err *e) LEAT_CHECKED;
void image_remove(struct image *m, struct bytes subject, int32_t version);
void image_delete_up_to(struct image *m, struct bytes subject, int32_t version);
// Returns the settings of a subject or, with BYTES_NULL, the global settings.
struct registry_rules image_rules(const struct image *m, struct bytes subject);
void image_set_rules(struct image *m, struct bytes subject, struct registry_rules rules);

#endif
