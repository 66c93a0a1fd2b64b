// SPDX-License-Identifier: Apache-2.0
//
// Sessions: windows that grow with their records. A record at t opens [t, t + gap); sessions of one
// key that overlap are one. Touching is not overlapping: a record exactly a gap after the last one
// begins a new session.
//
//   record     finds the open sessions of its key that overlap its own [t, t + gap). None: a new
//              one, or none if that would have closed already. One: it grows. Several: the
//              earliest takes in the others (a bridge), which are gone with their rows
//   watermark  sessions whose end + grace it has reached are closed by end, then key bytes
//   flush      rows that are left behind are deleted, dirty sessions written, each once (see
//              session_rows.c)
//   changes    a bridge emits the deletions of the absorbed rows, then the row that grew
//   commit     keys may be evicted, if they were not used lately
//   abort      everything is forgotten
//
// A row's key begins with the session's start. A record that comes before the start moves it, so
// the row is deleted and written again under the new start, in one transaction.
//
// A key is in memory with all of its open sessions or not at all. They are read when a record has
// the key, or when the watermark reaches one of them in the due index. A job that began without
// rows and has evicted nothing never reads a session, and needs no due index (session_resident.c).
//
// A record is late if it may overlap a closed session of any key, unless it lies inside an open one
// of its own. It is dropped only if its session would have closed already.
//
// A record that is late by itself may join an open session and pull its start to where a closed
// session began. Both would be the same row of a table: the open one's replaces it (and is told as
// a new one).
//
// Undo: a record remembers its session's bounds and accumulators, and how to make the list of its
// key's sessions what it was. Absorbed sessions are kept as they were until the commit. A key may
// be looked at too early, which finds nothing to do, so only a move to a later time is undone.
#include "operators/windows/session.h"

#include "operators/cache/groupkey.h"
#include "operators/operators.h"
#include "operators/cache/keyed.h"
#include "operators/cache/pack.h"
#include "operators/cache/prefetch.h"
#include "operators/windows/window.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"

// --- sessions ---

static void list_cut(struct session_key *k, size_t at, size_t n)
{
    k->n -= n;
    if (at < k->n)
        memmove(k->list + at, k->list + at + n, (k->n - at) * sizeof(struct session *));
}

struct begun {
    struct sessions *x;
    struct session *s;
    size_t at;
};

// By now undo has freed what the session's accumulators owned.
static void undo_begin(void *arg)
{
    struct begun *u = arg;
    struct session_key *k = u->s->key;

    list_cut(k, u->at, 1);
    session_free(u->x, u->s);
}

// The row under the session's start is no longer its own. In a table the row may be a closed
// session's that began there too; it goes whether or not a commit came between.
static void leave_row(struct sessions *x, struct session *s)
{
    if (!x->r.fused && !(s->b.flags & SESSION_STORED))
        return;
    session_row_op(x, s, true);
    s->b.flags &= ~(uint64_t)SESSION_STORED;
}

static void touch(struct sessions *x, struct session *s)
{
    s->b.flags |= SESSION_DIRTY;
    rowcache_list(&x->cache, &s->key->cached);
}

static void remember(struct sessions *x, struct session *s)
{
    run_undo_bytes(x->op.run, &s->b, sizeof(s->b));
    if (x->r.f.bytes > 0)
        run_undo_bytes(x->op.run, s->acc, x->r.f.bytes);
}

static int begin(struct sessions *x, struct session_key *k, size_t at, struct event *ev,
                 const struct value *parts, struct err *e)
{
    struct begun *u = arena_alloc(run_arena(x->op.run), sizeof(*u));
    struct session *s;
    int rc = results_exact(&x->r, parts, e);

    if (rc < 0)
        return rc;
    s = session_new(x, k, buf_bytes(&x->r.blob));
    *u = (struct begun){x, s, at};
    session_list_insert(k, at, 1);
    k->list[at] = s;
    run_undo_call(x->op.run, undo_begin, u);
    s->b = (struct session_bounds){.start = ev->time, .end = ev->time + x->window->size_ms};
    if (session_deadline(x, s) < k->at)
        session_key_move(x, k, session_deadline(x, s));
    remember(x, s); // so that what an undone record leaves behind can be dropped
    touch(x, s);
    return functions_add(&x->r.f, s->acc, x->r.f.args, ev->time, e);
}

