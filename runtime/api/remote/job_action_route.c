// SPDX-License-Identifier: Apache-2.0
//
// The route by which `leat outbox` and `leat inputs resume` run override_run beside a job database
// that is on another machine. Unlike POST /v1/outbox/decisions, it follows the commands' rules.
#include "runtime/api/dlq/dlq_actions.h"
#include "runtime/api/remote/mirror_actions.h"
#include "runtime/api/shard_fanout.h"
#include "runtime/base/limits.h"
#include "runtime/engine/sinks/backfill.h"
#include "runtime/jobs/actions/admin_override_action.h"

struct action {
    struct override_request request;
    struct http_call *call;
    struct hosted_job *job;
    int64_t deadline_ms;
};

static int submit(struct override_request *r, const struct override_result *result,
                  const struct decision *decisions, struct err *e)
{
    struct action *x = container_of(r, struct action, request);
    size_t n = result->n;
    int rc = dlq_submit_actions(x->call, x->job, decisions, &n, &r->built, e);

    r->is_declined = n == 0;
    if (http_bool(x->call, "wait")) {
        x->deadline_ms = clock_mono_ms(clock_system()) + MIN_POSITION_WAIT_MS;
    }
    return rc;
}

static bool keeps_waiting(struct override_request *r)
{
    const struct action *x = container_of(r, struct action, request);

    return clock_mono_ms(clock_system()) < x->deadline_ms && !http_abandoned(x->call);
}

static bool read_kind(struct http_call *c, enum ruling_kind *kind)
{
    const char *word = http_text(c, "do"), *on = http_text(c, "on");

    *kind = RULING_RESUME;
    if (strcmp(on, "inputs") == 0) {
        return strcmp(word, override_kind_name(RULING_RESUME)) == 0;
    }
    if (!override_parse_output_kind(word, kind)) {
        return false;
    }
    return strcmp(on, "sinks") == 0 ? override_aim_at_sinks(kind)
                                    : strcmp(on, "topics") == 0 && !override_is_for_sinks(*kind);
}

static int read_request(struct http_call *c, struct override_request *r, struct err *e)
{
    struct value from = http_member(c, "from");

    if (!read_kind(c, &r->kind)) {
        return err_set(e, LEAT_EUSAGE,
                       "inputs can resume; topics can send, drop, match or accept; and sinks can "
                       "pause, resume, drop or accept");
    }
    r->topics = api_text_list(c, "names", &r->n_topics);
    if (r->topics == NULL) {
        return err_set(e, LEAT_EUSAGE, "names must be a list of strings");
    }
    if (r->n_topics == 0 && (r->kind == RULING_RESUME || r->kind == RULING_SINK_DROP ||
                             r->kind == RULING_SINK_ACCEPT)) {
        return err_set(e, LEAT_EUSAGE, "this action requires names");
    }
    if (!r->dry_run && bytes_str(r->reason).n == 0) {
        return err_set(e, LEAT_EUSAGE, "the operator action requires a reason, which is stored");
    }
    if (from.type == VALUE_INT && from.i >= 0) {
        r->from = from.i;
    } else if (from.type == VALUE_TEXT && bytes_eq_str(from.s, "latest")) {
        r->from = RULING_FROM_LATEST;
    } else if (!value_is_nil(&from)) {
        return err_set(e, LEAT_EUSAGE, "from must be an offset or \"latest\"");
    }
    return 0;
}

static int backfill_on_worker(struct job *j, void *request, struct err *e)
{
    return backfill_act(j, request, e);
}

