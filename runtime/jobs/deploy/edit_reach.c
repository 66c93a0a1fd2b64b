// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/edit_reach.h"

#include <string.h>

#include "projections/deploy/missing_state.h"
#include "runtime/base/heap.h"
#include "runtime/jobs/deploy/rebuild/stale_outputs.h"
#include "runtime/jobs/deploy/retained_input_ranges.h"
#include "runtime/jobs/warnings/unfilled_columns.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/sinks/plan_sinks.h"

// Returns the topic or sink that the node writes, or NULL.
static const char *destination_of(const struct plan_node *n)
{
    if (n->kind == NODE_TO) {
        return n->to.topic;
    }
    return plan_node_sink(n) != NULL ? plan_node_sink(n)->name : NULL;
}

static const char *output_subject(const struct plan_node *n, struct arena *a)
{
    return arena_printf(a, "%s %s", n->kind == NODE_TO ? "topic" : "sink", destination_of(n));
}

static bool lists(struct buf *list, const char *name)
{
    size_t n = strlen(name);

    for (const char *at = buf_cstr(list); *at != 0; at += strspn(at, ", ")) {
        size_t length = strcspn(at, ",");

        if (length == n && memcmp(at, name, n) == 0) {
            return true;
        }
        at += length;
    }
    return false;
}

// Names the outputs downstream of a node. Unless it is NULL, `only` flags those that count.
static void name_outputs(const struct plan *p, int node, const bool *only, struct buf *out)
{
    struct arena a = {0};
    bool *is_fed = arena_zalloc(&a, (size_t)p->n_nodes * sizeof *is_fed);

    is_fed[node] = true;
    for (int i = node; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        for (int k = 0; k < n->n_inputs; k++) {
            is_fed[i] = is_fed[i] || is_fed[n->inputs[k].node];
        }
        if (is_fed[i] && destination_of(n) != NULL && (only == NULL || only[i]) &&
            !lists(out, output_subject(n, &a))) {
            buf_printf(out, "%s%s", out->n > 0 ? ", " : "", output_subject(n, &a));
        }
    }
    arena_deinit(&a);
}

void plan_name_outputs(const struct plan *p, int node, struct buf *out)
{
    name_outputs(p, node, NULL, out);
}

// --- parts ---

// Returns the index of a part in a plan's lineage. Counting by `k` visits the tables first.
static int tables_first(const struct lineage *l, int k)
{
    return (k + l->is.n_nodes) % l->n;
}

// Returns the index in `other` of a part of `l`, or -1.
static int find_part(const struct lineage *other, const struct lineage *l, int part)
{
    if (part < l->is.n_nodes) {
        return sketch_find_node(&other->is, l->is.nodes[part].id);
    }
    const struct sketch_table *t =
        sketch_find_like(&other->is, &l->is.tables[part - l->is.n_nodes]);
    return t != NULL ? other->is.n_nodes + (int)(t - other->is.tables) : -1;
}

static bool is_output(const struct lineage *l, int part)
{
    return part < l->is.n_nodes && destination_of(&l->plan->nodes[part]) != NULL;
}

// Tests whether the operator, or the aggregate whose table it is, may emit later what it has now.
static bool has_pending(const struct lineage *l, int part)
{
    int node = part < l->is.n_nodes ? part : l->plan->tables[part - l->is.n_nodes].aggregate;
    struct buf outputs = BUF_EMPTY;

    if (node >= 0 && l->plan->nodes[node].traits.waits != NULL) {
        plan_name_outputs(l->plan, node, &outputs);
    }
    bool has = outputs.n > 0;
    buf_deinit(&outputs);
    return has;
}

static const char *part_subject(const struct lineage *l, int part, bool is_removed)
{
    if (part >= l->is.n_nodes) {
        return arena_printf(l->arena, "table %s", lineage_name(l, part));
    }
    const struct plan_node *n = &l->plan->nodes[part];
    struct buf text = BUF_EMPTY, outputs = BUF_EMPTY;

    plan_name_outputs(l->plan, part, &outputs);
    buf_printf(&text, "the state of `%s` %son line %d", plan_node_word(n),
               is_removed ? "formerly " : "", n->line);
    if (outputs.n > 0) {
        buf_printf(&text, " (for %s)", buf_cstr(&outputs));
    }
    buf_deinit(&outputs);
    return arena_move_str(l->arena, &text);
}

static struct edit_part *add_part(struct edit_reach *r, const struct lineage *l, int part,
                                  enum part_change change)
{
    r->parts[r->n_parts] =
        (struct edit_part){.table = part >= l->is.n_nodes ? lineage_name(l, part) : NULL,
                           .subject = part_subject(l, part, change == PART_REMOVED),
                           .change = change,
                           .is_output = is_output(l, part),
                           .has_pending = has_pending(l, part)};
    return &r->parts[r->n_parts++];
}

