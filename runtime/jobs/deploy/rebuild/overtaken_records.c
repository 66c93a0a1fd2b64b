// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/overtaken_records.h"

#include <stdio.h>

#include "projections/deploy/shadow_version_outputs.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/effects/effects.h"

enum { NODE_BITS = 16 };

// Which records share the state of a node.
enum sharing { SHARED_BY_NONE, SHARED_BY_KEY, SHARED_BY_ALL };

struct key_visit {
    uint64_t key;
    int64_t record; // from id_of; 0: the old version has processed it
    int node;
};

struct overtaken {
    struct key_listener listener;
    const struct plan *plan;
    const struct primary *old;
    struct store *store;
    enum sharing *sharing; // by node
    bool *affected;        // by node: it is an output of events, and depends on shared state
    bool has_shared;
    struct key_visit *visits; // those of the open step
    size_t n_visits, cap_visits;
    struct buf name;
};

static int64_t id_of(struct bytes name)
{
    return (int64_t)(bytes_hash(name, 0) >> (NODE_BITS + 1) | 1);
}

// --- the plan ---

// The rows that a function uses are not observed, so any two records may share one.
static enum sharing sharing_of(const struct plan *p, const struct plan_node *n)
{
    enum order_effect order = n->effects->of.order;
    bool joins_streams = n->n_inputs > 1 && !plan_node_has(n, TRAIT_MERGES);

    for (int table = 0; table < p->n_tables; table++)
        if (plan_node_uses(n, table, TABLE_FN_READ) && plan_node_uses(n, table, TABLE_FN_WRITE))
            return SHARED_BY_ALL;
    return order == ORDER_OF_KEY || order == ORDER_OF_ALL || joins_streams || plan_node_slides(n)
               ? SHARED_BY_KEY
               : SHARED_BY_NONE;
}

// Tables and keyed outputs become those of the new version, so only outputs of events matter.
static void find_shared_state(struct overtaken *t, const struct lineage *l)
{
    const struct plan *p = t->plan;
    bool *events = plan_event_outputs(p);

    for (int i = 0; i < p->n_nodes; i++) {
        enum sharing sharing = sharing_of(p, &p->nodes[i]);

        if (sharing == SHARED_BY_NONE)
            continue;
        bool *reached = heap_zalloc((size_t)l->n * sizeof *reached);

        reached[i] = true;
        lineage_spread(l, reached);
        for (int k = 0; k < p->n_nodes; k++)
            if (reached[k] && events[k]) {
                t->sharing[i] = sharing;
                t->affected[k] = t->has_shared = true;
            }
        heap_free(reached);
    }
    heap_free(events);
}

// --- observing ---

static void on_key(struct key_listener *l, const struct plan_node *n, const struct event *ev,
                   const struct value *key)
{
    struct overtaken *t = container_of(l, struct overtaken, listener);
    struct key_visit v = {.node = (int)(n - t->plan->nodes)};
    enum sharing sharing = t->sharing[v.node];
    struct parked_row row = {.topic = ev->topic,
                             .partition = ev->partition,
                             .offset = ev->offset,
                             .time = ev->time,
                             .key = ev->key.type == VALUE_TEXT ? ev->key.s : BYTES_NULL};

    if (sharing == SHARED_BY_NONE || (sharing == SHARED_BY_KEY && key == NULL))
        return;
    struct bytes name = primary_name(&row, &t->name);
    const struct primary_parked *p = hashmap_get(&t->old->parked, name);

    if (p != NULL && !bytes_is_null(p->skipped))
        return;
    if (p != NULL && !(p->already_published & PUBLISHED_OUTPUTS))
        v.record = id_of(name);
    buf_clear(&t->name);
    if (sharing == SHARED_BY_KEY && !value_is_nil(key) && value_key_bytes(key, &t->name, NULL) != 0)
        buf_clear(&t->name);
    v.key = bytes_hash(buf_bytes(&t->name), (uint64_t)v.node);
    ARRAY_PUSH(t->visits, t->n_visits, t->cap_visits, v);
}

// Of the next users of a record's keys, one that the old version has processed is kept.
static int store_next(struct overtaken *t, int64_t record, const struct key_visit *v, struct err *e)
{
    struct number_key key = NUMBER(NEXT_KEY_USER, .a = record);
    int64_t next = 0;
    int rc = t->store->ops->number_get(t->store, key, &next, e);

    if (rc < 0 || (rc == 1 && next >> NODE_BITS == 0))
        return rc < 0 ? rc : 0;
    return t->store->ops->number_put(t->store, key, v->record << NODE_BITS | v->node, e);
}

static int store_visit(struct overtaken *t, const struct key_visit *v, struct err *e)
{
    struct store *s = t->store;
    int64_t last = 0;
    int rc = s->ops->number_get(s, NUMBER(LAST_KEY_USER, .a = (int64_t)v->key), &last, e);

    if (rc < 0 || last == v->record)
        return rc < 0 ? rc : 0;
    rc = last != 0 ? store_next(t, last, v, e) : 0;
    return rc != 0
               ? rc
               : s->ops->number_put(s, NUMBER(LAST_KEY_USER, .a = (int64_t)v->key), v->record, e);
}

