// SPDX-License-Identifier: Apache-2.0
//
// Hosts a partitioned job: each shard has its own slot in the server's list of jobs, with the same
// job file. The number of shards depends on the job's name, so the slot of shard 0 loads first, and
// the others are added once it has.
#include "runtime/server/server_internal.h"

#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/suggest.h"
#include "runtime/base/trace.h"
#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/jobs/job_shards.h"
#include "runtime/jobs/job_subjects.h"
#include "runtime/server/deploy/automatic.h"
#include "runtime/server/deploy/deployment_record.h"
#include "runtime/server/failover/failover.h"
#include "runtime/server/erasure/purge_task.h"

// Returns how many slots the job of slot `i` needs, which is 1 unless it is a loaded shard 0.
static int slots_needed(const struct server *s, size_t i)
{
    const struct hosted_job *j = s->jobs[i];

    return j->plan != NULL && j->shard == 0 && j->state != HOSTED_STOPPED ? j->plan->shard.count
                                                                          : 1;
}

static struct hosted_job *new_shard(const struct hosted_job *first, int shard)
{
    struct hosted_job *j = hosted_job_new(first->file);

    j->shard = shard;
    return j;
}

// Inserts a slot, under the jobs' lock. Indexes may change only before the jobs have started.
static void insert_slot(struct server *s, size_t at, struct hosted_job *j)
{
    s->jobs = heap_realloc(s->jobs, (s->n_jobs + 1) * sizeof *s->jobs);
    memmove(&s->jobs[at + 1], &s->jobs[at], (s->n_jobs++ - at) * sizeof *s->jobs);
    s->jobs[at] = j;
}

// --- at startup ---

// Refuses a misspelt name, with which the job would start without shards and stay that way.
static int check_setting(const struct server *s, const struct shard_setting *setting, struct err *e)
{
    struct suggestion near = {.name = setting->job};

    // The job may be one of `leat deploy`.
    if (!s->config.all_or_none &&
        (s->n_jobs == 0 || job_stored_shards(s->config.data_dir, setting->job) > 0))
        return 0;
    for (size_t i = 0; i < s->n_jobs; i++) {
        if (s->jobs[i]->plan == NULL || strcmp(s->jobs[i]->plan->job, setting->job) == 0)
            return 0; // a file that does not load may be that job
        suggest(&near, s->jobs[i]->plan->job);
    }
    return err_set(e, LEAT_EUSAGE, "shards are set for job \"%s\", which no job file declares%s",
                   setting->job, suggest_text(&near));
}

int server_load_shards(struct server *s, struct err *e)
{
    struct job_host host = server_host(s);

    for (size_t i = 0; i < s->config.script.n_shards; i++)
        if (check_setting(s, &s->config.script.shards[i], e) != 0)
            return LEAT_EUSAGE;
    for (size_t i = 0; i < s->n_jobs; i++) {
        for (int shard = 1; shard < slots_needed(s, i); shard++) {
            struct hosted_job *j = new_shard(s->jobs[i], shard);
            struct err why = {0};
            int rc = job_subjects_load(j, &s->config.script, &host, &why);

            if (rc != 0 && failover_load_outline(s, j, &why))
                rc = 0;
            pthread_rwlock_wrlock(&s->lock);
            insert_slot(s, i + (size_t)shard, j);
            pthread_rwlock_unlock(&s->lock);
            if (rc == 0)
                rc = failover_check_job(s, i + (size_t)shard, j, &why);
            if (rc != 0 && s->config.all_or_none)
                return err_set(e, rc, "%s", why.text);
            if (rc != 0)
                hosted_job_failed(j, &why);
        }
    }
    struct deployed_job *job = NULL;
    for (size_t i = 0; i < s->n_jobs; i++)
        job = deployed_job_add(s, s->jobs[i]->shard > 0 ? job : NULL, i);
    job_roster_add_stored(s);
    return 0;
}

// --- reloading ---

int server_check_shards(const struct server *s, size_t i, const struct hosted_job *j, struct err *e)
{
    const struct hosted_job *old = s->jobs[i];

    if (old->instance != NULL && plan_is_sharded(old->plan) &&
        strcmp(old->plan->job, j->plan->job) != 0)
        return err_set(e, LEAT_ELOAD,
                       "%s: job %s has shards, so it cannot be renamed to %s while the server "
                       "runs: restart the server, with the shards set for the new name",
                       j->file, old->plan->job, j->plan->job);
    return job_shards_check_stored(s->config.data_dir, j->plan, e);
}

