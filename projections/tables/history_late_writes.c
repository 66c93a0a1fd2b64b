// SPDX-License-Identifier: Apache-2.0
//
// Out-of-order writes to a table with a history. A write is late if another write of its key has a
// later time. A late put, into, insert, patch or delete becomes a version between its neighbours.
// It is simulated in a savepoint: the table's row is reset to its value at that time, the write
// runs with all checks and defaults, and the savepoint is rolled back. Only the resulting row is
// kept.
//
// The columns that a late write sets are then copied into the later versions and the current row,
// until another write sets the same column or deletes the row. A version has set a column if
// history_column_write_log.c logged that, or if the value differs from the previous version's. The
// second test covers raw SQL, and versions from releases that logged no writes.
//
// Some late writes depend on the current row: add, raw SQL, and deletions by ttl or foreign key.
// They change the current row and its newest version, not an older one (find_begin in history.c).
//
// Deleting a row that does not exist is recorded too, as a zero-length version, because a write of
// that row with an older time may still arrive. So is a deletion that no version ends at any more,
// since the key's write log expires with its last version.
//
// Changelog records are ordered by offset regardless of their times, and a tombstone has no event
// time, only a send time. So these invariants apply to them instead:
//
//   1. The table's row is the key's last record, as in a table without a history.
//   2. A late row still goes between its neighbours, where temporal joins find it.
//   3. A tombstone ends the open version, but no earlier than that version began.
//   4. A row after a tombstone opens a version: at its own time if no version began later, and
//      otherwise at the deletion.
//
// A tombstone removes an open version that starts after its time. A late version that ends before
// the retained history is not stored, and a write older than the whole history is reported at most
// once per table and day of event time.
//
// If add, patch or raw SQL is older than the row's creation, the row's current contents become
// valid from that time. If the row has been written again since, such a patch counts as following
// the first write. A row that is created and deleted at one time leaves a zero-length version.
//
// A parked record of a changelog is superseded by a newer one only if both have the same time.
// Otherwise its retry writes the history, but no current row, other table or topic.
#include "projections/tables/changes.h"
#include "projections/tables/expire.h"
#include "projections/tables/history_internal.h"

static void append_stored(const struct jobtable *t, bool key, struct buf *sql)
{
    for (int i = 0, n = 0; i < t->n_columns; i++)
        if (!t->columns[i].generated && (key || t->columns[i].pk == 0))
            history_append_table(sql, n++ ? ", " : "", t->columns[i].name);
}

static int count_changeable(const struct jobtable *t)
{
    int n = 0;

    for (int i = 0; i < t->n_columns; i++)
        n += history_is_changeable(&t->columns[i]);
    return n;
}

static void append_version(const struct jobtable *t, struct buf *sql)
{
    history_append_table(sql, " FROM ", t->history->name);
    history_append_key(t, sql);
    buf_printf(sql, " AND valid_from = ?%d", t->n_pk + 1);
}

static void next_text(const struct jobtable *t, struct buf *sql)
{
    history_append_table(sql, "SELECT valid_from FROM ", t->history->name);
    history_append_key(t, sql);
    buf_printf(sql, " AND valid_from > ?%d ORDER BY valid_from LIMIT 1", t->n_pk + 1);
}

static void add_text(const struct jobtable *t, struct buf *sql)
{
    history_append_table(sql, "INSERT OR ABORT INTO ", t->history->name);
    buf_append_str(sql, " (");
    history_append_columns(t, sql);
    buf_append_str(sql, ", valid_from, valid_to) VALUES (");
    for (int i = 0; i < t->n_columns + 2; i++)
        buf_printf(sql, "%s?%d", i ? ", " : "", i + 1);
    buf_append_str(sql, ")");
}

static void gone_text(const struct jobtable *t, struct buf *sql)
{
    history_append_table(sql, "INSERT OR REPLACE INTO ", t->history->name);
    for (int i = 0; i < t->n_pk; i++)
        history_append_table(sql, i ? ", " : " (", t->pk_names[i]);
    buf_append_str(sql, ", valid_from, valid_to) VALUES (");
    for (int i = 0; i <= t->n_pk; i++)
        buf_printf(sql, "?%d, ", i + 1);
    buf_printf(sql, "?%d)", t->n_pk + 1);
}

