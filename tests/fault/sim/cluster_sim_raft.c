// SPDX-License-Identifier: Apache-2.0
//
// The surroundings of the Raft driver in the simulation: storage in memory, ordered and lossy
// messages, and the state machine. An entry is a command of the cluster, or one byte that creates
// or deletes the transient topic.
#include <inttypes.h>

#include "tests/fault/sim/cluster_sim.h"

// --- storage ---

static int store_load(void *arg, struct raft_stored *out, struct err *e)
{
    const struct machine *m = arg;

    (void)e;
    *out = m->store->stored;
    return 0;
}

static int store_read_entry(void *arg, int64_t index, struct raft_log_entry *out, struct buf *data,
                            struct err *e)
{
    const struct raft_store *store = ((struct machine *)arg)->store;
    const struct raft_stored *stored = &store->stored;

    (void)e;
    ASSERT(index >= stored->first_index && index < stored->first_index + stored->n_entries);
    out->index = index;
    out->term = store->entries[index].term;
    out->type = store->entries[index].type;
    buf_append(data, store->entries[index].data.p, store->entries[index].data.n);
    return 0;
}

static int store_read_snapshot(void *arg, struct buf *data, struct err *e)
{
    const struct machine *m = arg;

    (void)e;
    buf_append(data, &m->store->snapshot, sizeof m->store->snapshot);
    return 0;
}

static void apply_write(struct raft_store *store, const struct raft_write *w)
{
    struct raft_stored *stored = &store->stored;
    int64_t end = stored->first_index + stored->n_entries;

    stored->term = w->term;
    stored->vote = w->vote;
    if (w->snapshot != NULL) {
        ASSERT(w->snapshot_data.n == sizeof store->snapshot);
        stored->snapshot = *w->snapshot;
        memcpy(&store->snapshot, w->snapshot_data.p, sizeof store->snapshot);
    }
    if (w->delete_through >= stored->first_index)
        stored->first_index = min_i64(w->delete_through, end - 1) + 1;
    if (w->entry != NULL) {
        ASSERT(w->entry->index < ENTRIES_MAX);
        struct stored_entry *entry = &store->entries[w->entry->index];

        if (stored->first_index == end || w->entry->index < stored->first_index)
            stored->first_index = w->entry->index;
        else
            ASSERT(w->entry->index <= end);
        end = w->entry->index + 1;
        entry->term = w->entry->term;
        entry->type = w->entry->type;
        entry->data.n = 0;
        buf_append(&entry->data, w->entry->data.p, w->entry->data.n);
    }
    stored->n_entries = end - stored->first_index;
    if (stored->n_entries == 0)
        stored->first_index = 0;
}

static int store_write(void *arg, const struct raft_write *w, struct err *e)
{
    struct machine *m = arg;

    if (!m->raft_disk_fails || sim_one_in(m->sim, 2))
        apply_write(m->store, w);
    return m->raft_disk_fails ? err_set(e, LEAT_EIO, "the simulated disk has failed") : 0;
}

static const struct raft_storage_ops storage_ops = {
    .load = store_load,
    .read_entry = store_read_entry,
    .read_snapshot = store_read_snapshot,
    .write = store_write,
};

void sim_raft_wipe(struct machine *m)
{
    m->store->stored = (struct raft_stored){0};
}

void sim_raft_bootstrap(struct machine *m, const struct metadata *first,
                        const struct raft_members *voters)
{
    struct raft_log_snapshot snapshot = {
        .index = first->index, .term = 1, .members_index = first->index, .members = *voters};
    struct bytes data = {(const uint8_t *)first, sizeof *first};
    struct err e = {0};

    ASSERT(raft_driver_bootstrap(&storage_ops, m, &snapshot, data, &e) == 0);
}

// --- views ---

static void deliver_view(struct sim *s, struct event *e)
{
    (void)s;
    sim_replica_view(e->machine, (const struct cluster_view *)e->data.p);
}

bool sim_raft_is_established(const struct machine *m)
{
    const struct raft_view *raft = raft_driver_view(m->driver);

    return raft->ready_index > 0 && m->metadata.index >= raft->ready_index;
}

