// SPDX-License-Identifier: Apache-2.0
#include "runtime/record/json_null.h"

static struct value_object *members_of(const struct value *object, struct arena *a)
{
    size_t n = value_count(object);
    struct value_object *o = arena_zalloc(a, sizeof *o);
    struct value_iter it;

    o->names = arena_alloc(a, (n + 1) * sizeof *o->names);
    o->values = arena_alloc(a, (n + 1) * sizeof *o->values);
    value_iter_init(&it, object, a);
    while (value_iter_token(&it, &o->names[o->n], &o->values[o->n], NULL) == 1)
        o->n++;
    return o;
}

// Lists the members of v->raw, which a schema has not converted. NULL if it is not JSON.
static struct value_object *raw_members(const struct view *v)
{
    struct value row;

    if (value_decode(FORMAT_JSON, v->raw, v->arena, &row, NULL) != 0)
        return NULL;
    return members_of(&row, v->arena);
}

static struct bytes write_row(const struct value_object *o, struct arena *a)
{
    struct buf json = BUF_EMPTY;

    if (value_write_json(&(struct value){.type = VALUE_OBJECT, .object = o}, &json, NULL) != 0)
        UNREACHABLE("the row was JSON");
    return arena_move(a, &json);
}

static void replace_null(struct value_object *o, struct bytes name, struct value null)
{
    for (size_t i = 0; i < o->n; i++)
        if (o->values[i].type == VALUE_NULL && bytes_eq(o->names[i], name))
            o->values[i] = null;
}

static bool is_json_row(const struct view *v)
{
    return v->format == FORMAT_JSON && v->raw.n > 0 && value_is_object(&v->root);
}

void json_null_load_row(struct view *v)
{
    if (!is_json_row(v) || memchr(v->raw.p, '\t', v->raw.n) == NULL ||
        memmem(v->raw.p, v->raw.n, JSON_NULL_TEXT, strlen(JSON_NULL_TEXT)) == NULL)
        return;

    struct value_object *stored = raw_members(v), *row = members_of(&v->root, v->arena);
    if (stored == NULL)
        return;
    for (size_t i = 0; i < stored->n; i++) {
        if (!value_is_json_null(&stored->values[i]))
            continue;
        stored->values[i] = VALUE_OF_JSON_NULL;
        replace_null(row, stored->names[i], VALUE_OF_JSON_NULL);
    }
    view_of(v, v->plan, (struct value){.type = VALUE_OBJECT, .object = row}, v->arena);
    v->raw = write_row(stored, v->arena);
    v->format = FORMAT_JSON;
}

struct bytes json_null_stored_row(const struct view *v)
{
    struct value_object *stored = NULL;

    if (!is_json_row(v) || v->root.type != VALUE_OBJECT)
        return v->raw;
    for (size_t i = 0; i < v->root.object->n; i++) {
        if (!value_is_json_null(&v->root.object->values[i]))
            continue;
        if (stored == NULL && (stored = raw_members(v)) == NULL)
            break;
        replace_null(stored, v->root.object->names[i], VALUE_OF_STORED_JSON_NULL);
    }
    return stored != NULL ? write_row(stored, v->arena) : v->raw;
}
