// SPDX-License-Identifier: Apache-2.0
//
// A reader knows a record by its key, and a request by its path if that has parameters. Otherwise
// it knows a request by its key, and several rows may share either.
#include "runtime/engine/deploy/output_listing.h"

#include <stdlib.h>
#include <string.h>

#include "runtime/base/array.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/engine/class.h"
#include "runtime/engine/http_delivery.h"
#include "runtime/engine/input/input.h"
#include "runtime/engine/deploy/corrections.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/engine/run/run.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/engine/sinks/delivery_id.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/record/json_put.h"

struct output_listing {
    struct run run;
    struct output_listing_config config;
    struct inputs no_inputs;
    struct arena arena;            // memory for one row
    struct listed_output *outputs; // those of the current row
    size_t n, cap;
    bool runs_deletions;  // whether a deletion can be more than a key without a value
    struct bytes row_key; // the key of the row that is running, or BYTES_NULL
    struct buf scratch;
    const struct plan_node *last_node; // the sink of the last delivery
    bool rekeys;                       // as from plan_sink_rekeys for it
    struct buf last_key;               // the key of that delivery
    int64_t failures;
    struct err first_failure;
};

static struct output_listing *listing_of(struct run *r)
{
    return container_of(r, struct output_listing, run);
}

bool run_backfills(struct run *r)
{
    return r->lists && listing_of(r)->config.each_row != NULL;
}

// --- capturing ---

static struct bytes take_scratch(struct output_listing *l)
{
    struct bytes copy = arena_copy(&l->arena, buf_bytes(&l->scratch));

    buf_clear(&l->scratch);
    return copy;
}

static void hash_content(struct listed_output *o, const struct bytes *parts, size_t n)
{
    for (size_t k = 0; k < ARRAY_LEN(o->content); k++) {
        o->content[k] = k;
        for (size_t i = 0; i < n; i++)
            o->content[k] = bytes_hash(parts[i], o->content[k] + bytes_is_null(parts[i]));
    }
}

static void push(struct output_listing *l, struct listed_output *o, const struct outbox_row *row)
{
    o->destination = arena_strdup(&l->arena, (const char *)row->topic.p);
    correction_encode(row, &l->scratch);
    o->correction = take_scratch(l);
    ARRAY_PUSH(l->outputs, l->n, l->cap, *o);
}

static void capture_record(struct output_listing *l, struct outbox_row row, bool deletes)
{
    if (bytes_is_null(row.key))
        return;

    struct listed_output o = {.key = arena_copy(&l->arena, row.key)};
    hash_content(&o, (struct bytes[]){row.value, row.headers}, 2);
    if (deletes) {
        row.value = BYTES_NULL;
        row.headers = BYTES_LIT("");
        row.n_headers = 0;
    }
    push(l, &o, &row);
}

// Turns a delivery into the deletion of its row. An append begins with its operation.
static void make_deletion(struct output_listing *l, struct delivery *d)
{
    const struct postgres_target *t;

    for (int i = 0; (t = plan_postgres_target(l->config.plan, i)) != NULL; i++) {
        if (t->operation_column == NULL || !bytes_eq_str(d->sink, t->sink.name) ||
            !bytes_eq_str(d->target, t->table))
            continue;
        json_put_open(&l->scratch, NULL, '{');
        json_put_text(&l->scratch, t->operation_column, POSTGRES_UPSERT);

        struct bytes upsert = take_scratch(l);
        if (!bytes_starts(d->body, upsert))
            return;
        json_put_open(&l->scratch, NULL, '{');
        json_put_text(&l->scratch, t->operation_column, POSTGRES_DELETE);
        buf_append(&l->scratch, d->body.p + upsert.n, d->body.n - upsert.n);
        d->body = take_scratch(l);
        return;
    }
    http_make_deletion(d, &l->arena);
}

// Tests whether a delivery is of the visible row of its key, which a sink lists before the others.
static bool is_visible(struct output_listing *l, const struct plan_node *n, struct bytes key)
{
    bool is_first = n != l->last_node || !bytes_eq(key, buf_bytes(&l->last_key));

    if (n != l->last_node)
        l->rekeys = n != NULL && plan_sink_rekeys(l->config.plan, n);
    l->last_node = n;
    buf_clear(&l->last_key);
    buf_append_bytes(&l->last_key, key);
    return l->rekeys && is_first;
}