// Returns the identity of a node. One that is being removed has no record any more.
static struct node_identity identity_of(const struct machine *m, int32_t number)
{
    const struct cluster_state *state = &m->metadata.cluster;
    const struct node_record *record = cluster_state_node(state, number);

    if (number == m->id.number)
        return m->id;
    for (int32_t i = 0; record == NULL && i < state->in_sync.n_members; i++)
        if (state->in_sync.members[i].number == number)
            return state->in_sync.members[i];
    return record != NULL ? record->id : (struct node_identity){.number = number};
}

static void post_view(struct machine *m, const struct raft_view *raft)
{
    const struct cluster_state *state = &m->metadata.cluster;
    struct cluster_view view = {
        .self = m->id,
        .term = (int32_t)raft->term,
        .leader = raft->leader,
        .established = sim_raft_is_established(m),
        .applied = (uint64_t)m->metadata.index,
        .in_sync = state->in_sync,
        .n_nodes = raft->members.n,
        .members_min = membership_count_founders(state, m->sim->n_founders) / 2 + 1,
    };

    for (int i = 0; i < raft->members.n; i++) {
        int32_t node = raft->members.at[i].node;

        view.nodes[i] = (struct view_node){.id = identity_of(m, node),
                                           .voter = raft->members.at[i].is_voter,
                                           .leaving = membership_is_leaving(state, node),
                                           .heard = (m->heard & bit(i)) != 0,
                                           .has_wrong_clock = node == m->sim->wrong_clock};
    }
    buf_append(&sim_post(m, TO_REPLICA, deliver_view)->data, &view, sizeof view);
}

static void on_tick(struct sim *s, struct event *e);

// Does what the raft thread does after each call of the driver.
static void after_driver(struct machine *m)
{
    struct sim *s = m->sim;
    const struct raft_view *raft = raft_driver_view(m->driver);
    int64_t deadline = max_i64(raft_driver_deadline(m->driver), s->now);
    uint32_t heard = 0;

    for (int i = 0; raft->leader == m->id.number && i < raft->members.n; i++)
        if (raft->progress[i].heard_ms >= s->now - TIMEOUT_MS / 2)
            heard |= bit(i);
    m->view_changed |= heard != m->heard;
    m->heard = heard;
    if (m->view_changed)
        post_view(m, raft);
    m->view_changed = false;
    if (deadline < m->raft_tick_ms) {
        m->raft_tick_ms = deadline;
        sim_after(s, deadline - s->now, on_tick, m)->a = deadline;
    }
}

static void on_tick(struct sim *s, struct event *e)
{
    struct machine *m = e->machine;

    if (e->a != m->raft_tick_ms)
        return;
    m->raft_tick_ms = INT64_MAX;
    raft_driver_tick(m->driver, s->now);
    after_driver(m);
}

// --- the state machine ---

static void apply_command(struct metadata *state, int64_t index, struct bytes data)
{
    struct cluster_command command;
    struct err e = {0};

    state->index = index;
    if (data.n == 1) {
        state->transient_topic = data.p[0] != 0 ? (int32_t)index : 0;
        state->transient_index = index;
    } else if (data.n > 1) {
        ASSERT(cluster_command_decode(data, &command, &e) == 0);
        ASSERT(cluster_state_apply(&state->cluster, &command, &e) == 0);
    }
}

static void after_applying(struct machine *m)
{
    struct sim *s = m->sim;
    struct log *log = &m->logs[TRANSIENT];
    struct bytes state = {(const uint8_t *)&m->metadata, sizeof m->metadata};

    if (log->topic != m->metadata.transient_topic) {
        sim_log_create(log, m->metadata.transient_topic, m->metadata.transient_index);
        sim_replica_removed(m, TRANSIENT);
        sim_replica_changed(m, TRANSIENT);
    }
    m->view_changed = true;
    raft_driver_applied(m->driver, m->metadata.index, s->now);
    if (raft_driver_wants_snapshot(m->driver)) {
        struct err e = {0};
        int rc = raft_driver_snapshot(m->driver, m->metadata.index, state, s->now, &e);

        ASSERT(rc == 0 || m->raft_disk_fails);
    }
    after_driver(m);
}

