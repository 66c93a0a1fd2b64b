// SPDX-License-Identifier: Apache-2.0
//
// A mediator between the parts of a node, none of which knows another:
//
//   from             on the thread   to
//   Raft             raft            the broker (entries), membership (ticks), replicas (the view),
//                                    the lease (renewals)
//   the broker       its loop        Raft (proposals, snapshots), replicas (the view)
//   membership       raft            Raft (proposals, configurations), replicas (handovers)
//   replicas         replica         Raft (in-sync sets, transfers)
//
// The replicas' view combines Raft's state with the applied metadata. Whichever thread changes
// either one posts the new view under the lock, so views arrive in order.
#include <stdio.h>

#include "runtime/base/clock.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/broker/api/request_relay.h"
#include "runtime/cluster/cluster_internal.h"
#include "runtime/cluster/membership.h"
#include "runtime/peer/peer_client.h"

// Credentials are the cluster's id (16), the disk's id (16), the starts (8) and the process (8). A
// later release may append to them. Since 0.3.0, the wall time in milliseconds (8) follows,
// and then a report: the index (8), term (8) and checksum (4) of the last committed entry, the
// starts that the sender's metadata records for it (8), and a count (1) of the nodes (4 each) whose
// logs have diverged from the sender's.
enum { CREDENTIALS_BYTES = 48, WALL_TIME_BYTES = 8, REPORT_FIXED_BYTES = 29 };

static_assert((int)RAFT_MEMBERS_MAX == (int)CLUSTER_NODES_MAX, "each member is a node");
static_assert((int)RAFT_COMMAND_BYTES_MAX >= (int)METADATA_ENTRY_BYTES_MAX, "an entry fits");

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

static bool is_heard(const struct raft_view *v, int i, int64_t within_ms)
{
    return v->members.at[i].node == v->node ||
           (v->progress[i].heard_ms >= 0 && now_ms() - v->progress[i].heard_ms <= within_ms);
}

static bool is_established(const struct raft_view *v, int64_t applied_index)
{
    return v->ready_index != 0 && applied_index >= v->ready_index;
}

// --- views and roles, under the lock ---

// Returns the identity of a member. One that is being removed has no record any more.
static struct node_identity identity_of(const struct cluster *c, int32_t number)
{
    const struct node_record *record = cluster_state_node(&c->state, number);

    if (number == c->self.id.number)
        return c->self.id;
    if (record != NULL)
        return record->id;
    for (int32_t i = 0; i < c->state.in_sync.n_members; i++)
        if (c->state.in_sync.members[i].number == number)
            return c->state.in_sync.members[i];
    return (struct node_identity){.number = number};
}

// Writes a node's peer address. Its record is newer than Raft's configuration, and a node that has
// just joined has neither for its leader.
static void write_address(const struct cluster *c, int32_t number, char *out, size_t size)
{
    const struct node_record *record = cluster_state_node(&c->state, number);
    int i = raft_members_find(&c->view.members, number);

    if (record != NULL)
        snprintf(out, size, "%s", address_text(record->peer.host, record->peer.port).text);
    else
        snprintf(out, size, "%s", i >= 0 ? c->view.members.at[i].address : "");
}

static bool has_wrong_clock(const struct cluster *c, int32_t node)
{
    return clock_comparison_skew(&c->clocks, &c->view.members, node) != 0;
}

