// SPDX-License-Identifier: Apache-2.0
//
// Data lineage between two job versions: what each table and operator of the new version depends
// on, and which of them are unchanged from the previous version. It reads no database.
//
// A "part" is an operator (node) or a table. Part A "feeds" part B if A is B's input, A writes B, B
// looks up rows in A, B has a foreign key to A, or B is a materialized view over A. A Lua function
// that mentions ctx.db may use any table that is not an aggregate's, so it feeds all of those and
// is fed by them.
//
// An operator or table counts as changed if it is new, has a different fingerprint or layout, or
// depends, in either version, on one that has changed or been removed. A stateless operator
// that computes the same records as one of the other version is not new.
#ifndef LEAT_PROJECTIONS_DEPLOY_VERSION_LINEAGE_H
#define LEAT_PROJECTIONS_DEPLOY_VERSION_LINEAGE_H

#include "projections/tables/ddl.h"
#include "projections/deploy/sketch.h"

// What an input has lost, so that a new job version cannot read it again.
enum input_loss {
    LOSS_NONE,
    LOSS_VERSIONS, // a compacted changelog has lost the old versions of its rows
    LOSS_RECORDS,
};

// A job's dependency graph. Its vertices (parts) are the plan's operators, then its tables.
struct lineage {
    const struct plan *plan;
    struct ddl ddl;
    struct sketch was, is;
    struct arena *arena;
    int n;
    bool *feeds; // an n by n matrix: feeds[i * n + k] means that k depends on i
    bool *changed;
    const bool *edited; // for each operator: it has been changed in place; may be NULL
    bool *needed;       // for each operator or table: recomputing the changed ones requires it
    bool is_lenient;    // the losses that are objections only under RULE_CHANGE_CHECKS do not count
};

// Computes the graph and what has changed. The caller sets `plan`, `ddl`, `was`, `is`, `edited` and
// `arena`.
void lineage_trace(struct lineage *l);

const char *lineage_name(const struct lineage *l, int part);
// Returns whether the old version lacks the operator or table.
bool lineage_is_new(const struct lineage *l, int part);
// Returns whether index `part` is a table, or an operator that keeps state outside of a table.
// A materialized view has no state of its own.
bool lineage_has_state(const struct lineage *l, int part);
// Returns the index of the operator that owns the state or parked record with this id, or -1.
int lineage_owner(const struct lineage *l, const char *id);
// Returns whether a source reads an outbox table whose rows the old version deletes after reading.
bool lineage_is_cleaned(const struct lineage *l, int node);
// Flags the operators and tables that cannot be fully rebuilt. `losses` has an entry per operator.
bool *lineage_incomplete(const struct lineage *l, const enum input_loss *losses);
// Marks all operators and tables that depend on a marked one.
void lineage_spread(const struct lineage *l, bool *marked);

#endif
