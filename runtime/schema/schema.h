// SPDX-License-Identifier: Apache-2.0
//
// A parsed Avro, JSON or Protobuf schema, as stored in a schema registry. Nothing in this directory
// does I/O, except for loading the .proto parser.
//
//   schema.h       one schema: canonical text, job type, compatibility check, serialization
//   field_tree.h   its fields, in one form for all kinds of schema
//   schema_lookup_catalog.h      schema lookup by id or by subject
//   confluent_wire_framing.h      the schema id in a record
//   record_decoder.h      decoding records of many writer schemas with one reader schema
//
// A schema is immutable, may be shared between threads, and lives in the arena that it was parsed
// into. Each kind implements schema_ops.h in its own subdirectory.
#ifndef LEAT_SCHEMA_SCHEMA_H
#define LEAT_SCHEMA_SCHEMA_H

#include "runtime/record/type.h"
#include "runtime/schema/compat_findings.h"
#include "runtime/schema/field_tree.h"

enum schema_kind { SCHEMA_AVRO, SCHEMA_JSON, SCHEMA_PROTOBUF };

// The registry's `schemaType` name for each kind; NULL-terminated.
extern const char *const schema_kind_names[];

// A referenced schema, under the name that the reference gives it.
struct schema_part {
    struct bytes name, text;
};

// The source of a schema: everything needed to parse it.
struct schema_text {
    enum schema_kind kind;
    struct bytes text;
    // All directly or indirectly referenced schemas, each before those that reference it.
    const struct schema_part *parts;
    size_t n_parts;
};

struct schema {
    struct schema_text source;
    const char *name;        // Avro full name or JSON Schema title; NULL: none
    const struct type *type; // the type that a job's expressions see for its values
    struct field_tree tree;
    // A JSON Schema keyword that leat does not validate, such as "unevaluatedItems"; NULL: none.
    const char *unchecked;
};

enum schema_strictness {
    SCHEMA_AS_STORED, // lenient parsing, for a schema that a registry has accepted
    SCHEMA_AS_NEW,    // names must be well-formed, and defaults must match their types
};

// Parses a copy of the text. LEAT_EINVAL: invalid schema; LEAT_ETOOBIG: over SCHEMA_BYTES_MAX;
// LEAT_EUNSUPPORTED: a Protobuf schema, if its parser cannot be loaded.
int schema_parse(const struct schema_text *t, enum schema_strictness strictness, struct arena *a,
                 const struct schema **out, struct err *e) LEAT_CHECKED;
struct schema_text schema_text_copy(const struct schema_text *t, struct arena *a);
// Generates a schema for objects of type `t`. Characters that `kind` does not allow are replaced in
// the record name `name`, and rejected in field names (LEAT_EINVAL).
int schema_of_type(enum schema_kind kind, const char *name, const struct type *t, struct buf *out,
                   struct err *e) LEAT_CHECKED;

enum schema_style {
    SCHEMA_NORMALIZED = 1, // sort everything whose order is insignificant
    SCHEMA_RESOLVED = 2,   // Avro: inline the types from referenced schemas
};

// Appends the canonical text, from which a registry derives a schema's identity. `style` is a mask
// of enum schema_style.
void schema_print(const struct schema *s, unsigned style, struct buf *out);

// How JSON Schemas are compared. The lenient policy allows adding and removing optional properties.
enum schema_policy { SCHEMA_STRICT, SCHEMA_LENIENT };

// Checks compatibility: adds a FINDING_REFUSED for each reason why `reader` cannot read everything
// that `writer` can write. LEAT_ELIMIT: the comparison exceeds SCHEMA_STEPS_MAX steps.
int schema_reads(const struct schema *reader, const struct schema *writer,
                 enum schema_policy policy, struct findings *f, struct err *e) LEAT_CHECKED;

// A set of field names, given as a predicate that ignores nesting. A NULL `has` is the empty set.
struct schema_names {
    bool (*has)(const void *arg, struct bytes name);
    const void *arg;
};

static inline bool schema_names_have(struct schema_names s, struct bytes name)
{
    return s.has != NULL && s.has(s.arg, name);
}

struct schema_writing {
    struct arena *arena; // for temporary allocations
    // Fields that are dropped if the schema lacks them. Any other unknown field is an error.
    struct schema_names droppable;
    bool from_json; // Protobuf: the value is in its JSON mapping, so a string for bytes is base64
    // Is called for a field that has no value, but will be read with one: a default other than
    // null, or Protobuf's zero. `is_null`: it gets that zero in place of a null. May be NULL.
    void (*on_default)(void *arg, struct bytes field, bool is_null);
    void *arg;
};

static inline void schema_note_default(const struct schema_writing *w, struct bytes field,
                                       bool is_null)
{
    if (w->on_default != NULL)
        w->on_default(w->arg, field, is_null);
}

// Appends the serialized value, without a schema id. LEAT_ESCHEMA or LEAT_ENUMBER gives the path of
// the invalid field; `out` may then contain partial output.
int schema_write(const struct schema *s, const struct value *v, const struct schema_writing *w,
                 struct buf *out, struct err *e) LEAT_CHECKED;

// Appends what Confluent's framing puts before a value of `s`: the id and, for Protobuf, the
// indexes of the selected message.
void schema_put_prefix(const struct schema *s, int32_t id, struct buf *out);

static inline enum format schema_format(const struct schema *s)
{
    if (s->source.kind == SCHEMA_PROTOBUF)
        return FORMAT_PROTOBUF;
    return s->source.kind == SCHEMA_AVRO ? FORMAT_AVRO : FORMAT_JSON_SCHEMA;
}

#endif
