// SPDX-License-Identifier: Apache-2.0
//
// An incremental snapshot for one sink: `leat outbox backfill`.
//
// Between two steps, one transaction reads a page of rows in the order of their keys, runs them
// through an output listing (deploy/output_listing.h), and commits their deliveries with the
// cursor. All earlier changes of those rows are then in the queue already, and later ones follow,
// so no row overtakes a change. Nothing is sent before that commit, so a crash changes no id.
//
//   state    event                               action                                next
//   ended    start                               store a new nonce, and the action     running
//   running  start                               refuse                                running
//   running  a turn; the queue is short          commit a page                         running
//   running  the queue is long, but only with    commit a page, up to a quarter of     running
//            failing and parked keys             the queue's limits
//   running  the breaker is open, and a probe    the same: the next keys may be        running
//            has followed the last page          healthy
//   running  the queue is long, changes have     wait                                  running
//            yet to be emitted, or the job
//            rests, recovers or is a shadow
//   running  a row fails in the job's code       count it, and keep the first error    running
//   running  the last page                       commit it; failed if any row has      done, failed
//   running  a transient error or a crash        continue from the stored cursor       running
//   running  any other error                     store it                              failed
//   running  a switchover or a rollback          copy the record with the queue        running
//   running  the rows or their path are changed  HTTP: start over, with a new nonce    running
//                                                appends: stop, or rows would repeat   failed
//   running  a change removes the sink           refuse the change                     running
//   running  cancel, or `leat outbox drop`       store the action                      canceled
//   failed   cancel                              the same, which ends the report       canceled
//
// A switch counts as a change of the rows if a view is among the sources. With changelog(), a
// backfilled row is tracked, so the sink gets a deletion when it later leaves a filter. If :by
// gives several rows one key, the latest is queued last; changes() knows no such order, and warns.
#ifndef LEAT_ENGINE_SINKS_BACKFILL_H
#define LEAT_ENGINE_SINKS_BACKFILL_H

#include "runtime/base/buf.h"
#include "runtime/engine/sink_status.h"

// Limit BACKFILL_QUEUE_ROWS_MAX (Connectors, count): Deliveries up to which a backfill fills a
// sink's queue whose deliveries are failing or parked. Otherwise it waits at 4,000 deliveries or 16
// MiB, so that the job's own changes have room.
// Limit BACKFILL_QUEUE_BYTES_MAX (Connectors, bytes): The size up to which a backfill fills a
// sink's queue whose deliveries are failing or parked.
enum { BACKFILL_QUEUE_ROWS_MAX = 250000, BACKFILL_QUEUE_BYTES_MAX = 256 << 20 };

struct backfill;
struct sink_queue;

struct backfill_request {
    const char *sink;
    const char *table; // NULL: all that feed the sink
    const char *who, *reason;
    bool cancels, dry_run;
    int64_t now;
    struct buf *json; // gets the fields `backfill`, `records`, `tables` and `warning`
};

// Starts, previews or cancels a backfill. Call it between two turns, on the job's thread.
int backfill_act(struct job *j, const struct backfill_request *r, struct err *e) LEAT_CHECKED;

// Reads the stored state into q->backfill.
int backfill_load(struct job *j, struct sink_queue *q, struct err *e) LEAT_CHECKED;
// Commits the next page of each sink that has room for one. An error stops the job.
int backfill_turn(struct job *j, struct err *e) LEAT_CHECKED;
// These two accept NULL.
struct backfill_status backfill_status_of(const struct backfill *b);
void backfill_free(struct backfill *b);

#endif
