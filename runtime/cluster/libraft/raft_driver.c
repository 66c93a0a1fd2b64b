// SPDX-License-Identifier: Apache-2.0
//
// The public functions of the Raft driver: each checks its request, steps the library, and then
// publishes the view and delivers what is committed.
#include "runtime/cluster/raft_driver.h"

#include <inttypes.h>

#include "runtime/base/heap.h"
#include "runtime/cluster/libraft/raft_driver_internal.h"

enum {
    SNAPSHOT_EVERY = 1000,
    SNAPSHOT_KEEPS = 200,
    // After the leader's process has ended, the first voter waits until the others have noticed,
    // and each further voter until the one before it has had its chance.
    HURRY_FIRST_MS = 5,
    HURRY_RANK_MS = 50,
};

bool raft_driver_is_available(void)
{
    return true;
}

static bool is_leader(const struct raft_driver *d)
{
    return d->is_running && d->raft.state == RAFT_LEADER;
}

static int32_t known_leader(const struct raft_driver *d)
{
    if (is_leader(d))
        return d->config.node;
    if (!d->is_running || d->raft.state != RAFT_FOLLOWER || d->leader_term != d->log.stored.term)
        return 0;
    return (int32_t)d->raft.follower_state.current_leader.id;
}

// Makes a follower give up its leader, so that it grants votes.
static void forget_leader(struct raft_driver *d)
{
    if (d->raft.state == RAFT_FOLLOWER)
        d->raft.follower_state.current_leader.id = 0;
}

static void stop(struct raft_driver *d)
{
    if (d->is_running)
        raft_close(&d->raft, NULL);
    d->is_running = false;
    d->start_ms = d->now + raft_heartbeat_ms(d);
    d->hurry_ms = 0;
}

// --- the view ---

void raft_update_progress(struct raft_driver *d)
{
    struct raft_view *v = &d->view;

    for (int i = 0; i < v->members.n; i++) {
        int32_t node = v->members.at[i].node;
        const struct raft_peer *peer = raft_peer_of(d, node);
        raft_index match = 0;

        if (is_leader(d))
            (void)raft_match_index(&d->raft, (raft_id)node, &match);
        v->progress[i].match_index = (int64_t)match;
        v->progress[i].heard_ms = node == v->node ? d->now : peer != NULL ? peer->heard_ms : -1;
        v->progress[i].is_rolled_back =
            is_leader(d) && peer != NULL && peer->denial_term == v->term &&
            peer->last_denial_ms - peer->first_denial_ms >= d->config.timeout_ms;
        v->progress[i].has_diverged = peer != NULL && peer->has_diverged;
        v->progress[i].reports_divergence = peer != NULL && peer->report.has_diverged;
    }
}

// Copies the log's part of the view. Returns whether the listener must hear of it.
static bool update_log_view(struct raft_driver *d)
{
    struct raft_view *v = &d->view;
    int64_t members_term = raft_log_term(&d->log, d->log.members_index);
    // A configuration can be replaced by another at the same index, which then has another term.
    bool is_new = v->members_index != d->log.members_index || members_term != d->members_term;
    bool has_changed = is_new || v->term != d->log.stored.term ||
                       (v->members_index > v->commit_index && v->members_index <= d->commit_index);

    if (is_new)
        v->members = d->log.members;
    d->members_term = members_term;
    v->members_index = d->log.members_index;
    v->term = d->log.stored.term;
    v->commit_index = d->commit_index;
    v->last_index = raft_log_last_index(&d->log);
    return has_changed;
}

static void publish_view(struct raft_driver *d)
{
    struct raft_view *v = &d->view;
    int32_t leader = known_leader(d), transferee = is_leader(d) ? d->transferee : 0;
    int64_t ready = is_leader(d) && d->commit_index >= d->barrier_index ? d->barrier_index : 0;
    bool is_failing = d->failure.code != 0;
    bool has_changed = v->leader != leader || v->ready_index != ready ||
                       v->transferee != transferee || v->is_failing != is_failing;

    if (d->is_running) // otherwise the log may be loaded only in part
        has_changed |= update_log_view(d);
    v->leader = leader;
    v->ahead = leader != 0 ? 0 : v->ahead;
    v->ready_index = ready;
    v->transferee = transferee;
    v->is_failing = is_failing;
    if (leader != 0 && d->counted_term != v->term) {
        d->counted_term = v->term;
        v->n_elections++;
    }
    raft_update_progress(d);
    if (has_changed)
        d->config.hooks->changed(d->config.arg, v);
}

