// SPDX-License-Identifier: Apache-2.0
//
// A dynamic value: what a field of a record, a constant of an expression or a column of a row is.
//
// Values borrow. Text, bytes and documents point into the record or into an arena; whoever keeps a
// value past the arena's reset copies it (value_copy). A document (VALUE_DOC_*) is an object or
// array still in its encoded form, already checked whole; its members are found on demand. A built
// object or array (VALUE_OBJECT, VALUE_ARRAY) is what operators and Lua functions make.
//
// Missing and null both read as nil (value_is_nil); they differ in writing and in has().
#ifndef LEAT_RECORD_VALUE_H
#define LEAT_RECORD_VALUE_H

#include <endian.h>

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/base/bytes.h"
#include "runtime/base/decimal.h"
#include "runtime/base/err.h"

// Only runtime/schema reads the formats that begin with the id of a schema (format_has_id), and
// FORMAT_PROTOBUF_UNFRAMED. FORMAT_STATE is what the engine keeps for itself: MessagePack with
// extension types for decimals and tokens, so that a value reads back as it was. It never leaves
// the job file. Buffered records in job files store the numbers of all formats but FORMAT_STATE.
enum format {
    FORMAT_JSON,
    FORMAT_MSGPACK,
    FORMAT_TEXT,
    FORMAT_BYTES,
    FORMAT_AVRO,
    FORMAT_JSON_SCHEMA,
    FORMAT_PROTOBUF, // the id, the message indexes and the message
    FORMAT_STATE,
    FORMAT_PROTOBUF_UNFRAMED, // a message alone
};

static inline bool format_has_id(enum format f)
{
    return f == FORMAT_AVRO || f == FORMAT_JSON_SCHEMA || f == FORMAT_PROTOBUF;
}

// The names of the formats, by enum format. FORMAT_STATE has NULL, which ends the list of those
// that users can choose.
extern const char *const format_names[];

enum value_type {
    VALUE_MISSING,
    VALUE_NULL,
    VALUE_BOOL,
    VALUE_INT,
    VALUE_FLOAT,
    VALUE_DECIMAL,    // i and high, scaled by 10^scale; see value_as_decimal
    VALUE_TEXT,       // s; UTF-8 where it came from JSON
    VALUE_BYTES,      // s
    VALUE_ARRAY,      // array
    VALUE_OBJECT,     // object
    VALUE_DOC_ARRAY,  // s, in `format`
    VALUE_DOC_OBJECT, // s, in `format`
    VALUE_LAZY, // s: a scalar in the form in which it came; see passthrough_token.h and value_force
};

// What a VALUE_LAZY holds if it is in none of the formats. These numbers are never stored.
enum lazy_form {
    LAZY_TYPED_TOKEN = FORMAT_PROTOBUF_UNFRAMED + 1, // see passthrough_token.h
    LAZY_FAULT,                                      // see value_fault
};

// Each flag belongs to one type of value, and means nothing in the others. The numbers are never
// stored: each codec has its own way to write a flag.
enum value_flag {
    VALUE_IS_CLEARED = 1 << 0, // these three are for VALUE_MISSING (cleared_fields.h)
    VALUE_CLEARS_OTHERS = 1 << 1,
    VALUE_IS_HIDDEN = 1 << 2,
    VALUE_IS_JSON_NULL = 1 << 3, // these two are for VALUE_NULL (json_null.h)
    VALUE_IS_STORED_NULL = 1 << 4,
    VALUE_IS_MAP = 1 << 5,    // a VALUE_OBJECT that was read from a map (passthrough_token.h)
    VALUE_IS_MERGED = 1 << 6, // the pieces of a Protobuf message, while it is decoded
};

struct value {
    uint8_t type;   // enum value_type
    uint8_t format; // the enum format of a document or a token, or an enum lazy_form
    uint8_t scale;  // a decimal's digits after the point, 0..38
    uint8_t flags;  // enum value_flag
    uint8_t error;  // a fault's error class, negated
    union {
        bool b;
        struct {
            int64_t i;
            int64_t high; // a decimal's digits are high * 2^64 + i, so 0 if they fit into i
        };
        double f;
        struct bytes s;
        const struct value_array *array;
        const struct value_object *object;
    };
};

struct value_array {
    size_t n;
    struct value *items;
};

// Members in writing order; a later duplicate name wins on reading.
struct value_object {
    size_t n;
    struct bytes *names;
    struct value *values;
};

