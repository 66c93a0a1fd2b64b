// SPDX-License-Identifier: Apache-2.0
//
// leat torture: deterministic simulation testing of a user's job, with seeded fault injection. The
// parts, from the outside in:
//
//   torture_input.c          reads the sample records
//   testkit/fault_schedule.c       turns a seed into a schedule of arrivals and faults
//   jobs/torture/torture.c   decides which runs must agree, and shrinks a failure
//   jobs/torture/fault_schedule_runner.c    executes one run and checks the invariants
//                                           (sql_invariant.c)
#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "runtime/cli/command.h"
#include "runtime/cli/edition_option.h"
#include "runtime/cli/job_params.h"
#include "runtime/cli/record_input_options.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/dev/torture_report.h"
#include "runtime/base/datetime.h"
#include "runtime/base/trace.h"
#include "runtime/cli/dev/torture_input.h"

static_assert((int)COMMAND_VALUES_MAX <= TORTURE_CHECKS_MAX, "every option may be a check");

enum { SEEDS_DEFAULT = 1000 };
#define ADVANCE_MS_MAX (INT64_C(36500) * 86400000)

struct campaign {
    const struct args *args;
    struct torture torture;
    struct torture_report report;
    struct schedule schedule;
    int64_t first_seed, n_seeds;
};

static int read_without(const char *list, bool without[DISTURBANCES], struct err *e)
{
    do {
        list += strspn(list, " ");
        int n = (int)strcspn(list, ",");
        char name[32];

        (void)snprintf(name, sizeof name, "%.*s", n, list);
        int kind = args_choice("--without", name, disturbance_names, e);

        if (kind < 0)
            return kind;
        without[kind] = true;
        list += n;
    } while (*list++ != 0);
    return 0;
}

static int read_options(struct campaign *c, struct err *e)
{
    const struct args *a = c->args;
    struct torture_runner_config *config = &c->torture.config;
    const char *text = args_get(a, "--advance", "1h");
    int rc = 0;

    if (duration_parse(bytes_str(text), &config->advance_ms) != 0 || config->advance_ms < 0 ||
        config->advance_ms > ADVANCE_MS_MAX)
        return err_set(e, LEAT_EUSAGE, "--advance expects a duration such as 2d, not \"%s\"", text);
    if (args_has(a, "--repeat") && (args_has(a, "--seed") || args_has(a, "--seeds")))
        return err_set(e, LEAT_EUSAGE, "--repeat cannot be combined with --seed or --seeds");
    config->lying_disk = args_has(a, "--lying-disk");
    for (enum invariant_kind k = 0; k < INVARIANT_KINDS; k++)
        for (size_t i = 0; (text = args_nth(a, invariant_options[k], i)) != NULL; i++)
            config->invariants[config->n_invariants++] = (struct invariant){k, text};
    for (size_t i = 0; (text = args_nth(a, "--same", i)) != NULL; i++)
        c->torture.same[i] = text;
    for (size_t i = 0; rc == 0 && (text = args_nth(a, "--without", i)) != NULL; i++)
        rc = read_without(text, c->torture.space.without, e);
    c->first_seed = 1;
    c->n_seeds = args_has(a, "--seed") ? 1 : SEEDS_DEFAULT;
    if (rc == 0)
        rc = args_int(a, "--seed", 0, INT64_MAX / 2, &c->first_seed, e);
    return rc != 0 ? rc : args_int(a, "--seeds", 1, INT32_MAX, &c->n_seeds, e);
}

static int load_job(const struct args *a, struct plan **out, struct err *e)
{
    const char *params[JOB_PARAMS_MAX + 1];
    struct script_asked asked = {.n = 0};
    struct script_options o = {.file = a->positional[0],
                               .language = &job_language,
                               .type_views = view_row_types_find,
                               .params = params,
                               .asked = &asked};

    TRY(job_params(a, params, e));
    TRY(edition_option_apply(a, edition_of_project(), &o, e));
    TRY(script_load(out, &o, e));
    return job_params_fit(&o, e);
}

static bool has_failed(const struct campaign *c)
{
    return c->torture.failed.violation.kind != VIOLATION_NONE;
}

static int try_schedule(struct campaign *c, struct err *e)
{
    int rc = torture_try(&c->torture, &c->schedule, e);

    for (size_t i = 0; i < c->schedule.n; i++)
        c->report.n_duplicates += c->schedule.events[i].kind == SCHEDULE_SEND;
    c->report.n_duplicates -= (int64_t)c->torture.undisturbed.schedule.n;
    c->report.counts = torture_runner_counts(c->torture.runner);
    return rc;
}

static int try_seed(struct campaign *c, int64_t seed, struct err *e)
{
    c->report.seed = seed;
    schedule_generate(&c->schedule, &c->torture.space, seed);
    return try_schedule(c, e);
}

// Fails if the sample records made the job write nothing, since every check would then pass.
static int check_effect(const struct torture_runner_run *run, struct err *e)
{
    if (run->parked >= (int64_t)run->schedule.n)
        return err_set(e, LEAT_EINVAL, "the job parks the whole sample, so nothing is tested: %s",
                       run->why_parked);
    for (const struct picture *p = run->snapshots; p < run->snapshots + TORTURE_RUNNER_SNAPSHOTS;
         p++)
        for (const struct picture_part *part = p->parts; part < p->parts + p->n; part++)
            if (part->n > 0 && (part->kind == PICTURE_TABLE || part->kind == PICTURE_TOPIC))
                return 0;
    return err_set(e, LEAT_EINVAL,
                   "the sample writes no row and publishes nothing, so there is nothing to "
                   "compare: add records that do, or let windows close with a longer --advance");
}

