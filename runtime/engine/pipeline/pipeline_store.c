// SPDX-License-Identifier: Apache-2.0
//
// The pipeline's wrapper of `struct store_ops`.
#include "runtime/engine/pipeline/pipeline_internal.h"

static struct pipeline *pipeline_of(struct store *s)
{
    return container_of(s, struct pipeline, store);
}

// --- calls that can be deferred ---

struct queued_call {
    struct queued_write write;
    struct pipeline *pipeline;
    struct number_key key;
    int64_t number;
};

static struct queued_call *call_of(struct queued_write *w)
{
    return container_of(w, struct queued_call, write);
}

static int defer(struct pipeline *p, int (*run)(struct queued_write *w, struct err *e),
                 const struct number_key *key, int64_t number, struct err *e)
{
    struct queued_call *c = write_queue_add(p->queue, sizeof *c, run);

    c->pipeline = p;
    if (key != NULL) {
        struct arena *a = write_queue_arena(p->queue);

        c->key = *key;
        c->key.owner = key->owner != NULL ? arena_strdup(a, key->owner) : NULL;
        c->key.detail = key->detail != NULL ? arena_strdup(a, key->detail) : NULL;
    }
    c->number = number;
    return pipeline_check(p, e);
}

static int timed_begin(struct pipeline *p, int64_t now, struct err *e)
{
    int64_t started = clock_mono_ns(p->clock);
    int rc = p->inner->ops->begin(p->inner, now, e);

    p->begin_ns = clock_mono_ns(p->clock) - started;
    return rc;
}

static int run_begin(struct queued_write *w, struct err *e)
{
    return timed_begin(call_of(w)->pipeline, call_of(w)->number, e);
}

static int wrap_begin(struct store *s, int64_t now, struct err *e)
{
    struct pipeline *p = pipeline_of(s);

    p->wrote_directly = false;
    p->next_batch_id = 0;
    if (pipeline_defers(p))
        return defer(p, run_begin, NULL, now, e);
    return PIPELINE_DIRECTLY(p, timed_begin(p, now, e), e);
}

static int run_savepoint(struct queued_write *w, struct err *e)
{
    struct store *inner = call_of(w)->pipeline->inner;

    return inner->ops->savepoint(inner, e);
}

static int wrap_savepoint(struct store *s, struct err *e)
{
    struct pipeline *p = pipeline_of(s);

    if (pipeline_defers(p))
        return defer(p, run_savepoint, NULL, 0, e);
    return PIPELINE_DIRECTLY(p, p->inner->ops->savepoint(p->inner, e), e);
}

static int run_release(struct queued_write *w, struct err *e)
{
    struct store *inner = call_of(w)->pipeline->inner;

    return inner->ops->release(inner, e);
}

static int wrap_release(struct store *s, struct err *e)
{
    struct pipeline *p = pipeline_of(s);

    if (pipeline_defers(p))
        return defer(p, run_release, NULL, 0, e);
    return PIPELINE_DIRECTLY(p, p->inner->ops->release(p->inner, e), e);
}

static int run_number_put(struct queued_write *w, struct err *e)
{
    const struct queued_call *c = call_of(w);

    return c->pipeline->inner->ops->number_put(c->pipeline->inner, c->key, c->number, e);
}

static int wrap_number_put(struct store *s, struct number_key key, int64_t v, struct err *e)
{
    struct pipeline *p = pipeline_of(s);

    if (pipeline_defers(p))
        return defer(p, run_number_put, &key, v, e);
    return PIPELINE_DIRECTLY(p, p->inner->ops->number_put(p->inner, key, v, e), e);
}

struct queued_late_row {
    struct queued_write write;
    struct store *inner;
    struct late_row row;
};

static int run_late_add(struct queued_write *w, struct err *e)
{
    const struct queued_late_row *q = container_of(w, struct queued_late_row, write);

    return q->inner->ops->late_add(q->inner, &q->row, e);
}

