// SPDX-License-Identifier: Apache-2.0
//
// The verbs of ctx.db: Lua arguments to one prepared action and its values.
//
// An action is prepared once per (table, verb, columns) and kept in a cache that hangs on the
// tables object (tables.attachment, NULL in a fresh one), so that a job that is reopened never
// meets the actions of its predecessor. The caches themselves belong to the script.
//
// Columns come out of a Lua table sorted by name, so the same set of columns is the same action
// however it was written.
#include "runtime/base/diagnostic.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/plan/fn.h"
#include "runtime/engine/class.h"
#include "runtime/engine/table.h"
#include "scripts/host/context.h"
#include "runtime/base/suggest.h"
#include "scripts/host/restored_nulls.h"
#include "scripts/host/table_writes.h"
#include "scripts/sandbox/values.h"
#include "scripts/sandbox/watchdog.h"

#define COLUMNS_MAX 64

struct action_cache {
    struct action_cache *next; // the cache of an older tables object
    struct tables *tables;
    struct hashmap actions; // verb, table, columns -> struct table_action
    struct buf name;        // the key of the last lookup in `actions`
    struct table_writes *replayed; // the failed writes that Lua is repeating; NULL: none
};

struct verb_call {
    struct tables *tables;
    int table;
    int n_key, n_cells;
    struct bytes key_names[COLUMNS_MAX], cell_names[COLUMNS_MAX];
    struct value key[COLUMNS_MAX], cells[COLUMNS_MAX];
};

void actions_free(struct action_cache *c)
{
    while (c != NULL) {
        struct action_cache *next = c->next;
        hashmap_deinit(&c->actions);
        buf_deinit(&c->name);
        heap_free(c);
        c = next;
    }
}

static struct action_cache *cache_of(struct host *h, struct tables *t)
{
    struct action_cache *c = t->attachment;

    if (c == NULL) {
        c = heap_zalloc(sizeof(*c));
        hashmap_init(&c->actions, 0);
        c->tables = t;
        c->next = h->actions;
        h->actions = c;
        t->attachment = c;
    }
    return c;
}

static const char *table_name(struct host *h, int table)
{
    return h->plan->tables[table].name;
}

static struct tables *current_tables(lua_State *L)
{
    struct fn_call *c = host_of(L)->call;

    if (c == NULL || c->tables == NULL)
        luaL_error(L, "ctx.db is only available while a function handles a record");
    return c->tables;
}

// Raises with a suggestion if the table has no such column.
static void check_columns(lua_State *L, const struct verb_call *v, const struct bytes *names, int n)
{
    const char *const *columns, *const *types;
    int n_columns = v->tables->ops->columns(v->tables, v->table, &columns, &types);

    for (int i = 0; i < n; i++) {
        struct suggestion s = {.name = (const char *)names[i].p};
        int k = 0;

        while (k < n_columns && !bytes_eq_str(names[i], columns[k]))
            k++;
        if (k < n_columns)
            continue;
        for (k = 0; k < n_columns; k++)
            suggest(&s, columns[k]);
        luaL_error(L, "table %s has no column '%s'%s", table_name(host_of(L), v->table), s.name,
                   suggest_text(&s));
    }
}

// The members of an object as names and values.
static int take_columns(lua_State *L, const struct verb_call *v, const struct value *object,
                        struct bytes *names, struct value *values)
{
    struct fn_call *c = host_of(L)->call;
    struct value_iter it;
    struct err e = {0};
    int n = 0, rc;

    value_iter_init(&it, object, c->arena);
    while (n < COLUMNS_MAX && (rc = value_iter_token(&it, &names[n], &values[n], &e)) == 1) {
        names[n] = arena_copy(c->arena, names[n]); // NUL-terminated, for messages
        n++;
    }
    if (n == COLUMNS_MAX)
        luaL_error(L, "more than %d columns in one call", COLUMNS_MAX - 1);
    if (rc < 0)
        host_raise_err(L, &e);
    check_columns(L, v, names, n);
    return n;
}

static void take_cells(lua_State *L, int i, enum table_verb verb, struct verb_call *v)
{
    struct value object;

    if (lua_type(L, i) != LUA_TTABLE && lua_type(L, i) != LUA_TUSERDATA)
        luaL_error(L, "ctx.db.%s: expected a table of columns, got %s",
                   table_name(host_of(L), v->table), luaL_typename(L, i));
    value_take_moved(L, i, host_of(L)->call->arena, &object);
    if (!value_is_object(&object))
        luaL_error(L, "ctx.db.%s: expected columns by name: {column = value}",
                   table_name(host_of(L), v->table));
    restored_nulls_add_columns(host_of(L)->nulls, host_of(L)->call, v->table, verb, &object);
    v->n_cells = take_columns(L, v, &object, v->cell_names, v->cells);
}

