// SPDX-License-Identifier: Apache-2.0
//
// librdkafka, loaded when it is first needed. It drags in some 8 MiB of libraries and as many
// milliseconds, which a server that only serves would pay for nothing; so the functions we use
// stand in one table that dlopen fills.
#ifndef LEAT_CLIENT_KAFKA_RDK_H
#define LEAT_CLIENT_KAFKA_RDK_H

#include <librdkafka/rdkafka.h>

#include "runtime/base/err.h"

#define RDK_FUNCTIONS(X)                                                                           \
    X(rd_kafka_version)                                                                            \
    X(rd_kafka_version_str)                                                                        \
    X(rd_kafka_conf_new)                                                                           \
    X(rd_kafka_conf_destroy)                                                                       \
    X(rd_kafka_conf_get)                                                                           \
    X(rd_kafka_conf_set_ssl_cert_verify_cb)                                                        \
    X(rd_kafka_offsets_for_times)                                                                  \
    X(rd_kafka_abort_transaction)                                                                  \
    X(rd_kafka_commit)                                                                             \
    X(rd_kafka_committed)                                                                          \
    X(rd_kafka_topic_name)                                                                         \
    X(rd_kafka_AdminOptions_set_validate_only)                                                     \
    X(rd_kafka_conf_set)                                                                           \
    X(rd_kafka_conf_set_dr_msg_cb)                                                                 \
    X(rd_kafka_conf_set_error_cb)                                                                  \
    X(rd_kafka_conf_set_log_cb)                                                                    \
    X(rd_kafka_conf_set_opaque)                                                                    \
    X(rd_kafka_new)                                                                                \
    X(rd_kafka_destroy)                                                                            \
    X(rd_kafka_opaque)                                                                             \
    X(rd_kafka_poll)                                                                               \
    X(rd_kafka_purge)                                                                              \
    X(rd_kafka_outq_len)                                                                           \
    X(rd_kafka_producev)                                                                           \
    X(rd_kafka_err2str)                                                                            \
    X(rd_kafka_topic_new)                                                                          \
    X(rd_kafka_topic_destroy)                                                                      \
    X(rd_kafka_metadata)                                                                           \
    X(rd_kafka_metadata_destroy)                                                                   \
    X(rd_kafka_query_watermark_offsets)                                                            \
    X(rd_kafka_topic_partition_list_new)                                                           \
    X(rd_kafka_topic_partition_list_destroy)                                                       \
    X(rd_kafka_topic_partition_list_add)                                                           \
    X(rd_kafka_AdminOptions_destroy)                                                               \
    X(rd_kafka_AdminOptions_new)                                                                   \
    X(rd_kafka_AdminOptions_set_request_timeout)                                                   \
    X(rd_kafka_clusterid)                                                                          \
    X(rd_kafka_destroy_flags)                                                                      \
    X(rd_kafka_error_code)                                                                         \
    X(rd_kafka_mem_free)                                                                           \
    X(rd_kafka_commit_queue)                                                                       \
    X(rd_kafka_consume_batch_queue)                                                                \
    X(rd_kafka_consume_queue)                                                                      \
    X(rd_kafka_consume_start_queue)                                                                \
    X(rd_kafka_get_watermark_offsets)                                                              \
    X(rd_kafka_message_errstr)                                                                     \
    X(rd_kafka_queue_cb_event_enable)                                                              \
    X(rd_kafka_queue_forward)                                                                      \
    X(rd_kafka_queue_get_partition)                                                                \
    X(rd_kafka_queue_length)                                                                       \
    X(rd_kafka_assign)                                                                             \
    X(rd_kafka_poll_set_consumer)                                                                  \
    X(rd_kafka_consumer_poll)                                                                      \
    X(rd_kafka_consumer_close_queue) \
    X(rd_kafka_consumer_closed) \
    X(rd_kafka_consumer_close)                                                                     \
    X(rd_kafka_message_destroy)                                                                    \
    X(rd_kafka_message_timestamp)                                                                  \
    X(rd_kafka_message_headers)                                                                    \
    X(rd_kafka_header_get_all)                                                                     \
    X(rd_kafka_headers_new)                                                                        \
    X(rd_kafka_headers_destroy)                                                                    \
    X(rd_kafka_header_add)                                                                         \
    X(rd_kafka_begin_transaction)                                                                  \
    X(rd_kafka_commit_transaction)                                                                 \
    X(rd_kafka_conf)                                                                               \
    X(rd_kafka_conf_interceptor_add_on_new)                                                        \
    X(rd_kafka_consume)                                                                            \
    X(rd_kafka_consume_start)                                                                      \
    X(rd_kafka_consume_stop)                                                                       \
    X(rd_kafka_error_destroy)                                                                      \
    X(rd_kafka_error_is_retriable)                                                                 \
    X(rd_kafka_error_string)                                                                       \
    X(rd_kafka_fatal_error)                                                                        \
    X(rd_kafka_flush)                                                                              \
    X(rd_kafka_init_transactions)                                                                  \
    X(rd_kafka_interceptor_add_on_request_sent)                                                    \
    X(rd_kafka_subscribe)                                                                          \
    X(rd_kafka_memberid)                                                                           \
    X(rd_kafka_assignment_lost)                                                                    \
    X(rd_kafka_rebalance_protocol)                                                                 \
    X(rd_kafka_incremental_assign)                                                                 \
    X(rd_kafka_incremental_unassign)                                                               \
    X(rd_kafka_conf_set_rebalance_cb)                                                              \
    X(rd_kafka_AdminOptions_set_operation_timeout)                                                 \
    X(rd_kafka_DeleteRecords)                                                                      \
    X(rd_kafka_DeleteRecords_new)                                                                  \
    X(rd_kafka_DeleteRecords_destroy)                                                              \
    X(rd_kafka_DeleteRecords_result_offsets)                                                       \
    X(rd_kafka_event_DeleteRecords_result)                                                         \
    X(rd_kafka_position)                                                                           \
    X(rd_kafka_NewTopic_new)                                                                       \
    X(rd_kafka_NewTopic_destroy)                                                                   \
    X(rd_kafka_NewTopic_set_config)                                                                \
    X(rd_kafka_CreateTopics)                                                                       \
    X(rd_kafka_NewPartitions_new)                                                                  \
    X(rd_kafka_NewPartitions_destroy)                                                              \
    X(rd_kafka_CreatePartitions)                                                                   \
    X(rd_kafka_event_CreatePartitions_result)                                                      \
    X(rd_kafka_CreatePartitions_result_topics)                                                     \
    X(rd_kafka_DeleteTopic_new)                                                                    \
    X(rd_kafka_DeleteTopic_destroy)                                                                \
    X(rd_kafka_DeleteTopics)                                                                       \
    X(rd_kafka_queue_new)                                                                          \
    X(rd_kafka_queue_destroy)                                                                      \
    X(rd_kafka_queue_poll_callback) \
    X(rd_kafka_queue_poll)                                                                         \
    X(rd_kafka_event_error)                                                                        \
    X(rd_kafka_event_error_string)                                                                 \
    X(rd_kafka_event_destroy)                                                                      \
    X(rd_kafka_event_CreateTopics_result)                                                          \
    X(rd_kafka_event_DeleteTopics_result)                                                          \
    X(rd_kafka_CreateTopics_result_topics)                                                         \
    X(rd_kafka_DeleteTopics_result_topics)                                                         \
    X(rd_kafka_topic_result_error)                                                                 \
    X(rd_kafka_topic_result_error_string)                                                          \
    X(rd_kafka_message_status)                                                                     \
    X(rd_kafka_ConfigResource_new)                                                                 \
    X(rd_kafka_ConfigResource_destroy)                                                             \
    X(rd_kafka_ConfigResource_configs)                                                             \
    X(rd_kafka_ConfigEntry_name)                                                                   \
    X(rd_kafka_ConfigResource_error)                                                               \
    X(rd_kafka_ConfigResource_error_string)                                                        \
    X(rd_kafka_ConfigResource_set_config)                                                          \
    X(rd_kafka_ConfigEntry_source)                                                                 \
    X(rd_kafka_AlterConfigs)                                                                       \
    X(rd_kafka_event_AlterConfigs_result)                                                          \
    X(rd_kafka_AlterConfigs_result_resources)                                                      \
    X(rd_kafka_ConfigEntry_value)                                                                  \
    X(rd_kafka_DescribeConfigs)                                                                    \
    X(rd_kafka_event_DescribeConfigs_result)                                                       \
    X(rd_kafka_DescribeConfigs_result_resources)

