// SPDX-License-Identifier: Apache-2.0
//
// The in-memory table of groups and their committed offsets. Journal replay fills it at startup;
// after that, every caller that changes it must also write to the journal.
#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/random.h"
#include "runtime/broker/core.h"
#include "runtime/broker/groups/consumer_group.h"
#include "runtime/broker/groups/groups.h"

// --- committed offsets ---
struct stored_offset {
    struct committed committed; // the first field, so that the two pointers are interchangeable
    struct group_entry *entry;
    struct link of_topic; // node in the topic's list in groups.by_topic
};

static struct link *offsets_of_topic(struct groups *gs, struct bytes topic)
{
    struct link *head = hashmap_get(&gs->by_topic, topic);

    if (head == NULL) {
        head = heap_alloc(sizeof *head);
        list_init(head);
        hashmap_put(&gs->by_topic, topic, head);
    }
    return head;
}

static struct bytes committed_key(struct bytes topic, int32_t partition, struct buf *buf)
{
    buf_append_bytes(buf, topic);
    buf_append_byte(buf, 0);
    buf_append_be32(buf, (uint32_t)partition);
    return buf_bytes(buf);
}

struct committed *committed_find(const struct group_entry *entry, struct bytes topic,
                                 int32_t partition)
{
    struct buf key = BUF_EMPTY;
    struct committed *c = hashmap_get(&entry->offsets, committed_key(topic, partition, &key));

    buf_deinit(&key);
    return c;
}

static void committed_free(struct stored_offset *s)
{
    if (s == NULL)
        return;
    bool is_last = s->of_topic.next == s->of_topic.prev;

    list_remove(&s->of_topic);
    if (is_last)
        heap_free(hashmap_remove(&s->entry->groups->by_topic, s->committed.topic));
    group_bytes_set(&s->committed.topic, BYTES_NULL);
    group_bytes_set(&s->committed.metadata, BYTES_NULL);
    heap_free(s);
}

void committed_set(struct group_entry *entry, const struct committed *c)
{
    struct stored_offset *copy = heap_alloc(sizeof *copy), *old;
    struct buf key = BUF_EMPTY;

    *copy = (struct stored_offset){.committed = *c, .entry = entry};
    copy->committed.topic = copy->committed.metadata = BYTES_NULL;
    group_bytes_set(&copy->committed.topic, c->topic);
    group_bytes_set(&copy->committed.metadata, c->metadata);
    old = hashmap_put(&entry->offsets, committed_key(c->topic, c->partition, &key), copy);
    list_push(old != NULL ? &old->of_topic : offsets_of_topic(entry->groups, c->topic),
              &copy->of_topic);
    entry->groups->n_offsets += old == NULL;
    committed_free(old);
    buf_deinit(&key);
    DEBUG_ASSERT(entry->offsets.n <= entry->groups->n_offsets);
}

void committed_forget(struct group_entry *entry, struct bytes topic, int32_t partition)
{
    struct buf key = BUF_EMPTY;
    struct stored_offset *old =
        hashmap_remove(&entry->offsets, committed_key(topic, partition, &key));

    entry->groups->n_offsets -= old != NULL;
    committed_free(old);
    buf_deinit(&key);
    DEBUG_ASSERT(entry->offsets.n <= entry->groups->n_offsets);
}

static int by_topic(const void *a, const void *b)
{
    const struct committed *x = *(struct committed *const *)a, *y = *(struct committed *const *)b;
    int c = bytes_cmp(x->topic, y->topic);

    return c != 0 ? c : (x->partition > y->partition) - (x->partition < y->partition);
}

struct committed **committed_all(const struct group_entry *entry, size_t *n)
{
    struct committed **all = heap_alloc(entry->offsets.n * sizeof *all);
    void *value;
    size_t k = 0;

    for (size_t i = 0; hashmap_next(&entry->offsets, &i, NULL, &value);)
        all[k++] = value;
    qsort(all, k, sizeof *all, by_topic);
    *n = k;
    return all;
}

struct group_entry *committed_group(const struct committed *c)
{
    return ((const struct stored_offset *)c)->entry;
}

static int by_group(const void *a, const void *b)
{
    const struct committed *x = *(struct committed *const *)a, *y = *(struct committed *const *)b;
    int c = bytes_cmp(committed_group(x)->group.id, committed_group(y)->group.id);

    return c != 0 ? c : by_topic(a, b);
}

