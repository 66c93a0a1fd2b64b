// SPDX-License-Identifier: Apache-2.0
//
// Avro binary encoder. Only two conversions round: a number written as a float, and a time that is
// more precise than its type's unit. Any other inexact value is an error that gives the field's
// path.
//
// A missing field gets its default, or null if its type allows. A union's branch is the one that a
// pass-through value came from (avro_passthrough.c), or the record named by the value's tag, or
// else the first that matches, preferring branches that round-trip the value. Trying nested
// branches can take exponential time, so failed attempts are charged against a budget.
//
// The decoder's limits on a record's size (avro_decode.c) apply here too, so all output is
// readable.
#include "runtime/schema/avro/avro.h"

#include <endian.h>
#include <float.h>
#include <math.h>

#include "runtime/base/datetime.h"
#include "runtime/base/limits.h"
#include "runtime/base/suggest.h"
#include "runtime/base/twos_complement.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/timestamp.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/schema/avro/avro_text_values.h"

enum { WIDE_DIGITS_MAX = 38 }; // capacity of a 128-bit integer

enum { DOC_BYTES_PER_STEP = 64, BRANCHES_PER_STEP = 32 };
enum { FEW_FIELDS = 16 }; // records with this many fields or fewer need no allocation

struct path {
    const struct path *up;
    struct bytes name; // BYTES_NULL for an element of an array
    size_t index;      // the element's index, from 1
    int depth;
};

struct writer {
    const struct schema_writing *how;
    struct buf *out;
    int64_t steps_left;
    struct budget {
        int64_t values, empty_elements;
        int64_t filler_bytes; // bytes still allowed for defaults and for padding decimals
    } left;
    int trying; // above 0 while a union branch is tried; no error message is formatted then
    struct err *e;
};

static int put(struct writer *w, const struct avro *t, const struct value *v,
               const struct path *at);

// --- messages ---

static void print_path(const struct path *at, struct buf *out)
{
    if (at->up == NULL)
        return;
    print_path(at->up, out);
    if (bytes_is_null(at->name))
        buf_printf(out, "[%zu]", at->index);
    else
        buf_printf(out, "%s%.*s", out->n > 0 ? "." : "", BYTES_FMT(at->name));
}

LEAT_PRINTF(4, 5)
static int refuse(struct writer *w, int class, const struct path *at, const char *fmt, ...)
{
    struct buf b = BUF_EMPTY;
    va_list ap;

    if (w->trying > 0)
        return class;
    print_path(at, &b);
    buf_append_str(&b, b.n > 0 ? " " : "the record ");
    va_start(ap, fmt);
    buf_vprintf(&b, fmt, ap);
    va_end(ap);
    (void)err_set(w->e, class, "%s", buf_cstr(&b));
    buf_deinit(&b);
    return class;
}

// Fails with a message such as: price must be WANTED, but is text "x".
static int mismatch(struct writer *w, const char *wanted, const struct value *v, const char *hint,
                    const struct path *at)
{
    struct buf json = BUF_EMPTY, found = BUF_EMPTY;

    if (value_is_nil(v))
        return refuse(w, LEAT_ESCHEMA, at, v->type == VALUE_NULL ? "is null" : "is missing");
    if (w->trying > 0)
        return LEAT_ESCHEMA;
    buf_append_str(&found, value_type_name(v));
    if (v->type <= VALUE_TEXT && value_write_json(v, &json, NULL) == 0) {
        buf_append_byte(&found, ' ');
        buf_append_cut(&found, buf_bytes(&json), 60);
    }
    int rc = refuse(w, LEAT_ESCHEMA, at, "must be %s, but is %s%s", wanted, buf_cstr(&found), hint);
    buf_deinit(&json);
    buf_deinit(&found);
    return rc;
}

// Returns how to write a string that the type `t` cannot hold, or "".
static const char *advice(const struct avro *t, const struct value *v)
{
    enum avro_category category = avro_category(t);
    bool is_number = t->kind == AVRO_INT || t->kind == AVRO_LONG || t->kind == AVRO_FLOAT ||
                     t->kind == AVRO_DOUBLE;

    if (v->type != VALUE_TEXT)
        return "";
    if (category == AVRO_PLAIN && is_number && decimal_parse(v->s, &(struct decimal){0}) == 0)
        return ": declare it as a decimal in the schema of the source";
    if (category == AVRO_DECIMAL)
        return ": declare the field with more digits, or as a string";
    return category != AVRO_PLAIN ? ": a field of the type string would keep it" : "";
}

