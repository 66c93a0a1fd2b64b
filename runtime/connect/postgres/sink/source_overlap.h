// SPDX-License-Identifier: Apache-2.0
//
// Detects a feedback loop: a sink's table that shares rows with a source of the same job.
//
// The source has its own address, role and search path, so its table is resolved on a short
// connection to that address. That is needed only if a related table has a name like the source's.
//
// While that connection fails, the sink waits if the source polls, or if the sink's database has
// the source's publication. An append is refused if every record would come back, which is when
// only :set, :select, :by and :merge are in between. Queued rows keep their table when the job
// names another, and are parked if the job reads that table and no longer appends to it.
#ifndef LEAT_CONNECT_POSTGRES_SINK_SOURCE_OVERLAP_H
#define LEAT_CONNECT_POSTGRES_SINK_SOURCE_OVERLAP_H

#include "runtime/connect/postgres/sink/sink_session.h"

// Fails with LEAT_ESCHEMA for a mirror into a table that the job reads, and for an append that
// would never end. Warns of an append that may never end. Sets the `refusal` of such a table if
// only queued rows still name it. A transaction must be open.
int source_overlap_check(struct sink_session *s, struct target_table *t,
                         struct err *e) LEAT_CHECKED;

#endif
