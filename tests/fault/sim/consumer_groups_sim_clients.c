// SPDX-License-Identifier: Apache-2.0
//
// The simulated consumers. Each has one request in flight at a time, and retries if no response
// comes. A classic consumer is eager (drops all partitions to join) or cooperative (KIP-429).
#include "tests/fault/sim/consumer_groups_sim.h"

#include "runtime/base/endian.h"

#define CALL_TIMEOUT_MS 1000
#define EMBEDDED_VERSION 1

static struct call *call_new(struct sim *s, struct client *c, enum call_kind kind)
{
    struct call *call = arena_alloc(&s->arena, sizeof *call);

    *call = (struct call){
        .client = c,
        .process = c->process,
        .number = ++s->n_calls,
        .kind = kind,
        .sync = {.member_id = c->id, .instance = c->instance, .generation = c->epoch}};
    c->call = call;
    c->give_up_at = s->now + CALL_TIMEOUT_MS;
    if ((kind == JOIN || kind == SYNC) && !sim_fault(s, 2))
        c->give_up_at += REBALANCE_MS;
    return call;
}

// --- sets in wire format ---
static struct bytes *list_names(struct sim *s, unsigned names, int32_t *n)
{
    struct bytes *list = arena_alloc(&s->arena, N_NAMES * sizeof *list);

    *n = 0;
    for (int i = 0; i < N_NAMES; i++)
        if (names >> i & 1)
            list[(*n)++] = sim_name(i);
    return list;
}

static int32_t *list_partitions(struct sim *s, uint64_t set, int topic, int32_t *n)
{
    int32_t *list = arena_alloc(&s->arena, TOPIC_PARTITIONS_MAX * sizeof *list);

    *n = 0;
    for (int p = 0; p < TOPIC_PARTITIONS_MAX; p++)
        if (set >> (topic * TOPIC_PARTITIONS_MAX + p) & 1)
            list[(*n)++] = p;
    return list;
}

static uint64_t set_of(int topic, const int32_t *partitions, int32_t n)
{
    uint64_t set = 0;

    for (int32_t i = 0; i < n; i++)
        set |= UINT64_C(1) << (topic * TOPIC_PARTITIONS_MAX + partitions[i]);
    return set;
}

static struct bytes embed(struct sim *s, const struct wire_message *m, const void *in)
{
    struct buf buf = BUF_EMPTY;
    struct bytes copy;

    buf_append_be16(&buf, EMBEDDED_VERSION);
    ASSERT(wire_encode(m, EMBEDDED_VERSION, in, &buf, NULL) == 0);
    copy = arena_copy(&s->arena, buf_bytes(&buf));
    buf_deinit(&buf);
    return copy;
}

static void unembed(struct sim *s, const struct wire_message *m, struct bytes b, void *out)
{
    ASSERT(wire_decode(m, load_be16(b.p), bytes_of(b.p + 2, b.n - 2), &s->arena, out, NULL) == 0);
}

// --- the consumer protocol ---
static void set_subscription(struct sim *s, const struct client *c,
                             struct consumer_group_heartbeat_request *q)
{
    static const char *const patterns[] = {"", "a", "b", "a|b", "c", "[^b]", "[b-c]+", ".*"};

    q->rebalance_timeout_ms = REBALANCE_MS;
    q->server_assignor = s->by_range ? BYTES_LIT("range") : BYTES_NULL;
    q->subscribed_topic_regex = bytes_str(patterns[c->by_pattern ? c->names : 0]);
    q->subscribed_topic_names.items =
        list_names(s, c->by_pattern ? 0 : c->names, &q->subscribed_topic_names.n);
}

static void send_heartbeat(struct sim *s, struct client *c)
{
    struct call *call = call_new(s, c, CONSUMER_HEARTBEAT);
    struct consumer_group_heartbeat_request *q = &call->heartbeat.q;
    struct assignment owned = {0};

    wire_defaults(&wire_consumer_group_heartbeat_request, q);
    q->group_id = GROUP_ID;
    q->member_id = c->id;
    q->member_epoch = c->epoch;
    q->instance_id = c->instance;
    if (c->must_send_all)
        set_subscription(s, c, q);
    if (c->must_send_all || c->must_report) {
        for (int bit = 0; bit < 64; bit++)
            if (c->owned >> bit & 1)
                assignment_add(&owned, (struct uuid){{(uint8_t)(bit / TOPIC_PARTITIONS_MAX)}},
                               &(int32_t){bit % TOPIC_PARTITIONS_MAX}, 1);
        ASSIGNMENT_TO_WIRE(&owned, &s->arena, q->topic_partitions);
        assignment_clear(&owned);
    }
    c->must_send_all = c->must_report = false;
    sim_send(s, call);
}