const struct raft_view *raft_driver_view(const struct raft_driver *d)
{
    return &d->view;
}

const struct err *raft_driver_failure(const struct raft_driver *d)
{
    return &d->failure;
}

// --- the frame of every call ---

static bool has_bytes_left(const struct raft_driver *d)
{
    return d->config.window_bytes == 0 || d->unapplied_bytes < d->config.window_bytes;
}

static void note_delivery(struct raft_driver *d, int64_t index, struct bytes data)
{
    struct raft_delivery delivery = {index, (int64_t)data.n};

    d->delivered_index = index;
    if (d->config.window_bytes > 0) {
        QUEUE_PUSH(d->unapplied, delivery);
        d->unapplied_bytes += delivery.n_bytes;
    }
}

static int deliver(struct raft_driver *d)
{
    int64_t window = d->config.window;

    if (d->delivered_index < d->log.stored.snapshot.index && has_bytes_left(d)) {
        struct bytes data;
        int rc = raft_log_read_snapshot(&d->log, &data, &d->failure);

        if (rc < 0)
            return rc;
        note_delivery(d, d->log.stored.snapshot.index, data);
        d->config.hooks->restore(d->config.arg, d->delivered_index, data);
    }
    while (d->delivered_index < d->commit_index && has_bytes_left(d) &&
           (window == 0 || d->delivered_index - d->applied_index < window)) {
        struct raft_log_entry entry;
        int rc = raft_log_read(&d->log, d->delivered_index + 1, &entry, &d->failure);

        if (rc < 0)
            return rc;
        note_delivery(d, d->delivered_index + 1, entry.data);
        d->config.hooks->committed(d->config.arg, &entry);
    }
    return 0;
}

static void begin_call(struct raft_driver *d, int64_t now)
{
    ASSERT(!d->is_in_call && now >= 0);
    d->is_in_call = true;
    if (now > d->now)
        d->now = now;
}

// Finishes a call. `rc` is negative if the storage has failed, and is returned.
static int end_call(struct raft_driver *d, int rc, struct err *e)
{
    int later = rc == 0 && d->is_running ? raft_stepping_follow_up(d) : rc;

    if (later == 0 && d->is_running) {
        if (known_leader(d) != 0 || d->log.stored.term != d->view.term)
            d->hurry_ms = 0;
        publish_view(d);
        later = deliver(d);
    }
    if (later < 0) {
        d->failure.code = later;
        stop(d);
        publish_view(d);
    }
    d->is_in_call = false;
    return rc < 0 ? err_set(e, rc, "%s", d->failure.text) : 0;
}

// Finishes a call that has changed nothing.
static int refuse_call(struct raft_driver *d, int rc)
{
    d->is_in_call = false;
    return rc;
}

// --- life cycle ---

int raft_driver_open(struct raft_driver **out, const struct raft_driver_config *config,
                     struct err *e)
{
    struct raft_driver *d = heap_zalloc(sizeof *d);
    struct raft_driver_config *c = &d->config;

    ASSERT(config->node > 0);
    *c = *config;
    c->timeout_ms = c->timeout_ms > 0 ? c->timeout_ms : RAFT_TIMEOUT_MS_DEFAULT;
    c->snapshot_every = c->snapshot_every > 0 ? c->snapshot_every : SNAPSHOT_EVERY;
    c->snapshot_keeps = c->snapshot_keeps > 0 ? c->snapshot_keeps : SNAPSHOT_KEEPS;
    d->log = (struct raft_log_cache){.ops = c->storage_ops, .storage = c->storage};

