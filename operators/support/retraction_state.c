// SPDX-License-Identifier: Apache-2.0
//
// A value in the `rows` table is an item count, then for each item: key, content (may be empty),
// time, offset, partition. A value in `index` is one item's content, time, offset and partition.
#include "operators/support/retraction_state.h"

#include "operators/cache/pack.h"
#include "runtime/base/array.h"
#include "runtime/base/endian.h"
#include "runtime/base/heap.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/editions/recompute_advice.h"

#define ID_PARTS 2 // a source row is identified by its key and, with several sources, its topic
// The `partition` of an item of a materialized view's row, whose `offset` is then the row's hash.
#define OF_VIEW INT32_MIN

// --- open and close ---

static int open_state(struct retraction *s, const char *what, const char *const *names, int n,
                      struct state **out, struct err *e)
{
    struct states *states = run_states(s->op->run);
    struct arena a;
    struct state_spec spec = {.table = -1, .key_names = names, .n_key = n};
    int rc;

    arena_init(&a);
    spec.id = arena_printf(&a, "%s/%s", s->op->node->id, what);
    spec.n_prefix = strcmp(what, "keys") == 0;
    spec.by_key = spec.n_prefix > 0;
    rc = states->ops->open(states, &spec, out, e);
    arena_deinit(&a);
    return rc;
}

static bool reads_several(const struct operator *o)
{
    const struct plan *p = run_plan(o->run);
    int node = (int)(o->node - p->nodes), n = 0;

    for (int i = 0; i < node; i++)
        n += plan_starts_rows(&p->nodes[i]) && plan_rows_reach(p, node, i);
    return n > 1;
}

int retraction_open(struct retraction *s, struct operator *o, const struct retraction_spec *spec,
                    struct err *e)
{
    static const char *const rows[] = {"row", "topic"};
    static const char *const keys[] = {"key", "row", "number", "topic"};
    int64_t late = 0;
    int rc;

    *s = (struct retraction){
        .op = o, .contents = spec->contents, .sorted = spec->sorted, .several = reads_several(o)};
    rc = open_state(s, "rows", rows, 1 + s->several, &s->rows, e);
    if (rc == 0 && spec->indexed)
        rc = open_state(s, "keys", keys, 3 + s->several, &s->index, e);
    if (rc == 0)
        rc = run_has_former_names(o->run, s->rows, e);
    if (rc < 0)
        return rc;
    s->has_legacy = rc > 0;
    rc = run_number_get(o->run, NUMBER(RETRACTS_LATE, o->node->id), &late, e);
    s->began_late = rc > 0 && late > 0;
    return rc < 0 ? rc : 0;
}

void retraction_close(struct retraction *s)
{
    heap_free(s->now);
}

bool retraction_is_unknown(const struct retraction *s)
{
    return s->began_late && s->n_was == 0;
}

int retraction_check(const struct retraction *s, const struct event *row, struct err *e)
{
    if (!retraction_is_unknown(s) || !value_is_nil(&row->view.root))
        return 0;
    return err_set(e, LEAT_EKEY,
                   "cannot retract this deleted row: it may predate the job database's retraction "
                   "state; to rebuild the job, %s",
                   recompute_advice(run_plan(s->op->run)));
}

// --- items ---

void retraction_add(struct retraction *s, const struct event *ev, struct bytes key,
                    struct bytes content)
{
    struct arena *a = run_arena(s->op->run);

    run_undo_bytes(s->op->run, &s->n_now, sizeof(s->n_now));
    ARRAY_RESERVE(s->now, s->cap_now, s->n_now + 1);
    s->now[s->n_now++] = (struct retraction_item){.key = arena_copy(a, key),
                                                  .content = arena_copy(a, content),
                                                  .time = ev->time,
                                                  .offset = ev->offset,
                                                  .partition = ev->partition};
}

void retraction_done(struct retraction *s)
{
    s->n_now = s->n_was = 0;
}

const struct retraction_item *retraction_find(const struct retraction_item *items, size_t n,
                                              struct bytes key)
{
    const struct retraction_item *found = NULL;

    for (size_t i = 0; i < n; i++)
        if (bytes_eq(items[i].key, key) && (found == NULL || retraction_after(&items[i], found)))
            found = &items[i];
    return found;
}

bool retraction_after(const struct retraction_item *a, const struct retraction_item *b)
{
    if (a->partition == OF_VIEW || b->partition == OF_VIEW) // their times depend on the commits
        return a->partition == b->partition ? a->offset >= b->offset : b->partition == OF_VIEW;
    if (a->time != b->time)
        return a->time > b->time;
    if (a->offset != b->offset)
        return a->offset > b->offset;
    return a->partition >= b->partition;
}

