// SPDX-License-Identifier: Apache-2.0
//
// A catalog check of what else acts on a sink's table or its partitions: triggers, rules, defaults,
// persistence and further unique indexes. Foreign keys are in referential_actions.c.
#include "runtime/connect/postgres/sink/target_table.h"

#include "runtime/base/failpoint.h"

// Changes with all that the other queries read, except for columns.
#define SIGNATURE_SQL                                                                              \
    "select sum(x::text::bigint) from (select tgrelid, xmin from pg_trigger"                       \
    " union all select ev_class, xmin from pg_rewrite"                                             \
    " union all select indrelid, xmin from pg_index where indisunique or indisexclusion"           \
    " union all select oid, ascii(relpersistence)::text::xid from pg_class) v(id, x)"              \
    " where id = any (%s)"

enum { TRIGGERS, BEFORE_INSERT, DEFERS, RULES, UNLOGGED, FOREIGN, USES_DEFAULTS, IS_BARE, CELLS };

// Takes the table, its descendants and the written columns. In tgtype, 7 is BEFORE INSERT by row. A
// default depends on the sequences and the user's functions that it calls.
#define BEHAVIOR_SQL                                                                               \
    "with m(id, tree, written) as (select %s, %s, array[%s]),"                                     \
    " g as (select g.* from pg_trigger g, m where tgrelid = any (tree)),"                          \
    " own as (select * from g where not tgisinternal and tgenabled <> 'D'),"                       \
    " further as (select a.* from pg_attribute a, m where attrelid = id and attnum > 0"            \
    "  and not attisdropped and attgenerated = '' and attname::text <> all (written)),"            \
    " rules as (select rulename from pg_rewrite, m where ev_class = id and ev_enabled <> 'D')"     \
    " select (select left(string_agg(quote_ident(tgname), ', ' order by tgname), 150)"             \
    "  from (select tgname from own union table rules) x),"                                        \
    " exists (select from own where tgtype & 7 = 7), exists (select from own where "               \
    "tginitdeferred),"                                                                             \
    " exists (table rules), (select min(oid::regclass::text) from pg_class"                        \
    "  where oid = any (tree) and relkind = 'r' and relpersistence = 'u'),"                        \
    " (select min(oid::regclass::text) from pg_class where oid = any (tree) and relkind = 'f'),"   \
    " exists (select from further where attidentity <> ''"                                         \
    "  or (select typdefault is not null from pg_type where oid = atttypid)"                       \
    "  or exists (select from pg_attrdef d join pg_depend on classid = d.tableoid"                 \
    "   and objid = d.oid where (adrelid, adnum) = (id, attnum) and deptype = 'n')),"              \
    " not exists (table further) and not exists (select from g where tgtype & 8 = 8) from m"

// Selects a rule that upserts cannot have. In ev_type, 2 is UPDATE and 3 is INSERT.
#define RULE_SQL                                                                                   \
    "select format('has the rule %%I, with which leat cannot tell whether a row is stored',"       \
    " rulename), format('drop rule %%I on %%s', rulename, ev_class::regclass)"                     \
    " from pg_rewrite where ev_class = %s"                                                         \
    " and (ev_type = '2' or ev_type = '3' and ev_enabled in ('O', 'A')) limit 1"

// Selects assignments of placeholders to those columns of unique and exclusion indexes that change
// from the row `t` to the row `s`. Takes the table, its descendants, the written columns and those
// of the key. A column that a foreign key references is left alone.
#define PLACEHOLDERS_SQL                                                                           \
    "with m(id, tree, written, keys) as (select %s, %s, array[%s], array[%s])"                     \
    " select string_agg(format('%%1$I = case when t.%%1$I::text is distinct from s.%%1$I::text'"   \
    "  || ' then (' || placeholder || ') else t.%%1$I end', attname,"                              \
    "  format_type(atttypid, atttypmod), id), ', ')"                                               \
    " from m, pg_attribute a join pg_type y on y.oid = atttypid, lateral (select case"             \
    "  when not attnotnull and not typnotnull then 'null'"                                         \
    "  when typcategory = 'S' or typname in ('uuid', 'bytea') then 'md5(random()::text)::%%2$s'"   \
    "  when typname in ('int2', 'int4', 'int8', 'numeric', 'float8', 'date')"                      \
    "  then 'select max(%%1$I) + 1 from %%3$s' when typname in ('timestamp', 'timestamptz')"       \
    "  then 'select max(%%1$I) + ''1s'' from %%3$s' end) p(placeholder)"                           \
    " where attrelid = id and attname::text = any (written) and attname::text <> all (keys)"       \
    " and exists (select from pg_attribute b join pg_index on indrelid = b.attrelid"               \
    "  where b.attrelid = any (tree) and b.attname = a.attname"                                    \
    "  and (indisunique or indisexclusion) and (b.attnum = any (indkey) or exists (select"         \
    "   from pg_depend where (classid, objid, refobjid, refobjsubid)"                              \
    "   = ('pg_class'::regclass, indexrelid, indrelid, b.attnum))))"                               \
    " and not exists (select from pg_attribute b join pg_constraint on confrelid = b.attrelid"     \
    "  where b.attrelid = any (tree) and b.attname = a.attname and b.attnum = any (confkey))"