static void post_view(struct cluster *c)
{
    const struct raft_view *raft = &c->view;
    int founders = membership_count_founders(&c->state, c->self.n_founders);
    struct replica_view next;
    struct cluster_view *v = &next.view;

    memset(&next, 0, sizeof next); // also the padding, for the comparison
    v->self = c->self.id;
    v->term = (int32_t)raft->term;
    v->leader = raft->leader;
    v->established = is_established(raft, c->applied_index);
    v->applied = (uint64_t)c->applied_index;
    v->in_sync = c->state.in_sync;
    v->n_nodes = raft->members.n;
    v->members_min = founders > 0 ? founders / 2 + 1 : 0;
    for (int i = 0; i < raft->members.n; i++) {
        int32_t number = raft->members.at[i].node;

        v->nodes[i].id = identity_of(c, number);
        v->nodes[i].voter = raft->members.at[i].is_voter;
        v->nodes[i].leaving = membership_is_leaving(&c->state, number);
        v->nodes[i].heard =
            raft->leader == raft->node && is_heard(raft, i, c->config.nodes->timeout_ms / 2);
        v->nodes[i].has_wrong_clock = has_wrong_clock(c, number);
        write_address(c, number, next.addresses[i], sizeof next.addresses[i]);
    }
    // NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): a difference only repeats a view
    if (memcmp(&next, &c->posted, sizeof next) == 0)
        return;
    memcpy(&c->posted, &next, sizeof next);
    replica_thread_view(c->replicas, &next);
}

// Returns whether the role has changed.
static bool update_role(struct cluster *c)
{
    struct cluster_role old = c->role, *role = &c->role;
    bool leads = c->view.leader == role->node && c->reached.epoch == c->view.term;

    role->kind = leads ? c->reached.kind : BROKER_FOLLOWING;
    role->epoch = (int32_t)c->view.term;
    role->leader = c->view.leader;
    write_address(c, role->leader, role->leader_peer, sizeof role->leader_peer);
    return role->kind != old.kind || role->epoch != old.epoch || role->leader != old.leader ||
           strcmp(role->leader_peer, old.leader_peer) != 0;
}

static void notify_server(const struct cluster *c)
{
    if (c->config.changed != NULL)
        c->config.changed(c->config.arg);
}

// Passes on what has changed under the lock, and releases the lock.
static void publish_and_unlock(struct cluster *c)
{
    bool has_new_role = update_role(c);

    post_view(c);
    pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->lock);
    if (has_new_role)
        notify_server(c);
}

// --- from the broker ---

struct proposal {
    struct cluster *cluster;
    uint64_t ticket;
};

static void on_proposed(void *arg, int rc, int64_t index, int64_t term, const struct err *e)
{
    struct proposal *p = arg;

    (void)index, (void)term, (void)e;
    if (rc < 0)
        metadata_log_failed(p->cluster->broker, p->ticket);
    else
        p->cluster->ticket = p->ticket;
    heap_free(p);
}

static void propose_entry(struct metadata_log *log, const struct metadata_proposal *proposal)
{
    struct cluster *c = container_of(log, struct cluster, log);
    struct proposal *p = heap_alloc(sizeof *p);

    *p = (struct proposal){c, proposal->ticket};
    raft_thread_propose(c->raft, proposal->term, proposal->entry, on_proposed, p);
}

static void on_applied(struct metadata_log *log, int64_t index, const struct cluster_state *state)
{
    struct cluster *c = container_of(log, struct cluster, log);

    pthread_mutex_lock(&c->lock);
    c->applied_index = index;
    if (state != NULL)
        c->state = *state;
    publish_and_unlock(c);
    raft_thread_applied(c->raft, index);
}

static void on_snapshot_taken(struct metadata_log *log, int64_t index, struct bytes snapshot)
{
    raft_thread_snapshot(container_of(log, struct cluster, log)->raft, index, snapshot);
}

static void on_relayed(void *relay, int rc, struct peer_response *response, const struct err *e)
{
    (void)e;
    if (rc == 0 && response->status != 200)
        rc = response->status == 401 || response->status == 403 ? LEAT_EFENCED : LEAT_ECLOSED;
    request_relay_end(relay, rc, rc == 0 ? &response->body : NULL);
}

static void relay_request(struct metadata_log *log, struct bytes request,
                          struct request_relay *relay)
{
    static const struct peer_handler handler = {.done = on_relayed};
    struct cluster *c = container_of(log, struct cluster, log);
    struct cluster_role role;

    cluster_role(c, &role);
    if (role.leader == role.node || role.leader_peer[0] == 0) {
        request_relay_end(relay, LEAT_ECONNECT, NULL);
        return;
    }
    struct peer_request call = {.address = role.leader_peer,
                                .verb = "POST",
                                .target = REQUEST_RELAY_PATH,
                                .body = request,
                                .timeout_ms = REQUEST_RELAY_TIMEOUT_MS};
    peer_call_release(peer_call_start(c->config.port, &call, &handler, relay));
}