#define VALUE_OF_NULL ((struct value){.type = VALUE_NULL})
#define VALUE_OF_MISSING ((struct value){.type = VALUE_MISSING})

// Builds a value with one store for its first 16 bytes. Values are copied with a load of that size,
// and a CPU cannot forward several narrow stores to one load: it stalls until they are done.
// `header` has the type in its lowest byte, and the format in the next.
static inline struct value value_of_words(uint64_t header, uint64_t first, uint64_t second)
{
    uint64_t __attribute__((vector_size(16))) head = {htole64(header), first};
    struct value v;

    _Static_assert(offsetof(struct value, s.n) == sizeof head, "a value has three words");
    memcpy(&v, &head, sizeof head);
    v.high = (int64_t)second;
    return v;
}

static inline struct value value_bool(bool b)
{
    return value_of_words(VALUE_BOOL, htole64(b), 0);
}

static inline struct value value_int(int64_t i)
{
    return value_of_words(VALUE_INT, (uint64_t)i, 0);
}

static inline struct value value_float(double f)
{
    uint64_t bits;

    memcpy(&bits, &f, sizeof bits);
    return value_of_words(VALUE_FLOAT, bits, 0);
}

static inline struct value value_text(struct bytes s)
{
    return value_of_words(VALUE_TEXT, (uintptr_t)s.p, s.n);
}

// Stands for a part of a record that cannot be had. Whoever forces or writes it gets the error
// `class` with `message`, so the record fails only where that part matters.
static inline struct value value_fault(int class, struct bytes message)
{
    return (struct value){
        .type = VALUE_LAZY, .format = LAZY_FAULT, .error = (uint8_t)-class, .s = message};
}

static inline bool value_is_fault(const struct value *v)
{
    return v->type == VALUE_LAZY && v->format == LAZY_FAULT;
}

static inline int value_fault_class(const struct value *v)
{
    return -(int)v->error;
}

static inline bool value_is_nil(const struct value *v)
{
    return v->type <= VALUE_NULL;
}

// Lua's truth: everything but nil and false.
static inline bool value_truthy(const struct value *v)
{
    return !value_is_nil(v) && !(v->type == VALUE_BOOL && !v->b);
}

static inline bool value_is_object(const struct value *v)
{
    return v->type == VALUE_OBJECT || v->type == VALUE_DOC_OBJECT;
}

static inline bool value_is_array(const struct value *v)
{
    return v->type == VALUE_ARRAY || v->type == VALUE_DOC_ARRAY;
}

// The name of the value's type for error messages: "number", "text", "nil", ...
const char *value_type_name(const struct value *v);

// Checks `raw` whole (structure, UTF-8, depth) and makes a value of it; objects and arrays stay
// documents. FORMAT_TEXT gives an object {text = raw}, FORMAT_BYTES {bytes = raw}. LEAT_EDECODE.
// Nothing is copied.
int value_decode(enum format f, struct bytes raw, struct arena *a, struct value *out,
                 struct err *e) LEAT_CHECKED;

// Decodes a lazy scalar in place; others are left alone. LEAT_ENUMBER for an integer outside int64
// or a real that is not finite.
int value_force(struct value *v, struct arena *a, struct err *e) LEAT_CHECKED;

// The member or element, forced; VALUE_MISSING when absent or when v is nil; LEAT_ETYPE when v is
// no object (array). Elements count from 1.
int value_member(const struct value *v, struct bytes name, struct arena *a, struct value *out,
                 struct err *e) LEAT_CHECKED;
int value_element(const struct value *v, int64_t i, struct arena *a, struct value *out,
                  struct err *e) LEAT_CHECKED;
// The same for a caller that only moves the value: it is not forced.
int value_member_token(const struct value *v, struct bytes name, struct arena *a, struct value *out,
                       struct err *e) LEAT_CHECKED;
int value_element_token(const struct value *v, int64_t i, struct arena *a, struct value *out,
                        struct err *e) LEAT_CHECKED;

// Walks members or elements in order. Names are BYTES_NULL for arrays. Values come forced.
struct value_iter {
    const struct value *of;
    size_t i;
    struct bytes rest;
    struct arena *arena;
};
void value_iter_init(struct value_iter *it, const struct value *of, struct arena *a);
// Gives the next member or element. Returns 1 for an item, 0 at the end, or an error.
int value_iter_next(struct value_iter *it, struct bytes *name, struct value *out,
                    struct err *e) LEAT_CHECKED;
