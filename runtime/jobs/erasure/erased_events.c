// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/erased_events.h"

#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/broker/describe_topics_groups.h"
#include "runtime/broker/storage/redactions.h"
#include "runtime/browse/topic_search.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/record/json_get.h"

enum { ROUND_EVENTS = 1 << 20, CACHE_BYTES = 16 << 20, ORDER_OFFSETS = 1 << 18 };
enum { SLICE_ENTITIES = 128, PROGRESS_EVENTS = 4096, PREVIEW_WAIT_SECONDS = 30 };

static const char *topic_of(const struct erased_events *x)
{
    return plan_commands(x->purge->job->plan)->events_topic;
}

struct erased_events *erased_events_new(struct purge *p)
{
    struct erased_events *x = heap_alloc(sizeof *x);
    struct job_status status;

    hosted_job_read(p->job, &status);
    *x = (struct erased_events){.purge = p, .watermark = status.watermark};
    return x;
}

void erased_events_free(struct erased_events *x)
{
    if (x == NULL)
        return;
    for (size_t i = 0; i < x->n_entities; i++)
        buf_deinit(&x->entities[i]->fold.state);
    heap_free(x->erasures);
    heap_free(x->entities);
    heap_free(x->places);
    heap_free(x->cached);
    hashmap_deinit(&x->by_id);
    hashmap_deinit(&x->redactions);
    arena_deinit(&x->arena);
    arena_deinit(&x->scratch);
    scan_deinit(&x->scan);
    if (x->slot != NULL)
        broker_slot_release(x->slot);
    heap_free(x);
}

struct bytes erasure_entity_key(struct bytes entity, struct bytes id, struct arena *a)
{
    struct buf key = BUF_EMPTY;

    buf_append_be32(&key, (uint32_t)entity.n);
    buf_append_bytes(&key, entity);
    buf_append_bytes(&key, id);
    return arena_move(a, &key);
}

void erased_events_add(struct erased_events *x, const struct erasure *erasure)
{
    struct arena *a = &x->arena;
    struct erasure copy = *erasure;
    struct bytes name = erasure_entity_key(copy.entity, copy.id, &x->scratch);
    struct erased_entity *y = hashmap_get(&x->by_id, name);
    struct redaction *how = hashmap_get(&x->redactions, copy.fields);

    copy.uid = arena_copy(a, copy.uid);
    copy.entity = arena_copy(a, copy.entity);
    copy.id = arena_copy(a, copy.id);
    copy.fields = arena_copy(a, copy.fields);
    ARRAY_PUSH(x->erasures, x->n_erasures, x->cap_erasures, copy);
    if (how == NULL) {
        how = arena_alloc(a, sizeof *how);
        *how = erasure_redaction(&copy, a);
        (void)hashmap_put(&x->redactions, copy.fields, how);
    }
    if (y == NULL) {
        y = arena_zalloc(a, sizeof *y);
        y->fold = (struct entity_fold){.entity = copy.entity, .id = copy.id};
        y->first_pending = copy.version;
        y->redacted_through = -1;
        (void)hashmap_put(&x->by_id, name, y);
        ARRAY_PUSH(x->entities, x->n_entities, x->cap_entities, y);
    }
    if (y->coverage == NULL || y->coverage->how != how) {
        struct coverage *c = arena_alloc(a, sizeof *c);

        *c = (struct coverage){.earlier = y->coverage, .how = how};
        y->coverage = c;
    }
    y->coverage->version = copy.version;
    arena_reset(&x->scratch);
}

struct batch_record erased_record_copy(const struct batch_record *r, struct arena *a)
{
    struct batch_record copy = *r;

    copy.key = bytes_is_null(r->key) ? r->key : arena_copy(a, r->key);
    copy.value = arena_copy(a, r->value);
    copy.headers = arena_copy(a, r->headers);
    return copy;
}

// --- the topic ---

static int open_topic(struct erased_events *x, struct err *e)
{
    struct broker *b = x->purge->host->home->broker;
    struct broker_topic t;

    if (b == NULL)
        return err_set(e, LEAT_EUNSUPPORTED, "events on an external cluster cannot be redacted");
    int rc = broker_topic_info(b, bytes_str(topic_of(x)), &t, e);
    return rc == 0 ? describe_hold(b, t.id, 0, DESCRIBE_OPEN, &x->slot, e) : rc;
}

