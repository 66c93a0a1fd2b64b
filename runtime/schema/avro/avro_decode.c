// SPDX-License-Identifier: Apache-2.0
//
// Avro binary decoder: runs a program (avro_resolution_program.h) over a payload. Strings point
// into the payload and field names into the reader schema, so a record of scalars costs one
// allocation.
//
// The input is untrusted. Each length is checked against the remaining bytes, and three counters
// limit how far a small input can expand: depth, zero-length elements, and total values.
#include "runtime/schema/avro/avro_resolution_program.h"

#include <endian.h>
#include <math.h>

#include "runtime/base/datetime.h"
#include "runtime/base/limits.h"
#include "runtime/base/twos_complement.h"
#include "runtime/base/varint.h"
#include "runtime/record/timestamp.h"
#include "runtime/record/passthrough_token.h"

enum { DECIMAL_BYTES_MAX = 128, DECIMAL_TEXT_DIGITS = 320, DEFAULT_BYTES_PER_VALUE = 32 };
enum { TOKEN_BYTES_PER_VALUE = 64 };

struct scan {
    struct bytes rest;
    struct arena *arena;
    bool for_display;
    int depth;
    int64_t values_left, empty_left, token_bytes_left;
    const char *damage; // the decoding error, set when a function returns false
    bool no_memory;
    bool is_taken;   // the job reads the current value
    bool is_copied;  // it copies that value whole
    bool is_altered; // such a value has been replaced, rounded or dropped
};

static bool read_value(struct scan *x, const struct avro_step *s, struct value *out);

static bool damaged(struct scan *x, const char *what)
{
    x->damage = what;
    return false;
}

// --- primitives ---

static inline bool take_long(struct scan *x, int64_t *v)
{
    size_t n = varint_z64_short(x->rest, v);

    if (n == 0)
        return damaged(x, x->rest.n < VARINT64_MAX ? "it is truncated" : "a number is too long");
    x->rest = bytes_of(x->rest.p + n, x->rest.n - n);
    return true;
}

static inline bool take_run(struct scan *x, int64_t n, struct bytes *out)
{
    if ((uint64_t)n > x->rest.n)
        return damaged(x, n < 0 ? "a length is negative" : "it is truncated");
    *out = bytes_of(x->rest.p, (size_t)n);
    x->rest = bytes_of(x->rest.p + n, x->rest.n - (size_t)n);
    return true;
}

static inline bool take_bytes(struct scan *x, const struct avro *t, struct bytes *out)
{
    int64_t n = t->size;

    return (t->kind == AVRO_FIXED || take_long(x, &n)) && take_run(x, n, out);
}

static inline bool take_integer(struct scan *x, const struct avro *t, int64_t *v)
{
    if (!take_long(x, v))
        return false;
    return t->kind != AVRO_INT || *v == (int32_t)*v || damaged(x, "an int has more than 32 bits");
}

static inline bool take_choice(struct scan *x, const struct avro *t, int64_t *i)
{
    if (!take_long(x, i))
        return false;
    return (uint64_t)*i < t->n || damaged(x, t->kind == AVRO_ENUM ? "an enum has no such symbol"
                                                                  : "a union has no such branch");
}

static bool take_boolean(struct scan *x, bool *b)
{
    struct bytes byte;

    if (!take_run(x, 1, &byte))
        return false;
    *b = byte.p[0] == 1;
    return byte.p[0] <= 1 || damaged(x, "a boolean is neither 0 nor 1");
}

static bool take_real(struct scan *x, const struct avro *t, double *v)
{
    struct bytes b;
    uint64_t wide;
    uint32_t narrow;
    int64_t i;
    float f;

    if (t->kind == AVRO_INT || t->kind == AVRO_LONG) {
        if (!take_integer(x, t, &i))
            return false;
        *v = (double)i;
        x->is_altered |= x->is_taken && (*v >= 0x1p63 || (int64_t)*v != i);
        return true;
    }
    if (!take_run(x, t->kind == AVRO_DOUBLE ? sizeof wide : sizeof narrow, &b))
        return false;
    if (t->kind == AVRO_DOUBLE) {
        memcpy(&wide, b.p, sizeof wide);
        wide = le64toh(wide);
        memcpy(v, &wide, sizeof wide);
        return true;
    }
    memcpy(&narrow, b.p, sizeof narrow);
    narrow = le32toh(narrow);
    memcpy(&f, &narrow, sizeof f);
    *v = f;
    return true;
}

