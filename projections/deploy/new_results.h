// SPDX-License-Identifier: Apache-2.0
//
// Aggregates that gain or lose results in place, with --from-now.
//
// The upgrade's transaction rewrites every state row with an empty accumulator for each new result.
// The database then looks as if the job had always had these results, so a crash leaves the old job
// or the new one, and any release can read the state. Existing table rows have NULL or the default
// in a new column. SQLite adds columns only at the end, so a table is recreated to put one
// elsewhere. The same serves any table whose columns get another order.
//
// With automatic versions, an aggregate can lose results instead, and a table can lose columns.
// Only the old plan can read the old accumulators, so the database must have its code.
//
// SQLite keeps the undo log of a statement in memory, so no statement changes more than a few rows.
//
// In a sliding window, a new result also counts the earlier records in the window if an existing
// result has the same argument.
#ifndef LEAT_PROJECTIONS_DEPLOY_NEW_RESULTS_H
#define LEAT_PROJECTIONS_DEPLOY_NEW_RESULTS_H

#include "projections/deploy/sketch.h"

struct db;

struct new_results {
    const bool *is_new;  // for each result; NULL unless the layout differs only by new results
    const char *names;   // those of the new results, with commas
    const char *refusal; // why the state cannot gain them; NULL if it can
    bool has_other_changes;
};

// Finds the results that node `i` of `is` has gained.
struct new_results new_results_find(const struct sketch *was, const struct sketch *is, int i,
                                    struct arena *a);

struct lost_results {
    const bool *is_lost; // for each result of the old aggregate
    const char **names;  // those of the lost results; NULL-terminated
    const char *refusal; // why the state cannot lose them; NULL if it can
    bool has_other_changes;
};

// Finds the results of node `i` of `old` that its namesake in `now` lacks. Returns NULL unless the
// layout differs only by them, and `now` has automatic versions.
const struct lost_results *lost_results_find(const struct plan *old, int i, const struct plan *now,
                                             struct arena *a);

// Rewrites the state of all aggregates that have gained or lost results.
int new_results_convert_states(struct db *db, const struct sketch *was, const struct sketch *is,
                               struct arena *a, struct err *e) LEAT_CHECKED;
// Recreates a table with the columns of `is`, and keeps its rows, indexes and hidden columns.
// Values are copied by the names of their columns, apart from those that only `was` has.
int new_results_recreate_table(struct db *db, const struct sketch_table *was,
                               const struct sketch_table *is, struct arena *a,
                               struct err *e) LEAT_CHECKED;

#endif
