// SPDX-License-Identifier: Apache-2.0
//
// Commits the job's offsets to a consumer group, so that standard Kafka dashboards show its lag.
// The job never resumes from these offsets, and continues if the commit fails.
#include "runtime/connect/kafka/source_internal.h"

#include "runtime/base/diagnostic.h"

enum { EVERY_MS = 5000, LAST_WAIT_MS = 300 };

void lag_stop(struct lag_committer *t, const struct rdk *rdk)
{
    if (t->status != NULL)
        rdk->rd_kafka_queue_destroy(t->status);
    t->status = NULL;
}

static void warn_once(struct lag_committer *t, struct kafka_source *in, rd_kafka_resp_err_t code)
{
    bool forbidden = code == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED;

    if (!t->warned && (forbidden || code == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID)) {
        warn_job(CODE("permission-missing"), in->job,
                 "the cluster's tools cannot show the job's lag: %s %s",
                 forbidden ? "it needs Read on group"
                           : "give another --prefix, because something else uses group",
                 in->group);
        t->warned = true;
    }
}

static void poll_response(struct lag_committer *t, struct kafka_source *in, int wait_ms)
{
    rd_kafka_event_t *response =
        t->status ? in->rdk->rd_kafka_queue_poll(t->status, wait_ms) : NULL;

    if (response == NULL)
        return;
    warn_once(t, in, in->rdk->rd_kafka_event_error(response));
    in->rdk->rd_kafka_event_destroy(response);
    lag_stop(t, in->rdk);
}

static void commit(struct lag_committer *t, struct kafka_source *in, rd_kafka_t *rk)
{
    const struct rdk *rdk = in->rdk;
    rd_kafka_topic_partition_list_t *list = rdk->rd_kafka_topic_partition_list_new(0);

    pthread_mutex_lock(&in->lock);
    for (size_t i = 0; i < in->n_parts; i++) {
        const struct kafka_source_part *p = in->parts[i];
        if (p->confirmed >= 0 && !p->aside)
            rdk->rd_kafka_topic_partition_list_add(list, p->state.topic, p->state.partition)
                ->offset = p->confirmed;
    }
    pthread_mutex_unlock(&in->lock);
    if (list->cnt > 0) {
        t->committed_ms = kafka_source_now();
        t->status = rdk->rd_kafka_queue_new(rk);
        if (rdk->rd_kafka_commit_queue(rk, list, t->status, NULL, NULL) != 0)
            lag_stop(t, rdk);
    }
    rdk->rd_kafka_topic_partition_list_destroy(list);
}

void lag_commit(struct lag_committer *t, struct kafka_source *in, rd_kafka_t *rk, bool last)
{
    int wait_ms = last ? LAST_WAIT_MS : 0;
    rd_kafka_message_t *m;

    // If the group's ACLs deny everything, librdkafka reports that here, not as a commit result.
    while ((m = in->rdk->rd_kafka_consumer_poll(rk, 0)) != NULL) {
        warn_once(t, in, m->err);
        in->rdk->rd_kafka_message_destroy(m);
    }
    poll_response(t, in, wait_ms);
    if (t->status != NULL || (!last && kafka_source_now() - t->committed_ms < EVERY_MS))
        return;
    commit(t, in, rk);
    poll_response(t, in, wait_ms);
}
