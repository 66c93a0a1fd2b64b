// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/backfill_firings.h"

#include <string.h>

#include "projections/deploy/shadow_version_outputs.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/engine/deploy/pending_log.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/jobs/deploy/rebuild/pending_handover.h"
#include "runtime/jobs/deploy/rebuild/shadow_host.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/sinks/plan_sinks.h"

struct backfill_firings {
    struct backfill_firings_config config;
    struct arena arena;
    struct version_changes changes;
    struct pending_handover *pending;
    struct outputs outputs; // used only to look up the job's output topics
    bool corrects;          // as from plan_corrects_outputs
    size_t n_deliveries;    // how many deliveries of the step have been taken
    struct err *err;
};

// --- what runs ---

static bool has_all_feeders(const struct lineage *l, const bool *runs, int node)
{
    for (int i = 0; i < l->n; i++) {
        if (l->feeds[i * l->n + node] && !runs[i]) {
            return false;
        }
    }
    return true;
}

const bool *backfill_parts(const struct lineage *l, struct arena *a)
{
    bool *runs = arena_alloc(a, (size_t)l->n + 1), *follows = arena_zalloc(a, (size_t)l->n + 1);

    memcpy(runs, l->needed, (size_t)l->n);
    for (int i = 0; i < l->is.n_nodes && l->plan->is_automatic; i++) {
        follows[i] = l->changed[i] && l->needed[i] && l->plan->nodes[i].traits.waits != NULL;
    }
    lineage_spread(l, follows);
    for (int i = 0; i < l->is.n_nodes; i++) { // an operator's inputs precede it
        runs[i] = runs[i] || (follows[i] && has_all_feeders(l, runs, i));
    }
    return runs;
}

bool backfill_keeps_firings(const struct lineage *l, int node)
{
    struct arena a = {0};
    const bool *runs = backfill_parts(l, &a);
    bool *reached = arena_zalloc(&a, (size_t)l->n);
    bool keeps = l->plan->is_automatic && l->changed[node];

    reached[node] = true;
    lineage_spread(l, reached);
    for (int i = 0; i < l->is.n_nodes && keeps; i++) {
        keeps = !reached[i] || runs[i] || !sketch_is_output(&l->is.nodes[i], &a);
    }
    arena_deinit(&a);
    return keeps;
}

// --- lifecycle ---

// A backfill runs only records that the old version has run.
static bool is_never_unprocessed(void *arg, struct bytes position)
{
    (void)arg, (void)position;
    return false;
}

int backfill_firings_open(struct backfill_firings **out, const struct backfill_firings_config *c,
                          struct err *e)
{
    struct backfill_firings *f = *out = heap_zalloc(sizeof *f);
    const struct lineage *l = &f->changes.lineage;

    f->config = *c;
    f->pending = pending_handover_new();
    outputs_init(&f->outputs, c->plan);
    int rc = table_diff_changes(c->plan, c->old_path, &f->arena, &f->changes, e);
    if (rc == 0) {
        rc = pending_handover_open(
            f->pending,
            &(struct pending_handover_config){.plan = c->plan,
                                              .changes = &f->changes,
                                              .store = c->store,
                                              .old_db = c->old_db,
                                              .old_now = &c->shadow->primary.now,
                                              .is_unprocessed = is_never_unprocessed},
            e);
    }
    if (rc != 0) {
        return rc;
    }
    bool *watched = arena_zalloc(&f->arena, (size_t)c->plan->n_nodes + 1);
    for (int i = 0; i < c->plan->n_nodes && !fail_switch("carry_drops_firings"); i++) {
        watched[i] = pending_handover_watched(f->pending)[i] && backfill_keeps_firings(l, i);
    }
    c->shadow->watched = watched;
    f->corrects = plan_corrects_outputs(c->plan, l->was.edition);
    return 0;
}

void backfill_firings_free(struct backfill_firings *f)
{
    if (f == NULL) {
        return;
    }
    pending_handover_free(f->pending);
    outputs_deinit(&f->outputs);
    arena_deinit(&f->arena);
    heap_free(f);
}

// --- steps ---

static int keep_if_fired(struct backfill_firings *f, int dest, const struct outbox_row *r, size_t i,
                         struct err *e)
{
    const struct pending_event *owner =
        pending_log_owner(f->config.shadow->log, topic_is_sink(r->topic), i);

    if (owner == NULL || !shadow_output_waits_for_item(f->config.plan, f->corrects, r,
                                                       shadow_output_kinds(&f->outputs, dest, r))) {
        return 0;
    }
    return shadow_outputs_defer(f->config.store, r, owner->firing, e);
}

int backfill_firings_take_outputs(struct backfill_firings *f, const struct outputs *o,
                                  struct err *e)
{
    int rc = pending_handover_take(f->pending, f->config.shadow->log, e);

    f->n_deliveries = 0;
    for (size_t i = 0; i < o->n && f->config.shadow->log->n > 0 && rc == 0; i++) {
        struct outbox_row r = outputs_row(o, &o->rows[i]);
        int dest = o->rows[i].dest;

        if (dest >= o->n_fixed) {
            dest = routed_topics_dest(&f->outputs, o->dests[dest].topic);
        }
        rc = keep_if_fired(f, dest, &r, i, e);
    }
    return rc;
}

int backfill_firings_take_delivery(struct backfill_firings *f, const struct outbox_row *r,
                                   struct err *e)
{
    return keep_if_fired(f, -1, r, f->n_deliveries++, e);
}

static int drop_unless_unpublished(void *arg, const struct outbox_row *r)
{
    struct backfill_firings *f = arg;
    int rc = pending_handover_is_unpublished(f->pending, r->id, false, f->err);

    return rc < 0 ? rc : rc == 1 ? 0 : UNPUBLISHED_DELETE;
}

int backfill_firings_prune(struct backfill_firings *f, struct err *e)
{
    struct store *s = f->config.store;
    struct store_commit c = {.now = f->config.shadow->primary.now};

    if (!pending_handover_wants_match(f->pending)) {
        return 0;
    }
    f->err = e;
    int rc = s->ops->begin(s, c.now, e);
    rc = rc == 0 ? pending_handover_match(f->pending, false, e) : rc;
    rc = rc == 0 ? shadow_outputs_each_pending(s, drop_unless_unpublished, f, e) : rc;
    rc = rc == 0 ? pending_handover_end_match(f->pending, NULL, e) : rc;
    rc = rc == 0 ? s->ops->commit(s, &c, NULL, e) : rc;
    if (rc != 0) {
        s->ops->abort(s);
    }
    return rc;
}
