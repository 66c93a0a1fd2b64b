// SPDX-License-Identifier: Apache-2.0
//
// The life of a partition: append, sync, roll, close.
//
// Append, in order: may we write → the producer's sequence → room below the unsynced bound → roll
// if the segment is full or old → stamp offset and epoch into the batch → one write → count it in
// under the lock. Nothing is allocated on the way. The flusher is told, and moves `flushed` and
// `hw` when it has synced.
//
// Making room and rolling wait for the disk. partition_try_append leaves both to the flusher:
//
//   wanted   a try                                           the flusher, after its next sync
//   0        appends, or sets `wanted` and says LEAT_EBUSY   does nothing more
//   a size   says LEAT_EBUSY                                 prepares, clears it, tells watchers
//
// Only the active segment can hold unsynced bytes: a roll syncs the old one before the new one
// exists. That is why recovery needs to doubt nothing but the last file.
//
// What a roll does, each step durable before the next: sync the old segment; create the new file;
// write the producers' snapshot; sync the folder; store the checkpoint. A crash between leaves an
// empty last file or none.
//
// After each sync the file must still lie at its path. A folder that was removed or moved takes
// writes and syncs as before, and nobody would ever find them.
//
// Failures. ENOSPC truncates back to the last whole batch and fails that append alone. Any other
// failed write and every failed sync make the partition FAILED until restart: after a failed fsync
// the kernel may have dropped the pages, so trying again would lie.
#include "runtime/log/partition.h"

#include "runtime/base/blocking_assert.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/trace.h"
#include "runtime/log/deferred_sync.h"
#include "runtime/log/flusher.h"
#include "runtime/log/partition_impl.h"
#include "runtime/log/partition_replication.h"
#include "runtime/log/disk_space.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/log/redaction/redaction_set.h"

// A topic with little retention gets smaller segments (segment_bytes, segment_ms), down to these.
enum { SEGMENT_BYTES_LEAST = 1024 * 1024, SEGMENT_MS_LEAST = 60 * 1000, RETENTION_PARTS = 4 };

// --- opening and closing ---

static struct partition *partition_new(const struct partition_config *c)
{
    struct partition *p = heap_zalloc(sizeof *p);

    p->config = *c;
    p->config.dir = heap_strdup(c->dir);
    p->config.topic = heap_strdup(c->topic);
    p->fs = c->fs;
    p->number = c->flusher != NULL ? flusher_next_number(c->flusher) : 0;
    list_init(&p->flush_link);
    pthread_mutex_init(&p->roster_lock, NULL);
    p->clean_hold = INT64_MAX;
    p->clean_limit = CLEAN_LIMIT_UNKNOWN;
    pthread_mutex_init(&p->clean_lock, NULL);
    pthread_mutex_init(&p->swap_lock, NULL);
    pthread_mutex_init(&p->append_lock, NULL);
    pthread_mutex_init(&p->sync_lock, NULL);
    pthread_mutex_init(&p->lock, NULL);
    return p;
}

static void partition_free(struct partition *p)
{
    for (size_t i = 0; i < p->n_segments; i++)
        segment_unref(p->segments[i]);
    heap_free(p->segments);
    p->fs->close(p->fs, p->checkpoint_file);
    producer_state_free(p->roster);
    redaction_set_unref(p->redactions);
    pthread_mutex_destroy(&p->roster_lock);
    epochs_deinit(&p->epochs);
    pthread_mutex_destroy(&p->clean_lock);
    pthread_mutex_destroy(&p->swap_lock);
    pthread_mutex_destroy(&p->append_lock);
    pthread_mutex_destroy(&p->sync_lock);
    pthread_mutex_destroy(&p->lock);
    heap_free((char *)(uintptr_t)p->config.dir);
    heap_free((char *)(uintptr_t)p->config.topic);
    heap_free(p);
}

int partition_open(struct partition **out, const struct partition_config *c,
                   struct partition_recovery *r, struct err *e)
{
    ASSERT_MAY_BLOCK();
    struct partition *p = partition_new(c);
    struct partition_recovery unused;
    int rc;

