// SPDX-License-Identifier: Apache-2.0
//
// Internals of the election, shared by election.c (the candidates), owner_group.c (one thread for
// each job) and process_heartbeats.c (one thread). One lock guards all of it. Each thread holds a
// reference, because it may be detached while librdkafka blocks (base/thread.h).
#ifndef LEAT_CONNECT_KAFKA_ELECTION_INTERNAL_H
#define LEAT_CONNECT_KAFKA_ELECTION_INTERNAL_H

#include "runtime/base/arena.h"
#include "runtime/base/thread.h"
#include "runtime/connect/kafka/election.h"
#include "runtime/connect/kafka/election_policy.h"
#include "runtime/connect/kafka/metadata_thread.h"

struct candidate {
    struct owner_group *group;
    bool entered;
    enum state_log_readiness readiness;
    struct state_log_assignment assignment;
    bool writing; // whether the process may have written since the last candidate_release
    struct owner_term term;
    int64_t superseded_at; // the time of the first candidate_superseded in this term, or 0
    void (*changed)(void *arg);
    void *arg;
};

struct owner_group {
    struct election *election;
    int refs; // references: all entered candidates together, and the thread
    char *job;
    struct candidate *candidates; // one for each shard
    int n_shards, n_entered;
    bool member; // whether the group has given this process an assignment, which may be empty
    struct thread thread;
};

// What another process has announced about one job.
struct announced_job {
    const char *name;
    bool member;
    int *shards; // the shards that it runs
    size_t n_shards;
};

// The last heartbeat of another process.
struct announcement {
    struct arena arena; // the memory of `peer` and `jobs`
    const char *peer;
    struct announced_job *jobs;
    size_t n_jobs;
    int64_t known_level, used_level;
    bool holds_level;
    bool has_bad_disk; // whether its disk is sick, or on probation
    bool has_clock, has_wrong_clock;
    int64_t later_ms;   // by how much its clock was ahead of this process's on arrival
    int64_t earlier_ms; // by how much it has found this process's clock ahead of its own, or 0
    int64_t received_at;
};

struct election {
    struct external *external;
    char *peer;
    int64_t session_ms;
    struct thread heartbeats;

    pthread_mutex_t lock;
    int refs; // references: the creator, each group, and the heartbeat thread
    struct owner_group **groups;
    size_t n_groups, groups_cap;
    struct announcement **others; // the live processes, from the oldest heartbeat to the newest
    size_t n_others, others_cap;
    bool hears_others; // whether heartbeats are being read, so that `others` is complete
    int64_t heard_since, heard_at; // the first and the last heartbeat since the last gap
    bool must_announce;
    enum disk_health disk;
    struct process_clocks clocks; // the comparison with `others`
};

// --- election.c ---

void election_unref(struct election *election);
void owner_group_unref(struct owner_group *g);
void announcement_free(struct announcement *a);
// Returns a process's rank for a job. An unowned shard goes to the idle member of the lowest rank.
uint32_t election_rank(const char *job, const char *peer);

// The caller of the following functions holds the lock.

void candidate_set_claim(struct candidate *c, enum state_log_claim claim);
bool candidate_runs(const struct candidate *c);
// Sets the reason why the job has no election; NULL clears it.
void owner_group_set_problem(struct owner_group *g, const struct err *problem);
// Updates each candidate's owner after `others` has changed.
void election_update_owners(struct election *election);
struct membership_view owner_group_view(const struct owner_group *g);

// --- the threads ---

void *owner_group_run(void *group);
void *process_heartbeats_run(void *election);

#endif
