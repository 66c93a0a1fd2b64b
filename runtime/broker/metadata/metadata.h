// SPDX-License-Identifier: Apache-2.0
//
// What the server knows about its topics: meta.db, and an image of it in memory. Both change by
// commands, and a command is always applied from its encoded bytes, as it would come from another
// node. It is first committed to meta.db, and only then published in the image. The applied index
// counts the commands, in the same transaction.
//
//   meta(key, value)                                      format, cluster_id, next_producer_id,
//                                                         applied, leader_epoch; cluster_rows.h;
//                                                         rows_checksum.h
//   topics(id, name, n_partitions, internal, deleted)     deleted: its files remain to be removed
//   configs(topic_id, name, value)                        what was set, not the defaults
//   partitions(topic_id, partition, leader_epoch, start)  only where epoch or start is not 0
//   settings(kind, resource, name, value)                 see config_resources.h
//   access(key, value)                                    see access_table.h
//
// Threads: any, under the metadata's own lock. A struct topic lives until its deletion is applied,
// which happens on the broker's loop only. There a topic may be used until the next deletion; other
// threads copy what they need while they hold the slots' lock. A running broker changes its
// metadata through metadata_command_queue.h.
#ifndef LEAT_BROKER_METADATA_METADATA_H
#define LEAT_BROKER_METADATA_METADATA_H

#include <pthread.h>

#include "runtime/base/arena.h"
#include "runtime/base/formats.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/limits.h"
#include "runtime/base/list.h"
#include "runtime/base/ordered_set.h"
#include "runtime/base/uuid.h"
#include "runtime/broker/metadata/config_resources.h"
#include "runtime/broker/metadata/topic_config.h"
#include "runtime/db/db.h"

#define METADATA_FORMAT VERSION_OF(METADATA_DATABASE)
// Limit PARTITIONS_MAX (Broker, count): Partitions of all topics together. More get 44
// POLICY_VIOLATION. A partition gets its files only when it is first written or fetched.
#define PARTITIONS_MAX 1000000
#define PRODUCER_ID_BLOCK 1000
// At least the last 1,000 deleted topics are remembered in the table `meta`, under this prefix and
// their name. The value is "COMMAND PARTITIONS", followed by a line NAME=VALUE per setting.
#define METADATA_DELETED "deleted:"

// What a server says while metadata.is_suspect is set.
#define METADATA_SUSPECT                                                                           \
    "meta.db is damaged or was edited, so no records are deleted or compacted. Check the topics, " \
    "settings, users and ACLs. Then stop the server, and restore meta.db or run `leat verify "     \
    "--accept-metadata`"

struct access_entry;
struct authorizer;
struct cluster_state;
struct datadir;
struct slot; // slots.h

struct topic_partition {
    int32_t leader_epoch;
    int64_t start;     // first offset that may be read, as last written down
    struct slot *slot; // NULL until the partition is opened; under the slots' lock
    bool in_transit;   // the partition is being opened or closed; under the slots' lock
    int failure;       // the code of a failed opening, until slot_try_get has returned it
    bool said;         // a failure to open the partition has been logged
    bool unopened;     // the last opening failed, and not for want of space; under the slots' lock
    int64_t closed_bytes; // the size when it was last closed; under the slots' lock
    int64_t durable_end;  // an offset below which all records were on disk; under the slots' lock
    int64_t retain_at;  // when retention must next open the closed partition; under the slots' lock
    int64_t compact_at; // when compaction must next open it; under the slots' lock
};

struct topic {
    struct link grave; // in metadata.graves while the topic is deleted and its files remain
    bool in_use;     // the deletion has not yet let go of the partitions; under the metadata's lock
    bool grave_said; // a failure to remove the files has been logged
    struct ordered_node in_order; // node in metadata.in_order
    char name[TOPIC_NAME_MAX + 1];
    struct uuid id;
    // the name is one of the server's own, or the topic is claimed (reserved_topics.h)
    _Atomic bool internal;
    int32_t n_partitions;
    struct topic_partition *partitions;
    int64_t closed_removed;         // records that partitions removed before they were closed
    struct topic_setting *settings; // the settings that were given explicitly
    int n_settings;
    struct topic_config config; // the values in force, with defaults filled in
};

