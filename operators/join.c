// SPDX-License-Identifier: Apache-2.0
//
// join with a table: the matching row is added to the record as the field `as`.
//
//   inner     without a row the record is dropped
//   left      without a row it goes on as it is, and the name reads as nil
//   wait      without a row it is class `missing`: tried again until the row is there
//   at        the row as it was at that time, from the table's history: class `history` when that
//             does not reach back so far
//   at, wait  the record first waits until the table has reached that time (join_temporal_wait.c).
//             After that a left join does not wait for a missing row
//
// A key column of type any may have the key in another form (join_key_forms.h), which is tried if
// the key's own form has no row.
//
// The row is read as it is now, including what earlier records of the same step wrote. A deletion
// (a nil value of a changelog, or of a table's changes) has nothing to join on and is passed on.
#include "operators/join.h"

#include "operators/cache/keyed.h"
#include "operators/join_key_forms.h"
#include "operators/support/cells.h"
#include "operators/support/object_builder.h"
#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/record/cleared_fields.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/record/timestamp.h"
#include "runtime/plan/plan_key_flow.h"

#include <strings.h>

enum { USUAL_FIELDS = 16 };

static struct value_object *grow_object(const struct value_object *obj, size_t cap, struct arena *a)
{
    struct value_object *grown = object_builder_new(cap, a);

    grown->n = obj->n;
    memcpy(grown->names, obj->names, obj->n * sizeof *obj->names);
    memcpy(grown->values, obj->values, obj->n * sizeof *obj->values);
    return grown;
}

int join_values(const struct join *j, const struct value *left, const struct value *right,
                struct arena *a, struct value *out, struct err *e)
{
    struct bytes as = join_settings(j->op.node)->as;
    // Counting the fields of a document would take a pass of its own.
    size_t cap = left->type == VALUE_DOC_OBJECT ? USUAL_FIELDS : value_count(left) + 2;
    struct value_object *obj = object_builder_new(cap, a);
    struct value_iter it;
    int rc = 0;

    if (!value_is_nil(left) && !value_is_object(left))
        return err_set(e, LEAT_ETYPE, "the value is not an object but %s", value_type_name(left));
    if (!value_is_nil(left)) {
        value_iter_init(&it, left, a);
        while ((rc = value_iter_token(&it, &obj->names[obj->n], &obj->values[obj->n], e)) == 1)
            if (!bytes_eq_short(obj->names[obj->n], as) && ++obj->n == cap)
                obj = grow_object(obj, cap *= 2, a);
    } else if (value_is_cleared(left) && plan_follows(run_plan(j->op.run), RULE_NULLS)) {
        obj->names[obj->n] = BYTES_LIT("");
        obj->values[obj->n++] = VALUE_OF_OTHERS_CLEARED;
    }
    if (!value_is_nil(right) || plan_follows(run_plan(j->op.run), RULE_NULLS)) {
        obj->names[obj->n] = as;
        obj->values[obj->n++] = value_is_nil(right) ? VALUE_OF_CLEARED : *right;
    }
    *out = (struct value){.type = VALUE_OBJECT, .object = obj};
    return rc;
}

// --- with a table ---

static int key_part(struct join *j, int i, const char *const *pk, struct err *e)
{
    const struct join_settings *x = join_settings(j->op.node);

    j->pk_of[i] = i;
    if (bytes_is_null(x->on[0].name))
        return 0;
    for (int k = 0; k < x->n_on; k++)
        if (bytes_eq_str(x->on[k].name, pk[i])) {
            j->pk_of[i] = k;
            return 0;
        }
    return err_set(e, LEAT_EINVAL, "on lacks column %s of the primary key", pk[i]);
}

// `on` left out is "$key".
static bool is_own_key(const struct join_settings *x)
{
    const char *text = x->n_on == 1 ? x->on[0].expr.text : NULL;

    return x->n_on == 0 || (text != NULL && strcmp(text, "$key") == 0);
}

