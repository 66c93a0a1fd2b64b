// SPDX-License-Identifier: Apache-2.0
//
// Fetch, with long polling. The fetch session (fetch_sessions.h) supplies the partitions and
// fetch_gather.h reads them. This file decides on which thread to read and when to respond.
//
//   step      waits for                        next step
//   open      closed partitions to be opened   gather
//   gather    nothing: reads the page cache    decide, or cold if a read would block on the disk
//   cold      a worker, which reads the rest   decide
//   decide    nothing                          reply on min_bytes, an error or timeout; else poll
//   poll      new records or max_wait_ms       gather
//
// A waiting request keeps its partitions open but holds no records, so many requests with a large
// min_bytes cannot exhaust memory. Its permissions are checked again whenever ACLs have changed, so
// it returns no record that was appended after Read was revoked.
#include "runtime/broker/api/api_handlers.h"

#include "runtime/broker/api/fetch_gather.h"
#include "runtime/broker/api/node_view.h"

// Limit COLD_BYTES_MAX (Broker, bytes): Records that one fetch reads from disk, although one batch
// may be larger. The next fetch returns the rest.
#define COLD_BYTES_MAX ((size_t)8 * 1024 * 1024)
// Extra delay for a batch without records, so that max_wait_ms has passed on the client's clock.
#define EMPTY_GRACE_MS 10
#define LEADER_HINT_SINCE 16

struct fetch_op {
    struct fetch_response *response;
    struct fetch_ticket ticket;
    struct gather gather;
    int64_t deadline;
    uint64_t generation; // the permissions_generation at the last check of the topics
};

static void fetch_gather(struct request *r);

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

static void release_slots(struct gather *g)
{
    for (int i = 0; i < g->n; i++) {
        if (g->parts[i].slot != NULL)
            slot_unref(g->parts[i].slot);
        g->parts[i].slot = NULL;
    }
}

static void fetch_drop(struct request *r)
{
    struct fetch_op *op = r->op;

    gather_reset(&op->gather);
    release_slots(&op->gather);
}

// --- roles ---

// Copies the node's role into the gather. The leader sends a consumer to the follower in its rack.
static void note_role(struct request *r)
{
    const struct fetch_request *q = r->body;
    const struct broker *b = r->broker;
    struct gather *g = &((struct fetch_op *)r->op)->gather;

    g->epoch = g->rack_reader = -1;
    if (!b->config.replicated)
        return;
    g->epoch = b->role.epoch;
    g->is_follower = !broker_leads(b);
    g->is_refused = g->is_follower && (!node_view_serves_rack(b, q->rack_id) ||
                                       broker_now(r->broker) >= b->role.current_until_ms);
    if (broker_coordinates(b))
        g->rack_reader = node_view_reader_in_rack(b, q->rack_id);
}

// Names the leader beside each error that asks for it, which saves a Metadata request (KIP-951).
static void add_leader_hints(struct request *r, struct fetch_op *op)
{
    int32_t leader = node_view_leader(r->broker);
    bool is_needed = false;

    if (!r->broker->config.replicated || leader == NO_LEADER || r->q.version < LEADER_HINT_SINCE)
        return;
    for (int i = 0; i < op->gather.n; i++) {
        struct fetch_response_partition *p = op->gather.parts[i].out;

        if (p->error_code != KAFKA_NOT_LEADER && p->error_code != KAFKA_FENCED_LEADER_EPOCH)
            continue;
        p->current_leader.leader_id = leader;
        p->current_leader.leader_epoch = r->broker->role.epoch;
        is_needed = true;
    }
    if (!is_needed || r->session->listener == NULL) // a relayed client must keep its address
        return;
    struct node_endpoint at = node_view_endpoint(r, leader);

    API_ARRAY(r, op->response->node_endpoints, fetch_response_node_endpoint, 1);
    *op->response->node_endpoints.items =
        (struct fetch_response_node_endpoint){at.node, at.host, at.port, at.rack};
}

static void fetch_reply(struct request *r)
{
    struct fetch_op *op = r->op;
    struct gather *g = &op->gather;

    gather_list_aborted(g, &r->arena);
    release_slots(g);
    add_leader_hints(r, op);
    fetch_sessions_reduce(&r->broker->fetch_sessions, &op->ticket, op->response);
    if (op->response->error_code != KAFKA_OK)
        gather_reset(g);
    op->response->throttle_time_ms = api_throttle(r, QUOTA_FETCH, g->bytes);
    r->session->fetch_throttled = op->response->throttle_time_ms > 0;
    request_reply_records(r, op->response, g->records, (size_t)g->n);
}

// --- permissions ---

static void refuse_parts(struct gather *g, struct fetch_part *parts, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        if (parts[i].slot != NULL)
            slot_unref(parts[i].slot);
        parts[i].slot = NULL;
        gather_fail(g, &parts[i], KAFKA_TOPIC_AUTHORIZATION_FAILED);
    }
}

