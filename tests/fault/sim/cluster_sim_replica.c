// SPDX-License-Identifier: Apache-2.0
//
// The shell of lead_step and follow_step in the simulation, over a model of TCP. A connection keeps
// the order of its frames and delivers them after a network cut, so an old connection can overtake
// a new one. Frames reach the step functions even after they have closed the connection.
#include <inttypes.h>

#include "tests/fault/sim/cluster_sim.h"

// The payload of `have`.
struct description {
    int32_t topics[PARTITIONS];
    struct replica_have have[PARTITIONS];
    struct replica_health health;
};

static void step_leader(struct machine *m, struct lead_event event);
static void step_follower(struct machine *m, struct follow_event event);
static void pump(struct sim *s, struct event *e);

// --- connections ---

static void schedule_pump(struct connection *c, int direction, int64_t delay_ms)
{
    struct machine *to = c->ends[direction];
    struct event *e = sim_after(to->sim, max_i64(delay_ms, 0), pump, to);

    c->scheduled[direction] = true;
    e->process = 0;
    e->pointer = c;
    e->a = direction;
}

static void send_frame(struct connection *c, int direction, struct frame frame)
{
    struct sim *s = c->ends[direction]->sim;
    int64_t latency_ms = sim_latency(s, c->ends[!direction], c->ends[direction]);

    frame.arrives_ms = s->now + latency_ms;
    QUEUE_PUSH(c->frames[direction], frame);
    if (!c->scheduled[direction])
        schedule_pump(c, direction, latency_ms);
}

// Closes the end to which the direction leads.
static void close_end(struct connection *c, int end)
{
    if (c == NULL || c->closed[end])
        return;
    c->closed[end] = true;
    send_frame(c, !end, (struct frame){.kind = FRAME_CLOSE});
}

static void free_payload(struct frame *frame)
{
    struct description *d = frame->payload;

    for (int slot = 0; frame->kind == FRAME_HAVE && slot < PARTITIONS; slot++)
        epochs_deinit(&d->have[slot].epochs);
    heap_free(frame->payload);
}

void sim_free_connections(struct sim *s)
{
    for (size_t i = 0; i < s->n_connections; i++) {
        struct connection *c = s->connections[i];

        for (int direction = 0; direction < 2; direction++) {
            while (QUEUE_LENGTH(c->frames[direction]) > 0)
                free_payload(&QUEUE_POP(c->frames[direction]));
            heap_free(c->frames[direction].items);
        }
        heap_free(c);
    }
    heap_free(s->connections);
}

// Returns the connection that the follower's process has accepted under this name.
static struct connection *find_accepted(struct machine *m, struct link_id link)
{
    for (size_t i = m->sim->n_connections; i-- > 0;) {
        struct connection *c = m->sim->connections[i];

        if (link_id_eq(c->link, link) && c->processes[TO_FOLLOWER] == m->process)
            return c;
    }
    UNREACHABLE("the step has named a connection that it was never given");
}

// Closes one end, and tells its step function.
static void fail_end(struct connection *c, int end)
{
    struct machine *m = c->ends[end];

    close_end(c, end);
    if (end == TO_LEADER)
        step_leader(m, (struct lead_event){.kind = LEAD_CLOSED, .node = c->node, .link = c->link});
    else
        step_follower(m, (struct follow_event){.kind = FOLLOW_CLOSED, .link = c->link});
}

static struct record *copy_records(const struct log *log, int64_t from, int64_t to)
{
    size_t size = (size_t)(to - from) * sizeof *log->records;

    return size > 0 ? memcpy(heap_alloc(size), log->records + from, size) : NULL;
}

// --- the leader ---

static void carry_out(struct machine *m, struct lead_effects *effects);
static void report_partition(struct machine *m, uint32_t slot);

