// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/state_topic.h"

#include "runtime/base/clock.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/connect/kafka/earlier_run.h"
#include "runtime/connect/kafka/job_resource_names.h"
#include "runtime/connect/kafka/producer.h"
#include "runtime/connect/kafka/state_topic_reader.h"
#include "runtime/connect/kafka/topic_admin.h"

#define KEY_FORMAT VERSION_OF(STATE_TOPIC_KEY)
enum {
    SLICE_MS = 50,
    RECORDS_IN_FLIGHT = 16,
    // A large shipment takes several transactions, so that none times out and standbys keep up.
    TRANSACTION_BYTES = 32 << 20,
    // A broker may learn of a new topic later than the controller, so one answer proves nothing.
    MISSING_MS = 2000,
    MISSING_PAUSE_MS = 50,
};

enum record_kind { KIND_CREATION = 'c', KIND_FENCE = 'f', KIND_DATA = 'd' };

struct record_key {
    uint8_t format, kind;
    struct uuid log;
};

static_assert(sizeof(struct record_key) == 18, "the key is stored as it is in memory");

struct state_topic {
    struct state_log log;
    struct external *external;
    struct candidate *candidate;
    char *job, *topic, *transactional_id, *name;
    int shard, n_shards;
    struct wakeup wakeup; // the event that `interrupt` ends
    struct state_topic_reader reader;
    struct earlier_run_search *search; // NULL if there is no plan
    struct uuid id;                    // the log's id; zero if it must be read again
    int64_t end;                       // the highest end offset seen with that id
    bool settings_checked;             // whether the topic with that id has suitable settings
    bool warned; // whether the missing permission to check them has been logged
    struct job_producer producer;
    struct owner_term term;
    int64_t began_at; // the time at which the open transaction began; 0: none is open
    size_t transaction_bytes;
};

static struct state_topic *of(struct state_log *log)
{
    return container_of(log, struct state_topic, log);
}

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

static int check_interrupt(struct state_topic *t, struct err *e)
{
    return wakeup_ended(&t->wakeup) ? err_set(e, LEAT_ECANCELED, "the job is stopping") : 0;
}

// --- writing ---

static int open_producer(struct state_topic *t, struct job_producer *p, const char *id,
                         struct err *e)
{
    // With small batches, a batch is no larger than its one large record.
    *p = (struct job_producer){.external = t->external,
                               .job = t->job,
                               .progress_topic = t->topic,
                               .id = id,
                               .shard = t->shard,
                               .small_batches = true,
                               .replicates = true,
                               .wakeup = &t->wakeup};
    return job_producer_open(p, e);
}

// Waits until at most `limit` records lack a delivery report.
static int await_reports(struct state_topic *t, struct job_producer *p, int64_t limit,
                         struct err *e)
{
    int64_t since = now_ms(), in_flight = p->in_flight;
    int rc = 0;

    while (rc == 0 && (p->in_flight > limit || p->failed)) {
        rc = limit == 0 ? job_producer_flush(p, SLICE_MS, e) : job_producer_poll(p, SLICE_MS, e);
        if (rc != LEAT_EAGAIN)
            break;
        if (p->in_flight < in_flight)
            since = now_ms();
        in_flight = p->in_flight;
        rc = check_interrupt(t, e);
        if (rc == 0 && now_ms() - since > RESPONSE_MS_MAX)
            rc = err_set(e, LEAT_ETIMEDOUT,
                         "%s accepts no records: it lacks a leader or min.insync.replicas, or the "
                         "transaction coordinator does not respond; check the cluster's brokers",
                         t->name);
    }
    return rc;
}

static int send_record(struct job_producer *p, enum record_kind kind, struct uuid id,
                       struct bytes value, struct err *e)
{
    struct record_key key = {KEY_FORMAT, (uint8_t)kind, id};

    return job_producer_send_copy(p, bytes_of(&key, sizeof key), value, e);
}

static int write_creation_marker(struct state_topic *t, int64_t *end, struct err *e)
{
    struct job_producer producer;
    int rc = open_producer(t, &producer, NULL, e);

    if (rc == 0)
        rc = send_record(&producer, KIND_CREATION, uuid_random(), BYTES_LIT(""), e);
    if (rc == 0)
        rc = await_reports(t, &producer, 0, e);
    *end = producer.progress_offset + 1;
    job_producer_close(&producer);
    return rc == LEAT_ESTOPPED ? err_wrap(e, LEAT_EBUSY, "cannot write %s", t->name) : rc;
}

