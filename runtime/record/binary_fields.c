// SPDX-License-Identifier: Apache-2.0
//
// A binary token is a typed token whose decoded form is the base64 string, and whose detail is
// DETAIL. Tokens are stored in state, so DETAIL must not change.
#include "runtime/record/binary_fields.h"

#include "runtime/base/base64.h"
#include "runtime/base/datetime.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/record/timestamp.h"

#define DETAIL "base64"
#define NUMERIC_DETAIL "numeric" // the same for a decimal that is written as its string
#define TIME_DETAIL "timestamp"  // and for such a time

static struct value binary_token(struct bytes base64, struct arena *a)
{
    struct typed_token token = {.decoded = value_text(base64), .detail = BYTES_LIT(DETAIL)};

    return token_typed(&token, a);
}

bool binary_is_marked(const struct value *v)
{
    if (!token_is_typed(v))
        return false;

    struct typed_token token = token_parts(v);
    return token.kind == 0 && token.decoded.type == VALUE_TEXT &&
           bytes_eq_str(token.detail, DETAIL);
}

bool binary_unwrap(struct value *v, struct arena *a)
{
    struct bytes data;

    if (!binary_is_marked(v) || !base64_read(token_decoded(v).s, a, &data))
        return false;
    *v = (struct value){.type = VALUE_BYTES, .s = data};
    return true;
}

// Returns the value of the base64 digit at this position, or -1 for padding and beyond the end.
static int digit_at(struct bytes base64, size_t i)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const char *digit = i < base64.n ? memchr(digits, base64.p[i], sizeof digits - 1) : NULL;

    return digit != NULL ? (int)(digit - digits) : -1;
}

int binary_cmp(const struct value *a, const struct value *b, int *cmp, struct err *e)
{
    struct value x = binary_is_marked(a) ? token_decoded(a) : *a;
    struct value y = binary_is_marked(b) ? token_decoded(b) : *b;
    size_t i = 0;

    if (captured_is_time(a) || captured_is_time(b)) {
        y = token_decoded(b);
        x = captured_time_operand(token_decoded(a), &y);
        y = captured_time_operand(y, &x);
    }
    if (x.type != VALUE_TEXT || y.type != VALUE_TEXT || (x.type == a->type && y.type == b->type))
        return value_cmp(&x, &y, cmp, e);
    while (i < x.s.n && i < y.s.n && x.s.p[i] == y.s.p[i])
        i++;
    *cmp = (digit_at(x.s, i) > digit_at(y.s, i)) - (digit_at(x.s, i) < digit_at(y.s, i));
    return 0;
}

bool captured_is_time(const struct value *v)
{
    return token_is_typed(v) && bytes_eq_str(token_parts(v).detail, TIME_DETAIL);
}

struct value captured_time_operand(struct value v, const struct value *other)
{
    struct timestamp t;

    if (v.type != VALUE_TEXT ||
        (other->type != VALUE_INT && other->type != VALUE_FLOAT && other->type != VALUE_DECIMAL))
        return v;
    if (bytes_eq_str(v.s, "infinity") || bytes_eq_str(v.s, "-infinity"))
        return value_int(v.s.p[0] == '-' ? INT64_MIN : INT64_MAX);
    bool is_iso = v.s.n >= strlen("2026-01-31") && v.s.p[strlen("2026")] == '-';
    return is_iso && timestamp_of(&v, &t) ? timestamp_number(t) : v;
}

bool captured_unwrap(struct value *v)
{
    if (!token_is_typed(v))
        return false;

    struct typed_token token = token_parts(v);
    if (token.kind != 0 ||
        !(bytes_eq_str(token.detail, NUMERIC_DETAIL) || bytes_eq_str(token.detail, TIME_DETAIL)))
        return false;
    *v = token.written;
    return true;
}

bool captured_time_as_sorted_text(struct value *v, struct arena *a)
{
    char text[TIMESTAMP_TEXT_SIZE];
    struct timestamp t;

    if (!captured_is_time(v) || !timestamp_of(v, &t) || !captured_unwrap(v))
        return false;
    if (v->s.p[v->s.n - 1] == 'Z') {
        timestamp_format(t, TIME_SCALE_MICROS, text);
        *v = value_text(arena_copy(a, bytes_str(text)));
    }
    return true;
}

void binary_fields_take_header(struct event *ev)
{
    if (ev->n_headers > 0 &&
        bytes_eq_str(ev->headers[ev->n_headers - 1].name, BINARY_FIELDS_HEADER))
        ev->binary_fields = ev->headers[--ev->n_headers].value;
}

static bool is_listed(const struct value *list, struct bytes name, struct arena *a)
{
    struct value_iter it;
    struct value item;
    struct bytes none;

    value_iter_init(&it, list, a);
    while (value_iter_next(&it, &none, &item, NULL) == 1)
        if (item.type == VALUE_TEXT && bytes_eq(item.s, name))
            return true;
    return false;
}