static void find_column_kinds(struct join *j)
{
    struct tables *t = run_tables(j->op.run);
    int table = join_settings(j->op.node)->table;
    const char *const *names, *const *types, *const *pk;
    int n = t->ops->columns(t, table, &names, &types);
    int n_pk = t->ops->primary_key(t, table, &pk);

    for (int i = 0; i < n_pk && i < ROWKEY_PARTS_MAX; i++) {
        int column = column_find(names, n, bytes_str(pk[i]));

        if (column < 0 || strcasecmp(types[column], "any") != 0)
            continue;
        j->column_kinds[i] = KEY_KIND_BIT(KEY_KIND_TEXT) | KEY_KIND_BIT(KEY_KIND_PLAIN);
        j->has_any_key = true;
    }
}

static int table_open(struct join *j, struct err *e)
{
    const struct join_settings *x = join_settings(j->op.node);
    struct tables *t = run_tables(j->op.run);
    const struct plan_table *table = &run_plan(j->op.run)->tables[x->table];
    const char *const *pk;
    int rc;

    if (table->aggregate >= 0)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "table %s cannot be joined: it belongs to an aggregate, which writes its "
                       "rows at the end of a step",
                       table->name);
    if (x->with == JOIN_AS_OF && t->ops->get_at == NULL)
        return err_set(e, LEAT_EUNSUPPORTED, "at is not supported by this version");
    if (x->kind == JOIN_OUTER)
        return err_set(e, LEAT_EINVAL, "a join with a table must be inner or left");
    find_column_kinds(j);
    if (is_own_key(x))
        return rowkey_open(&j->key, j->op.run, x->table, e);
    j->n_pk = t->ops->primary_key(t, x->table, &pk);
    if (x->n_on != j->n_pk)
        return err_set(e, LEAT_EINVAL, "table %s has a primary key of %d columns, on gives %d",
                       table->name, j->n_pk, x->n_on);
    j->pk_of = heap_zalloc((size_t)j->n_pk * sizeof(*j->pk_of));
    for (int i = 0; i < j->n_pk; i++) {
        rc = key_part(j, i, pk, e);
        if (rc < 0)
            return rc;
    }
    return 0;
}

// 1 with the primary key, 0 when a part of it is nil: there is no such row.
static int table_key(struct join *j, struct event *ev, struct value *key, struct err *e)
{
    const struct join_settings *x = join_settings(j->op.node);
    bool nil = false;

    for (int i = 0; i < j->n_pk; i++) {
        int rc = operator_eval_token(&j->op, &x->on[j->pk_of[i]].expr, ev, &key[i], e);

        if (rc < 0)
            return err_wrap(e, rc, "on");
        nil = nil || value_is_nil(&key[i]);
    }
    return !nil;
}

static int time_wanted(struct join *j, struct event *ev, int64_t *time, struct err *e)
{
    struct value at = VALUE_OF_MISSING;
    int rc = operator_eval(&j->op, &join_settings(j->op.node)->at, ev, &at, e);

    timestamp_floor(&at, false);
    if (rc == 0 && at.type == VALUE_TEXT && datetime_parse(at.s, &at.i) == 0)
        at.type = VALUE_INT;
    if (rc == 0 && at.type != VALUE_INT)
        rc = err_set(e, LEAT_ETIME, "at is not a time but %s", value_type_name(&at));
    *time = at.i;
    return rc;
}

static int find_row(struct join *j, struct event *ev, const struct value *key, struct value *row,
                    struct err *e)
{
    const struct join_settings *x = join_settings(j->op.node);
    struct tables *t = run_tables(j->op.run);
    struct arena *a = run_arena(j->op.run);
    int n = j->key.n > 0 ? j->key.n : j->n_pk, rc;
    int64_t at;

    if (x->with != JOIN_AS_OF)
        return t->ops->get(t, x->table, key, n, a, row, e);
    rc = time_wanted(j, ev, &at, e);
    if (rc < 0)
        return rc;
    return t->ops->get_at(t, &(struct table_moment){x->table, key, n, at}, a, row, e);
}

// Looks for the row under the other forms of a key that has no row in its own.
static int find_other_forms(struct join *j, struct event *ev, const struct value *key,
                            struct value *row, struct err *e)
{
    struct arena *a = run_arena(j->op.run);
    struct value own[ROWKEY_PARTS_MAX], other[ROWKEY_PARTS_MAX];
    struct key_forms forms;
    int n = j->key.n > 0 ? j->key.n : j->n_pk, rc = 0;

