// SPDX-License-Identifier: Apache-2.0
//
// Reads and checks the job's tables and its publication in PostgreSQL's catalog.
//
// leat never alters a suitable publication, so an administrator can create one in advance if leat's
// role lacks the right. Publishing updates can break the application: PostgreSQL then rejects
// updates to a table that has no replica identity or, from version 18, has a generated column in
// its replica identity. Such tables are therefore kept out of publications that include updates,
// and a job that reads only outbox tables gets an insert-only publication.
#include "runtime/connect/postgres/pg_session.h"

#include <stdlib.h>

#include "runtime/connect/postgres/outbox_messages.h"
#include "runtime/connect/postgres/type_conversion.h"

static void add_to_hash(struct pg_session *v, const char **cells, int n)
{
    for (int i = 0; i < n; i++)
        v->catalog = bytes_hash(bytes_str(cells[i]), v->catalog + 1);
}

static const char *publication_name(const struct pg_session *v)
{
    return v->plan->polls ? "" : v->plan->slot;
}

// --- tables ---

struct listing {
    struct pg_session *session;
    struct pg_table *table;
    int n_columns_max;
};

static int add_column(void *arg, const struct bytes *cells, int n, struct err *e)
{
    struct listing *l = arg;
    const char *texts[3];

    if (n != ARRAY_LEN(texts) || l->table->n_columns == l->n_columns_max)
        return err_set(e, LEAT_EAGAIN, "the table is being altered");
    for (int i = 0; i < n; i++)
        texts[i] = cells[i].n > 0 ? (const char *)cells[i].p : "";
    add_to_hash(l->session, texts, n);
    l->table->columns[l->table->n_columns++] =
        (struct pg_column){.name = arena_strdup(&l->session->arena, texts[0]),
                           .type = (uint32_t)strtoul(texts[1], NULL, 10),
                           .key = (int)strtol(texts[2], NULL, 10)};
    return 0;
}

static int read_columns(struct pg_session *v, struct pg_table *t, int n_columns_max, struct err *e)
{
    struct listing l = {v, t, n_columns_max};
    const char *sql = arena_printf(
        &v->arena,
        "select a.attname, %s, (select array_position(conkey, a.attnum) from pg_constraint"
        " where conrelid = a.attrelid and contype = 'p') from pg_attribute a"
        " where a.attrelid = %u and a.attnum > 0 and not a.attisdropped and a.attgenerated = ''"
        " order by a.attnum",
        pg_value_type_sql(&v->arena, "a.atttypid"), t->oid);

    t->columns = arena_alloc(&v->arena, ((size_t)n_columns_max + 1) * sizeof *t->columns);
    t->n_columns = 0;
    return pg_conn_rows(v->conn, sql, add_column, &l, e);
}

enum table_cell {
    OID,
    NAME,
    KIND,
    LOGGED,
    IDENTITY,
    N_COLUMNS,
    ENTRY,
    FILTERED,
    PUBLISHED,
    IDENTIFIED,
    GENERATING,
    READABLE,
    USER,
    FILE_NODE,
    PUBLISHED_ANCESTOR,
    CHILD,
    TABLE_CELLS
};

// A subquery for the oids of the table `c` (a pg_class row) and of all its partitions.
#define FAMILY_SQL                                                                                 \
    " (with recursive f(id) as (select c.oid union select inhrelid from f, pg_inherits"            \
    " where inhparent = id and c.relkind = 'p') table f)"

// A subquery for a partition of table `c` with a generated column in its replica identity.
#define GENERATING_SQL                                                                             \
    "(select min(l.oid::regclass::text) from pg_class l join pg_attribute on attrelid = l.oid"     \
    " where current_setting('server_version_num')::int >= 180000 and l.relkind = 'r'"              \
    " and l.oid in" FAMILY_SQL " and not attisdropped"                                             \
    " and attgenerated::text not in ('', coalesce(to_jsonb(p)->>'pubgencols', ''))"                \
    " and (l.relreplident = 'f' or exists (select from pg_index where indrelid = l.oid"            \
    " and attnum = any(indkey[:indnkeyatts - 1])"                                                  \
    " and (indisreplident or indisprimary and l.relreplident = 'd'))))"

