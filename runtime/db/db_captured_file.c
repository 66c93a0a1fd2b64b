// SPDX-License-Identifier: Apache-2.0
//
// WAL tailing with controlled checkpoints, for one database. The layouts of the WAL and of its
// index are part of SQLite's documented file format.
//
// Commits. SQLite publishes a commit, or a restart of the WAL, by writing the second copy of the
// index's header, calling the VFS's memory barrier, and writing the first copy. At that barrier the
// commit can no longer fail and nobody can see it yet, so that is where it is noted. The index also
// lists the page of every frame.
//
// Checkpoints. A page's confirmed version must stay readable, and the database file must never get
// ahead of the state log. So a connection of the capture's own, the keeper, holds SQLite's
// checkpoint lock at all times, and by being open also prevents the checkpoint at close. No other
// connection or program can checkpoint. An attached writer that requests the lock is answered here
// instead, and gets it only while all frames are confirmed.
//
// Pages are read through the keeper's handles. A descriptor of our own would drop the process's
// POSIX locks on the file when it is closed.
//
// A writer that never pauses waits for the shipper when its WAL has twice the usual size and holds
// eight commits like the last. It gives up when the shipper has not advanced for 0.5 s, and the WAL
// then grows. At 512 MiB no transaction begins, and the job waits with the reason
// `replication-behind`. A commit of another program is shipped like one of leat's.
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/lock_rank.h"
#include "runtime/db/commit_gate.h"
#include "runtime/db/db_capture_internal.h"

enum { INDEX_REGION_BYTES = 32768, INDEX_REGION_FRAMES = 4096 };
enum { INDEX_AT_BACKFILLED = 96, INDEX_HEADER_WORDS = 34 };
enum { LOCK_WRITE = 0, LOCK_CHECKPOINT = 1 };
enum { WAIT_ROUNDS_MAX = 20 };
enum { KEEPER_CACHE_BYTES = 64 * 1024, KEEPER_BUSY_MS = 5000, LOCK_RETRY_MS = 10 };

struct index_header {
    uint32_t version, unused, commits, flags, frames, pages, frame_checksum[2];
    uint8_t salt[8];
    uint32_t checksum[2];
};

// Returns how many frames may be added after a checkpoint before the writer has to wait: 512 MiB.
static uint32_t frames_max(const struct captured_file *f)
{
    return fail_switch("small_wal_limit") ? 256 : 512 * 1024 * 1024 / (uint32_t)f->page_bytes;
}

// Another program may be committing. Acquire loads take the place of SQLite's read barrier: without
// them a weakly ordered CPU may read the second copy, or the frames' pages, before the first copy.
static struct index_header read_header(const struct captured_file *f, size_t copy)
{
    struct index_header h;
    const volatile uint32_t *from = (const volatile void *)(f->index + copy * sizeof h);
    uint32_t words[sizeof h / sizeof *from];

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        words[i] = __atomic_load_n(&from[i], __ATOMIC_ACQUIRE);
    memcpy(&h, words, sizeof h);
    return h;
}

static bool counts_are_ordered(const struct captured_file *f)
{
    return f->clean <= f->offered && f->offered <= f->confirmed && f->confirmed <= f->cut &&
           f->cut <= f->committed;
}

// --- maps from pages to frames ---

static void map_clear(struct frame_map *m)
{
    heap_free(m->pages);
    *m = (struct frame_map){0};
}

static struct frame_map map_with_room(size_t n)
{
    uint32_t *both = heap_alloc((2 * n + 1) * sizeof *both);

    return (struct frame_map){.pages = both, .frames = both + n};
}

// Appends an entry, or replaces the last one if it has the same page.
static void map_put(struct frame_map *m, uint32_t page, uint32_t frame)
{
    if (m->n == 0 || m->pages[m->n - 1] != page)
        m->n++;
    m->pages[m->n - 1] = page;
    m->frames[m->n - 1] = frame;
}

// Returns the frame of a page, or 0.
static uint32_t map_find(const struct frame_map *m, uint32_t page)
{
    size_t low = 0, high = m->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (m->pages[middle] < page)
            low = middle + 1;
        else
            high = middle;
    }
    return low < m->n && m->pages[low] == page ? m->frames[low] : 0;
}

