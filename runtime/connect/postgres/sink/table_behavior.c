// SPDX-License-Identifier: Apache-2.0
//
// A catalog check of what else acts on a sink's table or its partitions: triggers, rules, defaults,
// persistence and further unique indexes. Foreign keys are in referential_actions.c.
#include "runtime/connect/postgres/sink/target_table.h"

#include "runtime/base/failpoint.h"

// Changes with all that the other queries read, except for columns.
#define SIGNATURE_SQL                                                                              \
    "select sum(x::text::bigint) from unnest(%s) id, lateral ("                                    \
    " select xmin from pg_trigger where tgrelid = id"                                              \
    " union all select xmin from pg_rewrite where ev_class = id"                                   \
    " union all select '1' from pg_index where indrelid = id and (indisunique or indisexclusion)"  \
    " union all select '1000' from pg_class where oid = id"                                        \
    " and (relpersistence = 'u' or relkind = 'f')) v(x)"

enum { TRIGGERS, BEFORE_INSERT, RULES, HAS_CHILDREN, USES_DEFAULTS, IS_BARE, BEHAVIOR_CELLS };

// Takes the table, its descendants and the written columns. In tgtype, 7 is BEFORE INSERT by row. A
// default depends on the sequences and the user's functions that it calls.
#define BEHAVIOR_SQL                                                                               \
    "with m(id, tree, written) as (select %s, %s, array[%s]),"                                     \
    " g as (select g.* from pg_trigger g, m where tgrelid = any (tree)),"                          \
    " own as (select * from g where not tgisinternal and tgenabled <> 'D'),"                       \
    " further as (select a.* from pg_attribute a, m where attrelid = id and attnum > 0"            \
    "  and not attisdropped and attgenerated = '' and attname::text <> all (written))"             \
    " select (select left(string_agg(distinct quote_ident(tgname), ', '), 150) from own),"         \
    " exists (select from own where tgtype & 7 = 7),"                                              \
    " exists (select from pg_rewrite where ev_class = id and ev_enabled <> 'D'),"                  \
    " cardinality(tree) > 1 and (select relkind = 'r' from pg_class where oid = id),"              \
    " exists (select from further where attidentity <> ''"                                         \
    "  or (select typdefault is not null from pg_type where oid = atttypid)"                       \
    "  or exists (select from pg_attrdef d join pg_depend on classid = d.tableoid"                 \
    "   and objid = d.oid where (adrelid, adnum) = (id, attnum) and deptype = 'n')),"              \
    " not exists (table further) and not exists (select from g where tgtype & 8 = 8) from m"

// Takes a condition and the table. In ev_type, 2 is UPDATE, 3 is INSERT and 4 is DELETE.
#define RULE_SQL                                                                                   \
    "select format('has the rule %%I, with which leat cannot tell whether a row is stored',"       \
    " rulename), format('drop rule %%I on %%s', rulename, ev_class::regclass)"                     \
    " from pg_rewrite, lateral (select ev_enabled in ('O', 'A')) x(fires)"                         \
    " where (%s) and ev_class = %s limit 1"

#define DURABILITY_SQL                                                                             \
    "select format(case relkind"                                                                   \
    " when 'f' then 'has the foreign partition %%s, which does not commit together with it'"       \
    " else 'would lose its rows in a crash of PostgreSQL, since %%s is unlogged' end,"             \
    " oid::regclass), case relkind when 'f' then (select"                                          \
    " format('alter table %%s detach partition %%s', inhparent::regclass, oid::regclass)"          \
    " from pg_inherits where inhrelid = oid)"                                                      \
    " else format('alter table %%s set logged', oid::regclass) end"                                \
    " from pg_class where oid = any (%s) and (relispartition or oid = %s)"                         \
    " and (relkind = 'f' or relkind = 'r' and relpersistence = 'u') limit 1"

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

