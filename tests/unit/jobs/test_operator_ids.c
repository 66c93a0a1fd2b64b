// SPDX-License-Identifier: Apache-2.0
//
// In a job with automatic versions, an edit leaves the operators that it does not touch with their
// ids, and neither the differences nor the lineage count them as changed.
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "operators/operator_registry.h"
#include "projections/jobfile_internal.h"
#include "projections/deploy/version_lineage.h"
#include "runtime/base/random.h"
#include "runtime/jobs/deploy/rebuild/operator_ids.h"
#include "scripts/code_items.h"
#include "scripts/script.h"
#include "tests/support/unit.h"

#define IDS_HEAD                                                                                   \
    "job 'x' { edition = 5 } local a, b = from 'a' { time = 'at' }, from 'b' { time = 'at' } "     \
    "local function step(n) return { on = function(r, ctx) ctx.state.n = n return r end } end "
#define IDS_SUM " :aggregate { n = sum 'n' } "
#define IDS_TABLE " local t = table 't' [[ id text primary key, k text, n integer ]] "

struct edited_job {
    struct arena arena;
    struct plan *was, *is;
    struct lineage lineage;
    struct differences differences;
    bool is_positional; // the negative control: no ids are inherited
};

static struct plan *load_text(const char *text, struct arena *a)
{
    struct script_options o = {.language = &job_language,
                               .file = "j",
                               .text = bytes_str(arena_printf(a, IDS_HEAD "%s", text))};
    struct err e = {0};
    struct plan *p;

    if (script_load(&p, &o, &e) != 0)
        fail_msg("%s\n%s", e.text, text);
    return p;
}

static int load_with_ids(const struct plan *p, struct bytes ids, struct plan **out, struct err *e)
{
    struct buf code = BUF_EMPTY;

    script_code_with_item(p->code, CODE_IDS, ids, &code);
    int rc = p->load_other(p, buf_bytes(&code), p->edition, out, e);
    buf_deinit(&code);
    return rc;
}

static void sketch_into(struct edited_job *j, const struct plan *p, struct sketch *o)
{
    struct err e = {0};

    if (jf_scratch(p, &j->arena, &j->lineage.ddl, NULL, &e) != 0 ||
        sketch_of_plan(p, &j->lineage.ddl, &j->arena, o, &e) != 0)
        fail_msg("%s", e.text);
}

// Makes `text` the job's code, and compares it with the code before, if there was any.
static void deploy_text(struct edited_job *j, const char *text)
{
    struct plan *positional = load_text(text, &j->arena);
    struct lineage *l = &j->lineage;
    struct buf ids = BUF_EMPTY;
    struct err e = {0};
    struct sketch is;

    plan_free(j->was);
    j->was = j->is;
    *l = (struct lineage){.arena = &j->arena, .was = l->is};
    l->was.plan = NULL;
    assert_int_equal(sketch_of_plan(positional, &(struct ddl){0}, &j->arena, &is, &e), 0);
    if (j->was != NULL && !j->is_positional)
        operator_ids_match(&l->was, &is, &j->arena, &ids);
    if (load_with_ids(positional, buf_bytes(&ids), &j->is, &e) != 0)
        fail_msg("%s", e.text);
    l->plan = j->is;
    sketch_into(j, j->is, &l->is);
    lineage_trace(l);
    differences_find(&l->was, &l->is, &j->arena, &j->differences);
    buf_deinit(&ids);
    plan_free(positional);
}

static void end_job(struct edited_job *j)
{
    plan_free(j->was);
    plan_free(j->is);
    arena_deinit(&j->arena);
}

