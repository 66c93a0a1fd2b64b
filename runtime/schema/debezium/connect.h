// SPDX-License-Identifier: Apache-2.0
//
// Kafka Connect's data types, reduced to what decides how a value is converted. Private to
// runtime/schema/debezium.
#ifndef LEAT_SCHEMA_DEBEZIUM_CONNECT_H
#define LEAT_SCHEMA_DEBEZIUM_CONNECT_H

#include "runtime/schema/debezium/debezium.h"

enum connect_kind {
    CONNECT_PLAIN, // the value is used as it is
    CONNECT_FLOAT32,
    CONNECT_FLOAT64,
    CONNECT_BYTES,
    CONNECT_DECIMAL,
    CONNECT_VARIABLE_DECIMAL,
    CONNECT_JSON,
    CONNECT_BITS,
    CONNECT_POINT,
    CONNECT_LINE,
    CONNECT_CIRCLE,
    CONNECT_GEOMETRY,
    CONNECT_ARRAY,
    CONNECT_MAP,
    CONNECT_STRUCT,
    CONNECT_DROPPED,     // a column that the job leaves out
    CONNECT_UNSUPPORTED, // a logical type whose meaning is unknown
    // The temporal kinds: first those that are integers, then those that are strings.
    CONNECT_DATE,
    CONNECT_TIME,
    CONNECT_TIMESTAMP,
    CONNECT_INSTANT, // a timestamp in UTC
    CONNECT_DURATION,
    CONNECT_ISO_DATE,
    CONNECT_ISO_TIME,
    CONNECT_ISO_TIMESTAMP,
    CONNECT_ZONED_TIME,
    CONNECT_ZONED_TIMESTAMP,
    CONNECT_INTERVAL,
};

struct connect_type {
    enum connect_kind kind;
    struct bytes name; // the type's name, for messages
    // A decimal's scale, the length of a bit string, or a temporal type's units per second.
    int64_t parameter;
    const struct connect_type *element; // the type of an array's elements or a map's values
    size_t n;                           // the number of a struct's fields
    struct bytes *names;
    const struct connect_type **fields;
};

// --- connect_type.c ---

// Converts the `schema` of Connect's JSON envelope. The result points into it.
const struct connect_type *connect_type_of_json(const struct value *schema, struct arena *a);
// Converts an Avro schema, and removes its logical types, so that it then decodes to the values
// that Connect has written. The caller must own the schema.
const struct connect_type *connect_type_of_avro(const struct schema *s, struct arena *a);
// Converts a job's `types`. LEAT_EINVAL.
int connect_type_declared(const struct value *types, struct arena *a,
                          const struct connect_type **out, struct err *e) LEAT_CHECKED;
// Returns the type of a struct's field, or NULL. `t` may be NULL. `hint` is the likely index.
const struct connect_type *connect_field(const struct connect_type *t, struct bytes name,
                                         size_t hint);
// Lists the fields or elements of a value, built or in JSON. JSON numbers stay undecoded.
struct value_object connect_members(const struct value *v, struct arena *a);
// Gives a field that is an integer. Returns false if there is none.
bool connect_int(const struct value_object *o, const char *name, int64_t *out);

// --- connect_value.c ---

// The memory that converting a row or a key may take. A few bytes can stand for a long value, such
// as a decimal with a large scale.
enum { CONNECT_CONVERTED_BYTES_MAX = 256 << 20 };

// Gives the bytes of a value from Avro, or of a base64 string.
bool connect_bytes(const struct value *v, struct arena *a, struct bytes *out);
// Converts a value as Connect has written it. Returns false if it is invalid for the type, or
// takes more than CONNECT_CONVERTED_BYTES_MAX.
bool connect_convert(const struct connect_type *t, struct value *v, struct arena *a);
// Returns whether a converted value of this type is base64, or an array of such strings.
bool connect_is_binary(const struct connect_type *t);
// Returns whether the value has the two fields of a VariableScaleDecimal.
bool connect_is_variable_decimal(const struct value *v, struct arena *a);
// Returns NULL if the setting is empty or invalid.
const struct debezium_placeholder *connect_placeholder_parse(struct bytes setting, struct arena *a);
// Returns whether a value of this type can be large, and still has no placeholder.
bool connect_lacks_placeholder(const struct connect_type *t);
// Tests an unconverted value. `t` is NULL if its type is unknown.
bool connect_is_placeholder(const struct debezium_placeholder *p, const struct connect_type *t,
                            const struct value *v, struct arena *a);

// --- connect_time.c ---

// Does what connect_convert does, for a forced value and a temporal type.
bool connect_convert_time(const struct connect_type *t, struct value *v, struct arena *a);

// --- connect_geometry.c ---

// Does what connect_convert does, for a point, a line, a circle or a geometry.
bool connect_convert_geometry(enum connect_kind kind, struct value *v, struct arena *a);

// --- change_order.c ---

// The values of debezium_position.log for databases whose events name no server.
enum { DEBEZIUM_LOG_POSTGRES = 1, DEBEZIUM_LOG_SQL_SERVER = 2 };

// Sets the position's fields that come from the envelope.
void debezium_position_read(const struct value_object *envelope, struct arena *a,
                            struct debezium_position *out);

#endif
