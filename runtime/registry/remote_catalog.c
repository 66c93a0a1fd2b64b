// SPDX-License-Identifier: Apache-2.0
//
// An LRU cache with one slot per distinct call, holding its last result. A call that finds no valid
// result starts a fetch. There is no timer: expiry is checked on the next call.
//
//   result                                   valid for
//   a schema by id, an id by guid            until evicted
//   "the subject has this id"                ten seconds, then until the registry denies it
//   a subject's version, a registered id     a quarter of a second
//   not found, rejected, unreachable         a second
//
// A result that no caller has read yet stays cached for five seconds, for callers that poll slowly.
#include "runtime/registry/remote_catalog.h"

#include <stdio.h>

#include "runtime/base/limits.h"
#include "runtime/base/thread_pool.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/random.h"
#include "runtime/registry/remote_fetch.h"

enum {
    // Limit SLOTS_MAX (Schemas, count): Responses of an external registry that a server caches, in
    // at most 32 MiB.
    SLOTS_MAX = 4096,
    BYTES_MAX = 32 * 1024 * 1024, // maximum size of the cache
    FETCHING_MAX = 256,           // limit on pending fetches; further calls get LEAT_EAGAIN
    CHANGING_MS = 250,
    FAILURE_MS = 1000,
    UNCOLLECTED_MS = 5000,
    HAS_ID_MS = 10000,
};

struct remote_catalog {
    struct catalog base;
    struct remote *remote;
    struct clock *clock;
    enum remote_mode mode;
    struct thread_pool pool;
    pthread_mutex_t lock; // guards the fields below, and all slots
    struct hashmap slots; // the cache entries, by slot.key
    struct link by_use;   // LRU list of the slots not being fetched; newest at the tail
    size_t n_fetching, bytes;
    uint64_t server; // identifies the server that gets the requests
};

struct slot {
    struct thread_pool_task task;
    struct link by_use;
    struct remote_catalog *owner;
    struct buf key;
    struct remote_query query;   // the lookup; its strings point into `key`
    bool fetching;               // a request is queued or running
    bool collected;              // a caller has read the cached result
    bool retried;                // the registry has answered "not found" once
    int rc;                      // the cached return code; LEAT_EAGAIN: none yet
    char *why;                   // the error message for `rc`
    int64_t at_ms;               // monotonic time of the registry's last response
    uint64_t server;             // the catalog's `server` when the last fetch began
    struct remote_result *found; // the last successful result; may be NULL
};

// --- slots ---

static void key_put(const struct remote_query *q, struct buf *key)
{
    buf_append_byte(key, (uint8_t)q->call);
    buf_append_be32(key, (uint32_t)q->number);
    buf_append(key, q->subject, strlen(q->subject) + 1);
    buf_append_bytes(key, q->text);
}

static size_t slot_bytes(const struct slot *s)
{
    return s->key.n + (s->found != NULL ? s->found->arena.used : 0);
}

static void result_free(struct remote_result *f)
{
    if (f != NULL)
        arena_deinit(&f->arena);
    heap_free(f);
}

static void drop_oldest(struct remote_catalog *c)
{
    struct slot *s = container_of(list_pop(&c->by_use), struct slot, by_use);

    c->bytes -= slot_bytes(s);
    hashmap_remove(&c->slots, buf_bytes(&s->key));
    result_free(s->found);
    buf_deinit(&s->key);
    heap_free(s->why);
    heap_free(s);
}

// Stores a fetched result in its cache entry. Takes ownership of `found`.
static void slot_set_result(struct slot *s, struct remote_result *found, const struct err *e)
{
    struct remote_catalog *c = s->owner;
    enum remote_call call = s->query.call;
    bool may_lag =
        c->mode == REMOTE_IN_BACKGROUND && call != REMOTE_BY_SUBJECT && call != REMOTE_REGISTER;

    ASSERT_LOCKED(&c->lock);
    s->at_ms = clock_mono_ms(c->clock);
    if (call == REMOTE_HAS_ID && s->rc == 0 && e->code == LEAT_ECONNECT) {
        result_free(found);
        return;
    }
    s->rc = e->code;
    s->collected = false;
    if (s->rc == LEAT_ENOTFOUND && may_lag && !s->retried) {
        s->retried = true;
        s->rc = LEAT_EAGAIN;
    }
    heap_free(s->why);
    s->why = heap_strdup(e->text);
    c->bytes -= slot_bytes(s);
    result_free(s->rc == 0 ? s->found : found);
    if (s->rc == 0)
        s->found = found;
    c->bytes += slot_bytes(s);
}

