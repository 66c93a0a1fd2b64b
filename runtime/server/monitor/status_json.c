// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/status_json.h"

#include <unistd.h>

#include "runtime/server/monitor/shard_status.h"
#include "runtime/server/server_hardening.h"
#include "runtime/server/listeners.h"
#include "runtime/base/host_port_address.h"
#include "runtime/http/request_stats.h"
#include "runtime/record/diagnostic_json.h"
#include "runtime/record/json_put.h"
#include "runtime/server/monitor/node_snapshot.h"

enum { QUIET_MS = 30000 };

static void write_machine(struct monitor *m, struct buf *json)
{
    struct broker *broker = server_home(m->server)->broker;
    const struct server_snapshot *f = &m->snapshot;
    struct broker_stats stats = {0};

    if (broker != NULL)
        broker_stats(broker, &stats);
    json_put_open(json, "machine", '{');
    json_put_count(json, "disk_free_bytes", f->disk_total > 0 ? f->disk_free : -1);
    json_put_count(json, "disk_total_bytes", f->disk_total > 0 ? f->disk_total : -1);
    json_put_count(json, "disk_lasts_ms", f->disk_lasts_ms > 0 ? f->disk_lasts_ms : -1);
    json_put_int(json, "memory_bytes", f->memory.resident);
    json_put_int(json, "memory_budget_bytes", f->memory.budget);
    json_put_count(json, "kafka_connections", broker != NULL ? stats.connections : -1);
    json_put_int(json, "http_streams", http_load(server_http(m->server)).streams);
    json_put_close(json, '}');
}

// A job that has read nothing counts as idle since the server's start.
void status_write_job(const struct monitor *m, const struct job_snapshot *j, struct buf *json)
{
    int64_t since = j->read_ms != 0 ? j->read_ms : m->started_wall_ms;
    bool quiet = j->status.done && m->snapshot.now - since >= QUIET_MS;

    buf_append_bytes(json, j->members);
    json_put_real(json, "in_per_s", j->in_per_s);
    json_put_real(json, "out_per_s", j->out_per_s);
    json_put_time(json, "quiet_since", quiet ? since : INT64_MIN);
    json_put_time(json, "event_time", j->status.watermark);
    if (j->partial != NULL)
        partial_results_json(j->partial, json);
}

bool status_shows_problem(const struct http_caller *caller, const struct problem *p)
{
    if (p->job != NULL)
        return caller_may_read_job(caller, p->job);
    if (p->kind == PROBLEM_OVER_BUDGET && !caller_sees_all(caller)) // its sentence names jobs
        return false;
    if (p->group == NULL)
        return caller_may(caller, PERMIT_DESCRIBE_SERVER, BYTES_NULL);
    // The sentence about removed records also names a topic.
    return p->kind == PROBLEM_RECORDS_REMOVED
               ? caller_sees_all(caller)
               : caller_may(caller, PERMIT_DESCRIBE_GROUP, bytes_str(p->group));
}

static bool shows_diagnostic(const void *caller, const char *job)
{
    return job != NULL ? caller_may_read_job(caller, job) : caller_sees_all(caller);
}

void status_write_problems(const struct monitor *m, const struct http_caller *caller,
                           struct buf *json)
{
    json_put_open(json, "problems", '[');
    for (size_t i = 0; i < m->service_problems.n; i++)
        if (m->service_problems.list[i].number != 0 &&
            status_shows_problem(caller, &m->service_problems.list[i]))
            problem_write(&m->service_problems.list[i], json);
    json_put_close(json, ']');
}

void status_write(struct monitor *m, const struct http_caller *caller, const char *gap,
                  struct buf *json)
{
    struct server *s = m->server;
    struct backend *backend = server_home(s);
    char name[ADDRESS_HOST_SIZE] = "";
    bool details = caller_may(caller, PERMIT_DESCRIBE_SERVER, BYTES_NULL);
    size_t n_jobs = 0;

    json_put_open(json, NULL, '{');
    json_put_text(json, "version", LEAT_VERSION);
    json_put_int(json, "level", feature_level());
    json_put_text(json, "state", node_state_name(m->snapshot.state));
    json_put_text(json, "kafka", backend->address);
    json_put_text(json, "http",
                  address_text(server_settings(s)->http.at[0].host, server_http_port(s)).text);
    json_put_text(json, "registry", server_registry_address(s));
    if (details)
        server_put_listeners(s, json);
    json_put_int(json, "uptime_ms", server_uptime_ms(s));
    if (details)
        backend->ops->status(backend, json);
    json_put_text(json, "name", gethostname(name, sizeof name - 1) == 0 ? name : "leat");
    json_put_time(json, "now", m->snapshot.now);
    json_put_bool(json, "broker", backend->broker != NULL);
    write_machine(m, json);
    if (details && m->snapshot.node != NULL)
        node_snapshot_write(m->snapshot.node, json);
    if (details)
        server_hardening_status(s, json);
    status_write_problems(m, caller, json);
    diagnostics_put_active(NULL, shows_diagnostic, caller, json);
    json_put_open(json, "jobs", '[');
    for (size_t i = 0; i < m->snapshot.n_jobs; i++) {
        if (!caller_may_read_job(caller, m->snapshot.jobs[i].name))
            continue;
        buf_printf(json, "%s%s", n_jobs++ > 0 ? "," : "", gap);
        status_write_job(m, &m->snapshot.jobs[i], json);
        if (m->snapshot.jobs[i].replicated)
            shard_status_write(m, &m->snapshot.jobs[i], json);
        json_put_close(json, '}');
    }
    json_put_close(json, ']');
    json_put_close(json, '}');
}
