// SPDX-License-Identifier: Apache-2.0
//
// Tests that edits which cannot change results are no difference to a job's database, and that
// every edit which can is found among them. Jobs are generated from seeds.
#include "operators/operator_registry.h"
#include "projections/jobfile_internal.h"
#include "projections/deploy/missing_state.h"
#include "runtime/base/random.h"
#include "scripts/script.h"
#include "tests/support/unit.h"

#include <stdio.h>
#include <unistd.h>

#define LAG                                                                                        \
    "local k = 2 from 'in' :lag { n = function(v) return v.n * k end }"                            \
    " :into(table 't' [[ n integer primary key ]])"

// Each @ is a place for an unused entry of a table, and each $ is part of a local's name.
static const char *const declarations[] = {
    "local low$, high$ = 1, 100",
    "local limits$ = { eu = { max = 7, @ }, us = { max = 8 }, @ }",
    ("local text$ = { @ } function text$.trim(s) return s:sub(1, 9) end"
     " function text$.slug(s) return text$.trim(s):lower() end"),
    ("local r$ = { @ } function r$.even(n) return n == 0 or r$.odd(n - 1) end"
     " function r$.odd(n) return n ~= 0 and r$.even(n - 1) end"),
    "local inner$ = { k = 11, @ } local function make$() return function() return inner$.k end end",
    "local rates$ = { nok = 12, sek = 13 }",
    "local listed$ = { a = 14 }",
    "local passed$ = { b = 15 } local function pick$(...) return (...).b end",
    "local base$ = { c = 16 } local child$ = setmetatable({}, { __index = base$ })",
    "local lazy$ = setmetatable({ e = 17 }, { __index = function(t) return t.e end })",
    "local object$ = { f = 18, get = function(self) return self.f end }",
    "local aliased$ = { g = 19 }",
    "local left$, right$ = { h = 20 }, { h = 21 }",
    "local one$ = {} local same$ = { x = one$, y = one$, @ }",
    "local optional$ = { present = 0.5, @ }",
    "local shadow$ = { i = 22, @ }",
    "local flags$ = { [true] = 24, [false] = 25, [1.5] = 26, 27 }",
};

static const char body[] =
    "from 'in' :map(function(v)\n"
    "  local n, alias = 0, aliased$\n"
    "  for _, x in pairs(listed$) do n = n + x end\n"
    "  return { id = v.id, total = v.total, all = { low$ - high$, limits$.eu.max,\n"
    "    text$.slug(v.id), r$.even(4), make$()(), rates$[v.id], n, pick$(passed$), child$.c,\n"
    "    lazy$.any, object$:get(), alias.g, (v.id and left$ or right$).h, same$.x == same$.y,\n"
    "    optional$.present, optional$.absent, (function() return shadow$.i end)() } }\n"
    "end) :where(function(v) return flags$[v.id == 1] > 23 end)\n"
    ":into(table 't' [[ id text primary key, total any, \"all\" json ]])\n";

static const char *const unused_entries[] = {"", "spare = 1", "spare = { 2, 3 }",
                                             "spare = function(s) return { other = s.a + 1 } end"};

static const char *const harmful[][2] = {
    {"= 1, 100", "= 1, 101"},
    {"= 1, 100", "= 1.0, 100"},
    {"low$ - high$", "high$ - low$"},
    {"local low$, high$", "local high$, low$"},
    {"max = 7", "max = 6"},
    {"limits$.eu", "limits$.us"},
    {"sub(1, 9)", "sub(1, 8)"},
    {":lower()", ":upper()"},
    {"n ~= 0", "n ~= 1"},
    {"k = 11", "k = 10"},
    {"sek = 13", "sek = 13, dkk = 1"},
    {"a = 14", "a = 14, z = 1"},
    {"b = 15", "b = 1"},
    {"c = 16", "c = 1"},
    {"setmetatable({}, {", "setmetatable({ c = 1 }, {"},
    {"e = 17", "e = 1"},
    {"f = 18", "f = 1"},
    {"g = 19", "g = 1"},
    {"h = 20", "h = 1"},
    {"h = 21", "h = 1"},
    {"y = one$", "y = {}"},
    {"present = 0.5", "present = 0.25"},
    {"present = 0.5", "present = 0.5, absent = false"},
    {"i = 22", "i = 1"},
    {"> 23", "< 23"},
    {"[false] = 25", "[false] = 1"},
    {"[1.5] = 26", "[2.5] = 26"},
    {"local shadow$ =", "local shadow$ = { i = 1 } local hidden ="},
    {"local optional$ = {", "local optional$ = setmetatable({ present = 0.5 }, { __index = { "
                            "absent = 1 } }) local hidden = {"},
    // This function is never called, but it decides whether `total` keeps its spelling.
    {"k = 11", "k = 11, never = function(a) return { total = a + 1 } end"},
};

