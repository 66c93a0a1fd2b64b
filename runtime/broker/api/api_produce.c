// SPDX-License-Identifier: Apache-2.0
//
// Produce: validate each batch, append it, and respond when all are durable. acks=1 waits until
// they are on this node's disk, acks=all until they are below the high watermark; on a single node
// that is the same moment. acks=0 gets no response, so an error closes the connection.
//
//   check every batch ──► append them in order ──► wait until durable ──► reply, or time out
//                           │ ▲
//                           ▼ │
//                          stalled: a partition is being opened, synced or rolled, the
//                          coordinator is busy with the batch's transaction, or schema
//                          validation needs another loop iteration
//
// A stalled request blocks later requests on its connection, which keeps their batches in order. As
// in Kafka, the request's timeout starts after the appends.
//
// In a cluster a request belongs to one leader epoch. When that ends, the batches that are not
// acknowledged yet fail, because another leader's records may take their offsets.
#include "runtime/broker/api/api_handlers.h"

#include "runtime/base/failpoint.h"
#include "runtime/broker/api/batch_validation.h"
#include "runtime/broker/api/node_view.h"
#include "runtime/broker/api/schema_validation.h"
#include "runtime/broker/api/txn_request.h"
#include "runtime/broker/metadata/topic_owner.h"
#include "runtime/log/transactions.h"

#define LEADER_HINT_SINCE 10
#define ABORTABLE_SINCE 11
#define ADDS_ITSELF_SINCE 12
#define TOPIC_IDS_SINCE 13

struct produce_part {
    struct uuid topic;
    struct bytes records;
    struct batch_header header;
    struct slot *slot;                    // NULL until the partition is open
    struct schema_validation *validation; // NULL unless schema validation is pending
    int64_t end_offset;
    int32_t min_in_sync; // the topic's min.insync.replicas
    struct produce_response_partition *out;
};

struct produce_op {
    struct produce_response *response;
    struct produce_part *parts;
    struct txn_partition *txn_partitions; // each batch's partition; NULL if not transactional
    int n_parts;
    int n_appended, n_settled; // counts of batches: appended; acknowledged or failed
    bool failed;               // at least one partition has an error
    int32_t epoch;             // the leader epoch in which the request began
};

// --- roles ---
static bool is_deposed(const struct request *r)
{
    const struct role_state *role = &r->broker->role;

    return (role->kind != BROKER_SERVING || role->epoch != ((struct produce_op *)r->op)->epoch) &&
           !fail_switch("deposed_leader_acks");
}

static bool lacks_replicas(const struct request *r, int32_t min_in_sync)
{
    const struct produce_request *q = r->body;

    return r->broker->config.replicated && q->acks == -1 &&
           node_view_count_in_sync(r->broker) < min_in_sync;
}

// Returns the retriable error with which this node refuses records for the topic, or KAFKA_OK.
static int16_t role_error(struct request *r, const struct topic *t,
                          struct produce_response_partition *out)
{
    const struct produce_op *op = r->op;
    const struct broker *b = r->broker;

    if (!broker_leads(b))
        return KAFKA_NOT_LEADER;
    if (b->role.kind != BROKER_SERVING || (op->txn_partitions != NULL && !broker_coordinates(b))) {
        out->error_message = BYTES_LIT("the new leader is still taking over");
        return KAFKA_NOT_ENOUGH_REPLICAS;
    }
    if (!lacks_replicas(r, t->config.min_insync_replicas))
        return KAFKA_OK;
    out->error_message =
        bytes_str(arena_printf(&r->arena, "%d nodes are in sync, but min.insync.replicas is %d",
                               node_view_count_in_sync(b), t->config.min_insync_replicas));
    return KAFKA_NOT_ENOUGH_REPLICAS;
}

// Remembers a producer that must retry its first batch (see check_first_sequence).
static void note_deferred(struct request *r, struct bytes records)
{
    struct batch_header h;

    if (batch_read(records, &h, NULL) == 0 && h.producer_id >= 0 && h.base_sequence == 0 &&
        !fail_switch("first_batch_overtaken"))
        r->session->put_off_producer = h.producer_id;
}

