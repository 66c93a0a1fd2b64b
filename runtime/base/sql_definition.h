// SPDX-License-Identifier: Apache-2.0
//
// The parsed definition of a table or an index, from a job file or from a stored CREATE statement.
// Every question about a definition is asked of this struct, so that no answer depends on a part of
// a name, a string or a comment.
//
// Parsing never fails: SQLite judges the definition when it creates the table or the index.
#ifndef LEAT_BASE_SQL_DEFINITION_H
#define LEAT_BASE_SQL_DEFINITION_H

#include "runtime/base/sql_text.h"

// The clauses of a column or a table constraint, as bits.
enum definition_clause {
    DEF_PRIMARY_KEY = 1 << 0,
    DEF_DESCENDING = 1 << 1, // in the primary key
    DEF_UNIQUE = 1 << 2,
    DEF_NOT_NULL = 1 << 3,
    DEF_REFERENCES = 1 << 4,
    DEF_COLLATE = 1 << 5,
    DEF_CHECK = 1 << 6,
    DEF_DEFAULT = 1 << 7,
    DEF_GENERATED = 1 << 8,
    DEF_INDEX_TERM = 1 << 9,
    DEF_INDEX_WHERE = 1 << 10,
};

enum definition_use_kind {
    DEF_USES_COLUMN,   // also a keyword that a column could be named after
    DEF_USES_FUNCTION, // also LIKE, GLOB, REGEXP, MATCH, ->, || and CURRENT_TIME and its kin
    DEF_USES_COLLATION,
};

struct definition_use {
    enum definition_use_kind kind;
    const char *name;
    const struct definition_use *next;
};

// A check, a default, the formula of a generated column, a term of the primary key or of an index,
// or the condition of an index.
struct definition_expr {
    enum definition_clause clause;
    const char *column; // the column that it belongs to, or that a term begins with; or NULL
    struct bytes text;  // with the parentheses that its clause requires
    const struct sql_token *tokens;
    size_t n_tokens;
    const struct definition_use *uses;
    bool is_nested;   // it has further parentheses, such as those of a call
    bool is_volatile; // it may read the clock or a random number
    const struct definition_expr *next;
};

// A column or a table constraint.
struct definition_part {
    const char *name;      // NULL for a table constraint
    const char *type;      // without blanks, such as "decimal(10,2)"; "" if there is none
    const char *collation; // NULL if there is none
    unsigned clauses;
    const struct definition_expr *fallback; // the default, or NULL
    struct bytes text;
    const struct sql_token *tokens;
    size_t n_tokens;
    size_t n_head; // the number of tokens of the name and the type
};

// All zeros is an empty definition.
struct sql_definition {
    struct definition_part *parts; // none for an index
    int n_parts;
    unsigned clauses;                    // those of all parts
    const struct definition_expr *exprs; // in the order of the text
    struct bytes options;                // what follows the columns in CREATE TABLE, such as STRICT
    // All tokens, and then SQL_END. The last is SQL_BAD if a quote or comment does not end.
    struct sql_token *tokens;
    size_t n_tokens;
};

// The results of these three point into the text and the arena.
// Parses the text between the parentheses of CREATE TABLE.
struct sql_definition definition_of_table(const char *body, struct arena *a);
// Parses an index as a job declares it, such as "customer, at desc where status = 'placed'".
struct sql_definition definition_of_index(const char *text, struct arena *a);
// Parses CREATE TABLE or CREATE INDEX.
struct sql_definition definition_of_statement(const char *create, struct arena *a);

// Returns the column with exactly this name, or NULL.
const struct definition_part *definition_column(const struct sql_definition *d, struct bytes name);
// Tests whether any expression uses the name, in any case. NULL stands for every name.
bool definition_uses(const struct sql_definition *d, enum definition_use_kind kind,
                     const char *name);
// Tests whether evaluating one of the expressions may raise an error.
bool definition_may_fail(const struct sql_definition *d);
// Tests whether a default has the same value for every row, without calls. NULL is no default.
bool definition_is_constant(const struct definition_expr *fallback);

#endif
