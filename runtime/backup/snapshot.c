// SPDX-License-Identifier: Apache-2.0
#include "runtime/backup/snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "runtime/datadir/admin.h"
#include "runtime/datadir/layout.h"
#include "runtime/io/file.h"
#include "runtime/client/http_get.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/connect/backed_up_offsets.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/job_path.h"
#include "runtime/db/db_capture.h"
#include "runtime/db/db_query.h"
#include "runtime/log/segment.h"
#include "runtime/record/json_put.h"
#include "runtime/record/value.h"
#include "runtime/replication/replicated_directory.h"

enum { TAIL_BYTES = 256, DIR_TRIES = 10, COMMIT_TRIES = 1000, TIMEOUT_MS = 60000, EXCLUDED = -1 };

// How each file is captured, by the first pattern that matches its path.
static const struct {
    const char *pattern;
    int kind;
} kinds[] = {
    {"*-wal", EXCLUDED},
    {"*-shm", EXCLUDED},
    {"*-journal", EXCLUDED},
    {"*.lock", EXCLUDED},
    {"*.flight", EXCLUDED},
    {"*.tmp", EXCLUDED},
    {DATADIR_JOBS "/*/*.discarded", EXCLUDED},
    {DATADIR_TOPICS "/*.truncated", EXCLUDED},
    {DATADIR_JOBS "/*/base", EXCLUDED}, // a restored directory is not replicated yet
    {DATADIR_JOBS "/*/owner", EXCLUDED},
    {DATADIR_JOBS "/*/submitted", EXCLUDED},
    {DATADIR_JOBS "/*/seen", EXCLUDED},
    {DATADIR_JOBS "/*/needs-file", EXCLUDED},
    {DATADIR_JOBS "/*/" JOB_UNRESTORED, EXCLUDED},
    {DATADIR_JOBS "/*/" BACKED_UP_FILE "*", EXCLUDED},
    {DATADIR_JOBS "/*/" DB_CURRENT_LINK, EXCLUDED}, // a restore creates it from `versions`
    {"*.db", BACKUP_SNAPSHOT_DATABASE},
    {DATADIR_TOPICS "/*[0-9].index", BACKUP_SNAPSHOT_INDEX},
    {DATADIR_TOPICS "/*-point", BACKUP_SNAPSHOT_SMALL},
    {DATADIR_TOPICS "/*/" EPOCHS_FILE, BACKUP_SNAPSHOT_SMALL},
    {DATADIR_TOPICS "/*.aborted", BACKUP_SNAPSHOT_INDEX},
    {"*", BACKUP_SNAPSHOT_PLAIN},
};

static int kind_of(const char *path)
{
    size_t i = 0;

    while (fnmatch(kinds[i].pattern, path, 0) != 0)
        i++;
    return kinds[i].kind;
}

static const char *full_path(struct backup_snapshot *s, const char *path)
{
    return arena_printf(&s->arena, "%s/%s", s->dir, path);
}

static struct manifest_file describe(const char *path, const struct stat *st)
{
    return (struct manifest_file){.path = path,
                                  .bytes = st->st_size,
                                  .mode = st->st_mode & 0666,
                                  .modified_ms =
                                      st->st_mtim.tv_sec * 1000 + st->st_mtim.tv_nsec / 1000000,
                                  .inode = (int64_t)(st->st_ino & INT64_MAX)};
}

// Returns whether `path` is the directory of a replicated job that another process owns.
static bool is_left_out(struct backup_snapshot *s, const char *path)
{
    const char *instance = path + strlen(DATADIR_JOBS "/");
    struct err why = {0};

    if (!bytes_starts(bytes_str(path), BYTES_LIT(DATADIR_JOBS "/")) ||
        replicated_directory_check_read(s->dir, instance, &why) == 0)
        return false;
    const char *entry = arena_printf(&s->arena, " %s,", instance);
    if (strstr(buf_cstr(&s->left_out), entry) == NULL)
        buf_append_str(&s->left_out, entry);
    s->why_left_out = why;
    return true;
}

