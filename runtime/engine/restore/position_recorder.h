// SPDX-License-Identifier: Apache-2.0
//
// Stores a job's published position (published_position.h), between steps.
//
//   state     event                                        action                       next
//   any       the job starts, and the stored position      store that of the database   current
//             is of another producer or of other code
//   current   a step has outputs                           set a timer                  outdated
//   outdated  the timer is due, and the job is settled     encode the last commit       pending
//   pending   the outputs of that commit are durable       store that position          current
//   any       the job closes                               both at once, if possible
//   any       the job diverges (divergence.h)              update the stored position   the same
//
// A position is updated before the commit that diverges has any effect on topics or sinks.
// A position may be old: the broker counts the producer's records, so the later ones can be found.
// A job therefore continues if it cannot store one. Without outputs it need not store any.
#ifndef LEAT_ENGINE_RESTORE_POSITION_RECORDER_H
#define LEAT_ENGINE_RESTORE_POSITION_RECORDER_H

#include "runtime/base/buf.h"
#include "runtime/engine/restore/divergence.h"

struct job;

// Initialize it to zero.
struct position_recorder {
    bool has_started, has_warned;
    bool is_missing;           // the stored position is of another producer or of other code
    bool has_racing_deadlines; // see divergence_by_deadlines_is_possible
    int64_t suspected;         // the kinds of divergence that may have arisen since the last update
    int64_t late;              // the job's count of late records after its last step
    int64_t divergence;        // that of the stored position, as of the last update
    int64_t commits;           // the job's count of commits at that time
    int64_t records_out;       // the job's count of outputs at the last position
    int64_t due;               // when the timer is due, by job.ran; 0: it is not set
    struct buf pending;        // an encoded position that waits for its outputs, or empty
    int64_t pending_row;       // the id of the last outbox row of that position
    int64_t pending_clock, pending_divergence; // its deadline_clock and its divergence
};

// Call it when the job has become ready, before it publishes anything.
void position_recorder_start(struct job *j);
// Updates the position if the job may have diverged, also by a cause in `suspected`. Call it after
// a step or an operator action, before anything is published.
void position_recorder_update(struct job *j, int64_t suspected);
// Tests whether the position may need an update before the open step's outputs are published.
bool position_recorder_must_update(const struct job *j);
// Call it at the end of each turn. Returns after how many ms it is due again, or INT64_MAX.
int64_t position_recorder_turn(struct job *j);
void position_recorder_close(struct job *j);

#endif
