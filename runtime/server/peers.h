// SPDX-License-Identifier: Apache-2.0
//
// The server's peer port, and the status reports that the processes of replicated jobs fetch from
// each other on it once a second. The backend says which processes there are. Unless noted, any
// thread may call these functions.
#ifndef LEAT_SERVER_PEERS_H
#define LEAT_SERVER_PEERS_H

#include "runtime/peer/peer_client.h"

#define PEER_REPORT_PATH "/v1/peer/report"

struct server;

// Returns the port for peer_call_start, or NULL in a server without replication. The port opens
// before the server's parts and jobs start, and is freed after they have stopped.
struct peer_port *server_peer_port(struct server *s);
// Returns the "host:port" at which other processes reach this one, or NULL without a peer port.
const char *server_peer_address(struct server *s);

// Sets the function that appends this process's status as one JSON object. It is called on the main
// thread, without the lock of the jobs. Call this in the `start` of a server part.
void server_peers_report_with(struct server *s, void (*write)(struct server *s, struct buf *json));

// What is known about another process.
struct peer_report {
    const char *address;
    int64_t age_ms;          // the time since its last report; -1: there has been none
    struct bytes status;     // the JSON object of that report; empty without one
    struct bytes redactions; // likewise, its redaction_report
    struct bytes votes;      // likewise, the array of its shard_votes_report
    const char *error;       // the reason why the last attempt to reach it failed, or NULL
    bool lacks_lease;        // whether its lease had lapsed or expired at that report
    int64_t stuck_epoch; // the epoch in which it leads a cluster but cannot begin to serve, or 0
};

// Calls `visit` for each process, ordered by address, under a lock. A process is forgotten ten
// seconds after the backend has last listed it.
void server_peers_visit(struct server *s, void (*visit)(void *arg, const struct peer_report *r),
                        void *arg);
// Appends this process's latest report, for the route at PEER_REPORT_PATH.
void server_peers_write_report(struct server *s, struct buf *json);

// These three are for the main thread, and do nothing in a server without replication.
int server_peers_open(struct server *s, struct err *e) LEAT_CHECKED;
void server_peers_tick(struct server *s);
void server_peers_close(struct server *s); // after http_stop

#endif
