// SPDX-License-Identifier: Apache-2.0
//
// Job deployment: decides which version of a job the server runs. The job's directory records which
// version runs, and the job file says which version is wanted:
//
//   the job file declares   the server runs
//   the running version     the job file
//   a rolled-back version   the running version, from the code stored in its database
//   an older version,       the same, if that version's database does not fit the code
//   with other code
//   any other version       the stored code, and builds the new version beside it (see
//                           job_versions.h for the cases in which it starts at once)
//
// A job with automatic versions gets its number first (deploy/automatic.h).
//
// A job database from an earlier leat release does not store the job's code. Such a job version
// cannot run, and only serves queries during the rebuild.
#include <poll.h>
#include <stdio.h>

#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/jobs/deploy/job_versions.h"
#include "runtime/jobs/erasure/purge_run.h"
#include "runtime/server/deploy/automatic.h"
#include "runtime/server/deploy/deployment_record.h"
#include "runtime/server/failover/failover.h"
#include "runtime/server/erasure/purge_task.h"
#include "runtime/server/server_internal.h"
#include "runtime/server/deploy/shard_votes.h"
#include "runtime/jobs/deploy/watch.h"
#include "projections/jobfile.h"
#include "projections/deploy/missing_state.h"
#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/failpoint.h"
#include "runtime/broker/storage/retention_holds.h"
#include "runtime/plan/editions/editions.h"

enum { HURRY_MS = 2, HURRIES_PER_TICK = 250, PRUNE_MS = 60 * 1000 };

// Whether a loaded job version starts at once, or is built while an older version runs.
struct start_decision {
    int beside;          // the older version that keeps running; 0: there is none
    struct err declined; // set if this version must not be built, as after its rollback
};

int deploy_check_older(const struct plan *p, const struct job_host *host, struct err *e)
{
    struct job_roles roles;

    job_roles_read(host->data_dir, plan_instance(p), &roles);
    if (p->version >= roles.of[JOB_RUNS] || p->version == roles.draft)
        return 0;
    char *path = job_version_path(host->data_dir, plan_instance(p), p->version);
    struct jobfile_options o = {.path = path, .from_now = host->from_now, .drop = host->drop};
    int rc = jobfile_may_open(p, &o, &(struct err){0});
    heap_free(path);
    if (rc != LEAT_EINVAL) // the rebuild reports other failures
        return 0;
    int64_t highest = max_i64(roles.of[JOB_RUNS], max_i64(roles.of[JOB_BUILDS], roles.declined));
    for (int i = 0; i < roles.n_kept; i++)
        highest = max_i64(highest, roles.kept[i].version);
    return err_set(e, LEAT_EINVAL,
                   "version %d has run with other code, and version %d has replaced it: set "
                   "version = %lld to deploy this code",
                   p->version, roles.of[JOB_RUNS], (long long)highest + 1);
}

void server_set_switch_order(struct server *s, enum switch_order order)
{
    s->switch_order = order;
}

static bool replaces_at_once(const struct plan *p, const struct job_versions *v)
{
    enum version_start start = job_versions_decide(p, v, NULL);

    return v->runs != 0 && v->runs != p->version && !v->lost && start != VERSION_BESIDE &&
           start != VERSION_REFUSED;
}

// Tests whether --hold applies to the version, but it would replace the running one at once.
static bool escapes_hold(const struct server *s, const struct plan *p, const struct job_versions *v,
                         const struct job_roles *roles)
{
    if (!replaces_at_once(p, v) || !plan_follows(p, RULE_CHANGE_CHECKS))
        return false;
    return s->switch_order == SWITCH_AS_STORED ? roles->held == p->version
                                               : s->switch_order == SWITCH_HOLD;
}

// Tests whether the version would at once replace one whose database has an unfinished purge.
static bool escapes_purge(const char *data_dir, const struct plan *p, const struct job_versions *v)
{
    if (!replaces_at_once(p, v))
        return false;
    char *path = job_version_path(data_dir, plan_instance(p), v->runs);
    bool is_stored = purge_is_stored(path);
    heap_free(path);
    return is_stored;
}

