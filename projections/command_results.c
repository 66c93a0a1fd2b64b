// SPDX-License-Identifier: Apache-2.0
#include "projections/command_results.h"

#include "projections/erasure/erasure_table.h"
#include "projections/jobfile_internal.h"
#include "runtime/base/endian.h"
#include "runtime/db/db_query.h"

#define PARKED_COMMANDS "_leat_parked WHERE entry = '" COMMANDS_ENTRY "'"
#define KEY_REUSED_DETAIL "the idempotency key was used for a different command"

static struct bytes or_empty(struct bytes s)
{
    return bytes_is_null(s) ? BYTES_LIT("") : s;
}

static struct bytes kept(struct bytes s, struct arena *a)
{
    return bytes_is_null(s) ? s : arena_copy(a, s);
}

// Reads a row that has all columns of _leat_results. Its strings point into the statement.
static struct stored_result read_row(struct db_stmt *s)
{
    return (struct stored_result){.user = db_column_text(s, 1),
                                  .key = db_column_text(s, 2),
                                  .offset = db_column_int(s, 4),
                                  .expires_at = db_column_int(s, 5),
                                  .result = {.fingerprint = db_column_int(s, 3),
                                             .status = (enum command_status)db_column_int(s, 6),
                                             .code = db_column_text(s, 7),
                                             .detail = db_column_text(s, 8),
                                             .id = db_column_text(s, 9),
                                             .version = db_column_int(s, 10),
                                             .sequence = db_column_int(s, 11),
                                             .events = db_column_text(s, 12)}};
}

// Runs JF_RESULT_GET.
static int select_result(struct db_stmt *s, const struct command_lookup *q, struct arena *a,
                         struct stored_result *out, struct err *e)
{
    db_bind_args(s, DB_ARGS(db_text(or_empty(q->user)), db_text(q->key), db_int(q->now)));

    int rc = db_next(s, e);
    if (rc == 1) {
        *out = read_row(s);
        out->user = q->user;
        out->key = q->key;
        out->result.code = kept(out->result.code, a);
        out->result.detail = kept(out->result.detail, a);
        out->result.id = kept(out->result.id, a);
        out->result.events = kept(out->result.events, a);
    }
    db_reset(s);
    return rc;
}

// --- for callers ---

// Finds the failed copy of the command. An older attempt's failure is not this one's.
static int select_parked(struct db_stmt *s, const struct command_lookup *q, struct arena *a,
                         struct command_result *out, struct err *e)
{
    int rc;

    while ((rc = db_next(s, e)) == 1 && db_column_int(s, 1) >= q->offset) {
        if ((db_column_int(s, 1) != q->offset || q->only_own) &&
            !command_has_key(db_column_blob(s, 2), q->user, q->key, a))
            continue;
        *out = (struct command_result){.status = COMMAND_FAILED,
                                       .parked = db_column_int(s, 0),
                                       .code = kept(db_column_text(s, 3), a),
                                       .detail = kept(db_column_text(s, 4), a)};
        break;
    }
    db_reset(s);
    return rc < 0 ? rc : 0;
}

// Sets out->parked if a copy of the command waits for a retry, or behind another record.
static int find_waiting(struct db *db, const struct command_lookup *q, struct command_result *out,
                        struct err *e)
{
    static const char sql[] = "SELECT id, coalesce(edited, value) FROM " PARKED_COMMANDS
                              " AND state IN ('retry', 'sequence')"
                              " AND (offset = ?1 OR instr(value, json_quote(?2)))";
    struct db_stmt *s = NULL;
    struct arena a = {0};
    int rc = db_query_first(db, sql, DB_ARGS(db_int(q->offset), db_text(q->key)), &s, e);

    for (; rc == 1 && !command_has_key(db_column_blob(s, 1), q->user, q->key, &a); arena_reset(&a))
        rc = db_next(s, e);
    out->parked = rc == 1 ? db_column_int(s, 0) : 0;
    arena_deinit(&a);
    db_stmt_free(s);
    return rc < 0 ? rc : 0;
}

