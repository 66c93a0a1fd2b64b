// SPDX-License-Identifier: Apache-2.0
//
// DeleteTopics: by name, or from version 6 by name or id. The topic is invisible to all clients
// once the response is sent; its files are removed when the last reader is done.
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/api/name_counts.h"
#include "runtime/broker/metadata/topic_owner.h"
#include "runtime/broker/reserved_topics.h"

// The names and the ids in a request.
struct listed {
    struct name_counts names, ids;
};

static struct bytes id_bytes(const struct uuid *id)
{
    return bytes_of(id->b, sizeof id->b);
}

static struct delete_topics_request_topic topic_at(const struct request *r, int32_t i)
{
    const struct delete_topics_request *q = r->body;

    return r->q.version < 6 ? (struct delete_topics_request_topic){.name = q->topic_names.items[i]}
                            : q->topics.items[i];
}

static void count_listed(const struct request *r, int32_t n, struct listed *l)
{
    const struct delete_topics_request *q = r->body;

    for (int32_t i = 0; i < n; i++) {
        if (!bytes_is_null(topic_at(r, i).name))
            name_counts_add(&l->names, topic_at(r, i).name);
        if (r->q.version >= 6)
            name_counts_add(&l->ids, id_bytes(&q->topics.items[i].topic_id));
    }
}

// Notes that the response covers a topic, whether it is listed again by name or by id.
static void mark_answered(struct listed *l, const struct delete_topics_response_topic *out)
{
    struct name_count *name =
        bytes_is_null(out->name) ? NULL : name_counts_find(&l->names, out->name);
    struct name_count *id = name_counts_find(&l->ids, id_bytes(&out->topic_id));

    if (name != NULL)
        name->flag = true;
    if (id != NULL)
        id->flag = true;
}

static void deleted(struct request *r, void *arg, int rc, const struct err *e)
{
    struct delete_topics_response_topic *out = arg;

    if (rc == 0) {
        api_audit_change(r, ACL_TOPIC, out->name, "deleted");
        return;
    }
    out->error_code = api_topic_change_error(rc);
    out->error_message = api_text(r, e);
}

// Checks the permission on a topic, which is NULL if it does not exist. Only a principal that may
// describe a topic learns that it does not exist, or the name that belongs to an id.
static bool may_delete(struct request *r, const struct topic *t,
                       struct delete_topics_response_topic *out)
{
    if (t == NULL && bytes_is_null(out->name))
        return true;
    struct bytes name = t != NULL ? bytes_str(t->name) : out->name;
    bool visible = permission_has(r, ACL_DESCRIBE, ACL_TOPIC, name);

    if (t == NULL && visible)
        return true;
    out->error_code = permission_check(r, ACL_TOPIC, name);
    if (out->error_code == KAFKA_OK)
        return true;
    out->error_message = permission_message(r);
    if (visible)
        out->name = arena_copy(&r->arena, name);
    return false;
}

static void delete_one(struct request *r, struct bytes name, struct uuid id, bool repeated,
                       struct delete_topics_response_topic *out)
{
    bool by_id = bytes_is_null(name);
    struct metadata *m = &r->broker->metadata;
    struct topic *t = by_id ? metadata_topic_by_id(m, id) : metadata_topic(m, name);

    out->name = name;
    out->topic_id = id;
    if (repeated || by_id == uuid_is_zero(id)) {
        out->error_code = KAFKA_INVALID_REQUEST;
        out->error_message = bytes_str("list each topic once, either by name or by id");
        return;
    }
    if (!may_delete(r, t, out))
        return;
    if (t == NULL) {
        out->error_code = by_id ? KAFKA_UNKNOWN_TOPIC_ID : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        return;
    }
    out->name = arena_copy(&r->arena, bytes_str(t->name));
    out->topic_id = t->id;
    const struct broker_config *c = &r->broker->config;
    struct err e;
    bool is_state_log = t->internal && c->uses_state_log != NULL &&
                        bytes_starts(out->name, BYTES_LIT(JOB_STATE_TOPIC_PREFIX));
    if (is_state_log && c->uses_state_log(c->uses_state_log_arg, t->name)) {
        out->error_code = KAFKA_INVALID_TOPIC;
        out->error_message =
            bytes_str("the topic is the state log of a running job: first stop all "
                      "nodes, and remove the job's file and directory from each");
    } else if (is_state_log && !broker_leads(r->broker)) { // the leader may run a job that we lack
        out->error_code = KAFKA_NOT_CONTROLLER;
        out->error_message =
            bytes_str("only the leader deletes a state log: send the request there");
    } else if (t->internal && !is_state_log) {
        out->error_code = KAFKA_INVALID_TOPIC;
        out->error_message = bytes_str("the topic is internal");
    } else if (topic_owner_refuse(t, "be deleted", &e) != 0) {
        out->error_code = KAFKA_POLICY_VIOLATION;
        out->error_message = api_text(r, &e);
    } else {
        request_submit(r, &(struct metadata_command){.kind = METADATA_TOPIC_DELETE, .id = t->id},
                       deleted, out);
    }
}

void api_delete_topics(struct request *r)
{
    const struct delete_topics_request *q = r->body;
    struct delete_topics_response *res = WIRE_NEW(&r->arena, delete_topics_response, 1);
    struct listed l = {.names.arena = &r->arena, .ids.arena = &r->arena};
    int32_t n = r->q.version < 6 ? q->topic_names.n : q->topics.n;

    res->responses.items = WIRE_NEW(&r->arena, delete_topics_response_topic, (size_t)n);
    count_listed(r, n, &l);
    for (int32_t i = 0; i < n; i++) {
        struct delete_topics_request_topic in = topic_at(r, i);
        const struct name_count *count = bytes_is_null(in.name)
                                             ? name_counts_find(&l.ids, id_bytes(&in.topic_id))
                                             : name_counts_find(&l.names, in.name);

        if (count->flag)
            continue;
        delete_one(r, in.name, in.topic_id, count->n > 1, &res->responses.items[res->responses.n]);
        mark_answered(&l, &res->responses.items[res->responses.n++]);
    }
    r->op = res;
    request_after_changes(r, request_reply_op);
}
