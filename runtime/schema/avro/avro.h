// SPDX-License-Identifier: Apache-2.0
//
// A parsed Avro schema (specification 1.12) as a graph of types. Private to runtime/schema.
//
//   avro_parse.c     text to graph          avro_canonical_form.c        graph to canonical text
//   avro_field_defaults.c   defaults to bytes      avro_field_tree.c   job type and field tree
//   avro_logical.c   logical types          avro_schema_generate.c      schema from a job's type
//   avro_resolution_program.c   schema resolution, compiled to a program that avro_decode.c runs
//   avro_write.c     values to bytes        avro_compat.c       compatibility check
//   avro_passthrough.c   preserves the Avro type of values that a job only copies
//
// A named type is a single node however often it is used, and may be recursive. Every traversal
// must therefore track visited nodes or have a step budget.
//
// If the whole schema is "bytes", a value follows its id without Avro's length, as Confluent's
// serializers write it. Malformed bytes fail a record even in a field that the job skips, whereas
// invalid UTF-8 matters only in a field that it reads. A decimal of more than 38 digits fails it if
// the job uses or writes the field.
//
// In a union, resolution prefers the branch with the same type and name to the first that allows a
// promotion. The writer prefers branches of the value's own kind, and a record with exactly the
// value's fields to other records and maps.
//
// A compatibility finding has the place in the reader's schema and one of the rules `no default`,
// `type`, `union branch`, `enum symbols`, `fixed size` and `name`. The last also covers a field
// whose name and aliases match two of the writer's. One difference from Apache Avro 1.12.1 is
// known: Java ignores the aliases of the fields of a record that has moved to another namespace.
//
// A new schema needs well-formed names, and defaults that match their types; a union's default may
// match any branch. One that another registry has accepted only has to parse, and a default that
// does not match is not used. The canonical text is that of Java's Schema.toString(), so the order
// of Avro's own attributes is not significant, but docs, defaults, aliases and properties are.
#ifndef LEAT_SCHEMA_AVRO_AVRO_H
#define LEAT_SCHEMA_AVRO_AVRO_H

#include "runtime/record/field_name_index.h"
#include "runtime/schema/schema_ops.h"

// Every type in a namespace copies that name, so its length bounds memory.
// Limit AVRO_NAME_BYTES_MAX (Schemas, bytes): A name in an Avro schema, including its namespace.
enum { AVRO_NAME_BYTES_MAX = 512 };

// Do not renumber: tokens in job databases store these values.
enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_RECORD,
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
    AVRO_KINDS
};

extern const char *const avro_kind_names[AVRO_KINDS];

// The category of a logical type, regardless of its unit.
enum avro_category {
    AVRO_PLAIN,
    AVRO_DECIMAL,
    AVRO_BIG_DECIMAL, // each value carries its own scale
    AVRO_UUID,
    AVRO_INSTANT, // a timestamp or a date
    AVRO_TIME_OF_DAY,
    AVRO_DURATION,
};

struct avro_logical {
    const char *name;
    enum avro_category category;
    unsigned bases; // the Avro types that it may annotate, as bits 1 << enum avro_kind
    int64_t size;   // the size that an annotated Avro `fixed` must have; 0: any
    // n units equal n * ms_per_unit / units_per_ms milliseconds. At least one of the factors is 1.
    int64_t ms_per_unit, units_per_ms;
};

struct avro_field {
    const struct avro *type;
    struct bytes doc, order;   // BYTES_NULL: not given
    struct value fallback;     // the default as JSON; VALUE_MISSING: none
    struct bytes fallback_raw; // the default, Avro-encoded; BYTES_NULL: none, or invalid
    struct bytes *aliases;
    size_t n_aliases;
    struct value_object props; // attributes that Avro does not define
};

struct avro {
    enum avro_kind kind;
    size_t number; // index of the type within its schema, from 0
    struct value_object props;
    const struct avro_logical *logical; // NULL if the type has no valid logicalType
    int precision, scale;               // parameters of a decimal

    // Names of a record, enum or fixed. `space` is the namespace, empty for the null namespace.
    struct bytes full, name, space, doc;
    struct bytes *aliases; // the type's aliases, as full names
    size_t n_aliases;
    bool imported; // defined in a referenced schema
    bool is_error; // a record that was declared as "error"

    size_t n;                // the number of fields, symbols or branches
    struct bytes *names;     // a record's field names, or an enum's symbols
    struct name_index index; // maps a name to its index in `names`
    struct avro_field *fields;
    struct bytes symbol_fallback; // an enum's default; BYTES_NULL: none
    int64_t size;                 // size of a fixed, in bytes
    const struct avro *element;   // the type of an array's items or a map's values
    const struct avro **branches;
};

