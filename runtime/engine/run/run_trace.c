// SPDX-License-Identifier: Apache-2.0
//
// Tracks the keys and rows ("entities") that a record uses. Each is a hash of a scope and a key:
//
//   an operator with state     the event's key (operator_type.touches), or what it names itself
//   a `by`                     the key that it gives to a record which had none
//   a source with key_schema   the key's value, whichever schema it was written with
//   a table                    a primary key; the tables report each use (table.h)
//   statements that write      the event's key, since their rows are not known
//   a published changelog      the output's key
//
// A probe reruns a failed record to find the keys and rows that it must lock. In a probe a failing
// expression is null and a failing operator passes its input on, so the record still reaches every
// key that does not depend on the failure. A probe also follows the paths on which timers, windows
// and buffers will emit later, and delays the watermark of an operator that they reach with an
// unknown key. A wrong guess blocks other records needlessly; a missed key or row is protected by
// dlq_conflict_check.c, or reported by run_reordering.c.
#include "runtime/engine/run/run_trace.h"

#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/engine/class.h"
#include "runtime/engine/run/run_event_time.h"
#include "runtime/engine/run/run_reordering.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/editions/constant_keys.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/record/keys/key_parts.h"
#include "runtime/record/passthrough_token.h"

enum { MERGED_MAX = 64 };  // how many recent entries are searched to merge a repeated key or row
enum { GUESSES_MAX = 16 }; // per node and probe, since each filter before a merge adds a path
enum { PATHS_MAX = 1024 }; // the guessed events of a probe that pass one merge
enum { SEED_TABLE = 2, SEED_TOPIC, SEED_STATEMENT };

// --- names of entities ---

static uint64_t scope_of(const struct tracer *t, const struct plan_node *n)
{
    return t->scopes[n - t->run->plan->nodes];
}

// Strips trailing zeros from a fraction, so that 1, 1.0 and 1.00 are one key.
static struct bytes without_zeros(struct bytes s)
{
    if (s.n == 0 || memchr(s.p, '.', s.n) == NULL || memchr(s.p, 'e', s.n) != NULL)
        return s;
    while (s.p[s.n - 1] == '0')
        s.n--;
    s.n -= s.p[s.n - 1] == '.';
    return s;
}

// Hashes a key; 0 if a part cannot be a key. Keys that any operator or column treats as equal hash
// alike.
static uint64_t entity_of(struct tracer *t, uint64_t scope, const struct value *parts, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct value v = parts[i].type == VALUE_BOOL ? value_int(parts[i].b) : parts[i];

        if (v.type == VALUE_LAZY && token_force_key(&v, &t->arena, NULL) != 0)
            v = parts[i];
        if (v.type == VALUE_FLOAT && v.f >= -0x1p63 && v.f < 0x1p63 && (double)(int64_t)v.f == v.f)
            v = value_int((int64_t)v.f); // -0.0 and 1e18 are written with other digits
        buf_clear(&t->part);
        if (value_key_bytes(&v, &t->part, NULL) != 0)
            return 0;
        scope = bytes_hash(without_zeros(buf_bytes(&t->part)), scope);
    }
    return scope | 1;
}

static uint64_t entity_of_key(struct tracer *t, uint64_t scope, const struct value *key)
{
    if (key->type == VALUE_ARRAY)
        return entity_of(t, scope, key->array->items, key->array->n);
    return entity_of(t, scope, key, 1);
}

uint64_t tracer_entity(struct tracer *t, const struct plan_node *n, const struct value *key)
{
    return entity_of_key(t, scope_of(t, n), key);
}

// --- locks ---

static uint64_t hash_parts(struct tracer *t, const struct value *parts, size_t n)
{
    uint64_t sum = 0;

    if (n == 1 && parts->type == VALUE_ARRAY) {
        n = parts->array->n;
        parts = parts->array->items;
    }
    for (size_t i = 0; i < n; i++)
        sum += entity_of(t, 0, &parts[i], 1);
    return sum;
}

struct counter {
    struct counter *next;
    struct value row; // as it was last read
    int table, n_key;
    struct value key[];
};

static void add_counter(struct tracer *t, int table, const struct value *key, size_t n)
{
    struct counter *c = arena_alloc(&t->arena, sizeof *c + n * sizeof *key);

    *c = (struct counter){t->counters, VALUE_OF_MISSING, table, (int)n};
    for (size_t i = 0; i < n; i++)
        c->key[i] = value_copy(&key[i], &t->arena);
    t->counters = c;
}

