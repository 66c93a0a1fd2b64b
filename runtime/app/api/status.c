// SPDX-License-Identifier: Apache-2.0
//
// Status, metrics and health.
#include "runtime/app/api/api.h"
#include "runtime/app/metrics.h"
#include "runtime/base/address.h"

static void status_show(struct http_call *c)
{
    struct server *s = api_server(c);
    struct buf *out = &c->answer.body;
    struct hosted_job **jobs;
    size_t n;

    buf_printf(out, "{\"version\":\"%s\",\"kafka\":", LEAT_VERSION);
    json_write_text(bytes_str(server_home(s)->address), out);
    buf_printf(out, ",\"http\":\"%s\",\"uptime_ms\":%lld",
               address_text(server_settings(s)->http_host, server_http_port(s)).text,
               (long long)server_uptime_ms(s));
    server_home(s)->ops->status(server_home(s), out);
    buf_append_str(out, ",\"jobs\":[");
    n = server_jobs_lock(s, &jobs);
    for (size_t i = 0; i < n; i++) {
        buf_append_str(out, i ? ",\n " : "\n ");
        hosted_job_status(jobs[i], out);
    }
    server_jobs_unlock(s);
    buf_append_str(out, "]}\n");
}

static void metrics(struct http_call *c)
{
    struct server *s = api_server(c);
    struct buf *out = &c->answer.body;
    struct hosted_job **jobs;
    size_t n;

    server_home(s)->ops->metrics(server_home(s), out);
    n = server_jobs_lock(s, &jobs);
    metrics_write(jobs, n, out);
    server_jobs_unlock(s);
}

// Lists what has stopped. The server itself is well when it can answer: ending it would take the
// broker from everybody because one job has a mistake.
static bool is_healthy(struct http_call *c)
{
    struct server *s = api_server(c);
    struct buf *out = &c->answer.body;
    struct hosted_job **jobs;
    size_t n;
    struct job_status status;
    bool healthy = true;

    n = server_jobs_lock(s, &jobs);
    for (size_t i = 0; i < n; i++) {
        hosted_job_read(jobs[i], &status);
        if (status.state == JOB_STOPPED)
            buf_printf(out, "job %s has stopped: %s\n", hosted_job_name(jobs[i]), status.why);
        else if (hosted_job_cannot_publish(&status))
            buf_printf(out, "job %s cannot publish: %s\n", hosted_job_name(jobs[i]), status.why);
        else
            continue;
        healthy = false;
    }
    server_jobs_unlock(s);
    return healthy;
}

static void health(struct http_call *c)
{
    buf_append_str(&c->answer.body, "ok\n");
    (void)is_healthy(c);
}

static void health_of_jobs(struct http_call *c)
{
    if (is_healthy(c))
        buf_append_str(&c->answer.body, "ok\n");
    else
        c->answer.status = 503;
}

const struct http_route route_status_unversioned = {
    .verb = "GET",
    .path = "/status",
    .name = "get_status_unversioned",
    .scope = SCOPE_READ,
    .summary = "The server and its jobs, as `leat status --json` prints them.",
    .prompt = true,
    .unversioned = true,
    .handle = status_show,
};

const struct http_route route_metrics = {
    .verb = "GET",
    .path = "/metrics",
    .name = "get_metrics",
    .scope = SCOPE_METRICS,
    .summary = "Metrics for Prometheus.",
    .type = "text/plain; version=0.0.4",
    .prompt = true,
    .unversioned = true,
    .handle = metrics,
};

const struct http_route route_health = {
    .verb = "GET",
    .path = "/healthz",
    .name = "get_health",
    .scope = SCOPE_NONE,
    .summary = "Answers 200 while the server lives, and names the jobs that have stopped.",
    .type = "text/plain",
    .prompt = true,
    .unversioned = true,
    .handle = health,
};

const struct http_route route_health_jobs = {
    .verb = "GET",
    .path = "/healthz/jobs",
    .name = "get_health_of_jobs",
    .scope = SCOPE_NONE,
    .summary = "Answers 503 when a job has stopped or cannot publish.",
    .type = "text/plain",
    .prompt = true,
    .unversioned = true,
    .handle = health_of_jobs,
};
