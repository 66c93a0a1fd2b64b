// SPDX-License-Identifier: Apache-2.0
//
// Walks a schema's field tree in parallel with those of its earlier versions, and pairs each field
// with its counterpart in each version. Private to runtime/schema.
//
// Fields are matched by name, or else by an alias that is not the name of a sibling field. In a
// union of several records, a field is matched only within the same record.
#ifndef LEAT_SCHEMA_FIELD_PAIRING_H
#define LEAT_SCHEMA_FIELD_PAIRING_H

#include "runtime/schema/schema.h"

struct pairing {
    struct pairing_walker *walker;
    const char *path;             // such as "customer.name"; empty for the schema itself
    const struct field_tree *now; // the field in the new schema; NULL if it was removed
    // The field in each earlier version, newest first; NULL where a version does not have it.
    const struct field_tree *const *was;
    size_t n;
    const struct pairing *up; // the parent field; NULL for the schema itself
};

typedef void pairing_cb(void *arg, const struct pairing *field);

// Visits the schema itself and then its fields in pre-order. The children of a removed field are
// not visited.
void pairing_walk(const struct schema *const *newest_first, size_t n, const struct schema *next,
                  pairing_cb *visit, void *arg);

// --- comparing two field tree nodes ---

typedef void pairing_enum_cb(void *arg, const struct field_tree *was, const struct field_tree *now);

// Visits each enum of the field `was` with the enum of `now` that reads it. If neither field has
// several enums, it visits the fields themselves.
void pairing_enums(const struct field_tree *was, const struct field_tree *now,
                   pairing_enum_cb *visit, void *arg);

// Appends "what OLD → NEW", with "none" for BYTES_NULL. Long values are truncated.
void pairing_put_change(const char *what, struct bytes was, struct bytes now, struct buf *out);
// Lists the first few symbols that `from` has and `to` lacks, or returns BYTES_NULL if there are
// none. The string is valid until the walk ends.
struct bytes pairing_lost(const struct pairing *field, const struct field_tree *from,
                          const struct field_tree *to);

#endif
