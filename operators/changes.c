// SPDX-License-Identifier: Apache-2.0
//
// changes: makes a record of each change of a row of a table or an aggregate. The value is the row
// after the change (nil when it was deleted), and $old is the row before. The engine delivers a
// table's changes, those caused by expiry as records of their own; an aggregate emits its own.
// Without options the changes are passed on as they come.
//
// With {latest} the changes wait for the end of the step. Those of one row become one change, from
// the row at the last commit to the row as it is now, and go out in key order. A row that ends as
// it began emits nothing. A window's row is named by its group and its start: the event's key is
// the group's, while key_raw names the row and is the key under which it is published.
//
// changelog() emits the same records for a table or a view, but as rows: after each, the operators
// downstream retract what the row's previous version has produced (support/retraction_state.h).
//
// A table's change has the time that `time` or a stream join has given its record. A change by a
// retraction has the time of the source's record. A materialized view emits one change for each row
// and commit, with a time that depends on the load, so the lint warns if an aggregate such as
// `last` uses it. A job with shards may copy or publish the rows of changelog() as they are, but
// not aggregate them, or filter them before `to`.
//
// After changes(), a filter, an inner join, explode, flatmap or a function can drop an update or a
// deletion. A filter that reads only $key drops neither. One on primary key columns sees nil in a
// deletion. An `into` after by, lag, merge or time parks a deletion. A deletion's old row lacks the
// fields computed after changes(), so a key, route or path cannot use them. `into` deletes by the
// original key, so a copy's primary key needs the same columns in the same order. The lint warns of
// each of these.
#include "operators/operators.h"

#include "operators/aggregates/aggregates.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/engine/deploy/pending_items.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"

#include <stdlib.h>

#define ROUNDS_MAX 100

struct waiting {
    struct bytes order; // the key, packed
    size_t at;          // position in the order of arrival
    struct event event;
    struct value old; // the row before the change
};

struct changes {
    struct operator op;
    struct arena arena; // memory of the waiting changes
    struct waiting *waiting;
    size_t n, cap;
};

static int changes_open(struct operator *o, struct err *e)
{
    (void)e;
    arena_init(&((struct changes *)o)->arena);
    return 0;
}

static int keep(struct changes *c, const struct event *ev, struct err *e)
{
    struct buf packed = BUF_EMPTY;
    struct arena *a = &c->arena;
    struct waiting *w;
    int rc = 0;

    if (bytes_is_null(ev->key_raw))
        rc = value_write_msgpack(&ev->key, &packed, e);
    else // the group's key alone does not name a window's row
        buf_append_bytes(&packed, ev->key_raw);
    if (rc < 0) {
        buf_deinit(&packed);
        return rc;
    }
    run_undo_bytes(c->op.run, &c->n, sizeof(c->n));
    ARRAY_RESERVE(c->waiting, c->cap, c->n + 1);
    w = &c->waiting[c->n];
    *w = (struct waiting){.order = arena_copy(a, buf_bytes(&packed)), .at = c->n++, .event = *ev};
    w->event.topic = arena_copy(a, ev->topic);
    w->event.headers = NULL;
    w->event.n_headers = 0;
    w->event.key = value_copy(&ev->key, a);
    w->event.key_raw = bytes_is_null(ev->key_raw) ? BYTES_NULL : w->order;
    view_of(&w->event.view, NULL, value_copy(&ev->view.root, a), a);
    w->old = ev->old != NULL ? value_copy(&ev->old->root, a) : VALUE_OF_MISSING;
    w->event.old = NULL;
    buf_deinit(&packed);
    return 0;
}

// A change caused by expiry, or one of a materialized view, arrives as one value, {old, row}.
static int split(struct operator *o, const struct event *ev, struct event *out, struct view *old,
                 struct err *e)
{
    struct arena *a = run_arena(o->run);
    struct value before, row;
    int rc = value_member(&ev->view.root, BYTES_LIT("old"), a, &before, e);

    if (rc == 0)
        rc = value_member(&ev->view.root, BYTES_LIT("row"), a, &row, e);
    if (rc < 0)
        return rc;
    *out = *ev;
    view_of(&out->view, NULL, row, a);
    view_of(old, NULL, before, a);
    out->old = old;
    return 0;
}

static bool is_of_view(const struct operator *o)
{
    return o->node->changes.table >= 0 &&
           run_plan(o->run)->tables[o->node->changes.table].select != NULL;
}