// Reads the counters, without a trace. Returns 1 if all have changed since the last call, else 0.
static int read_counters(struct tracer *t, struct err *e)
{
    struct tables *tables = t->run->store->tables;
    int have_changed = 1;

    for (struct counter *c = t->counters; c != NULL; c = c->next) {
        struct value before = c->row;

        tables->trace = NULL;
        int rc = tables->ops->get(tables, c->table, c->key, c->n_key, &t->arena, &c->row, e);
        tables->trace = &t->tables;
        if (rc < 0)
            return rc;
        if (value_is_nil(&c->row) || value_eq(&before, &c->row, &t->arena))
            have_changed = 0;
    }
    return have_changed;
}

// Tests whether the probed record is kept, and must lock no more keys at the running operator than
// it does in the other version.
static bool is_exempt(const struct tracer *t)
{
    for (size_t i = 0; t->run->probe != 0 && t->node >= 0 && i < t->inherited.n; i++)
        if (t->inherited.items[i].entity == t->scopes[t->node] &&
            t->inherited.items[i].modes == TOUCH_ABSENT)
            return true;
    return false;
}

static struct touch lock_of(struct tracer *t, int table, const struct value *parts, size_t n,
                            unsigned modes)
{
    struct key_use use = {.node = t->node, .table = table, .modes = modes};
    int n_draws = t->policy.n_draws;

    if (t->policy.constants != NULL)
        use.key = hash_parts(t, parts, n);
    struct touch decided = lock_policy_decide(&t->policy, &use);
    if (t->policy.n_draws > n_draws && table >= 0 && t->run->probe != 0)
        add_counter(t, table, parts, n);
    return table < 0 && is_exempt(t) ? (struct touch){.lock = LOCK_NONE} : decided;
}

enum unlocked tracer_why_unlocked(struct tracer *t, const struct plan_node *n,
                                  const struct value *key)
{
    if (t->past == NULL || t->releasing)
        return UNLOCKED_NOT;
    if (!t->past->is_blocking)
        return UNLOCKED_BY_POLICY;
    uint64_t entity = tracer_entity(t, n, key);

    for (size_t i = 0; i < t->past->touches.n; i++)
        if (t->past->touches.items[i].entity == entity)
            return UNLOCKED_NOT;
    return lock_of(t, -1, key, 1, 0).lock == LOCK_NONE ? UNLOCKED_CONSTANT_KEY
                                                       : UNLOCKED_UNKNOWN_KEY;
}

static void init_policy(struct tracer *t, const struct plan *p)
{
    size_t n = 0, cap = 0;

    t->policy = (struct lock_policy){.plan = p, .locks = plan_holds_rows(p)};
    if (!plan_frees_constant_keys(p))
        return;
    for (const struct constant_key *k = p->constant_keys; k != NULL; k = k->next)
        ARRAY_PUSH(t->policy.constants, n, cap, hash_parts(t, k->parts, (size_t)k->n_parts));
}

// --- touches ---

// Records the use of a key or row. Writes downstream of changes() never count as overwrites.
// The first use decides about the lock.
static struct touch *note(struct tracer *t, uint64_t entity, unsigned modes, uint64_t columns,
                          struct touch decided)
{
    struct touches *all = &t->touches;
    struct touch *x = NULL;

    decided.entity = entity;
    t->may_lack_keys |= entity == 0;
    if (t->run->probe & PROBE_AGAIN)
        lock_policy_compare(&t->policy, all, &decided);
    if (entity == 0 || (t->run->probe & PROBE_AGAIN))
        return NULL;
    for (size_t i = all->n; x == NULL && i > 0 && all->n - i < MERGED_MAX; i--)
        x = all->items[i - 1].entity == entity ? &all->items[i - 1] : NULL;
    // Of two entries for one entity, a parked record would keep only the modes of the last.
    for (size_t i = 0; x == NULL && t->run->probe != 0 && i < all->n && i < RECORD_LOCKS_MAX; i++)
        x = all->items[i].entity == entity ? &all->items[i] : NULL;
    if (x == NULL) {
        // A guessed key may be a drawn number, so it is locked only if the next draw repeats it.
        if ((t->run->probe & PROBE_GUESS) && decided.maybe_drawn != 0 && !t->derived)
            decided.lock = LOCK_AWAITED;
        ARRAY_PUSH(all->items, all->n, all->cap, decided);
        x = &all->items[all->n - 1];
    }
    x->modes |= modes;
    x->written |= columns;
    if ((modes & TOUCH_OVERWRITE) && !t->derived)
        x->overwritten |= columns;
    return x;
}

