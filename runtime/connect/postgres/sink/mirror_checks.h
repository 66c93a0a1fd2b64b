// SPDX-License-Identifier: Apache-2.0
//
// Scrubbing of a sink's mirrors: when each is compared, and what was found. Findings are stored in
// the progress row, so they outlast restarts, failovers and new versions.
//
//   a mirror is   event                              it becomes   and is compared
//   any           a comparison finds nothing         equal        after the period
//   any           a comparison finds rows            drifted      after the period
//   any           three slices in a row fail         the same     after the period
//   any           a batch's keys cannot be marked    the same     soon
//   any           a refill commits                   unknown      soon; extra rows stay reported
//   drifted       a resync commits                   unknown      soon
//   not equal     the job starts                     the same     soon
//   any           a request                          the same     now, from its first row
//
// Storing the result is a part of the last slice, so it fails in the same way.
//
// Unless a command waits, a plain view with pending changes is compared along with its next copy.
//
// After a restart, mirrors count as not compared until the sink has connected and read the row. A
// repair is dropped if the drift has changed since the user saw it. It needs a running sink, and
// overrides no conflict that waits for `leat outbox accept`.
//
// `leat verify` asks the server to compare, and never connects to PostgreSQL itself. A mirror that
// differs or was not compared is no damage to the data directory, so by default it does not fail
// that command.
//
// A comparison gets 5% of the sink's time, or half while a command waits. Pending changes and
// parked rows are not differences, but a skipped row is. A change that is made during a comparison
// may be found only by the next one.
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
    struct err spoiled;                   // why it can have no result; its code is 0 if it can
    struct err read_error;
    int64_t slice_ms; // the duration of the last slice
};

void mirror_checks_deinit(struct mirror_checks *c);
// Follows each claim. The first call reads the stored findings.
int mirror_checks_opened(struct mirror_checks *c, struct err *e) LEAT_CHECKED;
// Takes a request, in an open session.
void mirror_checks_request(struct mirror_checks *c, bool repairs);
// Sets `compare_at`, `slice_ms` and `is_awaited`.
void mirror_checks_schedule(const struct mirror_checks *c, struct pg_sink_input *in);
// Follows row_batch_read, in the same snapshot.
int mirror_checks_read(struct mirror_checks *c, bool has_slice, struct err *e) LEAT_CHECKED;
// Precedes the first attempt to write the batch. It fails only if the session must be closed.
int mirror_checks_will_write(struct mirror_checks *c, struct err *e) LEAT_CHECKED;
// Follows row_batch_committed. Returns 1 if the batch has a whole copy or a refill, otherwise 0.
int mirror_checks_copied(struct mirror_checks *c, struct err *e) LEAT_CHECKED;
// Compares the slice. It fails only if the session must be closed.
int mirror_checks_compare(struct mirror_checks *c, struct err *e) LEAT_CHECKED;
void mirror_checks_status(const struct mirror_checks *c, struct mirror_status *out);

#endif