static int wrong_type(struct writer *w, const struct avro *t, const struct value *v,
                      const struct path *at)
{
    struct buf wanted = BUF_EMPTY;
    struct decimal d;

    if (w->trying > 0)
        return LEAT_ESCHEMA;
    if (avro_category(t) == AVRO_DECIMAL && t->precision == DECIMAL_DIGITS_MAX &&
        v->type == VALUE_TEXT && decimal_parse(v->s, &d) == LEAT_ERANGE)
        return mismatch(w, "a decimal of at most 38 digits", v, "", at);
    if (avro_category(t) == AVRO_DECIMAL)
        buf_printf(&wanted, "decimal(%d,%d)", t->precision, t->scale);
    else if (t->logical != NULL)
        buf_printf(&wanted, "a %s", t->logical->name);
    else if (t->kind == AVRO_FIXED)
        buf_printf(&wanted, "%lld bytes", (long long)t->size);
    else if (t->kind == AVRO_RECORD)
        buf_append_str(&wanted, "an object");
    else if (t->kind != AVRO_ENUM)
        avro_describe(t, &wanted);
    for (size_t i = 0; t->kind == AVRO_ENUM && i < t->n && i < 10; i++)
        buf_printf(&wanted, "%s%.*s%s", i > 0 ? ", " : "one of ", BYTES_FMT(t->names[i]),
                   i == 9 && t->n > 10 ? ", ..." : "");
    int rc = mismatch(w, buf_cstr(&wanted), v, advice(t, v), at);
    buf_deinit(&wanted);
    return rc;
}

// --- scalars: each function returns whether the value matches the type ---

static bool is_string(const struct value *v)
{
    return v->type == VALUE_TEXT || v->type == VALUE_BYTES;
}

static void put_run(struct buf *out, struct bytes b)
{
    avro_put_long(out, (int64_t)b.n);
    buf_append_bytes(out, b);
}

static bool whole_number(const struct value *v, int64_t *n)
{
    struct decimal d;

    *n = v->i;
    if (v->type == VALUE_INT)
        return true;
    return (v->type == VALUE_FLOAT || v->type == VALUE_DECIMAL) && value_decimal(v, &d) == 0 &&
           decimal_to_int(d, n);
}

// Reads a time from `v`. If the Avro type `t` is finer than milliseconds, the time is read from
// `token`, the value before decoding, which has the extra precision.
static bool exact_time(const struct avro *t, const struct value *token, const struct value *v,
                       struct timestamp *time)
{
    struct value whole = *v;

    // The name is tested, since json_encoding.c gives timestamps the category of a time of day.
    if (v->type == VALUE_TEXT && bytes_starts(bytes_str(t->logical->name), BYTES_LIT("time-")))
        return avro_text_time_of_day(v->s, time);
    if (v->type == VALUE_TEXT)
        return avro_category(t) == AVRO_INSTANT && timestamp_of(v, time);
    if (t->logical->units_per_ms > 1)
        return timestamp_of(token, time);
    timestamp_floor(&whole, avro_is_remembered(token));
    time->nanos = 0;
    return whole_number(&whole, &time->ms);
}

// Writes a time, rounded down to the unit of a timestamp or time of day. A date must be midnight.
static bool put_time(struct buf *out, const struct avro *t, const struct value *token,
                     const struct value *v)
{
    const struct avro_logical *unit = t->logical;
    struct timestamp time;

    if (!exact_time(t, token, v, &time) || time.ms % unit->ms_per_unit != 0)
        return false;
    if (unit->category == AVRO_INSTANT && (time.ms < DATETIME_MIN || time.ms > DATETIME_MAX) &&
        !avro_is_remembered(token))
        return false;

    __int128 n = (__int128)(time.ms / unit->ms_per_unit) * unit->units_per_ms +
                 time.nanos / (NANOS_PER_MS / unit->units_per_ms);
    avro_put_long(out, (int64_t)n);
    return t->kind == AVRO_LONG ? n == (int64_t)n : n == (int32_t)n;
}

