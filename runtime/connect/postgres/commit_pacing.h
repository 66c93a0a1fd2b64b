// SPDX-License-Identifier: Apache-2.0
//
// Decides how the changes of a replication stream are batched, without I/O. A commit has a fixed
// cost in the spool, the job and its outputs, which must not be paid for every few records.
//
//   between transactions                      action
//   the server has nothing more to send       commit, then pause
//   changes have kept arriving for 50 ms      commit, and read on
//
// The 50 ms count from a batch's first change. Counted from the previous commit, they would have
// passed during the pause, and the first transaction after it would be committed alone.
//
// The pause is 5 ms, or 100 ms from 2,000 changes a second.
#ifndef LEAT_CONNECT_POSTGRES_COMMIT_PACING_H
#define LEAT_CONNECT_POSTGRES_COMMIT_PACING_H

#include <stdint.h>

// All zero at the start. Times are from the monotonic clock.
struct commit_pacing {
    int64_t n_changes;    // in the open batch
    int64_t first_ms;     // when the first of them arrived
    int64_t committed_ms; // when the previous batch was committed
    bool is_busy;         // that batch had arrived at a high rate
};

void commit_pacing_add_change(struct commit_pacing *p, int64_t now_ms);
// Tests whether the open batch must be committed although more changes are waiting.
bool commit_pacing_is_overdue(const struct commit_pacing *p, int64_t now_ms);
void commit_pacing_committed(struct commit_pacing *p, int64_t now_ms);
// Returns how long to let the server gather changes after the last commit.
int commit_pacing_pause_ms(const struct commit_pacing *p);

#endif
