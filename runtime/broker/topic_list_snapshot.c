// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/topic_list_snapshot.h"

#include <stdlib.h>

#include "runtime/base/assert.h"
#include "runtime/base/heap.h"
#include "runtime/broker/topic_name_regex.h"

void topic_list_init(struct topic_list *l, int64_t version, size_t n_max)
{
    *l = (struct topic_list){.version = version};
    hashmap_init(&l->by_id, 0); // seed 0 is safe: clients cannot choose topic ids
    arena_init(&l->arena);
    l->topics = arena_alloc(&l->arena, n_max * sizeof *l->topics);
}

void topic_list_deinit(struct topic_list *l)
{
    hashmap_deinit(&l->by_id);
    arena_deinit(&l->arena);
}

void topic_list_add(struct topic_list *l, struct bytes name, struct uuid id, int32_t n_partitions)
{
    ASSERT(l->n == 0 || bytes_cmp(l->topics[l->n - 1].name, name) < 0);
    l->topics[l->n] = (struct listed_topic){arena_copy(&l->arena, name), id, n_partitions};
    hashmap_put(&l->by_id, bytes_of(id.b, sizeof id.b), &l->topics[l->n++]);
}

const struct listed_topic *topic_list_by_name(const struct topic_list *l, struct bytes name)
{
    // A listed_topic begins with its name, so it can be compared as a `struct bytes`.
    return l->n > 0 ? bsearch(&name, l->topics, l->n, sizeof *l->topics, bytes_sort_cmp) : NULL;
}

const struct listed_topic *topic_list_by_id(const struct topic_list *l, struct uuid id)
{
    return hashmap_get(&l->by_id, bytes_of(id.b, sizeof id.b));
}

// --- sets of names ---
static struct topic_names names_copy(const struct bytes *names, int32_t n)
{
    struct topic_names s = {.n_bytes = topic_names_size(names, n)};

    if (n <= 0)
        return s;
    s.items = heap_alloc(s.n_bytes);
    uint8_t *text = (uint8_t *)(s.items + n);
    for (int32_t i = 0; i < n; text += names[i++].n)
        s.items[i] = bytes_of(memcpy(text, names[i].p, names[i].n), names[i].n);
    qsort(s.items, (size_t)n, sizeof *s.items, bytes_sort_cmp);
    for (int32_t i = 0; i < n; i++)
        if (i == 0 || !bytes_eq(s.items[s.n - 1], s.items[i]))
            s.items[s.n++] = s.items[i];
    return s;
}

bool topic_names_set(struct topic_names *s, const struct bytes *names, int32_t n)
{
    struct topic_names copy = names_copy(names, n);
    bool changed = !topic_names_eq(s, &copy);

    topic_names_clear(s);
    *s = copy;
    return changed;
}

void topic_names_clear(struct topic_names *s)
{
    heap_free(s->items);
    *s = (struct topic_names){0};
}

bool topic_names_eq(const struct topic_names *a, const struct topic_names *b)
{
    bool same = a->n == b->n;

    for (int32_t i = 0; same && i < a->n; i++)
        same = bytes_eq(a->items[i], b->items[i]);
    return same;
}

size_t topic_names_size(const struct bytes *names, int32_t n)
{
    size_t size = 0;

    for (int32_t i = 0; i < n; i++)
        size += sizeof *names + names[i].n;
    return size;
}

bool topic_is_visible(const struct topic_visibility *v, struct bytes topic)
{
    return v->shows == NULL || v->shows(v->arg, topic);
}

// Hidden names never reach the matcher, since a pattern could probe them by exceeding its budget.
int topic_pattern_match(struct bytes pattern, const struct topic_list *l,
                        const struct topic_visibility *visible, struct topic_names *out,
                        struct err *e)
{
    struct bytes *names = heap_alloc(l->n * sizeof *names);
    size_t n = 0;

    for (size_t i = 0; i < l->n; i++)
        if (topic_is_visible(visible, l->topics[i].name))
            names[n++] = l->topics[i].name;
    int rc = pattern_filter(pattern, names, &n, e);
    if (rc == 0)
        topic_names_set(out, names, (int32_t)n);
    heap_free(names);
    return rc;
}
