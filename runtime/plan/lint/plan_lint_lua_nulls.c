// SPDX-License-Identifier: Apache-2.0
//
// Lint for nulls that pass through Lua. Lua reads a null as nil, and a table cannot hold nil, so
// the serializer sees an absent field. The fields that a function assigns are matched with the
// schema's fields by name. A column gets a warning where the null cannot be restored.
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
    }
}

// Returns a field of schema `o` that is nullable, has a non-null default, and is dropped by one of
// the node's Lua functions when it is null. Returns NULL if there is none.
static const struct field_tree *defaulted_field(struct plan_node *n, const struct field_tree *o)
{
    const struct field_tree *found = NULL;
    struct null_search s = {.name = o->name};

    if (!bytes_is_null(o->name) && !bytes_is_null(o->fallback) &&
        !bytes_eq_str(o->fallback, "null") && strstr(o->form, "null") != NULL)
        plan_node_fns(n, search_null, &s);
    for (size_t i = 0; i < o->n_fields && !s.found && found == NULL; i++)
        found = defaulted_field(n, &o->fields[i]);
    return s.found ? o : found;
}

static void lint_node(struct plan *p, int node)
{
    for (int i = 0; i < p->n_nodes && plan_node_has_fn(&p->nodes[node]); i++) {
        const struct plan_node *to = &p->nodes[i];
        const struct field_tree *field;

        if (to->kind != NODE_TO || to->to.schema.subject == NULL || !plan_reaches(p, node, i))
            continue;
        field = defaulted_field(&p->nodes[node], &to->to.schema.subject->schema->tree);
        if (field != NULL)
            plan_warn(p, p->nodes[node].line,
                      "in %s: a null that the function moves into %.*s is nil in Lua and is "
                      "dropped, so \"%s\" gets the default %.*s. Start from copy(v) or with(v, "
                      "{...}), which keep nulls, or write %.*s = ... or null (law 1)",
                      plan_node_word(&p->nodes[node]), BYTES_FMT(field->name), to->to.topic,
                      BYTES_FMT(field->fallback), BYTES_FMT(field->name));
    }
}

struct column_search {
    struct plan *plan;
    struct plan_node *node;
    struct bytes state_field;
    bool is_found;
};

// Only the type of a source or of an entity's events rules a null out.
static bool may_be_null(const struct column_search *s, const struct fn_null_move *m)
{
    const struct plan_node *from = s->node;
    const struct type *t = s->node->in.value;

    do
        from = &s->plan->nodes[from->inputs[0].node];
    while (from->n_inputs == 1 && plan_node_has(from, TRAIT_SAME_VALUE));
    if (m->path == NULL || (from->kind != NODE_SOURCE && plan_node_entity(from) == NULL))
        return true;
    for (size_t i = 0; i < m->n_path && t != NULL && !t->optional; i++)
        t = t->kind == TYPE_OBJECT ? type_member(t, m->path[i]) : NULL;
    return t == NULL || t->optional || t->kind == TYPE_ANY || t->kind == TYPE_JSON;
}

static void search_state(void *arg, struct fn *f)
{
    struct column_search *s = arg;
    const struct fn_facts *facts = fn_facts(f);

    for (size_t i = 0; i < facts->n_null_moves; i++) {
        const struct fn_null_move *m = &facts->null_moves[i];
        const struct fn_null_move of_record = {.path = &s->state_field, .n_path = 1};

        if (m->outlet == OUTLET_STATE && (bytes_is_null(m->to) || bytes_eq(m->to, s->state_field)))
            s->is_found |= may_be_null(s, bytes_is_null(m->to) ? &of_record : m);
    }
}

// A NULL that is written back to its own column is there already.
static bool may_be_stored_null(struct column_search s, const struct fn_null_move *m,
                               struct null_fate fate)
{
    int table = m->from_table != NULL ? plan_table_find(s.plan, m->from_table) : -1;
    const struct plan_table *t = table >= 0 ? &s.plan->tables[table] : NULL;

