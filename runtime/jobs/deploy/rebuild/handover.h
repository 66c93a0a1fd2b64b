// SPDX-License-Identifier: Apache-2.0
//
// Decides whether one version of a job may take over from another, and performs that handover. It
// needs only the two job databases, so a server (rebuild.h) and `leat test` run the same code.
// Both versions must be halted at the same offsets.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_HANDOVER_H
#define LEAT_JOBS_DEPLOY_REBUILD_HANDOVER_H

#include "runtime/jobs/deploy/job_versions.h"
#include "runtime/jobs/deploy/rebuild/output_handover.h"
#include "runtime/jobs/deploy/rebuild/shadow_host.h"

// The two versions. In a rollback, the "new" one is the version that takes over again.
struct handover {
    const struct plan *plan;                 // of the new version
    const struct plan *old_plan;             // NULL: it is loaded from the old version's database
    int from;                                // the number of the old version
    bool back;                               // this is a rollback
    const char *data_dir;                    // has both databases, at job_version_path
    char *old_path;                          // the old version's database
    const char *new_path;                    // the new version's database
    struct store *store;                     // the new version's store
    struct shadow_host *shadow;              // runs the new version
    int64_t now_ms;                          // the wall clock
    struct catalog *catalog;                 // the schema registry, or NULL
    struct corrections_summary *corrections; // gets what keyed outputs are sent; may be NULL
    struct diagnostics *warnings;            // the objections that the edition waives
    struct buf *stale_outputs;               // as in output_handover_find_stale; may be NULL
};

// What was found while the new version caught up.
struct handover_findings {
    bool hold; // the user has given --hold
    const struct switch_report *report;
    const struct job_status *status; // of the new version
    const char *own_input;           // as from table_diff_own_input, or NULL
    const char *tables;              // as from table_comparison_objection, or NULL
    bool tables_uncompared;          // as from table_comparison_has_failed
};

// Tests whether RULE_CHANGE_CHECKS applies to a handover from the database at `old_path` to `p`.
bool handover_is_checked(const struct plan *p, const char *old_path);
// Replaces `out` with the reasons why the handover needs a user's approval. Also
// replaces h->warnings, which handover_perform logs.
void handover_objections(const struct handover *h, const struct handover_findings *f,
                         struct diagnostics *out);
// Fills h->corrections without changing anything, if that is cheap.
void handover_preview(const struct handover *h);
// Copies the old version's commands and the queues of its sinks, and queues the differences of the
// keyed outputs. Call it on the thread of `job`, which is the new version.
int handover_perform(const struct handover *h, struct job *job, struct err *e) LEAT_CHECKED;
// For a version that starts without shadow mode: queues the changes that take the keyed
// outputs from the rows of the version that it replaces to its own. May be repeated.
// It needs only the plan, the directory, the store, the catalog and the clock of `h`.
int handover_at_once(const struct handover *h, const struct job_versions *v,
                     struct err *e) LEAT_CHECKED;

#endif
