// SPDX-License-Identifier: Apache-2.0
//
// Expiry of committed offsets, as in Kafka (offsets.retention.minutes):
//
//   an offset of                 expires
//   a group without members      when the group has been empty for the retention time
//   a group that only commits    when the commit is older than the retention time
//   an active consumer group     likewise, but only if no member subscribes to the topic
//
// An offset without a topic id was committed by an older leat, which never expired offsets. Its age
// counts from server startup, so that an upgrade does not delete an idle group's offsets.
//
// An empty group is deleted with its last offset. Otherwise programs that generate a group id for
// each run would accumulate groups without bound.
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/broker/groups/consumer_group.h"
#include "runtime/broker/core.h"
#include "runtime/broker/groups/groups.h"
#include "runtime/wire/messages.h"

static void add_names(struct group_topics *s, const struct bytes *names, int32_t n)
{
    for (int32_t i = 0; i < n; i++)
        hashmap_put(&s->names, names[i], s);
}

// Adds the topics of a classic member's subscription. Returns false if it cannot be decoded.
static bool add_subscription(struct group_topics *s, struct bytes subscription)
{
    struct consumer_protocol_subscription decoded;
    struct arena a;

    if (subscription.n < 2)
        return false;
    arena_init(&a);
    subscription = bytes_of(subscription.p + 2, subscription.n - 2); // skips the int16 version
    int rc = wire_decode_front(&wire_consumer_protocol_subscription, 0, &subscription, &a, &decoded,
                               NULL);
    if (rc == 0)
        add_names(s, decoded.topics.items, decoded.topics.n);
    arena_deinit(&a);
    return rc == 0;
}

static void collect(struct group_topics *s)
{
    const struct consumer_group *c = s->entry->consumer;
    const struct group *g = &s->entry->group;

    s->collected = true;
    hashmap_init(&s->names, s->entry->offsets.seed);
    if (c != NULL) {
        for (int i = 0; i < c->n_patterns; i++)
            add_names(s, c->patterns[i].topics.items, c->patterns[i].topics.n);
        for (int i = 0; i < c->n_members; i++)
            add_names(s, c->members[i]->topics.items, c->members[i]->topics.n);
        return;
    }
    s->unknown = !bytes_eq_str(g->protocol_type, "consumer");
    for (struct link *l = g->members.next; !s->unknown && l != &g->members; l = l->next) {
        const struct group_member *m = container_of(l, struct group_member, link);
        const struct group_protocol *p = group_member_protocol(m, g->protocol);

        s->unknown = p == NULL || !add_subscription(s, p->metadata);
    }
}

bool group_topics_has(struct group_topics *s, struct bytes topic)
{
    if (!s->collected)
        collect(s);
    return s->unknown || hashmap_get(&s->names, topic) != NULL;
}

void group_topics_deinit(struct group_topics *s)
{
    hashmap_deinit(&s->names);
}

static bool is_in_use(struct group_topics *subscribed, const struct committed *c)
{
    enum group_state state = subscribed->entry->group.state;

    return group_entry_has_members(subscribed->entry) &&
           (state == GROUP_PREPARING || state == GROUP_COMPLETING ||
            group_topics_has(subscribed, c->topic));
}

static bool is_old(const struct group_entry *entry, const struct committed *c, int64_t now,
                   int64_t keep_ms)
{
    const struct group *g = &entry->group;
    bool had_members = entry->consumer != NULL || g->protocol_type.n > 0;
    int64_t since = c->commit_ms;

    if (had_members && g->empty_since_ms > since)
        since = g->empty_since_ms;
    if (uuid_is_zero(c->topic_id) && entry->groups->opened_ms > since)
        since = entry->groups->opened_ms;
    return c->expire_ms >= 0 ? now >= c->expire_ms : keep_ms >= 0 && now - since >= keep_ms;
}

// Returns whether a new commit of this offset may be in flight. Expiring the offset would erase it.
static bool is_being_committed(const struct group_entry *entry, const struct committed *c)
{
    return entry->n_committing > 0 ||
           pending_has(&entry->groups->pending, entry->group.id, c->topic, c->partition);
}

static size_t expire_group(struct group_entry *entry, int64_t now)
{
    struct groups *gs = entry->groups;
    struct group_topics subscribed = {.entry = entry};
    struct journal_batch b;
    struct err e;
    struct clock_jump *jump = &gs->broker->slots.jump;
    int64_t keep_ms = gs->broker->config.offsets_retention_ms;
    int64_t expiry_ms = clock_jump_expiry_time(jump, now);
    size_t n, gone = 0;

    struct committed **all = committed_all(entry, &n);
    for (size_t i = 0; i < n; i++) {
        if (!is_old(entry, all[i], now, keep_ms) || is_in_use(&subscribed, all[i]) ||
            is_being_committed(entry, all[i]))
            continue;
        if (is_old(entry, all[i], expiry_ms, keep_ms))
            all[gone++] = all[i];
        else
            clock_jump_note_held(jump, HELD_OFFSETS);
    }
    group_topics_deinit(&subscribed);
    journal_batch_init(&b, now);
    for (size_t i = 0; i < gone; i++)
        group_records_add_offset_gone(&b, entry->group.id, all[i]);
    if (gone > 0 && groups_write(gs, entry->group.id, &b, &e) < 0) {
        warn_server(CODE("operation-failed"), "broker", "cannot delete expired offsets: %s",
                    e.text);
        gone = 0;
    }
    journal_batch_deinit(&b);
    for (size_t i = 0; i < gone; i++)
        committed_forget(entry, all[i]->topic, all[i]->partition);
    heap_free(all);
    return gone;
}

void groups_expire(struct groups *gs)
{
    struct group_entry **all = heap_alloc(gs->by_id.n * sizeof(struct group_entry *));
    int64_t now = clock_wall_ms(gs->broker->config.clock);
    size_t n = 0;
    void *value;

    for (size_t i = 0; hashmap_next(&gs->by_id, &i, NULL, &value);)
        all[n++] = value;
    for (size_t i = 0; i < n; i++)
        if (expire_group(all[i], now) > 0)
            groups_drop_if_unused(all[i]);
    heap_free(all);
    DEBUG_ASSERT(groups_are_valid(gs));
}
