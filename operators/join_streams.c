// SPDX-License-Identifier: Apache-2.0
//
// join of two streams: two records match when their keys are equal and the right one's time minus
// the left one's lies in [lo, hi].
//
// A record is paired with the waiting records of the other side, in the order of their times. Then
// it waits itself, until no record that is on time can match it:
//
//   left   expires at time + max(hi, 0) + grace
//   right  expires at time + max(-lo, 0) + grace
//
// When the watermark has passed its expiry, a record is dropped. If it never matched and its side
// is kept (the left of a left join, both of an outer one), it is emitted alone. Its event time is
// then its expiry, because with its own time it would be late downstream. A record is late if a
// partner may have expired, and is dropped if it has expired itself. A record that is emitted alone
// keeps its headers; a pair has none.
//
// The records wait in a buffer (cache/waiting_records.h), where a record's window is its expiry.
#include "operators/join.h"

#include <stdio.h>

#include "operators/cache/groupkey.h"
#include "operators/cache/keyed.h"
#include "operators/cache/pack.h"
#include "operators/join_key_forms.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/engine/delivery.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/record/cleared_fields.h"

static int64_t plus(int64_t a, int64_t b)
{
    int64_t v;

    return __builtin_add_overflow(a, b, &v) ? (b > 0 ? INT64_MAX : INT64_MIN) : v;
}

// A waiting record's content is its value. The headers follow if it may still be emitted alone.
static int unpack_record(const struct join *j, struct waiting_record x, struct value *parts,
                         struct value *v, struct bytes *headers, struct err *e)
{
    int rc = waiting_unpack(&j->buffer, x, parts, headers);

    rc = rc < 0 ? rc : unpack_value(headers, v);
    return rc < 0 ? err_set(e, rc, "a buffered record is corrupt: it was not written by leat") : 0;
}

// --- records ---

static int emit_pair(struct join *j, struct event *ev, int side, struct waiting_record other,
                     struct err *e)
{
    struct arena *a = run_arena(j->op.run);
    struct value parts[LANES_PARTS_MAX], theirs, v;
    struct bytes headers;
    struct event out;
    int rc = unpack_record(j, other, parts, &theirs, &headers, e);

    if (rc < 0)
        return rc;
    rc = side == SIDE_LEFT ? join_values(j, &ev->view.root, &theirs, a, &v, e)
                           : join_values(j, &theirs, &ev->view.root, a, &v, e);
    if (rc < 0)
        return rc;
    out = event_with_value(ev, v, a);
    out.time = ev->time > waiting_time(other) ? ev->time : waiting_time(other);
    // A sort breaks ties by this, because the origin is that of whichever record came second.
    out.timestamp = (int64_t)(((__int128)ev->time + waiting_time(other)) / 2);
    out.headers = NULL;
    out.n_headers = 0;
    if (j->has_plain_keys && ev->old != NULL)
        out.key_raw = BYTES_NULL;
    return operator_emit(&j->op, OUT_MAIN, &out, e);
}

// A waiting record that gets its first partner no longer needs to be suppressed.
static int drop_mark(struct join *j, struct waiting_record x, struct err *e)
{
    struct value parts[LANES_PARTS_MAX], v;
    struct value_array array = {(size_t)j->buffer.rows.spec.n_key, parts};
    struct value all = {.type = VALUE_ARRAY, .array = &array};
    struct bytes headers;
    int rc = unpack_record(j, x, parts, &v, &headers, e);

    if (rc < 0)
        return rc;
    struct pending_item item = pending_unmatched(
        array.n == 1 ? parts : &all, waiting_side(x) == SIDE_RIGHT, waiting_time(x), &j->item);

    return pending_drop_mark(&j->op, &item, e);
}

