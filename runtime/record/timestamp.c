// SPDX-License-Identifier: Apache-2.0
#include "runtime/record/timestamp.h"

#include <math.h>

#include "runtime/base/datetime.h"
#include "runtime/base/endian.h"
#include "runtime/base/number.h"
#include "runtime/record/passthrough_token.h"

// Below this value, a time in milliseconds can be stored in a double with microsecond precision.
#define FLOAT_MS_MAX (INT64_C(1) << 43)
#define FLOAT_NANOS_MS_MAX 1e11          // from here on, 15 digits end at the microseconds
#define SECONDS_MAX INT64_C(10000000000) // a smaller timestamp may be in seconds, not ms
enum { NANO_DIGITS = 6 };                // fractional digits beyond the milliseconds

// --- reading ---

static bool of_decimal(struct decimal d, struct timestamp *out)
{
    __int128 unit = 1, rest;

    for (int i = 0; i < d.scale; i++)
        unit *= 10;
    rest = d.i % unit + (d.i % unit < 0 ? unit : 0);

    __int128 ms = (d.i - rest) / unit;
    for (int i = d.scale; i < NANO_DIGITS; i++)
        rest *= 10;
    for (int i = d.scale; i > NANO_DIGITS; i--)
        rest /= 10;
    *out = (struct timestamp){(int64_t)ms, (int32_t)rest};
    return ms == out->ms;
}

// Converts fractional milliseconds to a timestamp, rounding to the nearest microsecond.
static bool of_float(double f, struct timestamp *out)
{
    if (!(fabs(f) < 0x1p62))
        return false;

    double whole = floor(f);
    *out = timestamp_of_micros(llround((f - whole) * MICROS_PER_MS));
    out->ms += (int64_t)whole;
    return true;
}

static bool of_text(struct bytes s, struct timestamp *out)
{
    if (datetime_parse(s, &out->ms) != 0)
        return false;
    out->nanos = datetime_nanos(s);
    return true;
}

// Returns the sub-millisecond nanoseconds of a 64-bit or 96-bit MessagePack timestamp.
static int32_t msgpack_nanos(struct bytes s)
{
    if (s.n == 10 && s.p[0] == 0xd7 && s.p[1] == 0xff)
        return (int32_t)((load_be32(s.p + 2) >> 2) % NANOS_PER_MS);
    if (s.n == 15 && s.p[0] == 0xc7 && s.p[2] == 0xff)
        return (int32_t)(load_be32(s.p + 3) % NANOS_PER_MS);
    return 0;
}

static bool of_token(const struct value *v, struct timestamp *out)
{
    struct value forced = *v;
    struct decimal d;
    struct arena tmp;

    if (token_is_typed(v)) {
        struct typed_token t = token_parts(v);
        bool has_source = t.written.type == VALUE_TEXT || t.written.type == VALUE_LAZY;

        if (t.decoded.type != VALUE_INT)
            return timestamp_of(has_source ? &t.written : &t.decoded, out);
        // A token stores a JSON number of up to 15 digits as a float, which of_float could round.
        if (t.written.type == VALUE_FLOAT &&
            (fabs(t.written.f) < FLOAT_NANOS_MS_MAX || fabs(t.written.f) >= (double)FLOAT_MS_MAX) &&
            decimal_of_float(t.written.f, &d) == 0)
            t.written = value_of_decimal(d);
        if (!timestamp_of(&t.written, out))
            out->nanos = 0;
        out->ms = t.decoded.i;
        return true;
    }
    out->nanos = 0;
    if (v->format == FORMAT_JSON && number_parse_int(v->s, &out->ms) == 0)
        return true;
    if (v->format == FORMAT_JSON && v->s.p[0] != '"' && decimal_parse(v->s, &d) == 0)
        return of_decimal(d, out);
    arena_init(&tmp);
    bool found = value_force(&forced, &tmp, NULL) == 0 && timestamp_of(&forced, out);
    arena_deinit(&tmp);
    if (found && v->format == FORMAT_MSGPACK && forced.type == VALUE_INT)
        out->nanos = msgpack_nanos(v->s);
    return found;
}

bool timestamp_of(const struct value *v, struct timestamp *out)
{
    struct decimal d;

    switch ((enum value_type)v->type) {
    case VALUE_INT:
        *out = (struct timestamp){v->i, 0};
        return true;
    case VALUE_FLOAT:
        return of_float(v->f, out);
    case VALUE_DECIMAL:
        return value_decimal(v, &d) == 0 && of_decimal(d, out);
    case VALUE_TEXT:
        return of_text(v->s, out);
    case VALUE_LAZY:
        return of_token(v, out);
    default:
        return false;
    }
}

