// SPDX-License-Identifier: Apache-2.0
//
// Makes the server's list of jobs follow the deployment records, where they differ from its files.
//
//   a job without a file here is added if   it is learned from
//   `leat deploy` has deployed it           the data directory, or another process's report
//   it has a revision in this cluster,      the same
//   and follows RULE_FILELESS_JOBS, or
//   already runs without a file, as any
//   job could in 0.3.0
//
// Such a job begins as a placeholder that has only a name. A retired job is a placeholder too. It
// keeps its slots and replicas, so its state is still replicated and backed up, but it has no
// routes, and server_jobs leaves it out.
#include <unistd.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/layout.h"
#include "runtime/datadir/marker_file.h"
#include "runtime/io/file.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/failover/process_announcement.h"
#include "runtime/server/monitor/job_loops.h"
#include "runtime/server/peers.h"
#include "runtime/server/server_hardening.h"

enum { FILELESS_JOBS_MAX = 256, REPORT_AGE_MS_MAX = 5000 };

static struct hosted_job *first_shard(const struct deployed_job *job)
{
    return job->server->jobs[job->shards[0].slot];
}

static bool is_cluster(const struct server *s)
{
    return s->backend->cluster != NULL;
}

struct deployed_job *job_roster_find(const struct server *s, const char *name)
{
    for (struct deployed_job *job = s->deployed; job != NULL; job = job->next) {
        if (first_shard(job)->plan != NULL && strcmp(first_shard(job)->plan->job, name) == 0) {
            return job;
        }
    }
    return NULL;
}

// --- the order of the slots ---

static size_t place_jobs(struct server *s, bool hidden, struct hosted_job **slots, size_t n)
{
    for (struct deployed_job *job = s->deployed; job != NULL; job = job->next) {
        for (int i = 0; i < job->n_shards && job->is_hidden == hidden; i++, n++) {
            struct deployed_shard *shard = &job->shards[i];

            slots[n] = s->jobs[shard->slot];
            shard->slot = n;
            if (shard->replica != NULL) {
                shard->replica->slot = n;
            }
        }
    }
    return n;
}

void job_roster_renumber(struct server *s)
{
    struct hosted_job **slots = heap_zalloc((s->n_jobs + 1) * sizeof *slots);
    size_t n_shown = place_jobs(s, false, slots, 0), n = place_jobs(s, true, slots, n_shown);

    ASSERT(n == s->n_jobs);
    memcpy(s->jobs, slots, n * sizeof *slots);
    s->n_hidden = n - n_shown;
    heap_free(slots);
}

static void update_routes(struct deployed_job *job)
{
    struct server *s = job->server;

    for (int i = 0; i < job->n_shards; i++) {
        struct hosted_job *j = s->jobs[job->shards[i].slot];

        if (job->is_hidden && j->routed) {
            http_replace_job(s->http, hosted_job_face(j), NULL);
            j->routed = false;
        } else if (!job->is_hidden) {
            server_add_routes(s, j);
        }
    }
}

static enum file_need find_file_need(const struct deployed_job *job)
{
    const struct plan *p = first_shard(job)->plan;

    if (job->shards[0].revision != 0 && (job->shards[0].is_remote || job->file == NULL)) {
        return FILE_NOT_NEEDED;
    }
    if (p == NULL || p->n_nodes == 0) { // the deployed code may have another edition
        return FILE_NEED_UNKNOWN;
    }
    if (plan_follows(p, RULE_FILELESS_JOBS)) {
        return FILE_NOT_NEEDED;
    }
    return job->shards[0].revision != 0 ? FILE_NEEDED : FILE_NEED_UNKNOWN;
}

