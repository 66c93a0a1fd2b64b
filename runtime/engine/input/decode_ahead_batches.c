// SPDX-License-Identifier: Apache-2.0
//
// Decodes one prefetch on a worker: an entry for each batch and each record, in order. See
// decode_ahead.h.
#include "runtime/engine/input/decode_ahead.h"

#include "runtime/base/datetime.h"
#include "runtime/base/failpoint.h"
#include "runtime/engine/input/input.h"
#include "runtime/schema/debezium/debezium.h"

enum {
    // Decoded entries become visible to the job in groups of this size, each with its key_hints.
    PUBLISH_EVERY = PREFETCH_KEYS,
    HANDOVER_STREAK = 16,
};

struct walk {
    struct decode_ahead_source *source;
    struct input_prefetch *prefetch;
    const struct decoded_entry **link; // the `next` pointer of the last entry in the list
    struct key_hints **hints; // the list of the unpublished group, or NULL before its first event
    size_t n_entries;
    size_t covered; // the bytes of the batches that are decoded
    int64_t near;   // the event time of the last record
    int handovers;  // the number of records that are still expected to have a handover
    struct err ignored;
};

static struct decoded_entry *entry_new(struct walk *w)
{
    return arena_alloc(&w->prefetch->arena, sizeof(struct decoded_entry));
}

static void publish(struct walk *w)
{
    w->hints = NULL;
    atomic_store_explicit(&w->prefetch->n_entries, w->n_entries, memory_order_release);
}

// Appends a decoded entry. Returns false if the memory limit is reached or the job has cancelled.
static bool entry_add(struct walk *w, struct decoded_entry *n)
{
    *w->link = n;
    w->link = &n->next;
    if (++w->n_entries % PUBLISH_EVERY == 0)
        publish(w);
    return w->prefetch->arena.used <= w->prefetch->room &&
           !atomic_load_explicit(&w->prefetch->stop, memory_order_relaxed);
}

static bool decode_into(struct walk *w, struct decoded_entry *n, struct event *ev, struct arena *a)
{
    struct input_raw raw = {.record = &n->record,
                            .partition = w->prefetch->partition,
                            .now = INT64_MAX,
                            .near = w->near,
                            .arena = a,
                            .time = &n->time};

    n->time.type = VALUE_MISSING;
    if (input_decode(w->source->input, &raw, ev, &w->ignored) != 0)
        return false;
    if (ev->change != NULL && ev->change->n_gaps > 0)
        return false; // the job completes the row from its state
    n->event_time = w->near = ev->time;
    n->result = w->source->start != NULL
                    ? start_worker_run(w->source->start, ev, &w->prefetch->arena)
                    : (struct start_result){0};
    return true;
}

// An event that is handed over must outlive the scratch arena. Its record then runs once more, and
// the following ones skip the first attempt until several in a row have had no handover.
static bool decode(struct walk *w, struct decoded_entry *n)
{
    struct arena *kept = &w->prefetch->arena;
    struct event omitted;

    failpoint_value("decode", n->record.value);
    if (!w->source->may_omit_events || w->prefetch->needs_events) {
        struct event *ev = arena_alloc(kept, sizeof *ev);

        n->event = ev;
        return decode_into(w, n, ev, kept);
    }
    n->event = NULL;
    if (w->handovers == 0) {
        arena_reset(&w->source->scratch);
        if (!decode_into(w, n, &omitted, &w->source->scratch))
            return false;
        if (!n->result.has_handover)
            return true;
    }
    if (!decode_into(w, n, &omitted, kept))
        return false;
    w->handovers = n->result.has_handover ? HANDOVER_STREAK : w->handovers - (w->handovers > 0);
    return true;
}

void decode_ahead_cache_records(const struct batch_iter *it, const struct batch_record *r)
{
    enum { LINE = 64, FROM = 1024, BYTES_MAX = 512 };
    size_t end = FROM + (r->value.n < BYTES_MAX ? r->value.n : BYTES_MAX) + LINE;

    for (size_t at = FROM; at < end && at < it->rest.n; at += LINE)
        __builtin_prefetch(it->rest.p + at);
}

static void add_hints(struct walk *w, struct decoded_entry *n)
{
    n->hints = NULL;
    if (n->kind != DECODED_EVENT || w->prefetch->hinted == 0)
        return;
    if (w->hints == NULL)
        w->hints = &n->hints;
    start_worker_add_hints(w->source->start, w->prefetch->hinted, w->hints);
}

// Decodes one batch. Returns false after an error, at the memory limit, or when cancelled.
static bool walk_batch(struct walk *w, struct bytes batch)
{
    struct input_prefetch *l = w->prefetch;
    struct decoded_entry *n = entry_new(w);
    size_t left = l->room > l->arena.used ? l->room - l->arena.used : 0;

    n->kind = DECODED_BATCH;
    n->batch = batch.p;
    if (left == 0 || batch_iter_init(&n->iter, batch, left, &l->arena, &w->ignored) != 0)
        return false;

    struct batch_iter it = n->iter;
    bool more = entry_add(w, n);
    while (more && it.i < it.header.n_records) {
        n = entry_new(w);
        if (batch_iter_next(&it, &n->record, &w->ignored) != 1)
            return false;
        decode_ahead_cache_records(&it, &n->record);
        n->kind = w->source->decodes && decode(w, n) ? DECODED_EVENT : DECODED_RECORD;
        add_hints(w, n);
        more = entry_add(w, n);
    }
    w->covered +=
        it.i < it.header.n_records ? batch.n * (size_t)it.i / (size_t)it.header.n_records : batch.n;
    return more;
}

size_t decode_ahead_batches(struct decode_ahead_source *s, struct input_prefetch *l)
{
    struct walk w = {.source = s, .prefetch = l, .link = &l->first, .near = DATETIME_NOWHERE};
    struct batch_header h;

    while (w.covered < l->batches.n) {
        struct bytes rest = bytes_of(l->batches.p + w.covered, l->batches.n - w.covered);

        if (batch_read(rest, &h, &w.ignored) != 0)
            break;
        rest.n = batch_size(&h);
        if (h.attributes & BATCH_CONTROL)
            w.covered += rest.n;
        else if (!walk_batch(&w, rest))
            break;
    }
    publish(&w);
    return w.covered;
}
