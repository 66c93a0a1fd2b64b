// SPDX-License-Identifier: Apache-2.0
//
// Calls of raft_step, and the effects of their updates. Entries are reported as persisted within
// the same event, so the library never sees a disk that is behind.
//
// This file also works around these properties of libraft 0.22.1. A negative control switches off
// each workaround that names one:
//
//   the library                                          the driver                     control
//   misplaces a configuration behind another entry       sends one entry per message
//   lets a sole voter lead without a new term            raises the term                same_term
//   may begin a term without an entry                    appends a barrier
//   denies a pre-vote without telling its own term       tells it                       hide_term
//   takes a late pre-vote for a real term                drops it
//   leaves the index in a reply to an old term unset     sends 0
//   follows a late rejection below the match index       drops it
//   rolls back past a configuration that is committed    confirms it before the next    no_confirm
//   sends new entries and commits with a heartbeat       sends them at once
//   misses the loss of a snapshot after taking another   stops waiting for it
//   rejects entries that its own snapshot covers         confirms the snapshot
//   lets no learner vote, even if it has been promoted   lets it vote
//   hands over before the target has the whole log       waits for that
#include <pthread.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/cluster/libraft/raft_driver_internal.h"

enum {
    INSTALL_SNAPSHOT_MS = 30 * 1000,
    MESSAGE_KEPT_BYTES = 1024 * 1024, // a larger buffer is freed after its message
};

// The data that belongs to an event, which the library does not see.
struct event_data {
    const struct raft_log_entry *entry;
    const struct raft_packet *received;
};

// The library's clock is ahead of ours, so that a timer can be made to have started in the past.
static int64_t clock_offset(const struct raft_driver *d)
{
    return 2 * d->config.timeout_ms + 1;
}

int64_t raft_stepping_deadline(const struct raft_driver *d)
{
    return (int64_t)raft_timeout(&d->raft) - clock_offset(d);
}

struct raft_peer *raft_peer_of(struct raft_driver *d, int32_t node)
{
    struct raft_peer *unused = NULL;

