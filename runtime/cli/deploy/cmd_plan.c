// SPDX-License-Identifier: Apache-2.0
//
// leat plan: what starting a job would do to what is there, before anything runs. The job's file is
// read even while a server has it open.
#include <stdio.h>

#include "operators/operators.h"
#include "projections/jobfile.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/edition_option.h"
#include "runtime/cli/page_check.h"
#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/external_cluster_config.h"
#include "runtime/cli/shard_range.h"
#include "runtime/jobs/deploy/retained_input_ranges.h"
#include "runtime/cli/job_params.h"
#include "runtime/jobs/deploy/preview_text.h"
#include "runtime/base/base64.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/record/json_put.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/cli/server/settings_merge.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/kafka_client_access.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/datadir.h"
#include "runtime/jobs/stored_edition.h"
#include "runtime/replication/replicated_directory.h"
#include "scripts/script.h"
#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"

enum { EXIT_REBUILD = 2 };

// Where the jobs would run.
struct site {
    struct settings settings; // what --settings has read; its arena holds all of `cluster`
    const char *data_dir;
    bool is_remote; // a server compares the jobs, and the other fields are unused
    bool external;
    struct external_config cluster;
};

static void print_text(const char *text, const char *notes)
{
    terminal_printf(stdout, "%s", text);
    (void)fflush(stdout);
    terminal_printf(stderr, "%s", notes);
}

static void print_preview(const struct args *a, const struct preview *o)
{
    struct buf text = BUF_EMPTY, notes = BUF_EMPTY;

    if (args_has(a, "--json")) {
        preview_json(o, &text);
        buf_append_byte(&text, '\n');
        terminal_write(stdout, buf_bytes(&text));
    } else {
        preview_text(o, &text);
        preview_notes(o, &notes);
        print_text(buf_cstr(&text), buf_cstr(&notes));
        buf_clear(&text);
        if (o->external != NULL)
            preflight_text(&o->found, o->external, &text);
        terminal_printf(stdout, "%s", buf_cstr(&text));
    }
    buf_deinit(&text);
    buf_deinit(&notes);
}

// --- on a server ---

// Returns the first option that is about this machine's view of an external cluster, or NULL.
static const char *cluster_option(const struct args *a)
{
    static const char *const options[] = {"--settings", "--kafka",  "--client-file",
                                          "--client",   "--prefix", "--replicate"};

    for (size_t i = 0; i < ARRAY_LEN(options); i++)
        if (args_has(a, options[i]))
            return options[i];
    return NULL;
}

static int ask_server(const struct args *a, const struct shard_range *r, int shard,
                      struct bytes body, bool *rebuild, struct err *e)
{
    struct api_client q;
    int rc = shard_range_connect(r, &q, e);

    if (rc == 0)
        rc = api_client_request(&q, shard_range_route(r, shard, &q, "plan"), body, e);
    if (rc == 0) {
        struct value plan = json_get(&q.root, "plan", &q.arena);
        struct bytes json = json_rows_cell_text(plan, &q.arena);

        *rebuild = *rebuild || json_get_flag(&plan, "rebuild", &q.arena);
        if (args_has(a, "--json"))
            terminal_write(stdout, bytes_str(arena_printf(&q.arena, "%.*s\n", BYTES_FMT(json))));
        else
            print_text(api_client_text(&q, &q.root, "text"), api_client_text(&q, &q.root, "notes"));
    }
    api_client_close(&q);
    return rc;
}

// Sends a job file with its modules, parameters and schema files to the owner of each shard.
static int plan_remotely(const struct args *a, const struct script_options *s, bool *rebuild,
                         struct err *e)
{
    struct script_options outline = *s;
    struct buf body = BUF_EMPTY;
    struct shard_range r;
    struct plan *p;

    outline.outline = outline.gathers_schemas = true;
    outline.editions.stored = NULL;
    int rc = script_load(&p, &outline, e);
    if (rc != 0)
        return rc;
    if (p->job == NULL) {
        rc = plan_finish(p, e); // which explains that
        plan_free(p);
        return rc;
    }
    json_put_open(&body, NULL, '{');
    if (s->editions.fallback != 0)
        json_put_int(&body, "edition", s->editions.fallback);
    json_put_name(&body, "code");
    buf_append_byte(&body, '"');
    base64_append(&body, p->code);
    buf_append_str(&body, "\"}");
    rc = shard_range_locate(a, p->job, &r, e);
    for (int i = r.first; i < r.end && rc == 0; i++)
        rc = ask_server(a, &r, i, buf_bytes(&body), rebuild, e);
    buf_deinit(&body);
    plan_free(p);
    return rc;
}

// --- in a data directory ---