static inline bool spend(struct scan *x, int64_t values)
{
    x->values_left -= values;
    return x->values_left >= 0 || damaged(x, "it has too many fields and elements");
}

// Reads the element count of the next array or map block; 0 marks the end. A negative count is
// followed by the block's size, which is not trusted.
static bool take_count(struct scan *x, int64_t *n)
{
    int64_t size;

    if (!take_long(x, n) || (*n < 0 && !take_long(x, &size)))
        return false;

    uint64_t count = *n < 0 ? -(uint64_t)*n : (uint64_t)*n;
    if (count > x->rest.n + (uint64_t)x->empty_left)
        return damaged(x, "the element count exceeds the remaining bytes");
    *n = (int64_t)count;
    return spend(x, *n);
}

// Limits how many array elements may consume no input. `before` is x->rest.n before the element.
static inline bool count_element(struct scan *x, size_t before)
{
    return x->rest.n < before || --x->empty_left >= 0 ||
           damaged(x, "it has too many zero-length elements");
}

static inline bool descend(struct scan *x)
{
    return ++x->depth <= VALUE_DEPTH_MAX || damaged(x, "it is nested too deep");
}

static inline bool ascend(struct scan *x)
{
    x->depth--;
    return true;
}

static inline void *try_alloc(struct scan *x, size_t n)
{
    void *p = arena_try_alloc(x->arena, n);

    x->no_memory = p == NULL;
    return p;
}

// --- skipping ---

static bool skip(struct scan *x, const struct avro *t);

static bool skip_collection(struct scan *x, const struct avro *t)
{
    struct bytes key;
    int64_t n, length;

    while (take_count(x, &n)) {
        if (n == 0)
            return true;
        while (n-- > 0) {
            size_t before = x->rest.n;

            if (t->kind == AVRO_MAP && !(take_long(x, &length) && take_run(x, length, &key)))
                return false;
            if (!skip(x, t->element) || !count_element(x, before))
                return false;
        }
    }
    return false;
}

static bool skip_fields(struct scan *x, const struct avro *t)
{
    bool ok = spend(x, (int64_t)t->n);

    for (size_t i = 0; i < t->n && ok; i++)
        ok = skip(x, t->fields[i].type);
    return ok;
}

static bool skip(struct scan *x, const struct avro *t)
{
    struct bytes run;
    int64_t i;
    double f;
    bool b;

    switch (t->kind) {
    case AVRO_NULL:
        return true;
    case AVRO_BOOLEAN:
        return take_boolean(x, &b);
    case AVRO_INT:
    case AVRO_LONG:
        return take_integer(x, t, &i);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return take_real(x, t, &f);
    case AVRO_BYTES:
    case AVRO_STRING:
    case AVRO_FIXED:
        return take_bytes(x, t, &run);
    case AVRO_ENUM:
        return take_choice(x, t, &i);
    case AVRO_RECORD:
        return descend(x) && skip_fields(x, t) && ascend(x);
    case AVRO_ARRAY:
    case AVRO_MAP:
        return descend(x) && skip_collection(x, t) && ascend(x);
    case AVRO_UNION:
        return take_choice(x, t, &i) && skip(x, t->branches[i]);
    case AVRO_KINDS:
        break;
    }
    UNREACHABLE("not a kind");
}

// Sets *out to an error value that fails only when used. Its message counts against values_left.
static bool fault(struct scan *x, int class, const char *message, struct value *out)
{
    *out = value_fault(class, bytes_str(message));
    return spend(x, (int64_t)(out->s.n / sizeof *out));
}

