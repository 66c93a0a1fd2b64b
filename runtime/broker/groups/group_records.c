// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/groups/group_records.h"

#include "runtime/broker/groups/groups.h"
#include "runtime/wire/messages.h"

#define VALUE_VERSION 3
#define VALUE_VERSION_TOPIC_ID 4
#define VALUE_VERSION_EXPIRES 1 // the only offset record version with an expire_timestamp

static struct bytes offset_key(struct journal_batch *b, struct bytes group,
                               const struct committed *c)
{
    struct offset_commit_key key = {group, c->topic, c->partition};

    return journal_encode(b, JOURNAL_KEY_OFFSET, &wire_offset_commit_key, 0, &key);
}

void group_records_add_offset(struct journal_batch *b, struct bytes group,
                              const struct committed *c)
{
    struct offset_commit_value *v = WIRE_NEW(&b->arena, offset_commit_value, 1);
    int version = c->expire_ms >= 0 ? VALUE_VERSION_EXPIRES : VALUE_VERSION_TOPIC_ID;

    v->topic_id = c->topic_id;
    v->offset = c->offset;
    v->leader_epoch = c->leader_epoch;
    v->metadata = c->metadata;
    v->commit_timestamp = c->commit_ms;
    v->expire_timestamp = c->expire_ms;
    journal_add(b, offset_key(b, group, c),
                journal_encode(b, version, &wire_offset_commit_value, version, v));
}

void group_records_add_offset_gone(struct journal_batch *b, struct bytes group,
                                   const struct committed *c)
{
    journal_add(b, offset_key(b, group, c), BYTES_NULL);
}

static struct bytes group_key(struct journal_batch *b, struct bytes group)
{
    struct group_metadata_key key = {group};

    return journal_encode(b, JOURNAL_KEY_GROUP, &wire_group_metadata_key, 0, &key);
}

static struct bytes not_null(struct bytes b)
{
    return bytes_is_null(b) ? bytes_str("") : b;
}

void group_records_add_group(struct journal_batch *b, const struct group *g)
{
    struct group_metadata_value *v = WIRE_NEW(&b->arena, group_metadata_value, 1);
    int i = 0;

    v->protocol_type = not_null(g->protocol_type);
    v->generation = g->generation;
    v->protocol = g->protocol;
    v->leader = g->leader != NULL ? g->leader->id : BYTES_NULL;
    v->current_state_timestamp = g->empty_since_ms > 0 ? g->empty_since_ms : b->now_ms;
    v->members.n = g->n_members;
    v->members.items = WIRE_NEW(&b->arena, group_metadata_value_member, (size_t)g->n_members);
    for (struct link *l = g->members.next; l != &g->members; l = l->next) {
        const struct group_member *m = container_of(l, struct group_member, link);
        const struct group_protocol *p = group_member_protocol(m, g->protocol);
        struct group_metadata_value_member *out = &v->members.items[i++];

        out->member_id = m->id;
        out->group_instance_id = m->instance;
        out->client_id = not_null(m->client_id);
        out->client_host = not_null(m->client_host);
        out->rebalance_timeout = m->rebalance_ms;
        out->session_timeout = m->session_ms;
        out->subscription = p != NULL ? not_null(p->metadata) : bytes_str("");
        out->assignment = not_null(m->assignment);
    }
    journal_add(b, group_key(b, g->id),
                journal_encode(b, VALUE_VERSION, &wire_group_metadata_value, VALUE_VERSION, v));
}

void group_records_add_group_gone(struct journal_batch *b, struct bytes group)
{
    journal_add(b, group_key(b, group), BYTES_NULL);
}

static void restore_member(struct group *g, const struct group_metadata_value_member *m,
                           struct bytes type, struct bytes protocol, int64_t now)
{
    struct group_protocol p = {protocol, m->subscription};
    struct group_join j = {.instance = m->group_instance_id,
                           .client_id = m->client_id,
                           .client_host = m->client_host,
                           .protocol_type = type,
                           .protocols = &p,
                           .n_protocols = 1,
                           .session_ms = m->session_timeout,
                           .rebalance_ms = m->rebalance_timeout};
    struct group_member *added = group_member_add(g, &j, m->member_id);

    group_bytes_set(&added->assignment, m->assignment);
    added->synced = true;
    added->deadline = now + m->session_timeout;
}

void group_restore(struct group *g, const struct group_metadata_value *v, int64_t now)
{
    group_bytes_set(&g->protocol_type, v->protocol_type);
    group_bytes_set(&g->protocol, v->protocol);
    g->generation = v->generation;
    g->state = GROUP_EMPTY;
    for (int32_t i = 0; i < v->members.n; i++)
        restore_member(g, &v->members.items[i], v->protocol_type, v->protocol, now);
    if (g->n_members == 0) {
        g->empty_since_ms = v->current_state_timestamp > 0 ? v->current_state_timestamp : 0;
        return;
    }
    g->state = GROUP_STABLE;
    struct group_member *leader = group_member_find(g, v->leader);
    if (leader != NULL)
        g->leader = leader;
}
