// SPDX-License-Identifier: Apache-2.0
//
// process: a function of the user's per record, with a state of the record's key and timers in
// event time.
//
//   record       on(v, ctx) over the key's state; what it emits, then what it returns, goes on
//   timer        when W >= its time: timer(name, ctx), with the timer's time as event time
//   deadline     the same, when the engine's clock has reached it (engine/deadlines)
//   old version  a state that another version of the job wrote, or this version before the shape of
//                its states changed, goes through upgrade(old, version) when it is first used
//
// Invariant: when a record runs, its key has no timer at or before the record's time less the
// disorder of the sources. The watermark usually sees to that. Where it lags, because another
// partition does, those timers fire as a part of the record, and fail or succeed with it.
//
// Other timers fire in the order (time, key, name), each as a record of its own: it is gone from
// the key when it fires, and if its function fails, the firing is parked. The timers of a key that
// a parked record locks stay in its state, where that record may still cancel them. The
// state is kept as MessagePack and written when that has changed. A small state is copied for each
// call; a large one is edited in place (operators/cache/process_state_edits.h).
#include "operators/process_internal.h"

#include "operators/support/calls.h"
#include "operators/cache/process_state_edits.h"
#include "operators/cache/stored_pending_items.h"
#include "operators/support/upstream_disorder.h"

#include "runtime/base/limits.h"
#include "runtime/engine/delivery.h"
#include "runtime/engine/deploy/pending_items.h"
#include "runtime/plan/fn_facts.h"

static const struct process_settings *settings_of(const struct plan_node *n)
{
    return n->settings;
}

struct process {
    struct operator op;
    struct keyed keyed;
    struct state_edits drafts;
    struct buf packed;   // the state that was last packed whole in this step
    struct arena arena;  // holds the name and key of the timer that is firing
    int64_t version;     // the version that states are written with
    int64_t disorder_ms; // how much older than an earlier record a record on time can be
    uint64_t occurrence; // that of the timer which take_timer has last removed
    bool took_deadline;  // whether that timer was a deadline; at first, whether any can be
    bool only_deadlines; // whether the code sets deadlines, and no timers in event time
    const uint8_t *pending_mode;
    struct buf item; // the name of a pending item
};

// A state's version has the job's version in its low bits and the generation of the state's shape
// in its high bits.
#define GENERATION_SHIFT 32
#define JOB_VERSION(v) ((v) & ((INT64_C(1) << GENERATION_SHIFT) - 1))

static int process_open(struct operator *o, struct err *e)
{
    struct process *p = (struct process *)o;
    int64_t generation = 0;
    int rc;

    arena_init(&p->arena);
    p->pending_mode = pending_mode(o);
    state_edits_init(&p->drafts, &p->keyed);
    ASSERT(settings_of(o->node)->on != NULL);
    rc = run_number_get(o->run, NUMBER(GENERATION, o->node->id),
                        &generation, e);
    if (rc < 0)
        return rc;
    p->disorder_ms = upstream_disorder(run_plan(o->run), o->node);
    p->version = run_plan(o->run)->version | generation << GENERATION_SHIFT;
    // A parked timer does not store its kind, so its retry gets that of the operator's other
    // timers. An operator with both kinds is warned of when the job is loaded.
    p->took_deadline = plan_node_has(o->node, TRAIT_DEADLINES);
    p->only_deadlines = p->took_deadline && !fn_calls_method(settings_of(o->node)->on, "timer") &&
                        !fn_calls_method(settings_of(o->node)->timer, "timer");
    return keyed_open(&p->keyed, o, settings_of(o->node)->ttl_ms, e);
}

// --- timers of a key ---

// Where the name is, or belongs.
static size_t timer_index(const struct keyed_body *b, struct bytes name)
{
    size_t i = 0;

    while (i < b->n_timers && bytes_cmp(b->timers[i].name, name) < 0)
        i++;
    return i;
}

// Whether the timers are within their bound, and in the order of their names around the i-th.
static bool timers_are_sound(const struct keyed_body *b, size_t i)
{
    return b->n_timers <= KEYED_TIMERS_MAX &&
           (i == 0 || bytes_cmp(b->timers[i - 1].name, b->timers[i].name) < 0) &&
           (i + 1 == b->n_timers || bytes_cmp(b->timers[i].name, b->timers[i + 1].name) < 0);
}