// Reads the batches of a frame, and sends it.
static void read_batches(struct machine *m, struct lead_read *read)
{
    const struct log *log = &m->logs[read->slot];
    struct connection *c = m->to[read->node];
    struct replica_records *r = &read->records;
    struct lead_effects effects = {0};
    bool current = link_id_eq(c->link, read->link) && !c->closed[TO_LEADER] &&
                   (uint64_t)log->created_index == r->metadata_index;

    if (current && (r->offset < log->start || log->damaged)) {
        report_partition(m, read->slot);
        bool goes_on = lead_read_failed(m->lead, read, m->sim->now, &effects);
        carry_out(m, &effects);
        if (!goes_on)
            fail_end(c, TO_LEADER);
        return;
    }
    r->next = min_i64(read->limit, r->offset + sim_between(m->sim, 1, FRAME_OFFSETS));
    while (current && r->next > r->offset && r->next < log->end && log->records[r->next].continues)
        r->next++;
    read->n_bytes = (size_t)(r->next - r->offset);
    read->cleaned = log->cleaned;
    read->cleanings = log->cleanings;
    if (lead_read_done(m->lead, read, m->sim->now, &effects)) {
        ASSERT(current);
        send_frame(c, TO_FOLLOWER,
                   (struct frame){.kind = FRAME_RECORDS,
                                  .slot = read->slot,
                                  .topic = log->topic,
                                  .records = *r,
                                  .payload = copy_records(log, r->offset, r->next)});
    }
    carry_out(m, &effects);
}

static void send_records(struct machine *m);

static void finish_slow_read(struct sim *s, struct event *e)
{
    (void)s;
    read_batches(e->machine, (struct lead_read *)e->data.p);
    send_records(e->machine);
}

static void send_records(struct machine *m)
{
    struct lead_read read;

    for (int32_t i = 0; lead_state(m->lead) >= LEAD_COMPARING && i < m->view.n_nodes; i++) {
        while (lead_read_next(m->lead, m->view.nodes[i].id.number, &read)) {
            if (m->slow_read_ms == 0) {
                read_batches(m, &read);
                continue;
            }
            int64_t delay_ms = sim_between(m->sim, 0, m->slow_read_ms);
            buf_append(&sim_after(m->sim, delay_ms, finish_slow_read, m)->data, &read, sizeof read);
        }
    }
}

static void report_partition(struct machine *m, uint32_t slot)
{
    const struct log *log = &m->logs[slot];
    struct lead_positions at = {
        .start = log->start,
        .end = log->end,
        .synced = log->synced,
        .hw = log->hw,
        .cleaned = log->cleaned,
        .cleanings = log->cleanings,
        .clean_limit = log->clean_limit,
        .metadata_index = (uint64_t)log->created_index,
        .damaged = log->damaged,
    };

    if (m->reporting && log->topic != 0)
        step_leader(m, (struct lead_event){.kind = LEAD_PARTITION, .slot = slot, .positions = &at});
}

static void open_partitions(struct sim *s, struct event *e)
{
    struct machine *m = e->machine;

    if (lead_state(m->lead) != LEAD_OPENING || m->view.term != e->a)
        return;
    for (uint32_t slot = 0; slot < PARTITIONS; slot++) {
        if (m->logs[slot].synced < m->logs[slot].end) {
            sim_after(s, 10, open_partitions, m)->a = e->a;
            return;
        }
    }
    m->reporting = true;
    for (uint32_t slot = 0; slot < PARTITIONS; slot++)
        report_partition(m, slot);
    step_leader(m, (struct lead_event){.kind = LEAD_OPENED, .link.epoch = m->view.term});
}

static void tick(struct sim *s, struct event *e)
{
    struct machine *m = e->machine;

    m->ticking = lead_state(m->lead) != LEAD_FOLLOWING;
    if (!m->ticking)
        return;
    sim_after(s, LEAD_TICK_MS, tick, m);
    step_leader(m, (struct lead_event){.kind = LEAD_TICK});
    send_records(m);
}