// Tests whether another version has taken over since the plan got its automatic number.
static bool is_overtaken(const struct plan *p, const struct job_versions *v)
{
    if (!p->is_automatic || v->runs == 0 || v->runs == p->version || v->lost)
        return false;
    return p->method == METHOD_IN_PLACE || p->method == METHOD_FROM_NOW ||
           (p->method != METHOD_BACK && p->version < v->runs);
}

static int decide_start(const struct server *s, const struct hosted_job *j,
                        const struct job_host *host, struct start_decision *out, struct err *e)
{
    const struct plan *p = j->plan;
    struct job_versions v;
    struct job_roles roles;
    int rc = job_versions_look(host->data_dir, p, &v, e);

    *out = (struct start_decision){0};
    job_roles_read(host->data_dir, plan_instance(p), &roles);
    if (rc == 0 && is_overtaken(p, &v))
        return err_set(e, LEAT_EBUSY,
                       "job %s has switched to other code meanwhile: deploy it again", p->job);
    if (rc == 0 && roles.declined == p->version && v.runs != p->version && !v.lost)
        (void)err_set(&out->declined, LEAT_EINVAL,
                      "version %d was rolled back, and version %d is running: set another version, "
                      "or roll forward with `leat switch %s`",
                      p->version, v.runs, p->job);
    else if (rc == 0 && escapes_hold(s, p, &v, &roles))
        (void)err_set(&out->declined, LEAT_EINVAL,
                      "version %d cannot be held, and has not started: it does not run in shadow "
                      "mode, so it would replace version %d at once and publish all its outputs. "
                      "To start it, run `leat switch %s` without --hold",
                      p->version, v.runs, p->job);
    else if (rc == 0 && escapes_purge(host->data_dir, p, &v))
        (void)err_set(&out->declined, LEAT_EINVAL,
                      "version %d has not started, because version %d was being purged: when "
                      "the purge has ended, repeat `leat deploy`, or for the server's file run "
                      "`leat reload %s`",
                      p->version, v.runs, p->job);
    else if (rc != 0 || job_versions_decide(p, &v, NULL) != VERSION_BESIDE)
        return rc;
    else
        out->declined.code = deploy_check_older(p, host, &out->declined);
    out->beside = v.runs;
    return 0;
}

// Explains a declined version to the operator of a retired job, which `leat switch` cannot help.
static int refuse_retired(const struct plan *p, const struct job_host *host, int runs,
                          struct err *e)
{
    int rc = deploy_check_older(p, host, e);

    return rc != 0 ? rc
                   : err_set(e, LEAT_EINVAL,
                             "version %d was rolled back, and the job stays retired: deploy a new "
                             "version, or first version %d, which ran last",
                             p->version, runs);
}

int deploy_check_retired(struct server *s, const struct hosted_job *j, struct err *e)
{
    struct job_host host = server_host(s);
    struct start_decision p;
    int rc = decide_start(s, j, &host, &p, e);

    return rc == 0 && p.declined.code != 0 ? refuse_retired(j->plan, &host, p.beside, e) : 0;
}

// Creates, but does not start, the older `version` of the job, which runs while `j` is being built.
static struct hosted_job *predecessor(struct server *s, const struct hosted_job *j, int version)
{
    struct hosted_job *old = hosted_job_new_like(j);
    struct err e = {0};

    if (hosted_job_recall(old, j, s->config.data_dir, version, &s->config.script, &e) == 0)
        return old;
    warn_job(CODE("job-stopped"), plan_instance(j->plan),
             "version %d cannot run, and only serves queries: %s", version, e.text);
    server_discard(old);
    old = hosted_job_new_like(j);
    hosted_job_adopt(old, j);
    hosted_job_serve_queries_only(old, s->config.data_dir, version);
    return old;
}