// Stores the need for the next start, since a standby's directory has neither the job's edition nor
// its deployment record. After a failure, the next tick tries again.
static void update_file_need(struct deployed_job *job)
{
    enum file_need need = find_file_need(job);
    struct arena a = {0};

    if (need == FILE_NEED_UNKNOWN || need == job->file_need) {
        return;
    }
    const char *path = arena_printf(&a, PATH_JOB_NEEDS_FILE, job->server->config.data_dir,
                                    first_shard(job)->plan->job);
    bool is_needed = need == FILE_NEEDED;
    if ((marker_read_number(path) != 0) == is_needed ||
        marker_write(path, is_needed ? "1" : "0", &(struct err){0}) == 0) {
        job->file_need = need;
    }
    arena_deinit(&a);
}

void job_roster_tick(struct server *s)
{
    for (struct deployed_job *job = s->deployed; job != NULL; job = job->next) {
        bool is_retired = true, is_routed = false;
        bool is_empty = job->is_refused && job->file == NULL;

        for (int i = 0; i < job->n_shards; i++) {
            is_retired = is_retired &&
                         (job->shards[i].is_retired || (is_empty && job->shards[i].revision == 0));
            is_routed = is_routed || s->jobs[job->shards[i].slot]->routed;
        }
        if (is_retired != job->is_hidden || (is_retired && is_routed)) {
            pthread_rwlock_wrlock(&s->lock);
            job->is_hidden = is_retired;
            job_roster_renumber(s);
            update_routes(job);
            pthread_rwlock_unlock(&s->lock);
        }
        if (is_cluster(s) && job->shards[0].replica != NULL) {
            update_file_need(job);
        }
    }
    job_loops_warn(s);
}

// --- jobs without a file ---

static int check_room(const struct server *s, struct err *e)
{
    int n = 0;

    for (const struct deployed_job *job = s->deployed; job != NULL; job = job->next) {
        n += job->file == NULL;
    }
    return n < FILELESS_JOBS_MAX
               ? 0
               : err_set(e, LEAT_EINVAL, "a server has at most %d jobs without a file",
                         FILELESS_JOBS_MAX);
}

// Adds the job's slots, each with an outline. The job's edition is unknown, so the outline has the
// one that introduced jobs without a file.
static int add_slots(struct server *s, const char *name, struct deployed_job **out, struct err *e)
{
    char *label = heap_printf("deployed:%s", name);
    struct deployed_job *job = NULL;
    int rc = check_room(s, e);

    for (int shard = 0, n = 1; shard < n && rc == 0; shard++) {
        struct hosted_job *j = hosted_job_new(label);

        j->shard = shard;
        rc = job_outline_load(s, j, name, 1, edition_rules[RULE_FILELESS_JOBS].since, e);
        if (rc != 0) {
            server_discard(j);
            break;
        }
        n = j->plan->shard.count;
        pthread_rwlock_wrlock(&s->lock);
        s->jobs = heap_realloc(s->jobs, (s->n_jobs + 1) * sizeof *s->jobs);
        s->jobs[s->n_jobs++] = j;
        job = deployed_job_add(s, job, s->n_jobs - 1);
        job->file = NULL;
        job_roster_renumber(s);
        pthread_rwlock_unlock(&s->lock);
    }
    heap_free(label);
    *out = job;
    return rc;
}

int job_roster_add(struct server *s, const char *name, struct deployed_job **out, struct err *e)
{
    int rc = add_slots(s, name, out, e);

    for (int k = 0; rc == 0 && k < (*out)->n_shards; k++) {
        size_t i = (*out)->shards[k].slot;
        bool replicates = failover_wants(s, i, s->jobs[i]);

        rc = replicates ? failover_add(s, i, s->jobs[i], e) : 0;
        pthread_rwlock_wrlock(&s->lock);
        if (replicates) {
            server_add_routes(s, s->jobs[i]);
        } else { // it is hidden unless it starts
            hosted_job_make_placeholder(s->jobs[i]);
            (*out)->shards[k].is_retired = true;
        }
        pthread_rwlock_unlock(&s->lock);
    }
    return rc;
}

