// SPDX-License-Identifier: Apache-2.0
//
// ConsumerGroupHeartbeat and ConsumerGroupDescribe: the consumer group protocol of KIP-848.
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/groups/groups_consumer.h"

#define OWN_IDS_SINCE 1 // first version in which members generate their own ids (KIP-1082)

// --- ConsumerGroupHeartbeat ---
static struct consumer_heartbeat heartbeat_of(struct request *r)
{
    struct consumer_heartbeat h = {.q = *(const struct consumer_group_heartbeat_request *)r->body,
                                   .client_id = r->q.client_id,
                                   .client_host = bytes_str(r->session->peer_host)};
    char id[UUID_BASE64_SIZE];

    if (r->q.version < OWN_IDS_SINCE && h.q.member_epoch == EPOCH_JOIN && h.q.member_id.n == 0) {
        uuid_base64(uuid_random(), id);
        h.q.member_id = arena_copy(&r->arena, bytes_str(id));
    }
    return h;
}

// Applies the heartbeat to its consumer group. Returns the group's entry, or NULL on error.
static struct group_entry *step(struct request *r, const struct consumer_heartbeat *h,
                                struct consumer_group_heartbeat_response *res)
{
    struct groups *gs = &r->broker->groups;
    struct group_entry *entry = groups_find(gs, h->q.group_id);
    struct consumer_env w = groups_env(gs, &r->arena);

    w.visible = permission_visible_topics(r);
    if (entry != NULL && entry->consumer != NULL) {
        consumer_step_heartbeat(entry->consumer, h, &w, res);
        return entry;
    }
    // The sender may have timed out as the group's last member, which deleted the group.
    // UNKNOWN_MEMBER_ID makes the client rejoin, whereas GROUP_ID_NOT_FOUND would make it give up.
    if (h->q.member_epoch != EPOCH_JOIN)
        res->error_code = KAFKA_UNKNOWN_MEMBER_ID;
    else if (entry == NULL && groups_are_full(gs))
        res->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (res->error_code != KAFKA_OK)
        return NULL;
    entry = groups_ensure(gs, h->q.group_id);
    entry->consumer = consumer_step_convert(&entry->group, h, &w, res);
    if (entry->consumer != NULL)
        return entry;
    groups_perform(entry, &(struct group_effects){0}); // deletes the group if it is unused
    return NULL;
}

static bool may_subscribe(struct request *r, struct consumer_group_heartbeat_response *res)
{
    const struct consumer_group_heartbeat_request *q = r->body;

    for (int32_t i = 0; i < q->subscribed_topic_names.n && res->error_code == KAFKA_OK; i++)
        res->error_code = permission_check(r, ACL_TOPIC, q->subscribed_topic_names.items[i]);
    if (res->error_code != KAFKA_OK)
        res->error_message = permission_message(r);
    return res->error_code == KAFKA_OK;
}

void api_consumer_group_heartbeat(struct request *r)
{
    struct consumer_group_heartbeat_response *res =
        WIRE_NEW(&r->arena, consumer_group_heartbeat_response, 1);
    struct consumer_heartbeat h = heartbeat_of(r);
    struct group_entry *entry =
        may_subscribe(r, res) && consumer_heartbeat_check(&h.q, res) ? step(r, &h, res) : NULL;

    if (entry != NULL)
        groups_reply_when_saved(entry, r, res, &res->error_code);
    else
        request_reply(r, res);
}

// --- ConsumerGroupDescribe ---
// Converts an assignment for the response, omitting partitions of deleted topics.
static void describe_assignment(const struct assignment *a, const struct consumer_env *w,
                                struct consumer_group_describe_response_assignment *out)
{
    int32_t n = 0;

    ASSIGNMENT_TO_WIRE(a, w->arena, out->topic_partitions);
    for (int32_t i = 0; i < out->topic_partitions.n; i++) {
        struct consumer_group_describe_response_topic t = out->topic_partitions.items[i];
        const struct listed_topic *listed = topic_list_by_id(w->topics, t.topic_id);

        if (listed == NULL)
            continue;
        t.topic_name = listed->name;
        out->topic_partitions.items[n++] = t;
    }
    out->topic_partitions.n = n;
}

