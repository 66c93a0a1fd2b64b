// SPDX-License-Identifier: Apache-2.0
//
// t:deploy, and t:rollback for a job with automatic versions. The server's decision
// (jobs/deploy/deploy.h) gives the code its stamp. That code is then applied as by t:upgrade or
// by t:switch, which is also all that a variation of the test repeats.
//
//   option   without a question       with one
//   none     the new code runs        the test fails
//   accept   the new code runs        the new code runs
//   asks     the test fails           the old code runs
#include <string.h>

#include "runtime/plan/plan_shard.h"
#include "scripts/testkit/trial_entities.h"

struct test_deployment {
    struct testing *test;
    const char *word;
    const char *asks; // the pattern of the expected question, or NULL
    struct act act;
    bool has_acted;
    struct driver_deployment decision;
    struct driver_objections objections; // the questions of the handover
};

static bool take_deploy_flag(lua_State *L, int i, const char *name)
{
    (void)lua_getfield(L, i, name);
    return lua_toboolean(L, -1);
}

static void take_deploy_options(lua_State *L, int i, struct test_deployment *x)
{
    static const char *const known[] = {"accept", "asks", "recompute", "from_now"};

    test_not_in_batch(L, x->test, x->word);
    test_runs(L, x->test);
    if (x->test->options->stores.decide == NULL) {
        (void)luaL_error(L, "%s is only available in `leat test`", x->word);
    }
    if (lua_isnoneornil(L, i)) {
        return;
    }
    test_options(L, i, x->word, known, x->decision.is_rollback ? 2 : ARRAY_LEN(known));
    x->act.approval = take_deploy_flag(L, i, "accept") ? DRIVER_ACCEPT : DRIVER_IF_UNOPPOSED;
    x->decision.recompute = take_deploy_flag(L, i, "recompute");
    x->decision.from_now = take_deploy_flag(L, i, "from_now");
    if (x->decision.recompute && x->decision.from_now) {
        (void)luaL_error(L, "%s: `from_now` recomputes nothing, so leave out `recompute`", x->word);
    }
    if (lua_getfield(L, i, "asks") == LUA_TNIL) {
        return;
    }
    if (x->act.approval == DRIVER_ACCEPT) {
        (void)luaL_error(L, "%s: `asks` keeps the old code, so leave out `accept`", x->word);
    }
    x->act.approval = DRIVER_HOLD;
    x->asks = luaL_checkstring(L, -1);
}

static int load_decided(struct test_deployment *x, struct err *e)
{
    struct testing *t = x->test;
    struct script_options o = t->options->script;
    struct plan *p = NULL;

    o.code = arena_copy(&t->arena, buf_bytes(&x->decision.code));
    o.editions.fallback = t->plan->edition;
    int rc = script_load(&p, &o, e);
    if (rc != 0) {
        return rc;
    }
    test_keep_plan(t, p);
    x->act.to.plan = p;
    return test_load_shards(t, &o, p, &x->act.to.shards, e);
}

static int apply_in_place(struct test_deployment *x, struct err *e)
{
    struct driver_version *to = &x->act.to;

    if (x->act.approval == DRIVER_HOLD) {
        return 0;
    }
    x->act.kind = ACT_UPGRADE;
    x->has_acted = true;
    to->from_now = to->drop = to->plan->method == METHOD_FROM_NOW;
    to->retries = x->decision.retries;
    return driver_upgrade(x->test->driver, to, e);
}

static int apply_by_switch(struct test_deployment *x, struct err *e)
{
    if (plan_is_sharded(x->test->plan)) {
        return err_set(e, LEAT_EUNSUPPORTED,
                       "this edit recomputes results, which needs a job without shards: run the "
                       "test with one shard");
    }
    x->act.kind = ACT_SWITCH;
    x->has_acted = true;
    if (!x->act.to.plan->is_automatic) { // a rollback to code that declares its version
        x->act.to.plan = NULL;
    }
    int rc = driver_switch(x->test->driver, x->act.to.plan, x->act.approval, &x->objections, e);
    return rc < 0 ? rc : 0;
}

static int decide_and_apply(struct test_deployment *x, struct err *e)
{
    int rc = driver_decide(x->test->driver, &x->decision, e);

    if (rc != 0 || (x->decision.questions.n > 0 && x->act.approval != DRIVER_ACCEPT)) {
        return rc;
    }
    rc = load_decided(x, e);
    if (rc != 0) {
        return rc;
    }
    return x->act.to.plan->version == x->test->plan->version ? apply_in_place(x, e)
                                                             : apply_by_switch(x, e);
}