static void capture_delivery(struct output_listing *l, struct buffered_delivery x,
                             struct bytes row_key, bool deletes)
{
    struct listed_output o = {
        .row = arena_copy(&l->arena, bytes_is_null(row_key) ? x.record_key : row_key)};

    delivery_id_field(&l->scratch, x.d.target);
    if (!http_has_own_path(&x.d))
        delivery_id_field(&l->scratch, x.d.key);
    o.key = take_scratch(l);
    o.is_visible = is_visible(l, x.node, o.key);
    hash_content(&o, (struct bytes[]){x.d.body, delivery_request_options(&x.d)}, 2);
    if (deletes)
        make_deletion(l, &x.d);
    if (deletes && (x.node == NULL || !plan_node_has_business_id(x.node)))
        delivery_id_derive(x.d.id, x.d.body);
    struct outbox_row row = delivery_to_row(l->run.deliveries, &x);
    row.cause = o.row;
    push(l, &o, &row);
}

// Moves the run's outputs to l->outputs. With `deletes`, their corrections lack the value.
static void capture(struct output_listing *l, struct bytes row_key, bool deletes)
{
    struct run *r = &l->run;

    for (size_t i = 0; i < r->out.n; i++)
        capture_record(l, outputs_row(&r->out, &r->out.rows[i]), deletes);
    delivery_buffer_number(r->deliveries);
    for (size_t i = 0; i < r->deliveries->n; i++)
        capture_delivery(l, r->deliveries->items[i], row_key, deletes);
    outputs_undo(&r->out, (struct outputs_mark){0});
    delivery_buffer_clear(r->deliveries);
}

bool run_begin_listed_deletion(struct run *r)
{
    struct output_listing *l = listing_of(r);

    if (!l->config.deletions || r->deliveries->n == 0)
        return false;
    capture(l, l->row_key, true);
    return true;
}

void run_end_listed_deletion(struct run *r)
{
    struct output_listing *l = listing_of(r);
    size_t n = l->n;

    capture(l, l->row_key, false);
    if (l->n > n)
        l->outputs[n - 1].correction = l->outputs[n].correction;
    l->n = n;
}

static int compare_keys(const struct listed_output *a, const struct listed_output *b)
{
    int c = strcmp(a->destination, b->destination);

    c = c != 0 ? c : bytes_cmp(a->key, b->key);
    return c != 0 ? c : bytes_cmp(a->row, b->row);
}

// Orders pointers to outputs by key, and those of one key as they were emitted.
static int by_key_in_order(const void *a, const void *b)
{
    const struct listed_output *x = *(const struct listed_output *const *)a;
    const struct listed_output *y = *(const struct listed_output *const *)b;
    int c = compare_keys(x, y);

    return c != 0 ? c : (x > y) - (x < y);
}

// Passes the deliveries of the current row to `each_row`.
static int end_row(struct output_listing *l)
{
    struct run *r = &l->run;

    delivery_buffer_number(r->deliveries);
    int rc = l->config.each_row(l->config.arg, r->deliveries,
                                l->failures > 0 ? &l->first_failure : NULL);
    delivery_buffer_clear(r->deliveries);
    l->failures = 0;
    r->n_undo = r->undo_bytes.n = 0;
    arena_reset(&l->arena);
    return rc;
}

int run_listed(struct run *r, struct err *e)
{
    struct output_listing *l = listing_of(r);
    int rc = 0;

    if (l->config.each_row != NULL)
        return end_row(l);
    capture(l, BYTES_NULL, l->config.deletions);

    const struct listed_output **sorted =
        (const struct listed_output **)arena_alloc(&l->arena, (l->n + 1) * sizeof(void *));

    for (size_t i = 0; i < l->n; i++)
        sorted[i] = &l->outputs[i];
    qsort((void *)sorted, l->n, sizeof(void *), by_key_in_order);
    for (size_t i = 0; i < l->n && rc == 0; i++) // a reader keeps the last output of a key
        if (i + 1 == l->n || compare_keys(sorted[i], sorted[i + 1]) != 0)
            rc = l->config.each(l->config.arg, sorted[i], e);
        else
            l->outputs[sorted[i + 1] - l->outputs].is_visible |= sorted[i]->is_visible;
    l->n = r->n_undo = r->undo_bytes.n = 0;
    routed_topics_drop_uncounted(&r->out);
    arena_reset(&l->arena);
    return rc;
}

// --- rows ---

// Replaces the plain deletions from l->outputs[first] on by what the path makes of a deletion.
static int run_deletion(struct output_listing *l, int node, const struct event *row,
                        struct bytes row_key, size_t first, struct err *e)
{
    struct event ev = *row;
    struct view old;
    size_t end = l->n;

