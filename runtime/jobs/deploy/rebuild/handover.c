// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/handover.h"

#include "projections/dlq/inherited_actions.h"
#include "projections/sinks/sink_handover.h"
#include "projections/upgrade/file_provenance.h"
#include "projections/views/view_handover.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/datadir/job_path.h"
#include "runtime/jobs/deploy/edit_reach.h"
#include "runtime/jobs/hosted_job.h"
#include "runtime/jobs/deploy/rebuild/input_gaps.h"
#include "runtime/jobs/deploy/rebuild/version_files.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/plan_views.h"
#include "scripts/code_items.h"

static struct output_handover outputs_of(const struct handover *h)
{
    return (struct output_handover){h->plan,   h->old_path,    h->catalog,
                                    h->now_ms, h->corrections, h->old_plan};
}

static int edition_at(const char *path)
{
    struct provenance stored;

    return provenance_of_file(path, &stored, &(struct err){0}) == 0 ? stored.edition : 0;
}

bool handover_is_checked(const struct plan *p, const char *old_path)
{
    return plan_change_follows(p, edition_at(old_path), RULE_CHANGE_CHECKS);
}

static int queue_difference(const struct output_handover *outputs, struct store *s, struct err *e)
{
    int rc = output_handover_queue(outputs, s, e);

    if (rc != 0 || plan_corrects_outputs(outputs->plan, edition_at(outputs->old_path)))
        return rc;
    return view_handover(s, outputs->old_path, outputs->now, e);
}

static void add_stale_outputs(const struct handover *h, struct diagnostics *out)
{
    struct output_handover outputs = outputs_of(h);
    struct buf stale = BUF_EMPTY;

    output_handover_find_stale(&outputs, h->new_path, &stale, h->stale_outputs);
    if (stale.n > 0)
        warn_in(CODE("switch-outputs-stale"), out, "%s", buf_cstr(&stale));
    buf_deinit(&stale);
}

static bool has_ticks(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_EVERY)
            return true;
    return false;
}

static void add_differing_outputs(const struct handover_findings *f, struct diagnostics *out)
{
    const struct comparison_result *c = &f->report->compared;
    long long differ = c->changed + c->only_old + c->only_new, all = c->outputs + c->only_old;
    const char *cause = f->report->lacks_deadlines
                            ? ", possibly because the times at which deadlines fired were lost "
                              "with the job database"
                            : "";

    if (c->unread.code != 0)
        warn_in(CODE("switch-not-compared"), out, "its outputs could not be compared with topic %s",
                c->unread.text);
    else if (c->differs && differ == 0)
        warn_in(CODE("switch-outputs-differ"), out, "a few of %lld outputs would differ%s", all,
                cause);
    else if (c->differs)
        warn_in(CODE("switch-outputs-differ"), out, "%s%lld of %lld output%s would differ%s",
                c->estimated ? "about " : "", differ < all ? differ : all, COUNTED(all), cause);
}

static struct version_name old_name(const struct handover *h)
{
    return version_name(h->plan, h->from);
}

// An objection calls the new version "it". `leat switch` has named it, but `leat deploy` has not.
static const char *with_subject(struct diagnostics *all, size_t i)
{
    const char *text = all->items[i].message;

    return strncmp(text, "it ", 3) == 0 ? arena_printf(&all->arena, "the new code%s", text + 2)
                                        : text;
}

static void add_own_input(const struct handover *h, const struct handover_findings *f,
                          struct diagnostics *out)
{
    const struct comparison_result *c = &f->report->compared;

    if (f->own_input != NULL && (c->differs || c->not_compared > 0 || c->outputs == 0))
        warn_in(CODE("switch-reads-own-output"), out,
                "it is built from what %s wrote to topic %s, not from its own output "
                "(connect the two parts without the topic%s)",
                old_name(h).text, f->own_input,
                h->plan->is_automatic
                    ? ""
                    : ", or use a new topic and rebuild = { outputs = \"publish\" }");
}

