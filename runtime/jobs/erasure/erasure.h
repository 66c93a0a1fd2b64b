// SPDX-License-Identifier: Apache-2.0
//
// Erasure of personal data from an event-sourced job (the "right to be forgotten"), by redacting
// its log in place. It has two steps. A command erases an entity, which only records the fact.
// Later `leat purge` removes the values from the job's topics, database and copies, and reports
// what stays. In a job without entities, a purge removes the remains of deleted rows.
//
// TERMS
//
//   entity      An object, such as a customer, whose state the `entity` operator computes from its
//               events. A command to it is *decided* once the job has processed that command.
//   personal    The fields of an entity's events that an erasure sets to null. The user declares
//               them in the job file, as in entity "customer" { personal = { "email" } }.
//   erasure     The header `leat.erase`, which ctx:erase() gives to its command's last event. It
//               *covers* the entity's events up to and including that one. Applying the event adds
//               a row to _leat_erasures, so a rebuild and a recomputed database know it too.
//   purge       A resumable task on the job's owner, which completes the *pending* erasures.
//   preview     The work of all stages without their writes (--dry-run). It is never stored.
//   redaction   A list of offsets whose records are blanked, or whose fields become null; or a
//               range that is removed. Each node applies it as compaction does, by writing a new
//               copy of each segment and replacing the old one.
//   trial       A replay of the erased entities' events, as they are and redacted. It shows whether
//               the job accepts the nulls, and which rows and versions depend on the fields.
//   finding     The hash of an erased value, or of a cell that depends on one, that stays in the
//               job. Later purges search for it again. A value that does not identify a person,
//               such as a city or a value that others have too, is reported once and not stored.
//   confirmed   Committed, and in a replicated job also in the state log (db/commit_gate.h).
//   purge mark  A number in the file `versions`, which makes every copy drop its older pages. A
//               process that has done so, and has deleted its leftover files, reports `swept`.
//   list        The erasures of a job, exported for a restore (`leat purge --export`).
//   quarantine  The state of a restored job until a *private run*, a server without ports, has
//               applied its list and purged. Stored as `erasing`; elsewhere it is called "held".
//
// STAGES
//
//   stage     work                                              ends when
//   check     Records which erasures and which commands the     the job has applied and published
//             purge covers. Runs a preview.                     those events, and accepts the nulls
//   versions  Deletes all other versions, which have read the   only the running version has a
//             original events. A rebuild starts again later.    database
//   rows      Reads the covered events in bounded rounds.       all of that is committed and
//             Rewrites states, histories, results, parked       confirmed
//             records and the journal. Searches what stays for
//             the values. Submits the redactions.
//   topics    Removes the decided commands. Each node rewrites  every member of the in-sync set has
//             its segments, and deletes the truncated or        done so; other nodes are reported
//             damaged segment files that it has saved.
//   database  Rewrites the database and the spool (VACUUM),     no reader needs an old page
//             and empties their write-ahead logs.
//   copies    Deletes leftover files. Raises the purge mark,    every process that responds and
//             which starts a snapshot in the state log, and     follows the log has swept its copy
//             removes the part of the log that precedes it.
//   done      Marks the erasures as purged, stores the report.
//
//   event               in `check`                          in a later stage
//   finished            `versions`; a preview: `previewed`  the next stage
//   failed              `failed`: nothing has been changed  the same stage, after a backoff
//   crash or failover   the same stage, in the next owner   likewise
//   the code changed    the same stage                      `versions`: more may be personal now
//
// Deployments are refused during a purge. If the purge has stalled, a change in place is allowed,
// and so is a new version if the job has stopped or the error is permanent, since new code may be
// the only way to continue (purge_check_deployment).
//
// WHAT A PURGE DOES NOT REACH
//
// Live rows and queued deliveries are reported as `kept`, and never changed: views and outputs
// depend on the rows, and a delivery may be the very request that deletes the data elsewhere. A
// node that is down, a damaged segment or an unknown file is *not reached*; such a node applies the
// redactions when it returns. If anything is `kept` or not reached, the data may still exist, and
// `leat purge` exits with code 4. Places *outside* are only listed: backups, input and output
// topics, sinks, consumers, other jobs, ids, callers and idempotency keys, the server's log, and
// free disk blocks.
//
// INVARIANTS
//
// [Brackets] name the function that asserts each. (Parentheses) name those that enforce one that
// depends on stored data or on other processes; tests/e2e/erasure tests them.
//
//   1. Nothing is changed before `check` has passed, and a stage is confirmed before its work
//      begins [purge_assert_may_change]. The purge then continues by itself, skipping no stage,
//      until it is done, or reports what it waits for [purge_step, purge_run_store].
//   2. A purge changes only what one of its erasures [list_erasures] covers by its entity, its
//      input position or the trial; what belongs to a decided command; and what is deleted or only
//      diagnostic. The search for erased values can exempt some of those from the change, or add
//      to the report. Finding a value anywhere else never causes a change.
//   3. A redaction keeps offsets, timestamps, epochs, batch boundaries, producer state, and the
//      bytes of every other record. Applying it again changes nothing (redactor_apply).
//   4. A redaction never touches a record that was appended after it, even at a reused offset,
//      since it names leader epochs too (redactor_apply, partition_check_epoch).
//   5. No node that knows a redaction serves or passes on the original record, and each removes it
//      from its disk (partition_set_redactions, partition_redact). Only older metadata brings it
//      back: that of a backup, or of the one surviving node from which `leat nodes recover`
//      recreates a cluster. The list exists to repeat the erasures in those cases.
//   6. The findings about an event's values are confirmed before that event is redacted, since the
//      values are unknown afterwards [erased_events_submit].
//   7. No erased value is written to a redaction, a report, a list, the audit log or the server's
//      log (describe_row, erased_events_refuse, erasure_list_write_item, trial_run).
//   8. The report calls a place clean only after that place has confirmed it (purge_read,
//      purge_await_redactions, await_processes). Every later purge names again what stays, and
//      removes it if it can (purge_load_findings).
//   9. An erasure is pending in a database until that database, or the version that it has
//      replaced, has been purged [purge_run_store]. It is pending again when `personal` gains a
//      field (IS_PENDING).
//  10. No unread command is removed (limit_to_decided), and an idempotency key keeps preventing a
//      repeat (rule_for_result). The preview names each parked record that is removed.
//  11. A quarantine is durable before the restored files are in place (quarantine_job,
//      run_restore). After a failure or a kill, the next start repeats the private run.
//  12. A quarantined directory is not served, by an earlier release either, and commands do not
//      show its data [send_erasures]. Only the private run or --serve-unerased ends that. The run
//      refuses to end it if the job's list has been lost (restore_quarantine_find_lost).
//  13. A listed erasure happens at most once in a job's history. One that had nothing to erase
//      counts too, so it never hits a later entity with that id (is_due).
//  14. The internal command that repeats an erasure has a token that only its private run knows
//      [send_command]. Any other copy of the command does nothing.
//  15. An export contains every list that was restored, or warns of a loss (erasure_export_run).
//
// WHAT SURVIVES A CRASH
//
//   erasures          their events in JOB.events; _leat_erasures adds `purged_at`
//   stage and report  `purge` in _leat_meta; `purge_done` keeps the last report during a `check`
//   findings          `erasure_findings` in _leat_meta (2 MiB at most); `purge:*` in _leat_numbers
//   redactions        the broker's metadata. Nothing on disk marks a segment as redacted: reads
//                     apply the redactions until this process has checked the segment
//   purge mark        jobs/JOB/versions; the last one that this process has swept, in `purged`
//   quarantine        jobs/JOB/erasures and `erasing`, unapplied-erasures.JOB, a suffix in VERSION
//   restored lists    what had nothing to erase: `applied_erasures` in _leat_meta
//
// WHERE IT IS DECIDED (a bare name is in this directory; LAYER/name is in that layer's erasure/)
//
//   which fields are personal?     operators/entities/entity.c: the setting `personal`
//   what does ctx:erase() record?  operators/entities/command.c; plan/erasure.h;
//                                  engine/erasures.c: job_erasures_note, erasure_redaction
//   which erasures are pending?    projections/erasure_table.c: IS_PENDING
//   may a purge start or resume?   server/purge_task.c: check_may_begin, resume, and the `work` of
//                                  each stage; api/purge_routes.c; cli/cmd_purge.c
//   which stage is next?           purge_state.c: purge_step
//   what does this purge cover?    purge_run.c: purge_run_fix_scope
//   which events are redacted?     erased_events.c: erased_events_locate; purge_rows.c: run_round
//   what is an entity's new state? purge_rows.c: replace_states
//   are the nulls accepted?        purge_rows.c: fold_slice; trial.c: after_event
//   which row versions change?     projections/history_purge.c: purge_key; trial.c: trial_run
//   what do system tables lose?    record_rules.c: rule_for_parked and others; purge_records.c
//   which dead letters are blank?  dead_letter_sweep.c: classify_letter
//   does a value match?            erased_values.c: search_text; shared_values.c: grade
//   what is reported as kept?      value_search.c: search_row; event_findings.c: search_record;
//                                  server/purge_memory.c; purge_report.c: purge_report_is_clean
//   what is outside?               server/purge_outside.c: purge_note_outside
//   which versions are deleted?    server/purge_versions.c: inspect
//   which nodes are waited for?    server/purge_topics.c: node_to_wait_for
//   how does a record change?      runtime/record/redaction: redact_record; runtime/log/redaction;
//                                  runtime/broker/storage/redactions.h, which has the rules
//   when is a file rewritten?      purge_database.c: rewrite_database; connect/spool_purge.c
//   which words leave an index?    projections/search/search_index.c: search_index_rewrite
//   which files are deleted?       server/leftover_files.c: classify_file
//   can a program still read one?  db/db_deletion.h
//   which copies are waited for?   server/purge_copies.c: find_pending; replication/purge_mark.h
//   what is in a list?             erasure_export.c: erasure_export_run; erasure_list.h;
//                                  api/job_erasures_route.c; cli/erasure_commands.c
//   is a restored job served?      restore_quarantine.c: quarantine_job; server/private_run.c:
//                                  prevents_start. private_run.h has the states
//   is an erasure repeated?        erasure_replay.c: is_due; operators/entities/restored_command.c
//
// The stages below run on the purge's own thread, and reach the job in short calls of
// hosted_job_ask. Each can be repeated. In a preview a stage changes nothing and waits for nothing,
// but makes the same notes, and fails if the purge must not begin.
#ifndef LEAT_JOBS_ERASURE_ERASURE_H
#define LEAT_JOBS_ERASURE_ERASURE_H

