// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/deploy_preview.h"

#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "runtime/base/diagnostic.h"
#include "runtime/datadir/job_path.h"
#include "runtime/base/heap.h"
#include "runtime/jobs/deploy/rebuild/output_handover.h"
#include "runtime/jobs/deploy/rebuild/stale_outputs.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/jobs/warnings/unfilled_columns.h"
#include "runtime/plan/editions/edition_notes.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/schema_lookup_blocking.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"

struct plan *preview_load(const char *file, const struct script_options *like, struct err *e)
{
    struct catalog_blocking blocking;
    struct script_options o = {.file = file,
                               .code = like->code,
                               .params = like->params,
                               .editions = like->editions,
                               .permissions = like->permissions,
                               .shards = like->shards,
                               .n_shards = like->n_shards,
                               .shard_index = like->shard_index,
                               .shard_count = like->shard_count,
                               .language = &job_language,
                               .type_views = view_row_types_find,
                               .catalog = catalog_blocking_init(&blocking, like->catalog)};
    struct plan *p;

    return script_load(&p, &o, e) == 0 ? p : NULL;
}

static void mark_sink_keys(const struct plan *p, const char *path, struct jobfile_comparison *c,
                           struct arena *a)
{
    struct err why = {0};

    if (!plan_follows(p, RULE_CHANGE_CHECKS) &&
        job_versions_check_sink_keys(path, NULL, p, &why) == LEAT_EINVAL)
        differences_add(&c->differences,
                        &(struct difference){.class = UPGRADE_FROM_NOW,
                                             .sign = '~',
                                             .what = "job",
                                             .name = "sinks",
                                             .text = "a key has changed",
                                             .why = arena_strdup(a, why.text),
                                             .is_warning = true},
                        a);
}

void preview_log_warnings(const struct plan *p, const char *path)
{
    struct jobfile_comparison c;
    struct plan *old = NULL;
    struct arena a = {0};
    struct buf text = BUF_EMPTY;

    if (plan_follows(p, RULE_CHANGE_CHECKS) ||
        stored_plan_load_like(&old, p, path, true, &(struct err){0}) != 0 || old == NULL)
        return;
    plan_free(old);
    if (jobfile_compare(p, path, &a, &c, &(struct err){0}) == 0) {
        (void)unfilled_columns_mark(p, path, &c, &a);
        mark_sink_keys(p, path, &c, &a);
    }
    for (int i = 0; i < c.differences.n; i++) {
        if (!c.differences.items[i].is_warning)
            continue;
        buf_clear(&text);
        difference_print(&c.differences.items[i], &text);
        warn_job(CODE("change-not-held"), plan_instance(p), "%s", buf_cstr(&text));
    }
    buf_deinit(&text);
    arena_deinit(&a);
}

static int decide(struct preview *o, const char *data_dir, struct err *e)
{
    struct deployment_request request = {.plan = o->plan,
                                         .data_dir = data_dir,
                                         .external =
                                             o->external != NULL ? o->external : o->cluster};
    struct plan *stamped;
    int rc = deployment_decide(&o->deployment, &request, e);

    if (rc == 0)
        rc = o->plan->load_other(o->plan, buf_bytes(&o->deployment.code), o->plan->edition,
                                 &stamped, e);
    if (rc == 0) {
        o->file = arena_strdup(&o->arena, o->file);
        plan_free(o->plan);
        o->plan = stamped;
    }
    return rc;
}

