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
#include "runtime/jobs/erasure/erased_states.h"
#include "runtime/jobs/erasure/erased_values.h"
#include "runtime/jobs/erasure/event_findings.h"
#include "runtime/jobs/erasure/trial.h"

enum { ROUND_ERASURES = 16384, PAGE_ERASURES = 1024, VALUES_BYTES = 16 << 20 };

#define HASH_END (INT64_C(1) << 62)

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
    return rc == 0 ? erased_states_fold(x, e) : rc;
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
    int rc = p->is_preview ? 0 : erased_states_replace(r->events, e);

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