void server_complete_shards(struct deployed_job *job)
{
    struct server *s = job->server;

    for (int shard = job->n_shards; shard < slots_needed(s, job->shards[0].slot); shard++) {
        struct hosted_job *j = deployed_job_new_shard(job, shard);
        struct err e = {0};

        hosted_job_step(j, HOSTED_ON_ADDED, NULL);
        pthread_rwlock_wrlock(&s->lock);
        insert_slot(s, s->n_jobs, j);
        (void)deployed_job_add(s, job, s->n_jobs - 1);
        job_roster_renumber(s);
        pthread_rwlock_unlock(&s->lock);
        if (server_reload(s, job->shards[shard].slot, &e) != 0)
            trace_job(TRACE_ERROR, hosted_job_name(s->jobs[job->shards[0].slot]),
                      "shard %d has not started: %s", shard, e.text);
    }
}

// Checks that a running or retired shard would accept the code for a version that it has.
static int check_in_place(const struct hosted_job *running, const struct script_options *options,
                          const struct job_host *host, struct err *e)
{
    if (running->plan == NULL)
        return 0;

    struct job_roles roles = {.of[JOB_RUNS] = running->plan->version};

    if (running->placeholder) // its plan may be an outline
        job_roles_read(host->data_dir, plan_instance(running->plan), &roles);
    else if (running->state != HOSTED_RUNNING)
        return 0;

    struct hosted_job *j = hosted_job_new_like(running);
    int rc = hosted_job_load(j, options, e);

    if (rc == 0 && strcmp(j->plan->job, running->plan->job) == 0)
        rc = j->plan->version == roles.of[JOB_RUNS] ? hosted_job_check(j, host, e)
                                                    : deploy_check_older(j->plan, host, e);
    server_discard(j);
    return rc;
}

static int record_reload(struct server *s, size_t i, const struct submission *how, struct err *e)
{
    const struct plan *p = server_newest_plan(s->jobs[i]);

    if (!how->is_remote && !how->is_stored && !p->is_automatic) {
        deployment_record_try(s, i, how);
        return 0;
    }
    (void)failpoint("deploy_applied");
    int rc = deployed_code_store(s->config.data_dir, plan_instance(p), p->version,
                                 p->is_automatic ? p->code : how->code, e);
    (void)failpoint("deploy_stored");
    rc = rc == 0 ? deployment_record_write(s, i, how, e) : rc;
    return rc == 0 ? automatic_accept(s, i, how, e) : rc;
}

int server_ask_shard(struct server *s, size_t i, const struct submission *how, struct err *e)
{
    struct script_options options = s->config.script;
    struct job_host host = server_host(s);

    ASSERT(!failover_hosts(s, i));
    if (purge_check_deployment(s, s->jobs[i], how->action != SUBMISSION_RETIRE, e) != 0)
        return LEAT_EINVAL;
    options.code = how->code;
    host.from_now = host.from_now || how->from_now;
    host.drop = host.drop || how->drop;
    if (how->action == SUBMISSION_CHECK)
        return check_in_place(s->jobs[i], &options, &host, e);
    if (how->action == SUBMISSION_RETIRE)
        return deployment_record_retire(s, i, e);
    int rc = server_reload_with(s, i, &options, &host, e);
    if (failover_hosts(s, i))
        return rc;
    return deployment_record_enforce(s, i, rc == 0 ? record_reload(s, i, how, e) : rc, e);
}

int server_reload(struct server *s, size_t i, struct err *e)
{
    struct buf code = BUF_EMPTY;
    int rc = deployment_record_override(deployed_job_of_slot(s, i), &code, &(struct err){0}, e);

    if (rc >= 0)
        rc = server_ask_shard(s, i, &(struct submission){.code = buf_bytes(&code), .is_stored = rc},
                              e);
    buf_deinit(&code);
    return rc;
}

void server_install_placeholder(struct server *s, size_t i, struct hosted_job *j)
{
    hosted_job_make_placeholder(j);
    if (http_check_job(s->http, &j->http, hosted_job_face(s->jobs[i]), &(struct err){0}) != 0)
        j->http.n_queries = 0; // a path belongs to another job in this process
    server_replace(s, i, j);
}

void server_end_shard(struct server *s, size_t i)
{
    struct hosted_job *old = s->jobs[i];

    if (old->placeholder)
        return;
    struct hosted_job *j = hosted_job_new_like(old);
    pthread_rwlock_wrlock(&s->lock);
    rebuild_free(old->rebuild);
    old->rebuild = NULL;
    hosted_job_end(old);
    hosted_job_adopt(j, old);
    server_install_placeholder(s, i, j);
    pthread_rwlock_unlock(&s->lock);
}

