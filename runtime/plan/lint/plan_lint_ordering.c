// SPDX-License-Identifier: Apache-2.0
//
// Warnings about plans whose result depends on arrival order (law 2 in docs/jobs/guarantees.md).
//
// A driver is a node that decides when records run: a source, or an operator that buffers records
// until a watermark. The order of one driver's records is the same at any speed. The records of two
// drivers interleave as they arrive, which differs between a live job and a backlog. That is
// harmless until they reach an order-dependent operator, or overwrite the same column of a table.
#include "runtime/base/heap.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/lint/plan_lint_table_reads.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_passes.h"

// Up to two of the sources or buffering operators that determine the order of a stream's records.
struct drivers {
    const struct plan_node *first, *second; // `second` is NULL if one node determines the order
    bool keys_in_order;                     // the order of each key's records is deterministic
    bool last_is_fixed;                     // which record of a key comes last is deterministic
    const struct plan_node *latest;         // an upstream `changes { latest = true }`, or NULL
    const struct plan_node *regrouped; // a node that has replaced the key since `first`, or NULL
    const struct plan_node *waited;    // an upstream temporal join with `wait`, or NULL
};

static struct drivers single_driver(const struct plan_node *n)
{
    return (struct drivers){.first = n, .keys_in_order = true, .last_is_fixed = true};
}

static struct drivers drivers_merged(struct drivers a, struct drivers b)
{
    bool same = a.first == b.first && a.second == b.second && a.waited == b.waited;

    if (a.first == NULL || b.first == NULL)
        return a.first != NULL ? a : b;
    if (a.second == NULL)
        a.second = b.first != a.first ? b.first : b.second;
    a.keys_in_order = same && a.keys_in_order && b.keys_in_order;
    a.last_is_fixed = same && a.last_is_fixed && b.last_is_fixed;
    a.latest = a.latest != NULL ? a.latest : b.latest;
    a.regrouped = a.regrouped != NULL ? a.regrouped : b.regrouped;
    a.waited = a.waited != NULL ? a.waited : b.waited;
    return a;
}

static bool has_timers(const struct plan_node *n)
{
    return plan_node_has(n, TRAIT_TIMERS) && n->traits.waits != NULL;
}

// Returns whether the port emits its records at a watermark, in the order of event time.
static bool emits_sorted(const struct plan_node *n, enum plan_port port)
{
    return port == OUT_FINAL || plan_node_sorts(n) || (plan_node_slides(n) && port == OUT_MAIN);
}

// Returns the nodes that determine the order of the records on one of the node's output ports.
static struct drivers drivers_of_output(const struct plan_node *n, enum plan_port port,
                                        struct drivers in)
{
    if (n->n_inputs == 0 || emits_sorted(n, port))
        return single_driver(n);
    if (n->kind == NODE_BY && in.second != NULL)
        in.keys_in_order = in.last_is_fixed = false;
    if (n->kind == NODE_BY && n->effects->of.key == KEY_REPLACED && in.second == NULL &&
        (plan_node_sorts(in.first) || plan_node_slides(in.first)))
        in.regrouped = n;
    if (plan_node_has(n, TRAIT_AS_OF) && n->traits.waits != NULL)
        in.waited = n;
    if (n->kind == NODE_CHANGES) {
        in.last_is_fixed = true;
        in.latest = n->changes.latest ? n : in.latest;
    }
    if (port != OUT_MAIN || n->traits.waits == NULL || n->kind == NODE_AGGREGATE ||
        (has_timers(n) && in.second == NULL && plan_node_sorts(in.first)))
        return in;
    // This operator emits some records immediately and others at a watermark, so they interleave.
    in.second = in.second != NULL ? in.second : n;
    if (n->n_inputs > 1)
        in.keys_in_order = in.last_is_fixed = false;
    return in;
}

// --- operators ---

// The rows of a changelog are left out, because each replaces the one before.
static bool needs_order(const struct plan_node *n)
{
    enum order_effect order = n->effects->of.order;

    return (order == ORDER_OF_KEY || order == ORDER_OF_ALL) && !n->on_changelog;
}

static bool compares_keys(const struct plan_node *n)
{
    return n->effects->of.order == ORDER_OF_ALL;
}

