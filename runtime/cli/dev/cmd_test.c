// SPDX-License-Identifier: Apache-2.0
//
// leat test: runs the tests that stand in job files, each over the real engine on a database in
// memory, in virtual time.
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "operators/operators.h"
#include "projections/search/search_check.h"
#include "projections/views/view_oracle.h"
#include "runtime/cli/edition_option.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/job_params.h"
#include "runtime/jobs/deploy/parked_retry.h"
#include "runtime/jobs/deploy/rebuild/rehearsed_switch.h"
#include "runtime/jobs/rehearsal.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/dev/test_report.h"
#include "runtime/jobs/deploy/watch.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "scripts/settings.h"
#include "runtime/cli/dev/shard_option.h"

enum { WATCH_MS = 150 };

struct session {
    struct args *args;
    const struct script_test_options *options;
    struct junit junit;
    size_t run, failed, broken; // broken: files that do not load
};

static void test_file(struct session *s, const struct test_file *f)
{
    struct script_test_options o = *s->options;
    struct script_test_results results;
    struct err e = {0};

    o.script.file = f->job;
    o.tests_file = f->tests;
    script_test_results_init(&results);
    if (script_tests_run(&o, &results, &e) != 0) {
        (void)command_failed(s->args, &e);
        junit_add_broken(&s->junit, f, &e);
        s->broken++;
    } else {
        if (args_has(s->args, "--json"))
            test_print_json(f, &results);
        else
            test_print_text(f, &results, output_color(s->args, stdout));
        junit_add(&s->junit, f, &results);
        (void)fflush(stdout);
        if (results.edition_warning != NULL)
            terminal_warning(CODE("edition-assumed"), "%s", results.edition_warning);
    }
    s->run += results.n;
    s->failed += results.n_failed;
    script_test_results_deinit(&results);
}

static int sum_up(struct session *s)
{
    const char *report = args_get(s->args, "--junit", NULL);
    struct err e = {0};

    if (!args_has(s->args, "--json"))
        printf("\n%zu passed, %zu failed\n", s->run - s->failed, s->failed + s->broken);
    (void)fflush(stdout);
    if (report != NULL && junit_write(&s->junit, report, &e) != 0)
        return command_failed(s->args, &e);
    if (s->run == 0 && s->broken == 0) {
        fprintf(stderr, "leat test: no test ran%s\n",
                args_has(s->args, "--only") ? "; is -k correct?"
                : s->args->n_positional > 0
                    ? "; without arguments, it runs jobs/*.lua and tests/*_test.lua"
                    : "");
        return EXIT_FAILED;
    }
    return s->failed + s->broken == 0 ? EXIT_OK : EXIT_FAILED;
}

// --- again, when something has been saved ---

struct watches {
    struct watch *items;
    size_t n;
};

static void watches_init(struct watches *w, const struct test_files *files)
{
    w->items = heap_zalloc(2 * files->n * sizeof *w->items + 1);
    w->n = 0;
    for (size_t i = 0; i < files->n; i++) {
        watch_init(&w->items[w->n++], files->items[i].job);
        if (files->items[i].tests != NULL)
            watch_init(&w->items[w->n++], files->items[i].tests);
    }
}

static const char *saved_file(struct watches *w)
{
    for (size_t i = 0; i < w->n; i++)
        if (watch_look(&w->items[i]))
            return w->items[i].file;
    return NULL;
}

static void wait_for_change(struct watches *w)
{
    const struct timespec pause = {.tv_nsec = WATCH_MS * 1000000L};
    const char *saved;

    while ((saved = saved_file(w)) == NULL)
        (void)nanosleep(&pause, NULL);
    printf("\n--- %s has been saved\n", saved);
}

static int run_files(struct args *a, const struct script_test_options *o,
                     const struct test_files *files)
{
    struct session s = {.args = a, .options = o};
    struct err e = {0};
    int rc;

    for (size_t i = 0; i < files->n; i++)
        test_file(&s, &files->items[i]);
    rc = sum_up(&s);
    if (s.broken == 0 && job_params_fit(&o->script, &e) != 0)
        rc = command_failed(a, &e);
    junit_deinit(&s.junit);
    return rc;
}