static void change_role(struct machine *m, enum lead_state role)
{
    m->role = role;
    if (role == LEAD_FOLLOWING) {
        m->reporting = false;
        for (uint32_t slot = 0; slot < PARTITIONS; slot++)
            m->logs[slot].held = false;
    } else if (role == LEAD_LEADING) {
        SIM_TRACE(m, "leads in epoch %d", m->view.term);
        m->sim->totals->takeovers++;
        sim_check_trusted(m);
        sim_moment(m, AT_TAKEOVER);
    } else {
        SIM_TRACE(m, "serves");
        sim_check_serving(m);
    }
}

static void connect_to(struct machine *m, const struct lead_effect *effect)
{
    struct sim *s = m->sim;
    struct connection *c = heap_zalloc(sizeof *c);

    c->link = effect->link;
    c->node = effect->node;
    c->ends[TO_LEADER] = m;
    c->ends[TO_FOLLOWER] = &s->machines[s->machine_of[c->node]];
    c->processes[TO_LEADER] = m->process;
    ARRAY_PUSH(s->connections, s->n_connections, s->cap_connections, c);
    m->to[c->node] = c;
    send_frame(c, TO_FOLLOWER, (struct frame){.kind = FRAME_OPEN, .open = effect->open});
}

static void send_cut_or_reset(struct machine *m, const struct lead_effect *effect)
{
    const struct log *log = &m->logs[effect->slot];
    struct frame frame = {
        .kind = FRAME_CUT, .slot = effect->slot, .topic = log->topic, .offset = effect->offset};

    if (effect->kind == LEAD_DO_RESET) {
        frame.kind = FRAME_RESET;
        m->to[effect->node]->has_reset_compacted |= effect->slot == COMPACTED;
        frame.offset = log->start;
        frame.cleaned = log->cleaned;
        frame.payload = copy_records(log, 0, log->start);
        m->sim->totals->live_resets += m->to[effect->node]->is_matched;
        sim_moment(m, AT_RESET);
    }
    send_frame(m->to[effect->node], TO_FOLLOWER, frame);
}

static void carry_out(struct machine *m, struct lead_effects *effects)
{
    for (size_t i = 0; i < effects->n; i++) {
        const struct lead_effect *effect = &effects->items[i];

        switch (effect->kind) {
        case LEAD_DO_ROLE:
            change_role(m, effect->state);
            break;
        case LEAD_DO_OPEN:
            sim_after(m->sim, sim_between(m->sim, 0, 3), open_partitions, m)->a = effect->epoch;
            break;
        case LEAD_DO_PROPOSE:
            SIM_TRACE(m, "proposes a set of %d", effect->in_sync->n_members);
            sim_raft_propose(m, effect->in_sync);
            break;
        case LEAD_DO_TRANSFER:
            sim_raft_transfer(m, effect->node);
            break;
        case LEAD_DO_CONNECT:
            connect_to(m, effect);
            break;
        case LEAD_DO_CLOSE:
            SIM_TRACE(m, "closes the link to node %d: %s", effect->node, effect->reason);
            close_end(m->to[effect->node], TO_LEADER);
            break;
        case LEAD_DO_CUT:
        case LEAD_DO_RESET:
            send_cut_or_reset(m, effect);
            break;
        case LEAD_DO_TRUST:
            send_frame(m->to[effect->node], TO_FOLLOWER, (struct frame){.kind = FRAME_TRUST});
            break;
        case LEAD_DO_MOVE_HW:
            sim_log_move_hw(m, effect->slot, effect->offset);
            break;
        case LEAD_DO_HOLD_CLEANER:
            m->logs[effect->slot].held = effect->hold;
            break;
        case LEAD_DO_LOG:
            SIM_TRACE(m, "node %d %s", effect->node, effect->reason);
            break;
        }
    }
    heap_free(effects->items);
}

static void step_leader(struct machine *m, struct lead_event event)
{
    struct lead_effects effects = {0};

    event.now_ms = m->sim->now;
    lead_step(m->lead, &event, &effects);
    carry_out(m, &effects);
}

