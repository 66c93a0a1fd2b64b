// SPDX-License-Identifier: Apache-2.0
//
// The layout of a typed token: kind u8, `decoded` and `written` in FORMAT_STATE (`written` is nil
// if it equals `decoded`), and then the detail.
#include "runtime/record/passthrough_token.h"

#include <math.h>
#include <stdio.h>

#include "runtime/base/endian.h"
#include "runtime/base/number.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/fieldplan.h"
#include "runtime/record/timestamp.h"

enum {
    MSGPACK_NIL = 0xc0,
    MSGPACK_EXT8 = 0xc7,
    MSGPACK_FLOAT32 = 0xca,
    MSGPACK_FLOAT64 = 0xcb,
    MSGPACK_INT64 = 0xd3,
    MSGPACK_STR32 = 0xdb
};
enum { DOUBLE_DIGITS_MAX = 17 }; // enough digits to distinguish any two doubles
enum { INT64_BYTES = 9, STR32_HEAD = 5, EXT8_HEAD = 3, FIXEXT_MAX = 16, INT64_SAFE_DIGITS = 18 };

static bool is_scalar(const struct value *v)
{
    return !value_is_object(v) && !value_is_array(v) && !token_is_typed(v) && !value_is_fault(v);
}

// Returns how many bytes put_direct writes for `v`, or 0 if put_direct cannot encode the value.
static size_t direct_size(const struct value *v)
{
    if (v->type == VALUE_TEXT)
        return bytes_is_utf8(v->s) ? STR32_HEAD + v->s.n : 0;
    if (v->type == VALUE_INT || (v->type == VALUE_FLOAT && isfinite(v->f)))
        return INT64_BYTES;
    if (v->type == VALUE_LAZY && v->format == FORMAT_JSON) // such as a time with nanoseconds
        return v->s.n > FIXEXT_MAX && v->s.n <= UINT8_MAX && !token_is_canonical(v)
                   ? EXT8_HEAD + v->s.n
                   : 0;
    return v->type == VALUE_MISSING ? 1 : 0;
}

static uint8_t *put_direct(uint8_t *p, const struct value *v)
{
    if (v->type == VALUE_MISSING) {
        *p = MSGPACK_NIL;
        return p + 1;
    }
    if (v->type == VALUE_LAZY) {
        p[0] = MSGPACK_EXT8;
        p[1] = (uint8_t)v->s.n;
        p[2] = MSGPACK_JSON_TOKEN;
        memcpy(p + EXT8_HEAD, v->s.p, v->s.n);
        return p + EXT8_HEAD + v->s.n;
    }
    if (v->type != VALUE_TEXT) { // a float's bits are read through the union member `i`
        *p = v->type == VALUE_INT ? MSGPACK_INT64 : MSGPACK_FLOAT64;
        store_be64(p + 1, (uint64_t)v->i);
        return p + INT64_BYTES;
    }
    *p = MSGPACK_STR32;
    store_be32(p + 1, (uint32_t)v->s.n);
    if (v->s.n > 0)
        memcpy(p + STR32_HEAD, v->s.p, v->s.n);
    return p + STR32_HEAD + v->s.n;
}

static struct bytes encode_buffered(const struct typed_token *t, struct arena *a)
{
    struct buf b = BUF_EMPTY;

    buf_append_byte(&b, t->kind);
    if (value_write_state(&t->decoded, &b, NULL) != 0 ||
        value_write_state(&t->written, &b, NULL) != 0)
        UNREACHABLE("state holds every scalar");
    buf_append_bytes(&b, t->detail);
    return arena_move(a, &b);
}

struct value token_typed(const struct typed_token *t, struct arena *a)
{
    size_t decoded = direct_size(&t->decoded), written = direct_size(&t->written);
    struct value v = {.type = VALUE_LAZY, .format = LAZY_TYPED_TOKEN};
    uint8_t *start, *p;

    ASSERT(!value_is_nil(&t->decoded) && is_scalar(&t->decoded) && is_scalar(&t->written));
    if (decoded == 0 || written == 0) {
        v.s = encode_buffered(t, a);
        return v;
    }
    start = arena_alloc(a, 1 + decoded + written + t->detail.n);
    *start = t->kind;
    p = put_direct(put_direct(start + 1, &t->decoded), &t->written);
    if (t->detail.n > 0)
        memcpy(p, t->detail.p, t->detail.n);
    v.s = bytes_of(start, (size_t)(p - start) + t->detail.n);
    return v;
}

static bool read_parts(struct bytes s, struct typed_token *t)
{
    if (s.n == 0)
        return false;
    t->kind = s.p[0];
    t->detail = bytes_of(s.p + 1, s.n - 1);
    return msgpack_next_part(&t->detail, &t->decoded) && msgpack_next_part(&t->detail, &t->written);
}

bool token_is_valid(struct bytes typed)
{
    struct typed_token t;

    return read_parts(typed, &t) && !value_is_nil(&t.decoded);
}

struct typed_token token_parts(const struct value *v)
{
    struct typed_token t;

    ASSERT(token_is_typed(v));
    if (!read_parts(v->s, &t))
        UNREACHABLE("the token was checked");
    if (value_is_nil(&t.written))
        t.written = t.decoded;
    return t;
}

