// SPDX-License-Identifier: Apache-2.0
//
// Temporary storage is in memory, so no statement here sorts, or needs a statement journal.
#include "projections/deploy/shadow_pending_items.h"

#include "projections/jobfile_internal.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/deploy/primary_version_position.h"

#define ITEM " WHERE op = ?1 AND key = ?2 AND name = ?3"
#define INSERT(columns) "INSERT OR FAIL INTO _leat_pending (op, key, name, kind, at, " columns ")"
#define UPDATE "UPDATE OR FAIL _leat_pending SET "
#define IS_UNPUBLISHED "(debt OR in_old = 1 AND NOT in_new)"
#define OF_KEY " WHERE op = ?1 AND key = ?2"
#define START "CAST(CAST(name AS TEXT) AS INTEGER)" // of a window
#define GIVEN_START "CAST(CAST(?3 AS TEXT) AS INTEGER)"
// A row for the state of a key lasts only for one match. Its kind is PENDING_KINDS, `in_new` is an
// enum state_match, and `at` is a struct state_digest, with has_own_fields in the lowest bit.
#define STATE_NAME BYTES_LIT("\0state")

enum statement {
    FORGET,
    SET_ASIDE,
    CHANGE,
    FIRE,
    ADD_OLD,
    MARK_OLD,
    ADD_NEW,
    UNREACHED,
    REACHED,
    DROP_CAUSE,
    UNPUBLISHED,
    DISCARD,
    COUNTERPART,
    PARTS,
    MATCH_STATE,
    OTHER_STATE,
    MAY_HAVE_CLOSED,
    STATEMENTS
};

// ?1 to ?5 are the operator and the item. A timer that sets itself again keeps its cause. in_new is
// 2 for a timer or deadline that the old version has at another time, and counts other items.
static const char *const statements[STATEMENTS] = {
    [FORGET] = "DELETE FROM _leat_pending" ITEM,
    [SET_ASIDE] = UPDATE "name = CAST(name || x'00' || firing AS BLOB)" ITEM
                         " AND (firing <> ?6 OR firing = ?6 AND parent NOT NULL AND cause IS NULL)",
    [CHANGE] =
        INSERT("parent, cause") " VALUES (?1, ?2, ?3, ?4, ?5, nullif(?6, 0), ?7)"
                                " ON CONFLICT DO UPDATE SET kind = ?4, at = ?5, firing = NULL,"
                                " parent = iif(firing = ?6, parent, excluded.parent),"
                                " cause = coalesce(?7, iif(firing = ?6, cause, NULL))",
    [FIRE] =
        INSERT("parent, firing") " VALUES (?1, ?2, ?3, ?4, ?5, nullif(?6, 0), ?7)"
                                 " ON CONFLICT DO UPDATE SET firing = coalesce(firing, ?7),"
                                 " parent = coalesce(parent, excluded.parent) RETURNING firing",
    [ADD_OLD] = INSERT("in_old") " VALUES (?1, ?2, ?3, ?4, ?5, ?6)"
                                 " ON CONFLICT DO UPDATE SET in_old = ?6,"
                                 " at = iif(firing IS NULL, ?5, at)",
    [MARK_OLD] = UPDATE "in_old = ?6" ITEM,
    [ADD_NEW] = INSERT("in_new") " VALUES (?1, ?2, ?3, ?4, ?5, 1)"
                                 " ON CONFLICT DO UPDATE SET at = ?5, in_new ="
                                 " iif(kind < 2, 1 + (in_old = 1 AND at <> ?5), in_new + 1)",
    [UNREACHED] = UPDATE "in_old = 1 WHERE op = ?1 AND in_old = 0 AND firing NOT NULL AND at > ?3"
                         " AND kind <> ?4 AND CAST(name AS TEXT) GLOB ?2",
    [REACHED] = UPDATE "in_old = 0 WHERE op = ?1 AND kind = ?2 AND firing NOT NULL AND at <= ?3",
    [DROP_CAUSE] = UPDATE "cause = NULL" ITEM,
    [UNPUBLISHED] = "SELECT 1 FROM _leat_pending WHERE firing = ?1 AND " IS_UNPUBLISHED,
    [DISCARD] = UPDATE "firing = NULL WHERE firing = ?1 AND kind < ?2 AND NOT debt",
    [COUNTERPART] = "SELECT 1 FROM _leat_pending WHERE op = ?1 AND key = ?2 AND firing IS NULL"
                    " AND (in_new > 0) = ?3 AND (in_old = 1) <> ?3",
    [PARTS] = UPDATE "in_old = 1" OF_KEY " AND firing NOT NULL"
                     " AND " START " BETWEEN " GIVEN_START " AND ?5 - 1",
    [MATCH_STATE] = UPDATE "in_new = iif(at >> 1 <> ?5 >> 1 OR at & ?5 & 1, 1, 2 * (at = ?5))" ITEM
                           " AND kind = ?4",
    [OTHER_STATE] = "SELECT 1 FROM _leat_pending" ITEM " AND in_new >= ?4 AND in_new < ?5",
    [MAY_HAVE_CLOSED] = "SELECT 1 WHERE " GIVEN_START " <= ?4 AND (?5 OR NOT EXISTS ("
                        "SELECT 1 FROM _leat_pending" OF_KEY " AND in_old = 1"
                        " AND " START " <= " GIVEN_START "))",
};

