// SPDX-License-Identifier: Apache-2.0
//
// Errors in reading a job database are ignored here, since the job's own status reports them.
#include "runtime/server/monitor/slow_stats.h"

#include "runtime/base/active_diagnostics.h"
#include "runtime/server/monitor/timeseries.h"
#include "runtime/jobs/deploy/watch.h"
#include "runtime/base/array.h"
#include "runtime/jobs/actions/job_storage.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_capture.h"
#include "runtime/db/db_deletion.h"
#include "runtime/db/db_housekeeping.h"
#include "runtime/db/db_query.h"

// Limit PAST_COMMITS_MAX (Operation, count): Commits of a job from which `/v1/history` is
// reconstructed after a restart.
enum { CACHE_BYTES = 256 * 1024, PAST_COMMITS_MAX = 200000, TRACKED_WRITES_MIN = 20000 };

static struct db *open_file(const char *path)
{
    struct db_options o = {.mode = DB_READER, .cache_bytes = CACHE_BYTES};
    struct db *db;

    if (db_open(&db, path, &o, NULL) != 0)
        return NULL;
    db_set_policy(db, NULL);
    return db;
}

// Reads the number and age of a job's unpublished records. The age is that of the oldest record's
// commit, or of the next commit still logged. Sorting _leat_outbox would unpack all its batches.
static void read_outbox(struct job_sample *j, struct arena *a)
{
    static const char oldest[] = "SELECT wall FROM _leat_commits WHERE id >= (SELECT commit_id"
                                 " FROM _leat_outbox LIMIT 1) ORDER BY id LIMIT 1";
    static const char topics[] = "SELECT topic, sum(next_seq - 1 - published_seq), count(*) OVER ()"
                                 " FROM _leat_relay GROUP BY topic";
    int64_t now = clock_wall_ms(clock_system());
    struct db *db = open_file(j->db);
    struct db_stmt *s;

    if (db != NULL && db_query_int(db, oldest, &j->outbox_ms, NULL) == 0 &&
        db_prepare(db, topics, &s, NULL) == 0) {
        j->outbox_age_ms = now - j->outbox_ms;
        while (db_next(s, NULL) == 1) {
            if (j->outbox == NULL)
                j->outbox = arena_alloc(a, (size_t)db_column_int(s, 2) * sizeof *j->outbox);
            j->outbox[j->n_outbox++] = (struct outbox_snapshot){
                (const char *)arena_copy(a, db_column_text(s, 0)).p, db_column_int(s, 1)};
        }
        db_stmt_free(s);
    }
    db_close(db);
}

static void read_view_errors(struct job_sample *j, struct arena *a)
{
    static const char sql[] =
        "SELECT view, count(*), substr(min(message), 1, 200) FROM _leat_view_errors GROUP BY view";
    struct db *db = open_file(j->views_db);
    struct db_stmt *s = NULL;
    int rc = db != NULL ? db_query_first(db, sql, NULL, &s, NULL) : LEAT_ENOTFOUND;

    for (; rc == 1; rc = db_next(s, NULL))
        for (struct view_sample *v = j->views; v != NULL; v = v->next)
            if (bytes_eq_str(db_column_text(s, 0), v->name)) {
                v->errors = db_column_int(s, 1);
                v->message = (const char *)arena_copy(a, db_column_text(s, 2)).p;
            }
    if (rc != 0)
        j->views = NULL; // unknown is not the same as no errors
    db_stmt_free(s);
    db_close(db);
}

// Samples a thousandth of both ranges of slots (projections/parked.c), which are hash values.
static void read_tracked_writes(struct job_sample *j, struct arena *a)
{
    static const char sql[] = "SELECT 1000 * count(*) FROM _leat_writes"
                              " WHERE slot BETWEEN (1 << 24) - 16777 AND (1 << 24) + 16777"
                              " AND entity IS NOT 1";
    struct db *db = open_file(j->held->db);
    int64_t n;

    if (db != NULL && db_query_int(db, sql, &n, NULL) == 0 && n >= TRACKED_WRITES_MIN)
        j->parked_cost = arena_printf(
            a,
            ". Its database grows until none is parked: it tracks about %lld written rows so far",
            (long long)n);
    db_close(db);
}

