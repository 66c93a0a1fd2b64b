// SPDX-License-Identifier: Apache-2.0
//
// Status polling between processes. A report is the JSON object {"status": {…}}, in which a reader
// ignores the fields that it does not know.
#include "runtime/server/peers.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/broker/storage/redaction_scheduler.h"
#include "runtime/cluster/cluster.h"
#include "runtime/http/forwarding.h"
#include "runtime/http/server.h"
#include "runtime/io/lease.h"
#include "runtime/io/tls.h"
#include "runtime/peer/peer_port.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/failover/job_location.h"
#include "runtime/server/failover/partition_state_log.h"
#include "runtime/server/job_coverage.h"
#include "runtime/server/server_internal.h"
#include "runtime/server/deploy/shard_votes.h"

enum {
    POLL_MS = 1000,
    HURRIED_POLL_MS = 150, // while a shard waits for the votes of others
    POLL_TIMEOUT_MS = 5000,
    FORGET_MS = 10 * 1000,
    REPORT_STUCK_MS = 3000,
    WARN_AFTER_FAILURES = 15, // more than a session timeout, after which a dead process is unlisted
    PEERS_MAX = 1024,
    REPORT_BYTES_MAX = 1024 * 1024,
};

struct peer {
    struct peers *all;
    char address[PEER_ADDRESS_SIZE];
    int64_t listed_ms, asked_ms;
    int64_t heard_ms; // 0 before the first report
    bool is_asked;    // a call is running, and points to this struct
    int n_failures;   // the failed polls in a row
    struct err failure;
    struct buf status, redactions, votes;
    bool lacks_lease;
    int64_t stuck_epoch;
};

struct peers {
    struct peer_port *port;
    void (*write_status)(struct server *s, struct buf *json); // for the main thread; may be NULL
    bool is_hurried;                   // the result of shard_votes_are_awaited
    bool is_named;                     // the port has the name of its cluster
    int64_t idle_epoch, idle_since_ms; // the epoch in which this node leads without serving, or 0

    pthread_mutex_t lock; // guards the fields below, and every struct peer
    struct peer **known;  // ordered by address
    size_t n_known, known_cap;
    struct buf report; // this process's latest one
    int64_t reported_ms;
};

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

// --- reading reports ---

static int read_report(struct peer *p, const struct peer_response *response, struct err *e)
{
    struct value report;
    struct arena a;

    if (response->status != 200 || response->body.n > REPORT_BYTES_MAX)
        return err_set(e, LEAT_EPROTO, "the process at %s sent no report, but status %d",
                       p->address, response->status);
    arena_init(&a);
    int rc = value_decode(FORMAT_JSON, buf_bytes(&response->body), &a, &report, e);
    if (rc == 0) {
        struct value status = json_get(&report, "status", &a);
        struct value redactions = json_get(&report, "redactions", &a);
        struct value votes = json_get(&report, "votes", &a);

        p->lacks_lease = json_get_flag(&report, "lacks_lease", &a);
        p->stuck_epoch = json_get_int(&report, "stuck_epoch", 0, &a);
        buf_clear(&p->redactions);
        if (redactions.type == VALUE_DOC_OBJECT)
            buf_append_bytes(&p->redactions, redactions.s);
        buf_clear(&p->votes);
        if (votes.type == VALUE_DOC_ARRAY)
            buf_append_bytes(&p->votes, votes.s);
        buf_clear(&p->status);
        if (value_is_object(&status) && (rc = value_write_json(&status, &p->status, e)) != 0)
            buf_clear(&p->status);
    }
    arena_deinit(&a);
    return rc == 0 ? 0 : err_wrap(e, rc, "the report of the process at %s", p->address);
}

static void on_report(void *arg, int rc, struct peer_response *response, const struct err *e)
{
    struct peer *p = arg;
    struct peers *all = p->all;

    pthread_mutex_lock(&all->lock);
    p->is_asked = false;
    p->failure = *e;
    if (rc == 0 && read_report(p, response, &p->failure) == 0) {
        p->heard_ms = now_ms();
        p->n_failures = 0;
    } else if (++p->n_failures == WARN_AFTER_FAILURES) {
        warn_server(
            CODE("peer-unreachable"), "peer", "requests cannot be forwarded: %s%s", p->failure.text,
            peer_port_is_local(all->port)
                ? "; if it is on another machine, start every process with the same --secret FILE"
                : "");
    }
    pthread_mutex_unlock(&all->lock);
}

// --- the known processes, under the lock ---

static void peer_free(struct peer *p)
{
    buf_deinit(&p->status);
    buf_deinit(&p->redactions);
    buf_deinit(&p->votes);
    heap_free(p);
}