static const struct topic *find_topic(struct request *r, const struct fetch_request_topic *in)
{
    const struct fetch_op *op = r->op;
    struct metadata *m = &r->broker->metadata;

    return op->ticket.by_id ? metadata_topic_by_id(m, in->topic_id) : metadata_topic(m, in->topic);
}

// Fails the partitions that the principal may not read, and returns whether there are any. Does
// nothing unless ACLs are in force and have changed since the last call.
static bool refuse_topics(struct request *r)
{
    const struct fetch_request *q = r->body;
    struct fetch_op *op = r->op;
    uint64_t generation = permissions_generation(r);
    bool refused = false;

    if (generation == op->generation)
        return false;
    op->generation = generation;
    for (int32_t i = 0, at = 0; i < q->topics.n; at += q->topics.items[i++].partitions.n) {
        const struct fetch_request_topic *in = &q->topics.items[i];
        const struct topic *t = find_topic(r, in);

        if (t == NULL && op->ticket.by_id)
            continue;
        if ((t != NULL ? permission_check_topic(r, t)
                       : permission_check(r, ACL_TOPIC, in->topic)) == KAFKA_OK)
            continue;
        refuse_parts(&op->gather, &op->gather.parts[at], in->partitions.n);
        refused = true;
    }
    return refused;
}

// --- polling ---

static bool fetch_check(struct wait *w, bool expired)
{
    struct request *r = container_of(w, struct request, wait);
    struct fetch_op *op = r->op;

    note_role(r);
    if (!expired && !refuse_topics(r) && !gather_is_stale(&op->gather))
        return false;
    fetch_gather(r);
    return true;
}

// Returns the fetch's deadline. A response with only an empty batch (left by compaction) is delayed
// until just after max_wait_ms, because an earlier one makes kafka-go restart from offset 1.
static int64_t due_ms(const struct request *r)
{
    const struct fetch_request *q = r->body;
    const struct fetch_op *op = r->op;

    return op->deadline + (op->gather.empty_bytes > 0 && q->max_wait_ms > 0 ? EMPTY_GRACE_MS : 0);
}

static bool is_due(const struct request *r)
{
    const struct fetch_request *q = r->body;
    const struct fetch_op *op = r->op;

    return op->gather.urgent || op->gather.n == 0 ||
           (int64_t)(op->gather.bytes - op->gather.empty_bytes) >= q->min_bytes ||
           broker_now(r->broker) >= due_ms(r) || r->session->conn == NULL || r->broker->stopping;
}

static void fetch_decide(struct request *r)
{
    struct fetch_op *op = r->op;

    if (is_due(r)) {
        fetch_reply(r);
        return;
    }
    r->wait.check = fetch_check;
    r->wait.deadline = due_ms(r);
    gather_reset(&op->gather);
    waits_add(&r->broker->waits, &r->wait);
    for (int i = 0; i < op->gather.n; i++)
        wait_on(&r->wait, op->gather.parts[i].slot->partition);
}

// --- reading ---

static void read_cold(struct request *r)
{
    struct fetch_op *op = r->op;

    gather_parts(&op->gather, false);
}

static void cold_read_ended(struct request *r)
{
    struct fetch_op *op = r->op;

    r->broker->cold_bytes -= op->gather.room;
    note_role(r);
    // Permissions may have been revoked during the read, or records may have arrived.
    if (refuse_topics(r) || (!is_due(r) && gather_is_stale(&op->gather)))
        fetch_gather(r);
    else
        fetch_decide(r);
}

// Returns the byte limit for the whole response. It shrinks as unsent responses pile up, down to
// one batch per fetch, so that slow or numerous clients cannot exhaust memory.
static size_t byte_limit(const struct request *r)
{
    const struct fetch_request *q = r->body;
    size_t requested = q->max_bytes > 0 ? (size_t)q->max_bytes : 0;
    size_t taken = net_unsent(r->broker->net) + r->broker->cold_bytes;

    return least(least(requested, FETCH_BYTES_MAX),
                 REPLY_BYTES_MAX - least(taken, REPLY_BYTES_MAX));
}

// Limits a fetch response to one second's worth of the client's quota, to keep throttle times
// short. A client over its quota gets records only on a connection that has already waited out a
// throttle time, so it cannot evade the quota by reconnecting.
static void apply_quota(struct request *r, struct gather *g)
{
    struct quotas *quotas = &r->broker->quotas;
    struct quota_client client = api_quota_client(r);
    int64_t rate = quotas_rate(quotas, QUOTA_FETCH, client);

    if (rate > 0)
        g->room = least(g->room, (size_t)rate);
    g->closed = rate > 0 && !r->session->fetch_throttled &&
                quotas_take(quotas, QUOTA_FETCH, client, 0, broker_now(r->broker)) > 0;
}

