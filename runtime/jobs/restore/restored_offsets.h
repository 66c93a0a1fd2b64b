// SPDX-License-Identifier: Apache-2.0
//
// Records from which offsets on the topics of a restored data directory get new records
// (runtime/engine/restore/reused_offsets.h).
#ifndef LEAT_JOBS_RESTORED_OFFSETS_H
#define LEAT_JOBS_RESTORED_OFFSETS_H

#include "runtime/backup/restore/restore.h"

struct plan;
struct store;

// Call it when the whole directory has been extracted.
int restored_offsets_record(const struct restore *r, struct metadata *m,
                            struct err *e) LEAT_CHECKED;
// Gives the store of a job with sinks the offsets in the data directory, or else those of the
// version that `runs`.
// It also passes on the erasures that restores have applied.
int restored_offsets_inherit(const char *data_dir, const struct plan *p, int runs, struct store *s,
                             struct err *e) LEAT_CHECKED;

#endif