    view_of(&old, NULL, row->view.root, &l->arena);
    view_of(&ev.view, NULL, VALUE_OF_MISSING, &l->arena);
    ev.old = &old;
    int rc = run_enter(&l->run, node, OUT_MAIN, &ev, e);
    capture(l, row_key, false);
    for (struct listed_output *d = l->outputs + end; d < l->outputs + l->n; d++)
        for (struct listed_output *o = l->outputs + first; o < l->outputs + end; o++)
            if (bytes_eq(o->key, d->key) && strcmp(o->destination, d->destination) == 0)
                o->correction = d->correction;
    l->n = end;
    return class_of(rc) != 0 ? 0 : rc;
}

// Runs a row from a changes() node. A row that fails has no outputs.
static int run_row(struct output_listing *l, int node, struct event *ev, struct err *e)
{
    struct bytes row_key = ev->key_raw;
    struct err why = {0};
    size_t first = l->n;

    if (value_is_nil(&ev->key) && l->config.each_row == NULL)
        return 0;
    if (bytes_is_null(row_key) && value_key_bytes(&ev->key, &l->scratch, NULL) == 0)
        row_key = take_scratch(l);
    buf_clear(&l->scratch);
    ev->topic = BYTES_LIT(CORRECTIONS);
    ev->offset = ev->partition = -1;
    ev->time = ev->timestamp = l->config.time;
    l->row_key = row_key;
    int rc = run_enter(&l->run, node, l->config.each_row != NULL ? OUT_SELF : OUT_MAIN, ev, &why);
    l->row_key = BYTES_NULL;
    if (l->config.each_row == NULL)
        capture(l, row_key, l->config.deletions);
    if (rc == 0 && l->runs_deletions && l->n > first)
        rc = run_deletion(l, node, ev, row_key, first, &why);
    if (rc == 0 || class_of(rc) == 0)
        return rc == 0 ? 0 : err_forward(e, rc, &why);
    if (l->failures++ == 0)
        l->first_failure = why;
    return 0;
}

static bool starts_at(const struct output_listing *l, int node, int table)
{
    const struct plan_node *n = &l->config.plan->nodes[node];

    return l->config.nodes[node] && n->kind == NODE_CHANGES && n->changes.table == table;
}

bool output_listing_reads(const struct output_listing *l, int table)
{
    for (int i = 0; i < l->config.plan->n_nodes; i++)
        if (starts_at(l, i, table))
            return true;
    return false;
}

int output_listing_add_change(struct output_listing *l, const struct table_change *c, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < l->config.plan->n_nodes && rc == 0; i++) {
        struct event ev = {.key = c->key};
        struct view old;

        if (!starts_at(l, i, c->table))
            continue;
        ev.key_raw = run_key_with_null(&c->key, &l->arena);
        view_of(&ev.view, NULL, c->row, &l->arena);
        view_of(&old, NULL, c->old, &l->arena);
        ev.old = &old;
        rc = run_row(l, i, &ev, e);
    }
    return rc == 0 ? run_listed(&l->run, e) : rc;
}

void output_listing_lift_topic_limit(struct output_listing *l)
{
    routed_topics_lift_limit(&l->run.out);
}

int output_listing_add_state(struct output_listing *l, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < l->config.plan->n_nodes && rc == 0; i++)
        if (l->run.ops[i]->type->list != NULL &&
            (l->config.each_row == NULL || l->config.plan->nodes[i].kind == NODE_AGGREGATE))
            rc = l->run.ops[i]->type->list(l->run.ops[i], l->config.time, e);
    return rc;
}

// Returns the key of a stored output's row, or BYTES_NULL if the job may have given it another.
static struct bytes stored_row_key(const struct output_listing *l, const struct outbox_row *r)
{
    const struct plan *p = l->config.plan;

    if (l->config.deletions) // the old code's stored outputs are corrections
        return r->cause;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (l->config.nodes[n - p->nodes] &&
            (n->kind == NODE_BY || (plan_node_http(n) != NULL && plan_node_http(n)->has_key)))
            return BYTES_NULL;
    return r->key;
}

int output_listing_add_stored(struct output_listing *l, const struct outbox_row *r, struct err *e)
{
    if (topic_is_sink(r->topic))
        delivery_buffer_add_row(l->run.deliveries, r);
    else
        outputs_add_again(&l->run.out, r);
    capture(l, stored_row_key(l, r), l->config.deletions);
    return run_listed(&l->run, e);
}