struct metadata_log cluster_metadata_log(void)
{
    return (struct metadata_log){.propose = propose_entry,
                                 .applied = on_applied,
                                 .snapshot_taken = on_snapshot_taken,
                                 .relay = relay_request};
}

// --- from the replica thread ---

static void propose_set(void *arg, const struct in_sync_record *in_sync)
{
    struct cluster *c = arg;
    struct cluster_command command = {
        .kind = CLUSTER_IN_SYNC, .time_ms = clock_wall_ms(clock_system()), .in_sync = *in_sync};
    struct buf entry = BUF_EMPTY;

    ASSERT(in_sync->epoch > 0); // term 0 would let any leader append it
    metadata_entry_encode_cluster(&command, &entry);
    raft_thread_propose(c->raft, in_sync->epoch, buf_bytes(&entry), NULL, NULL);
    buf_deinit(&entry);
}

static void transfer(void *arg, int32_t epoch, int32_t node)
{
    struct cluster *c = arg;

    raft_thread_transfer(c->raft, epoch, node, NULL, NULL);
}

static void on_role_reached(void *arg, struct broker_role role)
{
    struct cluster *c = arg;

    pthread_mutex_lock(&c->lock);
    c->reached = role;
    publish_and_unlock(c);
}

const struct replica_hooks cluster_replica_hooks = {
    .propose = propose_set, .transfer = transfer, .role_reached = on_role_reached};

// --- from membership ---

static int64_t propose_command(void *arg, const struct cluster_command *command)
{
    struct cluster *c = arg;
    struct buf entry = BUF_EMPTY;
    int64_t index = 0;

    metadata_entry_encode_cluster(command, &entry);

    int rc = raft_driver_propose(raft_thread_driver(c->raft), 0, buf_bytes(&entry), now_ms(),
                                 &index, NULL);
    buf_deinit(&entry);
    return rc < 0 ? rc : index;
}

static int64_t configure(void *arg, const struct membership_server *servers, int n_servers)
{
    struct cluster *c = arg;
    struct raft_driver *driver = raft_thread_driver(c->raft);
    struct raft_members members = {.n = n_servers};
    struct err e = {0};

    for (int i = 0; i < n_servers; i++) {
        members.at[i].node = servers[i].node;
        members.at[i].is_voter = servers[i].is_voter;
        snprintf(members.at[i].address, sizeof members.at[i].address, "%s", servers[i].address);
    }
    if (raft_driver_change(driver, 0, &members, now_ms(), &e) == 0)
        return raft_driver_view(driver)->members_index;
    trace(TRACE_DEBUG, "raft", "a change of members has to wait: %s", e.text);
    return e.code;
}

static int hand_over(void *arg, int32_t node)
{
    struct cluster *c = arg;

    replica_thread_hand_over(c->replicas, node);
    return 0;
}

static void describe_servers(struct cluster *c, const struct raft_view *v,
                             struct membership_raft *out)
{
    struct replica_thread_status copies;

    replica_thread_status(c->replicas, &copies);
    out->n_servers = v->members.n;
    for (int i = 0; i < v->members.n; i++) {
        const struct raft_member *member = &v->members.at[i];
        struct membership_server *s = &out->servers[i];

        *s = (struct membership_server){.node = member->node,
                                        .address = member->address,
                                        .is_voter = member->is_voter,
                                        .is_heard = is_heard(v, i, c->config.nodes->timeout_ms),
                                        .has_log = v->progress[i].match_index >= v->members_index,
                                        .is_current = member->node == v->leader};
        pthread_mutex_lock(&c->lock);
        s->has_wrong_clock = has_wrong_clock(c, member->node);
        pthread_mutex_unlock(&c->lock);
        if (v->progress[i].is_rolled_back)
            out->rolled_back = member->node;
        for (int32_t j = 0; j < copies.n_followers && copies.epoch == v->term; j++)
            if (copies.followers[j].node == member->node)
                s->is_current = copies.followers[j].current;
    }
}

