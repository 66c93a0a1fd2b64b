// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/job_counters.h"

#include "runtime/base/heap.h"
#include "runtime/engine/job_parts.h"

const struct job_counters *job_counters_of(const struct job *j)
{
    return &j->tally;
}

void job_counters_init(struct job *j)
{
    size_t n_tables = (size_t)j->plan->n_tables + 1;

    j->tally.expired = heap_zalloc(n_tables * sizeof *j->tally.expired);
    j->tally.expired_ms = heap_zalloc(n_tables * sizeof *j->tally.expired_ms);
    j->tally.lag = heap_zalloc(((size_t)j->plan->n_nodes + 1) * sizeof *j->tally.lag);
    j->step_expired = heap_zalloc(n_tables * sizeof *j->step_expired);
    if (j->store->tables != NULL)
        j->store->tables->expired = j->step_expired;
}

void job_counters_deinit(struct job *j)
{
    if (j->store->tables != NULL)
        j->store->tables->expired = NULL;
    heap_free(j->step_expired);
    heap_free((void *)j->tally.expired);
    heap_free((void *)j->tally.expired_ms);
    heap_free((void *)j->tally.lag);
}

static void move_counts(_Atomic int64_t *to, int64_t *from, int n)
{
    for (int i = 0; i < n; i++) {
        if (from[i] != 0)
            to[i] += from[i];
        from[i] = 0;
    }
}

void job_counters_committed(struct job *j)
{
    for (int i = 0; i < j->plan->n_tables; i++)
        if (j->step_expired[i] > 0)
            j->tally.expired_ms[i] = j->wall;
    move_counts(j->tally.expired, j->step_expired, j->plan->n_tables);
    move_counts(j->tally.parked, j->parking.added, JOB_CLASSES);
}

void job_counters_aborted(struct job *j)
{
    memset(j->step_expired, 0, (size_t)j->plan->n_tables * sizeof *j->step_expired);
    memset(j->parking.added, 0, sizeof j->parking.added);
}

int64_t job_counters_inputs(struct job *j)
{
    const struct inputs *in = &j->in;
    int64_t oldest = INT64_MAX;

    for (int i = 0; i < in->n_sources; i++) {
        int64_t lag = 0;

        for (int k = 0; k < in->n_parts; k++) {
            const struct input_part *p = &in->parts[k];
            int64_t durable = job_has_sealed_step(j) ? p->before.committed : p->next;

            if (p->source != i || durable < 0 || p->stable <= durable)
                continue;
            lag += p->stable - durable;
            if (p->has_head && p->record.timestamp >= 0 && p->record.timestamp < oldest)
                oldest = p->record.timestamp;
        }
        j->tally.lag[in->sources[i].node] = lag;
    }
    return oldest;
}

int64_t job_meters(struct job *j, struct meter *out)
{
    pthread_mutex_lock(&j->lock);
    int64_t busy_ns = j->busy_ns;
    memcpy(out, j->meters, (size_t)j->plan->n_nodes * sizeof *out);
    pthread_mutex_unlock(&j->lock);
    return busy_ns;
}