// Names the leader beside each NOT_LEADER error, which saves a Metadata request (KIP-951).
static void add_leader_hints(struct request *r, struct produce_response *res)
{
    int32_t leader = node_view_leader(r->broker);

    if (leader == NO_LEADER || r->q.version < LEADER_HINT_SINCE)
        return;
    for (int32_t i = 0; i < res->responses.n; i++) {
        struct produce_response_topic *t = &res->responses.items[i];

        for (int32_t k = 0; k < t->partition_responses.n; k++) {
            struct produce_response_partition *p = &t->partition_responses.items[k];

            if (p->error_code != KAFKA_NOT_LEADER)
                continue;
            p->current_leader.leader_id = leader;
            p->current_leader.leader_epoch = r->broker->role.epoch;
            res->node_endpoints.n = 1;
        }
    }
    if (r->session->listener == NULL) // a relayed client must keep its address
        res->node_endpoints.n = 0;
    if (res->node_endpoints.n == 0)
        return;
    struct node_endpoint at = node_view_endpoint(r, leader);

    API_ARRAY(r, res->node_endpoints, produce_response_node_endpoint, 1);
    *res->node_endpoints.items =
        (struct produce_response_node_endpoint){at.node, at.host, at.port, at.rack};
}

// --- appending ---
// Returns false while the partition is being opened. Errors go into the part's response.
static bool try_open(struct request *r, struct produce_part *part)
{
    int rc = 0;

    if (part->slot == NULL && part->out->error_code == KAFKA_OK)
        rc =
            slot_try_get_by_id(&r->broker->slots, part->topic, part->out->index, &part->slot, NULL);
    else if (part->slot != NULL && atomic_load(&part->slot->deleted))
        rc = LEAT_ENOTFOUND;
    if (rc < 0 && rc != LEAT_EBUSY)
        part->out->error_code = api_slot_error(rc, false);
    return rc != LEAT_EBUSY;
}

// Checks with the coordinator that the batch belongs to an open transaction. With KIP-890, Produce
// itself adds its partitions to the transaction, all at once to save coordinator writes.
static int16_t transaction_error(struct request *r, const struct produce_part *part)
{
    const struct produce_request *q = r->body;
    struct produce_op *op = r->op;
    bool adds = r->q.version >= ADDS_ITSELF_SINCE;
    struct txn_event ev = {.kind = adds ? TXN_ADD : TXN_WRITE,
                           .producer = {part->header.producer_id, part->header.producer_epoch},
                           .n_partitions = adds && part == op->parts ? (size_t)op->n_parts : 1};

    if (op->txn_partitions == NULL)
        return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    ev.partitions = &op->txn_partitions[part - op->parts];
    int16_t error = request_admit_txn(r, q->transactional_id, &ev, ABORTABLE_SINCE);
    return error == KAFKA_COORDINATOR_NOT_AVAILABLE ? KAFKA_STORAGE_ERROR : error;
}

// Rejects a batch from an unknown producer whose sequence is not 0, in two cases only:
// - With KIP-890 each transaction starts at sequence 0, so a higher one means lost records.
// - The producer's first batch got a retriable error, and its second must not overtake it.
// Otherwise any sequence is accepted, because the producer's state may simply have expired.
static int check_first_sequence(const struct request *r, const struct produce_part *part,
                                struct err *e)
{
    const struct batch_header *h = &part->header;
    struct producer_state known;
    bool starts_at_zero =
        (h->attributes & BATCH_TRANSACTIONAL) && r->q.version >= ADDS_ITSELF_SINCE;
    bool was_deferred = h->producer_id >= 0 && h->producer_id == r->session->put_off_producer;

    if ((!starts_at_zero && !was_deferred) || h->base_sequence == 0 ||
        partition_producer_state(part->slot->partition, h->producer_id, &known))
        return 0;
    return err_set(e, LEAT_ESEQUENCE, "producer %lld: sequence %d %s; expected 0",
                   (long long)h->producer_id, h->base_sequence,
                   starts_at_zero ? "begins a transaction"
                                  : "follows a batch that must be retried");
}