// Reads the first record from `offset` on. Returns 1, or 0 at the end of the topic.
static int read_at(struct erased_events *x, int64_t offset, struct erased_event *ev, struct err *e)
{
    struct scan *s = &x->scan;
    int rc = x->slot == NULL ? open_topic(x, e) : 0;

    if (x->slot == NULL)
        return rc;
    if (!s->in_batch || offset < s->next || offset >= s->to ||
        offset > batch_last_offset(&s->iter.header) + 1)
        scan_begin(s, broker_slot_partition(x->slot), offset, INT64_MAX);
    s->next = offset;
    arena_reset(&x->scratch);
    rc = scan_next(s, &ev->original, e);
    if (rc != 1)
        return rc;
    rc = search_event(topic_of(x), 0, &ev->original, &x->scratch, &ev->parsed, e);
    return rc == 0 ? 1 : rc;
}

// --- locating ---

struct lookup {
    struct erased_events *x;
    size_t next;     // the next entity to look up
    int64_t lacking; // how many events are still to be found
    size_t end;      // the end of the sequence numbers that follow the known places
    bool scans;      // whether the index lacks an event, or does not fit the topic
    bool has_own;    // whether the scan is past an event that the job has written
};

// Writes the sequence numbers of the entity's missing events after the known places.
static int read_index(struct job *j, struct lookup *l, struct erased_entity *y, struct err *e)
{
    struct erased_events *x = l->x;
    struct event_page page = {.entity = y->fold.entity,
                              .id = y->fold.id,
                              .before = INT64_MAX,
                              .n = y->applied - y->found};

    page.sequences = heap_alloc((size_t)page.n * sizeof *page.sequences);
    int rc = job_entity_events(j, &page, e);
    l->scans = page.n == 0;
    for (int64_t i = 0; i < page.n && rc == 0; i++)
        ARRAY_PUSH(x->places, l->end, x->cap_places,
                   ((struct event_place){.offset = page.sequences[i]}));
    heap_free(page.sequences);
    return rc;
}

static int look_up_some(struct job *j, void *arg, struct err *e)
{
    struct lookup *l = arg;
    struct erased_events *x = l->x;
    struct job_status status;

    job_status(j, &status);
    l->scans = l->scans || status.events.end != status.events.sequence;
    for (int n = 0; n < SLICE_ENTITIES && l->next < x->n_entities;) {
        struct erased_entity *y = x->entities[l->next++];
        struct buf state = BUF_EMPTY;

        if (y->is_replaced)
            continue;
        n++;
        // An entity that is no longer declared has neither a state nor an index.
        if (plan_entity_find(x->purge->job->plan, y->fold.entity) < 0) {
            y->applied = y->coverage->version;
            l->lacking += y->applied;
            y->is_replaced = l->scans = true;
            continue;
        }
        int rc = job_entity_state(j, y->fold.entity, y->fold.id, &y->applied, &state, e);
        buf_deinit(&state);
        if (rc == 0 && y->applied < max_i64(y->coverage->version, y->found))
            rc = err_set(e, LEAT_EINVAL,
                         "the job has not applied version %lld of %.*s \"%.*s\": fix and retry "
                         "the parked event (`leat dlq list`)",
                         (long long)y->applied + 1, BYTES_FMT(y->fold.entity),
                         BYTES_FMT(y->fold.id));
        l->lacking += y->applied - y->found;
        if (rc == 0 && l->lacking > ROUND_EVENTS && x->n_places == 0 && x->n_entities > 1)
            rc = err_set(e, LEAT_ELIMIT, "the erased entities have too many events");
        if (rc == 0 && !l->scans && y->applied > y->found)
            rc = read_index(j, l, y, e);
        if (rc != 0)
            return rc;
    }
    return 0;
}

