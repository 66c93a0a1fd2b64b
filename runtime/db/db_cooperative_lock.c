// SPDX-License-Identifier: Apache-2.0
//
// A locking protocol by which leat (the guest) reads and writes an application's database without
// the application ever getting SQLITE_BUSY.
//
// SQLite does not wait for a lock unless the program sets a busy timeout, and many do not. So any
// lock of ours that overlaps one of their transactions would cause an error in a program that knows
// nothing about leat. The alternative depends on the journal mode.
//
//   WAL, reading        Readers block nobody, with one exception: a reader that sees the WAL index
//                       header while it is being written takes the write lock, to check whether
//                       the index is corrupt, and may get it just when the next transaction needs
//                       it. We request that lock only after the header has been invalid for a
//                       while.
//   WAL, writing        "The gate". Every transaction begins by taking one of the five read marks
//                       of the WAL index. A program that finds them all locked waits inside SQLite,
//                       even without a busy timeout: it retries after microseconds, for ten seconds
//                       in all, since a mark is normally locked only briefly. So we lock all five
//                       exclusively before we write. Getting them proves that no transaction is
//                       open which our commit would invalidate; new ones wait for as long as our
//                       few rows take. These are kernel locks, so a crash opens the gate.
//   rollback journal,   Even a shared lock makes a concurrent commit fail. So we take none: we read
//   reading             optimistically (a "look") and validate afterwards. Each commit increments
//                       the change counter in the first page before it writes any other page, and
//                       a writer's lock can be tested without taking it. What was read while the
//                       counter was unchanged and nobody was writing is committed data.
//   rollback journal,   Locks are unavoidable while the application has the file open. The caller
//   writing             picks a moment when a transaction is unlikely; this file only ensures that
//                       none is active, and that we never wait while holding a lock. If nobody has
//                       the file open, a kernel lease blocks any open() until we are done.
//
// A large transaction writes to the database before it commits, and may be rolled back, which the
// change counter does not show. It holds the write lock meanwhile, so it goes unnoticed only if it
// begins and ends within one lock-free read. Such a read is therefore valid only if it is short, or
// if the file's mtime shows that nobody has written at all.
//
// A program that died in a transaction leaves a hot journal, which the next reader must roll back
// under a lock. Our lock-free reads cannot roll it back. If the journal is still there after some
// time, we open the database normally (db_open), and SQLite rolls the journal back.
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "runtime/base/endian.h"
#include "runtime/db/db_internal.h"

// The bytes of the database file that SQLite locks (file format, "locking").
enum { RESERVED_AT = 0x40000001, SHARED_AT = 0x40000002, SHARED_N = 510 };
// Locks of the WAL index, and offsets in its first region (WAL-mode file format, section 2).
enum { WRITE_LOCK_AT = 0, MARK_LOCK_AT = 3, MARKS = 5 };
enum { MX_FRAME_AT = 16, BACKFILLED_AT = 96, MARKS_AT = 100 };
enum { COUNT_AT = 24, WRITE_VERSION_AT = 18, VERSION_WAL = 2 };
enum { WAIT_NS_MAX = 10 * 1000 * 1000, PAUSE_NS = 20 * 1000, ENTER_NS_MAX = 2 * 1000 * 1000 };
enum { LOOK_NS_MAX = 2 * 1000 * 1000, STILL_NS_MIN = 50 * 1000 * 1000 };
enum { CROWDED_NS = 1000 * 1000 * 1000, CUT_OFF_NS = 100 * 1000 * 1000 };
enum { BROKEN_TRIES = 12 }; // retries of an invalid WAL index header; about 1 ms in all

static int64_t now_ns(void)
{
    return clock_mono_ns(clock_system());
}

static void pause_briefly(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
}

// --- testing the application's locks without taking them ---

// Finds the database file's descriptor, which is needed to test the application's locks. Without
// the descriptor, any write transaction of the application blocks our reads.
void db_guest_opened(struct db_guest *g, sqlite3_file *real, const char *path)
{
    g->file = real;
    g->fd = db_descriptor(real, path);
}

static bool is_locked(const struct db_guest *g, int type, int at, int n)
{
    struct flock l = {.l_type = (short)type, .l_whence = SEEK_SET, .l_start = at, .l_len = n};

    return fcntl(g->fd, F_GETLK, &l) != 0 || l.l_type != F_UNLCK;
}

// Returns whether a writer may currently be changing the database file, not just the journal. The
// kernel does not report this process's own locks, but SQLite does.
static bool has_writer(const struct db_guest *g)
{
    int reserved = 1;

    if (g->file->pMethods->xCheckReservedLock(g->file, &reserved) == SQLITE_OK && !reserved)
        return false;
    return g->fd < 0 || !is_locked(g, F_RDLCK, RESERVED_AT, 1) ||
           is_locked(g, F_RDLCK, SHARED_AT, SHARED_N);
}