// Appends to the list at the top of the stack.
static void push_questions(lua_State *L, const struct diagnostics *list)
{
    for (size_t i = 0; i < list->n; i++) {
        lua_newtable(L);
        (void)lua_pushstring(L, list->items[i].kind->code);
        lua_setfield(L, -2, "code");
        (void)lua_pushstring(L, list->items[i].message);
        lua_setfield(L, -2, "message");
        lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
    }
}

// Pushes the result of the deployment at index 1.
static int push_deployment(lua_State *L)
{
    struct test_deployment *x = lua_touserdata(L, 1);

    test_push_details(L, &x->objections);
    (void)lua_pushstring(L, x->decision.method);
    lua_setfield(L, -2, "method");
    lua_newtable(L);
    for (const char *line = buf_cstr(&x->decision.effects); *line != 0;
         line += strspn(line, "\n")) {
        size_t n = strcspn(line, "\n");

        (void)lua_pushlstring(L, line, n);
        lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
        line += n;
    }
    lua_setfield(L, -2, "effects");
    lua_newtable(L);
    push_questions(L, &x->decision.questions);
    push_questions(L, &x->objections.list);
    lua_setfield(L, -2, "questions");
    return 1;
}

// Returns all questions as one string, or NULL if there are none.
static const char *questions_text(struct test_deployment *x)
{
    struct buf text = BUF_EMPTY;

    diagnostics_join(x->decision.questions.n > 0 ? &x->decision.questions : &x->objections.list,
                     &text);
    const char *all = text.n > 0 ? arena_strdup(&x->test->arena, buf_cstr(&text)) : NULL;
    buf_deinit(&text);
    return all;
}

static void check_questions(lua_State *L, const struct test_deployment *x, const char *asked)
{
    struct testing *t = x->test;

    if (x->act.approval == DRIVER_IF_UNOPPOSED && asked != NULL) {
        test_fails(L, t, arena_printf(&t->arena, "%s asks first", x->word), asked);
    }
    if (x->asks != NULL && asked == NULL) {
        test_fails(L, t, x->word, "expected a question, but there is none");
    }
    if (x->asks != NULL && !test_finds(L, x->word, x->asks, asked)) {
        test_fails(L, t, arena_printf(&t->arena, "%s asks another question", x->word), asked);
    }
}

static int run_deployment(lua_State *L, struct test_deployment *x)
{
    struct testing *t = x->test;
    struct err e = {0};
    int rc = decide_and_apply(x, &e);
    const char *asked = questions_text(x);

    t->plan = driver_plan(t->driver);
    lua_pushcfunction(L, push_deployment);
    lua_pushlightuserdata(L, x);
    int status = lua_pcall(L, 1, 1, 0); // so that the results are freed if Lua runs out of memory
    int result = lua_gettop(L);
    driver_deployment_deinit(&x->decision);
    driver_objections_deinit(&x->objections);
    if (status != LUA_OK) {
        return lua_error(L);
    }
    if (rc != 0) {
        test_fails(L, t, x->word, e.text);
    }
    check_questions(L, x, asked);
    if (x->has_acted) {
        test_note(L, t, &x->act);
    }
    test_perform(L, t, &(struct act){.kind = ACT_RUN});
    lua_pushvalue(L, result);
    return 1;
}

int test_deploy(lua_State *L)
{
    struct test_deployment x = {.test = test_of(L), .word = "t:deploy"};
    const char *name = luaL_checkstring(L, 2);
    struct script_options o;
    struct err e = {0};

    lua_settop(L, 3);
    take_deploy_options(L, 3, &x);
    x.decision.plan = test_load_version(L, x.test, x.word, name, &o);
    if (!x.decision.plan->is_automatic) {
        test_fails(L, x.test, x.word,
                   "it needs a job of edition 5 without `version`: call t:upgrade or t:switch for "
                   "any other");
    }
    if (test_load_shards(x.test, &o, x.decision.plan, &x.decision.shards, &e) != 0) {
        test_fails(L, x.test, x.word, e.text);
    }
    return run_deployment(L, &x);
}

int test_undo_deployment(lua_State *L)
{
    struct test_deployment x = {.test = test_of(L), .word = "t:rollback"};

    x.decision.is_rollback = true;
    x.decision.plan = x.test->plan;
    take_deploy_options(L, 2, &x);
    return run_deployment(L, &x);
}
