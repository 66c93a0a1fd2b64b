// SPDX-License-Identifier: Apache-2.0
//
// Lossless block compression of the two logs that grow with a job's steps. A block is a row of
// _leat_journal whose content is a blob:
//
//   kind        an entry's number   time        value                         text
//   commits     the commit's id     its wall    2 * records, + 1 for a step   its vector
//   deadlines   the round's number  its clock   the commit before it          its offsets
//
// The blob is a zstd frame. Each entry in it has four varints and its text. The varints are the
// number, time, value and length of the text, each as the difference from the previous entry's.
//
// The row has the number and the time of its last entry. Its `commit_id` is the commit before its
// first commit, or before its last round. `packed_rounds` in _leat_meta is the last packed round.
#ifndef LEAT_PROJECTIONS_JOURNAL_BLOCKS_H
#define LEAT_PROJECTIONS_JOURNAL_BLOCKS_H

#include "runtime/base/arena.h"
#include "runtime/db/db.h"

struct jobfile;

struct journal_entry {
    int64_t number, time, value;
    struct bytes text;
};

// Returns the number of entries in a full block.
int64_t journal_block_entries(void);
// Packs a bounded number of old commits, and more than `new_rounds` rounds. Call it in a step.
int journal_blocks_pack(struct jobfile *jf, int64_t new_rounds, struct err *e) LEAT_CHECKED;

// Gives the block's first entry with a number above `after`. Returns 1, or 0 if it has none.
int journal_block_find(struct bytes block, int64_t after, struct arena *a,
                       struct journal_entry *out, struct err *e) LEAT_CHECKED;

#endif
