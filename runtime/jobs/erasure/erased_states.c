// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/erased_states.h"

#include "runtime/base/failpoint.h"
#include "runtime/engine/class.h"
#include "runtime/engine/job_parts.h"

enum { SLICE_EVENTS = 512, SLICE_STATES = 128, SLICE_BYTES = 1 << 20, ROUND_BYTES = 32 << 20 };
enum { OPTIMISTIC_ATTEMPTS = 2 };

// Events that are read on the purge's thread, and folded on the job's.
struct folding {
    struct erased_events *x;
    size_t first, n; // their places
    struct batch_record events[SLICE_EVENTS];
    size_t state_bytes;
};

static int fold_slice(struct job *j, void *arg, struct err *e)
{
    struct folding *f = arg;

    for (size_t i = 0; i < f->n; i++) {
        const struct event_place *at = &f->x->places[f->first + i];
        struct entity_fold *fold = &at->entity->fold;
        struct err why = {0};

        if (at->version == 0)
            continue;
        f->state_bytes -= fold->state.cap;
        int rc = job_entity_fold(j, fold, &f->events[i], &why);
        f->state_bytes += fold->state.cap;
        if (rc != 0 && class_of(rc) == 0)
            return err_set(e, rc, "%s", why.text);
        if (rc != 0)
            return erased_events_refuse(
                f->x, at, &j->plan->nodes[plan_entity_find(j->plan, fold->entity)], why.text, e);
    }
    return 0;
}

static int fold_from(struct erased_events *x, size_t first, struct err *e)
{
    struct folding f = {.x = x, .first = first};
    struct arena a = {0};
    struct erased_event ev;
    size_t work = 0;
    int rc = 0;

    for (size_t i = first; i < x->n_places && rc == 0; i++) {
        rc = erased_events_read(x, i, &ev, e);
        if (rc != 0)
            break;
        f.events[f.n++] = erased_record_copy(&ev.redacted, &a);
        work += ev.redacted.value.n + ev.at.entity->fold.state.n;
        if (f.n < SLICE_EVENTS && work < SLICE_BYTES && i + 1 < x->n_places)
            continue;
        rc = hosted_job_ask(x->purge->job, fold_slice, &f, e);
        if (rc == 0 && first == 0 && f.state_bytes > ROUND_BYTES)
            rc = err_set(e, LEAT_ELIMIT, "the states of the erased entities are too large");
        f.first = i + 1;
        f.n = work = 0;
        arena_reset(&a);
    }
    arena_deinit(&a);
    return rc;
}

int erased_states_fold(struct erased_events *x, struct err *e)
{
    return fold_from(x, 0, e);
}

struct replacing {
    struct erased_events *x;
    size_t next, left; // the next entity of this attempt, and how many have their old state
    bool rests;        // whether the job rests for this purge
};

static int replace_slice(struct job *j, void *arg, struct err *e)
{
    struct replacing *r = arg;
    struct entity_fold folds[SLICE_STATES];
    struct buf state = BUF_EMPTY;
    size_t n = 0;
    int rc = 0;

    while (rc == 0 && n < SLICE_STATES && state.n < SLICE_BYTES && r->next < r->x->n_entities) {
        struct erased_entity *y = r->x->entities[r->next++];
        int64_t version = -1;

        if (!y->is_replaced)
            rc = job_entity_state(j, y->fold.entity, y->fold.id, &version, &state, e);
        if (version == y->fold.version) {
            y->is_replaced = true;
            folds[n++] = y->fold;
        }
    }
    buf_deinit(&state);
    r->left -= n;
    return rc == 0 && n > 0 ? job_entities_replace(j, folds, n, e) : rc;
}

// A job that rests already, as for a handover, is left to whoever asked for that.
static int begin_rest(struct job *j, void *arg, struct err *e)
{
    struct replacing *r = arg;

    (void)e;
    pthread_mutex_lock(&j->lock);
    r->rests = r->rests || j->rest == 0;
    pthread_mutex_unlock(&j->lock);
    if (r->rests)
        job_rest(j, true);
    return 0;
}

static int end_rest(struct job *j, void *arg, struct err *e)
{
    (void)arg, (void)e;
    job_rest(j, false);
    return 0;
}

int erased_states_replace(struct erased_events *x, struct err *e)
{
    struct replacing r = {.x = x};
    struct hosted_job *job = x->purge->job;
    size_t located = x->n_places;
    int rc = 0;

    for (size_t i = 0; i < x->n_entities && !fail_switch("purge_keeps_states"); i++)
        r.left += !x->entities[i]->is_replaced;
    for (int attempt = 1; rc == 0 && r.left > 0; attempt++) {
        size_t first = x->n_places;

        if (attempt > OPTIMISTIC_ATTEMPTS)
            rc = hosted_job_ask(job, begin_rest, &r, e);
        if (rc == 0 && attempt > 1)
            rc = erased_events_locate(x, e);
        if (rc == 0)
            rc = fold_from(x, first, e);
        for (r.next = 0; rc == 0 && r.next < x->n_entities;)
            rc = hosted_job_ask(job, replace_slice, &r, e);
        (void)failpoint("purge_states_replaced");
    }
    if (r.rests) // this fails only if the job has ended
        (void)!hosted_job_ask(job, end_rest, NULL, &(struct err){0});
    if (x->n_places > located) // `decide` may have copied a value from the old state into those
        erased_events_sort(x);
    return rc;
}
