// SPDX-License-Identifier: Apache-2.0
//
// The poller thread makes all blocking metadata and offset requests for a job's inputs. It has its
// own connections, because a broker serves nothing else on a connection while it holds a fetch.
//
//   after SOON_MS    the last stable offsets, if records have arrived beyond them
//   every ENDS_MS    the high watermarks and then the last stable offsets, with one request per
//                    leader for each; also when the job asks
//   every ALL_MS     before that, each topic's partitions and id, and the log start offsets
//   every AUDIT_MS   an audit (input_partition_state.c) of one partition of each topic that has no
//                    id
//
// The high watermark shows the records behind an open transaction. It is listed first, so that an
// append between the two requests cannot look like a transaction. It needs a second consumer,
// because rd_kafka_offsets_for_times uses the isolation level of its handle.
//
// A poll succeeds only if every partition leader responds. The job pauses until a poll succeeds.
// The job's status shows the pause only after REPORT_MS, since leader changes are routine.
#include "runtime/connect/kafka/source_internal.h"

#include "runtime/base/array.h"
#include "runtime/base/trace.h"
#include "runtime/connect/kafka/topic_admin.h"

enum {
    SOON_MS = 10,
    BISECT_MS = 250,
    RETRY_MS = 200,
    ENDS_MS = 500,
    STALE_MS = 1500,
    ALL_MS = 2000,
    AUDIT_MS = 4000,
    REPORT_MS = 2000
};

enum offset_kind { OFFSET_START, OFFSET_HIGH, OFFSET_STABLE };

// What a poll requests. Each scope includes the earlier ones.
enum poll_scope { SCOPE_STABLE, SCOPE_HIGHS, SCOPE_ALL };

struct offset_request {
    struct kafka_source_part *part;
    int32_t partition;
    struct leader_offsets lookup;
    struct listed_high high;
};

struct poller {
    struct kafka_source *in;
    const struct rdk *rdk;
    struct consumer_handle consumer;
    struct consumer_handle uncommitted; // lists high watermarks; `consumer` tracks its failures too
    int64_t era;                        // the value of in->era when the consumers were opened
    struct probe probes[PROBES_MAX];
    struct lag_committer lag;
    struct offset_request *requests;
    size_t n_requests, cap_requests;
    int64_t ends_ms, all_ms, audit_ms; // times of the last end offset poll, full poll and audit
    int64_t highs_ms;                  // time of the last poll with high watermarks
    bool incomplete;                   // the last poll failed or missed a topic
};

static void close_consumers(struct poller *s)
{
    probes_stop(s->probes);
    lag_stop(&s->lag, s->rdk);
    consumer_handle_close(&s->consumer);
    consumer_handle_close(&s->uncommitted);
}

// Opens the consumers if needed. They are replaced whenever the job has released its inputs
// (`era` changes), because librdkafka's cached leader epochs would be wrong for a recreated topic.
static int open_consumers(struct poller *s, int64_t era, struct err *e)
{
    static const struct kafka_property defaults[] = {
        {"socket.timeout.ms", "30000"},
        {"session.timeout.ms", "1000"}, // how long a commit waits for a coordinator
        {"fetch.wait.max.ms", "10"},
        {"fetch.message.max.bytes", "65536"},
        {"fetch.max.bytes", "1048576"},
        {"fetch.error.backoff.ms", "100"},
        {"queued.min.messages", "1"},
        {"fetch.queue.backoff.ms", "5"},
        {"metadata.recovery.strategy", "none"},
        {0}};

    if (s->uncommitted.rk != NULL && era == s->era && !consumer_handle_is_stale(&s->consumer))
        return 0;
    close_consumers(s);
    s->era = era;
    int rc = kafka_source_connect(s->in, &s->consumer, CONSUMER_READS, defaults, e);
    if (rc != 0)
        return rc;
    return kafka_source_connect(s->in, &s->uncommitted, CONSUMER_LISTS_HIGHS, defaults, e);
}

// --- topics ---

