// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/old_timers.h"

#include <string.h>

#include "operators/cache/stored_pending_items.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/plan/fn_facts.h"

// The strings in the functions of an operator of the old version.
struct old_code {
    const char *id;
    bool has_timers, may_repeat;
    struct name_set constants;
};

static void copy_constants(void *arg, const struct fn_facts *facts)
{
    struct old_timers *t = arg;
    struct name_set *all = &t->codes[t->n - 1].constants;
    struct bytes *names = arena_alloc(&t->arena, (all->n + facts->constants.n + 1) * sizeof *names);

    for (size_t i = 0; i < all->n; i++)
        names[i] = all->names[i];
    for (size_t i = 0; i < facts->constants.n; i++)
        names[all->n++] = arena_copy(&t->arena, facts->constants.names[i]);
    all->names = names; // not sorted
    all->is_open = all->is_open || facts->constants.is_open;
}

void old_timers_read(struct old_timers *t, const struct plan *old)
{
    for (struct plan_node *n = old->nodes; n < old->nodes + old->n_nodes; n++) {
        if (!plan_node_has(n, TRAIT_TIMERS))
            continue;
        struct old_code code = {arena_strdup(&t->arena, n->id), n->traits.waits != NULL,
                                .may_repeat = process_timers_set_timers(n)};

        ARRAY_PUSH(t->codes, t->n, t->cap, code);
        fn_facts_of_node(n, copy_constants, t);
    }
}

void old_timers_deinit(struct old_timers *t)
{
    heap_free(t->codes);
    arena_deinit(&t->arena);
}

static const struct old_code *find_code(const struct old_timers *t, const char *id)
{
    for (size_t i = 0; i < t->n; i++)
        if (strcmp(t->codes[i].id, id) == 0)
            return &t->codes[i];
    return NULL;
}

bool old_timers_may_repeat(const struct old_timers *t, const char *id)
{
    const struct old_code *old = find_code(t, id);

    return old != NULL && old->may_repeat;
}

struct name_search {
    struct bytes name;
    bool found, is_open;
};

static void find_constant(void *arg, const struct fn_facts *facts)
{
    struct name_search *s = arg;

    s->found = s->found || name_set_has(&facts->constants, s->name);
    s->is_open = s->is_open || facts->constants.is_open;
}

static bool has_constant(const struct old_code *old, struct bytes name)
{
    for (size_t i = 0; i < old->constants.n; i++)
        if (bytes_eq(old->constants.names[i], name))
            return true;
    return false;
}

bool old_timers_lack(const struct old_timers *t, const char *id, struct plan_node *successor,
                     struct bytes name)
{
    const struct old_code *old = find_code(t, id);
    struct name_search search = {.name = name};

    if (old == NULL)
        return false;
    if (!old->has_timers)
        return true;
    if (has_constant(old, name))
        return false;
    fn_facts_of_node(successor, find_constant, &search);
    return search.found && !old->constants.is_open;
}

bool old_timers_differ_in(const struct old_timers *t, const char *id, struct plan_node *successor,
                          struct bytes name)
{
    const struct old_code *old = find_code(t, id);
    struct name_search search = {.name = name};

    if (old == NULL)
        return false;
    fn_facts_of_node(successor, find_constant, &search);
    return has_constant(old, name) != search.found && !old->constants.is_open && !search.is_open;
}
