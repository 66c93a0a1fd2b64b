// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/referential_actions.h"

#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"

enum action_cell {
    NAME,
    EVENT,
    RULE,
    PARENT_NAME,
    CHILD_NAME,
    PARENT,     // the index of the referenced mirror, or ""
    CHILD,      // the index of the mirror that writes the referencing columns, or ""
    SCAN,       // selects the rows that reference the row `o`
    CHANGED,    // tests whether the rows `t` and `s` differ in the referenced columns
    UPDATABLE,  // whether a referenced column is outside the mirror's key
    UNWRITTEN,  // a stored column that the child's mirror does not write, or ""
    MIRRORED,   // whether any sink has mirrored into the child
    OID,        // the constraint, as "<oid>"
    DEPENDENTS, // the constraints with an ON UPDATE action that reference the referencing columns
    GRANT,      // the statement that lets the role run SCAN, or "" if it may
    ACTION_CELLS
};

// Selects a row for each action into or out of a mirror. Takes the rows of `m`. The copies of a
// constraint that PostgreSQL creates for partitions are left out.
#define ACTIONS_SQL                                                                                \
    "with m(i, id, written, keys) as (values %s),"                                                 \
    " below as (select m.*, relid from m, lateral (select id"                                      \
    "  union select relid from pg_partition_tree(id)) x(relid)),"                                  \
    " around as (table below union select m.*, relid from m, pg_partition_ancestors(id))"          \
    " select quote_ident(conname), event,"                                                         \
    " case rule when 'c' then 'CASCADE' when 'n' then 'SET NULL' else 'SET DEFAULT' end,"          \
    " confrelid::regclass, conrelid::regclass, p.i,"                                               \
    " case when referencing <@ c.written then c.i end,"                                            \
    " format('select from %%s %%s c where %%s', case relkind when 'r' then 'only' end,"            \
    "  conrelid::regclass, matches), changed, not referenced <@ p.keys,"                           \
    " (select quote_ident(attname) from pg_attribute where attrelid = conrelid and attnum > 0"     \
    "  and not attisdropped and attgenerated = '' and attname::text <> all (c.written)"            \
    "  order by attname::text <> all (referencing), attnum limit 1),"                              \
    " c.i is null and exists (select from leat_progress"                                           \
    "  where mirrors ? (relnamespace::regnamespace || '.' || quote_ident(relname))),"              \
    " '<' || k.oid || '>', (select string_agg('<' || d.oid || '>', '') from pg_constraint d"       \
    "  where d.confupdtype in ('c', 'n', 'd') and (d.confrelid = k.conrelid"                       \
    "  or d.confrelid in (select relid from around where i = c.i)) and exists (select"             \
    "  from pg_attribute where attrelid = d.confrelid and attnum = any (d.confkey)"                \
    "  and attname::text = any (referencing))),"                                                   \
    " case when not has_schema_privilege(relnamespace, 'usage') then"                              \
    "  format('grant usage on schema %%s to %%I', relnamespace::regnamespace, current_user)"       \
    "  when hidden is not null then"                                                               \
    "  format('grant select (%%s) on %%s to %%I', hidden, conrelid::regclass, current_user) end"   \
    " from pg_constraint k join pg_class r on r.oid = conrelid"                                    \
    " left join around p on p.relid = confrelid left join around c on c.relid = conrelid"          \
    "  and (p.i is null or (c.i, c.relid) in (select i, relid from below)),"                       \
    " lateral (values ('DELETE', confdeltype), ('UPDATE', confupdtype)) v(event, rule),"           \
    " lateral (select array_agg(f.attname::text), array_agg(t.attname::text),"                     \
    "  string_agg(format('o.%%I operator(%%s.%%s) c.%%I', t.attname, oprnamespace::regnamespace,"  \
    "   oprname, f.attname) || case when t.attcollation not in (0, f.attcollation)"                \
    "   then ' collate ' || t.attcollation::regcollation else '' end, ' and '),"                   \
    "  string_agg(format('row(t.%%1$I)::text <> row(s.%%1$I)::text', t.attname), ' or '),"         \
    "  string_agg(quote_ident(f.attname), ', ')"                                                   \
    "   filter (where not has_column_privilege(conrelid, f.attnum, 'select'))"                     \
    "  from unnest(conkey, confkey, conpfeqop) u(fk, pk, op) join pg_operator o on o.oid = op"     \
    "  join pg_attribute f on (f.attrelid, f.attnum) = (conrelid, fk)"                             \
    "  join pg_attribute t on (t.attrelid, t.attnum) = (confrelid, pk))"                           \
    "  x(referencing, referenced, matches, changed, hidden)"                                       \
    " where contype = 'f' and conparentid = 0 and rule in ('c', 'n', 'd')"                         \
    " and coalesce(p.i, c.i) is not null order by k.oid, event"

