// SPDX-License-Identifier: Apache-2.0
//
// leat deploy, leat reload and leat retire: change what a server runs, over HTTP from any machine.
#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "runtime/cli/edition_option.h"
#include "runtime/cli/job_params.h"
#include "runtime/cli/output.h"
#include "runtime/cli/route_verb.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/cli/deploy/deploy_outcome.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/jobs/unused_param_check.h"
#include "runtime/record/json_get.h"

static void print_result(struct api_client *q, const char *done, bool is_reload)
{
    struct value plan = json_get(&q->root, "plan", &q->arena);
    struct value_array all = api_client_array(q, &plan, "differences");
    const char *job = api_client_text(q, &q->root, "job");

    terminal_printf(stdout, "%s %s: %s%s%s\n", job, api_client_text(q, &q->root, "version"), done,
                    is_reload ? "" : ", as revision ",
                    is_reload ? "" : api_client_text(q, &q->root, "revision"));
    for (const struct value *d = all.items; d < all.items + all.n; d++) {
        terminal_printf(stdout, "  %s %s: %s %s\n", api_client_text(q, d, "what"),
                        api_client_text(q, d, "name"), api_client_text(q, d, "sign"),
                        api_client_text(q, d, "text"));
        if (is_reload && json_get_flag(d, "lacks_expired", &q->arena))
            terminal_printf(stdout, "    %s\n", api_client_text(q, d, "why"));
        if (is_reload && json_get_flag(d, "warning", &q->arena))
            terminal_warning(CODE("change-not-held"), "%s %s: %s", api_client_text(q, d, "what"),
                             api_client_text(q, d, "name"), api_client_text(q, d, "why"));
    }
    if (api_client_text(q, &q->root, "rebuild")[0] != 0)
        terminal_printf(
            stdout, "It is built alongside the running version; `leat switch %s` waits for it.\n",
            job);
    struct value rebuild = json_get(&q->root, "rebuild", &q->arena);
    if (json_get_flag(&rebuild, "pauses", &q->arena))
        terminal_printf(stdout, "%s.\n", api_client_text(q, &rebuild, "pause"));
}

// Posts the options to a route, together with the job's `code` if the route takes it. Prints the
// outcome, and returns the exit code.
static int post(const struct args *a, const struct http_route *route, const char *job,
                struct bytes code, const char *done)
{
    SCOPED(api_client_close) struct api_client q = {0};
    struct err e = {0};

    if (api_client_open(&q, a, &e) != 0)
        return command_failed(a, &e);
    struct api_call call = {route, job, route_verb_query(&q, route),
                            route->raw_body ? code : route_verb_body(&q, route)};
    int rc = api_client_call(&q, call, &e);

    if (deploy_outcome_is_due(&q))
        return deploy_outcome_await(&q, job, done, rc != 0 ? &e : NULL);
    if (rc != 0)
        return command_failed(a, &e);
    if (args_has(a, "--json"))
        terminal_printf(stdout, "%.*s\n", BYTES_FMT(q.json));
    else
        print_result(&q, done, route == &route_job_reload);
    return EXIT_OK;
}

static int load(struct args *a, struct catalog *registry, struct plan **out, struct err *e)
{
    const char *params[JOB_PARAMS_MAX + 1];
    struct script_asked asked = {.n = 0};
    struct script_options o = {.file = a->positional[0],
                               .language = &job_language,
                               .type_views = view_row_types_find,
                               .params = params,
                               .asked = &asked,
                               .catalog = registry};

    TRY(job_params(a, params, e));
    TRY(edition_option_apply(a, edition_of_project(), &o, e));
    TRY(script_load(out, &o, e));
    return job_params_fit(&o, e);
}

static int deploy_run(struct args *a)
{
    struct registry_endpoint registry = {0};
    struct plan *p = NULL;
    struct err e = {0};

    if (deploy_options_check(a, &e) != 0)
        return command_failed(a, &e);
    int rc = registry_endpoint_open(&registry, a, &e);
    if (rc == 0 || rc == LEAT_ENOTFOUND) { // without one, subjects are in the project's files
        err_clear(&e);
        rc = load(a, registry.catalog, &p, &e);
    }
    int code =
        rc == 0 ? post(a, &route_job_deploy, p->job, p->code, "deployed") : command_failed(a, &e);
    plan_free(p);
    registry_endpoint_close(&registry);
    return code;
}

const struct command command_deploy = {
    .name = "deploy",
    .arguments = "JOB.lua",
    .summary = "send a new or changed job to a running server",
    .details = "Sends the file with its modules, schemas and parameters, so the server needs no "
               "copy. The parameters are those of this command, and not the server's. The code "
               "stays deployed after a restart, until the job is deployed again or a server's file "
               "for it is edited.\n\n"
               "For a job of edition 5 without `version`, the server applies the edit in place, or "
               "recomputes what the edit reaches while the old code keeps running. The command "
               "waits until the new code is live. If something would be lost or repeated, it asks "
               "first. Interrupting it does not stop the build.\n\n"
               "For a job with `version`, the command returns at once, and `leat switch` waits.",
    .exits = DEPLOY_EXITS,
    .examples = "  leat deploy jobs/orders.lua\n"
                "  leat deploy jobs/orders.lua --accept\n"
                "  leat deploy jobs/orders.lua --http leat-1:8080 --token-file ci.token",
    .min_positional = 1,
    .max_positional = 1,
    .options = {{"--param", 'p', "NAME=VALUE", "a job parameter; repeatable"},
                DEPLOY_OPTIONS,
                {"--edition", 0, "N", "the server's edition for a job that declares none"},
                REGISTRY_OPTION,
                SERVER_OPTIONS},
    .run = deploy_run,
};

static int reload_run(struct args *a)
{
    struct err e = {0};

    if (deploy_options_check(a, &e) != 0)
        return command_failed(a, &e);
    return post(a, &route_job_reload, a->positional[0], BYTES_NULL, "reloaded");
}

const struct command command_reload = {
    .name = "reload",
    .arguments = "JOB",
    .summary = "reload a job file in a running server",
    .details = "The job switches after its current step. If the change cannot be applied, the job "
               "continues unchanged and the command reports why; `leat plan` shows that in "
               "advance. A job of edition 5 without `version` is deployed and awaited as by `leat "
               "deploy`. For a job that failed to load, give its file name. SIGHUP reloads all "
               "changed jobs, and starts new job files that match the patterns in leat.lua.",
    .examples = "  leat reload orders\n"
                "  leat reload orders --from-now",
    .min_positional = 1,
    .max_positional = 1,
    .exits = DEPLOY_EXITS,
    .options = {DEPLOY_OPTIONS, SERVER_OPTIONS},
    .run = reload_run,
};

static int retire_run(struct args *a)
{
    return post(a, &route_job_retire, a->positional[0], BYTES_NULL, "retired");
}

const struct command command_retire = {
    .name = "retire",
    .arguments = "JOB",
    .summary = "stop a job until it is deployed again",
    .details = "The job stops after its current step, and stays stopped after a restart. Its "
               "queries are no longer served, and retention no longer waits for it. Its state is "
               "kept, with any outputs that it has not delivered, so `leat deploy` or `leat "
               "reload` lets it continue.",
    .examples = "  leat retire orders --reason \"replaced by sales\"",
    .min_positional = 1,
    .max_positional = 1,
    .options = {{"--reason", 0, "TEXT", "the reason, for the audit trail"}, SERVER_OPTIONS},
    .run = retire_run,
};