static bool is_state_log(struct backup_snapshot *s, const char *path)
{
    return s->state_logs.n > 0 &&
           strstr(buf_cstr(&s->state_logs), arena_printf(&s->arena, "%s;", path)) != NULL;
}

// Describes `path`, with a mode of 0 if it does not exist. A confined server can create symbolic
// links below the top level, so these are followed only to a target that is no more privileged.
static int stat_entry(struct backup_snapshot *s, const char *path, struct stat *st, struct err *e)
{
    const char *full = full_path(s, path);
    struct stat link = {0};

    *st = link;
    if (lstat(full, &link) != 0 || (S_ISLNK(link.st_mode) && stat(full, st) != 0))
        return errno == ENOENT ? 0 : err_errno(e, errno, "%s", full);
    if (!S_ISLNK(link.st_mode))
        *st = link;
    else if (strchr(path, '/') != NULL && link.st_uid != 0 && link.st_uid != st->st_uid &&
             kind_of(path) != EXCLUDED)
        return err_set(e, LEAT_EINVAL,
                       "%s is a symbolic link to another user's file or directory, which a backup "
                       "does not follow: remove it, or give it its target's owner",
                       full);
    return 0;
}

// Adds the file at `path`, or all files below it, to the snapshot without opening them.
static int find_files(struct backup_snapshot *s, const char *path, struct err *e)
{
    const char *full = full_path(s, path), **names;
    struct stat st;
    int rc = stat_entry(s, path, &st, e);

    if (rc != 0)
        return rc;
    int kind = S_ISREG(st.st_mode) ? kind_of(path) : EXCLUDED;
    if (kind != EXCLUDED && (kind != BACKUP_SNAPSHOT_DATABASE || st.st_size > 0))
        ARRAY_PUSH(s->files, s->n_files, s->files_cap,
                   ((struct backup_snapshot_file){describe(path, &st),
                                                  (enum backup_snapshot_kind)kind, .fd = -1}));
    if (!S_ISDIR(st.st_mode) || is_left_out(s, path) || is_state_log(s, path))
        return 0;
    rc = io_file_list(full, &s->arena, &names, e);
    for (; rc == 0 && *names != NULL; names++)
        rc = find_files(s, arena_printf(&s->arena, "%s/%s", path, *names), e);
    return rc;
}

static void release_from(struct backup_snapshot *s, size_t first)
{
    for (; s->n_files > first; s->n_files--) {
        struct backup_snapshot_file *f = &s->files[s->n_files - 1];

        db_close(f->db);
        if (f->fd >= 0)
            (void)close(f->fd);
    }
}

static int open_reader(struct backup_snapshot *s, const struct backup_snapshot_file *f,
                       struct db **out, struct err *e)
{
    int rc = db_open(out, full_path(s, f->entry.path),
                     &(struct db_options){.mode = DB_READER, .busy_ms = TIMEOUT_MS}, e);

    if (rc == 0)
        db_set_policy(*out, NULL);
    return rc;
}

static int hold_file(struct backup_snapshot *s, struct backup_snapshot_file *f, struct err *e)
{
    const char *full = full_path(s, f->entry.path);

    if (f->kind == BACKUP_SNAPSHOT_DATABASE) {
        int rc = open_reader(s, f, &f->db, e);

        f->generation = replicated_directory_generation(full);
        return rc;
    }
    if (f->kind == BACKUP_SNAPSHOT_SMALL) {
        int rc = io_file_load(full, SIZE_MAX, &s->buffer, e);

        f->bytes = arena_copy(&s->arena, buf_bytes(&s->buffer));
        f->entry.bytes = (int64_t)f->bytes.n;
        return rc;
    }
    f->fd = open(full, O_RDONLY | O_CLOEXEC);
    if (f->fd < 0 && errno == EMFILE)
        return err_set(
            e, LEAT_EMFILE,
            "a backup holds all %zu files open at once: raise the limit that `ulimit -Hn` shows",
            s->n_files);
    return f->fd >= 0 ? 0 : err_errno(e, errno, "%s", full);
}

