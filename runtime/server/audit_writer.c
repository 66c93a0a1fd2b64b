// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/audit_writer.h"

#include <stdatomic.h>

#include "runtime/auth/audit_queue.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/trace.h"
#include "runtime/broker/access_control.h"
#include "runtime/broker/broker_role.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/record/json_put.h"
#include "runtime/server/replicated_append.h"

enum { BATCH_RECORDS_MAX = 128, RETRY_MS = 1000, SETTINGS = 5, FIXED_SETTINGS = 1 };

// leat.lua may override all but the first FIXED_SETTINGS.
static const struct broker_setting default_settings[SETTINGS] = {
    {"cleanup.policy", "delete"}, {"retention.ms", "7776000000"}, // 90 days
    {"retention.bytes", "-1"},    {"segment.ms", "86400000"},     {"segment.bytes", "67108864"},
};

struct audit_writer {
    struct audit *queue;
    struct broker *broker; // NULL: records go to the log
    struct broker_setting settings[SETTINGS];
    struct server_topic topic; // the topic with those settings
    struct slot *slot;         // the topic's partition; NULL until the first append
    pthread_t thread;
    bool running;
    atomic_bool stopping;
    pthread_mutex_t lock; // guards `error`
    struct err error;     // the reason why the last append failed; its code is 0 if it succeeded
};

// --- the topic ---

static int override_settings(struct audit_writer *w, const struct server_topic *t, struct err *e)
{
    if (t->n_partitions > 1)
        return err_set(e, LEAT_EINVAL, "it has one partition, not %d", t->n_partitions);
    for (int i = 0; i < t->n_settings; i++) {
        int k = FIXED_SETTINGS;

        while (k < SETTINGS && strcmp(w->settings[k].name, t->settings[i].name) != 0)
            k++;
        if (k == SETTINGS)
            return err_set(e, LEAT_EINVAL, "only its retention and segment size can be set, not %s",
                           t->settings[i].name);
        w->settings[k] = t->settings[i];
    }
    return 0;
}

static int create_topic(struct audit_writer *w, struct err *e)
{
    int rc = broker_create_reserved(w->broker, AUDIT_TOPIC, w->settings, SETTINGS, e);

    return rc == LEAT_EEXISTS ? 0 : rc;
}

static int prepare_topic(struct audit_writer *w, struct err *e)
{
    struct broker_topic info;
    bool exists = broker_topic_info(w->broker, BYTES_LIT(AUDIT_TOPIC), &info, NULL) == 0;
    int rc;

    if (broker_is_replicated(w->broker) && (!exists || info.n_partitions == 1))
        rc = 0; // see audit_writer_topic
    else if (!exists)
        rc = create_topic(w, e);
    else if (info.n_partitions == 1)
        rc = broker_topic_configure(w->broker, BYTES_LIT(AUDIT_TOPIC), w->settings, SETTINGS, e);
    else
        rc = err_set(e, LEAT_EINVAL,
                     "it exists with %d partitions instead of one: start without `auth`, and "
                     "delete it",
                     info.n_partitions);
    broker_reserve_topic(w->broker, AUDIT_TOPIC);
    return rc == LEAT_ENOSPC ? 0 : rc; // the server must start on a full disk, to free space
}

int audit_writer_open(struct audit_writer **out, struct audit *a, struct broker *b,
                      const struct server_topic *topics, size_t n, struct err *e)
{
    struct audit_writer *w = *out = heap_zalloc(sizeof *w);
    int rc = 0;

    w->queue = a;
    w->broker = b;
    memcpy(w->settings, default_settings, sizeof w->settings);
    w->topic = (struct server_topic){AUDIT_TOPIC, 1, w->settings, SETTINGS};
    pthread_mutex_init(&w->lock, NULL);
    if (b == NULL)
        return 0;
    for (size_t i = 0; i < n && rc == 0; i++)
        if (strcmp(topics[i].name, AUDIT_TOPIC) == 0)
            rc = override_settings(w, &topics[i], e);
    if (rc == 0)
        rc = prepare_topic(w, e);
    return rc == 0 ? 0 : err_wrap(e, rc, "the audit topic " AUDIT_TOPIC);
}

const struct server_topic *audit_writer_topic(const struct audit_writer *w)
{
    return w != NULL ? &w->topic : NULL;
}

// --- writing ---

static int hold_partition(struct audit_writer *w, struct err *e)
{
    struct broker_topic info;
    int rc = broker_topic_info(w->broker, BYTES_LIT(AUDIT_TOPIC), &info, NULL) == 0
                 ? 0
                 : create_topic(w, e);

    return rc != 0 ? rc : broker_partition(w->broker, BYTES_LIT(AUDIT_TOPIC), 0, &w->slot, e);
}