static void timer_remove(struct keyed_body *b, size_t i)
{
    b->n_timers--;
    memmove(b->timers + i, b->timers + i + 1, (b->n_timers - i) * sizeof(*b->timers));
}

// Of the records that set a timer for the same time, the least origin stays, whatever their order.
static int timer_apply(struct keyed_body *b, const struct fn_timer *t, uint64_t origin,
                       struct arena *a, struct err *e)
{
    size_t i = timer_index(b, t->name);
    bool there = i < b->n_timers && bytes_eq(b->timers[i].name, t->name);
    struct keyed_timer *grown;

    if (t->cancel) {
        if (there)
            timer_remove(b, i);
        return 0;
    }
    if (there) {
        if (b->timers[i].at != t->at || origin < b->timers[i].origin)
            b->timers[i].origin = origin;
        b->timers[i].at = t->at;
        b->timers[i].deadline = t->deadline;
        return 0;
    }
    if (b->n_timers >= KEYED_TIMERS_MAX)
        return err_set(e, LEAT_EBUDGET, "one key has more than %d timers", KEYED_TIMERS_MAX);
    grown = arena_alloc(a, (b->n_timers + 1) * sizeof(*grown));
    if (b->n_timers > 0) {
        memcpy(grown, b->timers, i * sizeof(*grown));
        memcpy(grown + i + 1, b->timers + i, (b->n_timers - i) * sizeof(*grown));
    }
    grown[i] = (struct keyed_timer){
        .name = t->name, .at = t->at, .deadline = t->deadline, .origin = origin};
    b->timers = grown;
    b->n_timers++;
    DEBUG_ASSERT(timers_are_sound(b, i));
    return 0;
}

// --- calls ---

static bool needs_upgrade(const struct process *p, const struct keyed_body *b)
{
    return settings_of(p->op.node)->upgrade != NULL && b->version != p->version;
}

static int upgraded(struct operator *o, struct event *ev, struct keyed_body *b, struct value *state,
                    struct err *e)
{
    struct fn_call call = {.upgrade_from = JOB_VERSION(b->version)};
    struct event old = *ev;
    int rc;

    view_of(&old.view, NULL, *state, run_arena(o->run));
    rc = operator_call(o, settings_of(o->node)->upgrade, &old, &call, e);
    if (rc == 0)
        *state = call.result;
    return rc < 0 ? err_wrap(e, rc, "upgrade") : 0;
}

static bool makes_state(struct fn *f)
{
    return f != NULL && fact_may(fn_facts(f)->sets_state_of_parameter);
}

// Without a declared state a key begins with an empty table. But functions that make the state
// themselves, as in `ctx.state = (ctx.state or 0) + 1`, tell a new key by nil.
static struct value first_state(const struct process *p)
{
    static const struct value_object empty = {0};
    const struct process_settings *s = settings_of(p->op.node);

    if (s->state.type != VALUE_MISSING || makes_state(s->on) || makes_state(s->timer))
        return s->state;
    return (struct value){.type = VALUE_OBJECT, .object = &empty};
}

// Puts the state into k as the function shall see it.
static int state_of(struct process *p, struct event *ev, struct keyed_entry *x,
                    struct keyed_body *b, struct fn_keyed *k, struct err *e)
{
    struct arena *a = run_arena(p->op.run);
    int rc;

    if (!bytes_is_null(b->state) && keyed_expired(&p->keyed, b, ev->time))
        b->state = BYTES_NULL;
    if (p->keyed.ttl_ms > 0)
        horizon_use_state(&p->op, ev, bytes_is_null(b->state) ? INT64_MIN : b->touched,
                          p->keyed.ttl_ms);
    if (bytes_is_null(b->state)) {
        k->state = first_state(p);
        return 0;
    }
    k->tree = needs_upgrade(p, b) ? NULL : state_edits_open(&p->drafts, x, b);
    if (k->tree != NULL)
        return 0;
    rc = value_decode(FORMAT_STATE, b->state, a, &k->state, e);
    if (rc == 0)
        rc = value_force(&k->state, a, e);
    if (rc < 0 || !needs_upgrade(p, b) || k->state.type == VALUE_MISSING)
        return rc;
    return upgraded(&p->op, ev, b, &k->state, e);
}

