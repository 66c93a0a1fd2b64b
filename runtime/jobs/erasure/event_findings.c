// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/event_findings.h"

#include <stdlib.h>

#include "projections/inspect/replay_file.h"
#include "projections/jobfile.h"
#include "projections/stored_numbers.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/jobs/erasure/erased_values.h"
#include "runtime/plan/editions/recompute_advice.h"

enum { SAMPLED_FROM = 4096, PLACES_MAX = 8192, FIELDS_MAX = 64 };

struct event_finding {
    const char *name; // "OFFSET FIELD"
    bool stays;
};

static struct db *db_of(const struct event_findings *f)
{
    return jobfile_db(f->purge->job->instance->store);
}

static void add(void *arg, const char *name)
{
    struct event_findings *f = arg;
    struct event_finding *found = hashmap_get(&f->stays, bytes_str(name));

    if (found == NULL) {
        found = arena_alloc(&f->arena, sizeof *found);
        found->name = arena_strdup(&f->arena, name);
        (void)hashmap_put(&f->stays, bytes_str(name), found);
    }
    int64_t offset = strtoll(name, NULL, 10);
    (void)hashmap_put(&f->by_offset, bytes_of(&offset, sizeof offset), found);
    found->stays = true;
}

bool event_findings_has(const struct event_findings *f, int64_t offset)
{
    const struct event_finding *found =
        hashmap_get(&f->by_offset, bytes_of(&offset, sizeof offset));

    return found != NULL && found->stays;
}

static struct event_finding *next_finding(const struct event_findings *f, size_t *i)
{
    struct bytes name;
    void *found;

    return hashmap_next(&f->stays, i, &name, &found) ? found : NULL;
}

// --- storage ---

static int load(struct job *j, void *arg, struct err *e)
{
    struct event_findings *f = arg;
    struct db *db = db_of(f);
    int64_t id = 0;
    int rc = numbers_each(db, NUMBER_PURGE_STAYS, add, f, e);

    (void)j;
    if (rc >= 0)
        rc = numbers_read(db, NUMBER(PURGE_ID), &id, e);
    if (rc >= 0)
        rc = numbers_read(db, NUMBER(PURGE_SEARCHED), &f->searched, e);
    if (rc >= 0 && id == f->purge->id)
        rc = numbers_read(db, NUMBER(PURGE_HASHES), &f->searched_hashes, e);
    if (rc >= 0)
        rc = numbers_read(db, NUMBER(PURGE_UNSEARCHED), &f->unsearched, e);
    if (rc >= 0)
        rc = numbers_read(db, NUMBER(PURGE_FAILED_LINE), &f->failed_line, e);
    if (rc >= 0)
        rc = numbers_read(db, NUMBER(PURGE_LOST), &(int64_t){0}, e);
    f->has_lost = rc == 1;
    return rc < 0 ? rc : 0;
}

int event_findings_load(struct event_findings *f, struct purge *p, struct err *e)
{
    *f = (struct event_findings){.purge = p, .searched = -1};
    return hosted_job_ask(p->job, load, f, e);
}

void event_findings_deinit(struct event_findings *f)
{
    hashmap_deinit(&f->stays);
    hashmap_deinit(&f->by_offset);
    hashmap_deinit(&f->sampled);
    arena_deinit(&f->arena);
}

static int write_numbers(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct event_findings *f = arg;
    const struct event_finding *found;
    const struct {
        struct number_key key;
        int64_t value;
    } numbers[] = {{NUMBER(PURGE_ID), f->purge->id},
                   {NUMBER(PURGE_SEARCHED), f->searched},
                   {NUMBER(PURGE_HASHES), f->searched_hashes},
                   {NUMBER(PURGE_UNSEARCHED), f->unsearched},
                   {NUMBER(PURGE_FAILED_LINE), f->failed_line}};
    int rc = 0;

    (void)c;
    for (size_t i = 0; i < ARRAY_LEN(numbers) && rc == 0; i++)
        rc = s->ops->number_put(s, numbers[i].key, numbers[i].value, e);
    if (rc == 0)
        rc = replay_mark_purge(db_of(f), e);
    for (size_t i = 0; rc == 0 && (found = next_finding(f, &i)) != NULL;)
        rc = found->stays ? s->ops->number_put(s, NUMBER(PURGE_STAYS, found->name), 1, e)
                          : s->ops->number_drop(s, NUMBER(PURGE_STAYS, found->name), e);
    return rc;
}