// Appends a batch, or sets its error in the response. Returns false if it must be retried later.
static bool try_append(struct request *r, struct produce_part *part)
{
    struct produce_response_partition *out = part->out;
    struct partition *p = part->slot->partition;
    struct append_result result;
    struct err e = {0};

    if (part->header.attributes & BATCH_TRANSACTIONAL) {
        int16_t error = transaction_error(r, part);
        if (error == KAFKA_CONCURRENT_TRANSACTIONS)
            return false;
        out->error_code = error;
        if (error != KAFKA_OK)
            return true;
        // The id is that of the transactional id, which this principal may write.
        permission_assign_producer(r, part->header.producer_id);
    }
    int rc = check_first_sequence(r, part, &e);
    // Casting const away is safe: the request owns the batch, into which the log writes its offset.
    if (rc == 0)
        rc = partition_try_append(p, (uint8_t *)(uintptr_t)part->records.p, &part->header, &result,
                                  &e);
    if (rc == LEAT_EBUSY)
        return false;
    if (rc == LEAT_ESTOPPED && r->broker->config.replicated) { // the role is about to change
        out->error_code = KAFKA_NOT_LEADER;
        note_deferred(r, part->records);
        return true;
    }
    if (rc < 0) {
        out->error_code = produce_reject(r, out, produce_error_code(rc), e.text);
        err_wrap(&e, rc, "append to %s/%d refused", partition_topic(p), partition_index(p));
        if (rc != LEAT_ENOSPC) // a full disk is already logged by the partition
            produce_log_rejection(r->broker, &e);
        return true;
    }
    out->base_offset =
        result.duplicate && fail_switch("duplicate_at_zero") ? 0 : result.base_offset;
    out->log_append_time_ms = result.append_time;
    out->log_start_offset = result.start_offset;
    part->end_offset = result.end_offset;
    atomic_fetch_add_explicit(&r->broker->produced_bytes, (int64_t)part->records.n,
                              memory_order_relaxed);
    return true;
}

// Validates a batch against its schemas. Returns false until that has succeeded or failed.
static bool try_validate(struct request *r, struct produce_part *part)
{
    if (part->validation == NULL || part->out->error_code != KAFKA_OK)
        return true;
    if (!schema_validation_run(r, part->validation, part->records, part->out)) {
        r->wait.deadline = part->validation->due_ms;
        return false;
    }
    part->validation = NULL;
    if (part->out->error_code == KAFKA_NOT_ENOUGH_REPLICAS && part->header.base_sequence == 0)
        r->session->put_off_producer = part->header.producer_id;
    return true;
}

// Appends the request's remaining batches. If it returns false, call it again by r->wait.deadline.
static bool try_append_all(struct request *r)
{
    struct produce_op *op = r->op;

    r->wait.deadline = INT64_MAX;
    for (; op->n_appended < op->n_parts; op->n_appended++) {
        struct produce_part *part = &op->parts[op->n_appended];

        if (part->out->error_code == KAFKA_OK && is_deposed(r)) {
            part->out->error_code = KAFKA_NOT_LEADER;
            note_deferred(r, part->records);
        }
        if (!try_validate(r, part) || !try_open(r, part) ||
            (part->out->error_code == KAFKA_OK && !try_append(r, part)))
            return false;
        op->failed |= part->out->error_code != KAFKA_OK;
    }
    return true;
}

static int16_t reject_owned(struct request *r, const struct topic *t,
                            struct produce_response_partition *out)
{
    struct err e;

    (void)!topic_owner_refuse(t, "be written by clients", &e);
    return produce_reject(r, out, KAFKA_TOPIC_AUTHORIZATION_FAILED, e.text);
}

