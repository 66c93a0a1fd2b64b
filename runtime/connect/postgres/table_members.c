// SPDX-License-Identifier: Apache-2.0
//
// Finds the relations whose rows belong to a source: its table, the partitions of a captured table,
// and with children = "include" the tables that inherit from it.
//
// PostgreSQL publishes a change of a partition under one name only. That is normally the name of
// the partitioned table (publish_via_partition_root). If a job captures a partitioned table and one
// of its partitions, the publication uses the partitions' names instead, and each change goes to
// every source that has the partition as a member.
//
// A new child is added to the publication within a few seconds, and its changes are captured from
// then on. A former child stays there until an administrator removes it.
#include "runtime/connect/postgres/pg_session.h"

#include <stdlib.h>

#include "runtime/connect/postgres/column_set.h"

enum member_cell {
    OID,
    NAME,
    KIND,
    LOGGED,
    ENTRY,
    PUBLISHED,
    FROM_CREATION,
    ALTERABLE,
    ROW_FILTER,
    LIST,
    FULL,
    IDENTITY,
    MEMBER_CELLS
};

// Takes the table's oid, whether to descend, a further condition for ALTERABLE, and the
// publication's name. The table itself comes first. pg_publication_tables omits a partitioned table
// while changes are published by partition, so its entry or that of an ancestor counts then.
#define MEMBERS_SQL                                                                                \
    "with recursive root(id, descends) as (select %u::oid, %s), family(id) as (select id from"     \
    " root union select inhrelid from family f, pg_inherits, root where inhparent = f.id and"      \
    " descends), p as (select *, true%s as takes_lists from pg_publication where pubname = '%s')," \
    " sent as (select schemaname, tablename from pg_publication_tables join p using (pubname))"    \
    " select c.oid, c.oid::regclass, c.relkind, c.relpersistence = 'p', r.oid,"                    \
    " (n.nspname, c.relname) in (table sent) or c.relkind = 'p' and not p.pubviaroot and"          \
    "  (p.puballtables or exists (select from pg_partition_ancestors(c.oid), pg_publication_rel"   \
    "  where prpubid = p.oid and prrelid = relid)),"                                               \
    " not c.relispartition and exists (select from pg_inherits i, pg_type t"                       \
    "  where inhrelid = c.oid and t.oid = c.reltype"                                               \
    "  and i.xmin = t.xmin and (r.oid is null or r.xmin = i.xmin)),"                               \
    " r.oid is not null and p.takes_lists and pg_has_role(p.pubowner, 'usage')"                    \
    "  and pg_has_role(c.relowner, 'usage'),"                                                      \
    " to_jsonb(r)->>'prqual' is not null,"                                                         \
    " (select " COLUMN_SET_SQL " from pg_attribute where r.oid is not null and attrelid = c.oid"   \
    "  and to_jsonb(r)->'prattrs' @> to_jsonb(attnum)),"                                           \
    " c.relreplident = 'f',"                                                                       \
    " (select " COLUMN_SET_SQL " from pg_index join pg_attribute on attrelid = indrelid"           \
    "  where indrelid = c.oid and attnum = any(indkey[:indnkeyatts - 1]) and indimmediate and"     \
    "  (indisreplident and c.relreplident = 'i' or indisprimary and c.relreplident = 'd'))"        \
    " from root, family f join pg_class c on c.oid = f.id"                                         \
    " join pg_namespace n on n.oid = c.relnamespace left join p on true"                           \
    " left join pg_publication_rel r on r.prpubid = p.oid and r.prrelid = c.oid"                   \
    " order by c.oid <> root.id, c.oid"

// PostgreSQL allows no column list in a publication that has a whole schema.
#define NO_SCHEMAS_SQL                                                                             \
    " and not exists (select from pg_publication_namespace where pnpubid = pg_publication.oid)"

struct listing {
    struct pg_session *session;
    struct buf members; // an array of struct pg_member
};

static int add_member(void *arg, const struct bytes *cells, int n, struct err *e)
{
    struct listing *l = arg;
    const char *c[MEMBER_CELLS];

    if (n != MEMBER_CELLS)
        return err_set(e, LEAT_EPROTO, "a row of the catalog has %d columns", n);
    for (int i = 0; i < n; i++)
        c[i] = arena_printf(&l->session->arena, "%.*s", BYTES_FMT(cells[i]));
    catalog_add_to_hash(l->session, c, n);
    struct pg_member m = {.oid = (uint32_t)strtoul(c[OID], NULL, 10),
                          .name = c[NAME],
                          .has_rows = *c[KIND] != 'p',
                          .logged = *c[KIND] != 'f' && *c[LOGGED] == 't',
                          .identity = *c[FULL] == 't' ? NULL : c[IDENTITY],
                          .entry = c[ENTRY],
                          .published = *c[PUBLISHED] == 't',
                          .from_creation = *c[FROM_CREATION] == 't',
                          .alterable = *c[ALTERABLE] == 't',
                          .has_row_filter = *c[ROW_FILTER] == 't',
                          .list = *c[LIST] != 0 ? c[LIST] : NULL};
    buf_append(&l->members, &m, sizeof m);
    return 0;
}