// --- rows ---

static void pack_item(struct buf *out, const struct retraction_item *x, bool content)
{
    pack_run(out, content ? x->content : BYTES_LIT(""));
    pack_int(out, x->time);
    pack_int(out, x->offset);
    pack_int(out, x->partition);
}

static int unpack_item(struct bytes *in, struct retraction_item *x)
{
    int64_t partition;
    int rc = unpack_run(in, &x->content);

    rc = rc < 0 ? rc : unpack_int(in, &x->time);
    rc = rc < 0 ? rc : unpack_int(in, &x->offset);
    rc = rc < 0 ? rc : unpack_int(in, &partition);
    x->partition = rc < 0 ? 0 : (int32_t)partition;
    return rc;
}

static int unreadable(const struct retraction *s, struct err *e)
{
    return err_set(e, LEAT_ECORRUPT, "the retraction state of %s cannot be read", s->op->node->id);
}

// Decodes the stored items of a source row, and appends them to s->was.
static int read_was(struct retraction *s, struct bytes blob, struct err *e)
{
    struct retraction_item *before = s->was;
    int64_t n;

    if (unpack_int(&blob, &n) < 0 || n < 0 || (uint64_t)n > blob.n)
        return unreadable(s, e);
    s->was = arena_alloc(run_arena(s->op->run), (s->n_was + (size_t)n + 1) * sizeof(*s->was));
    if (s->n_was > 0)
        memcpy(s->was, before, s->n_was * sizeof(*s->was));
    for (; n > 0; n--, s->n_was++) {
        struct retraction_item *x = &s->was[s->n_was];

        if (unpack_run(&blob, &x->key) < 0 || unpack_item(&blob, x) < 0)
            return unreadable(s, e);
    }
    return 0;
}

static struct value bytes_value(struct bytes b)
{
    return (struct value){.type = VALUE_BYTES, .s = b.p != NULL ? b : BYTES_LIT("")};
}

// Sets *name to the key under which the row's state is stored; "PARTITION@OFFSET" if it has no key.
static int row_name(struct retraction *s, const struct event *row, struct value *name,
                    struct err *e)
{
    *name = (struct value){.type = VALUE_BYTES};
    if (!bytes_is_null(row->key_raw))
        return run_row_name(s->op->run, row, &name->s, e);
    *name = value_text(bytes_str(arena_printf(run_arena(s->op->run), "%d@%lld", (int)row->partition,
                                              (long long)row->offset)));
    return 0;
}

// Loads into s->was, and deletes, the items that an earlier release stored under the key `name`.
static int take_legacy(struct retraction *s, const struct event *row, struct bytes name,
                       struct err *e)
{
    const struct states_ops *ops = run_states(s->op->run)->ops;
    struct value id[ID_PARTS] = {bytes_value(name), value_text(row->topic)};
    struct state_key k = {.parts = id};
    size_t first = s->n_was;
    struct bytes blob;
    int rc = ops->get(s->rows, &k, run_arena(s->op->run), &blob, e);

    if (rc <= 0)
        return rc;
    rc = read_was(s, blob, e);
    for (size_t i = first; i < s->n_was && s->index != NULL && rc == 0; i++) {
        struct value parts[ID_PARTS + 2] = {bytes_value(s->was[i].key), id[0],
                                            value_int((int64_t)(i - first)), id[1]};

        rc = ops->del(s->index, &(struct state_key){.parts = parts}, e);
    }
    return rc == 0 ? ops->del(s->rows, &k, e) : rc;
}

// Loads the row's items from all keys that earlier releases used for it, one key per schema id.
static int take_all_legacy(struct retraction *s, const struct event *row, struct err *e)
{
    const struct bytes *names = NULL;
    int n = run_row_former_names(s->op->run, row, &names, e), rc = n < 0 ? n : 0;

    for (int i = 0; i < n && rc == 0; i++)
        rc = take_legacy(s, row, names[i], e);
    return rc;
}

static int write_now(struct retraction *s, const struct state_key *k, struct err *e)
{
    const struct states_ops *ops = run_states(s->op->run)->ops;
    struct buf blob = BUF_EMPTY;
    int rc;

    if (s->n_now == 0)
        return s->n_was > 0 ? ops->del(s->rows, k, e) : 0;
    pack_int(&blob, (int64_t)s->n_now);
    for (size_t i = 0; i < s->n_now; i++) {
        pack_run(&blob, s->now[i].key);
        pack_item(&blob, &s->now[i], s->contents);
    }
    rc = ops->put(s->rows, k, NULL, buf_bytes(&blob), e);
    buf_deinit(&blob);
    return rc;
}

