// SPDX-License-Identifier: Apache-2.0
//
// ctx and ctx.db as a function sees them:
//
//   ctx.key .time .now .topic .partition .offset .headers      the record
//   ctx:emit(value, {key = …})                                 one more result, in order
//   ctx:retry "why"                                            class missing: tried again later
//   ctx.state  ctx:timer(name, at)  ctx:cancel(name)           in :process: what the key keeps
//   ctx:deadline(name, at)                                     in :process: a wall-clock timer
//   ctx.user .version  ctx:event(type, data)  ctx:reject(code)  in `decide` (entity_call.h)
//   ctx.db.orders:get(key) :insert{…} :put{…} :patch(key, {…}) :add(key, {…}) :delete(key)
//   ctx.db:sql("select …", {…})
//
// ctx is one userdata per state; what it answers comes from host.call, which is set while a
// function runs. ctx.db.orders is a userdata with the table's index, made when first asked for.
#include "scripts/host/context.h"

#include "scripts/host/entity_call.h"
#include "scripts/sandbox/lua_binary_userdata.h"

#include "runtime/engine/table.h"
#include "runtime/plan/fn.h"
#include "runtime/plan/plan.h"
#include "runtime/base/datetime.h"
#include "runtime/base/suggest.h"
#include "scripts/sandbox/lua_state_lazy_table.h"
#include "scripts/sandbox/values.h"

#define EMITS_MAX 100000

static struct fn_call *current_call(lua_State *L)
{
    struct fn_call *c = host_of(L)->call;

    if (c == NULL)
        luaL_error(L, "ctx is only available while a function handles a record");
    return c;
}

static void push_headers(lua_State *L, const struct event *ev)
{
    lua_newtable(L);
    for (size_t i = 0; i < ev->n_headers; i++) {
        const struct header *h = &ev->headers[i];
        struct value v = value_of_key(h->value); // text, or binary

        lua_pushlstring(L, (const char *)h->name.p, h->name.n);
        if (bytes_is_null(h->value))
            lua_pushlightuserdata(L, value_null());
        else
            value_push_untyped(L, &v, current_call(L)->arena);
        lua_rawset(L, -3);
    }
}

enum ctx_field {
    CTX_KEY = 1,
    CTX_TIME,
    CTX_NOW,
    CTX_TOPIC,
    CTX_PARTITION,
    CTX_OFFSET,
    CTX_HEADERS,
    CTX_DB,
    CTX_EMIT,
    CTX_RETRY,
    CTX_STATE,
    CTX_TIMER,
    CTX_DEADLINE,
    CTX_CANCEL,
    CTX_USER,
    CTX_VERSION,
    CTX_EVENT,
    CTX_REJECT,
    CTX_ERASE,
};

static const struct {
    const char *name;
    enum ctx_field field;
} ctx_fields[] = {
    {"key", CTX_KEY},
    {"time", CTX_TIME},
    {"now", CTX_NOW},
    {"topic", CTX_TOPIC},
    {"partition", CTX_PARTITION},
    {"offset", CTX_OFFSET},
    {"headers", CTX_HEADERS},
    {"db", CTX_DB},
    {"emit", CTX_EMIT},
    {"retry", CTX_RETRY},
    {"state", CTX_STATE},
    {"timer", CTX_TIMER},
    {"deadline", CTX_DEADLINE},
    {"cancel", CTX_CANCEL},
    {"user", CTX_USER},
    {"version", CTX_VERSION},
    {"event", CTX_EVENT},
    {"reject", CTX_REJECT},
    {"erase", CTX_ERASE},
};

static int ctx_unknown(lua_State *L)
{
    struct suggestion s = {.name = luaL_checkstring(L, 2)};

    for (size_t i = 0; i < ARRAY_LEN(ctx_fields); i++)
        suggest(&s, ctx_fields[i].name);
    return luaL_error(L, "ctx has no '%s'%s", s.name, suggest_text(&s));
}

static int ctx_retry(lua_State *L)
{
    (void)current_call(L);
    host_raise_class(L, LEAT_EMISSING, "%s", luaL_optstring(L, 2, "retry"));
}

