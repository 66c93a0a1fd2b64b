// SPDX-License-Identifier: Apache-2.0
//
// Recovery: from a folder of files to a partition.
//
//   1. checkpoint       what was durable, where reading starts
//   2. segments         listed by name; those wholly below start are left-overs of retention and go
//   3. sealed ones      believed by their index, or hopped over when that is missing; each must end
//                       where the next begins
//   4. the last one     walked with checksums from a little below the durable position; a torn tail
//                       is cut, damage below is corruption (recovery.h)
//   5. the roster       producers and transactions, from a snapshot and what follows it
//                       (producer_state_recovery.c)
//   6. leader epochs
//   7. what was kept is synced, file and folder, before `hw` covers it: after a kill the tail may
//      exist in the page cache alone
//
// Corruption and gaps leave a READ_ONLY partition that serves what it can and says why; nothing is
// removed then. Every step may be interrupted and repeated. An I/O error fails the opening.
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/log/partition_impl.h"
#include "runtime/log/recovery.h"
#include "runtime/log/segment_swap.h"
#include "runtime/base/lock_assertions.h"

static void offsets_insert(struct offsets *o, int64_t v)
{
    size_t i = o->n++;

    o->list = heap_realloc(o->list, sizeof *o->list * o->n);
    for (; i > 0 && o->list[i - 1] > v; i--)
        o->list[i] = o->list[i - 1];
    o->list[i] = v;
}

static int folder_note(void *arg, const char *name)
{
    struct folder *f = arg;
    int64_t offset;

    if (segment_name_parse(name, ".log", &offset))
        offsets_insert(&f->logs, offset);
    if (segment_name_parse(name, ".snapshot", &offset))
        offsets_insert(&f->snapshots, offset);
    if (segment_name_parse(name, ABORTED_SUFFIX, &offset))
        offsets_insert(&f->pages, offset);
    if (segment_name_parse(name, TRUNCATED_SUFFIX, &offset))
        offsets_insert(&f->tails, offset);
    return 0;
}

int folder_list(struct folder *f, struct partition *p, struct err *e)
{
    return p->fs->list(p->fs, p->config.dir, folder_note, f, e);
}

void folder_deinit(struct folder *f)
{
    heap_free(f->logs.list);
    heap_free(f->snapshots.list);
    heap_free(f->pages.list);
    heap_free(f->tails.list);
}

static void read_only(struct partition *p, struct err *why)
{
    partition_degrade(p, PARTITION_READ_ONLY, why);
}

static int step_failpoint(struct partition *p, struct err *e)
{
    int rc = failpoint("recover_step");

    return rc == 0 ? 0 : err_set(e, rc, "recovery of %s: injected", p->config.dir);
}

// --- 1, 2: checkpoint and files ---

static int open_checkpoint(struct partition *p, struct err *e)
{
    char *path = heap_printf("%s/recovery-point", p->config.dir);
    int rc = p->fs->open(p->fs, path, FS_WRITE, &p->checkpoint_file, e);

    heap_free(path);
    if (rc == 0)
        rc = checkpoint_load(p->fs, p->checkpoint_file, &p->checkpoint, e);
    return rc;
}

static void remove_files_of(struct partition *p, int64_t base)
{
    static const char *const suffixes[] = {".log", ".index", ".snapshot"};

    for (size_t i = 0; i < ARRAY_LEN(suffixes); i++)
        (void)!partition_unlink(p, base, suffixes[i], NULL); // what stays is tried again next time
}

// Left-overs of an interrupted retention: the next segment begins at or below start.
static size_t drop_below_start(struct partition *p, const struct offsets *logs)
{
    size_t first = 0;

    while (first + 1 < logs->n && logs->list[first + 1] <= p->checkpoint.start_offset)
        remove_files_of(p, logs->list[first++]);
    return first;
}

// --- 3: sealed segments ---

// The place after the batches counted so far. Its timestamp is INT64_MIN while there are none.
static struct index_entry where_it_stands(const struct segment *s)
{
    return (struct index_entry){s->end_offset, s->size, s->max_timestamp};
}

// Counts the batches of a segment from its present size up to position `end`, by their headers.
static int count_batches(struct segment *s, int64_t end, struct err *e)
{
    struct walk w;
    int rc;

    walk_init(&w, s, where_it_stands(s), end, false);
    while ((rc = walk_next(&w, e)) == 1)
        segment_note(s, &w.h, batch_last_offset(&w.h) + 1);
    walk_deinit(&w);
    return rc;
}