int preview_compare(struct preview *o, const char *data_dir, struct err *e)
{
    char *path;
    struct diagnostics warnings = {0}; // their analysis also completes the edition notes
    int rc = o->plan->is_automatic ? decide(o, data_dir, e) : 0;

    if (rc == 0)
        rc = jobfile_check(o->plan, &warnings, e);
    diagnostics_deinit(&warnings);
    if (rc == 0)
        rc = job_versions_look(data_dir, o->plan, &o->versions, e);
    if (rc != 0)
        return rc;
    o->start = job_versions_decide(o->plan, &o->versions, &o->refused);
    rc = job_versions_check_sinks(data_dir, o->plan, &o->versions, &o->sink_removed);
    if (rc != 0 && rc != LEAT_EINVAL)
        return err_set(e, rc, "%s", o->sink_removed.text);
    o->against = o->versions.there ? o->plan->version : o->versions.other;
    if (!o->versions.there && o->start == VERSION_BESIDE) // after a rollback, a lower one runs
        o->against = o->versions.runs;
    if (o->start == VERSION_BESIDE)
        rebuild_pause_of_version(&o->pause, data_dir, o->plan, o->versions.runs);
    upgrade_report_directory(&o->upgrade, data_dir, &o->arena);
    if (o->against == 0)
        return 0;
    upgrade_report_job(&o->upgrade, data_dir, o->plan, o->against, &o->arena);
    path = job_version_path(data_dir, plan_instance(o->plan), o->against);
    rc = jobfile_compare(o->plan, path, &o->arena, &o->c, e);
    if (rc == 0)
        (void)unfilled_columns_mark(o->plan, path, &o->c, &o->arena);
    if (rc == 0 && o->versions.there)
        stale_outputs_mark(o->plan, path, &o->c, &o->arena);
    if (rc == 0 && o->versions.there)
        mark_sink_keys(o->plan, path, &o->c, &o->arena);
    for (int i = 0; rc == 0 && !o->versions.there && i < o->c.differences.n; i++)
        o->c.differences.items[i].is_warning = false; // a new version recomputes everything
    if (rc == 0) {
        struct buf advice = BUF_EMPTY;

        output_handover_advise(&(struct output_handover){.plan = o->plan, .old_path = path},
                               o->versions.there, &advice);
        o->backfill = advice.n > 0 ? arena_move_str(&o->arena, &advice) : NULL;
    }
    heap_free(path);
    if (rc != LEAT_ENOTFOUND)
        return rc;
    o->against = 0;
    return 0;
}

static int find_partial_results(struct preview *o, const char *data_dir, int from, struct err *e)
{
    const struct plan *p = o->plan;
    struct missing_input *missing = arena_zalloc(&o->arena, (size_t)p->n_nodes * sizeof *missing);
    char *path = job_version_path(data_dir, plan_instance(p), p->version);
    int rc = 0;

    if (preview_same_version(o) && !preview_is_rebuild(o))
        rc = missing_state_input(p, path, missing, e);
    retained_input_of_new_sources(data_dir, p, from, o->external != NULL ? &o->found : NULL,
                                  missing);
    if (rc == 0)
        rc = partial_results_find(&o->partial, p, path, missing, &o->arena, e);
    heap_free(path);
    return rc;
}

int preview_check_inputs(struct preview *o, const char *data_dir, struct err *e)
{
    int from = o->start == VERSION_BESIDE ? o->versions.runs : o->against;
    int rc = find_partial_results(o, data_dir, from, e);

    if (rc != 0 || !preview_is_rebuild(o) || from == 0)
        return rc;
    retained_input_inspect(&o->left, data_dir, o->plan, from,
                           o->external != NULL ? &o->found : NULL);
    o->gaps = (struct input_gaps){.from = from, .lacks.losses = o->left.losses};
    return input_gaps_find(&o->gaps, data_dir, o->plan, &o->arena, e);
}

bool preview_same_version(const struct preview *o)
{
    return o->against == o->plan->version;
}

bool preview_is_rebuild(const struct preview *o)
{
    return o->start == VERSION_REFUSED || o->start == VERSION_ANEW ||
           (o->start == VERSION_BESIDE && !o->versions.used) ||
           (preview_same_version(o) && o->c.differences.class == UPGRADE_REBUILD);
}