// Returns whether a job file that has not loaded may be the one that a cluster's job lacks. The
// node then hands over instead, since its operator has not meant it to run without the file.
static bool may_have_file(const struct server *s)
{
    for (const struct deployed_job *job = s->deployed; job != NULL; job = job->next) {
        if (is_cluster(s) && !job->is_merged && first_shard(job)->plan == NULL) {
            return true;
        }
    }
    return false;
}

static bool runs_without_file(const struct server *s, const char *name, const char *instance,
                              struct arena *a)
{
    const char *data_dir = s->config.data_dir;
    struct job_roles roles;

    job_roles_read(data_dir, instance, &roles);
    if (!replication_options_include(&s->config.replication, name)) {
        return roles.overrides != 0 && roles.retired == 0;
    }
    // A standby's directory has no record. Only a job file leaves the file `submitted`.
    if (roles.overrides != 0 || seen_revision_load(data_dir, instance) == 0) {
        return roles.overrides != 0;
    }
    return is_cluster(s)
               ? marker_read_number(arena_printf(a, PATH_JOB_NEEDS_FILE, data_dir, name)) == 0
               : access(arena_printf(a, PATH_JOB_SUBMITTED, data_dir, instance), F_OK) != 0;
}

// Names the jobs that have run here, and have lost their directory. The code that `leat deploy` has
// sent was in it, as was a retirement, so such a job runs its file, or not at all.
static void warn_of_lost_jobs(struct server *s, struct arena *a)
{
    const char *data_dir = s->config.data_dir, **name;

    if (is_cluster(s) ||
        io_file_list(arena_printf(a, PATH_EDITIONS, data_dir), a, &name, &(struct err){0}) != 0) {
        return;
    }
    for (; *name != NULL; name++) {
        if (access(arena_printf(a, PATH_JOB, data_dir, *name), F_OK) == 0) {
            continue;
        }
        if (job_roster_find(s, *name) == NULL) {
            warn_job(CODE("job-files-missing"), *name,
                     "the job has run here, but " PATH_JOB
                     " is gone, so it does not run: restore it, or deploy its last code again. If "
                     "it was removed on purpose, also delete its files in editions/ and "
                     "published/. If the topics are an older copy, restore it before they get new "
                     "records, which it would skip",
                     data_dir, *name);
        } else if (!replication_options_include(&s->config.replication, *name)) {
            warn_job(CODE("database-recomputed"), *name,
                     "the job has run here, but " PATH_JOB
                     " is gone, so it starts with its file. If `leat deploy` had sent other code, "
                     "deploy that again. If the job was retired, it now processes its input again: "
                     "repeat `leat retire`",
                     data_dir, *name);
        }
    }
}

void job_roster_add_stored(struct server *s)
{
    struct arena arena = {0};

    if (s->config.all_or_none || may_have_file(s)) {
        return;
    }
    for (const char **at = job_instances(s->config.data_dir, &arena); *at != NULL; at++) {
        const char *name = arena_printf(&arena, "%.*s", (int)strcspn(*at, "/"), *at);
        struct deployed_job *job;
        struct err e = {0};

        if (job_roster_find(s, name) == NULL && runs_without_file(s, name, *at, &arena) &&
            add_slots(s, name, &job, &e) != 0) {
            trace_job(TRACE_ERROR, name, "the job is not running: %s", e.text);
        }
    }
    warn_of_lost_jobs(s, &arena);
    arena_deinit(&arena);
}

