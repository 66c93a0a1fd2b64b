// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/registry/schemas_topic.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/base/plural.h"
#include "runtime/broker/broker_role.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/log/transactions.h"
#include "runtime/server/replicated_append.h"

#define TOPIC "_schemas"
#define OWN_HEADER "leat.registry"
// The segment size of _schemas: small, since the uncompacted active segment is read at startup.
#define SEGMENT_BYTES 4194304
#define TEXT_OF(n) #n
#define NUMBER_TEXT(n) TEXT_OF(n)

enum { READ_BYTES = 1024 * 1024, WARNINGS_MAX = 20 };

// These settings are stored with the topic, so schemas are kept even while the registry is off.
static const struct broker_setting settings[] = {{"cleanup.policy", "compact"},
                                                 {"segment.bytes", NUMBER_TEXT(SEGMENT_BYTES)}};

static int refuse_foreign(struct err *e)
{
    return err_set(e, LEAT_ENOTFOUND,
                   "the registry is off, because the topic " TOPIC
                   " was created or last written by another client; to take it over, stop any "
                   "registry that uses it and start leat with --registry-listen");
}

// --- reading ---

struct reading {
    struct registry *registry; // the registry to replay the records into, or NULL
    bool any, last_is_own;
    int64_t n_warnings;
    struct arena arena;
};

static void take_record(struct reading *r, const struct batch_record *record)
{
    struct header *headers;
    struct err e;

    r->any = true;
    r->last_is_own = record->n_headers == 1 &&
                     batch_record_headers(record, &r->arena, &headers, NULL) == 0 &&
                     bytes_eq_str(headers[0].name, OWN_HEADER);
    if (r->registry != NULL &&
        registry_replay(r->registry, (struct registry_record){record->key, record->value}, &e) !=
            0 &&
        r->n_warnings++ < WARNINGS_MAX)
        warn_server(CODE("foreign-records-skipped"), "registry",
                    "skipped a record in " TOPIC " at offset %lld: %s", (long long)record->offset,
                    e.text);
}

static int take_batches(struct reading *r, struct bytes batches, const struct aborted_list *aborted,
                        struct err *e)
{
    struct batch_header h;

