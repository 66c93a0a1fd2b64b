// SPDX-License-Identifier: Apache-2.0
//
// The thread `raft`: an event loop around the Raft driver and its connections to the other nodes
// (raft_network.h). The other parts of a node attach to it as listeners, and reach it by posted
// messages.
#ifndef LEAT_CLUSTER_RAFT_THREAD_H
#define LEAT_CLUSTER_RAFT_THREAD_H

#include "runtime/cluster/raft_driver.h"

enum { RAFT_TICK_MS = 20 };

struct loop;
struct peer_port;
struct raft_db;
struct raft_thread;

// The hooks run on the raft thread and must not block. Each may be NULL, and its arguments are
// valid during the call. The first three are those of raft_driver_hooks.
struct raft_listener {
    void (*changed)(void *arg, const struct raft_view *view);
    void (*committed)(void *arg, const struct raft_log_entry *entry);
    void (*restore)(void *arg, int64_t index, struct bytes data);
    // Asks for raft_thread_snapshot. It is repeated if none has come after some seconds.
    void (*wants_snapshot)(void *arg);
    // Runs every RAFT_TICK_MS, outside the driver, so it may call raft_thread_driver.
    void (*tick)(void *arg, const struct raft_view *view, int64_t now);
};

// How nodes prove their membership to each other. Both functions run on the raft thread.
struct raft_credentials {
    // Appends what this node says about itself.
    void (*write)(void *arg, struct buf *out);
    // Checks what the node with this number has said. It is asked again with every heartbeat.
    int (*check)(void *arg, int32_t node, struct bytes credentials, struct err *e);
    void *arg;
};

struct raft_thread_config {
    int32_t node;
    const char *address; // the "host:port" at which other nodes reach this one
    struct raft_db *db;  // it is open, and outlives the thread
    struct peer_port *port;
    struct raft_credentials credentials;
    // Overwrites `address` if the node was last found at another one. It runs on the raft thread,
    // and may be NULL.
    void (*locate)(void *arg, int32_t node, char address[RAFT_ADDRESS_SIZE]);
    void *locate_arg;
    int64_t timeout_ms;     // the election timeout; 0: the default
    int64_t applied_index;  // the last entry that meta.db has applied
    int64_t snapshot_every; // the entries between snapshots, of which a fifth is kept; 0: 1,000
};

// --- life cycle, on the thread that opens it ---

int raft_thread_open(struct raft_thread **out, const struct raft_thread_config *config,
                     struct err *e) LEAT_CHECKED;
// Adds a listener, before the start. `listener` must outlive the thread.
void raft_thread_listen(struct raft_thread *t, const struct raft_listener *listener, void *arg);
int raft_thread_start(struct raft_thread *t, struct err *e) LEAT_CHECKED;
// Joins the thread and closes its connections. No hook runs afterwards.
void raft_thread_stop(struct raft_thread *t);
// Frees a stopped thread, once no other thread calls it. `t` may be NULL.
void raft_thread_free(struct raft_thread *t);

// --- from any thread, hooks included; bytes are copied, and requests are handled in order ---

// Receives the result of a request, once. For a proposal that was appended, `rc` is 0, and the call
// precedes the delivery of the entry `index`: it is committed if that entry has `term`. It runs on
// the raft thread or, with LEAT_ECANCELED, inside raft_thread_stop or a later request.
typedef void raft_result_cb(void *arg, int rc, int64_t index, int64_t term, const struct err *e);

// Posts raft_driver_propose. During a handover, the proposal waits for its end. With `term` 0, a
// follower sends the command to the leader, where it may be lost; `rc` and `index` are then 0.
// `done` may be NULL.
void raft_thread_propose(struct raft_thread *t, int64_t term, struct bytes command,
                         raft_result_cb *done, void *arg);
// Posts raft_driver_transfer. `done` may be NULL.
void raft_thread_transfer(struct raft_thread *t, int64_t term, int32_t to, raft_result_cb *done,
                          void *arg);
// Reports the applied index. Delivery pauses once 256 entries or 16 MiB are beyond it.
void raft_thread_applied(struct raft_thread *t, int64_t index);
// Posts raft_driver_snapshot.
void raft_thread_snapshot(struct raft_thread *t, int64_t index, struct bytes data);
// Copies the latest view. Its times are those of clock_mono_ms(clock_system()).
void raft_thread_view(struct raft_thread *t, struct raft_view *out);

// --- inside `tick` and the functions of the credentials ---

struct raft_driver *raft_thread_driver(struct raft_thread *t);

#endif
