// SPDX-License-Identifier: Apache-2.0
//
// The metadata thread polls the state of an external cluster, so that other threads can read the
// latest result without blocking. Once a second it does the following:
//
//   ping     requests the brokers and the cluster id; a failure ends the round. The first response
//            counts only if one of the brokers is reachable at its advertised address.
//   create   creates the configured topics, until each has been seen to exist
//
// One slow response is not an outage: the cluster counts as unreachable when a connection has
// failed or after SILENT_MS without a response. Each job polls its own inputs on a separate thread
// (source_metadata.c), so that a leaderless partition does not block other jobs.
#include "runtime/connect/kafka/metadata_thread.h"

#include <stdatomic.h>
#include <stdio.h>

#include "runtime/base/clock.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/base/thread_start.h"
#include "runtime/connect/kafka/topic_admin.h"
#include "runtime/connect/kafka/consumer_handle.h"
#include "runtime/base/thread.h"
#include "runtime/client/kafka/advertised_listener_check.h"

enum { ROUND_MS = 1000, RETRY_MS = 100, END_MS = 400, SILENT_MS = 3000, REFUSED_MS = 30000 };

struct external {
    atomic_int refs;    // references: the creator, the metadata thread and each job's source
    struct arena arena; // holds `config`
    const struct external_config *config;
    struct rdk rdk;
    struct consumer_handle consumer;
    struct thread thread;
    int64_t *create_at; // per configured topic: when to try creating it; INT64_MAX: it exists

    pthread_mutex_t lock;  // guards the fields below
    struct hashmap limits; // maps an output topic's name to its max.message.bytes (int64_t *)
    struct external_status status;
};

static int open_consumer(struct external *x, struct err *e)
{
    static const struct kafka_property defaults[] = {
        {"socket.timeout.ms", "30000"}, {"metadata.recovery.strategy", "none"}, {0}};
    static const struct kafka_property fixed[] = {{"allow.auto.create.topics", "false"}, {0}};

    consumer_handle_close(&x->consumer);
    return consumer_handle_open(&x->consumer, defaults, fixed, e);
}

static bool has_ended(void *wakeup)
{
    return wakeup_ended(wakeup);
}

// Requests the broker list. The request names a dummy topic, or librdkafka would fetch all topics.
static int ping(struct external *x, struct err *e)
{
    const struct rd_kafka_metadata *md = NULL;
    int64_t sent_ms = clock_mono_ms(clock_system());
    char name[256];

    snprintf(name, sizeof name, "_%s.none", x->config->prefix);
    if (external_metadata(&x->rdk, x->consumer.rk, name, consumer_handle_timeout_ms(&x->consumer),
                          &md, NULL) != 0) {
        consumer_handle_poll(&x->consumer);
        if (x->consumer.last_error.code != 0)
            return err_set(e, LEAT_ECONNECT, "%s", x->consumer.last_error.text);
        return err_set(e, LEAT_ETIMEDOUT, "cannot reach %s: no response",
                       x->config->access.brokers);
    }
    struct advertised advertised = {x->config->access.brokers,
                                    consumer_handle_timeout_ms(&x->consumer), has_ended,
                                    &x->thread.wakeup};
    if (!x->status.reached && advertised_any(&advertised, md, e) != 0) {
        x->rdk.rd_kafka_metadata_destroy(md);
        return LEAT_ECONNECT;
    }
    char *id = x->rdk.rd_kafka_clusterid(x->consumer.rk, 0);
    consumer_handle_succeeded(&x->consumer, sent_ms);
    pthread_mutex_lock(&x->lock);
    x->status.reached = true;
    x->status.why[0] = 0;
    x->status.n_brokers = md->broker_cnt;
    if (id != NULL)
        snprintf(x->status.cluster_id, sizeof x->status.cluster_id, "%s", id);
    pthread_mutex_unlock(&x->lock);
    x->rdk.rd_kafka_mem_free(x->consumer.rk, id);
    x->rdk.rd_kafka_metadata_destroy(md);
    return 0;
}

static void record_failure(struct external *x, int rc, struct err *e)
{
    consumer_handle_failed(&x->consumer, e);
    if (rc == LEAT_ETIMEDOUT && clock_mono_ms(clock_system()) - x->consumer.failing_ms < SILENT_MS)
        return;
    pthread_mutex_lock(&x->lock);
    snprintf(x->status.why, sizeof x->status.why, "%s", e->text);
    pthread_mutex_unlock(&x->lock);
}

static void log_existing_topic(const struct external_topic_spec *spec,
                               const struct source_topic *is)
{
    if (spec->n_partitions > 0 && spec->n_partitions != is->n_partitions)
        warn_server(CODE("setting-without-effect"), "topics",
                    "topic %s keeps its %d partition%s, although the settings specify %d",
                    spec->name, is->n_partitions, plural(is->n_partitions), spec->n_partitions);
}

// Creates a topic if it is missing. Checks with Describe first, which needs fewer permissions.
static void create(struct external *x, const struct external_topic_spec *spec, int64_t *at)
{
    int64_t now = clock_mono_ms(clock_system());
    struct source_topic topic;
    struct err e;

    if (now < *at || wakeup_ended(&x->thread.wakeup))
        return;
    int rc = external_describe(&x->rdk, x->consumer.rk, spec->name,
                               consumer_handle_timeout_ms(&x->consumer), &topic, &e);
    if (rc == 0)
        log_existing_topic(spec, &topic);
    if (rc == LEAT_ENOTFOUND)
        rc = external_create(&x->rdk, x->consumer.rk, spec,
                             consumer_handle_timeout_ms(&x->consumer), &e);
    if (rc == LEAT_ECONNECT)
        return;
    if (rc != 0 && *at == 0)
        warn_server(CODE("operation-failed"), "kafka", "%s", e.text);
    *at = rc == 0 ? INT64_MAX : now + REFUSED_MS;
}