struct pending_table {
    struct jobfile *jf;
    struct db_stmt *prepared[STATEMENTS];
};

struct pending_table *pending_table_new(struct store *s)
{
    struct pending_table *t = heap_zalloc(sizeof *t);

    t->jf = jobfile_of(s);
    return t;
}

void pending_table_free(struct pending_table *t)
{
    for (int i = 0; t != NULL && i < STATEMENTS; i++)
        db_stmt_free(t->prepared[i]);
    heap_free(t);
}

struct db *pending_table_db(const struct pending_table *t)
{
    return t->jf->db;
}

// Returns 1 if the statement gives a row, and then stores its first column in *first, if given.
static int run(struct pending_table *t, enum statement which, const struct db_arg *args,
               int64_t *first, struct err *e)
{
    struct db_stmt **s = &t->prepared[which];
    int rc = *s != NULL ? 0 : db_prepare(t->jf->db, statements[which], s, e);

    if (rc != 0)
        return jf_error(t->jf, rc, e);
    db_bind_args(*s, args);
    rc = db_next(*s, e);
    if (rc == 1 && first != NULL)
        *first = db_column_int(*s, 0);
    db_reset(*s);
    return rc < 0 ? jf_error(t->jf, rc, e) : rc;
}

static int exec(struct pending_table *t, const char *sql, struct err *e)
{
    return jf_error(t->jf, db_exec(t->jf->db, sql, e), e);
}

#define ITEM_ARGS(op, x)                                                                           \
    db_str(op), db_blob((x)->key), db_blob((x)->name), db_int((x)->kind), db_int((x)->at)

int pending_table_has(struct pending_table *t, const char *op, struct err *e)
{
    return db_query_exists(t->jf->db, "SELECT 1 FROM _leat_pending WHERE op = ?1",
                           DB_ARGS(db_str(op)), e);
}

int pending_table_change(struct pending_table *t, const char *op, const struct pending_item *x,
                         int64_t parent, struct bytes cause, struct err *e)
{
    int64_t replaced = bytes_is_null(cause) ? parent : 0; // a firing that may lose its row
    int rc = (parent != 0 || !bytes_is_null(cause)) && x->kind < PENDING_RECORD
                 ? run(t, SET_ASIDE, DB_ARGS(ITEM_ARGS(op, x), db_int(replaced)), NULL, e)
                 : 0;

    if (rc != 0)
        return rc;
    return run(t, parent == 0 && bytes_is_null(cause) ? FORGET : CHANGE,
               DB_ARGS(ITEM_ARGS(op, x), db_int(parent), db_blob(cause)), NULL, e);
}

int pending_table_fire(struct pending_table *t, const char *op, const struct pending_item *x,
                       int64_t parent, int64_t *firing, struct err *e)
{
    int rc = run(t, FIRE, DB_ARGS(ITEM_ARGS(op, x), db_int(parent), db_int(*firing)), firing, e);

    return rc < 0 ? rc : 0;
}

// --- a match ---

struct cause_check {
    struct pending_table *table;
    bool (*is_unprocessed)(void *arg, struct bytes cause);
    void *arg;
    struct err *err;
};

static int check_cause(void *arg, struct db_stmt *s)
{
    struct cause_check *c = arg;

    if (c->is_unprocessed(c->arg, db_column_blob(s, 3)))
        return 0;
    return run(c->table, DROP_CAUSE,
               DB_ARGS(db_text(db_column_text(s, 0)), db_blob(db_column_blob(s, 1)),
                       db_blob(db_column_blob(s, 2))),
               NULL, c->err);
}

int pending_table_begin(struct pending_table *t,
                        bool (*is_unprocessed)(void *arg, struct bytes cause), void *arg,
                        struct err *e)
{
    int rc =
        db_each(t->jf->db, "SELECT op, key, name, cause FROM _leat_pending WHERE cause NOT NULL",
                NULL, check_cause, &(struct cause_check){t, is_unprocessed, arg, e}, e);

