// SPDX-License-Identifier: Apache-2.0
//
// The SSE2 fast path of the JSON scanner. Most records are one object of simple fields, for which a
// token index costs more than it saves. A field is simple if its name is ASCII without escapes, and
// its value is such a string, a number of up to 16 bytes without exponent, true, false or null. One
// space may follow a colon or a comma.
//
// This file reads simple fields 16 bytes at a time, and hands the rest of the record to the general
// scanner, json_scan_from, at the first other field. That scanner reports all errors, and does all
// the work without SSE2. A test compares the two.
#include "runtime/record/fieldplan.h"

#if defined(__SSE2__)
#include <emmintrin.h>

enum { WINDOW = 16 };

#define INLINE static inline __attribute__((always_inline))

// Below, `brace` is the record's last byte, a '}', preceded by at least WINDOW - 1 bytes. No token
// includes that byte, so the byte after a token can always be read.

typedef unsigned marks_fn(__m128i v);

// Applies `marks` to the 16 bytes at p and returns its bit mask. Bits past the record's end are 0.
INLINE unsigned marks_at(const uint8_t *p, const uint8_t *brace, marks_fn *marks)
{
    const uint8_t *last = brace - (WINDOW - 1);

    if (__builtin_expect(p <= last, 1))
        return marks(_mm_loadu_si128((const __m128i *)(const void *)p));
    return marks(_mm_loadu_si128((const __m128i *)(const void *)last)) >> (p - last);
}

// Returns a bit mask of the quotes, backslashes, control characters and non-ASCII bytes in v. The
// xor swaps '"' and ' ', so that one signed comparison finds everything except backslashes.
INLINE unsigned text_stops(__m128i v)
{
    __m128i usual = _mm_cmpgt_epi8(_mm_xor_si128(v, _mm_set1_epi8('"' ^ ' ')), _mm_set1_epi8(' '));
    __m128i backslash = _mm_cmpeq_epi8(v, _mm_set1_epi8('\\'));

    return (unsigned)_mm_movemask_epi8(_mm_andnot_si128(backslash, usual)) ^ 0xffff;
}

// Returns a bit mask of the digits in v. The addition maps '0'..'9' to the ten largest int8 values.
INLINE unsigned digits(__m128i v)
{
    return (unsigned)_mm_movemask_epi8(_mm_cmpgt_epi8(
        _mm_add_epi8(v, _mm_set1_epi8(INT8_MAX - '9')), _mm_set1_epi8(INT8_MAX - 10)));
}

// Returns the first quote, backslash, control character or non-ASCII byte from p, or else `brace`.
INLINE const uint8_t *text_end(const uint8_t *p, const uint8_t *brace)
{
    unsigned stops;

    while (__builtin_expect((stops = marks_at(p, brace, text_stops)) == 0, 0)) {
        if (brace - p < WINDOW)
            return brace;
        p += WINDOW;
    }
    return p + (unsigned)__builtin_ctz(stops);
}

// The scanner's speed is bound by one dependency chain: the end of each token is computed from the
// bytes after the previous one. Records repeat their names, so each thread predicts the length of a
// name from the lengths before it. The check is a branch, which the processor does not wait for.
static thread_local uint8_t name_lengths[UINT8_MAX + 1];

// Like text_end, for a name. `history` is a hash of the lengths of the record's earlier names.
INLINE const uint8_t *name_end(const uint8_t *p, const uint8_t *brace, uint8_t *history)
{
    uint8_t *predicted = &name_lengths[*history];
    size_t n = *predicted;

    if (__builtin_expect((uint32_t)marks_at(p, brace, text_stops) << (31 - n) != 1U << 31, 0)) {
        n = (size_t)(text_end(p, brace) - p);
        *predicted = n % WINDOW;
    }
    *history = (uint8_t)(*history * 5 + n + 1);
    return p + n;
}

// Returns the end of the number at p (digits and a fraction), or NULL if it is malformed. Only 16
// bytes are examined, so the caller must check that a delimiter follows.
INLINE const uint8_t *digits_end(const uint8_t *p, const uint8_t *brace)
{
    unsigned others = ~marks_at(p, brace, digits), whole = (unsigned)__builtin_ctz(others);

    if (whole == 0 || (*p == '0' && whole > 1))
        return NULL;
    if (p[whole] != '.')
        return p + whole;

    unsigned all = (unsigned)__builtin_ctz(others & (others - 1));
    return all > whole + 1 ? p + all : NULL;
}