static void take_seal(struct segment *s, const struct index_seal *seal)
{
    s->end_offset = seal->end_offset;
    s->size = seal->size;
    s->max_timestamp = seal->max_timestamp;
    s->times_true = s->times_true || seal->times_true;
    if (seal->appended_ms != 0)
        s->appended_ms = seal->appended_ms;
}

// When the last batch of a segment came, where nothing says so that belongs to the segment: an
// older version wrote it, or a crash cut off who would have. The file system may be wrong, since
// copies get new times; it is asked for want of better, and what can be no time at all is now.
static int64_t written_ms(struct partition *p, struct segment *s)
{
    const int64_t day_ms = 24 * 3600 * 1000;
    int64_t now = clock_wall_ms(p->config.clock);
    struct fs_stat is;

    if (p->fs->stat(p->fs, s->file, &is, NULL) != 0 || is.modified_ms < day_ms)
        return now;
    return is.modified_ms < now ? is.modified_ms : now;
}

// Reads the index of a segment's first `size` bytes, or makes it from the headers. It finds nothing
// after damage; reads there report it.
static int read_index(const struct partition *p, const struct segment *s, int64_t size,
                      struct index *out, struct err *e)
{
    struct segment copy = {.fs = s->fs,
                           .file = s->file,
                           .path = s->path,
                           .base_offset = s->base_offset,
                           .end_offset = s->base_offset,
                           .max_timestamp = INT64_MIN};
    struct index_seal seal;

    index_init(&copy.index);
    int rc = segment_read_seal(&copy, p->config.dir, &seal, &copy.index, NULL);
    if (rc != 0 || seal.size != size) {
        index_deinit(&copy.index);
        rc = count_batches(&copy, size, e);
    }
    *out = copy.index;
    return rc == LEAT_ECORRUPT || rc == LEAT_ETORN ? 0 : rc;
}

int partition_load_index(struct partition *p, struct segment *s, struct err *e)
{
    ASSERT_LOCKED(&p->lock);
    int64_t size = s->size;
    struct index index;

    if (s->index_loaded)
        return 0;
    pthread_mutex_unlock(&p->lock);
    int rc = read_index(p, s, size, &index, e);
    pthread_mutex_lock(&p->lock);
    if (rc != 0 || s->index_loaded) { // another reader may have been faster
        index_deinit(&index);
        return rc;
    }
    index_deinit(&s->index);
    s->index = index;
    s->index_loaded = true;
    return 0;
}

static int open_sealed(struct partition *p, struct segment *s, int64_t next_base, struct err *e)
{
    struct index_seal seal;
    struct err why = {0};
    int64_t size = p->fs->size(p->fs, s->file, e);
    int rc = 0;

    if (size < 0)
        return (int)size;
    if (segment_read_seal(s, p->config.dir, &seal, NULL, NULL) == 0 && seal.size >= size) {
        take_seal(s, &seal);
        s->index_loaded = false;
        if (seal.size > size) {
            s->size = size;
            err_set(&why, LEAT_ECORRUPT, "%s was cut from %lld to %lld bytes", s->path,
                    (long long)seal.size, (long long)size);
            read_only(p, &why);
        }
    } else {
        rc = count_batches(s, size, &why);
        if (rc == LEAT_ECORRUPT || rc == LEAT_ETORN)
            read_only(p, &why);
        else if (rc != 0 && e != NULL)
            *e = why;
        rc = rc == LEAT_ECORRUPT || rc == LEAT_ETORN ? 0 : rc;
    }
    if (rc == 0 && s->end_offset != next_base) {
        err_set(&why, LEAT_ECORRUPT, "%s ends at offset %lld, the next segment begins at %lld",
                s->path, (long long)s->end_offset, (long long)next_base);
        read_only(p, &why);
    }
    return rc;
}

// --- 4: the last segment ---

// How much of the last file the checkpoint vouches for.
static int64_t durable_pos(struct partition *p, const struct segment *s, int64_t size)
{
    const struct checkpoint *c = &p->checkpoint;
    struct err why = {0};

    if (c->generation == 0 || c->base < s->base_offset)
        return 0;
    if (c->base == s->base_offset && c->pos <= size)
        return c->pos;
    if (c->base > s->base_offset)
        err_set(&why, LEAT_ECORRUPT, "the segment at offset %lld is missing", (long long)c->base);
    else
        err_set(&why, LEAT_ECORRUPT, "%s has %lld bytes; %lld were on disk", s->path,
                (long long)size, (long long)c->pos);
    read_only(p, &why);
    return size;
}

