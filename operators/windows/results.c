// SPDX-License-Identifier: Apache-2.0
#include "operators/windows/results.h"

#include "operators/support/cells.h"
#include "operators/cache/groupkey.h"
#include "operators/operators.h"
#include "operators/cache/pack.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/engine/deploy/pending_items.h"
#include "runtime/plan/plan_names.h"
#include "runtime/record/timestamp.h"

#include <strings.h>

// --- open and close ---

// Returns the name of a part of the key in the state rows, which may be those of a table.
static const char *key_name(const struct results *r, int i)
{
    const struct plan_node *node = r->op->node;

    if (r->fused)
        return (const char *)r->names[i].p;
    return node->n_key_names > 0 ? node->key_names[i] : "key";
}

static void open_names(struct results *r)
{
    const struct plan_node *node = r->op->node;
    const char **keys = plan_key_fields(node, &r->names_arena);
    int n = 0;

    r->n_key = node->n_key_names > 0 ? node->n_key_names : 1;
    r->names = heap_zalloc((size_t)(r->n_key + 2 + r->f.n) * sizeof(*r->names));
    for (int i = 0; i < r->n_key; i++)
        r->names[n++] = bytes_str(keys[i]);
    r->names[n++] = BYTES_LIT("window_start");
    r->names[n++] = BYTES_LIT("window_end");
    for (int i = 0; i < r->f.n; i++)
        r->names[n++] = node->aggregate.aggs[i].name;
    r->n_fields = n;
}

// Returns the type of a column that stores different keys as one value, and else LOGICAL_ANY.
static enum logical converting_type(const char *type)
{
    if (strncasecmp(type, "decimal", strlen("decimal")) == 0)
        return LOGICAL_DECIMAL;
    if (strncasecmp(type, "time", strlen("time")) == 0)
        return LOGICAL_TIME;
    if (strcasecmp(type, "real") == 0 || strcasecmp(type, "number") == 0)
        return LOGICAL_REAL;
    return strcasecmp(type, "blob") == 0 ? LOGICAL_BLOB : LOGICAL_ANY;
}

static void keep_scales(struct results *r, int part)
{
    if (r->key_scales == NULL)
        r->key_scales = arena_zalloc(&r->names_arena, (size_t)r->n_key * sizeof *r->key_scales);
    r->key_scales[part] = KEY_KEEPS_SCALE;
    r->spellings.merges_scales = true;
}

static void open_key_columns(struct results *r)
{
    struct tables *t = run_tables(r->op->run);
    const struct plan_node *node = r->op->node;
    const char *const *names, *const *types;
    int n = t->ops->columns(t, node->aggregate.table, &names, &types);
    enum logical *columns = arena_alloc(&r->names_arena, (size_t)r->n_key * sizeof *columns);
    bool may_convert = node->aggregate.window.kind != WINDOW_SESSION &&
                       !(node->retracts && node->aggregate.ttl_ms > 0);

    for (int i = 0; i < r->n_key; i++) {
        int c = n > 0 ? column_find(names, n, r->names[i]) : -1;
        bool is_any = c >= 0 && strcasecmp(types[c], "any") == 0;

        r->typed_keys = r->typed_keys || !is_any;
        columns[i] = c < 0 ? LOGICAL_ANY : converting_type(types[c]);
        if (columns[i] == LOGICAL_BLOB)
            base64_columns_watch_key(&r->base64, r->op, i, r->names[i]);
        if (may_convert && columns[i] != LOGICAL_ANY)
            r->key_columns = columns;
        else if (columns[i] != LOGICAL_ANY || is_any)
            key_spellings_watch(&r->spellings, r->op, r->n_key, i, columns[i]);
        else if (c >= 0 && strcasecmp(types[c], "json") == 0)
            key_spellings_watch(&r->spellings, r->op, r->n_key, i, LOGICAL_JSON);
        if (node->retracts && c >= 0 && columns[i] == LOGICAL_ANY)
            keep_scales(r, i);
    }
}

static int open_collations(struct results *r, struct err *e)
{
    struct tables *t = run_tables(r->op->run);

    for (int i = 0; i < r->n_key && t->ops->collation != NULL; i++) {
        const char *collation = NULL;
        int rc = t->ops->collation(t, r->op->node->aggregate.table, key_name(r, i), &r->names_arena,
                                   &collation, e);

        if (rc < 0)
            return rc;
        key_spellings_collate(&r->spellings, r->op, r->n_key, i, collation);
    }
    return 0;
}

