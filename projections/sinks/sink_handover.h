// SPDX-License-Identifier: Apache-2.0
//
// State transfer between job versions at a switchover or rollback: the new version's database gets
// the sinks' queues, progress, backfills and dead letters from the old one's.
//
// The copy replaces what the new version had, so it may be repeated. It has no effect until the
// file `versions` names the new version, since a version in shadow mode sends nothing. Mirrors are
// reset, so that the new version copies its mirrored tables whole.
//
// The job reads no input during the copy. If the old version stops processing during a rebuild, its
// sinks wait until the switch. A change that removes or renames a sink, removes its reply topic or
// changes the key of its rows needs an empty queue. A rebuild that waits for that is `blocked`, and
// continues by itself.
#ifndef LEAT_PROJECTIONS_SINKS_SINK_HANDOVER_H
#define LEAT_PROJECTIONS_SINKS_SINK_HANDOVER_H

#include "runtime/engine/store.h"

// Copies from the database at `old_path`, whose job must not commit any more, in a transaction of
// its own. Call it between two steps. Commits nothing if neither version has had a sink.
int sink_handover(struct store *s, const char *old_path, int64_t now, struct err *e) LEAT_CHECKED;

#endif
