// SPDX-License-Identifier: Apache-2.0
//
// dedupe: passes on the first record with an id and drops the others, up to the first one's event
// time plus `within`. A record that is later, or arrives when the watermark is later, is the first
// again. An id that is nil is an error of class `key`.
//
// Each remembered id has a state row (bucket, id) -> time of the first record. A bucket is a span
// of event time at least as long as `within`, so a lookup only has to try the few buckets that have
// not expired. Expired buckets are deleted in slices, faster than rows are written. Results do not
// depend on that, because a row's time is always compared with the watermark.
//
//   record     the id in memory, else in the rows of each bucket; noted, undone if the record fails
//   flush      what is new is written once, in key order; some expired rows are deleted
//   abort      everything is forgotten and found again in state
#include "operators/cache/groupkey.h"
#include "operators/cache/key_spellings.h"
#include "operators/cache/pack.h"
#include "operators/cache/state_rowcache.h"
#include "operators/support/cells.h"
#include "operators/operators.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/plan_key_flow.h"
#include "runtime/plan/plan_passes.h"

struct dedupe_settings {
    struct plan_field *by; // the parts of the id
    int n;
    int64_t within_ms; // an id is remembered until the watermark is past its time plus this
};

static const struct dedupe_settings *settings_of(const struct plan_node *n)
{
    return n->settings;
}

#define BUCKET_MIN_MS (INT64_C(3600) * 1000)
#define SLICE_ROWS 500

// An id in memory.
struct seen {
    struct value part; // the id as it is in its row; points to `text`
    struct cached cached;
    bool stored;         // the id has a row
    int64_t stored_time; // the time in the id's row, which also tells the row's bucket
    int64_t bucket;      // during the flush: the bucket that the new row goes into
    struct seen_now {
        int64_t time;  // event time of the record that was passed on
        int64_t there; // whether a record with the id was passed on at all
    } now;             // what a record changes and undo restores
    uint8_t text[];
};

struct dedupe {
    struct operator op;
    struct state *state;
    int64_t bucket_ms;
    bool known;       // `buckets` has been read from the state
    int64_t *buckets; // starts of the buckets that have rows, ascending
    size_t n_buckets, cap_buckets;
    struct rowcache cache; // holds struct seen
    struct buf id;         // the encoded id of the current record; scratch during the flush
    struct arena arena;
    struct key_spellings spellings;
};

static int64_t bucket_of(const struct dedupe *d, int64_t t)
{
    int64_t rest = t % d->bucket_ms;

    return t - (rest < 0 ? rest + d->bucket_ms : rest);
}

// Whether the time of a record, or the watermark, is past t + within.
static bool is_over(const struct dedupe *d, int64_t t, int64_t time)
{
    int64_t end;

    return !__builtin_add_overflow(t, settings_of(d->op.node)->within_ms, &end) &&
           operator_forgets_by(&d->op, time) > end;
}

static bool is_bucket_over(const struct dedupe *d, int64_t start, int64_t watermark)
{
    int64_t end;

    return !__builtin_add_overflow(start + d->bucket_ms - 1, settings_of(d->op.node)->within_ms,
                                   &end) &&
           watermark > end;
}

static int dedupe_open(struct operator *o, struct err *e)
{
    static const char *const names[] = {"id"};
    struct dedupe *d = (struct dedupe *)o;
    struct states *states = run_states(o->run);
    struct state_spec spec = {
        .id = o->node->id, .table = -1, .windowed = true, .key_names = names, .n_key = 1};
    int64_t within = settings_of(o->node)->within_ms;

    d->spellings.op = o;
    d->bucket_ms = within > BUCKET_MIN_MS ? within : BUCKET_MIN_MS;
    arena_init(&d->arena);
    return states->ops->open(states, &spec, &d->state, e);
}

// --- what is in memory ---

static struct seen *seen_of(struct cached *c)
{
    return container_of(c, struct seen, cached);
}

static size_t seen_bytes(const struct seen *s)
{
    return sizeof(*s) + s->part.s.n + 2 * 16; // the allocator's share of this block and the key's
}

static void seen_free(void *owner, struct cached *c)
{
    struct dedupe *d = owner;

    d->cache.bytes -= seen_bytes(seen_of(c));
    heap_free(seen_of(c));
}

