// SPDX-License-Identifier: Apache-2.0
//
// Deterministic simulation of a cluster in one thread, with virtual time. The Raft driver, libraft,
// lead_step, follow_step, membership_step and the cluster's metadata are the real ones. These files
// are models of everything around them:
//
//   cluster_sim.c             the event queue, the course of a schedule, and the program
//   cluster_sim_raft.c        Raft's storage and messages, and applying entries
//   cluster_sim_membership.c  the shell of membership_step, and an operator
//   cluster_sim_replica.c     the shell of lead_step and follow_step, and TCP connections
//   cluster_sim_log.c         partitions on a disk, producers, retention and compaction
//   cluster_sim_faults.c      the faults
//   cluster_sim_check.c       the invariants
//
// A cluster has up to five nodes and four partitions: one with retention, a compacted one, one that
// is truncated like a state log (in a third of the schedules before every append), and one whose
// topic is deleted and created again. A schedule has 3 to 12 s of overlapping faults under load:
//
//   processes   kills, pauses, power cuts of one node or all, slow queues between threads
//   network     cuts of a node or a pair, in one or both directions; delays; broken connections;
//               late frames of old connections
//   disks       slow syncs and reads, full disks, failed writes of Raft's log, damaged partitions,
//               emptied directories; partitions that are silently missing, shortened or outdated
//   clocks      one that is known to be wrong, in half of the schedules also after healing
//   operator    forming a cluster, adding and removing nodes, handovers
//   aimed       a fault just after a set is proposed or committed, after a takeover, or during a
//               reset; a broken connection while compacted records are copied
//
// The checks are:
//
//   1. An acknowledged record never changes, and every member of the committed set has synced it,
//      at every moment.
//   2. A leader that begins to serve shows all such records, and the same last value for each key
//      of the compacted partition. Its clock is right, and no member has a record that it lacks.
//   3. A member that has lost records has them again when it is trusted.
//   4. All nodes commit the same entries of Raft's log, and none takes another's log for diverged.
//   5. Within 8 s of healing a leader acknowledges in the three permanent partitions, and within
//      20 s all nodes are in the set with equal copies.
//
// CI runs 5,000 schedules, and `make soak` new ones. `sim_cluster control 1000` counts the
// schedules that catch each negative control of the rules in runtime/cluster/cluster.h. The rarest
// are ignore_disk_id (3 of 1,000), ignore_proposed (10) and accept_old_link (22); each of the
// others is caught by at least 62.
//
// The simulation does not cover the file formats, producer state and transactions, the broker's
// coordinators, jobs, outdated copies of Raft's log, or forced recovery. The time limits, disks
// that lose synced records, and damage on several nodes are in tests/unit/cluster/test_lead_step.c.
#ifndef LEAT_TESTS_SIM_CLUSTER_SIM_H
#define LEAT_TESTS_SIM_CLUSTER_SIM_H

#include "runtime/base/minmax.h"
#include "runtime/base/random.h"
#include "runtime/cluster/array_queue.h"
#include "runtime/cluster/follow_step.h"
#include "runtime/cluster/lead_step.h"
#include "runtime/cluster/membership_step.h"
#include "runtime/cluster/raft_driver.h"

enum {
    MACHINES = 5,
    TIMEOUT_MS = 500,
    LAG_TIMEOUT_MS = 200,
    OFFSETS_MAX = 2048,
    FRAME_OFFSETS = 32, // the records after which a frame is full, at the next end of a batch
    KEYS = 6,
    ENTRIES_MAX = 1024,
    NUMBERS_MAX = 32,
};

// The partitions. The last one belongs to a topic that is deleted and created again.
enum { PLAIN, COMPACTED, STATE_LOG, TRANSIENT, PARTITIONS };

struct record {
    uint32_t value; // unique in the schedule
    int16_t epoch;
    uint8_t key;
    bool tombstone : 1;
    bool removed : 1;   // whether compaction has removed it
    bool continues : 1; // whether it is in the same batch as the previous offset
};

// A replica of a partition. Records below `start` remain only for their epochs.
struct log {
    int32_t topic; // the topic's id, or 0 if it does not exist
    int64_t created_index;
    int64_t start, end, synced, hw, cleaned, clean_limit;
    uint64_t cleanings;
    uint32_t rewrites; // the number of cuts and resets, which cancel a running sync or compaction
    bool damaged, syncing, compacting, held;
    struct record *records;
};

// The replicated state machine.
struct metadata {
    int64_t index;
    struct cluster_state cluster;
    int32_t transient_topic;
    int64_t transient_index;
};

struct stored_entry {
    int64_t term;
    enum raft_log_type type;
    struct buf data;
};

struct raft_store {
    struct raft_stored stored;
    struct metadata snapshot;
    struct stored_entry entries[ENTRIES_MAX]; // by index
};