    for (int i = 0; i < n; i++) {
        own[i] = key[i];
        if (j->column_kinds[i] != 0 && token_force_key(&own[i], a, NULL) != 0)
            return 0;
    }
    if (!key_forms_find(&forms, j->column_kinds, own, n, a))
        return 0;
    while (rc >= 0 && value_is_nil(row) && key_forms_next(&forms, other))
        rc = find_row(j, ev, other, row, e);
    return rc;
}

static int table_row(struct join *j, struct event *ev, struct value *row, struct err *e)
{
    struct value key[ROWKEY_PARTS_MAX];
    int rc = 0;

    *row = VALUE_OF_MISSING;
    for (int way = 0; way < ROWKEY_WAYS && rc >= 0 && value_is_nil(row); way++) {
        if (j->key.n > 0)
            rc = rowkey_read(&j->key, ev, NULL, way, key, e);
        else
            rc = way == 0 ? table_key(j, ev, key, e) : 0;
        if (rc <= 0)
            break;
        rc = find_row(j, ev, key, row, e);
        if (rc >= 0 && j->has_any_key && value_is_nil(row))
            rc = find_other_forms(j, ev, key, row, e);
    }
    return rc < 0 ? rc : 0;
}

static bool has_nil_key(struct join *j, struct event *ev)
{
    struct value key[ROWKEY_PARTS_MAX];

    return j->key.n > 0 ? value_is_nil(&ev->key) : table_key(j, ev, key, NULL) == 0;
}

// Tests whether the record is one of a left temporal join that cannot have a partner.
static bool needs_no_wait(struct join *j, struct event *ev)
{
    const struct join_settings *x = join_settings(j->op.node);

    return x->with == JOIN_AS_OF && x->kind == JOIN_LEFT && has_nil_key(j, ev);
}

static int table_process(struct join *j, struct event *ev, struct err *e)
{
    const struct join_settings *x = join_settings(j->op.node);
    struct value row, v;
    int rc;

    if (value_is_nil(&ev->view.root) &&
        (x->kind == JOIN_LEFT || ev->old != NULL || j->op.node->on_changelog)) {
        j->op.late = ON_TIME; // it needs no row
        return operator_emit(&j->op, OUT_MAIN, ev, e);
    }
    rc = table_row(j, ev, &row, e);
    if (rc < 0)
        return rc;
    if (!value_is_nil(&row)) // so it has not expired
        j->op.late = ON_TIME;
    if (value_is_nil(&row) && x->wait_ms >= 0 &&
        !(x->kind == JOIN_LEFT && join_waits(j->op.node)) && !needs_no_wait(j, ev)) {
        operator_waits(&j->op, x->wait_ms);
        return err_set(e, LEAT_EMISSING, "table %s has no such row yet",
                       run_plan(j->op.run)->tables[x->table].name);
    }
    if (value_is_nil(&row) && x->kind == JOIN_INNER)
        return 0;
    rc = join_values(j, &ev->view.root, &row, run_arena(j->op.run), &v, e);
    return rc < 0 ? rc : operator_emit_value(&j->op, ev, v, e);
}

// If `at` is no time, the lookup reports that when it is the record's turn.
static int hold(struct join *j, struct event *ev, struct err *e)
{
    static const unsigned modes[] = {
        [KEY_ORDER_NEEDED] = TOUCH_ORDER,
        [KEY_ORDER_UPDATES] = TOUCH_ORDER | TOUCH_OVERWRITE | TOUCH_READ,
        [KEY_ORDER_REPLACES] = TOUCH_ORDER | TOUCH_OVERWRITE};
    enum key_order order = j->op.node->effects->downstream;
    int64_t at;

    // A retried record joins the end of the queue, so later ones of its key must stay out of it.
    if (order != KEY_ORDER_FREE)
        operator_touch(&j->op, &ev->key, modes[order]);
    if (j->op.node->effects->ties != TIES_FREE) // those of other keys may be ahead of it
        operator_watch_time(&j->op, j->op.node->effects->ties == TIES_OF_TIME ? ev->time : 0);
    if (time_wanted(j, ev, &at, e) != 0 || needs_no_wait(j, ev))
        at = INT64_MIN;
    return join_wait_push(j, ev, at, e);
}