    if (raft_members_find(&d->log.members, node) < 0)
        return NULL;
    for (int i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (d->peers[i].node == node)
            return &d->peers[i];
    for (int i = 0; i < RAFT_MEMBERS_MAX && unused == NULL; i++)
        if (raft_members_find(&d->log.members, d->peers[i].node) < 0)
            unused = &d->peers[i];
    ASSERT(unused != NULL);
    *unused = (struct raft_peer){.node = node, .heard_ms = -1, .snapshot_sent_ms = -1};
    return unused;
}

// --- storing ---

static int store(struct raft_driver *d, const struct raft_update *u, struct event_data data)
{
    struct raft_write w = {.term = (int64_t)raft_current_term(&d->raft),
                           .vote = (int32_t)raft_voted_for(&d->raft)};
    struct raft_log_entry barrier = {.term = w.term, .type = RAFT_LOG_BARRIER};
    struct raft_log_snapshot snapshot;

    if ((u->flags & RAFT_UPDATE_ENTRIES) != 0) {
        w.entry = data.entry;
        if (u->entries.batch == &d->raft.barrier) {
            raft_free(d->raft.barrier.buf.base);
            barrier.index = d->barrier_index = (int64_t)u->entries.index;
            w.entry = &barrier;
        }
        RAFT_REQUIRE(u->entries.n == 1 && w.entry != NULL &&
                         w.entry->index == (int64_t)u->entries.index,
                     "an event stores at most its own entry");
    }
    if ((u->flags & RAFT_UPDATE_SNAPSHOT) != 0) {
        const struct raft_packet *p = data.received;

        RAFT_REQUIRE(p != NULL && p->type == RAFT_PACKET_SNAPSHOT,
                     "only a received snapshot is installed");
        snapshot = (struct raft_log_snapshot){p->index, p->log_term, p->extra, p->members};
        w.snapshot = &snapshot;
        w.snapshot_data = p->snapshot;
        w.delete_through = INT64_MAX;
    }
    if (w.entry == NULL && w.snapshot == NULL && w.term == d->log.stored.term &&
        w.vote == d->log.stored.vote)
        return 0;

    int rc = raft_log_write(&d->log, &w, d->commit_index, &d->failure);
    if (rc == 0)
        err_clear(&d->failure);
    return rc;
}

// --- sending ---

// Adds the stored snapshot to a message. Returns 1 if the node got one within the last timeout: the
// library repeats it whenever a heartbeat goes unanswered, also while it is still on its way.
static int attach_snapshot(struct raft_driver *d, int32_t to, struct raft_packet *p)
{
    const struct raft_log_snapshot *stored = &d->log.stored.snapshot;
    struct raft_peer *peer = raft_peer_of(d, to);

    RAFT_REQUIRE(peer != NULL && p->index == stored->index && p->log_term == stored->term,
                 "a member is sent the stored snapshot");
    if (peer->snapshot_sent_ms >= 0 && d->now - peer->snapshot_sent_ms < d->config.timeout_ms)
        return 1;
    peer->snapshot_sent_ms = d->now;
    p->extra = stored->members_index;
    p->members = stored->members;
    return raft_log_read_snapshot(&d->log, &p->snapshot, &d->failure);
}

static int send_message(struct raft_driver *d, const struct raft_message *m,
                        const struct raft_packet *received)
{
    int32_t to = (int32_t)m->server_id;
    int64_t term = d->log.stored.term;
    struct raft_packet p;
    int rc = 0;

    libraft_packet(m, &p);
    if (p.type == RAFT_PACKET_APPENDED && received != NULL && received->term < term)
        p.index = p.extra = 0;
    if (p.type == RAFT_PACKET_VOTED && p.term < term && !fail_switch("raft_hide_term"))
        p.term = term;
    if (p.term == 0) // a node without a log has denied a vote
        return 0;
    if (!raft_comparing_may_send(d, to, p.type))
        return 0;
    if (p.has_entry)
        rc = raft_log_read(&d->log, p.index + 1, &p.entry, &d->failure);
    else if (p.type == RAFT_PACKET_SNAPSHOT)
        rc = attach_snapshot(d, to, &p);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    buf_clear(&d->message);
    raft_packet_encode(&p, &d->message);
    d->config.hooks->send(d->config.arg, to, buf_bytes(&d->message));
    if (d->message.cap > MESSAGE_KEPT_BYTES) {
        buf_deinit(&d->message);
        d->message = BUF_EMPTY;
    }
    return 0;
}

// --- one event ---

// Prepares a node that has just become the leader. A sole voter would lead in the term of the last
// leader, which may be its own previous run, and two leaders would then share a leader epoch.
static void begin_term(struct raft_driver *d, struct raft_update *u)
{
    d->barrier_index = d->announced_index = 0;
    d->transferee = 0;
    if (raft_members_count_voters(&d->log.members) > 1 || fail_switch("raft_same_term"))
        return;
    d->raft.current_term++;
    d->raft.voted_for = d->raft.id;
    u->messages.n = 0; // they have the old term
}

static int step_once(struct raft_driver *d, struct raft_event *event, struct event_data data,
                     struct raft_update *u)
{
    bool was_leader = d->raft.state == RAFT_LEADER;

    event->time = (raft_time)(d->now + clock_offset(d));

    // The library formats its trace in static buffers, which all nodes of a test process share.
    static pthread_mutex_t library = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&library);
    int rc = raft_step(&d->raft, event, u);
    pthread_mutex_unlock(&library);
    RAFT_REQUIRE(rc != RAFT_SHUTDOWN, "the leader's log contains all committed entries");
    RAFT_REQUIRE(rc != RAFT_NOMEM, "there is memory for an event");
    RAFT_REQUIRE(rc == 0, "the library accepts every event");
    if (!was_leader && d->raft.state == RAFT_LEADER)
        begin_term(d, u);
    rc = store(d, u, data);
    if (rc < 0 && (u->flags & RAFT_UPDATE_SNAPSHOT) != 0)
        raft_configuration_close(&u->snapshot.metadata.configuration);
    for (unsigned i = 0; i < u->messages.n && rc == 0; i++)
        rc = send_message(d, &u->messages.batch[i], data.received);
    return rc;
}

