// SPDX-License-Identifier: Apache-2.0
//
// Write coalescing: the buffered writes of a row are applied to a copy in memory, and the result is
// stored with one statement. Whenever an intermediate row might violate a constraint, or SQLite
// might compute another value, the writes run one by one with their verbs' own statements instead.
#include <math.h>
#include <sqlite3.h>
#include <string.h>

#include "projections/tables/changes.h"
#include "projections/tables/history_batch.h"
#include "projections/tables/sum_range.h"
#include "projections/tables/write_back_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/sql_text.h"

enum { NEW_ROWS_MAX = 4, PREFETCH_ROWS = 8 };

// The rows that repay suspending foreign keys, after which SQLite prepares all statements again.
enum { UNCHECKED_ROWS_MIN = LEAT_TESTING ? 2 : 8192 };

// The row that is being flushed or read.
struct merge {
    struct jobfile *jf;
    struct buffered_table *t;
    struct buffered_row *r;
    struct arena *scratch;
    bool is_bulk; // the flush inserts many rows per statement
    struct row_state state;
    struct value row[BUFFERED_COLUMNS_MAX];   // the merged row, with its key
    struct value given[BUFFERED_COLUMNS_MAX]; // the values of one write, with the key
};

static uint64_t all_columns(const struct jobtable *t)
{
    return UINT64_MAX >> (BUFFERED_COLUMNS_MAX - t->n_columns);
}

// --- merging in memory ---

static bool is_same(const struct value *x, const struct value *y)
{
    if (x->type != y->type)
        return false;
    return x->type == VALUE_TEXT || x->type == VALUE_BYTES ? bytes_eq(x->s, y->s) : x->i == y->i;
}

// Tests for the one float that SQLite may not store exactly.
static bool is_negative_zero(const struct value *v)
{
    return v->type == VALUE_FLOAT && v->f == 0 && signbit(v->f);
}

// Adds `base` to *v as the verb `add` does.
static bool add_to(const struct column *c, const struct value *base, struct value *v)
{
    if (c->type == LOGICAL_REAL) {
        if (is_negative_zero(v))
            return false;
        v->f += base->type == VALUE_NULL ? 0 : base->f;
        return isfinite(v->f);
    }
    if (c->type == LOGICAL_ANY || c->type == LOGICAL_WIDE ||
        __builtin_add_overflow(v->i, base->type == VALUE_NULL ? 0 : base->i, &v->i))
        return false;
    if (c->type == LOGICAL_TIME)
        return sum_range_has_time(v->i, column_has_micros(c));
    return c->type != LOGICAL_DECIMAL ||
           decimal_fits((struct decimal){v->i, c->scale}, c->precision, c->scale);
}

// Returns the columns that a write sets in the current row.
static uint64_t columns_set(const struct merge *m, const struct buffered_write *w)
{
    const struct table_action *a = w->action;
    uint64_t columns = m->state.exists ? w->given : all_columns(a->t);

    for (int i = 0; a->replaces && i < a->n_cells; i++)
        columns |= column_bit((int)(a->cells[i] - a->t->columns));
    return columns & ~m->t->key;
}

// Applies one write to the row. Returns false if only SQLite can tell the outcome.
static bool apply(struct merge *m, const struct buffered_write *w)
{
    enum table_verb verb = w->action->verb;
    uint64_t columns = columns_set(m, w);

    if (verb == VERB_DELETE) {
        m->state.exists = false;
        m->state.needs_each_write = true;
        return true;
    }
    if (verb == (m->state.exists ? VERB_INSERT : VERB_PATCH))
        return false;
    buffered_write_unpack(w, m->given);
    for (uint64_t left = columns; left != 0; left &= left - 1) {
        int i = first_column(left);
        const struct column *c = &m->t->table->columns[i];
        bool given = (w->given & column_bit(i)) != 0;
        bool has_value = m->state.exists && m->row[i].type != VALUE_NULL;
        struct value v = given ? m->given[i] : m->t->defaults[i];

        if (given && verb == VERB_ADD &&
            !add_to(c, has_value ? &m->row[i] : &m->t->defaults[i], &v))
            return false;
        if (v.type == VALUE_NULL && c->not_null && !fail_switch("tables_merge_unchecked"))
            return false;
        if (has_value && (m->state.written & m->t->opaque & column_bit(i)) &&
            !is_same(&m->row[i], &v))
            m->state.needs_each_write = true;
        m->row[i] = v;
    }
    m->state.written |= columns;
    m->state.exists = true;
    return true;
}

