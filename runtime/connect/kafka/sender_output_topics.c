// SPDX-License-Identifier: Apache-2.0
//
// The sender's topic handling: finding and creating output topics, and detecting their deletion.
#include "runtime/base/clock.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "runtime/base/plural.h"
#include "runtime/connect/kafka/job_resource_names.h"
#include "runtime/connect/kafka/topic_admin.h"
#include "runtime/connect/kafka/sender_thread.h"

// How often to look for a newly created topic, since brokers learn of it later than the controller.
enum { APPEAR_ATTEMPTS = 100, APPEAR_PAUSE_MS = 30 };
// How often to recheck a topic with too few partitions, since metadata propagates with a delay.
enum { RECOUNTS = 10, RECOUNT_PAUSE_MS = 200 };
// Records younger than OLD_MS do not trigger a check of the topic's retention.
enum {
    OLD_MS = 60 * 1000,
    CLEANUP_EVERY_MS = 10 * 1000,
    USUAL_RETENTION_MS = 7 * 24 * 3600 * 1000
};

static const struct kafka_property progress_settings[] = {{"cleanup.policy", "compact"},
                                                          {"segment.bytes", "16777216"}};

static int describe(struct sender *s, const char *name, int last_ms, struct publisher_topic *out,
                    struct err *e)
{
    struct source_topic t = {0};
    struct external_status cluster;
    int rc, ms = REQUEST_FIRST_MS + 2 * s->latency_ms;

    do {
        int64_t sent = clock_mono_ms(clock_system());

        rc = external_describe(s->producer.rdk, s->producer.rk, name, ms, &t, e);
        if (rc == 0 || rc == LEAT_ENOTFOUND) {
            int64_t took = clock_mono_ms(clock_system()) - sent;
            s->latency_ms = took < REQUEST_LAST_MS ? (int)took : REQUEST_LAST_MS;
            break;
        }
        external_status(s->external, &cluster);
        ms *= 2;
    } while (ms < 2 * last_ms && cluster.why[0] == 0 && !wakeup_ended(&s->wakeup));
    // A slow broker still processes the requests that timed out, so wait longer for the next one.
    if (rc == LEAT_ECONNECT && ms >= 2 * REQUEST_LAST_MS)
        s->latency_ms = REQUEST_LAST_MS;
    *out = (struct publisher_topic){t.id, t.n_partitions};
    return rc;
}

static bool is_hidden(struct sender *s, const char *name)
{
    const struct rd_kafka_metadata *md = NULL;

    if (external_metadata(s->producer.rdk, s->producer.rk, name, REQUEST_LAST_MS, &md, NULL) != 0)
        return false;
    bool hidden = md->topics[0].err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
    s->producer.rdk->rd_kafka_metadata_destroy(md);
    return hidden;
}

// Creates a topic. Without the Describe ACL, leat cannot tell whether the topic already exists, so
// the error then lists every ACL that may be missing.
static int create(struct sender *s, const struct external_topic_spec *w, struct err *e)
{
    int rc = external_create(s->producer.rdk, s->producer.rk, w, RESPONSE_MS_MAX, e);

    if (rc == LEAT_EBUSY && is_hidden(s, w->name))
        return err_set(e, rc, "needs %sWrite and Describe on topic %s, and Create unless it exists",
                       w->name == s->progress_topic ? "Read, " : "", w->name);
    return rc;
}

static int await_topic(struct sender *s, const char *name, struct publisher_topic *out,
                       struct err *e)
{
    int rc = describe(s, name, REQUEST_LAST_MS, out, e);

    for (int i = 0;
         rc == LEAT_ENOTFOUND && i < APPEAR_ATTEMPTS && wakeup_wait(&s->wakeup, APPEAR_PAUSE_MS);
         i++)
        rc = describe(s, name, REQUEST_LAST_MS, out, e);
    return rc != LEAT_ENOTFOUND
               ? rc
               : err_set(e, LEAT_EBUSY, "needs Write and Describe on topic %s", name);
}

static void check_progress_topic(struct sender *s)
{
    struct topic_cleanup c = {.compacts = true};
    struct err why;
    int rc = external_cleanup(s->producer.rdk, s->producer.rk, s->progress_topic, REQUEST_LAST_MS,
                              &c, &why);

    s->progress_checked = rc != LEAT_ECONNECT;
    if (rc == 0 && (!c.compacts || c.deletes))
        warn_job(CODE("topic-setting-unsafe"), s->job->name,
                 "topic %s should have cleanup.policy=compact: if retention deletes the progress "
                 "record there, the job stops at its next start",
                 s->progress_topic);
}

