// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/topic_admin.h"

#include "runtime/base/clock.h"
#include "runtime/base/endian.h"
#include "runtime/base/number.h"
#include "runtime/client/kafka/admin_request.h"

static int topic_error(const struct rdk *rdk, const char *name, rd_kafka_resp_err_t code,
                       struct err *e)
{
    switch (code) {
    case RD_KAFKA_RESP_ERR_NO_ERROR:
        return 0;
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
    case RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION:
        return err_set(e, LEAT_ENOTFOUND, "there is no topic %s", name);
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
        return err_set(e, LEAT_ENOTFOUND, "needs Describe on topic %s", name);
    case RD_KAFKA_RESP_ERR__TIMED_OUT:
        return err_set(e, LEAT_ECONNECT,
                       "the cluster does not respond for topic %s: Timed out; `leat topics` checks "
                       "whether its advertised.listeners can be reached",
                       name);
    default:
        return err_set(e, LEAT_ECONNECT, "the cluster does not respond for topic %s: %s", name,
                       rdk->rd_kafka_err2str(code));
    }
}

int external_metadata(const struct rdk *rdk, rd_kafka_t *rk, const char *name, int timeout_ms,
                      const struct rd_kafka_metadata **out, struct err *e)
{
    rd_kafka_topic_t *topic = rdk->rd_kafka_topic_new(rk, name, NULL);

    if (topic == NULL)
        return topic_error(rdk, name, RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION, e);
    rd_kafka_resp_err_t code = rdk->rd_kafka_metadata(rk, 0, topic, out, timeout_ms);
    rdk->rd_kafka_topic_destroy(topic);
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR && (*out)->topic_cnt != 1) {
        rdk->rd_kafka_metadata_destroy(*out);
        code = RD_KAFKA_RESP_ERR__PARTIAL;
    }
    return topic_error(rdk, name, code, e);
}

static struct admin_request request_new(const struct rdk *rdk, rd_kafka_t *rk, int timeout_ms)
{
    struct admin_request r = admin_request_begin(rdk, rk, timeout_ms > 0 ? timeout_ms : 1);
    char text[128];

    rdk->rd_kafka_AdminOptions_set_request_timeout(r.options, r.wait_ms, text, sizeof text);
    return r;
}

static rd_kafka_resp_err_t read_description(const struct rdk *rdk, rd_kafka_event_t *response,
                                            struct source_topic *out)
{
    size_t n;
    const struct rd_kafka_TopicDescription_s **topics =
        rdk->rd_kafka_DescribeTopics_result_topics(response, &n);

    if (n != 1)
        return RD_KAFKA_RESP_ERR__PARTIAL;
    const rd_kafka_error_t *error = rdk->rd_kafka_TopicDescription_error(topics[0]);
    if (error != NULL)
        return rdk->rd_kafka_error_code(error);
    const struct rd_kafka_Uuid_s *id = rdk->rd_kafka_TopicDescription_topic_id(topics[0]);
    store_be64(out->id.b, (uint64_t)rdk->rd_kafka_Uuid_most_significant_bits(id));
    store_be64(out->id.b + 8, (uint64_t)rdk->rd_kafka_Uuid_least_significant_bits(id));
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

static rd_kafka_resp_err_t request_id(const struct rdk *rdk, rd_kafka_t *rk, const char *name,
                                      int timeout_ms, struct source_topic *out)
{
    struct admin_request r = request_new(rdk, rk, timeout_ms);
    struct rd_kafka_TopicCollection_s *names =
        rdk->rd_kafka_TopicCollection_of_topic_names(&name, 1);

    rdk->rd_kafka_DescribeTopics(rk, names, r.options, r.queue);
    rd_kafka_resp_err_t code =
        admin_request_await(&r) ? read_description(rdk, r.response, out) : r.code;
    rdk->rd_kafka_TopicCollection_destroy(names);
    admin_request_end(&r);
    return code;
}

int external_describe(const struct rdk *rdk, rd_kafka_t *rk, const char *name, int timeout_ms,
                      struct source_topic *out, struct err *e)
{
    int64_t until = clock_mono_ms(clock_system()) + timeout_ms;
    const struct rd_kafka_metadata *md = NULL;
    int rc = external_metadata(rdk, rk, name, timeout_ms, &md, e);

    if (rc != 0)
        return rc;
    rd_kafka_resp_err_t code = md->topics[0].err;
    *out = (struct source_topic){.n_partitions = md->topics[0].partition_cnt};
    rdk->rd_kafka_metadata_destroy(md);
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR && out->n_partitions == 0)
        code = RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR && rdk->rd_kafka_TopicDescription_topic_id != NULL)
        code = request_id(rdk, rk, name, (int)(until - clock_mono_ms(clock_system())), out);
    out->hidden = code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
    return topic_error(rdk, name, code, e);
}

static int creation_error(const struct admin_request *r, const char *name, struct err *e)
{
    rd_kafka_resp_err_t code = r->code;

    // librdkafka leaves the replication factor to the cluster only with CreateTopics v4.
    if (code == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE)
        return err_set(e, LEAT_EBUSY,
                       "cannot create topic %s, because the cluster is older than Kafka 2.4 or "
                       "lacks CreateTopics v4: create the topic with the cluster's own tools",
                       name);
    if (!r->answered)
        return topic_error(r->rdk, name, code, e);
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR || code == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS)
        return 0;
    if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
        code == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED)
        return err_set(e, LEAT_EBUSY, "needs Create on topic %s", name);
    return err_set(e, LEAT_EBUSY, "the cluster refused to create topic %s: %s", name,
                   r->why != NULL ? r->why : r->rdk->rd_kafka_err2str(code));
}

