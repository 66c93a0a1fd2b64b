// SPDX-License-Identifier: Apache-2.0
//
// The backend that stores topics in an external Kafka cluster. No broker is started, and the server
// does not wait for the cluster: jobs open their databases and serve queries while it is
// unreachable.
//
// Offsets are valid in one cluster only, and older client libraries do not support topic ids. So a
// job database stores its cluster id, which is checked before each batch:
//
//   the connected cluster      the database has   the job
//   has not responded yet      anything           waits
//   is A                       no cluster id      commits A to its database, then runs
//   is A                       A                  runs
//   is A                       B                  stops
//   is A, --accept-cluster A   B                  commits A to its database, then runs
//
// Once a job has read anything, --prefix must not change either. The job keeps a record of its
// publishing progress in the cluster, and would not find it under another prefix.
//
// --accept-cluster changes no offsets. The job still checks that the new cluster has the last
// record that the job read, and the job's record of its publishing progress.
#include "runtime/jobs/broker_backend.h"

#include <stdio.h>
#include <unistd.h>

#include "projections/jobfile.h"
#include "runtime/engine/restore/restore_state.h"
#include "runtime/io/lease.h"
#include "runtime/server/failover/process_announcement.h"
#include "runtime/server/monitor/prometheus.h"
#include "runtime/server/server.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/datadir.h"
#include "runtime/connect/kafka/entity_topic_monitor.h"
#include "runtime/connect/kafka/external_cluster.h"
#include "runtime/connect/kafka/publisher.h"
#include "runtime/connect/kafka/source.h"
#include "runtime/connect/kafka/state_topic.h"
#include "runtime/record/json_put.h"

struct external_backend {
    struct backend backend;
    const struct server_config *config;
    struct datadir dir;
    struct external *external; // the connection to the cluster; NULL before backend_start
    struct address host;       // this server's address, which other servers show to users
    pthread_mutex_t lock;      // guards `election`
    struct election *election; // the election of owners; NULL before the first state log is opened
};

struct external_io {
    struct job_io io;
    struct external_backend *backend;
    struct external_job job;
    struct store *store;
    struct jobfile_origin origin;        // cluster id and prefix, as stored in the job database
    struct entity_topic_monitor *topics; // NULL unless the job has entities
};

static struct external_backend *own_of(struct backend *h)
{
    return container_of(h, struct external_backend, backend);
}

// --- job I/O ---

// Checks that a job may switch from its stored cluster id and prefix to the current ones.
static int io_check_move(const struct external_io *p, const char *id, struct err *e)
{
    const struct server_config *c = p->backend->config;
    const struct jobfile_origin *was = &p->origin;

    if (was->cluster_id[0] == 0 ||
        (c->accepted_cluster != NULL && strcmp(c->accepted_cluster, id) == 0))
        return 0;
    if (strcmp(was->cluster_id, id) != 0)
        return err_set(e, LEAT_ESTOPPED,
                       "the job's offsets are from cluster %s, but %.120s is cluster %s: correct "
                       "the address, or start over with another --data; if this cluster has "
                       "replaced the other, start once with --accept-cluster %s",
                       was->cluster_id, c->cluster->access.brokers, id, id);
    if (was->used)
        return err_set(e, LEAT_ESTOPPED,
                       "the job has run with --prefix %s, not %s: use that prefix again; to change "
                       "it on purpose, start once with --accept-cluster %s",
                       was->prefix, c->cluster->prefix, id);
    return 0;
}

static bool io_is_at(const struct external_io *p, const char *id)
{
    return strcmp(p->origin.cluster_id, id) == 0 &&
           strcmp(p->origin.prefix, p->backend->config->cluster->prefix) == 0;
}

static int io_join_cluster(struct external_io *p, const char *id, struct err *e)
{
    const char *prefix = p->backend->config->cluster->prefix;
    int rc = jobfile_origin_get(p->store, &p->origin, e);

    if (rc != 0 || io_is_at(p, id))
        return rc;
    rc = io_check_move(p, id, e);
    if (rc == 0)
        rc = jobfile_origin_put(p->store, id, prefix, e);
    if (rc == 0 && p->origin.used)
        trace_job(TRACE_INFO, p->job.name,
                  "has moved from cluster %s, prefix %s to cluster %s, prefix %s",
                  p->origin.cluster_id, p->origin.prefix, id, prefix);
    return rc == 0 ? jobfile_origin_get(p->store, &p->origin, e) : rc;
}

static int io_admit(struct job_io *io, struct err *e)
{
    struct external_io *p = container_of(io, struct external_io, io);
    struct external_status s;

    external_status(p->backend->external, &s);
    if (!s.reached)
        return err_set(e, s.why[0] != 0 ? LEAT_ECONNECT : LEAT_EAGAIN, "%s", s.why);
    const char *id = s.cluster_id[0] != 0 ? s.cluster_id : "unnamed"; // a cluster may have no id
    int rc = io_is_at(p, id) ? 0 : io_join_cluster(p, id, e);
    return rc == 0 && p->topics != NULL ? entity_topic_monitor_check(p->topics, e) : rc;
}

