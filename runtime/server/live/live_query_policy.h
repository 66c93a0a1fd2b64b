// SPDX-License-Identifier: Apache-2.0
//
// The limits of live queries, and the policy for when a query is run, kept and freed. Nothing here
// does I/O or reads a clock. See live_query_hub.c.
#ifndef LEAT_SERVER_LIVE_LIVE_QUERY_POLICY_H
#define LEAT_SERVER_LIVE_LIVE_QUERY_POLICY_H

#include <stddef.h>
#include <stdint.h>

enum {
    // Limit LIVE_ROUND_MS (Queries, ms): The shortest time between two runs of a live query.
    // Commits within it are combined. A subscriber that requests a minimum position causes one more
    // run.
    LIVE_ROUND_MS = 100,
    // Limit LIVE_REFRESH_MS (Queries, ms): How often a live query that reads the clock, as with
    // `'now'`, is run while its job commits nothing.
    LIVE_REFRESH_MS = 10000,
    // Limit LIVE_LINGER_MS (Queries, ms): How long a live query without subscribers stays cached,
    // unless memory is low. It is not run meanwhile.
    LIVE_LINGER_MS = 60000,
    LIVE_SHARE = 10,       // a worker is busy for at most 1/LIVE_SHARE of the time
    LIVE_SLICE_US = 10000, // a worker pauses after running queries for this long
    LIVE_SLOW_US = 5000,   // a query that takes longer is moved to the slow-query thread
    LIVE_EVENT_US = 10,    // estimated CPU time to write one event to a subscriber
    LIVE_TRIES = 3,        // consecutive failures that end the streams of a query
    // Limit LIVE_ROWS_BYTES_MAX (Queries, bytes): The result of a live query, as JSON. A larger one
    // ends its streams with the code `too-large`. Live ad hoc SQL also keeps its limit of rows.
    LIVE_ROWS_BYTES_MAX = 1024 * 1024,
    // Limit LIVE_LOG_BYTES_MAX (Queries, bytes): The recent diffs that a live query keeps for
    // clients that reconnect, or an equal share of 8 MiB if that is less. A client that has missed
    // more gets the whole result again.
    LIVE_LOG_BYTES_MAX = 256 * 1024,
    LIVE_ALL_LOGS_BYTES_MAX = 8 * 1024 * 1024,
    // Limit LIVE_BYTES_MAX (Queries, bytes): The memory of all live queries. Beyond it, a new query
    // gets status 503, and a growing one is ended.
    LIVE_BYTES_MAX = 64 * 1024 * 1024,
};

struct live_facts {
    bool subscribed;
    bool stale;        // the job has committed or been reloaded since the query last ran
    int64_t run_ms;    // time since the query was last run
    int64_t unused_ms; // time since the query last had a subscriber
    size_t all_bytes;  // the memory of all live queries
};

enum live_action { LIVE_WAIT, LIVE_RUN, LIVE_FORGET };

static inline enum live_action live_policy_action(const struct live_facts *f)
{
    if (f->subscribed)
        return f->stale || f->run_ms >= LIVE_REFRESH_MS ? LIVE_RUN : LIVE_WAIT;
    if (f->unused_ms >= LIVE_LINGER_MS || f->all_bytes > LIVE_BYTES_MAX / 2)
        return LIVE_FORGET;
    return LIVE_WAIT;
}

// Returns whether to rerun a query for a new subscriber. A subscriber that asks for a minimum
// offset always gets a rerun, because `stale` is set slightly after a commit becomes visible.
static inline bool live_policy_run_on_join(const struct live_facts *f, bool min_position)
{
    return min_position || !f->subscribed || f->run_ms >= LIVE_ROUND_MS;
}

static inline int64_t live_policy_pause_us(int64_t worked_us)
{
    return worked_us * (LIVE_SHARE - 1);
}

// Returns how many bytes of recent diffs each of `n_queries` live queries may keep.
static inline size_t live_policy_log_bytes(size_t n_queries)
{
    size_t share = LIVE_ALL_LOGS_BYTES_MAX / n_queries;

    return share < LIVE_LOG_BYTES_MAX ? share : LIVE_LOG_BYTES_MAX;
}

#endif