// A record that was parked after its wait comes back with the field plan of the join's output.
static int release(struct join *j, const struct event *ev, struct err *e)
{
    struct event own = *ev;

    view_of(&own.view, j->op.node->fields, ev->view.root, run_arena(j->op.run));
    own.view.raw = ev->view.raw;
    own.view.format = ev->view.format;
    int64_t at;
    int rc = table_process(j, &own, e);

    if (rc != 0 || value_is_nil(&own.view.root) || time_wanted(j, &own, &at, NULL) != 0 ||
        needs_no_wait(j, &own))
        return rc;
    join_wait_joined(j, own.time, at);
    return 0;
}

// --- either ---

static bool of_streams(const struct operator *o)
{
    return join_settings(o->node)->with == JOIN_STREAM;
}

static int join_open(struct operator *o, struct err *e)
{
    struct join *j = (struct join *)o;
    int rc;

    if (run_is_worker(o->run))
        return table_open(j, e);
    j->pending_mode = pending_mode(o);
    if (of_streams(o))
        return join_streams_open(j, e);
    arena_init(&j->arena);
    rc = table_open(j, e);
    return rc < 0 ? rc : join_wait_open(j, e);
}

static int join_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct join *j = (struct join *)o;

    if (of_streams(o))
        return join_streams_process(j, ev, input, e);
    if (input == INPUT_SELF)
        return release(j, ev, e);
    return join_waits(o->node) ? hold(j, ev, e) : table_process(j, ev, e);
}

// Only a plain lookup needs no state. A queue may be left from an earlier version of the job.
static bool join_needs_job(const struct operator *o)
{
    const struct join_settings *x = join_settings(o->node);

    return x->with != JOIN_TABLE || x->wait_ms >= 0 || ((const struct join *)o)->queue.op != NULL;
}

static int join_watermark(struct operator *o, int64_t w, struct err *e)
{
    struct join *j = (struct join *)o;

    return of_streams(o) ? join_streams_watermark(j, w, e) : join_wait_watermark(j, w, e);
}

// The engine adds the horizon of a table whose rows expire.
static int64_t join_horizon(const struct operator *o, int input)
{
    return of_streams(o) ? join_streams_horizon((const struct join *)o, input) : HORIZON_NONE;
}

static int64_t join_due(struct operator *o)
{
    struct join *j = (struct join *)o;

    if (j->queue.op != NULL)
        return join_wait_due(j);
    return of_streams(o) ? waiting_due(&j->buffer) : INT64_MAX;
}

// A record that comes up to `grace` after the watermark still makes pairs with its own time.
static int64_t join_output_watermark(const struct operator *o, enum plan_port port, int64_t w)
{
    (void)port;
    if (of_streams(o))
        return watermark_less(w, join_settings(o->node)->grace_ms);
    return join_waits(o->node) ? join_wait_output_watermark((struct join *)o, w) : w;
}

static unsigned join_touches(const struct operator *o)
{
    return of_streams(o) ? TOUCH_ORDER | TOUCH_DEFERS : 0;
}

static int join_resume(struct operator *o, const struct value *key, int64_t since, struct err *e)
{
    return of_streams(o) ? waiting_resume(&((struct join *)o)->buffer, key, since, e) : 0;
}

static int join_flush(struct operator *o, struct err *e)
{
    struct join *j = (struct join *)o;

    return of_streams(o) ? waiting_flush(&j->buffer, e) : join_wait_flush(j, e);
}

static void join_committed(struct operator *o)
{
    if (of_streams(o))
        waiting_committed(&((struct join *)o)->buffer);
    else
        queue_committed(&((struct join *)o)->queue);
}

static void join_aborted(struct operator *o)
{
    if (of_streams(o))
        waiting_aborted(&((struct join *)o)->buffer);
    else
        queue_aborted(&((struct join *)o)->queue);
}

