// SPDX-License-Identifier: Apache-2.0
//
// Resetting a replica, made atomic by an intent file that recovery redoes. Each step is durable
// before the next begins:
//
//   step                                             opening after a crash
//   1. write the file `reset` (the commit)           finds the old log, or goes on with 2
//   2. if they are kept: move the other files away,  repeats 2
//      then rewrite `reset` without that order
//   3. delete the other files                        repeats 3 and 4
//   4. write snapshot, epochs, checkpoint, segment   repeats 3 and 4
//   5. delete `reset`                                finds the new log
//
// partition_reset does step 1, opens the directory as a second partition, and takes over its state.
//
// A reset point, big-endian:
//
//    0  magic "LTRS"     uint32
//    4  version          uint32   1
//    8  from             int64    the base offset of the first batch to copy
//   16  rewritten below  int64
//   24  epochs size      uint32
//   28  the contents of leader-epoch-checkpoint, then those of the producer snapshot at `from`
//       CRC-32C of all before it, uint32
//
// The file `reset` is one line with the name of the directory for damaged files, or an empty line,
// followed by the reset point.
#include "runtime/log/partition_reset.h"

#include "runtime/base/blocking_assert.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/log/disk_space.h"
#include "runtime/log/flusher.h"
#include "runtime/log/partition_impl.h"
#include "runtime/log/partition_replication.h"

#define RESET_FILE "reset"

#define POINT_VERSION VERSION_OF(RESET_POINT)
enum { POINT_MAGIC = 0x4c545253, POINT_HEAD = 28, CRC_BYTES = 4 };

struct reset_point {
    int64_t from, rewritten_below;
    struct bytes epochs, snapshot; // the contents of the two files
};

// --- the reset point ---

int partition_reset_point(struct partition *p, struct buf *out, int64_t *from, struct err *e)
{
    ASSERT_MAY_BLOCK();
    struct buf snapshot = BUF_EMPTY, text = BUF_EMPTY;
    size_t head = out->n;

    pthread_mutex_lock(&p->swap_lock);
    int rc = partition_snapshot_at_start(p, &snapshot, from, e);
    pthread_mutex_unlock(&p->swap_lock);
    if (rc == 0) {
        pthread_mutex_lock(&p->lock);
        struct epochs epochs = epochs_below(&p->epochs, *from);
        pthread_mutex_unlock(&p->lock);
        epochs_encode(&epochs, &text);
        epochs_deinit(&epochs);
        buf_append_be32(out, POINT_MAGIC);
        buf_append_be32(out, POINT_VERSION);
        buf_append_be64(out, (uint64_t)*from);
        buf_append_be64(out, (uint64_t)p->rewritten_below);
        buf_append_be32(out, (uint32_t)text.n);
        buf_append_bytes(out, buf_bytes(&text));
        buf_append_bytes(out, buf_bytes(&snapshot));
        buf_append_be32(out, crc32c(bytes_of(out->p + head, out->n - head)));
    }
    buf_deinit(&snapshot);
    buf_deinit(&text);
    return rc;
}

static bool contents_are_valid(const struct reset_point *point)
{
    struct producer_tracker *state = NULL;
    struct epochs epochs = {0};
    bool valid = point->from >= 0 && point->from < INT64_MAX / 2 && point->rewritten_below >= 0 &&
                 epochs_decode(&epochs, point->epochs, NULL) == 0 &&
                 (epochs.n == 0 || epochs.list[epochs.n - 1].start_offset < point->from) &&
                 producer_state_decode(&state, point->snapshot, point->from, NULL) == 0;

    producer_state_free(state);
    epochs_deinit(&epochs);
    return valid;
}

