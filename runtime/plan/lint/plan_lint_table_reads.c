// SPDX-License-Identifier: Apache-2.0
//
// Warnings about a node that reads a table which other nodes write, from their read and write sets.
//
//   the writer gets its records from   the reader may see                                    law
//   another source                     the row before or after a change, as records arrive   2
//   the same source                    a later row, if it was blocked behind a parked one    3
//
// A join has its own warning for the first (operators/join_lint.c). The decision of a command is
// left out, because it is stored as events and never repeated.
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_passes.h"

static bool is_source(const struct plan *p, int node)
{
    return p->nodes[node].kind == NODE_SOURCE && !plan_is_command_source(&p->nodes[node]);
}

// Returns whether the node overwrites rows without reading them, so that it does not wait for a
// parked record that has only read them.
static bool writes_blindly(struct plan *p, const struct plan_node *n, int table)
{
    const struct type *row = plan_row_type(p, table);

    for (size_t i = 0; i < row->n_fields; i++)
        if (plan_node_overwrites(n, table, row->fields[i].name) &&
            !plan_is_key_column(p, table, row->fields[i].name))
            return true;
    return plan_node_uses(n, table, TABLE_FN_WRITE) && !plan_node_uses(n, table, TABLE_FN_READ);
}

// Returns whether the node looks up the row of the record's own key, whose later writers wait too.
static bool looks_up_own_row(const struct plan_node *n)
{
    for (size_t i = 0; i < n->effects->n_uses; i++)
        if (n->effects->uses[i].role == ROLE_LOOKUP_KEY &&
            plan_expr_is_key(n->effects->uses[i].expr))
            return true;
    return false;
}

static bool share_source(const struct plan *p, int a, int b)
{
    for (int source = 0; source < p->n_nodes; source++)
        if (is_source(p, source) && plan_reaches(p, source, a) && plan_reaches(p, source, b))
            return true;
    return false;
}

// Returns a node on another branch of the reader's source that can overtake it, or NULL.
static const struct plan_node *overtaking_writer(struct plan *p, int reader, int table)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (!plan_reaches(p, reader, i) && !plan_reaches(p, i, reader) &&
            writes_blindly(p, &p->nodes[i], table) && share_source(p, i, reader))
            return &p->nodes[i];
    return NULL;
}

// Returns whether it has warned.
static bool lint_read(struct plan *p, int reader, int table)
{
    const struct plan_node *n = &p->nodes[reader], *source = plan_racing_source(p, reader, table);
    const char *name = p->tables[table].name;

    if (source != NULL && plan_node_uses(n, table, TABLE_FN_READ))
        plan_warn(p, n->line,
                  "in %s: what ctx.db finds in %s depends on whether a record arrives before or "
                  "after a change from \"%s\". For the row at the record's time, give the table a "
                  "history, and use :join with at = \"$time\", wait = \"1m\" (law 2)",
                  plan_node_word(n), name, source->source.topic);
    if (source != NULL)
        return true;
    if (p->errors.park != PARK_KEY || looks_up_own_row(n) ||
        plan_node_uses(n, table, TABLE_FN_WRITE))
        return false;

    const struct plan_node *writer = overtaking_writer(p, reader, table);
    if (writer != NULL)
        plan_warn(p, n->line,
                  "in %s: a record that is blocked behind a parked one reads %s only when it "
                  "continues, and then sees what line %d has written meanwhile. For the row at the "
                  "record's time, give the table a history, and use :join with at = \"$time\" "
                  "(law 3)",
                  plan_node_word(n), name, writer->line);
    return writer != NULL;
}

void plan_lint_table_reads(struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        bool has_warned = i == plan_commands_node(p);

        for (int t = 0; t < p->n_tables && !has_warned; t++)
            if (plan_node_uses(n, t, TABLE_LOOKUP | TABLE_FN_READ) ||
                (plan_node_uses(n, t, TABLE_BEHIND_VIEW) && p->tables[t].select == NULL))
                has_warned = lint_read(p, i, t);
    }
}