static int16_t add_part(struct request *r, const struct produce_request_topic *topic,
                        const struct produce_request_partition *in,
                        struct produce_response_partition *out)
{
    bool by_id = r->q.version >= TOPIC_IDS_SINCE;
    struct metadata *m = &r->broker->metadata;
    struct topic *t =
        by_id ? metadata_topic_by_id(m, topic->topic_id) : metadata_topic(m, topic->name);
    struct bytes records = in->records;
    struct batch_header h;
    struct produce_op *op = r->op;

    if (t == NULL && by_id)
        return KAFKA_UNKNOWN_TOPIC_ID;
    int16_t error =
        t != NULL ? permission_check_topic(r, t) : permission_check(r, ACL_TOPIC, topic->name);
    if (error != KAFKA_OK) {
        out->error_message = permission_message(r);
        return error;
    }
    if (t == NULL || in->index < 0 || in->index >= t->n_partitions)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    error = role_error(r, t, out);
    if (error != KAFKA_OK) {
        note_deferred(r, records);
        return error;
    }
    if (t->internal && !metadata_is_internal(bytes_str(t->name)))
        return produce_reject(r, out, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                              "only the server writes to this topic");
    if (t->internal)
        return produce_reject(r, out, KAFKA_INVALID_TOPIC, "the topic is internal");
    if (t->config.owner != 0)
        return reject_owned(r, t, out);
    error = produce_validate(r, t, &records, &h, out);
    if (error != KAFKA_OK)
        return error;
    if (!(h.attributes & BATCH_TRANSACTIONAL) &&
        (error = permission_claim_producer(r, h.producer_id)) != KAFKA_OK)
        return produce_reject(r, out, error, "the producer id was not given to this principal");
    if (op->txn_partitions != NULL)
        op->txn_partitions[op->n_parts] =
            (struct txn_partition){arena_copy(&r->arena, bytes_str(t->name)), in->index};
    op->parts[op->n_parts] = (struct produce_part){.topic = t->id,
                                                   .records = records,
                                                   .header = h,
                                                   .min_in_sync = t->config.min_insync_replicas,
                                                   .validation = schema_validation_new(r, t),
                                                   .out = out};
    try_open(r, &op->parts[op->n_parts++]); // starts opening the partition in the background
    return out->error_code;
}

// --- waiting ---
static void produce_drop(struct request *r)
{
    struct produce_op *op = r->op;

    for (int i = 0; i < op->n_parts; i++)
        if (op->parts[i].slot != NULL)
            slot_unref(op->parts[i].slot);
    op->n_parts = 0;
}

static void produce_reply(struct request *r)
{
    const struct produce_request *q = r->body;
    struct produce_op *op = r->op;

    produce_drop(r);
    if (op->failed && !broker_leads(r->broker))
        add_leader_hints(r, op->response);
    if (q->acks != 0)
        request_reply(r, op->response);
    else if (op->failed)
        request_abort(r);
    else
        request_reply_nothing(r);
}

// Returns the offset below which records satisfy the request's acks. A transaction's records always
// wait for the disk, since it can be committed after a power cut, with whatever is left of it.
static int64_t acked_end(const struct request *r, const struct produce_part *part)
{
    const struct produce_request *q = r->body;
    const struct partition *p = part->slot->partition;

    if (!r->broker->config.durable && (part->header.attributes & BATCH_TRANSACTIONAL))
        return partition_flushed(p);
    if (q->acks != 1)
        return partition_hw(p);
    return r->broker->config.durable ? partition_flushed(p) : partition_end(p);
}

// Returns whether the batch has met the request's acks or has failed, which sets its error code.
static bool is_settled(struct request *r, struct produce_part *part, bool expired)
{
    if (part->out->error_code != KAFKA_OK)
        return true;
    if (is_deposed(r)) {
        part->out->error_code = KAFKA_NOT_LEADER;
        note_deferred(r, part->records);
    } else if (acked_end(r, part) >= part->end_offset) {
        if (!lacks_replicas(r, part->min_in_sync))
            return true;
        part->out->error_code = KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
    } else if (partition_state(part->slot->partition, NULL) == PARTITION_READY && !expired &&
               !atomic_load(&part->slot->deleted)) {
        return false;
    } else {
        part->out->error_code = expired ? KAFKA_TIMED_OUT : KAFKA_STORAGE_ERROR;
    }
    ((struct produce_op *)r->op)->failed = true;
    part->out->base_offset = -1;
    return true;
}