static bool is_unwritten(const struct seen *s)
{
    return s->now.there && !(s->stored && s->stored_time == s->now.time);
}

// An id with a row was passed on, and the flush will find an id that differs from its row.
static bool seen_is_sound(const struct seen *s)
{
    return (!s->stored || s->now.there) && (!is_unwritten(s) || s->cached.listed);
}

static void forget_ids(struct dedupe *d)
{
    rowcache_clear(&d->cache, seen_free, d);
}

static void bucket_add(struct dedupe *d, int64_t start)
{
    size_t i = d->n_buckets;

    while (i > 0 && d->buckets[i - 1] > start)
        i--;
    if (i > 0 && d->buckets[i - 1] == start)
        return;
    ARRAY_RESERVE(d->buckets, d->cap_buckets, d->n_buckets + 1);
    memmove(d->buckets + i + 1, d->buckets + i, (d->n_buckets - i) * sizeof(*d->buckets));
    d->buckets[i] = start;
    d->n_buckets++;
}

// One look for each bucket there is: the rows are ordered by it.
static int read_buckets(struct dedupe *d, struct err *e)
{
    const struct states_ops *ops = run_states(d->op.run)->ops;
    int64_t from = INT64_MIN, found;
    int rc;

    d->n_buckets = 0;
    while ((rc = ops->first(d->state, from, INT64_MAX, &found, e)) == 1) {
        bucket_add(d, found);
        from = found + 1;
    }
    d->known = rc == 0;
    return rc;
}

// --- a record ---

static int encode_id(struct dedupe *d, struct event *ev, struct value *part, struct err *e)
{
    const struct plan_node *n = d->op.node;
    struct value *parts =
        arena_alloc(run_arena(d->op.run), (size_t)settings_of(n)->n * sizeof(*parts));
    int rc = 0;

    for (int i = 0; i < settings_of(n)->n && rc == 0; i++) {
        rc = key_eval(&d->op, &settings_of(n)->by[i].expr, ev, &parts[i], e);
        if (rc == 0 && value_is_nil(&parts[i]))
            rc = err_set(e, LEAT_EKEY, "the id to dedupe by is nil");
    }
    buf_clear(&d->id);
    for (int i = 0, at = 0; i < settings_of(n)->n && rc == 0; i++) {
        const struct value *items; // several for $key after a :by with several parts
        int n_items = group_key_parts(&parts[i], &items);

        for (int k = 0; k < n_items; k++, at++)
            if (key_may_be_bit(&items[k]))
                key_spellings_note_bit(&d->spellings, at, &items[k]);
        rc = group_key_encode(&d->id, items, n_items, e);
    }
    if (rc == 0)
        operator_touch(&d->op, &(struct value){.type = VALUE_BYTES, .s = buf_bytes(&d->id)},
                       TOUCH_ORDER | TOUCH_DEFERS);
    if (settings_of(n)->n == 1 && rc == 0 && parts[0].type == VALUE_TEXT)
        *part = parts[0];
    else
        *part = (struct value){.type = VALUE_BYTES, .s = buf_bytes(&d->id)};
    return rc;
}

static int find_row(struct dedupe *d, struct seen *s, struct err *e)
{
    const struct states_ops *ops = run_states(d->op.run)->ops;
    struct value id = {.type = VALUE_BYTES, .s = buf_bytes(&d->id)};
    int64_t watermark = d->op.watermark;
    struct bytes blob;
    int rc = 0;

    if (d->op.has_parked && operator_defers(&d->op, &id, INT64_MAX, INT64_MAX))
        watermark = operator_purges_by(&d->op); // a parked record will use what is cached here
    arena_reset(&d->arena);
    for (size_t i = d->n_buckets; i-- > 0 && rc == 0;) {
        struct state_key k = {.window = d->buckets[i], .parts = &s->part};

        rc = is_bucket_over(d, k.window, watermark) ? 0
                                                    : ops->get(d->state, &k, &d->arena, &blob, e);
    }
    if (rc <= 0)
        return rc;
    if (unpack_i64(&blob, &s->stored_time) < 0)
        return err_set(e, LEAT_ECORRUPT, "a state row of %s cannot be read", d->op.node->id);
    s->stored = true;
    s->now = (struct seen_now){.time = s->stored_time, .there = true};
    return 0;
}

