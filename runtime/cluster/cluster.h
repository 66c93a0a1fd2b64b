// SPDX-License-Identifier: Apache-2.0
//
// One node of a cluster, as the server sees it: membership, Raft, the metadata log and the
// replication of records, assembled around the embedded broker. The order of calls is
//
//   peer_port_open, cluster_open, broker_open, cluster_attach, broker_start, cluster_start,
//   cluster_hand_over, cluster_stop, broker_stop, cluster_free, broker_free, peer_port_close
//
// DESIGN. One node, the *leader*, leads all partitions, groups and jobs. The others are
// *followers*, and have a copy of everything. Raft replicates only metadata: the nodes, the topics,
// and the *in-sync set*, which is Kafka's ISR for all partitions at once. Records travel beside
// Raft, as the batches that are on disk. A record is acknowledged when every member of the set has
// synced it. The *epoch* of every partition is Raft's term.
//
//   - One node leads everything, so jobs, coordinators and transaction markers need no network
//     between them. The cost is that the leader sends two copies and also serves the consumers.
//   - Records are not in Raft's log. So each byte is written once, offsets are equal on all nodes,
//     and segments keep Kafka's format.
//   - There is one set, so elections and heartbeats do not grow with the number of partitions.
//   - A follower reports only what it has synced, and the set is at least a majority. So a power
//     cut of all nodes loses nothing, and neither does the loss of a minority's disks.
//
// All decisions are step functions without I/O, which tests/fault/sim/cluster_sim.h runs unchanged:
//
//   step function       decides                                             thread
//   raft_driver.h       elections and the metadata log                      raft
//   membership_step.h   forming, joining, replacing and removing nodes      raft
//   lead_step.h         taking over, watermarks, the set, what to send      log-replica
//   follow_step.h       whose frames may be written, and what is reported   log-replica
//
// The thread log-replica learns about Raft only through a posted struct cluster_view. The rules
// hold however late a view arrives.
//
// RULES, each with its negative control in brackets, and what would happen without it:
//
//    1. A watermark waits for every member of the set, not for any majority [ack_any_majority].
//       The next leader could be a member that lacks the record.
//    2. Raft's leader applies an entry of its own term, and then leads only if it is in the set;
//       otherwise it hands over [lead_outside_set]. Raft elects by the metadata log, which says
//       nothing about records.
//    3. A new leader serves only once its watermarks have reached what it had (KIP-207)
//       [serve_unsettled]. The latest offset would go back, and coordinators would load without
//       the last commits.
//    4. Watermarks also wait for a member that is proposed and not yet committed (KIP-497)
//       [ignore_proposed]. The change could commit before the leader knows, with a member that
//       lacks records.
//    5. A follower reports a frame after its sync [report_unsynced]. A power cut would take
//       acknowledged records from a member.
//    6. Logs are matched by leader epochs, not by watermarks (KIP-101, KIP-279) [cut_at_watermark].
//       A follower's watermark is late, so a member would discard acknowledged records.
//    7. A member is a node's number and the id of its data directory [ignore_disk_id]. An emptied
//       directory could lead.
//    8. Only the newest connection of the current term may write or report [accept_old_link]. A
//       deposed leader's late frames would land in the new leader's log.
//    9. A node enters the set with all that the leader had when it took over (KAFKA-7128)
//       [enter_by_watermark]. The new leader's watermark may be older than its predecessor's.
//   10. A process that no leader has checked since its start compares its copies with those of
//       other members before it leads [trust_elected]. One disk that has lost records would
//       truncate the two others.
//   11. A member is trusted only once it has all that may have been acknowledged [trust_unfilled].
//       It could lead while it is still being filled.
//   12. A leader serves only once every member has discarded its diverged records [serve_diverged].
//       Members could diverge without a fault, and the newer epoch would not always be right
//       (figure 8 of the Raft paper).
//   13. A copy that ends below the leader's compacted offset is reset [skip_reset]. Its end could
//       lie inside an empty batch, or it could miss a tombstone, so that a deleted key returns.
//
// WHY NOTHING ACKNOWLEDGED IS LOST. The invariant is that each member of the committed set has
// synced every record below a watermark. It holds when a watermark moves, because the leader waits
// for all nodes that can be members. It holds when a node enters, because that node already has the
// records. Only a member leads, and followers are truncated to the leader's log, so a takeover
// keeps it too.
//
// A deposed leader that has not noticed cannot break it. To acknowledge, it needs a report from its
// successor, who is a member and stopped writing copies before it read its own log ends. To remove
// the successor from the set, it needs a majority in its old term. If that removal was committed
// earlier, the successor has applied it, and does not lead. The size of the set plays no part in
// this argument; it only decides how many disks may be lost.
//
// That argument assumes that a disk keeps what it has synced. These files handle the disks and
// clocks that are wrong, and the remaining parts of a node:
//
//   a partition is missing, shortened or outdated   lead_trust.c
//   a leader epoch is damaged                       log/partition_epochs.c
//   a whole directory is outdated                   libraft/raft_comparing.c, membership_step.h
//   records are damaged                             log/read_damage.h, lead_links.c
//   metadata is damaged                             raft_db.h, broker/metadata/rows_checksum.h
//   a disk is full, fails or hangs                  raft_db.h, lease_renewal.h
//   a clock is wrong                                clock_comparison.h
//   leaving and entering the set; handing over      lead_set.c
//   the metadata log                                broker/metadata/metadata_log.h
//   what the broker does in each role               broker/broker_role.h
#ifndef LEAT_CLUSTER_CLUSTER_H
#define LEAT_CLUSTER_CLUSTER_H

