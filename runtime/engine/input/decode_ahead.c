// SPDX-License-Identifier: Apache-2.0
//
// A job's prefetches: their memory budget, and their tasks in the pool. See decode_ahead.h.
#include "runtime/engine/input/decode_ahead.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/input/input.h"
#include "runtime/engine/run/run.h"
#include "runtime/expr/expr.h"

static_assert((int)POOL_WORKERS_MAX <= (int)FLIGHT_STRIPES, "each worker has a crash marker");

enum {
#if LEAT_TESTING
    ROOM_MIN = 64 * 1024,
    ROOM_MAX = 128 * 1024,
    ENTRY_BYTES_TARGET = 32 * 1024,
    FETCH_BYTES_MIN = 1024,
#else
    ROOM_MIN = 16 * 1024, // the memory for the decoded records of one prefetch
    ROOM_MAX = 16 * 1024 * 1024,
    ENTRY_BYTES_TARGET = 1024 * 1024, // fetches are sized to decode to about this much
    FETCH_BYTES_MIN = 16 * 1024,
#endif
    GROWTH_FIRST = 8,
    GROWTH_MAX = 1024,
    PREFETCHES_PER_WORKER = 4, // they keep the workers busy while the job commits
    PREFETCHES_SPARE_MAX = 2,
};

struct decode_ahead {
    enum job_scouting how;
    const struct run *run; // only the job's thread reads it
    const struct input_source *inputs;
    struct stateless_start **starts; // by source; NULL where there is none
    int n_sources;
    // By worker, then by source. NULL until a prefetch needs it, since most jobs never lag.
    struct decode_ahead_source *sources;
    struct flight *page;
    struct input_prefetch *unused; // the dropped and the spare ones
    size_t bytes;                  // the batches and the room of the others
    atomic_size_t growth;          // the ratio of decoded size to fetched size in the last prefetch
};

// --- on a worker ---

static void decode_prefetch(struct pool_task *t, int worker)
{
    struct input_prefetch *l = container_of(t, struct input_prefetch, task);
    struct decode_ahead *s = l->owner;
    struct decode_ahead_source *source = &s->sources[worker * s->n_sources + l->source];
    struct flight_worker *marker = &s->page->workers[worker];
    size_t block = (size_t)(l->arena.end - l->arena.at);

    // One block for all entries, which the next prefetch reuses and the job reads in sequence.
    if (block < l->room || block / 2 > l->room) {
        arena_deinit(&l->arena);
        void *whole = arena_alloc(&l->arena, l->room + l->room / 8);
        (void)whole;
        arena_reset(&l->arena);
    }
    marker->end = (struct flight_id){source->input->entry, l->next, l->partition};
    __atomic_store_n(&marker->is_busy, 1, __ATOMIC_SEQ_CST);
    size_t covered = decode_ahead_batches(source, l);
    __atomic_store_n(&marker->is_busy, 0, __ATOMIC_SEQ_CST);
    schemas_committed(source->input->schemas); // the job's thread stores these schemas itself

    size_t growth = covered > 0 ? l->arena.used / covered + 1 : 2 * atomic_load(&s->growth);
    if (covered > 0 || !atomic_load(&l->stop))
        atomic_store(&s->growth, growth < GROWTH_MAX ? growth : GROWTH_MAX);
}

// --- the job's thread ---

const char *decode_ahead_obstacle(const struct plan_source *s)
{
    if (s->outbox.path != NULL || s->postgres.address != NULL)
        return "it is read from a database";
    if (s->has_time && s->time.compiled == NULL)
        return "its `time` is a Lua function";
    return s->has_time && expr_reads_clock(s->time.compiled) ? "its `time` reads $now" : NULL;
}

struct decode_ahead *decode_ahead_new(enum job_scouting how, const struct input_source *sources,
                                      int n_sources, struct run *run, struct flight *page)
{
    if (how == SCOUT_NEVER)
        return NULL;

    struct decode_ahead *s = heap_alloc(sizeof *s);
    *s = (struct decode_ahead){.how = how,
                               .run = run,
                               .inputs = sources,
                               .starts = heap_zalloc((size_t)n_sources * sizeof *s->starts + 1),
                               .n_sources = n_sources,
                               .page = page,
                               .growth = GROWTH_FIRST};
    for (int i = 0; i < n_sources; i++) {
        schemas_share(sources[i].schemas);
        if (decode_ahead_obstacle(sources[i].plan) == NULL && fast_path("stateless_start"))
            s->starts[i] = stateless_start_new(run, sources[i].node);
    }
    worker_pool_join();
    return s;
}

// A job with entities looks at the events of its sources outside of the plan.
static bool may_omit_events(const struct decode_ahead *s, int source)
{
    const struct plan_source *p = s->inputs[source].plan;

    for (int i = 0; i < s->n_sources; i++)
        if (s->inputs[i].is_commands || s->inputs[i].is_events)
            return false;
    return s->starts[source] != NULL && !format_has_id(p->format) && p->key_schema.subject == NULL;
}

static void equip_workers(struct decode_ahead *s)
{
    int n = worker_pool_size() * s->n_sources;

    s->sources = heap_zalloc((size_t)n * sizeof *s->sources);
    for (int k = 0; k < n; k++) {
        struct decode_ahead_source *to = &s->sources[k];
        int i = k % s->n_sources;

        to->input = heap_alloc(sizeof *to->input);
        *to->input = s->inputs[i];
        to->input->original = &s->inputs[i];
        to->input->schemas = i == 0 ? schemas_clone(s->inputs[i].schemas) : to[-1].input->schemas;
        to->decodes = decode_ahead_obstacle(s->inputs[i].plan) == NULL;
        to->start = s->starts[i] != NULL ? start_worker_new(s->starts[i]) : NULL;
        to->may_omit_events = may_omit_events(s, i);
    }
}

