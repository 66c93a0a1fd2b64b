// SPDX-License-Identifier: Apache-2.0
//
// explode(list, "name"): one record for each element of a list. The record keeps its fields; the
// element stands under the name, in the place of a field that had it. A nil or empty list gives
// nothing (Lua's empty table may be either); anything but a list is class `type`.
#include "operators/operators.h"
#include "runtime/plan/plan_key_flow.h"

struct explode_settings {
    struct plan_expr list;
    struct bytes element; // the field that holds one element
};

static const struct explode_settings *settings_of(const struct plan_node *n)
{
    return n->settings;
}

// The record's members, with room for one more; *at is where the element goes.
static int copy_members(const struct value *root, struct bytes name, struct value_object *obj,
                        size_t *at, struct arena *a, struct err *e)
{
    size_t room = value_count(root) + 1;
    struct value_iter it;
    struct value v;
    int rc;

    obj->n = 0;
    obj->names = arena_alloc(a, room * sizeof(*obj->names));
    obj->values = arena_alloc(a, room * sizeof(*obj->values));
    *at = SIZE_MAX;
    value_iter_init(&it, root, a);
    while ((rc = value_iter_token(&it, &obj->names[obj->n], &v, e)) > 0) {
        if (!bytes_eq(obj->names[obj->n], name))
            obj->values[obj->n++] = v;
        else if (*at == SIZE_MAX)
            *at = obj->n++;
    }
    if (*at == SIZE_MAX)
        *at = obj->n++;
    obj->names[*at] = name;
    return rc;
}

// Readers may keep what they got until the record ends, so each element gets an object of its own.
static int emit_element(struct operator *o, struct event *ev, const struct value_object *like,
                        size_t at, struct value element, struct err *e)
{
    struct arena *a = run_arena(o->run);
    struct value_object *obj = arena_alloc(a, sizeof(*obj));
    struct event out;

    *obj = *like;
    obj->values = arena_alloc(a, like->n * sizeof(*obj->values));
    memcpy(obj->values, like->values, like->n * sizeof(*obj->values));
    obj->values[at] = element;
    out = event_with_value(ev, (struct value){.type = VALUE_OBJECT, .object = obj}, a);
    return operator_emit(o, OUT_MAIN, &out, e);
}

static int explode_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct arena *a = run_arena(o->run);
    struct value_object like;
    struct value_iter it;
    struct value list, v;
    struct bytes ignored;
    size_t at;
    int rc = operator_eval(o, &settings_of(o->node)->list, ev, &list, e);

    (void)input;
    if (rc < 0 || value_is_nil(&list))
        return rc;
    if (!value_is_array(&list) && (!value_is_object(&list) || value_count(&list) > 0))
        return err_set(e, LEAT_ETYPE, "explode expects a list, not %s", value_type_name(&list));
    rc = copy_members(&ev->view.root, settings_of(o->node)->element, &like, &at, a, e);
    value_iter_init(&it, &list, a);
    while (rc == 0 && (rc = value_iter_token(&it, &ignored, &v, e)) > 0)
        rc = emit_element(o, ev, &like, at, v, e);
    return rc;
}

static const struct operator_type operator_explode = {
    .size = sizeof(struct operator),
    .process = explode_process,
};

// --- the word ---

static struct plan_types explode_gives(struct plan *p, const struct plan_node *n)
{
    const struct type *list = plan_expr_type(&settings_of(n)->list);
    struct type_field element = {settings_of(n)->element,
                                 list->kind == TYPE_ARRAY ? list->element : &type_any};

    return plan_gives_fields(p, n, &element, 1);
}

static int explode_check_types(struct plan *p, const struct plan_node *n, struct err *e)
{
    const struct type *list = plan_expr_type(&settings_of(n)->list);

    if (!type_is_known(list) || list->kind == TYPE_ARRAY)
        return 0;
    return plan_reject(p, settings_of(n)->list.line, e, "in explode: expected a list, not %s",
                       type_kind_name(list->kind));
}

static void explode_says(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    buf_printf(out, " as %.*s", BYTES_FMT(settings_of(n)->element));
}

static void explode_shard(struct key_flow_step *s)
{
    key_flow_assign(s, settings_of(s->node)->element, NULL);
}

static void explode_fields(struct declaring *d)
{
    const struct explode_settings *s = settings_of(d->node);

    declare_write(d, (struct field_write){s->element, &s->list, false});
}

static const struct setting settings[] = {
    {SETTING("list", EXPR, struct explode_settings, list),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS,
     .about = "The list; nil or an empty list gives no record."},
    {SETTING("element", NAME, struct explode_settings, element),
     .flags = SETTING_ARGUMENT | SETTING_ALWAYS | SETTING_QUIET,
     .about = "The field that holds the element; without it, the list's own field.",
     .example = ":explode(\"items\", \"item\") :select { \"id\", \"item.sku\" }"},
    {0},
};

const struct word word_explode = {
    .name = "explode",
    .about = "Emits one record for each element of a list. Each keeps the other fields.",
    .example = ":explode \"items\" :select { \"id\", \"items.sku\" }",
    .settings = settings,
    .size = sizeof(struct explode_settings),
    .traits = {.flags = TRAIT_KEEPS_FIELDS | TRAIT_STATELESS | TRAIT_IMMEDIATE | TRAIT_PASSES_ROWS,
               .row_effects = ROWS_FILTERED | ROWS_REBUILT | ROWS_REKEYED},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_FILTERED},
    .fields = explode_fields,
    .gives = explode_gives,
    .check_types = explode_check_types,
    .explain = explode_says,
    .shard = explode_shard,
    .runs = &operator_explode,
};
