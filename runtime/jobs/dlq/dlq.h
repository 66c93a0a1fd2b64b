// SPDX-License-Identifier: Apache-2.0
//
// A job's dead-letter queue, which keeps the order of each key. A record that fails is rolled back
// and stored with its error ("parked"), and the job continues. It locks the keys and rows that it
// would have used. Later records that need such a lock are parked too, and run in arrival order
// once the failed one has been reprocessed or skipped. This header explains the mechanism, and
// declares the actions of `leat dlq` and the routes. Paths are below runtime/, or begin with /.
//
// Terms
//
//   class        the kind of a record's own error, such as `lua`. Other errors are the system's
//   entry        the operator at which a record entered the plan. A retry runs from there again
//   derived      made by the job itself, such as a window's result or a timer; also called "born"
//   resource     what can be locked: a record's own key at its entry, a key of an operator with
//                state, a row of a table, or a key of a published changelog
//   tracing      recording which resources each record uses. A "touch" is one such use
//   probe        a second run of a failed record, which is rolled back, to find its resources
//   lock owner   a parked record in the lock table. Its rank is its place in arrival order
//   overtaken    not applied, since a later record wrote what it overwrites, or its row expired
//   kept         parked without having failed, because of another version of the job
//   action       an operator action: a user's retry, overwrite, skip, edit or undo. The code calls
//                it a "decision", or a "ruling" if it is about a whole input, output or sink
//   dead letter  the copy of a failed record in the topic errors.dead, with its error in headers
//   suspect      the record that was running when the process crashed
//
// The code calls a resource an "entity", which is unrelated to the `entity` operator. The column
// `holds`, the rule `row-holds` and the setting hold_constant_keys mean locks. The state `sequence`
// and the fields `behind` mean blocked, and the outcome `cured` means reprocessed. An outcome's
// `held_by` is the blocked record that failed next. The number `spent:ID` says what is already
// published for a record.
//
// States
//
//   a record that             is parked as                         and blocks others
//   fails: missing (a row)    retry, and final once the delays     unless park = "record"
//                             of errors.retry are used up
//   fails: decode, schema,    final                                likewise, but before edition 5
//   number                                                         only if park = "key" is written
//   fails: any other class    final                                unless park = "record"
//   needs a locked resource   sequence                             always
//   is kept                   final                                always, unless it has an error
//                                                                  class, whose row then applies
//
//   state              event                                          next state
//   retry              next_at has come                               (runs)
//   sequence           no earlier lock conflicts any more             (runs)
//   final, overtaken   a user asks for a retry or an overwrite        retry, due at once
//   (runs)             it succeeds                                    the row is deleted
//                      it fails                                       retry or final, by class
//                      an earlier parked record blocks it             sequence
//                      it is overtaken, and no overwrite was asked    overtaken
//   any                a user skips it, with a reason                 skipped: locks are released
//   retry, final,      a newer version of its changelog row arrives   skipped
//   overtaken
//   any                a user edits its value                         unchanged
//   skipped            a user undoes the skip                         final
//
// With park = "stop" a failure stops the job instead, as do errors.limit parked records. A dead
// letter is published when a failure first makes a row final or overtaken, and never for a record
// that only waits.
//
// A table with a history also stores the past versions of its rows. If a changelog feeds such a
// table, a failed version of a row stays parked, but lets newer versions pass (it is "bypassed").
// Once a newer version has been applied, the failed one is "outdated": a retry adds it to the
// history, and leaves the current row unchanged. Three kinds of parked rows have their own rules:
//
//   - A sink's failed delivery has the class `sink`, and blocks its key in the sink's queue.
//   - A failed command blocks nothing. If it came over HTTP, it may also have no lock owner and not
//     count towards the limit (engine/entities/failed_requests.h).
//   - A failed event of an `entity` operator always blocks, and cannot be skipped or edited.
//
// Invariants, each with the function that asserts it, or that refuses with an error
//
//    1. Only a record's own error parks it (parking_add asserts).
//    2. Parked rows change only inside a transaction of the job database (jf_inside refuses).
//    3. Each parked row that the job can run has a lock owner, except a failed request, and each
//       owner that is blocked has a row (parking_is_sound, parking_retry, review_waiting assert).
//    4. Between records, tracing is on exactly while there is a lock owner, so a job without parked
//       records does not pay for locks (parking_is_sound asserts).
//    5. No record takes effect while an earlier one has a conflicting lock (parking_admit refuses;
//       enqueue asserts that each lock's queue is in rank order). Exceptions: a record that creates
//       the row that the earlier one was missing, and the backfill of a state migration, which
//       ignores locks and keeps parked what the old version has parked (job_mode.mirrors).
//    6. A record is blocked only by one of a lower rank, so there is no deadlock (search asserts).
//       It stores the lock that it waits for, so it still has a blocker after the step.
//    7. A key's timers, windows and ttl keep their place among its records. What becomes due for a
//       locked key after the lock's owner arrived is postponed until the last such owner has
//       released its locks (tracer_resume asserts). When a parked record runs, each operator uses
//       the watermark that it had when the record first reached it.
//    8. No parked record overwrites what a later record has written (parking_admit refuses), unless
//       a user has asked for that, it is a command, or it has read a value that is exempt from
//       locks, such as a counter.
//    9. A blocked record is never retried out of turn (decision_may_retry refuses).
//   10. A suspect runs alone only after a crash has been counted for it (suspect_count asserts).
//   11. A bulk action that completes has an outcome for each selected record (bulk_run asserts).
//
// What survives a crash
//
// A parked row, its removal and its dead letter commit with the step's offsets, so each happens
// once. An action only changes rows, in a transaction of its own, and the job's next step runs the
// record. So actions also work on a job that is stopped, and without a server.
//
// `leat dlq retry` writes to the job database itself, unless a server has it open. In that case
// job_client_decide (cli/job) sends the actions to the server over HTTP. The route calls
// job_submit_actions, which has the job's thread run job_decide between steps (hosted_job_ask).
//
//   _leat_parked     the record, its error, state, edited value, blocker and locks; skipped records
//   _leat_writes     while records are parked, the rank of the last write to each resource
//   _leat_outbox     dead letters that the relay has yet to publish
//   _leat_journal    the actions, for replay, undo and other versions of the job
//   _leat_numbers    a suspect's crash count, permission to overwrite, what is already published
//   VERSION.flight   beside the database: the running record. It is never synced
//
// The lock table is a copy in memory, which parking_load reads at the start and after an aborted
// step. A bulk action stores no progress: run again, it selects the records that are left.
//
// Where it is decided (a bare file name is in engine/dlq)
//
//   is the error the record's?           engine/class.h class_of
//   does the step wait, repeat or stop?  engine/step.c step_judge; overrun.h for a slow statement
//   how is a failed record undone?       engine/run/run.c run_enter
//   where is it parked and rerun?        engine/job_process_record.c park_source, job_retry;
//                                        engine/job_park.c park, job_run_again
//   does the limit stop the job?         engine/job_step.c check_limits
//   is it retried, and when?             parking.c decide, wait_for_row, parking_retry
//   does a newer version replace it?     parking.c supersede
//   has it crashed the process?          suspect.c suspect_is_guilty, after three crashes;
//                                        flight.h; jobs/dlq/flight_file.c
//   which resources does it use?         engine/run/run_trace.c tracer_probe
//   which of them does it lock?          engine/run/run_lock_policy.c lock_policy_decide;
//                                        parking.c set_locks
//   does it block others, and which?     parked_record_locks.c record_locks_apply, search
//   when does a blocked record run?      parking.c review
//   is a timer or window postponed?      parked_record_locks.c record_locks_defer;
//                                        engine/run/run_postponed.c tracer_resume
//   is a retry overtaken?                dlq_conflict_check.c parking_admit. Other retries out of
//                                        order are reported by engine/run/run_reordering.c
//   is there a dead letter, with what?   parking.c parking_add, failed_again; dead_letter.c
//   what does an action change?          decision.c decision_apply, from engine/job_decide.c;
//                                        engine/sinks/delivery_actions.c for a delivery
//   is an edit accepted, and merged?     jobs/dlq/edit_parked_records.c dlq_edit_check;
//                                        edited_value.c edited_value_restore
//   which records does a user select?    jobs/dlq/parked_set.c matches; error_cause.c cause_of
//   how fast, and with what outcome?     jobs/dlq/bulk_retry_edit_skip.c bulk_pace_step,
//                                        poll_record; server/dlq/dlq_task.c in the background
//   what does another version do?        engine/deploy/kept_records.h keeps records parked;
//                                        /projections/dlq/inherited_actions.c copies and undoes
//                                        skips and edits; jobs/deploy/parked_retry.h retries
//   how are rows stored and read?        /projections/parked.c; dlq_derived_record.h; in
//                                        /projections/dlq, parked_file.h and pooled_format.h
//   how does a user reach them?          cli/dlq, api/dlq and jobs/actions/bulk_job_submit.h; in
//                                        jobs/dlq, decisions.h and parked_transfer.h (the JSON),
//                                        parked_id.h (shards) and job_deserializer.h (schemas)
#ifndef LEAT_JOBS_DLQ_DLQ_H
#define LEAT_JOBS_DLQ_DLQ_H

