// SPDX-License-Identifier: Apache-2.0
//
// A `struct note` is a message about compaction in the server's status. A partition has a message
// while its compaction fails or waits for a job. A job or group that missed records has one message
// per topic, until the server stops.
//
// In a cluster every node compacts its own copy. Only the leader knows the jobs' offsets, so it
// sets each partition's cleaning limit from them, which is sent to the followers with the records.
#include "runtime/broker/storage/compaction_scheduler.h"

#include <stdlib.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/broker/core.h"
#include "runtime/broker/storage/partition_slots_scan.h"
#include "runtime/log/partition_replication.h"

enum {
    RETRY_MS = 60 * 1000, // delay after a failure; long, as retries may fill the disk
    // Limit NOTES_MAX (Broker, count): Notes about log compaction in `leat status` and in
    // `compaction.notes` of `/status`. They name failures, jobs that compaction waits for, and
    // readers that have missed records since the server started.
    NOTES_MAX = 100,
    WARN_INTERVAL_MS = 3600 * 1000, // a reader's missed records are logged at most this often
    // Limit WARNINGS_MAX (Broker, count): Warnings per hour that compaction removes records which a
    // job or group has not read. Each topic and reader gets one per hour, and one more for
    // tombstones. Further groups share a warning, and are counted in the metrics
    // `leat_compaction_unread_*`.
    WARNINGS_MAX = 100,
};

enum note_kind { NOTE_FAILED, NOTE_PASSED, NOTE_HELD }; // in display order

struct note {
    enum note_kind kind;
    char *text;
    int64_t round;    // the last compaction round in which this message applied
    int64_t retry_ms; // when to retry a failed compaction (monotonic clock)
    struct clean_loss lost;
};

struct cleaning {
    struct compactor *c;
    struct partition *p;
    char *key; // "TOPIC_ID/PARTITION", the key of its status message in compactor.notes
    const struct position *positions;
    struct position limit; // the cleaning limit as a reader, where the real ones are unknown
    struct clean_request request;
};

void compaction_init(struct compactor *c, struct broker *b)
{
    *c = (struct compactor){.broker = b};
    positions_init(&c->positions, b);
    pthread_mutex_init(&c->lock, NULL);
    hashmap_init(&c->notes, random_entropy_u64());
    hashmap_init(&c->warned, random_entropy_u64());
}

// --- notes ---

// Drops the status messages that the current compaction round did not renew, or all if `all`.
static void notes_prune(struct compactor *c, bool all)
{
    struct hashmap kept;
    struct bytes key;
    void *value;

    hashmap_init(&kept, c->notes.seed);
    pthread_mutex_lock(&c->lock);
    for (size_t i = 0; hashmap_next(&c->notes, &i, &key, &value);) {
        struct note *n = value;
        if (!all && (n->kind == NOTE_PASSED || n->round == c->round)) {
            hashmap_put(&kept, key, n);
            continue;
        }
        heap_free(n->text);
        heap_free(n);
    }
    hashmap_deinit(&c->notes);
    c->notes = kept;
    pthread_mutex_unlock(&c->lock);
}

void compaction_deinit(struct compactor *c)
{
    notes_prune(c, true);
    hashmap_deinit(&c->notes);
    hashmap_deinit(&c->warned);
    pthread_mutex_destroy(&c->lock);
    positions_deinit(&c->positions);
}

// Adds or replaces the status message under `key`, taking ownership of its text.
static void note_put(struct compactor *c, const char *key, struct note note)
{
    struct note *n = hashmap_get(&c->notes, bytes_str(key));

    note.round = c->round;
    pthread_mutex_lock(&c->lock);
    if (n == NULL) {
        n = heap_zalloc(sizeof *n);
        hashmap_put(&c->notes, bytes_str(key), n);
        c->n_passed += note.kind == NOTE_PASSED;
    }
    heap_free(n->text);
    *n = note;
    pthread_mutex_unlock(&c->lock);
}

static char *loss_text(const char *topic, const char *reader, struct clean_loss lost)
{
    return heap_printf("topic %s: compaction removed records that %s had not read "
                       "(older versions: %lld, deletions: %lld)%s",
                       topic, reader, (long long)lost.replaced, (long long)lost.deletions,
                       lost.deletions > 0 ? ". It may still hold keys that were deleted" : "");
}

// Returns true at most once per WARN_INTERVAL_MS for each key, to limit repeated warnings.
static bool should_warn(struct compactor *c, const char *key)
{
    bool first = hashmap_get(&c->warned, bytes_str(key)) == NULL;

    if (first)
        hashmap_put(&c->warned, bytes_str(key), c);
    return first;
}

