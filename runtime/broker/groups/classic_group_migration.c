// SPDX-License-Identifier: Apache-2.0
//
// Online migration from the classic group protocol to KIP-848: a consumer group accepts classic
// members, so an application can upgrade one process at a time. The first KIP-848 member converts a
// stable classic group, and all members keep their partitions. From then on the server assigns:
//
//   JoinGroup   acts as a heartbeat with the subscription and the partitions still owned.
//               It waits for no other member, there is no group leader, and the generation is
//               the member's epoch. From version 4 on, a new member first gets its id (KIP-394).
//   SyncGroup   returns the member's partitions.
//   Heartbeat   returns REBALANCE_IN_PROGRESS if rejoining would move the member towards its
//               target.
//
// The group stays a consumer group until it is empty, as with Kafka's migration policy `upgrade`.
#include "runtime/broker/groups/consumer_group.h"

#include "runtime/base/endian.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/wire/wire.h"

#define PROTOCOL_TYPE BYTES_LIT("consumer")

// Reads the version prefix of a subscription or assignment, capped at the newest known one. That is
// safe because newer versions only append fields.
static int version_of(const struct wire_message *m, struct bytes b)
{
    int version = b.n >= 2 ? load_be16(b.p) : 0;

    return version < m->max ? version : m->max;
}

static bool decode(const struct wire_message *m, struct bytes b, struct arena *a, void *out)
{
    if (b.n < 2)
        return false;
    struct bytes rest = bytes_of(b.p + 2, b.n - 2);
    return wire_decode_front(m, version_of(m, b), &rest, a, out, NULL) == 0;
}

bool consumer_classic_assignment(const struct group *g, const struct group_member *m,
                                 struct arena *a, struct consumer_protocol_assignment *out)
{
    return bytes_eq(g->protocol_type, PROTOCOL_TYPE) &&
           decode(&wire_consumer_protocol_assignment, m->assignment, a, out);
}

static void add_by_name(struct assignment *a, const struct topic_list *l, struct bytes name,
                        const int32_t *partitions, int32_t n)
{
    const struct listed_topic *t = topic_list_by_name(l, name);

    if (t != NULL && a->n + (size_t)n <= CONSUMER_PARTITIONS_MAX)
        assignment_add(a, t->id, partitions, n);
}

// Converts a JoinGroup into a heartbeat. Returns false if it is not a consumer subscription.
static bool heartbeat_of(const struct group_join *j, const struct consumer_env *w,
                         struct consumer_heartbeat *h)
{
    struct consumer_protocol_subscription s;
    struct assignment owned = {0};

    if (!bytes_eq(j->protocol_type, PROTOCOL_TYPE) || j->n_protocols == 0 ||
        !decode(&wire_consumer_protocol_subscription, j->protocols[0].metadata, w->arena, &s))
        return false;
    *h = (struct consumer_heartbeat){
        .q = {.member_id = j->member_id.n > 0 ? j->member_id : j->fresh_id,
              .member_epoch = EPOCH_JOIN,
              .instance_id = j->instance,
              .rack_id = s.rack_id,
              .rebalance_timeout_ms = j->rebalance_ms,
              .subscribed_topic_names = {s.topics.n, s.topics.items}},
        .client_id = j->client_id,
        .client_host = j->client_host,
        .classic = {j->session_ms, j->protocols[0]}};
    for (int32_t i = 0; i < s.owned_partitions.n && j->member_id.n > 0; i++) {
        const struct consumer_protocol_subscription_topic *t = &s.owned_partitions.items[i];
        add_by_name(&owned, w->topics, t->topic, t->partitions.items, t->partitions.n);
    }
    assignment_sort(&owned);
    ASSIGNMENT_TO_WIRE(&owned, w->arena, h->q.topic_partitions);
    assignment_clear(&owned);
    return true;
}

// --- converting a group ---
// Reads a member's assignment. Returns false if it has user data that the server could not produce,
// as with Kafka Streams. librdkafka's sticky assignor only echoes the members' own data.
static bool read_assignment(const struct group *classic, const struct group_member *from,
                            const struct consumer_env *w, struct assignment *out)
{
    struct consumer_protocol_assignment a;

    if (from->assignment.n == 0)
        return true;
    if (!decode(&wire_consumer_protocol_assignment, from->assignment, w->arena, &a) ||
        (a.user_data.n > 0 && !bytes_eq_str(classic->protocol, "cooperative-sticky")))
        return false;
    for (int32_t i = 0; i < a.assigned_partitions.n; i++) {
        const struct consumer_protocol_assignment_topic *t = &a.assigned_partitions.items[i];
        add_by_name(out, w->topics, t->topic, t->partitions.items, t->partitions.n);
    }
    assignment_sort(out);
    return true;
}

