// SPDX-License-Identifier: Apache-2.0
//
// Service discovery by heartbeats. Every process that replicates jobs appends a record to one topic
// whenever its shards change, and at a fixed interval, and follows the end of that topic:
//
//   {"format":1,"peer":"a:7072","knows_level":2,"level":1,"holds_level":true,
//    "time_ms":1790000000000,"clocks_ahead":{"b:7072":60000},
//    "jobs":[{"job":"weather","member":true,"shards":[0,3]}]}
//
// While its disk is not healthy, a process adds "bad_disk":true, and while its clock is wrong
// (process_clocks.h), "wrong_clock":true. Releases up to 0.2.0 send no time, and have no vote.
//
// A process counts as gone a session timeout after its last record. The records are hints: they
// give the owners' addresses, and the load of the other processes. Without them jobs still fail
// over, unless only the disk has failed. DescribeGroups would tell as much, but librdkafka can
// abort when that request times out.
#include "runtime/base/array.h"
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/formats.h"
#include "runtime/base/minmax.h"
#include "runtime/client/kafka/librdkafka_common_config.h"
#include "runtime/connect/kafka/consumer_handle.h"
#include "runtime/connect/kafka/election_internal.h"
#include "runtime/connect/kafka/job_resource_names.h"
#include "runtime/connect/kafka/topic_admin.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

enum {
    TURN_MS = 100,
    EVERY_MS = 2000,
    REQUEST_MS = 4000,
    RETRY_MS = 500,
    DENIED_RETRY_MS = 10 * 1000,
    FAREWELL_MS = 300,
    PROCESSES_MAX = 1024,
};

struct heartbeats {
    struct election *election;
    const struct rdk *rdk;
    char *topic;
    struct consumer_handle consumer;
    rd_kafka_t *producer;
    rd_kafka_topic_t *input, *output; // the topic's handles in the consumer and in the producer
    bool write_denied, warned;
    int64_t sent_at;
};

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

// --- records ---

static void write_clocks(const struct election *election, struct buf *out)
{
    json_put_int(out, "time_ms", clock_wall_ms(clock_system()));
    if (process_clocks_is_wrong(&election->clocks))
        json_put_bool(out, "wrong_clock", true);
    json_put_open(out, "clocks_ahead", '{');
    for (size_t i = 0; i < election->n_others; i++)
        if (election->others[i]->later_ms > PROCESS_CLOCK_SKEW_MS_MAX)
            json_put_int(out, election->others[i]->peer, election->others[i]->later_ms);
    json_put_close(out, '}');
}

