// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/actions/job_storage.h"

#include <dirent.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "projections/inspect/space_usage.h"
#include "runtime/base/heap.h"
#include "runtime/connect/postgres/change_spool.h"
#include "runtime/datadir/job_path.h"
#include "runtime/db/db_capture.h"
#include "runtime/db/db_housekeeping.h"
#include "runtime/record/json_put.h"

const char **job_storage_files(const char *database, struct arena *a)
{
    const char *slash = strrchr(database, '/');
    const char *directory =
        slash != NULL ? arena_printf(a, "%.*s", (int)(slash - database), database) : ".";
    struct buf paths = BUF_EMPTY;
    DIR *d = opendir(directory);

    for (const struct dirent *x; d != NULL && (x = readdir(d)) != NULL;) {
        const char *path = arena_printf(a, "%s/%s", directory, x->d_name);

        if (strcmp(x->d_name, DB_CURRENT_LINK) != 0)
            buf_append(&paths, (const void *)&path, sizeof path);
    }
    if (d != NULL)
        (void)closedir(d);
    void *list = arena_zalloc(a, paths.n + sizeof(char *));

    if (paths.n > 0)
        memcpy(list, paths.p, paths.n);
    buf_deinit(&paths);
    return list;
}

static void add_file(struct space_usage *u, const struct job_roles *roles, const char *name,
                     int64_t bytes)
{
    char *suffix;
    long version = strtol(name, &suffix, 10);
    const char *kind = "files";

    if (strcmp(suffix, ".db-wal") == 0 || strcmp(name, SPOOL_FILE "-wal") == 0)
        kind = "wal";
    else if (strcmp(name, SPOOL_FILE) == 0)
        kind = "spool";
    else if (strcmp(suffix, ".db") != 0)
        name = "other";
    else if (version == roles->of[JOB_BUILDS])
        kind = "new version";
    else
        kind = version == roles->of[JOB_ANSWERS] ? "serving version" : "kept version";
    if (bytes > 0)
        space_usage_add(u, kind, name, bytes);
}

static int by_size(const void *left, const void *right)
{
    const struct space_item *a = left, *b = right;

    return a->bytes != b->bytes ? (a->bytes < b->bytes ? 1 : -1) : strcmp(a->name, b->name);
}

static const char *remark_on(const struct space_usage *u, struct arena *a)
{
    if (!u->can_shrink && db_is_bloated(u->file_bytes, u->free_bytes))
        return "Many pages are free, but " DB_SHRINK_ADVICE;
    if (u->wide_table == NULL)
        return NULL;
    return arena_printf(a,
                        "Many rows of table %s overflow the pages of 2 KiB, which can double its "
                        "size and CPU time. Rebuild the job with pages of 4 KiB: see "
                        "`leat docs disk-space`",
                        u->wide_table);
}

static void write_report(const struct space_usage *u, int version, int64_t bytes, struct arena *a,
                         struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_int(out, "version", version);
    json_put_int(out, "bytes", bytes);
    json_put_int(out, "page_bytes", u->page_bytes);
    json_put_bool(out, "can_shrink", u->can_shrink);
    json_put_text(out, "remark", remark_on(u, a));
    json_put_open(out, "parts", '[');
    for (size_t i = 0; i < u->n; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "kind", u->items[i].kind);
        json_put_text(out, "name", u->items[i].name);
        json_put_int(out, "bytes", u->items[i].bytes);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
}

int job_storage_report(const char *data_dir, const char *instance, struct buf *out, struct err *e)
{
    struct space_usage u = {0};
    struct job_roles roles;
    struct arena a = {0};
    const char *database;
    int64_t total = 0;
    int rc = job_path(data_dir, instance, JOB_RUNS, &a, &database, e);

    job_roles_read(data_dir, instance, &roles);
    if (rc == 0)
        rc = space_usage_read(&u, database, &a, e);
    if (rc == 0) {
        for (const char **path = job_storage_files(database, &a); *path != NULL; path++) {
            struct stat st;

            if (stat(*path, &st) != 0 || !S_ISREG(st.st_mode))
                continue;
            total += st.st_size;
            if (strcmp(*path, database) != 0)
                add_file(&u, &roles, strrchr(*path, '/') + 1, st.st_size);
            else if (st.st_size > u.file_bytes) // the next checkpoint cuts these pages off
                space_usage_add(&u, "free", "pages", st.st_size - u.file_bytes);
        }
        qsort(u.items, u.n, sizeof *u.items, by_size);
        write_report(&u, roles.of[JOB_RUNS], total, &a, out);
    }
    heap_free(u.items);
    arena_deinit(&a);
    return rc;
}
