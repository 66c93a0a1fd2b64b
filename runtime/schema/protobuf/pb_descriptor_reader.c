// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/protobuf/pb_descriptor_reader.h"

static bool take(struct bytes *rest, uint64_t n, struct bytes *out)
{
    if (n > rest->n)
        return false;
    *out = bytes_of(rest->p, n);
    *rest = bytes_of(rest->p + n, rest->n - n);
    return true;
}

static bool take_varint(struct bytes *rest, uint64_t *out)
{
    struct bytes b;

    *out = 0;
    for (int shift = 0; shift < 64 && take(rest, 1, &b); shift += 7) {
        *out |= (uint64_t)(b.p[0] & 0x7f) << shift;
        if (b.p[0] < 0x80)
            return true;
    }
    return false;
}

static bool take_value(struct bytes *rest, uint64_t wire_type, struct pb_raw *out)
{
    struct bytes b;
    uint64_t length;

    if (wire_type == 0)
        return take_varint(rest, &out->n);
    if (wire_type == 2)
        return take_varint(rest, &length) && take(rest, length, &out->b);
    if ((wire_type != 1 && wire_type != 5) || !take(rest, wire_type == 1 ? 8 : 4, &b))
        return false;
    for (size_t i = 0; i < b.n; i++)
        out->n |= (uint64_t)b.p[i] << (8 * i);
    return true;
}

bool pb_raw_next(struct bytes *rest, uint32_t number, struct pb_raw *out)
{
    uint64_t tag;

    while (take_varint(rest, &tag)) {
        *out = (struct pb_raw){.present = true};
        if (!take_value(rest, tag & 7, out))
            break;
        if (tag >> 3 == number)
            return true;
    }
    *out = (struct pb_raw){.present = false};
    return false;
}

struct pb_raw pb_raw_get(struct bytes message, uint32_t number)
{
    struct pb_raw out;

    pb_raw_next(&message, number, &out);
    return out;
}

size_t pb_raw_count(struct bytes message, uint32_t number)
{
    struct pb_raw each;
    size_t n = 0;

    while (pb_raw_next(&message, number, &each))
        n++;
    return n;
}