static int replace_state(struct process *p, struct keyed_entry *x, struct keyed_body *b,
                         const struct value *state, struct err *e)
{
    int rc;

    state_edits_forget(&p->drafts, x);
    b->state = BYTES_NULL;
    if (value_is_nil(state))
        return 0;
    buf_clear(&p->packed);
    rc = value_write_state(state, &p->packed, e);
    b->state = buf_bytes(&p->packed);
    return rc;
}

static struct value key_of(const struct process *p, const struct keyed_entry *x)
{
    return p->keyed.n_key == 1 ? x->k.array.items[0] : x->k.parts;
}

static int note_timers(struct process *p, const struct keyed_entry *x, const struct event *ev,
                       const struct fn_keyed *k, struct err *e)
{
    struct value key = key_of(p, x);
    int rc = 0;

    for (const struct fn_timer *t = k->timers; t < k->timers + k->n_timers && rc == 0; t++) {
        struct pending_item item = pending_timer(&key, t->name, t->deadline, t->at, &p->item);

        rc = pending_change(&p->op, &item, t->cancel, ev, e);
    }
    return rc;
}

// Makes the key's new body from what the call has left in k.
static int keep(struct operator *o, struct keyed_entry *x, struct keyed_body *b,
                const struct event *ev, const struct fn_keyed *k, struct err *e)
{
    struct process *p = (struct process *)o;
    int64_t version = b->version, touched = b->touched;
    bool replaced = k->used && !k->edited;
    uint64_t origin = k->n_timers > 0 ? run_origin(o->run, ev) : 0;
    int rc = replaced ? replace_state(p, x, b, &k->state, e) : 0;

    for (size_t i = 0; i < k->n_timers && rc == 0; i++)
        rc = timer_apply(b, &k->timers[i], origin, run_arena(o->run), e);
    if (rc == 0 && k->n_timers > 0 && *p->pending_mode != 0)
        rc = note_timers(p, x, ev, k, e);
    if (rc < 0)
        return rc;
    if (k->used && !bytes_is_null(b->state))
        b->version = p->version;
    if (p->keyed.ttl_ms > 0 && ev->time > b->touched)
        b->touched = ev->time;
    if (p->keyed.ttl_ms <= 0)
        b->touched = INT64_MIN;
    if (replaced || k->tree == NULL)
        rc = keyed_set(&p->keyed, x, b, true, e);
    else if (k->n_edits > 0 || k->n_timers > 0 || b->version != version || b->touched != touched)
        rc = state_edits_edit(&p->drafts, x, b, k, e);
    if (rc == 0 && x->next <= o->watermark)
        operator_overdue(o);
    return rc;
}

static int check_timers(const struct operator *o, const struct event *ev, const struct fn_keyed *k,
                        bool firing, struct err *e)
{
    for (size_t i = 0; i < k->n_timers; i++) {
        if (k->timers[i].cancel)
            continue;
        if (settings_of(o->node)->timer == NULL)
            return err_set(e, LEAT_ELUA, "ctx:%s is used, but process has no timer function",
                           k->timers[i].deadline ? "deadline" : "timer");
        if (k->timers[i].deadline && !o->has_deadlines)
            return err_set(e, LEAT_ELUA,
                           "a deadline must be set by a method call, so that it is known when the "
                           "job is loaded: write ctx:deadline(name, at)");
        if (firing && k->timers[i].at <= ev->time)
            return err_set(e, LEAT_ELUA,
                           "timer \"%.*s\" is set for a time that is not after the timer that sets "
                           "it: they would fire forever",
                           BYTES_FMT(k->timers[i].name));
    }
    return 0;
}

