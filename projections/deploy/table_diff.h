// SPDX-License-Identifier: Apache-2.0
//
// Compares the tables of two versions of a job by primary key, and decides whether the changes
// between the versions explain a difference. Both databases must be at the same input offsets.
//
// These explain a difference:
//
//   - The table or something upstream has changed, now or earlier in place.
//   - Some records are parked in only one version, and the new table lacks no more rows than that.
//   - The inputs have lost records, which is an objection of its own.
//   - changes { latest = true } feeds the table, so its rows depend on commit boundaries.
//
// The row counts, examples and `columns_not_compared` are reported under `comparison.tables`.
#ifndef LEAT_PROJECTIONS_DEPLOY_TABLE_DIFF_H
#define LEAT_PROJECTIONS_DEPLOY_TABLE_DIFF_H

#include "projections/deploy/version_lineage.h"
#include "runtime/base/buf.h"
#include "runtime/plan/plan.h"

struct table_diff;

// Takes a read snapshot of both databases, so the jobs may continue writing. No table rows are read
// yet. Any error is returned later, by table_diff_run. `vanished` is NULL, or has a note for each
// node that uses a field that has left its schema. Nothing explains differences after it.
struct table_diff *table_diff_open(const struct plan *p, const char *new_path, const char *old_path,
                                   const char *const *vanished);
// Reads all rows and releases the snapshots. Call it once, from any thread. Appends to `json` an
// array with an object for each table that both versions have, and to `unexplained` a phrase for
// each unexplained difference.
int table_diff_run(struct table_diff *d, struct buf *json, struct buf *unexplained,
                   struct err *e) LEAT_CHECKED;
// Returns a phrase such as "from 3 to 4 (nulls)" if the edition changes a rule of the job, or NULL.
const char *table_diff_edition_change(struct table_diff *d);
// Tests whether a purge has changed the events or histories of the old version.
bool table_diff_is_purged(const struct table_diff *d);
// Makes a running table_diff_run fail soon. Called from another thread.
void table_diff_cancel(struct table_diff *d);
void table_diff_free(struct table_diff *d); // accepts NULL

// What a new version has changed. The flags are by node, and cover all that is upstream of it.
struct version_changes {
    struct lineage lineage;
    bool *is_edited;   // the code or the settings differ
    bool *may_differ;  // that, or the old version has run with other code, schemas or rules
    bool was_upgraded; // a change has been applied to the old version in place
};

int table_diff_changes(const struct plan *p, const char *old_path, struct arena *a,
                       struct version_changes *out, struct err *e) LEAT_CHECKED;
// Appends the name of a topic that the job both reads and writes, if the old version may have
// written it differently.
int table_diff_own_input(const struct plan *p, const char *old_path, struct buf *topic,
                         struct err *e) LEAT_CHECKED;
// Returns whether no change since the old version can affect what the job writes to its topics.
bool table_diff_has_same_outputs(const struct plan *p, const char *old_path);

#endif