enum frame_kind {
    FRAME_OPEN,
    FRAME_HAVE,
    FRAME_CUT,
    FRAME_RESET,
    FRAME_RECORDS,
    FRAME_SYNCED,
    FRAME_TRUST,
    FRAME_CLOSE,
};

struct frame {
    enum frame_kind kind;
    int64_t arrives_ms;
    uint32_t slot;
    int32_t topic;
    int64_t offset, cleaned;
    uint64_t n_frames;
    struct replica_open open;
    struct replica_records records;
    void *payload; // the records, or a struct description
};

enum { TO_FOLLOWER, TO_LEADER };

struct connection {
    bool is_matched;          // whether the leader has stepped `have`
    bool has_reset_compacted; // whether it has sent a reset of the compacted partition
    struct link_id link;
    int32_t node;            // the follower's number
    struct machine *ends[2]; // by the direction that leads to it
    uint32_t processes[2];   // the process at each end; 0 until the follower accepts
    bool closed[2];          // whether that end has closed
    bool scheduled[2];
    QUEUE_OF(struct frame) frames[2];
};

// The queues between the threads of a process.
enum { TO_BROKER, TO_REPLICA, TO_RAFT, CHANNELS };

struct machine {
    struct sim *sim;
    int index;
    struct node_identity id; // the number is 0 while it is unused, or waits to join
    uint32_t process;        // 0 while none runs
    bool is_added;           // whether it joins by an operator's command, and replaces no node
    bool has_foreign_disk;   // whether it runs under its old number with an emptied directory
    bool has_lost; // whether its disk has silently lost records, and it is not trusted yet
    int64_t off_until_ms, paused_until_ms;
    // The durations that a fault adds to syncs, to reads, and to messages between threads.
    int64_t slow_disk_ms, slow_read_ms, slow_channel_ms[CHANNELS];
    bool disk_full, raft_disk_fails;

    struct raft_store *store;
    struct metadata metadata;
    struct log logs[PARTITIONS];

    struct raft_driver *driver;
    int64_t raft_tick_ms;
    int64_t channel_ms[CHANNELS];
    uint32_t heard; // a bit for each member of Raft's configuration
    bool view_changed;

    struct lead *lead;
    struct follow *follow;
    struct cluster_view view; // as the replica thread knows it
    enum lead_state role;
    bool ticking, reporting; // whether LEAD_TICK is scheduled, and LEAD_PARTITION is wanted
    struct connection *to[NUMBERS_MAX]; // the leader's connections
    struct connection *from;            // the connection to which the follower reports
};

// What has been below any high watermark.
struct history {
    int32_t topic;
    int64_t end;
    int32_t epoch;           // the highest epoch in which it has grown
    int64_t acknowledged_ms; // the time at which a record that was produced after healing got in
    struct record *records;
};

struct event;
typedef void event_handler(struct sim *s, struct event *e);

struct event {
    event_handler *run;
    struct machine *machine; // if it is set, the event waits while the process is paused
    uint32_t process;        // if it is set, the event is dropped once that process has ended
    int64_t a, b;
    void *pointer;
    struct event *next_free;
    struct buf data;
};

struct timer {
    uint64_t key; // the time, and then the order of scheduling
    struct event *event;
};

// The moments at which a fault can be set to strike the leader.
enum moment { AT_PROPOSAL, AT_DECISION, AT_TAKEOVER, AT_RESET, MOMENTS };

struct totals {
    int64_t schedules, events, acknowledged, takeovers, set_changes, handovers, cuts, resets;
    int64_t faults, aimed_faults, lost_disks, voter_changes, snapshots, compactions;
    int64_t live_resets, resumed_copies;
    int64_t longest_recovery_ms;
};

struct sim {
    uint64_t seed;
    struct random random;
    bool verbose;
    char failure[256];
    struct totals *totals;

    int64_t now;
    uint32_t n_scheduled;
    struct timer *timers;
    size_t n_timers, cap_timers;
    struct event *free_events;

    struct machine machines[MACHINES];
    int machine_of[NUMBERS_MAX]; // by node number
    int32_t n_founders;
    uint32_t n_processes, n_values, n_disks;
    uint32_t wanted;   // a bit for each machine that the operator wants in the cluster
    bool whole;        // whether the last lost disk or change of membership has been dealt with
    bool toggle_topic; // whether the transient topic is to be created or deleted

    // By sender and receiver.
    bool cut[MACHINES][MACHINES];
    int64_t delay_ms[MACHINES][MACHINES], raft_arrives_ms[MACHINES][MACHINES];
    struct connection **connections;
    size_t n_connections, cap_connections;

    int64_t produce_every_ms, fault_every_ms;
    bool trims_often;     // whether the state log is truncated at its watermark before every append
    uint32_t fault_kinds; // a bit for each kind of fault that this schedule has
    bool armed[MOMENTS];
    int32_t wrong_clock;          // the number of the node whose clock is wrong, or 0
    struct machine *imaged;       // the machine whose disk will be replaced by `image`, or NULL
    struct log image[PARTITIONS]; // an earlier state of its partitions
    int64_t healed_ms;            // 0 while there are faults
    uint32_t healed_value;