void server_note_shard(struct server *s, size_t i, const struct err *why)
{
    pthread_rwlock_wrlock(&s->lock);
    snprintf(s->jobs[i]->note, sizeof s->jobs[i]->note, "%s", why->text);
    if (s->jobs[i]->plan == NULL)
        hosted_job_step(s->jobs[i], HOSTED_ON_FAILED, why->text);
    pthread_rwlock_unlock(&s->lock);
}

void server_note_refusal(const struct deployed_job *job, const struct err *why)
{
    for (int i = 0; i < job->n_shards; i++)
        server_note_shard(job->server, job->shards[i].slot, why);
}

// Tests whether the job's file loads, and has automatic versions.
static bool file_is_automatic(const struct deployed_job *job)
{
    struct script_options options = job->server->config.script;
    struct plan *p = job->file != NULL ? preview_load(job->file, &options, &(struct err){0}) : NULL;
    bool is_automatic = p != NULL && p->is_automatic;

    plan_free(p);
    return is_automatic;
}

int server_roll_out(struct deployed_job *job, const struct submission *how, struct buf *json,
                    struct err *e)
{
    struct server *s = job->server;
    struct hosted_job *saved = deployed_job_new_shard(job, 0);
    struct submission same = *how;
    struct buf unused = BUF_EMPTY;
    // The file is read once, so that all shards get the same code.
    int rc = how->code.n == 0 && (job->n_shards > 1 || file_is_automatic(job))
                 ? hosted_job_load(saved, &s->config.script, e)
                 : 0;

    if (job->file == NULL && how->code.n == 0)
        rc = err_set(e, LEAT_EINVAL, "this server has no file for the job: use `leat deploy`");
    if (saved->plan != NULL) {
        same.code = saved->plan->code;
        same.decides = saved->plan->is_automatic;
    }
    if (rc == 0)
        rc = deployed_job_roll_out(job, &same, json != NULL ? json : &unused, e);
    else if (job->file != NULL)
        server_note_refusal(job, e);
    server_complete_shards(job);
    server_discard(saved);
    buf_deinit(&unused);
    return rc;
}

int server_reload_file(struct server *s, const char *file, struct err *e)
{
    struct deployed_job *job = job_roster_merge(deployed_job_of_file(s, file));
    struct buf code = BUF_EMPTY;
    struct err unloadable = {0};

    if (deployed_job_is_replicated(job)) {
        int rc = failover_reload_file(s, job->shards[0].slot, e);
        return rc != 0 ? rc : 1;
    }
    int rc = deployment_record_override(job, &code, &unloadable, e);
    struct submission how = {.code = buf_bytes(&code), .is_stored = rc == 1};
    if (rc == 1 && unloadable.code != 0) {
        *e = unloadable;
        rc = e->code;
        server_note_refusal(job, e);
    } else if (rc == 0 || (rc == 1 && !job->is_hidden)) {
        rc = server_roll_out(job, &how, NULL, e);
    }
    if (rc == 0 && how.is_stored && !deployed_job_is_replicated(job))
        deployment_record_explain(job, true);
    buf_deinit(&code);
    return rc != 0 ? rc : deployed_job_is_replicated(job);
}

// --- finding a shard, for any thread ---

// Of two files with one name, the one that has been started is meant.
struct hosted_job *server_shard(struct server *s, const char *name, int shard)
{
    struct hosted_job *j = NULL;

    pthread_rwlock_rdlock(&s->lock);
    for (size_t i = 0; i < s->n_jobs; i++)
        if (strcmp(hosted_job_name(s->jobs[i]), name) == 0 && s->jobs[i]->shard == shard &&
            (j == NULL || s->jobs[i]->routed))
            j = s->jobs[i];
    if (j != NULL)
        http_job_hold(&j->http);
    pthread_rwlock_unlock(&s->lock);
    return j;
}

struct hosted_job *server_job(struct server *s, const char *name)
{
    return server_shard(s, name, 0);
}

int server_count_shards(struct server *s, const char *name, bool with_retired)
{
    int count = 1;

    pthread_rwlock_rdlock(&s->lock);
    for (size_t i = 0; i < s->n_jobs - (with_retired ? 0 : s->n_hidden) && count == 1; i++)
        if (s->jobs[i]->plan != NULL && strcmp(s->jobs[i]->plan->job, name) == 0)
            count = s->jobs[i]->plan->shard.count;
    pthread_rwlock_unlock(&s->lock);
    return count;
}