// Moves the entries of `newer` into `m`.
static void map_merge(struct frame_map *m, struct frame_map *newer)
{
    struct frame_map merged = map_with_room(m->n + newer->n);

    for (size_t i = 0, k = 0; i < m->n || k < newer->n;) {
        if (k == newer->n || (i < m->n && m->pages[i] <= newer->pages[k])) {
            map_put(&merged, m->pages[i], m->frames[i]);
            i++;
        } else {
            map_put(&merged, newer->pages[k], newer->frames[k]);
            k++;
        }
    }
    map_clear(m);
    map_clear(newer);
    *m = merged;
}

static int compare_keys(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

// --- reading ---

static int cannot_read(const struct captured_file *f, int rc, struct err *e)
{
    return err_set(e, db_code(rc), "cannot read %s/%s for replication: %s", f->capture->directory,
                   f->name, sqlite3_errstr(rc));
}

static int map_region(struct captured_file *f, uint32_t number, const volatile void **out)
{
    volatile void *region = NULL;
    int rc =
        f->database->pMethods->xShmMap(f->database, (int)number, INDEX_REGION_BYTES, 0, &region);

    *out = region;
    return rc == SQLITE_OK && region == NULL ? SQLITE_CORRUPT : rc;
}

int captured_file_list_changes(struct captured_file *f, uint32_t from, uint32_t to, struct err *e)
{
    const volatile void *region = NULL;
    size_t n = to - from;

    map_clear(&f->after);
    if (n == 0)
        return 0;
    uint64_t *keys = heap_alloc(n * sizeof *keys);

    for (uint32_t frame = from; frame < to; frame++) {
        uint32_t slot = frame + INDEX_HEADER_WORDS;
        bool enters_region = region == NULL || slot % INDEX_REGION_FRAMES == 0;
        int rc = enters_region ? map_region(f, slot / INDEX_REGION_FRAMES, &region) : SQLITE_OK;

        if (rc != SQLITE_OK) {
            heap_free(keys);
            return cannot_read(f, rc, e);
        }
        uint64_t page = ((const volatile uint32_t *)region)[slot % INDEX_REGION_FRAMES];

        keys[frame - from] = page << 32 | (frame + 1);
    }
    qsort(keys, n, sizeof *keys, compare_keys);
    f->after = map_with_room(n);
    for (size_t i = 0; i < n; i++)
        map_put(&f->after, (uint32_t)(keys[i] >> 32), (uint32_t)keys[i]);
    heap_free(keys);
    return 0;
}

static int read_frame(struct captured_file *f, uint32_t frame, uint32_t page, uint8_t *out)
{
    uint8_t bytes[FRAME_HEADER_BYTES + CHANGE_PAGE_BYTES];
    int n = FRAME_HEADER_BYTES + f->page_bytes;
    int rc = f->wal->pMethods->xRead(f->wal, bytes, n, WAL_HEADER_BYTES + (int64_t)(frame - 1) * n);

    if (rc != SQLITE_OK)
        return rc == SQLITE_IOERR_SHORT_READ ? SQLITE_CORRUPT : rc;
    if (load_be32(bytes) != page || memcmp(bytes + FRAME_AT_SALT, f->salt, sizeof f->salt) != 0)
        return SQLITE_CORRUPT;
    memcpy(out, bytes + FRAME_HEADER_BYTES, (size_t)f->page_bytes);
    return page_guard_check_frame(f->guard, f->wal, frame, out, f->page_bytes);
}

// A page that was allocated and freed in one transaction is written nowhere, and reads as zeros.
static int read_database(struct captured_file *f, uint32_t page, uint8_t *out)
{
    int rc = f->database->pMethods->xRead(f->database, out, f->page_bytes,
                                          (int64_t)(page - 1) * f->page_bytes);

    return rc == SQLITE_IOERR_SHORT_READ ? SQLITE_OK : rc;
}

int captured_file_read(struct captured_file *f, uint32_t page, enum change_side side, uint8_t *out,
                       struct err *e)
{
    uint32_t frame = side == CHANGE_AFTER ? map_find(&f->after, page) : 0;

    memset(out + f->page_bytes, 0, (size_t)(CHANGE_PAGE_BYTES - f->page_bytes));
    lock_ranked(&f->reading, LOCK_RANK_CAPTURE_READING);
    if (frame == 0)
        frame = map_find(&f->before, page);
    int rc = frame != 0 ? read_frame(f, frame, page, out) : read_database(f, page, out);

    unlock_ranked(&f->reading, LOCK_RANK_CAPTURE_READING);
    return rc == SQLITE_OK ? 0 : cannot_read(f, rc, e);
}

// The guard reports what is wrong, so the results of the reads are not needed.
uint32_t captured_file_scrub(struct captured_file *f, uint32_t pages)
{
    uint32_t end = page_guard_pages(f->guard);
    uint8_t page[CHANGE_PAGE_BYTES];

    if (f->scrubbed == 0)
        (void)page_guard_check_name(f->guard);
    for (; pages > 0 && f->scrubbed < end; pages--)
        (void)read_database(f, ++f->scrubbed, page);
    return pages;
}

// --- events; the callers hold the capture's lock ---

// Notes that the synced database file contains all confirmed frames.
static void note_clean(struct captured_file *f)
{
    lock_ranked(&f->reading, LOCK_RANK_CAPTURE_READING);
    map_clear(&f->before);
    unlock_ranked(&f->reading, LOCK_RANK_CAPTURE_READING);
    f->clean = f->offered = f->confirmed;
    f->checkpointed = f->capture->last_trailer;
}

// Notes what has happened to the WAL since the last call. The commit of another program is shipped
// like one of ours, so that the copies stay equal to the file.
static void note_header(struct captured_file *f, const struct index_header *h)
{
    if (memcmp(h->salt, f->salt, sizeof f->salt) != 0) {
        f->committed = f->cut = f->confirmed = 0;
        note_clean(f);
        lock_ranked(&f->reading, LOCK_RANK_CAPTURE_READING);
        memcpy(f->salt, h->salt, sizeof f->salt);
        unlock_ranked(&f->reading, LOCK_RANK_CAPTURE_READING);
    }
    if (h->frames > f->committed) {
        f->committed = h->frames;
        f->pages = h->pages;
        (void)capture_note_commit(f->capture);
    }
    ASSERT(counts_are_ordered(f));
}

void captured_file_confirm(struct captured_file *f)
{
    if (f->after.n > 0) {
        lock_ranked(&f->reading, LOCK_RANK_CAPTURE_READING);
        map_merge(&f->before, &f->after);
        unlock_ranked(&f->reading, LOCK_RANK_CAPTURE_READING);
    }
    f->confirmed = f->cut;
    if (f->clean == f->confirmed)
        f->checkpointed = f->capture->last_trailer;
    ASSERT(counts_are_ordered(f));
}

static bool begin_checkpoint(struct captured_file *f, const struct db_vfs *v)
{
    if (f->checkpointer != NULL || f->writing > 0)
        return false;
    struct index_header first = read_header(f, 0), second = read_header(f, 1);

    if (memcmp(&first, &second, sizeof first) != 0) // another program is committing
        return false;
    note_header(f, &first);
    if (f->confirmed < f->committed && !fail_switch("early_checkpoint"))
        return false;
    f->checkpointer = v;
    f->offered = f->confirmed;
    return true;
}

// SQLite counts the last frame as backfilled only after it has synced the database file.
static void end_checkpoint(struct captured_file *f)
{
    uint32_t backfilled = *(const volatile uint32_t *)(f->index + INDEX_AT_BACKFILLED);
    struct err reason;

    if (backfilled > f->confirmed && !fail_switch("early_checkpoint")) {
        err_set(&reason, LEAT_EFENCED, "another program wrote to %s/%s during a checkpoint",
                f->capture->directory, f->name);
        commit_gate_fail(f->capture->source.gate, reason.text);
    } else if (backfilled == f->confirmed) {
        note_clean(f);
    }
    f->checkpointer = NULL;
    pthread_cond_broadcast(&f->capture->changed);
}

// --- hooks of the VFS ---

void db_capture_barrier(struct db_vfs *v)
{
    struct captured_file *f = v->captured;
    struct index_header h = read_header(f, 1);

    lock_ranked(&f->capture->lock, LOCK_RANK_CAPTURE);
    note_header(f, &h);
    unlock_ranked(&f->capture->lock, LOCK_RANK_CAPTURE);
}

static int lock_for_checkpoint(struct db_vfs *v, int flags)
{
    struct captured_file *f = v->captured;
    int rc = SQLITE_OK;

    lock_ranked(&f->capture->lock, LOCK_RANK_CAPTURE);
    if (flags & SQLITE_SHM_LOCK)
        rc = begin_checkpoint(f, v) ? SQLITE_OK : SQLITE_BUSY;
    else if (f->checkpointer == v)
        end_checkpoint(f);
    unlock_ranked(&f->capture->lock, LOCK_RANK_CAPTURE);
    return rc;
}

// A transaction waits for the keeper's checkpoint, which would otherwise copy its frames too.
static int lock_for_writing(struct db_vfs *v, sqlite3_file *real, int flags)
{
    struct captured_file *f = v->captured;
    struct db_capture *c = f->capture;
    bool locks = (flags & SQLITE_SHM_LOCK) != 0;

    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    while (locks && f->checkpointer != NULL && f->checkpointer != v)
        pthread_cond_wait(&c->changed, &c->lock);
    int rc = real->pMethods->xShmLock(real, LOCK_WRITE, 1, flags);

    f->writing -= v->is_writing;
    v->is_writing = locks && rc == SQLITE_OK;
    f->writing += v->is_writing;
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    return rc;
}

int db_capture_shm_lock(struct db_vfs *v, sqlite3_file *real, int at, int n, int flags)
{
    if (n == 1 && at == LOCK_CHECKPOINT && (flags & SQLITE_SHM_EXCLUSIVE))
        return lock_for_checkpoint(v, flags);
    if (n == 1 && at == LOCK_WRITE && (flags & SQLITE_SHM_EXCLUSIVE))
        return lock_for_writing(v, real, flags);
    return real->pMethods->xShmLock(real, at, n, flags);
}

// --- backpressure ---

// Waits for up to `wait_ms`, and returns whether the shipper has advanced meanwhile.
static bool await_progress(struct captured_file *f)
{
    struct db_capture *c = f->capture;
    int64_t deadline = cond_deadline(c->wait_ms), pages_read = c->pages_read;

    while (f->confirmed < f->committed)
        if (!cond_wait_until(&c->changed, &c->lock, deadline))
            break;
    return c->pages_read != pages_read;
}

int db_capture_await(struct db *db, struct err *e)
{
    struct captured_file *f = db->vfs->captured;
    struct db_capture *c = f->capture;

    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    if (f->cut < f->committed && c->wake != NULL) {
        c->is_awaited = true;
        c->wake(c->arg);
    }
    for (int i = 0; i < WAIT_ROUNDS_MAX && f->confirmed < f->committed && c->wait_ms > 0; i++)
        if (!await_progress(f))
            break;
    int64_t bytes = (int64_t)(f->committed - f->confirmed) * f->page_bytes;

    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    if (bytes == 0)
        return 0;
    return err_set_tagged(e, LEAT_EBUSY, ERR_TAG_UNREPLICATED,
                          "%lld MB of %s/%s wait to be replicated: the job continues when the "
                          "state log has accepted them",
                          (long long)(bytes + 999999) / 1000000, c->directory, f->name);
}

int db_capture_is_full(struct db *db, struct err *e)
{
    struct captured_file *f = db->vfs->captured;

    if (commit_gate_check(f->capture->source.gate, INT64_MAX, e) == LEAT_EFENCED)
        return LEAT_EFENCED;
    lock_ranked(&f->capture->lock, LOCK_RANK_CAPTURE);
    uint32_t added = f->committed - f->offered;

    unlock_ranked(&f->capture->lock, LOCK_RANK_CAPTURE);
    return added >= frames_max(f);
}

// --- the keeper ---

static int set_checkpoint_lock(struct captured_file *f, int action)
{
    return f->database->pMethods->xShmLock(f->database, LOCK_CHECKPOINT, 1,
                                           action | SQLITE_SHM_EXCLUSIVE);
}

// Opens the keeper's handles, and takes the checkpoint lock as the last step.
static int open_keeper(struct captured_file *f, const char *path, struct err *e)
{
    const struct db_options options = {.mode = DB_WRITER,
                                       .no_final_checkpoint = true,
                                       .cache_bytes = KEEPER_CACHE_BYTES,
                                       .busy_ms = KEEPER_BUSY_MS};
    const volatile void *index = NULL;
    int rc = db_open_uncaptured(&f->keeper, path, &options, e);

    if (rc != 0)
        return rc;
    f->page_bytes = db_page_bytes(f->keeper);
    if (f->page_bytes != CHANGE_PAGE_BYTES && f->page_bytes != SMALL_PAGE_BYTES)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "%s has pages of %lld bytes, and replication needs %d or %d; convert it "
                       "with PRAGMA page_size and VACUUM, or rebuild the job",
                       path, (long long)f->page_bytes, CHANGE_PAGE_BYTES, SMALL_PAGE_BYTES);
    if (f->page_bytes == SMALL_PAGE_BYTES && feature_level() < LEVEL_OF(SMALL_PAGES))
        warn_server(CODE("mixed-versions"), path,
                    "leat 0.2.0 cannot replicate this file's pages of 2 KiB: run `leat nodes "
                    "raise`, or rebuild the job if a process must run that release");
    page_guard_set_page_bytes(f->guard, f->page_bytes);
    (void)stat(path, &f->identity);
    (void)sqlite3_file_control(f->keeper->h, "main", SQLITE_FCNTL_FILE_POINTER,
                               (void *)&f->database);
    (void)sqlite3_file_control(f->keeper->h, "main", SQLITE_FCNTL_JOURNAL_POINTER, (void *)&f->wal);
    ASSERT(f->database != NULL && f->wal != NULL && f->wal->pMethods != NULL);
    rc = map_region(f, 0, &index);
    if (rc != SQLITE_OK)
        return cannot_read(f, rc, e);
    for (int waited = 0; set_checkpoint_lock(f, SQLITE_SHM_LOCK) != SQLITE_OK;
         waited += sqlite3_sleep(LOCK_RETRY_MS))
        if (waited >= DB_BUSY_MS)
            return err_set(e, LEAT_EBUSY, "another program is checkpointing %s", path);
    f->index = index;
    page_guard_set_salt(f->guard, f->index + offsetof(struct index_header, salt));
    return 0;
}