static void update_topic(struct poller *s, struct kafka_source_topic *t, struct source_topic info,
                         const struct err *result)
{
    bool shrunk = t->status.code == 0 && result->code == 0 && uuid_eq(info.id, t->info.id) &&
                  info.n_partitions < t->info.n_partitions;

    if (partition_state_lasted_ms(&t->shrunk_ms, shrunk, kafka_source_now()) <
            PARTITION_STATE_CONFIRM_MS &&
        shrunk)
        return;
    t->status = *result;
    if (result->code == 0) {
        t->info = info;
        return;
    }
    t->info.hidden = info.hidden;
    s->incomplete = true;
    for (size_t i = 0; i < t->n_parts; i++) {
        t->parts[i]->state.seen.sent_ms = 0;
        t->parts[i]->state.listed_high = (struct listed_high){0};
        partition_state_suspect(&t->parts[i]->state);
    }
}

// Updates the read_uncommitted consumer's metadata cache with new partitions and leaders.
static int refresh_uncommitted(struct poller *s, const char *topic, struct err *e)
{
    const struct rd_kafka_metadata *md = NULL;
    int rc = external_metadata(s->rdk, s->uncommitted.rk, topic,
                               consumer_handle_timeout_ms(&s->consumer), &md, e);

    if (rc == 0)
        s->rdk->rd_kafka_metadata_destroy(md);
    return rc;
}

static int describe_topics(struct poller *s, struct err *e)
{
    struct kafka_source *in = s->in;
    int rc = 0;

    pthread_mutex_lock(&in->lock);
    for (size_t i = 0; i < in->n_topics && rc == 0 && !wakeup_ended(&in->poller.wakeup); i++) {
        struct kafka_source_topic *t = in->topics[i];
        struct source_topic info = {0};

        if (!t->wanted)
            continue;
        pthread_mutex_unlock(&in->lock);
        err_clear(e);
        rc = external_describe(s->rdk, s->consumer.rk, t->name,
                               consumer_handle_timeout_ms(&s->consumer), &info, e);
        if (rc == 0)
            rc = refresh_uncommitted(s, t->name, e);
        rc = rc == LEAT_ENOTFOUND ? 0 : rc;
        pthread_mutex_lock(&in->lock);
        if (rc == 0 && s->era == in->era)
            update_topic(s, t, info, e);
    }
    pthread_mutex_unlock(&in->lock);
    return rc;
}

static void audit(struct kafka_source_topic *t)
{
    for (size_t i = 0; i < t->n_parts && t->status.code == 0 && uuid_is_zero(t->info.id); i++) {
        t->audited = (t->audited + 1) % t->n_parts;
        if (partition_state_audit(&t->parts[t->audited]->state))
            return;
    }
}

// --- offsets ---

static void build_requests(struct poller *s)
{
    struct kafka_source *in = s->in;

    s->n_requests = 0;
    pthread_mutex_lock(&in->lock);
    int64_t now = kafka_source_now();
    for (size_t i = 0; i < in->n_topics; i++) {
        struct kafka_source_topic *t = in->topics[i];

        for (int32_t k = 0; t->status.code == 0 && k < t->info.n_partitions; k++) {
            struct offset_request q = {.part = kafka_source_part_of(in, t, k),
                                       .partition = k,
                                       .lookup = {.sent_ms = now, .start = -1}};

            q.lookup.position = q.part->state.buffer.position;
            ARRAY_PUSH(s->requests, s->n_requests, s->cap_requests, q);
        }
    }
    pthread_mutex_unlock(&in->lock);
}

static int leader_error(struct poller *s, const struct offset_request *q, rd_kafka_resp_err_t code,
                        struct err *e)
{
    const char *topic = q->part->topic->name;
    const struct rd_kafka_metadata *md = NULL;
    int32_t leader = -1;

    (void)err_set(e, LEAT_ECONNECT,
                  "cannot reach %s/%d: it has no leader; start one of its brokers", topic,
                  q->partition);
    if (wakeup_ended(&s->in->poller.wakeup) ||
        external_metadata(s->rdk, s->consumer.rk, topic, consumer_handle_timeout_ms(&s->consumer),
                          &md, e) != 0)
        return LEAT_ECONNECT;
    for (int i = 0; i < md->topics[0].partition_cnt; i++)
        if (md->topics[0].partitions[i].id == q->partition)
            leader = md->topics[0].partitions[i].leader;
    for (int i = 0; i < md->broker_cnt; i++)
        if (md->brokers[i].id == leader)
            (void)err_set(e, LEAT_ECONNECT,
                          "cannot reach %s:%d, the leader of %s/%d: %s. The broker must run, and "
                          "this machine must reach the address that it advertises",
                          md->brokers[i].host, md->brokers[i].port, topic, q->partition,
                          s->rdk->rd_kafka_err2str(code));
    s->rdk->rd_kafka_metadata_destroy(md);
    return LEAT_ECONNECT;
}

