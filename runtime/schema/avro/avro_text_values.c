// SPDX-License-Identifier: Apache-2.0
//
// Parsers for times of day, durations and decimals of any size. See avro_text_values.h.
#include "runtime/schema/avro/avro_text_values.h"

#include <math.h>

enum { NANOS_PER_SECOND = 1000000000, NUMBER_DIGITS_MAX = 12 };

static bool starts_with_digit(struct bytes s)
{
    return s.n > 0 && s.p[0] >= '0' && s.p[0] <= '9';
}

static int take_byte(struct bytes *s)
{
    s->n--;
    return *s->p++;
}

static bool skip(struct bytes *s, int c)
{
    return s->n > 0 && s->p[0] == c && take_byte(s) == c;
}

// Reads up to NUMBER_DIGITS_MAX digits, and returns how many there were.
static int take_number(struct bytes *s, int64_t *out)
{
    int n = 0;

    for (*out = 0; starts_with_digit(*s) && n < NUMBER_DIGITS_MAX; n++)
        *out = *out * 10 + (take_byte(s) - '0');
    return n;
}

// Reads an optional fraction of a second, and returns its nanoseconds.
static int64_t take_fraction(struct bytes *s)
{
    int64_t nanos = 0;

    if (s->n < 2 || !skip(s, '.'))
        return 0;
    for (int64_t weight = NANOS_PER_SECOND / 10; weight > 0 && starts_with_digit(*s); weight /= 10)
        nanos += weight * (take_byte(s) - '0');
    return nanos;
}

bool avro_text_time_of_day(struct bytes text, struct timestamp *out)
{
    int64_t hours, minutes, seconds;

    if (take_number(&text, &hours) != 2 || !skip(&text, ':') || take_number(&text, &minutes) != 2 ||
        !skip(&text, ':') || take_number(&text, &seconds) != 2)
        return false;

    int64_t nanos = take_fraction(&text);
    out->ms = ((hours * 60 + minutes) * 60 + seconds) * 1000 + nanos / NANOS_PER_MS;
    out->nanos = (int32_t)(nanos % NANOS_PER_MS);
    return text.n == 0 && hours < 24 && minutes < 60 && seconds < 60;
}

bool avro_text_not_finite(struct bytes text, double *out)
{
    bool negative = skip(&text, '-');

    if (!bytes_eq_str(text, "Infinity") && (negative || !bytes_eq_str(text, "NaN")))
        return false;
    *out = text.p[0] == 'N' ? NAN : negative ? -INFINITY : INFINITY;
    return true;
}

bool avro_text_duration(struct bytes text, uint32_t parts[AVRO_DURATION_PARTS])
{
    static const struct {
        char letter;
        int part;
        int64_t factor;
    } units[] = {{'Y', 0, 12},      {'M', 0, 1},     {'D', 1, 1},
                 {'H', 2, 3600000}, {'M', 2, 60000}, {'S', 2, 1000}};
    int64_t sums[AVRO_DURATION_PARTS] = {0};
    bool in_time = false, found = false;

    if (!skip(&text, 'P'))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        in_time = in_time || (units[i].letter == 'H' && skip(&text, 'T'));

        struct bytes rest = text;
        int64_t n;
        if (in_time != (units[i].part == 2) || take_number(&rest, &n) == 0)
            continue;

        int64_t nanos = units[i].letter == 'S' ? take_fraction(&rest) : 0;
        if (!skip(&rest, units[i].letter) || nanos % NANOS_PER_MS != 0)
            continue;
        sums[units[i].part] += n * units[i].factor + nanos / NANOS_PER_MS;
        text = rest;
        found = true;
    }
    for (int i = 0; i < AVRO_DURATION_PARTS; i++) {
        parts[i] = (uint32_t)sums[i];
        found = found && sums[i] <= UINT32_MAX;
    }
    return found && text.n == 0;
}

int avro_text_scale(struct bytes text)
{
    const uint8_t *point = text.n > 0 ? memchr(text.p, '.', text.n) : NULL;

    return point != NULL ? (int)(text.p + text.n - point - 1) : 0;
}

// Sets the big-endian integer in `room` to room * factor + addend.
static void multiply_add(uint8_t room[AVRO_BIG_BYTES], unsigned factor, unsigned addend)
{
    for (size_t i = AVRO_BIG_BYTES; i-- > 0; addend >>= 8) {
        addend += room[i] * factor;
        room[i] = (uint8_t)addend;
    }
}

struct bytes avro_text_unscaled(struct bytes text, int precision, int scale,
                                uint8_t room[AVRO_BIG_BYTES])
{
    int left = precision < AVRO_BIG_DIGITS ? precision : AVRO_BIG_DIGITS;
    bool negative = skip(&text, '-'), has_point = false, is_zero = true;
    size_t first = 0;

    memset(room, 0, AVRO_BIG_BYTES);
    if (!starts_with_digit(text))
        return BYTES_NULL;
    while (text.n > 0 || (scale > 0 && !is_zero)) {
        has_point = has_point || text.n == 0 || skip(&text, '.');

        int digit = text.n > 0 ? take_byte(&text) - '0' : 0;
        bool is_kept = !has_point || scale-- > 0;
        is_zero = is_zero && digit == 0;
        if (digit < 0 || digit > (is_kept ? 9 : 0) || (is_kept && !is_zero && left-- == 0))
            return BYTES_NULL;
        if (is_kept && !is_zero)
            multiply_add(room, 10, (unsigned)digit);
    }
    for (size_t i = 0; negative && i < AVRO_BIG_BYTES; i++)
        room[i] = (uint8_t)~room[i];
    multiply_add(room, 1, negative);
    while (first + 1 < AVRO_BIG_BYTES && room[first] == (room[first + 1] < 0x80 ? 0 : 0xff))
        first++;
    return bytes_of(room + first, AVRO_BIG_BYTES - first);
}