static int wrap_late_add(struct store *s, const struct late_row *r, struct err *e)
{
    struct pipeline *p = pipeline_of(s);

    if (!pipeline_defers(p))
        return PIPELINE_DIRECTLY(p, p->inner->ops->late_add(p->inner, r, e), e);

    struct queued_late_row *q = write_queue_add(p->queue, sizeof *q, run_late_add);
    q->inner = p->inner;
    q->row = *r;
    q->row.op = pipeline_copy_bytes(p, r->op);
    q->row.topic = pipeline_copy_bytes(p, r->topic);
    q->row.key = pipeline_copy_bytes(p, r->key);
    q->row.value = pipeline_copy_bytes(p, r->value);
    return pipeline_check(p, e);
}

struct queued_batch {
    struct queued_write write;
    struct store *inner;
    struct outbox_batch batch;
};

static int run_outbox_add(struct queued_write *w, struct err *e)
{
    struct queued_batch *q = container_of(w, struct queued_batch, write);
    int64_t id = q->batch.id;
    int rc = q->inner->ops->outbox_add(q->inner, &q->batch, e);

    ASSERT(rc != 0 || q->batch.id == id);
    return rc;
}

static int defer_batch(struct pipeline *p, struct outbox_batch *b, struct err *e)
{
    struct queued_batch *q = write_queue_add(p->queue, sizeof *q, run_outbox_add);

    b->id = p->next_batch_id;
    b->commit_id = p->commit_id;
    q->inner = p->inner;
    q->batch = *b;
    q->batch.topic = pipeline_copy_bytes(p, b->topic);
    q->batch.places = pipeline_copy_bytes(p, b->places);
    q->batch.bytes = pipeline_copy_bytes(p, b->bytes);
    p->outbox_waiting += b->n;
    return pipeline_check(p, e);
}

// A step's first batch is added directly. Ids count records, so the later ones follow from its id.
static int wrap_outbox_add(struct store *s, struct outbox_batch *b, struct err *e)
{
    struct pipeline *p = pipeline_of(s);
    int rc = pipeline_defers(p) && p->next_batch_id != 0
                 ? defer_batch(p, b, e)
                 : PIPELINE_DIRECTLY(p, p->inner->ops->outbox_add(p->inner, b, e), e);

    p->next_batch_id = rc == 0 ? b->id + b->n : 0;
    p->commit_id = b->commit_id;
    return rc;
}

// --- the ends of a step ---

static int wrap_commit(struct store *s, const struct store_commit *c, int64_t *id, struct err *e)
{
    struct pipeline *p = pipeline_of(s);
    int rc = PIPELINE_DIRECTLY(p, p->inner->ops->commit(p->inner, c, id, e), e);

    p->mode = PIPELINE_DIRECT;
    s->spare_bytes = p->inner->spare_bytes;
    s->rewrites_pages = p->inner->rewrites_pages;
    s->appended_percent = p->inner->appended_percent;
    return rc;
}

static void wrap_abort(struct store *s)
{
    struct pipeline *p = pipeline_of(s);

    ASSERT(p->ticket == 0); // the abort would hide whether the sealed step is durable
    (void)write_queue_drain(p->queue, NULL);
    write_queue_clear(p->queue);
    lookup_cache_clear(&p->lookups);
    p->mode = PIPELINE_DIRECT;
    p->inner->ops->abort(p->inner);
}

static int wrap_idle(struct store *s, struct err *e)
{
    struct pipeline *p = pipeline_of(s);
    int rc = PIPELINE_DIRECTLY(p, p->inner->ops->idle(p->inner, e), e);

    write_queue_trim(p->queue);
    lookup_cache_clear(&p->lookups);
    return rc;
}

// --- calls that cannot fail ---

