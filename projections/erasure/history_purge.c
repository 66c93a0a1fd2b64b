// SPDX-License-Identifier: Apache-2.0
#include "projections/erasure/history_purge.h"

#include "projections/tables/expire.h"
#include "projections/tables/history_internal.h"
#include "runtime/base/minmax.h"
#include "runtime/plan/effects/effects.h"

enum { SLICE_KEYS = 1024, SLICE_ROWS = 16384 };

// The first three read a key's row, or its versions up to a time, newest first.
enum statement { STORED, ORIGINAL, REDACTED, KEYS, DELETE, INSERT, STATEMENTS };

struct slice {
    const struct history_purge *p;
    struct history_slice *out;
    struct jobfile *jf;
    const struct jobtable *t, *of; // the table, and either that or its history
    struct db_stmt *s[STATEMENTS];
    struct history_period at[REDACTED + 1]; // the version that each has read last
    struct value *key;
    int64_t since; // the key's versions that begin before this are ignored
    int64_t rows;  // how many it has read
    int rc;        // the first error, after which no statement has rows
    struct err *e;
};

// --- statements ---

static void append_key(const struct jobtable *t, const char *before, const char *between,
                       struct buf *sql)
{
    for (int i = 0; i < t->n_pk; i++)
        history_append_table(sql, i > 0 ? between : before, t->pk_names[i]);
}

static void append_parameters(const char *before, int n, struct buf *sql)
{
    for (int i = 0; i < n; i++)
        buf_printf(sql, "%s?%s", i > 0 ? ", " : before, i + 1 == n ? ")" : "");
}

static void statement_text(const struct slice *x, enum statement which, struct buf *sql)
{
    const struct jobtable *t = x->t;

    if (which == INSERT) {
        history_append_table(sql, "INSERT OR ABORT INTO ", x->of->name);
        buf_append_str(sql, " (");
        history_append_columns(x->of, sql);
        append_parameters(") VALUES (", x->of->n_columns, sql);
        return;
    }
    if (which == KEYS) {
        append_key(t, "SELECT DISTINCT ", ", ", sql);
        history_append_table(sql, " FROM ", x->of->name);
        if (x->p->after != NULL) {
            append_key(t, " WHERE (", ", ", sql);
            append_parameters(") > (", t->n_pk, sql);
        }
        append_key(t, " ORDER BY ", ", ", sql);
        return;
    }
    buf_append_str(sql, which == DELETE ? "DELETE" : "SELECT ");
    if (which != DELETE)
        history_append_columns(x->of, sql);
    if (which == STORED && x->p->cell != NULL) { // the literals of the key and of each column
        append_key(t, ", quote(", ") || ',' || quote(", sql);
        for (int i = 0; i < t->n_columns; i++)
            history_append_table(sql, "), quote(", t->columns[i].name);
        buf_append_str(sql, ")");
    }
    history_append_table(sql, " FROM ", x->of->name);
    history_append_key(t, sql);
    if (x->of != t)
        buf_printf(sql, " AND valid_from BETWEEN ? AND ?%s",
                   which == DELETE ? "" : " ORDER BY valid_from DESC");
}

// Prepares or resets a statement. Returns false after an error.
static bool begin(struct slice *x, enum statement which)
{
    const struct history_purge *p = x->p;
    bool is_original = which == ORIGINAL || (which == KEYS && p->original != NULL);
    struct store *s = is_original ? p->original : which == REDACTED ? p->redacted : p->stored;
    struct buf sql = BUF_EMPTY;

    if (x->s[which] != NULL) {
        db_reset(x->s[which]);
    } else if (x->rc == 0) {
        statement_text(x, which, &sql);
        x->rc = history_prepare(jobfile_of(s), &sql, &x->s[which], x->e);
        buf_deinit(&sql);
    }
    return x->rc == 0;
}

// Steps a statement, and returns whether it has a row.
static bool next(struct slice *x, enum statement which)
{
    int rc = x->rc == 0 ? db_next(x->s[which], x->e) : x->rc;

    x->rc = rc < 0 ? rc : 0;
    x->rows++;
    if (which <= REDACTED && x->of != x->t) {
        x->at[which].from = rc == 1 ? db_column_int(x->s[which], x->t->n_columns) : INT64_MIN;
        x->at[which].to = rc == 1 ? db_column_int(x->s[which], x->t->n_columns + 1) : INT64_MIN;
    }
    return rc == 1;
}