    *out = NULL;
    if (r == NULL)
        r = &unused;
    *r = (struct partition_recovery){0};
    rc = partition_recover(p, r, e);
    if (rc != 0) {
        partition_free(p);
        return err_wrap(e, rc, "partition %s/%d", c->topic, c->partition);
    }
    DEBUG_ASSERT(partition_is_sound(p));
    *out = p;
    return 0;
}

// Writes the producers' state at the end of the partition. The caller syncs the folder.
static int partition_snapshot(struct partition *p, bool sync, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    struct buf out = BUF_EMPTY;
    char name[SEGMENT_NAME_SIZE];
    int rc;

    producer_state_encode(p->roster, p->end, &out);
    segment_name(name, p->end, ".snapshot");
    rc = file_replace(p->fs, p->config.dir, name, buf_bytes(&out), sync, e);
    buf_deinit(&out);
    if (rc == 0)
        p->snapshot_at = p->end;
    return rc;
}

// What spares the next opening work. The records are on the disk, so none of it is waited for: with
// hundreds of partitions that would take longer than a server is given to end. A power cut that
// comes now costs what any other does.
static int partition_finish(struct partition *p, struct err *e)
{
    struct segment *s = partition_active(p);
    int rc;

    if (p->bytes_appended == 0 && (p->end == 0 || p->snapshot_at == p->end))
        return 0; // nothing came since an opening that found it as it is to be closed
    rc = partition_sync(p, e);
    if (rc != 0)
        return rc;
    if (segment_seal(s, p->config.dir, e) != 0)
        return 0; // derived; but the checkpoint stays, and the next opening looks closer
    pthread_mutex_lock(&p->append_lock);
    rc = partition_snapshot(p, false, e);
    pthread_mutex_unlock(&p->append_lock);
    pthread_mutex_lock(&p->sync_lock);
    rc = rc == 0 ? partition_save_epochs(p, e) : rc;
    pthread_mutex_unlock(&p->sync_lock);
    return rc == 0 ? checkpoint_write(p->fs, p->checkpoint_file, &p->checkpoint, e) : rc;
}

void partition_close(struct partition *p)
{
    ASSERT_MAY_BLOCK();
    struct err e = {0};

    if (p == NULL)
        return;
    if (p->config.flusher != NULL)
        flusher_forget(p->config.flusher, p);
    DEBUG_ASSERT(partition_is_sound(p));
    if (p->state == PARTITION_READY && partition_finish(p, &e) != 0)
        warn_about(CODE("operation-failed"),
                   trace_partition("log", p->config.topic, p->config.partition),
                   "partition %s/%d: closing: %s", p->config.topic, p->config.partition, e.text);
    partition_free(p);
}

// --- syncing ---

void partition_degrade(struct partition *p, enum partition_state state, const struct err *why)
{
    pthread_mutex_lock(&p->lock);
    if ((int)state > p->state) {
        p->state = (int)state;
        p->why = *why;
        trace_about(TRACE_ERROR, trace_partition("log", p->config.topic, p->config.partition),
                    "partition %s/%d is %s: %s", p->config.topic, p->config.partition,
                    state == PARTITION_FAILED ? "stopped until restart" : "read-only", why->text);
    }
    pthread_mutex_unlock(&p->lock);
    nudge(p->config.changed);
}

static int fail(struct partition *p, int rc, struct err *e)
{
    partition_degrade(p, PARTITION_FAILED, e);
    return rc;
}

static int check_writable(struct partition *p, struct err *e)
{
    int state = p->state;

    if (state == PARTITION_READY)
        return 0;
    pthread_mutex_lock(&p->lock);
    int rc =
        err_set(e, LEAT_EIO, "partition %s/%d is %s: %.300s", p->config.topic, p->config.partition,
                state == PARTITION_FAILED ? "stopped until restart" : "read-only", p->why.text);
    pthread_mutex_unlock(&p->lock);
    return rc;
}

int partition_sync_file(struct partition *p, struct fs_file *f, struct err *e)
{
    return fail_switch("nosync") ? 0 : p->fs->sync(p->fs, f, e);
}

int partition_sync_folder(struct partition *p, struct err *e)
{
    return fail_switch("nosync") ? 0 : p->fs->sync_dir(p->fs, p->config.dir, e);
}

