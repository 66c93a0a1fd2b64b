// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/changelogs/keyed_outputs.h"

#include <string.h>

#include "runtime/base/heap.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/plan_fingerprint.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/plan_views.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/plan/sinks/topic_pattern.h"

// The rows that leave a node, or that an output gets.
struct flow {
    bool keyed;
    const char *unlisted; // why the rows cannot be listed, or NULL
    uint64_t path;        // a hash of the operators from where the rows begin
    uint64_t layout;      // a hash of the declarations of their tables
    uint64_t columns;     // a hash of the names of their columns, in any order
    uint64_t logic;       // a hash of all that computes them
};

struct side {
    const struct plan *plan;
    const struct plan_node *hashed; // the nodes, with the hashes to compare
    struct flow *flows;             // by node
    bool *listed;
};

static uint64_t mix(uint64_t hash, uint64_t more)
{
    return bytes_hash(bytes_of(&more, sizeof more), hash);
}

// --- one plan ---

static struct flow flow_of_changes(const struct side *s, const struct plan_node *n)
{
    const struct plan *p = s->plan;
    struct flow f = {.keyed = true};

    if (n->changes.table < 0) {
        const struct plan_node *of = &p->nodes[n->inputs[0].node];

        f.path = s->hashed[n->inputs[0].node].fingerprint;
        if (of->kind != NODE_AGGREGATE || of->aggregate.window.kind != WINDOW_NONE)
            f.unlisted = "the job does not keep closed windows";
        return f;
    }
    const struct plan_table *t = &p->tables[n->changes.table];
    f.path = bytes_hash(bytes_str(t->name), 0);
    if (t->select == NULL && t->body != NULL)
        f.layout = bytes_hash(bytes_str(t->body), 0);
    for (size_t i = 0; t->select == NULL && t->row != NULL && i < t->row->n_fields; i++)
        f.columns += bytes_hash(t->row->fields[i].name, 0);
    f.columns = f.columns != 0 ? f.columns : f.layout;
    for (int i = 0; i < p->n_tables && t->select != NULL; i++) // it may read any other view
        if (p->tables[i].select != NULL)
            f.logic += bytes_hash(bytes_str(p->tables[i].select), 0);
    return f;
}

static bool is_output(const struct plan_node *n)
{
    return n->effects->of.deletions == DELETIONS_SENT;
}

static struct flow flow_of(const struct side *s, int node)
{
    const struct plan *p = s->plan;
    struct plan_node *n = &p->nodes[node];
    struct flow f = {0};

    if (n->kind == NODE_CHANGES)
        return flow_of_changes(s, n);
    if (n->kind == NODE_SOURCE)
        return (struct flow){.keyed = n->source.changelog,
                             .unlisted = "the job does not store the rows of its changelog source",
                             .path = s->hashed[node].fingerprint};
    if (n->effects->of.deletions == DELETIONS_ENDED || plan_node_reads_old(n))
        return f;
    for (int i = 0; i < n->n_inputs; i++) {
        const struct flow *in = &s->flows[n->inputs[i].node];

        if (!in->keyed)
            continue;
        f.keyed = true;
        f.unlisted = f.unlisted != NULL ? f.unlisted : in->unlisted;
        f.path += mix(in->path, n->inputs[i].port);
        f.layout += in->layout;
        f.columns += in->columns;
        f.logic += in->logic;
    }
    f.path = mix(f.path, s->hashed[node].own);
    if (plan_node_lists_state(p, n))
        f.unlisted = NULL;
    else if (is_output(n) ? plan_node_names_db(p, node)
                          : !plan_node_only_forwards(p, node) || plan_node_has(n, TRAIT_AS_OF))
        f.unlisted = "its rows pass through state or ctx.db";
    return f;
}

static struct side side_of(const struct plan *p, const struct plan_node *hashed)
{
    struct side s = {.plan = p,
                     .hashed = hashed,
                     .flows = heap_zalloc(((size_t)p->n_nodes + 1) * sizeof *s.flows)};