// Fetches a cache entry from the registry without holding the lock. Meanwhile, other threads may
// change only the entry's `rc` and `collected`.
static void slot_fetch(struct thread_pool_task *t)
{
    struct slot *s = container_of(t, struct slot, task);
    struct remote_catalog *c = s->owner;
    struct remote_result *found = heap_zalloc(sizeof *found);
    struct err e = {0};

    arena_init(&found->arena);
    e.code = remote_fetch(c->remote, &s->query, s->found, found, &e);
    pthread_mutex_lock(&c->lock);
    slot_set_result(s, found, &e);
    s->fetching = false;
    c->n_fetching--;
    while (c->bytes > BYTES_MAX && !list_empty(&c->by_use))
        drop_oldest(c);
    list_push(&c->by_use, &s->by_use);
    pthread_mutex_unlock(&c->lock);
}

// Finds or creates the cache entry for a query. Returns NULL if too many fetches are pending.
static struct slot *slot_of(struct remote_catalog *c, const struct remote_query *q)
{
    struct buf key = BUF_EMPTY;

    ASSERT_LOCKED(&c->lock);
    key_put(q, &key);
    struct slot *s = hashmap_get(&c->slots, buf_bytes(&key));
    if (s != NULL || c->n_fetching >= FETCHING_MAX) {
        buf_deinit(&key);
        return s;
    }
    while (c->slots.n >= SLOTS_MAX && !list_empty(&c->by_use))
        drop_oldest(c);
    s = heap_alloc(sizeof *s);
    *s = (struct slot){
        .task.run = slot_fetch, .owner = c, .key = key, .query = *q, .rc = LEAT_EAGAIN};
    s->query.text.p = key.p + key.n - q->text.n;
    s->query.subject = (const char *)s->query.text.p - strlen(q->subject) - 1;
    list_init(&s->by_use);
    hashmap_put(&c->slots, buf_bytes(&key), s);
    c->bytes += slot_bytes(s);
    return s;
}

// Returns whether the cache entry must be fetched, and discards its result if expired.
static bool slot_is_due(struct slot *s, int64_t age_ms)
{
    enum remote_call call = s->query.call;

    if (s->rc == LEAT_EAGAIN)
        return !s->retried || age_ms >= FAILURE_MS;
    if (s->rc == 0 && (call == REMOTE_BY_ID || call == REMOTE_ID_OF))
        return false;
    if (s->rc == 0 && call == REMOTE_HAS_ID)
        return age_ms >= HAS_ID_MS;
    if (age_ms < (!s->collected ? UNCOLLECTED_MS : s->rc == 0 ? CHANGING_MS : FAILURE_MS))
        return false;
    // During a retry, callers keep getting the recent connection error instead of LEAT_EAGAIN.
    if (s->rc != LEAT_ECONNECT || age_ms >= UNCOLLECTED_MS)
        s->rc = LEAT_EAGAIN;
    return true;
}

// --- calls ---

static void entry_copy(const struct catalog_entry *from, struct arena *a, struct catalog_entry *to)
{
    *to = *from;
    if (a == NULL)
        return;
    to->text = schema_text_copy(&from->text, a);
    if (from->subject != NULL)
        to->subject = arena_strdup(a, from->subject);
    if (from->read_rule != NULL)
        to->read_rule = arena_strdup(a, from->read_rule);
    if (from->write_rule != NULL)
        to->write_rule = arena_strdup(a, from->write_rule);
    if (from->read_condition != NULL)
        to->read_condition = arena_strdup(a, from->read_condition);
    if (from->write_condition != NULL)
        to->write_condition = arena_strdup(a, from->write_condition);
    if (from->n_ids > 0)
        to->ids = memcpy(arena_alloc(a, from->n_ids * sizeof *to->ids), from->ids,
                         from->n_ids * sizeof *to->ids);
}

// Returns the cached result of entry `s`. Sets *due to `s` if the caller must start a fetch.
static int slot_read(struct remote_catalog *c, struct slot *s, struct slot **due, struct err *e)
{
    ASSERT_LOCKED(&c->lock);
    if (s != NULL && s->rc == LEAT_ECONNECT && s->server != c->server)
        s->rc = LEAT_EAGAIN;
    if (s != NULL && !s->fetching) {
        list_remove(&s->by_use);
        s->fetching =
            slot_is_due(s, clock_mono_ms(c->clock) - s->at_ms) && c->n_fetching < FETCHING_MAX;
        c->n_fetching += s->fetching;
        if (s->fetching) {
            s->server = c->server;
            *due = s;
        } else {
            list_push(&c->by_use, &s->by_use);
        }
    }
    if (s == NULL || s->rc == LEAT_EAGAIN)
        return err_set(e, LEAT_EAGAIN, "waiting for the registry at %s", remote_url(c->remote));
    s->collected = true;
    return s->rc == 0 ? 0 : err_set(e, s->rc, "%s", s->why);
}