static int run_seeds(struct campaign *c, struct err *e)
{
    struct torture *t = &c->torture;
    struct progress progress;
    int rc = try_seed(c, 0, e);

    if (rc == 0 && !has_failed(c))
        rc = check_effect(&t->undisturbed, e);
    if (rc != 0)
        return rc;
    torture_report_begin(&c->report);
    progress_start(&progress, progress_bar(), "seeds", c->n_seeds);
    for (int64_t i = 0; i < c->n_seeds && rc == 0 && !has_failed(c); i++) {
        rc = try_seed(c, c->first_seed + i, e);
        c->report.n_passed += !has_failed(c);
        progress_step(&progress, i + 1, c->report.counts.records);
    }
    progress_end(&progress);
    return rc == 0 && has_failed(c) ? torture_shrink(t, e) : rc;
}

static int run_repeat(struct campaign *c, const char *text, struct err *e)
{
    int rc = schedule_read(&c->schedule, &c->torture.space, text, e);

    if (rc != 0)
        return err_wrap(e, rc, "--repeat");
    c->report.seed = -1;
    rc = try_schedule(c, e);
    if (rc == 0)
        torture_report_begin(&c->report);
    return rc;
}

static int run_campaign(struct campaign *c)
{
    const char *repeat = args_get(c->args, "--repeat", NULL);
    struct err e = {0};
    int rc = torture_open(&c->torture, &e);

    trace_level_set(TRACE_ERROR); // hides the warnings that injected faults cause
    c->report = (struct torture_report){.args = c->args, .torture = &c->torture};
    if (rc == 0)
        rc = repeat != NULL ? run_repeat(c, repeat, &e) : run_seeds(c, &e);
    if (rc == 0)
        torture_report_end(&c->report);
    int code = rc != 0 ? command_failed(c->args, &e) : has_failed(c) ? EXIT_FAILED : EXIT_OK;

    buf_deinit(&c->report.out);
    schedule_deinit(&c->schedule);
    torture_close(&c->torture);
    return code;
}

static int torture_run(struct args *a)
{
    struct campaign c = {.args = a};
    struct plan *plan = NULL;
    struct sample sample;
    struct err e = {0};

    if (read_options(&c, &e) != 0 || load_job(a, &plan, &e) != 0) {
        plan_free(plan);
        return command_failed(a, &e);
    }
    c.torture.config.plan = plan;
    c.torture.config.sample = &sample;
    int code = sample_read(&sample, plan, a);

    if (code == EXIT_OK)
        code = run_campaign(&c);
    sample_deinit(&sample);
    plan_free(plan);
    return code;
}

const struct command command_torture = {
    .name = "torture",
    .arguments = "JOB.lua",
    .summary = "test a job under kills, power cuts, duplicates and reordering",
    .details = "Runs the job on a sample once per seed, in memory and without a server. The seed "
               "chooses batches, the order among partitions, duplicates, kills and power cuts. "
               "Invariants are checked after every commit and recovery. Kills, power cuts and "
               "commit points must not change any result; duplicates and reordering must not "
               "change the tables and topics given with --same. The first failure is shrunk, and "
               "printed with the command that reproduces it.\n\n"
               "A sample is anything that `leat produce` reads or `leat consume --json` prints. "
               "--partitions and the options listed after it apply to the preceding --input, or to "
               "all inputs if they come first.",
    .examples =
        "  leat torture job.lua --input moves.csv --invariant \"select * from stock where n < 0\"\n"
        "  leat torture job.lua -i orders=o.ndjson -k id -i prices=p.csv -k sku --same totals\n"
        "  leat torture job.lua -i sample.ndjson --holds \"select total(cents) = 0 from ledger\"\n"
        "  leat torture job.lua -i sample.ndjson --same stock --repeat \"3 kill:4 7+3\"",
    .exits = "0 all passed, 1 a failure was found or a file cannot be used, 2 usage error or "
             "invalid invariant.",
    .min_positional = 1,
    .max_positional = 1,
    .options = {{"--input", 'i', "[TOPIC=]FILE", "records to send; repeatable"},
                {"--invariant", 0, "SQL", "must never return a row; repeatable"},
                {"--holds", 0, "SQL", "must always return one value, true; repeatable"},
                {"--finally", 0, "SQL", "must return no row at the end of a run; repeatable"},
                {"--same", 0, "NAME",
                 "this table or output topic must end up as in the undisturbed run; repeatable"},
                {"--without", 0, "KINDS", "disable some of kills,power,batches,order,duplicates"},
                {"--seeds", 'n', "N", "how many seeds to run (1000, or 1 with --seed)"},
                {"--seed", 0, "N", "the first seed (1)"},
                {"--repeat", 0, "SCHEDULE", "run only this schedule, as printed by a failure"},
                {"--advance", 0, "DURATION",
                 "how far the clock advances after the last record (1h)"},
                {"--lying-disk", 0, NULL, "the disk ignores syncs: a control that must fail"},
                EDITION_OPTION,
                {"--param", 'p', "NAME=VALUE", "a job parameter; repeatable"},
                {"--partitions", 0, "N", "spread records over N partitions (3 with keys, else 1)"},
                INPUT_FIELD_OPTIONS,
                INPUT_OPTIONS},
    .run = torture_run,
};