    for (int i = 0; i < p->n_nodes; i++)
        s.flows[i] = flow_of(&s, i);
    return s;
}

static bool is_keyed_output(const struct side *s, int node)
{
    return s->flows[node].keyed && is_output(&s->plan->nodes[node]);
}

bool plan_has_keyed_outputs(const struct plan *p)
{
    struct side s = side_of(p, p->nodes);
    bool any = false;

    for (int i = 0; i < p->n_nodes; i++)
        any = any || is_keyed_output(&s, i);
    heap_free(s.flows);
    return any;
}

bool plan_corrects_outputs(const struct plan *p, int from_edition)
{
    bool corrects = plan_change_follows(p, from_edition, RULE_OUTPUT_CORRECTIONS);

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes && !corrects; n++)
        corrects = plan_is_table_changelog(n) || plan_sink_asks_for_changes(p, n);
    return corrects;
}

bool *plan_event_outputs(const struct plan *p)
{
    struct side s = side_of(p, p->nodes);
    bool *events = heap_zalloc((size_t)p->n_nodes + 1);

    for (int i = 0; i < p->n_nodes; i++)
        events[i] = (p->nodes[i].kind == NODE_TO || plan_node_sink(&p->nodes[i]) != NULL) &&
                    !is_keyed_output(&s, i);
    heap_free(s.flows);
    return events;
}

bool plan_node_has_business_id(const struct plan_node *n)
{
    return plan_node_sink(n) != NULL && plan_node_sink_kind(n) == SINK_HTTP &&
           ((const struct plan_http *)n->settings)->has_id;
}

bool plan_node_stores_records(const struct plan_node *n)
{
    if (plan_node_sink(n) != NULL)
        return n->retracts && (n->row_effects & ROWS_REKEYED);
    return n->kind == NODE_TO && n->retracts && ((n->row_effects & ROWS_REKEYED) || n->to.has_key);
}

bool plan_node_lists_state(const struct plan *p, const struct plan_node *n)
{
    return plan_node_stores_records(n) ||
           (plan_node_sink(n) != NULL && n->retracts && plan_table_changelog_of(p, n) == NULL);
}

// Flags the node, and those that lead the rows to it.
static void list_node(const struct side *s, int node)
{
    const struct plan_node *n = &s->plan->nodes[node];

    if (s->listed[node])
        return;
    s->listed[node] = true;
    if (n->kind == NODE_CHANGES && n->changes.table < 0)
        s->listed[n->inputs[0].node] = true;
    if (n->kind == NODE_CHANGES || plan_node_lists_state(s->plan, n))
        return;
    for (int i = 0; i < n->n_inputs; i++)
        if (s->flows[n->inputs[i].node].keyed)
            list_node(s, n->inputs[i].node);
}

const char *plan_path_of_rows(const struct plan *p, int output, bool *nodes, uint64_t *hash)
{
    struct side s = side_of(p, p->nodes);
    const struct plan_node *n = &p->nodes[output];
    const struct flow *f = &s.flows[output];
    const char *why = NULL;

    s.listed = nodes;
    for (int i = 0; i < n->n_inputs && why == NULL; i++)
        why = s.flows[n->inputs[i].node].keyed ? s.flows[n->inputs[i].node].unlisted : NULL;
    if (!f->keyed)
        why = "it sends events or reads $old, which no table stores";
    else if (plan_node_names_db(p, output))
        why = "it uses ctx.db";
    for (int i = 0; i < n->n_inputs && why == NULL; i++)
        if (s.flows[n->inputs[i].node].keyed)
            list_node(&s, n->inputs[i].node);
    nodes[output] = why == NULL;
    *hash = mix(mix(f->path, f->layout), f->logic);
    heap_free(s.flows);
    return why;
}

// --- two plans ---

static const char *name_of(const struct plan_node *output)
{
    return output->kind == NODE_TO ? output->to.topic : plan_node_sink(output)->name;
}

