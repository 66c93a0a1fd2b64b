// SPDX-License-Identifier: Apache-2.0
//
// Lint for nulls that pass through Lua. Lua reads a null as nil, and a table cannot hold nil, so
// the serializer sees an absent field. The fields that a function assigns are matched with the
// schema's fields by name. A column gets a warning where the null cannot be restored.
// An expression that gives nil for a null has the same effect on a published record, and so has
// an operator that leaves a field out.
#include "runtime/expr/expr.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/moved_nulls.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_columns.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/plan_schema_subjects.h"

struct null_search {
    struct bytes name;
    bool found;
    bool is_of_record; // it is found as a field of the record, and not only of a row or of state
};

static void search_null(void *arg, struct fn *f)
{
    struct null_search *s = arg;
    const struct fn_facts *facts = fn_facts(f);

    for (size_t i = 0; i < facts->n_moves; i++) {
        const struct fn_move *m = &facts->moves[i];
        bool copies = bytes_is_null(m->to)
                          ? m->kind == MOVE_ANY_FIELD
                          : (m->kind != MOVE_COMPUTED || m->is_stored) && bytes_eq(m->to, s->name);

        s->found = s->found || (copies && !m->never_nil);
        s->is_of_record |= copies && !m->never_nil && m->kind != MOVE_COMPUTED;
    }
}

// Returns a field of schema `o` that is nullable, has a non-null default, and is dropped by one of
// the node's Lua functions when it is null. Returns NULL if there is none.
static const struct field_tree *defaulted_field(struct plan_node *n, const struct field_tree *o)
{
    const struct field_tree *found = NULL;
    struct null_search s = {.name = o->name};

    if (field_default_replaces_null(o))
        plan_node_fns(n, search_null, &s);
    for (size_t i = 0; i < o->n_fields && !s.found && found == NULL; i++)
        found = defaulted_field(n, &o->fields[i]);
    return s.found ? o : found;
}

static bool moves_field(struct plan_node *n, const struct field_tree *field)
{
    struct null_search s = {.name = field->name};

    plan_node_fns(n, search_null, &s);
    return s.is_of_record;
}

// Returns whether `or` is no advice for the field, because it would replace false too.
static bool may_be_false(const struct field_tree *field)
{
    return field->type->kind == TYPE_BOOL || !type_is_known(field->type);
}

static const char *output_name(const struct plan_node *n)
{
    return n->kind == NODE_TO ? n->to.topic : n->id;
}

// Returns whether it has warned.
static bool lint_moves(struct plan *p, int node)
{
    bool has_warned = false;

    for (int i = 0; i < p->n_nodes && plan_node_has_fn(&p->nodes[node]); i++) {
        const struct plan_node *to = &p->nodes[i];
        const struct field_tree *field;

        if (to->kind == NODE_SOURCE || plan_node_schema(to, 0) == NULL ||
            plan_node_schema(to, 0)->subject == NULL || !plan_values_reach(p, &p->nodes[node], to))
            continue;
        field = defaulted_field(&p->nodes[node], &plan_node_schema(to, 0)->subject->schema->tree);
        has_warned |= field != NULL;
        if (field != NULL)
            plan_warn(p, CODE("null-becomes-default"), p->nodes[node].line,
                      "in %s: a null that the function moves into %.*s is nil in Lua and is "
                      "dropped, so \"%s\" gets the default %.*s. Start from copy(v) or with(v, "
                      "{...}), which keep nulls%s",
                      plan_node_word(&p->nodes[node]), BYTES_FMT(field->name), output_name(to),
                      BYTES_FMT(field->fallback),
                      may_be_false(field) ? ""
                                          : arena_printf(&p->arena, ", or write %.*s = ... or null",
                                                         BYTES_FMT(field->name)))
                ->is_extension = !(to->kind == NODE_TO && moves_field(&p->nodes[node], field));
    }
    return has_warned;
}

struct column_search {
    struct plan *plan;
    struct plan_node *node;
    struct null_fate fate; // of the null whose origin is searched
    struct bytes state_field;
    int depth; // the number of copies from state to state that have been followed
    bool is_found;
};

enum { STATE_COPIES_MAX = 3 };

