// SPDX-License-Identifier: Apache-2.0
//
// The routes that start a purge or its preview, and show its progress and report.
#include "runtime/api/route_helpers.h"
#include "runtime/base/heap.h"
#include "runtime/jobs/erasure/purge_run.h"
#include "runtime/server/erasure/purge_task.h"

// The lines of a report whose name, after a prefix, is that of a job or a group.
static const struct {
    const char *kind, *prefix;
    enum http_permission permission;
} named[] = {
    {"job", "", PERMIT_DESCRIBE_JOB},
    {"group", "", PERMIT_DESCRIBE_GROUP},
    {"unread_commands", "job ", PERMIT_DESCRIBE_JOB},
    {"unread_commands", "group ", PERMIT_DESCRIBE_GROUP},
};

// Removes the name of a job or group that the caller may not describe.
static void hide_name(const struct http_call *c, struct purge_line *l)
{
    for (size_t i = 0; i < ARRAY_LEN(named); i++) {
        size_t n = strlen(named[i].prefix);

        if (strcmp(l->kind, named[i].kind) == 0 && strncmp(l->name, named[i].prefix, n) == 0 &&
            !caller_may(c->caller, named[i].permission, bytes_str(l->name + n))) {
            heap_free(l->name);
            l->name = heap_printf("%s(hidden)", named[i].prefix);
        }
    }
}

static int read_purge(struct http_call *c, struct hosted_job *j, bool only_done,
                      struct purge_state *out, struct err *e)
{
    if (j->placeholder)
        return err_set(e, LEAT_EBUSY, "job %s is retired, or is moving to another process",
                       hosted_job_name(j));
    if (j->db == NULL)
        return err_set(e, LEAT_EEXISTS, "job %s is not running; `leat status` shows the reason",
                       hosted_job_name(j));
    return only_done ? purge_state_load(j->db, PURGE_ENTRY_DONE, out, e)
                     : purge_read(api_server(c), j, http_text(c, "key"), out, e);
}

static int show(struct http_call *c, struct hosted_job *j, struct err *e)
{
    struct buf *out = &c->answer.body;
    struct purge_state s = {0};
    struct job_status status;

    TRY(read_purge(c, j, http_bool(c, "last_done"), &s, e));
    api_job_status(c, j, &status);
    for (size_t i = 0; i < s.report.n; i++)
        hide_name(c, &s.report.lines[i]);
    json_put_open(out, NULL, '{');
    json_put_text(out, "job", hosted_job_name(j));
    json_put_int(out, "shards", c->n_shards);
    json_put_bool(out, "clean", s.stage == PURGE_DONE && purge_report_is_clean(&s.report));
    json_put_int(out, "pending_erasures", status.pending_erasures);
    purge_state_write(&s, out);
    purge_report_write(&s.report, out);
    buf_append_str(out, "}\n");
    purge_report_deinit(&s.report);
    return 0;
}

struct start {
    struct http_call *call;
    struct purge_request request;
};

// Returns 1 if the request is a repeat. The job is looked up here, where no reload can replace it.
static int begin_on_main(struct server *s, void *arg, struct err *e)
{
    const struct start *start = arg;
    struct http_call *c = start->call;
    struct hosted_job *j = server_shard(s, http_text(c, "job"), c->shard < 0 ? 0 : c->shard);
    struct purge_state last = {0};

    if (j == NULL)
        return err_set(e, LEAT_ENOTFOUND, "no job %s runs here", http_text(c, "job"));
    int rc = read_purge(c, j, false, &last, e);
    if (rc == 0 && strcmp(last.key, start->request.key) != 0)
        rc = purge_begin(s, j, &start->request, e);
    else if (rc == 0 && last.is_preview != start->request.is_preview)
        rc = err_set(e, LEAT_EINVAL, "a purge and its preview need different keys");
    else if (rc == 0)
        rc = 1;
    purge_report_deinit(&last.report);
    hosted_job_release(j);
    return rc;
}

static int check_request(const struct purge_request *r, struct err *e)
{
    if (bytes_str(r->key).n == 0 || strlen(r->key) >= PURGE_KEY_SIZE)
        return err_set(e, LEAT_EINVAL, "the key must have 1 to %d bytes", PURGE_KEY_SIZE - 1);
    if (bytes_str(r->reason).n >= PURGE_REASON_SIZE)
        return err_set(e, LEAT_EINVAL, "the reason is longer than %d bytes", PURGE_REASON_SIZE - 1);
    if (r->through < -1 || r->commands_end < 0)
        return err_set(e, LEAT_EINVAL, "through must be at least -1, and commands_end at least 0");
    return 0;
}

static void begin(struct http_call *c)
{
    bool has_name = c->caller->kind == CALLER_ADMIN && http_text(c, "who") != NULL;
    struct purge_request r = {.by = has_name ? http_text(c, "who") : api_operator_name(c),
                              .reason = http_text(c, "reason"),
                              .key = http_text(c, "key"),
                              .through = http_int(c, "through", INT64_MAX),
                              .commands_end = http_int(c, "commands_end", INT64_MAX),
                              .is_preview = http_bool(c, "dry_run")};
    struct err e = {0};
    int rc = check_request(&r, &e);

    if (rc == 0)
        rc = server_on_main(api_server(c), begin_on_main, &(struct start){c, r}, &e);
    if (rc == LEAT_EAGAIN)
        http_answer_problem(&c->answer, 409, "purge-running", "%s", e.text);
    else if (rc < 0)
        http_answer_failed(&c->answer, &e);
    if (rc < 0)
        return;
    json_put_open(&c->answer.body, NULL, '{');
    json_put_bool(&c->answer.body, "started", rc == 0);
    buf_append_str(&c->answer.body, "}\n");
}

const struct http_route route_job_purge = {
    .verb = "GET",
    .path = "/v1/jobs/:job/purge",
    .name = "get_job_purge",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "The job's running or last purge. It has ended when `stage` is done, previewed or "
               "failed. The report is in `removed`, `kept` and `not_reached`.",
    .params = {{"key", HTTP_TEXT, "show the preview with this key, if there is one", HTTP_OPTIONAL},
               {"last_done", HTTP_BOOL, "show the last complete purge, even after a failed check",
                HTTP_OPTIONAL}},
    .confirmed = true,
    JOB_HANDLER(show),
};

const struct http_route route_job_purge_start = {
    .verb = "POST",
    .path = "/v1/jobs/:job/purge",
    .name = "purge_job",
    .scope = SCOPE_PURGE,
    .permission = PERMIT_PURGE_JOB,
    .summary = "Starts a purge, which cannot be undone, or its preview. The purge is durable once "
               "GET shows its `key` with an `id` above 0. If GET shows another key, repeat the "
               "request.",
    .members = {{"key", HTTP_TEXT, "an idempotency key of up to 64 bytes", HTTP_REQUIRED},
                {"dry_run", HTTP_BOOL, "only make a preview", HTTP_OPTIONAL},
                {"through", HTTP_INT, "the preview's value, which leaves out later erasures",
                 HTTP_OPTIONAL},
                {"commands_end", HTTP_INT, "the preview's value, which leaves out later commands",
                 HTTP_OPTIONAL},
                {"reason", HTTP_TEXT, "the reason, which is stored", HTTP_OPTIONAL},
                {"who", HTTP_TEXT, "with the admin token: the name to store", HTTP_OPTIONAL}},
    .handle = begin,
};