// Names the outputs of the operators whose pending items are at risk, as far as `p` has them.
static void name_pending_outputs(const struct plan *p, const struct pending_report *r,
                                 struct buf *names)
{
    static const enum pending_fate risks[] = {FATE_SUPPRESSED, FATE_LOST, FATE_UNCERTAIN};

    for (size_t i = 0; p != NULL && i < ARRAY_LEN(risks); i++)
        for (int k = 0; k < r->n_examples[risks[i]]; k++)
            for (int node = 0; node < p->n_nodes; node++)
                if (strcmp(p->nodes[node].id, r->examples[risks[i]][k].op) == 0)
                    plan_name_outputs(p, node, names);
}

// The author of a job with automatic versions knows its topics and sinks, but no operator ids.
static void add_pending(const struct handover *h, const struct pending_report *r,
                        struct diagnostics *out)
{
    struct buf names = BUF_EMPTY;
    struct plan *old = NULL;
    size_t first = out->n;

    pending_report_objections(r, old_name(h).text, out);
    if (!h->plan->is_automatic || out->n == first)
        return;
    if (h->old_plan == NULL)
        (void)!stored_plan_load_like(&old, h->plan, h->old_path, false, &(struct err){0});
    name_pending_outputs(h->plan, r, &names);
    name_pending_outputs(old != NULL ? old : h->old_plan, r, &names);
    for (int node = 0; names.n == 0 && node < h->plan->n_nodes; node++)
        if (h->plan->nodes[node].traits.waits != NULL)
            plan_name_outputs(h->plan, node, &names);
    for (size_t i = first; i < out->n && names.n > 0; i++)
        out->items[i].message =
            arena_printf(&out->arena, "for %s, %s", buf_cstr(&names), with_subject(out, i));
    plan_free(old);
    buf_deinit(&names);
}

// Appends the findings that are objections only under RULE_CHANGE_CHECKS.
static void add_risks(const struct handover *h, const struct handover_findings *f,
                      struct diagnostics *out)
{
    if (h->back && f->report->missed_ticks_line != 0)
        warn_in(CODE("switch-replay-incomplete"), out,
                "it has missed ticks of `every` on line %lld while %s ran, and they are "
                "missing from its tables and state",
                (long long)f->report->missed_ticks_line, old_name(h).text);
    if (!h->back && !h->plan->is_automatic && f->report->uncompared_line != 0)
        warn_in(CODE("switch-not-compared"), out,
                "the output on line %d is affected by the change, and %s not compared",
                f->report->uncompared_line,
                plan_is_sharded(h->plan) ? "the outputs of a job with shards are" : "was");
    if (f->report->skipped_entity[0] != 0)
        warn_in(CODE("switch-input-lost"), out,
                "it has no entity \"%s\", so it skips the events that %s has applied",
                f->report->skipped_entity, old_name(h).text);
    add_pending(h, &f->report->pending, out);
    if (f->report->outdated > 0)
        warn_in(CODE("switch-outputs-stale"), out,
                "its overdue timers publish %lld row%s to an output that cannot be corrected, "
                "which may overwrite newer values of those keys",
                COUNTED(f->report->outdated));
    if (f->report->overtaken.n > 0)
        warn_in(CODE("switch-parked-overtaken"), out,
                "later records have overtaken %lld record%s that %s has parked (such as "
                "%s, on line %d), so outputs that depend on their order may be repeated or lost "
                "(first retry or skip them with `leat dlq`)",
                COUNTED(f->report->overtaken.n), old_name(h).text, f->report->overtaken.first,
                f->report->overtaken.line);
    if (f->report->partly_run[0] != 0)
        warn_in(CODE("switch-parked-in-part"), out,
                "%s has processed %s in part and then parked it, and the other version "
                "does not recognize it there, so some of its outputs may be repeated or lost "
                "(first retry or skip it with `leat dlq`)",
                old_name(h).text, f->report->partly_run);
    add_stale_outputs(h, out);
}