// Where checksums begin: the index of a clean close spares what lies far below the durable
// position.
static void skip_verified(struct partition *p, struct segment *s, int64_t durable)
{
    struct index_seal seal;
    struct index_entry from;

    if (segment_read_seal(s, p->config.dir, &seal, &s->index, NULL) != 0 || seal.size > durable) {
        index_deinit(&s->index);
        return;
    }
    from = index_find_pos(&s->index, seal.size - RECOVERY_VERIFY_BYTES);
    index_cut(&s->index, from.pos);
    if (from.pos == 0) {
        index_deinit(&s->index);
        return;
    }
    s->size = from.pos;
    s->end_offset = from.offset;
    s->max_timestamp = from.max_before;
    s->index.n--; // noted again by the walk
}

static int cut_tail(struct partition *p, struct segment *s, int64_t size,
                    struct partition_recovery *r, const struct err *damage, struct err *e)
{
    int rc = step_failpoint(p, e);

    trace_about(TRACE_INFO, trace_partition("log", p->config.topic, p->config.partition),
                "partition %s/%d: torn tail of %lld bytes cut: %s", p->config.topic,
                p->config.partition, (long long)(size - s->size), damage->text);
    r->torn = true;
    r->cut_bytes += size - s->size;
    return rc != 0 ? rc : p->fs->truncate(p->fs, s->file, s->size, e);
}

// Returns 0 to go on after the damaged batch, and 1 when the segment ends here.
static int damaged(struct partition *p, struct segment *s, struct recovery_damage at,
                   struct partition_recovery *r, const struct err *damage, struct err *e)
{
    int rc;

    if (p->state == PARTITION_READY && s->end_offset >= p->config.durable_end &&
        recovery_judge(&at) == RECOVERY_CUT) {
        rc = cut_tail(p, s, at.end, r, damage, e);
        return rc != 0 ? rc : 1;
    }
    struct err why = *damage;
    read_only(p, &why);
    return 0;
}

static int next_verified(struct walk *w, bool *crc_bad, struct err *damage)
{
    int rc = walk_next(w, damage);

    *crc_bad = rc == 1 && batch_check_crc(w->bytes, &w->h, damage) != 0;
    if (*crc_bad)
        err_wrap(damage, LEAT_ECORRUPT, "%s at position %lld", w->segment->path, (long long)w->at);
    return rc;
}

// No checksum covers a batch's leader epoch, and a raised one would make this copy seem the newest.
// Either of the two batches may be the wrong one, so nothing is cut.
static void check_epoch(struct partition *p, const struct walk *w, int32_t previous)
{
    struct err why = {0};

    if (!p->config.replicated || p->state != PARTITION_READY || w->h.leader_epoch >= previous)
        return;
    err_set(&why, LEAT_ECORRUPT, "%s at position %lld: leader epoch %d follows %d",
            w->segment->path, (long long)w->at, w->h.leader_epoch, previous);
    read_only(p, &why);
}

static int verify(struct partition *p, struct segment *s, struct recovery_damage at,
                  struct partition_recovery *r, struct err *e)
{
    struct err damage = {0};
    struct walk w;
    bool crc_bad;
    int32_t epoch = INT32_MIN;
    int rc, more = 0;

    walk_init(&w, s, where_it_stands(s), at.end, true);
    while ((rc = next_verified(&w, &crc_bad, &damage)) == 1) {
        at.pos = w.at;
        if ((crc_bad || partition_doubts_epoch(p, &w, epoch, &damage)) &&
            (more = damaged(p, s, at, r, &damage, e)) != 0)
            break;
        check_epoch(p, &w, epoch);
        epoch = w.h.leader_epoch;
        segment_note(s, &w.h, batch_last_offset(&w.h) + 1);
        r->scanned_bytes += (int64_t)batch_size(&w.h);
        r->batches++;
    }
    if (rc == LEAT_ECORRUPT || rc == LEAT_ETORN) {
        at.pos = w.pos;
        more = damaged(p, s, at, r, &damage, e);
        rc = 0;
    } else if (rc < 0 && e != NULL) {
        *e = damage;
    }
    walk_deinit(&w);
    return rc < 0 ? rc : more < 0 ? more : 0;
}

// Takes the segment's times from the checkpoint, unless batches were appended after that.
static void take_times(struct partition *p, struct segment *s)
{
    const struct checkpoint *c = &p->checkpoint;
    bool known = c->base == s->base_offset && c->appended_ms != 0;

    s->born_ms = known ? c->born_ms : s->appended_ms;
    if (known && (s->size <= c->pos || c->appended_ms > s->appended_ms))
        s->appended_ms = c->appended_ms;
}

