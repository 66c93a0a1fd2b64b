// SPDX-License-Identifier: Apache-2.0
//
//   sim_groups FIRST_SEED COUNT    runs that many schedules; a failure prints its seed
//   sim_groups control             injects bugs into the coordinator, and expects each to be caught
//
// A schedule has a fault phase of 30 simulated seconds and then a recovery phase. In the first,
// messages are lost and delayed, members pause, die, leave and change their subscriptions, topics
// are created, grown and deleted, writes are slow or fail, and the server restarts. A third of the
// schedules use the classic protocol, a third the consumer protocol, and a third both. Invariants:
//
//   safety       no two clients that the coordinator accepts read the same partition
//   durability   a restart drops no working member, and replay gives the group that was saved
//   convergence  after the faults the group stabilizes, with one reader per subscribed partition
//
// In every fourth schedule the network also duplicates and reorders requests. Neither protocol can
// distinguish such a request from a new one, so the clients' view is then checked only at the end;
// the coordinator's own invariants hold throughout.
#include "tests/fault/sim/consumer_groups_sim.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/failpoint.h"

#define FAULT_PHASE_MS 30000
#define RECOVERY_MS_MAX 60000
#define STABLE_MS (REBALANCE_MS + 1000) // the group has converged if it is stable this long
#define CONTROL_SEEDS 3000

int sim_below(struct sim *s, int n)
{
    return (int)random_below(&s->random, (uint64_t)n);
}

bool sim_fault(struct sim *s, int n)
{
    return s->faults_on && sim_below(s, n) == 0;
}

// --- topics and the network ---
struct bytes sim_name(int topic)
{
    return bytes_of(&"abc"[topic % N_NAMES], 1);
}

uint64_t sim_partitions(const struct sim *s, unsigned names)
{
    uint64_t set = 0;

    for (int t = 0; t < N_TOPICS; t++)
        if (names >> t % N_NAMES & 1)
            set |= ((UINT64_C(1) << s->n_partitions[t]) - 1) << t * TOPIC_PARTITIONS_MAX;
    return set;
}

// Classic-protocol clients identify topics only by name, so a deleted topic's name is reused only
// in runs without such clients.
static void change_topic(struct sim *s, int name)
{
    int topic = name + s->next_topic[name] * N_NAMES;
    int64_t version = s->topics.version + 1;

    if (topic >= (s->protocols == ONLY_CONSUMER ? N_TOPICS : N_NAMES))
        return;
    if (s->n_partitions[topic] > 0 && sim_below(s, 3) == 0) {
        s->n_partitions[topic] = 0;
        s->next_topic[name]++;
    } else if (s->n_partitions[topic] < TOPIC_PARTITIONS_MAX) {
        s->n_partitions[topic] += 1 + sim_below(s, TOPIC_PARTITIONS_MAX - s->n_partitions[topic]);
    }
    topic_list_deinit(&s->topics);
    topic_list_init(&s->topics, version, N_NAMES);
    for (int i = 0; i < N_NAMES; i++)
        for (int t = i; t < N_TOPICS; t += N_NAMES)
            if (s->n_partitions[t] > 0)
                topic_list_add(&s->topics, sim_name(t), (struct uuid){{(uint8_t)t}},
                               s->n_partitions[t]);
    for (int i = 0; i < N_CLIENTS; i++)
        if (s->clients[i].is_classic)
            client_announce(s, &s->clients[i]);
}

void sim_send(struct sim *s, struct call *c)
{
    if (s->reordering && !c->answered && sim_fault(s, 10)) {
        struct call *copy = arena_alloc(&s->arena, sizeof *copy);

        *copy = *c;
        copy->due = s->now + sim_below(s, SESSION_MS);
        list_push(&s->network, &copy->link);
    }
    if (sim_fault(s, 40)) {
        s->counters->lost++;
        return;
    }
    c->due = s->now + (sim_fault(s, 30) ? sim_below(s, SESSION_MS) : 0);
    list_push(&s->network, &c->link);
}

static void deliver(struct sim *s, struct call *call)
{
    struct client *c = call->client;
    bool same_process = call->process == c->process;

    if (call->answered) {
        if (same_process && c->call == call)
            client_receive(s, c, call);
    } else if (s->reordering || !same_process || call->number > c->last_served) {
        c->last_served = same_process ? call->number : c->last_served;
        server_receive(s, call);
    }
}

