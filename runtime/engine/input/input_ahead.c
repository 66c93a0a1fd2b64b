// SPDX-License-Identifier: Apache-2.0
//
// The job's side of decode-ahead (decode_ahead.h): a partition keeps a queue of prefetches, and
// uses their decoded entries instead of opening batches and decoding records. The partition's own
// batch iterator advances with each entry, so that the job can take over at any point.
#include "runtime/engine/input/input.h"

#include "runtime/base/failpoint.h"

enum { CACHE_LINE = 64, CACHE_AHEAD_BYTES = 2048 };

static bool is_before(const struct inputs *in, struct flight_id end)
{
    for (int i = 0; i < in->n_parts && end.offset > 0; i++) {
        const struct input_part *p = &in->parts[i];

        if (in->sources[p->source].entry == end.entry && p->partition == end.partition &&
            p->next < end.offset)
            return true;
    }
    return false;
}

// Tests whether the job has read past what was being decoded ahead when the last process crashed.
static bool is_past_crash(struct inputs *in)
{
    for (int i = 0; i < FLIGHT_WORKERS_MAX && !in->is_past_crash; i++)
        if (is_before(in, in->suspect->scouted[i]))
            return false;
    in->is_past_crash = true;
    return true;
}

enum job_scouting inputs_scouting(const struct inputs *in)
{
    return in->decodes_ahead ? decode_ahead_mode(in->scout) : SCOUT_NEVER;
}

bool inputs_may_use_pool(struct inputs *in)
{
    return inputs_scouting(in) != SCOUT_NEVER && in->suspect->phase == FLIGHT_IDLE &&
           (fail_switch("scout_forgets") || is_past_crash(in));
}

static bool may_decode_ahead(struct inputs *in, const struct input_part *p)
{
    return p->log->ops->fetch_ahead != NULL && inputs_may_use_pool(in);
}

// Prefetches replace the partitions' own fetches, and may use as much memory again.
static size_t prefetch_budget(const struct inputs *in)
{
    return 2 * in->bytes_max;
}

static int lagging_parts(const struct inputs *in)
{
    return in->n_lagging > 0 ? in->n_lagging : 1;
}

static size_t fetch_bytes(const struct inputs *in)
{
    size_t bytes = decode_ahead_fetch_bytes(in->scout, lagging_parts(in), prefetch_budget(in));

    return bytes < in->fetch_bytes ? bytes : in->fetch_bytes;
}

// Fetches batches and offers them to the pool. Returns NULL if there are none. Errors are ignored:
// the job hits them again when it reaches that offset.
static struct input_prefetch *offer(struct inputs *in, struct input_part *p, int64_t from)
{
    struct input_prefetch *l = decode_ahead_take(in->scout, prefetch_budget(in));
    struct err ignored = {0};

    if (l == NULL)
        return NULL;
    l->source = p->source;
    l->partition = p->partition;
    l->from = l->next = from;
    if (p->log->ops->fetch_ahead(p->log, from, fetch_bytes(in), &l->data, &l->next, &ignored) !=
            0 ||
        l->data.n == 0) {
        decode_ahead_drop(l);
        return NULL;
    }
    decode_ahead_offer(l, prefetch_budget(in));
    return l;
}

// Fills the partition's queue with the batches from `from` on, as far as the stable end. Beyond
// its first prefetch a queue gets only its part of the budget, or large batches would use it all.
static void fill_queue(struct inputs *in, struct input_part *p, int64_t from)
{
    struct input_prefetch **at = &p->scouted.ahead;
    int64_t left = (int64_t)prefetch_budget(in) / lagging_parts(in) / 4 * 3;

    for (int n = decode_ahead_depth(lagging_parts(in)); n > 0 && left > 0 && from < p->stable;
         n--) {
        if (*at == NULL && (*at = offer(in, p, from)) == NULL)
            break;
        from = (*at)->next;
        left -= (int64_t)((*at)->batches.n + (*at)->room);
        at = &(*at)->later;
    }
    if (inputs_scouting(in) == SCOUT_ALWAYS)
        for (struct input_prefetch *l = p->scouted.ahead; l != NULL; l = l->later)
            worker_pool_wait(&l->task);
}

static void swap_data(struct input_part *p)
{
    struct buf own = p->data;

    p->data = p->scouted.load->data;
    p->scouted.load->data = own;
}

void input_drop_loads(struct input_part *p)
{
    if (p->scouted.load != NULL) {
        swap_data(p);
        decode_ahead_drop(p->scouted.load);
    }
    for (struct input_prefetch *l; (l = p->scouted.ahead) != NULL; decode_ahead_drop(l))
        p->scouted.ahead = l->later;
    p->scouted = (struct input_scouted){0};
}