static int find(struct dedupe *d, const struct value *part, struct seen **out, struct err *e)
{
    struct bytes id = buf_bytes(&d->id);
    struct cached *c = rowcache_find(&d->cache, id);
    struct seen *s;
    int rc;

    if (c != NULL) {
        *out = seen_of(c);
        return 0;
    }
    s = heap_alloc(sizeof(*s) + part->s.n);
    *s = (struct seen){.part = *part};
    s->part.s.p = memcpy(s->text, part->s.p, part->s.n);
    rc = find_row(d, s, e);
    if (rc < 0) {
        heap_free(s);
        return rc;
    }
    d->cache.bytes += seen_bytes(s);
    rowcache_add(&d->cache, id, &s->cached);
    *out = s;
    return 0;
}

static void remember(struct dedupe *d, struct seen *s, int64_t time)
{
    run_undo_bytes(d->op.run, &s->now, sizeof(s->now));
    s->now = (struct seen_now){.time = time, .there = true};
    rowcache_list(&d->cache, &s->cached);
    horizon_note(&d->op, MARK_OLDEST, time);
}

static int64_t dedupe_horizon(const struct operator *o, int input)
{
    (void)input;
    return horizon_of_expiry(o, MARK_OLDEST, settings_of(o->node)->within_ms);
}

// Tests whether a record may count as the first only because the watermark has passed it. An
// expired id is certain to be found until its whole bucket has expired.
static bool may_be_forgotten(const struct dedupe *d, const struct seen *s, int64_t time)
{
    int64_t since = add_saturated(time, -settings_of(d->op.node)->within_ms);

    return (s->now.there && s->now.time >= since) ||
           (since > INT64_MIN + d->bucket_ms &&
            is_bucket_over(d, bucket_of(d, since), d->op.watermark));
}

// Only reports whether there are stored ids, because their encoding does not tell true from 1.
static int sample_ids(void *arg, struct err *e)
{
    struct dedupe *d = arg;

    (void)e;
    return d->n_buckets == 0 ? 0 : key_spellings_sampled(&d->spellings, NULL);
}

static int dedupe_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct dedupe *d = (struct dedupe *)o;
    struct value part;
    struct seen *s;
    int rc = d->known ? 0 : read_buckets(d, e);

    (void)input;
    if (rc == 0 && !d->spellings.has_started)
        rc = key_spellings_start(&d->spellings, sample_ids, d, e);
    if (rc == 0)
        rc = encode_id(d, ev, &part, e);
    if (rc == 0)
        rc = find(d, &part, &s, e);
    if (rc != 0)
        return rc;
    DEBUG_ASSERT(seen_is_sound(s));
    bool is_duplicate = s->now.there && !is_over(d, s->now.time, ev->time);

    if (o->late != ON_TIME && (is_duplicate || !may_be_forgotten(d, s, ev->time)))
        horizon_state_is_intact(o, ev);
    if (is_duplicate)
        return 0;
    remember(d, s, ev->time);
    return operator_emit(o, OUT_MAIN, ev, e);
}

// --- end of step ---

static int in_row_order(const void *a, const void *b)
{
    const struct seen *x = seen_of(*(struct cached *const *)a);
    const struct seen *y = seen_of(*(struct cached *const *)b);

    if (x->bucket != y->bucket)
        return x->bucket < y->bucket ? -1 : 1;
    if (x->part.type != y->part.type)
        return x->part.type == VALUE_TEXT ? -1 : 1;
    return bytes_cmp(x->part.s, y->part.s);
}

static int del(struct dedupe *d, int64_t bucket, const struct value *part, struct err *e)
{
    struct state_key k = {.window = bucket, .parts = part};

    return run_states(d->op.run)->ops->del(d->state, &k, e);
}

// Gives each listed id its bucket to sort by, and deletes the old rows of ids that came again.
static int prepare_dirty(struct dedupe *d, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < d->cache.n_dirty && rc == 0; i++) {
        struct seen *s = seen_of(d->cache.dirty[i]);

        s->bucket = bucket_of(d, s->now.time);
        if (s->stored && is_unwritten(s))
            rc = del(d, bucket_of(d, s->stored_time), &s->part, e);
    }
    return rc;
}