// --- invariants ---
static void check_safety(struct sim *s)
{
    uint64_t read = 0, existing = sim_partitions(s, ~0u);

    for (const struct client *c = s->clients; c < s->clients + N_CLIENTS && !s->reordering; c++) {
        if (c->owned == 0 || !server_accepts(s, c))
            continue;
        if ((read & c->owned & existing) != 0)
            s->violation = "a partition has two owners";
        read |= c->owned;
    }
}

static bool is_working(const struct sim *s, const struct client *c)
{
    return server_accepts(s, c) && (!c->is_classic || c->next == HEARTBEAT);
}

static void restart(struct sim *s)
{
    bool worked[N_CLIENTS];

    for (int i = 0; i < N_CLIENTS; i++)
        worked[i] = !s->reordering && is_working(s, &s->clients[i]);
    s->counters->restarts++;
    list_init(&s->network);
    server_restart(s);
    for (int i = 0; i < N_CLIENTS; i++) {
        s->clients[i].give_up_at = s->now;
        if (worked[i] && !is_working(s, &s->clients[i]) && s->violation == NULL)
            s->violation = "a restart forgets what a member was told";
    }
}

// Returns false if a member owns at least two partitions more than another member, and the other
// member could take over one of them.
static bool is_balanced(const struct sim *s)
{
    for (const struct client *a = s->clients; a < s->clients + N_CLIENTS - 1; a++)
        for (const struct client *b = s->clients; b < s->clients + N_CLIENTS - 1; b++)
            if (__builtin_popcountll(a->owned) - __builtin_popcountll(b->owned) >= 2 &&
                (a->owned & sim_partitions(s, b->names)) != 0)
                return false;
    return true;
}

static bool is_stable(const struct sim *s)
{
    const struct consumer_group *g = s->server.consumer;
    uint64_t read = 0, wanted = 0;

    for (const struct client *c = s->clients; c < s->clients + N_CLIENTS - 1; c++) {
        if (!is_working(s, c) || (c->owned & (read | ~sim_partitions(s, c->names))) != 0)
            return false;
        read |= c->owned;
        wanted |= sim_partitions(s, c->names);
    }
    if (read != wanted || !list_empty(&s->server.writes))
        return false;
    if (g == NULL)
        return s->server.classic.state == GROUP_STABLE &&
               s->server.classic.n_members == N_CLIENTS - 1;
    return strcmp(consumer_group_state_name(g), "Stable") == 0 && g->n_members == N_CLIENTS - 1 &&
           (s->by_range || is_balanced(s));
}

// --- a schedule ---
static void run_client(struct sim *s, struct client *c)
{
    bool is_twin = c == &s->clients[N_CLIENTS - 1];

    if (c->process == 0) {
        if (is_twin ? sim_fault(s, 200) : sim_below(s, 10) == 0)
            client_start(s, c);
    } else if (sim_fault(s, 500) || (is_twin && !s->faults_on)) {
        c->process = 0;
    } else if (sim_fault(s, 300)) {
        client_leave(s, c);
    } else if (sim_fault(s, 400)) {
        c->paused_until = s->now + sim_below(s, 2 * SESSION_MS);
    } else if (sim_fault(s, 500)) {
        c->names = 1 + (unsigned)sim_below(s, (1 << N_NAMES) - 1);
        client_announce(s, c);
    } else if (c->paused_until <= s->now) {
        client_tick(s, c);
    }
}

static void run_tick(struct sim *s)
{
    struct link travelling, *l;
    int first = sim_below(s, N_CLIENTS);

    s->now += TICK_MS;
    if (sim_fault(s, 100))
        change_topic(s, sim_below(s, N_NAMES));
    for (int i = 0; i < N_CLIENTS; i++)
        run_client(s, &s->clients[(first + i) % N_CLIENTS]);
    server_tick(s);
    list_take(&s->network, &travelling);
    while ((l = list_pop(&travelling)) != NULL) {
        struct call *c = container_of(l, struct call, link);

        if (c->due > s->now || (c->answered && c->client->paused_until > s->now)) {
            list_push(&s->network, l);
            continue;
        }
        deliver(s, c);
        check_safety(s);
    }
    if (sim_fault(s, 80))
        restart(s);
}