// Calls the function of a record, or with `firing` that of a timer, for the key of x.
static int call_keyed(struct process *p, struct keyed_entry *x, struct event *ev, bool firing,
                      struct err *e)
{
    struct operator *o = &p->op;
    struct fn *f = firing ? settings_of(o->node)->timer : settings_of(o->node)->on;
    struct fn_keyed k = {.state = VALUE_OF_MISSING};
    struct fn_call call = {.keyed = &k};
    struct keyed_body b;
    int rc = keyed_unpack(x, run_arena(o->run), &b, e);

    for (size_t i = 0; rc == 0 && o->has_deadlines && i < b.n_timers; i++)
        if (b.timers[i].deadline && !(firing && p->only_deadlines && ev->time <= b.timers[i].at))
            operator_watch_deadline(o, b.timers[i].at);
    if (rc == 0 && f == NULL)
        rc = err_set(e, LEAT_ELUA, "process no longer has a timer function");
    if (rc == 0)
        rc = state_of(p, ev, x, &b, &k, e);
    if (rc == 0)
        rc = operator_call(o, f, ev, &call, e);
    if (rc == 0)
        rc = check_timers(o, ev, &k, firing, e);
    if (rc == 0)
        rc = keep(o, x, &b, ev, &k, e);
    return rc < 0 ? rc : operator_emit_call(o, ev, &call, e);
}

// --- firing ---

static int call_timer(struct process *p, struct keyed_entry *x, struct event *ev, struct err *e)
{
    if (*p->pending_mode == 0 || ev->view.root.type != VALUE_TEXT) // a parked timer can be edited
        return call_keyed(p, x, ev, true, e);

    struct value key = key_of(p, x);
    struct pending_item item =
        pending_timer(&key, ev->view.root.s, p->took_deadline, ev->time, &p->item);
    struct pending_scope outer;
    int rc = pending_begin(&p->op, &item, &outer, e);

    if (rc == 0)
        rc = call_keyed(p, x, ev, true, e);
    pending_end(&p->op, outer);
    return rc;
}

// Removes the key's first timer of the kind and time in `due`, and makes its event. With `undo`, a
// record is running, and the timer comes back if that fails.
static int take_timer(struct process *p, struct keyed_entry *x, struct keyed_timer due, bool undo,
                      struct event *ev, struct err *e)
{
    struct arena *a = undo ? run_arena(p->op.run) : &p->arena;
    struct keyed_body b;
    size_t i = 0;
    int rc = keyed_unpack(x, a, &b, e);

    if (rc < 0)
        return rc;
    while (b.timers[i].at != due.at || b.timers[i].deadline != due.deadline)
        i++;
    *ev = (struct event){.topic = bytes_str(p->op.node->id), .partition = -1, .offset = -1};
    ev->time = ev->timestamp = due.at;
    ev->key = key_of(p, x);
    ev->key = value_copy(&ev->key, a);
    view_of(&ev->view, NULL, value_text(arena_copy(a, b.timers[i].name)), a);
    p->occurrence = bytes_hash(b.timers[i].name, b.timers[i].origin);
    p->took_deadline = due.deadline;
    horizon_note(&p->op, MARK_EMITTED, watermark_less(due.at, 1));
    timer_remove(&b, i);
    return keyed_set(&p->keyed, x, &b, undo, e);
}

// Runs the timer that take_timer has removed, as a record of its own. A key can have timers of the
// same time again and again, so the ids of their deliveries need the record that set each one.
static int run_timer(struct process *p, struct event *ev, struct err *e)
{
    uint64_t outer = run_set_occurrence(p->op.run, p->occurrence);
    int rc = operator_self(&p->op, ev, e);

    (void)run_set_occurrence(p->op.run, outer);
    return rc;
}

// A failure parks the running record, so the error has to say that the timer has caused it.
static int call_earlier_timer(struct process *p, struct keyed_entry *x, struct event *ev,
                              struct err *e)
{
    int rc = call_timer(p, x, ev, e);

    return rc < 0 ? err_wrap(e, rc, "in a timer that was due before this record") : rc;
}