// Adds a classic member to the KIP-848 group `g`. `owned` gets its last JoinGroup's partitions.
static bool convert_member(struct consumer_group *g, const struct group *classic,
                           const struct group_member *from, const struct consumer_env *w,
                           struct assignment *owned)
{
    const struct group_protocol *p = group_member_protocol(from, classic->protocol);
    struct group_join j = {.member_id = from->id,
                           .instance = from->instance,
                           .client_id = from->client_id,
                           .client_host = from->client_host,
                           .protocol_type = classic->protocol_type,
                           .protocols = p,
                           .n_protocols = p != NULL,
                           .session_ms = from->session_ms,
                           .rebalance_ms = from->rebalance_ms};
    struct consumer *m = consumer_add(g, from->id);
    struct consumer_heartbeat h;

    if (!heartbeat_of(&j, w, &h) || !consumer_fits(g, m, &h) ||
        !read_assignment(classic, from, w, &m->target))
        return false;
    consumer_update(g, m, &h);
    consumer_group_keep_free(g, &m->target); // drops partitions assigned twice
    assignment_add_all(&m->assigned, &m->target);
    m->epoch = m->previous_epoch = classic->generation;
    m->session_deadline = from->deadline;
    ASSIGNMENT_FROM_WIRE(owned, h.q.topic_partitions);
    return true;
}

// Adds all members of a classic group to the KIP-848 group `g`. Halfway through a cooperative
// rebalance, a member may own partitions that are assigned to nobody; it must then revoke them.
static bool convert_members(struct consumer_group *g, const struct group *classic,
                            const struct consumer_env *w)
{
    struct assignment *owned = arena_zalloc(w->arena, (size_t)classic->n_members * sizeof *owned);
    bool ok = true;

    for (struct link *l = classic->members.next; ok && l != &classic->members; l = l->next)
        ok = convert_member(g, classic, container_of(l, struct group_member, link), w,
                            &owned[g->n_members]);
    for (int i = 0; i < g->n_members; i++) {
        consumer_group_keep_free(g, &owned[i]);
        g->members[i]->revoking = owned[i];
        g->members[i]->state = owned[i].n > 0 ? CONSUMER_REVOKING : CONSUMER_STABLE;
    }
    return ok;
}

static struct consumer_group *convert_group(const struct group *classic,
                                            const struct consumer_env *w,
                                            struct consumer_group_heartbeat_response *out)
{
    if (classic->state != GROUP_EMPTY && classic->state != GROUP_STABLE) {
        out->error_code = KAFKA_COORDINATOR_LOADING; // an error that clients retry
        out->error_message = bytes_str("the classic group is rebalancing");
        return NULL;
    }
    struct consumer_group *g = consumer_group_new();
    g->epoch = g->target_epoch = classic->generation;
    if (!convert_members(g, classic, w)) {
        consumer_group_free(g);
        out->error_code = KAFKA_GROUP_ID_NOT_FOUND;
        out->error_message = bytes_str("the classic group has members that are not consumers or "
                                       "use a custom assignor: stop them first");
        return NULL;
    }
    DEBUG_ASSERT(consumer_group_is_valid(g));
    return g;
}

struct consumer_group *consumer_step_convert(struct group *classic,
                                             const struct consumer_heartbeat *h,
                                             const struct consumer_env *w,
                                             struct consumer_group_heartbeat_response *out)
{
    struct consumer_group *g = convert_group(classic, w, out);

    if (g != NULL)
        consumer_step_heartbeat(g, h, w, out);
    if (out->error_code != KAFKA_OK) {
        consumer_group_free(g);
        return NULL;
    }
    group_reset(classic);
    return g;
}

// --- requests ---
static int16_t identify(const struct consumer_group *g, struct bytes id, struct bytes instance,
                        struct consumer **m)
{
    int16_t error = consumer_identify(g, id, instance, m);

    return error == KAFKA_OK && !consumer_is_classic(*m) ? KAFKA_UNKNOWN_MEMBER_ID : error;
}

static uint64_t id_hash(struct bytes id)
{
    return bytes_hash(id, 0) | 1;
}

// Remembers a new member id. It reserves nothing, so a lost response leaves no member behind.
static void issue_id(struct consumer_group *g, struct bytes id)
{
    if (g->issued_ids == NULL)
        g->issued_ids = heap_zalloc(GROUP_MEMBERS_MAX * sizeof *g->issued_ids);
    g->issued_ids[g->n_issued++ % GROUP_MEMBERS_MAX] = id_hash(id);
}

// Returns whether the id was issued and not used yet, and marks it as used.
static bool redeem_id(struct consumer_group *g, struct bytes id)
{
    uint64_t hash = id_hash(id);

    for (size_t i = 0; i < g->n_issued && i < GROUP_MEMBERS_MAX; i++) {
        if (g->issued_ids[i] == hash) {
            g->issued_ids[i] = 0;
            return true;
        }
    }
    return false;
}

