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
#include "runtime/plan/lint/plan_lint_table_reads.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_passes.h"

static void find_sql(void *arg, struct fn *f)
{
    const struct fn_facts *facts = fn_facts(f);

    if (fact_may(facts->uses_sql) && name_set_has(&facts->constants, BYTES_LIT("sql")))
        *(bool *)arg = true;
}

bool plan_node_uses_sql(struct plan_node *n)
{
    bool found = false;

    plan_node_fns(n, find_sql, &found);
    return found;
}

static bool is_source(const struct plan *p, int node)
{
    return p->nodes[node].kind == NODE_SOURCE && !plan_is_command_source(&p->nodes[node]);
}

// Returns whether the node writes rows without reading them, so that it does not wait for a parked
// record that has only read them. A table action never reads, even beside a function that does.
static bool writes_blindly(const struct plan_node *n, int table)
{
    return plan_node_uses(n, table, TABLE_STORE) ||
           (plan_node_uses(n, table, TABLE_FN_WRITE) && !plan_node_uses(n, table, TABLE_FN_READ));
}

// Returns the node that has given the key to the records that reach `n`.
static const struct plan_node *key_giver(const struct plan *p, const struct plan_node *n)
{
    do
        n = &p->nodes[n->inputs[0].node];
    while (n->n_inputs > 0 && n->effects->of.key != KEY_REPLACED);
    return n;
}

// Returns the field that the expression consists of, or BYTES_NULL.
static struct bytes field_of(const struct plan_expr *x)
{
    bool is_field =
        x->compiled != NULL && expr_is_path(x->compiled, NULL) && expr_paths(x->compiled) == 1;

    return is_field ? expr_path(x->compiled, 0) : BYTES_NULL;
}

static bool is_record_key(const struct plan_node *giver, const struct plan_expr *x)
{
    struct bytes key = BYTES_NULL;

    if (giver->kind == NODE_SOURCE && giver->source.has_key)
        key = field_of(&giver->source.key);
    if (giver->kind == NODE_BY && giver->by.n == 1)
        key = field_of(&giver->by.parts[0].expr);
    return plan_expr_is_key(x) || (!bytes_is_null(key) && bytes_eq(key, field_of(x)));
}

// Returns whether the node looks up the row of the record's own key, and the writer's records have
// the same kind of key. The later writers of that row are then blocked too.
static bool looks_up_own_row(const struct plan *p, const struct plan_node *n,
                             const struct plan_node *writer)
{
    const struct node_effects *x = n->effects;

    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++)
        if (use->role == ROLE_LOOKUP_KEY && is_record_key(key_giver(p, n), use->expr))
            return key_giver(p, n) == key_giver(p, writer);
    return false;
}

// Returns whether the `into` fills a column of its table's primary key from the field.
static bool writes_key_from(struct plan *p, const struct plan_node *into, struct bytes field)
{
    const struct node_effects *x = into->effects;

    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++)
        if (plan_is_key_column(p, use->table, use->name) &&
            bytes_eq(use->expr != NULL ? field_of(use->expr) : use->name, field))
            return !bytes_is_null(field);
    return false;
}

// Returns whether each record that the join gets also writes the row that it looks up. A blocked
// record then holds that row.
static bool writes_looked_up_row(struct plan *p, const struct plan_node *n,
                                 const struct plan_node *writer)
{
    const struct node_effects *x = n->effects;

    if (writer->kind != NODE_INTO || !plan_node_has(n, TRAIT_LOOKS_UP))
        return false;
    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++)
        if (use->role == ROLE_LOOKUP_KEY && !writes_key_from(p, writer, field_of(use->expr)))
            return false;
    for (; n->n_inputs == 1; n = &p->nodes[n->inputs[0].node])
        if (n->inputs[0].node == writer->inputs[0].node &&
            n->inputs[0].port == writer->inputs[0].port)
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

// Returns a node on another branch of the reader's source, or in another case of its :match, that
// can overtake it. Returns NULL if there is none.
static const struct plan_node *overtaking_writer(struct plan *p, int reader, int table)
{
    for (int i = 0; i < p->n_nodes; i++)
        if ((i == reader || (!plan_reaches(p, reader, i) && !plan_reaches(p, i, reader))) &&
            writes_blindly(&p->nodes[i], table) && share_source(p, i, reader) &&
            !looks_up_own_row(p, &p->nodes[reader], &p->nodes[i]) &&
            !writes_looked_up_row(p, &p->nodes[reader], &p->nodes[i]))
            return &p->nodes[i];
    return NULL;
}

static const char *advice(const struct plan_table *t)
{
    if (t->select != NULL || t->aggregate >= 0)
        return "To follow later changes, write the records to a table and join in a materialized "
               "view";
    return t->history != NULL ? "For the row at the record's time, use :join with at = \"$time\", "
                                "wait = \"1m\""
                              : "For the row at the record's time, give the table a history, and "
                                "use :join with at = \"$time\", wait = \"1m\"";
}

// Returns whether it has warned.
static bool lint_read(struct plan *p, int reader, int table)
{
    const struct plan_node *n = &p->nodes[reader], *source = plan_racing_source(p, reader, table);
    const char *name = p->tables[table].name;
    bool uses_sql = plan_node_uses_sql(&p->nodes[reader]);

    if (source != NULL && plan_node_uses(n, table, TABLE_FN_READ))
        plan_warn(p, n->line,
                  "in %s: %s %s depends on whether a record arrives before or after a change from "
                  "\"%s\". %s (law 2)",
                  plan_node_word(n),
                  uses_sql ? "whatever ctx.db:sql reads from" : "what ctx.db finds in", name,
                  source->source.topic, advice(&p->tables[table]));
    if (source != NULL) // a function's read of a view is reported for the view
        return plan_node_uses(n, table, TABLE_LOOKUP | TABLE_FN_READ);
    // SQL has a warning of its own under law 3.
    if (p->errors.park != PARK_KEY || uses_sql || plan_node_uses(n, table, TABLE_FN_WRITE))
        return false;

    const struct plan_node *writer = overtaking_writer(p, reader, table);
    if (writer != NULL)
        plan_warn(p, n->line,
                  "in %s: a record that is blocked behind a parked one reads %s only when it "
                  "continues, and then sees what line %d has written meanwhile. %s (law 3)",
                  plan_node_word(n), name, writer->line, advice(&p->tables[table]));
    return writer != NULL;
}

// Warns that SQL does not hide expired rows, as the methods of a table do.
static void lint_expired(struct plan *p, struct plan_node *n)
{
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++) {
        if (t->ttl == NULL || !plan_node_uses_sql(n))
            continue;
        plan_warn(p, n->line,
                  "in %s: if ctx.db:sql reads %s, it sees expired rows until the watermark has "
                  "passed them. Use ctx.db.%s:get, which does not (law 2)",
                  plan_node_word(n), t->name, t->name);
        return;
    }
}

void plan_lint_table_reads(struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        bool has_warned = i == plan_commands_node(p);

        if (!has_warned)
            lint_expired(p, &p->nodes[i]);
        for (int t = 0; t < p->n_tables && !has_warned; t++)
            if (plan_node_uses(n, t, TABLE_LOOKUP | TABLE_FN_READ) ||
                (plan_node_uses(n, t, TABLE_BEHIND_VIEW) && p->tables[t].select == NULL))
                has_warned = lint_read(p, i, t);
    }
}
