// SPDX-License-Identifier: Apache-2.0
//
// The shell of membership_step in the simulation, and an operator who adds and removes machines.
// The hellos of running nodes reach the leader at once unless the network is cut. Incarnations are
// not modelled, so a node says the same at every start.
#include <stdio.h>

#include "tests/fault/sim/cluster_sim.h"

static const struct uuid cluster_id = {{1}};
static const char *const addresses[MACHINES] = {"a:9094", "b:9094", "c:9094", "d:9094", "e:9094"};

static void fill_hello(const struct machine *m, struct membership_hello *out)
{
    *out = (struct membership_hello){
        .file = {.id = m->id,
                 .cluster = cluster_id,
                 .origin = cluster_id,
                 .starts = 1,
                 .process = 1,
                 .n_founders = m->sim->n_founders},
        .record = {.id = m->id,
                   .starts = 1,
                   .process = 1,
                   .peer = {.host = {addresses[m->index][0]}, .port = 9094},
                   .level = FEATURE_LEVEL},
        .is_complete = m->id.number != 0,
    };
}

static void add_member(struct raft_members *members, int32_t node, bool is_voter,
                       const char *address)
{
    struct raft_member *member = &members->at[members->n++];

    *member = (struct raft_member){.node = node, .is_voter = is_voter};
    (void)snprintf(member->address, sizeof member->address, "%s", address);
}

static void give_number(struct machine *m, int32_t number)
{
    ASSERT(number < NUMBERS_MAX);
    m->id.number = number;
    m->sim->machine_of[number] = m->index;
}

// Enters a machine in the first state, as if it had joined.
static void record_voter(struct machine *m, struct cluster_state *state)
{
    struct membership_hello hello;
    struct err e = {0};

    fill_hello(m, &hello);
    struct cluster_command command = {.kind = CLUSTER_NODE_INVITED, .node = hello.record};
    ASSERT(cluster_state_apply(state, &command, &e) == 0);
    command.kind = CLUSTER_NODE;
    ASSERT(cluster_state_apply(state, &command, &e) == 0);
    state->in_sync.members[state->in_sync.n_members++] = m->id;
}

void sim_form_cluster(struct sim *s)
{
    struct raft_members voters = {0};
    bool is_formed = !sim_one_in(s, 6);

    s->n_founders = sim_one_in(s, 3) ? 5 : 3;
    s->committed.index = RAFT_FIRST_INDEX;
    s->toggle_topic = true;
    for (int i = 0; i < s->n_founders; i++) {
        struct machine *m = &s->machines[i];

        sim_install(m);
        if (i > 0 && !is_formed)
            continue;
        give_number(m, i + 1);
        add_member(&voters, i + 1, true, addresses[i]);
        if (is_formed)
            record_voter(m, &s->committed.cluster);
    }
    for (int i = 0; i < voters.n; i++) {
        sim_raft_bootstrap(&s->machines[i], &s->committed, &voters);
        sim_start(&s->machines[i]);
    }
}

static void describe_raft(const struct machine *m, struct membership_raft *out)
{
    const struct raft_view *raft = raft_driver_view(m->driver);
    struct lead_follower_status followers[CLUSTER_NODES_MAX];
    int32_t n_followers = m->view.term == raft->term ? lead_followers(m->lead, followers) : 0;

    *out = (struct membership_raft){
        .term = raft->term,
        .leader = raft->leader,
        .is_leading = true,
        .is_busy = raft->members_index > raft->commit_index || raft->transferee != 0,
        .applied = m->metadata.index,
        .state = &m->metadata.cluster,
        .n_servers = raft->members.n,
    };
    for (int i = 0; i < raft->members.n; i++) {
        const struct raft_member *member = &raft->members.at[i];
        struct membership_server *server = &out->servers[i];

        *server = (struct membership_server){
            .node = member->node,
            .address = member->address,
            .is_voter = member->is_voter,
            .is_heard = raft->progress[i].heard_ms >= m->sim->now - TIMEOUT_MS,
            .has_log = raft->progress[i].match_index >= raft->members_index,
            .is_current = member->node == m->id.number,
        };
        for (int32_t k = 0; k < n_followers; k++)
            server->is_current |= followers[k].node == member->node && followers[k].current;
    }
}

