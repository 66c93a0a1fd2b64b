// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/rehearsed_switch.h"

#include "projections/jobfile.h"
#include "projections/time_travel_journal.h"
#include "projections/deploy/copy_unchanged_state.h"
#include "projections/deploy/missing_state.h"
#include "projections/deploy/table_diff.h"
#include "runtime/base/heap.h"
#include "runtime/base/tmpdir.h"
#include "runtime/connect/kafka/cluster_check.h"
#include "runtime/datadir/job_path.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/jobs/deploy/deploy.h"
#include "runtime/jobs/deploy/parked_retry.h"
#include "runtime/jobs/deploy/rebuild/backfill.h"
#include "runtime/jobs/deploy/rebuild/handover.h"
#include "runtime/jobs/deploy/rebuild/rebuild.h"
#include "runtime/jobs/deploy/rebuild/state_migration.h"
#include "runtime/jobs/deploy/rebuild/table_comparison.h"
#include "runtime/jobs/deploy/rebuild/version_files.h"
#include "runtime/plan/plan_shard.h"
#include "scripts/code_items.h"

enum { TURNS_MAX = 1000000, IDLE_TURNS_MAX = 100 };

static_assert(DRIVER_PENDING_KINDS == PENDING_KINDS, "a test sees every kind of pending item");

void rehearsed_switch_ask_to_rest(struct job *j, const struct plan *p)
{
    if (plan_has_deadlines(p))
        job_deadlines_expect_switch(j);
    job_rest(j, true);
}

// Journals the code, as a server does. The job with which a test begins has no stamp yet.
static int save_code(const char *path, const struct plan *p, struct err *e)
{
    struct buf stamped = BUF_EMPTY;

    if (p->is_automatic && p->method == METHOD_UNDECIDED)
        script_code_with_version(p->code, p->version, METHOD_IN_PLACE, &stamped);
    int rc = journal_put_code(path, stamped.n > 0 ? buf_bytes(&stamped) : p->code, p->edition, e);

    buf_deinit(&stamped);
    return rc;
}

static int save_version(const char *dir, const struct driver_stored_version *v, bool with_code,
                        struct err *e)
{
    char *path = job_version_path(dir, plan_instance(v->plan), v->plan->version);
    int rc = jobfile_save(v->store, path, e);

    if (rc == 0 && with_code)
        rc = save_code(path, v->plan, e);
    heap_free(path);
    return rc;
}

// Creates the directory that a server would have before it deploys `p`.
static int save_versions(const char *dir, const struct driver_versions *v, const struct plan *p,
                         struct err *e)
{
    int runs = v->running.plan->version;
    struct job_roles roles = {.of = {[JOB_ANSWERS] = runs, [JOB_RUNS] = runs}};
    int rc = save_version(dir, &v->running, p->is_automatic, e);

    for (size_t i = 0; i < v->n_kept && rc == 0; i++)
        rc = save_version(dir, &v->kept[i], p->is_automatic, e);
    return rc != 0 ? rc : job_roles_write(dir, plan_instance(p), &roles, e);
}

// --- the switchover ---

// Turns the new version until it has halted at the old version's offsets.
static int catch_up(const struct handover *h, struct job *job, struct switch_report *report,
                    struct err *e)
{
    struct job_status status;

    shadow_host_halt(h->shadow, true);
    for (int turns = 0, idle = 0; turns < TURNS_MAX && idle < IDLE_TURNS_MAX; turns++) {
        struct job_turn t;
        int rc = job_turn(job, h->now_ms, &t, e);

        if (rc != 0)
            return err_wrap(e, rc, "version %d has stopped before it could take over",
                            h->plan->version);
        if (shadow_host_report(h->shadow, report))
            return 0;
        idle = t.worked ? 0 : idle + 1;
    }
    job_status(job, &status);
    return err_set(e, LEAT_EBUSY, "version %d does not catch up with version %d%s%s",
                   h->plan->version, h->from, status.why[0] != 0 ? ": " : "", status.why);
}

static void find_objections(const struct handover *h, struct job *job, struct handover_findings f,
                            struct driver_objections *out)
{
    struct table_comparison *tables = NULL;
    const struct pending_report *pending = &f.report->pending;
    bool is_checked = handover_is_checked(h->plan, h->old_path);
    struct job_status status;