static void io_detach(struct job_io *io)
{
    entity_topic_monitor_free(container_of(io, struct external_io, io)->topics);
    external_publisher_free(io->publisher);
    external_source_free(io->source);
    heap_free(container_of(io, struct external_io, io));
}

static bool is_restored(struct store *s)
{
    int64_t flags = 0;

    return s != NULL && s->ops->number_get(s, NUMBER(RESTORE), &flags, &(struct err){0}) == 1 &&
           (flags & RESTORE_MARKED);
}

static struct job_io *backend_attach(struct backend *h, const struct job_io_owner *job)
{
    static const struct job_io_ops ops = {.admit = io_admit, .detach = io_detach};
    struct external_io *p = heap_alloc(sizeof *p);
    struct external_backend *own = own_of(h);

    *p = (struct external_io){.io.ops = &ops, .backend = own, .store = job->store};
    p->job = (struct external_job){.name = job->plan->job,
                                   .version = job->plan->version,
                                   .shard = job->plan->shard.index,
                                   .n_shards = job->plan->shard.count,
                                   .host = own->host.text,
                                   .is_restored = is_restored(job->store),
                                   .wake = job->wake,
                                   .arg = job->arg};
    pthread_mutex_lock(&own->lock);
    if (own->election != NULL)
        p->job.candidate = election_find(own->election, p->job.name, p->job.shard);
    pthread_mutex_unlock(&own->lock);
    p->io.source = external_source_new(own->external, &p->job);
    p->io.publisher = external_publisher_new(own->external, &p->job);
    if (plan_commands(job->plan) != NULL)
        p->topics = entity_topic_monitor_new(own->external, &p->job, plan_commands(job->plan));
    return &p->io;
}

static int backend_check_file(struct backend *h, const char *path, struct err *e)
{
    struct jobfile_origin origin;
    int rc = jobfile_origin_peek(path, &origin, e);

    (void)h;
    if (rc != 0 || !origin.used || origin.cluster_id[0] != 0)
        return rc;
    return err_set(
        e, LEAT_EINVAL,
        "%s has offsets of the embedded broker, which are invalid on an external Kafka cluster: "
        "move the job's directory back, or move it away to let the job start over",
        path);
}

// --- replication ---

static void on_lease_changed(void *arg)
{
    struct external_backend *own = arg;

    pthread_mutex_lock(&own->lock);
    if (own->election != NULL)
        election_set_disk(own->election, lease_disk(own->backend.lease));
    pthread_mutex_unlock(&own->lock);
}

// Starts the lease. With --replicate, the session in each job's group is its other half
// (connect/kafka/election.h).
static int start_lease(struct external_backend *own, struct err *e)
{
    const struct server_config *c = own->config;

    own->backend.lease =
        lease_new(&(struct lease_config){.data_dir = c->data_dir,
                                         .overdue_ms = c->replication.session_timeout_ms,
                                         .ignores_errors = !c->replication.enabled,
                                         .changed = on_lease_changed,
                                         .arg = own});
    return lease_start(own->backend.lease, e);
}

static void open_election(struct external_backend *own, const char *peer)
{
    pthread_mutex_lock(&own->lock);
    if (own->election == NULL)
        own->election = election_new(own->external, peer);
    pthread_mutex_unlock(&own->lock);
    on_lease_changed(own);
}

int backend_external_announce(struct backend *h, const char *peer, struct err *e)
{
    open_election(own_of(h), peer);
    return election_announce(own_of(h)->election, e);
}

static int backend_open_state_log(struct backend *h, const struct backend_shard *shard,
                                  struct state_log **out, struct err *e)
{
    struct external_backend *own = own_of(h);
    struct candidate *candidate = NULL;

    open_election(own, shard->peer);
    int rc = election_enter(own->election, shard->job, shard->index, shard->count, &candidate, e);
    if (rc == 0)
        *out = state_topic_open(own->external, candidate, shard->job, shard->index, shard->count,
                                shard->plan);
    return rc;
}

static void backend_close_state_log(struct backend *h, struct state_log *log)
{
    (void)h;
    state_topic_close(log);
}

static size_t backend_list_peers(struct backend *h, struct buf *addresses)
{
    struct external_backend *own = own_of(h);

    pthread_mutex_lock(&own->lock);
    size_t n = own->election != NULL ? election_list_peers(own->election, addresses) : 0;
    pthread_mutex_unlock(&own->lock);
    return n;
}

static struct peer_levels backend_peer_levels(struct backend *h)
{
    struct external_backend *own = own_of(h);
    struct peer_levels levels = {.common = FEATURE_LEVEL};