static int site_read(const struct args *a, struct site *site, struct err *e)
{
    struct settings *s = &site->settings;
    const char *file = args_get(a, "--settings", NULL);
    struct external_topic_spec *wishes;

    site->external = cluster_option(a) != NULL;
    site->is_remote = !site->external && args_has(a, "--http");
    if (site->external && args_has(a, "--http"))
        return err_set(e, LEAT_EUSAGE,
                       "%s checks the external cluster from this machine: use it in a second "
                       "command, without --http",
                       cluster_option(a));
    int rc = file != NULL ? client_settings_load(s, file, e) : 0;

    site->data_dir = args_get(a, "--data", s->data != NULL ? s->data : endpoint_data(a));
    page_check_set_data_dir(site->data_dir);
    if (rc != 0 || !site->external)
        return rc;
    settings_apply_args(s, a);
    rc = external_config_build(a, &s->kafka, &s->arena, &site->cluster, e);
    site->cluster.topics = wishes = arena_zalloc(&s->arena, (s->n_topics + 1) * sizeof *wishes);
    site->cluster.n_topics = s->n_topics;
    for (size_t i = 0; i < s->n_topics; i++)
        wishes[i].name = s->topics[i].name;
    return rc;
}

// Fails unless the directory's node leads its cluster: only the leader knows that a job is new.
static int check_leads(const char *data_dir, const char *job, struct err *e)
{
    struct api_client q;
    const char *leader = "none is known";
    int rc = api_client_open_data(&q, data_dir, e);

    if (rc == 0)
        rc = api_client_call(&q, (struct api_call){.route = &route_status}, e);
    if (rc == 0) {
        struct value nodes = json_get(&q.root, "nodes", &q.arena);

        if (json_get_flag(&nodes, "leader", &q.arena))
            leader = arena_printf(&q.arena, "node %s", api_client_text(&q, &nodes, "leader"));
        if (strcmp(api_client_text(&q, &nodes, "role"), "leader") != 0)
            rc = LEAT_EINVAL;
    }
    if (rc != 0)
        rc = err_set(e, LEAT_EINVAL,
                     "%s has no state of job %s, but the cluster may have: run this command on the "
                     "leader's machine (%s; see `leat nodes status`)",
                     data_dir, job, leader);
    api_client_close(&q);
    return rc;
}

// Fails if a job that is new to this directory may have state elsewhere. Without a data directory
// only the external cluster is being checked, so a warning is enough.
static int check_new(const struct preview *o, const char *data_dir, struct err *e)
{
    int format = datadir_check(fs_posix(), data_dir, &(struct err){0});

    for (size_t i = 0; i < o->found.n_topics; i++) {
        const struct checked_topic *t = &o->found.topics[i];
        struct err why = {0};

        if (t->use != USE_STATE || t->records <= 0)
            continue;
        err_set(&why, LEAT_EINVAL,
                "job %s has state in the topic %s, but none in %s: to compare with it, run this "
                "command on the owner's machine (`leat status` shows the owner)",
                o->plan->job, t->name, data_dir);
        if (format > 0)
            return err_set(e, why.code, "%s", why.text);
        terminal_warning(CODE("result-incomplete"), "%s", why.text);
    }
    return format == DATADIR_NODE ? check_leads(data_dir, o->plan->job, e) : 0;
}

// Previews one shard of a job, and frees `p`.
static int preview_shard(struct args *a, const struct site *site, const char *file, struct plan *p,
                      bool *rebuild, struct err *e)
{
    struct preview o = {
        .file = file, .plan = p, .external = site->external ? &site->cluster : NULL};
    bool replicated = args_has(a, "--replicate") ||
                      replication_options_include(&site->settings.replication, p->job);
    int shards = replicated ? p->shard.count : 0;
    struct read_guard guard = {0};

    arena_init(&o.arena);
    read_guard_add(&guard, site->data_dir, plan_instance(p));
    int rc = replicated_directory_check_read(site->data_dir, plan_instance(p), e);
    if (rc == 0)
        rc = preview_compare(&o, site->data_dir, e);
    if (rc == 0 && site->external)
        rc = plan_refuse_personal(p, e);
    if (rc == 0 && site->external)
        rc = preflight_inspect(o.plan, o.external, shards, &o.arena, &o.found, e);
    if (rc == 0 && o.against == 0)
        rc = check_new(&o, site->data_dir, e);
    if (rc == 0)
        rc = preview_check_inputs(&o, site->data_dir, e);
    rc = read_guard_check(&guard, rc, e);
    read_guard_deinit(&guard);
    if (rc == 0)
        print_preview(a, &o);
    *rebuild = *rebuild || (rc == 0 && preview_is_rebuild(&o));
    preview_deinit(&o);
    return rc;
}

