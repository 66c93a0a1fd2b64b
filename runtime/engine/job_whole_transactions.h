// SPDX-License-Identifier: Apache-2.0
//
// Transactional consistency: a step ends only between two transactions of its source, so readers of
// the job database see each of them whole or not at all. It applies to the partitions that have
// source_partition_ops.compacted_end, and never changes the order in which records are merged.
//
// The records of a transaction have one timestamp in all of those partitions, and timestamps never
// decrease. So the step is at a boundary if every head is later than all records that it has read.
// The stable ends are a boundary too. There is none in the part of a log that is compacted.
//
// A step that outgrows its memory spills: it writes its buffers into the open SQLite transaction,
// as it would before a commit, and continues with its next part.
//
//   the step is   event                                action
//   at a boundary any cap is or was reached            commit
//   inside        the cap of time or of records; a     continue
//                 suspect; another input has no head
//   inside        a cap of memory; time is held        spill, and continue
//   inside        a record stops the job               abort; repeat the step up to its last
//                                                      boundary, if it had one, and then stop
//   inside        the limit of parked records; a       commit: a change of the transaction is
//                 record overran (overrun.h)           parked, so it cannot be whole
//   inside        job_interrupt                        abort
//
// Versions in shadow mode are exempt. They serve queries only at their primary's offsets.
#ifndef LEAT_ENGINE_JOB_WHOLE_TRANSACTIONS_H
#define LEAT_ENGINE_JOB_WHOLE_TRANSACTIONS_H

#include <stdatomic.h>
#include <stdint.h>

#include "runtime/base/err.h"

struct input_part;
struct job;

struct whole_transactions {
    atomic_bool interrupted; // job_interrupt has been called
    int64_t end_at;          // the records after which a repeated step ends; 0: no such limit
    // The remaining fields describe the open step.
    bool enabled;
    bool wants_end;     // a cap has been reached
    bool spills;        // the present part is not the last
    bool canceled;      // it is interrupted, or is to be repeated at once
    uint64_t n_spills;  // the number of parts before the present one
    int64_t newest;     // the latest timestamp that it has read; INT64_MIN: none
    int64_t boundary;   // its number of records at the last boundary
    int64_t part_start; // its number of records when the present part began
    int last;           // the index of the partition that it has read last
};

void whole_begin_step(struct job *j);
// Notes that the partition's head has been processed.
void whole_note_record(struct job *j, const struct input_part *p);
// Tests whether the present part ends before the next record. `wanted`: a cap has been reached.
bool whole_ends_part(struct job *j, bool wanted);
// Sets `spills` after the records of a part. After an error, the step must be aborted. The error
// is LEAT_ECANCELED if it has set `canceled`.
int whole_decide(struct job *j, struct err *e) LEAT_CHECKED;

#endif
