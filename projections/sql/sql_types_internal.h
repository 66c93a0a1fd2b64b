// SPDX-License-Identifier: Apache-2.0
//
// Internals shared by the SQL rewriter (sql_types.c): the editable token stream, the inferred type
// of an expression, and name scopes.
#ifndef LEAT_PROJECTIONS_SQL_SQL_TYPES_INTERNAL_H
#define LEAT_PROJECTIONS_SQL_SQL_TYPES_INTERNAL_H

#include "projections/sql/sql_tree.h"
#include "runtime/base/datetime.h"
#include "runtime/base/sql_text.h"
#include "runtime/record/timestamp.h"

enum sql_kind {
    KIND_ANY, // the type is unknown
    KIND_NULL,
    KIND_PARAM, // an untyped parameter, which takes the type of the other operand
    KIND_INTEGER,
    KIND_REAL,
    KIND_TEXT,
    KIND_BLOB,
    KIND_JSON,
    KIND_BOOL,
    KIND_TIME,
    KIND_DECIMAL,
    KIND_WIDE, // a decimal of more than 18 digits (sql_wide_decimal.c)
    KIND_ROW,  // a row value, such as (a, b)
};

// The unit of a number or string that SQLite's functions derive from a time.
enum sql_unit {
    UNIT_NONE,
    UNIT_SECONDS,    // seconds since 1970, as from unixepoch()
    UNIT_DAYS,       // a Julian day number, as from julianday()
    UNIT_EPOCH_DAYS, // days since 1970, as from julianday() - 2440587.5
    UNIT_DATE,       // a date string, as from date()
    UNIT_YEAR,       // a year: SQLite computes date('now') - 7 as 2026 - 7
};

// The format of a string that SQLite's functions derive from a time.
enum sql_date_format {
    DATE_FORMAT_OTHER,
    DATE_FORMAT_DAY,    // the format of date(), such as 2026-03-05
    DATE_FORMAT_SECOND, // the format of datetime(), such as 2026-03-05 10:00:00
};

// Whether a value that is not of KIND_JSON has SQLite's JSON subtype in some rows.
enum sql_subtype { SUBTYPE_NONE, SUBTYPE_KEPT, SUBTYPE_UNRELIABLE };

// A parsed SQL expression: its inferred type, and the range [from, to) of its tokens.
struct sql_item {
    enum sql_kind kind;
    int scale;                   // the digits after the point, in a decimal, number or time(6)
    bool constant;               // the expression is a literal or a parameter
    bool truth;                  // the expression is TRUE, FALSE, 0, 1 or a comparison
    const struct column *column; // the table column, if the expression is just a column name
    enum held_type holds;        // the type inferred for a value from an `any` column
    bool exact;                  // the inferred number is an integer or a decimal, never a float
    bool computed;               // the value is a column that a subquery or view has computed
    bool marked;                 // SQLite knows that the value is JSON, since a function made it
    enum sql_subtype subtype;
    const struct sql_relation *relation;   // where sql_find has found the column, or NULL
    int position;                          // the column's index there
    const struct sql_relation *element_of; // the json_each or json_tree whose `value` this is
    enum sql_unit unit;
    enum sql_date_format date_format;
    const char *pattern;    // any other format of a date string (sql_date_patterns.c), or NULL
    bool joins_number;      // the value is made by || from a number, which has no leading zeros
    bool is_either;         // the value is one of several, as in CASE or UNION
    bool mixes_formats;     // the value is a date's string or another, as in coalesce(date(a), b)
    bool mixes_zones;       // the value is a local date in only some rows
    bool numeric;           // the value was cast to numeric, so dividing it must not truncate
    struct bytes zone;      // the SQL text of the time zone, if the value is a local date
    struct bytes divisor;   // the SQL text of N, if the expression is a time divided by N
    enum sql_unit divided;  // the unit of a time before it was divided; UNIT_NONE: milliseconds
    struct sql_item *parts; // the elements of a row value such as (a, b)
    int n_parts;
    size_t from, to;
    const char *name;     // the name, if the expression is a result column
    bool aliased;         // the name was given with AS
    const char *numbered; // points to `name` if sql_number_repeated_name chose it
    // While a tree is recorded: the node of a field or result column, and for a USING column of a
    // right or full join, the node that its unqualified name stands for.
    struct sql_expr *node, *joined;
};

