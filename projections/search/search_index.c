// SPDX-License-Identifier: Apache-2.0
//
// FTS5 collects new terms in memory, and writes them as a segment at each savepoint and whenever a
// rowid is lower than the previous one. So a flush first finds the ids of all keys, and then writes
// in the order of the ids, with statements of one row, which need no statement journal.
#include "projections/search/search_index.h"

#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "projections/dlq/pooled_format.h"
#include "projections/search/search_layout.h"
#include "projections/tables/hook.h"
#include "runtime/base/array.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/db/db_query.h"
#include "runtime/db/db_stmt_handle.h"
#include "runtime/engine/class.h"

enum {
    // The memory for the keys of all indexes. Only one statement or record can reach the maximum,
    // since it also holds the keys of a full write-back buffer.
    KEYS_DUE_BYTES = LEAT_TESTING ? 256 : 8 << 20,
    KEYS_MAX_BYTES = JOB_STEP_BYTES,
    TERMS_BYTES = 8 << 20, // FTS5's memory for new terms; its default of 1 MiB costs more merges
};

enum index_statement { NEXT_ID, KEY_ADD, KEY_FIND, KEY_DROP, STALE, TEXT_ADD, TEXT_DROP, N_SQL };

struct search_index {
    const char *table;
    const struct search_layout *layout; // NULL for a table without an index
    bool is_unknown;                    // any row may differ from its entry
    struct buf keys;                    // each is its length and a view_key_pack; they may repeat
    struct view_key key;
    struct view_cell *cells; // room for one key
    struct db_stmt *sql[N_SQL];
};

struct search_indexes {
    size_t key_bytes;
    struct search_index tables[]; // one for each of ddl.tables
};

// --- noting keys ---

static void forget_keys(struct search_indexes *all, struct search_index *x)
{
    ASSERT(all->key_bytes >= x->keys.n);
    all->key_bytes -= x->keys.n;
    buf_deinit(&x->keys);
}

static bool note_key(struct search_indexes *all, struct search_index *x, struct preupdate_row *w,
                     enum row_side side)
{
    size_t start = x->keys.n;

    for (int i = 0; i < x->key.n; i++)
        if (preupdate_row_read(w, side, w->table->pk[i], &x->cells[i]) != 0)
            return false;
    buf_append_be32(&x->keys, 0);
    view_key_pack(&x->key, x->cells, &x->keys);
    store_be32(x->keys.p + start, (uint32_t)(x->keys.n - start - 4));
    all->key_bytes += x->keys.n - start;
    return all->key_bytes <= KEYS_MAX_BYTES;
}

// Tests whether an update may change one of the columns.
static bool may_change(struct preupdate_row *w, const int *columns, int n)
{
    for (int i = 0; i < n; i++) {
        struct view_cell was, is;

        if (w->table->columns[columns[i]].generated ||
            preupdate_row_read(w, OLD_ROW, columns[i], &was) != 0 ||
            preupdate_row_read(w, NEW_ROW, columns[i], &is) != 0 || !view_cell_same(&was, &is))
            return true;
    }
    return false;
}

static void note_write(struct jobfile *jf, struct preupdate_row *w, int table)
{
    struct search_index *x = &jf->search->tables[table];
    bool has_old = w->op != SQLITE_INSERT, has_new = w->op != SQLITE_DELETE;

    if (x->is_unknown || (!has_new && fail_switch("search_misses_deletes"))) // negative control
        return;
    if (has_old && has_new && !may_change(w, w->table->pk, w->table->n_pk)) {
        has_old = false;
        has_new = may_change(w, x->layout->columns, x->layout->n_columns);
    }
    if ((has_old && !note_key(jf->search, x, w, OLD_ROW)) ||
        (has_new && !note_key(jf->search, x, w, NEW_ROW))) {
        forget_keys(jf->search, x);
        x->is_unknown = true;
    }
}

bool search_index_is_due(const struct jobfile *jf)
{
    return jf->search->key_bytes >= KEYS_DUE_BYTES;
}