// Like value_iter_next, but leaves lazy scalars undecoded, for callers that move or skip values.
int value_iter_token(struct value_iter *it, struct bytes *name, struct value *out,
                     struct err *e) LEAT_CHECKED;

// The number of members or elements; 0 for scalars.
size_t value_count(const struct value *v);

// Like value_count, without the members that are VALUE_MISSING, which no writer writes.
size_t value_count_present(const struct value *v);

// Deep copy into the arena; a lazy token is copied as it is.
struct value value_copy(const struct value *v, struct arena *a);
// Copies a table's row, or its absence. The copy shares the names of the columns with the table.
struct value value_copy_row(const struct value *row, struct arena *a);

// Gives the decimal that a number or its text is, exactly; a float is the one that it is written
// as. v is forced, or an undecoded JSON number. LEAT_ETYPE for what is neither number nor text,
// LEAT_ENUMBER for text that is no number, or one too long.
int value_decimal(const struct value *v, struct decimal *out) LEAT_CHECKED;

// The digits of an integer of any size as text, be it a token or not; false for everything else.
bool value_digits(const struct value *v, struct arena *a, struct value *out);
// Reads an undecoded number as it is written, where decoding would refuse or round it: gives an
// integer's digits or, with `decimal`, the exact decimal (a fault if it has too many digits). For
// every other value it returns false and does nothing.
bool value_written(const struct value *v, bool decimal, struct arena *a, struct value *out);
bool value_member_written(const struct value *v, struct bytes name, bool decimal, struct arena *a,
                          struct value *out);
bool value_element_written(const struct value *v, int64_t i, bool decimal, struct arena *a,
                           struct value *out);

static inline struct value value_of_decimal(struct decimal d)
{
    return (struct value){.type = VALUE_DECIMAL,
                          .scale = (uint8_t)d.scale,
                          .i = (int64_t)d.i,
                          .high = (int64_t)(d.i >> 64) + ((int64_t)d.i < 0)};
}

// Converts a VALUE_DECIMAL or a VALUE_INT.
static inline struct decimal value_as_decimal(const struct value *v)
{
    if (v->type != VALUE_DECIMAL)
        return (struct decimal){v->i, 0};
    return (struct decimal){v->high * ((__int128)1 << 64) + v->i, v->scale};
}

// Converts a decimal of scale 0 to an integer, unless it needs more than 64 bits.
static inline struct value value_of_whole(struct decimal d)
{
    return d.i == (int64_t)d.i ? value_int((int64_t)d.i) : value_of_decimal(d);
}

// Lua's ==: no coercion but int, float and decimal by numeric value; nil equals nil; documents and
// objects by content.
bool value_eq(const struct value *a, const struct value *b, struct arena *tmp);
// Like value_eq, but tokens that decoding would change must also be written alike.
bool value_same(const struct value *a, const struct value *b, struct arena *tmp);

// Orders two numbers, or two texts (or bytes) as memcmp does. LEAT_ETYPE for any other pair.
int value_cmp(const struct value *a, const struct value *b, int *cmp, struct err *e) LEAT_CHECKED;

// Writers. A missing member of an object is left out; a document in the same format is copied
// verbatim. JSON: bytes as base64, decimals as text. Msgpack: decimals as text, and so are JSON
// numbers whose digits no integer or float of 64 bits holds. State keeps every token.
int value_write_json(const struct value *v, struct buf *out, struct err *e) LEAT_CHECKED;
int value_write_msgpack(const struct value *v, struct buf *out, struct err *e) LEAT_CHECKED;
int value_write_state(const struct value *v, struct buf *out, struct err *e) LEAT_CHECKED;
// Writes a part of a state that lies inside of `depth` objects or arrays.
int value_write_state_at(const struct value *v, int depth, struct buf *out,
                         struct err *e) LEAT_CHECKED;
void json_write_text(struct bytes text, struct buf *out); // with quotes and escapes

// The bytes of a record key: text and bytes as they are, numbers and bools as their JSON text, a
// composite (array) as a msgpack array. LEAT_EKEY for nil, or an array with a nil part, or an
// object.
int value_key_bytes(const struct value *v, struct buf *out, struct err *e) LEAT_CHECKED;
// The value of a key's bytes: text if they are UTF-8, else bytes; VALUE_MISSING for a null key.
struct value value_of_key(struct bytes key);

#endif