// A build computes even the kept parts from the remaining records, and copies them only afterwards.
// An output gets the rows from that copy.
static const char *find_unseen(const struct lineage *l, int part, const bool *lost)
{
    for (int k = 0; k < l->n && !is_output(l, part); k++) {
        int i = tables_first(l, k);

        if (lost[i] && !l->changed[i] && i >= l->is.n_nodes && lineage_has_state(l, i)) {
            bool *is_fed = arena_zalloc(l->arena, (size_t)l->n * sizeof *is_fed);
            int aggregate = l->plan->tables[i - l->is.n_nodes].aggregate;

            is_fed[aggregate >= 0 ? aggregate : i] = true;
            lineage_spread(l, is_fed);
            if (is_fed[part]) {
                return part_subject(l, i, false);
            }
        }
    }
    return NULL;
}

// Lists the parts of both plans. `lost` and `old_lost` may be NULL.
static void list_parts(struct edit_reach *r, const bool *lost, const bool *old_lost)
{
    const struct lineage *l = &r->lineage, *old = &r->old_lineage;

    r->parts = arena_alloc(&r->arena, (size_t)(l->n + old->n + 1) * sizeof *r->parts);
    r->n_parts = 0;
    for (int k = 0; k < l->n; k++) {
        int i = tables_first(l, k), before = old_lost != NULL ? find_part(old, l, i) : -1;
        enum part_change change = l->changed[i] ? PART_CHANGED : PART_KEPT;

        if (!lineage_has_state(l, i)) {
            continue;
        }
        struct edit_part *x = add_part(r, l, i, lineage_is_new(l, i) ? PART_NEW : change);
        // What an input that it no longer reads has contributed cannot be had back either.
        x->is_lost = (lost != NULL && lost[i]) || (before >= 0 && old_lost[before]);
        x->unseen = x->is_lost && x->change == PART_NEW ? find_unseen(l, i, lost) : NULL;
    }
    for (int k = 0; k < old->n; k++) {
        int i = tables_first(old, k);

        if (lineage_has_state(old, i) && !is_output(old, i) && find_part(l, old, i) < 0) {
            add_part(r, old, i, PART_REMOVED)->is_lost = old_lost != NULL && old_lost[i];
        }
    }
}

static const bool *find_lost(const struct lineage *l, const char *data_dir, int runs,
                             const struct cluster_check *external)
{
    struct retained_input left;

    if (l->plan == NULL) {
        return NULL;
    }
    retained_input_inspect(&left, data_dir, l->plan, runs, external);
    const bool *lost = lineage_incomplete(l, left.losses);
    retained_input_deinit(&left);
    return lost;
}

void edit_reach_find_losses(struct edit_reach *r, const char *data_dir, int runs,
                            const struct cluster_check *external)
{
    list_parts(r, find_lost(&r->lineage, data_dir, runs, external),
               find_lost(&r->old_lineage, data_dir, runs, external));
}

// --- inputs ---

static bool is_input(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && !plan_is_command_source(n) && !plan_is_entity_source(n);
}

static bool reads(const struct plan *p, const char *topic)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (n->kind == NODE_SOURCE && strcmp(n->source.topic, topic) == 0) {
            return true;
        }
    }
    return false;
}

static void list_inputs(struct edit_reach *r)
{
    const struct plan *p = r->plan, *old = r->old_plan;
    bool *is_event = plan_event_outputs(p);

    r->inputs = arena_alloc(&r->arena, (size_t)p->n_nodes * sizeof *r->inputs);
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_source *s = &p->nodes[i].source;
        struct buf events = BUF_EMPTY;

        if (!is_input(&p->nodes[i]) || reads(old, s->topic)) {
            continue;
        }
        if (!s->from_latest) {
            name_outputs(p, i, is_event, &events);
        }
        r->inputs[r->n_inputs++] = (struct edit_input){
            .topic = s->topic,
            .events = events.n > 0 ? arena_move_str(&r->arena, &events) : NULL,
            .is_topic = s->outbox.table == NULL && s->postgres.address == NULL,
            .is_queue = s->outbox.table != NULL && s->outbox.after != OUTBOX_KEEP};
    }
    for (const struct plan_node *n = old->nodes; n < old->nodes + old->n_nodes; n++) {
        r->drops_input = r->drops_input || (is_input(n) && !reads(p, n->source.topic));
    }
    heap_free(is_event);
}

// --- outputs ---

static bool writes_like(const struct plan *p, const struct plan_node *like)
{
    for (int i = 0; p != NULL && i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        if (destination_of(n) != NULL && (n->kind == NODE_TO) == (like->kind == NODE_TO) &&
            strcmp(destination_of(n), destination_of(like)) == 0) {
            return true;
        }
    }
    return false;
}