// Looks up the key, emits a pair for each matching record of the other side, in order, and sets
// `met` if there is one.
static int meet(struct join *j, struct waiting_key *k, struct event *ev, int side, bool *met,
                struct err *e)
{
    const struct join_settings *x = join_settings(j->op.node);
    struct waiting_records *b = &j->buffer;
    int other = side == SIDE_LEFT ? SIDE_RIGHT : SIDE_LEFT;
    int64_t from = side == SIDE_LEFT ? plus(ev->time, x->lo_ms) : plus(ev->time, -x->hi_ms);
    int64_t to = side == SIDE_LEFT ? plus(ev->time, x->hi_ms) : plus(ev->time, -x->lo_ms);
    struct waiting_cursor all;
    struct waiting_record y;
    int rc = waiting_find(b, k->parts, other, from, k, e);

    rc = rc < 0 ? rc : waiting_search(b, k, other, from, &all, e);
    while (rc == 0 && waiting_next(&all, &y) && waiting_time(y) <= to) {
        if (lanes_dead(&b->rows, lanes_window(&b->rows, other, waiting_time(y))))
            continue;
        *met = true;
        if (*j->pending_mode != 0 && b->rows.spec.kept[other] && !waiting_is_done(y))
            rc = drop_mark(j, y, e);
        waiting_match(b, y);
        rc = rc < 0 ? rc : emit_pair(j, ev, side, y, e);
    }
    return rc;
}

// Meets the records that have the key in another form. Such a pair gets the left record's form.
static int meet_other_forms(struct join *j, const struct value *own, struct event *ev, int side,
                            bool *met, struct err *e)
{
    struct arena *a = run_arena(j->op.run);
    struct value parts[LANES_PARTS_MAX];
    const uint64_t *kinds =
        waiting_key_kinds(&j->buffer, side == SIDE_LEFT ? SIDE_RIGHT : SIDE_LEFT);
    struct key_forms forms;
    int rc = 0;

    if (!key_forms_find(&forms, kinds, own, j->buffer.rows.spec.n_key, a))
        return 0;
    while (rc >= 0 && key_forms_next(&forms, parts)) {
        struct value_array array = {(size_t)forms.n_parts, parts};
        struct value all = {.type = VALUE_ARRAY, .array = &array};
        struct waiting_key k = {.parts = parts};
        struct event paired = *ev;

        if (side == SIDE_RIGHT) {
            paired.key = value_copy(ev->key.type == VALUE_ARRAY ? &all : parts, a);
            paired.key_raw = BYTES_NULL;
        }
        rc = meet(j, &k, &paired, side, met, e);
    }
    return rc;
}

static int wait_for_others(struct join *j, const struct waiting_key *k, struct event *ev, int side,
                           bool met, struct err *e)
{
    bool kept = j->buffer.rows.spec.kept[side];
    struct buf *content;
    int rc = waiting_begin(&j->buffer, k, &content, e);

    rc = rc < 0 ? rc : pack_value(content, &ev->view.root, e);
    if (rc < 0)
        return rc;
    if (!met && kept)
        pack_headers(content, ev);
    waiting_add(&j->buffer, k, side, ev->time, met && kept);
    horizon_note(&j->op, side == SIDE_LEFT ? MARK_OLDEST : MARK_OLDEST_RIGHT, ev->time);
    return 0;
}

// Notes a record's time, to detect a watermark that stalls while the buffer grows.
static void note_stall(struct join *j, int side, int64_t time)
{
    enum { STALL_MS = 24 * 3600 * 1000 };

    if (j->stall.watermark != j->op.watermark) {
        bool is_first = j->stall.watermark == INT64_MAX; // a stall may be older than the process

        j->stall.watermark = j->op.watermark;
        j->stall.first_expiry =
            min_i64(lanes_window(&j->buffer.rows, side, time),
                    is_first ? record_blocks_first_window(&j->buffer.blocks) : INT64_MAX);
        j->stall.warning.kind = NULL;
    }
    if (j->stall.warning.kind == NULL && time > plus(j->stall.first_expiry, STALL_MS)) {
        condition_set(
            &j->stall.warning, CODE("join-buffer-grows"), j->op.node->line,
            "the buffer of the join grows, because a source without records has held its watermark "
            "back for over a day: check that source's producer, and its `idle`");
    }
}

void join_streams_conditions(const struct operator *o, struct diagnostics *out)
{
    const struct join *j = (const struct join *)o;

    if (j->stall.watermark == o->watermark)
        condition_list(&j->stall.warning, out);
}