static struct touch *note_key(struct tracer *t, uint64_t scope, const struct value *key,
                              unsigned modes)
{
    return note(t, entity_of_key(t, scope, key), modes, modes & TOUCH_OVERWRITE ? UINT64_MAX : 0,
                lock_of(t, -1, key, 1, modes));
}

// Tests whether a probe uses a key or a row that an earlier parked record may still change.
static bool is_unsure(const struct tracer *t, struct touch *x)
{
    if (t->run->probe == 0 || x == NULL)
        return false;

    struct lock_request q = {.touches = &(struct touches){.items = x, .n = 1},
                             .rank = t->past != NULL ? t->past->rank : RANK_LAST};

    return record_locks_block(t->locks, &q);
}

// Tests whether every intermediate row of the table becomes an event, so that adds do not commute.
static bool emits_each_change(const struct run *r, int table)
{
    const struct plan *p = r->plan;

    for (const struct plan_node *n = p->nodes; r->watches && n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_CHANGES && n->changes.table == table && !n->changes.latest &&
            !plan_is_table_changelog(n))
            return true;
    return false;
}

static void note_row(struct table_trace *tables, const struct table_touch *row)
{
    struct tracer *t = container_of(tables, struct tracer, tables);
    unsigned modes = row->modes;
    uint64_t scope;

    if (row->table >= 0) {
        if ((modes & TOUCH_ADD) && row->version == NULL && emits_each_change(t->run, row->table))
            modes |= TOUCH_ORDER;
        scope = bytes_hash(bytes_str(t->run->plan->tables[row->table].name), SEED_TABLE);
        if (row->version != NULL)
            scope ^= (uint64_t)*row->version << 1 | 1;
        struct touch *x =
            note(t, entity_of(t, scope, row->key, (size_t)row->n_key), modes, row->columns,
                 lock_of(t, row->table, row->key, (size_t)row->n_key, modes));
        t->may_lack_keys |= row->has_bad_key;
        tables->needs_outcome =
            row->is_buffered && x != NULL && record_locks_want(t->locks, x->entity);
        if (x != NULL)
            reordering_watch_row(t, x, row);
        if (!is_unsure(t, x))
            return;
        t->run->probe |= modes & TOUCH_READ ? PROBE_UNSURE : 0;
        t->has_unsure_rows |= (modes & TOUCH_ORDER) != 0;
    } else if (t->event != NULL) {
        (void)note_key(t, SEED_STATEMENT, &t->event->key, modes);
    }
}

void tracer_output(struct tracer *t, const struct plan_node *to, const struct event *ev,
                   struct bytes key)
{
    const struct run *r = t->run;
    const struct output_dest *dest = &r->out.dests[r->dest_of[to - r->plan->nodes]];
    bool rows = dest->kinds & OUTPUT_ROWS;

    if (!bytes_is_null(key) && (rows || to->on_changelog || ev->old != NULL))
        (void)note(t, bytes_hash(key, bytes_hash(bytes_str(dest->topic), SEED_TOPIC)) | 1,
                   TOUCH_ORDER | TOUCH_OVERWRITE, UINT64_MAX,
                   lock_of(t, -1, &ev->key, 1, TOUCH_ORDER));
}

// Stores in `x` what is needed to postpone the key's timers or windows, and to resume them later.
static void note_deferral(struct tracer *t, struct touch *x, const struct operator *o,
                          const struct value *key)
{
    int64_t time = t->run->probe & PROBE_NO_TIME ? INT64_MIN : t->event->time;

    if (x->op != 0) {
        x->time = time < x->time ? time : x->time;
        return;
    }
    buf_clear(&t->part);
    if (value_write_state(key, &t->part, NULL) != 0)
        return;
    x->op = scope_of(t, o->node);
    x->watermark = o->watermark;
    x->time = time;
    x->key = arena_copy(&t->arena, buf_bytes(&t->part));
}

