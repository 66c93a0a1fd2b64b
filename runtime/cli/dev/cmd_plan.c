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
#include "runtime/jobs/retained_input_ranges.h"
#include "runtime/cli/job_params.h"
#include "runtime/jobs/deploy_preview.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/cli/server/settings_merge.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/kafka_client_access.h"
#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/datadir.h"
#include "runtime/jobs/stored_edition.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/replication/replicated_directory.h"
#include "scripts/script.h"
#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"

enum { EXIT_REBUILD = 2, TEXT_COLUMNS_MAX = 72 };

// Where the jobs would run.
struct site {
    struct settings settings; // what --settings has read; its arena holds all of `cluster`
    const char *data_dir;
    bool external;
    struct external_config cluster;
};

// --- text ---

static size_t columns_of(const char *s)
{
    size_t n = 0;

    for (; *s; s++)
        n += ((uint8_t)*s & 0xc0) != 0x80;
    return n;
}

static void pad(size_t have, size_t want)
{
    printf("%*s", have < want ? (int)(want - have) : 0, "");
}

static void print_difference(const struct difference *d, size_t name_columns, size_t text_columns)
{
    terminal_printf(stdout, "   %s %s", d->what, d->name);
    pad(strlen(d->what) + 1 + columns_of(d->name), name_columns);
    terminal_printf(stdout, "   %c %s", d->sign, d->text);
    pad(columns_of(d->text), text_columns);
    printf("   %s", d->class == UPGRADE_REBUILD ? "REBUILD" : upgrade_class_name(d->class));
    if (d->why[0])
        terminal_printf(stdout, " (%s)", d->why);
    printf("\n");
}

static void print_differences(const struct differences *d)
{
    size_t names = 0, texts = 0;

    for (int i = 0; i < d->n; i++) {
        size_t name = strlen(d->items[i].what) + 1 + columns_of(d->items[i].name),
               text = columns_of(d->items[i].text);
        names = name > names ? name : names;
        if (text > texts)
            texts = text < TEXT_COLUMNS_MAX ? text : TEXT_COLUMNS_MAX;
    }
    for (int i = 0; i < d->n; i++)
        print_difference(&d->items[i], names, texts);
}

static void print_count(int64_t n)
{
    char digits[24];
    int len = snprintf(digits, sizeof digits, "%lld", (long long)n);

    for (int i = 0; i < len; i++)
        printf("%s%c", i > 0 && (len - i) % 3 == 0 ? "," : "", digits[i]);
}

static void print_sources(const struct plan *p)
{
    const char *before = "";

    for (int i = 0; i < p->n_nodes; i++) {
        if (p->nodes[i].kind != NODE_SOURCE || plan_is_command_source(&p->nodes[i]))
            continue;
        terminal_printf(stdout, "%s%s", before, p->nodes[i].source.topic);
        before = ", ";
    }
}

static void print_cost(const struct preview *o)
{
    char text[32];
    int64_t ms = preview_rebuild_ms(o);

    if (o->c.records < 0)
        return;
    printf(" A rebuild reads ");
    print_sources(o->plan);
    printf(" from the start: up to ");
    print_count(o->left.there);
    printf(" records");
    if (ms >= 1000) {
        duration_format(ms / 1000 * 1000, text);
        printf(", ~%s at the last measured rate", text);
    }
    printf(".\n");
}

static void print_gone(const struct preview *o)
{
    struct buf text = BUF_EMPTY;

    if (o->left.gone > 0)
        buf_printf(&text, " Missing from its inputs: %.*s, deleted since they were read.\n",
                   BYTES_FMT(buf_bytes(&o->left.where)));
    buf_append_bytes(&text, buf_bytes(&o->left.notes));
    input_gaps_text(&o->gaps, &text);
    terminal_printf(stdout, "%s", buf_cstr(&text));
    buf_deinit(&text);
}

static void print_what_to_do(const struct preview *o)
{
    int version = o->plan->version;

    if (o->start == VERSION_REFUSED) {
        terminal_printf(stdout, " Refused: %s.\n", o->refused.text);
    } else if (o->start == VERSION_BESIDE) {
        printf(" Version %d is built alongside version %d%s, then takes over: `leat switch %s`.\n",
               version, o->versions.runs,
               plan_has_outputs(o->plan) || plan_has_sinks(o->plan) ? " in shadow mode" : "",
               o->plan->job);
    } else if (o->start == VERSION_ANEW) {
        printf(" Version %d reads its inputs from the start; the database of version %d is kept.\n",
               version, o->versions.other);
    } else if (preview_is_rebuild(o)) {
        printf(" Set version = %d to rebuild it alongside version %d", version + 1, version);
        printf(
            o->c.differences.from_now
                ? ", or start or reload it with --from-now: existing data is not recomputed.\n"
                : ".\n");
    }
    if (preview_same_version(o) && preview_has_class(o, UPGRADE_REMOVED))
        printf(" Start it with --drop-removed to delete the data of what was removed.\n");
}

static void print_text(const struct preview *o)
{
    const struct plan *p = o->plan;
    const char *name = plan_instance(p);

    if (o->against == 0) {
        printf(" %s %d: new; it reads ", name, p->version);
        print_sources(p);
        printf("\n");
        return;
    }
    if (preview_same_version(o) && o->c.differences.n == 0 && !preview_is_rebuild(o)) {
        printf(" %s %d: %s\n", name, p->version,
               o->upgrade.n > 0 ? "the job file is the same" : "nothing has changed");
        return;
    }
    if (preview_same_version(o))
        printf(" %s %d\n", name, p->version);
    else
        printf(" %s %d → %d\n", name, o->against, p->version);
    print_differences(&o->c.differences);
    if (preview_is_rebuild(o)) {
        print_cost(o);
        print_gone(o);
    }
    print_what_to_do(o);
}

