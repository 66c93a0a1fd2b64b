// SPDX-License-Identifier: Apache-2.0
//
// Disaster recovery: restoring a backup, and recovering a job whose database is older than its
// outputs or is lost. A job commits its offsets with its state, so an old database is consistent,
// but the job computes again what it has already published or sent. leat detects this before the
// first step: for each output partition, it compares the number of records that the database has
// produced with the number that the broker has received from the job's producer id. (On an external
// cluster, a progress record has the second number.) If the second is higher, the job stops. Once
// the user approves, the job reprocesses its input and deduplicates its outputs against the topics.
//
//   restored             topics and job database  what the job does
//   the whole directory  are equally old          continues; later records are lost
//   one job (--job)      the topics are newer     stops until `match` or `accept`
//   nothing; it is lost  the topics are newer     recomputes up to its published position
//
// A directory whose topics are on an external cluster is like the second row. In the first two,
// HTTP sinks are paused, and a PostgreSQL sink or slot that is ahead waits for the user too.
//
// Terms:
//
//   match       `leat outbox match`: read the published records back, and drop them when the job
//               produces them again. Messages call a dropped record "withheld"
//   accept      `leat outbox accept`: publish everything from here on, even duplicates
//   repeat      the hash of a published record that the job has yet to produce again
//   published   a job's producer id, the input offsets of one commit, and its count of records in
//   position    each output partition by then. It is stored outside the job's directory
//   divergence  a reason why recomputing may give another state, such as a skipped record
//   risk        a reason why recomputing may lose or repeat results; a "doubt" in messages
//   survey      the list of `leat restore --finish`: each step that waits, with its worst case
//   approval    `--finish --accept`; "decision" in the code. It is stored first. When the restore
//               would stop the job, the job issues the override (engine/admin_override.h) that the
//               user would give, such as `match`. Both are "rulings" in the sense of dlq.h
//
// The flags of a restored or recovering database (engine/restore/restore_state.h). MARKED only says
// that `leat restore` has written the database, and ACCEPTED says that the approval is stored.
//
//   flags      event                                     action                    next
//   any        `leat restore`                            pause the HTTP sinks      MARKED
//   MARKED     the restore causes a stop                 wait for the user         the same
//   any        `leat restore --finish --accept`          resume, accept the sinks  ACCEPTED
//   ACCEPTED   the database is older than its outputs    match, or accept          the same
//   ACCEPTED   a record differs from the published one   publish it, and all later the same
//                                                        records with its key
//   ACCEPTED   PostgreSQL was read beyond the backup     resume those inputs       the same
//   ACCEPTED   the job is idle, and repeats remain       accept                    the same
//   any        it is idle, and the only repeats left     stop matching             the same
//              are commands that it sent to itself
//   any        it is idle, and nothing awaits the user   clear the flags           none
//
// While it matches, a job drops a record that has the key and the value of a repeat, and publishes
// one with another key. The same key with another value stops the job, unless it is ACCEPTED.
//
// A database that replaces a lost one takes over the position's producer id, reads the inputs up to
// the position in shadow mode, and then matches what was published after it. This requires edition
// 4 of the job language (RULE_LOST_STATE). The states:
//
//   state      event                                       action                     next
//   NONE       the database is new, and a position exists  take over the identity     LOST
//   LOST       the topics have nothing of the job                                     NONE
//   LOST       outputs, inputs or history pose a risk      stop, and list the risks   LOST
//   LOST       `leat outbox match`                                                    CONFIRMED
//   NONE       it is new, and the position is of other     stop                       NO_POSITION
//              shards, or of a replicated job
//   not NONE   `leat outbox accept`                        publish all from here on   NONE
//   not NONE   a step                                      discard its outputs        the same
//   not NONE   the inputs are at the position              fire the deadlines that    the same
//                                                          had fired by then
//   not NONE   those deadlines have fired                  read on past the position  NONE
//
// Without a risk, the job recovers without the user. Deliveries to sinks are sent again, since the
// position does not say which were sent. The sinks' replies are not discarded either. They are
// matched against all records of the reply topic, including those from before the position.
//
// Invariants, with the function that asserts each, or that returns an error for stored data:
//
//   1. A restore overwrites no data, and no server starts on half of one. prepare_datadir;
//      version_parse in datadir/datadir.c.
//   2. One job is restored only beside its own topics, and not across a switch of versions or over
//      shards that it would remove. check_topics, check_versions, check_shards.
//   3. A job or shard that the backup lacks does not start empty. replicated_directory_check_plain;
//      for a replicated job, replication/replica_survey.c.
//   4. A database that is older than its outputs runs no step without `match` or `accept`, with two
//      exceptions. One that replaces a lost database starts matching by itself. Newer events in
//      JOB.events cause no stop, since the job applies them. compare_partition, check_ahead.
//   5. Matching drops a record only by deleting a repeat in the same transaction. repeat_consume.
//   6. No new position is taken during matching, or unless the state is NONE. take_position.
//   7. A job recomputes only from an intact position of its own producer id. load_position.
//   8. While it recomputes, it processes no command (lost_database_discard asserts it), and hands
//      over to no other version (rest_in_force in engine/job.c ignores the request).
//   9. The approval resolves only stops with ERR_TAG_DATABASE_OLDER or ERR_TAG_INPUT_AHEAD. It
//      resolves each of the two at most once in a recovery, unless the job is reopened, and the
//      first only if the survey listed the outputs. Any other error stops the job as usual.
//      resolve_outputs, resolve_inputs.
//  10. The flags end with the recovery, so the approval covers no later failure. drop_flags. A
//      later restore withdraws the approval, and so does opening the database with a release that
//      does not know approvals (restore_mark_write, restore_mark_withdraw_decision).
//
// What survives a crash. A recovering job may repeat each of its actions after one:
//
//   VERSION           says DATADIR_RESTORING until a whole restore is synced; run it again then
//   replaced/TIME/    a single job before one rename swaps it in, and its previous files after that
//   meta.db           a higher leader epoch and producer id, for clients that saw later data
//   _leat_numbers     the flags, the state of a lost database, the count of repeats (numbers.def)
//   _leat_repeats     the repeats
//   _leat_rulings     the approval with its reason, and each override
//   published/JOB     the position, replaced atomically about every 5 s while the job has outputs.
//                     It may be old, since the broker's counts show which records came later
//   reused-offsets    the offsets that restored topics assign again; also in _leat_meta. The id by
//                     which a sink's receiver detects duplicates (the delivery id) depends on the
//                     input offset, so a new record at such an offset must get a different id
//   unrestored        in a job's directory: the mark of invariant 3
//
// Where is it decided...? Files without a directory are in engine/restore.
//
//   what a restore writes, in which order     backup/restore/restore.c: run_restore
//   which flags and paused sinks a job gets   the same: mark_jobs; it is written by
//                                             projections/restore/restore_mark.c
//   which producer and schema ids are skipped backup/restore/restored_ids.c: restored_producer_id;
//                                             registry/id_gap.h: id_gap_of_restore
//   which records get new delivery ids        jobs/restore/restored_offsets.c (stored through
//                                             projections/restore/stored_reused_offsets.c);
//                                             reused_offsets.c: reused_offsets_nonce
//   that a job is behind its outputs          engine/output/fencing.c: compare_partition; on an
//                                             external cluster connect/kafka/publish_progress.c:
//                                             check_ahead
//   that PostgreSQL is ahead of the job       connect/postgres/pg_handshake.c: may_start_over;
//                                             sink/sink_session.c there: require_accept
//   which records are read back               fencing.c: read_back; matching.c: readback_add
//   whether a record is dropped               matching.c: is_repeat
//   that a new database replaces a lost one   jobs/restore/position_file.c: position_file_adopt;
//                                             without a position, engine/entities/job_entities.c:
//                                             stop_at_loss, or lost_database_warn_if_possible
//   how it is recomputed                      lost_database.c: lost_database_begin, on_caught_up
//   whether that waits for the user           lost_database_risks.c: lost_database_check;
//                                             divergence.c: divergence_read
//   when a position is stored, and how        position_recorder.c: record; published_position.c
//   what --finish lists and stores            jobs/restore/restore_survey.c: restore_survey_run
//   whether the approval matches or accepts   restore_decision.c: resolve_outputs, by
//                                             restore_outputs_of
//   when matching and the restore end         restore_decision.c: restore_decision_turn
//   whether --finish asks a server            cli/restore/restore_finish.c: survey. The route is in
//                                             api/restore, the command in cli/restore/cmd_backup.c
//   which skips and edits a job keeps         projections/dlq/inherited_actions.c:
//                                             inherited_actions_restore
//   whether the restored code or a file runs  jobs/deploy/file_precedence.c: file_takes_precedence
//
// backup/snapshot.h and backup/repository.h take and store backups. jobs/erasure repeats erasures
// after a restore. datadir/copied_directory.h notices a copy that was made without a restore, and
// connect/backed_up_offsets.h keeps an outbox's rows until a backup has them.
#ifndef LEAT_JOBS_RESTORE_RESTORE_H
#define LEAT_JOBS_RESTORE_RESTORE_H