// Only the type of a source or of an entity's events rules a null out.
static const struct type *declared_input(const struct column_search *s)
{
    const struct plan_node *from = s->node;

    do
        from = &s->plan->nodes[from->inputs[0].node];
    while (from->n_inputs == 1 && plan_node_has(from, TRAIT_SAME_VALUE));
    return from->kind == NODE_SOURCE || plan_node_entity(from) != NULL ? s->node->in.value : NULL;
}

static bool may_be_null(const struct column_search *s, const struct fn_null_move *m)
{
    const struct type *t = declared_input(s);

    if (m->path == NULL)
        return true;
    for (size_t i = 0; i < m->n_path && t != NULL && !t->optional; i++)
        t = t->kind == TYPE_OBJECT ? type_member(t, m->path[i]) : NULL;
    return t == NULL || t->optional || t->kind == TYPE_ANY || t->kind == TYPE_JSON;
}

static bool may_be_stored_null(struct column_search s, const struct fn_null_move *m);

// Returns whether a move to OUTLET_STATE or OUTLET_IN_EVENT may fill the field. If so, `source`
// becomes that move, with the name that the field has in its origin.
static bool fills(const struct fn_null_move *m, struct bytes field, struct fn_null_move *source)
{
    *source = *m;
    if (bytes_is_null(m->to))
        source->from = field;
    return bytes_is_null(m->to) || bytes_eq(m->to, field);
}

static void search_state(void *arg, struct fn *f)
{
    struct column_search *s = arg;
    const struct fn_facts *facts = fn_facts(f);

    for (size_t i = 0; i < facts->n_null_moves && !s->is_found; i++) {
        const struct fn_null_move of_record = {.path = &s->state_field, .n_path = 1};
        struct fn_null_move m;

        if (facts->null_moves[i].outlet != OUTLET_STATE ||
            !fills(&facts->null_moves[i], s->state_field, &m))
            continue;
        if (m.origin == ORIGIN_RECORD)
            s->is_found = may_be_null(s, bytes_is_null(m.to) ? &of_record : &m);
        else if (m.origin != ORIGIN_STATE || !bytes_eq(m.from, s->state_field))
            s->is_found = may_be_stored_null(*s, &m);
    }
}

// Returns whether a field of this name may be null, at a depth of at least `least`.
static bool has_optional(const struct type *t, struct bytes name, int least)
{
    if (t == NULL)
        return false;
    for (const struct type_field *f = t->fields; f < t->fields + t->n_fields; f++)
        if ((least <= 0 && f->type->optional && bytes_eq(f->name, name)) ||
            has_optional(f->type, name, least - 1))
            return true;
    return has_optional(t->element, name, least);
}

static bool is_optional_parameter(const struct type *t, const struct fn_null_move *m)
{
    if (m->path == NULL)
        return has_optional(t, m->from, 0);
    for (size_t i = 0; i < m->n_path && t != NULL && !t->optional; i++) {
        if (!type_is_known(t))
            return true;
        t = t->kind == TYPE_OBJECT ? type_member(t, m->path[i]) : NULL;
    }
    return t != NULL && t->optional;
}

// A new entity has no old values, so the nulls of a command that creates it do not count.
static bool changes_entity(const struct column_search *s, const struct plan_command *c)
{
    return !c->create && strcmp(c->entity, plan_node_entity(s->node)->name) == 0;
}

static bool gives_event_null(const struct column_search *s, const struct plan_command *c,
                             struct bytes field)
{
    const struct fn_facts *facts = fn_facts(c->decide);

    for (size_t i = 0; i < facts->n_null_moves; i++) {
        struct fn_null_move m;

        if (facts->null_moves[i].outlet != OUTLET_IN_EVENT ||
            !fills(&facts->null_moves[i], field, &m))
            continue;
        if (m.origin != ORIGIN_RECORD
                ? may_be_stored_null(*s, &m)
                : bytes_is_null(m.from) || is_optional_parameter(c->params.type, &m))
            return true;
    }
    return facts->has_other_null_moves && has_optional(c->params.type, field, 0);
}

// Has the running job check the field in imported events, which no command has produced.
static void assume_not_null(const struct column_search *s, struct bytes field)
{
    struct plan_entity *entity = s->node->settings;
    struct assumed_field *f = arena_alloc(&s->plan->arena, sizeof *f);

    *f = (struct assumed_field){entity->assumed, arena_copy(&s->plan->arena, field), s->fate.column,
                                s->fate.table};
    entity->assumed = f;
}

