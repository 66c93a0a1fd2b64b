// SPDX-License-Identifier: Apache-2.0
//
// The routes for job versions: which one runs, the progress of a rebuild, switchover and rollback.
#include "runtime/api/route_helpers.h"
#include "runtime/http/forwarding.h"
#include "runtime/jobs/deploy/rebuild/rebuild.h"
#include "runtime/record/json_put.h"
#include "runtime/server/deploy/deploy_report.h"
#include "runtime/server/deploy/code_submission.h"
#include "runtime/server/failover/job_location.h"
#include "runtime/server/deploy/switch_order.h"

// Returns whether the caller may see examples of the rows of the version that is being built.
static bool sees_examples(const struct http_call *c, const struct hosted_job *j)
{
    return caller_may_read_plan(c->caller, hosted_job_name(j), rebuild_wanted(j->rebuild)->plan);
}

// With `is_brief`, the response has no rows of the job, and says which code is live.
static void put_versions(struct http_call *c, const struct hosted_job *asked, bool is_brief)
{
    struct server *s = api_server(c);
    struct buf *out = &c->answer.body;
    struct hosted_job **jobs;

    (void)server_jobs_lock(s, &jobs);
    struct hosted_job *j = jobs[server_slot(s, asked->file, asked->shard)];
    json_put_open(out, NULL, '{');
    enum rebuild_detail detail = is_brief ? REBUILD_WITH_OUTCOME : REBUILD_UNFINISHED;
    if (!is_brief && j->rebuild != NULL && sees_examples(c, j))
        detail = REBUILD_WITH_EXAMPLES;
    deploy_report_versions(j, server_settings(s)->data_dir, detail, out);
    server_put_abandoned(s, j, out);
    if (is_brief)
        deploy_report_live(j, out);
    json_put_close(out, '}');
    server_jobs_unlock(s);
    // A shard that has just been closed has no rebuild, which would pass for the end of one.
    if (server_locate(s, hosted_job_name(asked), asked->shard).place != JOB_PLACE_HERE) {
        buf_clear(out);
        http_answer_problem(&c->answer, 503, "no-owner",
                            "job %s has lost its owner during the request; see `leat status`",
                            hosted_job_name(asked));
    }
}

static void get_versions(struct http_call *c)
{
    struct hosted_job *j = api_job(c);

    if (j != NULL)
        put_versions(c, j, false);
    hosted_job_release(j);
}

static void get_deployment(struct http_call *c)
{
    struct hosted_job *j = api_job(c);

    if (j != NULL)
        put_versions(c, j, true);
    hosted_job_release(j);
}

struct version_command {
    int (*act)(struct server *s, size_t i, struct err *e);
    const struct hosted_job *job;
    bool accept, hold;
};

static int command_on_main(struct server *s, void *arg, struct err *e)
{
    const struct version_command *o = arg;
    struct hosted_job **jobs;
    size_t i = server_slot(s, o->job->file, o->job->shard);

    (void)server_jobs(s, &jobs);
    bool waited = rebuild_is_stuck(jobs[i]->rebuild, NULL);
    server_set_switch_order(s, o->hold ? SWITCH_HOLD : SWITCH_PROCEED);
    int rc = o->act(s, i, e);

    server_set_switch_order(s, SWITCH_AS_STORED);
    return rc != 0 ? rc : server_approve_rebuild(s, i, waited, o->accept, o->hold, e);
}

static void run_command(struct http_call *c, struct version_command o)
{
    struct hosted_job *j = api_job(c);
    struct err e = {0};

    if (j == NULL)
        return;
    o.job = j;
    o.accept = http_bool(c, "accept");
    int rc = server_on_main(api_server(c), command_on_main, &o, &e);
    if (rc == 0)
        put_versions(c, j, false);
    else
        http_answer_problem(&c->answer, rc == LEAT_ECLOSED || hosted_job_passing(rc) ? 503 : 409,
                            NULL, "%s", e.text);
    hosted_job_release(j);
}

