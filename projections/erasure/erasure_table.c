// SPDX-License-Identifier: Apache-2.0
#include "projections/erasure/erasure_table.h"

#include "projections/jobfile_internal.h"
#include "projections/system_tables.h"
#include "runtime/base/failpoint.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/entities/plan_entities.h"

// These are expressions on a row, with the declared fields as ?1. Lists of fields are sorted, so
// comparing their texts settles the usual case.
#define DECLARED "json_extract(?1, '$.' || json_quote(entity))"
#define EACH(list) "SELECT value FROM json_each(" list ")"
#define ALL_FIELDS                                                                                 \
    "(SELECT json_group_array(value) FROM (" EACH("fields") " UNION " EACH(DECLARED) " ORDER BY "  \
                                                                                     "1))"
#define IS_PENDING                                                                                 \
    "(purged_at IS NULL OR (fields IS NOT " DECLARED " AND fields <> " ALL_FIELDS "))"

static int has_table(struct db *db, struct err *e)
{
    return db_query_exists(db, "SELECT 1 FROM sqlite_schema WHERE name = '_leat_erasures'", NULL,
                           e);
}

int erasure_table_list(struct db *db, struct bytes personal, struct erasure_page *page,
                       struct arena *a, struct err *e)
{
    static const char sql[] =
        "SELECT sequence, uid, entity, entity_id, version, coalesce(command_offset, -1), events,"
        " at, " ALL_FIELDS ", iif(" IS_PENDING ", 0, purged_at) FROM _leat_erasures"
        " WHERE sequence > ?2 AND sequence <= ?3 AND (NOT ?4 OR " IS_PENDING ")"
        " ORDER BY sequence LIMIT ?5";
    struct db_stmt *s = NULL;
    int rc = has_table(db, e);

    if (rc == 1) {
        rc = db_query_first(db, sql,
                            DB_ARGS(db_text(personal), db_int(page->after), db_int(page->through),
                                    db_int(page->only_pending), db_int((int64_t)page->n)),
                            &s, e);
    }
    page->items = rc == 1 ? arena_alloc(a, page->n * sizeof *page->items) : NULL;
    for (page->n = 0; rc == 1; rc = db_next(s, e)) {
        page->after = db_column_int(s, 0);
        page->items[page->n++] = (struct erasure){.sequence = page->after,
                                                  .uid = arena_copy(a, db_column_text(s, 1)),
                                                  .entity = arena_copy(a, db_column_text(s, 2)),
                                                  .id = arena_copy(a, db_column_text(s, 3)),
                                                  .version = db_column_int(s, 4),
                                                  .command_offset = db_column_int(s, 5),
                                                  .n_events = db_column_int(s, 6),
                                                  .at = db_column_int(s, 7),
                                                  .fields = arena_copy(a, db_column_text(s, 8)),
                                                  .purged_at = db_column_int(s, 9)};
    }
    db_stmt_free(s);
    return rc;
}

static int list(struct store *store, struct bytes personal, struct erasure_page *page,
                struct arena *a, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);

    return jf_error(jf, erasure_table_list(jf->db, personal, page, a, e), e);
}

static int count(struct store *store, struct bytes personal, struct pending_erasures *out,
                 struct err *e)
{
    static const char sql[] = "SELECT count(at), min(at), coalesce(max(sequence) + 1, ?2) FROM"
                              " (SELECT sequence, iif(" IS_PENDING ", at, NULL) AS at"
                              " FROM _leat_erasures WHERE sequence >= ?2)";
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s = NULL;
    int rc = has_table(jf->db, e);

    if (rc == 1) {
        rc = db_query_first(jf->db, sql, DB_ARGS(db_text(personal), db_int(out->next)), &s, e);
    }
    if (rc == 1) {
        out->since = out->count > 0 ? out->since : db_column_int(s, 1);
        out->count += db_column_int(s, 0);
        out->next = db_column_int(s, 2);
    }
    db_stmt_free(s);
    return rc < 0 ? jf_error(jf, rc, e) : 0;
}

static int add(struct store *store, const struct erasure *x, struct err *e)
{
    static const char sql[] = "INSERT INTO _leat_erasures VALUES (?1, ?2, ?3, ?4, ?5,"
                              " nullif(?6, -1), ?7, ?8, ?9, NULL) ON CONFLICT DO NOTHING";
    struct jobfile *jf = jobfile_of(store);
    int rc = jf_inside(jf, e);

    if (rc == 0) {
        rc = system_table_create(jf->db, "_leat_erasures", e);
    }
    if (rc == 0) {
        rc = db_query_run(jf->db, sql,
                          DB_ARGS(db_int(x->sequence), db_text(x->uid), db_text(x->entity),
                                  db_text(x->id), db_int(x->version), db_int(x->command_offset),
                                  db_int(x->n_events), db_int(x->at), db_text(x->fields)),
                          e);
    }
    return rc < 0 ? jf_error(jf, rc, e) : (int)db_changes(jf->db);
}

