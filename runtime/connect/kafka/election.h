// SPDX-License-Identifier: Apache-2.0
//
// Leader election for the shards of replicated jobs, by Kafka's consumer group protocol. Each job
// has a group whose members subscribe to its state topic, and the member that is assigned a
// partition owns that shard (owner_group.c). The processes also announce their peer addresses and
// their shards to each other (process_heartbeats.c). The election only decides who tries to write.
//
// A process has one `election`, and one `candidate` for each shard. Any thread may call these
// functions, and none waits for the cluster except as stated.
#ifndef LEAT_CONNECT_KAFKA_ELECTION_H
#define LEAT_CONNECT_KAFKA_ELECTION_H

#include "runtime/base/buf.h"
#include "runtime/base/formats.h"
#include "runtime/base/lease_step.h"
#include "runtime/connect/kafka/external_cluster.h"
#include "runtime/connect/kafka/process_clocks.h"
#include "runtime/replication/state_log.h"

struct candidate;
struct election;

// Creates the election of a process that others reach at `peer`. It is idle until a shard enters.
struct election *election_new(struct external *x, const char *peer);
// Starts the heartbeats although no shard has entered, so that the processes know each other.
int election_announce(struct election *election, struct err *e) LEAT_CHECKED;
// Frees the election, which may be NULL, after all candidates have been closed.
void election_free(struct election *election);

// Appends the peer address of each other live process with its NUL, and returns their number.
size_t election_list_peers(struct election *election, struct buf *addresses);
struct peer_levels election_peer_levels(struct election *election);
struct process_clocks election_clocks(struct election *election);

// Reports the health of this process's disk (base/lease_step.h). With a sick one, the process
// gives up its shards without waiting for their replicas, if another member is healthy.
void election_set_disk(struct election *election, enum disk_health disk);

// Enters shard `index` of the job's `count` shards. The process joins the job's group only after
// all of them have entered.
int election_enter(struct election *election, const char *job, int index, int count,
                   struct candidate **out, struct err *e) LEAT_CHECKED;
// Returns the shard's candidate, or NULL if the shard has not entered.
struct candidate *election_find(struct election *election, const char *job, int index);
// Withdraws a shard. For the last one of a job, waits briefly until the process has left the group.
void candidate_close(struct candidate *c);

// These four implement the functions of state_log.h with the same names.
void candidate_watch(struct candidate *c, void (*changed)(void *arg), void *arg);
void candidate_assignment(struct candidate *c, struct state_log_assignment *out);
void candidate_volunteer(struct candidate *c, enum state_log_readiness readiness);
void candidate_release(struct candidate *c);

// Returns whether the shard is assigned here. If so, a revocation now waits for candidate_release.
bool candidate_begin_writing(struct candidate *c);
// Records the term in which a shipment was confirmed.
void candidate_set_term(struct candidate *c, struct owner_term term);
// Gets that term. Returns false if there is none, or if the shard is no longer assigned here.
bool candidate_term(struct candidate *c, struct owner_term *out);
// Reports that another process has published in a later term. If that persists for a session
// timeout while the shard stays assigned here, the replica is made to take over again.
void candidate_superseded(struct candidate *c);

#endif
