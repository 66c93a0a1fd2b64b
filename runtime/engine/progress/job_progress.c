// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/progress/job_progress.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "runtime/base/assert.h"
#include "runtime/base/clock.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"

// The places in an entry, which is an array of numbers.
enum { AT_LAST_ROW, AT_PUBLISHED, AT_COLUMNS };

struct job_progress {
    void (*wake)(void *arg);
    void *arg;
    atomic_bool wanted, hurried;
    _Atomic int64_t hurried_until_ms;
    pthread_mutex_t lock; // guards the fields below
    int64_t wanted_ns;
    struct progress_column *columns;
    int n_columns;
    int64_t *ring;
    int64_t capacity;
    // Entries are numbered. The ring has those from `first` to before `end`, and the ones before
    // `unpublished` are published. No column descends from one entry to the next.
    int64_t first, unpublished, end;
};

struct job_progress *job_progress_new(void (*wake)(void *arg), void *arg)
{
    struct job_progress *p = heap_zalloc(sizeof *p);

    p->wake = wake;
    p->arg = arg;
    p->wanted_ns = INT64_MIN;
    pthread_mutex_init(&p->lock, NULL);
    return p;
}

void job_progress_free(struct job_progress *p)
{
    if (p == NULL)
        return;
    pthread_mutex_destroy(&p->lock);
    heap_free(p->columns);
    heap_free(p->ring);
    heap_free(p);
}

static int64_t *entry_at(const struct job_progress *p, int64_t number)
{
    ASSERT(number >= p->first && number < p->end);
    return p->ring + number % p->capacity * (AT_COLUMNS + p->n_columns);
}

// Returns the number of the first entry that reaches the goal, or p->end.
static int64_t find_entry(const struct job_progress *p, const struct progress_goal *goal)
{
    int64_t low = p->first, high = p->end;
    int k = 0;

    while (k < p->n_columns && (p->columns[k].partition != goal->column.partition ||
                                strcmp(p->columns[k].topic, goal->column.topic) != 0))
        k++;
    if (k == p->n_columns)
        return p->end;
    while (low < high) {
        int64_t middle = low + (high - low) / 2;

        if (entry_at(p, middle)[AT_COLUMNS + k] > goal->value)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

bool job_progress_reached(struct job_progress *p, const struct progress_goal *goal,
                          int64_t *published_ns)
{
    pthread_mutex_lock(&p->lock);
    int64_t found = find_entry(p, goal);
    bool reached = found < (published_ns != NULL ? p->unpublished : p->end);
    bool asks_more =
        goal->column.partition == PROGRESS_BY_TIME && found == p->end && goal->value > p->wanted_ns;

    if (reached && published_ns != NULL)
        *published_ns = entry_at(p, found)[AT_PUBLISHED];
    if (asks_more)
        p->wanted_ns = goal->value;
    bool hurries = found == p->end && !atomic_exchange(&p->hurried, true);
    bool was_wanted = atomic_exchange(&p->wanted, true);
    pthread_mutex_unlock(&p->lock);
    if (asks_more || !was_wanted || hurries)
        p->wake(p->arg);
    return reached;
}

void job_progress_hurry(struct job_progress *p, int64_t ms)
{
    if (p == NULL)
        return;
    if (ms > 0)
        p->hurried_until_ms = clock_mono_ms(clock_system()) + ms;
    if (!atomic_exchange(&p->hurried, true))
        p->wake(p->arg);
}

bool job_progress_take_hurry(struct job_progress *p)
{
    return atomic_exchange(&p->hurried, false) ||
           clock_mono_ms(clock_system()) < p->hurried_until_ms;
}

bool job_progress_is_wanted(struct job_progress *p, int64_t *time_ns)
{
    if (!p->wanted)
        return false;
    pthread_mutex_lock(&p->lock);
    *time_ns = p->wanted_ns;
    pthread_mutex_unlock(&p->lock);
    return true;
}

void job_progress_reset(struct job_progress *p, const struct progress_column *columns, int n)
{
    size_t entry_bytes = (AT_COLUMNS + (size_t)n) * sizeof *p->ring;

    pthread_mutex_lock(&p->lock);
    p->columns = heap_realloc(p->columns, ((size_t)n + 1) * sizeof *columns);
    if (n > 0)
        memcpy(p->columns, columns, (size_t)n * sizeof *columns);
    p->n_columns = n;
    p->capacity =
        max_i64(2, min_i64(PROGRESS_ENTRIES_MAX, (int64_t)(PROGRESS_BYTES_MAX / entry_bytes)));
    p->ring = heap_realloc(p->ring, (size_t)p->capacity * entry_bytes);
    p->first = p->unpublished = p->end = 0;
    pthread_mutex_unlock(&p->lock);
}

// If every entry waits for its outputs, the newest is replaced. Otherwise a job whose outputs lag
// by more commits than the ring holds would never report anything as published.
void job_progress_add(struct job_progress *p, const int64_t *numbers, int64_t last_row)
{
    pthread_mutex_lock(&p->lock);
    if (p->end - p->first == p->capacity && p->unpublished - p->first > 1)
        p->first++;
    if (p->end - p->first < p->capacity)
        p->end++;
    int64_t *entry = entry_at(p, p->end - 1);
    entry[AT_LAST_ROW] = last_row;
    memcpy(entry + AT_COLUMNS, numbers, (size_t)p->n_columns * sizeof *numbers);
    ASSERT(p->unpublished < p->end);
    pthread_mutex_unlock(&p->lock);
}

bool job_progress_publish(struct job_progress *p, int64_t row, int64_t now_ns)
{
    pthread_mutex_lock(&p->lock);
    int64_t end = p->end;

    while (end > p->unpublished && entry_at(p, end - 1)[AT_LAST_ROW] > row)
        end--;
    bool completes = end > p->unpublished;
    while (p->unpublished < end)
        entry_at(p, p->unpublished++)[AT_PUBLISHED] = now_ns;
    pthread_mutex_unlock(&p->lock);
    return completes;
}
