// SPDX-License-Identifier: Apache-2.0
//
// Fencing of PostgreSQL sessions: the owner of a replicated job ends the sessions of the owners
// that it has deposed. A frozen process would otherwise keep its slot, locks and open transaction.
//
// Each session holds a shared advisory lock whose key is its owner's term, a random number. The
// server releases it with the session, so it never points at a reused process id, and it does not
// depend on application_name. replication/witnessed_terms.h decides which terms are deposed.
#ifndef LEAT_CONNECT_POSTGRES_SESSION_FENCING_H
#define LEAT_CONNECT_POSTGRES_SESSION_FENCING_H

#include "runtime/connect/postgres/pg_conn.h"

struct commit_gate;

// A query for the process ids that hold advisory locks, to which conditions can be appended.
// `objsubid` is 1 for a lock with one key, and 2 for a lock with two.
#define SESSION_FENCING_HOLDERS_SQL(objsubid)                                                      \
    "select pid from pg_locks where locktype = 'advisory' and granted and objsubid = " #objsubid   \
    " and database = (select oid from pg_database where datname = current_database())"

// Marks a new session as one of the gate's term. Does nothing if `gate` is NULL.
int session_fencing_mark(struct pg_connection *conn, const struct commit_gate *gate,
                         struct err *e) LEAT_CHECKED;
// Ends the sessions of deposed terms in this database, and waits briefly until they are gone. A
// commit of the gate's term must have been confirmed. If PostgreSQL refuses, the result is still 0,
// since those sessions may block nothing, and `refusal` gets the reason.
int session_fencing_end_deposed(struct pg_connection *conn, const struct commit_gate *gate,
                                const char *job, struct err *refusal, struct err *e) LEAT_CHECKED;
// Returns sentences for the end of an error, which name the sessions that the query `holders` finds
// and say what to do about them. Returns "" if there are none.
const char *session_fencing_advice(struct pg_connection *conn, const char *holders,
                                   const struct err *refusal, struct arena *a);

#endif