struct committed **committed_of_topic(const struct groups *gs, struct bytes topic, size_t *n)
{
    const struct link *head = hashmap_get(&gs->by_topic, topic);
    struct committed **all = NULL;
    size_t cap = 0;

    *n = 0;
    if (head == NULL)
        return NULL;
    for (struct link *l = head->next; l != head; l = l->next) {
        if (*n == cap)
            all = array_grow((void *)all, &cap, *n + 1, sizeof(struct committed *));
        all[(*n)++] = &container_of(l, struct stored_offset, of_topic)->committed;
    }
    ASSERT(all != NULL);
    qsort((void *)all, *n, sizeof(struct committed *), by_group);
    return all;
}

// --- entries ---
struct group_entry *groups_find(struct groups *gs, struct bytes id)
{
    return hashmap_get(&gs->by_id, id);
}

struct group_entry *groups_ensure(struct groups *gs, struct bytes id)
{
    struct group_entry *entry = groups_find(gs, id);

    if (entry != NULL)
        return entry;
    entry = heap_zalloc(sizeof *entry);
    entry->groups = gs;
    group_init(&entry->group, &gs->config, id);
    ordered_set_add(&gs->in_order, &entry->in_order, entry->group.id);
    hashmap_init(&entry->offsets, random_entropy_u64());
    hashmap_put(&gs->by_id, id, entry);
    atomic_fetch_add(&gs->n, 1);
    DEBUG_ASSERT(gs->n == (int64_t)gs->by_id.n);
    return entry;
}

bool groups_are_full(struct groups *gs)
{
    enum { WARN_EVERY_MS = 60 * 60 * 1000 };
    int64_t now = broker_now(gs->broker);

    if (gs->by_id.n < (size_t)gs->broker->config.groups_max)
        return false;
    if (now >= gs->quiet_until) {
        warn_server(CODE("limit-reached"), "broker",
                    "max.groups (%d) is reached: new groups are refused until it is raised, or "
                    "groups are deleted or expire",
                    gs->broker->config.groups_max);
        gs->quiet_until = now + WARN_EVERY_MS;
    }
    return true;
}

void group_entry_free(struct group_entry *entry)
{
    void *c;

    ordered_set_remove(&entry->groups->timed, &entry->timed);
    entry->groups->n_offsets -= entry->offsets.n;

    for (size_t i = 0; hashmap_next(&entry->offsets, &i, NULL, &c);)
        committed_free(c);
    hashmap_deinit(&entry->offsets);
    consumer_group_free(entry->consumer);
    group_deinit(&entry->group);
    heap_free(entry);
}

bool group_entry_has_members(const struct group_entry *entry)
{
    return (entry->consumer != NULL ? entry->consumer->n_members : entry->group.n_members) > 0;
}

bool group_entry_is_empty(const struct group_entry *entry)
{
    return !group_entry_has_members(entry) && entry->group.state == GROUP_EMPTY &&
           entry->group.n_pending == 0;
}

bool group_entry_is_saved(const struct group_entry *entry)
{
    return entry->n_committing == 0 &&
           (entry->consumer == NULL || entry->consumer->saved == entry->consumer->changes);
}

int64_t group_entry_deadline(const struct group_entry *entry)
{
    return entry->consumer != NULL ? consumer_group_deadline(entry->consumer)
                                   : group_deadline(&entry->group);
}

void groups_remove(struct groups *gs, struct group_entry *entry)
{
    hashmap_remove(&gs->by_id, entry->group.id);
    ordered_set_remove(&gs->in_order, &entry->in_order);
    atomic_fetch_sub(&gs->n, 1);
    group_entry_free(entry);
    DEBUG_ASSERT(gs->n == (int64_t)gs->by_id.n);
}

bool groups_are_valid(const struct groups *gs)
{
    size_t n_offsets = 0;
    struct bytes id;
    void *value;

    for (size_t i = 0; hashmap_next(&gs->by_id, &i, &id, &value);) {
        const struct group_entry *entry = value;
        if (entry->groups != gs || !bytes_eq(id, entry->group.id) ||
            entry->in_order.key.p != entry->group.id.p)
            return false;
        if (group_entry_deadline(entry) != INT64_MAX && bytes_is_null(entry->timed.key))
            return false;
        n_offsets += entry->offsets.n;
    }
    return n_offsets == gs->n_offsets && gs->n == (int64_t)gs->by_id.n;
}
