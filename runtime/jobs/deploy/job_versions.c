// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/job_versions.h"

#include "projections/deploy/table_diff.h"
#include "projections/jobfile.h"
#include "projections/sinks/sink_queues.h"
#include "runtime/base/diagnostic.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/jobs/deploy/retained_input_ranges.h"
#include "runtime/jobs/restore/position_file.h"
#include "runtime/datadir/job_path.h"
#include "runtime/db/commit_gate.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/base/trace.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sink_keys.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/engine/store.h"
#include "runtime/jobs/deploy/rebuild/handover.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_postgres_validation.h"

static int look_at(const char *data_dir, const struct plan *p, int version, struct job_versions *v,
                   struct err *e)
{
    char *path = job_version_path(data_dir, plan_instance(p), version);
    bool used = false;
    bool published = false;
    int rc = jobfile_used(path, &used, e);

    if (rc == 0 && used && version != p->version)
        rc = jobfile_published(path, &published, e);
    v->published = v->published || published;
    v->lost = v->lost && version != v->runs;
    heap_free(path);
    if (version == p->version) {
        v->there = true;
        v->used = used;
    } else if (used && version > v->other) {
        v->other = version;
    }
    return rc;
}

static bool has_position(const char *data_dir, const struct plan *p, int version)
{
    char *path = job_version_path(data_dir, plan_instance(p), version);
    struct commit_gate *gate = commit_gate_of(path);
    bool is_replicated = gate != NULL; // such a job does not keep its position up to date

    commit_gate_release(gate);
    heap_free(path);
    return !is_replicated && plan_follows(p, RULE_LOST_STATE) &&
           position_file_version(data_dir, p) == version;
}

int job_versions_look(const char *data_dir, const struct plan *p, struct job_versions *out,
                      struct err *e)
{
    struct arena a;
    struct job_roles roles;
    int rc = 0;

    job_roles_read(data_dir, plan_instance(p), &roles);
    *out = (struct job_versions){.runs = roles.of[JOB_RUNS], .lost = roles.of[JOB_RUNS] != 0};
    arena_init(&a);
    int64_t highest = max_i64(p->version, max_i64(out->runs, roles.declined));
    for (const int *v = job_databases(data_dir, plan_instance(p), &a); rc == 0 && *v != 0; v++) {
        highest = max_i64(highest, *v);
        if (*v != roles.draft)
            rc = look_at(data_dir, p, *v, out, e);
    }
    out->next = (int)min_i64(highest + 1, INT32_MAX);
    arena_deinit(&a);
    if (out->runs == 0)
        out->runs = out->used && p->version > out->other ? p->version : out->other;
    // An unused file may be what a crash has left of the first attempt to recover.
    if (out->lost || (out->runs == p->version && !out->used))
        out->positioned = has_position(data_dir, p, out->runs);
    if (rc == 0 && p->rebuild.mute && !out->there &&
        job_versions_decide(p, out, NULL) == VERSION_ANEW) {
        char *old = job_version_path(data_dir, plan_instance(p), out->runs);

        out->lacks = retained_input_has_loss(data_dir, p, out->runs);
        out->comparable = p->n_tables > 0 && table_diff_has_same_outputs(p, old);
        heap_free(old);
    }
    return rc;
}

static int count_rows(void *rows, const struct jobfile_waiting *w)
{
    *(int64_t *)rows += w->rows;
    return 0;
}

int job_versions_unpublished(const char *data_dir, const struct plan *p, int version, int64_t *rows,
                             struct err *e)
{
    char *path = job_version_path(data_dir, plan_instance(p), version);

    *rows = 0;
    int rc = jobfile_outbox(path, count_rows, rows, e);
    heap_free(path);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

// Stored code that does not load is left to the handover of the outputs, which reports it.
int job_versions_check_sink_keys(const char *path, const struct plan *old, const struct plan *p,
                                 struct err *e)
{
    struct arena a = {0};
    struct sink_list sinks;
    struct plan *loaded = NULL;
    int rc = sink_queues_read(path, &a, &sinks, e);

