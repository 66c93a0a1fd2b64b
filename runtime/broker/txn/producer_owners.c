// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/txn/producer_owners.h"

#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/list.h"
#include "runtime/base/random.h"

// The share of an owner's ids that one eviction forgets, so that the search for it is rare.
enum { EVICTED_FRACTION = 64 };

// A principal that has at least one id.
struct owner {
    struct link ids; // least recently used first
    size_t n_ids;
    char name[];
};

struct owned_id {
    struct link link; // node in the list owner.ids
    struct owner *owner;
    int64_t id;
};

struct producer_owners {
    struct hashmap by_id, by_name;
    size_t ids_max;
};

struct producer_owners *producer_owners_new(size_t ids_max)
{
    struct producer_owners *t = heap_zalloc(sizeof *t);

    ASSERT(ids_max > 0);
    hashmap_init(&t->by_id, random_entropy_u64());
    hashmap_init(&t->by_name, random_entropy_u64());
    t->ids_max = ids_max;
    return t;
}

static void free_map(struct hashmap *m)
{
    void *value;

    for (size_t i = 0; hashmap_next(m, &i, NULL, &value);)
        heap_free(value);
    hashmap_deinit(m);
}

void producer_owners_free(struct producer_owners *t)
{
    if (t == NULL)
        return;
    free_map(&t->by_id);
    free_map(&t->by_name);
    heap_free(t);
}

// Removes an id, and its owner with the last one.
static void forget(struct producer_owners *t, struct owned_id *entry)
{
    struct owner *owner = entry->owner;

    list_remove(&entry->link);
    hashmap_remove(&t->by_id, bytes_of(&entry->id, sizeof entry->id));
    heap_free(entry);
    if (--owner->n_ids == 0)
        heap_free(hashmap_remove(&t->by_name, bytes_str(owner->name)));
}

static void evict(struct producer_owners *t)
{
    struct owner *largest = NULL;
    void *value;

    for (size_t i = 0; hashmap_next(&t->by_name, &i, NULL, &value);) {
        struct owner *owner = value;

        if (largest == NULL || owner->n_ids > largest->n_ids)
            largest = owner;
    }
    ASSERT(largest != NULL);
    for (size_t n = 1 + (largest->n_ids - 1) / EVICTED_FRACTION; n > 0; n--)
        forget(t, container_of(largest->ids.next, struct owned_id, link));
}

static void add(struct producer_owners *t, int64_t id, const char *principal)
{
    if (t->by_id.n == t->ids_max)
        evict(t);
    struct bytes name = bytes_str(principal);
    struct owner *owner = hashmap_get(&t->by_name, name);
    struct owned_id *entry = heap_alloc(sizeof *entry);

    if (owner == NULL) {
        owner = heap_zalloc(sizeof *owner + name.n + 1);
        list_init(&owner->ids);
        memcpy(owner->name, principal, name.n + 1);
        hashmap_put(&t->by_name, name, owner);
    }
    *entry = (struct owned_id){.owner = owner, .id = id};
    list_push(&owner->ids, &entry->link);
    owner->n_ids++;
    hashmap_put(&t->by_id, bytes_of(&id, sizeof id), entry);
    ASSERT(t->by_name.n <= t->by_id.n && t->by_id.n <= t->ids_max);
}

bool producer_owners_claim(struct producer_owners *t, int64_t id, const char *principal)
{
    struct owned_id *entry = hashmap_get(&t->by_id, bytes_of(&id, sizeof id));

    if (entry == NULL) {
        add(t, id, principal);
        return true;
    }
    if (strcmp(entry->owner->name, principal) != 0)
        return false;
    list_remove(&entry->link);
    list_push(&entry->owner->ids, &entry->link);
    return true;
}

void producer_owners_assign(struct producer_owners *t, int64_t id, const char *principal)
{
    if (producer_owners_claim(t, id, principal))
        return;
    forget(t, hashmap_get(&t->by_id, bytes_of(&id, sizeof id)));
    add(t, id, principal);
}
