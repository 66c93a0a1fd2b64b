// SPDX-License-Identifier: Apache-2.0
//
// One timer serves all groups: it fires at the earliest deadline of any, and takes those that are
// due from an ordered set.
// Deadlines that moved later meanwhile (heartbeats do that all the time) only make it fire for
// nothing.
//
// Replies of a step are all written before the first is sent, because sending may start the next
// request of a connection, and that may change the group.
#include "runtime/broker/groups/groups.h"

#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/random.h"
#include "runtime/broker/groups/group_reply.h"
#include "runtime/broker/groups/groups_consumer.h"
#include "runtime/broker/core.h"

// --- writing groups down ---
struct group_save {
    struct journal_write write;
    struct groups *groups;
    struct bytes id; // owned
    int32_t generation;
    void *waiter; // a request whose reply waits for this save, or NULL
};

static void group_saved(struct journal_write *w, int16_t error)
{
    struct group_save *s = container_of(w, struct group_save, write);
    struct group_entry *entry = groups_find(s->groups, s->id);
    struct group_effects out = {0};

    if (entry != NULL && entry->consumer != NULL) {
        groups_settle(entry);
    } else if (entry != NULL) {
        group_step_saved(&entry->group, s->generation, error, broker_now(s->groups->broker), &out);
        groups_perform(entry, &out);
    }
    if (s->waiter != NULL)
        group_reply_release(s->waiter, error == KAFKA_OK);
    group_effects_deinit(&out);
    group_bytes_set(&s->id, BYTES_NULL);
    heap_free(s);
}

static int write_batch(struct groups *gs, struct bytes id, int32_t generation, void *waiter,
                       struct journal_batch *b, struct err *e)
{
    struct group_save *s = heap_zalloc(sizeof *s);
    int rc;

    s->groups = gs;
    s->generation = generation;
    s->waiter = waiter;
    s->write.done = group_saved;
    group_bytes_set(&s->id, id);
    rc = journal_write(&gs->journal, id, b, &s->write, e);
    if (rc < 0) {
        group_bytes_set(&s->id, BYTES_NULL);
        heap_free(s);
    }
    return rc;
}

int groups_write(struct groups *gs, struct bytes id, struct journal_batch *b, struct err *e)
{
    return write_batch(gs, id, -1, NULL, b, e);
}

// Returns whether the write has begun.
static bool save(struct group_entry *entry, struct group_effects *out)
{
    const struct group_reply *last = out->n > 0 ? &out->replies[out->n - 1] : NULL;
    void *waiter = last != NULL && last->after_save ? last->waiter : NULL;
    struct groups *gs = entry->groups;
    struct journal_batch b;
    struct err e;
    int rc;

    journal_batch_init(&b, clock_wall_ms(gs->broker->config.clock));
    group_records_add_group(&b, &entry->group);
    rc = write_batch(gs, entry->group.id, entry->group.generation, waiter, &b, &e);
    journal_batch_deinit(&b);
    if (rc == 0)
        return true;
    warn_server(CODE("operation-failed"), "broker", "cannot store a group's state: %s", e.text);
    group_step_saved(&entry->group, entry->group.generation, KAFKA_COORDINATOR_NOT_AVAILABLE,
                     broker_now(gs->broker), out);
    return false;
}

int groups_delete(struct groups *gs, struct group_entry *entry, struct journal_write *w,
                  struct err *e)
{
    ASSERT(group_entry_is_empty(entry) && group_entry_is_saved(entry));
    struct journal_batch b;
    struct committed **all;
    size_t n;
    int rc;

    journal_batch_init(&b, clock_wall_ms(gs->broker->config.clock));
    all = committed_all(entry, &n);
    for (size_t i = 0; i < n; i++)
        group_records_add_offset_gone(&b, entry->group.id, all[i]);
    heap_free(all);
    if (entry->consumer != NULL)
        consumer_records_add_gone(&b, entry->group.id);
    else
        group_records_add_group_gone(&b, entry->group.id);
    rc = w != NULL ? journal_write(&gs->journal, entry->group.id, &b, w, e)
                   : groups_write(gs, entry->group.id, &b, e);
    journal_batch_deinit(&b);
    if (rc == 0)
        groups_remove(gs, entry);
    return rc;
}

bool committed_is_orphan(struct groups *gs, const struct committed *c)
{
    const struct topic *t = metadata_topic(&gs->broker->metadata, c->topic);

    return t == NULL || (!uuid_is_zero(c->topic_id) && !uuid_eq(c->topic_id, t->id));
}