static void check_emit_options(lua_State *L, int i)
{
    int top = lua_gettop(L);

    luaL_checktype(L, i, LUA_TTABLE);
    lazy_fill(L, i);
    lua_pushvalue(L, i);
    freeze_see_through(L, top + 1);
    for (lua_pushnil(L); lua_next(L, top + 1) != 0; lua_pop(L, 1)) {
        if (lua_type(L, -2) == LUA_TSTRING && bytes_eq_str(lua_bytes(L, -2), "key"))
            continue;
        lib_ordered_keys(L, top + 1); // the same one is named in every run
        if (lua_rawgeti(L, -1, 1) == LUA_TSTRING && bytes_eq_str(lua_bytes(L, -1), "key"))
            (void)lua_rawgeti(L, -2, 2);
        luaL_error(L,
                   "ctx:emit has no option '%s': its only option is key. The topic and the headers "
                   "are set by :to",
                   luaL_tolstring(L, -1, NULL));
    }
    lua_settop(L, top);
}

static int ctx_emit(lua_State *L)
{
    struct host *h = host_of(L);
    struct fn_call *c = current_call(L);
    struct fn_emit x = {.key = VALUE_OF_MISSING};
    struct fn_emit *grown;

    entity_forbid(L, "emit records");
    luaL_argcheck(L, !lua_isnoneornil(L, 2), 2, "a value to emit");
    value_take_moved(L, 2, c->arena, &x.value);
    if (!lua_isnoneornil(L, 3)) {
        check_emit_options(L, 3);
        lua_getfield(L, 3, "key");
        value_take(L, -1, c->arena, &x.key);
    }
    if (h->n_emits == EMITS_MAX)
        host_raise_fatal(L, LEAT_EBUDGET, "one record emits more than %d others", EMITS_MAX);
    if (h->n_emits == h->cap_emits) {
        h->cap_emits = h->cap_emits > 0 ? h->cap_emits * 2 : 8;
        grown = arena_alloc(c->arena, h->cap_emits * sizeof(*grown));
        if (h->n_emits > 0)
            memcpy(grown, h->emits, h->n_emits * sizeof(*grown));
        h->emits = grown;
    }
    h->emits[h->n_emits++] = x;
    return 0;
}

// --- state and timers of :process ---

#define TIMER_REQUESTS_MAX 10000
#define USER_DB 1    // the user value of ctx that holds ctx.db
#define USER_STATE 2 // the user value that holds ctx.state of this call, once it was looked at

static struct fn_keyed *current_keyed(lua_State *L, const char *what)
{
    struct fn_call *c = current_call(L);

    if (c->keyed == NULL || c->entity != NULL)
        luaL_error(L, "ctx%s is only available in :process", what);
    return c->keyed;
}

// ctx.state is one table for the whole call; it is read back when the function has returned.
static void push_state(lua_State *L, struct fn_call *c)
{
    struct fn_keyed *k = current_keyed(L, ".state");

    if (!k->used) {
        if (k->tree != NULL)
            lazy_push_root(L);
        else
            value_push_copy(L, &k->state, c->arena);
        (void)lua_setiuservalue(L, 1, USER_STATE);
        k->used = true;
    }
    (void)lua_getiuservalue(L, 1, USER_STATE);
}

void context_take_state(lua_State *L, struct fn_call *c)
{
    if (!c->keyed->used)
        return;
    host_push_key(L, KEY_CTX);
    (void)lua_getiuservalue(L, -1, USER_STATE);
    c->keyed->edited = c->keyed->tree != NULL && lazy_edits(L, lua_gettop(L));
    if (!c->keyed->edited) {
        value_take_state(L, -1, c->arena, &c->keyed->state);
        origins_note_plain(&host_of(L)->origins, BYTES_NULL, &c->keyed->state);
    }
    lua_pushnil(L);
    (void)lua_setiuservalue(L, -3, USER_STATE);
    lua_pop(L, 2);
}

static int add_timer(lua_State *L, struct fn_keyed *k, struct fn_timer t)
{
    struct fn_call *c = current_call(L);
    struct fn_timer *grown;
    size_t n = k->n_timers;

    host_check_results(L);
    if (n == TIMER_REQUESTS_MAX)
        host_raise_fatal(L, LEAT_EBUDGET, "one call sets more than %d timers", TIMER_REQUESTS_MAX);
    luaL_argcheck(L, t.name.n > 0 && t.name.n <= 255, 2, "a name of 1 to 255 bytes");
    t.name = arena_copy(c->arena, t.name);
    if ((n & (n - 1)) == 0) { // 0, 1, 2, 4, ...: full
        grown = arena_alloc(c->arena, (n > 0 ? 2 * n : 1) * sizeof(*grown));
        if (n > 0)
            memcpy(grown, k->timers, n * sizeof(*grown));
        k->timers = grown;
    }
    k->timers[k->n_timers++] = t;
    return 0;
}

