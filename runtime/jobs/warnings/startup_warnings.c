// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/warnings/startup_warnings.h"

#include "projections/jobfile.h"
#include "runtime/base/active_diagnostics.h"
#include "runtime/jobs/broker_backend.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_shard.h"
#include "scripts/script.h"

void startup_add_job(const void *owner, const struct plan *p)
{
    active_diagnostics_add_job(
        &(struct active_job){owner, p->job, script_source(p), p->line,
                             .fails_check = plan_follows(p, RULE_CHECKED_RESULTS)});
}

static void add_conditions(const struct diagnostics *from, struct diagnostics *to)
{
    for (size_t i = 0; i < from->n; i++)
        if (from->items[i].kind->report == REPORT_CONDITION)
            (void)diagnostics_add(to, &from->items[i]);
}

void startup_warn_of_plan(const void *owner, const struct plan *p, const struct condition *more)
{
    struct diagnostics all = {0}, of_sql = {0};

    if (!plan_is_sharded(p) || p->shard.index == 0) {
        add_conditions(&p->warnings, &all);
        if (p->n_tables > 0 && jobfile_check(p, &of_sql, &(struct err){0}) == 0)
            add_conditions(&of_sql, &all);
    }
    condition_list(more, &all);
    active_diagnostics_set(owner, p->job, &all);
    diagnostics_deinit(&of_sql);
    diagnostics_deinit(&all);
}

void startup_warn_of_compaction(const struct plan *p, struct backend *h)
{
    for (int i = 0; i < p->n_nodes && h->ops->is_compacted != NULL; i++) {
        const struct plan_source *s = &p->nodes[i].source;
        if (p->nodes[i].kind == NODE_SOURCE && !s->changelog && s->outbox.table == NULL &&
            h->ops->is_compacted(h, s->topic))
            warn_job(CODE("input-incomplete"), plan_instance(p),
                     "version %d reads the compacted topic %s as events, and will lack those that "
                     "compaction has removed",
                     p->version, s->topic);
    }
}