// Tests whether `p` catches up in its own database. Code with `version` has no stamp that says so
// when it returns after automatic versions.
static bool goes_back(const struct plan *p, const struct plan *running, const char *data_dir)
{
    struct job_roles roles;
    bool is_kept = false;

    if (p->is_automatic || running == NULL || !running->is_automatic)
        return p->method == METHOD_BACK;
    job_roles_read(data_dir, plan_instance(p), &roles);
    for (int i = 0; i < roles.n_kept; i++)
        is_kept = is_kept || roles.kept[i].version == p->version;
    return is_kept && p->version < running->version &&
           rebuild_check_rollback(running, p->version, &(struct err){0}) == 0;
}

static bool pauses_for(const struct server *s, const struct hosted_job *j, int version)
{
    struct rebuild_pause pause;

    rebuild_pause_of_version(&pause, s->config.data_dir, j->plan, version);
    return pause.is_needed;
}

// Ends a build that a declined job file has interrupted, or `old` would keep its input for it.
static void release_input(const struct server *s, const struct hosted_job *old)
{
    const char *instance = plan_instance(old->plan);
    struct err e = {0};

    if (rebuild_consumes_input(old->plan) &&
        version_files_drop_build(s->config.data_dir, instance, &e) != 0)
        warn_job(CODE("operation-failed"), instance, "cannot delete an unfinished build: %s",
                 e.text);
}

int deploy_open(struct server *s, size_t i, struct err *e)
{
    struct job_host host = server_host(s);
    struct hosted_job *j = s->jobs[i];
    struct start_decision p;
    int rc = decide_start(s, j, &host, &p, e);

    if (rc != 0 || p.beside == 0)
        return rc != 0 ? rc : version_files_end_build(host.data_dir, plan_instance(j->plan), 0, e);
    struct hosted_job *old = predecessor(s, j, p.beside);
    snprintf(old->note, sizeof old->note, "%s", p.declined.text);
    if (p.declined.code == 0) {
        old->rests = pauses_for(s, j, p.beside);
        old->rebuild =
            rebuild_new(j, p.beside, goes_back(j->plan, old->plan, host.data_dir), &host);
    }
    pthread_rwlock_wrlock(&s->lock);
    s->jobs[i] = old;
    pthread_rwlock_unlock(&s->lock);
    if (p.declined.code != 0) {
        warn_job(CODE("switch-waits"), plan_instance(j->plan), "%s", p.declined.text);
        release_input(s, old);
        server_discard(j);
    }
    return 0;
}

// Stops the server's i-th job and replaces it by `j`, even if `j` then fails to start.
static void install(struct server *s, size_t i, struct hosted_job *j)
{
    struct job_host host = server_host(s);

    pthread_rwlock_wrlock(&s->lock);
    if (s->jobs[i]->rebuild != NULL)
        rebuild_suspend(s->jobs[i]->rebuild);
    hosted_job_end(s->jobs[i]);
    (void)failpoint("switch_ended");
    (void)deployed_shard_start_or_fail(j, &host);
    (void)failpoint("switch_started");
    server_replace(s, i, j);
    pthread_rwlock_unlock(&s->lock);
}

// Replaces the i-th job's rebuild by `r`, which may be NULL.
static void set_rebuild(struct server *s, size_t i, struct rebuild *r)
{
    struct hosted_job *j = s->jobs[i];
    struct rebuild *was = j->rebuild;

    pthread_rwlock_wrlock(&s->lock);
    j->rebuild = r;
    j->note[0] = 0;
    if (r != NULL)
        j->loaded = rebuild_wanted(r)->loaded;
    pthread_rwlock_unlock(&s->lock);
    rebuild_free(was);
}

static bool is_running(struct hosted_job *j, const char *name, int version)
{
    struct job_status status;

    hosted_job_read(j, &status);
    return j->state == HOSTED_RUNNING && status.state != JOB_STOPPED &&
           j->plan->version == version && strcmp(j->plan->job, name) == 0;
}

// Tests whether `p` is an automatic version that is being built already.
static bool continues_build(const struct rebuild *r, const struct plan *p)
{
    const struct plan *wanted = rebuild_is_active(r) ? rebuild_wanted(r)->plan : NULL;

    return wanted != NULL && p->is_automatic && wanted->version == p->version &&
           !rebuild_has_stopped(r) &&
           script_code_digest(wanted->code, true) == script_code_digest(p->code, true);
}