// With `is_nested`, the field is inside an object that is passed on as a whole.
static bool may_be_null_in_event(const struct column_search *s, struct bytes field, bool is_nested)
{
    const struct plan_commands *all = plan_commands(s->plan);

    for (const struct plan_command *c = all->items; c < all->items + all->n; c++)
        if (changes_entity(s, c) &&
            (is_nested ? has_optional(c->params.type, field, 1) : gives_event_null(s, c, field)))
            return true;
    if (!is_nested)
        assume_not_null(s, field);
    return false;
}

static const struct fn_facts *evolve_facts(const struct plan_node *n)
{
    static const struct fn_facts none;
    struct fn *evolve = plan_node_entity(n)->evolve;

    return evolve != NULL ? fn_facts(evolve) : &none;
}

// The first argument of `evolve` is the state, so its moves of ORIGIN_RECORD are within the state.
static bool may_be_null_in_entity(const struct column_search *s, struct bytes field)
{
    const struct fn_facts *facts = evolve_facts(s->node);
    bool is_assigned = false;

    for (size_t i = 0; i < facts->n_null_moves; i++) {
        struct fn_null_move m;

        if (facts->null_moves[i].outlet != OUTLET_STATE || !fills(&facts->null_moves[i], field, &m))
            continue;
        if (m.origin == ORIGIN_RECORD && (bytes_is_null(m.to) || bytes_eq(m.from, field)))
            continue;
        m.origin = m.origin == ORIGIN_RECORD ? ORIGIN_ENTITY : m.origin;
        if ((m.origin == ORIGIN_ENTITY && bytes_is_null(m.from)) || may_be_stored_null(*s, &m))
            return true;
    }
    for (size_t i = 0; i < facts->n_moves; i++)
        is_assigned |= bytes_eq(facts->moves[i].to, field);
    return facts->has_other_null_moves || (!is_assigned && may_be_null_in_event(s, field, true));
}

// A NULL that is written back to its own column is there already.
static bool may_be_null_in_row(const struct column_search *s, const struct fn_null_move *m)
{
    int table = m->from_table != NULL ? plan_table_find(s->plan, m->from_table) : -1;
    const struct plan_table *t = table >= 0 ? &s->plan->tables[table] : NULL;

    if (t == NULL)
        return m->from_table == NULL;
    return t->body != NULL && !plan_column_is_key(t, m->from) &&
           !plan_column_is_required(t, m->from) &&
           !(strcmp(t->name, s->fate.table) == 0 && bytes_eq(m->from, s->fate.column));
}

static bool may_be_stored_null(struct column_search s, const struct fn_null_move *m)
{
    bool is_entity = plan_node_entity(s.node) != NULL;

    if (bytes_is_null(m->from) || s.depth++ > STATE_COPIES_MAX)
        return m->origin == ORIGIN_UNKNOWN;
    if (m->origin == ORIGIN_ROW)
        return may_be_null_in_row(&s, m);
    if (m->origin == ORIGIN_ENTITY)
        return is_entity && may_be_null_in_entity(&s, m->from);
    if (m->origin == ORIGIN_EVENT)
        return is_entity && may_be_null_in_event(&s, m->from, false);
    if (m->origin == ORIGIN_SQL)
        return true;
    s.state_field = m->from;
    if (!is_entity)
        plan_node_fns(s.node, search_state, &s);
    return s.is_found;
}

// Returns whether `with` may leave another value in place of the null.
static bool may_keep_other(const struct column_search *s, const struct fn_null_move *m)
{
    const struct type *t = s->node->in.value;

    return m->keeps_of_other || (m->keeps_of_record && (t == NULL || t->kind != TYPE_OBJECT ||
                                                        t->open || type_field(t, m->to) != NULL));
}

// The nulls that one function loses. Its warning explains the first, and lists the others.
struct losses {
    const struct fn_null_move *first;
    struct null_fate fate;
    struct buf columns; // struct null_fate
    struct buf others;  // the sentence that lists them
};