// Frames that are already in the WAL belong to the first state of a file that is shipped whole.
static int load_state(struct captured_file *f, struct err *e)
{
    int64_t pages = 0;
    int rc = db_query_int(f->keeper, "PRAGMA page_count", &pages, e);
    struct index_header h = read_header(f, 0);

    f->pages = h.frames > 0 ? h.pages : (uint32_t)pages;
    f->committed = f->cut = f->confirmed = f->offered = h.frames;
    memcpy(f->salt, h.salt, sizeof f->salt);
    if (rc == 0)
        rc = captured_file_list_changes(f, 0, h.frames, e);
    map_merge(&f->before, &f->after);
    return rc;
}

int captured_file_open(struct db_capture *c, const char *name, const struct page_checksums *known,
                       struct captured_file **out, struct err *e)
{
    struct captured_file *f = heap_zalloc(sizeof *f);
    char *path = heap_printf("%s/%s", c->directory, name);

    f->capture = c;
    c->references++;
    f->references = 1;
    snprintf(f->name, sizeof f->name, "%s", name);
    pthread_mutex_init(&f->reading, NULL);
    f->guard = page_guard_claim(c, name, known);
    int rc = open_keeper(f, path, e);

    heap_free(path);
    if (rc == 0)
        rc = load_state(f, e);
    *out = rc == 0 ? f : NULL;
    if (rc == 0)
        f->keeper->vfs->captured = f;
    else
        captured_file_release(f);
    return rc;
}