static int store_checkpoint(struct partition *p, struct err *e)
{
    ASSERT_LOCKED(&p->sync_lock);
    int rc = partition_save_epochs(p, e);

    if (rc == 0)
        rc = checkpoint_store(p->fs, p->checkpoint_file, &p->checkpoint, e);
    if (rc == 0)
        p->checkpoint_bytes = p->bytes_flushed;
    return rc;
}

bool partition_passing(int rc)
{
    return rc == LEAT_ENOSPC || rc == LEAT_EMFILE;
}

// Where a file system copies on write, a full disk refuses this as well. The checkpoint that is
// there still holds, for less, and the next sync stores another.
static int store_or_later(struct partition *p, struct err *e)
{
    int rc = store_checkpoint(p, e);

    return partition_passing(rc) ? 0 : rc;
}

int partition_store_checkpoint(struct partition *p, struct err *e)
{
    int rc;

    pthread_mutex_lock(&p->sync_lock);
    rc = store_checkpoint(p, e);
    pthread_mutex_unlock(&p->sync_lock);
    return rc;
}

static void publish_flushed(struct partition *p, int64_t end, int64_t bytes)
{
    ASSERT_LOCKED(&p->lock);
    DEBUG_ASSERT(end > p->flushed);
    p->bytes_flushed = bytes;
    p->flushed = end;
    if (p->config.durable && !p->config.replicated)
        p->hw = end;
    DEBUG_ASSERT(partition_positions_are_sound(p));
}

// So that a crash need not walk the whole segment. Derived and unsynced: a failure is only traced.
static void save_index(struct partition *p, struct segment *s, int64_t pos, int64_t end)
{
    ASSERT_LOCKED(&p->sync_lock);
    struct buf out = BUF_EMPTY;
    struct err e = {0};

    pthread_mutex_lock(&p->lock);
    segment_encode_index(s, pos, end, &out);
    pthread_mutex_unlock(&p->lock);
    if (segment_write_index(s, p->config.dir, buf_bytes(&out), &e) != 0)
        warn_server(CODE("operation-failed"), "log", "the index of %s is not saved: %s", s->path,
                    e.text);
    s->index_saved = pos;
    buf_deinit(&out);
}

static int partition_sync_locked(struct partition *p, struct err *e)
{
    ASSERT_LOCKED(&p->sync_lock);
    struct err local = {0};
    struct segment *s;
    int64_t end, bytes, pos, born_ms, appended_ms;
    int rc = check_writable(p, e);

    if (rc != 0)
        return rc;
    pthread_mutex_lock(&p->lock);
    s = segment_ref(partition_active(p));
    end = p->end;
    bytes = p->bytes_appended;
    pos = s->size;
    born_ms = s->born_ms;
    appended_ms = s->appended_ms;
    pthread_mutex_unlock(&p->lock);
    if (end == p->flushed)
        goto done;
    int64_t began_ns = clock_mono_ns(clock_system());
    rc = failpoint("before_log_fsync");
    if (rc != 0)
        err_set(&local, rc, "sync of %s: injected", s->path);
    else
        rc = partition_sync_file(p, s->file, &local);
    if (p->config.flusher != NULL)
        flusher_count_sync(p->config.flusher, clock_mono_ns(clock_system()) - began_ns, rc != 0);
    if (rc == 0)
        rc = segment_in_place(s, &local);
    if (rc == 0)
        rc = partition_store_witness(p, &local);
    if (rc != 0)
        goto fail;
    pthread_mutex_lock(&p->lock);
    publish_flushed(p, end, bytes);
    pthread_mutex_unlock(&p->lock);
    nudge(p->config.changed);
    p->checkpoint.offset = end;
    p->checkpoint.base = s->base_offset;
    p->checkpoint.pos = pos;
    p->checkpoint.born_ms = born_ms;
    p->checkpoint.appended_ms = appended_ms;
    if (p->bytes_flushed - p->checkpoint_bytes >= UNSYNCED_BYTES_MAX)
        rc = store_or_later(p, &local);
    if (pos - s->index_saved >= INDEX_SAVE_BYTES)
        save_index(p, s, pos, end);
fail:
    if (rc != 0) {
        partition_degrade(p, PARTITION_FAILED, &local);
        if (e != NULL)
            *e = local;
    }
done:
    segment_unref(s);
    return rc;
}

