// SPDX-License-Identifier: Apache-2.0
//
// The warnings of `leat check` about plans that are valid but probably mistaken. This file has the
// warnings that involve several nodes. Warnings about one operator are in its `lint` hook, and
// warnings about tables are in projections/tables/check.c.
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_postgres_validation.h"

// Returns whether the node may write tables, and so is useful even if nothing reads its output.
static bool may_write(struct plan *p, struct plan_node *n)
{
    return n->kind == NODE_MATCH || (plan_node_has_fn(n) && p->n_tables > 0);
}

static bool is_read(const struct plan_node *n)
{
    for (int port = 0; port < OUT_PORTS; port++)
        if (n->n_outs[port] > 0)
            return true;
    return false;
}

static void lint_unread(struct plan *p, struct plan_node *n)
{
    if (plan_node_has(n, TRAIT_SINK) || is_read(n) || may_write(p, n))
        return;
    if (n->kind == NODE_AGGREGATE)
        plan_warn(
            p, n->line,
            "in aggregate: its results are unused: add :into \"name\", :final() or :changes()");
    else
        plan_warn(p, n->line, "in %s: nothing reads this stream: end it with :to or :into",
                  plan_node_word(n));
}

static void lint_unwritten(struct plan *p, int table)
{
    bool written = p->tables[table].select != NULL;

    for (int i = 0; i < p->n_nodes; i++)
        written = written || !p->nodes[i].native || plan_node_writes(&p->nodes[i], table);
    if (!written)
        plan_warn(p, p->tables[table].line, "table %s: nothing writes it", p->tables[table].name);
}

static const struct plan_node *source_of(const struct plan *p, const char *topic)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && strcmp(p->nodes[i].source.topic, topic) == 0)
            return &p->nodes[i];
    return NULL;
}

static void lint_cycles(struct plan *p)
{
    const struct plan_node *source;

    if (p->errors.dead != NULL && (source = source_of(p, p->errors.dead)) != NULL)
        plan_warn(p, source->line,
                  "from \"%s\" reads the dead-letter topic (errors.dead): each dead letter would "
                  "fail again, endlessly",
                  p->errors.dead);
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        if (n->kind == NODE_TO && (source = source_of(p, n->to.topic)) != NULL &&
            !plan_is_entity_source(source))
            plan_warn(p, n->line,
                      "in to: the job also reads \"%s\" (line %d), so it consumes its own output",
                      n->to.topic, source->line);
    }
}

static void lint_idle(struct plan *p, int source)
{
    const struct plan_node *s = &p->nodes[source];

    if (s->kind != NODE_SOURCE || s->source.idle_ms >= 0 || s->source.changelog)
        return;
    for (int i = source + 1; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        if (n->traits.waits == NULL || !plan_reaches(p, source, i))
            continue;
        plan_warn(p, s->line,
                  "from \"%s\" has idle = false: the %s of line %d wait for its next record, "
                  "however long that takes",
                  s->source.topic, n->traits.waits, n->line);
        return;
    }
}

// --- changes() treated as rows ---

static bool carries_changes(const struct plan *p, const struct plan_node *n)
{
    while (n->n_inputs > 0 && n->kind != NODE_CHANGES) {
        if (n->inputs[0].port != OUT_MAIN && n->inputs[0].port != OUT_REST)
            return false;
        n = &p->nodes[n->inputs[0].node];
        if (n->kind != NODE_CHANGES && !plan_node_has(n, TRAIT_SAME_VALUE | TRAIT_PASSES_ROWS))
            return false;
    }
    return n->kind == NODE_CHANGES && !plan_is_table_changelog(n);
}

// Warns, once per job, that an aggregate over changes() counts changes instead of rows.
static void lint_counted(struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        if (n->kind != NODE_AGGREGATE || !carries_changes(p, n))
            continue;
        plan_warn(p, n->line,
                  "in aggregate: downstream of changes() it counts changes, not rows: a row that "
                  "changes twice counts twice, and deletions count too. To count rows, use a view "
                  "(select ..., count(*) from the table group by ...) (law 4)");
        return;
    }
}

// Returns whether a `to` publishes each row change under the row's key, as in a changelog topic.
static bool keeps_row_key(const struct plan *p, const struct plan_node *to)
{
    for (const struct plan_node *n = to; n->kind != NODE_CHANGES; n = &p->nodes[n->inputs[0].node])
        if (n->kind == NODE_BY)
            return false;
    return !to->to.has_key;
}

// Warns about a filter after changes(): it drops events but does not retract earlier writes.
static void lint_stale(struct plan *p, struct plan_node *sink)
{
    struct plan_node *n = sink, *filter = NULL;
    bool is_copy = sink->kind == NODE_INTO && sink->into.n == 0;

    if ((!is_copy && sink->kind != NODE_TO) || !carries_changes(p, sink))
        return;
    for (; n->kind != NODE_CHANGES; n = &p->nodes[n->inputs[0].node])
        if (plan_node_has(n, TRAIT_SAME_VALUE) && !plan_node_has(n, TRAIT_MERGES) &&
            (n->traits.row_effects & ROWS_FILTERED))
            filter = n;
    if (filter != NULL && is_copy)
        plan_warn(
            p, filter->line,
            "in %s: a row of %s becomes stale when its next change is filtered out. For the rows "
            "that currently match, use a view (select * from the table where ...) (law 4)",
            plan_node_word(filter), p->tables[sink->into.table].name);
    // A filter on $old deliberately selects changes as events, so it gets no warning.
    else if (filter != NULL && keeps_row_key(p, sink) && !plan_node_reads_old(filter))
        plan_warn(p, filter->line,
                  "in %s: no tombstone is published when a row stops passing, so \"%s\" keeps its "
                  "last value that passed. To publish one, filter with :map(function(v) return v "
                  "and CONDITION and v or null end), and test fields that may be nil first (law 4)",
                  plan_node_word(filter), sink->to.topic);
}

