// SPDX-License-Identifier: Apache-2.0
//
// Incremental sliding-window aggregation. Between one result of a key and the next, some records
// enter at the window's end and some leave at its start. Only those are processed.
//
//   count sum avg   leaving values are retracted exactly: floats are summed in a long accumulator
//                   (exactsum.c), and rounded only for the result
//   min max         a monotonic queue of candidates: a new value removes all earlier ones that it
//                   beats, since those leave earlier. On a tie the first stays
//   first last      first keeps a queue of all records, last keeps only the newest
//
// A window with any other aggregate function is recomputed from all its records.
//
// A key's running aggregates (struct slide) remember the last record that they include. They are
// rebuilt if an earlier record is added or dropped, or if the window moves back. So results depend
// only on the buffered records, and the running aggregates are never stored.
//
// A record that cannot be aggregated with the others of its window (a string among numbers, a sum
// that overflows) must fail when it arrives. A trial aggregation is skipped while all values have
// one type, and the largest value multiplied by the record count does not overflow.
#include "operators/windows/sliding_aggregate.h"

#include <math.h>

#include "runtime/base/array.h"
#include "runtime/base/heap.h"

enum value_kinds { IS_INT = 1, IS_FLOAT = 2, IS_DECIMAL = 4, IS_TEXT = 8, IS_OTHER = 16 };

struct item {
    struct value v; // the value, which points into the buffered record
    int64_t time, seq;
};

struct queue {
    struct item *items;
    size_t first, n, cap; // the queue is items[first .. first + n)
};

// The types and magnitude of one function's arguments, to rule out type errors and overflow.
struct summary {
    uint8_t kinds, scale; // the types seen, as enum value_kinds; the largest decimal scale
    double most;          // the largest absolute value
};

struct slide {
    const struct sliding *s;
    struct lanes *lanes;
    struct lane_key *key;
    uint8_t *acc;
    struct queue *queues; // each function's candidates for min, max, first or last
    struct summary *summary;
    bool begun;               // whether the range `from` to `to` is valid
    int64_t from, to, to_seq; // the aggregated range: from event time `from` to (to, to_seq)
    bool combinable;          // the buffered values are known to aggregate without error
    size_t loaded;            // the key's count of loaded records when `summary` was built
};

void sliding_open(struct sliding *s, struct functions *f)
{
    s->f = f;
    s->incremental = true;
    s->types = heap_zalloc(((size_t)f->n + 1) * sizeof(*s->types));
    s->at = heap_zalloc(((size_t)f->n + 1) * sizeof(*s->at));
    for (int i = 0; i < f->n; i++) {
        const struct agg_type *code = f->specs[i].function->code;

        s->at[i] = s->bytes;
        if (agg_always_retracts(code)) {
            s->types[i] = agg_reversible(code);
            s->bytes += s->types[i]->size;
        } else if (code->sliding == SLIDES_NOT) {
            s->incremental = false;
        }
    }
}

void sliding_close(struct sliding *s)
{
    heap_free(s->types);
    heap_free(s->at);
    *s = (struct sliding){0};
}

// --- the slide of a key ---

static void note_bytes(struct slide *x)
{
    int n = x->s->f->n;
    size_t bytes =
        sizeof(*x) + x->s->bytes + (size_t)n * (sizeof(struct queue) + sizeof(struct summary));

    for (int i = 0; i < n; i++)
        bytes += x->queues[i].cap * sizeof(struct item);
    lanes_note_bytes(x->lanes, x->key, bytes);
}

struct slide *slide_of(struct sliding *s, struct lanes *b, struct lane_key *k)
{
    struct slide *x = k->note;

    if (x != NULL)
        return x;
    x = heap_zalloc(sizeof(*x));
    *x = (struct slide){.s = s, .lanes = b, .key = k};
    x->acc = heap_zalloc(s->bytes + 1);
    x->queues = heap_zalloc(((size_t)s->f->n + 1) * sizeof(*x->queues));
    x->summary = heap_zalloc(((size_t)s->f->n + 1) * sizeof(*x->summary));
    k->note = x;
    note_bytes(x);
    return x;
}

// Resets the running aggregates without reading the buffered records, which may have been freed.
static void clear(struct slide *x)
{
    const struct sliding *s = x->s;

    for (int i = 0; i < s->f->n; i++) {
        if (s->types[i] != NULL && s->types[i]->drop != NULL)
            s->types[i]->drop(x->acc + s->at[i]);
        x->queues[i].first = x->queues[i].n = 0;
    }
    memset(x->acc, 0, s->bytes);
    x->begun = false;
}

