// SPDX-License-Identifier: Apache-2.0
//
// Times become the same typed tokens as Avro's (avro_passthrough.c), so they keep their nanoseconds
// in both formats. A Decimal becomes a token only if writing its value would give other fields.
#include "runtime/schema/protobuf/pb_well_known.h"

#include <ctype.h>
#include <math.h>

#include "runtime/base/base64.h"
#include "runtime/base/datetime.h"
#include "runtime/base/endian.h"
#include "runtime/base/twos_complement.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/record/timestamp.h"
#include "runtime/schema/avro/avro.h"

enum { MS_PER_SECOND = 1000, MS_PER_DAY = 86400000, NANOS_PER_SECOND = 1000000000 };
enum { NANO_DIGITS = 6 }; // of a number of milliseconds, after the point
enum { DATE_TEXT_BYTES = 10, DECIMAL_DETAIL_HEAD = 8 };
// The `kind` of a Decimal's token. Its detail is the precision and the scale, 4 bytes each, and the
// value's bytes. Job files store this number.
enum { KIND_DECIMAL = 64 };
// The fields of google.protobuf.Value, in the order of their numbers.
enum { JSON_NULL, JSON_NUMBER, JSON_STRING, JSON_BOOL, JSON_STRUCT, JSON_LIST, JSON_KINDS };

#define DURATION_SECONDS_MAX INT64_C(315576000000)
#define EXACT_DOUBLE_MAX 0x1p53

static struct timestamp time_of_nanos(__int128 nanos)
{
    __int128 rest = nanos % NANOS_PER_MS + (nanos % NANOS_PER_MS < 0 ? NANOS_PER_MS : 0);

    return (struct timestamp){(int64_t)((nanos - rest) / NANOS_PER_MS), (int32_t)rest};
}

// Counts the digits of a number of at most 38 digits, as Java's BigDecimal.precision() does.
static int64_t precision_of(__int128 n)
{
    int64_t digits = 1;

    for (__int128 limit = 10; digits < DECIMAL_DIGITS_MAX && (n >= limit || n <= -limit); digits++)
        limit *= 10;
    return digits;
}

// --- reading: each function gets the fields in the order of their numbers ---

struct conversion {
    bool for_display;
    struct arena *arena;
    struct value *out;
};

static void set_time(const struct conversion *c, struct timestamp t, struct bytes avro_type)
{
    *c->out = token_typed(&(struct typed_token){.decoded = value_int(t.ms),
                                                .written = timestamp_written(t, c->arena),
                                                .kind = 1 + AVRO_LONG,
                                                .detail = avro_type},
                          c->arena);
}

// Displays the ISO string of a time from the byte `from` on, without its last `cut` bytes.
static void show_time(const struct conversion *c, struct timestamp t, size_t from, size_t cut)
{
    char text[TIMESTAMP_TEXT_SIZE];

    timestamp_format(t, timestamp_digits(t), text);
    *c->out = value_text(arena_copy(c->arena, bytes_of(text + from, strlen(text) - from - cut)));
}

static bool in_range(int64_t n, int64_t min, int64_t max)
{
    return n >= min && n <= max;
}

static void read_timestamp(const struct conversion *c, int64_t seconds, int64_t nanos)
{
    if (!in_range(seconds, DATETIME_MIN / MS_PER_SECOND, DATETIME_MAX / MS_PER_SECOND) ||
        !in_range(nanos, 0, NANOS_PER_SECOND - 1))
        return;

    struct timestamp t = {seconds * MS_PER_SECOND + nanos / NANOS_PER_MS,
                          (int32_t)(nanos % NANOS_PER_MS)};
    if (c->for_display)
        show_time(c, t, 0, 0);
    else
        set_time(c, t, BYTES_LIT("timestamp-nanos "));
}

static void read_duration(const struct conversion *c, int64_t seconds, int64_t nanos)
{
    char text[DECIMAL_TEXT_SIZE];

    if (!in_range(seconds, -DURATION_SECONDS_MAX, DURATION_SECONDS_MAX) ||
        !in_range(nanos, seconds > 0 ? 0 : 1 - NANOS_PER_SECOND,
                  seconds < 0 ? 0 : NANOS_PER_SECOND - 1))
        return;

    __int128 all = (__int128)seconds * NANOS_PER_SECOND + nanos;
    if (c->for_display) {
        decimal_format(decimal_reduce((struct decimal){all, 9}), text);
        *c->out = value_text(bytes_str(arena_printf(c->arena, "%ss", text)));
        return;
    }
    *c->out = timestamp_written(time_of_nanos(all), c->arena);
}