// Forgets offsets of one group whose topic was deleted, in one batch. After a restart, a tombstone
// would also drop a pending offset for the next topic of that name, so none is written for those.
static void forget_offsets(struct group_entry *entry, struct committed **gone, size_t n,
                           bool restarted)
{
    struct groups *gs = entry->groups;
    struct journal_batch b;
    struct err e;

    journal_batch_init(&b, clock_wall_ms(gs->broker->config.clock));
    for (size_t k = 0; k < n; k++) {
        if (!restarted ||
            !pending_has(&gs->pending, entry->group.id, gone[k]->topic, gone[k]->partition))
            group_records_add_offset_gone(&b, entry->group.id, gone[k]);
        committed_forget(entry, gone[k]->topic, gone[k]->partition);
    }
    if (b.n > 0 && groups_write(gs, entry->group.id, &b, &e) < 0)
        warn_server(CODE("operation-failed"), "broker",
                    "cannot remove the committed offsets of a deleted topic: %s", e.text);
    journal_batch_deinit(&b);
}

static void forget_orphans(struct group_entry *entry)
{
    size_t n, n_gone = 0;
    struct committed **all = committed_all(entry, &n);

    for (size_t k = 0; k < n; k++)
        if (committed_is_orphan(entry->groups, all[k]))
            all[n_gone++] = all[k];
    forget_offsets(entry, all, n_gone, true);
    heap_free(all);
}

void groups_topic_deleted(struct groups *gs, struct bytes topic)
{
    size_t n;
    struct committed **all = committed_of_topic(gs, topic, &n);

    for (size_t first = 0, end = 0; first < n; first = end) {
        struct group_entry *entry = committed_group(all[first]);

        while (end < n && committed_group(all[end]) == entry)
            end++;
        forget_offsets(entry, all + first, end - first, false);
    }
    heap_free(all);
    pending_topic_deleted(&gs->pending, &gs->journal, topic);
    DEBUG_ASSERT(groups_are_valid(gs));
}

// --- effects and time ---
static void arm(struct groups *gs, int64_t deadline)
{
    if (deadline >= gs->armed)
        return;
    gs->armed = deadline;
    timer_arm(gs->timer, deadline - broker_now(gs->broker));
}

static bool is_nothing(const struct group_entry *entry)
{
    return group_entry_is_empty(entry) && group_entry_is_saved(entry) && entry->offsets.n == 0;
}

void groups_drop_if_unused(struct group_entry *entry)
{
    struct err e;

    if (is_nothing(entry) && groups_delete(entry->groups, entry, NULL, &e) < 0)
        groups_remove(entry->groups, entry);
}

// Returns the time in a key of groups.timed. Its sign bit is flipped, so that keys sort by time.
static int64_t time_of(const struct ordered_node *timed)
{
    return (int64_t)(load_be64(timed->key.p) ^ (UINT64_C(1) << 63));
}

// Keeps the group in groups.timed while it has a deadline, at that time or an earlier one.
static void watch_clock(struct group_entry *entry)
{
    int64_t deadline = group_entry_deadline(entry);
    struct groups *gs = entry->groups;

    if (deadline != INT64_MAX && !bytes_is_null(entry->timed.key) &&
        time_of(&entry->timed) <= deadline)
        return;
    ordered_set_remove(&gs->timed, &entry->timed);
    if (deadline == INT64_MAX)
        return;
    store_be64(entry->timed_key, (uint64_t)deadline ^ (UINT64_C(1) << 63));
    store_be64(entry->timed_key + 8, (uint64_t)(uintptr_t)entry);
    ordered_set_add(&gs->timed, &entry->timed, bytes_of(entry->timed_key, sizeof entry->timed_key));
    arm(gs, deadline);
}

static void note_emptiness(struct group_entry *entry)
{
    struct group *g = &entry->group;

    if (g->state != GROUP_EMPTY || group_entry_has_members(entry))
        g->empty_since_ms = 0;
    else if (g->empty_since_ms == 0)
        g->empty_since_ms = clock_wall_ms(entry->groups->broker->config.clock);
}

void groups_settle(struct group_entry *entry)
{
    note_emptiness(entry);
    watch_clock(entry);
    groups_drop_if_unused(entry);
}

void groups_perform(struct group_entry *entry, struct group_effects *out)
{
    DEBUG_ASSERT(loop_on_thread(entry->groups->broker->loop) && entry->consumer == NULL);
    struct groups *gs = entry->groups;
    bool is_saving;

    note_emptiness(entry);
    is_saving = out->save && save(entry, out);
    for (size_t i = 0; i < out->n; i++)
        group_reply_write(&entry->group, &out->replies[i]);
    watch_clock(entry);
    if (out->save)
        groups_drop_if_unused(entry);
    else if (is_nothing(entry))
        groups_remove(gs, entry);
    for (size_t i = 0; i < out->n; i++) {
        if (!out->replies[i].after_save)
            group_reply_send(&out->replies[i]);
        else if (!is_saving)
            group_reply_release(out->replies[i].waiter, false);
    }
}