#include "runtime/engine/erasure/erasures.h"
#include "runtime/jobs/hosted_job.h"

struct server;

struct purge {
    struct server *server; // only for the stages in runtime/server/erasure
    const struct job_host *host;
    struct hosted_job *job;
    const atomic_bool *is_server_stopping;
    bool is_preview;
    bool is_check;        // whether it is the preview within a real purge, whose notes nobody reads
    int64_t id;           // the time of its start, or one more than the previous purge's id
    int64_t through;      // the sequence number of the last erasure that it covers, or -1
    int64_t commands_end; // the offset before which commands are removed
    bool has_unconfirmed_findings; // whether any were stored after the last purge_confirm
    struct erased_events *checked; // the events that `check` has read, if they are one round
    // Restored erasures without events to erase. They cover only refused and parked commands.
    struct erasure_page absent;
};

enum purge_outcome {
    PURGE_REMOVED,   // it is gone, or in a preview it will be
    PURGE_KEPT,      // the job still has it, such as a live row or a queued delivery
    PURGE_UNREACHED, // it may have the values, and was not changed
    PURGE_OUTSIDE,   // likewise, but no purge reaches it, so this one is complete without it
};

// A line of the report. Notes with the same outcome, kind and name add up. When a stage is
// repeated, it must note again what stays (purge_report_begin).
struct purge_note {
    enum purge_outcome outcome;
    const char *kind; // a code, such as "table", "sink", "topic", "version" or "node"
    const char *name;
    int64_t count;      // rows or records; -1: unknown
    const char *item;   // one of them, such as a row's key or a parked record's id; may be NULL
    const char *advice; // what it means and what to do, in a sentence; may be NULL
};