int partition_sync(struct partition *p, struct err *e)
{
    ASSERT_MAY_BLOCK();
    int rc;

    pthread_mutex_lock(&p->sync_lock);
    rc = partition_sync_locked(p, e);
    pthread_mutex_unlock(&p->sync_lock);
    return rc;
}

// --- rolling ---

void partition_configure(struct partition *p, const struct partition_config *c)
{
    p->config.segment_bytes = c->segment_bytes;
    p->config.segment_ms = c->segment_ms;
    p->config.retention_bytes = c->retention_bytes;
    // A limit that waits must not be seen for a moment as one that does not.
    p->config.retention_waits = p->config.retention_waits || c->retention_waits;
    p->config.retention_ms = c->retention_ms;
    p->config.retention_waits = c->retention_waits;
    p->config.rolled = c->rolled;
    p->config.log_append_time = c->log_append_time;
}

void partition_push(struct partition *p, struct segment *s)
{
    if (p->n_segments == p->segments_cap) {
        p->segments_cap = p->segments_cap ? p->segments_cap * 2 : 8;
        p->segments = heap_realloc(p->segments, sizeof *p->segments * p->segments_cap);
    }
    p->segments[p->n_segments++] = s;
}

// The new file and the snapshot; what fails for lack of space is taken back.
static int roll_create(struct partition *p, struct segment **out, struct err *e)
{
    struct segment *s;
    int rc = segment_open(p->fs, p->config.dir, p->end, &s, e);

    if (rc != 0)
        return rc;
    rc = p->fs->truncate(p->fs, s->file, 0, e); // a left-over of an interrupted roll
    if (rc == 0 && (rc = failpoint("roll_created")) != 0)
        err_set(e, rc, "%s: injected", s->path);
    if (rc == 0)
        rc = partition_snapshot(p, true, e);
    if (rc == 0) {
        *out = s;
        return 0;
    }
    if (rc == LEAT_ENOSPC && p->fs->unlink(p->fs, s->path, NULL) != 0)
        rc = err_set(e, LEAT_EIO, "cannot remove %s", s->path);
    segment_unref(s);
    return rc;
}

int partition_roll(struct partition *p, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    struct segment *old = partition_active(p), *s = NULL;
    int rc = partition_sync(p, e);

    if (rc != 0)
        return rc;
    rc = roll_create(p, &s, e);
    if (partition_passing(rc))
        return rc;
    if (rc != 0)
        return fail(p, rc, e);
    if (segment_seal(old, p->config.dir, NULL) != 0)
        warn_server(CODE("operation-failed"), "log",
                    "cannot write the index of %s; it will be rebuilt", old->path);
    rc = partition_sync_folder(p, e);
    if (rc == 0) {
        pthread_mutex_lock(&p->sync_lock);
        p->checkpoint.offset = p->checkpoint.base = p->end;
        p->checkpoint.pos = p->checkpoint.born_ms = p->checkpoint.appended_ms = 0;
        rc = store_or_later(p, e);
        pthread_mutex_unlock(&p->sync_lock);
    }
    if (rc != 0) {
        segment_unref(s);
        return fail(p, rc, e);
    }
    pthread_mutex_lock(&p->lock);
    DEBUG_ASSERT(segment_is_sound(old) && old->size > 0 && old->end_offset == s->base_offset);
    partition_push(p, s);
    DEBUG_ASSERT(partition_positions_are_sound(p));
    pthread_mutex_unlock(&p->lock);
    nudge(p->config.rolled);
    return 0;
}

// Segments go as a whole. So that a topic that keeps little does not keep one large segment, or one
// of a week, they end sooner there.
int64_t partition_segment_bytes(const struct partition_config *c)
{
    int64_t part = c->retention_bytes / RETENTION_PARTS;

    if (part < SEGMENT_BYTES_LEAST)
        part = SEGMENT_BYTES_LEAST;
    return c->retention_bytes < 0 || part > c->segment_bytes ? c->segment_bytes : part;
}

