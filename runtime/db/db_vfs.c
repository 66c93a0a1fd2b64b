// SPDX-License-Identifier: Apache-2.0
//
// What SQLite sees of the world through us: a copy of the system's file layer per connection, whose
// clock can be set, and the functions that would otherwise answer differently in every run.
//
// date('now') and its kin ask the file layer for the time, so one override there covers all of
// them, with their modifiers and formats. random() draws from a generator seeded by the step. Blobs
// of randomness have no use in a job and are not offered.
//
// A layer around each file holds back what a writer appends to its WAL. SQLite writes a page at a
// time, in two parts that lie across the machine's pages; written in large pieces the same bytes
// cost a third. Nobody looks at them before the sync of their commit, which writes them first: the
// commit is told to other connections after it, and our own reads of them write them too. Without
// a sync (`throwaway`) nothing is held.
//
// A transaction that spills a page twice, as is common with a pointer map, overwrites its frame.
// The commit then reads each later frame and rewrites its checksum, which is done in held bytes.
//
// A checkpoint's pages are held only if it copies the whole WAL while nobody can append. Any other
// may publish them to readers without a sync (wal.c, walCheckpoint). Neither of these two applies
// to a replicated file.
//
// Bytes are held only while the connection has the WAL's write lock. What is still held when it
// gives the lock up belongs to a transaction that was rolled back, and is dropped: the next writer
// appends at the same offset. That relies on a commit ending with its sync, which is so unless
// SQLite pads commits to a sector boundary (wal.c, walFrames); where it would, nothing is held.
//
// The disk is asked to begin with a large commit or checkpoint while the rest is still being
// written, so that the sync at the end has little to wait for. That is a hint: only the sync makes
// anything durable, and only the sync reports a failure.
//
// In a replicated directory the layer also reports commits, and controls who may checkpoint
// (db_captured_file.c).
//
// In test builds the same layer counts writes and syncs and fails the n-th as a disk would.
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/disk_calls.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/db/db_internal.h"

// Julian day 0 to 1970, in milliseconds: SQLite's epoch.
#define JULIAN_MS INT64_C(210866760000000)

static struct db_vfs *vfs_self(sqlite3_vfs *v)
{
    return container_of(v, struct db_vfs, vfs);
}

static int vfs_time_ms(sqlite3_vfs *v, sqlite3_int64 *out)
{
    struct db_vfs *self = vfs_self(v);

    *out = JULIAN_MS + (self->fixed ? self->now_ms : clock_wall_ms(clock_system()));
    return SQLITE_OK;
}

static int vfs_time_days(sqlite3_vfs *v, double *out)
{
    sqlite3_int64 ms;

    (void)vfs_time_ms(v, &ms);
    *out = (double)ms / 86400000.0;
    return SQLITE_OK;
}

// --- files ---

// The first fields of a file in all versions of SQLite's Unix layer. SQLite does not hand out its
// descriptor, and we cannot open a second one: closing it would drop all of this process's locks on
// the file.
struct unix_file {
    const void *methods;
    const void *vfs;
    const void *inode;
    int fd;
};

int db_descriptor(sqlite3_file *real, const char *path)
{
    struct stat by_fd, by_path;
    int fd = ((struct unix_file *)real)->fd;

    if (fd <= STDERR_FILENO || fstat(fd, &by_fd) != 0 || stat(path, &by_path) != 0)
        return -1;
    return by_fd.st_dev == by_path.st_dev && by_fd.st_ino == by_path.st_ino ? fd : -1;
}

// The system's layer writes less than 128 K at a time: it masks the length.
#if LEAT_TESTING
enum { HELD_MAX = 5 * 1024, UNSENT_MAX = 256 * 1024 };
#else
enum { HELD_MAX = 120 * 1024, UNSENT_MAX = 2 * 1024 * 1024 };
#endif

enum { WAL_WRITE_LOCK = 0 }; // its index among the locks of the WAL index
enum { FRAME_HEADER = 24 };
enum { INDEX_AT_FRAMES = 4, INDEX_AT_ATTEMPTED = 32 }; // mxFrame and nBackfillAttempted, in words