bool preview_delivers_history(const struct preview *o)
{
    bool from_start = false;

    for (int i = 0; i < o->plan->n_nodes; i++)
        from_start = from_start || (o->plan->nodes[i].kind == NODE_SOURCE &&
                                    !o->plan->nodes[i].source.from_latest);
    return from_start && o->start == VERSION_NEW && plan_has_sinks(o->plan);
}

bool preview_has_class(const struct preview *o, enum upgrade_class class)
{
    for (int i = 0; i < o->c.differences.n; i++)
        if (o->c.differences.items[i].class == class)
            return true;
    return false;
}

int64_t preview_rebuild_ms(const struct preview *o)
{
    return o->c.per_second > 0 ? o->left.there * 1000 / o->c.per_second : -1;
}

void preview_deinit(struct preview *o)
{
    arena_deinit(&o->arena);
    retained_input_deinit(&o->left);
    deployment_deinit(&o->deployment);
    plan_free(o->plan);
}

static void difference_json(const struct difference *d, struct buf *out)
{
    char sign[] = {d->sign, 0};

    json_put_open(out, NULL, '{');
    json_put_text(out, "class", upgrade_class_name(d->class));
    json_put_text(out, "what", d->what);
    json_put_text(out, "name", d->name);
    json_put_text(out, "sign", sign);
    json_put_text(out, "text", d->text);
    json_put_text(out, "why", d->why);
    json_put_bool(out, "from_now", d->class < UPGRADE_REBUILD || d->from_now);
    if (d->lacks_expired)
        json_put_bool(out, "lacks_expired", true);
    if (d->is_warning)
        json_put_bool(out, "warning", true);
    json_put_int(out, "line", d->line);
    json_put_close(out, '}');
}

void preview_json(const struct preview *o, struct buf *out)
{
    static const char *const starts[] = {"new", "goes on", "anew", "refused", "anew"};

    json_put_open(out, NULL, '{');
    json_put_text(out, "job", o->plan->job);
    json_put_text(out, "file", o->file);
    json_put_int(out, "version", o->plan->version);
    json_put_int(out, "against", o->against);
    json_put_text(
        out, "start",
        starts[o->start == VERSION_BESIDE && o->versions.used ? VERSION_GOES_ON : o->start]);
    json_put_text(out, "refused",
                  o->start == VERSION_REFUSED ? o->refused.text : o->sink_removed.text);
    if (plan_has_sinks(o->plan))
        json_put_bool(out, "delivers_history", preview_delivers_history(o));
    if (o->backfill != NULL)
        json_put_text(out, "backfill", o->backfill);
    json_put_text(out, "class", upgrade_class_name(o->c.differences.class));
    json_put_bool(out, "rebuild", preview_is_rebuild(o));
    if (preview_is_rebuild(o))
        json_put_int(out, "records_gone", o->left.gone);
    if (o->pause.is_needed)
        rebuild_pause_write(&o->pause, out);
    if (o->gaps.from != 0)
        input_gaps_json(&o->gaps, out);
    partial_results_json(&o->partial, out);
    if (o->against != 0) {
        json_put_int(out, "records", preview_is_rebuild(o) ? o->left.there : o->c.records);
        json_put_int(out, "rebuild_ms", preview_rebuild_ms(o));
    }
    if (o->plan->is_automatic)
        deployment_json(&o->deployment, out);
    json_put_int(out, "edition", o->plan->edition);
    edition_notes_json(o->plan, out);
    upgrade_report_json(&o->upgrade, out);
    json_put_open(out, "differences", '[');
    for (int i = 0; i < o->c.differences.n; i++) {
        json_put_newline(out, 1);
        difference_json(&o->c.differences.items[i], out);
    }
    json_put_close(out, ']');
    if (o->external != NULL) {
        json_put_name(out, "cluster");
        preflight_json(&o->found, o->external, out);
    }
    json_put_close(out, '}');
}