// Warns once if a blob column gets the base64 of a captured bytea. Decoding it would be wrong for a
// table whose stored keys are such letters.
static void warn_of_base64(struct host *h, int table, const struct bytes *names,
                           const struct value *values, int n)
{
    const struct plan_table *t = &h->plan->tables[table];

    for (int i = 0; i < n && !h->has_warned_of_base64 && t->row != NULL; i++) {
        const struct type *column = type_member(t->row, names[i]);

        if (column == NULL || column->kind != TYPE_BYTES ||
            !origins_is_base64(&h->origins, &values[i]))
            continue;
        h->has_warned_of_base64 = true;
        warn_job(CODE("base64-in-blob"), h->plan->job,
                 "ctx.db.%s: the blob column %.*s gets the base64 of a binary field, not its "
                 "bytes. Decode it with unbase64",
                 t->name, BYTES_FMT(names[i]));
    }
}

// A scalar for a primary key of one column, {a = …, b = …} for more. In the primary key's order.
static void take_key(lua_State *L, int i, struct verb_call *v)
{
    const char *const *primary;
    int n = v->tables->ops->primary_key(v->tables, v->table, &primary);
    struct fn_call *c = host_of(L)->call;
    struct err e = {0};
    struct value key;

    value_take_moved(L, i, c->arena, &key);
    if (value_is_nil(&key))
        host_raise_class(L, LEAT_EKEY, "ctx.db.%s: the key is nil",
                         table_name(host_of(L), v->table));
    if (n < 1 || n > COLUMNS_MAX)
        luaL_error(L, "ctx.db.%s: its primary key is not known", table_name(host_of(L), v->table));
    if (n > 1 && !value_is_object(&key))
        luaL_error(L,
                   "ctx.db.%s: its primary key has %d columns: give them by name, as in {%s = ...}",
                   table_name(host_of(L), v->table), n, primary[0]);
    v->n_key = n;
    for (int k = 0; k < n; k++) {
        v->key_names[k] = bytes_str(primary[k]);
        v->key[k] = key;
        if (value_is_object(&key) &&
            value_member_token(&key, v->key_names[k], c->arena, &v->key[k], &e))
            host_raise_err(L, &e);
        if (value_is_nil(&v->key[k]))
            host_raise_class(L, LEAT_EKEY, "ctx.db.%s: column '%s' of the key is nil",
                             table_name(host_of(L), v->table), primary[k]);
    }
    if (!bytes_is_null(c->event->binary_fields))
        warn_of_base64(host_of(L), v->table, v->key_names, v->key, n);
}

struct table_action *actions_find(struct tables *t, const struct table_shape *shape)
{
    struct action_cache *cache = t->attachment;
    int head[] = {(int)shape->verb, shape->table};

    if (cache == NULL)
        return NULL;
    cache->name.n = 0;
    buf_append(&cache->name, head, sizeof head);
    for (int i = 0; i < shape->n_cells; i++) {
        buf_append(&cache->name, &shape->columns[i].n, sizeof shape->columns[i].n);
        buf_append_bytes(&cache->name, shape->columns[i]);
    }
    return hashmap_get(&cache->actions, buf_bytes(&cache->name));
}

static struct table_action *action_of(lua_State *L, struct verb_call *v, enum table_verb verb)
{
    struct action_cache *cache = cache_of(host_of(L), v->tables);
    struct table_action *a;
    struct err e;
    struct table_shape shape = {.table = v->table,
                                .verb = verb,
                                .key_columns = v->key_names,
                                .n_key = v->n_key,
                                .columns = v->cell_names,
                                .n_cells = v->n_cells};

    a = actions_find(v->tables, &shape);
    if (a != NULL)
        return a;
    if (host_of(L)->plan->tables[v->table].broadcast)
        luaL_error(L,
                   "ctx.db.%s can only be read: every shard has its own copy of the whole table, "
                   "and only this one would change. Write to another table",
                   table_name(host_of(L), v->table));
    err_clear(&e);
    if (v->tables->ops->prepare(v->tables, &shape, &a, &e) != 0)
        host_raise_err(L, &e);
    (void)hashmap_put(&cache->actions, buf_bytes(&cache->name), a);
    return a;
}

void actions_run(lua_State *L, int table, int verb)
{
    struct verb_call v; // not zeroed: it has 5 KB
    struct table_writes *replayed;
    struct table_action *a;
    struct err e;
    bool keyed = verb != VERB_INSERT && verb != VERB_PUT;

    v.tables = current_tables(L);
    v.table = table;
    v.n_key = v.n_cells = 0;
    replayed = cache_of(host_of(L), v.tables)->replayed;
    if (replayed != NULL) {
        if (replayed->n_skipped-- == 0)
            host_raise_err(L, &replayed->error);
        return;
    }
    lua_settop(L, 3);
    if (keyed)
        take_key(L, 2, &v);
    if (verb != VERB_DELETE)
        take_cells(L, keyed ? 3 : 2, (enum table_verb)verb, &v);
    if (!bytes_is_null(host_of(L)->call->event->binary_fields))
        warn_of_base64(host_of(L), table, v.cell_names, v.cells, v.n_cells);
    a = action_of(L, &v, (enum table_verb)verb);
    err_clear(&e);
    if (v.tables->ops->run(a, v.key, v.cells, NULL, &e) != 0)
        host_raise_err(L, &e);
}

