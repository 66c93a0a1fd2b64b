// SPDX-License-Identifier: Apache-2.0
//
// The running totals of a group stage: the statements from which a refresh subtracts the
// before-images and adds the after-images, without reading the group.
//
// The stage's only pass recomputes whole groups. It is used for groups that fail on data, and may
// scan the input, because counts and sums need no index.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_GROUP_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_GROUP_H

#include "projections/views/compile/group_stage.h"

// The aggregate that returns the state of an exact sum, as view_sum_pack writes it.
#define VIEW_FN_SUM_STATE "leat_exact_sum_state"

struct view_total {
    enum group_function function;
    int state;          // sum, total, avg: the hidden column with the exact sum; otherwise -1
    const char *lookup; // min, max: a SELECT of the value, with the keys as parameters
    bool is_distinct;   // `lookup` is that of group_aggregate.distinct
};

struct view_group {
    int n_keys; // the stage's first columns; the totals' columns follow
    struct view_total *totals;
    int n_totals;
    int rows; // the hidden column with the number of input rows
    // SELECTs of the unit, the sign, and an argument for each total: from the images, and from all
    // rows of the input.
    const char *from_images, *from_input;
    // A SELECT of the keys of a group's first row in which one of `mixed_keys` is a whole float,
    // with the keys as parameters. NULL if no key is mixed.
    const char *float_keys;
    const bool *mixed_keys;
};

#endif
