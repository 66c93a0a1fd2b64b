// SPDX-License-Identifier: Apache-2.0
//
// The stage `rows`. Entities are divided into rounds by hash partitioning, so that a round has all
// pending erasures of its entities. A round that does not fit in memory is split in two.
//
//   step      writes                     repeated after a kill, it
//   prepare   nothing                    may read events that are redacted already
//   replace   states and versions        finds them as they should be
//   search    system tables, findings    keeps the findings whose values it no longer knows
//   submit    redactions, once all of    orders only those that are missing
//             the above is confirmed
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/class.h"
#include "runtime/engine/job_parts.h"
#include "runtime/jobs/erasure/erased_values.h"
#include "runtime/jobs/erasure/event_findings.h"
#include "runtime/jobs/erasure/trial.h"

enum { ROUND_ERASURES = 16384, PAGE_ERASURES = 1024, VALUES_BYTES = 16 << 20 };
enum { SLICE_EVENTS = 512, SLICE_STATES = 128, SLICE_BYTES = 1 << 20, ROUND_BYTES = 32 << 20 };
enum { OPTIMISTIC_ATTEMPTS = 2 };

#define HASH_END (INT64_C(1) << 62)

// --- states ---
//
// An entity's state is computed again from its redacted events, since `evolve` may keep a value
// under any name.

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

// Folds the events from places[first] on. LEAT_ELIMIT: the states are too large for one round.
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

