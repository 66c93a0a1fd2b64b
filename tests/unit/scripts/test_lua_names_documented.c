// SPDX-License-Identifier: Apache-2.0
//
// Tests that every name in a job's Lua state has a reference entry. Conversely,
// tests/e2e/cli/language_reference.py shows that each entry's name exists, by running its example.
#include "tests/unit/scripts/support.h"

#include <lualib.h>

#include "operators/operator_registry.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/job_language_declarations.h"
#include "scripts/testkit/testing.h"
#include "scripts/reference_entries.h"

static bool is_term(const struct reference_entry *(*at)(int i), const char *name)
{
    for (int i = 0; at(i) != NULL; i++)
        if (strcmp(at(i)->name, name) == 0)
            return true;
    return false;
}

static bool is_member(const char *owner, char separator, const char *name)
{
    char path[100];

    (void)snprintf(path, sizeof path, "%s%c%s", owner, separator, name);
    return is_term(script_context_term, path) || is_term(script_test_term, path);
}

// Checks the keys of the table on top of the stack.
static void members_are_described(lua_State *L, const char *owner)
{
    int n = 0;

    assert_true(lua_istable(L, -1));
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1), n++) {
        const char *name = lua_tostring(L, -2);

        if (!is_member(owner, '.', name) && !is_member(owner, ':', name))
            fail_msg("%s of %s is not in scripts/host/lua_api_docs.c", name, owner);
    }
    assert_true(n > 0);
    lua_settop(L, 0);
}

static void test_ctx_its_tables_and_tests(void **state)
{
    lua_State *L = ((struct script *)*state)->host.L;

    host_push_key(L, KEY_CTX);
    assert_int_equal(luaL_getmetafield(L, -1, "__index"), LUA_TFUNCTION);
    assert_non_null(lua_getupvalue(L, -1, 1));
    members_are_described(L, "ctx");

    (void)luaL_getmetatable(L, "leat.table");
    (void)lua_getfield(L, -1, "__index");
    members_are_described(L, "ctx.db.TABLE");

    test_words_open(L);
    host_push_key(L, KEY_TEST_META);
    (void)lua_getfield(L, -1, "__index");
    members_are_described(L, "t");
}

static bool is_global(const char *name)
{
    return language_word(&job_language, name) != NULL ||
           language_word(&plan_declarations, name) != NULL ||
           language_aggregate(&job_language, name) != NULL || is_term(expr_function_term, name) ||
           is_term(script_helper_term, name);
}

static void test_global_names_that_lua_does_not_have(void **state)
{
    lua_State *L = ((struct script *)*state)->host.L, *stock = luaL_newstate();
    int n = 0;

    luaL_openlibs(stock);
    host_push_key(L, KEY_WORDS);
    freeze_see_through(L, lua_gettop(L));
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1), n++) {
        const char *name = lua_tostring(L, -2);

        if (lua_getglobal(stock, name) == LUA_TNIL && !is_global(name))
            fail_msg("%s is not in scripts/host/lua_api_docs.c", name);
        lua_pop(stock, 1);
    }
    assert_true(n > 0);
    lua_close(stock);
}

static int load_job(void **state)
{
    struct script_options o = {.file = "job.lua",
                               .text = BYTES_LIT("job 'j' from 'a' :to 'b'"),
                               .language = &job_language};
    struct script *s;
    struct err e = {0};

    assert_int_equal(script_new(&s, &o, &e), 0);
    *state = s;
    return script_run_file(s, &e);
}

static int free_job(void **state)
{
    script_free(*state);
    return 0;
}

int suite_scripts_terms(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ctx_its_tables_and_tests),
        cmocka_unit_test(test_global_names_that_lua_does_not_have),
    };

    return cmocka_run_group_tests(tests, load_job, free_job);
}