// Returns the entry of an address, which it adds if necessary, or NULL if there are too many.
static struct peer *peer_at(struct peers *all, const char *address)
{
    size_t i = 0;

    while (i < all->n_known && strcmp(all->known[i]->address, address) < 0)
        i++;
    if (i < all->n_known && strcmp(all->known[i]->address, address) == 0)
        return all->known[i];
    if (all->n_known == PEERS_MAX || strlen(address) >= PEER_ADDRESS_SIZE)
        return NULL;

    struct peer *p = heap_zalloc(sizeof *p);
    p->all = all;
    snprintf(p->address, sizeof p->address, "%s", address);
    ARRAY_PUSH(all->known, all->n_known, all->known_cap, p);
    memmove(all->known + i + 1, all->known + i, (all->n_known - 1 - i) * sizeof *all->known);
    all->known[i] = p;
    return p;
}

static void poll_peer(struct peers *all, const char *address, int64_t now)
{
    static const struct peer_handler handler = {.done = on_report};
    struct peer *p =
        strcmp(address, peer_port_address(all->port)) != 0 ? peer_at(all, address) : NULL;

    if (p == NULL)
        return;
    p->listed_ms = now;
    int64_t every_ms = all->is_hurried && p->n_failures == 0 ? HURRIED_POLL_MS : POLL_MS;
    if (p->is_asked || (p->asked_ms != 0 && now - p->asked_ms < every_ms))
        return;
    p->is_asked = true;
    p->asked_ms = now;
    peer_call_release(peer_call_start(all->port,
                                      &(struct peer_request){.address = address,
                                                             .target = PEER_REPORT_PATH,
                                                             .timeout_ms = POLL_TIMEOUT_MS},
                                      &handler, p));
}

// Drops the processes that have left.
static void sweep_peers(struct peers *all, int64_t now)
{
    size_t n_kept = 0;

    for (size_t i = 0; i < all->n_known; i++) {
        struct peer *p = all->known[i];

        if (!p->is_asked && now - p->listed_ms >= FORGET_MS) {
            peer_free(p);
            continue;
        }
        all->known[n_kept++] = p;
    }
    all->n_known = n_kept;
}

// --- the main thread ---

// Returns the epoch in which this node has been the leader for a while without serving, or 0. An
// ordinary takeover is not reported, since the report would outlast it.
static int64_t stuck_epoch(struct server *s)
{
    struct cluster_role role = {0};
    struct peers *all = s->peers;

    if (s->backend->cluster != NULL)
        cluster_role(s->backend->cluster, &role);
    int64_t epoch = role.leader == role.node && role.kind != BROKER_SERVING ? role.epoch : 0;
    if (epoch != all->idle_epoch) {
        all->idle_epoch = epoch;
        all->idle_since_ms = now_ms();
    }
    return now_ms() - all->idle_since_ms >= POLL_MS ? epoch : 0;
}

static void write_report(struct server *s, struct buf *report)
{
    int64_t epoch = stuck_epoch(s);
    struct buf redactions = BUF_EMPTY;

    json_put_open(report, NULL, '{');
    if (epoch != 0)
        json_put_int(report, "stuck_epoch", epoch);
    if (!lease_is_held(s->backend->lease))
        json_put_bool(report, "lacks_lease", true);
    if (s->backend->cluster != NULL)
        redaction_report(s->backend->broker, &redactions);
    if (redactions.n > 0)
        json_put_raw(report, "redactions", buf_bytes(&redactions));
    buf_deinit(&redactions);
    shard_votes_report(s, report);
    if (s->peers->write_status != NULL) {
        struct buf status = BUF_EMPTY;

        s->peers->write_status(s, &status);
        json_put_raw(report, "status", buf_bytes(&status));
        buf_deinit(&status);
    }
    json_put_close(report, '}');
}

// Gives the port the name of the deployment, once the backend knows it.
static void name_cluster(struct server *s)
{
    struct backend_health health = {0};

    if (s->peers->is_named || s->backend->ops->health == NULL)
        return;
    s->backend->ops->health(s->backend, &health);
    s->peers->is_named = health.deployment[0] != 0;
    peer_port_set_cluster(s->peers->port, health.deployment);
}

