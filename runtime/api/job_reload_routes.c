// SPDX-License-Identifier: Apache-2.0
//
// The routes that preview and apply the changes in a saved job file. Job files come from the
// server's disk only: these routes accept no code. For a replicated job, they submit this
// process's file to the owners.
#include "runtime/api/route_helpers.h"
#include "runtime/base/trace.h"
#include "runtime/record/json_put.h"
#include "runtime/server/deploy_report.h"
#include "runtime/server/failover/code_submission.h"

static int submit_file(struct http_call *c, struct hosted_job *j, enum submission_action action,
                       struct err *e)
{
    const struct server_config *config = server_settings(api_server(c));
    struct submission how = {.action = action,
                             .from_now = config->from_now || http_bool(c, "from_now"),
                             .drop = config->drop};
    int rc = api_submit_file(c, j, &how, e);

    return rc < 0 ? rc : 0;
}

static int get_changes(struct http_call *c, struct hosted_job *j, struct err *e)
{
    if (server_replicates(api_server(c), j))
        return submit_file(c, j, SUBMISSION_PREVIEW, e);
    buf_append_byte(&c->answer.body, '{');
    deploy_report_changes(j, server_settings(api_server(c)), BYTES_NULL, &c->answer.body);
    int rc = deploy_report_upgrades(j, &c->answer.body, e);
    json_put_close(&c->answer.body, '}');
    return rc;
}

struct reload {
    const char *file;
    bool from_now;
    struct buf *out;
};

static int reload_on_main(struct server *s, void *arg, struct err *e)
{
    const struct reload *r = arg;
    struct hosted_job **jobs;
    size_t i = server_slot(s, r->file, 0);
    int rc = server_reload_file(s, i, r->from_now, e);
    if (rc != 0)
        return rc;
    (void)server_jobs(s, &jobs); // the reload may have added shards to the list
    trace_job(TRACE_INFO, jobs[i]->plan->job, "reloaded");
    json_put_open(r->out, NULL, '{');
    deploy_report_reloaded(jobs[i], r->out);
    return 0;
}

static int reload_job(struct http_call *c, struct hosted_job *j, struct err *e)
{
    struct buf saved = BUF_EMPTY, *out = &c->answer.body;
    struct reload r = {.file = j->file, .from_now = http_bool(c, "from_now"), .out = out};

    if (server_replicates(api_server(c), j))
        return submit_file(c, j, SUBMISSION_RELOAD, e);
    // Describe the job file's changes before the reload, since afterwards there are none.
    deploy_report_changes(j, server_settings(api_server(c)), BYTES_NULL, &saved);
    int rc = server_on_main(api_server(c), reload_on_main, &r, e);
    if (rc != 0)
        http_answer_problem(&c->answer, rc == LEAT_ECLOSED || hosted_job_passing(rc) ? 503 : 409,
                            NULL, "%s", e->text);
    buf_printf(out, ",%s%s", buf_cstr(&saved), rc == 0 ? "}" : "");
    buf_deinit(&saved);
    return rc;
}

const struct http_route route_job_changes = {
    .verb = "GET",
    .path = "/v1/jobs/*job/changes",
    .name = "get_job_changes",
    .local = true,
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "What the saved job file would change, as in `leat plan --json`, or its error; and "
               "the changes that were applied earlier.",
    JOB_HANDLER(get_changes),
};

const struct http_route route_job_reload = {
    .verb = "POST",
    .path = "/v1/jobs/*job/reload",
    .name = "reload_job",
    .local = true,
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .shards = HTTP_SHARDS_JOB,
    .summary = "Reloads the saved job file. If that is not possible, the response is 409 with the "
               "differences, and the job continues unchanged.",
    .members = {{"from_now", HTTP_BOOL,
                 "keep the rows that the changed job would compute differently", HTTP_OPTIONAL}},
    JOB_HANDLER(reload_job),
};