    struct metadata committed; // the newest state that any node has committed
    int64_t committed_terms[ENTRIES_MAX];
    struct history history[PARTITIONS];
};

static inline int64_t sim_between(struct sim *s, int64_t low, int64_t high)
{
    return low + (int64_t)(((random_next(&s->random) >> 32) * (uint64_t)(high - low + 1)) >> 32);
}

static inline bool sim_one_in(struct sim *s, int64_t n)
{
    return sim_between(s, 1, n) == 1;
}

static inline uint32_t bit(int32_t n)
{
    return UINT32_C(1) << n;
}

#define SIM_TRACE(m, ...) ((m)->sim->verbose ? sim_trace(m, __VA_ARGS__) : (void)0)

// --- cluster_sim.c ---
// Schedules an event, for the running process of `m` unless that is NULL.
struct event *sim_after(struct sim *s, int64_t delay_ms, event_handler *run, struct machine *m);
// Schedules an event on a queue between two threads, which keeps their order.
struct event *sim_post(struct machine *m, int channel, event_handler *run);
void sim_fail(struct sim *s, const char *format, ...) LEAT_PRINTF(2, 3);
void sim_trace(const struct machine *m, const char *format, ...) LEAT_PRINTF(2, 3);
int64_t sim_latency(struct sim *s, const struct machine *from, const struct machine *to);
// Gives the machine an empty data directory, with which it waits to join.
void sim_install(struct machine *m);
void sim_start(struct machine *m);
void sim_stop(struct machine *m);

// --- cluster_sim_raft.c ---
void sim_raft_wipe(struct machine *m);
void sim_raft_bootstrap(struct machine *m, const struct metadata *first,
                        const struct raft_members *voters);
void sim_raft_start(struct machine *m);
bool sim_raft_is_established(const struct machine *m);
// The next two come from the replica thread, and the three after them from the raft thread.
void sim_raft_propose(struct machine *m, const struct in_sync_record *set);
void sim_raft_transfer(struct machine *m, int32_t node);
void sim_raft_propose_now(struct machine *m, const struct cluster_command *command);
void sim_raft_change(struct machine *m, const struct raft_members *members);
void sim_raft_toggle_topic(struct machine *m);
// Tells the other nodes that the machine's process has ended.
void sim_raft_report_gone(struct machine *m);

// --- cluster_sim_membership.c ---
// Starts three or five nodes. Either all are voters already, or the first forms the cluster.
void sim_form_cluster(struct sim *s);
// Takes the next step towards the membership and the topics that the operator wants.
void sim_administer(struct machine *m);

// --- cluster_sim_replica.c ---
void sim_replica_start(struct machine *m);
void sim_replica_stop(struct machine *m);
void sim_replica_view(struct machine *m, const struct cluster_view *view);
void sim_replica_changed(struct machine *m, uint32_t slot);
void sim_replica_synced(struct machine *m, uint32_t slot);
void sim_replica_removed(struct machine *m, uint32_t slot);
// Reports that the disk has become full or free, or that a partition has been damaged.
void sim_replica_health(struct machine *m);
void sim_replica_hand_over(struct machine *m, int32_t node);
// Closes the connections of a process. Frames that are under way still arrive.
void sim_replica_break(struct machine *m, bool process_ends);
void sim_free_connections(struct sim *s);

// --- cluster_sim_log.c ---
void sim_log_create(struct log *log, int32_t topic, int64_t index);
void sim_log_schedule_sync(struct machine *m, uint32_t slot);
void sim_log_move_hw(struct machine *m, uint32_t slot, int64_t offset);
void sim_log_truncate(struct log *log, int64_t offset);
// Returns the highest offset up to `offset` at which a batch begins or the log ends.
int64_t sim_log_batch_start(const struct log *log, int64_t offset);
struct epochs sim_log_epochs(const struct log *log);
void sim_produce(struct sim *s, struct event *e);
void sim_maintain(struct sim *s, struct event *e);

// --- cluster_sim_faults.c ---
void sim_kill(struct machine *m);
void sim_faults_begin(struct sim *s);
void sim_faults_heal(struct sim *s);
void sim_moment(struct machine *m, enum moment moment);

// --- cluster_sim_check.c ---
// Checks and records what has come below a replica's high watermark.
void sim_check_visible(struct machine *m, uint32_t slot, int64_t from);
// Checks that each member of the committed set has synced everything that was visible.
void sim_check_members(struct sim *s, uint32_t slot);
// Checks that a node which has become trusted has got back what its disk has lost.
void sim_check_trusted(struct machine *m);
void sim_check_serving(struct machine *m);
// Returns whether the wanted nodes, and only those, are in the set with undamaged partitions.
bool sim_is_whole(const struct sim *s);
// Returns whether all copies have the whole history, and checks their contents if so.
bool sim_check_converged(struct sim *s);

#endif