int deploy_reload(struct server *s, size_t i, struct hosted_job *j, const struct job_host *host,
                  struct err *e)
{
    struct start_decision p;
    int rc = decide_start(s, j, host, &p, e);

    if (rc != 0 || p.beside == 0)
        return rc;
    if (p.declined.code != 0 && deployed_job_of_slot(s, i)->shards[j->shard].is_retired)
        return refuse_retired(j->plan, host, p.beside, e);
    if (!is_running(s->jobs[i], j->plan->job, p.beside)) {
        struct hosted_job *old = predecessor(s, j, p.beside);

        old->rests = p.declined.code == 0 && pauses_for(s, j, p.beside);
        rc = http_check_job(s->http, hosted_job_face(old), hosted_job_face(s->jobs[i]), e);
        if (rc != 0) {
            server_discard(old);
            return rc;
        }
        install(s, i, old);
    }
    if (p.declined.code != 0) {
        if (!rebuild_is_active(s->jobs[i]->rebuild))
            release_input(s, s->jobs[i]);
        *e = p.declined;
        return e->code;
    }
    if (continues_build(s->jobs[i]->rebuild, j->plan)) {
        pthread_rwlock_wrlock(&s->lock);
        s->jobs[i]->note[0] = 0;
        s->jobs[i]->loaded = j->loaded;
        pthread_rwlock_unlock(&s->lock);
        server_discard(j);
        return 1;
    }
    bool back = goes_back(j->plan, s->jobs[i]->plan, host->data_dir);
    set_rebuild(s, i, rebuild_new(j, p.beside, back, host));
    return 1;
}

const struct plan *server_newest_plan(const struct hosted_job *j)
{
    return rebuild_is_active(j->rebuild) ? rebuild_wanted(j->rebuild)->plan : j->plan;
}

void deploy_tick(struct server *s, size_t i)
{
    struct hosted_job *j = s->jobs[i];
    enum rebuild_do what;
    int hurries = 0;

    if (!rebuild_is_active(j->rebuild))
        return;
    if (purge_check_deployment(s, j, false, NULL) != 0) {
        rebuild_await_purge(j->rebuild, j);
        return;
    }
    if (automatic_abandon(s, i))
        return;
    rebuild_set_verdict(j->rebuild, shard_votes_verdict(s, i));
    while ((what = rebuild_tick(j->rebuild, j, s->http)) == REBUILD_DO_HURRY &&
           hurries++ < HURRIES_PER_TICK)
        (void)poll(NULL, 0, HURRY_MS);
    if (what == REBUILD_DO_SWITCH) {
        (void)failpoint("switch_stored");
        if (j->purging)
            warn_job(CODE("purge-stalled"), hosted_job_instance(j),
                     "the stalled purge ends unfinished with its version: run `leat purge` again");
        install(s, i, rebuild_successor(j->rebuild));
        s->prune_ms = clock_mono_ms(clock_system()) + HURRY_MS;
    } else if (what == REBUILD_DO_PAUSE) {
        pthread_rwlock_wrlock(&s->lock);
        hosted_job_end(j);
        hosted_job_step(j, HOSTED_ON_SUPERSEDED, NULL);
        pthread_rwlock_unlock(&s->lock);
    }
}

// Skips a job that has stopped or is rebuilding, since a rollback may need its old versions.
void deploy_name_jobs(struct server *s)
{
    struct holding_job *jobs = NULL;
    size_t n = 0, cap = 0;

    if (s->backend->broker == NULL)
        return;
    for (size_t i = 0; i < s->n_jobs - s->n_hidden; i++) {
        const struct plan *p = s->jobs[i]->plan;

        if (s->jobs[i]->shard > 0)
            continue;
        ARRAY_PUSH(jobs, n, cap, ((struct holding_job){.name = p != NULL ? p->job : NULL}));
        for (int k = 0; p != NULL && k < p->n_nodes; k++)
            if (missing_state_needs_start(&p->nodes[k]))
                ARRAY_PUSH(jobs, n, cap, ((struct holding_job){p->job, p->nodes[k].source.topic}));
    }
    broker_set_deployed_jobs(s->backend->broker, jobs, n);
    heap_free(jobs);
}

