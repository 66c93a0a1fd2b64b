// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/deploy/pending_log.h"

#include <string.h>

#include "runtime/base/array.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/heap.h"
#include "runtime/base/hex.h"
#include "runtime/engine/run/run.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/plan/changelogs/keyed_outputs.h"

enum {
    MODE_LOGS = 1,
    MODE_HAS_SUPPRESSED = 2,
    MODE_NEAR_SUPPRESSED = 4, // its items may fire inside a suppressed item of another operator
};

struct pending_log *pending_log_new(const struct plan *p)
{
    struct pending_log *l = heap_zalloc(sizeof *l);

    l->modes = heap_zalloc((size_t)p->n_nodes + 1);
    arena_init(&l->arena);
    return l;
}

void pending_log_free(struct pending_log *l)
{
    if (l == NULL)
        return;
    arena_deinit(&l->arena);
    buf_deinit(&l->scratch);
    heap_free(l->events);
    heap_free(l->modes);
    heap_free(l->changes);
    heap_free(l->event_outputs);
    heap_free(l);
}

void pending_log_clear(struct pending_log *l)
{
    l->n = l->n_changes = 0;
    arena_reset(&l->arena);
}

size_t pending_log_bytes(const struct pending_log *l)
{
    return l->n * sizeof *l->events + l->arena.used;
}

static int node_of(const struct operator *o)
{
    return (int)(o->node - o->run->plan->nodes);
}

const uint8_t *pending_mode(const struct operator *o)
{
    return &o->run->pending->modes[node_of(o)];
}

// --- names ---

// A key that has no bytes, such as one with a nil part, appends nothing.
static void append_key(struct buf *out, const struct value *key)
{
    struct buf own = BUF_EMPTY;

    if (!value_is_nil(key) && value_key_bytes(key, &own, NULL) == 0)
        buf_append_bytes(out, buf_bytes(&own));
    buf_deinit(&own);
}

static struct bytes never_null(struct bytes b)
{
    return b.n > 0 ? b : BYTES_LIT("");
}

struct pending_item pending_timer(const struct value *key, struct bytes name, bool deadline,
                                  int64_t at, struct buf *scratch)
{
    buf_clear(scratch);
    append_key(scratch, key);
    return (struct pending_item){.kind = deadline ? PENDING_DEADLINE : PENDING_TIMER,
                                 .key = never_null(buf_bytes(scratch)),
                                 .name = never_null(name),
                                 .at = at};
}

static void append_position(struct buf *out, const struct event *ev)
{
    buf_printf(out, "%.*s:%d@%lld", BYTES_FMT(ev->topic), ev->partition, (long long)ev->offset);
}

// One input record can lead to several, so the name has the time and the key.
struct pending_item pending_record(const struct event *ev, struct buf *scratch)
{
    buf_clear(scratch);
    append_position(scratch, ev);
    if (ev->offset < 0)
        buf_printf(scratch, " %lld", (long long)ev->time);
    size_t split = scratch->n;

    buf_printf(scratch, "%lld ", (long long)ev->time);
    append_key(scratch, &ev->key);
    return (struct pending_item){.kind = PENDING_RECORD,
                                 .key = bytes_of(scratch->p, split),
                                 .name = bytes_of(scratch->p + split, scratch->n - split),
                                 .at = ev->time};
}

// Returns an item of the key, whose name is a prefix and a time.
static struct pending_item named_by_time(const struct value *key, const char *prefix, int64_t time,
                                         struct buf *scratch)
{
    buf_clear(scratch);
    append_key(scratch, key);
    size_t split = scratch->n;

    buf_printf(scratch, "%s%lld", prefix, (long long)time);
    return (struct pending_item){.key = bytes_of(scratch->p, split),
                                 .name = bytes_of(scratch->p + split, scratch->n - split),
                                 .at = time};
}

struct pending_item pending_window(const struct value *key, int64_t start, int64_t end,
                                   struct buf *scratch)
{
    struct pending_item x = named_by_time(key, "", start, scratch);