struct sql_edit_token {
    struct sql_token t;
    const char *before, *after; // text to put around the token, or NULL
    const char *replacement;    // text to put in the token's place, or NULL
    // If the token begins a column reference: these fields of its sql_item.
    const struct sql_relation *relation;
    int position;
    size_t star; // the number of tokens up to here that were replaced to hide columns, or 0
};

struct sql_relation {
    const char *name;
    struct sql_item *fields;
    int n;
    uint64_t merged; // bit i is set if column i is a USING column, which SELECT * omits
    bool hides;      // SELECT * omits the columns whose names begin with _leat_
    struct sql_from *from;
};

struct sql_cte {
    const char *name;
    struct sql_item *fields; // the CTE's columns; NULL until its first SELECT has been parsed
    int n;
    bool recursive;               // the CTE refers to itself
    const struct sql_item *names; // the names of the columns, if the definition lists them
    int n_names, n_uses;
    struct sql_select *select; // the tree, once the definition has ended
    size_t at;                 // the token after the name
    bool is_begun;             // the parser has entered the definition
    struct sql_scope *scope;   // the SELECT with the WITH
    struct sql_cte *first;     // the first CTE of that WITH
    struct sql_cte *next;
};

enum { RELATIONS_MAX = 64 };

struct sql_named_window {
    const char *name;
    struct sql_item *term; // the last term of the window's ORDER BY, or NULL
    struct sql_over *over;
    struct sql_named_window *next;
};

struct sql_scope {
    struct sql_relation relations[RELATIONS_MAX];
    int n;
    struct sql_item *results; // the result columns, which WHERE and later clauses may name
    int n_results;
    bool results_first; // result columns take precedence in name lookup, as in ORDER BY
    struct sql_named_window *windows;
    struct sql_scope *outer;
    struct sql_select *select; // the tree's nodes for this SELECT and its current part
    struct sql_core *core;
    enum sql_join join; // how the FROM item being parsed is joined
    bool cross;
    bool nests_by_subtype; // a function that builds JSON has an argument with SUBTYPE_KEPT
};

// The result columns of a SELECT and, if it is compound (UNION etc.), of each of its parts.
struct sql_results {
    struct sql_item *fields;
    int n;
    struct sql_item **parts;
    int n_parts;
    bool compares_rows; // the result depends on which rows of the parts are equal
};

struct typer {
    struct arena *arena;
    struct db *db;
    const struct ddl *ddl;
    const struct plan_query *named;
    struct sql_edit_token *tokens;
    size_t n, at;
    struct sql_scope *scope;
    struct sql_cte *ctes;
    int depth;              // the current nesting depth of expressions, SELECTs and views
    bool ascii;             // use SQLite's built-in, ASCII-only lower, upper and like
    bool file;              // see sql_request
    bool keeps_views;       // see sql_request
    bool stored;            // the SQL is a materialized view
    bool json;              // JSON functions yield the type json
    bool declared_only;     // see sql_request
    uint64_t rules;         // see sql_typed
    unsigned features;      // see sql_typed
    bool edited;            // the SQL as written would compute other values
    bool expanded;          // a `*`, or a view that is stored with its conversions, was written out
    const char *needs_leat; // see sql_typed
    bool has_named_operation; // whether needs_leat is final, and no longer only an operand
    bool untyped;         // for sql_hide_columns: columns have no types, and any name is accepted
    const char *unparsed; // why the SQL could not be analyzed, or NULL
    const char *warning;  // see sql_typed
    int rc;               // negative once the SQL has been rejected
    struct err *e;
    // If set, a syntax tree is recorded (sql_tree_record.h), and types and edits are ignored.
    struct sql_recorder *tree;
};

