// SPDX-License-Identifier: Apache-2.0
//
// sort: a reorder buffer. Each record waits in state until the watermark is past its event time,
// and is then emitted unchanged. :process { ordered = true } is a sort in front of the process.
//
// Invariants:
//
//   1. Records that are not late are emitted in the order (time, key, topic, partition, offset),
//      regardless of the order of arrival. A record with exactly the watermark's time may still
//      arrive, so a record waits until the watermark is past it, not only at it. The pairs of a
//      stream join that have one time are first ordered by the times of their two records.
//   2. A record of time t is emitted while the downstream watermark is at most t. Downstream timers
//      up to t have fired by then, and no later one has (runtime/engine/run/run_watermarks.c).
//   3. Nothing is dropped. A late record is counted and passed on immediately.
//
// Each emitted record is processed on its own. If it fails downstream, it is set aside (parked)
// here, and blocks later records of its key. Buffered records are stored
// (cache/waiting_records.h), so the buffer survives restarts and may be larger than memory.
//
// A stored record's content is the packed event.
//
// Later records can pass a parked one that shares a row with other keys after a sort, or after a
// sliding window whose source declares no `key`. After a temporal join that waits, a record of
// another key with the same event time can. The job refuses such a retry, counts it late, or warns.
#include "operators/cache/groupkey.h"
#include "operators/cache/keyed.h"
#include "operators/cache/waiting_records.h"
#include "operators/cache/buffered_event_codec.h"
#include "operators/operators.h"
#include "operators/support/pair_order.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/plural.h"
#include "runtime/engine/deploy/pending_items.h"
#include "runtime/plan/plan_key_flow.h"

#include <stdlib.h>

struct sort {
    struct operator op;
    struct waiting_records buffer;
    struct arena arena; // memory for the unpacked records that are being emitted
    const uint8_t *pending_mode;
    struct buf item; // the name of a pending item
    unsigned kinds;  // enum sorted_kind
};

static struct waiting_records *buffer_of(struct operator *o)
{
    return &((struct sort *)o)->buffer;
}

// Unpacks a buffered record into *ev, which then points into `x` and into s->arena.
static int event_of(struct sort *s, struct waiting_record x, struct event *ev)
{
    struct arena *a = &s->arena;
    struct value_array *key = arena_alloc(a, sizeof *key);
    struct bytes in;
    int rc;

    key->n = (size_t)s->buffer.rows.spec.n_key;
    key->items = arena_alloc(a, key->n * sizeof *key->items);
    *ev = (struct event){.time = waiting_time(x)};
    rc = waiting_unpack(&s->buffer, x, key->items, &in);
    if (rc < 0)
        return rc;
    ev->key = key->n == 1 ? key->items[0] : (struct value){.type = VALUE_ARRAY, .array = key};
    return unpack_event(in, ev, a);
}

// --- arriving ---

static int add(struct waiting_records *b, const struct event *ev, const struct value *parts,
               struct err *e)
{
    struct waiting_key k;
    struct buf *content;
    int rc = waiting_find(b, parts, SIDE_LEFT, INT64_MAX, &k, e);

    rc = rc < 0 ? rc : waiting_begin(b, &k, &content, e);
    rc = rc < 0 ? rc : pack_event(content, ev, e);
    if (rc < 0)
        return rc;
    waiting_add(b, &k, SIDE_LEFT, ev->time, false);
    return 0;
}

static int note_pending(struct sort *s, const struct event *ev, struct err *e)
{
    struct pending_item item = pending_record(ev, &s->item);

    return pending_change(&s->op, &item, false, ev, e);
}

static int sort_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct sort *s = (struct sort *)o;
    const struct lanes *b = &buffer_of(o)->rows;
    const struct value *parts;
    int n = group_key_parts(&ev->key, &parts), rc = waiting_load(buffer_of(o), e);

    (void)input;
    if (rc < 0)
        return rc;
    if (n == 0)
        return err_set(e, LEAT_EKEY, "the record has no key: put :by before it");
    if (n != b->spec.n_key)
        return err_set(e, LEAT_EKEY, "the key has %d part%s, not %d", n, plural(n), b->spec.n_key);
    if (o->late == ON_TIME) {
        rc = *s->pending_mode != 0 ? note_pending(s, ev, e) : 0;
        return rc != 0 ? rc : add(buffer_of(o), ev, parts, e);
    }
    o->late = LATE_PROCESSED;
    return operator_emit(o, OUT_MAIN, ev, e);
}

