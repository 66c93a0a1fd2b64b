// SPDX-License-Identifier: Apache-2.0
//
// The decisions of cluster membership, without I/O. The leader reconciles Raft's configuration with
// the node records of the metadata, one change at a time. Each state of a node can be read from
// those two, so a new leader continues where the old one stopped.
//
//   state     metadata      Raft      ends when                              by
//   invited   invitation    absent    a directory with its number says hello CLUSTER_NODE
//   recorded  record        absent    at once                                adding a learner
//   learner   record        learner   it has copied the log and the records  promoting it
//   voter     record        voter     an operator removes it                 CLUSTER_NODE_REMOVED
//                                     an empty directory has its address     CLUSTER_NODE_INVITED
//   replaced  record, and an invitation at its address                       CLUSTER_NODE_REMOVED
//   leaving   none          present   it has left the in-sync set            removing it from Raft
//
// Nodes talk to the leader by *hellos*: JSON requests on the peer port, which is open before the
// broker, since a new directory needs its number first. The rules, and what they prevent:
//
//   1. A cluster forms only when all peers answer, and list the same peers (membership_open.c).
//      Two clusters could form otherwise, or an empty one beside a server with data.
//   2. It forms with one voter, and the others join like any later node, so there is one way to
//      join. The set must be a majority of the founders, or one copy could acknowledge a record.
//   3. An empty directory gets a new number. It would otherwise vote twice in a term, and count as
//      a member of the set.
//   4. A learner votes only when it could enter the set, and a voter is removed only after it has
//      left the set. The majority would otherwise rise above the set for the time of a copy.
//   5. A directory with an older incarnation is refused (control: accept_stale_directory), since a
//      restored node has forgotten its votes and records. The incarnation is in the file `node`, so
//      that a start can tell that raft.db is lost.
//   6. An incarnation ends only once the cluster has recorded it, and a refusal is stored. A stale
//      copy would otherwise catch up by restarting.
//   7. A follower that for a whole timeout denies entries which it has confirmed in this term runs
//      on an old copy of its directory. libraft would never send them again, so the leader refuses
//      that directory for good.
//   8. A recovered directory (forced_recovery.h) has a new inner cluster id. A node that has had a
//      leader within four timeouts refuses it (control: recovery_expels_majority), and any other
//      node is expelled by it.
#ifndef LEAT_CLUSTER_MEMBERSHIP_STEP_H
#define LEAT_CLUSTER_MEMBERSHIP_STEP_H

#include "runtime/cluster/node_file.h"
#include "runtime/peer/nodes_config.h"

// A server of Raft's newest configuration. Only a leader knows the fields after `is_voter`.
struct membership_server {
    int32_t node;
    const char *address; // "host:port" of its peer port
    bool is_voter;
    bool is_heard;        // it is the leader, or has answered within an election timeout
    bool has_log;         // it has stored the entry of the newest configuration
    bool is_current;      // it is the leader, or has copied enough records to enter the in-sync set
    bool has_wrong_clock; // its wall clock differs from a majority's
};

// The state of Raft on this node. It is valid during membership_tick.
struct membership_raft {
    int64_t term;
    int32_t leader;  // 0: none is known
    bool is_leading; // this node leads, and has applied an entry of its own term
    bool is_busy;    // a configuration is uncommitted, or leadership is being handed over
    int64_t applied; // the index of the last entry that the broker has applied
    const struct cluster_state *state; // the state as of `applied`
    struct membership_server servers[CLUSTER_NODES_MAX];
    int n_servers;
    int32_t rolled_back; // a server that has lost entries which it had confirmed to this one, or 0
};

enum membership_action { MEMBERSHIP_ADD, MEMBERSHIP_REMOVE, MEMBERSHIP_LEAD };

// An operator's action, on the leader.
struct membership_request {
    enum membership_action action;
    const char *address; // the "host:port" to add
    int32_t node;        // the node to remove or to hand over to; the result of adding
};

// What a node says about itself when it starts, and whenever the metadata describes it wrongly.
struct membership_hello {
    struct node_file file;     // `id.number` is 0 for a directory that has not joined
    struct node_record record; // its peer address and level, and with `is_complete` the rest
    bool is_complete;          // its listeners are open, so the record may be proposed
};

// What a node knows when it decides.
struct membership_view {
    const struct nodes_config *nodes;
    const struct node_file *self;
    const struct membership_raft *raft;
    const struct membership_hello *hellos; // the recent ones, including this node's
    int n_hellos;
};

enum membership_effect_kind {
    MEMBERSHIP_DO_NOTHING,
    MEMBERSHIP_DO_PROPOSE,   // command
    MEMBERSHIP_DO_CONFIGURE, // servers, whose addresses point into the view or into `address`
    MEMBERSHIP_DO_HAND_OVER, // node
};

struct membership_effect {
    enum membership_effect_kind kind;
    struct cluster_command command;
    struct membership_server servers[CLUSTER_NODES_MAX];
    int n_servers;
    int32_t node;           // the node that the change is about
    struct address address; // its peer address
    const char *event;      // what happens to it, for the log; NULL for routine changes
};

// Decides the leader's next change. The previous one must have been applied.
void membership_step(const struct membership_view *v, struct membership_effect *out);
// Decides the next change for an operator's action. `is_begun` tells that an earlier call has had
// an effect. Returns 1 once the action is complete, 0 until then, or the reason for a refusal.
int membership_step_request(const struct membership_view *v, struct membership_request *request,
                            bool is_begun, struct membership_effect *out,
                            struct err *e) LEAT_CHECKED;

// The numbers are sent between nodes.
enum membership_verdict {
    VERDICT_WAIT = 1,     // ask again, or ask the leader
    VERDICT_NEW = 2,      // the answering node has no cluster either
    VERDICT_WELCOME = 3,  // the directory may join with the given number
    VERDICT_ACCEPTED = 4, // the leader knows the directory, and has nothing against it
    VERDICT_REFUSED = 5,  // the node must stop, but its directory may be used again
    VERDICT_EXPELLED = 6, // the directory must never run again
};

// Answers a hello on a node that has an identity. Sets `number` for a welcome, and `why` for a wait
// or a refusal.
enum membership_verdict membership_judge(const struct membership_view *v,
                                         const struct membership_hello *hello, int32_t *number,
                                         struct err *why);
// Returns whether `newer` belongs to a later recovery of the cluster of `older`.
bool membership_supersedes(const struct node_file *newer, const struct node_file *older);
// Returns whether a node that is in Raft's configuration has been removed from the metadata.
bool membership_is_leaving(const struct cluster_state *state, int32_t number);
// Returns whether the metadata has exactly this record.
bool membership_is_recorded(const struct cluster_state *state, const struct node_record *record);
// Counts the nodes that the cluster was formed with and still has, whether they have joined yet or
// not. The in-sync set must be a majority of this number, as well as of the voters.
int membership_count_founders(const struct cluster_state *state, int32_t n_founders);

#endif
