// SPDX-License-Identifier: Apache-2.0
//
// Tests which tables and state of a new version have changed, and which depend on lost input.
#include "operators/operator_registry.h"
#include "projections/deploy/version_lineage.h"
#include "projections/jobfile_internal.h"
#include "scripts/script.h"
#include "tests/support/unit.h"

#define TABLE(name) "local " name " = table '" name "' [[ id text primary key, n integer ]] "
#define BOTH TABLE("t") TABLE("u") "local a, b = from 'a', from 'b' "
#define COUNT " :by 'id' :aggregate { n = count() } :into 'counts' "
#define BY_HAND " :map(function(v, ctx) ctx.db.t:put { id = v.id } end) "
#define ROWS TABLE("t") TABLE("u") "local a, b = from 'a' { changelog = true }, from 'b' "
#define JOINED " b:join(t, { as = 'row', on = 'id' }):into(u) "
#define CHILD "local c = table 'c' [[ id text primary key references t ]] b:into(c) "

static struct plan *load(const char *text, struct lineage *l, struct sketch *o)
{
    struct script_options options = {.language = &job_language,
                                     .file = "j",
                                     .text =
                                         bytes_str(arena_printf(l->arena, "job 'x' {} %s", text))};
    struct err e = {0};
    struct plan *p;

    if (script_load(&p, &options, &e) != 0 || jf_scratch(p, l->arena, &l->ddl, NULL, &e) != 0 ||
        sketch_of_plan(p, &l->ddl, l->arena, o, &e) != 0)
        fail_msg("%s\n%s", e.text, text);
    return p;
}

// Checks which tables and operator states differ between the job versions `was` and `is`, or are
// affected by the lost input `loss`. `want` is the expected list.
static void expect_parts(const char *was, const char *is, enum input_loss loss, const char *want)
{
    enum input_loss losses[32] = {LOSS_NONE};
    struct arena a;
    struct lineage l = {.arena = &a};
    const char *got = "";

    arena_init(&a);
    struct plan *old = load(was, &l, &l.was), *new = load(is, &l, &l.is);
    l.plan = new;
    lineage_trace(&l);
    losses[lineage_owner(&l, "from[a]")] = loss;
    const bool *marked = loss != LOSS_NONE ? lineage_incomplete(&l, losses) : l.changed;
    for (int i = 0; i < l.n; i++)
        if (marked[i] && lineage_has_state(&l, i))
            got = arena_printf(&a, "%s%s%s", got, got[0] ? " " : "", lineage_name(&l, i));
    if (strcmp(got, want) != 0)
        fail_msg("%s\n%s\ngives \"%s\", not \"%s\"", was, is, got, want);
    plan_free(old);
    plan_free(new);
    arena_deinit(&a);
}

// A change affects everything downstream, also through tables, and nothing else.
static void changes_propagate_downstream(void **state)
{
    static const char *const cases[][3] = {
        {BOTH "a:into(t)", BOTH "\n\na:into(t) -- moved", ""},
        {BOTH "a:into(t)", BOTH "a:into(t) a" COUNT, "counts"},
        {BOTH "a:into(t) a:into(u)", BOTH "a:into(t) a:where 'n > 0':into(u)", "u"},
        {BOTH "a:into(t) b:into(t)", BOTH "a:into(t)", "t"},
        {BOTH "a:into(t)", BOTH "a:into(t) t:changelog():where 'n > 0':to 'o'",
         "changelog[t]/to[o]"},
        {BOTH "a:into(t)", BOTH "a:into(t) b:match 'k' { X = t:delete 'id' }", "t"},
        {BOTH "a:into(t)" JOINED, BOTH "a:where 'n > 0':into(t)" JOINED, "t u"},
        {BOTH "a:into(t) b:into(u)", BOTH "a:into(t)" JOINED, "u"},
        {BOTH CHILD "a:into(t)", BOTH CHILD "a:where 'n > 0':into(t)", "t c"},
        {BOTH "a" BY_HAND, BOTH TABLE("v") "a" BY_HAND "a:into(v) a" COUNT, "v counts"},
        {BOTH "a" BY_HAND "b:into(u)", BOTH "a" BY_HAND "b:where 'n > 0':into(u)", "t u"},
        {"from 'a' :into(table 't' [[ id text primary key, n decimal(9,2) ]])",
         "from 'a' :into(table 't' [[ id text primary key, n decimal(9,3) ]])", "t"},
        {"from 'a'" COUNT, "from 'a' { time = 'at' }" COUNT, "counts"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        expect_parts(cases[i][0], cases[i][1], LOSS_NONE, cases[i][2]);
}

// Compacting a changelog input affects only the tables and state that depend on old row versions.
static void lost_input_propagates_downstream(void **state)
{
    static const struct {
        const char *job;
        enum input_loss loss;
        const char *want;
    } cases[] = {
        {BOTH "a:into(t) b:into(u)", LOSS_RECORDS, "t"},
        {BOTH "a:into(t)" JOINED, LOSS_RECORDS, "t u"},
        {BOTH "a:to 'out' every '1m'" BY_HAND, LOSS_RECORDS, "t u"},
        {ROWS "a:into(t) a" COUNT, LOSS_VERSIONS, ""},
        {ROWS "a:into(t)" JOINED, LOSS_VERSIONS, "u"},
        {ROWS "a:into(t { history = '1d' })", LOSS_VERSIONS, "t"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        expect_parts(cases[i].job, cases[i].job, cases[i].loss, cases[i].want);
}

int suite_lineage(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(changes_propagate_downstream),
                                       cmocka_unit_test(lost_input_propagates_downstream)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
