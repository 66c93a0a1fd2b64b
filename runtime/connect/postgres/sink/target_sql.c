// SPDX-License-Identifier: Apache-2.0
//
// Generates the statements that write a sink's table. Parameters have no declared types, so
// PostgreSQL parses each value as the type of its column.
#include "runtime/connect/postgres/sink/target_table.h"

bool target_table_has_key(const struct target_table *t)
{
    for (int i = 0; i < t->target->n_columns; i++)
        if (t->target->columns[i].key)
            return true;
    return false;
}

const char *target_table_columns(const struct target_table *t, bool only_key, const char *prefix,
                                 struct arena *a)
{
    struct buf list = BUF_EMPTY;

    for (int i = 0; i < t->target->n_columns; i++)
        if (!only_key || t->target->columns[i].key)
            buf_printf(&list, "%s%s%s", list.n > 0 ? ", " : "", prefix,
                       pg_conn_identifier(a, t->target->columns[i].name));
    return arena_move_str(a, &list);
}

const char *target_table_literals(const struct target_table *t, bool only_key, struct arena *a)
{
    struct buf list = BUF_EMPTY;

    for (int i = 0; i < t->target->n_columns; i++)
        if (!only_key || t->target->columns[i].key)
            buf_printf(&list, "%s%s", list.n > 0 ? ", " : "",
                       pg_conn_literal(a, t->target->columns[i].name));
    return arena_move_str(a, &list);
}

static const char *same_key(const struct target_table *t, struct arena *a)
{
    return arena_printf(a, "(%s) = (%s)", target_table_columns(t, true, "t.", a),
                        target_table_columns(t, true, "s.", a));
}

// Adds the calls of guards to a statement. The count makes it write all rows before the first call.
static const char *guarded(const char *sql, const char *calls, const char *join, struct arena *a)
{
    if (*calls == 0)
        return sql;
    return arena_printf(a,
                        "with leat_written as (%s returning t.*) select 1%s from leat_written s%s"
                        " where (select count(*) from leat_written) > 0",
                        sql, calls, join);
}

static const char *delete_where(const struct target_table *t, const char *condition,
                                struct arena *a)
{
    return guarded(arena_printf(a, "delete from %s t where %s", t->name, condition),
                   t->guards.on_delete, "", a);
}

static const char *parameters(const struct target_table *t, bool only_key, struct arena *a)
{
    struct buf list = BUF_EMPTY;

    for (int i = 0, n = 1; i < t->target->n_columns; i++)
        if (!only_key || t->target->columns[i].key)
            buf_printf(&list, "%s$%d", list.n > 0 ? ", " : "", n++);
    return arena_move_str(a, &list);
}

// Returns an INSERT of `rows`, which for a mirror updates the row with the same key. With
// `if_different` an equal row is left alone. Rows are compared as text, since json has no equality.
static const char *insert(const struct target_table *t, const char *rows, bool if_different,
                          struct arena *a)
{
    struct buf sql = BUF_EMPTY;
    int n = 0;

    buf_printf(&sql, "insert into %s as t (%s) overriding system value %s", t->name,
               target_table_columns(t, false, "", a), rows);
    if (target_table_has_key(t))
        buf_printf(&sql, " on conflict (%s) do%s", target_table_columns(t, true, "", a),
                   t->target->kind == FEED_APPEND ? " nothing" : "");
    if (t->target->kind == FEED_APPEND)
        return arena_move_str(a, &sql);
    for (int i = 0; i < t->target->n_columns; i++) {
        const char *name = pg_conn_identifier(a, t->target->columns[i].name);

        if (!t->target->columns[i].key)
            buf_printf(&sql, "%s %s = excluded.%s", n++ > 0 ? "," : " update set", name, name);
    }
    if (n == 0)
        buf_append_str(&sql, " nothing");
    else if (if_different)
        buf_printf(&sql, " where row(%s)::text <> row(%s)::text",
                   target_table_columns(t, false, "t.", a),
                   target_table_columns(t, false, "excluded.", a));
    // The join reads the statement's snapshot, which has the rows as they were.
    return guarded(arena_move_str(a, &sql), t->guards.on_update,
                   arena_printf(a, " join %s t on %s", t->name, same_key(t, a)), a);
}

static const char *is_in(const struct target_table *t, const char *from, struct arena *a)
{
    return arena_printf(a, "exists (select from %s s where %s)", from, same_key(t, a));
}

static const char *analyze(const struct target_table *t, const char *from, struct arena *a)
{
    return arena_printf(a, "analyze %s (%s)", from, target_table_columns(t, true, "", a));
}

static const char *remove_missing(const struct target_table *t, const char *from, struct arena *a)
{
    return delete_where(t, arena_printf(a, "not %s", is_in(t, from, a)), a);
}