int overtaken_store(struct overtaken *t, struct err *e)
{
    int64_t has_users = 0;
    int rc = t->n_visits > 0
                 ? t->store->ops->number_get(t->store, NUMBER(HAS_KEY_USERS), &has_users, e)
                 : 0;

    for (size_t i = 0; i < t->n_visits && rc >= 0; i++) {
        if (has_users == 0 && t->visits[i].record != 0)
            rc = t->store->ops->number_put(t->store, NUMBER(HAS_KEY_USERS), has_users = 1, e);
        if (has_users != 0 && rc >= 0)
            rc = store_visit(t, &t->visits[i], e);
    }
    return rc < 0 ? rc : 0;
}

void overtaken_end_step(struct overtaken *t)
{
    t->n_visits = 0;
}

// --- the report ---

static bool are_outputs_same(const struct overtaken *t, const struct comparison *c,
                             const struct comparison_result *r)
{
    for (int i = 0; i < t->plan->n_nodes; i++)
        if (t->affected[i] && !comparison_covers(c, &t->plan->nodes[i]))
            return false;
    return !r->differs && r->not_compared == 0 && r->unread.code == 0;
}

struct finding {
    struct overtaken *of;
    struct hashmap parked;       // the old version's parked records, by id_of
    struct hashmap still_parked; // the new version's, by name
};

static int add_still_parked(void *arg, const struct parked_row *r)
{
    struct finding *f = arg;

    (void)hashmap_put(&f->still_parked, primary_name(r, &f->of->name), f);
    return 0;
}

// Returns 1 and the node if the next user of the record's key, skipped ones aside, is not parked.
static int find_overtaker(struct finding *f, int64_t record, int *node, struct err *e)
{
    struct overtaken *t = f->of;

    for (size_t n = 0; n < f->parked.n; n++) { // records with several keys may form a cycle
        int64_t next;
        int rc = t->store->ops->number_get(t->store, NUMBER(NEXT_KEY_USER, .a = record), &next, e);

        if (rc != 1)
            return rc;
        record = next >> NODE_BITS;
        *node = (int)(next & ((1 << NODE_BITS) - 1));
        const struct primary_parked *p = hashmap_get(&f->parked, bytes_of(&record, sizeof record));
        if (p == NULL || bytes_is_null(p->skipped))
            return p == NULL;
    }
    return 0;
}

static int count_overtaken(struct finding *f, struct overtaken_report *out, struct err *e)
{
    const struct plan *plan = f->of->plan;
    char position[sizeof out->first];
    struct bytes name;
    void *item;
    int rc = 0, node = 0;

    for (size_t i = 0; rc >= 0 && hashmap_next(&f->of->old->parked, &i, &name, &item);) {
        const struct primary_parked *p = item;

        if (!bytes_is_null(p->skipped) || hashmap_get(&f->still_parked, name) != NULL ||
            (rc = find_overtaker(f, id_of(name), &node, e)) != 1)
            continue;
        primary_name_format(name, position, sizeof position);
        if (out->n++ > 0 && strcmp(position, out->first) > 0) // the map has a random order
            continue;
        memcpy(out->first, position, sizeof position);
        out->line = node < plan->n_nodes ? plan->nodes[node].line : 0;
    }
    return rc < 0 ? rc : 0;
}

int overtaken_find(struct overtaken *t, const struct comparison *c,
                   const struct comparison_result *result, struct overtaken_report *out,
                   struct err *e)
{
    struct finding f = {.of = t};
    struct bytes name;
    void *p;

    if (overtaken_listener(t) == NULL || are_outputs_same(t, c, result))
        return 0;
    hashmap_init(&f.parked, random_entropy_u64());
    hashmap_init(&f.still_parked, random_entropy_u64());
    for (size_t i = 0; hashmap_next(&t->old->parked, &i, &name, &p);) {
        int64_t id = id_of(name);

        (void)hashmap_put(&f.parked, bytes_of(&id, sizeof id), p);
    }
    int rc = t->store->ops->park_scan(t->store, NULL, NULL, add_still_parked, &f, e);
    if (rc >= 0)
        rc = count_overtaken(&f, out, e);
    hashmap_deinit(&f.parked);
    hashmap_deinit(&f.still_parked);
    return rc;
}

// --- lifecycle ---

struct overtaken *overtaken_new(const struct lineage *l, const struct primary *old,
                                struct store *store)
{
    struct overtaken *t = heap_alloc(sizeof *t);
    size_t n = (size_t)l->plan->n_nodes + 1;

    *t = (struct overtaken){.listener = {.on_key = on_key},
                            .plan = l->plan,
                            .old = old,
                            .store = store,
                            .sharing = heap_zalloc(n * sizeof *t->sharing),
                            .affected = heap_zalloc(n * sizeof *t->affected)};
    find_shared_state(t, l);
    return t;
}

void overtaken_free(struct overtaken *t)
{
    if (t == NULL)
        return;
    heap_free(t->sharing);
    heap_free(t->affected);
    heap_free(t->visits);
    buf_deinit(&t->name);
    heap_free(t);
}

struct key_listener *overtaken_listener(struct overtaken *t)
{
    return t->has_shared && t->old->parked.n > 0 ? &t->listener : NULL;
}
