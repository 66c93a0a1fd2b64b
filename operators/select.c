// SPDX-License-Identifier: Apache-2.0
//
// select and set: both build an object from expressions. select starts from nothing, set from the
// value's own members, in their order; a field that exists is replaced in its place, a new one goes
// to the end. A field that is only moved stays as it came, null included. Any other nil is cleared
// (record/cleared_fields.h), and so left out of what is published. In set, `name = null` removes a
// field.
//
// The plan has the fields in writing order already (positional ones first, then named, sorted).
// What has no value has none after them either: a deletion stays one, unless an expression makes a
// record of the row before, $old. (In a stream that is neither a changelog nor changes of rows any
// of the record's own data will do for select: $key, $time. Without RULE_SET_TOMBSTONES it does for
// set too.)
#include "operators/support/cells.h"
#include "operators/support/object_builder.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_key_flow.h"

struct select_settings {
    struct plan_field *fields; // the fields in the order in which they are written out
    int n;
};

static const struct select_settings *settings_of(const struct plan_node *n)
{
    return n->settings;
}

struct select {
    struct operator op;
    bool reads_old;
    bool fills_tombstones; // in a stream that is neither a changelog nor changes of rows
    bool omits_nil; // the job lacks RULE_NULLS
};

static int select_open(struct operator *o, struct err *e)
{
    struct select *s = (struct select *)o;
    bool may_fill = !plan_node_has(o->node, TRAIT_KEEPS_FIELDS) ||
                    !plan_follows(run_plan(o->run), RULE_SET_TOMBSTONES);

    (void)e;
    s->omits_nil = !plan_follows(run_plan(o->run), RULE_NULLS);
    for (int i = 0; i < settings_of(o->node)->n; i++) {
        const struct expr *x = settings_of(o->node)->fields[i].expr.compiled;

        s->reads_old = s->reads_old || (x != NULL && expr_reads_old(x));
        s->fills_tombstones = s->fills_tombstones || (may_fill && x != NULL && expr_reads_meta(x));
    }
    return 0;
}

static bool stays_deleted(const struct operator *o, const struct event *ev)
{
    const struct select *s = (const struct select *)o;

    bool of_rows = o->node->on_changelog || ev->old != NULL;

    return value_is_nil(&ev->view.root) && !(of_rows ? s->reads_old : s->fills_tombstones);
}

static bool removes(const struct operator *o, const struct plan_expr *x)
{
    return x->compiled == NULL && x->fn == NULL && plan_node_has(o->node, TRAIT_KEEPS_FIELDS);
}

// Most fields are only moved, and need no evaluation unless they are nil or cannot be read.
static inline int select_field(struct operator *o, const struct plan_field *f, struct event *ev,
                               struct value *v, struct err *e)
{
    int slot = f->expr.compiled != NULL ? expr_token_slot(f->expr.compiled) : -1;

    if (slot >= 0 && view_slot_token(&ev->view, slot, v, NULL) == 0 && !value_is_nil(v) &&
        !value_is_fault(v))
        return 0;

    int rc = field_eval(o, &f->expr, ev, v, e);
    if (rc < 0)
        return cells_blame(e, rc, f->name);
    if (value_is_nil(v) && (((struct select *)o)->omits_nil || removes(o, &f->expr)))
        *v = VALUE_OF_MISSING;
    return 0;
}

// The names are distinct, because the loader refuses duplicates.
static int select_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    const struct select_settings *x = settings_of(o->node);

    (void)input;
    if (stays_deleted(o, ev))
        return operator_emit(o, OUT_MAIN, ev, e);

    struct value_object *obj = object_builder_new((size_t)x->n, run_arena(o->run));
    for (int i = 0; i < x->n; i++) {
        int rc = select_field(o, &x->fields[i], ev, &obj->values[i], e);

        if (rc < 0)
            return rc;
        obj->names[i] = x->fields[i].name;
    }
    obj->n = (size_t)x->n;
    return object_builder_emit(o, ev, obj, e);
}

