// SPDX-License-Identifier: Apache-2.0
//
// Bulk actions: retries, edits or skips the selected parked (failed) records of a job, and
// determines the outcome of each. See bulk_retry_edit_skip.c.
#ifndef LEAT_JOBS_DLQ_BULK_RETRY_EDIT_SKIP_H
#define LEAT_JOBS_DLQ_BULK_RETRY_EDIT_SKIP_H

#include "runtime/jobs/dlq/parked_set.h"
#include "runtime/jobs/dlq/bulk_pace_rate_limit.h"
#include "runtime/engine/dlq/decision.h"

enum { BULK_TIMEOUT_MS = 60000 };

struct bulk_counters {
    int64_t done; // failed records that the bulk action has handled
    int64_t outcomes[DLQ_OUTCOMES];
    int64_t may_be_late;                 // how many of the reprocessed records have that flag
    int64_t blocked_ran, blocked_failed; // formerly blocked records that ran, and that failed
};

struct bulk {
    struct parked_set *parked;
    bool edit, retry; // whether to replace each record's value, and to retry it
    bool overwrite;   // retry a record even if it overwrites newer data
    enum render_scope render;
    const char *reason;    // the reason for skipping the records; NULL: do not skip
    struct bulk_pace pace; // the caller sets rate, timeout_ms and strict
    // Stores retries, edits or skips atomically. Returns 1 if the job is not running at the moment.
    int (*submit)(struct bulk *s, const struct decision *d, size_t n, struct err *e);
    // Returns an error if the job has stopped, so that waiting for it is pointless. May be NULL.
    int (*check)(struct bulk *s, struct err *e);
    // Called several times a second. Returning false stops the bulk action.
    bool (*should_continue)(struct bulk *s);
    struct bulk_counters counters;
    size_t settled; // index in parked->rows up to which outcomes are final
    size_t sent;    // index in parked->rows up to which actions are submitted
};

// Runs the bulk action to its end. Returns LEAT_ECANCELED if should_continue has stopped it. The
// counters and outcomes are valid after an error too.
int bulk_run(struct bulk *s, struct err *e) LEAT_CHECKED;

void bulk_counters_json(const struct bulk_counters *t, struct buf *out);
// Appends the record's id and the outcome of its retry, edit or skip to a JSON array.
void bulk_outcome_json(const struct parked_record *r, struct buf *out);

#endif
