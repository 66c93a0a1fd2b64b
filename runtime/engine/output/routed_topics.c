// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/output/routed_topics.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/engine/run/run.h"
#include "runtime/plan/sinks/topic_pattern.h"

struct pattern {
    const char *text;
    int kinds; // bits of enum output_kind
};

struct known_topic {
    int dest;
    char name[];
};

struct routed_topics {
    struct pattern *patterns;
    size_t n_patterns, patterns_cap;
    struct hashmap known; // a struct known_topic for each dest, by name
    int n_kept;           // the dests that survive an abort
    int n_unused;         // the last of those, which a request added and no step has used yet
    int *unsaved;         // the dests that the open step has counted
    size_t n_unsaved, unsaved_cap;
    bool restored, requested;
    bool is_unlimited; // after routed_topics_lift_limit
};

// --- destinations ---

// Returns the kinds of all patterns that match, or -1 if none does.
static int kinds_of(const struct routed_topics *t, const char *topic)
{
    int kinds = -1;

    for (size_t i = 0; i < t->n_patterns; i++)
        if (topic_pattern_matches(t->patterns[i].text, topic))
            kinds = (kinds < 0 ? 0 : kinds) | t->patterns[i].kinds;
    return kinds;
}

static const char *remember(struct routed_topics *t, const char *topic, int dest)
{
    size_t size = strlen(topic) + 1;
    struct known_topic *known = heap_alloc(sizeof *known + size);

    known->dest = dest;
    memcpy(known->name, topic, size);
    (void)hashmap_put(&t->known, bytes_str(topic), known);
    return known->name;
}

static void drop_dests_from(struct outputs *o, int first)
{
    while (o->n_dests > first) {
        struct output_dest *d = &o->dests[--o->n_dests];

        heap_free(d->slots);
        heap_free(hashmap_remove(&o->routed->known, bytes_str(d->topic)));
    }
}

int routed_topics_dest(struct outputs *o, const char *topic)
{
    if (o->routed == NULL)
        return outputs_dest(o, topic);

    const struct known_topic *known = hashmap_get(&o->routed->known, bytes_str(topic));
    if (known != NULL)
        return known->dest;

    int kinds = kinds_of(o->routed, topic);
    return kinds < 0 ? -1 : outputs_add_dest(o, remember(o->routed, topic, o->n_dests), kinds);
}

int routed_topics_kinds(const struct outputs *o, const char *topic)
{
    int dest = outputs_dest(o, topic);

    if (dest >= 0)
        return o->dests[dest].kinds;
    return o->routed != NULL ? kinds_of(o->routed, topic) : -1;
}

void routed_topics_init(struct outputs *o, const struct plan *p, const int *kinds)
{
    struct routed_topics t = {.n_kept = o->n_dests};

    for (int i = 0; i < p->n_nodes; i++) {
        if (p->nodes[i].kind != NODE_TO || !p->nodes[i].to.has_route)
            continue;
        struct pattern pattern = {p->nodes[i].to.topic, kinds[i]};
        ARRAY_PUSH(t.patterns, t.n_patterns, t.patterns_cap, pattern);
    }
    if (t.n_patterns == 0)
        return;
    hashmap_init(&t.known, random_entropy_u64());
    for (int i = 0; i < o->n_dests; i++) {
        int more = kinds_of(&t, o->dests[i].topic);

        o->dests[i].kinds |= more < 0 ? 0 : more;
        (void)remember(&t, o->dests[i].topic, i);
    }
    o->routed = heap_alloc(sizeof *o->routed);
    *o->routed = t;
}

void routed_topics_deinit(struct outputs *o)
{
    if (o->routed == NULL)
        return;
    drop_dests_from(o, 0);
    hashmap_deinit(&o->routed->known);
    heap_free(o->routed->patterns);
    heap_free(o->routed->unsaved);
    heap_free(o->routed);
    o->routed = NULL;
}

// --- routing a record ---

