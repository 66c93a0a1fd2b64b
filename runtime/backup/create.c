// SPDX-License-Identifier: Apache-2.0
#include "runtime/backup/create.h"

#include "runtime/backup/segment_check.h"
#include "runtime/datadir/layout.h"
#include "runtime/io/file.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/broker/metadata/rows_checksum.h"
#include "runtime/connect/backed_up_offsets.h"
#include "runtime/datadir/job_path.h"
#include "runtime/db/db_copy.h"
#include "runtime/log/segment.h"

enum { SPARE_BYTES = 64 << 20 }; // disk space that temporary copies must leave free

static bool shares_a_job_db(const struct manifest *a, const struct manifest *b)
{
    for (size_t i = 0; i < a->n_jobs; i++)
        for (size_t k = 0; k < b->n_jobs; k++)
            if (strcmp(a->jobs[i].incarnation, b->jobs[k].incarnation) == 0)
                return true;
    return false;
}

// Checks that the repository's last backup is of this data directory: a server started on an empty
// disk must not displace the good backups. Compares the cluster id or, if the backup has no
// meta.db, the job databases.
static int check_origin(struct backup_create *t, struct err *e)
{
    struct repository *s = t->repo;

    for (size_t i = s->n_seals; i-- > 0;) {
        if (repository_manifest(s, &s->seals[i], &s->arena, &t->last, NULL) != 0)
            continue;
        if (manifest_file(&t->last, DATADIR_META) != NULL
                ? strcmp(t->last.cluster, t->created.cluster) == 0
                : t->last.n_jobs == 0 || shares_a_job_db(&t->last, &t->created))
            return 0;
        return err_set(
            e, LEAT_ESTOPPED,
            "%s holds backups of a different data directory than %s. If that one was lost, see "
            "`leat restore`; otherwise choose a new directory for these backups",
            s->dir, t->snapshot->dir);
    }
    t->last = (struct manifest){0};
    return 0;
}

static int copy_to_temp(const struct backup_create *t, struct backup_snapshot_file *f,
                        struct err *e)
{
    int64_t total, usable;
    int rc = fs_posix()->space(fs_posix(), t->scratch, &total, &usable, e);

    if (rc != 0)
        return rc;
    if (usable < f->entry.bytes + SPARE_BYTES)
        return err_set(e, LEAT_ENOSPC,
                       "%s has too little space for a temporary copy of %s: choose another "
                       "directory with --scratch",
                       t->scratch, f->entry.path);
    f->fd = db_copy_to_temp(f->db, t->scratch, e);
    bool moved = backup_snapshot_has_changed(t->snapshot, f);
    db_close(f->db);
    f->db = NULL;
    if (moved)
        return err_set(e, LEAT_EBUSY, "%s: the job has changed owners during the backup: try again",
                       f->entry.path);
    return f->fd >= 0 ? 0 : err_wrap(e, f->fd, "%s", f->entry.path);
}

static void check_rows(struct backup_create *t, struct db *meta)
{
    struct err why = {0};

    if (rows_checksum_verify(meta, &why) == LEAT_ECORRUPT)
        err_set(&t->snapshot->damage, LEAT_ECORRUPT,
                DATADIR_META " is damaged or was edited: %.100s", why.text);
}

static bool reuse_pieces(struct backup_create *t, struct backup_snapshot_file *f)
{
    const struct manifest_file *was = t->rereads ? NULL : manifest_file(&t->last, f->entry.path);

    if (was == NULL || !repository_trust(t->repo, was) || was->batches != BATCHES_INTACT ||
        was->inode != f->entry.inode || was->bytes != f->entry.bytes ||
        was->modified_ms != f->entry.modified_ms)
        return false;
    f->entry.batches = was->batches;
    f->entry.end = was->end;
    f->entry.pieces = was->pieces;
    repository_advance(t->repo, f->entry.bytes);
    return true;
}

// Stores the file's chunks, and passes them to `check` unless that is NULL.
static int add_pieces(struct backup_create *t, struct backup_snapshot_file *f,
                      struct segment_check *check, struct err *e)
{
    struct buf *buffer = &t->snapshot->buffer;
    int rc = 0;

    f->entry.pieces =
        arena_alloc(&t->snapshot->arena, manifest_pieces(&f->entry) * sizeof *f->entry.pieces);
    for (size_t i = 0; i < manifest_pieces(&f->entry) && rc == 0; i++) {
        size_t pos = i * PIECE_BYTES, n = manifest_piece_bytes(&f->entry, i);

        if (f->kind != BACKUP_SNAPSHOT_SMALL)
            rc = io_file_read(f->fd, (int64_t)pos, n, buffer, e);
        if (rc == 0 && check != NULL)
            segment_check_add(check, bytes_of(buffer->p, n));
        if (rc == 0)
            rc = repository_add_piece(
                t->repo,
                bytes_of(f->kind == BACKUP_SNAPSHOT_SMALL ? f->bytes.p + pos : buffer->p, n),
                &f->entry.pieces[i], e);
    }
    return rc;
}