static int64_t sort_horizon(const struct operator *o, int input)
{
    (void)input;
    return watermark_less(o->watermark, 1);
}

// --- emitting ---

struct ready {
    struct waiting_record record;
    struct event event;
    int64_t rank; // orders records of one time and key, ahead of their origins
};

static int by_rank_and_origin(const void *a, const void *b)
{
    const struct ready *x = a, *y = b;
    int c = bytes_cmp(x->event.topic, y->event.topic);

    if (x->rank != y->rank)
        return x->rank < y->rank ? -1 : 1;
    if (c != 0)
        return c;
    if (x->event.partition != y->event.partition)
        return x->event.partition < y->event.partition ? -1 : 1;
    if (x->event.offset != y->event.offset)
        return x->event.offset < y->event.offset ? -1 : 1;
    return (waiting_seq(x->record) > waiting_seq(y->record)) -
           (waiting_seq(x->record) < waiting_seq(y->record));
}

// A pair's timestamp is the mean time of its records. That of another record is rarely before its
// event time, so all those get one rank. After :time the two kinds cannot be told apart.
static int64_t rank_of(const struct sort *s, const struct event *ev)
{
    if ((s->kinds & (SORTS_PAIRS | SORTS_OTHERS)) == SORTS_PAIRS || (s->kinds & SORTS_RETIMED) ||
        ((s->kinds & SORTS_PAIRS) && ev->timestamp < ev->time))
        return ev->timestamp;
    return ev->time;
}

// Tests whether two tied records may be made of one pair.
static bool are_copies(const struct sort *s, const struct event *a, const struct event *b)
{
    return (s->kinds & SORTS_COPIES) && a->offset >= 0 && a->offset == b->offset &&
           a->partition == b->partition && bytes_eq(a->topic, b->topic);
}

// Warns if only the order of arrival separates two different pairs. `ready` is sorted.
static void check_ties(struct sort *s, const struct ready *ready, size_t n)
{
    for (size_t i = 1; i < n && (s->kinds & SORTS_PAIRS); i++) {
        const struct event *a = &ready[i - 1].event, *b = &ready[i].event;

        if (ready[i - 1].rank != ready[i].rank || are_copies(s, a, b) ||
            value_eq(&a->view.root, &b->view.root, &s->arena))
            continue;
        run_reordered(&s->op, "pairs of a stream join have the same key and the same times, so "
                              "their order may depend on arrival. If the order matters, give them "
                              "different times with :time (law 2)");
        return;
    }
}

static int emit(struct sort *s, struct event *ev, struct err *e)
{
    if (*s->pending_mode == 0)
        return operator_emit(&s->op, OUT_MAIN, ev, e);

    struct pending_item item = pending_record(ev, &s->item);

    return pending_emit(&s->op, &item, OUT_MAIN, ev, e);
}

// Emits all records with the same key and event time as `first`.
static int emit_peers(struct sort *s, struct waiting_record first, struct err *e)
{
    struct waiting_cursor peers;
    struct waiting_record x;
    size_t most = 0, n = 0;
    int rc = waiting_peers(&s->buffer, first, &peers, e);

    if (rc < 0)
        return rc;
    for (struct waiting_cursor c = peers;
         waiting_next(&c, &x) && waiting_time(x) == waiting_time(first);)
        most++;
    ASSERT(most > 0);
    arena_reset(&s->arena);
    struct ready *ready = arena_alloc(&s->arena, most * sizeof *ready);

    for (size_t i = 0; i < most && waiting_next(&peers, &x); i++) {
        if (waiting_is_done(x))
            continue;
        ready[n].record = x;
        if (event_of(s, x, &ready[n].event) < 0)
            return err_set(e, LEAT_ECORRUPT, "a state row of %s cannot be read", s->op.node->id);
        ready[n].rank = rank_of(s, &ready[n].event);
        n++;
    }
    if (n > 1) {
        qsort(ready, n, sizeof *ready, by_rank_and_origin);
        check_ties(s, ready, n);
    }
    for (size_t i = 0; i < n && rc == 0; i++) {
        rc = emit(s, &ready[i].event, e);
        waiting_set_done(&s->buffer, ready[i].record);
    }
    return rc;
}