static enum search_step step_to_disorder(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)p, (void)arg;
    if (edge.from->kind == NODE_SOURCE && edge.from->source.disorder_ms > 0)
        return SEARCH_FOUND;
    return emits_sorted(edge.from, edge.port) ? SEARCH_SKIP : SEARCH_CONTINUE;
}

static bool allows_disorder(const struct plan *p, const struct plan_node *n)
{
    return plan_search_upstream(p, n, step_to_disorder, NULL) != NULL;
}

static enum search_step step_to_own_disorder(const struct plan *p, struct plan_edge edge, void *arg)
{
    return edge.from->kind == NODE_AGGREGATE ? SEARCH_SKIP : step_to_disorder(p, edge, arg);
}

// Tests for an out-of-order source that reaches the node without passing an aggregate.
static bool has_own_disorder(const struct plan *p, const struct plan_node *n)
{
    return plan_search_upstream(p, n, step_to_own_disorder, NULL) != NULL;
}

static void lint_operator(struct plan *p, struct plan_node *n, struct drivers in)
{
    bool omits = in.latest != NULL && n->shape != 0 && n->kind != NODE_INTO && n->kind != NODE_TO &&
                 !n->retracts;
    int table = omits ? in.latest->changes.table : -1;

    if (table >= 0 && p->tables[table].select != NULL)
        plan_warn_timing(p, CODE("depends-on-load"), n,
                         "in %s: view %s emits one change per key and commit, so the result "
                         "depends on the load. Compute it in a materialized view instead",
                         plan_node_word(n), p->tables[table].name);
    else if (omits)
        plan_warn_timing(p, CODE("depends-on-load"), n,
                         "in %s: changes { latest = true } on line %d omits changes depending on "
                         "commit boundaries, so the result depends on the load. Use changes()",
                         plan_node_word(n), in.latest->line);
    else if (needs_order(n) && (!in.keys_in_order || (in.second != NULL && compares_keys(n))))
        plan_warn_timing(
            p, CODE("depends-on-arrival"), n,
            "in %s: the result depends on how the records of lines %d and %d interleave, which "
            "differs between a live job and a backlog. Write :sort() before it",
            plan_node_word(n), in.first->line, in.second->line);
    else if (has_timers(n) && !plan_node_has(n, TRAIT_DEADLINES) && allows_disorder(p, n))
        plan_warn_timing(p, CODE("timer-unordered"), n,
                         "in %s: with an out-of-order source (disorder), whether a timer fires "
                         "before a record depends on the records of other keys. Add ordered = true",
                         plan_node_word(n))
            ->is_extension = !has_own_disorder(p, n);
    else if (plan_node_slides(n) && n->aggregate.window.grace_ms == 0)
        plan_warn_timing(p, CODE("depends-on-arrival"), n,
                         "in aggregate: whether a record counts the later ones of its key in the "
                         "same millisecond depends on the watermark. Give the window grace = "
                         "\"1ms\" to wait for them");
}

// Warns if a failed record can change the result by delaying later records of its key. Those
// records resume out of arrival order, possibly after a dedupe has forgotten their ids.
static void lint_released(struct plan *p, struct plan_node *n, struct drivers in)
{
    if (needs_order(n) && in.keys_in_order && in.second != NULL &&
        (in.second->n_inputs > 1 || plan_node_has(in.second, TRAIT_LOOKS_UP)) &&
        p->errors.park == PARK_KEY && allows_disorder(p, n))
        plan_warn(p, CODE("retry-may-reorder"), n->line,
                  "in %s: with an out-of-order source (disorder), a retried record may overtake a "
                  "record that waits in the join on line %d. Write :sort() before it",
                  plan_node_word(n), in.second->line)
            ->is_extension = !has_own_disorder(p, n);
    if (needs_order(n) && !compares_keys(n) && in.regrouped != NULL && p->errors.park == PARK_KEY)
        plan_warn(p, CODE("retry-may-reorder"), n->line,
                  "in %s: line %d delays the records of a key that has a parked record, and after "
                  "the new key of line %d others overtake them. Write :sort() before it",
                  plan_node_word(n), in.first->line, in.regrouped->line)
            ->is_extension = true;
    if (!n->effects->of.drops_duplicates || in.first == NULL || !compares_keys(n))
        return;
    if (in.first->n_inputs > 0 || (in.second != NULL && in.second->n_inputs > 0))
        plan_warn(p, CODE("dedupe-after-parking"), n->line,
                  "in dedupe: records that are blocked upstream by a parked record may arrive "
                  "after their ids have expired. Dedupe before the operator that blocks them");
}