static int mark(struct store *store, struct bytes personal, int64_t through, int64_t now,
                struct err *e)
{
    static const char sql[] = "UPDATE _leat_erasures SET fields = " ALL_FIELDS ", purged_at = ?3"
                              " WHERE sequence <= ?2 AND " IS_PENDING;
    struct jobfile *jf = jobfile_of(store);
    int rc = jf_inside(jf, e);

    if (rc == 0) {
        rc = has_table(jf->db, e);
    }
    if (rc == 1) {
        rc = db_query_run(jf->db, sql, DB_ARGS(db_text(personal), db_int(through), db_int(now)), e);
    }
    return jf_error(jf, rc, e);
}

const struct erasure_store jobfile_erasure_store = {
    .list = list, .count = count, .add = add, .mark = mark};

#define HAS_ANY(kind) NUMBER_SQL("main", kind, "NULL") " > 0"

// Copies what stays true of the events (jobs/erasure/event_findings.h). To a replay of the new
// version, they were purged before its first commit.
static int copy_findings(struct db *db, struct db *primary, struct err *e)
{
    static const char has_lost[] = "SELECT 1 WHERE " HAS_ANY(PURGE_LOST) " OR " HAS_ANY(
        PURGE_UNSEARCHED) " UNION SELECT 1 FROM _leat_meta WHERE name = "
                          "'erasure_findings_overflow'";
    int64_t unused = 0;
    int rc = numbers_follow(db, primary, TRANSFER_ADD, e);

    if (rc == 0 && (rc = db_query_exists(primary, has_lost, NULL, e)) == 1)
        rc = numbers_write(db, NUMBER(PURGE_LOST), 1, e);
    if (rc == 0 && (rc = numbers_read(primary, NUMBER(PURGED_TO), &unused, e)) == 1 &&
        (rc = numbers_read(db, NUMBER(PURGED_TO), &unused, e)) == 0)
        rc = numbers_write(db, NUMBER(PURGED_TO), 1, e);

    return rc < 0 ? err_wrap(e, rc, "cannot copy the findings of purges") : 0;
}

int erasure_table_copy_purged(struct store *store, struct db *primary, struct err *e)
{
    static const char purged[] =
        "SELECT sequence, uid, fields, purged_at FROM _leat_erasures WHERE purged_at NOT NULL";
    static const char set[] =
        "UPDATE _leat_erasures SET fields = ?3, purged_at = ?4 WHERE sequence = ?1 AND uid = ?2";
    struct db *db = jobfile_of(store)->db;
    struct db_stmt *from = NULL;
    struct db_stmt *to = NULL;
    int rc = has_table(db, e);

    if (rc == 1) {
        rc = has_table(primary, e);
    }
    if (rc != 1 || fail_switch("switch_forgets_purges")) {
        return rc < 0 ? rc : 0;
    }
    rc = db_prepare(db, set, &to, e);
    if (rc == 0) {
        rc = db_query_first(primary, purged, NULL, &from, e);
    }
    while (rc == 1) {
        db_bind_args(to, DB_ARGS(db_int(db_column_int(from, 0)), db_text(db_column_text(from, 1)),
                                 db_text(db_column_text(from, 2)), db_int(db_column_int(from, 3))));
        rc = db_run(to, e);
        if (rc == 0) {
            rc = db_next(from, e);
        }
    }
    db_stmt_free(from);
    db_stmt_free(to);
    return rc == 0 ? copy_findings(db, primary, e) : rc;
}

int erasure_table_copy_outputs(struct store *store, struct db *primary, struct err *e)
{
    static const char topics[] =
        "SELECT json_group_array(topic) FROM (" OUTPUT_TOPICS_SQL " LIMIT 10000)";
    struct jobfile *jf = jobfile_of(store);
    struct buf list = BUF_EMPTY;

    if (plan_refuse_personal(jf->plan, &(struct err){0}) == 0) { // it has no personal fields
        return 0;
    }
    int rc = db_query_append(primary, topics, NULL, &list, e);
    if (rc == 1) {
        rc = db_query_run(jf->db, "REPLACE INTO _leat_meta VALUES ('former_outputs', ?1)",
                          DB_ARGS(db_text(buf_bytes(&list))), e);
    }
    buf_deinit(&list);
    return rc;
}