int result_finder_find(struct result_finder *f, struct db *db, const struct command_lookup *q,
                       struct arena *a, struct command_result *out, struct err *e)
{
    static const char parked[] =
        "SELECT id, offset, coalesce(edited, value), class, message FROM _leat_parked"
        " NOT INDEXED WHERE EXISTS (SELECT 1 FROM " PARKED_COMMANDS " AND state <> 'skipped')"
        " AND entry = '" COMMANDS_ENTRY "' AND state IN ('final', 'overtaken')"
        " ORDER BY id DESC";
    struct stored_result found;
    int rc = f->result == NULL ? db_prepare(db, JF_RESULT_GET_SQL, &f->result, e) : 0;

    *out = (struct command_result){.status = COMMAND_PENDING};
    if (rc == 0 && f->parked == NULL)
        rc = db_prepare(db, parked, &f->parked, e);
    if (rc == 0)
        rc = select_result(f->result, q, a, &found, e);
    if (rc == 0)
        rc = select_parked(f->parked, q, a, out, e);
    if (rc == 0 && out->status == COMMAND_PENDING && q->finds_waiting)
        rc = find_waiting(db, q, out, e);
    if (rc <= 0)
        return rc;
    *out = found.result;
    if (q->has_fingerprint && command_differs(found.result.fingerprint, q->fingerprint))
        *out = (struct command_result){.status = COMMAND_KEY_REUSED,
                                       .code = BYTES_LIT("key_reused"),
                                       .detail = BYTES_LIT(KEY_REUSED_DETAIL),
                                       .sequence = found.result.sequence};
    return 0;
}

void result_finder_deinit(struct result_finder *f)
{
    db_stmt_free(f->result);
    db_stmt_free(f->parked);
    *f = (struct result_finder){0};
}

// --- for the engine ---

static int result_get(struct store *store, const struct command_lookup *q, struct arena *a,
                      struct stored_result *out, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_own(jf, JF_RESULT_GET, &s, e);

    if (rc == 0)
        rc = select_result(s, q, a, out, e);
    return rc < 0 ? jf_error(jf, rc, e) : rc;
}

static int result_find(struct store *store, const struct command_lookup *q, struct arena *a,
                       struct command_result *out, struct err *e)
{
    struct result_finder f = {0};
    int rc = result_finder_find(&f, jobfile_of(store)->db, q, a, out, e);

    result_finder_deinit(&f);
    return rc;
}

// Stores a result as row `id`, or as a new last row if that is 0.
static int put_row(struct jobfile *jf, int64_t id, const struct stored_result *r, struct err *e)
{
    const struct command_result *c = &r->result;
    struct db_stmt *s;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = jf_own(jf, JF_RESULT_PUT, &s, e);
    if (rc < 0)
        return rc;
    db_bind_args(s, DB_ARGS(db_int(id), db_text(or_empty(r->user)), db_text(r->key),
                            db_int(c->fingerprint), db_int(r->offset), db_int(r->expires_at),
                            db_int(c->status), db_text(c->code), db_text(c->detail),
                            db_text(or_empty(c->id)), db_int(c->version), db_int(c->sequence),
                            db_text(c->events)));
    return jf_error(jf, db_run(s, e), e);
}

static int result_put(struct store *store, const struct stored_result *r, struct err *e)
{
    return put_row(jobfile_of(store), 0, r, e);
}

static int result_expire(struct store *store, int64_t now, int64_t most, int64_t *next,
                         struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = jf_own(jf, JF_RESULT_EXPIRE, &s, e);
    if (rc < 0)
        return rc;
    db_bind_args(s, DB_ARGS(db_int(now), db_int(most)));
    rc = db_run(s, e);
    if (rc == 0)
        rc = jf_own(jf, JF_RESULT_OLDEST, &s, e);
    if (rc < 0)
        return jf_error(jf, rc, e);
    rc = db_next(s, e);
    *next = rc == 1 ? db_column_int(s, 0) : 0;
    db_reset(s);
    return rc < 0 ? jf_error(jf, rc, e) : 0;
}

