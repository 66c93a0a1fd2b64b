// SPDX-License-Identifier: Apache-2.0
//
// State transfer between job versions at a switchover or rollback: the new version's database gets
// the sinks' queues, progress, backfills and dead letters from the old one's.
//
// The copy replaces what the new version had, so it may be repeated. It has no effect until the
// file `versions` names the new version, since a version in shadow mode sends nothing. Mirrors are
// reset, so that the new version copies its mirrored tables whole.
#ifndef LEAT_PROJECTIONS_SINKS_SINK_HANDOVER_H
#define LEAT_PROJECTIONS_SINKS_SINK_HANDOVER_H

#include "runtime/engine/store.h"

// Copies from the database at `old_path`, whose job must not commit any more, in a transaction of
// its own. Call it between two steps. Commits nothing if neither version has had a sink.
int sink_handover(struct store *s, const char *old_path, int64_t now, struct err *e) LEAT_CHECKED;

#endif