// Warns if a job copies one table's changes into another table whose primary key lacks a column of
// the first table's key. The copy then cannot identify the row that a change replaces.
static void lint_rekeyed(struct plan *p, const struct plan_node *into)
{
    const struct plan_node *n = into;
    const struct type *row;

    if (into->kind != NODE_INTO || into->into.n > 0 || !carries_changes(p, into))
        return;
    while (n->kind != NODE_CHANGES && (n == into || plan_node_has(n, TRAIT_SAME_VALUE)))
        n = &p->nodes[n->inputs[0].node];
    if (n->kind != NODE_CHANGES || n->changes.table < 0)
        return;
    row = plan_row_type(p, n->changes.table);
    for (size_t i = 0; i < row->n_fields; i++) {
        struct bytes column = row->fields[i].name;

        if (!plan_is_key_column(p, n->changes.table, column) ||
            plan_is_key_column(p, into->into.table, column))
            continue;
        plan_warn(p, into->line,
                  "in into: the primary key of %s lacks %.*s, so its rows stay when those of %s "
                  "are deleted or get another key. Query %s through a view or an index (law 4)",
                  p->tables[into->into.table].name, BYTES_FMT(column), n->changes.name,
                  n->changes.name);
        return;
    }
}

// --- settings that cannot work as written ---

static void lint_dropped(struct plan *p, const struct plan_table *t)
{
    if (t->dropped != NULL)
        plan_warn(p, t->line,
                  "table %s: the second options table overrides `%s` of the first: put all options "
                  "in one table",
                  t->name, t->dropped);
}

static void lint_dead(struct plan *p)
{
    const char *dead = p->errors.dead;

    if (dead != NULL && (dead[0] == 0 || plan_check_topic(p, &p->nodes[0], dead, NULL) != 0))
        plan_warn(p, p->errors.line,
                  "errors.dead: invalid topic name \"%s\", so the job cannot run on a server: fix "
                  "the name or remove the setting",
                  dead);
}

static void lint_order(struct plan *p, struct plan_node *n)
{
    struct err warning = {0};

    if (plan_postgres_misorders(p, n, &warning))
        plan_warn(p, n->line, "%s", warning.text);
}

static bool is_rekeyed_changelog(const struct plan *p, const struct plan_node *n)
{
    for (int k = 0; k < n->n_inputs && n->on_changelog; k++)
        if (n->kind == NODE_BY || is_rekeyed_changelog(p, &p->nodes[n->inputs[k].node]))
            return true;
    return false;
}

// Warns about :by on a changelog: a tombstone has no fields from which to compute the new key.
static void lint_keyless(struct plan *p, const struct plan_node *n)
{
    if (plan_node_has(n, TRAIT_TIMERS) && is_rekeyed_changelog(p, n))
        plan_warn(p, n->line,
                  "in %s: after :by a tombstone of the changelog has no key, and is parked. Write "
                  "the changelog :into(t), and read t:changes(), which has the deleted row (law 4)",
                  plan_node_word(n));
}

static void find_sql(void *arg, struct fn *f)
{
    *(bool *)arg = *(bool *)arg || (f->ops->names_sql != NULL && f->ops->names_sql(f));
}

// Warns about ctx.db:sql. The engine cannot tell which rows raw SQL uses, so it cannot lock those
// rows while a failed record waits to be retried.
static void lint_sql(struct plan *p, struct plan_node *n)
{
    bool found = false;

    if (p->errors.park == PARK_KEY)
        plan_node_fns(n, find_sql, &found);
    if (found)
        plan_warn(p, n->line,
                  "in %s: a parked record does not block records of other keys from the rows that "
                  "ctx.db:sql uses. Use get, put, patch, add and delete of ctx.db.TABLE (law 3)",
                  plan_node_word(n));
}

void plan_pass_lint(struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++) {
        if (p->nodes[i].word->lint != NULL)
            p->nodes[i].word->lint(p, &p->nodes[i]);
        lint_unread(p, &p->nodes[i]);
        lint_idle(p, i);
        lint_order(p, &p->nodes[i]);
        lint_stale(p, &p->nodes[i]);
        lint_rekeyed(p, &p->nodes[i]);
        lint_keyless(p, &p->nodes[i]);
        lint_sql(p, &p->nodes[i]);
    }
    for (int i = 0; i < p->n_tables; i++) {
        lint_unwritten(p, i);
        lint_dropped(p, &p->tables[i]);
    }
    lint_dead(p);
    lint_counted(p);
    lint_cycles(p);
    plan_lint_arrival(p);
    plan_lint_deadlines(p);
}
