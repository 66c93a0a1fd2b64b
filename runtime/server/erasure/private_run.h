// SPDX-License-Identifier: Apache-2.0
//
// Recovery before the ports open: a server without clients and sinks applies the erasures that a
// restore has stored, and purges. It is a single server with the user's settings and job files.
// It ends before the real one begins, so no route needs a guard, and a new cluster copies only
// purged files. jobs/erasure/erasure.h has the invariants (11 to 15). A job's states are:
//
//   quarantined  stored  jobs/JOB/erasures, jobs/JOB/erasing, unapplied-erasures.JOB, and a suffix
//                        in VERSION
//                work    The job catches up, with the backup's undecided commands, the jobs
//                        upstream and any new version. Each erasure that it lacks is sent as an
//                        internal command.
//                until   each has happened, or has nothing to erase
//   applied      stored  in _leat_meta, those that had nothing to erase
//                work    Purges, also the refused and parked commands of those ids, and pauses the
//                        sinks that have deliveries.
//                until   the report names no other value as kept; otherwise the run fails after
//                        all other work
//   purged       stored  only those in `erasures`
//                work    Starts the other jobs.
//                until   those downstream have caught up
//   released     stored  no unapplied-erasures.JOB, then no `erasing`, and then no suffix
#ifndef LEAT_SERVER_ERASURE_PRIVATE_RUN_H
#define LEAT_SERVER_ERASURE_PRIVATE_RUN_H

#include "runtime/server/server.h"

// Does nothing unless the data directory is quarantined. Call it before server_start.
// `wait_for_stop` sleeps, and returns true if the process must end, which gives LEAT_ECANCELED.
int private_run_erase(const struct server_config *c, bool (*wait_for_stop)(int ms),
                      struct err *e) LEAT_CHECKED;

#endif