static bool have_same_sources(const struct plan *p, int a, int b)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].n_inputs == 0 && plan_reaches(p, i, a) != plan_reaches(p, i, b))
            return false;
    return true;
}

// How the records of a node reach another one.
struct feeder {
    bool feeds;                   // they reach it with their origins
    const struct plan_expr *time; // that of the last :time on the way; NULL if a way has none
};

static const struct plan_expr *time_given_by(const struct plan_node *n)
{
    for (size_t i = 0; plan_node_sets_time(n) && i < n->effects->n_uses; i++)
        if (n->effects->uses[i].role == ROLE_EVENT_TIME)
            return n->effects->uses[i].expr;
    return NULL;
}

// Returns how each node feeds `last`. The caller frees the array.
static struct feeder *find_feeders(const struct plan *p, const struct plan_node *last)
{
    struct feeder *all = heap_zalloc((size_t)p->n_nodes * sizeof *all);

    all[last - p->nodes].feeds = true;
    for (const struct plan_node *n = last; n > p->nodes; n--) { // a node's inputs precede it
        struct feeder *own = &all[n - p->nodes];

        own->feeds = own->feeds && (n->n_inputs <= 1 || plan_node_has(n, TRAIT_MERGES));
        own->time = own->time != NULL ? own->time : time_given_by(n);
        for (int i = 0; own->feeds && i < n->n_inputs; i++) {
            struct feeder *input = &all[n->inputs[i].node];

            if (n->inputs[i].port != OUT_FINAL && (!input->feeds || own->time == NULL))
                *input = *own;
        }
    }
    return all;
}

static bool is_same_time(const struct plan_expr *a, const struct plan_expr *b)
{
    if (a == NULL || b == NULL || a->text == NULL || b->text == NULL)
        return a == b;
    return strcmp(a->text, b->text) == 0;
}

// Returns an aggregate whose results get the same times as those of `windows`, which `reader` gets,
// but are closed by another watermark; or NULL.
static const struct plan_node *tied_with(const struct plan *p, const struct feeder *all, int reader,
                                         int windows)
{
    for (const struct plan_node *n = p->nodes; n <= &p->nodes[reader]; n++) {
        struct feeder other = all[n - p->nodes];

        for (int i = 0; other.feeds && i < n->n_inputs; i++)
            if (n->inputs[i].port == OUT_FINAL && is_same_time(other.time, all[reader].time) &&
                !have_same_sources(p, n->inputs[i].node, windows))
                return &p->nodes[n->inputs[i].node];
    }
    return NULL;
}

// Warns if the merge gets the results of windows that different watermarks close. They have no
// offsets, so a sort leaves those that end together in the order of arrival.
static bool lint_tied_merge(struct plan *p, const struct plan_node *merge,
                            const struct plan_node *sort)
{
    struct feeder *all = find_feeders(p, merge);
    const struct plan_node *one = NULL, *other = NULL;

    for (int i = 0; i <= merge - p->nodes && other == NULL; i++)
        for (int k = 0; all[i].feeds && k < p->nodes[i].n_inputs && other == NULL; k++) {
            struct plan_input in = p->nodes[i].inputs[k];

            one = &p->nodes[in.node];
            other = in.port == OUT_FINAL ? tied_with(p, all, i, in.node) : NULL;
        }
    heap_free(all);
    if (other != NULL)
        plan_warn_timing(p, CODE("depends-on-arrival"), sort,
                         "in sort: results of lines %d and %d that end together stay in the order "
                         "of arrival. Join them, or put :time \"$time + 1\" after one of them",
                         (one < other ? one : other)->line, (one < other ? other : one)->line)
            ->is_extension = true;
    return other != NULL;
}

