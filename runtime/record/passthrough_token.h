// SPDX-License-Identifier: Apache-2.0
//
// Tokens: lazily decoded scalars, so that a value that a job only copies keeps its original
// encoding.
//
// A token is a VALUE_LAZY. Operators, Lua and state pass it on unchanged; code that computes with
// it calls value_force on a copy. Its `format` defines what its bytes are:
//
//   FORMAT_JSON        a number, or a string with escapes, as it appeared in the record
//   FORMAT_MSGPACK     one encoded value: a 32-bit float, a timestamp or another extension, an
//                      integer above int64, or a float that is not finite
//   LAZY_TYPED_TOKEN   a typed token (below)
//   LAZY_FAULT         not a token, but a fault (value_fault)
//
// A token (an undecoded scalar) is never null, an object or an array. It owns no memory other than
// its bytes, so value_copy, pack_value and value_write_state preserve it completely.
#ifndef LEAT_RECORD_PASSTHROUGH_TOKEN_H
#define LEAT_RECORD_PASSTHROUGH_TOKEN_H

#include "runtime/record/value.h"

// A scalar that a schema has converted, such as a time string to ms, kept with its original form.
struct typed_token {
    struct value decoded; // the result of value_force, as expressions and Lua see it
    struct value written; // the form to write as output; MISSING: same as `decoded`
    uint8_t kind;         // the value's original enum avro_kind plus 1; 0: none
    struct bytes detail;  // data specific to `kind`, such as an exact microsecond count
};

// Creates a typed token in the arena. Both values must be scalars or untyped tokens, not faults.
// `kind` and `detail` are stored in state, so their meaning must not change between releases.
struct value token_typed(const struct typed_token *t, struct arena *a);

static inline bool token_is_typed(const struct value *v)
{
    return v->type == VALUE_LAZY && v->format == LAZY_TYPED_TOKEN;
}

// Unpacks a typed token. The result points into it, and `written` is never MISSING.
struct typed_token token_parts(const struct value *v);
// Returns the `decoded` part of a typed token, or any other value unchanged.
struct value token_decoded(const struct value *v);

// Returns whether v is a JSON token that is unchanged by decoding and re-encoding, such as 12 or
// 14.76. False for 14.7600, 1e3 and "\u00e9".
bool token_is_canonical(const struct value *v);

// An object may have been read from a map, as opposed to a record, such as in Avro. A VALUE_OBJECT
// then has VALUE_IS_MAP. In FORMAT_STATE, a map always has MessagePack's map32 header.
enum { VALUE_MAP_HEADER = 0xdf };

static inline struct value value_as_map(struct value object)
{
    object.flags |= VALUE_IS_MAP;
    return object;
}

static inline bool value_is_map(const struct value *v)
{
    if (v->type == VALUE_DOC_OBJECT)
        return v->format == FORMAT_STATE && v->s.p[0] == VALUE_MAP_HEADER;
    return v->type == VALUE_OBJECT && (v->flags & VALUE_IS_MAP) != 0;
}

// Creates a token for NaN or an infinity, which can be copied but not computed with.
struct value token_not_finite(double f, struct arena *a);
// Returns whether the value is a NaN or infinity token, typed or not, and if so sets *f.
bool token_is_not_finite(const struct value *v, double *f);

// Returns whether the float `f` keeps all significant digits of the JSON number `token`.
bool token_fits_float(struct bytes token, double f);
// Decodes one part of a key in place, keeping distinct keys distinct: a time keeps its fraction of
// a millisecond. Fails with LEAT_EKEY for a number that a float cannot represent exactly.
int token_force_key(struct value *v, struct arena *a, struct err *e) LEAT_CHECKED;

// Returns whether the bytes are a valid typed token. Used for data read from state.
bool token_is_valid(struct bytes typed);

#endif
