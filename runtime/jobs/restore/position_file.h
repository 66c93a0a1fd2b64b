// SPDX-License-Identifier: Apache-2.0
//
// The file published/JOB, which has a job's published position
// (engine/restore/published_position.h) beside the topics, where it outlasts the job's directory.
// Each shard has its own.
#ifndef LEAT_JOBS_RESTORE_POSITION_FILE_H
#define LEAT_JOBS_RESTORE_POSITION_FILE_H

#include "runtime/engine/restore/published_position.h"

// Returns NULL for a job that has no use for a position.
struct position_store *position_file_new(const char *data_dir, const struct plan *p);
void position_file_free(struct position_store *s); // accepts NULL
// Returns the version whose position is stored, or 0 if there is none that `p` could use.
int position_file_version(const char *data_dir, const struct plan *p);
// Call it if `store` is unused, and no other database has taken over from the position's. If the
// file shows that the job has run before, `store` becomes the replacement of a lost database
// (engine/restore/lost_database.h). The position of a replicated job shows no more than that, since
// other nodes may have published since. No position counts without RULE_LOST_STATE.
int position_file_adopt(struct position_store *s, const struct plan *p, struct store *store,
                        bool is_replicated, struct err *e) LEAT_CHECKED;

#endif