static int result_sweep(struct store *store, int64_t now, int64_t most, int64_t *cursor,
                        struct err *e)
{
    static const char next[] = "SELECT coalesce((SELECT id FROM _leat_results WHERE id >= ?1"
                               " ORDER BY id LIMIT 1 OFFSET ?2), 0)";
    static const char remove[] = "DELETE FROM _leat_results WHERE id >= ?1 AND expires_at <= ?3"
                                 " AND id < iif(?2 > 0, ?2, (SELECT max(id) FROM _leat_results))";
    struct jobfile *jf = jobfile_of(store);
    int64_t from = *cursor;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = db_query_number(jf->db, next, DB_ARGS(db_int(from), db_int(most)), cursor, e);
    if (rc >= 0)
        rc = db_query_run(jf->db, remove, DB_ARGS(db_int(from), db_int(*cursor), db_int(now)), e);
    return rc < 0 ? jf_error(jf, rc, e) : (int)db_changes(jf->db);
}

static int count_refusal(struct store *store, const struct stored_result *r, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int64_t count = 0;
    int rc = jf_own(jf, JF_RESULT_GET, &s, e);

    if (rc < 0)
        return rc;
    db_bind_args(s, DB_ARGS(db_text(or_empty(r->user)), db_text(r->key), db_int(INT64_MIN)));
    rc = jf_error(jf, db_next(s, e), e);
    int64_t id = rc == 1 ? db_column_int(s, 0) : 0;
    db_reset(s);
    if (rc >= 0)
        rc = store->ops->number_get(store, NUMBER(REFUSED_COUNT), &count, e);
    if (rc >= 0)
        rc = store->ops->number_put(store, NUMBER(REFUSED_COUNT), count + 1, e);
    if (rc == 0)
        rc = store->ops->number_put(store, NUMBER(REFUSED_OFFSET), r->offset, e);
    return rc == 0 ? store->ops->number_put(store, NUMBER(REFUSED_RESULT), id, e) : rc;
}

static int read_refusals(struct store *store, struct refusals *out, struct err *e)
{
    static const char last[] =
        "SELECT expires_at, iif(offset = ?1, code || coalesce(': ' || detail, ''),"
        " 'key_reused: " KEY_REUSED_DETAIL "')"
        " FROM _leat_results WHERE id = " NUMBER_SQL("main", REFUSED_RESULT, "NULL");
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s = NULL;

    *out = (struct refusals){0};
    int rc = store->ops->number_get(store, NUMBER(REFUSED_COUNT), &out->count, e);
    if (rc == 1)
        rc = store->ops->number_get(store, NUMBER(REFUSED_OFFSET), &out->offset, e);
    if (rc == 1)
        rc = db_query_first(jf->db, last, DB_ARGS(db_int(out->offset)), &s, e);
    if (rc == 1) {
        struct bytes why = or_empty(db_column_text(s, 1));

        why.n = why.n < sizeof out->why ? why.n : sizeof out->why - 1;
        memcpy(out->why, why.p, bytes_utf8_prefix(why));
        out->expires_at = db_column_int(s, 0);
    }
    db_stmt_free(s);
    return rc < 0 ? jf_error(jf, rc, e) : 0;
}

const struct result_store jobfile_result_store = {.get = result_get,
                                                  .erasures = &jobfile_erasure_store,
                                                  .find = result_find,
                                                  .refusals = read_refusals,
                                                  .put = result_put,
                                                  .count_refusal = count_refusal,
                                                  .expire = result_expire,
                                                  .sweep = result_sweep};

// --- for a new version ---

// Returns 1 if the table is in the database, which an earlier release may have written.
static int has_results(struct db *db, struct err *e)
{
    return db_query_exists(db, "SELECT 1 FROM sqlite_schema WHERE name = '_leat_results'", NULL, e);
}