    pthread_mutex_lock(&own->lock);
    if (own->election != NULL)
        levels = election_peer_levels(own->election);
    pthread_mutex_unlock(&own->lock);
    return levels;
}

// --- status and metrics ---

static bool is_reachable(const struct external_status *s)
{
    return s->reached && s->why[0] == 0;
}

static struct process_clocks compare_clocks(struct external_backend *own)
{
    struct process_clocks clocks = {0};

    pthread_mutex_lock(&own->lock);
    if (own->election != NULL)
        clocks = election_clocks(own->election);
    pthread_mutex_unlock(&own->lock);
    return clocks;
}

static void backend_health(struct backend *h, struct backend_health *out)
{
    struct external_status s;

    external_status(own_of(h)->external, &s);
    if (s.reached)
        snprintf(out->about, sizeof out->about, "cluster %s  %d broker%s  prefix %s  librdkafka %s",
                 s.cluster_id, s.n_brokers, s.n_brokers == 1 ? "" : "s",
                 own_of(h)->config->cluster->prefix, s.library);
    if (s.reached)
        snprintf(out->deployment, sizeof out->deployment, "%s/%s", s.cluster_id,
                 own_of(h)->config->cluster->prefix);
    out->no_response = !s.reached;
    snprintf(out->error, sizeof out->error, "%s", s.why);
    snprintf(out->missing_checks, sizeof out->missing_checks, "%s", s.limitation);

    struct process_clocks clocks = compare_clocks(own_of(h));
    out->clock_skew_ms = process_clocks_skew(&clocks);
    out->is_clock_wrong = process_clocks_is_wrong(&clocks);
}

static void backend_status(struct backend *h, struct buf *json)
{
    const struct external_config *c = own_of(h)->config->cluster;
    struct external_status s;

    external_status(own_of(h)->external, &s);
    const char *silent = s.why[0] != 0 ? "unreachable" : "connecting";
    json_put_text(json, "cluster_id", s.cluster_id);
    json_put_open(json, "cluster", '{');
    json_put_int(json, "brokers", s.n_brokers);
    json_put_text(json, "state", is_reachable(&s) ? "ok" : silent);
    json_put_text(json, "why", s.why);
    json_put_string(json, "prefix", bytes_str(c->prefix));
    json_put_text(json, "delivery", c->at_least_once ? "at-least-once" : "exactly-once");
    json_put_string(json, "library", bytes_str(s.library));
    json_put_string(json, "lacks", bytes_str(s.limitation));
    json_put_close(json, '}');
}

static void backend_metrics(struct backend *h, struct prometheus *out)
{
    struct external_status s;

    external_status(own_of(h)->external, &s);
    prometheus_put(out, "leat_cluster_reachable", is_reachable(&s));
    prometheus_put(out, "leat_cluster_brokers", s.n_brokers);
    prometheus_put(out, "leat_cluster_library_lacks", s.limitation[0] != 0);
}

// --- lifecycle ---

// Returns the HTTP address, with the host name in place of a loopback or wildcard address.
static struct address host_of(const struct listener_config *c)
{
    struct address name = {""};

    if ((!address_is_loopback(c->host) && !address_is_wildcard(c->host)) ||
        gethostname(name.text, ADDRESS_HOST_SIZE - 1) != 0)
        snprintf(name.text, sizeof name.text, "%s", c->host);
    return c->port != 0 ? address_text(name.text, c->port) : name;
}

static int backend_start(struct backend *h, struct err *e)
{
    struct external_backend *own = own_of(h);

    h->address = own->config->cluster->access.brokers;
    int rc = start_lease(own, e);
    return rc == 0 ? external_open(&own->external, own->config->cluster, e) : rc;
}

static void backend_free(struct backend *h)
{
    struct external_backend *own = own_of(h);

    lease_free(h->lease);
    election_free(own->election);
    pthread_mutex_destroy(&own->lock);
    if (own->external != NULL)
        external_close(own->external);
    datadir_close(&own->dir);
    heap_free(own);
}

static const struct backend_ops backend_ops = {.start = backend_start,
                                               .free = backend_free,
                                               .check_file = backend_check_file,
                                               .attach = backend_attach,
                                               .status = backend_status,
                                               .metrics = backend_metrics,
                                               .health = backend_health,
                                               .open_state_log = backend_open_state_log,
                                               .close_state_log = backend_close_state_log,
                                               .peer_levels = backend_peer_levels,
                                               .list_peers = backend_list_peers};

int backend_open_external(struct backend **out, const struct server_config *c, struct err *e)
{
    struct external_backend *own = heap_alloc(sizeof *own);

    *own = (struct external_backend){
        .backend.ops = &backend_ops, .config = c, .host = host_of(c->http.at)};
    pthread_mutex_init(&own->lock, NULL);
    own->backend.ship_every_ms = c->cluster->every_ms;
    *out = &own->backend;
    return datadir_open(&own->dir, fs_posix(), c->data_dir, DATADIR_EXTERNAL, e);
}
