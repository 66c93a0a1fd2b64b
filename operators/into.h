// SPDX-License-Identifier: Apache-2.0
//
// The internals of `into`, shared by its files: into.c (streams, and changelogs whose keys identify
// the rows) and into_from_changelog.c (changelogs for which it must track which rows a record
// produced).
#ifndef LEAT_OPERATORS_INTO_H
#define LEAT_OPERATORS_INTO_H

#include "operators/support/rowkey.h"
#include "operators/support/retraction_state.h"
#include "operators/support/base64_columns.h"
#include "operators/support/unfilled_columns.h"

struct into {
    struct operator op;
    int n;                      // the number of columns that each upsert writes
    struct bytes *names;        // the name of each written column
    struct plan_field **fields; // each column's expression; NULL: use the field of that name
    int *key_part;              // per column: the key part used if the field is missing, or -1
    struct value *cells;        // each column's value for the current record
    struct value *cleared;      // each column's value for a cleared field; MISSING stands for NULL
    struct unfilled_columns unfilled;
    struct base64_columns base64;
    // The fields below, except `put`, are used only if the input is a changelog.
    bool retracts;     // whether old rows are retracted, by into_from_changelog.c
    bool shared;       // another `into` writes a changelog to the same table
    bool arrived;      // the source record being processed has reached this operator
    bool from_changes; // the records come from changes(), and a tombstone deletes its row
    struct rowkey key;
    int *primary_cell; // the index in `cells` of each primary key column
    struct table_action *put, *del;
    struct table_action *put_hidden; // writes an old row version to the history, or NULL
    struct retraction retraction;    // what each source row has written; open only if `retracts`
};

// Computes the column values for the record, into in->cells.
int into_eval(struct into *in, struct event *ev, struct err *e) LEAT_CHECKED;
// Records that the current record has written the row with this primary key, so that no other
// `into` deletes it for the same record.
void into_claim(struct into *in, const struct value *key);
// Deletes the row with this primary key, unless the current record has written it (into_claim).
int into_delete(struct into *in, const struct value *key, struct err *e) LEAT_CHECKED;

int into_rows_open(struct into *in, struct err *e) LEAT_CHECKED;
int into_rows_process(struct into *in, struct event *ev, struct err *e) LEAT_CHECKED;
int into_rows_apply(struct into *in, const struct event *row, struct err *e) LEAT_CHECKED;

#endif
