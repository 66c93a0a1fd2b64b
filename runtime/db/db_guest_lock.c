// SPDX-License-Identifier: Apache-2.0
//
// How a guest reads and writes a database without its owner's program ever being told that the
// database is locked.
//
// SQLite's locks are tried, not waited for, unless a program asks for waiting; many do not. So any
// lock of ours that overlaps a transaction of theirs would be an error in a program that knows
// nothing of us. What is done instead depends on the journal.
//
//   WAL, reading        Readers are in nobody's way, but for one moment: who reads the head of the
//                       WAL index while it is being written asks for the writer's lock, to see
//                       whether the index is broken, and may get it just when the next transaction
//                       wants it. We ask only when the head has been broken for a while.
//   WAL, writing        "The gate". Every transaction begins by taking one of the five read marks
//                       of the WAL index, and a program that finds them all taken waits inside of
//                       SQLite, time-out or not: it tries again after microseconds, for ten seconds
//                       in all, since whoever sets a mark holds it for a moment. So we take all
//                       five exclusively and only then begin to write. That we get them shows that
//                       nobody is inside a transaction which our commit would break; whoever comes
//                       waits for as long as our few rows take. The locks are the kernel's: a crash
//                       opens the gate.
//   rollback journal,   Even a reader's lock makes a commit fail that falls together with it. So
//   reading             none is taken: we look, and see afterwards whether what we saw was whole.
//                       Each commit counts up in the first page, before it writes any other; who
//                       writes holds a lock that can be asked for without taking it. What was read
//                       while the count stood still and nobody wrote is what was committed.
//   rollback journal,   No way round the locks for a program that has the file open. The caller
//   writing             chooses a moment when none is likely to come; here it is only seen to that
//                       nobody is there right now, and that nobody is waited for while a lock of
//                       ours is in the way. When nobody has the file open, a lease of the kernel
//                       makes whoever opens it wait inside of open() until we are done.
//
// A transaction that has outgrown its cache writes to the database before it commits, and may be
// rolled back: a count that stands still does not show that. It holds the writer's lock from then
// on, so it would have to begin and end within one look. A look is therefore short, or the
// file's time of change tells that nobody has written at all.
//
// A program that died in a transaction leaves a journal which the next one that reads must play
// back, under a lock. While looking we refuse that; when it is still there after some time, it is
// played back as any other program would (db_open).
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "runtime/base/endian.h"
#include "runtime/db/db_internal.h"

// Bytes of the database file that SQLite's locks are on (file format, "locking").
enum { RESERVED_AT = 0x40000001, SHARED_AT = 0x40000002, SHARED_N = 510 };
// Locks of the WAL index, and places in its first piece (WAL-mode file format, section 2).
enum { WRITE_LOCK_AT = 0, MARK_LOCK_AT = 3, MARKS = 5 };
enum { MX_FRAME_AT = 16, BACKFILLED_AT = 96, MARKS_AT = 100 };
enum { COUNT_AT = 24, WRITE_VERSION_AT = 18, VERSION_WAL = 2 };
enum { WAIT_NS_MAX = 10 * 1000 * 1000, PAUSE_NS = 20 * 1000, ENTER_NS_MAX = 2 * 1000 * 1000 };
enum { LOOK_NS_MAX = 2 * 1000 * 1000, STILL_NS_MIN = 50 * 1000 * 1000 };
enum { CROWDED_NS = 1000 * 1000 * 1000, CUT_OFF_NS = 100 * 1000 * 1000 };
enum { BROKEN_TRIES = 12 }; // with SQLite's pauses between them: a millisecond

static int64_t now_ns(void)
{
    return clock_mono_ns(clock_system());
}

static void pause_briefly(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
}

// --- the owner's locks, asked for and not taken ---

// Without a descriptor, every transaction of the owner counts as writing.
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

// Whether somebody may be writing to the database itself just now, and not only to the journal. The
// kernel does not tell of locks of our own process, SQLite does.
static bool is_written(const struct db_guest *g)
{
    int reserved = 1;

    if (g->file->pMethods->xCheckReservedLock(g->file, &reserved) == SQLITE_OK && !reserved)
        return false;
    return g->fd < 0 || !is_locked(g, F_RDLCK, RESERVED_AT, 1) ||
           is_locked(g, F_RDLCK, SHARED_AT, SHARED_N);
}

// --- the lease ---

// The kernel tells the holder of a lease by a signal that somebody waits: one that nobody minds.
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

// --- looking ---

static uint32_t count_of(const struct db_guest *g)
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
    // The count first: who begins to write after the question changes it.
    while (!g->wal) {
        g->count = count_of(g);
        g->changed_ns = changed_ns(g);
        g->still = g->changed_ns >= 0 && wall_ns() - g->changed_ns > STILL_NS_MIN;
        g->since_ns = now_ns();
        if (!is_written(g))
            break;
        if (g->since_ns - begun > WAIT_NS_MAX) {
            g->looking = false;
            return err_set(e, LEAT_EBUSY, "another program is writing to it");
        }
        pause_briefly();
    }
    return 0;
}

static bool is_whole(const struct db_guest *g)
{
    if (g->wal)
        return true;
    if (is_written(g) || count_of(g) != g->count)
        return false;
    return now_ns() - g->since_ns < LOOK_NS_MAX || (g->still && changed_ns(g) == g->changed_ns);
}

