// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/deployment_record.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/formats.h"
#include "runtime/base/trace.h"
#include "runtime/jobs/deploy_preview.h"
#include "runtime/server/failover/failover_internal.h"
#include "scripts/code_size.h"

enum { NO_FILE = 2 }; // no digest is even

static uint64_t file_digest(const struct deployed_job *job)
{
    if (job->file == NULL) {
        return NO_FILE;
    }
    if (deployed_job_is_replicated(job)) {
        return job->shards[0].replica->file_digest;
    }
    struct plan *p = preview_load(job->file, &job->server->config.script, &(struct err){0});
    uint64_t digest = p != NULL ? script_code_digest(p->code, false) : NO_FILE;
    plan_free(p);
    return digest;
}

// Returns whether the record has changed.
static bool update(struct job_roles *roles, const struct plan *p, bool retired, uint64_t overrides)
{
    uint64_t code = script_code_digest(p->code, false);
    bool has_new_origin = overrides != roles->overrides;

    roles->overrides = overrides;
    if (code == roles->code && retired == (roles->retired != 0)) {
        return has_new_origin;
    }
    roles->revision = roles->revision < INT32_MAX ? roles->revision + 1 : 1;
    roles->code = code;
    roles->retired = retired;
    if (retired || roles->accepted != script_code_digest(p->code, true)) {
        roles->accepted = 0;
    }
    return true;
}

void deployment_record_publish(struct deployed_job *job, int shard, const struct job_roles *roles)
{
    job->shards[shard].is_remote = roles->overrides != 0;
    job->shards[shard].is_retired = roles->retired != 0;
    job->shards[shard].revision = roles->revision;
}

int deployment_record_write(struct server *s, size_t i, const struct submission *how, struct err *e)
{
    struct deployed_job *job = deployed_job_of_slot(s, i);
    const struct hosted_job *j = s->jobs[i];
    const struct plan *p = server_newest_plan(j);
    bool retires = how != NULL && how->action == SUBMISSION_RETIRE;
    struct job_roles roles;
    int rc = 0;

    // The version that ran last may be unable to start, and is then only the base of a rebuild.
    bool resumes = job->shards[j->shard].is_retired && rebuild_is_active(j->rebuild);
    if ((j->db == NULL && !retires && !resumes) || feature_level() < LEVEL_OF(DEPLOYMENT_RECORD)) {
        return 0;
    }
    job_roles_read(s->config.data_dir, plan_instance(p), &roles);
    if (roles.of[JOB_RUNS] == 0) {
        return retires ? err_set(e, LEAT_EINVAL, "job %s has never started", p->job) : 0;
    }
    uint64_t overrides = how == NULL ? roles.overrides : how->is_remote ? file_digest(job) : 0;
    if (update(&roles, p, retires, overrides)) {
        rc = job_roles_write(s->config.data_dir, plan_instance(p), &roles, e);
    }
    if (rc == 0) {
        deployment_record_publish(job, j->shard, &roles);
    }
    return rc;
}

// Returns a parameter that `p` reads without a value, and for which `code` has one; or NULL.
static const char *lost_param(const struct plan *p, const struct script_asked *asked,
                              struct bytes code)
{
    for (int i = 0; i < asked->n; i++) {
        if (script_code_has_param(code, asked->names[i]) &&
            !script_code_has_param(p->code, asked->names[i])) {
            return asked->names[i];
        }
    }
    return NULL;
}

int deployment_record_check_params(struct server *s, size_t i, const struct submission *how,
                                   struct err *e)
{
    const struct hosted_job *j = s->jobs[i];
    struct script_options options = s->config.script;
    struct script_asked asked = {.n = 0};
    struct buf running = BUF_EMPTY, wanted = BUF_EMPTY;

