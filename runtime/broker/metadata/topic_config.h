// SPDX-License-Identifier: Apache-2.0
//
// The settings of a topic that Kafka clients can see and set: all that Kafka has, and those about
// schemas. config_definitions.h explains their kinds.
#ifndef LEAT_BROKER_METADATA_TOPIC_CONFIG_H
#define LEAT_BROKER_METADATA_TOPIC_CONFIG_H

#include "runtime/broker/metadata/config_definitions.h"
#include "runtime/record/batch.h"

enum cleanup_policy { CLEANUP_COMPACT = 1, CLEANUP_DELETE = 2 };
enum timestamp_type { TIMESTAMP_CREATE, TIMESTAMP_LOG_APPEND };
enum { COMPRESSION_OF_PRODUCER = CODEC_ZSTD + 1 };

// How the subject of a key or value is named: TOPIC-value, RECORD, or TOPIC-RECORD.
enum subject_strategy { SUBJECT_OF_TOPIC, SUBJECT_OF_RECORD, SUBJECT_OF_BOTH, SUBJECT_STRATEGIES };

// What a topic requires of clients' records (schema_validation_hook.h).
struct topic_schemas {
    bool key, value; // must name a schema that is registered for their subject
    bool decode;     // values, and keys if `key` is set, must also fit their schema
    // Each strategy has two names, so the enum subject_strategy is this modulo SUBJECT_STRATEGIES.
    int32_t key_strategy, value_strategy;
};

struct topic_config {
    int64_t retention_ms, retention_bytes; // negative: no limit
    int64_t segment_ms, segment_bytes;
    int64_t max_message_bytes;
    int32_t cleanup_policy; // bits of enum cleanup_policy
    int64_t delete_retention_ms;
    int64_t min_compaction_lag_ms, max_compaction_lag_ms;
    double min_cleanable_dirty_ratio;
    int32_t timestamp_type; // an enum timestamp_type
    int64_t timestamp_before_max_ms, timestamp_after_max_ms;
    int32_t compression; // an enum codec, or COMPRESSION_OF_PRODUCER
    int32_t compression_levels[CODEC_ZSTD + 1];
    struct topic_schemas schemas;
    int32_t min_insync_replicas;
    bool unclean_election; // only read to refuse it in a cluster
    uint64_t owner;        // the topic_owner_id of the only writer (topic_owner.h), or 0
    bool has_chosen_age;   // retention_ms was set for the topic or the broker, to whatever value
};

#define TOPIC_OWNER_SETTING "leat.owner"

// Hashes a job's name, so that every topic need not have room for one. No name gives 0.
static inline uint64_t topic_owner_id(struct bytes job)
{
    return job.n > 0 ? bytes_hash(job, 0) | 1 : 0;
}

extern const struct config_entry topic_config_entries[];
extern const size_t topic_config_n_entries;

void topic_config_default(struct topic_config *c);
// LEAT_EINVAL when there is no setting of this name.
int topic_config_find(struct bytes name, struct config_entry *out, struct err *e) LEAT_CHECKED;
// LEAT_EINVAL for an unknown name or a value that is not acceptable. `c` may be NULL.
int topic_config_set(struct topic_config *c, struct bytes name, struct bytes value,
                     struct err *e) LEAT_CHECKED;

struct topic_change {
    const struct topic_setting *kept;    // the topic's earlier settings that stay unless changed
    const struct topic_setting *changes; // the new settings; a null value removes one
    int n_kept, n_changes;
};

// Returns LEAT_EINVAL if the change would make two of the topic's own settings contradict each
// other. A contradiction that an earlier version has stored does not prevent other changes.
int topic_config_check_change(const struct topic_change *c, struct err *e) LEAT_CHECKED;

#endif
