// SPDX-License-Identifier: Apache-2.0
//
// A sink's table in PostgreSQL: additive schema migration, and the SQL that writes it.
//
// Missing tables and columns are created. Nothing is dropped or retyped. Any other difference that
// would lose or reject data is LEAT_ESCHEMA, whose message has the statement that fixes it.
//
// A table is checked again in the first transaction after it has changed, or within 5 s if the sink
// is idle. That includes its partitions, triggers and rules. The sink also waits for these: a
// mirror with a rule on insert or update; an append with a delivery_id and a rule that ON CONFLICT
// does not allow; a NOT NULL column without a default that the job does not write; a generated
// column that it writes, or a GENERATED ALWAYS identity that it updates; an append to unlogged
// storage or a foreign partition.
//
// A column with a sequence takes a value only for a new row, but a transaction with rejected rows
// leaves gaps. A row of a materialized view is parked while a column of its key is NULL.
#ifndef LEAT_CONNECT_POSTGRES_SINK_TARGET_TABLE_H
#define LEAT_CONNECT_POSTGRES_SINK_TARGET_TABLE_H

#include "runtime/connect/postgres/sink/cell_conversion.h"

// The statements of one table. Those that use the session's temporary tables `leat_rows_N` and
// `leat_keys_N` are only for mirrors.
struct target_sql {
    const char *altered;                  // selects 'altered' after DDL that concerns the sink
    const char *put, *differing, *remove; // the names of prepared statements, for one row each
    const char *list;                     // the name of one that adds a key to leat_keys_N
    const char *copy;                     // COPY into an append's table, or into leat_rows_N
    const char *copy_keys;                // COPY into leat_keys_N
    const char *analyze;                  // collects the statistics of leat_rows_N
    const char *merge;                    // upserts leat_rows_N
    const char *merge_differing;          // upserts those of its rows that the table lacks
    const char *remove_unstaged;          // deletes the rows that leat_rows_N lacks
    const char *remove_listed;            // deletes the rows in leat_keys_N
    const char *remove_unlisted;          // deletes all other rows
    const char *select_unlisted;          // selects their keys, except those with a NULL
    const char *repeated_row;             // selects a key that leat_rows_N has twice
    const char *repeated_key;             // selects a key that leat_keys_N has twice
    const char *vacate;       // a prepared statement that frees a row's unique values; or NULL
    const char *check_unique; // without it, one that fails if a row has `duplicates`; or NULL
    // For a mirror with triggers, the statements that fail if the named one has skipped a row.
    const char *check_put, *check_remove, *check_merge;
    const char *check_unstaged, *check_listed, *check_unlisted;
};

// What acts on the table besides the sink's statements (table_behavior.c).
struct table_behavior {
    const char *triggers; // the names of the triggers and rules, or NULL
    const char *unlogged; // the name of an unlogged table among the descendants, or ""
    const char *foreign;  // that of a foreign partition, or ""
    bool has_rules, has_deferred_triggers;
    bool updates_first;       // whether an attempt to insert has effects, as on a sequence
    bool is_bare;             // whether deleting and inserting a row is the same as updating it
    const char *placeholders; // assignments of unused values to a mirror's unique columns, or ""
    const char *deferrable;   // the names of its deferrable unique and exclusion constraints, or ""
    const char *duplicates;   // the condition that the rows `s` and `t` violate a unique one
};

// What the foreign keys of a mirror add to its statements (referential_actions.h).
struct target_guards {
    const char *create;    // the statements that create the functions
    const char *on_delete; // their calls for a deleted row `s`, each after a comma
    const char *on_update; // their calls for a row that has changed from `t` to `s`
    bool references_itself;
    const char *repaired_after; // the description of a repairable action on this table, or NULL
};

// The type of a mirror's key column, if it accepts several spellings of a value.
enum key_spelling { SPELLING_ANY, SPELLING_UUID, SPELLING_DATE, SPELLING_NUMBER };

struct target_table {
    const struct feed_target *target;
    const char *name;      // the quoted name
    const char *full_name; // the name with the schema in which it was found
    bool *is_json;         // for each of the target's columns, whether it is json or jsonb
    bool *has_default;     // for each of them, whether a NULL would hide a default, unreported
    enum key_spelling *spellings; // for each of the target's columns
    struct column_type *types;    // for each of the target's columns
    bool converts;                // whether any of them needs cell_conversion_apply
    bool has_untyped_key;         // whether the keys 1 and "1" would share a row
    const char *descendants;      // an SQL array of the table, its partitions and its children
    const char *warning;          // what leat cannot check about the table, or NULL
    uint64_t identity;     // a hash that changes when one of those columns is recreated or altered
    int64_t xmin_sum;      // the sum of xmin over all columns in pg_attribute, which DDL changes
    const char *relation;  // an SQL expression for the table's oid
    const char *ancestors; // one for the array of the table and all tables that it is a part of
    const char *family;    // one for that array with the table's partitions and children
    const char *watched;   // the conditions of target_table_watch, each after OR
    const char *refusal;   // why all rows of a former append are parked, or NULL
    struct table_behavior behavior;
    struct target_guards guards;
    struct target_sql sql;
};

// Finds or creates the table. A transaction must be open. The result is in `a`.
int target_table_open(struct target_table *t, const struct feed_target *target,
                      struct pg_connection *conn, struct arena *a, struct err *e) LEAT_CHECKED;
// Checks the open table's columns and key, and adds the missing columns. `has_written` is true if
// the sink has mirrored into the table before.
int target_table_migrate(struct target_table *t, bool has_written, struct pg_connection *conn,
                         struct arena *a, struct err *e) LEAT_CHECKED;
// Sets `behavior`, or refuses the table. This is a part of target_table_migrate.
int table_behavior_read(struct target_table *t, struct pg_connection *conn, struct arena *a,
                        struct err *e) LEAT_CHECKED;
// Returns LEAT_ESCHEMA for a problem that the statement `fix` solves.
int target_table_needs(const struct target_table *t, const char *problem, const char *fix,
                       struct err *e) LEAT_CHECKED;
// Runs a query of one value. The table counts as altered once that value changes.
int target_table_watch(struct target_table *t, const char *sql, struct pg_connection *conn,
                       struct arena *a, struct err *e) LEAT_CHECKED;
// Prepares the statements and temporary tables, once in a session (target_sql.c).
int target_table_prepare(struct target_table *t, struct pg_connection *conn, struct arena *a,
                         struct err *e) LEAT_CHECKED;
// Returns why a mirrored row's key is not spelled as PostgreSQL prints it, or NULL. Such a key
// could overwrite the row of another spelling.
const char *target_table_misspelling(const struct target_table *t, const struct feed_row *row);
// Reduces the error of a failed check to leat's own message. Returns false for any other error.
bool target_table_explain_check(struct err *e);
// Tests whether the table is a mirror, or an append with a column for the delivery's id.
bool target_table_has_key(const struct target_table *t);
// Returns FROM and WHERE, without the first keyword, for the unique indexes on exactly the key.
const char *target_table_key_indexes(const struct target_table *t, struct arena *a);
// Lists all columns, or only those of the key, as in `prefix"a", prefix"b"`.
const char *target_table_columns(const struct target_table *t, bool only_key, const char *prefix,
                                 struct arena *a);
// Lists the same names as string literals.
const char *target_table_literals(const struct target_table *t, bool only_key, struct arena *a);

#endif
