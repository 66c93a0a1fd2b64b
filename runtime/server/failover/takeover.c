// SPDX-License-Identifier: Apache-2.0
//
// Opens and closes the job of a replicated shard. A takeover is a restart after a crash, in which
// stored code takes the place of the job file. It tries, until one starts:
//
//   1. this process's job file, if that has changed or has never been replicated, unless its
//      version is lower than the deployed one, this process has missed a deployment, or the file
//      may be older than the deployed code (jobs/deploy/file_precedence.h)
//   2. the deployed code of a version that is being built, or was rolled back
//   3. the code of the running version
//   4. the job file, if the directory stores no code, as that of a new job
#include "runtime/server/failover/failover_internal.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/trace.h"
#include "runtime/db/db_reader_admission.h"
#include "runtime/jobs/deploy/deployed_code.h"
#include "runtime/server/server_hardening.h"

static struct hosted_job *job_of(const struct replicated_shard *shard)
{
    return shard->server->jobs[shard->slot];
}

static void set_wanted(struct replicated_shard *shard, struct bytes code)
{
    struct buf copy = BUF_EMPTY; // `code` may be the old value

    buf_append_bytes(&copy, code);
    buf_deinit(&shard->wanted);
    shard->wanted = copy;
    shard->deployed_digest = script_code_digest(buf_bytes(&copy), false);
}

static int reload_from(struct replicated_shard *shard, const struct submission *how, struct err *e)
{
    struct server *s = shard->server;
    struct script_options options = s->config.script;
    struct job_host host = server_host(s);

    ASSERT(shard->gate != NULL && how->code.n > 0);
    options.code = how->code;
    host.from_now = how->from_now;
    host.drop = how->drop;
    return server_reload_with(s, shard->slot, &options, &host, e);
}

int takeover_apply(struct replicated_shard *shard, const struct submission *how, struct err *e)
{
    int rc = reload_from(shard, how, e);

    if (rc != 0) {
        return deployment_record_enforce(shard->server, shard->slot, rc, e);
    }
    const struct plan *p = server_newest_plan(job_of(shard));
    struct bytes code = p->is_automatic ? p->code : how->code; // it may have got its stamp only now
    (void)failpoint("deploy_applied");
    rc = deployed_code_store(shard->server->config.data_dir, shard->instance, p->version, code, e);
    (void)failpoint("deploy_stored");
    if (rc == 0) {
        set_wanted(shard, code);
        shard->is_unfit = false;
        err_clear(&shard->failure);
        rc = deployment_record_write(shard->server, shard->slot, how, e);
    }
    return deployment_record_enforce(shard->server, shard->slot, rc, e);
}

int failover_reload_deployed(struct server *s, size_t i, struct err *e)
{
    struct replicated_shard *shard = failover_shard_at(s, i);

    if (shard == NULL || !shard->here) {
        return err_set(e, LEAT_ECLOSED, "this process does not own job %s",
                       hosted_job_instance(s->jobs[i]));
    }
    if (job_of(shard)->placeholder) {
        takeover_open(shard);
        *e = shard->failure;
        return e->code;
    }
    return takeover_apply(
        shard, &(struct submission){.code = buf_bytes(&shard->wanted), .is_stored = true}, e);
}

// --- opening ---

static int open_from_file(struct replicated_shard *shard, enum deploy_condition condition,
                          struct err *e)
{
    const struct server_config *c = &shard->server->config;
    struct submission how = {.code = buf_bytes(&shard->file_code),
                             .version = shard->file_version,
                             .condition = condition,
                             .seen = shard->seed ? SUBMISSION_BLIND : shard->seen,
                             .from_now = c->from_now,
                             .drop = c->drop};

    if (shard->outlined) {
        *e = shard->missing;
        return e->code;
    }
    int rc = submission_check_condition(shard, &how, e);
    return rc < 0 ? rc : takeover_apply(shard, &how, e);
}

// Starts the job from stored code. Code of a version that was rolled back is refused by the reload,
// which then starts the running version instead.
static int open_from_stored(struct replicated_shard *shard, struct bytes code, struct err *e)
{
    int rc = reload_from(shard, &(struct submission){.code = code}, e);

    if (job_of(shard)->placeholder) {
        shard->is_unfit = rc == LEAT_ELOAD;
        return rc;
    }
    set_wanted(shard, code);
    return 0;
}

// Continues a rollback that was in progress. `before` holds the roles as the last owner left them.
static void resume_rollback(struct replicated_shard *shard, const struct job_roles *before)
{
    int builds = before->of[JOB_BUILDS];
    struct err e = {0};

    if (builds == 0 || builds != version_files_previous(before) ||
        rebuild_is_active(job_of(shard)->rebuild)) {
        return;
    }
    int rc = server_go_back(shard->server, shard->slot, &e);
    if (rc == 0 &&
        before->accepted == script_code_digest(server_newest_plan(job_of(shard))->code, true)) {
        rc = server_approve_rebuild(shard->server, shard->slot, false, true, false, &e);
    }
    if (rc != 0) {
        warn_job(CODE("switch-waits"), shard->instance,
                 "the rollback to version %d cannot continue: %s", builds, e.text);
    }
}

