// SPDX-License-Identifier: Apache-2.0
//
// The process's active diagnostics, which `leat status` shows, so that a possible wrong result is
// never only in the log. All functions are thread-safe, and none waits for I/O.
//
//   entry                  appears when            is logged        disappears
//   an owner's condition   its owner sets it       when it is new   with the owner's next list
//   another condition      it is reported          when it is new   with its version of the job
//   an event               it is reported          each time        when it is acknowledged
//
// An acknowledged condition is hidden until it disappears. An event that recurs is counted. A
// report names no version, so it is taken to be of the newest.
//
// `-- leat: allow CODE` on a diagnostic's line, or on the line of `job` if it has none,
// keeps it out of both the log and the list.
#ifndef LEAT_BASE_ACTIVE_DIAGNOSTICS_H
#define LEAT_BASE_ACTIVE_DIAGNOSTICS_H

#include "runtime/base/diagnostic.h"

// A version of a job that this process runs. Wherever a job is named, a shard stands for its job.
struct active_job {
    const void *owner;
    const char *name;
    struct bytes source; // the job file, which must stay valid until the job is removed
    int line;            // that of `job`
    bool fails_check;    // a possible wrong result fails `leat status --check`
};

struct active_diagnostic {
    struct diagnostic d; // its message is NULL after a restart or a purge
    const char *job;     // NULL: it concerns the server
    int64_t since_ms, count;
    bool fails_check;
};

// Adds the job, unless its owner has one already.
void active_diagnostics_add_job(const struct active_job *job);
// Replaces the conditions of this owner. They belong to the job `name`.
void active_diagnostics_set(const void *owner, const char *name,
                            const struct diagnostics *conditions);
// Removes the owner's conditions, and its job if it has one.
void active_diagnostics_remove(const void *owner);
// Logs a diagnostic, and lists it if its kind says so. Only diagnostic_report calls this.
void active_diagnostics_post(const struct diagnostic *d, struct trace_subject about);

// Returns the active entries, the oldest first: those of `job`, or all for NULL.
struct active_diagnostic *active_diagnostics_list(const char *job, struct arena *a, size_t *n);
// Acknowledges the entries of this kind: those of `job`, or all for NULL. Returns their number.
int active_diagnostics_acknowledge(const struct diagnostic_kind *kind, const char *job);

// Removes the messages of what the job has reported, since they may quote erased data.
void active_diagnostics_forget_texts(const char *job);

// Lists an event from before the restart, unless one of its kind, job and line is listed.
void active_diagnostics_restore(const struct active_diagnostic *event);
// Returns a number that changes whenever an event appears or disappears.
int64_t active_diagnostics_events_version(void);

#endif