static int absorb(struct sessions *x, struct session *into, struct session *s, struct err *e)
{
    int rc = functions_merge(&x->r.f, into->acc, s->acc, e);

    if (rc < 0)
        return rc;
    run_undo_bytes(x->op.run, &s->b, sizeof(s->b));
    run_undo_bytes(x->op.run, &x->n_absorbed, sizeof(x->n_absorbed));
    ARRAY_PUSH(x->absorbed, x->n_absorbed, x->cap_absorbed, s);
    into->b.end = s->b.end > into->b.end ? s->b.end : into->b.end;
    leave_row(x, s);
    s->b.flags |= SESSION_OVER;
    return 0;
}

struct bridged {
    const struct sessions *x;
    struct session_key *k;
    size_t at, n;   // position and number of the absorbed sessions in the key's list
    size_t gone_at; // position of the first one in sessions.absorbed
};

static void undo_bridge(void *arg)
{
    const struct bridged *u = arg;

    session_list_insert(u->k, u->at, u->n);
    memcpy(u->k->list + u->at, u->x->absorbed + u->gone_at, u->n * sizeof(struct session *));
}

static int bridge(struct sessions *x, struct session *into, size_t at, size_t n, struct err *e)
{
    struct session_key *k = into->key;
    struct bridged *u = arena_alloc(run_arena(x->op.run), sizeof(*u));
    int rc = 0;

    *u = (struct bridged){.x = x, .k = k, .at = at, .n = n, .gone_at = x->n_absorbed};
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = absorb(x, into, k->list[at + i], e);
    if (rc < 0)
        return rc;
    list_cut(k, at, n);
    run_undo_call(x->op.run, undo_bridge, u);
    return 0;
}

struct postponed {
    struct sessions *x;
    struct session_key *k;
    int64_t from;
};

static void undo_postpone(void *arg)
{
    const struct postponed *u = arg;

    if (u->from < u->k->at)
        session_schedule_set(&u->x->schedule, u->k, u->from);
}

// Moves a key whose first session has grown to its new deadline, if that is cheap. Otherwise the
// key comes up too early and moves then. Small moves are left out, so a busy key moves rarely.
static void postpone(struct sessions *x, struct session_key *k)
{
    int64_t next = session_key_next(x, k);
    struct postponed *u;

    if (next - k->at <= x->window->size_ms / 8 || !due_queue_is_cheap(&x->schedule, next))
        return;
    u = arena_alloc(run_arena(x->op.run), sizeof(*u));
    *u = (struct postponed){x, k, k->at};
    run_undo_call(x->op.run, undo_postpone, u);
    session_key_move(x, k, next);
}

// The record lies in list[at .. at + n).
static int grow(struct sessions *x, struct session_key *k, size_t at, size_t n, struct event *ev,
                struct err *e)
{
    struct session *s = k->list[at];
    int64_t end = ev->time + x->window->size_ms;
    int rc = 0;

    remember(x, s);
    run_undo_bytes(x->op.run, &x->n_ops, sizeof(x->n_ops));
    if (n > 1)
        rc = bridge(x, s, at + 1, n - 1, e);
    if (rc < 0)
        return rc;
    if (ev->time < s->b.start) {
        leave_row(x, s);
        s->b.start = ev->time;
    }
    s->b.end = end > s->b.end ? end : s->b.end;
    touch(x, s);
    postpone(x, k);
    return functions_add(&x->r.f, s->acc, x->r.f.args, ev->time, e);
}

// --- changes ---

// Rows as changes() tells of them, and the starts under which they stand.
struct told {
    size_t n;
    struct value *rows;
    int64_t *starts;
};

static struct value *parts_of(struct sessions *x, const struct session *s)
{
    struct arena *a = run_arena(x->op.run);
    struct value *parts = arena_alloc(a, (size_t)x->r.n_key * sizeof(*parts));

    results_parts(&x->r, s->key->k.key, s->exact, parts, a);
    return parts;
}

static struct value row_of(struct sessions *x, const struct session *s)
{
    return results_row(&x->r, parts_of(x, s), s->acc, s->b.start, s->b.end);
}

static void rows_of(struct sessions *x, struct session *const *list, size_t n, struct told *out)
{
    struct arena *a = run_arena(x->op.run);

    *out = (struct told){.n = n,
                         .rows = arena_alloc(a, n * sizeof(*out->rows)),
                         .starts = arena_alloc(a, n * sizeof(*out->starts))};
    for (size_t i = 0; i < n; i++) {
        out->rows[i] = row_of(x, list[i]);
        out->starts[i] = list[i]->b.start;
    }
}

