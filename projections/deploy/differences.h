// SPDX-License-Identifier: Apache-2.0
//
// What has changed between the plan that a job file was made for and the plan at hand, and what
// each change asks for. A pure function over two sketchs: no file is looked at and nothing is
// done; upgrade.c does it, `leat plan` prints it.
//
//   in place    query, view, index, ttl, errors, commit and other settings that say when and not
//               what; a new column that old rows can be given (nullable, or a constant default);
//               the order of columns;
//               the code of process, while the shape of its state stays or it has `upgrade`
//   from now    a change that feeds no state and no table: earlier output keeps the old meaning
//   removed     an operator or a table is gone: its rows go too, if --yes is given
//   rebuild     anything in or before what keeps rows; a table's columns and constraints; a new
//               table or operator with state, which would begin empty
//
// With automatic versions, --from-now can also remove a plain column, or a result of an aggregate.
//
// Whether an operator's rows still mean the same is decided by its fingerprint, which covers
// everything before it; the comparison of settings is there to say why.
#ifndef LEAT_PROJECTIONS_DEPLOY_DIFFERENCES_H
#define LEAT_PROJECTIONS_DEPLOY_DIFFERENCES_H

#include "projections/deploy/sketch.h"
#include "runtime/base/buf.h"

enum upgrade_class { // ordered from the most harmless to the most costly
    UPGRADE_SAME,
    UPGRADE_IN_PLACE,
    UPGRADE_FROM_NOW,
    UPGRADE_REMOVED,
    UPGRADE_REBUILD,
};

// The reasons of changes in place that leave all results as they are. _leat_upgrades has them.
#define WHY_UNUSED "nothing has been read yet"
#define WHY_COMMANDS "earlier events are kept as they are"
// The start of the text of SCOPE_INDEX. _leat_upgrades stores no scope, so it must not change.
#define TEXT_INDEX "index "

// What a difference adds, removes or changes.
enum difference_scope {
    SCOPE_WHOLE, // the operator, table or other thing that it names
    SCOPE_PART,  // a column, a constraint or a setting of a table
    SCOPE_INDEX, // an index of a table or a materialized view
};

struct difference {
    enum upgrade_class class;
    bool from_now;    // this rebuild can be avoided with --from-now
    char sign;        // '+' added, '-' removed, '~' changed
    const char *what; // "table", "operator", "query", ...
    const char *name;
    const char *text; // "column tax decimal(14,2) not null"
    const char *why;  // the reason for the class, such as "no default"; "" where it is obvious
    int line;         // the line in the job's source; 0 for something that was removed
    const struct sketch_column *new_column; // set for a column that can be added in place
    // The values that --from-now deletes, as in "column m of table t"; NULL if there are none.
    const char *deleted;
    bool lacks_expired; // the retention is longer, and what has already expired stays missing
    bool is_warning;    // under RULE_CHANGE_CHECKS it would have a higher class
    enum difference_scope scope;
    const char *access; // what end users can now do, as in "query q: end users can…"; may be NULL
    // The words of a refusal (change_refusal.h). Each may be NULL.
    const char *subject;    // the author's name for an operator, in place of `what` and `name`
    const char *short_text; // `text` with only the first setting that differs
    const char *short_why;  // `why` without advice
    const char *remedy;     // an edit that avoids the rebuild: "Give it a default"
};

struct differences {
    struct difference *items; // in the order tables, operators, views, queries, settings
    int n;
    enum upgrade_class class; // the worst class among the items
    bool from_now;            // every rebuild can be taken from now on
};

// Everything in `out` lives in the arena or borrows from the sketchs.
void differences_find(const struct sketch *was, const struct sketch *is, struct arena *a,
                      struct differences *out);

// Appends a difference, and raises the class of all to its own.
void differences_add(struct differences *all, const struct difference *d, struct arena *a);
// Makes a warning of a difference that only RULE_CHANGE_CHECKS refuses, unless the edition has it.
struct difference difference_checked(struct difference d, int edition);

// The name of a class, such as "in place" or "rebuild".
const char *upgrade_class_name(enum upgrade_class c);
// Appends the difference and its reason: operator from[a]/match: ~ total "qty" -> "qty + tax".
void difference_print(const struct difference *d, struct buf *out);

#endif
