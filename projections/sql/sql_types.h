// SPDX-License-Identifier: Apache-2.0
//
// Infers the types of a SELECT's columns, and rewrites the SELECT so that SQLite evaluates it
// correctly although times, decimals and booleans are stored as integers. See sql_types.c.
//
// json_object and the like always nest a `value` of json_each or json_tree that is an object or
// array. Once that value, or a result of json_extract, has passed through a subquery, a view or an
// aggregate, SQLite nests or quotes it depending on the query plan, so such SQL gets a warning.
#ifndef LEAT_PROJECTIONS_SQL_SQL_TYPES_H
#define LEAT_PROJECTIONS_SQL_SQL_TYPES_H

#include "projections/tables/ddl.h"

// Constructs of a statement. Feature level 1 refuses the first four in some places.
enum sql_feature {
    SQL_USES_NUMBERED_NAME = 1, // a qualified reference to a repeated column, such as s."id:1"
    SQL_USES_LEVEL_2_FUNCTION = 2,
    SQL_USES_JSON_EACH = 4,
    SQL_USES_JSON_TREE = 8,
    SQL_MAY_USE_ZONE = 16,    // a local date, or a string as a time, which may name a time zone
    SQL_COMPUTES_WIDE = 32,   // a call of a function for decimals of more than 18 digits
    SQL_KEEPS_DIGITS = 64,    // a call of the function that gives a float all its digits in JSON
    SQL_MEETS_AFFINITY = 128, // a value that a column.affinity could convert
};

struct sql_typed {
    struct bytes sql;              // the SQL to run; the original if nothing had to change
    const struct column **columns; // the type of each result column; NULL: shown as stored
    const char *warning;           // why the result depends on the query plan, or NULL
    // The result columns as columns of a table, which also keep what is known about plain values.
    const struct column **as_table;
    int n;
    const char *needs_leat; // an expression for which `sql` calls a function of leat, or NULL
    bool converts;          // the original SQL must not be run in place of `sql`
    uint64_t rules;         // the RULE_BIT of each rule of an edition that affects the SQL
    unsigned features;      // each sql_feature that was found, even after an error
    const char *unparsed;   // why the SQL could not be analyzed and is unchanged, or NULL
};

struct sql_request {
    struct db *db; // a connection that can read the job's tables
    const struct ddl *ddl;
    // The named query whose declaration gives the parameters' types; NULL: they are untyped.
    const struct plan_query *named;
    struct bytes sql;
    bool names;       // rewritten result columns must keep their names
    bool file;        // the SQL is a plain view as ctx.db:sql reads it, with fewer conversions
    bool keeps_views; // views are not inlined, because they will be read with their conversions
    // The SQL is a materialized view. JSON functions yield the type json, and embed arguments of
    // that type instead of quoting them.
    bool json;
    bool declared_only; // ignore column.inferred
};

// Returns LEAT_EINVAL, with a suggested fix, for SQL that would give a wrong result.
int sql_types(const struct sql_request *q, struct arena *a, struct sql_typed *out,
              struct err *e) LEAT_CHECKED;

// Explains `e`, SQLite's error for rewritten SQL, and returns `rc`. Conversions are nested calls,
// so they can exceed a limit of SQLite that the original SQL does not.
int sql_explain_rewrite_error(int rc, struct err *e);

// Registers the functions that rewritten SQL calls.
int sql_functions_install(struct db *db, struct err *e) LEAT_CHECKED;

int sql_zones_install(struct db *db, struct err *e) LEAT_CHECKED;

struct zone;

// Returns a time zone, or NULL and an error. A process reads each zone once, so that all rows of a
// materialized view follow the rules that are in the hash of its definition.
const struct zone *sql_zone(struct bytes name, struct err *e);
// Makes this thread's calls of sql_time_in_zone list the zones that they use, each once, as struct
// bytes that stay valid. NULL ends that.
void sql_zones_collect(struct buf *names);

// Parses a string as a bool. Returns 1 or 0, or -1 if it is invalid.
int sql_bool_of(struct bytes text);
// Parses a string as a time. Returns NULL, or the reason why it is invalid.
const char *sql_time_of(struct bytes text, int64_t *ms);
// Parses a string as a time in microseconds. Returns NULL, or the reason why the string is invalid.
const char *sql_micros_of(struct bytes text, int64_t *micros);
// Parses a time with a zone ("2026-03-01 Europe/Berlin"), or with an offset whose plus sign was
// lost in URL decoding. Returns false for other strings.
bool sql_time_in_zone(struct bytes text, int64_t *ms);

#endif
