// SPDX-License-Identifier: Apache-2.0
//
// The decode-ahead thread, and the prefetches that it exchanges with the job. See decode_ahead.h.
#include "runtime/engine/input/decode_ahead.h"

#include <sched.h>
#include <semaphore.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/thread_start.h"
#include "runtime/engine/input/input.h"
#include "runtime/expr/expr.h"

enum prefetch_state {
    PREFETCH_FREE,
    PREFETCH_HELD,
    PREFETCH_OFFERED,
    PREFETCH_DECODING,
    PREFETCH_DROPPED
};

enum {
    // Two prefetch buffers per partition, plus a discarded one that may still be being decoded.
    PREFETCHES_MAX = 2 * DECODE_AHEAD_PARTITIONS_MAX + 1,
    ROOM_ALL = 32 * 1024 * 1024, // the memory for decoded records in all prefetches
#if LEAT_TESTING
    ROOM_MAX = 128 * 1024,
    ENTRY_BYTES_TARGET = 32 * 1024,
    FETCH_BYTES_MIN = 1024,
#else
    ROOM_MAX = 8 * 1024 * 1024,           // the memory for decoded records in one prefetch
    ENTRY_BYTES_TARGET = 2 * 1024 * 1024, // fetches are sized to decode to about this much
    FETCH_BYTES_MIN = 32 * 1024,
#endif
    GROWTH_FIRST = 4,
};

struct decode_ahead {
    enum job_scouting how;
    const char *job;
    struct decode_ahead_source *sources;
    int n_sources;
    struct flight *page;
    uint64_t tickets;
    bool started, failed; // whether the thread was created, and whether its setup failed
    pthread_t thread;
    sem_t offered, decoded; // signals to the thread, and back from it (SCOUT_ALWAYS only)
    atomic_bool ending;
    atomic_size_t growth; // the ratio of decoded size to fetched size in the last prefetch
    atomic_int n_prefetches;
    struct input_prefetch *prefetches[PREFETCHES_MAX];
};

static bool move(struct input_prefetch *l, enum prefetch_state from, enum prefetch_state to)
{
    int expected = (int)from;

    return atomic_compare_exchange_strong(&l->state, &expected, (int)to);
}

// --- the decode-ahead thread ---

static struct input_prefetch *oldest_offer(struct decode_ahead *s)
{
    struct input_prefetch *oldest = NULL;

    for (int i = 0, n = atomic_load(&s->n_prefetches); i < n; i++) {
        struct input_prefetch *l = s->prefetches[i];

        if (atomic_load(&l->state) == PREFETCH_OFFERED &&
            (oldest == NULL || atomic_load(&l->ticket) < atomic_load(&oldest->ticket)))
            oldest = l;
    }
    return oldest;
}

static void decode_prefetch(struct decode_ahead *s, struct input_prefetch *l)
{
    const struct decode_ahead_source *source = &s->sources[l->source];

    s->page->scouted = (struct flight_id){source->input->entry, l->next, l->partition};
    __atomic_store_n(&s->page->scouting, 1, __ATOMIC_SEQ_CST);
    struct decode_ahead_yield y = decode_ahead_batches(source, l);
    __atomic_store_n(&s->page->scouting, 0, __ATOMIC_SEQ_CST);
    schemas_committed(source->input->schemas); // the job's thread stores these schemas itself
    if (y.batch_bytes > 0)
        atomic_store(&s->growth, y.entry_bytes / y.batch_bytes + 1);
    if (!move(l, PREFETCH_DECODING, PREFETCH_HELD))
        atomic_store(&l->state, PREFETCH_FREE);
}

static void *thread_main(void *arg)
{
    struct decode_ahead *s = arg;

    while (!atomic_load(&s->ending)) {
        struct input_prefetch *l = oldest_offer(s);

        if (l == NULL) {
            (void)sem_wait(&s->offered);
        } else if (move(l, PREFETCH_OFFERED, PREFETCH_DECODING)) {
            decode_prefetch(s, l);
            if (s->how == SCOUT_ALWAYS)
                (void)sem_post(&s->decoded);
        }
    }
    return NULL;
}

// --- the job's thread ---

// Lowers the decoding thread's priority. Test builds skip this, because both threads take the locks
// of failpoints and sanitizers.
static int lower_priority(const struct decode_ahead *s)
{
    if (LEAT_TESTING || s->how == SCOUT_ALWAYS)
        return 0;
    return pthread_setschedparam(s->thread, SCHED_IDLE, &(struct sched_param){0});
}

