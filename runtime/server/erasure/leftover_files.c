// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/erasure/leftover_files.h"

#include <fnmatch.h>
#include <pthread.h>
#include <sys/stat.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/tmpdir.h"
#include "runtime/connect/backed_up_offsets.h"
#include "runtime/connect/postgres/change_spool.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_capture.h"
#include "runtime/db/db_deletion.h"
#include "runtime/io/file.h"
#include "runtime/io/fs.h"

// Patterns for FNM_EXTMATCH.
#define DIGITS "+([0-9])"
#define DATABASE                                                                                   \
    "@(" DIGITS ".db|deployed.db|" DB_CURRENT_LINK "|" SPOOL_FILE ")?(.tmp)?(-wal|-shm|.standby)"
#define MIGRATION "@(old|seed).tmp*"
#define WITHOUT_ROWS                                                                               \
    "@(versions|base|checksums|owner|submitted|needs-file|seen|erasing|" JOB_ERASURES              \
    "|" JOB_UNRESTORED "|" BACKED_UP_FILE "*|" LEFTOVERS_SWEPT_FILE "|" DIGITS                     \
    ".flight|" SPOOL_FILE SPOOL_RESTORED "|*.lock)?(.tmp)"

enum place { OWN_DIRECTORY, AMONG_SHARDS, AMONG_REPLACED_JOBS };
enum verdict { STAYS, LEFTOVER, UNKNOWN };

static bool matches(const char *pattern, const char *name)
{
    return fnmatch(pattern, name, FNM_EXTMATCH) == 0;
}

// The databases that stay are cleaned by the other stages, or on a standby by redo.
static enum verdict classify_file(const struct leftovers *l, enum place place, const char *name,
                                  struct arena *a)
{
    if (place == AMONG_REPLACED_JOBS)
        return strcmp(name, l->job) == 0 ? LEFTOVER : STAYS;
    if (matches(DIGITS "of" DIGITS, name))
        return matches(arena_printf(a, "*of%d", l->n_shards), name) ? STAYS : LEFTOVER;
    if (matches(DATABASE, name) || matches("shipment.tmp", name))
        return place == OWN_DIRECTORY && !l->is_unused ? STAYS : LEFTOVER;
    if (matches(MIGRATION, name))
        return l->is_building ? STAYS : LEFTOVER;
    if (matches("@(*.discarded|" DB_DELETION_PENDING "?(-wal|-shm))", name))
        return LEFTOVER;
    return matches(WITHOUT_ROWS, name) ? STAYS : UNKNOWN;
}

// Deletes the databases at or below `path`, which another program may have open.
static int delete_databases(const char *path, struct arena *a, struct err *e)
{
    struct stat st;
    int rc = 0;

    if (matches("@(" DIGITS ".db|" DB_DELETION_PENDING ")", strrchr(path, '/') + 1))
        return db_deletion_finish(path, e);
    if (lstat(path, &st) == 0 && S_ISDIR(st.st_mode))
        for (const char **name = io_file_names(path, a); *name != NULL && rc == 0; name++)
            rc = delete_databases(arena_printf(a, "%s/%s", path, *name), a, e);
    return rc;
}

static int add_name(void *names, const char *name)
{
    buf_append(names, name, strlen(name) + 1);
    return 0;
}

// Syncs the directory even without a leftover, since a killed process may have deleted some.
static int sweep(const struct leftovers *l, const char *dir, enum place place, struct arena *a,
                 struct err *e)
{
    struct buf names = BUF_EMPTY;
    int rc = fs_posix()->list(fs_posix(), dir, add_name, &names, e);
    bool deletes = l->deletes && !fail_switch("purge_keeps_files");

    // A database goes first, since it can be emptied only together with its WAL.
    for (size_t at = 0; rc == 0 && at < names.n; at += strlen((char *)names.p + at) + 1)
        if (deletes && classify_file(l, place, (char *)names.p + at, a) == LEFTOVER)
            rc = delete_databases(arena_printf(a, "%s/%s", dir, (char *)names.p + at), a, e);
    for (size_t at = 0; rc == 0 && at < names.n; at += strlen((char *)names.p + at) + 1) {
        const char *name = (char *)names.p + at, *path = arena_printf(a, "%s/%s", dir, name);
        enum verdict verdict = classify_file(l, place, name, a);

        if (verdict != STAYS)
            l->found(l->arg, path + strlen(l->data_dir) + 1, verdict == UNKNOWN);
        if (verdict == LEFTOVER && deletes)
            rc = tmpdir_remove_tree(path, e);
    }
    buf_deinit(&names);
    if (rc == 0 && l->deletes)
        rc = io_file_sync(dir, e);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

static int sweep_all(const struct leftovers *l, struct arena *a, struct err *e)
{
    const char *replaced = arena_printf(a, "%s/" DATADIR_REPLACED, l->data_dir), **restores = NULL;
    int rc = io_file_list(replaced, a, &restores, e);

    for (; rc == 0 && *restores != NULL; restores++)
        if (matches(DIGITS, *restores))
            rc = sweep(l, arena_printf(a, "%s/" PATH_JOBS, replaced, *restores),
                       AMONG_REPLACED_JOBS, a, e);
        else
            l->found(l->arg, arena_printf(a, DATADIR_REPLACED "/%s", *restores), true);
    if (rc == 0)
        rc = sweep(l, arena_printf(a, PATH_JOB, l->data_dir, l->instance), OWN_DIRECTORY, a, e);
    if (rc == 0 && l->n_shards > 1)
        rc = sweep(l, arena_printf(a, PATH_JOB, l->data_dir, l->job), AMONG_SHARDS, a, e);
    if (rc != 0 || !l->deletes)
        return rc;
    // A replay deletes its files when it ends, and so does a server when it starts.
    const char *replay = arena_printf(a, "%s/" DATADIR_REPLAY, l->data_dir);
    if (*io_file_names(replay, a) != NULL)
        return err_set(
            e, LEAT_EAGAIN,
            "`leat why` has a copy of a database in %s: let it end, or restart that server",
            replay);
    return io_file_sync(l->data_dir, e);
}

int leftovers_sweep(const struct leftovers *l, struct err *e)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; // shards have leftovers in common
    struct arena a = {0};

    pthread_mutex_lock(&lock);
    int rc = sweep_all(l, &a, e);
    pthread_mutex_unlock(&lock);
    arena_deinit(&a);
    return rc;
}