static void run_recovery(struct sim *s)
{
    int64_t restless_at = s->now;

    s->faults_on = false;
    while (s->violation == NULL && s->now - restless_at < STABLE_MS) {
        run_tick(s);
        // Resend the subscriptions, since a duplicated request may have restored an old one.
        for (int i = 0; s->reordering && s->now == FAULT_PHASE_MS + SESSION_MS && i < N_CLIENTS;
             i++)
            client_announce(s, &s->clients[i]);
        if (!is_stable(s))
            restless_at = s->now;
        if (s->now > FAULT_PHASE_MS + RECOVERY_MS_MAX)
            s->violation = "the group does not come to rest";
    }
}

// Returns the violated invariant, or NULL.
static const char *run(uint64_t seed, struct counters *counters)
{
    struct sim s = {.faults_on = true,
                    .protocols = (enum protocols)(seed % 3),
                    .reordering = seed % 4 == 0,
                    .counters = counters};

    random_seed(&s.random, seed);
    arena_init(&s.arena);
    list_init(&s.network);
    s.cooperative = sim_below(&s, 3) == 0;
    s.by_range = sim_below(&s, 3) == 0;
    for (int i = 0; i < N_CLIENTS; i++)
        s.clients[i].names = (1 << N_NAMES) - 1;
    change_topic(&s, 0);
    change_topic(&s, 1);
    server_init(&s);
    while (s.violation == NULL && s.now < FAULT_PHASE_MS)
        run_tick(&s);
    run_recovery(&s);
    server_deinit(&s);
    topic_list_deinit(&s.topics);
    arena_deinit(&s.arena);
    return s.violation;
}

static int run_many(uint64_t first, uint64_t count)
{
    struct counters t = {0};
    int n_failed = 0;

    for (uint64_t seed = first; seed < first + count; seed++) {
        const char *violation = run(seed, &t);

        if (violation != NULL && n_failed++ < 20)
            printf("seed %" PRIu64 ": %s\n", seed, violation);
    }
    printf("%" PRIu64 " schedules, %d failed: %" PRId64 " requests, %" PRId64
           " messages lost, %" PRId64 " members expelled, %" PRId64 " restarts, %" PRId64
           " writes refused, %" PRId64 " records compacted away, %" PRId64 " groups migrated\n",
           count, n_failed, t.requests, t.lost, t.expelled, t.restarts, t.refused_writes,
           t.compacted, t.migrations);
    return n_failed > 0;
}

static int run_controls(void)
{
    static const struct control {
        const char *fault;
        enum protocols protocols;
        const char *violation;
    } controls[] = {
        {"group_no_revoke", ONLY_CONSUMER, "two owners"},
        {"group_no_revoke", BOTH_PROTOCOLS, "two owners"},
        {"group_any_generation", ONLY_CLASSIC, "two owners"},
        {"group_answer_unsaved", ONLY_CONSUMER, "a restart forgets"},
        {"group_answer_unsaved", ONLY_CLASSIC, "a restart forgets"},
        {"group_ignore_failed_save", ONLY_CONSUMER, "replay gives"},
        {"group_no_tombstones", ONLY_CONSUMER, "replay gives"},
        {"group_no_timeouts", ONLY_CONSUMER, "come to rest"},
        {"group_no_timeouts", ONLY_CLASSIC, "come to rest"},
    };
    int n_missed = 0;

    for (const struct control *c = controls; c < controls + ARRAY_LEN(controls); c++) {
        const char *violation = NULL;
        struct counters t = {0};
        uint64_t seed = c->protocols;

        failpoint_arm(c->fault);
        for (; seed < CONTROL_SEEDS; seed += 3)
            if ((violation = run(seed, &t)) != NULL && strstr(violation, c->violation) != NULL)
                break;
        n_missed += seed >= CONTROL_SEEDS;
        printf("%s, seed %" PRIu64 ": %s\n", c->fault, seed,
               seed < CONTROL_SEEDS ? violation : "NOT CAUGHT");
    }
    return n_missed > 0;
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "control") == 0)
        return run_controls();
    if (argc == 3)
        return run_many(strtoull(argv[1], NULL, 10), strtoull(argv[2], NULL, 10));
    fprintf(stderr, "usage: sim_groups FIRST_SEED COUNT | sim_groups control\n");
    return 2;
}