static int point_decode(struct bytes in, struct reset_point *out, struct err *e)
{
    size_t n = in.n - CRC_BYTES;

    if (in.n < POINT_HEAD + CRC_BYTES || load_be32(in.p) != POINT_MAGIC ||
        crc32c(bytes_of(in.p, n)) != load_be32(in.p + n))
        return err_set(e, LEAT_ECORRUPT, "the reset point is damaged");
    if (load_be32(in.p + 4) != POINT_VERSION)
        return err_set(e, LEAT_ECORRUPT, "the reset point has version %u; upgrade this node",
                       load_be32(in.p + 4));
    size_t epochs = load_be32(in.p + 24);
    if (epochs > n - POINT_HEAD)
        return err_set(e, LEAT_ECORRUPT, "the reset point is too short for its epochs");
    *out = (struct reset_point){
        .from = (int64_t)load_be64(in.p + 8),
        .rewritten_below = (int64_t)load_be64(in.p + 16),
        .epochs = bytes_of(in.p + POINT_HEAD, epochs),
        .snapshot = bytes_of(in.p + POINT_HEAD + epochs, n - POINT_HEAD - epochs),
    };
    return contents_are_valid(out) ? 0 : err_set(e, LEAT_ECORRUPT, "the reset point is invalid");
}

// --- the files ---

static int write_intent(struct partition *p, const char *aside, struct bytes point, struct err *e)
{
    struct buf text = BUF_EMPTY;

    buf_printf(&text, "%s\n", aside);
    buf_append_bytes(&text, point);
    int rc = file_replace(p->fs, p->config.dir, RESET_FILE, buf_bytes(&text), true, e);
    buf_deinit(&text);
    if (rc != 0)
        return rc;
    return partition_sync_folder(p, e) == 0 ? 0 : LEAT_EIO;
}

static int note_name(void *arg, const char *name)
{
    if (strcmp(name, RESET_FILE) != 0)
        buf_append(arg, name, strlen(name) + 1);
    return 0;
}

// Moves the file to the directory `to`, or deletes it if that is NULL.
static int remove_file(struct partition *p, const char *name, const char *to, struct err *e)
{
    char *path = heap_printf("%s/%s", p->config.dir, name);
    char *moved = to != NULL ? heap_printf("%s/%s", to, name) : NULL;
    int rc = to != NULL ? p->fs->rename(p->fs, path, moved, e) : p->fs->unlink(p->fs, path, e);

    heap_free(path);
    heap_free(moved);
    return rc;
}

static int remove_old_files(struct partition *p, const char *to, struct err *e)
{
    struct buf names = BUF_EMPTY;
    int rc = p->fs->list(p->fs, p->config.dir, note_name, &names, e);

    for (size_t at = 0; rc == 0 && at < names.n; at += strlen((char *)names.p + at) + 1)
        rc = remove_file(p, (char *)names.p + at, to, e);
    buf_deinit(&names);
    return rc;
}

static int set_aside(struct partition *p, struct bytes name, struct err *e)
{
    const char *damaged = p->config.damaged_dir;
    char *parent = heap_printf("%s/..", damaged);
    char *to = heap_printf("%s/%.*s", damaged, (int)name.n, (const char *)name.p);
    int rc = p->fs->mkdir(p->fs, damaged, e);

    if (rc == 0)
        rc = p->fs->sync_dir(p->fs, parent, e);
    if (rc == 0)
        rc = p->fs->mkdir(p->fs, to, e);
    if (rc == 0)
        rc = p->fs->sync_dir(p->fs, damaged, e);
    if (rc == 0)
        rc = remove_old_files(p, to, e);
    if (rc == 0)
        rc = p->fs->sync_dir(p->fs, to, e);
    if (rc == 0)
        warn_about(CODE("file-rebuilt"),
                   trace_partition("log", p->config.topic, p->config.partition),
                   "partition %s/%d was damaged or had diverged, and is copied again; its files "
                   "are in %s, which you may delete",
                   p->config.topic, p->config.partition, to);
    heap_free(parent);
    heap_free(to);
    return rc;
}

static int write_checkpoint(struct partition *p, const struct reset_point *point, struct err *e)
{
    struct checkpoint c = {.offset = point->from,
                           .base = point->from,
                           .start_offset = point->from,
                           .unsynced_max = UNSYNCED_BYTES_MAX,
                           .true_from = point->from,
                           .replicated = true,
                           .rewritten_below = point->rewritten_below};
    char *path = heap_printf("%s/recovery-point", p->config.dir);
    struct fs_file *f = NULL;
    int rc = p->fs->open(p->fs, path, FS_WRITE, &f, e);

    heap_free(path);
    if (rc != 0)
        return rc;
    rc = checkpoint_write(p->fs, f, &c, e);
    if (rc == 0)
        rc = checkpoint_store(p->fs, f, &c, e);
    p->fs->close(p->fs, f);
    return rc;
}

