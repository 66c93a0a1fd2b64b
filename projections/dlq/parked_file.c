// SPDX-License-Identifier: Apache-2.0
//
// Reads the parked records from a job's file, whether or not a server has the file open.
#include "projections/dlq/parked_file.h"

#include "projections/jobfile_internal.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/http_delivery.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/record/json_put.h"

struct parked_file {
    struct db *db;
    struct db_stmt *get, *late, *count_late, *request; // prepared on first use
};

int parked_file_open(struct parked_file **out, const char *path, struct err *e)
{
    struct db *db;
    int rc = file_open_made(path, &db, e);

    *out = NULL;
    if (rc != 0) {
        (void)err_wrap(e, rc, "%s", path);
        return rc;
    }
    *out = heap_zalloc(sizeof **out);
    (*out)->db = db;
    return 0;
}

void parked_file_close(struct parked_file *f)
{
    if (f == NULL)
        return;
    db_stmt_free(f->get);
    db_stmt_free(f->late);
    db_stmt_free(f->count_late);
    db_stmt_free(f->request);
    db_close(f->db);
    heap_free(f);
}

// Like db_query_first, for a statement that runs once per record and is kept in *s.
static int first_row(struct parked_file *f, struct db_stmt **s, const char *sql,
                     const struct db_arg *args, struct err *e)
{
    if (*s == NULL)
        return db_query_first(f->db, sql, args, s, e);
    db_reset(*s);
    db_bind_args(*s, args);
    return db_next(*s, e);
}

int parked_file_get(struct parked_file *f, int64_t id, struct parked_row *out, struct err *e)
{
    int rc =
        first_row(f, &f->get, "SELECT * FROM _leat_parked WHERE id = ?1", DB_ARGS(db_int(id)), e);

    if (rc == 1)
        *out = parked_read(f->get);
    return rc;
}

int parked_file_count_late(struct parked_file *f, int64_t *n, struct err *e)
{
    static const char sql[] =
        "SELECT coalesce(sum(n), 0) FROM (SELECT max(n) + 1 AS n FROM _leat_late GROUP BY op)";
    int rc = first_row(f, &f->count_late, sql, NULL, e);

    *n = rc == 1 ? db_column_int(f->count_late, 0) : 0;
    return rc < 0 ? rc : 0;
}

int parked_file_sources(struct parked_file *f, struct arena *a, const char **ids, struct err *e)
{
    static const char sql[] =
        "SELECT group_concat(char(10) || (n.value ->> 'id') || char(10), '') FROM _leat_meta m,"
        " json_each(m.value, '$.nodes') n WHERE m.name = 'plan' AND n.value ->> 'kind' = 'from'";
    int rc = db_query_text(f->db, sql, NULL, a, ids, e);

    return rc < 0 ? rc : 0;
}

int parked_file_is_late(struct parked_file *f, const struct parked_row *row, struct err *e)
{
    return first_row(f, &f->late,
                     "SELECT 1 FROM _leat_late WHERE offset = ?1 AND partition = ?2 AND topic = ?3",
                     DB_ARGS(db_int(row->offset), db_int(row->partition), db_text(row->topic)), e);
}

int parked_file_each_late(struct parked_file *f,
                          void (*each)(void *arg, const struct parked_row *position), void *arg,
                          struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_prepare(f->db, "SELECT topic, partition, offset FROM _leat_late", &s, e);

    while (rc >= 0 && (rc = db_next(s, e)) == 1)
        each(arg, &(struct parked_row){.topic = db_column_text(s, 0),
                                       .partition = (int32_t)db_column_int(s, 1),
                                       .offset = db_column_int(s, 2)});
    db_stmt_free(s);
    return rc;
}

int parked_file_last_id(struct parked_file *f, int64_t *id, struct err *e)
{
    return db_query_int(
        f->db, "SELECT coalesce(max(seq), 0) FROM sqlite_sequence WHERE name = '_leat_parked'", id,
        e);
}

int parked_file_count_queued(struct parked_file *f, void (*each)(void *arg, int64_t id, int64_t n),
                             void *arg, struct err *e)
{
    // With min(), SQLite takes parked_id from the row that has the minimum.
    static const char sql[] =
        "WITH head AS MATERIALIZED (SELECT sink, key, min(seq) AS seq, parked_id"
        " FROM _leat_deliveries INDEXED BY _leat_deliveries_parked"
        " WHERE parked_id NOT NULL AND NOT mirror AND key NOT NULL GROUP BY sink, key)"
        " SELECT head.parked_id, count(*) FROM _leat_deliveries AS d CROSS JOIN head"
        " USING (sink, key) WHERE d.seq > (SELECT min(seq) FROM head) AND d.seq > head.seq"
        " AND NOT d.mirror AND d.parked_id IS NULL GROUP BY 1";
    struct db_stmt *s = NULL;
    int rc = db_prepare(f->db, sql, &s, e);

    while (rc >= 0 && (rc = db_next(s, e)) == 1)
        each(arg, db_column_int(s, 0), db_column_int(s, 1));
    db_stmt_free(s);
    return rc;
}

