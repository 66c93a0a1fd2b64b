// SPDX-License-Identifier: Apache-2.0
//
// Every descriptor here is SQLite's, since closing one of our own would drop the process's locks.
#include "runtime/db/db_deletion.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/arena.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/path_resolve.h"
#include "runtime/db/db_internal.h"

// In WAL mode a connection locks these bytes of the database from its first read until it closes,
// and one of these bytes of the WAL index during a transaction.
enum { CONNECTION_LOCK_AT = 0x40000002, CONNECTION_LOCKS = 510 };
enum { SNAPSHOT_LOCK_AT = 123, SNAPSHOT_LOCKS = 5 };
enum { OWN_READER_LOCK_AT = CONNECTION_LOCK_AT + CONNECTION_LOCKS }; // SQLite does not use it

// In the order of their deletion: the WAL has rows too, and is found by its database's name.
static const char *const file_suffixes[] = {"-shm", "-wal", ""};

// --- other processes ---

// The kernel reports no lock of this process, and no id for a process in another container.
static struct db_holder holder_of_bytes(int fd, int at, int n)
{
    struct flock l = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = at, .l_len = n};
    struct db_holder h = {.text = "another program"};
    char path[32], name[17];

    h.exists = fd >= 0 && fcntl(fd, F_GETLK, &l) == 0 && l.l_type != F_UNLCK;
    if (!h.exists || l.l_pid <= 0)
        return h;
    snprintf(path, sizeof path, "/proc/%d/comm", (int)l.l_pid);
    FILE *f = fopen(path, "re");
    if (f != NULL && fscanf(f, "%16[ -~]", name) == 1)
        snprintf(h.text, sizeof h.text, "process %d (%s)", (int)l.l_pid, name);
    else
        snprintf(h.text, sizeof h.text, "process %d", (int)l.l_pid);
    if (f != NULL)
        (void)fclose(f);
    return h;
}

static int descriptor_of(sqlite3 *h, const char *path)
{
    sqlite3_file *file = NULL;

    return sqlite3_file_control(h, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&file) == SQLITE_OK
               ? db_descriptor(file, path)
               : -1;
}

// SQLite releases the lock together with its own, when the process closes its last connection.
void db_holder_declare(struct db *reader, const char *path)
{
    struct flock l = {
        .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = OWN_READER_LOCK_AT, .l_len = 1};
    int fd = descriptor_of(reader->h, path);

    if (fd >= 0)
        (void)fcntl(fd, F_SETLK, &l);
}