void search_index_forget(struct jobfile *jf)
{
    for (int i = 0; jf->search != NULL && i < jf->ddl.n_tables; i++) {
        forget_keys(jf->search, &jf->search->tables[i]);
        jf->search->tables[i].is_unknown = false;
    }
}

// --- updating entries ---

// Replaces or deletes the entry in the current row of search_layout.stale.
static int update_entry(struct search_index *x, struct db_stmt *row, struct err *e)
{
    int64_t id = db_column_int(row, STALE_ID);
    bool has_row = db_column_int(row, STALE_HAS_ROW) != 0;
    struct db_stmt *next = x->sql[has_row ? TEXT_ADD : KEY_DROP];

    db_bind_int(next, 1, id);
    for (int i = 0; has_row && i < x->layout->n_columns; i++) {
        struct view_cell text =
            view_cell_of(sqlite3_column_value(db_stmt_handle(row), STALE_TEXTS + i));

        view_cell_bind(db_stmt_handle(next), i + 2, &text);
    }
    db_bind_int(x->sql[TEXT_DROP], 1, id);
    int rc = db_column_int(row, STALE_HAS_ENTRY) != 0 ? db_run(x->sql[TEXT_DROP], e) : 0;
    return rc == 0 ? db_run(next, e) : rc;
}

static int update_entries(struct search_index *x, int64_t first, int64_t last, struct err *e)
{
    struct db_stmt *stale = x->sql[STALE];
    int rc = 0;

    db_bind_args(stale, DB_ARGS(db_int(first), db_int(last)));
    while (rc == 0 && (rc = db_next(stale, e)) == 1)
        rc = update_entry(x, stale, e);
    db_reset(stale);
    return rc;
}

static struct db_stmt *with_key(struct search_index *x, enum index_statement which)
{
    for (int i = 0; i < x->key.n; i++)
        view_cell_bind(db_stmt_handle(x->sql[which]), i + 1, &x->cells[i]);
    return x->sql[which];
}

static int read_id(struct db_stmt *s, int64_t *id, struct err *e)
{
    int rc = db_next(s, e);

    *id = rc == 1 ? db_column_int(s, 0) : 0;
    db_reset(s);
    return rc == 0  ? err_set(e, LEAT_ECORRUPT, "the table of its keys is damaged")
           : rc < 0 ? rc
                    : 0;
}