// The ON DELETE or the ON UPDATE clause of one foreign key.
struct action {
    const char *cells[ACTION_CELLS];
    const char *shown;
    int parent, child; // as PARENT and CHILD; -1: none
    bool on_delete, cascades;
    bool can_start; // whether a statement of the sink can start the action, perhaps through others
    // The action, this one or one that it starts, whose changes a resync cannot undo. NULL: this
    // action is repairable.
    const struct action *obstacle;
};

struct action_list {
    struct arena *arena;
    struct action *items;
    size_t n, cap;
};

static int mirror_index(const char *cell)
{
    return *cell != 0 ? (int)strtol(cell, NULL, 10) : -1;
}

// Tests whether the action only keeps the application's references pointing at the same rows.
static bool is_harmless(const struct action *x)
{
    return !x->on_delete && x->cascades && x->child < 0 && *x->cells[MIRRORED] != 't' &&
           *x->cells[DEPENDENTS] == 0;
}

static int add_action(void *arg, const struct bytes *cells, int n, struct err *e)
{
    struct action_list *l = arg;
    struct action x = {0};
    const char **c = x.cells;

    if (n != ACTION_CELLS)
        return err_set(e, LEAT_EPROTO, "the server returned %d columns, not %d", n, ACTION_CELLS);
    for (int i = 0; i < n; i++)
        c[i] = cells[i].n > 0 ? (const char *)arena_copy(l->arena, cells[i]).p : "";
    x.shown = arena_printf(l->arena, "foreign key %s (ON %s %s)", c[NAME], c[EVENT], c[RULE]);
    x.parent = mirror_index(c[PARENT]);
    x.child = mirror_index(c[CHILD]);
    x.on_delete = strcmp(c[EVENT], "DELETE") == 0;
    x.cascades = strcmp(c[RULE], "CASCADE") == 0;
    x.can_start = x.parent >= 0 && (x.on_delete || *c[UPDATABLE] == 't');
    if (!is_harmless(&x))
        ARRAY_PUSH(l->items, l->n, l->cap, x);
    return 0;
}

static int list_actions(struct sink_session *s, struct action_list *l, struct err *e)
{
    struct arena *a = &s->arena;
    struct buf mirrors = BUF_EMPTY;
    int rc = 0;

    for (int i = 0; i < s->feed->n_mirrors && rc == 0; i++) {
        struct target_table *t = &s->tables[i];

        buf_printf(&mirrors, "%s(%d, %s, array[%s], array[%s])", i > 0 ? ", " : "", i, t->relation,
                   target_table_literals(t, false, a), target_table_literals(t, true, a));
        // A foreign key has triggers on both tables. pg_constraint has no index for one side.
        rc = target_table_watch(t,
                                arena_printf(a,
                                             "select sum(oid::bigint) from pg_trigger"
                                             " where tgrelid = any (%s) and tgconstrrelid <> 0",
                                             t->family),
                                s->conn, a, e);
    }
    const char *sql = arena_printf(a, ACTIONS_SQL, arena_move_str(a, &mirrors));
    return rc == 0 ? pg_conn_rows(s->conn, sql, add_action, l, e) : rc;
}

// Tests whether the changes that `x` makes can start `next`.
static bool starts(const struct action *x, const struct action *next)
{
    if (x->parent < 0 || x->child < 0 || next->parent != x->child)
        return false;
    if (x->on_delete && x->cascades)
        return next->on_delete;
    return !next->on_delete && strstr(x->cells[DEPENDENTS], next->cells[OID]) != NULL;
}

// Ranks obstacles, so that a message names another table rather than a mirror's further column.
static int severity(const struct action *obstacle)
{
    return obstacle == NULL ? 0 : obstacle->child >= 0 ? 1 : 2;
}

static void follow_chains(struct action_list *l)
{
    for (size_t i = 0; i < l->n; i++) {
        struct action *x = &l->items[i];

        if (x->child < 0 || (x->on_delete && x->cascades && *x->cells[UNWRITTEN] != 0))
            x->obstacle = x;
    }
    for (bool changed = true; changed;) {
        changed = false;
        for (size_t i = 0; i < l->n * l->n; i++) {
            struct action *x = &l->items[i / l->n], *next = &l->items[i % l->n];

            if (!x->can_start || !starts(x, next))
                continue;
            bool inherits = severity(next->obstacle) > severity(x->obstacle);
            changed = changed || !next->can_start || inherits;
            next->can_start = true;
            x->obstacle = inherits ? next->obstacle : x->obstacle;
        }
    }
}

static bool awaits_parent(const struct action_list *l, const bool *placed, int mirror)
{
    for (size_t i = 0; i < l->n; i++) {
        const struct action *x = &l->items[i];

        if (x->can_start && x->child == mirror && x->parent != mirror && !placed[x->parent])
            return true;
    }
    return false;
}

