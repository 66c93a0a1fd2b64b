// SPDX-License-Identifier: Apache-2.0
//
// Protobuf's wire format: a message is a sequence of entries, each a tag (field number and wire
// type) and a value. Private to the codec.
#ifndef LEAT_SCHEMA_PROTOBUF_PB_WIRE_H
#define LEAT_SCHEMA_PROTOBUF_PB_WIRE_H

#include <endian.h>

#include "runtime/base/varint.h"
#include "runtime/schema/protobuf/protobuf.h"

enum pb_wire { WIRE_VARINT, WIRE_I64, WIRE_LEN, WIRE_GROUP, WIRE_GROUP_END, WIRE_I32 };

// A value as the wire format has it: a number in `bits`, or the content of a string, a packed
// field, a message or a group in `run`.
struct pb_datum {
    uint64_t bits;
    struct bytes run;
};

struct pb_entry {
    uint32_t number;
    enum pb_wire wire;
    struct pb_datum value;
};

struct pb_input {
    const uint8_t *p, *end;
    const char *damage; // what is wrong, once a function has returned false
};

static inline struct pb_input pb_input_of(struct bytes b)
{
    return (struct pb_input){b.p, b.n > 0 ? b.p + b.n : b.p, NULL};
}

static inline bool pb_damaged(struct pb_input *in, const char *what)
{
    in->damage = what;
    return false;
}

static inline __attribute__((always_inline)) bool pb_take_varint(struct pb_input *in, uint64_t *v)
{
    const uint8_t *p = in->p;
    uint64_t bits = 0;

    if (p != in->end && *p < 0x80) {
        *v = *in->p++;
        return true;
    }
    for (int shift = 0; shift < 64; shift += 7) {
        if (p == in->end)
            return pb_damaged(in, "it is truncated");
        bits |= (uint64_t)(*p & 0x7f) << shift;
        if (*p++ < 0x80) {
            in->p = p;
            *v = bits;
            return true;
        }
    }
    return pb_damaged(in, "a varint has more than 10 bytes");
}

// Reads a value of the wire type WIRE_VARINT, WIRE_I64 or WIRE_I32.
static inline __attribute__((always_inline)) bool pb_take_number(struct pb_input *in,
                                                                 enum pb_wire wire, uint64_t *bits)
{
    uint32_t narrow;

    if (wire == WIRE_VARINT)
        return pb_take_varint(in, bits);
    if (in->end - in->p < (wire == WIRE_I64 ? 8 : 4))
        return pb_damaged(in, "it is truncated");
    if (wire == WIRE_I64) {
        memcpy(bits, in->p, sizeof *bits);
        *bits = le64toh(*bits);
        in->p += sizeof *bits;
        return true;
    }
    memcpy(&narrow, in->p, sizeof narrow);
    *bits = le32toh(narrow);
    in->p += sizeof narrow;
    return true;
}

// Reads the content of the group `number`, and its end tag. Returns `in` after them.
struct pb_input pb_after_group(struct pb_input in, uint32_t number, int depth, struct bytes *run);

// Reads one entry inside `depth` groups. The end tag of a group is an entry only if depth > 0.
static inline __attribute__((always_inline)) bool pb_take_entry(struct pb_input *in, int depth,
                                                                struct pb_entry *out)
{
    uint64_t tag, n;

    *out = (struct pb_entry){0};
    if (!pb_take_varint(in, &tag))
        return false;
    if (tag < 8 || tag > UINT32_MAX)
        return pb_damaged(in, "a field number is 0 or too large");
    out->number = (uint32_t)(tag >> 3);
    out->wire = (enum pb_wire)(tag & 7);
    if (out->wire == WIRE_LEN) {
        if (!pb_take_varint(in, &n))
            return false;
        if (n > (uint64_t)(in->end - in->p))
            return pb_damaged(in, "it is truncated");
        out->value.run = bytes_of(in->p, (size_t)n);
        in->p += n;
        return true;
    }
    if (out->wire <= WIRE_I64 || out->wire == WIRE_I32)
        return pb_take_number(in, out->wire, &out->value.bits);
    if (out->wire == WIRE_GROUP) {
        struct bytes run = BYTES_NULL;

        *in = pb_after_group(*in, out->number, depth + 1, &run);
        out->value.run = run;
        return in->damage == NULL;
    }
    if (out->wire == WIRE_GROUP_END)
        return depth > 0 || pb_damaged(in, "a group ends that has not begun");
    return pb_damaged(in, "a tag has an invalid wire type");
}

static inline void pb_put_varint(struct buf *out, uint64_t v)
{
    if (out->cap - out->n < VARINT64_MAX)
        buf_reserve(out, VARINT64_MAX);

    uint8_t *p = out->p + out->n;
    for (; v >= 0x80; v >>= 7)
        *p++ = (uint8_t)(v | 0x80);
    *p++ = (uint8_t)v;
    out->n = (size_t)(p - out->p);
}

static inline enum pb_wire pb_wire_of(enum pb_type type)
{
    static const uint8_t wires[PB_SINT64 + 1] = {[PB_DOUBLE] = WIRE_I64,   [PB_FIXED64] = WIRE_I64,
                                                 [PB_SFIXED64] = WIRE_I64, [PB_FLOAT] = WIRE_I32,
                                                 [PB_FIXED32] = WIRE_I32,  [PB_SFIXED32] = WIRE_I32,
                                                 [PB_STRING] = WIRE_LEN,   [PB_BYTES] = WIRE_LEN,
                                                 [PB_MESSAGE] = WIRE_LEN,  [PB_GROUP] = WIRE_GROUP};

    return (enum pb_wire)wires[type];
}

static inline bool pb_is_packable(enum pb_wire wire)
{
    return wire != WIRE_LEN && wire != WIRE_GROUP;
}

// Convert between a double and the bits of a PB_FLOAT or PB_DOUBLE. A NaN keeps its payload.
double pb_real_of(enum pb_type type, uint64_t bits);
uint64_t pb_real_bits(enum pb_type type, double f);
// Returns the default of a singular scalar field as the wire format would have it.
struct pb_datum pb_datum_default(const struct pb_field *f);

// What a decoded message has besides the values of its fields. It is stored in the object's hidden
// field (cleared_fields.h), and so in job files: the name, a NUL, `unset`, a 0, and `unknown`.
struct pb_leftovers {
    struct bytes message; // the full name
    struct bytes unset;   // as varints, the numbers of absent fields that read as a default
    struct bytes unknown; // the entries that are no fields of the message, including extensions
};

struct value pb_leftovers_pack(const struct pb_leftovers *l, struct arena *a);
bool pb_leftovers_unpack(const struct value *hidden, struct pb_leftovers *out);

#endif