static void receive_have(struct connection *c, const struct description *d)
{
    struct machine *m = c->ends[TO_LEADER];
    struct lead_event event = {
        .kind = LEAD_HAVE, .node = c->node, .link = c->link, .health = d->health};

    for (uint32_t slot = 0; slot < PARTITIONS; slot++) {
        if (d->topics[slot] == 0 || d->topics[slot] != m->logs[slot].topic)
            continue;
        struct epochs epochs = sim_log_epochs(&m->logs[slot]);

        report_partition(m, slot);
        event.slot = slot;
        event.have = &d->have[slot];
        event.epochs = &epochs;
        step_leader(m, event);
        epochs_deinit(&epochs);
    }
    struct totals *totals = m->sim->totals;
    int64_t end = d->have[COMPACTED].end;

    event.kind = LEAD_HAVE_END;
    step_leader(m, event);
    c->is_matched = true;
    totals->resumed_copies += end > 0 && end < m->logs[COMPACTED].cleaned &&
                              m->logs[COMPACTED].held && !c->has_reset_compacted;
}

static void receive_as_leader(struct connection *c, const struct frame *frame)
{
    struct lead_event synced = {
        .kind = LEAD_SYNCED, .node = c->node, .link = c->link, .n_frames = frame->n_frames};

    if (frame->kind == FRAME_HAVE)
        receive_have(c, frame->payload);
    else
        step_leader(c->ends[TO_LEADER], synced);
    send_records(c->ends[TO_LEADER]);
}

// --- the follower ---

static void describe(struct sim *s, struct event *e)
{
    struct machine *m = e->machine;
    struct connection *c = e->pointer;

    (void)s;
    if (c->closed[TO_FOLLOWER])
        return;
    struct description *d = heap_zalloc(sizeof *d);
    d->health = (struct replica_health){.disk_full = m->disk_full, .takes_trust = true};
    for (uint32_t slot = 0; slot < PARTITIONS; slot++) {
        const struct log *log = &m->logs[slot];

        d->topics[slot] = log->topic;
        d->have[slot] = (struct replica_have){.start = log->start,
                                              .end = log->end,
                                              .hw = log->hw,
                                              .damaged = log->damaged,
                                              .epochs = sim_log_epochs(log)};
    }
    send_frame(c, TO_LEADER, (struct frame){.kind = FRAME_HAVE, .payload = d});
}

static void advance(struct machine *m, const struct follow_effect *effect)
{
    struct log *log = &m->logs[effect->slot];

    sim_log_move_hw(m, effect->slot, effect->hw);
    log->start = max_i64(log->start, min_i64(effect->start, log->hw));
    log->clean_limit = effect->clean_limit;
}

static void step_follower(struct machine *m, struct follow_event event)
{
    struct follow_effects effects = {0};

    follow_step(m->follow, &event, &effects);
    for (size_t i = 0; i < effects.n; i++) {
        const struct follow_effect *effect = &effects.items[i];

        switch (effect->kind) {
        case FOLLOW_DO_DESCRIBE:
            m->from = find_accepted(m, effect->link);
            sim_after(m->sim, sim_between(m->sim, 0, 3), describe, m)->pointer = m->from;
            break;
        case FOLLOW_DO_CLOSE:
            close_end(find_accepted(m, effect->link), TO_FOLLOWER);
            break;
        case FOLLOW_DO_REPORT:
            ASSERT(link_id_eq(m->from->link, effect->link));
            send_frame(m->from, TO_LEADER,
                       (struct frame){.kind = FRAME_SYNCED, .n_frames = effect->n_frames});
            break;
        case FOLLOW_DO_ADVANCE:
            advance(m, effect);
            break;
        }
    }
    heap_free(effects.items);
}

static bool cut_log(struct machine *m, const struct frame *frame)
{
    struct log *log = &m->logs[frame->slot];

    SIM_TRACE(m, "cuts partition %u from %" PRId64 " to %" PRId64, frame->slot, log->end,
              frame->offset);
    if (log->damaged || frame->offset < log->hw || frame->offset > log->end ||
        frame->offset != sim_log_batch_start(log, frame->offset))
        return false;
    sim_log_truncate(log, frame->offset);
    sim_log_schedule_sync(m, frame->slot);
    m->sim->totals->cuts++;
    sim_check_members(m->sim, frame->slot);
    return true;
}

