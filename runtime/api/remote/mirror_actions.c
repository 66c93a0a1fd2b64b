// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/remote/mirror_actions.h"

#include "runtime/api/dlq_actions.h"
#include "runtime/api/shard_fanout.h"
#include "runtime/base/trace.h"
#include "runtime/jobs/dlq/sink_backlog.h"

static const char *const words[] = {
    [MIRRORS_POLL] = "poll", [MIRRORS_COMPARE] = "compare", [MIRRORS_REPAIR] = "repair"};

static int run(struct http_call *c, struct hosted_job *j, struct mirror_status *out, struct err *e)
{
    size_t n = 0, request = 0;
    const char *const *sinks = api_text_list(c, "names", &n);
    const char *reason = http_text(c, "reason");
    struct hosted_job **jobs;

    while (request < ARRAY_LEN(words) && strcmp(words[request], http_text(c, "do")) != 0)
        request++;
    if (request == ARRAY_LEN(words) || sinks == NULL || n != 1)
        return err_set(e, LEAT_EUSAGE,
                       "mirrors can compare, repair or poll, with one sink in names");
    if (request == MIRRORS_REPAIR && http_bool(c, "dry_run"))
        request = MIRRORS_COMPARE;
    (void)server_jobs_lock(api_server(c), &jobs);
    struct job *job = hosted_job_engine(j);
    int rc = job != NULL ? job_sink_request(job, sinks[0], (enum mirror_request)request, out, e)
                         : err_set(e, LEAT_EBUSY, "the job does not run");
    server_jobs_unlock(api_server(c));
    if (rc >= 0 && request == MIRRORS_REPAIR)
        trace_job(TRACE_INFO, hosted_job_name(j), "sink %s: %s repairs its mirrors: %s", sinks[0],
                  api_operator_name(c), reason != NULL ? reason : "no reason was given");
    return rc;
}

void mirror_actions_respond(struct http_call *c, struct hosted_job *j)
{
    struct buf *out = &c->answer.body;
    struct mirror_status found = {0};
    struct err e = {0};
    int rc = run(c, j, &found, &e);

    if (rc < 0 && rc != LEAT_EBUSY) {
        api_answer_command_error(c, &e);
        return;
    }
    json_put_open(out, NULL, '{');
    json_put_bool(out, "done", rc == 1);
    json_put_text(out, "blocked", rc < 0 ? e.text : NULL);
    sink_backlog_put_mirrors(&found, out);
    buf_append_str(out, "}\n");
}
