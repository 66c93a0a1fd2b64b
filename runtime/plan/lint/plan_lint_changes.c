// SPDX-License-Identifier: Apache-2.0
//
// Warnings about streams from changes() that are treated as rows (law 4 in
// docs/jobs/guarantees.md).
//
// Such a stream consists of events, so no operator retracts what an earlier change has led to. A
// forward pass over the nodes' declared effects finds what can leave a stale row in a table, a
// topic or a receiver: a dropped update, a key that an update can change, or a deletion that is
// dropped, parked or given another key than its row. A stream is meant as events from where it
// reads $old, so what follows gives its topics no warning.
//
// A deletion has no value, so no operator transforms it. Its expressions for a key or an address
// read the old row as changes() emitted it, and :into finds the row by the record's key.
#include "runtime/plan/lint/plan_lint_changes.h"

#include "runtime/base/heap.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_columns.h"
#include "runtime/plan/plan_names.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/plan/sinks/plan_sinks.h"

// What has happened to the changes that reach a node. All is NULL if none do.
struct change_flow {
    const struct plan_node *changes;
    const struct plan_node *drops_updates, *drops_deletions;
    const struct plan_node *filters_rows; // drops_updates, unless that selects events by $old
    const struct plan_node *rekeys;       // the last node that has given them another key
    const struct plan_node *moves_key;    // that node, if an update of a row can change the key
    const struct plan_node *rejects_rows; // a node that cannot follow changelog()
    const struct plan_node *parks_deletions;
    const struct plan_node *hides_deletions; // a node after which :into does not recognize them
    const struct plan_node *misses_key;      // a node that cannot compute the key of a deletion
    bool fills_deletions;                    // a function has turned them into ordinary records
    bool reads_old;
};

// --- the rows at the start ---

static const struct plan_node *aggregate_of(const struct plan *p, const struct plan_node *changes)
{
    return changes->changes.table < 0 ? &p->nodes[changes->inputs[0].node] : NULL;
}

static bool is_of_aggregate(const struct plan *p, const struct plan_node *changes)
{
    return changes->changes.table < 0 || p->tables[changes->changes.table].aggregate >= 0;
}

// A session disappears when it merges with another.
static bool loses_groups(const struct plan_node *aggregate)
{
    return aggregate->on_changelog || aggregate->aggregate.ttl_ms >= 0 ||
           aggregate->aggregate.window.kind == WINDOW_SESSION;
}

// Returns the changes() whose deletions the node applies, or NULL if it deletes rows of its own
// accord. An :into deletes no rows after a merge of events, so one input is enough.
static const struct plan_node *copied_changes(const struct plan *p, const struct plan_node *n)
{
    if (n->kind != NODE_INTO || n->on_changelog)
        return NULL;
    while (n->n_inputs > 0 && n->kind != NODE_CHANGES)
        n = &p->nodes[n->inputs[0].node];
    return n->kind == NODE_CHANGES ? n : NULL;
}

static bool finds_loss(const struct plan *p, const struct plan_node *changes, bool *seen);

// Returns whether the table loses rows other than by a foreign key. Only nodes before `reader` are
// followed.
static bool deletes_from(const struct plan *p, int table, const struct plan_node *reader,
                         bool *seen)
{
    const struct plan_table *t = &p->tables[table];

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        const struct plan_node *copied = copied_changes(p, n);

        if (t->aggregate < 0 && plan_node_uses(n, table, TABLE_DELETE) &&
            (copied == NULL || (copied < reader && finds_loss(p, copied, seen))))
            return true;
    }
    return t->ttl != NULL || (t->aggregate >= 0 && loses_groups(&p->nodes[t->aggregate]));
}