static bool apply_from(struct merge *m, const struct buffered_write *w)
{
    while (w != NULL && apply(m, w))
        w = w->next;
    return w == NULL;
}

// --- statements, in which parameter i + 1 is column i ---

enum column_list { LIST_NAMES, LIST_PARAMETERS, LIST_EQUALITIES };

static void append_columns(struct buf *sql, const struct jobtable *t, uint64_t columns,
                           enum column_list list, const char *separator)
{
    for (uint64_t left = columns; left != 0; left &= left - 1) {
        if (left != columns)
            buf_append_str(sql, separator);
        if (list != LIST_PARAMETERS)
            sql_append_name(sql, t->columns[first_column(left)].name);
        if (list != LIST_NAMES)
            buf_printf(sql, "%s?%d", list == LIST_EQUALITIES ? " = " : "", first_column(left) + 1);
    }
}

// Prepares the statement, after appending the condition on the key if `by_key`, and frees `sql`.
static int prepare(struct merge *m, struct buf *sql, bool by_key, struct db_stmt **out,
                   struct err *e)
{
    if (by_key) {
        buf_append_str(sql, " WHERE ");
        append_columns(sql, m->t->table, m->t->key, LIST_EQUALITIES, " AND ");
    }
    int rc = db_prepare(m->jf->db, buf_cstr(sql), out, e);
    buf_deinit(sql);
    return rc;
}

static void bind_columns(struct db_stmt *s, const struct value *row, uint64_t columns)
{
    for (uint64_t left = columns; left != 0; left &= left - 1)
        cell_bind_stored(s, first_column(left) + 1, &row[first_column(left)]);
}

int buffered_table_read_max(struct jobfile *jf, struct buffered_table *t, struct arena *a,
                            struct err *e)
{
    int rc = 0;

    if (t->select_max == NULL) {
        struct buf sql = BUF_EMPTY;

        buf_append_str(&sql, "SELECT max(");
        sql_append_name(&sql, t->table->pk_names[0]);
        buf_append_str(&sql, ") FROM ");
        sql_append_name(&sql, t->table->name);
        rc = db_prepare(jf->db, buf_cstr(&sql), &t->select_max, e);
        buf_deinit(&sql);
    }
    if (rc != 0 || (rc = db_next(t->select_max, e)) < 0)
        return rc;
    rc = cell_read(t->select_max, 0, NULL, a, &t->max_key, e);
    db_reset(t->select_max);
    return rc;
}

bool buffered_key_is_beyond(const struct buffered_table *t, const struct value *row)
{
    int first = t->table->pk[0], order;

    if (t->max_key.type != row[first].type || t->table->columns[first].type == LOGICAL_WIDE)
        return t->max_key.type == VALUE_NULL;
    return value_cmp(&row[first], &t->max_key, &order, NULL) == 0 &&
           (order > 0 || (order == 0 && fail_switch("tables_beyond_max")));
}

