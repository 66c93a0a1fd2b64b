// SPDX-License-Identifier: Apache-2.0
#include "operators/support/object_builder.h"

#include "runtime/record/cleared_fields.h"

struct value_object *object_builder_new(size_t cap, struct arena *a)
{
    struct value_object *obj =
        arena_alloc(a, sizeof *obj + cap * (sizeof *obj->names + sizeof *obj->values));

    obj->n = 0;
    obj->names = (struct bytes *)(obj + 1);
    obj->values = (struct value *)(obj->names + cap);
    return obj;
}

static void object_add(struct value_object *obj, struct bytes name, struct value v)
{
    obj->names[obj->n] = name;
    obj->values[obj->n++] = v;
}

void object_builder_put(struct value_object *obj, struct bytes name, struct value v)
{
    bool found = false;

    for (size_t i = obj->n; i-- > 0;) {
        if (!bytes_eq_short(obj->names[i], name))
            continue;
        obj->values[i] = found ? VALUE_OF_MISSING : v;
        found = true;
    }
    if (!found)
        object_add(obj, name, v);
}

static void object_drop_missing(struct value_object *obj)
{
    size_t n = 0;

    for (size_t i = 0; i < obj->n; i++) {
        if (obj->values[i].type == VALUE_MISSING && !value_is_cleared(&obj->values[i]))
            continue;
        if (n < i) {
            obj->names[n] = obj->names[i];
            obj->values[n] = obj->values[i];
        }
        n++;
    }
    obj->n = n;
}

int object_builder_copy(const struct value *from, size_t more, struct arena *a,
                        struct value_object **out, struct err *e)
{
    struct value_iter it;
    struct bytes name;
    struct value v;
    int rc;

    *out = object_builder_new(value_count(from) + more, a);
    if (!value_is_nil(from) && !value_is_object(from))
        return err_set(e, LEAT_ETYPE, "the value is not an object but %s", value_type_name(from));
    value_iter_init(&it, from, a);
    while ((rc = value_iter_token(&it, &name, &v, e)) > 0)
        object_add(*out, name, v);
    return rc;
}

int object_builder_emit(struct operator *o, const struct event *ev, struct value_object *obj,
                        struct err *e)
{
    object_drop_missing(obj);
    return operator_emit_value(o, ev, value_of_words(VALUE_OBJECT, (uintptr_t)obj, 0), e);
}