    job_status(job, &status);
    f.status = &status;
    if (!h->back && h->plan->n_tables > 0 && h->plan->method != METHOD_CARRY) {
        tables = table_comparison_start(h->data_dir, h->plan, h->from, NULL);
        table_comparison_wait(tables);
        f.tables = table_comparison_objection(tables);
        f.tables_uncompared = table_comparison_has_failed(tables);
    }
    handover_objections(h, &f, &out->list);
    if (!is_checked) // the edition waives these objections
        buf_clear(&out->stale_outputs);
    for (enum pending_kind k = 0; is_checked && k < PENDING_KINDS; k++)
        out->pending[k] =
            (struct driver_pending_risk){.kind = pending_kind_field(k),
                                         .lost = pending->counts[k][FATE_LOST],
                                         .suppressed = pending->unsure[k],
                                         .uncertain = pending->counts[k][FATE_UNCERTAIN]};
    table_comparison_free(tables);
}

// Returns 1 if the switch waits for an answer.
static int decide(struct driver_handover *d, const struct handover *h, struct job *job,
                  const char *own_input, struct err *e)
{
    struct switch_report report = {0};
    int rc = catch_up(h, job, &report, e);

    if (rc == 0 && report.topics_lag)
        rc = err_set(e, LEAT_EBUSY, "version %d has outputs that it cannot publish", h->from);
    if (rc == 0)
        find_objections(h, job,
                        (struct handover_findings){.report = &report, .own_input = own_input},
                        d->objections);
    buf_deinit(&report.compared.examples);
    if (rc != 0)
        return rc;
    if (d->approval == DRIVER_HOLD || (d->approval != DRIVER_ACCEPT && d->objections->list.n > 0))
        return 1;
    return handover_perform(h, job, e);
}

static int run_in_shadow(struct driver_handover *d, struct handover *h, struct err *e)
{
    struct buf own_input = BUF_EMPTY;
    struct job_config c = d->job;
    struct job *job = NULL;
    int rc = h->back ? 0 : table_diff_own_input(h->plan, h->old_path, &own_input, e);

    c.store = h->store;
    h->shadow = shadow_host_new(h->old_path, own_input.n > 0);
    shadow_host_read_old_code(h->shadow, d->versions.running.plan);
    if (rc == 0)
        rc = shadow_host_open(h->shadow, &c, c.source, e);
    if (rc == 0)
        rc = job_open(&job, &c, e);
    if (rc == 0)
        rc = decide(d, h, job, own_input.n > 0 ? buf_cstr(&own_input) : NULL, e);
    job_close(job);
    shadow_host_free(h->shadow);
    buf_deinit(&own_input);
    return rc;
}

static int count_idle_turns(void *arg, const struct job_status *s, bool worked, struct err *e)
{
    int *idle = arg;

    *idle = worked ? 0 : *idle + 1;
    return *idle < IDLE_TURNS_MAX ? 0 : err_set(e, LEAT_EBUSY, "it does not catch up: %s", s->why);
}

// Creates the new version's database as state_migration.h does. The old one is a copy already.
static int migrate_state(const struct driver_handover *d, const struct handover *h, struct err *e)
{
    struct jobfile_options file = {.path = h->new_path, .throwaway = true, .previous = h->old_path};
    struct arena a = {0};
    struct lineage l;
    int idle = 0;
    struct backfill_config c = {
        &l,           h->old_path,      NULL,  d->job.source, d->job.publisher, h->catalog,
        d->job.clock, count_idle_turns, &idle, NULL};
    int rc = missing_state_lineage(&l, h->plan, h->old_path, &a, e);

    if (rc == 0)
        rc = jobfile_open(&c.store, h->plan, &file, e);
    if (rc == 0)
        rc = backfill_run(&c, e);
    if (rc == 0)
        rc = copy_unchanged_into(c.store, &l, h->old_path, e);
    else
        jobfile_close(c.store);
    arena_deinit(&a);
    return err_wrap(e, rc, "cannot migrate state from version %d", h->from);
}

