// SPDX-License-Identifier: Apache-2.0
//
// WriteTxnMarkers, as Kafka's tools send it to abort a hanging transaction (KIP-664): one abort
// marker for one partition. Any other form is inter-broker traffic, and is rejected.
//
// A transaction that the coordinator still has open is aborted in all of its partitions, to keep it
// atomic. The single requested marker is written only if the coordinator does not know it.
#include "runtime/base/trace.h"
#include "runtime/broker/txn/markers.h"
#include "runtime/broker/api/txn_request.h"
#include "runtime/log/transactions.h"

static void fill_marker(struct request *r, const struct write_txn_markers_request_marker *in,
                        struct write_txn_markers_response_marker *out, int16_t error)
{
    out->producer_id = in->producer_id;
    API_ARRAY(r, out->topics, write_txn_markers_response_topic, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        struct write_txn_markers_response_topic *t = &out->topics.items[i];

        t->name = in->topics.items[i].name;
        API_ARRAY(r, t->partitions, write_txn_markers_response_partition,
                  in->topics.items[i].partition_indexes.n);
        for (int32_t k = 0; k < t->partitions.n; k++)
            t->partitions.items[k] = (struct write_txn_markers_response_partition){
                in->topics.items[i].partition_indexes.items[k], error};
    }
}

static void reply(struct request *r, int16_t error, struct txn_producer p)
{
    const struct write_txn_markers_request *q = r->body;
    struct write_txn_markers_response res = {.markers.n = q->markers.n};

    (void)p;
    if (error == KAFKA_OK)
        api_audit_change(r, ACL_TOPIC, q->markers.items->topics.items->name,
                         "aborted any open transaction of producer %lld",
                         (long long)q->markers.items->producer_id);
    res.markers.items =
        WIRE_NEW(&r->arena, write_txn_markers_response_marker, (size_t)q->markers.n);
    for (int32_t i = 0; i < q->markers.n; i++)
        fill_marker(r, &q->markers.items[i], &res.markers.items[i], error);
    request_reply(r, &res);
}

static void drop(struct request *r)
{
    markers_free(r->op);
}

static bool check(struct wait *w, bool expired)
{
    struct request *r = container_of(w, struct request, wait);
    int rc = broker_coordinates(r->broker) ? markers_advance(r->op, NULL) : LEAT_EFENCED;

    (void)expired;
    if (rc == LEAT_EBUSY)
        return false;
    drop(r);
    reply(r, rc == 0 ? KAFKA_OK : api_slot_error(rc, false), TXN_NOBODY);
    return true;
}

static void abort_orphan(struct request *r, struct txn_producer who, struct txn_partition where)
{
    struct producer_state known;
    struct slot *s;
    bool is_open;
    int rc = request_slot(r, where.topic, where.index, &s, NULL);

    if (request_await_slots(r, r->broker->apis->dispatch))
        return;
    if (rc < 0) {
        reply(r, api_slot_error(rc, false), who);
        return;
    }
    is_open = partition_producer_state(s->partition, who.id, &known) && known.txn_first_offset >= 0;
    slot_unref(s);
    if (!is_open || known.epoch != who.epoch) {
        reply(r, is_open ? KAFKA_INVALID_PRODUCER_EPOCH : KAFKA_OK, who);
        return;
    }
    trace(TRACE_INFO, "transactions",
          "aborting the transaction of producer %lld in %.*s/%d on an administrator's request",
          (long long)who.id, BYTES_FMT(where.topic), where.index);
    struct txn_partition *kept = memcpy(arena_alloc(&r->arena, sizeof where), &where, sizeof where);
    r->op =
        markers_new(r->broker,
                    &(struct txn_marker){who.id, who.epoch, false,
                                         known.coordinator_epoch > 0 ? known.coordinator_epoch : 0},
                    kept, 1);
    r->drop = drop;
    r->wait.check = check;
    r->wait.deadline = INT64_MAX;
    if (!check(&r->wait, false))
        waits_add(&r->broker->waits, &r->wait);
}

void api_write_txn_markers(struct request *r)
{
    const struct write_txn_markers_request *q = r->body;
    const struct write_txn_markers_request_marker *m = q->markers.items;
    struct link *open = &r->broker->txns.open;
    struct txn_event ev = {.kind = TXN_ABORT};
    struct txn_partition where;

    if (q->markers.n != 1 || m->transaction_result || m->topics.n != 1 ||
        m->topics.items->partition_indexes.n != 1) {
        reply(r, KAFKA_CLUSTER_AUTHORIZATION_FAILED, TXN_NOBODY);
        return;
    }
    ev.producer = (struct txn_producer){m->producer_id, m->producer_epoch};
    where =
        (struct txn_partition){m->topics.items->name, m->topics.items->partition_indexes.items[0]};
    for (struct link *l = open->next; l != open; l = l->next) {
        const struct txn_entry *x = container_of(l, struct txn_entry, open);

        if (x->txn.producer.id == m->producer_id && txn_includes(&x->txn, &where)) {
            request_call_txn(r, x->id, &ev, INT16_MAX, reply);
            return;
        }
    }
    abort_orphan(r, ev.producer, where);
}
