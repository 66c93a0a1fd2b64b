// SPDX-License-Identifier: Apache-2.0
#include "runtime/db/lane_spill.h"

#include "runtime/base/failpoint.h"
#include "runtime/db/db_query.h"

#define OF_KIND                                                                                    \
    "SELECT name, rank, left_from, left_to, bisected_to, failed_at, batch, attempts FROM lanes"    \
    " WHERE kind <> 0 AND kind = +?1"

enum statement { PUT, EXTEND, UNPARK, REMOVE, FIRST, LAST };

static const char *const texts[SPILL_STATEMENTS] = {
    [PUT] = "INSERT OR FAIL INTO lanes VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)",
    [EXTEND] = "UPDATE OR FAIL lanes SET left_to = ?2 WHERE name = ?1",
    [UNPARK] = ("UPDATE OR FAIL lanes SET kind = ?3, rank = ?4, failed_at = 0"
                " WHERE name = ?1 AND left_from = ?2 AND kind = 0"),
    [REMOVE] = "DELETE FROM lanes WHERE name = ?1",
    [FIRST] = (OF_KIND " ORDER BY rank LIMIT 1"),
    [LAST] = (OF_KIND " AND rank <= ?2 ORDER BY rank DESC LIMIT 1"),
};

// The transaction never ends, so a page is written only when the cache is full.
static const char schema[] =
    "PRAGMA temp.cache_size=-4096; BEGIN;"
    "CREATE TEMP TABLE lanes (name PRIMARY KEY, kind, rank, left_from, left_to, bisected_to,"
    " failed_at, batch, attempts) WITHOUT ROWID;"
    "CREATE INDEX temp.ranks ON lanes (kind, rank) WHERE kind <> 0";

static int open_table(struct lane_spill *s, struct err *e)
{
    int rc = db_open(&s->db, ":memory:", &(struct db_options){.mode = DB_MEMORY}, e);

    if (rc == 0 && !s->in_memory)
        rc = fail_switch("sink_spill_fails") ? err_set(e, LEAT_EIO, "a simulated failure")
                                             : db_exec(s->db, "PRAGMA temp_store=FILE", e);
    if (rc == 0)
        rc = db_exec(s->db, schema, e);
    for (int i = 0; i < SPILL_STATEMENTS && rc == 0; i++)
        rc = db_prepare(s->db, texts[i], &s->statements[i], e);
    return rc;
}

void lane_spill_clear(struct lane_spill *s)
{
    for (int i = 0; i < SPILL_STATEMENTS; i++)
        db_stmt_free(s->statements[i]);
    db_close(s->db);
    buf_deinit(&s->name);
    *s = (struct lane_spill){.in_memory = s->in_memory};
}

// Steps a statement once. Returns it if it has a row, and the caller then resets it.
static struct db_stmt *step(struct lane_spill *s, enum statement which, const struct db_arg *args)
{
    if (s->rc == 0 && s->db == NULL)
        s->rc = open_table(s, &s->error);
    if (s->rc != 0)
        return NULL;
    db_bind_args(s->statements[which], args);

    int rc = db_next(s->statements[which], &s->error);
    s->rc = rc < 0 ? rc : 0;
    return rc == 1 ? s->statements[which] : NULL;
}

static void count(struct lane_spill *s, enum spill_kind kind, int64_t rank)
{
    if (s->n[kind]++ == 0 || rank < s->next_due[kind])
        s->next_due[kind] = rank;
}

void lane_spill_put(struct lane_spill *s, const struct spilled_lane *l)
{
    (void)step(s, PUT,
               DB_ARGS(db_blob(l->name), db_int(l->kind), db_int(l->rank), db_int(l->left_from),
                       db_int(l->left_to), db_int(l->bisected_to), db_int(l->failed_at),
                       db_int(l->limit), db_int(l->attempts)));
    count(s, l->kind, l->rank);
    s->total++;
}

bool lane_spill_extend(struct lane_spill *s, struct bytes name, int64_t seq)
{
    if (s->total == 0)
        return false;
    (void)step(s, EXTEND, DB_ARGS(db_blob(name), db_int(seq)));
    return s->rc == 0 && db_changes(s->db) > 0;
}

bool lane_spill_unpark(struct lane_spill *s, struct bytes name, int64_t seq)
{
    int64_t rank = INT64_MIN + seq;

    (void)step(s, UNPARK, DB_ARGS(db_blob(name), db_int(seq), db_int(SPILL_WAITING), db_int(rank)));
    if (s->rc != 0 || db_changes(s->db) == 0)
        return false;
    count(s, SPILL_WAITING, rank);
    s->n[SPILL_PARKED]--;
    return true;
}

bool lane_spill_take(struct lane_spill *s, enum spill_kind kind, int64_t rank,
                     struct spilled_lane *out)
{
    const struct db_arg *args = DB_ARGS(db_int(kind), db_int(rank));
    struct db_stmt *row = rank > 0 ? step(s, LAST, args) : NULL;

    if (row == NULL && (row = step(s, FIRST, args)) == NULL)
        return false;
    buf_clear(&s->name);
    buf_append_bytes(&s->name, db_column_blob(row, 0));
    *out = (struct spilled_lane){.name = buf_bytes(&s->name),
                                 .kind = kind,
                                 .rank = db_column_int(row, 1),
                                 .left_from = db_column_int(row, 2),
                                 .left_to = db_column_int(row, 3),
                                 .bisected_to = db_column_int(row, 4),
                                 .failed_at = db_column_int(row, 5),
                                 .limit = (int32_t)db_column_int(row, 6),
                                 .attempts = (int32_t)db_column_int(row, 7)};
    db_reset(row);
    (void)step(s, REMOVE, DB_ARGS(db_blob(out->name)));
    s->n[kind]--;
    s->total--;
    if (kind != SPILL_DEFERRED && (row = step(s, FIRST, args)) != NULL) {
        s->next_due[kind] = db_column_int(row, 1);
        db_reset(row);
    }
    return s->rc == 0;
}