static void tick(struct groups *gs, struct bytes id, int64_t now)
{
    struct group_entry *entry = groups_find(gs, id);
    struct group_effects out = {0};

    if (entry == NULL)
        return; // gone while another group was served
    if (group_entry_deadline(entry) > now) {
        watch_clock(entry);
        return;
    }
    if (entry->consumer != NULL) {
        consumer_step_tick(entry->consumer, now);
        groups_consumer_perform(entry);
        return;
    }
    group_step_tick(&entry->group, now, &out);
    groups_perform(entry, &out);
    group_effects_deinit(&out);
}

static void on_timer(void *arg)
{
    struct groups *gs = arg;
    int64_t now = broker_now(gs->broker);
    struct ordered_node *first;
    struct bytes *due = NULL;
    size_t n = 0, cap = 0;

    gs->armed = INT64_MAX;
    while ((first = ordered_set_after(&gs->timed, BYTES_NULL)) != NULL && time_of(first) <= now) {
        ARRAY_PUSH(due, n, cap, BYTES_NULL);
        group_bytes_set(&due[n - 1], container_of(first, struct group_entry, timed)->group.id);
        ordered_set_remove(&gs->timed, first);
    }
    if (first != NULL)
        arm(gs, time_of(first));
    for (size_t i = 0; i < n; i++) {
        tick(gs, due[i], now);
        group_bytes_set(&due[i], BYTES_NULL);
    }
    heap_free(due);
}

// --- life ---
static void end_replay(struct groups *gs)
{
    struct consumer_env w = groups_env(gs, NULL);
    void *value;

    for (size_t i = 0; hashmap_next(&gs->by_id, &i, NULL, &value);) {
        struct group_entry *entry = value;
        struct link *members = &entry->group.members;

        for (struct link *l = members->next; l != members; l = l->next) {
            struct group_member *m = container_of(l, struct group_member, link);
            m->deadline = w.now + m->session_ms;
        }
        consumer_records_replayed(&entry->consumer, &entry->group, &w);
        forget_orphans(entry); // a crash may have come right after a topic's deletion
    }
}

// Replaying tombstones leaves groups with nothing in them.
static void remove_nothings(struct groups *gs)
{
    struct group_entry **gone = heap_alloc(gs->by_id.n * sizeof(struct group_entry *));
    size_t n = 0;
    void *value;

    for (size_t i = 0; hashmap_next(&gs->by_id, &i, NULL, &value);)
        if (is_nothing(value))
            gone[n++] = value;
    for (size_t i = 0; i < n; i++) {
        if (gone[i]->consumer != NULL || gone[i]->group.generation > 0) // it still has records
            groups_drop_if_unused(gone[i]);
        else
            groups_remove(gs, gone[i]);
    }
    heap_free(gone);
}

void groups_configure(struct groups *gs)
{
    const struct broker *b = gs->broker;

    gs->config = (struct group_config){.initial_delay_ms = b->config.initial_rebalance_delay_ms,
                                       .session_ms_min = b->config.session_ms_min,
                                       .session_ms_max = b->config.session_ms_max,
                                       .members_max = GROUP_MEMBERS_MAX};
}

void groups_prepare(struct groups *gs, struct broker *b)
{
    gs->broker = b;
    groups_configure(gs);
    gs->armed = INT64_MAX;
    gs->opened_ms = clock_wall_ms(b->config.clock);
    hashmap_init(&gs->by_id, random_entropy_u64());
    hashmap_init(&gs->by_topic, random_entropy_u64());
    gs->timer = timer_new(b->loop, on_timer, gs);
    pending_init(&gs->pending);
}

void groups_start(struct groups *gs)
{
    void *value;

    groups_configure(gs); // the settings may have changed during the replay
    end_replay(gs);
    remove_nothings(gs);
    for (size_t i = 0; hashmap_next(&gs->by_id, &i, NULL, &value);)
        watch_clock(value);
    DEBUG_ASSERT(groups_are_valid(gs));
}

void groups_release(struct groups *gs)
{
    DEBUG_ASSERT(groups_are_valid(gs));
    void *value;

    journal_close(&gs->journal);
    for (size_t i = 0; hashmap_next(&gs->by_id, &i, NULL, &value);) {
        struct group_entry *entry = value;
        struct group *g = &entry->group;
        for (struct link *l = g->members.next; l != &g->members; l = l->next) {
            struct group_member *m = container_of(l, struct group_member, link);
            group_reply_drop(m->join);
            group_reply_drop(m->sync);
            m->join = m->sync = NULL;
        }
    }
}

void groups_close(struct groups *gs)
{
    void *value;

    if (gs->broker == NULL)
        return;
    journal_close(&gs->journal);
    for (size_t i = 0; hashmap_next(&gs->by_id, &i, NULL, &value);)
        group_entry_free(value);
    hashmap_deinit(&gs->by_id);
    hashmap_deinit(&gs->by_topic);
    pending_deinit(&gs->pending);
    topic_list_deinit(&gs->topics);
    timer_free(gs->timer);
}