static void run_backfill(const struct action *x, bool cancels)
{
    struct http_call *c = x->call;
    struct buf json = BUF_EMPTY;
    struct err e = {0};
    size_t n = 0;
    const char *const *names = api_text_list(c, "names", &n);
    struct backfill_request r = {.sink = names != NULL && n == 1 ? names[0] : NULL,
                                 .table = http_text(c, "table"),
                                 .who = x->request.who,
                                 .reason = x->request.reason,
                                 .cancels = cancels,
                                 .dry_run = x->request.dry_run,
                                 .now = clock_wall_ms(clock_system()),
                                 .json = &json};
    int rc;

    json_put_open(&json, NULL, '{');
    json_put_text(&json, "job", x->request.job);
    if (c->n_shards > 1)
        json_put_int(&json, "shard", x->job->shard);
    json_put_text(&json, "sink", r.sink);
    if (r.sink == NULL || strcmp(http_text(c, "on"), "sinks") != 0)
        rc = err_set(&e, LEAT_EUSAGE, "a backfill is on sinks, and requires exactly one name");
    else if (!r.dry_run && bytes_str(r.reason).n == 0)
        rc = err_set(&e, LEAT_EUSAGE, "the operator action requires a reason, which is stored");
    else
        rc = hosted_job_ask(x->job, backfill_on_worker, &r, &e);
    if (rc == 0)
        buf_printf(&c->answer.body, "%s}\n", buf_cstr(&json));
    else
        api_answer_command_error(c, &e);
    buf_deinit(&json);
}

static void on_action(struct http_call *c)
{
    struct action x = {.call = c, .job = api_job_with_db(c)};
    struct override_result result;
    struct err e = {0};

    if (x.job == NULL) {
        return;
    }
    x.request = (struct override_request){.data_dir = server_settings(api_server(c))->data_dir,
                                          .job = hosted_job_name(x.job),
                                          .db = x.job->db,
                                          .shard = {x.job->shard, c->n_shards},
                                          .from = RULING_FROM_HERE,
                                          .reason = http_text(c, "reason"),
                                          .who = api_operator_name(c),
                                          .dry_run = http_bool(c, "dry_run"),
                                          .submit = submit,
                                          .keeps_waiting = keeps_waiting};
    if (c->caller->kind == CALLER_ADMIN && http_text(c, "who") != NULL) {
        x.request.who = http_text(c, "who");
    }
    bool cancels = strcmp(http_text(c, "do"), "cancel-backfill") == 0;
    if (strcmp(http_text(c, "on"), "mirrors") == 0) {
        mirror_actions_respond(c, x.job, x.request.who);
    } else if (cancels || strcmp(http_text(c, "do"), "backfill") == 0) {
        run_backfill(&x, cancels);
    } else if (read_request(c, &x.request, &e) != 0 ||
               override_respond(&x.request, &c->arena, &result, &c->answer.body, &e) != 0) {
        api_answer_command_error(c, &e);
    }
    hosted_job_release(x.job);
}

const struct http_route route_job_action = {
    .verb = "POST",
    .path = "/v1/jobs/:job/actions",
    .name = "act_on_job",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary = "Stores an action of `leat inputs resume` or `leat outbox`, by the rules of those "
               "commands. An `outcome` is null until the job has carried the action out. The "
               "mirrors of one sink can `compare` or `repair`; then `poll` until `done`. A "
               "backfill needs `on` set to sinks, and one request for each shard.",
    .members = {{"do", HTTP_TEXT,
                 "resume, send, drop, match, accept, pause, backfill or cancel-backfill",
                 HTTP_REQUIRED},
                {"on", HTTP_TEXT, "inputs, topics, sinks or mirrors", HTTP_REQUIRED},
                {"names", HTTP_ARRAY, "the inputs, topics or sinks", HTTP_OPTIONAL},
                {"from", HTTP_ANY, "the offset at which inputs resume, or \"latest\"",
                 HTTP_OPTIONAL},
                {"table", HTTP_TEXT, "backfill only the rows of this table", HTTP_OPTIONAL},
                {"only_stopped", HTTP_BOOL,
                 "store nothing unless a version has stopped at an input", HTTP_OPTIONAL},
                {"reason", HTTP_TEXT, "the reason, which is stored; not needed for a dry run",
                 HTTP_OPTIONAL},
                {"who", HTTP_TEXT, "with the admin token: the name to store", HTTP_OPTIONAL},
                {"wait", HTTP_BOOL, "wait a few seconds for the outcomes", HTTP_OPTIONAL},
                {"dry_run", HTTP_BOOL, "only count the records", HTTP_OPTIONAL}},
    .handle = on_action,
};
