// SPDX-License-Identifier: Apache-2.0
//
// The warnings of `leat check` about plans that are valid but probably mistaken. This file has the
// warnings that involve several nodes. Warnings about one operator are in its `lint` hook, and
// warnings about tables are in projections/tables/check.c.
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/lint/plan_lint_changes.h"
#include "runtime/plan/lint/plan_lint_cut_times.h"
#include "runtime/plan/lint/plan_lint_table_reads.h"
#include "runtime/plan/lint/plan_lint_totals.h"
#include "runtime/plan/lint/plan_lint_writers.h"
#include "runtime/plan/outbox_settings.h"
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
            p, CODE("stream-unused"), n->line,
            "in aggregate: its results are unused: add :into \"name\", :final() or :changes()");
    else
        plan_warn(p, CODE("stream-unused"), n->line,
                  "in %s: nothing reads this stream: end it with :to or :into", plan_node_word(n));
}

static void lint_unwritten(struct plan *p, int table)
{
    bool written = p->tables[table].select != NULL;

    for (int i = 0; i < p->n_nodes; i++)
        written = written || !p->nodes[i].native || plan_node_writes(&p->nodes[i], table);
    if (!written)
        plan_warn(p, CODE("table-unwritten"), p->tables[table].line, "table %s: nothing writes it",
                  p->tables[table].name);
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
        plan_warn(p, CODE("job-loop"), source->line,
                  "from \"%s\" reads the dead-letter topic (errors.dead): each dead letter would "
                  "fail again, endlessly",
                  p->errors.dead);
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        if (n->kind == NODE_TO && (source = source_of(p, n->to.topic)) != NULL &&
            !plan_is_entity_source(source))
            plan_warn(p, CODE("job-loop"), n->line,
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
        plan_warn(p, CODE("source-never-idle"), s->line,
                  "from \"%s\" has idle = false: the %s of line %d wait for its next record, "
                  "however long that takes",
                  s->source.topic, n->traits.waits, n->line);
        return;
    }
}

// --- settings that cannot work as written ---

static void lint_dropped(struct plan *p, const struct plan_table *t)
{
    if (t->dropped != NULL)
        plan_warn(p, CODE("setting-without-effect"), t->line,
                  "table %s: the second options table overrides `%s` of the first: put all options "
                  "in one table",
                  t->name, t->dropped);
}

static void lint_dead(struct plan *p)
{
    const char *dead = p->errors.dead;

    if (dead != NULL && (dead[0] == 0 || plan_check_topic(p, &p->nodes[0], dead, NULL) != 0))
        plan_warn(p, CODE("dead-topic-invalid"), p->errors.line,
                  "errors.dead: invalid topic name \"%s\", so the job cannot run on a server: fix "
                  "the name or remove the setting",
                  dead);
}

static void lint_order(struct plan *p, struct plan_node *n)
{
    struct err warning = {0};

    if (plan_postgres_misorders(p, n, &warning))
        plan_warn(p, CODE("ordered-as-text"), n->line, "%s", warning.text);
}

static enum search_step step_to_rekeyed_changelog(const struct plan *p, struct plan_edge edge,
                                                  void *arg)
{
    (void)p, (void)arg;
    if (!edge.to->on_changelog)
        return SEARCH_SKIP;
    return edge.to->kind == NODE_BY ? SEARCH_FOUND : SEARCH_CONTINUE;
}

// Warns about :by on a changelog: a tombstone has no fields from which to compute the new key.
static void lint_keyless(struct plan *p, const struct plan_node *n)
{
    if (plan_node_has(n, TRAIT_TIMERS) &&
        plan_search_upstream(p, n, step_to_rekeyed_changelog, NULL) != NULL)
        plan_warn(p, CODE("deletion-lost"), n->line,
                  "in %s: after :by a tombstone of the changelog has no key, and is parked. Write "
                  "the changelog :into(t), and read t:changes(), which has the deleted row",
                  plan_node_word(n));
}