#define DEFERRABLE_SQL                                                                             \
    "select string_agg(format('%%s.%%I', connamespace::regnamespace, conname), ', '),"             \
    " string_agg(coalesce((select string_agg(format('t.%%1$I = s.%%1$I', attname), ' and ')"       \
    "  from pg_attribute where attrelid = conrelid and attnum = any (conkey)"                      \
    "  and contype <> 'x'), 'false'), ' or ')"                                                     \
    " from pg_constraint where conrelid = %s and condeferrable and contype in ('p', 'u', 'x')"

// Selects a part of an append's table that may lose or repeat rows.
#define DURABILITY_SQL                                                                             \
    "select format(case relkind"                                                                   \
    " when 'f' then 'has the foreign partition %%s, in which a failure can repeat rows'"           \
    " else 'loses rows in every crash of PostgreSQL, since %%s is unlogged' end, oid::regclass),"  \
    " format(case when relkind = 'r' then 'alter table %%s set logged'"                            \
    " when relispartition then 'alter table %%2$s detach partition %%1$s'"                         \
    " else 'alter table %%s no inherit %%s' end, oid::regclass, inhparent::regclass)"              \
    " from pg_class left join pg_inherits on inhrelid = oid where oid = any (%s)"                  \
    " and (relkind = 'f' or relkind = 'r' and relpersistence = 'u') limit 1"

// Refuses the table if `sql` selects a problem and its fix.
static int refuse_if(const struct target_table *t, const char *sql, struct pg_connection *conn,
                     struct arena *a, struct err *e)
{
    const char *cells[2];
    int rc = pg_conn_row(conn, sql, a, cells, 2, e);

    return rc <= 0 ? rc : target_table_needs(t, cells[0], cells[1], e);
}

int table_behavior_read(struct target_table *t, struct pg_connection *conn, struct arena *a,
                        struct err *e)
{
    const char *written = target_table_literals(t, false, a), *cells[CELLS];
    struct table_behavior *b = &t->behavior;
    int rc = target_table_watch(t, arena_printf(a, SIGNATURE_SQL, t->descendants), conn, a, e);

    if (rc != 0)
        return rc;
    rc = pg_conn_row(conn, arena_printf(a, BEHAVIOR_SQL, t->relation, t->descendants, written), a,
                     cells, CELLS, e);
    if (rc < 0)
        return rc;
    if (*cells[TRIGGERS] != 0 && !fail_switch("postgres_ignores_triggers"))
        b->triggers = cells[TRIGGERS];
    b->placeholders = "";
    b->has_rules = *cells[RULES] == 't';
    b->has_deferred_triggers = *cells[DEFERS] == 't';
    b->updates_first = *cells[USES_DEFAULTS] == 't' || *cells[BEFORE_INSERT] == 't';
    b->is_bare = *cells[IS_BARE] == 't' && *cells[TRIGGERS] == 0;
    b->unlogged = cells[UNLOGGED];
    b->foreign = cells[FOREIGN];
    if (t->target->kind == FEED_APPEND)
        return t->target->is_exact
                   ? refuse_if(t, arena_printf(a, DURABILITY_SQL, t->descendants), conn, a, e)
                   : 0;
    if (*cells[TRIGGERS] == 0) // a trigger could pass a placeholder on
        rc = pg_conn_row(conn,
                         arena_printf(a, PLACEHOLDERS_SQL, t->relation, t->descendants, written,
                                      target_table_literals(t, true, a)),
                         a, &b->placeholders, 1, e);
    if (rc >= 0)
        rc = pg_conn_row(conn, arena_printf(a, DEFERRABLE_SQL, t->relation), a, cells, 2, e);
    if (rc < 0)
        return rc;
    b->deferrable = cells[0];
    b->duplicates = cells[1];
    return refuse_if(t, arena_printf(a, RULE_SQL, t->relation), conn, a, e);
}
