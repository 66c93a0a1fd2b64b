// SPDX-License-Identifier: Apache-2.0
//
// by: gives everything after it another key. One expression makes a scalar key, several a composite
// (an array; its bytes are a msgpack array). A part that is nil, or no scalar, is class `key`.
//
// The deletion of a row in motion has no fields to make a key of. Without one it goes on: later
// operators know under which key the row was (retraction_state.h).
#include "operators/support/cells.h"

static int part_check(const struct plan_field *f, const struct value *v, struct err *e)
{
    if (value_is_nil(v))
        return err_set(e, LEAT_EKEY, "the key %.*s is nil", BYTES_FMT(f->name));
    if (value_is_object(v) || value_is_array(v))
        return err_set(e, LEAT_EKEY,
                       "the key %.*s is %s: a key must be a string, a number or a boolean",
                       BYTES_FMT(f->name), value_type_name(v));
    return 0;
}

static int parts_eval(struct operator *o, struct event *ev, struct value *parts, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < o->node->by.n && rc == 0; i++) {
        const struct plan_field *f = &o->node->by.parts[i];

        rc = key_eval(o, &f->expr, ev, &parts[i], e);
        if (rc == 0)
            rc = part_check(f, &parts[i], e);
    }
    return rc;
}

static bool has_no_key(const struct operator *o, const struct event *ev, int rc)
{
    return o->node->on_changelog && value_is_nil(&ev->view.root) &&
           (rc == LEAT_EKEY || rc == LEAT_ETYPE || rc == LEAT_ELUA);
}

static int by_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    int n = o->node->by.n, rc;
    struct arena *a = run_arena(o->run);
    struct value *parts = arena_alloc(a, (size_t)n * sizeof(*parts));
    struct event out = *ev, before;

    (void)input;
    rc = parts_eval(o, event_or_old(o, ev, &before), parts, e);
    if (rc < 0 && !has_no_key(o, ev, rc))
        return rc;
    out.key = rc < 0 ? VALUE_OF_MISSING : parts[0];
    if (n > 1 && rc == 0) {
        struct value_array *array = arena_alloc(a, sizeof(*array));

        *array = (struct value_array){.n = (size_t)n, .items = parts};
        out.key = (struct value){.type = VALUE_ARRAY, .array = array};
    }
    out.key_raw = BYTES_NULL;
    return operator_emit(o, OUT_MAIN, &out, e);
}

static const struct operator_type operator_by = {
    .size = sizeof(struct operator),
    .process = by_process,
    .is_parallel = true,
};

// --- the word ---

static struct plan_types by_gives(struct plan *p, const struct plan_node *n)
{
    struct plan_types out = n->in;

    ASSERT(n->by.n > 0);
    out.key =
        n->by.n == 1 ? plan_expr_type(&n->by.parts[0].expr) : type_array(&p->arena, &type_any);
    return out;
}

static void by_says(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    explain_names(n->by.parts, n->by.n, out);
}

static void by_fields(struct declaring *d)
{
    const struct plan_node *n = d->node;

    if (n->by.n == 1 && plan_expr_is_key(&n->by.parts[0].expr))
        d->effects->of.key = KEY_KEPT;
    declare_cells(d, (struct field_use){.role = ROLE_KEY, .table = -1}, &type_any, n->by.parts,
                  n->by.n);
}

static const struct setting settings[] = {
    {SETTING_ARRAY("parts", EXPRS, struct plan_node, by.parts, by.n),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS | SETTING_SPREAD | SETTING_QUIET,
     .about = "The parts of the key: strings, numbers or booleans, never nil."},
    {0},
};

const struct word word_by = {
    .name = "by",
    .about = "Sets the key of the records (key by, group by). Downstream aggregates, joins and "
             "state use this key.",
    .example = ":by \"customer\" :aggregate { n = count() }",
    .settings = settings,
    .kind = NODE_BY,
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_IMMEDIATE | TRAIT_PASSES_ROWS,
               .row_effects = ROWS_REKEYED},
    .effects = {.key = KEY_REPLACED, .order = ORDER_IGNORED, .deletions = DELETIONS_KEPT},
    .fields = by_fields,
    .gives = by_gives,
    .explain = by_says,
    .runs = &operator_by,
};