// Where there is something to watch, it also waits until there is a reason to run again.
static int run_once(struct args *a, const struct script_test_options *o, bool *watch)
{
    struct test_files files;
    struct watches watches;
    struct err e = {0};
    int rc;

    test_files_init(&files);
    rc = test_files_find(&files, a->positional, a->n_positional, args_get(a, "--job", NULL), &e);
    watches_init(&watches, &files); // before the run: what is saved during it counts
    if (rc == 0) {
        rc = run_files(a, o, &files);
        if (*watch)
            wait_for_change(&watches);
    } else {
        rc = command_failed(a, &e);
        *watch = false;
    }
    heap_free(watches.items);
    test_files_deinit(&files);
    return rc;
}

// "crash:12"
static bool read_variation(const struct args *a, struct script_test_options *o)
{
    const char *text = args_get(a, "--variation", NULL);
    const char *colon = text != NULL ? strchr(text, ':') : NULL;

    if (text == NULL)
        return true;
    for (int k = 0; k < CHAOS_KINDS && colon != NULL; k++) {
        const char *name = chaos_kind_name((enum chaos_kind)k);
        if (strlen(name) != (size_t)(colon - text) || strncmp(name, text, strlen(name)) != 0)
            continue;
        o->only_kind = (enum chaos_kind)k;
        if (number_parse_int(bytes_str(colon + 1), &o->only_number) == 0 && o->only_number > 0)
            return true;
    }
    usage_error(a,
                "--variation expects split:N, crash:N, order:N, pace:N or retry:N, not \"%s\"; a "
                "job with HTTP sinks also has response:N",
                text);
    return false;
}

// Reads `strict_tests` from the leat.lua of the current directory, if there is one.
static bool project_is_strict(void)
{
    struct settings s;
    struct err e = {0};
    bool strict = false;

    if (access("leat.lua", F_OK) != 0)
        return false;
    settings_init(&s);
    if (settings_load(&s, "leat.lua", &e) == 0)
        strict = s.strict_tests;
    else
        terminal_warning(CODE("setting-without-effect"), "cannot read strict_tests: %s", e.text);
    settings_deinit(&s);
    return strict;
}

// Compares what each commit has maintained incrementally with what is computed afresh.
static int verify_commit(struct store *s, struct err *e)
{
    int rc = view_oracle_check(s, e);

    return rc == 0 ? search_check(s, e) : rc;
}

static int test_run(struct args *a)
{
    const char *params[JOB_PARAMS_MAX + 1];
    struct script_asked asked = {.n = 0};
    struct script_test_options o = {
        .script = {.language = &job_language, .type_views = view_row_types_find, .params = params,
                   .asked = &asked},
        .stores = rehearsal_stores(),
        .open_reader = rehearsal_reader,
        .only = args_get(a, "--only", NULL),
        .chaos = args_has(a, "--chaos") || args_has(a, "--variation"),
        .strict = args_has(a, "--strict") || project_is_strict(),
    };
    bool watch = args_has(a, "--watch");
    struct err e = {0};
    int rc;

    o.stores.verify = verify_commit;
    o.stores.ask_to_rest = rehearsed_switch_ask_to_rest;
    o.stores.hand_over = rehearsed_switch;
    o.stores.decide = rehearsed_switch_decide;
    o.stores.retry_failed = parked_retry_all;
    if (job_params(a, params, &e) != 0 || shard_option_apply(a, &o.script, &e) != 0 ||
        edition_option_apply(a, edition_of_project(), &o.script, &e) != 0)
        return command_failed(a, &e);
    if (o.chaos && o.script.shard_count > 1)
        return usage_error(a, "--chaos varies a job without shards: run it and --shards in turn");
    if (!read_variation(a, &o))
        return EXIT_USAGE;
    if (args_has(a, "--job") && a->n_positional == 0)
        return usage_error(a, "--job needs test files: name them as arguments");
    do
        rc = run_once(a, &o, &watch);
    while (watch);
    return rc;
}

