// SPDX-License-Identifier: Apache-2.0
//
// The state of membership, shared by the startup (membership_open.c), the exchange of hellos
// (membership_contacts.c) and the running node (membership.c).
#ifndef LEAT_CLUSTER_MEMBERSHIP_INTERNAL_H
#define LEAT_CLUSTER_MEMBERSHIP_INTERNAL_H

#include <pthread.h>

#include "runtime/cluster/membership.h"
#include "runtime/cluster/membership_message.h"

enum { CONTACTS_MAX = NODES_PEERS_MAX + CLUSTER_NODES_MAX, HELLOS_MAX = 2 * CLUSTER_NODES_MAX };
enum { HELLO_TIMEOUT_MS = 2000 };

// Another node's address, and its answer to the latest hello.
struct contact {
    struct membership *owner;
    struct address address;
    struct peer_call *call; // the running call, or NULL
    int64_t asked_ms;
    int64_t asked_starts; // the incarnation that the call has claimed
    bool has_reply;       // the latest call that has ended has succeeded
    struct membership_reply reply;
    struct err failure;
};

struct pending_request {
    struct membership_request *request;
    bool is_begun;
    int rc; // 0 until it has ended
    struct err *e;
};

struct membership {
    struct membership_config config;
    char peers[MEMBERSHIP_PEERS_TEXT_SIZE]; // the configured ones, with commas

    pthread_mutex_t lock; // guards all fields below; it is never held while waiting for a disk
    pthread_cond_t changed;
    struct membership_hello own; // `own.file` is changed by one thread only, after it is stored
    bool has_data;               // a directory without an identity has topics, users or jobs

    struct cluster_state state;  // as of the last tick
    struct membership_raft raft; // as of that tick; it points to `state` and `addresses`
    struct address addresses[CLUSTER_NODES_MAX];

    struct contact contacts[CONTACTS_MAX]; // the peers first, in their order, this node included
    int n_contacts;
    struct membership_hello hellos[HELLOS_MAX]; // those that the next step is to consider
    int n_hellos;
    struct err failure; // why this node must stop; the code is 0 if it need not
    bool is_expelled;   // the failure is to be stored in the directory

    int64_t awaited_term, awaited_index; // the entry of the last change
    int64_t led_ms;                      // the last time at which a leader was known
    bool was_led;                        // whether this process has ever known a leader
    int64_t stored_ms, retry_ms; // when the file `node` was stored, and may be after a failure
    struct pending_request *pending;
};

// --- membership_contacts.c; the caller holds the lock, except for the first two ---

// Starts answering hellos.
void contacts_open(struct membership *m);
// Stops answering, and waits for the running calls.
void contacts_close(struct membership *m);
// Sends a hello to each known address that has not had one for `interval_ms`.
void contacts_greet(struct membership *m, int64_t interval_ms);
// Keeps a hello for the next step, in place of an earlier one from the same address.
void contacts_keep_hello(struct membership *m, const struct membership_hello *hello);

// --- membership.c ---

// Stores the file `node`, and then makes it the identity. The caller does not hold the lock.
int membership_store(struct membership *m, const struct node_file *f, struct err *e) LEAT_CHECKED;
// Returns the reason why the node must stop, or 0, and makes an expulsion durable.
int membership_check_failure(struct membership *m, struct err *e) LEAT_CHECKED;

#endif
