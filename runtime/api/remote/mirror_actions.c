// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/remote/mirror_actions.h"

#include "projections/sinks/sink_actions.h"
#include "runtime/api/dlq/dlq_actions.h"
#include "runtime/api/shard_fanout.h"
#include "runtime/engine/job_transact.h"
#include "runtime/jobs/actions/sink_backlog.h"

static const char *const words[] = {
    [MIRRORS_POLL] = "poll", [MIRRORS_COMPARE] = "compare", [MIRRORS_REPAIR] = "repair"};

struct repair {
    struct repair_record record;
    struct mirror_status *found;
};

static int repair_on_worker(struct job *j, void *arg, struct err *e)
{
    struct repair *r = arg;
    struct job_transaction t = {
        .now = r->record.at, .write = sink_actions_record_repair, .arg = &r->record};

    return job_sink_repair(j, r->record.sink, &t, r->found, e);
}

static int run(struct http_call *c, struct hosted_job *j, const char *who,
               struct mirror_status *out, struct err *e)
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
    if (request == MIRRORS_REPAIR) {
        struct repair r = {{sinks[0], who, reason, out->drift, clock_wall_ms(clock_system())}, out};

        if (bytes_str(reason).n == 0)
            return err_set(e, LEAT_EUSAGE,
                           "the operator action requires a reason, which is stored");
        return hosted_job_ask(j, repair_on_worker, &r, e);
    }
    (void)server_jobs_lock(api_server(c), &jobs);
    struct job *job = hosted_job_engine(j);
    int rc = job != NULL ? job_sink_request(job, sinks[0], (enum mirror_request)request, out, e)
                         : err_set(e, LEAT_EBUSY, "the job does not run");
    server_jobs_unlock(api_server(c));
    return rc;
}

void mirror_actions_respond(struct http_call *c, struct hosted_job *j, const char *who)
{
    struct buf *out = &c->answer.body;
    struct mirror_status found = {0};
    struct err e = {0};
    int rc = run(c, j, who, &found, &e);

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