// What a record has made of the rows before it: those of sessions that were taken in are gone, and
// so is that of one whose start has moved.
static int tell(struct sessions *x, const struct session *s, const struct told *before,
                const struct event *ev, struct err *e)
{
    struct value none = VALUE_OF_MISSING, row = row_of(x, s), *parts = parts_of(x, s);
    const struct value *old = &none;
    int rc = 0;

    for (size_t i = 0; i < before->n && rc == 0; i++) {
        if (before->starts[i] == s->b.start)
            old = &before->rows[i];
        else
            rc = results_changed(&x->r, ev, parts, &before->rows[i], &none, e);
    }
    return rc != 0 ? rc : results_changed(&x->r, ev, parts, old, &row, e);
}

// --- a record ---

// The sessions that overlap [t, t + gap): *at is the first, or where it would be.
static size_t overlapping(const struct sessions *x, const struct session_key *k, int64_t t,
                          size_t *at)
{
    size_t n = 0, above = k->n;

    *at = 0;
    while (*at < above) {
        size_t mid = *at + (above - *at) / 2;

        if (k->list[mid]->b.end <= t)
            *at = mid + 1;
        else
            above = mid;
    }
    while (*at + n < k->n && k->list[*at + n]->b.start < t + x->window->size_ms)
        n++;
    return n;
}

// Puts a key that has waited for a parked record back into the schedule. The flush indexes it.
static void undefer(struct sessions *x, struct session_key *k)
{
    k->deferred = false;
    session_key_move(x, k, session_key_next(x, k));
    for (size_t i = 0; i < k->n; i++)
        if (k->list[i]->due_at == DUE_NEVER)
            touch(x, k->list[i]);
}

// The latest time that may lie in a closed session. A retry may have set the watermark back.
static int64_t closed_until(const struct operator *o)
{
    return min_i64(o->marks[MARK_EMITTED],
                   watermark_less(o->watermark, o->node->aggregate.window.grace_ms + 1));
}

// The latest time at which a new session would have closed already.
static int64_t closes_until(const struct operator *o)
{
    const struct plan_window *w = &o->node->aggregate.window;

    return watermark_less(o->watermark, w->size_ms + w->grace_ms);
}

static int64_t sessions_horizon(const struct operator *o, int input)
{
    (void)input;
    return max_i64(closed_until(o), closes_until(o));
}

static int sessions_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct sessions *x = (struct sessions *)o;
    const struct value *parts;
    struct session_key *k;
    struct told before = {0};
    size_t at, n;
    int rc = session_keys_know(x, e);

    (void)input;
    if (rc >= 0 && !x->r.spellings.has_started)
        rc = key_spellings_start(&x->r.spellings, session_rows_sample, x, e);
    rc = rc < 0 ? rc : window_time_check(ev->time, e);
    rc = rc < 0 ? rc : results_key(&x->r, ev, &parts, e);
    rc = rc < 0 ? rc : session_key_find(x, parts, &k, e);
    if (rc < 0)
        return rc;
    if (k->deferred)
        undefer(x, k);
    n = overlapping(x, k, ev->time, &at);
    if (o->late != ON_TIME && n == 0 && ev->time <= closes_until(o)) {
        o->late = LATE_DROPPED;
        return operator_emit(o, OUT_LATE, ev, e);
    }
    if (o->late != ON_TIME && n > 0 &&
        (ev->time >= k->list[at]->b.start || ev->time > closed_until(o)))
        o->late = ON_TIME;
    rc = functions_eval(&x->r.f, ev, e);
    if (rc < 0)
        return rc;
    if (o->node->n_outs[OUT_CHANGES] > 0)
        rows_of(x, k->list + at, n, &before);
    rc = n == 0 ? begin(x, k, at, ev, parts, e) : grow(x, k, at, n, ev, e);
    DEBUG_ASSERT(session_key_is_sound(x, k));
    if (*x->r.pending_mode != 0 && rc == 0)
        rc = results_count_late(&x->r, ev, k->list[at]->b.end, e);
    if (rc < 0 || o->node->n_outs[OUT_CHANGES] == 0)
        return rc;
    return tell(x, k->list[at], &before, ev, e);
}

// --- the watermark ---

