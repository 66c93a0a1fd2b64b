// SPDX-License-Identifier: Apache-2.0
//
// The route that compares a client's job file with the job's stored data, for `leat plan`. It runs
// the file's top level in the sandbox, under the limits on time and memory of any job.
// That code can read no file of the server, and is neither stored nor started.
#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "runtime/api/route_helpers.h"
#include "runtime/base/base64.h"
#include "runtime/datadir/job_path.h"
#include "runtime/jobs/deploy/preview_text.h"
#include "runtime/plan/editions/edition_notes.h"
#include "runtime/replication/replicated_directory.h"
#include "runtime/schema/schema_lookup_blocking.h"
#include "scripts/code_size.h"

enum { PLANS_MAX = 2 }; // leaves most workers, and most memory, to other requests

static int load(struct http_call *c, struct plan **out, struct err *e)
{
    const struct script_options *own = &server_settings(api_server(c))->script;
    struct catalog_blocking blocking;
    struct script_options o = {.is_untrusted = true,
                               .language = &job_language,
                               .type_views = view_row_types_find,
                               .catalog = catalog_blocking_init(&blocking, own->catalog),
                               .editions = own->editions,
                               .shard_index = c->shard,
                               .shard_count = c->n_shards};
    int64_t edition = http_int(c, "edition", EDITION_OLDEST);

    if (edition < EDITION_OLDEST || edition > EDITION_NEWEST) {
        return err_set(e, LEAT_EUSAGE, "this server has the editions %d to %d", EDITION_OLDEST,
                       EDITION_NEWEST);
    }
    o.editions.fallback = (int)http_int(c, "edition", o.editions.fallback);
    if (!base64_read(bytes_str(http_text(c, "code")), &c->arena, &o.code) ||
        script_code_size(o.code) == 0 || bytes_is_null(script_code_file(o.code))) {
        return err_set(e, LEAT_EUSAGE, "code is not a job as `leat plan` sends it");
    }
    return script_load(out, &o, e);
}

// Fails unless the plan is of the job that the request was routed by, and its data is here.
static int check_job(struct http_call *c, const struct plan *p, struct err *e)
{
    const char *data_dir = server_settings(api_server(c))->data_dir;

    if (strcmp(p->job, http_text(c, "job")) != 0) {
        return err_set(e, LEAT_EUSAGE, "the code is of job %s, not of %s", p->job,
                       http_text(c, "job"));
    }
    int stored = job_stored_shards(data_dir, p->job);
    if (stored != 0 && stored != c->n_shards) {
        return err_set(e, LEAT_EINVAL,
                       "the server does not run job %s with the %d shards that it has stored: run "
                       "`leat plan` on that machine, without --http",
                       p->job, stored);
    }
    return replicated_directory_check_read(data_dir, plan_instance(p), e);
}

static void put_preview(const struct preview *o, struct buf *out)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    json_put_open(out, NULL, '{');
    json_put_name(out, "plan");
    preview_json(o, out);
    preview_text(o, &text);
    json_put_string(out, "text", buf_bytes(&text));
    buf_clear(&text);
    preview_notes(o, &text);
    json_put_string(out, "notes", buf_bytes(&text));
    buf_append_str(out, "}\n");
}

static int compare(struct http_call *c, struct err *e)
{
    const char *data_dir = server_settings(api_server(c))->data_dir;
    struct preview o = {.cluster = server_settings(api_server(c))->cluster};

    TRY(load(c, &o.plan, e));
    if (!http_require_plan(c, http_text(c, "job"), o.plan)) { // it may have other inputs
        preview_deinit(&o);
        return 0;
    }
    o.file = o.plan->file;
    int rc = check_job(c, o.plan, e);
    if (rc == 0) {
        rc = preview_compare(&o, data_dir, e);
    }
    if (rc == 0) {
        rc = preview_check_inputs(&o, data_dir, e);
    }
    if (rc == 0) {
        put_preview(&o, &c->answer.body);
    }
    preview_deinit(&o);
    return rc;
}

static void plan_job(struct http_call *c)
{
    static atomic_int running;
    struct err e = {0};

    if (atomic_fetch_add(&running, 1) >= PLANS_MAX) {
        http_answer_problem(&c->answer, 429, NULL,
                            "the server is comparing %d other job files: try again", PLANS_MAX);
    } else if (compare(c, &e) != 0) {
        api_answer_command_error(c, &e);
    }
    atomic_fetch_sub(&running, 1);
}

const struct http_route route_job_plan = {
    .verb = "POST",
    .path = "/v1/jobs/:job/plan",
    .name = "plan_job",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary =
        "Compares a job file with the job's data, and changes nothing. `plan` is as in `leat "
        "plan --json`, and `text` and `notes` are that command's text. The server evaluates the "
        "file with its own registry and default edition, without access to its files, and does "
        "not store it. It does not check an external cluster.",
    .members = {{"code", HTTP_TEXT, "the file with its modules, as `leat plan` packs it, in base64",
                 HTTP_REQUIRED},
                {"edition", HTTP_INT, "the edition of a new job that declares none",
                 HTTP_OPTIONAL}},
    .audits_itself = true, // it changes nothing
    .handle = plan_job,
};