struct db_file {
    sqlite3_file base; // must be first
    struct db_vfs *vfs;
    sqlite3_file *real; // the system's file, which follows this struct in memory
    uint8_t *held; // one piece of the file that SQLite has written and we still hold back
    sqlite3_int64 held_at;
    int held_n;
    sqlite3_int64 end;    // the end of what has been written under this write lock
    bool is_overwritten;  // some of that was written twice, so hints would waste the disk's work
    bool is_checkpointed; // the database file is receiving a checkpoint whose pages may be held
    const char *path; // SQLite keeps it until the file is closed; NULL: the disk gets no hints
    int unsent;       // bytes written since the last hint or sync
    bool is_temporary; // such a file may be on another disk, and a query can fill that
};

static struct db_file *self(sqlite3_file *f)
{
    return (struct db_file *)f;
}

static sqlite3_file *real(sqlite3_file *f)
{
    return self(f)->real;
}

#if LEAT_TESTING

// A place for a breakpoint.
static void fault_hit(struct db_fault *f)
{
    f->fired = true;
}

static int fault_pass(struct db_file *file, int otherwise)
{
    struct db_fault *f = &file->vfs->fault;

    if (f->left < 0)
        return SQLITE_OK;
    if (f->left > 0) {
        f->left--;
        return SQLITE_OK;
    }
    if (!f->forever)
        f->left = -1;
    fault_hit(f);
    return f->code == SQLITE_FULL ? SQLITE_FULL : otherwise;
}

#else

static int fault_pass(struct db_file *file, int otherwise)
{
    (void)file;
    (void)otherwise;
    return SQLITE_OK;
}

#endif

// Ends a watched call of the system's layer (base/disk_calls.h), and returns its result.
static int end_call(const struct db_file *f, int call, int rc)
{
    int code = rc == SQLITE_FULL || errno == ENOSPC || errno == EDQUOT ? LEAT_ENOSPC : LEAT_EIO;

    disk_call_end(call, rc == SQLITE_OK || f->is_temporary ? 0 : code);
    return rc;
}

