// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/protobuf/pb_wire.h"

#include <math.h>

#include "runtime/base/limits.h"
#include "runtime/record/cleared_fields.h"

enum { FLOAT_FRACTION = 0x7fffff, FLOAT_QUIET = 0x400000, FRACTION_SHIFT = 29 };

struct pb_input pb_after_group(struct pb_input in, uint32_t number, int depth, struct bytes *run)
{
    const uint8_t *start = in.p, *before = in.p;
    struct pb_entry entry;

    if (depth > VALUE_DEPTH_MAX)
        in.damage = "groups are nested too deep";
    for (; in.damage == NULL && pb_take_entry(&in, depth, &entry); before = in.p) {
        if (entry.wire != WIRE_GROUP_END)
            continue;
        if (entry.number != number)
            in.damage = "a group ends with the tag of another group";
        *run = bytes_of(start, (size_t)(before - start));
        break;
    }
    return in;
}

// The processor would change a signalling NaN when it converts it, so NaNs are converted bitwise.
double pb_real_of(enum pb_type type, uint64_t bits)
{
    float narrow;
    double wide;

    if (type == PB_FLOAT) {
        memcpy(&narrow, &(uint32_t){(uint32_t)bits}, sizeof narrow);
        if (!isnan(narrow))
            return narrow;
        bits = bits >> 31 << 63 | UINT64_C(0x7ff) << 52 | (bits & FLOAT_FRACTION) << FRACTION_SHIFT;
    }
    memcpy(&wide, &bits, sizeof wide);
    return wide;
}

uint64_t pb_real_bits(enum pb_type type, double f)
{
    uint64_t wide;
    uint32_t narrow;

    memcpy(&wide, &f, sizeof wide);
    if (type == PB_DOUBLE)
        return wide;
    if (isnan(f)) {
        narrow = (uint32_t)(wide >> FRACTION_SHIFT) & FLOAT_FRACTION;
        return wide >> 63 << 31 | UINT32_C(0xff) << 23 | (narrow != 0 ? narrow : FLOAT_QUIET);
    }
    memcpy(&narrow, &(float){(float)f}, sizeof narrow);
    return narrow;
}

struct pb_datum pb_datum_default(const struct pb_field *f)
{
    const struct pb_default *d = &f->fallback;
    struct pb_datum raw = {(uint64_t)d->integer, BYTES_LIT("")};

    if (f->type == PB_FLOAT || f->type == PB_DOUBLE)
        raw.bits = pb_real_bits(f->type, d->real);
    else if (f->type == PB_SINT32 || f->type == PB_SINT64)
        raw.bits = raw.bits << 1 ^ (uint64_t)(d->integer >> 63);
    else if (f->type == PB_SFIXED32)
        raw.bits = (uint32_t)raw.bits;
    else if (pb_wire_of(f->type) == WIRE_LEN && d->text.n > 0)
        raw.run = d->text;
    return raw;
}

struct value pb_leftovers_pack(const struct pb_leftovers *l, struct arena *a)
{
    const struct bytes parts[] = {l->message, l->unset, l->unknown};
    size_t n = l->message.n + 1 + l->unset.n + 1 + l->unknown.n;
    uint8_t *start = arena_alloc(a, n + 1), *p = start;

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        if (parts[i].n > 0)
            memcpy(p, parts[i].p, parts[i].n);
        p += parts[i].n;
        *p++ = 0;
    }
    return value_hidden(bytes_of(start, n));
}

// Removes a NUL-terminated part from the front of `rest`. No varint above 0 has a zero byte.
static bool take_part(struct bytes *rest, struct bytes *part)
{
    const uint8_t *nul = rest->n > 0 ? memchr(rest->p, 0, rest->n) : NULL;

    if (nul == NULL)
        return false;
    *part = bytes_of(rest->p, (size_t)(nul - rest->p));
    *rest = bytes_of(nul + 1, rest->n - part->n - 1);
    return true;
}

bool pb_leftovers_unpack(const struct value *hidden, struct pb_leftovers *out)
{
    out->unknown = hidden->s;
    return take_part(&out->unknown, &out->message) && take_part(&out->unknown, &out->unset);
}
