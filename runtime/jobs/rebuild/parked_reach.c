// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/rebuild/parked_reach.h"

#include "runtime/base/heap.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/fan_out.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/sinks/plan_sinks.h"

struct entry {
    int node;          // in the new version, or -1
    enum reach *reach; // for each operator of the new version
    // The results of the functions parked_reach_* with these names.
    bool is_ambiguous, makes_records, leads_to_events;
};

// Every function is an input of a table's changes. One that writes another table counts too, since
// a foreign key or a view may lead from there.
static bool may_have_records(const struct plan *p, const struct plan_node *from,
                             const struct plan_node *to)
{
    for (int table = 0; table < p->n_tables; table++)
        if (plan_node_uses(from, table, TABLE_WRITES | TABLE_FN_UNKNOWN))
            return true;
    return plan_edge_has_records(p, from, to);
}

// Flags the node and all that is downstream of it. A node's inputs precede it. With the sketch's
// plan `p`, an edge counts only if it can have records.
static bool *downstream_of(const struct sketch *s, const struct plan *p, int node, struct arena *a)
{
    bool *marked = arena_zalloc(a, (size_t)s->n_nodes * sizeof *marked);

    marked[node] = true;
    for (int i = node + 1; i < s->n_nodes; i++)
        for (int k = 0; k < s->nodes[i].n_inputs; k++) {
            int from = s->nodes[i].inputs[k].node;

            if (marked[from] && (p == NULL || may_have_records(p, &p->nodes[from], &p->nodes[i])))
                marked[i] = true;
        }
    return marked;
}

// Marks where one record of the source may have run, although one of its results is parked.
static void mark_done(const struct plan *p, int source, struct entry *x, struct arena *a)
{
    enum { SEVERAL = 2 };
    int *emitted = arena_zalloc(a, (size_t)p->n_nodes * sizeof *emitted);

    emitted[source] = 1;
    for (int i = source + 1; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];
        int count = 0;

        for (int k = 0; k < n->n_inputs; k++)
            if (may_have_records(p, &p->nodes[n->inputs[k].node], n))
                count += emitted[n->inputs[k].node];
        if (count <= (i == x->node ? 1 : 0))
            continue;
        emitted[i] = count > 1 || plan_node_fans_out(p, n) ? SEVERAL : 1;
        x->reach[i] |= REACH_DONE;
    }
}

static void trace_entry(const struct lineage *l, int old_node, struct entry *x)
{
    const struct plan *p = l->plan;
    struct arena a = {0};
    const bool *is = downstream_of(&l->is, NULL, x->node, &a);
    const bool *was = downstream_of(&l->was, NULL, old_node, &a);
    const bool *is_owed = downstream_of(&l->is, p, x->node, &a);

    for (int i = 0; i < p->n_nodes; i++) {
        int old = sketch_find_node(&l->was, p->nodes[i].id);

        if (old >= 0 && was[old] == is[i])
            x->reach[i] = is_owed[i] ? REACH_OWED : REACH_DONE;
    }
    for (int i = 0; i < x->node; i++)
        if (p->nodes[i].n_inputs == 0 && plan_reaches(p, i, x->node))
            mark_done(p, i, x, &a);
    arena_deinit(&a);
}

static bool rekeys_output(const struct plan *p, int node)
{
    const struct plan_node *n = p->nodes;

    for (int i = node + 1; i < p->n_nodes && n[node].kind == NODE_BY; i++)
        if ((n[i].kind == NODE_TO || plan_node_sink(&n[i]) != NULL) && plan_reaches(p, node, i))
            return true;
    return n[node].kind == NODE_TO && n[node].to.has_key;
}

// Rows under another key count as events. An entry of -1 stands for any operator.
static bool leads_to_events(const struct lineage *l, int entry, struct arena *a)
{
    const bool *reached = entry >= 0 ? downstream_of(&l->is, l->plan, entry, a) : NULL;
    bool *events = plan_event_outputs(l->plan), found = false;

    for (int i = 0; i < l->plan->n_nodes; i++)
        if (reached == NULL || reached[i])
            found = found || events[i] || rekeys_output(l->plan, i);
    heap_free(events);
    return found;
}

static bool is_ambiguous(const struct lineage *l, int entry, struct arena *a)
{
    const struct plan_node *nodes = l->plan->nodes;

    if (entry < 0 || plan_node_has(&nodes[entry], TRAIT_DEADLINES) ||
        (nodes[entry].n_outs[OUT_FINAL] == 0 && !plan_node_has(&nodes[entry], TRAIT_TIMERS)))
        return leads_to_events(l, entry, a);
    const bool *reached = downstream_of(&l->is, l->plan, entry, a);

    for (int i = entry + 1; i < l->plan->n_nodes; i++)
        if (reached[i] && nodes[i].traits.waits != NULL && leads_to_events(l, i, a))
            return true;
    return false;
}

