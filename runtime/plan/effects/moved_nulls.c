// SPDX-License-Identifier: Apache-2.0
//
// The walk follows a field through the nodes that keep it, or copy it or an object around it.
// A nested field may also travel in lists, aggregates and state. So the search for a default takes
// any field downstream that has its last name for that field.
#include "runtime/plan/effects/moved_nulls.h"

#include "runtime/expr/expr.h"
#include "runtime/expr/operand_fields.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/plan_columns.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_schema_subjects.h"

enum { STEPS_MAX = 10000 };

struct walk {
    struct plan *plan;
    struct arena arena;
    struct null_fate fate;
    struct null_default fallback;
    bool is_stored, is_refused;
    bool is_zeroed;      // an output writes the null as zero, and logs that if it is restored
    bool has_other_sink; // one that is neither a topic nor has a schema, and may refuse the null
    bool seeks_default;
    bool is_absent; // the field is not null but absent, and so is all that is inside it
    int steps;
};

struct place {
    struct walk *walk;
    struct plan_node *node;
    struct bytes field; // a path such as a.b; BYTES_NULL: any field
};

static void follow_output(struct place at);
static void follow_name(struct place at);

static void reach_column(struct walk *w, int table, struct bytes column, bool keeps_old)
{
    const struct plan_table *t = &w->plan->tables[table];

    if (t->body == NULL || t->row == NULL || type_field(t->row, column) == NULL ||
        plan_column_is_key(t, column) || plan_column_is_required(t, column)) {
        w->is_refused = true;
        return;
    }
    w->is_stored = true;
    if (keeps_old && w->fate.table == NULL)
        w->fate = (struct null_fate){.table = t->name, .column = column};
}

// Returns whether `path` is the field, or an object that contains it.
static bool contains(struct bytes path, struct bytes field)
{
    return path.n > 0 && field.n >= path.n && memcmp(field.p, path.p, path.n) == 0 &&
           (field.n == path.n || field.p[path.n] == '.');
}

// Returns whether the path `from` brings the field along, and moves `at` to its place in `to`.
static bool move_field(struct place *at, struct bytes from, struct bytes to)
{
    if (at->walk->is_absent && contains(at->field, from))
        at->field = from;
    if (bytes_is_null(from) || (!bytes_is_null(at->field) && !contains(from, at->field)))
        return false;
    if (at->field.n > from.n && !bytes_is_null(to))
        to = bytes_str(arena_printf(&at->walk->arena, "%.*s%.*s", BYTES_FMT(to),
                                    (int)(at->field.n - from.n), at->field.p + from.n));
    at->field = to;
    return true;
}

static void follow_outlet(struct place at, const struct fn_null_move *m)
{
    int table = m->table != NULL ? plan_table_find(at.walk->plan, m->table) : -1;
    const struct type *row = table >= 0 ? at.walk->plan->tables[table].row : NULL;

    if (m->table == NULL && m->outlet <= OUTLET_EMIT)
        follow_output(at);
    else if (table >= 0 && !bytes_is_null(at.field))
        reach_column(at.walk, table, at.field, m->outlet != OUTLET_INSERT);
    for (size_t i = 0; row != NULL && bytes_is_null(at.field) && i < row->n_fields; i++)
        reach_column(at.walk, table, row->fields[i].name, m->outlet != OUTLET_INSERT);
}

// Returns whether the function reads an absent field, and so presumably handles that case.
static bool handles_absence(const struct place *at, struct fn *f)
{
    const struct name_set *read = &fn_facts(f)->fields_read;

    for (size_t i = 0; at->walk->is_absent && i < read->n; i++)
        if (contains(read->names[i], at->field))
            return true;
    return false;
}