static int ctx_timer(lua_State *L)
{
    struct fn_keyed *k = current_keyed(L, ":timer");

    (void)binary_arguments(L);
    (void)luaL_checkstring(L, 2);
    return add_timer(L, k,
                     (struct fn_timer){.name = lua_bytes(L, 2), .at = luaL_checkinteger(L, 3)});
}

static int ctx_deadline(lua_State *L)
{
    struct fn_keyed *k = current_keyed(L, ":deadline");

    (void)binary_arguments(L);
    (void)luaL_checkstring(L, 2);
    int64_t at = luaL_checkinteger(L, 3);
    luaL_argcheck(L, at >= DATETIME_MIN && at <= DATETIME_MAX, 3,
                  "a time in milliseconds, in the years 1 to 9999");
    return add_timer(L, k, (struct fn_timer){.name = lua_bytes(L, 2), .at = at, .deadline = true});
}

static int ctx_cancel(lua_State *L)
{
    struct fn_keyed *k = current_keyed(L, ":cancel");

    (void)binary_arguments(L);
    (void)luaL_checkstring(L, 2);
    return add_timer(L, k, (struct fn_timer){.name = lua_bytes(L, 2), .cancel = true});
}

static void push_position(lua_State *L, const struct event *ev, enum ctx_field f)
{
    if (ev->offset < 0) // born in the job
        lua_pushnil(L);
    else if (f == CTX_TOPIC)
        lua_pushlstring(L, (const char *)ev->topic.p, ev->topic.n);
    else
        lua_pushinteger(L, f == CTX_PARTITION ? ev->partition : ev->offset);
}

static int push_field(lua_State *L, enum ctx_field f)
{
    struct fn_call *c = current_call(L);
    struct event *ev = c->event;

    switch (f) {
    case CTX_KEY:
        value_push_untyped(L, &ev->key, c->arena);
        return 1;
    case CTX_TIME:
        lua_pushinteger(L, ev->time);
        return 1;
    case CTX_NOW:
        lua_pushinteger(L, c->now);
        return 1;
    case CTX_TOPIC:
    case CTX_PARTITION:
    case CTX_OFFSET:
        push_position(L, ev, f);
        return 1;
    case CTX_HEADERS:
        push_headers(L, ev);
        return 1;
    case CTX_DB:
        if (c->tables == NULL)
            return luaL_error(L, "ctx.db is not available here: only in :map and :match");
        if (c->tables->ops == NULL) // stripes are open; pcall must not catch this
            host_raise_fatal(L, LEAT_EAGAIN, "ctx.db needs the job's thread");
        return lua_getiuservalue(L, 1, USER_DB), 1;
    case CTX_EMIT:
        lua_pushcfunction(L, ctx_emit);
        return 1;
    case CTX_RETRY:
        lua_pushcfunction(L, ctx_retry);
        return 1;
    case CTX_STATE:
        push_state(L, c);
        return 1;
    case CTX_TIMER:
        lua_pushcfunction(L, ctx_timer);
        return 1;
    case CTX_DEADLINE:
        lua_pushcfunction(L, ctx_deadline);
        return 1;
    case CTX_USER:
        return entity_push_user(L);
    case CTX_VERSION:
        return entity_push_version(L);
    case CTX_ERASE:
        lua_pushcfunction(L, entity_erase);
        return 1;
    case CTX_EVENT:
    case CTX_REJECT:
        lua_pushcfunction(L, f == CTX_EVENT ? entity_add_event : entity_reject);
        return 1;
    case CTX_CANCEL:
        lua_pushcfunction(L, ctx_cancel);
        return 1;
    }
    return ctx_unknown(L);
}

// Upvalue 1: name -> ctx_field.
static int ctx_index(lua_State *L)
{
    lua_pushvalue(L, 2);
    lua_rawget(L, lua_upvalueindex(1));
    return push_field(L, (enum ctx_field)lua_tointeger(L, -1));
}

static int ctx_newindex(lua_State *L)
{
    if (lua_type(L, 2) == LUA_TSTRING && strcmp(lua_tostring(L, 2), "state") == 0) {
        current_keyed(L, ".state")->used = true;
        lua_settop(L, 3);
        (void)lua_setiuservalue(L, 1, USER_STATE);
        return 0;
    }
    return luaL_error(L, "ctx.%s cannot be assigned",
                      lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : "?");
}

// --- ctx.db ---