static int emit_final(struct sessions *x, const struct session *s, struct err *e)
{
    struct arena *a = &x->r.arena;
    struct value *parts;
    struct event ev;

    if (x->op.node->n_outs[OUT_FINAL] == 0)
        return 0;
    arena_reset(a);
    parts = arena_alloc(a, (size_t)x->r.n_key * sizeof(*parts));
    results_parts(&x->r, s->key->k.key, s->exact, parts, a);
    ev = results_event(&x->r, parts, s->acc, s->b.start, s->b.end, a);
    return results_emit_final(&x->r, &ev, s->b.start, e);
}

// Closes a session, which must be the first of its key.
static int close_session(struct sessions *x, struct session *s, struct err *e)
{
    int rc;

    list_cut(s->key, 0, 1);
    horizon_note(&x->op, MARK_EMITTED, s->b.end - 1);
    s->b.flags |= SESSION_OVER;
    ARRAY_PUSH(x->graves, x->n_graves, x->cap_graves, s);
    x->indexed_graves = x->indexed_graves || s->due_at != DUE_NEVER;
    rc = emit_final(x, s, e);
    if (rc == 0 && x->r.fused)
        session_row_op(x, s, false);
    else if (rc == 0)
        leave_row(x, s);
    return rc;
}

// The session of the key that closes first, if that is now.
static int close_of(struct sessions *x, struct session_key *k, struct err *e)
{
    int rc = 0;

    if (session_key_next(x, k) == k->at &&
        operator_defers(&x->op, &k->k.parts, k->at, k->list[0]->b.end)) {
        k->deferred = true;
        session_key_move(x, k, DUE_NEVER);
        return 0;
    }
    if (session_key_next(x, k) == k->at)
        rc = close_session(x, k->list[0], e);
    session_key_move(x, k, session_key_next(x, k));
    return rc;
}

// The key's row at this time was taken from the due index. Unless its session closes first, the
// flush writes a new one.
static void unplace(struct sessions *x, struct session_key *k, int64_t at)
{
    size_t i = 0;

    while (i < k->n && k->list[i]->due_at != at)
        i++;
    if (i == k->n)
        return;
    k->list[i]->due_at = DUE_NEVER;
    touch(x, k->list[i]);
}

static int take_due(void *arg, const struct due_row *row, struct err *e)
{
    struct sessions *x = arg;
    struct bytes note = row->note;
    struct value *parts;
    struct session_key *k;
    int rc = 0;

    arena_reset(&x->r.arena);
    parts = arena_alloc(&x->r.arena, (size_t)x->r.n_key * sizeof(*parts));
    for (int i = 0; i < x->r.n_key && rc == 0 && x->r.typed_keys; i++)
        rc = note.n > 1 ? unpack_value(&note, &parts[i]) : 0;
    if (rc < 0)
        return err_set(e, rc, "a state row of %s cannot be read", x->op.node->id);
    if (!x->r.typed_keys || row->note.n == 1)
        group_key_decode(row->parts[0].s, parts, x->r.n_key, &x->r.arena);
    buf_clear(&x->r.key);
    buf_append_bytes(&x->r.key, row->parts[0].s);
    rc = session_key_find(x, parts, &k, e);
    if (rc < 0)
        return rc;
    unplace(x, k, row->at);
    return 0;
}

static int sessions_watermark(struct operator *o, int64_t w, struct err *e)
{
    struct sessions *x = (struct sessions *)o;
    int rc = session_keys_know(x, e);

    while (rc >= 0) {
        struct session_key *k = session_schedule_first(&x->schedule);
        int64_t first;

        rc = dueindex_first(&x->due, &first, e);
        if (rc < 0 || (first > w && (k == NULL || k->at > w)))
            break;
        rc = k == NULL ? 0 : dueindex_is_next(&x->due, k->at, k->k.key, e);
        if (rc == 1) {
            rc = close_of(x, k, e);
            if (rc == 0 && operator_pause(o))
                break;
        } else if (rc == 0) {
            rc = dueindex_take(&x->due, w, take_due, x, e);
        }
    }
    return rc;
}

static int sessions_resume(struct operator *o, const struct value *key, int64_t since,
                           struct err *e)
{
    struct sessions *x = (struct sessions *)o;
    const struct value *parts;
    struct session_key *k;
    int rc = session_keys_know(x, e);