static int sort_watermark(struct operator *o, int64_t w, struct err *e)
{
    struct waiting_record x;
    int rc;

    while ((rc = waiting_next_expired(buffer_of(o), w, &x, e)) == 1) {
        rc = emit_peers((struct sort *)o, x, e);
        if (rc < 0 || operator_pause(o))
            break;
    }
    return rc;
}

static int64_t sort_due(struct operator *o)
{
    return waiting_due(buffer_of(o));
}

// --- steps ---

static int sort_open(struct operator *o, struct err *e)
{
    static const char *const own_key[] = {"key"};
    const struct plan_node *n = o->node;
    struct lanes_spec spec = {.key_names = n->n_key_names > 0 ? n->key_names : own_key,
                              .n_key = n->n_key_names > 0 ? n->n_key_names : 1,
                              .encode = keyed_encode,
                              .kept = {true, false}};

    arena_init(&((struct sort *)o)->arena);
    ((struct sort *)o)->kinds = pair_order_kinds(run_plan(o->run), n);
    ((struct sort *)o)->pending_mode = pending_mode(o);
    buffer_of(o)->fast = fast_path("sort_blocks");
    return waiting_open(buffer_of(o), o, &spec, e);
}

// Arrival order does not matter to a sort, but a failed record delays later output for its key.
static unsigned sort_touches(const struct operator *o)
{
    (void)o;
    return TOUCH_ADD | TOUCH_DEFERS;
}

static int sort_resume(struct operator *o, const struct value *key, int64_t since, struct err *e)
{
    return waiting_resume(buffer_of(o), key, since, e);
}

static int sort_flush(struct operator *o, struct err *e)
{
    return waiting_flush(buffer_of(o), e);
}

static void sort_committed(struct operator *o)
{
    waiting_committed(buffer_of(o));
}

static void sort_aborted(struct operator *o)
{
    waiting_aborted(buffer_of(o));
}

static size_t sort_held(struct operator *o)
{
    return waiting_held(buffer_of(o));
}

static void sort_shrink(struct operator *o, size_t bytes)
{
    waiting_shrink(buffer_of(o), bytes);
}

static bool sort_overflows(struct operator *o)
{
    return waiting_overflows(buffer_of(o));
}

static int sort_spill(struct operator *o, bool first, struct err *e)
{
    (void)first;
    return waiting_spill(buffer_of(o), e);
}

static void sort_close(struct operator *o)
{
    waiting_close(buffer_of(o));
    buf_deinit(&((struct sort *)o)->item);
    arena_deinit(&((struct sort *)o)->arena);
}

static const struct operator_type operator_sort = {
    .size = sizeof(struct sort),
    .open = sort_open,
    .process = sort_process,
    .watermark = sort_watermark,
    .horizon = sort_horizon,
    .due = sort_due,
    .touches = sort_touches,
    .resume = sort_resume,
    .flush = sort_flush,
    .committed = sort_committed,
    .aborted = sort_aborted,
    .held = sort_held,
    .shrink = sort_shrink,
    .overflows = sort_overflows,
    .spill = sort_spill,
    .close = sort_close,
};

// --- the operator definition ---

static void sort_shape(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    buf_printf(out, "%d,", n->n_key_names);
}

static void sort_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p, (void)n;
    buf_append_str(out, "  state: each record, until the watermark is past it");
}

// Sorting changes no record, and a shard emits its own records in order.
static void sort_shard(struct key_flow_step *s)
{
    s->has_keyed_state = false;
}

static const struct setting settings[] = {{0}};

const struct word word_sort = {
    .name = "sort",
    .about = "Buffers keyed records until the watermark is past them, and emits them in event-time "
             "order. A late record is counted and emitted immediately.",
    .example = ":sort() :lag { previous = \"id\" }",
    .settings = settings,
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_SAME_CHANGE | TRAIT_COUNTS_LATE,
               .for_events = "sorting by event time is",
               .waits = "sorted records"},
    .effects = {.key = KEY_KEPT, .order = ORDER_SORTED, .deletions = DELETIONS_KEPT},
    .shape = sort_shape,
    .details = sort_details,
    .shard = sort_shard,
    .runs = &operator_sort,
};