static void hint_disk(struct db_file *f, int written)
{
    int fd;

    if (f->path == NULL || f->is_overwritten)
        return;
    f->unsent += written;
    if (f->unsent < UNSENT_MAX)
        return;
    f->unsent = 0;
    fd = db_descriptor(f->real, f->path);
    if (fd < 0)
        return;
    int call = disk_call_begin();
    (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    disk_call_end(call, 0);
}

static int write_now(struct db_file *f, const void *p, int n, sqlite3_int64 at)
{
    int rc = fault_pass(f, SQLITE_IOERR_WRITE);

    if (rc != SQLITE_OK)
        return rc;
    int call = disk_call_begin();
    rc = end_call(f, call, f->real->pMethods->xWrite(f->real, p, n, at));
    if (rc == SQLITE_OK)
        hint_disk(f, n);
    return rc;
}

// What could not be written stays held until it can be, or until the write lock is released.
static int write_held(struct db_file *f)
{
    int rc;

    if (f->held_n == 0)
        return SQLITE_OK;
    rc = write_now(f, f->held, f->held_n, f->held_at);
    if (rc == SQLITE_OK)
        f->held_n = 0;
    return rc;
}

static void drop_held(struct db_file *f)
{
    if (f == NULL)
        return;
    f->end = 0;
    f->is_overwritten = f->is_checkpointed = false;
    if (!fail_switch("db_keep_held")) // negative control: held bytes outlive the lock
        f->held_n = 0;
}

static bool batches(const struct db_vfs *v)
{
    return v->holds_wal && v->may_hold && v->is_local && fast_path("page_batches");
}

static bool is_held(const struct db_file *f, int n, sqlite3_int64 at)
{
    return f->held_n > 0 && at >= f->held_at && at + n <= f->held_at + f->held_n && batches(f->vfs);
}

// Reads back what this transaction has written from `at` on, and holds it again.
static int hold_again(struct db_file *f, sqlite3_int64 at)
{
    int n = (int)min_i64(f->end - at, HELD_MAX), rc = write_held(f);

    if (rc == SQLITE_OK)
        rc = f->real->pMethods->xRead(f->real, f->held, n, at);
    if (rc != SQLITE_OK)
        return rc;
    f->held_at = at;
    f->held_n = n;
    return SQLITE_OK;
}

static int file_close(sqlite3_file *f)
{
    if (self(f)->vfs->holding_wal == self(f))
        self(f)->vfs->holding_wal = NULL;
    heap_free(self(f)->held);
    return real(f)->pMethods->xClose(real(f));
}

static int file_read(sqlite3_file *file, void *p, int n, sqlite3_int64 at)
{
    struct db_file *f = self(file);

    if (is_held(f, n, at)) {
        memcpy(p, f->held + (at - f->held_at), (size_t)n);
        return SQLITE_OK;
    }
    int rc = at + n > f->held_at ? write_held(f) : SQLITE_OK;

    return rc != SQLITE_OK ? rc : f->real->pMethods->xRead(f->real, p, n, at);
}

static int file_write(sqlite3_file *file, const void *p, int n, sqlite3_int64 at)
{
    struct db_file *f = self(file);
    int rc = SQLITE_OK;

    if (f->vfs->rewrite.stops != NULL && f->vfs->rewrite.stops(f->vfs->rewrite.arg))
        return SQLITE_IOERR_WRITE;
    if ((f != f->vfs->holding_wal && !f->is_checkpointed) || !f->vfs->may_hold)
        return write_now(f, p, n, at);
    if (at + n <= f->end && batches(f->vfs)) {
        f->is_overwritten = true;
        if (n == FRAME_HEADER && !is_held(f, n, at) && (rc = hold_again(f, at)) != SQLITE_OK)
            return rc;
    }
    if (is_held(f, n, at)) {
        memcpy(f->held + (at - f->held_at), p, (size_t)n);
        return SQLITE_OK;
    }
    if (at != f->held_at + f->held_n || f->held_n + n > HELD_MAX)
        rc = write_held(f);
    if (rc != SQLITE_OK || n > HELD_MAX)
        return rc != SQLITE_OK ? rc : write_now(f, p, n, at);
    if (f->held == NULL)
        f->held = heap_alloc(HELD_MAX);
    if (f->held_n == 0)
        f->held_at = at;
    memcpy(f->held + f->held_n, p, (size_t)n);
    f->held_n += n;
    f->end = max_i64(f->end, at + n);
    return SQLITE_OK;
}

static int file_truncate(sqlite3_file *f, sqlite3_int64 n)
{
    int rc = write_held(self(f));

    return rc != SQLITE_OK ? rc : real(f)->pMethods->xTruncate(real(f), n);
}

static int file_sync(sqlite3_file *f, int flags)
{
    int rc = write_held(self(f));

    if (rc == SQLITE_OK)
        rc = fault_pass(self(f), SQLITE_IOERR_FSYNC);
    self(f)->unsent = 0;
    if (rc != SQLITE_OK)
        return rc;
    int call = disk_call_begin();
    return end_call(self(f), call, real(f)->pMethods->xSync(real(f), flags));
}

static int file_size(sqlite3_file *f, sqlite3_int64 *n)
{
    int rc = write_held(self(f));

    return rc != SQLITE_OK ? rc : real(f)->pMethods->xFileSize(real(f), n);
}

static struct db_guest *guest(sqlite3_file *f)
{
    return self(f)->vfs->guest;
}

static int file_lock(sqlite3_file *f, int level)
{
    if (guest(f) != NULL)
        return db_guest_lock(guest(f), level);
    int rc = real(f)->pMethods->xLock(real(f), level);

    // With a WAL, only the last connection gets this lock, for the checkpoint before it closes.
    if (rc == SQLITE_OK && level == SQLITE_LOCK_EXCLUSIVE && self(f) == self(f)->vfs->main)
        self(f)->vfs->may_hold = self(f)->vfs->wal_index != NULL;
    return rc;
}

static int file_unlock(sqlite3_file *f, int level)
{
    return real(f)->pMethods->xUnlock(real(f), level);
}

static int file_reserved(sqlite3_file *f, int *out)
{
    return real(f)->pMethods->xCheckReservedLock(real(f), out);
}

static int file_control(sqlite3_file *f, int op, void *arg)
{
    const volatile uint32_t *index = (const volatile void *)self(f)->vfs->wal_index;

    if (op == SQLITE_FCNTL_CKPT_START && self(f) == self(f)->vfs->main && batches(self(f)->vfs))
        self(f)->is_checkpointed = index[INDEX_AT_ATTEMPTED] == index[INDEX_AT_FRAMES] ||
                                   fail_switch("db_holds_any_checkpoint");
    return real(f)->pMethods->xFileControl(real(f), op, arg);
}

static int file_sector(sqlite3_file *f)
{
    return real(f)->pMethods->xSectorSize(real(f));
}

static int file_traits(sqlite3_file *f)
{
    return real(f)->pMethods->xDeviceCharacteristics(real(f));
}

static int file_shm_map(sqlite3_file *f, int i, int n, int extend, void volatile **out)
{
    int rc = real(f)->pMethods->xShmMap(real(f), i, n, extend, out);

    if (rc == SQLITE_IOERR_SHMSIZE) // the WAL's index could not grow
        (void)end_call(self(f), disk_call_begin(), rc);
    if (i != 0 || rc != SQLITE_OK)
        return rc;
    if (self(f) == self(f)->vfs->main) // and not an attached database
        self(f)->vfs->wal_index = *out;
    if (guest(f) != NULL) {
        guest(f)->wal = *out != NULL;
        guest(f)->index = *out;
    }
    return rc;
}

static bool is_captured(sqlite3_file *f)
{
    return self(f)->vfs->captured != NULL && self(f)->vfs->main == self(f);
}

static int file_shm_lock(sqlite3_file *f, int at, int n, int flags)
{
    struct db_vfs *v = self(f)->vfs;
    int rc;

    if (guest(f) != NULL)
        return db_guest_shm_lock(guest(f), at, n, flags);
    if (is_captured(f))
        rc = db_capture_shm_lock(v, real(f), at, n, flags);
    else
        rc = real(f)->pMethods->xShmLock(real(f), at, n, flags);
    if (at != WAL_WRITE_LOCK || !(flags & SQLITE_SHM_EXCLUSIVE))
        return rc;
    drop_held(v->holding_wal);
    drop_held(self(f));
    v->may_hold = rc == SQLITE_OK && (flags & SQLITE_SHM_LOCK) &&
                        (file_traits(f) & SQLITE_IOCAP_POWERSAFE_OVERWRITE);
    return rc;
}

static void file_shm_barrier(sqlite3_file *f)
{
    if (self(f)->vfs->is_writing && is_captured(f))
        db_capture_barrier(self(f)->vfs);
    real(f)->pMethods->xShmBarrier(real(f));
}

static int file_shm_unmap(sqlite3_file *f, int erase)
{
    if (self(f) == self(f)->vfs->main)
        self(f)->vfs->wal_index = NULL;
    self(f)->vfs->may_hold = false;
    drop_held(self(f));
    if (guest(f) != NULL)
        guest(f)->wal = false;
    return real(f)->pMethods->xShmUnmap(real(f), erase);
}

static const sqlite3_io_methods file_methods = {
    .iVersion = 2,
    .xClose = file_close,
    .xRead = file_read,
    .xWrite = file_write,
    .xTruncate = file_truncate,
    .xSync = file_sync,
    .xFileSize = file_size,
    .xLock = file_lock,
    .xUnlock = file_unlock,
    .xCheckReservedLock = file_reserved,
    .xFileControl = file_control,
    .xSectorSize = file_sector,
    .xDeviceCharacteristics = file_traits,
    .xShmMap = file_shm_map,
    .xShmLock = file_shm_lock,
    .xShmBarrier = file_shm_barrier,
    .xShmUnmap = file_shm_unmap,
};

static int vfs_open(sqlite3_vfs *v, const char *path, sqlite3_file *file, int flags, int *out)
{
    sqlite3_vfs *base = &vfs_self(v)->below;
    struct db_file *f = self(file);
    int rc;

    *f = (struct db_file){.vfs = vfs_self(v), .real = (sqlite3_file *)(f + 1)};
    f->path = f->vfs->hints_disk ? path : NULL;
    f->is_temporary = path == NULL || (flags & SQLITE_OPEN_DELETEONCLOSE) != 0;
    if (path == NULL && f->vfs->rewrite.temporary != NULL) {
        path = f->vfs->rewrite.temporary;
        flags &= ~SQLITE_OPEN_URI;
        (void)unlink(path); // a crash may have left it
    }
    bool is_hosts_wal = f->vfs->guest != NULL && (flags & SQLITE_OPEN_WAL) != 0;
    if (is_hosts_wal && (rc = db_guest_meets_wal(f->vfs->guest)) != SQLITE_OK)
        return rc;
    rc = base->xOpen(base, path, f->real, flags, out);
    if (is_hosts_wal)
        (void)!failpoint("guest_wal_opened");
    // With methods set, SQLite closes the file even after a failed open.
    if (f->real->pMethods != NULL)
        f->base.pMethods = &file_methods;
    if (rc == SQLITE_OK && f->vfs->holds_wal && (flags & SQLITE_OPEN_WAL))
        f->vfs->holding_wal = f;
    if (rc == SQLITE_OK && f->vfs->main == NULL && (flags & SQLITE_OPEN_MAIN_DB))
        f->vfs->main = f;
    if (rc == SQLITE_OK && f->vfs->guest != NULL && (flags & SQLITE_OPEN_MAIN_DB))
        db_guest_opened(f->vfs->guest, f->real, path);
    return rc;
}

#if LEAT_TESTING

void db_fault_arm(struct db *db, int64_t n, int code, bool forever)
{
    ASSERT(db->vfs != NULL);
    db->vfs->fault = (struct db_fault){
        .left = n, .code = code == LEAT_ENOSPC ? SQLITE_FULL : SQLITE_IOERR, .forever = forever};
}

bool db_fault_fired(struct db *db)
{
    return db->vfs->fault.fired;
}

#endif

// While a guest looks without a lock, nothing is left over for certain.
static int vfs_delete(sqlite3_vfs *v, const char *path, int sync)
{
    sqlite3_vfs *base = &vfs_self(v)->below;
    const struct db_guest *g = vfs_self(v)->guest;

    return g != NULL && g->looking ? SQLITE_BUSY : base->xDelete(base, path, sync);
}

int db_vfs_new(struct db_vfs **out, const struct db_options *o, struct err *e)
{
    struct db_vfs *v = heap_zalloc(sizeof *v);

    v->below = *sqlite3_vfs_find(NULL);
    if (o->disk != NULL)
        db_disk_mount(o->disk, &v->below);
    v->vfs = v->below;
    snprintf(v->name, sizeof v->name, "leat-%p", (void *)v);
    v->vfs.zName = v->name;
    v->vfs.pNext = NULL;
    v->vfs.xCurrentTime = vfs_time_days;
    v->vfs.xCurrentTimeInt64 = vfs_time_ms;
    v->holds_wal = o->mode == DB_WRITER && !o->throwaway && !fail_switch("db_nosync");
    v->hints_disk = v->holds_wal && o->disk == NULL;
    v->guest = o->mode == DB_GUEST ? heap_zalloc(sizeof *v->guest) : NULL;
    v->fault.left = -1;
    v->vfs.szOsFile += (int)sizeof(struct db_file);
    v->vfs.xOpen = vfs_open;
    v->vfs.xDelete = vfs_delete;
    *out = v;
    if (sqlite3_vfs_register(&v->vfs, 0) == SQLITE_OK)
        return 0;
    *out = NULL;
    heap_free(v->guest);
    heap_free(v);
    return err_set(e, LEAT_ENOMEM, "out of memory");
}

void db_vfs_free(struct db_vfs *v)
{
    if (v == NULL)
        return;
    (void)sqlite3_vfs_unregister(&v->vfs);
    heap_free(v->guest);
    heap_free(v);
}

static void sql_random(sqlite3_context *c, int n, sqlite3_value **args)
{
    struct db *db = sqlite3_user_data(c);

    (void)n;
    (void)args;
    sqlite3_result_int64(c,
                         (int64_t)(db->seeded ? random_next(&db->random) : random_entropy_u64()));
}

int db_functions_install(struct db *db, struct err *e)
{
    int rc = sqlite3_create_function_v2(db->h, "random", 0, SQLITE_UTF8, db, sql_random, NULL, NULL,
                                        NULL);

    return rc == SQLITE_OK ? 0 : db_error(db, rc, e);
}

void db_set_now(struct db *db, int64_t wall_ms, uint64_t seed)
{
    ASSERT(db->vfs != NULL);
    db->vfs->fixed = true;
    db->vfs->now_ms = wall_ms;
    random_seed(&db->random, seed);
    db->seeded = true;
}
