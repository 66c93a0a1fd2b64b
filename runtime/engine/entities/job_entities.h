// SPDX-License-Identifier: Apache-2.0
//
// Event sourcing in a job's steps. Deciding a command is equivalent to reading its events from
// JOB.events in the same step: they run through the plan, and they move that source's position and
// watermark (event_log.h). A rebuild and a replay therefore treat JOB.events as an ordinary input.
// They only move the position in JOB.commands, and read nothing there.
//
// Invariants:
//
//   1. No command is decided while JOB.events has an event that the job has not applied.
//   2. Commands have no event time and no watermark. They are merged with other inputs by the time
//      that their events get.
//   3. A result is written after its record has succeeded, in the same transaction.
//   4. A failed command locks nothing, and only its newest copy is parked. A failed event always
//      locks its entity, and cannot be skipped or edited.
//   5. A commit's count of records has the events by which the position moved, and no commands.
//   6. A job that has lost its database, and does not recover from a published position, sends no
//      command (command_topics.h) that is dated up to its last event: the lost database has sent
//      those, and their results may be forgotten or expired. If it has other outputs, it first
//      waits for `leat outbox accept`.
//   7. A new event gets type tags only if all earlier ones have them. A job that has events from an
//      earlier edition, or imported ones, thus never mixes their strings with decimals and times.
//   8. A new event gets an id only if all earlier events of the job have one, imported ones aside.
//      Deliveries have otherwise been identified by positions, and an older backup would not know
//      from where on they no longer are.
//
// The functions that take a job need j->entities, unless they say otherwise.
//
// In a job with timers, windows or a `ttl`, the events of a command may first be applied on trial,
// so that a refusal or failure does not advance event time.
#ifndef LEAT_ENGINE_ENTITIES_JOB_ENTITIES_H
#define LEAT_ENGINE_ENTITIES_JOB_ENTITIES_H

#include "runtime/engine/job_parts.h"

// Returns NULL if the plan has no entities. The job's run must be open.
struct job_entities *job_entities_new(struct job *j);
void job_entities_free(struct job_entities *x);
// Returns to the last commit.
int job_entities_load(struct job *j, struct err *e) LEAT_CHECKED;

// Limits the commands that the next step may read. Returns 1 if more events have become durable,
// which the turn should report before it takes a step.
int job_entities_bound(struct job *j, struct err *e) LEAT_CHECKED;
// Tests whether decided events have yet to be read back. It accepts any job.
bool job_entities_unsettled(const struct job *j);
// Returns for how long the job expects the next command after a commit, or 0. Until then it puts
// off the work of an idle job, a commit of the relay's marks and a checkpoint, whose syncs that
// command would wait for. It accepts any job.
int64_t job_entities_expect_ms(const struct job *j);
// Adds what job_entities_bound has found, the failed requests and the refusals. It accepts any job.
void job_entities_report(struct job *j, struct job_status *s);

// Called before a partition's head runs. Sets *omit if it must not run. Returns 1 if the job stops
// before it.
int job_entities_before(struct job *j, struct input_part *p, bool *omit,
                        struct err *e) LEAT_CHECKED;
// Called when a record that entered at `node` has failed and is rolled back. Returns true if the
// failure is the refusal of a command, so that the record has succeeded. It accepts any job.
bool job_entities_refuse(struct job *j, int node, const struct err *why);
// Called when a record or its retry has succeeded.
int job_entities_succeeded(struct job *j, struct err *e) LEAT_CHECKED;
// Called when the head has been run, parked or omitted.
int job_entities_after(struct job *j, struct input_part *p, struct err *e) LEAT_CHECKED;
// Advances the watermark to the events that have been decided. Call it between records.
int job_entities_move_time(struct job *j, struct err *e) LEAT_CHECKED;
// Returns the partition whose watermark the unread head of `p` has moved. It accepts any job.
const struct input_part *job_entities_timed_part(struct job *j, const struct input_part *p);
// Tests whether the record that has just failed is an event that cannot be applied to its entity.
// It accepts any job.
bool job_entities_must_stop(const struct job *j, const char *entry);

// Stores the account of the event topic, deletes expired results, and removes repeated commands
// from the step's outputs (invariant 6).
int job_entities_write(struct job *j, struct err *e) LEAT_CHECKED;
// Returns the open step's count of records for the commit log. It accepts any job.
int64_t job_entities_records(const struct job *j);
// Tests whether the job has lost its database, has no position, and awaits `leat outbox accept`.
// It accepts any job.
bool job_entities_is_unplaced(const struct job *j);
// Frees the working copies of large states, between steps. It accepts any job.
void job_entities_release(struct job *j);

#endif
