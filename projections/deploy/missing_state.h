// SPDX-License-Identifier: Apache-2.0
//
// Finds what a new version's database lacks compared with the old version's. Both databases are
// only read, and may be in use.
#ifndef LEAT_PROJECTIONS_DEPLOY_MISSING_STATE_H
#define LEAT_PROJECTIONS_DEPLOY_MISSING_STATE_H

#include "projections/deploy/version_lineage.h"

struct pair;
struct store;

struct missing_state {
    enum input_loss *losses;   // for each source: what only the old version could read
    int64_t parked;            // parked records of the old version that the new one has never seen
    int64_t failed;            // records that failed in the rebuild, but are in the migrated state
    const char *first_failure; // the position and error of the first of those
};

struct missing_rows {
    int64_t old_rows; // the old version's row count; -1: it has no such table
    int64_t missing;  // rows whose key the new version lacks; -1: unknown
    const char *keys; // the first keys that are missing, or NULL
};

// The records of a source's topic or outbox that a job version has never read.
struct missing_input {
    int64_t deleted; // those that were deleted before it began
    bool skipped;    // it has continued after a gap
    bool gone;       // an earlier database of the job may have read records that are now deleted
    bool is_marked;  // they are missing only from the parts of missing_state_marked
    int64_t altered; // records that it has read, but with a value that its schema has changed
};

// Returns whether a node is a from.table. It can miss old versions of rows, but not their last.
bool missing_state_is_captured(const struct plan_node *n);
// Returns whether a node is a source that reads its topic from the first record ever written.
bool missing_state_needs_start(const struct plan_node *n);
// Sets the entry in `out` of each source that has missed records. It scans no job table.
int missing_state_input(const struct plan *p, const char *path, struct missing_input *out,
                        struct err *e) LEAT_CHECKED;
// Flags the operators and tables that had missed records when the database at `path` was migrated.
int missing_state_marked(const struct lineage *l, const char *path, bool *lacking,
                         struct err *e) LEAT_CHECKED;
// Stores those marks in a migration. Call it after the numbers of unchanged parts are copied.
void missing_state_mark(struct pair *p, const struct lineage *l);
// Stores, in the open step of `s`, which inputs have lost records that earlier versions have read.
// Returns their number.
int missing_state_inherit(const struct plan *plan, struct store *s, const char *old_path,
                          struct err *e) LEAT_CHECKED;
// Logs a warning for each input with gaps of which the old version may have read the records. For a
// migration, missing_state_mark does that.
void missing_state_warn(const struct plan *plan, const char *new_path, const char *old_path);
// Finds the operators and tables of `p` that differ from the plan stored in `old_path`. If that is
// NULL, all are new.
int missing_state_lineage(struct lineage *out, const struct plan *p, const char *old_path,
                          struct arena *a, struct err *e) LEAT_CHECKED;
// Returns whether the database exists and has tables migrated from another version.
bool missing_state_is_migrated(const char *path);
// Finds input that only the old version has read, by comparing offsets. It scans no job table.
int missing_state_find(const struct lineage *l, const char *new_path, const char *old_path,
                       struct missing_state *out, struct err *e) LEAT_CHECKED;
// Counts the rows of `table` that only the old version has. `new_path` is NULL before a rebuild.
int missing_state_rows(const char *table, const char *new_path, const char *old_path,
                       struct arena *a, struct missing_rows *out, struct err *e) LEAT_CHECKED;

#endif