// Answers the hellos that reach the leader, and lists them in the view.
static void exchange_hellos(struct machine *leader, struct membership_view *v,
                            struct membership_hello hellos[MACHINES])
{
    struct sim *s = leader->sim;

    v->hellos = hellos;
    for (struct machine *m = s->machines; m < s->machines + MACHINES; m++) {
        bool runs = m->id.number != 0 ? m->process != 0 : (s->wanted & bit(m->index)) != 0;
        struct err why = {0};
        int32_t number = 0;

        if (!runs || m->has_foreign_disk || (m != leader && s->cut[m->index][leader->index]))
            continue;
        fill_hello(m, &hellos[v->n_hellos]);
        enum membership_verdict verdict =
            membership_judge(v, &hellos[v->n_hellos++], &number, &why);
        if (verdict == VERDICT_WELCOME) {
            give_number(m, number);
            sim_start(m);
        } else if (verdict >= VERDICT_REFUSED && m != leader) {
            SIM_TRACE(m, "is refused: %s", why.text);
            if (s->wanted & bit(m->index))
                sim_fail(s, "node %d is refused: %.150s", m->id.number, why.text);
            sim_kill(m);
            m->id.number = 0;
        }
    }
}

// Repeats the operator's commands, `leat nodes add` and `leat nodes remove`, until they succeed.
static void operate(struct sim *s, const struct membership_view *v, struct membership_effect *out)
{
    for (int i = 0; i < MACHINES && out->kind == MEMBERSHIP_DO_NOTHING; i++) {
        struct membership_request request = {
            .action = MEMBERSHIP_ADD, .address = addresses[i], .node = s->machines[i].id.number};
        bool is_wanted = (s->wanted & bit(i)) != 0;

        if (is_wanted ? request.node != 0 || !s->machines[i].is_added : request.node == 0)
            continue;
        if (!is_wanted)
            request.action = MEMBERSHIP_REMOVE;
        struct err e = {0};
        if (membership_step_request(v, &request, false, out, &e) < 0)
            SIM_TRACE(&s->machines[i], "the operator is refused: %s", e.text);
    }
}

static void carry_out(struct machine *m, const struct membership_effect *effect)
{
    struct raft_members members = {0};

    if (effect->event != NULL)
        SIM_TRACE(m, "node %d %s", effect->node, effect->event);
    if (effect->kind == MEMBERSHIP_DO_PROPOSE)
        sim_raft_propose_now(m, &effect->command);
    if (effect->kind != MEMBERSHIP_DO_CONFIGURE)
        return;
    for (int i = 0; i < effect->n_servers; i++)
        add_member(&members, effect->servers[i].node, effect->servers[i].is_voter,
                   effect->servers[i].address);
    sim_raft_change(m, &members);
}

static void manage_members(struct machine *m)
{
    static struct membership_hello own, hellos[MACHINES];
    struct sim *s = m->sim;
    struct nodes_config nodes = {.n_peers = (size_t)s->n_founders, .own_peer = (size_t)m->index};
    struct membership_raft raft;
    struct membership_effect effect;

    memcpy(nodes.peers, addresses, sizeof addresses);
    fill_hello(m, &own);
    describe_raft(m, &raft);
    struct membership_view view = {.nodes = &nodes, .self = &own.file, .raft = &raft};
    exchange_hellos(m, &view, hellos);
    membership_step(&view, &effect);
    if (effect.kind == MEMBERSHIP_DO_NOTHING)
        operate(s, &view, &effect);
    carry_out(m, &effect);
}

void sim_administer(struct machine *m)
{
    struct sim *s = m->sim;
    const struct raft_view *raft = raft_driver_view(m->driver);

    if (!sim_raft_is_established(m) || raft->last_index > m->metadata.index)
        return;
    if (s->toggle_topic) {
        s->toggle_topic = false;
        sim_raft_toggle_topic(m);
    } else if (!s->whole) {
        s->whole = m->metadata.index == s->committed.index && sim_is_whole(s) &&
                   raft->members.n == __builtin_popcount(s->wanted);
        manage_members(m);
    }
}