// Adds the record's place if it is the next missing event of one of the entities.
static bool take_event(struct lookup *l, const struct erased_event *ev, bool is_foreign)
{
    const struct batch_record *r = &ev->original;
    struct erased_events *x = l->x;
    struct arena *a = &x->scratch;
    struct value v;

    if (value_decode(FORMAT_JSON, r->value, a, &v, NULL) != 0)
        return false;
    struct erased_entity *y =
        hashmap_get(&x->by_id, erasure_entity_key(json_get_bytes(&v, "entity", a),
                                                  json_get_bytes(&v, "id", a), a));
    if (y != NULL && is_foreign && y->found < y->coverage->version)
        ARRAY_PUSH(x->places, x->n_places, x->cap_places,
                   ((struct event_place){r->offset, 0, y, REDACTION_UNCHECKED}));
    if (y == NULL || is_foreign || y->found == y->applied ||
        json_get_int(&v, "version", 0, a) != y->found + 1)
        return false;
    if (x->n_cached == x->n_places && x->arena.used < CACHE_BYTES && fast_path("purge_cache"))
        ARRAY_PUSH(x->cached, x->n_cached, x->cap_cached, erased_record_copy(r, &x->arena));
    y->found++;
    if (y->found >= y->first_pending &&
        !bytes_is_null(event_header(&ev->parsed, EVENT_HEADER_ERASE)) &&
        !bytes_is_null(event_header(&ev->parsed, REDACTED_HEADER)))
        y->redacted_through = event_sequence(x->purge->job->plan, &ev->parsed);
    y->next_offset = r->offset + 1;
    l->lacking--;
    int32_t epoch = REDACTION_UNCHECKED;
    if (y->coverage->earlier == NULL)
        epoch = redaction_check(y->coverage->how, *r, x->scan.epoch, x->scan.batch_bytes, a);
    ARRAY_PUSH(x->places, x->n_places, x->cap_places,
               ((struct event_place){r->offset, y->found, y, epoch}));
    return true;
}

// Turns sequence numbers into places.
static int follow_index(struct lookup *l, struct err *e)
{
    struct erased_events *x = l->x;
    struct erased_event ev;

    while (!l->scans && l->lacking > 0) {
        int64_t wanted = x->places[x->n_places].offset;
        int rc = read_at(x, wanted, &ev, e);

        if (rc != 1)
            return rc;
        l->scans = ev.original.offset != wanted || !take_event(l, &ev, false);
    }
    return 0;
}

static int scan_topic(struct lookup *l, struct err *e)
{
    struct erased_events *x = l->x;
    struct erased_event ev;
    int64_t offset = INT64_MAX;
    int rc = 0;

    for (size_t i = 0; i < x->n_entities; i++)
        if (x->entities[i]->found < x->entities[i]->applied)
            offset = min_i64(offset, x->entities[i]->next_offset);
    while (rc >= 0 && l->lacking > 0 && (rc = read_at(x, offset, &ev, e)) == 1) {
        bool is_own = event_sequence(x->purge->job->plan, &ev.parsed) >= 0;

        l->has_own = l->has_own || is_own;
        (void)take_event(l, &ev, !is_own && l->has_own); // see event_log.h
        offset = ev.original.offset + 1;
        if (offset % PROGRESS_EVENTS == 0)
            rc = purge_progress(x->purge, offset, x->scan.to, e);
    }
    for (size_t i = 0; i < x->n_entities; i++)
        if (x->entities[i]->found < x->entities[i]->applied)
            x->entities[i]->next_offset = offset;
    return rc < 0 ? rc : 0;
}

static int by_offset(const void *a, const void *b)
{
    const struct event_place *x = a, *y = b;

    return (x->offset > y->offset) - (x->offset < y->offset);
}

int erased_events_locate(struct erased_events *x, struct err *e)
{
    struct lookup l = {.x = x, .end = x->n_places, .has_own = x->n_places > 0};
    int64_t deadline_ns = 0;
    int rc = 0;

    while (rc == 0 && l.next < x->n_entities)
        rc = hosted_job_ask(x->purge->job, look_up_some, &l, e);
    if (rc == 0 && l.end > x->n_places)
        qsort(x->places + x->n_places, l.end - x->n_places, sizeof *x->places, by_offset);
    while (rc == 0) {
        rc = follow_index(&l, e);
        if (rc == 0 && l.scans)
            rc = scan_topic(&l, e);
        if (rc != 0 || l.lacking == 0)
            break;

        int64_t now_ns = clock_mono_ns(clock_system());
        if (deadline_ns == 0)
            deadline_ns = now_ns + PREVIEW_WAIT_SECONDS * INT64_C(1000000000);
        if (x->purge->is_preview && now_ns > deadline_ns)
            return err_set(e, LEAT_EINVAL,
                           "topic %s lacks %lld of the erased entities' events: `leat status` "
                           "shows whether the job can publish them",
                           topic_of(x), (long long)l.lacking);
        rc = purge_wait(x->purge, "the job has not published all events of the erased entities", e);
    }
    return rc;
}

