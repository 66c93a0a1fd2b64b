// SPDX-License-Identifier: Apache-2.0
//
// One table, in the order of the names, as tools show them.
#include "runtime/broker/metadata/topic_config.h"

#include <stdio.h>

#include "runtime/base/limits.h"
#include "runtime/base/suggest.h"

#define FIELD(name) CONFIG_FIELD(struct topic_config, name)
#define NO_LIMIT "9223372036854775807"
#define JAVA_PACKAGE "io.confluent.kafka.serializers.subject."

// The words are in the order of the enums that their fields hold.
static const char *const policies[] = {"compact", "delete", NULL};
static const char *const compressions[] = {"uncompressed", "gzip",     "snappy", "lz4",
                                           "zstd",         "producer", NULL};
static const char *const timestamp_types[] = {"CreateTime", "LogAppendTime", NULL};
static const char *const strategies[] = {"TopicNameStrategy",
                                         "RecordNameStrategy",
                                         "TopicRecordNameStrategy",
                                         JAVA_PACKAGE "TopicNameStrategy",
                                         JAVA_PACKAGE "RecordNameStrategy",
                                         JAVA_PACKAGE "TopicRecordNameStrategy",
                                         NULL};

const struct config_entry topic_config_entries[] = {
    {"cleanup.policy", CONFIG_LIST, "delete", FIELD(cleanup_policy), .words = policies,
     .broker_name = "log.cleanup.policy",
     .about = "How old records are removed: delete by age and size, compact to the last per key, "
              "or both."},
    {"compression.gzip.level", CONFIG_INT, "-1", -1, 9, FIELD(compression_levels[CODEC_GZIP]),
     .broker_name = "compression.gzip.level",
     .about = "The level at which the server compresses with gzip."},
    {"compression.lz4.level", CONFIG_INT, "9", 1, 17, FIELD(compression_levels[CODEC_LZ4]),
     .broker_name = "compression.lz4.level",
     .about = "The level at which the server compresses with lz4."},
    {"compression.type", CONFIG_STRING, "producer", FIELD(compression), .words = compressions,
     .broker_name = "compression.type",
     .about =
         "The codec in which clients' batches are stored; producer keeps the producer's codec."},
    {"compression.zstd.level", CONFIG_INT, "3", -131072, 22, FIELD(compression_levels[CODEC_ZSTD]),
     .broker_name = "compression.zstd.level",
     .about = "The level at which the server compresses with zstd."},
    {"confluent.key.schema.validation", CONFIG_BOOLEAN, "false", FIELD(schemas.key),
     .unlisted = true,
     .about =
         "Whether produced keys must reference a schema that is registered for their subject."},
    {"confluent.key.subject.name.strategy", CONFIG_STRING, "TopicNameStrategy",
     FIELD(schemas.key_strategy), .words = strategies, .unlisted = true,
     .about = "How the subject of a key is named: after the topic, the record, or both."},
    {"confluent.value.schema.validation", CONFIG_BOOLEAN, "false", FIELD(schemas.value),
     .unlisted = true,
     .about =
         "Whether produced values must reference a schema that is registered for their subject."},
    {"confluent.value.subject.name.strategy", CONFIG_STRING, "TopicNameStrategy",
     FIELD(schemas.value_strategy), .words = strategies, .unlisted = true,
     .about = "How the subject of a value is named: after the topic, the record, or both."},
    {"delete.retention.ms", CONFIG_LONG, "86400000", 0, INT64_MAX, FIELD(delete_retention_ms),
     .broker_name = "log.cleaner.delete.retention.ms",
     .about = "How long compaction retains a tombstone."},
    {"file.delete.delay.ms", CONFIG_LONG, "60000", 0, INT64_MAX,
     .broker_name = "log.segment.delete.delay.ms",
     .about = "No effect: a deleted segment stays readable for its current readers."},
    {"flush.messages", CONFIG_LONG, NO_LIMIT, 1, INT64_MAX,
     .broker_name = "log.flush.interval.messages",
     .about = "No effect: the server syncs whatever is written, without waiting for more."},
    {"flush.ms", CONFIG_LONG, NO_LIMIT, 0, INT64_MAX, .broker_name = "log.flush.interval.ms",
     .about = "No effect: the server syncs whatever is written, without a timer."},
    {"follower.replication.throttled.replicas", CONFIG_LIST, "",
     .about = "No effect: replication is not throttled."},
    {"index.interval.bytes", CONFIG_INT, "4096", 0, INT32_MAX,
     .broker_name = "log.index.interval.bytes",
     .about = "No effect: the server chooses the spacing of index entries."},
    {"leader.replication.throttled.replicas", CONFIG_LIST, "",
     .about = "No effect: replication is not throttled."},
    {TOPIC_OWNER_SETTING, CONFIG_STRING, "", .unlisted = true,
     .about = "The job whose events the topic holds. Only that job writes, and all is kept. "
              "Changing it needs Alter on the cluster."},
    {"leat.schema.decode", CONFIG_BOOLEAN, "false", FIELD(schemas.decode), .unlisted = true,
     .about = "Whether produced values must reference a registered schema and also conform to it."},
    {"local.retention.bytes", CONFIG_LONG, "-2", -2, INT64_MAX,
     .broker_name = "log.local.retention.bytes", .about = "No effect: there is no remote storage."},
    {"local.retention.ms", CONFIG_LONG, "-2", -2, INT64_MAX,
     .broker_name = "log.local.retention.ms", .about = "No effect: there is no remote storage."},
    {"max.compaction.lag.ms", CONFIG_LONG, NO_LIMIT, 1, INT64_MAX, FIELD(max_compaction_lag_ms),
     .broker_name = "log.cleaner.max.compaction.lag.ms",
     .about = "The record age that triggers compaction, regardless of the dirty ratio."},
    {"max.message.bytes", CONFIG_INT, NULL, 0, INT32_MAX, FIELD(max_message_bytes),
     .broker_name = "message.max.bytes",
     .about = "The maximum size of a batch. A value above 64 MiB acts as 64 MiB."},
    {"message.timestamp.after.max.ms", CONFIG_LONG, "3600000", 0, INT64_MAX,
     FIELD(timestamp_after_max_ms), .broker_name = "log.message.timestamp.after.max.ms",
     .about = "How far in the future a produced record's timestamp may be, with CreateTime."},
    {"message.timestamp.before.max.ms", CONFIG_LONG, NO_LIMIT, 0, INT64_MAX,
     FIELD(timestamp_before_max_ms), .broker_name = "log.message.timestamp.before.max.ms",
     .about = "How far in the past a produced record's timestamp may be, with CreateTime."},
    {"message.timestamp.type", CONFIG_STRING, "CreateTime", FIELD(timestamp_type),
     .words = timestamp_types, .broker_name = "log.message.timestamp.type",
     .about =
         "Who sets a record's timestamp: the producer (CreateTime) or the server (LogAppendTime)."},
    {"min.cleanable.dirty.ratio", CONFIG_DOUBLE, "0.5", 0, 1, FIELD(min_cleanable_dirty_ratio),
     .broker_name = "log.cleaner.min.cleanable.ratio",
     .about = "The fraction of a partition that must be uncompacted to trigger compaction."},
    {"min.compaction.lag.ms", CONFIG_LONG, "0", 0, INT64_MAX, FIELD(min_compaction_lag_ms),
     .broker_name = "log.cleaner.min.compaction.lag.ms",
     .about = "The minimum age of a record before it can be compacted."},
    {"min.insync.replicas", CONFIG_INT, "1", 1, INT32_MAX, FIELD(min_insync_replicas),
     .broker_name = "min.insync.replicas",
     .about = "In a cluster, the in-sync nodes that acks=all needs, if more than a majority."},
    {"preallocate", CONFIG_BOOLEAN, "false", .broker_name = "log.preallocate",
     .about = "No effect: the server decides how the file of a segment grows."},
    {"remote.log.copy.disable", CONFIG_BOOLEAN, "false",
     .about = "No effect: there is no remote storage."},
    {"remote.log.delete.on.disable", CONFIG_BOOLEAN, "false",
     .about = "No effect: there is no remote storage."},
    {"remote.storage.enable", CONFIG_BOOLEAN, "false", .fixed = true,
     .about = "Always false: there is no remote storage."},
    {"retention.bytes", CONFIG_LONG, "-1", INT64_MIN, INT64_MAX, FIELD(retention_bytes),
     .broker_name = "log.retention.bytes",
     .about = "The size beyond which a partition deletes its oldest segments; negative: none."},
    {"retention.ms", CONFIG_LONG, "604800000", -1, INT64_MAX, FIELD(retention_ms),
     .broker_name = "log.retention.ms",
     .about = "The minimum time for which a record is kept; -1: forever."},
    {"segment.bytes", CONFIG_INT, NULL, 14, INT32_MAX, FIELD(segment_bytes),
     .broker_name = "log.segment.bytes", .about = "The size at which a segment is closed."},
    {"segment.index.bytes", CONFIG_INT, "10485760", 4, INT32_MAX,
     .broker_name = "log.index.size.max.bytes",
     .about = "No effect: an index grows with its segment."},
    {"segment.jitter.ms", CONFIG_LONG, "0", 0, INT64_MAX, .broker_name = "log.roll.jitter.ms",
     .about = "No effect: segments are not closed early at random."},
    {"segment.ms", CONFIG_LONG, "604800000", 1, INT64_MAX, FIELD(segment_ms),
     .broker_name = "log.roll.ms", .about = "The age at which a segment is closed."},
    {"unclean.leader.election.enable", CONFIG_BOOLEAN, "false", FIELD(unclean_election),
     .broker_name = "unclean.leader.election.enable",
     .about = "No effect on a single node. A cluster refuses true."},
};
const size_t topic_config_n_entries = ARRAY_LEN(topic_config_entries);

