// SPDX-License-Identifier: Apache-2.0
//
// TxnOffsetCommit: offsets that take effect if the producer's transaction commits. The transaction
// and the group membership (KIP-447) are checked in the same event loop iteration that queues the
// write, so no marker or rebalance can come between. See txn_pending_offsets.h for what follows.
#include "runtime/broker/api/txn_request.h"

#define ABORTABLE_SINCE 4
#define ADDS_ITSELF_SINCE 5

struct commit_op {
    struct journal_write write;
    struct pending_write pending;
    struct request *request;
    struct txn_offset_commit_response *response;
};

static void reply(struct journal_write *w, int16_t error)
{
    struct commit_op *op = container_of(w, struct commit_op, write);

    list_remove(&op->pending.link);
    for (int32_t i = 0; i < op->response->topics.n; i++) {
        struct txn_offset_commit_response_topic *t = &op->response->topics.items[i];
        for (int32_t k = 0; k < t->partitions.n; k++)
            if (t->partitions.items[k].error_code == KAFKA_OK)
                t->partitions.items[k].error_code = error;
    }
    request_reply(op->request, op->response);
}

static void add_topic(struct request *r, struct journal_batch *b,
                      const struct txn_offset_commit_request_topic *in,
                      struct txn_offset_commit_response_topic *out)
{
    const struct txn_offset_commit_request *q = r->body;
    const struct topic *t = metadata_topic(&r->broker->metadata, in->name);
    int16_t refusal = permission_check(r, ACL_TOPIC, in->name);

    out->name = in->name;
    API_ARRAY(r, out->partitions, txn_offset_commit_response_partition, in->partitions.n);
    for (int32_t i = 0; i < in->partitions.n; i++) {
        const struct txn_offset_commit_request_partition *p = &in->partitions.items[i];
        struct committed c = {.topic = in->name,
                              .topic_id = t != NULL ? t->id : (struct uuid){{0}},
                              .metadata = p->committed_metadata.n > 0 ? p->committed_metadata
                                                                      : bytes_str(""),
                              .partition = p->partition_index,
                              .offset = p->committed_offset,
                              .leader_epoch = p->committed_leader_epoch,
                              .commit_ms = b->now_ms,
                              .expire_ms = -1};

        out->partitions.items[i].partition_index = c.partition;
        if (refusal != KAFKA_OK)
            out->partitions.items[i].error_code = refusal;
        else if (t == NULL || c.partition < 0 || c.partition >= t->n_partitions)
            out->partitions.items[i].error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        else if (c.metadata.n > GROUP_METADATA_MAX)
            out->partitions.items[i].error_code = KAFKA_METADATA_TOO_LARGE;
        else if (b->builder.buf.n > JOURNAL_BATCH_BYTES_MAX)
            out->partitions.items[i].error_code = KAFKA_INVALID_COMMIT_OFFSET_SIZE;
        else
            group_records_add_offset(b, q->group_id, &c);
    }
}

static int16_t check_sender(struct request *r)
{
    const struct txn_offset_commit_request *q = r->body;
    struct groups *gs = &r->broker->groups;
    struct txn_partition p = {BYTES_LIT(JOURNAL_TOPIC),
                              journal_partition(&gs->journal, q->group_id)};
    struct txn_event ev = {.kind = r->q.version >= ADDS_ITSELF_SINCE ? TXN_ADD : TXN_WRITE,
                           .producer = {q->producer_id, q->producer_epoch},
                           .partitions = &p,
                           .n_partitions = 1};
    struct group_committer member = {q->member_id, q->group_instance_id,
                                     q->generation_id_or_member_epoch, r->q.version, true};

    if (q->group_id.n == 0)
        return KAFKA_INVALID_GROUP_ID;
    if (gs->pending.bytes >= PENDING_BYTES_MAX)
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    int16_t error = request_admit_txn(r, q->transactional_id, &ev, ABORTABLE_SINCE);
    return error != KAFKA_OK ? error : groups_may_commit(gs, q->group_id, &member);
}

void api_txn_offset_commit(struct request *r)
{
    const struct txn_offset_commit_request *q = r->body;
    struct groups *gs = &r->broker->groups;
    int16_t error = check_sender(r);
    struct commit_op *op;
    struct journal_batch b;

    if (error == KAFKA_CONCURRENT_TRANSACTIONS) {
        request_retry(r);
        return;
    }
    op = arena_alloc(&r->arena, sizeof *op);
    *op = (struct commit_op){.write.done = reply,
                             .pending.group = q->group_id,
                             .request = r,
                             .response = WIRE_NEW(&r->arena, txn_offset_commit_response, 1)};
    API_ARRAY(r, op->response->topics, txn_offset_commit_response_topic, q->topics.n);
    journal_batch_init(&b, clock_wall_ms(r->broker->config.clock));
    batch_builder_producer(&b.builder, q->producer_id, q->producer_epoch, -1);
    b.builder.h.attributes |= BATCH_TRANSACTIONAL;
    for (int32_t i = 0; i < q->topics.n; i++)
        add_topic(r, &b, &q->topics.items[i], &op->response->topics.items[i]);
    list_push(&gs->pending.writing, &op->pending.link);
    if (error != KAFKA_OK || b.n == 0)
        reply(&op->write, error);
    else if (journal_write(&gs->journal, q->group_id, &b, &op->write, NULL) < 0)
        reply(&op->write, KAFKA_COORDINATOR_NOT_AVAILABLE);
    journal_batch_deinit(&b);
}