static void write_record(const struct election *election, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_int(out, "format", VERSION_OF(PROCESS_HEARTBEAT));
    json_put_text(out, "peer", election->peer);
    json_put_int(out, "knows_level", FEATURE_LEVEL);
    json_put_int(out, "level", feature_level());
    json_put_bool(out, "holds_level", feature_level_is_held());
    if (election->disk != DISK_HEALTHY)
        json_put_bool(out, "bad_disk", true);
    write_clocks(election, out);
    json_put_open(out, "jobs", '[');
    for (size_t i = 0; i < election->n_groups; i++) {
        const struct owner_group *g = election->groups[i];

        json_put_open(out, NULL, '{');
        json_put_text(out, "job", g->job);
        json_put_bool(out, "member", g->member);
        json_put_open(out, "shards", '[');
        for (int k = 0; k < g->n_shards; k++)
            if (candidate_runs(&g->candidates[k]))
                json_put_int(out, NULL, k);
        json_put_close(out, ']');
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
}

static struct announced_job read_job(const struct value *entry, struct arena *a)
{
    struct announced_job job = {.name = json_get_text(entry, "job", "", a),
                                .member = json_get_flag(entry, "member", a)};
    struct value shards = json_get(entry, "shards", a), shard;
    struct value_iter each;
    struct bytes name;

    if (!value_is_array(&shards))
        return job;
    size_t n = value_count(&shards);
    job.shards = arena_alloc(a, n * sizeof *job.shards);
    value_iter_init(&each, &shards, a);
    while (job.n_shards < n && value_iter_next(&each, &name, &shard, NULL) == 1)
        if (shard.type == VALUE_INT && shard.i >= 0 && shard.i <= INT32_MAX)
            job.shards[job.n_shards++] = (int)shard.i;
    return job;
}

static void read_clocks(const struct value *root, const char *own_peer, struct announcement *out)
{
    struct arena *a = &out->arena;
    struct value ahead = json_get(root, "clocks_ahead", a);
    int64_t time_ms = json_get_int(root, "time_ms", -1, a);

    out->has_clock = time_ms >= 0 && time_ms <= DATETIME_MAX;
    if (!out->has_clock)
        return;
    out->has_wrong_clock = json_get_flag(root, "wrong_clock", a);
    out->later_ms = time_ms - clock_wall_ms(clock_system());
    out->earlier_ms = min_i64(json_get_int(&ahead, own_peer, 0, a), DATETIME_MAX);
}

static bool read_record(struct bytes json, const char *own_peer, struct announcement *out)
{
    struct arena *a = &out->arena;
    struct value root, entry;
    struct value_iter each;
    struct bytes name;

    if (value_decode(FORMAT_JSON, json, a, &root, NULL) != 0 ||
        json_get_int(&root, "format", 0, a) != VERSION_OF(PROCESS_HEARTBEAT))
        return false;
    struct value jobs = json_get(&root, "jobs", a);
    out->peer = json_get_text(&root, "peer", "", a);
    out->known_level = json_get_int(&root, "knows_level", FEATURE_LEVEL_FIRST, a);
    out->used_level = json_get_int(&root, "level", FEATURE_LEVEL_FIRST, a);
    out->holds_level = json_get_flag(&root, "holds_level", a);
    out->has_bad_disk = json_get_flag(&root, "bad_disk", a);
    read_clocks(&root, own_peer, out);
    if (!value_is_array(&jobs) || out->peer[0] == 0 || strlen(out->peer) >= STATE_LOG_PEER_SIZE)
        return false;
    size_t n = value_count(&jobs);
    out->jobs = arena_alloc(a, n * sizeof *out->jobs);
    value_iter_init(&each, &jobs, a);
    while (out->n_jobs < n && value_iter_next(&each, &name, &entry, NULL) == 1)
        out->jobs[out->n_jobs++] = read_job(&entry, a);
    return true;
}

// Compares the clocks again, and announces a new result at once. The caller holds the lock.
static void update_clocks(struct election *election)
{
    struct process_clocks clocks = {0};

    for (size_t i = 0; i < election->n_others; i++) {
        const struct announcement *other = election->others[i];

        if (other->has_clock)
            process_clocks_add(&clocks, other->later_ms, other->earlier_ms);
    }
    election->must_announce |= clocks.n_later != election->clocks.n_later ||
                               clocks.n_earlier != election->clocks.n_earlier;
    election->clocks = clocks;
}

// Forgets the processes that are gone. Stores `fresh`, unless it is NULL, and takes it over.
static void update_others(struct election *election, struct announcement *fresh)
{
    int64_t oldest = now_ms() - election->session_ms;
    bool known = false;
    size_t kept = 0;

    pthread_mutex_lock(&election->lock);
    for (size_t i = 0; i < election->n_others; i++) {
        struct announcement *other = election->others[i];
        bool replaced = fresh != NULL && strcmp(other->peer, fresh->peer) == 0;

        known = known || replaced;
        if (replaced || other->received_at < oldest || election->n_others - i >= PROCESSES_MAX)
            announcement_free(other);
        else
            election->others[kept++] = other;
    }
    bool changed = fresh != NULL || kept < election->n_others;
    election->n_others = kept;
    if (fresh != NULL) {
        ARRAY_PUSH(election->others, election->n_others, election->others_cap, fresh);
        election->must_announce = election->must_announce || !known; // introduces this process
    }
    if (changed) {
        update_clocks(election);
        election_update_owners(election);
    }
    pthread_mutex_unlock(&election->lock);
}

static void receive(struct election *election, struct bytes json)
{
    struct announcement *fresh = heap_zalloc(sizeof *fresh);

    arena_init(&fresh->arena);
    fresh->received_at = now_ms();
    if (read_record(json, election->peer, fresh) && strcmp(fresh->peer, election->peer) != 0)
        update_others(election, fresh);
    else
        announcement_free(fresh);
}

// --- the topic ---

static void on_report(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque)
{
    struct heartbeats *h = opaque;

    (void)rk;
    h->write_denied = message->err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
}

static int open_producer(struct heartbeats *h, struct err *e)
{
    static const struct kafka_property fixed[] = {
        {"allow.auto.create.topics", "false"},
        {"max.in.flight.requests.per.connection", "1"},
        {"linger.ms", "0"},
        {"message.timeout.ms", "4000"},
        {NULL, NULL},
    };
    rd_kafka_conf_t *conf = NULL;
    char text[256];
    int rc = kafka_conf_new(h->rdk, h->consumer.access, NULL, fixed, &conf, e);

    if (rc != 0)
        return rc;
    h->rdk->rd_kafka_conf_set_opaque(conf, h);
    h->rdk->rd_kafka_conf_set_dr_msg_cb(conf, on_report);
    h->producer = h->rdk->rd_kafka_new(RD_KAFKA_PRODUCER, conf, text, sizeof text);
    if (h->producer == NULL) {
        h->rdk->rd_kafka_conf_destroy(conf);
        return err_set(e, LEAT_EBUSY, "librdkafka cannot create a producer: %s", text);
    }
    h->output = h->rdk->rd_kafka_topic_new(h->producer, h->topic, NULL);
    return 0;
}

static int ensure_topic(struct heartbeats *h, struct err *e)
{
    static const struct kafka_property settings[] = {
        {"cleanup.policy", "delete"}, {"retention.ms", "3600000"}, {"segment.bytes", "16777216"}};
    struct external_topic_spec spec = {h->topic, 1, settings, ARRAY_LEN(settings)};
    struct source_topic topic;
    int rc = external_describe(h->rdk, h->consumer.rk, h->topic, REQUEST_MS, &topic, e);

    if (rc != LEAT_ENOTFOUND)
        return rc;
    rc = external_create(h->rdk, h->consumer.rk, &spec, REQUEST_MS, e);
    if (rc != LEAT_EBUSY)
        return rc;
    spec.n_settings--; // a hosted cluster may restrict segment.bytes
    return external_create(h->rdk, h->consumer.rk, &spec, REQUEST_MS, e);
}

static int topic_error(const struct heartbeats *h, rd_kafka_resp_err_t code, struct err *e)
{
    if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
        return err_set(e, LEAT_EBUSY, "needs Read and Write on topic %s", h->topic);
    return err_set(e, LEAT_EIO, "topic %s: %s", h->topic, h->rdk->rd_kafka_err2str(code));
}

static int open_clients(struct heartbeats *h, struct err *e)
{
    static const struct kafka_property fixed[] = {
        {"allow.auto.create.topics", "false"},
        {"auto.offset.reset", "error"},
        {"enable.auto.commit", "false"},
        {"topic.auto.commit.enable", "false"},
        {"queued.max.messages.kbytes", "1024"},
        {"fetch.min.bytes", "1"},
        {NULL, NULL},
    };
    int64_t start = 0, end = 0;
    int rc = consumer_handle_open(&h->consumer, NULL, fixed, e);

    if (rc == 0)
        rc = ensure_topic(h, e);
    if (rc != 0)
        return rc;
    // Resolve the end before the first heartbeat, so that the replies to it are read.
    rd_kafka_resp_err_t code = h->rdk->rd_kafka_query_watermark_offsets(h->consumer.rk, h->topic, 0,
                                                                        &start, &end, REQUEST_MS);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
        return topic_error(h, code, e);
    h->input = h->rdk->rd_kafka_topic_new(h->consumer.rk, h->topic, NULL);
    if (h->input == NULL || h->rdk->rd_kafka_consume_start(h->input, 0, end) != 0)
        return topic_error(h, RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION, e);
    return open_producer(h, e);
}

static void close_clients(struct heartbeats *h)
{
    if (h->output != NULL)
        h->rdk->rd_kafka_topic_destroy(h->output);
    if (h->producer != NULL) {
        h->rdk->rd_kafka_purge(h->producer, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
        h->rdk->rd_kafka_poll(h->producer, 0);
        h->rdk->rd_kafka_destroy(h->producer);
    }
    if (h->input != NULL) {
        h->rdk->rd_kafka_consume_stop(h->input, 0);
        h->rdk->rd_kafka_topic_destroy(h->input);
    }
    consumer_handle_close(&h->consumer);
    h->input = h->output = NULL;
    h->producer = NULL;
    h->write_denied = false;
}

// Returns a heartbeat's timestamp. Kafka refuses one that is far ahead, so if this clock is ahead
// of all the others, it is that of the latest one among them. The caller holds the lock.
static int64_t timestamp_of_heartbeat(const struct election *election)
{
    int64_t later_ms = INT64_MIN;

    for (size_t i = 0; i < election->n_others; i++)
        if (election->others[i]->has_clock)
            later_ms = max_i64(later_ms, election->others[i]->later_ms);
    bool is_ahead = later_ms != INT64_MIN && later_ms < -PROCESS_CLOCK_SKEW_MS_MAX;
    return max_i64(1, clock_wall_ms(clock_system()) + (is_ahead ? later_ms : 0));
}

// Sends a heartbeat if one is due. A lost heartbeat is replaced by the next.
static void announce(struct heartbeats *h, bool at_once)
{
    struct election *election = h->election;
    struct buf record = {0};

    pthread_mutex_lock(&election->lock);
    if (at_once || election->must_announce ||
        now_ms() - h->sent_at >= min_i64(EVERY_MS, election->session_ms / 4))
        write_record(election, &record);
    election->must_announce = false;
    int64_t timestamp = timestamp_of_heartbeat(election);
    pthread_mutex_unlock(&election->lock);
    struct bytes value = buf_bytes(&record);
    if (value.n > 0) {
        h->sent_at = now_ms();
        h->rdk->rd_kafka_producev(h->producer, RD_KAFKA_VTYPE_RKT, h->output,
                                  RD_KAFKA_VTYPE_PARTITION, 0, RD_KAFKA_VTYPE_MSGFLAGS,
                                  RD_KAFKA_MSG_F_COPY, RD_KAFKA_VTYPE_VALUE, value.p, value.n,
                                  RD_KAFKA_VTYPE_TIMESTAMP, timestamp, RD_KAFKA_VTYPE_END);
    }
    buf_deinit(&record);
}

static void set_hearing(struct election *election, bool hears)
{
    pthread_mutex_lock(&election->lock);
    if (!election->hears_others || now_ms() - election->heard_at > election->session_ms / 2)
        election->heard_since = now_ms();
    election->heard_at = now_ms();
    election->hears_others = hears;
    pthread_mutex_unlock(&election->lock);
}

// Exchanges heartbeats until an error, or until the thread must end. Reading this process's own
// records proves that both directions work.
static int exchange(struct heartbeats *h, struct err *e)
{
    int64_t heard_at = now_ms();
    int rc = 0;

    while (rc == 0 && !wakeup_ended(&h->election->heartbeats.wakeup)) {
        announce(h, false);
        rd_kafka_message_t *message = h->rdk->rd_kafka_consume(h->input, 0, TURN_MS);
        if (message != NULL && message->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
            receive(h->election, bytes_of(message->payload, message->len));
            set_hearing(h->election, true);
            heard_at = now_ms();
        } else if (message != NULL) {
            rc = topic_error(h, message->err, e);
        }
        if (message != NULL)
            h->rdk->rd_kafka_message_destroy(message);
        h->rdk->rd_kafka_poll(h->producer, 0);
        consumer_handle_poll(&h->consumer);
        update_others(h->election, NULL);
        if (h->write_denied)
            rc = topic_error(h, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED, e);
        else if (now_ms() - heard_at > h->election->session_ms + REQUEST_MS)
            rc = topic_error(h, RD_KAFKA_RESP_ERR__TIMED_OUT, e);
    }
    if (rc == 0) {
        announce(h, true);
        h->rdk->rd_kafka_flush(h->producer, FAREWELL_MS);
    }
    return rc;
}

void *process_heartbeats_run(void *election)
{
    struct heartbeats h = {.election = election};
    const struct external_config *config = external_config_of(h.election->external);
    int rc = 0;

    h.rdk = external_rdk(h.election->external);
    h.topic = heap_printf(NAME_OF_PROCESSES_TOPIC, config->prefix);
    h.consumer = (struct consumer_handle){.rdk = h.rdk, .access = &config->access};
    do {
        struct err e = {0};

        rc = open_clients(&h, &e);
        if (rc == 0)
            rc = exchange(&h, &e);
        close_clients(&h);
        set_hearing(election, false);
        update_others(election, NULL);
        if (rc == LEAT_EBUSY && !h.warned)
            warn_server(
                CODE("operation-failed"), "kafka",
                "%s; until then, the status shows no other process, jobs are not spread over the "
                "processes, and one without a standby copy may not find a job's owner",
                e.text);
        h.warned = h.warned || rc == LEAT_EBUSY;
    } while (
        wakeup_wait(&h.election->heartbeats.wakeup, rc == LEAT_EBUSY ? DENIED_RETRY_MS : RETRY_MS));
    heap_free(h.topic);
    election_unref(election);
    return NULL;
}
