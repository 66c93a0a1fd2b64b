// SPDX-License-Identifier: Apache-2.0
//
// Follows the role of a cluster's node on the server's main thread. What only a leader does begins
// when the broker serves; only then do jobs take over, and are requests answered here.
//
//   state       event                                     action               next state
//   following   the broker serves, and a retry is due     begin to serve       serving, on success
//   serving     it no longer serves in the same epoch     stop serving         following
//   any         the server stops                          stop, and hand over  following
//
// All functions do nothing, or succeed, in a server that is not a node.
#ifndef LEAT_SERVER_NODE_ROLE_H
#define LEAT_SERVER_NODE_ROLE_H

#include <stdatomic.h>
#include <stdint.h>

#include "runtime/server/settings_submission.h"

struct server;
struct server_config;

// A zeroed struct is the initial state.
struct node_role {
    bool is_serving;
    int32_t epoch;               // the epoch in which the node serves
    int64_t retry_ms;            // the earliest time of the next attempt to begin
    char said[ERR_TEXT_MAX];     // the last logged reason why an attempt has failed
    bool has_submitted;          // whether the cluster has the topics and settings of leat.lua
    int64_t submit_ms;           // the earliest time of the next attempt to submit them
    int64_t jobs_check_ms;       // the time of the next search for a node that runs more jobs
    int64_t n_handovers;         // the attempts in this epoch to hand over to such a node
    int n_lacking;               // the searches in a row in which such a node had what this lacks
    _Atomic int32_t pause_epoch; // the epoch in which a backup's pause began, for HTTP's workers
};

struct declared_settings node_declared_settings(const struct server_config *c);

// These three are for the main thread.
// Gives the cluster the addresses of all listeners, once they are open. Only then does a node join.
void node_role_announce(struct server *s);
void node_role_tick(struct server *s);
// Passes the leadership on, after the jobs have been handed over.
void node_role_leave(struct server *s);

// Checks that a backup may be taken here. LEAT_EFENCED on a follower; LEAT_EAGAIN while jobs are
// being taken over.
int node_role_check_backup(struct server *s, struct err *e) LEAT_CHECKED;
// Notes that a backup has paused all writes for at most `ms`, which is no reason to hand over.
void node_role_begin_pause(struct server *s, int64_t ms);
// Ends the pause. Returns LEAT_EFENCED unless the node has led during all of it.
int node_role_end_pause(struct server *s, struct err *e) LEAT_CHECKED;

#endif