static void join_prefetch(struct operator *o, const uint64_t *hashes, int n)
{
    if (of_streams(o))
        waiting_prefetch(&((struct join *)o)->buffer, hashes, n);
}

static size_t join_held(struct operator *o)
{
    struct join *j = (struct join *)o;

    return of_streams(o) ? waiting_held(&j->buffer) : queue_held(&j->queue);
}

static void join_shrink(struct operator *o, size_t bytes)
{
    if (of_streams(o))
        waiting_shrink(&((struct join *)o)->buffer, bytes);
    else
        queue_shrink(&((struct join *)o)->queue, bytes);
}

static bool join_overflows(struct operator *o)
{
    return of_streams(o) && waiting_overflows(&((struct join *)o)->buffer);
}

static int join_spill(struct operator *o, bool first, struct err *e)
{
    (void)first;
    return waiting_spill(&((struct join *)o)->buffer, e);
}

static void join_close(struct operator *o)
{
    struct join *j = (struct join *)o;

    heap_free(j->pk_of);
    heap_free(j->writers);
    heap_free(j->partitions);
    queue_close(&j->queue);
    buf_deinit(&j->item);
    if (of_streams(o))
        join_streams_close(j);
    else
        arena_deinit(&j->arena);
}

static const struct operator_type operator_join = {
    .size = sizeof(struct join),
    .open = join_open,
    .process = join_process,
    .is_parallel = true,
    .needs_job = join_needs_job,
    .hash_key = keyed_hash_key,
    .prefetch = join_prefetch,
    .watermark = join_watermark,
    .horizon = join_horizon,
    .due = join_due,
    .awaits = join_wait_awaits,
    .writer_horizon = join_wait_writer_horizon,
    .output_watermark = join_output_watermark,
    .touches = join_touches,
    .resume = join_resume,
    .flush = join_flush,
    .committed = join_committed,
    .aborted = join_aborted,
    .held = join_held,
    .shrink = join_shrink,
    .overflows = join_overflows,
    .spill = join_spill,
    .conditions = join_streams_conditions,
    .close = join_close,
};

// --- the word ---

static bool with_stream(const void *settings)
{
    return ((const struct join_settings *)settings)->with == JOIN_STREAM;
}

static bool with_table(const void *settings)
{
    return !with_stream(settings);
}

static const char *const with_names[] = {"stream", "table", "as-of", NULL};
static const char *const kind_names[] = {"inner", "left", "outer", NULL};

static void join_refine(const struct plan_node *n, struct plan_traits *traits)
{
    if (join_settings(n)->kind != JOIN_INNER)
        traits->rules |= RULE_BIT(RULE_NULLS);
    if (with_table(n->settings)) {
        traits->flags |= TRAIT_SAME_CHANGE | TRAIT_LOOKS_UP | (join_waits(n) ? 0 : TRAIT_IMMEDIATE);
        traits->waits = join_waits(n) ? "records" : NULL;
        traits->flags |= join_settings(n)->with == JOIN_AS_OF ? TRAIT_AS_OF : 0;
        traits->table = join_settings(n)->table;
        return;
    }
    traits->for_events = "a join of two streams is";
    if (join_settings(n)->kind != JOIN_INNER)
        traits->waits = "unmatched records";
}

static int join_check(struct plan *p, struct plan_node *n, struct err *e)
{
    const struct join_settings *j = join_settings(n);

    ASSERT(n->n_inputs == (j->with == JOIN_STREAM ? 2 : 1));
    if (j->with == JOIN_STREAM)
        return j->lo_ms <= j->hi_ms
                   ? 0
                   : plan_reject(p, n->line, e, "in join: within ends before it starts");
    ASSERT(j->table >= 0 && j->table < p->n_tables);
    if (j->kind == JOIN_OUTER)
        return plan_reject(p, n->line, e,
                           "in join: with a table, kind must be \"inner\" or \"left\"");
    if (j->n_on == 0)
        return plan_reject(p, n->line, e, "in join: on has no expression");
    if (j->with == JOIN_AS_OF && p->tables[j->table].history == NULL)
        return plan_reject(p, n->line, e,
                           "in join: at (a temporal join) needs row history, and table %s keeps "
                           "none: table \"%s\" [[...]] { history = \"30d\" }",
                           p->tables[j->table].name, p->tables[j->table].name);
    return 0;
}