struct generator {
    struct random random;
    const char *const *edit; // replaces one text by another; NULL: none
    bool is_edited;
    int suffix;
    struct buf job;
};

static void add_text(struct generator *g, const char *text)
{
    struct arena a = {0};
    const char *at = g->edit != NULL && !g->is_edited ? strstr(text, g->edit[0]) : NULL;

    if (at != NULL)
        text = arena_printf(&a, "%.*s%s%s", (int)(at - text), text, g->edit[1],
                            at + strlen(g->edit[0]));
    g->is_edited = g->is_edited || at != NULL;
    for (; *text != 0; text++) {
        if (*text == '$')
            buf_printf(&g->job, "%d", g->suffix);
        else if (*text == '@')
            buf_append_str(&g->job,
                           unused_entries[random_below(&g->random, ARRAY_LEN(unused_entries))]);
        else
            buf_append_byte(&g->job, (uint8_t)*text);
    }
    buf_append_byte(&g->job, '\n');
    arena_deinit(&a);
}

static struct plan *load(const char *job)
{
    struct script_options o = {.language = &job_language, .file = "j", .text = bytes_str(job)};
    struct err e = {0};
    struct plan *p;

    if (script_load(&p, &o, &e) != 0)
        fail_msg("%s\n%s", e.text, job);
    return p;
}

// The seed chooses the names and the order of the locals, and the unused locals and entries.
static struct plan *generate(uint64_t seed, const char *const *edit)
{
    struct generator g = {.edit = edit, .suffix = (int)seed};
    bool is_added[ARRAY_LEN(declarations)] = {false};

    random_seed(&g.random, seed);
    add_text(&g, "job 'edits' {}");
    for (size_t n = 0; n < ARRAY_LEN(declarations);) {
        size_t i = random_below(&g.random, ARRAY_LEN(declarations));

        if (is_added[i])
            continue;
        if (random_below(&g.random, 3) == 0)
            add_text(&g, "local unused = { @ }");
        add_text(&g, declarations[i]);
        is_added[i] = true;
        n++;
    }
    add_text(&g, body);
    assert_true(edit == NULL || g.is_edited);
    struct plan *p = load(buf_cstr(&g.job));
    buf_deinit(&g.job);
    return p;
}

// Frees the plan. The comparisons for a reload and for a new version must agree.
static bool differs(struct plan *p, const char *path)
{
    struct jobfile_comparison c;
    struct lineage l;
    struct arena a = {0};
    struct err e = {0};

    assert_int_equal(jobfile_compare(p, path, &a, &c, &e), 0);
    assert_int_equal(missing_state_lineage(&l, p, path, &a, &e), 0);
    assert_int_equal(l.changed[l.n - 1], c.differences.n > 0);
    arena_deinit(&a);
    plan_free(p);
    return c.differences.n > 0;
}

static void store(struct plan *p, const char *path)
{
    struct store *s;
    struct err e = {0};

    if (jobfile_open(&s, p, &(struct jobfile_options){.path = path}, &e) != 0)
        fail_msg("%s", e.text);
    jobfile_close(s);
    plan_free(p);
}

static void only_harmful_edits_differ(void **state)
{
    static const char *const files[] = {"1.db", "1.db-wal", "1.db-shm", "1.lock"};
    char dir[] = "/tmp/leat-edits-XXXXXX", path[64];
    uint64_t seed = 0;

    (void)state;
    assert_non_null(mkdtemp(dir));
    (void)snprintf(path, sizeof path, "%s/%s", dir, files[0]);
    for (unsigned round = 0; round < sliced(2); round++) {
        store(generate(++seed, NULL), path);
        for (size_t i = 0; i < ARRAY_LEN(harmful); i++) {
            if (differs(generate(++seed, NULL), path))
                fail_msg("seed %d: harmless edits are a difference", (int)seed);
            if (!differs(generate(seed, harmful[i]), path))
                fail_msg("seed %d: %s is missed", (int)seed, harmful[i][1]);
        }
    }
    // A lag would forget its state, which has the stored hash of its function.
    store(load("job 'edits' {} " LAG), path);
    assert_true(differs(load("job 'edits' {} local unused = 1 " LAG), path));
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        (void)snprintf(path, sizeof path, "%s/%s", dir, files[i]);
        (void)unlink(path);
    }
    (void)rmdir(dir);
}

int suite_harmless_edits(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_harmful_edits_differ)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
