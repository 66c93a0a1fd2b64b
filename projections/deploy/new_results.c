// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/new_results.h"

#include <sqlite3.h>
#include <string.h>

#include "projections/state/state_rows.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/plan_fingerprint.h"
#include "runtime/record/json_get.h"

#define PARKING_TABLE "_leat_recreated"

enum { ROWS_MOVED_TOGETHER = 256 };

// --- deciding ---

static bool has_result(const struct sketch_node *n, struct bytes name, struct arena *a)
{
    struct value list = json_get(&n->config, "aggregates", a), one, first;
    struct value_iter it;
    struct bytes none;

    value_iter_init(&it, &list, a);
    while (value_iter_next(&it, &none, &one, NULL) == 1)
        if (value_element(&one, 1, a, &first, NULL) == 0 && first.type == VALUE_TEXT &&
            bytes_eq(first.s, name))
            return true;
    return false;
}

static const char *table_of(const struct sketch_node *n, struct arena *a)
{
    return json_get_text(&n->config, "table", "", a);
}

struct new_results new_results_find(const struct sketch *was, const struct sketch *is, int i,
                                    struct arena *a)
{
    const struct plan_node *n = is->plan != NULL ? &is->plan->nodes[i] : NULL;
    int at = sketch_find_node(was, is->nodes[i].id);
    struct new_results found = {0};

    if (n == NULL || n->word->widen == NULL || at < 0 || was->nodes[at].shape == n->shape)
        return found;
    const struct sketch_node *old = &was->nodes[at];
    bool *is_new = arena_zalloc(a, (size_t)n->aggregate.n * sizeof *is_new);
    const char *names = "";

    for (int k = 0; k < n->aggregate.n; k++) {
        struct bytes name = n->aggregate.aggs[k].name;

        is_new[k] = !has_result(old, name, a);
        if (is_new[k])
            names = arena_printf(a, "%s%s%.*s", names, names[0] ? ", " : "", BYTES_FMT(name));
    }
    struct node_hashes kept = plan_fingerprint_without(is->plan, n, is_new);
    if (kept.shape != old->shape || strcmp(table_of(old, a), table_of(&is->nodes[i], a)) != 0)
        return found;
    found = (struct new_results){is_new, names, .has_other_changes = kept.own != old->own};
    if (n->retracts || sketch_retracts(old))
        found.refusal = "it reads a changelog, and a new result would lack the existing rows";
    else if (found.has_other_changes && n->aggregate.window.kind == WINDOW_LAST)
        found.refusal = "a sliding window cannot gain a result while its other results change";
    return found;
}

static bool computes(const struct plan_node *n, struct bytes name)
{
    for (int k = 0; k < n->aggregate.n; k++)
        if (bytes_eq(n->aggregate.aggs[k].name, name))
            return true;
    return false;
}

static const char *fused_table(const struct plan *p, const struct plan_node *n)
{
    return n->aggregate.table >= 0 ? p->tables[n->aggregate.table].name : "";
}

const struct lost_results *lost_results_find(const struct plan *old, int i, const struct plan *now,
                                             struct arena *a)
{
    const struct plan_node *was = &old->nodes[i], *is = now->nodes, *end = is + now->n_nodes;

    if (!now->is_automatic || was->word->narrow == NULL)
        return NULL;
    while (is < end && strcmp(is->id, was->id) != 0)
        is++;
    if (is == end || is->word != was->word || is->shape == was->shape ||
        strcmp(fused_table(old, was), fused_table(now, is)) != 0)
        return NULL;
    bool *is_lost = arena_zalloc(a, (size_t)was->aggregate.n * sizeof *is_lost);
    const char **names = arena_zalloc(a, ((size_t)was->aggregate.n + 1) * sizeof *names);

    for (int k = 0, n = 0; k < was->aggregate.n; k++) {
        is_lost[k] = !computes(is, was->aggregate.aggs[k].name);
        if (is_lost[k])
            names[n++] = arena_printf(a, "%.*s", BYTES_FMT(was->aggregate.aggs[k].name));
    }
    struct node_hashes kept = plan_fingerprint_without(old, was, is_lost);
    if (kept.shape != is->shape)
        return NULL;
    struct lost_results *found = arena_alloc(a, sizeof *found);

    *found = (struct lost_results){is_lost, names, .has_other_changes = kept.own != is->own};
    if (was->retracts || is->retracts)
        found->refusal = "it reads a changelog, and remembers each row for the old results";
    else if (found->has_other_changes && is->aggregate.window.kind == WINDOW_LAST)
        found->refusal = "a sliding window cannot lose a result while its other results change";
    return found;
}

// --- rows ---

struct table_key {
    const char *columns; // quoted, with commas
    int64_t n;
    bool is_rowid;
};

