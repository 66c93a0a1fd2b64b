// SPDX-License-Identifier: Apache-2.0
//
// The embedded broker: partitions on disk, served to Kafka clients, shared with the engine of the
// same process.
//
// Life: broker_open reads the data directory; broker_start listens and runs the network loop on a
// thread of its own; broker_stop answers what is held, closes connections and joins the thread;
// broker_free syncs and closes the partitions. Between open and free the functions below may be
// called from any thread.
#ifndef LEAT_BROKER_BROKER_H
#define LEAT_BROKER_BROKER_H

#include "runtime/base/clock.h"
#include "runtime/base/clock_jump.h"
#include "runtime/base/listener_config.h"
#include "runtime/base/uuid.h"
#include "runtime/broker/metadata/topic_config.h"
#include "runtime/io/fs.h"
#include "runtime/log/flusher.h"
#include "runtime/log/partition.h"

struct broker;
struct slot; // an open partition that somebody holds

// A setting of a topic or of the broker by its Kafka name: "retention.ms", "604800000".
struct broker_setting {
    const char *name, *value;
};

struct positions;

// Adds how far the jobs of the data folder have read (compaction_reader_positions.h). Called by
// broker_open, and on the keeper's thread.
typedef int list_jobs_cb(const char *data_dir, struct positions *out, struct err *e);

struct api_table;
struct audit;
struct lease;

struct broker_config {
    const struct api_table *apis; // the request handlers, &api_table; it has no default
    struct fs *fs;
    struct clock *clock;
    struct audit *audit; // the audit trail (auth/audit.h), or NULL
    const char *data_dir;
    int32_t node_id;
    list_jobs_cb *list_jobs; // NULL: there are no jobs
    // Returns whether a job runs on this state log, and must not block. NULL outside a cluster.
    bool (*uses_state_log)(void *arg, const char *topic);
    void *uses_state_log_arg;
    struct listener_list listeners;
    struct auth_config auth;
    bool auto_create;          // an unknown topic is made when a client asks for its metadata
    bool durable;              // acks wait for the disk
    bool replicated;           // the broker is a node of a cluster (broker_role.h)
    const struct lease *lease; // the node's lease (lease_check.h), or NULL
    int32_t default_partitions;
    int32_t initial_rebalance_delay_ms;
    bool holds_level; // as a cluster's leader, it does not raise the feature level by itself
    int32_t session_ms_min, session_ms_max;
    int32_t consumer_session_ms, consumer_heartbeat_ms;
    int64_t offsets_retention_ms; // how long an empty group's offsets are kept; -1: for ever
    int32_t offsets_partitions;   // partitions that __consumer_offsets is created with
    int32_t transaction_max_timeout_ms;
    int32_t transactional_id_expiration_ms;
    int32_t producer_id_expiration_ms;
    struct clock_doubt clock_doubt; // what is in doubt about the wall clock at the start
    int64_t cleaner_backoff_ms;     // the pause of the cleaner when it finds nothing to compact
    int64_t retention_check_interval_ms;
    int64_t retention_min_free_bytes; // below this, retention waits for no job; -1: automatic
    int32_t groups_max, connections_max, connections_per_address_max;
    int64_t connection_idle_ms;
    int64_t scrub_bytes_per_second, scrub_interval_ms;
    struct topic_config topic; // defaults of topics
    // Settings by name, which override the fields above. Only broker_open reads them.
    const struct broker_setting *settings;
    int n_settings;
};

void broker_config_default(struct broker_config *c);

int broker_open(struct broker **out, const struct broker_config *c, struct err *e) LEAT_CHECKED;
int broker_start(struct broker *b, struct err *e) LEAT_CHECKED;
// Ends retention, compaction and redaction ahead of broker_stop, on the thread that will call that.
void broker_stop_maintenance(struct broker *b);
void broker_stop(struct broker *b); // nothing when it does not run
void broker_free(struct broker *b); // NULL is fine

// The port of the first listener, once started.
int broker_port(const struct broker *b);
// Returns the listeners, which have their real ports once the broker has started.
const struct listener_list *broker_listeners(const struct broker *b);
const char *broker_cluster_id(const struct broker *b);
// Watch the flusher to hear of new records below the high watermark.
struct flusher *broker_flusher(struct broker *b);

struct broker_topic {
    char name[250];
    struct uuid id;
    int32_t n_partitions;
    bool internal;
    struct topic_config config; // the settings in force
};

// LEAT_ENOTFOUND when there is no such topic.
int broker_topic_info(struct broker *b, struct bytes name, struct broker_topic *out,
                      struct err *e) LEAT_CHECKED;
// n_partitions -1: the default. LEAT_EEXISTS, LEAT_EINVAL (name), LEAT_ELIMIT.
// LEAT_EINVAL for a setting that is unknown or out of range, too.
int broker_topic_create(struct broker *b, struct bytes name, int32_t n_partitions,
                        const struct broker_setting *settings, int n_settings,
                        struct err *e) LEAT_CHECKED;
// Creates a topic with the partitions and settings that it had when it was deleted, and logs that.
// A topic that is not remembered gets the defaults. It fails as broker_topic_create does.
int broker_topic_recreate(struct broker *b, const char *name, struct err *e) LEAT_CHECKED;
// Changes the given settings and keeps the others. Only before broker_start. LEAT_ENOTFOUND,
// LEAT_EINVAL.
int broker_topic_configure(struct broker *b, struct bytes name,
                           const struct broker_setting *settings, int n_settings,
                           struct err *e) LEAT_CHECKED;

// Opens the partition if nobody has (which may block for its recovery) and holds it.
int broker_partition(struct broker *b, struct bytes topic, int32_t partition, struct slot **out,
                     struct err *e) LEAT_CHECKED;
// Whether the partition was ever opened. Asks the disk.
bool broker_partition_has_files(struct broker *b, struct uuid topic, int32_t partition);
struct partition *broker_slot_partition(struct slot *s);
struct uuid broker_slot_topic(const struct slot *s);
// Whether the slot's topic was deleted; then the holder should release it.
bool broker_slot_deleted(const struct slot *s);
void broker_slot_release(struct slot *s);
// Counts the topics that were deleted: when it has changed, there may be slots to let go.
int64_t broker_deletions(const struct broker *b);

struct broker_stats {
    int64_t connections, requests, throttled, produced_bytes, groups, topics, open_partitions;
};
void broker_stats(struct broker *b, struct broker_stats *out);

// The disk under the topics.
struct broker_storage {
    bool full;       // appends are refused until there is space
    int64_t refused; // appends refused since the start
    int stopped;     // partitions that take no appends, after an I/O error or damage
    struct err why;  // why the disk is full, or else why the first of those partitions stopped
    int unopened;    // partitions whose last opening failed
    struct err unopened_why;
    struct clock_doubt clock; // a jump ahead in spite of which data is kept; all 0 if none is
    const char *suspect;      // a static warning if meta.db does not match its checksum, or NULL
};
void broker_storage(struct broker *b, struct broker_storage *out);

#endif
