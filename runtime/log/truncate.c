// SPDX-License-Identifier: Apache-2.0
//
// Log truncation on a follower. Each step is durable before the next begins, and each leaves a
// directory that recovery opens as a prefix of the old log:
//
//   step                                        without it, after a crash
//   1. lower the checkpoint to the new end      the truncated data would count as lost
//   2. remove snapshots and indexes above it    they would be trusted for later batches
//   3. remove later segments, newest first      there would be a gap
//   4. truncate the last segment                old batches would reappear among the new ones
//
// The batches are first copied to a file NUMBER.truncated, in the format of a segment. They were
// never acknowledged, unless several disks have failed. The newest four such files stay.
//
// Recovery ignores stored epochs above the checkpoint, so they are only removed from memory. The
// producer state is rebuilt as on open. Readers stay below the high watermark, which is frozen
// meanwhile, so they need not be stopped. A failure in any step stops the partition.
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/log/partition_impl.h"
#include "runtime/log/partition_replication.h"

enum { TAILS_MAX = 4, CHUNK_BYTES = 64 * 1024 };

struct cut {
    size_t last;           // index of the segment that becomes the active one
    struct index_entry at; // offset and file position of the new log end
};

static int locate(struct partition *p, int64_t offset, struct cut *c, struct err *e)
{
    struct walk w;

    for (c->last = p->n_segments - 1; p->segments[c->last]->base_offset > offset;)
        c->last--;
    struct segment *s = p->segments[c->last];
    pthread_mutex_lock(&p->lock);
    int rc = partition_load_index(p, s, e);
    c->at = index_find_offset(&s->index, offset);
    pthread_mutex_unlock(&p->lock);
    if (c->at.pos == 0)
        c->at = (struct index_entry){s->base_offset, 0, INT64_MIN};
    walk_init(&w, s, c->at, s->size, false);
    while (rc >= 0 && c->at.offset < offset && (rc = walk_next(&w, e)) == 1) {
        c->at.offset = batch_last_offset(&w.h) + 1;
        c->at.pos = w.pos;
        c->at.max_before = max_i64(c->at.max_before, w.h.max_timestamp);
    }
    walk_deinit(&w);
    if (rc >= 0 && c->at.offset != offset)
        return err_set(e, LEAT_ERANGE, "it lies inside a batch");
    return rc < 0 ? rc : 0;
}

static int copy_batches(struct partition *p, size_t first, int64_t pos, struct fs_file *to,
                        struct err *e)
{
    uint8_t *chunk = heap_alloc(CHUNK_BYTES);
    int64_t written = 0;
    int rc = 0;

    for (size_t i = first; rc == 0 && i < p->n_segments; i++, pos = 0) {
        const struct segment *s = p->segments[i];

        while (rc == 0 && pos < s->size) {
            size_t wanted = (size_t)min_i64(CHUNK_BYTES, s->size - pos);
            int64_t n = p->fs->read(p->fs, s->file, chunk, wanted, pos, e);

            if (n <= 0) {
                rc = (int)n;
                break;
            }
            rc = p->fs->write(p->fs, to, chunk, (size_t)n, written, e);
            pos += n;
            written += n;
        }
    }
    heap_free(chunk);
    return rc != 0 ? rc : p->fs->sync(p->fs, to, e);
}

// A full disk is only logged, because the follower must be able to free space.
static int keep_tail(struct partition *p, const struct folder *f, size_t first, int64_t pos,
                     struct err *e)
{
    const struct offsets *kept = &f->tails;
    int64_t number = kept->n > 0 ? kept->list[kept->n - 1] + 1 : 1;
    char name[SEGMENT_NAME_SIZE];
    struct fs_file *file;

    segment_name(name, number, TRUNCATED_SUFFIX);
    char *path = heap_printf("%s/%s", p->config.dir, name);
    int rc = p->fs->open(p->fs, path, FS_WRITE, &file, e);
    if (rc == 0) {
        rc = copy_batches(p, first, pos, file, e);
        p->fs->close(p->fs, file);
    }
    struct trace_subject about = trace_partition("log", p->config.topic, p->config.partition);
    if (rc == 0)
        trace_about(TRACE_INFO, about, "the truncated records are kept in %s", path);
    else if (rc == LEAT_ENOSPC)
        warn_about(CODE("disk-full"), about, "the truncated records do not fit into %s", path);
    heap_free(path);
    if (rc != 0) {
        (void)!partition_unlink(p, number, TRUNCATED_SUFFIX, NULL);
        return rc == LEAT_ENOSPC ? 0 : rc;
    }
    for (size_t i = 0; rc == 0 && i + TAILS_MAX <= kept->n; i++)
        rc = partition_unlink(p, kept->list[i], TRUNCATED_SUFFIX, e);
    return rc;
}

static int lower_checkpoint(struct partition *p, const struct cut *c, struct err *e)
{
    ASSERT_LOCKED(&p->sync_lock);
    struct checkpoint *point = &p->checkpoint;
    int rc = 0;

    point->offset = c->at.offset;
    point->base = p->segments[c->last]->base_offset;
    point->pos = c->at.pos;
    point->born_ms = point->appended_ms = 0;
    point->true_from = min_i64(point->true_from, point->offset);
    for (int slot = 0; rc == 0 && slot < 2 && !fail_switch("cut_keeps_checkpoint"); slot++)
        rc = checkpoint_store(p->fs, p->checkpoint_file, point, e);
    return rc;
}

