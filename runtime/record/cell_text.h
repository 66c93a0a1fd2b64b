// SPDX-License-Identifier: Apache-2.0
//
// The text of a value in a cell of a table, CSV or TSV. Commands and routes all use it, so that a
// cell reads the same however it was fetched.
#ifndef LEAT_RECORD_CELL_TEXT_H
#define LEAT_RECORD_CELL_TEXT_H

#include "runtime/record/value.h"

// Appends nothing for null, a string without quotes or escapes, a blob as base64, and any other
// value as JSON. Fails for a number that is not finite.
int cell_text_append(const struct value *v, struct buf *out, struct err *e) LEAT_CHECKED;
// Sets `out` like cell_text_append, but to inf, -inf or ? where that fails.
void cell_text_set(const struct value *v, struct buf *out);

// Tests for a string. One with escapes in a JSON cell is still a token, like most numbers there.
static inline bool cell_is_string(const struct value *v)
{
    return v->type == VALUE_TEXT || (v->type == VALUE_LAZY && v->s.p[0] == '"');
}

// A spreadsheet evaluates a cell that starts with = + - @, and converts whatever looks like a
// number: 0150 becomes 150, and 17 digits become 15. A leading apostrophe marks the cell as text.

// The byte order mark that begins their file. Without it, some do not read UTF-8.
#define SPREADSHEET_MARK "\xef\xbb\xbf"

// Tests whether a column's name needs an apostrophe.
bool spreadsheet_is_formula(struct bytes text);
// Sets `text` to that of a cell whose column has this logical type.
void spreadsheet_text_set(const struct value *cell, const char *type, struct buf *text);

#endif
