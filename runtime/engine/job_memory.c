// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/job_memory.h"

#include <stdatomic.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/memory_budget.h"
#include "runtime/base/minmax.h"
#include "runtime/base/random.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/pipeline/pipeline.h"
#include "runtime/engine/sinks/job_sinks.h"
#include "runtime/engine/stripes/stripes.h"
#include "runtime/plan/plan_shard.h"

enum { BACKLOG_RECORDS = 2000, LAGGING_MS = 2000, IDLE_MS = 30000 };
// Resident state may exceed the share by this much until records come. A job that has held more
// than LARGE_BYTES also frees its hash tables and slabs when it turns idle.
enum { EXCESS_BYTES = (LEAT_TESTING ? 2 : 32) << 20, LARGE_BYTES = 2 * EXCESS_BYTES };

struct job_memory {
    struct job_memory_host host;
    struct memory_account account;
    struct memory_limits ceiling; // a test build's own `pages`, `step` and `cache`
    struct memory_limits limits;
    _Atomic int64_t share, used;
    int64_t pages;                       // the size of the page cache when it was last measured
    int64_t lagging_until, steady_until; // ms on the monotonic clock
    bool has_shrunk;                     // the job has yet to evict down to its share
    bool has_released;                   // the job is idle, and has freed its pages and buffers
    bool has_asked;                      // a step has been asked to spill down to this share
    bool only_spills;                    // this turn's step has no records, and is not work
    size_t peak;                         // the most state since the job was last idle

    bool fits;                 // the stored state has been found small enough to load
    struct operator *spilling; // the operator whose stored state is being spilled, or NULL
    bool is_first, has_more;   // its next slice is the first; its last one has left more
};

static void note_work(struct job_memory *m, int64_t now)
{
    m->steady_until = now + (fail_switch("soon_idle") ? LAGGING_MS : IDLE_MS);
    m->has_released = false;
}

static struct memory_use measure(struct job *j)
{
    struct job_memory *m = j->memory;
    size_t fixed = m->host.script_bytes(j->plan) + j->run.out.bytes.n + j->run.out.packed.n;

    if (!job_has_sealed_step(j)) // otherwise the connection is the writer thread's
        m->pages = m->host.cache_used(m->host.db);
    for (int i = 0; i < j->in.n_parts; i++) {
        const struct input_part *p = &j->in.parts[i];

        fixed += p->data.n + p->batch_arena.used + p->arena.used;
    }
    fixed += decode_ahead_bytes(j->in.scout) + stripes_bytes(j->stripes);
    return (struct memory_use){m->pages + (int64_t)run_held(&j->run), (int64_t)fixed};
}

static void apply(struct job *j, int64_t share)
{
    struct job_memory *m = j->memory;
    struct memory_limits l = memory_limits_of(share);

    l.pages = min_i64(l.pages, m->ceiling.pages);
    l.step = min_i64(l.step - (j->pipeline != NULL ? l.queue : 0), m->ceiling.step);
    l.cache = min_i64(l.cache, m->ceiling.cache);
    m->has_shrunk = m->has_shrunk || share < m->share;
    m->has_asked = false;
    m->share = share;
    m->limits = l;

    job_confirm(j);
    m->host.cache_set_limit(m->host.db, l.pages);
    j->store->spare_bytes = (size_t)min_i64((int64_t)j->store->spare_bytes, l.pages);
    j->run.memory.cache = (size_t)l.cache;
    j->run.memory.outputs = (size_t)l.outputs;
    if (j->pipeline != NULL)
        pipeline_limit_queue(j->pipeline, (size_t)l.queue);
}

static void renew(struct job *j, int64_t now)
{
    struct job_memory *m = j->memory;
    struct memory_use use = measure(j);
    enum memory_activity activity = now < m->steady_until ? MEMORY_STEADY : MEMORY_IDLE;
    int64_t share =
        memory_budget_renew(&m->account, now < m->lagging_until ? MEMORY_LAGGING : activity, use);

    if (fail_switch("erratic_memory"))
        share = (INT64_C(4) * MEMORY_SHARE_ROOMY) >> random_entropy_u64() % 18;
    m->used = use.cached + use.fixed;
    if (share != m->share)
        apply(j, share);
    inputs_limit(&j->in, (size_t)m->limits.input, m->limits.decodes_ahead); // they may be new
    job_sinks_limit_windows(j, m->limits.sinks);
}

void job_memory_open(struct job *j, const struct job_memory_host *host)
{
    struct job_memory *m = j->memory = heap_zalloc(sizeof *m);
    int64_t now = clock_mono_ms(j->config.clock);

    m->host = *host;
    m->account = (struct memory_account){
        .name = plan_instance(j->plan), .wake = host->wake, .arg = host->arg};
    m->ceiling = (struct memory_limits){.pages = host->cache_limit,
                                        .step = (int64_t)j->run.memory.step,
                                        .cache = (int64_t)j->run.memory.cache};
    j->run.memory.is_shared = !LEAT_TESTING || fail_switch("release_memory_limits");
    if (j->run.memory.is_shared)
        m->ceiling.pages = m->ceiling.step = m->ceiling.cache = INT64_MAX;
    memory_budget_join(&m->account);
    note_work(m, now);
    renew(j, now);
}

