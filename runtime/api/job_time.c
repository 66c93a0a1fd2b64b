// SPDX-License-Identifier: Apache-2.0
//
// The route that sets back a job's time (jobs/actions/time_action.h).
#include "runtime/api/route_helpers.h"
#include "runtime/jobs/actions/time_action.h"

static int set_back_time(struct http_call *c, struct hosted_job *j, struct err *e)
{
    struct time_action action = {.move = http_text(c, "move"),
                                 .reason = http_text(c, "reason"),
                                 .who = api_operator_name(c),
                                 .accepts = http_bool(c, "accept"),
                                 .dry_run = http_bool(c, "dry_run")};
    struct time_action_result result;

    TRY(time_action_run(j, &action, &result, e));
    time_action_json(j, &result, &c->answer.body);
    return 0;
}

const struct http_route route_job_time = {
    .verb = "POST",
    .path = "/v1/jobs/*job/time",
    .name = "set_back_job_time",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary = "Sets a job's time back to the clock, after a wrong clock has moved it ahead. If it "
               "is not ahead, `set_back` is false.",
    .members = {{"reason", HTTP_TEXT, "the reason, which is stored; not needed for a dry run",
                 HTTP_OPTIONAL},
                {"move", HTTP_TEXT,
                 "the deadlines to move back: all, none, or those within a duration of the job's "
                 "time; required if there are any",
                 HTTP_OPTIONAL},
                {"accept", HTTP_BOOL,
                 "accept the effects that a dry run lists in `reopens` and `deadlines.early`",
                 HTTP_OPTIONAL},
                {"dry_run", HTTP_BOOL, "only show what would change", HTTP_OPTIONAL}},
    JOB_HANDLER(set_back_time),
};
