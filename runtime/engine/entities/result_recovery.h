// SPDX-License-Identifier: Apache-2.0
//
// Keeps the results and the parked copies of commands consistent: restores a result from the
// headers of its events, and removes parked copies that a later attempt has replaced.
//
// A purged event has no fingerprint, so any command under its idempotency key counts as a retry.
#ifndef LEAT_ENGINE_ENTITIES_RESULT_RECOVERY_H
#define LEAT_ENGINE_ENTITIES_RESULT_RECOVERY_H

#include "runtime/engine/job_parts.h"

// Returns the offset of the event's command, or -1 if it names none in the topic with this id.
int64_t recovery_command_offset(const struct event *ev, struct uuid commands_id);
// Adds the event to its command's result, unless that has expired. Call it between records.
int recovery_restore_result(struct job *j, const struct event *ev, int64_t sequence,
                            struct err *e) LEAT_CHECKED;
// Removes the failed commands that have the idempotency key of this one, and a lower offset. Call
// it between records.
int recovery_drop_older_copies(struct job *j, const struct event *command,
                               struct err *e) LEAT_CHECKED;

#endif
