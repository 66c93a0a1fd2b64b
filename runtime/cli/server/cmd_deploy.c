// SPDX-License-Identifier: Apache-2.0
//
// leat deploy and leat retire: change what a server runs, over HTTP from any machine.
#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/edition_option.h"
#include "runtime/cli/job_params.h"
#include "runtime/cli/output.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/jobs/unused_param_check.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

static void print_result(struct api_client *q, const char *done)
{
    struct value plan = json_get(&q->root, "plan", &q->arena);
    struct value_array all = api_client_array(q, &plan, "differences");
    const char *job = api_client_text(q, &q->root, "job");

    terminal_printf(stdout, "%s %s: %s, as revision %s\n", job,
                    api_client_text(q, &q->root, "version"), done,
                    api_client_text(q, &q->root, "revision"));
    for (const struct value *d = all.items; d < all.items + all.n; d++)
        terminal_printf(stdout, "  %s %s: %s %s\n", api_client_text(q, d, "what"),
                        api_client_text(q, d, "name"), api_client_text(q, d, "sign"),
                        api_client_text(q, d, "text"));
    if (api_client_text(q, &q->root, "rebuild")[0] != 0)
        terminal_printf(
            stdout, "It is built alongside the running version; `leat switch %s` waits for it.\n",
            job);
    struct value rebuild = json_get(&q->root, "rebuild", &q->arena);
    if (json_get_flag(&rebuild, "pauses", &q->arena))
        terminal_printf(stdout, "%s.\n", api_client_text(q, &rebuild, "pause"));
}

// Posts the body to /v1/jobs/JOB plus `rest`, and prints the response.
static int post(const struct args *a, const char *job, const char *rest, struct bytes body,
                const char *done, struct err *e)
{
    struct api_client q;
    int rc = api_client_open(&q, a, e);

    if (rc == 0)
        rc =
            api_client_request(&q, api_client_path(&q, "/v1/jobs/", bytes_str(job), rest), body, e);
    if (rc == 0 && args_has(a, "--json"))
        terminal_printf(stdout, "%.*s\n", BYTES_FMT(q.json));
    else if (rc == 0)
        print_result(&q, done);
    api_client_close(&q);
    return rc;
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
    int rc = job_params(a, params, e);

    if (rc == 0)
        rc = edition_option_apply(a, edition_of_project(), &o, e);
    if (rc == 0)
        rc = script_load(out, &o, e);
    return rc == 0 ? job_params_fit(&o, e) : rc;
}

static int deploy_run(struct args *a)
{
    struct registry_endpoint registry = {0};
    struct plan *p = NULL;
    struct err e = {0};
    int rc = registry_endpoint_open(&registry, a, &e);

    if (rc == 0 || rc == LEAT_ENOTFOUND) { // without one, subjects are in the project's files
        err_clear(&e);
        rc = load(a, registry.catalog, &p, &e);
    }
    if (rc == 0)
        rc = post(a, p->job, args_has(a, "--from-now") ? "/deploy?from_now=true" : "/deploy",
                  p->code, "deployed", &e);
    plan_free(p);
    registry_endpoint_close(&registry);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_deploy = {
    .name = "deploy",
    .arguments = "JOB.lua",
    .summary = "send a new or changed job to a running server",
    .details = "Sends the file with its modules, schemas and parameters, so the server needs no "
               "copy. The parameters are those of this command, and not the server's. The change "
               "is checked and applied as by `leat reload`. The code stays deployed after a "
               "restart, until the job is deployed again or a server's file for it changes.",
    .examples = "  leat deploy jobs/orders.lua\n"
                "  leat deploy jobs/orders.lua --http leat-1:8080 --token-file ci.token",
    .min_positional = 1,
    .max_positional = 1,
    .options = {{"--param", 'p', "NAME=VALUE", "a job parameter; repeatable"},
                {"--from-now", 0, NULL,
                 "keep the rows that the changed job would compute differently"},
                {"--edition", 0, "N", "the server's edition for a job that declares none"},
                REGISTRY_OPTION,
                SERVER_OPTIONS},
    .run = deploy_run,
};

static int retire_run(struct args *a)
{
    struct buf body = BUF_EMPTY;
    struct err e = {0};

    json_put_open(&body, NULL, '{');
    json_put_text(&body, "reason", args_get(a, "--reason", NULL));
    json_put_close(&body, '}');
    int rc = post(a, a->positional[0], "/retire", buf_bytes(&body), "retired", &e);
    buf_deinit(&body);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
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