// Lists the worst difference, the operators with state that are new or gone, and the changed parts.
static const char *outcome_of(struct edited_job *j)
{
    const struct lineage *l = &j->lineage;
    struct arena *a = &j->arena;
    const char *text = arena_printf(a, "%s%s;", upgrade_class_name(j->differences.class),
                                    j->differences.from_now ? "" : " only");

    for (int i = 0; i < l->was.n_nodes; i++)
        if (l->was.nodes[i].shape != 0 && sketch_find_node(&l->is, l->was.nodes[i].id) < 0)
            text = arena_printf(a, "%s -%s", text, l->was.nodes[i].id);
    for (int i = 0; i < l->n; i++) {
        bool is_new = i < l->is.n_nodes && sketch_find_node(&l->was, lineage_name(l, i)) < 0;

        if (l->changed[i] && lineage_has_state(l, i))
            text = arena_printf(a, "%s %s%s", text, is_new ? "+" : "", lineage_name(l, i));
    }
    return text;
}

static const char *const id_edits[][3] = {
    // A branch is added above another, moved or removed.
    {"a:by 'k'" IDS_SUM ":into 'x'", "a:by 'j'" IDS_SUM ":into 'y' a:by 'k'" IDS_SUM ":into 'x'",
     "rebuild; y"},
    {"a:process(step(1)):to 'x' a:process(step(2)):to 'y'",
     "a:process(step(2)):to 'y' a:process(step(1)):to 'x'", "nothing;"},
    {"a:process(step(1)):to 'x' a:process(step(1)):to 'y'", "a:process(step(1)):to 'y'",
     "removed; -from[a]/process"},
    {"a:where 'n > 1':process(step(1)):to 'x'",
     "a:where 'n > 2':to 'y' a:where 'n > 1':process(step(1)):to 'x'", "in place, from now on;"},
    // Branches begin or cease to share a :by.
    {"a:by 'k'" IDS_SUM ":into 'x' a:by 'k':process(step(1)):to 'y'",
     "local k = a:by 'k' k" IDS_SUM ":into 'x' k:process(step(1)):to 'y'", "nothing;"},
    {"local k = a:by 'k' k" IDS_SUM ":into 'x' k:process(step(1)):to 'y'",
     "a:by 'k':process(step(1)):to 'y' a:by 'k'" IDS_SUM ":into 'x'", "nothing;"},
    {"a:by 'k'" IDS_SUM ":into 'x' a:by 'k':process(step(1)):to 'y'",
     "local k = a:by 'k' k" IDS_SUM ":into 'x' k:process(step(2)):to 'y'",
     "in place; from[a]/by#2/process"},
    // Names come and go.
    {"a:process(step(1)):to 'x'", "a:process(step(1)):name 'p':to 'x'", "nothing;"},
    {"a:process(step(1)):name 'p':to 'x'", "a:process(step(1)):to 'x'", "nothing;"},
    {"a:process(step(1)):name 'p':to 'x'", "a:process(step(2)):name 'p':to 'y'",
     "in place, from now on; p"},
    {"a:dedupe { by = 'id', within = '1h' }:name 'p':to 'x'", "a:process(step(1)):name 'p':to 'x'",
     "rebuild; -p +p#2"},
    // State follows the code if the outputs are exchanged, and the outputs if the code is edited.
    {"a:process(step(1)):to 'x' a:process(step(2)):to 'y'",
     "a:process(step(1)):to 'y' a:process(step(2)):to 'x'", "in place, from now on;"},
    {"a:process(step(1)):to 'x' a:process(step(2)):to 'y'",
     "a:process(step(3)):to 'y' a:process(step(1)):to 'x'", "in place; from[a]/process#2"},
    {"a:process(step(1)):to 'x' a:process(step(2)):to 'y'",
     "a:process(step(2)):to 'x' a:process(step(3)):to 'y'",
     "in place; from[a]/process from[a]/process#2"},
    {"a:process(step(1)):to 'x'", "a:process(step(1)):to 'y' a:process(step(2)):to 'x'",
     "rebuild; +from[a]/process#3 from[a]/process"},
    // An unrelated operator, or one of two candidates, inherits nothing.
    {"a:process(step(1)):to 'x'", "a:process(step(2)):to 'y'",
     "rebuild; -from[a]/process +from[a]/process#2"},
    {"a:process(step(1)):to 'x'", "b:process(step(1)):to 'x'",
     "rebuild; -from[a]/process +from[b]/process"},
    {"a:process(step(1)):to 'x'", "a:process(step(2)):to 'x' a:process(step(3)):to 'x'",
     "rebuild; -from[a]/process +from[a]/process#3 +from[a]/process#2"},
    // An aggregate's state is in its table.
    {"a:window { size = '1m' }" IDS_SUM ":into 'x' a:window { size = '2m' }" IDS_SUM ":into 'y'",
     "a:window { size = '2m' }" IDS_SUM ":into 'x' a:window { size = '3m' }" IDS_SUM ":into 'y'",
     "rebuild only; x y"},
    // A changed input is found, although the ids stay.
    {"a:where 'n > 1':process(step(1)):to 'x' a:where 'n > 1':to 'y'",
     "a:process(step(2)):to 'x' a:where 'n > 1':to 'y'", "rebuild; from[a]/process"},
    {"a:by 'k':process(step(1)):to 'x'", "a:by('k', 'j'):process(step(1)):to 'x'",
     "rebuild only; from[a]/by/process"},
    {"local w = a:where 'n > 1' w:to 'x' w:to 'y'", "a:to 'x' a:where 'n > 1':to 'y'",
     "in place, from now on;"},
    // Neither the order of a union nor a function elsewhere matters.
    {"a:merge(b):process(step(1)):to 'x'", "b:merge(a):process(step(1)):to 'x'", "nothing;"},
    {IDS_TABLE "a:into(t) b:into(t) t:changes():process(step(1)):to 'x'",
     IDS_TABLE "b:map(function(r) return r end):to 'y' b:into(t) a:into(t) "
               "t:changes():process(step(1)):to 'x'",
     "in place, from now on;"},
    {IDS_TABLE "a:into(t) t:changes():process(step(1)):to 'x'",
     IDS_TABLE "b:map(function(r, ctx) ctx.db.t:put(r) end):to 'y' a:into(t) "
               "t:changes():process(step(1)):to 'x'",
     "rebuild; changes[t]/process t"},
    {"a:sort():to 'x'", "a:sort():to 'y' a:sort():to 'x'", "rebuild; +from[a]/sort#3"},
};