// The search ends at the first loss, so a node that is marked in `seen` has none.
static bool finds_loss(const struct plan *p, const struct plan_node *changes, bool *seen)
{
    const struct plan_node *aggregate = aggregate_of(p, changes);

    if (seen[changes - p->nodes])
        return false;
    seen[changes - p->nodes] = true;
    if (aggregate != NULL)
        return loses_groups(aggregate);

    const struct plan_table *own = &p->tables[changes->changes.table];
    if (own->select != NULL)
        return true;
    for (int t = 0; t < p->n_tables; t++) // any deletion may cascade along a foreign key
        if ((t == changes->changes.table || plan_table_has_foreign_keys(own)) &&
            deletes_from(p, t, changes, seen))
            return true;
    return false;
}

bool changes_may_delete(const struct plan *p, const struct plan_node *changes)
{
    bool *seen = heap_zalloc((size_t)p->n_nodes * sizeof *seen);
    bool loses = finds_loss(p, changes, seen);

    heap_free(seen);
    return loses;
}

int changes_key_position(struct plan *p, const struct plan_node *changes, struct bytes field)
{
    const struct plan_node *aggregate = aggregate_of(p, changes);

    if (aggregate != NULL) {
        const char **names = plan_key_fields(aggregate, &p->arena);
        int n = aggregate->n_key_names > 0 ? aggregate->n_key_names : 1;

        for (int i = 0; i < n; i++)
            if (bytes_eq_str(field, names[i]))
                return i;
        return bytes_eq_str(field, "window_start") ? n : -1;
    }

    const struct plan_table *t = &p->tables[changes->changes.table];
    for (int i = 0; i < t->n_key; i++)
        if (bytes_eq_str(field, t->key[i].name))
            return i;
    return t->select == NULL ? plan_column_key_position(t, field) : -1;
}

int changes_key_parts(struct plan *p, const struct plan_node *changes)
{
    const struct plan_node *aggregate = aggregate_of(p, changes);
    int n = 0;

    if (aggregate != NULL)
        return (aggregate->n_key_names > 0 ? aggregate->n_key_names : 1) +
               (aggregate->aggregate.window.kind != WINDOW_NONE);

    const struct type *row = plan_row_type(p, changes->changes.table);
    for (size_t i = 0; i < row->n_fields; i++)
        n += changes_key_position(p, changes, row->fields[i].name) >= 0;
    return p->tables[changes->changes.table].select != NULL
               ? p->tables[changes->changes.table].n_key
               : n;
}

static bool identifies_row(struct plan *p, const struct plan_node *changes, struct bytes field)
{
    const struct plan_node *aggregate = aggregate_of(p, changes);

    if (bytes_is_null(field))
        return false;
    if (aggregate != NULL)
        return plan_node_write(aggregate, field) == NULL; // all but the results
    return changes_key_position(p, changes, field) >= 0;
}

// Returns whether two changes of one row can give the use different values.
static bool moves(struct plan *p, const struct plan_node *n, const struct field_use *use)
{
    const struct lineage_origin *from = lineage_of_use(p, n, use, &p->arena);

    for (; from != NULL; from = from->next)
        if (from->node->kind == NODE_CHANGES && !identifies_row(p, from->node, from->field))
            return true;
    return lineage_has_lookup(p, n, use, &p->arena);
}

static bool is_as_emitted(struct plan *p, const struct plan_node *n, struct bytes field)
{
    const struct lineage_origin *from = lineage_of_field(p, n, field, &p->arena);

    if (from == NULL)
        return false;
    for (; from != NULL; from = from->next)
        if (from->node->kind == NODE_CHANGES &&
            (from->derivation != DERIVED_COPY || !bytes_eq(from->field, field)))
            return false;
    return true;
}

// Returns whether the use reads a field that an operator has written since changes().
static bool reads_new_field(struct plan *p, const struct plan_node *n, const struct field_use *use)
{
    const struct plan_expr *x = use->expr;

    if (x == NULL)
        return !is_as_emitted(p, n, use->name);

    const struct name_set *read = x->fn != NULL ? &fn_facts(x->fn)->fields_read : NULL;

    for (int i = 0; x->compiled != NULL && i < expr_paths(x->compiled); i++)
        if (!is_as_emitted(p, n, expr_field(x->compiled, i)))
            return true;
    for (size_t i = 0; read != NULL && i < read->n; i++)
        if (!is_as_emitted(p, n, read->names[i]))
            return true;
    return false;
}

