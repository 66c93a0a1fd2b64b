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

#include "runtime/connect/postgres/column_set.h"
#include "runtime/connect/postgres/outbox_messages.h"
#include "runtime/connect/postgres/type_conversion.h"

void catalog_add_to_hash(struct pg_session *v, const char **cells, int n)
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
    catalog_add_to_hash(l->session, texts, n);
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
    IDENTIFIED,
    GENERATING,
    READABLE,
    USER,
    FILE_NODE,
    PUBLISHED_ANCESTOR,
    CHILD,
    TABLE_CELLS
};

// A subquery for the oids of the table `c` (a pg_class row) and of its partitions, or
// of its children if they are read.
#define FAMILY_SQL                                                                                 \
    " (with recursive f(id) as (select c.oid union select inhrelid from f, pg_inherits"            \
    " where inhparent = id and (c.relkind = 'p' or with_children)) table f)"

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
    " c.relreplident, c.relnatts,"                                                                 \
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
    " cross join (select %s as with_children) w"                                                   \
    " left join pg_publication p on p.pubname = '%s'"                                              \
    " where c.oid = %s"

static int check_table(const struct pg_table *t, const char **c, struct err *e)
{
    if ((*c[KIND] != 'r' && *c[KIND] != 'p') || *c[LOGGED] != 't')
        return err_set(e, LEAT_EINVAL,
                       "%s is a view, or a foreign or unlogged table; name an ordinary table",
                       c[NAME]);
    if (*c[READABLE] != 't' && !t->kind->keyed)
        return err_set(e, LEAT_EINVAL, "a permission is missing: grant select on %s to %s", c[NAME],
                       c[USER]);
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

const char *catalog_table_oid(struct arena *a, const char *given)
{
    const char *name = pg_conn_literal(a, given);

    return arena_printf(a,
                        "coalesce(to_regclass(quote_ident(%s)), to_regclass(%s), to_regclass(%s))",
                        name, pg_conn_literal(a, quoted_parts(a, given)), name);
}

static int read_table(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    const char *given = t->table.plan->postgres.table;
    bool includes = t->table.plan->postgres.children == CHILDREN_INCLUDE;
    const char *sql = arena_printf(&v->arena, TABLE_SQL, includes ? "true" : "false",
                                   publication_name(v), catalog_table_oid(&v->arena, given));
    const char *c[TABLE_CELLS];
    int rc = pg_conn_row(v->conn, sql, &v->arena, c, TABLE_CELLS, e);

    if (rc <= 0)
        return rc < 0 ? rc : err_set(e, LEAT_ENOTFOUND, "the database has no table %s", given);
    catalog_add_to_hash(v, c, TABLE_CELLS);
    t->table.conn = v->conn;
    t->table.oid = (uint32_t)strtoul(c[OID], NULL, 10);
    t->table.name = c[NAME];
    t->partitioned = *c[KIND] == 'p';
    t->table.with_children = includes && !t->partitioned;
    t->readable = *c[READABLE] == 't';
    t->published_ancestor = c[PUBLISHED_ANCESTOR];
    t->identified = *c[IDENTIFIED] == 't';
    t->generating = c[GENERATING];
    t->child = *c[CHILD] != 0 ? c[CHILD] : NULL;
    rc = check_table(&t->table, c, e);
    if (rc == 0)
        rc = members_read(v, t, e);
    if (rc != 0)
        return rc;
    t->membership = arena_printf(&v->arena, "%s %c %s", c[OID],
                                 t->table.members->published ? 't' : 'f', t->table.members->entry);
    return read_columns(v, &t->table, (int)strtol(c[N_COLUMNS], NULL, 10), e);
}

// Describes messages as a table that needs nothing from the publication.
static void describe_messages(struct pg_session *v, struct pg_session_table *t)
{
    t->table.conn = v->conn;
    t->table.name = arena_printf(&v->arena, "the source %s", t->table.plan->topic);
    t->identified = t->readable = true;
    t->generating = t->published_ancestor = "";
    t->membership = "0";
}

static int check_kind(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct buf shape = BUF_EMPTY;
    struct pg_table table = t->table;

    table.arena = &v->arena;
    table.former_key = buf_bytes(&t->notes[TABLE_SHAPE]);
    for (size_t i = 0; i < table.former_key.n; i++)
        if (table.former_key.p[i] == '\n')
            table.former_key.n = i;
    int rc = table.kind->check(&table, &shape, e);
    t->shape = arena_strdup(&v->arena, buf_cstr(&shape));
    catalog_add_to_hash(v, &t->shape, 1);
    buf_deinit(&shape);
    return rc;
}

// Removes the entry from the publication if it makes the application's updates fail. A column list
// that the job did not ask for stays, since leat would add the table again without it.
static int withdraw_entry(struct pg_session *v, struct pg_session_table *t, int entry,
                          struct err *e)
{
    struct pg_member *m = &t->table.members[entry];
    bool identified = t->n_entries == 1 ? t->identified : m->identity == NULL || *m->identity != 0;

    if (v->follows || !m->published || !v->publication.has_changes ||
        (entry == 0 && m->list != NULL && t->table.plan->postgres.selected.type == VALUE_MISSING) ||
        (identified && t->generating[0] == 0 && selection_uncovered(t, entry, m->list) == NULL))
        return 0;
    int rc = pg_conn_run(v->conn,
                         arena_printf(&v->arena, "alter publication \"%s\" drop table only %s",
                                      v->plan->slot, m->name),
                         e);
    if (rc == 0) {
        m->published = m->alterable = false;
        m->entry = "";
        m->list = NULL;
    }
    return rc == LEAT_ESQL ? 0 : rc; // the ALTER fails if another role owns the publication
}

static int check_entry(struct pg_session *v, struct pg_session_table *t, int entry, struct err *e)
{
    const struct pg_member *m = &t->table.members[entry];
    const struct pg_member *uncovered = selection_uncovered(t, entry, m->list);

    if (m->has_row_filter || (m->list != NULL && !t->table.kind->keyed))
        return err_set(e, LEAT_EINVAL,
                       "publication %s has only some rows or columns of %s; publish %s, and filter "
                       "in the job",
                       v->plan->slot, m->name,
                       t->table.kind->keyed ? "all rows" : "the whole table");
    if (*t->published_ancestor != 0 && !v->by_partition)
        return err_set(e, LEAT_EINVAL,
                       "%s is a partition of %s, under whose name publication %s sends its "
                       "changes; read that table and filter in the job, or drop it from both",
                       t->table.name, t->published_ancestor, v->plan->slot);
    return uncovered != NULL ? selection_reject_list(v, uncovered, m->list, e) : 0;
}

// Returns the name of the table, or of a child that has no replica identity.
static const char *unidentified(const struct pg_session_table *t)
{
    for (int i = 1; i < t->n_entries; i++)
        if (t->table.members[i].identity != NULL && *t->table.members[i].identity == 0)
            return t->table.members[i].name;
    return t->table.name;
}

static int check_publishable(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    bool breaks_updates =
        (!t->identified || t->generating[0] != 0) && (v->n_keyed > 0 || v->publication.has_changes);
    int rc = 0;

    for (int i = 0; i < t->n_entries && rc == 0; i++)
        rc = check_entry(v, t, i, e);
    if (rc == 0 && t->table.kind->keyed)
        rc = selection_apply(v, t, e);
    if (rc == 0)
        rc = check_kind(v, t, e);
    if (rc == 0)
        rc = selection_plan_entries(v, t, e);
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
                       unidentified(t), v->plan->slot);
    return rc;
}