    (void)since;
    rc = rc < 0 ? rc : results_key(&x->r, &(struct event){.key = *key}, &parts, e);
    rc = rc < 0 ? rc : session_key_find(x, parts, &k, e);
    if (rc < 0)
        return rc;
    undefer(x, k);
    return 0;
}

static int64_t sessions_due(struct operator *o)
{
    struct sessions *x = (struct sessions *)o;
    int64_t first, cached;

    // After an error the operator is due at once: that call meets the error again and reports it.
    if (session_resident_restore(x, NULL) < 0 || dueindex_first(&x->due, &first, NULL) < 0)
        return INT64_MIN + 1; // any watermark there is
    cached = due_queue_first_at(&x->schedule);
    return cached < first ? cached : first;
}

// --- the end of a step ---

static int sessions_flush(struct operator *o, struct err *e)
{
    struct sessions *x = (struct sessions *)o;
    int rc = session_rows_flush(x, e);

    return rc < 0 ? rc : key_spellings_flush(&x->r.spellings, e);
}

static void sessions_committed(struct operator *o)
{
    struct sessions *x = (struct sessions *)o;

    for (size_t i = 0; i < x->n_absorbed; i++)
        session_free(x, x->absorbed[i]);
    for (size_t i = 0; i < x->n_graves; i++) {
        if (i + PREFETCH_AHEAD < x->n_graves)
            prefetch_bytes(x->graves[i + PREFETCH_AHEAD], sizeof(struct session));
        session_free(x, x->graves[i]);
    }
    x->n_absorbed = x->n_graves = 0;
    x->indexed_graves = false;
    agg_env_clear(&x->r.f.env);
}

static void sessions_aborted(struct operator *o)
{
    struct sessions *x = (struct sessions *)o;

    session_keys_clear(x);
    agg_env_clear(&x->r.f.env);
    key_spellings_aborted(&x->r.spellings);
    dueindex_forget(&x->due);
    x->resident.mark_known = x->resident.marked = false;
}

static size_t sessions_held(struct operator *o)
{
    const struct sessions *x = (const struct sessions *)o;

    return x->cache.bytes + x->r.f.env.bytes +
           x->n_ops * (sizeof(*x->ops) + sizeof(*x->sorted));
}

static void sessions_shrink(struct operator *o, size_t bytes)
{
    session_keys_evict((struct sessions *)o, bytes);
}

// --- open and close ---

static int encode_due(struct buf *out, const struct value *parts, int n, struct err *e)
{
    (void)n, (void)e;
    buf_append_bytes(out, parts[0].s);
    return 0;
}

static int sessions_open(struct operator *o, struct err *e)
{
    static const char *const key[] = {"key"};
    struct sessions *x = (struct sessions *)o;
    int rc;

    x->window = &o->node->aggregate.window;
    x->due.encode = encode_due;
    x->batches = fast_path("session_batches");
    x->resident.enabled = fast_path("resident_sessions");
    x->slabs.plain = !fast_path("session_slabs");
    session_schedule_init(&x->schedule, fast_path("session_queue"));
    rc = window_check(x->window, e);
    rc = rc < 0 ? rc : results_open(&x->r, o, e);
    return rc < 0 ? rc : dueindex_open(&x->due, o, "/due", key, 1, e);
}

static void sessions_close(struct operator *o)
{
    struct sessions *x = (struct sessions *)o;

    session_keys_clear(x);
    dueindex_close(&x->due);
    heap_free(x->ops);
    heap_free(x->sorted);
    heap_free(x->dues);
    heap_free(x->absorbed);
    heap_free(x->graves);
    results_close(&x->r);
}

static void sessions_conditions(const struct operator *o, struct diagnostics *out)
{
    results_conditions(&((const struct sessions *)o)->r, out);
}

const struct operator_type operator_session = {
    .size = sizeof(struct sessions),
    .open = sessions_open,
    .process = sessions_process,
    .hash_key = keyed_hash_key,
    .prefetch = session_keys_prefetch,
    .watermark = sessions_watermark,
    .horizon = sessions_horizon,
    .due = sessions_due,
    .output_watermark = window_output_watermark,
    .touches = window_touches,
    .resume = sessions_resume,
    .flush = sessions_flush,
    .committed = sessions_committed,
    .aborted = sessions_aborted,
    .held = sessions_held,
    .shrink = sessions_shrink,
    .overflows = session_resident_overflows,
    .spill = session_resident_spill,
    .conditions = sessions_conditions,
    .close = sessions_close,
};
