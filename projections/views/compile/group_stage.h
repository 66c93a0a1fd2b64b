// SPDX-License-Identifier: Apache-2.0
//
// Incremental aggregation: compiles GROUP BY over one stored table into a stage.
//
// The stage's table has the keys, then the aggregates, then hidden columns. It has one row for each
// group that has input rows; without keys it always has one row.
//
// All SQL in the specification names the input's columns without a table. Keys, `where`, and the
// argument and filter of min and max may go into an index. They must use only SQLite's own
// functions and be unable to fail; otherwise a row stage has to compute them first.
#ifndef LEAT_PROJECTIONS_VIEWS_COMPILE_GROUP_STAGE_H
#define LEAT_PROJECTIONS_VIEWS_COMPILE_GROUP_STAGE_H

#include "projections/views/view_stage.h"

enum group_function {
    GROUP_COUNT, // count(argument), or count(*) if there is no argument
    GROUP_SUM,
    GROUP_TOTAL,
    GROUP_AVG,
    GROUP_MIN,
    GROUP_MAX,
    GROUP_WIDE_SUM, // the sum of decimals of more than 18 digits
    GROUP_OTHER,    // `argument` is a whole aggregate expression, for which the group is reread
};

struct group_key {
    const char *sql;
    struct view_column column;
};

struct group_aggregate {
    enum group_function function;
    const char *argument;
    const char *filter; // the condition of FILTER (WHERE ...) or NULL; NULL for GROUP_OTHER
    // With DISTINCT: a SELECT of the group's count or exact sum from an earlier stage, with the
    // keys as parameters (view_distinct.c). Otherwise NULL.
    const char *distinct;
    struct view_column column;
};

struct group_spec {
    const char *view, *table; // the view, and the name of the stage's table
    bool is_last;             // the keys and aggregates are the view's columns
    bool indexes_groups;      // a group that has failed is read through an index
    const bool *mixed_keys;   // for each key, whether it can be both 1 and 1.0; or NULL
    struct view_input input;  // the table, and all of its columns that the SQL names
    const char *const *input_pk;
    int n_input_pk;
    const char *where; // NULL: all rows
    const struct group_key *keys;
    int n_keys;
    const struct group_aggregate *aggregates;
    int n_aggregates;
};

// Fills `out`. The strings of the specification must live as long as the arena. The primary key is
// the keys in their order, with a hidden copy in place of each that is not `not_null`.
void group_stage_compile(const struct group_spec *spec, struct arena *a, struct view_stage *out);

#endif