// Sorts the mirrors topologically. The order of the job file breaks ties and cycles.
static void sort_mirrors(struct sink_session *s, const struct action_list *l)
{
    int n = s->feed->n_mirrors;
    bool *placed = arena_zalloc(&s->arena, (size_t)n * sizeof *placed);

    s->order = arena_alloc(&s->arena, (size_t)n * sizeof *s->order);
    for (int k = 0; k < n; k++) {
        int first = 0, ready = -1;

        for (int i = n - 1; i >= 0; i--) {
            first = placed[i] ? first : i;
            ready = placed[i] || awaits_parent(l, placed, i) ? ready : i;
        }
        s->order[k] = ready >= 0 ? ready : first;
        placed[s->order[k]] = true;
    }
}

static const char *describe_loss(const struct action *x, struct arena *a)
{
    const char *column = x->cells[UNWRITTEN];

    return arena_printf(a, "%s rows of %s, %s", x->on_delete && x->cascades ? "delete" : "change",
                        x->cells[CHILD_NAME],
                        *column != 0
                            ? arena_printf(a, "whose column %s leat does not write", column)
                        : x->child < 0 ? "which this sink does not mirror"
                                       : "which the job still has");
}

// Never advises a deletion in PostgreSQL, where no guard would stop the actions that it starts.
static const char *guard_message(const struct action *x, struct arena *a)
{
    const struct action *end = x->obstacle != NULL ? x->obstacle : x;
    const char *child = x->cells[CHILD_NAME];
    const char *cause = end == x ? arena_printf(a, "%s would", x->shown)
                                 : arena_printf(a, "%s leads through %s to %s, which could",
                                                x->shown, child, end->shown);
    const char *advice =
        x->child >= 0
            ? arena_printf(
                  a, "In the job, not in PostgreSQL, move or delete the rows of %s that reference",
                  child)
            : arena_printf(a, "Have their writer update the rows of %s so that none references",
                           child);

    return arena_printf(a, "%s %s. %s the %s row of %s, or drop foreign key %s", cause,
                        describe_loss(end, a), advice, x->on_delete ? "deleted" : "updated",
                        x->cells[PARENT_NAME], x->cells[NAME]);
}

static const char *guard_body(const struct action *x, struct arena *a)
{
    const char *message = guard_message(x, a);
    bool repairable = x->obstacle == NULL;

    return arena_printf(
        a,
        "begin if %s and exists (%s) then raise using errcode = '%s', message = %s; end if;"
        " return 1; end",
        repairable ? "current_setting('" REPAIR_SETTING "', true) is distinct from 'on'" : "true",
        x->cells[SCAN], repairable ? REPAIRABLE_SQLSTATE : "23503", pg_conn_literal(a, message));
}

// The function takes a record, since the table's row type would keep it from being dropped.
static int add_guard(struct sink_session *s, const struct action *x, size_t id, struct err *e)
{
    struct target_guards *g = &s->tables[x->parent].guards;
    struct arena *a = &s->arena;
    const char *name = arena_printf(a, "pg_temp.leat_guard_%zu", id);

    if (x->obstacle == NULL)
        s->tables[x->child].guards.repaired_after = x->shown;
    if (!x->on_delete && *x->cells[UPDATABLE] != 't')
        return 0;
    if (*x->cells[GRANT] != 0)
        return err_set(e, LEAT_ESCHEMA,
                       "the role cannot see which rows of %s the %s would change; in PostgreSQL, "
                       "run: %s",
                       x->cells[CHILD_NAME], x->shown, x->cells[GRANT]);
    s->has_guards = true;
    g->references_itself = g->references_itself || x->child == x->parent;
    g->create =
        arena_printf(a, "%screate function %s(o record) returns int language plpgsql as %s;",
                     g->create, name, pg_conn_literal(a, guard_body(x, a)));
    if (x->on_delete)
        g->on_delete = arena_printf(a, "%s, count(%s(s.*))", g->on_delete, name);
    else
        g->on_update = arena_printf(a, "%s, count(%s(t.*)) filter (where %s)", g->on_update, name,
                                    x->cells[CHANGED]);
    return 0;
}

// Warns of an action that other writers start. That is right if the job makes the same change.
static void warn_of(struct sink_session *s, const struct action *x)
{
    sink_session_warn(s, CODE("target-table-unsafe"),
                      arena_printf(&s->arena,
                                   "%s lets the writers of %s change the mirror %s, which causes "
                                   "drift. Unless the job makes the same changes, drop "
                                   "the foreign key, and run `leat outbox repair`",
                                   x->shown, x->cells[PARENT_NAME], x->cells[CHILD_NAME]));
}

int referential_actions_read(struct sink_session *s, struct err *e)
{
    struct action_list l = {.arena = &s->arena};

    if (s->feed->n_mirrors == 0)
        return 0;
    int rc = fail_switch("postgres_ignores_actions") ? 0 : list_actions(s, &l, e);
    follow_chains(&l);
    sort_mirrors(s, &l);
    for (size_t i = 0; i < l.n && rc == 0; i++) {
        const struct action *x = &l.items[i];

        if (x->can_start)
            rc = add_guard(s, x, i, e);
        else if (x->parent < 0 && (x->child >= 0 || (x->on_delete && x->cascades)))
            warn_of(s, x);
    }
    heap_free(l.items);
    return rc;
}
