// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/entity_topic_monitor.h"

#include <stdatomic.h>

#include "runtime/base/clock.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/thread.h"
#include "runtime/base/thread_start.h"
#include "runtime/connect/kafka/consumer_handle.h"
#include "runtime/connect/kafka/metadata_thread.h"
#include "runtime/connect/kafka/topic_admin.h"
#include "runtime/connect/record_appender.h"

enum {
    CHECK_MS = LEAT_TESTING ? 1000 : 10000,
    REFUSED_MS = 1000, // the pause after a bad verdict
    RETRY_MS = 100,    // the pause after an attempt without a verdict
    END_MS = 400,
};

struct entity_topic_monitor {
    atomic_int refs; // the job and the thread, which may be detached
    struct external *external;
    struct thread thread;
    struct consumer_handle client;
    char *name, *commands_topic, *events_topic;
    bool has_seen_events; // the event topic has existed, so an empty one must not replace it

    pthread_mutex_t lock;           // guards the fields below
    const struct external_job *job; // NULL once the job has detached
    struct err verdict;
};

static void release(struct entity_topic_monitor *m)
{
    if (--m->refs > 0) {
        return;
    }
    wakeup_deinit(&m->thread.wakeup);
    pthread_mutex_destroy(&m->lock);
    external_unref(m->external);
    heap_free(m->name);
    heap_free(m->commands_topic);
    heap_free(m->events_topic);
    heap_free(m);
}

static bool is_declared(const struct external_config *c, const char *topic)
{
    for (size_t i = 0; i < c->n_topics; i++) {
        if (strcmp(c->topics[i].name, topic) == 0) {
            return true;
        }
    }
    return false;
}

// Creates a missing topic, and returns LEAT_EAGAIN if it is about to appear.
static int create(struct entity_topic_monitor *m, const char *topic, struct err *e)
{
    static const struct kafka_property settings[] = {{"cleanup.policy", "delete"},
                                                     {"max.message.bytes", ENTITY_BATCH_BYTES},
                                                     {"retention.ms", "-1"},
                                                     {"retention.bytes", "-1"}};
    const struct external_config *c = external_config_of(m->external);
    bool is_events = topic == m->events_topic;
    struct external_topic_spec spec = {topic, 1, settings, is_events ? 4 : 2};

    if (is_events && m->has_seen_events) {
        return err_set(e, LEAT_EBUSY,
                       "topic %s, which holds the job's events, has been deleted, or leat needs "
                       "Describe on it: restore it",
                       topic);
    }
    if (!c->create || is_declared(c, topic)) {
        return err_set(e, LEAT_EBUSY, "waits for topic %s: create it with one partition%s", topic,
                       is_events ? " and retention.ms=-1" : "");
    }
    int rc = external_create(m->client.rdk, m->client.rk, &spec,
                             consumer_handle_timeout_ms(&m->client), e);
    return rc == 0 ? LEAT_EAGAIN : rc;
}

static int read_settings(struct entity_topic_monitor *m, const char *topic,
                         struct topic_cleanup *out, struct err *e)
{
    int timeout_ms = consumer_handle_timeout_ms(&m->client);
    struct source_topic found = {0};
    int rc = external_describe(m->client.rdk, m->client.rk, topic, timeout_ms, &found, e);

    *out = (struct topic_cleanup){.retention_ms = -1, .retention_bytes = -1};
    if (rc == LEAT_ENOTFOUND && found.hidden) {
        return e->code = LEAT_EBUSY;
    }
    if (rc == LEAT_ENOTFOUND) {
        return create(m, topic, e);
    }
    return rc == 0 ? external_cleanup(m->client.rdk, m->client.rk, topic, timeout_ms, out, e) : rc;
}

