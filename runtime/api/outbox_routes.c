// SPDX-License-Identifier: Apache-2.0
//
// The outbox routes. They list records that jobs have not published ("out") and unread rows of
// applications' outboxes ("in"), and send or drop stuck records (engine/admin_override.c).
// They also list the queues of sinks, and act on them (projections/sinks/sink_actions.h).
#include "runtime/api/shard_fanout.h"
#include "runtime/jobs/actions/bulk_job_submit.h"
#include "runtime/jobs/actions/outbox_intake.h"
#include "runtime/jobs/actions/admin_override_action.h"
#include "runtime/jobs/actions/sink_backlog.h"

struct lists {
    struct buf out, in, unsure, sinks;
};

// Lists the sinks as the running job reports them, or else as its database has them.
static int list_sinks(struct http_call *c, struct hosted_job *j, struct buf *out, struct err *e)
{
    struct hosted_job **jobs;

    (void)server_jobs_lock(api_server(c), &jobs);
    struct sink_list sinks = sink_backlog_of_job(j, &c->arena);
    bool runs = hosted_job_engine(j) != NULL;
    server_jobs_unlock(api_server(c));
    int rc = runs ? 0 : sink_queues_read(j->db, &c->arena, &sinks, e);

    for (size_t i = 0; i < sinks.n; i++)
        sink_backlog_json(&sinks.items[i], hosted_job_name(j), parked_shard_of_job(j), out);
    return rc;
}

static int list_job(struct http_call *c, struct hosted_job *j, void *arg, struct err *e)
{
    struct lists *l = arg;
    struct job_status status;
    struct backlog *b;

    api_job_status(c, j, &status);
    int rc = backlog_read(server_settings(api_server(c))->data_dir, j->db, &c->arena, &b, e);

    for (; b != NULL; b = b->next)
        backlog_json(b, hosted_job_name(j), parked_shard_of_job(j), &status, http_bool(c, "stored"),
                     &l->out);
    outbox_intake_json(j, &status, &c->arena, &l->in);
    if (job_reason_needs_accept(status.reason)) {
        json_put_open(&l->unsure, NULL, '{');
        json_put_text(&l->unsure, "job", hosted_job_name(j));
        if (parked_shard_of_job(j) != PARKED_NO_SHARD)
            json_put_int(&l->unsure, "shard", j->shard);
        json_put_text(&l->unsure, "why", status.why);
        json_put_text(&l->unsure, "reason", job_reason_name(status.reason));
        json_put_close(&l->unsure, '}');
    }
    return rc == 0 ? list_sinks(c, j, &l->sinks, e) : rc;
}

static void put_array(struct buf *out, const char *name, struct buf *elements)
{
    json_put_open(out, name, '[');
    buf_append_bytes(out, buf_bytes(elements));
    json_put_close(out, ']');
}

static void end_lists(struct http_call *c)
{
    json_put_bool(&c->answer.body, "external", server_settings(api_server(c))->cluster != NULL);
    buf_append_str(&c->answer.body, "}\n");
}

static void gather_lists(struct http_call *c, struct scatter *s)
{
    const char *missing = NULL;

    if (!fanout_check(c, s, &missing))
        return;
    json_put_open(&c->answer.body, NULL, '{');
    fanout_put_all(c, s, "out");
    fanout_put_all(c, s, "in");
    fanout_put_all(c, s, "unsure");
    fanout_put_all(c, s, "sinks");
    end_lists(c);
    fanout_put_missing(c, missing);
}

// Responds with an error if `stored` asks for the rows of a job that has no database open.
static bool has_stored_rows(struct http_call *c)
{
    if (!http_bool(c, "stored") || http_text(c, "job") == NULL)
        return true;
    struct hosted_job *j = api_job(c);

    if (j != NULL && j->db == NULL)
        http_answer_problem(&c->answer, 404, NULL,
                            "job %s has not started; `leat status` shows the reason",
                            hosted_job_name(j));
    hosted_job_release(j);
    return !c->answer.problem;
}

static void list(struct http_call *c)
{
    struct lists l = {0};

    if (!fanout_start(c, gather_lists) && has_stored_rows(c) && api_each_job(c, list_job, &l)) {
        json_put_open(&c->answer.body, NULL, '{');
        put_array(&c->answer.body, "out", &l.out);
        put_array(&c->answer.body, "in", &l.in);
        put_array(&c->answer.body, "unsure", &l.unsure);
        put_array(&c->answer.body, "sinks", &l.sinks);
        end_lists(c);
    }
    buf_deinit(&l.out);
    buf_deinit(&l.in);
    buf_deinit(&l.unsure);
    buf_deinit(&l.sinks);
}

const struct http_route route_outbox = {
    .verb = "GET",
    .path = "/v1/outbox",
    .name = "get_outbox",
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "Lists unpublished records (`out`), the outboxes of applications (`in`), the jobs "
               "that cannot determine what an external cluster has received (`unsure`), and the "
               "queues of sinks (`sinks`). A sink's `backfill` has the `state` running, done, "
               "canceled or failed. Its `mirrors` have the rows that differ, `compared_at`, "
               "`not_compared` and `why_not_compared`.",
    .shards = HTTP_SHARDS_EACH,
    .params = {{"job", HTTP_TEXT, "only the outboxes of this job", HTTP_OPTIONAL},
               {"stored", HTTP_BOOL,
                "list `out` without the job's message in `why`, as `leat outbox` does",
                HTTP_OPTIONAL},
               PARTIAL_PARAM},
    .handle = list,
};

