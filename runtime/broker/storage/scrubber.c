// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/storage/scrubber.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/random.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/trace.h"
#include "runtime/base/thread_wakeup.h"
#include "runtime/broker/core.h"
#include "runtime/broker/describe_topics_groups.h"
#include "runtime/broker/token_bucket.h"
#include "runtime/datadir/layout.h"
#include "runtime/log/partition_replication.h"
#include "runtime/log/read_damage.h"
#include "runtime/log/segment.h"
#include "runtime/log/verify_partition.h"

enum {
    SLEEP_MS_MAX = 1000, // the scrubber rereads its settings at least this often
    COLLECTED_MAX = 100, // limit on the findings of reads that are collected at a time
};

struct damaged_file {
    char *path, *why;
    int64_t pass; // number of the last scrub pass that found the file damaged
    struct uuid topic_id;
};

struct scrub_request {
    struct uuid topic_id;
    int32_t partition;
};

struct pace {
    int64_t bytes_per_second, interval_ms;
};

struct scrub_target {
    struct uuid topic_id;
    int32_t partition;
    char topic[TOPIC_NAME_MAX + 1];
    int64_t start;
    char *dir;
    struct slot *replica; // in a cluster: the open partition
    uint64_t swaps;       // its partition_swap_count before the scrub
    bool is_requested;    // whether it is scrubbed at full speed, outside of a pass
};

struct scrubber {
    struct broker *broker;
    pthread_t thread;
    bool started;
    struct verify verify;
    struct token_bucket bucket;
    struct scrub_target scrub_target;
    int64_t collect_ms; // when to look for the findings of reads next

    struct wakeup wakeup;
    pthread_mutex_t lock; // guards the fields below
    int64_t bytes, passes;
    struct damaged_file *damaged;
    size_t n_damaged, damaged_cap;
    struct scrub_request *requests;
    size_t n_requests, requests_cap;
};

static void collect_from_reads(struct scrubber *s);
static void serve_requests(struct scrubber *s);

// --- rate limiting ---

static struct pace pace_of(struct broker *b)
{
    pthread_mutex_lock(&b->slots.lock);
    struct pace pace = {b->config.scrub_bytes_per_second, b->config.scrub_interval_ms};
    pthread_mutex_unlock(&b->slots.lock);
    return pace;
}

static bool sleep_ms(struct scrubber *s, int64_t ms)
{
    collect_from_reads(s);
    return wakeup_wait(&s->wakeup, ms < SLEEP_MS_MAX ? ms : SLEEP_MS_MAX);
}

// Sleeps to keep within the scrub rate. Returns false to end the pass if the rate is set to 0,
// because pausing with a segment open would keep its disk space in use after deletion.
static bool throttle(struct verify *v, int64_t bytes)
{
    struct scrubber *s = container_of(v, struct scrubber, verify);
    int32_t ms;

    pthread_mutex_lock(&s->lock);
    s->bytes += bytes;
    pthread_mutex_unlock(&s->lock);
    if (s->scrub_target.is_requested)
        return sleep_ms(s, 0);
    do {
        int64_t rate = pace_of(s->broker).bytes_per_second;
        if (rate == 0)
            return false;
        ms = token_bucket_take(&s->bucket, bytes, (double)rate, clock_mono_ms(clock_system()));
        bytes = 0;
        if (!sleep_ms(s, ms))
            return false;
    } while (ms > 0);
    return true;
}

// Waits for log.scrub.interval.ms, but at most `ms_max`. Returns false if the scrubber is stopping.
static bool wait_interval(struct scrubber *s, int64_t ms_max)
{
    int64_t since = clock_mono_ms(clock_system()), left;

    do {
        serve_requests(s);
        struct pace pace = pace_of(s->broker);
        left = (pace.interval_ms < ms_max ? pace.interval_ms : ms_max) -
               (clock_mono_ms(clock_system()) - since);
        left = pace.bytes_per_second == 0 ? SLEEP_MS_MAX : left > 0 ? left : 0;
        if (!sleep_ms(s, left))
            return false;
    } while (left > 0);
    return true;
}

// --- damage ---

// Fills in the topic name and start offset. Returns false if the topic has been deleted.
static bool look_up(struct broker *b, struct scrub_target *at)
{
    pthread_mutex_lock(&b->slots.lock);
    const struct topic *t = metadata_topic_by_id(&b->metadata, at->topic_id);
    if (t != NULL) {
        pthread_mutex_lock(&b->metadata.lock);
        memcpy(at->topic, t->name, sizeof at->topic);
        at->start = t->partitions[at->partition].start;
        pthread_mutex_unlock(&b->metadata.lock);
    }
    pthread_mutex_unlock(&b->slots.lock);
    return t != NULL;
}

// Has a cluster replace a damaged replica. Returns false if the finding means nothing, because a
// truncation or a reset may have changed the files during the scrub.
static bool mark_replica(const struct scrub_target *at, const char *file, const char *what)
{
    struct err why = {0};

    if (at->swaps % 2 == 1 || at->swaps != partition_swap_count(at->replica->partition))
        return false;
    err_set(&why, LEAT_ECORRUPT, "%s/%s: %s", at->dir, file, what);
    partition_mark_damaged(at->replica->partition, &why);
    return true;
}

