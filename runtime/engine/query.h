// SPDX-License-Identifier: Apache-2.0
//
// Reading a job's read model: named queries and ad-hoc SQL on hardened read-only connections, each
// answer from one read transaction together with the offsets it reflects. Any thread; one `struct
// query_reader` per thread (or borrowed under a lock). Implemented by projections/query/query.c.
#ifndef LEAT_ENGINE_QUERY_H
#define LEAT_ENGINE_QUERY_H

#include "runtime/plan/entities/command_record.h"

struct query_answer;
struct query_reader;

struct column_schema {
    const char *plain;
    const char *embedded; // the schema that applies if query_answer.json marks the column
};

// The JSON Schemas of a result's columns, in the arena of the answer. The caller zeroes this.
struct query_schemas {
    struct column_schema *columns;
    const struct domain *rows; // for the reader: the results of `sql`, which `merge` reads
};

enum { QUERY_PAGE_ROWS = 100, QUERY_EXPORT_MS = 60 * 1000 }; // defaults of `limit` and `timeout`

// The receiver of an export. Either function may be NULL, and an error of either ends the query.
struct query_sink {
    // Takes the next rows, which live until it returns. Only the last batch can be empty.
    int (*put)(struct query_sink *s, const struct query_answer *batch, struct err *e);
    // Checks about ten times per second whether the statement may continue.
    int (*check)(struct query_sink *s, struct err *e);
};

struct query_request {
    const struct plan_query *named; // the declared query to run; NULL: run `sql`
    struct bytes sql;               // an ad hoc statement
    struct bytes merge;             // for `sql`, what plan_query.merge is; empty: none
    struct bytes json;              // for `sql`, the names in plan_query.json, separated by commas
    const struct bytes *names;      // parameters as text from URL or command line
    const struct bytes *texts;
    size_t n_params;
    struct query_schemas *schemas; // with only_columns: receives JSON Schemas; may be NULL
    bool only_columns;          // nothing is run: the answer has names and, where known, types
    bool only_broadcast;        // fail unless every shard holds all tables that are read
    bool unformatted;           // times and decimals stay values instead of becoming strings
    int64_t deadline_ms;        // how long the statement may run; 0: see query_time_limit_ms
    size_t rows_max, bytes_max; // 0: the limits
    bool all_rows;              // the result is not cut, and is paged only if `limit` is given
    bool may_export;            // the caller prefers `needs_export` to a large result in memory
    bool analyzes;              // with `only_columns`: the answer gets `analysis`
    struct query_sink *sink;    // gets the rows instead of the answer; may be NULL
};

static inline bool query_request_wants_all(const struct query_request *q)
{
    return q->all_rows || (q->named != NULL && q->named->all_rows);
}

// Returns the time limit of the request, or else of its query, or else the default.
int64_t query_time_limit_ms(const struct query_request *q);
// Returns the text of a parameter, or NULL if it is not given.
const struct bytes *query_request_param(const struct query_request *q, const char *name);

static inline bool query_request_merges(const struct query_request *q)
{
    return q->named != NULL ? q->named->merge != NULL : q->merge.n > 0;
}

struct query_answer {
    size_t n_columns;
    struct bytes *columns; // names
    const char **types;    // logical: text integer real time bool decimal(p,s) json blob any
    const char **own;      // for a column of leat's own tables its name there, else NULL
    const bool *key; // marks the columns of whole primary keys, which a join may repeat; or NULL
    const bool *json; // marks the columns whose strings are valid JSON, to be embedded; or NULL
    const struct value *etag; // the first row's cell in the column plan_query.etag, or NULL
    size_t n_rows;
    struct value *cells; // n_rows * n_columns; time as ISO text, bool as booleans, decimals as text
    bool truncated;      // a cap was reached
    const char *remark;  // why times and decimals may be shown as they are stored, or NULL
    const char *warning; // why rows may be missing or outdated, or NULL
    struct bytes position; // the last records in the answer: "topic:0@12,1@9;other:0@3"
    const char *next;      // the parameter `after` for the next page; NULL if there is none
    bool needs_export;     // with LEAT_ETOOBIG: the result must not be cut, and needs a sink
    size_t n_before;       // the number of rows that earlier batches had
    bool continues;        // another batch follows
    int edition;           // that of the job, which affects the form of CSV
    struct {
        int64_t rows_max;      // a bound on the number of rows; INT32_MAX: none is known
        bool has_unique_order; // the keys prove that no two rows are equal in plan_query.page
    } analysis;
};

