// SPDX-License-Identifier: Apache-2.0
//
// The reasons why a job's state may differ from what its present code computes from its inputs.
// The published position carries them, since they are lost with the job database.
#ifndef LEAT_ENGINE_RESTORE_DIVERGENCE_H
#define LEAT_ENGINE_RESTORE_DIVERGENCE_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

struct job;
struct plan;
struct plan_node;

enum divergence {               // these values are stored
    DIVERGED_DEADLINES = 1,     // deadlines have fired between records
    DIVERGED_CODE = 2,          // the code was changed in place
    DIVERGED_CARRY = 4,         // state was migrated from another version
    DIVERGED_SUPPRESSED = 8,    // an earlier version has published items that are still pending
    DIVERGED_DEAD_LETTERS = 16, // records or deliveries were skipped, edited or dropped
    DIVERGED_LATE = 32,         // records were late because of the clock or of other partitions
    DIVERGED_RESUMED = 64,      // an input was resumed at another position, or in another topic
    DIVERGED_SET_BACK = 128,    // the job's time was set back
    DIVERGED_PAUSED = 256,      // a sink is paused
    DIVERGED_REPLACED = 512,    // an input has lost records that the job or an earlier version read
};

// The stored result of a `resume` that has only added partitions, and so has skipped no record.
#define RULING_NEW_PARTITIONS "each new partition is read from its start"
// SQL that tests whether a row of _leat_rulings is a `resume` that may have left out records.
#define RULING_MAY_SKIP_SQL                                                                        \
    "what = 'resume' AND result IS NOT '" RULING_NO_EFFECT "'"                                     \
    " AND result IS NOT '" RULING_NEW_PARTITIONS "'"

// Tests whether it matters to state, tables or sinks between which records the deadlines fire.
bool divergence_by_deadlines_is_possible(const struct plan *p);
// Returns a node whose kept results depend on the order between the source's partitions, and those
// of other sources, if they share a key or a row, which the plan does not show; or NULL.
const struct plan_node *divergence_by_partitions(const struct plan *p, int source);
// Call these in a step: before the job's first round of deadlines, and when deadlines fire.
int divergence_note_first_round(struct job *j, struct err *e) LEAT_CHECKED;
int divergence_note_firing(struct job *j, struct err *e) LEAT_CHECKED;
// Gives the bits of the last commit, between steps, for a position with that `deadline_clock`.
int divergence_read(struct job *j, int64_t deadline_clock, int64_t *bits,
                    struct err *e) LEAT_CHECKED;
// Appends a list of what can make the recomputed state, tables and deliveries differ: the reasons
// in `bits` other than SUPPRESSED and PAUSED, and the plan's dependence on the clock or on timing.
void divergence_list(const struct plan *p, int64_t bits, struct buf *out);

#endif