// Runs a statement for the current key, and for its versions that begin by `until`.
static bool first(struct slice *x, enum statement which, int64_t until)
{
    if (begin(x, which)) {
        for (int i = 0; i < x->t->n_pk; i++)
            cell_bind_stored(x->s[which], i + 1, &x->key[i]);
        if (x->of != x->t) {
            db_bind_int(x->s[which], x->t->n_pk + 1, x->since);
            db_bind_int(x->s[which], x->t->n_pk + 2, until);
        }
    }
    return next(x, which);
}

// --- comparing ---

static bool cells_equal(struct slice *x, enum statement a, enum statement b, int column)
{
    struct value v = cell_stored(x->s[a], column), w = cell_stored(x->s[b], column);

    return v.type == w.type && value_eq(&v, &w, &x->jf->scratch);
}

static bool rows_equal(struct slice *x, enum statement a, enum statement b, int n_columns)
{
    for (int i = 0; i < n_columns; i++)
        if (!cells_equal(x, a, b, i))
            return false;
    return true;
}

// Tests whether the key's rows differ in the trial, and stops at the newest version that does.
static bool sides_differ(struct slice *x)
{
    bool a = first(x, ORIGINAL, HISTORY_FOREVER), b = first(x, REDACTED, HISTORY_FOREVER);

    while (a && b && rows_equal(x, ORIGINAL, REDACTED, x->of->n_columns)) {
        a = next(x, ORIGINAL);
        b = next(x, REDACTED);
    }
    return a || b;
}

static int64_t first_start(struct slice *x, enum statement side)
{
    int64_t start = HISTORY_FOREVER;

    for (bool more = first(x, side, HISTORY_FOREVER); more; more = next(x, side))
        start = x->at[side].from;
    return start;
}

// Ignores the key's rows that were deleted before `since`, which are someone else's.
static void skip_earlier_rows(struct slice *x, int64_t since)
{
    for (bool more = first(x, STORED, since); more && x->at[STORED].to >= since;
         more = next(x, STORED))
        since = x->at[STORED].from;
    x->since = since;
}

// Tests whether the key means the same row in the trial and in the job. For a rowid or a default,
// that takes an equal row, or a version that begins at the same time.
static bool is_same_row(struct slice *x)
{
    bool may_be_generated = !x->t->bare;

    for (int i = 0; i < x->t->n_pk; i++)
        may_be_generated |= x->t->columns[x->t->pk[i]].fallback != NULL;
    if (!may_be_generated)
        return true;
    for (bool more = first(x, STORED, HISTORY_FOREVER); more; more = next(x, STORED))
        if (first(x, ORIGINAL, x->at[STORED].from) &&
            (x->of == x->t ? rows_equal(x, STORED, ORIGINAL, x->t->n_columns)
                           : x->at[ORIGINAL].from == x->at[STORED].from))
            return true;
    return false;
}

static bool is_expired(struct slice *x, int64_t end)
{
    return end < history_reach(x->jf, &x->jf->history->tables[x->p->table]);
}

// Tests whether the stored versions up to `until` are those of one side of the trial. The oldest
// may have expired, and a later write may have ended the open one.
static bool has_versions_of(struct slice *x, enum statement side, int64_t until)
{
    bool stored = first(x, STORED, until), replayed = first(x, side, until);

    while (stored && replayed &&
           rows_equal(x, STORED, side, x->of->n_columns - (x->at[side].to == HISTORY_FOREVER))) {
        stored = next(x, STORED);
        replayed = next(x, side);
    }
    return !stored;
}

// Tests whether the redacted events have written the key whenever a stored version begins.
static bool has_only_own_writes(struct slice *x)
{
    int rc = 1;

    for (bool more = first(x, STORED, HISTORY_FOREVER); more && rc == 1; more = next(x, STORED)) {
        struct history_place p = {.table = x->p->table, .key = x->key, .at = x->at[STORED].from};

        rc = history_writes_at(jobfile_of(x->p->redacted), &p, NULL, x->e);
        x->rc = rc < 0 ? rc : 0;
    }
    return rc == 1;
}

// Tests whether the redacted versions lead to the same row, or to none, as those of `side`.
static bool ends_alike(struct slice *x, enum statement side, int64_t until)
{
    (void)first(x, side, until);
    (void)first(x, REDACTED, until);
    if (x->at[side].to < HISTORY_FOREVER)
        return x->at[REDACTED].to <= x->at[side].to;
    return x->at[REDACTED].to == HISTORY_FOREVER && rows_equal(x, side, REDACTED, x->t->n_columns);
}

