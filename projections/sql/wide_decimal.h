// SPDX-License-Identifier: Apache-2.0
//
// An order-preserving text encoding for columns of decimals with more than 18 digits.
//
// A stored value (a cell) is a sort key, a colon, and the number without trailing fractional zeros:
//
//   -12.55   -978744:-12.55      The key of a negative number is a minus sign and the nines'
//   -12.5    -97874:-12.5        complement of two things: the count of digits before the point,
//   0        01:0                and the digits. The key of any other number is that count alone.
//   12.5     02:12.5
//
// Equal numbers have equal strings whatever their scale, and the strings sort like the numbers. So
// keys, indexes, joins, ORDER BY, DISTINCT, min and max need no collation in any SQLite.
//
// Conversions count towards SQLite's limits on nesting. With an older SQLite, a sum of about 30
// wide decimals fails with "parser stack overflow", and a job with such a named query, materialized
// view or mirrored view does not load. Grouping the terms, as in (a + b) + (c + d), avoids that. A
// frame `range N preceding` needs values of at most 18 digits, 6 of them fractional, and is
// otherwise an error.
#ifndef LEAT_PROJECTIONS_SQL_WIDE_DECIMAL_H
#define LEAT_PROJECTIONS_SQL_WIDE_DECIMAL_H

#include "projections/tables/cell.h"
#include "runtime/base/sql_text.h"

#define WIDE_TEXT_SIZE (2 * DECIMAL_TEXT_SIZE + 4)
#define WIDE_ZERO_SQL "'01:0'"
#define SQL_DECIMAL_OVERFLOW                                                                       \
    "decimal overflow: the result has more than 18 digits. For up to 38, cast an operand to a "    \
    "wide decimal, as in cast(price as decimal(38,2))"

// Writes the sortable text encoding of `d` and a NUL, and returns its length.
size_t wide_encode(struct decimal d, char out[WIDE_TEXT_SIZE]);
// Returns the sortable text encoding of `d` as an SQL string literal.
const char *wide_literal(struct decimal d, struct arena *a);
// Parses the output of wide_encode, and pads the fraction with zeros to `scale` digits as far as 38
// digits in all allow. Returns false if the string is invalid.
bool wide_decode(struct bytes cell, int scale, struct decimal *out);
// Converts `d` to a float. Returns whether the float prints with the same digits.
bool wide_is_float(struct decimal d, double *out);

// Registers the SQL functions on encoded wide decimals (wide_decimal_functions.c).
int wide_functions_install(struct db *db, struct err *e) LEAT_CHECKED;

// Rewrites the tokens of SQL that bypasses type inference: indexes, and a job's own statements. A
// number or parameter that is compared with one of the wide `columns` gets their encoding. Any
// other computation with such a column is LEAT_EINVAL. Returns whether a token has changed.
int wide_rewrite(struct sql_token *tokens, size_t n, const struct column *columns, int n_columns,
                 struct arena *a, struct err *e) LEAT_CHECKED;
// Like wide_rewrite, for the body of CREATE TABLE. Also encodes the defaults of wide columns.
int wide_rewrite_table(struct sql_token *tokens, size_t n, struct arena *a,
                       struct err *e) LEAT_CHECKED;

#endif
