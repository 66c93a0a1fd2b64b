// SPDX-License-Identifier: Apache-2.0
//
// JoinGroup, SyncGroup, Heartbeat, LeaveGroup: requests to steps of the group coordinator, and its
// replies back. A join or a sync may be held; then the request is its own waiter, until the
// coordinator answers it. In a group of the consumer protocol they go to classic_group_migration.c.
#include "runtime/base/uuid.h"
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/groups/group_reply.h"
#include "runtime/broker/groups/groups_consumer.h"

#define NAMES_SINCE 5 // a SyncGroup says which protocol it means

// --- join and sync ---
static struct bytes fresh_member_id(struct request *r, struct bytes prefix)
{
    char uuid[UUID_TEXT_SIZE];
    size_t n = prefix.n < 200 ? prefix.n : 200;

    uuid_text(uuid_random(), uuid);
    return bytes_str(arena_printf(&r->arena, "%.*s-%s", (int)n, (const char *)prefix.p, uuid));
}

static struct group_join join_of(struct request *r)
{
    const struct join_group_request *q = r->body;
    struct group_protocol *p = arena_alloc(&r->arena, (size_t)q->protocols.n * sizeof *p);
    struct bytes client = bytes_is_null(r->q.client_id) ? bytes_str("") : r->q.client_id;
    bool is_static = !bytes_is_null(q->group_instance_id);

    for (int32_t i = 0; i < q->protocols.n; i++)
        p[i] = (struct group_protocol){q->protocols.items[i].name, q->protocols.items[i].metadata};
    return (struct group_join){
        .waiter = r,
        .member_id = q->member_id,
        .instance = q->group_instance_id,
        .fresh_id = fresh_member_id(r, is_static ? q->group_instance_id : client),
        .client_id = client,
        .client_host = bytes_str(r->session->peer_host),
        .protocol_type = q->protocol_type,
        .protocols = p,
        .n_protocols = q->protocols.n,
        .session_ms = q->session_timeout_ms,
        .rebalance_ms = r->q.version >= 1 ? q->rebalance_timeout_ms : q->session_timeout_ms,
        .id_required = r->q.version >= 4 && !is_static,
        .may_skip = r->q.version >= 9,
    };
}

// Returns false if the group was empty and has become a classic one.
static bool join_consumers(struct request *r, struct group_entry *entry, const struct group_join *j)
{
    struct join_group_response *res = WIRE_NEW(&r->arena, join_group_response, 1);
    struct consumer_env w = groups_env(entry->groups, &r->arena);
    const struct group_config *c = &entry->groups->config;

    w.visible = permission_visible_topics(r);
    if (j->session_ms <= 0 || j->session_ms < c->session_ms_min ||
        j->session_ms > c->session_ms_max)
        res->error_code = KAFKA_INVALID_SESSION_TIMEOUT;
    else if (group_entry_has_members(entry))
        consumer_classic_join(entry->consumer, j, &w, res);
    else if (groups_consumer_end(entry))
        return false;
    else
        res->error_code = KAFKA_COORDINATOR_LOADING; // clients try again
    groups_reply_when_saved(entry, r, res, &res->error_code);
    return true;
}

static void sync_consumers(struct request *r, struct group_entry *entry, const struct group_sync *s)
{
    struct sync_group_response *res = WIRE_NEW(&r->arena, sync_group_response, 1);
    struct consumer_env w = groups_env(entry->groups, &r->arena);

    w.visible = permission_visible_topics(r);
    consumer_classic_sync(entry->consumer, s, &w, res);
    groups_reply_when_saved(entry, r, res, &res->error_code);
}