// Reads the stored row. Returns 1, or 0 if there is none.
static int select_row(struct merge *m, struct err *e)
{
    const struct jobtable *t = m->t->table;
    int rc = 0;

    if (buffered_key_is_beyond(m->t, m->row))
        return 0;
    if (m->t->select == NULL) {
        struct buf sql = BUF_EMPTY;

        buf_append_str(&sql, "SELECT ");
        append_columns(&sql, t, all_columns(t), LIST_NAMES, ", ");
        buf_append_str(&sql, " FROM ");
        sql_append_name(&sql, t->name);
        rc = prepare(m, &sql, true, &m->t->select, e);
    }
    if (rc != 0)
        return rc;
    bind_columns(m->t->select, m->row, m->t->key);
    rc = db_next(m->t->select, e);
    if (rc != 1)
        return rc;
    for (uint64_t left = all_columns(t) & ~m->t->key; left != 0 && rc >= 0; left &= left - 1)
        rc = cell_read(m->t->select, first_column(left), NULL, m->scratch,
                       &m->row[first_column(left)], e);
    db_reset(m->t->select);
    return rc < 0 ? rc : 1;
}

// Inserts the merged row. Returns 1, or 0 if a row with its key exists.
static int insert_row(struct merge *m, bool is_new, struct err *e)
{
    const struct jobtable *t = m->t->table;
    int rc = 0;

    if (m->is_bulk && (is_new || buffered_key_is_beyond(m->t, m->row))) {
        if (m->t->bulk == NULL)
            m->t->bulk = bulk_insert_into(m->jf->db, t);
        m->r->created = true;
        rc = bulk_insert_add(m->t->bulk, m->row, e);
        return rc < 0 ? rc : 1;
    }
    if (m->t->insert == NULL) {
        struct buf sql = BUF_EMPTY;

        buf_append_str(&sql, "INSERT OR ABORT INTO ");
        sql_append_name(&sql, t->name);
        buf_append_str(&sql, " (");
        append_columns(&sql, t, all_columns(t), LIST_NAMES, ", ");
        buf_append_str(&sql, ") VALUES (");
        append_columns(&sql, t, all_columns(t), LIST_PARAMETERS, ", ");
        buf_append_str(&sql, ") ON CONFLICT DO NOTHING");
        rc = prepare(m, &sql, false, &m->t->insert, e);
    }
    if (rc != 0)
        return rc;
    bind_columns(m->t->insert, m->row, all_columns(t));
    rc = db_run(m->t->insert, e);
    m->r->created = rc == 0 && db_changes(m->jf->db) > 0;
    return rc < 0 ? rc : m->r->created;
}

// Stores the written columns. Returns 1, or 0 if the table has too many such statements already.
static int update_row(struct merge *m, struct err *e)
{
    struct merged_update *u = m->t->updates, *end = u + m->t->n_updates;
    int rc = 0;

    while (u < end && u->columns != m->state.written)
        u++;
    if (m->state.written == 0 || u == m->t->updates + MERGED_UPDATES_MAX)
        return m->state.written == 0;
    if (u == end) {
        struct buf sql = BUF_EMPTY;

        u->statement = row_update_new(m->jf, m->t->table->name);
        for (uint64_t left = m->state.written; left != 0; left &= left - 1)
            row_update_set_parameter(u->statement, m->t->table->columns[first_column(left)].name,
                                     first_column(left) + 1);
        buf_append_str(&sql, " WHERE ");
        append_columns(&sql, m->t->table, m->t->key, LIST_EQUALITIES, " AND ");
        rc = row_update_prepare(u->statement, buf_cstr(&sql), e);
        buf_deinit(&sql);
        if (rc != 0) {
            row_update_free(u->statement);
            return rc;
        }
        u->columns = m->state.written;
        m->t->n_updates++;
    }
    do {
        struct db_stmt *s = row_update_begin(u->statement);

        bind_columns(s, m->row, m->state.written | m->t->key);
        rc = row_update_end(u->statement, db_run(s, e), e);
    } while (rc == ROW_UPDATE_AGAIN);
    return rc < 0 ? rc : 1;
}

// --- reading ---

// Merges all writes into the stored row. Returns 1, or 0 if only SQLite can tell the outcome.
static int merge_row(struct merge *m, struct err *e)
{
    const struct merged_row *known = m->r != NULL ? m->r->merged : NULL;

    if (known != NULL) {
        m->state = known->state;
        if (m->state.exists)
            buffered_write_unpack(known->values, m->row);
        return apply_from(m, known->last->next);
    }
    int rc = select_row(m, e);

    m->state = (struct row_state){.was_stored = rc == 1, .exists = rc == 1};
    return rc < 0 ? rc : apply_from(m, m->r != NULL ? m->r->first : NULL);
}

