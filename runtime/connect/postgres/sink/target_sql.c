// SPDX-License-Identifier: Apache-2.0
//
// Generates the statements that write a sink's table. Parameters have no declared types, so
// PostgreSQL parses each value as the type of its column.
#include "runtime/connect/postgres/sink/target_table.h"

// Encloses the message of a failed check within the text of PostgreSQL's error.
#define CHECK_MESSAGE_MARK "<leat>"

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

// Selects the parameters with their columns' names and base types. A cast could cut a value, and
// would need a privilege on the type's schema.
static const char *parameter_row(const struct target_table *t, struct arena *a)
{
    struct buf sql = BUF_EMPTY;

    for (int i = 0; i < t->target->n_columns; i++) {
        const char *name = pg_conn_identifier(a, t->target->columns[i].name);

        buf_printf(&sql, "%s coalesce($%d, (null::%s).%s) as %s", i > 0 ? "," : "select", i + 1,
                   t->full_name, name, name);
    }
    return arena_move_str(a, &sql);
}

// Tests whether the stored row `t` has the values of `s`. They are compared as text, since json has
// no equality.
static const char *same_values(const struct target_table *t, struct arena *a)
{
    struct buf meant = BUF_EMPTY;

    for (int i = 0; i < t->target->n_columns; i++) {
        const char *name = pg_conn_identifier(a, t->target->columns[i].name);
        const struct column_type *type = &t->types[i];
        const char *padding = ""; // as from 1.5 to 1.50

        if (type->modifier >= 0 && !type->is_range)
            padding = arena_printf(a, "::%s%s", type->scalar_shown, type->is_array ? "[]" : "");
        buf_printf(&meant, "%ss.%s%s", i > 0 ? ", " : "", name, padding);
    }
    return arena_printf(a, "row(%s)::text = row(%s)::text", target_table_columns(t, false, "t.", a),
                        arena_move_str(a, &meant));
}

// Lists assignments from the row `from` to the columns outside the key.
static const char *assignments(const struct target_table *t, const char *from, struct arena *a)
{
    struct buf list = BUF_EMPTY;

    for (int i = 0; i < t->target->n_columns && t->target->kind != FEED_APPEND; i++) {
        const char *name = pg_conn_identifier(a, t->target->columns[i].name);

        if (!t->target->columns[i].key)
            buf_printf(&list, "%s%s = %s.%s", list.n > 0 ? ", " : "", name, from, name);
    }
    return arena_move_str(a, &list);
}

static const char *plain_insert(const struct target_table *t, const char *rows, struct arena *a)
{
    return arena_printf(a, "insert into %s as t (%s) overriding system value %s", t->name,
                        target_table_columns(t, false, "", a), rows);
}

// Joins the statement's snapshot, which has the rows as they were.
static const char *join_old_rows(const struct target_table *t, struct arena *a)
{
    return arena_printf(a, " join %s t on %s", t->name, same_key(t, a));
}

// Avoids ON CONFLICT, which evaluates defaults and insert triggers also for a row that it updates.
// The counts order the steps: the updates, which may free unique values, the inserts, the guards.
static const char *update_then_insert(const struct target_table *t, const char *rows,
                                      bool if_different, struct arena *a)
{
    const char *set = assignments(t, "s", a);
    const char *missing =
        arena_printf(a, "select * from leat_given s where not exists (select from %s t where %s)",
                     t->name, same_key(t, a));

    if (*set == 0)
        return arena_printf(a, "with leat_given as (%s) %s", rows, plain_insert(t, missing, a));
    const char *steps =
        arena_printf(a,
                     "with leat_given as not materialized (%s), leat_written as (update %s t set "
                     "%s from leat_given s where %s and not %s returning %s)",
                     rows, t->name, set, same_key(t, a), if_different ? same_values(t, a) : "false",
                     *t->guards.on_update != 0 ? "t.*" : "1");
    const char *add = arena_printf(a, "%s and (select count(*) from leat_written) >= 0",
                                   plain_insert(t, missing, a));
    if (*t->guards.on_update == 0)
        return arena_printf(a, "%s %s", steps, add);
    return arena_printf(a,
                        "%s, leat_added as (%s returning 1) select 1%s from leat_written s%s where "
                        "(select count(*) from leat_added) >= 0",
                        steps, add, t->guards.on_update, join_old_rows(t, a));
}