void server_peers_tick(struct server *s)
{
    struct buf report = BUF_EMPTY, listed = BUF_EMPTY;
    struct peers *all = s->peers;
    int64_t now = now_ms();

    if (all == NULL)
        return;
    name_cluster(s);
    write_report(s, &report);
    all->is_hurried = shard_votes_are_awaited(s);
    if (s->backend->ops->list_peers != NULL)
        (void)s->backend->ops->list_peers(s->backend, &listed);
    pthread_mutex_lock(&all->lock);
    buf_deinit(&all->report);
    all->report = report;
    all->reported_ms = now;
    for (size_t at = 0; at < listed.n; at += strlen((const char *)listed.p + at) + 1)
        poll_peer(all, (const char *)listed.p + at, now);
    sweep_peers(all, now);
    pthread_mutex_unlock(&all->lock);
    buf_deinit(&listed);
}

// --- opening and closing ---

static enum http_place locate_leader(struct partition_logs *logs, char address[PEER_ADDRESS_SIZE])
{
    struct leadership is = partition_logs_leadership(logs);

    if (is.other[0] == 0)
        return is.own_epoch >= 0 ? HTTP_PLACE_HERE : HTTP_PLACE_NOWHERE;
    snprintf(address, PEER_ADDRESS_SIZE, "%s", is.other);
    return HTTP_PLACE_PEER;
}

// In a cluster, every job is on the leader, even one that this node does not know.
static enum http_place locate(void *app, const char *job, int shard,
                              char address[PEER_ADDRESS_SIZE])
{
    struct partition_logs *logs = server_home(app)->logs;

    if (!lease_is_held(server_home(app)->lease))
        return HTTP_PLACE_NOWHERE;
    enum http_place leader = logs != NULL ? locate_leader(logs, address) : HTTP_PLACE_HERE;
    if (job == NULL || leader != HTTP_PLACE_HERE)
        return leader;
    struct job_location at = server_locate(app, job, shard);
    if (at.place != JOB_PLACE_PEER)
        return at.place == JOB_PLACE_HERE ? HTTP_PLACE_HERE : HTTP_PLACE_NOWHERE;
    snprintf(address, PEER_ADDRESS_SIZE, "%s", at.peer.text);
    return HTTP_PLACE_PEER;
}

// A job's streams normally end when it is closed, but that has to wait for the disk.
static bool is_outdated(void *app, const char *job, int shard)
{
    const struct lease *lease = server_home(app)->lease;

    return lease_is_expired(lease) || (job != NULL && lease_disk_is_slow(lease) &&
                                       server_locate(app, job, shard).place != JOB_PLACE_HERE);
}

static int32_t access_version(void *app)
{
    return metadata_log_access_version(server_home(app)->broker);
}

static int check_job(void *app, const char *job, struct err *e)
{
    return server_home(app)->cluster != NULL ? job_coverage_check_job(app, job, e) : 0;
}

static int check_backend(void *app, struct err *e)
{
    struct backend *backend = server_home(app);
    struct backend_health health = {0};

    if (backend->ops->health != NULL)
        backend->ops->health(backend, &health);
    return health.error[0] != 0 ? err_set(e, LEAT_ECONNECT, "%s", health.error) : 0;
}

static int load_certificate(struct server_config *c, struct tls_identity **out, struct err *e)
{
    if (c->peer.tls == NULL)
        return 0;
    if (c->certificates == NULL)
        c->certificates = tls_identities_new();

    int rc = tls_identity_open(c->certificates, c->peer.tls, out, e);
    return rc == 0 ? 0 : err_wrap(e, rc, "nodes.tls");
}

static bool is_on_another_machine(const char *address)
{
    char host[ADDRESS_HOST_SIZE];
    int port;

    return address_parse(address, host, &port, 1) == 0 && !address_is_loopback(host);
}

// Logs the address, and warns if the settings suggest that other machines need more.
static void log_port(const struct server *s, const char *broker)
{
    const struct peer_config *c = &s->config.peer;
    bool is_protected = c->secret_file != NULL || c->tls != NULL;
    const struct peer_port *port = s->peers->port;

    trace(TRACE_INFO, "peer", "other processes reach this one at %s%s", peer_port_address(port),
          is_protected ? ", with TLS" : "");
    if (!is_protected && !peer_port_is_local(port))
        warn_server(CODE("insecure"), "peer",
                    "--insecure: anyone who reaches the peer port can query the jobs, and other "
                    "machines cannot forward changes or deploy; use --secret FILE");
    else if (peer_port_is_local(port) && is_on_another_machine(broker))
        warn_server(CODE("setting-unworkable"), "peer",
                    "processes on other machines can take over, but cannot forward requests to "
                    "this one or deploy to it: %s",
                    is_protected
                        ? "give --peer-listen an address that they reach"
                        : "run `leat nodes secret FILE` once, copy the file to each machine, "
                          "and add --secret FILE");
}

