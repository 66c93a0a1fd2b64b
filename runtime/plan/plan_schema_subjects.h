// SPDX-License-Identifier: Apache-2.0
//
// Schema registry subjects in a plan: the schema that each was loaded with, and which of its fields
// the job uses.
//
// A field counts as used if its name appears in a node that the field can reach: in an expression,
// as a constant of a Lua function, or as a column of a table that takes fields by name. This never
// misses a field, unless a function computes its name.
//
// A source's fingerprint covers only the fields that the job uses, so other fields can be added or
// removed without rebuilding the job.
//
// The server and `leat plan` look for a subject in the registry first. `leat check`, test, explain,
// torture and editors use only the directory schemas/. Only a running job registers its outputs'
// schemas; if the registry rejects one, the job does not start or its reload is refused. An
// unchanged record keeps its bytes if its source reads the output's subject, or if its id belonged
// to that subject when the job was loaded.
//
// A used field that has left the schema is reported for as long as the job uses it, also after a
// restart. A nested field counts as gone when its top-level field no longer contains that name at
// any depth.
#ifndef LEAT_PLAN_PLAN_SCHEMA_SUBJECTS_H
#define LEAT_PLAN_PLAN_SCHEMA_SUBJECTS_H

#include "runtime/plan/plan.h"
#include "runtime/record/field_name_index.h"
#include "runtime/schema/schema_lookup_catalog.h"

// The distinct field names of a schema at all depths, each with the first node that uses it.
struct plan_uses {
    struct name_index index;
    struct bytes *names;
    struct plan_use {
        const struct plan_node *node; // the first node that uses the field; NULL: it is unused
        int line;
        bool forwarded; // the field is used only because an output's schema requires it
    } *uses;
    size_t n;
    // For each name: the job reads or publishes the field's whole value, not only fields inside it.
    bool *taken;
    // For each name: the job copies the field to a column or to an output without a schema. NULL if
    // it copies none, or has chosen a version of the schema, and thereby the fields.
    bool *copied;
    bool copies_record; // it copies the whole record in that way
};

struct plan_subject {
    struct catalog_entry entry; // the schema; its id is 0 if the job must first register it
    const struct schema *schema;
    struct plan_uses uses; // the fields that the job uses; set for sources by plan_finish
};

// Splits "orders-value@5" into a subject and a version, or CATALOG_LATEST.
const char *plan_subject_split(const char *written, struct arena *a, int32_t *version);
// Sets the type of `s` from `entry`, the schema of its subject or its .proto file, which must
// outlive the plan.
int plan_subject_bind(struct plan *p, struct plan_schema *s, const struct catalog_entry *entry,
                      bool is_key, struct err *e) LEAT_CHECKED;
// Creates a subject in format `f` from an inline schema, for the job to register.
int plan_subject_of_inline(struct plan *p, struct plan_schema *s, const char *name, enum format f,
                           struct err *e) LEAT_CHECKED;

// plan_node_schema returns the node's schema for values (0) or keys (1); NULL if the node is
// neither a source nor a `to`.
enum { PLAN_SCHEMAS = 2 };
struct plan_schema *plan_node_schema(const struct plan_node *n, int which);
// Returns whether the job reads or writes any data that carries a schema id or has a .proto file.
bool plan_has_ids(const struct plan *p);

// Returns whether `s` is a subject of the registry, so that its records carry a schema id.
static inline bool plan_schema_is_subject(const struct plan_schema *s)
{
    return s->subject != NULL && s->proto == NULL;
}

// Returns "subject orders-value", or "proto order.proto", for a schema that has a `subject`.
const char *plan_schema_label(const struct plan_schema *s, struct arena *a);

// Returns the fields of a source's subject that the job uses.
struct schema_names plan_subject_needed(const struct plan_subject *s);
// Returns the fields of a source's subject whose whole values the job reads or encodes again.
struct schema_names plan_subject_taken(const struct plan_subject *s);
// Returns the fields of plan_uses.copied.
struct schema_names plan_subject_copied(const struct plan_subject *s);
// Returns the fields that the job's sources declare. Outputs may drop these fields without error.
struct schema_names plan_source_fields(const struct plan *p);

// Adds findings about how the running job would be affected if `subject` were written with `next`.
// The schema is rejected if a used field is missing or has a type that the job was not compiled
// for.
void plan_subject_impact(const struct plan *p, const char *subject, const struct schema *next,
                         struct findings *f);

#endif