static bool out_of_range(struct scan *x, const struct avro_step *s, const char *digits,
                         const char *why, struct value *out)
{
    if (!spend(x, (int64_t)(strlen(digits) / sizeof *out) + 1))
        return false;
    if (x->for_display) {
        *out = value_text(bytes_str(digits));
        return true;
    }
    return fault(x, LEAT_ENUMBER,
                 arena_printf(x->arena, "%.*s is %.60s, %s",
                              BYTES_FMT(s->field.n > 0 ? s->field : BYTES_LIT("the value")), digits,
                              why),
                 out);
}

// --- scalars ---

// Charges the memory of a value that was copied into a typed token against token_bytes_left.
static bool count_token(struct scan *x, const struct value *v)
{
    return !token_is_typed(v) || (x->token_bytes_left -= (int64_t)v->s.n) >= 0 ||
           damaged(x, "it has too many fields and elements");
}

static bool read_time(struct scan *x, const struct avro_step *s, struct value *out)
{
    const struct avro_logical *unit = s->logical->logical;
    int64_t n, ms, rest = 0;

    if (!take_integer(x, s->writer, &n))
        return false;
    if (unit->units_per_ms > 1) {
        rest = n % unit->units_per_ms;
        n = n / unit->units_per_ms - (rest < 0);
        rest += rest < 0 ? unit->units_per_ms : 0;
    }
    if (__builtin_mul_overflow(n, unit->ms_per_unit, &ms))
        return out_of_range(x, s, arena_printf(x->arena, "%lld", (long long)n),
                            "which is not a valid date", out);
    *out = value_int(ms);
    if ((unit->units_per_ms == 1 && ms >= DATETIME_MIN && ms <= DATETIME_MAX && !s->keeps_origin) ||
        x->for_display)
        return true;

    struct timestamp exact = {ms, (int32_t)(rest * (NANOS_PER_MS / unit->units_per_ms))};
    *out = token_typed(&(struct typed_token){.decoded = *out,
                                             .written = timestamp_written(exact, x->arena),
                                             .kind = (uint8_t)(1 + s->reader->kind),
                                             .detail = s->origin},
                       x->arena);
    return count_token(x, out);
}

// Reads a float. NaN and infinities become MessagePack tokens: jobs can copy but not compute them.
static bool read_real(struct scan *x, const struct avro_step *s, struct value *out)
{
    double f;

    if (!take_real(x, s->writer, &f))
        return false;
    if (isfinite(f))
        *out = value_float(f);
    else if (x->for_display)
        *out = value_text(bytes_str(isnan(f) ? "NaN" : f < 0 ? "-Infinity" : "Infinity"));
    else
        *out = token_not_finite(f, x->arena);
    return true;
}

static bool read_text(struct scan *x, const struct avro_step *s, struct value *out)
{
    *out = (struct value){.type = VALUE_TEXT};
    if (!take_bytes(x, s->writer, &out->s))
        return false;
    if (bytes_is_utf8(out->s))
        return true;
    out->type = VALUE_BYTES;
    return s->writer->kind != AVRO_STRING || damaged(x, "a string is not UTF-8");
}

static bool read_symbol(struct scan *x, const struct avro_step *s, struct value *out)
{
    int64_t i;

    if (!take_choice(x, s->writer, &i))
        return false;
    if (s->symbols[i] >= 0) {
        *out = value_text(s->reader->names[s->symbols[i]]);
        x->is_altered |= x->is_taken && !bytes_eq(out->s, s->writer->names[i]);
        return true;
    }
    return fault(x, LEAT_ESCHEMA,
                 arena_printf(x->arena, "the reader's enum %.*s has no symbol %.*s",
                              BYTES_FMT(s->reader->name), BYTES_FMT(s->writer->names[i])),
                 out);
}

// --- logical types over bytes ---

