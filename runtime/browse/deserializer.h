// SPDX-License-Identifier: Apache-2.0
//
// A schema-aware deserializer for displaying keys and values. Everything that shows a record uses
// it, so that records look the same everywhere (runtime/schema/json_encoding.h).
//
// A deserializer belongs to one thread. It queries a registry only when a record has a schema id,
// and caches the results.
//
// `leat dlq` needs no registry, because a job stores its schemas. A value of a JSON Schema is shown
// unchanged, even if it is invalid. A record that cannot be decoded is shown as if it had no
// schema: `leat consume` prints the first such error, and the HTTP routes report it in each
// record's field `problem`. `leat try` and `leat why` instead show a record as the job does, with
// times in milliseconds.
#ifndef LEAT_BROWSE_DESERIALIZER_H
#define LEAT_BROWSE_DESERIALIZER_H

#include "runtime/schema/schema_lookup_catalog.h"
#include "runtime/schema/confluent_wire_framing.h"

struct deserializer;

// Callbacks of a deserializer whose registry is located only when a record needs it.
struct deserializer_hooks {
    // Returns the registry's catalog, or NULL with the reason in `e`.
    struct catalog *(*open)(struct deserializer_hooks *h, struct err *e);
    // Called for the first key or value that cannot be decoded.
    void (*warn)(struct deserializer_hooks *h, bool is_key, const struct err *why);
    void (*free)(struct deserializer_hooks *h);
};

// Creates a deserializer. `fields` lists the fields that deserializer_view extracts, or is NULL.
struct deserializer *deserializer_new(struct catalog *c, const struct fieldplan *fields);
// Creates a deserializer that owns `hooks` and gets its catalog from them.
struct deserializer *deserializer_new_lazy(struct deserializer_hooks *hooks,
                                           const struct fieldplan *fields);

// Makes a new deserializer look up ids in the registry context of the topic's subjects. Returns it.
struct deserializer *deserializer_for_topic(struct deserializer *l, struct bytes topic);

// Returns the message of a .proto file with which a job reads a topic's keys or values, or NULL.
typedef const struct schema *deserializer_find_proto(const char *data_dir, const char *job,
                                                     struct bytes topic, bool is_key,
                                                     struct arena *a);

// Lets a new deserializer also use the schemas stored in a job's databases, and returns it. The
// strings must outlive the deserializer.
struct deserializer *deserializer_with_job(struct deserializer *l, const char *data_dir,
                                           const char *job, deserializer_find_proto *find);
// Decodes keys or values that have no schema id as the selected message, which must outlive `l`.
int deserializer_use_proto(struct deserializer *l, bool is_key, const struct schema *message,
                           struct err *e) LEAT_CHECKED;
void deserializer_free(struct deserializer *l);

struct deserializer_part {
    struct bytes raw;    // may be BYTES_NULL
    struct bytes header; // the record header that holds the schema id, or BYTES_NULL
    bool is_key;
    struct bytes topic; // the source from which the deserializer's job read it; may be BYTES_NULL
};

static inline struct deserializer_part deserializer_value(struct bytes raw,
                                                          const struct header *headers, size_t n)
{
    return (struct deserializer_part){.raw = raw,
                                      .header = framing_header(headers, n, FRAMING_VALUE_HEADER)};
}

static inline struct deserializer_part deserializer_key(struct bytes raw,
                                                        const struct header *headers, size_t n)
{
    return (struct deserializer_part){
        .raw = raw, .header = framing_header(headers, n, FRAMING_KEY_HEADER), .is_key = true};
}

// A decoded key or value. All its memory is in the arena passed to deserializer_read.
struct decoded_part {
    // The data as one line of JSON (a string key is unquoted), or BYTES_NULL if not decoded.
    struct bytes text;
    int32_t id; // 0: it has no schema id, and was decoded with a .proto file
    enum schema_kind kind;
    const char *subject; // a subject that has the schema; NULL: unknown
    int32_t version;     // the schema's version under `subject`; 0: unknown
    const char *message; // the full name of a Protobuf message; else NULL
};

// Decodes a key or value. Returns 1 on success, 0 if it refers to no schema, or an error. A NULL
// deserializer decodes nothing.
int deserializer_read(struct deserializer *l, struct deserializer_part part, struct arena *a,
                      struct decoded_part *out, struct err *e);
struct bytes deserializer_text(struct deserializer *l, struct deserializer_part part,
                               struct arena *a);
// Decodes a key or value into `v`, for evaluating expressions. Returns as deserializer_read does.
int deserializer_view(struct deserializer *l, struct deserializer_part part, struct arena *a,
                      struct view *v, struct err *e);
// Replaces ev->key with its decoded value, if the key refers to a schema.
void deserializer_view_key(struct deserializer *l, struct event *ev, struct arena *a);

static inline struct bytes decoded_part_or(const struct decoded_part *x, struct bytes raw)
{
    return bytes_is_null(x->text) ? raw : x->text;
}

// Appends the JSON fields "schema_id" and "schema", with `prefix`, if `x` was decoded by a schema.
void decoded_part_put_schema(const struct decoded_part *x, const char *prefix, struct buf *out);

// Shows the payload of each Protobuf Any as its fields. Call it before any other function.
void deserializer_unpack_any(struct deserializer *l);

#endif
