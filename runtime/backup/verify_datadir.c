// SPDX-License-Identifier: Apache-2.0
//
// A topic may be deleted while it is checked, and its files then disappear in any order. So the
// topic is looked up in meta.db again before each finding is reported.
#include "runtime/backup/verify_datadir.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "runtime/base/arena.h"
#include "runtime/base/array.h"
#include "runtime/base/number.h"
#include "runtime/datadir/datadir.h"
#include "runtime/broker/metadata/access_table.h"
#include "runtime/broker/metadata/metadata_peek.h"
#include "runtime/broker/metadata/rows_checksum.h"
#include "runtime/broker/storage/partition_ends.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_capture.h"
#include "runtime/db/db_inspect.h"
#include "runtime/connect/postgres/change_spool.h"
#include "runtime/log/segment.h"

struct partition_dir {
    const char *dir;
    struct uuid topic;
    int32_t partition;
    int64_t durable_end;
};

struct walker {
    struct verify_datadir *check;
    struct arena arena;
    struct db *meta; // NULL when meta.db is lost
    struct partition_dir *dirs;
    size_t n_dirs, dirs_cap;
    const struct partition_dir *at;
    struct verify verify;
    struct progress progress;
    int64_t bytes_done, bytes_all;
};

static void report(struct walker *s, const struct verify_datadir_finding *f)
{
    progress_erase(&s->progress);
    s->check->found(s->check, f);
}

static void report_file(struct walker *s, enum verify_datadir_subject subject, const char *path,
                        const char *what)
{
    struct verify_finding f = {.kind = FINDING_CORRUPT, .pos = -1, .offset = -1, .end_offset = -1};

    snprintf(f.what, sizeof f.what, "%s", what);
    report(s, &(struct verify_datadir_finding){subject, path, NULL, -1, &f});
}

struct listing {
    char **names;
    size_t n, cap;
};

static int list_name(void *arg, const char *name)
{
    struct listing *l = arg;

    ARRAY_PUSH(l->names, l->n, l->cap, heap_strdup(name));
    return 0;
}

static int by_name(const void *left, const void *right)
{
    return strverscmp(*(char *const *)left, *(char *const *)right);
}

// Visits the entries of `dir` in name order. Does nothing if `dir` is not a directory.
static void each_in(struct walker *s, const char *dir,
                    void (*visit)(struct walker *s, const char *path, const char *name))
{
    struct listing l = {0};
    struct err e = {0};
    struct stat is;

    if (stat(dir, &is) == 0 && !S_ISDIR(is.st_mode))
        return;
    int rc = fs_posix()->list(fs_posix(), dir, list_name, &l, &e);
    if (rc != 0 && rc != LEAT_ENOTFOUND)
        report_file(s, VERIFY_DATADIR_UNCHECKED, dir, e.text);
    if (l.n > 1)
        qsort(l.names, l.n, sizeof *l.names, by_name);
    for (size_t i = 0; i < l.n; i++) {
        char *path = heap_printf("%s/%s", dir, l.names[i]);
        visit(s, path, l.names[i]);
        heap_free(path);
        heap_free(l.names[i]);
    }
    heap_free(l.names);
}

// Returns -1 if the file does not exist.
static int64_t size_of(const char *path)
{
    struct fs_stat is;

    return fs_posix()->look(fs_posix(), path, &is, NULL) == 0 ? is.size : -1;
}

static bool is_lost(int rc)
{
    return rc == LEAT_ECORRUPT || rc == LEAT_ENOTFOUND || rc == LEAT_ESQL;
}

// `verdict` is NULL for a spool.
static int check_integrity(struct walker *s, const char *path, struct job_verdict *verdict,
                           struct err *e)
{
    struct db *db;
    int rc = db_inspect_open(&db, path, e);

    if (rc == 0)
        rc = verdict != NULL ? s->check->check_job(db, verdict, e) : db_inspect_integrity(db, e);
    db_close(db);
    return rc;
}

// Compares the rows of meta.db with their checksum, as of one commit. A single server uses rows
// that differ, so that is reported here, and is no failure.
static int check_rows(struct walker *s, struct db *db, const char *path, struct err *e)
{
    int rc = db_exec(db, "begin", e);

    if (rc == 0)
        rc = rows_checksum_verify(db, e);
    if (rc == LEAT_ECORRUPT && rows_checksum_is_of_node(db, NULL) == 0) {
        report_file(s, VERIFY_DATADIR_CHANGED_ROWS, path, e->text);
        rc = 0;
    }
    return rc == 0 ? db_exec(db, "commit", e) : rc;
}

