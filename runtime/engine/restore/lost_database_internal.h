// SPDX-License-Identifier: Apache-2.0
//
// What lost_database.c and lost_database_risks.c share.
#ifndef LEAT_ENGINE_RESTORE_LOST_DATABASE_INTERNAL_H
#define LEAT_ENGINE_RESTORE_LOST_DATABASE_INTERNAL_H

#include "runtime/engine/deadlines/deadline_history.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/restore/lost_database.h"
#include "runtime/engine/deploy/shadow_job_version.h"

enum { STATE_NONE, STATE_LOST, STATE_CONFIRMED, STATE_NO_POSITION }; // these values are stored

// Exists only for a database that has replaced a lost one.
struct lost_database {
    struct job *job;
    int64_t state;
    int64_t unread;  // records published after the position that their topics no longer have
    int64_t shards;  // see lost_database_mark_no_position
    int64_t by_row;  // 1 while records are recognized by their rows (restore/matching.h)
    int64_t missing; // records that the position counts, and their topics never had or have lost
    int64_t paced;   // records after the position that depend on commits or ticks, and get no match
    bool is_uncounted; // an external cluster has no count of the job's records
    struct uuid incarnation;
    struct published_position position;
    struct shadow_hooks shadow;
    struct deadline_history history;
    bool is_in_mode, has_arrived, has_logged;
};

static inline bool is_rereadable(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && n->source.postgres.address == NULL;
}

static inline bool is_external(const struct job *j)
{
    return j->config.publisher->ops->claim != NULL;
}

static inline bool has_other_code(const struct job *j)
{
    return j->lost->position.fingerprint != j->plan->fingerprint;
}

// Returns the sentence about what no operator action can recover, or "".
const char *lost_database_deletions_note(const struct plan *p);
// Stops a job whose code differs from that of the lost database, with all risks about its outputs.
int lost_database_stop_for_code(const struct job *j, struct err *e) LEAT_CHECKED;

#endif