static void read_date(const struct conversion *c, const int64_t *n)
{
    if (!in_range(n[0], 1, 9999) || !in_range(n[1], 1, 12) || !in_range(n[2], 1, 31))
        return;

    int64_t day = datetime_days((int)n[0], (int)n[1], 1) + n[2] - 1;
    if (datetime_month(day) != (n[0] - 1970) * 12 + n[1] - 1)
        return;
    if (c->for_display)
        show_time(c, (struct timestamp){day * MS_PER_DAY, 0}, 0, strlen("T00:00:00.000Z"));
    else
        *c->out = value_int(day * MS_PER_DAY);
}

static void read_time_of_day(const struct conversion *c, const int64_t *n)
{
    if (!in_range(n[0], 0, 23) || !in_range(n[1], 0, 59) || !in_range(n[2], 0, 59) ||
        !in_range(n[3], 0, NANOS_PER_SECOND - 1))
        return;

    struct timestamp t = time_of_nanos(((n[0] * 60 + n[1]) * 60 + n[2]) * NANOS_PER_SECOND + n[3]);
    if (c->for_display)
        show_time(c, t, DATE_TEXT_BYTES + 1, 1);
    else
        set_time(c, t, BYTES_LIT("time-micros "));
}

static void read_decimal(const struct conversion *c, struct bytes b, int64_t precision,
                         int64_t scale)
{
    uint8_t room[TWOS_COMPLEMENT_BYTES], detail[DECIMAL_DETAIL_HEAD + TWOS_COMPLEMENT_BYTES];

    if (b.n > TWOS_COMPLEMENT_BYTES || !in_range(precision, 0, UINT32_MAX) ||
        !in_range(scale, -DECIMAL_DIGITS_MAX, DECIMAL_DIGITS_MAX))
        return;

    struct decimal d = {twos_complement_read(b), scale > 0 ? (int)scale : 0};
    if (!decimal_fits(d, DECIMAL_DIGITS_MAX, d.scale))
        return;
    for (int64_t i = scale; i < 0; i++)
        if (decimal_mul_exact(d, (struct decimal){10, 0}, &d) != 0)
            return;
    *c->out = value_of_decimal(d);
    if (c->for_display || (scale >= 0 && precision == precision_of(d.i) &&
                           bytes_eq(b, twos_complement_write(d.i, room))))
        return;
    store_be32(detail, (uint32_t)precision);
    store_be32(detail + 4, (uint32_t)scale);
    memcpy(detail + DECIMAL_DETAIL_HEAD, b.p, b.n);
    *c->out = token_typed(&(struct typed_token){.decoded = *c->out,
                                                .kind = KIND_DECIMAL,
                                                .detail = {detail, DECIMAL_DETAIL_HEAD + b.n}},
                          c->arena);
}

// A Value holds every number as a double. A whole one reads as an integer, as it was in JSON.
static struct value read_json_value(const struct pb_message *m, const struct value *fields)
{
    for (size_t kind = JSON_NUMBER; kind < JSON_KINDS; kind++) {
        const struct value *v = &fields[m->by_number[kind]->index];

        if (v->type == VALUE_FLOAT && fabs(v->f) <= EXACT_DOUBLE_MAX && v->f == floor(v->f) &&
            (v->f != 0 || !signbit(v->f)))
            return value_int((int64_t)v->f);
        if (v->type != VALUE_MISSING)
            return *v;
    }
    return VALUE_OF_NULL;
}

// Collects the integer fields in the order of their numbers, from the position `first` on.
static bool integers_of(const struct pb_message *m, const struct value *fields, size_t first,
                        int64_t n[PB_WELL_KNOWN_FIELDS_MAX])
{
    for (size_t i = first; i < m->n_fields; i++) {
        const struct value *v = &fields[m->by_number[i]->index];

        if (v->type != VALUE_INT)
            return false;
        n[i] = v->i;
    }
    return true;
}

