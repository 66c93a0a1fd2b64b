// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/rebuild/handover.h"

#include "projections/sinks/sink_handover.h"
#include "projections/views/view_handover.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/plural.h"
#include "runtime/jobs/rebuild/input_gaps.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/plan_views.h"

static struct buf *add_objection(struct buf *all)
{
    buf_append_str(all, all->n > 0 ? "; " : "");
    return all;
}

void handover_objections(const struct handover *h, const struct handover_findings *f,
                         struct buf *out)
{
    const struct comparison_result *c = &f->report->compared;
    long long differ = c->changed + c->only_old + c->only_new, all = c->outputs + c->only_old;
    long long parked = f->report->newly_parked;
    struct err lack = {0};

    buf_clear(out);
    if (f->hold)
        buf_printf(add_objection(out), "it is held on request, and its tables are in %s",
                   h->new_path);
    if (!h->back && input_gaps_of_build(h->data_dir, h->plan, h->from, &lack) != 0)
        buf_append_str(add_objection(out), lack.text);
    if (!h->back && f->report->uncompared_line != 0)
        buf_printf(add_objection(out),
                   "the output on line %d is affected by the change, and %s not compared",
                   f->report->uncompared_line,
                   plan_is_sharded(h->plan) ? "the outputs of a job with shards are" : "was");
    if (f->report->skipped_entity[0] != 0)
        buf_printf(add_objection(out),
                   "it has no entity \"%s\", so it skips the events that version %d has applied",
                   f->report->skipped_entity, h->from);
    pending_report_objections(&f->report->pending, h->from, out);
    const struct plan_node *output = plan_uncorrected_output(h->plan);
    if (output != NULL)
        buf_printf(add_objection(out),
                   "the output on line %d gets the changes of a materialized view through state, a "
                   "table or ctx.db, so it is neither compared nor corrected",
                   output->line);
    if (c->unread.code != 0)
        buf_printf(add_objection(out), "its outputs could not be compared with topic %s",
                   c->unread.text);
    else if (c->differs && differ == 0)
        buf_printf(add_objection(out), "a few of %lld outputs would differ", all);
    else if (c->differs)
        buf_printf(add_objection(out), "%s%lld of %lld output%s would differ",
                   c->estimated ? "about " : "", differ < all ? differ : all, COUNTED(all));
    output = c->differs ? plan_table_changelog_output(h->plan) : NULL;
    if (output != NULL)
        buf_printf(add_objection(out),
                   "readers of a changelog topic, such as that on line %d, keep the old keys and "
                   "values, since nothing is retracted or published again",
                   output->line);
    if (f->own_input != NULL && (c->differs || c->not_compared > 0 || c->outputs == 0))
        buf_printf(add_objection(out),
                   "it is built from what version %d wrote to topic %s, not from its own output "
                   "(connect the two parts without the topic, or use a new topic and rebuild = { "
                   "outputs = \"publish\" })",
                   h->from, f->own_input);
    if (f->tables != NULL)
        buf_append_str(add_objection(out), f->tables);
    if (parked > 0)
        buf_printf(add_objection(out), "it has parked %lld record%s that version %d has not (%s)",
                   parked, parked == 1 ? "" : "s", h->from, f->report->first_parked);
    if (f->status->compacted_why[0] != 0)
        buf_append_str(add_objection(out), f->status->compacted_why);
    if (h->back && f->status->lost_columns[0] != 0)
        buf_printf(add_objection(out), "it gets nil for columns that are no longer delivered (%s)",
                   f->status->lost_columns);
}

int handover_perform(const struct handover *h, struct job *job, struct err *e)
{
    int rc = sink_handover(h->store, h->old_path, h->now_ms, e);

    if (rc == 0)
        rc = view_handover(h->store, h->old_path, h->now_ms, e);
    if (rc == 0)
        rc = shadow_host_take_commands(h->shadow, job, e);
    if (rc == 0 && (rc = failpoint("switch_copied")) != 0)
        (void)err_set(e, rc, "failpoint switch_copied");
    return rc;
}
