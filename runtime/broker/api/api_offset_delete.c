// SPDX-License-Identifier: Apache-2.0
//
// OffsetDelete: deletes a group's committed offsets for some partitions. Deletion fails while a
// member subscribes to the topic, as it would commit again. The response waits for the disk write.
#include "runtime/broker/api/api_handlers.h"

#include "runtime/base/diagnostic.h"

struct offset_delete_op {
    struct journal_write write;
    struct request *request;
    struct offset_delete_response *response;
};

static int16_t group_error(const struct group_entry *entry)
{
    if (entry == NULL)
        return KAFKA_GROUP_ID_NOT_FOUND;
    // Subscriptions can be decoded only for the "consumer" protocol type.
    if (entry->group.n_members > 0 && !bytes_eq_str(entry->group.protocol_type, "consumer"))
        return KAFKA_NON_EMPTY_GROUP;
    return KAFKA_OK;
}

static int16_t partition_error(struct request *r, struct group_topics *subscribed,
                               struct bytes topic, int32_t partition)
{
    const struct topic *t = metadata_topic(&r->broker->metadata, topic);

    if (permission_check(r, ACL_TOPIC, topic) != KAFKA_OK)
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (t == NULL || partition < 0 || partition >= t->n_partitions)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    return group_entry_has_members(subscribed->entry) && group_topics_has(subscribed, topic)
               ? KAFKA_GROUP_SUBSCRIBED_TO_TOPIC
               : KAFKA_OK;
}

// Adds a tombstone to `b` for each deleted offset. If `b` is NULL, deletes the offsets in memory.
static void delete_offsets(struct offset_delete_op *op, struct group_entry *entry,
                           struct journal_batch *b)
{
    const struct offset_delete_response *res = op->response;

    for (int32_t i = 0; i < res->topics.n; i++)
        for (int32_t k = 0; k < res->topics.items[i].partitions.n; k++) {
            const struct offset_delete_response_partition *p =
                &res->topics.items[i].partitions.items[k];
            struct bytes topic = res->topics.items[i].name;
            const struct committed *c =
                p->error_code == KAFKA_OK ? committed_find(entry, topic, p->partition_index) : NULL;

            if (c != NULL && b != NULL)
                group_records_add_offset_gone(b, entry->group.id, c);
            else if (c != NULL)
                committed_forget(entry, topic, p->partition_index);
        }
}

static void audit_deletion(const struct offset_delete_op *op, struct bytes group)
{
    for (int32_t i = 0; i < op->response->topics.n; i++) {
        const struct offset_delete_response_topic *t = &op->response->topics.items[i];
        bool deleted = false;

        for (int32_t k = 0; k < t->partitions.n; k++)
            deleted = deleted || t->partitions.items[k].error_code == KAFKA_OK;
        if (deleted)
            api_audit_change(op->request, ACL_GROUP, group, "deleted offsets of the topic %.*s",
                             BYTES_FMT(t->name));
    }
}

static void on_written(struct journal_write *w, int16_t error)
{
    struct offset_delete_op *op = container_of(w, struct offset_delete_op, write);
    struct request *r = op->request;
    const struct offset_delete_request *q = r->body;
    struct group_entry *entry = groups_find(&r->broker->groups, q->group_id);

    op->response->error_code = error;
    if (error == KAFKA_OK)
        audit_deletion(op, q->group_id);
    if (entry != NULL && error == KAFKA_OK) {
        delete_offsets(op, entry, NULL);
        groups_drop_if_unused(entry);
    }
    request_reply(r, op->response);
}

static void fill_topic(struct request *r, struct group_topics *subscribed,
                       const struct offset_delete_request_topic *in,
                       struct offset_delete_response_topic *out)
{
    out->name = in->name;
    API_ARRAY(r, out->partitions, offset_delete_response_partition, in->partitions.n);
    for (int32_t i = 0; i < in->partitions.n; i++) {
        out->partitions.items[i].partition_index = in->partitions.items[i].partition_index;
        out->partitions.items[i].error_code =
            partition_error(r, subscribed, in->name, in->partitions.items[i].partition_index);
    }
}

void api_offset_delete(struct request *r)
{
    const struct offset_delete_request *q = r->body;
    struct groups *gs = &r->broker->groups;
    struct group_entry *entry = groups_find(gs, q->group_id);
    struct offset_delete_op *op = arena_zalloc(&r->arena, sizeof *op);
    struct group_topics subscribed = {.entry = entry};
    struct journal_batch b;
    struct err e;
    int rc = 0;

    op->request = r;
    op->response = WIRE_NEW(&r->arena, offset_delete_response, 1);
    op->write.done = on_written;
    op->response->error_code = group_error(entry);
    if (op->response->error_code != KAFKA_OK) {
        request_reply(r, op->response);
        return;
    }
    API_ARRAY(r, op->response->topics, offset_delete_response_topic, q->topics.n);
    for (int32_t i = 0; i < q->topics.n; i++)
        fill_topic(r, &subscribed, &q->topics.items[i], &op->response->topics.items[i]);
    group_topics_deinit(&subscribed);
    journal_batch_init(&b, clock_wall_ms(r->broker->config.clock));
    delete_offsets(op, entry, &b);
    if (b.n > 0)
        rc = journal_write(&gs->journal, q->group_id, &b, &op->write, &e);
    if (b.n == 0 || rc < 0) {
        if (rc < 0)
            warn_server(CODE("operation-failed"), "broker", "cannot delete committed offsets: %s",
                        e.text);
        op->response->error_code = rc < 0 ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_OK;
        request_reply(r, op->response);
    }
    journal_batch_deinit(&b);
}