int server_peers_open(struct server *s, struct err *e)
{
    struct server_config *c = &s->config;
    struct tls_identity *identity = NULL;
    struct peer_port *port = NULL;
    char broker[PEER_ADDRESS_SIZE];

    if (!c->replication.enabled)
        return 0;
    if (c->auth.enabled && c->peer.secret_file == NULL && c->peer.tls == NULL)
        return err_set(e, LEAT_EUSAGE,
                       "a server with `auth` must also protect its peer port: create a secret "
                       "with `leat nodes secret FILE`, and start every process with --secret FILE");
    const struct nodes_config *nodes = &c->nodes; // a node opens its port before its backend
    const char *toward = nodes->n_peers > 0 ? nodes->peers[(nodes->own_peer + 1) % nodes->n_peers]
                                            : s->backend->address;
    snprintf(broker, sizeof broker, "%.*s", (int)strcspn(toward, ","), toward);
    // Processes on several machines must not all be known as 127.0.0.1 with the default port.
    if (c->peer.host == NULL && !c->peer.port_given && c->peer.secret_file == NULL &&
        c->peer.tls == NULL && is_on_another_machine(broker))
        c->peer.port_given = true;

    int rc = load_certificate(c, &identity, e);
    if (rc == 0)
        rc = peer_port_open(&port, &c->peer, identity, broker, e);
    if (rc != 0)
        return rc;
    s->peers = heap_zalloc(sizeof *s->peers);
    s->peers->port = port;
    pthread_mutex_init(&s->peers->lock, NULL);
    buf_append_str(&s->peers->report, "{}");
    http_set_peers(s->http, &(struct http_peers){.port = port,
                                                 .locate = locate,
                                                 .has_leader = nodes->n_peers > 0,
                                                 .check_job = check_job,
                                                 .check_backend = check_backend,
                                                 .is_outdated = is_outdated,
                                                 .access_version =
                                                     nodes->n_peers > 0 ? access_version : NULL});
    log_port(s, broker);
    return 0;
}

void server_peers_close(struct server *s)
{
    struct peers *all = s->peers;

    if (all == NULL)
        return;
    peer_port_close(all->port);
    for (size_t i = 0; i < all->n_known; i++)
        peer_free(all->known[i]);
    pthread_mutex_destroy(&all->lock);
    buf_deinit(&all->report);
    heap_free(all->known);
    heap_free(all);
    s->peers = NULL;
}

// --- any thread ---

struct peer_port *server_peer_port(struct server *s)
{
    return s->peers != NULL ? s->peers->port : NULL;
}

const char *server_peer_address(struct server *s)
{
    return s->peers != NULL ? peer_port_address(s->peers->port) : NULL;
}

void server_peers_report_with(struct server *s, void (*write)(struct server *s, struct buf *json))
{
    if (s->peers != NULL)
        s->peers->write_status = write;
}

void server_peers_write_report(struct server *s, struct buf *json)
{
    if (s->peers == NULL)
        return;
    // If the main thread waits for the disk, its last report would go on saying that all is well.
    const struct lease *lease = s->backend->lease;
    bool is_sick = !lease_is_held(lease) || lease_disk(lease) == DISK_HANGING;

    pthread_mutex_lock(&s->peers->lock);
    bool is_stuck = is_sick && now_ms() - s->peers->reported_ms > REPORT_STUCK_MS;
    buf_append_bytes(json, !is_stuck              ? buf_bytes(&s->peers->report)
                           : lease_is_held(lease) ? BYTES_LIT("{}")
                                                  : BYTES_LIT("{\"lacks_lease\":true}"));
    pthread_mutex_unlock(&s->peers->lock);
}

void server_peers_visit(struct server *s, void (*visit)(void *arg, const struct peer_report *r),
                        void *arg)
{
    struct peers *all = s->peers;

    if (all == NULL)
        return;
    pthread_mutex_lock(&all->lock);
    for (size_t i = 0; i < all->n_known; i++) {
        const struct peer *p = all->known[i];

        visit(arg, &(struct peer_report){.address = p->address,
                                         .age_ms = p->heard_ms != 0 ? now_ms() - p->heard_ms : -1,
                                         .status = buf_bytes(&p->status),
                                         .redactions = buf_bytes(&p->redactions),
                                         .votes = buf_bytes(&p->votes),
                                         .lacks_lease = p->lacks_lease,
                                         .stuck_epoch = p->stuck_epoch,
                                         .error = p->n_failures > 0 ? p->failure.text : NULL});
    }
    pthread_mutex_unlock(&all->lock);
}