// Formats a big-endian two's complement integer with `scale` fractional digits, omitting trailing
// zeros of the fraction.
static const char *decimal_text(struct scan *x, struct bytes b, int64_t scale)
{
    struct buf text = BUF_EMPTY;
    bool negative = b.n > 0 && b.p[0] >= 0x80;

    twos_complement_put_magnitude(&text, b, x->arena);

    struct bytes digits = arena_move(x->arena, &text);
    int64_t n = (int64_t)digits.n;
    for (; scale > 0 && n > 1 && digits.p[n - 1] == '0'; scale--)
        n--;
    if (digits.p[0] == '0')
        return "0";

    bool has_point = scale > 0 && scale < DECIMAL_TEXT_DIGITS;
    buf_append_str(&text, negative ? "-" : "");
    for (int64_t i = has_point && scale >= n ? scale : n - 1; i >= 0; i--)
        buf_printf(&text, has_point && i == scale ? "%c." : "%c",
                   i < n ? digits.p[n - 1 - i] : '0');
    if (!has_point && scale != 0)
        buf_printf(&text, "e%lld", (long long)-scale);
    return arena_move_str(x->arena, &text);
}

// Reads a big-endian unscaled decimal. Returns false if it or `scale` exceeds 38 digits.
static bool decimal_as_written(struct bytes b, int64_t scale, struct decimal *out)
{
    if (b.n > TWOS_COMPLEMENT_BYTES || scale < 0 || scale > DECIMAL_DIGITS_MAX)
        return false;
    *out = (struct decimal){twos_complement_read(b), (int)scale};
    return decimal_fits(*out, DECIMAL_DIGITS_MAX, out->scale);
}

static bool is_narrow(struct decimal d)
{
    return d.scale <= DECIMAL_NARROW_DIGITS && decimal_fits(d, DECIMAL_NARROW_DIGITS, d.scale);
}

// Builds a decimal. Trailing zeros are dropped if the value then fits in 18 digits. This rule must
// not change, because keys stored in state and in tables depend on it.
static bool make_decimal(struct scan *x, const struct avro_step *s, struct bytes b, int64_t scale,
                         struct value *out)
{
    uint8_t sign = b.n > 0 && b.p[0] >= 0x80 ? 0xff : 0;
    struct decimal d, rescaled;

    while (b.n > sizeof(int64_t) && b.p[0] == sign && (b.p[1] ^ sign) < 0x80)
        b = bytes_of(b.p + 1, b.n - 1);
    if (b.n > DECIMAL_BYTES_MAX)
        return fault(x, LEAT_ENUMBER, "a decimal has more than 300 digits", out);
    if (!decimal_as_written(b, scale, &d)) {
        const char *text = decimal_text(x, b, scale);

        if (!spend(x, (int64_t)b.n))
            return false;
        if (decimal_parse(bytes_str(text), &d) != 0)
            return out_of_range(x, s, text, "and a decimal has at most 38 digits", out);
    } else if (!is_narrow(d) && is_narrow(decimal_reduce(d))) {
        d = decimal_reduce(d);
    }
    if (s->scale >= 0 && s->scale != d.scale && decimal_rescale(d, s->scale, &rescaled) == 0)
        d = rescaled;
    *out = value_of_decimal(d);
    return true;
}

// Decodes a big-decimal: the bytes of the unscaled integer, followed by the scale.
static bool make_big_decimal(struct scan *x, const struct avro_step *s, struct bytes b,
                             struct value *out)
{
    struct bytes after = x->rest, integer;
    int64_t n, scale;

    x->rest = b;
    if (!take_long(x, &n) || !take_run(x, n, &integer) || !take_long(x, &scale))
        return false;
    if (x->rest.n > 0 || scale != (int32_t)scale)
        return damaged(x, "a big-decimal is malformed");
    x->rest = after;
    return make_decimal(x, s, integer, scale, out);
}

static bool make_duration(struct scan *x, struct bytes b, struct value *out)
{
    struct duration {
        struct value_object object;
        struct bytes names[3];
        struct value values[3];
    } *d = try_alloc(x, sizeof *d);

    if (d == NULL)
        return false;
    *d = (struct duration){.object = {3, d->names, d->values},
                           .names = {BYTES_LIT("months"), BYTES_LIT("days"), BYTES_LIT("millis")}};
    for (size_t i = 0; i < 3; i++) {
        uint32_t part;

        memcpy(&part, b.p + i * sizeof part, sizeof part);
        d->values[i] = value_int(le32toh(part));
    }
    *out = (struct value){.type = VALUE_OBJECT, .object = &d->object};
    return spend(x, sizeof *d / sizeof *out);
}

