// SPDX-License-Identifier: Apache-2.0
//
// OffsetCommit: checked against the group, written to the journal as one batch, and answered when
// that is durable; only then do others see the new offsets.
#include "runtime/broker/api/api_handlers.h"

#include "runtime/base/diagnostic.h"

#define TOPIC_IDS_SINCE 10

struct commit_op {
    struct journal_write write;
    struct request *request;
    struct offset_commit_response *response;
    struct committed *all; // the offsets that become visible once they are durable
    int n;
};

static void set_error(struct offset_commit_response *res, int16_t error)
{
    for (int32_t i = 0; i < res->topics.n; i++)
        for (int32_t k = 0; k < res->topics.items[i].partitions.n; k++)
            if (res->topics.items[i].partitions.items[k].error_code == KAFKA_OK)
                res->topics.items[i].partitions.items[k].error_code = error;
}

static void commit_written(struct journal_write *w, int16_t error)
{
    struct commit_op *op = container_of(w, struct commit_op, write);
    struct request *r = op->request;
    const struct offset_commit_request *q = r->body;
    struct group_entry *entry = groups_find(&r->broker->groups, q->group_id);

    ASSERT(entry != NULL && entry->n_committing > 0);
    entry->n_committing--;
    for (int i = 0; i < op->n && error == KAFKA_OK; i++)
        if (!committed_is_orphan(entry->groups, &op->all[i]))
            committed_set(entry, &op->all[i]);
    groups_drop_if_unused(entry);
    set_error(op->response, error);
    request_reply(r, op->response);
}

// --- what is to be committed ---
static int16_t commit_one(struct request *r, struct commit_op *op, struct topic *t,
                          const struct offset_commit_request_partition *in)
{
    struct bytes metadata =
        bytes_is_null(in->committed_metadata) ? bytes_str("") : in->committed_metadata;
    int64_t now = clock_wall_ms(r->broker->config.clock);
    int64_t keep_ms = ((const struct offset_commit_request *)r->body)->retention_time_ms;

    if (t == NULL || in->partition_index < 0 || in->partition_index >= t->n_partitions)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (metadata.n > GROUP_METADATA_MAX)
        return KAFKA_METADATA_TOO_LARGE;
    op->all[op->n++] = (struct committed){.topic = arena_copy(&r->arena, bytes_str(t->name)),
                                          .topic_id = t->id,
                                          .metadata = metadata,
                                          .partition = in->partition_index,
                                          .offset = in->committed_offset,
                                          .leader_epoch = in->committed_leader_epoch,
                                          .commit_ms = now,
                                          .expire_ms = keep_ms >= 0 ? now + keep_ms : -1};
    return KAFKA_OK;
}

static void commit_topic(struct request *r, struct commit_op *op,
                         const struct offset_commit_request_topic *in,
                         struct offset_commit_response_topic *out)
{
    bool by_id = r->q.version >= TOPIC_IDS_SINCE;
    struct metadata *m = &r->broker->metadata;
    struct topic *t = by_id ? metadata_topic_by_id(m, in->topic_id) : metadata_topic(m, in->name);
    int16_t error = KAFKA_UNKNOWN_TOPIC_ID;

    if (t != NULL || !by_id)
        error = permission_check(r, ACL_TOPIC, t != NULL ? bytes_str(t->name) : in->name);
    out->name = in->name;
    out->topic_id = in->topic_id;
    out->partitions.n = in->partitions.n;
    out->partitions.items =
        WIRE_NEW(&r->arena, offset_commit_response_partition, (size_t)in->partitions.n);
    for (int32_t i = 0; i < in->partitions.n; i++) {
        struct offset_commit_response_partition *p = &out->partitions.items[i];
        p->partition_index = in->partitions.items[i].partition_index;
        p->error_code = error != KAFKA_OK ? error : commit_one(r, op, t, &in->partitions.items[i]);
    }
}

static int count_partitions(const struct offset_commit_request *q)
{
    int n = 0;

    for (int32_t i = 0; i < q->topics.n; i++)
        n += q->topics.items[i].partitions.n;
    return n;
}

static int16_t check_member(struct request *r)
{
    const struct offset_commit_request *q = r->body;
    struct group_committer c = {.member_id = q->member_id,
                                .instance = q->group_instance_id,
                                .generation = q->generation_id_or_member_epoch,
                                .version = r->q.version};

    return groups_may_commit(&r->broker->groups, q->group_id, &c);
}

// KAFKA_OK: the write has begun.
static int16_t write_down(struct request *r, struct commit_op *op)
{
    const struct offset_commit_request *q = r->body;
    struct groups *gs = &r->broker->groups;
    int16_t error = KAFKA_OK;
    struct journal_batch b;
    struct err e;

    journal_batch_init(&b, clock_wall_ms(r->broker->config.clock));
    while (b.n < op->n && b.builder.buf.n <= JOURNAL_BATCH_BYTES_MAX)
        group_records_add_offset(&b, q->group_id, &op->all[b.n]);
    op->write.done = commit_written;
    if (b.n < op->n) {
        error = KAFKA_INVALID_COMMIT_OFFSET_SIZE;
    } else if (journal_write(&gs->journal, q->group_id, &b, &op->write, &e) < 0) {
        warn_server(CODE("operation-failed"), "broker", "cannot store committed offsets: %s",
                    e.text);
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    } else {
        groups_ensure(gs, q->group_id)->n_committing++;
    }
    journal_batch_deinit(&b);
    return error;
}

void api_offset_commit(struct request *r)
{
    const struct offset_commit_request *q = r->body;
    struct commit_op *op = arena_zalloc(&r->arena, sizeof *op);
    struct offset_commit_response *res = WIRE_NEW(&r->arena, offset_commit_response, 1);
    int16_t error = check_member(r);

    op->request = r;
    op->response = res;
    op->all = arena_alloc(&r->arena, (size_t)count_partitions(q) * sizeof *op->all);
    res->topics.n = q->topics.n;
    res->topics.items = WIRE_NEW(&r->arena, offset_commit_response_topic, (size_t)q->topics.n);
    for (int32_t i = 0; i < q->topics.n; i++)
        commit_topic(r, op, &q->topics.items[i], &res->topics.items[i]);
    if (error == KAFKA_OK && op->n > 0) {
        error = write_down(r, op);
        if (error == KAFKA_OK)
            return; // waits for commit_written
    }
    set_error(res, error);
    request_reply(r, res);
}