static const struct entry *entry_of(struct parked_reach *r, struct bytes name)
{
    const struct lineage *l = r->lineage;
    struct entry *x = hashmap_get(&r->entries, name);

    if (x != NULL)
        return x;
    const char *id = arena_printf(l->arena, "%.*s", BYTES_FMT(name));
    int node = lineage_owner(l, id);
    int old = sketch_find_node(&l->was, node >= 0 ? l->plan->nodes[node].id : id);
    bool is_source = old >= 0 && l->was.nodes[old].n_inputs == 0;
    const char *kind = old >= 0 ? l->was.nodes[old].kind : node >= 0 ? l->is.nodes[node].kind : "";

    x = arena_alloc(l->arena, sizeof *x);
    *x = (struct entry){
        .node = node,
        .reach = arena_alloc(l->arena, (size_t)l->plan->n_nodes * sizeof *x->reach),
        .is_ambiguous = is_ambiguous(l, node, l->arena),
        .makes_records = strcmp(kind, "every") == 0 || strcmp(kind, "changes") == 0 ||
                         strcmp(kind, "changelog") == 0,
        .leads_to_events = leads_to_events(l, node, l->arena),
    };
    for (int i = 0; i < l->plan->n_nodes; i++)
        x->reach[i] = is_source ? REACH_OWED : REACH_UNKNOWN;
    if (!is_source && node >= 0 && old >= 0)
        trace_entry(l, old, x);
    (void)hashmap_put(&r->entries, name, x);
    return x;
}

void parked_reach_deinit(struct parked_reach *r)
{
    hashmap_deinit(&r->entries);
    buf_deinit(&r->name);
}

// A record that is kept upstream of the entry would run both what is done and what is owed.
static enum reach reach_of_kept(const struct plan *p, const struct entry *x, int node)
{
    return node < x->node && plan_reaches(p, node, x->node) ? REACH_UNKNOWN : x->reach[node];
}

static enum reach reach_of_topic(struct parked_reach *r, const struct entry *x, struct bytes topic)
{
    const struct plan *p = r->lineage->plan;
    bool is_sink = topic_is_sink(topic);
    unsigned all = 0;

    buf_clear(&r->name);
    buf_append_bytes(&r->name, topic);
    const char *name = buf_cstr(&r->name) + (is_sink ? strlen(SINK_PREFIX) : 0);

    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_has_destination(&p->nodes[i], !is_sink, name))
            all |= x->reach[i];
    return all != 0 ? (enum reach)all : REACH_OWED; // no operator writes the dead letters
}

static enum reach reach_of(struct parked_reach *r, const struct entry *x, struct reach_question q)
{
    const struct plan *p = r->lineage->plan;

    if (q.node < 0)
        return q.topic.n > 0 ? reach_of_topic(r, x, q.topic) : REACH_OWED;
    const struct plan_node *n = &p->nodes[q.node];
    bool has_only_timers = plan_node_has(n, TRAIT_TIMERS) && !plan_node_sorts(n);

    return has_only_timers ? x->reach[q.node] : reach_of_kept(p, x, q.node);
}

enum reach parked_reach_ask(struct parked_reach *r, const struct primary_parked *list,
                            struct reach_question q)
{
    enum reach most = REACH_DONE;

    for (const struct primary_parked *p = list; p != NULL; p = p->next) {
        if (!bytes_is_null(p->skipped) || (p->already_published & q.kind))
            continue;
        enum reach reach = reach_of(r, entry_of(r, p->entry), q);

        most = reach > most ? reach : most;
    }
    return most;
}

enum reach parked_reach_match(struct parked_reach *r, const struct primary_parked **list,
                              struct bytes entry)
{
    const struct primary_parked *p = *list;
    int node = entry_of(r, entry)->node;
    enum reach most = REACH_DONE;

    for (*list = NULL; p != NULL; p = p->next) {
        enum reach reach = node < 0 || bytes_eq(p->entry, entry)
                               ? REACH_OWED
                               : reach_of_kept(r->lineage->plan, entry_of(r, p->entry), node);

        if (reach == REACH_DONE)
            continue;
        *list = p;
        if (reach == REACH_OWED)
            return reach;
        most = reach;
    }
    return most;
}

bool parked_reach_makes_records(struct parked_reach *r, struct bytes entry)
{
    return entry_of(r, entry)->makes_records;
}

bool parked_reach_leads_to_events(struct parked_reach *r, struct bytes entry)
{
    return entry_of(r, entry)->leads_to_events;
}

bool parked_reach_is_ambiguous(struct parked_reach *r, struct bytes entry)
{
    return entry_of(r, entry)->is_ambiguous;
}