static void print_sinks(const struct preview *o)
{
    const char *before = " It delivers the whole history of its inputs to sink ";

    if (o->sink_removed.code != 0)
        terminal_printf(stdout, " Refused for now: %s.\n", o->sink_removed.text);
    if (o->start == VERSION_BESIDE && plan_has_sinks(o->plan))
        printf(" Its sinks take over the queues, and get no history.\n");
    if (!preview_delivers_history(o))
        return;
    for (const struct plan_node *n = NULL; (n = plan_next_sink(o->plan, n)) != NULL; before = ", ")
        terminal_printf(stdout, "%s%s", before, plan_node_sink(n)->name);
    printf(".\n");
}

static void print_upgrade(const struct preview *o)
{
    if (o->upgrade.n > 0)
        printf(" At its first start with this leat (`leat docs upgrading`):\n");
    for (int i = 0; i < o->upgrade.n; i++)
        printf("   %-7s   %s\n", o->upgrade.notes[i].kind, o->upgrade.notes[i].text);
    if (o->plan->shard.index > 0)
        return;
    if (o->upgrade.n == 0 && o->plan->edition_origin == EDITION_STORED) {
        (void)fflush(stdout);
        fprintf(stderr, "note: job %s keeps edition %d\n", o->plan->job, o->plan->edition);
    }
    edition_notes_print(o->plan);
}

static void print_json(const struct preview *o)
{
    struct buf out = BUF_EMPTY;

    preview_json(o, &out);
    buf_append_byte(&out, '\n');
    terminal_write(stdout, buf_bytes(&out));
    buf_deinit(&out);
}

// --- command ---

static int site_read(const struct args *a, struct site *site, struct err *e)
{
    struct settings *s = &site->settings;
    const char *file = args_get(a, "--settings", NULL);
    struct external_topic_spec *wishes;
    int rc = file != NULL ? client_settings_load(s, file, e) : 0;

    site->data_dir = args_get(a, "--data", s->data != NULL ? s->data : endpoint_data(a));
    page_check_set_data_dir(site->data_dir);
    site->external = file != NULL || args_has(a, "--kafka") || args_has(a, "--client-file") ||
                     args_has(a, "--client") || args_has(a, "--prefix") ||
                     args_has(a, "--replicate");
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
        rc = api_client_request(&q, "/v1/status", BYTES_NULL, e);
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
        terminal_printf(stderr, "warning: %s\n", why.text);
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
        rc = preflight_inspect(o.plan, o.external, shards, &o.arena, &o.found, e);
    if (rc == 0 && o.against == 0)
        rc = check_new(&o, site->data_dir, e);
    if (rc == 0)
        rc = preview_check_inputs(&o, site->data_dir, e);
    rc = read_guard_check(&guard, rc, e);
    read_guard_deinit(&guard);
    if (rc == 0 && args_has(a, "--json"))
        print_json(&o);
    else if (rc == 0)
        print_text(&o);
    if (rc == 0 && !args_has(a, "--json")) {
        if (o.partial.why != NULL)
            terminal_printf(stdout, " Incomplete input: %s.\n", o.partial.why);
        print_sinks(&o);
        print_upgrade(&o);
    }
    if (rc == 0 && site->external && !args_has(a, "--json")) {
        struct buf text = BUF_EMPTY;
        preflight_text(&o.found, o.external, &text);
        terminal_printf(stdout, "%s", buf_cstr(&text));
        buf_deinit(&text);
    }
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
    int configured = args_has(a, "--settings") ? site->settings.edition : edition_of_project();
    int exit_code = EXIT_OK;
    bool rebuild = false;
    struct err e = {0};

    if (job_params(a, params, &e) != 0 || edition_option_apply(a, configured, &o, &e) != 0)
        return command_failed(a, &e);
    for (size_t i = 0; i < a->n_positional; i++) {
        err_clear(&e);
        o.file = a->positional[i];
        if (plan_file(a, site, &o, &rebuild, &e) != 0)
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
    if (rc == 0 && registry_endpoint_open(&reach, a, &e) != 0 && e.code != LEAT_ENOTFOUND)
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
               "planned on its owner's machine, and refused elsewhere.\n\n"
               "Run by a new release, it also shows the formats and results that its first start "
               "would change.\n\n"
               "With an external cluster it also shows the job's topics there, settings that can "
               "lose records, and missing permissions. Testing the write permission leaves the "
               "marker of an empty transaction in each output topic, but no record.",
    .examples = "  leat plan jobs/orders.lua\n"
                "  leat plan jobs/*.lua --data /var/lib/leat --json\n"
                "  leat plan jobs/orders.lua --kafka kafka-1:9092",
    .exits = "0 nothing is rebuilt, 1 the operation failed (a job does not load) or usage error,\n"
             "2 a rebuild is needed, 3 the cluster cannot be reached.",
    .usage_exit = EXIT_FAILED,
    .min_positional = 1,
    .max_positional = -1,
    .options = {{"--data", 'd', "DIR", "the server's data directory (data)"},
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
};