// Returns whether the typed SQL follows a rule. The caller includes editions.h.
#define typer_follows(t, rule) edition_has((t)->ddl->edition, rule)

// --- tokens: sql_token_rewriter.c ---

// Returns whether `x` is a time, bool or decimal, whose stored and displayed forms differ.
bool sql_is_typed(const struct sql_item *x);
const char *sql_kind_name(const struct sql_item *x);
// Returns a lookahead token: SQL_END at the end, or after typer_give_up or typer_reject.
struct sql_token typer_peek(const struct typer *t, size_t ahead);
bool typer_is(const struct typer *t, const char *word_or_sign);
bool typer_take(struct typer *t, const char *word_or_sign);
void typer_expect(struct typer *t, const char *word_or_sign);
// Consumes the next token, and returns it as an identifier without quotes.
const char *typer_take_name(struct typer *t);
void typer_give_up(struct typer *t, const char *why);
void typer_reject(struct typer *t, const char *fmt, ...) LEAT_PRINTF(2, 3);
struct bytes typer_text(const struct typer *t, const struct sql_item *x);
// Returns the SQL of `x` with the edits made so far, or its column name if it came from SELECT *.
const char *typer_repeat(struct typer *t, const struct sql_item *x);
int typer_open(struct typer *t, struct bytes sql);
struct bytes typer_close(struct typer *t);
void typer_wrap(struct typer *t, struct sql_item *x, const char *before, const char *after);
// Notes that `x` has been rewritten to use `function`, a function or collation of leat.
void typer_needs_leat(struct typer *t, const struct sql_item *x, const char *function);
// Replaces the name of the call at token `at` with a function of leat.
void typer_replace_call(struct typer *t, size_t at, const char *function);
// Applies an operator to the whole expression: "a + 1" and " * 100" give ((a + 1) * 100).
void typer_operate(struct typer *t, struct sql_item *x, const char *suffix);

// --- types: sql_type_rules.c ---

enum sql_coercion {
    COERCE_EQUAL, // the values are compared with =, <>, IS or IN
    COERCE_ORDER, // the values are compared with <, >, or BETWEEN
    COERCE_MIX,   // the values are alternative results, as in CASE or coalesce()
};

// Returns the type that both `a` and `b` can be converted to.
struct sql_item sql_common(struct typer *t, struct sql_item a, struct sql_item b,
                           enum sql_coercion how);
// Returns whether USING, which converts nothing, can join these columns. May set t->warning.
bool sql_check_using(struct typer *t, const struct sql_item *a, const struct sql_item *b);
void sql_convert(struct typer *t, struct sql_item *x, struct sql_item to, enum sql_coercion how);
// Converts the `n` expressions in `x` to their common type, and returns that type.
struct sql_item sql_coerce(struct typer *t, struct sql_item **x, int n, enum sql_coercion how);
// Gives a computed column, which is compared with a value of another kind, one affinity whether or
// not it is stored.
void sql_fix_affinity(struct typer *t, struct sql_item *x, const struct sql_item *other);
// Converts a time, a bool or a decimal to its displayed string.
void sql_to_display(struct typer *t, struct sql_item *x);
static inline bool sql_has_micros(const struct sql_item *x)
{
    return x->kind == KIND_TIME && x->scale == TIME_SCALE_MICROS;
}

static inline bool sql_is_string(const struct sql_item *x)
{
    return x->kind == KIND_TEXT || x->kind == KIND_JSON || x->kind == KIND_BLOB;
}

// Rounds a time in microseconds down to milliseconds. Leaves any other expression alone.
void sql_millis(struct typer *t, struct sql_item *x);
// Converts a decimal, a time(6) or a parameter to a plain number.
void sql_number(struct typer *t, struct sql_item *x);
struct sql_item sql_arithmetic(struct typer *t, char sign, struct sql_item a, struct sql_item b);
struct sql_item sql_item_of(const struct column *c);
// Returns the type of a result column for an outer SELECT.
struct sql_item sql_field_of(struct sql_item result);
// Gives the stored result of a select the type that it would have in a subquery.
struct sql_item sql_stored_field(const struct typer *t, const struct column *c);
const struct column *sql_column_of(struct typer *t, const struct sql_item *x);