// The numbers are part of the encoding: a new kind goes last.
enum metadata_kind {
    METADATA_TOPIC_CREATE,    // topic: name, id, n_partitions, internal, settings
    METADATA_TOPIC_DELETE,    // id: leaves a tombstone
    METADATA_TOPIC_GONE,      // id: the tombstone's files are gone
    METADATA_TOPIC_CONFIG,    // id, settings, keep
    METADATA_PARTITIONS_ADD,  // id, n_partitions: the new count
    METADATA_PARTITION_START, // id, partition, offset
    METADATA_PRODUCER_IDS,    // the next PRODUCER_ID_BLOCK ids are taken, and all below offset
    METADATA_SETTINGS,        // resource, name, settings, keep
    METADATA_LEADER_EPOCH,    // epoch: all partitions have at least this one from now on
    METADATA_ACCESS,          // entries: changes of ACLs, credentials and tokens
    METADATA_SETTINGS_BATCH,  // settings of several resources, named by resources_batch_name
    // Only a cluster uses the remaining kinds. There, PRODUCER_IDS has the node in `partition`, and
    // ACCESS the access_version that it was planned for.
    METADATA_CLUSTER, // name: an encoded struct cluster_command
    // The end of a snapshot. name: an encoded struct cluster_state; settings: the cluster id;
    // offset: the next producer id; epoch; partition: the access_version.
    METADATA_RESTORED,
    METADATA_BARRIER, // changes nothing, so the submitter has then applied all earlier commands
    METADATA_AUDIT,   // settings: audit records for the leader's topic, as time and JSON
};

enum metadata_origin {
    ORIGIN_LOCAL,
    ORIGIN_LOG,      // an entry of the replicated log
    ORIGIN_SNAPSHOT, // the difference to a snapshot, to which no limits apply
};

struct metadata_command {
    enum metadata_kind kind;
    struct bytes name;
    struct uuid id;
    int32_t n_partitions;
    bool internal;
    const struct topic_setting *settings; // copied; a null value removes its setting
    int n_settings;
    bool keep; // the settings that are not named stay
    enum config_resource resource;
    int32_t partition;
    int64_t offset;
    int32_t epoch;
    const struct access_entry *entries; // copied; they take the place of `settings`
    int n_entries;
};

// A command between its commit and its publication.
struct metadata_commit {
    struct arena arena;
    struct metadata_command command; // borrows from the encoded bytes
    struct topic *topic;             // the topic that the command names, or brings along
    enum metadata_origin origin;
    int64_t log_index;             // the entry that the command completes, or 0
    struct cluster_state *cluster; // the state after the command, if that is about the cluster
    bool rejected;                 // the command is invalid here, and so on every node
};

struct metadata {
    pthread_mutex_t db_lock; // one commit at a time; taken before `lock`
    pthread_mutex_t lock;    // guards the image, and is never held over a commit
    _Atomic int64_t applied; // how many commands have been committed since meta.db was made
    int32_t leader_epoch;
    _Atomic int64_t log_index;     // the last applied entry of a cluster's log; 0 on a single node
    struct cluster_state *cluster; // NULL on a single node; it changes on the loop, under `lock`
    _Atomic int32_t cluster_level;  // the committed feature level of `cluster`, or 0
    _Atomic int32_t access_version; // see cluster_rows.h
    struct db *db;
    char *path;
    // A single server's rows did not match their checksum when it opened them. It then deletes
    // nothing on the strength of them.
    bool is_suspect;
    struct topic_config defaults;
    char cluster_id[UUID_BASE64_SIZE];
    int64_t next_producer_id; // first id of the next block
    struct hashmap by_name, by_id;
    struct hashmap by_metric_name;   // the topics by their names with '_' for each '.'
    struct ordered_set in_order;     // the topics, by name
    int64_t n_partitions;            // the total of all topics
    _Atomic int64_t n_topic_changes; // counts the topics that were made, grown or deleted
    const char *_Atomic claimed[2];  // names that only the server may give a topic, or NULL
    struct resources resources;
    struct authorizer *authorizer; // the users, ACLs and tokens; it has a lock of its own
    int64_t n_deleted;  // the deletions written since the start; under db_lock
    struct link graves; // deleted topics with files
};