static bool read_logical(struct scan *x, const struct avro_step *s, struct value *out)
{
    char text[UUID_TEXT_SIZE];
    struct uuid id;
    struct bytes b;

    if (!take_bytes(x, s->writer, &b))
        return false;
    switch (avro_category(s->logical)) {
    case AVRO_DECIMAL:
        return make_decimal(x, s, b, s->logical->scale, out);
    case AVRO_BIG_DECIMAL:
        return make_big_decimal(x, s, b, out);
    case AVRO_DURATION:
        return make_duration(x, b, out);
    default:
        ASSERT(avro_category(s->logical) == AVRO_UUID && b.n == sizeof id.b);
        memcpy(id.b, b.p, sizeof id.b);
        uuid_text(id, text);
        *out = value_text(arena_copy(x->arena, bytes_str(text)));
        return spend(x, 2);
    }
}

// --- records, arrays and maps ---

// Decodes a field's default. Its size counts against values_left, as it takes time but no input.
static bool read_default(struct scan *x, const struct avro_move *m, struct value *out)
{
    struct bytes after = x->rest;

    x->rest = m->fallback;
    x->is_altered |= x->is_taken && m->is_renamed;
    bool ok =
        spend(x, (int64_t)(x->rest.n / DEFAULT_BYTES_PER_VALUE)) && read_value(x, m->step, out);
    x->rest = after;
    return ok;
}

// Fast paths for common fields: a short ASCII string, a finite double, an integer of moderate size.
// Each returns the next byte, or NULL to fall back to read_value, which reports all errors.
static inline const uint8_t *fast_string(const uint8_t *p, const uint8_t *end, struct value *out)
{
    if (p == end || (*p & 0x81) != 0 || (size_t)(*p >> 1) >= (size_t)(end - p))
        return NULL;

    size_t n = *p++ >> 1, i = 0;
    uint64_t seen = 0, word;
    for (; i + sizeof word <= n; i += sizeof word) {
        memcpy(&word, p + i, sizeof word);
        seen |= word;
    }
    if ((size_t)(end - p) >= i + sizeof word) {
        memcpy(&word, p + i, sizeof word);
        seen |= le64toh(word) & ((UINT64_C(1) << 8 * (n - i)) - 1);
    } else {
        while (i < n)
            seen |= p[i++];
    }
    out->type = VALUE_TEXT;
    out->format = out->scale = out->flags = 0;
    out->s = bytes_of(p, n);
    return (seen & UINT64_C(0x8080808080808080)) == 0 ? p + n : NULL;
}

static inline const uint8_t *fast_double(const uint8_t *p, const uint8_t *end, struct value *out)
{
    uint64_t bits;

    if ((size_t)(end - p) < sizeof bits)
        return NULL;
    memcpy(&bits, p, sizeof bits);
    bits = le64toh(bits);
    out->type = VALUE_FLOAT;
    out->format = out->scale = out->flags = 0;
    memcpy(&out->f, &bits, sizeof bits);
    return isfinite(out->f) ? p + sizeof bits : NULL;
}

static inline const uint8_t *fast_integer(const uint8_t *p, const uint8_t *end,
                                          const struct avro *t, struct value *out)
{
    uint64_t zigzag = 0;

    for (int shift = 0; p < end && shift < 63; shift += 7) {
        zigzag |= (uint64_t)(*p & 0x7f) << shift;
        if (*p++ >= 0x80)
            continue;
        out->type = VALUE_INT;
        out->format = out->scale = out->flags = 0;
        out->i = (int64_t)(zigzag >> 1) ^ -(int64_t)(zigzag & 1);
        return zigzag <= UINT32_MAX || t->kind == AVRO_LONG ? p : NULL;
    }
    return NULL;
}

// Decodes a record's fields from s->moves[i] while a fast path applies. Returns the next index.
static inline size_t read_fast(struct scan *x, const struct avro_step *s, size_t i,
                               struct value *values)
{
    const uint8_t *p = x->rest.p, *end = p + x->rest.n, *next;
    const struct avro_move *m = s->moves + i, *last = s->moves + s->n_moves;