static void note_damage(struct scrubber *s, struct scrub_target *at, const char *file,
                        const char *what)
{
    size_t i = 0;

    if (!look_up(s->broker, at)) // the topic was deleted, so missing files are not damage
        return;
    // No pass follows a request, so the replica's state alone shows the damage, until its repair.
    if (at->replica != NULL && (!mark_replica(at, file, what) || at->is_requested))
        return;
    char *path = heap_printf("%s/%s", at->dir, file);
    while (i < s->n_damaged && strcmp(s->damaged[i].path, path) != 0)
        i++;
    if (i == s->n_damaged && i < SCRUB_DAMAGED_MAX) {
        char *why = heap_printf("partition %s/%d: %s: %s; see `leat verify`", at->topic,
                                at->partition, path, what);
        struct damaged_file found = {heap_strdup(path), why, s->passes, at->topic_id};

        trace(TRACE_ERROR, "scrub", "damage in %s", why);
        pthread_mutex_lock(&s->lock);
        ARRAY_PUSH(s->damaged, s->n_damaged, s->damaged_cap, found);
        pthread_mutex_unlock(&s->lock);
    } else if (i < s->n_damaged) {
        s->damaged[i].pass = s->passes;
    }
    heap_free(path);
}

static void on_finding(struct verify *v, const struct verify_finding *f)
{
    struct scrubber *s = container_of(v, struct scrubber, verify);
    struct buf what = BUF_EMPTY;

    if (!finding_is_damage(f))
        return;
    finding_describe(f, &what);
    note_damage(s, &s->scrub_target, f->file, buf_cstr(&what));
    buf_deinit(&what);
}

static void forget_damage_before(struct scrubber *s, int64_t pass)
{
    size_t n = 0;

    for (size_t i = 0; i < s->n_damaged; i++) {
        if (s->damaged[i].pass >= pass) {
            s->damaged[n++] = s->damaged[i];
            continue;
        }
        heap_free(s->damaged[i].path);
        heap_free(s->damaged[i].why);
    }
    s->n_damaged = n;
}

static void forget_deleted_topics(struct scrubber *s)
{
    for (size_t i = 0; i < s->n_damaged; i++)
        if (!look_up(s->broker, &(struct scrub_target){.topic_id = s->damaged[i].topic_id}))
            s->damaged[i].pass = -1;
    pthread_mutex_lock(&s->lock);
    forget_damage_before(s, 0);
    pthread_mutex_unlock(&s->lock);
}

// Finds an open partition in which a read has met damage. Returns false if there is none.
static bool take_from_reads(struct slots *slots, struct scrub_target *at, int64_t *base_offset)
{
    bool has_found = false;

    pthread_mutex_lock(&slots->lock);
    for (struct link *l = slots->open.next; l != &slots->open && !has_found; l = l->next) {
        struct slot *slot = container_of(l, struct slot, link);

        has_found = partition_take_damage(slot->partition, base_offset);
        at->topic_id = slot->topic_id;
        at->partition = partition_index(slot->partition);
    }
    pthread_mutex_unlock(&slots->lock);
    return has_found;
}

static void collect_from_reads(struct scrubber *s)
{
    struct slots *slots = &s->broker->slots;
    int64_t now = clock_mono_ms(clock_system());
    struct scrub_target at = {0};
    int64_t base;
    char file[SEGMENT_NAME_SIZE];

    if (now < s->collect_ms)
        return;
    s->collect_ms = now + SLEEP_MS_MAX;
    forget_deleted_topics(s);
    // The limit ends the loop although readers may meet the same damage again at once.
    for (int n = 0; n < COLLECTED_MAX && !slots->replicated && take_from_reads(slots, &at, &base);
         n++) {
        at.dir = slot_dir(slots, at.topic_id, at.partition);
        segment_name(file, base, ".log");
        note_damage(s, &at, file, "a read has found damage");
        heap_free(at.dir);
    }
}

// --- passes ---

static void hold_replica(struct slots *slots, struct scrub_target *at)
{
    if (!slots->replicated)
        return;
    bool is_unused = slot_is_closed(slots, bytes_str(at->topic), at->partition) &&
                     !slot_has_files(slots, at->topic_id, at->partition);
    if (is_unused || slot_get_by_id(slots, at->topic_id, at->partition, &at->replica, NULL) != 0)
        return;
    at->swaps = partition_swap_count(at->replica->partition);
    at->start = partition_start(at->replica->partition); // a follower may lag behind the metadata
}