static bool give_cell(struct slice *x, int column)
{
    struct db_stmt *s = x->s[STORED];
    int n = x->of->n_columns;

    return x->p->cell(x->p->arg, x->of->name, x->t->columns[column].name, db_column_text(s, n),
                      db_column_text(s, n + 1 + column));
}

static bool exists_in(struct slice *x, enum statement side)
{
    int64_t at = x->at[STORED].from;

    return first(x, side, at) && (x->of == x->t || x->at[side].to > at || x->at[side].from == at);
}

// Tests whether cells of the stored row or version depend on erased fields, and may report them.
static bool depends(struct slice *x, bool reports)
{
    bool found = false;

    if (!exists_in(x, ORIGINAL))
        return false;
    bool has_redacted = exists_in(x, REDACTED);
    for (int i = 0; i < x->t->n_columns; i++) {
        enum db_type type = db_column_type(x->s[STORED], i);

        if (type == DB_NULL || strcmp(x->t->columns[i].name, HIDDEN_COLUMN) == 0)
            continue;
        if (x->p->has_blind_writes && !cells_equal(x, STORED, ORIGINAL, i))
            continue;
        // Without the originals, a number that merely differs is taken for a shared total.
        if (has_redacted && (cells_equal(x, STORED, REDACTED, i) ||
                             (cells_equal(x, ORIGINAL, REDACTED, i) &&
                              (!x->p->lacks_originals ||
                               (type < DB_TEXT && db_column_type(x->s[REDACTED], i) != DB_NULL)))))
            continue;
        found = true;
        if (reports)
            (void)give_cell(x, i);
    }
    return found;
}

static bool versions_depend(struct slice *x, bool reports)
{
    bool found = false;

    for (bool more = first(x, STORED, HISTORY_FOREVER); more; more = next(x, STORED))
        found = depends(x, reports) || found;
    return found;
}

// --- writing ---

static void drop_unused_log(struct slice *x)
{
    if (!first(x, STORED, HISTORY_FOREVER) && x->rc == 0)
        x->rc = history_drop_writes(x->jf, x->p->table, x->key, x->e);
}

static void replace_versions(struct slice *x, int64_t until)
{
    int64_t last_end = INT64_MIN, first_end = INT64_MAX;

    for (bool more = first(x, STORED, until); more; more = next(x, STORED)) {
        first_end = x->at[STORED].to;
        last_end = max_i64(last_end, first_end);
        x->out->replaced++;
    }
    if (!x->p->writes)
        return;
    (void)first(x, DELETE, until);
    for (bool more = first(x, REDACTED, until);
         more && x->at[REDACTED].to >= first_end && begin(x, INSERT); more = next(x, REDACTED)) {
        int64_t end = min_i64(x->at[REDACTED].to, last_end);

        for (int i = 0; i + 1 < x->of->n_columns; i++) {
            struct value v = cell_stored(x->s[REDACTED], i);

            cell_bind_stored(x->s[INSERT], i + 1, &v);
        }
        db_bind_int(x->s[INSERT], x->of->n_columns, end);
        (void)next(x, INSERT);
    }
    drop_unused_log(x);
}

// Tests whether the order of a changelog decides all writes, so that none can be late.
static bool is_written_in_order(const struct plan *p, int table)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_uses(n, table, TABLE_WRITES | TABLE_FN_UNKNOWN) &&
            (n->kind != NODE_INTO || !n->on_changelog || n->tracks_rows))
            return false;
    return true;
}

static void delete_versions(struct slice *x, bool keeps_key)
{
    bool more = first(x, STORED, HISTORY_FOREVER);
    int64_t end = x->at[STORED].to, n = 0;

    keeps_key = keeps_key && !is_expired(x, end) && !is_written_in_order(x->jf->plan, x->p->table);
    for (; more; more = next(x, STORED))
        n += !keeps_key || x->at[STORED].from < end;
    x->out->deleted += n;
    x->out->deleted_keys += keeps_key;
    if (!x->p->writes || n == 0)
        return;
    (void)first(x, DELETE, HISTORY_FOREVER);
    drop_unused_log(x);
    if (x->rc == 0 && keeps_key)
        x->rc = history_keep_deletion(x->jf, x->p->table, x->key, end, x->e);
}

