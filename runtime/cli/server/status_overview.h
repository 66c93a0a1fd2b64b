// SPDX-License-Identifier: Apache-2.0
//
// Renders the /status document as text. `leat top` and `leat run` draw all of it; `leat status`
// prints its problems and notes. Fields that an older server lacks are omitted.
#ifndef LEAT_CLI_SERVER_STATUS_OVERVIEW_H
#define LEAT_CLI_SERVER_STATUS_OVERVIEW_H

#include "runtime/base/buf.h"
#include "runtime/record/value.h"

enum { OVERVIEW_SPARKLINE = 12 };

struct overview_job {
    struct value status;      // the job's status in its owner's process, if that is known
    struct value replication; // the copies of a replicated job; nil for other jobs
    double sparkline[OVERVIEW_SPARKLINE]; // recent input rates, oldest first
};

// A zeroed overview is valid and has no status yet.
struct overview {
    struct arena arena;
    struct value status;
    struct overview_job *jobs;
    size_t n_jobs, cap;
    struct value *diagnostics; // those of the server and of all jobs
    size_t n_diagnostics, cap_diagnostics;
    bool color;
    bool selectable; // highlight the `selected` job and keep it in view
    size_t selected;
};

// Parses and stores a new /status response. On error the previous one is kept.
int overview_update(struct overview *o, struct bytes json, struct err *e) LEAT_CHECKED;
void overview_deinit(struct overview *o);

// Returns a string or integer field as text, or "". It is valid until the next overview_update.
const char *overview_text(struct overview *o, const struct value *of, const char *name);

// Returns the name of the i-th job, or of its shard, such as "weather/3of6".
const char *overview_job_name(struct overview *o, size_t i);
// Return the owner of the i-th job and a list of its standbys with their lags, or "".
const char *overview_owner(struct overview *o, size_t i);
const char *overview_standbys(struct overview *o, size_t i);
bool overview_has_replication(const struct overview *o);

void overview_summary(struct overview *o, struct buf *out);
void overview_problem(struct overview *o, const struct value *problem, struct buf *out);
void overview_diagnostic(struct overview *o, const struct value *diagnostic, struct buf *out);
// Appends the problems and diagnostics of one job, or all if `job` is NULL.
void overview_problems(struct overview *o, const char *job, struct buf *out);
// Appends the explanations from /status, such as why a job waits, for `job` (NULL: all jobs).
// Unless `all` is set, omits explanations that were already shown as problems. If it is
// set, the problems that no note explains follow.
void overview_notes(struct overview *o, const char *job, bool all, struct buf *out);
void overview_cluster(struct overview *o, int indent, struct buf *out);

// Append the screen for all jobs or the selected job. Return its line count, at most `height`.
int overview_screen(struct overview *o, int height, struct buf *out);
int overview_job_screen(struct overview *o, int height, struct buf *out);
// Moves at most `max` lines from the start of `from` to `to`, and returns their number.
int overview_move_lines(struct buf *from, int max, struct buf *to);

#endif