static int write_empty_log(struct partition *p, const struct reset_point *point, struct err *e)
{
    char name[SEGMENT_NAME_SIZE];

    segment_name(name, point->from, ".snapshot");
    int rc = file_replace(p->fs, p->config.dir, name, point->snapshot, true, e);
    if (rc == 0)
        rc = file_replace(p->fs, p->config.dir, EPOCHS_FILE, point->epochs, true, e);
    if (rc == 0)
        rc = write_checkpoint(p, point, e);
    segment_name(name, point->from, ".log");
    if (rc == 0)
        rc = file_write(p->fs, p->config.dir, name, BYTES_LIT(""), e);
    return rc == 0 ? partition_sync_folder(p, e) : rc;
}

static int redo(struct partition *p, struct bytes intent, struct err *e)
{
    const uint8_t *newline = intent.n > 0 ? memchr(intent.p, '\n', intent.n) : NULL;
    size_t line = newline != NULL ? (size_t)(newline - intent.p) + 1 : intent.n;
    struct bytes encoded = bytes_of(intent.p + line, intent.n - line);
    struct reset_point point;
    struct err why = {0};
    int rc = 0;

    if (point_decode(encoded, &point, &why) != 0) {
        err_wrap(&why, LEAT_ECORRUPT, "%s/" RESET_FILE, p->config.dir);
        partition_degrade(p, PARTITION_READ_ONLY, &why); // so the leader resets it again
        return 0;
    }
    if (line > 1)
        rc = set_aside(p, bytes_of(intent.p, line - 1), e);
    if (line > 1 && rc == 0)
        rc = write_intent(p, "", encoded, e);
    if (rc == 0)
        rc = remove_old_files(p, NULL, e);
    if (rc == 0)
        rc = write_empty_log(p, &point, e);
    if (rc == 0)
        rc = remove_file(p, RESET_FILE, NULL, e);
    return rc == 0 ? partition_sync_folder(p, e) : rc;
}

int partition_resume_reset(struct partition *p, struct err *e)
{
    struct buf intent = BUF_EMPTY;
    struct err why = {0};
    int rc = file_read(p->fs, p->config.dir, RESET_FILE, &intent, &why);

    if (rc == 0)
        rc = redo(p, buf_bytes(&intent), &why);
    else if (rc == LEAT_ENOTFOUND)
        rc = 0;
    buf_deinit(&intent);
    return rc == 0 ? 0 : err_set(e, rc, "%s", why.text);
}

// --- the open partition ---

#define EXCHANGE(a, b)                                                                             \
    do {                                                                                           \
        typeof(a) was = (a);                                                                       \
        (a) = (b);                                                                                 \
        (b) = was;                                                                                 \
    } while (0)

// Gives `p` the state of `fresh`, and `fresh` the resources that `p` no longer needs.
static void take_over(struct partition *p, struct partition *fresh)
{
    pthread_mutex_lock(&p->lock);
    pthread_mutex_lock(&p->roster_lock);
    for (size_t i = 0; i < p->n_segments; i++)
        p->segments[i]->replaced = true;
    EXCHANGE(p->segments, fresh->segments);
    EXCHANGE(p->n_segments, fresh->n_segments);
    EXCHANGE(p->segments_cap, fresh->segments_cap);
    EXCHANGE(p->checkpoint_file, fresh->checkpoint_file);
    EXCHANGE(p->epochs, fresh->epochs);
    EXCHANGE(p->roster, fresh->roster);
    p->checkpoint = fresh->checkpoint;
    p->checkpoint_bytes = p->bytes_flushed = p->bytes_appended;
    p->epochs_unsaved = fresh->epochs_unsaved;
    p->is_witnessed = false;
    p->snapshot_at = fresh->snapshot_at;
    p->clean_point_loaded = p->cutting = false;
    p->rewritten_below = p->checkpoint.rewritten_below;
    p->aborted_from = 0;
    p->start = p->hw = p->flushed = p->end = p->checkpoint.offset;
    memset(p->places, 0, sizeof p->places);
    p->replays++;
    if (p->state != PARTITION_READY) // the epoch may be what was damaged
        p->config.leader_epoch = fresh->config.leader_epoch;
    p->why = (struct err){0};
    p->state = PARTITION_READY;
    fresh->state = PARTITION_READ_ONLY; // closing it must write nothing
    DEBUG_ASSERT(partition_positions_are_sound(p));
    pthread_mutex_unlock(&p->roster_lock);
    pthread_mutex_unlock(&p->lock);
}