static int step(struct raft_driver *d, struct raft_event event, struct event_data data)
{
    struct raft_update u = {0};
    int rc = step_once(d, &event, data, &u);

    if (rc == 0 && (u.flags & RAFT_UPDATE_ENTRIES) != 0) {
        event = (struct raft_event){.type = RAFT_PERSISTED_ENTRIES,
                                    .persisted_entries.index = u.entries.index};
        rc = step_once(d, &event, (struct event_data){0}, &u);
    } else if (rc == 0 && (u.flags & RAFT_UPDATE_SNAPSHOT) != 0) {
        event = (struct raft_event){
            .type = RAFT_PERSISTED_SNAPSHOT,
            .persisted_snapshot = {.metadata = u.snapshot.metadata, .last = true}};
        rc = step_once(d, &event, (struct event_data){0}, &u);
    }
    if (rc < 0)
        return rc;

    int64_t last = raft_log_last_index(&d->log);
    RAFT_REQUIRE((int64_t)raft_last_index(&d->raft) == last && (int64_t)d->raft.last_stored == last,
                 "the library and the storage have the same log");
    if ((int64_t)raft_commit_index(&d->raft) > d->commit_index)
        d->commit_index = (int64_t)raft_commit_index(&d->raft);
    RAFT_REQUIRE(d->commit_index <= last, "only stored entries are committed");
    return 0;
}

// Steps an event after which every follower gets a message, even one that the library only probes.
static int step_eagerly(struct raft_driver *d, struct raft_event event, struct event_data data)
{
    raft_set_heartbeat_timeout(&d->raft, 0);

    int rc = step(d, event, data);
    raft_set_heartbeat_timeout(&d->raft, raft_heartbeat_ms(d));
    return rc;
}

// --- events ---

static void init_library(struct raft_driver *d)
{
    int rc = raft_init(&d->raft, NULL, NULL, (raft_id)d->config.node, "");

    RAFT_REQUIRE(rc == 0, "there is memory for the library");
    raft_seed(&d->raft, d->config.seed++);
    raft_set_election_timeout(&d->raft, (unsigned)d->config.timeout_ms);
    raft_set_heartbeat_timeout(&d->raft, raft_heartbeat_ms(d));
    raft_set_install_snapshot_timeout(&d->raft, INSTALL_SNAPSHOT_MS);
    raft_set_pre_vote(&d->raft, true);
    raft_set_max_inflight_entries(&d->raft, 1);
    d->is_running = true;
}

int raft_stepping_start(struct raft_driver *d)
{
    const struct raft_stored *s = &d->log.stored;
    struct raft_entry *entries = heap_zalloc((size_t)(s->n_entries + 1) * sizeof *entries);
    int rc = 0;

    for (int64_t i = 0; i < s->n_entries && rc == 0; i++) {
        struct raft_log_entry entry = {.term = d->log.marks[i].term, .type = d->log.marks[i].type};

        if (entry.type == RAFT_LOG_MEMBERS)
            rc = raft_log_read(&d->log, s->first_index + i, &entry, &d->failure);
        if (rc == 0)
            entries[i] = libraft_entry(&entry);
    }
    if (rc == 0) {
        struct raft_snapshot_metadata snapshot = libraft_snapshot(&s->snapshot);
        struct raft_event event = {.type = RAFT_START,
                                   .start = {.term = (raft_term)s->term,
                                             .voted_for = (raft_id)s->vote,
                                             .metadata = s->snapshot.index > 0 ? &snapshot : NULL,
                                             .start_index = (raft_index)s->first_index,
                                             .entries = entries,
                                             .n_entries = (unsigned)s->n_entries}};

        init_library(d);
        rc = step(d, event, (struct event_data){0});
    }
    for (struct raft_entry *entry = entries; entry->type != 0; entry++)
        raft_free(entry->buf.base);
    heap_free(entries);
    return rc;
}

int raft_stepping_timeout(struct raft_driver *d)
{
    return step(d, (struct raft_event){.type = RAFT_TIMEOUT}, (struct event_data){0});
}

int raft_stepping_campaign(struct raft_driver *d)
{
    d->raft.election_timer_start = (raft_time)d->now;
    return raft_stepping_timeout(d);
}