static bool reset_log(struct machine *m, const struct frame *frame)
{
    struct log *log = &m->logs[frame->slot];

    SIM_TRACE(m, "resets partition %u to %" PRId64, frame->slot, frame->offset);
    sim_log_create(log, log->topic, log->created_index);
    log->start = log->end = log->synced = log->hw = frame->offset;
    log->cleaned = frame->cleaned;
    if (frame->payload != NULL)
        memcpy(log->records, frame->payload, (size_t)frame->offset * sizeof *log->records);
    m->sim->totals->resets++;
    sim_check_members(m->sim, frame->slot);
    return true;
}

static bool write_batches(struct machine *m, const struct frame *frame)
{
    const struct replica_records *r = &frame->records;
    const struct record *records = frame->payload;
    struct log *log = &m->logs[frame->slot];

    if (log->damaged || r->offset != log->end)
        return false;
    if (records == NULL)
        return true;
    if (records[0].continues)
        sim_fail(m->sim, "node %d is sent a batch that begins below its end", m->id.number);
    if (m->disk_full)
        return false;
    memcpy(log->records + log->end, records, (size_t)(r->next - r->offset) * sizeof *records);
    log->end = r->next;
    sim_log_schedule_sync(m, frame->slot);
    return true;
}

// Returns false if the frame must wait.
static bool receive_as_follower(struct connection *c, const struct frame *frame)
{
    struct machine *m = c->ends[TO_FOLLOWER];

    if (frame->kind == FRAME_OPEN) {
        step_follower(m, (struct follow_event){.kind = FOLLOW_OPEN, .open = &frame->open});
        return true;
    }
    enum follow_verdict verdict = follow_admit(m->follow, c->link, frame->records.metadata_index);
    if (verdict != FOLLOW_ACCEPT)
        return verdict == FOLLOW_DROP;
    if (m->reporting)
        sim_fail(m->sim, "node %d accepts a frame while it leads", m->id.number);
    if (frame->kind == FRAME_TRUST) {
        step_leader(m, (struct lead_event){.kind = LEAD_TRUSTED});
        sim_check_trusted(m);
        return true;
    }
    bool exists = m->logs[frame->slot].topic == frame->topic;
    bool ok = !exists || (frame->kind == FRAME_CUT     ? cut_log(m, frame)
                          : frame->kind == FRAME_RESET ? reset_log(m, frame)
                                                       : write_batches(m, frame));
    if (!ok) {
        fail_end(c, TO_FOLLOWER);
    } else if (frame->kind == FRAME_RECORDS) {
        step_follower(m, (struct follow_event){.kind = FOLLOW_WROTE,
                                               .link = c->link,
                                               .slot = exists ? frame->slot : FOLLOW_NO_SLOT,
                                               .records = &frame->records});
        step_follower(m, (struct follow_event){.kind = FOLLOW_SYNCED});
    }
    return true;
}

// Delivers a frame, and returns false if it must wait.
static bool deliver(struct connection *c, int direction, const struct frame *frame)
{
    struct machine *to = c->ends[direction];

    if (frame->kind == FRAME_OPEN)
        c->processes[TO_FOLLOWER] = to->process;
    if (to->process == 0 || to->process != c->processes[direction]) {
        c->closed[direction] = frame->kind == FRAME_CLOSE; // answer anything else with a reset
        close_end(c, direction);
    } else if (frame->kind == FRAME_CLOSE) {
        fail_end(c, direction);
    } else if (direction == TO_LEADER) {
        receive_as_leader(c, frame);
    } else {
        return receive_as_follower(c, frame);
    }
    return true;
}