// Rewinds the operator's watermark to its value when the retried record first arrived. This is safe
// because the key's windows and timers that the record could affect were postponed.
static void rewind_watermark(const struct tracer *t, uint64_t entity, struct operator *o)
{
    for (size_t i = 0; t->past != NULL && i < t->past->touches.n; i++) {
        const struct touch *x = &t->past->touches.items[i];

        if (x->entity == entity && x->op != 0 && x->time <= t->event->time &&
            x->watermark < o->watermark) {
            o->watermark = x->watermark;
            o->rewound = true;
        }
    }
}

// Finds the form in which the operator keeps a key. Returns false unless that is another entity.
static bool find_stored_key(struct tracer *t, struct operator *o, const struct value *key,
                            struct arena *a, struct value *stored)
{
    return o->type->stored_key != NULL && o->type->stored_key(o, key, a, stored) &&
           tracer_entity(t, o->node, stored) != tracer_entity(t, o->node, key);
}

static void touch_key(struct tracer *t, struct operator *o, const struct value *key, unsigned modes)
{
    struct touch *x = note_key(t, scope_of(t, o->node), key, modes);

    if (t->run->probe != 0 && (modes & TOUCH_ORDER)) {
        struct probed_node *probed = &t->probed[o->node - t->run->plan->nodes];

        probed->is_unsure = probed->is_unsure || is_unsure(t, x);
        if (probed->is_unsure && !plan_node_has(o->node, TRAIT_SAME_VALUE))
            t->run->probe |= PROBE_UNSURE;
    }
    if (x != NULL && (modes & TOUCH_ORDER))
        reordering_watch_key(t, x, o);
    if (x == NULL || !(modes & TOUCH_DEFERS))
        return;
    rewind_watermark(t, x->entity, o);
    if (t->run->probe != 0)
        note_deferral(t, x, o, key);
}

// A key is also locked as it is spelt, since records that an older release parked lock only that.
void operator_touch(struct operator *o, const struct value *key, unsigned modes)
{
    struct tracer *t = o->run->tracer;
    struct key_listener *l = o->run->keys;
    struct value stored;

    if (l != NULL && l->event != NULL && o->run->probe == 0)
        l->on_key(l, o->node, l->event, key);
    if (t == NULL)
        return;
    touch_key(t, o, key, modes);
    if (find_stored_key(t, o, key, &t->arena, &stored))
        touch_key(t, o, &stored, modes);
}

// Delays the operator's watermark for all keys, when the affected key cannot be known yet.
static void note_cap(struct tracer *t, const struct operator *o)
{
    bool locks = t->policy.locks && !is_exempt(t);
    struct touch *x = note(t, scope_of(t, o->node), TOUCH_DEFERS, 0,
                           (struct touch){.lock = locks ? LOCK_TAKEN : LOCK_NONE});

    if (x == NULL)
        return;
    x->op = x->entity;
    x->watermark = o->watermark;
    x->key = BYTES_LIT("");
}

// Records the keys that the event uses at the operator that receives it.
// What this and tracer_output note for a stateless operator must set start_result.has_locks.
static void note_delivery(struct tracer *t, const struct run_route *to, const struct event *ev)
{
    struct operator *o = to->op;
    unsigned modes = o->type->touches != NULL ? o->type->touches(o) : 0;
    const struct plan_node *from =
        to->input >= 0 ? &t->run->plan->nodes[o->node->inputs[to->input].node] : NULL;

    if (from != NULL && from->kind == NODE_BY && t->keyless)
        (void)note_key(t, scope_of(t, from), &ev->key, TOUCH_ORDER);
    if (from != NULL && from->kind == NODE_SOURCE && from->source.key_schema.subject != NULL)
        (void)note(t, tracer_entity(t, from, &ev->key), TOUCH_ORDER, 0,
                   (struct touch){.lock = LOCK_TAKEN});
    if ((t->run->probe & PROBE_LATER) && (modes & TOUCH_DEFERS) && value_is_nil(&ev->key))
        note_cap(t, o);
    else if (modes != 0)
        operator_touch(o, &ev->key, modes);
}

bool operator_may_defer(const struct operator *o)
{
    return o->run->tracer != NULL;
}