// Returns 0 or LEAT_EBUSY, which are verdicts, or another error if there is none.
static int inspect(struct entity_topic_monitor *m, struct err *e)
{
    struct topic_cleanup c;
    int rc = read_settings(m, m->commands_topic, &c, e);

    if (rc == 0 && c.compacts) {
        return err_set(e, LEAT_EBUSY,
                       "topic %s is compacted, and would lose commands: run `leat topics set %s "
                       "cleanup.policy=delete`",
                       m->commands_topic, m->commands_topic);
    }
    if (rc == 0) {
        rc = read_settings(m, m->events_topic, &c, e);
        m->has_seen_events = m->has_seen_events || rc == 0;
    }
    if (rc == 0 && (c.compacts || c.retention_ms >= 0 || c.retention_bytes >= 0)) {
        return err_set(e, LEAT_EBUSY,
                       "topic %s may lose events, which must be kept forever: run `leat topics set "
                       "%s cleanup.policy=delete retention.ms=-1 retention.bytes=-1`",
                       m->events_topic, m->events_topic);
    }
    return rc;
}

static void publish(struct entity_topic_monitor *m, const struct err *verdict)
{
    pthread_mutex_lock(&m->lock);
    if (m->job != NULL &&
        (verdict->code != m->verdict.code || strcmp(verdict->text, m->verdict.text) != 0)) {
        if (verdict->code != 0) {
            warn_job(CODE("topic-setting-unsafe"), m->name, "%s", verdict->text);
        }
        m->verdict = *verdict;
        m->job->wake(m->job->arg);
    }
    pthread_mutex_unlock(&m->lock);
}

// Checks the topics once, and returns the milliseconds until the next check.
static int64_t do_round(struct entity_topic_monitor *m)
{
    static const struct kafka_property fixed[] = {{"allow.auto.create.topics", "false"}, {0}};
    int64_t began_ms = clock_mono_ms(clock_system());
    struct err e = {0};
    int rc = 0;

    if (m->client.rk == NULL || consumer_handle_is_stale(&m->client)) {
        consumer_handle_close(&m->client);
        rc = consumer_handle_open(&m->client, NULL, fixed, &e) != 0 ? LEAT_ECONNECT : 0;
    }
    if (rc == 0) {
        rc = inspect(m, &e);
        consumer_handle_poll(&m->client);
    }
    if (rc == LEAT_ECONNECT) {
        consumer_handle_failed(&m->client, &e);
    }
    if (rc != 0 && rc != LEAT_EBUSY) {
        return RETRY_MS;
    }
    consumer_handle_succeeded(&m->client, began_ms);
    publish(m, rc == 0 ? &(struct err){0} : &e);
    return rc == 0 ? CHECK_MS : REFUSED_MS;
}

static void *thread_main(void *arg)
{
    struct entity_topic_monitor *m = arg;

    while (wakeup_wait(&m->thread.wakeup, do_round(m))) {
    }
    consumer_handle_close(&m->client);
    release(m);
    return NULL;
}

struct entity_topic_monitor *entity_topic_monitor_new(struct external *x,
                                                      const struct external_job *job,
                                                      const struct plan_commands *topics)
{
    struct entity_topic_monitor *m = heap_alloc(sizeof *m);

    *m = (struct entity_topic_monitor){
        .refs = 2,
        .external = external_ref(x),
        .client = {.rdk = external_rdk(x), .access = &external_config_of(x)->access},
        .name = heap_strdup(job->name),
        .commands_topic = heap_strdup(topics->commands_topic),
        .events_topic = heap_strdup(topics->events_topic),
        .job = job,
        .verdict.code = LEAT_EAGAIN};
    pthread_mutex_init(&m->lock, NULL);
    wakeup_init(&m->thread.wakeup);
    m->thread.started = thread_start(&m->thread.id, "kafka-entities", thread_main, m) == 0;
    if (!m->thread.started) {
        m->refs--;
        err_set(&m->verdict, LEAT_ESTOPPED,
                "cannot start a thread to check topic %s: reload the job", m->events_topic);
    }
    return m;
}

int entity_topic_monitor_check(struct entity_topic_monitor *m, struct err *e)
{
    pthread_mutex_lock(&m->lock);
    int rc = m->verdict.code;
    if (rc != 0) {
        *e = m->verdict;
    }
    pthread_mutex_unlock(&m->lock);
    return rc;
}

void entity_topic_monitor_free(struct entity_topic_monitor *m)
{
    if (m == NULL) {
        return;
    }
    pthread_mutex_lock(&m->lock);
    m->job = NULL;
    pthread_mutex_unlock(&m->lock);
    thread_end(&m->thread, END_MS);
    release(m);
}