// Builds the UPDATE that sets a row's non-key columns. Column i is parameter n_pk + 2 + i.
static void set_text(const struct jobtable *t, struct buf *sql)
{
    history_append_table(sql, "UPDATE OR ABORT ", t->name);
    for (int i = 0, n = 0; i < t->n_columns; i++)
        if (history_is_changeable(&t->columns[i])) {
            history_append_table(sql, n++ ? ", " : " SET ", t->columns[i].name);
            buf_printf(sql, " = ?%d", t->n_pk + 2 + i);
        }
    history_append_key(t, sql);
}

static void last_text(const struct jobtable *t, struct buf *sql)
{
    history_append_table(sql, "SELECT valid_from, valid_to FROM ", t->history->name);
    history_append_key(t, sql);
    buf_append_str(sql, " AND valid_to > valid_from ORDER BY valid_from DESC LIMIT 1");
}

static void late_text(const struct jobtable *t, enum late_statement which, struct buf *sql)
{
    switch (which) {
    case LATE_NEXT:
        next_text(t, sql);
        return;
    case LATE_CHANGE:
        history_append_table(sql, "UPDATE OR ABORT ", t->name);
        buf_append_str(sql, " SET (");
        append_stored(t, false, sql);
        buf_append_str(sql, ") = (SELECT ");
        append_stored(t, false, sql);
        append_version(t, sql);
        buf_append_str(sql, ")");
        history_append_key(t, sql);
        return;
    case LATE_INSERT:
        history_append_table(sql, "INSERT OR ABORT INTO ", t->name);
        buf_append_str(sql, " (");
        append_stored(t, true, sql);
        buf_append_str(sql, ") SELECT ");
        append_stored(t, true, sql);
        append_version(t, sql);
        return;
    case LATE_REMOVE:
        history_append_table(sql, "DELETE FROM ", t->name);
        history_append_key(t, sql);
        return;
    case LATE_ROW:
    case LATE_VERSION:
        buf_append_str(sql, "SELECT ");
        history_append_columns(t, sql);
        if (which == LATE_VERSION) {
            append_version(t, sql);
            return;
        }
        history_append_table(sql, " FROM ", t->name);
        history_append_key(t, sql);
        return;
    case LATE_CUT:
        history_append_table(sql, "UPDATE OR ABORT ", t->history->name);
        buf_printf(sql, " SET valid_to = ?%d", t->n_pk + 2);
        history_append_key(t, sql);
        buf_printf(sql, " AND valid_from = ?%d", t->n_pk + 1);
        return;
    case LATE_DROP:
        buf_append_str(sql, "DELETE");
        append_version(t, sql);
        return;
    case LATE_ADD:
        add_text(t, sql);
        return;
    case LATE_GONE:
        gone_text(t, sql);
        return;
    case LATE_LAST:
        last_text(t, sql);
        return;
    case LATE_SET:
        set_text(t, sql);
        return;
    case LATE_STATEMENTS:
        break;
    }
    UNREACHABLE("no such statement");
}

// Gets a cached statement and binds the row's key, then the time that selects a version.
static int late_prepare(struct jobfile *jf, const struct history_place *p,
                        enum late_statement which, struct db_stmt **out, struct err *e)
{
    struct history_table *x = &jf->history->tables[p->table];
    struct buf sql = BUF_EMPTY;
    int rc = 0;

    if (x->late[which] == NULL) {
        late_text(x->t, which, &sql);
        rc = history_prepare(jf, &sql, &x->late[which], e);
        buf_deinit(&sql);
    }
    *out = x->late[which];
    for (int i = 0; i < x->t->n_pk && rc == 0 && which != LATE_ADD; i++)
        cell_bind_stored(*out, i + 1, &p->key[i]);
    if (rc == 0 && db_bind_count(*out) > x->t->n_pk && which != LATE_ADD)
        db_bind_int(*out, x->t->n_pk + 1,
                    which == LATE_NEXT || which == LATE_GONE ? p->at : p->from);
    return rc;
}

static int late_run(struct jobfile *jf, const struct history_place *p, enum late_statement which,
                    struct err *e)
{
    struct db_stmt *s;
    int rc = late_prepare(jf, p, which, &s, e);

    return rc == 0 ? db_run(s, e) : rc;
}