    return rc != 0 ? rc : exec(t, UPDATE "in_old = 0, in_new = 0, debt = cause NOT NULL", e);
}

int pending_table_put_old(struct pending_table *t, const char *op, const struct pending_item *x,
                          enum pending_presence presence, bool adds, struct err *e)
{
    return run(t, adds ? ADD_OLD : MARK_OLD, DB_ARGS(ITEM_ARGS(op, x), db_int(presence)), NULL, e);
}

int pending_table_put_new(struct pending_table *t, const char *op, const struct pending_item *x,
                          struct err *e)
{
    return run(t, ADD_NEW, DB_ARGS(ITEM_ARGS(op, x)), NULL, e);
}

int pending_table_put_unreached(struct pending_table *t, const char *op, const char *names,
                                int64_t fired_until, struct err *e)
{
    return run(t, UNREACHED,
               DB_ARGS(db_str(op), db_str(names), db_int(fired_until), db_int(PENDING_DEADLINE)),
               NULL, e);
}

int pending_table_put_reached(struct pending_table *t, const char *op, enum pending_kind kind,
                              int64_t fired_until, struct err *e)
{
    return run(t, REACHED, DB_ARGS(db_str(op), db_int(kind), db_int(fired_until)), NULL, e);
}

int pending_table_put_parts(struct pending_table *t, const char *op, const struct pending_item *x,
                            struct err *e)
{
    return run(t, PARTS, DB_ARGS(ITEM_ARGS(op, x)), NULL, e);
}

int pending_table_put_state(struct pending_table *t, const char *op, struct bytes key,
                            struct state_digest state, bool is_old, struct err *e)
{
    struct pending_item x = {PENDING_KINDS, key, STATE_NAME,
                             (int64_t)(state.hash >> 2 << 1) + state.has_own_fields};

    return is_old ? pending_table_put_old(t, op, &x, ITEM_ABSENT, true, e)
                  : run(t, MATCH_STATE, DB_ARGS(ITEM_ARGS(op, &x)), NULL, e);
}

int pending_table_inherit(struct pending_table *t, struct err *e)
{
    static const char sql[] =
        "UPDATE OR FAIL _leat_pending AS child SET debt = 1 WHERE parent NOT NULL AND NOT debt"
        " AND EXISTS (SELECT 1 FROM _leat_pending WHERE firing = child.parent AND " IS_UNPUBLISHED
        ")";
    int rc;

    do
        rc = exec(t, sql, e);
    while (rc == 0 && db_changes(t->jf->db) > 0);
    return rc;
}

int pending_table_is_unpublished(struct pending_table *t, int64_t firing, struct err *e)
{
    return run(t, UNPUBLISHED, DB_ARGS(db_int(firing)), NULL, e);
}

int pending_table_discard(struct pending_table *t, int64_t firing, struct err *e)
{
    int rc = run(t, DISCARD, DB_ARGS(db_int(firing), db_int(PENDING_RECORD)), NULL, e);

    return rc < 0 ? rc : db_changes(t->jf->db) > 0;
}

struct row_visitor {
    int (*each)(void *arg, const struct pending_row *r);
    void *arg;
};

static int visit_row(void *arg, struct db_stmt *s)
{
    const struct row_visitor *v = arg;
    struct pending_row r = {.op = db_column_text(s, 0),
                            .item = {.key = db_column_blob(s, 1),
                                     .name = db_column_blob(s, 2),
                                     .kind = (enum pending_kind)db_column_int(s, 3),
                                     .at = db_column_int(s, 4)},
                            .in_old = (enum pending_presence)db_column_int(s, 5),
                            .in_new = db_column_int(s, 6),
                            .has_fired = db_column_int(s, 7) != 0,
                            .has_unprocessed_cause = db_column_int(s, 8) != 0,
                            .has_moved =
                                db_column_int(s, 3) < PENDING_RECORD && db_column_int(s, 6) == 2};

    return v->each(v->arg, &r);
}

int pending_table_each(struct pending_table *t, int (*each)(void *arg, const struct pending_row *r),
                       void *arg, struct err *e)
{
    return db_each(t->jf->db,
                   "SELECT op, key, name, kind, at, in_old, in_new, firing NOT NULL, debt"
                   " FROM _leat_pending WHERE kind < ?1",
                   DB_ARGS(db_int(PENDING_KINDS)), visit_row, &(struct row_visitor){each, arg}, e);
}

int pending_table_has_counterpart(struct pending_table *t, const struct pending_row *r,
                                  struct err *e)
{
    return run(t, COUNTERPART, DB_ARGS(db_text(r->op), db_blob(r->item.key), db_int(!r->in_new)),
               NULL, e);
}