static void edits_reach_only_what_they_touch(void **state)
{
    int n_wrong = 0;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(id_edits); i++) {
        struct edited_job j = {0};

        deploy_text(&j, id_edits[i][0]);
        deploy_text(&j, id_edits[i][1]);
        if (strcmp(outcome_of(&j), id_edits[i][2]) != 0) {
            printf("%s\n%s\ngives \"%s\"\n", id_edits[i][0], id_edits[i][1], outcome_of(&j));
            n_wrong++;
        }
        deploy_text(&j, id_edits[i][1]);
        assert_string_equal(outcome_of(&j), "nothing;");
        end_job(&j);
    }
    assert_int_equal(n_wrong, 0);
}

static void a_later_name_identifies_its_operator(void **state)
{
    struct edited_job j = {0};

    (void)state;
    deploy_text(&j, "a:process(step(1)):to 'x'");
    deploy_text(&j, "a:process(step(1)):name 'p':to 'x'");
    deploy_text(&j, "a:process(step(2)):name 'p':to 'y'");
    assert_string_equal(outcome_of(&j), "in place, from now on; from[a]/process");
    end_job(&j);
}

static void damaged_ids_are_refused(void **state)
{
    const struct bytes damaged[] = {
        BYTES_LIT("from[a]"),
        BYTES_LIT("from[a]\0"),
        BYTES_LIT("from[a]\0x"),
        BYTES_LIT("from[a]\0\0"),
        BYTES_LIT("\0from[a]\0x\0"),
        BYTES_LIT("from[c]\0x\0"),
        BYTES_LIT("from[a]\0from[b]\0"),
        BYTES_LIT("from[a]\0x\0from[a]\0y\0"),
        BYTES_LIT("from[a]\0x\0from[b]\0x\0"),
    };
    struct arena a = {0};
    struct plan *p = load_text("a:to 'x' b:to 'x'", &a), *other;
    struct err e = {0};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(damaged); i++) {
        assert_int_equal(load_with_ids(p, damaged[i], &other, &e), LEAT_ELOAD);
        assert_non_null(strstr(e.text, "operator ids"));
    }
    assert_int_equal(
        load_with_ids(p, BYTES_LIT("from[a]\0from[b]\0from[b]\0from[a]\0"), &other, &e), 0);
    assert_string_equal(other->nodes[0].id, "from[b]");
    plan_free(other);
    plan_free(p);
    arena_deinit(&a);
}