    for (size_t pos = 0; pos < batches.n; pos += batch_size(&h)) {
        struct batch_record record;
        struct batch_iter it;
        int rc = batch_read(bytes_of(batches.p + pos, batches.n - pos), &h, e);

        if (rc != 0)
            return rc;
        if ((h.attributes & BATCH_CONTROL) || aborted_list_covers(aborted, &h))
            continue;
        arena_reset(&r->arena);
        rc = batch_iter_init(&it, bytes_of(batches.p + pos, batch_size(&h)), BATCH_INFLATED_MAX,
                             &r->arena, e);
        while (rc >= 0 && (rc = batch_iter_next(&it, &record, e)) == 1)
            take_record(r, &record);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static int read_all(struct partition *p, struct reading *r, struct err *e)
{
    int64_t at = partition_start(p), end = partition_end(p), before = -1;
    struct aborted_list aborted = {0};
    struct buf batches = BUF_EMPTY;
    int rc = partition_aborted(p, at, end, &aborted, e);

    arena_init(&r->arena);
    while (rc == 0 && at > before && at < end) {
        before = at;
        buf_clear(&batches);
        rc = partition_read(p, before, end, READ_BYTES, &batches, &at, e);
        if (rc == 0)
            rc = take_batches(r, buf_bytes(&batches), &aborted, e);
    }
    if (r->n_warnings > WARNINGS_MAX)
        warn_server(CODE("foreign-records-skipped"), "registry",
                    "skipped in " TOPIC ": %lld more record%s",
                    COUNTED(r->n_warnings - WARNINGS_MAX));
    arena_deinit(&r->arena);
    aborted_list_deinit(&aborted);
    buf_deinit(&batches);
    return rc;
}

// --- startup ---

static void release(struct schemas_topic *t)
{
    if (t->slot != NULL)
        broker_slot_release(t->slot);
    t->slot = NULL;
}

static void set_off(struct schemas_topic *t, const struct err *why)
{
    pthread_mutex_lock(&t->lock);
    t->off = *why;
    pthread_mutex_unlock(&t->lock);
}

// Reads _schemas. On failure the registry returns transient errors, so jobs wait and do not fail.
static bool read_or_turn_off(struct schemas_topic *t, struct reading *r)
{
    struct err e;
    int rc = t->slot != NULL ? 0 : broker_partition(t->broker, BYTES_LIT(TOPIC), 0, &t->slot, &e);

    if (rc == 0)
        rc = read_all(broker_slot_partition(t->slot), r, &e);
    if (rc != 0) {
        struct err why;

        err_set(&why, LEAT_ECONNECT, "the registry is off, because " TOPIC " cannot be read: %s",
                e.text);
        set_off(t, &why);
    }
    return rc == 0;
}

// Returns whether leat wrote the last record of _schemas. An empty topic counts as leat's if it has
// leat's segment.bytes.
static bool is_ours(struct schemas_topic *t, const struct broker_topic *info)
{
    struct reading r = {0};
    struct err why;

    if (info->n_partitions == 1 && !read_or_turn_off(t, &r))
        return false;
    if (info->n_partitions == 1 &&
        (r.any ? r.last_is_own : info->config.segment_bytes == SEGMENT_BYTES))
        return true;
    refuse_foreign(&why);
    set_off(t, &why);
    return false;
}

// Reserves the topic if it is the registry's, and with `replay` loads the image from it.
static int take_topic(struct schemas_topic *t, bool replay, struct err *e)
{
    struct broker *b = t->broker;
    struct broker_topic info;
    bool exists = broker_topic_info(b, BYTES_LIT(TOPIC), &info, NULL) == 0;

    set_off(t, &(struct err){0});
    if (!t->asked && (!exists || !is_ours(t, &info))) {
        release(t);
        return 0;
    }
    if (exists && info.n_partitions != 1)
        return err_set(e, LEAT_EINVAL,
                       "the topic " TOPIC " has %d partitions, and a registry needs exactly one: "
                       "delete it, or start with --registry-listen none",
                       info.n_partitions);
    if (exists && replay) {
        int rc = broker_configure_reserved(b, TOPIC, settings, ARRAY_LEN(settings), e);
        if (rc != 0)
            return err_wrap(e, rc, "topic " TOPIC);
        (void)read_or_turn_off(t, &(struct reading){.registry = t->registry});
    }
    broker_reserve_topic(b, TOPIC);
    t->is_claimed = true;
    return 0;
}

int schemas_topic_open(struct schemas_topic *t, struct broker *b, bool asked, struct registry *r,
                       struct err *e)
{
    t->broker = b;
    t->registry = r;
    t->asked = asked;
    t->log.cluster_id = broker_cluster_id(b);
    t->log.is_replicated = broker_is_replicated(b);
    int rc = take_topic(t, !t->log.is_replicated, e);

    if (t->log.is_replicated) { // this node's copy may be outdated, so its verdict does not count
        release(t);
        set_off(t, &(struct err){0});
    }
    return rc;
}

// --- leadership ---

struct loading {
    struct schemas_topic *topic;
    int32_t epoch;
};

// Fails while _schemas ends with records that a change of the leader could still take back.
static int check_replicated(struct schemas_topic *t, struct err *e)
{
    struct slot *slot;
    int rc = broker_partition(t->broker, BYTES_LIT(TOPIC), 0, &slot, NULL);

    if (rc != 0) // take_topic reports a topic that cannot be opened
        return 0;
    struct partition *p = broker_slot_partition(slot);

    if (partition_hw(p) < partition_end(p))
        rc = err_set(e, LEAT_EAGAIN, "the last change in " TOPIC " is not replicated yet");
    broker_slot_release(slot);
    return rc;
}

void schemas_topic_reserve(struct schemas_topic *t)
{
    if (!t->log.is_replicated || t->is_claimed || t->epoch >= 0)
        return;
    (void)take_topic(t, false, NULL);
    release(t);
}

static int load(void *arg, struct err *e)
{
    const struct loading *l = arg;
    struct schemas_topic *t = l->topic;

    release(t);
    if (l->epoch < 0)
        return 0;
    int rc = check_replicated(t, e);

    if (rc == 0)
        rc = take_topic(t, !fail_switch("registry_not_replayed"), e);
    if (rc == LEAT_EINVAL) { // the topic is unsuitable, which must not keep jobs from running
        e->code = LEAT_ENOTFOUND;
        set_off(t, e);
        rc = 0;
    }
    if (rc == 0 && t->off.code != 0)
        warn_server(CODE("operation-failed"), "registry", "%s", t->off.text);
    if (rc == 0)
        t->epoch = l->epoch;
    return rc;
}

int schemas_topic_lead(struct schemas_topic *t, int32_t epoch, struct err *e)
{
    if (!t->log.is_replicated || t->epoch == epoch)
        return 0;
    t->epoch = -1;
    return registry_reload(t->registry, load, &(struct loading){t, epoch}, e);
}

// --- the log ---

static int log_check(struct registry_log *log, struct err *e)
{
    struct schemas_topic *t = container_of(log, struct schemas_topic, log);
    struct broker_topic info;

    if (log->is_replicated && (t->epoch < 0 || t->epoch != broker_serving_epoch(t->broker)))
        return err_set(e, LEAT_ECONNECT,
                       "the registry runs on the cluster's leader, and is not loaded on this node: "
                       "try again");
    pthread_mutex_lock(&t->lock);
    int rc = t->off.code != 0 ? err_set(e, t->off.code, "%s", t->off.text) : 0;
    pthread_mutex_unlock(&t->lock);
    if (rc != 0)
        return rc;
    if (!t->is_claimed && broker_topic_info(t->broker, BYTES_LIT(TOPIC), &info, NULL) == 0 &&
        !info.internal)
        return refuse_foreign(e);
    return 0;
}

static int hold(struct schemas_topic *t, struct err *e)
{
    int rc = broker_create_reserved(t->broker, TOPIC, settings, ARRAY_LEN(settings), e);

    if (rc == LEAT_EEXISTS)
        rc = log_check(&t->log, e);
    if (rc != 0)
        return rc;
    t->is_claimed = true;
    return broker_partition(t->broker, BYTES_LIT(TOPIC), 0, &t->slot, e);
}

// Appends and syncs directly, because the broker's flusher may not have started yet.
static int append_and_sync(struct schemas_topic *t, struct buf *batch, struct err *e)
{
    struct partition *p = broker_slot_partition(t->slot);
    struct append_result result;
    struct batch_header h;
    int rc = batch_read(buf_bytes(batch), &h, e);

    if (rc == 0)
        rc = partition_append(p, batch->p, &h, &result, e);
    if (rc != 0)
        return rc;
    rc = failpoint("registry_appended");
    rc = rc != 0 ? err_set(e, rc, "injected") : partition_sync(p, e);
    flusher_tell(broker_flusher(t->broker), p);
    if (rc != 0)
        err_set(&t->stopped, rc, "a sync has failed, so the server must be restarted: %s", e->text);
    return rc;
}

// After a failure the log may have records that the image lacks, so the image must be loaded again.
static int append_and_replicate(struct schemas_topic *t, struct buf *batch, struct err *e)
{
    int rc = replicated_append(t->broker, t->slot, t->epoch, batch, e);

    if (rc != 0)
        t->epoch = -1;
    return rc;
}

static int build(const struct registry_record *records, size_t n, struct buf *out, struct err *e)
{
    const struct header own = {BYTES_LIT(OWN_HEADER), BYTES_LIT("1")};
    int64_t now_ms = clock_wall_ms(clock_system());
    struct batch_builder builder;
    struct bytes batch;

    batch_builder_init(&builder);
    for (size_t i = 0; i < n; i++)
        batch_builder_add(&builder, now_ms, records[i].key, records[i].value, &own, 1);
    int rc = batch_builder_finish(&builder, CODEC_NONE, &batch, e);
    if (rc == 0)
        buf_append_bytes(out, batch);
    batch_builder_deinit(&builder);
    return rc;
}

static int log_append(struct registry_log *log, const struct registry_record *records, size_t n,
                      struct err *e)
{
    struct schemas_topic *t = container_of(log, struct schemas_topic, log);
    struct buf batch = BUF_EMPTY;
    int rc = registry_check_loaded(t->registry, e);

    if (rc == 0 && t->slot == NULL)
        rc = hold(t, e);
    if (t->stopped.code != 0)
        rc = err_set(e, t->stopped.code, "%s", t->stopped.text);
    if (rc == 0)
        rc = build(records, n, &batch, e);
    if (fail_switch("registry_answers_early")) { // deliberate bug for tests: appends too late
        struct buf earlier = t->held;
        t->held = batch;
        batch = earlier;
    }
    if (rc == 0 && batch.n > 0)
        rc =
            log->is_replicated ? append_and_replicate(t, &batch, e) : append_and_sync(t, &batch, e);
    buf_deinit(&batch);
    return rc != 0 ? err_wrap(e, rc, "cannot write to " TOPIC) : 0;
}

void schemas_topic_init(struct schemas_topic *t, const char *why)
{
    *t = (struct schemas_topic){.log = {.check = log_check, .append = log_append}, .epoch = -1};
    pthread_mutex_init(&t->lock, NULL);
    err_set(&t->off, LEAT_ENOTFOUND, "the registry is off: %s", why);
}

void schemas_topic_deinit(struct schemas_topic *t)
{
    release(t);
    buf_deinit(&t->held);
    pthread_mutex_destroy(&t->lock);
}
