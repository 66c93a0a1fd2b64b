// SPDX-License-Identifier: Apache-2.0
//
// leat explain: the operators of a job as a tree, and which of them run Lua per record; with
// --cost, what each takes on a sample.
#include <stdio.h>

#include "operators/operators.h"
#include "projections/views/view_report.h"
#include "runtime/cli/command.h"
#include "runtime/cli/dev/cost.h"
#include "runtime/cli/dev/fast_paths.h"
#include "runtime/cli/edition_option.h"
#include "runtime/cli/job_params.h"
#include "scripts/script.h"
#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "runtime/record/json_put.h"
#include "runtime/base/plural.h"
#include "runtime/cli/dev/shard_option.h"

enum { SAMPLES_MAX = 16, SAMPLE_SMALL = 1000 };

static const char *only_topic(const struct plan *p)
{
    const char *topic = NULL;

    for (int i = 0; i < p->n_nodes; i++) {
        if (p->nodes[i].kind != NODE_SOURCE)
            continue;
        if (topic != NULL)
            return NULL;
        topic = p->nodes[i].source.topic;
    }
    return topic;
}

static bool reads(const struct plan *p, const char *topic)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && strcmp(p->nodes[i].source.topic, topic) == 0)
            return true;
    return false;
}

static int which_topic(const struct plan *p, const struct args *a, size_t i, const char **out,
                       struct err *e)
{
    struct buf topics = BUF_EMPTY;
    int rc;

    *out = args_nth(a, "--topic", i);
    if (*out == NULL)
        *out = only_topic(p);
    if (*out != NULL && reads(p, *out))
        return 0;
    for (int k = 0; k < p->n_nodes; k++)
        if (p->nodes[k].kind == NODE_SOURCE)
            buf_printf(&topics, "%s%s", topics.n ? ", " : "", p->nodes[k].source.topic);
    if (*out == NULL)
        rc = err_set(e, LEAT_EUSAGE,
                     "the job reads %s: use --topic to name the sample's topic",
                     buf_cstr(&topics));
    else
        rc = err_set(e, LEAT_EUSAGE, "the job does not read %s; it reads %s", *out,
                     buf_cstr(&topics));
    buf_deinit(&topics);
    return rc;
}

static int measure(const struct plan *p, const struct args *a, struct arena *arena,
                   struct cost *out, struct err *e)
{
    struct cost_sample samples[SAMPLES_MAX];
    size_t n;
    int rc = 0;

    for (n = 0; rc == 0 && n < SAMPLES_MAX && args_nth(a, "--cost", n) != NULL; n++) {
        samples[n] =
            (struct cost_sample){.file = args_nth(a, "--cost", n), .key = args_nth(a, "--key", n)};
        rc = which_topic(p, a, n, &samples[n].topic, e);
    }
    return rc == 0 ? cost_measure(p, samples, n, arena, out, e) : rc;
}

static int64_t per_record(int64_t ns, int64_t records)
{
    return records > 0 ? (ns + records / 2) / records : 0;
}

static void cost_text(const struct cost *c, struct buf *out)
{
    int64_t rest = per_record(c->rest_ns, c->records);

    buf_printf(
        out,
        "%lld record%s, best of %lld run%s; reading, merging and committing take %lld ns per "
        "record\n",
        COUNTED(c->records), COUNTED(c->runs), (long long)rest);
    if (c->records < SAMPLE_SMALL)
        buf_append_str(out, "the sample is small: these times are mostly warm-up\n");
    if (c->parked > 0)
        buf_printf(out, "%lld of them failed and were parked: is the sample correct?\n",
                   (long long)c->parked);
    if (LEAT_TESTING)
        buf_append_str(out, "this is a test build: an optimised build is much faster\n");
}

