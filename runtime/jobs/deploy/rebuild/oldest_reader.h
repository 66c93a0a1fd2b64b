// SPDX-License-Identifier: Apache-2.0
//
// Finds the low watermark of an input among all versions of a job that have a database.
//
// The running version trims its spool and cleans up its outboxes only below the offsets of a
// version that is being built. That limit is derived from files alone, so it survives restarts and
// takeovers:
//
//   `versions` has     the build's database                  the limit
//   no line "builds"                                         none
//   that line          is missing, or has no offsets yet     0: nothing is removed
//   that line          has an offset of the input            that offset
//   that line          has only offsets of other inputs      none
//   cannot be read     or cannot be read                     0
//
// The line is written before a state migration copies the running version's database. The running
// version reads its own offset before the limit. So whatever it removes without having seen the
// line lies below the offsets of that copy.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_OLDEST_READER_H
#define LEAT_JOBS_DEPLOY_REBUILD_OLDEST_READER_H

#include "runtime/base/err.h"
#include "runtime/base/uuid.h"

struct plan;

// Implements sources_host.build_offset for the running version `p`.
int64_t oldest_reader_of_build(const char *data_dir, const struct plan *p, struct uuid topic_id);
// Implements sources_host.oldest_reader.
int oldest_reader_offset(const char *job_file, struct uuid topic_id, int64_t *offset,
                         struct err *e) LEAT_CHECKED;

#endif