static void add_output(struct edit_reach *r, const struct plan *p, const struct plan_node *n,
                       enum part_change change)
{
    struct edit_output x = {
        output_subject(n, &r->arena), change,
        plan_keys_destination(p, n->kind == NODE_TO, destination_of(n)) &&
            plan_corrects_destination(p, n->kind == NODE_TO, destination_of(n))};

    for (struct edit_output *same = r->outputs; same < r->outputs + r->n_outputs; same++) {
        if (strcmp(same->subject, x.subject) == 0) {
            same->change = same->change == PART_KEPT ? change : same->change;
            return;
        }
    }
    r->outputs[r->n_outputs++] = x;
}

static void list_outputs(struct edit_reach *r)
{
    const struct plan *p = r->plan, *old = r->old_plan;
    int n_old = old != NULL ? old->n_nodes : 0;

    r->outputs = arena_alloc(&r->arena, (size_t)(p->n_nodes + n_old + 1) * sizeof *r->outputs);
    for (int i = 0; i < p->n_nodes; i++) {
        enum part_change change = r->lineage.changed[i] ? PART_CHANGED : PART_KEPT;

        if (destination_of(&p->nodes[i]) != NULL) {
            add_output(r, p, &p->nodes[i],
                       old == NULL || writes_like(old, &p->nodes[i]) ? change : PART_NEW);
        }
    }
    for (int i = 0; i < n_old; i++) {
        if (destination_of(&old->nodes[i]) != NULL && !writes_like(p, &old->nodes[i])) {
            add_output(r, old, &old->nodes[i], PART_REMOVED);
        }
    }
}

// --- the edit as a whole ---

// Tests whether an edited :process writes a table through ctx.db. To differences_find, it keeps its
// state like any other.
static bool changes_table_writer(const struct lineage *l)
{
    for (int i = 0; i < l->is.n_nodes; i++) {
        int old = sketch_find_node(&l->was, l->is.nodes[i].id);

        if (old < 0 || l->was.format != l->is.format ||
            l->was.nodes[old].own == l->is.nodes[i].own ||
            strcmp(l->is.nodes[i].kind, "process") != 0) {
            continue;
        }
        for (int table = l->is.n_nodes; table < l->n; table++) {
            if (l->feeds[i * l->n + table]) {
                return true;
            }
        }
    }
    return false;
}

// Tests whether an operator is gone, but not a table that it has written.
static bool removes_table_writer(const struct edit_reach *r)
{
    const struct lineage *old = &r->old_lineage;

    for (int i = 0; i < old->is.n_nodes; i++) {
        for (int table = old->is.n_nodes; find_part(&r->lineage, old, i) < 0 && table < old->n;
             table++) {
            if (old->feeds[i * old->n + table] && find_part(&r->lineage, old, table) >= 0) {
                return true;
            }
        }
    }
    return false;
}

static void classify(struct edit_reach *r)
{
    const struct differences *d = &r->compared.differences;

    r->needs_version = changes_table_writer(&r->lineage) || removes_table_writer(r);
    for (int i = 0; i < r->n_outputs; i++) {
        r->needs_version |= r->outputs[i].change == PART_NEW && r->outputs[i].is_keyed;
    }
    // In place, a new input is read from its start, which would publish events of the past. The
    // rows of a queue are no past: they wait to be published.
    for (int i = 0; i < r->n_inputs; i++) {
        r->needs_version |= r->inputs[i].events != NULL && !r->inputs[i].is_queue;
    }
    for (int i = 0; i < d->n; i++) {
        r->adds_column |= d->items[i].new_column != NULL;
        r->needs_version |= d->items[i].class == UPGRADE_REBUILD && d->items[i].deleted == NULL;
    }
    r->only_deletes = !r->needs_version && d->class >= UPGRADE_REMOVED;
    r->needs_version |= r->only_deletes;
}

int edit_reach_find(struct edit_reach *out, const struct plan *p, const struct plan *old,
                    const char *path, struct err *e)
{
    *out = (struct edit_reach){.plan = p, .old_plan = old};
    int rc = jobfile_compare(p, path, &out->arena, &out->compared, e);
    if (rc == 0) {
        rc = missing_state_lineage(&out->lineage, p, path, &out->arena, e);
    }
    if (rc == 0 && old != NULL) {
        rc = missing_state_lineage(&out->old_lineage, old, path, &out->arena, e);
    }
    if (rc != 0) {
        return rc;
    }
    (void)unfilled_columns_mark(p, path, &out->compared, &out->arena);
    stale_outputs_mark(p, path, &out->compared, &out->arena);
    list_parts(out, NULL, NULL);
    list_outputs(out);
    if (old != NULL) {
        list_inputs(out);
    }
    classify(out);
    return 0;
}

void edit_reach_deinit(struct edit_reach *r)
{
    arena_deinit(&r->arena);
}