void api_join_group(struct request *r)
{
    const struct join_group_request *q = r->body;
    struct groups *gs = &r->broker->groups;
    struct group_effects out = {0};
    struct group_entry *entry;
    struct group_join j;

    if (q->group_id.n == 0) {
        group_reply_refuse(r, KAFKA_INVALID_GROUP_ID);
        return;
    }
    if (groups_find(gs, q->group_id) == NULL && groups_are_full(gs)) {
        group_reply_refuse(r, KAFKA_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    entry = groups_ensure(gs, q->group_id);
    j = join_of(r);
    if (entry->consumer != NULL && join_consumers(r, entry, &j))
        return;
    group_step_join(&entry->group, &j, broker_now(r->broker), &out);
    groups_perform(entry, &out);
    group_effects_deinit(&out);
}

void api_sync_group(struct request *r)
{
    const struct sync_group_request *q = r->body;
    struct group_entry *entry = groups_find(&r->broker->groups, q->group_id);
    struct group_assignment *a = arena_alloc(&r->arena, (size_t)q->assignments.n * sizeof *a);
    struct group_effects out = {0};
    struct group_sync s = {.waiter = r,
                           .member_id = q->member_id,
                           .instance = q->group_instance_id,
                           .generation = q->generation_id,
                           .protocol_type = q->protocol_type,
                           .protocol = q->protocol_name,
                           .assignments = a,
                           .n_assignments = q->assignments.n};

    for (int32_t i = 0; i < q->assignments.n; i++)
        a[i] = (struct group_assignment){q->assignments.items[i].member_id,
                                         q->assignments.items[i].assignment};
    if (q->group_id.n == 0) {
        group_reply_refuse(r, KAFKA_INVALID_GROUP_ID);
        return;
    }
    if (r->q.version >= NAMES_SINCE &&
        (bytes_is_null(q->protocol_type) || bytes_is_null(q->protocol_name))) {
        group_reply_refuse(r, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
        return;
    }
    if (entry == NULL) {
        group_reply_refuse(r, KAFKA_UNKNOWN_MEMBER_ID);
        return;
    }
    if (entry->consumer != NULL) {
        sync_consumers(r, entry, &s);
        return;
    }
    group_step_sync(&entry->group, &s, broker_now(r->broker), &out);
    groups_perform(entry, &out);
    group_effects_deinit(&out);
}

// --- heartbeat and leave ---
void api_heartbeat(struct request *r)
{
    const struct heartbeat_request *q = r->body;
    struct group_entry *entry = groups_find(&r->broker->groups, q->group_id);
    struct heartbeat_response *res = WIRE_NEW(&r->arena, heartbeat_response, 1);

    if (entry != NULL && entry->consumer != NULL) {
        struct consumer_env w = groups_env(entry->groups, &r->arena);

        res->error_code = consumer_classic_heartbeat(entry->consumer, q, &w);
        groups_reply_when_saved(entry, r, res, &res->error_code);
        return;
    }
    if (q->group_id.n == 0)
        res->error_code = KAFKA_INVALID_GROUP_ID;
    else
        res->error_code = entry == NULL
                              ? KAFKA_UNKNOWN_MEMBER_ID
                              : group_heartbeat(&entry->group, q->member_id, q->group_instance_id,
                                                q->generation_id, broker_now(r->broker));
    request_reply(r, res);
}

static void leave_one(struct request *r, struct group_entry *entry,
                      const struct leave_group_request_member *in,
                      struct leave_group_response_member *out, struct group_effects *effects)
{
    out->member_id = in->member_id;
    out->group_instance_id = in->group_instance_id;
    if (entry == NULL)
        out->error_code = KAFKA_UNKNOWN_MEMBER_ID;
    else if (entry->consumer != NULL)
        out->error_code =
            consumer_classic_leave(entry->consumer, in->member_id, in->group_instance_id);
    else
        out->error_code = group_step_leave(&entry->group, in->member_id, in->group_instance_id,
                                           broker_now(r->broker), effects);
}

void api_leave_group(struct request *r)
{
    const struct leave_group_request *q = r->body;
    struct group_entry *entry = groups_find(&r->broker->groups, q->group_id);
    struct leave_group_response *res = WIRE_NEW(&r->arena, leave_group_response, 1);
    struct group_effects effects = {0};

    if (q->group_id.n == 0 || q->members.n > GROUP_NAMED_MEMBERS_MAX) {
        res->error_code = q->group_id.n == 0 ? KAFKA_INVALID_GROUP_ID : KAFKA_INVALID_REQUEST;
        request_reply(r, res);
        return;
    }
    if (r->q.version < 3) {
        struct leave_group_request_member in = {.member_id = q->member_id};
        struct leave_group_response_member out;

        leave_one(r, entry, &in, &out, &effects);
        res->error_code = out.error_code;
    } else {
        res->members.n = q->members.n;
        res->members.items = WIRE_NEW(&r->arena, leave_group_response_member, (size_t)q->members.n);
        for (int32_t i = 0; i < q->members.n; i++)
            leave_one(r, entry, &q->members.items[i], &res->members.items[i], &effects);
    }
    if (entry != NULL && entry->consumer != NULL) {
        groups_reply_when_saved(entry, r, res, &res->error_code);
        return;
    }
    request_prepare(r, res);
    if (entry != NULL)
        groups_perform(entry, &effects);
    group_effects_deinit(&effects);
    request_finish(r);
}