static void apply_entry(struct sim *s, struct event *e)
{
    struct machine *m = e->machine;

    if (e->a != m->metadata.index + 1)
        sim_fail(s, "node %d got entry %" PRId64 " after entry %" PRId64, m->id.number, e->a,
                 m->metadata.index);
    apply_command(&m->metadata, e->a, buf_bytes(&e->data));
    after_applying(m);
}

static void apply_snapshot(struct sim *s, struct event *e)
{
    struct machine *m = e->machine;

    ASSERT(e->data.n == sizeof m->metadata && e->a > m->metadata.index);
    memcpy(&m->metadata, e->data.p, sizeof m->metadata);
    ASSERT(m->metadata.index == e->a);
    s->totals->snapshots += e->a > RAFT_FIRST_INDEX;
    after_applying(m);
}

// Records an entry that no node had committed before, and checks the set that follows from it.
static void note_decision(struct machine *m, const struct raft_log_entry *entry, struct bytes data)
{
    struct sim *s = m->sim;
    struct in_sync_record was = s->committed.cluster.in_sync;
    const struct in_sync_record *set = &s->committed.cluster.in_sync;
    struct history *transient = &s->history[TRANSIENT];

    ASSERT(entry->index == s->committed.index + 1);
    s->committed_terms[entry->index] = entry->term;
    s->totals->voter_changes += entry->type == RAFT_LOG_MEMBERS;
    apply_command(&s->committed, entry->index, data);
    if (transient->topic != s->committed.transient_topic)
        *transient =
            (struct history){.topic = s->committed.transient_topic, .records = transient->records};
    if (set->epoch == was.epoch && set->n_members == was.n_members)
        return;
    s->totals->set_changes += set->n_members != was.n_members;
    if (set->n_members < was.n_members && set->n_members < 2)
        sim_fail(s, "the set has shrunk to a single node");
    for (uint32_t slot = 0; slot < PARTITIONS; slot++)
        sim_check_members(s, slot);
    sim_moment(m, AT_DECISION);
}

static void on_committed(void *arg, const struct raft_log_entry *entry)
{
    struct machine *m = arg;
    struct sim *s = m->sim;
    struct bytes data = entry->type == RAFT_LOG_COMMAND ? entry->data : (struct bytes){0};
    struct event *e = sim_post(m, TO_BROKER, apply_entry);

    e->a = entry->index;
    buf_append(&e->data, data.p, data.n);
    if (entry->index > s->committed.index)
        note_decision(m, entry, data);
    else if (s->committed_terms[entry->index] != entry->term)
        sim_fail(s, "node %d has committed another entry %" PRId64, m->id.number, entry->index);
}

static void on_restore(void *arg, int64_t index, struct bytes data)
{
    struct event *e = sim_post(arg, TO_BROKER, apply_snapshot);

    e->a = index;
    buf_append(&e->data, data.p, data.n);
}

static void on_changed(void *arg, const struct raft_view *view)
{
    struct machine *m = arg;

    SIM_TRACE(m, "Raft: term %" PRId64 ", leader %d, ready at %" PRId64 ", %d voters of %d nodes",
              view->term, view->leader, view->ready_index,
              raft_members_count_voters(&view->members), view->members.n);
    m->view_changed = true;
}

// --- messages ---

// Handles a message, and the greeting that precedes it.
static void on_message(struct sim *s, struct event *e)
{
    struct machine *m = e->machine;
    struct raft_report report = {0};
    struct bytes message =
        bytes_of(e->data.p + sizeof report.commit, e->data.n - sizeof report.commit);

    memcpy(&report.commit, e->data.p, sizeof report.commit);
    raft_driver_compare(m->driver, (int32_t)e->a, &report, s->now);
    ASSERT(raft_driver_receive(m->driver, (int32_t)e->a, message, s->now) == 0);
    if (raft_view_diverged(raft_driver_view(m->driver)) != 0)
        sim_fail(s, "node %d takes another node's log for diverged", m->id.number);
    after_driver(m);
}

static struct event *send_to(struct machine *from, struct machine *to, event_handler *run)
{
    struct sim *s = from->sim;
    int64_t *arrives_ms = &s->raft_arrives_ms[from->index][to->index];

