// SPDX-License-Identifier: Apache-2.0
//
// What the files of this folder know of a connection.
#ifndef LEAT_DB_DB_INTERNAL_H
#define LEAT_DB_DB_INTERNAL_H

#include <sqlite3.h>

#include "runtime/base/random.h"
#include "runtime/db/db.h"

// Statements that every connection needs again and again; prepared when first used.
enum db_own {
    DB_OWN_BEGIN,
    DB_OWN_COMMIT,
    DB_OWN_ROLLBACK,
    DB_OWN_SAVE,
    DB_OWN_RELEASE,
    DB_OWN_BACK,
    DB_OWN_VERSION,
    DB_OWN_N
};

struct db_fault {
    int64_t left; // writes and syncs until the fault fires; negative: disarmed
    int code;     // the SQLite code to fail with
    bool forever;
    bool fired;
};

// A guest is our connection to a database that belongs to another program, which should never find
// it locked. db_cooperative_lock.c explains how that is done, in these terms:
//
//   look        the reads between db_guest_look and db_guest_looked. Without a WAL they take no
//               lock, and count only if nobody turns out to have written meanwhile
//   read mark   one of five locks in SQLite's WAL index; every transaction begins by taking one
//   gate        the read marks, held exclusively while the guest writes. With the gate closed,
//               other programs wait inside SQLite instead of getting an error
struct db_guest {
    sqlite3_file *file;         // the database, as the system's VFS has opened it
    int fd;                     // the file's descriptor, for testing locks; -1: not known
    bool wal;                   // the database is in WAL mode
    const volatile void *index; // the first piece of the WAL index
    bool relaxed;               // the guest's commits are not synced
    // `looking`: a look is under way. `refused`: during the look SQLite was denied the lock that
    // it needs to play back a crashed program's journal.
    bool looking, refused;
    uint32_t count;               // the file's count of commits when the look began
    int64_t since_ns, changed_ns; // when the look began, and when the file last changed
    bool still;                   // the file's last change was long before the look
    // Since when a crashed program's journal has been seen, and since when other connections have
    // kept the gate from closing. Each is 0 while that is not so.
    int64_t cut_off_ns, crowded_ns;
    int broken;    // how often in a row the header of the WAL index could not be read
    unsigned gate; // bit i: the guest holds read mark i exclusively; 0: the gate is open
    int inside;    // how many of the gate's read marks our own connection is using
};

// What the VFS does differently during db_rewrite and after db_spill_at. It is zero otherwise.
struct db_rewrite {
    const char *temporary; // the name that a temporary file has until it is open
    bool (*stops)(void *arg);
    void *arg;
};

// A copy of the system's VFS, so that time, faults and the WAL belong to one connection. First
// member: SQLite hands it back to us.
struct db_vfs {
    sqlite3_vfs vfs;
    sqlite3_vfs below; // the layer that has the files: the system's, or a simulated disk
    char name[48];
    bool fixed; // time comes from now_ms
    int64_t now_ms;
    bool holds_wal, hints_disk;
    bool is_local;               // the database is known not to be replicated
    struct db_file *holding_wal; // the WAL whose writes are held back; NULL: none
    bool may_hold;               // the connection has the WAL's write lock, and pads no commits
    // The first piece of the WAL index, which all connections share; NULL: none yet.
    const volatile uint8_t *wal_index;
    struct db_fault fault;
    struct db_rewrite rewrite;
    struct db_guest *guest; // NULL: the file is ours
    struct db_file *main;   // the database itself, as opposed to its WAL or an attached one
    struct captured_file *captured; // NULL unless the database is replicated
    bool is_writing;                // a captured connection holds the WAL's write lock
};

enum db_cache { DB_CACHE_WHOLE, DB_CACHE_SMALL, DB_CACHE_NEEDED }; // see db_page_cache_sizing.c

// The state of db_housekeeping.c. Times are those of the monotonic clock.
struct housekeeping {
    enum { SPACE_IN_USE, SPACE_FREE, SPACE_RETURNING } space;
    int64_t due_ms;   // when the next slice of free pages may be returned
    int64_t delay_ms; // how long pages must stay free before that begins
    int64_t measured_ms, file_bytes, free_bytes;
    int64_t active_ms; // when a new commit was last seen
    uint32_t commits;  // the connection's count at that time
    uint32_t measured_commits;  // its count at `measured_ms`
    bool is_hurried;            // it has committed more often before that than pacing allows
    int64_t checkpointed_bytes; // the WAL's size at the last checkpoint; 0 after it was cut
    bool is_finished;  // nothing is left to do until the next commit
    bool has_advised;  // the log has said that the file cannot shrink
};

