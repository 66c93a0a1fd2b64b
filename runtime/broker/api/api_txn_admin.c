// SPDX-License-Identifier: Apache-2.0
//
// ListTransactions and DescribeTransactions (KIP-664). Both report only durable states.
#include "runtime/broker/api/api_handlers.h"

#include <stdlib.h>

#include "runtime/broker/topic_name_regex.h"

static void describe(struct request *r, struct describe_transactions_response_transaction *out)
{
    const struct txn *t = txns_find(&r->broker->txns, out->transactional_id);

    out->error_code = permission_check(r, ACL_TRANSACTIONAL_ID, out->transactional_id);
    if (out->error_code != KAFKA_OK)
        return;
    if (t == NULL) {
        out->error_code =
            out->transactional_id.n == 0 ? KAFKA_INVALID_REQUEST : KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
        return;
    }
    if (r->arena.used > r->arena.limit) { // repeated ids have made the response too large
        out->error_code = KAFKA_INVALID_REQUEST;
        return;
    }
    out->transaction_state = bytes_str(txn_state_name(t->state));
    out->transaction_timeout_ms = t->timeout_ms;
    out->transaction_start_time_ms = t->started_ms;
    out->producer_id = t->producer.id;
    out->producer_epoch = t->producer.epoch;
    out->topics.items = WIRE_NEW(&r->arena, describe_transactions_response_topic, t->n_partitions);
    for (size_t i = 0; i < t->n_partitions;) {
        struct describe_transactions_response_topic *topic = &out->topics.items[out->topics.n];

        topic->topic = t->partitions[i].topic;
        topic->partitions.items = txn_topic_run(t, &i, &r->arena, &topic->partitions.n);
        out->topics.n += permission_shows(r, ACL_TOPIC, topic->topic);
    }
}

void api_describe_transactions(struct request *r)
{
    const struct describe_transactions_request *q = r->body;
    struct describe_transactions_response res = {0};

    API_ARRAY(r, res.transaction_states, describe_transactions_response_transaction,
              q->transactional_ids.n);
    for (int32_t i = 0; i < q->transactional_ids.n; i++) {
        res.transaction_states.items[i].transactional_id = q->transactional_ids.items[i];
        describe(r, &res.transaction_states.items[i]);
    }
    request_reply(r, &res);
}

// Returns the requested states as a bit set. Unknown names are reported in the response.
static unsigned wanted_states(struct request *r, struct list_transactions_response *res)
{
    const struct list_transactions_request *q = r->body;
    unsigned wanted = q->state_filters.n == 0 ? ~0u : 0;

    res->unknown_state_filters.items =
        arena_alloc(&r->arena, (size_t)q->state_filters.n * sizeof(struct bytes));
    for (int32_t i = 0; i < q->state_filters.n; i++) {
        struct bytes name = q->state_filters.items[i];
        enum txn_state s = TXN_EMPTY;

        while (s < TXN_ABSENT && !bytes_eq_str(name, txn_state_name(s)))
            s++;
        if (bytes_eq_str(name, txn_state_name(s)))
            wanted |= 1u << s;
        else if (!bytes_eq_str(name, "PrepareEpochFence")) // a Kafka state that leat never has
            res->unknown_state_filters.items[res->unknown_state_filters.n++] = name;
    }
    return wanted & ~(1u << TXN_ABSENT);
}

static int id_cmp(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

// Applies the duration and producer id filters. The request's producer ids must be sorted.
static bool is_wanted(const struct list_transactions_request *q, const struct txn *t, int64_t now)
{
    if (q->duration_filter >= 0 && now - t->started_ms <= q->duration_filter)
        return false;
    return q->producer_id_filters.n == 0 ||
           bsearch(&t->producer.id, q->producer_id_filters.items, (size_t)q->producer_id_filters.n,
                   sizeof(int64_t), id_cmp) != NULL;
}

static void filter_by_pattern(struct request *r, struct bytes pattern,
                              struct list_transactions_response *res)
{
    struct list_transactions_response_transaction *all = res->transaction_states.items;
    size_t n = (size_t)res->transaction_states.n;
    struct bytes *ids = arena_alloc(&r->arena, n * sizeof *ids);

    for (size_t i = 0; i < n; i++)
        ids[i] = all[i].transactional_id;
    if (pattern_filter(pattern, ids, &n, NULL) < 0) {
        res->error_code = KAFKA_INVALID_REGULAR_EXPRESSION;
        n = 0;
    }
    for (size_t from = 0, to = 0; to < n; from++)
        if (bytes_eq(all[from].transactional_id, ids[to]))
            all[to++] = all[from];
    res->transaction_states.n = (int32_t)n;
}

void api_list_transactions(struct request *r)
{
    struct list_transactions_request *q = r->body;
    const struct hashmap *all = &r->broker->txns.by_id;
    struct list_transactions_response res = {0};
    unsigned states = wanted_states(r, &res);
    int64_t now = clock_wall_ms(r->broker->config.clock);
    void *value;

    if (q->producer_id_filters.n > 0)
        qsort(q->producer_id_filters.items, (size_t)q->producer_id_filters.n, sizeof(int64_t),
              id_cmp);
    res.transaction_states.items =
        WIRE_NEW(&r->arena, list_transactions_response_transaction, all->n);
    for (size_t i = 0; hashmap_next(all, &i, NULL, &value);) {
        const struct txn_entry *x = value;

        if ((states & 1u << x->txn.state) != 0 && is_wanted(q, &x->txn, now) &&
            permission_shows(r, ACL_TRANSACTIONAL_ID, x->id))
            res.transaction_states.items[res.transaction_states.n++] =
                (struct list_transactions_response_transaction){
                    x->id, x->txn.producer.id, bytes_str(txn_state_name(x->txn.state))};
    }
    if (q->transactional_id_pattern.n > 0)
        filter_by_pattern(r, q->transactional_id_pattern, &res);
    request_reply(r, &res);
}
