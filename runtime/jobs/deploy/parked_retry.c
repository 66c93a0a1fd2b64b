// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/parked_retry.h"

#include <string.h>

#include "projections/jobfile.h"
#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/engine/dlq/decision.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_shard.h"

struct failed_ids {
    const struct plan *plan;
    int64_t *ids;
    size_t n, cap;
};

bool parked_retry_is_due(const struct plan *p, const char *path)
{
    struct jobfile_comparison c;
    struct arena a = {0};
    bool is_due = false;

    if (p->is_automatic && jobfile_compare(p, path, &a, &c, &(struct err){0}) == 0) {
        for (int i = 0; i < c.differences.n; i++) {
            const struct difference *d = &c.differences.items[i];

            is_due = is_due || strcmp(d->what, "operator") == 0 ||
                     (strcmp(d->what, "table") == 0 && d->scope != SCOPE_INDEX);
        }
    }
    arena_deinit(&a);
    return is_due;
}

static bool is_command(const struct plan *p, const struct parked_row *row)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (n->kind == NODE_SOURCE && plan_is_command_source(n) &&
            bytes_eq_str(row->topic, n->source.topic)) {
            return true;
        }
    }
    return false;
}

static int collect(void *arg, const struct parked_row *row)
{
    struct failed_ids *f = arg;

    if ((row->state == PARKED_FINAL || row->state == PARKED_RETRY) && row->class != LEAT_ESINK &&
        !is_command(f->plan, row) && decision_may_retry(row, &(struct err){0}) == 0) {
        ARRAY_PUSH(f->ids, f->n, f->cap, row->id);
    }
    return 0;
}

void parked_retry_all(const struct plan *p, struct store *s, int64_t now)
{
    struct failed_ids failed = {.plan = p};
    struct err e = {0};
    int rc = s->ops->begin(s, now, &e);

    if (rc == 0) {
        rc = s->ops->park_scan(s, NULL, NULL, collect, &failed, &e);
    }
    for (size_t i = 0; i < failed.n && rc == 0; i++) {
        rc = decision_apply(s, &(struct decision){.kind = DECISION_RETRY, .id = failed.ids[i]}, now,
                            &e);
    }
    if (rc != 0 || failed.n == 0 ||
        (rc = s->ops->commit(s, &(struct store_commit){.now = now}, NULL, &e)) != 0) {
        s->ops->abort(s);
    }
    if (rc != 0) {
        warn_job(CODE("operation-failed"), plan_instance(p),
                 "the failed records are not retried with the new code (use `leat dlq retry`): %s",
                 e.text);
    } else if (failed.n > 0) {
        trace_job(TRACE_INFO, plan_instance(p), "retrying %lld failed record%s with the new code",
                  COUNTED(failed.n));
    }
    heap_free(failed.ids);
}