struct hosted_override {
    struct override_request request;
    struct http_call *call;
    struct hosted_job *job;
    struct job_status status;
    int64_t deadline_ms;
};

static int submit(struct override_request *r, const struct override_result *result,
                  const struct decision *decisions, struct err *e)
{
    struct hosted_override *o = container_of(r, struct hosted_override, request);

    o->deadline_ms = clock_mono_ms(clock_system()) + BULK_TIMEOUT_MS;
    return job_submit_actions(o->job, decisions, result->n, e);
}

static bool keeps_waiting(struct override_request *r)
{
    struct hosted_override *o = container_of(r, struct hosted_override, request);

    return job_status_after(o->job, &o->status, &(struct err){0}) == 0 &&
           o->status.state != JOB_STOPPED && !http_abandoned(o->call) &&
           clock_mono_ms(clock_system()) < o->deadline_ms;
}

static void run_action(struct http_call *c, struct hosted_job *j, enum ruling_kind kind)
{
    const char *topic = http_text(c, override_is_for_sinks(kind) ? "sink" : "topic");
    struct hosted_override o = {.call = c, .job = j};
    struct override_result result;
    struct err e = {0};

    o.request = (struct override_request){.data_dir = server_settings(api_server(c))->data_dir,
                                          .job = hosted_job_name(j),
                                          .db = j->db,
                                          .shard = {j->shard, j->plan ? j->plan->shard.count : 1},
                                          .kind = kind,
                                          .topics = &topic,
                                          .n_topics = topic != NULL,
                                          .from = RULING_FROM_HERE,
                                          .reason = http_text(c, "reason"),
                                          .who = api_operator_name(c),
                                          .dry_run = http_bool(c, "dry_run"),
                                          .status = &o.status,
                                          .submit = submit,
                                          .keeps_waiting = keeps_waiting};
    api_job_status(c, j, &o.status);
    if (override_run(&o.request, &c->arena, &result, &e) == 0)
        override_json(&o.request, &result, o.status.why, &c->answer.body);
    else
        http_answer_failed(&c->answer, &e);
}

static void gather_actions(struct http_call *c, struct scatter *s)
{
    bool failed = !fanout_check(c, s, NULL); // its response still says what the others have done

    if (!failed)
        json_put_open(&c->answer.body, NULL, '{');
    fanout_put_sum(c, s, "records");
    if (!http_bool(c, "dry_run"))
        fanout_put_all(c, s, "results");
    if (!failed)
        buf_append_str(&c->answer.body, "}\n");
}

static void run_in_all_shards(struct http_call *c, enum ruling_kind kind)
{
    struct scatter *s = arena_alloc(&c->arena, sizeof *s);
    struct err e = {0};

    if (override_check_shards(kind, http_text(c, "job"), c->n_shards, &e) != 0) {
        http_answer_failed(&c->answer, &e);
        return;
    }
    *s = (struct scatter){.verb = "POST",
                          .timeout_ms = (int64_t)2 * BULK_TIMEOUT_MS,
                          .bytes_max = FANOUT_BYTES_MAX,
                          .changes = !http_bool(c, "dry_run"),
                          .gather = gather_actions};
    s->n_legs = fanout_legs(c, &s->legs);
    http_scatter(c, s);
}

static void on_action(struct http_call *c)
{
    enum ruling_kind kind = RULING_SEND;
    struct hosted_job *j = NULL;

    if (!override_parse_output_kind(http_text(c, "do"), &kind))
        http_answer_problem(&c->answer, 400, "body",
                            "do must be send, drop, accept, match, pause or resume");
    else if (http_text(c, "sink") != NULL && !override_aim_at_sinks(&kind))
        http_answer_problem(&c->answer, 400, "body",
                            "with a sink, do must be pause, resume, drop or accept");
    else if (override_is_for_sinks(kind) && http_text(c, "topic") != NULL)
        http_answer_problem(&c->answer, 400, "body", "an action on sinks takes no topic");
    else if (!http_bool(c, "dry_run") && bytes_str(http_text(c, "reason")).n == 0)
        http_answer_problem(&c->answer, 400, "body",
                            "the operator action requires a reason, which is stored");
    else if (c->shard == HTTP_ALL_SHARDS)
        run_in_all_shards(c, kind);
    else
        j = api_job_with_db(c);
    if (j != NULL)
        run_action(c, j, kind);
    hosted_job_release(j);
}

const struct http_route route_outbox_decide = {
    .verb = "POST",
    .path = "/v1/outbox/decisions",
    .name = "decide_outbox",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary = "Sends or drops stuck records, or resumes a job whose database does not match its "
               "outputs. If nothing is stuck, `results` is empty. Also pauses, resumes, empties or "
               "accepts a sink.",
    .shards = HTTP_SHARDS_EACH,
    .members = {{"do", HTTP_TEXT, "send, drop, accept, match, pause or resume", HTTP_REQUIRED},
                {"job", HTTP_TEXT, "the job that produced the records", HTTP_REQUIRED},
                {"topic", HTTP_TEXT, "only the records for this topic", HTTP_OPTIONAL},
                {"sink", HTTP_TEXT, "the sink; without it, pause and resume apply to all",
                 HTTP_OPTIONAL},
                {"reason", HTTP_TEXT, "the reason, which is stored; not needed for a dry run",
                 HTTP_OPTIONAL},
                {"dry_run", HTTP_BOOL, "only count the records", HTTP_OPTIONAL}},
    .handle = on_action,
};