    int rc = raft_log_load(&d->log, e);
    if (rc == 0 && c->applied_index > raft_log_last_index(&d->log))
        rc = err_set(e, LEAT_ECORRUPT,
                     "the Raft log ends at entry %" PRId64 ", but entry %" PRId64 " was applied",
                     raft_log_last_index(&d->log), c->applied_index);
    if (rc < 0) {
        raft_driver_close(d);
        return rc;
    }
    d->commit_index = d->delivered_index = d->applied_index = c->applied_index;
    d->view.node = c->node;
    (void)update_log_view(d);
    raft_update_progress(d);
    *out = d;
    return 0;
}

void raft_driver_close(struct raft_driver *d)
{
    if (d == NULL)
        return;
    stop(d);
    raft_log_deinit(&d->log);
    buf_deinit(&d->message);
    heap_free(d->unapplied.items);
    heap_free(d);
}

// --- time and messages ---

int64_t raft_driver_deadline(const struct raft_driver *d)
{
    if (!d->is_running)
        return d->start_ms;

    int64_t deadline = raft_stepping_deadline(d);
    if (d->hurry_ms != 0 && d->hurry_ms < deadline)
        deadline = d->hurry_ms;
    if (is_leader(d) && d->transferee != 0 && d->transfer_until_ms < deadline)
        deadline = d->transfer_until_ms;
    return deadline;
}

static int start(struct raft_driver *d)
{
    int rc = d->failure.code != 0 ? raft_log_load(&d->log, &d->failure) : 0;

    return rc < 0 ? rc : raft_stepping_start(d);
}

// Asks for pre-votes ahead of the timeout. That is repeated, since a voter may not have noticed the
// leader's end yet.
static int campaign_early(struct raft_driver *d)
{
    d->hurry_ms = d->now + (int64_t)HURRY_RANK_MS * raft_members_count_voters(&d->log.members);
    if (d->hurry_ms > d->hurry_until_ms)
        d->hurry_ms = 0;
    return raft_stepping_campaign(d);
}

static void forget_silent_leader(struct raft_driver *d)
{
    if (d->now - d->leader_heard_ms >= d->config.timeout_ms)
        forget_leader(d);
}

void raft_driver_tick(struct raft_driver *d, int64_t now)
{
    int rc = 0;

    if (now < raft_driver_deadline(d))
        return;
    begin_call(d, now);
    if (!d->is_running) {
        rc = start(d);
    } else if (d->hurry_ms != 0 && d->now >= d->hurry_ms) {
        rc = campaign_early(d);
    } else if (d->now >= raft_stepping_deadline(d)) {
        forget_silent_leader(d); // a learner does not campaign, and would keep it for ever
        rc = raft_stepping_timeout(d);
    }
    (void)end_call(d, rc, NULL);
}

int raft_driver_receive(struct raft_driver *d, int32_t from, struct bytes message, int64_t now)
{
    struct raft_packet p;

    if (from <= 0 || from == d->config.node || raft_packet_decode(message, &p) < 0)
        return LEAT_EPROTO;
    if (!d->is_running || !raft_comparing_admits(d, from))
        return 0;
    begin_call(d, now);

    struct raft_peer *peer = raft_peer_of(d, from);
    if (peer != NULL)
        peer->heard_ms = d->now;
    if (p.type == RAFT_PACKET_VOTE)
        forget_silent_leader(d);
    (void)end_call(d, raft_stepping_receive(d, from, &p), NULL);
    return 0;
}

void raft_driver_node_gone(struct raft_driver *d, int32_t node, int64_t now)
{
    const struct raft_members *m = &d->log.members;
    int own = raft_members_find(m, d->config.node), rank = 0;

    if (node == d->config.node || node != known_leader(d) || node == 0)
        return;
    begin_call(d, now);
    forget_leader(d);
    for (int i = 0; i < m->n; i++)
        rank += m->at[i].is_voter && m->at[i].node != node && m->at[i].node < d->config.node;
    if (own >= 0 && m->at[own].is_voter) {
        d->hurry_ms = d->now + HURRY_FIRST_MS + (int64_t)rank * HURRY_RANK_MS;
        d->hurry_until_ms = d->now + d->config.timeout_ms;
    }
    (void)end_call(d, 0, NULL);
}