void job_memory_close(struct job *j)
{
    if (j->memory != NULL)
        memory_budget_leave(&j->memory->account);
    heap_free(j->memory);
}

static struct operator *find_overflowing(struct job *j)
{
    for (int i = 0; i < j->plan->n_nodes; i++) {
        struct operator *o = j->run.ops[i];

        if (o->type->overflows != NULL && o->type->overflows(o))
            return o;
    }
    return NULL;
}

static int write_slice(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct job *j = arg;
    struct job_memory *m = j->memory;
    int rc = m->spilling->type->spill(m->spilling, m->is_first, e);

    (void)s, (void)c;
    m->has_more = rc > 0;
    return rc < 0 ? rc : run_write(&j->run, e);
}

int job_memory_fit(struct job *j, struct err *e)
{
    struct job_memory *m = j->memory;

    if (m == NULL || m->fits)
        return 0;

    int64_t now = clock_mono_ms(j->config.clock);
    if (m->spilling == NULL) {
        m->fits = find_overflowing(j) == NULL;
        if (m->fits)
            return 0;
    }
    note_work(m, now);
    m->lagging_until = now + LAGGING_MS;
    memory_budget_tick();
    renew(j, now);
    if (m->spilling == NULL) {
        m->spilling = find_overflowing(j);
        m->is_first = true;
        return 1;
    }

    struct job_transaction t = {.now = j->now, .write = write_slice, .arg = j};
    int rc = job_transact(j, &t, e);
    int aborted = job_abort(j, rc == 0 ? e : &(struct err){0});

    m->is_first = rc != 0;
    if (rc == 0 && !m->has_more)
        m->spilling = NULL;
    return rc != 0 ? rc : aborted != 0 ? aborted : 1;
}

bool job_memory_wants_step(const struct job *j)
{
    return j->memory != NULL && j->run.memory.spills;
}

void job_memory_begin_step(struct job *j)
{
    struct job_memory *m = j->memory;

    if (m == NULL)
        return;

    int64_t now = clock_mono_ms(j->config.clock);
    m->only_spills = j->run.memory.spills && j->in.merge.n == 0;
    j->run.memory.spills = false;
    if (!m->only_spills)
        note_work(m, now);
    if (!m->only_spills && (j->sealed.was_full || inputs_lag(&j->in) >= BACKLOG_RECORDS))
        m->lagging_until = now + LAGGING_MS;
    memory_budget_tick();
    renew(j, now);
    // State that is not evicted yet must not fill the step, or that would take only a few records.
    int64_t held = (int64_t)run_held(&j->run), excess = max_i64(held - m->limits.cache, 0);
    int64_t step = min_i64(m->limits.step + excess, held + m->limits.growth);

    j->run.memory.step = (size_t)min_i64(step, m->ceiling.step);
}

static bool holds_too_much(const struct job *j)
{
    return run_held(&j->run) > j->run.memory.cache + EXCESS_BYTES;
}

// Returns true if the job needs a step, to spill what it cannot evict.
static bool shrink(struct job *j, bool is_idle)
{
    struct job_memory *m = j->memory;

    m->has_shrunk = false;
    if (j->ready)
        run_shrink(&j->run);
    if (is_idle || j->run.out.bytes.cap / 2 > j->run.memory.outputs)
        outputs_release(&j->run.out);
    decode_ahead_trim(j->in.scout);
    stripes_trim(j->stripes);
    if (m->has_asked || !j->run.memory.is_shared || !holds_too_much(j))
        return false;
    return m->has_asked = j->run.memory.spills = true;
}

static void release(struct job *j)
{
    struct job_memory *m = j->memory;

    m->has_released = true;
    if (m->peak > LARGE_BYTES && j->ready && j->state == JOB_RUNNING && !holds_too_much(j)) {
        m->peak = 0;
        (void)!job_abort(j, &(struct err){0}); // after an error, the next turn gets ready again
    }
    job_entities_release(j);
    m->host.cache_release(m->host.db);
    memory_budget_freed();
}

int64_t job_memory_end_turn(struct job *j, bool worked)
{
    struct job_memory *m = j->memory;
    int64_t now = clock_mono_ms(j->config.clock);

    if (m->only_spills)
        m->has_released = j->run.memory.spills; // the last such step has more to release
    else if (worked)
        note_work(m, now);
    m->only_spills = false;
    if (run_held(&j->run) > m->peak)
        m->peak = run_held(&j->run);
    if (job_has_sealed_step(j))
        return LAGGING_MS;
    if (worked && m->account.activity == MEMORY_LAGGING && inputs_lag(&j->in) >= BACKLOG_RECORDS)
        m->lagging_until = now + LAGGING_MS; // the step may have taken longer than that
    renew(j, now);

    bool releases = now >= m->steady_until && !m->has_released && !fail_switch("no_memory_budget");
    bool spills = (m->has_shrunk || releases) && shrink(j, releases);

    if (releases)
        release(j);
    if (releases || spills)
        return 0; // the next turn reports the new use, or takes the step
    if (now < m->lagging_until)
        return m->lagging_until - now;
    return now < m->steady_until ? m->steady_until - now : JOB_WAIT_MS_MAX;
}

int64_t job_memory_used(const struct job *j)
{
    return j->memory->used;
}

int64_t job_memory_share(const struct job *j)
{
    return j->memory->share;
}