// Returns whether the value was read as a time, and `t` has a unit only in its connect.name. Sets
// *time to `t` with that unit. Any other number is in the unit already.
static bool is_connect_time(const struct avro *t, const struct value *token, struct avro *time)
{
    if (!avro_is_remembered(token) || avro_connect_unit(t) == NULL)
        return false;

    struct bytes origin = token_parts(token).detail;
    const uint8_t *space = memchr(origin.p, ' ', origin.n);
    *time = *t;
    time->logical = avro_connect_unit(t);
    return space != NULL && avro_logical_category(bytes_of(origin.p, (size_t)(space - origin.p))) ==
                                time->logical->category;
}

static bool put_integer(struct buf *out, const struct avro *t, const struct value *v)
{
    int64_t n;

    if (!whole_number(v, &n))
        return false;
    avro_put_long(out, n);
    return t->kind == AVRO_LONG || n == (int32_t)n;
}

static bool put_real(struct buf *out, const struct avro *t, const struct value *v)
{
    double f = v->f;

    if (v->type == VALUE_INT || v->type == VALUE_DECIMAL)
        f = decimal_to_float(value_as_decimal(v));
    else if (v->type == VALUE_TEXT ? !avro_text_not_finite(v->s, &f) : v->type != VALUE_FLOAT)
        return false;
    if (t->kind == AVRO_FLOAT && isfinite(f) && fabs(f) > FLT_MAX)
        return false;
    avro_put_real(out, t->kind, f);
    return true;
}

static void put_unscaled(struct buf *out, const struct avro *t, struct bytes b)
{
    if (t->kind == AVRO_BYTES)
        avro_put_long(out, (int64_t)b.n);
    for (int64_t i = (int64_t)b.n; t->kind == AVRO_FIXED && i < t->size; i++)
        buf_append_byte(out, b.p[0] >= 0x80 ? 0xff : 0);
    buf_append_bytes(out, b);
}

static bool put_decimal(struct buf *out, const struct avro *t, struct decimal d)
{
    __int128 n, limit = 1;
    uint8_t room[TWOS_COMPLEMENT_BYTES];

    if (d.scale > t->scale && decimal_rescale(d, t->scale, &d) != 0)
        return false;
    n = d.i;
    for (int i = 0; i < t->precision && i < WIDE_DIGITS_MAX; i++)
        limit *= 10;
    for (int i = d.scale; i < t->scale && n != 0; i++, n *= 10)
        if (n >= limit / 10 || n <= -limit / 10)
            return false;
    if (n >= limit || n <= -limit)
        return false;
    put_unscaled(out, t, twos_complement_write(n, room));
    return true;
}

// Writes an Avro big-decimal. The 2 extra bytes are the varints of its length and its scale.
static void put_big_decimal(struct buf *out, struct decimal d)
{
    uint8_t room[TWOS_COMPLEMENT_BYTES];
    struct bytes b = twos_complement_write(d.i, room);

    avro_put_long(out, (int64_t)b.n + 2);
    put_run(out, b);
    avro_put_long(out, d.scale);
}

// Writes a decimal or big-decimal from a string, which may have more than 38 digits.
static bool put_long_decimal(struct buf *out, const struct avro *t, const struct value *v)
{
    bool is_big = avro_category(t) == AVRO_BIG_DECIMAL;
    uint8_t room[AVRO_BIG_BYTES];
    struct buf inner = BUF_EMPTY;

    if (v->type != VALUE_TEXT)
        return false;

    int scale = is_big ? avro_text_scale(v->s) : t->scale;
    struct bytes b = avro_text_unscaled(v->s, is_big ? AVRO_BIG_DIGITS : t->precision, scale, room);
    if (bytes_is_null(b))
        return false;
    if (!is_big) {
        put_unscaled(out, t, b);
        return true;
    }
    put_run(&inner, b);
    avro_put_long(&inner, scale);
    put_run(out, buf_bytes(&inner));
    buf_deinit(&inner);
    return true;
}