bool job_roster_start_overridden(struct server *s, size_t i)
{
    struct deployed_job *job = deployed_job_of_slot(s, i);
    struct hosted_job *j = s->jobs[i];
    struct job_roles roles;
    struct err e = {0};

    job_roles_read(s->config.data_dir, plan_instance(j->plan), &roles);
    bool has_changed =
        job->file != NULL && deployment_record_prefers_file(s, plan_instance(j->plan), j->plan);
    if (has_changed && (roles.retired == 0 || deploy_check_retired(s, j, &e) == 0)) {
        return false;
    }
    hosted_job_make_placeholder(j);
    job->shards[j->shard].is_retired = roles.retired != 0;
    if (has_changed) {
        trace_job(TRACE_ERROR, plan_instance(j->plan), "not reloaded: %s", e.text);
    } else if (job->file != NULL && j->shard == 0 && roles.retired != 0) {
        trace_job(TRACE_INFO, j->plan->job, "is retired; `leat reload %s` starts it again",
                  j->plan->job);
    }
    if (roles.retired != 0) {
        hosted_job_step(j, HOSTED_ON_NOT_OWNED, JOB_IS_RETIRED);
    } else if (server_reload(s, i, &e) != 0 && s->jobs[i]->placeholder) {
        hosted_job_step(s->jobs[i], HOSTED_ON_FAILED, e.text);
        trace_job(TRACE_ERROR, hosted_job_instance(s->jobs[i]), "the job is not running: %s",
                  e.text);
    } else {
        if (s->jobs[i]->shard == 0) {
            deployment_record_explain(job, false);
        }
        server_audit_job(s, i, "StartJob");
    }
    return true;
}

struct deployed_job *job_roster_merge(struct deployed_job *job)
{
    struct server *s = job->server;
    struct plan *outline =
        first_shard(job)->plan == NULL ? job_outline_of_file(s, job->file) : NULL;
    struct deployed_job *other = outline != NULL ? job_roster_find(s, outline->job) : NULL;

    plan_free(outline);
    if (other == NULL || (other->file != NULL && !other->is_hidden) || job->n_shards > 1) {
        return job;
    }
    other->file = job->file;
    job->is_merged = true;
    job->shards[0].is_retired = true;
    return other;
}

// --- other processes ---

void job_roster_report(const struct server *s, struct buf *json)
{
    json_put_open(json, "deployed", '[');
    for (const struct deployed_job *job = s->deployed; job != NULL; job = job->next) {
        const struct replicated_shard *first = job->shards[0].replica;

        if (first != NULL && job->shards[0].revision != 0 &&
            (job->shards[0].is_remote || job->file_need == FILE_NOT_NEEDED)) {
            json_put_open(json, NULL, '{');
            json_put_text(json, "job", first->job);
            json_put_close(json, '}');
        }
    }
    json_put_close(json, ']');
}

// Appends the names in a report to the buffer `arg`, each with a NUL.
static void collect_names(void *arg, const struct peer_report *report)
{
    struct arena arena = {0};
    struct value root, names = VALUE_OF_MISSING;

    if (report->age_ms >= 0 && report->age_ms < REPORT_AGE_MS_MAX &&
        value_decode(FORMAT_JSON, report->status, &arena, &root, NULL) == 0) {
        names = json_get(&root, "deployed", &arena);
    }
    if (value_is_array(&names)) {
        struct value_iter it;
        struct value name;
        struct bytes unused;

        value_iter_init(&it, &names, &arena);
        while (value_iter_next(&it, &unused, &name, NULL) == 1) {
            buf_printf(arg, "%s", json_get_text(&name, "job", "", &arena));
            buf_append_byte(arg, 0);
        }
    }
    arena_deinit(&arena);
}

void job_roster_adopt(struct server *s)
{
    struct buf names = BUF_EMPTY;

    if (s->peers == NULL || s->config.all_or_none || may_have_file(s)) {
        return;
    }
    if (!is_cluster(s) && failover_first(s) == NULL) { // after a failure, the next call tries again
        (void)!backend_external_announce(s->backend, server_peer_address(s), &(struct err){0});
    }
    server_peers_visit(s, collect_names, &names);
    for (size_t at = 0; at < names.n; at += strlen((const char *)names.p + at) + 1) {
        const char *name = (const char *)names.p + at;
        struct deployed_job *job;

        if (job_roster_find(s, name) == NULL &&
            replication_options_include(&s->config.replication, name) &&
            job_roster_add(s, name, &job, &(struct err){0}) == 0) {
            trace_job(TRACE_INFO, name, "no file declares this job, so the deployed code is used");
        }
    }
    buf_deinit(&names);
}