static void add_loss(struct losses *l, const struct fn_null_move *m, struct null_fate fate)
{
    for (size_t at = 0; at < l->columns.n; at += sizeof fate) {
        struct null_fate seen;

        memcpy(&seen, l->columns.p + at, sizeof seen);
        if (strcmp(seen.table, fate.table) == 0 && bytes_eq(seen.column, fate.column))
            return;
    }
    buf_append(&l->columns, &fate, sizeof fate);
    if (l->first == NULL) {
        l->first = m;
        l->fate = fate;
    } else if (!bytes_is_null(m->from) && !bytes_is_null(m->to)) {
        buf_printf(&l->others, "%s %.*s (%s.%.*s)",
                   l->others.n == 0 ? ". A null is also lost from" : ",", BYTES_FMT(m->from),
                   fate.table, BYTES_FMT(fate.column));
    }
}

static void losses_deinit(struct losses *l)
{
    buf_deinit(&l->columns);
    buf_deinit(&l->others);
}

static void warn_of_unknown(struct plan *p, int line, const char *place, struct null_fate fate,
                            bool is_analysed)
{
    plan_warn(p, CODE("null-dropped"), line,
              "in %s: the function %s, so a null that it copies may be dropped, and the column "
              "%s.%.*s then keeps its old value. Write %.*s = ... or null for each such field, and "
              "if this warning stays, end the line with `-- leat: allow law 1`",
              place, is_analysed ? "uses a metatable" : "is too complex to analyse", fate.table,
              BYTES_FMT(fate.column), BYTES_FMT(fate.column));
}

static void warn_of_columns(const struct column_search *s, struct losses *l)
{
    const struct fn_null_move *m = l->first;
    struct null_fate fate = l->fate;

    if (m->origin == ORIGIN_UNKNOWN)
        warn_of_unknown(s->plan, s->node->line, plan_node_word(s->node), fate, true);
    else if (bytes_is_null(m->from) || bytes_is_null(m->to))
        plan_warn(s->plan, CODE("null-dropped"), s->node->line,
                  "in %s: the function copies fields under computed names and drops those that are "
                  "null, so the column %s.%.*s keeps its old value%s. Start from copy(v), which "
                  "keeps nulls, or write out[name] = v[name] or null without pairs",
                  plan_node_word(s->node), fate.table, BYTES_FMT(fate.column),
                  buf_cstr(&l->others));
    else
        plan_warn(s->plan, CODE("null-dropped"), s->node->line,
                  "in %s: if the %sfield %.*s is null, %s, and the column %s.%.*s %s%s. Write %.*s "
                  "= ... or null to clear the column, or %.*s = ... or nil to keep it",
                  plan_node_word(s->node), m->origin != ORIGIN_RECORD ? "stored " : "",
                  BYTES_FMT(m->from),
                  fate.is_restored ? "with() changes nothing" : "the function drops it", fate.table,
                  BYTES_FMT(fate.column),
                  fate.is_restored ? "gets any value that its first argument has"
                                   : "keeps its old value",
                  buf_cstr(&l->others), BYTES_FMT(m->to), BYTES_FMT(m->to));
}

// A function that could not be analysed may give any field to its output, and to each table that
// its code names.
static void lint_unknown(const struct column_search *s, const struct fn_facts *facts)
{
    struct fn_null_move m = {.outlet = OUTLET_RESULT};
    struct null_fate fate = {0};

    if (!plan_node_has(s->node, TRAIT_SAME_VALUE | TRAIT_KEEPS_FIELDS))
        fate = plan_null_fate(s->plan, s->node, &m);
    for (int t = 0; t < s->plan->n_tables && fate.table == NULL; t++) {
        m = (struct fn_null_move){.outlet = OUTLET_PUT, .table = s->plan->tables[t].name};
        if (fn_may_write(facts) && name_set_may_have(&facts->constants, bytes_str(m.table)))
            fate = plan_null_fate(s->plan, s->node, &m);
    }
    if (fate.table != NULL)
        warn_of_unknown(s->plan, s->node->line, plan_node_word(s->node), fate, false);
}

