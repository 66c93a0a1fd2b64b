// SPDX-License-Identifier: Apache-2.0
//
// The decoder's fast path: a loop without calls that dispatches on the whole tag, for the common
// entries of singular fields. It reports no errors. It stops at any entry that is unusual or
// invalid, and pb_decode.c reads that entry again.
#include "runtime/schema/protobuf/pb_program.h"

#define HIGH_BITS UINT64_C(0x8080808080808080)
#define DOUBLE_EXPONENT (UINT64_C(0x7ff) << 52)

static inline uint64_t load_word(const uint8_t *p)
{
    uint64_t word;

    memcpy(&word, p, sizeof word);
    return le64toh(word);
}

// Joins the low 7 bits of 8 bytes.
static inline uint64_t join_septets(uint64_t w)
{
    w = (w & UINT64_C(0x007f007f007f007f)) | (w >> 1 & UINT64_C(0x3f803f803f803f80));
    w = (w & UINT64_C(0x00003fff00003fff)) | (w >> 2 & UINT64_C(0x0fffc0000fffc000));
    return (w & UINT64_C(0x0fffffff)) | (w >> 32 << 28);
}

// Each of these functions needs p < end, and returns the next byte, or NULL to give up.
static inline const uint8_t *fast_varint(const uint8_t *p, const uint8_t *end, uint64_t *v)
{
    if (*p < 0x80) {
        *v = *p;
        return p + 1;
    }
    if (end - p < VARINT64_MAX) {
        *v = 0;
        for (int shift = 0; p < end; shift += 7) {
            *v |= (uint64_t)(*p & 0x7f) << shift;
            if (*p++ < 0x80)
                return p;
        }
        return NULL;
    }

    uint64_t word = load_word(p), last = ~word & HIGH_BITS;
    *v = join_septets(word & (last ^ (last - 1)));
    if (last != 0)
        return p + 1 + (unsigned)__builtin_ctzll(last) / 8;
    *v |= (uint64_t)(p[8] & 0x7f) << 56;
    if (p[8] < 0x80)
        return p + 9;
    *v |= (uint64_t)p[9] << 63;
    return p[9] < 0x80 ? p + 10 : NULL;
}

// Reads an ASCII string of fewer than 128 bytes.
static inline const uint8_t *fast_text(const uint8_t *p, const uint8_t *end, struct bytes *s)
{
    size_t n = *p++;
    uint64_t seen = 0;

    if (n >= 0x80 || n > (size_t)(end - p))
        return NULL;
    if (n >= sizeof seen) {
        seen = load_word(p) | load_word(p + n - sizeof seen);
        for (size_t i = sizeof seen; i + sizeof seen < n; i += sizeof seen)
            seen |= load_word(p + i);
    } else if ((size_t)(end - p) >= sizeof seen) {
        seen = load_word(p) & ((UINT64_C(1) << 8 * n) - 1);
    } else {
        for (size_t i = 0; i < n; i++)
            seen |= p[i];
    }
    if ((seen & HIGH_BITS) != 0)
        return NULL;
    *s = bytes_of(p, n);
    return p + n;
}

const uint8_t *pb_decode_fast(const struct pb_plan *plan, const uint8_t *p, const uint8_t *end,
                              struct value *values)
{
    const struct pb_shortcut *shortcuts = plan->shortcuts;

    for (const uint8_t *next; end - p >= 2; p = next) {
        size_t tag = *p;
        uint64_t bits;

        next = p + 1;
        if (tag >= 0x80) {
            tag = (tag & 0x7f) | (size_t)*next++ << 7;
            if (tag >= plan->n_shortcuts || next == end)
                break;
        }

        enum pb_fast kind = shortcuts[tag].kind;
        struct value *v = &values[shortcuts[tag].index];
        if (kind == PB_FAST_TEXT) {
            if ((next = fast_text(next, end, &v->s)) == NULL)
                break;
            v->type = VALUE_TEXT;
        } else if (kind == PB_FAST_DOUBLE) {
            if (end - next < 8 || (~(bits = load_word(next)) & DOUBLE_EXPONENT) == 0)
                break;
            memcpy(&v->f, &bits, sizeof bits);
            v->type = VALUE_FLOAT;
            next += sizeof bits;
        } else {
            if (kind == PB_FAST_NONE || (next = fast_varint(next, end, &bits)) == NULL ||
                (kind == PB_FAST_INT32 && (int64_t)bits != (int32_t)bits) ||
                (kind == PB_FAST_UINT64 && bits > INT64_MAX))
                break;
            v->i = (int64_t)bits;
            v->type = VALUE_INT;
        }
        v->format = 0;
    }
    return p;
}
