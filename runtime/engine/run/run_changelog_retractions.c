// SPDX-License-Identifier: Apache-2.0
//
// Upserts and retractions for changelog sources. A changelog record goes through the plan like any
// other; operators that track rows only buffer what reaches them. When the record has passed
// through the whole plan, each of them is called: what it has buffered is the row's new
// contribution, and the rest of the previous contribution is retracted. So no operator on the path
// has to report that it dropped a row, and a record that fails has changed nothing.
//
// A table's changelog() does the same for each change, so one record may settle many rows.
#include "runtime/engine/run/run.h"

#include "runtime/base/heap.h"
#include "runtime/engine/legacy_keys.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/keys/canonical_key_identity.h"
#include "runtime/record/json_null.h"

static void find_followers(struct run *r)
{
    const struct plan *p = r->plan;

    for (int s = 0; s < p->n_nodes; s++)
        for (int i = s + 1; i < p->n_nodes && plan_starts_rows(&p->nodes[s]); i++) {
            if (!p->nodes[i].retracts || r->ops[i]->type->row == NULL || !plan_rows_reach(p, i, s))
                continue;
            r->followers =
                heap_realloc(r->followers, ((size_t)r->n_followers + 1) * sizeof *r->followers);
            r->followers[r->n_followers++] = (struct run_follower){.source = s, .node = i};
        }
}

static int open_old_rows(struct run *r, int source, struct err *e)
{
    static const char *const names[] = {"row"};
    struct states *states = r->store->states;
    struct arena a;
    struct state_spec spec = {.table = -1, .key_names = names, .n_key = 1};
    int rc;

    if (r->old_rows == NULL)
        r->old_rows = heap_zalloc((size_t)r->plan->n_nodes * sizeof(struct state *));
    arena_init(&a);
    spec.id = arena_printf(&a, "%s/old", r->plan->nodes[source].id);
    rc = states->ops->open(states, &spec, &r->old_rows[source], e);
    arena_deinit(&a);
    return rc;
}

int run_rows_open(struct run *r, struct err *e)
{
    int rc = 0;

    find_followers(r);
    for (int i = 0; i < r->plan->n_nodes && rc == 0; i++)
        if (r->plan->nodes[i].kind == NODE_SOURCE && r->plan->nodes[i].source.needs_old)
            rc = open_old_rows(r, i, e);
    return rc;
}

void run_rows_close(struct run *r)
{
    for (int i = 0; r->former_keys != NULL && i < r->plan->n_nodes; i++)
        legacy_keys_free(r->former_keys[i]);
    heap_free(r->former_keys);
    heap_free(r->followers);
    heap_free(r->old_rows);
}

// --- names of rows ---

static bool has_key_schema(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && n->source.key_schema.subject != NULL;
}

const struct plan_node *run_row_changelog(const struct run *r)
{
    const struct plan_node *n = &r->plan->nodes[r->row_source];

    return n->kind == NODE_SOURCE ? NULL : n;
}

int run_row_name(struct run *r, const struct event *row, struct bytes *name, struct err *e)
{
    *name = row->key_raw;
    if (bytes_is_null(*name) || !has_key_schema(&r->plan->nodes[r->row_source]))
        return 0;
    return identity_of(&row->key, r->arena, name, e);
}

int run_row_former_names(struct run *r, const struct event *row, const struct bytes **names,
                         struct err *e)
{
    const struct plan_node *source = &r->plan->nodes[r->row_source];
    int rc = 0;

    if (!has_key_schema(source))
        return 0;
    if (r->former_keys == NULL)
        r->former_keys = heap_zalloc((size_t)r->plan->n_nodes * sizeof(struct legacy_keys *));
    if (r->former_keys[r->row_source] == NULL)
        rc = legacy_keys_load(r->store, source, &r->former_keys[r->row_source], e);
    return rc != 0 ? rc : (int)legacy_keys_of(r->former_keys[r->row_source], row, r->arena, names);
}

static int check_first(void *arg, const struct state_key *k, struct bytes blob)
{
    (void)blob;
    *(bool *)arg = k->parts[0].s.n == 0 || k->parts[0].s.p[0] != IDENTITY_MARK;
    return 1;
}

// Tests whether any state is stored under an older release's raw keys. Such keys sort first.
int run_has_former_names(struct run *r, struct state *st, struct err *e)
{
    bool possible = false, found = false;

    for (int i = 0; i < r->plan->n_nodes; i++)
        possible = possible || has_key_schema(&r->plan->nodes[i]);

    int rc = possible
                 ? r->store->states->ops->scan(st, INT64_MIN, INT64_MAX, check_first, &found, e)
                 : 0;
    return rc < 0 ? rc : found;
}

// --- a record ---

bool run_leaves_out(const struct run *r, const struct plan_node *n)
{
    return r->store->tables != NULL && r->store->tables->outdated &&
           (n == NULL || !plan_feeds_history(r->plan, n));
}