// Returns LEAT_ENOTFOUND if the directory stores no code.
static int open_deployed(struct replicated_shard *shard, struct err *e)
{
    const char *data_dir = shard->server->config.data_dir;
    struct buf code = BUF_EMPTY;
    struct job_roles roles;
    int rc = deployed_code_load(data_dir, shard->instance, &code, e);
    bool uses_running = rc == 0;

    job_roles_read(data_dir, shard->instance, &roles);
    if (rc > 0) {
        int version = rc;

        rc = open_from_stored(shard, buf_bytes(&code), e);
        uses_running = rc != 0 && !hosted_job_passing(rc);
        if (uses_running) {
            trace_job(TRACE_ERROR, shard->instance, "version %d cannot be built here: %s", version,
                      e->text);
        }
    }
    if (uses_running) {
        buf_clear(&code);
        rc = running_code_load(data_dir, shard->instance, &code, e);
        rc = rc == 0 ? open_from_stored(shard, buf_bytes(&code), e) : rc;
    }
    if (rc == 0) {
        resume_rollback(shard, &roles);
    }
    buf_deinit(&code);
    return rc;
}

void takeover_open(struct replicated_shard *shard)
{
    struct job_roles roles;

    job_roles_read(shard->server->config.data_dir, shard->instance, &roles);
    deployment_record_publish(shard->deployed, shard->shard.index, &roles);
    if (shard->server->leader_catalog != NULL) { // the registry has only just been loaded
        submission_load_outlined(shard);
    }
    submission_settle_as_owner(shard);
    bool has_changed = shard->pending && submission_file_has_changed(shard);
    // An edit with automatic versions needs a decision of all shards, so it waits for a rollout.
    bool needs_rollout = shard->file_version == 0 && shard->shard.count > 1 && !shard->seed;
    bool prefers_file =
        !shard->outlined && !needs_rollout &&
        (has_changed || (shard->seed && deployment_record_seed_prefers_file(shard, &roles)) ||
         fail_switch("takeover_runs_file"));
    struct err refused = {0};
    struct err e = {0};
    int rc = prefers_file ? open_from_file(shard, DEPLOY_UNLESS_LOWER, &refused) : LEAT_ENOTFOUND;
    bool opened_file = rc == 0; // a success may leave the text of a harmless error

    if (rc != 0 && hosted_job_passing(rc) && job_of(shard)->placeholder) {
        e = refused;
    } else if (rc != 0 && roles.retired != 0) {
        shard->deployed_digest = roles.code;
        shard->seed = false;
        err_clear(&shard->failure);
        return;
    } else if (rc != 0) {
        rc = open_deployed(shard, &e);
        if (rc == LEAT_ENOTFOUND && job_of(shard)->placeholder) {
            rc = open_from_file(shard, DEPLOY_ALWAYS, &e);
        }
    }
    if (rc != 0) {
        if (strcmp(e.text, shard->failure.text) != 0) {
            bool is_early = roles.of[JOB_RUNS] == 0 && rc == LEAT_EBUSY; // its first start waits

            trace_job(is_early ? TRACE_INFO : TRACE_ERROR, shard->instance,
                      "the job is not running: %s", e.text);
        }
        shard->failure = e;
        shard->failure.code = rc;
        failover_set_note(shard, "");
        return;
    }
    err_clear(&shard->failure);
    shard->seed = false;
    shard->is_unfit = false;
    deployment_record_try(shard->server, shard->slot, NULL);
    if (opened_file && has_changed) {
        submission_warn_if_blind(shard, roles.revision == 0 && roles.of[JOB_RUNS] != 0);
    }
    if (refused.code != 0 && !opened_file) {
        trace_job(TRACE_ERROR, shard->instance, "not reloaded: %s", refused.text);
        failover_set_note(shard, refused.text);
        shard->has_file_note = true;
    }
    server_audit_job(shard->server, shard->slot, "StartJob");
}

// --- placeholders ---

void takeover_close(struct replicated_shard *shard)
{
    server_end_shard(shard->server, shard->slot);
    reader_admission_set(shard->readers, false);
    err_clear(&shard->failure);
    buf_deinit(&shard->wanted);
}

int takeover_mirror(struct replicated_shard *shard, struct bytes code, struct err *e)
{
    struct server *s = shard->server;
    struct script_options options = s->config.script;
    struct hosted_job *old = job_of(shard);

    if (shard->gate != NULL || bytes_eq(old->plan->code, code)) {
        return 0;
    }
    struct hosted_job *j = hosted_job_new_like(old);
    options.code = code;
    int rc = hosted_job_load(j, &options, e);
    if (rc == 0) {
        rc = failover_check_job(s, shard->slot, j, e);
    }
    if (rc != 0) {
        server_discard(j);
        return rc;
    }
    char why[sizeof old->why];
    pthread_rwlock_wrlock(&s->lock);
    memcpy(j->note, old->note, sizeof j->note);
    memcpy(why, old->why, sizeof why);
    server_install_placeholder(s, shard->slot, j); // may free `old`
    memcpy(j->why, why, sizeof j->why);
    pthread_rwlock_unlock(&s->lock);
    return 0;
}
