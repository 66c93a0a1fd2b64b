// SPDX-License-Identifier: Apache-2.0
//
// Request dispatch on a node of a cluster that is not the fully serving leader. The handlers of
// partitions' APIs set their own errors, because those are per partition.
//
//   kind of API             leader that is taking over    follower            nobody leads
//   local                   runs                          runs                runs
//   names the leader        runs                          runs                held, then runs
//   reads partitions        runs                          runs                runs
//   needs the log's end     held, then runs               runs                runs
//   changes metadata        runs                          barrier, then runs  held, then error 41
//   lists coordinators'     held, then error 14           an empty list       held, then error 15
//   needs a coordinator     held, then error 14           error 16            error 16
//
// A leader is taking over until its log is replicated and it has loaded groups and transactions.
// Meanwhile Produce gets error 19, ListOffsets gets 78 except for the earliest offset, and Fetch is
// served up to the known high watermark. On other nodes all three get 6. While nobody leads,
// Metadata names leader -1 with error 5, FindCoordinator gets 15, and InitProducerId without a
// transactional id is served from the node's reserved ids.
//
// A follower relays a local command's requests for partitions and coordinators to the leader. They
// go over the peer port, so the admin token never leaves its node.
//
// A request is held only shortly after a change of the role, and is dispatched again when the role
// or the metadata has changed. An API that is not listed here needs a coordinator, so a new handler
// can never run while the coordinators are closed.
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/api/node_view.h"
#include "runtime/broker/api/request_refusal.h"
#include "runtime/broker/api/request_relay.h"

enum api_kind {
    API_LOCAL,
    API_NAMES_LEADER,
    API_READS_PARTITIONS,
    API_NEEDS_LOG_END,
    API_CHANGES_METADATA,
    API_LISTS,
    API_NEEDS_COORDINATOR,
};

static enum api_kind kind_of(const struct request *r)
{
    switch (r->q.key) {
    case WIRE_API_VERSIONS:
    case WIRE_SASL_HANDSHAKE:
    case WIRE_SASL_AUTHENTICATE:
    case WIRE_DESCRIBE_CONFIGS:
    case WIRE_LIST_CONFIG_RESOURCES:
    case WIRE_DESCRIBE_ACLS:
    case WIRE_DESCRIBE_CLIENT_QUOTAS:
    case WIRE_DESCRIBE_USER_SCRAM_CREDENTIALS:
    case WIRE_DESCRIBE_LOG_DIRS:
    case WIRE_ELECT_LEADERS:
    case WIRE_ALTER_PARTITION_REASSIGNMENTS:
    case WIRE_LIST_PARTITION_REASSIGNMENTS:
        return API_LOCAL;
    case WIRE_INIT_PRODUCER_ID:
        return bytes_is_null(((const struct init_producer_id_request *)r->body)->transactional_id)
                   ? API_LOCAL
                   : API_NEEDS_COORDINATOR;
    case WIRE_METADATA:
    case WIRE_DESCRIBE_CLUSTER:
    case WIRE_DESCRIBE_TOPIC_PARTITIONS:
    case WIRE_FIND_COORDINATOR:
        return API_NAMES_LEADER;
    case WIRE_FETCH:
    case WIRE_OFFSET_FOR_LEADER_EPOCH:
    case WIRE_DESCRIBE_PRODUCERS:
        return API_READS_PARTITIONS;
    case WIRE_PRODUCE:
    case WIRE_LIST_OFFSETS:
    case WIRE_DELETE_RECORDS:
        return API_NEEDS_LOG_END;
    case WIRE_CREATE_TOPICS:
    case WIRE_DELETE_TOPICS:
    case WIRE_CREATE_PARTITIONS:
    case WIRE_CREATE_ACLS:
    case WIRE_DELETE_ACLS:
    case WIRE_ALTER_CLIENT_QUOTAS:
    case WIRE_ALTER_USER_SCRAM_CREDENTIALS:
    case WIRE_ALTER_CONFIGS:
    case WIRE_INCREMENTAL_ALTER_CONFIGS:
        return API_CHANGES_METADATA;
    case WIRE_LIST_GROUPS:
    case WIRE_LIST_TRANSACTIONS:
        return API_LISTS;
    default:
        return API_NEEDS_COORDINATOR;
    }
}

// --- holding a request ---

static bool is_transactional_produce(const struct request *r)
{
    return r->q.key == WIRE_PRODUCE &&
           !bytes_is_null(((const struct produce_request *)r->body)->transactional_id);
}

