// SPDX-License-Identifier: Apache-2.0
//
// Incremental fetch sessions (KIP-227): the server remembers what a consumer reads, so requests and
// responses list only the partitions that changed. Sessions are a filter around an ordinary fetch:
// fetch_sessions_expand turns the request into a full one, and fetch_sessions_reduce removes from
// the full response what the client already knows. Neither does I/O or reads a clock.
//
//   request's epoch   its session          the fetch
//   -1                is closed            is full
//   0                 is closed            is full, and creates a session if there is room
//   the expected one  applies the changes  is incremental
//   any other         is unchanged         fails, as it does when the session does not exist
//
// A session stores the names or ids that the client sent, not partition references. A deleted or
// recreated topic thus needs no special handling: the next fetch sees what a full one would.
//
// Losing a session costs its client one full fetch. When the cache is full, a new session may evict
// sessions that have long been idle, or a smaller session older than FETCH_SESSION_SAFE_MS. If none
// qualifies, the client gets no session. A session that outgrows the cache is closed.
#ifndef LEAT_BROKER_FETCH_SESSIONS_H
#define LEAT_BROKER_FETCH_SESSIONS_H

#include "runtime/base/hashmap.h"
#include "runtime/base/list.h"
#include "runtime/base/random.h"
#include "runtime/wire/messages.h"

// Limit FETCH_SESSIONS_MAX (Broker, count): Fetch sessions, as in Kafka. A further one evicts a
// session that has been idle for 2 minutes, or a smaller one that is older than 2 minutes. If there
// is none, its client uses full fetches.
#define FETCH_SESSIONS_MAX 1000
// Limit FETCH_SESSIONS_BYTES_MAX (Broker, bytes): Memory for all fetch sessions, which is enough
// for about 250,000 partitions. Beyond it, a session is evicted or the client uses full fetches.
#define FETCH_SESSIONS_BYTES_MAX (64 * 1024 * 1024)
#define FETCH_SESSION_SAFE_MS (120 * 1000) // minimum age for eviction, as in Kafka

struct fetch_sessions {
    size_t n_max, bytes_max;
    size_t bytes;
    struct hashmap by_id;
    struct hashmap entries; // the partitions of all sessions
    struct link by_use;     // the sessions, least recently used first
    struct buf key;         // temporary buffer for a hash key of `entries`
    struct random random;
};

// The session state of one fetch in progress. The session may be closed while the fetch waits.
struct fetch_ticket {
    bool by_id;         // input: the request names topics by id
    struct bytes owner; // input: the principal; a session does not exist for any other
    bool incremental;
    int32_t id;    // session id; 0 if none
    int32_t epoch; // the epoch that the session expects next
};

void fetch_sessions_init(struct fetch_sessions *all, uint64_t seed);
void fetch_sessions_deinit(struct fetch_sessions *all);

// Turns an incremental fetch request into a full one, and returns a Kafka error code. On KAFKA_OK,
// q->topics lists all partitions to read, least recently served first; it may point into the arena.
int16_t fetch_sessions_expand(struct fetch_sessions *all, struct fetch_request *q, int64_t now_ms,
                              struct arena *a, struct fetch_ticket *t);
// Records the reported offsets, and removes unchanged partitions from an incremental response,
// keeping the order. If the session was closed or its epoch advanced, the response becomes an
// error.
void fetch_sessions_reduce(struct fetch_sessions *all, const struct fetch_ticket *t,
                           struct fetch_response *response);

// Checks that the session cache is within its limits and its counters are right. Takes linear time.
bool fetch_sessions_are_valid(const struct fetch_sessions *all);

#endif
