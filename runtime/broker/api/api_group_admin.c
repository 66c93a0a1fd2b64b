// SPDX-License-Identifier: Apache-2.0
//
// DescribeGroups, ListGroups, DeleteGroups.
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/groups/consumer_group.h"
#include "runtime/broker/api/name_counts.h"

#define NOT_FOUND_SINCE 6 // before, an unknown group is "Dead"

static struct bytes or_empty(struct bytes b)
{
    return bytes_is_null(b) ? bytes_str("") : b;
}

static void describe_member(const struct group *g, const struct group_member *m,
                            struct describe_groups_response_member *out)
{
    const struct group_protocol *p = group_member_protocol(m, g->protocol);

    out->member_id = m->id;
    out->group_instance_id = m->instance;
    out->client_id = or_empty(m->client_id);
    out->client_host = or_empty(m->client_host);
    out->member_metadata = p != NULL ? or_empty(p->metadata) : bytes_str("");
    out->member_assignment = or_empty(m->assignment);
}

static void describe_one(struct request *r, struct bytes id, struct name_counts *seen,
                         struct describe_groups_response_group *out)
{
    const struct describe_groups_request *q = r->body;
    const struct group_entry *entry = groups_find(&r->broker->groups, id);
    const struct group *g;
    int32_t i = 0;

    out->group_id = id;
    out->error_code = permission_check(r, ACL_GROUP, id);
    if (out->error_code != KAFKA_OK) {
        if (r->q.version >= NOT_FOUND_SINCE)
            out->error_message = permission_message(r);
        return;
    }
    if (q->include_authorized_operations)
        out->authorized_operations = permission_operations(r, ACL_GROUP, id);
    if (entry == NULL || entry->consumer != NULL) {
        out->group_state = bytes_str("Dead");
        if (r->q.version >= NOT_FOUND_SINCE) {
            out->error_code = KAFKA_GROUP_ID_NOT_FOUND;
            out->error_message = bytes_str("no such group of the classic protocol");
        }
        return;
    }
    if (!name_counts_admit(seen, id)) {
        out->error_code = KAFKA_INVALID_REQUEST;
        return;
    }
    g = &entry->group;
    out->group_state = bytes_str(group_state_name(g->state));
    out->protocol_type = or_empty(g->protocol_type);
    out->protocol_data = or_empty(g->protocol);
    out->members.n = g->n_members;
    out->members.items = WIRE_NEW(&r->arena, describe_groups_response_member, (size_t)g->n_members);
    for (struct link *l = g->members.next; l != &g->members; l = l->next)
        describe_member(g, container_of(l, struct group_member, link), &out->members.items[i++]);
}

void api_describe_groups(struct request *r)
{
    const struct describe_groups_request *q = r->body;
    struct describe_groups_response *res = WIRE_NEW(&r->arena, describe_groups_response, 1);
    struct name_counts seen = {.arena = &r->arena};

    res->groups.n = q->groups.n;
    res->groups.items = WIRE_NEW(&r->arena, describe_groups_response_group, (size_t)q->groups.n);
    for (int32_t i = 0; i < q->groups.n; i++)
        describe_one(r, q->groups.items[i], &seen, &res->groups.items[i]);
    request_reply(r, res);
}

// Returns whether a filter names the value; an empty filter passes all. Groups have few distinct
// states and types, so `verdicts` remembers the result for each.
static bool passes(int32_t n, const struct bytes *filter, const char *value,
                   struct name_counts *verdicts)
{
    if (n <= 0)
        return true;
    struct name_count *known = name_counts_add(verdicts, bytes_str(value));

    for (int32_t i = 0; known->n == 1 && i < n && !known->flag; i++)
        known->flag = bytes_eq_nocase(filter[i], value);
    return known->flag;
}

void api_list_groups(struct request *r)
{
    const struct list_groups_request *q = r->body;
    struct groups *gs = &r->broker->groups;
    struct list_groups_response *res = WIRE_NEW(&r->arena, list_groups_response, 1);
    struct name_counts states = {.arena = &r->arena}, types = {.arena = &r->arena};
    void *value;

    res->groups.items = WIRE_NEW(&r->arena, list_groups_response_group, gs->by_id.n);
    for (size_t i = 0; hashmap_next(&gs->by_id, &i, NULL, &value);) {
        const struct group_entry *entry = value;
        const struct consumer_group *c = entry->consumer;
        const char *type = c != NULL ? "consumer" : "classic";
        const char *state =
            c != NULL ? consumer_group_state_name(c) : group_state_name(entry->group.state);
        struct list_groups_response_group *out = &res->groups.items[res->groups.n];

        if (!passes(q->states_filter.n, q->states_filter.items, state, &states) ||
            !passes(q->types_filter.n, q->types_filter.items, type, &types) ||
            !permission_shows(r, ACL_GROUP, entry->group.id))
            continue;
        out->group_id = entry->group.id;
        out->protocol_type = c != NULL ? bytes_str(type) : or_empty(entry->group.protocol_type);
        out->group_state = bytes_str(state);
        out->group_type = bytes_str(type);
        res->groups.n++;
    }
    request_reply(r, res);
}

// DeleteGroups is answered when all of its deletions are durable.
struct delete_op {
    struct delete_groups_response *response;
    int n_writing;
};

struct deletion {
    struct journal_write write;
    struct request *request;
    struct delete_groups_response_result *result;
};

static void deletion_written(struct journal_write *w, int16_t error)
{
    struct deletion *d = container_of(w, struct deletion, write);
    struct delete_op *op = d->request->op;

    d->result->error_code = error;
    if (error == KAFKA_OK)
        api_audit_change(d->request, ACL_GROUP, d->result->group_id, "deleted");
    if (--op->n_writing == 0)
        request_reply(d->request, op->response);
}

// KAFKA_OK: the write has begun.
static int16_t delete_one(struct request *r, struct delete_groups_response_result *result)
{
    struct groups *gs = &r->broker->groups;
    struct group_entry *entry = groups_find(gs, result->group_id);
    struct deletion *d;
    struct err e;

    if (permission_check(r, ACL_GROUP, result->group_id) != KAFKA_OK)
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (entry == NULL)
        return KAFKA_GROUP_ID_NOT_FOUND;
    if (!group_entry_is_empty(entry))
        return KAFKA_NON_EMPTY_GROUP;
    if (!group_entry_is_saved(entry))
        return KAFKA_COORDINATOR_LOADING; // clients try again
    d = arena_alloc(&r->arena, sizeof *d);
    *d = (struct deletion){.write.done = deletion_written, .request = r, .result = result};
    return groups_delete(gs, entry, &d->write, &e) < 0 ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_OK;
}

void api_delete_groups(struct request *r)
{
    const struct delete_groups_request *q = r->body;
    struct delete_groups_response *res = WIRE_NEW(&r->arena, delete_groups_response, 1);
    struct delete_op *op = arena_zalloc(&r->arena, sizeof *op);

    r->op = op;
    op->response = res;
    res->results.n = q->groups_names.n;
    res->results.items =
        WIRE_NEW(&r->arena, delete_groups_response_result, (size_t)q->groups_names.n);
    for (int32_t i = 0; i < q->groups_names.n; i++) {
        struct delete_groups_response_result *result = &res->results.items[i];

        result->group_id = q->groups_names.items[i];
        result->error_code = delete_one(r, result);
        op->n_writing += result->error_code == KAFKA_OK;
    }
    if (op->n_writing == 0)
        request_reply(r, res);
}