    if (!how->is_remote || how->action == SUBMISSION_RETIRE) {
        return 0;
    }
    options.code = how->code;
    options.asked = &asked;
    struct hosted_job *sent = hosted_job_new_like(j);
    if (hosted_job_load(sent, &options, &(struct err){0}) != 0) {
        server_discard(sent);
        return 0; // the rollout reports it
    }
    const struct plan *p = sent->plan;
    (void)!running_code_load(s->config.data_dir, plan_instance(p), &running, &(struct err){0});
    (void)!deployed_code_load(s->config.data_dir, plan_instance(p), &wanted, &(struct err){0});
    const struct bytes codes[] = {buf_bytes(&running), buf_bytes(&wanted),
                                  j->plan != NULL ? server_newest_plan(j)->code : BYTES_NULL};
    const char *name = NULL;
    for (size_t k = 0; k < ARRAY_LEN(codes) && name == NULL; k++) {
        name = lost_param(p, &asked, codes[k]);
    }
    int rc = name == NULL ? 0
                          : err_set(e, LEAT_EINVAL,
                                    "job %s has a value for the parameter %s, which this "
                                    "deployment would replace by the default: give `leat deploy` "
                                    "--param %s=VALUE",
                                    p->job, name, name);
    buf_deinit(&running);
    buf_deinit(&wanted);
    server_discard(sent);
    return rc;
}

static void end_retired(struct server *s, size_t i)
{
    server_end_shard(s, i);
    pthread_rwlock_wrlock(&s->lock);
    hosted_job_step(s->jobs[i], HOSTED_ON_NOT_OWNED, JOB_IS_RETIRED);
    pthread_rwlock_unlock(&s->lock);
}

static bool is_retired(const struct server *s, size_t i)
{
    return deployed_job_of_slot(s, i)->shards[s->jobs[i]->shard].is_retired;
}

int deployment_record_enforce(struct server *s, size_t i, int rc, struct err *e)
{
    if (!is_retired(s, i) || s->jobs[i]->placeholder || s->jobs[i]->plan == NULL) {
        return rc;
    }
    end_retired(s, i);
    return rc != 0 ? rc
                   : err_set(e, LEAT_EIO,
                             "the deployment could not be recorded, so the job stays stopped: see "
                             "the server's log, and deploy it again");
}

int deployment_record_retire(struct server *s, size_t i, struct err *e)
{
    struct submission how = {.action = SUBMISSION_RETIRE, .is_remote = true};

    if (s->jobs[i]->plan == NULL) {
        return err_set(e, LEAT_EINVAL, "the job has not been loaded: %s", s->jobs[i]->why);
    }
    if (is_retired(s, i) && s->jobs[i]->placeholder) {
        return 0;
    }
    int rc = deployment_record_write(s, i, &how, e);
    if (rc == 0) {
        end_retired(s, i);
        trace_job(TRACE_INFO, hosted_job_instance(s->jobs[i]), "retired");
    }
    return rc;
}

int deployment_record_override(const struct deployed_job *job, struct buf *code, struct err *e)
{
    const char *data_dir = job->server->config.data_dir;
    const struct plan *p = job->server->jobs[job->shards[0].slot]->plan;
    struct job_roles roles = {0};

    if (p != NULL) {
        job_roles_read(data_dir, plan_instance(p), &roles);
    }
    if (job->file != NULL && (roles.overrides == 0 || roles.overrides != file_digest(job))) {
        return 0;
    }
    int rc = deployed_code_load(data_dir, plan_instance(p), code, e);
    if (rc == 0) {
        rc = running_code_load(data_dir, plan_instance(p), code, e);
    }
    return rc < 0 ? rc : 1;
}

void deployment_record_try(struct server *s, size_t i, const struct submission *how)
{
    struct err e = {0};

    if (deployment_record_write(s, i, how, &e) != 0) {
        warn_job(CODE("operation-failed"), hosted_job_instance(s->jobs[i]),
                 "cannot record the deployment: %s", e.text);
    }
}