static int compare_ids(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

// New keys get the ids after all others, so they are one range.
static int update_noted(struct db *db, struct search_index *x, struct err *e)
{
    int64_t *ids = NULL, first_new, id = 0;
    size_t n = 0, cap = 0;
    int rc = read_id(x->sql[NEXT_ID], &first_new, e);

    for (size_t at = 0; at < x->keys.n && rc == 0; at += 4 + load_be32(x->keys.p + at)) {
        struct bytes key = bytes_of(x->keys.p + at + 4, load_be32(x->keys.p + at));
        bool is_key = view_key_unpack(key, x->key.n, x->cells);

        ASSERT(is_key);
        rc = db_run(with_key(x, KEY_ADD), e);
        if (rc != 0 || db_changes(db) > 0)
            continue;
        rc = read_id(with_key(x, KEY_FIND), &id, e);
        if (rc == 0 && id < first_new)
            ARRAY_PUSH(ids, n, cap, id);
    }
    if (n > 1)
        qsort(ids, n, sizeof *ids, compare_ids);
    for (size_t i = 0; i < n && rc == 0; i++)
        if (i == 0 || ids[i] != ids[i - 1])
            rc = update_entries(x, ids[i], ids[i], e);
    heap_free(ids);
    return rc == 0 ? update_entries(x, first_new, INT64_MAX, e) : rc;
}

// Has FTS5 write its new terms now, and not within the time limit of a job's next statement. It
// also closes its blob handle, which as a running statement would prevent changes of the schema.
static int sync_fts(struct db *db, struct err *e)
{
    int rc = db_savepoint(db, e);

    return rc == 0 ? db_release(db, e) : rc;
}

static int update_index(struct db *db, struct search_index *x, struct err *e)
{
    int rc = x->is_unknown ? db_exec(db, x->layout->add_keys, e) : update_noted(db, x, e);

    if (rc == 0 && x->is_unknown)
        rc = update_entries(x, 0, INT64_MAX, e);
    return rc == 0 ? sync_fts(db, e) : rc;
}

int search_index_flush(struct jobfile *jf, struct err *e)
{
    ASSERT(jf->n_saves == 0);
    for (int i = 0; jf->search != NULL && i < jf->ddl.n_tables; i++) {
        struct search_index *x = &jf->search->tables[i];
        int rc = x->is_unknown || x->keys.n > 0 ? update_index(jf->db, x, e) : 0;

        if (rc != 0) { // no record is to blame, so none may be parked
            rc = class_of(rc) != 0 ? LEAT_ESTOPPED : rc;
            if (e != NULL)
                e->code = rc;
            return jf_error(jf, err_wrap(e, rc, "updating the search index of %s", x->table), e);
        }
        forget_keys(jf->search, x);
        x->is_unknown = false;
    }
    return 0;
}

// --- creating and dropping ---

static bool is_planned(const struct ddl *d, const char *table, const char *definition)
{
    const struct jobtable *t = d != NULL ? ddl_readable(d, table) : NULL;

    return t != NULL && t->search != NULL && strcmp(t->search->definition, definition) == 0;
}

// Drops the indexes that `keep`, which may be NULL, does not have as they are.
static int drop_others(struct jobfile *jf, const struct ddl *keep, struct err *e)
{
    struct buf drops = BUF_EMPTY;
    struct db_stmt *s;
    int rc = db_query_first(jf->db, "SELECT name, content FROM _leat_parts WHERE kind = 'search'",
                            NULL, &s, e);

    for (; rc == 1; rc = db_next(s, e)) {
        const char *table = (const char *)db_column_text(s, 0).p; // letters, digits and _

        if (!is_planned(keep, table, (const char *)db_column_text(s, 1).p))
            buf_printf(&drops,
                       "DROP TABLE IF EXISTS " SEARCH_FTS_NAME
                       "; DROP TABLE IF EXISTS " SEARCH_KEYS_NAME
                       "; DELETE FROM _leat_parts WHERE kind = 'search' AND name = '%s';",
                       table, table, table);
    }
    db_stmt_free(s);
    if (rc == 0 && drops.n > 0) {
        buf_printf(&drops,
                   "UPDATE _leat_meta SET value = iif(EXISTS (SELECT 1 FROM _leat_writes), %d, %d)"
                   " WHERE name = 'format'",
                   JF_FORMAT_POOLED, JF_FORMAT);
        rc = db_exec(jf->db, buf_cstr(&drops), e);
    }
    buf_deinit(&drops);
    return rc;
}

int search_index_drop_all(struct jobfile *jf, struct err *e)
{
    return drop_others(jf, NULL, e);
}

static int create_if_missing(struct jobfile *jf, struct search_index *x, struct err *e)
{
    const struct search_layout *s = x->layout;
    int rc = db_query_run(jf->db, "INSERT OR IGNORE INTO _leat_parts VALUES ('search', ?1, ?2)",
                          DB_ARGS(db_str(x->table), db_str(s->definition)), e);

    x->is_unknown = rc == 0 && db_changes(jf->db) > 0;
    if (!x->is_unknown)
        return rc;
    rc = db_exec(jf->db,
                   arena_printf(&jf->arena, "%s INSERT INTO %s (%s, rank) VALUES ('hashsize', %d)",
                                s->create, s->fts, s->fts, TERMS_BYTES),
                   e);
    return rc == 0 ? sync_fts(jf->db, e) : rc;
}

static int prepare_statements(struct jobfile *jf, struct search_index *x, struct err *e)
{
    const struct search_layout *s = x->layout;
    struct arena *a = &jf->arena;
    const char *key = "", *is_key = "true", *columns = "", *texts = "";
    int rc = 0;

    for (int i = 0; i < x->key.n; i++) {
        key = arena_printf(a, "%s, ?", key);
        is_key = arena_printf(a, "%s AND k%d = ?", is_key, i);
    }
    for (int i = 0; i < s->n_columns; i++) {
        columns = arena_printf(a, "%s, c%d", columns, i);
        texts = arena_printf(a, "%s, ?", texts);
    }
    const char *sql[N_SQL] = {
        [NEXT_ID] = arena_printf(a, "SELECT coalesce(max(id), 0) + 1 FROM %s", s->keys),
        [KEY_ADD] = arena_printf(a, "INSERT OR IGNORE INTO %s VALUES (NULL%s)", s->keys, key),
        [KEY_FIND] = arena_printf(a, "SELECT id FROM %s WHERE %s", s->keys, is_key),
        [KEY_DROP] = arena_printf(a, "DELETE FROM %s WHERE id = ?", s->keys),
        [STALE] = s->stale,
        [TEXT_ADD] =
            arena_printf(a, "INSERT INTO %s (rowid%s) VALUES (?%s)", s->fts, columns, texts),
        [TEXT_DROP] = arena_printf(a, "DELETE FROM %s WHERE rowid = ?", s->fts)};

    for (int i = 0; i < N_SQL && rc == 0; i++)
        rc = db_prepare(jf->db, sql[i], &x->sql[i], e);
    return rc;
}

static int open_index(struct jobfile *jf, int table, struct err *e)
{
    const struct jobtable *t = &jf->ddl.tables[table];
    size_t n = (size_t)t->search->stored->n_pk;

    if (jf->search == NULL)
        jf->search =
            heap_zalloc(sizeof *jf->search + (size_t)jf->ddl.n_tables * sizeof *jf->search->tables);
    struct search_index *x = &jf->search->tables[table];

    *x = (struct search_index){.table = t->name,
                               .layout = t->search,
                               .key = {arena_alloc(&jf->arena, n * sizeof *x->key.parts), (int)n},
                               .cells = arena_alloc(&jf->arena, n * sizeof *x->cells)};
    for (int i = 0; i < x->key.n; i++)
        x->key.parts[i] = (struct view_key_part){i, VIEW_BINARY};
    hook_watch(jf, table, HOOK_SEARCH, note_write);
    int rc = create_if_missing(jf, x, e);
    if (rc == 0)
        rc = prepare_statements(jf, x, e);
    return err_wrap(e, rc, "the search index of %s", t->name);
}

int search_index_open(struct jobfile *jf, struct err *e)
{
    int rc = drop_others(jf, &jf->ddl, e);

    for (int i = 0; i < jf->ddl.n_tables && rc == 0; i++)
        if (jf->ddl.tables[i].search != NULL)
            rc = open_index(jf, i, e);
    return rc == 0 && jf->search != NULL ? jf_meta_put_int(jf, "format", JF_FORMAT_SEARCH, e) : rc;
}

void search_index_unload(struct jobfile *jf)
{
    search_index_forget(jf);
    for (int i = 0; jf->search != NULL && i < jf->ddl.n_tables; i++)
        for (int k = 0; k < N_SQL; k++)
            db_stmt_free(jf->search->tables[i].sql[k]);
    heap_free(jf->search);
    jf->search = NULL;
}

// FTS5's `optimize` would be faster. But it leaves an index of one segment as it is, and keeps the
// markers of deletions, which have the words, unless it merges into the last level.
int search_index_rewrite(struct store *store, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);

    ASSERT(!jf->in_step);
    if (jf->search == NULL || fail_switch("purge_keeps_words")) // negative control
        return 0;
    int rc = db_begin(jf->db, e);
    for (int i = 0; i < jf->ddl.n_tables && rc == 0; i++) {
        const struct search_layout *s = jf->ddl.tables[i].search;
        char *sql =
            s ? heap_printf("INSERT INTO %s (%s) VALUES ('rebuild')", s->fts, s->fts) : NULL;

        rc = sql != NULL ? db_exec(jf->db, sql, e) : 0;
        heap_free(sql);
    }
    if (rc == 0)
        return db_commit(jf->db, e);
    db_rollback(jf->db);
    return rc;
}
