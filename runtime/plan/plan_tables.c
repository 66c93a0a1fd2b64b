// SPDX-License-Identifier: Apache-2.0
//
// An aggregate and the table that shows it become one: the operator's state lives in a hidden
// column of the table's own rows, so that a dirty key costs one row write per commit instead of
// two.
//
// A table that nobody declared is made here. Its primary key starts with the window, because rows
// of the windows that are open then lie beside each other: a commit touches few pages, and the
// B-tree grows at its right edge only. Keys, min, max, first, last and sum keep the type they came
// with (`any`, or a decimal whose scale is known, so that SQL's own sum of them is exact too).
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/plan_passes.h"

#include "runtime/plan/plan_names.h"

static void column_name(struct buf *b, struct bytes name)
{
    buf_append_byte(b, '"');
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] == '"')
            buf_append_byte(b, '"');
        buf_append_byte(b, name.p[i]);
    }
    buf_append_byte(b, '"');
}

// Decimals and time(6) keep their scale; what else keeps its own type is `any`.
static const char *scaled_type(struct plan *p, const struct type *t)
{
    if (t->kind == TYPE_TIME && t->scale > 0)
        return "time(6)";
    if (t->kind != TYPE_DECIMAL || t->precision == 0)
        return "any";
    return arena_printf(&p->arena, "decimal(%d,%d)", t->precision, t->scale);
}

static const char *column_type(struct plan *p, const struct plan_aggregate *a)
{
    return a->function->column != NULL ? a->function->column
                                       : scaled_type(p, plan_result_type(p, a));
}

static void declare_key(struct plan *p, struct buf *b, const struct plan_node *n)
{
    const char **names = plan_key_fields(n, &p->arena);

    for (int i = 0; i < n->n_key_names; i++) {
        column_name(b, bytes_str(names[i]));
        buf_printf(b, " %s not null,\n", scaled_type(p, n->key_types[i]));
    }
    if (n->n_key_names == 0)
        buf_printf(b, "\"%s\" any not null,\n", names[0]);
}

static void write_key(struct plan *p, struct buf *b, const struct plan_node *n)
{
    const char **names = plan_key_fields(n, &p->arena);

    for (int i = 0; i < n->n_key_names; i++) {
        column_name(b, bytes_str(names[i]));
        buf_append_str(b, i + 1 < n->n_key_names ? ", " : "");
    }
    if (n->n_key_names == 0)
        column_name(b, bytes_str(names[0]));
}

static const char *body_of(struct plan *p, const struct plan_node *n)
{
    bool windowed = n->aggregate.window.kind != WINDOW_NONE;
    struct buf b = BUF_EMPTY;
    const char *body;

    if (windowed)
        buf_append_str(&b, "window_start time not null,\nwindow_end time not null,\n");
    declare_key(p, &b, n);
    for (int i = 0; i < n->aggregate.n; i++) {
        column_name(&b, n->aggregate.aggs[i].name);
        buf_printf(&b, " %s,\n", column_type(p, &n->aggregate.aggs[i]));
    }
    buf_append_str(&b, windowed ? "primary key (window_start, " : "primary key (");
    write_key(p, &b, n);
    buf_append_str(&b, ")");
    body = arena_strdup(&p->arena, buf_cstr(&b));
    buf_deinit(&b);
    return body;
}

static int check_names(const struct plan *p, const struct plan_node *n, struct err *e)
{
    for (int i = 0; i < n->aggregate.n; i++) {
        struct bytes name = n->aggregate.aggs[i].name;
        bool taken = bytes_eq_str(name, "window_start") || bytes_eq_str(name, "window_end");
        for (int k = 0; k < i; k++)
            taken = taken || bytes_eq(name, n->aggregate.aggs[k].name);
        if (taken)
            return plan_reject(
                p, n->line, e,
                "in aggregate: the name \"%.*s\" is reserved for the window: choose another",
                BYTES_FMT(name));
    }
    return 0;
}