static void warn_of_loss(void *arg, size_t reader, struct clean_loss loss)
{
    struct cleaning *t = arg;
    struct compactor *c = t->c;
    const struct position *at = &t->positions[reader];
    const char *topic = partition_topic(t->p);
    const char *what = loss.deletions > 0 ? "deletions" : "older versions";
    char *key = heap_printf("%s %s %s", what, topic, at->reader);
    int64_t now = clock_mono_ms(c->broker->slots.clock);

    if (c->warned.n == 0 || now - c->warned_ms >= WARN_INTERVAL_MS) {
        hashmap_deinit(&c->warned);
        hashmap_init(&c->warned, c->notes.seed);
        c->warned_ms = now;
    }
    if (!at->holds && c->warned.n >= WARNINGS_MAX) {
        if (hashmap_get(&c->warned, bytes_str(key)) == NULL && should_warn(c, what))
            warn_server(
                CODE("records-removed"), "broker",
                "compaction is removing %s that more groups have not read; they are only counted",
                what);
    } else if (should_warn(c, key)) {
        warn_server(CODE("records-removed"), "broker",
                    "topic %s: compaction is removing %s that %s has not read (partition %d, from "
                    "offset %lld)",
                    topic, what, at->reader, at->partition, (long long)at->next);
    }
    heap_free(key);
}

static void note_passed(struct cleaning *t, const struct position *at, struct clean_loss lost)
{
    const char *topic = partition_topic(t->p);
    char *key = heap_printf("%s %s", topic, at->reader);
    const struct note *before = hashmap_get(&t->c->notes, bytes_str(key));

    if (before != NULL) {
        lost.replaced += before->lost.replaced;
        lost.deletions += before->lost.deletions;
    }
    if (before != NULL || at->holds || t->c->n_passed < NOTES_MAX)
        note_put(t->c, key,
                 (struct note){NOTE_PASSED, loss_text(topic, at->reader, lost), .lost = lost});
    heap_free(key);
}

static void note_held(struct cleaning *t)
{
    for (size_t i = 0; i < t->request.n_readers; i++) {
        const struct position *at = &t->positions[i];
        if (!at->holds)
            continue;
        char *text =
            heap_printf("topic %s/%d: compaction waits for %s, which is at offset %lld",
                        partition_topic(t->p), at->partition, at->reader, (long long)at->next);
        note_put(t->c, t->key, (struct note){NOTE_HELD, .text = text});
        return;
    }
}

static void note_failed(struct cleaning *t, const struct err *why)
{
    const struct note *before = hashmap_get(&t->c->notes, bytes_str(t->key));
    int64_t retry_ms = clock_mono_ms(t->c->broker->slots.clock) + RETRY_MS;
    char *text = heap_printf("topic %s/%d: compaction failed: %s", partition_topic(t->p),
                             partition_index(t->p), why->text);

    if (before == NULL || strcmp(before->text, text) != 0)
        warn_server(CODE("operation-failed"), "broker", "%s", text);
    note_put(t->c, t->key, (struct note){NOTE_FAILED, text, .retry_ms = retry_ms});
}

// --- a round ---

static void count_pass(struct cleaning *t, const struct clean_result *r)
{
    struct compaction_stats *f = &t->c->stats;

    pthread_mutex_lock(&t->c->lock);
    f->passes += r->cleaned;
    f->removed_records += r->removed_records;
    f->freed_bytes += r->freed_bytes > 0 ? r->freed_bytes : 0;
    for (size_t i = 0; i < t->request.n_readers; i++) {
        f->unread_records += t->request.readers[i].lost.replaced;
        f->unread_deletions += t->request.readers[i].lost.deletions;
    }
    pthread_mutex_unlock(&t->c->lock);
}

static int clean(struct cleaning *t, struct err *e)
{
    struct clean_request *q = &t->request;
    struct clean_result r;

    q->on_loss = warn_of_loss;
    q->arg = t;
    q->readers = heap_alloc((q->n_readers + 1) * sizeof *q->readers);
    for (size_t i = 0; i < q->n_readers; i++)
        q->readers[i] = (struct clean_reader){t->positions[i].next, .holds = t->positions[i].holds};
    int rc = partition_clean(t->p, q, &r, e);
    for (size_t i = 0; i < q->n_readers; i++)
        if (q->readers[i].lost.replaced + q->readers[i].lost.deletions > 0)
            note_passed(t, &t->positions[i], q->readers[i].lost);
    if (rc == 0 && r.held)
        note_held(t);
    count_pass(t, &r);
    t->c->more = t->c->more || r.cleaned;
    heap_free(q->readers);
    return rc;
}

static bool leads(struct slots *s)
{
    pthread_mutex_lock(&s->lock);
    bool is = s->replica.leads;
    pthread_mutex_unlock(&s->lock);
    return is;
}

// Sets the cleaning limit of a replicated partition from the jobs' confirmed offsets.
static int renew_limit(struct cleaning *t, struct uuid topic, struct err *e)
{
    int64_t limit = INT64_MAX;
    int rc = positions_of(&t->c->positions, topic, partition_index(t->p), &t->positions,
                          &t->request.n_readers, e);

    for (size_t i = t->request.n_readers; rc == 0 && i > 0; i--)
        limit = t->positions[i - 1].holds ? t->positions[i - 1].next : limit;
    if (rc == 0)
        partition_set_clean_limit(t->p, limit);
    return rc;
}