// Sets p->from, p->to and p->next from the row's versions at and after event time p->at.
static int locate(struct jobfile *jf, struct history_place *p, struct err *e)
{
    struct db_stmt *s;
    struct history_period v;
    int rc = history_seek(jf, &jf->history->tables[p->table], p->key, p->at, &v, e);

    p->from = INT64_MIN;
    p->next = HISTORY_FOREVER;
    if (v.from != INT64_MIN && v.to > p->at) {
        p->from = v.from;
        p->next = p->to = v.to;
    } else if (rc == 0 && (rc = late_prepare(jf, p, LATE_NEXT, &s, e)) == 0 &&
               (rc = db_next(s, e)) == 1) {
        p->next = db_column_int(s, 0);
        db_reset(s);
    }
    if (rc < 0)
        return rc;
    return p->in_order ? 0 : history_next_write(jf, p, e);
}

int history_place(struct jobfile *jf, struct history_place *p, struct err *e)
{
    p->at = history_time(jf);
    int rc = locate(jf, p, e);
    return rc < 0 ? rc : p->next < HISTORY_FOREVER;
}

int history_place_at_begin(struct jobfile *jf, struct history_place *p, struct err *e)
{
    struct history_place begin = *p;
    int rc = 0;

    while (rc == 0 && begin.from == INT64_MIN && begin.next < HISTORY_FOREVER) {
        begin.at = begin.next;
        rc = locate(jf, &begin, e);
    }
    if (rc < 0 || begin.next == HISTORY_FOREVER)
        return rc;
    *p = begin;
    return 1;
}

int history_version_at(struct jobfile *jf, const struct table_moment *m, int64_t *from,
                       struct err *e)
{
    const struct jobtable *t = &jf->ddl.tables[m->table];
    struct value *key = arena_alloc(&jf->scratch, (size_t)m->n_key * sizeof *key);
    struct history_place p = {.table = m->table, .key = key, .at = m->at, .in_order = true};

    *from = INT64_MIN;
    for (int i = 0; i < m->n_key; i++)
        if (value_is_nil(&m->key[i]))
            return 0;
    for (int i = 0; i < m->n_key; i++) {
        int rc = cell_convert(&t->columns[t->pk[i]], &m->key[i], &jf->scratch, &key[i], e);

        if (rc != 0)
            return rc;
    }
    int rc = locate(jf, &p, e);
    *from = p.from;
    return rc;
}

// Resets the current row to the version that was valid at event time p->at.
static int rewind_row(struct jobfile *jf, const struct history_place *p, struct err *e)
{
    const struct jobtable *t = jf->history->tables[p->table].t;
    int rc;

    if (p->from == INT64_MIN)
        return late_run(jf, p, LATE_REMOVE, e);
    if (count_changeable(t) == 0) {
        rc = late_run(jf, p, LATE_REMOVE, e);
        return rc == 0 ? late_run(jf, p, LATE_INSERT, e) : rc;
    }
    rc = late_run(jf, p, LATE_CHANGE, e);
    return rc == 0 && db_changes(jf->db) == 0 ? late_run(jf, p, LATE_INSERT, e) : rc;
}

// Reads the current row or one version, without type conversion. *out is NULL if there is none.
static int read_stored(struct jobfile *jf, const struct history_place *p, enum late_statement which,
                       struct value **out, struct err *e)
{
    const struct jobtable *t = jf->history->tables[p->table].t;
    struct db_stmt *s;
    int rc = late_prepare(jf, p, which, &s, e);

    *out = NULL;
    if (rc == 0)
        rc = db_next(s, e);
    if (rc == 1) {
        *out = arena_alloc(&jf->scratch, (size_t)t->n_columns * sizeof **out);
        for (int i = 0; i < t->n_columns && rc >= 0; i++)
            rc = cell_read(s, i, NULL, &jf->scratch, &(*out)[i], e);
    }
    if (rc >= 0)
        db_reset(s);
    return rc < 0 ? rc : 0;
}

static bool same_cell(struct jobfile *jf, const struct value *a, const struct value *b)
{
    return a->type == b->type && (value_is_nil(a) || value_eq(a, b, &jf->scratch));
}

static bool same_stored(struct jobfile *jf, const struct jobtable *t, const struct value *a,
                        const struct value *b)
{
    if (a == NULL || b == NULL)
        return a == b;
    for (int i = 0; i < t->n_columns; i++)
        if (!same_cell(jf, &a[i], &b[i]))
            return false;
    return true;
}

int history_version_equals(struct jobfile *jf, const struct history_place *p,
                           const struct value *row, struct err *e)
{
    struct value *version;
    int rc = read_stored(jf, p, LATE_VERSION, &version, e);

    return rc < 0 ? rc : same_stored(jf, &jf->ddl.tables[p->table], version, row);
}