int64_t join_streams_horizon(const struct join *j, int side)
{
    const struct join_settings *x = join_settings(j->op.node);
    const int64_t *ahead = j->buffer.rows.spec.ahead;
    int64_t own = watermark_less(watermark_less(j->op.watermark, 1), ahead[side]);
    int64_t theirs = side == SIDE_LEFT ? ahead[SIDE_RIGHT] : ahead[SIDE_LEFT];
    int64_t expired =
        horizon_of_expiry(&j->op, side == SIDE_LEFT ? MARK_OLDEST_RIGHT : MARK_OLDEST, theirs);

    // The earliest partner of a record expires this long after the record's time.
    return max_i64(own,
                   watermark_less(expired, plus(theirs, side == SIDE_LEFT ? x->lo_ms : -x->hi_ms)));
}

int join_streams_process(struct join *j, struct event *ev, int side, struct err *e)
{
    const struct lanes *b = &j->buffer.rows;
    struct waiting_key k;
    bool met = false;
    int n = group_key_parts(&ev->key, &k.parts), rc = waiting_load(&j->buffer, e);

    if (rc < 0)
        return rc;
    if (n == 0)
        return err_set(e, LEAT_EKEY, "the record has no key: put :by before the join");
    if (n != b->spec.n_key)
        return err_set(e, LEAT_EKEY, "the key has %d part%s, not %d", n, plural(n), b->spec.n_key);
    if (j->op.late != ON_TIME && lanes_dead(b, lanes_window(b, side, ev->time))) {
        j->op.late = LATE_DROPPED;
        return 0;
    }
    note_stall(j, side, ev->time);
    if (j->partitions != NULL)
        pair_order_note(j->partitions, &j->op, ev, max_i64(b->spec.ahead[0], b->spec.ahead[1]));
    rc = meet_other_forms(j, k.parts, ev, side, &met, e);
    rc = rc < 0 ? rc : meet(j, &k, ev, side, &met, e);
    if (*j->pending_mode != 0 && rc >= 0 && !met && b->spec.kept[side]) {
        struct pending_item item =
            pending_unmatched(&ev->key, side == SIDE_RIGHT, ev->time, &j->item);

        rc = pending_count_late(&j->op, &item, ev, e);
    }
    return rc < 0 ? rc : wait_for_others(j, &k, ev, side, met, e);
}

// --- expiry ---

// Marks the side that a record has not met as cleared. A left record that has a field of the right
// side's name keeps it, and one that is no object goes on as it is.
static int clear_other_side(struct join *j, int side, struct value *v, struct err *e)
{
    struct value own;
    int rc;

    if (side == SIDE_RIGHT)
        return join_values(j, &VALUE_OF_CLEARED, v, &j->arena, v, e);
    if (!value_is_object(v))
        return 0;
    rc = value_member_token(v, join_settings(j->op.node)->as, &j->arena, &own, e);
    return rc < 0 || own.type != VALUE_MISSING ? rc : join_values(j, v, &own, &j->arena, v, e);
}

static int emit_pending(struct join *j, struct waiting_record x, struct event *ev, struct err *e)
{
    struct pending_item item =
        pending_unmatched(&ev->key, waiting_side(x) == SIDE_RIGHT, waiting_time(x), &j->item);

    return pending_emit(&j->op, &item, OUT_MAIN, ev, e);
}

static int emit_alone(struct join *j, struct waiting_record x, struct err *e)
{
    struct arena *a = &j->arena;
    struct event ev = {.topic = bytes_str(j->op.node->id), .partition = -1, .offset = -1};
    struct value_array array = {.n = (size_t)j->buffer.rows.spec.n_key};
    struct value key = {.type = VALUE_ARRAY, .array = &array}, v;
    struct bytes headers;
    int rc;

    arena_reset(a);
    array.items = arena_alloc(a, array.n * sizeof(*array.items));
    rc = unpack_record(j, x, array.items, &v, &headers, e);
    if (rc == 0 && unpack_headers(headers, &ev, a) != 0)
        rc = err_set(e, LEAT_ECORRUPT, "the headers of a buffered record cannot be read");
    if (rc == 0)
        rc = clear_other_side(j, waiting_side(x), &v, e);
    if (rc < 0)
        return rc;
    ev.time = ev.timestamp = lanes_window(&j->buffer.rows, waiting_side(x), waiting_time(x));
    ev.key = value_copy(array.n == 1 ? &array.items[0] : &key, a);
    view_of(&ev.view, NULL, v, a);
    return *j->pending_mode == 0 ? operator_emit(&j->op, OUT_MAIN, &ev, e)
                                 : emit_pending(j, x, &ev, e);
}

