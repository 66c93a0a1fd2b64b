// SPDX-License-Identifier: Apache-2.0
//
// leat check: loads a job file as the server would, its tables, queries and operators included, and
// says what is wrong or unwise.
#include <stdio.h>
#include <stdlib.h>

#include "operators/operators.h"
#include "projections/jobfile.h"
#include "runtime/cli/dev/check_settings.h"
#include "runtime/cli/edition_option.h"
#include "runtime/cli/server/settings_merge.h"
#include "runtime/cli/job_file_diagnostic.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/job_params.h"
#include "runtime/jobs/rehearsal.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/http/command_paths.h"
#include "runtime/api/routes.h"
#include "runtime/http/path_overlaps.h"
#include "runtime/http/route.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/lint/plan_lint_shard_outputs.h"
#include "runtime/plan/path_patterns.h"
#include "runtime/plan/editions/edition_notes.h"
#include "scripts/script.h"
#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "runtime/record/json_put.h"
#include "runtime/base/plural.h"
#include "runtime/cli/dev/shard_option.h"

// A job that was loaded, and its warnings, without those that it allows.
struct checked {
    const char *file;
    struct plan *plan;
    struct diagnostics warnings;
    int rc; // the result of loading it
    struct err error;
};

// --- where queries are found ---

static bool is_param(const struct plan_query *q, struct bytes name)
{
    for (int i = 0; i < q->n_params; i++)
        if (bytes_eq_str(name, q->params[i].name))
            return true;
    return false;
}

// A path matches itself, which gives its parameters.
static int check_path(const struct plan *p, int i, struct err *e)
{
    const struct plan_query *q = &p->queries[i];
    struct route_match m;
    int rc = route_check(q->path, e);

    for (int k = 0; k < i && rc == 0; k++)
        if (path_compare(p->queries[k].path, q->path) == PATH_AMBIGUOUS)
            rc = err_set(e, LEAT_EEXISTS,
                         "path %s overlaps with %s of query %s (line %d): " PATH_AMBIGUOUS_ADVICE,
                         q->path, p->queries[k].path, p->queries[k].name, p->queries[k].line);
    if (rc != 0 || !route_matches(q->path, q->path, &m))
        return rc;
    for (size_t k = 0; k < m.n; k++)
        if (!is_param(q, m.params[k].name))
            return err_set(e, LEAT_EINVAL, "path \"%s\": :%.*s is not declared in params", q->path,
                           BYTES_FMT(m.params[k].name));
    return 0;
}

static int check_paths(const struct plan *p, struct err *e)
{
    const struct plan_commands *all = plan_commands(p);

    for (int i = 0; all != NULL && i < all->n; i++)
        if (command_path_check(all, &all->items[i], e) != 0)
            return err_wrap(e, e->code, "%s:%d: command %s", p->file, all->items[i].line,
                            all->items[i].name);
    for (int i = 0; i < p->n_queries; i++) {
        int rc = p->queries[i].path != NULL ? check_path(p, i, e) : 0;

        if (rc != 0)
            return err_wrap(e, rc, "%s:%d: query %s", p->file, p->queries[i].line,
                            p->queries[i].name);
    }
    return 0;
}

static void add_warnings(struct checked *c, const struct diagnostics *found)
{
    for (const struct diagnostic *w = found->items; w != NULL && w < found->items + found->n; w++)
        if (!diagnostic_is_allowed(w->kind, script_source(c->plan), w->line))
            (void)diagnostics_add(&c->warnings, w);
}

static int load(struct checked *c, struct script_options *o, struct err *e)
{
    struct diagnostics found = {0};

    o->file = c->file;
    int rc = script_load(&c->plan, o, e);
    if (rc != 0)
        return rc;
    add_warnings(c, &c->plan->warnings);
    rc = jobfile_check(c->plan, &found, e);
    if (rc == 0)
        rc = check_paths(c->plan, e);
    if (rc == 0)
        path_overlaps_warn_of_routes(c->plan, api_v1.routes, &found);
    add_warnings(c, &found);
    diagnostics_deinit(&found);
    return rc == 0 ? rehearse(c->plan, e) : rc;
}

static void print_text(const struct checked *c)
{
    const struct plan *p = c->plan;

    terminal_warnings(stdout, &c->warnings);
    terminal_printf(stdout, "%s: job %s version %d: %lld operator%s, %lld table%s, %d %s: ok",
                    c->file, p->job, p->version, COUNTED(p->n_nodes), COUNTED(p->n_tables),
                    p->n_queries, plural_of(p->n_queries, "query", "queries"));
    if (c->warnings.n > 0)
        printf(", %lld warning%s", COUNTED(c->warnings.n));
    printf("\n");
    if (c->warnings.n > 0)
        printf("For an explanation, run `leat docs %s`.\n", c->warnings.items[0].kind->code);
    if (plan_is_sharded(p)) {
        struct buf shards = BUF_EMPTY;

        plan_shard_explain(p, &shards);
        terminal_write(stdout, buf_bytes(&shards));
        buf_deinit(&shards);
    }
}

