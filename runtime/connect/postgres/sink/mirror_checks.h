// SPDX-License-Identifier: Apache-2.0
//
// Scrubbing of a sink's mirrors: when each is compared, and what was found. Findings are stored in
// the progress row, so they outlast restarts, failovers and new versions.
//
//   a mirror is   event                              it becomes   and is compared
//   any           a comparison finds nothing         equal        after the period
//   any           a comparison finds rows            drifted      after the period
//   any           three slices in a row fail         the same     after the period
//   drifted       a resync commits                   unknown      soon
//   not equal     the job starts                     the same     soon
//   any           a request                          the same     now, from its first row
#ifndef LEAT_CONNECT_POSTGRES_SINK_MIRROR_CHECKS_H
#define LEAT_CONNECT_POSTGRES_SINK_MIRROR_CHECKS_H

#include "runtime/connect/postgres/sink/mirror_comparison.h"
#include "runtime/engine/sink_status.h"

// The caller sets the first five fields, and zeroes the others. Only the sink's thread uses it.
struct mirror_checks {
    struct sink_feed *feed;
    struct sink_session *session;
    struct row_batch *batch;
    const char *directory;
    int64_t period_ms; // 0: only on request

    struct mirror_check *mirrors;         // NULL before the first session
    struct mirror_comparison *comparison; // the one that is running, or NULL
    int current;                          // its mirror
    int failures;                         // its slices that have failed in a row
    bool is_outdated;                     // whether a resync has corrected rows that it has counted
    struct err read_error;
    int64_t slice_ms; // the duration of the last slice
};

void mirror_checks_deinit(struct mirror_checks *c);
// Follows each claim. The first call reads the stored findings.
void mirror_checks_opened(struct mirror_checks *c);
// Takes a request, in an open session.
void mirror_checks_request(struct mirror_checks *c, bool repairs);
// Sets `compare_at`, `slice_ms` and `is_awaited`.
void mirror_checks_schedule(const struct mirror_checks *c, struct pg_sink_input *in);
// Follows row_batch_read, in the same snapshot.
int mirror_checks_read(struct mirror_checks *c, bool has_slice, struct err *e) LEAT_CHECKED;
// Follows each attempt to write the batch, as mirror_comparison_note_write does.
void mirror_checks_wrote(struct mirror_checks *c, bool is_flat);
// Follows row_batch_committed, if the batch has a whole copy.
int mirror_checks_copied(struct mirror_checks *c, struct err *e) LEAT_CHECKED;
// Compares the slice. It fails only if the session must be closed.
int mirror_checks_compare(struct mirror_checks *c, struct err *e) LEAT_CHECKED;
void mirror_checks_status(const struct mirror_checks *c, struct mirror_status *out);

#endif