// New partitions are read immediately. Revoking one takes a while, and sometimes too long.
static void take_heartbeat(struct sim *s, struct client *c,
                           const struct consumer_group_heartbeat_response *r)
{
    uint64_t told = 0;

    c->epoch = r->member_epoch;
    if (r->assignment == NULL)
        return;
    for (int32_t i = 0; i < r->assignment->topic_partitions.n; i++) {
        const struct consumer_group_heartbeat_response_topic_partition *t =
            &r->assignment->topic_partitions.items[i];
        told |= set_of(t->topic_id.b[0], t->partitions.items, t->partitions.n);
    }
    if (told != c->assigned)
        c->apply_at = s->now + sim_below(s, sim_fault(s, 10) ? 2 * REBALANCE_MS : 500);
    c->assigned = told;
    c->owned |= told;
}

// --- the classic protocol ---
static void send_join(struct sim *s, struct client *c)
{
    struct call *call = call_new(s, c, JOIN);
    struct group_protocol *p = arena_alloc(&s->arena, sizeof *p);
    struct consumer_protocol_subscription_topic owned[N_NAMES];
    struct consumer_protocol_subscription sub = {.user_data = bytes_of(&c->user_data, 1),
                                                 .owned_partitions = {N_NAMES, owned}};

    if (!s->cooperative)
        c->owned = 0;
    sub.topics.items = list_names(s, c->names, &sub.topics.n);
    for (int i = 0; i < N_NAMES; i++) {
        owned[i].topic = sim_name(i);
        owned[i].partitions.items = list_partitions(s, c->owned, i, &owned[i].partitions.n);
    }
    *p = (struct group_protocol){BYTES_LIT("deal"),
                                 embed(s, &wire_consumer_protocol_subscription, &sub)};
    call->join =
        (struct group_join){.member_id = c->id,
                            .instance = c->instance,
                            .protocol_type = BYTES_LIT("consumer"),
                            .protocols = p,
                            .n_protocols = 1,
                            .session_ms = SESSION_MS,
                            .rebalance_ms = REBALANCE_MS,
                            .id_required = bytes_is_null(c->instance) && c->process % 2 == 0,
                            .may_skip = c->process % 2 == 0};
    sim_send(s, call);
}

struct hand {
    uint64_t wanted, owned, dealt;
};

static struct hand hand_of(struct sim *s, struct bytes subscription)
{
    struct consumer_protocol_subscription sub;
    struct hand h = {0};

    unembed(s, &wire_consumer_protocol_subscription, subscription, &sub);
    for (int32_t i = 0; i < sub.topics.n; i++)
        h.wanted |= sim_partitions(s, 1u << (sub.topics.items[i].p[0] - 'a'));
    for (int i = 0; i < N_NAMES; i++)
        h.owned |= set_of(i, sub.owned_partitions.items[i].partitions.items,
                          sub.owned_partitions.items[i].partitions.n);
    return h;
}

static struct bytes embed_assignment(struct sim *s, uint64_t set)
{
    struct consumer_protocol_assignment_topic topics[N_NAMES];
    struct consumer_protocol_assignment a = {.assigned_partitions = {N_NAMES, topics}};

    for (int i = 0; i < N_NAMES; i++) {
        topics[i].topic = sim_name(i);
        topics[i].partitions.items = list_partitions(s, set, i, &topics[i].partitions.n);
    }
    return embed(s, &wire_consumer_protocol_assignment, &a);
}

// The leader assigns partitions round-robin, and withholds those that another member still owns.
static void send_sync(struct sim *s, struct client *c)
{
    struct call *call = call_new(s, c, SYNC);
    int n = c->joined.members.n;
    struct hand *hands = arena_alloc(&s->arena, (size_t)n * sizeof *hands);
    struct group_assignment *all = arena_alloc(&s->arena, (size_t)n * sizeof *all);
    uint64_t owned = 0, dealt = 0;

    for (int m = 0; m < n; m++) {
        hands[m] = hand_of(s, c->joined.members.items[m].metadata);
        owned |= hands[m].owned;
    }
    for (int bit = 0; bit < N_NAMES * TOPIC_PARTITIONS_MAX; bit++)
        for (int k = 0; k < n; k++) {
            struct hand *h = &hands[(bit + k) % n];

            h->dealt |= h->wanted & ~dealt & UINT64_C(1) << bit;
            dealt |= h->dealt;
        }
    for (int m = 0; m < n; m++)
        all[m] = (struct group_assignment){
            c->joined.members.items[m].member_id,
            embed_assignment(s, hands[m].dealt & (hands[m].owned | ~owned))};
    call->sync.assignments = all;
    call->sync.n_assignments = n;
    sim_send(s, call);
}

static void take_assignment(struct sim *s, struct client *c, struct bytes assignment)
{
    struct consumer_protocol_assignment a = {0};
    uint64_t told = 0;

    if (assignment.n > 0)
        unembed(s, &wire_consumer_protocol_assignment, assignment, &a);
    for (int32_t i = 0; i < a.assigned_partitions.n; i++) {
        const struct consumer_protocol_assignment_topic *t = &a.assigned_partitions.items[i];
        told |= set_of(t->topic.p[0] - 'a', t->partitions.items, t->partitions.n);
    }
    c->next = (c->owned & ~told) != 0 ? JOIN : HEARTBEAT;
    c->owned = told;
}