int sender_ensure_progress_topic(struct sender *s, struct err *e)
{
    struct external_topic_spec w = {s->progress_topic, s->job->n_shards, progress_settings,
                                    ARRAY_LEN(progress_settings)};
    struct publisher_topic t;
    int rc = describe(s, w.name, REQUEST_LAST_MS, &t, e);

    if (rc == 0 && t.n_partitions < s->job->n_shards)
        return err_set(e, LEAT_ESTOPPED,
                       "%s %d has published with %d shard%s (the partitions of topic %s), not %d: "
                       "use that number, or a new job name",
                       s->job->name, s->job->version, t.n_partitions, plural(t.n_partitions),
                       w.name, s->job->n_shards);
    if (rc == 0 && !s->progress_checked)
        check_progress_topic(s);
    if (rc != LEAT_ENOTFOUND)
        return rc;
    rc = create(s, &w, e);
    if (rc != 0) {
        w.n_settings = 1; // retry without segment.bytes, which hosted clusters may restrict
        rc = create(s, &w, e);
    }
    return rc == 0 ? await_topic(s, w.name, &t, e) : rc;
}

void sender_check_versions(struct sender *s)
{
    const struct rdk *rdk = s->producer.rdk;
    const struct rd_kafka_metadata *all = NULL;
    int64_t newest = 0;

    if (!s->job->is_restored || s->versions_checked ||
        rdk->rd_kafka_metadata(s->producer.rk, 1, NULL, &all, REQUEST_LAST_MS) !=
            RD_KAFKA_RESP_ERR_NO_ERROR)
        return;
    s->versions_checked = true;

    char *prefix =
        heap_printf(NAME_OF_JOB_TOPICS, external_config_of(s->external)->prefix, s->job->name);
    for (int i = 0; i < all->topic_cnt; i++) {
        const char *name = all->topics[i].topic;
        int64_t version;

        if (bytes_starts(bytes_str(name), bytes_str(prefix)) &&
            number_parse_int(bytes_str(name + strlen(prefix)), &version) == 0 && version > newest)
            newest = version;
    }
    if (newest > s->job->version)
        warn_job(CODE("outputs-may-repeat"), s->job->name,
                 "version %d is restored, but version %lld has published too (see topic %s%lld). "
                 "If that was after the backup, its records are published again: stop the server "
                 "and restore a later backup, or expect duplicates",
                 s->job->version, (long long)newest, prefix, (long long)newest);
    heap_free(prefix);
    rdk->rd_kafka_metadata_destroy(all);
}

bool sender_lacks_progress_topic(struct sender *s)
{
    struct publisher_topic t;
    struct err why;

    return s->id != NULL &&
           describe(s, s->progress_topic, REQUEST_FIRST_MS, &t, &why) == LEAT_ENOTFOUND;
}

static bool has_published_to(const struct sender *s, const char *name)
{
    for (size_t i = 0; i < s->queue.n_targets; i++)
        if (strcmp(s->queue.targets[i]->name, name) == 0)
            return true;
    return false;
}

// Creates a missing output topic. A deleted topic is recreated with default settings only on an
// administrator's request, since the defaults could move keys to other partitions or expire
// records.
static int create_output(struct sender *s, const struct sender_output *o,
                         struct publisher_topic *out, struct err *e)
{
    const char *name = o->name;
    bool deleted = has_published_to(s, name), declared = false;
    const struct external_config *c = external_config_of(s->external);
    struct external_topic_spec w = {.name = name};

    if (!c->create)
        return err_set(e, LEAT_ENOTFOUND,
                       "waits for its output topic %s to exist (create = false), or for permission "
                       "to write to it",
                       name);
    for (size_t i = 0; i < c->n_topics; i++)
        if (strcmp(c->topics[i].name, name) == 0) {
            w = c->topics[i];
            declared = true;
        }
    if (deleted && !declared && !o->rebind && !s->me.accepts)
        return err_set(e, LEAT_ENOTFOUND,
                       "output topic %s has been deleted, or leat needs Write and Describe on "
                       "topic %s. Create it with the partitions and settings that it needs (`leat "
                       "topics create`), or list it under `topics` in leat.lua",
                       name, name);
    int rc = create(s, &w, e);
    if (rc == 0 && deleted)
        warn_job(CODE("topic-recreated"), s->job->name,
                 "output topic %s was deleted, and is recreated with %s", name,
                 declared ? "the settings in leat.lua" : "the cluster's default settings");
    return rc == 0 ? await_topic(s, name, out, e) : rc;
}