static void start(struct decode_ahead *s)
{
    int code = thread_start(&s->thread, "decode-ahead", thread_main, s);

    s->started = code == 0;
    if (code == 0)
        code = lower_priority(s);
    s->failed = code != 0;
    if (s->failed)
        warn_about(CODE("operation-failed"), ((struct trace_subject){"engine", .job = s->job}),
                   "%s: running without a second core: cannot create a thread with the lowest "
                   "priority (sched_setscheduler): %s",
                   s->job, strerror(code));
}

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
                               .job = run_plan(run)->job,
                               .sources = heap_zalloc((size_t)n_sources * sizeof *s->sources + 1),
                               .n_sources = n_sources,
                               .page = page,
                               .growth = GROWTH_FIRST};
    (void)sem_init(&s->offered, 0, 0);
    (void)sem_init(&s->decoded, 0, 0);
    for (int i = 0; i < n_sources; i++) {
        struct decode_ahead_source *to = &s->sources[i];

        to->input = heap_alloc(sizeof *to->input);
        *to->input = sources[i];
        to->input->schemas =
            i == 0 ? schemas_clone(sources[i].schemas) : s->sources[0].input->schemas;
        to->decodes = decode_ahead_obstacle(sources[i].plan) == NULL;
        early_exprs_find(&to->early, run, sources[i].node);
    }
    return s;
}

static void prefetch_clear(struct input_prefetch *l)
{
    buf_deinit(&l->data);
    arena_deinit(&l->arena);
}

void decode_ahead_free(struct decode_ahead *s)
{
    if (s == NULL)
        return;
    atomic_store(&s->ending, true);
    (void)sem_post(&s->offered);
    if (s->started)
        pthread_join(s->thread, NULL);
    for (int i = 0; i < atomic_load(&s->n_prefetches); i++) {
        ASSERT(atomic_load(&s->prefetches[i]->state) == PREFETCH_FREE);
        prefetch_clear(s->prefetches[i]);
        heap_free(s->prefetches[i]);
    }
    if (s->n_sources > 0)
        schemas_free(s->sources[0].input->schemas);
    for (int i = 0; i < s->n_sources; i++) {
        early_exprs_deinit(&s->sources[i].early);
        heap_free(s->sources[i].input);
    }
    (void)sem_destroy(&s->offered);
    (void)sem_destroy(&s->decoded);
    heap_free(s->sources);
    heap_free(s);
}

const struct early_exprs *decode_ahead_exprs(const struct decode_ahead *s, int source)
{
    return &s->sources[source].early;
}

bool decode_ahead_is_awaited(const struct decode_ahead *s)
{
    return s->how == SCOUT_ALWAYS;
}

static size_t room_for(int n_parts)
{
    size_t share = ROOM_ALL / (2 * (size_t)n_parts);

    return share < ROOM_MAX ? share : ROOM_MAX;
}

size_t decode_ahead_fetch_bytes(const struct decode_ahead *s, int n_parts)
{
    size_t room = room_for(n_parts);
    size_t bytes =
        (room < ENTRY_BYTES_TARGET ? room : ENTRY_BYTES_TARGET) / atomic_load(&s->growth);

    return bytes > FETCH_BYTES_MIN ? bytes : FETCH_BYTES_MIN;
}

struct input_prefetch *decode_ahead_take(struct decode_ahead *s, int n_parts)
{
    int n = atomic_load(&s->n_prefetches), i = 0;

    ASSERT(n_parts <= DECODE_AHEAD_PARTITIONS_MAX);
    if (!s->started && !s->failed)
        start(s);
    if (s->failed)
        return NULL;
    while (i < n && !move(s->prefetches[i], PREFETCH_FREE, PREFETCH_HELD))
        i++;
    if (i == PREFETCHES_MAX) // every prefetch buffer was in use when the loop checked it
        return NULL;
    if (i == n) {
        s->prefetches[i] = heap_zalloc(sizeof *s->prefetches[i]);
        atomic_store(&s->prefetches[i]->state, PREFETCH_HELD);
        atomic_store(&s->n_prefetches, n + 1);
    }

    struct input_prefetch *l = s->prefetches[i];
    buf_clear(&l->data);
    l->room = room_for(n_parts);
    atomic_store(&l->n_entries, 0);
    atomic_store(&l->stop, false);
    return l;
}

void decode_ahead_offer(struct decode_ahead *s, struct input_prefetch *l)
{
    ASSERT(atomic_load(&l->state) == PREFETCH_HELD);
    l->batches = buf_bytes(&l->data);
    atomic_store(&l->ticket, ++s->tickets);
    atomic_store(&l->state, PREFETCH_OFFERED);
    (void)sem_post(&s->offered);
    while (s->how == SCOUT_ALWAYS && sem_wait(&s->decoded) != 0)
        continue; // sem_wait was interrupted by a signal
}

void decode_ahead_cancel(struct input_prefetch *l)
{
    if (!move(l, PREFETCH_OFFERED, PREFETCH_HELD))
        atomic_store(&l->stop, true);
}

void decode_ahead_drop(struct input_prefetch *l)
{
    decode_ahead_cancel(l);
    if (!move(l, PREFETCH_DECODING, PREFETCH_DROPPED))
        atomic_store(&l->state, PREFETCH_FREE);
}

void decode_ahead_trim(struct decode_ahead *s)
{
    for (int i = 0; s != NULL && i < atomic_load(&s->n_prefetches); i++)
        if (atomic_load(&s->prefetches[i]->state) == PREFETCH_FREE)
            prefetch_clear(s->prefetches[i]);
}