// Returns the position below which a segment can have no torn tail.
static int64_t durable_pos(const struct backup_snapshot_file *f, int64_t base)
{
    if (f->kind != BACKUP_SNAPSHOT_LAST_SEGMENT || f->point.base > base)
        return INT64_MAX;
    return f->point.base == base ? f->point.pos : 0;
}

// Stores a file. If it is a damaged segment, `damage` says why.
static int copy_file(struct backup_create *t, struct backup_snapshot_file *f, struct err *damage,
                     struct err *e)
{
    int64_t base;

    if (!bytes_starts(bytes_str(f->entry.path), BYTES_LIT(DATADIR_TOPICS "/")) ||
        !segment_name_parse(strrchr(f->entry.path, '/') + 1, ".log", &base))
        return add_pieces(t, f, NULL, e);
    struct segment_check check = {.offset = base};
    int rc = add_pieces(t, f, &check, e);
    bool is_intact = segment_check_end(&check, durable_pos(f, base), damage) == 0;

    f->entry.batches = is_intact ? BATCHES_INTACT : BATCHES_DAMAGED;
    f->entry.end = check.offset;
    return rc;
}

// Returns the partition that has the file at `path`, or NULL if its topic has been deleted.
static const struct manifest_range *partition_of(struct backup_create *t, const char *path)
{
    for (size_t i = 0; i < t->created.partitions.n; i++) {
        const struct manifest_range *p = &t->created.partitions.list[i];
        char *dir = heap_printf(DATADIR_TOPICS "/%s/%lld/", p->topic_id, (long long)p->partition);
        bool has_file = bytes_starts(bytes_str(path), bytes_str(dir));

        heap_free(dir);
        if (has_file)
            return p;
    }
    return NULL;
}

static void report_damage(struct backup_create *t, struct manifest_file *f, struct err *why)
{
    const struct manifest_range *partition = partition_of(t, f->path);

    err_wrap(why, LEAT_ECORRUPT, "%s", f->path);
    if (partition == NULL) // no server will read these records
        f->batches = BATCHES_UNCHECKED;
    else if (t->found_damage != NULL)
        t->found_damage(t, partition, why);
}

static void report_gap(struct backup_create *t, struct manifest_file *next_to, int64_t from,
                       int64_t to)
{
    struct err why = {0};

    if (from < to)
        err_set(&why, LEAT_ECORRUPT, "no segment has the offsets %lld to %lld", (long long)from,
                (long long)to - 1);
    else
        err_set(&why, LEAT_ECORRUPT, "the segment after it is gone");
    next_to->batches = BATCHES_DAMAGED;
    report_damage(t, next_to, &why);
}

// Checks that a partition's segments cover its offsets. `last` has just been added to the manifest.
// They may overlap, because compaction installs a segment before it removes those that it replaces.
static void check_coverage(struct backup_create *t, const struct backup_snapshot_file *last)
{
    struct manifest_file *end = t->created.files + t->created.n_files, *f = end - 1;
    size_t dir = (size_t)(strrchr(f->path, '/') + 1 - f->path);
    int64_t covered = last->partition->from, base = INT64_MAX;
    bool knows_covered = last->point.generation > 0;

    while (f > t->created.files && strncmp(f[-1].path, f->path, dir) == 0)
        f--;
    for (int64_t next; f < end; f++) {
        if (!segment_name_parse(f->path + dir, ".log", &next))
            continue;
        if (f->batches != BATCHES_INTACT) // this has been reported
            return;
        if (knows_covered && next > covered) {
            report_gap(t, f, covered, next);
            return;
        }
        base = next;
        covered = max_i64(covered, f->end);
        knows_covered = true;
    }
    if (covered < last->durable_end || base < last->point.base)
        report_gap(t, end - 1, covered, last->durable_end);
}

static int add_file(struct backup_create *t, struct backup_snapshot_file *f, struct err *e)
{
    struct err damage = {0};
    int rc = reuse_pieces(t, f) ? 0 : copy_file(t, f, &damage, e);

    if (rc == LEAT_ETORN || (rc == 0 && backup_snapshot_has_changed(t->snapshot, f))) {
        if (f->kind == BACKUP_SNAPSHOT_INDEX) // skip a changed index; the server rebuilds it
            return 0;
        rc = err_set(e, LEAT_EBUSY, "the server truncated it during the backup: try again");
    }
    if (rc != 0)
        return err_wrap(e, rc, "%s", f->entry.path);
    if (f->entry.batches == BATCHES_DAMAGED)
        report_damage(t, &f->entry, &damage);
    t->created.files[t->created.n_files++] = f->entry;
    if (f->partition != NULL)
        check_coverage(t, f);
    return 0;
}