static void lint_tied_windows(struct plan *p, const struct plan_node *sort)
{
    struct feeder *all = find_feeders(p, sort);

    for (const struct plan_node *n = p->nodes; n < sort; n++)
        if (all[n - p->nodes].feeds && n->n_inputs > 1 && lint_tied_merge(p, n, sort))
            break;
    heap_free(all);
}

// --- tables ---

// What the functions of a node do to the rows of one table.
struct function_writes {
    struct plan *plan;
    const struct plan_node *node;
    int table;
    bool writes_values; // a call may do more than read or delete
    bool mixes_keys;    // a call may overwrite a row whose primary key is not made of the key
};

static bool is_row_of_key(const struct function_writes *w, const struct fn_row *r)
{
    for (size_t i = 0; i < r->from_key.n; i++)
        if (plan_is_key_column(w->plan, w->table, r->from_key.names[i]))
            return true;
    return r->from_key.is_open || plan_row_copies_key(w->plan, w->node, w->table, r);
}

static void add_writes(void *arg, const struct fn_facts *facts)
{
    struct function_writes *w = arg;

    w->writes_values |= facts->has_other_rows;
    w->mixes_keys |= facts->has_other_overwrites;
    for (const struct fn_row *r = facts->rows; r < facts->rows + facts->n_rows; r++) {
        if (strcmp(r->table, w->plan->tables[w->table].name) != 0)
            continue;
        w->writes_values |= r->writes && !r->deletes;
        w->mixes_keys |= fn_row_overwrites(r) && !is_row_of_key(w, r);
    }
}

static struct function_writes writes_of(struct plan *p, int node, int table)
{
    struct function_writes w = {.plan = p, .node = &p->nodes[node], .table = table};

    fn_facts_of_node(&p->nodes[node], add_writes, &w);
    return w;
}

static bool only_deletes(struct plan *p, int node, int table)
{
    return !plan_node_uses(&p->nodes[node], table, TABLE_STORE) &&
           !writes_of(p, node, table).writes_values;
}

// Returns a non-key column of the table that nodes a and b may both overwrite, or BYTES_NULL.
static struct bytes overlap(struct plan *p, int a, int b, int table)
{
    const struct type *row = plan_row_type(p, table);

    if (only_deletes(p, a, table) && only_deletes(p, b, table))
        return BYTES_NULL;
    for (size_t i = 0; i < row->n_fields; i++) {
        struct bytes column = row->fields[i].name;

        if (plan_node_overwrites(p, &p->nodes[a], table, column) &&
            plan_node_overwrites(p, &p->nodes[b], table, column) &&
            !plan_is_key_column(p, table, column))
            return column;
    }
    return BYTES_NULL;
}

static void lint_table(struct plan *p, const struct drivers *of, int table)
{
    struct diagnostic *warning = NULL; // for the first pair of writers

    // Arrival order is harmless if the table belongs to an aggregate or keeps row versions by time.
    if (p->tables[table].aggregate >= 0 || p->tables[table].history != NULL)
        return;
    for (int b = 0; b < p->n_nodes; b++)
        for (int a = 0; a <= b && plan_node_uses(&p->nodes[b], table, TABLE_WRITES); a++) {
            struct drivers both = drivers_merged(of[a], of[b]);
            struct bytes column;

            if (both.first == NULL || both.last_is_fixed)
                continue;
            column = overlap(p, a, b, table);
            if (bytes_is_null(column))
                continue;
            if (warning == NULL) {
                warning = plan_warn_timing(
                    p, CODE("table-write-race"), &p->nodes[b],
                    "in %s: the records of lines %d and %d may both overwrite %s.%.*s, so the one "
                    "that arrives last wins. Give each stream its own columns, give the table a "
                    "history, or write it from one stream, after :sort()",
                    plan_node_word(&p->nodes[b]), both.first->line, both.second->line,
                    p->tables[table].name, BYTES_FMT(column));
                warning->is_extension = true;
            }
            if (plan_node_writes(&p->nodes[a], table) && plan_node_writes(&p->nodes[b], table))
                warning->is_extension = false;
        }
}