static bool put_duration(struct writer *w, const struct value *v)
{
    static const char *const parts[] = {"months", "days", "millis"};
    uint32_t parsed[AVRO_DURATION_PARTS];

    if (v->type == VALUE_TEXT && avro_text_duration(v->s, parsed)) {
        for (size_t i = 0; i < ARRAY_LEN(parsed); i++)
            parsed[i] = htole32(parsed[i]);
        buf_append(w->out, parsed, sizeof parsed);
        return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        struct value part;

        if (value_member(v, bytes_str(parts[i]), w->how->arena, &part, NULL) != 0 ||
            part.type != VALUE_INT || part.i != (uint32_t)part.i)
            return false;

        uint32_t bits = htole32((uint32_t)part.i);
        buf_append(w->out, &bits, sizeof bits);
    }
    return value_count(v) == ARRAY_LEN(parts);
}

static bool put_bytes(struct writer *w, const struct avro *t, const struct value *v)
{
    enum avro_category category = avro_category(t);
    struct decimal d;
    struct uuid id;

    if (category == AVRO_DURATION)
        return put_duration(w, v);
    if (category == AVRO_DECIMAL)
        return (w->left.filler_bytes -= t->size) >= 0 &&
               ((value_decimal(v, &d) == 0 && put_decimal(w->out, t, d)) ||
                put_long_decimal(w->out, t, v));
    if (category == AVRO_BIG_DECIMAL) {
        if (value_decimal(v, &d) != 0)
            return put_long_decimal(w->out, t, v);
        put_big_decimal(w->out, d);
    } else if (category == AVRO_UUID) {
        if (!is_string(v) || uuid_parse(v->s, &id) != 0)
            return false;
        buf_append(w->out, id.b, sizeof id.b);
    } else if (!is_string(v) || (t->kind == AVRO_FIXED && (int64_t)v->s.n != t->size)) {
        return false;
    } else if (t->kind == AVRO_FIXED) {
        buf_append_bytes(w->out, v->s);
    } else {
        put_run(w->out, v->s);
    }
    return true;
}

// Writes a scalar. `token` is the original value and `v` its decoded form.
static bool put_scalar(struct writer *w, const struct avro *t, const struct value *token,
                       const struct value *v)
{
    struct avro time;
    int symbol;

    switch (t->kind) {
    case AVRO_NULL:
        return value_is_nil(v);
    case AVRO_BOOLEAN:
        buf_append_byte(w->out, v->type == VALUE_BOOL && v->b);
        return v->type == VALUE_BOOL;
    case AVRO_INT:
    case AVRO_LONG:
        if (is_connect_time(t, token, &time))
            return put_time(w->out, &time, token, v);
        return t->logical != NULL ? put_time(w->out, t, token, v) : put_integer(w->out, t, v);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return put_real(w->out, t, v);
    case AVRO_BYTES:
    case AVRO_FIXED:
        return put_bytes(w, t, v);
    case AVRO_STRING:
        if (!is_string(v) || !bytes_is_utf8(v->s))
            return false;
        put_run(w->out, v->s);
        return true;
    case AVRO_ENUM:
        symbol = is_string(v) ? avro_find(t, v->s) : -1;
        avro_put_long(w->out, symbol);
        return symbol >= 0;
    default:
        return false;
    }
}

// --- records, arrays, maps and unions ---

static int unknown_field(struct writer *w, const struct avro *t, struct bytes name,
                         const struct path *at)
{
    struct suggestion s = {.name = (const char *)arena_copy(w->how->arena, name).p};

    for (size_t i = 0; i < t->n && w->trying == 0; i++)
        suggest(&s, (const char *)arena_copy(w->how->arena, t->names[i]).p);
    return refuse(w, LEAT_ESCHEMA, at, "has the field '%s', and the schema does not%s", s.name,
                  suggest_text(&s));
}

// Stores each field of `v` in `sorted`, at its index in the record `t`.
static int sort_fields(struct writer *w, const struct avro *t, const struct value *v,
                       struct value *sorted, const struct path *at)
{
    struct value_iter it;
    struct value member;
    struct bytes name;
    int rc;

    value_iter_init(&it, v, w->how->arena);
    for (size_t i = 0; (rc = value_iter_token(&it, &name, &member, w->e)) == 1; i++) {
        int place = i < t->n && bytes_eq_short(t->names[i], name) ? (int)i : avro_find(t, name);

        if (place >= 0)
            sorted[place] = member;
        else if (!value_is_nil(&member) && !schema_names_have(w->how->droppable, name) &&
                 !bytes_eq_str(name, AVRO_TAG))
            return unknown_field(w, t, name, at);
    }
    return rc;
}