// A new version is built again instead (rebuild.c), so this concerns one that has run before.
static void add_missed_actions(const struct handover *h, const struct handover_findings *f,
                               struct diagnostics *out)
{
    if (f->report->missed_actions > 0)
        warn_in(CODE("switch-over-parked"), out,
                "it has processed %lld record%s that a user has since skipped or edited in "
                "%s, and its results keep the originals (to apply those actions, %s "
                "instead)",
                COUNTED(f->report->missed_actions), old_name(h).text,
                h->plan->is_automatic ? "deploy its file" : "save its code as a new version");
    if (f->report->unmet_actions > 0)
        warn_in(CODE("switch-parked-in-part"), out,
                "it does not recognize %lld record%s that a user has skipped or edited after an "
                "operator of %s, so it may have processed the originals (compare its "
                "results with `leat dlq list %s --skipped` and `--edited`)",
                COUNTED(f->report->unmet_actions), old_name(h).text, h->plan->job);
    if (f->report->is_outdated)
        warn_in(CODE("switch-over-parked"), out,
                "it has run records that %s has parked, under an earlier release of leat, "
                "so their outputs may be lost (first retry or skip them with `leat dlq`)",
                old_name(h).text);
}

static bool add_input_gaps(const struct handover *h, bool is_lenient, struct diagnostics *out)
{
    struct err lack = {0};
    bool only_deleted = false;

    if (h->back ||
        input_gaps_of_build(h->data_dir, h->plan, h->from, is_lenient, &only_deleted, &lack) == 0)
        return false;
    warn_in(only_deleted ? CODE("switch-replay-incomplete") : CODE("switch-input-lost"), out,
            "%s%s", lack.text,
            has_ticks(h->plan) ? ". A new version gets no past ticks of `every`" : "");
    return true;
}

// Without RULE_CHANGE_CHECKS, the job's form alone decides about uncompared outputs.
static void add_uncompared_outputs(const struct handover *h, struct diagnostics *out)
{
    const struct plan_node *output =
        plan_corrects_outputs(h->plan, h->plan->edition) ? NULL : plan_uncorrected_output(h->plan);

    if (plan_is_sharded(h->plan) && plan_has_outputs(h->plan))
        warn_in(CODE("switch-not-compared"), out,
                "the outputs of a job with shards are not compared");
    if (output != NULL)
        warn_in(CODE("switch-not-compared"), out,
                "the output on line %d gets the changes of a materialized view through state, a "
                "table or ctx.db, so it is neither compared nor corrected",
                output->line);
}

// Removes the objections that a question before the build has covered.
static void drop_accepted(const struct plan *p, struct diagnostics *all)
{
    struct bytes accepted = script_code_item(p->code, CODE_ACCEPTED);
    struct arena a = {0};
    const char *codes = arena_printf(&a, "%.*s", BYTES_FMT(accepted));
    size_t n = 0;

    for (size_t i = 0; i < all->n; i++)
        if (strstr(codes, arena_printf(&a, " %s ", all->items[i].kind->code)) == NULL)
            all->items[n++] = all->items[i];
    all->n = n;
    arena_deinit(&a);
}

void handover_objections(const struct handover *h, const struct handover_findings *f,
                         struct diagnostics *out)
{
    long long parked = f->report->newly_parked;
    bool is_checked = handover_is_checked(h->plan, h->old_path);
    struct diagnostics *risks = is_checked ? out : h->warnings;
    struct err why = {0};

