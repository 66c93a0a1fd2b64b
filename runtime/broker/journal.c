// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/journal.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/broker/core.h"
#include "runtime/wire/errors.h"
#include "runtime/broker/metadata/metadata_command_queue.h"

#define READ_BYTES (1024 * 1024)

// --- the topic ---
// A submitted creation, which may outlive the journal.
struct topic_request {
    struct journal *journal; // NULL once it is closed
};

static void on_made(void *arg, int rc, const struct err *e)
{
    struct journal *j = ((struct topic_request *)arg)->journal;

    heap_free(arg);
    if (j == NULL)
        return;
    if (rc < 0 && rc != LEAT_ENOSPC)
        warn_server(CODE("operation-failed"), "journal", "cannot create %s: %s", j->topic, e->text);
    j->making = NULL;
    j->unmade = rc;
    broker_wake(j->broker);
}

int journal_ready(struct journal *j, struct err *e)
{
    struct metadata_command c = {.kind = METADATA_TOPIC_CREATE,
                                 .name = bytes_str(j->topic),
                                 .n_partitions = j->n_partitions,
                                 .internal = true};

    if (j->slots == NULL)
        return err_set(e, LEAT_ESTOPPED, "%s is closed", j->topic);
    if (metadata_topic(&j->broker->metadata, c.name) != NULL)
        return 0;
    if (j->unmade < 0) {
        int rc = j->unmade;
        j->unmade = 0;
        return err_set(e, rc, "cannot create %s", j->topic);
    }
    if (j->making == NULL) {
        j->making = heap_alloc(sizeof *j->making);
        j->making->journal = j;
        metadata_submit(j->broker, &c, on_made, j->making);
    }
    return LEAT_EBUSY;
}

int journal_open(struct journal *j, struct err *e)
{
    struct topic *t = metadata_topic(&j->broker->metadata, bytes_str(j->topic));
    int rc = 0;

    list_init(&j->queued);
    list_init(&j->appended);
    list_init(&j->wait.link);
    if (t != NULL)
        j->n_partitions = t->n_partitions;
    j->slots = heap_zalloc((size_t)j->n_partitions * sizeof(struct slot *));
    for (int32_t i = 0; t != NULL && rc == 0 && i < j->n_partitions; i++)
        rc = slot_get(&j->broker->slots, bytes_str(j->topic), i, &j->slots[i], e);
    return rc;
}

static void finish(struct journal_write *w, int16_t error)
{
    list_remove(&w->link);
    buf_deinit(&w->batch);
    w->done(w, error);
}

static struct journal_write *first_of(struct link *writes)
{
    return list_empty(writes) ? NULL : container_of(writes->next, struct journal_write, link);
}

// A server that stops waits for the disk, so that what was only queued is not lost.
static void append_queued(struct journal *j)
{
    for (struct link *l = j->queued.next; l != &j->queued; l = l->next) {
        struct journal_write *w = container_of(l, struct journal_write, link);
        struct slot *s = j->slots[w->partition];
        struct append_result result;
        struct batch_header h;

        if (s == NULL || batch_read(buf_bytes(&w->batch), &h, NULL) < 0 ||
            partition_append(s->partition, w->batch.p, &h, &result, NULL) < 0)
            return;
    }
}