// The advice of the kind "possible_copy": an ambiguous value next to the id of an erased entity.
#define POSSIBLE_COPY_ADVICE                                                                       \
    "These have the id of an erased entity, and an erased value that others can have too. "        \
    "Check now whether it is a copy: later purges do not know the value."

// As many pending erasures as fit in memory with their values. A purge has at least one round,
// which may be empty.
struct purge_round {
    const struct erasure *erasures;
    size_t n_erasures;
    struct erased_values *values;
    const struct event_findings *findings;
    bool is_last;
};

// Returns a key that identifies the entity in a hash map.
struct bytes erasure_entity_key(struct bytes entity, struct bytes id, struct arena *a);

// --- for stages ---

void purge_note(struct purge *p, const struct purge_note *note);
// Asserts invariant 1. Call it before a change that cannot be undone.
void purge_assert_may_change(struct purge *p);
// These three return LEAT_ECANCELED once the purge must leave this process.
int purge_progress(struct purge *p, int64_t done, int64_t total, struct err *e) LEAT_CHECKED;
// Sleeps briefly, and shows `why` meanwhile.
int purge_wait(struct purge *p, const char *why, struct err *e) LEAT_CHECKED;
// Stores the notes so far, and waits until all commits of the job are confirmed.
int purge_confirm(struct purge *p, struct err *e) LEAT_CHECKED;

// --- stages ---

// For each round: reads its events, replaces states and histories, calls purge_records, confirms,
// and submits the redactions of the events.
int purge_rows(struct purge *p, struct err *e) LEAT_CHECKED;
void purge_free_checked(struct purge *p);
// Clears the system tables and the dead letters, and finds the round's values in what stays.
int purge_records(struct purge *p, const struct purge_round *r, struct err *e) LEAT_CHECKED;
int purge_database(struct purge *p, struct err *e) LEAT_CHECKED;

#endif