bool operator_defers(struct operator *o, const struct value *key, int64_t due, int64_t end)
{
    struct tracer *t = o->run->tracer;
    struct value stored;
    struct arena a;

    if (t == NULL)
        return false;
    if (record_locks_defer(t->locks, tracer_entity(t, o->node, key), due, end))
        return true;
    arena_init(&a);

    bool defers = find_stored_key(t, o, key, &a, &stored) &&
                  record_locks_defer(t->locks, tracer_entity(t, o->node, &stored), due, end);

    arena_deinit(&a);
    return defers;
}

// --- tracing a record ---

static int pass_on(struct operator *o, enum plan_port port, const struct event *ev, struct err *e)
{
    struct tracer *t = o->run->tracer;
    bool was_guessed = t->is_guessed;
    struct event copy = *ev;

    if (o->node->kind == NODE_BY) {
        copy.key = VALUE_OF_MISSING;
        copy.key_raw = BYTES_NULL;
    }
    t->is_guessed = true;
    int rc = operator_emit(o, port, &copy, e);
    t->is_guessed = was_guessed;
    return rc;
}

// A guessed event takes every branch, so n merges in a row would make 2^n copies of it.
static bool exceeds_paths(struct tracer *t, const struct plan_node *n)
{
    struct probed_node *probed = &t->probed[n - t->run->plan->nodes];

    if (n->n_inputs < 2)
        return false;
    if (probed->merged < PATHS_MAX) {
        probed->merged++;
        return false;
    }
    t->may_lack_keys = true;
    return true;
}

// A rejected record without a key postpones nothing, so it must not delay a later watermark.
static bool postpones_nothing(struct tracer *t, const struct value *k)
{
    unsigned how = t->run->probe & (PROBE_REJECTED | PROBE_LATER);
    return (how == PROBE_REJECTED && value_is_nil(k)) || lock_of(t, -1, k, 1, 0).lock == LOCK_NONE;
}

// Finds the keys and rows that a window's future result will use. If there are any, the key's
// earlier windows are postponed too, or the failed record would block their results out of order.
static int probe_final(struct tracer *t, struct operator *o, const struct event *ev, struct err *e)
{
    unsigned probe = t->run->probe;
    size_t touches = t->touches.n;
    int rc;

    if (postpones_nothing(t, &ev->key)) // its windows close as usual
        return 0;
    t->run->probe |= PROBE_NO_TIME | PROBE_LATER;
    rc = pass_on(o, OUT_FINAL, ev, e);
    if (t->touches.n > touches && o->type->touches != NULL)
        operator_touch(o, &ev->key, o->type->touches(o));
    t->run->probe = probe;
    return rc;
}

// Tests whether a parked record postpones the operator's timers or buffered records of its key.
static bool postpones_output(const struct operator *o)
{
    return o->node->traits.waits != NULL && o->type->touches != NULL &&
           (o->type->touches(o) & TOUCH_DEFERS);
}

// Follows the path of the postponed output, of which only the key is known: it has other values
// than the failed record, and may be older.
static int probe_postponed(struct tracer *t, struct operator *o, const struct event *ev,
                           struct err *e)
{
    static const struct value_object empty = {0};
    unsigned probe = t->run->probe;
    struct event later = *ev;
    int rc;

    if (postpones_nothing(t, &ev->key))
        return 0;
    view_of(&later.view, NULL, (struct value){.type = VALUE_OBJECT, .object = &empty},
            t->run->arena);
    t->run->probe |= PROBE_NO_TIME | PROBE_LATER;
    rc = pass_on(o, OUT_MAIN, &later, e);
    t->run->probe = probe;
    return rc;
}

// Tests whether to pass on an event that the operator has dropped, but may not drop in the end. The
// first probe only notes that, so that a guess cannot make an operator fail for the real event.
static bool guesses_output(struct tracer *t, const struct operator *o, struct probed_node *probed)
{
    bool has_readers = o->node->n_outs[OUT_MAIN] + o->node->n_outs[OUT_REST] > 0;

    if (!has_readers || (!probed->is_unsure && !(t->run->probe & PROBE_UNSURE)))
        return false;
    t->needs_guess = true;
    if (!(t->run->probe & PROBE_GUESS) || probed->guesses == GUESSES_MAX)
        return false;
    probed->guesses++;
    return true;
}

