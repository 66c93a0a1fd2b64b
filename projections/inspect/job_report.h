// SPDX-License-Identifier: Apache-2.0
//
// Read-only introspection of a job database, from one snapshot, whether or not the job is running.
// After an error all results are empty, and report_close returns that error. A job without a
// database has an empty report.
#ifndef LEAT_PROJECTIONS_INSPECT_JOB_REPORT_H
#define LEAT_PROJECTIONS_INSPECT_JOB_REPORT_H

#include "runtime/engine/query.h"

// Reports stop counting a table's rows at this number, because counting reads every row.
enum { REPORT_ROWS_MAX = 10000 };

struct report {
    struct db *db;
    struct arena *arena;
    struct err error;
    // Decodes a record's key or value for display. NULL: the raw bytes are shown.
    struct bytes (*decode)(void *arg, struct bytes topic, struct bytes raw, bool is_key,
                           struct arena *a);
    void *decode_arg;
};

void report_open(struct report *r, const char *path, struct arena *a); // `path` may be NULL
int report_close(struct report *r, struct err *e) LEAT_CHECKED;
// Returns the table's row count up to `rows_max`, or -1 if the table does not exist.
int64_t report_count_rows(struct report *r, const char *table, int64_t rows_max);

// The following functions append fields to the open JSON object in `out`.

// Appends "schema": the job's tables and views. Without `reader`, views are listed without columns.
void report_schema(struct report *r, const struct plan *p, struct query_reader *reader,
                   struct buf *out);
// Appends "inputs": the offset and event time of each partition.
void report_inputs(struct report *r, struct buf *out);
// Appends "taken_up": the last 100 changes applied to the job, newest first.
void report_upgrades(struct report *r, struct buf *out);
// Appends an operator's counts of state rows, late records and failed (parked) records.
void report_operator(struct report *r, const struct plan *p, const struct plan_node *n,
                     struct buf *out);
// Appends a page of the job's commits, newest first, as "items" and "next". `after` is the "next"
// of the previous page, or NULL for the first page.
void report_steps(struct report *r, const char *after, size_t limit, struct buf *out);
// Appends a page of late records, for the operator with id `op`, or for all if `op` is NULL.
void report_late(struct report *r, const char *op, const char *after, size_t limit,
                 struct buf *out);

// What the job database knows about one input record, such as whether it failed or was late.
struct record_trace {
    int64_t next;      // the next offset that the job reads in the partition; -1: unknown
    int64_t parked_id; // the id in _leat_parked if the record failed or is blocked; else 0
    int64_t head_id;   // the id of the failed record that blocks this parked record
    const char *state, *class,
        *message;                      // a parked record's error message, or why it was skipped
    const char *late_at;               // the id of the operator that found the record late, or NULL
    int64_t time, watermark, clock_at; // for a late record: these columns of _leat_late
    bool late_processed;               // no operator has dropped the late record
    bool late_unknown; // the record may have been late, but its sample was overwritten
    bool gaps;         // the job has skipped records without reading them
    bool changed;      // the job's operators have changed at some point
};

struct record_trace report_record(struct report *r, const char *topic, int32_t partition,
                                  int64_t offset);

#endif