// Fires the key's timers up to `until` inside the running record, also those that they set.
static int fire_until(struct process *p, struct keyed_entry *x, int64_t until, struct err *e)
{
    struct tables *t = run_tables(p->op.run), before = t != NULL ? *t : (struct tables){0};
    enum lateness late = p->op.late; // the record's, which its timers must not change
    struct event ev;
    int rc = 0;

    for (int n = 0; rc == 0 && x->next <= until; n++) {
        if (n == RECORD_OUTPUTS_MAX)
            rc = err_set(e, LEAT_EBUDGET,
                         "more than %d timers of this key are due before one record: give process "
                         "ordered = true",
                         RECORD_OUTPUTS_MAX);
        if (rc == 0)
            rc = take_timer(p, x, (struct keyed_timer){.at = x->next}, true, &ev, e);
        if (rc == 0 && t != NULL) {
            t->time = ev.time;
            t->stamps = true;
        }
        uint64_t outer = run_set_occurrence(p->op.run, p->occurrence);
        if (rc == 0)
            rc = call_earlier_timer(p, x, &ev, e);
        (void)run_set_occurrence(p->op.run, outer);
    }
    if (t != NULL) {
        t->time = before.time;
        t->stamps = before.stamps;
    }
    p->op.late = late;
    return rc;
}

static int process_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct process *p = (struct process *)o;
    int64_t until = watermark_less(ev->time, p->disorder_ms);
    struct keyed_entry *x;
    int rc = keyed_find(&p->keyed, &ev->key, &x, e);

    if (rc == 0 && x->next <= until && input != INPUT_SELF && settings_of(o->node)->timer != NULL)
        rc = fire_until(p, x, until, e);
    if (rc != 0)
        return rc;
    return input == INPUT_SELF ? call_timer(p, x, ev, e) : call_keyed(p, x, ev, false, e);
}

static void process_prefetch(struct operator *o, const uint64_t *hashes, int n)
{
    keyed_prefetch(&((struct process *)o)->keyed, hashes, n);
}

static int fire(struct process *p, struct keyed_entry *x, struct err *e)
{
    struct event ev;
    int rc;

    if (keyed_defer(&p->keyed, x))
        return 0;
    arena_reset(&p->arena);
    rc = take_timer(p, x, (struct keyed_timer){.at = x->next}, false, &ev, e);
    return rc < 0 ? rc : run_timer(p, &ev, e);
}

static int process_watermark(struct operator *o, int64_t w, struct err *e)
{
    struct process *p = (struct process *)o;
    struct keyed_entry *x;
    int rc;

    while ((rc = keyed_next(&p->keyed, w, &x, e)) == 1) {
        rc = fire(p, x, e);
        if (rc < 0 || operator_pause(o))
            break;
    }
    return rc;
}

// A timer fires before a record of its own time.
static int64_t process_horizon(const struct operator *o, int input)
{
    (void)input;
    return max_i64(o->marks[MARK_EMITTED],
                   horizon_of_expiry(o, MARK_OLDEST, settings_of(o->node)->ttl_ms));
}

static int64_t process_due(struct operator *o)
{
    return keyed_due(&((struct process *)o)->keyed);
}

static int process_first_deadline(struct operator *o, int64_t *at, struct err *e)
{
    return keyed_deadline_first(&((struct process *)o)->keyed, at, e);
}

static int process_fire_deadline(struct operator *o, struct err *e)
{
    struct process *p = (struct process *)o;
    struct keyed_timer due = {.deadline = true};
    struct keyed_entry *x;
    struct event ev;
    int rc = keyed_deadline_next(&p->keyed, &x, &due.at, e);

    if (rc != 1)
        return rc;
    arena_reset(&p->arena);
    rc = take_timer(p, x, due, false, &ev, e);
    return rc < 0 ? rc : run_timer(p, &ev, e);
}

static int process_shift_deadlines(struct operator *o, struct deadline_shift *shift, struct err *e)
{
    return keyed_deadlines_shift(&((struct process *)o)->keyed, shift, e);
}

static int process_resume(struct operator *o, const struct value *key, int64_t since, struct err *e)
{
    (void)since;
    return keyed_resume(&((struct process *)o)->keyed, key, e);
}

