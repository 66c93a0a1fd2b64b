// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/effects/expected_fields.h"

#include "runtime/expr/operand_fields.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/operator_definition.h"

enum { TYPE_DEPTH_MAX = 4 };

struct optional_name {
    struct bytes name;
    struct optional_name *next;
};

struct field_search {
    const struct plan *plan;
    struct arena *arena;
    struct expected_field *found;
    struct optional_name *optional;
    // What is being searched:
    struct plan_node *node;
    const struct plan_case *in_case;
    bool is_optional; // the expression's result is tested, here or downstream
    bool is_counted;  // it is the argument of `count`, which counts the records that have it
    bool has_body;    // the node's first function has been searched
};

// --- optional names ---

static bool is_optional_name(const struct field_search *s, struct bytes name)
{
    for (const struct optional_name *x = s->optional; x != NULL; x = x->next)
        if (bytes_eq(x->name, name))
            return true;
    return false;
}

static void add_optional_name(struct field_search *s, struct bytes name)
{
    if (bytes_is_null(name) || is_optional_name(s, name))
        return;

    struct optional_name *x = arena_alloc(s->arena, sizeof *x);
    *x = (struct optional_name){name, s->optional};
    s->optional = x;
}

static void add_optional_names(struct field_search *s, const struct name_set *names)
{
    for (size_t i = 0; i < names->n; i++)
        add_optional_name(s, names->names[i]);
}

static void find_optional_in_function(void *arg, const struct fn_facts *facts)
{
    for (const struct fn_move *m = facts->moves; m < facts->moves + facts->n_moves; m++)
        if (m->kind == MOVE_FIELD && !bytes_is_null(m->to) && is_optional_name(arg, m->to))
            add_optional_name(arg, m->from);
    add_optional_names(arg, &facts->fields_optional);
}

// --- reads ---

static bool is_same_read(const struct expected_field *a, const struct expected_field *b)
{
    if (a->node != b->node || a->in_case != b->in_case || a->n_parent != b->n_parent ||
        !bytes_eq(a->name, b->name))
        return false;
    for (size_t i = 0; i < a->n_parent; i++)
        if (!bytes_eq(a->parent[i].name, b->parent[i].name))
            return false;
    return true;
}

static void add_read(struct field_search *s, struct expected_field read)
{
    read.node = s->node;
    read.in_case = s->in_case;
    read.is_conditional = read.is_conditional || s->is_counted;
    for (struct expected_field *x = s->found; x != NULL && x->node == s->node; x = x->next) {
        if (is_same_read(x, &read)) {
            x->is_conditional = x->is_conditional && read.is_conditional;
            return;
        }
    }
    read.next = s->found;
    s->found = arena_alloc(s->arena, sizeof read);
    *s->found = read;
}

static void add_path(void *arg, const struct path_step *steps, size_t n, enum path_use use)
{
    for (size_t i = 0; i < n; i++) {
        if (use == PATH_OPTIONAL)
            add_optional_name(arg, steps[i].name);
        else if (!bytes_is_null(steps[i].name))
            add_read(arg, (struct expected_field){.parent = steps,
                                                  .n_parent = i,
                                                  .name = steps[i].name,
                                                  .is_conditional = use == PATH_CONDITIONAL});
    }
}

static void search_function(struct field_search *s, struct fn *f)
{
    const struct fn_facts *facts = fn_facts(f);

    if (s->is_optional)
        add_optional_names(s, &facts->fields_returned);
    for (const struct fn_read *r = facts->reads; r < facts->reads + facts->n_reads; r++) {
        struct path_step *parent = arena_alloc(s->arena, sizeof *parent);
        bool is_nested = !bytes_is_null(r->within);

        *parent = (struct path_step){.name = r->within};
        add_read(s, (struct expected_field){.parent = parent,
                                            .n_parent = is_nested,
                                            .name = r->name,
                                            .is_at_any_depth = is_nested,
                                            .is_conditional = r->is_conditional});
    }
}

static bool is_count_argument(const struct plan_node *n, const struct plan_expr *x)
{
    for (int i = 0; n->kind == NODE_AGGREGATE && i < n->aggregate.n; i++)
        if (x == &n->aggregate.aggs[i].arg)
            return strcmp(n->aggregate.aggs[i].function->name, "count") == 0;
    return false;
}

static int search_expr(void *arg, struct plan_expr *x)
{
    struct field_search *s = arg;
    const struct node_effects *effects = s->node->effects;
    const char *word = plan_node_word(s->node);

    s->is_optional = strcmp(word, "where") == 0 || strcmp(word, "split") == 0;
    s->is_counted = is_count_argument(s->node, x);
    for (const struct field_write *w = effects->writes; w < effects->writes + effects->n_writes;
         w++)
        if (w->expr == x && w->is_value && is_optional_name(s, w->name))
            s->is_optional = true;
    if (x->compiled != NULL)
        expr_path_uses(x->compiled, s->is_optional, add_path, s);
    else if (x->fn != NULL)
        search_function(s, x->fn);
    s->is_optional = s->is_counted = false;
    return 0;
}

