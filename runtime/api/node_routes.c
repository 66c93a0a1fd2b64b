// SPDX-License-Identifier: Apache-2.0
//
// /v1/nodes: the status of a cluster's nodes, and the actions that change them. A follower forwards
// the actions like any other request.
#include "runtime/api/route_helpers.h"
#include "runtime/base/number.h"
#include "runtime/cluster/membership.h"
#include "runtime/http/forwarding.h"
#include "runtime/jobs/broker_backend.h"
#include "runtime/server/job_coverage.h"
#include "runtime/server/level_control.h"
#include "runtime/server/monitor/status_json.h"
#include "runtime/server/node_status.h"
#include "runtime/server/peers.h"

enum { LEADER_STATUS_MS = 1000 };

// Returns the cluster, or responds with 501 and returns NULL.
static struct cluster *require_cluster(struct http_call *c)
{
    struct cluster *cluster = server_home(api_server(c))->cluster;

    if (cluster == NULL) {
        http_answer_problem(&c->answer, 501, NULL,
                            "this server is not a node of a cluster: `leat status` shows its "
                            "state, and `leat docs cluster` how to create one");
    }
    return cluster;
}

// Returns whether another node leads, and has responded with its status.
static bool relay_leader_status(struct http_call *c, struct cluster *cluster)
{
    struct cluster_role role;
    struct err e = {0};
    int status = 0;

    cluster_role(cluster, &role);
    if (role.leader == role.node || role.leader_peer[0] == 0) {
        return false;
    }
    struct peer_request request = {.address = role.leader_peer,
                                   .target = "/v1/nodes?local=true",
                                   .timeout_ms = LEADER_STATUS_MS};
    if (peer_call_wait(server_peer_port(api_server(c)), &request, &status, &c->answer.body, &e) !=
            0 ||
        status != 200) {
        buf_clear(&c->answer.body);
        return false;
    }
    return true;
}

// Adds the problems to the object in the response. The node that the client has asked does that,
// because only it knows which of them the caller may see.
static void add_problems(struct http_call *c)
{
    struct buf *json = &c->answer.body;
    const uint8_t *end = json->n > 0 ? memrchr(json->p, '}', json->n) : NULL;

    if (end == NULL || http_is_forwarded(c)) {
        return;
    }
    struct monitor *m = monitor_refresh(api_server(c));

    json->n = (size_t)(end - json->p);
    status_write_problems(m, c->caller, json);
    monitor_unlock(m);
    json_put_close(json, '}');
}

static void list_nodes(struct http_call *c)
{
    struct cluster *cluster = require_cluster(c);

    if (cluster == NULL) {
        return;
    }
    if (http_bool(c, "local") || !relay_leader_status(c, cluster)) {
        node_status_write(api_server(c), &c->answer.body);
    }
    add_problems(c);
}

static void change_nodes(struct http_call *c)
{
    struct membership_request request = *(const struct membership_request *)c->route->arg;
    struct cluster *cluster = require_cluster(c);
    struct err e = {0};
    int64_t node = 0;

    if (cluster == NULL) {
        return;
    }
    if (request.action == MEMBERSHIP_ADD) {
        request.address = http_text(c, "address");
    } else if (number_parse_int(bytes_str(http_text(c, "node")), &node) != 0 || node < 1 ||
               node > INT32_MAX) {
        http_answer_problem(&c->answer, 400, "parameter",
                            "\"%s\" is not the number of a node: see `leat nodes status`",
                            http_text(c, "node"));
        return;
    }
    request.node = (int32_t)node;
    if ((request.action == MEMBERSHIP_REMOVE &&
         job_coverage_check_removal(api_server(c), request.node, &e) != 0) ||
        membership_run(cluster_membership(cluster), &request, &e) != 0) {
        e.code = e.code == LEAT_ELIMIT ? LEAT_EEXISTS : e.code;
        http_answer_failed(&c->answer, &e);
        return;
    }
    json_put_open(&c->answer.body, NULL, '{');
    json_put_int(&c->answer.body, "node", request.node);
    json_put_close(&c->answer.body, '}');
}

static void raise_level(struct http_call *c)
{
    struct err e = {0};
    int level = level_control_raise(api_server(c), &e);

    if (level < 0) {
        http_answer_failed(&c->answer, &e);
        return;
    }
    json_put_open(&c->answer.body, NULL, '{');
    json_put_int(&c->answer.body, "level", level);
    json_put_close(&c->answer.body, '}');
}

#define NODE_ACTION(name)                                                                          \
    .scope = SCOPE_ADMIN, .permission = PERMIT_ALTER_SERVER, .handle = change_nodes,               \
    .arg = (&(const struct membership_request){.action = (name)})

const struct http_route route_nodes = {
    .verb = "GET",
    .path = "/v1/nodes",
    .name = "list_nodes",
    .local = true,
    .scope = SCOPE_READ,
    .permission = PERMIT_DESCRIBE_SERVER,
    .summary = "The nodes of the cluster as the leader sees them, or this node if no leader "
               "responds, and how many of them may still fail. "
               "`job_at_risk` says that only one node has a job's state. Only the leader "
               "knows how far each follower is behind.",
    .params = {{"local", HTTP_BOOL, "this node's own view, without asking the leader",
                HTTP_OPTIONAL}},
    .handle = list_nodes,
};

const struct http_route route_node_add = {
    .verb = "POST",
    .path = "/v1/nodes",
    .name = "add_node",
    .summary = "Allows a new node to join the cluster, and returns its number.",
    .members = {{"address", HTTP_TEXT, "the HOST or HOST:PORT of its peer port", HTTP_REQUIRED}},
    NODE_ACTION(MEMBERSHIP_ADD),
};

const struct http_route route_node_remove = {
    .verb = "DELETE",
    .path = "/v1/nodes/:node",
    .name = "remove_node",
    .summary = "Removes a node for good. The response is 409 if writes would stop without it.",
    NODE_ACTION(MEMBERSHIP_REMOVE),
};

const struct http_route route_node_lead = {
    .verb = "POST",
    .path = "/v1/nodes/:node/lead",
    .name = "make_node_leader",
    .summary = "Hands leadership over to a node. The response is 409 if it is not in sync.",
    NODE_ACTION(MEMBERSHIP_LEAD),
};

const struct http_route route_level_raise = {
    .verb = "POST",
    .path = "/v1/level/raise",
    .name = "raise_level",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_ALTER_SERVER,
    .summary = "Raises the feature level to that of this release. The response is 409 while a "
               "node or a process runs an older one.",
    .handle = raise_level,
};