int parked_file_request(struct parked_file *f, int64_t id, struct arena *a, struct bytes *json,
                        struct err *e)
{
    struct buf out = BUF_EMPTY;
    int rc = first_row(f, &f->request,
                       "SELECT id, target, options, body FROM _leat_deliveries JOIN _leat_sinks"
                       " ON name = sink WHERE parked_id = ?1 AND kind = 'http'",
                       DB_ARGS(db_int(id)), e);

    *json = BYTES_NULL;
    if (rc != 1)
        return rc;
    json_put_open(&out, NULL, '{');
    json_put_bytes(&out, "id", db_column_text(f->request, 0));
    http_put_request(&out, &(struct delivery){.target = db_column_text(f->request, 1),
                                              .options = db_column_text(f->request, 2),
                                              .body = db_column_blob(f->request, 3)});
    json_put_close(&out, '}');
    *json = arena_move(a, &out);
    return 0;
}

struct row_visitor {
    int (*each)(void *arg, const struct parked_row *r);
    void *arg;
};

static int visit_row(void *arg, struct db_stmt *s)
{
    const struct row_visitor *v = arg;
    struct parked_row r = parked_read(s);

    return v->each(v->arg, &r);
}

static int scan(const char *path, const char *sql,
                int (*each)(void *arg, const struct parked_row *r), void *arg, struct err *e)
{
    struct parked_file *f;
    int rc = parked_file_open(&f, path, e);

    if (rc != 0)
        return rc;
    rc = db_each(f->db, sql, NULL, visit_row, &(struct row_visitor){each, arg}, e);
    parked_file_close(f);
    return rc < 0 ? err_wrap(e, rc, "%s", path) : rc;
}

int jobfile_parked(const char *path, int (*each)(void *arg, const struct parked_row *r), void *arg,
                   struct err *e)
{
    return scan(path, "SELECT * FROM _leat_parked ORDER BY id", each, arg, e);
}

// It keeps those parts of a command that tell its sender.
#define IS_COMMAND "entry = '" COMMANDS_ENTRY "'"
#define OUTLINE                                                                                    \
    "SELECT id, entry, key, state, class, message, place, tries, next_at, parked_at, topic,"       \
    " partition, offset, timestamp, time, record_key,"                                             \
    " iif(" IS_COMMAND " AND n_headers = 0, value, NULL), iif(" IS_COMMAND ", headers, NULL),"     \
    " iif(" IS_COMMAND ", n_headers, 0), edited, reason"

int parked_file_outline(const char *path, int (*each)(void *arg, const struct parked_row *r),
                        void *arg, struct err *e)
{
    int rc = scan(path, OUTLINE ", waits_for FROM _leat_parked ORDER BY id", each, arg, e);

    // A file of format 3 lacks that column until its job has been started again.
    return rc == LEAT_ESQL ? scan(path, OUTLINE " FROM _leat_parked ORDER BY id", each, arg, e)
                           : rc;
}

int parked_file_outline_range(struct parked_file *f, struct parked_range range,
                              int (*each)(void *arg, const struct parked_row *r), void *arg,
                              struct err *e)
{
    static const char plain[] =
        OUTLINE ", waits_for FROM _leat_parked WHERE id BETWEEN ?1 AND ?2 ORDER BY id";
    static const char with_blocked[] =
        "WITH blocked AS MATERIALIZED (SELECT id, entry, key, waits_for FROM _leat_parked"
        " WHERE state = 'sequence') " OUTLINE ", waits_for FROM _leat_parked WHERE id IN ("
        " SELECT id FROM _leat_parked WHERE id BETWEEN ?1 AND ?2"
        " UNION ALL SELECT id FROM blocked UNION ALL SELECT waits_for FROM blocked"
        " UNION ALL SELECT id FROM (SELECT DISTINCT entry, key FROM blocked)"
        " CROSS JOIN _leat_parked USING (entry, key)) ORDER BY id";
    int rc = db_each(f->db, range.with_blocked ? with_blocked : plain,
                     DB_ARGS(db_int(range.first), db_int(range.last)), visit_row,
                     &(struct row_visitor){each, arg}, e);

    return rc < 0 ? rc : 0;
}
