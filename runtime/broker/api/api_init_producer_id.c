// SPDX-License-Identifier: Apache-2.0
//
// InitProducerId. Requests with a transactional id go to the coordinator (txn_state_machine.h). A
// producer that is only idempotent gets a new id and epoch 0, even if it sends its old ones
// (KIP-360).
#include "runtime/broker/api/batch_validation.h"
#include "runtime/broker/api/txn_request.h"

#define FENCED_SINCE 4

static void reply(struct request *r, int16_t error, struct txn_producer p)
{
    if (error == KAFKA_OK)
        permission_assign_producer(r, p.id);
    request_reply(r, &(struct init_producer_id_response){
                         .error_code = error, .producer_id = p.id, .producer_epoch = p.epoch});
}

static void init_idempotent(struct request *r)
{
    int16_t error = permission_check_idempotence(r);
    int64_t id = -1;

    if (error != KAFKA_OK) {
        reply(r, error, TXN_NOBODY);
        return;
    }
    int rc = producer_id_take(r->broker, &id);

    // Report a failure as COORDINATOR_LOADING, which clients retry. COORDINATOR_NOT_AVAILABLE would
    // make the Java producer look up a transaction coordinator, which it does not need.
    if (rc == LEAT_EBUSY)
        request_retry(r);
    else if (rc < 0)
        reply(r, KAFKA_COORDINATOR_LOADING, TXN_NOBODY);
    else
        reply(r, KAFKA_OK, (struct txn_producer){id, 0});
}

// Rejects the transaction timeout, and logs why because the response has no message field.
static void refuse_timeout(struct request *r)
{
    const struct init_producer_id_request *q = r->body;
    struct err e;

    err_set(&e, LEAT_ELIMIT,
            "transaction.timeout.ms must be from 1 to transaction.max.timeout.ms (%lld), "
            "but is %d for the producer %.*s",
            (long long)r->broker->config.transaction_max_timeout_ms, q->transaction_timeout_ms,
            BYTES_FMT(q->transactional_id));
    produce_log_rejection(r->broker, &e);
    reply(r, KAFKA_INVALID_TRANSACTION_TIMEOUT, TXN_NOBODY);
}

void api_init_producer_id(struct request *r)
{
    const struct init_producer_id_request *q = r->body;
    struct txn_event ev = {.kind = TXN_INIT,
                           .producer = {q->producer_id, q->producer_epoch},
                           .timeout_ms = q->transaction_timeout_ms};

    if (bytes_is_null(q->transactional_id))
        init_idempotent(r);
    else if (q->transactional_id.n == 0 || (q->producer_id < 0) != (q->producer_epoch < 0))
        reply(r, KAFKA_INVALID_REQUEST, TXN_NOBODY);
    else if (ev.timeout_ms <= 0 || ev.timeout_ms > r->broker->config.transaction_max_timeout_ms)
        refuse_timeout(r);
    else
        request_call_txn(r, q->transactional_id, &ev, FENCED_SINCE, reply);
}