// Checks meta.db, and returns it open if it is intact.
static struct db *check_metadata(struct walker *s, const char *path)
{
    struct err e = {0};
    struct db *db;
    int rc = db_inspect_open(&db, path, &e);

    if (rc == 0)
        rc = db_inspect_integrity(db, &e);
    if (rc == 0)
        rc = metadata_peek_partition(db, (struct uuid){{0}}, 0, &(struct peeked_partition){0}, &e);
    if (rc == 0)
        rc = access_table_load(db, NULL, &e);
    if (rc == 0)
        rc = check_rows(s, db, path, &e);
    s->check->databases++;
    if (rc == 0)
        return db;
    report_file(s, is_lost(rc) ? VERIFY_DATADIR_METADATA : VERIFY_DATADIR_UNCHECKED, path, e.text);
    db_close(db);
    return NULL;
}

// Checks a job's database. A server may overwrite, rename or delete it meanwhile, when the job
// moves or drops a version. So damage is reported only if a second check finds it too.
static void check_job_database(struct walker *s, const char *path, bool is_spool)
{
    struct err e = {0};
    struct job_verdict verdict = {.subject = VERIFY_DATADIR_JOB};
    int rc = check_integrity(s, path, is_spool ? NULL : &verdict, &e);

    if (is_lost(rc))
        rc = check_integrity(s, path, is_spool ? NULL : &verdict, &e);
    s->check->views += verdict.views;
    s->check->has_mirrors = s->check->has_mirrors || verdict.has_mirrors;
    s->check->undecided_views += verdict.undecided_views;
    s->check->databases++;
    if (rc != 0 && lstat(path, &(struct stat){0}) != 0 && errno == ENOENT)
        report_file(s, VERIFY_DATADIR_UNCHECKED, path, "it was moved or deleted during the check");
    else if (rc != 0)
        report_file(s, is_lost(rc) ? verdict.subject : VERIFY_DATADIR_UNCHECKED, path, e.text);
}

static void check_link(struct walker *s, const char *path)
{
    struct verify_finding f = {.kind = FINDING_DERIVED,
                               .pos = -1,
                               .offset = -1,
                               .end_offset = -1,
                               .what = "it is not a link to the version that serves queries"};
    const char *job = path + strlen(arena_printf(&s->arena, PATH_JOBS "/", s->check->dir));

    if (job_link_is_wrong(s->check->dir,
                          arena_printf(&s->arena, "%.*s", (int)(strrchr(job, '/') - job), job)))
        report(s, &(struct verify_datadir_finding){VERIFY_DATADIR_PARTITION, path, NULL, -1, &f});
}

static void check_job_db(struct walker *s, const char *path, const char *name)
{
    size_t digits = strspn(name, "0123456789");

    if ((digits > 0 && strcmp(name + digits, ".db") == 0) || strcmp(name, SPOOL_FILE) == 0)
        check_job_database(s, path, digits == 0);
    else if (strcmp(name, DB_CURRENT_LINK) == 0)
        check_link(s, path);
    else if (digits > 0 && strncmp(name + digits, "of", 2) == 0) // a shard's directory
        each_in(s, path, check_job_db);
}

static void check_job(struct walker *s, const char *path, const char *name)
{
    (void)name;
    each_in(s, path, check_job_db);
}

// Returns 1 if the partition's topic is in meta.db, 0 if not, or an error. If the topic is not
// found, `out` gets the topic id as its name.
static int look_up(struct walker *s, const struct partition_dir *p, struct peeked_partition *out)
{
    *out = (struct peeked_partition){0};
    uuid_text(p->topic, out->topic);
    return s->meta != NULL ? metadata_peek_partition(s->meta, p->topic, p->partition, out, NULL)
                           : LEAT_ENOTFOUND;
}

static void measure_file(struct walker *s, const char *path, const char *name)
{
    if (segment_name_parse(name, ".log", &(int64_t){0}))
        s->bytes_all += size_of(path);
}

static void add_partition(struct walker *s, const char *path, const char *name)
{
    int64_t number;

    if (number_parse_int(bytes_str(name), &number) != 0 || number < 0 || number > INT32_MAX)
        return;
    struct partition_dir p = {arena_strdup(&s->arena, path), s->at->topic, (int32_t)number, 0};
    ARRAY_PUSH(s->dirs, s->n_dirs, s->dirs_cap, p);
    each_in(s, path, measure_file);
}

static void add_topic(struct walker *s, const char *path, const char *name)
{
    struct peeked_partition known;
    struct partition_dir topic = {0};

    if (uuid_parse(bytes_str(name), &topic.topic) != 0)
        return;
    if (look_up(s, &topic, &known) == 0 && size_of(path) >= 0)
        report_file(s, VERIFY_DATADIR_STRAY_TOPIC, path, "this topic is not in meta.db");
    s->at = &topic;
    if (!known.deleted)
        each_in(s, path, add_partition);
    s->at = NULL;
}

