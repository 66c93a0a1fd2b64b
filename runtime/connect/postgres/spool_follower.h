// SPDX-License-Identifier: Apache-2.0
//
// Lets a version that is being built read the spool which the running version fills. The follower
// has no replication stream, and writes neither to the spool nor to PostgreSQL. The running version
// trims nothing that the follower has yet to read (jobs/deploy/rebuild/oldest_reader.h).
//
// The follower first checks its plan against PostgreSQL's catalog, on the receiver's thread, and
// reads nothing until that has succeeded. So a version that would wait for a column or a permission
// does not replace one that works.
#ifndef LEAT_CONNECT_POSTGRES_SPOOL_FOLLOWER_H
#define LEAT_CONNECT_POSTGRES_SPOOL_FOLLOWER_H

#include "runtime/connect/postgres/change_spool.h"
#include "runtime/plan/plan.h"

struct pg_receiver;

// Connects once, and fails with what the version would wait for if it ran.
int spool_follower_check(struct pg_receiver *f, struct err *e) LEAT_CHECKED;
// Does for a follower what pg_receiver_poll does. Opens *reader if it is NULL. The streams are no
// older than the offsets that the running version has committed before the call.
int spool_follower_poll(struct pg_receiver *f, struct spool **reader, struct spool_stream *streams,
                        struct err *e) LEAT_CHECKED;

// Says why `p` cannot follow the spool of `running`, such as "adds the source orders", or returns
// NULL. `job_file` is a file beside the spool.
const char *spool_follower_obstacle(const struct plan *p, const struct plan *running,
                                    const char *job_file, struct arena *a);
// Tests whether `p` would erase columns that `running` reads from the spool.
bool spool_follower_narrows(const struct plan *p, const struct plan *running);

#endif
