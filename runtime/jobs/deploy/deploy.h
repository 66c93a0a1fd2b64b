// SPDX-License-Identifier: Apache-2.0
//
// Deploying a job: how edited code replaces the running code, without losing or repeating an
// output. Paths are below runtime/, except projections/, operators/ and scripts/. A bare file name
// is in jobs/deploy or in its subdirectory rebuild.
//
// Each operator has a fingerprint of its constants, its code and everything upstream. A job
// database stores its plan and its code, and an edit is compared with those. There are three ways:
//
//   in place   The version keeps its database. The new code is loaded and checked while the old
//              one runs, which then stops between two steps. One transaction migrates the file.
//   rebuild    Blue-green deployment. A new version, with a database of its own, reads the input in
//              shadow mode while the old one runs. Then both halt at the same offsets, are
//              compared, and the new one takes over. A rollback does the same with the database and
//              the stored code of an earlier version.
//   at once    A new version that needs no shadow mode, as with rebuild = { outputs = "publish" },
//              runs at once and publishes everything. The old database serves queries until the
//              new one has caught up.
//
// The user chooses between the first way and the others by changing `version`. From edition 5 of
// the job language (plan/editions/editions.h), a job without `version` has automatic versions:
// deployment_decide chooses a method and a number, and adds them to the code as its *stamp*.
//
// The outputs of shadow mode are compared and then discarded, even those that the old code never
// produced. Only *unpublished* outputs and *corrections* (see below) are published after a switch.
//
// TERMS. Older words that released names, stored names and failpoints keep are in brackets.
//
//   shadow mode      A version follows the offsets and the event time of the running one, its
//                    *primary*, and publishes nothing ["mute", "following"]. It has no HTTP routes.
//   switchover       The moment at which the new version takes over; "switch" for short.
//   handover         What moves with it: sink queues, commands, pending items and corrections.
//   state migration  A rebuild that recomputes only what has changed, in a *backfill*, and copies
//                    the rest from a snapshot of the old database ["carry"].
//   question         What a user must accept before an automatic version is deployed at all.
//   objection        A difference or a risk that is found after a build. The switch then *waits
//                    for an answer* ["held"], which is --accept. --hold is an objection on request.
//   pending item     A timer, deadline, buffered record, open window or unmatched join record. Its
//                    *fate* at a switch is to continue, or to be suppressed, published or lost.
//   unprocessed      A record that the primary still has parked, or an item that it has yet to
//                    fire. An item that either has set has an *unprocessed cause* ["debt"].
//   unpublished      An output that the shadow has produced from an unprocessed record or item. It
//                    is stored, and published after the switch ["owed", _leat_owed].
//   suppressed       An item that will fire without outputs, since the old version has published
//                    them ["muted"]. A parked record can be *already published* too ["spent"].
//   firing bound     The event time up to which an operator has fired its items. For windows, it is
//                    the watermark minus the grace period. engine/horizon.h has a different bound.
//   kept record      One that the shadow parks only because the primary has it parked.
//   correction       An upsert or tombstone that takes a keyed topic or sink from the old code's
//                    rows to the new code's.
//   draft; sketch    A version's database that has never run; the summary of a plan for comparing.
//   spool            The file that buffers rows from PostgreSQL until the job has processed them.
//
// STATES of a rebuild (switchover_step), for each shard:
//
//   state          old version        new version  event                           next state
//   BUILDING       runs               shadow mode  it has caught up twice          QUIESCING
//   QUIESCING      drains its outbox  shadow mode  the old one is quiesced         CATCHING_UP
//                                                  the attempt times out           BUILDING
//   CATCHING_UP    is halted          catches up   no objection, or accepted       SWITCHING
//                                                  as above, but another shard is  AWAITS_SHARDS
//                                                  not ready
//                                                  an objection                    AWAITS_ANSWER
//                                                  an obstacle, a timeout, or a    BUILDING
//                                                  slow comparison of tables
//   AWAITS_ANSWER  runs               shadow mode  a user accepts or retries, or   BUILDING
//                                                  newly parked records are gone
//                                                  another shard has switched      QUIESCING
//   AWAITS_SHARDS  runs               shadow mode  the other shards are ready      QUIESCING
//                                                  more records have failed        QUIESCING
//                                                  a user gives --hold             BUILDING
//   SWITCHING      is halted          is halted    `versions` is replaced          the end
//                                                  the file was not replaced       BUILDING
//
// The new version catches up twice because the old one may get far ahead during the long first
// pass. An attempt times out after 3 s, which doubles with each failed attempt, up to 48 s. If it
// is uncertain whether `versions` was replaced, both versions stay halted and the write is retried.
// An *obstacle*, such as an outbox that cannot be published, blocks the switch even with --accept.
// At the end the server stops both versions, and starts the new one as it would after a crash.
//
// If the two versions cannot share the spool or an outbox table that they read, the old one is
// *paused*: it publishes its remaining outputs, and then only serves queries for the whole build.
// The build of an automatic version is abandoned if the new version stops, or if the switch would
// have to wait for an answer while the old version is paused.
//
// INVARIANTS, and the functions that assert them. One marked "error" depends on stored data, so its
// check returns an error.
//
//    1. Only the version that the file `versions` names as running publishes. A shadow never opens
//       its output topics (job_outputs_open), and a version that needs shadow mode never starts
//       without it (hosted_job_check, error).
//    2. A build is for another version than the running one (rebuild_new, state_migration_start),
//       and begins only while that one still runs (version_files_begin, error).
//    3. A shadow reads no record that its primary has not committed (bound_input).
//    4. A switch begins only while the old version is quiesced, the new one has halted and
//       reported, and there is no obstacle (check_switch). It happens once (rebuild_tick).
//    5. No switch passes an objection, unless a user has accepted it or another shard has switched
//       (check_switch).
//    6. No shard switches while another one is not ready, unless one has switched (check_switch).
//    7. An automatic version recomputes nothing from incomplete input without a question
//       (edit_verdict_find). A decision always gives a version and its code (deployment_decide).
//    8. A pending item has exactly one fate. It continues or is suppressed only if the new version
//       still has it, and its outputs are published only if it has fired there. An item with an
//       unprocessed cause is never lost (apply_fate).
//    9. Unpublished outputs are released only by a version that has just taken over, before its
//       first input record (unpublished_outputs_release_rest).
//   10. A change in place is applied whole or refused. One that changes or deletes stored results
//       needs --from-now or the permission to drop them (upgrade_allowed, error).
//   11. A build that starts over deletes only a draft (version_files_drop_draft, error).
//   12. A rollback is refused if the job reads an outbox table whose rows can be read only once:
//       one in PostgreSQL, or one whose rows it deletes or marks (rebuild_check_rollback, error).
//
// WHAT SURVIVES A CRASH, in data/jobs/JOB or in the directory of a shard:
//
//   versions       Which version runs, serves queries, is being built, is kept or was rolled back;
//                  --hold and --accept; the *deployment record*, which has a count of deployments
//                  and the digest of the code to run (datadir/job_path.h). The file's atomic rename
//                  is the commit point of a switch. Before it the old version still runs. Once one
//                  shard has renamed its file, the other shards must follow.
//   current.db     A symbolic link for other programs, which follows `versions` (job_roles_write).
//   N.db           The plan and the code of version N, and _leat_upgrades for changes in place. A
//                  shadow commits its comparison (_leat_unmatched), its unpublished outputs
//                  (_leat_owed) and its firings (_leat_pending) with its offsets, and resumes
//                  there. The queue of corrections and the marks of suppressed items are here too.
//   deployed.db    The code of a version that is wanted but does not run (deployed_code.h).
//   old.tmp,       A state migration, which does not survive: it starts over unless seed.tmp has
//   seed.tmp       been renamed to N.db.
//
// The state in the table above, the objections and the shards' votes are only in memory, and are
// found again. So is a question about a job file.
//
// WHERE IS IT DECIDED ...
//
//   which code is to run?
//     the file or the stored code    file_takes_precedence (file_precedence.h); in server/deploy,
//                                    deployment_record.h, job_roster.c and older_file.c
//     on which shards, and when      deployed_job_roll_out (server/deploy/deployed_job.h); between
//                                    processes, its neighbours code_*.c, deployment_thread.c and
//                                    level_gate.c. watch.h notices saved files
//   what an edit needs?
//     what has changed               differences_find (projections/deploy/differences.h), from
//                                    sketch.h, plan/plan_fingerprint.c and scripts/host/behavior.c
//     which tables and state it hits lineage_trace (projections/deploy/version_lineage.h);
//                                    edit_reach.h, operator_ids.h, retained_input_ranges.h
//     an automatic version's method  edit_verdict_find (edit_verdict.h): choose_method and ask.
//     and its questions              settle (server/deploy/automatic.c) enforces the questions
//     in place, or refused           upgrade_allowed (projections/deploy/upgrade.c). upgrade_apply
//                                    migrates, with view_upgrade.h, new_results.h and
//                                    watermark_floors.h there. Also stale_outputs.h, parked_retry.h
//     a rebuild, or at once          job_versions_decide (job_versions.h), called by decide_start
//                                    (server/deploy/deploy_job_versions.c). For a start at once,
//                                    fallback_reader.h and server/deploy/outbox_drain.c
//   how a version is built?
//     its life cycle and its files   rebuild_tick (rebuild.h); version_files.h, which also prunes
//     whether the old one pauses     rebuild_pause_of_version (rebuild_pause.h); oldest_reader.h
//     how far the shadow reads       shadow_limit (engine/deploy/shadow_job_version.h), from
//                                    projections/deploy/primary_version_reader.h
//     which records it parks         kept_records_enter (engine/deploy/kept_records.h); skips and
//                                    edits are inherited (projections/dlq/inherited_actions.h)
//     what is copied or recomputed   state_migration.h, backfill.h, backfill_firings.h and
//                                    projections/deploy/copy_unchanged_state.h
//     when query indexes are created at its first catch-up (projections/tables/deferred_indexes.h)
//   that a switch waits for an answer?
//     handover_objections (handover.h) lists the objections, and conclude (switchover.c) waits if
//     there is one. In a job older than edition 4 (RULE_CHANGE_CHECKS), some, such as those of
//     add_risks, are only warnings. drop_accepted drops those that an accepted question covers. The
//     evidence, most of which build_report (shadow_host.c) gathers, is about:
//     differing outputs and tables   output_comparison.h; table_comparison.h, which runs
//                                    projections/deploy/table_diff.h
//     lost input                     input_gaps.h, projections/deploy/missing_state.h
//     parked records                 parked_match.h, overtaken_records.h
//     others                         pending_report.c, version_checks.h, correction_gaps.h
//   that a switch happens?
//     obstacles; the other shards    find_obstacle (rebuild.c); shard_stance_of (shard_agreement.h)
//                                    on the votes of server/deploy/shard_votes.h
//     the switch itself              write_switch (rebuild.c): handover_perform, then
//                                    version_files_switch
//     that a build is abandoned      automatic_abandon (server/deploy/automatic.h)
//   what is published after it?
//     which outputs are unpublished  keep_if_unpublished (shadow_host.c). They are stored by
//                                    projections/deploy/shadow_version_outputs.h, and released by
//                                    engine/deploy/unpublished_outputs.h, before any correction
//     the fate of a pending item     fate_of (pending_handover.c), with firing_bounds.h and
//                                    pending_splits.h. Operators report their items through
//                                    engine/deploy/pending_items.h, which also suppresses them, and
//                                    operators/cache/stored_pending_items.h lists the stored ones
//     which rows are corrected       output_handover_queue (output_handover.h), with
//                                    engine/deploy/output_listing.h and corrections.h
//   what a rollback returns to?      server_go_back (server/deploy/deploy_job_versions.c); with
//                                    automatic versions, decide_rollback (deploy.c)
//
// The commands and routes are in cli/deploy and api/deploy. server/deploy/deploy_commands.c runs
// them, and deploy_report.h there describes the results. jobs/hosted_job.c starts a version, and
// scripts/code_items.h stores its stamp. deploy_preview.h, preview_text.h and
// external_cluster_preflight.h serve `leat plan`, and rehearsed_switch.h serves `leat test`.
//
// The other files support those above. Pending items are matched with operator_successors.h and
// old_timers.h, logged by engine/deploy/pending_log.h, and stored by shadow_pending_items.h. That
// is in projections/deploy, as are these: change_refusal.h words a refusal; check_rows.c and
// debezium_backfill.h test and fill new columns; protobuf_names.h finds renamed fields; view_diff.h
// and view_outputs.h publish a changed view; current_rows.h and version_pair_databases.h read rows.
#ifndef LEAT_JOBS_DEPLOY_DEPLOY_H
#define LEAT_JOBS_DEPLOY_DEPLOY_H

