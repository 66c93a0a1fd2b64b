// SPDX-License-Identifier: Apache-2.0
//
// The serialized partial result of a scatter-gather query: what one shard contributes to a merge.
// Cells are kept as SQLite stores them, beside their column types, so nothing is rounded or
// formatted on the way. A part also carries the merge statement, so that the process that merges
// needs no plan of the same version.
//
// Numbers are zig-zag varints. A string is its length and its bytes; a length of -1 means none.
//
//   part        format (1), job version, is_broadcast, position, commit, remark,
//               the broadcast topics (a count, then strings), statement (a string), cells
//   statement   a hash of `sql`, merge, one,
//               the parameters (a count or -1, then name, type, nullable, default as a cell),
//               the columns (a count, then name, type_text, type, holds, precision, scale, pk,
//               collation), and if the query has one of these options, json and etag
//   cell        'n'; 'b' or 'i' and a number; 'f' and 8 bytes; 't' or 'x' and a string
//   types       a zero byte, the edition, and for each column its kind (-1: unknown, and nothing
//               follows), scale, computed, exact, numeric, unit, date format, divided unit, zone
//               and divisor
//
// `types` is optional, and is sent as the last broadcast topic. No topic has such a name, so 0.2.0
// ignores it, and parts of both releases can be merged during a rolling upgrade. There is no other
// room: 0.2.0 refuses another format, and compares the statements of parts byte by byte. So `page`
// is sent in the same way, before `types`, and begins with the byte 1.
//
// The cells follow row by row until the end.
#ifndef LEAT_PROJECTIONS_QUERY_QUERY_PART_H
#define LEAT_PROJECTIONS_QUERY_QUERY_PART_H

#include "projections/tables/cell.h"
#include "runtime/engine/query.h"

enum part_collation { PART_BINARY, PART_NOCASE, PART_RTRIM, PART_COLLATIONS };

// The part of a query that all shards must agree on.
struct part_statement {
    const char *merge;
    bool one;
    struct bytes json; // as in struct query_request
    const char *etag;  // may be NULL
    struct plan_param *params;
    int n_params; // -1 for an ad hoc statement, which declares none
    struct column *columns;
    enum part_collation *collations;
    int n_columns;
};

struct query_part {
    int version;
    bool is_broadcast;     // the statement reads only tables that every shard holds whole
    struct bytes position; // as in struct query_answer
    struct bytes commit;   // the short form of the position
    struct bytes remark;   // the warning for the merged result
    struct bytes *broadcast_topics;
    int n_broadcast_topics;
    struct bytes statement; // an encoded struct part_statement
    struct bytes types;     // the result of query_part_types; may be empty
    struct bytes page;      // if the cells are only one page, the query's `page`; otherwise empty
    struct bytes cells;
};

// Returns the collation of the table column behind result column `i`, or "binary". The name is
// valid until the next call to SQLite.
const char *query_declared_collation(struct db *db, struct db_stmt *s, int i);
enum part_collation query_part_collation(const char *name);
// Encodes the merge statement and parameters of `q`, and the columns of the prepared statement `s`,
// with one collation, name and type for each. Hidden columns are left out.
void query_part_put_statement(const struct query_request *q, struct db_stmt *s,
                              const enum part_collation *collations, const char *const *names,
                              const struct column *const *types, struct buf *out);
// Encodes the edition, and the inferred types of the same columns.
struct bytes query_part_types(int edition, struct db_stmt *s, const struct column *const *types,
                              struct arena *a);
void query_part_put_cell(struct buf *out, struct value v);
// Encodes a part. The broadcast topics are taken from the plan.
void query_part_put(const struct query_part *part, const struct plan *p, struct buf *out);

// These decode without copying cells. They fail with LEAT_ECORRUPT, or LEAT_EUNSUPPORTED for a
// newer format.
int query_part_read(struct bytes encoded, struct arena *a, struct query_part *out,
                    struct err *e) LEAT_CHECKED;
int query_part_read_statement(struct bytes encoded, struct arena *a, struct part_statement *out,
                              struct err *e) LEAT_CHECKED;
// Adds the inferred types to the statement's columns, and sets *edition.
int query_part_read_types(struct bytes encoded, struct arena *a, struct part_statement *s,
                          int *edition, struct err *e) LEAT_CHECKED;
// Removes the first cell from `cells`. Returns false if it is malformed.
bool query_part_take_cell(struct bytes *cells, struct value *out) LEAT_CHECKED;

#endif
