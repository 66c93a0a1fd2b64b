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

// Adds the members that the note TABLE_SNAPSHOT has from `oids` on, and the table has no longer.
static void add_former(struct pg_relations *rs, const char *oids)
{
    size_t n = rs->n;
    char *rest;

    for (uint32_t oid; (oid = (uint32_t)strtoul(oids, &rest, 10)) != 0; oids = rest) {
        struct pg_relation former = {.oid = oid, .until = UINT64_MAX, .has_left = true};

        rs->root = rs->root != 0 ? rs->root : oid;
        if (bsearch(&former, rs->all, n, sizeof former, by_oid) == NULL)
            rs->all[rs->n++] = former;
    }
}

void relations_init(struct pg_relations *rs, struct pg_session *v, struct pg_session_table *t)
{
    const char *children = buf_cstr(&t->notes[TABLE_CHILDREN]);
    const char *last = buf_cstr(&t->notes[TABLE_SNAPSHOT]);
    size_t room = (size_t)t->table.n_members + 1 + strlen(last) / 2;
    struct pg_relation child = {0};
    char *oids;

    for (const char *c = children; outbox_children_next(&c, &child.oid, &child.until);)
        room++;
    *rs = (struct pg_relations){.all = arena_alloc(&v->arena, room * sizeof *rs->all),
                                .publication = v->plan->slot,
                                .read_lsn = continuity_lsn(buf_cstr(&t->notes[TABLE_READ]))};
    // After a gap the server may have reused the LSNs of the last snapshot.
    if (rs->read_lsn == 0)
        rs->read_lsn = !t->table.catch_up.is_on     ? v->snapshot_lsn
                       : t->notes[TABLE_GAP].n == 0 ? continuity_lsn(last)
                                                    : 0;
    for (int i = 0; i < t->table.n_members; i++)
        rs->all[rs->n++] =
            (struct pg_relation){.oid = t->table.members[i].oid, .until = UINT64_MAX};
    while (outbox_children_next(&children, &child.oid, &child.until))
        if (child.until != UINT64_MAX)
            rs->all[rs->n++] = child;
    qsort(rs->all, rs->n, sizeof *rs->all, by_oid);
    (void)strtoll(last + strcspn(last, " "), &oids, 10);
    add_former(rs, t->table.catch_up.is_on ? oids : "");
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

// Gets the set of the generated columns, which PostgreSQL 18 sends with publish_generated_columns.
// A snapshot does not have them.
static int find_generated(const struct pg_table *t, struct arena *a, const char **out,
                          struct err *e)
{
    const char *sql = arena_printf(a,
                                   "select " COLUMN_SET_SQL " from pg_attribute"
                                   " where attrelid = %u and attgenerated <> ''",
                                   t->oid);

    *out = "";
    int rc = pg_conn_version(t->conn) >= 180000 ? pg_conn_row(t->conn, sql, a, out, 1, e) : 0;
    return rc < 0 ? rc : 0;
}

static bool has_column(const struct pg_column *columns, int n, const char *name)
{
    for (int i = 0; i < n; i++)
        if (strcmp(columns[i].name, name) == 0)
            return true;
    return false;
}

// Picks the cells whose columns are in the set `read` and are not generated. Those that pick_cells
// has picked stay in front, and the others follow in their order.
static int pick_sent(struct pg_relation *r, const struct pg_table *t, const char *read,
                     const struct pgoutput_relation *sent, struct err *e)
{
    const char *generated;
    int rc = find_generated(t, &r->arena, &generated, e);
    const int *picked = r->cells;

    if (rc != 0 || (picked == NULL && read == NULL && *generated == 0))
        return rc;
    r->cells = arena_alloc(&r->arena, ((size_t)r->n_sent + 1) * sizeof *r->cells);
    if (picked != NULL)
        memcpy(r->cells, picked, (size_t)r->n_columns * sizeof *picked);
    else
        r->n_columns = 0;
    for (int k = 0; k < r->n_sent; k++) {
        const char *name = sent->columns[k].name;

        if (column_set_has(read, bytes_str(name)) && !column_set_has(generated, bytes_str(name)) &&
            (picked == NULL || !has_column(t->columns, t->n_columns, name)))
            r->cells[r->n_columns++] = k;
    }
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

// Decides whether the changes of a relation belong to a table that catches up. A table that has
// replaced another counts under the table's name. A former member counts if only its membership can
// have made the server send them.
static int judge_membership(const struct pg_relations *rs, struct pg_relation *r,
                            const struct pg_table *t, const struct pgoutput_relation *sent,
                            struct err *e)
{
    struct arena *a = &r->arena;
    bool is_root = r->oid == t->oid || r->oid == rs->root;
    const char *sql =
        is_root ? arena_printf(a, "select where format('%%I.%%I', %s, %s) <> %s",
                               pg_conn_literal(a, sent->schema), pg_conn_literal(a, sent->name),
                               pg_conn_literal(a, t->name))
                : arena_printf(a,
                               "select from pg_publication_tables where pubname = '%s' and"
                               " to_regclass(format('%%I.%%I', schemaname, tablename)) = %u",
                               rs->publication, r->oid);
    bool asks = is_root ? rs->root != 0 && rs->root != t->oid : r->has_left;
    int rc = asks ? pg_conn_row(t->conn, sql, a, NULL, 0, e) : 0;

    r->is_foreign = is_root && rc == 1;
    r->is_doubtful = !is_root && rc == 1;
    return rc < 0 ? rc : 0;
}

// Adjusts the columns of a table that catches up to the names and the key of their time.
static void follow_history(struct pg_relation *r, const struct pg_table *t,
                           const struct pgoutput_relation *sent)
{
    const char *stored = t->catch_up.stored_columns;
    bool by_identity = t->catch_up.has_new_key && !sent->has_full_identity;
    int n_lacking = 0;

    for (int k = 0; k < r->n_sent; k++)
        n_lacking += sent->columns[k].is_key;
    by_identity = by_identity && n_lacking > 0;
    n_lacking = by_identity ? n_lacking : 0;
    for (int i = 0; i < t->n_columns && !by_identity; i++)
        n_lacking += t->columns[i].key != 0;
    for (int k = 0; k < r->n_columns; k++) {
        struct pg_column *c = &r->columns[k];

        // A renamed column keeps its place. If the change was undone, the job needs the old name.
        if (r->oid == t->oid && k < t->n_columns &&
            !has_column(t->columns, t->n_columns, c->name) &&
            !has_column(r->columns, r->n_columns, t->columns[k].name)) {
            c->key = t->columns[k].key;
            if (column_set_has(stored, bytes_str(t->columns[k].name)) &&
                !column_set_has(stored, bytes_str(c->name)))
                c->name = t->columns[k].name;
        }
        if (by_identity)
            c->key = sent->columns[r->cells != NULL ? r->cells[k] : k].is_key;
        n_lacking -= c->key != 0;
    }
    for (int k = 0; k < r->n_columns && n_lacking != 0; k++)
        r->columns[k].key = 0; // part of a key would name the wrong row
}

int relation_describe(const struct pg_relations *rs, struct pg_relation *r,
                      const struct pg_table *t, const struct pgoutput_relation *sent, struct err *e)
{
    const char *read = t->selected;

    arena_reset(&r->arena);
    r->n_columns = r->n_sent = (int)sent->n_columns;
    r->cells = NULL;
    int rc = t->catch_up.is_on ? judge_membership(rs, r, t, sent, e) : 0;
    if (t->catch_up.is_on && read == NULL && t->with_children && r->oid != t->oid) {
        read = t->catch_up.stored_columns; // a child may have more than its parent
        for (int i = 0; i < t->n_columns; i++)
            read = arena_printf(&r->arena, "%s%s" COLUMN_SET_END, read, t->columns[i].name);
    }
    // A member always takes the table's order, or a composite key would get a second spelling.
    if (t->catch_up.is_on ? r->oid != t->oid && r->oid != rs->root
                          : r->oid != t->oid || t->kind->keyed)
        pick_cells(r, t, sent);
    if (rc == 0 && (t->catch_up.is_on || (r->cells == NULL && !t->kind->keyed)))
        rc = pick_sent(r, t, read, sent, e);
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
    if (rc == 0 && t->catch_up.is_on)
        follow_history(r, t, sent);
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