int32_t timestamp_lost_nanos(const struct value *v)
{
    struct timestamp t;

    if (v->type == VALUE_LAZY && v->format == FORMAT_MSGPACK)
        return msgpack_nanos(v->s);
    if (!token_is_typed(v))
        return 0;

    struct typed_token parts = token_parts(v);
    if (parts.decoded.type == VALUE_TEXT || parts.decoded.type == VALUE_BYTES ||
        parts.written.type == VALUE_INT ||
        (parts.decoded.type != VALUE_INT && parts.written.type != VALUE_TEXT))
        return 0;
    return timestamp_of(v, &t) ? t.nanos : 0;
}

void timestamp_floor(struct value *v, bool known)
{
    struct timestamp t;

    if ((v->type == VALUE_FLOAT || v->type == VALUE_DECIMAL) && timestamp_of(v, &t) &&
        t.nanos != 0 && (known || t.ms >= SECONDS_MAX || t.ms <= -SECONDS_MAX))
        *v = value_int(t.ms);
}

struct timestamp timestamp_of_micros(int64_t micros)
{
    int64_t rest = micros % MICROS_PER_MS;

    return (struct timestamp){micros / MICROS_PER_MS - (rest < 0),
                              (int32_t)(rest + (rest < 0 ? MICROS_PER_MS : 0)) * NANOS_PER_MICRO};
}

// --- writing ---

int64_t timestamp_micros(struct timestamp t)
{
    ASSERT(t.ms >= DATETIME_MIN && t.ms <= DATETIME_MAX);
    return t.ms * MICROS_PER_MS + t.nanos / NANOS_PER_MICRO;
}

static bool is_plain_number(struct timestamp t)
{
    return t.nanos == 0 ||
           (t.nanos % NANOS_PER_MICRO == 0 && t.ms > -FLOAT_MS_MAX && t.ms < FLOAT_MS_MAX);
}

struct value timestamp_number(struct timestamp t)
{
    t.nanos -= t.nanos % NANOS_PER_MICRO;
    if (t.nanos == 0)
        return value_int(t.ms);

    int64_t micros = (int64_t)((__int128)t.ms * MICROS_PER_MS + t.nanos / NANOS_PER_MICRO);
    return is_plain_number(t) ? value_float((double)micros / MICROS_PER_MS)
                              : value_of_decimal((struct decimal){micros, 3});
}

struct value timestamp_written(struct timestamp t, struct arena *a)
{
    bool negative = t.ms < 0;

    if (is_plain_number(t))
        return timestamp_number(t);

    char *text = arena_alloc(a, 1 + NUMBER_TEXT_SIZE + 1 + NANO_DIGITS);
    int32_t fraction = negative ? NANOS_PER_MS - t.nanos : t.nanos;
    size_t point = negative + number_format_int(negative ? -(t.ms + 1) : t.ms, text + negative);
    struct bytes s = bytes_of(text, point + 1 + NANO_DIGITS);

    if (negative)
        text[0] = '-';
    text[point] = '.';
    for (size_t i = NANO_DIGITS; i > 0; i--, fraction /= 10)
        text[point + i] = (char)('0' + fraction % 10);
    while (s.p[s.n - 1] == '0')
        s.n--;
    return (struct value){.type = VALUE_LAZY, .format = FORMAT_JSON, .s = s};
}

struct value timestamp_key(struct timestamp t, struct arena *a)
{
    char text[TIMESTAMP_TEXT_SIZE];

    if (is_plain_number(t) || t.ms < DATETIME_MIN || t.ms > DATETIME_MAX)
        return timestamp_number(t);
    timestamp_format(t, timestamp_digits(t), text);
    return value_text(arena_copy(a, bytes_str(text)));
}

void timestamp_format(struct timestamp t, int digits, char out[TIMESTAMP_TEXT_SIZE])
{
    size_t end = DATETIME_TEXT_SIZE - 2; // index of the final Z in datetime_format's output

    ASSERT(digits == 3 || digits == 6 || digits == 9);
    datetime_format(t.ms, out);
    for (int32_t weight = NANOS_PER_MS / 10; digits > 3; digits--, weight /= 10)
        out[end++] = (char)('0' + t.nanos / weight % 10);
    memcpy(out + end, "Z", 2);
}

int timestamp_digits(struct timestamp t)
{
    return t.nanos == 0 ? 3 : t.nanos % NANOS_PER_MICRO == 0 ? 6 : 9;
}