static int store(struct job *j, void *arg, struct err *e)
{
    return job_transact(
        j, &(struct job_transaction){.now = job_clock(j), .write = write_numbers, .arg = arg}, e);
}

int event_findings_store(struct event_findings *f, struct err *e)
{
    purge_assert_may_change(f->purge);
    f->purge->has_unconfirmed_findings = true;
    return hosted_job_ask(f->purge->job, store, f, e);
}

// --- the search ---

struct event_search {
    struct event_findings *findings;
    struct erased_values *values;
    struct arena *arena;
    struct event_place at;
};

// Adds a finding as exactly as there is room for. `sample` is "+OFFSET FIELD".
static void add_new(struct event_search *s, const char *field, const char *sample)
{
    struct event_findings *f = s->findings;
    struct bytes kind =
        bytes_str(arena_printf(s->arena, "%.*s %s", BYTES_FMT(s->at.entity->fold.entity), field));

    if (f->stays.n >= PLACES_MAX) {
        add(f,
            arena_printf(s->arena, "-1 %s", f->stays.n < PLACES_MAX + FIELDS_MAX ? field : "data"));
    } else if (f->stays.n < SAMPLED_FROM) {
        add(f, sample + 1);
    } else if (hashmap_get(&f->sampled, kind) == NULL) {
        (void)hashmap_put(&f->sampled, kind, f);
        add(f, sample);
    }
}

static void search_text(struct event_search *s, const char *field, struct bytes text)
{
    struct event_findings *f = s->findings;
    // In a later event, the person may have given the value again.
    bool matches = coverage_has(s->at.entity->coverage, &s->at) &&
                   erased_values_grade(s->values, text) == MATCH_DISTINCT;

    if (!matches && erased_values_match_tied(s->values, text))
        purge_note(f->purge, &(struct purge_note){PURGE_OUTSIDE, "possible_copy",
                                                  plan_commands(f->purge->job->plan)->events_topic,
                                                  1, field, POSSIBLE_COPY_ADVICE});
    if (!matches && f->stays.n == 0)
        return;
    const char *sample = arena_printf(s->arena, "+%lld %s", (long long)s->at.offset, field);
    const char *name = hashmap_get(&f->stays, bytes_str(sample)) != NULL ? sample : sample + 1;
    if (hashmap_get(&f->stays, bytes_str(name)) != NULL)
        add(f, name);
    else if (matches)
        add_new(s, field, sample);
}

// The recursion is as deep as value_decode allows.
static int search_value(struct event_search *s, const char *field, const struct value *v,
                        struct err *e)
{
    struct value_iter it;
    struct value item;
    struct bytes name;
    int rc = 0;

    if (!value_is_object(v) && !value_is_array(v)) {
        struct buf json = BUF_EMPTY;

        if (!value_is_nil(v) && (rc = value_write_json(v, &json, e)) == 0)
            search_text(s, field, buf_bytes(&json));
        buf_deinit(&json);
        return rc;
    }
    value_iter_init(&it, v, s->arena);
    while (rc == 0 && (rc = value_iter_token(&it, &name, &item, e)) == 1) {
        bool is_named = name.n > 0 && !erased_values_match_tied(s->values, name);

        search_text(s, field, name);
        rc = search_value(
            s, is_named ? arena_printf(s->arena, "%s.%.*s", field, BYTES_FMT(name)) : field, &item,
            e);
    }
    return rc;
}