static int write_in_transaction(struct state_topic *t, enum record_kind kind, struct bytes value,
                                struct err *e)
{
    int rc = 0;

    if (t->began_at == 0) {
        rc = job_producer_begin(&t->producer, e);
        t->began_at = now_ms();
        t->transaction_bytes = 0;
    }
    t->transaction_bytes += value.n;
    return rc == 0 ? send_record(&t->producer, kind, t->term.log, value, e) : rc;
}

static int commit(struct state_topic *t, struct err *e)
{
    int rc = await_reports(t, &t->producer, 0, e);

    // A producer continues without an error if its topic is deleted and created again.
    if (rc == 0 && t->producer.progress_offset < t->end)
        return err_set(e, LEAT_EIO, "%s has lost records, or was deleted and created again",
                       t->name);
    if (rc == 0)
        rc = job_producer_commit(&t->producer, e);
    if (rc != 0)
        return rc;
    t->began_at = 0;
    t->end = t->producer.progress_offset + 1;
    return 0;
}

// Discards the producer. The next InitProducerId ends its transaction.
static void close_writer(struct state_topic *t)
{
    job_producer_close(&t->producer);
    t->began_at = 0;
}

// Discards the producer after an error, and converts the error for the callers of state_log.h.
static int finish_write(struct state_topic *t, int rc, struct err *e)
{
    if (rc == 0)
        return 0;
    close_writer(t);
    if (rc == LEAT_EFENCED) // the same client error has both causes, so this one is not final
        return err_set(e, LEAT_EIO,
                       "another process has taken over %s, or a transaction has timed out",
                       t->name);
    return rc == LEAT_ESTOPPED ? err_wrap(e, LEAT_EBUSY, "cannot write %s", t->name) : rc;
}

static int check_writer(struct state_topic *t, struct err *e)
{
    if (t->producer.rk == NULL)
        return err_set(e, LEAT_EIO, "%s must be fenced again after an error", t->name);
    return check_interrupt(t, e);
}

static int log_append(struct state_log *log, struct bytes record, struct err *e)
{
    struct state_topic *t = of(log);
    int rc = check_writer(t, e);

    if (rc == 0 && t->began_at != 0 &&
        (t->transaction_bytes >= TRANSACTION_BYTES ||
         now_ms() - t->began_at > job_producer_timeout_ms(&t->producer) / 4))
        rc = commit(t, e);
    if (rc == 0)
        rc = await_reports(t, &t->producer, RECORDS_IN_FLIGHT, e);
    if (rc == 0)
        rc = write_in_transaction(t, KIND_DATA, record, e);
    return finish_write(t, rc, e);
}

static int log_confirm(struct state_log *log, int64_t *trailer, struct err *e)
{
    struct state_topic *t = of(log);
    int rc = check_writer(t, e);

    ASSERT(rc != 0 || t->began_at != 0);
    if (rc == 0)
        rc = commit(t, e);
    if (rc == 0) {
        *trailer = t->producer.progress_offset;
        candidate_set_term(t->candidate, t->term);
    }
    return finish_write(t, rc, e);
}

static int log_truncate(struct state_log *log, int64_t offset, struct err *e)
{
    struct state_topic *t = of(log);
    int rc = check_writer(t, e);

    if (rc != 0)
        return rc;
    return external_delete_records(t->producer.rdk, t->producer.rk, t->topic, t->shard, offset, e);
}

// --- reading ---

static int read_key(const struct state_topic *t, const struct state_topic_record *record,
                    struct record_key *out, struct err *e)
{
    if (record->key.n != sizeof *out || record->key.p[0] != KEY_FORMAT)
        return err_set(e, LEAT_EINVAL,
                       "the record at offset %lld of %s was written by another program, or by a "
                       "newer release of leat: upgrade this process, or choose another --prefix",
                       (long long)record->offset, t->name);
    memcpy(out, record->key.p, sizeof *out);
    return 0;
}

static void forget_id(struct state_topic *t)
{
    t->id = (struct uuid){0};
    t->end = 0;
    t->settings_checked = false;
}