int external_create(const struct rdk *rdk, rd_kafka_t *rk, const struct external_topic_spec *spec,
                    int timeout_ms, struct err *e)
{
    char text[256];
    rd_kafka_NewTopic_t *topic = rdk->rd_kafka_NewTopic_new(
        spec->name, spec->n_partitions > 0 ? spec->n_partitions : -1, -1, text, sizeof text);

    if (topic == NULL)
        return err_set(e, LEAT_EINVAL, "topic %s: %s", spec->name, text);
    for (int i = 0; i < spec->n_settings; i++)
        rdk->rd_kafka_NewTopic_set_config(topic, spec->settings[i].name, spec->settings[i].value);
    struct admin_request r = request_new(rdk, rk, timeout_ms);
    rdk->rd_kafka_CreateTopics(rk, &topic, 1, r.options, r.queue);
    admin_request_await_topic(&r);
    int rc = creation_error(&r, spec->name, e);
    admin_request_end(&r);
    rdk->rd_kafka_NewTopic_destroy(topic);
    return rc;
}

int external_delete_records(const struct rdk *rdk, rd_kafka_t *rk, const char *name,
                            int32_t partition, int64_t offset, struct err *e)
{
    enum { TIMEOUT_MS = 4000, REPLICAS_MS = 500 };
    rd_kafka_topic_partition_list_t *list = rdk->rd_kafka_topic_partition_list_new(1);
    struct admin_request r = request_new(rdk, rk, TIMEOUT_MS);
    char text[128];

    rdk->rd_kafka_topic_partition_list_add(list, name, partition)->offset = offset;
    rd_kafka_DeleteRecords_t *deletion = rdk->rd_kafka_DeleteRecords_new(list);
    rdk->rd_kafka_AdminOptions_set_operation_timeout(r.options, REPLICAS_MS, text, sizeof text);
    rdk->rd_kafka_DeleteRecords(rk, &deletion, 1, r.options, r.queue);
    if (admin_request_await(&r)) {
        const rd_kafka_topic_partition_list_t *results = rdk->rd_kafka_DeleteRecords_result_offsets(
            rdk->rd_kafka_event_DeleteRecords_result(r.response));

        r.code = results->cnt == 1 ? results->elems[0].err : RD_KAFKA_RESP_ERR__PARTIAL;
    }
    rd_kafka_resp_err_t code = r.code;
    admin_request_end(&r);
    rdk->rd_kafka_DeleteRecords_destroy(deletion);
    rdk->rd_kafka_topic_partition_list_destroy(list);
    // After a timeout of the operation, the leader has deleted the records and a follower not yet.
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR || code == RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT)
        return 0;
    if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
        return err_set(e, LEAT_EBUSY, "needs Delete on topic %s, which grows until then", name);
    return err_set(e, LEAT_EIO, "cannot delete old records of %s/%d: %s", name, partition,
                   rdk->rd_kafka_err2str(code));
}

static void read_cleanup(const struct rdk *rdk, const rd_kafka_ConfigEntry_t **entries, size_t n,
                         struct topic_cleanup *out)
{
    for (size_t i = 0; i < n; i++) {
        const char *name = rdk->rd_kafka_ConfigEntry_name(entries[i]);
        const char *value = rdk->rd_kafka_ConfigEntry_value(entries[i]);
        int64_t ms;

        if (value == NULL)
            continue;
        if (strcmp(name, "cleanup.policy") == 0) {
            out->compacts = strstr(value, "compact") != NULL;
            out->deletes = strstr(value, "delete") != NULL;
        } else if (strcmp(name, "message.timestamp.type") == 0) {
            out->log_append_time = strcmp(value, "LogAppendTime") == 0;
        } else if (strcmp(name, "retention.ms") == 0 &&
                   number_parse_int(bytes_str(value), &ms) == 0) {
            out->retention_ms = ms;
        } else if (strcmp(name, "retention.bytes") == 0 &&
                   number_parse_int(bytes_str(value), &out->retention_bytes) != 0) {
            out->retention_bytes = -1;
        } else if (strcmp(name, "max.message.bytes") == 0 &&
                   number_parse_int(bytes_str(value), &out->batch_bytes) != 0) {
            out->batch_bytes = 0;
        }
    }
}

int external_cleanup(const struct rdk *rdk, rd_kafka_t *rk, const char *name, int timeout_ms,
                     struct topic_cleanup *out, struct err *e)
{
    struct admin_request r = request_new(rdk, rk, timeout_ms);
    const rd_kafka_ConfigEntry_t **entries;
    size_t n = admin_request_settings(&r, name, &entries);
    rd_kafka_resp_err_t code = r.code;

    read_cleanup(rdk, entries, n, out);
    admin_request_end(&r);
    if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
        code == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE)
        return err_set(e, LEAT_EBUSY, "needs DescribeConfigs on topic %s", name);
    return topic_error(rdk, name, code, e);
}