// Runs an operator to find a failed record's keys. An operator that has failed is not run again.
static int probe_operator(struct tracer *t, struct run_route *to, struct event *ev, struct err *e)
{
    struct operator *o = to->op;
    struct probed_node *probed = &t->probed[o->node - t->run->plan->nodes];
    bool waits = o->node->traits.waits != NULL, guesses;
    int64_t deliveries = ++t->deliveries, failures = t->failures;
    int rc = probed->has_failed ? LEAT_ELUA : run_process(o, o->type->process, ev, to->input, e);

    if (rc != 0 && class_of(rc) == 0)
        return rc;
    probed->has_failed |= rc != 0;
    t->may_lack_keys |= rc != 0 || waits || t->failures > failures || t->run->probe != PROBE_ON;
    if (o->node->kind == NODE_AGGREGATE && o->node->aggregate.window.kind != WINDOW_LAST)
        return probe_final(t, o, ev, e);
    guesses = t->deliveries == deliveries &&
              (rc != 0 || t->failures > failures || waits || (t->run->probe & PROBE_LATER) ||
               guesses_output(t, o, probed));
    rc = guesses ? pass_on(o, OUT_MAIN, ev, e) : 0;
    if (rc == 0 && guesses)
        rc = pass_on(o, OUT_REST, ev, e);
    return rc == 0 && postpones_output(o) ? probe_postponed(t, o, ev, e) : rc;
}

int tracer_deliver(struct tracer *t, struct run_route *to, struct event *ev, struct err *e)
{
    struct operator *o = to->op;
    const struct event *outer = t->event;
    bool rewound = o->rewound, keyless = t->keyless, derived = t->derived;
    int64_t watermark = o->watermark;
    bool is_after_draw = t->policy.is_after_draw;
    unsigned probe = t->run->probe;
    int outer_node = t->node, rc;

    if (run_leaves_out(t->run, o->node) || (t->is_guessed && exceeds_paths(t, o->node)))
        return 0;
    if (to->input != INPUT_SELF) // an INPUT_SELF route is temporary, so do not keep it
        ARRAY_PUSH(t->routes, t->n_routes, t->cap_routes, to);
    t->event = ev;
    t->node = (int)(o->node - t->run->plan->nodes);
    note_delivery(t, to, ev);
    t->keyless = value_is_nil(&ev->key);
    if (t->has_unsure_rows && derived)
        t->run->probe |= PROBE_UNSURE;
    t->derived = derived || (o->node->kind == NODE_CHANGES && to->input != INPUT_SELF);
    rc = t->run->probe != 0 ? probe_operator(t, to, ev, e)
                            : run_process(o, to->process, ev, to->input, e);
    o->watermark = watermark;
    o->rewound = rewound;
    t->run->probe = probe;
    t->event = outer;
    t->node = outer_node;
    t->policy.is_after_draw = is_after_draw;
    t->keyless = keyless;
    t->derived = derived;
    return rc;
}

void tracer_begin(struct tracer *t)
{
    t->n_routes = 0;
    t->watches.n = 0;
    t->derived = false;
    t->counters = NULL;
    t->tables.expects_rollback = t->run->probe != 0 || t->past != NULL || t->is_own_locked;
    t->may_lack_keys = t->run->probe != PROBE_ON || t->run->watches;
    lock_policy_begin(&t->policy);
    if (t->run->probe & PROBE_GUESS) // it adds to the touches of the first probe
        return;
    t->touches.n = 0;
    arena_reset(&t->arena);
}

// Removes the current record from the operators' record counts, because it will run again later.
static void uncount(struct tracer *t)
{
    while (t->n_routes > 0)
        t->routes[--t->n_routes]->records--;
}

// Runs a probed event again on top of its own writes, to tell drawn keys from others.
static int draw_again(struct tracer *t, struct event ev, struct err *e)
{
    struct run *r = t->run;
    int rc = read_counters(t, e);

    for (int i = 0; i < r->plan->n_nodes; i++) // a failed operator has not stored its state
        t->probed[i].has_failed &= r->ops[i]->type->touches != NULL;
    t->policy.is_after_draw = false;
    r->probe |= PROBE_AGAIN;
    if (rc == 1 && (rc = run_reenter(r, t->entry, &ev, e)) == 0)
        rc = read_counters(t, e);
    if (rc == 1)
        lock_policy_take_repeated(&t->policy, &t->touches);
    return rc < 0 ? rc : 0;
}