// Lua may repeat the read, which neither a dry run nor a probe may see.
const struct value *actions_read(struct fn_call *c, int table, const struct value *key,
                                 struct table_writes *w)
{
    struct tables *t = c->tables;

    if (key == NULL || w->n > 0 || w->n_rows == TABLE_READS_MAX || t->tap != NULL ||
        (t->trace != NULL && t->trace->expects_rollback) || !bytes_is_null(c->event->binary_fields))
        return NULL;
    struct value *row = &w->rows[w->n_rows++];
    const char *const *names;
    int n = t->ops->primary_key(t, table, &names);

    *row = VALUE_OF_MISSING;
    err_clear(&w->error);
    int rc = t->ops->get(t, table, key, n, c->arena, row, &w->error);
    w->read_error = class_of(rc) == 0 ? rc : 0;
    return rc == 0 ? row : NULL;
}

bool actions_run_writes(struct host *h, struct tables *t, struct table_writes *w)
{
    int rc = 0;

    err_clear(&w->error);
    watchdog_enter(h->watchdog, h->L);
    for (int i = 0; i < w->n && rc == 0; i++) {
        w->n_skipped = i;
        rc = t->ops->run(w->list[i].action, w->list[i].key, w->list[i].cells, NULL, &w->error);
        if (rc == 0 && watchdog_expired(h->watchdog))
            rc = err_set(&w->error, LEAT_EBUDGET, "runs longer than its time limit");
    }
    watchdog_leave(h->watchdog);
    if (lua_gethook(h->L) != NULL) // the watchdog has armed it for a run that is over
        lua_sethook(h->L, NULL, 0, 0);
    if (rc != 0)
        cache_of(h, t)->replayed = w;
    return rc == 0;
}

void actions_end_replay(struct tables *t)
{
    ((struct action_cache *)t->attachment)->replayed = NULL;
}

// A read of a materialized view may refresh it for the writes of earlier records. That must not
// use up this record's time.
void actions_get(lua_State *L, int table)
{
    struct verb_call v = {.tables = current_tables(L), .table = table};
    struct arena *arena = host_of(L)->call->arena;
    struct value row = VALUE_OF_MISSING;
    bool is_view = host_of(L)->plan->tables[table].select != NULL;
    struct table_writes *replayed = cache_of(host_of(L), v.tables)->replayed;
    struct err e = {0};

    if (replayed != NULL) {
        ASSERT(replayed->n_replayed < replayed->n_rows);
        value_push_copy(L, &replayed->rows[replayed->n_replayed++], arena);
        return;
    }
    if (is_view && host_of(L)->plan->tables[table].n_key == 0)
        luaL_error(L, "ctx.db.%s: the view declares no key: add one, or use ctx.db:sql",
                   table_name(host_of(L), table));
    lua_settop(L, 2);
    take_key(L, 2, &v);
    if (is_view)
        watchdog_begin_deferred(host_of(L)->watchdog);
    int rc = v.tables->ops->get(v.tables, table, v.key, v.n_key, arena, &row, &e);
    if (is_view)
        watchdog_end_deferred(host_of(L)->watchdog);
    if (rc != 0)
        host_raise_err(L, &e);
    value_push_copy(L, &row, arena);
}

static bool has_materialized_views(const struct plan *p)
{
    for (int i = 0; i < p->n_tables; i++)
        if (p->tables[i].select != NULL)
            return true;
    return false;
}

// Reads the values of a statement: one table, or else the list of all arguments from `first` on.
static struct value sql_values(lua_State *L, int first, struct arena *a)
{
    int n = lua_gettop(L) - first + 1;
    struct value head = VALUE_OF_MISSING;

    if (!lua_isnoneornil(L, first))
        value_take(L, first, a, &head);
    if (n == 0 || value_is_object(&head) || value_is_array(&head))
        return head;

    struct value_array *list = arena_zalloc(a, sizeof *list);
    list->items = arena_zalloc(a, (size_t)n * sizeof *list->items);
    list->n = (size_t)n;
    list->items[0] = head;
    for (int i = 1; i < n; i++)
        if (!lua_isnil(L, first + i))
            value_take(L, first + i, a, &list->items[i]);
    return (struct value){.type = VALUE_ARRAY, .array = list};
}

void actions_sql(lua_State *L)
{
    struct tables *t = current_tables(L);
    struct arena *arena = host_of(L)->call->arena;
    struct value rows = VALUE_OF_MISSING;
    struct err e = {0};

    host_check_results(L);
    (void)luaL_checkstring(L, 2);
    struct value params = sql_values(L, 3, arena);
    if (has_materialized_views(host_of(L)->plan))
        watchdog_begin_deferred(host_of(L)->watchdog);
    int rc = t->ops->sql(t, lua_bytes(L, 2), &params, arena, &rows, &e);
    watchdog_end_deferred(host_of(L)->watchdog);
    if (rc != 0)
        host_raise_err(L, &e);
    value_push_copy(L, &rows, arena);
}
