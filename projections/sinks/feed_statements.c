// SPDX-License-Identifier: Apache-2.0
//
// The SQL of a sink's feed. In every statement ?1 is the sink.
//
// The reader skips an append that is parked or blocked, and the progress row passes it. Such a row
// is never lost: it stays in the queue, and it gets a new `seq` when its dead letter is retried or
// skipped. So the reader and the deletion of written rows must agree on what is blocked.
#include "projections/sinks/job_feed.h"

#include "projections/sinks/sink_timelines.h"
#include "runtime/base/random.h"

#define LETTERS                                                                                    \
    " FROM _leat_deliveries AS d INDEXED BY _leat_deliveries_parked"                               \
    " WHERE parked_id NOT NULL AND sink = ?1"
#define OF_MIRROR " AND mirror AND target = (SELECT target FROM _leat_mirrors WHERE id = ?2)"
#define RETRIED LETTERS OF_MIRROR " AND NOT parked AND seq > ?3"
#define QUEUED " FROM _leat_deliveries WHERE seq > ?2 AND sink = ?1"

static const char *const statements[FEED_STATEMENTS] = {
    [FEED_SQL_HISTORY] = SINK_TIMELINES_SQL,
    [FEED_SQL_GENERATION] = "SELECT generation FROM _leat_mirrors WHERE id = ?2",
    [FEED_SQL_BLOCKERS] =
        "SELECT key, min(seq)" LETTERS " AND parked AND NOT mirror AND key NOT NULL GROUP BY key",
    [FEED_SQL_APPENDS] = "SELECT seq, key, target, options, body, id" QUEUED
                         " AND NOT parked AND NOT mirror ORDER BY seq",
    [FEED_SQL_KEYS] =
        "SELECT key FROM _leat_mirror_keys WHERE mirror = ?2 AND change > ?4"
        " UNION ALL SELECT key" RETRIED " AND NOT EXISTS (SELECT 1 FROM"
        " _leat_mirror_keys AS k WHERE k.mirror = ?2 AND k.key = d.key AND change > ?4)",
    [FEED_SQL_RETRIED] = "SELECT 1" RETRIED,
    [FEED_SQL_PARKED] = "SELECT seq, key" LETTERS OF_MIRROR " AND seq > ?3",
    [FEED_SQL_STATUS] = "SELECT (SELECT sum(pending) FROM _leat_mirrors WHERE sink = ?1),"
                        " (SELECT paused NOT NULL FROM _leat_sinks WHERE name = ?1)",
    [FEED_SQL_LETTERS] = "SELECT seq, target, key" LETTERS " AND mirror",
    [FEED_SQL_REJECT_KEY] =
        "DELETE FROM _leat_mirror_keys WHERE mirror = ?2 AND change <= ?3 AND key = ?4",
    [FEED_SQL_WRITTEN_ROWS] =
        "SELECT seq, key, parked OR mirror, parked_id NOT NULL, coalesce(length(key), 0)"
        " + length(CAST(target AS BLOB)) + coalesce(length(CAST(options AS BLOB)), 0)"
        " + coalesce(length(body), 0) FROM _leat_deliveries WHERE seq <= ?2 AND sink = ?1"
        " AND seq > (SELECT written_seq FROM _leat_sink_progress WHERE sink = ?1) ORDER BY seq",
    [FEED_SQL_DELETE_ROWS] = "DELETE" QUEUED " AND seq <= ?3",
    [FEED_SQL_DELETE_KEYS] = "DELETE FROM _leat_mirror_keys WHERE mirror = ?2 AND change <= ?3",
    [FEED_SQL_COUNT_KEYS] = "UPDATE _leat_mirrors SET pending = max(0, pending - ?3) WHERE id = ?2",
    // A mirror's dead letter is obsolete after its retry, a whole copy (?5) or a newer change.
    [FEED_SQL_WRITTEN_LETTERS] =
        "SELECT seq" LETTERS OF_MIRROR " AND (seq <= ?3 AND (?5 OR NOT parked) OR EXISTS (SELECT 1"
        " FROM _leat_mirror_keys AS k WHERE k.mirror = ?2 AND k.key = d.key AND change <= ?4))",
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

int feed_blockers_load(struct feed_blockers *b, struct feed_connection *c, struct err *e)
{
    struct db_stmt *s;
    int rc = feed_statement(c, FEED_SQL_BLOCKERS, NULL, 0, &s, e);

    *b = (struct feed_blockers){0};
    hashmap_init(&b->keys, random_entropy_u64());
    while (rc >= 0 && (rc = db_next(s, e)) == 1) {
        int64_t *first = arena_alloc(&b->arena, sizeof *first);

        *first = db_column_int(s, 1);
        (void)hashmap_put(&b->keys, db_column_blob(s, 0), first);
    }
    return rc;
}

bool feed_is_blocked(const struct feed_blockers *b, struct bytes key, int64_t seq)
{
    const int64_t *first = b->keys.n > 0 && !bytes_is_null(key) ? hashmap_get(&b->keys, key) : NULL;

    return first != NULL && *first < seq;
}

void feed_blockers_deinit(struct feed_blockers *b)
{
    hashmap_deinit(&b->keys);
    arena_deinit(&b->arena);
}