bool binary_fields_has(struct bytes names, struct bytes field, struct arena *a)
{
    struct value list;

    return value_decode(FORMAT_JSON, names, a, &list, NULL) == 0 && is_listed(&list, field, a);
}

static void mark(struct value *v, struct arena *a)
{
    struct value old = *v;
    struct value_iter it;
    struct bytes none;

    if (!value_is_array(v)) {
        if (!token_is_typed(v) && value_force(&old, a, NULL) == 0 && old.type == VALUE_TEXT)
            *v = binary_token(old.s, a);
        return;
    }

    size_t n = value_count(v);
    struct value_array *array = arena_zalloc(a, sizeof *array);
    array->items = arena_alloc(a, (n + 1) * sizeof *array->items);
    value_iter_init(&it, &old, a);
    while (value_iter_token(&it, &none, &array->items[array->n], NULL) == 1)
        mark(&array->items[array->n++], a);
    *v = (struct value){.type = VALUE_ARRAY, .array = array};
}

// Makes a string read as a decimal, and keeps it for output. "NaN" and longer numbers stay strings.
static void mark_decimal(struct value *v, struct arena *a)
{
    struct value text = *v;
    struct decimal d;

    if (!token_is_typed(v) && value_force(&text, a, NULL) == 0 && text.type == VALUE_TEXT &&
        value_decimal(&text, &d) == 0)
        *v = token_typed(&(struct typed_token){.decoded = value_of_decimal(d),
                                               .written = text,
                                               .detail = BYTES_LIT(NUMERIC_DETAIL)},
                         a);
}

// Makes a string read as a time(6). "infinity" and the years outside 1 to 9999 stay strings.
static void mark_time(struct value *v, struct arena *a)
{
    struct value text = *v;
    struct timestamp t;

    if (!token_is_typed(v) && value_force(&text, a, NULL) == 0 && text.type == VALUE_TEXT &&
        timestamp_of(&text, &t) && t.ms >= DATETIME_MIN && t.ms <= DATETIME_MAX)
        *v = token_typed(&(struct typed_token){.decoded = timestamp_number(t),
                                               .written = text,
                                               .detail = BYTES_LIT(TIME_DETAIL)},
                         a);
}

// Finds the nested lists in the header's array. One that is absent becomes an empty array.
static void find_lists(const struct value *list, struct value *decimals, struct value *times,
                       struct arena *a)
{
    static struct value_array empty;
    struct value_iter it;
    struct value item;
    struct bytes none;

    *decimals = *times = (struct value){.type = VALUE_ARRAY, .array = &empty};
    value_iter_init(&it, list, a);
    while (value_iter_next(&it, &none, &item, NULL) == 1) {
        struct value inner;

        if (value_is_array(&item))
            *decimals = item;
        else if (value_is_object(&item) &&
                 value_member(&item, BYTES_LIT("times"), a, &inner, NULL) == 0 &&
                 value_is_array(&inner))
            *times = inner;
    }
}

void binary_fields_mark(struct bytes names, struct value *object, struct arena *a)
{
    struct value list, decimals, times, old = *object;
    struct value_iter it;

    if (bytes_is_null(names) || value_decode(FORMAT_JSON, names, a, &list, NULL) != 0)
        return;
    if (!value_is_object(object)) {
        if (is_listed(&list, BYTES_LIT(""), a))
            mark(object, a);
        return;
    }

    find_lists(&list, &decimals, &times, a);
    size_t n = value_count(object);
    struct value_object *o = arena_zalloc(a, sizeof *o);
    o->names = arena_alloc(a, (n + 1) * sizeof *o->names);
    o->values = arena_alloc(a, (n + 1) * sizeof *o->values);
    value_iter_init(&it, &old, a);
    for (; value_iter_token(&it, &o->names[o->n], &o->values[o->n], NULL) == 1; o->n++)
        if (is_listed(&list, o->names[o->n], a))
            mark(&o->values[o->n], a);
        else if (is_listed(&decimals, o->names[o->n], a))
            mark_decimal(&o->values[o->n], a);
        else if (is_listed(&times, o->names[o->n], a))
            mark_time(&o->values[o->n], a);
    *object = (struct value){.type = VALUE_OBJECT, .object = o};
}

void binary_fields_mark_view(struct bytes names, struct view *v)
{
    struct view scanned = *v;

    if (bytes_is_null(names) || !value_is_object(&v->root))
        return;
    binary_fields_mark(names, &scanned.root, scanned.arena);
    view_of(v, scanned.plan, scanned.root, scanned.arena);
    v->raw = scanned.raw;
    v->format = scanned.format;
}