int pending_table_has_other_state(struct pending_table *t, const struct pending_row *r,
                                  enum state_match least, struct err *e)
{
    return run(t, OTHER_STATE,
               DB_ARGS(db_text(r->op), db_blob(r->item.key), db_blob(STATE_NAME), db_int(least),
                       db_int(STATE_SAME)),
               NULL, e);
}

// The sum does not depend on the order of the rows.
static int add_row_hash(void *arg, struct db_stmt *s)
{
    uint64_t hash = 0;

    for (int i = 0; i < db_column_count(s); i++) {
        enum db_type type = db_column_type(s, i);
        double real = type == DB_DOUBLE ? db_column_double(s, i) : 0; // its text has fewer digits

        hash = bytes_hash(type == DB_DOUBLE ? bytes_of(&real, sizeof real) : db_column_blob(s, i),
                          hash + type + 1);
    }
    *(uint64_t *)arg += hash;
    return 0;
}

int pending_table_has_other_rows(struct pending_table *t, struct db *old, const char *table,
                                 const char *const *columns, int n_columns, struct err *e)
{
    struct arena a = {0};
    const char *sql = "SELECT 1";
    uint64_t was = 0, is = 0;

    for (int i = 0; i < n_columns; i++)
        sql = arena_printf(&a, "%s, %s", sql, db_quoted(columns[i], &a));
    sql = arena_printf(&a, "%s FROM %s", sql, db_quoted(table, &a));
    int rc = db_each(old, sql, NULL, add_row_hash, &was, e);

    if (rc == 0)
        rc = db_each(t->jf->db, sql, NULL, add_row_hash, &is, e);
    arena_deinit(&a);
    return rc != 0 ? rc : was != is;
}

int pending_table_may_have_closed(struct pending_table *t, const struct pending_row *r,
                                  int64_t latest, struct err *e)
{
    return run(t, MAY_HAVE_CLOSED,
               DB_ARGS(db_text(r->op), db_blob(r->item.key), db_blob(r->item.name), db_int(latest),
                       db_int(!r->in_new)),
               NULL, e);
}

int pending_table_end(struct pending_table *t, struct err *e)
{
    return exec(t, "DELETE FROM _leat_pending WHERE NOT debt AND (firing IS NULL OR in_old <> 1)",
                e);
}

int pending_table_clear_suppressed(struct pending_table *t, struct err *e)
{
    return jf_error(t->jf, numbers_delete_on(t->jf->db, DELETED_ON_MATCH, e), e);
}

struct item_visitor {
    int (*each)(void *arg, const struct pending_item *x);
    void *arg;
};

static int visit_parked(void *arg, struct db_stmt *s)
{
    const struct item_visitor *v = arg;

    return v->each(v->arg, &(struct pending_item){.kind = PENDING_TIMER,
                                                  .key = db_column_blob(s, 0),
                                                  .name = db_column_text(s, 1),
                                                  .at = db_column_int(s, 2)});
}

int pending_parked_timers(struct db *db, const char *op,
                          int (*each)(void *arg, const struct pending_item *x), void *arg,
                          struct err *e)
{
    return db_each(db,
                   "SELECT key, json_extract(CAST(value AS TEXT), '$'), time FROM _leat_parked"
                   " WHERE entry = ?1 || '/timer' AND key NOT NULL AND state <> 'skipped'",
                   DB_ARGS(db_str(op)), visit_parked, &(struct item_visitor){each, arg}, e);
}

int pending_is_parked_window(struct db *db, const char *op, const struct pending_item *x,
                             struct err *e)
{
    return db_query_exists(db,
                           "SELECT 1 FROM _leat_parked WHERE entry = ?1 || '/final' AND key = ?2"
                           " AND time = ?3 AND state <> 'skipped'",
                           DB_ARGS(db_str(op), db_blob(x->key), db_int(x->at - 1)), e);
}

int pending_parked_entries(struct db *db,
                           void (*each)(void *arg, const char *entry, int64_t n_published),
                           void *arg, struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_query_first(
        db,
        "SELECT entry, count(nullif(" NUMBER_SQL(
            "main", PUBLISHED,
            "NULL, id") " & ?1, 0))"
                        " FROM _leat_parked WHERE state <> 'skipped' AND " JF_IS_RECORD
                        " GROUP BY entry",
        DB_ARGS(db_int(PUBLISHED_OUTPUTS)), &s, e);

    for (; rc == 1; rc = db_next(s, e))
        each(arg, (const char *)db_column_text(s, 0).p, db_column_int(s, 1));
    db_stmt_free(s);
    return rc;
}