int members_read(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct pg_table *table = &t->table;
    struct listing l = {.session = v, .members = BUF_EMPTY};
    bool descends = t->partitioned ? table->kind->keyed : table->with_children;
    const char *sql = arena_printf(&v->arena, MEMBERS_SQL, table->oid, descends ? "true" : "false",
                                   pg_conn_version(v->conn) >= 150000 ? NO_SCHEMAS_SQL : "",
                                   v->plan->polls ? "" : v->plan->slot);
    int rc = pg_conn_rows(v->conn, sql, add_member, &l, e);

    table->n_members = (int)(l.members.n / sizeof *table->members);
    table->members = arena_alloc(&v->arena, l.members.n + sizeof *table->members);
    if (l.members.n > 0)
        memcpy(table->members, l.members.p, l.members.n);
    buf_deinit(&l.members);
    if (rc == 0 && table->n_members == 0)
        return err_set(e, LEAT_EAGAIN, "%s is being dropped", table->name);
    t->n_entries = t->partitioned ? 1 : table->n_members;
    for (int i = 1; i < t->n_entries && rc == 0; i++)
        if (!table->members[i].logged)
            rc = err_set(e, LEAT_EINVAL,
                         "%s inherits from %s, but is a foreign, temporary or unlogged table; make "
                         "it an ordinary table, or set children = \"ignore\"",
                         table->members[i].name, table->name);
    return rc;
}

int members_check_snapshot(struct pg_session *v, const struct pg_session_table *t, struct err *e)
{
    struct buf oids = BUF_EMPTY;

    if (!t->partitioned || !t->table.kind->keyed)
        return 0;
    for (int i = 0; i < t->table.n_members; i++)
        buf_printf(&oids, "%s%u", i > 0 ? "," : "", t->table.members[i].oid);
    const char *sql = arena_printf(
        &v->scratch,
        "select from pg_inherits where inhparent = any('{%s}') and inhrelid <> all('{%s}')",
        buf_cstr(&oids), buf_cstr(&oids));
    buf_deinit(&oids);
    int rc = pg_conn_row(v->snapshot, sql, &v->scratch, NULL, 0, e);
    return rc == 1 ? LEAT_EAGAIN : rc;
}

static bool has_member(const struct pg_table *t, uint32_t oid)
{
    for (int i = 0; i < t->n_members; i++)
        if (t->members[i].oid == oid)
            return true;
    return false;
}

// Checks two sources of which `whole` has all rows of `part`.
static int check_overlap(struct pg_session *v, const struct pg_session_table *whole,
                         const struct pg_session_table *part, struct err *e)
{
    const struct plan_source *a = whole->table.plan, *b = part->table.plan;

    if (!column_set_eq(column_set_of(&a->postgres.selected, &v->arena),
                       column_set_of(&b->postgres.selected, &v->arena)))
        return err_set(e, LEAT_EINVAL,
                       "the sources %s and %s both read %s, but a publication has one column list "
                       "for a table; give both the same `columns`, or write two jobs",
                       a->topic, b->topic, part->table.name);
    if (!whole->partitioned || whole->table.oid == part->table.oid)
        return 0;
    if (!part->table.kind->keyed)
        return err_set(e, LEAT_EINVAL,
                       "the outbox %s is a partition of %s, which the job captures; write two jobs",
                       part->table.name, whole->table.name);
    v->by_partition = true;
    return 0;
}

static int check_by_partition(const struct pg_session_table *t, struct err *e)
{
    const struct pg_table *table = &t->table;

    // The partition of an outbox can be dropped before its changes are read, and nothing would then
    // tell which table they belong to.
    if (!table->kind->keyed)
        return err_set(e, LEAT_EINVAL,
                       "a job that captures a table beside one of its partitions cannot read the "
                       "partitioned outbox %s; write two jobs",
                       table->name);
    if (table->plan->postgres.selected.type != VALUE_MISSING || table->members[0].list != NULL)
        return err_set(e, LEAT_EINVAL,
                       "a job that captures a table beside one of its partitions cannot read only "
                       "some columns of the partitioned table %s; write two jobs",
                       table->name);
    return 0;
}

int members_check_overlaps(struct pg_session *v, struct err *e)
{
    const struct pg_session_table *end = v->tables + v->n_tables;
    int rc = 0;

    v->by_partition = false;
    for (const struct pg_session_table *a = v->tables; a < end; a++)
        for (const struct pg_session_table *b = v->tables; b < end && rc == 0; b++)
            if (a != b && has_member(&a->table, b->table.oid))
                rc = check_overlap(v, a, b, e);
    for (const struct pg_session_table *t = v->tables; t < end && rc == 0; t++)
        if (v->by_partition && t->partitioned)
            rc = check_by_partition(t, e);
    return rc;
}