static int open_state(struct results *r, struct err *e)
{
    const struct plan_node *node = r->op->node;
    struct states *states = run_states(r->op->run);
    bool last = node->aggregate.window.kind == WINDOW_LAST; // has its rows elsewhere
    bool session = node->aggregate.window.kind == WINDOW_SESSION;
    const char **keys = heap_zalloc((size_t)(r->n_key + 1) * sizeof(*keys));
    const char **columns = heap_zalloc((size_t)(r->f.n + 1) * sizeof(*columns));
    struct arena names;
    struct state_spec spec = {.id = node->id,
                              .table = node->aggregate.table,
                              .windowed = node->aggregate.window.kind != WINDOW_NONE,
                              .key_names = keys,
                              .n_key = r->n_key,
                              .columns = columns,
                              .n_columns = r->f.n,
                              .n_prefix = session ? r->n_key : 0,
                              .by_key = session,
                              .ttl_ms = node->aggregate.ttl_ms > 0 ? node->aggregate.ttl_ms : 0};
    int rc;

    arena_init(&names);
    for (int i = 0; i < r->n_key; i++)
        keys[i] = key_name(r, i);
    for (int i = 0; i < r->f.n; i++)
        columns[i] = (const char *)arena_copy(&names, node->aggregate.aggs[i].name).p;
    rc = last ? 0 : states->ops->open(states, &spec, &r->state, e);
    arena_deinit(&names);
    heap_free(keys);
    heap_free(columns);
    return rc;
}

int results_open(struct results *r, struct operator *o, struct err *e)
{
    r->op = o;
    r->spellings.op = o;
    r->pending_mode = pending_mode(o);
    r->fused = o->node->aggregate.table >= 0;
    arena_init(&r->arena);
    arena_init(&r->names_arena);
    functions_open(&r->f, o);
    open_names(r);
    if (r->fused)
        open_key_columns(r);
    // Like a real column, our own state has one row for all scales, but a float is another group.
    for (int i = 0; i < r->n_key && !r->fused; i++)
        key_spellings_watch(&r->spellings, o, r->n_key, i, LOGICAL_REAL);

    int rc = open_state(r, e);

    return rc == 0 && r->fused ? open_collations(r, e) : rc;
}

void results_close(struct results *r)
{
    functions_close(&r->f);
    key_spellings_close(&r->spellings);
    base64_columns_close(&r->base64);
    heap_free(r->names);
    buf_deinit(&r->key);
    buf_deinit(&r->blob);
    buf_deinit(&r->item);
    if (r->op == NULL)
        return;
    arena_deinit(&r->arena);
    arena_deinit(&r->names_arena);
}

void results_conditions(const struct results *r, struct diagnostics *out)
{
    condition_list(&r->base64.warning, out);
    condition_list(&r->spellings.warning, out);
}

// --- keys ---

static struct value event_key(const struct results *r, struct value *parts, struct arena *a)
{
    struct value_array *array;

    if (r->n_key == 1)
        return parts[0];
    array = arena_alloc(a, sizeof(*array));
    *array = (struct value_array){.n = (size_t)r->n_key, .items = parts};
    return (struct value){.type = VALUE_ARRAY, .array = array};
}

// Converts a part as its column does. A part that the column refuses stays a key of its own.
static struct value as_stored(enum logical column, struct value v, struct arena *a)
{
    struct timestamp t;
    struct decimal d;

    if (column == LOGICAL_DECIMAL && v.type != VALUE_DECIMAL && value_decimal(&v, &d) == 0)
        return value_of_decimal(d);
    if (column == LOGICAL_TIME && v.type == VALUE_INT)
        return value_int(key_time_of(v.i));
    if (column == LOGICAL_TIME && timestamp_of(&v, &t))
        return v.type != VALUE_TEXT && t.nanos == 0 ? value_int(key_time_of(t.ms))
                                                    : timestamp_key(t, a);
    if (column == LOGICAL_REAL && v.type == VALUE_DECIMAL) {
        struct value f = value_float(decimal_to_float(value_as_decimal(&v)));

        return value_eq(&v, &f, a) ? f : v;
    }
    if (column == LOGICAL_BLOB && v.type == VALUE_TEXT)
        v.type = VALUE_BYTES;
    return v;
}

// Encodes the parts as their columns convert them. Not inlined, so that results_encode can be.
static __attribute__((noinline)) int encode_as_stored(struct results *r, const struct value *parts,
                                                      struct err *e)
{
    int rc = 0;

    for (int i = 0; i < r->n_key && rc == 0; i++) {
        struct value stored = as_stored(r->key_columns[i], parts[i], &r->arena);

        rc = group_key_encode(&r->key, &stored, 1, e);
    }
    return rc;
}

