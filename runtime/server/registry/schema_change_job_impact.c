// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/registry/schema_change_job_impact.h"

#include "runtime/http/caller.h"
#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/server/server.h"
#include "runtime/plan/plan_schema_subjects.h"

#define UNAFFECTED "not touched"

// A schema catalog that pretends `next` is a subject's newest version, for a trial load of a job.
struct overlay {
    struct catalog catalog;
    struct catalog *real;
    const char *subject;
    const struct schema *next;
};

static int overlay_by_subject(struct catalog *c, const char *subject, int32_t version,
                              struct arena *a, struct catalog_entry *out, struct err *e)
{
    struct overlay *s = container_of(c, struct overlay, catalog);

    if (version != CATALOG_LATEST || strcmp(subject, s->subject) != 0)
        return s->real->ops->by_subject(s->real, subject, version, a, out, e);
    *out = (struct catalog_entry){.text = schema_text_copy(&s->next->source, a)};
    return 0;
}

static const char *outcome_of(const struct preview *o)
{
    const struct differences *d = &o->c.differences;

    if (o->plan->is_automatic && o->deployment.verdict.method != METHOD_IN_PLACE)
        return "continues; a reload needs a rebuild";
    if (!preview_same_version(o) || d->class < UPGRADE_REBUILD)
        return UNAFFECTED;
    return d->from_now ? "continues; a reload needs a rebuild, or --from-now"
                       : "continues; a reload needs a rebuild";
}

static const char *after_reload(struct server *s, const struct hosted_job *j, const char *subject,
                                const struct schema *next, struct arena *a)
{
    static const struct catalog_ops ops = {.by_subject = overlay_by_subject};
    const struct server_config *config = server_settings(s);
    struct overlay overlay = {{&ops}, server_catalog(s), subject, next};
    struct script_options like = {.params = config->script.params,
                                  .editions = config->script.editions,
                                  .catalog = &overlay.catalog,
                                  .shard_count = j->plan->shard.count};
    struct err e = {0};
    struct preview o = {.file = j->file, .plan = preview_load(j->file, &like, &e)};

    int rc = o.plan != NULL ? preview_compare(&o, config->data_dir, &e) : LEAT_ELOAD;
    const char *outcome = rc == 0 ? outcome_of(&o) : arena_printf(a, "would not load: %s", e.text);
    preview_deinit(&o);
    return outcome;
}

static bool names_subject(const struct plan *p, const char *subject)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        for (int k = 0; k < PLAN_SCHEMAS && plan_node_schema(n, k) != NULL; k++)
            if (plan_node_schema(n, k)->written != NULL &&
                strcmp(plan_node_schema(n, k)->name, subject) == 0)
                return true;
    return false;
}

// Copies the names of the jobs that use the subject, so that they can be checked without a lock.
static void list_jobs(struct server *s, const char *subject, struct impact *out)
{
    struct arena *a = out->findings.arena;
    struct hosted_job **jobs;
    size_t n = server_jobs_lock(s, &jobs);

    out->jobs = arena_zalloc(a, (n + 1) * sizeof *out->jobs);
    for (size_t i = 0; i < n; i++)
        if (jobs[i]->plan != NULL && jobs[i]->shard == 0 && names_subject(jobs[i]->plan, subject))
            out->jobs[out->n_jobs++].job = arena_strdup(a, jobs[i]->plan->job);
    server_jobs_unlock(s);
}

// Checks a job that the caller may not read, and reports only whether the schema would break it.
static void check_hidden(const struct plan *p, const char *subject, const struct schema *next,
                         struct findings *f)
{
    struct findings own = {.arena = f->arena};

    plan_subject_impact(p, subject, next, &own);
    for (const struct finding *x = own.first; x != NULL; x = x->next)
        if (x->verdict == FINDING_REFUSED)
            findings_add(f, FINDING_REFUSED, x->rule, x->place,
                         "this change would break a job that you may not read");
}

void impact_of_schema(struct server *s, const char *subject, const struct schema *next,
                      bool with_plans, struct impact *out)
{
    struct findings *f = &out->findings;
    size_t n_shown = 0;

    list_jobs(s, subject, out);
    for (struct impact_job *x = out->jobs; x < out->jobs + out->n_jobs; x++) {
        struct hosted_job *j = server_job(s, x->job);
        size_t refused = f->n[FINDING_REFUSED];
        bool shown = caller_may_read_plan(out->caller, x->job, j != NULL ? j->plan : NULL);

        x->outcome = UNAFFECTED;
        if (j != NULL && j->plan != NULL && !shown) {
            check_hidden(j->plan, subject, next, f);
        } else if (j != NULL && j->plan != NULL) {
            plan_subject_impact(j->plan, subject, next, f);
            x->breaks = f->n[FINDING_REFUSED] > refused;
            if (x->breaks)
                x->outcome = "would break";
            else if (with_plans)
                x->outcome = after_reload(s, j, subject, next, f->arena);
        }
        hosted_job_release(j);
        if (shown)
            out->jobs[n_shown++] = *x;
    }
    out->n_jobs = n_shown;
}

void impact_check_readers(void *server, const void *caller, const char *subject,
                          const struct schema *next, bool verbose, struct findings *f)
{
    struct impact impact = {.caller = caller != NULL ? caller : &caller_server, .findings = *f};

    impact_of_schema(server, subject, next, verbose, &impact);
    *f = impact.findings;
    for (size_t i = 0; i < impact.n_jobs && verbose; i++)
        if (!impact.jobs[i].breaks && strcmp(impact.jobs[i].outcome, UNAFFECTED) != 0)
            findings_add(f, FINDING_REPORTED, "job", "", "job %s %s", impact.jobs[i].job,
                         impact.jobs[i].outcome);
}
