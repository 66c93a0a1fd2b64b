// SPDX-License-Identifier: Apache-2.0
//
// Upsert materialization: turns the row versions of a changelog into the upserts and deletions that
// keep a reader's copy by key equal to the rows. `to`, `http` and `postgres` share it.
//
// Of the rows that share a key, the latest is the visible one (retraction_state.h). A topic gets
// only the changes of what is visible. A sink gets `every_row`, because its receiver may tell the
// rows of a key apart.
//
//   a row        the key then has     a topic gets                      a sink gets
//   has a key    it as visible        the row                           the row
//   has a key    another visible row  that row, if it was hidden        the row, then that row
//   leaves it    no row               a deletion                        a deletion
//   leaves it    another visible row  that row, if it was hidden        a deletion, then that row
//
// A key is not deleted if another operator has written it for the same record.
#ifndef LEAT_OPERATORS_SUPPORT_OUTPUT_CHANGES_H
#define LEAT_OPERATORS_SUPPORT_OUTPUT_CHANGES_H

#include "operators/support/retraction_state.h"

struct output_changes;

// In each function, `row` is the changelog's record that causes the change.
struct output_changes_ops {
    int (*upsert)(struct output_changes *c, const struct event *row,
                  const struct retraction_item *x, struct err *e);
    int (*remove)(struct output_changes *c, const struct event *row,
                  const struct retraction_item *x, struct err *e);
    // Is called first for a row that may have been sent before the operator had state.
    int (*untracked)(struct output_changes *c, const struct event *row, struct err *e);
    // Returns a hash of the item's destination and key.
    uint64_t (*hash)(const struct output_changes *c, const struct retraction_item *x);
    bool every_row;
};

struct output_changes {
    const struct output_changes_ops *ops;
    struct retraction state; // the operator opens it, and adds the items
    bool shared;             // whether another operator may write the same keys
    bool lists_hidden;       // whether a listing also has the rows that are not visible
};

// Emits the changes of a row. Call it in operator_type.row.
int output_changes_settle(struct output_changes *c, const struct event *row,
                          struct err *e) LEAT_CHECKED;
// Emits each visible row from the state. Call it in operator_type.list.
int output_changes_list(struct output_changes *c, int64_t time, struct err *e) LEAT_CHECKED;

#endif