static bool depends_on_row_order(struct plan *p, const struct plan_node *n, int table)
{
    if (plan_node_uses(n, table, TABLE_FN_READ) && plan_node_uses(n, table, TABLE_FN_WRITE))
        return true;
    return plan_node_replaces(p, n, table) && !only_deletes(p, (int)(n - p->nodes), table);
}

// Warns if a failed record, once retried, could overwrite a row that a later record has written.
static void lint_requeued(struct plan *p, const struct drivers *of, int node, int table)
{
    const struct plan_node *n = &p->nodes[node], *join = of[node].second;

    if (join == NULL || !plan_node_has(join, TRAIT_AS_OF) || !of[node].last_is_fixed ||
        p->tables[table].aggregate >= 0 || p->tables[table].history != NULL ||
        !depends_on_row_order(p, n, table) || plan_writes_own_rows(p, n, table))
        return;
    plan_warn(p, CODE("retry-may-reorder"), n->line,
              "in %s: a record that fails before the join of line %d is written after later "
              "records of other keys once it is retried. If different keys write one row of %s, "
              "give that table a history",
              plan_node_word(n), join->line, p->tables[table].name)
        ->is_extension = !plan_node_writes(n, table);
}

// Returns whether a primary key column of the table gets the record's key.
static bool keeps_keys_apart(struct plan *p, const struct plan_node *n, int table)
{
    const struct node_effects *x = n->effects;

    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++)
        if (use->role == ROLE_COLUMN && use->table == table &&
            (bytes_is_null(use->name) || plan_is_key_column(p, table, use->name)) &&
            lineage_has_key(p, n, use, &p->arena))
            return true;
    return !plan_node_uses(n, table, TABLE_STORE) &&
           !writes_of(p, (int)(n - p->nodes), table).mixes_keys;
}

// Warns if the timers of several keys can write one row. Each key's timers are in order, but a
// partition that is ahead fires them before those of the other partitions.
static void lint_timer_rows(struct plan *p, const struct drivers *of, int node, int table)
{
    const struct plan_node *n = &p->nodes[node];
    struct drivers in = plan_node_uses(n, table, TABLE_ON_TIMER)
                            ? drivers_of_output(n, OUT_MAIN, of[node])
                            : of[node];
    const struct plan_node *timers = in.second;

    if (timers == NULL || !has_timers(timers) || plan_node_has(timers, TRAIT_DEADLINES) ||
        !in.last_is_fixed || p->tables[table].aggregate >= 0 || p->tables[table].history != NULL ||
        bytes_is_null(overlap(p, node, node, table)) || keeps_keys_apart(p, n, table) ||
        plan_writes_own_rows(p, n, table))
        return;
    plan_warn_timing(p, CODE("timer-unordered"), n,
                     "in %s: if the timers of line %d write one row of %s for different keys, the "
                     "last one differs between a live job and a backlog. Put ctx.key into the "
                     "primary key, or add ordered = true",
                     plan_node_word(n), timers->line, p->tables[table].name)
        ->is_extension = true;
}

// Returns whether input k really feeds the node. A table's changes() has every Lua function as an
// input, since any might write the table, but few do.
static bool is_real_input(const struct plan *p, const struct plan_node *n, int k)
{
    return n->kind != NODE_CHANGES || n->changes.table < 0 ||
           plan_node_feeds(p, &p->nodes[n->inputs[k].node], n->changes.table);
}

void plan_lint_arrival(struct plan *p)
{
    struct drivers *of = arena_zalloc(&p->arena, ((size_t)p->n_nodes + 1) * sizeof *of);

    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];

        for (int k = 0; k < n->n_inputs; k++) {
            struct plan_input in = n->inputs[k];

            if (is_real_input(p, n, k))
                of[i] = drivers_merged(of[i],
                                       drivers_of_output(&p->nodes[in.node], in.port, of[in.node]));
        }
        lint_operator(p, n, of[i]);
        lint_released(p, &p->nodes[i], of[i]);
        if (plan_node_sorts(n))
            lint_tied_windows(p, n);
        for (int t = 0; t < p->n_tables; t++) {
            lint_requeued(p, of, i, t);
            lint_timer_rows(p, of, i, t);
        }
    }
    for (int t = 0; t < p->n_tables; t++)
        lint_table(p, of, t);
}