static void follow_function(void *arg, struct fn *f)
{
    const struct place *input = arg;
    const struct fn_facts *facts = fn_facts(f);

    for (size_t i = 0; i < facts->n_null_moves; i++) {
        const struct fn_null_move *m = &facts->null_moves[i];
        struct place at = *input;
        struct bytes from = m->n_path > 0 ? m->path[0] : BYTES_NULL;

        for (size_t k = 1; k < m->n_path; k++)
            from = bytes_str(
                arena_printf(&at.walk->arena, "%.*s.%.*s", BYTES_FMT(from), BYTES_FMT(m->path[k])));
        if ((m->table == NULL || at.field.n <= from.n) && move_field(&at, from, m->to))
            follow_outlet(at, m);
    }
    if (!fact_may(facts->forwards_record) || handles_absence(input, f))
        return;
    follow_output(*input);
    if (input->walk->seeks_default && !input->walk->is_absent)
        follow_name(*input); // the record may be a field of the result
}

// Returns the path that the expression consists of, or BYTES_NULL.
static struct bytes copied_path(const struct plan_expr *x)
{
    if (x == NULL || x->compiled == NULL || !expr_is_field(x->compiled) ||
        expr_paths(x->compiled) != 1)
        return BYTES_NULL;
    return expr_path(x->compiled, 0);
}

// Outside an Avro record, a field of any type may be nullable without declaring it.
bool field_default_replaces_null(const struct field_tree *field)
{
    return !bytes_is_null(field->name) && !bytes_is_null(field->fallback) &&
           !bytes_eq_str(field->fallback, "null") &&
           (field->type->optional ||
            (field->type->kind == TYPE_ANY && bytes_is_null(field->record)));
}

// An unset proto2 field with a default differs from that default.
static bool default_replaces_absence(const struct field_tree *f)
{
    if (f->number != 0)
        return f->lacks_presence;
    return !bytes_is_null(f->fallback) && !bytes_eq_str(f->fallback, "null");
}

static void reach_field(struct place at, const struct field_tree *f)
{
    at.walk->is_zeroed |= f->lacks_presence;
    if (at.walk->is_absent ? default_replaces_absence(f) : field_default_replaces_null(f))
        at.walk->fallback = (struct null_default){at.node, f};
}

static const struct field_tree *output_fields(const struct plan_node *n)
{
    static const struct field_tree none;
    const struct plan_schema *s = plan_node_schema(n, 0);

    return s != NULL && s->subject != NULL && s->subject->schema != NULL ? &s->subject->schema->tree
                                                                         : &none;
}

static void reach_schema(struct place at, const struct field_tree *o, struct bytes path)
{
    for (size_t i = 0; i < o->n_fields; i++) {
        const struct field_tree *f = &o->fields[i];

        if (!contains(f->name, path))
            continue;
        if (path.n > f->name.n)
            reach_schema(at, f, bytes_of(path.p + f->name.n + 1, path.n - f->name.n - 1));
        else
            reach_field(at, f);
    }
}

static void reach_name(struct place at, const struct field_tree *o)
{
    for (size_t i = 0; i < o->n_fields; i++) {
        if (bytes_is_null(at.field) || bytes_eq(o->fields[i].name, at.field))
            reach_field(at, &o->fields[i]);
        reach_name(at, &o->fields[i]);
    }
}

static struct bytes last_name(struct bytes path)
{
    const uint8_t *dot = path.n > 0 ? memrchr(path.p, '.', path.n) : NULL;

    return dot != NULL ? bytes_of(dot + 1, path.n - (size_t)(dot + 1 - path.p)) : path;
}

// Every node with a function is an input of a table's changes, whether or not it writes the table.
static enum search_step step_to_values(const struct plan *p, struct plan_edge edge, void *from)
{
    if (edge.to->kind == NODE_CHANGES && edge.to->changes.table >= 0 &&
        !plan_node_feeds(p, edge.from, edge.to->changes.table))
        return SEARCH_SKIP;
    return edge.from == from ? SEARCH_FOUND : SEARCH_CONTINUE;
}

bool plan_values_reach(const struct plan *p, const struct plan_node *from,
                       const struct plan_node *to)
{
    return from == to || (from < to && plan_search_upstream(p, to, step_to_values,
                                                            &p->nodes[from - p->nodes]) != NULL);
}