static void tick_membership(struct cluster *c, const struct raft_view *current)
{
    static const struct membership_host host = {propose_command, configure, hand_over};
    struct raft_view v = *current; // the host's functions change the driver's
    struct membership_raft raft = {.term = v.term,
                                   .leader = v.leader,
                                   .is_leading = is_established(&v, c->ticked_index),
                                   .is_busy = v.members_index > v.commit_index || v.transferee != 0,
                                   .applied = c->ticked_index,
                                   .state = &c->ticked_state};
    struct err e = {0};

    describe_servers(c, &v, &raft);
    if (membership_tick(c->membership, &raft, &host, c, &e) == 0)
        return;
    pthread_mutex_lock(&c->lock);

    bool is_new = c->failure.code == 0;
    c->failure = e;
    pthread_mutex_unlock(&c->lock);
    if (is_new)
        notify_server(c);
}

// --- from Raft ---

static void on_view(void *arg, const struct raft_view *view)
{
    struct cluster *c = arg;

    pthread_mutex_lock(&c->lock);

    bool is_new_leader = view->term != c->view.term || view->leader != c->view.leader;
    c->view = *view;
    publish_and_unlock(c);
    if (is_new_leader && c->ticket != 0) {
        metadata_log_failed(c->broker, c->ticket);
        c->ticket = 0;
    }
}

static void on_committed(void *arg, const struct raft_log_entry *entry)
{
    struct cluster *c = arg;

    metadata_log_deliver(c->broker, entry->index,
                         entry->type == RAFT_LOG_COMMAND ? entry->data : BYTES_NULL);
}

static void on_restore(void *arg, int64_t index, struct bytes data)
{
    struct cluster *c = arg;

    metadata_log_deliver(c->broker, index, data);
}

static void on_wants_snapshot(void *arg)
{
    struct cluster *c = arg;

    metadata_log_request_snapshot(c->broker);
}

static void note_own_clock(struct cluster *c)
{
    int64_t before_ms = now_ms(), wall_ms = clock_wall_ms(clock_system());

    if (now_ms() - before_ms < RAFT_TICK_MS) // a pause between the readings would look like a step
        clock_comparison_set_own(&c->clocks, c->self.id.number, wall_ms, before_ms);
}

// Renews the lease, or asks for a handover. The replica thread knows whether there is a successor.
static void tick_lease(struct cluster *c, const struct raft_view *view, int64_t now)
{
    struct lease *lease = c->config.lease;
    struct renewal_facts facts = {.now_ms = now,
                                  .timeout_ms = c->config.nodes->timeout_ms,
                                  .raft = view,
                                  .applied_index = c->ticked_index,
                                  .is_apply_failing = metadata_log_is_stalled(c->broker, NULL),
                                  .disk = lease_disk(lease),
                                  .is_disk_slow = lease_disk_is_slow(lease)};

    if (lease_renewal_step(&c->renewal, &facts) && !fail_switch("sick_owner_stays"))
        replica_thread_hand_over(c->replicas, 0);
    lease_renew(lease, c->renewal.until_ms);
}

static void on_tick(void *arg, const struct raft_view *view, int64_t now)
{
    struct cluster *c = arg;

    pthread_mutex_lock(&c->lock);
    note_own_clock(c);
    c->view = *view; // only the times and indexes can differ
    if (c->ticked_index != c->applied_index) {
        c->ticked_index = c->applied_index;
        c->ticked_state = c->state;
    }
    publish_and_unlock(c);
    tick_lease(c, view, now);
    tick_membership(c, view);
}

const struct raft_listener cluster_raft_listener = {.changed = on_view,
                                                    .committed = on_committed,
                                                    .restore = on_restore,
                                                    .wants_snapshot = on_wants_snapshot,
                                                    .tick = on_tick};

// --- credentials ---