// Pings the cluster and creates missing topics. Returns the milliseconds until the next call.
static int64_t do_round(struct external *x)
{
    struct err e;
    int rc =
        x->consumer.rk == NULL || consumer_handle_is_stale(&x->consumer) ? open_consumer(x, &e) : 0;

    if (rc == 0)
        rc = ping(x, &e);
    if (rc != 0) {
        record_failure(x, rc, &e);
        return RETRY_MS;
    }
    for (size_t i = 0; i < x->config->n_topics && x->config->create; i++)
        create(x, &x->config->topics[i], &x->create_at[i]);
    return ROUND_MS;
}

static void *thread_main(void *arg)
{
    struct external *x = arg;

    while (wakeup_wait(&x->thread.wakeup, do_round(x)))
        continue;
    consumer_handle_close(&x->consumer);
    external_unref(x);
    return NULL;
}

static void describe_library(int version, struct external_status *s)
{
    struct err defect;

    snprintf(s->library, sizeof s->library, "%d.%d.%d", version >> 24, version >> 16 & 0xff,
             version >> 8 & 0xff);
    if (rdk_flaw(version, &defect) != 0)
        snprintf(s->limitation, sizeof s->limitation, "%s", defect.text);
}

static const struct kafka_property *copy_properties(struct arena *a,
                                                    const struct kafka_property *from, size_t n)
{
    struct kafka_property *to = arena_alloc(a, n * sizeof *to);

    for (size_t i = 0; i < n; i++)
        to[i] =
            (struct kafka_property){arena_strdup(a, from[i].name), arena_strdup(a, from[i].value)};
    return to;
}

// Copies the configuration, since a detached thread (thread.h) outlives the caller's copy.
static const struct external_config *copy_config(struct arena *a,
                                                 const struct external_config *from)
{
    struct external_config *c = arena_alloc(a, sizeof *c);
    struct external_topic_spec *topics = arena_alloc(a, from->n_topics * sizeof *topics);

    *c = *from;
    c->access.brokers = arena_strdup(a, c->access.brokers);
    c->access.properties = copy_properties(a, c->access.properties, c->access.n_properties);
    c->prefix = arena_strdup(a, c->prefix);
    c->topics = topics;
    for (size_t i = 0; i < c->n_topics; i++) {
        topics[i] = from->topics[i];
        topics[i].name = arena_strdup(a, topics[i].name);
        topics[i].settings = copy_properties(a, topics[i].settings, (size_t)topics[i].n_settings);
    }
    return c;
}

int external_open(struct external **out, const struct external_config *c, struct err *e)
{
    struct external *x = heap_zalloc(sizeof *x);
    int rc = rdk_load(&x->rdk, e);

    x->refs = 1;
    arena_init(&x->arena);
    x->config = c = copy_config(&x->arena, c);
    x->consumer = (struct consumer_handle){.rdk = &x->rdk, .access = &c->access};
    x->create_at = heap_zalloc((c->n_topics + 1) * sizeof *x->create_at);
    pthread_mutex_init(&x->lock, NULL);
    hashmap_init(&x->limits, 0);
    wakeup_init(&x->thread.wakeup);
    if (rc == 0)
        rc = open_consumer(x, e);
    if (rc == 0) {
        describe_library(x->rdk.version, &x->status);
        x->thread.started =
            thread_start(&x->thread.id, "kafka-metadata", thread_main, external_ref(x)) == 0;
        x->refs -= !x->thread.started;
        if (!x->thread.started)
            rc = err_set(e, LEAT_ENOMEM, "cannot start a thread for the cluster");
    }
    *out = rc == 0 ? x : NULL;
    if (rc != 0)
        external_close(x);
    return rc;
}

void external_close(struct external *x)
{
    if (x == NULL)
        return;
    thread_end(&x->thread, END_MS);
    external_unref(x);
}

struct external *external_ref(struct external *x)
{
    x->refs++;
    return x;
}

void external_unref(struct external *x)
{
    if (--x->refs > 0)
        return;
    consumer_handle_close(&x->consumer);
    arena_deinit(&x->arena);
    heap_free(x->create_at);
    wakeup_deinit(&x->thread.wakeup);
    hashmap_deinit(&x->limits);
    pthread_mutex_destroy(&x->lock);
    heap_free(x);
}

void external_status(struct external *x, struct external_status *out)
{
    pthread_mutex_lock(&x->lock);
    *out = x->status;
    pthread_mutex_unlock(&x->lock);
}

const struct rdk *external_rdk(const struct external *x)
{
    return &x->rdk;
}

void external_set_limit(struct external *x, const char *topic, int64_t bytes)
{
    pthread_mutex_lock(&x->lock);
    int64_t *limit = hashmap_get(&x->limits, bytes_str(topic));
    if (limit == NULL) {
        limit = arena_alloc(&x->arena, sizeof *limit);
        (void)hashmap_put(&x->limits, bytes_str(topic), limit);
    }
    *limit = bytes;
    pthread_mutex_unlock(&x->lock);
}

int64_t external_limit(struct external *x, const char *topic)
{
    pthread_mutex_lock(&x->lock);
    const int64_t *limit = hashmap_get(&x->limits, bytes_str(topic));
    int64_t bytes = limit != NULL ? *limit : 0;
    pthread_mutex_unlock(&x->lock);
    return bytes;
}

const struct external_config *external_config_of(const struct external *x)
{
    return x->config;
}
