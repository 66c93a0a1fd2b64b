// SPDX-License-Identifier: Apache-2.0
//
// Lossless conversion of a cell to its column's type.
//
// PostgreSQL's input functions round, cut or reinterpret some values without an error. Lengths,
// digits and ISO times are checked here. The server converts any other time to the widest type of
// its kind and to the column's, and the value must survive that round trip. A converted time has
// an offset, so it does not depend on the session's time zone. A value must also have a plain
// spelling (plain_spelling.h); without RULE_PLAIN_SPELLINGS, any other is only reported.
//
// The checks apply to a job's text, json and any columns, also inside a domain, an array or a
// range. They reject a string longer than varchar(n) or char(n), even if only spaces would be cut;
// a number that numeric(p,s), money or a float would round; a lost fraction or field of a time or
// interval; a date with a time other than midnight; a `time` with an offset other than zero; and a
// key with nanoseconds. The fields of a composite type are not checked, which the sink logs.
#ifndef LEAT_CONNECT_POSTGRES_SINK_CELL_CONVERSION_H
#define LEAT_CONNECT_POSTGRES_SINK_CELL_CONVERSION_H

#include "runtime/connect/postgres/pg_conn.h"
#include "runtime/connect/postgres/sink/plain_spelling.h"
#include "runtime/engine/sink_feed.h"

struct lossy_type;

// A column's type. Its scalar is what remains of it without domains, arrays and ranges.
struct column_type {
    const char *shown;        // the type as a user writes it
    const char *scalar;       // the scalar's name in pg_type
    const char *scalar_shown; // the scalar as a user writes it
    int modifier;             // the scalar's typmod; -1: none
    bool is_array, is_range;
    const struct lossy_type *lossy; // NULL: the scalar stores a cell exactly or rejects it
    struct plain_spelling *plain;   // NULL: the spelling is not checked
    bool needs_plain;               // RULE_PLAIN_SPELLINGS
    bool converts;                  // whether the cells need cell_conversion_apply
};

enum cell_doubt {
    CELL_ROUNDED = 1, // nanoseconds are lost, which no type of time can hold
    CELL_GUESSED = 2, // the server accepts the spelling, but it is not plain
};

// Sets `lossy`, `plain` and `converts`.
void cell_conversion_plan(struct column_type *type, const struct feed_column *c);
// Converts a cell, which is not NULL, and returns a set of enum cell_doubt. LEAT_ETYPE: the column
// might store another value. `conn` must have no open transaction.
int cell_conversion_apply(const struct column_type *type, const struct feed_column *c,
                          struct feed_cell *cell, struct pg_connection *conn, struct arena *a,
                          struct err *e) LEAT_CHECKED;
// Returns the digits after the point that a numeric with this typmod keeps.
int cell_conversion_scale(int modifier);

#endif
