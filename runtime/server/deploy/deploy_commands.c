// SPDX-License-Identifier: Apache-2.0
//
// The commands that deploy code, for the threads of HTTP requests. They are the same for all jobs,
// and differ here only in who the owner is.
#include <poll.h>

#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "runtime/base/formats.h"
#include "runtime/base/trace.h"
#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/jobs/deploy/watch.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/schema_lookup_blocking.h"
#include "runtime/server/deploy/deploy_report.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/level_control.h"
#include "scripts/code_size.h"

enum { FIRST_OWNER_WAIT_MS = 30 * 1000, LEVEL_WAIT_MS = 12 * 1000, OWNER_POLL_MS = 50 };

struct local_reload {
    struct deployed_job *job;
    const struct submission *how;
    struct buf *json;
};

static int reload_on_main(struct server *s, void *arg, struct err *e)
{
    const struct local_reload *r = arg;

    if (deployed_job_is_replicated(r->job)) {
        return err_set(e, LEAT_EBUSY, "the job has only just been loaded: repeat the command");
    }
    int rc = deployment_record_check_params(s, r->job->shards[0].slot, r->how, e);
    if (rc == 0) {
        rc = server_roll_out(r->job, r->how, r->json, e);
    }
    if (rc == 0) {
        const struct hosted_job *j = s->jobs[r->job->shards[0].slot];

        // A rebuild logs its own progress, and may yet wait for an answer.
        if (r->how->action == SUBMISSION_RELOAD &&
            !(r->how->is_remote && rebuild_is_active(j->rebuild))) {
            trace_job(TRACE_INFO, j->plan->job, "%s", submission_outcome_word(r->how));
        }
        deploy_report_reloaded(j, r->json);
    }
    return rc;
}

static int refuse_numbered(const char *job, struct err *e)
{
    return err_set(e, LEAT_EINVAL,
                   "--accept and --recompute need a job of edition 5 without `version`: raise the "
                   "version of job %s to recompute it, and accept with `leat switch %s --accept`",
                   job, job);
}

static int check_file_options(struct server *s, const struct hosted_job *j,
                              const struct submission *how, struct err *e)
{
    if (how->action != SUBMISSION_RELOAD || (!how->accept && !how->recompute)) {
        return 0;
    }
    struct plan *p = preview_load(j->file, &s->config.script, &(struct err){0});
    int rc = p != NULL && !p->is_automatic ? refuse_numbered(p->job, e) : 0;
    plan_free(p);
    return rc;
}

static int reload_here(struct server *s, const struct hosted_job *j, const struct submission *how,
                       struct buf *json, struct err *e)
{
    struct local_reload r = {deployed_job_of_file(s, j->file), how, json};
    struct buf changes = BUF_EMPTY;

    // The changes are described first, since afterwards there are none.
    if (how->action == SUBMISSION_RELOAD && !how->decides) {
        deploy_report_changes(j, &s->config, how->code, &changes);
    }
    int rc = server_on_main(s, reload_on_main, &r, e);
    buf_printf(json, "%s%s", json->n > 0 && changes.n > 0 ? "," : "", buf_cstr(&changes));
    buf_deinit(&changes);
    return rc;
}

int submission_switch_to_edit(struct submission *how, struct err *e)
{
    how->action = SUBMISSION_RELOAD;
    how->accept = false; // it cannot be meant for a question that has not been asked yet
    return how->hold ? err_set(e, LEAT_EINVAL,
                               "the edited job file has no `version`, so it cannot be held: set "
                               "one, or run the command without --hold")
                     : 0;
}