struct value token_decoded(const struct value *v)
{
    if (!token_is_typed(v))
        return *v;
    if (v->s.p[1] == MSGPACK_INT64)
        return value_int((int64_t)load_be64(v->s.p + 2));
    return token_parts(v).decoded;
}

struct value token_not_finite(double f, struct arena *a)
{
    struct value number = value_float(f);
    uint8_t *p = arena_alloc(a, INT64_BYTES);

    ASSERT(!isfinite(f));
    put_direct(p, &number);
    return (struct value){.type = VALUE_LAZY, .format = FORMAT_MSGPACK, .s = {p, INT64_BYTES}};
}

bool token_is_not_finite(const struct value *v, double *f)
{
    struct value x = token_decoded(v);
    float narrow;

    if (x.type != VALUE_LAZY || x.format != FORMAT_MSGPACK)
        return false;
    if (x.s.p[0] == MSGPACK_FLOAT64) {
        memcpy(f, &(uint64_t){load_be64(x.s.p + 1)}, sizeof *f);
    } else if (x.s.p[0] == MSGPACK_FLOAT32) {
        memcpy(&narrow, &(uint32_t){load_be32(x.s.p + 1)}, sizeof narrow);
        *f = narrow;
    } else {
        return false;
    }
    return !isfinite(*f);
}

// Returns whether json_write_text would escape this JSON string the same way: it has no \u or \/.
static bool text_is_canonical(struct bytes s)
{
    for (size_t i = 0; i + 1 < s.n; i++) {
        if (s.p[i] != '\\')
            continue;
        i++;
        if (s.p[i] == 'u' || s.p[i] == '/')
            return false;
    }
    return true;
}

// Returns whether number_format_float would print the number exactly like this: with the shortest
// digits, at least one after the point, and an exponent for values below 0.0001.
static bool number_is_canonical(struct bytes s)
{
    size_t sign = s.p[0] == '-', point = 0;
    int64_t i;

    for (size_t k = sign; k < s.n; k++) {
        if (s.p[k] == '.')
            point = k;
        else if (s.p[k] > '9')
            return false;
    }
    if (point == 0 && s.n - sign > INT64_SAFE_DIGITS)
        return number_parse_int(s, &i) == 0;
    if (point == 0)
        return !(sign && s.p[1] == '0');
    return s.n - sign - 1 <= FLOAT_DIGITS && (s.p[s.n - 1] != '0' || point == s.n - 2) &&
           !bytes_starts(bytes_of(s.p + sign, s.n - sign), BYTES_LIT("0.0000"));
}

bool token_is_canonical(const struct value *v)
{
    if (v->type != VALUE_LAZY || v->format != FORMAT_JSON)
        return false;
    return v->s.p[0] == '"' ? text_is_canonical(v->s) : number_is_canonical(v->s);
}

// Copies a number's digits from the first to the last nonzero one. Returns their count, which
// exceeds `cap` if they do not fit.
static size_t significant_digits(struct bytes number, char *digits, size_t cap)
{
    size_t n = 0, kept = 0;

    for (size_t i = 0; i < number.n && (number.p[i] | 0x20) != 'e'; i++) {
        uint8_t c = number.p[i];

        if (c < '0' || (c == '0' && n == 0))
            continue;
        if (n < cap)
            digits[n] = (char)c;
        n++;
        kept = c != '0' ? n : kept;
    }
    return kept;
}

bool token_fits_float(struct bytes token, double f)
{
    char want[DOUBLE_DIGITS_MAX], got[DOUBLE_DIGITS_MAX], text[DOUBLE_DIGITS_MAX + 16];
    size_t n = significant_digits(token, want, sizeof want);

    if (n == 0 || (n <= FLOAT_DIGITS && isnormal(f)))
        return true;
    if (n > sizeof want)
        return false;
    (void)snprintf(text, sizeof text, "%.*e", (int)n - 1, f);
    if (significant_digits(bytes_str(text), got, sizeof got) == n && memcmp(want, got, n) == 0)
        return true;
    (void)number_format_float(f, text); // this can give other digits than printf did
    return significant_digits(bytes_str(text), got, sizeof got) == n && memcmp(want, got, n) == 0;
}

int token_force_key(struct value *v, struct arena *a, struct err *e)
{
    struct value token = *v, digits;
    struct timestamp t;

    if (v->type != VALUE_LAZY || (captured_is_time(v) && captured_unwrap(v)))
        return 0; // a captured time has one spelling, which is also that of its table's keys
    if (v->format != FORMAT_JSON && timestamp_lost_nanos(v) != 0 && timestamp_of(v, &t)) {
        *v = timestamp_key(t, a);
        return 0;
    }

    int rc = value_force(v, a, e);
    digits = token_decoded(&token);
    if (rc != 0 || v->type != VALUE_FLOAT || digits.type != VALUE_LAZY ||
        digits.format != FORMAT_JSON || token_fits_float(digits.s, v->f))
        return rc;
    *v = token;
    return err_set(e, LEAT_EKEY,
                   "the key %.*s has more digits than a float holds, so different keys could be "
                   "merged: read it with dec(), or declare it as a decimal",
                   BYTES_FMT(digits.s));
}
