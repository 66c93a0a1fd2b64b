// SPDX-License-Identifier: Apache-2.0
//
// The compiler passes that turn the loader's nodes into a plan that the engine can run:
//
//   table sets    analyses the Lua functions, and finds the tables that each node reads and writes
//   view sources  finds the tables that materialized views read
//   writers       makes the writers of a table the inputs of its changes()
//   checks        each operator validates its settings
//   edition       checks the job's edition
//   order         sorts the nodes topologically and finds the readers of each port
//   fields        builds one field plan per stream, compiles expressions against it and their
//                 input types, and names the key parts
//   names         assigns operator ids
//   tables        merges an aggregate with the table that shows its results
//   view readers  rejects joins with materialized views over the tables of aggregates
//   changelog     finds the nodes that the rows of changelog sources reach
//   field sets    completes the table sets, and finds the fields that each node takes and gives
//   key order     finds the temporal joins after which the order of a key's records matters
//   shards        checks that a job with shards groups its records by their partition key
//   debezium      finds the fields whose units matter, for sources that may read Debezium's events
//   uses          finds the fields of its subjects that the job uses
//   constants     finds the keys that all records share
//   fingerprints  hashes each node, with its inputs
//   lint          adds warnings
//
// The first error ends the passes with LEAT_ELOAD and "FILE:LINE: in OPERATOR: message". plan_free
// also frees an unfinished plan.
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/plan/plan_commit_delay.h"
#include "runtime/plan/plan_passes.h"

#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "runtime/plan/plan_debezium.h"
#include "runtime/plan/plan_shard.h"

// Checks a reader of OUT_CHANGES. The inputs of a table's changes() are the table's writers, which
// plan_pass_writers has added.
static int check_changes(const struct plan *p, const struct plan_node *n,
                         const struct plan_node *from, struct err *e)
{
    if (n->kind != NODE_CHANGES)
        return plan_reject(p, n->line, e, "in %s: this operator cannot read changes",
                           plan_node_word(n));
    if (n->changes.name == NULL &&
        (from->kind != NODE_AGGREGATE || from->aggregate.window.kind == WINDOW_LAST))
        return plan_reject(p, n->line, e, "in changes: the input must be a table or an aggregate");
    return 0;
}

static int check_port(const struct plan *p, const struct plan_node *n, const struct plan_input *in,
                      struct err *e)
{
    const struct plan_node *from = &p->nodes[in->node];

    if (in->port == OUT_CHANGES)
        return check_changes(p, n, from, e);
    if (plan_node_has(from, TRAIT_SINK))
        return plan_reject(p, n->line, e, "in %s: %s has no output", plan_node_word(n),
                           plan_node_word(from));
    if (in->port == OUT_MAIN || in->port == OUT_REST)
        return 0;
    if (from->kind == NODE_AGGREGATE && from->aggregate.window.kind != WINDOW_NONE)
        return 0;
    return plan_reject(p, n->line, e, "in %s: %s() needs an aggregate %s", plan_node_word(n),
                       plan_port_names[in->port],
                       from->kind == NODE_AGGREGATE ? "with a window" : "before it");
}

static int check_inputs(const struct plan *p, const struct plan_node *n, struct err *e)
{
    bool source = n->word->after == PLACE_FILE && n->word->returns != PLACE_ENTITY;
    int rc = 0;

    if (source != (n->n_inputs == 0))
        return plan_reject(p, n->line, e, "in %s: it has %s input", plan_node_word(n),
                           source ? "an" : "no");
    for (int i = 0; i < n->n_inputs && rc == 0; i++) {
        ASSERT(n->inputs[i].node >= 0 && n->inputs[i].node < p->n_nodes);
        rc = check_port(p, n, &n->inputs[i], e);
    }
    return rc;
}

static int check_node(struct plan *p, struct plan_node *n, struct err *e)
{
    int rc = check_inputs(p, n, e);

    if (rc != 0)
        return rc;
    if (n->word->refine != NULL)
        n->word->refine(n, &n->traits);
    return n->word->check != NULL ? n->word->check(p, n, e) : 0;
}

static int check_plan(struct plan *p, struct err *e)
{
    int rc = 0;

    if (p->job == NULL)
        return plan_reject(p, 1, e, "the job has no name: start with  job \"name\" {}");
    if (p->n_nodes == 0)
        return plan_reject(p, 1, e, "the job has no source: add a  from \"topic\"");
    for (int i = 0; i < p->n_tables; i++)
        if (plan_table_find(p, p->tables[i].name) != i)
            return plan_reject(p, p->tables[i].line, e, "table %s is declared twice",
                               p->tables[i].name);
    for (int i = 0; i < p->n_nodes && rc == 0; i++)
        rc = check_node(p, &p->nodes[i], e);
    if (rc == 0 && !p->rebuild.mute && plan_has_sinks(p))
        return plan_reject(p, plan_next_sink(p, NULL)->line, e,
                           "a job with sinks cannot set rebuild = { outputs = \"publish\" }, which "
                           "would deliver its history again: remove the setting, or give the sink "
                           "a job of its own");
    return rc;
}

static bool is_finished(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        ASSERT(n->id != NULL && n->fields != NULL && n->out_fields != NULL);
        ASSERT(n->kind == n->word->kind);
        ASSERT(n->on_changelog || !n->retracts);
        ASSERT(n->retracts || !n->tracks_rows);
        ASSERT(n->shape == 0 || !plan_node_has(n, TRAIT_STATELESS));
        for (int k = 0; k < n->n_inputs; k++)
            ASSERT(n->inputs[k].node < i);
    }
    for (int t = 0; t < p->n_tables; t++)
        ASSERT(p->tables[t].aggregate < 0 || p->nodes[p->tables[t].aggregate].aggregate.table == t);
    return true;
}

int plan_finish(struct plan *p, struct err *e)
{
    int rc;

    for (struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++) {
        t->definition = definition_of_table(t->body, &p->arena);
        t->aggregate = -1;
    }
    plan_pass_table_sets(p);
    rc = plan_pass_view_sources(p, e);
    if (rc == 0)
        rc = plan_pass_writers(p, e);
    if (rc == 0)
        rc = check_plan(p, e);
    if (rc == 0)
        rc = plan_pass_edition(p, e);
    if (rc == 0)
        rc = plan_pass_commit_delay(p, e);
    if (rc == 0)
        rc = plan_check_postgres_targets(p, e);
    if (rc == 0)
        rc = plan_pass_order(p, e);
    if (rc == 0)
        rc = plan_pass_fields(p, e);
    if (rc == 0)
        rc = plan_pass_names(p, e);
    if (rc == 0)
        rc = plan_pass_tables(p, e);
    if (rc == 0)
        rc = plan_pass_view_readers(p, e);
    if (rc == 0)
        rc = plan_pass_changelog(p, e);
    if (rc != 0)
        return rc;
    plan_pass_table_sets(p);
    plan_pass_field_sets(p);
    plan_pass_key_order(p);
    if (plan_is_sharded(p))
        rc = plan_pass_shards(p, e);
    if (rc == 0)
        rc = plan_pass_debezium(p, e);
    if (rc != 0)
        return rc;
    plan_pass_uses(p);
    plan_pass_constant_keys(p);
    plan_pass_copied_nulls(p);
    plan_pass_fingerprints(p);
    plan_pass_lint(p);
    plan_lint_nulls(p);
    DEBUG_ASSERT(is_finished(p));
    return 0;
}
