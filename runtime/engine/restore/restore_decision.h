// SPDX-License-Identifier: Apache-2.0
//
// The operator's one decision after a restore or the loss of a job database. A job meets the
// consequences one after another, so it issues each override (admin_override.h) when it needs it.
// The transitions and invariants are in jobs/restore/restore.h.
#ifndef LEAT_ENGINE_RESTORE_RESTORE_DECISION_H
#define LEAT_ENGINE_RESTORE_RESTORE_DECISION_H

#include "runtime/engine/restore/restore_state.h"
#include "runtime/engine/store.h"

struct job;
struct job_status;
struct plan;
struct plan_source;

struct restore_decision {
    int64_t flags;
    bool has_resolved_outputs, has_resolved_inputs;
    int64_t idle_since;   // when the job first had nothing left to do, by job.ran; 0: not yet
    struct err next_stop; // as in restore_status
};

// What happens to the records that a job has published after its backup.
enum restore_outputs {
    RESTORE_MATCH,
    RESTORE_ROWS, // they are matched by the ids of their rows, some of which an outbox has removed
    // For these reasons they are published again:
    RESTORE_SHARDS,   // an external cluster does not report which shard has written a record
    RESTORE_SNAPSHOT, // a new snapshot of a table does not repeat its changes
    RESTORE_NO_INPUT, // their input is gone, so an equal record would be a new one
};

enum restore_outputs restore_outputs_of(const struct plan *p, bool external);
// Tests whether the source captures the changes of a PostgreSQL table.
bool restore_is_captured(const struct plan_source *s);
// Tests whether the source removes what it has read, so that a restored job cannot read it again.
bool restore_loses_input(const struct plan_source *s);

// Stores the decision, which covers the outputs if its topic is RULING_ALL_OUTPUTS. Needs a step.
int restore_decision_store(struct store *s, struct ruling *r, struct err *e) LEAT_CHECKED;
// Returns 1 if the database has the decision, 0 if not, or an error.
int restore_decision_is_stored(struct store *s, struct err *e) LEAT_CHECKED;

// --- for the job ---

int restore_decision_load(struct job *j, struct err *e) LEAT_CHECKED;
// Tests whether the user has accepted the survey's step for the outputs, which also lists what
// happens to commands. The job does not warn of that again.
bool restore_decision_covers_outputs(const struct job *j);
// Issues the override for an error that would stop the job. Returns whether the job can continue.
// If only the decision is missing, it adds that advice to the error.
bool restore_decision_resolve(struct job *j, struct err *why);
// Ends the matching, and then the restore, when they are over. Call it at the end of a turn, after
// the status was published. Lowers *wait_ms to the time at which it is due again.
int restore_decision_turn(struct job *j, int64_t *wait_ms, struct err *e) LEAT_CHECKED;
void restore_decision_report(const struct job *j, struct job_status *s);

#endif