// Selects the staged rows that the table lacks. ON CONFLICT alone would lock every equal row too.
static const char *differing_rows(const struct target_table *t, const char *from, struct arena *a)
{
    return arena_printf(a,
                        "select * from %s s where not exists (select from %s t"
                        " where %s and row(%s)::text = row(%s)::text)",
                        from, t->name, same_key(t, a), target_table_columns(t, false, "t.", a),
                        target_table_columns(t, false, "s.", a));
}

static const char *repeated_key(const struct target_table *t, const char *from, struct arena *a)
{
    const char *key = target_table_columns(t, true, "", a);

    return arena_printf(a, "select row(%s) from %s group by %s having count(*) > 1 limit 1", key,
                        from, key);
}

static int prepare_mirror(struct target_table *t, const char *values, struct pg_connection *conn,
                          struct arena *a, struct err *e)
{
    int id = t->target->index;
    const char *all = target_table_columns(t, false, "", a);
    const char *key = target_table_columns(t, true, "", a);
    const char *key_values = parameters(t, true, a);
    const char *rows = arena_printf(a, "pg_temp.leat_rows_%d", id);
    const char *keys = arena_printf(a, "pg_temp.leat_keys_%d", id);
    struct target_sql *s = &t->sql;

    s->differing = arena_printf(a, "leat_differing_%d", id);
    s->remove = arena_printf(a, "leat_remove_%d", id);
    s->list = arena_printf(a, "leat_list_%d", id);
    s->copy = arena_printf(a, "copy %s from stdin", rows);
    s->copy_keys = arena_printf(a, "copy %s from stdin", keys);
    s->merge = insert(t, arena_printf(a, "select * from %s", rows), false, a);
    s->analyze = analyze(t, rows, a);
    s->merge_differing = insert(t, differing_rows(t, rows, a), false, a);
    s->remove_unstaged = remove_missing(t, rows, a);
    s->remove_listed = delete_where(t, is_in(t, keys, a), a);
    s->remove_unlisted = arena_printf(a, "%s; %s", analyze(t, keys, a), remove_missing(t, keys, a));
    s->repeated_row = repeated_key(t, rows, a);
    s->repeated_key = repeated_key(t, keys, a);
    return pg_conn_run(
        conn,
        arena_printf(a,
                     "create temp table %s on commit delete rows as select %s from %s limit 0;"
                     "create temp table %s on commit delete rows as select %s from %s limit 0;"
                     "prepare %s as %s; prepare %s as %s;"
                     "prepare %s as insert into %s values (%s)",
                     rows, all, t->name, keys, key, t->name, s->differing,
                     insert(t, values, true, a), s->remove,
                     delete_where(t, arena_printf(a, "(%s) = (%s)", key, key_values), a), s->list,
                     keys, key_values),
        e);
}

int target_table_watch(struct target_table *t, const char *sql, struct pg_connection *conn,
                       struct arena *a, struct err *e)
{
    const char *value;
    int rc = pg_conn_row(conn, sql, a, &value, 1, e);

    t->watched =
        arena_printf(a, "%s or concat((%s)) <> %s", t->watched, sql, pg_conn_literal(a, value));
    return rc < 0 ? rc : 0;
}

// Prepared statements and temporary tables keep the types that the columns had, and PostgreSQL runs
// them on any table that has the name. So the session must notice DDL by itself.
static int prepare_altered(struct target_table *t, struct pg_connection *conn, struct arena *a,
                           struct err *e)
{
    t->sql.altered = arena_printf(a, "execute leat_altered_%d", t->target->index);
    return pg_conn_run(conn,
                       arena_printf(a,
                                    "prepare leat_altered_%d as select 'altered' from pg_attribute"
                                    " where attrelid = to_regclass(%s) and attnum > 0"
                                    " and not attisdropped"
                                    " having sum(xmin::text::bigint) is distinct from %lld%s",
                                    t->target->index, pg_conn_literal(a, t->name),
                                    (long long)t->xmin_sum, t->watched),
                       e);
}

int target_table_prepare(struct target_table *t, struct pg_connection *conn, struct arena *a,
                         struct err *e)
{
    const char *values = arena_printf(a, "values (%s)", parameters(t, false, a));

    t->sql.put = arena_printf(a, "leat_put_%d", t->target->index);
    t->sql.copy =
        arena_printf(a, "copy %s (%s) from stdin", t->name, target_table_columns(t, false, "", a));
    int rc = pg_conn_run(conn,
                         arena_printf(a, "%sprepare %s as %s", t->guards.create, t->sql.put,
                                      insert(t, values, false, a)),
                         e);
    if (rc == 0)
        rc = prepare_altered(t, conn, a, e);
    if (rc == 0 && t->target->kind != FEED_APPEND)
        rc = prepare_mirror(t, values, conn, a, e);
    return rc == 0 ? 0 : err_wrap(e, rc, "table %s", t->target->table);
}
