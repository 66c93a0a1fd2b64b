// SPDX-License-Identifier: Apache-2.0
//
// Detects a change in the rules of the time zones on which materialized views depend.
//
// A zone that the SQL names is part of the view's definition hash. One that comes from the data, as
// in cast(day || ' ' || zone as time), gets the entry `zone:NAME` of _leat_meta, with a hash of its
// rules, in the transaction that first uses it.
//
// A server reads each zone once, so it notices a change at its next start. If a zone from the data
// has changed, all views of the job are built again.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_ZONES_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_ZONES_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

struct db;
struct zone;

// Adds the zone's rules to a hash.
uint64_t view_zones_mix(uint64_t hash, const struct zone *z);
// Adds the missing entries for the names that sql_zones_collect has listed.
int view_zones_store(struct db *db, const struct buf *names, struct err *e) LEAT_CHECKED;
// Compares the entries with this process's rules. If one differs, all are deleted, and the caller
// must build all views again in the same transaction.
int view_zones_check(struct db *db, bool *have_changed, struct err *e) LEAT_CHECKED;

#endif