// --- located events ---

void erased_events_sort(struct erased_events *x)
{
    qsort(x->places, x->n_places, sizeof *x->places, by_offset);
}

int erased_events_read(struct erased_events *x, size_t i, struct erased_event *out, struct err *e)
{
    int rc = 0;

    if (i % PROGRESS_EVENTS == 0)
        rc = purge_progress(x->purge, (int64_t)i, (int64_t)x->n_places, e);
    *out = (struct erased_event){.at = x->places[i], .original.offset = -1};
    if (rc == 0 && i < x->n_cached && x->cached[i].offset == out->at.offset) {
        arena_reset(&x->scratch);
        out->original = x->cached[i];
        rc = search_event(topic_of(x), 0, &out->original, &x->scratch, &out->parsed, e);
    } else if (rc == 0) {
        rc = read_at(x, out->at.offset, out, e);
    }
    if (rc >= 0 && out->original.offset != out->at.offset)
        rc = err_set(e, LEAT_ERANGE, "topic %s no longer has offset %lld", topic_of(x),
                     (long long)out->at.offset);
    out->redacted = out->original;
    for (const struct coverage *c = out->at.entity->coverage; rc >= 0 && coverage_has(c, &out->at);
         c = c->earlier)
        rc = redact_record(c->how, &out->redacted, &x->scratch, e);
    return rc < 0 ? rc : 0;
}

const struct event_place *erased_events_find(const struct erased_events *x, int64_t offset)
{
    struct event_place wanted = {.offset = offset};

    return x->n_places > 0 ? bsearch(&wanted, x->places, x->n_places, sizeof wanted, by_offset)
                           : NULL;
}

int erased_events_submit(struct erased_events *x, struct err *e)
{
    int64_t *offsets = heap_alloc(ORDER_OFFSETS * sizeof *offsets);
    int32_t *epochs = heap_alloc(ORDER_OFFSETS * sizeof *epochs);
    struct bytes fields;
    void *how;
    int rc = 0;

    purge_assert_may_change(x->purge);
    ASSERT(!x->purge->has_unconfirmed_findings); // invariant 6
    for (size_t k = 0; rc == 0 && hashmap_next(&x->redactions, &k, &fields, &how);) {
        struct redaction_order o = {topic_of(x), 0, *(struct redaction *)how, offsets, 0, epochs};

        for (size_t i = 0; i < x->n_places && rc == 0; i++) {
            const struct coverage *c = x->places[i].entity->coverage;

            while (c != NULL && c->how != how)
                c = c->earlier;
            if (coverage_has(c, &x->places[i])) {
                epochs[o.n_offsets] = x->places[i].epoch;
                offsets[o.n_offsets++] = x->places[i].offset;
            }
            if (o.n_offsets == ORDER_OFFSETS || (i + 1 == x->n_places && o.n_offsets > 0)) {
                rc = broker_redact(x->purge->host->home->broker, &o, e);
                o.n_offsets = 0;
                (void)failpoint("purge_events_ordered");
            }
        }
    }
    heap_free(offsets);
    heap_free(epochs);
    return rc;
}

int erased_events_refuse(struct erased_events *x, const struct event_place *at,
                         const struct plan_node *node, const char *message, struct err *e)
{
    const char *file = x->purge->job->plan->file;
    const char *slash = strrchr(file, '/'); // Lua shortens a long path
    const char *name = arena_printf(&x->scratch, "%s:", slash != NULL ? slash + 1 : file);
    const char *found = strstr(message, name);
    const char *what = "a timer or a window of the erased entities";

    if (at != NULL)
        what = arena_printf(&x->scratch, "version %lld of %.*s \"%.*s\"", (long long)at->version,
                            BYTES_FMT(at->entity->fold.entity), BYTES_FMT(at->entity->fold.id));
    return err_set(e, LEAT_EINVAL,
                   "%s:%ld: %s fails once the personal fields are null, so the job could not be "
                   "rebuilt after a purge. Deploy a version that accepts the nulls; `leat test` "
                   "shows the error. It fails at %s",
                   file, found != NULL ? strtol(found + strlen(name), NULL, 10) : node->line,
                   plan_node_entity(node) != NULL ? "evolve" : plan_node_word(node), what);
}
