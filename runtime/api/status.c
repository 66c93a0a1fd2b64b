// SPDX-License-Identifier: Apache-2.0
//
// The HTTP routes for the server's status, its diagnostics and Prometheus metrics.
#include "runtime/api/route_helpers.h"
#include "runtime/base/active_diagnostics.h"
#include "runtime/record/json_put.h"
#include "runtime/server/monitor/metrics.h"
#include "runtime/server/monitor/status_json.h"

static void status_show(struct http_call *c)
{
    struct monitor *m = monitor_refresh(api_server(c));

    status_write(m, c->caller, "\n ", &c->answer.body);
    monitor_unlock(m);
    buf_append_byte(&c->answer.body, '\n');
}

static void metrics(struct http_call *c)
{
    const char *names = http_text(c, "names");

    metrics_write(api_server(c), c->caller, names == NULL || strcmp(names, "new") != 0,
                  &c->answer.body);
}

const struct http_route route_status = {
    .verb = "GET",
    .path = "/v1/status",
    .name = "get_status",
    .local = true,
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "The server, its jobs, and the problems that require intervention, worst first. "
               "A problem has `code`, `severity`, `sentence` (the message), `next` (a "
               "command to run in the server's directory), `page` and `place` (in the "
               "console), `job` or `group`, `outage` (whether it fails /healthz/jobs) "
               "and `since`. That is when this process first detected it, unless the "
               "record or transaction concerned has an age of its own. A node of a "
               "cluster adds `nodes`, with its `node` number and `role`, the `leader`, "
               "its `epoch`, the `count` of nodes, how many are `in_sync`, "
               "`tolerated_failures`, and the time of the last forced recovery "
               "(`recovered`); each is null if unknown. "
               "The entry of a replicated job has `replication`, with its `owner` "
               "(a peer address, or null) and its `processes`, this one first. "
               "Each has its address (`peer`) and `role`: starting, standby, "
               "taking-over, owner, handing-over, deposed or stopped. `reason` and "
               "`why` are the code and the text of why it waits or has stopped, "
               "and `warning` says that it may not truncate the state log, or why "
               "its copy was rebuilt. `takeovers` counts how often it has become "
               "the owner since it started, and `file_differs` is whether its job "
               "file differs from the deployed code. A standby has `caught_up` and "
               "`standby_lag_ms`, the time since it had all of the log; both are "
               "null without a copy. The owner has `unconfirmed_ms`, "
               "`unconfirmed_bytes` and `state_log_bytes`, and if it is another "
               "process, its own entry as `status`.",
    .quick = true,
    .handle = status_show,
};

const struct http_route route_status_unversioned = {
    .verb = "GET",
    .path = "/status",
    .name = "get_status_unversioned",
    .local = true,
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "The older name of /v1/status.",
    .quick = true,
    .unversioned = true,
    .handle = status_show,
};

const struct http_route route_metrics = {
    .verb = "GET",
    .path = "/metrics",
    .name = "get_metrics",
    .local = true,
    .scope = SCOPE_METRICS,
    .permission = PERMIT_FILTERED,
    .summary = "Metrics for Prometheus. "
               "They describe only this process. Those of a job with shards have the "
               "label `shard`. For a job or shard that runs elsewhere, there are only "
               "`leat_job_info`, `leat_job_state` and the metrics of replication. A "
               "group whose name is not UTF-8 has no series. With --kafka, the "
               "metrics and status fields of leat's own broker are absent.",
    .params = {{"names", HTTP_TEXT,
                "`new` leaves out the older names, four of which promtool rejects", HTTP_OPTIONAL}},
    .type = "text/plain; version=0.0.4",
    .quick = true,
    .unversioned = true,
    .handle = metrics,
};

static void acknowledge(struct http_call *c)
{
    const char *code = http_text(c, "code");
    const struct diagnostic_kind *kind = diagnostic_kind_find(bytes_str(code));
    struct err e = {0};

    if (kind == NULL) {
        (void)err_set(&e, LEAT_EINVAL, "no diagnostic has the code \"%.100s\"", code);
        http_answer_failed(&c->answer, &e);
        return;
    }
    json_put_open(&c->answer.body, NULL, '{');
    json_put_int(&c->answer.body, "acknowledged",
                 active_diagnostics_acknowledge(kind, http_text(c, "job")));
    json_put_close(&c->answer.body, '}');
}

const struct http_route route_diagnostics_acknowledge = {
    .verb = "POST",
    .path = "/v1/diagnostics/acknowledge",
    .name = "acknowledge_diagnostics",
    .shards = HTTP_SHARDS_JOB,
    .local = true,
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_ALTER_SERVER,
    .summary = "Removes the diagnostics with a code from this process's status, and returns their "
               "number. One whose cause remains returns when its job is loaded again.",
    .members = {{"code", HTTP_TEXT, "the code, as in `diagnostics` of /v1/status", HTTP_REQUIRED},
                {"job", HTTP_TEXT, "only those of this job", HTTP_OPTIONAL}},
    .handle = acknowledge,
};
