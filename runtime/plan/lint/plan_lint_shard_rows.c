// SPDX-License-Identifier: Apache-2.0
//
// A row need not have the topic's key in its primary key: an order belongs to its customer in any
// case. So a table is reported only with further evidence that several keys share a row:
//
//   a transfer   a column of the primary key is the topic's key in one place, and not in another
//   a constant   the whole primary key is constant
//   a counter    rows are updated by another field, and no column has the topic's key
#include "runtime/plan/lint/plan_lint_shard_rows.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_key_flow.h"
#include "runtime/plan/plan_names.h"
#include "runtime/plan/plan_passes.h"

struct column_search {
    const struct plan *plan;
    int table;
    struct bytes column;
    bool is_whole_key, counts_reads, counts_joins;
    struct plan_node *node;
    struct column_sources found;
};

static bool is_key_field(const struct column_search *s, struct bytes field)
{
    const struct key_flow *keys = s->node->key_flow;

    for (int i = 0; i < keys->n_fields; i++)
        if (bytes_eq_str(field, keys->fields[i]))
            return true;
    return false;
}

// A value without a name is the whole primary key.
static bool is_column(const struct column_search *s, struct bytes name)
{
    return name.n == 0 ? s->is_whole_key : bytes_eq(name, s->column);
}

// Keeps a field in preference to a constant.
static void note_other(struct column_search *s, struct bytes field, bool is_constant, int line)
{
    if (s->found.node != NULL && (is_constant || !bytes_is_null(s->found.field)))
        return;
    s->found.node = s->node;
    s->found.line = line > 0 ? line : s->node->line;
    s->found.field = field;
    s->found.is_constant = is_constant;
}

static void note_field(struct column_search *s, struct bytes field, int line)
{
    if (is_key_field(s, field))
        s->found.has_key = true;
    else if (s->node->key_flow->n_fields > 0 && key_flow_is_identifier(field))
        note_other(s, field, false, line);
}

static void note_stream_key(struct column_search *s, int line)
{
    if (s->node->key_flow->part >= 0)
        s->found.has_key = true;
    else if (s->node->key_flow->n_fields > 0)
        note_other(s, BYTES_NULL, false, line);
}

static void note_use(struct column_search *s, const struct field_use *use)
{
    const struct plan_expr *x = use->expr;
    const struct plan_node *n = s->node;

    // The record's key is the primary key of a plain changelog's row.
    if (x == NULL && s->is_whole_key && n->on_changelog && !n->tracks_rows)
        note_stream_key(s, 0);
    else if (x == NULL)
        note_field(s, use->name, 0);
    else if (plan_expr_is_key(x))
        note_stream_key(s, x->line);
    else if (x->fn == NULL && (x->compiled == NULL || expr_is_constant(x->compiled, NULL)))
        note_other(s, BYTES_NULL, true, x->line);
    else if (!bytes_is_null(plan_expr_path(x)))
        note_field(s, plan_expr_path(x), x->line);
}

// The argument of put and insert is the row, not its primary key.
static void note_call(struct column_search *s, const struct fn_row *r)
{
    for (const struct fn_copy *c = r->copies; c < r->copies + r->n_copies; c++) {
        if (!is_column(s, c->column) || (r->stores && c->column.n == 0))
            continue;
        if (bytes_is_null(c->field))
            note_stream_key(s, 0);
        else
            note_field(s, c->field, 0);
    }
    for (int i = 0; i < r->n_constants; i++)
        if (is_column(s, r->constants[i].name))
            note_other(s, BYTES_NULL, true, 0);
}

static void note_function(void *arg, const struct fn_facts *facts)
{
    struct column_search *s = arg;
    bool is_assigned = false, gets_key = false;

    for (const struct fn_move *m = facts->moves; m < facts->moves + facts->n_moves; m++) {
        if (!bytes_eq(m->to, s->column))
            continue;
        is_assigned = true;
        gets_key |= m->may_be_key || (m->kind == MOVE_FIELD && is_key_field(s, m->from));
    }
    for (const struct fn_row *r = facts->rows; r < facts->rows + facts->n_rows; r++) {
        if (strcmp(r->table, s->plan->tables[s->table].name) != 0 ||
            !(r->writes || s->counts_reads))
            continue;
        note_call(s, r);
        if (r->puts_record && !is_assigned)
            note_field(s, s->column, 0);
        s->found.may_have_key |= gets_key || (r->stores_record && is_key_field(s, s->column));
    }
}

static struct column_sources search_column(struct column_search s)
{
    for (s.node = s.plan->nodes; s.node < s.plan->nodes + s.plan->n_nodes; s.node++) {
        const struct node_effects *x = s.node->effects;

        if (s.node->key_flow == NULL)
            continue;
        for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++)
            if ((use->role == ROLE_COLUMN || (use->role == ROLE_LOOKUP_KEY && s.counts_joins)) &&
                use->table == s.table && is_column(&s, use->name))
                note_use(&s, use);
        fn_facts_of_node(s.node, note_function, &s);
    }
    return s.found;
}

