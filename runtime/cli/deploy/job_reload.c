// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/deploy/job_reload.h"

#include <glob.h>

#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/jobs/deploy/rebuild/rebuild.h"
#include "runtime/server/server_hardening.h"

void job_reload_init(struct job_reload *r, struct serve_settings *s)
{
    const struct server_config *c = &s->config;

    *r = (struct job_reload){.settings = &s->file, .n = c->n_jobs};
    r->watches = heap_zalloc(SERVE_JOBS_MAX * sizeof *r->watches);
    for (size_t i = 0; i < r->n; i++)
        watch_init(&r->watches[i], c->job_files[i]);
}

void job_reload_attach(struct job_reload *r, struct server *s, struct live *live)
{
    r->server = s;
    r->live = live;
}

static void reload(struct job_reload *r, size_t i)
{
    struct hosted_job **jobs;
    struct err e = {0};
    int rc = server_reload_file(r->server, r->watches[i].file, &e);
    size_t slot = server_slot(r->server, r->watches[i].file, 0);

    (void)server_jobs(r->server, &jobs);
    if (rc == 0) { // the owner of a replicated job reports it
        server_audit_job(r->server, slot, "ReloadJob");
        bool builds = rebuild_is_active(jobs[slot]->rebuild) &&
                      rebuild_wanted(jobs[slot]->rebuild)->plan->is_automatic;
        live_say(r->live, hosted_job_name(jobs[slot]), builds ? "recomputing" : "reloaded");
    }
    if (rc < 0 && hosted_job_passing(rc))
        watch_again(&r->watches[i]);
    if (rc < 0 && !live_draws(r->live))
        trace_job(TRACE_ERROR, hosted_job_name(jobs[slot]), "not reloaded: %s", e.text);
}

void job_reload_poll(struct job_reload *r)
{
    for (size_t i = 0; i < r->n; i++)
        if (watch_look(&r->watches[i]))
            reload(r, i);
}

static void add_if_new(struct job_reload *r, const char *file)
{
    for (size_t i = 0; i < r->n; i++)
        if (strcmp(r->watches[i].file, file) == 0)
            return;
    if (r->n == SERVE_JOBS_MAX) {
        trace_job(TRACE_ERROR, file, "not started: a server has at most %d jobs", SERVE_JOBS_MAX);
        return;
    }
    watch_init(&r->watches[r->n], arena_strdup(&r->settings->arena, file));
    server_add(r->server, file);
    reload(r, r->n++);
}

static void add_matches(struct job_reload *r, const char *pattern)
{
    glob_t found;

    if (glob(pattern, 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        add_if_new(r, found.gl_pathv[i]);
    globfree(&found);
}

// Returns whether the file's job has stopped, in any of its shards.
static bool has_stopped(struct job_reload *r, const char *file)
{
    struct hosted_job **jobs;
    struct job_status status;
    size_t n = server_jobs(r->server, &jobs);

    for (size_t i = 0; i < n; i++) {
        if (strcmp(jobs[i]->file, file) != 0)
            continue;
        hosted_job_read(jobs[i], &status);
        if (status.state == JOB_STOPPED)
            return true;
    }
    return false;
}

void job_reload_all(struct job_reload *r)
{
    for (size_t i = 0; i < r->n; i++)
        if (watch_changed(&r->watches[i]) || has_stopped(r, r->watches[i].file))
            reload(r, i);
    for (size_t i = 0; i < r->settings->n_patterns; i++)
        add_matches(r, r->settings->patterns[i]);
}

void job_reload_deinit(struct job_reload *r)
{
    heap_free(r->watches);
}