static int spend(struct writer *w, size_t values, const struct path *at)
{
    w->left.values -= (int64_t)values;
    if (w->left.values < 0)
        return refuse(w, LEAT_ESCHEMA, at, "makes the record larger than %d fields and elements",
                      AVRO_VALUES_MAX);
    if (w->left.empty_elements < 0)
        return refuse(w, LEAT_ESCHEMA, at, "is one of more than %d zero-length elements",
                      AVRO_EMPTY_ELEMENTS_MAX);
    if (w->left.filler_bytes < 0)
        return refuse(w, LEAT_ESCHEMA, at, "makes the record's defaults larger than %d bytes",
                      TEXT_BYTES_MAX);
    return 0;
}

static int put_default(struct writer *w, const struct avro_field *f, const struct path *at)
{
    if (!value_is_nil(&f->fallback))
        schema_note_default(w->how, at->name, false);
    w->left.filler_bytes -= (int64_t)f->fallback_raw.n;
    buf_append_bytes(w->out, f->fallback_raw);
    return spend(w, 0, at);
}

static int put_record(struct writer *w, const struct avro *t, const struct value *v,
                      const struct path *up)
{
    struct value few[FEW_FIELDS], *sorted = few;
    int rc = spend(w, t->n + 1, up);

    if (rc != 0)
        return rc;
    if (t->n > FEW_FIELDS)
        sorted = arena_alloc(w->how->arena, t->n * sizeof *sorted);
    memset(sorted, 0, t->n * sizeof *sorted);
    rc = sort_fields(w, t, v, sorted, up);
    for (size_t i = 0; i < t->n && rc == 0; i++) {
        const struct avro_field *f = &t->fields[i];
        struct path at = {.up = up, .name = t->names[i], .depth = up->depth + 1};

        if (sorted[i].type == VALUE_MISSING && !bytes_is_null(f->fallback_raw))
            rc = put_default(w, f, &at);
        else
            rc = put(w, f->type, &sorted[i], &at);
    }
    return rc;
}

static int put_collection(struct writer *w, const struct avro *t, const struct value *v,
                          const struct path *up)
{
    struct path at = {.up = up, .depth = up->depth + 1};
    size_t n = value_count_present(v);
    struct value_iter it;
    struct value element;
    size_t size = sizeof element + (t->kind == AVRO_MAP ? sizeof at.name : 0);
    int rc = spend(w, 2 + n * size / sizeof element, up);

    if (rc != 0)
        return rc;
    if (n > 0)
        avro_put_long(w->out, (int64_t)n);
    value_iter_init(&it, v, w->how->arena);
    while ((rc = value_iter_token(&it, &at.name, &element, w->e)) == 1) {
        size_t before = w->out->n;

        at.index++;
        if (t->kind == AVRO_MAP && element.type == VALUE_MISSING)
            continue;
        if (t->kind == AVRO_MAP && !bytes_is_utf8(at.name))
            return refuse(w, LEAT_ESCHEMA, up, "has a key that is not UTF-8");
        if (t->kind == AVRO_MAP)
            put_run(w->out, at.name);
        rc = put(w, t->element, &element, &at);
        if (rc == 0 && w->out->n == before && --w->left.empty_elements < 0)
            rc = spend(w, 0, &at);
        if (rc != 0)
            return rc;
    }
    avro_put_long(w->out, 0);
    return rc;
}

static bool has_same_fields(struct writer *w, const struct avro *t, const struct value *v)
{
    struct value_iter it;
    struct value member;
    struct bytes name;
    size_t n = 0;

    value_iter_init(&it, v, w->how->arena);
    while (value_iter_token(&it, &name, &member, NULL) == 1) {
        bool known = avro_find(t, name) >= 0;

        if (!known && member.type != VALUE_MISSING)
            return false;
        n += known;
    }
    return n == t->n;
}

