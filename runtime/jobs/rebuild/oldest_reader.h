// SPDX-License-Identifier: Apache-2.0
//
// Finds the low watermark of an input among all versions of a job that have a database.
#ifndef LEAT_JOBS_REBUILD_OLDEST_READER_H
#define LEAT_JOBS_REBUILD_OLDEST_READER_H

#include "runtime/base/err.h"
#include "runtime/base/uuid.h"

// Implements sources_host.oldest_reader.
int oldest_reader_offset(const char *job_file, struct uuid topic_id, int64_t *offset,
                         struct err *e) LEAT_CHECKED;

#endif
