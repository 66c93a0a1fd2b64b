// SPDX-License-Identifier: Apache-2.0
//
// Output fencing: before its first step a job compares what its database records for each output
// partition with what the partition contains. An earlier step would add outbox rows, and a database
// from a backup could no longer be distinguished from the current one.
//
//   the partition has                   the job    after `accept`          after `match`
//   no fewer records than are marked,   continues
//   and no more than were produced
//   more                                stops      publishes them again    does not (matching.h)
//   fewer                               stops      continues without them  stops
//
// A database that replaces a lost one matches without a request (restore/lost_database.h).
//
// On an external cluster the publisher compares the counts itself, and applies `outbox accept`. For
// `outbox match`, publisher_ops.claim is called twice: to learn the counts, then to confirm them.
#ifndef LEAT_ENGINE_OUTPUT_FENCING_H
#define LEAT_ENGINE_OUTPUT_FENCING_H

#include "runtime/engine/restore/matching.h"
#include "runtime/engine/admin_override.h"

// The state of the check of a job's output topics. Initialize it to zero.
struct fencing {
    // The partitions that disagree with the database. It owns their topic names.
    struct published_range *mismatches;
    size_t n_mismatches, mismatches_cap, n_read;
    struct readback readback;
    int64_t repeats;     // the number of published records that the job has yet to reproduce
    int64_t n_published; // after a refusal: the published records that the database lacks
};

// Checks and claims the outputs. Call it outside of a step and before outputs_open, until it
// succeeds. It applies a pending `accept` or `match`, and leaves only unpublished rows to a pending
// `send` or `drop`.
int fencing_outputs(struct fencing *c, const struct override_context *job, struct outputs *o,
                    struct publisher *p, struct err *e) LEAT_CHECKED;
void fencing_reset(struct fencing *c);

#endif