static int table_index_of(lua_State *L)
{
    const int *p = luaL_checkudata(L, 1, "leat.table");

    return *p;
}

static int verb_get(lua_State *L)
{
    actions_get(L, table_index_of(L));
    return 1;
}

static int write_verb(lua_State *L, enum table_verb verb)
{
    entity_forbid(L, "write tables");
    actions_run(L, table_index_of(L), (int)verb);
    return 0;
}

static int verb_insert(lua_State *L)
{
    return write_verb(L, VERB_INSERT);
}

static int verb_put(lua_State *L)
{
    return write_verb(L, VERB_PUT);
}

static int verb_patch(lua_State *L)
{
    return write_verb(L, VERB_PATCH);
}

static int verb_add(lua_State *L)
{
    return write_verb(L, VERB_ADD);
}

static int verb_delete(lua_State *L)
{
    return write_verb(L, VERB_DELETE);
}

static const luaL_Reg verbs[] = {
    {"get", verb_get}, {"insert", verb_insert}, {"put", verb_put}, {"patch", verb_patch},
    {"add", verb_add}, {"delete", verb_delete}, {NULL, NULL},
};

static int verb_unknown(lua_State *L)
{
    struct suggestion s = {.name = luaL_checkstring(L, 2)};
    int table = table_index_of(L);

    for (int i = 0; verbs[i].name != NULL; i++)
        suggest(&s, verbs[i].name);
    return luaL_error(L, "ctx.db.%s has no '%s'%s", host_of(L)->plan->tables[table].name, s.name,
                      suggest_text(&s));
}

static int db_sql(lua_State *L)
{
    actions_sql(L);
    return 1;
}

static int db_unknown(lua_State *L, const char *name)
{
    const struct plan *p = host_of(L)->plan;
    struct suggestion s = {.name = name};

    for (int i = 0; i < p->n_tables; i++)
        suggest(&s, p->tables[i].name);
    return luaL_error(L, "unknown table '%s' in ctx.db%s", name, suggest_text(&s));
}

// Upvalue 1: cache of handles by name.
static int db_index(lua_State *L)
{
    const char *name = luaL_checkstring(L, 2);
    const struct plan *p = host_of(L)->plan;
    int table;

    lua_pushvalue(L, 2);
    if (lua_rawget(L, lua_upvalueindex(1)) != LUA_TNIL)
        return 1;
    table = p != NULL ? plan_table_find(p, name) : -1;
    if (table < 0)
        return p != NULL ? db_unknown(L, name) : luaL_error(L, "there are no tables here");
    *(int *)lua_newuserdatauv(L, sizeof(int), 0) = table;
    luaL_setmetatable(L, "leat.table");
    lua_pushvalue(L, 2);
    lua_pushvalue(L, -2);
    lua_rawset(L, lua_upvalueindex(1));
    return 1;
}

static void open_db(lua_State *L)
{
    (void)luaL_newmetatable(L, "leat.table");
    lua_newtable(L);
    luaL_setfuncs(L, verbs, 0);
    lua_newtable(L);
    lua_pushcfunction(L, verb_unknown);
    lua_setfield(L, -2, "__index");
    lua_setmetatable(L, -2);
    lua_setfield(L, -2, "__index");
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
    lua_pop(L, 1);

    (void)lua_newuserdatauv(L, 0, 0); // [db]
    lua_newtable(L);                  // its metatable
    lua_newtable(L);                  // cache of handles
    lua_pushcfunction(L, db_sql);
    lua_setfield(L, -2, "sql");
    lua_pushcclosure(L, db_index, 1);
    lua_setfield(L, -2, "__index");
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
    lua_setmetatable(L, -2);
}

void context_open(lua_State *L)
{
    (void)lua_newuserdatauv(L, 0, USER_STATE); // [ctx]
    lua_newtable(L);                           // [ctx, meta]
    lua_newtable(L);                           // names
    for (size_t i = 0; i < ARRAY_LEN(ctx_fields); i++) {
        lua_pushinteger(L, ctx_fields[i].field);
        lua_setfield(L, -2, ctx_fields[i].name);
    }
    lua_pushcclosure(L, ctx_index, 1);
    lua_setfield(L, -2, "__index");
    lua_pushcfunction(L, ctx_newindex);
    lua_setfield(L, -2, "__newindex");
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
    lua_setmetatable(L, -2);
    open_db(L); // [ctx, db]
    (void)lua_setiuservalue(L, -2, USER_DB);
    host_set_key(L, KEY_CTX);
    lazy_open(L);
}
