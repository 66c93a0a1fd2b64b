// SPDX-License-Identifier: Apache-2.0
//
// Columns and their logical types: how a value becomes a cell of a STRICT table and back.
//
//   declared       stored as   value on the way in                          value on the way out
//   text           TEXT        text                                         text
//   integer, int   INTEGER     integer, or a float without fraction         integer
//   real           REAL        integer, float, decimal                      float
//   blob           BLOB        bytes, text                                  bytes
//   any            ANY         anything; a bool as 0/1, an object as JSON   as stored
//   time           INTEGER     integer ms, ISO-8601 text                    integer ms
//   time(6)        INTEGER     the same, or ms with a fraction; as µs       ms with a fraction
//   bool           INTEGER     boolean                                      boolean
//   decimal(p,s)   INTEGER     decimal, integer, text, float: exactly       decimal of scale s
//     with p > 18  TEXT        the same, encoded as wide_decimal.h says             decimal of
//                              scale s
//   json           TEXT        anything, encoded                            decoded
//
// Nothing is coerced silently: what is not listed is LEAT_ETYPE, and the text names the column. A
// column of the primary key takes only what it holds exactly, so that two keys never become one.
#ifndef LEAT_PROJECTIONS_TABLES_CELL_H
#define LEAT_PROJECTIONS_TABLES_CELL_H

#include "runtime/db/db.h"
#include "runtime/record/logical_type.h"
#include "runtime/record/value.h"

// What a column of type `any` is known to hold (inferred_types.h).
enum held_type {
    HELD_UNKNOWN,
    HELD_TEXT,
    HELD_INTEGER,
    HELD_TIME,    // milliseconds
    HELD_BOOL,    // 0 or 1
    HELD_DECIMAL, // decimals of any scale, each stored as a text
    HELD_NUMBER,  // integers, floats, and decimals that are stored as texts
};

struct definition_expr;
struct sql_item;

struct column {
    const char *name;
    const char *type_text; // the type as it was declared, such as "decimal(10,2)"
    const char *fallback;  // the column's DEFAULT as SQL, or NULL
    const struct definition_expr *fallback_expr; // the DEFAULT, parsed, or NULL
    // For a stored result of a select, the whole type of its expression; otherwise NULL.
    const struct sql_item *inferred;
    // The type that a file may declare in place of ANY (file_layout.h), or NULL.
    const char *affinity;
    enum logical type;
    enum held_type holds;
    int precision, scale; // a decimal's digits in all, and after the point; 6 for time(6)
    int pk;               // the position in the primary key, from 1; 0 for other columns
    bool not_null;
    bool truncates;  // a time key loses what is finer than a millisecond (RULE_EXACT_TIME_KEYS)
    bool generated;  // the column is computed from others
    bool is_virtual; // the column is computed and not stored
};

// Whether the column is declared time(6), and so stores microseconds.
static inline bool column_has_micros(const struct column *c)
{
    return c->type == LOGICAL_TIME && c->scale > 0;
}

// Whether queries show the column as a time: it is declared so, or is an aggregate's key of times.
static inline bool column_shows_time(const struct column *c)
{
    return c->type == LOGICAL_TIME || (c->holds == HELD_TIME && c->pk > 0);
}

// Reads a type such as "decimal(10,2)" or "text". False for a type that leat does not know.
bool logical_parse(struct bytes text, enum logical *type, int *precision, int *scale);
// The SQLite type that stores the logical type, for CREATE TABLE.
const char *logical_storage(enum logical type);

// Converts a value that is not MISSING to what the column stores: NULL, an integer, a float, a text
// or bytes. The result points into `v` or `tmp`.
int cell_convert(const struct column *c, const struct value *v, struct arena *tmp, struct value *to,
                 struct err *e) LEAT_CHECKED;
void cell_bind_stored(struct db_stmt *s, int i, const struct value *stored);
// Binds a value that is not MISSING. Temporaries live in `tmp` until the statement has run.
int cell_bind(struct db_stmt *s, int i, const struct column *c, const struct value *v,
              struct arena *tmp, struct err *e) LEAT_CHECKED;
// Returns column i of the current row as it is stored, without a copy.
struct value cell_stored(struct db_stmt *s, int i);
// Copies column i of the current row into the arena. If `c` is NULL, the value is as it is stored.
int cell_read(struct db_stmt *s, int i, const struct column *c, struct arena *a, struct value *out,
              struct err *e) LEAT_CHECKED;
// The value of a time(6) column's stored integer.
struct value cell_of_micros(int64_t micros, struct arena *a);
// Converts a value as SQLite holds it to the decimal that it stores in column `c`. Other values,
// and those of other columns, stay as they are.
void cell_decimal(struct value *v, const struct column *c);
// Turns a value into what people see and HTTP sends: a time into ISO text, a decimal into text.
int cell_show(struct value *v, const struct column *c, struct arena *a, struct err *e) LEAT_CHECKED;

#endif
