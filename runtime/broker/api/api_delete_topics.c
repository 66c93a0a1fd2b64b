// SPDX-License-Identifier: Apache-2.0
//
// DeleteTopics: by name, or from version 6 by name or id. The topic is invisible to all clients
// once the response is sent; its files are removed when the last reader is done.
#include "runtime/broker/api/api_handlers.h"

static bool is_same(const struct delete_topics_response_topic *a, struct bytes name, struct uuid id)
{
    return bytes_is_null(name) ? uuid_eq(a->topic_id, id)
                               : !bytes_is_null(a->name) && bytes_eq(a->name, name);
}

// Returns whether the request lists the topic twice, or gives both or neither of name and id.
static bool is_invalid(const struct request *r, struct bytes name, struct uuid id)
{
    const struct delete_topics_request *q = r->body;
    bool named = r->q.version < 6;
    int n = 0;

    if (bytes_is_null(name) == uuid_is_zero(id))
        return true;
    for (int32_t i = 0; named && i < q->topic_names.n; i++)
        n += bytes_eq(q->topic_names.items[i], name);
    for (int32_t i = 0; !named && i < q->topics.n; i++)
        n += bytes_is_null(name) ? uuid_eq(q->topics.items[i].topic_id, id)
                                 : bytes_eq(q->topics.items[i].name, name);
    return n > 1;
}

static void deleted(struct request *r, void *arg, int rc, const struct err *e)
{
    struct delete_topics_response_topic *out = arg;

    if (rc == 0) {
        api_audit_change(r, ACL_TOPIC, out->name, "deleted");
        return;
    }
    out->error_code = api_slot_error(rc, false);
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

static void delete_one(struct request *r, struct bytes name, struct uuid id,
                       struct delete_topics_response_topic *out)
{
    bool by_id = bytes_is_null(name);
    struct metadata *m = &r->broker->metadata;
    struct topic *t = by_id ? metadata_topic_by_id(m, id) : metadata_topic(m, name);

    out->name = name;
    out->topic_id = id;
    if (is_invalid(r, name, id)) {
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
    if (t->internal) {
        out->error_code = KAFKA_INVALID_TOPIC;
        out->error_message = bytes_str("the topic is internal");
    } else {
        request_submit(r, &(struct metadata_command){.kind = METADATA_TOPIC_DELETE, .id = t->id},
                       deleted, out);
    }
}

void api_delete_topics(struct request *r)
{
    const struct delete_topics_request *q = r->body;
    struct delete_topics_response *res = WIRE_NEW(&r->arena, delete_topics_response, 1);
    bool named = r->q.version < 6;
    int32_t n = named ? q->topic_names.n : q->topics.n;

    res->responses.items = WIRE_NEW(&r->arena, delete_topics_response_topic, (size_t)n);
    for (int32_t i = 0; i < n; i++) {
        struct bytes name = named ? q->topic_names.items[i] : q->topics.items[i].name;
        struct uuid id = named ? (struct uuid){{0}} : q->topics.items[i].topic_id;
        bool seen = false;

        for (int32_t k = 0; k < res->responses.n; k++)
            seen = seen || is_same(&res->responses.items[k], name, id);
        if (!seen)
            delete_one(r, name, id, &res->responses.items[res->responses.n++]);
    }
    r->op = res;
    request_after_changes(r, request_reply_op);
}