// --- the publication ---

static int read_publication(struct pg_session *v, struct err *e)
{
    bool partitioned = false;
    const char *c[6];

    for (int i = 0; i < v->n_tables; i++)
        partitioned = partitioned || v->tables[i].partitioned;
    const char *sql =
        arena_printf(&v->arena,
                     "select oid, xmin, pubinsert%s, %s, pubupdate or pubdelete, puballtables"
                     " from pg_publication where pubname = '%s'",
                     v->n_keyed > 0 ? " and pubupdate and pubdelete and pubtruncate" : "",
                     v->by_partition ? "not pubviaroot"
                     : partitioned   ? "pubviaroot"
                                     : "true",
                     publication_name(v));
    int rc = pg_conn_row(v->conn, sql, &v->arena, c, ARRAY_LEN(c), e);
    catalog_add_to_hash(v, c, ARRAY_LEN(c));
    v->publication = (struct pg_session_publication){.oid = c[0],
                                                     .version = c[1],
                                                     .fits = *c[2] == 't' && *c[3] == 't',
                                                     .has_operations = *c[2] == 't',
                                                     .has_names = *c[3] == 't',
                                                     .has_changes = *c[4] == 't',
                                                     .has_all_tables = *c[5] == 't'};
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
        rc = members_check_overlaps(v, e);
    if (rc == 0)
        rc = read_publication(v, e);
    for (int i = 0; i < v->n_tables; i++)
        for (int k = 0; k < v->tables[i].n_entries && rc == 0; k++)
            rc = withdraw_entry(v, &v->tables[i], k, e);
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
        now.tables[i] = v->tables[i]; // the notes are shared, and only read
    int rc = catalog_read(&now, e);
    arena_deinit(&now.arena);
    return rc == 0 && now.catalog != v->catalog ? LEAT_EAGAIN : rc;
}