static void cost_json(const struct plan *p, const struct cost *c, struct buf *out)
{
    json_put_newline(out, 0);
    json_put_open(out, "cost", '{');
    json_put_int(out, "records", c->records);
    json_put_int(out, "parked", c->parked);
    json_put_int(out, "rest_ns", per_record(c->rest_ns, c->records));
    json_put_open(out, "nodes", '[');
    for (int i = 0; i < p->n_nodes; i++) {
        json_put_open(out, NULL, '{');
        json_put_int(out, "node", i);
        json_put_int(out, "records", c->nodes[i].records);
        json_put_int(out, "ns", per_record(c->nodes[i].ns, c->nodes[i].records));
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
}

static int print(const struct plan *p, const struct args *a, const struct cost *cost, struct err *e)
{
    struct buf out = BUF_EMPTY;
    int rc;

    if (args_has(a, "--json")) {
        plan_write_json(p, &out);
        out.n--; // the brace that ends it
        fast_paths_explain(p, true, &out);
        rc = view_explain(p, true, &out, e);
        if (cost != NULL)
            cost_json(p, cost, &out);
        json_put_close(&out, '}');
        buf_append_byte(&out, '\n');
    } else {
        plan_explain(p, cost != NULL ? cost->nodes : NULL, &out);
        fast_paths_explain(p, false, &out);
        if (cost != NULL)
            cost_text(cost, &out);
        rc = view_explain(p, false, &out, e);
    }
    if (rc == 0)
        fwrite(out.p, 1, out.n, stdout);
    buf_deinit(&out);
    return rc;
}

static int explain_run(struct args *a)
{
    const char *params[JOB_PARAMS_MAX + 1];
    struct script_asked asked = {.n = 0};
    struct script_options o = {
        .language = &job_language, .type_views = view_row_types_find, .file = a->positional[0],
        .params = params, .asked = &asked};
    bool with_cost = args_has(a, "--cost");
    struct err e = {0};
    struct arena arena;
    struct cost cost;
    struct plan *p = NULL;
    int rc = job_params(a, params, &e);

    arena_init(&arena);
    if (rc == 0)
        rc = shard_option_apply(a, &o, &e);
    if (rc == 0 && with_cost && o.shard_count > 1)
        rc = err_set(&e, LEAT_EUSAGE, "--cost measures one job: omit --shards");
    if (rc == 0)
        rc = edition_option_apply(a, edition_of_project(), &o, &e);
    if (rc == 0)
        rc = script_load(&p, &o, &e);
    if (rc == 0)
        rc = job_params_fit(&o, &e);
    if (rc == 0 && with_cost)
        rc = measure(p, a, &arena, &cost, &e);
    if (rc == 0)
        rc = print(p, a, with_cost ? &cost : NULL, &e);
    plan_free(p);
    arena_deinit(&arena);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_explain = {
    .name = "explain",
    .arguments = "JOB.lua",
    .summary = "show a job's operators, where Lua runs, and what each costs",
    .details = "With --cost the job runs on the sample with an in-memory database, and each\n"
               "operator's own time is shown per record that reaches it.\n\n"
               "Each fast path that the job's code turns off is named, with the reason. In JSON,\n"
               "`fast_paths_off` lists them with `path`, `subject` and `reason`.\n\n"
               "Each materialized view is shown with its stages: what they read, their anchors\n"
               "and indexes, and the work that one change causes.",
    .examples = "  leat explain examples/weather/job.lua\n"
                "  leat explain job.lua --cost sample.jsonl\n"
                "  leat explain job.lua --cost o.jsonl --topic orders --cost p.csv --topic paid\n"
                "  leat explain job.lua --json",
    .min_positional = 1,
    .max_positional = 1,
    .options = {{"--cost", 0, "FILE", "a sample, JSON lines or *.csv; repeatable"},
                {"--topic", 't', "TOPIC", "the sample's topic, if the job reads several"},
                {"--key", 'k', "FIELD", "the sample's field that holds the record key"},
                {"--shards", 0, "N", "also show how inputs and tables are split into N shards"},
                EDITION_OPTION,
                {"--param", 'p', "NAME=VALUE", "a job parameter; repeatable"}},
    .run = explain_run,
};