// --- `any` columns with an inferred type: inferred_types_rewrite.c ---

bool sql_holds(const struct sql_item *x, enum held_type type);
// Gives `x` the type KIND_TIME if it comes from an `any` column that is known to hold times.
void sql_apply_inferred_time(struct sql_item *x);
// Gives each operand of a comparison that comes from an `any` column its inferred type.
void sql_apply_inferred(struct typer *t, struct sql_item **x, int n);
// Keeps the affinities that columns have in the file (file_layout.h) from converting a value, where
// x[0] is compared with the others, or with COERCE_MIX, all are one column of a compound SELECT.
// It sets SQL_MEETS_AFFINITY, which is all that it can do for an item without tokens.
void sql_remove_affinities(struct typer *t, struct sql_item **x, int n, enum sql_coercion how);
// Returns the inferred type of a result that is either the `any` value `a`, or `b`, as in CASE.
enum held_type sql_inferred_either(const struct sql_item *a, const struct sql_item *b);
// These four make SQLite use the numeric value of a decimal stored as a string: in min and max, in
// ORDER BY (`r` is NULL in a window), after DISTINCT, and in GROUP BY.
void sql_inferred_min_max(struct typer *t, struct sql_item *args, int n);
void sql_inferred_order(struct typer *t, struct sql_item *term, const struct sql_results *r);
void sql_inferred_distinct(struct typer *t, struct sql_item *x);
void sql_inferred_group(struct typer *t, struct sql_item *term);
// Converts column `i` of a compound SELECT to `common`. If its rows are compared, it then does the
// same as those four, or else sets t->warning.
void sql_inferred_compound(struct typer *t, struct sql_results *r, int i, struct sql_item common);
// Sets t->warning if `x`, which `clause` compares as it is stored, may be a decimal in a string.
void sql_inferred_warn_of_scales(struct typer *t, const struct sql_item *x, const char *clause);

// --- decimals of more than 18 digits: sql_wide_decimal.c ---

enum { WIDE_AS_NUMBER = -1 }; // a special scale: show the decimal as a float if lossless

// Parses a number or string literal, with its sign. Returns false for other expressions.
bool sql_decimal_literal(struct typer *t, const struct sql_item *x, struct decimal *out);
void sql_replace(struct typer *t, const struct sql_item *x, const char *text);
// Rewrites `x` to the text encoding of wide_decimal.h. The caller must update x->kind.
void sql_to_wide(struct typer *t, struct sql_item *x, enum sql_coercion how);
// Returns whether `x` is an `any` value known to be a decimal or an integer, and never a float.
bool sql_holds_exact(const struct typer *t, const struct sql_item *x);
void sql_widen_inferred(struct typer *t, struct sql_item *x);
// Converts a wide decimal to a 64-bit one. The query fails if a value does not fit exactly.
void sql_wide_narrow(struct typer *t, struct sql_item *x, int scale);
// Rewrites a decimal of more than 18 digits that is used as a condition to x <> 0.
void sql_truth(struct typer *t, struct sql_item *x);
void sql_condition(struct typer *t);
// Sets *out to the wide decimal type that fits both operands. Returns false if one may be a float.
bool sql_wide_common(struct typer *t, const struct sql_item *a, const struct sql_item *b,
                     struct sql_item *out);
// These three rewrite an operation on decimals of more than 18 digits, and return true. If they
// return false, the caller applies the ordinary type rules; operands may have become floats.
bool sql_wide_arithmetic(struct typer *t, char sign, struct sql_item *a, struct sql_item *b,
                         struct sql_item *out);
bool sql_wide_call(struct typer *t, size_t from, struct sql_item *args, int n,
                   struct sql_item *out);
bool sql_wide_cast(struct typer *t, struct sql_item *x, size_t from, size_t to);
// Rewrites -x, whose minus is at token index `sign`, if `x` is a decimal of more than 18 digits.
void sql_wide_negate(struct typer *t, struct sql_item *x, size_t sign);

