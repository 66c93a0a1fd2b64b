// SPDX-License-Identifier: Apache-2.0
//
// A schema's fields as a tree, in one form for all kinds of schema. The semantic rules for
// schema changes, the schema diff and the fingerprint of what a job reads all work on this tree.
//
// Arrays, maps and unions are transparent: a field that is an array of records has their fields as
// its children, and an array of timestamps has their logical type. A recursive type is expanded
// once. After SCHEMA_NAMES_MAX fields, only types that have not appeared yet are expanded. The
// logical types of a union's branches are joined with "|".
#ifndef LEAT_SCHEMA_FIELD_TREE_H
#define LEAT_SCHEMA_FIELD_TREE_H

#include "runtime/record/type.h"

// Annotations that a schema may declare on a field, under this name or with the prefix "x-".
enum field_trait { TRAIT_UNIT, TRAIT_CURRENCY, TRAIT_TIMEZONE, TRAIT_SCALE, FIELD_TRAITS };

#define FIELD_TRAIT_NAMES "unit", "currency", "timezone", "scale"

struct field_tree {
    struct bytes name; // the field's name; BYTES_NULL for the root
    const struct bytes *aliases;
    size_t n_aliases;
    const struct type *type; // the type that a job's expressions see
    const char *form;        // the type in the schema's notation, such as "null|long"
    const char *logical;     // such as "timestamp-millis", "decimal(10,2)" or "date"; NULL: none
    bool required;           // Avro: the field has no default. JSON Schema: it is in `required`
    struct bytes fallback;   // the default as canonical JSON; BYTES_NULL: none
    struct bytes traits[FIELD_TRAITS]; // unit, currency etc. as JSON; BYTES_NULL: none
    struct bytes doc;                  // the description; BYTES_NULL if there is none
    const struct bytes *symbols;       // the values of an enum
    size_t n_symbols;
    // Avro: the field's enums, as trees of names and symbols, with the full name as `form`.
    // `symbols` and `symbol_fallback` are those of the first.
    const struct field_tree *const *enums;
    size_t n_enums;
    struct bytes symbol_fallback;    // enum default for unknown symbols; BYTES_NULL: none
    const struct field_tree *fields; // the child fields, in the schema's order
    size_t n_fields;
    bool abridged;             // child fields are omitted, because of recursion or a size limit
    struct bytes record;       // Avro: unqualified name of the enclosing record
    struct bytes connect_name; // Kafka Connect's name of an integer's type; may be empty
    uint32_t number;           // Protobuf: the field number; otherwise 0
    bool lacks_presence;       // Protobuf: a scalar that reads as 0 or "" when it is not set
};

static inline const struct type *type_as_optional(const struct type *t, struct arena *a)
{
    struct type *copy = arena_alloc(a, sizeof *copy);

    *copy = *t;
    copy->optional = true;
    return copy;
}

#endif