// A journal that nobody is writing, and that is still there after a while.
static int see_cut_off(struct db *db, struct err *e)
{
    struct db_guest *g = db->vfs->guest;
    int64_t now = now_ns();

    db_guest_let_in(db); // db_recover opens the file
    if (g->cut_off_ns == 0)
        g->cut_off_ns = now;
    else if (now - g->cut_off_ns > CUT_OFF_NS && db_recover(sqlite3_db_filename(db->h, "main")))
        g->cut_off_ns = 0;
    return err_set(e, LEAT_EBUSY, "a transaction was cut off, and is not taken back yet");
}

int db_guest_looked(struct db *db, struct err *e)
{
    struct db_guest *g = db->vfs->guest;

    ASSERT(g->looking);
    g->looking = false;
    if (g->refused || sqlite3_extended_errcode(db->h) == SQLITE_READONLY_ROLLBACK)
        return see_cut_off(db, e);
    g->cut_off_ns = 0;
    if (is_whole(g))
        return 0;
    (void)sqlite3_db_release_memory(db->h); // pages that may be half of one commit, half of another
    return err_set(e, LEAT_EBUSY, "another program has written to it meanwhile");
}

bool db_guest_has_wal(struct db *db)
{
    return db->vfs->guest->wal;
}

// A lock above the reader's is for playing back a journal.
int db_guest_lock(struct db_guest *g, int level)
{
    if (!g->looking || g->wal)
        return g->file->pMethods->xLock(g->file, level);
    if (level == SQLITE_LOCK_SHARED)
        return SQLITE_OK;
    g->refused = true;
    return SQLITE_BUSY;
}

// The first piece of the WAL index is asked for when a database turns out to be in WAL mode. From
// then on the reader's lock on the file is held for good: it keeps the owner from taking the WAL
// away beneath us.
int db_guest_meets_wal(struct db_guest *g)
{
    uint8_t version = 0;
    int rc;

    if (g->wal || !g->looking)
        return SQLITE_OK;
    rc = g->file->pMethods->xLock(g->file, SQLITE_LOCK_SHARED);
    if (rc != SQLITE_OK)
        return rc;
    rc = g->file->pMethods->xRead(g->file, &version, 1, WRITE_VERSION_AT);
    if (rc == SQLITE_OK && version != VERSION_WAL)
        rc = SQLITE_BUSY; // not any more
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
    ASSERT(g->inside == 0); // a statement that goes on reading would read without a lock
    for (int i = 0; i < MARKS; i++)
        if (g->gate & (1U << i))
            (void)mark_lock(g, i, 1, SQLITE_SHM_UNLOCK);
    g->gate = 0;
}

// A program that has been reading for long, or never ends to, keeps its mark. It sees an old state,
// from which nobody can go on to write: it is in nobody's way. Who comes must still find no mark to
// take, so one of ours has to be at the newest frame.
static bool close_beside_readers(struct db_guest *g)
{
    uint32_t newest, mark;
    int ours = 0;

    for (int i = 0; i < MARKS; i++)
        if (mark_lock(g, i, 1, SQLITE_SHM_LOCK) == SQLITE_OK) {
            g->gate |= 1U << i;
            ours = i;
        }
    newest = index_at(g, MX_FRAME_AT);
    for (int i = 1; i < MARKS && ours > 0; i++)
        if (!(g->gate & (1U << i)) && index_at(g, MARKS_AT + 4 * i) >= newest)
            ours = 0;
    if (ours > 0 && ((g->gate & 1) || index_at(g, BACKFILLED_AT) < newest)) {
        mark = newest;
        memcpy((uint8_t *)g->index + MARKS_AT + (size_t)ours * 4, &mark, sizeof mark);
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

// Between two transactions of a busy program are some microseconds: no pause between the tries.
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
    if (now - g->crowded_ns > CROWDED_NS && close_beside_readers(g))
        return 0;
    return err_set(e, LEAT_EBUSY, "other programs are reading or writing");
}

int db_guest_enter(struct db *db, struct err *e)
{
    struct db_guest *g = db->vfs->guest;

    if (g->wal && !g->relaxed) {
        int rc = db_exec(db, "PRAGMA synchronous=NORMAL", e); // no sync while others wait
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
        g->broken = 0; // it could be read
    if (at != WRITE_LOCK_AT || !(flags & SQLITE_SHM_LOCK))
        return true;
    return ++g->broken > BROKEN_TRIES;
}

// Behind the gate our own connection goes through SQLite's usual steps, with locks that it already
// has. It does not let the WAL begin anew: that would sync it while others wait.
int db_guest_shm_lock(struct db_guest *g, int at, int n, int flags)
{
    unsigned wanted = at < MARK_LOCK_AT ? 0 : ((1U << n) - 1) << (at - MARK_LOCK_AT);

    if (g->gate == 0 && !is_broken_for_long(g, at, flags))
        return SQLITE_BUSY; // it tries again, as everybody does
    if (wanted == 0 || (g->gate & wanted) == 0)
        return g->file->pMethods->xShmLock(g->file, at, n, flags);
    if (n > 1)
        return SQLITE_BUSY;
    if (flags & SQLITE_SHM_SHARED)
        g->inside += flags & SQLITE_SHM_LOCK ? 1 : -1;
    return SQLITE_OK;
}
