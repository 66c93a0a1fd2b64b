// SPDX-License-Identifier: Apache-2.0
//
// The PostgreSQL tables that a job writes with :postgres.
//
// An append is a node of the graph, since records flow into it. A mirror of a table or view is in
// plan.mirrors: it has no input stream, because the job database captures the changed rows.
#ifndef LEAT_PLAN_PLAN_POSTGRES_TARGETS_H
#define LEAT_PLAN_PLAN_POSTGRES_TARGETS_H

#include "runtime/plan/sinks/plan_sinks.h"

enum {
    POSTGRES_NAME_BYTES_MAX = 63, // PostgreSQL silently truncates longer names
    POSTGRES_COLUMNS_MAX = 1600,
    POSTGRES_VIEW_EVERY_MS = 10000, // the default of `every`
};

// The settings of one call of :postgres.
struct postgres_target {
    struct plan_sink sink;
    const char *table;   // the PostgreSQL table as the job names it, such as "shop.totals"
    const char *columns; // an append's columns, such as "id integer, at time"; NULL for a mirror
    // An append's columns for "upsert" or "delete", and for the record's key; each may be NULL.
    const char *operation_column, *key_column;
    const char *source; // the mirrored table or view; NULL for an append
    bool of_view;
    const char *key;  // the columns that identify a view's rows, such as "region, day"
    int64_t every_ms; // the least time between two copies of a view; 0: the default
    bool create;      // whether leat may create the table and add columns
    int line;
};

// The type of an append's column that gets the delivery's id instead of a field.
#define POSTGRES_ID_TYPE "delivery_id"
// The values of `operation_column`.
#define POSTGRES_UPSERT "upsert"
#define POSTGRES_DELETE "delete"

struct postgres_table_name {
    const char *schema; // NULL: the connection's search_path decides
    const char *name;
};

struct postgres_column {
    const char *name;
    const char *type; // a leat type, such as "decimal(10,2)"; NULL if the list gives none
};

bool postgres_column_is_id(const struct postgres_column *c);
// Like postgres_parse_columns, but lists only the columns that get a field of the record.
int postgres_parse_fields(const char *text, struct arena *a, struct postgres_column **out,
                          struct err *e) LEAT_CHECKED;
// Tests whether the node is an append with a column for the delivery's id.
bool plan_appends_ids(const struct plan_node *n);
// Parses "name" or "schema.name" as PostgreSQL does: a part without quotes becomes lower case.
int postgres_parse_table(const char *text, struct arena *a, struct postgres_table_name *out,
                         struct err *e) LEAT_CHECKED;
// Parses a list such as "id integer, at time" or "region, day". Returns the number of columns.
int postgres_parse_columns(const char *text, struct arena *a, struct postgres_column **out,
                           struct err *e) LEAT_CHECKED;

// Returns the node's settings if it is an append to PostgreSQL, otherwise NULL.
const struct postgres_target *plan_postgres_append(const struct plan_node *n);
// Returns the mirrors and then the appends, one for each i from 0, and NULL after the last.
const struct postgres_target *plan_postgres_target(const struct plan *p, int i);
// Checks the mirrors, and the targets against each other. Fails with LEAT_ELOAD.
int plan_check_postgres_targets(struct plan *p, struct err *e) LEAT_CHECKED;
// Appends the field "mirrors" of the plan's JSON, if the job has any.
void plan_mirrors_json(const struct plan *p, struct buf *out);
// Appends a line for each mirror, for `leat explain`.
void plan_mirrors_explain(const struct plan *p, struct buf *out);

#endif