// Previews each selected shard. A job has as many as it has run with, or else as the settings say.
static int plan_file(struct args *a, const struct site *site, const struct script_options *s,
                     bool *rebuild, struct err *e)
{
    struct plan *whole, *p;
    int rc = script_load(&whole, s, e);

    if (rc != 0)
        return rc;
    struct shard_range r = shard_range_all(site->data_dir, whole->job);
    if (job_stored_shards(site->data_dir, whole->job) == 0)
        r.count = r.end =
            shard_settings_count(site->settings.shards, site->settings.n_shards, whole->job);
    if (args_has(a, "--shard"))
        rc = shard_range_narrow(&r, args_get(a, "--shard", ""), e);
    if (rc == 0 && r.count == 1)
        return preview_shard(a, site, s->file, whole, rebuild, e);
    for (int i = r.first; i < r.end && rc == 0; i++) {
        struct script_options of_shard = *s;

        of_shard.shard_index = i;
        of_shard.shard_count = r.count;
        rc = script_load(&p, &of_shard, e);
        if (rc == 0)
            rc = preview_shard(a, site, s->file, p, rebuild, e);
    }
    plan_free(whole);
    return rc;
}

static int plan_files(struct args *a, const struct site *site, struct catalog *registry)
{
    const char *params[JOB_PARAMS_MAX + 1];
    struct script_asked asked = {.n = 0};
    struct script_options o = {
        .language = &job_language, .type_views = view_row_types_find, .params = params,
        .asked = &asked, .catalog = registry,
        .editions = {.stored = stored_edition, .data_dir = site->data_dir}};
    int configured = site->is_remote             ? 0
                     : args_has(a, "--settings") ? site->settings.edition
                                                 : edition_of_project();
    int exit_code = EXIT_OK;
    bool rebuild = false;
    struct err e = {0};

    if (job_params(a, params, &e) != 0 || edition_option_apply(a, configured, &o, &e) != 0)
        return command_failed(a, &e);
    for (size_t i = 0; i < a->n_positional; i++) {
        err_clear(&e);
        o.file = a->positional[i];
        int rc = site->is_remote ? plan_remotely(a, &o, &rebuild, &e)
                                 : plan_file(a, site, &o, &rebuild, &e);
        if (rc != 0)
            exit_code = command_failed(a, &e);
    }
    if (exit_code == EXIT_OK && job_params_fit(&o, &e) != 0) {
        (void)command_failed(a, &e);
        return EXIT_FAILED; // 2 says that a rebuild is needed
    }
    return exit_code == EXIT_OK && rebuild ? EXIT_REBUILD : exit_code;
}

static int plan_run(struct args *a)
{
    struct site site = {.external = false};
    struct registry_endpoint reach = {0};
    struct err e = {0};
    int exit_code;

    settings_init(&site.settings);
    int rc = site_read(a, &site, &e);
    if (rc == 0 && (!site.is_remote || args_has(a, "--registry")) &&
        registry_endpoint_open(&reach, a, &e) != 0 && e.code != LEAT_ENOTFOUND)
        rc = e.code; // where no registry is known, subjects are in the project's files
    exit_code = rc == 0 ? plan_files(a, &site, reach.catalog) : command_failed(a, &e);
    registry_endpoint_close(&reach);
    settings_deinit(&site.settings);
    return exit_code;
}

const struct command command_plan = {
    .name = "plan",
    .arguments = "JOB.lua...",
    .summary = "show what starting a changed job would do to its data",
    .details = "Compares a job with the one that last ran on its database in the data directory. "
               "For each difference it shows whether the change is applied in place, applies from "
               "now on, deletes the data of something that was removed, or needs a rebuild. The "
               "command changes nothing, and the server may be running. A replicated job is "
               "planned on its owner's machine, or with --http, which sends the file to the server "
               "for the comparison.\n\n"
               "Run by a new release, it also shows the formats and results that its first start "
               "would change.\n\n"
               "With an external cluster it also shows the job's topics there, settings that can "
               "lose records, and missing permissions. Testing the write permission leaves the "
               "marker of an empty transaction in each output topic, but no record.",
    .examples = "  leat plan jobs/orders.lua\n"
                "  leat plan jobs/*.lua --data /var/lib/leat --json\n"
                "  leat plan jobs/orders.lua --kafka kafka-1:9092\n"
                "  leat plan jobs/orders.lua --http https://leat-1:8080 --token-file token",
    .exits = "0 nothing is rebuilt, 1 the operation failed (a job does not load) or usage error,\n"
             "2 a rebuild is needed, 3 the cluster or the server cannot be reached.",
    .usage_exit = EXIT_FAILED,
    .min_positional = 1,
    .max_positional = -1,
    .options = {{"--data", 'd', "DIR", "the server's data directory (data)"},
                HTTP_OPTION,
                SHARD_OPTION,
                EDITION_OPTION,
                {"--param", 'p', "NAME=VALUE", "a job parameter; repeatable"},
                {"--kafka", 0, "HOSTS", "also check what the jobs need on this cluster"},
                {"--replicate", 0, NULL, "also check what replication needs there"},
                CLIENT_ACCESS_OPTIONS,
                REGISTRY_OPTION,
                LOGIN_OPTIONS,
                {"--prefix", 0, "NAME", "the prefix that the jobs use on the cluster (leat)"}},
    .run = plan_run,
    .shows_job_data = true,
};