// The plan's own object, with four more fields.
static void print_json(const struct checked *c)
{
    struct buf out = BUF_EMPTY;

    plan_write_json(c->plan, &out);
    out.n--; // the brace that ends it
    edition_notes_json(c->plan, &out);
    json_put_newline(&out, 0);
    json_put_text(&out, "file", c->file);
    json_put_newline(&out, 0);
    check_put_warnings(&c->warnings, &out);
    buf_append_str(&out, "}\n");
    terminal_write(stdout, buf_bytes(&out));
    buf_deinit(&out);
}

// These warnings do not count for --strict, or each new edition would fail unchanged jobs.
static void print_edition(struct plan *p)
{
    const char *assumed = edition_assumed_warning(p, &p->arena);

    edition_notes_print(p);
    if (assumed != NULL)
        terminal_warning(CODE("edition-assumed"), "%s", assumed);
}

// The names of the jobs that have loaded.
struct job_names {
    struct arena *arena;
    const char **at;
    size_t n;
    bool is_external; // whether their topics are on an external cluster
};

// Prints an error in the chosen format, and returns its exit code.
static int report_error(const struct args *a, const char *file, const struct err *e)
{
    if (output_format(a) != TABLE_LINES)
        return command_failed(a, e);
    diagnostic_print(file, "error", bytes_str(e->text));
    return exit_code_of(a, e);
}

// Prints the result for one file, and frees it. Returns an exit code.
static int report_file(struct args *a, struct checked *c, int *warnings, struct job_names *names)
{
    int rc = c->rc;

    if (rc == 0 && names != NULL && names->is_external)
        rc = plan_refuse_personal(c->plan, &c->error);
    if (rc == 0 && names != NULL)
        names->at[names->n++] = arena_strdup(names->arena, c->plan->job);
    if (rc == 0)
        print_edition(c->plan);
    if (output_format(a) == TABLE_LINES)
        diagnostics_print(c->file, &c->warnings);
    else if (rc == 0 && args_has(a, "--json"))
        print_json(c);
    else if (rc == 0)
        print_text(c);
    for (size_t i = 0; rc == 0 && i < c->warnings.n; i++)
        *warnings += plan_warning_is_strict(c->plan, &c->warnings.items[i]);
    diagnostics_deinit(&c->warnings);
    plan_free(c->plan);
    return rc == 0 ? EXIT_OK : report_error(a, c->file, &c->error);
}

// Loads the jobs of a leat.lua, and adds the warnings that concern two of them.
static struct checked *load_all(struct settings *s, struct script_options *o)
{
    struct checked *all = arena_zalloc(&s->arena, (s->n_jobs + 1) * sizeof *all);

    for (size_t i = 0; i < s->n_jobs; i++) {
        all[i].file = s->jobs[i];
        all[i].rc = load(&all[i], o, &all[i].error);
    }
    for (struct checked *c = all; c < all + s->n_jobs; c++) {
        struct diagnostics found = {0};

        for (size_t i = 0; c->rc == 0 && i < s->n_jobs; i++)
            if (all[i].rc == 0)
                plan_lint_shard_outputs(c->plan, all[i].plan, &found);
        add_warnings(c, &found);
        diagnostics_deinit(&found);
    }
    return all;
}

// Reports the entries of `rights` that name no job. Returns an exit code.
static int check_entries(const struct args *a, const struct job_permissions *all,
                         const struct job_names *names, int *warnings)
{
    struct diagnostics found = {0};
    int code = EXIT_OK;

    for (size_t i = 0; i < all->n; i++) {
        struct err e = {0};
        int rc = job_permissions_check_name(all, i, names->at, names->n, &e);

        if (rc == LEAT_ENOTFOUND)
            warn_in(CODE("setting-without-effect"), &found, "%s", e.text);
        else if (rc != 0)
            code = report_error(a, all->file, &e);
    }
    *warnings += (int)found.n;
    if (output_format(a) == TABLE_LINES)
        diagnostics_print(all->file, &found);
    else
        terminal_warnings(args_has(a, "--json") ? stderr : stdout, &found);
    diagnostics_deinit(&found);
    return code;
}

