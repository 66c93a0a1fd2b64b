// SPDX-License-Identifier: Apache-2.0
//
// The reader of a job database, shared by the files that run queries.
#ifndef LEAT_PROJECTIONS_QUERY_QUERY_INTERNAL_H
#define LEAT_PROJECTIONS_QUERY_QUERY_INTERNAL_H

#include "projections/command_results.h"
#include "projections/tables/ddl.h"
#include "projections/views/live/view_key_list.h"
#include "runtime/engine/query.h"

// The bit of question.reads for all but the first 63 materialized views: tables and plain views.
#define QUERY_READS_OTHER ((uint64_t)1 << 63)

// A question that SQLite has understood.
struct question {
    struct db_stmt *s;
    const char **names;            // the names of the result columns, as they were written
    const struct column **columns; // the types of the result columns; NULL: only bare ones have one
    const bool *key;               // see query_tables_key
    const char *remark;            // why types may be lost, or NULL
    const char *warning;           // see sql_typed
    const struct column **as_table; // the types of the result columns in a merge
    bool partitioned;               // it may read a table of which a shard holds only a part
    struct bytes sql;               // the text of `s`
    uint64_t reads; // a bit for each of ddl.materialized that it reads, and QUERY_READS_OTHER
};

struct reader {
    struct query_reader base;
    const struct plan *plan;
    struct plan *stored; // the plan, when it was read from the file: its tables and queries
    struct db *db;
    bool borrowed;
    bool awaits_repair; // another SQLite may have computed the file's views and indexes
    const char *path;   // the file, if the reader has the plan of a job in this process
    const struct view_key_set *key_set; // the keys that VIEW_KEY_FUNCTION returns, or NULL
    struct bytes pinned; // the position of the commit that all runs see; BYTES_NULL: the newest
    struct arena pin_arena;
    struct arena arena;
    struct ddl own_ddl;
    const struct ddl *ddl;
    struct question *named; // one for each query of the plan
    struct pager **pagers;  // one for each query of the plan; NULL until it has been paged
    struct db_stmt *position, *next;
    struct result_finder results;
    struct db_stmt *commit;       // selects the file's incarnation, its last commit and its epochs
    struct db_stmt *source;       // selects whether the stored plan reads a topic
    struct db_stmt *view_errors;  // of query_view_errors.c; NULL until it is needed
    struct db_stmt *view_backlog; // selects a view with stored changes; NULL until it is needed
    uint64_t filled;              // what the changes of views may fill, as in question.reads
    bool knows_filled;
};

struct collector {
    struct query_answer *out;
    struct arena *arena;
    const struct column **origins;
    int *shown; // result column of each answer column
    size_t cap, bytes, rows_max, bytes_max;
    bool unformatted;
    bool is_ad_hoc;
    struct buf *cells;   // receives the rows of a part for a merge, instead of `out`; or NULL
    struct bytes commit; // with `cells`: the short form of the position
    struct db_stmt
        *keyed;          // runs instead of the question, and has a key in further columns; or NULL
    struct buf *keys;    // with `keyed`: receives the key of each row (view_key_list.h)
    struct pager *pager; // supplies the rows instead of the question; or NULL
};

// Returns the bit of question.reads for a table.
uint64_t query_read_bit(const struct ddl *d, const char *table);
// Prepares a read-only statement under the authorizer for queries.
int reader_prepare(struct reader *r, struct bytes sql, struct db_stmt **out,
                   struct err *e) LEAT_CHECKED;
// Prepares the request, or finds its cached statement, and imposes the limits of ad hoc SQL. Call
// reader_end_question even if it fails.
int reader_find_question(struct reader *r, const struct query_request *q, struct arena *a,
                         struct question *out, bool *kept, struct err *e) LEAT_CHECKED;
// Releases the statement and lifts the limits (ad_hoc_limits.c). Returns `rc`, or another error.
int reader_end_question(struct reader *r, const struct query_request *q, struct question *asked,
                        bool kept, int rc, struct err *e) LEAT_CHECKED;
// Runs a bound statement under the request's deadline, and collects its rows and position.
int reader_collect(struct reader *r, const struct query_request *q, const struct question *asked,
                   struct collector *c, struct err *e) LEAT_CHECKED;

// Sets the names and types of the answer's columns.
void reader_describe(struct reader *r, const struct question *q, struct collector *c);

// Reads the position of the open transaction.
int reader_position(struct reader *r, struct arena *a, struct bytes *out, struct err *e);
// Reads the short form of that position, which names a commit.
int reader_commit(struct reader *r, struct buf *out, struct err *e);
// Implements query_ops.reached.
int reader_reached(struct query_reader *base, struct bytes position, struct err *e);
// Implements query_ops.run_again (query_incremental.c).
int reader_run_again(struct query_reader *base, const struct query_request *q,
                     struct query_cursor *cursor, struct arena *a, struct query_answer *out,
                     struct err *e);

#endif