static void list_views(struct job_sample *j, const struct hosted_job *job, struct arena *a)
{
    for (int i = hosted_job_engine(job) != NULL ? job->plan->n_tables : 0; i-- > 0;) {
        const struct plan_table *t = &job->plan->tables[i];

        if (t->select == NULL)
            continue;
        struct view_sample *v = arena_alloc(a, sizeof *v);
        *v = (struct view_sample){.next = j->views, .name = arena_strdup(a, t->name)};
        j->views = v;
    }
    j->views_db = j->views != NULL ? arena_strdup(a, job->db) : NULL;
}

// With `is_exact` unset, it does not matter how many records of a topic were altered.
static bool misses_the_same(const struct job_sample *a, const struct job_sample *b, bool is_exact)
{
    for (int i = 0; i < a->n_nodes; i++)
        if (a->missing[i].deleted != b->missing[i].deleted ||
            a->missing[i].skipped != b->missing[i].skipped ||
            a->missing[i].gone != b->missing[i].gone ||
            a->missing[i].is_marked != b->missing[i].is_marked ||
            (a->missing[i].altered != b->missing[i].altered &&
             (is_exact || a->missing[i].altered == 0 || b->missing[i].altered == 0)))
            return false;
    return true;
}

static struct partial_results copy_results(struct partial_results r, struct arena *a)
{
    const char **tables = arena_alloc(a, ((size_t)r.n_tables + 1) * sizeof *tables);

    for (int i = 0; i < r.n_tables; i++)
        tables[i] = arena_strdup(a, r.tables[i]);
    return (struct partial_results){r.why != NULL ? arena_strdup(a, r.why) : NULL, tables,
                                    r.n_tables};
}

// Finds the results that lack input records, and logs them when they are new. The database is read
// only after a commit, and the plan is analysed only if the answer has changed.
static void read_missing_input(struct job_sample *j, const struct job_sample *was, struct arena *a)
{
    const struct plan *p = j->held->plan;
    size_t size = (size_t)p->n_nodes * sizeof *j->missing;
    bool is_known = was != NULL && was->missing != NULL && was->loaded == j->loaded &&
                    was->n_nodes == p->n_nodes && strcmp(was->version_db, j->held->db) == 0;
    struct err e = {0};

    j->version_db = arena_strdup(a, j->held->db);
    j->n_nodes = p->n_nodes;
    j->missing = arena_zalloc(a, size);
    if (is_known)
        memcpy(j->missing, was->missing, size);
    int rc = is_known && was->commits == j->commits
                 ? 0
                 : missing_state_input(p, j->version_db, j->missing, &e);
    if (is_known && misses_the_same(j, was, true))
        j->partial = copy_results(was->partial, a);
    else if (rc != 0 || partial_results_find(&j->partial, p, j->version_db, j->missing, a, &e) != 0)
        j->missing = NULL;
    if (rc != 0)
        j->commits = -1; // the next sample reads again
    struct diagnostics lacks = {0};
    if (j->partial.why != NULL)
        warn_in(CODE("input-incomplete"), &lacks, "incomplete input: %s", j->partial.why);
    if (rc == 0)
        active_diagnostics_set(&j->held->db, p->job, &lacks);
    diagnostics_deinit(&lacks);
}

static void find_held_wal(struct job_sample *j, const struct job_sample *was, struct arena *a)
{
    for (const char **path = job_storage_files(j->held->db, a); *path != NULL; path++) {
        int64_t bytes = db_held_wal_bytes(*path);

        if (bytes > j->wal.bytes)
            j->wal = (struct held_wal){strrchr(*path, '/') + 1, bytes};
    }
    if (was == NULL || was->wal.bytes == 0)
        j->wal.file = NULL;
    else if (j->wal.file != NULL && was->wal.file == NULL)
        warn_job(CODE("wal-held"), plan_instance(j->held->plan),
                 "the write-ahead log of %s has grown to %lld MiB, because a reader keeps a "
                 "transaction open: see `leat docs wal-held`",
                 j->wal.file, (long long)(j->wal.bytes >> 20));
}