static void lint_columns(void *arg, struct fn *f)
{
    struct column_search *s = arg;
    const struct fn_facts *facts = fn_facts(f);
    struct losses l = {.columns = BUF_EMPTY, .others = BUF_EMPTY};

    if (facts->has_other_null_moves)
        lint_unknown(s, facts);
    for (size_t i = 0; i < facts->n_null_moves; i++) {
        const struct fn_null_move *m = &facts->null_moves[i];

        s->fate = plan_null_fate(s->plan, s->node, m);
        if (m->outlet != OUTLET_EVENT && s->fate.table != NULL &&
            (!s->fate.is_restored || may_keep_other(s, m)) &&
            (m->origin != ORIGIN_RECORD ? may_be_stored_null(*s, m) : may_be_null(s, m)))
            add_loss(&l, m, s->fate);
    }
    if (l.first != NULL)
        warn_of_columns(s, &l);
    losses_deinit(&l);
}

// --- computed nulls in published records ---

static bool starts_from_null(struct column_search s, const struct fn_null_move *m)
{
    s.fate = (struct null_fate){.table = ""};
    if (m->has_other_fields)
        return true;
    return m->origin == ORIGIN_RECORD ? may_be_null(&s, m) : may_be_stored_null(s, m);
}

static void warn_of_default(const struct column_search *s, struct bytes name, struct null_default d,
                            const char *where)
{
    struct arena *a = &s->plan->arena;
    const char *advice;

    if (d.field->number != 0)
        advice = "Protobuf has no null: to publish no value, remove the field's default. To take "
                 "the default, write coalesce(..., DEFAULT)";
    else if (may_be_false(d.field))
        advice =
            arena_printf(a,
                         "To take the default, write coalesce(..., %.*s). To publish the null, "
                         "write `if x == nil then x = null end`%s, and end the line with "
                         "`-- leat: allow law 1`",
                         BYTES_FMT(d.field->fallback), where);
    else
        advice = arena_printf(a,
                              "To publish the null, write %.*s = ... or null%s. To take the "
                              "default, append `or nil`",
                              BYTES_FMT(name), where);
    plan_warn(s->plan, CODE("null-becomes-default"), s->node->line,
              "in %s: %.*s is nil if it is computed from a null, and is then omitted, so \"%s\" "
              "gets the default %.*s. %s",
              plan_node_word(s->node), BYTES_FMT(name), output_name(d.output),
              BYTES_FMT(d.field->fallback), advice)
        ->is_extension = true;
}

static void warn_of_any_default(const struct column_search *s)
{
    struct null_default d = plan_null_default(s->plan, s->node, BYTES_NULL);

    if (d.output != NULL)
        plan_warn(s->plan, CODE("null-becomes-default"), s->node->line,
                  "in %s: the function is too complex to analyse, so a null may be dropped, and "
                  "%.*s in \"%s\" then gets the default %.*s. Assign `null` in place of nil, and "
                  "end the line with `-- leat: allow law 1`",
                  plan_node_word(s->node), BYTES_FMT(d.field->name), output_name(d.output),
                  BYTES_FMT(d.field->fallback))
            ->is_extension = true;
}

// A null that is restored for a column is still omitted from a published record.
static void lint_results(void *arg, struct fn *f)
{
    struct column_search *s = arg;
    const struct fn_facts *facts = fn_facts(f);

    if (facts->has_other_null_moves)
        warn_of_any_default(s);
    for (size_t i = 0; i < facts->n_null_moves; i++) {
        const struct fn_null_move *m = &facts->null_moves[i];

        if ((m->outlet > OUTLET_EMIT && m->outlet != OUTLET_TESTED) || m->keeps_null)
            continue;

        struct null_default d = plan_null_default(s->plan, s->node, m->to);
        if (d.output != NULL && starts_from_null(*s, m))
            warn_of_default(s, bytes_is_null(m->to) ? d.field->name : m->to, d, "");
    }
}

// Returns whether the filters right before the node pass no record that lacks a field of `x`.
static bool has_all_fields(const struct column_search *s, const struct expr *x)
{
    for (int i = 0; i < expr_paths(x); i++)
        if (!plan_filters_absence(s->plan, s->node, expr_path(x, i)))
            return false;
    return expr_paths(x) > 0;
}

static bool computes_nil(const struct column_search *s, const struct plan_expr *x)
{
    const struct fn_facts *facts = x->fn != NULL ? fn_facts(x->fn) : NULL;

    for (size_t i = 0; facts != NULL && i < facts->n_null_moves; i++)
        if (facts->null_moves[i].outlet == OUTLET_VALUE &&
            starts_from_null(*s, &facts->null_moves[i]))
            return true;
    return x->compiled != NULL && !expr_is_field(x->compiled) &&
           expr_propagates_null(x->compiled, declared_input(s)) && !has_all_fields(s, x->compiled);
}