// Returns whether the request would get a better response once the election or takeover has ended.
static bool is_early(const struct request *r, enum api_kind kind)
{
    const struct broker *b = r->broker;
    bool has_leader = node_view_leader(b) != NO_LEADER;

    switch (kind) {
    case API_NAMES_LEADER:
        return !has_leader;
    case API_NEEDS_LOG_END:
        return b->role.kind == BROKER_LEADING || (broker_leads(b) && is_transactional_produce(r));
    case API_CHANGES_METADATA:
        return !broker_leads(b) && !has_leader;
    case API_LISTS:
        return broker_leads(b) || !has_leader;
    case API_NEEDS_COORDINATOR:
        return broker_leads(b);
    default:
        return false;
    }
}

// Returns false if the time for holding the request has passed.
static bool try_hold(struct request *r)
{
    if (r->hold_until_ms == 0)
        r->hold_until_ms = r->broker->role.hold_until_ms;
    if (broker_now(r->broker) >= r->hold_until_ms)
        return false;
    if (r->api->overlaps) // later batches must not overtake this one
        request_stall(r);
    request_retry_by(r, r->hold_until_ms);
    return true;
}

// --- requests that need current metadata on a follower ---

static void refuse_change(struct request *r)
{
    request_refuse(r, KAFKA_NOT_CONTROLLER, "the cluster has no leader at the moment: try again");
}

static void on_barrier(struct request *r, void *arg, int rc, const struct err *e)
{
    (void)arg;
    (void)e;
    r->is_caught_up = rc == 0;
    if (rc == 0)
        r->broker->role.current_until_ms = broker_now(r->broker) + ROLE_PAUSE_MS;
}

static void after_barrier(struct request *r)
{
    if (r->is_caught_up)
        r->broker->apis->dispatch(r);
    else
        refuse_change(r);
}

// Runs the handler, whose commands go to the leader. Admin clients send such requests to any node
// (KIP-590). The handler validates against this node's metadata, so a barrier first brings that up
// to date with everything that was committed before the request arrived.
static void change_metadata(struct request *r)
{
    if (broker_leads(r->broker) || r->is_caught_up) {
        r->api->run(r);
    } else if (node_view_leader(r->broker) == NO_LEADER) {
        refuse_change(r);
    } else {
        request_submit(r, &(struct metadata_command){.kind = METADATA_BARRIER}, on_barrier, NULL);
        request_after_changes(r, after_barrier);
    }
}

// A follower that returns still finds itself in the in-sync set, and may lack redactions. So its
// first fetch waits for a barrier. The handler refuses the fetch if that fails.
static void fetch(struct request *r)
{
    const struct fetch_request *q = r->body;

    if (node_view_serves_rack(r->broker, q->rack_id) &&
        broker_now(r->broker) >= r->broker->role.current_until_ms) {
        request_submit(r, &(struct metadata_command){.kind = METADATA_BARRIER}, on_barrier, NULL);
        request_after_changes(r, r->api->run);
    } else {
        r->api->run(r);
    }
}

// --- dispatch ---

// Responds for a node without coordinators. Admin clients merge the lists of all brokers.
static void list_nothing(struct request *r)
{
    if (broker_leads(r->broker))
        request_refuse(r, KAFKA_COORDINATOR_LOADING, NULL);
    else if (node_view_leader(r->broker) == NO_LEADER)
        request_refuse(r, KAFKA_COORDINATOR_NOT_AVAILABLE, NULL);
    else if (r->q.key == WIRE_LIST_GROUPS)
        request_reply(r, WIRE_NEW(&r->arena, list_groups_response, 1));
    else
        request_reply(r, WIRE_NEW(&r->arena, list_transactions_response, 1));
}

static int16_t coordinator_error(const struct request *r)
{
    if (r->q.key == WIRE_WRITE_TXN_MARKERS)
        return KAFKA_NOT_LEADER;
    return broker_leads(r->broker) ? KAFKA_COORDINATOR_LOADING : KAFKA_NOT_COORDINATOR;
}

void api_dispatch_by_role(struct request *r)
{
    enum api_kind kind = kind_of(r);

    if (is_early(r, kind) && try_hold(r))
        return;
    if (kind != API_LOCAL && kind != API_NAMES_LEADER && kind != API_CHANGES_METADATA &&
        request_relay_try(r))
        return;
    if (kind == API_NAMES_LEADER && node_view_count(r->broker) == 0)
        request_abort(r); // a node that has not joined knows neither brokers nor the cluster's id
    else if (kind == API_CHANGES_METADATA)
        change_metadata(r);
    else if (r->q.key == WIRE_FETCH)
        fetch(r);
    else if (kind == API_LISTS)
        list_nothing(r);
    else if (kind == API_NEEDS_COORDINATOR)
        request_refuse(r, coordinator_error(r), NULL);
    else if (r->q.key == WIRE_DELETE_RECORDS && r->broker->role.kind == BROKER_LEADING)
        request_refuse(r, KAFKA_NOT_LEADER, NULL); // the high watermark may still be too low
    else
        r->api->run(r);
}