void topic_config_default(struct topic_config *c)
{
    *c = (struct topic_config){.segment_bytes = SEGMENT_BYTES_DEFAULT,
                               .max_message_bytes = BATCH_BYTES_MAX};
    config_set_defaults(topic_config_entries, topic_config_n_entries, c);
}

// Settings that scripts for Kafka 3 may still give.
static const struct {
    const char *name, *advice;
} removed[] = {
    {"message.downconversion.enable", "leave it out"},
    {"message.format.version", "leave it out"},
    {"message.timestamp.difference.max.ms",
     "set message.timestamp.before.max.ms and message.timestamp.after.max.ms"},
};

static int refuse_name(struct bytes name, struct err *e)
{
    char text[ERR_TEXT_MAX];
    struct suggestion near = {.name = text};

    (void)snprintf(text, sizeof text, "%.*s", BYTES_FMT(name));
    for (size_t i = 0; i < topic_config_n_entries; i++) {
        const struct config_entry *entry = &topic_config_entries[i];

        if (entry->broker_name != NULL && bytes_eq_str(name, entry->broker_name))
            return err_set(e, LEAT_EINVAL, "%s is a broker setting; the topic setting is %s", text,
                           entry->name);
        suggest(&near, entry->name);
    }
    return err_set(e, LEAT_EINVAL, "unknown topic setting %s%s", text, suggest_text(&near));
}