    for (; m < last && m->fast_path != AVRO_FAST_NONE; m++, p = next) {
        if (m->fast_path == AVRO_FAST_STRING)
            next = fast_string(p, end, &values[m->to]);
        else if (m->fast_path == AVRO_FAST_DOUBLE)
            next = fast_double(p, end, &values[m->to]);
        else
            next = fast_integer(p, end, m->step->writer, &values[m->to]);
        if (next == NULL)
            break;
    }
    x->rest = bytes_of(p, (size_t)(end - p));
    return (size_t)(m - s->moves);
}

// Skips a field that only the writer has. A copy lacks nothing if the field has its default.
static bool skip_field(struct scan *x, const struct avro_field *f)
{
    const uint8_t *start = x->rest.p;
    bool ok = skip(x, f->type);

    x->is_altered |= ok && x->is_copied &&
                     !bytes_eq(bytes_of(start, (size_t)(x->rest.p - start)), f->fallback_raw);
    return ok;
}

static bool read_record(struct scan *x, const struct avro_step *s, struct value *out)
{
    size_t n = s->reader->n + (s->tagged != NULL);
    struct value_object *o;
    bool ok = true, is_taken = x->is_taken, is_copied = x->is_copied;

    if (!spend(x, (int64_t)(n > s->n_moves ? n : s->n_moves) + 1) ||
        (o = try_alloc(x, sizeof *o + n * sizeof *o->values)) == NULL)
        return false;
    *o = (struct value_object){n, s->reader->names, (struct value *)(o + 1)};
    if (s->has_gaps)
        memset(o->values, 0, n * sizeof *o->values);
    if (s->tagged != NULL) {
        o->names = (struct bytes *)s->tagged;
        o->values[n - 1] = value_text(s->reader->full);
    }
    for (size_t i = 0; ok && (i = read_fast(x, s, i, o->values)) < s->n_moves; i++) {
        const struct avro_move *m = &s->moves[i];

        x->is_taken = is_taken || m->is_taken;
        x->is_copied = is_copied || m->is_copied;
        if (m->step == NULL)
            ok = skip_field(x, &s->writer->fields[i]);
        else if (bytes_is_null(m->fallback))
            ok = read_value(x, m->step, &o->values[m->to]);
        else
            ok = read_default(x, m, &o->values[m->to]);
    }
    x->is_taken = is_taken;
    x->is_copied = is_copied;
    *out = (struct value){.type = VALUE_OBJECT, .object = o};
    return ok;
}

// Reserves space for `more` elements. Most collections are a single block and get their exact size.
// Unused capacity is charged against the value budget too.
static bool grow(struct scan *x, struct value_object *o, size_t *cap, size_t more, bool is_map)
{
    size_t need = o->n + more, size = sizeof *o->values + (is_map ? sizeof *o->names : 0);

    if (need <= *cap)
        return true;
    *cap = need > 2 * *cap ? need : 2 * *cap;
    if (!spend(x, (int64_t)(*cap * size / sizeof *o->values - more)))
        return false;

    struct value *values = try_alloc(x, *cap * size);
    if (values == NULL)
        return false;
    struct bytes *names = is_map ? (struct bytes *)(void *)(values + *cap) : NULL;
    if (o->n > 0)
        memcpy(values, o->values, o->n * sizeof *values);
    if (o->n > 0 && is_map)
        memcpy(names, o->names, o->n * sizeof *names);
    o->values = values;
    o->names = names;
    return true;
}

static bool read_key(struct scan *x, struct bytes *key)
{
    int64_t n;

    if (!take_long(x, &n) || !take_run(x, n, key))
        return false;
    return bytes_is_utf8(*key) || damaged(x, "a map key is not UTF-8");
}