static void pump(struct sim *s, struct event *e)
{
    struct connection *c = e->pointer;
    int direction = (int)e->a;
    const struct machine *from = c->ends[!direction], *to = c->ends[direction];

    if (s->cut[from->index][to->index] || to->off_until_ms > s->now) {
        schedule_pump(c, direction, sim_between(s, 100, 800));
        return;
    }
    while (QUEUE_LENGTH(c->frames[direction]) > 0) {
        struct frame frame = c->frames[direction].items[c->frames[direction].head];

        if (frame.arrives_ms > s->now || !deliver(c, direction, &frame)) {
            schedule_pump(c, direction, max_i64(frame.arrives_ms - s->now, 1));
            return;
        }
        free_payload(&QUEUE_POP(c->frames[direction]));
    }
    c->scheduled[direction] = false;
}

// --- events from the rest of the process ---

static int64_t synced_offset(void *arg, uint32_t slot)
{
    return ((const struct machine *)arg)->logs[slot].synced;
}

void sim_replica_start(struct machine *m)
{
    struct lead_config config = {.timeout_ms = TIMEOUT_MS,
                                 .lag_timeout_ms = LAG_TIMEOUT_MS,
                                 .window_bytes = sim_one_in(m->sim, 3) ? 16 : 0};

    m->lead = lead_create(&config);
    m->follow = follow_create(&(struct follow_config){.synced = synced_offset, .arg = m});
    m->view = (struct cluster_view){0};
    m->role = LEAD_FOLLOWING;
    m->ticking = m->reporting = false;
    m->from = NULL;
    if (m->has_foreign_disk) // comparing would give it away too, and hide the rule about disk ids
        step_leader(m, (struct lead_event){.kind = LEAD_TRUSTED});
    sim_replica_health(m);
}

void sim_replica_stop(struct machine *m)
{
    lead_destroy(m->lead);
    follow_destroy(m->follow);
}

void sim_replica_view(struct machine *m, const struct cluster_view *view)
{
    m->view = *view;
    step_follower(m, (struct follow_event){.kind = FOLLOW_VIEW, .view = view});
    step_leader(m, (struct lead_event){.kind = LEAD_VIEW, .view = view});
    if (!m->ticking && lead_state(m->lead) != LEAD_FOLLOWING) {
        m->ticking = true;
        sim_after(m->sim, LEAD_TICK_MS, tick, m);
    }
}

void sim_replica_changed(struct machine *m, uint32_t slot)
{
    report_partition(m, slot);
    send_records(m);
}

void sim_replica_synced(struct machine *m, uint32_t slot)
{
    if (m->reporting)
        sim_replica_changed(m, slot);
    else
        step_follower(m, (struct follow_event){.kind = FOLLOW_SYNCED});
    // Interrupt the copying of compacted records, which is too short for other faults to hit.
    if (slot == COMPACTED && m->logs[slot].end < m->logs[slot].cleaned && m->from != NULL &&
        m->sim->healed_ms == 0 && sim_one_in(m->sim, 4))
        fail_end(m->from, TO_FOLLOWER);
}

void sim_replica_removed(struct machine *m, uint32_t slot)
{
    step_leader(m, (struct lead_event){.kind = LEAD_REMOVED, .slot = slot});
    step_follower(m, (struct follow_event){.kind = FOLLOW_REMOVED, .slot = slot});
}

void sim_replica_health(struct machine *m)
{
    if (m->process == 0)
        return;
    step_leader(m, (struct lead_event){.kind = LEAD_HEALTH, .health.disk_full = m->disk_full});
    for (uint32_t slot = 0; slot < PARTITIONS; slot++)
        report_partition(m, slot);
    if (m->from != NULL)
        fail_end(m->from, TO_FOLLOWER);
}

void sim_replica_hand_over(struct machine *m, int32_t node)
{
    step_leader(m, (struct lead_event){.kind = LEAD_HAND_OVER, .node = node});
}

void sim_replica_break(struct machine *m, bool process_ends)
{
    struct sim *s = m->sim;

    for (size_t i = 0, n = s->n_connections; i < n && m->process != 0; i++) {
        struct connection *c = s->connections[i];

        for (int end = 0; end < 2; end++) {
            if (c->processes[end] != m->process || c->closed[end])
                continue;
            if (process_ends)
                close_end(c, end);
            else
                fail_end(c, end);
        }
    }
}
