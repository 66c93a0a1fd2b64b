// SPDX-License-Identifier: Apache-2.0
//
// Error classification: whether a failed statement is the fault of its row.
//
//   blame       further evidence                                       outcome
//   SERVER                                                             the sink retries
//   LOCK                                                               it reports, and waits
//   ROW                                                                the row is parked
//   UNKNOWN     the table accepts another row of the batch             parked
//   UNKNOWN     the row is a retried dead letter                       parked
//   UNKNOWN     few rows have failed since the table accepted one      parked
//   UNKNOWN     none of these                                          the sink retries
//   PARTITION   the grace period lasts                                 the sink retries
//   PARTITION   it is over, and the batch has rows for other tables    parked
//   PARTITION   it is over                                             as UNKNOWN
//
// Deletions and upserts are judged apart, since a trigger can be broken for only one of them.
// Before RULE_EXACT_TARGETS no evidence counts: UNKNOWN is as SERVER, and PARTITION as ROW.
#ifndef LEAT_CONNECT_POSTGRES_SINK_ERROR_BLAME_H
#define LEAT_CONNECT_POSTGRES_SINK_ERROR_BLAME_H

#include "runtime/connect/postgres/pg_conn.h"

enum { BLAME_STREAK_MAX = 20 };

// From BLAME_UNKNOWN on, other rows may succeed.
enum blame { BLAME_NONE, BLAME_SERVER, BLAME_LOCK, BLAME_UNKNOWN, BLAME_PARTITION, BLAME_ROW };

// The failures of the upserts, or of the deletions, of one table.
struct blame_streak {
    int64_t before; // the rows that earlier commits have parked without evidence, since a success
    // --- the present attempt ---
    int64_t unproven; // the rows that it has parked without evidence
    int64_t rejected;
    bool accepts; // whether the table has accepted a row
    bool probed;  // whether it has rejected a sample of the batch
};

// What outlasts a session. All zero is the initial state.
struct blame_history {
    struct blame_streak *streaks;
    size_t n_streaks, cap_streaks;
    int64_t grace_ends, grace_renews; // for missing partitions, in monotonic milliseconds
    bool awaits_lock;                 // whether a lock timeout is being reported
};

// Classifies the result of the connection's last call.
enum blame blame_of(const struct pg_connection *conn, int rc);
// Tests whether PostgreSQL could not parse a value.
bool blame_is_unparsable(const char *state);
// Begins an attempt at a batch.
void blame_begin(struct blame_history *h, size_t n_targets);
struct blame_streak *blame_streak(struct blame_history *h, int target, bool deletes);
// Notes the commit of an attempt, which had `rows` of the streak's kind.
void blame_commit(struct blame_streak *s, int64_t rows);
// Notes a row without a partition, and tests whether the sink should still wait for that.
bool blame_awaits_partition(struct blame_history *h, int64_t now);

#endif
