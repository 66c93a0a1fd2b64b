// SPDX-License-Identifier: Apache-2.0
//
// Fills a job's progress log (job_progress.h) on the job's thread. To cover a time, the job notes
// the ends of a source's partitions after that time, and waits until it has committed them.
#ifndef LEAT_ENGINE_PROGRESS_PROGRESS_TRACKER_H
#define LEAT_ENGINE_PROGRESS_PROGRESS_TRACKER_H

struct job;

// Notes the ends of the sources that do not cover the wanted time yet. Call it before a step.
void progress_tracker_begin_turn(struct job *j);
// Logs what the job has committed and published. Returns whether the log has changed.
bool progress_tracker_end_turn(struct job *j);
// Frees j->tracker and empties the log, because the job's inputs are being replaced or closed.
void progress_tracker_reset(struct job *j);

#endif