// Verifies a partition. Fails with LEAT_ECANCELED, or for lack of memory or file descriptors.
static int scrub_partition(struct scrubber *s, struct uuid topic, int32_t partition,
                           bool is_requested)
{
    char id[UUID_TEXT_SIZE];
    struct err e = {0};

    s->scrub_target = (struct scrub_target){
        .topic_id = topic, .partition = partition, .is_requested = is_requested};
    if (!throttle(&s->verify, 0))
        return LEAT_ECANCELED;
    if (!look_up(s->broker, &s->scrub_target))
        return 0;
    uuid_text(topic, id);
    s->scrub_target.dir = heap_printf(PATH_PARTITION, s->broker->data_path, id, partition);
    hold_replica(&s->broker->slots, &s->scrub_target);
    struct slot *replica = s->scrub_target.replica;
    s->verify.durable_end = replica != NULL ? partition_flushed(replica->partition) : 0;
    int rc = verify_partition(&s->verify, s->scrub_target.dir, s->scrub_target.start, &e);
    bool is_removed = rc == LEAT_ENOTFOUND && replica != NULL &&
                      !slot_has_files(&s->broker->slots, topic, partition);
    if (rc == LEAT_EIO || is_removed)
        note_damage(s, &s->scrub_target, "", e.text);
    if (replica != NULL)
        slot_unref(replica);
    heap_free(s->scrub_target.dir);
    return rc == LEAT_EIO || rc == LEAT_ENOTFOUND ? 0 : rc; // an unused partition has no files
}

static void serve_requests(struct scrubber *s)
{
    pthread_mutex_lock(&s->lock);
    struct scrub_request *requests = s->requests;
    size_t n = s->n_requests;
    s->requests = NULL;
    s->n_requests = s->requests_cap = 0;
    pthread_mutex_unlock(&s->lock);
    for (size_t i = 0; i < n; i++)
        (void)scrub_partition(s, requests[i].topic_id, requests[i].partition, true);
    heap_free(requests);
}

static void scrub_all(struct scrubber *s)
{
    size_t shift = (size_t)(random_entropy_u64() % INT32_MAX);
    struct broker_topic *topics;
    struct arena arena;
    bool complete = true;
    int rc = 0;

    arena_init(&arena);
    size_t n = describe_all_topics(s->broker, &arena, &topics);
    for (size_t i = 0; i < n; i++) {
        const struct broker_topic *t = &topics[(shift + i) % n];

        for (size_t k = 0; rc != LEAT_ECANCELED && k < (size_t)t->n_partitions; k++) {
            int32_t partition = (int32_t)((shift / n + k) % (size_t)t->n_partitions);

            serve_requests(s);
            rc = scrub_partition(s, t->id, partition, false);
            complete = complete && rc == 0;
        }
    }
    arena_deinit(&arena);
    pthread_mutex_lock(&s->lock);
    if (complete)
        forget_damage_before(s, s->passes++);
    pthread_mutex_unlock(&s->lock);
}

static void *scrubber_run(void *arg)
{
    for (int64_t ms_max = SCRUB_FIRST_MS; wait_interval(arg, ms_max); ms_max = INT64_MAX)
        scrub_all(arg);
    return NULL;
}

// --- lifecycle ---

struct scrubber *scrubber_new(struct broker *b)
{
    struct scrubber *s = heap_zalloc(sizeof *s);

    s->broker = b;
    s->verify = (struct verify){.fs = b->config.fs, .found = on_finding, .progress = throttle};
    pthread_mutex_init(&s->lock, NULL);
    wakeup_init(&s->wakeup);
    return s;
}

int scrubber_start(struct scrubber *s, struct err *e)
{
    int rc = s->started ? 0 : thread_start(&s->thread, "scrubber", scrubber_run, s);

    s->started = rc == 0;
    return rc == 0 ? 0 : err_errno(e, rc, "cannot start the scrubber thread");
}

void scrubber_free(struct scrubber *s)
{
    if (s == NULL)
        return;
    wakeup_end(&s->wakeup);
    if (s->started)
        pthread_join(s->thread, NULL);
    forget_damage_before(s, INT64_MAX);
    pthread_mutex_destroy(&s->lock);
    wakeup_deinit(&s->wakeup);
    heap_free(s->damaged);
    heap_free(s->requests);
    heap_free(s);
}

void scrubber_request(struct broker *b, struct uuid topic, int32_t partition)
{
    struct scrubber *s = b->scrubber;
    bool is_queued = false;

    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < s->n_requests && !is_queued; i++)
        is_queued =
            uuid_eq(s->requests[i].topic_id, topic) && s->requests[i].partition == partition;
    if (!is_queued)
        ARRAY_PUSH(s->requests, s->n_requests, s->requests_cap,
                   ((struct scrub_request){topic, partition}));
    pthread_mutex_unlock(&s->lock);
    wakeup_signal(&s->wakeup);
}

void scrubber_status(struct broker *b, struct scrub_status *out)
{
    struct scrubber *s = b->scrubber;

    pthread_mutex_lock(&s->lock);
    *out = (struct scrub_status){s->bytes, s->passes, (int64_t)s->n_damaged, ""};
    if (s->n_damaged > 0)
        snprintf(out->why, sizeof out->why, "%s", s->damaged[0].why);
    pthread_mutex_unlock(&s->lock);
}