static int find_key(struct db *db, const char *table, struct arena *a, struct table_key *out,
                    struct err *e)
{
    const struct db_arg *args = DB_ARGS(db_str(table));
    int rc = db_query_number(db, "SELECT count(*) FROM pragma_index_info(?1)", args, &out->n, e);

    out->is_rowid = rc >= 0 && out->n == 0; // a table WITHOUT ROWID is listed as an index
    if (out->is_rowid)
        *out = (struct table_key){"_rowid_", 1, true};
    else if (rc >= 0)
        rc = db_query_text(db,
                           "SELECT group_concat(printf('\"%w\"', name)) FROM pragma_index_info(?1)",
                           args, a, &out->columns, e);
    return rc < 0 ? rc : 0;
}

struct conversion {
    struct db *db;
    const struct plan_node *node; // the aggregate that has all results: the new one or the old one
    const bool *flags;            // those that the other lacks
    int (*convert)(const struct plan_node *n, const bool *flags, struct bytes row, struct buf *out,
                   struct err *e);
    sqlite3_stmt *select, *update; // both have the state first, and then the key
};

static int convert_rows(const struct conversion *w, struct err *e)
{
    struct buf row = BUF_EMPTY;
    int rc = 0, code;

    while (rc == 0 && (code = sqlite3_step(w->select)) != SQLITE_DONE) {
        if (code == SQLITE_ROW) {
            const void *old = sqlite3_column_blob(w->select, 0);
            size_t n = (size_t)sqlite3_column_bytes(w->select, 0);

            buf_clear(&row);
            rc = w->convert(w->node, w->flags, bytes_of(old, n), &row, e);
            code = sqlite3_bind_blob64(w->update, 1, row.p, row.n, SQLITE_STATIC);
        }
        for (int i = 1; code == SQLITE_OK && i < sqlite3_column_count(w->select); i++)
            code = sqlite3_bind_value(w->update, i + 1, sqlite3_column_value(w->select, i));
        if (rc == 0 && code == SQLITE_OK)
            code = sqlite3_step(w->update);
        if (rc == 0 && code != SQLITE_DONE)
            rc = db_error(w->db, code, e);
        (void)sqlite3_reset(w->update);
    }
    buf_deinit(&row);
    return rc;
}

static int prepare(struct db *db, const char *sql, sqlite3_stmt **out, struct err *e)
{
    int code = sqlite3_prepare_v2(db_handle(db), sql, -1, out, NULL);

    return code == SQLITE_OK ? 0 : db_error(db, code, e);
}

static int convert_state(struct conversion *w, const struct plan *p, struct arena *a, struct err *e)
{
    const struct plan_node *n = w->node;
    struct state_spec spec = {.id = n->id, .windowed = n->aggregate.window.kind != WINDOW_NONE};
    bool fused = n->aggregate.table >= 0;
    const char *table = fused ? p->tables[n->aggregate.table].name : state_table_name(a, &spec);
    const char *state = fused ? HIDDEN_COLUMN : "state", *values = "?";
    struct table_key key;
    int rc = db_query_exists(w->db, "SELECT 1 FROM pragma_table_xinfo(?1) WHERE name = ?2",
                             DB_ARGS(db_str(table), db_str(state)), e);

    if (rc <= 0 || (rc = find_key(w->db, table, a, &key, e)) != 0)
        return rc;
    for (int i = 1; i < key.n; i++)
        values = arena_printf(a, "%s, ?", values);
    table = db_quoted(table, a);
    rc = prepare(w->db,
                 arena_printf(a, "SELECT %s, %s FROM %s NOT INDEXED WHERE %s IS NOT NULL", state,
                              key.columns, table, state),
                 &w->select, e);
    if (rc == 0)
        rc = prepare(w->db,
                     arena_printf(a, "UPDATE OR ABORT %s SET %s = ? WHERE (%s) = (%s)", table,
                                  state, key.columns, values),
                     &w->update, e);
    if (rc == 0)
        rc = convert_rows(w, e);
    (void)sqlite3_finalize(w->select);
    (void)sqlite3_finalize(w->update);
    return err_wrap(e, rc, "the state of %s", n->id);
}

static int narrow_states(struct db *db, const struct sketch *was, const struct plan *now,
                         struct arena *a, struct err *e)
{
    struct plan *old = NULL;
    int rc = 0;

    for (int i = 0; i < was->n_nodes && rc == 0; i++) {
        const struct lost_results *lost = was->nodes[i].lost;

        if (lost == NULL)
            continue;
        ASSERT(lost->refusal == NULL);
        if (old == NULL && (old = sketch_load_plan(db, was, now)) == NULL)
            return err_set(e, LEAT_ELOAD, "the code that has written the state of %s does not load",
                           was->nodes[i].id);
        const struct plan_node *n = &old->nodes[i];
        struct conversion w = {db, n, lost->is_lost, .convert = n->word->narrow};

        rc = convert_state(&w, old, a, e);
    }
    plan_free(old);
    return rc;
}