void captured_file_release(struct captured_file *f)
{
    if (--f->references > 0)
        return;
    // Closing does not release the lock while other connections of this process share the index.
    if (f->index != NULL) {
        f->keeper->vfs->captured = NULL;
        (void)set_checkpoint_lock(f, SQLITE_SHM_UNLOCK);
    }
    page_guard_set_salt(f->guard, NULL);
    page_guard_disclaim(f->guard);
    db_close(f->keeper);
    page_guard_release(f->guard);
    map_clear(&f->before);
    map_clear(&f->after);
    pthread_mutex_destroy(&f->reading);
    capture_release(f->capture);
    heap_free(f);
}

// Truncating the WAL would make an open writer drop its page cache. After a failure the frames stay
// in the WAL, and the next checkpoint copies them.
void captured_file_checkpoint(struct captured_file *f)
{
    lock_ranked(&f->capture->lock, LOCK_RANK_CAPTURE);
    int mode = f->connections == 0 ? SQLITE_CHECKPOINT_TRUNCATE : SQLITE_CHECKPOINT_PASSIVE;
    bool is_due = f->clean < f->committed || (f->connections == 0 && f->committed > 0);

    unlock_ranked(&f->capture->lock, LOCK_RANK_CAPTURE);
    (void)sqlite3_busy_timeout(f->keeper->h, 0);
    if (is_due)
        (void)sqlite3_wal_checkpoint_v2(f->keeper->h, NULL, mode, NULL, NULL);
}
