// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/replication_relations.h"

#include <stdlib.h>

#include "runtime/connect/postgres/column_set.h"
#include "runtime/connect/postgres/type_conversion.h"

static int by_oid(const void *a, const void *b)
{
    uint32_t x = ((const struct pg_relation *)a)->oid, y = ((const struct pg_relation *)b)->oid;

    return (x > y) - (x < y);
}

void relations_init(struct pg_relations *rs, struct pg_session *v, struct pg_session_table *t)
{
    const char *children = buf_cstr(&t->notes[TABLE_CHILDREN]);
    size_t room = (size_t)t->table.n_members + 1;
    const char *missed = buf_cstr(&t->notes[TABLE_MISSED]);
    struct pg_relation child = {0};

    for (const char *c = children; outbox_children_next(&c, &child.oid, &child.until);)
        room++;
    *rs = (struct pg_relations){.all = arena_alloc(&v->arena, room * sizeof *rs->all),
                                .missed_lsn = continuity_lsn(missed),
                                .missed_offset = strtoll(missed + strcspn(missed, " "), NULL, 10),
                                .read_lsn = continuity_lsn(buf_cstr(&t->notes[TABLE_READ]))};
    for (int i = 0; i < t->table.n_members; i++)
        rs->all[rs->n++] =
            (struct pg_relation){.oid = t->table.members[i].oid, .until = UINT64_MAX};
    while (outbox_children_next(&children, &child.oid, &child.until))
        if (child.until != UINT64_MAX)
            rs->all[rs->n++] = child;
    qsort(rs->all, rs->n, sizeof *rs->all, by_oid);
    for (size_t i = 0; i < rs->n; i++)
        arena_init(&rs->all[i].arena);
}

void relations_deinit(struct pg_relations *rs)
{
    for (size_t i = 0; i < rs->n; i++)
        arena_deinit(&rs->all[i].arena);
}

struct pg_relation *relations_find(const struct pg_relations *rs, uint32_t oid)
{
    return bsearch(&(struct pg_relation){.oid = oid}, rs->all, rs->n, sizeof *rs->all, by_oid);
}

// Picks the table's columns from those that are sent. If an outbox's columns have changed since,
// the row is taken as it was sent, because no snapshot will correct it.
static void pick_cells(struct pg_relation *r, const struct pg_table *t,
                       const struct pgoutput_relation *sent)
{
    int *cells = arena_alloc(&r->arena, ((size_t)t->n_columns + 1) * sizeof *cells), n = 0;
    bool in_place = true;

    for (int i = 0; i < t->n_columns; i++)
        for (int k = 0; k < r->n_sent; k++)
            if (strcmp(t->columns[i].name, sent->columns[k].name) == 0) {
                in_place = in_place && k == n;
                cells[n++] = k;
                break;
            }
    if ((in_place && n == r->n_sent) || (n < t->n_columns && !t->kind->keyed))
        return;
    r->cells = cells;
    r->n_columns = n;
}

// Leaves out the generated columns, which PostgreSQL 18 sends with publish_generated_columns. A
// snapshot does not have them.
static int skip_generated(struct pg_relation *r, const struct pg_table *t,
                          const struct pgoutput_relation *sent, struct err *e)
{
    const char *generated;
    const char *sql = arena_printf(&r->arena,
                                   "select " COLUMN_SET_SQL " from pg_attribute"
                                   " where attrelid = %u and attgenerated <> ''",
                                   t->oid);
    int rc = pg_conn_row(t->conn, sql, &r->arena, &generated, 1, e);

    if (rc < 0 || *generated == 0)
        return rc < 0 ? rc : 0;
    r->cells = arena_alloc(&r->arena, ((size_t)r->n_sent + 1) * sizeof *r->cells);
    r->n_columns = 0;
    for (int k = 0; k < r->n_sent; k++)
        if (!column_set_has(generated, bytes_str(sent->columns[k].name)))
            r->cells[r->n_columns++] = k;
    return 0;
}

static int resolve_type(const struct pg_table *t, uint32_t *type, struct arena *a, struct err *e)
{
    const char *base;
    const char *sql =
        arena_printf(a, "select %s", pg_value_type_sql(a, arena_printf(a, "%u::oid", *type)));
    int rc = pg_conn_row(t->conn, sql, a, &base, 1, e);

    *type = (uint32_t)strtoul(base, NULL, 10);
    return rc < 0 ? rc : 0;
}

int relation_describe(struct pg_relation *r, const struct pg_table *t,
                      const struct pgoutput_relation *sent, struct err *e)
{
    int rc = 0;

    arena_reset(&r->arena);
    r->n_columns = r->n_sent = (int)sent->n_columns;
    r->cells = NULL;
    if (r->oid != t->oid || t->kind->keyed)
        pick_cells(r, t, sent);
    if (r->cells == NULL && !t->kind->keyed && pg_conn_version(t->conn) >= 180000)
        rc = skip_generated(r, t, sent, e);
    r->columns = arena_zalloc(&r->arena, ((size_t)r->n_columns + 1) * sizeof *r->columns);
    for (int k = 0; k < r->n_columns && rc == 0; k++) {
        const struct pgoutput_column *from = &sent->columns[r->cells != NULL ? r->cells[k] : k];
        struct pg_column *c = &r->columns[k];
        bool resolved = false;

        c->name = arena_strdup(&r->arena, from->name);
        c->type = from->type;
        for (int known = 0; known < t->n_columns; known++) {
            if (strcmp(t->columns[known].name, c->name) == 0)
                c->key = t->columns[known].key;
            resolved = resolved || t->columns[known].type == c->type;
        }
        if (!resolved)
            rc = resolve_type(t, &c->type, &r->arena, e);
    }
    return rc;
}

bool relation_fits(const struct pg_relation *r, const struct pgoutput_tuple *tuple)
{
    return tuple->cells == NULL || (r->columns != NULL && (int)tuple->n_cells == r->n_sent);
}

struct pg_row relation_row(const struct pg_relation *r, const struct pgoutput_tuple *tuple,
                           struct arena *a)
{
    if (tuple->cells == NULL || r->cells == NULL)
        return (struct pg_row){tuple->cells, tuple->unsent};
    struct bytes *cells = arena_alloc(a, ((size_t)r->n_columns + 1) * sizeof *cells);
    bool *unsent = arena_alloc(a, (size_t)r->n_columns + 1);
    for (int i = 0; i < r->n_columns; i++) {
        cells[i] = tuple->cells[r->cells[i]];
        unsent[i] = tuple->unsent != NULL && tuple->unsent[r->cells[i]];
    }
    return (struct pg_row){cells, unsent};
}
