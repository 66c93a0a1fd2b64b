// SPDX-License-Identifier: Apache-2.0
//
// Every role may read pg_locks, and may end the sessions of its own role (signalfuncs.c). The
// signal is repeated, since a backend whose socket is full may block while it sends the error.
#include "runtime/connect/postgres/session_fencing.h"

#include <inttypes.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/trace.h"
#include "runtime/db/commit_gate.h"

enum { ROUNDS_MAX = 20 };

#define PAUSE_SQL "select pg_sleep(0.05)"

int session_fencing_mark(struct pg_connection *conn, const struct commit_gate *gate, struct err *e)
{
    if (gate == NULL)
        return 0;
    struct arena a = {0};
    int rc = pg_conn_run(conn,
                         arena_printf(&a, "select pg_advisory_lock_shared(%" PRId64 ")",
                                      commit_gate_terms(gate)->own),
                         e);

    arena_deinit(&a);
    return rc;
}

// Returns a statement that signals the deposed sessions and lists them. Doing both at once leaves
// no time for a process id to be reused.
static const char *ending_sql(const struct commit_terms *terms, struct arena *a)
{
    struct buf sql = BUF_EMPTY;

    buf_append_str(&sql, "with deposed as materialized (" SESSION_FENCING_HOLDERS_SQL(1));
    buf_append_str(&sql, " and mode = 'ShareLock' and (classid::bigint << 32 | objid::bigint) in ");
    for (size_t i = 0; i < terms->n_deposed; i++) {
        ASSERT(terms->deposed[i] != terms->own);
        buf_printf(&sql, "%c%" PRId64, i == 0 ? '(' : ',', terms->deposed[i]);
    }
    buf_append_str(&sql, ")) select string_agg(pid::text, ', ') from deposed"
                         " where pg_terminate_backend(pid)");
    return arena_move_str(a, &sql);
}

int session_fencing_end_deposed(struct pg_connection *conn, const struct commit_gate *gate,
                                const char *job, struct err *refusal, struct err *e)
{
    err_clear(refusal);
    // Negative control: the new owner waits for the sessions of a frozen one.
    if (gate == NULL || commit_gate_terms(gate)->n_deposed == 0 || fail_switch("pg_spare_deposed"))
        return 0;
    struct arena a = {0};
    const char *sql = ending_sql(commit_gate_terms(gate), &a), *pids;
    int rc = 0;

    for (int round = 0; round < ROUNDS_MAX && rc == 0; round++) {
        rc = pg_conn_row(conn, sql, &a, &pids, 1, e);
        if (rc < 0 || *pids == 0)
            break;
        if (round == 0)
            trace_job(TRACE_INFO, job, "PostgreSQL: ending a previous owner's sessions: pid %s",
                      pids);
        rc = pg_conn_run(conn, PAUSE_SQL, e);
    }
    arena_deinit(&a);
    if (rc == LEAT_ESQL)
        (void)err_set(refusal, rc, "%s", e->text);
    return rc < 0 && rc != LEAT_ESQL ? rc : 0;
}

const char *session_fencing_advice(struct pg_connection *conn, const char *holders,
                                   const struct err *refusal, struct arena *a)
{
    const char *c[2];
    const char *sql = arena_printf(a,
                                   "select string_agg(pid::text, ', '), "
                                   "string_agg('pg_terminate_backend(' || pid || ')', ', ')"
                                   " from (select distinct pid from (%s) h where pid <> "
                                   "pg_backend_pid() order by 1 limit 3) h",
                                   holders);
    struct err unused = {0};

    if (pg_conn_row(conn, sql, a, c, ARRAY_LEN(c), &unused) != 1 || *c[0] == 0)
        return "";
    if (refusal->code != 0)
        return arena_printf(a,
                            ". Blocked by pid %s, and leat may not end a previous owner's "
                            "sessions: as a superuser, run select %s. To avoid this, use one role "
                            "on all machines, or grant pg_signal_backend (%s)",
                            c[0], c[1], refusal->text);
    return arena_printf(a,
                        ". Blocked by pid %s. Only if that is a previous owner of this job, and "
                        "this is no copy of a running installation: select %s",
                        c[0], c[1]);
}