static int64_t segment_ms(const struct partition_config *c)
{
    int64_t ms = c->retention_ms > SEGMENT_MS_LEAST ? c->retention_ms : SEGMENT_MS_LEAST;

    return c->retention_ms < 0 || ms > c->segment_ms ? c->segment_ms : ms;
}

static bool roll_is_due(const struct partition *p, const struct segment *s, size_t more,
                        int64_t now)
{
    ASSERT_LOCKED(&p->append_lock);
    if (s->size == 0)
        return false;
    if (s->base_offset < p->checkpoint.true_from) // a segment has headers of one kind
        return true;
    if (s->size + (int64_t)more > partition_segment_bytes(&p->config))
        return true;
    if (p->config.segment_ms > 0 && now - s->born_ms >= segment_ms(&p->config))
        return true;
    return p->end - s->base_offset > INT32_MAX - 1000000; // Kafka's own tools keep relative offsets
}

// --- appending ---

// A batch larger than the bound goes alone, and the checkpoint says how large the unsynced tail may
// now be.
static int announce_large(struct partition *p, size_t more, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    int rc;

    pthread_mutex_lock(&p->sync_lock);
    int64_t before = p->checkpoint.unsynced_max;
    p->checkpoint.unsynced_max = (int64_t)more;
    rc = store_checkpoint(p, e);
    if (rc != 0) // the next attempt must store it again
        p->checkpoint.unsynced_max = before;
    pthread_mutex_unlock(&p->sync_lock);
    return rc != 0 && !partition_passing(rc) ? fail(p, rc, e) : rc;
}

// Whether `more` bytes may be appended without passing the bound on unsynced bytes.
static bool has_room(struct partition *p, size_t more)
{
    pthread_mutex_lock(&p->lock);
    int64_t unsynced = p->bytes_appended - p->bytes_flushed;
    pthread_mutex_unlock(&p->lock);
    return unsynced == 0 || unsynced + (int64_t)more <= UNSYNCED_BYTES_MAX;
}

static bool is_unannounced(const struct partition *p, size_t more)
{
    return more > UNSYNCED_BYTES_MAX && (int64_t)more > p->checkpoint.unsynced_max;
}

static int make_room(struct partition *p, size_t more, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    if (!has_room(p, more)) {
        pthread_mutex_lock(&p->sync_lock);
        if (!has_room(p, more))                    // the sync that was running has not made enough
            (void)!partition_sync_locked(p, NULL); // a failure shows in the state
        pthread_mutex_unlock(&p->sync_lock);
    }
    int rc = check_writable(p, e);
    return rc == 0 && is_unannounced(p, more) ? announce_large(p, more, e) : rc;
}

// All that an append of `more` bytes may have to wait for.
static int prepare(struct partition *p, size_t more, int64_t now, struct err *e)
{
    int rc = make_room(p, more, e);

    return rc == 0 && roll_is_due(p, partition_active(p), more, now) ? partition_roll(p, e) : rc;
}

// Returns 0 if `prepare` would have nothing to do, and otherwise LEAT_EBUSY, or once the error
// with which it has failed.
static int check_prepared(struct partition *p, size_t more, int64_t now, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    int failure = p->unprepared.code;

    p->unprepared.code = 0;
    if (has_room(p, more) && !is_unannounced(p, more) &&
        !roll_is_due(p, partition_active(p), more, now))
        return 0;
    return failure != 0 ? err_set(e, failure, "%s", p->unprepared.text) : LEAT_EBUSY;
}

bool partition_prepare_wanted(struct partition *p)
{
    if (p->wanted == 0)
        return false;
    pthread_mutex_lock(&p->append_lock);
    p->unprepared.code = prepare(p, p->wanted, clock_wall_ms(p->config.clock), &p->unprepared);
    pthread_mutex_unlock(&p->append_lock);
    p->wanted = 0;
    return true;
}

static int write_batch(struct partition *p, const uint8_t *batch, size_t n, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    struct segment *s = partition_active(p);
    int rc;

    rc = p->fs->write(p->fs, s->file, batch, n, s->size, e);
    if (rc == LEAT_ENOSPC && p->fs->truncate(p->fs, s->file, s->size, NULL) != 0)
        rc = err_set(e, LEAT_EIO, "%s: no space, and the partly written batch cannot be truncated",
                     s->path);
    if (rc != 0 && !partition_passing(rc)) // without a descriptor nothing was written
        fail(p, rc, e);
    return rc;
}