struct avro_schema {
    struct schema schema;
    const struct avro *root;
    size_t n_types;
};

static inline const struct avro_schema *avro_of(const struct schema *s)
{
    return container_of(s, const struct avro_schema, schema);
}

static inline bool avro_is_named(const struct avro *t)
{
    return t->kind >= AVRO_RECORD && t->kind <= AVRO_FIXED;
}

static inline enum avro_category avro_category(const struct avro *t)
{
    return t->logical != NULL ? t->logical->category : AVRO_PLAIN;
}

static inline bool avro_is_decimal(const struct avro *t)
{
    return avro_category(t) == AVRO_DECIMAL || avro_category(t) == AVRO_BIG_DECIMAL;
}

// Returns the index of a field or symbol in t->names, or -1.
int avro_find(const struct avro *t, struct bytes name);
// The field that selects a union's branch, as in {"@type": "com.x.Card"}. It is no valid Avro name.
#define AVRO_TAG "@type"
// Returns the branch of the union `t` that the object's AVRO_TAG names. -1: the object has no tag.
// t->n: the tag matches no record branch.
int64_t avro_tagged_branch(const struct avro *t, const struct value *v, struct arena *a);
bool avro_is_name(struct bytes name);
// Returns whether two named types match, by unqualified name or by an alias of `reader`.
bool avro_names_match(const struct avro *reader, const struct avro *writer);
// Returns whether Avro's type promotion applies: int to long, string to bytes, and so on.
bool avro_promotes(enum avro_kind writer, enum avro_kind reader);
// Appends a short description such as "null|array<Item>". Very long unions are truncated.
void avro_describe(const struct avro *t, struct buf *out);
void avro_put_long(struct buf *out, int64_t v);
void avro_put_real(struct buf *out, enum avro_kind kind, double v);

// Sets t->logical from t->props, if the logical type is known and valid for `t`.
void avro_logical_find(struct avro *t);
// Returns the logical type that an integer's connect.name implies, such as a date for
// io.debezium.time.Date. Returns NULL if there is none, or if `t` has a logical type of its own.
const struct avro_logical *avro_connect_unit(const struct avro *t);
// Returns the category of the logical type `name`, or AVRO_PLAIN if it is unknown.
enum avro_category avro_logical_category(struct bytes name);
// Appends a default in Avro's encoding. Returns false if it does not match `t` or *steps runs out.
bool avro_default_put(const struct avro *t, const struct value *json, int64_t *steps,
                      struct buf *out);
// Sets the job type and the field tree of a parsed schema.
void avro_field_tree(struct avro_schema *s, struct arena *a);

// --- pass-through values: avro_passthrough.c ---

// Returns whether a value read from `branch` of the union `choice` could fit another branch too.
bool avro_branch_is_ambiguous(const struct avro *choice, const struct avro *branch);
// Returns "LOGICAL-TYPE FULL-NAME" for `t`, which avro_remember stores with a decoded value.
struct bytes avro_origin(const struct avro *t, struct arena *a);
// Attaches the Avro type `t` to a decoded value, so that the value can be written back with the
// same type. `origin` must be avro_origin(t).
struct value avro_remember(const struct avro *t, struct bytes origin, struct value v,
                           struct arena *a);
// Returns whether the value is a token that carries its Avro type.
bool avro_is_remembered(const struct value *v);
// Returns the union branch that best matches the Avro type attached to `v`, or -1.
int64_t avro_remembered_branch(const struct avro *choice, const struct value *v);

// --- the functions of struct schema_ops ---

int avro_parse(const struct schema_text *t, enum schema_strictness strictness, struct arena *a,
               struct schema **out, struct err *e) LEAT_CHECKED;
int avro_of_type(const char *name, const struct type *t, struct buf *out,
                 struct err *e) LEAT_CHECKED;
void avro_print(const struct schema *s, unsigned style, struct buf *out);
int avro_reads(const struct schema *reader, const struct schema *writer, enum schema_policy policy,
               struct findings *f, struct err *e) LEAT_CHECKED;
int avro_write(const struct schema *s, const struct value *v, const struct schema_writing *how,
               struct buf *out, struct err *e) LEAT_CHECKED;
int avro_compile(const struct schema *writer, const struct decoding *how, struct arena *a,
                 const void **program, struct err *e) LEAT_CHECKED;
int avro_scan(const void *program, struct bytes payload, struct arena *a, struct view *v,
              struct err *e) LEAT_CHECKED;

#endif