static int open_active(struct partition *p, struct segment *s, struct partition_recovery *r,
                       struct err *e)
{
    struct recovery_damage at = {.unsynced_max = UNSYNCED_BYTES_MAX};
    int rc;

    at.end = p->fs->size(p->fs, s->file, e);
    if (at.end < 0)
        return (int)at.end;
    if (fail_switch("recovery_drops_segment"))
        return p->fs->truncate(p->fs, s->file, 0, e);
    at.durable = durable_pos(p, s, at.end);
    if (p->checkpoint.unsynced_max > at.unsynced_max)
        at.unsynced_max = p->checkpoint.unsynced_max;
    skip_verified(p, s, at.durable);
    rc = verify(p, s, at, r, e);
    if (rc == 0 && s->size > 0)
        take_times(p, s);
    return rc;
}

// --- 2 to 4 together ---

static void note_missing(struct partition *p, int64_t first_base)
{
    struct err why = {0};

    if (p->checkpoint.generation == 0 || first_base <= p->checkpoint.start_offset)
        return;
    err_set(&why, LEAT_ECORRUPT, "segments from offset %lld to %lld are missing",
            (long long)p->checkpoint.start_offset, (long long)first_base);
    read_only(p, &why);
}

static int open_segments(struct partition *p, const struct offsets *logs,
                         struct partition_recovery *r, struct err *e)
{
    int rc = 0;

    for (size_t i = drop_below_start(p, logs); rc == 0 && i < logs->n; i++) {
        struct segment *s;
        rc = segment_open(p->fs, p->config.dir, logs->list[i], &s, e);
        if (rc != 0)
            return rc;
        partition_push(p, s);
        s->appended_ms = written_ms(p, s);
        s->times_true = p->checkpoint.true_from >= 0 && s->base_offset >= p->checkpoint.true_from;
        rc = i + 1 < logs->n ? open_sealed(p, s, logs->list[i + 1], e) : open_active(p, s, r, e);
    }
    if (rc == 0 && p->n_segments > 0)
        note_missing(p, p->segments[0]->base_offset);
    return rc;
}

// A folder without segments: new, or one that lost them.
static int begin_empty(struct partition *p, struct err *e)
{
    struct segment *s;
    struct err why = {0};
    int64_t base = p->checkpoint.start_offset;
    int64_t durable = max_i64(p->checkpoint.offset, p->config.durable_end);
    int rc;

    if (durable > base) {
        p->start = p->end = durable;
        err_set(&why, LEAT_ECORRUPT, "%s has no segments; offsets up to %lld were on disk",
                p->config.dir, (long long)durable);
        read_only(p, &why);
        return 0;
    }
    rc = segment_open(p->fs, p->config.dir, base, &s, e);
    if (rc == 0)
        partition_push(p, s);
    return rc;
}

static void set_positions(struct partition *p)
{
    struct segment *first = p->n_segments > 0 ? p->segments[0] : NULL;
    struct err why = {0};

    if (first == NULL)
        return;
    p->end = partition_active(p)->end_offset;
    p->start = first->base_offset;
    if (p->checkpoint.start_offset > p->start)
        p->start = p->checkpoint.start_offset;
    if (p->checkpoint.true_from < 0)
        p->checkpoint.true_from = p->end;
    // An empty segment gets only batches whose times were checked, whichever version made it.
    if (partition_active(p)->size == 0)
        partition_active(p)->times_true = true;
    if (p->start <= p->end)
        return;
    err_set(&why, LEAT_ECORRUPT, "reading starts at offset %lld but the segments end at %lld",
            (long long)p->start, (long long)p->end);
    read_only(p, &why);
    p->start = (int64_t)p->end;
}

// Notices a directory that is whole in itself, but older than it should be.
static void check_durable_end(struct partition *p)
{
    struct err why = {0};

    if (p->end >= p->config.durable_end || p->state != PARTITION_READY)
        return;
    err_set(&why, LEAT_ECORRUPT, "%s ends at offset %lld; offsets up to %lld were on disk",
            p->config.dir, (long long)p->end, (long long)p->config.durable_end);
    read_only(p, &why);
}

// --- 6: leader epochs ---

// Nothing was ever in it. Thousands may be made at once, so what need not be synced is not: the
// folder is, and then the first records.
static bool is_new(const struct partition *p)
{
    return p->checkpoint.generation == 0 && p->end == 0 && p->n_segments == 1;
}