static bool writes(const struct plan_node *output, bool is_topic, const char *name)
{
    if ((output->kind == NODE_TO) != is_topic)
        return false;
    return strcmp(name_of(output), name) == 0 ||
           (is_topic && output->to.has_route && topic_pattern_matches(output->to.topic, name));
}

// Tests whether the node is an output that writes the topic or the sink of this name.
static bool has_destination(const struct plan_node *n, bool is_topic, const char *name)
{
    return (is_output(n) || plan_node_sink(n) != NULL) && writes(n, is_topic, name);
}

bool plan_corrects_destination(const struct plan *p, bool is_topic, const char *name)
{
    struct side s = side_of(p, p->nodes);
    bool all = true;

    for (int i = 0; i < p->n_nodes; i++)
        if (has_destination(&p->nodes[i], is_topic, name))
            all = all && is_keyed_output(&s, i) && s.flows[i].unlisted == NULL;
    heap_free(s.flows);
    return all && plan_keys_destination(p, is_topic, name); // a mirror has no such node
}

bool plan_keys_destination(const struct plan *p, bool is_topic, const char *name)
{
    struct side s = side_of(p, p->nodes);
    bool any = false;

    for (int i = 0; i < p->n_nodes; i++)
        any = any || (is_keyed_output(&s, i) && writes(&p->nodes[i], is_topic, name));
    heap_free(s.flows);
    return any;
}

static bool shares_destination(const struct side *s, int node, const struct plan_node *output)
{
    const struct plan_node *n = &s->plan->nodes[node];

    return is_keyed_output(s, node) && (writes(n, output->kind == NODE_TO, name_of(output)) ||
                                        writes(output, n->kind == NODE_TO, name_of(n)));
}

// All outputs of one plan that write a destination.
struct writers {
    struct flow flow;
    bool retract, store_records; // whether any of them does
};

static struct writers writers_of(const struct side *s, const struct plan_node *output)
{
    struct writers w = {0};

    for (int i = 0; i < s->plan->n_nodes; i++) {
        const struct plan_node *n = &s->plan->nodes[i];
        const struct flow *f = &s->flows[i];

        if (!shares_destination(s, i, output))
            continue;
        w.flow.keyed = true;
        w.flow.unlisted = w.flow.unlisted != NULL ? w.flow.unlisted : f->unlisted;
        w.flow.path += f->path;
        w.flow.layout += f->layout;
        w.flow.columns += f->columns;
        w.flow.logic += mix(f->logic, s->hashed[i].fingerprint);
        w.retract = w.retract || n->retracts;
        w.store_records = w.store_records || plan_node_lists_state(s->plan, n);
    }
    return w;
}

static void list_writers(const struct side *s, const struct plan_node *output)
{
    for (int i = 0; i < s->plan->n_nodes; i++)
        if (shares_destination(s, i, output) && s->flows[i].unlisted == NULL)
            list_node(s, i);
}

static void note_stale(struct keyed_change *c, const struct side *after, int node, const char *why)
{
    const struct plan_node *n = &after->plan->nodes[node];

    c->gaps[node] = GAP_STALE_ROWS;
    for (int i = 0; i < node; i++)
        if (shares_destination(after, i, n))
            return;
    if (c->stale.n == 0)
        c->stale_node = node;
    buf_append(&c->stale_names, name_of(n), strlen(name_of(n)) + 1);
    buf_printf(&c->stale,
               "%sreaders of %s %s (line %d) keep the old keys and values of rows that do not "
               "change again, because %s",
               c->stale.n > 0 ? "; " : "", n->kind == NODE_TO ? "topic" : "sink", name_of(n),
               n->line, why);
    if (n->retracts && plan_node_sink(n) != NULL)
        buf_append_str(&c->stale, " (a row that the new code does not send may never be deleted)");
    if (c->stale_node == node)
        c->stale_first_bytes = c->stale.n;
}