// Reads the log's id from its first record. The id stays zero if there is none.
static int read_id(struct state_topic *t, int64_t start, int64_t end, struct err *e)
{
    int64_t until = now_ms() + RESPONSE_MS_MAX;
    struct record_key key = {0};
    struct state_topic_record record;
    int rc = 0;

    for (int64_t offset = start; rc >= 0 && offset < end; offset = record.offset + (rc > 0)) {
        if (now_ms() > until)
            return err_set(e, LEAT_ETIMEDOUT, "cannot read %s: does it have a leader?", t->name);
        rc = state_topic_reader_next(&t->reader, offset, RESPONSE_MS_MAX, &record, e);
        if (rc == 1 && read_key(t, &record, &key, e) != 0)
            return LEAT_EINVAL;
        if (rc == 1 && (key.kind != KIND_CREATION || start == 0)) {
            t->id = key.log;
            return 0;
        }
    }
    if (rc == LEAT_ERANGE)
        return err_wrap(e, LEAT_EIO, "the log is being truncated");
    return rc < 0 ? rc : 0;
}

// Finds the log's id, and gives one to a new log. A log that has lost all records gets a fixed id.
static int identify(struct state_topic *t, struct state_log_bounds *bounds, struct err *e)
{
    int rc = read_id(t, bounds->start, bounds->end, e);

    if (rc == 0 && uuid_is_zero(t->id) && bounds->start == 0) {
        rc = write_creation_marker(t, &bounds->end, e);
        if (rc == 0)
            rc = read_id(t, bounds->start, bounds->end, e);
    }
    if (rc == 0 && uuid_is_zero(t->id))
        memset(t->id.b, 0xff, sizeof t->id.b);
    state_topic_reader_pause(&t->reader);
    return rc;
}

static int log_read(struct state_log *log, int64_t offset, int64_t wait_ms,
                    struct state_log_record *out, struct err *e)
{
    struct state_topic *t = of(log);
    struct state_topic_record record;
    struct record_key key = {0};
    int rc = state_topic_reader_next(&t->reader, offset, wait_ms, &record, e);

    *out = (struct state_log_record){.offset = record.offset};
    if (rc == LEAT_ERANGE)
        forget_id(t);
    if (rc != 1)
        return rc;
    if (read_key(t, &record, &key, e) != 0)
        return LEAT_EINVAL;
    if (key.kind != KIND_CREATION && !uuid_is_zero(t->id) && !uuid_eq(key.log, t->id)) {
        forget_id(t);
        return err_set(e, LEAT_EFORK, "%s was deleted and created again", t->name);
    }
    if (key.kind != KIND_DATA) {
        out->offset++;
        return 0;
    }
    out->value = record.value;
    return 1;
}

static void log_stop_reading(struct state_log *log)
{
    state_topic_reader_close(&of(log)->reader);
}

// --- the topic ---

static int create_topic(struct state_topic *t, struct err *e)
{
    static const struct kafka_property settings[] = {
        {"cleanup.policy", "delete"},
        {"retention.ms", "-1"},
        {"retention.bytes", "-1"},
        // A hosted cluster may restrict the following two. DeleteRecords frees whole segments only.
        {"max.message.bytes", "1048588"},
        {"segment.bytes", "67108864"},
    };
    struct external_topic_spec spec = {t->topic, t->n_shards, settings, ARRAY_LEN(settings)};
    const struct consumer_handle *c = &t->reader.consumer;
    int rc = external_create(c->rdk, c->rk, &spec, RESPONSE_MS_MAX, e);

    spec.n_settings -= 2;
    return rc == LEAT_EBUSY ? external_create(c->rdk, c->rk, &spec, RESPONSE_MS_MAX, e) : rc;
}

static int describe_topic(struct state_topic *t, struct source_topic *out, struct err *e)
{
    struct consumer_handle *c = &t->reader.consumer;
    int64_t sent_at = now_ms();
    int rc = external_describe(c->rdk, c->rk, t->topic, consumer_handle_timeout_ms(c), out, e);

    if (rc == 0 || rc == LEAT_ENOTFOUND) {
        consumer_handle_succeeded(c, sent_at);
    } else {
        consumer_handle_poll(c);
        if (c->last_error.code != 0)
            err_set(e, rc, "%s", c->last_error.text);
        consumer_handle_failed(c, e);
    }
    if (rc == LEAT_ENOTFOUND && out->hidden)
        return err_set(e, LEAT_EBUSY,
                       "needs Read, Write, Delete and Describe on topic %s, and Create unless it "
                       "exists",
                       t->topic);
    return rc;
}

