// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/plan_field_destinations.h"

#include "runtime/expr/operand_fields.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/plan_passes.h"

struct search {
    struct plan *plan;
    const struct plan_node *node; // the node that is being searched
    const struct plan_expr *expr; // the expression that is being searched
    enum type_kind kind;
    bool nested;
    const struct name_list **fields; // for each node
    struct arena scratch;
};

// A function may compute a time from a field that is none, so that counts only under one name.
static void note(struct search *s, const struct lineage_origin *x, struct bytes destination)
{
    for (; x != NULL; x = x->next) {
        struct bytes name = bytes_is_null(x->leaf) ? x->field : x->leaf;

        if (x->node->kind == NODE_SOURCE && !x->is_scaled &&
            (s->nested || bytes_is_null(x->leaf)) &&
            (!x->is_lua_computed || bytes_eq(name, destination)))
            name_list_add(&s->fields[x->node - s->plan->nodes], name, &s->plan->arena);
    }
}

// Follows the parts of the type `t` that are of the wanted kind. `leaf` names the current one.
static void follow_typed(struct search *s, const struct field_use *use, const struct type *t,
                         struct bytes leaf)
{
    struct lineage_origin wanted = {.field = use->name, .leaf = leaf};

    if (t == NULL)
        return;
    if (t->kind == s->kind)
        note(s, lineage_to_sources(s->plan, s->node, use->expr, wanted, &s->scratch),
             bytes_is_null(leaf) ? use->name : leaf);
    if (t->kind == TYPE_ARRAY)
        follow_typed(s, use, t->element, leaf);
    for (size_t i = 0; i < t->n_fields; i++)
        follow_typed(s, use, t->fields[i].type, t->fields[i].name);
}

// Follows the paths of the current expression that end in this name.
static void follow_argument(void *arg, struct bytes name)
{
    struct search *s = arg;
    const struct expr *x = s->expr->compiled;

    for (int i = 0; i < expr_paths(x); i++) {
        struct bytes path = expr_path(x, i);
        struct lineage_origin wanted = {.field = expr_field(x, i)};
        const uint8_t *dot = memrchr(path.p, '.', path.n);

        if (dot != NULL && !bytes_eq(wanted.field, name))
            wanted.leaf = bytes_of(dot + 1, path.n - (size_t)(dot + 1 - path.p));
        if (bytes_eq(bytes_is_null(wanted.leaf) ? wanted.field : wanted.leaf, name))
            note(s, lineage_to_sources(s->plan, s->node, NULL, wanted, &s->scratch), name);
    }
}

// The functions of times are those that take a time zone.
static int follow_calls(void *arg, struct plan_expr *x)
{
    struct search *s = arg;

    if (x->compiled == NULL)
        return 0;
    s->expr = x;
    if (s->kind == TYPE_DECIMAL)
        expr_first_arguments(x->compiled, "dec", follow_argument, s);
    for (int i = 0; s->kind == TYPE_TIME && expr_function(i) != NULL; i++)
        if (expr_function_zone(i) >= 0)
            expr_first_arguments(x->compiled, expr_function(i), follow_argument, s);
    return 0;
}

// Follows the columns that the node's functions store.
static void follow_table(struct search *s, int table)
{
    const struct plan_table *t = &s->plan->tables[table];
    const struct type *row = t->select == NULL ? plan_row_type(s->plan, table) : NULL;

    for (size_t i = 0; row != NULL && i < row->n_fields; i++)
        if (row->fields[i].type->kind == s->kind)
            note(s, lineage_of_stored(s->plan, s->node, table, row->fields[i].name, &s->scratch),
                 row->fields[i].name);
}

static void follow_inline_schema(struct search *s, const struct plan_schema *schema)
{
    for (size_t i = 0;
         schema->subject == NULL && schema->type != NULL && i < schema->type->n_fields; i++)
        follow_typed(s, &(struct field_use){.name = schema->type->fields[i].name},
                     schema->type->fields[i].type, BYTES_NULL);
}

static void search_node(struct search *s, struct plan_node *n)
{
    s->node = n;
    if (n->kind == NODE_SOURCE && s->kind != TYPE_BYTES)
        follow_inline_schema(s, &n->source.schema);
    for (size_t i = 0; i < n->effects->n_uses; i++) {
        const struct field_use *use = &n->effects->uses[i];
        bool is_declared = use->table < 0 || !s->plan->tables[use->table].generated;

        // A schema's bytes take a string as it is.
        if (is_declared && (s->kind != TYPE_BYTES || use->role != ROLE_OUTPUT_FIELD))
            follow_typed(s, use, use->type, BYTES_NULL);
    }
    if (s->kind != TYPE_BYTES)
        (void)plan_node_exprs(n, follow_calls, s);
    for (int t = 0; t < s->plan->n_tables; t++)
        if (plan_node_uses(n, t, TABLE_FN_WRITE | TABLE_FN_UNKNOWN))
            follow_table(s, t);
}

const struct name_list **plan_fields_used_as(struct plan *p, enum type_kind kind, bool nested)
{
    struct search s = {.plan = p, .kind = kind, .nested = nested};

    s.fields = arena_zalloc(&p->arena, (size_t)p->n_nodes * sizeof(const struct name_list *));
    for (int i = 0; i < p->n_nodes; i++)
        search_node(&s, &p->nodes[i]);
    arena_deinit(&s.scratch);
    return s.fields;
}
