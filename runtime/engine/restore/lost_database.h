// SPDX-License-Identifier: Apache-2.0
//
// Recovery from the loss of a job database. The new database takes over the producer identity of
// the job's published position (restore/published_position.h). The job reads its inputs up to that
// position as a shadow version does, and discards its outputs. It is then like a database from a
// backup, and drops the records that were published after the position (restore/matching.h).
//
// The states and invariants are in jobs/restore/restore.h.
//
// An outbox in SQLite is read like a topic, by the numbers of its rows. PostgreSQL has no place in
// a position. A job without input topics stops matching when it has first read all its input.
//
// The records of a PostgreSQL outbox are matched by their row's id, among the job's last million
// records in each partition. After a switch, the version that ran last recovers. Until it has,
// other versions are refused, and retired ones answer no queries in its place.
#ifndef LEAT_ENGINE_RESTORE_LOST_DATABASE_H
#define LEAT_ENGINE_RESTORE_LOST_DATABASE_H

#include "runtime/engine/restore/published_position.h"

struct job;

// Tests whether a job has an input, and outputs or sinks that a new database could repeat.
bool lost_database_is_recoverable(const struct plan *p);
// Puts a new database into the state LOST. Needs an open step, which must also set the producer id.
int lost_database_mark(struct store *s, const struct published_position *p,
                       struct err *e) LEAT_CHECKED;
// Puts it into the state NO_POSITION instead. `shards` is the job's former number of shards, or 0
// for a replicated job, whose position may be outdated.
int lost_database_mark_no_position(struct store *s, int shards, struct err *e) LEAT_CHECKED;

// --- for the job, in this order whenever it gets ready ---

// Loads the state, and applies a pending `match` or `accept` to it.
int lost_database_load(struct job *j, struct err *e) LEAT_CHECKED;
// Returns the identity under which the job publishes to an external cluster.
struct uuid lost_database_incarnation(const struct job *j);
// Returns the position that the job has yet to reach, or NULL in the state NONE.
const struct published_position *lost_database_position(const struct job *j);
// Records the counts in `topics`, and how many records could not be read back. Call it
// before the database adopts those counts.
int lost_database_found(struct job *j, const struct publisher_claim *topics, int64_t unread,
                        struct err *e) LEAT_CHECKED;
// Sets the job's mode. Call it before the inputs are opened.
void lost_database_begin(struct job *j);
// Stops the job if there is a risk. Call it after the inputs have been opened.
int lost_database_check(struct job *j, struct err *e) LEAT_CHECKED;
// Gives the error of that check in advance, if all inputs are in PostgreSQL and cannot be opened.
void lost_database_predict_stop(const struct job *j, struct err *out);

// Tests whether the job has reached a published position since it was opened.
bool lost_database_has_recovered(const struct job *j);
// Tests, between steps, whether the job has published nothing and knows of no earlier database. A
// job with entities can learn of one from its events, and `leat outbox accept` then ends this.
bool lost_database_is_unnoticed(const struct job *j);
// Warns if a job that looks new has an output topic with the records of some job. They do not show
// of which, so the job continues. Call it when the outputs have been claimed.
void lost_database_warn_if_possible(const struct job *j);
// Stops looking for the records of rows that the outboxes no longer have. Call it between steps,
// when no input is left.
int lost_database_finish(struct job *j, struct err *e) LEAT_CHECKED;
// Removes the outputs of the open step, unless the state is NONE.
int lost_database_discard(struct job *j, struct err *e) LEAT_CHECKED;
// Leaves the mode if the state has become NONE. If it returns true, open the inputs again.
bool lost_database_end(struct job *j);
void lost_database_close(struct job *j);

#endif
