// SPDX-License-Identifier: Apache-2.0
//
// What is known about a value before it is seen. A schema is such a type, the columns of a table
// make one, and so does each operator out of the types of its expressions; where nothing is known,
// the type is type_any. nil is possible everywhere, so a type says what a value is when there is
// one.
//
// Types are immutable, live as long as the arena that they were made in, and may share parts.
#ifndef LEAT_RECORD_TYPE_H
#define LEAT_RECORD_TYPE_H

#include "runtime/record/value.h"

enum type_kind {
    TYPE_ANY,
    TYPE_NIL,
    TYPE_BOOL,
    TYPE_INTEGER,
    TYPE_TIME,    // ms; an integer, unless the scale is TIME_SCALE_MICROS (timestamp.h)
    TYPE_DECIMAL, // a decimal; precision 0 stands for any decimal
    TYPE_NUMBER,  // an integer, a time, a decimal or a float
    TYPE_TEXT,    // text; bytes pass for it too
    TYPE_BYTES,   // binary data; it is named, compared and checked as text (type_is_string)
    TYPE_JSON,    // any value, like TYPE_ANY
    TYPE_ARRAY,   // an array of values of the type `element`
    TYPE_OBJECT,
    TYPE_KINDS
};

struct type {
    enum type_kind kind;
    bool optional; // in a schema: may be missing or null
    bool open;     // whether an object may have fields that are not listed
    // A TYPE_ANY whose values are bytes (type_unchecked_bytes), or a TYPE_BYTES that a job has
    // declared, which is printed as "bytes" and takes a string as base64.
    bool binary;
    uint8_t precision, scale;
    // What a schema's encoding has, or 0: the digits of a time's second (3, 6 or 9), or 1 more than
    // the scale of a decimal of precision 0. They count for neither type_eq nor type_print.
    uint8_t encoded_digits;
    const char *name; // "schema reading", "table orders"; NULL for what has none
    const struct type *element;
    const struct type_field *fields; // the fields of an object, sorted by name
    size_t n_fields;
    size_t size; // the size of the nested types when written out, with shared parts repeated
};

struct type_field {
    struct bytes name;
    const struct type *type;
};

// The types without parameters. type_decimal is a decimal of any scale.
extern const struct type type_any, type_nil, type_bool, type_integer, type_time, type_decimal,
    type_number, type_text, type_bytes, type_time_micros;
// What unbase64() and unhex() give. Checks at load, fingerprints and the columns of generated
// tables take it for type_any, so that they agree with the jobs that are already deployed.
extern const struct type type_unchecked_bytes;

// "text", "decimal(10,2)", "time?": a type as schemas and columns name it. LEAT_EINVAL with a
// sentence.
int type_parse(struct bytes text, struct arena *a, const struct type **out,
               struct err *e) LEAT_CHECKED;
// Makes an object type of `fields`, which it sorts. Of two fields with one name the last counts.
// If the type would be too large to write out, its nested objects and arrays become type_any.
const struct type *type_object(struct arena *a, struct type_field *fields, size_t n, bool open);
const struct type *type_array(struct arena *a, const struct type *element);

// A decimal whose scale is known. It has 38 digits if `wide` or the scale asks for it, else 18.
const struct type *type_decimal_of(int scale, bool wide);

static inline bool type_is_wide(const struct type *t)
{
    return t->kind == TYPE_DECIMAL && t->precision > DECIMAL_NARROW_DIGITS;
}

// What the kind is called in messages: "number", "text", "object", ...
const char *type_kind_name(enum type_kind k);
// The whole type, the same text for equal types: for fingerprints and for people. Bytes equal text
// here, as they do in the fingerprints that jobs have stored.
void type_print(const struct type *t, struct buf *out);
bool type_eq(const struct type *a, const struct type *b);

static inline bool type_is_known(const struct type *t)
{
    return t->kind != TYPE_ANY && t->kind != TYPE_JSON && t->kind != TYPE_NIL;
}

static inline bool type_is_number(const struct type *t)
{
    return t->kind >= TYPE_INTEGER && t->kind <= TYPE_NUMBER;
}

static inline bool type_is_bytes(const struct type *t)
{
    return t->kind == TYPE_BYTES || t->binary;
}

static inline bool type_is_string(const struct type *t)
{
    return t->kind == TYPE_TEXT || t->kind == TYPE_BYTES;
}

// The field `name` of an object type, or that field's type. NULL if there is no such field.
const struct type_field *type_field(const struct type *t, struct bytes name);
const struct type *type_member(const struct type *t, struct bytes name);
// Suggests a field for a misspelt name: " (did you mean 'temperature'?)", or "". The text is in the
// arena.
const char *type_suggest(const struct type *t, struct bytes name, struct arena *a);

// Whether values of these two can be compared, or be equal: false only when they never can.
bool type_comparable(const struct type *a, const struct type *b);
// Whether a value of type `have` may pass where `want` was declared: false only when it never can.
// Objects: the first field that cannot goes to *field, which may be NULL.
bool type_fits(const struct type *have, const struct type *want, const struct type_field **field);
// What is known of a value that is of either type.
const struct type *type_either(const struct type *a, const struct type *b, struct arena *arena);
// The type `a` with the fields `over` added or replaced, as set and a join's `as` do.
const struct type *type_with(const struct type *a, const struct type_field *over, size_t n,
                             struct arena *arena);
const struct type *type_of_value(const struct value *v);

#endif
