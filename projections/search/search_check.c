// SPDX-License-Identifier: Apache-2.0
//
// FTS5's own `integrity-check` needs a connection that may write. So the table is indexed again in
// a temporary database, and the hashes of all that a search reads are compared.
#include "projections/search/search_check.h"

#include "projections/jobfile_internal.h"
#include "projections/search/search_layout.h"
#include "projections/sql/sql_types.h"
#include "runtime/db/db_query.h"

static int hash_row(void *arg, struct db_stmt *row)
{
    uint64_t *hash = arg;

    for (int i = 0; i < db_column_count(row); i++)
        *hash = bytes_hash(db_column_blob(row, i), *hash + 1);
    return 0;
}

// Hashes the positions of each term, which it looks up as a search does.
static int hash_index(struct db *db, const char *fts, struct arena *a, uint64_t *hash,
                      struct err *e)
{
    int rc = db_exec(db,
                     arena_printf(a,
                                  "CREATE VIRTUAL TABLE temp._leat_terms"
                                  " USING fts5vocab(main, %s, row);"
                                  "CREATE VIRTUAL TABLE temp._leat_positions"
                                  " USING fts5vocab(main, %s, instance)",
                                  fts, fts),
                     e);

    if (rc == 0)
        rc = db_each(db,
                     "SELECT p.term, p.doc, p.col, p.offset FROM _leat_terms t"
                     " CROSS JOIN _leat_positions p ON p.term = t.term",
                     NULL, hash_row, hash, e);
    int dropped = db_exec(
        db, "DROP TABLE IF EXISTS temp._leat_terms; DROP TABLE IF EXISTS temp._leat_positions",
        rc == 0 ? e : NULL);
    return rc != 0 ? rc : dropped;
}

static int copy_texts(struct db *from, struct db *to, const struct search_layout *s,
                      struct arena *a, struct err *e)
{
    const char *rows =
        arena_printf(a, "SELECT k.id%s FROM %s AS k CROSS JOIN %s AS t ON %s ORDER BY k.id",
                     s->texts, s->keys, db_quoted(s->stored->name, a), s->join);
    struct db_stmt *row = NULL, *insert = NULL;
    int rc = db_prepare(to, s->sql[SEARCH_TEXT_ADD], &insert, e);

    if (rc == 0)
        rc = db_prepare(from, rows, &row, e);
    while (rc == 0 && (rc = db_next(row, e)) == 1) {
        for (int i = 0; i <= s->n_columns; i++)
            cell_bind_stored(insert, i + 1, (struct value[]){cell_stored(row, i)});
        rc = db_run(insert, e);
    }
    db_stmt_free(row);
    db_stmt_free(insert);
    return rc;
}

static int hash_fresh_index(struct db *db, const struct search_layout *s, struct arena *a,
                            uint64_t *hash, struct err *e)
{
    struct db *fresh = NULL;
    int rc = db_open(&fresh, NULL, &(struct db_options){.mode = DB_MEMORY, .throwaway = true}, e);

    if (rc == 0)
        rc = db_exec(fresh, s->create, e);
    if (rc == 0)
        rc = db_begin(fresh, e);
    if (rc == 0)
        rc = copy_texts(db, fresh, s, a, e);
    if (rc == 0)
        rc = db_commit(fresh, e);
    if (rc == 0)
        rc = hash_index(fresh, s->fts, a, hash, e);
    db_close(fresh);
    return rc;
}

static int check_index(struct db *db, const struct jobtable *t, struct arena *a, struct err *e)
{
    const struct search_layout *s = t->search;
    uint64_t stored = 0, fresh = 0;
    int rc =
        db_query_exists(db, s->sql[SEARCH_STALE], DB_ARGS(db_int(INT64_MIN), db_int(INT64_MAX)), e);

    if (rc == 0) // each key has a row of its own and an entry, but there may be more of those
        rc = db_query_exists(db,
                             arena_printf(a,
                                          "SELECT 1 FROM (SELECT count(*) AS n FROM %s)"
                                          " WHERE n <> (SELECT count(*) FROM %s)"
                                          " OR n <> (SELECT count(*) FROM %s_content)",
                                          s->keys, db_quoted(t->name, a), s->fts),
                             NULL, e);
    if (rc == 1)
        rc = err_set(e, LEAT_ECORRUPT, "its rows differ from those of the table");
    if (rc == 0)
        rc = hash_index(db, s->fts, a, &stored, e);
    if (rc == 0)
        rc = hash_fresh_index(db, s, a, &fresh, e);
    if (rc == 0 && stored != fresh)
        rc = err_set(e, LEAT_ECORRUPT, "its words differ from the text of the table");
    return err_wrap(e, rc, "the search index of %s", t->name);
}

int search_check(struct store *store, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct arena a = {0};
    int rc = 0;

    for (int i = 0; i < jf->ddl.n_tables && rc == 0; i++)
        if (jf->ddl.tables[i].search != NULL)
            rc = check_index(jf->db, &jf->ddl.tables[i], &a, e);
    arena_deinit(&a);
    return rc;
}

static int check_if_current(struct db *db, const struct jobtable *t, struct arena *a, struct err *e)
{
    int rc = db_query_exists(
        db, "SELECT 1 FROM _leat_parts WHERE kind = 'search' AND name = ?1 AND content = ?2",
        DB_ARGS(db_str(t->name), db_str(t->search->definition)), e);

    return rc == 1 ? check_index(db, t, a, e) : rc;
}

int search_check_file(struct db *db, struct err *e)
{
    struct buf json = BUF_EMPTY;
    struct arena a = {0};
    struct plan *p = NULL;
    struct ddl d = {0};
    int rc = db_query_append(db,
                             "SELECT value FROM _leat_meta WHERE name = 'plan'"
                             " AND EXISTS (SELECT 1 FROM _leat_parts WHERE kind = 'search')",
                             NULL, &json, e);

    if (rc == 1 && (rc = plan_read_json(&p, buf_bytes(&json), e)) == 0)
        rc = ddl_build_stored(db, p, &a, &d, e);
    if (rc == 0 && p != NULL)
        rc = sql_functions_install(db, e);
    for (int i = 0; i < d.n_tables && rc == 0; i++)
        if (d.tables[i].search != NULL)
            rc = check_if_current(db, &d.tables[i], &a, e);
    arena_deinit(&a);
    plan_free(p);
    buf_deinit(&json);
    return rc;
}