struct column_sources plan_column_writes(const struct plan *p, int table, struct bytes column,
                                         bool is_whole_key)
{
    return search_column((struct column_search){
        .plan = p, .table = table, .column = column, .is_whole_key = is_whole_key});
}

// Examines a result of an aggregate. It is known only if it comes from a field that is not the key.
static struct column_sources search_group_result(struct plan_node *n, struct bytes column)
{
    struct column_search s = {.node = n};

    for (int i = 0; i < n->aggregate.n; i++) {
        const struct plan_aggregate *a = &n->aggregate.aggs[i];
        const struct plan_expr *x = a->has_kept ? &a->kept : &a->arg;

        if (bytes_eq(a->name, column) && a->has_arg && !bytes_is_null(plan_expr_path(x)))
            note_field(&s, plan_expr_path(x), x->line);
    }
    return s.found.has_key ? (struct column_sources){.may_have_key = true} : s.found;
}

// Examines a column of an aggregate's table.
static struct column_sources search_group(struct plan_node *n, struct bytes column)
{
    struct arena a = {0};
    const char **names = plan_key_fields(n, &a);
    struct column_sources c = search_group_result(n, column);

    for (int i = 0; i == 0 || i < n->n_key_names; i++) {
        if (!bytes_eq_str(column, names[i]))
            continue;
        c.has_key = i == n->key_flow->part;
        if (!c.has_key)
            c = (struct column_sources){.node = n, .line = n->line, .field = column};
    }
    arena_deinit(&a);
    return c;
}

struct column_sources plan_column_uses(const struct plan *p, int table, struct bytes column,
                                       bool is_whole_key)
{
    const struct plan_table *t = &p->tables[table];

    if (t->broadcast)
        return (struct column_sources){0};
    if (t->aggregate >= 0)
        return search_group(&p->nodes[t->aggregate], column);
    return search_column((struct column_search){.plan = p,
                                                .table = table,
                                                .column = column,
                                                .is_whole_key = is_whole_key,
                                                .counts_reads = true,
                                                .counts_joins = true});
}

static bool is_updated(struct plan *p, int table)
{
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_adds(p, n, table) ||
            (plan_node_uses(n, table, TABLE_FN_READ) && plan_node_uses(n, table, TABLE_FN_WRITE)))
            return true;
    return false;
}

// Returns the sources of a column of the primary key if they show a shared row, and else none.
static struct column_sources find_shared_rows(struct plan *p, int table)
{
    const struct type *row = plan_row_type(p, table);
    struct column_sources none = {0}, mixed = {0}, other = {0};
    bool stores_key = false, is_known = true;
    int n_key = 0;

    for (size_t i = 0; i < row->n_fields; i++)
        n_key += plan_is_key_column(p, table, row->fields[i].name);
    for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++) {
        bool is_key = plan_is_key_column(p, table, f->name);
        struct column_sources c =
            search_column((struct column_search){.plan = p,
                                                 .table = table,
                                                 .column = f->name,
                                                 .is_whole_key = is_key && n_key == 1,
                                                 .counts_reads = true});

        stores_key = stores_key || c.has_key || c.may_have_key;
        if (!is_key)
            continue;
        if (c.has_key && c.node == NULL)
            return none;
        is_known = is_known && c.node != NULL;
        mixed = c.has_key ? c : mixed;
        other = other.node == NULL || other.is_constant ? c : other;
    }
    if (mixed.node != NULL)
        return mixed;
    return is_known && (other.is_constant || (!stores_key && is_updated(p, table))) ? other : none;
}

void plan_lint_shard_rows(struct plan *p)
{
    for (int t = 0; t < p->n_tables; t++) {
        if (!p->tables[t].by_key || p->tables[t].aggregate >= 0 || p->tables[t].select != NULL)
            continue;
        struct column_sources c = find_shared_rows(p, t);
        const char *source = c.is_constant ? "a constant" : "the key of a :by";

        if (c.node == NULL)
            continue;
        if (!bytes_is_null(c.field))
            source = arena_printf(&p->arena, "the field %.*s", BYTES_FMT(c.field));
        plan_warn(
            p, CODE("shard-key-differs"), c.line,
            "in %s: with shards, a row of table %s is chosen by %s instead of the topic's key, so "
            "each shard may have its own copy of that row. Put the topic's key into the primary "
            "key, or republish the records under the row's key with a job that has no shards",
            plan_node_word(c.node), p->tables[t].name, source)
            ->is_extension = true;
    }
}