enum query_way {
    QUERY_RUN_FULL,    // the statement was executed
    QUERY_RUN_BY_KEYS, // it was evaluated for the changed rows of a view and its previous result
    QUERY_RUN_SKIPPED, // the result is unchanged, and the answer has only a position
};

// What `run_again` keeps between the runs of one query. A zeroed cursor causes a full run.
struct query_cursor {
    enum query_way how; // how the last result was obtained
    uint64_t log, statement; // the log of changes and the statement that the other fields refer to
    int64_t commit; // the commit of the last result
    int64_t steps; // the cost of the last full run, in steps of SQLite's virtual machine
    bool follows_changes; // the result depends only on the rows that `probes` describe
    struct buf probes;    // an array of struct change_probe
    bool is_selection; // each row depends only on one row of one view
    bool has_keys, truncated;
    struct buf keys; // with `has_keys`, the view's keys of the rows of the last result
    size_t n_rows;
};

static inline void query_cursor_reset(struct query_cursor *c)
{
    buf_deinit(&c->keys);
    buf_deinit(&c->probes);
    *c = (struct query_cursor){0};
}

struct query_ops {
    // LEAT_EINVAL: a parameter is missing, unknown or not of its type. LEAT_ETIMEDOUT. LEAT_ESQL.
    // LEAT_EKEY: no cursor can separate the last row of the page from the next row.
    int (*run)(struct query_reader *r, const struct query_request *q, struct arena *a,
               struct query_answer *out, struct err *e);
    // Runs `sql` without `merge`, and appends this shard's input for query_merge (query_merge.h).
    // Fails like `run`, and with LEAT_ETOOBIG instead of truncating.
    int (*run_part)(struct query_reader *r, const struct query_request *q, struct buf *out,
                    struct err *e);
    // Runs a query like `run`, but from the changes of materialized views where that is possible.
    // Requires `pin`, and the same request each time. A caller that discards a result resets the
    // cursor. May be NULL.
    int (*run_again)(struct query_reader *r, const struct query_request *q,
                     struct query_cursor *cursor, struct arena *a, struct query_answer *out,
                     struct err *e);
    // The plan whose named queries `run` takes.
    const struct plan *(*plan)(struct query_reader *r);
    // 1 when the record at each offset of `position` has been committed, 0 not yet, LEAT_EINVAL if
    // it does not parse.
    int (*reached)(struct query_reader *r, struct bytes position, struct err *e);
    // Between these two, all runs see the same commit and share one transaction. `unpin` must
    // follow soon, also after an error.
    int (*pin)(struct query_reader *r, struct err *e);
    void (*unpin)(struct query_reader *r);
    void (*close)(struct query_reader *r);
    // Looks up a command's result in the last commit. May be NULL if the job has no entities.
    int (*find_result)(struct query_reader *r, const struct command_lookup *q, struct arena *a,
                       struct command_result *out, struct err *e);
};

struct query_reader {
    const struct query_ops *ops;
};

// Rows as a JSON array of objects, or with `one` the first row or null. Nothing is appended on an
// error: a number that is not finite has no JSON. A batch gives its part of the array.
int query_answer_json(const struct query_answer *a, bool one, struct buf *out,
                      struct err *e) LEAT_CHECKED;
// Appends one line of JSON for each row.
int query_answer_ndjson(const struct query_answer *a, struct buf *out, struct err *e) LEAT_CHECKED;
// The JSON array in one line, with the columns that `only` marks, or all if it is NULL. `ends` gets
// the length of `out` after each row.
int query_answer_line(const struct query_answer *a, const bool *only, struct buf *out, size_t *ends,
                      struct err *e) LEAT_CHECKED;
// Appends the name that column k has in JSON, with its quotes.
void query_answer_name(const struct query_answer *a, size_t k, struct buf *out);

#endif
