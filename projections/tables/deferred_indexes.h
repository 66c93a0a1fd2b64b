// SPDX-License-Identifier: Apache-2.0
//
// Deferred index creation for a bulk load: a version that is being rebuilt fills its tables without
// the indexes that only queries use, and then creates each with one sort.
//
// Nothing records that indexes are missing. Opening a job database creates those that it lacks, so
// they are complete after a crash too.
//
// The job keeps the indexes that it may need itself: those on expressions or foreign keys, those of
// a table with a ttl, of an aggregate or that a materialized view reads, and all of them if a
// function uses ctx.db. The sort uses as much memory as the page cache, and temporary files.
#ifndef LEAT_PROJECTIONS_TABLES_DEFERRED_INDEXES_H
#define LEAT_PROJECTIONS_TABLES_DEFERRED_INDEXES_H

#include "runtime/engine/store.h"

// Drops the indexes that cannot affect the job, between steps. Returns how many it has dropped.
int deferred_indexes_drop(struct store *store, struct err *e) LEAT_CHECKED;
// Creates all missing indexes in one transaction, between steps.
int deferred_indexes_create(struct store *store, struct err *e) LEAT_CHECKED;

#endif