static int add_version(struct jobfile *jf, const struct history_place *p, const struct value *row,
                       struct err *e)
{
    const struct jobtable *t = jf->history->tables[p->table].t;
    struct db_stmt *s;
    int rc = late_prepare(jf, p, LATE_ADD, &s, e);

    if (rc < 0)
        return rc;
    for (int i = 0; i < t->n_columns; i++)
        cell_bind_stored(s, i + 1, &row[i]);
    db_bind_int(s, t->n_columns + 1, p->at);
    db_bind_int(s, t->n_columns + 2, p->next);
    return db_run(s, e);
}

int history_gone(struct jobfile *jf, const struct history_place *p, struct err *e)
{
    if (p->at < history_reach(jf, &jf->history->tables[p->table]))
        return 0;
    expire_version(jf, p->table, p->at);
    return late_run(jf, p, LATE_GONE, e);
}

int history_keep_deletion(struct jobfile *jf, int table, const struct value *key, int64_t at,
                          struct err *e)
{
    struct history_period newest;
    int rc = history_seek(jf, &jf->history->tables[table], key, HISTORY_FOREVER, &newest, e);

    if (rc != 0 || newest.to >= at)
        return rc;
    expire_version(jf, table, at);
    return late_run(jf, &(struct history_place){.table = table, .key = key, .at = at}, LATE_GONE,
                    e);
}

int history_cut(struct jobfile *jf, const struct history_place *p, int64_t to, struct err *e)
{
    struct db_stmt *s;
    int rc = late_prepare(jf, p, LATE_CUT, &s, e);

    if (rc < 0)
        return rc;
    db_bind_int(s, jf->history->tables[p->table].t->n_pk + 2, to);
    return db_run(s, e);
}

// Stores `row` as the version valid from p->at to p->next, splitting the version that covers p->at.
// If that version lasted beyond p->next, its remainder is kept.
static int put_between(struct jobfile *jf, const struct history_place *p, const struct value *row,
                       struct err *e)
{
    struct history_table *x = &jf->history->tables[p->table];
    struct value *was = NULL;
    struct history_place same = *p, rest = {.table = p->table, .at = p->next, .next = p->to};
    int rc = p->from != INT64_MIN ? read_stored(jf, p, LATE_VERSION, &was, e) : 0;

    if (rc == 0 && was == NULL && row == NULL)
        return history_gone(jf, p, e);
    if (rc < 0 || p->next <= history_reach(jf, x) || same_stored(jf, x->t, was, row))
        return rc; // the new version would be expired already, or changes nothing
    same.from = p->at;
    rc = late_run(jf, &same, LATE_DROP, e);
    if (rc == 0 && p->from != INT64_MIN && p->from != p->at) {
        rc = history_cut(jf, p, p->at, e);
        expire_version(jf, p->table, p->at);
    }
    if (rc == 0 && row != NULL)
        rc = add_version(jf, p, row, e);
    if (rc == 0 && was != NULL && p->next < p->to)
        rc = add_version(jf, &rest, was, e);
    if (rc == 0 && row == NULL && p->next < HISTORY_FOREVER)
        rc = history_keep_deletion(jf, p->table, p->key, p->next, e);
    if (p->next < HISTORY_FOREVER)
        expire_version(jf, p->table, p->next);
    return rc;
}

// Returns the recorded change of the row that a write targeted, or NULL if that row is unchanged.
// Cascaded deletions are recorded after a deleted row, and replaced rows before a new row.
static struct history_change *own_change(struct history *hs, int table, bool deletes)
{
    for (size_t i = 0; i < hs->n_changes; i++) {
        struct history_change *change = &hs->changes[deletes ? i : hs->n_changes - 1 - i];

        if (change->table == table)
            return change;
    }
    return NULL;
}

// Computes the result of `write` on the row as of p->at, without changing anything.
static int simulate_write(struct jobfile *jf, const struct history_place *p,
                          int (*write)(void *arg, struct err *e), void *arg, struct value **row,
                          struct err *e)
{
    size_t mark = changes_mark(jf);
    struct err second;

    // During a flush, parents and children are not as they were for this write.
    if (jf->history->replay.is_related)
        return err_set(e, TABLES_REDO, "a late write depends on other tables");
    int rc = db_savepoint(jf->db, e);
    if (rc < 0)
        return rc;
    rc = rewind_row(jf, p, e);
    if (rc == 0)
        rc = write(arg, e);
    if (rc == 0)
        rc = read_stored(jf, p, LATE_ROW, row, e);
    if (db_rollback_to(jf->db, &second) < 0 && rc == 0)
        rc = err_set(e, second.code, "%s", second.text);
    changes_undo(jf, mark);
    history_forget(jf);
    return rc;
}