#include "runtime/engine/dlq/decision.h"
#include "runtime/jobs/dlq/parked_set.h"

// --- preparing edits (edit_parked_records.c) ---

// Validates an edit, since a mistyped id would overwrite an unrelated event: the new value must
// keep the original's `type` field, and the field that contains the record's key.
// Returns LEAT_EEXISTS if it seems to be a different event, and LEAT_EDECODE if only the original
// is JSON. Call parked_set_decode on `row` first.
int dlq_edit_check(const struct parked_set *l, const struct parked_row *row, struct bytes value,
                   struct arena *a, struct err *e) LEAT_CHECKED;

struct dlq_edit {
    struct bytes find;  // the string to replace in each original value; BYTES_NULL: the whole value
    struct bytes value; // the text that replaces `find`, or the whole new value
    bool force;         // skips dlq_edit_check on the new values
};

// Computes parked_record.new_value of the selected records, for bulk_run to store. Deselects those
// that do not contain m->find.
int dlq_edit_chosen(struct parked_set *l, const struct dlq_edit *m, struct err *e) LEAT_CHECKED;
void dlq_edit_choose_edited(struct parked_set *l);
// Prepares an undo that includes skipped and reprocessed records. A record that cannot be undone is
// deselected, or with `by_id` is an error.
int dlq_edit_choose_undone(struct parked_set *l, bool by_id, struct err *e) LEAT_CHECKED;