// Finds the readers of a partition. A node that cannot read the jobs' offsets uses the last
// cleaning limit instead. Without one it returns LEAT_EBUSY, except for the coordinators' topics.
static int find_readers(struct cleaning *t, struct uuid topic, struct err *e)
{
    struct slots *s = &t->c->broker->slots;
    const char *name = partition_topic(t->p);

    if (!s->replicated)
        return positions_of(&t->c->positions, topic, partition_index(t->p), &t->positions,
                            &t->request.n_readers, e);
    bool leading = leads(s);
    int rc = leading ? renew_limit(t, topic, e) : LEAT_EAGAIN;
    if (rc != LEAT_EAGAIN)
        return rc;
    int64_t limit = partition_clean_limit(t->p);
    if (limit == CLEAN_LIMIT_UNKNOWN && strcmp(name, JOURNAL_TOPIC) != 0 &&
        strcmp(name, "__transaction_state") != 0) {
        if (leading)
            note_put(t->c, t->key,
                     (struct note){NOTE_HELD,
                                   .text = heap_printf("topic %s/%d: compaction waits, because %s",
                                                       name, partition_index(t->p), e->text)});
        return LEAT_EBUSY;
    }
    t->limit = (struct position){topic, partition_index(t->p), limit, "a job", true, -1, 0};
    t->positions = &t->limit;
    t->request.n_readers = limit != CLEAN_LIMIT_UNKNOWN && limit != INT64_MAX;
    return 0;
}

static void compact_partition(struct cleaning *t, struct uuid topic)
{
    struct note *before = hashmap_get(&t->c->notes, bytes_str(t->key));
    struct err e = {0};

    if (before != NULL && before->retry_ms > clock_mono_ms(t->c->broker->slots.clock)) {
        before->round = t->c->round;
        return;
    }
    int rc = find_readers(t, topic, &e);
    if (rc == 0)
        rc = clean(t, &e);
    if (rc != 0 && rc != LEAT_ECANCELED && rc != LEAT_EBUSY)
        note_failed(t, &e);
}

static int64_t visit(void *arg, struct slot *slot, const struct topic_config *config)
{
    struct compactor *c = arg;
    struct clean_rule rule = {config->delete_retention_ms, config->min_compaction_lag_ms,
                              config->max_compaction_lag_ms, config->min_cleanable_dirty_ratio};
    struct cleaning t = {
        c, slot->partition,
        .request = {rule, CLEANER_KEY_BYTES_MAX, .stop = &c->broker->keeper.stopping}};
    int64_t due_ms = partition_clean_at(t.p, &rule);
    char id[UUID_TEXT_SIZE];

    if (due_ms > clock_wall_ms(c->broker->slots.clock)) {
        if (leads(&c->broker->slots)) // a follower's copy may be due
            (void)renew_limit(&t, slot->topic_id, &(struct err){0});
        return due_ms;
    }
    uuid_text(slot->topic_id, id);
    t.key = heap_printf("%s/%d", id, partition_index(t.p));
    compact_partition(&t, slot->topic_id);
    heap_free(t.key);
    return partition_clean_at(t.p, &rule);
}

bool compaction_round(struct compactor *c)
{
    c->round++;
    c->more = false;
    slots_scan(&c->broker->slots, &(struct visitor){VISIT_COMPACT, visit, c},
               &c->broker->keeper.stopping);
    positions_expire(&c->positions);
    notes_prune(c, false);
    return c->more;
}

static int compare_notes(const void *left, const void *right)
{
    const struct note *a = *(const struct note *const *)left,
                      *b = *(const struct note *const *)right;

    return a->kind != b->kind ? (int)a->kind - (int)b->kind : strcmp(a->text, b->text);
}

void broker_compaction(struct broker *b, struct compaction_stats *out,
                       void (*each)(void *arg, const char *note), void *arg)
{
    struct compactor *c = &b->keeper.compaction;
    void *value;
    size_t n = 0;

    pthread_mutex_lock(&c->lock);
    const struct note **all = heap_alloc((c->notes.n + 1) * sizeof *all);
    *out = c->stats;
    for (size_t i = 0; hashmap_next(&c->notes, &i, NULL, &value); n++) {
        all[n] = value;
        out->held += all[n]->kind == NOTE_HELD;
        out->failed += all[n]->kind == NOTE_FAILED;
    }
    qsort(all, n, sizeof *all, compare_notes);
    for (size_t i = 0; each != NULL && i < n && i < NOTES_MAX; i++)
        each(arg, all[i]->text);
    pthread_mutex_unlock(&c->lock);
    heap_free(all);
}
