// SPDX-License-Identifier: Apache-2.0
//
// The job's side of decode-ahead (decode_ahead.h): a partition keeps one prefetch in flight, and
// uses its decoded entries instead of opening batches and decoding records. The partition's own
// batch iterator advances with each entry, so that the job can take over at any point.
#include "runtime/engine/input/input.h"

#include "runtime/base/failpoint.h"

enum { CACHE_LINE = 64, PREFETCH_FROM = 2048, PREFETCH_LINES = 8 };

// Tests whether the job has read past what was being decoded ahead when the last process crashed.
static bool is_past_crash(struct inputs *in)
{
    struct flight_id at = in->suspect->scouted;

    for (int i = 0; i < in->n_parts && at.offset > 0 && !in->is_past_crash; i++) {
        const struct input_part *p = &in->parts[i];

        if (in->sources[p->source].entry == at.entry && p->partition == at.partition &&
            p->next < at.offset)
            return false;
    }
    in->is_past_crash = true;
    return true;
}

static bool may_decode_ahead(struct inputs *in, const struct input_part *p)
{
    return in->scout != NULL && in->decodes_ahead && p->log->ops->fetches_ahead &&
           in->n_parts <= DECODE_AHEAD_PARTITIONS_MAX && in->suspect->phase == FLIGHT_IDLE &&
           (fail_switch("scout_forgets") || is_past_crash(in));
}

static size_t fetch_bytes(const struct inputs *in)
{
    size_t bytes = decode_ahead_fetch_bytes(in->scout, in->n_parts);

    return bytes < in->fetch_bytes ? bytes : in->fetch_bytes;
}

// Fetches batches and hands them to the decode-ahead thread. Returns NULL if there are none. Errors
// are ignored: the job hits them again when it reaches that offset.
static struct input_prefetch *offer(struct inputs *in, struct input_part *p, int64_t from)
{
    struct input_prefetch *l = decode_ahead_take(in->scout, in->n_parts);
    struct err ignored = {0};

    if (l == NULL)
        return NULL;
    l->source = p->source;
    l->partition = p->partition;
    l->from = l->next = from;
    if (p->log->ops->fetch(p->log, from, fetch_bytes(in), &l->data, &l->next, &ignored) != 0 ||
        l->data.n == 0) {
        decode_ahead_drop(l);
        return NULL;
    }
    decode_ahead_offer(in->scout, l);
    return l;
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
    if (p->scouted.ahead != NULL)
        decode_ahead_drop(p->scouted.ahead);
    p->scouted = (struct input_scouted){0};
}

int input_fetch(struct inputs *in, struct input_part *p, struct err *e)
{
    struct input_prefetch *l = NULL;
    bool decodes_ahead = may_decode_ahead(in, p);
    int rc = 0;

    if (p->scouted.ahead != NULL && p->scouted.ahead->from == p->next) {
        l = p->scouted.ahead;
        p->scouted.ahead = NULL;
    }
    input_drop_fetched(p);
    if (l == NULL && decodes_ahead && decode_ahead_is_awaited(in->scout))
        l = offer(in, p, p->next);
    if (l != NULL) {
        p->scouted = (struct input_scouted){.load = l, .link = &l->first};
        swap_data(p);
        p->fetched = l->next;
    } else {
        p->fetched = p->next;
        rc = p->log->ops->fetch(p->log, p->next, decodes_ahead ? fetch_bytes(in) : in->fetch_bytes,
                                &p->data, &p->fetched, e);
    }
    if (rc == 0 && decodes_ahead && p->data.n > 0 && p->fetched < p->stable)
        p->scouted.ahead = offer(in, p, p->fetched);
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

bool input_take_record(struct input_part *p)
{
    const struct decoded_entry *n =
        p->iter.i < p->iter.header.n_records ? take_entry(&p->scouted) : NULL;

    p->scouted.note = n != NULL && n->kind == DECODED_EVENT ? n : NULL;
    if (n == NULL)
        return false;
    ASSERT(n->kind != DECODED_BATCH);
    // Prefetch the following entries, which are still in the cache of the core that decoded them.
    for (int i = 0; i < PREFETCH_LINES; i++)
        __builtin_prefetch((const char *)n + PREFETCH_FROM + i * CACHE_LINE);
    p->record = n->record;
    batch_iter_pass(&p->iter, &p->record);
    return true;
}

bool input_take_event(struct inputs *in, struct input_part *p, const struct input_raw *raw)
{
    const struct decoded_entry *n = p->scouted.note;

    if (n == NULL)
        return false;
    if (!input_time_holds(&in->sources[p->source], raw, &n->time, n->event.time)) {
        p->scouted.note = NULL;
        return false;
    }
    p->event = n->event;
    p->event.view.arena = raw->arena;
    in->n_scouted++;
    return true;
}

struct early_exprs_known inputs_leads(const struct inputs *in, const struct input_part *p)
{
    const struct decoded_entry *n = p->scouted.note;

    if (n == NULL)
        return (struct early_exprs_known){0};
    return (struct early_exprs_known){decode_ahead_exprs(in->scout, p->source)->exprs, n->values,
                                      n->n_values};
}
