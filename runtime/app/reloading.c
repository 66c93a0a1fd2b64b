// SPDX-License-Identifier: Apache-2.0
#include "runtime/app/reloading.h"

#include "runtime/base/heap.h"
#include "runtime/base/trace.h"

void reloading_init(struct reloading *r, const struct server_config *c)
{
    *r = (struct reloading){.n = c->n_jobs};
    r->watches = heap_zalloc((r->n + 1) * sizeof *r->watches);
    for (size_t i = 0; i < r->n; i++)
        watch_init(&r->watches[i], c->job_files[i]);
}

void reloading_attach(struct reloading *r, struct server *s, struct live *live)
{
    r->server = s;
    r->live = live;
}

static void reload(struct reloading *r, size_t i)
{
    struct hosted_job **jobs;
    struct err e = {0};
    int rc = server_reload(r->server, i, &e);

    (void)server_jobs(r->server, &jobs);
    if (rc == 0)
        live_say(r->live, hosted_job_name(jobs[i]), "reloaded");
    if (rc != 0 && hosted_job_passing(rc))
        watch_again(&r->watches[i]);
    if (rc != 0 && !live_draws(r->live))
        trace_job(TRACE_ERROR, hosted_job_name(jobs[i]), "not reloaded: %s", e.text);
}

void reloading_look(struct reloading *r)
{
    for (size_t i = 0; i < r->n; i++)
        if (watch_look(&r->watches[i]))
            reload(r, i);
}

void reloading_all(struct reloading *r)
{
    struct hosted_job **jobs;
    struct job_status status;

    (void)server_jobs(r->server, &jobs);
    for (size_t i = 0; i < r->n; i++) {
        hosted_job_read(jobs[i], &status);
        if (watch_changed(&r->watches[i]) || status.state == JOB_STOPPED)
            reload(r, i);
    }
}

void reloading_deinit(struct reloading *r)
{
    heap_free(r->watches);
}