static bool is_stored_exactly(const struct merge *m)
{
    for (int i = 0; m->state.exists && i < m->t->table->n_columns; i++)
        if (is_negative_zero(&m->row[i]))
            return false;
    return true;
}

static int begin_read(struct merge *m, struct jobfile *jf, const struct buffered_read *read,
                      struct err *e)
{
    const struct jobtable *t = read->table->table;

    m->jf = jf;
    m->t = read->table;
    m->r = read->row;
    m->scratch = read->scratch;
    for (int i = 0; i < t->n_pk; i++)
        m->row[t->pk[i]] = read->key[t->pk[i]];
    int rc = m->t->merges && t->history == NULL ? merge_row(m, e) : 0;
    return rc == 1 ? is_stored_exactly(m) : rc;
}

static struct merged_row *keep_row(const struct merge *m, const struct buffered_write *last,
                                   struct arena *a)
{
    uint64_t columns = all_columns(m->t->table) & ~m->t->key;
    struct merged_row *kept = m->r != NULL ? m->r->merged : NULL;

    if (kept != NULL && kept->last == last)
        return kept;
    kept = kept != NULL ? kept : arena_alloc(a, sizeof *kept);
    *kept = (struct merged_row){.state = m->state, .last = last, .values = last};
    if (m->state.exists && (last->given != columns || last->action->verb == VERB_ADD))
        kept->values = buffered_write_pack(a, columns, m->row);
    return kept;
}

// Tests whether each JSON value can be decoded. The plain path reports one that cannot.
static bool is_readable(const struct merge *m)
{
    struct value ignored;

    for (uint64_t left = m->state.exists ? m->t->opaque : 0; left != 0; left &= left - 1) {
        int i = first_column(left);

        if (m->t->table->columns[i].type == LOGICAL_JSON && m->row[i].type == VALUE_TEXT &&
            value_decode(FORMAT_JSON, m->row[i].s, m->scratch, &ignored, NULL) != 0)
            return false;
    }
    return true;
}

int buffered_row_read(struct jobfile *jf, const struct buffered_read *read, struct arena *a,
                      struct value *out, struct err *e)
{
    struct merge m; // not zero-initialized, which would cost 3 KiB for each read
    int rc = begin_read(&m, jf, read, e);

    if (rc != 1 || !is_readable(&m))
        return rc < 0 ? rc : 0;
    read->row->merged = keep_row(&m, read->row->last, read->buffer);
    *out = changes_row_value(m.t->table, m.state.exists ? m.row : NULL, a);
    return 1;
}

int buffered_row_change(struct jobfile *jf, const struct buffered_read *read,
                        const struct buffered_write *w, struct merged_row **out, struct err *e)
{
    struct value old[BUFFERED_COLUMNS_MAX];
    struct merge m;
    int rc = begin_read(&m, jf, read, e);

    if (rc != 1)
        return rc;
    bool existed = m.state.exists;
    memcpy(old, m.row, (size_t)m.t->table->n_columns * sizeof *old);
    if (!apply(&m, w) || !is_stored_exactly(&m))
        return 0;
    changes_add(jf, (int)(m.t->table - jf->ddl.tables), existed ? old : NULL,
                m.state.exists ? m.row : NULL);
    *out = keep_row(&m, w, read->buffer);
    return 1;
}

// --- one row ---

// Stores the row with its writes merged. Returns 1, or 0 if they must run one by one.
static int write_merged(struct merge *m, struct err *e)
{
    int rc = 0;

    if (m->r->merged == NULL) {
        m->state = (struct row_state){0};
        if (m->t->new_rows > 0 && apply_from(m, m->r->first) && !m->state.needs_each_write)
            rc = insert_row(m, false, e);
        if (rc != 0 || m->r->first->next == NULL)
            return rc;
        arena_reset(m->scratch);
    }
    rc = merge_row(m, e);
    if (rc != 1 || m->state.needs_each_write)
        return rc < 0 ? rc : 0;
    return m->state.was_stored ? update_row(m, e) : insert_row(m, true, e);
}