// Follows a field that is at an unknown depth of the node's output.
static void follow_name(struct place at)
{
    struct plan *p = at.walk->plan;
    struct bytes name = last_name(at.field);
    int from = (int)(at.node - p->nodes);

    for (int i = from + 1; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];

        if (!plan_values_reach(p, at.node, n) || at.walk->steps++ >= STEPS_MAX)
            continue;
        reach_name((struct place){at.walk, n, name}, output_fields(n));
        for (size_t k = 0; k < n->effects->n_writes; k++) {
            const struct field_write *f = &n->effects->writes[k];
            struct bytes path = copied_path(f->expr);

            if (f->is_value && path.n > name.n && bytes_eq(last_name(path), name))
                follow_output((struct place){at.walk, n, f->name});
        }
    }
}

static bool is_record(const struct plan_expr *x)
{
    return x != NULL && x->compiled != NULL && expr_names_meta(x->compiled, "$value");
}

// Follows the field into the objects that an aggregate builds, as `top` does.
static void follow_objects(struct place at, const struct plan_aggregate *a)
{
    for (int i = 0; i < a->n_fields; i++) {
        const struct plan_field *f = &a->fields[i];

        if (is_record(&f->expr))
            follow_name(at);
        else if (f->expr.compiled != NULL && expr_needs_field(f->expr.compiled, at.field))
            follow_name((struct place){at.walk, at.node, f->name});
    }
}

struct branch {
    struct place at;
    bool truth; // of the condition, for the records that take the branch
};

static int excludes_absence(void *arg, struct plan_expr *x)
{
    const struct branch *b = arg;

    if (x->fn != NULL)
        return name_set_has(b->truth ? &fn_facts(x->fn)->true_needs : &fn_facts(x->fn)->false_needs,
                            b->at.field);
    return x->compiled != NULL && !expr_may_be_without(x->compiled, b->truth, b->at.field);
}

// Returns whether the node is a filter that gives the port no record without the field.
static bool is_filtered(struct place at, enum plan_port port)
{
    return at.walk->is_absent && plan_node_has(at.node, TRAIT_SAME_VALUE) &&
           (at.node->word->traits.row_effects & ROWS_FILTERED) &&
           plan_node_exprs(at.node, excludes_absence, &(struct branch){at, port != OUT_REST}) != 0;
}

// Returns whether the write is nil because the field is absent.
static bool computes_absence(struct place at, const struct field_write *f)
{
    return at.walk->is_absent && f->is_value && f->expr->compiled != NULL &&
           expr_needs_field(f->expr->compiled, at.field);
}

static void follow_input(struct place at)
{
    const struct node_effects *x = at.node->effects;
    bool is_replaced = false, aggregates = at.node->kind == NODE_AGGREGATE;

    reach_schema(at, output_fields(at.node), at.field);
    at.walk->has_other_sink |= plan_node_has(at.node, TRAIT_SINK) && at.node->kind != NODE_TO &&
                               output_fields(at.node)->n_fields == 0;
    for (int i = 0; at.walk->seeks_default && aggregates && i < at.node->aggregate.n; i++)
        follow_objects(at, &at.node->aggregate.aggs[i]);
    for (const struct field_use *u = x->uses; u < x->uses + x->n_uses; u++) {
        struct bytes from = u->expr != NULL ? copied_path(u->expr) : u->name;

        if (u->role != ROLE_COLUMN || u->table < 0 || bytes_is_null(from) ||
            !(bytes_is_null(at.field) || bytes_eq(from, at.field)))
            continue;
        if (u->overwrites)
            reach_column(at.walk, u->table, u->name, !plan_replaces_rows(at.walk->plan, at.node));
        else
            at.walk->is_refused = true;
    }
    for (const struct field_write *f = x->writes; f < x->writes + x->n_writes; f++) {
        struct place next = at;

        if (f->is_value && move_field(&next, copied_path(f->expr), f->name))
            follow_output(next);
        else if (computes_absence(at, f))
            follow_output((struct place){at.walk, at.node, f->name});
        else if (at.walk->seeks_default && is_record(f->expr))
            follow_name(at);
        is_replaced |= contains(f->name, at.field);
    }
    if (!plan_node_has(at.node, TRAIT_SAME_VALUE | TRAIT_KEEPS_FIELDS) &&
        !(at.walk->seeks_default && plan_node_slides(at.node)))
        plan_node_fns(at.node, follow_function, &at);
    else if (!is_replaced)
        follow_output(at);
}

