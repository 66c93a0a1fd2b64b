// SPDX-License-Identifier: Apache-2.0
//
// changes() of a table stands after whatever writes the table: into, actions of match, and every
// function, since ctx.db reaches all tables. They become its inputs, for the order of nodes and for
// watermarks; the changes themselves come from the table.
//
// What stands after changes() cannot stand before it too. A function there is left out (that it
// does not write this table is checked as it runs: the engine bounds how long one record may go
// on), an into or an action there would feed itself and is refused.
//
// The writers of a materialized view are those of the tables that it reads.
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/plan_passes.h"

static bool writes_table(const struct plan *p, const struct plan_node *n, const char *name)
{
    int table = plan_table_find(p, name); // -1 for an aggregate's table that is generated later

    return (table >= 0 && plan_node_writes(n, table)) ||
           (n->kind == NODE_INTO && n->into.name != NULL && strcmp(n->into.name, name) == 0);
}

// Returns the name of the table `t`, or of a source of the view `t`, if the node writes it.
static const char *written_by(const struct plan *p, const struct plan_node *n,
                              const struct plan_table *t)
{
    for (int i = 0; i < t->n_sources; i++)
        if (writes_table(p, n, t->sources[i]))
            return t->sources[i];
    return writes_table(p, n, t->name) ? t->name : NULL;
}

static bool reads_marked(const struct plan_node *n, const bool *marked)
{
    for (int i = 0; i < n->n_inputs; i++)
        if (marked[n->inputs[i].node])
            return true;
    return false;
}

// Everything that `from` feeds, itself included.
static bool *mark_behind(struct plan *p, int from)
{
    bool *marked = arena_zalloc(&p->arena, (size_t)p->n_nodes * sizeof *marked);
    bool more = true;

    marked[from] = true;
    while (more) {
        more = false;
        for (int i = 0; i < p->n_nodes; i++)
            if (!marked[i] && reads_marked(&p->nodes[i], marked))
                marked[i] = more = true;
    }
    return marked;
}

static int stand_behind(struct plan *p, int index, struct err *e)
{
    struct plan_node *n = &p->nodes[index];
    const struct plan_table *t = &p->tables[n->changes.table];
    const bool *behind = mark_behind(p, index);

    n->n_inputs = 0;
    for (int i = 0; i < p->n_nodes; i++) {
        const char *written = written_by(p, &p->nodes[i], t);
        bool writes = written != NULL;

        if (writes && behind[i] && t->select != NULL)
            return plan_reject(p, t->line, e,
                               "view %s: depends on itself: %s -> %s -> %s, because its %s() "
                               "write%s table %s on line %d",
                               t->name, t->name, written, t->name, plan_node_word(n),
                               plan_is_table_changelog(n) ? "s" : "", written, p->nodes[i].line);
        if (writes && behind[i])
            return plan_reject(p, p->nodes[i].line, e,
                               "in %s: it writes table %s, whose %s() (line %d) %s its "
                               "input: that is an endless loop",
                               plan_node_word(&p->nodes[i]), n->changes.name, plan_node_word(n),
                               n->line, plan_is_table_changelog(n) ? "is" : "are");
        if (!behind[i] && !plan_node_has(&p->nodes[i], TRAIT_READ_ONLY) &&
            (writes || plan_node_calls_lua(&p->nodes[i])))
            n->inputs[n->n_inputs++] = (struct plan_input){.node = i, .port = OUT_CHANGES};
    }
    if (n->n_inputs == 0 && t->select != NULL)
        return plan_reject(p, n->line, e, "in %s: nothing writes a table that view %s reads",
                           plan_node_word(n), t->name);
    if (n->n_inputs == 0)
        return plan_reject(p, n->line, e, "in %s: nothing writes table %s", plan_node_word(n),
                           n->changes.name);
    return 0;
}

// Gives changes() only the operators that write its table, so that what stands behind any changes()
// is known before the functions are placed.
static void stand_behind_operators(struct plan *p, struct plan_node *n)
{
    n->inputs = arena_zalloc(&p->arena, (size_t)p->n_nodes * sizeof *n->inputs);
    n->n_inputs = 0;
    for (int i = 0; i < p->n_nodes; i++)
        if (written_by(p, &p->nodes[i], &p->tables[n->changes.table]) != NULL)
            n->inputs[n->n_inputs++] = (struct plan_input){.node = i, .port = OUT_CHANGES};
}

int plan_pass_writers(struct plan *p, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];

        if (n->kind != NODE_CHANGES || n->changes.name == NULL)
            continue;
        n->changes.table = plan_table_find(p, n->changes.name);
        if (n->changes.table < 0)
            return plan_reject(p, n->line, e, "in changes: unknown table \"%s\"", n->changes.name);
        n->changes.latest |= p->tables[n->changes.table].select != NULL;
        stand_behind_operators(p, n);
    }
    for (int i = 0; i < p->n_nodes && rc == 0; i++)
        if (p->nodes[i].kind == NODE_CHANGES && p->nodes[i].changes.name != NULL)
            rc = stand_behind(p, i, e);
    return rc;
}