// Takes a file lease. Another process's open() then sends us SIGURG, which is ignored by default.
bool db_guest_keep_out(struct db *db)
{
#ifdef F_SETLEASE
    const struct db_guest *g = db->vfs->guest;

    return g->fd >= 0 && fcntl(g->fd, F_SETSIG, SIGURG) == 0 &&
           fcntl(g->fd, F_SETLEASE, F_WRLCK) == 0;
#else
    (void)db;
    return false;
#endif
}

void db_guest_let_in(struct db *db)
{
#ifdef F_SETLEASE
    const struct db_guest *g = db->vfs->guest;

    if (g->fd >= 0)
        (void)fcntl(g->fd, F_SETLEASE, F_UNLCK);
#else
    (void)db;
#endif
}

// --- optimistic reads ---

static uint32_t change_counter(const struct db_guest *g)
{
    uint32_t count = 0;

    // An empty file reads as zeros.
    (void)g->file->pMethods->xRead(g->file, &count, sizeof count, COUNT_AT);
    return count;
}

static int64_t changed_ns(const struct db_guest *g)
{
    struct stat st;

    if (g->fd < 0 || fstat(g->fd, &st) != 0)
        return -1;
    return st.st_mtim.tv_sec * INT64_C(1000000000) + st.st_mtim.tv_nsec;
}

static int64_t wall_ns(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_REALTIME, &t);
    return t.tv_sec * INT64_C(1000000000) + t.tv_nsec;
}

uint32_t db_guest_commits(const struct db *db)
{
    return load_be32(&db->vfs->guest->count);
}

int64_t db_guest_age_ms(const struct db *db)
{
    int64_t ns = wall_ns() - db->vfs->guest->changed_ns;

    return db->vfs->guest->changed_ns < 0 || ns < 0 ? 0 : ns / 1000000;
}

int db_guest_look(struct db *db, struct err *e)
{
    struct db_guest *g = db->vfs->guest;
    int64_t begun = now_ns();

    ASSERT(!g->looking && !db_in_transaction(db));
    g->looking = true;
    g->refused = false;
    // Read the change counter before testing for a writer, so that any later commit is detected.
    while (!g->wal) {
        g->count = change_counter(g);
        g->changed_ns = changed_ns(g);
        g->still = g->changed_ns >= 0 && wall_ns() - g->changed_ns > STILL_NS_MIN;
        g->since_ns = now_ns();
        if (!has_writer(g))
            break;
        if (g->since_ns - begun > WAIT_NS_MAX) {
            g->looking = false;
            return err_set(e, LEAT_EBUSY, "another program is writing to it");
        }
        pause_briefly();
    }
    return 0;
}

static bool read_is_valid(const struct db_guest *g)
{
    if (g->wal)
        return true;
    if (has_writer(g) || change_counter(g) != g->count)
        return false;
    return now_ns() - g->since_ns < LOOK_NS_MAX || (g->still && changed_ns(g) == g->changed_ns);
}

// Handles a hot journal: rolls it back once it has existed without a writer for CUT_OFF_NS.
static int handle_hot_journal(struct db *db, struct err *e)
{
    struct db_guest *g = db->vfs->guest;
    int64_t now = now_ns();

    db_guest_let_in(db); // release our file lease, which would block db_recover's open()
    if (g->cut_off_ns == 0)
        g->cut_off_ns = now;
    else if (now - g->cut_off_ns > CUT_OFF_NS && db_recover(sqlite3_db_filename(db->h, "main")))
        g->cut_off_ns = 0;
    return err_set(e, LEAT_EBUSY, "an interrupted transaction has not been rolled back yet");
}

int db_guest_looked(struct db *db, struct err *e)
{
    struct db_guest *g = db->vfs->guest;

    ASSERT(g->looking);
    g->looking = false;
    if (g->refused || sqlite3_extended_errcode(db->h) == SQLITE_READONLY_ROLLBACK)
        return handle_hot_journal(db, e);
    g->cut_off_ns = 0;
    if (read_is_valid(g))
        return 0;
    (void)sqlite3_db_release_memory(db->h); // cached pages may mix two commits
    return err_set(e, LEAT_EBUSY, "another program wrote to it during the read");
}

bool db_guest_has_wal(struct db *db)
{
    return db->vfs->guest->wal;
}

// Implements xLock. During a lock-free read, reports SHARED as granted without taking it, and
// refuses the locks that SQLite needs to roll back a journal.
int db_guest_lock(struct db_guest *g, int level)
{
    if (!g->looking || g->wal)
        return g->file->pMethods->xLock(g->file, level);
    if (level == SQLITE_LOCK_SHARED)
        return SQLITE_OK;
    g->refused = true;
    return SQLITE_BUSY;
}

// Called before SQLite opens the WAL. From then on the shared lock on the file is held permanently,
// which keeps the application from deleting the WAL that we have open. We would otherwise write to
// the deleted file, and the shared index would name frames that the application cannot read.
int db_guest_meets_wal(struct db_guest *g)
{
    uint8_t version = 0;

    if (g->wal || !g->looking)
        return SQLITE_OK;
    int rc = g->file->pMethods->xLock(g->file, SQLITE_LOCK_SHARED);
    if (rc != SQLITE_OK)
        return rc;
    rc = g->file->pMethods->xRead(g->file, &version, 1, WRITE_VERSION_AT);
    if (rc == SQLITE_OK && version != VERSION_WAL)
        rc = SQLITE_BUSY; // the database has left WAL mode meanwhile
    if (rc != SQLITE_OK)
        (void)g->file->pMethods->xUnlock(g->file, SQLITE_LOCK_NONE);
    return rc;
}