static void unequip_workers(struct decode_ahead *s)
{
    ASSERT(s->bytes == 0 && s->unused == NULL);
    for (int k = 0; s->sources != NULL && k < worker_pool_size() * s->n_sources; k++) {
        if (k % s->n_sources == 0)
            schemas_free(s->sources[k].input->schemas);
        start_worker_free(s->sources[k].start);
        arena_deinit(&s->sources[k].scratch);
        heap_free(s->sources[k].input);
    }
    heap_free(s->sources);
    s->sources = NULL;
}

// Frees the unused prefetches that no worker has, except for `keep` of them.
static void free_unused(struct decode_ahead *s, int keep)
{
    for (struct input_prefetch **at = &s->unused, *l; (l = *at) != NULL;) {
        if (!worker_pool_is_idle(&l->task) || keep-- > 0) {
            at = &l->later;
            continue;
        }
        *at = l->later;
        buf_deinit(&l->data);
        arena_deinit(&l->arena);
        heap_free(l);
    }
}

void decode_ahead_free(struct decode_ahead *s)
{
    if (s == NULL)
        return;
    for (struct input_prefetch *l = s->unused; l != NULL; l = l->later)
        worker_pool_wait(&l->task);
    free_unused(s, 0);
    unequip_workers(s);
    for (int i = 0; i < s->n_sources; i++)
        stateless_start_free(s->starts[i]);
    worker_pool_leave();
    heap_free(s->starts);
    heap_free(s);
}

enum job_scouting decode_ahead_mode(const struct decode_ahead *s)
{
    return s != NULL ? s->how : SCOUT_NEVER;
}

size_t decode_ahead_bytes(const struct decode_ahead *s)
{
    return s != NULL ? s->bytes : 0;
}

int decode_ahead_depth(int n_parts)
{
    return (PREFETCHES_PER_WORKER * worker_pool_size() + n_parts - 1) / n_parts;
}

size_t decode_ahead_fetch_bytes(const struct decode_ahead *s, int n_parts, size_t budget)
{
    int64_t each = (int64_t)budget / n_parts / (decode_ahead_depth(n_parts) + 1) / 4 * 3;
    int64_t growth = (int64_t)atomic_load(&s->growth);

    return (size_t)max_i64(min_i64(each, ENTRY_BYTES_TARGET) / (growth + 1), FETCH_BYTES_MIN);
}

struct input_prefetch *decode_ahead_take(struct decode_ahead *s, size_t budget)
{
    struct input_prefetch **at = &s->unused, *l;

    if (s->how == SCOUT_NEVER || s->bytes >= budget / 8 * 7)
        return NULL;
    if (s->sources == NULL)
        equip_workers(s);
    while (*at != NULL && !worker_pool_is_idle(&(*at)->task))
        at = &(*at)->later;
    if ((l = *at) != NULL)
        *at = l->later;
    else
        l = heap_zalloc(sizeof *l);
    buf_clear(&l->data);
    arena_reset(&l->arena);
    l->task.run = decode_prefetch;
    l->later = NULL;
    l->owner = s;
    l->needs_events = run_reads_source_events(s->run);
    l->batches.n = l->room = 0;
    atomic_store(&l->n_entries, 0);
    atomic_store(&l->stop, false);
    return l;
}

// A prefetch that no worker can take stays valid: it has batches, and no entries.
void decode_ahead_offer(struct input_prefetch *l, size_t budget)
{
    struct decode_ahead *s = l->owner;
    int64_t needed = (int64_t)(l->data.n * atomic_load(&s->growth)) / 4 * 5;
    int64_t left = (int64_t)budget - (int64_t)(s->bytes + l->data.n);

    l->hinted = stateless_start_large_routes(s->starts[l->source]);
    l->batches = buf_bytes(&l->data);
    l->room = (size_t)max_i64(min_i64(min_i64(needed, left), ROOM_MAX), ROOM_MIN);
    s->bytes += l->batches.n + l->room;

    int code = worker_pool_submit(&l->task, false);
    if (code == 0)
        return;

    const char *job = s->run->plan->job;
    s->how = SCOUT_NEVER;
    warn_about(CODE("operation-failed"), ((struct trace_subject){"engine", .job = job}),
               "%s: running without a second core: cannot create a thread: %s", job,
               strerror(code));
}

void decode_ahead_cancel(struct input_prefetch *l)
{
    if (!worker_pool_cancel(&l->task))
        atomic_store(&l->stop, true);
}

void decode_ahead_drop(struct input_prefetch *l)
{
    struct decode_ahead *s = l->owner;

    decode_ahead_cancel(l);
    s->bytes -= l->batches.n + l->room;
    l->later = s->unused;
    s->unused = l;
    free_unused(s, PREFETCHES_SPARE_MAX);
}

void decode_ahead_trim(struct decode_ahead *s)
{
    if (s != NULL)
        free_unused(s, 0);
}

void decode_ahead_release(struct decode_ahead *s)
{
    decode_ahead_trim(s);
    if (s != NULL && s->bytes == 0 && s->unused == NULL)
        unequip_workers(s);
}
