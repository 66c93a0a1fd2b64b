// SPDX-License-Identifier: Apache-2.0
//
// The route by which `leat restore --finish` surveys one job or shard, and stores the decision.
#include "runtime/api/route_helpers.h"
#include "runtime/jobs/actions/bulk_job_submit.h"
#include "runtime/jobs/restore/restore.h"
#include "runtime/jobs/actions/sink_backlog.h"

static int survey(struct http_call *c, struct hosted_job *j, struct err *e)
{
    struct job_status status;
    struct hosted_job **jobs;
    struct restore_survey s = {.plan = j->plan,
                               .db = j->db,
                               .external = server_settings(api_server(c))->cluster != NULL,
                               .status = &status,
                               .reason = http_text(c, "reason"),
                               .who = api_operator_name(c)};
    bool accepts = !http_bool(c, "dry_run");

    if (accepts && bytes_str(s.reason).n == 0)
        return err_set(e, LEAT_EUSAGE, "the operator action requires a reason, which is stored");
    if (c->caller->kind == CALLER_ADMIN && http_text(c, "who") != NULL)
        s.who = http_text(c, "who");
    (void)server_jobs_lock(api_server(c), &jobs);
    s.live_sinks = sink_backlog_of_job(j, &c->arena);
    server_jobs_unlock(api_server(c));
    api_job_status(c, j, &status);
    int rc = restore_survey_run(&s, &c->arena, e);
    if (rc == 0 && accepts && s.n_decisions > 0)
        rc = job_submit_actions(j, s.decisions, s.n_decisions, e);
    if (rc == 0) {
        restore_survey_json(&s, accepts, &c->answer.body);
        buf_append_str(&c->answer.body, "\n");
    }
    restore_survey_deinit(&s);
    return rc;
}

static void on_restore(struct http_call *c)
{
    struct hosted_job *j = api_job_with_db(c);
    struct err e = {0};

    if (j != NULL && j->plan == NULL)
        http_answer_problem(&c->answer, 503, NULL, "job %s has not loaded", hosted_job_name(j));
    else if (j != NULL && survey(c, j, &e) != 0)
        api_answer_command_error(c, &e);
    hosted_job_release(j);
}

const struct http_route route_job_restore = {
    .verb = "POST",
    .path = "/v1/jobs/:job/restore",
    .name = "finish_job_restore",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary = "Accepts what waits after a restore or the loss of the job database (`steps`), and "
               "lists what waits for other reasons (`others`). The `effect` of a step is its worst "
               "case: none, repeats-with-ids, may-repeat, repeats, may-change, may-lose or loses.",
    .members = {{"dry_run", HTTP_BOOL, "only list the steps", HTTP_OPTIONAL},
                {"reason", HTTP_TEXT, "the reason, which is stored; not needed for a dry run",
                 HTTP_OPTIONAL},
                {"who", HTTP_TEXT, "with the admin token: the name to store", HTTP_OPTIONAL}},
    .handle = on_restore,
};
