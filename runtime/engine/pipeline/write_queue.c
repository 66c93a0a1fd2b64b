// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/pipeline/write_queue.h"

#include <pthread.h>

#include "runtime/base/heap.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/thread_start.h"

#if LEAT_TESTING
enum { CHUNK_BYTES = 1024 };
#else
enum { CHUNK_BYTES = 60 * 1024 };
#endif

struct chunk {
    struct arena arena;
    struct queued_write *first, *last;
    struct chunk *next;
};

struct write_queue {
    bool threaded, started;
    pthread_t thread;
    size_t bytes_max;
    struct chunk *open; // the chunk that the producer is filling, or NULL
    int64_t handed;     // the number of the last chunk that only the writer may run
    bool busy;          // whether a write was added since the last drain
    bool failed;        // whether the producer has seen the error

    pthread_mutex_t lock; // guards the fields below
    pthread_cond_t work, progress;
    struct chunk *head, *tail, *spare;
    size_t bytes;            // the size of the chunks that are submitted and not done
    int64_t submitted, done; // numbers of chunks
    int64_t failed_at;       // the number of the chunk that failed; 0: none
    bool running, ending;
    struct err error; // constant while `failed_at` is set
};

static bool queue_is_sound(const struct write_queue *q)
{
    ASSERT_LOCKED(&q->lock);
    return q->failed_at <= q->done && q->done <= q->submitted &&
           (q->done == q->submitted) == (q->head == NULL && !q->running) &&
           (q->done < q->submitted || q->bytes == 0);
}

// Prefetches a write's data, which the other core wrote. It usually ends where the next one begins.
static void prefetch_write(const struct queued_write *w)
{
    enum { LINE = 64, BYTES_MAX = 128 * 1024 };
    uintptr_t size = (uintptr_t)w->next - (uintptr_t)w;

    for (size_t at = LINE; size <= BYTES_MAX && at <= size; at += LINE)
        __builtin_prefetch((const char *)w + at);
}

// Runs the oldest chunk. The lock is held, and released meanwhile.
static void run_head(struct write_queue *q)
{
    struct chunk *c = q->head;
    size_t bytes = c->arena.used;
    bool drop = q->failed_at != 0;
    struct err e;
    int rc = 0;

    q->head = c->next;
    q->running = true;
    pthread_mutex_unlock(&q->lock);
    err_clear(&e);
    for (struct queued_write *w = c->first; w != NULL && rc == 0 && !drop; w = w->next) {
        prefetch_write(w);
        rc = w->run(w, &e);
    }
    if (bytes > (size_t)2 * CHUNK_BYTES)
        arena_deinit(&c->arena);
    else
        arena_reset(&c->arena);
    pthread_mutex_lock(&q->lock);
    q->running = false;
    q->bytes -= bytes;
    q->done++;
    if (rc != 0) {
        q->error = e;
        q->error.code = rc;
        q->failed_at = q->done;
    }
    c->next = q->spare;
    q->spare = c;
    DEBUG_ASSERT(queue_is_sound(q));
}

static void *writer_main(void *arg)
{
    struct write_queue *q = arg;

    pthread_mutex_lock(&q->lock);
    while (!q->ending) {
        if (q->head == NULL || q->running) {
            pthread_cond_wait(&q->work, &q->lock);
        } else {
            run_head(q);
            pthread_cond_signal(&q->progress);
        }
    }
    pthread_mutex_unlock(&q->lock);
    return NULL;
}

// Waits until `ticket` chunks are done, and runs those that the writer need not. The lock is held.
static void reach(struct write_queue *q, int64_t ticket)
{
    while (q->done < ticket) {
        if (q->running || q->done < q->handed)
            pthread_cond_wait(&q->progress, &q->lock);
        else
            run_head(q);
    }
    q->failed = q->failed_at != 0;
}

// Moves the open chunk into the queue. The lock is held.
static void push_open(struct write_queue *q)
{
    struct chunk *c = q->open;

    if (c == NULL)
        return;
    q->open = NULL;
    c->next = NULL;
    if (q->head == NULL)
        q->head = c;
    else
        q->tail->next = c;
    q->tail = c;
    q->bytes += c->arena.used;
    q->submitted++;
}

struct write_queue *write_queue_new(bool threaded)
{
    struct write_queue *q = heap_zalloc(sizeof *q);