// Appends a batch. The broker's flusher syncs it, or closing the partition does. A cluster's leader
// waits for the other nodes, so that the records stay in the queue if it is deposed first.
static int append_batch(struct audit_writer *w, int32_t epoch, struct buf *batch, struct err *e)
{
    struct batch_header header;
    struct append_result result;
    int rc;

    if (broker_is_replicated(w->broker)) {
        rc = replicated_append(w->broker, w->slot, epoch, batch, e);
        return rc == LEAT_ETIMEDOUT ? 0 : rc; // appending them again would not help
    }
    rc = batch_read(buf_bytes(batch), &header, e);
    return rc != 0
               ? rc
               : partition_append(broker_slot_partition(w->slot), batch->p, &header, &result, e);
}

static int append(struct audit_writer *w, const struct audit_entry *entries, size_t n,
                  struct err *e)
{
    int32_t epoch = broker_serving_epoch(w->broker);
    struct batch_builder builder;
    struct buf copy = BUF_EMPTY;
    struct bytes batch;
    int rc = failpoint("audit_append");

    if (rc != 0)
        return err_set(e, rc, "injected");
    if (broker_is_replicated(w->broker) && epoch < 0)
        return broker_forward_audit(w->broker, entries, n, e);
    if (w->slot == NULL && (rc = hold_partition(w, e)) != 0)
        return rc;
    batch_builder_init(&builder);
    for (size_t i = 0; i < n; i++)
        batch_builder_add(&builder, entries[i].time_ms, BYTES_NULL, entries[i].json, NULL, 0);
    rc = batch_builder_finish(&builder, CODEC_NONE, &batch, e);
    if (rc == 0) {
        buf_append_bytes(&copy, batch);
        rc = append_batch(w, epoch, &copy, e);
    }
    batch_builder_deinit(&builder);
    buf_deinit(&copy);
    return rc;
}

static void note_result(struct audit_writer *w, int rc, const struct err *e)
{
    pthread_mutex_lock(&w->lock);
    bool failed_before = w->error.code != 0;
    w->error = rc != 0 ? *e : (struct err){0};
    pthread_mutex_unlock(&w->lock);
    if (rc != 0 && !failed_before)
        trace(TRACE_ERROR, "audit", "cannot write to " AUDIT_TOPIC ", so records wait: %s",
              e->text);
    else if (rc == 0 && failed_before)
        trace(TRACE_INFO, "audit", "records are written to " AUDIT_TOPIC " again");
}

// Moves the oldest records to the topic, or to the log. Returns whether it has moved any.
static bool write_batch(struct audit_writer *w, bool to_log)
{
    struct audit_entry entries[BATCH_RECORDS_MAX];
    size_t n = audit_peek(w->queue, entries, ARRAY_LEN(entries));
    struct err e = {0};

    for (size_t i = 0; i < n && to_log; i++)
        trace(entries[i].is_change ? TRACE_INFO : TRACE_WARN, "audit", "%.*s",
              BYTES_FMT(entries[i].json));
    if (n > 0 && !to_log) {
        int rc = append(w, entries, n, &e);
        bool is_election = rc == LEAT_EFENCED || rc == LEAT_ESTOPPED;

        if (!is_election || !broker_is_replicated(w->broker))
            note_result(w, rc, &e);
        if (rc != 0)
            return false;
    }
    audit_remove(w->queue, n);
    return n > 0;
}

static void *run(void *arg)
{
    struct audit_writer *w = arg;

    while (!w->stopping)
        if (!write_batch(w, w->broker == NULL))
            (void)wakeup_wait(audit_wakeup(w->queue), RETRY_MS);
    return NULL;
}

int audit_writer_start(struct audit_writer *w, struct err *e)
{
    if (w == NULL)
        return 0;
    int rc = thread_start(&w->thread, "audit", run, w);

    if (rc != 0)
        return err_errno(e, rc, "cannot start the audit thread (check ulimit -u and TasksMax)");
    w->running = true;
    return 0;
}

static void stop_thread(struct audit_writer *w)
{
    if (!w->running)
        return;
    w->stopping = true;
    wakeup_signal(audit_wakeup(w->queue));
    pthread_join(w->thread, NULL);
    w->running = false;
}

static void drain(struct audit_writer *w, bool may_append)
{
    while (may_append && write_batch(w, false))
        continue;
    while (write_batch(w, true))
        continue;
}

void audit_writer_close(struct audit_writer *w)
{
    if (w == NULL)
        return;

    bool may_append = w->running && w->broker != NULL && !broker_is_replicated(w->broker);

    stop_thread(w);
    drain(w, may_append); // makes room for the counts
    audit_close_windows(w->queue);
    drain(w, may_append);
    if (w->slot != NULL)
        broker_slot_release(w->slot);
    pthread_mutex_destroy(&w->lock);
    heap_free(w);
}

void audit_writer_status(struct audit_writer *w, struct buf *json)
{
    json_put_open(json, "audit", '{');
    json_put_text(json, "topic", w->broker != NULL ? AUDIT_TOPIC : NULL);
    json_put_int(json, "lost", audit_lost(w->queue));
    pthread_mutex_lock(&w->lock);
    json_put_text(json, "why", w->error.text);
    pthread_mutex_unlock(&w->lock);
    json_put_close(json, '}');
}
