// SPDX-License-Identifier: Apache-2.0
//
// A sampling profiler and record counters for operators. Their overhead must stay below 1 %.
//
// Each connection between two operators counts its records. The counts are added to the totals only
// on commit, so a batch that is rolled back and run again counts once.
//
// Time is sampled, since reading the clock takes as long as a cheap operator. For a timed record
// the routes are redirected through timed_process; other records pay nothing for it. A sample
// represents all calls since the previous one. Samples are about a millisecond of work apart: cheap
// calls are timed once in a thousand, and a long flush always is.
//
// The time of closing a window includes the derived records that it emits. Those are sampled like
// any others, and their time is subtracted from the emitting operator's.
#include "runtime/engine/run/operator_stats.h"

#include "runtime/base/clock.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/run/run.h"

enum {
    SAMPLE_APART_NS = 1000000,
    SAMPLE_GAP_MAX = 1020, // every 1,021st call: a prime, to avoid aliasing with periodic input
};

// The gap between samples grows slowly, so that a job with few records has samples too.
int64_t sampler_gap(int64_t gap, int64_t ns)
{
    int64_t by_time = SAMPLE_APART_NS / (ns + 1), grown = gap + gap / 8 + 1;

    return min_i64(min_i64(by_time, grown), SAMPLE_GAP_MAX);
}

static int64_t now_ns(void)
{
    return clock_mono_ns(clock_system());
}

static struct meter *meter_of(const struct operator *o)
{
    return &o->run->meters.step[o->node - o->run->plan->nodes];
}

void operator_stats_open(struct run *r)
{
    size_t n = (size_t)r->plan->n_nodes;

    r->meters = (struct meters){.step = heap_zalloc(n * sizeof(struct meter)),
                                .works = heap_zalloc(n * METER_WORKS * sizeof(struct sampler)),
                                .read_ns = INT64_MAX};
}

void operator_stats_close(struct run *r)
{
    heap_free(r->meters.step);
    heap_free(r->meters.works);
}

void operator_stats_divert(struct run *r, process_cb through)
{
    for (int i = 0; i < r->plan->n_nodes * OUT_PORTS; i++)
        for (int k = 0; k < r->ports[i].n; k++) {
            struct run_route *to = &r->ports[i].routes[k];
            to->process = through != NULL ? through : to->op->type->process;
        }
}

static int timed_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct meters *m = &o->run->meters;
    int64_t siblings_ns = m->inner_ns, began_ns = now_ns();

    m->inner_ns = 0;
    int rc = o->type->process(o, ev, input, e);
    int64_t ns = now_ns() - began_ns, own_ns = ns - m->inner_ns - m->read_ns;
    if (own_ns > 0) {
        meter_of(o)->ns += own_ns * (m->records.gap + 1);
        m->own_ns += own_ns;
    }
    m->inner_ns = siblings_ns + ns + m->read_ns;
    return rc;
}

void operator_stats_record_begin(struct run *r)
{
    struct meters *m = &r->meters;
    int64_t first_ns = now_ns(), read_ns = now_ns() - first_ns;

    m->read_ns = min_i64(m->read_ns, read_ns);
    m->inner_ns = m->own_ns = 0;
    operator_stats_divert(r, timed_process);
}

void operator_stats_record_end(struct run *r, int node)
{
    struct meters *m = &r->meters;

    operator_stats_divert(r, NULL);
    if (r->nested)
        m->step[node].ns -= m->own_ns * (m->records.gap + 1);
    m->records.untimed = m->records.gap = sampler_gap(m->records.gap, m->own_ns);
}

struct sampler *operator_stats_work_begin(struct operator *o, enum meter_work work)
{
    struct sampler *s = &o->run->meters.works[(o->node - o->run->plan->nodes) * METER_WORKS + work];

    if (--s->untimed < 0)
        s->began_ns = now_ns();
    return s;
}

void operator_stats_work_end(struct operator *o, struct sampler *s)
{
    if (s->untimed >= 0)
        return;
    int64_t ns = now_ns() - s->began_ns;
    meter_of(o)->ns += ns * (s->gap + 1);
    s->untimed = s->gap = sampler_gap(s->gap, ns);
}

static void collect_routes(struct run *r)
{
    for (int i = 0; i < r->plan->n_nodes * OUT_PORTS; i++)
        for (int k = 0; k < r->ports[i].n; k++) {
            struct run_route *to = &r->ports[i].routes[k];

            if (k == 0) // count once per port: all its readers get the same records
                r->meters.step[i / OUT_PORTS].passed += to->records;
            meter_of(to->op)->records += to->records;
            to->records = 0;
        }
}

void operator_stats_end_step(struct run *r, struct meter *totals)
{
    collect_routes(r);
    for (int i = 0; i < r->plan->n_nodes; i++) {
        const struct plan_node *n = &r->plan->nodes[i];
        struct meter step = r->meters.step[i];
        int64_t carry_ns = step.ns < 0 ? step.ns : 0; // negative time is carried over

        r->meters.step[i] = (struct meter){.ns = carry_ns};
        if (totals == NULL)
            continue;
        // If an aggregate writes this `into`'s table directly, report the aggregate's record count.
        int fused = n->kind == NODE_INTO ? r->plan->tables[n->into.table].aggregate : -1;
        if (fused >= 0)
            step.records = totals[fused].records - totals[i].records;
        totals[i].records +=
            n->n_inputs == 0 || n->kind == NODE_CHANGES ? step.passed : step.records;
        totals[i].passed += step.passed;
        totals[i].skipped += step.skipped;
        totals[i].failed += step.failed;
        totals[i].ns += step.ns - carry_ns;
    }
}