void raft_driver_node_connected(struct raft_driver *d, int32_t node, int64_t now)
{
    struct raft_peer *peer = is_leader(d) ? raft_peer_of(d, node) : NULL;

    if (peer == NULL)
        return;
    begin_call(d, now);
    peer->snapshot_sent_ms = -1; // one that was on its way is lost
    d->announced_index = 0;
    (void)end_call(d, 0, NULL);
}

// --- the leader's requests ---

static int check_leads(const struct raft_driver *d, int64_t term, struct err *e)
{
    if (!is_leader(d) || (term != 0 && term != d->log.stored.term))
        return err_set(e, LEAT_EFENCED, "node %d is not the leader", d->config.node);
    if (d->transferee != 0)
        return err_set(e, LEAT_EBUSY, "node %d is handing over to node %d", d->config.node,
                       d->transferee);
    return 0;
}

int raft_driver_propose(struct raft_driver *d, int64_t term, struct bytes command, int64_t now,
                        int64_t *index, struct err *e)
{
    int rc = check_leads(d, term, e);

    ASSERT(command.n > 0);
    if (rc < 0)
        return rc;
    if (command.n > RAFT_COMMAND_BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG, "a metadata command has %zu bytes, and may have %d",
                       command.n, RAFT_COMMAND_BYTES_MAX);
    begin_call(d, now);
    *index = raft_log_last_index(&d->log) + 1;
    return end_call(d, raft_stepping_submit(d, RAFT_LOG_COMMAND, command), e);
}

static bool is_heard(struct raft_driver *d, int32_t node, int64_t within_ms)
{
    const struct raft_peer *peer = raft_peer_of(d, node);

    return node == d->config.node ||
           (peer != NULL && peer->heard_ms >= 0 && d->now - peer->heard_ms <= within_ms);
}

// Finds the member in which two configurations differ. Returns the number of such members.
static int find_difference(const struct raft_members *from, const struct raft_members *to,
                           int32_t *node)
{
    int n = 0;

    for (int i = 0; i < from->n; i++) {
        int j = raft_members_find(to, from->at[i].node);

        if (j < 0 || to->at[j].is_voter != from->at[i].is_voter ||
            strcmp(to->at[j].address, from->at[i].address) != 0) {
            *node = from->at[i].node;
            n++;
        }
    }
    for (int j = 0; j < to->n; j++) {
        if (raft_members_find(from, to->at[j].node) < 0) {
            *node = to->at[j].node;
            n++;
        }
    }
    return n;
}

// Checks that a change cannot cost the majority. A voter that has not stored its promotion cannot
// be elected, so it is waited for like a missing one.
static int check_voters(struct raft_driver *d, const struct raft_members *to, int32_t changed,
                        struct err *e)
{
    const struct raft_members *from = &d->log.members;
    int old = raft_members_find(from, changed), new = raft_members_find(to, changed);
    bool is_moved = old >= 0 && new >= 0 && from->at[old].is_voter == to->at[new].is_voter;
    bool drops_silent = old >= 0 && (new < 0 || !to->at[new].is_voter) &&
                        !is_heard(d, changed, d->config.timeout_ms);

    for (int i = 0; i < from->n && !is_moved; i++) {
        int32_t node = from->at[i].node;
        bool is_silent = !is_heard(d, node, d->config.timeout_ms);
        raft_index match = 0;

        (void)raft_match_index(&d->raft, (raft_id)node, &match);
        if (from->at[i].is_voter && is_silent && !drops_silent)
            return err_set(e, LEAT_EBUSY, "node %d does not respond: start it, or remove it first",
                           node);
        if (from->at[i].is_voter && !is_silent && (int64_t)match < d->log.members_index)
            return err_set(e, LEAT_EBUSY, "node %d has not stored the last change of members yet",
                           node);
    }
    return 0;
}

static int check_change(struct raft_driver *d, struct bytes encoded, struct err *e)
{
    struct raft_members to;
    int32_t changed = 0;

    if (raft_members_decode(encoded, &to) < 0 ||
        find_difference(&d->log.members, &to, &changed) != 1)
        return err_set(e, LEAT_EINVAL,
                       "a change of members must affect one node, and keep a voter");
    if (d->commit_index < d->barrier_index || d->commit_index < d->log.members_index)
        return err_set(e, LEAT_EBUSY, "an election or another change of members is in progress");
    return check_voters(d, &to, changed, e);
}