// Selects the versions of the catalog rows that change with the statements that alter a table's
// rows outside of the replication stream.
#define VERSIONS_SQL                                                                               \
    "select md5(concat("                                                                           \
    "array(select xmin from pg_class where oid = any('{%s}') order by oid),"                       \
    "array(select xmin from pg_inherits where inhparent = any('{%s}') order by inhrelid),"         \
    "array(select xmin from pg_attribute where attrelid = any('{%s}') and attnum > 0"              \
    " order by attrelid, attnum)))"

int catalog_recheck_quickly(struct pg_session *v, struct err *e)
{
    struct buf members = BUF_EMPTY, tables = BUF_EMPTY;
    const char *versions;

    buf_append_byte(&members, '0');
    buf_append_byte(&tables, '0');
    for (const struct pg_session_table *t = v->tables; t < v->tables + v->n_tables; t++) {
        if (!t->table.kind->keyed)
            continue;
        buf_printf(&tables, ",%u", t->table.oid);
        for (int i = 0; i < t->table.n_members; i++)
            buf_printf(&members, ",%u", t->table.members[i].oid);
    }
    const char *all = buf_cstr(&members);
    int rc = pg_conn_row(v->conn, arena_printf(&v->row, VERSIONS_SQL, all, all, buf_cstr(&tables)),
                         &v->row, &versions, 1, e);
    uint64_t altered = rc == 1 ? bytes_hash(bytes_str(versions), 0) : 0;
    buf_deinit(&members);
    buf_deinit(&tables);
    arena_reset(&v->row);
    if (rc >= 0)
        rc = altered == v->altered ? 0 : catalog_recheck(v, e);
    if (rc == 0)
        v->altered = altered;
    return rc;
}

// Which entries list_entries returns. Those for ALL and ADDED come with their column lists.
enum entries { ALL, ADDED, LOCKED, DROPPED };

static bool is_repeated(const struct pg_session *v, const struct pg_session_table *t, uint32_t oid)
{
    for (const struct pg_session_table *x = v->tables; x < t; x++)
        for (int i = 0; i < x->n_entries; i++)
            if (x->table.members[i].oid == oid)
                return true;
    return false;
}