// A join puts its second input into the field that it does not compute from the first.
static void follow_other_input(struct place at)
{
    const struct node_effects *x = at.node->effects;

    for (const struct field_write *f = x->writes; f < x->writes + x->n_writes; f++) {
        struct place next = at;

        if (!bytes_is_null(at.field))
            next.field = bytes_str(arena_printf(&at.walk->arena, "%.*s.%.*s", BYTES_FMT(f->name),
                                                BYTES_FMT(at.field)));
        if (f->expr == NULL)
            follow_output(next);
    }
}

static void follow_output(struct place at)
{
    struct plan *p = at.walk->plan;

    if (at.walk->is_absent && bytes_is_null(at.field))
        return;
    if (at.walk->seeks_default && !at.walk->is_absent && last_name(at.field).n < at.field.n)
        follow_name(at);
    for (struct plan_node *n = at.node + 1; n < p->nodes + p->n_nodes; n++) {
        for (int i = 0; i < n->n_inputs && n->kind != NODE_CHANGES; i++) {
            if (&p->nodes[n->inputs[i].node] != at.node || at.walk->steps++ >= STEPS_MAX ||
                is_filtered(at, n->inputs[i].port))
                continue;
            if (i == 0 || plan_node_has(n, TRAIT_MERGES))
                follow_input((struct place){at.walk, n, at.field});
            else
                follow_other_input((struct place){at.walk, n, at.field});
        }
    }
}

struct null_fate plan_null_fate(struct plan *p, struct plan_node *n, const struct fn_null_move *m)
{
    struct walk w = {.plan = p};

    // The first argument of an entity's functions is its state.
    if (plan_node_entity(n) == NULL)
        follow_outlet((struct place){&w, n, m->to}, m);
    else if (m->outlet == OUTLET_EVENT && !bytes_is_null(m->to))
        follow_output((struct place){
            &w, n, bytes_str(arena_printf(&w.arena, "data.%.*s", BYTES_FMT(m->to)))});
    else if (m->outlet == OUTLET_EVENT && m->origin == ORIGIN_UNKNOWN)
        follow_output((struct place){&w, n, BYTES_NULL});
    if (w.fate.table != NULL)
        w.fate.column = arena_copy(&p->arena, w.fate.column);
    arena_deinit(&w.arena);
    w.fate.is_restored =
        m->is_certain && (w.is_stored || (w.is_zeroed && !w.has_other_sink)) && !w.is_refused;
    return w.fate;
}

static struct null_default find_default(struct place at, void (*follow)(struct place at))
{
    at.walk->seeks_default = true;
    follow(at);
    arena_deinit(&at.walk->arena);
    return at.walk->fallback;
}

struct null_default plan_null_default(struct plan *p, struct plan_node *n, struct bytes path)
{
    struct walk w = {.plan = p};

    return find_default((struct place){&w, n, path},
                        bytes_is_null(path) ? follow_name : follow_output);
}

struct null_default plan_absent_default(struct plan *p, struct plan_node *n, struct bytes path,
                                        bool is_nested)
{
    struct walk w = {.plan = p, .is_absent = true};

    return find_default((struct place){&w, n, path}, is_nested ? follow_name : follow_output);
}

bool plan_filters_absence(struct plan *p, const struct plan_node *n, struct bytes path)
{
    struct walk w = {.plan = p, .is_absent = true};

    while (n->n_inputs == 1 && plan_node_has(&p->nodes[n->inputs[0].node], TRAIT_SAME_VALUE)) {
        struct plan_input in = n->inputs[0];

        if (is_filtered((struct place){&w, &p->nodes[in.node], path}, in.port))
            return true;
        n = &p->nodes[in.node];
    }
    return false;
}