// --- sql_json_subtype.c ---

// Notes that `x` passes through a subquery, an aggregate or a window.
void sql_subtype_may_be_lost(struct sql_item *x);
// Returns the subtype of a result that is either `a` or `b`, as in CASE.
enum sql_subtype sql_subtype_either(const struct sql_item *a, const struct sql_item *b);
// Restores the subtypes of the arguments of a function that builds JSON, or sets t->warning.
void sql_subtype_arguments(struct typer *t, const char *function, struct sql_item *args, int n);
// Sets t->warning if a materialized view may need the subtype of this GROUP BY term.
void sql_subtype_group(struct typer *t, const struct sql_item *term);

// --- SQLite's date functions: sql_dates.c ---

// These reject an argument that SQLite does not understand: a literal immediately, and a parameter
// when the statement runs.
void sql_check_format(struct typer *t, struct sql_item *x);
void sql_check_date(struct typer *t, struct sql_item *x);
void sql_check_modifier(struct typer *t, struct sql_item *x);
// In a materialized view, makes a computed argument fail if it is 'now', 'localtime' or the like.
// In any SQL, makes a computed modifier fail if it is a time zone, for which SQLite returns null.
void sql_require_fixed(struct typer *t, struct sql_item *x, bool is_modifier);
// Sets t->warning if `x`, which is used as a number, is the string of a date function.
void sql_warn_of_date_as_number(struct typer *t, const struct sql_item *x);
// Sets t->warning if one of the values, which are compared as they are, may be the string of date()
// or datetime(), and another is not known to have its format.
void sql_warn_of_date_formats(struct typer *t, const struct sql_item *x, int n);
// Sets t->warning if the zone of `x`, which is used as a time, differs between rows.
void sql_warn_of_date_zones(struct typer *t, const struct sql_item *x);
// Gives `out`, which is either `a` or `b` as in CASE, the date format and zone that they share.
void sql_date_either(struct typer *t, const struct sql_item *a, const struct sql_item *b,
                     struct sql_item *out);
// Gives a string that is compared with date() or datetime() that format, or else sets t->warning.
void sql_compare_dates(struct typer *t, struct sql_item **x, int n, enum sql_coercion how);
// Returns whether `x` has a parameter and no identifiers, like :shift or '-' || :n || ' days'.
bool sql_is_made_of_parameters(const struct typer *t, const struct sql_item *x);
// Formats a time like date() or datetime(), but keeps any finer digits so that it sorts correctly.
void sql_format_date(int64_t ms, enum sql_date_format date_format, char out[DATETIME_TEXT_SIZE]);

// --- date strings in other formats: sql_date_patterns.c ---

const char *sql_pattern_of_format(struct typer *t, const char *format);
const char *sql_pattern_of_strftime(struct typer *t, const struct sql_item *format);
// Returns the pattern of a value that is either `a` or `b`, as in CASE.
const char *sql_pattern_either(struct typer *t, const struct sql_item *a, const struct sql_item *b);
// Returns the pattern of a string function's result, or NULL if it does not reshape a date. Call it
// before the arguments are converted.
const char *sql_pattern_of_call(struct typer *t, const char *name, const struct sql_item *args,
                                int n);
// Returns the type of a || b.
struct sql_item sql_concatenated(struct typer *t, const struct sql_item *a,
                                 const struct sql_item *b);
// Sets t->warning if one of two compared values has a pattern that the other may not have.
void sql_warn_of_patterns(struct typer *t, const struct sql_item *a, const struct sql_item *b,
                          bool orders);
// Sets t->warning if `x` is a date string that does not sort by time.
void sql_warn_of_pattern_order(struct typer *t, const struct sql_item *x);

// --- user-defined SQL functions: sql_functions.c ---

struct sqlite3_context;
struct sqlite3_value;

struct sql_function {
    const char *name;
    int args;
    void (*run)(struct sqlite3_context *, int, struct sqlite3_value **);
};

