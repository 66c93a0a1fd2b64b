// SPDX-License-Identifier: Apache-2.0
//
// Deterministic simulation of one consumer group, its members, a network and a disk. The step
// functions of both protocols, the records and their replay are production code;
// consumer_groups_sim_server.c replaces the I/O around them. consumer_groups_sim.c injects faults
// and checks invariants.
#ifndef LEAT_TESTS_SIM_CONSUMER_GROUPS_SIM_H
#define LEAT_TESTS_SIM_CONSUMER_GROUPS_SIM_H

#include "runtime/base/random.h"
#include "runtime/broker/groups/consumer_records.h"

#define GROUP_ID BYTES_LIT("g")

enum { TICK_MS = 100, HEARTBEAT_MS = 300, SESSION_MS = 3000, REBALANCE_MS = 4000 };
enum { N_CLIENTS = 5, N_NAMES = 3, N_TOPICS = 8, TOPIC_PARTITIONS_MAX = 8 };
enum { RECORDS_MAX = 4096 };

// A set of partitions is a uint64_t with bit topic * 8 + partition. Topic k has the name k %
// N_NAMES, and a set of names is an unsigned with one bit for each.

enum protocols { ONLY_CLASSIC, ONLY_CONSUMER, BOTH_PROTOCOLS };
enum call_kind { CONSUMER_HEARTBEAT, JOIN, SYNC, HEARTBEAT, LEAVE };

// A request and its response.
struct call {
    struct link link; // in sim.network while the request or response is in flight
    struct client *client;
    int process, number;
    int64_t due;
    bool answered;
    enum call_kind kind;
    struct consumer_heartbeat heartbeat;
    struct group_join join;
    struct group_sync sync; // the SyncGroup request; also names the sender of HEARTBEAT and LEAVE
    struct consumer_held held;
    int16_t error;
    struct consumer_group_heartbeat_response heartbeat_response;
    struct join_group_response joined;
    struct bytes assignment;
};

// A slot in which consumer processes run one after another.
struct client {
    int process; // 0: no process is running
    bool is_classic, by_pattern;
    struct bytes id, instance;
    unsigned names;
    int32_t epoch;  // the member epoch or the generation
    uint64_t owned; // the partitions that the process reads
    struct call *call;
    int64_t next_at, give_up_at, paused_until;
    int last_served; // the number of the client's newest request that has reached the server
    // State for the KIP-848 consumer protocol.
    uint64_t assigned;
    int64_t apply_at; // the time at which the client starts to read exactly `assigned`
    bool must_report, must_send_all;
    // State for the classic group protocol.
    enum call_kind next;
    struct join_group_response joined;
    int64_t rejoin_at;
    int64_t busy_until; // until this time the client sends heartbeats, but does not rejoin
    uint8_t user_data;  // changes when the member wants a rebalance
};

struct server {
    struct group_config config;
    struct group classic;
    struct consumer_group *consumer;
    struct link writes; // the writes that are not yet durable, oldest first
    struct batch_record *records;
    int n_records;
    uint64_t durable_digest; // the consumer group as the last durable write described it
};

struct counters {
    int64_t requests, lost, restarts, refused_writes, compacted, migrations, expelled;
};

struct sim {
    struct random random;
    struct arena arena;
    int64_t now;
    bool faults_on;  // faults are being injected
    bool reordering; // requests are also duplicated and reordered
    bool cooperative, by_range;
    enum protocols protocols;
    int32_t n_partitions[N_TOPICS]; // 0: the topic does not exist
    int next_topic[N_NAMES];
    struct topic_list topics;
    struct client clients[N_CLIENTS];
    int n_processes, n_calls;
    struct link network;
    struct server server;
    struct counters *counters;
    const char *violation;
};

// --- consumer_groups_sim.c ---
int sim_below(struct sim *s, int n);
// Returns true with probability 1/n during the fault phase.
bool sim_fault(struct sim *s, int n);
void sim_send(struct sim *s, struct call *c);
struct bytes sim_name(int topic);
uint64_t sim_partitions(const struct sim *s, unsigned names);

// --- consumer_groups_sim_clients.c ---
void client_start(struct sim *s, struct client *c);
void client_leave(struct sim *s, struct client *c);
// Makes the client resend its subscription.
void client_announce(struct sim *s, struct client *c);
void client_tick(struct sim *s, struct client *c);
void client_receive(struct sim *s, struct client *c, const struct call *call);

// --- consumer_groups_sim_server.c ---
void server_init(struct sim *s);
void server_deinit(struct sim *s);
void server_receive(struct sim *s, struct call *c);
void server_tick(struct sim *s);
// Simulates a restart: drops some non-durable writes, compacts part of the log, and replays the
// log.
void server_restart(struct sim *s);
// Returns whether the coordinator considers the client a member that may read its assignment.
bool server_accepts(const struct sim *s, const struct client *c);

#endif
