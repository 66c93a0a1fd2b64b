// SPDX-License-Identifier: Apache-2.0
//
// Previews what starting a job file would do to the existing data, for `leat plan`. Read-only, so a
// server may be running.
//
// Under one `version`, these edits need a higher one or --from-now: a new column of a captured
// table whose rows already have values there, a change of an output that cannot be corrected, and
// code that fails on stored rows. Adding `:sort()` or `ordered = true` to a changelog needs a
// higher version. So does an added or removed :sort whose id another would take over, which :name
// prevents.
//
// If changelog() is added for existing rows, :into and :aggregate need a new version, and so does a
// topic that the job already writes, if there are rows to retract. A new topic gets the rows of a
// new view, but not those of a table.
#ifndef LEAT_JOBS_DEPLOY_DEPLOY_PREVIEW_H
#define LEAT_JOBS_DEPLOY_DEPLOY_PREVIEW_H

#include "projections/jobfile.h"
#include "runtime/jobs/deploy/deploy.h"
#include "runtime/jobs/deploy/rebuild/input_gaps.h"
#include "runtime/jobs/deploy/rebuild_pause.h"
#include "runtime/jobs/deploy/retained_input_ranges.h"
#include "runtime/jobs/deploy/job_versions.h"
#include "runtime/jobs/deploy/external_cluster_preflight.h"
#include "runtime/jobs/upgrade_report.h"
#include "scripts/script.h"

struct preview {
    const char *file;
    struct plan *plan;
    const char *backfill; // advice for new outputs that lack the existing rows, or NULL
    struct arena arena;
    struct job_versions versions;
    enum version_start start;
    struct err refused;         // why the job cannot start, if `start` is VERSION_REFUSED
    struct err sink_removed;    // why the change must wait for a removed sink; code 0: it need not
    int against;                // the job version that the file is compared with; 0: none has run
    struct rebuild_pause pause; // whether the running version would pause for the build
    struct jobfile_comparison c;
    struct upgrade_report upgrade;
    struct retained_input left;     // the input records still retained for a rebuild
    struct input_gaps gaps;         // tables and state that a rebuild would leave incomplete
    struct partial_results partial; // results that lack records, apart from those in `gaps`
    const struct external_config *external; // NULL unless the job would run on an external cluster
    const struct external_config *cluster;  // like `external`, but only for `deployment`
    struct deployment deployment;           // the decision, for a job with automatic versions
    struct cluster_check found;             // the preflight checks of the external cluster
};

// Loads a job file with the parameters and schema registry of `like`, or else the code of `like` if
// it has any. Returns NULL on failure.
struct plan *preview_load(const char *file, const struct script_options *like, struct err *e);
// Validates o->plan, and compares it with the job version that ran last. Initialise o->arena first.
// A plan with automatic versions is replaced by one with its stamp.
int preview_compare(struct preview *o, const char *data_dir, struct err *e) LEAT_CHECKED;
// Finds the deleted input records that the job would miss. With an external cluster, the caller
// must set o->found first.
int preview_check_inputs(struct preview *o, const char *data_dir, struct err *e) LEAT_CHECKED;
// Logs the differences that are warnings, before `p` is applied to the database at `path`. That of
// an output that is not corrected is left to output_handover_open.
void preview_log_warnings(const struct plan *p, const char *path);

bool preview_same_version(const struct preview *o);
// Returns whether the job file needs a rebuild, which reads the inputs again from their start.
bool preview_is_rebuild(const struct preview *o);
// Returns whether the job has sinks, and would send them the results of all its retained input.
bool preview_delivers_history(const struct preview *o);
bool preview_has_class(const struct preview *o, enum upgrade_class class);
// Estimates how long a rebuild would take to read the retained input; -1: unknown.
int64_t preview_rebuild_ms(const struct preview *o);
void preview_deinit(struct preview *o); // also frees o->plan
// Appends the object that `leat plan --json` prints.
void preview_json(const struct preview *o, struct buf *out);

#endif
