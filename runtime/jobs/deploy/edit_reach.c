// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/edit_reach.h"

#include <string.h>

#include "projections/upgrade/missing_state.h"
#include "runtime/base/heap.h"
#include "runtime/jobs/rebuild/stale_outputs.h"
#include "runtime/jobs/retained_input_ranges.h"
#include "runtime/jobs/warnings/unfilled_columns.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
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

void plan_name_outputs(const struct plan *p, int node, struct buf *out)
{
    struct arena a = {0};
    bool *is_fed = arena_zalloc(&a, (size_t)p->n_nodes * sizeof *is_fed);

    is_fed[node] = true;
    for (int i = node; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        for (int k = 0; k < n->n_inputs; k++) {
            is_fed[i] = is_fed[i] || is_fed[n->inputs[k].node];
        }
        if (is_fed[i] && destination_of(n) != NULL && !lists(out, output_subject(n, &a))) {
            buf_printf(out, "%s%s", out->n > 0 ? ", " : "", output_subject(n, &a));
        }
    }
    arena_deinit(&a);
}

// --- parts ---

// Returns the index of a part in a plan's lineage. Counting by `k` visits the tables first.
static int tables_first(const struct lineage *l, int k)
{
    return (k + l->is.n_nodes) % l->n;
}

static bool sketch_has_part(const struct sketch *other, const struct lineage *l, int part)
{
    return part < l->is.n_nodes
               ? sketch_find_node(other, l->is.nodes[part].id) >= 0
               : sketch_find_like(other, &l->is.tables[part - l->is.n_nodes]) != NULL;
}

static struct edit_part part_of(const struct lineage *l, int part, enum part_change change)
{
    if (part >= l->is.n_nodes) {
        const char *name = lineage_name(l, part);

        return (struct edit_part){name, arena_printf(l->arena, "table %s", name), change, false};
    }
    const struct plan_node *n = &l->plan->nodes[part];
    struct buf text = BUF_EMPTY, outputs = BUF_EMPTY;

    plan_name_outputs(l->plan, part, &outputs);
    buf_printf(&text, "the state of `%s` %son line %d", plan_node_word(n),
               change == PART_REMOVED ? "formerly " : "", n->line);
    if (outputs.n > 0) {
        buf_printf(&text, " (for %s)", buf_cstr(&outputs));
    }
    buf_deinit(&outputs);
    return (struct edit_part){NULL, arena_move_str(l->arena, &text), change, false};
}

// Lists the parts of both plans. `lost` and `old_lost` may be NULL.
static void list_parts(struct edit_reach *r, const struct lineage *old, const bool *lost,
                       const bool *old_lost)
{
    const struct lineage *l = &r->lineage;

    r->parts = arena_alloc(&r->arena, (size_t)(l->n + old->n + 1) * sizeof *r->parts);
    r->n_parts = 0;
    for (int k = 0; k < l->n; k++) {
        int i = tables_first(l, k);

        if (lineage_has_state(l, i)) {
            enum part_change change = l->changed[i] ? PART_CHANGED : PART_KEPT;

            r->parts[r->n_parts] = part_of(l, i, lineage_is_new(l, i) ? PART_NEW : change);
            r->parts[r->n_parts++].is_lost = lost != NULL && lost[i];
        }
    }
    for (int k = 0; k < old->n; k++) {
        int i = tables_first(old, k);
        bool is_output = i < old->is.n_nodes && destination_of(&old->plan->nodes[i]) != NULL;

        if (lineage_has_state(old, i) && !is_output && !sketch_has_part(&l->is, old, i)) {
            r->parts[r->n_parts] = part_of(old, i, PART_REMOVED);
            r->parts[r->n_parts++].is_lost = old_lost != NULL && old_lost[i];
        }
    }
}

static int trace_old(struct edit_reach *r, struct lineage *out, struct err *e)
{
    *out = (struct lineage){0};
    return r->old_plan != NULL ? missing_state_lineage(out, r->old_plan, NULL, &r->arena, e) : 0;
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

int edit_reach_find_losses(struct edit_reach *r, const char *data_dir, int runs,
                           const struct cluster_check *external, struct err *e)
{
    struct lineage old;
    int rc = trace_old(r, &old, e);

    if (rc == 0) {
        list_parts(r, &old, find_lost(&r->lineage, data_dir, runs, external),
                   find_lost(&old, data_dir, runs, external));
    }
    return rc;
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

static void classify(struct edit_reach *r)
{
    const struct differences *d = &r->compared.differences;

    r->needs_version = d->class >= UPGRADE_REMOVED || changes_table_writer(&r->lineage);
    for (int i = 0; i < r->n_outputs; i++) {
        r->needs_version |= r->outputs[i].change == PART_NEW && r->outputs[i].is_keyed;
    }
    for (int i = 0; i < d->n; i++) {
        r->adds_column |= d->items[i].new_column != NULL;
    }
}

int edit_reach_find(struct edit_reach *out, const struct plan *p, const struct plan *old,
                    const char *path, struct err *e)
{
    struct lineage old_lineage;

    *out = (struct edit_reach){.plan = p, .old_plan = old};
    int rc = jobfile_compare(p, path, &out->arena, &out->compared, e);
    if (rc == 0) {
        rc = missing_state_lineage(&out->lineage, p, path, &out->arena, e);
    }
    if (rc == 0) {
        rc = trace_old(out, &old_lineage, e);
    }
    if (rc != 0) {
        return rc;
    }
    (void)unfilled_columns_mark(p, path, &out->compared, &out->arena);
    stale_outputs_mark(p, path, &out->compared, &out->arena);
    list_parts(out, &old_lineage, NULL, NULL);
    list_outputs(out);
    classify(out);
    return 0;
}

void edit_reach_deinit(struct edit_reach *r)
{
    arena_deinit(&r->arena);
}