int new_results_convert_states(struct db *db, const struct sketch *was, const struct sketch *is,
                               struct arena *a, struct err *e)
{
    int rc = narrow_states(db, was, is->plan, a, e);

    for (int i = 0; i < is->n_nodes && rc == 0; i++) {
        const struct plan_node *n = &is->plan->nodes[i];
        struct new_results found = new_results_find(was, is, i, a);
        struct conversion w = {db, n, found.is_new, .convert = n->word->widen};

        ASSERT(found.refusal == NULL);
        if (found.is_new != NULL)
            rc = convert_state(&w, is->plan, a, e);
    }
    return rc;
}

// --- tables ---

struct move {
    const char *from, *to, *columns, *key;
};

static int move_rows(struct db *db, const struct move *m, struct arena *a, struct err *e)
{
    const char *first =
        arena_printf(a, "FROM %s ORDER BY %s LIMIT %d", m->from, m->key, ROWS_MOVED_TOGETHER);
    const char *sql = arena_printf(
        a, "INSERT OR ABORT INTO %s (%s) SELECT %s %s; DELETE FROM %s WHERE (%s) IN (SELECT %s %s)",
        m->to, m->columns, m->columns, first, m->from, m->key, m->key, first);
    int rc;

    do
        rc = db_exec(db, sql, e);
    while (rc == 0 && sqlite3_changes(db_handle(db)) > 0);
    return rc == 0 ? db_exec(db, arena_printf(a, "DROP TABLE %s", m->from), e) : rc;
}

struct kept_columns {
    const struct sketch_table *was, *is;
    struct arena *arena;
    const char *list; // quoted, with commas
};

static int keep_column(void *arg, struct db_stmt *s)
{
    struct kept_columns *k = arg;
    const char *name = (const char *)db_column_text(s, 0).p;

    if (sketch_find_column(k->was, name) == NULL || sketch_find_column(k->is, name) != NULL)
        k->list = arena_printf(k->arena, "%s%s%s", k->list, k->list[0] ? "," : "",
                               db_quoted(name, k->arena));
    return 0;
}

static int recreate(struct db *db, const struct sketch_table *was, const struct sketch_table *is,
                    struct arena *a, struct err *e)
{
    static const char stored_columns[] = "SELECT name FROM pragma_table_xinfo(?1) WHERE hidden = 0";
    // The columns that an operator has added to the table, and then the indexes.
    static const char additions[] =
        "SELECT coalesce((SELECT group_concat(printf('ALTER TABLE \"%w\" ADD COLUMN %s %s;', ?1,"
        " name, type), '') FROM pragma_table_xinfo(?1) WHERE name IN ('" HIDDEN_COLUMN "',"
        " '_leat_touched', '_leat_due')), '') || coalesce((SELECT group_concat(sql, ';')"
        " FROM sqlite_schema WHERE type = 'index' AND tbl_name = ?1), '')";
    const struct db_arg *args = DB_ARGS(db_str(is->name));
    const char *table = db_quoted(is->name, a), *added = NULL;
    struct kept_columns kept = {was, is, a, ""};
    struct table_key key;
    int rc = find_key(db, is->name, a, &key, e);

    if (rc >= 0)
        rc = db_each(db, stored_columns, args, keep_column, &kept, e);
    if (rc >= 0)
        rc = db_query_text(db, additions, args, a, &added, e);
    if (rc < 0)
        return rc;
    const char *columns = kept.list;

    rc = db_exec(db, arena_printf(a, "CREATE TABLE " PARKING_TABLE " (%s)", columns), e);
    if (key.is_rowid)
        columns = arena_printf(a, "_rowid_, %s", columns);
    if (rc == 0)
        rc = move_rows(db, &(struct move){table, PARKING_TABLE, columns, key.columns}, a, e);
    if (rc == 0)
        rc = db_exec(db, arena_printf(a, "%s;%s", is->create, added), e);
    if (rc == 0)
        rc = move_rows(db, &(struct move){PARKING_TABLE, table, columns, "_rowid_"}, a, e);
    return rc;
}

// Foreign keys are off meanwhile, or moving a row out would run their actions. The same rows come
// back, and a new column refers to nothing. Unlike the pragma, the option works in a transaction.
int new_results_recreate_table(struct db *db, const struct sketch_table *was,
                               const struct sketch_table *is, struct arena *a, struct err *e)
{
    (void)sqlite3_db_config(db_handle(db), SQLITE_DBCONFIG_ENABLE_FKEY, 0, NULL);
    int rc = recreate(db, was, is, a, e);
    (void)sqlite3_db_config(db_handle(db), SQLITE_DBCONFIG_ENABLE_FKEY, 1, NULL);
    return rc;
}