static void lint_computed(struct plan *p, struct plan_node *n)
{
    struct column_search s = {.plan = p, .node = n};

    if (n->n_inputs == 0 || plan_node_entity(n) != NULL)
        return;
    plan_node_fns(n, lint_results, &s);
    for (size_t i = 0; i < n->effects->n_writes; i++) {
        const struct field_write *w = &n->effects->writes[i];

        if (!w->is_value || w->expr == NULL || !computes_nil(&s, w->expr))
            continue;

        struct null_default d = plan_null_default(p, n, w->name);
        if (d.output != NULL)
            warn_of_default(&s, w->name, d, " in the function of a :map instead");
    }
}

// --- fields that an operator leaves out ---

// Returns whether it has warned.
static bool warn_of_absence(struct plan *p, struct plan_node *n, struct bytes name,
                            const char *when)
{
    bool is_nested = n->kind == NODE_AGGREGATE;
    struct null_default d = plan_absent_default(p, n, name, is_nested);

    if (d.output == NULL)
        return false;

    struct bytes field = d.field->name;
    const char *advice = d.field->lacks_presence ? "declare the field as optional"
                                                 : "make the field nullable, with the default null";

    plan_warn(p, CODE("null-becomes-default"), n->line,
              "in %s: %.*s is nil %s, so %.*s in \"%s\" gets %s%.*s. To publish no value, %s. To "
              "choose a value, write `or VALUE` in %s",
              plan_node_word(n), BYTES_FMT(name), when, BYTES_FMT(field), output_name(d.output),
              d.field->lacks_presence ? "its type's zero value" : "the default ",
              BYTES_FMT(d.field->lacks_presence ? BYTES_LIT("") : d.field->fallback), advice,
              is_nested ? "its expression" : ":set or :select")
        ->is_extension = true;
    return true;
}

static bool warn_of_other(struct plan *p, struct plan_node *n, struct bytes name)
{
    return plan_node_write(n, name) == NULL &&
           warn_of_absence(p, n, name, n->effects->lacks_others);
}

// The input may have no type, so this tries each name that `reader` computes with or publishes.
static bool warn_of_others(struct plan *p, struct plan_node *n, const struct plan_node *reader)
{
    const struct node_effects *x = reader->effects;
    const struct plan_schema *s = plan_node_schema(reader, 0);
    bool has_tree = s != NULL && s->subject != NULL && s->subject->schema != NULL;

    for (size_t i = 0; has_tree && i < s->subject->schema->tree.n_fields; i++)
        if (warn_of_other(p, n, s->subject->schema->tree.fields[i].name))
            return true;
    for (size_t i = 0; i < x->n_writes; i++) {
        const struct expr *from = x->writes[i].expr != NULL ? x->writes[i].expr->compiled : NULL;

        for (int k = 0; from != NULL && k < expr_paths(from); k++)
            if (warn_of_other(p, n, expr_field(from, k)))
                return true;
    }
    return false;
}

// The objects that an aggregate builds, as `top` does, lack their computed nils.
static void lint_objects(struct plan *p, struct plan_node *n, const struct plan_aggregate *a)
{
    for (int i = 0; i < a->n_fields; i++)
        if (computes_nil(&(struct column_search){.plan = p, .node = n}, &a->fields[i].expr))
            (void)warn_of_absence(p, n, a->fields[i].name, "if it is computed from a null");
}

static void lint_absent(struct plan *p, struct plan_node *n)
{
    const struct node_effects *x = n->effects;

    for (int i = 0; n->kind == NODE_AGGREGATE && i < n->aggregate.n; i++)
        lint_objects(p, n, &n->aggregate.aggs[i]);
    for (size_t i = 0; x->lacks_writes != NULL && i < x->n_writes; i++)
        (void)warn_of_absence(p, n, x->writes[i].name, x->lacks_writes);
    for (const struct plan_node *r = n + 1; x->lacks_others != NULL && r < p->nodes + p->n_nodes;
         r++)
        if (warn_of_others(p, n, r))
            return;
}

// --- commands ---

