// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/stale_outputs.h"

#include "projections/jobfile_internal.h"
#include "projections/deploy/change_refusal.h"
#include "runtime/base/failpoint.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/plan/editions/editions.h"

bool outputs_are_corrected(const struct plan *p)
{
    return plan_has_keyed_outputs(p) && !fail_switch("no_output_handover"); // negative control
}

int stale_outputs_refuse(const struct plan *p, const struct jobfile_options *o,
                         const struct keyed_change *c, struct err *e)
{
    if (c->stale.n == 0 || !plan_follows(p, RULE_CHANGE_CHECKS))
        return 0;
    return change_refuse_output(p, o, p->nodes[c->stale_node].line,
                                bytes_of(c->stale.p, c->stale_first_bytes),
                                "Write to a new destination", e);
}

bool stale_outputs_can_occur(const struct plan *p, const char *path)
{
    bool used = false;

    return outputs_are_corrected(p) && jobfile_used(path, &used, &(struct err){0}) == 0 && used;
}

static struct keyed_change change_of_file(const struct plan *p, const char *path)
{
    struct keyed_change c = {0};
    struct plan *old = NULL;

    if (stale_outputs_can_occur(p, path) &&
        stored_plan_load_like(&old, p, path, true, &(struct err){0}) == 0 && old != NULL)
        keyed_change_find(&c, old, p, true);
    plan_free(old);
    return c;
}

int stale_outputs_check_file(const struct plan *p, const struct jobfile_options *o, struct err *e)
{
    struct keyed_change c = change_of_file(p, o->path);
    int rc = stale_outputs_refuse(p, o, &c, e);

    keyed_change_deinit(&c);
    return rc;
}

void stale_outputs_mark(const struct plan *p, const char *path, struct jobfile_comparison *c,
                        struct arena *a)
{
    struct keyed_change change = change_of_file(p, path);

    if (change.stale.n > 0) {
        const struct plan_node *n = &p->nodes[change.stale_node];
        struct difference d = difference_checked(
            (struct difference){.class = UPGRADE_REBUILD,
                                .from_now = true,
                                .sign = '~',
                                .what = "operator",
                                .name = n->id,
                                .text = "its output cannot be corrected in place",
                                .why = arena_strdup(a, buf_cstr(&change.stale)),
                                .line = n->line},
            p->edition);

        differences_add(&c->differences, &d, a);
    }
    keyed_change_deinit(&change);
}
