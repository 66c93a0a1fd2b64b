// SPDX-License-Identifier: Apache-2.0
//
// The table of supported APIs, their versions and permissions. An API that is not listed is not
// advertised.
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/lease_check.h"

// A row without a permission rule does not compile.
#pragma GCC diagnostic error "-Wmissing-field-initializers"

#define GROUP(operation, api) .group = {operation, offsetof(struct api##_request, group_id)}
#define TRANSACTION(api, field) .transaction = {ACL_WRITE, offsetof(struct api##_request, field)}

// The supported APIs, sorted by key. Columns: key, min and max version, min advertised version,
// whether several such requests of one connection may run at once, the handler, and the permissions
// that a request needs (permission_rule.h).
// clang-format off
static const struct api rows[] = {
    // Versions 0 to 2 are advertised but rejected, as in Kafka; otherwise librdkafka stops
    // compressing (KAFKA-18659).
    {WIRE_PRODUCE, 3, 13, 0, true, api_produce,
     {TRANSACTION(produce, transactional_id), .each = ACL_WRITE}},
    {WIRE_FETCH, 4, 18, 4, false, api_fetch, {.each = ACL_READ}},
    {WIRE_LIST_OFFSETS, 1, 11, 1, false, api_list_offsets, {.each = ACL_DESCRIBE}},
    {WIRE_METADATA, 0, 13, 0, false, api_metadata, {.each = ACL_DESCRIBE}},
    {WIRE_OFFSET_COMMIT, 2, 10, 2, false, api_offset_commit,
     {GROUP(ACL_READ, offset_commit), .each = ACL_READ}},
    {WIRE_OFFSET_FETCH, 1, 10, 1, false, api_offset_fetch, {.each = ACL_DESCRIBE}},
    {WIRE_FIND_COORDINATOR, 0, 6, 0, false, api_find_coordinator, {.each = ACL_DESCRIBE}},
    {WIRE_JOIN_GROUP, 0, 9, 0, false, api_join_group, {GROUP(ACL_READ, join_group)}},
    {WIRE_HEARTBEAT, 0, 4, 0, false, api_heartbeat, {GROUP(ACL_READ, heartbeat)}},
    {WIRE_LEAVE_GROUP, 0, 5, 0, false, api_leave_group, {GROUP(ACL_READ, leave_group)}},
    {WIRE_SYNC_GROUP, 0, 5, 0, false, api_sync_group, {GROUP(ACL_READ, sync_group)}},
    {WIRE_DESCRIBE_GROUPS, 0, 6, 0, false, api_describe_groups, {.each = ACL_DESCRIBE}},
    {WIRE_LIST_GROUPS, 0, 5, 0, false, api_list_groups, {.each = ACL_DESCRIBE, .or_cluster = true}},
    {WIRE_SASL_HANDSHAKE, 0, 1, 0, false, api_sasl_handshake, {.open = true}},
    {WIRE_API_VERSIONS, 0, 4, 0, false, api_versions, {.open = true}},
    {WIRE_CREATE_TOPICS, 2, 7, 2, false, api_create_topics,
     {.each = ACL_CREATE, .or_cluster = true}},
    {WIRE_DELETE_TOPICS, 1, 6, 1, false, api_delete_topics,
     {.each = ACL_DELETE, .or_cluster = true}},
    {WIRE_DELETE_RECORDS, 0, 2, 0, false, api_delete_records, {.each = ACL_DELETE}},
    {WIRE_INIT_PRODUCER_ID, 0, 5, 0, false, api_init_producer_id,
     {TRANSACTION(init_producer_id, transactional_id)}},
    {WIRE_OFFSET_FOR_LEADER_EPOCH, 2, 4, 2, false, api_offset_for_leader_epoch,
     {.each = ACL_DESCRIBE}},
    {WIRE_ADD_PARTITIONS_TO_TXN, 0, 3, 0, false, api_add_partitions_to_txn,
     {TRANSACTION(add_partitions_to_txn, v3_and_below_transactional_id), .each = ACL_WRITE}},
    {WIRE_ADD_OFFSETS_TO_TXN, 0, 4, 0, false, api_add_offsets_to_txn,
     {TRANSACTION(add_offsets_to_txn, transactional_id), GROUP(ACL_READ, add_offsets_to_txn)}},
    {WIRE_END_TXN, 0, 5, 0, false, api_end_txn, {TRANSACTION(end_txn, transactional_id)}},
    {WIRE_WRITE_TXN_MARKERS, 1, 1, 1, false, api_write_txn_markers, {.cluster = ACL_ALTER}},
    {WIRE_TXN_OFFSET_COMMIT, 0, 5, 0, false, api_txn_offset_commit,
     {TRANSACTION(txn_offset_commit, transactional_id), GROUP(ACL_READ, txn_offset_commit),
      .each = ACL_READ}},
    {WIRE_DESCRIBE_ACLS, 1, 3, 1, false, api_describe_acls, {.cluster = ACL_DESCRIBE}},
    {WIRE_CREATE_ACLS, 1, 3, 1, false, api_create_acls, {.cluster = ACL_ALTER}},
    {WIRE_DELETE_ACLS, 1, 3, 1, false, api_delete_acls, {.cluster = ACL_ALTER}},
    {WIRE_DESCRIBE_CONFIGS, 1, 4, 1, false, api_describe_configs, {.each = ACL_DESCRIBE_CONFIGS}},
    {WIRE_ALTER_CONFIGS, 0, 2, 0, false, api_alter_configs, {.each = ACL_ALTER_CONFIGS}},
    {WIRE_DESCRIBE_LOG_DIRS, 1, 4, 1, false, api_describe_log_dirs,
     {.cluster = ACL_DESCRIBE, .each = ACL_DESCRIBE}},
    {WIRE_SASL_AUTHENTICATE, 0, 2, 0, false, api_sasl_authenticate, {.open = true}},
    {WIRE_CREATE_PARTITIONS, 0, 3, 0, false, api_create_partitions, {.each = ACL_ALTER}},
    {WIRE_DELETE_GROUPS, 0, 2, 0, false, api_delete_groups, {.each = ACL_DELETE}},
    {WIRE_ELECT_LEADERS, 0, 2, 0, false, api_elect_leaders, {.cluster = ACL_ALTER}},
    {WIRE_INCREMENTAL_ALTER_CONFIGS, 0, 1, 0, false, api_incremental_alter_configs,
     {.each = ACL_ALTER_CONFIGS}},
    {WIRE_ALTER_PARTITION_REASSIGNMENTS, 0, 1, 0, false, api_alter_partition_reassignments,
     {.cluster = ACL_ALTER}},
    {WIRE_LIST_PARTITION_REASSIGNMENTS, 0, 0, 0, false, api_list_partition_reassignments,
     {.cluster = ACL_DESCRIBE}},
    {WIRE_OFFSET_DELETE, 0, 0, 0, false, api_offset_delete,
     {GROUP(ACL_DELETE, offset_delete), .each = ACL_READ}},
    {WIRE_DESCRIBE_CLIENT_QUOTAS, 0, 1, 0, false, api_describe_client_quotas,
     {.cluster = ACL_DESCRIBE_CONFIGS}},
    {WIRE_ALTER_CLIENT_QUOTAS, 0, 1, 0, false, api_alter_client_quotas,
     {.cluster = ACL_ALTER_CONFIGS}},
    {WIRE_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, 0, 0, false, api_describe_user_scram_credentials,
     {.cluster = ACL_DESCRIBE}},
    {WIRE_ALTER_USER_SCRAM_CREDENTIALS, 0, 0, 0, false, api_alter_user_scram_credentials,
     {.cluster = ACL_ALTER}},
    {WIRE_DESCRIBE_CLUSTER, 0, 2, 0, false, api_describe_cluster, {.open = true}},
    {WIRE_DESCRIBE_PRODUCERS, 0, 0, 0, false, api_describe_producers, {.each = ACL_READ}},
    {WIRE_DESCRIBE_TRANSACTIONS, 0, 0, 0, false, api_describe_transactions, {.each = ACL_DESCRIBE}},
    {WIRE_LIST_TRANSACTIONS, 0, 2, 0, false, api_list_transactions, {.each = ACL_DESCRIBE}},
    {WIRE_CONSUMER_GROUP_HEARTBEAT, 0, 1, 0, false, api_consumer_group_heartbeat,
     {GROUP(ACL_READ, consumer_group_heartbeat), .each = ACL_DESCRIBE}},
    {WIRE_CONSUMER_GROUP_DESCRIBE, 0, 1, 0, false, api_consumer_group_describe,
     {.each = ACL_DESCRIBE}},
    {WIRE_LIST_CONFIG_RESOURCES, 0, 1, 0, false, api_list_config_resources,
     {.cluster = ACL_DESCRIBE_CONFIGS, .each = ACL_DESCRIBE}},
    {WIRE_DESCRIBE_TOPIC_PARTITIONS, 0, 0, 0, false, api_describe_topic_partitions,
     {.each = ACL_DESCRIBE}},
};
// clang-format on

static void dispatch(struct request *r)
{
    if (!lease_admits(r) || !permission_admit(r))
        return;
    if (broker_coordinates(r->broker))
        r->api->run(r);
    else
        api_dispatch_by_role(r);
}

const struct api_table api_table = {rows, ARRAY_LEN(rows), dispatch};