// Returns the row's name in the index. Sorted names are in the reverse order of retraction_after.
static struct value index_name(struct retraction *s, const struct retraction_item *x,
                               struct value name)
{
    int64_t rank[] = {x->partition == OF_VIEW ? INT64_MIN : x->time, x->offset, x->partition};
    struct buf out = BUF_EMPTY;

    if (!s->sorted)
        return name;
    for (size_t i = 0; i < ARRAY_LEN(rank); i++)
        buf_append_be64(&out, (uint64_t)INT64_MAX - (uint64_t)rank[i]);
    buf_append_bytes(&out, name.s);
    return bytes_value(arena_move(run_arena(s->op->run), &out));
}

// Updates the index, whose keys are (item's key, row's key, item's number, topic).
static int write_index(struct retraction *s, const struct value *id, struct err *e)
{
    const struct states_ops *ops = run_states(s->op->run)->ops;
    struct buf blob = BUF_EMPTY;
    int rc = 0;

    for (size_t i = 0; (i < s->n_was || i < s->n_now) && rc == 0; i++) {
        int64_t number = s->sorted ? -(int64_t)i : (int64_t)i;
        struct value parts[ID_PARTS + 2] = {[2] = value_int(number), [3] = id[1]};
        struct state_key k = {.parts = parts};

        if (i < s->n_was &&
            (s->sorted || i >= s->n_now || !bytes_eq(s->was[i].key, s->now[i].key))) {
            parts[0] = bytes_value(s->was[i].key);
            parts[1] = index_name(s, &s->was[i], id[0]);
            rc = ops->del(s->index, &k, e);
        }
        if (i >= s->n_now || rc != 0)
            continue;
        buf_clear(&blob);
        pack_item(&blob, &s->now[i], true);
        parts[0] = bytes_value(s->now[i].key);
        parts[1] = index_name(s, &s->now[i], id[0]);
        rc = ops->put(s->index, &k, NULL, buf_bytes(&blob), e);
    }
    buf_deinit(&blob);
    return rc;
}

// Gives the items of a table's row a place in the order of retraction_after that no other row has.
// Time and offset are not enough, because one record can change many rows.
static void break_ties(struct retraction *s, const struct plan_node *changelog, struct bytes name)
{
    const struct plan_table *t = &run_plan(s->op->run)->tables[changelog->changes.table];
    uint64_t hash = bytes_hash(name, bytes_hash(bytes_str(t->name), 0));

    for (size_t i = 0; i < s->n_now; i++) {
        s->now[i].partition = t->select != NULL ? OF_VIEW : (int32_t)(hash >> 33);
        if (t->select != NULL)
            s->now[i].offset = (int64_t)(hash >> 1);
    }
}

// A backfill changes no row, so its items keep their place. One without state precedes all others.
static void keep_order(struct retraction *s)
{
    for (struct retraction_item *x = s->now; x < s->now + s->n_now; x++) {
        const struct retraction_item *was = retraction_find(s->was, s->n_was, x->key);

        x->time = was != NULL ? was->time : INT64_MIN;
        x->offset = was != NULL ? was->offset : x->offset;
    }
}

int retraction_begin(struct retraction *s, const struct event *row, struct err *e)
{
    const struct states_ops *ops = run_states(s->op->run)->ops;
    struct arena *a = run_arena(s->op->run);
    const struct plan_node *changelog = run_row_changelog(s->op->run);
    struct value id[ID_PARTS] = {[1] = value_text(row->topic)};
    struct state_key k = {.parts = id};
    bool keyed = !bytes_is_null(row->key_raw);
    struct bytes blob;
    int rc;

    DEBUG_ASSERT(s->n_was == 0);
    if (changelog != NULL) { // row->topic is that of whichever record has changed the table
        id[1] = value_text(bytes_str(arena_printf(a, "table %s", changelog->changes.name)));
        break_ties(s, changelog, row->key_raw);
    }
    rc = row_name(s, row, &id[0], e);
    if (rc == 0 && keyed)
        rc = ops->get(s->rows, &k, a, &blob, e);
    if (rc > 0)
        rc = read_was(s, blob, e);
    else if (rc == 0 && keyed && s->has_legacy)
        rc = take_all_legacy(s, row, e);
    if (rc == 0 && s->n_now > 0 && run_lists(s->op->run))
        keep_order(s);
    if (rc == 0 && keyed)
        rc = write_now(s, &k, e);
    return rc == 0 && s->index != NULL ? write_index(s, id, e) : rc;
}

