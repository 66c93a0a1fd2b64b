// SPDX-License-Identifier: Apache-2.0
//
// A job's erasures: the rows of _leat_erasures (jobs/erasure/erasure.h). Functions that take a job
// run on its thread, between turns.
#ifndef LEAT_ENGINE_ERASURE_ERASURES_H
#define LEAT_ENGINE_ERASURE_ERASURES_H

#include "runtime/plan/erasure/erasure.h"

struct event;
struct job;

// Reads what erasure_header has written, and returns false if it is invalid.
bool erasure_read_header(struct bytes text, struct erasure *x, struct arena *a);
// Returns what an erasure does to each event that it covers.
struct redaction erasure_redaction(const struct erasure *x, struct arena *a);

// Counts all pending erasures again. Call it after a change of existing rows.
int job_erasures_load(struct job *j, struct err *e) LEAT_CHECKED;
// Returns to the count of the last commit. A ready job reads only the rows that are new to it.
int job_erasures_rewind(struct job *j, struct err *e) LEAT_CHECKED;
// Adds the event's erasure, if it has one that is not known yet. Call it within a step.
int job_erasures_note(struct job *j, const struct event *ev, struct err *e) LEAT_CHECKED;
// A job without entities has no erasures.
int job_erasures_list(struct job *j, struct erasure_page *page, struct arena *a,
                      struct err *e) LEAT_CHECKED;
// Marks the erasures up to this sequence number as purged. Call it within job_transact.
int job_erasures_mark(struct job *j, int64_t through, int64_t now, struct err *e) LEAT_CHECKED;

// Applies the entity's next event to `f` with `evolve`, and changes nothing in the job.
// For an entity that the job does not declare, it only counts, and there is nothing to replace.
int job_entity_fold(struct job *j, struct entity_fold *f, const struct batch_record *event,
                    struct err *e) LEAT_CHECKED;
// Replaces the entities' states in one commit. Returns LEAT_EAGAIN, and changes nothing, if one of
// them has a later version by now, and LEAT_ESTOPPED if it has an earlier one.
int job_entities_replace(struct job *j, const struct entity_fold *folds, size_t n,
                         struct err *e) LEAT_CHECKED;

#endif