void slide_free(void *slide)
{
    struct slide *x = slide;

    clear(x);
    for (int i = 0; i < x->s->f->n; i++)
        heap_free(x->queues[i].items);
    heap_free(x->queues);
    heap_free(x->summary);
    heap_free(x->acc);
    heap_free(x);
}

// --- queues ---

static void queue_push(struct queue *q, struct item new)
{
    if (q->first + q->n == q->cap && q->first > q->cap / 2) {
        memmove(q->items, q->items + q->first, q->n * sizeof(*q->items));
        q->first = 0;
    }
    ARRAY_RESERVE(q->items, q->cap, q->first + q->n + 1);
    q->items[q->first + q->n++] = new;
}

static int queue_add(struct queue *q, enum agg_sliding k, const struct value *v,
                     const struct lane_record *r, struct err *e)
{
    while (k != SLIDES_FIRST && q->n > 0) {
        int cmp = 0, rc = 0;

        if (k != SLIDES_LAST)
            rc = agg_cmp(v, &q->items[q->first + q->n - 1].v, &cmp, e);
        if (rc < 0)
            return rc;
        if ((k == SLIDES_LEAST && cmp >= 0) || (k == SLIDES_GREATEST && cmp <= 0))
            break;
        q->n--;
    }
    queue_push(q, (struct item){.v = *v, .time = r->time, .seq = r->seq});
    return 0;
}

static void queue_take(struct queue *q, const struct lane_record *r)
{
    const struct item *i = &q->items[q->first];

    if (q->n == 0 || i->time != r->time || i->seq != r->seq)
        return;
    q->first++;
    q->n--;
}

// --- moving ---

// Checks that the candidate queues hold only records within the aggregated time range.
static bool slide_is_valid(const struct slide *x)
{
    for (int i = 0; i < x->s->f->n; i++) {
        const struct queue *q = &x->queues[i];

        if (q->n > 0 && (!x->begun || q->items[q->first].time < x->from ||
                         q->items[q->first + q->n - 1].time > x->to))
            return false;
    }
    return x->key->note == x;
}

static int add(struct slide *x, const struct lane_record *r, struct err *e)
{
    struct functions *f = x->s->f;

    for (int i = 0; i < f->n; i++) {
        struct value room[AGG_ARGS_MAX];
        const struct value *v = functions_arg(f, i, r->values, room);
        int rc;

        if (value_is_nil(v))
            continue;
        f->env.spec = &f->specs[i];
        rc = x->s->types[i] != NULL
                 ? x->s->types[i]->add(&f->env, x->acc + x->s->at[i], v, r->time, e)
                 : queue_add(&x->queues[i], f->specs[i].function->code->sliding, v, r, e);
        if (rc < 0)
            return err_wrap(e, rc, "%.*s", BYTES_FMT(f->specs[i].name));
    }
    return 0;
}

static int retract(struct slide *x, const struct lane_record *r, struct err *e)
{
    struct functions *f = x->s->f;

    for (int i = 0; i < f->n; i++) {
        struct value room[AGG_ARGS_MAX];
        const struct value *v = functions_arg(f, i, r->values, room);
        int rc = 0;

        if (value_is_nil(v))
            continue;
        f->env.spec = &f->specs[i];
        if (x->s->types[i] != NULL)
            rc = x->s->types[i]->retract(&f->env, x->acc + x->s->at[i], v, r->time, e);
        else
            queue_take(&x->queues[i], r);
        if (rc < 0)
            return err_wrap(e, rc, "%.*s", BYTES_FMT(f->specs[i].name));
    }
    return 0;
}

// Tests that no record was added or dropped within the range that has already been aggregated.
static bool is_current(const struct slide *x, const struct lane *l)
{
    return x->begun &&
           (l->touched_time > x->to || (l->touched_time == x->to && l->touched_seq > x->to_seq));
}

int slide_evict(struct slide *x, const struct lane *l, int64_t from, struct err *e)
{
    int rc = 0;

    if (!is_current(x, l)) {
        clear(x);
        return 0;
    }
    for (size_t i = lane_index(l, x->from, INT64_MIN); i < l->n && rc == 0; i++) {
        const struct lane_record *r = l->list[i];

        if (r->time >= from || r->time > x->to || (r->time == x->to && r->seq > x->to_seq))
            break;
        rc = retract(x, r, e);
    }
    x->from = from > x->from ? from : x->from;
    if (rc < 0)
        clear(x);
    DEBUG_ASSERT(slide_is_valid(x));
    return rc;
}