// Only a node's first function gets the record. The others get a timer's name or a state.
static void search_body(void *arg, struct fn *f)
{
    struct field_search *s = arg;

    if (!s->has_body)
        search_function(s, f);
    s->has_body = true;
}

static void search_cases(struct field_search *s, struct plan_node *n)
{
    (void)search_expr(s, &n->match.on);
    for (struct plan_case *c = n->match.cases; c < n->match.cases + n->match.n; c++) {
        s->in_case = c;
        if (c->fn != NULL)
            search_function(s, c->fn);
        for (struct plan_action *a = c->actions; a < c->actions + c->n_actions; a++) {
            for (int i = 0; i < a->n_key; i++)
                (void)search_expr(s, &a->key[i].expr);
            for (int i = 0; i < a->n_cells; i++)
                (void)search_expr(s, &a->cells[i].expr);
        }
    }
    s->in_case = NULL;
}

static void search_node(struct field_search *s, struct plan_node *n)
{
    s->node = n;
    s->has_body = false;
    fn_facts_of_node(n, find_optional_in_function, s);
    if (n->kind == NODE_MATCH) {
        search_cases(s, n);
    } else if (plan_node_entity(n) == NULL && n - s->plan->nodes != plan_commands_node(s->plan)) {
        // The functions of entities get declared parameters and events, and not the record.
        (void)plan_node_exprs(n, search_expr, s);
        plan_node_fns(n, search_body, s);
    }
}

// --- fields that cannot be misspelt ---

static bool type_has_name(const struct type *t, struct bytes name, int depth)
{
    if (t == NULL || depth < 0)
        return false;
    for (size_t i = 0; i < t->n_fields; i++)
        if (bytes_eq(t->fields[i].name, name) || type_has_name(t->fields[i].type, name, depth - 1))
            return true;
    return type_has_name(t->element, name, depth - 1);
}

static bool is_declared(const struct expected_field *x)
{
    const struct type *t = x->node->n_inputs == 0 ? x->node->source.schema.type : x->node->in.value;

    for (size_t i = 0; i < x->n_parent && t != NULL; i++) {
        if (bytes_is_null(x->parent[i].name))
            t = t->element;
        else
            t = t->kind == TYPE_OBJECT ? type_member(t, x->parent[i].name) : NULL;
    }
    return type_has_name(t, x->name, x->is_at_any_depth ? TYPE_DEPTH_MAX : 0);
}

struct assignment_search {
    struct bytes name;
    bool is_found;
};

static void find_assignment(void *arg, const struct fn_facts *facts)
{
    struct assignment_search *s = arg;

    for (size_t i = 0; i < facts->n_moves; i++)
        s->is_found = s->is_found || bytes_eq(facts->moves[i].to, s->name);
}

static bool is_computed_upstream(const struct field_search *s, const struct expected_field *x)
{
    struct assignment_search search = {.name = x->name};
    int last = (int)(x->node - s->plan->nodes);
    bool *is_upstream = arena_zalloc(s->arena, (size_t)last + 1);

    for (int i = last; i >= 0 && !search.is_found; i--) {
        struct plan_node *n = &s->plan->nodes[i];

        for (int k = 0; k < n->n_inputs && (i == last || is_upstream[i]); k++)
            is_upstream[n->inputs[k].node] = true;
        if (!is_upstream[i])
            continue;
        search.is_found = plan_node_write(n, x->name) != NULL;
        if (!plan_node_has(n, TRAIT_SAME_VALUE))
            fn_facts_of_node(n, find_assignment, &search);
    }
    return search.is_found;
}

static bool is_postgres_column(const struct field_search *s, const struct expected_field *x)
{
    const struct lineage_origin *o =
        x->n_parent == 0 ? lineage_of_field(s->plan, x->node, x->name, s->arena) : NULL;

    for (; o != NULL; o = o->next)
        if (o->node->kind == NODE_SOURCE && o->node->source.postgres.address != NULL &&
            o->node->source.outbox.table == NULL && bytes_eq(o->field, x->name))
            return true;
    return false;
}

const struct expected_field *expected_fields(const struct plan *p, struct arena *a)
{
    struct field_search s = {.plan = p, .arena = a};

    for (int i = p->n_nodes - 1; i >= 0; i--) // a test downstream makes a copied field optional
        search_node(&s, &p->nodes[i]);
    for (struct expected_field **link = &s.found; *link != NULL;) {
        const struct expected_field *x = *link;

        if (is_optional_name(&s, x->name) || is_declared(x) || is_computed_upstream(&s, x) ||
            is_postgres_column(&s, x))
            *link = x->next;
        else
            link = &(*link)->next;
    }
    return s.found;
}
