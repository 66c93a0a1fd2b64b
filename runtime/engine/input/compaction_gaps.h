// SPDX-License-Identifier: Apache-2.0
//
// Detects that compaction has removed records of an input partition before the job read them.
//
// Removed records leave offset gaps inside batches. Gaps are expected below the cleaner's position
// at the time the job started. Any other gap means that the cleaner did not wait for the job. The
// warning is committed with the offsets, so it survives a restart, and it remains until an
// administrator resumes the input.
//
// In a remote log, markers and aborted records leave the same gaps. A gap counts there only if it
// includes the last record that the job had read before it started. Even then, its unread part may
// have held no record for the job, so the warning says so.
#ifndef LEAT_ENGINE_INPUT_COMPACTION_GAPS_H
#define LEAT_ENGINE_INPUT_COMPACTION_GAPS_H

#include "runtime/engine/store.h"

struct plan;

struct compaction_gaps {
    const char *topic;
    int32_t partition;
    int64_t expected_end; // gaps below this offset predate the job, and cause no warning
    int64_t missed_end;   // the offset after the last record that the job missed; 0: none
    bool changed;         // whether the fields above have changed since the last commit
    bool is_remote;
};

int compaction_gaps_load(struct compaction_gaps *c, struct store *s, struct err *e) LEAT_CHECKED;
// Clears the warning, and accepts gaps below `cleaned`, the log cleaner's offset, from now on.
void compaction_gaps_accept(struct compaction_gaps *c, int64_t cleaned);
// Records that the offsets from `first` up to `end` hold no records.
void compaction_gaps_note(struct compaction_gaps *c, int64_t first, int64_t end);
// Writes any changes to the store. Call it inside a step.
int compaction_gaps_write(const struct compaction_gaps *c, struct store *s,
                          struct err *e) LEAT_CHECKED;
// Marks `c` as committed.
void compaction_gaps_stored(struct compaction_gaps *c);
// Formats the warning into `out`. Returns false if there is none.
bool compaction_gaps_format(const struct compaction_gaps *c, const struct plan *p, char *out,
                            size_t n);

#endif