// Does the same for a table with a history, and then merges again to get each version.
static int write_versions(struct merge *m, struct err *e)
{
    struct value stored[BUFFERED_COLUMNS_MAX];
    size_t size = (size_t)m->t->table->n_columns * sizeof *stored;
    bool exists = false;
    int rc = history_batch_begin(m->r, m->row, &exists, e);

    arena_reset(m->scratch);
    m->state = (struct row_state){.exists = exists};
    if (rc == 1 && exists)
        rc = select_row(m, e);
    if (rc == 1 && exists)
        rc = history_batch_base(m->r, m->row, e);
    memcpy(stored, m->row, size);
    if (rc != 1 || !apply_from(m, m->r->first) || m->state.needs_each_write)
        return rc < 0 ? rc : 0;
    rc = exists ? update_row(m, e) : insert_row(m, false, e);
    if (rc != 1)
        return rc;
    memcpy(m->row, stored, size);
    m->state = (struct row_state){.exists = exists};
    for (const struct buffered_write *w = m->r->first; w != NULL && rc >= 0; w = w->next) {
        bool applies = apply(m, w);

        ASSERT(applies);
        rc = history_batch_add(w, m->row, e);
    }
    return rc < 0 ? rc : 1;
}

static int write_one(struct merge *m, const struct buffered_write *w, struct err *e)
{
    struct table_action *a = w->action;
    struct value key[BUFFERED_COLUMNS_MAX], cells[BUFFERED_COLUMNS_MAX];
    bool key_in_cells = a->verb == VERB_PUT || a->verb == VERB_INSERT, first = w == m->r->first;
    uint64_t present = w->given | (key_in_cells ? m->t->key : 0);

    buffered_write_unpack(w, m->given);
    for (int i = 0; i < a->n_cells; i++) {
        int column = (int)(a->cells[i] - a->t->columns);
        cells[i] = present & column_bit(column) ? m->given[column] : VALUE_OF_MISSING;
    }
    for (int i = 0; i < a->n_key; i++)
        key[i] = m->given[a->key[i] - a->t->columns];
    int rc = a->t->history != NULL
                 ? history_batch_replay(w, key, cells, m->t->is_parent || a->t->n_fks > 0, e)
                 : rows_run_stored(a, key, cells, first && !m->t->merges && m->t->new_rows > 0, e);
    if (first)
        m->r->created = a->outcome == ROW_NEW && a->verb != VERB_DELETE;
    return rc;
}

// Tests whether a write references a parent row that only a later write has created.
static bool precedes_parent(struct merge *m, const struct buffered_write *w)
{
    if (w->parents_known || w->action->verb == VERB_DELETE || fail_switch("tables_any_order"))
        return false;
    buffered_write_unpack(w, m->given);
    for (int i = 0; i < m->t->n_references; i++) {
        const struct buffered_row *parent =
            buffered_row_parent(&m->t->references[i], m->given, w->given | m->t->key);

        if (parent != NULL && parent->created && parent->first->sequence > w->sequence)
            return true;
    }
    return false;
}

static int write_row(struct merge *m, struct err *e)
{
    struct buffered_table *t = m->t;
    const struct buffered_write *w;

    row_key_decode(t->table, m->r, m->row);
    for (int i = 0; i < t->table->n_pk; i++)
        m->given[t->table->pk[i]] = m->row[t->table->pk[i]];
    for (w = m->r->first; w != NULL; w = w->next)
        if (precedes_parent(m, w))
            return err_set(e, LEAT_EMISSING, "a row was written before its parent");
    int rc = !t->merges ? 0 : t->table->history != NULL ? write_versions(m, e) : write_merged(m, e);
    if (rc == 0 && t->table->history != NULL) // a replay makes versions of all rows that it sees
        rc = bulk_insert_drain(t->bulk, 0, e);
    for (w = m->r->first; w != NULL && rc == 0; w = w->next)
        rc = write_one(m, w, e);
    if (m->r->created)
        t->new_rows += t->new_rows < NEW_ROWS_MAX;
    else if (m->r->first->action->verb != VERB_PATCH)
        t->new_rows -= t->new_rows > -NEW_ROWS_MAX;
    return rc < 0 ? rc : 0;
}