static struct plan_types join_gives(struct plan *p, const struct plan_node *n)
{
    const struct join_settings *j = join_settings(n);
    struct type_field right = {.name = j->as};

    if (j->with == JOIN_STREAM)
        right.type = plan_type_or_any(plan_input_types(p, &n->inputs[1]).value);
    else
        right.type = plan_row_type(p, j->table);
    return plan_gives_fields(p, n, &right, 1);
}

static void join_means(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const struct join_settings *j = join_settings(n);

    (void)p;
    if (j->with == JOIN_STREAM)
        return;
    buf_printf(out, "%lld,", (long long)j->wait_ms);
    fingerprint_names(out, j->on, j->n_on);
}

static void join_shape(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const struct join_settings *j = join_settings(n);

    (void)p;
    if (j->with == JOIN_STREAM)
        buf_printf(out, "%d,%lld,%lld,%lld,", n->n_key_names, (long long)j->lo_ms,
                   (long long)j->hi_ms, (long long)j->grace_ms);
}

static void join_says(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const struct join_settings *j = join_settings(n);

    if (j->with != JOIN_STREAM)
        buf_printf(out, " %s", p->tables[j->table].name);
    buf_printf(out, " as %.*s", BYTES_FMT(j->as));
}

static void join_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const struct join_settings *j = join_settings(n);

    buf_printf(out, "  %s", kind_names[j->kind]);
    if (j->with == JOIN_STREAM) {
        const struct plan_node *from = plan_origin(p, &p->nodes[n->inputs[1].node]);

        buf_printf(out, " with %s",
                   from->kind == NODE_SOURCE ? from->source.topic : from->word->name);
        explain_duration(out, "  within ", j->lo_ms);
        explain_duration(out, " to ", j->hi_ms);
        if (j->grace_ms > 0)
            explain_duration(out, " +", j->grace_ms);
        buf_append_str(out, "  state: both sides, until no match can come");
        return;
    }
    buf_append_str(out, "  1 row read per record by");
    explain_exprs(j->on, j->n_on, out);
    if (j->with == JOIN_AS_OF) {
        buf_append_str(out, "  at ");
        explain_expr(&j->at, out);
    }
    if (j->wait_ms >= 0)
        explain_duration(out, "  waits ", j->wait_ms);
    if (join_waits(n))
        buf_append_str(out, "  state: records, until the table has reached their time");
}

static void join_shard(struct key_flow_step *s)
{
    const struct join_settings *j = join_settings(s->node);

    key_flow_assign(s, j->as, NULL);
    s->has_keyed_state = j->with == JOIN_STREAM;
    if (j->with != JOIN_STREAM && !s->plan->tables[j->table].broadcast &&
        key_flow_find(s, j->on, j->n_on) < 0)
        s->foreign_key = "`on`";
}

static void join_tables(struct declaring *d)
{
    const struct join_settings *j = join_settings(d->node);

    if (j->with != JOIN_STREAM)
        declare_table(d, j->table, j->with == JOIN_AS_OF ? TABLE_AS_OF : TABLE_LOOKUP);
    if (j->with == JOIN_STREAM)
        d->effects->of.deletions = DELETIONS_ENDED;
    else if (j->kind == JOIN_LEFT)
        d->effects->of.deletions = DELETIONS_KEPT;
}

static void join_fields(struct declaring *d)
{
    const struct join_settings *j = join_settings(d->node);

    declare_write(d, (struct field_write){.name = j->as});
    if (j->kind != JOIN_INNER)
        d->effects->lacks_writes = "for a record without a match";
    if (j->kind == JOIN_OUTER)
        d->effects->lacks_others = "for a right record without a match";
    if (j->with != JOIN_STREAM)
        declare_cells(d, (struct field_use){.role = ROLE_LOOKUP_KEY, .table = j->table},
                      plan_row_type(d->plan, j->table), j->on, j->n_on);
}

