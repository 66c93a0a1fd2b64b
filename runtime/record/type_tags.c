// SPDX-License-Identifier: Apache-2.0
//
// Writes type tags, and applies them by walking a value and its tags side by side.
#include "runtime/record/type_tags.h"

#include "runtime/base/base64.h"
#include "runtime/record/conform.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/record/timestamp.h"

// --- writing ---

static bool put_tags(const struct value *v, struct arena *a, struct buf *out);

static const char *tag_of(const struct value *v)
{
    struct value decoded = token_decoded(v);

    if (token_is_typed(v) && decoded.type != VALUE_TEXT && timestamp_of(v, &(struct timestamp){0}))
        return decoded.type == VALUE_INT ? "time" : "time(6)";
    return v->type == VALUE_DECIMAL ? "decimal" : v->type == VALUE_BYTES ? "bytes" : NULL;
}

static bool put_fields(const struct value *v, struct arena *a, struct buf *out)
{
    struct value_iter it;
    struct bytes name;
    struct value field;
    bool any = false;

    value_iter_init(&it, v, a);
    while (value_iter_token(&it, &name, &field, NULL) == 1) {
        size_t start = out->n;

        if (!value_is_object(&field) && !value_is_array(&field) && tag_of(&field) == NULL)
            continue;
        buf_append_byte(out, any ? ',' : '{');
        json_write_text(name, out);
        buf_append_byte(out, ':');
        if (put_tags(&field, a, out))
            any = true;
        else
            out->n = start;
    }
    if (any)
        buf_append_byte(out, '}');
    return any;
}

static bool put_elements(const struct value *v, struct arena *a, struct buf *out)
{
    size_t start = out->n, previous = start, end = start; // `end` omits the trailing repeats
    struct value_iter it;
    struct bytes none;
    struct value element;
    bool any = false;

    value_iter_init(&it, v, a);
    while (value_iter_token(&it, &none, &element, NULL) == 1) {
        size_t at = out->n;

        buf_append_byte(out, at > start ? ',' : '[');
        if (put_tags(&element, a, out))
            any = true;
        else
            buf_append_str(out, "null");
        if (at == start || !bytes_eq(bytes_of(out->p + previous + 1, at - previous - 1),
                                     bytes_of(out->p + at + 1, out->n - at - 1)))
            end = out->n;
        previous = at;
    }
    out->n = any ? end : start;
    if (any)
        buf_append_byte(out, ']');
    return any;
}

// Appends the value's tags. Returns false, and appends nothing, if it needs none.
static bool put_tags(const struct value *v, struct arena *a, struct buf *out)
{
    if (value_is_object(v))
        return put_fields(v, a, out);
    if (value_is_array(v))
        return put_elements(v, a, out);

    const char *tag = tag_of(v);
    if (tag != NULL)
        json_write_text(bytes_str(tag), out);
    return tag != NULL;
}

struct bytes type_tags_of(const struct value *object, struct arena *a)
{
    struct buf out = BUF_EMPTY;

    ASSERT(value_is_object(object));
    if (put_fields(object, a, &out))
        return arena_move(a, &out);
    buf_deinit(&out);
    return BYTES_LIT("{}");
}

// --- applying ---

static int apply(const struct value *tags, struct value *v, struct arena *a, struct err *e);

static int mismatch(struct err *e)
{
    return err_set(e, LEAT_ESCHEMA, "a value does not have the type that is recorded for it");
}

static int apply_tag(struct bytes tag, struct value *v, struct arena *a, struct err *e)
{
    const struct type *t = bytes_eq_str(tag, "decimal")   ? &type_decimal
                           : bytes_eq_str(tag, "time")    ? &type_time
                           : bytes_eq_str(tag, "time(6)") ? &type_time_micros
                                                          : NULL;
    struct bytes data;

    if (t != NULL)
        return conform_value(t, v, a, e);
    if (!bytes_eq_str(tag, "bytes") || value_force(v, a, NULL) != 0 || v->type != VALUE_TEXT ||
        !base64_read(v->s, a, &data))
        return mismatch(e);
    *v = (struct value){.type = VALUE_BYTES, .s = data};
    return 0;
}

static int apply_to_fields(const struct value *tags, struct value *v, struct arena *a,
                           struct err *e)
{
    size_t room = value_count(v) + 1;
    struct value_object *o = arena_zalloc(a, sizeof *o);
    struct value_iter fields, tagged;
    struct bytes name;
    struct value tag;
    int rc;

    o->names = arena_alloc(a, room * sizeof *o->names);
    o->values = arena_alloc(a, room * sizeof *o->values);
    value_iter_init(&fields, v, a);
    value_iter_init(&tagged, tags, a);
    bool more = value_iter_next(&tagged, &name, &tag, NULL) == 1;
    for (; (rc = value_iter_token(&fields, &o->names[o->n], &o->values[o->n], e)) == 1; o->n++) {
        if (!more || !bytes_eq(name, o->names[o->n]))
            continue;
        rc = apply(&tag, &o->values[o->n], a, e);
        if (rc != 0)
            return err_wrap(e, rc, "%.*s", BYTES_FMT(name));
        more = value_iter_next(&tagged, &name, &tag, NULL) == 1;
    }
    *v = (struct value){.type = VALUE_OBJECT, .object = o};
    return rc == 0 && more ? mismatch(e) : rc;
}

static int apply_to_elements(const struct value *tags, struct value *v, struct arena *a,
                             struct err *e)
{
    struct value_array *array = arena_zalloc(a, sizeof *array);
    struct value tag = VALUE_OF_NULL, next;
    struct value_iter elements, tagged;
    struct bytes none;
    bool more = true;
    int rc;

    array->items = arena_alloc(a, (value_count(v) + 1) * sizeof *array->items);
    value_iter_init(&elements, v, a);
    value_iter_init(&tagged, tags, a);
    while ((rc = value_iter_token(&elements, &none, &array->items[array->n], e)) == 1) {
        more = more && value_iter_next(&tagged, &none, &next, NULL) == 1;
        if (more)
            tag = next;
        rc = apply(&tag, &array->items[array->n++], a, e);
        if (rc != 0)
            return rc;
    }
    *v = (struct value){.type = VALUE_ARRAY, .array = array};
    return rc;
}

static int apply(const struct value *tags, struct value *v, struct arena *a, struct err *e)
{
    if (tags->type == VALUE_TEXT)
        return apply_tag(tags->s, v, a, e);
    if (value_is_object(tags) && value_is_object(v))
        return apply_to_fields(tags, v, a, e);
    if (value_is_array(tags) && value_is_array(v))
        return apply_to_elements(tags, v, a, e);
    return value_is_nil(tags) ? 0 : mismatch(e);
}

int type_tags_apply(struct bytes tags, struct value *object, struct arena *a, struct err *e)
{
    struct value tree;
    int rc = value_decode(FORMAT_JSON, tags, a, &tree, e);

    return rc == 0 ? apply(&tree, object, a, e) : rc;
}
