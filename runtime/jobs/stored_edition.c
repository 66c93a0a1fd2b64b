// SPDX-License-Identifier: Apache-2.0
//
// Finds and records the edition of a job in the data directory.
#include "runtime/jobs/stored_edition.h"

#include "projections/upgrade/file_provenance.h"
#include "runtime/base/diagnostic.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/datadir/marker_file.h"
#include "runtime/db/commit_gate.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/replication/replicated_directory.h"

static int of_file(const char *path)
{
    struct provenance found;

    return provenance_of_file(path, &found, &(struct err){0}) == 0 ? found.edition : 0;
}

static const char *own_path(const char *data_dir, const struct plan *p, struct arena *a)
{
    return arena_printf(a, PATH_JOB_FILE, data_dir, plan_instance(p), p->version, "db");
}

static int of_databases(const char *data_dir, const struct plan *p, struct arena *a)
{
    int edition = of_file(own_path(data_dir, p, a));
    const char *running = NULL;

    if (edition == 0 &&
        job_path(data_dir, plan_instance(p), JOB_RUNS, a, &running, &(struct err){0}) == 0)
        edition = of_file(running);
    return edition;
}

static int of_marker(const char *data_dir, const struct plan *p, struct arena *a)
{
    return marker_read_number(arena_printf(a, PATH_EDITION, data_dir, p->job));
}

int stored_edition(const char *data_dir, const struct plan *p)
{
    struct arena a = {0};
    int edition = of_databases(data_dir, p, &a);

    if (edition == 0)
        edition = of_marker(data_dir, p, &a);
    arena_deinit(&a);
    return edition;
}

int stored_edition_of_owner(const char *data_dir, const struct plan *p)
{
    struct arena a = {0};
    struct commit_gate *gate = commit_gate_of(own_path(data_dir, p, &a));
    bool may_read =
        gate != NULL || replicated_directory_check_write(data_dir, plan_instance(p), NULL) == 0;
    int edition = may_read ? stored_edition(data_dir, p) : of_marker(data_dir, p, &a);

    // A placeholder ignores an impossible editions/JOB, since its takeover reads the database.
    if (!may_read && (edition < EDITION_OLDEST || edition > EDITION_NEWEST))
        edition = 0;
    commit_gate_release(gate);
    arena_deinit(&a);
    return edition;
}

int stored_edition_check(const char *data_dir, const struct plan *p, struct err *e)
{
    struct arena a = {0};
    int stored = p->edition_origin != EDITION_DECLARED ? of_databases(data_dir, p, &a) : 0;

    arena_deinit(&a);
    if (stored == 0 || stored == p->edition)
        return 0;
    return err_set(e, LEAT_EINVAL,
                   "the job was loaded under edition %d, but its database has edition %d: run "
                   "`leat reload %s`",
                   p->edition, stored, p->job);
}

void stored_edition_note(const char *data_dir, const struct plan *p)
{
    struct arena a = {0};
    struct err e = {0};

    if (marker_write(arena_printf(&a, PATH_EDITION, data_dir, p->job),
                     arena_printf(&a, "%d", p->edition), &e) != 0)
        warn_job(CODE("operation-failed"), plan_instance(p),
                 "its edition is stored only in its database: %s", e.text);
    arena_deinit(&a);
}
