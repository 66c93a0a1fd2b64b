// SPDX-License-Identifier: Apache-2.0
//
// The purge mark is the line "purged N" of the file `versions`, which every trailer carries. An
// owner raises it once it has rewritten its files. The shipper then begins a snapshot, and each
// standby syncs its copy, so that neither the log nor a copy needs an older page.
#ifndef LEAT_REPLICATION_ERASURE_PURGE_MARK_H
#define LEAT_REPLICATION_ERASURE_PURGE_MARK_H

#include "runtime/base/bytes.h"

// The first complete snapshot of a term that began with or after a mark.
struct purge_snapshot {
    int64_t mark, offset;
};

// Returns the mark in the text of `versions`, or 0.
int64_t purge_mark_of(struct bytes versions);

#endif