// Refreshes the topic's max.message.bytes. On a timeout or without permission, keeps the old value.
static void find_limit(struct sender *s, const char *name)
{
    struct topic_cleanup c = {0};
    struct err why;

    if (external_cleanup(s->producer.rdk, s->producer.rk, name, REQUEST_LAST_MS, &c, &why) == 0)
        external_set_limit(s->external, name, c.batch_bytes);
}

int sender_find_outputs(struct sender *s, struct err *e)
{
    for (size_t i = 0; i < s->n_outputs; i++) {
        struct sender_output *o = &s->outputs[i];
        struct publisher_topic t;

        if (o->target != NULL)
            continue;
        int rc = describe(s, o->name, REQUEST_LAST_MS, &t, e);
        if (rc == LEAT_ENOTFOUND)
            rc = create_output(s, o, &t, e);
        for (int k = 0;
             rc == 0 && !o->rebind && k < RECOUNTS && send_queue_is_wider(&s->queue, o->name, t) &&
             wakeup_wait(&s->wakeup, RECOUNT_PAUSE_MS);
             k++)
            rc = describe(s, o->name, REQUEST_LAST_MS, &t, e);
        if (rc != 0)
            return rc;
        find_limit(s, o->name);
        pthread_mutex_lock(&s->lock);
        o->target = send_queue_bind(&s->queue, o->name, t, o->rebind);
        pthread_mutex_unlock(&s->lock);
    }
    return 0;
}

static bool needs_check(struct sender *s, const struct target *t)
{
    if (t->state == TARGET_REPLACED || clock_mono_ms(clock_system()) < t->describe_at)
        return false;
    pthread_mutex_lock(&s->lock);
    bool waits = target_has_batches(t);
    pthread_mutex_unlock(&s->lock);
    return waits;
}

bool sender_check_topics(struct sender *s)
{
    bool lost = false;

    for (size_t i = 0; i < s->queue.n_targets; i++) {
        struct target *t = s->queue.targets[i];
        enum target_state was = t->state;
        struct publisher_topic now;
        struct err why;

        if (!needs_check(s, t))
            continue;
        int rc = describe(s, t->name, REQUEST_LAST_MS, &now, &why);
        t->describe_at = clock_mono_ms(clock_system()) + SENDER_CHECK_MS;
        if (rc != 0 && rc != LEAT_ENOTFOUND)
            break;
        pthread_mutex_lock(&s->lock);
        target_compare(t, rc == 0 ? &now : NULL);
        pthread_mutex_unlock(&s->lock);
        lost = lost || (was == TARGET_PRESENT && t->state != was);
        if (t->state != was)
            s->job->wake(s->job->arg);
    }
    s->checked_ms = clock_mono_ms(clock_system());
    return lost;
}

static void check_age(struct sender *s, struct target *t, int64_t age_ms)
{
    struct topic_cleanup c = {.deletes = true, .retention_ms = USUAL_RETENTION_MS};
    struct err why;
    int rc = external_cleanup(s->producer.rdk, s->producer.rk, t->name, REQUEST_LAST_MS, &c, &why);

    t->cleanup_at = clock_mono_ms(clock_system()) + CLEANUP_EVERY_MS;
    if ((rc != 0 && rc != LEAT_EBUSY) || !c.deletes || c.log_append_time || c.retention_ms < 0 ||
        age_ms <= c.retention_ms)
        return;
    t->cleanup_at = INT64_MAX;
    if (rc == 0)
        warn_job(CODE("topic-setting-unsafe"), s->job->name,
                 "publishes event times to %s that are older than its retention.ms of %lld. Apache "
                 "Kafka measures retention from a record's timestamp, and may delete them at once: "
                 "raise that setting",
                 t->name, (long long)c.retention_ms);
    else
        warn_job(CODE("topic-setting-unsafe"), s->job->name,
                 "publishes event times to %s that are over a week old. Apache Kafka may delete "
                 "them at once unless retention.ms is longer; to check that, leat %s",
                 t->name, why.text);
}

void sender_warn_of_old_times(struct sender *s)
{
    int64_t now = clock_mono_ms(clock_system()), wall = clock_wall_ms(clock_system());

    for (size_t i = 0; i < s->queue.n_shipment; i++) {
        const struct queued_batch *p = s->queue.shipment[i];
        struct batch_header h;

        if (now >= p->queue->target->cleanup_at &&
            batch_read(bytes_of(p->batch, p->n), &h, NULL) == 0 && h.max_timestamp >= 0 &&
            wall - h.max_timestamp > OLD_MS && !wakeup_ended(&s->wakeup))
            check_age(s, p->queue->target, wall - h.max_timestamp);
    }
}