static int recover_epochs(struct partition *p, bool *written, struct err *e)
{
    struct buf text = BUF_EMPTY;
    struct err why = {0};
    int rc = file_read(p->fs, p->config.dir, EPOCHS_FILE, &text, &why);

    if (rc == 0)
        rc = epochs_decode(&p->epochs, buf_bytes(&text), &why);
    if (rc != 0 && rc != LEAT_ENOTFOUND && rc != LEAT_ECORRUPT) {
        if (e != NULL)
            *e = why;
        goto done;
    }
    if (p->config.replicated) {
        rc = partition_open_following(p, e);
        *written = rc == 1;
        rc = rc == 1 ? 0 : rc;
        goto done;
    }
    if (p->checkpoint.replicated) { // restored from the backup of a cluster
        p->checkpoint.replicated = false;
        *written = true;
        if ((rc = partition_complete_epochs(p, e)) != 0)
            goto done;
    }
    // Without the file all that is left is known to belong to no later epoch than this one.
    int64_t begin = p->epochs.n > 0 ? p->end : p->start;
    rc = 0;
    if (!epochs_begin(&p->epochs, p->config.leader_epoch, begin) || p->state != PARTITION_READY)
        goto done;
    buf_clear(&text);
    epochs_encode(&p->epochs, &text);
    if (is_new(p)) // says nothing yet that would be missed
        rc = file_write(p->fs, p->config.dir, EPOCHS_FILE, buf_bytes(&text), e);
    else
        rc = file_replace(p->fs, p->config.dir, EPOCHS_FILE, buf_bytes(&text), true, e);
    *written = true;
done:
    buf_deinit(&text);
    return rc;
}

// --- 7: make it true ---

static bool is_clean(const struct partition *p)
{
    const struct segment *s = partition_active(p);
    const struct checkpoint *c = &p->checkpoint;

    return c->generation > 0 && c->offset == p->end && c->base == s->base_offset &&
           c->pos == s->size && c->start_offset == p->start;
}

static int settle(struct partition *p, bool torn, bool written, struct err *e)
{
    struct segment *s = partition_active(p);
    int rc = step_failpoint(p, e);

    if (rc != 0 || p->state != PARTITION_READY || (is_clean(p) && !torn && !written))
        return rc;
    if (s->size > 0 || torn) // else the next power cut could bring the cut batches back
        rc = partition_sync_file(p, s->file, e);
    if (rc == 0)
        rc = partition_sync_folder(p, e);
    if (rc == 0)
        rc = step_failpoint(p, e);
    if (rc != 0)
        return rc;
    p->checkpoint.offset = p->end;
    p->checkpoint.base = s->base_offset;
    p->checkpoint.pos = s->size;
    p->checkpoint.start_offset = p->start;
    p->checkpoint.unsynced_max = UNSYNCED_BYTES_MAX;
    p->checkpoint.born_ms = s->born_ms;
    p->checkpoint.appended_ms = s->appended_ms;
    return is_new(p) ? checkpoint_write(p->fs, p->checkpoint_file, &p->checkpoint, e)
                     : partition_store_checkpoint(p, e);
}

static int recover_folder(struct partition *p, const struct folder *f, struct partition_recovery *r,
                          struct err *e)
{
    bool written = false;
    int rc = f->logs.n > 0 ? open_segments(p, &f->logs, r, e) : begin_empty(p, e);

    if (rc != 0)
        return rc;
    set_positions(p);
    check_durable_end(p);
    p->flushed = (int64_t)p->end;
    p->hw = p->config.replicated ? p->start : p->end;
    p->aborted_from = p->checkpoint.aborted_from;
    rc = partition_replay(p, f, e);
    if (rc == 0)
        rc = recover_epochs(p, &written, e);
    if (rc == 0)
        rc = settle(p, r->torn, written, e);
    return rc;
}

int partition_recover(struct partition *p, struct partition_recovery *r, struct err *e)
{
    struct folder f = {0};
    int rc = p->config.replicated ? partition_resume_reset(p, e) : 0;

    if (rc == 0)
        rc = open_checkpoint(p, e);
    if (rc < 0)
        return rc;
    // A replica may not have copied up to that start yet (partition_open_following).
    if (!p->config.replicated && p->config.start_offset > p->checkpoint.start_offset)
        p->checkpoint.start_offset = p->config.start_offset;
    rc = partition_load_witness(p, e);
    if (rc == 0)
        rc = swap_recover(p, e);
    if (rc == 0)
        rc = folder_list(&f, p, e);
    if (rc == 0)
        rc = recover_folder(p, &f, r, e);
    folder_deinit(&f);
    heap_free(p->witness);
    p->witness = NULL;
    return rc;
}