// Returns whether the test holds for one of the node's uses with this role.
static bool any_use(struct plan *p, const struct plan_node *n, enum field_role role,
                    bool (*test)(struct plan *, const struct plan_node *, const struct field_use *))
{
    const struct node_effects *x = n->effects;

    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++)
        if (use->role == role && test(p, n, use))
            return true;
    return false;
}

static bool key_has_column(struct plan *p, const struct plan_node *n, struct bytes column)
{
    const struct node_effects *x = n->effects;

    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++) {
        const struct lineage_origin *from =
            use->role == ROLE_KEY ? lineage_of_use(p, n, use, &p->arena) : NULL;

        for (; from != NULL; from = from->next)
            if (bytes_eq(from->field, column))
                return true;
    }
    return false;
}

// Returns whether the key that the node gives has all columns of the table's primary key.
static bool has_whole_key(struct plan *p, const struct plan_node *n,
                          const struct plan_node *changes)
{
    if (changes->changes.table < 0)
        return false;

    const struct type *row = plan_row_type(p, changes->changes.table);
    for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++)
        if (identifies_row(p, changes, f->name) && !key_has_column(p, n, f->name))
            return false;
    return true;
}

// --- filters ---

static int find_condition(void *arg, struct plan_expr *x)
{
    *(const struct expr **)arg = x->compiled;
    return 0;
}

const struct expr *filter_condition(struct plan_node *n)
{
    const struct expr *condition = NULL;

    if (n->effects->of.deletions == DELETIONS_FILTERED && plan_node_has(n, TRAIT_SAME_VALUE) &&
        plan_node_has(n, TRAIT_STATELESS))
        (void)plan_node_exprs(n, find_condition, (void *)&condition);
    return condition;
}

// Evaluates a copy of the condition, because the original reads the slots of a scanned record.
static bool holds_without_value(struct plan *p, const struct expr *condition)
{
    struct event deletion = {.view = {.arena = &p->arena, .root = VALUE_OF_MISSING}};
    struct expr_env env = {.event = &deletion, .arena = &p->arena};
    struct buf text = BUF_EMPTY;
    struct expr *copy = NULL;
    struct err e = {0};
    struct value v;

    expr_normalised(condition, &text);

    bool holds = expr_compile(&copy, buf_bytes(&text), NULL, NULL, &e) == 0 &&
                 expr_eval(copy, &env, &v, &e) == 0 && value_truthy(&v);
    expr_free(copy);
    buf_deinit(&text);
    return holds;
}

bool filter_passes_deletions(struct plan *p, struct plan_node *n)
{
    const struct expr *x = filter_condition(n);

    if (x == NULL || expr_reads_beyond_key(x))
        return false;
    if (expr_reads_meta(x))
        return expr_paths(x) == 0;
    return n->n_outs[OUT_REST] == 0 && holds_without_value(p, x);
}

// Returns whether the filter decides alike for all versions of a row.
static bool filters_by_key(struct plan *p, struct plan_node *n, const struct change_flow *f)
{
    const struct expr *x = filter_condition(n);

    if (x == NULL || expr_reads_beyond_key(x) || (expr_reads_meta(x) && f->moves_key != NULL))
        return false;
    for (int i = 0; i < expr_paths(x); i++)
        if (bytes_is_null(expr_field(x, i)) || !is_as_emitted(p, n, expr_field(x, i)) ||
            moves(p, n, &(struct field_use){.name = expr_field(x, i)}))
            return false;
    return true;
}

// --- the flow ---

struct passing {
    const struct plan_node *node;
    struct change_flow *flow;
};

// Returns whether deletions still arrive as records without a value, and are meant as such.
static bool has_deletions(const struct change_flow *f)
{
    return !f->reads_old && !f->fills_deletions && f->drops_deletions == NULL &&
           f->parks_deletions == NULL;
}