int metadata_open(struct metadata *m, const char *path, const struct topic_config *defaults,
                  struct err *e) LEAT_CHECKED;
// Opens the meta.db of a data directory. LEAT_ECORRUPT if it is lost, but the directory has topics.
// After a failure there is nothing to close.
int metadata_open_in(struct metadata *m, const struct datadir *dir,
                     const struct topic_config *defaults, struct err *e) LEAT_CHECKED;
// Gives the meta.db of a stopped single server the checksum of its present rows. Returns 1 if they
// did not match, and 0 if there was nothing to do.
int metadata_accept_in(const char *data_dir, struct err *e) LEAT_CHECKED;
// Also to be called after a failed metadata_open.
void metadata_close(struct metadata *m);

// Checks an encoded command and makes it durable, which waits for the disk. LEAT_EPROTO,
// LEAT_EINVAL, LEAT_EEXISTS, LEAT_ENOTFOUND, LEAT_ELIMIT, or what the database says. A new topic is
// in the image on return; all else follows with metadata_publish, which every success needs.
int metadata_commit(struct metadata *m, struct bytes encoded, struct metadata_commit *out,
                    struct err *e) LEAT_CHECKED;
// Like metadata_commit, for a commit that is zero except for `origin` and `log_index`.
int metadata_commit_from(struct metadata *m, struct bytes encoded, struct metadata_commit *commit,
                         struct err *e) LEAT_CHECKED;
void metadata_publish(struct metadata *m, struct metadata_commit *commit);
// Commits and publishes. Beside a running loop this is only for commands that change nothing which
// the loop reads without a lock: TOPIC_CREATE and TOPIC_GONE.
int metadata_apply(struct metadata *m, const struct metadata_command *c,
                   struct err *e) LEAT_CHECKED;
bool metadata_is_claimed(const struct metadata *m, struct bytes name);
// Gives all topics other defaults.
void metadata_set_defaults(struct metadata *m, const struct topic_config *defaults);
struct topic *metadata_topic(struct metadata *m, struct bytes name);
struct topic *metadata_topic_by_id(struct metadata *m, struct uuid id);

// --- topic_index.c ---
// Add a topic to all indexes, or remove it from them. The caller holds the lock.
void metadata_index_add(struct metadata *m, struct topic *t);
void metadata_index_remove(struct metadata *m, struct topic *t);
// In name order. The array is the caller's, the topics are not.
struct topic **metadata_topics(struct metadata *m, size_t *n);
// Like metadata_topics, for at most `limit` topics whose names follow `after` (BYTES_NULL: any).
struct topic **metadata_topics_page(struct metadata *m, struct bytes after, size_t limit,
                                    size_t *n);
// Whether the topic of this name is the server's own, as in Kafka: clients may read it, and nothing
// else.
bool metadata_is_internal(struct bytes name);
// LEAT_EINVAL unless the length and the characters are those of a topic's name.
int metadata_check_spelling(struct bytes name, struct err *e) LEAT_CHECKED;
// Checks the spelling, and that no other name is too similar ("a.b" and "a_b" share metric names).
int metadata_check_name(struct metadata *m, struct bytes name, struct err *e) LEAT_CHECKED;

// --- metadata_command_codec.c ---
void metadata_encode(const struct metadata_command *c, struct buf *out);
// LEAT_EPROTO unless the bytes are exactly one command. `out` borrows from them and from the arena.
int metadata_decode(struct bytes in, struct arena *a, struct metadata_command *out,
                    struct err *e) LEAT_CHECKED;
// Calls `each` with the encoded commands that bring empty metadata to the state of the image. It
// holds the lock meanwhile.
void metadata_as_commands(struct metadata *m, void (*each)(void *arg, struct bytes encoded),
                          void *arg);

#endif
