// SPDX-License-Identifier: Apache-2.0
//
// The state of a job's sinks, shared by job_sinks.c (the turn), sink_results.c (what is stored) and
// sink_status.c (what is reported).
#ifndef LEAT_ENGINE_SINKS_SINK_QUEUE_H
#define LEAT_ENGINE_SINKS_SINK_QUEUE_H

#include "runtime/engine/job_parts.h"
#include "runtime/engine/sink_status.h"
#include "runtime/engine/sinks/scheduler.h"

struct sink_totals {
    int64_t delivered, dead_letters;
};

struct sink_queue {
    struct bytes name;            // followed by a NUL
    const struct plan_node *node; // the first one that uses the sink
    struct sink *sink;
    struct backfill *backfill; // NULL until the job is ready
    bool pulls;
    struct scheduler scheduler; // unused if the sink pulls
    struct sink_row row;        // as of the last commit
    bool letters_changed;       // whether the dead letters must be counted again

    bool stale;      // whether an operator action has outdated the scheduler's window
    bool scanning;   // whether the window wants more rows than the last turn has read
    bool refused;    // whether the sink had no room for the last request
    bool halted;     // the last argument of the sink's `halt`
    bool notify_due; // whether a pull sink has yet to hear of the last commit

    char error[ERR_TEXT_MAX]; // the message of the last failed attempt
    int64_t error_at;
    bool error_unstored;
    char pause[ERR_TEXT_MAX]; // the reason of a pause that is not stored yet, or ""
    bool lost_reply;          // whether a reply without a topic has been logged

    bool storing;                         // whether the open transaction has the sink's results
    int64_t added, added_bytes;           // the open transaction's change of the queue
    int64_t added_parked, added_retrying; // its change of the dead letters
    struct sink_totals step, totals;
    int64_t failures;
};

struct job_sinks {
    struct sink_queue *queues;
    size_t n;
    bool declared;   // whether a commit has created the sinks' rows
    bool writing;    // whether job_sinks_write has run in the open transaction
    bool rendered;   // whether delivery_render_stored has run since the last load
    bool unread;     // whether reading the sinks' rows has failed, and must be retried
    int64_t actions; // delivery_store.actions when they were read

    int64_t last_seq;      // the end of the queue as of the last commit
    int64_t confirmed_seq; // the end of what may be sent
    // The commit gate's oldest ticket that is not known to be confirmed, the end of the queue when
    // it was taken, and the time at which it was.
    int64_t ticket, ticket_seq, ticket_at;
    int64_t barrier; // the ticket of the last load; nothing is sent before it is confirmed

    int64_t store_at;   // when the results get a commit of their own; INT64_MAX: there are none
    int64_t backoff_ms; // the pause after such a commit has failed, or 0
    int64_t rest_at;    // when the job rests at the latest; INT64_MAX: it is not asked to
    struct buf text;

    struct sink_status *status; // one for each queue; guarded by the job's lock
};

// Tests whether the sink has anything for sink_results_write.
bool sink_has_results(struct sink_queue *q);
// Writes the sink's results into the open transaction.
int sink_results_write(struct job *j, struct sink_queue *q, struct err *e) LEAT_CHECKED;
// Finishes sink_results_write, at the end of the transaction.
void sink_results_end(struct sink_queue *q, bool committed);
// Returns the job's destination for the delivery's reply, or -1.
int sink_reply_dest(struct job *j, const struct delivery *d);

#endif