static void describe_member(const struct consumer *m, const struct consumer_env *w,
                            struct consumer_group_describe_response_member *out)
{
    out->member_id = m->id;
    out->instance_id = m->instance;
    out->rack_id = m->rack;
    out->member_epoch = m->epoch;
    out->client_id = m->client_id;
    out->client_host = m->client_host;
    out->subscribed_topic_names.n = m->topics.n;
    out->subscribed_topic_names.items = m->topics.items;
    out->subscribed_topic_regex = m->pattern.n > 0 ? m->pattern : bytes_str("");
    out->member_type = consumer_is_classic(m) ? 0 : 1;
    describe_assignment(&m->assigned, w, &out->assignment);
    describe_assignment(&m->target, w, &out->target_assignment);
}

static void describe_group(const struct consumer_group *g, const struct consumer_env *w,
                           struct consumer_group_describe_response_group *out)
{
    out->group_state = bytes_str(consumer_group_state_name(g));
    out->group_epoch = g->epoch;
    out->assignment_epoch = g->target_epoch;
    out->assignor_name = bytes_str(consumer_group_assignor(g)->name);
    out->members.n = g->n_members;
    out->members.items =
        WIRE_NEW(w->arena, consumer_group_describe_response_member, (size_t)g->n_members);
    for (int i = 0; i < g->n_members; i++)
        describe_member(g->members[i], w, &out->members.items[i]);
}

static bool may_see_assignment(struct request *r,
                               const struct consumer_group_describe_response_assignment *a)
{
    for (int32_t i = 0; i < a->topic_partitions.n; i++)
        if (permission_check(r, ACL_TOPIC, a->topic_partitions.items[i].topic_name) != KAFKA_OK)
            return false;
    return true;
}

// Returns whether the principal may describe every topic that the description of a group names.
static bool may_see_topics(struct request *r,
                           const struct consumer_group_describe_response_group *g)
{
    for (int32_t i = 0; i < g->members.n; i++) {
        const struct consumer_group_describe_response_member *m = &g->members.items[i];

        for (int32_t k = 0; k < m->subscribed_topic_names.n; k++)
            if (permission_check(r, ACL_TOPIC, m->subscribed_topic_names.items[k]) != KAFKA_OK)
                return false;
        if (!may_see_assignment(r, &m->assignment) || !may_see_assignment(r, &m->target_assignment))
            return false;
    }
    return true;
}

// Describes each group only once, so that duplicate ids cannot inflate the response.
void api_consumer_group_describe(struct request *r)
{
    const struct consumer_group_describe_request *q = r->body;
    struct consumer_group_describe_response *res =
        WIRE_NEW(&r->arena, consumer_group_describe_response, 1);
    struct groups *gs = &r->broker->groups;
    struct consumer_env w = groups_env(gs, &r->arena);
    struct hashmap seen;

    hashmap_init(&seen, gs->by_id.seed);
    res->groups.items =
        WIRE_NEW(&r->arena, consumer_group_describe_response_group, (size_t)q->group_ids.n);
    for (int32_t i = 0; i < q->group_ids.n; i++) {
        struct bytes id = q->group_ids.items[i];
        int16_t refusal = permission_check(r, ACL_GROUP, id);
        struct group_entry *entry = refusal == KAFKA_OK ? groups_find(gs, id) : NULL;
        struct consumer_group_describe_response_group *out;

        if (entry != NULL && hashmap_put(&seen, id, entry) != NULL)
            continue;
        out = &res->groups.items[res->groups.n++];
        out->group_id = id;
        if (refusal != KAFKA_OK) {
            out->error_code = refusal;
            out->error_message = permission_message(r);
            continue;
        }
        if (entry == NULL || entry->consumer == NULL) { // clients fall back to DescribeGroups
            out->error_code = id.n > 0 ? KAFKA_GROUP_ID_NOT_FOUND : KAFKA_INVALID_GROUP_ID;
            out->error_message = bytes_str("no such group of the consumer protocol");
            continue;
        }
        describe_group(entry->consumer, &w, out);
        if (permissions_apply(r) && !may_see_topics(r, out)) {
            wire_defaults(&wire_consumer_group_describe_response_group, out);
            out->group_id = id;
            out->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
            out->error_message = BYTES_LIT("permission denied: this requires ACLs that allow "
                                           "Describe on all topics that the group reads");
        } else if (q->include_authorized_operations) {
            out->authorized_operations = permission_operations(r, ACL_GROUP, id);
        }
    }
    hashmap_deinit(&seen);
    request_reply(r, res);
}