// --- propagating columns to later versions ---

// The state of a late write while it propagates through the later versions.
struct propagate {
    struct jobfile *jf;
    struct history_place p;  // the row's key, and the version being updated
    const struct value *row; // the row after the late write
    bool *in_effect;         // per column: set by the late write, and not overwritten since
};

// Copies the late write's values into the current row, except those overwritten by later writes.
static int set_propagated(void *arg, struct err *e)
{
    const struct propagate *c = arg;
    const struct jobtable *t = c->jf->history->tables[c->p.table].t;
    struct value *now;
    struct db_stmt *s;
    int rc = read_stored(c->jf, &c->p, LATE_ROW, &now, e);

    if (rc == 0 && now != NULL)
        rc = late_prepare(c->jf, &c->p, LATE_SET, &s, e);
    if (rc < 0 || now == NULL)
        return rc;
    for (int i = 0; i < t->n_columns; i++)
        if (history_is_changeable(&t->columns[i]))
            cell_bind_stored(s, t->n_pk + 2 + i, c->in_effect[i] ? &c->row[i] : &now[i]);
    return db_run(s, e);
}

// Merges a row's versions before and after time at->at if they are equal. They stay separate if no
// write is logged at that time, because the boundary is then the only evidence of a write.
static int coalesce(struct jobfile *jf, const struct history_place *at, struct err *e)
{
    struct history_place before = *at, after = *at;
    struct value *a = NULL, *b = NULL;
    int rc = locate(jf, &after, e);

    before.at--;
    if (rc == 0)
        rc = locate(jf, &before, e);
    if (rc < 0 || before.from == INT64_MIN || after.from != at->at)
        return rc;
    rc = read_stored(jf, &before, LATE_VERSION, &a, e);
    if (rc == 0)
        rc = read_stored(jf, &after, LATE_VERSION, &b, e);
    if (rc == 0 && same_stored(jf, jf->history->tables[at->table].t, a, b))
        rc = history_writes_at(jf, at, NULL, e);
    if (rc != 1)
        return rc;
    rc = late_run(jf, &after, LATE_DROP, e);
    return rc == 0 ? history_cut(jf, &before, after.to, e) : rc;
}

// Moves c->p to the row's next write, and drops from c->in_effect the columns that it overwrites.
// `was` is the row before that write. Returns 1 if any column remains.
static int pass_write(struct propagate *c, const struct value *was, struct err *e)
{
    struct jobfile *jf = c->jf;
    const struct history_table *x = &jf->history->tables[c->p.table];
    struct value *is = NULL;
    int rc, logged, any = 0;

    c->p.at = c->p.next;
    rc = locate(jf, &c->p, e);
    if (rc == 0 && c->p.from != INT64_MIN)
        rc = read_stored(jf, &c->p, LATE_VERSION, &is, e);
    logged = rc < 0 ? rc : history_writes_at(jf, &c->p, c->in_effect, e);
    if (logged < 0)
        return logged;
    if (is == NULL && (was != NULL || !logged || c->p.at >= history_reach(jf, x)))
        return 0; // the row was deleted at that time, which ends the late write's effect
    for (int i = 0; i < x->t->n_columns; i++) {
        if (is != NULL &&
            (was != NULL ? !same_cell(jf, &was[i], &is[i]) : !logged && !value_is_nil(&is[i])))
            c->in_effect[i] = false;
        any = any || c->in_effect[i];
    }
    return any;
}

// Applies a late write to the row's versions from c->p on. Returns 1 if it reached the newest one.
static int propagate_versions(struct propagate *c, struct value *row, struct err *e)
{
    struct jobfile *jf = c->jf;

    for (;;) {
        struct value *was = NULL;
        int rc = c->p.from != INT64_MIN ? read_stored(jf, &c->p, LATE_VERSION, &was, e) : 0;

        if (rc == 0 && row != NULL)
            rc = put_between(jf, &c->p, row, e);
        if (rc == 0)
            rc = coalesce(jf, &c->p, e);
        if (rc < 0 || c->p.next == HISTORY_FOREVER)
            return rc < 0 ? rc : 1;
        rc = pass_write(c, was, e);
        if (rc <= 0)
            return rc < 0 ? rc : coalesce(jf, &c->p, e);
        row = NULL;
        if (c->p.from != INT64_MIN &&
            (rc = simulate_write(jf, &c->p, set_propagated, c, &row, e)) < 0)
            return rc;
    }
}