// Tests whether the job's file has automatic versions and other code than the job, and has been
// saved or has had its build abandoned since the last deployment.
static bool has_undeployed_edit(struct server *s, const struct hosted_job *j)
{
    const struct deployed_job *job = deployed_job_of_file(s, j->file);
    const struct deployed_shard *shard = &job->shards[j->shard];
    uint64_t state = watch_state(j->file);
    struct plan *saved =
        job->file != NULL ? preview_load(job->file, &s->config.script, &(struct err){0}) : NULL;
    struct hosted_job **jobs;

    (void)server_jobs_lock(s, &jobs);
    const struct plan *newest = server_newest_plan(jobs[shard->slot]);
    bool has =
        saved != NULL && saved->is_automatic && newest != NULL &&
        script_code_digest(saved->code, false) != script_code_digest(newest->code, false) &&
        (jobs[shard->slot]->loaded != state || (shard->abandoned.n > 0 && !shard->is_remote));
    server_jobs_unlock(s);
    plan_free(saved);
    return has;
}

int server_deploy_file(struct server *s, const struct hosted_job *j, const struct submission *how,
                       struct buf *json, struct err *e)
{
    struct replicated_shard *replica = failover_find(s, hosted_job_name(j), j->shard);
    int rc = check_file_options(s, j, how, e);

    if (rc != 0) {
        return rc;
    }
    if (replica != NULL) {
        return submission_run_command(replica, j, how, json, e);
    }
    if (how->action == SUBMISSION_SWITCH && !has_undeployed_edit(s, j)) {
        return 0;
    }
    if (how->action == SUBMISSION_SWITCH) {
        struct submission reload = *how;

        rc = submission_switch_to_edit(&reload, e);
        rc = rc != 0 ? rc : reload_here(s, j, &reload, json, e);
    } else if (how->action == SUBMISSION_PREVIEW) {
        deploy_report_changes(j, &s->config, BYTES_NULL, json);
        rc = deploy_report_upgrades(j, json, e);
    } else {
        rc = reload_here(s, j, how, json, e);
    }
    return rc != 0 ? rc : 1;
}

bool server_job_has_file(struct server *s, const struct hosted_job *j)
{
    return deployed_job_of_file(s, j->file)->file != NULL;
}

bool server_file_has_question(struct server *s, const struct hosted_job *j)
{
    return deployed_job_of_file(s, j->file)->file_has_question;
}

void server_put_abandoned(struct server *s, const struct hosted_job *j, struct buf *json)
{
    struct bytes outcome = buf_bytes(&deployed_job_of_file(s, j->file)->shards[j->shard].abandoned);

    if (outcome.n > 0 && j->rebuild == NULL) {
        json_put_open(json, "abandoned", '{');
        buf_append_bytes(json, outcome);
        json_put_close(json, '}');
    }
}

// --- leat deploy, leat rollback and leat retire ---

struct job_search {
    const struct submission *how;
    struct deployed_job *job;
    bool is_new;
};

static int find_on_main(struct server *s, void *arg, struct err *e)
{
    struct job_search *f = arg;

    f->job = job_roster_find(s, f->how->job);
    f->is_new = f->job == NULL;
    if (f->is_new && (f->how->action == SUBMISSION_RETIRE || f->how->undoes)) {
        return err_set(e, LEAT_ENOTFOUND, "no job %s runs here", f->how->job);
    }
    return f->is_new ? job_roster_add(s, f->how->job, &f->job, e) : 0;
}

static int load_sent(const struct server *s, struct bytes code, struct plan **out, struct err *e)
{
    const struct script_options *own = &s->config.script;
    struct catalog_blocking blocking;
    struct script_options o = {.code = code,
                               .is_untrusted = true,
                               .editions = own->editions,
                               .permissions = own->permissions,
                               .shards = own->shards,
                               .n_shards = own->n_shards,
                               .language = &job_language,
                               .type_views = view_row_types_find,
                               .catalog = catalog_blocking_init(&blocking, own->catalog)};

    if (script_code_size(code) == 0 || bytes_is_null(script_code_file(code))) {
        return err_set(e, LEAT_EINVAL, "the request has no code as `leat deploy` sends it");
    }
    return script_load(out, &o, e) == 0 ? 0 : LEAT_ELOAD;
}

