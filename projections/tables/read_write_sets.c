// SPDX-License-Identifier: Apache-2.0
//
// Reports the read and write sets of table actions, by which the engine orders failed records:
//
//   get          reads the row
//   add          commutes with other additions
//   insert       depends on the order, but overwrites nothing: it fails if the row exists
//   put, patch   overwrite the columns that they are given; delete overwrites all columns
//
// A write from a changelog also counts as an access to the row's version at that event time. If the
// write fails, a temporal join that needs this version stays blocked, even after newer writes.
//
// A failed write also depends on the missing rows that its foreign keys refer to.
#include "projections/tables/rows.h"

#include <strings.h>

#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"

#define ROW_ITSELF (UINT64_C(1) << 63) // marks a write that sets only key columns

struct value *rows_target(const struct table_action *a, const struct value *key,
                          const struct value *cells)
{
    const struct jobtable *t = a->t;
    bool in_cells = a->verb == VERB_PUT || a->verb == VERB_INSERT;
    struct value *pk = arena_zalloc(&a->jf->scratch, (size_t)t->n_pk * sizeof *pk);

    for (int i = 0; i < t->n_pk; i++)
        for (int k = 0; k < (in_cells ? a->n_cells : a->n_key); k++)
            if ((in_cells ? a->cells : a->key)[k] == &t->columns[t->pk[i]])
                pk[i] = (in_cells ? cells : key)[k];
    return pk;
}

// Reports a row access to the engine. Time keys become numbers, so that each row has one key.
static void report(struct jobfile *jf, struct table_touch *row)
{
    const struct jobtable *t = &jf->ddl.tables[row->table];
    struct value *key = arena_alloc(&jf->scratch, (size_t)t->n_pk * sizeof *key);
    int64_t ms;

    for (int i = 0; i < t->n_pk; i++) {
        key[i] = row->key[i];
        if (t->columns[t->pk[i]].type == LOGICAL_TIME && key[i].type == VALUE_TEXT &&
            datetime_parse(key[i].s, &ms) == 0)
            key[i] = value_int(ms);
    }
    if (t->ttl_column != NULL)
        row->modes |= TOUCH_MORTAL;
    row->key = key;
    row->n_key = t->n_pk;
    jf->tables.trace->touch(jf->tables.trace, row);
}

static uint64_t columns_of(const struct table_action *a, const struct value *cells)
{
    uint64_t columns = 0;

    if (a->verb == VERB_DELETE)
        return UINT64_MAX;
    for (int i = 0; i < a->n_cells; i++)
        if (a->cells[i]->pk == 0 && (a->replaces || cells[i].type != VALUE_MISSING))
            columns |= UINT64_C(1) << (a->cells[i] - a->t->columns) % 63;
    return columns != 0 ? columns : ROW_ITSELF;
}

static unsigned modes_of(const struct table_action *a, int rc)
{
    unsigned modes = a->verb == VERB_ADD ? TOUCH_ADD : TOUCH_ORDER;

    if (a->verb != VERB_ADD && a->verb != VERB_INSERT && a->outcome != ROW_OLDER)
        modes |= TOUCH_OVERWRITE;
    if (a->outcome == ROW_ABSENT)
        modes |= TOUCH_ABSENT | TOUCH_NEEDED;
    if (a->outcome == ROW_NEW && a->verb != VERB_PATCH && a->verb != VERB_DELETE &&
        rc != LEAT_EMISSING)
        modes |= TOUCH_CREATES;
    return modes;
}

// Returns the value that the action assigns to the named column, or MISSING.
static struct value assigned(const struct table_action *a, const struct value *key,
                             const struct value *cells, const char *name)
{
    for (int i = 0; i < a->n_cells; i++)
        if (strcasecmp(a->cells[i]->name, name) == 0)
            return cells[i];
    for (int i = 0; a->verb == VERB_ADD && i < a->n_key; i++)
        if (strcasecmp(a->key[i]->name, name) == 0)
            return key[i];
    return VALUE_OF_MISSING;
}