// Passes on a change of a materialized view, which is already the net change of its key.
static int emit_of_view(struct operator *o, struct event *ev, struct err *e)
{
    const struct plan_table *view = &run_plan(o->run)->tables[o->node->changes.table];

    if (value_is_nil(&ev->key))
        return err_set(e, LEAT_EKEY,
                       "a row of view %s has the key NULL: filter it out, or use coalesce()",
                       view->name);
    return operator_emit(o, OUT_MAIN, ev, e);
}

// Tests whether a change can be a record of its own, which is parked without a lock on its row.
static bool has_own_records(const struct operator *o)
{
    const struct tables *t = run_tables(o->run);

    return is_of_view(o) || (t->ops->expires != NULL && t->ops->expires(t, o->node->changes.table));
}

static int emit_row(struct operator *o, struct event *ev, struct err *e)
{
    struct event row = *ev;

    if (has_own_records(o))
        operator_touch(o, &ev->key, TOUCH_ORDER | TOUCH_OVERWRITE);
    int rc = is_of_view(o) ? emit_of_view(o, ev, e) : operator_emit(o, OUT_MAIN, ev, e);
    return rc != 0 ? rc : operator_row_emitted(o, &row, e);
}

// A row that a suppressed timer has changed is still published, or readers would lose the change.
static int emit_change(struct operator *o, struct event *ev, struct err *e)
{
    struct pending_scope outer;
    bool was_suppressed = pending_allow_rows(o, &outer);
    int rc = operator_emit(o, OUT_MAIN, ev, e);

    if (was_suppressed)
        pending_end(o, outer);
    return rc;
}

static int changes_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct event told;
    struct view old;
    int rc;

    if (input == INPUT_SELF) {
        rc = split(o, ev, &told, &old, e);
        if (rc < 0)
            return rc;
        ev = &told;
    }
    if (plan_is_table_changelog(o->node))
        return emit_row(o, ev, e);
    if (is_of_view(o))
        return emit_of_view(o, ev, e);
    if (o->node->changes.latest)
        return keep((struct changes *)o, ev, e);
    return emit_change(o, ev, e);
}

static int by_key(const void *a, const void *b)
{
    const struct waiting *x = a, *y = b;
    int c = bytes_cmp(x->order, y->order);

    return c != 0 ? c : (x->at > y->at) - (x->at < y->at);
}

// The changes of one key, first to last.
static int emit_latest(struct changes *c, struct waiting *first, struct waiting *last,
                       struct err *e)
{
    struct event ev = last->event;
    struct view old;

    if (value_same(&first->old, &last->event.view.root, &c->arena))
        return 0;
    view_of(&old, NULL, first->old, &c->arena);
    ev.old = &old;
    return operator_emit(&c->op, OUT_MAIN, &ev, e);
}

static int emit_all(struct changes *c, struct waiting *w, size_t n, struct err *e)
{
    int rc = 0;

    qsort(w, n, sizeof(*w), by_key);
    for (size_t i = 0, k; i < n && rc == 0; i = k) {
        for (k = i + 1; k < n && bytes_eq(w[k].order, w[i].order);)
            k++;
        rc = emit_latest(c, &w[i], &w[k - 1], e);
    }
    return rc;
}

// Emits in rounds, because the emitted changes may change rows again.
static int changes_settle(struct operator *o, struct err *e)
{
    struct changes *c = (struct changes *)o;
    int rc = 0;

    for (int round = 0; c->n > 0 && rc == 0; round++) {
        struct waiting *w = c->waiting;
        size_t n = c->n;

        if (round == ROUNDS_MAX)
            return err_set(e, LEAT_ESTOPPED,
                           "its changes cause further changes in an endless loop");
        c->waiting = NULL;
        c->n = c->cap = 0;
        rc = emit_all(c, w, n, e);
        heap_free(w);
    }
    arena_reset(&c->arena);
    return rc;
}

static size_t changes_held(struct operator *o)
{
    const struct changes *c = (struct changes *)o;

    return c->arena.used + c->cap * sizeof(*c->waiting);
}

static void changes_aborted(struct operator *o)
{
    struct changes *c = (struct changes *)o;

    c->n = 0;
    arena_reset(&c->arena);
}

static void changes_close(struct operator *o)
{
    struct changes *c = (struct changes *)o;

    heap_free(c->waiting);
    arena_deinit(&c->arena);
}

static const struct operator_type operator_changes = {
    .size = sizeof(struct changes),
    .open = changes_open,
    .process = changes_process,
    .settle = changes_settle,
    .aborted = changes_aborted,
    .held = changes_held,
    .close = changes_close,
};

// --- the words ---

static struct plan_types changes_receives(struct plan *p, const struct plan_node *n)
{
    const struct type *row;