// Handles a switch of a replicated job whose file has changed here, or which runs elsewhere.
// Returns false if this process is to switch to the code that is deployed already.
static bool switch_elsewhere(struct http_call *c, struct hosted_job *j)
{
    struct submission how = {.action = SUBMISSION_SWITCH,
                             .accept = http_bool(c, "accept"),
                             .hold = http_bool(c, "hold")};

    if (!http_is_forwarded(c) && server_file_has_question(api_server(c), j))
        how.action = SUBMISSION_RELOAD; // it asks again, unless it has the answer
    if (!http_is_forwarded(c) && api_submit_file(c, j, &how, &(struct err){0}) != 0)
        return true;
    return j->plan != NULL && http_forward(c, hosted_job_name(j), j->shard);
}

static void switch_job(struct http_call *c)
{
    struct hosted_job *j = api_job(c);
    bool handled = j == NULL || switch_elsewhere(c, j);

    hosted_job_release(j);
    if (handled)
        return;
    run_command(c,
                (struct version_command){.act = server_go_forward, .hold = http_bool(c, "hold")});
}

static bool is_automatic(struct http_call *c, const struct hosted_job *asked)
{
    struct hosted_job **jobs;

    (void)server_jobs_lock(api_server(c), &jobs);
    const struct hosted_job *j = jobs[server_slot(api_server(c), asked->file, asked->shard)];
    const struct plan *p = (rebuild_is_active(j->rebuild) ? rebuild_wanted(j->rebuild) : j)->plan;
    bool is = p != NULL && p->is_automatic;
    server_jobs_unlock(api_server(c));
    return is;
}

static void roll_back_job(struct http_call *c)
{
    struct hosted_job *j = api_job(c);

    if (j != NULL && !is_automatic(c, j))
        run_command(c, (struct version_command){.act = server_go_back});
    else if (j != NULL && j->shard > 0)
        http_answer_problem(&c->answer, 409, NULL,
                            "job %s is rolled back in all shards at once: ask shard 0",
                            hosted_job_name(j));
    else if (j != NULL)
        api_submit_code(c, (struct submission){.accept = http_bool(c, "accept"), .undoes = true});
    hosted_job_release(j);
}

#define ACCEPT_FIELD {"accept", HTTP_BOOL, "switch although the versions differ", HTTP_OPTIONAL}

const struct http_route route_job_versions = {
    .verb = "GET",
    .path = "/v1/jobs/*job/versions",
    .name = "get_job_versions",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "The running version, the retained versions, and the one that is being built, with "
               "its progress and examples of outputs and rows that would differ. "
               "A shard that is ready to switch stays `building` while it waits "
               "for another, whose `shard` and `state` are in `rebuild.waits_for`: "
               "building, unknown (no owner responds), lacking (it builds other "
               "code or none, so repeat the command), held, blocked or stopped. "
               "The states ready, switched and abstains delay nothing.",
    .handle = get_versions,
};

const struct http_route route_job_deploy_state = {
    .verb = "GET",
    .path = "/v1/jobs/*job/deploy",
    .name = "get_job_deployment",
    .scope = SCOPE_DEPLOY,
    .permission = PERMIT_DEPLOY_JOB,
    .summary =
        "The job's versions without examples, and the digest of the code that is live. `leat "
        "deploy` polls it.",
    .handle = get_deployment,
};

const struct http_route route_job_switch = {
    .verb = "POST",
    .path = "/v1/jobs/*job/switch",
    .name = "switch_job",
    .local = true,
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary = "Switches to the version that the job file names, once it is built. Returns the "
               "job's versions at once.",
    .members = {ACCEPT_FIELD,
                {"hold", HTTP_BOOL, "build it, and do not switch yet", HTTP_OPTIONAL}},
    .handle = switch_job,
};

const struct http_route route_job_rollback = {
    .verb = "POST",
    .path = "/v1/jobs/*job/rollback",
    .name = "roll_back_job",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary =
        "Cancels the version that is being built, or else lets the previous version catch "
        "up and take over. Returns the job's versions at once. For a job without `version`, it "
        "undoes the last deployment, and responds like a deployment.",
    .members = {ACCEPT_FIELD},
    .handle = roll_back_job,
};
