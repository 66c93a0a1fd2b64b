// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/route_helpers.h"

#include <stdlib.h>

#include "runtime/jobs/dlq/job_deserializer.h"
#include "runtime/jobs/broker_backend.h"
#include "runtime/server/job_coverage.h"
#include "runtime/base/suggest.h"
#include "runtime/http/confirmed_responses.h"

bool api_sees_job(const struct http_call *c, const struct hosted_job *j)
{
    return caller_may_read_job(c->caller, hosted_job_name(j)) &&
           caller_may_read_plan(c->caller, hosted_job_name(j), j->plan);
}

struct hosted_job *api_job(struct http_call *c)
{
    const char *name = http_text(c, "job");
    struct suggestion near = {.name = name != NULL ? name : ""};
    struct hosted_job *j = server_shard(api_server(c), near.name, c->shard < 0 ? 0 : c->shard);
    struct hosted_job **jobs;

    // While another version is being built, the job's inputs may differ from those being served.
    // Whoever may deploy the job can make it read any input.
    if (j != NULL && c->route->permission != PERMIT_DEPLOY_JOB &&
        !http_require_plan(c, near.name, j->plan)) {
        hosted_job_release(j);
        return NULL;
    }
    if (j != NULL) {
        http_call_uses_job(c, &j->http);
        return j;
    }
    if (c->n_shards > 1) {
        http_answer_problem(&c->answer, 503, "shard",
                            "shard %d of job %s is not loaded; `leat status` shows the reason",
                            c->shard < 0 ? 0 : c->shard, near.name);
        return NULL;
    }
    struct err e;
    if (server_home(api_server(c))->cluster != NULL &&
        job_coverage_check_job(api_server(c), near.name, &e) != 0) {
        http_answer_problem(&c->answer, 503, "no-owner", "%s", e.text);
        return NULL;
    }
    size_t n = server_jobs_lock(api_server(c), &jobs);
    for (size_t i = 0; i < n; i++)
        if (api_sees_job(c, jobs[i]))
            suggest(&near, hosted_job_name(jobs[i]));
    server_jobs_unlock(api_server(c));
    http_answer_problem(&c->answer, 404, NULL, "no job %s runs here%s", near.name,
                        suggest_text(&near));
    return NULL;
}

struct hosted_job *api_job_with_db(struct http_call *c)
{
    struct hosted_job *j = api_job(c);

    if (j == NULL || j->db != NULL)
        return j;
    http_answer_problem(&c->answer, 503, NULL,
                        "job %s has not started; `leat status` shows the reason",
                        hosted_job_name(j));
    hosted_job_release(j);
    return NULL;
}

void api_serve_job(struct http_call *c)
{
    const struct job_handler *handler = c->route->arg;
    struct hosted_job *j = api_job(c);
    struct err e = {0};

    if (j != NULL && handler->work(c, j, &e) != 0 && !c->answer.problem)
        http_answer_failed(&c->answer, &e);
    hosted_job_release(j);
}

void api_job_status(struct http_call *c, struct hosted_job *j, struct job_status *out)
{
    struct hosted_job **jobs;

    (void)server_jobs_lock(api_server(c), &jobs);
    hosted_job_read(j, out);
    server_jobs_unlock(api_server(c));
}

static int read_status(struct job *job, void *out, struct err *e)
{
    (void)e;
    job_status(job, out);
    return 0;
}

// A question ends the hold. The first may follow a step that began before this request did.
int64_t api_job_flush(struct http_call *c, struct hosted_job *j)
{
    struct job_status status;
    struct err e = {0};
    int rc = hosted_job_ask(j, read_status, &status, &e);

    if (rc == 0)
        rc = hosted_job_ask(j, read_status, &status, &e);
    if (rc != 0 || status.state != JOB_RUNNING)
        api_job_status(c, j, &status);
    return status.lag;
}

const char **api_text_list(struct http_call *c, const char *name, size_t *n)
{
    struct value list = http_member(c, name), item;
    size_t count = value_is_array(&list) ? value_count(&list) : 0;
    const char **texts = arena_zalloc(&c->arena, (count + 1) * sizeof *texts);
    struct value_iter it;
    struct bytes none;

    if (count > 0)
        value_iter_init(&it, &list, &c->arena);
    for (*n = 0; *n < count; ++*n) {
        if (value_iter_next(&it, &none, &item, NULL) != 1 || item.type != VALUE_TEXT)
            return NULL;
        texts[*n] = (const char *)arena_copy(&c->arena, item.s).p;
        if (strlen(texts[*n]) != item.s.n)
            return NULL;
    }
    return texts;
}

void api_answer_command_error(struct http_call *c, const struct err *e)
{
    if (e->code == LEAT_EUSAGE)
        http_answer_problem(&c->answer, 400, "parameter", "%s", e->text);
    else
        http_answer_failed(&c->answer, e);
}

struct deserializer *api_deserializer(struct http_call *c, const struct hosted_job *j)
{
    struct server *s = api_server(c);

    return job_deserializer(deserializer_new(server_catalog(s), NULL), server_settings(s)->data_dir,
                            hosted_job_instance(j));
}

size_t api_job_names(struct http_call *c, const char ***out)
{
    struct hosted_job **jobs;
    size_t n = server_jobs_lock(api_server(c), &jobs), n_seen = 0;

    *out = arena_alloc(&c->arena, (n + 1) * sizeof **out);
    for (size_t i = 0; i < n; i++)
        if (jobs[i]->shard == 0 && api_sees_job(c, jobs[i]))
            (*out)[n_seen++] = arena_strdup(&c->arena, hosted_job_name(jobs[i]));
    server_jobs_unlock(api_server(c));
    return n_seen;
}

bool api_each_job(struct http_call *c,
                  int (*each)(struct http_call *c, struct hosted_job *j, void *arg, struct err *e),
                  void *arg)
{
    const char **names = NULL;
    size_t n = http_text(c, "job") != NULL ? 1 : api_job_names(c, &names);
    struct err e = {0};
    int rc = 0;

    if (names != NULL)
        qsort(names, n, sizeof *names, string_sort_cmp);
    for (size_t i = 0; i < n && rc == 0; i++) {
        struct hosted_job *j = names != NULL     ? server_job(api_server(c), names[i])
                               : c->n_shards > 1 ? api_job_with_db(c)
                                                 : api_job(c);

        if (j != NULL && j->db != NULL) {
            http_call_uses_job(c, &j->http);
            rc = each(c, j, arg, &e);
        }
        // A listing of all jobs skips a job with a corrupt database; its status shows the error.
        if (rc == LEAT_ENOTFOUND || (rc == LEAT_ECORRUPT && names != NULL))
            rc = 0;
        hosted_job_release(j);
    }
    if (rc < 0)
        http_answer_failed(&c->answer, &e);
    return !c->answer.problem;
}

const char *api_operator_name(const struct http_call *c)
{
    if (c->caller->kind != CALLER_ADMIN)
        return http_principal(c)->name;
    return c->caller->session != 0 ? "the console" : "HTTP";
}