// Selects one table's catalog facts. relfilenode is included to detect a rewrite of the table.
#define TABLE_SQL                                                                                  \
    "select c.oid, format('%%I.%%I', n.nspname, c.relname), c.relkind, c.relpersistence = 'p',"    \
    " c.relreplident, c.relnatts, r.oid,"                                                          \
    " coalesce(to_jsonb(r)->>'prqual', to_jsonb(r)->>'prattrs') is not null,"                      \
    " exists (select from pg_publication_tables where pubname = p.pubname"                         \
    " and schemaname = n.nspname and tablename = c.relname),"                                      \
    " (select bool_and(l.relreplident = 'f' or exists (select from pg_index"                       \
    " where indrelid = l.oid and indimmediate and"                                                 \
    " (indisreplident or indisprimary and l.relreplident = 'd'))) from pg_class l"                 \
    " where l.oid in" FAMILY_SQL "), " GENERATING_SQL ","                                          \
    " has_table_privilege(c.oid, 'select'), quote_ident(current_user), c.relfilenode,"             \
    " (select min(a.relid::text) from pg_partition_ancestors(c.oid) a, pg_publication_tables t"    \
    " where a.relid <> c.oid and t.pubname = p.pubname"                                            \
    " and a.relid = to_regclass(format('%%I.%%I', t.schemaname, t.tablename))),"                   \
    " (select min(inhrelid::regclass::text) from pg_inherits"                                      \
    " where inhparent = c.oid and c.relkind = 'r')"                                                \
    " from pg_class c join pg_namespace n on n.oid = c.relnamespace"                               \
    " left join pg_publication p on p.pubname = '%s'"                                              \
    " left join pg_publication_rel r on r.prpubid = p.oid and r.prrelid = c.oid"                   \
    " where c.oid = coalesce(to_regclass(quote_ident(%s)), to_regclass(%s), to_regclass(%s))"

static int check_table(struct pg_session *v, const char **c, struct err *e)
{
    if ((*c[KIND] != 'r' && *c[KIND] != 'p') || *c[LOGGED] != 't')
        return err_set(e, LEAT_EINVAL,
                       "%s is a view, or a foreign or unlogged table; name an ordinary table",
                       c[NAME]);
    if (*c[READABLE] != 't')
        return err_set(e, LEAT_EINVAL, "a permission is missing: grant select on %s to %s", c[NAME],
                       c[USER]);
    if (*c[FILTERED] == 't')
        return err_set(e, LEAT_EINVAL,
                       "publication %s has only some rows or columns of %s; publish the whole "
                       "table, and filter in the job",
                       v->plan->slot, c[NAME]);
    if (*c[PUBLISHED_ANCESTOR] != 0)
        return err_set(e, LEAT_EINVAL,
                       "%s is a partition of %s, under whose name publication %s sends its "
                       "changes; read that table and filter in the job, or drop it from both",
                       c[NAME], c[PUBLISHED_ANCESTOR], v->plan->slot);
    return 0;
}

// Quotes both parts of "schema.table", so that PostgreSQL preserves their case.
static const char *quoted_parts(struct arena *a, const char *given)
{
    const char *dot = strchr(given, '.');

    if (dot == NULL)
        return pg_conn_identifier(a, given);
    return arena_printf(a, "%s.%s",
                        pg_conn_identifier(a, arena_printf(a, "%.*s", (int)(dot - given), given)),
                        pg_conn_identifier(a, dot + 1));
}