const struct command command_test = {
    .name = "test",
    .arguments = "[JOB.lua | NAME_test.lua]...",
    .summary = "run the tests of jobs",
    .details =
        "Each test gets a fresh job with an in-memory database and a clock that only the test "
        "advances. The engine is the real one.\n\n"
        "Tests are in the job file or in a separate file: tests/orders_test.lua tests "
        "jobs/orders.lua. A test file contains calls of test(...) and shared code, and may require "
        "modules from lib/. Its job is searched for in ../jobs, then in the test file's directory, "
        "then in the parent directory; --job overrides this. Without arguments, jobs/*.lua and "
        "tests/*_test.lua are run.\n\n"
        "With --chaos each passing test is run again in variations that must not change its "
        "result:\n"
        "  split   commits happen at other points: after every record, or after any one record of "
        "a batch; single records are sent as a batch, and batches as single records\n"
        "  crash   the job is killed and restarted, before and after each commit and each batch "
        "that it publishes\n"
        "  order   between two assertions, the partitions of a topic are interleaved differently; "
        "if there are more than 200 orders, a sample is run\n"
        "  pace    the job reads the input live, or as a backlog from any record on\n"
        "  retry   each record in turn fails, is parked, and is retried after the last record\n"
        "  response  an HTTP sink's responses arrive in reverse order, and each in turn is lost\n"
        "Tables, published records, parked records and counters must be the same at each assertion "
        "and at the end of the test. Published records are compared in order. In an `order` "
        "variation they are compared per key, and reals may differ by rounding. Downstream of "
        "changes {latest}, and in changelog topics, only the last value of each key is compared. "
        "`pace` and `retry` also compare per key, and only at the end, when all windows have "
        "closed.\n\n"
        "A difference in `pace` or `retry` is a warning, and so are records that are still parked "
        "at the end of a test that has not checked them. With --strict, or with strict_tests = "
        "true in the leat.lua of the current directory, warnings fail the test.\n\n"
        "With --shards the job runs as that many shards, and t:send puts each record into the "
        "shard of its key. The assertions see the shards' tables as one database, and accept any "
        "interleaving of their outputs.\n\n"
        "With --watch the tests run again whenever a file or a module in lib/ is saved, until "
        "Ctrl-C. --junit writes a report for CI servers. --json prints one line per test.",
    .examples = "  leat test jobs/*.lua\n"
                "  leat test tests/orders_test.lua --job old/orders.lua\n"
                "  leat test job.lua -k fine --watch\n"
                "  leat test job.lua --chaos\n"
                "  leat test job.lua --shards 3\n"
                "  leat test job.lua -k fine --variation crash:12\n"
                "  leat test job.lua --json | jq 'select(.passed | not)'",
    .exits = "0 all passed, 1 a test or one of its variations failed, a file does not load or no "
             "test ran, 2 usage error.",
    .min_positional = 0,
    .max_positional = -1,
    .options = {{"--only", 'k', "TEXT", "run only tests whose name contains this"},
                EDITION_OPTION,
                {"--param", 'p', "NAME=VALUE", "a job parameter; repeatable"},
                {"--job", 0, "JOB.lua", "the job that the given test files belong to"},
                {"--watch", 0, NULL, "run again when a file has been saved"},
                {"--junit", 0, "FILE", "write a JUnit XML report to this file"},
                {"--chaos", 0, NULL,
                 "also run variations of each test, which must give the same result"},
                {"--shards", 0, "N", "split each job into N shards"},
                {"--strict", 0, NULL, "fail a test that has warnings"},
                {"--variation", 0, "KIND:N", "run only this variation, as printed by a failure"}},
    .run = test_run,
};
