// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/deploy/deployment_record.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/formats.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/job_path.h"
#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/jobs/deploy/deployed_code.h"
#include "runtime/jobs/deploy/file_precedence.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/server/failover/failover_internal.h"
#include "scripts/code_size.h"
#include "scripts/job_file_digest.h"

static struct file_facts facts_of(struct bytes code)
{
    return (struct file_facts){.digest = script_code_digest(code, false),
                               .own = script_job_file_digest(code)};
}

// --- writing the record ---

// Notes that a command has overridden the job's file, or else the last one that was known.
static void note_command(const struct deployed_job *job, struct job_roles *roles)
{
    if (roles->overrides == 0) { // the last deployment was that of the file
        roles->overrides = roles->code != 0 ? roles->code : OVERRIDES_NO_FILE;
    }
    if (job->file == NULL) {
        return;
    }
    if (deployed_job_is_replicated(job)) {
        roles->overrides = job->shards[0].replica->file_digest;
        return;
    }
    struct plan *p = preview_load(job->file, &job->server->config.script, &(struct err){0});
    if (p != NULL) {
        struct file_facts file = facts_of(p->code);

        file_note_overridden(roles, &file);
    }
    plan_free(p);
}

static void note_file(const struct plan *p, struct job_roles *roles)
{
    if (file_may_be_overridden(roles) && roles->retired == 0 && p->shard.index == 0 &&
        roles->code != 0 && roles->code != script_code_digest(p->code, false)) {
        trace_job(TRACE_INFO, p->job, "%s replaces revision %d, which came from %s", p->file,
                  roles->revision, roles->overrides != 0 ? "`leat deploy`" : "a backup");
    }
    roles->overrides = 0;
    roles->restored = JOB_NOT_RESTORED;
    roles->file = script_job_file_digest(p->code);
}

// Notes where the code of the deployment `how` has come from.
static void note_origin(const struct deployed_job *job, const struct plan *p,
                        const struct submission *how, struct job_roles *roles)
{
    if (how->is_stored && !deployed_job_is_replicated(job)) { // it is the code of shard 0
        struct job_roles first;

        job_roles_read(job->server->config.data_dir,
                       plan_instance(job->server->jobs[job->shards[0].slot]->plan), &first);
        roles->overrides = first.overrides;
        roles->restored = first.restored;
        roles->file = first.file;
    } else if (!how->is_stored && how->is_remote) {
        note_command(job, roles);
    } else if (!how->is_stored) {
        note_file(p, roles);
    }
}

static void count_deployment(struct job_roles *roles, const struct plan *p, bool retired)
{
    uint64_t code = script_code_digest(p->code, false);

    if (code == roles->code && retired == (roles->retired != 0)) {
        return;
    }
    roles->revision = roles->revision < INT32_MAX ? roles->revision + 1 : 1;
    roles->code = code;
    roles->retired = retired;
    if (retired || roles->accepted != script_code_digest(p->code, true)) {
        roles->accepted = 0;
    }
}

static int write_if_changed(const char *data_dir, const char *instance,
                            const struct job_roles *before, const struct job_roles *roles,
                            struct err *e)
{
    bool has_changed = roles->revision != before->revision || roles->code != before->code ||
                       roles->overrides != before->overrides || roles->file != before->file ||
                       roles->restored != before->restored;

    return has_changed ? job_roles_write(data_dir, instance, roles, e) : 0;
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

    // The version that ran last may be unable to start, and is then only the base of a rebuild.
    bool resumes = job->shards[j->shard].is_retired && rebuild_is_active(j->rebuild);
    if ((j->db == NULL && !retires && !resumes) || feature_level() < LEVEL_OF(DEPLOYMENT_RECORD)) {
        return 0;
    }
    job_roles_read(s->config.data_dir, plan_instance(p), &roles);
    if (roles.of[JOB_RUNS] == 0) {
        return retires ? err_set(e, LEAT_EINVAL, "job %s has never started", p->job) : 0;
    }
    const struct job_roles before = roles;
    if (how != NULL) {
        note_origin(job, p, how, &roles);
    }
    if (deployed_job_is_replicated(job)) {
        roles.file = FILE_OF_REPLICATED_JOB;
    }
    count_deployment(&roles, p, retires);
    int rc = write_if_changed(s->config.data_dir, plan_instance(p), &before, &roles, e);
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

// --- stored code or the file ---

static int load_deployed(const char *data_dir, const char *instance, struct buf *code,
                         struct err *e)
{
    struct job_roles roles;
    int rc = deployed_code_load(data_dir, instance, code, e);