// Returns 1 if the switch waits for an answer.
static int deploy(struct driver_handover *d, struct handover *h, struct err *e)
{
    struct jobfile_options file = {.path = h->new_path, .throwaway = true};
    struct job_versions v;
    int rc = save_versions(h->data_dir, &d->versions, h->plan, e);

    if (rc == 0)
        rc = job_versions_look(h->data_dir, h->plan, &v, e);
    if (rc == 0)
        rc = job_versions_check_sinks(h->data_dir, h->plan, &v, e);
    // The database of a test may have no stored code.
    if (rc == 0 && handover_is_checked(h->plan, h->old_path))
        rc = job_versions_check_sink_keys(h->old_path, h->old_plan, h->plan, e);
    if (rc != 0)
        return rc;
    d->at_once = !h->back && job_versions_decide(h->plan, &v, NULL) != VERSION_BESIDE;
    if (!d->at_once)
        rc = version_files_begin(h->data_dir, h->plan, h->from, e);
    if (rc == 0 && !d->at_once && state_migration_is_due(h->data_dir, h->plan))
        rc = migrate_state(d, h, e);
    if (rc == 0)
        rc = jobfile_open(&h->store, h->plan, &file, e);
    if (rc != 0)
        return rc;
    if (!d->at_once)
        return run_in_shadow(d, h, e);
    return d->approval == DRIVER_HOLD ? 1 : handover_at_once(h, &v, e);
}

int rehearsed_switch(struct driver_handover *d, struct err *e)
{
    const struct plan *p = d->job.plan;
    struct diagnostics warnings = {0};
    struct handover h = {.plan = p,
                         .warnings = &warnings,
                         .stale_outputs = &d->objections->stale_outputs,
                         .from = d->versions.running.plan->version,
                         .old_plan = d->versions.running.plan,
                         .back = d->back,
                         .catalog = d->job.catalog,
                         .now_ms = clock_wall_ms(d->job.clock)};
    struct arena a = {0};

    int rc = d->back ? rebuild_check_rollback(d->versions.running.plan, p->version, e) : 0;
    if (rc == 0)
        rc = tmpdir_create(&a, &h.data_dir, e);
    if (rc == 0) {
        char *new_path = job_version_path(h.data_dir, plan_instance(p), p->version);

        h.new_path = new_path;
        h.old_path = job_version_path(h.data_dir, plan_instance(p), h.from);
        rc = deploy(d, &h, e);
        if (rc == 0 && p->is_automatic) // a change in place of a store in memory journals no code
            rc = journal_forget_code(h.store, e);
        if (rc == 0)
            rc = jobfile_load(&d->store, h.store, e);
        jobfile_close(h.store);
        tmpdir_remove(h.data_dir);
        heap_free(h.old_path);
        heap_free(new_path);
    }
    diagnostics_deinit(&warnings);
    arena_deinit(&a);
    return rc < 0 ? rc : 0;
}

// --- the decision ---

// Makes the checks with which a server applies the decided code in place.
static int check_in_place(const char *dir, const struct plan *p, const struct deployment *found,
                          bool *retries, struct err *e)
{
    struct plan *decided = NULL;
    char *path = job_version_path(dir, plan_instance(p), found->runs);
    int rc = p->load_other(p, buf_bytes(&found->code), p->edition, &decided, e);

    if (rc == 0)
        rc = job_versions_check_sinks(dir, decided, &(struct job_versions){.runs = found->runs}, e);
    *retries = *retries || (rc == 0 && parked_retry_is_due(decided, path));
    plan_free(decided);
    heap_free(path);
    return rc;
}

static void take_results(struct driver_deployment *x, struct deployment *found)
{
    driver_deployment_deinit(x);
    x->rank = deployment_rank(found);
    x->method = deployment_method_name(found->verdict.method);
    x->code = found->code;
    x->effects = found->verdict.effects;
    x->questions = found->verdict.questions;
    found->code = found->verdict.effects = (struct buf){0};
    found->verdict.questions = (struct diagnostics){0};
}

int rehearsed_switch_decide(struct driver_deployment *x, const struct plan *p,
                            const struct driver_versions *v, struct err *e)
{
    struct cluster_check whole_topics = {0}; // those of a test keep all records
    struct deployment_request request = {
        .plan = p,
        .inputs = &whole_topics,
        .wish = {x->recompute, x->from_now, x->is_rollback, .creates_topics = true}};
    struct deployment found = {0};
    struct arena a = {0};
    int rc = tmpdir_create(&a, &request.data_dir, e);

    if (rc == 0) {
        rc = save_versions(request.data_dir, v, p, e);
        if (rc == 0)
            rc = deployment_decide(&found, &request, e);
        if (rc == 0 && found.version == found.runs)
            rc = check_in_place(request.data_dir, p, &found, &x->retries, e);
        tmpdir_remove(request.data_dir);
    }
    if (rc == 0 && (x->code.n == 0 || deployment_rank(&found) > x->rank))
        take_results(x, &found);
    deployment_deinit(&found);
    arena_deinit(&a);
    return rc;
}