// Returns an INSERT of `rows`, or with NULL of the parameters, which for a mirror updates the row
// with the same key. With `if_different` an equal row is left alone.
static const char *insert(const struct target_table *t, const char *rows, bool if_different,
                          struct arena *a)
{
    if (t->behavior.updates_first && t->target->kind != FEED_APPEND)
        return update_then_insert(t, rows != NULL ? rows : parameter_row(t, a), if_different, a);
    const char *set = assignments(t, "excluded", a);
    const char *sql = plain_insert(
        t, rows != NULL ? rows : arena_printf(a, "values (%s)", parameters(t, false, a)), a);
    if (target_table_has_key(t))
        sql = arena_printf(a, "%s on conflict (%s) do %s%s", sql,
                           target_table_columns(t, true, "", a),
                           *set != 0 ? "update set " : "nothing", set);
    if (*set != 0 && if_different)
        sql = arena_printf(a, "%s where row(%s)::text <> row(%s)::text", sql,
                           target_table_columns(t, false, "t.", a),
                           target_table_columns(t, false, "excluded.", a));
    return guarded(sql, t->guards.on_update, join_old_rows(t, a), a);
}

// Returns a query that fails if `from` has a row. SQL has no RAISE, and a function would need
// further privileges, so it asks for a setting whose name is the message.
static const char *fail_if_any(const struct target_table *t, bool deletes, const char *from,
                               struct arena *a)
{
    const char *fault = t->target->is_exact
                            ? "skipped the row, or changed a column that the job writes"
                            : "skipped the row, or changed its key";
    const char *message = arena_printf(
        a,
        CHECK_MESSAGE_MARK
        "a trigger or rule has %s; change or drop it (the table has: %s)" CHECK_MESSAGE_MARK,
        deletes ? "kept a deleted row" : fault, t->behavior.triggers);

    return arena_printf(a, "select current_setting(%s) from %s", pg_conn_literal(a, message), from);
}

