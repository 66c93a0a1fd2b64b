// SPDX-License-Identifier: Apache-2.0
//
// Tells an edit of a job file from the other changes of a plan's `code`.
#ifndef LEAT_SCRIPTS_JOB_FILE_DIGEST_H
#define LEAT_SCRIPTS_JOB_FILE_DIGEST_H

#include "runtime/base/bytes.h"

// Returns an odd hash of the Lua tokens of the job's own file, and of its parameters. Comments,
// white space, modules and schemas do not count. The hash is stored, so it must never change.
uint64_t script_job_file_digest(struct bytes code);

#endif