static int hold_files(struct backup_snapshot *s, const char *path, struct err *e)
{
    size_t first = s->n_files;
    int rc = find_files(s, path, e);

    for (size_t i = first; i < s->n_files && rc == 0; i++)
        rc = hold_file(s, &s->files[i], e);
    return rc;
}

// --- databases ---

static int begin_reading(struct backup_snapshot_file *f, struct err *e)
{
    int64_t pages = 0, page_bytes = 0;

    db_rollback(f->db);
    int rc = db_begin(f->db, e);
    if (rc == 0)
        rc = db_query_int(f->db, "PRAGMA page_count", &pages, e);
    if (rc == 0)
        rc = db_query_int(f->db, "PRAGMA page_size", &page_bytes, e);
    f->entry.bytes = pages * page_bytes;
    return rc == 0 ? 0 : err_wrap(e, rc, "%s", f->entry.path);
}

// Second connections to the databases, used to detect commits while read transactions begin.
struct observers {
    struct db **list;
    size_t n;
};

static int count_commits(const struct observers *w, int64_t *sum, struct err *e)
{
    int rc = 0;

    *sum = 0;
    for (size_t i = 0; i < w->n && rc == 0; i++) {
        int64_t version = 0;

        rc = db_data_version(w->list[i], &version, e);
        *sum += version;
    }
    return rc;
}

// Begins read transactions on the databases from s->files[first] on, so that all show the same
// instant. Retries if a commit intervenes, and returns LEAT_EAGAIN after too many retries.
static int begin_together(struct backup_snapshot *s, size_t first, struct err *e)
{
    struct observers w = {.list = arena_zalloc(&s->arena, (s->n_files - first) * sizeof *w.list)};
    int64_t before = 0, after = -1;
    int rc = 0;

    for (size_t i = first, seen = 0; i < s->n_files && rc == 0; i++)
        if (s->files[i].db != NULL && seen++ > 0)
            rc = open_reader(s, &s->files[i], &w.list[w.n++], e);
    for (int tries = 0; tries < COMMIT_TRIES && rc == 0 && before != after; tries++) {
        rc = count_commits(&w, &before, e);
        for (size_t i = first; i < s->n_files && rc == 0; i++)
            if (s->files[i].db != NULL)
                rc = begin_reading(&s->files[i], e);
        if (rc == 0)
            rc = count_commits(&w, &after, e);
    }
    while (w.n > 0)
        db_close(w.list[--w.n]);
    return rc == 0 && before != after ? LEAT_EAGAIN : rc;
}

static int expect_same_files(struct backup_snapshot *s, const char *path, size_t first,
                             struct err *e)
{
    size_t n = s->n_files - first;
    int rc = find_files(s, path, e);
    bool same = s->n_files == first + 2 * n;

    for (size_t i = first; same && i < first + n; i++)
        same = s->files[i].entry.inode == s->files[i + n].entry.inode &&
               strcmp(s->files[i].entry.path, s->files[i + n].entry.path) == 0;
    release_from(s, first + n);
    return rc == 0 && !same ? LEAT_EAGAIN : rc;
}

// Adds the files below `path` to the snapshot. Retries if the server changes them meanwhile.
static int hold_changing(struct backup_snapshot *s, const char *path, struct err *e)
{
    size_t first = s->n_files;

    for (int tries = 0; tries < DIR_TRIES; tries++) {
        int rc = hold_files(s, path, e);

        if (rc == 0)
            rc = begin_together(s, first, e);
        if (rc == 0)
            rc = expect_same_files(s, path, first, e);
        if (rc != LEAT_EAGAIN && rc != LEAT_ENOTFOUND)
            return rc;
        release_from(s, first);
    }
    return err_set(
        e, LEAT_EBUSY,
        "cannot get a consistent snapshot of %s because its files keep changing: try again", path);
}

// --- topics ---

static int read_tail(struct backup_snapshot *s, const struct backup_snapshot_file *f, struct err *e)
{
    int64_t n = f->entry.bytes < TAIL_BYTES ? f->entry.bytes : TAIL_BYTES;

    return io_file_read(f->fd, f->entry.bytes - n, (size_t)n, &s->buffer, e);
}