// Returns whether `v`, written as the Avro type `t`, would be read back with the same value type.
static bool is_own_kind(const struct avro *t, const struct value *v)
{
    enum avro_category category = avro_category(t);

    if (category == AVRO_DECIMAL || category == AVRO_BIG_DECIMAL)
        return v->type == VALUE_DECIMAL;
    switch (t->kind) {
    case AVRO_INT:
    case AVRO_LONG:
        return v->type == VALUE_INT;
    case AVRO_FLOAT:
        return v->type == VALUE_FLOAT && fabs(v->f) <= FLT_MAX && (double)(float)v->f == v->f;
    case AVRO_DOUBLE:
        return v->type == VALUE_FLOAT;
    case AVRO_STRING:
    case AVRO_ENUM:
        return v->type == VALUE_TEXT;
    case AVRO_BYTES:
    case AVRO_FIXED:
        return category != AVRO_PLAIN || v->type == VALUE_BYTES;
    default:
        return t->kind == AVRO_NULL ? value_is_nil(v) : v->type == VALUE_BOOL;
    }
}

static int put_branch(struct writer *w, const struct avro *t, size_t i, const struct value *v,
                      const struct path *at)
{
    avro_put_long(w->out, (int64_t)i);
    return put(w, t->branches[i], v, at);
}

enum { ROUND_EXACT, ROUND_ALIKE, ROUND_REST, ROUNDS };

// Ranks a union's branch `t` for the value. Branches are tried in order of rank, lowest first.
static int round_of(struct writer *w, const struct avro *t, const struct value *v)
{
    if (t->kind == AVRO_ARRAY)
        return value_is_array(v) ? ROUND_EXACT : ROUND_REST;
    if (t->kind != AVRO_RECORD && t->kind != AVRO_MAP)
        return is_own_kind(t, v) ? ROUND_EXACT : ROUND_REST;
    if (!value_is_object(v))
        return ROUND_REST;
    return t->kind == AVRO_RECORD && has_same_fields(w, t, v) ? ROUND_EXACT : ROUND_ALIKE;
}

static bool try_branch(struct writer *w, const struct avro *t, size_t i, const struct value *v,
                       const struct path *at)
{
    struct budget left = w->left;
    size_t start = w->out->n;

    w->trying++;
    int rc = put_branch(w, t, i, v, at);
    w->trying--;
    if (rc == 0)
        return true;
    w->steps_left -= 1 + (int64_t)(w->out->n - start) + left.values - w->left.values;
    if (v->type == VALUE_DOC_OBJECT || v->type == VALUE_DOC_ARRAY)
        w->steps_left -= (int64_t)(v->s.n / DOC_BYTES_PER_STEP);
    w->out->n = start;
    w->left = left;
    return false;
}

// Sets the error for a value that fits no branch of a union. If exactly one branch has the value's
// structure, the error explains why that branch failed.
static int no_branch(struct writer *w, const struct avro *t, const struct value *v,
                     const struct path *at)
{
    size_t candidate = 0, n = 0;

    if (w->steps_left <= 0)
        return refuse(w, LEAT_ESCHEMA, at, "has too many union branches to try");
    for (size_t i = 0; i < t->n && w->trying == 0 && (value_is_object(v) || value_is_array(v));
         i++) {
        const struct avro *branch = t->branches[i];

        if ((branch->kind == AVRO_RECORD || branch->element != NULL) &&
            round_of(w, branch, v) != ROUND_REST) {
            candidate = i;
            n++;
        }
    }
    return n == 1 ? put_branch(w, t, candidate, v, at) : wrong_type(w, t, v, at);
}

int64_t avro_tagged_branch(const struct avro *t, const struct value *v, struct arena *a)
{
    struct value tag;
    bool has_map = false;

    if (!value_is_object(v) || value_member(v, BYTES_LIT(AVRO_TAG), a, &tag, NULL) != 0 ||
        value_is_nil(&tag))
        return -1;
    for (size_t i = 0; i < t->n; i++) {
        const struct avro *b = t->branches[i];

        if (b->kind == AVRO_RECORD && tag.type == VALUE_TEXT && bytes_eq(b->full, tag.s))
            return (int64_t)i;
        has_map |= b->kind == AVRO_MAP;
    }
    return has_map ? -1 : (int64_t)t->n; // a union with a map treats "@type" as a plain key
}

static int unknown_tag(struct writer *w, const struct avro *t, const struct path *at)
{
    struct buf names = BUF_EMPTY;

    for (size_t i = 0; i < t->n && names.n < ERR_TEXT_MAX; i++)
        if (t->branches[i]->kind == AVRO_RECORD)
            buf_printf(&names, "%s%.*s", names.n > 0 ? ", " : "", BYTES_FMT(t->branches[i]->full));
    int rc = refuse(w, LEAT_ESCHEMA, at, "has an %s that names no record of its union: %s",
                    AVRO_TAG, buf_cstr(&names));
    buf_deinit(&names);
    return rc;
}