#include "runtime/broker/broker_role.h"
#include "runtime/broker/metadata/cluster_state.h"
#include "runtime/cluster/clock_comparison.h"
#include "runtime/cluster/raft_driver.h"
#include "runtime/peer/nodes_config.h"

struct cluster;
struct lease;
struct membership;
struct peer_port;
struct replica_thread;

// Who leads, as far as this node knows.
struct cluster_role {
    enum broker_role_kind kind; // this node's role, once the broker has reached it
    int32_t node;               // this node's number
    int32_t epoch;              // the Raft term
    int32_t leader;             // the leader of that term, which may be this node; 0: none is known
    char leader_peer[RAFT_ADDRESS_SIZE]; // the address of its peer port; empty without a leader
};

struct cluster_config {
    const struct nodes_config *nodes; // it outlives the cluster, like the next three
    const char *data_dir;
    struct peer_port *port;
    struct lease *lease; // the cluster renews it (lease_renewal.h)
    // Reports a new role or failure, except for changes of the lease. It runs on any thread
    // between cluster_start and broker_stop, and must not block. It may be NULL.
    void (*changed)(void *arg);
    void *arg;
};

// Establishes the node's identity (membership_open), which for a new directory waits for the peers,
// and opens raft.db.
int cluster_open(struct cluster **out, const struct cluster_config *config,
                 struct err *e) LEAT_CHECKED;
// Returns this node's number, for broker_config.node_id.
int32_t cluster_node(const struct cluster *c);
// Connects a replicated broker that has not started. The node that forms the cluster begins the log
// with that broker's metadata.
int cluster_attach(struct cluster *c, struct broker *broker, struct err *e) LEAT_CHECKED;
// Starts the threads. It does not wait for a leader.
int cluster_start(struct cluster *c, struct err *e) LEAT_CHECKED;
// Makes another member of the in-sync set the leader, if this node leads and there is one. It waits
// for at most a few election timeouts.
void cluster_hand_over(struct cluster *c);
// Stops the threads. It does nothing if they do not run. These two accept NULL.
void cluster_stop(struct cluster *c);
void cluster_free(struct cluster *c);

// --- from any thread, between cluster_attach and cluster_free ---

// Copies the role. A node that does not hold its lease follows, and knows no leader. The call is
// cheap enough for every request.
void cluster_role(struct cluster *c, struct cluster_role *out);
// Copies the role for work that a short lapse of the lease need not interrupt, because the epoch
// fences it. This role ends only when the lease has expired.
void cluster_role_until_expiry(struct cluster *c, struct cluster_role *out);
// Returns 0, or the reason why the node must stop: the cluster has refused or removed it.
int cluster_failure(struct cluster *c, struct err *e) LEAT_CHECKED;

struct cluster_status {
    struct cluster_role role;
    struct cluster_state state; // the nodes with their addresses, and the in-sync set
    int64_t applied_index;      // the entry that `state` reflects
    struct raft_view raft;      // the voters, and when each was last heard
    struct clock_comparison clocks;
};

void cluster_status(struct cluster *c, struct cluster_status *out);
// Returns the part that carries out an operator's actions (membership_run).
struct membership *cluster_membership(struct cluster *c);
// Returns the part that knows how far the followers are behind.
struct replica_thread *cluster_replicas(struct cluster *c);

#endif