#include "runtime/jobs/deploy/edit_verdict.h"

struct external_config;

struct deployment_request {
    const struct plan *plan; // the code, loaded for the shard. Its stamp is ignored
    const char *data_dir;
    const struct external_config *external; // the cluster that has the inputs, or NULL
    struct cluster_check *inputs;           // describes inputs that are elsewhere, or is NULL
    struct deploy_wish wish; // in a rollback, `plan` only names the job and the shard
    bool is_unattended;      // no person has asked, so new schemas alone are applied only in place
};

// A zeroed struct is empty.
struct deployment {
    struct buf code; // with its stamp, unless a rollback leads to a job that declares its version
    int version;
    int runs;        // the version that runs, or 0
    int free;        // the lowest number above all that the shard has
    bool is_known;   // the shard has this stamp already
    bool keeps_code; // the running code stays
    struct edit_verdict verdict;
};

// Decides how code with automatic versions is deployed (deploy.c has the rules). It only reads.
// Call deployment_deinit after a failure too. A rollback without an earlier deployment fails with
// LEAT_ENOTFOUND.
int deployment_decide(struct deployment *out, const struct deployment_request *request,
                      struct err *e) LEAT_CHECKED;
void deployment_deinit(struct deployment *d);
// Loads the code of `p` again with the operator ids of the database at `path`, for a comparison.
int deployment_load_matched(const struct plan *p, const char *path, struct plan **out,
                            struct err *e) LEAT_CHECKED;

// Orders the deployments that the shards of a job have decided on. All take the highest.
int deployment_rank(const struct deployment *d);
// Appends the JSON fields "decision" and "questions".
void deployment_json(const struct deployment *d, struct buf *out);
// Appends the effects and questions as `leat plan` prints them.
void deployment_text(const struct deployment *d, const char *job, struct buf *out);

#endif
