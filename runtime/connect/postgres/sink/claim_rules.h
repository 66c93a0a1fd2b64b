// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a job database may continue from a sink's progress row in PostgreSQL. No I/O.
//
//   the row                                               verdict
//   is missing or empty, and nothing was ever written     CLAIM_RESET
//   is on a timeline that the file does not know          CLAIM_FOREIGN
//   is past the end of its timeline in this file          CLAIM_AHEAD
//   is before an append that was written                  CLAIM_GAP
//   is before other changes that were written             CLAIM_RESET
//   otherwise                                             CLAIM_CONTINUE
//
// A `leat outbox accept` that applies (engine/sink_feed.h) turns every verdict into CLAIM_RESET.
//
// A restored or recreated job database looks the same as a second copy of the job that has written.
// When an accept takes over another job's mirror, that job's sink waits in turn.
#ifndef LEAT_CONNECT_POSTGRES_SINK_CLAIM_RULES_H
#define LEAT_CONNECT_POSTGRES_SINK_CLAIM_RULES_H

#include "runtime/engine/sink_feed.h"

enum claim_verdict {
    CLAIM_CONTINUE, // writing continues after the row
    CLAIM_RESET,    // the row moves to what the file has written, and the mirrors are resynced
    // The claim is rolled back, and the sink waits for an operator:
    CLAIM_GAP,
    CLAIM_AHEAD,
    CLAIM_FOREIGN,
};

// Returns the verdict. A missing row is all zero.
enum claim_verdict claim_decide(const struct feed_history *h, struct feed_position row);
// Returns 0 if the sink may write, otherwise LEAT_EFORK with what has happened and what to do.
int claim_explain(enum claim_verdict v, const struct feed_history *h, struct feed_position row,
                  const char *accept_command, struct err *e) LEAT_CHECKED;

#endif
