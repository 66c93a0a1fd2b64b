// SPDX-License-Identifier: Apache-2.0
//
// Health probes for supervisors, load balancers and paging. They decide nothing themselves:
//
//   probe                shows
//   /healthz             that the process responds, and the outages of jobs in the list of problems
//   /readyz              that the state (node_state.h) is neither starting nor stopping
//   /healthz/serving     that the state is serving
//   /healthz/jobs        that no problem of the service (service_problems.h) is an outage
//   /healthz/stoppable   that the service would continue without this process (stop_check.h)
#include "runtime/api/route_helpers.h"
#include "runtime/server/monitor/status_json.h"
#include "runtime/server/monitor/stop_check.h"

enum { STALE_MS = 1000 };

// --- the state ---

static void show_state(struct http_call *c)
{
    enum node_state state = server_node_state(api_server(c));
    const bool *passes = c->route->arg;

    if (passes[state]) {
        buf_append_str(&c->answer.body, "ok\n");
        return;
    }
    c->answer.status = 503;
    buf_printf(&c->answer.body, "%s: %s\n", node_state_name(state), node_state_text(state));
}

// Responds on the polling thread, because all workers may be waiting for a disk.
static bool show_state_at_once(struct http_call *c)
{
    if (!http_call_suspend(c)) {
        return false;
    }
    show_state(c);
    http_call_finish(c);
    return true;
}

// --- the problems ---

// Locks the monitor. A caller without a credential cannot make it check more than once a second.
static struct monitor *lock_monitor(struct http_call *c)
{
    return monitor_recent(api_server(c), c->caller->kind == CALLER_NOBODY ? STALE_MS : 0);
}

// Appends a line for each outage, and returns whether there is one. The line of a job that the
// caller may not read is generic, and the others have no details.
static bool append_outages(struct http_call *c, const struct problems *all, bool only_of_jobs)
{
    struct buf *out = &c->answer.body;
    size_t before = out->n;
    bool is_hidden = false;

    for (size_t i = 0; i < all->n; i++) {
        const struct problem *p = &all->list[i];

        if (p->outage == NULL || (only_of_jobs && p->job == NULL)) {
            continue;
        }
        if (p->job == NULL || status_shows_problem(c->caller, p)) {
            buf_printf(out, "%s\n", p->outage);
        } else {
            is_hidden = true;
        }
    }
    if (is_hidden) {
        buf_append_str(out, "a job has stopped or cannot publish; `leat status` shows which\n");
    }
    return out->n > before;
}

// Always responds with 200, because restarting the server for one job's error would take the broker
// away from all clients.
static void show_liveness(struct http_call *c)
{
    struct monitor *m = monitor_recent(api_server(c), STALE_MS);

    buf_append_str(&c->answer.body, "ok\n");
    (void)append_outages(c, &m->service_problems, true);
    monitor_unlock(m);
}

static void show_outages(struct http_call *c)
{
    struct monitor *m = lock_monitor(c);

    if (append_outages(c, &m->service_problems, false)) {
        c->answer.status = 503;
    } else {
        buf_append_str(&c->answer.body, "ok\n");
    }
    monitor_unlock(m);
}

static void show_stoppable(struct http_call *c)
{
    struct monitor *m = lock_monitor(c);
    const char *obstacle = stop_check_obstacle(&m->snapshot);

    monitor_unlock(m);
    c->answer.status = obstacle != NULL ? 503 : 200;
    buf_printf(&c->answer.body, "%s\n", obstacle != NULL ? obstacle : "ok");
}

#define PROBE                                                                                      \
    .verb = "GET", .local = true, .scope = SCOPE_NONE, .permission = PERMIT_ANY_CALLER,            \
    .type = "text/plain", .quick = true

const struct http_route route_health = {
    PROBE,
    .path = "/healthz",
    .name = "get_health",
    .summary = "Returns 200 while the server is alive, and names the jobs that have stopped. "
               "The response may be a second old.",
    .unversioned = true,
    .handle = show_liveness,
};

const struct http_route route_health_jobs = {
    PROBE,
    .path = "/healthz/jobs",
    .name = "get_health_of_jobs",
    .summary = "Returns 503 when a job has stopped, cannot publish, has lost its owner or cannot "
               "continue, on whichever node or process it runs. A missing leader counts after "
               "5 s, commits that are not replicated after 10 s, and a job that waits or has "
               "no owner after a minute. "
               "For a caller without credentials on a server that requires them, the "
               "response may be a second old.",
    .unversioned = true,
    .handle = show_outages,
};

const struct http_route route_health_serving = {
    PROBE,
    .path = "/healthz/serving",
    .name = "get_serving",
    .summary = "Returns 200 only while this node or process can serve requests. It is the check "
               "for load balancers. "
               "Like /readyz, it needs no worker thread. "
               "A 503 names the server's `state`, which /v1/status and "
               "/v1/nodes also show: starting, stopping, stalled (a write has hung "
               "for 10 s, or a follower cannot store metadata), catching-up (a "
               "follower lacks metadata), cut-off (it reaches no leader, no "
               "external Kafka cluster, or no process that runs a job) or "
               "clock-skew. A follower serves by forwarding, even while it still "
               "copies records.",
    .handle = show_state,
    .try_async = show_state_at_once,
    .arg = (const bool[NODE_STATES]){[NODE_SERVING] = true},
};

const struct http_route route_health_stoppable = {
    PROBE,
    .path = "/healthz/stoppable",
    .name = "get_stoppable",
    .summary = "Returns 200 if writes and jobs would continue without this node or process. "
               "A node must serve, and a majority must be in sync and serve without it. "
               "With --replicate, another serving process must run each job and shard, or "
               "have a current copy of it. "
               "For a caller without credentials on a server that requires them, the "
               "response may be a second old.",
    .handle = show_stoppable,
};

const struct http_route route_readiness = {
    PROBE,
    .path = "/readyz",
    .name = "get_readiness",
    .summary = "Returns 200 from the time that all ports listen until the server begins to stop. "
               "It does so also without a leader.",
    .handle = show_state,
    .try_async = show_state_at_once,
    .arg = (const bool[NODE_STATES]){[NODE_CATCHING_UP] = true,
                                     [NODE_SERVING] = true,
                                     [NODE_CUT_OFF] = true,
                                     [NODE_CLOCK_SKEW] = true,
                                     [NODE_STALLED] = true},
};