static int put_dirty(struct dedupe *d, struct err *e)
{
    const struct states_ops *ops = run_states(d->op.run)->ops;
    int rc = prepare_dirty(d, e);

    rowcache_sort(&d->cache, in_row_order);
    for (size_t i = 0; i < d->cache.n_dirty && rc == 0; i++) {
        struct seen *s = seen_of(d->cache.dirty[i]);
        struct state_key k = {.window = s->bucket, .parts = &s->part, .fresh = !s->stored};

        if (!is_unwritten(s)) // the record that listed the id has failed
            continue;
        buf_clear(&d->id);
        pack_i64(&d->id, s->now.time);
        rc = ops->put(d->state, &k, NULL, buf_bytes(&d->id), e);
        bucket_add(d, k.window);
        s->stored = true;
        s->stored_time = s->now.time;
    }
    rowcache_unlist_all(&d->cache);
    return rc;
}

struct slice {
    struct dedupe *d;
    struct value parts[SLICE_ROWS];
    int n;
};

static int slice_row(void *arg, const struct state_key *k, struct bytes blob)
{
    struct slice *s = arg;

    (void)blob;
    s->parts[s->n++] = value_copy(&k->parts[0], &s->d->arena);
    return s->n == SLICE_ROWS;
}

// Deletes some rows of the first bucket if it has expired. Returns their number, but at least 1
// for an expired bucket.
static int delete_slice(struct dedupe *d, struct err *e)
{
    const struct states_ops *ops = run_states(d->op.run)->ops;
    struct slice s = {.d = d};
    int64_t start;
    int rc;

    if (d->n_buckets == 0 || !is_bucket_over(d, d->buckets[0], operator_purges_by(&d->op)))
        return 0;
    start = d->buckets[0];
    arena_reset(&d->arena);
    rc = ops->scan(d->state, start, start + 1, slice_row, &s, e);
    if (rc < 0)
        return rc;
    if (rc == 0)
        memmove(d->buckets, d->buckets + 1, --d->n_buckets * sizeof(*d->buckets));
    rc = 0;
    for (int i = 0; i < s.n && rc == 0; i++)
        rc = del(d, start, &s.parts[i], e);
    if (rc == 0 && s.n > 0)
        forget_ids(d); // their rows are gone
    return rc < 0 ? rc : (int)max_i64(s.n, 1);
}

static int dedupe_flush(struct operator *o, struct err *e)
{
    struct dedupe *d = (struct dedupe *)o;
    int64_t left = 1 + 2 * (int64_t)d->cache.n_dirty;
    int rc = d->known ? put_dirty(d, e) : 0;

    rc = rc < 0 ? rc : key_spellings_flush(&d->spellings, e);
    while (rc >= 0 && d->known && left > 0 && (rc = delete_slice(d, e)) > 0)
        left -= rc;
    return rc < 0 ? rc : 0;
}

static size_t dedupe_held(struct operator *o)
{
    return ((struct dedupe *)o)->cache.bytes;
}

static void dedupe_shrink(struct operator *o, size_t bytes)
{
    struct dedupe *d = (struct dedupe *)o;
    struct cached *c;

    while (d->cache.bytes > bytes && (c = rowcache_evict(&d->cache)) != NULL)
        seen_free(d, c);
}

static void dedupe_aborted(struct operator *o)
{
    struct dedupe *d = (struct dedupe *)o;

    forget_ids(d);
    key_spellings_aborted(&d->spellings);
    d->known = false;
}

static void dedupe_conditions(const struct operator *o, struct diagnostics *out)
{
    condition_list(&((const struct dedupe *)o)->spellings.warning, out);
}

static void dedupe_close(struct operator *o)
{
    struct dedupe *d = (struct dedupe *)o;

    forget_ids(d);
    heap_free(d->buckets);
    buf_deinit(&d->id);
    arena_deinit(&d->arena);
}

static const struct operator_type operator_dedupe = {
    .size = sizeof(struct dedupe),
    .open = dedupe_open,
    .process = dedupe_process,
    .watermark = operator_nothing_due,
    .horizon = dedupe_horizon,
    .due = operator_never_due,
    .flush = dedupe_flush,
    .aborted = dedupe_aborted,
    .held = dedupe_held,
    .shrink = dedupe_shrink,
    .conditions = dedupe_conditions,
    .close = dedupe_close,
};

// --- the word ---

static void dedupe_shape(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    buf_printf(out, "%d,%lld,", settings_of(n)->n, (long long)settings_of(n)->within_ms);
}

