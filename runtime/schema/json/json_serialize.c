// SPDX-License-Identifier: Apache-2.0
//
// JSON Schema serializer: writes a value as JSON, then validates the result as a reader would. The
// json_shape resolves what a job's values leave ambiguous: whether an integer is a time, a decimal
// is a number or a string, nil is null or omitted, and an empty table is a list.
#include "runtime/schema/json/json_static_type.h"

#include <math.h>

#include "runtime/base/datetime.h"
#include "runtime/record/timestamp.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/schema/json/json_validate.h"
#include "runtime/schema/json/json_value_traversal.h"

enum { DAY_MS = 86400000, DATE_BYTES = 10, SECOND_BYTES = 19 };

struct emitter {
    struct json_walk walk;
    const struct schema_writing *how;
    struct buf *out;
};

static bool put(struct emitter *x, const struct json_shape *s, struct value v,
                const struct json_location *at);

static bool put_verbatim(struct emitter *x, const struct value *v, const struct json_location *at)
{
    struct buf path = BUF_EMPTY;
    int rc = value_write_json(v, x->out, x->walk.e);

    if (rc == 0)
        return true;
    json_location_print(at, &path);
    x->walk.rc = err_wrap(x->walk.e, rc, "%s", buf_cstr(&path));
    buf_deinit(&path);
    return false;
}

// Returns whether a time string follows RFC 3339: 2026-03-05T10:00:00, an optional fraction, and Z
// or an offset such as +01:00.
static bool is_rfc_3339(struct bytes s)
{
    size_t end = SECOND_BYTES;

    if (s.n <= end || s.p[4] != '-' || (s.p[DATE_BYTES] | 0x20) != 't' || s.p[end - 3] != ':')
        return false;
    if (s.p[end] == '.')
        for (end++; end < s.n && s.p[end] >= '0' && s.p[end] <= '9';)
            end++;
    if (s.n - end == 1)
        return (s.p[end] | 0x20) == 'z';
    return s.n - end == strlen("+01:00") && s.p[end + 3] == ':';
}

// Writes a time. A time copied from the input keeps its original string if that is valid RFC 3339.
static bool put_time(struct emitter *x, enum json_time_format clock, const struct value *v,
                     struct timestamp t, const struct json_location *at)
{
    struct value original = token_is_typed(v) ? token_parts(v).written : VALUE_OF_MISSING;
    char text[TIMESTAMP_TEXT_SIZE];

    if (t.ms < DATETIME_MIN || t.ms > DATETIME_MAX)
        return json_walk_fail(&x->walk, LEAT_ESCHEMA, at, "must be a time, but is %lld",
                              (long long)t.ms);
    if (clock != JSON_DATE && original.type == VALUE_TEXT && is_rfc_3339(original.s))
        return put_verbatim(x, &original, at);
    timestamp_format(t, timestamp_digits(t), text);
    if (clock == JSON_DATE && t.ms % DAY_MS != 0)
        return json_walk_fail(&x->walk, LEAT_ESCHEMA, at,
                              "must be a date (midnight UTC), but is %s", text);
    json_write_text(clock == JSON_DATE ? bytes_of(text, DATE_BYTES) : bytes_str(text), x->out);
    return true;
}

// Returns whether `forced`, the decoded form of `v`, is a time. If so, sets *t to the exact time.
static bool is_time(const struct value *v, struct value forced, struct timestamp *t)
{
    timestamp_floor(&forced, token_is_typed(v));
    return forced.type == VALUE_INT && timestamp_of(v, t);
}

static bool put_scalar(struct emitter *x, const struct json_shape *s, struct value v,
                       const struct json_location *at)
{
    bool numeric = s->types & JSON_INTEGER, whole = numeric && !(s->types & JSON_NUMBER);
    char text[DECIMAL_TEXT_SIZE];
    struct value forced = v;
    struct timestamp t;

    if (value_force(&forced, x->walk.arena, NULL) != 0)
        return put_verbatim(x, &v, at);
    if (s->time_format != JSON_NO_TIME && !numeric && is_time(&v, forced, &t))
        return put_time(x, s->time_format, &v, t, at);
    if (token_is_typed(&v) && numeric && s->types != JSON_ALL_TYPES) // the schema wants a number
        v = !whole && timestamp_lost_nanos(&v) != 0 && timestamp_of(&v, &t)
                ? timestamp_written(t, x->walk.arena)
                : forced;
    if (v.type == VALUE_DECIMAL && numeric && s->types != JSON_ALL_TYPES) {
        struct decimal d = value_as_decimal(&v), plain;

        d = whole && decimal_rescale(d, 0, &plain) == 0 ? plain : d;
        buf_append(x->out, text, decimal_format(d, text));
        return true;
    }
    if (v.type == VALUE_FLOAT && whole && fabs(v.f) < 0x1p53 && v.f == floor(v.f))
        v = value_int((int64_t)v.f);
    return put_verbatim(x, &v, at);
}

