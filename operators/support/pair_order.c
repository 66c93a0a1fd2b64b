// SPDX-License-Identifier: Apache-2.0
#include "operators/support/pair_order.h"

#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/plan_passes.h"

enum { KEYS_KEPT = 1 << 12 };

// Returns the nearest node upstream that may delay, merge or make the records of this one.
static const struct plan_node *driver_of(const struct plan *p, const struct plan_node *n)
{
    while (n->n_inputs == 1 && plan_node_has(n, TRAIT_IMMEDIATE))
        n = &p->nodes[n->inputs[0].node];
    return n;
}

// Tests whether the records of a stream join's inputs can arrive in more than one order.
static bool inputs_interleave(const struct plan *p, const struct plan_node *join)
{
    const struct plan_node *n = driver_of(p, &p->nodes[join->inputs[0].node]);

    if (n != driver_of(p, &p->nodes[join->inputs[1].node]))
        return true;
    while (n->n_inputs == 1)
        n = &p->nodes[n->inputs[0].node];
    return n->n_inputs > 0;
}

unsigned pair_order_kinds(const struct plan *p, const struct plan_node *sort)
{
    unsigned *emits = heap_zalloc((size_t)p->n_nodes * sizeof *emits);

    for (const struct plan_node *n = p->nodes; n <= sort; n++) { // a node's inputs precede it
        unsigned *own = &emits[n - p->nodes];

        if (n->n_inputs == 0 || n->kind == NODE_AGGREGATE || n->kind == NODE_CHANGES)
            *own = SORTS_OTHERS;
        else if (n->n_inputs > 1 && !plan_node_has(n, TRAIT_MERGES) && inputs_interleave(p, n))
            *own = SORTS_PAIRS;
        else
            for (int i = 0; i < n->n_inputs; i++)
                *own |= emits[n->inputs[i].node];
        if ((*own & SORTS_PAIRS) && plan_node_sets_time(n))
            *own |= SORTS_RETIMED;
        if ((*own & SORTS_PAIRS) && n->n_inputs == 1 && !plan_node_has(n, TRAIT_SAME_CHANGE) &&
            !plan_node_has(n, TRAIT_SAME_VALUE))
            *own |= SORTS_COPIES;
    }

    unsigned kinds = emits[sort - p->nodes];

    heap_free(emits);
    return kinds;
}

// --- a topic that is joined with itself ---

struct key_partitions {
    struct {
        uint64_t key; // its hash; 0 in an unused slot
        int64_t time;
        int32_t partition;
    } slots[KEYS_KEPT];
};

static enum search_step step_to_sort(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)p, (void)arg;
    if (plan_node_sorts(edge.to))
        return SEARCH_FOUND;
    return edge.to->kind == NODE_AGGREGATE ? SEARCH_SKIP : SEARCH_CONTINUE;
}

static bool follows_a_source(const struct plan *p, const struct plan_node *join)
{
    return driver_of(p, &p->nodes[join->inputs[0].node])->n_inputs == 0;
}

struct key_partitions *pair_order_watch(const struct plan *p, const struct plan_node *join)
{
    if (inputs_interleave(p, join) || !follows_a_source(p, join) ||
        plan_search_downstream(p, join, step_to_sort, NULL) == NULL)
        return NULL;
    return heap_zalloc(sizeof(struct key_partitions));
}

void pair_order_note(struct key_partitions *seen, struct operator *join, const struct event *ev,
                     int64_t span_ms)
{
    struct buf key = BUF_EMPTY;
    uint64_t hash = value_key_bytes(&ev->key, &key, NULL) == 0 ? bytes_hash(buf_bytes(&key), 0) : 0;
    size_t i = hash % KEYS_KEPT;

    buf_deinit(&key);
    if (hash != 0 && seen->slots[i].key == hash && seen->slots[i].partition != ev->partition &&
        ev->time <= add_saturated(seen->slots[i].time, span_ms) &&
        seen->slots[i].time <= add_saturated(ev->time, span_ms))
        run_reordered(join,
                      "one key arrives in partitions %d and %d, so :sort() leaves its pairs of one "
                      "event time in the order of arrival. Put :sort() before the join (law 2)",
                      (int)seen->slots[i].partition, (int)ev->partition);
    seen->slots[i].key = hash;
    seen->slots[i].time = ev->time;
    seen->slots[i].partition = ev->partition;
}