    if (to->process == 0 || s->cut[from->index][to->index])
        return NULL;
    *arrives_ms = max_i64(*arrives_ms, s->now + sim_latency(s, from, to));
    struct event *e = sim_after(s, *arrives_ms - s->now, run, to);
    e->a = from->id.number;
    return e;
}

static void on_send(void *arg, int32_t node, struct bytes message)
{
    struct machine *from = arg, *to = &from->sim->machines[from->sim->machine_of[node]];
    struct event *e = to->id.number == node ? send_to(from, to, on_message) : NULL;

    if (e == NULL)
        return;
    struct raft_commit commit = raft_driver_commit(from->driver);
    buf_append(&e->data, &commit, sizeof commit);
    buf_append(&e->data, message.p, message.n);
}

static void on_gone(struct sim *s, struct event *e)
{
    raft_driver_node_gone(e->machine->driver, (int32_t)e->a, s->now);
    after_driver(e->machine);
}

void sim_raft_report_gone(struct machine *m)
{
    for (int i = 0; i < MACHINES; i++)
        send_to(m, &m->sim->machines[i], on_gone);
}

void sim_raft_start(struct machine *m)
{
    static const struct raft_driver_hooks hooks = {
        .send = on_send, .committed = on_committed, .restore = on_restore, .changed = on_changed};
    struct sim *s = m->sim;
    struct raft_driver_config config = {
        .node = m->id.number,
        .timeout_ms = TIMEOUT_MS,
        .seed = (uint32_t)random_next(&s->random),
        .applied_index = m->metadata.index,
        .window = sim_between(s, 0, 3),
        .snapshot_every = sim_between(s, 4, 24),
        .snapshot_keeps = sim_between(s, 1, 4),
        .storage_ops = &storage_ops,
        .storage = m,
        .hooks = &hooks,
        .arg = m,
    };
    struct err e = {0};

    ASSERT(raft_driver_open(&m->driver, &config, &e) == 0);
    m->raft_tick_ms = INT64_MAX;
    raft_driver_tick(m->driver, s->now);
    after_driver(m);
}

// --- requests ---

static bool propose(struct machine *m, int64_t term, struct bytes data)
{
    struct err e = {0};
    int64_t index;
    int rc = raft_driver_propose(m->driver, term, data, m->sim->now, &index, &e);

    after_driver(m);
    return rc == 0;
}

static void on_proposal(struct sim *s, struct event *e)
{
    (void)s;
    if (propose(e->machine, e->a, buf_bytes(&e->data)))
        sim_moment(e->machine, AT_PROPOSAL);
}

void sim_raft_propose(struct machine *m, const struct in_sync_record *set)
{
    struct event *e = sim_post(m, TO_RAFT, on_proposal);

    e->a = set->epoch;
    cluster_command_encode(&(struct cluster_command){.kind = CLUSTER_IN_SYNC, .in_sync = *set},
                           &e->data);
}

static void on_transfer(struct sim *s, struct event *e)
{
    struct err why = {0};

    if (raft_driver_transfer(e->machine->driver, e->a, (int32_t)e->b, s->now, &why) == 0)
        s->totals->handovers++;
    after_driver(e->machine);
}

void sim_raft_transfer(struct machine *m, int32_t node)
{
    struct event *e = sim_post(m, TO_RAFT, on_transfer);

    e->a = m->view.term;
    e->b = node;
}

void sim_raft_propose_now(struct machine *m, const struct cluster_command *command)
{
    struct buf data = BUF_EMPTY;

    cluster_command_encode(command, &data);
    propose(m, 0, buf_bytes(&data));
    buf_deinit(&data);
}

void sim_raft_change(struct machine *m, const struct raft_members *members)
{
    struct err e = {0};

    if (raft_driver_change(m->driver, 0, members, m->sim->now, &e) != 0)
        SIM_TRACE(m, "cannot change the configuration yet: %s", e.text);
    after_driver(m);
}

void sim_raft_toggle_topic(struct machine *m)
{
    uint8_t exists = m->metadata.transient_topic == 0;

    propose(m, 0, (struct bytes){&exists, 1});
}