// --- the gate ---

static int mark_lock(struct db_guest *g, int i, int n, int how)
{
    return g->file->pMethods->xShmLock(g->file, MARK_LOCK_AT + i, n, how | SQLITE_SHM_EXCLUSIVE);
}

static uint32_t index_at(const struct db_guest *g, int at)
{
    uint32_t v;

    memcpy(&v, (const uint8_t *)g->index + at, sizeof v);
    return v;
}

void db_guest_open_gate(struct db_guest *g)
{
    ASSERT(g->inside == 0); // an active statement would continue to read without a lock
    for (int i = 0; i < MARKS; i++)
        if (g->gate & (1U << i))
            (void)mark_lock(g, i, 1, SQLITE_SHM_UNLOCK);
    g->gate = 0;
}

// Blocks new transactions by locking the WAL read marks that long-running readers do not hold.
// Those readers are harmless: their old snapshot cannot be upgraded to a write. One of our locked
// marks is set to the newest WAL frame, so that a new transaction cannot share a reader's mark.
static bool close_despite_readers(struct db_guest *g)
{
    int ours = 0;

    for (int i = 0; i < MARKS; i++)
        if (mark_lock(g, i, 1, SQLITE_SHM_LOCK) == SQLITE_OK) {
            g->gate |= 1U << i;
            ours = i;
        }
    uint32_t newest = index_at(g, MX_FRAME_AT);
    for (int i = 1; i < MARKS && ours > 0; i++)
        if (!(g->gate & (1U << i)) && index_at(g, MARKS_AT + 4 * i) >= newest)
            ours = 0;
    if (ours > 0 && ((g->gate & 1) || index_at(g, BACKFILLED_AT) < newest)) {
        memcpy((uint8_t *)g->index + MARKS_AT + (size_t)ours * 4, &newest, sizeof newest);
        return true;
    }
    db_guest_open_gate(g);
    return false;
}

static bool close_gate(struct db_guest *g)
{
    if (mark_lock(g, 0, MARKS, SQLITE_SHM_LOCK) != SQLITE_OK)
        return false;
    g->gate = (1U << MARKS) - 1;
    return true;
}

// Locks all WAL read marks. Spins, since a busy application frees the marks for only microseconds.
static int enter_wal(struct db_guest *g, struct err *e)
{
    int64_t begun = now_ns(), now = begun;

    for (; now - begun < ENTER_NS_MAX; now = now_ns())
        if (close_gate(g)) {
            g->crowded_ns = 0;
            return 0;
        }
    if (g->crowded_ns == 0)
        g->crowded_ns = now;
    if (now - g->crowded_ns > CROWDED_NS && close_despite_readers(g))
        return 0;
    return err_set(e, LEAT_EBUSY, "other programs are reading or writing");
}

int db_guest_enter(struct db *db, struct err *e)
{
    struct db_guest *g = db->vfs->guest;

    if (g->wal && !g->relaxed) {
        int rc = db_exec(db, "PRAGMA synchronous=NORMAL", e); // never fsync while blocking others
        if (rc != 0)
            return rc;
        g->relaxed = true;
    }
    if (g->wal)
        return enter_wal(g, e);
    if (g->fd >= 0 && is_locked(g, F_WRLCK, RESERVED_AT - 1, SHARED_N + 2))
        return err_set(e, LEAT_EBUSY, "another program is using it");
    return 0;
}

static bool is_broken_for_long(struct db_guest *g, int at, int flags)
{
    if (flags & SQLITE_SHM_SHARED)
        g->broken = 0; // a shared lock means that the WAL index header was valid
    if (at != WRITE_LOCK_AT || !(flags & SQLITE_SHM_LOCK))
        return true;
    return ++g->broken > BROKEN_TRIES;
}

// Implements xShmLock. While we hold the WAL read marks, our own connection's requests for them
// succeed without locking. A WAL restart is refused, because it would sync while others wait.
int db_guest_shm_lock(struct db_guest *g, int at, int n, int flags)
{
    unsigned wanted = at < MARK_LOCK_AT ? 0 : ((1U << n) - 1) << (at - MARK_LOCK_AT);

    if (g->gate == 0 && !is_broken_for_long(g, at, flags))
        return SQLITE_BUSY; // SQLite then reads the WAL index header again
    if (wanted == 0 || (g->gate & wanted) == 0)
        return g->file->pMethods->xShmLock(g->file, at, n, flags);
    if (n > 1)
        return SQLITE_BUSY;
    if (flags & SQLITE_SHM_SHARED)
        g->inside += flags & SQLITE_SHM_LOCK ? 1 : -1;
    return SQLITE_OK;
}