static void store_offset(struct offset_request *q, enum offset_kind kind, int64_t offset)
{
    if (kind == OFFSET_START)
        q->lookup.start = offset;
    else if (kind == OFFSET_HIGH)
        q->high = (struct listed_high){.sent_ms = q->lookup.sent_ms, .offset = offset};
    else
        q->lookup.stable = offset;
}

// Sends ListOffsets. If a partition gets no response, its offset stays negative.
static rd_kafka_resp_err_t list_offsets(struct poller *s, struct offset_request *q, size_t n,
                                        enum offset_kind kind, int timeout_ms)
{
    rd_kafka_t *rk = kind == OFFSET_HIGH ? s->uncommitted.rk : s->consumer.rk;

    if (wakeup_ended(&s->in->poller.wakeup))
        return RD_KAFKA_RESP_ERR__DESTROY;
    rd_kafka_topic_partition_list_t *list = s->rdk->rd_kafka_topic_partition_list_new((int)n);
    for (size_t i = 0; i < n; i++)
        s->rdk->rd_kafka_topic_partition_list_add(list, q[i].part->topic->name, q[i].partition)
            ->offset = kind == OFFSET_START ? RD_KAFKA_OFFSET_BEGINNING : RD_KAFKA_OFFSET_END;
    rd_kafka_resp_err_t code = s->rdk->rd_kafka_offsets_for_times(rk, list, timeout_ms);
    for (size_t i = 0; i < n && code == 0; i++) {
        const rd_kafka_topic_partition_t *result = &list->elems[i];

        ASSERT(result->partition == q[i].partition);
        store_offset(&q[i], kind, result->offset);
        code = result->err == 0 && result->offset < 0 ? RD_KAFKA_RESP_ERR__TIMED_OUT : result->err;
    }
    s->rdk->rd_kafka_topic_partition_list_destroy(list);
    return code;
}

// Lists all partitions' offsets. If the request keeps failing, bisects to find the bad partition.
static int request_offsets(struct poller *s, enum offset_kind kind, struct err *e)
{
    struct offset_request *q = s->requests;
    size_t n = s->n_requests;
    rd_kafka_resp_err_t code =
        n > 0 ? list_offsets(s, q, n, kind, consumer_handle_timeout_ms(&s->consumer)) : 0;

    if (code == 0)
        return 0;
    if (s->consumer.failing_ms == 0)
        return err_set(e, LEAT_ECONNECT, "the leaders of the job's inputs have not responded yet");
    while (n > 1) {
        bool responds = list_offsets(s, q, n / 2, kind, BISECT_MS + (int)s->consumer.slow_ms) == 0;

        q += responds ? n / 2 : 0;
        n = responds ? n - n / 2 : n / 2;
    }
    return leader_error(s, q, code, e);
}

// --- rounds ---

// Applies a successful poll. After a long outage it also replaces the fetcher's consumer, which may
// know only brokers that are gone.
static void succeeded(struct poller *s, int64_t began_ms)
{
    struct kafka_source *in = s->in;
    bool restart =
        s->consumer.failing_ms != 0 && kafka_source_now() - s->consumer.failing_ms >= REPORT_MS;

    consumer_handle_succeeded(&s->consumer, began_ms);
    consumer_handle_succeeded(&s->uncommitted, began_ms);
    pthread_mutex_lock(&in->lock);
    err_clear(&in->error);
    for (size_t i = 0; i < s->n_requests; i++)
        s->requests[i].lookup.stale_ms = s->ends_ms + STALE_MS + s->consumer.slow_ms;
    for (size_t i = 0; i < s->n_requests && s->era == in->era; i++) {
        const struct offset_request *q = &s->requests[i];

        if (q->high.sent_ms != 0)
            q->part->state.listed_high = q->high;
        if (partition_state_update(&q->part->state, &q->lookup))
            restart = true;
    }
    in->n_polls++;
    if (restart)
        in->assignment++;
    if (s->ends_ms - s->audit_ms >= AUDIT_MS) {
        s->audit_ms = s->ends_ms;
        for (size_t i = 0; i < in->n_topics; i++)
            audit(in->topics[i]);
    }
    pthread_mutex_unlock(&in->lock);
}

