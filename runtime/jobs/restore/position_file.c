// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/restore/position_file.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "projections/jobfile.h"
#include "projections/restore/restore_mark.h"
#include "runtime/base/clock.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/engine/restore/lost_database.h"
#include "runtime/io/file.h"
#include "runtime/io/file_replace.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_shard.h"

enum { FILE_BYTES_MAX = 64 * 1024 * 1024 };

struct position_file {
    struct position_store base;
    const char *data_dir, *directory, *path, *temporary;
    struct stat home; // the data directory when the job started
    bool is_new;      // the shard begins here, and was not taken over from another node
    struct arena arena;
};

static struct position_file *of(struct position_store *s)
{
    return container_of(s, struct position_file, base);
}

static int get(struct position_store *s, struct buf *out, struct err *e)
{
    return io_file_load(of(s)->path, FILE_BYTES_MAX, out, e);
}

static int put(struct position_store *s, struct bytes encoded, struct err *e)
{
    const struct position_file *f = of(s);
    struct stat home;

    if (feature_level() < LEVEL_OF(PUBLISHED_POSITION))
        return 0;
    if (stat(f->data_dir, &home) != 0 || home.st_ino != f->home.st_ino)
        return err_set(e, LEAT_ENOTFOUND, "%s was removed or replaced", f->data_dir);
    int rc = mkdir(f->directory, 0755) == 0 ? io_file_sync(f->data_dir, e) : 0;

    if (rc == 0)
        rc = plain_replace(f->path, f->temporary, encoded, 0, e);
    return rc == 0 ? io_file_sync(f->directory, e) : rc;
}

static const char *shard_path(struct position_file *f, const struct plan *p, int index)
{
    return arena_printf(&f->arena, "%s/%s+%dof%d", f->directory, p->job, index, p->shard.count);
}

static bool has_other_shard(struct position_store *s, const struct plan *p)
{
    // Without stored positions, the first shard stands for all.
    bool found =
        !of(s)->is_new || (feature_level() < LEVEL_OF(PUBLISHED_POSITION) && p->shard.index > 0);

    for (int i = 0; i < p->shard.count && !found; i++)
        found = i != p->shard.index && stat(shard_path(of(s), p, i), &(struct stat){0}) == 0;
    return found;
}

struct position_store *position_file_new(const char *data_dir, const struct plan *p)
{
    if (!lost_database_is_recoverable(p))
        return NULL;

    struct position_file *f = heap_zalloc(sizeof *f);
    struct arena *a = &f->arena;

    f->base = (struct position_store){.get = get, .put = put, .has_other_shard = has_other_shard};
    f->data_dir = arena_strdup(a, data_dir);
    (void)stat(data_dir, &f->home);
    f->directory = arena_printf(a, PATH_PUBLISHED, data_dir);
    // No job's name has a plus sign or a tilde.
    f->path = plan_is_sharded(p) ? shard_path(f, p, p->shard.index)
                                 : arena_printf(a, "%s/%s", f->directory, p->job);
    f->temporary = arena_printf(a, "%s~", f->path);
    return &f->base;
}

void position_file_free(struct position_store *s)
{
    if (s == NULL)
        return;
    arena_deinit(&of(s)->arena);
    heap_free(of(s));
}

int position_file_version(const char *data_dir, const struct plan *p)
{
    struct position_store *s = position_file_new(data_dir, p);
    struct published_position stored = {0};
    bool found = s != NULL && published_position_load(&stored, s, &(struct err){0}) == 0;
    int version = found ? stored.version : 0;

    published_position_deinit(&stored);
    position_file_free(s);
    return version;
}

// Returns the number of shards in the name of one of the job's files, or 0 for another name.
static int shards_in_name(const char *name, const char *job)
{
    size_t n = strlen(job);
    const char *count =
        strncmp(name, job, n) == 0 && name[n] == '+' ? strstr(name + n, "of") : NULL;
    char *end = NULL;

    if (count == NULL)
        return strcmp(name, job) == 0;
    long shards = strtol(count + strlen("of"), &end, 10);
    return *end == 0 && shards > 0 && shards < INT_MAX ? (int)shards : 0;
}

// Returns the other number of shards with which the job has stored a position after `since`, or 0.
static int former_shards(struct position_file *f, const struct plan *p, int64_t since)
{
    struct position_file other = {.base = f->base};
    struct published_position stored = {0};
    const char **name;
    int former = 0;

    if (io_file_list(f->directory, &f->arena, &name, &(struct err){0}) != 0)
        return 0;
    for (; *name != NULL; name++) {
        int shards = shards_in_name(*name, p->job);

        if (shards == 0 || shards == (plan_is_sharded(p) ? p->shard.count : 1))
            continue;
        other.path = arena_printf(&f->arena, "%s/%s", f->directory, *name);
        if (published_position_load(&stored, &other.base, &(struct err){0}) == 0 &&
            stored.now > since && (p->rebuild.mute || stored.version == p->version)) {
            since = stored.now;
            former = shards;
        }
    }
    published_position_deinit(&stored);
    return former;
}

// Marks the database as the replacement of a lost one. `p` is NULL if no position is usable.
static int adopt(struct store *s, const struct published_position *p, int shards, struct err *e)
{
    struct store_commit c = {.now = clock_wall_ms(clock_system())};
    int rc = s->ops->begin(s, c.now, e);

    if (rc == 0 && p != NULL)
        rc = jobfile_set_producer(s, p->producer_id, e);
    if (rc == 0)
        rc = p != NULL ? lost_database_mark(s, p, e) : lost_database_mark_no_position(s, shards, e);
    if (rc == 0)
        rc = s->ops->commit(s, &c, NULL, e);
    if (rc != 0)
        s->ops->abort(s);
    return rc;
}

// Tests whether the position is that of another version, which has read nothing and is not lost.
static bool is_of_unused_version(const struct position_file *f, const struct plan *p,
                                 const struct published_position *stored)
{
    if (stored->version == p->version || published_position_has_input(stored))
        return false;

    char *path = job_version_path(f->data_dir, plan_instance(p), stored->version);
    int64_t id = 0;
    int rc = restore_mark_own_producer(path, &id, &(struct err){0});

    heap_free(path);
    return rc == 0 && id != 0 && id == stored->producer_id;
}

int position_file_adopt(struct position_store *s, const struct plan *p, struct store *store,
                        bool is_replicated, struct err *e)
{
    struct published_position stored = {0};
    struct err why = {0};
    int rc = published_position_load(&stored, s, &why);
    bool is_of_lost = rc == 0 && stored.producer_id != store->producer_id &&
                      (p->rebuild.mute || stored.version == p->version) &&
                      !is_of_unused_version(of(s), p, &stored);
    int shards = is_replicated ? 0 : former_shards(of(s), p, rc == 0 ? stored.now : INT64_MIN);

    of(s)->is_new = !is_replicated || store->owner_epoch == 1;
    if (!plan_follows(p, RULE_LOST_STATE))
        rc = 0;
    else if (is_replicated)
        rc = is_of_lost && published_position_has_input(&stored) ? adopt(store, NULL, 0, e) : 0;
    else if (rc != 0 && rc != LEAT_ENOTFOUND)
        rc = err_set(e, rc,
                     "the job has no database, and %s cannot be read (%.200s). Restore the job "
                     "from a backup, or delete that file to publish everything again",
                     of(s)->path, why.text);
    else if (shards > 0)
        rc = adopt(store, NULL, shards, e);
    else
        rc = is_of_lost ? adopt(store, &stored, 0, e) : 0;
    published_position_deinit(&stored);
    return rc;
}