    q->threaded = threaded;
    q->bytes_max = WRITE_QUEUE_BYTES;
    pthread_mutex_init(&q->lock, NULL);
    pthread_cond_init(&q->work, NULL);
    pthread_cond_init(&q->progress, NULL);
    return q;
}

void write_queue_free(struct write_queue *q)
{
    (void)write_queue_drain(q, NULL);
    write_queue_trim(q);
    pthread_cond_destroy(&q->progress);
    pthread_cond_destroy(&q->work);
    pthread_mutex_destroy(&q->lock);
    heap_free(q);
}

void write_queue_set_limit(struct write_queue *q, size_t bytes)
{
    if (bytes < q->bytes_max && !q->busy)
        write_queue_trim(q);
    q->bytes_max = LEAT_TESTING && bytes > WRITE_QUEUE_BYTES ? WRITE_QUEUE_BYTES : bytes;
}

size_t write_queue_limit(const struct write_queue *q)
{
    return q->bytes_max;
}

int64_t write_queue_submit(struct write_queue *q)
{
    if (q->threaded && !q->started) // without a thread, the producer runs the writes
        q->started = thread_start(&q->thread, "writer", writer_main, q) == 0;
    pthread_mutex_lock(&q->lock);
    push_open(q);
    if (q->started) {
        q->handed = q->submitted;
        pthread_cond_signal(&q->work);
    }
    reach(q, q->done);
    while (q->bytes > q->bytes_max)
        reach(q, q->done + 1);
    int64_t ticket = q->submitted;
    pthread_mutex_unlock(&q->lock);
    return ticket;
}

static void open_chunk(struct write_queue *q)
{
    pthread_mutex_lock(&q->lock);
    struct chunk *c = q->spare;
    if (c != NULL)
        q->spare = c->next;
    pthread_mutex_unlock(&q->lock);
    q->open = c != NULL ? c : heap_zalloc(sizeof *c);
    q->open->first = q->open->last = NULL;
    q->busy = true;
}

void *write_queue_add(struct write_queue *q, size_t size,
                      int (*run)(struct queued_write *w, struct err *e))
{
    if (q->open != NULL && q->open->arena.used >= CHUNK_BYTES)
        (void)write_queue_submit(q);
    if (q->open == NULL)
        open_chunk(q);

    struct chunk *c = q->open;
    struct queued_write *w = arena_alloc(&c->arena, size);
    *w = (struct queued_write){.run = run};
    if (c->last == NULL)
        c->first = w;
    else
        c->last->next = w;
    c->last = w;
    return w;
}

struct arena *write_queue_arena(struct write_queue *q)
{
    return &q->open->arena;
}

bool write_queue_is_done(struct write_queue *q, int64_t ticket)
{
    pthread_mutex_lock(&q->lock);
    bool done = q->done >= ticket;
    pthread_mutex_unlock(&q->lock);
    return done;
}

bool write_queue_wait(struct write_queue *q, int64_t ticket)
{
    pthread_mutex_lock(&q->lock);
    ASSERT(ticket <= q->submitted);
    reach(q, ticket);
    bool succeeded = q->failed_at == 0 || q->failed_at > ticket;
    pthread_mutex_unlock(&q->lock);
    return succeeded;
}

int write_queue_drain(struct write_queue *q, struct err *e)
{
    if (q->busy) {
        pthread_mutex_lock(&q->lock);
        push_open(q);
        reach(q, q->submitted);
        pthread_mutex_unlock(&q->lock);
        q->busy = false;
    }
    return write_queue_error(q, e);
}

bool write_queue_is_busy(const struct write_queue *q)
{
    return q->busy;
}

int write_queue_error(const struct write_queue *q, struct err *e)
{
    if (!q->failed)
        return 0;
    if (e != NULL)
        *e = q->error;
    return q->error.code;
}

void write_queue_clear(struct write_queue *q)
{
    ASSERT(!q->busy);
    pthread_mutex_lock(&q->lock);
    q->failed_at = 0;
    pthread_mutex_unlock(&q->lock);
    q->failed = false;
}

void write_queue_trim(struct write_queue *q)
{
    ASSERT(!q->busy);
    if (q->started) {
        pthread_mutex_lock(&q->lock);
        q->ending = true;
        pthread_cond_signal(&q->work);
        pthread_mutex_unlock(&q->lock);
        pthread_join(q->thread, NULL);
        q->started = q->ending = false;
    }
    while (q->spare != NULL) {
        struct chunk *c = q->spare;

        q->spare = c->next;
        arena_deinit(&c->arena);
        heap_free(c);
    }
}