static const struct setting settings[] = {
    {.name = "other",
     .kind = SETTING_SPELLING,
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED,
     .type = "leat.Stream|leat.Table",
     .about = "A table, or a stream with the same key."},
    {SETTING("with", CHOICE, struct join_settings, with), .flags = SETTING_DERIVED | SETTING_ALWAYS,
     .choices = with_names},
    {SETTING("kind", CHOICE, struct join_settings, kind), .flags = SETTING_ALWAYS | SETTING_QUIET,
     .choices = kind_names, .stored = "join",
     .about = "Which records are emitted without a match: none, those of this stream, or those of "
              "both streams.",
     .example =
         ":join(payments, { as = \"paid\", within = { \"0s\", \"10m\" }, kind = \"left\" })"},
    {SETTING("as", NAME, struct join_settings, as),
     .flags = SETTING_REQUIRED | SETTING_ALWAYS | SETTING_QUIET,
     .about = "The field that holds the other side."},
    {.name = "within",
     .kind = SETTING_SPELLING,
     .type = "leat.Duration[]",
     .about = "With a stream: the minimum and maximum of the other record's time minus this one's.",
     .example = ":join(payments, { as = \"paid\", within = { \"-1m\", \"30m\" } })"},
    {SETTING("lo", DURATION, struct join_settings, lo_ms),
     .flags = SETTING_DERIVED | SETTING_ALWAYS, .applies = with_stream},
    {SETTING("hi", DURATION, struct join_settings, hi_ms),
     .flags = SETTING_DERIVED | SETTING_ALWAYS, .applies = with_stream},
    {SETTING("grace", DURATION, struct join_settings, grace_ms),
     .flags = SETTING_ALWAYS | SETTING_QUIET, .applies = with_stream,
     .about = "With a stream: how much longer a record waits for a late match.",
     .example = ":join(payments, { as = \"paid\", within = { \"0s\", \"10m\" }, grace = \"1m\" })"},
    {SETTING("table", TABLE, struct join_settings, table),
     .flags = SETTING_DERIVED | SETTING_ALWAYS, .applies = with_table},
    {SETTING_ARRAY("on", COLUMNS, struct join_settings, on, n_on),
     .flags = SETTING_BY_LUA | SETTING_OWN_HASH | SETTING_QUIET, .type = "leat.Expr|leat.Columns",
     .about = "With a table: its primary key, as one expression or by column; without it, the "
              "record's key.",
     .example = ":join(customers, { as = \"who\", on = { id = \"customer\" } })"},
    {SETTING("at", EXPR, struct join_settings, at), .flags = SETTING_ALWAYS | SETTING_QUIET,
     .about = "With a table that has a `history`: the time as of which the row is read (a temporal "
              "join).",
     .example = ":join(customers, { as = \"who\", on = \"customer\", at = \"$time\" })"},
    {SETTING("wait", DURATION, struct join_settings, wait_ms),
     .flags = SETTING_OWN_HASH | SETTING_QUIET, .fallback = -1,
     .about = "With a table: how long a record waits for a row that does not exist yet. With `at` "
              "it first waits, at most as long, for the table's watermark to pass that time; a "
              "left join then continues without a row.",
     .example = ":join(customers, { as = \"who\", on = \"customer\", wait = \"1m\" })"},
    {0},
};

const struct word word_join = {
    .name = "join",
    .about = "Adds a field that holds the matching row of a table, or the matching record of "
             "another stream.",
    .example = ":join(customers, { as = \"who\", on = \"customer\" })",
    .settings = settings,
    .size = sizeof(struct join_settings),
    .traits = {.flags = TRAIT_KEEPS_FIELDS | TRAIT_PASSES_ROWS | TRAIT_COUNTS_LATE,
               .row_effects = ROWS_FILTERED | ROWS_REBUILT},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_FILTERED},
    .tables = join_tables,
    .fields = join_fields,
    .refine = join_refine,
    .check = join_check,
    .gives = join_gives,
    .fingerprint = join_means,
    .shape = join_shape,
    .explain = join_says,
    .details = join_details,
    .lint = join_lint,
    .shard = join_shard,
    .runs = &operator_join,
};