static void count_in(struct partition *p, const uint8_t *batch, const struct batch_header *h,
                     int64_t now)
{
    ASSERT_LOCKED(&p->append_lock);
    struct segment *s = partition_active(p);
    int64_t base = p->end, end = base + h->last_offset_delta + 1;

    partition_note_batch(p, batch, h, base, now);
    pthread_mutex_lock(&p->lock);
    if (s->size == 0)
        s->born_ms = now;
    s->appended_ms = now;
    segment_note(s, h, end);
    if (p->config.replicated && epochs_begin(&p->epochs, p->append_epoch, base))
        p->epochs_unsaved = true;
    p->bytes_appended += (int64_t)batch_size(h);
    p->records_appended += end - p->end;
    p->end = end;
    if (!p->config.durable && !p->config.replicated)
        p->hw = end;
    DEBUG_ASSERT(partition_positions_are_sound(p));
    DEBUG_ASSERT(partition_tail_is_bounded(p));
    pthread_mutex_unlock(&p->lock);
}

int partition_write(struct partition *p, struct bytes batches, bool may_wait, struct err *e)
{
    int64_t now = clock_wall_ms(p->config.clock);
    int rc = may_wait ? prepare(p, batches.n, now, e) : check_prepared(p, batches.n, now, e);
    struct batch_header h;

    if (rc == 0)
        rc = write_batch(p, batches.p, batches.n, e);
    for (size_t at = 0; rc == 0 && at < batches.n; at += batch_size(&h)) {
        rc = batch_read_header(bytes_of(batches.p + at, batches.n - at), &h, e);
        ASSERT(rc == 0);
        p->append_epoch = h.leader_epoch;
        count_in(p, batches.p + at, &h, now);
    }
    return rc;
}

static int append_new(struct partition *p, uint8_t *batch, const struct batch_header *h,
                      bool may_wait, struct append_result *r, struct err *e)
{
    size_t n = batch_size(h);
    int64_t now = clock_wall_ms(p->config.clock);
    int rc = may_wait ? prepare(p, n, now, e) : check_prepared(p, n, now, e);
    struct batch_header stamped = *h;

    if (rc == 0 && p->config.log_append_time) {
        batch_stamp_time(batch, &stamped, now);
        r->append_time = now;
        h = &stamped;
    }
    if (rc != 0)
        return rc;
    batch_stamp(batch, p->end, p->append_epoch);
    rc = write_batch(p, batch, n, e);
    if (rc != 0)
        return rc;
    r->base_offset = p->end;
    count_in(p, batch, h, now);
    r->end_offset = p->end;
    rc = failpoint("after_append");
    if (rc != 0)
        return fail(
            p, err_set(e, rc, "append to %s/%d: injected", p->config.topic, p->config.partition),
            e);
    return 0;
}

// A job's repeat must be the original byte for byte. If the original got an append time, their
// checksums can be compared only after the repeat has got the same.
static int check_stamped_repeat(uint8_t *batch, struct batch_header h,
                                const struct producer_batch *original, struct err *e)
{
    if (h.producer_id < PRODUCER_ID_RESERVED)
        return 0;
    batch_stamp_time(batch, &h, original->append_time);
    if (producer_batch_matches(original, h.crc))
        return 0;
    return err_set(e, LEAT_EFORK,
                   "producer %lld: sequence %d was appended before with other content",
                   (long long)h.producer_id, h.base_sequence);
}

enum { ANY_EPOCH = INT32_MIN };

struct append_way {
    enum { APPEND_TRY, APPEND_WAIT, APPEND_DEFER } kind;
    int32_t epoch; // the leader epoch that the append needs, or ANY_EPOCH
};