static void dedupe_says(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    explain_exprs(settings_of(n)->by, settings_of(n)->n, out);
}

static void dedupe_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    explain_duration(out, "  within ", settings_of(n)->within_ms);
    buf_append_str(out, "  state: 1 row per id seen within");
}

static void dedupe_shard(struct key_flow_step *s)
{
    s->has_keyed_state = false;
    s->has_id_state = true;
    if (key_flow_find(s, settings_of(s->node)->by, settings_of(s->node)->n) < 0)
        s->foreign_key = "`by`";
}

static void dedupe_fields(struct declaring *d)
{
    const struct dedupe_settings *s = d->node->settings;

    for (int i = 0; i < s->n; i++)
        if (!plan_expr_is_key(&s->by[i].expr))
            d->effects->of.order = ORDER_OF_ALL;
}

static enum search_step step_to_changed(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)p, (void)arg;
    if (edge.to->kind != NODE_CHANGES)
        return SEARCH_CONTINUE;
    return edge.to->changes.table < 0 ? SEARCH_FOUND : SEARCH_SKIP;
}

// Tests whether the column is a counter: the job adds to its table, and never overwrites it.
static bool is_running_column(struct plan *p, int table, struct bytes column)
{
    bool has_add = false;

    if (plan_is_key_column(p, table, column))
        return false;
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (plan_node_overwrites(p, n, table, column))
            return false;
        has_add = has_add || plan_node_adds(p, n, table);
    }
    return has_add;
}

// Returns the node whose running result the id is made of, or NULL.
static const struct plan_node *running_result_of(struct plan *p, const struct plan_node *n,
                                                 const struct plan_expr *id)
{
    const struct lineage_origin *x =
        lineage_of_use(p, n, &(struct field_use){.expr = id, .table = -1}, &p->arena);

    if (id->compiled != NULL && expr_reads_old(id->compiled))
        return plan_search_upstream(p, n, step_to_changed, NULL);
    for (; x != NULL; x = x->next) {
        if (x->node->kind != NODE_CHANGES || bytes_is_null(x->field))
            continue;

        int table = x->node->changes.table;

        if (table >= 0 ? is_running_column(p, table, x->field)
                       : plan_node_write(&p->nodes[x->node->inputs[0].node], x->field) != NULL)
            return x->node;
    }
    return NULL;
}

// A blocked record cannot hold an id that depends on the records before it.
static void dedupe_lint(struct plan *p, const struct plan_node *n)
{
    const struct plan_node *running = NULL;

    for (int i = 0; i < settings_of(n)->n && running == NULL; i++)
        running = running_result_of(p, n, &settings_of(n)->by[i].expr);
    if (running != NULL && p->errors.park == PARK_KEY)
        plan_warn(
            p, CODE("dedupe-after-parking"), n->line,
            "in dedupe: the id is a running result of line %d, which is unknown for a record that "
            "a parked one blocks. To drop unchanged results, compare them with $old in a :where",
            running->line)
            ->is_extension = true;
}

static const struct setting settings[] = {
    {SETTING_ARRAY("by", EXPRS, struct dedupe_settings, by, n),
     .flags = SETTING_OWN_HASH | SETTING_QUIET, .default_expr = "$key",
     .about = "The id: one expression or a list of them.",
     .example = ":dedupe { by = { \"customer\", \"type\" }, within = \"1d\" }"},
    {SETTING("within", DURATION, struct dedupe_settings, within_ms),
     .flags = SETTING_REQUIRED | SETTING_POSITIVE | SETTING_ALWAYS | SETTING_QUIET,
     .about = "How long an id is remembered, in event time."},
    {0},
};

const struct word word_dedupe = {
    .name = "dedupe",
    .about = "Passes the first record of each id and drops its duplicates.",
    .example = ":dedupe { by = \"customer\", within = \"1d\" }",
    .settings = settings,
    .size = sizeof(struct dedupe_settings),
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_IMMEDIATE, .for_events = "dedupe is"},
    .effects = {.key = KEY_KEPT, .order = ORDER_OF_KEY, .deletions = DELETIONS_FILTERED,
                .drops_duplicates = true},
    .fields = dedupe_fields,
    .lint = dedupe_lint,
    .shape = dedupe_shape,
    .explain = dedupe_says,
    .details = dedupe_details,
    .shard = dedupe_shard,
    .runs = &operator_dedupe,
};
