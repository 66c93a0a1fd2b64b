// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/progress/progress_tracker.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/input/input_ends.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/progress/job_progress.h"

#define NO_TIME INT64_MIN
enum { NS_PER_MS = 1000000 };

struct progress_tracker {
    int n_parts;
    int64_t *numbers;  // the last entry: each part's next offset, and then each source's `covers`
    int64_t *ends;     // by part: the noted end
    int64_t *noted_ns; // by source: the time that the noted ends cover; NO_TIME: none are noted
    int64_t last_row;  // an upper bound for the ids of the committed outbox rows
};

void progress_tracker_reset(struct job *j)
{
    struct progress_tracker *t = j->tracker;

    if (t == NULL)
        return;
    job_progress_reset(j->config.progress, NULL, 0);
    heap_free(t->numbers);
    heap_free(t->ends);
    heap_free(t->noted_ns);
    heap_free(t);
    j->tracker = NULL;
}

static void tracker_open(struct job *j)
{
    const struct inputs *in = &j->in;
    size_t n = (size_t)in->n_parts + (size_t)in->n_sources;
    struct progress_column *columns = heap_alloc((n + 1) * sizeof *columns);
    struct progress_tracker *t = heap_alloc(sizeof *t);

    *t = (struct progress_tracker){
        .n_parts = in->n_parts,
        .numbers = heap_alloc((n + 1) * sizeof *t->numbers),
        .ends = heap_alloc(((size_t)in->n_parts + 1) * sizeof *t->ends),
        .noted_ns = heap_alloc(((size_t)in->n_sources + 1) * sizeof *t->noted_ns),
        .last_row = INT64_MAX};
    for (int i = 0; i < in->n_parts; i++) {
        const struct input_part *p = &in->parts[i];

        columns[i] = (struct progress_column){in->sources[p->source].plan->topic, p->partition};
        t->numbers[i] = -1;
    }
    for (int i = 0; i < in->n_sources; i++) {
        columns[t->n_parts + i] =
            (struct progress_column){in->sources[i].plan->topic, PROGRESS_BY_TIME};
        t->numbers[t->n_parts + i] = t->noted_ns[i] = NO_TIME;
    }
    job_progress_reset(j->config.progress, columns, (int)n);
    heap_free(columns);
    j->tracker = t;
}

// Returns the tracker, with columns for the present partitions, or NULL if there is nothing to do.
// A version that has just taken over first has to queue its unpublished outputs.
static struct progress_tracker *tracker_of(struct job *j, int64_t *wanted_ns)
{
    if (j->config.progress == NULL || !job_progress_is_wanted(j->config.progress, wanted_ns) ||
        !j->ready || j->just_promoted)
        return NULL;
    if (j->tracker != NULL && j->tracker->n_parts != j->in.n_parts)
        progress_tracker_reset(j);
    if (j->tracker == NULL)
        tracker_open(j);
    return j->tracker;
}

static bool needs_ends(const struct progress_tracker *t, int source, int64_t wanted_ns)
{
    return wanted_ns != NO_TIME && t->noted_ns[source] == NO_TIME &&
           t->numbers[t->n_parts + source] <= wanted_ns;
}

// Notes the ends of the sources that need them. Those ends were asked for after `now_ns`.
static void note_ends(struct job *j, int64_t wanted_ns, int64_t now_ns)
{
    struct progress_tracker *t = j->tracker;
    const struct inputs *in = &j->in;

    if (in->seen_ms != INT64_MAX)
        now_ns = min_i64(now_ns, max_i64(in->seen_ms, 0) * NS_PER_MS);
    inputs_ask_for_ends(in, wanted_ns / NS_PER_MS);
    for (int source = 0; source < in->n_sources; source++) {
        if (!needs_ends(t, source, wanted_ns) || now_ns <= t->numbers[t->n_parts + source])
            continue;
        t->noted_ns[source] = now_ns;
        for (int i = 0; i < in->n_parts; i++)
            if (in->parts[i].source == source)
                t->ends[i] = fail_switch("positions_skip_publishing") ? in->parts[i].stable
                                                                      : input_end(&in->parts[i]);
    }
}

void progress_tracker_begin_turn(struct job *j)
{
    int64_t wanted_ns;
    const struct progress_tracker *t = tracker_of(j, &wanted_ns);
    bool needed = false;

    for (int i = 0; t != NULL && i < j->in.n_sources; i++)
        needed = needed || needs_ends(t, i, wanted_ns);
    if (!needed)
        return;
    int64_t now_ns = clock_mono_ns(j->config.clock);
    if (inputs_refresh(&j->in, &(struct err){0}) == 0 && // the step meets an error again
        tracker_of(j, &wanted_ns) != NULL)
        note_ends(j, wanted_ns, now_ns);
}

static bool has_committed_ends(const struct job *j, int source)
{
    for (int i = 0; i < j->in.n_parts; i++)
        if (j->in.parts[i].source == source && j->tracker->numbers[i] < j->tracker->ends[i])
            return false;
    return true;
}

// Updates t->numbers to the last durable commit. Returns whether one of them has changed.
static bool update_numbers(struct job *j)
{
    struct progress_tracker *t = j->tracker;
    bool changed = false;

    for (int i = 0; i < t->n_parts; i++) {
        const struct input_part *p = &j->in.parts[i];
        int64_t next = job_has_sealed_step(j) ? p->before.committed : p->committed;

        changed = changed || next > t->numbers[i];
        t->numbers[i] = max_i64(t->numbers[i], next);
    }
    for (int i = 0; i < j->in.n_sources; i++) {
        if (t->noted_ns[i] == NO_TIME || !has_committed_ends(j, i))
            continue;
        t->numbers[t->n_parts + i] = t->noted_ns[i];
        t->noted_ns[i] = NO_TIME;
        changed = true;
    }
    return changed;
}

bool progress_tracker_end_turn(struct job *j)
{
    int64_t wanted_ns;
    struct progress_tracker *t = tracker_of(j, &wanted_ns);
    const struct outputs *out = &j->run.out;

    if (t == NULL)
        return false;
    if (out->committed && out->n_batches > 0) {
        const struct outbox_batch *last = &out->batches[out->n_batches - 1].stored;

        t->last_row = last->id + last->n - 1;
    }
    bool changed = update_numbers(j);
    if (changed)
        job_progress_add(j->config.progress, t->numbers, t->last_row);
    // Negative control: a read does not wait for outputs that are on their way.
    int64_t row =
        fail_switch("positions_skip_publishing") ? INT64_MAX : relay_published_row(&j->relay);
    return job_progress_publish(j->config.progress, row, clock_mono_ns(j->config.clock)) || changed;
}
