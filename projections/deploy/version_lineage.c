// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/version_lineage.h"

#include <string.h>
#include <strings.h>

#include "projections/deploy/protobuf_names.h"
#include "runtime/record/json_get.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/outbox_settings.h"
#include "runtime/plan/plan_postgres_validation.h"

// The dependency graph of one job version's operators and tables, and which of them have changed.
struct side {
    const struct sketch *own, *other;
    struct arena *arena;
    int n;
    bool *feeds, *changed;
    bool is_old; // `own` is the old version
};

static bool texts_equal(const char *a, const char *b)
{
    return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

// Returns the index of the operator or table with the same name in the other job version, or -1.
static int counterpart(const struct side *s, int part)
{
    if (part < s->own->n_nodes)
        return sketch_find_node(s->other, s->own->nodes[part].id);
    const struct sketch_table *t =
        sketch_find_like(s->other, &s->own->tables[part - s->own->n_nodes]);
    return t != NULL ? s->other->n_nodes + (int)(t - s->other->tables) : -1;
}

static bool tables_equal(const struct side *s, const struct sketch_table *x,
                         const struct sketch_table *y)
{
    struct arena *a = s->arena;

    if (!texts_equal(x->create, y->create) && sketch_runs_sql(s->is_old ? s->other : s->own))
        return false;
    return sketch_tables_alike(x, y) && texts_equal(json_get_text(&x->config, "history", NULL, a),
                                                    json_get_text(&y->config, "history", NULL, a));
}

// State that was computed from a captured table's strings cannot continue with its typed values.
static bool is_retyped(const struct side *s, int part, int other)
{
    const struct plan *p = (s->is_old ? s->other : s->own)->plan;

    if (p == NULL)
        return false;
    const struct plan_node *n = &p->nodes[s->is_old ? other : part];
    return n->kind == NODE_SOURCE && plan_postgres_is_untyped_table(&n->source) &&
           plan_postgres_retypes(p, s->own->edition, s->other->edition);
}

static bool is_equal(const struct side *s, int part)
{
    int other = counterpart(s, part);

    if (part < s->own->n_nodes && sketch_has_equivalent(s->own, part, s->other))
        return true;
    if (other < 0 || s->own->format != s->other->format)
        return false;
    if (part >= s->own->n_nodes && s->own->tables[part - s->own->n_nodes].select != NULL)
        return !sketch_view_changed(s->other, s->own, &s->own->tables[part - s->own->n_nodes],
                                    s->arena);
    if (part >= s->own->n_nodes)
        return tables_equal(s, &s->own->tables[part - s->own->n_nodes],
                            &s->other->tables[other - s->other->n_nodes]);
    const struct sketch_node *x = &s->own->nodes[part], *y = &s->other->nodes[other];
    return x->meaning == y->meaning && x->shape == y->shape &&
           sketch_retracts(x) == sketch_retracts(y) && !is_retyped(s, part, other) &&
           protobuf_name_lost(s->is_old ? x : y, s->is_old ? y : x, s->arena) == NULL;
}

// --- dependency edges ---

static bool uses_db(const struct sketch_node *n, struct arena *a)
{
    struct value writes = json_get(&n->config, "writes", a);

    return value_truthy(&writes);
}

// Adds the dependency edges between an operator and a table. An unchanged Lua function is assumed
// not to use a table that only one version has. A stateful writer also depends on its table, so
// that the state and the table are always migrated together.
static void link_table(struct side *s, int node, int part)
{
    const struct sketch_node *n = &s->own->nodes[node];
    const struct sketch_table *t = &s->own->tables[part - s->own->n_nodes];
    int64_t aggregate = json_get_int(&t->config, "aggregate", -1, NULL);
    bool named =
        n->n_inputs > 0 && texts_equal(json_get_text(&n->config, "table", NULL, s->arena), t->name);
    bool via_db =
        uses_db(n, s->arena) && aggregate < 0 && (s->changed[node] || counterpart(s, part) >= 0);
    bool writes = aggregate == node || sketch_writes(n, t->name, s->arena);

    s->feeds[node * s->n + part] = t->select == NULL && (via_db || writes);
    s->feeds[part * s->n + node] = via_db || (writes ? n->shape != 0 : named);
}

static void link_view(struct side *s, int part)
{
    const struct sketch_table *view = &s->own->tables[part - s->own->n_nodes];
    const bool *reads = view->select != NULL ? sketch_view_reads(s->own, view, s->arena) : NULL;

    for (int t = 0; reads != NULL && t < s->own->n_tables; t++)
        s->feeds[(s->own->n_nodes + t) * s->n + part] = reads[t];
}

static struct side side_of(const struct lineage *l, bool is_old)
{
    const struct sketch *own = is_old ? &l->was : &l->is, *other = is_old ? &l->is : &l->was;
    struct arena *a = l->arena;
    struct side s = {own, other, a, .n = own->n_nodes + own->n_tables, .is_old = is_old};

    s.feeds = arena_zalloc(a, (size_t)s.n * (size_t)s.n * sizeof *s.feeds);
    s.changed = arena_zalloc(a, (size_t)s.n * sizeof *s.changed);
    for (int i = 0; i < s.n; i++)
        s.changed[i] = !is_equal(&s, i);
    for (int i = 0; i < own->n_nodes; i++) {
        for (int k = 0; k < own->nodes[i].n_inputs; k++)
            if (!own->nodes[i].inputs[k].only_orders)
                s.feeds[own->nodes[i].inputs[k].node * s.n + i] = true;
        for (int part = own->n_nodes; part < s.n; part++)
            link_table(&s, i, part);
    }
    for (int part = own->n_nodes; part < s.n; part++)
        link_view(&s, part);
    return s;
}

static void link_foreign_keys(struct lineage *l)
{
    for (int child = l->is.n_nodes; child < l->n; child++) {
        const struct jobtable *t = &l->ddl.tables[child - l->is.n_nodes];

        for (int k = 0; k < t->n_fks; k++)
            for (int parent = l->is.n_nodes; parent < l->n; parent++)
                if (strcasecmp(lineage_name(l, parent), t->fks[k].parent) == 0)
                    l->feeds[parent * l->n + child] = true;
    }
}

// An input that only orders passes on no change, but its watermark is needed.
static void link_ordering_inputs(struct lineage *l)
{
    for (int i = 0; i < l->is.n_nodes; i++)
        for (int k = 0; k < l->is.nodes[i].n_inputs; k++)
            l->feeds[l->is.nodes[i].inputs[k].node * l->n + i] = true;
}

// --- transitive closure ---

enum direction { DOWNSTREAM, UPSTREAM };

static void propagate(const bool *feeds, int n, bool *marked, enum direction way)
{
    for (bool moved = true; moved;) {
        moved = false;
        for (int i = 0; i < n; i++)
            for (int k = 0; marked[i] && k < n; k++)
                if (!marked[k] && feeds[way == DOWNSTREAM ? i * n + k : k * n + i])
                    marked[k] = moved = true;
    }
}

// Marks as needed every table that a needed operator writes. Returns whether any was added.
static bool need_written_tables(struct lineage *l)
{
    bool moved = false;

    for (int i = 0; i < l->is.n_nodes; i++)
        for (int t = l->is.n_nodes; l->needed[i] && t < l->n; t++)
            if (!l->needed[t] && l->feeds[i * l->n + t])
                l->needed[t] = moved = true;
    return moved;
}

// A switchover corrects such an output from what it remembers, so a backfill must run it.
static bool remembers_rows(const struct lineage *l, int part)
{
    return part < l->is.n_nodes && l->plan->nodes[part].tracks_rows;
}

static void find_needed(struct lineage *l)
{
    for (int i = 0; i < l->n; i++)
        l->needed[i] = l->changed[i] && (lineage_has_state(l, i) || remembers_rows(l, i));
    do
        propagate(l->feeds, l->n, l->needed, UPSTREAM);
    while (need_written_tables(l));
}

// A changed part gets what its operators emit when they run the present code from the start. One
// that has run other code may have emitted a timer at another time, so with its copied state, the
// changed part would get that twice, or never. Returns whether any was marked as changed.
static bool change_edited_operators(struct lineage *l)
{
    bool *is_edited = arena_zalloc(l->arena, (size_t)l->n * sizeof *is_edited), moved = false;

    if (l->edited == NULL)
        return false;
    memcpy(is_edited, l->edited, (size_t)l->is.n_nodes * sizeof *is_edited);
    propagate(l->feeds, l->n, is_edited, DOWNSTREAM);
    for (int i = 0; i < l->is.n_nodes; i++)
        if (is_edited[i] && l->needed[i] && !l->changed[i] &&
            plan_node_has(&l->plan->nodes[i], TRAIT_TIMERS) &&
            l->plan->nodes[i].traits.waits != NULL)
            l->changed[i] = moved = true;
    propagate(l->feeds, l->n, l->changed, DOWNSTREAM);
    return moved;
}

void lineage_trace(struct lineage *l)
{
    struct side was = side_of(l, true), is = side_of(l, false);

    l->n = is.n;
    l->feeds = is.feeds;
    l->changed = is.changed;
    link_foreign_keys(l);
    propagate(was.feeds, was.n, was.changed, DOWNSTREAM);
    for (int i = 0; i < l->n; i++) {
        int old = counterpart(&is, i);

        l->changed[i] = l->changed[i] || (old >= 0 && was.changed[old]);
    }
    propagate(l->feeds, l->n, l->changed, DOWNSTREAM);
    link_ordering_inputs(l);
    l->needed = arena_zalloc(l->arena, (size_t)l->n * sizeof *l->needed);
    do
        find_needed(l);
    while (change_edited_operators(l));
}

void lineage_spread(const struct lineage *l, bool *marked)
{
    propagate(l->feeds, l->n, marked, DOWNSTREAM);
}

const char *lineage_name(const struct lineage *l, int part)
{
    return part < l->is.n_nodes ? l->is.nodes[part].id : l->is.tables[part - l->is.n_nodes].name;
}

bool lineage_is_new(const struct lineage *l, int part)
{
    return counterpart(&(struct side){.own = &l->is, .other = &l->was}, part) < 0;
}

bool lineage_has_state(const struct lineage *l, int part)
{
    if (part >= l->is.n_nodes)
        return l->is.tables[part - l->is.n_nodes].select == NULL;
    const struct plan_node *n = &l->plan->nodes[part];
    if (n->kind == NODE_TO) // a table that is only copied would tell it none of its rows
        return n->tracks_rows &&
               (l->plan->is_automatic || plan_table_changelog_of(l->plan, n) != NULL);
    if (sketch_is_output(&l->is.nodes[part], l->arena)) // a switch deletes the rows that it lacks
        return n->tracks_rows;
    if (l->plan->is_automatic && plan_node_has(n, TRAIT_AS_OF) && n->traits.waits != NULL)
        return true; // its queue has no shape
    return n->shape != 0 && (n->kind != NODE_AGGREGATE || n->aggregate.table < 0);
}

// An operator's extra state has the operator's id with a suffix, such as "/timers".
int lineage_owner(const struct lineage *l, const char *id)
{
    int node = sketch_find_node(&l->is, id);
    const char *slash = strrchr(id, '/');

    if (node >= 0 || slash == NULL || sketch_find_node(&l->was, id) >= 0)
        return node;
    return sketch_find_node(&l->is, arena_printf(l->arena, "%.*s", (int)(slash - id), id));
}

bool lineage_is_cleaned(const struct lineage *l, int node)
{
    const struct plan_outbox *o = &l->plan->nodes[node].source.outbox;
    int old = sketch_find_node(&l->was, lineage_name(l, node));

    if (o->table == NULL || old < 0)
        return false;
    return o->path == NULL || outbox_names_mark(&l->plan->nodes[node].source) ||
           texts_equal(json_get_text(&l->was.nodes[old].config, "after", NULL, l->arena), "delete");
}

static bool has_ticked(const struct lineage *l, int node)
{
    return l->plan->nodes[node].kind == NODE_EVERY &&
           sketch_find_node(&l->was, lineage_name(l, node)) >= 0;
}

static void find_state(void *arg, const struct fn_facts *facts)
{
    *(bool *)arg |= name_set_may_have(&facts->constants, BYTES_LIT("state"));
}

// Tests whether a :process has timers or may use ctx.state.
static bool remembers_records(struct plan_node *n)
{
    bool found = n->traits.waits != NULL;

    fn_facts_of_node(n, find_state, &found);
    return found;
}

// Returns whether an operator or table depends on a changelog's old row versions too.
static bool sees_versions(const struct lineage *l, int part)
{
    if (part >= l->is.n_nodes)
        return l->plan->tables[part - l->is.n_nodes].history != NULL;
    const struct plan_node *n = &l->plan->nodes[part];
    if (n->kind == NODE_SOURCE)
        return n->source.needs_old;
    if (!l->is_lenient && plan_node_has(n, TRAIT_TIMERS) &&
        remembers_records(&l->plan->nodes[part]))
        return true;
    return n->kind == NODE_MATCH || uses_db(&l->is.nodes[part], l->arena) ||
           (!n->on_changelog && n->kind != NODE_INTO);
}

// Returns l->feeds without the inputs that only order, through which no record is lost.
static const bool *feeds_of_records(const struct lineage *l)
{
    size_t size = (size_t)l->n * (size_t)l->n * sizeof *l->feeds;
    bool *feeds = memcpy(arena_alloc(l->arena, size + 1), l->feeds, size);

    for (int i = 0; i < l->is.n_nodes; i++)
        for (int k = 0; k < l->is.nodes[i].n_inputs; k++)
            if (l->is.nodes[i].inputs[k].only_orders)
                feeds[l->is.nodes[i].inputs[k].node * l->n + i] = false;
    return feeds;
}

bool *lineage_incomplete(const struct lineage *l, const enum input_loss *losses)
{
    const bool *feeds = feeds_of_records(l);
    bool *incomplete = arena_zalloc(l->arena, (size_t)l->n * sizeof *incomplete);

    for (int i = 0; i < l->is.n_nodes; i++)
        incomplete[i] = losses[i] == LOSS_VERSIONS;
    propagate(feeds, l->n, incomplete, DOWNSTREAM);
    for (int i = 0; i < l->n; i++)
        incomplete[i] = (incomplete[i] && sees_versions(l, i)) ||
                        (i < l->is.n_nodes && (losses[i] == LOSS_RECORDS || has_ticked(l, i)));
    propagate(feeds, l->n, incomplete, DOWNSTREAM);
    return incomplete;
}