static int read_table(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    const char *given = t->table.plan->postgres.table, *name = pg_conn_literal(&v->arena, given);
    const char *parts = pg_conn_literal(&v->arena, quoted_parts(&v->arena, given));
    const char *sql = arena_printf(&v->arena, TABLE_SQL, publication_name(v), name, parts, name);
    const char *c[TABLE_CELLS];
    int rc = pg_conn_row(v->conn, sql, &v->arena, c, TABLE_CELLS, e);

    if (rc <= 0)
        return rc < 0 ? rc : err_set(e, LEAT_ENOTFOUND, "the database has no table %s", given);
    add_to_hash(v, c, TABLE_CELLS);
    t->table.conn = v->conn;
    t->table.oid = (uint32_t)strtoul(c[OID], NULL, 10);
    t->table.name = c[NAME];
    t->partitioned = *c[KIND] == 'p';
    t->published = *c[PUBLISHED] == 't';
    t->identified = *c[IDENTIFIED] == 't';
    t->generating = c[GENERATING];
    t->child = *c[CHILD] != 0 ? c[CHILD] : NULL;
    t->membership = arena_printf(&v->arena, "%s %s %s", c[OID], c[PUBLISHED], c[ENTRY]);
    rc = check_table(v, c, e);
    return rc == 0 ? read_columns(v, &t->table, (int)strtol(c[N_COLUMNS], NULL, 10), e) : rc;
}

// Describes messages as a table that needs nothing from the publication.
static void describe_messages(struct pg_session *v, struct pg_session_table *t)
{
    t->table.conn = v->conn;
    t->table.name = arena_printf(&v->arena, "the source %s", t->table.plan->topic);
    t->published = t->identified = true;
    t->generating = "";
    t->membership = "0";
}

static int check_kind(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct buf shape = BUF_EMPTY;
    struct pg_table table = t->table;

    table.arena = &v->arena;
    int rc = table.kind->check(&table, &shape, e);
    t->shape = arena_strdup(&v->arena, buf_cstr(&shape));
    add_to_hash(v, &t->shape, 1);
    buf_deinit(&shape);
    return rc;
}

static int check_publishable(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    bool breaks_updates =
        (!t->identified || t->generating[0] != 0) && (v->n_keyed > 0 || v->publication.has_changes);
    int rc = 0;

    if (breaks_updates && t->published && v->publication.has_changes)
        rc = pg_conn_run(v->conn,
                         arena_printf(&v->arena, "alter publication \"%s\" drop table only %s",
                                      v->plan->slot, t->table.name),
                         e);
    if (rc == 0 || rc == LEAT_ESQL) // the ALTER fails if another role owns the publication
        rc = check_kind(v, t, e);
    if (rc == 0 && breaks_updates && t->identified)
        return err_set(e, LEAT_EINVAL,
                       "the replica identity of %s has a generated column, so publication %s would "
                       "make its updates and deletions fail; it needs a primary key without one, "
                       "and: alter table %s replica identity default",
                       t->generating, v->plan->slot, t->generating);
    if (rc == 0 && breaks_updates)
        return err_set(e, LEAT_EINVAL,
                       "%s has no replica identity, so publication %s would make its updates and "
                       "deletions fail; give it a primary key",
                       t->table.name, v->plan->slot);
    return rc;
}

// --- the publication ---

static int read_publication(struct pg_session *v, struct err *e)
{
    bool partitioned = false;
    const char *c[4];

    for (int i = 0; i < v->n_tables; i++)
        partitioned = partitioned || v->tables[i].partitioned;
    const char *sql =
        arena_printf(&v->arena,
                     "select oid, xmin, pubinsert%s%s, pubupdate or pubdelete from pg_publication"
                     " where pubname = '%s'",
                     v->n_keyed > 0 ? " and pubupdate and pubdelete and pubtruncate" : "",
                     partitioned ? " and pubviaroot" : "", publication_name(v));
    int rc = pg_conn_row(v->conn, sql, &v->arena, c, ARRAY_LEN(c), e);
    add_to_hash(v, c, ARRAY_LEN(c));
    v->publication = (struct pg_session_publication){
        .oid = c[0], .version = c[1], .fits = *c[2] == 't', .has_changes = *c[3] == 't'};
    return rc < 0 ? rc : 0;
}

int catalog_read(struct pg_session *v, struct err *e)
{
    int rc = 0;

    v->catalog = 0;
    for (int i = 0; i < v->n_tables && rc == 0; i++)
        if (pg_is_messages(&v->tables[i].table))
            describe_messages(v, &v->tables[i]);
        else
            rc = read_table(v, &v->tables[i], e);
    if (rc == 0)
        rc = read_publication(v, e);
    for (int i = 0; i < v->n_tables && rc == 0; i++)
        rc = check_publishable(v, &v->tables[i], e);
    return rc == LEAT_ESTOPPED ? LEAT_EINVAL : rc; // `leat inputs resume` would not help
}

