// SPDX-License-Identifier: Apache-2.0
//
// The route of `leat purge --export`.
#include "runtime/api/route_helpers.h"
#include "runtime/jobs/erasure/erasure_export.h"

static void on_erasures(struct http_call *c)
{
    struct hosted_job *j = api_job_with_db(c);
    struct err e = {0};

    if (j == NULL)
        return;
    struct erasure_export x = {.data_dir = server_settings(api_server(c))->data_dir,
                               .list.job = hosted_job_name(j)};
    if (erasure_export_run(&x, &e) != 0 || erasure_list_write(&x.list, &c->answer.body, &e) != 0)
        api_answer_command_error(c, &e);
    else if (x.unread.code != 0)
        api_answer_command_error(c, &x.unread);
    erasure_list_deinit(&x.list);
    hosted_job_release(j);
}

const struct http_route route_job_erasures = {
    .verb = "GET",
    .path = "/v1/jobs/:job/erasures",
    .name = "export_job_erasures",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "Lists the job's pending and purged erasures, without the erased values. Save the "
               "response unchanged for `leat restore --erasures`.",
    .confirmed = true,
    .handle = on_erasures,
};