// Lists the directories that the snapshot has left out, and the shards that had no directory.
static void list_left_out(struct backup_snapshot *s, struct manifest *m)
{
    struct buf all = BUF_EMPTY;

    buf_append_str(&all, buf_cstr(&s->left_out));
    for (const struct manifest_job *j = m->jobs; j < m->jobs + m->n_jobs; j++) {
        bool is_first = j == m->jobs || strcmp(j->name, j[-1].name) != 0;

        for (int shard = 0; is_first && shard < j->shards; shard++) {
            const char *entry =
                arena_printf(&s->arena, " %s/%dof%d,", j->name, shard, (int)j->shards);

            if (!manifest_has_shard(m, j->name, shard) && strstr(buf_cstr(&all), entry) == NULL)
                buf_append_str(&all, entry);
        }
    }
    m->left_out = arena_alloc(&s->arena, (all.n + 1) * sizeof *m->left_out);
    for (char *rest = arena_strdup(&s->arena, buf_cstr(&all)); rest != NULL && *rest != 0;)
        m->left_out[m->n_left_out++] = strsep(&rest, ",") + 1;
    buf_deinit(&all);
}

int backup_create_run(struct backup_create *t, struct err *e)
{
    struct backup_snapshot *s = t->snapshot;
    int64_t bytes = 0;

    (void)failpoint("backup_held");
    t->created =
        (struct manifest){.taken_ms = s->taken_ms,
                          .files = arena_alloc(&s->arena, s->n_files * sizeof *t->created.files)};
    int rc = backup_snapshot_positions(s, &t->created, e);
    if (rc == 0) {
        list_left_out(s, &t->created);
        rc = check_origin(t, e);
    }
    for (size_t i = 0; i < s->n_files && rc == 0; i++) {
        bytes += s->files[i].entry.bytes;
        if (strcmp(s->files[i].entry.path, DATADIR_META) == 0)
            check_rows(t, s->files[i].db);
        if (s->files[i].db != NULL)
            rc = copy_to_temp(t, &s->files[i], e);
    }
    if (rc == 0 && t->check_databases != NULL)
        rc = t->check_databases(t, e);
    repository_begin(t->repo, "backup", bytes);
    for (size_t i = 0; i < s->n_files && rc == 0; i++)
        rc = add_file(t, &s->files[i], e);
    progress_end(&t->repo->progress);
    return rc == 0 ? repository_add_backup(t->repo, &t->created, e) : rc;
}

static int64_t running_version(const struct backup_create *t, const char *job)
{
    const struct manifest *m = &t->created;
    struct job_roles roles;
    int64_t newest = 0;

    job_roles_read(t->snapshot->dir, job, &roles);
    for (const struct manifest_job *j = m->jobs; j < m->jobs + m->n_jobs; j++)
        if (strcmp(j->name, job) == 0)
            newest = max_i64(newest, j->version);
    return roles.of[JOB_RUNS] != 0 ? roles.of[JOB_RUNS] : newest;
}

// Returns the offset of an input of the running version `runs`, or that of a version which is being
// built if it is lower. After a restore, that version continues from its own offset.
static int64_t restored_offset(const struct backup_create *t, const struct manifest_job *runs,
                               const struct manifest_range *input)
{
    const struct manifest *m = &t->created;
    struct job_roles roles;
    int64_t next = input->to;

    job_roles_read(t->snapshot->dir, runs->name, &roles);
    for (const struct manifest_job *j = m->jobs; j < m->jobs + m->n_jobs; j++) {
        if (j->version != roles.of[JOB_BUILDS] || strcmp(j->name, runs->name) != 0)
            continue;
        for (size_t i = 0; i < j->inputs.n; i++)
            if (strcmp(j->inputs.list[i].topic_id, input->topic_id) == 0)
                next = min_i64(next, j->inputs.list[i].to);
    }
    return next;
}

int backup_release_outboxes(const struct backup_create *t, struct err *e)
{
    const struct manifest *m = &t->created;
    struct buf lines = BUF_EMPTY;
    int rc = 0;

    for (const struct manifest_job *j = m->jobs; j < m->jobs + m->n_jobs; j++) {
        if (j->version != running_version(t, j->name))
            continue;
        const char *path = arena_printf(&t->snapshot->arena, PATH_JOB_FILE, t->snapshot->dir,
                                        j->name, (int)j->version, "db");

        buf_clear(&lines);
        for (size_t i = 0; i < j->inputs.n; i++)
            backed_up_add_line(&lines, j->inputs.list[i].topic_id,
                               restored_offset(t, j, &j->inputs.list[i]));
        int stored = backed_up_store(path, buf_bytes(&lines), e);
        rc = stored != 0 ? stored : rc;
    }
    buf_deinit(&lines);
    return rc;
}
