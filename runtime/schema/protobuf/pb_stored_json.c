// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/protobuf/pb_stored_json.h"

#include "runtime/record/passthrough_token.h"
#include "runtime/schema/protobuf/protobuf.h"

#define DETAIL "json" // stored in state, so it must not change

bool pb_has_bytes(const struct schema *s)
{
    const struct pb_schema *p = s->source.kind == SCHEMA_PROTOBUF ? pb_schema_of(s) : NULL;

    for (size_t i = 0; p != NULL && i < p->n_messages; i++)
        for (size_t k = 0; k < p->messages[i]->n_fields; k++)
            if (p->messages[i]->fields[k].type == PB_BYTES)
                return true;
    return false;
}

void pb_stored_json_mark(struct value *v, struct arena *a)
{
    struct value old = *v;
    struct value_iter it;

    if (!value_is_object(v) && !value_is_array(v)) {
        struct typed_token t = {.detail = BYTES_LIT(DETAIL)};

        if (value_force(&old, a, NULL) != 0 || old.type != VALUE_TEXT)
            return;
        t.decoded = old;
        t.written = v->type == VALUE_LAZY && !token_is_canonical(v) ? *v : VALUE_OF_MISSING;
        *v = token_typed(&t, a);
        return;
    }

    size_t n = value_count(v);
    struct value_object *o = arena_alloc(a, sizeof *o);
    *o = (struct value_object){0, arena_alloc(a, (n + 1) * sizeof *o->names),
                               arena_alloc(a, (n + 1) * sizeof *o->values)};
    value_iter_init(&it, &old, a);
    while (value_iter_token(&it, &o->names[o->n], &o->values[o->n], NULL) == 1)
        pb_stored_json_mark(&o->values[o->n++], a);
    *v = (struct value){.type = VALUE_OBJECT, .object = o};
    if (value_is_object(&old))
        return;

    struct value_array *list = arena_alloc(a, sizeof *list);
    *list = (struct value_array){o->n, o->values};
    *v = (struct value){.type = VALUE_ARRAY, .array = list};
}

bool pb_stored_json_is_marked(const struct value *v)
{
    return token_is_typed(v) && token_parts(v).kind == 0 &&
           bytes_eq_str(token_parts(v).detail, DETAIL);
}
