// SPDX-License-Identifier: Apache-2.0
//
// The gather step of a scatter-gather query. The shards' results (query_part.h) fill the table
// `rows` of a database in memory, with the types of their columns, and the query's `merge`
// statement runs over that table. A job without shards takes the same path with one part.
#ifndef LEAT_PROJECTIONS_QUERY_QUERY_MERGE_H
#define LEAT_PROJECTIONS_QUERY_QUERY_MERGE_H

#include "projections/tables/ddl.h"
#include "runtime/engine/query.h"

// What a shard has contributed to a merge.
struct merge_input {
    struct bytes part; // the output of query_ops.run_part; unused if `missing` is set
    // The reason why the shard's rows are not in the result, such as "runs version 2", or NULL.
    const char *missing;
};

struct merge {
    struct merge_input *inputs; // one for each shard, in order
    size_t n;
    const char *job; // the name of the job
    bool partial;    // whether a result without some of the shards is acceptable
    int version;     // set by query_merge: the version of the job that the result is from
    bool one;        // set by query_merge: plan_query.one in that version
    bool is_mixed;   // set by query_merge: the parts are from different versions or reloads
};

// Merges the parts of the version that most shards run, and sets `missing` for the others. Of `q`
// it uses the parameters, the limits and `page`. Returns LEAT_EAGAIN, naming the shards, if one is
// missing and that is not acceptable, or if all are. Other errors are those of query_ops.run.
int query_merge(struct merge *m, const struct query_request *q, struct arena *a,
                struct query_answer *out, struct err *e) LEAT_CHECKED;

// Returns the most bytes that one of `n_shards` parts may have, and that all may have together.
size_t query_part_bytes_max(const struct query_request *q, int n_shards);
size_t query_merge_bytes_max(const struct query_request *q);
// Sets the error for parts that together exceed that limit, and returns LEAT_ETOOBIG.
int query_merge_too_large(const struct query_request *q, struct err *e);

// A database that no job has open, such as the one that holds `rows`.
struct query_scratch {
    struct db *db;
    const struct ddl *ddl;   // the database's tables
    const struct plan *plan; // the plan that declares them
};

// Runs a query like query_ops.run, but the result has no position (query.c).
int query_run_scratch(const struct query_scratch *s, const struct query_request *q, struct arena *a,
                      struct query_answer *out, struct err *e) LEAT_CHECKED;

#endif