void deploy_prune(struct server *s)
{
    int64_t now = clock_mono_ms(clock_system());
    struct err e = {0};

    if (now < s->prune_ms && s->pruned_level == feature_level())
        return;
    s->prune_ms = now + PRUNE_MS;
    s->pruned_level = feature_level();
    job_links_repair(s->config.data_dir);
    for (size_t i = 0; i < s->n_jobs; i++) {
        struct hosted_job *j = s->jobs[i];

        if (j->plan != NULL && is_running(j, j->plan->job, j->plan->version) &&
            !rebuild_is_active(j->rebuild) &&
            version_files_prune(s->config.data_dir, j->plan, clock_wall_ms(clock_system()), &e) !=
                0)
            warn_job(CODE("operation-failed"), plan_instance(j->plan),
                     "cannot delete an old version: %s", e.text);
    }
}

// --- switch and rollback commands ---

// Tests whether the file loads, and names this version. 0 stands for automatic versions.
static bool names_version(struct server *s, const char *file, int version)
{
    struct hosted_job *saved = hosted_job_new(file);
    bool names = hosted_job_load(saved, &s->config.script, &(struct err){0}) == 0 &&
                 (saved->plan->is_automatic ? 0 : saved->plan->version) == version;

    server_discard(saved);
    return names;
}

int deploy_clear_declined(struct server *s, size_t i, struct err *e)
{
    const char *instance = plan_instance(s->jobs[i]->plan);
    struct job_roles roles;

    job_roles_read(s->config.data_dir, instance, &roles);
    roles.declined = 0;
    return roles.of[JOB_RUNS] != 0 ? job_roles_write(s->config.data_dir, instance, &roles, e) : 0;
}

// Checks the file of an automatic job, whose last deployment has come after that file was saved.
// Other code in it may be outdated, so it is refused rather than deployed. Returns 1 if the file
// names the version `declined`, to which a switch rolls forward.
static int check_overridden_file(struct server *s, size_t i, int declined, struct err *e)
{
    const struct deployed_job *job = deployed_job_of_slot(s, i);
    const struct hosted_job *j = s->jobs[i];

    // The switch is for the build, or another process has deployed its own file.
    if (rebuild_is_active(j->rebuild) || job->file == NULL ||
        (failover_hosts(s, i) && !job->shards[j->shard].is_remote))
        return 0;
    struct plan *p = preview_load(job->file, &s->config.script, e);
    int rc = p != NULL ? !p->is_automatic && p->version == declined : LEAT_ELOAD;
    // Shard 0 is asked first, and the others may have switched with it since.
    if (rc == 0 && j->shard == 0 &&
        script_code_digest(p->code, false) != script_code_digest(j->plan->code, false))
        rc = err_set(e, LEAT_EINVAL,
                     "nothing is being built, and the last deployment or rollback has overridden "
                     "%s: `leat reload %s` deploys that file",
                     job->file, j->plan->job);
    plan_free(p);
    return rc;
}