static void pass_function(void *arg, struct fn *f)
{
    struct passing *x = arg;
    const struct fn_facts *facts = fn_facts(f);

    if (fact_may(facts->sets_key))
        x->flow->rekeys = x->flow->moves_key = x->node;
    if (x->node->effects->of.deletions != DELETIONS_BY_FUNCTION)
        return;
    if (facts->on_deletion == DELETION_RETURNS_NIL || facts->on_deletion == DELETION_UNKNOWN)
        x->flow->drops_deletions = x->node;
    if (facts->on_deletion == DELETION_FAILS && has_deletions(x->flow))
        x->flow->parks_deletions = x->node;
    if (facts->on_deletion == DELETION_RETURNS_VALUE)
        x->flow->fills_deletions = true;
    if (fact_may(facts->may_drop))
        x->flow->drops_updates = x->node;
}

// Adds the node's own effect to what reaches it.
static void pass_node(struct plan *p, struct plan_node *n, struct change_flow *flow)
{
    struct operator_effects effects = n->effects->of;

    flow->reads_old = flow->reads_old || plan_node_reads_old(n);
    if (effects.deletions == DELETIONS_FILTERED && !filters_by_key(p, n, flow))
        flow->drops_updates = flow->drops_deletions = n;
    else if (effects.deletions == DELETIONS_FILTERED && !filter_passes_deletions(p, n))
        flow->drops_deletions = n;
    if (effects.key == KEY_BY_FUNCTION)
        plan_node_fns(n, pass_function, &(struct passing){n, flow});
    if (flow->drops_updates == n && (!flow->reads_old || plan_node_reads_old(n)))
        flow->filters_rows = flow->reads_old ? NULL : n;
    if (effects.key == KEY_REPLACED) {
        flow->moves_key = any_use(p, n, ROLE_KEY, moves) ? n : NULL;
        flow->rekeys = flow->moves_key != NULL || !has_whole_key(p, n, flow->changes) ? n : NULL;
        flow->misses_key = any_use(p, n, ROLE_KEY, reads_new_field) ? n : NULL;
    }
    if (any_use(p, n, ROLE_ADDRESS, reads_new_field) ||
        (effects.deletions == DELETIONS_SENT && any_use(p, n, ROLE_COLUMN, reads_new_field)))
        flow->misses_key = n;
    if (!plan_node_has(n, TRAIT_SAME_CHANGE) && effects.deletions != DELETIONS_APPLIED)
        flow->hides_deletions = n;
    if (n->traits.for_events != NULL)
        flow->rejects_rows = n;
}

static int severity(const struct change_flow *f)
{
    if (f->changes == NULL)
        return 0;
    if (f->filters_rows != NULL)
        return 4;
    if (f->drops_updates == NULL && f->drops_deletions == NULL && f->moves_key == NULL &&
        f->parks_deletions == NULL && f->misses_key == NULL)
        return 1;
    return f->reads_old ? 2 : 3;
}

static struct change_flow flow_into(const struct plan *p, const struct plan_node *n,
                                    const struct change_flow *out)
{
    struct change_flow worst = {0};

    if (n->kind == NODE_CHANGES)
        return (struct change_flow){.changes = plan_is_table_changelog(n) ? NULL : n};
    for (int i = 0; i < (plan_node_has(n, TRAIT_MERGES) ? n->n_inputs : n->n_inputs > 0); i++) {
        const struct change_flow *f = &out[n->inputs[i].node];

        if (p->nodes[n->inputs[i].node].effects->of.deletions == DELETIONS_ENDED)
            continue;
        if (severity(f) > severity(&worst))
            worst = *f;
    }
    return n->on_changelog ? (struct change_flow){0} : worst;
}

// --- the warnings ---

// What lies between changes() and a node, by the first input of each. The established warnings
// (struct plan_warning) are those that follow from this alone.
struct plain_path {
    bool exists; // every operator on it passes rows on
    bool has_filter, has_by, changes_values;
};

