// SPDX-License-Identifier: Apache-2.0
//
// Log warnings about commands whose outcome may differ from what a caller or a rebuild has seen.
#ifndef LEAT_ENGINE_ENTITIES_COMMAND_WARNINGS_H
#define LEAT_ENGINE_ENTITIES_COMMAND_WARNINGS_H

#include "runtime/engine/entities/result_store.h"
#include "runtime/engine/job_parts.h"

// It starts zeroed.
struct command_warnings {
    bool knows_backlog;
    int64_t backlog_start, backlog_end; // the offsets that were unread at the first step
    bool may_lack_results; // whether an earlier database may have decided some of that backlog
    int64_t n_parked;      // the number of parked records before the running command
    bool has_moved_time;   // whether the watermark has advanced for events that do not exist yet
    bool noted_time, noted_sender, noted_retry; // whether each has been logged since the opening
};

// Notes the backlog. `is_recovering` tells that the database was restored or lost.
void command_warnings_step(struct command_warnings *w, const struct input_part *commands,
                           bool is_recovering);
// Call these two around the head of the command topic.
void command_warnings_before(struct command_warnings *w, const struct job *j);
void command_warnings_after(struct command_warnings *w, const struct job *j,
                            const struct input_part *p);
// Call it when a command or its retry has produced events.
void command_warnings_accepted(struct command_warnings *w, const struct job *j,
                               const struct stored_result *r);

#endif
