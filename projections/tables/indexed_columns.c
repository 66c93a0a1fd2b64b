// SPDX-License-Identifier: Apache-2.0
//
// Dependency analysis of indexes. SQLite lists the plain columns of an index. Those of expressions,
// conditions and computed columns come from their definitions.
#include "projections/tables/indexed_columns.h"

#include <sqlite3.h>
#include <strings.h>

#include "projections/tables/rows.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"

enum { COLUMNS_MAX = 64 };

struct analysis {
    struct jobfile *jf;
    const struct jobtable *t;
    struct indexed_columns *out;
    struct arena arena;
    uint64_t inputs[COLUMNS_MAX]; // the columns that each computed column uses
    bool needs_full_update;
};

uint64_t indexed_columns_bit(const struct jobtable *t, const char *name)
{
    for (int i = 0; name != NULL && i < t->n_columns && i < COLUMNS_MAX; i++)
        if (strcasecmp(t->columns[i].name, name) == 0)
            return UINT64_C(1) << i;
    return 0;
}

static uint64_t columns_used(const struct jobtable *t, const struct definition_expr *x)
{
    uint64_t set = 0;

    for (const struct definition_use *use = x->uses; use != NULL; use = use->next)
        set |= use->kind == DEF_USES_COLUMN ? indexed_columns_bit(t, use->name) : 0;
    return set;
}

// SQLite skips a CHECK without assigned columns, which shows if it is volatile.
static void read_definitions(struct analysis *a)
{
    for (const struct definition_expr *x = a->t->definition.exprs; x != NULL; x = x->next) {
        uint64_t computed = x->clause == DEF_GENERATED ? indexed_columns_bit(a->t, x->column) : 0;

        a->needs_full_update |= x->clause == DEF_CHECK && x->is_volatile;
        if (computed != 0)
            a->inputs[__builtin_ctzll(computed)] = columns_used(a->t, x);
    }
}

// Adds a column of an index.
static int add_column(void *arg, struct db_stmt *s)
{
    enum { POSITION, NAME, KEY_COLLATION, CREATE };
    struct analysis *a = arg;
    const char *name = (const char *)db_column_text(s, NAME).p, *declared = NULL;
    const char *collation = (const char *)db_column_text(s, KEY_COLLATION).p;
    uint64_t set = indexed_columns_bit(a->t, name), before = 0;
    struct sql_definition index =
        definition_of_statement((const char *)db_column_text(s, CREATE).p, &a->arena);

    // A key that compares unlike its column may match several rows.
    if (collation != NULL &&
        (sqlite3_table_column_metadata(db_handle(a->jf->db), "main", a->t->name, name, NULL,
                                       &declared, NULL, NULL, NULL) != SQLITE_OK ||
         strcasecmp(declared, collation) != 0))
        a->needs_full_update = true;
    for (const struct definition_expr *x = index.exprs; x != NULL; x = x->next)
        set |= columns_used(a->t, x);
    while (set != before) {
        before = set;
        for (int i = 0; i < COLUMNS_MAX; i++)
            set |= set >> i & 1 ? a->inputs[i] : 0;
    }
    a->out->n += db_column_int(s, POSITION) == 0 && a->out->n < INDEXED_SETS_MAX;
    a->out->sets[a->out->n - 1] |= set;
    return 0;
}

int indexed_columns_get(struct jobfile *jf, const struct jobtable *t,
                        const struct indexed_columns **out, struct err *e)
{
    struct rows *rows = rows_of(jf);

    if (rows->indexed == NULL)
        rows->indexed = heap_zalloc((size_t)jf->ddl.n_tables * sizeof *rows->indexed);
    struct analysis a = {.jf = jf, .t = t, .out = &rows->indexed[t - jf->ddl.tables]};
    *out = a.out;
    if (a.out->is_known)
        return 0;
    *a.out = (struct indexed_columns){0};
    arena_init(&a.arena);
    read_definitions(&a);
    int rc = db_each(jf->db,
                     "SELECT i.seqno, i.name, CASE l.origin WHEN 'pk' THEN i.coll END,"
                     " coalesce((SELECT sql FROM sqlite_schema WHERE name = l.name"
                     " AND (l.partial OR i.name IS NULL)), '')"
                     " FROM pragma_index_list(?1) l, pragma_index_xinfo(l.name) i WHERE i.key"
                     " ORDER BY l.seq, i.seqno",
                     DB_ARGS(db_str(t->name)), add_column, &a, e);
    arena_deinit(&a.arena);
    a.out->is_known = rc == 0;
    if (a.needs_full_update)
        a.out->n = 0;
    return rc;
}

void indexed_columns_forget(struct jobfile *jf)
{
    struct rows *rows = rows_of(jf);

    heap_free(rows->indexed);
    rows->indexed = NULL;
    rows->index_generation++;
}