// Tells the library that the newest configuration is committed, unless it knows.
static int confirm_members(struct raft_driver *d)
{
    raft_index index = d->raft.configuration_uncommitted_index;

    if (index == 0)
        return 0;
    RAFT_REQUIRE((int64_t)index == d->log.members_index,
                 "the library and the storage have the same configuration");
    return step(
        d,
        (struct raft_event){.type = RAFT_CONFIGURATION,
                            .configuration = {index, libraft_configuration(&d->log.members)}},
        (struct event_data){0});
}

// Returns whether the message continues the log after its newest configuration with another one. A
// leader appends that only after the first is committed.
static bool follows_members(const struct raft_driver *d, const struct raft_packet *p)
{
    return p->has_entry && p->entry.type == RAFT_LOG_MEMBERS && p->term >= d->log.stored.term &&
           p->index >= d->log.members_index && raft_log_term(&d->log, p->index) == p->log_term &&
           !fail_switch("raft_no_confirm");
}

// Notes whether a reply denies entries that its node has confirmed. One such reply may be late, but
// a series comes from storage that was rolled back, and the library never resends those entries.
static void note_denial(struct raft_driver *d, int32_t from, const struct raft_packet *p)
{
    struct raft_peer *peer = raft_peer_of(d, from);
    raft_index match = 0;

    if (peer == NULL || p->type != RAFT_PACKET_APPENDED || p->term != d->log.stored.term ||
        raft_match_index(&d->raft, (raft_id)from, &match) != 0)
        return;
    if (p->extra == 0 || p->index >= (int64_t)match) {
        peer->denial_term = 0;
        return;
    }
    if (peer->denial_term != p->term)
        peer->first_denial_ms = d->now;
    peer->denial_term = p->term;
    peer->last_denial_ms = d->now;
}

// Returns whether a reply is to be dropped, and corrects its hint.
static bool is_outdated(const struct raft_driver *d, int32_t from, struct raft_packet *p)
{
    raft_index match = 0;

    if (p->type == RAFT_PACKET_VOTED && p->is_pre_vote)
        return d->raft.state != RAFT_CANDIDATE || !d->raft.candidate_state.in_pre_vote;
    if (p->type != RAFT_PACKET_APPENDED || p->extra == 0 || p->term != d->log.stored.term ||
        raft_match_index(&d->raft, (raft_id)from, &match) != 0)
        return false;
    if (p->index < (int64_t)match)
        p->index = (int64_t)match;
    return p->extra <= (int64_t)match;
}

// Turns a message that continues the log inside the snapshot into a heartbeat at its end. Those
// entries are committed, so the leader has the same, but the library can no longer compare them.
static void skip_to_snapshot(const struct raft_driver *d, struct raft_packet *p)
{
    const struct raft_log_snapshot *snapshot = &d->log.stored.snapshot;

    if (p->type != RAFT_PACKET_APPEND || p->term < d->log.stored.term ||
        p->index >= snapshot->index)
        return;
    p->index = snapshot->index;
    p->log_term = snapshot->term;
    p->has_entry = false;
}

// Steps a request for a vote. The library lets only voters answer it, but the candidate may count
// on a learner that has not stored its promotion. If it is the second voter, nobody could be
// elected.
static int step_as_voter(struct raft_driver *d, struct raft_event event, struct event_data data)
{
    struct raft_configuration *c = &d->raft.configuration;
    struct raft_server *learner = NULL;

    for (unsigned i = 0; i < c->n; i++)
        if (c->servers[i].id == d->raft.id && c->servers[i].role == RAFT_STANDBY)
            learner = &c->servers[i];
    if (learner != NULL)
        learner->role = RAFT_VOTER;

    int rc = step(d, event, data);
    if (learner != NULL)
        learner->role = RAFT_STANDBY;
    return rc;
}