// An event that gets the whole state lacks the fields for which `evolve` has stored a nil.
static void add_state_losses(struct column_search *s, const struct fn_null_move *whole,
                             struct losses *l)
{
    const struct fn_facts *facts = evolve_facts(s->node);
    struct arena *a = &s->plan->arena;

    for (size_t i = 0; i < facts->n_null_moves; i++) {
        const struct fn_null_move *kept = &facts->null_moves[i];

        if (kept->outlet != OUTLET_STATE || kept->origin != ORIGIN_EVENT || bytes_is_null(kept->to))
            continue;

        struct fn_null_move *m = arena_alloc(a, sizeof *m);
        *m = *whole;
        m->from = kept->to;
        m->to = bytes_str(arena_printf(a, "%.*s%s%.*s", BYTES_FMT(whole->to),
                                       whole->to.n > 0 ? "." : "", BYTES_FMT(kept->to)));
        s->fate = plan_null_fate(s->plan, s->node, m);
        if (s->fate.table != NULL && may_be_stored_null(*s, kept))
            add_loss(l, m, s->fate);
    }
}

static void warn_of_event(struct plan *p, const struct plan_command *c, struct losses *l)
{
    const struct fn_null_move *m = l->first;
    bool is_parameter = m->origin == ORIGIN_RECORD;
    struct bytes name = m->is_whole ? m->from : m->to;

    if (m->origin == ORIGIN_UNKNOWN)
        warn_of_unknown(p, c->line, arena_printf(&p->arena, "command %s", c->name), l->fate,
                        !fn_facts(c->decide)->has_other_null_moves);
    else
        plan_warn(p, CODE("null-dropped"), c->line,
                  "in command %s: if the %s %.*s is null, the event omits it, and the column "
                  "%s.%.*s keeps its old value%s. %s %.*s = ... or null to clear the column, or "
                  "%.*s = ... or nil to keep it",
                  c->name, is_parameter ? "parameter" : "stored field", BYTES_FMT(m->from),
                  l->fate.table, BYTES_FMT(l->fate.column), buf_cstr(&l->others),
                  is_parameter
                      ? "Give ctx:event the parameters themselves, which keep their nulls, or write"
                  : m->is_whole ? "In evolve, write"
                                : "Write",
                  BYTES_FMT(name), BYTES_FMT(name));
}

// A stored event keeps its form, so its null is not restored.
static void lint_command(struct plan *p, const struct plan_command *c)
{
    static const struct fn_null_move unknown = {.outlet = OUTLET_EVENT, .origin = ORIGIN_UNKNOWN};
    const struct fn_facts *facts = fn_facts(c->decide);
    int entity = plan_entity_find(p, bytes_str(c->entity));

    if (entity < 0 || c->create)
        return;

    struct column_search s = {.plan = p, .node = &p->nodes[entity]};
    struct losses l = {.columns = BUF_EMPTY, .others = BUF_EMPTY};
    for (size_t i = 0; i < facts->n_null_moves + facts->has_other_null_moves; i++) {
        const struct fn_null_move *m = i < facts->n_null_moves ? &facts->null_moves[i] : &unknown;

        if (m->outlet != OUTLET_EVENT)
            continue;
        if (m->is_whole && m->origin == ORIGIN_ENTITY)
            add_state_losses(&s, m, &l);
        s.fate = plan_null_fate(p, s.node, m);
        if (s.fate.table != NULL &&
            (m->origin == ORIGIN_RECORD ? is_optional_parameter(c->params.type, m)
                                        : may_be_stored_null(s, m)))
            add_loss(&l, m, s.fate);
    }
    if (l.first != NULL)
        warn_of_event(p, c, &l);
    losses_deinit(&l);
}

void plan_lint_nulls(struct plan *p)
{
    const struct plan_commands *commands = plan_commands(p);
    bool clears_columns = plan_follows(p, RULE_NULLS);

    for (int i = 0; i < p->n_nodes; i++) {
        if (!lint_moves(p, i))
            lint_computed(p, &p->nodes[i]);
        lint_absent(p, &p->nodes[i]);
        if (clears_columns)
            plan_node_fns(&p->nodes[i], lint_columns,
                          &(struct column_search){.plan = p, .node = &p->nodes[i]});
    }
    for (int i = 0; clears_columns && commands != NULL && i < commands->n; i++)
        lint_command(p, &commands->items[i]);
}
