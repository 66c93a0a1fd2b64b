// SPDX-License-Identifier: Apache-2.0
//
// Many groups have the same offset in the same partition, so each step memoizes the lag there.
#include "runtime/server/monitor/group_sampler.h"

#include "runtime/base/array.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"
#include "runtime/broker/describe_topics_groups.h"

enum { SMALL_LAG = 1000 };

struct step {
    struct broker *broker;
    int effort;
    struct hashmap known; // the struct describe_partition of each struct position
    struct arena arena;   // the values of `known`
};

struct position {
    struct uuid topic;
    int64_t partition, offset;
};

static const struct describe_partition *lag_at(struct step *s, const struct describe_offset *o)
{
    struct position at = {o->topic_id, o->partition, o->committed};
    struct describe_partition *p = hashmap_get(&s->known, bytes_of(&at, sizeof at));

    if (p != NULL)
        return p;
    p = arena_alloc(&s->arena, sizeof *p);
    *p = describe_partition(s->broker, o->topic_id, o->partition, o->committed, s->effort);
    // A small lag may be only transaction markers or aborted records, so read them to check.
    if (!(s->effort & DESCRIBE_TIMES) && p->lag > 0 && p->lag <= SMALL_LAG)
        *p = describe_partition(s->broker, o->topic_id, o->partition, o->committed,
                                s->effort | DESCRIBE_TIMES);
    hashmap_put(&s->known, bytes_of(&at, sizeof at), p);
    return p;
}

static struct group_snapshot read_group(struct step *s, const struct described_group *from,
                                        struct arena *a)
{
    struct group_topic_snapshot *r = NULL;
    struct group_snapshot g = {.name = (const char *)arena_copy(a, from->id).p,
                               .members = (int64_t)from->n_members,
                               .topics = arena_alloc(a, (from->n_offsets + 1) * sizeof *r)};

    for (size_t i = 0; i < from->n_offsets; i++) {
        const struct describe_offset *o = &from->offsets[i];
        const struct describe_partition *p = o->committed >= 0 ? lag_at(s, o) : NULL;

        if (p == NULL || p->lag < 0)
            continue;
        if (r == NULL || strcmp(r->topic, o->topic) != 0) {
            r = &g.topics[g.n_topics++];
            *r = (struct group_topic_snapshot){.topic = arena_strdup(a, o->topic), .lag_ms = -1};
        }
        g.lag += p->lag;
        r->lag += p->lag;
        r->removed += p->start > o->committed ? p->start - o->committed : 0;
        if ((s->effort & DESCRIBE_TIMES) && p->lag_ms > r->lag_ms)
            r->lag_ms = p->lag_ms;
    }
    return g;
}

bool group_pass_step(struct group_pass *p, struct broker *b, size_t limit, bool times)
{
    struct step s = {.broker = b, .effort = DESCRIBE_OPEN | (times ? DESCRIBE_TIMES : 0)};
    struct describe_groups *page;
    struct broker_stats stats;

    broker_stats(b, &stats);
    if (stats.groups == 0 || describe_groups_page(b, p->last, limit, &page, NULL) != 0) {
        group_pass_clear(p);
        return true;
    }
    hashmap_init(&s.known, random_entropy_u64());
    for (size_t i = 0; i < page->n; i++) {
        struct bytes id = page->groups[i].id;

        if (bytes_is_utf8(id) && strlen((const char *)id.p) == id.n) // /metrics must be UTF-8
            ARRAY_PUSH(p->groups, p->n, p->cap, read_group(&s, &page->groups[i], &p->arena));
    }
    bool more = page->more;

    if (more)
        p->last = arena_copy(&p->arena, page->groups[page->n - 1].id);
    describe_groups_free(page);
    hashmap_deinit(&s.known);
    arena_deinit(&s.arena);
    return !more;
}

void group_pass_clear(struct group_pass *p)
{
    arena_deinit(&p->arena);
    heap_free(p->groups);
    *p = (struct group_pass){0};
}