int slide_to(struct slide *x, const struct lane *l, int64_t from, int64_t to, struct err *e)
{
    int rc = 0;
    size_t i;

    if (x->begun && (from < x->from || to < x->to))
        clear(x);
    if (x->begun)
        rc = slide_evict(x, l, from, e);
    if (!x->begun) {
        x->begun = true;
        x->from = from;
        x->to = from;
        x->to_seq = INT64_MIN;
    }
    i = x->to < from ? lane_index(l, from, INT64_MIN)
                     : lane_index(l, x->to, x->to_seq == INT64_MIN ? INT64_MIN : x->to_seq + 1);
    for (; i < l->n && l->list[i]->time <= to && rc == 0; i++) {
        rc = add(x, l->list[i], e);
        x->to_seq = l->list[i]->seq;
        x->to = l->list[i]->time;
    }
    if (rc < 0)
        clear(x);
    note_bytes(x);
    DEBUG_ASSERT(slide_is_valid(x));
    return rc;
}

void slide_results(const struct slide *x, struct value *out, struct arena *a)
{
    const struct functions *f = x->s->f;

    for (int i = 0; i < f->n; i++) {
        const struct queue *q = &x->queues[i];

        if (x->s->types[i] != NULL)
            out[i] = x->s->types[i]->result(&f->specs[i], x->acc + x->s->at[i], a);
        else
            out[i] = q->n > 0 ? q->items[q->first].v : VALUE_OF_NULL;
    }
}

// --- which values can be combined ---

static uint8_t kind_of(const struct value *v)
{
    switch ((enum value_type)v->type) {
    case VALUE_INT:
        return IS_INT;
    case VALUE_FLOAT:
        return IS_FLOAT;
    case VALUE_DECIMAL:
        return IS_DECIMAL;
    case VALUE_TEXT:
    case VALUE_LAZY: // captured binary data, if the function orders its values
        return IS_TEXT;
    default:
        return IS_OTHER;
    }
}

static void summary_add(struct summary *s, const struct value *v)
{
    double most = 0;

    s->kinds |= kind_of(v);
    if (v->type == VALUE_FLOAT)
        most = fabs(v->f);
    else if (v->type == VALUE_INT)
        most = fabs((double)v->i);
    else if (v->type == VALUE_DECIMAL)
        most = fabs((double)value_as_decimal(v).i) / pow(10, v->scale);
    if (v->type == VALUE_DECIMAL && v->scale > s->scale)
        s->scale = v->scale;
    s->most = most > s->most ? most : s->most;
}

static bool can_combine(enum agg_sliding k, const struct summary *s, size_t n)
{
    bool numbers =
        (s->kinds & ~(IS_INT | IS_FLOAT)) == 0 || (s->kinds & ~(IS_INT | IS_DECIMAL)) == 0;

    if (k == SLIDES_COUNTED || k == SLIDES_FIRST || k == SLIDES_LAST)
        return true;
    if (k == SLIDES_LEAST || k == SLIDES_GREATEST)
        return numbers || s->kinds == IS_TEXT;
    if (!numbers)
        return false;
    // The sum must fit into 38 digits if all values are decimals. Otherwise it must fit into 64
    // bits, because integers are summed separately even among floats.
    return s->most * pow(10, s->scale) * (double)(n + 1) < (s->kinds == IS_DECIMAL ? 4e37 : 4e18);
}

static bool summarize_record(struct slide *x, const struct lane_record *r, size_t n)
{
    const struct functions *f = x->s->f;
    bool together = true;

    for (int i = 0; i < f->n; i++) {
        struct value room[AGG_ARGS_MAX];
        const struct value *v = functions_arg(f, i, r->values, room);

        if (value_is_nil(v))
            continue;
        summary_add(&x->summary[i], v);
        together = together && can_combine(f->specs[i].function->code->sliding, &x->summary[i], n);
    }
    return together;
}

bool slide_fits(struct slide *x, const struct lane *l, const struct lane_record *r)
{
    if (!x->combinable || x->loaded != l->loaded)
        slide_summarize(x, l);
    return x->combinable && summarize_record(x, r, l->n);
}

void slide_summarize(struct slide *x, const struct lane *l)
{
    memset(x->summary, 0, (size_t)x->s->f->n * sizeof(*x->summary));
    x->combinable = true;
    x->loaded = l->loaded;
    for (size_t i = 0; i < l->n; i++)
        x->combinable = summarize_record(x, l->list[i], l->n) && x->combinable;
}