// The unmatched records of one key, side and time that have yet to be emitted. Their number tells
// equal ones apart in the ids of deliveries. Unlike the number of those before, it is still known
// after emitted records have been deleted.
struct peers {
    uint64_t hash; // of the key, the side and the time
    uint64_t left;
};

// Counts the peers of x, itself included, unless `p` has them already.
static int count_peers(struct join *j, struct waiting_record x, struct peers *p, struct err *e)
{
    uint64_t place = (uint64_t)waiting_time(x) * SIDES + (uint64_t)waiting_side(x);
    uint64_t hash = bytes_hash(waiting_key_bytes(x), place);
    struct waiting_cursor c;
    struct waiting_record y;

    if (p->left > 0 && p->hash == hash)
        return 0;
    *p = (struct peers){.hash = hash};

    int rc = waiting_peers(&j->buffer, x, &c, e);
    while (rc == 0 && waiting_next(&c, &y) && waiting_time(y) == waiting_time(x))
        p->left += !waiting_is_done(y);
    return rc;
}

static int emit_numbered(struct join *j, struct waiting_record x, struct peers *p, struct err *e)
{
    int rc = count_peers(j, x, p, e);

    if (rc < 0)
        return rc;
    ASSERT(p->left > 0);

    uint64_t outer = run_set_occurrence(j->op.run, --p->left * SIDES + (uint64_t)waiting_side(x));
    rc = emit_alone(j, x, e);
    (void)run_set_occurrence(j->op.run, outer);
    return rc;
}

int join_streams_watermark(struct join *j, int64_t w, struct err *e)
{
    struct waiting_record x;
    struct peers peers = {0};
    int rc;

    while ((rc = waiting_next_expired(&j->buffer, w, &x, e)) == 1) {
        rc = j->has_sinks ? emit_numbered(j, x, &peers, e) : emit_alone(j, x, e);
        waiting_set_done(&j->buffer, x); // is written only when the rest has to wait
        if (rc < 0 || operator_pause(&j->op))
            break;
    }
    return rc;
}

// --- the rest ---

int join_streams_open(struct join *j, struct err *e)
{
    static const char *const own_key[] = {"key"};
    const struct plan_node *n = j->op.node;
    const struct join_settings *x = join_settings(n);
    struct lanes_spec spec = {
        .key_names = n->n_key_names > 0 ? n->key_names : own_key,
        .n_key = n->n_key_names > 0 ? n->n_key_names : 1,
        .encode = keyed_encode,
        .kept = {x->kind != JOIN_INNER, x->kind == JOIN_OUTER},
        .ahead = {plus(x->hi_ms > 0 ? x->hi_ms : 0, x->grace_ms),
                  plus(x->lo_ms < 0 ? -x->lo_ms : 0, x->grace_ms)},
    };

    arena_init(&j->arena);
    if (x->lo_ms > x->hi_ms)
        return err_set(e, LEAT_EINVAL, "within = {from, to}: from is after to");
    j->has_sinks = plan_has_sinks(run_plan(j->op.run));
    j->has_plain_keys = join_count_window_names(run_plan(j->op.run), n) == 1;
    j->partitions = pair_order_watch(run_plan(j->op.run), n);
    j->buffer.fast = fast_path("join_blocks");
    j->stall.watermark = INT64_MAX;
    j->buffer.finds_kinds = true;
    return waiting_open(&j->buffer, &j->op, &spec, e);
}

void join_streams_close(struct join *j)
{
    waiting_close(&j->buffer);
    arena_deinit(&j->arena);
    buf_deinit(&j->item);
}
