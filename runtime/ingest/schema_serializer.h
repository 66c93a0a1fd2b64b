// SPDX-License-Identifier: Apache-2.0
//
// Serializes values and keys given as JSON (runtime/schema/json_encoding.h) with registered
// schemas, prefixed with the schema id, or with a .proto file. Registers nothing. Errors that the
// user can fix are LEAT_EINVAL; `e` must never be NULL.
#ifndef LEAT_INGEST_SCHEMA_SERIALIZER_H
#define LEAT_INGEST_SCHEMA_SERIALIZER_H

#include "runtime/schema/schema_lookup_catalog.h"
#include "runtime/schema/json_encoding.h"
#include "runtime/schema/message_choice.h"

struct serializer_schema {
    const struct json_encoding *encoding; // NULL: no schema, so the bytes are sent unchanged
    int32_t id;
    const char *name;      // subject and version, for messages: "orders-value@3"
    const char *condition; // a rule of the schema that is not checked, or NULL
};

// A zeroed serializer leaves records unchanged.
struct serializer {
    struct serializer_schema value, key;
    // Fields that a value may have although its schema lacks them. Key fields are allowed too.
    struct schema_names extra_fields;
};

// Looks up `name`, which is SUBJECT or SUBJECT@VERSION; NULL means no schema. `out` points into the
// arena.
int serializer_find(struct catalog *c, const char *name, struct message_choice message,
                    struct arena *a, struct serializer_schema *out, struct err *e) LEAT_CHECKED;
// Uses the selected message of a .proto file, which is written without a schema id.
int serializer_unframed(const struct schema *message, struct arena *a,
                        struct serializer_schema *out, struct err *e) LEAT_CHECKED;

// Replaces a JSON value and a text key with their encodings, allocated in the arena. BYTES_NULL is
// kept, except that a missing key is built from the value's fields that the key's schema has. The
// error names the schema and the field.
int serializer_apply(const struct serializer *x, struct bytes *key, struct bytes *value,
                     struct arena *a, struct err *e) LEAT_CHECKED;

#endif