// Opens a connection, which has no lock yet, and returns its descriptor or -1. Close *h anyway.
static int open_unlocked(const char *path, sqlite3 **h)
{
    if (sqlite3_open_v2(path, h, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL) != SQLITE_OK)
        return -1;
    (void)sqlite3_db_config(*h, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    return descriptor_of(*h, path);
}

struct db_holder db_holder_of_file(const char *path)
{
    sqlite3 *h = NULL;
    int fd = open_unlocked(path, &h);
    struct db_holder holder = holder_of_bytes(fd, CONNECTION_LOCK_AT, CONNECTION_LOCKS);

    holder.is_leat = holder_of_bytes(fd, OWN_READER_LOCK_AT, 1).exists;
    (void)sqlite3_close(h);
    return holder;
}

// SQLite does not expose its descriptor of the WAL index, so it is looked up by its inode.
struct db_holder db_holder_of_snapshot(const char *path)
{
    struct arena a = {0};
    struct stat index, st;
    DIR *d = stat(arena_printf(&a, "%s-shm", path), &index) == 0 ? opendir("/proc/self/fd") : NULL;
    int found = -1;

    for (const struct dirent *x; d != NULL && found < 0 && (x = readdir(d)) != NULL;) {
        int fd = (int)strtol(x->d_name, NULL, 10);

        if (fstat(fd, &st) == 0 && st.st_dev == index.st_dev && st.st_ino == index.st_ino)
            found = fd;
    }
    if (d != NULL)
        (void)closedir(d);
    arena_deinit(&a);
    return holder_of_bytes(found, SNAPSHOT_LOCK_AT, SNAPSHOT_LOCKS);
}

// --- deleting ---

void db_deletion_begin(const char *path)
{
    struct arena a = {0};
    struct stat st;
    int stem = (int)(strlen(path) - strlen(".db"));

    ASSERT(stem > 0 && strcmp(path + stem, ".db") == 0);
    if (lstat(path, &st) != 0 || !S_ISREG(st.st_mode))
        return;
    // The inode keeps the name unique if the number of a version is used again.
    const char *to =
        arena_printf(&a, "%.*s.deleted.%llu.tmp", stem, path, (unsigned long long)st.st_ino);
    for (size_t i = ARRAY_LEN(file_suffixes); i-- > 0;)
        if (rename(arena_printf(&a, "%s%s", path, file_suffixes[i]),
                   arena_printf(&a, "%s%s", to, file_suffixes[i])) != 0)
            break;
    arena_deinit(&a);
}

// Tests whether `fd` is the only descriptor of its file in the system, which a lease requires. This
// also finds a program that takes no locks. Its open() meanwhile sends SIGURG, which is ignored.
static bool is_only_descriptor(int fd)
{
    return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0 &&
           fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

// Replaces the contents by an empty database, and truncates the files. Returns SQLite's code.
static int reset_database(sqlite3 *h)
{
    sqlite3_stmt *schema = NULL;

    // This read keeps the database in WAL mode. A damaged one is reset like any other, but an empty
    // one is not, since each attempt would add a frame to a WAL that a reader holds.
    (void)sqlite3_prepare_v2(h, "SELECT 1 FROM sqlite_schema", -1, &schema, NULL);
    bool is_empty = schema != NULL && sqlite3_step(schema) == SQLITE_DONE;
    (void)sqlite3_finalize(schema);
    // The capture of a replicated file has the checkpoint lock until it has stopped reading pages.
    if (sqlite3_wal_checkpoint_v2(h, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL) == SQLITE_BUSY)
        return SQLITE_BUSY;
    (void)sqlite3_db_config(h, SQLITE_DBCONFIG_RESET_DATABASE, 1, NULL);
    int rc = is_empty ? SQLITE_OK
                      : sqlite3_exec(h, "PRAGMA temp_store=MEMORY; VACUUM", NULL, NULL, NULL);
    (void)sqlite3_db_config(h, SQLITE_DBCONFIG_RESET_DATABASE, 0, NULL);
    return rc != SQLITE_OK
               ? rc
               : sqlite3_wal_checkpoint_v2(h, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
}

static int empty_if_open(const char *path, struct arena *a, struct err *e)
{
    sqlite3 *h = NULL;
    int fd = open_unlocked(path, &h), rc = 0;
    struct db_holder holder = holder_of_bytes(fd, CONNECTION_LOCK_AT, CONNECTION_LOCKS);
    int code = SQLITE_OK;

    if (fd >= 0 && !is_only_descriptor(fd)) {
        rc = db_sync_path(path_directory(a, path), e); // the rename must outlast a power failure
        code = rc == 0 ? reset_database(h) : code;
    }
    if (code != SQLITE_OK && holder.exists) {
        struct db_holder reader = db_holder_of_snapshot(path);

        rc = err_set(e, LEAT_EAGAIN,
                     "%s can still read the deleted database %s (%s): let it finish, or end it",
                     reader.exists ? reader.text : holder.text, path,
                     reader.exists ? "it has a transaction open" : sqlite3_errstr(code));
    }
    (void)sqlite3_close(h);
    return rc;
}

int db_deletion_finish(const char *path, struct err *e)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; // a reset would create a WAL again
    struct arena a = {0};
    struct stat st;
    int rc = 0;

    pthread_mutex_lock(&lock);
    // A file with another hard link is also somebody's copy.
    if (lstat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink == 1 &&
        !fail_switch("deletion_only_unlinks"))
        rc = empty_if_open(path, &a, e);
    for (size_t i = 0; i < ARRAY_LEN(file_suffixes) && rc == 0; i++) {
        const char *file = arena_printf(&a, "%s%s", path, file_suffixes[i]);

        if (unlink(file) != 0 && errno != ENOENT)
            rc = err_errno(e, errno, "cannot remove %s", file);
    }
    pthread_mutex_unlock(&lock);
    arena_deinit(&a);
    return rc;
}