static int process_flush(struct operator *o, struct err *e)
{
    struct process *p = (struct process *)o;

    state_edits_flush(&p->drafts);
    return keyed_flush(&p->keyed, e);
}

static void end_step(struct process *p)
{
    state_edits_clear(&p->drafts);
    buf_deinit(&p->packed);
}

static void process_committed(struct operator *o)
{
    end_step((struct process *)o);
    keyed_committed(&((struct process *)o)->keyed);
}

static void process_aborted(struct operator *o)
{
    end_step((struct process *)o);
    keyed_aborted(&((struct process *)o)->keyed);
}

static size_t process_held(struct operator *o)
{
    struct process *p = (struct process *)o;

    return keyed_held(&p->keyed) + state_edits_held(&p->drafts);
}

static void process_shrink(struct operator *o, size_t bytes)
{
    keyed_shrink(&((struct process *)o)->keyed, bytes);
}

static bool process_overflows(struct operator *o)
{
    return keyed_overflows(&((struct process *)o)->keyed);
}

static int process_spill(struct operator *o, bool first, struct err *e)
{
    return keyed_spill(&((struct process *)o)->keyed, first, e);
}

static void process_close(struct operator *o)
{
    struct process *p = (struct process *)o;

    end_step(p);
    keyed_close(&p->keyed);
    buf_deinit(&p->item);
    arena_deinit(&p->arena);
}

static unsigned process_touches(const struct operator *o)
{
    return keyed_touches(o) | TOUCH_READ;
}

static void process_conditions(const struct operator *o, struct diagnostics *out)
{
    condition_list(&((const struct process *)o)->keyed.spellings.warning, out);
}

// --- stripes ---

static const char *process_obstacle(const struct plan_node *n)
{
    struct fn *const fns[] = {settings_of(n)->on, settings_of(n)->timer, settings_of(n)->upgrade};

    for (size_t i = 0; i < ARRAY_LEN(fns); i++)
        if (fns[i] != NULL && fact_may(fn_facts(fns[i])->uses_db))
            return "its functions may use ctx.db";
    return NULL;
}

// With a ttl, the first record sets MARK_OLDEST, which a stripe must not do.
static bool process_lend(struct operator *o, struct operator *const *instances, int n)
{
    static const uint8_t nothing_pending = 0;
    struct process *p = (struct process *)o;

    if ((p->keyed.ttl_ms > 0 && o->marks[MARK_OLDEST] == horizon_mark_unset(MARK_OLDEST)) ||
        !keyed_can_lend(&p->keyed, n))
        return false;
    state_edits_end(&p->drafts);
    for (int i = 0; i < n; i++) {
        struct process *to = (struct process *)instances[i];

        to->version = p->version;
        to->disorder_ms = p->disorder_ms;
        to->pending_mode = &nothing_pending;
        arena_init(&to->arena);
        state_edits_init(&to->drafts, &to->keyed);
        keyed_lend(&p->keyed, i, &to->keyed, &to->op);
    }
    return true;
}

static bool process_reclaim(struct operator *instance, bool is_aborted)
{
    struct process *p = (struct process *)instance;

    if (!is_aborted)
        state_edits_end(&p->drafts);
    end_step(p);
    arena_deinit(&p->arena);
    return keyed_reclaim(&p->keyed);
}

static const struct stripe_hooks process_stripes = {
    .obstacle = process_obstacle, .lend = process_lend, .reclaim = process_reclaim};

const struct operator_type operator_process = {
    .stripes = &process_stripes,
    .size = sizeof(struct process),
    .open = process_open,
    .process = process_process,
    .hash_key = keyed_hash_key,
    .prefetch = process_prefetch,
    .watermark = process_watermark,
    .horizon = process_horizon,
    .due = process_due,
    .first_deadline = process_first_deadline,
    .fire_deadline = process_fire_deadline,
    .shift_deadlines = process_shift_deadlines,
    .touches = process_touches,
    .resume = process_resume,
    .flush = process_flush,
    .committed = process_committed,
    .aborted = process_aborted,
    .held = process_held,
    .shrink = process_shrink,
    .overflows = process_overflows,
    .spill = process_spill,
    .conditions = process_conditions,
    .close = process_close,
};