int64_t output_listing_failures(const struct output_listing *l, const char **first)
{
    *first = l->first_failure.text;
    return l->failures;
}

// --- the run ---

// Emits a row of a backfill, so that the sinks can retract it later.
static int emit_row(struct operator *o, struct event *ev, struct err *e)
{
    struct event row = *ev;
    int rc = operator_emit(o, OUT_MAIN, ev, e);

    return rc == 0 && plan_is_table_changelog(o->node) ? operator_row_emitted(o, &row, e) : rc;
}

// Stands in for changes(), and for each operator that is not on a path.
static int stand_in_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct output_listing *l = listing_of(o->run);
    int node = (int)(o->node - l->config.plan->nodes);

    if (input == INPUT_SELF)
        return emit_row(o, ev, e);
    return starts_at(l, node, -1) ? run_row(l, node, ev, e) : 0;
}

static const struct operator_type stand_in = {.size = sizeof(struct operator),
                                              .process = stand_in_process};

static int open_run(struct output_listing *l, struct err *e)
{
    const struct plan *p = l->config.plan;
    const struct operator_type **types = (const struct operator_type **)heap_alloc(
        ((size_t)p->n_nodes + 1) * sizeof(struct operator_type *));
    bool has_subject = false;

    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        types[i] = l->config.nodes[i] && n->kind != NODE_CHANGES ? word_operator(p, n) : &stand_in;
        if (types[i] == &stand_in || n->kind == NODE_AGGREGATE)
            continue;
        if (n->kind != NODE_TO || n->to.n_headers > 0)
            l->runs_deletions = l->config.deletions;
        if (n->kind == NODE_TO &&
            (n->to.schema.subject != NULL || n->to.key_schema.subject != NULL))
            has_subject = true;
    }
    int rc = run_open_operators(&l->run, p, types, l->config.store, e);
    heap_free((void *)types);
    if (rc == 0 && l->config.each_row != NULL)
        rc = run_rows_open(&l->run, e);
    l->run.schemas = has_subject ? schemas_new(p, l->config.catalog) : NULL;
    return rc == 0 && has_subject ? schemas_register(l->run.schemas, e) : rc;
}

// A listing writes no table, and an aggregate only lists its stored groups, so it gets no rows.
static void restrict_routes(struct run_routes *port)
{
    int n = 0;

    for (int i = 0; i < port->n; i++) {
        port->routes[i].writes = false;
        if (port->routes[i].op->node->kind != NODE_AGGREGATE)
            port->routes[n++] = port->routes[i];
    }
    port->n = n;
}

static int note_position(void *arg, const struct store_offset *o)
{
    int64_t *time = arg;

    *time = o->last_time > *time ? o->last_time : *time;
    return 0;
}

int output_listing_time(struct store *s, int64_t now, int64_t *out, struct err *e)
{
    *out = INT64_MIN;
    int rc = s->ops->offsets(s, note_position, out, e);
    if (*out == INT64_MIN)
        *out = now;
    return rc;
}

int output_listing_advance(struct output_listing *l, int64_t now, struct err *e)
{
    l->run.now = now;
    return output_listing_time(l->config.store, now, &l->config.time, e);
}

int output_listing_open(struct output_listing **out, const struct output_listing_config *c,
                        struct err *e)
{
    struct output_listing *l = *out = heap_zalloc(sizeof *l);
    struct run *r = &l->run;

    l->config = *c;
    int rc = open_run(l, e);
    if (rc != 0)
        return rc;
    r->lists = true;
    r->arena = &l->arena;
    r->deliveries = delivery_buffer_new(c->plan, &l->no_inputs);
    (void)run_set_occurrence(r, c->occurrence);
    run_begin(r, c->now);
    for (int i = 0; i < r->out.n_dests;
         i++) // the topic's own limit is checked when it is published
        r->out.dests[i].row_bytes_max = BATCH_BYTES_MAX_HARD;
    for (int i = 0; i < c->plan->n_nodes * OUT_PORTS; i++)
        restrict_routes(&r->ports[i]);
    return 0;
}

void output_listing_close(struct output_listing *l)
{
    if (l == NULL)
        return;
    delivery_buffer_free(l->run.deliveries);
    schemas_free(l->run.schemas);
    run_close(&l->run);
    arena_deinit(&l->arena);
    buf_deinit(&l->scratch);
    buf_deinit(&l->last_key);
    heap_free(l->outputs);
    heap_free(l);
}