int raft_stepping_receive(struct raft_driver *d, int32_t from, struct raft_packet *p)
{
    bool is_from_leader = p->type == RAFT_PACKET_APPEND || p->type == RAFT_PACKET_SNAPSHOT;

    RAFT_REQUIRE(!is_from_leader || d->raft.state != RAFT_LEADER || p->term != d->log.stored.term,
                 "a term has one leader");
    note_denial(d, from, p);
    if (is_outdated(d, from, p))
        return 0;
    skip_to_snapshot(d, p);

    int rc = follows_members(d, p) ? confirm_members(d) : 0;
    if (rc < 0)
        return rc;

    struct raft_entry entry = p->has_entry ? libraft_entry(&p->entry) : (struct raft_entry){0};
    struct raft_message message = libraft_message(p, from, &entry);
    struct raft_event event = {.type = RAFT_RECEIVE, .receive.message = &message};
    struct event_data data = {p->has_entry ? &p->entry : NULL, p};
    bool is_new_contact = d->view.leader != from || d->view.term != p->term;
    rc = p->type == RAFT_PACKET_VOTE ? step_as_voter(d, event, data) : step(d, event, data);
    raft_free(entry.buf.base);
    if (rc == 0 && is_from_leader && p->term == d->log.stored.term) {
        d->leader_term = p->term;
        d->leader_heard_ms = d->now;
        if (is_new_contact)
            d->view.catch_up_index = p->type == RAFT_PACKET_APPEND ? p->extra : p->index;
    }
    return rc;
}

int raft_stepping_submit(struct raft_driver *d, enum raft_log_type type, struct bytes data)
{
    struct raft_log_entry ours = {raft_log_last_index(&d->log) + 1, d->log.stored.term, type, data};
    struct raft_entry entry = libraft_entry(&ours);
    int rc = step_eagerly(d, (struct raft_event){.type = RAFT_SUBMIT, .submit = {&entry, 1}},
                          (struct event_data){.entry = &ours});

    raft_free(entry.buf.base);
    return rc;
}

// Sends a heartbeat with the new commit index. That timeout also checks who has answered since the
// last one, so the check is made to cover the whole term, and then forgotten.
static int announce_commit(struct raft_driver *d)
{
    raft_time checked = d->raft.election_timer_start;

    d->announced_index = d->commit_index;
    d->raft.election_timer_start = 0;

    int rc = step_eagerly(d, (struct raft_event){.type = RAFT_TIMEOUT}, (struct event_data){0});
    if (d->raft.state == RAFT_LEADER)
        d->raft.election_timer_start = checked;
    return rc;
}

static int continue_transfer(struct raft_driver *d)
{
    raft_id to = (raft_id)d->transferee;
    raft_index match = 0;

    if (d->now >= d->transfer_until_ms) {
        d->transferee = 0;
        d->raft.leader_state.transferee = 0;
        d->raft.leader_state.transferring = false;
        return 0;
    }
    if (raft_transferee(&d->raft) != 0 || raft_match_index(&d->raft, to, &match) != 0 ||
        (int64_t)match < raft_log_last_index(&d->log))
        return 0;
    return step(d, (struct raft_event){.type = RAFT_TRANSFER, .transfer.server_id = to},
                (struct event_data){0});
}

int raft_stepping_follow_up(struct raft_driver *d)
{
    int rc = 0;

    if (d->raft.state == RAFT_LEADER && d->barrier_index == 0) {
        d->barrier_index = raft_log_last_index(&d->log) + 1;
        rc = raft_stepping_submit(d, RAFT_LOG_BARRIER, BYTES_NULL);
    }
    if (rc == 0 && d->raft.state == RAFT_LEADER && d->commit_index >= d->barrier_index &&
        d->commit_index > d->announced_index)
        rc = announce_commit(d);
    if (rc == 0 && d->log.members_index <= d->commit_index)
        rc = confirm_members(d);
    if (rc == 0 && d->raft.state == RAFT_LEADER && d->transferee != 0)
        rc = continue_transfer(d);
    return rc;
}

int raft_stepping_snapshot(struct raft_driver *d)
{
    int rc = step(d,
                  (struct raft_event){.type = RAFT_SNAPSHOT,
                                      .snapshot = {libraft_snapshot(&d->log.stored.snapshot),
                                                   (unsigned)d->config.snapshot_keeps}},
                  (struct event_data){0});

    if (rc < 0 || d->raft.state != RAFT_LEADER || d->commit_index < d->barrier_index)
        return rc;
    // Heartbeats now name the new snapshot, so their rejection would no longer show that an older
    // one was lost on its way. Stop waiting for those.
    raft_set_install_snapshot_timeout(&d->raft, 0);
    rc = announce_commit(d);
    raft_set_install_snapshot_timeout(&d->raft, INSTALL_SNAPSHOT_MS);
    return rc;
}
