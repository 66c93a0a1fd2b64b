// SPDX-License-Identifier: Apache-2.0
//
// The stages of a purge that delete whole files, and the part that other processes have in them.
#ifndef LEAT_SERVER_PURGE_PURGE_FILES_H
#define LEAT_SERVER_PURGE_PURGE_FILES_H

#include "runtime/jobs/erasure/purge.h"

int purge_versions(struct purge *p, struct err *e) LEAT_CHECKED;
int purge_copies(struct purge *p, struct err *e) LEAT_CHECKED;

// --- for the main thread ---

// Deletes the leftovers of each replicated shard whose copy has learned of a purge.
void purge_copies_tick(struct server *s);
// Appends the outcome of that to the shard's object in this process's status report.
void purge_copies_report(struct server *s, const char *instance, struct buf *json);

#endif
