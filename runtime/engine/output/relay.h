// SPDX-License-Identifier: Apache-2.0
//
// Publishes outbox rows of committed steps, each once. Essay in relay.c.
#ifndef LEAT_ENGINE_OUTPUT_RELAY_H
#define LEAT_ENGINE_OUTPUT_RELAY_H

#include "runtime/base/hashmap.h"
#include "runtime/engine/output/outputs.h"
#include "runtime/engine/publisher.h"
#include "runtime/engine/store.h"

// The most unsent batches that one destination keeps in memory; further rows stay in the store.
enum { RELAY_BATCHES_MAX = 8 };
// The most unconfirmed commits that are told apart; further ones are merged with the last.
enum { RELAY_HOLDS_MAX = 64 };

struct commit_gate;

// The rows from `first_id` on may not be read until `ticket` is confirmed.
struct relay_hold {
    int64_t first_id, ticket;
};

struct relay_batch {
    struct bytes bytes; // owned; null once it is in the log
    int64_t first_seq, last_seq;
    int64_t id;  // the id of its first row
    int64_t end; // the offset after the batch in the log, once it is appended
};

// One output partition. The first n_sent of its batches are in the log but not known to be durable.
struct relay_dest {
    char *topic;
    struct uuid id;
    int32_t partition;
    bool active; // it is in relay.dests
    struct publisher_partition *log;
    struct relay_batch *batches; // oldest first
    int n, n_sent, cap;
    int64_t cursor;   // row id up to which rows are in memory or done
    bool behind;      // rows were left in the store for want of room
    bool catching_up; // rows that were left in the store are being scanned again
    int64_t durable;  // seq up to which rows are durable in the log; -1: none
    int64_t marked;   // seq up to which the store has marked rows as published
    int64_t retry_at; // when to try again after a refusal
    int64_t wait_ms;  // the pause after the last refusal; it doubles each time
    char why[400];    // the reason of the last refusal; empty when all is well
};

enum relay_do { RELAY_NOTHING, RELAY_APPEND, RELAY_ASK, RELAY_WAIT };

struct relay {
    struct store *store;
    struct publisher *publisher;
    const struct outputs *fresh; // the last step's rows, as long as they are in memory
    struct hashmap known;        // all destinations, by topic id and partition
    struct relay_dest **dests;   // the active ones: they have rows that are not marked yet
    int n_dests;
    int64_t seen; // the row id that the current scan has reached
    // The highest row id that any scan has reached. Rows below it matter only to destinations that
    // are catching up.
    int64_t seen_last;
    int n_catching_up;
    const char *conflict; // the topic whose rejection of a sequence number stopped the job, or NULL
    bool unclaimed; // nothing is read or sent until the job has claimed its outputs (fencing.h)
    bool paused;    // a step is sealed: its rows and its marks are not durable yet
    bool unscanned; // there may be rows beyond `seen`
    bool deferring; // batches are appended without asking for a sync
    int64_t deferring_since;
    bool settling; // the last turn saw batches become durable, and many more are about to
    struct err failure; // the error of relay_send_fresh, until a turn has reported it
    struct commit_gate *gate;                 // NULL unless the job is replicated
    struct relay_hold holds[RELAY_HOLDS_MAX]; // ids and tickets ascend
    int n_holds;
};

// --- decisions: no I/O ---
enum relay_do relay_next(const struct relay_dest *d, int64_t now);
void relay_appended(struct relay_dest *d, int rc, int64_t end, int64_t now);
void relay_durable(struct relay_dest *d, int64_t offset);

// --- the shell ---
void relay_init(struct relay *r, struct store *s, struct publisher *p, const struct outputs *out);
void relay_deinit(struct relay *r);
// Makes a new relay publish only confirmed rows, including those that the store already has.
void relay_set_gate(struct relay *r, struct commit_gate *gate);
// Lets the relay begin, once the outputs are claimed and the overrides are applied.
void relay_claimed(struct relay *r);
// A step was committed: there may be new rows.
void relay_committed(struct relay *r);
// Says after a turn how many records wait behind its step; 0 if it had none, or if the job stops.
// Syncs are put off only while that is many.
void relay_pace(struct relay *r, int64_t lag, int64_t now);
// Sends what can be sent. *moved: something was appended or became durable. An error stops the job.
// While the relay is `settling`, what became durable does not count, and marks should wait.
int relay_turn(struct relay *r, int64_t now, bool *moved, struct err *e) LEAT_CHECKED;
// Tests whether all committed rows have been sent, and no destination has a problem.
bool relay_is_caught_up(const struct relay *r);
// Sends the rows of a confirmed step if they are in memory, so it may be called inside the next
// step. After an error the relay is not caught up, and its next turn reports the error.
void relay_send_fresh(struct relay *r, int64_t now);
// Whether rows are durable that the store has not marked yet. relay_mark asks the log once more
// what is durable and marks those rows, in the open step or in a transaction of their own.
bool relay_has_marks(const struct relay *r);
int relay_mark(struct relay *r, struct err *e) LEAT_CHECKED;
void relay_marked(struct relay *r); // the marks were committed
// Returns an id up to which all committed outbox rows are durable in their topics. INT64_MAX: all.
int64_t relay_published_row(const struct relay *r);
// When relay_turn should be called again; INT64_MAX when nothing waits.
int64_t relay_wake(const struct relay *r, int64_t now);
// The first destination that is stuck, or NULL.
const struct relay_dest *relay_stuck(const struct relay *r);

#endif