static int find_topic(struct state_topic *t, bool create, struct err *e)
{
    struct source_topic topic = {0};
    int rc = describe_topic(t, &topic, e);

    if (rc == LEAT_ENOTFOUND) {
        forget_id(t);
        state_topic_reader_pause(&t->reader);
        int created = create ? create_topic(t, e) : 0;
        if (created != 0)
            return created;
    }
    int64_t until = now_ms() + MISSING_MS;
    while (rc == LEAT_ENOTFOUND && now_ms() < until && wakeup_wait(&t->wakeup, MISSING_PAUSE_MS))
        rc = describe_topic(t, &topic, e);
    if (rc == LEAT_ENOTFOUND && (create || wakeup_ended(&t->wakeup)))
        return err_set(e, LEAT_EBUSY, "waits for topic %s to be created", t->topic);
    if (rc == 0 && topic.n_partitions != t->n_shards)
        return err_set(
            e, LEAT_EINVAL,
            "the job's replicated state has %d shard%s (the partitions of topic %s), not "
            "%d: start it with --shards %s=%d, or use a new job name",
            topic.n_partitions, plural(topic.n_partitions), t->topic, t->n_shards, t->job,
            topic.n_partitions);
    return rc;
}

static int check_settings(struct state_topic *t, struct err *e)
{
    const struct consumer_handle *c = &t->reader.consumer;
    struct topic_cleanup settings = {.deletes = true, .retention_ms = -1, .retention_bytes = -1};
    int rc = external_cleanup(c->rdk, c->rk, t->topic, REQUEST_LAST_MS, &settings, e);
    const char *fix = state_topic_unsuitable(&settings);

    if (rc == LEAT_EBUSY && !t->warned)
        warn_job(CODE("permission-missing"), t->job,
                 "needs DescribeConfigs on topic %s, to check that the topic is not compacted and "
                 "has unlimited retention",
                 t->topic);
    t->warned = t->warned || rc == LEAT_EBUSY;
    if (rc != 0 && rc != LEAT_EBUSY)
        return rc == LEAT_ENOTFOUND ? LEAT_EIO : rc;
    if (fix != NULL)
        return err_set(e, LEAT_EINVAL,
                       "topic %s cannot keep the job's state with its settings: run `leat topics "
                       "set %s %s`, and start again",
                       t->topic, t->topic, fix);
    t->settings_checked = true;
    return 0;
}

const char *state_topic_unsuitable(const struct topic_cleanup *settings)
{
    enum { BATCH_BYTES_NEEDED = 600 * 1024 };

    if (settings->compacts)
        return "cleanup.policy=delete";
    if (settings->retention_ms >= 0)
        return "retention.ms=-1";
    if (settings->retention_bytes >= 0)
        return "retention.bytes=-1";
    if (settings->batch_bytes > 0 && settings->batch_bytes < BATCH_BYTES_NEEDED)
        return "max.message.bytes=1048588";
    return NULL;
}

static int log_describe(struct state_log *log, bool create, struct state_log_bounds *out,
                        struct err *e)
{
    struct state_topic *t = of(log);
    struct state_log_assignment assignment;
    int rc = state_topic_reader_open(&t->reader, e);

    candidate_assignment(t->candidate, &assignment);
    if (assignment.claim == STATE_LOG_UNASSIGNED) // a standby needs no producer
        close_writer(t);
    if (rc == 0)
        rc = find_topic(t, create, e);
    if (rc == 0)
        rc = state_topic_reader_offsets(&t->reader, &out->start, &out->end, e);
    if (rc == 0 && out->end < t->end - 1) // the last stable offset may still precede our record
        forget_id(t);
    if (rc == 0 && !t->settings_checked)
        rc = check_settings(t, e);
    if (rc == 0 && uuid_is_zero(t->id))
        rc = identify(t, out, e);
    if (rc != 0)
        return rc;
    out->id = t->id;
    t->end = out->end;
    return 0;
}

static int log_exists(struct state_log *log, struct err *e)
{
    struct state_topic *t = of(log);
    int rc = state_topic_reader_open(&t->reader, e);

    if (rc == 0)
        rc = describe_topic(t, &(struct source_topic){0}, e);
    return rc == LEAT_ENOTFOUND ? 0 : rc == 0 ? 1 : rc;
}