void pb_well_known_read(const struct pb_message *m, bool for_display, struct value *v,
                        struct arena *a)
{
    const struct conversion c = {for_display, a, v};
    const struct value *fields = v->object->values;
    enum pb_well_known kind = m->well_known;
    int64_t n[PB_WELL_KNOWN_FIELDS_MAX] = {0};

    ASSERT(m->n_fields <= PB_WELL_KNOWN_FIELDS_MAX);
    if (v->object->n > m->n_fields) // it has unknown fields, which only an object can carry
        return;
    if (kind == PB_WRAPPER || kind == PB_STRUCT || kind == PB_LIST_VALUE)
        *v = fields[0];
    else if (kind == PB_VALUE)
        *v = read_json_value(m, fields);
    else if (!integers_of(m, fields, kind == PB_DECIMAL, n))
        return;
    else if (kind == PB_TIMESTAMP)
        read_timestamp(&c, n[0], n[1]);
    else if (kind == PB_DURATION)
        read_duration(&c, n[0], n[1]);
    else if (kind == PB_DATE)
        read_date(&c, n);
    else if (kind == PB_TIME_OF_DAY)
        read_time_of_day(&c, n);
    else if (kind == PB_DECIMAL && fields[m->by_number[0]->index].type == VALUE_BYTES)
        read_decimal(&c, fields[m->by_number[0]->index].s, n[1], n[2]);
}

// --- writing: each function sets the fields in the order of their numbers ---

static bool is_string(const struct value *v, struct arena *a, struct bytes *s)
{
    struct value x = *v;

    if (value_force(&x, a, NULL) != 0 || x.type != VALUE_TEXT)
        return false;
    *s = x.s;
    return true;
}

static bool write_timestamp(const struct value *v, struct value *f)
{
    struct timestamp t;

    if (!timestamp_of(v, &t) || !in_range(t.ms, DATETIME_MIN, DATETIME_MAX))
        return false;

    int64_t ms = (t.ms % MS_PER_SECOND + MS_PER_SECOND) % MS_PER_SECOND;
    f[0] = value_int((t.ms - ms) / MS_PER_SECOND);
    f[1] = value_int(ms * NANOS_PER_MS + t.nanos);
    return true;
}

// Reads what follows the P of an ISO 8601 duration, such as "P1DT-2H0.5S". Each part has its own
// sign, as in PostgreSQL. A day has 24 hours; years and months have no fixed length.
static bool parse_iso_duration(struct bytes s, struct timestamp *t)
{
    static const struct {
        char letter;
        int seconds;
    } units[] = {{'D', 86400}, {'H', 3600}, {'M', 60}, {'S', 1}};
    __int128 nanos = 0;
    bool found = false;

    for (size_t i = 0; i < ARRAY_LEN(units) && s.n > 0; i++) {
        if (i == 1 && (s.p[0] != 'T' || s.n == 1))
            return false;
        if (i == 1)
            s = bytes_of(s.p + 1, s.n - 1);

        const uint8_t *end = memchr(s.p, units[i].letter, s.n);
        struct decimal d;
        if (end == NULL)
            continue;
        size_t n = (size_t)(end - s.p);
        if (decimal_parse(bytes_of(s.p, n), &d) != 0 || decimal_rescale(d, 9, &d) != 0 ||
            !decimal_fits(d, 19, 9))
            return false;
        nanos += d.i * units[i].seconds;
        s = bytes_of(end + 1, s.n - n - 1);
        found = true;
    }
    *t = time_of_nanos(nanos);
    return found && s.n == 0;
}

// Reads a string in seconds, such as "-1.5s", a duration as jobs write it, such as "1h30m", or one
// of ISO 8601.
static bool parse_duration(struct bytes s, struct timestamp *t)
{
    struct decimal d;

    if (s.n > 0 && s.p[0] == 'P')
        return parse_iso_duration(bytes_of(s.p + 1, s.n - 1), t);
    if (s.n < 2 || s.p[s.n - 1] != 's' || decimal_parse(bytes_of(s.p, s.n - 1), &d) != 0)
        return duration_parse(s, &t->ms) == 0;
    if (decimal_rescale(d, 9, &d) != 0 || !decimal_fits(d, 21, 9))
        return false;
    *t = time_of_nanos(d.i);
    return true;
}

