// SPDX-License-Identifier: Apache-2.0
//
// t:switch and t:rollback: another version of the job takes over, as with `leat switch` and `leat
// rollback`. The test continues with it, on the same topics, receiver and clock.
#include "runtime/plan/plan_shard.h"
#include "scripts/testkit/trial_entities.h"

// Reads the options at index i, and returns the pattern of `held`, or NULL.
static const char *take_options(lua_State *L, int i, const char *word, struct act *a)
{
    static const char *const known[] = {"accept", "held"};

    if (lua_isnoneornil(L, i))
        return NULL;
    test_options(L, i, word, known, ARRAY_LEN(known));
    (void)lua_getfield(L, i, "accept");
    a->approval = lua_toboolean(L, -1) ? DRIVER_ACCEPT : DRIVER_IF_UNOPPOSED;
    if (lua_getfield(L, i, "held") == LUA_TNIL)
        return NULL;
    if (a->approval == DRIVER_ACCEPT)
        (void)luaL_error(L, "%s: `held` keeps the running version, so leave out `accept`", word);
    a->approval = DRIVER_HOLD;
    return luaL_checkstring(L, -1);
}

static struct testing *ready_test(lua_State *L, const char *word)
{
    struct testing *t = test_of(L);

    test_not_in_batch(L, t, word);
    test_runs(L, t);
    if (plan_is_sharded(t->plan))
        (void)luaL_error(L, "%s needs a job without shards: run the test with one shard", word);
    if (t->options->stores.hand_over == NULL)
        (void)luaL_error(L, "%s is only available in `leat test`", word);
    return t;
}

static void push_codes(lua_State *L, const struct diagnostics *list)
{
    lua_newtable(L);
    for (size_t i = 0; i < list->n; i++) {
        (void)lua_pushstring(L, list->items[i].kind->code);
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
}

static void set_count(lua_State *L, const char *field, int64_t n)
{
    lua_pushinteger(L, n);
    lua_setfield(L, -2, field);
}

void test_push_details(lua_State *L, const struct driver_objections *o)
{
    const char *names = (const char *)o->stale_outputs.p;
    lua_Integer n = 0;

    lua_newtable(L);
    lua_newtable(L);
    for (const struct driver_pending_risk *x = o->pending; x < o->pending + ARRAY_LEN(o->pending);
         x++) {
        if (x->lost + x->suppressed + x->uncertain == 0)
            continue;
        lua_newtable(L);
        set_count(L, "lost", x->lost);
        set_count(L, "suppressed", x->suppressed);
        set_count(L, "uncertain", x->uncertain);
        lua_setfield(L, -2, x->kind);
    }
    lua_setfield(L, -2, "pending");
    lua_newtable(L);
    for (size_t at = 0; at < o->stale_outputs.n; at += strlen(names + at) + 1) {
        (void)lua_pushstring(L, names + at);
        lua_rawseti(L, -2, ++n);
    }
    lua_setfield(L, -2, "stale_outputs");
}

// Pushes the codes and the details of the objections at index 1.
static int push_results(lua_State *L)
{
    const struct driver_objections *o = lua_touserdata(L, 1);

    push_codes(L, &o->list);
    test_push_details(L, o);
    return 2;
}

// Switches to the plan `to`, or back if that is NULL. The options are at the top of the stack.
static int switch_to(lua_State *L, struct testing *t, const char *word, const struct plan *to)
{
    struct act act = {.kind = ACT_SWITCH, .to.plan = to};
    const char *held = take_options(L, lua_gettop(L), word, &act);
    struct driver_objections found = {0};
    struct buf text = BUF_EMPTY;
    struct err e = {0};
    int rc = driver_switch(t->driver, to, act.approval, &found, &e);

    diagnostics_join(&found.list, &text);
    const char *objections = text.n > 0 ? arena_strdup(&t->arena, buf_cstr(&text)) : NULL;
    buf_deinit(&text);
    t->plan = driver_plan(t->driver);

    lua_pushcfunction(L, push_results);
    lua_pushlightuserdata(L, &found);
    int status = lua_pcall(L, 1, 2, 0); // so that `found` is freed if Lua runs out of memory
    int codes = lua_gettop(L) - 1;
    driver_objections_deinit(&found);
    if (status != LUA_OK)
        return lua_error(L);
    if (rc < 0)
        test_fails(L, t, word, e.text);
    if (held == NULL && rc == 1)
        test_fails(L, t, arena_printf(&t->arena, "%s is held", word), objections);
    if (held != NULL && objections == NULL)
        test_fails(L, t, word, "expected it to be held, but there is no objection");
    if (held != NULL && !test_finds(L, word, held, objections))
        test_fails(L, t, arena_printf(&t->arena, "%s is held for another reason", word),
                   objections);
    test_note(L, t, &act);
    test_perform(L, t, &(struct act){.kind = ACT_RUN});
    (void)lua_pushstring(L, objections);
    lua_pushvalue(L, codes);
    lua_pushvalue(L, codes + 1);
    return 3;
}

int test_switch(lua_State *L)
{
    struct testing *t = ready_test(L, "t:switch");
    const char *name = luaL_checkstring(L, 2);
    struct script_options o;

    lua_settop(L, 3);

    const struct plan *p = test_load_numbered(L, t, "t:switch", name, &o);
    if (p->version == t->plan->version)
        test_fails(L, t, "t:switch",
                   arena_printf(&t->arena,
                                "%s is version %d, which already runs: raise its version, or "
                                "apply it in place with t:upgrade",
                                name, p->version));
    return switch_to(L, t, "t:switch", p);
}

int test_rollback(lua_State *L)
{
    lua_settop(L, 2);
    if (test_of(L)->plan->is_automatic)
        return test_undo_deployment(L);
    return switch_to(L, ready_test(L, "t:rollback"), "t:rollback", NULL);
}
