// SPDX-License-Identifier: Apache-2.0
//
// Preflight check of a job against an external cluster: its topics, their settings and its
// permissions. Safe while the job runs, since it uses neither the job's transactional id nor its
// offsets.
//
// It warns of output topics with one replica, min.insync.replicas=1 or unclean leader election.
// Without DescribeConfigs it cannot see the last two, and leat assumes a retention of one week.
// With at-least-once delivery, Write is not tested. Counts of records are derived from offsets.
#ifndef LEAT_CONNECT_KAFKA_CLUSTER_CHECK_H
#define LEAT_CONNECT_KAFKA_CLUSTER_CHECK_H

#include "runtime/connect/kafka/external_cluster.h"

enum topic_use { USE_INPUT, USE_OUTPUT, USE_PROGRESS, USE_STATE, USE_PROCESSES };
enum topic_presence { TOPIC_PRESENT, TOPIC_ABSENT, TOPIC_HIDDEN }; // HIDDEN: no Describe permission
enum acl_result { ACL_GRANTED, ACL_MISSING, ACL_UNTRIED };

struct checked_topic {
    const char *name;
    enum topic_use use;
    enum topic_presence presence;
    bool auto_create; // true if leat creates the topic when absent
    int32_t n_partitions;
    int n_replicas;
    int64_t records;            // end minus start offset, over all partitions; -1: a leader is down
    const int64_t *start, *end; // the offsets of each partition
    bool has_settings;          // the cluster has reported the settings below
    bool compacted;
    int64_t retention_ms, retention_bytes; // -1: no limit
};

struct checked_acl {
    const char *operation, *resource, *name; // such as "Read", "topic", "orders"
    enum acl_result result;
    const char *why; // why the permission was not probed, or ""
};

struct cluster_check {
    struct arena *arena; // owns all lists and strings
    struct checked_topic *topics;
    size_t n_topics;
    struct checked_acl *acls;
    size_t n_acls;
    const char **warnings;
    size_t n_warnings;
    const char *library;   // the version of librdkafka
    int replicated_shards; // the number of shards if the job is to be replicated, or else 0
    bool ready;            // no topic, leader or permission is missing
};

void cluster_check_init(struct cluster_check *x, struct arena *a, size_t n_topics_max);
void cluster_check_add(struct cluster_check *x, const char *topic, enum topic_use use);
// Returns NULL if the topic has not been added with this use.
const struct checked_topic *cluster_check_find(const struct cluster_check *x, const char *topic,
                                               enum topic_use use);
// Runs the check, blocking until the cluster responds. Returns LEAT_ECONNECT if it does not.
int cluster_check_run(struct cluster_check *x, const struct external_config *config,
                      const char *job, int version, struct err *e) LEAT_CHECKED;

#endif