static void put_name(struct emitter *x, struct bytes name)
{
    if (x->out->p[x->out->n - 1] != '{')
        buf_append_byte(x->out, ',');
    json_write_text(name, x->out);
    buf_append_byte(x->out, ':');
}

// Returns whether the schema `s`, which does not list the property at->name, forbids it.
static bool is_forbidden(struct emitter *x, const struct json_shape *s,
                         const struct json_location *at)
{
    for (size_t i = 0; s->closed && s->patterned != NULL && i < s->patterned->patterned.names.n;
         i++)
        if (!bytes_is_utf8(at->name) ||
            json_walk_match(&x->walk, s->patterned->name_patterns[i], at->name, at))
            return false;
    return s->closed;
}

// Writes each missing required field as its default, or else as null if it is nullable.
static bool put_absent(struct emitter *x, const struct json_shape *s, const struct value_object *o)
{
    struct json_names names = json_walk_names(&x->walk, o, s->n_expected);
    ptrdiff_t last = -1;

    for (size_t i = 0; i < s->n_expected; i++) {
        const struct json_field *f = &s->fields[s->expected[i]];
        struct bytes name = s->names.at[s->expected[i]];
        bool nullable = f->shape->types & JSON_NULL && f->shape->types != JSON_ALL_TYPES;
        struct bytes text =
            f->default_value.type != VALUE_MISSING ? f->fallback : BYTES_LIT("null");

        if ((f->default_value.type == VALUE_MISSING && !nullable) ||
            json_names_next(&names, name, &last) >= 0)
            continue;
        if (!value_is_nil(&f->default_value)) // for an optional field, the reader adds it
            schema_note_default(x->how, name, false);
        if (!f->required)
            continue;
        if (!json_walk_spend(&x->walk, 1 + (name.n + text.n) / 8))
            return false;
        put_name(x, name);
        buf_append_bytes(x->out, text);
    }
    return json_walk_spend(&x->walk, s->n_expected / 8);
}

// Writes an object. Overwrites members.names with the names of the fields that were written.
static bool put_object(struct emitter *x, const struct json_shape *s, struct value_object members,
                       const struct json_location *up)
{
    size_t n_written = 0;
    ptrdiff_t last = -1;

    buf_append_byte(x->out, '{');
    for (size_t i = 0; i < members.n; i++) {
        struct json_location at = {up, members.names[i].n > 0 ? members.names[i] : BYTES_LIT(""),
                                   0};
        const struct value *v = &members.values[i];
        ptrdiff_t k = json_names_next(&s->names, at.name, &last);
        const struct json_shape *inner = k >= 0 ? s->fields[k].shape : s->rest;

        if (v->type == VALUE_MISSING ||
            (v->type == VALUE_NULL && inner != NULL && !(inner->types & JSON_NULL)) ||
            (k < 0 && s->closed &&
             (v->type == VALUE_NULL || schema_names_have(x->how->droppable, at.name)) &&
             is_forbidden(x, s, &at)))
            continue;
        put_name(x, at.name);
        if (!put(x, inner, *v, &at))
            return false;
        members.names[n_written++] = at.name;
    }
    members.n = n_written;
    if (!put_absent(x, s, &members))
        return false;
    buf_append_byte(x->out, '}');
    return true;
}

static bool put(struct emitter *x, const struct json_shape *s, struct value v,
                const struct json_location *up)
{
    bool is_array = value_is_array(&v);

    if (x->walk.rc != 0)
        return false;
    if (s == NULL)
        return put_verbatim(x, &v, up);
    if (!is_array && !value_is_object(&v))
        return put_scalar(x, s, v, up);
    x->walk.rc = json_tree_list(&v, x->walk.arena, x->walk.e);
    if (x->walk.rc != 0)
        return false;
    if (value_count(&v) == 0 && s->kind == (is_array ? TYPE_OBJECT : TYPE_ARRAY)) {
        buf_append_str(x->out, is_array ? "" : "[]");
        return !is_array || put_object(x, s, (struct value_object){0}, up);
    }
    if (!is_array)
        return put_object(x, s, *v.object, up);
    buf_append_byte(x->out, '[');
    for (struct json_location at = {.up = up}; at.index < v.array->n; at.index++) {
        buf_append_str(x->out, at.index > 0 ? "," : "");
        if (!put(x, s->element, v.array->items[at.index], &at))
            return false;
    }
    buf_append_byte(x->out, ']');
    return true;
}

int json_emit(const struct schema *s, const struct value *v, const struct schema_writing *how,
              struct buf *out, struct err *e)
{
    struct emitter x = {json_walk_start(how->arena, e), how, out};
    size_t start = out->n;
    struct value written;

    (void)put(&x, json_schema_of(s)->shape, *v, NULL);
    struct err why;
    int rc = json_walk_end(&x.walk);
    if (rc != 0)
        return rc;
    if (value_decode(FORMAT_JSON, bytes_of(out->p + start, out->n - start), how->arena, &written,
                     &why) != 0)
        return err_set(e, LEAT_ESCHEMA, "the value would be unreadable: %s", why.text);
    return json_check(json_schema_of(s)->root, &written, how->arena, e);
}
