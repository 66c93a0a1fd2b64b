// SPDX-License-Identifier: Apache-2.0
#include "operators/support/unfilled_columns.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/lookalike.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/record/cleared_fields.h"

enum { RECORDS_WATCHED = 1000 };

// Returns whether the record's type has the field, or a part of the key stands in for it.
static bool is_known(const struct plan_node *n, struct bytes name)
{
    for (int i = 0; i < n->n_key_names; i++)
        if (bytes_eq_str(name, n->key_names[i]))
            return true;
    return n->in.value != NULL && n->in.value->kind == TYPE_OBJECT &&
           type_field(n->in.value, name) != NULL;
}

void unfilled_columns_open(struct unfilled_columns *u, const struct operator *o, const char *table,
                           bool needs_lookalike)
{
    const struct node_effects *x = o->node->effects;

    *u = (struct unfilled_columns){.table = table, .needs_lookalike = needs_lookalike};
    u->names = heap_zalloc((x->n_uses + 1) * sizeof *u->names);
    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++)
        if (use->role == ROLE_COLUMN && use->expr == NULL && !is_known(o->node, use->name))
            u->names[u->n++] = use->name;
}

static bool is_column(const struct plan_node *n, struct bytes name)
{
    for (size_t i = 0; i < n->effects->n_uses; i++)
        if (bytes_eq(n->effects->uses[i].name, name))
            return true;
    return false;
}

// Returns a field of the record that has no column, and is named like `column`; or BYTES_NULL.
static struct bytes lookalike(const struct operator *o, struct event *ev, struct bytes column)
{
    struct value_iter it;
    struct value v;
    struct bytes name;

    value_iter_init(&it, &ev->view.root, run_arena(o->run));
    while (value_iter_token(&it, &name, &v, NULL) == 1)
        if (name_looks_like(column, name) && !is_column(o->node, name))
            return name;
    return BYTES_NULL;
}

// Warns of one column, preferably one with a lookalike, and stops watching the others.
static void warn(struct unfilled_columns *u, const struct operator *o, struct event *ev)
{
    struct bytes field = BYTES_NULL;
    const char *hint = "";

    for (int i = 0; i < u->n && bytes_is_null(field); i++) {
        field = lookalike(o, ev, u->names[i]);
        if (!bytes_is_null(field))
            u->names[0] = u->names[i];
    }
    u->n = !bytes_is_null(field) || !u->needs_lookalike;
    if (u->n == 0)
        return;
    if (!bytes_is_null(field))
        hint = arena_printf(run_arena(o->run), " (did you mean '%.*s'?)", BYTES_FMT(field));
    condition_set(&u->warning, CODE("column-never-filled"), o->node->line,
                  "none of %d records has filled the column %.*s of %s, since they have "
                  "no such field%s. Rename the column, or compute the field with :set",
                  RECORDS_WATCHED, BYTES_FMT(u->names[0]), u->table, hint);
}

void unfilled_columns_note(struct unfilled_columns *u, const struct operator *o, struct event *ev)
{
    if (!value_is_object(&ev->view.root))
        return;
    for (int i = u->n - 1; i >= 0; i--) {
        struct value v;

        if (view_member_token(&ev->view, u->names[i], &v, NULL) != 0 || v.type != VALUE_MISSING ||
            value_is_cleared(&v))
            u->names[i] = u->names[--u->n];
    }
    if (u->n == 0)
        u->warning.kind = NULL;
    else if (u->warning.kind == NULL && ++u->n_records == RECORDS_WATCHED)
        warn(u, o, ev);
}

void unfilled_columns_close(struct unfilled_columns *u)
{
    heap_free(u->names);
}
