// SPDX-License-Identifier: Apache-2.0
//
// Row lineage: finds the records that produced a table row by replaying the job, for `leat why`.
//
// It takes one more pass for each window or timer on the path to the row.
#ifndef LEAT_JOBS_REPLAY_ROW_LINEAGE_H
#define LEAT_JOBS_REPLAY_ROW_LINEAGE_H

#include "runtime/jobs/replay/replay.h"

enum { ROW_LINEAGE_SERVER_MS = 300000 }; // the time limit of a replay in a server

struct row_lineage_request {
    const char *table;
    const char *const *key; // a string for each column of the primary key
    size_t n_key;
    int64_t limit;    // how many of the last events are listed
    size_t bytes_max; // the limit on the length of the listed events; 0: none
    bool as_text;     // each event is a string of lines for people, instead of an object
};

// Traces the row in an open session, and writes the object that `leat why --json` prints.
int row_lineage_trace(struct replay_session *p, const struct row_lineage_request *q,
                      struct buf *out, struct err *e) LEAT_CHECKED;

#endif
