// SPDX-License-Identifier: Apache-2.0
//
// Warns of a blob column that gets the letters of a bytea's base64. A job sees such a field as a
// string, which becomes bytes again only if the job plainly copies it (binary_fields.h).
#ifndef LEAT_OPERATORS_SUPPORT_BASE64_COLUMNS_H
#define LEAT_OPERATORS_SUPPORT_BASE64_COLUMNS_H

#include "runtime/engine/operator.h"

struct base64_columns {
    struct watched_blob *watched; // NULL after a warning, or after the first records
    int n_records;
    struct arena arena;
    struct condition warning;
};

// Starts watching the columns that the operator fills by name. `b` must be zeroed.
void base64_columns_open(struct base64_columns *b, const struct operator *o);
// Starts watching a column that a part of the key fills, which a :by has set.
void base64_columns_watch_key(struct base64_columns *b, const struct operator *o, int part,
                              struct bytes column);
// Call this for each record while b->watched is not NULL.
void base64_columns_note(struct base64_columns *b, const struct operator *o, struct event *ev);
void base64_columns_close(struct base64_columns *b);

#endif