static bool write_duration(const struct value *v, struct value *f, struct arena *a)
{
    struct timestamp t = {0};
    struct value x = *v;
    struct decimal d;
    struct bytes s;

    // A float counts with the digits that it is printed with, down to nanoseconds.
    if (x.type == VALUE_FLOAT && decimal_of_float(x.f, &d) == 0)
        x = value_of_decimal(decimal_round(d, NANO_DIGITS));
    if (!(is_string(v, a, &s) ? parse_duration(s, &t) : timestamp_of(&x, &t)))
        return false;

    __int128 nanos = (__int128)t.ms * NANOS_PER_MS + t.nanos;
    f[0] = value_int((int64_t)(nanos / NANOS_PER_SECOND));
    f[1] = value_int((int64_t)(nanos % NANOS_PER_SECOND));
    return in_range(f[0].i, -DURATION_SECONDS_MAX, DURATION_SECONDS_MAX);
}

static bool write_date(const struct value *v, struct value *f)
{
    struct timestamp t;

    if (!timestamp_of(v, &t) || !in_range(t.ms, DATETIME_MIN, DATETIME_MAX) ||
        t.ms % MS_PER_DAY != 0 || t.nanos != 0)
        return false;

    int64_t day = t.ms / MS_PER_DAY, month = datetime_month(day), since_0 = month + 1970L * 12;
    f[0] = value_int(since_0 / 12);
    f[1] = value_int(since_0 % 12 + 1);
    f[2] = value_int(day - datetime_month_start(month) + 1);
    return true;
}

static bool write_time_of_day(const struct value *v, struct value *f, struct arena *a)
{
    struct value time = *v;
    struct timestamp t;
    struct bytes s;

    if (is_string(v, a, &s))
        time = value_text(bytes_str(arena_printf(a, "1970-01-01T%.*sZ", BYTES_FMT(s))));
    if (!timestamp_of(&time, &t) || !in_range(t.ms, 0, MS_PER_DAY - 1))
        return false;

    int64_t seconds = t.ms / MS_PER_SECOND;
    f[0] = value_int(seconds / 3600);
    f[1] = value_int(seconds / 60 % 60);
    f[2] = value_int(seconds % 60);
    f[3] = value_int(t.ms % MS_PER_SECOND * NANOS_PER_MS + t.nanos);
    return true;
}

static bool write_decimal(const struct value *v, struct value *f, struct arena *a)
{
    struct typed_token token = token_is_typed(v) ? token_parts(v) : (struct typed_token){0};
    struct value x = token_decoded(v);
    struct decimal d;

    f[0].type = VALUE_BYTES;
    if (token.kind == KIND_DECIMAL && token.detail.n >= DECIMAL_DETAIL_HEAD) {
        f[0].s =
            bytes_of(token.detail.p + DECIMAL_DETAIL_HEAD, token.detail.n - DECIMAL_DETAIL_HEAD);
        f[1] = value_int(load_be32(token.detail.p));
        f[2] = value_int((int32_t)load_be32(token.detail.p + 4));
        return true;
    }
    // A JSON number is read from its digits, and is never decoded as a float.
    bool is_json_number = x.type == VALUE_LAZY && x.format == FORMAT_JSON && x.s.p[0] != '"';
    if ((!is_json_number && !value_digits(&x, a, &x) && value_force(&x, a, NULL) != 0) ||
        value_decimal(&x, &d) != 0)
        return false;
    f[0].s = twos_complement_write(d.i, arena_alloc(a, TWOS_COMPLEMENT_BYTES));
    f[1] = value_int(precision_of(d.i));
    f[2] = value_int(d.scale);
    return true;
}

// Returns whether a double holds the integer `v`, which may be a token, exactly.
static bool fits_double(const struct value *v, struct arena *a)
{
    struct value digits;
    struct decimal d;

    if (!value_digits(v, a, &digits))
        return true;
    return decimal_parse(digits.s, &d) == 0 && (__int128)(double)d.i == d.i;
}

