// SPDX-License-Identifier: Apache-2.0
//
// The SQL of a sink's feed. In every statement ?1 is the sink.
//
// The reader skips an append that is parked or blocked, and the progress row passes it. Such a row
// is never lost: it stays in the queue, and it gets a new `seq` when its dead letter is retried or
// skipped. So the reader and the deletion of written rows must agree on what is blocked.
#include "projections/sinks/job_feed.h"

#include "projections/sinks/sink_timelines.h"

#define LETTER_ROWS                                                                                \
    " _leat_deliveries AS d INDEXED BY _leat_deliveries_letters WHERE parked_id NOT NULL AND "     \
    "sink = ?1"
#define LETTERS " FROM" LETTER_ROWS
// Whether the append `q` waits for an earlier one of its key. The first test runs only once.
#define BLOCKED                                                                                    \
    " iif(EXISTS (SELECT 1" LETTERS "), EXISTS (SELECT 1" LETTERS                                  \
    " AND parked = 1 AND key = q.key AND seq < q.seq AND NOT mirror), 0)"
#define OF_MIRROR " AND mirror AND target = (SELECT target FROM _leat_mirrors WHERE id = ?2)"
#define RETRIED LETTERS OF_MIRROR " AND parked = 0 AND seq > ?3"
#define QUEUED " FROM _leat_deliveries AS q WHERE seq > ?2 AND sink = ?1"
// The options of an append without its record (engine/sinks/delivery_record.h).
#define COLUMN_LIST "substr(options, 1, instr(options || char(10, 58), char(10, 58)) - 1)"

static const char *const statements[FEED_STATEMENTS] = {
    [FEED_SQL_HISTORY] = SINK_TIMELINES_SQL,
    [FEED_SQL_GENERATION] = "SELECT generation FROM _leat_mirrors WHERE id = ?2",
    [FEED_SQL_APPENDS] =
        "SELECT seq, key, target, " COLUMN_LIST ", body, id, parked_id NOT NULL" QUEUED
        " AND NOT parked AND NOT mirror AND NOT" BLOCKED " ORDER BY seq",
    [FEED_SQL_KEYS] =
        "SELECT key, 0 FROM _leat_mirror_keys WHERE mirror = ?2 AND change > ?4"
        " UNION ALL SELECT key, 1" RETRIED " AND NOT EXISTS (SELECT 1 FROM"
        " _leat_mirror_keys AS k WHERE k.mirror = ?2 AND k.key = d.key AND change > ?4)",
    [FEED_SQL_RETRIED] = "SELECT 1" RETRIED " AND (?4 OR CAST(body AS TEXT) = 'null')",
    [FEED_SQL_PARKED] = "SELECT seq, key" LETTERS OF_MIRROR " AND seq > ?3",
    [FEED_SQL_STATUS] = "SELECT (SELECT sum(pending) FROM _leat_mirrors WHERE sink = ?1),"
                        " (SELECT paused NOT NULL FROM _leat_sinks WHERE name = ?1)",
    [FEED_SQL_LETTERS] = "SELECT seq, target" LETTERS " AND mirror",
    [FEED_SQL_LETTER] = "SELECT seq" LETTERS OF_MIRROR " AND parked IN (0, 1) AND key = ?3",
    [FEED_SQL_REJECT_KEY] =
        "DELETE FROM _leat_mirror_keys WHERE mirror = ?2 AND change <= ?3 AND key = ?4",
    [FEED_SQL_WRITTEN_ROWS] =
        "SELECT seq, parked OR mirror OR" BLOCKED ", parked_id NOT NULL, coalesce(length(key), 0)"
        " + length(CAST(target AS BLOB)) + coalesce(length(CAST(options AS BLOB)), 0)"
        " + coalesce(length(body), 0) FROM _leat_deliveries AS q WHERE seq <= ?2 AND sink = ?1"
        " AND seq > (SELECT written_seq FROM _leat_sink_progress WHERE sink = ?1) ORDER BY seq",
    [FEED_SQL_DELETE_ROWS] = "DELETE" QUEUED " AND seq <= ?3",
    [FEED_SQL_DELETE_KEYS] = "DELETE FROM _leat_mirror_keys WHERE mirror = ?2 AND change <= ?3",
    [FEED_SQL_COUNT_KEYS] = "UPDATE _leat_mirrors SET pending = max(0, pending - ?3) WHERE id = ?2",
    // A mirror's dead letter is obsolete after its retry, a whole copy (?5) or a newer change.
    [FEED_SQL_WRITTEN_LETTERS] =
        "SELECT seq" LETTERS OF_MIRROR " AND parked <= ?5 AND seq <= ?3"
        " UNION SELECT seq FROM (SELECT key AS changed FROM _leat_mirror_keys WHERE mirror = "
        "(SELECT ?2" LETTERS ") AND change <= ?4) CROSS JOIN" LETTER_ROWS OF_MIRROR
        " AND parked IN (0, 1) AND key = changed",
    [FEED_SQL_WRITTEN] = "UPDATE _leat_sink_progress SET written_seq = max(written_seq, ?2),"
                         " written_changes = max(written_changes, ?3),"
                         " last_append = max(last_append, ?4),"
                         " accepts = iif(accepts = ?5, 0, accepts) WHERE sink = ?1",
};

int feed_statement(struct feed_connection *c, enum feed_statement which, const int64_t *args, int n,
                   struct db_stmt **out, struct err *e)
{
    int rc = c->prepared[which] != NULL
                 ? 0
                 : db_prepare(c->db, statements[which], &c->prepared[which], e);

    *out = c->prepared[which];
    if (rc != 0)
        return rc;
    db_bind_str(*out, 1, c->sink);
    for (int i = 0; i < n; i++)
        db_bind_int(*out, i + 2, args[i]);
    return 0;
}

void feed_statements_free(struct feed_connection *c)
{
    for (int i = 0; i < FEED_STATEMENTS; i++)
        db_stmt_free(c->prepared[i]);
}