    job_roles_read(data_dir, instance, &roles);
    // The deployment of an unreplicated job's file leaves an earlier deployed.db as it is.
    bool is_outdated = rc > 0 && roles.overrides == 0 && roles.file != FILE_OF_REPLICATED_JOB &&
                       script_code_digest(buf_bytes(code), false) != roles.code;
    if (rc == 0 || is_outdated) {
        buf_clear(code);
        rc = running_code_load(data_dir, instance, code, e);
    }
    return rc < 0 ? rc : 0;
}

// Applies file_takes_precedence. A restored job without readable code is left to its file.
static bool prefers_file(const char *data_dir, const char *instance, const struct job_roles *roles,
                         struct file_facts *file)
{
    struct buf code = BUF_EMPTY;
    struct err ignored = {0};

    if (!file_may_be_overridden(roles)) {
        return true;
    }
    if (load_deployed(data_dir, instance, &code, &ignored) == 0) {
        file->deployed = script_code_digest(buf_bytes(&code), false);
    }
    buf_deinit(&code);
    int next = deployed_code_lowest_version(data_dir, instance, DEPLOY_IF_NEWEST, &ignored);
    file->next_version = next > 0 ? next : INT32_MAX;
    return (file->deployed == 0 && roles->overrides == 0) || file_takes_precedence(roles, file);
}

bool deployment_record_seed_prefers_file(const struct replicated_shard *shard,
                                         const struct job_roles *roles)
{
    struct file_facts file = facts_of(buf_bytes(&shard->file_code));

    file.version = shard->file_version;
    file.keeps_restored = true;
    return prefers_file(shard->server->config.data_dir, shard->instance, roles, &file);
}

bool deployment_record_prefers_file(const struct server *s, const char *instance,
                                    const struct plan *p)
{
    struct file_facts file = facts_of(p->code);
    struct job_roles roles;
    struct err e = {0};

    file.version = p->is_automatic ? 0 : p->version;
    file.keeps_restored = plan_follows(p, RULE_RESTORED_CODE);
    job_roles_read(s->config.data_dir, instance, &roles);
    if (prefers_file(s->config.data_dir, instance, &roles, &file)) {
        return true;
    }
    const struct job_roles before = roles;
    file_note_overridden(&roles, &file);
    if (write_if_changed(s->config.data_dir, instance, &before, &roles, &e) != 0) {
        warn_job(CODE("operation-failed"), instance, "cannot record the job file: %s", e.text);
    }
    return false;
}

int deployment_record_override(const struct deployed_job *job, struct buf *code,
                               struct err *unloadable, struct err *e)
{
    const struct server *s = job->server;
    const struct plan *p = s->jobs[job->shards[0].slot]->plan;
    struct job_roles roles = {0};
    struct plan *file = NULL;

    if (p != NULL) {
        job_roles_read(s->config.data_dir, plan_instance(p), &roles);
    }
    if (job->file != NULL && (p == NULL || file_may_be_overridden(&roles))) {
        struct err why = {0};

        file = preview_load(job->file, &s->config.script, &why);
        *unloadable = file == NULL ? why : (struct err){0};
    }
    const char *instance = p != NULL ? plan_instance(p) : file != NULL ? plan_instance(file) : NULL;
    bool overrides = file != NULL ? !deployment_record_prefers_file(s, instance, file)
                                  : job->file == NULL || file_may_be_overridden(&roles);
    int rc = overrides ? load_deployed(s->config.data_dir, instance, code, e) : 0;
    plan_free(file);
    return rc != 0 ? rc : overrides;
}

void deployment_record_explain(struct deployed_job *job, bool was_saved)
{
    struct server *s = job->server;
    const struct plan *p = server_newest_plan(s->jobs[job->shards[0].slot]);
    struct job_roles roles;
    struct err why = {0};

    job_roles_read(s->config.data_dir, plan_instance(p), &roles);
    if (job->file == NULL || !file_may_be_overridden(&roles) || roles.overrides == roles.code) {
        return;
    }
    if (roles.overrides != 0 && was_saved) {
        warn_job(CODE("not-reloaded"), p->job,
                 "runs the code from `leat deploy`, and not %s, whose own code has not changed: "
                 "`leat reload %s` deploys that file",
                 job->file, p->job);
        return;
    }
    if (roles.overrides != 0) {
        trace_job(TRACE_INFO, p->job, "runs the code from `leat deploy`%s, and not %s",
                  p->is_automatic ? " or `leat rollback`" : "", job->file);
        return;
    }
    (void)err_set(&why, LEAT_EINVAL,
                  "it runs the code from its backup, since %s differs and may be older: deploy "
                  "that file with `leat reload %s`, or replace it",
                  job->file, p->job);
    warn_job(CODE("not-reloaded"), p->job, "%s", why.text);
    server_note_shard(s, job->shards[0].slot, &why);
}

void deployment_record_try(struct server *s, size_t i, const struct submission *how)
{
    struct err e = {0};

    if (deployment_record_write(s, i, how, &e) != 0) {
        warn_job(CODE("operation-failed"), hosted_job_instance(s->jobs[i]),
                 "cannot record the deployment: %s", e.text);
    }
}