struct replacing {
    struct erased_events *x;
    size_t next, left; // the next entity of this attempt, and how many have their old state
    bool has_paused;   // whether this purge has paused the job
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

// A job that is paused already, as for a handover, is left to whoever has paused it.
static int pause_for_purge(struct job *j, void *arg, struct err *e)
{
    struct replacing *r = arg;

    (void)e;
    pthread_mutex_lock(&j->lock);
    r->has_paused = r->has_paused || j->rest == 0;
    pthread_mutex_unlock(&j->lock);
    if (r->has_paused)
        job_rest(j, true);
    return 0;
}

static int resume_after_purge(struct job *j, void *arg, struct err *e)
{
    (void)arg, (void)e;
    job_rest(j, false);
    return 0;
}

// Stores the folded states with optimistic concurrency control, since commands keep arriving.
//
//   attempt   commands   an entity that has a later version by now
//   1         run        gets its new events folded, and waits for the next attempt
//   2         run        likewise
//   later     wait       likewise; the job is paused, so its versions stop changing
static int replace_states(struct erased_events *x, struct err *e)
{
    struct replacing r = {.x = x};
    struct hosted_job *job = x->purge->job;
    size_t located = x->n_places;
    int rc = 0;

    purge_assert_may_change(x->purge);
    for (size_t i = 0; i < x->n_entities && !fail_switch("purge_keeps_states"); i++)
        r.left += !x->entities[i]->is_replaced;
    for (int attempt = 1; rc == 0 && r.left > 0; attempt++) {
        size_t first = x->n_places;

        if (attempt > OPTIMISTIC_ATTEMPTS)
            rc = hosted_job_ask(job, pause_for_purge, &r, e);
        if (rc == 0 && attempt > 1)
            rc = erased_events_locate(x, e);
        if (rc == 0)
            rc = fold_from(x, first, e);
        for (r.next = 0; rc == 0 && r.next < x->n_entities;)
            rc = hosted_job_ask(job, replace_slice, &r, e);
        (void)failpoint("purge_states_replaced");
    }
    if (r.has_paused) // this fails only if the job has ended
        (void)!hosted_job_ask(job, resume_after_purge, NULL, &(struct err){0});
    if (x->n_places > located) // `decide` may have copied a value from the old state into those
        erased_events_sort(x);
    return rc;
}

// --- rounds ---

struct round {
    struct erased_events *events;
    struct event_findings *findings;
    struct erased_values *values;
    int64_t from, to; // its entities have the hashes [from, to)
    struct erasure_page page;
};

static int64_t hash_of(struct bytes entity, struct bytes id)
{
    return (int64_t)(bytes_hash(id, bytes_hash(entity, 0)) >> 2);
}

static int list_erasures(struct job *j, void *arg, struct err *e)
{
    struct round *r = arg;
    struct arena a = {0};
    int rc = job_erasures_list(j, &r->page, &a, e);

    for (size_t i = 0; i < r->page.n && rc == 0; i++) {
        int64_t hash = hash_of(r->page.items[i].entity, r->page.items[i].id);

        ASSERT(r->page.items[i].sequence <= r->events->purge->through); // invariant 2
        if (hash >= r->from && hash < r->to)
            erased_events_add(r->events, &r->page.items[i]);
    }
    r->page.items = NULL;
    arena_deinit(&a);
    return rc;
}

// Returns LEAT_ELIMIT if the round is too large.
static int prepare(struct round *r, struct err *e)
{
    struct erased_events *x = r->events;
    size_t most = fast_path("purge_rounds") ? ROUND_ERASURES : 2;
    int rc = 0;

    r->page = (struct erasure_page){
        .after = -1, .through = x->purge->through, .only_pending = true, .n = PAGE_ERASURES};
    while (rc == 0 && r->page.n == PAGE_ERASURES && r->page.after < r->page.through) {
        rc = hosted_job_ask(x->purge->job, list_erasures, r, e);
        if (rc == 0 && x->n_erasures > most && x->n_entities > 1)
            rc = err_set(e, LEAT_ELIMIT, "there are too many erasures");
    }
    if (rc == 0)
        rc = erased_events_locate(x, e);
    return rc == 0 ? fold_from(x, 0, e) : rc;
}

// Searches for the values that are collected so far, and forgets them.
static int search(struct round *r, bool is_last, struct err *e)
{
    struct erased_events *x = r->events;
    struct purge_round part = {.erasures = x->erasures,
                               .n_erasures = x->n_erasures,
                               .values = r->values,
                               .findings = r->findings,
                               .is_last = is_last};
    int rc = event_findings_search(r->findings, x, r->values, e);

    if (rc == 0)
        rc = purge_records(x->purge, &part, e);
    erased_values_free(r->values);
    r->values = erased_values_new();
    return rc;
}

// Counts the entities whose events the purge of another database has redacted.
static int64_t count_unsearched(const struct round *r)
{
    int64_t n = 0;

    for (size_t i = 0; i < r->events->n_entities; i++) {
        const struct erased_entity *y = r->events->entities[i];

        n += y->redacted_through > r->findings->searched &&
             hash_of(y->fold.entity, y->fold.id) >= r->findings->searched_hashes;
    }
    return n;
}

static int collect_values(struct round *r, struct err *e)
{
    struct erased_events *x = r->events;
    struct purge_note note = {.outcome = PURGE_REMOVED, .kind = "events"};
    struct erased_event ev;
    int rc = 0;

    for (size_t i = 0; i < x->n_places && rc >= 0; i++) {
        rc = erased_events_read(x, i, &ev, e);
        if (rc != 0 || !coverage_has(ev.at.entity->coverage, &ev.at))
            continue;
        note.name = (const char *)ev.parsed.topic.p;
        note.count++;
        for (const struct coverage *c = ev.at.entity->coverage; rc >= 0 && coverage_has(c, &ev.at);
             c = c->earlier)
            rc = redact_json(c->how->paths, &ev.original.value, &x->scratch, erased_values_add,
                             r->values, e);
        if (rc >= 0 && erased_values_size(r->values) > VALUES_BYTES)
            rc = search(r, false, e);
    }
    if (rc >= 0 && note.count > 0)
        purge_note(x->purge, &note);
    for (size_t i = 0; i < x->n_entities && rc >= 0; i++)
        purge_note(x->purge,
                   &(struct purge_note){PURGE_REMOVED, "states",
                                        (const char *)x->entities[i]->fold.entity.p, .count = 1});
    return rc < 0 ? rc : 0;
}

static int submit(struct round *r, struct err *e)
{
    struct event_findings *f = r->findings;

    f->searched_hashes = max_i64(f->searched_hashes, r->to);
    f->has_redacted = f->has_redacted || r->events->n_places > 0;
    if (r->to == HASH_END)
        f->searched = max_i64(f->searched, f->purge->through);
    int rc = f->has_redacted ? event_findings_store(f, e) : 0;
    if (rc == 0)
        rc = purge_confirm(f->purge, e);
    (void)failpoint("purge_round_confirmed");
    return rc == 0 ? erased_events_submit(r->events, e) : rc;
}

static int complete(struct round *r, struct err *e)
{
    struct purge *p = r->events->purge;
    int64_t unsearched = count_unsearched(r);
    int rc = p->is_preview ? 0 : replace_states(r->events, e);

    r->findings->unsearched += unsearched;
    if (rc == 0 && r->events->n_places > 0)
        rc = trial_run(r->events, r->values, unsearched > 0, &r->findings->failed_line, e);
    if (rc == 0)
        rc = collect_values(r, e);
    if (rc == 0)
        rc = search(r, r->to == HASH_END, e);
    return rc == 0 && !p->is_preview ? submit(r, e) : rc;
}

void purge_free_checked(struct purge *p)
{
    erased_events_free(p->checked);
    p->checked = NULL;
}

// Returns 1, before any change or note, if the round must be split.
static int run_round(struct purge *p, struct round *r, struct err *e)
{
    r->events = p->checked != NULL ? p->checked : erased_events_new(p);
    r->values = erased_values_new();

    int rc = p->checked != NULL ? 0 : prepare(r, e);
    p->checked = NULL;
    if (rc == LEAT_ELIMIT && r->to - r->from > 1)
        rc = 1;
    else if (rc == 0 && (r->events->n_entities > 0 || r->to == HASH_END))
        rc = complete(r, e);
    if (rc == 0 && p->is_preview && r->to - r->from == HASH_END)
        p->checked = r->events;
    else
        erased_events_free(r->events);
    erased_values_free(r->values);
    return rc;
}

int purge_rows(struct purge *p, struct err *e)
{
    struct event_findings findings;
    int rc = event_findings_load(&findings, p, e);

    if (p->is_preview) // a repeated check may cover other erasures
        purge_free_checked(p);
    if (rc == 0)
        rc = purge_deleted_rows(p, e);
    for (int64_t from = 0, width = HASH_END; rc >= 0 && from < HASH_END;) {
        rc = run_round(p, &(struct round){.findings = &findings, .from = from, .to = from + width},
                       e);
        if (rc == 1) {
            width /= 2;
        } else {
            from += width;
            width = from & -from; // the other half of the last range that was split
        }
    }
    if (rc == 0)
        event_findings_note(&findings);
    if (rc == 0 && p->through >= 0)
        trial_note_untested(p);
    event_findings_deinit(&findings);
    return rc;
}