    if (n->changes.table < 0)
        return plan_input_types(p, &n->inputs[0]);
    row = plan_row_type(p, n->changes.table);
    return (struct plan_types){.value = row, .old = row};
}

static const char *changes_id(struct plan *p, const struct plan_node *n)
{
    if (n->changes.name == NULL)
        return "changes";
    return arena_printf(&p->arena, "%s[%s]", plan_node_word(n), n->changes.name);
}

static void changes_says(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    if (n->changes.name != NULL)
        buf_printf(out, " of %s", n->changes.name);
}

static void changes_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const char *before = "  produced by ";

    for (int i = 0; n->changes.name != NULL && i < n->n_inputs; i++) {
        const struct plan_node *from = &p->nodes[n->inputs[i].node];
        buf_printf(out, "%s%s (line %d)", before, plan_node_word(from), from->line);
        before = ", ";
    }
    if (n->changes.latest)
        buf_append_str(out, "  latest per key and commit");
}

static void changes_tables(struct declaring *d)
{
    declare_table(d, d->node->changes.table, TABLE_WATCH);
}

static const struct setting settings[] = {
    {SETTING("table", TEXT, struct plan_node, changes.name),
     .flags = SETTING_DERIVED | SETTING_ALWAYS},
    {SETTING("index", TABLE, struct plan_node, changes.table),
     .flags = SETTING_DERIVED | SETTING_OWN_HASH | SETTING_UNSTORED},
    {SETTING("latest", FLAG, struct plan_node, changes.latest),
     .flags = SETTING_ALWAYS | SETTING_QUIET,
     .about = "Emits only the last change of each row in a commit.",
     .example = ":by \"customer\" :aggregate { n = count() } :changes { latest = true }"},
    {0},
};

const struct word word_changes = {
    .name = "changes",
    .about = "Makes an event of each change of a table, a materialized view or an aggregate. "
             "`$old` is the previous row, and a deletion is a tombstone.",
    .example = ":by \"customer\" :aggregate { n = count() } :changes()",
    .after = PLACE_TABLE | PLACE_AGGREGATE,
    .settings = settings,
    .kind = NODE_CHANGES,
    .effects = {.key = KEY_REPLACED, .order = ORDER_IGNORED, .deletions = DELETIONS_KEPT},
    .tables = changes_tables,
    .receives = changes_receives,
    .gives = plan_gives_same,
    .id = changes_id,
    .explain = changes_says,
    .details = changes_details,
    .runs = &operator_changes,
};

static bool depends_on_time(const struct plan_node *n)
{
    for (int i = 0; i < n->aggregate.n; i++)
        if (!n->aggregate.aggs[i].function->code->timeless)
            return true;
    return n->aggregate.ttl_ms > 0;
}

// Warns of aggregates that use the event times of a view's rows, which are those of commits.
static void changelog_lint(struct plan *p, const struct plan_node *n)
{
    if (p->tables[n->changes.table].select == NULL)
        return;
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *m = &p->nodes[i];

        if (m->kind == NODE_AGGREGATE && depends_on_time(m) &&
            plan_rows_reach(p, i, (int)(n - p->nodes)))
            plan_warn_timing(p, CODE("depends-on-load"), m,
                             "in aggregate: it uses the times or the order of the rows of view %s, "
                             "which depend on the load. Compute it in a materialized view instead",
                             n->changes.name)
                ->is_extension = true;
    }
}

static const struct setting changelog_settings[] = {
    {SETTING("table", TEXT, struct plan_node, changes.name),
     .flags = SETTING_DERIVED | SETTING_ALWAYS},
    {SETTING("index", TABLE, struct plan_node, changes.table),
     .flags = SETTING_DERIVED | SETTING_OWN_HASH | SETTING_UNSTORED},
    {0},
};

const struct word word_changelog = {
    .name = "changelog",
    .about = "Reads a table or a materialized view like a source with `changelog = true`: the "
             "operators downstream retract a row that is changed or deleted.",
    .example = "orders:into(totals)\ntotals:changelog():where \"amount > 50\" :to \"large\"",
    .after = PLACE_TABLE,
    .level = 2,
    .settings = changelog_settings,
    .kind = NODE_CHANGES,
    .traits = {.flags = TRAIT_PASSES_ROWS},
    .effects = {.key = KEY_REPLACED, .order = ORDER_IGNORED, .deletions = DELETIONS_KEPT},
    .tables = changes_tables,
    .receives = changes_receives,
    .gives = plan_gives_same,
    .id = changes_id,
    .lint = changelog_lint,
    .explain = changes_says,
    .details = changes_details,
    .runs = &operator_changes,
};
