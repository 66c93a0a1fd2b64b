// SPDX-License-Identifier: Apache-2.0
#include "projections/query/export_guard.h"

#include <sqlite3.h>
#include <sys/param.h>
#include <sys/statvfs.h>

#include "runtime/base/err_tag.h"

enum { CHECK_EVERY_MS = 100, CHECK_EVERY_CALLS = 1024, OPERATIONS_PER_CALL = 500 };
// Limit SORT_GIB_MAX (Queries, GiB): The temporary files in which the export of a named query
// sorts without an index, and at most half of their disk's free space. Beyond that, it gets status
// 507. The files are in `$SQLITE_TMPDIR`, `$TMPDIR` or `/var/tmp`; a confined server uses its data
// directory by default.
enum { SORT_BYTES_MIN = 16 << 20, SORT_GIB_MAX = 16 };

static int64_t free_bytes(const char *dir)
{
    struct statvfs disk;

    return statvfs(dir, &disk) == 0 ? (int64_t)(disk.f_bavail * disk.f_frsize) : 0;
}

static void check(struct export_guard *g)
{
    if (g->sink->check != NULL && g->sink->check(g->sink, &g->stop) != 0)
        return;
    if (g->sort_dir != NULL && free_bytes(g->sort_dir) < g->free_bytes_min)
        (void)err_set(&g->stop, LEAT_ENOSPC,
                      "half of the free space for sorting, or %d GiB, was used up during the "
                      "export: select fewer rows, add an index for their order, or set "
                      "SQLITE_TMPDIR to a larger disk",
                      SORT_GIB_MAX);
}

static int must_stop(void *arg)
{
    struct export_guard *g = arg;
    int64_t now = clock_mono_ms(clock_system());

    if (now >= g->next_check_ms || ++g->n_calls % CHECK_EVERY_CALLS == 0) {
        g->next_check_ms = now + CHECK_EVERY_MS;
        check(g);
    }
    return g->stop.code != 0 || now > g->deadline_ms;
}

static bool run_pragma(struct reader *r, const char *sql)
{
    db_set_policy(r->db, NULL);
    return db_exec(r->db, sql, NULL) == 0;
}

// Lets sorts spill, unless SQLite finds no writable directory, as in a read-only container.
static void allow_spills(struct export_guard *g, struct reader *r)
{
    char *path = NULL;

    (void)sqlite3_file_control(db_handle(r->db), "main", SQLITE_FCNTL_TEMPFILENAME, (void *)&path);
    char *slash = path != NULL ? strrchr(path, '/') : NULL;
    if (slash == NULL || !run_pragma(r, "PRAGMA temp_store=FILE")) {
        sqlite3_free(path);
        return;
    }
    slash[1] = 0;
    int64_t available = free_bytes(path);
    g->sort_dir = path;
    g->free_bytes_min =
        available - MIN(MAX(available / 2, SORT_BYTES_MIN), (int64_t)SORT_GIB_MAX << 30);
}

void export_guard_begin(struct export_guard *g, struct reader *r, const struct query_request *q)
{
    *g = (struct export_guard){
        .sink = q->sink, .deadline_ms = clock_mono_ms(clock_system()) + query_time_limit_ms(q)};
    if (q->named != NULL && !r->borrowed)
        allow_spills(g, r);
    sqlite3_progress_handler(db_handle(r->db), OPERATIONS_PER_CALL, must_stop, g);
}

int export_guard_end(struct export_guard *g, struct reader *r, int rc, struct err *e)
{
    if (g->sort_dir != NULL)
        (void)run_pragma(r, "PRAGMA temp_store=MEMORY");
    sqlite3_free(g->sort_dir);
    return g->stop.code != 0 ? err_forward(e, g->stop.code, &g->stop) : rc;
}