static int remove_derived(struct partition *p, const struct cut *c, const struct folder *f,
                          struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < f->snapshots.n; i++)
        if (f->snapshots.list[i] > c->at.offset)
            rc = partition_unlink(p, f->snapshots.list[i], ".snapshot", e);
    for (size_t i = c->last; rc == 0 && i < p->n_segments; i++)
        rc = partition_unlink(p, p->segments[i]->base_offset, ".index", e);
    return rc != 0 ? rc : partition_sync_folder(p, e);
}

static int remove_batches(struct partition *p, const struct cut *c, struct err *e)
{
    struct fs_file *file = p->segments[c->last]->file;
    int rc = 0;

    for (size_t i = p->n_segments - 1; rc == 0 && i > c->last; i--) {
        rc = partition_unlink(p, p->segments[i]->base_offset, ".log", e);
        if (rc == 0)
            rc = partition_sync_folder(p, e);
    }
    if (rc == 0)
        rc = p->fs->truncate(p->fs, file, c->at.pos, e);
    return rc != 0 || fail_switch("cut_nosync") ? rc : partition_sync_file(p, file, e);
}

static void shorten(struct partition *p, const struct cut *c)
{
    struct segment *s = p->segments[c->last];

    pthread_mutex_lock(&p->lock);
    while (p->n_segments > c->last + 1)
        segment_unref(p->segments[--p->n_segments]);
    index_cut(&s->index, c->at.pos - 1);
    s->index_saved = 0;
    s->redacted_end = min_i64(s->redacted_end, c->at.offset);
    s->size = c->at.pos;
    s->max_timestamp = c->at.max_before;
    if (s->born_ms == 0) // 0 means that the segment was rolled before a restart
        s->born_ms = s->appended_ms;
    p->flushed = s->end_offset = c->at.offset;
    p->end = c->at.offset;
    while (p->epochs.n > 0 && p->epochs.list[p->epochs.n - 1].start_offset >= p->end) {
        p->epochs.n--;
        p->epochs_unsaved = true;
    }
    memset(p->places, 0, sizeof p->places);
    DEBUG_ASSERT(partition_positions_are_sound(p));
    pthread_mutex_unlock(&p->lock);
}

static int run_steps(struct partition *p, const struct cut *c, const struct folder *f,
                     struct err *e)
{
    pthread_mutex_lock(&p->sync_lock);
    int rc = partition_save_epochs(p, e); // the stored checkpoint may be below the new end
    if (partition_passing(rc)) {
        pthread_mutex_unlock(&p->sync_lock);
        return rc;
    }
    if (rc == 0)
        rc = lower_checkpoint(p, c, e);
    if (rc == 0)
        rc = remove_derived(p, c, f, e);
    if (rc == 0)
        rc = remove_batches(p, c, e);
    if (rc == 0)
        shorten(p, c);
    pthread_mutex_unlock(&p->sync_lock);
    if (rc == 0)
        rc = partition_replay(p, f, e);
    if (rc != 0)
        partition_degrade(p, PARTITION_FAILED, e);
    return rc;
}

static int cut(struct partition *p, int64_t offset, struct err *e)
{
    ASSERT_LOCKED(&p->append_lock);
    struct folder f = {0};
    struct cut c;

    if (offset < p->hw || offset < p->aborted_from || offset > p->end)
        return err_set(e, LEAT_ERANGE, "the high watermark is %lld and the end %lld",
                       (long long)p->hw, (long long)p->end);
    int rc = partition_sync(p, e);
    if (rc != 0 || offset == p->end)
        return rc;
    rc = locate(p, offset, &c, e);
    if (rc == 0)
        rc = folder_list(&f, p, e);
    if (rc == 0)
        rc = keep_tail(p, &f, c.last, c.at.pos, e);
    if (rc == 0) {
        p->swaps++; // so that the scrubber does not take the missing bytes for damage
        rc = run_steps(p, &c, &f, e);
        p->swaps++;
    }
    folder_deinit(&f);
    return rc;
}

static void set_cutting(struct partition *p, bool cutting)
{
    pthread_mutex_lock(&p->lock);
    p->cutting = cutting;
    pthread_mutex_unlock(&p->lock);
}

int partition_truncate(struct partition *p, int64_t offset, struct err *e)
{
    struct err why = {0};

    ASSERT(p->config.replicated);
    partition_follow(p);
    partition_lock_out_cleaner(p);
    pthread_mutex_lock(&p->append_lock);
    set_cutting(p, true);
    int rc = cut(p, offset, &why);
    set_cutting(p, p->state != PARTITION_READY); // on failure, the high watermark stays frozen
    pthread_mutex_unlock(&p->append_lock);
    pthread_mutex_unlock(&p->clean_lock);
    DEBUG_ASSERT(partition_is_sound(p));
    if (rc == 0)
        return 0;
    return err_set(e, rc, "cannot truncate %s/%d at offset %lld: %.300s", p->config.topic,
                   p->config.partition, (long long)offset, why.text);
}