// --- the passes ---

static bool is_deleted(struct slice *x)
{
    return first(x, STORED, HISTORY_FOREVER) && x->at[STORED].to < HISTORY_FOREVER;
}

static void purge_versions(struct slice *x)
{
    int64_t until =
        sides_differ(x) ? max_i64(x->at[ORIGINAL].from, x->at[REDACTED].from) : INT64_MIN;
    enum statement side = until == INT64_MIN ? STORED : ORIGINAL;

    if (side == STORED && !x->p->lacks_originals)
        return;
    until = side == STORED ? HISTORY_FOREVER : until;
    if (first(x, REDACTED, HISTORY_FOREVER)) // otherwise the key may depend on an erased field
        skip_earlier_rows(x, min_i64(first_start(x, ORIGINAL), first_start(x, REDACTED)));

    bool differs = !has_versions_of(x, REDACTED, until);
    if (differs && ends_alike(x, side, until) &&
        (side == STORED ? has_only_own_writes(x) : has_versions_of(x, ORIGINAL, until)))
        replace_versions(x, until);
    else if (!is_deleted(x))
        (void)versions_depend(x, true);
    else if (differs || versions_depend(x, false))
        delete_versions(x, first(x, REDACTED, HISTORY_FOREVER));
}

static void purge_deleted(struct slice *x)
{
    bool is_selected = x->p->cell == NULL, keeps_key = true;
    int64_t since = INT64_MIN;

    if (!is_deleted(x))
        return;
    for (bool more = !is_selected; more; more = next(x, STORED))
        for (int i = 0; i < x->t->n_columns; i++)
            if (give_cell(x, i)) {
                is_selected = true;
                since = x->at[STORED].from;
                keeps_key = keeps_key && x->t->columns[i].pk == 0;
            }
    if (keeps_key && since != INT64_MIN)
        skip_earlier_rows(x, since);
    if (is_selected)
        delete_versions(x, keeps_key);
}

static void purge_key(struct slice *x)
{
    x->since = INT64_MIN;
    if (x->p->pass == HISTORY_PASS_DELETED)
        purge_deleted(x);
    else if (!is_same_row(x))
        x->out->has_unmatched |=
            sides_differ(x) && (x->of == x->t || !is_expired(x, x->at[ORIGINAL].to));
    else if (x->p->pass == HISTORY_PASS_VERSIONS)
        purge_versions(x);
    else if (first(x, STORED, 0))
        (void)depends(x, true);
}

// Reads the slice's keys first, since their versions may change. Returns their number.
static int read_keys(struct slice *x, struct value **keys, struct arena *a)
{
    int n = 0;

    if (!begin(x, KEYS))
        return 0;
    for (int i = 0; i < x->t->n_pk && x->p->after != NULL; i++)
        cell_bind_stored(x->s[KEYS], i + 1, &x->p->after[i]);
    for (; n < SLICE_KEYS && next(x, KEYS); n++) {
        keys[n] = arena_alloc(a, (size_t)x->t->n_pk * sizeof *keys[n]);
        for (int i = 0; i < x->t->n_pk && x->rc == 0; i++)
            x->rc = cell_read(x->s[KEYS], i, NULL, a, &keys[n][i], x->e);
    }
    db_reset(x->s[KEYS]);
    return n;
}

int history_purge_slice(const struct history_purge *p, struct arena *a, struct history_slice *out,
                        struct err *e)
{
    struct slice x = {.p = p, .out = out, .jf = jobfile_of(p->stored), .e = e};
    struct value *keys[SLICE_KEYS];

    *out = (struct history_slice){0};
    x.t = &x.jf->ddl.tables[p->table];
    x.of = p->pass == HISTORY_PASS_ROWS ? x.t : x.t->history;
    if (x.of == NULL || x.t->view != NULL || x.t->n_pk == 0) // a view follows its tables
        return 0;
    for (int i = 0, n = read_keys(&x, keys, a); i < n && x.rc == 0 && x.rows < SLICE_ROWS; i++) {
        out->last = x.key = keys[i];
        purge_key(&x);
    }
    for (int i = 0; i < STATEMENTS; i++)
        db_stmt_free(x.s[i]);
    if (p->writes)
        expire_forget(x.jf);
    return x.rc < 0 ? err_wrap(e, x.rc, "table %s", x.of->name) : 0;
}
