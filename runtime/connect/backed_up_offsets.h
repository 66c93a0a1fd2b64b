// SPDX-License-Identifier: Apache-2.0
//
// Tells an outbox with after = "backup" which of its rows a backup contains. The file `backed-up`
// beside the job's databases has a line "TOPIC_ID NEXT_OFFSET" for each input of the newest backup.
// If that contains a version which is being built, the offset is the lower of the two versions'.
//
//   event                                     the file
//   such an outbox looks for its offset       is created, if it is missing
//   a backup has finished without damage      is overwritten, if it exists
//   the outbox's offsets begin anew           is emptied
//   a SQLite row below its offset is read     is emptied, since it may be another row by now
//   a restore                                 is missing, since no backup contains it
//
// It is neither synced nor replicated, because a missing line only keeps rows for longer. Its
// modification time says since when rows have waited for a backup. A line "created TIME" has its
// own birth time.
#ifndef LEAT_CONNECT_BACKED_UP_OFFSETS_H
#define LEAT_CONNECT_BACKED_UP_OFFSETS_H

#include "runtime/base/buf.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/err.h"
#include "runtime/base/uuid.h"

#define BACKED_UP_FILE "backed-up"
#define BACKED_UP_POSTGRES "" // stands for all PostgreSQL outboxes, which are checked together

// In these functions, `job_file` is the path of any file in the job's directory.

// Tests whether an outbox must check for rows that the job has lost, because the file is a copy or,
// with `if_missing`, is missing. Call it before any source of the job runs. An empty marker file
// `backed-up.HASH` keeps the answer for this outbox across restarts, whatever the others do.
bool backed_up_begin_check(const char *job_file, const char *outbox, bool if_missing);
// Removes the marker and creates the file. A copy becomes the original, unless `keeps_mtime`.
void backed_up_end_check(const char *job_file, const char *outbox, bool keeps_mtime);
// Returns the offset below which a backup has the results of an input's records, or 0.
int64_t backed_up_offset(const char *job_file, struct uuid topic);
// For an outbox that has kept rows: lists a warning if the next backup is long overdue.
void backed_up_warn(const char *job_file, const char *outbox, int64_t wall_ms,
                    struct diagnostics *out);
void backed_up_add_line(struct buf *lines, const char *topic_id, int64_t next);
// Replaces the file's contents. Does nothing if no outbox has created it.
int backed_up_store(const char *job_file, struct bytes lines, struct err *e);

#endif