// Deletes a row's state stored under an older release's keys. Returns 1, with it in *raw, if found.
static int take_legacy_row(struct run *r, struct state *st, const struct event *row,
                           struct bytes *raw, struct err *e)
{
    const struct states_ops *ops = r->store->states->ops;
    const struct bytes *names = NULL;
    int n = run_row_former_names(r, row, &names, e), rc = n < 0 ? n : 0, found = 0;

    for (int i = n - 1; i >= 0 && rc >= 0; i--) { // in reverse, so that the record's own key wins
        struct value name = {.type = VALUE_BYTES, .s = names[i]};
        struct state_key k = {.parts = &name};
        struct bytes blob;

        rc = ops->get(st, &k, r->arena, &blob, e);
        if (rc <= 0)
            continue;
        *raw = blob;
        found = 1;
        rc = ops->del(st, &k, e);
    }
    return rc < 0 ? rc : found;
}

int run_old_row(struct run *r, int source, struct event *row, struct err *e)
{
    const struct states_ops *ops = r->store->states->ops;
    const struct plan_node *n = &r->plan->nodes[source];
    struct state *st = r->old_rows[source];
    struct value name = {.type = VALUE_BYTES};
    struct state_key k = {.parts = &name};
    struct bytes raw = BYTES_NULL;
    struct view *old = arena_zalloc(r->arena, sizeof *old);
    int rc = bytes_is_null(row->key_raw) || r->sp ? 0 : run_savepoint(r, e);

    r->row_source = source;
    if (rc == 0)
        rc = run_row_name(r, row, &name.s, e);
    if (rc == 0 && !bytes_is_null(name.s))
        rc = ops->get(st, &k, r->arena, &raw, e);
    if (rc == 0 && !bytes_is_null(name.s))
        rc = take_legacy_row(r, st, row, &raw, e);
    // Decode the previous version of the row. It was decodable on arrival, so it decodes again.
    if (rc > 0 && format_has_id(n->source.format))
        rc = schemas_value(r->schemas,
                           &(struct schemas_input){source, raw.n > 0 ? raw : BYTES_LIT(""),
                                                   .by_hand = n->source.schema.proto == NULL,
                                                   .arena = r->arena},
                           old, e);
    else if (rc >= 0)
        rc = plan_source_scan(&n->source, n->fields, rc > 0 ? raw : BYTES_NULL, r->arena, old, e);
    if (rc == 0) {
        json_null_load_row(old);
        binary_fields_mark_view(row->binary_fields, old);
    }
    row->old = old;
    if (rc != 0 || bytes_is_null(row->key_raw) || run_leaves_out(r, NULL))
        return rc;
    return value_is_nil(&row->view.root)
               ? ops->del(st, &k, e)
               : ops->put(st, &k, NULL, json_null_stored_row(&row->view), e);
}

int run_rows(struct run *r, int source, struct event *row, struct err *e)
{
    size_t place = SIZE_MAX; // of the next deletion among the sinks' deliveries for this row
    int rc = 0;

    r->row_source = source;
    for (int i = 0; i < r->n_followers && rc == 0; i++) {
        struct operator *o = r->ops[r->followers[i].node];

        if (r->followers[i].source != source || run_leaves_out(r, o->node))
            continue;
        if (!r->sp)
            rc = run_savepoint(r, e);
        r->store->tables->time = row->time;
        size_t first = plan_node_sink(o->node) != NULL ? r->deliveries->n : SIZE_MAX;
        struct sampler *s = operator_stats_work_begin(o, METER_ROW);
        if (rc == 0)
            rc = o->type->row(o, row, e);
        operator_stats_work_end(o, s);
        // A row may move between branches whose paths name one resource, as with a query.
        if (first != SIZE_MAX)
            place =
                delivery_buffer_move_deletions(r->deliveries, first, place < first ? place : first);
        if (rc != 0 && r->guilty == NULL)
            r->guilty = o->node;
    }
    return rc;
}

int operator_row_emitted(struct operator *o, const struct event *row, struct err *e)
{
    struct run *r = o->run;
    struct event named = *row;

    if (r->n_followers == 0 || r->corrects) // a correction reaches no operator that retracts
        return 0;
    int rc = identity_of(&row->key, r->arena, &named.key_raw, e);
    // What one change has written must not keep another from deleting it.
    buf_clear(&r->taken);
    if (rc == 0)
        rc = run_rows(r, (int)(o->node - r->plan->nodes), &named, e);
    buf_clear(&r->taken);
    return rc;
}

void run_taken(struct run *r, uint64_t row)
{
    buf_append(&r->taken, &row, sizeof row);
}

bool run_is_taken(const struct run *r, uint64_t row)
{
    for (size_t at = 0; at < r->taken.n; at += sizeof row)
        if (memcmp(r->taken.p + at, &row, sizeof row) == 0)
            return true;
    return false;
}