static int make_table(struct plan *p, const struct plan_node *agg, const struct plan_node *into)
{
    const char *body = body_of(p, agg);
    struct plan_table *grown;

    grown = arena_alloc(&p->arena, ((size_t)p->n_tables + 1) * sizeof *grown);
    if (p->n_tables > 0)
        memcpy(grown, p->tables, (size_t)p->n_tables * sizeof *grown);
    grown[p->n_tables] = (struct plan_table){
        .name = into->into.name,
        .body = body,
        .definition = definition_of_table(body, &p->arena),
        .line = into->line,
        .without_rowid = true,
        .generated = true,
        .aggregate = -1,
    };
    p->tables = grown;
    return p->n_tables++;
}

static bool written_elsewhere(const struct plan *p, const struct plan_node *into)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (&p->nodes[i] != into && plan_node_writes(&p->nodes[i], into->into.table))
            return true;
    return false;
}

static int fuse(struct plan *p, struct plan_node *agg, struct plan_node *into, struct err *e)
{
    struct plan_table *t;

    if (into->into.n > 0 || into->n_inputs > 1)
        return plan_reject(p, into->line, e,
                           "in into: an aggregate's table takes its columns by name, and only from "
                           "that aggregate");
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_CHANGES && p->nodes[i].changes.table >= 0 &&
            p->nodes[i].changes.table == into->into.table)
            return plan_reject(p, p->nodes[i].line, e,
                               "in %s: table %s belongs to an aggregate: %s",
                               plan_node_word(&p->nodes[i]), into->into.name,
                               plan_is_table_changelog(&p->nodes[i])
                                   ? "read the changelog() of a materialized view over it"
                                   : "write :changes() after the :aggregate");
    if (agg->aggregate.table >= 0)
        return plan_reject(p, into->line, e, "in into: the aggregate already writes a table");
    if (into->into.table < 0) {
        into->into.table = make_table(p, agg, into);
        plan_pass_table_sets(p);
    }
    if (written_elsewhere(p, into))
        return plan_reject(
            p, into->line, e,
            "in into: table %s is also written elsewhere; an aggregate needs its own",
            p->tables[into->into.table].name);
    t = &p->tables[into->into.table];
    t->aggregate = (int)(agg - p->nodes);
    t->constrained = t->definition.clauses & (DEF_CHECK | DEF_UNIQUE | DEF_REFERENCES);
    agg->aggregate.table = into->into.table;
    into->writes_rows = false;
    return 0;
}

static int into_table(struct plan *p, struct plan_node *into, struct err *e)
{
    struct plan_node *from = &p->nodes[into->inputs[0].node];
    bool of_aggregate = from->kind == NODE_AGGREGATE && into->inputs[0].port == OUT_MAIN &&
                        from->aggregate.window.kind != WINDOW_LAST;

    if (into->into.table < 0 && into->into.name != NULL)
        into->into.table = plan_table_find(p, into->into.name);
    if (of_aggregate)
        return fuse(p, from, into, e);
    if (into->into.table < 0)
        return plan_reject(p, into->line, e,
                           "in into: table \"%s\" is not declared; write  table \"%s\" [[columns]]",
                           into->into.name, into->into.name);
    return 0;
}

// A table may change its mind, a stream may not: nothing but a table reads an aggregate as it is.
static int check_readers(const struct plan *p, const struct plan_node *agg, struct err *e)
{
    if (agg->aggregate.window.kind == WINDOW_LAST)
        return 0;
    for (int i = 0; i < agg->n_outs[OUT_MAIN]; i++) {
        const struct plan_node *n = &p->nodes[agg->outs[OUT_MAIN][i].node];
        if (n->kind != NODE_INTO)
            return plan_reject(p, n->line, e,
                               "in %s: an aggregate is a table; put :final() before it for the "
                               "windows that have closed",
                               plan_node_word(n));
    }
    return 0;
}

int plan_pass_tables(struct plan *p, struct err *e)
{
    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];
        int rc = 0;

        if (n->kind == NODE_AGGREGATE) {
            rc = check_names(p, n, e);
            if (rc == 0)
                rc = check_readers(p, n, e);
        } else if (n->kind == NODE_INTO) {
            rc = into_table(p, n, e);
        }
        if (rc != 0)
            return rc;
    }
    return 0;
}