static void ids_come_from_an_open_database(void **state)
{
    char dir[] = "/tmp/leat-ids-XXXXXX";
    struct arena a = {0};
    struct plan *was = load_text("a:where 'n > 1':to 'x' b:to 'x'", &a);
    struct plan *is = load_text("a:where 'n > 2':to 'y' a:where 'n > 1':to 'x' b:to 'x'", &a);
    struct buf ids = BUF_EMPTY;
    struct err e = {0};
    struct store *s;

    (void)state;
    assert_non_null(mkdtemp(dir));
    const char *path = arena_printf(&a, "%s/1.db", dir);
    assert_int_equal(jobfile_open(&s, was, &(struct jobfile_options){.path = path}, &e), 0);
    assert_int_equal(operator_ids_inherit(was, path, &ids, &e), 0);
    assert_int_equal(ids.n, 0);
    assert_int_equal(operator_ids_inherit(is, path, &ids, &e), 0);
    assert_true(bytes_eq(buf_bytes(&ids), BYTES_LIT("from[a]/where\0from[a]/where#3\0"
                                                    "from[a]/where#2\0from[a]/where\0")));
    jobfile_close(s);
    assert_int_equal(system(arena_printf(&a, "rm -r %s", dir)), 0);
    buf_deinit(&ids);
    plan_free(was);
    plan_free(is);
    arena_deinit(&a);
}

// --- random edits ---

enum { BRANCHES_MAX = 8, FIRST_BRANCH_LINE = 2 };

// Each branch has a line, and an output of its own. Branches are often alike in all else.
struct random_branch {
    int output, head, body, constant;
    bool shares_by, is_edited;
    int old_line; // 0: the branch is new
};

struct random_job {
    struct random random;
    struct random_branch branches[BRANCHES_MAX];
    int n, n_outputs;
};

static int pick(struct random_job *r, int below)
{
    return (int)random_below(&r->random, (uint64_t)below);
}

static const char *branch_text(const struct random_branch *b, struct arena *a)
{
    static const char *const heads[] = {"a", "b", "a:where 'n > 0'", "a:merge(b)", "t:changes()"};
    static const char *const bodies[] = {
        ":where 'n > %d':to 'o%d'",
        ":aggregate { n = sum 'n + %d' }:into 'o%d'",
        (":window { size = '1%dm' }" IDS_SUM ":final():to 'o%d'"),
        ":process(step(%d)):to 'o%d'",
        ":dedupe { by = 'id', within = '1%dh' }:map(function(r) return r end):to 'o%d'",
        ":process(step(0)):process(step(%d)):to 'o%d'",
        ":sort():where 'n > %d':to 'o%d'",
    };
    const char *head =
        b->shares_by && b->head == 0 ? "shared" : arena_printf(a, "%s:by 'k'", heads[b->head]);
    const char *body = bodies[b->body], *first = strstr(body, "%d"), *last = strrchr(body, '%');

    return arena_printf(a, "%s%.*s%d%.*s%d'", head, (int)(first - body), body, b->constant,
                        (int)(last - first - 2), first + 2, b->output);
}

static const char *job_text(const struct random_job *r, struct arena *a)
{
    const char *text = IDS_TABLE "b:into(t) local shared = a:by 'k'";

    for (int i = 0; i < r->n; i++)
        text = arena_printf(a, "%s\n%s", text, branch_text(&r->branches[i], a));
    return text;
}