bool target_table_explain_check(struct err *e)
{
    char *begin = strstr(e->text, CHECK_MESSAGE_MARK);
    char *end = begin != NULL ? strstr(begin + 1, CHECK_MESSAGE_MARK) : NULL;

    if (end == NULL)
        return false;
    *end = 0;
    begin += strlen(CHECK_MESSAGE_MARK);
    memmove(e->text, begin, strlen(begin) + 1);
    return true;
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

// Tests whether the row `t` passes a check although it differs. Without RULE_EXACT_TARGETS it does
// if it was written since this transaction began, and the comparison reports it as drift.
static const char *is_exempt(const struct target_table *t)
{
    return t->target->is_exact ? "false" : "age(t.xmin) <= 0";
}

static const char *check_removed(const struct target_table *t, const char *condition,
                                 struct arena *a)
{
    return fail_if_any(
        t, true, arena_printf(a, "%s t where %s and not %s", t->name, condition, is_exempt(t)), a);
}

static const char *check_stored(const struct target_table *t, const char *from, struct arena *a)
{
    const char *skipped =
        arena_printf(a, "%s s where not exists (select from %s t where %s and (%s or %s))", from,
                     t->name, same_key(t, a), is_exempt(t), same_values(t, a));

    return fail_if_any(t, false, skipped, a);
}

// Sets a mirror's checks, and returns the SQL that prepares them. They are statements of their own,
// so they also see what AFTER triggers have done.
static const char *define_checks(struct target_table *t, const char *rows, const char *keys,
                                 struct arena *a)
{
    struct target_sql *s = &t->sql;

    if (t->behavior.triggers == NULL)
        return "";
    s->check_put = arena_printf(a, "leat_check_put_%d", t->target->index);
    s->check_remove = arena_printf(a, "leat_check_remove_%d", t->target->index);
    s->check_merge = check_stored(t, rows, a);
    s->check_unstaged = check_removed(t, arena_printf(a, "not %s", is_in(t, rows, a)), a);
    s->check_listed = check_removed(t, is_in(t, keys, a), a);
    s->check_unlisted = check_removed(t, arena_printf(a, "not %s", is_in(t, keys, a)), a);
    const char *has_key = arena_printf(a, "(%s) = (%s)", target_table_columns(t, true, "", a),
                                       parameters(t, true, a));
    return arena_printf(a, "; prepare %s as %s; prepare %s as %s", s->check_put,
                        check_stored(t, arena_printf(a, "(%s)", parameter_row(t, a)), a),
                        s->check_remove, check_removed(t, has_key, a));
}

static const char *define_check_unique(struct target_table *t, struct arena *a)
{
    t->sql.check_unique = arena_printf(a, "leat_check_unique_%d", t->target->index);
    return arena_printf(a,
                        "; prepare %s as select current_setting('a duplicate') from %s s, %s t"
                        " where (%s) = (%s) and (%s) and not %s",
                        t->sql.check_unique, t->name, t->name,
                        target_table_columns(t, true, "s.", a), parameters(t, true, a),
                        t->behavior.duplicates, same_key(t, a));
}

// Sets `vacate` or `check_unique`, and returns the SQL that prepares it.
static const char *define_swap(struct target_table *t, struct arena *a)
{
    const struct table_behavior *b = &t->behavior;

    if (!b->is_bare && *b->placeholders == 0)
        return *b->deferrable != 0 ? define_check_unique(t, a) : "";
    t->sql.vacate = arena_printf(a, "leat_vacate_%d", t->target->index);
    return arena_printf(a, "; prepare %s as %s (%s) s where %s", t->sql.vacate,
                        b->is_bare
                            ? arena_printf(a, "delete from %s t using", t->name)
                            : arena_printf(a, "update %s t set %s from", t->name, b->placeholders),
                        parameter_row(t, a), same_key(t, a));
}

static int prepare_mirror(struct target_table *t, struct pg_connection *conn, struct arena *a,
                          struct err *e)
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
    s->select_unlisted = arena_printf(a, "select %s from %s t where not %s and row(%s) is not null",
                                      key, t->name, is_in(t, keys, a), key);
    s->repeated_row = repeated_key(t, rows, a);
    s->repeated_key = repeated_key(t, keys, a);
    return pg_conn_run(
        conn,
        arena_printf(a,
                     "create temp table %s on commit delete rows as select %s from %s limit 0;"
                     "create temp table %s on commit delete rows as select %s from %s limit 0;"
                     "prepare %s as %s; prepare %s as %s;"
                     "prepare %s as insert into %s values (%s)%s%s",
                     rows, all, t->name, keys, key, t->name, s->differing, insert(t, NULL, true, a),
                     s->remove, delete_where(t, arena_printf(a, "(%s) = (%s)", key, key_values), a),
                     s->list, keys, key_values, define_checks(t, rows, keys, a), define_swap(t, a)),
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
    t->sql.put = arena_printf(a, "leat_put_%d", t->target->index);
    t->sql.copy =
        arena_printf(a, "copy %s (%s) from stdin", t->name, target_table_columns(t, false, "", a));
    int rc = pg_conn_run(conn,
                         arena_printf(a, "%sprepare %s as %s", t->guards.create, t->sql.put,
                                      insert(t, NULL, false, a)),
                         e);
    if (rc == 0)
        rc = prepare_altered(t, conn, a, e);
    if (rc == 0 && t->target->kind != FEED_APPEND)
        rc = prepare_mirror(t, conn, a, e);
    if (rc == LEAT_ESQL && t->behavior.has_rules && strcmp(pg_conn_sqlstate(conn), "0A000") == 0) {
        (void)err_wrap(
            e, rc, "table %s has a rule that has to be dropped or become a trigger (it has: %s)",
            t->target->table, t->behavior.triggers);
        return LEAT_ESCHEMA;
    }
    return rc == 0 ? 0 : err_wrap(e, rc, "table %s", t->target->table);
}