static void failed(struct poller *s, struct err *e)
{
    struct external_status cluster;

    s->incomplete = true;
    consumer_handle_failed(&s->consumer, e);
    external_status(s->in->x, &cluster);
    if (cluster.why[0] != 0)
        (void)err_set(e, LEAT_ECONNECT, "%s", cluster.why);
    else if (kafka_source_now() - s->consumer.failing_ms < REPORT_MS)
        e->code = LEAT_EAGAIN;
    pthread_mutex_lock(&s->in->lock);
    s->in->error = *e;
    pthread_mutex_unlock(&s->in->lock);
}

static void lookup(struct poller *s, int64_t era, enum poll_scope scope)
{
    bool all = scope == SCOPE_ALL;
    struct err e;
    int64_t began_ms = kafka_source_now();
    int rc = open_consumers(s, era, &e);

    s->incomplete = false;
    if (rc == 0 && all)
        rc = describe_topics(s, &e);
    consumer_handle_poll(&s->consumer);
    consumer_handle_poll(&s->uncommitted);
    if (rc != 0 && s->consumer.last_error.code != 0)
        e = s->consumer.last_error;
    else if (rc != 0 && s->uncommitted.last_error.code != 0)
        e = s->uncommitted.last_error;
    build_requests(s);
    if (rc == 0 && all)
        rc = request_offsets(s, OFFSET_START, &e);
    if (rc == 0 && scope >= SCOPE_HIGHS)
        rc = request_offsets(s, OFFSET_HIGH, &e);
    if (rc == 0)
        rc = request_offsets(s, OFFSET_STABLE, &e);
    s->ends_ms = kafka_source_now();
    s->highs_ms = scope >= SCOPE_HIGHS ? s->ends_ms : s->highs_ms;
    s->all_ms = all ? s->ends_ms : s->all_ms;
    if (rc == 0)
        succeeded(s, began_ms);
    else if (!wakeup_ended(&s->in->poller.wakeup))
        failed(s, &e);
    kafka_source_wake(s->in);
    if (rc == 0)
        lag_commit(&s->lag, s->in, s->consumer.rk, false);
}

// Returns the time of the next poll.
static int64_t due_ms(const struct poller *s)
{
    if (s->consumer.failing_ms != 0)
        return s->ends_ms + RETRY_MS;
    if (s->in->urgency == POLL_ON_TIME)
        return s->highs_ms + ENDS_MS;
    return s->ends_ms + (s->in->urgency == POLL_ENDS_SOON ? SOON_MS : 0);
}

static enum poll_scope next_scope(const struct poller *s, int64_t now)
{
    if (s->in->urgency == POLL_ALL_NOW || s->incomplete || now - s->all_ms >= ALL_MS)
        return SCOPE_ALL;
    if (s->in->urgency == POLL_ENDS_NOW || now - s->highs_ms >= ENDS_MS)
        return SCOPE_HIGHS;
    return SCOPE_STABLE;
}

// Runs one iteration of the poller thread, and returns the milliseconds to sleep.
static int64_t turn(struct poller *s)
{
    struct kafka_source *in = s->in;
    int64_t now = kafka_source_now();
    bool wanted = false;

    pthread_mutex_lock(&in->lock);
    for (size_t i = 0; i < in->n_topics; i++)
        wanted = wanted || in->topics[i]->wanted;
    int64_t era = in->era, wait = wanted ? due_ms(s) - now : ENDS_MS;
    enum poll_scope scope = next_scope(s, now);
    if (wait <= 0 || !wanted)
        in->urgency = POLL_ON_TIME;
    pthread_mutex_unlock(&in->lock);
    if (wait <= 0)
        lookup(s, era, scope);
    if (s->consumer.rk != NULL && !probes_turn(s->probes, in, s->consumer.rk))
        close_consumers(s);
    return wait > 0 ? wait : 0;
}

void *poller_run(void *arg)
{
    struct kafka_source *in = arg;
    struct poller s = {.in = in, .rdk = in->rdk};

    while (wakeup_wait(&in->poller.wakeup, turn(&s)))
        continue;
    if (s.consumer.rk != NULL && s.consumer.failing_ms == 0)
        lag_commit(&s.lag, in, s.consumer.rk, true);
    close_consumers(&s);
    heap_free(s.requests);
    kafka_source_unref(in);
    return NULL;
}
