// SPDX-License-Identifier: Apache-2.0
//
// The terms of ownership that this process has seen at work on a state log. No I/O.
//
// A new owner may end the connections that earlier owners have left in other systems. Stored data
// cannot say which those are: a backup, a recovered node or a copied directory names the term of an
// owner that is alive elsewhere, and elects its own owner in a higher epoch. So the list exists
// only in memory, and a term enters it only by a trailer that was written while this process ran.
// Such a term has written to the very log that this process fences, and has ended with that fence.
#ifndef LEAT_REPLICATION_WITNESSED_TERMS_H
#define LEAT_REPLICATION_WITNESSED_TERMS_H

#include "runtime/db/commit_gate.h"
#include "runtime/replication/state_log.h"

// A zeroed struct is the initial state.
struct witnessed_terms {
    struct uuid log_id;
    int64_t first_end;     // the log's end when this process first saw it
    int64_t first_mono_ms; // the monotonic time of that moment
    struct commit_terms terms;
};

struct witnessed_trailer {
    struct uuid owner; // the id of the term that wrote the trailer
    int64_t offset;
    int64_t age_ms; // the difference between this process's wall clock and the trailer's time
};

// Notes the result of a survey. Another log empties the list.
void witnessed_terms_survey(struct witnessed_terms *w, const struct state_log_bounds *bounds,
                            int64_t mono_ms);
// Notes a trailer that has been read from the log.
void witnessed_terms_read(struct witnessed_terms *w, const struct witnessed_trailer *t,
                          int64_t mono_ms);
// Begins a term of this process, after its fence. Returns that term and those that it has deposed.
struct commit_terms witnessed_terms_begin(struct witnessed_terms *w, struct uuid owner);

#endif