static const char *list_entries(struct pg_session *v, enum entries which)
{
    struct buf list = BUF_EMPTY;

    for (const struct pg_session_table *t = v->tables; t < v->tables + v->n_tables; t++)
        for (int i = 0; i < t->n_entries; i++) {
            const struct pg_member *m = &t->table.members[i];

            if ((which != ALL && !m->outdated) || (which == DROPPED && *m->entry == 0) ||
                is_repeated(v, t, m->oid))
                continue;
            buf_printf(&list, "%s%s%s", list.n > 0 ? ", " : "", t->partitioned ? "" : "only ",
                       i == 0 ? t->table.name : m->name);
            if (m->wanted != NULL && (which == ALL || which == ADDED))
                buf_printf(&list, " (%s)", column_set_sql(m->wanted, &v->scratch));
        }
    const char *text = arena_strdup(&v->scratch, buf_cstr(&list));
    buf_deinit(&list);
    return text;
}

static const char *altering(struct pg_session *v, const char *action, const char *what)
{
    return arena_printf(&v->scratch, "alter publication \"%s\" %s %s", v->plan->slot, action, what);
}

static const char *publish_option(struct pg_session *v)
{
    return v->n_keyed > 0 ? "publish = 'insert, update, delete, truncate'" : "publish = 'insert'";
}

static const char *root_option(struct pg_session *v)
{
    return v->by_partition ? "publish_via_partition_root = false"
                           : "publish_via_partition_root = true";
}

static const char *publishing_sql(struct pg_session *v)
{
    const char *all = list_entries(v, ALL), *dropped = list_entries(v, DROPPED);
    const char *add = altering(v, "add table", list_entries(v, ADDED));
    const char *options = arena_printf(&v->scratch, "(%s, %s)", publish_option(v), root_option(v));
    const char *set_tables = altering(v, "set table", all), *set = altering(v, "set", options);

    if (v->publication.oid[0] == 0)
        return arena_printf(&v->scratch, "create publication \"%s\"%s%s with %s", v->plan->slot,
                            all[0] != 0 ? " for table " : "", all, options);
    if (all[0] == 0)
        return set;
    if (v->publication.fits && dropped[0] != 0)
        return arena_printf(&v->scratch, "%s; %s", altering(v, "drop table", dropped), add);
    if (v->publication.fits)
        return add;
    // A partitioned table can have a column list only while publish_via_partition_root is set.
    for (int i = 0; i < v->n_tables; i++)
        if (v->tables[i].partitioned && v->tables[i].table.members->wanted != NULL)
            return arena_printf(&v->scratch, "%s; %s", set, set_tables);
    return arena_printf(&v->scratch, "%s; %s", set_tables, set);
}

// A publication FOR ALL TABLES takes no list of tables. leat leaves its options to the owner, and
// names only those that must change, since they also apply to tables that the job does not read.
static int reject_options(struct pg_session *v, struct err *e)
{
    const struct pg_session_publication *p = &v->publication;
    const char *options = arena_printf(
        &v->scratch, "(%s%s%s)", p->has_operations ? "" : publish_option(v),
        p->has_operations || p->has_names ? "" : ", ", p->has_names ? "" : root_option(v));

    return err_set(e, LEAT_EINVAL,
                   "publication %s is FOR ALL TABLES and needs other options%s; its owner can run: "
                   "%s",
                   v->plan->slot,
                   v->n_keyed > 0 && !v->publication.has_changes
                       ? ", with which updates and deletions fail in tables without a primary key"
                       : "",
                   altering(v, "set", options));
}

// Raises lock_timeout for one transaction. PostgreSQL cancels an autovacuum only for a session that
// has waited for deadlock_timeout.
#define OUTWAIT_AUTOVACUUM_SQL                                                                     \
    "select set_config('lock_timeout', (setting::int + 1000)::text, true) from pg_settings"        \
    " where name = 'deadlock_timeout'; "

int catalog_publish(struct pg_session *v, struct err *e)
{
    const char *added = list_entries(v, LOCKED);
    struct err why;

    if (v->publication.fits && added[0] == 0)
        return 0;
    if (!v->publication.fits && v->publication.has_all_tables && *list_entries(v, ALL) != 0)
        return reject_options(v, e);
    const char *sql = publishing_sql(v);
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
