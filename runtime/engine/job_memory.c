// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/job_memory.h"

#include <pthread.h>
#include <stdatomic.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/memory_budget.h"
#include "runtime/base/minmax.h"
#include "runtime/base/random.h"
#include "runtime/base/trace.h"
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
// The most that a step adds while flushes spill. Timers and sessions cannot be evicted before the
// last slice, so steps must add much less than a slice.
enum { SPILLING_GROWTH = LEAT_TESTING ? 256 << 10 : 4 << 20 };
enum { LENT_BYTES_MAX = 96 << 20 }; // the most that a step borrows from its pages and its queue

// Held by a job that loads more state than it has claimed. The shares of jobs that hold nothing yet
// overlap, so each must report what it has loaded before the next one takes its share.
static pthread_mutex_t large_load_lock = PTHREAD_MUTEX_INITIALIZER;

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
    bool has_asked;                      // a flush has been asked to spill down to this share
    size_t peak;                         // the most state since the job was last idle

    bool fits;                 // the stored state has been found small enough to load
    struct operator *spilling; // the operator whose stored state is being spilled, or NULL
    bool is_first_slice, has_more_slices;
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

static bool fits_in_claim(struct job *j)
{
    size_t cache = j->run.memory.cache;

    j->run.memory.cache = (size_t)min_i64((int64_t)cache, j->memory->limits.growth);

    bool fits = find_overflowing(j) == NULL;
    j->run.memory.cache = cache;
    return fits;
}

static void renew_as_lagging(struct job *j)
{
    int64_t now = clock_mono_ms(j->config.clock);

    note_work(j->memory, now);
    j->memory->lagging_until = now + LAGGING_MS;
    memory_budget_tick();
    renew(j, now);
}

static int spill_between_steps(struct job *j, struct job_transaction t, struct err *e)
{
    arena_reset(&j->arena);
    j->run.arena = &j->arena;
    j->run.memory.only_spills = true;
    t.now = j->now;
    t.arg = j;
    return job_transact(j, &t, e);
}

static int write_stored_slice(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct job *j = arg;
    struct job_memory *m = j->memory;
    int rc = m->spilling->type->spill(m->spilling, m->is_first_slice, e);

    (void)s, (void)c;
    m->has_more_slices = rc > 0;
    return rc < 0 ? rc : run_write(&j->run, e);
}

int job_memory_fit(struct job *j, struct err *e)
{
    struct job_memory *m = j->memory;

    if (m == NULL || m->fits)
        return 0;
    if (m->spilling == NULL) {
        m->fits = fits_in_claim(j);
        if (m->fits)
            return 0;
        pthread_mutex_lock(&large_load_lock);
        renew_as_lagging(j);
        m->spilling = find_overflowing(j);
        renew_as_lagging(j);
        pthread_mutex_unlock(&large_load_lock);
        m->is_first_slice = true;
        if (m->spilling != NULL)
            trace_job(TRACE_INFO, plan_instance(j->plan),
                      "the state of line %d does not fit into the job's memory, and is rewritten "
                      "for use from disk before the next record",
                      m->spilling->node->line);
        return 1;
    }
    renew_as_lagging(j);

    int rc = spill_between_steps(j, (struct job_transaction){.write = write_stored_slice}, e);
    int aborted = job_abort(j, rc == 0 ? e : &(struct err){0});

    m->is_first_slice = rc != 0;
    if (rc == 0 && !m->has_more_slices)
        m->spilling = NULL;
    return rc != 0 ? rc : aborted != 0 ? aborted : 1;
}

static int write_resident_slice(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct run *r = &((struct job *)arg)->run;
    int rc = 0;

    (void)s, (void)c;
    for (int i = 0; i < r->plan->n_nodes && rc == 0; i++)
        if (r->ops[i]->type->spill != NULL)
            rc = r->ops[i]->type->flush(r->ops[i], e);
    return rc != 0 ? rc : run_write(r, e);
}

// This is no step, in which the clock would advance watermarks and so make later records late.
int job_memory_spill(struct job *j, struct err *e)
{
    if (j->memory == NULL || !j->run.memory.spills)
        return 0;
    j->run.memory.spills = false;

    int rc = spill_between_steps(j, (struct job_transaction){.write = write_resident_slice}, e);
    if (rc == 0)
        run_release_written(&j->run);
    return rc;
}

size_t job_memory_begin_step(struct job *j)
{
    struct job_memory *m = j->memory;

    if (m == NULL)
        return SIZE_MAX;

    int64_t now = clock_mono_ms(j->config.clock);
    bool spills = j->run.memory.spills;

    j->run.memory.spills = j->run.memory.only_spills = false;
    note_work(m, now);
    if (j->sealed.was_full || inputs_lag(&j->in) >= BACKLOG_RECORDS)
        m->lagging_until = now + LAGGING_MS;
    memory_budget_tick();
    renew(j, now);
    // State that is not evicted yet must not fill the step, or that would take only a few records.
    int64_t held = (int64_t)run_held(&j->run), excess = max_i64(held - m->limits.cache, 0);
    int64_t growth = spills ? SPILLING_GROWTH : m->limits.growth;
    int64_t step = min_i64(m->limits.step + excess, held + growth);

    j->run.memory.step = (size_t)min_i64(step, m->ceiling.step);
    return spills ? 0 : LENT_BYTES_MAX;
}

static bool holds_too_much(const struct job *j)
{
    return run_held(&j->run) > j->run.memory.cache + EXCESS_BYTES;
}

// Returns true if the job needs another turn, to spill what it cannot evict.
static bool shrink(struct job *j, bool is_idle)
{
    struct job_memory *m = j->memory;

    m->has_shrunk = false;
    if (j->ready)
        run_shrink(&j->run);
    if (is_idle || j->run.out.bytes.cap / 2 > j->run.memory.outputs)
        outputs_release(&j->run.out);
    decode_ahead_release(j->in.scout);
    stripes_trim(j->stripes);
    if (m->has_asked || !j->run.memory.is_shared || !holds_too_much(j))
        return false;
    return m->has_asked = j->run.memory.spills = true;
}

static void release(struct job *j)
{
    struct job_memory *m = j->memory;
    // With ticks or parked records, an abort can cause a step, which would advance watermarks.
    bool may_abort =
        j->ready && j->state == JOB_RUNNING && j->n_ticks == 0 && j->parking.count == 0;

    m->has_released = true;
    if (m->peak > LARGE_BYTES && may_abort && !holds_too_much(j)) {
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

    if (j->run.memory.only_spills) // that is no work, and the last slice leaves more to release
        m->has_released = j->run.memory.spills;
    else if (worked)
        note_work(m, now);
    j->run.memory.only_spills = false;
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
        return 0; // the next turn reports the new use, or spills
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