// The state before a record was the first for its topic.
struct first_record {
    struct outputs *outputs;
    int dest, n_dests;
    size_t n_unsaved;
};

static void undo_first_record(void *arg)
{
    const struct first_record *before = arg;
    struct outputs *o = before->outputs;

    o->dests[before->dest].counted = false;
    o->routed->n_unsaved = before->n_unsaved;
    drop_dests_from(o, before->n_dests);
}

// Counts the topics that were opened for the pattern. A route that depends on the clock can choose
// another topic each time that its step is repeated, and so open topics that are never counted.
static int64_t count_open(const struct outputs *o, const char *pattern)
{
    int64_t n = 0;

    for (int i = o->n_fixed; i < o->routed->n_kept; i++)
        n += topic_pattern_matches(pattern, o->dests[i].topic);
    return n;
}

static int count_topic(struct run *r, const struct plan_node *to, int dest, struct err *e)
{
    struct outputs *o = &r->out;
    struct routed_topics *t = o->routed;
    const char *topic = o->dests[dest].topic;
    int64_t limit = to->to.max_topics > 0 ? to->to.max_topics : ROUTE_TOPICS_DEFAULT;
    int64_t n = 0;
    int rc = r->store->ops->number_get(r->store, NUMBER(ROUTED, topic), &n, e);

    if (rc != 0)
        return rc < 0 ? rc : 0;
    rc = run_number_get(r, NUMBER(ROUTED, to->to.topic), &n, e);
    if (rc < 0)
        return rc;
    if (n >= limit || (dest >= t->n_kept && count_open(o, to->to.topic) >= 2 * limit))
        return err_set(e, LEAT_EBUDGET,
                       "topic %s would exceed max_topics = %lld for %s: check the route, or raise "
                       "max_topics and retry the record",
                       topic, (long long)limit, to->to.topic);
    ARRAY_PUSH(t->unsaved, t->n_unsaved, t->unsaved_cap, dest);
    return run_number_put(r, NUMBER(ROUTED, to->to.topic), n + 1, e);
}

// Tests whether two names differ only in '.' and '_', which Kafka does not allow.
static bool names_collide(const char *a, const char *b)
{
    for (; *a != 0 && *b != 0; a++, b++)
        if ((*a == '.' ? '_' : *a) != (*b == '.' ? '_' : *b))
            return false;
    return *a == *b;
}

// Checks a proposed topic against the publisher's, and against those that it may not have yet.
static int check_new_name(const struct outputs *o, int dest, struct err *e)
{
    const char *topic = o->dests[dest].topic;
    struct publisher *p = o->limits;

    // The switch lets tests see a collision with a topic that appears after this check.
    for (int i = 0; i < dest && !fail_switch("route_misses_collision"); i++)
        if (names_collide(topic, o->dests[i].topic))
            return err_set(e, LEAT_EINVAL, "the topic name %s collides with the topic %s", topic,
                           o->dests[i].topic);
    return p != NULL && p->ops->check_name != NULL ? p->ops->check_name(p, topic, e) : 0;
}

int run_route(struct run *r, const struct plan_node *to, const char *topic, struct err *e)
{
    struct outputs *o = &r->out;
    int n_dests = o->n_dests;
    int dest = routed_topics_dest(o, topic);

    ASSERT(to->to.has_route && dest >= 0);
    r->dest_of[to - r->plan->nodes] = dest;
    if (o->dests[dest].counted || o->routed->is_unlimited)
        return 0;

    struct first_record *before = arena_alloc(r->arena, sizeof *before);
    *before = (struct first_record){o, dest, n_dests, o->routed->n_unsaved};
    run_undo_call(r, undo_first_record, before);
    o->dests[dest].counted = true;
    if (dest == n_dests && check_new_name(o, dest, e) != 0)
        return err_wrap(e, e->code = LEAT_ETYPE, "the route for %s", to->to.topic);
    return count_topic(r, to, dest, e);
}

