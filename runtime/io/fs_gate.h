// SPDX-License-Identifier: Apache-2.0
//
// The real file system, with changes that can be paused, so that another process can look at all
// of its files as of one instant. Reads and syncs go on. To its users a pause is a slow disk.
//
//   state    a change                              fs_gate_pause      fs_gate_resume
//   open     passes                                paused, once the   false
//                                                  changes have ended
//   paused   waits; past the deadline it opens     LEAT_EBUSY before  open; true if the number
//            the gate                              the deadline       is that of this pause
//
// So whoever has asked for a pause may die or hang, and learns afterwards whether it has held.
#ifndef LEAT_IO_FS_GATE_H
#define LEAT_IO_FS_GATE_H

#include "runtime/io/fs.h"

struct fs *fs_gate_new(void);
void fs_gate_free(struct fs *gate);

// Pauses for at most `ms`, and gives the number of the pause. LEAT_EBUSY also if a change that has
// begun does not end in that time.
int fs_gate_pause(struct fs *gate, int64_t ms, int64_t *number, struct err *e) LEAT_CHECKED;
// Ends that pause, and returns whether nothing has changed since it began.
bool fs_gate_resume(struct fs *gate, int64_t number);

#endif