// --- the rate limit of a bulk action (bulk_retry_edit_skip.c) ---

enum {
    BULK_PACE_RATE_MAX = 1000000,
    BULK_PACE_BATCH_MAX = 1000,
    BULK_PACE_STOP_MS = 5000, // the longest wait for the job once a stop is requested
};

struct bulk_pace {
    int64_t left;       // failed records not yet submitted to the job
    int64_t rate;       // records per second; 0: as fast as the job retries them
    int64_t timeout_ms; // how long the job may take to retry one batch
    bool strict;        // after a timeout, send no more records
    bool stopping;
    int64_t due_ms;      // when the next batch of records may be sent
    int64_t deadline_ms; // the deadline for retrying the current batch; 0: not set yet
};

struct bulk_pace_action {
    enum {
        BULK_PACE_SEND,
        BULK_PACE_WAIT,
        BULK_PACE_DONE,
        BULK_PACE_STOPPED,
        BULK_PACE_STUCK
    } kind;
    int64_t n; // records to send, or milliseconds to wait
};

// Decides what to do next, without I/O. `untried`: the job has yet to retry the previous batch.
//
//   the previous batch  and                                       bulk_pace_step returns
//   has been retried    no record is left                         DONE
//                       a stop was requested                      STOPPED
//                       the next batch is due                     SEND
//                       the next batch is not due                 WAIT until it is due
//   is not retried yet  the timeout has not expired               WAIT, and poll again
//                       timed out, and a stop was requested       STOPPED
//                       timed out, and `strict` is set            STUCK
//                       timed out otherwise                       as if retried, from now on
//
// After n records, the next batch is due n / rate seconds later. Lost time is not made up, so a
// slow job never gets a burst.
struct bulk_pace_action bulk_pace_step(struct bulk_pace *p, bool untried, int64_t now_ms);

// --- retrying, editing or skipping the selected records (bulk_retry_edit_skip.c) ---

enum { BULK_TIMEOUT_MS = 60000 };

struct bulk_counters {
    int64_t done; // failed records that the bulk action has handled
    int64_t outcomes[DLQ_OUTCOMES];
    int64_t may_be_late;                 // reprocessed records that may have been late
    int64_t blocked_ran, blocked_failed; // formerly blocked records that ran, and that failed
};

struct bulk {
    struct parked_set *parked;
    bool edit, retry; // whether to replace each record's value, and to retry it
    bool overwrite;   // retry a record even if it overwrites newer data
    enum render_scope render;
    const char *reason;    // the reason for skipping the records; NULL: do not skip
    struct bulk_pace pace; // the caller sets rate, timeout_ms and strict
    // Stores retries, edits or skips atomically. Returns 1 if the job is not running at the moment.
    int (*submit)(struct bulk *s, const struct decision *d, size_t n, struct err *e);
    // Returns an error if the job has stopped, so that waiting for it is pointless. May be NULL.
    int (*check)(struct bulk *s, struct err *e);
    // Called several times a second. Returning false stops the bulk action.
    bool (*should_continue)(struct bulk *s);
    struct bulk_counters counters;
    size_t settled; // index in parked->rows up to which outcomes are final
    size_t sent;    // index in parked->rows up to which actions are submitted
};

// Runs the bulk action to its end. Returns LEAT_ECANCELED if should_continue has stopped it. The
// counters and outcomes are valid after an error too.
int bulk_run(struct bulk *s, struct err *e) LEAT_CHECKED;

void bulk_counters_json(const struct bulk_counters *t, struct buf *out);
// Appends the record's id and the outcome of its retry, edit or skip to a JSON array.
void bulk_outcome_json(const struct parked_record *r, struct buf *out);

#endif