    if (bytes_is_null(m->from))
        return false;
    if (t != NULL)
        return t->body != NULL && !plan_column_is_key(t, m->from, &s.plan->arena) &&
               !plan_column_is_required(t, m->from, &s.plan->arena) &&
               !(strcmp(t->name, fate.table) == 0 && bytes_eq(m->from, fate.column));
    s.state_field = m->from;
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

static void warn_of_columns(const struct column_search *s, struct losses *l)
{
    const struct fn_null_move *m = l->first;
    struct null_fate fate = l->fate;

    if (bytes_is_null(m->from) || bytes_is_null(m->to))
        plan_warn(s->plan, s->node->line,
                  "in %s: the function copies fields under computed names and drops those that are "
                  "null, so the column %s.%.*s keeps its old value%s. Start from copy(v), which "
                  "keeps nulls, or write out[name] = v[name] or null without pairs (law 1)",
                  plan_node_word(s->node), fate.table, BYTES_FMT(fate.column),
                  buf_cstr(&l->others));
    else
        plan_warn(
            s->plan, s->node->line,
            "in %s: if the %sfield %.*s is null, %s, and the column %s.%.*s %s%s. Write %.*s = "
            "... or null to clear the column, or %.*s = ... or nil to keep it (law 1)",
            plan_node_word(s->node), m->is_stored ? "stored " : "", BYTES_FMT(m->from),
            fate.is_restored ? "with() changes nothing" : "the function drops it", fate.table,
            BYTES_FMT(fate.column),
            fate.is_restored ? "gets any value that its first argument has" : "keeps its old value",
            buf_cstr(&l->others), BYTES_FMT(m->to), BYTES_FMT(m->to));
}

static void lint_columns(void *arg, struct fn *f)
{
    const struct column_search *s = arg;
    const struct fn_facts *facts = fn_facts(f);
    struct losses l = {.columns = BUF_EMPTY, .others = BUF_EMPTY};

    for (size_t i = 0; i < facts->n_null_moves; i++) {
        const struct fn_null_move *m = &facts->null_moves[i];
        struct null_fate fate = plan_null_fate(s->plan, s->node, m);

        if (m->outlet != OUTLET_EVENT && fate.table != NULL &&
            (!fate.is_restored || may_keep_other(s, m)) &&
            (m->is_stored ? may_be_stored_null(*s, m, fate) : may_be_null(s, m)))
            add_loss(&l, m, fate);
    }
    if (l.first != NULL)
        warn_of_columns(s, &l);
    losses_deinit(&l);
}

static bool is_optional_parameter(const struct type *t, const struct fn_null_move *m)
{
    for (size_t i = 0; i < m->n_path && t != NULL && !t->optional; i++) {
        if (!type_is_known(t))
            return true;
        t = t->kind == TYPE_OBJECT ? type_member(t, m->path[i]) : NULL;
    }
    return t != NULL && t->optional;
}

// A stored event keeps its form, so its null is not restored. A new entity has no old values.
static void lint_command(struct plan *p, const struct plan_command *c)
{
    const struct fn_facts *facts = fn_facts(c->decide);
    int entity = plan_entity_find(p, bytes_str(c->entity));
    struct losses l = {.columns = BUF_EMPTY, .others = BUF_EMPTY};

    for (size_t i = 0; i < facts->n_null_moves && entity >= 0 && !c->create; i++) {
        const struct fn_null_move *m = &facts->null_moves[i];

        if (m->outlet != OUTLET_EVENT || !is_optional_parameter(c->params.type, m))
            continue;

        struct null_fate fate = plan_null_fate(p, &p->nodes[entity], m);
        if (fate.table != NULL)
            add_loss(&l, m, fate);
    }
    if (l.first != NULL)
        plan_warn(
            p, c->line,
            "in command %s: if the parameter %.*s is null, the event omits it, and the column "
            "%s.%.*s keeps its old value%s. Give ctx:event the parameters themselves, which "
            "keep their nulls, or write %.*s = ... or null to clear the column, or %.*s = ... "
            "or nil to keep it (law 1)",
            c->name, BYTES_FMT(l.first->from), l.fate.table, BYTES_FMT(l.fate.column),
            buf_cstr(&l.others), BYTES_FMT(l.first->to), BYTES_FMT(l.first->to));
    losses_deinit(&l);
}

void plan_lint_nulls(struct plan *p)
{
    const struct plan_commands *commands = plan_commands(p);

    for (int i = 0; i < p->n_nodes; i++) {
        lint_node(p, i);
        plan_node_fns(&p->nodes[i], lint_columns,
                      &(struct column_search){.plan = p, .node = &p->nodes[i]});
    }
    for (int i = 0; commands != NULL && i < commands->n; i++)
        lint_command(p, &commands->items[i]);
}
