// SPDX-License-Identifier: Apache-2.0
//
// Decides whether the running version of a job must pause while another one is built. Usually the
// new version follows it through its spool and its outboxes (connect/postgres/spool_follower.h).
//
//   the new version                                         the running version
//   reads a subset of its PostgreSQL sources, unchanged     runs; the new one follows the spool
//   is the first to read PostgreSQL                         runs; the new one fills the spool
//   adds a PostgreSQL source, or changes what one delivers  pauses; the new one fills the spool
//   reads its SQLite outboxes, or others                    runs
//   reads one that it cleans up, under another name         pauses, or it would remove unread rows
//   has windows or timers on one that it cleans up, and     pauses, since the two would give a row
//   that has no `time`                                      different times
//   consumes input, and the stored code does not load       pauses
//
// A PostgreSQL source delivers something else if one of its settings `postgres`, `table`,
// `messages`, `slot`, `by`, `columns`, `from`, `value`, `format` and `headers` changes. The rows of
// an added outbox stay in their table until the switch. Sorts and joins that wait count as timers.
// A table that stores $time from an outbox without `time` differs between the versions, so the
// switch waits.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_PAUSE_H
#define LEAT_JOBS_DEPLOY_REBUILD_PAUSE_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"
#include "runtime/plan/plan.h"

struct rebuild_pause {
    bool is_needed;
    bool follows_spool; // as in struct sources_host
    // The new version erases columns from the spool at its start. The running version could resume
    // only after a new snapshot, and would process its unread records without those columns.
    bool rewrites_spool;
    char sentence[ERR_TEXT_MAX]; // what pauses and why, without a full stop; "" if nothing does
};

// Tests whether the plan reads PostgreSQL, or deletes or marks the rows of a SQLite outbox.
bool rebuild_consumes_input(const struct plan *p);
// Refuses a rollback from `p` to `version` if `p` has consumed input that cannot be read twice.
int rebuild_check_rollback(const struct plan *p, int version, struct err *e) LEAT_CHECKED;
// Compares `p` with the code in the database of the version `running`. Read-only, so it may be
// called before the build, and while a server runs.
void rebuild_pause_of_version(struct rebuild_pause *out, const char *data_dir, const struct plan *p,
                              int running);
// Appends the JSON field "pauses" and, if that is true, the sentence as "pause".
void rebuild_pause_write(const struct rebuild_pause *pause, struct buf *json);

#endif
