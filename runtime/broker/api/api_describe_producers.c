// SPDX-License-Identifier: Apache-2.0
//
// DescribeProducers (KIP-664): a partition's producers and the first offsets of their open
// transactions. There may be very many, so the response is bounded and built on a worker thread.
#include "runtime/base/heap.h"
#include "runtime/broker/api/api_handlers.h"
#include "runtime/log/transactions.h"

// Limit RESPONSE_PRODUCERS_MAX (Broker, count): Producers in one DescribeProducers response. The
// remaining partitions get 44 POLICY_VIOLATION.
enum { RESPONSE_PRODUCERS_MAX = 500000 };

static void list_producers(struct request *r, struct partition *p,
                           struct describe_producers_response_partition *out)
{
    struct producer_state *known;
    size_t n = partition_producers(p, &known);

    API_ARRAY(r, out->active_producers, describe_producers_response_producer, n);
    for (size_t i = 0; i < n; i++) {
        struct describe_producers_response_producer *to = &out->active_producers.items[i];

        to->producer_id = known[i].id;
        to->producer_epoch = known[i].epoch;
        to->last_sequence = known[i].last_sequence;
        to->last_timestamp = known[i].last_timestamp;
        to->coordinator_epoch = known[i].coordinator_epoch;
        to->current_txn_start_offset = known[i].txn_first_offset;
    }
    heap_free(known);
}

static void describe_one(struct request *r, struct bytes topic, int32_t *listed,
                         struct describe_producers_response_partition *out)
{
    struct slot *s;

    out->error_code = permission_check(r, ACL_TOPIC, topic);
    if (out->error_code != KAFKA_OK) {
        out->error_message = permission_message(r);
        return;
    }
    if (*listed >= RESPONSE_PRODUCERS_MAX) {
        out->error_code = KAFKA_POLICY_VIOLATION;
        out->error_message =
            BYTES_LIT("too many producers for one response; request fewer partitions");
        return;
    }
    int rc = request_slot(r, topic, out->partition_index, &s, NULL);
    if (rc < 0) {
        out->error_code = rc == LEAT_ENOTFOUND ? api_no_topic_error(topic) : KAFKA_STORAGE_ERROR;
        return;
    }
    list_producers(r, s->partition, out);
    *listed += out->active_producers.n;
    slot_unref(s);
}

static void describe_all(struct request *r)
{
    const struct describe_producers_request *q = r->body;
    struct describe_producers_response *res = WIRE_NEW(&r->arena, describe_producers_response, 1);
    int32_t listed = 0;

    API_ARRAY(r, res->topics, describe_producers_response_topic, q->topics.n);
    for (int32_t i = 0; i < q->topics.n; i++) {
        const struct describe_producers_request_topic *t = &q->topics.items[i];
        struct describe_producers_response_topic *out = &res->topics.items[i];

        out->name = t->name;
        API_ARRAY(r, out->partitions, describe_producers_response_partition,
                  t->partition_indexes.n);
        for (int32_t k = 0; k < out->partitions.n; k++) {
            out->partitions.items[k].partition_index = t->partition_indexes.items[k];
            describe_one(r, t->name, &listed, &out->partitions.items[k]);
        }
    }
    r->op = res;
}

void api_describe_producers(struct request *r)
{
    request_offload(r, describe_all, request_reply_op);
}