// Returns whether the files may hold records that the leader lacks. An intact copy that is only too
// old ends below what the leader has deleted or compacted.
static bool is_worth_keeping(const struct partition *p, struct bytes encoded)
{
    struct reset_point point;

    return p->state != PARTITION_READY ||
           (point_decode(encoded, &point, NULL) == 0 && p->end > p->start &&
            p->end > max_i64(point.from, point.rewritten_below));
}

static int commit(struct partition *p, struct bytes point, struct err *e)
{
    struct disk_space *storage = p->config.storage;
    char id[UUID_TEXT_SIZE];

    uuid_text(p->config.topic_id, id);
    char *aside = p->config.damaged_dir == NULL || !is_worth_keeping(p, point)
                      ? heap_strdup("")
                      : heap_printf("%s-%d-%lld", id, p->config.partition,
                                    (long long)clock_wall_ms(p->config.clock));
    int rc = write_intent(p, aside, point, e);
    if (rc == LEAT_ENOSPC && storage != NULL && disk_space_free_reserve(storage))
        rc = write_intent(p, aside, point, e);
    heap_free(aside);
    return rc;
}

// Runs with every lock that excludes a writer. Readers see p->swaps, as during a compaction.
static int replace_log(struct partition *p, struct bytes point, struct err *e)
{
    struct partition_config config = {.fs = p->fs,
                                      .clock = p->config.clock,
                                      .dir = p->config.dir,
                                      .topic = p->config.topic,
                                      .partition = p->config.partition,
                                      .replicated = true,
                                      .damaged_dir = p->config.damaged_dir};
    struct partition *fresh = NULL;

    p->swaps++;
    int rc = commit(p, point, e);
    // Only lack of space or descriptors is sure to have left no intent file. With one, the next
    // opening would discard whatever is copied until then, so the partition must stop.
    bool untouched = partition_passing(rc);
    if (rc == 0)
        rc = partition_open(&fresh, &config, NULL, e);
    if (rc == 0 && partition_state(fresh, e) != PARTITION_READY)
        rc = LEAT_EIO;
    if (rc == 0)
        take_over(p, fresh);
    else if (!untouched)
        partition_degrade(p, PARTITION_FAILED, e);
    p->swaps++;
    partition_close(fresh);
    return rc;
}

int partition_reset(struct partition *p, struct bytes point, struct err *e)
{
    ASSERT_MAY_BLOCK();
    struct reset_point checked;
    struct err why = {0};
    int rc = point_decode(point, &checked, &why);

    if (rc == 0) {
        partition_follow(p);
        partition_lock_out_cleaner(p);
        pthread_mutex_lock(&p->swap_lock);
        pthread_mutex_lock(&p->append_lock);
        pthread_mutex_lock(&p->sync_lock);
        rc = replace_log(p, point, &why);
        pthread_mutex_unlock(&p->sync_lock);
        pthread_mutex_unlock(&p->append_lock);
        pthread_mutex_unlock(&p->swap_lock);
        pthread_mutex_unlock(&p->clean_lock);
    }
    if (rc != 0)
        return err_set(e, rc, "cannot reset %s/%d: %.300s", p->config.topic, p->config.partition,
                       why.text);
    DEBUG_ASSERT(partition_is_sound(p));
    nudge(p->config.changed);
    if (p->config.flusher != NULL)
        flusher_tell(p->config.flusher, p);
    return 0;
}