// Runs a query of a problem and of the statement that solves it.
static int refuse_if(const struct target_table *t, const char *sql, struct pg_connection *conn,
                     struct arena *a, struct err *e)
{
    const char *cells[2];
    int rc = pg_conn_row(conn, sql, a, cells, 2, e);

    return rc <= 0 ? rc : target_table_needs(t, cells[0], cells[1], e);
}

// PostgreSQL allows no rules with ON CONFLICT, nor on an INSERT inside WITH.
static const char *refused_rules(const struct target_table *t, bool may_route)
{
    if (t->target->kind != FEED_APPEND)
        return "ev_type = '2' or fires and (ev_type = '3' or is_instead)";
    if (target_table_has_key(t))
        return "ev_type = '2' or fires and ev_type = '3'";
    if (t->behavior.triggers != NULL)
        return "fires and ev_type = '3'";
    return may_route ? "false" : "fires and ev_type = '3' and is_instead";
}

// Checking what a trigger has stored takes RETURNING, which needs the privilege to select.
static int inspect_append(struct target_table *t, const char *const *cells,
                          struct pg_connection *conn, struct arena *a, struct err *e)
{
    const char *unchecked = NULL;
    int rc = 0;

    if (*cells[HAS_CHILDREN] == 't' && (*cells[BEFORE_INSERT] == 't' || t->behavior.has_rules))
        unchecked = "may send rows to the tables that inherit from it. Use PARTITION BY instead";
    else if (*cells[BEFORE_INSERT] == 't')
        rc = pg_conn_row(
            conn,
            arena_printf(
                a,
                "select from unnest(array[%s]) c where not has_column_privilege(%s, c, 'select')",
                target_table_literals(t, false, a), t->relation),
            NULL, NULL, 0, e);
    if (rc < 0)
        return rc;
    if (rc == 1)
        unchecked = "may skip or change them. Grant the role select on the table";
    if (unchecked != NULL)
        t->warning = arena_printf(
            a, "leat cannot check the rows that it appends to %s, whose triggers or rules %s",
            t->target->table, unchecked);
    if (unchecked != NULL || *cells[BEFORE_INSERT] != 't')
        t->behavior.triggers = NULL;
    return refuse_if(t, arena_printf(a, DURABILITY_SQL, t->descendants, t->relation), conn, a, e);
}

int table_behavior_read(struct target_table *t, struct pg_connection *conn, struct arena *a,
                        struct err *e)
{
    const char *written = target_table_literals(t, false, a), *cells[BEHAVIOR_CELLS];
    struct table_behavior *b = &t->behavior;
    int rc = target_table_watch(t, arena_printf(a, SIGNATURE_SQL, t->descendants), conn, a, e);

    if (rc != 0)
        return rc;
    rc = pg_conn_row(conn, arena_printf(a, BEHAVIOR_SQL, t->relation, t->descendants, written), a,
                     cells, BEHAVIOR_CELLS, e);
    if (rc < 0)
        return rc;
    if (*cells[TRIGGERS] != 0 && !fail_switch("postgres_ignores_triggers"))
        b->triggers = cells[TRIGGERS];
    b->placeholders = "";
    b->has_rules = *cells[RULES] == 't';
    b->updates_first = *cells[USES_DEFAULTS] == 't' || *cells[BEFORE_INSERT] == 't';
    b->is_bare = *cells[IS_BARE] == 't' && *cells[TRIGGERS] == 0 && !b->has_rules;
    if (t->target->kind == FEED_APPEND)
        rc = inspect_append(t, cells, conn, a, e);
    else if (*cells[TRIGGERS] == 0) // a trigger could pass a placeholder on
        rc = pg_conn_row(conn,
                         arena_printf(a, PLACEHOLDERS_SQL, t->relation, t->descendants, written,
                                      target_table_literals(t, true, a)),
                         a, &b->placeholders, 1, e);
    if (rc < 0)
        return rc;
    return refuse_if(
        t, arena_printf(a, RULE_SQL, refused_rules(t, *cells[HAS_CHILDREN] == 't'), t->relation),
        conn, a, e);
}