// Checks a job file, or a leat.lua and then the jobs that it lists. Returns an exit code.
static int check_argument(struct args *a, struct script_options *o, const char *file, int *warnings)
{
    struct err e = {0};
    struct settings s;
    int code = EXIT_OK;

    if (!settings_is_file(file)) {
        struct checked c = {.file = file};

        c.rc = load(&c, o, &c.error);
        return report_file(a, &c, warnings, NULL);
    }
    settings_init(&s);
    struct script_editions of_project = o->editions;
    if (check_settings(a, file, &s, warnings, &e) != 0 ||
        edition_option_apply(a, s.edition, o, &e) != 0)
        code = report_error(a, file, &e);
    struct job_names names = {.arena = &s.arena,
                              .is_external = s.kafka.file != NULL,
                              .at = arena_alloc(&s.arena, (s.n_jobs + 1) * sizeof *names.at)};
    o->permissions = &s.job_permissions;
    o->sinks = &s.sinks;
    o->shards = s.shards;
    o->n_shards = s.n_shards;
    struct checked *jobs = load_all(&s, o);
    for (size_t i = 0; i < s.n_jobs; i++) {
        int of_job = report_file(a, &jobs[i], warnings, &names);

        code = of_job != EXIT_OK ? of_job : code;
    }
    if (code == EXIT_OK)
        code = check_entries(a, &s.job_permissions, &names, warnings);
    o->editions = of_project;
    o->permissions = NULL;
    o->sinks = NULL;
    o->n_shards = 0;
    settings_deinit(&s);
    return code;
}

static int check_run(struct args *a)
{
    const char *params[JOB_PARAMS_MAX + 1];
    struct script_asked asked = {.n = 0};
    struct script_options o = {
        .language = &job_language, .type_views = view_row_types_find,
        .params = params, .asked = &asked};
    int exit_code = EXIT_OK, warnings = 0;
    bool lines = output_format(a) == TABLE_LINES;
    struct err e = {0};

    if (args_has(a, "--format") && !lines && !args_has(a, "--json"))
        return usage_error(a, "--format expects lines or json here");
    if (job_params(a, params, &e) != 0 || shard_option_apply(a, &o, &e) != 0 ||
        edition_option_apply(a, edition_of_project(), &o, &e) != 0)
        return command_failed(a, &e);
    for (size_t i = 0; i < a->n_positional; i++) {
        int code = check_argument(a, &o, a->positional[i], &warnings);

        exit_code = code != EXIT_OK ? code : exit_code;
    }
    if (exit_code == EXIT_OK && job_params_fit(&o, &e) != 0)
        return command_failed(a, &e);
    return exit_code == EXIT_OK && warnings > 0 && args_has(a, "--strict") ? EXIT_FAILED
                                                                           : exit_code;
}

const struct command command_check = {
    .name = "check",
    .arguments = "JOB.lua...",
    .summary = "validate and lint job files",
    .details =
        "Runs no job and touches no data. Warns about state that grows with the number of keys, a "
        "query that scans a whole table, an index that every event changes, a stream that nothing "
        "reads, a job that reads a topic it writes to, and windows that may never close.\n\n"
        "Each warning ends with its code, which `leat docs CODE` explains. If the plan is "
        "intended, end the job's line with the comment `-- leat: allow CODE`. A warning with "
        "\"(law N)\" marks a plan that can violate one of the laws (`leat docs laws`), and `-- "
        "leat: allow law N` silences all of those.\n\n"
        "Before edition 4, only the warnings that leat 0.2.0 had fail --strict. "
        "Messages about the job's edition go to stderr, and never fail it.\n\n"
        "A file named leat.lua is checked as a server's settings: the protection of its listeners, "
        "and then each job that it lists. Certificates are not opened.",
    .examples = "  leat check jobs/*.lua\n"
                "  leat check jobs/*.lua --strict\n"
                "  leat check job.lua --shards 6\n"
                "  leat check leat.lua\n"
                "  leat check job.lua --json | jq .diagnostics",
    .exits =
        "0 every file loads, 1 a file does not load or --strict found warnings, 2 usage error.",
    .min_positional = 1,
    .max_positional = -1,
    .options = {{"--strict", 0, NULL, "treat warnings as errors"},
                {"--shards", 0, "N", "check that the jobs can be split into N shards"},
                {"--insecure", 0, NULL, "check leat.lua for a server that runs with --insecure"},
                {"--format", 0, "lines|json", "lines: FILE:LINE:COLUMN: error: TEXT, for editors"},
                EDITION_OPTION,
                {"--param", 'p', "NAME=VALUE", "a job parameter; repeatable"}},
    .run = check_run,
};