static struct plain_path plain_path_to(const struct plan *p, const struct plan_node *n)
{
    struct plain_path path = {.exists = true};

    while (n->n_inputs > 0 && (n->inputs[0].port == OUT_MAIN || n->inputs[0].port == OUT_REST)) {
        n = &p->nodes[n->inputs[0].node];
        if (n->kind == NODE_CHANGES)
            return path;
        if (!plan_node_has(n, TRAIT_SAME_VALUE | TRAIT_PASSES_ROWS))
            break;
        path.has_filter |= plan_node_has(n, TRAIT_SAME_VALUE) && !plan_node_has(n, TRAIT_MERGES) &&
                           (n->traits.row_effects & ROWS_FILTERED);
        path.has_by |= n->kind == NODE_BY;
        path.changes_values |= !plan_node_has(n, TRAIT_SAME_VALUE);
    }
    return (struct plain_path){0};
}

static const char *advice(struct plan *p, const struct change_flow *f)
{
    const char *read =
        !is_of_aggregate(p, f->changes)
            ? "Read the rows with changelog() instead of changes()"
            : "Read the changelog() of a materialized view over the aggregate's table";

    if (f->rejects_rows == NULL)
        return read;
    return arena_printf(&p->arena, "%s, without :%s", read, plan_node_word(f->rejects_rows));
}

// Warns if deletions are dropped or parked before they reach `target`. Returns whether they are.
static bool lint_lost_deletions(struct plan *p, const struct change_flow *f, const char *target,
                                const char *remedy)
{
    const struct plan_node *n =
        f->parks_deletions != NULL ? f->parks_deletions : f->drops_deletions;

    if (n == NULL || !changes_may_delete(p, f->changes))
        return false;
    if (n != f->parks_deletions) // plan_lint_deletions.c reports a function that fails
        plan_warn(p, CODE("deletion-lost"), n->line,
                  "in %s: the deletion of a row may be dropped here, so %s keeps the row. %s",
                  plan_node_word(n), target, remedy)
            ->is_extension = true;
    return true;
}

static void lint_sent(struct plan *p, const struct plan_node *n, const struct change_flow *f)
{
    const struct plan_sink *sink = plan_node_sink(n);
    const struct plan_node *filter = f->rekeys == NULL || !f->reads_old ? f->filters_rows : NULL;
    const char *target = sink != NULL ? arena_printf(&p->arena, "sink %s", sink->name)
                                      : arena_printf(&p->arena, "\"%s\"", n->to.topic);
    const char *remedy = advice(p, f);

    if (filter != NULL) {
        struct plain_path path = plain_path_to(p, n);

        plan_warn(p, CODE("filtered-row-stays"), filter->line,
                  "in %s: no tombstone is published when a row stops passing, so %s keeps its last "
                  "value that passed. %s. If the changes are meant as events, read $old in this "
                  "condition, or end the line with `-- leat: allow law 4`",
                  plan_node_word(filter), target, remedy)
            ->is_extension = !(sink == NULL && !n->to.has_key && path.has_filter && !path.has_by);
        return;
    }
    if (f->reads_old || lint_lost_deletions(p, f, target, remedy))
        return;
    if (f->moves_key != NULL)
        plan_warn(p, CODE("old-key-stays"), f->moves_key->line,
                  "in %s: an update can give a row another key, and %s then keeps the old key "
                  "without a tombstone. %s",
                  plan_node_word(f->moves_key), target, remedy)
            ->is_extension = true;
    // :to retracts a row from the topic that the old row gives.
    else if (any_use(p, n, ROLE_ADDRESS, moves) &&
             (sink != NULL || any_use(p, n, ROLE_ADDRESS, reads_new_field)))
        plan_warn(p, CODE("old-key-stays"), n->line,
                  "in %s: an update can give a row another %s of %s, and the old one then gets no "
                  "tombstone. %s",
                  plan_node_word(n), sink != NULL ? "path or key" : "topic", target, remedy)
            ->is_extension = true;
    else if (f->misses_key != NULL && has_deletions(f) && changes_may_delete(p, f->changes))
        plan_warn(p, CODE("deletion-lost"), f->misses_key->line,
                  "in %s: for a deletion it reads the old row, which lacks the fields computed "
                  "since changes(), so %s keeps the row. Use the row's own columns here",
                  plan_node_word(f->misses_key), target)
            ->is_extension = true;
}