    x.kind = PENDING_WINDOW;
    x.at = end;
    return x;
}

struct pending_item pending_unmatched(const struct value *key, bool is_right, int64_t time,
                                      struct buf *scratch)
{
    struct pending_item x =
        named_by_time(key, is_right ? UNMATCHED_RIGHT : UNMATCHED_LEFT, time, scratch);

    x.kind = PENDING_UNMATCHED;
    return x;
}

struct number_key pending_number(enum number_kind kind, const char *op,
                                 const struct pending_item *x, struct buf *scratch)
{
    buf_clear(scratch);
    hex_append(x->key, scratch);
    buf_append_byte(scratch, ':');
    hex_append(x->name, scratch);
    return (struct number_key){.kind = kind, .owner = op, .detail = buf_cstr(scratch)};
}

// --- suppressed items ---

static void flag_neighbours(struct run *r)
{
    uint8_t *modes = r->pending->modes;

    for (int i = 0; i < r->plan->n_nodes; i++) {
        const struct plan_node *n = &r->plan->nodes[i];

        modes[i] &= MODE_HAS_SUPPRESSED;
        for (int k = 0; k < n->n_inputs; k++)
            modes[i] |= modes[n->inputs[k].node] != 0 ? MODE_NEAR_SUPPRESSED : 0;
    }
}

int pending_log_load_suppressed(struct run *r, struct err *e)
{
    int64_t count;

    for (int i = 0; i < r->plan->n_nodes; i++) {
        int rc = r->plan->nodes[i].traits.waits != NULL
                     ? r->store->ops->number_get(
                           r->store, NUMBER(SUPPRESSED_COUNT, r->plan->nodes[i].id), &count, e)
                     : 0;

        if (rc < 0)
            return rc;
        r->pending->modes[i] = rc == 1 ? MODE_HAS_SUPPRESSED : 0;
    }
    flag_neighbours(r);
    return 0;
}

static bool is_suppressed(struct pending_scope s)
{
    return s.drops || s.is_published;
}

// Tests whether a suppressed item is running, or a row that it has changed, or the retry of its
// result.
static bool is_repeat(const struct run *r)
{
    return is_suppressed(r->pending->scope) || r->pending->scope.only_rows || r->out.is_published;
}

void pending_log_begin_retry(struct run *r)
{
    uint8_t *modes = r->pending->modes;

    r->pending->is_published_retry = true;
    if (memchr(modes, MODE_LOGS, (size_t)r->plan->n_nodes) != NULL) // nothing is suppressed yet
        return;
    for (int i = 0; i < r->plan->n_nodes; i++)
        if (modes[i] == 0)
            modes[i] = MODE_NEAR_SUPPRESSED;
}

// Changes the number of a node's marks and firing bounds. Downstream operators keep their modes for
// now, since the last suppressed item has yet to run through them.
static int count_suppressed(struct run *r, int node, int change, struct err *e)
{
    struct number_key key = NUMBER(SUPPRESSED_COUNT, r->plan->nodes[node].id);
    int64_t count = 0;
    int rc = r->store->ops->number_get(r->store, key, &count, e);

    if (rc < 0)
        return rc;
    run_undo_bytes(r, r->pending->modes, (size_t)r->plan->n_nodes);
    if (count + change <= 0) {
        r->pending->modes[node] = MODE_NEAR_SUPPRESSED;
        return r->store->ops->number_drop(r->store, key, e);
    }
    r->pending->modes[node] |= MODE_HAS_SUPPRESSED;
    return r->store->ops->number_put(r->store, key, count + change, e);
}

// Lets a record that fails take its changes of marks back.
static int prepare_write(struct run *r, struct err *e)
{
    return r->closing || r->sp ? 0 : run_savepoint(r, e);
}