// Runs a query through the cache. Without an arena, only the numeric fields of `out` are valid.
static int call(struct catalog *base, struct remote_query q, struct arena *a,
                struct catalog_entry *out, struct err *e)
{
    struct remote_catalog *c = container_of(base, struct remote_catalog, base);

    if (q.subject == NULL)
        q.subject = "";
    for (;;) {
        struct slot *due = NULL;

        pthread_mutex_lock(&c->lock);
        struct slot *s = slot_of(c, &q);
        int rc = slot_read(c, s, &due, e);
        if (rc == 0)
            entry_copy(&s->found->entry, a, out);
        pthread_mutex_unlock(&c->lock);
        if (due != NULL)
            thread_pool_submit(&c->pool, &due->task);
        if (c->mode != REMOTE_BLOCKING || (due == NULL && rc != LEAT_EAGAIN))
            return rc;
        thread_pool_drain(&c->pool);
        err_clear(e);
    }
}

static int no_such_id(struct err *e)
{
    return err_set(e, LEAT_ENOTFOUND, "ids start at 1");
}

static const char *context_text(struct bytes context, char out[static SUBJECT_BYTES_MAX + 1])
{
    snprintf(out, SUBJECT_BYTES_MAX + 1, "%.*s", (int)context.n,
             context.n > 0 ? (const char *)context.p : "");
    return out;
}

static int remote_by_id(struct catalog *c, struct bytes context, int32_t id, struct arena *a,
                        struct catalog_entry *out, struct err *e)
{
    char text[SUBJECT_BYTES_MAX + 1];
    struct remote_query q = {
        .call = REMOTE_BY_ID, .number = id, .subject = context_text(context, text)};

    return id > 0 ? call(c, q, a, out, e) : no_such_id(e);
}

static int call_for_id(struct catalog *c, struct remote_query q, int32_t *id, struct err *e)
{
    struct catalog_entry entry = {0};
    int rc = call(c, q, NULL, &entry, e);

    *id = entry.id;
    return rc;
}

static int remote_id_of(struct catalog *c, struct bytes context, struct uuid guid, int32_t *id,
                        struct err *e)
{
    char text[UUID_TEXT_SIZE], prefix[SUBJECT_BYTES_MAX + 1];
    struct remote_query q = {.call = REMOTE_ID_OF, .subject = context_text(context, prefix)};

    uuid_text(guid, text);
    q.text = bytes_str(text);
    return call_for_id(c, q, id, e);
}

static int remote_by_subject(struct catalog *c, const char *subject, int32_t version,
                             struct arena *a, struct catalog_entry *out, struct err *e)
{
    struct remote_query q = {.call = REMOTE_BY_SUBJECT, .number = version, .subject = subject};

    return call(c, q, a, out, e);
}

static int remote_register(struct catalog *c, const char *subject, const struct schema_text *t,
                           int32_t *id, struct err *e)
{
    return call_for_id(
        c, (struct remote_query){REMOTE_REGISTER, (int32_t)t->kind, subject, t->text}, id, e);
}

static int remote_has_id(struct catalog *c, const char *subject, int32_t id, struct err *e)
{
    struct remote_query q = {.call = REMOTE_HAS_ID, .number = id, .subject = subject};

    return id > 0 ? call_for_id(c, q, &id, e) : no_such_id(e);
}

static const struct catalog_ops remote_ops = {.by_id = remote_by_id,
                                              .id_of = remote_id_of,
                                              .by_subject = remote_by_subject,
                                              .register_schema = remote_register,
                                              .has_id = remote_has_id};

struct catalog *remote_catalog_new(struct remote *r, enum remote_mode mode, struct clock *clock)
{
    struct remote_catalog *c = heap_alloc(sizeof *c);

    *c =
        (struct remote_catalog){.base.ops = &remote_ops, .remote = r, .clock = clock, .mode = mode};
    thread_pool_init(&c->pool, 1);
    pthread_mutex_init(&c->lock, NULL);
    hashmap_init(&c->slots, random_entropy_u64());
    list_init(&c->by_use);
    return &c->base;
}

void remote_catalog_set_server(struct catalog *base, uint64_t server)
{
    struct remote_catalog *c = container_of(base, struct remote_catalog, base);

    pthread_mutex_lock(&c->lock);
    c->server = server;
    pthread_mutex_unlock(&c->lock);
}

void remote_catalog_free(struct catalog *base)
{
    if (base == NULL)
        return;
    struct remote_catalog *c = container_of(base, struct remote_catalog, base);
    if (c->mode == REMOTE_IN_BACKGROUND)
        remote_cancel(c->remote);
    thread_pool_deinit(&c->pool);
    while (!list_empty(&c->by_use))
        drop_oldest(c);
    hashmap_deinit(&c->slots);
    pthread_mutex_destroy(&c->lock);
    heap_free(c);
}