static void report_if_lost(struct walker *s, const struct partition_end *entry)
{
    struct partition_dir p = {.topic = entry->topic, .partition = entry->partition};
    struct peeked_partition known;
    char id[UUID_TEXT_SIZE];

    uuid_text(p.topic, id);
    p.dir = arena_printf(&s->arena, PATH_PARTITION, s->check->dir, id, p.partition);
    if (size_of(p.dir) >= 0 || look_up(s, &p, &known) != 1 || known.deleted ||
        known.start >= entry->end)
        return;
    struct verify_finding f = {.kind = FINDING_MISSING,
                               .pos = -1,
                               .offset = known.start,
                               .end_offset = entry->end,
                               .what = "the partition's directory is gone"};
    report(s, &(struct verify_datadir_finding){VERIFY_DATADIR_PARTITION, p.dir, known.topic,
                                               p.partition, &f});
}

// Reports the partitions that are gone, and gives the others their durable ends.
static void check_ends(struct walker *s)
{
    struct partition_ends all;
    struct verify_finding f = {.kind = FINDING_DERIVED, .pos = -1, .offset = -1, .end_offset = -1};
    struct err e = {0};

    if (partition_ends_read(fs_posix(), s->check->dir, &all, &e) != 0) {
        const char *path = arena_printf(&s->arena, PATH_PARTITION_ENDS, s->check->dir);

        snprintf(f.what, sizeof f.what, "%s", e.text);
        report(s, &(struct verify_datadir_finding){VERIFY_DATADIR_PARTITION, path, NULL, -1, &f});
    }
    partition_ends_sort(&all);
    for (size_t i = 0; i < s->n_dirs; i++)
        s->dirs[i].durable_end = partition_ends_find(&all, s->dirs[i].topic, s->dirs[i].partition);
    for (size_t i = 0; i < all.n; i++)
        report_if_lost(s, &all.items[i]);
    heap_free(all.items);
}

static void on_finding(struct verify *v, const struct verify_finding *f)
{
    struct walker *s = container_of(v, struct walker, verify);
    struct peeked_partition known;

    look_up(s, s->at, &known);
    if (known.deleted || size_of(s->at->dir) < 0)
        return;
    char *path = heap_printf("%s/%s", s->at->dir, f->file);
    report(s, &(struct verify_datadir_finding){VERIFY_DATADIR_PARTITION, path, known.topic,
                                               s->at->partition, f});
    heap_free(path);
}

static bool on_progress(struct verify *v, int64_t bytes)
{
    struct walker *s = container_of(v, struct walker, verify);

    s->bytes_done += bytes;
    if (s->bytes_done < s->bytes_all)
        progress_step(&s->progress, s->bytes_done, v->intact.records);
    return true;
}

static void check_partitions(struct walker *s)
{
    struct peeked_partition known;
    struct err e = {0};

    progress_start(&s->progress, s->check->show_progress, "topics", s->bytes_all);
    for (size_t i = 0; i < s->n_dirs; i++) {
        s->at = &s->dirs[i];
        look_up(s, s->at, &known);
        s->verify.durable_end = s->at->durable_end;
        int rc = verify_partition(&s->verify, s->at->dir, known.start, &e);
        if (rc != 0 && rc != LEAT_ENOTFOUND)
            report_file(s, VERIFY_DATADIR_UNCHECKED, s->at->dir, e.text);
        s->check->partitions += rc == 0;
        s->bytes_done = s->verify.intact.bytes;
    }
    progress_end(&s->progress);
}

int verify_datadir_run(struct verify_datadir *check, struct err *e)
{
    struct walker s = {.check = check,
                       .verify = {.fs = fs_posix(),
                                  .records = check->records,
                                  .found = on_finding,
                                  .progress = on_progress}};
    int format = datadir_check(fs_posix(), check->dir, e);

    if (format < 0)
        return format;
    arena_init(&s.arena);
    if (format != DATADIR_EXTERNAL)
        s.meta = check_metadata(&s, arena_printf(&s.arena, PATH_META, check->dir));
    each_in(&s, arena_printf(&s.arena, PATH_JOBS, check->dir), check_job);
    each_in(&s, arena_printf(&s.arena, PATH_TOPICS, check->dir), add_topic);
    if (format == DATADIR_EMBEDDED)
        check_ends(&s);
    check_partitions(&s);
    check->sound = s.verify.intact;
    db_close(s.meta);
    heap_free(s.dirs);
    arena_deinit(&s.arena);
    return 0;
}