// Sets append_epoch if the partition leads. The role may change at any time, without append_lock.
static int admit(struct partition *p, int32_t epoch, struct err *e)
{
    if (!p->following) {
        p->append_epoch = p->config.leader_epoch;
        if (epoch == ANY_EPOCH || epoch == p->append_epoch)
            return 0;
    }
    return err_set(e, LEAT_ESTOPPED, "this replica of %s/%d is not the leader", p->config.topic,
                   p->config.partition);
}

static int append_and_unlock(struct partition *p, uint8_t *batch, const struct batch_header *h,
                             struct append_way way, struct append_result *r, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    struct producer_batch original;
    struct err local = {0}; // failing keeps the reason, whether or not the caller wants it
    int64_t pos = p->n_segments > 0 ? partition_active(p)->size : 0;
    int rc;

    *r = (struct append_result){.append_time = -1};
    rc = check_writable(p, &local);
    if (rc == 0)
        rc = admit(p, way.epoch, &local);
    if (rc == 0)
        rc = producer_state_check(p->roster, batch, h, &original, &local);
    if (rc == PRODUCER_DUPLICATE) {
        r->duplicate = true;
        r->base_offset = original.base_offset;
        r->end_offset = original.last_offset + 1;
        r->append_time = original.base_offset >= 0 ? original.append_time : -1;
        rc = r->append_time >= 0 ? check_stamped_repeat(batch, *h, &original, &local) : 0;
    } else if (rc == PRODUCER_APPEND) {
        rc = append_new(p, batch, h, way.kind != APPEND_TRY, r, &local);
    }
    r->start_offset = p->start;
    pthread_mutex_unlock(&p->append_lock);
    if (p->config.storage != NULL && rc == LEAT_ENOSPC)
        disk_space_refused(p->config.storage, pos, batch_size(h), &local);
    else if (p->config.storage != NULL && rc == 0 && !r->duplicate)
        disk_space_written(p->config.storage, pos, batch_size(h));
    if (rc != 0 && e != NULL)
        *e = local;
    if (rc == 0 && !r->duplicate)
        nudge(p->config.changed);
    if (rc == 0 && !r->duplicate && p->config.flusher != NULL) {
        if (way.kind != APPEND_DEFER || !flusher_defer(p->config.flusher, p))
            flusher_mark(p->config.flusher, p);
        if (!p->config.durable)
            flusher_tell(p->config.flusher, p);
    }
    return rc;
}

int partition_append_in_epoch(struct partition *p, struct epoch_append how, uint8_t *batch,
                              const struct batch_header *h, struct append_result *r, struct err *e)
{
    ASSERT_MAY_BLOCK();
    struct append_way way = {how.deferred ? APPEND_DEFER : APPEND_WAIT, how.epoch};

    pthread_mutex_lock(&p->append_lock);
    return append_and_unlock(p, batch, h, way, r, e);
}

int partition_append(struct partition *p, uint8_t *batch, const struct batch_header *h,
                     struct append_result *r, struct err *e)
{
    return partition_append_in_epoch(p, (struct epoch_append){ANY_EPOCH, false}, batch, h, r, e);
}

int partition_append_deferred(struct partition *p, uint8_t *batch, const struct batch_header *h,
                              struct append_result *r, struct err *e)
{
    return partition_append_in_epoch(p, (struct epoch_append){ANY_EPOCH, true}, batch, h, r, e);
}

void partition_request_sync(struct partition *p)
{
    if (p->config.flusher != NULL && flusher_is_deferred(p->config.flusher, p))
        flusher_mark(p->config.flusher, p);
}

int partition_try_append(struct partition *p, uint8_t *batch, const struct batch_header *h,
                         struct append_result *r, struct err *e)
{
    struct flusher *f = p->config.flusher;
    int rc = LEAT_EBUSY;

    if (p->wanted == 0) {
        bool one_too_many = p->flushed == p->end && flusher_is_crowded(f);

        if (!one_too_many && pthread_mutex_trylock(&p->append_lock) == 0)
            rc = append_and_unlock(p, batch, h, (struct append_way){APPEND_TRY, ANY_EPOCH}, r, e);
        if (rc != LEAT_EBUSY)
            return rc;
        p->wanted = batch_size(h);
        flusher_mark(f, p);
    }
    return err_set(e, rc, "partition %s/%d is busy", p->config.topic, p->config.partition);
}