int results_encode(struct results *r, const struct value *parts, struct err *e)
{
    buf_clear(&r->key);
    return r->key_columns == NULL ? group_key_encode(&r->key, parts, r->n_key, e)
                                  : encode_as_stored(r, parts, e);
}

bool results_stored_key(const struct results *r, const struct value *key, struct arena *a,
                        struct value *out)
{
    const struct value *parts;

    if (r->key_columns == NULL || group_key_parts(key, &parts) != r->n_key)
        return false;

    struct value *stored = arena_alloc(a, (size_t)r->n_key * sizeof *stored);

    for (int i = 0; i < r->n_key; i++)
        stored[i] = as_stored(r->key_columns[i], parts[i], a);
    *out = event_key(r, stored, a);
    return true;
}

// Looks for keys that need a warning. It is not inlined, so that results_key can be.
static __attribute__((noinline)) void watch_key(struct results *r, const struct event *ev,
                                                const struct value *parts)
{
    for (int i = 0; i < r->n_key; i++)
        if (key_may_be_bit(&parts[i]))
            key_spellings_note_bit(&r->spellings, i, &parts[i]);
    if (r->base64.watched != NULL) {
        struct event copy = *ev;

        base64_columns_note(&r->base64, r->op, &copy);
    }
}

int results_key(struct results *r, const struct event *ev, const struct value **parts,
                struct err *e)
{
    int n = group_key_parts(&ev->key, parts);

    if (n == 0)
        return err_set(e, LEAT_EKEY, "a record without a key belongs to no group: use :by");
    if (n != r->n_key)
        return err_set(e, LEAT_EKEY, "the key has %d part%s instead of %d", n, plural(n), r->n_key);
    if (n > 1 || key_may_be_bit(*parts) || r->base64.watched != NULL)
        watch_key(r, ev, *parts);
    return results_encode(r, *parts, e);
}

int results_exact(struct results *r, const struct value *parts, struct err *e)
{
    bool keep = r->typed_keys || !group_key_is_exact(parts, r->n_key);
    int rc = 0;

    key_spellings_note(&r->spellings, parts);
    buf_clear(&r->blob);
    for (int i = 0; i < r->n_key && rc == 0 && keep; i++)
        rc = pack_value(&r->blob, &parts[i], e);
    return rc;
}

void results_parts(const struct results *r, struct bytes key, struct bytes exact,
                   struct value *parts, struct arena *a)
{
    if (exact.n == 0) {
        group_key_decode(key, parts, r->n_key, a);
        return;
    }
    for (int i = 0; i < r->n_key; i++) {
        int rc = unpack_value(&exact, &parts[i]);

        ASSERT(rc == 0);
    }
}

// In a state table of our own the columns hold the plain number, so that equal keys are one row.
struct value *results_row_parts(struct results *r, struct bytes key, struct bytes exact)
{
    struct value *parts = arena_alloc(&r->arena, (size_t)(r->n_key + 1) * sizeof(*parts));

    results_parts(r, key, r->fused ? exact : BYTES_NULL, parts, &r->arena);
    return parts;
}

void results_pack_exact(const struct results *r, struct bytes exact, struct buf *out)
{
    pack_u8(out, exact.n == 0 ? 0 : (uint8_t)r->n_key);
    buf_append_bytes(out, exact);
}

// Tests whether a part that is stored without `exact` has the notation of an integer. Under nocase,
// a string has the notation of its letters instead.
static bool is_plain_if_exact(const struct results *r, int part)
{
    return !r->typed_keys && !r->spellings.parts[part].ignores_case;
}

int results_unpack_exact(struct results *r, struct bytes *in, struct value *parts,
                         struct bytes *exact)
{
    struct value part = value_int(0); // stands for the parts of a key without decimals
    uint8_t n;
    int rc = unpack_u8(in, &n);

    if (rc < 0 || (n != 0 && n != r->n_key))
        return LEAT_ECORRUPT;
    *exact = *in;
    for (int i = 0; i < r->n_key && rc == 0; i++) {
        struct value *v = n > 0 && parts != NULL ? &parts[i] : &part;

        rc = n > 0 ? unpack_value(in, v) : 0;
        if (rc == 0 && (n > 0 || is_plain_if_exact(r, i)))
            key_spellings_note_part(&r->spellings, i, v);
        if (rc == 0 && n > 0 && v->type == VALUE_BOOL)
            key_spellings_note_bit(&r->spellings, i, v);
    }
    exact->n -= in->n;
    return rc;
}