// Gives the id after which rows are missing. If the primary version's rows do not continue ours,
// because its database was lost or restored, ours are deleted.
static int last_shared_id(struct jobfile *jf, struct db *primary, int64_t *id, struct err *e)
{
    static const char continues[] =
        "SELECT 1 WHERE (SELECT max(id) FROM _leat_results) >= ?1 AND NOT EXISTS"
        " (SELECT 1 FROM _leat_results WHERE id = ?1 AND (key <> ?2 OR offset <> ?3))";
    struct db_stmt *s = NULL;
    int rc = db_query_first(
        jf->db, "SELECT id, key, offset FROM _leat_results ORDER BY id DESC LIMIT 1", NULL, &s, e);

    *id = rc == 1 ? db_column_int(s, 0) : 0;
    if (rc == 1)
        rc = db_query_exists(
            primary, continues,
            DB_ARGS(db_int(*id), db_text(db_column_text(s, 1)), db_int(db_column_int(s, 2))), e);
    db_stmt_free(s);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    *id = 0;
    return db_query_run(jf->db, "DELETE FROM _leat_results", NULL, e);
}

int command_results_copy(struct store *store, struct db *primary, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s = NULL;
    int64_t after = 0;
    int rc = has_results(primary, e);

    if (rc == 1) // a version without entities has no results, and ours are restored from events
        rc = db_query_exists(primary, "SELECT 1 FROM _leat_results", NULL, e);
    if (rc <= 0)
        return rc;
    rc = jf_error(jf, last_shared_id(jf, primary, &after, e), e);
    if (rc == 0)
        rc = jf_error(jf, numbers_follow(jf->db, primary, TRANSFER_COPY, e), e);
    if (rc == 0)
        rc = db_query_first(primary, "SELECT * FROM _leat_results WHERE id > ?1 ORDER BY id",
                            DB_ARGS(db_int(after)), &s, e);
    while (rc == 1) {
        struct stored_result r = read_row(s);

        rc = put_row(jf, db_column_int(s, 0), &r, e);
        if (rc == 0)
            rc = db_next(s, e);
    }
    db_stmt_free(s);
    return rc;
}

int command_results_copy_findings(struct store *store, struct db *primary, struct err *e)
{
    struct buf findings = BUF_EMPTY;
    int rc = db_query_append(primary, "SELECT value FROM _leat_meta WHERE name = ?1",
                             DB_ARGS(db_str(ERASURE_FINDINGS)), &findings, e);

    for (size_t at = 1; at + ERASURE_FINDING_BYTES <= findings.n;) {
        if (load_be64(findings.p + at) == (uint64_t)ERASURE_FINDING_OF_ROW << 32) {
            findings.n -= ERASURE_FINDING_BYTES;
            memmove(findings.p + at, findings.p + findings.n, ERASURE_FINDING_BYTES);
        } else {
            at += ERASURE_FINDING_BYTES;
        }
    }
    if (rc == 1)
        rc = db_query_run(jobfile_of(store)->db, "INSERT OR IGNORE INTO _leat_meta VALUES (?1, ?2)",
                          DB_ARGS(db_str(ERASURE_FINDINGS), db_blob(buf_bytes(&findings))), e);
    buf_deinit(&findings);
    return rc;
}

// Copies a parked command. A blocked one is due at once, since its blocker has another id here.
static int copy_parked(struct store *store, struct parked_row row, struct err *e)
{
    if (row.state == PARKED_SEQUENCE) {
        row.state = PARKED_RETRY;
        row.next_at = 0;
    }
    row.locks = BYTES_NULL;
    row.waits_for = 0;
    int rc = park_add(store, &row, e);
    return rc == 0 && !bytes_is_null(row.edited) ? park_update(store, &row, e) : rc;
}

int command_results_copy_parked(struct store *store, struct db *primary, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s = NULL;
    int rc =
        db_query_run(jf->db, "DELETE FROM " PARKED_COMMANDS " AND state <> 'skipped'", NULL, e);

    if (rc == 0)
        jf->counts.parked -= db_changes(jf->db);
    if (rc != 0 || primary == NULL)
        return jf_error(jf, rc, e);
    rc = db_query_first(primary,
                        "SELECT * FROM " PARKED_COMMANDS " AND state <> 'skipped' ORDER BY id",
                        NULL, &s, e);
    while (rc == 1) {
        rc = copy_parked(store, parked_read(s), e);
        if (rc == 0)
            rc = db_next(s, e);
    }
    db_stmt_free(s);
    return rc;
}