    diagnostics_clear(out);
    diagnostics_clear(h->warnings);
    if (f->hold)
        warn_in(CODE("switch-held-on-request"), out,
                "it is held on request, and its tables are in %s", h->new_path);
    if (!add_input_gaps(h, !is_checked, out) && !is_checked)
        (void)add_input_gaps(h, false, risks);
    if (!is_checked)
        add_uncompared_outputs(h, out);
    if (!is_checked &&
        job_versions_check_sink_keys(h->old_path, h->old_plan, h->plan, &why) == LEAT_EINVAL)
        warn_in(CODE("switch-outputs-stale"), risks, "%s", why.text);
    add_risks(h, f, risks);
    // Past outputs are not published again, and a change in place is not compared either.
    if (!h->plan->is_automatic)
        add_differing_outputs(f, out);
    add_own_input(h, f, out);
    if (f->tables != NULL)
        warn_in(f->tables_uncompared ? CODE("switch-not-compared") : CODE("switch-tables-differ"),
                out, "%s", f->tables);
    if (parked > 0)
        warn_in(CODE("switch-newly-parked"), out,
                "it has parked %lld record%s that %s has not (%s)", parked, parked == 1 ? "" : "s",
                old_name(h).text, f->report->first_parked);
    add_missed_actions(h, f, risks);
    if (f->status->compacted_why[0] != 0)
        warn_in(CODE("switch-input-lost"), out, "%s", f->status->compacted_why);
    if (h->back && f->status->lost_columns[0] != 0)
        warn_in(CODE("switch-input-lost"), out,
                "it gets nil for columns that are no longer delivered (%s)",
                f->status->lost_columns);
    if (!h->back && h->plan->method == METHOD_CARRY &&
        input_gaps_of_failures(h->data_dir, h->plan, h->from, &why) != 0)
        warn_in(CODE("switch-newly-parked"), out, "%s", why.text);
    drop_accepted(h->plan, out);
    for (size_t i = 0; h->plan->is_automatic && i < out->n; i++)
        out->items[i].message = with_subject(out, i);
}

void handover_preview(const struct handover *h)
{
    struct output_handover outputs = outputs_of(h);

    output_handover_preview(&outputs, h->new_path);
}

int handover_perform(const struct handover *h, struct job *job, struct err *e)
{
    struct output_handover outputs = outputs_of(h);
    int rc = sink_handover(h->store, h->old_path, h->now_ms, e);

    if (rc == 0)
        rc = queue_difference(&outputs, h->store, e);
    if (rc == 0)
        rc = shadow_host_take_commands(h->shadow, job, e);
    if (rc == 0 && (rc = failpoint("switch_copied")) != 0)
        (void)err_set(e, rc, "failpoint switch_copied");
    if (rc == 0 && !h->back)
        missing_state_warn(h->plan, h->new_path, h->old_path);
    struct buf waived = BUF_EMPTY;
    diagnostics_join(h->warnings, &waived);
    if (rc == 0 && waived.n > 0)
        warn_job(CODE("change-not-held"), plan_instance(h->plan),
                 "version %d takes over, although %s", h->plan->version, buf_cstr(&waived));
    buf_deinit(&waived);
    return rc;
}

// Takes over what the old version knows of the input. If that database is damaged, the new version
// starts all the same.
static void inherit(const struct handover *h, int from)
{
    char *path = job_version_path(h->data_dir, plan_instance(h->plan), from);
    struct store *s = h->store;
    struct err e = {0};
    int rc = s->ops->begin(s, h->now_ms, &e);

    int n_actions = rc == 0 ? inherited_actions_take(s, path, &e) : rc;

    rc = n_actions < 0 ? n_actions : missing_state_inherit(h->plan, s, path, &e);
    if (rc < 0 || rc + n_actions == 0 ||
        (rc = s->ops->commit(s, &(struct store_commit){.now = h->now_ms}, NULL, &e)) < 0)
        s->ops->abort(s);
    if (rc < 0)
        warn_job(CODE("operation-failed"), plan_instance(h->plan),
                 "cannot read which records version %d has lost, skipped or edited: %s", from,
                 e.text);
    heap_free(path);
}

int handover_at_once(const struct handover *h, const struct job_versions *v, struct err *e)
{
    struct output_handover outputs = outputs_of(h);

    if (v->runs == 0 || v->runs == h->plan->version || v->lost)
        return 0;
    if (!v->used)
        inherit(h, v->runs);
    if (!v->published)
        return 0;
    char *path = job_version_path(h->data_dir, plan_instance(h->plan), v->runs);
    outputs.old_path = path;
    int rc = queue_difference(&outputs, h->store, e);

    heap_free(path);
    if (rc == 0 || hosted_job_passing(rc))
        return rc;
    warn_job(CODE("outputs-stale"), plan_instance(h->plan),
             "outputs may keep rows of version %d: %s", v->runs, e->text);
    return 0;
}