int server_go_forward(struct server *s, size_t i, struct err *e)
{
    struct hosted_job *j = s->jobs[i];
    struct job_roles roles;

    if (purge_check_deployment(s, j, false, e) != 0)
        return LEAT_EINVAL;
    if (j->plan == NULL)
        return server_reload(s, i, e);
    if (deployed_job_of_slot(s, i)->shards[j->shard].is_retired)
        return err_set(e, LEAT_EINVAL, JOB_IS_RETIRED);
    if (j->placeholder)
        return failover_reload_deployed(s, i, e);
    job_roles_read(s->config.data_dir, plan_instance(j->plan), &roles);
    bool replicated = failover_hosts(s, i); // the deployed code then stands for the job file
    bool saved = !replicated && j->loaded != watch_state(j->file);
    // Only a deployment begins an automatic build, and server_deploy_file has seen to an edit.
    if (server_newest_plan(j)->is_automatic && (!saved || names_version(s, j->file, 0))) {
        int rolls_forward = check_overridden_file(s, i, roles.declined, e);

        if (rolls_forward <= 0)
            return rolls_forward;
    }
    // An earlier rollback or refusal is no reason to restart the build of the wanted version.
    bool current = rebuild_is_active(j->rebuild) || (roles.declined == 0 && j->note[0] == 0);
    if (current && !saved && !rebuild_is_rollback(j->rebuild) && !rebuild_has_stopped(j->rebuild))
        return 0;
    if (saved && roles.of[JOB_RUNS] != 0 && names_version(s, j->file, roles.of[JOB_RUNS]))
        return err_set(e, LEAT_EINVAL,
                       "%s names version %d, which is already running: set a new version, or "
                       "change the job in place with `leat reload %s`",
                       j->file, roles.of[JOB_RUNS], j->plan->job);
    int rc = deploy_clear_declined(s, i, e);
    if (rc != 0)
        return rc;
    return replicated ? failover_reload_deployed(s, i, e) : server_reload(s, i, e);
}

int server_approve_rebuild(struct server *s, size_t i, bool waited, bool accept, bool hold,
                           struct err *e)
{
    struct rebuild *r = s->jobs[i]->rebuild;
    // If the command has started a new rebuild, `accept` was meant for the old one and is ignored.
    bool replaced = waited && !rebuild_is_stuck(r, NULL);

    if (!rebuild_is_active(r) || (accept && !hold && replaced))
        return 0;
    return rebuild_request_switch(r, accept, hold, e);
}

// Cancels a rebuild. The old version may have been paused, so `again`, a new instance, replaces it.
static int cancel_rebuild(struct server *s, size_t i, struct hosted_job *again, struct err *e)
{
    struct hosted_job *j = s->jobs[i];

    rebuild_suspend(j->rebuild);
    int rc = version_files_end_build(s->config.data_dir, plan_instance(j->plan),
                                     rebuild_wanted(j->rebuild)->plan->version, e);
    if (rc != 0)
        return rc;
    set_rebuild(s, i, NULL);
    install(s, i, again);
    return 0;
}

int server_go_back(struct server *s, size_t i, struct err *e)
{
    struct job_host host = server_host(s);
    struct hosted_job *j = s->jobs[i];
    struct job_roles roles;

    if (j->plan == NULL || j->placeholder)
        return err_set(e, LEAT_ESTOPPED, "the job is not running: %s", j->why);
    if (purge_check_deployment(s, j, false, e) != 0)
        return LEAT_EINVAL;
    if (rebuild_is_rollback(j->rebuild) && !rebuild_has_stopped(j->rebuild))
        return 0;
    job_roles_read(host.data_dir, plan_instance(j->plan), &roles);
    bool builds = rebuild_is_active(j->rebuild) && !rebuild_is_rollback(j->rebuild);
    int version = builds ? roles.of[JOB_RUNS] : version_files_previous(&roles);
    if (version == 0)
        return err_set(e, LEAT_ENOTFOUND,
                       "no version of job %s before version %d is kept (see rebuild.keep): save "
                       "the earlier code as a new version",
                       j->plan->job, j->plan->version);
    if (!builds && rebuild_check_rollback(j->plan, version, e) != 0)
        return LEAT_EUNSUPPORTED;
    struct hosted_job *earlier = hosted_job_new_like(j);
    int rc = hosted_job_recall(earlier, j, host.data_dir, version, &s->config.script, e);
    if (rc != 0)
        (void)err_wrap(e, rc, "restore the job file of version %d and reload the job", version);
    else if (builds)
        rc = cancel_rebuild(s, i, earlier, e);
    else if (failover_hosts(s, i)) // before the response, so that a takeover continues it
        rc = version_files_begin(host.data_dir, earlier->plan, roles.of[JOB_RUNS], e);
    if (rc == 0 && !builds)
        set_rebuild(s, i, rebuild_new(earlier, roles.of[JOB_RUNS], true, &host));
    if (rc != 0)
        server_discard(earlier);
    else
        deployment_record_try(s, i, NULL);
    return rc;
}