static void edit_randomly(struct random_job *r)
{
    int kept = 0;

    for (int i = 0; i < r->n; i++) {
        struct random_branch b = r->branches[i];

        b.old_line = FIRST_BRANCH_LINE + i;
        b.shares_by = pick(r, 2) == 0;
        b.is_edited = pick(r, 6) == 0;
        b.constant += b.is_edited;
        if (pick(r, 5) > 0)
            r->branches[kept++] = b;
    }
    r->n = kept;
    for (int more = pick(r, 4); more > 0 && r->n < BRANCHES_MAX; more--) {
        struct random_branch *b = &r->branches[r->n++];

        *b = (struct random_branch){.output = r->n_outputs++, .head = pick(r, 5)};
        b->body = pick(r, 7);
        b->constant = pick(r, 2);
    }
    for (int i = r->n - 1; i > 0; i--) {
        struct random_branch b = r->branches[i];
        int k = pick(r, i + 1);

        r->branches[i] = r->branches[k];
        r->branches[k] = b;
    }
}

// Returns the first violation in the operators of a branch that the old code had too, or NULL.
static const char *check_branch(struct edited_job *j, const struct random_branch *b, int line)
{
    const struct lineage *l = &j->lineage;

    for (int i = 0; i < l->is.n_nodes; i++) {
        const struct sketch_node *n = &l->is.nodes[i];
        int old = sketch_find_node(&l->was, n->id);

        if (n->line != line)
            continue;
        if (!plan_node_has(&j->is->nodes[i], TRAIT_STATELESS) && j->is->nodes[i].kind != NODE_BY &&
            (old < 0 || l->was.nodes[old].line != b->old_line))
            return arena_printf(&j->arena, "%s on line %d has another id", n->id, line);
        if (l->changed[i] && !b->is_edited)
            return arena_printf(&j->arena, "%s on line %d has changed", n->id, line);
    }
    for (int i = 0; i < j->differences.n && !b->is_edited; i++) {
        const struct difference *d = &j->differences.items[i];
        int old = d->sign == '-' ? sketch_find_node(&l->was, d->name) : -1;

        if (d->line == line || (old >= 0 && l->was.nodes[old].line == b->old_line))
            return arena_printf(&j->arena, "%s on line %d %s", d->name, line, d->text);
    }
    return NULL;
}

// Returns whether a series of edits keeps the rule.
static bool edits_keep_ids(uint64_t seed, bool is_positional)
{
    struct edited_job j = {.is_positional = is_positional};
    struct random_job r = {0};
    const char *wrong = NULL, *before = "";

    random_seed(&r.random, seed);
    for (int round = 0; round < 8 && wrong == NULL; round++) {
        edit_randomly(&r);
        const char *text = job_text(&r, &j.arena);

        deploy_text(&j, text);
        for (int i = 0; i < r.n && wrong == NULL; i++)
            if (r.branches[i].old_line > 0)
                wrong = check_branch(&j, &r.branches[i], FIRST_BRANCH_LINE + i);
        deploy_text(&j, text);
        for (int i = 0; i < j.is->n_nodes; i++)
            assert_string_equal(j.is->nodes[i].id, j.was->nodes[i].id);
        if (wrong != NULL && !is_positional)
            printf("seed %llu: %s\n%s\n%s\n", (unsigned long long)seed, wrong, before, text);
        before = text;
    }
    end_job(&j);
    return wrong == NULL;
}

static void random_edits_keep_other_branches(void **state)
{
    const char *seeds = getenv("LEAT_SEEDS");
    uint64_t n = seeds != NULL ? strtoull(seeds, NULL, 10) : 10;

    (void)state;
    for (uint64_t seed = 1; seed <= n; seed++)
        assert_true(edits_keep_ids(seed, false));
    assert_false(edits_keep_ids(1, true));
}

int suite_operator_ids(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(edits_reach_only_what_they_touch),
        cmocka_unit_test(a_later_name_identifies_its_operator),
        cmocka_unit_test(damaged_ids_are_refused),
        cmocka_unit_test(ids_come_from_an_open_database),
        cmocka_unit_test(random_edits_keep_other_branches),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
