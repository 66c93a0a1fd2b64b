// SPDX-License-Identifier: Apache-2.0
//
// The directory in $TMPDIR in which a replay keeps its copies of a job's data. It has a marker
// file, which gets its name only once the replay has locked it. So a directory whose marker can be
// locked was left by a replay that has ended.
//
// It holds up to three copies of the job's database, or four with a backup. The same user's next
// replay, or `leat purge`, removes an abandoned one.
#ifndef LEAT_JOBS_REPLAY_REPLAY_SCRATCH_H
#define LEAT_JOBS_REPLAY_REPLAY_SCRATCH_H

#include <stdio.h>

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

// Sweeps, and creates a directory. The caller removes it, and then closes *lock unless it is NULL.
int replay_scratch_create(struct arena *a, const char **dir, FILE **lock,
                          struct err *e) LEAT_CHECKED;
// Removes the directories that this user's killed replays have left, and prints any error.
void replay_scratch_sweep(void);

#endif