static bool all_settled(struct request *r, bool expired)
{
    struct produce_op *op = r->op;

    while (op->n_settled < op->n_parts && is_settled(r, &op->parts[op->n_settled], expired))
        op->n_settled++;
    return op->n_settled == op->n_parts;
}

static bool produce_check(struct wait *w, bool expired)
{
    struct request *r = container_of(w, struct request, wait);

    if (!all_settled(r, expired))
        return false;
    produce_reply(r);
    return true;
}

static void await_acks(struct request *r)
{
    const struct produce_request *q = r->body;
    struct produce_op *op = r->op;

    if (q->acks == 0 || all_settled(r, false)) {
        produce_reply(r);
        return;
    }
    r->wait.check = produce_check;
    r->wait.deadline = broker_now(r->broker) + (q->timeout_ms > 0 ? q->timeout_ms : 0);
    waits_add(&r->broker->waits, &r->wait);
    for (int i = op->n_settled; i < op->n_parts; i++)
        if (op->parts[i].slot != NULL)
            wait_on(&r->wait, op->parts[i].slot->partition);
    request_unstall(r);
}

static bool stalled_check(struct wait *w, bool expired)
{
    struct request *r = container_of(w, struct request, wait);

    (void)expired;
    if (!try_append_all(r))
        return false;
    await_acks(r);
    return true;
}

// --- the request ---
static int count_partitions(const struct produce_request *q)
{
    int n = 0;

    for (int32_t i = 0; i < q->topic_data.n; i++)
        n += q->topic_data.items[i].partition_data.n;
    return n;
}

static void produce_topic(struct request *r, const struct produce_request_topic *in,
                          struct produce_response_topic *out, int16_t error)
{
    struct produce_op *op = r->op;

    out->name = in->name;
    out->topic_id = in->topic_id;
    API_ARRAY(r, out->partition_responses, produce_response_partition, in->partition_data.n);
    for (int32_t i = 0; i < in->partition_data.n; i++) {
        struct produce_response_partition *p = &out->partition_responses.items[i];

        p->index = in->partition_data.items[i].index;
        p->base_offset = -1;
        p->error_code =
            error != KAFKA_OK ? error : add_part(r, in, &in->partition_data.items[i], p);
        op->failed |= p->error_code != KAFKA_OK;
    }
}

void api_produce(struct request *r)
{
    const struct produce_request *q = r->body;
    struct produce_op *op = arena_zalloc(&r->arena, sizeof *op);
    int16_t error = q->acks < -1 || q->acks > 1 ? KAFKA_INVALID_REQUIRED_ACKS : KAFKA_OK;

    r->op = op;
    r->drop = produce_drop;
    op->epoch = r->broker->role.epoch;
    op->response = WIRE_NEW(&r->arena, produce_response, 1);
    op->response->throttle_time_ms = api_throttle(r, QUOTA_PRODUCE, r->frame->n);
    op->parts = arena_alloc(&r->arena, (size_t)count_partitions(q) * sizeof *op->parts);
    if (!bytes_is_null(q->transactional_id))
        op->txn_partitions =
            arena_alloc(&r->arena, (size_t)count_partitions(q) * sizeof *op->txn_partitions);
    API_ARRAY(r, op->response->responses, produce_response_topic, q->topic_data.n);
    for (int32_t i = 0; i < q->topic_data.n; i++)
        produce_topic(r, &q->topic_data.items[i], &op->response->responses.items[i], error);
    if (try_append_all(r)) {
        await_acks(r);
        return;
    }
    request_stall(r);
    r->wait.check = stalled_check;
    waits_add(&r->broker->waits, &r->wait);
}
