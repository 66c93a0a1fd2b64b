// SPDX-License-Identifier: Apache-2.0
//
// The timestamps of records: a monotonic clock that follows PostgreSQL's commit times.
//
// A commit time cannot be trusted. A session with a replication origin may give any time, and the
// server's clock may be wrong for a moment. Since the timestamps never decrease, one time in the
// future would be passed on to all later records, which the job would park. So a commit time is
// limited to the time at which the server sent it, and a time far ahead of this machine's clock is
// replaced by that clock.
//
// The spool can be ahead all the same, if both clocks were wrong or an earlier release wrote it. It
// is then set back, once both clocks agree that it is ahead.
//
// The job parks records with such timestamps, with the class `ahead`. Captured rows are then sent
// again, and replace their parked versions. Parked outbox events keep their timestamps, so they
// need a larger `ahead` in the source and `leat dlq retry`.
#include "runtime/connect/postgres/pg_session.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/minmax.h"

enum { SKEW_MS = 60000 }; // how far the server's clock may be ahead of this machine's

static int64_t local_ms(const struct pg_session *v)
{
    return clock_wall_ms(v->receiver->host.clock);
}

static int64_t plausible(const struct pg_session *v, int64_t time_ms)
{
    int64_t now = local_ms(v);

    return time_ms > now + SKEW_MS ? now : time_ms;
}

void pg_session_advance_time(struct pg_session *v, int64_t time_ms)
{
    if (time_ms > v->time_ms)
        v->time_ms = max_i64(v->time_ms, plausible(v, time_ms));
}

// Notes that the spool's time may be earlier than the commits up to this LSN.
static void note_redated(struct pg_session *v, uint64_t lsn)
{
    char text[24];

    if (lsn <= continuity_lsn(buf_cstr(&v->notes[NOTE_REDATED])))
        return;
    (void)snprintf(text, sizeof text, "%X/%X", LSN_FMT(lsn));
    pg_session_set_note(&v->notes[NOTE_REDATED], text);
}

int64_t pg_time_of_commit(struct pg_session *v, uint64_t lsn, int64_t commit_ms, int64_t sent_ms)
{
    if (lsn < v->lsn) // a repeat, which gives no records
        return commit_ms;
    int64_t time_ms = plausible(v, min_i64(commit_ms, sent_ms));

    if (commit_ms > max_i64(time_ms, v->time_ms))
        note_redated(v, lsn);
    return time_ms;
}

bool pg_time_rules_out_repeat(struct pg_session *v, uint64_t lsn, int64_t commit_ms)
{
    return commit_ms > v->time_ms && lsn > continuity_lsn(buf_cstr(&v->notes[NOTE_REDATED]));
}

int pg_time_repair(struct pg_session *v, struct err *e)
{
    const char *text;

    if (v->time_ms <= local_ms(v) + SKEW_MS)
        return 0;
    int rc = pg_conn_row(v->conn, "select " PG_SESSION_NOW_SQL, &v->scratch, &text, 1, e);
    int64_t server_ms = strtoll(text, NULL, 10), ahead_ms = v->time_ms - server_ms;
    if (rc < 0 || ahead_ms <= SKEW_MS)
        return rc < 0 ? rc : 0;
    v->time_ms = plausible(v, server_ms);
    note_redated(v, v->lsn);
    rc = 0;
    for (int i = 0; i < v->n_tables && rc == 0; i++)
        rc = spool_redate(&v->tables[i].table.stream, v->time_ms, e);
    if (rc == 0)
        rc = pg_session_commit(v, e);
    if (rc == 0)
        warn_job(CODE("time-ahead"), v->receiver->plan->job,
                 "PostgreSQL: the timestamps of records were %lld s in the future, and are set "
                 "back. Captured rows that had such a timestamp are sent to the job again",
                 (long long)(ahead_ms / 1000));
    return rc;
}