// Remembers the segment's last bytes, by which a truncation is detected.
static int keep_tail(struct backup_snapshot *s, struct backup_snapshot_file *f, struct err *e)
{
    int rc = read_tail(s, f, e);

    f->bytes = arena_copy(&s->arena, buf_bytes(&s->buffer));
    return rc;
}

static int load_point(struct backup_snapshot *s, struct backup_snapshot_file *f, struct bytes dir,
                      struct err *e)
{
    const char *point = arena_printf(&s->arena, "%s/%.*s/recovery-point", s->dir, BYTES_FMT(dir));
    struct fs_file *file;
    int rc = 0;

    if (fs_posix()->open(fs_posix(), point, FS_READ, &file, NULL) == 0) {
        rc = checkpoint_load(fs_posix(), file, &f->point, e);
        fs_posix()->close(fs_posix(), file);
    }
    return rc < 0 ? err_wrap(e, rc, "%s", f->entry.path) : 0;
}

static int mark_last_segment(struct backup_snapshot *s, struct backup_snapshot_file *f,
                             struct bytes dir, struct err *e)
{
    int rc = keep_tail(s, f, e);

    f->kind = BACKUP_SNAPSHOT_LAST_SEGMENT;
    return rc == 0 ? load_point(s, f, dir, e) : err_wrap(e, rc, "%s", f->entry.path);
}

// Returns whether a segment of the directory `dir` is sorted before s->files[i].
static bool follows_segment(const struct backup_snapshot *s, size_t i, struct bytes dir)
{
    while (i-- > 0 && strncmp(s->files[i].entry.path, s->files[i + 1].entry.path, dir.n + 1) == 0)
        if (segment_name_parse(s->files[i].entry.path + dir.n + 1, ".log", &(int64_t){0}))
            return true;
    return false;
}

static int mark_last_segments(struct backup_snapshot *s, struct err *e)
{
    struct bytes previous = BYTES_NULL;
    int rc = 0;

    for (size_t i = s->n_files; i-- > 0 && rc == 0;) {
        const char *path = s->files[i].entry.path, *slash = strrchr(path, '/');

        if (!bytes_starts(bytes_str(path), BYTES_LIT(DATADIR_TOPICS "/")))
            continue;
        struct bytes dir = bytes_of(path, (size_t)(slash - path));
        if (strcmp(slash, "/recovery-point") == 0 && !follows_segment(s, i, dir))
            rc = load_point(s, &s->files[i], dir, e);
        if (!segment_name_parse(slash + 1, ".log", &(int64_t){0}))
            continue;
        if (!bytes_eq(dir, previous))
            rc = mark_last_segment(s, &s->files[i], dir, e);
        else if (s->is_of_node)
            rc = keep_tail(s, &s->files[i], e);
        previous = dir;
    }
    return rc;
}

bool backup_snapshot_has_changed(struct backup_snapshot *s, const struct backup_snapshot_file *f)
{
    struct stat st;

    if (f->db != NULL)
        return f->generation != replicated_directory_generation(full_path(s, f->entry.path));
    if (f->kind == BACKUP_SNAPSHOT_LAST_SEGMENT ||
        (f->kind == BACKUP_SNAPSHOT_PLAIN && f->bytes.n > 0))
        return read_tail(s, f, NULL) != 0 || !bytes_eq(buf_bytes(&s->buffer), f->bytes);
    return f->kind == BACKUP_SNAPSHOT_INDEX &&
           (fstat(f->fd, &st) != 0 || st.st_size != f->entry.bytes ||
            describe(NULL, &st).modified_ms != f->entry.modified_ms);
}

// --- the pause ---

static int by_path(const void *left, const void *right)
{
    return strcmp(((const struct backup_snapshot_file *)left)->entry.path,
                  ((const struct backup_snapshot_file *)right)->entry.path);
}