static bool read_elements(struct scan *x, const struct avro_step *s, struct value_object *o)
{
    bool is_map = s->writer->kind == AVRO_MAP;
    size_t cap = 0;
    int64_t n;

    while (take_count(x, &n) && grow(x, o, &cap, (size_t)n, is_map)) {
        if (n == 0)
            return true;
        for (; n > 0; n--, o->n++) {
            size_t before = x->rest.n;

            if ((is_map && !read_key(x, &o->names[o->n])) ||
                !read_value(x, s->element, &o->values[o->n]) || !count_element(x, before))
                return false;
        }
    }
    return false;
}

static bool read_collection(struct scan *x, const struct avro_step *s, struct value *out)
{
    struct value_object all = {0};
    union {
        struct value_object object;
        struct value_array array;
    } *made;

    if (!spend(x, 2) || !read_elements(x, s, &all) || (made = try_alloc(x, sizeof *made)) == NULL)
        return false;
    if (s->writer->kind == AVRO_MAP) {
        made->object = all;
        *out = (struct value){.type = VALUE_OBJECT, .object = &made->object};
    } else {
        made->array = (struct value_array){all.n, all.values};
        *out = (struct value){.type = VALUE_ARRAY, .array = &made->array};
    }
    return true;
}

static bool read_value(struct scan *x, const struct avro_step *s, struct value *out)
{
    int64_t i;

    switch (s->op) {
    case AVRO_OP_NULL:
        *out = VALUE_OF_NULL;
        return true;
    case AVRO_OP_BOOLEAN:
        *out = value_bool(false);
        return take_boolean(x, &out->b);
    case AVRO_OP_INTEGER:
        *out = value_int(0);
        return take_integer(x, s->writer, &out->i);
    case AVRO_OP_TIME:
        return read_time(x, s, out);
    case AVRO_OP_REAL:
        return read_real(x, s, out);
    case AVRO_OP_TEXT:
        return read_text(x, s, out);
    case AVRO_OP_BYTES:
        *out = (struct value){.type = VALUE_BYTES};
        return take_bytes(x, s->writer, &out->s);
    case AVRO_OP_LOGICAL:
        return read_logical(x, s, out);
    case AVRO_OP_ENUM:
        return read_symbol(x, s, out);
    case AVRO_OP_RECORD:
        return descend(x) && read_record(x, s, out) && ascend(x);
    case AVRO_OP_COLLECTION:
        return descend(x) && read_collection(x, s, out) && ascend(x);
    case AVRO_OP_UNION:
        return take_choice(x, s->writer, &i) && read_value(x, s->branches[i], out);
    case AVRO_OP_BRANCH:
        if (!read_value(x, s->element, out))
            return false;
        *out = avro_remember(s->reader, s->origin, *out, x->arena);
        return count_token(x, out);
    case AVRO_OP_FAULT:
        return skip(x, s->writer) && fault(x, LEAT_ESCHEMA, arena_strdup(x->arena, s->fault), out);
    }
    UNREACHABLE("not an operation");
}

int avro_scan(const void *program, struct bytes payload, struct arena *a, struct view *v,
              struct err *e)
{
    const struct avro_program *p = program;
    struct scan x = {.rest = payload,
                     .arena = a,
                     .for_display = p->for_display,
                     .is_taken = p->is_taken,
                     .is_copied = p->is_copied,
                     .values_left = AVRO_VALUES_MAX,
                     .token_bytes_left =
                         (int64_t)payload.n + TOKEN_BYTES_PER_VALUE * (int64_t)AVRO_VALUES_MAX,
                     .empty_left = AVRO_EMPTY_ELEMENTS_MAX};
    struct value root;

    if (!read_value(&x, p->root, &root))
        return x.no_memory ? err_set(e, LEAT_ENOMEM, "out of memory for an Avro value")
                           : err_set(e, LEAT_EDECODE, "bad Avro: %s", x.damage);
    if (x.rest.n > 0)
        return err_set(e, LEAT_EDECODE, "bad Avro: %zu of its %zu bytes are left over", x.rest.n,
                       payload.n);
    if (value_is_fault(&root))
        return value_force(&root, a, e);
    view_of(v, p->fields, root, a);
    v->is_altered = x.is_altered;
    if (p->slots != NULL)
        view_place_members(v, p->slots);
    return 0;
}