int topic_config_find(struct bytes name, struct config_entry *out, struct err *e)
{
    for (size_t i = 0; i < topic_config_n_entries; i++) {
        *out = topic_config_entries[i];
        if (bytes_eq_str(name, out->name))
            return 0;
    }
    for (size_t i = 0; i < ARRAY_LEN(removed); i++)
        if (bytes_eq_str(name, removed[i].name))
            return err_set(e, LEAT_EINVAL, "the topic setting %s was removed in Kafka 4; %s",
                           removed[i].name, removed[i].advice);
    return refuse_name(name, e);
}

int topic_config_set(struct topic_config *c, struct bytes name, struct bytes value, struct err *e)
{
    struct config_entry entry;
    int rc = topic_config_find(name, &entry, e);

    if (rc == 0 && c != NULL && bytes_eq_str(name, TOPIC_OWNER_SETTING))
        c->owner = topic_owner_id(config_list_get(&(struct topic_setting){name, value}, 1, name));
    if (rc == 0 && c != NULL && entry.size > 0 &&
        entry.at == offsetof(struct topic_config, retention_ms))
        c->has_chosen_age = true;
    return rc < 0 ? rc : config_set(&entry, c, value, e);
}

// Returns a setting's value after the changes: the last change, else the earlier value, else null.
static struct bytes value_after(const struct topic_change *c, const char *name, bool *changed)
{
    for (int i = c->n_changes; i-- > 0;) {
        if (bytes_eq_str(c->changes[i].name, name)) {
            *changed = true;
            return c->changes[i].value;
        }
    }
    return config_list_get(c->kept, c->n_kept, bytes_str(name));
}

int topic_config_check_change(const struct topic_change *c, struct err *e)
{
    static const char *const lags[] = {"min.compaction.lag.ms", "max.compaction.lag.ms"};
    struct topic_config after = {.max_compaction_lag_ms = INT64_MAX};
    bool changed = false;

    for (size_t i = 0; i < ARRAY_LEN(lags); i++) {
        struct bytes value = value_after(c, lags[i], &changed);
        int rc = bytes_is_null(value) ? 0 : topic_config_set(&after, bytes_str(lags[i]), value, e);

        if (rc < 0)
            return rc;
    }
    if (!changed || after.min_compaction_lag_ms <= after.max_compaction_lag_ms)
        return 0;
    return err_set(e, LEAT_EINVAL, "%s (%lld) must not be above %s (%lld)", lags[0],
                   (long long)after.min_compaction_lag_ms, lags[1],
                   (long long)after.max_compaction_lag_ms);
}