struct db {
    sqlite3 *h;
    enum db_mode mode;
    struct db_vfs *vfs; // NULL for readers
    struct clock *clock;
    int64_t deadline_ns;
    // The CPU time that db_set_cpu_limit allows, and the thread's CPU time at which that is used
    // up; 0: no limit, or not yet known.
    int64_t cpu_limit_ns, cpu_end_ns;
    struct db_policy policy; // may == NULL: no policy
    bool trusted;            // leat's own SQL is being prepared or run: the policy is not asked
    struct random random;    // the source of random() once db_set_now was called
    bool seeded;
    int64_t page_bytes, cache_bytes;
    struct {
        int64_t first, wanted, most; // sizes of the cache: at the start, by its reads, by its limit
        int64_t reads;               // the pages read since `wanted` has changed
        int64_t kept_wal;            // a WAL up to this size is overwritten rather than cut off
    } growth;                        // all 0 until db_cache_set_limit
    struct reader_admission *admission; // what has counted this reader, or NULL
    enum db_cache cache;
    int busy_ms;
    int64_t wal_pages;
    int64_t awaited_wal_bytes; // the WAL's size when a checkpoint last waited, or 0
    int64_t commit_pages; // pages that the last commit added to the WAL
    int64_t file_pages;   // the database's size after the last large commit
    int64_t rows_bytes;   // of that size, what was neither free nor the queue's new rows
    int appended_percent; // as in db_commit_shape, for the last commit
    uint32_t commits;     // how often this connection has committed to the WAL
    struct housekeeping housekeeping;
    sqlite3_stmt *own[DB_OWN_N];
    sqlite3_stmt *json_patch; // a call of the built-in function; NULL until it is needed
    sqlite3_stmt *format;     // a call of the built-in printf, or NULL
};

struct db_stmt {
    struct db *db;
    sqlite3_stmt *h;
    int bind_rc; // the first bind that failed since the last reset
};

int db_vfs_new(struct db_vfs **out, const struct db_options *o, struct err *e) LEAT_CHECKED;
void db_vfs_free(struct db_vfs *v);
// The descriptor of a file that the system's VFS has opened; -1 when it cannot be told for certain.
int db_descriptor(sqlite3_file *real, const char *path);
// Turns a copy of the system's VFS into one whose files are on the simulated disk.
void db_disk_mount(struct db_disk *d, sqlite3_vfs *v);
// Opens a database like db_open, without attaching it to a capture.
int db_open_uncaptured(struct db **out, const char *path, const struct db_options *o,
                       struct err *e) LEAT_CHECKED;
// Attaches a writer to the capture of its directory, if there is one.
int db_capture_attach(struct db *db, const char *path, struct err *e) LEAT_CHECKED;
void db_capture_detach(struct db *db);
// The following functions are for captured connections (db_captured_file.c).
// Handles xShmBarrier under the write lock.
void db_capture_barrier(struct db_vfs *v);
// Handles xShmLock in place of the system's file `real`.
int db_capture_shm_lock(struct db_vfs *v, sqlite3_file *real, int at, int n, int flags);
// Hurries the shipper, and waits until all of the WAL is confirmed. LEAT_EBUSY if that stalls.
int db_capture_await(struct db *db, struct err *e);
// Returns 1 if the WAL has reached its limit, 0 if not, and LEAT_EFENCED if the gate has failed.
int db_capture_is_full(struct db *db, struct err *e) LEAT_CHECKED;
// Works like db_empty_wal, but returns LEAT_EBUSY instead of waiting for replication.
int db_try_empty_wal(struct db *db, struct err *e) LEAT_CHECKED;
// db_guest.c
int db_guest_configure(struct db *db, const struct db_options *o, struct err *e) LEAT_CHECKED;
// db_cooperative_lock.c
void db_guest_opened(struct db_guest *g, sqlite3_file *real, const char *path);
int db_guest_lock(struct db_guest *g, int level);
int db_guest_meets_wal(struct db_guest *g);
int db_guest_shm_lock(struct db_guest *g, int at, int n, int flags);
// A guest calls these before and after a transaction that writes.
int db_guest_enter(struct db *db, struct err *e) LEAT_CHECKED;
void db_guest_open_gate(struct db_guest *g);
// Lets SQLite recover the file after a program died while it wrote.
bool db_recover(const char *path);
// A connection without a handle, which db_close frees. A NULL clock is the machine's.
struct db *db_new(enum db_mode mode, struct clock *clock);
// Overrides random() and the current_* constants.
int db_functions_install(struct db *db, struct err *e) LEAT_CHECKED;
// Replaces the built-in functions whose running time is quadratic (db_bounded_functions.c).
int db_bounded_functions_install(struct db *db, struct err *e) LEAT_CHECKED;
void db_bounded_functions_close(struct db *db);
// Makes SQLite ask the policy.
void db_guard_install(struct db *db);

#endif