INLINE const uint8_t *literal_end(const uint8_t *p, const uint8_t *brace)
{
    if (brace - p >= 4 && (memcmp(p, "true", 4) == 0 || memcmp(p, "null", 4) == 0))
        return p + 4;
    return brace - p >= 5 && memcmp(p, "false", 5) == 0 ? p + 5 : NULL;
}

// Returns the byte after the JSON value at p, or NULL if the fast path cannot read that value.
INLINE const uint8_t *value_end(const uint8_t *p, const uint8_t *brace)
{
    if (*p == '"') {
        p = text_end(p + 1, brace);
        return *p == '"' ? p + 1 : NULL;
    }
    if (__builtin_expect(*p == '-', 0))
        return digits_end(p + 1, brace);
    return *p <= '9' ? digits_end(p, brace) : literal_end(p, brace);
}

INLINE void put_token(struct value *out, const uint8_t *p, const uint8_t *end)
{
    if (*p == '"')
        token_set(out, VALUE_TEXT, FORMAT_JSON, p + 1, end - 1);
    else if (*p <= '9')
        token_set(out, VALUE_LAZY, FORMAT_JSON, p, end);
    else
        *out = *p == 'n' ? VALUE_OF_NULL : value_bool(*p == 't');
}

// Reads the JSON field after `before`, which points to '{' or a comma. Returns the comma or '}'
// after the field, or NULL, with nothing changed, if the fast path cannot read the field.
INLINE const uint8_t *take_member(const uint8_t *before, const uint8_t *brace,
                                  const struct field_node *root, struct slots *slots,
                                  struct members *members, uint8_t *history)
{
    const uint8_t *p = before + 1, *end;

    if (__builtin_expect(*p != '"', 0) && (*p != ' ' || *++p != '"'))
        return NULL;
    end = name_end(++p, brace, history);
    if (end[0] != '"' || end[1] != ':')
        return NULL;

    struct bytes name = bytes_of(p, (size_t)(end - p));
    p = end + 2;
    if (__builtin_expect(*p == ' ', 0))
        p++;
    end = value_end(p, brace);
    if (end == NULL || (*end != ',' && end != brace))
        return NULL;

    const struct field_node *child = plan_member(root, name);
    if (child != NULL && child->child != NULL)
        return NULL;
    if (members != NULL) {
        struct value *noted = members_add(members, name, slots->arena);
        if (noted == NULL)
            return NULL;
        put_token(noted, p, end);
    }
    if (child != NULL) {
        put_token(&slots->values[child->slot], p, end);
        slots->known[child->slot] = SLOT_TOKEN;
    }
    return end;
}

// Reads fields on the fast path. Returns the offset of the first unread field, or raw.n if none.
INLINE size_t take_members(struct bytes raw, const struct field_node *root, struct slots *slots,
                           struct members *members)
{
    const uint8_t *at = raw.p, *brace = raw.p + raw.n - 1, *next;
    uint8_t history = (uint8_t)((uintptr_t)root >> 4); // each source has its own predictions

    while ((next = take_member(at, brace, root, slots, members, &history)) != NULL) {
        if (next == brace)
            return raw.n;
        at = next;
    }
    return at == raw.p ? 0 : (size_t)(at - raw.p) + 1;
}

static size_t scan_plain(struct bytes raw, const struct field_node *root, struct slots *slots)
{
    static const struct field_node nothing = {.slot = -1};

    if (raw.n < WINDOW || raw.n > JSON_BYTES_MAX || raw.p[0] != '{' || raw.p[raw.n - 1] != '}')
        return 0;
    root = root != NULL ? root : &nothing;
    if (slots != NULL && slots->members != NULL)
        return take_members(raw, root, slots, slots->members);
    return take_members(raw, root, slots, NULL);
}
#endif

int json_scan(struct bytes raw, const struct field_node *root, struct slots *slots,
              struct value *out, struct err *e)
{
    size_t from = 0;

#if defined(__SSE2__)
    from = scan_plain(raw, root, slots);
#endif
    if (from == 0 || from < raw.n)
        return json_scan_from(raw, from, root, slots, out, e);
    token_set(out, VALUE_DOC_OBJECT, FORMAT_JSON, raw.p, raw.p + raw.n);
    if (root != NULL)
        plan_found(root, out, slots);
    return 0;
}