void consumer_classic_join(struct consumer_group *g, const struct group_join *j,
                           const struct consumer_env *w, struct join_group_response *out)
{
    struct consumer_group_heartbeat_response beat = {0};
    struct consumer_heartbeat h;
    struct consumer *m;

    out->generation_id = -1;
    out->member_id = j->member_id;
    if (!heartbeat_of(j, w, &h)) {
        out->error_code = KAFKA_INCONSISTENT_GROUP_PROTOCOL;
        return;
    }
    if (j->member_id.n == 0 && j->id_required) {
        issue_id(g, j->fresh_id);
        // As in a classic group, the id comes first, so a lost response leaves no member behind.
        out->error_code = KAFKA_MEMBER_ID_REQUIRED;
        out->member_id = j->fresh_id;
        return;
    }
    if (j->member_id.n > 0)
        beat.error_code = identify(g, j->member_id, j->instance, &m);
    if (beat.error_code == KAFKA_UNKNOWN_MEMBER_ID && redeem_id(g, j->member_id)) {
        beat.error_code = KAFKA_OK;
        h.q.topic_partitions.n = 0; // a new member owns nothing, whatever it reports
    }
    if (beat.error_code == KAFKA_OK)
        consumer_step_heartbeat(g, &h, w, &beat);
    out->error_code = beat.error_code;
    if (out->error_code != KAFKA_OK)
        return;
    m = consumer_find(g, beat.member_id);
    if (m->state != CONSUMER_REVOKING)
        m->rebalance_deadline = INT64_MAX;
    out->generation_id = beat.member_epoch;
    out->member_id = beat.member_id;
    out->protocol_type = PROTOCOL_TYPE;
    out->protocol_name = j->protocols[0].name;
}

static struct bytes encode_assignment(const struct consumer *m, const struct consumer_env *w)
{
    int version = version_of(&wire_consumer_protocol_assignment, m->classic.protocol.metadata), rc;
    struct consumer_protocol_assignment a = {0};
    struct buf buf = BUF_EMPTY;
    int32_t n;
    const struct assignment_topic *topics = assignment_topics(&m->assigned, w->arena, &n);

    a.assigned_partitions.items = WIRE_NEW(w->arena, consumer_protocol_assignment_topic, (size_t)n);
    for (int32_t i = 0; i < n; i++) {
        const struct listed_topic *t = topic_list_by_id(w->topics, topics[i].id);
        if (t != NULL && topic_is_visible(&w->visible, t->name))
            a.assigned_partitions.items[a.assigned_partitions.n++] =
                (struct consumer_protocol_assignment_topic){t->name,
                                                            {topics[i].n, topics[i].partitions}};
    }
    buf_append_be16(&buf, (uint16_t)version);
    rc = wire_encode(&wire_consumer_protocol_assignment, version, &a, &buf, NULL);
    struct bytes copy = rc == 0 ? arena_copy(w->arena, buf_bytes(&buf)) : BYTES_NULL;
    buf_deinit(&buf);
    return copy;
}

void consumer_classic_sync(struct consumer_group *g, const struct group_sync *s,
                           const struct consumer_env *w, struct sync_group_response *out)
{
    struct consumer *m;

    out->error_code = identify(g, s->member_id, s->instance, &m);
    if (out->error_code == KAFKA_OK && s->generation != m->epoch)
        out->error_code = KAFKA_ILLEGAL_GENERATION;
    if (out->error_code != KAFKA_OK)
        return;
    consumer_touch(m, w);
    struct bytes assignment = encode_assignment(m, w);
    if (bytes_is_null(assignment)) {
        out->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
        return;
    }
    out->assignment = assignment;
    out->protocol_type = PROTOCOL_TYPE;
    out->protocol_name = arena_copy(w->arena, m->classic.protocol.name);
}

static bool should_join(const struct consumer_group *g, const struct consumer *m)
{
    struct assignment awaited = {0};
    bool yes = m->epoch != g->target_epoch || m->state == CONSUMER_REVOKING;

    if (yes || m->state == CONSUMER_STABLE)
        return yes;
    assignment_add_all(&awaited, &m->target);
    consumer_group_keep_free(g, &awaited);
    yes = awaited.n > 0;
    assignment_clear(&awaited);
    return yes;
}

int16_t consumer_classic_heartbeat(struct consumer_group *g, const struct heartbeat_request *q,
                                   const struct consumer_env *w)
{
    struct consumer *m;
    int16_t error = identify(g, q->member_id, q->group_instance_id, &m);

    if (error != KAFKA_OK)
        return error;
    if (q->generation_id != m->epoch)
        return KAFKA_ILLEGAL_GENERATION;
    consumer_touch(m, w);
    consumer_target_refresh(g, w->topics);
    if (!should_join(g, m))
        return KAFKA_OK;
    if (m->rebalance_deadline == INT64_MAX)
        m->rebalance_deadline = w->now + m->rebalance_ms;
    return KAFKA_REBALANCE_IN_PROGRESS;
}

int16_t consumer_classic_leave(struct consumer_group *g, struct bytes id, struct bytes instance)
{
    struct consumer *m;
    int16_t error = consumer_identify(g, id, instance, &m);

    if (m == NULL || (error != KAFKA_OK && id.n > 0))
        return error;
    consumer_remove(g, m);
    return KAFKA_OK;
}