static void fetch_gather(struct request *r)
{
    struct fetch_op *op = r->op;
    struct gather *g = &op->gather;

    gather_reset(g);
    note_role(r);
    refuse_topics(r);
    g->room = byte_limit(r);
    apply_quota(r, g);
    if (gather_parts(g, true)) {
        fetch_decide(r);
        return;
    }
    g->room = least(g->room, g->bytes + COLD_BYTES_MAX);
    r->broker->cold_bytes += g->room;
    request_offload(r, read_cold, cold_read_ended);
}

// --- the request ---

static void open_topic(struct request *r, const struct fetch_request_topic *in,
                       struct fetch_part *parts)
{
    struct fetch_op *op = r->op;
    const struct topic *t = find_topic(r, in);
    struct uuid id = t != NULL ? t->id : (struct uuid){{0}};

    for (int32_t i = 0; i < in->partitions.n; i++) {
        struct slot *slot;

        if (parts[i].slot != NULL || parts[i].out->error_code != KAFKA_OK)
            continue;
        int rc = op->gather.is_refused
                     ? LEAT_EFENCED
                     : request_replica_slot(r, id, parts[i].in->partition, &slot, NULL);
        if (rc == 0)
            parts[i].slot = slot;
        else if (rc != LEAT_EBUSY)
            gather_fail(&op->gather, &parts[i], api_slot_error(rc, op->ticket.by_id && t == NULL));
    }
}

static void fetch_open(struct request *r)
{
    const struct fetch_request *q = r->body;
    struct fetch_op *op = r->op;

    note_role(r);
    for (int32_t i = 0, at = 0; i < q->topics.n; at += q->topics.items[i++].partitions.n)
        open_topic(r, &q->topics.items[i], &op->gather.parts[at]);
    if (!request_await_slots(r, fetch_open))
        fetch_gather(r);
}

static void lay_out_topic(struct request *r, struct gather *g, const struct fetch_request_topic *in,
                          struct fetch_response_topic *out)
{
    out->topic = in->topic;
    out->topic_id = in->topic_id;
    API_ARRAY(r, out->partitions, fetch_response_partition, in->partitions.n);
    for (int32_t i = 0; i < in->partitions.n; i++) {
        struct fetch_part part = {.in = &in->partitions.items[i], .out = &out->partitions.items[i]};

        part.out->partition_index = part.in->partition;
        part.out->records = BYTES_LIT("");
        g->parts[g->n++] = part;
    }
}

static void lay_out(struct request *r, struct fetch_op *op)
{
    const struct fetch_request *q = r->body;
    size_t n = 0;

    for (int32_t i = 0; i < q->topics.n; i++)
        n += (size_t)q->topics.items[i].partitions.n;
    op->gather.version = r->q.version;
    op->gather.committed = q->isolation_level == READ_COMMITTED;
    op->gather.parts = arena_alloc(&r->arena, n * sizeof *op->gather.parts);
    op->gather.records = arena_zalloc(&r->arena, n * sizeof *op->gather.records);
    API_ARRAY(r, op->response->responses, fetch_response_topic, q->topics.n);
    for (int32_t i = 0; i < q->topics.n; i++)
        lay_out_topic(r, &op->gather, &q->topics.items[i], &op->response->responses.items[i]);
}

void api_fetch(struct request *r)
{
    struct fetch_request *q = r->body;
    struct fetch_op *op = arena_zalloc(&r->arena, sizeof *op);
    int64_t now = broker_now(r->broker);

    r->op = op;
    r->drop = fetch_drop;
    op->deadline = now + (q->max_wait_ms < FETCH_WAIT_MS_MAX ? q->max_wait_ms : FETCH_WAIT_MS_MAX);
    op->ticket.by_id = r->q.version >= FETCH_TOPIC_IDS_SINCE;
    op->response = WIRE_NEW(&r->arena, fetch_response, 1);
    if (permissions_generation(r) != 0)
        op->ticket.owner = bytes_str(r->session->principal.name);
    // Only Kafka's replicas fetch with a replica id; ours use the peer port. A client must not read
    // beyond the high watermark by claiming to be one.
    bool as_replica = q->replica_id >= 0 || q->replica_state.replica_id >= 0;

    if (as_replica &&
        permission_require(r, ACL_CLUSTER_ACTION, ACL_CLUSTER, CLUSTER_RESOURCE) != KAFKA_OK) {
        lay_out(r, op);
        refuse_parts(&op->gather, op->gather.parts, op->gather.n);
        fetch_reply(r);
        return;
    }
    if (as_replica)
        op->response->error_code = KAFKA_INVALID_REQUEST;
    else
        op->response->error_code =
            fetch_sessions_expand(&r->broker->fetch_sessions, q, now, &r->arena, &op->ticket);
    if (op->response->error_code != KAFKA_OK) {
        request_reply(r, op->response);
        return;
    }
    lay_out(r, op);
    refuse_topics(r);
    fetch_open(r);
}