static int search_record(struct event_search *s, const struct erased_event *ev, struct err *e)
{
    const struct batch_record *r = &ev->redacted;
    struct header *headers = NULL;
    struct value_iter it;
    struct value root, item;
    struct bytes name;
    int rc = batch_record_headers(r, s->arena, &headers, e);

    s->at = ev->at;
    if (!bytes_eq(r->key, ev->at.entity->fold.id))
        search_text(s, "the record's key", r->key);
    for (int32_t i = 0; i < r->n_headers && rc == 0; i++) {
        if (bytes_eq_str(headers[i].name, EVENT_HEADER_USER))
            search_text(s, "the caller", headers[i].value);
        else if (bytes_eq_str(headers[i].name, EVENT_HEADER_KEY))
            search_text(s, "the idempotency key", headers[i].value);
        else if (!bytes_starts(headers[i].name, BYTES_LIT("leat.")))
            search_text(s, "a header", headers[i].value);
    }
    if (rc == 0)
        rc = value_decode(FORMAT_JSON, r->value, s->arena, &root, e);
    if (rc == 0)
        value_iter_init(&it, &root, s->arena);
    while (rc >= 0 && (rc = value_iter_token(&it, &name, &item, e)) == 1)
        if (!bytes_eq_str(name, "entity") && !bytes_eq_str(name, "version") &&
            !bytes_eq_str(name, "type"))
            rc = search_value(s, (const char *)arena_copy(s->arena, name).p, &item, e);
    return rc;
}

int event_findings_search(struct event_findings *f, struct erased_events *x,
                          struct erased_values *values, struct err *e)
{
    struct event_search s = {.findings = f, .values = values, .arena = &x->scratch};
    struct erased_event ev;
    struct event_finding *found;
    int rc = 0;

    for (size_t i = 0; (found = next_finding(f, &i)) != NULL;)
        if (erased_events_find(x, strtoll(found->name, NULL, 10)) != NULL)
            found->stays = false; // until the search meets its field
    for (size_t i = 0; i < x->n_places && rc == 0; i++) {
        rc = erased_events_read(x, i, &ev, e);
        if (rc == 0)
            rc = search_record(&s, &ev, e);
    }
    return rc;
}

void event_findings_note(struct event_findings *f)
{
    const char **names = arena_alloc(&f->arena, (f->stays.n + 1) * sizeof *names);
    const struct event_finding *found;
    size_t n = 0;

    for (size_t i = 0; (found = next_finding(f, &i)) != NULL;)
        if (found->stays)
            names[n++] = found->name;
    qsort(names, n, sizeof *names, string_sort_cmp);
    for (size_t i = 0; i < n; i++) {
        char *field;
        long long offset = strtoll(names[i], &field, 10);

        purge_note(
            f->purge,
            &(struct purge_note){
                PURGE_KEPT, "event_field", field + (*field == ' '),
                offset < 0 || names[i][0] == '+' ? -1 : 1,
                offset < 0 ? NULL : arena_printf(&f->arena, "offset %lld", offset),
                .advice =
                    "Events of erased entities have an erased value there. Add a field of the "
                    "data to `personal`. "
                    "Nothing outside `data` can be erased, such as ids, callers and keys."});
    }
    if (f->failed_line > 0)
        purge_note(
            f->purge,
            &(struct purge_note){
                PURGE_UNREACHED, "trial", f->purge->job->plan->job, -1,
                arena_printf(&f->arena, "line %lld", (long long)f->failed_line),
                .advice = arena_printf(
                    &f->arena,
                    "Events of erased entities fail there without the job's other input, or no "
                    "key identifies their rows in that table. So the job may reject the nulls, or "
                    "have rows that it has computed from the erased fields. To rebuild it, %s. "
                    "Then purge again.",
                    recompute_advice(f->purge->job->plan))});
    if (f->unsearched > 0)
        purge_note(
            f->purge,
            &(struct purge_note){
                PURGE_UNREACHED, "unsearched", f->purge->job->plan->job, f->unsearched, NULL,
                .advice = arena_printf(
                    &f->arena,
                    "The events of these entities were redacted already, so this database could "
                    "not be searched for their values, which a backup or another input may have "
                    "brought back. To rebuild the job, %s. Then purge again. That "
                    "clears only what was computed from the erased fields, so look for other "
                    "copies yourself.",
                    recompute_advice(f->purge->job->plan))});
    else if (f->has_lost)
        purge_note(f->purge,
                   &(struct purge_note){
                       PURGE_OUTSIDE, "unsearched", f->purge->job->plan->job, -1, NULL,
                       .advice = "The job has lost track of some erased values, so no purge can "
                                 "search for them. Rows from other inputs, and fields of events "
                                 "that were not erased, may still have them. Look for those "
                                 "yourself, with `leat query` and `leat consume`."});
}