#include "projections/sinks/sink_queues.h"
#include "runtime/engine/job.h"

struct metadata;
struct restore;

// --- restored_offsets.c: the offsets that restored topics reuse (restore/reused_offsets.h) ---

// Records those offsets. Call it when the whole directory has been extracted.
int restored_offsets_record(const struct restore *r, struct metadata *m,
                            struct err *e) LEAT_CHECKED;
// Gives the store of a job with sinks the offsets in the data directory, or else those of the
// version that `runs`. It also passes on the erasures that restores have applied.
int restored_offsets_inherit(const char *data_dir, const struct plan *p, int runs, struct store *s,
                             struct err *e) LEAT_CHECKED;

// --- restore_survey.c: the action of `leat restore --finish` and POST /v1/jobs/JOB/restore ---

// The survey of one job or shard, with the operator actions that accept all its steps.
struct restore_survey {
    const struct plan *plan;
    const char *db;                  // the path of the running version's database
    bool external;                   // whether the topics are on an external cluster
    const struct job_status *status; // NULL if the job does not run
    struct sink_list live_sinks;     // the sinks as the running job reports them
    const char *reason, *who;        // for the decisions
    // The results. `steps` and `others` are the elements of JSON arrays.
    struct buf steps;
    struct diagnostics objections; // the steps that can do harm
    struct buf others;             // stopped jobs and sinks for which a restore is not the cause
    bool is_recovering;            // the decision is stored, and the job has not caught up
    struct decision *decisions;
    size_t n_decisions;
};

// Fills in the results, and changes nothing. Call restore_survey_deinit even after a failure.
int restore_survey_run(struct restore_survey *s, struct arena *a, struct err *e) LEAT_CHECKED;
// Writes the results as a JSON object. `accepted` says whether the decisions have been stored.
void restore_survey_json(const struct restore_survey *s, bool accepted, struct buf *out);
void restore_survey_deinit(struct restore_survey *s);

// Surveys the job or shard `instance` of a data directory that no server has open, and writes the
// JSON object. Stores the decisions if there is a reason.
int restore_survey_stopped(const char *data_dir, const char *instance, const char *reason,
                           const char *who, struct buf *out, struct err *e) LEAT_CHECKED;

#endif