// Adds a job's directory. Shards commit independently, so each is held at an instant of its own.
static int hold_job(struct backup_snapshot *s, const char *job, struct err *e)
{
    const char *path = arena_printf(&s->arena, DATADIR_JOBS "/%s", job), **names = NULL;

    if (job_stored_shards(s->dir, job) <= 1)
        return hold_changing(s, path, e);
    int rc = stat_entry(s, path, &(struct stat){0}, e);
    if (rc == 0)
        rc = io_file_list(full_path(s, path), &s->arena, &names, e);
    for (; rc == 0 && *names != NULL; names++)
        rc = hold_changing(s, arena_printf(&s->arena, "%s/%s", path, *names), e);
    return rc;
}

// Notes a job that has a state log in the cluster, but no files on this node.
static void note_if_absent(struct backup_snapshot *s, struct bytes job)
{
    const char *directory = arena_printf(&s->arena, DATADIR_JOBS "/%.*s/", BYTES_FMT(job));
    const char *entry = arena_printf(&s->arena, " %.*s,", BYTES_FMT(job));
    const char *shard = arena_printf(&s->arena, " %.*s/", BYTES_FMT(job));

    for (size_t i = 0; i < s->n_files; i++)
        if (bytes_starts(bytes_str(s->files[i].entry.path), bytes_str(directory)))
            return;
    if (strstr(buf_cstr(&s->left_out), entry) == NULL &&
        strstr(buf_cstr(&s->left_out), shard) == NULL)
        buf_append_str(&s->left_out, entry);
}

static int add_state_log(void *arg, struct db_stmt *row)
{
    struct backup_snapshot *s = arg;
    char text[UUID_TEXT_SIZE];
    struct uuid id;

    if (db_column_blob(row, 0).n == sizeof id.b) {
        memcpy(id.b, db_column_blob(row, 0).p, sizeof id.b);
        uuid_text(id, text);
        buf_printf(&s->state_logs, DATADIR_TOPICS "/%s;", text);
    }
    note_if_absent(s, db_column_blob(row, 1));
    return 0;
}

// Finds a node's state logs in meta.db, which is the last file that the snapshot holds.
static int find_state_logs(struct backup_snapshot *s, struct err *e)
{
    buf_clear(&s->state_logs);
    if (!s->is_of_node || s->n_files == 0 ||
        strcmp(s->files[s->n_files - 1].entry.path, DATADIR_META) != 0)
        return 0;
    return db_each(s->files[s->n_files - 1].db,
                   "SELECT id, CAST(substr(name, length('" JOB_STATE_TOPIC_PREFIX
                   "') + 1) AS BLOB) FROM topics WHERE internal AND name GLOB "
                   "'" JOB_STATE_TOPIC_PREFIX "*'",
                   NULL, add_state_log, s, e);
}

static int hold_all(struct backup_snapshot *s, struct err *e)
{
    const char **jobs;
    int rc = io_file_list(full_path(s, DATADIR_JOBS), &s->arena, &jobs, e);

    s->taken_ms = clock_wall_ms(clock_system());
    buf_clear(&s->left_out);
    for (; rc == 0 && *jobs != NULL; jobs++)
        rc = hold_job(s, *jobs, e);
    if (rc == 0 && s->n_files == 0 && s->left_out.n > 0 && !s->is_of_node) {
        *e = s->why_left_out;
        return e->code;
    }
    (void)failpoint("backup_between");
    if (rc == 0)
        rc = hold_changing(s, DATADIR_META, e);
    if (rc == 0)
        rc = find_state_logs(s, e);
    if (rc == 0)
        rc = hold_files(s, DATADIR_VERSION, e);
    if (rc == 0)
        rc = hold_files(s, "topics", e);
    if (rc != 0 || s->n_files == 0)
        return rc;
    qsort(s->files, s->n_files, sizeof *s->files, by_path);
    return mark_last_segments(s, e);
}