void journal_close(struct journal *j)
{
    struct journal_write *w;

    if (j->slots == NULL)
        return;
    if (j->making != NULL)
        j->making->journal = NULL;
    j->making = NULL;
    if (j->broker->stopping)
        append_queued(j);
    for (int32_t i = 0; i < j->n_partitions; i++)
        if (j->slots[i] != NULL)
            slot_unref(j->slots[i]);
    heap_free(j->slots);
    j->slots = NULL;
    waits_remove(&j->wait);
    j->waiting = false;
    while ((w = first_of(&j->appended)) != NULL || (w = first_of(&j->queued)) != NULL)
        finish(w, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

int journal_read(struct journal *j, int32_t partition,
                 int (*each)(void *arg, struct bytes batch, struct err *e), void *arg,
                 struct err *e)
{
    struct buf buf = BUF_EMPTY;
    struct batch_header h;
    struct partition *p;
    int64_t at, before = -1;
    int rc = 0;

    if (j->slots[partition] == NULL)
        return 0;
    p = j->slots[partition]->partition;
    for (at = partition_start(p); rc == 0 && at > before && at < partition_end(p);) {
        if (j->broker->role.abandoned) {
            rc = err_set(e, LEAT_ECANCELED, "this node is no longer the leader");
            break;
        }
        before = at;
        buf_clear(&buf);
        rc = partition_read(p, before, partition_end(p), READ_BYTES, &buf, &at, e);
        for (size_t pos = 0; rc == 0 && pos < buf.n; pos += batch_size(&h)) {
            rc = batch_read(bytes_of(buf.p + pos, buf.n - pos), &h, e);
            if (rc < 0)
                break;
            rc = each(arg, bytes_of(buf.p + pos, batch_size(&h)), e);
        }
    }
    buf_deinit(&buf);
    return rc;
}

// Java's hash of a text: over its units of UTF-16, of which a character beyond the first plane has
// two. Bytes that are no UTF-8 count as they are.
static uint32_t java_hash(struct bytes s)
{
    bool is_text = bytes_is_utf8(s);
    uint32_t h = 0;

    for (size_t i = 0; i < s.n;) {
        uint32_t c = s.p[i++];
        int more = !is_text || c < 0x80 ? 0 : c < 0xe0 ? 1 : c < 0xf0 ? 2 : 3;

        c &= more > 0 ? 0x3fu >> more : 0xffu;
        for (; more > 0; more--)
            c = c << 6 | (s.p[i++] & 0x3fu);
        if (c >= 0x10000) {
            h = h * 31 + 0xd800 + ((c - 0x10000) >> 10);
            c = 0xdc00 + ((c - 0x10000) & 0x3ff);
        }
        h = h * 31 + c;
    }
    return h;
}

// As in Kafka: the absolute value of the hash, and 0 for the one hash that has none.
int32_t journal_partition(const struct journal *j, struct bytes id)
{
    uint32_t h = java_hash(id);

    if (h > INT32_MAX)
        h = -h & INT32_MAX;
    return (int32_t)(h % (uint32_t)j->n_partitions);
}

// --- batches ---
void journal_batch_init(struct journal_batch *b, int64_t wall_ms)
{
    b->now_ms = wall_ms;
    b->n = 0;
    batch_builder_init(&b->builder);
    arena_init(&b->arena);
}

void journal_batch_deinit(struct journal_batch *b)
{
    batch_builder_deinit(&b->builder);
    arena_deinit(&b->arena);
}

// What we encode ourselves always fits its schema.
struct bytes journal_encode(struct journal_batch *b, int prefix, const struct wire_message *m,
                            int version, const void *in)
{
    struct buf buf = BUF_EMPTY;
    struct bytes copy;
    struct err e;
    int rc;

    buf_append_be16(&buf, (uint16_t)prefix);
    rc = wire_encode(m, version, in, &buf, &e);
    if (rc < 0)
        trace(TRACE_ERROR, "journal", "cannot encode: %s", e.text);
    ASSERT(rc == 0);
    copy = arena_copy(&b->arena, buf_bytes(&buf));
    buf_deinit(&buf);
    return copy;
}

void journal_add(struct journal_batch *b, struct bytes key, struct bytes value)
{
    batch_builder_add(&b->builder, b->now_ms, key, value, NULL, 0);
    b->n++;
}

// --- writing ---
static int try_append(struct journal *j, struct journal_write *w, struct err *e)
{
    struct slot **s = &j->slots[w->partition];
    struct append_result result;
    struct batch_header h;
    int rc = *s == NULL ? journal_ready(j, e) : 0;

    if (rc == 0 && *s == NULL)
        rc = slot_try_get(&j->broker->slots, bytes_str(j->topic), w->partition, s, e);
    if (rc == 0)
        rc = batch_read(buf_bytes(&w->batch), &h, e);
    if (rc == 0)
        rc = partition_try_append((*s)->partition, w->batch.p, &h, &result, e);
    w->end = rc == 0 ? result.end_offset : -1;
    w->synced = j->always_synced || (rc == 0 && (h.attributes & BATCH_TRANSACTIONAL));
    return rc;
}

// Returns whether the oldest appended write has ended, well or not.
static bool finish_first(struct journal *j)
{
    struct journal_write *w = first_of(&j->appended);
    bool durable = false;

    if (w == NULL)
        return false;
    if (w->end >= 0) {
        struct partition *p = j->slots[w->partition]->partition;
        bool failed = partition_state(p, NULL) != PARTITION_READY;

        int64_t replicated = fail_switch("journal_unreplicated") ? partition_flushed(p)
                                                                 : partition_hw(p);

        durable = replicated >= w->end && (!w->synced || partition_flushed(p) >= w->end);
        if (!durable && !failed)
            return false;
    }
    if (durable && j->written != NULL)
        j->written(j, w->partition, buf_bytes(&w->batch));
    finish(w, durable ? KAFKA_OK : KAFKA_COORDINATOR_NOT_AVAILABLE);
    return true;
}

// Returns whether the oldest queued write has left the queue.
static bool append_first(struct journal *j)
{
    struct journal_write *w = first_of(&j->queued);
    struct err e;
    int rc = w != NULL ? try_append(j, w, &e) : LEAT_EBUSY;

    if (rc == LEAT_EBUSY)
        return false;
    if (rc < 0 && rc != LEAT_ENOSPC) // the log reports a full disk itself
        warn_server(CODE("operation-failed"), "journal", "cannot write to %s: %s", j->topic,
                    e.text);
    list_remove(&w->link);
    list_push(&j->appended, &w->link);
    return true;
}

static bool check(struct wait *wait, bool expired)
{
    struct journal *j = container_of(wait, struct journal, wait);

    (void)expired;
    while (finish_first(j) || append_first(j))
        continue;
    j->waiting = !list_empty(&j->queued) || !list_empty(&j->appended);
    return !j->waiting;
}

int journal_write_to(struct journal *j, int32_t partition, struct bytes batch,
                     struct journal_write *w, struct err *e)
{
    DEBUG_ASSERT(loop_on_thread(j->broker->loop) && w->done != NULL);
    ASSERT(partition >= 0 && partition < j->n_partitions);
    int rc;

    if (j->slots == NULL)
        return err_set(e, LEAT_ESTOPPED, "%s is closed", j->topic);
    w->partition = partition;
    w->batch = BUF_EMPTY;
    buf_append_bytes(&w->batch, batch);
    rc = list_empty(&j->queued) ? try_append(j, w, e) : LEAT_EBUSY;
    if (rc < 0 && rc != LEAT_EBUSY) {
        buf_deinit(&w->batch);
        return rc;
    }
    list_push(rc == 0 ? &j->appended : &j->queued, &w->link);
    if (!j->waiting) {
        j->waiting = true;
        j->wait.check = check;
        j->wait.deadline = INT64_MAX;
        waits_add(&j->broker->waits, &j->wait);
    }
    return 0;
}

int journal_write(struct journal *j, struct bytes id, struct journal_batch *b,
                  struct journal_write *w, struct err *e)
{
    DEBUG_ASSERT(b->n > 0);
    struct bytes batch;
    int rc = batch_builder_finish(&b->builder, CODEC_NONE, &batch, e);

    return rc < 0 ? rc : journal_write_to(j, journal_partition(j, id), batch, w, e);
}

static void free_write(struct journal_write *w, int16_t error)
{
    (void)error;
    heap_free(w);
}

void journal_write_unheard(struct journal *j, struct bytes id, struct journal_batch *b)
{
    struct journal_write *w = heap_zalloc(sizeof *w);
    struct err e;

    w->done = free_write;
    if (journal_write(j, id, b, w, &e) < 0)
        heap_free(w);
}
