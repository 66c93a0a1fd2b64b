// SPDX-License-Identifier: Apache-2.0
//
// Decisions about parked records, by id.
#include "runtime/app/api/api.h"
#include "runtime/app/decisions.h"

struct deciding {
    const struct decision *decisions;
    size_t n;
};

static int decide_here(struct job *j, void *arg, struct err *e)
{
    const struct deciding *d = arg;

    return job_decide(j, d->decisions, d->n, clock_wall_ms(clock_system()), e);
}

static void decide(struct http_call *c)
{
    struct hosted_job *j = api_job(c);
    struct decision *decisions = NULL;
    struct deciding d = {0};
    struct err e = {0};
    int rc;

    if (j == NULL)
        return;
    rc = decisions_read(c->raw, &c->arena, &decisions, &d.n, &e);
    d.decisions = decisions;
    if (rc == 0)
        rc = hosted_job_ask(j, decide_here, &d, &e);
    if (rc == 0)
        buf_printf(&c->answer.body, "{\"decided\":%zu}\n", d.n);
    else if (rc == LEAT_ENOTFOUND || rc == LEAT_ECLOSED)
        http_answer_failed(&c->answer, &e);
    else
        http_answer_problem(&c->answer, 400, NULL, "%s", e.text);
    hosted_job_release(j);
}

const struct http_route route_decide_unversioned = {
    .verb = "POST",
    .path = "/jobs/:job/parked",
    .name = "decide_by_id",
    .scope = SCOPE_ADMIN,
    .summary = "Notes decisions about parked records, without waiting for their outcomes.",
    .raw_body = true,
    .unversioned = true,
    .handle = decide,
};