// Checks whether a row exists, without tracing the read. Returns 1, 0 or an error. The key may be
// in jobfile.scratch, which is reset.
static int row_exists(struct jobfile *jf, const struct jobtable *t, const struct value *key)
{
    struct table_trace *trace = jf->tables.trace;
    struct table_tap *tap = jf->tables.tap;
    size_t size = (size_t)t->n_pk * sizeof *key;
    struct arena arena;
    struct value row;

    arena_init(&arena);
    key = memcpy(arena_alloc(&arena, size), key, size);
    jf->tables.trace = NULL;
    jf->tables.tap = NULL;
    int rc = jf->tables.ops->get(&jf->tables, (int)(t - jf->ddl.tables), key, t->n_pk, &arena, &row,
                                 NULL);
    jf->tables.trace = trace;
    jf->tables.tap = tap;
    arena_deinit(&arena);
    return rc < 0 ? rc : !value_is_nil(&row);
}

// Reports the parent row that a foreign key refers to by primary key, if that row is missing.
static void report_parent(struct table_action *a, const struct foreign_key *fk,
                          const struct value *key, const struct value *cells)
{
    const struct jobtable *parent = rows_table_named(&a->jf->ddl, fk->parent);
    struct value *pk;

    if (parent == NULL || parent->n_pk != fk->n)
        return;
    pk = heap_zalloc((size_t)fk->n * sizeof *pk);
    for (int i = 0; i < fk->n; i++)
        for (int k = 0; k < fk->n; k++)
            if (fk->to[k] == NULL ? k == i : strcasecmp(fk->to[k], parent->pk_names[i]) == 0)
                pk[i] = assigned(a, key, cells, fk->from[k]);
    if (row_exists(a->jf, parent, pk) == 0)
        report(a->jf, &(struct table_touch){.table = (int)(parent - a->jf->ddl.tables),
                                            .key = pk,
                                            .modes = TOUCH_ABSENT | TOUCH_NEEDED});
    heap_free(pk);
}

// Returns whether the write depends on the row's previous values.
static bool is_partial(const struct table_action *a, const struct value *cells)
{
    int assigned = 0;

    for (int i = 0; i < a->n_cells; i++)
        assigned += cells[i].type != VALUE_MISSING;
    return a->verb == VERB_ADD || a->verb == VERB_PATCH ||
           (a->verb == VERB_PUT && !a->replaces && assigned < a->t->n_names);
}

int rows_trace_write(struct table_action *a, const struct value *key, const struct value *cells,
                     int rc)
{
    struct jobfile *jf = a->jf;
    bool is_record_error = rc <= LEAT_EDECODE && rc >= LEAT_ECRASH;
    struct table_touch row = {.table = (int)(a->t - jf->ddl.tables),
                              .columns = columns_of(a, cells),
                              .is_buffered = a->outcome == ROW_BUFFERED};

    if (rc != 0 && !is_record_error)
        return rc;
    if (rc == LEAT_ETYPE && !jf->tables.trace->lenient) // a type error does not depend on any row
        return rc;
    for (int i = 0; rc != 0 && i < a->t->n_fks; i++)
        report_parent(a, &a->t->fks[i], key, cells);
    if (a->t->n_pk > 0) {
        if (rc != 0 && a->outcome == ROW_NEW) {
            int found = row_exists(jf, a->t, rows_target(a, key, cells));

            a->outcome = found == 1 ? ROW_FOUND : ROW_NEW;
            row.has_bad_key = found < 0;
        }
        row.key = rows_target(a, key, cells);
        row.modes = modes_of(a, rc);
        // A write of only some columns also counts as a read, so a retry can detect an expired row.
        // A new row that could not be created has no mode which says that it was absent.
        if (a->t->ttl_column != NULL && is_partial(a, cells) &&
            !(a->outcome == ROW_NEW && rc == LEAT_EMISSING))
            row.modes |= TOUCH_READ;
        report(jf, &row);
        if (a->has_version)
            rows_trace_version(jf, &(struct table_moment){.table = row.table, .key = row.key},
                               a->version, TOUCH_ADD);
    }
    return jf->tables.trace->lenient ? 0 : rc;
}

void rows_trace_read(struct jobfile *jf, const struct table_moment *m, bool absent)
{
    report(jf, &(struct table_touch){.table = m->table,
                                     .key = m->key,
                                     .modes = TOUCH_READ | (absent ? TOUCH_ABSENT : 0)});
}

void rows_trace_version(struct jobfile *jf, const struct table_moment *m, int64_t from,
                        unsigned modes)
{
    report(jf, &(struct table_touch){
                   .table = m->table, .key = m->key, .modes = modes, .version = &from});
}
