// SPDX-License-Identifier: Apache-2.0
//
// A PostgreSQL connection over libpq, which is loaded on first use. Calls block, so they need a
// dedicated thread.
//
// Values arrive as UTF-8 text, with DateStyle ISO, TimeZone UTC, IntervalStyle iso_8601,
// bytea_output hex, lc_monetary C and exact floats, both in queries and in the replication stream.
//
// Errors: LEAT_ECONNECT, the connection is lost; LEAT_ESQL, the server rejected the statement;
// LEAT_ECANCELED, `stop_fd` became readable. Error messages never contain the password.
//
// If the network drops a connection silently, the server frees its locks after a minute.
#ifndef LEAT_CONNECT_POSTGRES_PG_CONN_H
#define LEAT_CONNECT_POSTGRES_PG_CONN_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/base/err.h"

struct pg_connection;

struct pg_conn_options {
    const char *address; // a URL or keyword string, or "env:NAME" or "file:PATH" that holds one
    const char *name;    // the application_name, unless the address has one
    bool replication;
    bool for_sink; // whether pipelines and COPY are needed
    int stop_fd;   // blocking calls are canceled once this is readable; -1: none
};

// Receives one row. A cell is BYTES_NULL for NULL, and otherwise NUL-terminated. An error ends the
// query, after which the connection can only be closed.
typedef int pg_row_cb(void *arg, const struct bytes *cells, int n, struct err *e);

// Tests whether this process can read the address that `given` names. It does not connect.
int pg_conn_find_address(const char *given, struct err *e) LEAT_CHECKED;
// Tests whether two such addresses name the same host, port and database. It does not connect, and
// returns false if it cannot read one of them.
bool pg_conn_same_database(const char *a, const char *b);
// Connects. Returns LEAT_EINVAL for a connection pooler, before changing any session setting.
int pg_conn_open(struct pg_connection **out, const struct pg_conn_options *o,
                 struct err *e) LEAT_CHECKED;
void pg_conn_close(struct pg_connection *l);
// Returns the server's version, such as 150004.
int pg_conn_version(const struct pg_connection *l);
// Returns the number of decimals that money has in the database's lc_monetary, such as 0 for yen.
int pg_conn_money_scale(const struct pg_connection *l);
// Returns the SQLSTATE that came with the last LEAT_ESQL, such as "23505".
const char *pg_conn_sqlstate(const struct pg_connection *l);
// Returns the server's C function that raised that error, which tells causes of one SQLSTATE apart.
const char *pg_conn_error_routine(const struct pg_connection *l);

// Runs statements and streams their rows to `row`, so a result may be larger than memory.
int pg_conn_rows(struct pg_connection *l, const char *sql, pg_row_cb *row, void *arg,
                 struct err *e) LEAT_CHECKED;
int pg_conn_run(struct pg_connection *l, const char *sql, struct err *e) LEAT_CHECKED;
// Runs a query and copies its last row into the arena, with "" for NULL. Returns 1 if there was a
// row (with at least `n` cells), 0 if there was none.
int pg_conn_row(struct pg_connection *l, const char *sql, struct arena *a, const char **cells,
                int n, struct err *e) LEAT_CHECKED;

// Add a statement to the pipeline: a prepared one, whose values are strings or NULL, or one without
// parameters. No other call is allowed until pg_conn_sync.
int pg_conn_queue(struct pg_connection *l, const char *statement, const char *const *values, int n,
                  struct err *e) LEAT_CHECKED;
int pg_conn_queue_sql(struct pg_connection *l, const char *sql, struct err *e) LEAT_CHECKED;
// Waits for the pipeline, if there is one, and counts the statements before the first that failed.
int pg_conn_sync(struct pg_connection *l, int *succeeded, struct err *e) LEAT_CHECKED;
// Ends a segment of the pipeline, after which the server continues even if a statement has failed.
// Returns its number of statements. Each segment must be awaited, in order, before the pg_conn_sync
// of at least one further statement.
int pg_conn_end_segment(struct pg_connection *l, struct err *e) LEAT_CHECKED;
int pg_conn_await_segment(struct pg_connection *l, int statements, int *succeeded,
                          struct err *e) LEAT_CHECKED;

// Run COPY FROM STDIN. An error in the data is returned at the end.
int pg_conn_copy_begin(struct pg_connection *l, const char *sql, struct err *e) LEAT_CHECKED;
int pg_conn_copy_put(struct pg_connection *l, struct bytes data, struct err *e) LEAT_CHECKED;
int pg_conn_copy_end(struct pg_connection *l, struct err *e) LEAT_CHECKED;

// Receives a message after START_REPLICATION. Returns 1 with *out valid until the next call, or 0
// if none arrived within `wait_ms`.
int pg_conn_receive(struct pg_connection *l, int wait_ms, struct bytes *out,
                    struct err *e) LEAT_CHECKED;
int pg_conn_send(struct pg_connection *l, struct bytes message, struct err *e) LEAT_CHECKED;

const char *pg_conn_literal(struct arena *a, const char *text);
const char *pg_conn_identifier(struct arena *a, const char *name);

#endif