int input_fetch(struct inputs *in, struct input_part *p, struct err *e)
{
    struct input_prefetch *l = p->scouted.ahead;
    bool decodes_ahead = may_decode_ahead(in, p);
    int rc = 0;

    if (l != NULL && l->from == p->next)
        p->scouted.ahead = NULL;
    else
        l = NULL;
    input_drop_fetched(p);
    if (l == NULL && decodes_ahead && inputs_scouting(in) == SCOUT_ALWAYS) {
        fill_queue(in, p, p->next);
        l = p->scouted.ahead;
    }
    if (l != NULL) {
        p->scouted = (struct input_scouted){.load = l, .ahead = l->later, .link = &l->first};
        swap_data(p);
        p->fetched = l->next;
    } else {
        p->fetched = p->next;
        rc = p->log->ops->fetch(p->log, p->next, decodes_ahead ? fetch_bytes(in) : in->fetch_bytes,
                                &p->data, &p->fetched, e);
    }
    if (rc == 0 && decodes_ahead && p->data.n > 0)
        fill_queue(in, p, p->fetched);
    return rc;
}

static const struct decoded_entry *cancel(struct input_scouted *s)
{
    decode_ahead_cancel(s->load);
    s->link = NULL;
    return NULL;
}

static const struct decoded_entry *take_entry(struct input_scouted *s)
{
    if (s->link == NULL)
        return NULL;
    if (s->n_taken == s->n_notes)
        s->n_notes = atomic_load_explicit(&s->load->n_entries, memory_order_acquire);
    if (s->n_taken == s->n_notes)
        return cancel(s);

    const struct decoded_entry *n = *s->link;
    s->link = &n->next;
    s->n_taken++;
    return n;
}

bool input_take_batch(struct input_part *p, struct bytes batch)
{
    const struct decoded_entry *n = take_entry(&p->scouted);

    if (n != NULL && (n->kind != DECODED_BATCH || n->batch != batch.p))
        n = cancel(&p->scouted); // the job skipped a batch, so the decoded entries do not match
    if (n != NULL)
        p->iter = n->iter;
    return n != NULL;
}

// Prefetches the entries that follow, which are still in the cache of the core that wrote them.
static void cache_entries(struct input_scouted *s, const char *entry)
{
    uintptr_t ahead = (uintptr_t)s->cached - (uintptr_t)entry;

    for (ahead = ahead < 2 * CACHE_AHEAD_BYTES ? ahead : 0; ahead < CACHE_AHEAD_BYTES;
         ahead += CACHE_LINE)
        __builtin_prefetch(entry + ahead);
    s->cached = entry + ahead;
}

bool input_take_record(struct input_part *p)
{
    const struct decoded_entry *n =
        p->iter.i < p->iter.header.n_records ? take_entry(&p->scouted) : NULL;

    p->scouted.note = n != NULL && n->kind == DECODED_EVENT ? n : NULL;
    if (n == NULL)
        return false;
    ASSERT(n->kind != DECODED_BATCH);
    cache_entries(&p->scouted, (const char *)n);
    p->record = n->record;
    batch_iter_pass(&p->iter, &p->record);
    if (n->kind != DECODED_EVENT || n->result.start == NULL || n->result.has_handover)
        decode_ahead_cache_records(&p->iter, &p->record); // operators will read their fields
    return true;
}

bool input_take_event(struct inputs *in, struct input_part *p, const struct input_raw *raw)
{
    const struct decoded_entry *n = p->scouted.note;

    if (n == NULL)
        return false;
    if (!input_time_holds(&in->sources[p->source], raw, &n->time, n->event_time)) {
        p->scouted.note = NULL;
        return false;
    }
    p->scouted.lacks_event = n->event == NULL;
    p->scouted.near = raw->near;
    if (n->event != NULL) {
        p->event = *n->event;
    } else {
        input_identify(&in->sources[p->source], raw, &p->event); // overrun.h names it by these
        p->event.time = n->event_time;
    }
    p->event.view.arena = raw->arena;
    in->n_scouted++;
    return true;
}

int input_complete_event(struct inputs *in, struct input_part *p, struct err *e)
{
    struct input_raw raw = {.record = &p->record,
                            .partition = p->partition,
                            .now = INT64_MAX,
                            .near = p->scouted.near,
                            .arena = &p->arena};

    if (!p->scouted.lacks_event)
        return 0;
    if (input_decode(&in->sources[p->source], &raw, &p->event, e) != 0) // it has been decoded once
        return err_wrap(e, LEAT_ENOMEM, "offset %lld", (long long)p->record.offset);
    ASSERT(p->event.time == p->time);
    p->scouted.lacks_event = false;
    return 0;
}
