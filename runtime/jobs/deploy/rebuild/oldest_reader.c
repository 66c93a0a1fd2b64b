// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/oldest_reader.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "projections/jobfile_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_query.h"
#include "runtime/io/file.h"
#include "runtime/plan/plan_shard.h"

// A version stores the offsets of all its inputs in its first commit.
static int64_t stored_offset(const char *path, struct uuid id)
{
    static const char sql[] = "SELECT coalesce(min(next) FILTER (WHERE topic_id = ?1), ?2)"
                              " * (count(*) > 0) FROM _leat_offsets";
    struct err e = {0};
    struct db *db;
    int64_t offset = 0;

    if (file_open_made(path, &db, &e) != 0)
        return 0;
    int rc = db_query_number(
        db, sql, DB_ARGS(db_blob(bytes_of(id.b, sizeof id.b)), db_int(INT64_MAX)), &offset, &e);
    bool is_valid = rc == 1 && db_in_place(db); // a build that starts over replaces the file
    db_close(db);
    return is_valid ? offset : 0;
}

int64_t oldest_reader_of_build(const char *data_dir, const struct plan *p, struct uuid topic_id)
{
    struct job_roles roles;
    int64_t offset = INT64_MAX;
    char *path = NULL;

    job_roles_read(data_dir, plan_instance(p), &roles);
    if (roles.of[JOB_RUNS] == 0) {
        path = heap_printf(PATH_JOB_ROLES, data_dir, plan_instance(p));
        offset = access(path, F_OK) != 0 && errno == ENOENT ? INT64_MAX : 0;
    } else if (roles.of[JOB_BUILDS] != 0 && !fail_switch("trim_ignores_build")) {
        path = job_version_path(data_dir, plan_instance(p), roles.of[JOB_BUILDS]);
        offset = stored_offset(path, topic_id);
    }
    heap_free(path);
    return offset;
}

// A version that has read nothing yet has no rows to delete. A parked deletion counts as unread,
// since the next version must find it to publish its outputs.
static int lower_offset(const char *path, struct uuid id, int64_t *offset, struct err *e)
{
    static const char sql[] =
        "SELECT coalesce(min(next), ?2) FROM (SELECT next FROM _leat_offsets WHERE topic_id = ?1"
        " AND next > 1 UNION ALL SELECT offset FROM _leat_parked JOIN _leat_offsets USING (topic)"
        " WHERE topic_id = ?1 AND offset > 0 AND value IS NULL AND state <> 'skipped'"
        " AND " JF_IS_RECORD ") WHERE next < ?2";
    struct db *db;
    int rc = file_open_made(path, &db, e);

    if (rc != 0)
        return rc == LEAT_ENOTFOUND ? 0 : err_wrap(e, rc, "%s", path);
    rc = db_query_number(db, sql, DB_ARGS(db_blob(bytes_of(id.b, sizeof id.b)), db_int(*offset)),
                         offset, e);
    db_close(db);
    return rc < 0 ? err_wrap(e, rc, "%s", path) : 0;
}

int oldest_reader_offset(const char *job_file, struct uuid topic_id, int64_t *offset, struct err *e)
{
    struct arena a = {0};
    const char *dir = arena_printf(&a, "%.*s", (int)(strrchr(job_file, '/') - job_file), job_file);
    const char **name = io_file_names(dir, &a);
    int rc = *name != NULL ? 0 : err_set(e, LEAT_EIO, "cannot list %s", dir);

    for (; rc == 0 && *name != NULL; name++)
        if (strcmp(*name + strspn(*name, "0123456789"), ".db") == 0)
            rc = lower_offset(arena_printf(&a, "%s/%s", dir, *name), topic_id, offset, e);
    arena_deinit(&a);
    return rc;
}
