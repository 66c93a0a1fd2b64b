// SPDX-License-Identifier: Apache-2.0
//
// Rewrites the spool for a purge, on the receiver's thread. The rewrite runs between two sessions,
// so that PostgreSQL never waits for it, and so that it works while PostgreSQL is down.
//
//   state      waits until                                            next state
//   IDLE       a purge begins                                         TRIMMING
//   TRIMMING   the processed records are trimmed, or cannot be        REWRITING
//   REWRITING  the session has ended, and the file is rewritten       EMPTYING; ENDED on failure
//   EMPTYING   no reader needs the WAL; changes arrive meanwhile      ENDED
//   ENDED      the purge has taken the result                         IDLE
#ifndef LEAT_CONNECT_ERASURE_SPOOL_PURGE_H
#define LEAT_CONNECT_ERASURE_SPOOL_PURGE_H

#include "runtime/db/db.h"

struct pg_receiver;

enum spool_purge_state {
    SPOOL_PURGE_IDLE,
    SPOOL_PURGE_TRIMMING,
    SPOOL_PURGE_REWRITING,
    SPOOL_PURGE_EMPTYING,
    SPOOL_PURGE_ENDED,
};

struct spool_purge {
    _Atomic enum spool_purge_state state;
    int64_t untrimmed; // for the job's thread
    struct err result; // the receiver's thread writes it before ENDED
};

// Begins or polls a purge, on the job's thread. LEAT_EAGAIN reports what it waits for. Otherwise
// sets `untrimmed` to the number of processed records that stay. A preview only predicts that.
int spool_purge_poll(struct pg_receiver *f, bool is_preview, int64_t *untrimmed,
                     struct err *e) LEAT_CHECKED;
// These two do the work that is due, on the receiver's thread. `db` is the session's spool.
void spool_purge_between_sessions(struct pg_receiver *f);
void spool_purge_in_session(struct pg_receiver *f, struct db *db);

#endif