static void write_report(struct cluster *c, struct buf *out)
{
    struct raft_driver *driver = raft_thread_driver(c->raft);
    const struct raft_view *v = raft_driver_view(driver);
    const struct node_record *record = cluster_state_node(&c->ticked_state, c->self.id.number);
    struct raft_commit commit = raft_driver_commit(driver);
    uint8_t n_diverged = 0;

    buf_append_be64(out, (uint64_t)commit.index);
    buf_append_be64(out, (uint64_t)commit.term);
    buf_append_be32(out, commit.checksum);
    buf_append_be64(out, record != NULL ? (uint64_t)record->starts : 0);
    for (int i = 0; i < v->members.n; i++)
        n_diverged += v->progress[i].has_diverged;
    buf_append_byte(out, n_diverged);
    for (int i = 0; i < v->members.n; i++)
        if (v->progress[i].has_diverged)
            buf_append_be32(out, (uint32_t)v->members.at[i].node);
}

static void write_credentials(void *arg, struct buf *out)
{
    struct cluster *c = arg;
    struct node_file self = membership_identity(c->membership);

    buf_append(out, self.cluster.b, sizeof self.cluster.b);
    buf_append(out, self.id.disk.b, sizeof self.id.disk.b);
    buf_append_be64(out, (uint64_t)self.starts);
    buf_append_be64(out, self.process);
    buf_append_be64(out, (uint64_t)clock_wall_ms(clock_system()));
    write_report(c, out);
}

// Passes the report to Raft. A greeting without one has an empty report, to which no rule applies.
static void note_report(struct cluster *c, int32_t node, struct bytes credentials)
{
    const struct node_record *record = cluster_state_node(&c->ticked_state, node);
    size_t at = CREDENTIALS_BYTES + WALL_TIME_BYTES, end = at + REPORT_FIXED_BYTES;
    struct raft_report report = {0};

    if (credentials.n >= end && credentials.n - end >= sizeof(int32_t) * credentials.p[end - 1]) {
        const uint8_t *p = credentials.p + at;

        report.commit = (struct raft_commit){(int64_t)load_be64(p), (int64_t)load_be64(p + 8),
                                             load_be32(p + 16)};
        report.has_unknown_start = record != NULL && report.commit.index <= c->ticked_index &&
                                   (int64_t)load_be64(p + 20) > record->starts;
        for (size_t i = 0; i < credentials.p[end - 1]; i++)
            report.has_diverged |=
                load_be32(credentials.p + end + sizeof(int32_t) * i) == (uint32_t)c->self.id.number;
    }
    raft_driver_compare(raft_thread_driver(c->raft), node, &report, now_ms());
}

static void note_clock(struct cluster *c, int32_t node, struct bytes credentials)
{
    if (credentials.n < CREDENTIALS_BYTES + WALL_TIME_BYTES || node <= 0)
        return;
    int64_t wall_ms = (int64_t)(load_be64(credentials.p + CREDENTIALS_BYTES) % (INT64_MAX / 4));

    pthread_mutex_lock(&c->lock);
    clock_comparison_note(&c->clocks, node, wall_ms, now_ms());
    pthread_mutex_unlock(&c->lock);
}

static int check_credentials(void *arg, int32_t node, struct bytes credentials, struct err *e)
{
    struct cluster *c = arg;
    struct node_file other = {.id.number = node};

    if (credentials.n < CREDENTIALS_BYTES)
        return err_set(e, LEAT_EFENCED, "node %d has not said which directory it runs on", node);
    memcpy(other.cluster.b, credentials.p, sizeof other.cluster.b);
    memcpy(other.id.disk.b, credentials.p + 16, sizeof other.id.disk.b);
    other.starts = (int64_t)load_be64(credentials.p + 32);
    other.process = load_be64(credentials.p + 40);

    int rc = membership_admit(c->membership, &other, e);
    if (rc == 0) {
        note_clock(c, node, credentials);
        note_report(c, node, credentials);
    }
    return rc;
}

struct raft_credentials cluster_credentials(struct cluster *c)
{
    return (struct raft_credentials){write_credentials, check_credentials, c};
}
