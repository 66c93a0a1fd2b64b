// SPDX-License-Identifier: Apache-2.0
//
// The backend of a node in a cluster: the embedded backend with a replicated broker, and with the
// jobs' state logs in that broker's partitions.
#include "runtime/auth/authorizer.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/broker/access_control.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/cluster/cluster.h"
#include "runtime/cluster/membership.h"
#include "runtime/io/lease.h"
#include "runtime/server/backend_embedded.h"
#include "runtime/server/failover/job_state_topic.h"
#include "runtime/server/failover/partition_state_log.h"
#include "runtime/server/node_role.h"
#include "runtime/server/node_state.h"
#include "runtime/server/server.h"

// A shipment costs one sync on each node, which it shares with the clients' records.
enum { SHIP_EVERY_MS = 10 };
enum { OVERDUE_TIMEOUTS = 4 }; // the election timeouts that one write or sync may take

struct cluster_backend {
    struct embedded_backend embedded;
    struct backend_ops ops;
};

static struct cluster_backend *own_of(struct backend *h)
{
    return container_of(h, struct cluster_backend, embedded.backend);
}

static void on_role_changed(void *arg)
{
    struct cluster_backend *own = arg;

    partition_logs_wake(own->embedded.backend.logs);
    if (own->embedded.config->wake != NULL) {
        own->embedded.config->wake();
    }
}

static bool uses_state_log(void *logs, const char *topic)
{
    return partition_logs_use(logs, topic);
}

// A wrong clock makes tokens and sessions seem expired.
static bool can_judge_credentials(void *cluster)
{
    struct cluster_status status;

    cluster_status(cluster, &status);
    return (node_has_current_metadata(&status) && !node_has_wrong_clock(&status)) ||
           fail_switch("refuse_with_stale_metadata");
}

static int backend_open_state_log(struct backend *h, const struct backend_shard *shard,
                                  struct state_log **out, struct err *e)
{
    (void)e;
    *out = partition_log_open(h->logs, shard);
    return 0;
}

static void backend_close_state_log(struct backend *h, struct state_log *log)
{
    (void)h;
    partition_log_close(log);
}

static size_t backend_list_peers(struct backend *h, struct buf *addresses)
{
    struct cluster_status status;
    size_t n = 0;

    cluster_status(h->cluster, &status);
    for (int32_t i = 0; i < status.state.n_nodes; i++) {
        const struct node_record *node = &status.state.nodes[i];
        struct address peer = address_text(node->peer.host, node->peer.port);

        if (node->id.number != status.role.node) {
            buf_append(addresses, peer.text, strlen(peer.text) + 1);
            n++;
        }
    }
    return n;
}

static int backend_start(struct backend *h, struct err *e)
{
    int rc = embedded_backend_listen(&own_of(h)->embedded, e);

    if (rc == 0) {
        rc = lease_start(h->lease, e);
    }
    return rc == 0 ? cluster_start(h->cluster, e) : rc;
}

static void backend_stop(struct backend *h)
{
    lease_stop(h->lease);
    partition_logs_detach(h->logs);
    cluster_stop(h->cluster);
    if (h->broker != NULL) {
        broker_stop(h->broker);
    }
    cluster_free(h->cluster);
    h->cluster = NULL;
}

static void backend_free(struct backend *h)
{
    ASSERT(h->cluster == NULL);
    embedded_backend_deinit(&own_of(h)->embedded);
    partition_logs_free(h->logs);
    lease_free(h->lease);
    heap_free(own_of(h));
}

static void extend_ops(struct cluster_backend *own)
{
    own->ops = *own->embedded.backend.ops;
    own->ops.start = backend_start;
    own->ops.stop = backend_stop;
    own->ops.free = backend_free;
    own->ops.open_state_log = backend_open_state_log;
    own->ops.close_state_log = backend_close_state_log;
    own->ops.list_peers = backend_list_peers;
    own->embedded.backend.ops = &own->ops;
}

static int open_broker(struct backend *h, const struct broker_config *config, struct err *e)
{
    int rc = broker_open(&h->broker, config, e);

    if (rc != LEAT_ECORRUPT && rc != LEAT_ESQL) { // LEAT_ESQL means a damaged schema
        return rc;
    }
    struct node_file self = membership_identity(cluster_membership(h->cluster));
    if (self.is_founder && !self.has_log) {
        return err_wrap(e, rc,
                        "this node cannot form the cluster. No other node has its data, so do not "
                        "empty the directory, but restore it from a backup");
    }
    return err_wrap(e, rc,
                    "this node cannot start. If the other nodes work, empty its data directory, "
                    "and they fill it again");
}

int backend_open_cluster(struct backend **out, const struct server_config *c,
                         struct peer_port *port, struct err *e)
{
    struct cluster_backend *own = heap_zalloc(sizeof *own);
    struct backend *h = *out = &own->embedded.backend;
    struct cluster_config node = {.nodes = &c->nodes,
                                  .data_dir = c->data_dir,
                                  .port = port,
                                  .changed = on_role_changed,
                                  .arg = own};
    struct broker_config broker;

    embedded_backend_init(&own->embedded, c, &broker);
    extend_ops(own);
    h->ship_every_ms = SHIP_EVERY_MS;
    h->logs = partition_logs_new();
    h->lease = lease_new(&(struct lease_config){
        .data_dir = c->data_dir,
        .overdue_ms = OVERDUE_TIMEOUTS * c->nodes.timeout_ms,
        .ignores_full = true, // the leader knows which nodes have space (cluster/lead_step.h)
        .changed = on_role_changed,
        .arg = own});
    node.lease = h->lease;
    int rc = cluster_open(&h->cluster, &node, e);
    if (rc == 0) {
        broker.replicated = true;
        broker.lease = h->lease;
        broker.uses_state_log = uses_state_log;
        broker.uses_state_log_arg = h->logs;
        broker.node_id = cluster_node(h->cluster);
        rc = open_broker(h, &broker, e);
    }
    if (rc == 0 && membership_identity(cluster_membership(h->cluster)).is_founder) {
        rc = job_state_topics_seed(h->broker, c->data_dir, e);
    }
    if (rc == 0) {
        struct declared_settings declared = node_declared_settings(c);
        bool forms = membership_identity(cluster_membership(h->cluster)).is_founder &&
                     metadata_log_applied(h->broker) == 0;

        rc = settings_submission_prepare(h->broker, &declared, forms, e);
    }
    if (rc == 0) {
        rc = cluster_attach(h->cluster, h->broker, e);
    }
    if (rc == 0) {
        partition_logs_attach(h->logs, h->broker, h->cluster, port);
        authorizer_set_freshness_check(broker_authorizer(h->broker), can_judge_credentials,
                                       h->cluster);
    }
    return rc;
}
