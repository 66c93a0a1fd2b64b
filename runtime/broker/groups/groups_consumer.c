// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/groups/groups_consumer.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/broker/session.h"

struct held_response {
    struct consumer_held held;
    struct request *request;
    void *response;
    int16_t *error;
};

// Updates the cached topic list. The version is read before the topics, so a topic that a job
// creates concurrently is picked up next time.
static void refresh_topics(struct groups *gs)
{
    int64_t version = atomic_load(&gs->broker->metadata.n_topic_changes) + 1;
    size_t n;

    if (gs->topics.version == version)
        return;
    struct topic **all = metadata_topics(&gs->broker->metadata, &n);
    topic_list_deinit(&gs->topics);
    topic_list_init(&gs->topics, version, n);
    for (size_t i = 0; i < n; i++)
        topic_list_add(&gs->topics, bytes_str(all[i]->name), all[i]->id, all[i]->n_partitions);
    heap_free(all);
}

struct consumer_env groups_env(struct groups *gs, struct arena *a)
{
    const struct broker_config *c = &gs->broker->config;
    int32_t longest_ms = c->consumer_session_ms / 3; // lets a member miss two heartbeats

    refresh_topics(gs);
    return (struct consumer_env){.topics = &gs->topics,
                                 .now = broker_now(gs->broker),
                                 .session_ms = c->consumer_session_ms,
                                 .heartbeat_ms = c->consumer_heartbeat_ms < longest_ms
                                                     ? c->consumer_heartbeat_ms
                                                     : longest_ms,
                                 .members_max = gs->config.members_max,
                                 .arena = a};
}

// --- saving ---
static void send_all(struct link *ready, int16_t error)
{
    struct link *l;

    while ((l = list_pop(ready)) != NULL) {
        struct held_response *h = container_of(l, struct held_response, held.link);

        // A failed heartbeat must not reveal an epoch or partitions that are not on disk.
        if (error != KAFKA_OK && h->request->q.key == WIRE_CONSUMER_GROUP_HEARTBEAT)
            wire_defaults(&wire_consumer_group_heartbeat_response, h->response);
        if (error != KAFKA_OK)
            *h->error = error;
        request_reply(h->request, h->response);
    }
}

static void save_failed(struct group_entry *entry)
{
    struct link ready;

    consumer_step_saved(entry->consumer, false, broker_now(entry->groups->broker), &ready);
    groups_settle(entry);
    send_all(&ready, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

// Handles the end of a write of the group's state. The group cannot have been freed meanwhile,
// since one with unsaved changes is neither deleted nor converted to the classic protocol.
static void save_ended(struct journal_write *w, int16_t error)
{
    struct group_entry *entry = container_of(w, struct group_entry, consumer_save);
    struct link ready;

    if (error != KAFKA_OK || failpoint("group_after_save") < 0) {
        save_failed(entry);
        return;
    }
    consumer_step_saved(entry->consumer, true, broker_now(entry->groups->broker), &ready);
    groups_consumer_perform(entry);
    send_all(&ready, KAFKA_OK);
}

static bool save(struct group_entry *entry)
{
    struct groups *gs = entry->groups;
    struct journal_batch b;
    struct err e;

    if (failpoint("group_before_save") < 0)
        return false;
    journal_batch_init(&b, clock_wall_ms(gs->broker->config.clock));
    consumer_records_add(&b, entry->group.id, entry->consumer);
    entry->consumer_save.done = save_ended;
    int rc = journal_write(&gs->journal, entry->group.id, &b, &entry->consumer_save, &e);
    journal_batch_deinit(&b);
    if (rc < 0 && rc != LEAT_ENOSPC && rc != LEAT_ESTOPPED) // these errors are logged elsewhere
        warn_server(CODE("operation-failed"), "broker", "cannot store a group's state: %s", e.text);
    return rc == 0;
}

void groups_consumer_perform(struct group_entry *entry)
{
    struct consumer_group *g = entry->consumer;

    if (g->too_large)
        warn_server(
            CODE("limit-reached"), "broker",
            "group %.*s subscribes to more than %d partitions: some topics are not assigned",
            BYTES_FMT(entry->group.id), CONSUMER_PARTITIONS_MAX);
    g->too_large = false;
    if (consumer_step_save(g) && !save(entry))
        save_failed(entry);
    else
        groups_settle(entry);
}

void groups_reply_when_saved(struct group_entry *entry, struct request *r, void *response,
                             int16_t *error)
{
    struct held_response *h = arena_alloc(&r->arena, sizeof *h);

    *h = (struct held_response){.request = r, .response = response, .error = error};
    bool is_held = consumer_group_hold(entry->consumer, &h->held);
    groups_consumer_perform(entry);
    if (!is_held)
        request_reply(r, response);
}

bool groups_consumer_end(struct group_entry *entry)
{
    struct groups *gs = entry->groups;
    struct journal_batch b;

    ASSERT(entry->consumer->n_members == 0);
    if (!group_entry_is_saved(entry))
        return false;
    journal_batch_init(&b, clock_wall_ms(gs->broker->config.clock));
    consumer_records_add_gone(&b, entry->group.id);
    journal_write_unheard(&gs->journal, entry->group.id, &b);
    journal_batch_deinit(&b);
    consumer_group_free(entry->consumer);
    entry->consumer = NULL;
    // Set a protocol type, so that offsets expire by how long the group is empty, not by commit
    // age.
    group_bytes_set(&entry->group.protocol_type, BYTES_LIT("consumer"));
    return true;
}

int groups_replay_consumer(struct groups *gs, const struct batch_record *r, struct arena *a,
                           struct err *e)
{
    struct consumer_record record;
    int rc = consumer_record_read(r, a, &record, e);

    if (rc < 0)
        return rc;
    struct group_entry *entry = groups_ensure(gs, record.group);
    consumer_record_apply(&entry->consumer, &record);
    entry->group.empty_since_ms = group_entry_has_members(entry) ? 0 : r->timestamp;
    return 0;
}