static void decide(struct keyed_change *c, const struct side sides[2], int node, bool in_place)
{
    const struct plan_node *output = &sides[1].plan->nodes[node];
    struct writers was = writers_of(&sides[0], output), is = writers_of(&sides[1], output);
    bool changed = in_place ? was.flow.path != is.flow.path : was.flow.logic != is.flow.logic;
    const char *why = is.flow.unlisted;

    if (in_place && !was.flow.keyed)
        c->gaps[node] = GAP_MISSING_ROWS;
    if (in_place && (!was.flow.keyed || (!changed && was.flow.columns == is.flow.columns)))
        return;
    if (in_place && why == NULL && (changed ? is.retract : is.store_records))
        why = "only a new version of the job can recompute what it remembers of each row";
    const char *stale = why != NULL ? why : was.flow.unlisted;
    // Only the later edition makes the sink remember its rows.
    bool was_untracked = !changed && why == NULL && stale != NULL;

    if (was_untracked ? plan_sink_rows_can_leave(output)
                      : changed && was.flow.keyed && stale != NULL)
        note_stale(c, &sides[1], node,
                   c->corrects ? stale : "outputs are corrected only from edition 4 on");
    if (changed && was.flow.keyed && !c->corrects)
        c->gaps[node] = GAP_STALE_ROWS;
    if (why != NULL || was_untracked || !c->corrects)
        return;
    c->any = true;
    c->continues[node] = was.flow.keyed;
    list_writers(&sides[0], output);
    list_writers(&sides[1], output);
}

// Returns a copy of the nodes of `before`, whose hashes differ from those in `after` only where the
// behavior does. The caller frees it.
static struct plan_node *aligned_nodes(const struct plan *before, const struct plan *after)
{
    struct plan copy = *before;

    copy.nodes = heap_zalloc(((size_t)before->n_nodes + 1) * sizeof *copy.nodes);
    for (int i = 0; i < before->n_nodes; i++)
        copy.nodes[i] = before->nodes[i];
    plan_fingerprint_align(&copy, after);
    return copy.nodes;
}

void keyed_change_find(struct keyed_change *c, const struct plan *before, const struct plan *after,
                       bool in_place)
{
    struct plan_node *aligned = aligned_nodes(before, after);
    struct side sides[2] = {side_of(before, aligned), side_of(after, after->nodes)};

    *c = (struct keyed_change){.before = heap_zalloc((size_t)before->n_nodes + 1),
                               .after = heap_zalloc((size_t)after->n_nodes + 1),
                               .continues = heap_zalloc((size_t)after->n_nodes + 1)};
    c->corrects = plan_corrects_outputs(after, in_place ? after->edition : before->edition);
    c->gaps = heap_zalloc(((size_t)after->n_nodes + 1) * sizeof *c->gaps);
    sides[0].listed = c->before;
    sides[1].listed = c->after;
    for (int i = 0; i < after->n_nodes; i++)
        if (is_keyed_output(&sides[1], i))
            decide(c, sides, i, in_place);
    heap_free(sides[0].flows);
    heap_free(sides[1].flows);
    heap_free(aligned);
}

void keyed_change_deinit(struct keyed_change *c)
{
    heap_free(c->gaps);
    heap_free(c->before);
    heap_free(c->after);
    heap_free(c->continues);
    buf_deinit(&c->stale);
    buf_deinit(&c->stale_names);
}

static bool any_writes(const struct plan *p, const bool *nodes, bool is_topic, const char *name)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (nodes[i] && is_output(&p->nodes[i]) && writes(&p->nodes[i], is_topic, name))
            return true;
    return false;
}

bool keyed_change_covers(const struct keyed_change *c, const struct plan *after, bool is_topic,
                         const char *name)
{
    return any_writes(after, c->after, is_topic, name);
}

bool keyed_change_continues(const struct keyed_change *c, const struct plan *after, bool is_topic,
                            const char *name)
{
    return any_writes(after, c->continues, is_topic, name);
}