int tracer_end(struct tracer *t, const struct event *ev, struct err *e)
{
    bool outdated = run_leaves_out(t->run, NULL);
    int rc;

    t->derived = true;
    t->policy.is_after_draw = t->policy.n_draws > 0;
    if (outdated) // changes caused by a superseded record must still be emitted
        t->run->store->tables->outdated = false;
    rc = t->run->watches ? run_changes(t->run, ev, e) : 0;
    if (outdated)
        t->run->store->tables->outdated = true;
    if (rc == 0 && t->run->probe != 0 && t->policy.n_draws > 0)
        rc = draw_again(t, *ev, e);
    lock_policy_settle(&t->policy, &t->touches);
    if (rc != 0)
        return rc;
    rc = t->run->probe != 0 ? LEAT_ELUA : t->admit(t, e);
    if (rc != 0)
        uncount(t);
    return rc;
}

int tracer_eval(struct tracer *t, const struct plan_expr *x, const struct expr_env *env,
                struct value *out, struct err *e)
{
    int rc = x->fn != NULL && (t->run->probe & PROBE_NO_LUA)
                 ? LEAT_EBUDGET
                 : plan_expr_eval(x, env, t->run->store->tables, out, e);

    if (class_of(rc) == 0)
        return rc;
    t->failures++;
    *out = VALUE_OF_NULL;
    return 0;
}

// --- for parked records ---

void tracer_init(struct tracer *t, const struct plan *p, struct run *r,
                 const struct lock_table *locks)
{
    *t = (struct tracer){.tables = {.touch = note_row}, .run = r, .locks = locks, .node = -1};
    arena_init(&t->arena);
    init_policy(t, p);
    t->added_tables = reordering_added_tables(p);
    t->scopes = heap_zalloc((size_t)p->n_nodes * sizeof *t->scopes);
    for (int i = 0; i < p->n_nodes; i++)
        t->scopes[i] = record_locks_operator(bytes_str(p->nodes[i].id));
}

void tracer_deinit(struct tracer *t)
{
    if (t->run->tracer != NULL)
        tracer_enable(t, false);
    arena_deinit(&t->arena);
    buf_deinit(&t->part);
    heap_free(t->touches.items);
    heap_free(t->inherited.items);
    heap_free(t->watches.items);
    heap_free(t->routes);
    heap_free(t->scopes);
    heap_free(t->policy.constants);
}

void tracer_enable(struct tracer *t, bool on)
{
    t->run->tracer = on ? t : NULL;
    if (t->run->store->tables != NULL)
        t->run->store->tables->trace = on ? &t->tables : NULL;
}

static int probe_once(struct tracer *t, struct plan_input from, struct event *ev, unsigned how,
                      struct err *e)
{
    struct run *r = t->run, before = *r;
    struct err why = {0};
    int rc;

    t->probed = heap_zalloc((size_t)r->plan->n_nodes * sizeof *t->probed);
    t->needs_guess = false;
    t->entry = from;
    t->run->probe = how | PROBE_ON;
    t->tables.lenient = true;
    tracer_enable(t, true);
    r->witness = NULL;
    r->closing = r->careful = false;
    r->known.n = 0;
    r->meters.records.untimed = INT64_MAX;
    tracer_begin(t);
    rc = run_enter(r, from.node, from.port, ev, &why);
    ASSERT(rc != 0);
    uncount(t);
    if (r->guilty != NULL)
        r->meters.step[r->guilty - r->plan->nodes].failed--;
    r->witness = before.witness;
    r->closing = before.closing;
    r->careful = before.careful;
    r->meters.records = before.meters.records;
    r->guilty = before.guilty;
    r->wait_ms = before.wait_ms;
    r->last_late = before.last_late;
    tracer_enable(t, before.tracer != NULL);
    t->tables.lenient = false;
    t->run->probe = 0;
    t->has_unsure_rows = false;
    heap_free(t->probed);
    return class_of(rc) != 0 ? 0 : err_set(e, rc, "%s", why.text);
}

int tracer_probe(struct tracer *t, struct plan_input from, struct event *ev, unsigned how,
                 struct err *e)
{
    int rc = probe_once(t, from, ev, how, e);

    if (rc == 0 && t->needs_guess)
        rc = probe_once(t, from, ev, how | PROBE_GUESS, e);
    return rc;
}