static void lint_append(struct plan *p, const struct plan_node *n, const struct change_flow *f)
{
    if (has_deletions(f) && changes_may_delete(p, f->changes))
        plan_warn(p, CODE("changelog-appended"), n->line,
                  "in %s: each change is appended, and the deletion of a row is %s. Set "
                  "operation_column to record it, or mirror a table instead",
                  plan_node_word(n), plan_sink_syncs_rows(p, n) ? "left out" : "parked")
            ->is_extension = true;
}

// Returns a key column of the changed table that the copy's primary key lacks, or BYTES_NULL.
static struct bytes missing_key_column(struct plan *p, const struct plan_node *into,
                                       const struct change_flow *flow)
{
    int table = flow->changes->changes.table;
    const struct type *row = plan_row_type(p, table), *copy = plan_row_type(p, into->into.table);

    for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++) {
        bool is_kept = !plan_is_key_column(p, table, f->name);

        for (size_t i = 0; i < copy->n_fields && !is_kept; i++) {
            struct bytes name = copy->fields[i].name;
            const struct lineage_origin *from = plan_is_key_column(p, into->into.table, name)
                                                    ? lineage_of_field(p, into, name, &p->arena)
                                                    : NULL;

            is_kept = flow->rekeys == NULL && plan_is_key_column(p, into->into.table, name) &&
                      lineage_has_key(p, into, &(struct field_use){.name = name}, &p->arena);
            for (; from != NULL && !is_kept; from = from->next)
                is_kept = bytes_is_null(from->field) || bytes_eq(from->field, f->name);
        }
        if (!is_kept)
            return f->name;
    }
    return BYTES_NULL;
}

// Returns a column of the copy's primary key that an update can change, or BYTES_NULL.
static struct bytes moving_key_column(struct plan *p, const struct plan_node *into)
{
    const struct type *copy = plan_row_type(p, into->into.table);

    for (const struct type_field *f = copy->fields; f < copy->fields + copy->n_fields; f++)
        if (plan_is_key_column(p, into->into.table, f->name) &&
            moves(p, into, &(struct field_use){.name = f->name}))
            return f->name;
    return BYTES_NULL;
}

// Returns whether the column of the copy gets, unchanged, that part of the key from changes().
static bool gets_key_part(struct plan *p, const struct plan_node *into,
                          const struct plan_node *changes, struct bytes column, int part)
{
    const struct lineage_origin *from = lineage_of_field(p, into, column, &p->arena);

    if (from == NULL && part < into->n_key_names && bytes_eq_str(column, into->key_names[part]))
        return true;
    if (from == NULL)
        return changes_key_parts(p, changes) == 1 &&
               lineage_has_key(p, into, &(struct field_use){.name = column}, &p->arena);
    for (; from != NULL; from = from->next)
        if (from->derivation != DERIVED_COPY ||
            changes_key_position(p, changes, from->field) != part)
            return false;
    return true;
}

// Returns whether the copy's primary key has the parts of the key from changes(), in their order.
static bool has_same_key(struct plan *p, const struct plan_node *into,
                         const struct plan_node *changes)
{
    const struct type *copy = plan_row_type(p, into->into.table);
    int n = 0;

    for (const struct type_field *f = copy->fields; f < copy->fields + copy->n_fields; f++) {
        int part = plan_column_key_position(&p->tables[into->into.table], f->name);

        if (part >= 0 && !gets_key_part(p, into, changes, f->name, part))
            return false;
        n += part >= 0;
    }
    return n == changes_key_parts(p, changes);
}