static int64_t wrap_outbox_waiting(struct store *s)
{
    struct pipeline *p = pipeline_of(s);

    if (!write_queue_is_busy(p->queue))
        p->outbox_waiting = p->inner->ops->outbox_waiting(p->inner);
    return p->outbox_waiting;
}

static int64_t wrap_park_count(struct store *s)
{
    struct pipeline *p = pipeline_of(s);

    if (!write_queue_is_busy(p->queue))
        p->parked = p->inner->ops->park_count(p->inner);
    return p->parked;
}

static struct publisher_mark *wrap_outbox_marks(struct store *s, size_t *n)
{
    struct pipeline *p = pipeline_of(s);

    ASSERT(!write_queue_is_busy(p->queue));
    return p->inner->ops->outbox_marks(p->inner, n);
}

static bool wrap_outbox_earlier(struct store *s, const char *topic, struct uuid id,
                                struct uuid *out)
{
    struct pipeline *p = pipeline_of(s);

    ASSERT(!write_queue_is_busy(p->queue));
    return p->inner->ops->outbox_earlier(p->inner, topic, id, out);
}

// --- direct calls ---

static int wrap_rollback_to(struct store *s, struct err *e)
{
    struct pipeline *p = pipeline_of(s);

    lookup_cache_clear(&p->lookups);
    return PIPELINE_DIRECTLY(p, p->inner->ops->rollback_to(p->inner, e), e);
}

// Ends a direct write, after which the step cannot be sealed.
static int wrote(struct store *s, int rc)
{
    pipeline_of(s)->wrote_directly = true;
    (void)wrap_park_count(s);
    return rc;
}

#define ARGS(...) __VA_ARGS__
#define DIRECT(name, args, ...)                                                                    \
    static int wrap_##name(struct store *s, __VA_ARGS__)                                           \
    {                                                                                              \
        struct pipeline *p = pipeline_of(s);                                                       \
        return PIPELINE_DIRECTLY(p, p->inner->ops->name(p->inner, ARGS args), e);                  \
    }
#define DIRECT_WRITE(name, args, ...)                                                              \
    static int wrap_##name(struct store *s, __VA_ARGS__)                                           \
    {                                                                                              \
        struct pipeline *p = pipeline_of(s);                                                       \
        return wrote(s, PIPELINE_DIRECTLY(p, p->inner->ops->name(p->inner, ARGS args), e));        \
    }

DIRECT(offsets, (each, arg, e), int (*each)(void *arg, const struct store_offset *o), void *arg,
       struct err *e)
DIRECT(outbox_last, (topic_id, partition, seq, batch_no, e), struct uuid topic_id,
       int32_t partition, int64_t *seq, int64_t *batch_no, struct err *e)
DIRECT(outbox_mark, (topic_id, partition, seq, e), struct uuid topic_id, int32_t partition,
       int64_t seq, struct err *e)
DIRECT(outbox_scan, (after, max, each, arg, e), int64_t after, int max,
       int (*each)(void *arg, const struct outbox_batch *b), void *arg, struct err *e)
DIRECT(outbox_marking, (marks, arg, e), int (*marks)(void *arg, struct err *e), void *arg,
       struct err *e)
DIRECT(park_get, (id, a, out, e), int64_t id, struct arena *a, struct parked_row *out,
       struct err *e)
DIRECT(park_scan, (entry, key, each, arg, e), const struct bytes *entry, const struct bytes *key,
       int (*each)(void *arg, const struct parked_row *r), void *arg, struct err *e)
DIRECT(park_keys, (each, arg, e), int (*each)(void *arg, const struct parked_row *r), void *arg,
       struct err *e)
DIRECT(park_due, (a, out, e), struct arena *a, struct parked_row *out, struct err *e)
DIRECT(writes_count, (max, e), int max, struct err *e)
DIRECT(write_find, (w, e), const struct entity_write *w, struct err *e)
DIRECT(schema_scan, (each, arg, e), int (*each)(void *arg, const struct store_schema *x), void *arg,
       struct err *e)
