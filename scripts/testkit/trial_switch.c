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

// Switches to the plan `to`, or back if that is NULL. The options are at the top of the stack.
static int switch_to(lua_State *L, struct testing *t, const char *word, const struct plan *to)
{
    struct act act = {.kind = ACT_SWITCH, .to.plan = to};
    const char *held = take_options(L, lua_gettop(L), word, &act);
    struct buf found = BUF_EMPTY;
    struct err e = {0};
    int rc = driver_switch(t->driver, to, act.approval, &found, &e);
    const char *objections = found.n > 0 ? arena_strdup(&t->arena, buf_cstr(&found)) : NULL;

    buf_deinit(&found);
    t->plan = driver_plan(t->driver);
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
    return 1;
}

int test_switch(lua_State *L)
{
    struct testing *t = ready_test(L, "t:switch");
    const char *name = luaL_checkstring(L, 2);
    struct script_options o;

    lua_settop(L, 3);

    const struct plan *p = test_load_version(L, t, "t:switch", name, &o);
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
    return switch_to(L, ready_test(L, "t:rollback"), "t:rollback", NULL);
}