// Warns if the deletions that reach a copy do not find their rows.
static void lint_arriving_deletions(struct plan *p, const struct plan_node *into,
                                    const struct change_flow *f)
{
    const char *name = p->tables[into->into.table].name;

    if (f->hides_deletions != NULL)
        plan_warn(p, CODE("deletion-lost"), into->line,
                  "in into: after the :%s of line %d the deletion of a row is parked, so %s keeps "
                  "the row. %s",
                  plan_node_word(f->hides_deletions), f->hides_deletions->line, name, advice(p, f))
            ->is_extension = true;
    else if (!has_same_key(p, into, f->changes))
        plan_warn(p, CODE("deletion-lost"), into->line,
                  "in into: a deletion has the original key, but the primary key of %s has other "
                  "values or another order, so the wrong row or none is deleted. %s",
                  name, advice(p, f))
            ->is_extension = true;
}

static void lint_copy(struct plan *p, const struct plan_node *into, const struct change_flow *f)
{
    const char *name = p->tables[into->into.table].name;
    int table = f->changes->changes.table;
    struct bytes missing = table >= 0 ? missing_key_column(p, into, f) : BYTES_NULL;
    struct bytes moving = f->reads_old ? BYTES_NULL : moving_key_column(p, into);
    struct plain_path path = plain_path_to(p, into);

    if (f->drops_updates != NULL)
        plan_warn(p, CODE("filtered-row-stays"), f->drops_updates->line,
                  "in %s: a row of %s becomes stale when its next change is filtered out. %s",
                  plan_node_word(f->drops_updates), name, advice(p, f))
            ->is_extension = !path.has_filter;
    else
        (void)lint_lost_deletions(p, f, name, advice(p, f));
    if (!bytes_is_null(missing))
        plan_warn(p, CODE("old-key-stays"), into->line,
                  "in into: the primary key of %s lacks %.*s, so its rows stay when those of %s "
                  "are deleted or get another key. %s",
                  name, BYTES_FMT(missing), f->changes->changes.name, advice(p, f))
            ->is_extension = !(path.exists && !path.changes_values);
    else if (!bytes_is_null(moving))
        plan_warn(p, CODE("old-key-stays"), into->line,
                  "in into: an update can change %.*s, which is in the primary key of %s, and the "
                  "row with the old value then stays. %s",
                  BYTES_FMT(moving), name, advice(p, f))
            ->is_extension = true;
    else if (has_deletions(f) && changes_may_delete(p, f->changes))
        lint_arriving_deletions(p, into, f);
}

void plan_lint_changes(struct plan *p)
{
    struct change_flow *out = arena_zalloc(&p->arena, ((size_t)p->n_nodes + 1) * sizeof *out);
    bool has_counted = false;

    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];

        out[i] = flow_into(p, n, out);
        if (out[i].changes == NULL || n->kind == NODE_CHANGES)
            continue;
        pass_node(p, n, &out[i]);
        if (n->effects->of.deletions == DELETIONS_SENT)
            lint_sent(p, n, &out[i]);
        if (n->effects->of.deletions == DELETIONS_OMITTED)
            lint_append(p, n, &out[i]);
        if (n->effects->of.deletions == DELETIONS_APPLIED && n->into.n == 0)
            lint_copy(p, n, &out[i]);
        if (n->kind == NODE_AGGREGATE && !has_counted)
            plan_warn(p, CODE("changes-counted"), n->line,
                      "in aggregate: downstream of changes() it counts changes, not rows: a row "
                      "that changes twice counts twice, and deletions count too. To count rows, "
                      "use a view (select ..., count(*) from the table group by ...). To count "
                      "changes, end the line with `-- leat: allow law 4`")
                ->is_extension = !plain_path_to(p, n).exists;
        has_counted = has_counted || n->kind == NODE_AGGREGATE;
    }
}