DIRECT(inherited, (subject, each, arg, e), struct bytes subject,
       int (*each)(void *arg, const struct inherited_action *a), void *arg, struct err *e)
DIRECT(number_get, (key, v, e), struct number_key key, int64_t *v, struct err *e)
DIRECT(ruling_get, (output, topic, out, e), bool output, const char *topic, struct ruling *out,
       struct err *e)

DIRECT_WRITE(end_shadow_mode, (each, arg, e), int (*each)(void *arg, const struct outbox_row *r),
             void *arg, struct err *e)
DIRECT_WRITE(park_add, (r, e), struct parked_row *r, struct err *e)
DIRECT_WRITE(park_update, (r, e), const struct parked_row *r, struct err *e)
DIRECT_WRITE(park_remove, (id, e), int64_t id, struct err *e)
DIRECT_WRITE(park_release, (id, e), int64_t id, struct err *e)
DIRECT_WRITE(write_note, (w, e), const struct entity_write *w, struct err *e)
DIRECT_WRITE(writes_clear, (e), struct err *e)
DIRECT_WRITE(decided, (verb, id, text, e), const char *verb, int64_t id, struct bytes text,
             struct err *e)
DIRECT_WRITE(schema_keep, (x, e), const struct store_schema *x, struct err *e)
DIRECT_WRITE(number_drop, (key, e), struct number_key key, struct err *e)
DIRECT_WRITE(ruling_add, (r, e), struct ruling *r, struct err *e)
DIRECT_WRITE(ruling_done, (id, result, e), int64_t id, const char *result, struct err *e)
DIRECT_WRITE(outbox_readdress, (to, e), const struct outbox_address *to, struct err *e)
DIRECT_WRITE(outbox_align, (to, e), const struct outbox_alignment *to, struct err *e)
DIRECT_WRITE(repeat_consume, (r, e), struct repeat r, struct err *e)
DIRECT_WRITE(undo, (id, e), int64_t id, struct err *e)
DIRECT_WRITE(repeat_forget, (key, e), const int64_t *key, struct err *e)

#define WRAP(name) PIPELINE_WRAP(&p->store_ops, p->inner->ops, name, wrap_##name)

void pipeline_wrap_store(struct pipeline *p)
{
    static_assert(sizeof(struct store_ops) == 46 * sizeof(void *), "wrap every function");
    WRAP(begin);
    WRAP(savepoint);
    WRAP(release);
    WRAP(rollback_to);
    WRAP(commit);
    WRAP(abort);
    WRAP(offsets);
    WRAP(outbox_add);
    WRAP(outbox_last);
    WRAP(outbox_scan);
    WRAP(outbox_mark);
    WRAP(outbox_marking);
    WRAP(outbox_waiting);
    WRAP(outbox_marks);
    WRAP(end_shadow_mode);
    WRAP(park_add);
    WRAP(park_update);
    WRAP(park_remove);
    WRAP(park_get);
    WRAP(park_scan);
    WRAP(park_keys);
    WRAP(park_due);
    WRAP(park_count);
    WRAP(park_release);
    WRAP(write_note);
    WRAP(write_find);
    WRAP(writes_clear);
    WRAP(writes_count);
    WRAP(decided);
    WRAP(undo);
    WRAP(inherited);
    WRAP(late_add);
    WRAP(schema_keep);
    WRAP(schema_scan);
    WRAP(number_get);
    WRAP(number_put);
    WRAP(number_drop);
    WRAP(ruling_add);
    WRAP(ruling_get);
    WRAP(ruling_done);
    WRAP(outbox_earlier);
    WRAP(outbox_readdress);
    WRAP(outbox_align);
    WRAP(repeat_consume);
    WRAP(repeat_forget);
    WRAP(idle);
    p->store = *p->inner;
    p->store.ops = &p->store_ops;
}