// Deletes a mark or a firing bound.
static int drop_suppressed(struct operator *o, struct number_key key, struct err *e)
{
    struct run *r = o->run;
    int rc = prepare_write(r, e);

    if (rc == 0)
        rc = r->store->ops->number_drop(r->store, key, e);
    return rc != 0 ? rc : count_suppressed(r, node_of(o), -1, e);
}

// Removes the item's mark and returns 1, or returns 0 if it has none. A mark counts the buffered
// records that share its name.
static int take_mark(struct operator *o, const struct pending_item *x, struct err *e)
{
    struct run *r = o->run;
    int64_t n;

    if (!(*pending_mode(o) & MODE_HAS_SUPPRESSED) || r->probe != 0)
        return 0;
    struct number_key key =
        pending_number(NUMBER_SUPPRESSED_ITEM, o->node->id, x, &r->pending->scratch);
    int rc = r->store->ops->number_get(r->store, key, &n, e);

    if (rc != 1)
        return rc;
    rc = n > 1 ? prepare_write(r, e) : drop_suppressed(o, key, e);
    if (rc == 0 && n > 1)
        rc = r->store->ops->number_put(r->store, key, n - 1, e);
    return rc == 0 ? 1 : rc;
}

int pending_drop_mark(struct operator *o, const struct pending_item *x, struct err *e)
{
    int rc = take_mark(o, x, e);

    return rc < 0 ? rc : 0;
}

static int add_mark(struct operator *o, const struct pending_item *x, struct err *e)
{
    struct run *r = o->run;
    struct number_key key =
        pending_number(NUMBER_SUPPRESSED_ITEM, o->node->id, x, &r->pending->scratch);
    int64_t n = 0;
    int rc = prepare_write(r, e);

    if (rc == 0)
        rc = r->store->ops->number_get(r->store, key, &n, e);
    if (rc >= 0)
        rc = r->store->ops->number_put(r->store, key, x->kind == PENDING_RECORD ? n + 1 : 1, e);
    return rc != 0 || n > 0 ? rc : count_suppressed(r, node_of(o), 1, e);
}

// Returns 1 if the old version has acted on a timer or record that the running item creates.
static int inherits_mark(struct operator *o, const struct pending_item *x, struct err *e)
{
    struct run *r = o->run;
    struct pending_log *l = r->pending;
    int64_t until = x->kind == PENDING_RECORD && is_suppressed(l->scope) ? INT64_MAX : INT64_MIN;

    if (!is_repeat(r) || r->probe != 0)
        return 0;
    if (x->kind == PENDING_RECORD && l->scope.retimes)
        return 1;
    int rc = r->store->ops->number_get(
        r->store, NUMBER(SUPPRESSED_UNTIL, o->node->id, pending_lane(x)), &until, e);

    return rc < 0 ? rc : x->at <= until;
}

// Returns 1 if a firing bound suppresses the item. Items fire in the order of their times, unless a
// record is parked, so the first one beyond the firing bound deletes it.
static int check_firing_bound(struct operator *o, const struct pending_item *x, struct err *e)
{
    struct run *r = o->run;
    int64_t until;

    if (!(*pending_mode(o) & MODE_HAS_SUPPRESSED) || r->probe != 0)
        return 0;
    struct number_key key = NUMBER(SUPPRESSED_UNTIL, o->node->id, pending_lane(x));
    int rc = r->store->ops->number_get(r->store, key, &until, e);

    if (rc != 1)
        return rc;
    if (x->at > until)
        return operator_may_defer(o) ? 0 : drop_suppressed(o, key, e);
    rc = r->store->ops->number_get(
        r->store, pending_number(NUMBER_SUPPRESSED_EXCEPT, o->node->id, x, &r->pending->scratch),
        &until, e);
    return rc < 0 ? rc : !rc;
}

int pending_count_late(struct operator *o, const struct pending_item *x, struct event *ev,
                       struct err *e)
{
    struct run *r = o->run;
    int64_t until;

