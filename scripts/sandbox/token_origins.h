// SPDX-License-Identifier: Apache-2.0
//
// Provenance tracking that restores the original encoding, or token (record/passthrough_token.h),
// of a value that a Lua function only copies.
//
// Lua has plain numbers and strings, so 14.7600 becomes 14.76. A call therefore records the origin
// (table and key) of each scalar that it passes to Lua. When a result is converted back, a scalar
// that equals a recorded value gets that value's token. If several tokens have the same value, the
// strongest evidence wins, and on a tie the plain value is kept:
//
//   1  the function's code assigns the recorded field to this field, as in { total = v.sum }
//   2  the scalar is in the same table under the same key, as after copy(v) or in ctx.state
//   3  the field has the same name, and the code assigns nothing else to that name
//   4  the scalar is a float in a list, or is the whole result
//
// A computed value may equal a recorded value by chance. So a field that the code computes never
// gets a token with a type of its own (token_is_typed), which might be serialized differently.
// For the same reason, a value without evidence stays plain even if decoding has rounded it: the
// function may have rounded it too. That is reported in `origins.rounded`, for a warning.
//
// An Avro map that was converted to a Lua table loses its branch if the union also has a record
// type with such fields.
//
// A field that is not recognized is written as a float, or as a time in milliseconds.
#ifndef LEAT_SCRIPTS_SANDBOX_TOKEN_ORIGINS_H
#define LEAT_SCRIPTS_SANDBOX_TOKEN_ORIGINS_H

#include "runtime/record/value.h"

struct origin;

// Where a number or string is located: a field or an element of a Lua table.
struct origin_site {
    const void *table; // the Lua table's address; NULL in an input record or outside of tables
    struct bytes name; // the field name; BYTES_NULL in a list, or outside of tables
    int64_t index;     // the position in a list, from 1
};

// The values passed to Lua during one call, with their original encodings and locations.
struct origins {
    struct arena *arena;      // the Lua call's memory; NULL between calls, when nothing is recorded
    struct bytes assignments; // the running function's field assignments (bytecode.h)
    struct origin *newest;
    size_t n, n_indexed, n_buckets;
    struct origin **by_value, **by_place;
    bool any; // whether decoding has changed any recorded value, as 1.50 to 1.5
    // The first field that has left Lua as the rounded form of a recorded value: "" if it has no
    // name, and NULL if there is none.
    const char *rounded;
};

// Returns whether an integer could be a time in milliseconds that was decoded from a timestamp.
static inline bool origins_may_be_time(int64_t i)
{
    return i > INT64_C(10000000000);
}

// Returns whether the origin of `token`, which is passed to Lua as `decoded`, is worth recording.
static inline bool origins_wanted(const struct value *token, const struct value *decoded)
{
    if (token->type != VALUE_LAZY)
        return token->type == VALUE_FLOAT ||
               (token->type == VALUE_INT && origins_may_be_time(token->i));
    return decoded->type != VALUE_INT || decoded->i == 0 || origins_may_be_time(decoded->i) ||
           token->format != FORMAT_JSON;
}

// Records that `token` was passed to Lua as `decoded`.
void origins_record(struct origins *o, const struct origin_site *at, const struct value *token,
                    const struct value *decoded);
// Replaces the scalar that was read from `at` with its original token, if there is one.
void origins_restore(struct origins *o, const struct origin_site *at, struct value *v);
// Sets o->rounded if `v`, which leaves Lua without a token, is a recorded value that was rounded.
void origins_note_plain(struct origins *o, struct bytes name, const struct value *v);
// Returns whether `v` is a plain string with the base64 of a binary field (record/binary_fields.h).
bool origins_is_base64(struct origins *o, const struct value *v);
// Replaces a float with the exact decimal that it was decoded from, or with an error value if that
// decimal has too many digits. If several recorded decimals match, unused ones are preferred.
// Returns false if the choice is still ambiguous.
bool origins_decimal(struct origins *o, struct value *v);

// Returns the hash that identifies a field name in origins and assignments. It is never 0.
static inline uint64_t origins_name(struct bytes name)
{
    uint64_t h = UINT64_C(0xcbf29ce484222325); // the FNV-1a hash

    for (size_t i = 0; i < name.n; i++)
        h = (h ^ name.p[i]) * UINT64_C(0x100000001b3);
    return h | UINT64_C(1) << 63;
}

#endif