// --- by key ---

struct visit {
    struct retraction *s;
    struct bytes key;
    int (*each)(void *arg, const struct retraction_item *item);
    void *arg;
};

static int visit(void *arg, const struct state_key *k, struct bytes blob)
{
    struct visit *v = arg;
    struct retraction_item x = {.key = v->key};

    (void)k;
    return unpack_item(&blob, &x) < 0 ? LEAT_ECORRUPT : v->each(v->arg, &x);
}

int retraction_each(struct retraction *s, struct bytes key,
                    int (*each)(void *arg, const struct retraction_item *item), void *arg,
                    struct err *e)
{
    const struct states_ops *ops = run_states(s->op->run)->ops;
    struct visit v = {s, key, each, arg};
    struct value prefix = bytes_value(key);

    DEBUG_ASSERT(s->index != NULL);
    return ops->scan_key(s->index, &prefix, INT64_MIN, INT64_MAX, visit, &v, e);
}

struct seen {
    struct arena *arena;
    struct retraction_item *best;
    bool any, sorted;
};

static int keep_latest(void *arg, const struct retraction_item *x)
{
    struct seen *seen = arg;

    if (seen->any && !retraction_after(x, seen->best))
        return 0;
    *seen->best = *x;
    seen->best->content = arena_copy(seen->arena, x->content);
    seen->any = true;
    return seen->sorted; // 1 ends the scan
}

int retraction_visible(struct retraction *s, struct bytes key, struct retraction_item *out,
                       struct err *e)
{
    struct seen seen = {.arena = run_arena(s->op->run), .best = out, .sorted = s->sorted};
    int rc = retraction_each(s, key, keep_latest, &seen, e);

    return rc < 0 ? rc : seen.any;
}

// A scan of the index, in which the items of a key are adjacent.
struct all_visible {
    int (*each)(void *arg, const struct retraction_item *item, struct err *e);
    void *arg;
    struct err *err;
    struct arena arena; // holds `best`
    struct retraction_item best;
    bool any, sorted, with_hidden;
};

static int visit_all(void *arg, const struct state_key *k, struct bytes blob)
{
    struct all_visible *v = arg;
    struct retraction_item x = {.key = k->parts[0].s};
    bool same = v->any && bytes_eq(x.key, v->best.key);

    if (unpack_item(&blob, &x) < 0)
        return err_set(v->err, LEAT_ECORRUPT, "a row of a retraction state cannot be read");
    if (v->with_hidden)
        return v->each(v->arg, &x, v->err);
    if (same && (v->sorted || !retraction_after(&x, &v->best)))
        return 0;
    int rc = v->any && !same ? v->each(v->arg, &v->best, v->err) : 0;
    arena_reset(&v->arena);
    v->best = x;
    v->best.key = arena_copy(&v->arena, x.key);
    v->best.content = arena_copy(&v->arena, x.content);
    v->any = true;
    return rc;
}

static int visit_row(void *arg, const struct state_key *k, struct bytes blob)
{
    struct all_visible *v = arg;
    struct retraction_item x;
    int64_t n;
    int rc = unpack_int(&blob, &n);

    (void)k;
    for (; rc == 0 && n > 0; n--) {
        if (unpack_run(&blob, &x.key) < 0 || unpack_item(&blob, &x) < 0)
            return err_set(v->err, LEAT_ECORRUPT, "a row of a retraction state cannot be read");
        rc = v->each(v->arg, &x, v->err);
    }
    return rc;
}

int retraction_each_visible(struct retraction *s,
                            int (*each)(void *arg, const struct retraction_item *item,
                                        struct err *e),
                            void *arg, struct err *e)
{
    struct all_visible v = {.each = each, .arg = arg, .err = e, .sorted = s->sorted};
    const struct states_ops *ops = run_states(s->op->run)->ops;
    int rc = s->index != NULL ? ops->scan(s->index, INT64_MIN, INT64_MAX, visit_all, &v, e)
                              : ops->scan(s->rows, INT64_MIN, INT64_MAX, visit_row, &v, e);

    if (rc == 0 && v.any)
        rc = each(arg, &v.best, e);
    arena_deinit(&v.arena);
    return rc;
}

int retraction_each_sorted(struct retraction *s,
                           int (*each)(void *arg, const struct retraction_item *item,
                                       struct err *e),
                           void *arg, struct err *e)
{
    struct all_visible v = {.each = each, .arg = arg, .err = e, .with_hidden = true};

    return run_states(s->op->run)->ops->scan(s->index, INT64_MIN, INT64_MAX, visit_all, &v, e);
}