// What _leat_number does with a string that is not a number.
enum sql_not_number {
    NOT_NUMBER_STAYS,
    NOT_NUMBER_REJECTED,
    NOT_NUMBER_CHECKED, // the string is an error only if it looks like "1,200"
};

// Returns whether `text` is a number with separators that SQL lacks: "1,200", "12,5" or "1 200".
bool sql_has_separators(struct bytes text);
#define SQL_NO_SEPARATORS "number: write digits and at most a point, as in 1200.5"
// Returns why the float is not a valid time in milliseconds, or NULL if it is valid.
const char *sql_time_of_float(double f);

struct bytes sql_value_text(struct sqlite3_value *v);
// Fails the call if `v`, a computed modifier, names a time zone. Defined in sql_time_zones.c.
void sql_refuse_zone(struct sqlite3_context *c, struct sqlite3_value *v);
int sql_functions_add(struct db *db, const struct sql_function *f, size_t n,
                      struct err *e) LEAT_CHECKED;

// --- the grammar: sql_expr_parser.c, sql_function_types.c, sql_select_parser.c, sql_window.c ---

struct sql_item sql_expression(struct typer *t);
// Lower-cases both sides of LIKE, which in SQLite ignores case only for ASCII letters, unless the
// pattern is an ASCII constant. `escape` is the first token of the escape character, or empty.
void sql_fold_case(struct typer *t, struct sql_item *x, struct sql_item *pattern,
                   struct sql_token escape);
struct sql_item sql_call(struct typer *t, const char *name, size_t from);
// If an argument after args[time] names a time zone, makes the date function work in local time.
// Checks the other modifiers. Returns the zone as written, or null. Defined in sql_time_zones.c.
struct bytes sql_in_zone(struct typer *t, struct sql_item *args, int n, int time);
// Parses ORDER BY terms such as "a, b desc nulls last", and returns the last one. `r` has the
// result columns that the terms may refer to, or is NULL. `over` is the window's node, or NULL.
struct sql_item sql_terms(struct typer *t, const struct sql_results *r, struct sql_over *over);
// Parses what follows OVER or WINDOW x AS: a definition in parentheses, or a window's name.
struct sql_named_window sql_window(struct typer *t);
// Looks ahead to parse the SELECT's WINDOW clause. Returns the token index after it, or 0 if none.
size_t sql_named_windows(struct typer *t);
// Handles CAST(x AS type), where the tokens [from, to) name the type. Returns the result's type.
struct sql_item sql_cast(struct typer *t, struct sql_item x, size_t from, size_t to);
struct sql_results sql_select(struct typer *t, struct sql_cte *self);
bool sql_starts_select(const struct typer *t);
// Looks up a column in this scope and the enclosing ones. `table` may be NULL.
bool sql_find(struct typer *t, const char *table, const char *name, struct sql_item *out);
// Gives rewritten result columns an alias, since SQLite would name them after the rewritten SQL.
void sql_keep_names(struct typer *t, struct sql_results *r);
// Converts result column `i` to the type `to`, in every part of a compound SELECT.
void sql_convert_result(struct typer *t, struct sql_results *r, int i, struct sql_item to,
                        enum sql_coercion how);

// --- sql_hidden_columns.c ---

bool sql_is_hidden(const struct sql_relation *r, int k);
// Returns a warning if the parser has given up before it could hide a view's columns, or NULL.
const char *sql_hidden_warning(const struct typer *t, struct bytes sql);
// Renames fields[i] if an earlier field has its name, as SQLite does in a subquery: id:1.
void sql_number_repeated_name(struct typer *t, struct sql_item *fields, int i);
// Rewrites the NATURAL join that has just been parsed, if it would compare hidden columns. Its
// right side is the relations from `first` on, and `keyword` is the index of the token NATURAL.
void sql_natural_as_using(struct typer *t, const struct sql_scope *s, int first, size_t keyword);
// Parses the SELECTs and FROM clauses in an INSERT, UPDATE or DELETE. Returns false for a SELECT.
bool sql_scan_write(struct typer *t, void (*from_list)(struct typer *t, struct sql_scope *s));

#endif
