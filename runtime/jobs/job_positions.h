// SPDX-License-Identifier: Apache-2.0
//
// Reports to the broker how far the jobs of a data directory have read. The offsets come from
// the job databases, so they include jobs that have stopped, that fail to load, or that this server
// was started without, unless positions.jobs leaves them out.
#ifndef LEAT_JOBS_JOB_POSITIONS_H
#define LEAT_JOBS_JOB_POSITIONS_H

#include "runtime/broker/storage/compaction_reader_positions.h"

// Adds the input offsets of each job to `out`. Fails on a transient read error. A damaged job
// database is left out, because the job cannot resume from it anyway.
//
// A takeover may discard a replicated job's last commits, and the job then reads their input again.
// So this waits until the offsets are confirmed (db/commit_gate.h). It returns LEAT_EAGAIN if that
// takes too long, or if this process does not own a replicated job now.
int job_positions_list(const char *data_dir, struct positions *out, struct err *e) LEAT_CHECKED;

#endif