// Checks the code before a job is added for it, and sets `how->version`. `how->code` then points
// into `code`, which has the registry's schemas. The caller's permission is for the name in `how`.
static int check_code(struct server *s, struct submission *how, struct buf *code, struct err *e)
{
    struct plan *p = NULL;
    int rc = load_sent(s, how->code, &p, e);

    if (rc != 0) {
        return rc;
    }
    if (strcmp(p->job, how->job) != 0) {
        rc = err_set(e, LEAT_EINVAL, "the code declares job %s, and not %s", p->job, how->job);
    }
    buf_append_bytes(code, p->code);
    how->code = buf_bytes(code);
    how->version = p->is_automatic ? 0 : p->version;
    how->decides = p->is_automatic;
    if (rc == 0 && !p->is_automatic && (how->accept || how->recompute)) {
        rc = refuse_numbered(p->job, e);
    }
    plan_free(p);
    return rc == 0 && replication_options_include(&s->config.replication, how->job)
               ? code_vetting_run(s, how, e)
               : rc;
}

static void await_owners(struct server *s, const struct deployed_job *job, const char *name)
{
    int64_t deadline = clock_mono_ms(clock_system()) + FIRST_OWNER_WAIT_MS;

    for (int i = 0; i < job->n_shards; i++) {
        while (server_locate(s, name, i).place == JOB_PLACE_NOWHERE && !s->stopping &&
               clock_mono_ms(clock_system()) < deadline) {
            (void)poll(NULL, 0, OWNER_POLL_MS);
        }
    }
}

static int roll_out_code(struct server *s, const struct job_search *found, struct buf *json,
                         struct err *e)
{
    int rc;

    if (!deployed_job_is_replicated(found->job)) {
        struct hosted_job *j = server_job(s, found->how->job);

        rc = j != NULL ? reload_here(s, j, found->how, json, e)
                       : err_set(e, LEAT_EBUSY, "the job has just been renamed");
        hosted_job_release(j);
        return rc;
    }
    if (found->is_new) {
        await_owners(s, found->job, found->how->job);
    }
    pthread_mutex_lock(&s->failover->submit_lock);
    rc = deployed_job_roll_out(found->job, found->how, json, e);
    found->job->is_refused = rc != 0 && (found->is_new || found->job->is_refused);
    pthread_mutex_unlock(&s->failover->submit_lock);
    return rc;
}

static int begin_on_main(struct server *s, void *arg, struct err *e)
{
    (void)arg, (void)e;
    level_control_begin_deployment(s);
    return 0;
}

// Lets the first job of a new process raise the feature level, as one from a file does.
static void await_level(struct server *s)
{
    int64_t deadline = clock_mono_ms(clock_system()) + LEVEL_WAIT_MS;
    int rc = 0;

    while (rc == 0 && feature_level() < LEVEL_OF(DEPLOYMENT_RECORD) && !feature_level_is_held() &&
           failover_first(s) == NULL && clock_mono_ms(clock_system()) < deadline) {
        rc = server_on_main(s, begin_on_main, NULL, &(struct err){0});
    }
}

int server_deploy_code(struct server *s, const struct submission *how, struct buf *json,
                       struct err *e)
{
    struct submission checked = *how;
    struct job_search found = {.how = &checked};
    struct buf code = BUF_EMPTY;
    int rc = 0;

    if (how->action == SUBMISSION_RELOAD) {
        await_level(s);
    }
    if (feature_level() < LEVEL_OF(DEPLOYMENT_RECORD)) {
        return err_set(e, LEAT_EUNSUPPORTED,
                       "this command needs feature level %d, but level %d is in use: upgrade all "
                       "processes, and run `leat nodes raise`",
                       LEVEL_OF(DEPLOYMENT_RECORD), feature_level());
    }
    checked.is_remote = true;
    if (how->action == SUBMISSION_RETIRE || how->undoes) {
        checked.code = bytes_str(how->job);
        checked.decides = how->undoes;
    } else {
        rc = check_code(s, &checked, &code, e);
    }
    if (rc == 0) {
        rc = server_on_main(s, find_on_main, &found, e);
    }
    if (rc == 0) {
        rc = roll_out_code(s, &found, json, e);
    }
    if (rc == 0) {
        json_put_int(json, "revision", found.job->shards[0].revision);
    }
    buf_deinit(&code);
    return rc;
}