int catalog_recheck(struct pg_session *v, struct err *e)
{
    struct pg_session now = {
        .plan = v->plan, .conn = v->conn, .n_tables = v->n_tables, .n_keyed = v->n_keyed};

    arena_init(&now.arena);
    now.tables = arena_zalloc(&now.arena, (size_t)v->n_tables * sizeof *now.tables);
    for (int i = 0; i < v->n_tables; i++)
        now.tables[i].table = v->tables[i].table;
    int rc = catalog_read(&now, e);
    arena_deinit(&now.arena);
    return rc == 0 && now.catalog != v->catalog ? LEAT_EAGAIN : rc;
}

static const char *list_tables(struct pg_session *v, bool published_too)
{
    const char *list = "";

    for (const struct pg_session_table *t = v->tables; t < v->tables + v->n_tables; t++)
        if ((published_too || !t->published) && !pg_is_messages(&t->table))
            list = arena_printf(&v->scratch, "%s%s%s%s", list, list[0] != 0 ? ", " : "",
                                t->partitioned ? "" : "only ", t->table.name);
    return list;
}

static const char *publishing_sql(struct pg_session *v, const char *added)
{
    const char *name = v->plan->slot, *all = list_tables(v, true);
    const char *options =
        arena_printf(&v->scratch, "(publish = 'insert%s', publish_via_partition_root = true)",
                     v->n_keyed > 0 ? ", update, delete, truncate" : "");

    if (v->publication.oid[0] == 0)
        return arena_printf(&v->scratch, "create publication \"%s\"%s%s with %s", name,
                            all[0] != 0 ? " for table " : "", all, options);
    if (all[0] == 0)
        return arena_printf(&v->scratch, "alter publication \"%s\" set %s", name, options);
    if (v->publication.fits)
        return arena_printf(&v->scratch, "alter publication \"%s\" add table %s", name, added);
    return arena_printf(&v->scratch,
                        "alter publication \"%s\" set table %s; alter publication \"%s\" set %s",
                        name, all, name, options);
}

// Raises lock_timeout for one transaction. PostgreSQL cancels an autovacuum only for a session that
// has waited for deadlock_timeout.
#define OUTWAIT_AUTOVACUUM_SQL                                                                     \
    "select set_config('lock_timeout', (setting::int + 1000)::text, true) from pg_settings"        \
    " where name = 'deadlock_timeout'; "

int catalog_publish(struct pg_session *v, struct err *e)
{
    const char *added = list_tables(v, false);
    struct err why;

    if (v->publication.fits && added[0] == 0)
        return 0;
    const char *sql = publishing_sql(v, added);
    const char *patient = arena_printf(&v->scratch, OUTWAIT_AUTOVACUUM_SQL "%s", sql);
    // Locking the tables waits for open transactions that write to them. Otherwise logical decoding
    // could cache a table as unpublished and skip its changes. That lock makes writers wait, so it
    // is requested with the short timeout, once a weaker lock has displaced autovacuum.
    if (v->lsn != 0 && added[0] != 0) {
        patient = arena_printf(&v->scratch,
                               "begin; " OUTWAIT_AUTOVACUUM_SQL
                               "lock %s in share update exclusive mode; set local lock_timeout "
                               "= " PG_SESSION_LOCK_TIMEOUT "; lock %s in share mode; %s; commit",
                               added, added, sql);
        sql = arena_printf(&v->scratch, "begin; lock %s in share mode; %s; commit", added, sql);
    }
    int rc = pg_conn_run(v->conn, patient, &why);
    if (rc == LEAT_ESQL)
        return err_set(e, rc, "cannot publish the tables (%s); their owner can run: %s", why.text,
                       sql);
    return rc == 0 ? catalog_read(v, e) : err_set(e, rc, "%s", why.text);
}