static int propagate(struct jobfile *jf, const struct history_place *p, struct value *row,
                     struct err *e)
{
    const struct jobtable *t = jf->history->tables[p->table].t;
    struct propagate c = {jf, *p, row, arena_alloc(&jf->scratch, (size_t)t->n_columns)};

    for (int i = 0; i < t->n_columns; i++)
        c.in_effect[i] = p->given[i] && history_is_changeable(&t->columns[i]);
    int rc = propagate_versions(&c, row, e);
    if (rc != 1)
        return rc;
    rc = set_propagated(&c, e);
    struct history_change *change = own_change(jf->history, p->table, true);
    if (change != NULL) // drop the change, since its history version is already written
        *change = jf->history->changes[--jf->history->n_changes];
    return rc;
}

// A late write may violate a constraint in any later row version, so it runs in a savepoint.
int history_late(struct jobfile *jf, struct history_place *p,
                 int (*write)(void *arg, struct err *e), void *arg, struct err *e)
{
    struct value *row = NULL;
    struct err second;
    int rc = simulate_write(jf, p, write, arg, &row, e);

    if (rc != 0 || row == NULL)
        return rc != 0 ? rc : put_between(jf, p, NULL, e);
    rc = db_savepoint(jf->db, e);
    if (rc < 0)
        return rc;
    rc = propagate(jf, p, row, e);
    if (rc == 0)
        return db_release(jf->db, e);
    return db_rollback_to(jf->db, &second) < 0 ? err_set(e, second.code, "%s", second.text) : rc;
}

// --- records of a changelog ---

// Gets valid_from and valid_to of the row's last version; both are INT64_MIN if it has none.
static int last_version(struct jobfile *jf, const struct history_place *p, int64_t *from,
                        int64_t *to, struct err *e)
{
    struct db_stmt *s;
    int rc = late_prepare(jf, p, LATE_LAST, &s, e);

    if (rc == 0)
        rc = db_next(s, e);
    if (rc < 0)
        return rc;
    *from = rc == 1 ? db_column_int(s, 0) : INT64_MIN;
    *to = rc == 1 ? db_column_int(s, 1) : INT64_MIN;
    db_reset(s);
    return 0;
}

static int row_between(struct jobfile *jf, struct history_place *p, struct err *e)
{
    struct value *row;
    int rc = read_stored(jf, p, LATE_ROW, &row, e);

    return rc == 0 ? put_between(jf, p, row, e) : rc;
}

int history_in_order(struct jobfile *jf, struct history_place *p, bool deletes,
                     int (*write)(void *arg, struct err *e), void *arg, struct err *e)
{
    struct history *hs = jf->history;
    bool is_late = p->next < HISTORY_FOREVER;
    int64_t from = INT64_MIN, to = INT64_MIN;
    int rc = is_late ? last_version(jf, p, &from, &to, e) : 0;

    if (rc == 0)
        rc = write(arg, e);
    if (rc != 0)
        return rc;
    struct history_change *change = own_change(hs, p->table, deletes);
    if (change == NULL && deletes)
        return is_late ? 0 : history_gone(jf, p, e);
    if (change == NULL) // the current row is unchanged, but the history may need a version
        return row_between(jf, p, e);
    if (deletes || from <= p->at) {
        change->at = from > p->at ? from : p->at;
        return 0;
    }
    if (to < HISTORY_FOREVER)
        change->at = to;
    else
        *change = hs->changes[--hs->n_changes];
    return row_between(jf, p, e);
}

// Applies a write that a record with a higher offset has already superseded. It only adds a history
// version, and none if the row has been deleted or the other record has the same time.
int history_outdated(struct jobfile *jf, struct history_place *p,
                     int (*write)(void *arg, struct err *e), void *arg, struct err *e)
{
    struct value *row = NULL;

    if (p->next < HISTORY_FOREVER)
        return history_late(jf, p, write, arg, e);
    if (p->from == INT64_MIN || p->given == NULL)
        return 0;
    int rc = history_writes_at(jf, p, NULL, e);
    if (rc == 0)
        rc = simulate_write(jf, p, write, arg, &row, e);
    return rc == 0 ? put_between(jf, p, row, e) : rc < 0 ? rc : 0;
}
