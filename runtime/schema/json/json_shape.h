// SPDX-License-Identifier: Apache-2.0
//
// What a JSON Schema says about each place in a value, with its references and combinations worked
// out: the parts of an allOf are merged, and of the branches of an anyOf or oneOf what all agree on
// is left. Shapes form a tree with the bounds of an outline. The type and the outline are made of
// it, and it guides reading and writing.
#ifndef LEAT_SCHEMA_JSON_JSON_SHAPE_H
#define LEAT_SCHEMA_JSON_JSON_SHAPE_H

#include "runtime/schema/json/json_schema.h"

enum json_clock { JSON_NO_TIME, JSON_DATE, JSON_DATE_TIME };

// The members are those of struct outline.
struct json_notes {
    const char *logical;
    struct bytes doc, fallback, traits[OUTLINE_TRAITS];
    const struct bytes *symbols;
    size_t n_symbols;
};

struct json_field {
    const struct json_shape *shape;
    bool required;
    // Only some branches have the field, and others let it be anything. Its type is `any`, and its
    // shape only helps in writing.
    bool loose;
    struct bytes fallback; // the default as JSON; BYTES_NULL: none
    struct value filler;   // the default as a job sees it; missing if none fits the type
};

struct json_shape {
    unsigned sorts; // what a value may be
    // Like `sorts`, but `properties` without a `type` means an object, and `items` an array.
    unsigned meant;
    enum type_kind kind;
    enum json_clock clock; // what a text is
    bool lists;            // it has `properties`
    bool invites;          // it expects members that `names` does not have
    bool closed;           // it allows no such members, except by the patterns of `patterned`
    const struct json_node *patterned;
    struct json_names names;
    struct json_field *fields;               // by the numbers of `names`
    const struct json_shape *element, *rest; // of all elements, of unlisted members; NULL: unknown
    const struct json_notes *notes;
    const size_t *awaited; // the numbers of the fields that are required or have a default
    size_t n_awaited;
};

const struct json_shape *json_shape_of(const struct json_schema *s, struct arena *a);
// Sets the schema's type and outline from its shape.
void json_outline(struct json_schema *s, struct arena *a);
// Sets the `filler` of all fields. LEAT_EINVAL if the defaults are too large.
int json_fillers_make(const struct json_shape *shape, struct arena *a, struct err *e) LEAT_CHECKED;

// The hooks of struct schema_ops.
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