    if (!(*pending_mode(o) & MODE_HAS_SUPPRESSED) || r->probe != 0 || is_repeat(r))
        return 0;
    int rc = r->store->ops->number_get(
        r->store, NUMBER(SUPPRESSED_UNTIL, o->node->id, pending_lane(x)), &until, e);

    if (rc == 1 && x->at <= until)
        run_late(o, ev, LATE_PROCESSED, until);
    return rc < 0 ? rc : 0;
}

int pending_log_set_back(struct run *r, int64_t lowest, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < r->plan->n_nodes * PENDING_LANES && rc >= 0; i++) {
        const struct plan_node *n = &r->plan->nodes[i / PENDING_LANES];
        struct number_key key = NUMBER(SUPPRESSED_UNTIL, n->id, i % PENDING_LANES);
        int64_t until = INT64_MIN;

        if (n->traits.waits != NULL)
            rc = r->store->ops->number_get(r->store, key, &until, e);
        if (rc >= 0 && until > lowest)
            rc = r->store->ops->number_put(r->store, key, lowest, e);
    }
    return rc < 0 ? rc : 0;
}

// --- the log ---

void pending_log_watch(struct run *r, const bool *watched)
{
    for (int i = 0; i < r->plan->n_nodes; i++)
        r->pending->modes[i] = watched[i] ? MODE_LOGS : 0;
}

static bool logs(const struct operator *o)
{
    return (*pending_mode(o) & MODE_LOGS) && o->run->probe == 0;
}

static struct pending_event *add_event(struct operator *o, struct pending_event x)
{
    struct run *r = o->run;
    struct pending_log *l = r->pending;

    x.node = node_of(o);
    x.item.key = never_null(arena_copy(&l->arena, never_null(x.item.key)));
    x.item.name = never_null(arena_copy(&l->arena, never_null(x.item.name)));
    x.within = l->scope.firing;
    x.n_outputs = r->out.n;
    x.n_deliveries = r->deliveries != NULL ? r->deliveries->n : 0;
    run_undo_bytes(r, &l->n, sizeof l->n);
    ARRAY_PUSH(l->events, l->n, l->cap, x);
    return &l->events[l->n - 1];
}

int pending_change(struct operator *o, const struct pending_item *x, bool cancels,
                   const struct event *ev, struct err *e)
{
    struct pending_log *l = o->run->pending;

    if (!logs(o)) {
        int rc = cancels ? 0 : inherits_mark(o, x, e);

        if (rc == 1)
            return add_mark(o, x, e);
        if (rc == 0 && x->kind != PENDING_RECORD)
            rc = take_mark(o, x, e);
        return rc < 0 ? rc : 0;
    }
    struct pending_event *added =
        add_event(o, (struct pending_event){.what = cancels ? PENDING_CANCELLED : PENDING_SET,
                                            .item = *x,
                                            .owner = l->scope.firing});

    buf_clear(&l->scratch);
    append_position(&l->scratch, ev);
    added->cause = arena_copy(&l->arena, buf_bytes(&l->scratch));
    return 0;
}

bool pending_log_is_event_output(struct run *r, const struct plan_node *n)
{
    if (r->pending->event_outputs == NULL)
        r->pending->event_outputs = plan_event_outputs(r->plan);
    return r->pending->event_outputs[n - r->plan->nodes];
}

// Moves the waiting changes of tables to the list. A failure is stored as a change of the table -1.
static void take_changes(struct run *r)
{
    struct pending_log *l = r->pending;
    struct tables *t = r->store->tables;
    struct pending_row_change x = {.scope = l->scope};
    int rc = r->watches && !r->closing && r->probe == 0;

    x.scope.only_rows = x.scope.only_rows || x.scope.drops;
    x.scope.drops = false;
    while (rc == 1 && (rc = t->ops->next_change(t, r->arena, &x.change, &l->change_failure)) != 0) {
        if (rc < 0) {
            l->change_failure.code = rc;
            x.change.table = -1;
        }
        run_undo_bytes(r, &l->n_changes, sizeof l->n_changes);
        ARRAY_PUSH(l->changes, l->n_changes, l->cap_changes, x);
    }
}