// Loads the next rows and their writes into the CPU's cache, one link further for each nearer row.
static void prefetch(const struct sorted_row *rows)
{
    __builtin_prefetch(rows[PREFETCH_ROWS].row);
    for (int links = 0; links < PREFETCH_ROWS - 1; links++) {
        const struct buffered_write *w = rows[PREFETCH_ROWS - 1 - links].row->first;

        for (int i = 0; i < links && w != NULL; i++)
            w = w->next;
        if (w != NULL)
            __builtin_prefetch(w);
    }
    __asm__ volatile(""); // without an effect, the compiler would delete the call
}

// Tests whether this flush has written each row that the table's writes reference. Those rows then
// exist, unless a history has taken the write.
static bool parents_are_written(struct merge *m)
{
    const struct buffered_table *t = m->t;

    for (int k = 0; k < t->n_references; k++)
        if (t->references[k].parent->table->history != NULL)
            return false;
    for (uint32_t i = 0; i < t->n_rows && !fail_switch("tables_assume_parents"); i++)
        for (const struct buffered_write *w = t->rows[i]->first; w != NULL; w = w->next) {
            if (w->parents_known || w->action->verb == VERB_DELETE)
                continue;
            row_key_decode(t->table, t->rows[i], m->given);
            buffered_write_unpack(w, m->given);
            if (!buffered_row_has_parents(t, m->given, w->given | t->key))
                return false;
        }
    return true;
}

// Turns SQLite's checks off if they can have no effect. That would abort a running statement, and
// would leave a deferred violation counted that a write resolves.
static bool suspend_foreign_keys(struct merge *m)
{
    sqlite3 *h = db_handle(m->jf->db);
    int violations = 1, highest;

    if (m->t->n_rows < UNCHECKED_ROWS_MIN || m->t->table->history != NULL)
        return false;
    for (sqlite3_stmt *s = NULL; (s = sqlite3_next_stmt(h, s)) != NULL;)
        if (sqlite3_stmt_busy(s))
            return false;
    (void)sqlite3_db_status(h, SQLITE_DBSTATUS_DEFERRED_FKS, &violations, &highest, 0);
    return violations == 0 && parents_are_written(m) &&
           sqlite3_db_config(h, SQLITE_DBCONFIG_ENABLE_FKEY, 0, NULL) == SQLITE_OK;
}

int buffered_table_write(struct jobfile *jf, struct buffered_table *t, struct arena *scratch,
                         struct err *e)
{
    struct sorted_row *rows = buffered_rows_sort(t);
    struct merge m; // not zero-initialized, because a flush may have only one row
    int rc = 0;

    m.jf = jf;
    m.t = t;
    m.scratch = scratch;
    m.is_bulk = t->max_key.type != VALUE_MISSING && t->merges &&
                (t->n_references == 0 || suspend_foreign_keys(&m));
    for (size_t i = 0; i < t->n_rows && rc == 0; i++) {
        if (i + PREFETCH_ROWS < t->n_rows)
            prefetch(&rows[i]);
        m.r = rows[i].row;
        rc = write_row(&m, e);
    }
    rc = bulk_insert_drain(t->bulk, rc, e);
    if (m.is_bulk && t->n_references > 0)
        (void)sqlite3_db_config(db_handle(jf->db), SQLITE_DBCONFIG_ENABLE_FKEY, 1, NULL);
    heap_free(rows);
    return t->table->history != NULL ? history_batch_end(jf, t->table, rc, e) : rc;
}
