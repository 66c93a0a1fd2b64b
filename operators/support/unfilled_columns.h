// SPDX-License-Identifier: Apache-2.0
//
// Warns of a column that is filled by name, and whose field none of the first records has. Without
// a schema, nothing else shows a misspelt column. Watching ends for a column once it is filled.
#ifndef LEAT_OPERATORS_SUPPORT_UNFILLED_COLUMNS_H
#define LEAT_OPERATORS_SUPPORT_UNFILLED_COLUMNS_H

#include "runtime/engine/operator.h"

struct unfilled_columns {
    int n; // the columns that are still watched
    struct bytes *names;
    const char *table;
    // Columns may be rare on purpose, so warn only if the record has a field of a similar name.
    bool needs_lookalike;
    int n_records;
    struct condition warning; // about names[0]
};

// Starts watching the operator's declared columns. `table` must outlive `u`.
void unfilled_columns_open(struct unfilled_columns *u, const struct operator *o, const char *table,
                           bool needs_lookalike);
// Call this for each record while u->n > 0.
void unfilled_columns_note(struct unfilled_columns *u, const struct operator *o, struct event *ev);
void unfilled_columns_close(struct unfilled_columns *u);

#endif