// Warns of a program that has kept an old version's database open for two samples.
static void find_open_version(struct job_sample *j, const struct job_sample *was,
                              const char *data_dir, struct arena *a)
{
    const char *instance = plan_instance(j->held->plan);
    struct diagnostics found = {0};
    struct job_roles roles;

    job_roles_read(data_dir, instance, &roles);
    for (int i = 0; i < roles.n_kept && j->open_version == 0; i++) {
        int version = roles.kept[i].version;
        const char *path = arena_printf(a, PATH_JOB_FILE, data_dir, instance, version, "db");
        struct db_holder holder = db_holder_of_file(path);

        if (!holder.exists || holder.is_leat || job_roles_name(&roles, version))
            continue;
        j->open_version = version;
        if (was != NULL && was->open_version == version)
            warn_in(CODE("old-version-open"), &found,
                    "%s still has %s open, whose rows no longer change: make it "
                    "reopen " DB_CURRENT_LINK,
                    holder.text, path);
    }
    active_diagnostics_set(&j->held->readers, j->held->plan->job, &found);
    diagnostics_deinit(&found);
}

static void list_jobs(struct slow_stats *out, struct server *s)
{
    struct hosted_job **jobs;
    struct job_status status;

    out->n_jobs = server_jobs_lock(s, &jobs);
    out->jobs = arena_alloc(&out->arena, (out->n_jobs + 1) * sizeof *out->jobs);
    for (size_t i = 0; i < out->n_jobs; i++) {
        hosted_job_read(jobs[i], &status);
        out->jobs[i] = (struct job_sample){
            .file = arena_strdup(&out->arena, jobs[i]->file),
            .shard = jobs[i]->shard,
            .db = status.outbox_waiting > 0 ? arena_strdup(&out->arena, jobs[i]->db) : NULL,
            .has_parked = status.parked_final > 0,
            .loaded = jobs[i]->loaded,
            .commits = status.commits};
        if (jobs[i]->instance != NULL && jobs[i]->plan != NULL && jobs[i]->db != NULL) {
            http_job_hold(&jobs[i]->http);
            out->jobs[i].held = jobs[i];
        }
        list_views(&out->jobs[i], jobs[i], &out->arena);
    }
    server_jobs_unlock(s);
}

void slow_stats_take(struct slow_stats *out, struct server *s, const struct slow_stats *before)
{
    *out = (struct slow_stats){0};
    list_jobs(out, s);
    for (struct job_sample *j = out->jobs; j < out->jobs + out->n_jobs; j++) {
        const struct job_sample *was = slow_stats_job(before, j->file, j->shard);

        j->saved = watch_state(j->file);
        j->outdated = j->saved != j->loaded && was != NULL && was->loaded == j->loaded &&
                      was->saved != was->loaded;
        if (j->db != NULL)
            read_outbox(j, &out->arena);
        if (j->held != NULL && j->has_parked)
            read_tracked_writes(j, &out->arena);
        if (j->views_db != NULL)
            read_view_errors(j, &out->arena);
        if (j->held != NULL)
            read_missing_input(j, was, &out->arena);
        if (j->held != NULL)
            find_held_wal(j, was, &out->arena);
        if (j->held != NULL)
            find_open_version(j, was, server_settings(s)->data_dir, &out->arena);
        hosted_job_release(j->held);
        j->held = NULL;
    }
}

const struct job_sample *slow_stats_job(const struct slow_stats *s, const char *file, int shard)
{
    for (size_t i = 0; i < s->n_jobs; i++)
        if (strcmp(s->jobs[i].file, file) == 0 && s->jobs[i].shard == shard)
            return &s->jobs[i];
    return NULL;
}

size_t slow_stats_past(const char *path, int64_t before_ms, struct past_slot **out)
{
    static const char sql[] =
        "SELECT back, sum(records), avg(micros) / 1000, count(*) OVER (PARTITION BY back / ?3)"
        " FROM (SELECT (?1 - wall) / ?2 AS back, wall, records, micros FROM _leat_commits"
        " ORDER BY id DESC LIMIT ?4) WHERE wall < ?1 GROUP BY back";
    struct db *db = open_file(path);
    size_t n = 0, cap = 0;
    struct db_stmt *s;

    *out = NULL;
    if (db == NULL)
        return 0;
    int rc = db_query_first(db, sql,
                            DB_ARGS(db_int(before_ms), db_int(TIMESERIES_EVERY_MS),
                                    db_int(TIMESERIES_PER_MINUTE), db_int(PAST_COMMITS_MAX)),
                            &s, NULL);
    for (; rc == 1; rc = db_next(s, NULL)) {
        struct past_slot slot = {db_column_int(s, 0), db_column_int(s, 1), db_column_double(s, 2),
                                 db_column_int(s, 3)};
        ARRAY_PUSH(*out, n, cap, slot);
    }
    db_stmt_free(s);
    db_close(db);
    return n;
}