// Writes a union. `forced` is the decoded form of `v`; a decimal branch uses v's original digits.
static int put_union(struct writer *w, const struct avro *t, const struct value *v,
                     const struct value *forced, const struct path *at)
{
    for (size_t i = 0; t->n == 2 && i < 2; i++)
        if (t->branches[i]->kind == AVRO_NULL)
            return put_branch(w, t, value_is_nil(v) ? i : 1 - i, v, at);
    w->steps_left -= (int64_t)(t->n / BRANCHES_PER_STEP);

    int64_t own = avro_remembered_branch(t, v);
    if (own >= 0 && try_branch(w, t, (size_t)own, v, at))
        return 0;

    int64_t tagged = avro_tagged_branch(t, forced, w->how->arena);
    if (tagged >= 0)
        return tagged < (int64_t)t->n ? put_branch(w, t, (size_t)tagged, v, at)
                                      : unknown_tag(w, t, at);
    for (int round = 0; round < ROUNDS; round++)
        for (size_t i = 0; i < t->n && w->steps_left > 0; i++)
            if (round_of(w, t->branches[i], forced) == round && try_branch(w, t, i, v, at))
                return 0;
    return no_branch(w, t, forced, at);
}

// Decodes a lazy value for the type `t`. A decimal uses the original digits to avoid rounding.
static int force(struct writer *w, const struct avro *t, struct value *v, const struct path *at)
{
    struct err why;
    double f;

    if (t->kind == AVRO_UNION && !value_is_fault(v) && t->n == 2 &&
        (t->branches[0]->kind == AVRO_NULL || t->branches[1]->kind == AVRO_NULL))
        return 0; // put() decodes the value later, for the non-null branch
    if (avro_is_decimal(t) && value_written(v, true, w->how->arena, v) && !value_is_fault(v))
        return 0;
    if (captured_unwrap(v))
        return 0;

    if ((t->kind == AVRO_BYTES || t->kind == AVRO_FIXED || t->kind == AVRO_UNION) &&
        binary_unwrap(v, w->how->arena))
        return 0;
    if ((t->kind == AVRO_FLOAT || t->kind == AVRO_DOUBLE || t->kind == AVRO_UNION) &&
        token_is_not_finite(v, &f)) {
        *v = value_float(f);
        return 0;
    }

    int rc = value_force(v, w->how->arena, &why);
    return rc != 0 ? refuse(w, rc, at, "cannot be written: %s", why.text) : 0;
}

static int put(struct writer *w, const struct avro *t, const struct value *v, const struct path *at)
{
    struct value x = *v;
    int rc = x.type == VALUE_LAZY ? force(w, t, &x, at) : 0;
    bool is_object = t->kind == AVRO_RECORD || t->kind == AVRO_MAP;

    if (rc != 0)
        return rc;
    if (t->kind == AVRO_UNION)
        return put_union(w, t, v, &x, at);
    if (!is_object && t->kind != AVRO_ARRAY)
        return put_scalar(w, t, v, &x) ? 0 : wrong_type(w, t, &x, at);
    if (at->depth >= VALUE_DEPTH_MAX)
        return refuse(w, LEAT_ESCHEMA, at, "is nested too deep");
    // An empty list is accepted as an object and vice versa, as Lua does not distinguish them.
    if ((!value_is_object(&x) && !value_is_array(&x)) ||
        (is_object != value_is_object(&x) && value_count(&x) > 0))
        return wrong_type(w, t, &x, at);
    return t->kind == AVRO_RECORD ? put_record(w, t, &x, at) : put_collection(w, t, &x, at);
}

int avro_write(const struct schema *s, const struct value *v, const struct schema_writing *how,
               struct buf *out, struct err *e)
{
    struct writer w = {.how = how,
                       .out = out,
                       .steps_left = SCHEMA_STEPS_MAX,
                       .left = {AVRO_VALUES_MAX, AVRO_EMPTY_ELEMENTS_MAX, TEXT_BYTES_MAX},
                       .e = e};

    return put(&w, avro_of(s)->root, v, &(struct path){0});
}