int results_sampled(struct results *r, const struct state_key *k, struct bytes exact)
{
    const struct value *parts = exact.n == 0 && !r->typed_keys ? k->parts : NULL;

    for (int i = 0; parts != NULL && i < r->n_key; i++) // a boolean would have been in `exact`
        key_spellings_note_bit(&r->spellings, i, &parts[i]);
    return key_spellings_sampled(&r->spellings, parts);
}

// --- results ---

struct event results_event(struct results *r, struct value *parts, const void *acc, int64_t start,
                           int64_t end, struct arena *a)
{
    struct value_object *obj = arena_alloc(a, sizeof(*obj));
    struct event ev = {.partition = -1, .offset = -1, .time = end - 1, .timestamp = end - 1};
    int i = r->n_key;

    obj->n = (size_t)r->n_fields;
    obj->names = r->names;
    obj->values = arena_alloc(a, (size_t)r->n_fields * sizeof(*obj->values));
    memcpy(obj->values, parts, (size_t)r->n_key * sizeof(*parts));
    obj->values[i++] = value_int(start);
    obj->values[i++] = value_int(end);
    functions_results(&r->f, acc, obj->values + i, a);
    ev.key = event_key(r, parts, a);
    view_of(&ev.view, NULL, (struct value){.type = VALUE_OBJECT, .object = obj}, a);
    return ev;
}

int results_count_late(struct results *r, struct event *ev, int64_t end, struct err *e)
{
    return pending_count_late(r->op, &(struct pending_item){.kind = PENDING_WINDOW, .at = end}, ev,
                              e);
}

int results_emit_final(struct results *r, struct event *ev, int64_t start, struct err *e)
{
    if (*r->pending_mode == 0)
        return operator_emit(r->op, OUT_FINAL, ev, e);

    struct pending_item item = pending_window(&ev->key, start, ev->time + 1, &r->item);

    return pending_emit(r->op, &item, OUT_FINAL, ev, e);
}

struct value results_row(struct results *r, struct value *parts, const void *acc, int64_t start,
                         int64_t end)
{
    return results_row_in(r, parts, acc, start, end, run_arena(r->op->run));
}

// Without windows the row has no bounds.
struct value results_row_in(struct results *r, struct value *parts, const void *acc, int64_t start,
                            int64_t end, struct arena *a)
{
    struct event ev = results_event(r, parts, acc, start, end, a);
    struct value row = value_copy(&ev.view.root, a);
    struct value_object *shown = arena_alloc(a, sizeof(*shown));
    size_t key = (size_t)r->n_key, rest = (size_t)r->f.n;

    if (r->op->node->aggregate.window.kind != WINDOW_NONE)
        return row;
    *shown = *row.object;
    memmove(shown->names + key, shown->names + key + 2, rest * sizeof(*shown->names));
    memmove(shown->values + key, shown->values + key + 2, rest * sizeof(*shown->values));
    shown->n -= 2;
    return (struct value){.type = VALUE_OBJECT, .object = shown};
}

// The key that names the row of a window: the group's parts, then the window's start.
static int row_key(const struct results *r, const struct value *parts, const struct value *row,
                   struct arena *a, struct bytes *out, struct err *e)
{
    struct value_array array = {.n = (size_t)r->n_key + 1};
    struct value key = {.type = VALUE_ARRAY, .array = &array}, *items;
    struct buf packed = BUF_EMPTY;
    int rc;

    items = arena_alloc(a, array.n * sizeof(*items));
    memcpy(items, parts, (size_t)r->n_key * sizeof(*parts));
    items[r->n_key] = row->object->values[r->n_key];
    array.items = items;
    rc = value_key_bytes(&key, &packed, e);
    if (rc == 0)
        *out = arena_copy(a, buf_bytes(&packed));
    buf_deinit(&packed);
    return rc;
}

int results_changed(struct results *r, const struct event *cause, struct value *parts,
                    const struct value *old, const struct value *row, struct err *e)
{
    struct arena *a = run_arena(r->op->run);
    struct event ev = *cause;
    struct view before;
    int rc = 0;

    if (value_same(old, row, a))
        return 0;
    ev.key = event_key(r, parts, a);
    ev.key_raw = BYTES_NULL;
    if (r->op->node->aggregate.window.kind != WINDOW_NONE)
        rc = row_key(r, parts, value_is_nil(row) ? old : row, a, &ev.key_raw, e);
    if (rc < 0)
        return rc;
    ev.headers = NULL;
    ev.n_headers = 0;
    view_of(&ev.view, NULL, *row, a);
    view_of(&before, NULL, *old, a);
    ev.old = &before;
    return operator_emit(r->op, OUT_CHANGES, &ev, e);
}
