// SPDX-License-Identifier: Apache-2.0
//
// Whether the files of a job have been saved: the job's own and its modules (lib/*.lua beside the
// folder it is in, or in it). Their times and sizes are polled, because an editor may write a file
// in place, or another one and rename it, over and over, and on any kind of file system.
//
// A change counts when two looks in a row see the same: half a file is not a job.
#ifndef LEAT_JOBS_DEPLOY_WATCH_H
#define LEAT_JOBS_DEPLOY_WATCH_H

#include "runtime/base/bytes.h"

struct watch {
    const char *file;
    uint64_t known; // hash of the files' state when a change was last reported
    uint64_t seen;  // hash of the files' state at the last look
};

// A hash of the times and sizes of the job's files.
uint64_t watch_state(const char *file);

void watch_init(struct watch *w, const char *file);
// Whether something has been saved since the last time that this was true.
bool watch_look(struct watch *w);
// Like watch_look, without waiting for a second look that sees the same.
bool watch_changed(struct watch *w);
// Makes the next look report the last change once more.
void watch_again(struct watch *w);

#endif
