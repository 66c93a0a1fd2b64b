// SPDX-License-Identifier: Apache-2.0
//
// Detects a wrong wall clock by a majority vote of the processes, without I/O. A heartbeat may be
// read long after it was written, which makes its sender seem behind, and never ahead. So a process
// only measures who is ahead of it, and learns from their heartbeats whom it is ahead of.
#ifndef LEAT_CONNECT_KAFKA_PROCESS_CLOCKS_H
#define LEAT_CONNECT_KAFKA_PROCESS_CLOCKS_H

#include <stdint.h>

enum { PROCESS_CLOCK_SKEW_MS_MAX = 5000 }; // the same limit as between the nodes of a cluster

// The comparison of this process's clock with the others'. Initialize it to zero.
struct process_clocks {
    int n_others;
    int n_earlier, n_later;       // the others whose clocks are behind this one, and ahead of it
    int64_t earlier_ms, later_ms; // the difference to one of each
};

// Counts a process. `later_ms` is by how much its clock was measured to be ahead of this one, and
// `earlier_ms` by how much it has measured this one to be ahead.
void process_clocks_add(struct process_clocks *c, int64_t later_ms, int64_t earlier_ms);
// Returns whether this clock is ahead of, or behind, a majority of all processes.
bool process_clocks_is_wrong(const struct process_clocks *c);
// Returns by how much this clock is ahead of another; negative if it is behind. Returns 0 if it
// agrees with a majority of all processes.
int64_t process_clocks_skew(const struct process_clocks *c);

#endif