int raft_driver_change(struct raft_driver *d, int64_t term, const struct raft_members *members,
                       int64_t now, struct err *e)
{
    struct buf encoded = BUF_EMPTY;
    int rc = check_leads(d, term, e);

    if (rc < 0)
        return rc;
    begin_call(d, now);
    raft_members_encode(members, &encoded);
    rc = check_change(d, buf_bytes(&encoded), e);
    rc = rc < 0 ? refuse_call(d, rc)
                : end_call(d, raft_stepping_submit(d, RAFT_LOG_MEMBERS, buf_bytes(&encoded)), e);
    buf_deinit(&encoded);
    return rc;
}

int raft_driver_transfer(struct raft_driver *d, int64_t term, int32_t to, int64_t now,
                         struct err *e)
{
    int i = raft_members_find(&d->log.members, to), rc = check_leads(d, term, e);

    if (rc < 0)
        return rc;
    if (i < 0 || to == d->config.node || !d->log.members.at[i].is_voter)
        return err_set(e, LEAT_EINVAL, "node %d is not another voter", to);
    begin_call(d, now);
    if (!is_heard(d, to, d->config.timeout_ms / 2))
        return refuse_call(d, err_set(e, LEAT_EAGAIN, "node %d does not respond", to));
    d->transferee = to;
    d->transfer_until_ms = d->now + d->config.timeout_ms;
    return end_call(d, 0, e);
}

// --- the state machine ---

void raft_driver_applied(struct raft_driver *d, int64_t index, int64_t now)
{
    ASSERT(index <= d->delivered_index);
    begin_call(d, now);
    if (index > d->applied_index)
        d->applied_index = index;
    while (QUEUE_LENGTH(d->unapplied) > 0 && d->unapplied.items[d->unapplied.head].index <= index)
        d->unapplied_bytes -= QUEUE_POP(d->unapplied).n_bytes;
    (void)end_call(d, 0, NULL);
}

bool raft_driver_wants_snapshot(const struct raft_driver *d)
{
    return d->applied_index - d->log.stored.snapshot.index >= d->config.snapshot_every;
}

// Returns whether a write that has failed has left the stored snapshot as it was.
static bool is_snapshot_unchanged(const struct raft_driver *d, int64_t index)
{
    struct raft_stored stored = {0};

    return d->log.ops->load(d->log.storage, &stored, NULL) == 0 && stored.snapshot.index < index;
}

int raft_driver_snapshot(struct raft_driver *d, int64_t index, struct bytes data, int64_t now,
                         struct err *e)
{
    struct raft_log_snapshot s = {.index = index};
    int64_t keeps = d->config.snapshot_keeps;
    struct err why = {0};

    ASSERT(index <= d->delivered_index);
    if (!d->is_running || index <= d->log.stored.snapshot.index)
        return 0;
    if (data.n > RAFT_SNAPSHOT_BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG, "the metadata has %zu bytes, and a snapshot may have %d",
                       data.n, RAFT_SNAPSHOT_BYTES_MAX);
    begin_call(d, now);
    s.term = raft_log_term(&d->log, index);

    struct raft_write w = {.term = d->log.stored.term,
                           .vote = d->log.stored.vote,
                           .snapshot = &s,
                           .snapshot_data = data,
                           .delete_through = index > keeps ? index - keeps : 0};
    int rc = raft_log_members_at(&d->log, index, &s.members, &s.members_index, &why);
    if (rc == 0)
        rc = raft_log_write(&d->log, &w, d->commit_index, &why);
    if (rc < 0 && is_snapshot_unchanged(d, index)) // a full disk is no reason to stop leading
        return refuse_call(d, err_set(e, rc, "%s", why.text));
    if (rc < 0)
        d->failure = why;
    return end_call(d, rc < 0 ? rc : raft_stepping_snapshot(d), e);
}