// --- both protocols ---
static void start_over(struct client *c, bool keeps_id)
{
    c->owned = c->assigned = 0;
    c->epoch = EPOCH_JOIN;
    c->must_send_all = true;
    c->next = JOIN;
    if (!keeps_id)
        c->id = bytes_str("");
}

// Starts a consumer. Clients 0 and 1 are static members, and client 4 reuses 0's instance id.
// Cooperative runs have no static members: the simulated assignor does not compare generations.
void client_start(struct sim *s, struct client *c)
{
    static const char *const instances[N_CLIENTS] = {"i0", "i1", NULL, NULL, "i0"};

    *c = (struct client){.process = ++s->n_processes, .names = c->names, .apply_at = INT64_MAX};
    c->is_classic = s->protocols == ONLY_CLASSIC ||
                    (s->protocols == BOTH_PROTOCOLS && (s->now < 5000 || sim_below(s, 3) > 0));
    c->by_pattern = sim_below(s, 3) == 0;
    c->instance = s->cooperative ? BYTES_NULL : bytes_str(instances[c - s->clients]);
    c->id = bytes_str(arena_printf(&s->arena, "m%d", c->process));
    // A static classic member that rejoins causes no rebalance, whatever has changed meanwhile.
    c->rejoin_at = bytes_is_null(c->instance) ? INT64_MAX : s->now + sim_below(s, 5000);
    start_over(c, !c->is_classic);
}

void client_leave(struct sim *s, struct client *c)
{
    if (!c->is_classic) {
        c->epoch = bytes_is_null(c->instance) ? EPOCH_LEAVE : EPOCH_AWAY;
        send_heartbeat(s, c);
    } else if (bytes_is_null(c->instance)) {
        sim_send(s, call_new(s, c, LEAVE));
    }
    c->process = 0;
}

void client_announce(struct sim *s, struct client *c)
{
    c->must_send_all = true;
    c->rejoin_at = s->now;
}

static void call_failed(struct client *c)
{
    if (c->next == SYNC)
        c->next = JOIN;
    c->must_send_all = true;
    c->call = NULL;
}

void client_tick(struct sim *s, struct client *c)
{
    if (c->apply_at <= s->now) {
        c->apply_at = INT64_MAX;
        c->owned = c->assigned;
        c->must_report = true;
    }
    if (c->call != NULL && c->give_up_at <= s->now)
        call_failed(c);
    if (c->call != NULL || s->now < c->next_at)
        return;
    if (c->next == HEARTBEAT && c->rejoin_at <= s->now) {
        c->rejoin_at = INT64_MAX;
        c->user_data++;
        c->next = JOIN;
    }
    if (!c->is_classic)
        send_heartbeat(s, c);
    else if (c->next == JOIN)
        send_join(s, c);
    else if (c->next == SYNC)
        send_sync(s, c);
    else
        sim_send(s, call_new(s, c, HEARTBEAT));
}

static void take_error(struct sim *s, struct client *c, const struct call *call)
{
    switch (call->error) {
    case KAFKA_MEMBER_ID_REQUIRED:
        c->id = call->joined.member_id;
        break;
    case KAFKA_REBALANCE_IN_PROGRESS:
        if (s->now >= c->busy_until && sim_fault(s, 10))
            c->busy_until = s->now + sim_below(s, 2 * REBALANCE_MS);
        if (call->kind != HEARTBEAT || s->now >= c->busy_until)
            c->next = JOIN;
        break;
    case KAFKA_UNKNOWN_MEMBER_ID:
    case KAFKA_ILLEGAL_GENERATION:
    case KAFKA_FENCED_MEMBER_EPOCH:
        s->counters->expelled++;
        start_over(c, !c->is_classic || call->error == KAFKA_ILLEGAL_GENERATION);
        if (c->id.n == 0 && !bytes_is_null(c->instance))
            client_announce(s, c);
        break;
    case KAFKA_FENCED_INSTANCE_ID:
    case KAFKA_UNRELEASED_INSTANCE_ID:
        c->process = 0;
        break;
    case KAFKA_COORDINATOR_LOADING:
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
        call_failed(c);
        break;
    default:
        s->violation = "a client gets an error that it cannot recover from";
    }
}

void client_receive(struct sim *s, struct client *c, const struct call *call)
{
    c->call = NULL;
    if (call->error != KAFKA_OK) {
        take_error(s, c, call);
    } else if (call->kind == CONSUMER_HEARTBEAT) {
        take_heartbeat(s, c, &call->heartbeat_response);
    } else if (call->kind == JOIN) {
        c->joined = call->joined;
        c->id = call->joined.member_id;
        c->epoch = call->joined.generation_id;
        c->next = SYNC;
    } else if (call->kind == SYNC) {
        take_assignment(s, c, call->assignment);
    }
    c->next_at = s->now + (!c->is_classic || c->next == HEARTBEAT ? HEARTBEAT_MS : 0);
}