void routed_topics_lift_limit(struct outputs *o)
{
    if (o->routed == NULL || fail_switch("listing_counts_pending_topics")) // negative control
        return;
    o->routed->is_unlimited = true;
    o->routed->n_kept = o->n_dests;
}

void routed_topics_drop_uncounted(struct outputs *o)
{
    if (o->routed != NULL && o->routed->is_unlimited)
        drop_dests_from(o, o->routed->n_kept);
}

// --- steps ---

bool routed_topics_request(struct outputs *o)
{
    struct routed_topics *t = o->routed;

    for (size_t i = 0; t != NULL && i < o->n; i++)
        if (o->dests[o->rows[i].dest].slots == NULL) {
            t->n_unused = o->n_dests - t->n_kept;
            t->n_kept = o->n_dests;
            t->requested = true;
            return true;
        }
    return false;
}

bool routed_topics_take_request(struct outputs *o)
{
    if (o->routed == NULL || !o->routed->requested)
        return false;
    o->routed->requested = false;
    return true;
}

bool routed_topics_withdraw(struct outputs *o, int dest, struct publisher *p)
{
    struct routed_topics *t = o->routed;

    if (t == NULL || dest >= t->n_kept || dest < t->n_kept - t->n_unused ||
        p->ops->check_name == NULL ||
        p->ops->check_name(p, o->dests[dest].topic, &(struct err){0}) == 0)
        return false;
    drop_dests_from(o, dest);
    t->n_unused -= t->n_kept - dest;
    t->n_kept = dest;
    return true;
}

int routed_topics_write(struct outputs *o, struct store *s, struct err *e)
{
    const struct routed_topics *t = o->routed;
    int rc = 0;

    for (size_t i = 0; t != NULL && i < t->n_unsaved && rc == 0; i++)
        rc = s->ops->number_put(s, NUMBER(ROUTED, o->dests[t->unsaved[i]].topic), 1, e);
    return rc;
}

void routed_topics_end_step(struct outputs *o, bool committed)
{
    struct routed_topics *t = o->routed;

    if (t == NULL)
        return;
    t->n_unsaved = 0;
    if (committed) {
        t->n_unused = 0;
        t->n_kept = o->n_dests;
        return;
    }
    drop_dests_from(o, t->n_kept);
    for (int i = 0; i < o->n_dests; i++) // a sealed step may have failed too
        o->dests[i].counted = false;
}

// --- startup ---

struct restoring {
    struct outputs *outputs;
    struct publisher *publisher;
    int64_t producer_id;
};

// Adds a topic that has records of this job. A job database from a backup may not know the topic.
static void restore_if_published(void *arg, const char *topic, struct publisher_topic is)
{
    const struct restoring *x = arg;

    if (outputs_dest(x->outputs, topic) >= 0 || kinds_of(x->outputs->routed, topic) < 0)
        return;
    for (int32_t i = 0; i < is.n_partitions; i++) {
        struct publisher_mark none = {.topic = topic, .id = is.id, .partition = i};

        if (x->publisher->ops->count(x->publisher, x->producer_id, &none) > 0) {
            (void)routed_topics_dest(x->outputs, topic);
            return;
        }
    }
}

void routed_topics_restore(struct outputs *o, struct store *s, struct publisher *p)
{
    size_t n = 0;

    // Negative control: a job whose database is older than a computed topic does not notice.
    if (o->routed == NULL || fail_switch("route_forget_topics"))
        return;

    struct publisher_mark *marks = s->ops->outbox_marks(s, &n);
    for (size_t i = 0; i < n; i++)
        (void)routed_topics_dest(o, marks[i].topic);
    heap_free(marks);
    if (!o->routed->restored && p->ops->list != NULL)
        p->ops->list(p, restore_if_published, &(struct restoring){o, p, s->producer_id});
    o->routed->restored = true;
    if (o->routed->n_kept != o->n_dests) // topics with records must never be withdrawn
        o->routed->n_unused = 0;
    o->routed->n_kept = o->n_dests;
}