// Writes a Value with what JSON output would have, so a decimal and bytes become strings.
static bool write_json_value(const struct value *v, struct value *f, struct arena *a)
{
    struct value x = token_is_typed(v) ? token_parts(v).written : *v;
    struct buf text = BUF_EMPTY;
    char digits[DECIMAL_TEXT_SIZE];
    struct bytes s;

    if (value_is_nil(&x)) {
        f[JSON_NULL] = value_int(0);
    } else if (value_is_object(&x) || value_is_array(&x)) {
        f[value_is_object(&x) ? JSON_STRUCT : JSON_LIST] = x;
    } else if (x.type == VALUE_BOOL) {
        f[JSON_BOOL] = x;
    } else if (x.type == VALUE_DECIMAL) {
        size_t n = decimal_format(value_as_decimal(&x), digits);

        f[JSON_STRING] = value_text(arena_copy(a, bytes_of(digits, n)));
    } else if (x.type == VALUE_BYTES || (x.type == VALUE_TEXT && !bytes_is_utf8(x.s))) {
        base64_append(&text, x.s);
        f[JSON_STRING] = value_text(arena_move(a, &text));
    } else if (is_string(&x, a, &s)) {
        f[JSON_STRING] = value_text(s);
    } else {
        f[JSON_NUMBER] = x;
        return fits_double(&x, a);
    }
    return true;
}

// Reads a FieldMask in its JSON form: paths in camel case, separated by commas.
static bool write_field_mask(const struct value *v, struct value *f, struct arena *a)
{
    struct buf paths = BUF_EMPTY;
    struct bytes s;

    if (!is_string(v, a, &s))
        return false;
    buf_append_str(&paths, s.n > 0 ? "[\"" : "[");
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == ',')
            buf_append_str(&paths, "\",\"");
        else if (isupper(s.p[i]))
            buf_printf(&paths, "_%c", tolower(s.p[i]));
        else
            buf_append_byte(&paths, isalnum(s.p[i]) || s.p[i] == '.' || s.p[i] == '_' ? s.p[i] : 0);
    }
    buf_append_str(&paths, s.n > 0 ? "\"]" : "]");
    return value_decode(FORMAT_JSON, arena_move(a, &paths), a, &f[0], NULL) == 0;
}

bool pb_well_known_applies(const struct pb_message *m, const struct value *v)
{
    if (m->well_known == PB_PLAIN || m->well_known == PB_ANY || m->well_known == PB_EMPTY)
        return false;
    return pb_is_json_value(m) || (!value_is_object(v) && !value_is_array(v));
}

static const char *write_fields(enum pb_well_known kind, const struct value *v, struct value *f,
                                struct arena *a)
{
    switch (kind) {
    case PB_TIMESTAMP:
        return write_timestamp(v, f) ? NULL : "a time in the years 1 to 9999";
    case PB_DURATION:
        return write_duration(v, f, a)
                   ? NULL
                   : "milliseconds, or a duration without months such as \"1.5s\" or \"P1DT2H\"";
    case PB_DATE:
        return write_date(v, f) ? NULL : "a date, or a time at midnight UTC";
    case PB_TIME_OF_DAY:
        return write_time_of_day(v, f, a) ? NULL : "milliseconds since midnight, or \"HH:MM:SS\"";
    case PB_DECIMAL:
        return write_decimal(v, f, a) ? NULL : "a decimal of at most 38 digits";
    case PB_VALUE:
        return write_json_value(v, f, a) ? NULL : "a number that a double holds exactly";
    case PB_FIELD_MASK:
        return write_field_mask(v, f, a) ? NULL : "an object with paths, or paths with commas";
    default:
        f[0] = *v;
        return NULL;
    }
}

const char *pb_well_known_write(const struct pb_message *m, const struct value *v,
                                struct value *fields, struct arena *a)
{
    struct value by_number[PB_WELL_KNOWN_FIELDS_MAX] = {0};
    const char *wanted = write_fields(m->well_known, v, by_number, a);

    ASSERT(m->n_fields <= PB_WELL_KNOWN_FIELDS_MAX);
    for (size_t i = 0; i < m->n_fields; i++)
        fields[m->by_number[i]->index] = by_number[i];
    return wanted;
}