// Warns about ctx.db:sql. The engine cannot tell which rows raw SQL uses, so it cannot lock those
// rows while a failed record waits to be retried.
static void lint_sql(struct plan *p, struct plan_node *n)
{
    if (p->errors.park == PARK_KEY && plan_node_uses_sql(n))
        plan_warn(p, CODE("rows-not-locked"), n->line,
                  "in %s: a parked record does not block records of other keys from the rows that "
                  "ctx.db:sql uses. Use get, put, patch, add and delete of ctx.db.TABLE",
                  plan_node_word(n));
}

struct linted_node {
    struct plan *plan;
    const struct plan_node *node;
};

static void lint_globals(void *arg, const struct fn_facts *facts)
{
    const struct linted_node *l = arg;

    for (size_t i = 0; i < facts->unknown_globals.n; i++) {
        struct bytes name = facts->unknown_globals.names[i];
        const char *advice = "correct it, or declare it with `local` above the function";

        if (bytes_eq_str(name, "http"))
            advice = "send requests with the operator :http";
        else if (bytes_eq_str(name, "json.decode"))
            advice = "write json(text)";
        else if (bytes_eq_str(name, "json.encode"))
            advice = "pass the table itself, which topics and json columns encode as JSON";
        plan_warn(l->plan, CODE("lua-name-unknown"), l->node->line,
                  "in %s: a function fails when it reaches the unknown name '%.*s': %s",
                  plan_node_word(l->node), BYTES_FMT(name), advice);
    }
}

// Finds a downstream operator whose result depends on the event time that its source has given.
static enum search_step step_to_timed(const struct plan *p, struct plan_edge edge, void *arg)
{
    const struct plan_node *n = edge.to;
    const struct operator_effects *of = &n->effects->of;
    bool joins_by_time = plan_node_has(n, TRAIT_AS_OF) || plan_is_stream_join(n);

    (void)p, (void)arg;
    if (of->sets_time)
        return SEARCH_SKIP;
    return n->traits.waits != NULL || joins_by_time || of->has_ttl || of->drops_duplicates
               ? SEARCH_FOUND
               : SEARCH_CONTINUE;
}

static void lint_untimed_outbox(struct plan *p, const struct plan_node *n)
{
    const struct plan_node *timed = n->kind == NODE_SOURCE && outbox_reads_clock(&n->source)
                                        ? plan_search_downstream(p, n, step_to_timed, NULL)
                                        : NULL;

    if (timed != NULL)
        plan_warn(p, CODE("outbox-without-time"), n->line,
                  "in from.outbox: without `time`, a row's event time is when the job reads it, so "
                  "the %s on line %d gives other results after a pause or in a new version. Store "
                  "the time in each row, and set time = \"created_at\"",
                  plan_node_word(timed), timed->line);
}

void plan_pass_lint(struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++) {
        if (p->nodes[i].word->lint != NULL)
            p->nodes[i].word->lint(p, &p->nodes[i]);
        lint_unread(p, &p->nodes[i]);
        lint_idle(p, i);
        lint_untimed_outbox(p, &p->nodes[i]);
        lint_order(p, &p->nodes[i]);
        plan_lint_cut_times(p, &p->nodes[i]);
        lint_keyless(p, &p->nodes[i]);
        lint_sql(p, &p->nodes[i]);
        fn_facts_of_node(&p->nodes[i], lint_globals, &(struct linted_node){p, &p->nodes[i]});
    }
    plan_lint_writers(p);
    for (int i = 0; i < p->n_tables; i++) {
        lint_unwritten(p, i);
        lint_dropped(p, &p->tables[i]);
    }
    lint_dead(p);
    plan_lint_changes(p);
    plan_lint_totals(p);
    plan_lint_deletions(p);
    lint_cycles(p);
    plan_lint_arrival(p);
    plan_lint_table_reads(p);
    plan_lint_deadlines(p);
}