static int log_find_earlier_run(struct state_log *log, struct buf *evidence, struct err *e)
{
    struct state_topic *t = of(log);

    return t->search != NULL ? earlier_run_find(t->search, evidence, e) : 0;
}

static int log_fence(struct state_log *log, struct state_log_bounds *out, struct err *e)
{
    struct state_topic *t = of(log);

    close_writer(t);
    if (t->reader.queue == NULL) // nothing has been checking the ids of the records
        forget_id(t);
    t->settings_checked = false;
    int rc = log_describe(log, false, out, e);
    if (rc != 0)
        return rc;
    if (!candidate_begin_writing(t->candidate))
        return err_set(e, LEAT_EFENCED, "%s is not assigned to this process", t->name);
    t->term.log = t->id;
    rc = open_producer(t, &t->producer, t->transactional_id, e);
    if (rc == 0)
        rc = job_producer_fence(&t->producer, e);
    if (rc == 0)
        rc = write_in_transaction(t, KIND_FENCE, BYTES_LIT(""), e);
    if (rc == 0)
        rc = commit(t, e);
    if (rc != 0)
        return finish_write(t, rc, e);
    t->term.offset = t->producer.progress_offset;
    out->end = t->end;
    return 0;
}

// --- the election ---

static void log_watch(struct state_log *log, void (*changed)(void *arg), void *arg)
{
    candidate_watch(of(log)->candidate, changed, arg);
}

static void log_assignment(struct state_log *log, struct state_log_assignment *out)
{
    candidate_assignment(of(log)->candidate, out);
}

static void log_volunteer(struct state_log *log, enum state_log_readiness readiness)
{
    candidate_volunteer(of(log)->candidate, readiness);
}

static void log_release(struct state_log *log)
{
    candidate_release(of(log)->candidate);
}

static void log_interrupt(struct state_log *log)
{
    wakeup_end(&of(log)->wakeup);
}

// --- lifecycle ---

struct state_log *state_topic_open(struct external *x, struct candidate *candidate, const char *job,
                                   int index, int count, const struct plan *plan)
{
    const struct external_config *config = external_config_of(x);
    struct state_topic *t = heap_alloc(sizeof *t);
    char suffix[UUID_TEXT_SIZE] = "";

    if (fail_switch("ext_state_unfenced"))
        uuid_text(uuid_random(), suffix);
    *t = (struct state_topic){.log = {.watch = log_watch,
                                      .assignment = log_assignment,
                                      .volunteer = log_volunteer,
                                      .release = log_release,
                                      .interrupt = log_interrupt,
                                      .describe = log_describe,
                                      .exists = log_exists,
                                      .find_earlier_run = log_find_earlier_run,
                                      .fence = log_fence,
                                      .append = log_append,
                                      .confirm = log_confirm,
                                      .read = log_read,
                                      .stop_reading = log_stop_reading,
                                      .truncate = log_truncate},
                              .external = x,
                              .candidate = candidate,
                              .job = heap_strdup(job),
                              .topic = heap_printf(NAME_OF_STATE_TOPIC, config->prefix, job),
                              .transactional_id = heap_printf(NAME_OF_STATE_TRANSACTIONS "%s",
                                                              config->prefix, job, index, suffix),
                              .shard = index,
                              .n_shards = count};
    t->log.name = t->name = heap_printf("topic %s, partition %d", t->topic, index);
    t->reader = (struct state_topic_reader){
        .name = t->topic,
        .partition = index,
        .wakeup = &t->wakeup,
        .consumer = {.rdk = external_rdk(x), .access = &config->access}};
    wakeup_init(&t->wakeup);
    t->search = plan != NULL ? earlier_run_search_new(x, plan, &t->wakeup) : NULL;
    return &t->log;
}

void state_topic_close(struct state_log *log)
{
    struct state_topic *t = of(log);

    candidate_close(t->candidate);
    close_writer(t);
    state_topic_reader_close(&t->reader);
    earlier_run_search_free(t->search);
    wakeup_deinit(&t->wakeup);
    heap_free(t->job);
    heap_free(t->topic);
    heap_free(t->transactional_id);
    heap_free(t->name);
    heap_free(t);
}