struct rd_kafka_TopicCollection_s;
struct rd_kafka_TopicDescription_s;
struct rd_kafka_Uuid_s;

// Functions of versions after 2.0, which are NULL where the library lacks them. Their types are
// spelled out, since the header that leat is built with may lack them too: X(result, name,
// parameters).
#define RDK_OPTIONAL(X)                                                                            \
    X(struct rd_kafka_TopicCollection_s *, rd_kafka_TopicCollection_of_topic_names,                \
      (const char **, size_t))                                                                     \
    X(void, rd_kafka_TopicCollection_destroy, (struct rd_kafka_TopicCollection_s *))               \
    X(void, rd_kafka_DescribeTopics,                                                               \
      (rd_kafka_t *, const struct rd_kafka_TopicCollection_s *, const rd_kafka_AdminOptions_t *,   \
       rd_kafka_queue_t *))                                                                        \
    X(const struct rd_kafka_TopicDescription_s **, rd_kafka_DescribeTopics_result_topics,          \
      (const rd_kafka_event_t *, size_t *))                                                        \
    X(const rd_kafka_error_t *, rd_kafka_TopicDescription_error,                                   \
      (const struct rd_kafka_TopicDescription_s *))                                                \
    X(const struct rd_kafka_Uuid_s *, rd_kafka_TopicDescription_topic_id,                          \
      (const struct rd_kafka_TopicDescription_s *))                                                \
    X(int64_t, rd_kafka_Uuid_most_significant_bits, (const struct rd_kafka_Uuid_s *))              \
    X(int64_t, rd_kafka_Uuid_least_significant_bits, (const struct rd_kafka_Uuid_s *))             \
    X(int32_t, rd_kafka_message_leader_epoch, (const rd_kafka_message_t *))                        \
    X(void, rd_kafka_topic_partition_set_leader_epoch, (rd_kafka_topic_partition_t *, int32_t))

#define RDK_VERSION(major, minor, patch) ((major) << 24 | (minor) << 16 | (patch) << 8)

struct rdk {
    void *library;
    int version; // the version of the library that is loaded, as RDK_VERSION makes it
#define X(name) __typeof__(name) *name;
    RDK_FUNCTIONS(X)
#undef X
#define X(result, name, parameters) __typeof__(result parameters) *name;
    RDK_OPTIONAL(X)
#undef X
};

// Loads the system's library into `r`, or the file that the variable LEAT_RDKAFKA names.
// LEAT_EUNSUPPORTED, with what to install, when it is missing or too old.
int rdk_load(struct rdk *r, struct err *e) LEAT_CHECKED;
// LEAT_EUNSUPPORTED and a warning, if jobs run less safely with this version of the library.
int rdk_flaw(int version, struct err *e) LEAT_CHECKED;
// rd_kafka_opaque for the callback that gets nothing but the handle.
void *rdk_opaque(const rd_kafka_t *rk);

#endif
