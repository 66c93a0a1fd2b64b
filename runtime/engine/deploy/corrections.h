// SPDX-License-Identifier: Apache-2.0
//
// A durable queue of corrections: the records and deliveries that take a job's keyed outputs from
// what the previous code has published to what the present code has. They are computed by
// jobs/deploy/rebuild/output_handover.h.
//
//   state    event                       action                                          next
//   either   a switchover, a rollback    replace the queue, before the version runs      either
//   either   a change in place           append, in the transaction of the change        either
//   queued   the job opens as a shadow   leave it: the next switchover replaces it       queued
//   queued   a step begins               move some to the outputs; run nothing else      queued
//   queued   a step finds it empty       delete the number, and run as usual             none
//   queued   any commit                  advance CORRECTIONS_COMMIT with it              queued
//   queued   it opens after a commit of  drop it, since it may be older than what was    none
//            a release without queues    published; set CORRECTIONS_DROPPED
//   either   an abort or a crash         roll back the queue with the outbox             as before
//
// So each is published once, and before any later output. The queue is a state table ordered by its
// window column. The number CORRECTIONS exists while it may have rows, and counts the appends.
#ifndef LEAT_ENGINE_DEPLOY_CORRECTIONS_H
#define LEAT_ENGINE_DEPLOY_CORRECTIONS_H

#include "runtime/base/buf.h"
#include "runtime/engine/delivery.h"
#include "runtime/engine/store.h"

struct run;

// Appends the stored form of an output, or of a delivery as from delivery_to_row.
void correction_encode(const struct outbox_row *r, struct buf *out);
// Reads that form, and returns false if it is damaged. *r points into `in`.
bool correction_decode(struct bytes in, struct outbox_row *r);

// One append. Set `store`, which must have an open step, and `last_commit`. Zero the rest.
struct corrections_writer {
    struct store *store;
    int64_t last_commit;
    struct state *state;
    int64_t first, n;
};

// Queues an encoded correction. The deletions of an append come before its other corrections.
int corrections_add(struct corrections_writer *w, struct bytes encoded, bool deletes,
                    struct err *e) LEAT_CHECKED;
// Empties the queue. Needs an open step.
int corrections_clear(struct store *s, struct err *e) LEAT_CHECKED;
// Drops the queue unless it is valid after `last_commit`. Needs an open step.
int corrections_drop_if_stale(struct store *s, int64_t last_commit, struct err *e) LEAT_CHECKED;
// Calls `each` for every queued correction.
int corrections_each(struct store *s, int (*each)(void *arg, const struct outbox_row *r), void *arg,
                     struct err *e) LEAT_CHECKED;

// Makes the run publish the queue of its store, if there is one.
int corrections_open(struct run *r, struct err *e) LEAT_CHECKED;
// At the start of a step, moves as many corrections to its outputs as it has room for.
int corrections_publish(struct run *r, struct err *e) LEAT_CHECKED;

#endif
