// SPDX-License-Identifier: Apache-2.0
//
// A probe refetches a record that was read before, to verify that the log was not replaced. It uses
// librdkafka's simple consumer API, which starts one partition without affecting others.
#include "runtime/connect/kafka/source_internal.h"

enum { RETRY_MS = 1000, SILENT_MS = 30000 };

static void stop(struct probe *p)
{
    struct kafka_source *in = p->part->in;

    in->rdk->rd_kafka_consume_stop(p->topic, p->partition);
    in->rdk->rd_kafka_queue_cb_event_enable(p->queue, NULL, NULL);
    in->rdk->rd_kafka_queue_destroy(p->queue);
    in->rdk->rd_kafka_topic_destroy(p->topic);
    pthread_mutex_lock(&in->lock);
    p->part->probed = false;
    pthread_mutex_unlock(&in->lock);
    *p = (struct probe){0};
}

void probes_stop(struct probe probes[PROBES_MAX])
{
    for (struct probe *p = probes; p < probes + PROBES_MAX; p++)
        if (p->part != NULL)
            stop(p);
}

// Finds the next partition from index *i that needs a record refetched, and starts the refetch.
static void start(struct probe *p, struct kafka_source *in, rd_kafka_t *rk, size_t *i)
{
    pthread_mutex_lock(&in->lock);
    for (; *i < in->n_parts && p->part == NULL; ++*i) {
        struct kafka_source_part *part = in->parts[*i];
        const struct partition_state_check *c = &part->state.check;

        if (!c->open || c->out_of_range_ms != 0 || part->probed || part->topic->status.code != 0 ||
            kafka_source_now() < part->probe_ms)
            continue;
        part->probed = true;
        *p = (struct probe){.part = part,
                            .partition = part->state.partition,
                            .offset = c->mark.offset,
                            .check_id = c->id,
                            .since_ms = kafka_source_now()};
    }
    pthread_mutex_unlock(&in->lock);
    if (p->part == NULL)
        return;
    p->topic = in->rdk->rd_kafka_topic_new(rk, p->part->topic->name, NULL);
    ASSERT(p->topic != NULL); // the name is valid: the cluster has returned metadata for it
    p->queue = in->rdk->rd_kafka_queue_new(rk);
    in->rdk->rd_kafka_queue_cb_event_enable(p->queue, kafka_source_on_queue, &in->poller.wakeup);
    in->rdk->rd_kafka_consume_start_queue(p->topic, p->partition, p->offset, p->queue);
}

// Reports a refetched record, or the fetch error, to the check for a replaced log. A corrupt record
// is treated as deleted.
static void apply_result(struct probe *p, struct source_mark found, const struct err *why)
{
    struct external_partition *f = &p->part->state;

    if (why->code == 0) {
        partition_state_found(f, found);
    } else if (why->code == LEAT_ECORRUPT) {
        partition_state_found(f, (struct source_mark){.offset = p->offset + 1});
    } else if (why->code == LEAT_EBUSY) {
        f->check.error = *why;
        p->part->probe_ms = kafka_source_now() + RETRY_MS;
    } else {
        f->check.out_of_range_ms = kafka_source_now();
        p->part->probe_ms = kafka_source_now() + RETRY_MS;
        kafka_source_refresh(p->part->in, POLL_ALL_NOW);
    }
}

static bool poll_probe(struct probe *p)
{
    struct kafka_source *in = p->part->in;
    rd_kafka_message_t *m = in->rdk->rd_kafka_consume_queue(p->queue, 0);
    struct source_mark found = {0};
    struct err why = {0};

    if (m != NULL && m->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        struct batch_record r = kafka_source_record(in->rdk, m);
        found = fetch_buffer_mark_of(&r);
    } else if (m != NULL && m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        found.offset = m->offset;
        why.code = m->offset <= p->offset ? LEAT_ERANGE : 0;
    } else if (m != NULL) {
        kafka_source_error(p->part, m, &why);
    }
    pthread_mutex_lock(&in->lock);
    bool wanted = p->part->state.check.id == p->check_id;
    if (wanted && m != NULL)
        apply_result(p, found, &why);
    pthread_mutex_unlock(&in->lock);
    if (m == NULL)
        return !wanted;
    in->rdk->rd_kafka_message_destroy(m);
    return true;
}

bool probes_turn(struct probe probes[PROBES_MAX], struct kafka_source *in, rd_kafka_t *rk)
{
    bool changed = false, in_time = true;
    size_t i = 0;

    for (struct probe *p = probes; p < probes + PROBES_MAX; p++) {
        if (p->part != NULL && poll_probe(p)) {
            stop(p);
            changed = true;
        }
        if (p->part != NULL && kafka_source_now() - p->since_ms > SILENT_MS)
            in_time = false;
    }
    for (struct probe *p = probes; p < probes + PROBES_MAX; p++)
        if (p->part == NULL)
            start(p, in, rk, &i);
    if (changed) {
        wakeup_signal(&in->fetcher.wakeup);
        kafka_source_wake(in);
    }
    return in_time;
}