static int set_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    const struct value *root = &ev->view.root;
    struct value_object *obj;
    int rc;

    (void)input;
    if (stays_deleted(o, ev))
        return operator_emit(o, OUT_MAIN, ev, e);
    rc = object_builder_copy(root, (size_t)settings_of(o->node)->n, run_arena(o->run), &obj, e);
    for (int i = 0; rc >= 0 && i < settings_of(o->node)->n; i++) {
        const struct plan_field *f = &settings_of(o->node)->fields[i];
        struct value v;

        rc = select_field(o, f, ev, &v, e);
        if (rc == 0)
            object_builder_put(obj, f->name, v);
    }
    return rc < 0 ? rc : object_builder_emit(o, ev, obj, e);
}

static const struct operator_type operator_select = {
    .size = sizeof(struct select),
    .open = select_open,
    .process = select_process,
    .is_parallel = true,
};

static const struct operator_type operator_set = {
    .size = sizeof(struct select),
    .open = select_open,
    .process = set_process,
    .is_parallel = true,
};

// --- the words ---

static struct plan_types select_gives(struct plan *p, const struct plan_node *n)
{
    return plan_gives_value(n, plan_fields_type(p, settings_of(n)->fields, settings_of(n)->n));
}

static struct plan_types set_gives(struct plan *p, const struct plan_node *n)
{
    const struct type *set = plan_fields_type(p, settings_of(n)->fields, settings_of(n)->n);

    return plan_gives_fields(p, n, set->fields, set->n_fields);
}

static void select_shard(struct key_flow_step *s)
{
    const struct select_settings *x = settings_of(s->node);

    for (int i = 0; i < x->n; i++)
        key_flow_assign(s, x->fields[i].name, &x->fields[i].expr);
}

static void assigned_fields(struct declaring *d)
{
    const struct select_settings *x = settings_of(d->node);

    for (int i = 0; i < x->n; i++)
        declare_write(d, (struct field_write){x->fields[i].name, &x->fields[i].expr, true});
}

static const struct setting settings[] = {
    {SETTING_ARRAY("fields", FIELDS, struct select_settings, fields, n),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS,
     .about = "Paths, named after their last component, and `name = expression`; a field that is "
              "null stays null, and any other nil is omitted."},
    {0},
};

const struct word word_select = {
    .name = "select",
    .about = "Builds a record with only these fields (projection).",
    .example = ":select { \"id\", doubled = \"amount * 2\" }",
    .settings = settings,
    .size = sizeof(struct select_settings),
    .traits = {.flags = TRAIT_SAME_CHANGE | TRAIT_STATELESS | TRAIT_IMMEDIATE | TRAIT_PASSES_ROWS,
               .rules = RULE_BIT(RULE_NULLS)},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_KEPT},
    .fields = assigned_fields,
    .gives = select_gives,
    .shard = select_shard,
    .runs = &operator_select,
};

const struct word word_set = {
    .name = "set",
    .about = "Adds or replaces fields and keeps the others.",
    .example = ":set { large = \"amount > 20\", items = null }",
    .settings = settings,
    .size = sizeof(struct select_settings),
    .traits = {.flags = TRAIT_KEEPS_FIELDS | TRAIT_SAME_CHANGE | TRAIT_STATELESS | TRAIT_IMMEDIATE |
                        TRAIT_PASSES_ROWS,
               .rules = RULE_BIT(RULE_NULLS) | RULE_BIT(RULE_SET_TOMBSTONES)},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_KEPT},
    .fields = assigned_fields,
    .gives = set_gives,
    .shard = select_shard,
    .runs = &operator_set,
};

const struct plan_field *select_fields(const struct plan_node *node, int *n)
{
    *n = node->word == &word_select ? settings_of(node)->n : 0;
    return *n > 0 ? settings_of(node)->fields : NULL;
}
