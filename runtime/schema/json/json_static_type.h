// SPDX-License-Identifier: Apache-2.0
//
// A shape is the static type that a JSON Schema gives to one position in a value, with references
// and combinations resolved: allOf branches are merged, and anyOf and oneOf keep what all branches
// have in common. Shapes form a tree with the limits of field_tree.h. The job type and the field
// tree derive from it, and it guides reading and writing.
#ifndef LEAT_SCHEMA_JSON_JSON_STATIC_TYPE_H
#define LEAT_SCHEMA_JSON_JSON_STATIC_TYPE_H

#include "runtime/schema/json/json_schema.h"

enum json_time_format { JSON_NO_TIME, JSON_DATE, JSON_DATE_TIME };

// A subschema's annotations. struct field_tree describes the fields of the same names.
struct json_notes {
    const char *logical;
    struct bytes doc, fallback, connect_name, traits[FIELD_TRAITS];
    const struct bytes *symbols;
    size_t n_symbols;
};

struct json_field {
    const struct json_shape *shape;
    bool required;
    // True if only some branches declare the field, and the others allow any value for it. The
    // field's type is then `any`, and its `shape` is used only when writing JSON.
    bool loose;
    struct bytes fallback;      // the default as JSON; BYTES_NULL: none
    struct value default_value; // the decoded default; VALUE_MISSING if absent or mistyped
};

struct json_shape {
    unsigned types; // the allowed JSON types
    // Like `types`, but if `type` is absent, `properties` implies an object and `items` an array.
    unsigned likely_types;
    enum type_kind kind;
    enum json_time_format time_format; // a string's `format`: date, date-time or neither
    bool has_properties;               // the schema lists at least one property
    bool expects_others;               // the schema explicitly allows unlisted properties
    bool closed; // forbids unlisted properties, except those matching `patterned`
    const struct json_node *patterned;
    struct json_names names;
    struct json_field *fields;               // fields[i] is the property names.at[i]
    const struct json_shape *element, *rest; // types of elements and unlisted properties, or NULL
    const struct json_notes *notes;
    const size_t *expected; // indexes of the fields that are required or have a default
    size_t n_expected;
};

const struct json_shape *json_shape_of(const struct json_schema *s, struct arena *a);
void json_field_tree(struct json_schema *s, struct arena *a);
// Sets `default_value` of all fields. LEAT_EINVAL if the defaults are too large.
int json_convert_defaults(const struct json_shape *shape, struct arena *a,
                          struct err *e) LEAT_CHECKED;

// JSON Schema's implementations of compile, scan, write and of_type in struct schema_ops.
int json_compile(const struct schema *writer, const struct decoding *how, struct arena *a,
                 const void **program, struct err *e);
int json_read(const void *program, struct bytes payload, struct arena *a, struct view *v,
              struct err *e);
int json_emit(const struct schema *s, const struct value *v, const struct schema_writing *how,
              struct buf *out, struct err *e);
int json_of_type(const char *name, const struct type *t, struct buf *out, struct err *e);

static inline bool json_shape_is_sealed(const struct json_shape *s)
{
    return s->closed && s->patterned == NULL;
}

#endif