static void change_scope(struct run *r, struct pending_scope next)
{
    struct pending_log *l = r->pending;

    take_changes(r);
    if (l->scope.drops)
        outputs_undo(&r->out, l->scope_outputs);
    if (l->scope.drops && r->deliveries != NULL)
        r->deliveries->n = l->scope_deliveries;
    if (l->scope.is_published || next.is_published)
        r->out.is_published = next.is_published || l->is_published_retry;
    l->scope = next;
    l->scope_outputs = outputs_mark(&r->out);
    l->scope_deliveries = r->deliveries != NULL ? r->deliveries->n : 0;
}

int pending_begin(struct operator *o, const struct pending_item *x, struct pending_scope *outer,
                  struct err *e)
{
    struct pending_log *l = o->run->pending;
    struct pending_scope own = {.retimes = x->kind != PENDING_RECORD && x->kind != PENDING_WINDOW};
    int rc = x->kind > PENDING_RECORD ? check_firing_bound(o, x, e) : 0;

    if (rc == 0 && x->kind != PENDING_WINDOW)
        rc = take_mark(o, x, e);
    *outer = l->scope;
    if (logs(o)) {
        own.firing = l->n + 1;
        (void)add_event(
            o, (struct pending_event){.what = PENDING_FIRED, .item = *x, .owner = own.firing});
    }
    own.drops = rc == 1 && x->kind != PENDING_RECORD;
    own.is_published = rc == 1 && x->kind == PENDING_RECORD;
    // A record is suppressed beyond the firing bound only if its time has changed.
    if (own.is_published) {
        struct store *s = o->run->store;
        int64_t until = INT64_MAX;

        rc = s->ops->number_get(s, NUMBER(SUPPRESSED_UNTIL, o->node->id, 0), &until, e);
        own.retimes = x->at > until;
    }
    change_scope(o->run, own);
    return rc < 0 ? rc : 0;
}

bool pending_allow_rows(struct operator *o, struct pending_scope *outer)
{
    *outer = o->run->pending->scope;
    if (outer->drops)
        change_scope(o->run, (struct pending_scope){.only_rows = true, .retimes = outer->retimes});
    return outer->drops;
}

void pending_end(struct operator *o, struct pending_scope outer)
{
    if (logs(o))
        (void)add_event(o, (struct pending_event){.what = PENDING_RETURNED, .owner = outer.firing});
    change_scope(o->run, outer);
    if (*pending_mode(o) == MODE_NEAR_SUPPRESSED && !is_suppressed(outer) && o->run->closing)
        flag_neighbours(o->run);
}

// Enters a scope again, so that its firing owns the outputs that follow.
static void resume_scope(struct run *r, struct pending_scope scope)
{
    if (scope.firing != r->pending->scope.firing)
        (void)add_event(r->ops[0],
                        (struct pending_event){.what = PENDING_RETURNED, .owner = scope.firing});
    change_scope(r, scope);
}

int pending_log_next_change(struct run *r, size_t i, struct table_change *out, struct err *e)
{
    struct pending_log *l = r->pending;

    take_changes(r);
    if (i == l->n_changes)
        return 0;
    *out = l->changes[i].change;
    if (out->table < 0)
        return err_forward(e, l->change_failure.code, &l->change_failure);
    resume_scope(r, l->changes[i].scope);
    return 1;
}

void pending_log_end_changes(struct run *r, struct pending_scope outer)
{
    resume_scope(r, outer);
    r->pending->n_changes = 0;
}

const struct pending_event *pending_log_owner(const struct pending_log *l, bool delivery, size_t i)
{
    size_t low = 0, high = l->n; // the events before `low` precede the output

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct pending_event *x = &l->events[middle];

        if ((delivery ? x->n_deliveries : x->n_outputs) <= i)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 && l->events[low - 1].owner != 0 ? &l->events[l->events[low - 1].owner - 1]
                                                    : NULL;
}
