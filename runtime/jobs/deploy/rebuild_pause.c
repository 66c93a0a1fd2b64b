// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild_pause.h"

#include <stdio.h>
#include <string.h>

#include "runtime/base/heap.h"
#include "runtime/connect/postgres/spool_follower.h"
#include "runtime/connect/sqlite/outbox_source.h"
#include "runtime/datadir/job_path.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/outbox_settings.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_put.h"

static bool cleans_sqlite(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && n->source.outbox.path != NULL &&
           n->source.outbox.after != OUTBOX_KEEP;
}

bool rebuild_consumes_input(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (cleans_sqlite(&p->nodes[i]))
            return true;
    return plan_postgres_of(p) != NULL;
}

int rebuild_check_rollback(const struct plan *p, int version, struct err *e)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_source *s = &p->nodes[i].source;

        if (p->nodes[i].kind == NODE_SOURCE && s->outbox.table != NULL &&
            (s->postgres.address != NULL || s->outbox.after != OUTBOX_KEEP))
            return err_set(e, LEAT_EUNSUPPORTED,
                           "version %d cannot catch up, since the rows of outbox %s are read only "
                           "once: save its code as a new version with rebuild = { carry = true }",
                           version, s->topic);
    }
    return 0;
}

static enum search_step step_to_waiting(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)p, (void)arg;
    if (edge.to->effects->of.sets_time)
        return SEARCH_SKIP;
    return edge.to->traits.waits != NULL ? SEARCH_FOUND : SEARCH_CONTINUE;
}

// Says why `p` cannot follow through the SQLite outbox `was`, or returns NULL.
static const char *outbox_obstacle(const struct plan *p, const struct plan_source *was,
                                   struct arena *a)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (n->kind != NODE_SOURCE || !outbox_sources_share_table(&n->source, was))
            continue;
        if (strcmp(n->source.topic, was->topic) != 0)
            return arena_printf(a, "reads outbox %s under the name %s", was->topic,
                                n->source.topic);
        if (outbox_reads_clock(&n->source) && plan_search_downstream(p, n, step_to_waiting, NULL))
            return arena_printf(a, "needs event time from outbox %s, which has no `time`",
                                was->topic);
    }
    return NULL;
}

static const char *find_obstacle(struct rebuild_pause *out, const struct plan *p,
                                 const struct plan *running, const char *path, struct arena *a)
{
    const char *why = NULL;

    if (plan_postgres_of(p) != NULL && plan_postgres_of(running) != NULL) {
        why = spool_follower_obstacle(p, running, path, a);
        out->rewrites_spool = spool_follower_narrows(p, running);
        out->follows_spool = true;
    }
    for (int i = 0; i < running->n_nodes && why == NULL; i++)
        if (cleans_sqlite(&running->nodes[i]))
            why = outbox_obstacle(p, &running->nodes[i].source, a);
    return why;
}

static bool reads_database(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && p->nodes[i].source.outbox.path != NULL)
            return true;
    return plan_postgres_of(p) != NULL;
}

void rebuild_pause_of_version(struct rebuild_pause *out, const char *data_dir, const struct plan *p,
                              int running)
{
    *out = (struct rebuild_pause){0};
    if (!reads_database(p))
        return;

    char *path = job_version_path(data_dir, plan_instance(p), running);
    struct arena a = {0};
    struct plan *old = NULL;
    const char *why = NULL;

    if (stored_plan_load_like(&old, p, path, false, &(struct err){0}) == 0)
        why = find_obstacle(out, p, old, path, &a);
    else if (rebuild_consumes_input(p))
        why = "cannot be compared with its stored code";
    out->is_needed = why != NULL;
    out->follows_spool = out->follows_spool && !out->is_needed;
    if (out->is_needed && p->is_automatic)
        snprintf(out->sentence, sizeof out->sentence,
                 "the old code reads no input during the build, because the new code %s", why);
    else if (out->is_needed)
        snprintf(out->sentence, sizeof out->sentence,
                 "Version %d reads no input until the switch, because version %d %s", running,
                 p->version, why);
    plan_free(old);
    arena_deinit(&a);
    heap_free(path);
}

void rebuild_pause_write(const struct rebuild_pause *pause, struct buf *json)
{
    json_put_bool(json, "pauses", pause->is_needed);
    if (pause->is_needed)
        json_put_text(json, "pause", pause->sentence);
}
