// SPDX-License-Identifier: Apache-2.0
//
// Request handling while another node is the leader. The broker still describes itself and its
// topics, and redirects clients for everything else. An API that is not listed here is treated as a
// coordinator API, so a new handler can never run while the coordinators are closed.
#include "runtime/broker/api/api_handlers.h"

#include "runtime/broker/api/request_refusal.h"

// Returns the error for this API, or KAFKA_OK if its normal handler should run.
static int16_t error_for(int key)
{
    switch (key) {
    case WIRE_API_VERSIONS:
    case WIRE_METADATA:
    case WIRE_DESCRIBE_CLUSTER:
    case WIRE_DESCRIBE_CONFIGS:
    case WIRE_DESCRIBE_TOPIC_PARTITIONS:
    case WIRE_LIST_CONFIG_RESOURCES:
    case WIRE_DESCRIBE_ACLS:
    case WIRE_DESCRIBE_CLIENT_QUOTAS:
    case WIRE_DESCRIBE_USER_SCRAM_CREDENTIALS:
    case WIRE_SASL_HANDSHAKE:
    case WIRE_SASL_AUTHENTICATE:
    case WIRE_PRODUCE: // api_produce rejects it: acks=0 must get no response
    case WIRE_FETCH:   // the handler returns NOT_LEADER for each partition
    case WIRE_LIST_OFFSETS:
    case WIRE_DELETE_RECORDS:
    case WIRE_OFFSET_FOR_LEADER_EPOCH:
    case WIRE_DESCRIBE_PRODUCERS:
        return KAFKA_OK;
    case WIRE_DESCRIBE_LOG_DIRS:
    case WIRE_WRITE_TXN_MARKERS:
        return KAFKA_NOT_LEADER;
    case WIRE_CREATE_TOPICS:
    case WIRE_DELETE_TOPICS:
    case WIRE_CREATE_PARTITIONS:
    case WIRE_CREATE_ACLS:
    case WIRE_DELETE_ACLS:
    case WIRE_ELECT_LEADERS:
    case WIRE_ALTER_PARTITION_REASSIGNMENTS:
    case WIRE_LIST_PARTITION_REASSIGNMENTS:
    case WIRE_ALTER_CLIENT_QUOTAS:
    case WIRE_ALTER_USER_SCRAM_CREDENTIALS:
    case WIRE_ALTER_CONFIGS:
    case WIRE_INCREMENTAL_ALTER_CONFIGS:
        return KAFKA_NOT_CONTROLLER;
    case WIRE_FIND_COORDINATOR: // the leader's address is not known here
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    default:
        return KAFKA_NOT_COORDINATOR;
    }
}

void api_not_leader(struct request *r)
{
    int16_t error = error_for(r->q.key);

    if (error == KAFKA_OK)
        r->api->run(r);
    else
        request_refuse(r, error, NULL);
}