    for (size_t i = 0; i < sinks.n && rc == 0; i++) {
        const struct sink_status *s = &sinks.items[i];

        if (s->queued == 0 || s->kind != SINK_HTTP ||
            (old == NULL &&
             stored_plan_load(path, plan_instance(p), &loaded, &(struct err){0}) != 0))
            continue;
        old = old != NULL ? old : loaded;
        if (!bytes_eq(old->code, p->code) && plan_sink_keys_differ(old, p, s->name))
            rc = err_set(e, LEAT_EINVAL,
                         "the key of sink %s changes, so its %lld queued request%s could "
                         "overwrite newer rows: let the queue drain first, if need be with the "
                         "producers stopped. Retry or skip parked requests (`leat dlq list %s`), "
                         "or discard all with `leat outbox drop %s %s --reason TEXT`",
                         s->name, COUNTED(s->queued), p->job, p->job, s->name);
    }
    plan_free(loaded);
    arena_deinit(&a);
    return rc;
}

int job_versions_check_sinks(const char *data_dir, const struct plan *p,
                             const struct job_versions *v, struct err *e)
{
    char *path = job_version_path(data_dir, plan_instance(p), v->runs != 0 ? v->runs : p->version);
    int rc = sink_queues_check_plan(path, p, e);
    bool is_checked = v->runs == 0 || v->runs == p->version ? plan_follows(p, RULE_CHANGE_CHECKS)
                                                            : handover_is_checked(p, path);

    if (rc == 0 && is_checked && !fail_switch("sink_no_key_check"))
        rc = job_versions_check_sink_keys(path, NULL, p, e);
    heap_free(path);
    return rc;
}

bool job_versions_may_recover(const struct plan *p, const struct job_versions *v)
{
    return v->positioned && v->runs == p->version;
}

static void explain_duplicates(const struct plan *p, const struct job_versions *v, struct err *why)
{
    err_set(why, LEAT_EUNSUPPORTED,
            "version %d of job %s would publish duplicates, because the database of version %d, "
            "which ran last, is missing. Restore it, or %s",
            p->version, p->job, v->runs,
            v->positioned     ? "run that version again, which recomputes it without duplicates"
            : p->is_automatic ? "move the job's directory away to start over, with duplicates"
                              : "set rebuild = { outputs = \"publish\" } to accept duplicates");
}

enum version_start job_versions_decide(const struct plan *p, const struct job_versions *v,
                                       struct err *why)
{
    bool publishes = plan_has_outputs(p) || p->errors.dead != NULL || plan_has_sinks(p);
    enum version_start at_once = v->used         ? VERSION_GOES_ON
                                 : v->other != 0 ? VERSION_ANEW
                                                 : VERSION_NEW;

    if (publishes && !p->rebuild.mute && (!p->rebuild.carry || v->lost))
        return at_once;
    if (v->lost && plan_has_sinks(p) && !job_versions_may_recover(p, v)) {
        err_set(why, LEAT_EUNSUPPORTED,
                "version %d of job %s would deliver its history again, because the database of "
                "version %d, which ran last, is missing. Restore it, or %s",
                p->version, p->job, v->runs,
                v->positioned ? "run that version again, which recomputes it"
                              : "move the job's directory away to start over");
        return VERSION_REFUSED;
    }
    if (v->lost && publishes && (v->published || v->used) && !job_versions_may_recover(p, v)) {
        explain_duplicates(p, v, why);
        return VERSION_REFUSED;
    }
    // A shard without records must wait like the others, whose switch may wait or be abandoned.
    // An automatic version never publishes its history.
    if ((plan_is_sharded(p) || p->is_automatic) && !v->lost && v->runs != 0 &&
        v->runs != p->version)
        return VERSION_BESIDE;
    if (v->lost || v->runs == p->version || v->other == 0)
        return at_once;
    if (p->rebuild.carry || v->lacks || v->comparable || plan_has_sinks(p))
        return VERSION_BESIDE;
    return plan_has_outputs(p) && !v->published ? at_once : VERSION_BESIDE;
}

struct progress_search {
    const struct plan *plan;
    bool found;
};

static int find_progress(void *arg, const struct store_offset *o)
{
    struct progress_search *s = arg;

    for (const struct plan_node *n = s->plan->nodes; n < s->plan->nodes + s->plan->n_nodes; n++)
        if (n->kind == NODE_SOURCE && n->source.postgres.address != NULL && o->next > 1 &&
            strcmp(n->source.topic, o->topic) == 0)
            s->found = true;
    return 0;
}

bool job_version_is_new_to_postgres(const struct plan *p, struct store *store)
{
    struct progress_search s = {.plan = p};

    // The job reads its offsets again when it starts, and reports a failure then.
    return plan_postgres_of(p) != NULL &&
           store->ops->offsets(store, find_progress, &s, &(struct err){0}) == 0 && !s.found;
}

void job_versions_log_start(const struct plan *p, const struct job_versions *v,
                            const char *data_dir)
{
    struct retained_input left;

    trace_job(TRACE_INFO, plan_instance(p), "version %d reads its inputs from their start",
              p->version);
    retained_input_inspect(&left, data_dir, p, v->other, NULL);
    if (left.gone > 0)
        warn_job(CODE("input-incomplete"), plan_instance(p),
                 "version %d will lack the results of records that have been deleted: %s",
                 p->version, buf_cstr(&left.where));
    retained_input_deinit(&left);
}

void job_versions_warn_of_unpublished(const struct plan *p, int replaced, const char *data_dir)
{
    int64_t rows;

    if (job_versions_unpublished(data_dir, p, replaced, &rows, &(struct err){0}) == 0 && rows > 0)
        warn_job(CODE("outputs-missing"), plan_instance(p),
                 "version %d leaves up to %lld unpublished record%s in its outbox; version %d "
                 "publishes its own results from the start instead",
                 replaced, COUNTED(rows), p->version);
}