// Asks the server to begin or end a pause of its writes, and stores the pause's id in *number.
// Returns LEAT_EEXISTS if the caller should try again.
static int request_pause(struct backup_snapshot *s, const struct admin *server, const char *what,
                         int64_t *number, struct err *e)
{
    struct http_ask how = {server->http, "/v1/storage/pause", "POST", server->token,
                           .ms = TIMEOUT_MS};
    struct buf body = BUF_EMPTY;
    struct value response, pause;

    json_put_open(&body, NULL, '{');
    json_put_int(&body, what, *number);
    json_put_close(&body, '}');
    buf_clear(&s->buffer);
    int rc = http_ask(&how, buf_bytes(&body), &s->buffer, e);
    buf_deinit(&body);
    if (rc == LEAT_ENOTFOUND)
        return err_set(e, rc,
                       "the server of %s is an older leat: restart it, or stop it for the backup",
                       s->dir);
    if (rc != 0)
        return err_wrap(e, rc, "cannot pause the server of %s", s->dir);
    if (value_decode(FORMAT_JSON, buf_bytes(&s->buffer), &s->arena, &response, e) != 0 ||
        value_member(&response, BYTES_LIT("pause"), &s->arena, &pause, e) != 0 ||
        pause.type != VALUE_INT)
        return err_set(e, LEAT_EPROTO, "unexpected response from %s: is it a leat server?",
                       server->http);
    *number = pause.i;
    return 0;
}

static int hold_in_pause(struct backup_snapshot *s, const struct admin *server, int64_t ms,
                         struct err *e)
{
    int64_t began = clock_mono_ms(clock_system()), number = ms;
    int rc = request_pause(s, server, "ms", &number, e);

    if (rc != 0)
        return rc;
    rc = hold_all(s, e);
    int ended = request_pause(s, server, "end", &number, e);
    s->paused_ms = clock_mono_ms(clock_system()) - began;
    return ended != 0 && !fail_switch("backup_trusts_pause") ? ended : rc;
}

static int hold_with_server(struct backup_snapshot *s, struct err *e)
{
    struct admin server;
    int rc = admin_read(s->dir, &s->arena, &server, e);

    if (rc == LEAT_ENOTFOUND)
        return err_set(e, LEAT_ECONNECT, "the server of %s is starting or stopping: try again",
                       s->dir);
    if (rc != 0)
        return rc;
    (void)hold_all(s, e); // a dry run that warms the cache, to shorten the pause
    for (int64_t ms = BACKUP_SNAPSHOT_PAUSE_MS_FIRST;; ms *= 2) {
        release_from(s, 0);
        rc = hold_in_pause(s, &server, ms, e);
        if (rc != LEAT_EEXISTS || ms >= BACKUP_SNAPSHOT_PAUSE_MS_MAX)
            return rc;
        nanosleep(&(struct timespec){ms / 1000, ms % 1000 * 1000000}, NULL);
    }
}

int backup_snapshot_open(struct backup_snapshot *s, const char *data_dir, struct err *e)
{
    int format = datadir_check(fs_posix(), data_dir, e);
    struct db_lock lock;
    struct rlimit files;

    *s = (struct backup_snapshot){.dir = data_dir, .is_of_node = format == DATADIR_NODE};
    arena_init(&s->arena);
    if (format != DATADIR_EMBEDDED && !s->is_of_node)
        return format < 0 ? format : hold_all(s, e);
    if (!s->is_of_node && partition_ends_read(fs_posix(), data_dir, &s->ends, NULL) != 0)
        s->ends.n = 0; // the server does without a damaged file too
    partition_ends_sort(&s->ends);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0)
        (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max});
    int rc = db_lock_acquire(&lock, full_path(s, DATADIR_LOCK), e);
    if (rc == 0 && s->is_of_node)
        rc =
            err_set(e, LEAT_EINVAL,
                    "%s belongs to a stopped node of a cluster, and may lack acknowledged records: "
                    "run `leat backup` on the machine of the leader, while it runs",
                    data_dir);
    else if (rc == 0)
        rc = hold_all(s, e);
    else if (rc == LEAT_ELOCKED)
        rc = hold_with_server(s, e);
    db_lock_release(&lock);
    return rc;
}

void backup_snapshot_close(struct backup_snapshot *s)
{
    release_from(s, 0);
    heap_free(s->files);
    heap_free(s->ends.items);
    buf_deinit(&s->buffer);
    buf_deinit(&s->left_out);
    buf_deinit(&s->state_logs);
    arena_deinit(&s->arena);
}
