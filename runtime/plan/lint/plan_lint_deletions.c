// SPDX-License-Identifier: Apache-2.0
//
// Warnings about deletions that do not delete (law 4 in docs/jobs/guarantees.md).
//
// A forward pass follows the deletions of each changelog and changes() to where they become a row,
// where a function fails for them or leaves its own copy of the row, and where the rows of a
// changelog go on as events. plan_lint_changes.c has what only changes() can lose.
#include "runtime/expr/expr.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/lint/plan_lint_changes.h"
#include "runtime/plan/plan_columns.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_names.h"
#include "runtime/plan/plan_passes.h"

enum fate {
    FATE_NONE,    // there are no deletions, or the job has dealt with them
    FATE_DROPPED, // they go no further, which only a function's own copy does not notice
    FATE_ARRIVES,
    FATE_MERGED,        // they arrive, but a changelog has been merged with events
    FATE_FILTERED,      // after that merge, a filter may drop them
    FATE_IGNORED,       // :process or :match gives nothing for them
    FATE_FILLED_BY_OLD, // an expression that reads $old has made records of them
    FATE_FILLED_BY_FUNCTION,
};

struct deletions {
    enum fate fate;
    const struct plan_node *start; // a source, changes() or changelog()
    const struct plan_node *cause; // the node that has decided their fate
    const struct plan_node *drops; // a node that may drop a deletion or an update
    bool is_rekeyed;
};

static const struct deletions none = {0};

static struct deletions with_fate(struct deletions d, enum fate fate, const struct plan_node *cause)
{
    d.fate = fate;
    d.cause = cause;
    return d;
}

static struct deletions dropped(struct deletions d, const struct plan_node *n)
{
    d.drops = n;
    return d.fate == FATE_MERGED ? with_fate(d, FATE_FILTERED, d.cause)
                                 : with_fate(d, FATE_DROPPED, n);
}

static bool arrive(const struct deletions *d)
{
    return d->fate == FATE_ARRIVES || d->fate == FATE_MERGED;
}

// --- copies of the rows ---

// Returns whether the node's input field is a part of the key of the row. A source may not name
// its key, and then a field counts if it fills a column of its own name that is the whole key.
static bool is_key_field(struct plan *p, const struct plan_node *n, const struct deletions *d,
                         struct bytes field, bool is_whole_key)
{
    const struct lineage_origin *from = lineage_of_field(p, n, field, &p->arena);

    if (!d->is_rekeyed && lineage_has_key(p, n, &(struct field_use){.name = field}, &p->arena))
        return true;
    for (; from != NULL; from = from->next) {
        if (from->node != d->start || from->derivation != DERIVED_COPY)
            continue;
        if (d->start->kind == NODE_CHANGES ? changes_key_position(p, d->start, from->field) >= 0
                                           : is_whole_key && bytes_eq(from->field, field))
            return true;
    }
    return false;
}

static bool gets_key(struct plan *p, const struct plan_node *n, const struct deletions *d,
                     const struct fn_row *row, struct bytes column, bool is_whole_key)
{
    if (row == NULL || row->stores_record)
        return is_key_field(p, n, d, column, is_whole_key);
    for (const struct fn_copy *c = row->copies; c < row->copies + row->n_copies; c++)
        if (bytes_is_null(c->column) ? is_whole_key && row->patches : bytes_eq(c->column, column))
            return bytes_is_null(c->field)
                       ? !d->is_rekeyed
                       : is_key_field(p, n, d, c->field,
                                      is_whole_key && bytes_eq(c->field, column));
    return false;
}

// Returns whether the table gets one row for each row of the stream, from a function's call `row`
// or else from the node's input.
static bool is_copy(struct plan *p, const struct plan_node *n, const struct deletions *d, int table,
                    const struct fn_row *row)
{
    const struct type *columns = plan_row_type(p, table);
    const struct type_field *end = columns->fields + columns->n_fields;
    int n_key = 0;

    for (const struct type_field *f = columns->fields; f < end; f++)
        n_key += plan_is_key_column(p, table, f->name);
    for (const struct type_field *f = columns->fields; f < end; f++)
        if (plan_is_key_column(p, table, f->name) && !gets_key(p, n, d, row, f->name, n_key == 1))
            return false;
    return n_key > 0;
}

// Returns whether the job computes the primary key from $old, $time or the like, as for a log.
static bool keys_events(struct plan *p, const struct plan_node *into)
{
    for (const struct plan_node *n = into; n->n_inputs > 0 && n->kind != NODE_CHANGES;
         n = &p->nodes[n->inputs[0].node]) {
        const struct node_effects *x = n->effects;

        for (const struct field_write *w = x->writes; w < x->writes + x->n_writes; w++)
            if (w->expr != NULL && w->expr->compiled != NULL &&
                expr_reads_beyond_key(w->expr->compiled) &&
                plan_is_key_column(p, into->into.table, w->name))
                return true;
    }
    return false;
}

// --- functions ---

static void take_first(void *arg, struct fn *f)
{
    const struct fn_facts **facts = arg;

    if (*facts == NULL)
        *facts = fn_facts(f);
}

// Returns the facts of the function that gets each record, or NULL.
static const struct fn_facts *body_of(struct plan_node *n)
{
    const struct fn_facts *facts = NULL;

    if (n->effects->of.key == KEY_BY_FUNCTION)
        plan_node_fns(n, take_first, (void *)&facts);
    return facts;
}

// Returns whether the deletion that reaches the node also removes the row of the table.
static bool is_deleted_elsewhere(const struct plan *p, const struct plan_node *n,
                                 const struct deletions *d, int table)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (&p->nodes[i] != n && plan_node_uses(&p->nodes[i], table, TABLE_DELETE) &&
            plan_reaches(p, (int)(d->start - p->nodes), i))
            return true;
    return plan_node_uses(d->start, table, TABLE_WATCH);
}

// Returns whether the call leaves a copy of the row, or of some columns, that the node has to
// remove. A foreign key or a ttl may do that for it.
static bool leaves_copy(struct plan *p, const struct plan_node *n, const struct deletions *d,
                        const struct fn_row *row)
{
    int table = row->stores || row->patches ? plan_table_find(p, row->table) : -1;

    return table >= 0 && p->tables[table].ttl == NULL &&
           !plan_table_has_foreign_keys(&p->tables[table]) && is_copy(p, n, d, table, row) &&
           !(row->patches && is_deleted_elsewhere(p, n, d, table));
}

static void warn_of_dropped(struct plan *p, const struct plan_node *n, const struct deletions *d,
                            const char *table)
{
    plan_warn(p, CODE("filtered-row-stays"), n->line,
              "in %s: %s stores each row in %s, where it stays when the :%s of line %d drops its "
              "next change. Return the row and use :into, after changelog()",
              plan_node_word(n), n->kind == NODE_MATCH ? "a case" : "the function", table,
              plan_node_word(d->drops), d->drops->line)
        ->is_extension = true;
}

static void warn_of_parked(struct plan *p, const struct plan_node *n)
{
    plan_warn(p, CODE("deletion-lost"), n->line,
              "in %s: the deletion of a row is parked here, because the function fails for nil. "
              "Handle nil first, and delete there what the row has written",
              plan_node_word(n))
        ->is_extension = true;
}

static void lint_stored_copies(struct plan *p, const struct plan_node *n, const struct deletions *d,
                               const struct fn_facts *facts)
{
    for (const struct fn_row *row = facts->rows; row < facts->rows + facts->n_rows; row++) {
        bool is_handled = name_set_may_have(&facts->written_for_nil, bytes_str(row->table));

        if ((is_handled && d->drops == NULL) || !leaves_copy(p, n, d, row))
            continue;
        if (d->drops != NULL)
            warn_of_dropped(p, n, d, row->table);
        else if (row->patches)
            plan_warn(p, CODE("deletion-lost"), n->line,
                      "in %s: the function patches each row into %s but does nothing for a "
                      "deletion, so %s keeps its values. Set those columns to null, or delete the "
                      "row, when the record is nil",
                      plan_node_word(n), row->table, row->table)
                ->is_extension = true;
        else
            plan_warn(p, CODE("deletion-lost"), n->line,
                      "in %s: the function stores each row in %s but does nothing for a deletion, "
                      "so %s keeps the row. Call ctx.db.%s:delete(ctx.key) when the record is nil",
                      plan_node_word(n), row->table, row->table, row->table)
                ->is_extension = true;
        return;
    }
}

static struct deletions pass_function(struct plan *p, const struct plan_node *n, struct deletions d,
                                      const struct fn_facts *facts)
{
    bool keeps_rows = n->on_changelog && plan_node_has(n, TRAIT_PASSES_ROWS);

    if (d.fate == FATE_DROPPED)
        lint_stored_copies(p, n, &d, facts);
    if (!arrive(&d))
        return d.fate == FATE_FILLED_BY_OLD || !plan_node_has(n, TRAIT_PASSES_ROWS) ? none : d;
    if (facts->on_deletion == DELETION_FAILS && (!keeps_rows || fn_may_write(facts))) {
        warn_of_parked(p, n);
        return none;
    }
    lint_stored_copies(p, n, &d, facts);
    d.is_rekeyed = d.is_rekeyed || fact_may(facts->sets_key);
    if (facts->builds_row_for_nil && plan_node_has(n, TRAIT_PASSES_ROWS))
        return with_fate(d, FATE_FILLED_BY_FUNCTION, n);
    if (facts->on_deletion == DELETION_RETURNS_NULL)
        return d;
    if (plan_node_has(n, TRAIT_PASSES_ROWS))
        return facts->on_deletion == DELETION_RETURNS_VALUE ? none : dropped(d, n);
    if (facts->on_deletion == DELETION_RETURNS_NIL && facts->written_for_nil.n == 0)
        return with_fate(d, FATE_IGNORED, n);
    return none;
}

// --- :match ---

// Returns the call that a function would make in place of the action.
static struct fn_row row_of_action(struct plan *p, const struct plan_action *a)
{
    struct fn_copy *copies =
        arena_alloc(&p->arena, ((size_t)a->n_key + (size_t)a->n_cells + 1) * sizeof *copies);
    struct fn_row row = {.table = p->tables[a->table].name,
                         .stores = a->verb == VERB_PUT || a->verb == VERB_INSERT,
                         .patches = a->verb == VERB_PATCH,
                         .copies = copies};

    for (int i = 0; i < a->n_key + a->n_cells; i++) {
        const struct plan_field *f = i < a->n_key ? &a->key[i] : &a->cells[i - a->n_key];
        const struct expr *x = f->expr.compiled;

        if (plan_expr_is_key(&f->expr))
            copies[row.n_copies++] = (struct fn_copy){f->name, BYTES_NULL};
        else if (x != NULL && expr_is_field(x) && expr_paths(x) == 1)
            copies[row.n_copies++] = (struct fn_copy){f->name, expr_path(x, 0)};
    }
    return row;
}

static bool has_computed_type(const struct plan_node *n)
{
    const struct expr *on = n->match.on.compiled;

    return on == NULL || !expr_is_field(on) || expr_reads_meta(on);
}

// A deletion has no fields, so it goes to `_` unless the type is computed.
static bool may_get_deletions(const struct plan_node *n, const struct plan_case *c)
{
    return bytes_is_null(c->type) || has_computed_type(n);
}

// Returns whether a case may delete or change a row of the table for a deletion.
static bool has_deleting_case(const struct plan *p, const struct plan_node *n, const char *table)
{
    for (const struct plan_case *c = n->match.cases; c < n->match.cases + n->match.n; c++) {
        if (!may_get_deletions(n, c))
            continue;
        if (c->fn != NULL && name_set_may_have(&fn_facts(c->fn)->written_for_nil, bytes_str(table)))
            return true;
        for (const struct plan_action *a = c->actions; a < c->actions + c->n_actions; a++)
            if (strcmp(p->tables[a->table].name, table) == 0 &&
                (a->verb == VERB_DELETE || a->verb == VERB_PATCH || !bytes_is_null(c->type)))
                return true;
    }
    return false;
}

static void warn_of_match(struct plan *p, const struct plan_node *n, const char *table)
{
    plan_warn(p, CODE("deletion-lost"), n->line,
              "in match: no case removes the copy of a deleted row, so %s keeps it. A deletion "
              "goes to the case `_` as nil: call ctx.db.%s:delete(ctx.key) there",
              table, table)
        ->is_extension = true;
}

// Returns whether it has warned.
static bool lint_case(struct plan *p, const struct plan_node *n, const struct deletions *d,
                      const struct plan_case *c)
{
    const struct fn_facts *facts = c->fn != NULL ? fn_facts(c->fn) : NULL;

    for (size_t i = 0; i < (facts != NULL ? facts->n_rows : (size_t)c->n_actions); i++) {
        struct fn_row row = facts != NULL ? facts->rows[i] : row_of_action(p, &c->actions[i]);

        if (!leaves_copy(p, n, d, &row) || (d->drops == NULL && has_deleting_case(p, n, row.table)))
            continue;
        if (d->drops != NULL)
            warn_of_dropped(p, n, d, row.table);
        else
            warn_of_match(p, n, row.table);
        return true;
    }
    return false;
}

static struct deletions pass_match(struct plan *p, const struct plan_node *n, struct deletions d)
{
    const struct plan_case *end = n->match.cases + n->match.n;
    bool is_ignored = arrive(&d), sets_key = false;

    for (const struct plan_case *c = n->match.cases; c < end && arrive(&d); c++) {
        const struct fn_facts *facts = c->fn != NULL ? fn_facts(c->fn) : NULL;

        sets_key = sets_key || (facts != NULL && fact_may(facts->sets_key));
        if (!may_get_deletions(n, c))
            continue;
        if (facts != NULL && facts->on_deletion == DELETION_FAILS && !has_computed_type(n)) {
            warn_of_parked(p, n);
            return none;
        }
        is_ignored = is_ignored && facts != NULL && facts->written_for_nil.n == 0 &&
                     facts->on_deletion == DELETION_RETURNS_NIL;
    }
    for (const struct plan_case *c = n->match.cases; c < end; c++)
        if ((arrive(&d) || d.fate == FATE_DROPPED) && lint_case(p, n, &d, c))
            return none;
    d.is_rekeyed = d.is_rekeyed || sets_key;
    return is_ignored ? with_fate(d, FATE_IGNORED, n) : none;
}

// --- the flow ---

static bool fills_by_old(const struct plan_node *n)
{
    const struct node_effects *x = n->effects;

    for (const struct field_write *w = x->writes; w < x->writes + x->n_writes; w++)
        if (w->is_value && w->expr->compiled != NULL && expr_reads_old(w->expr->compiled))
            return true;
    return false;
}

// Returns whether the filter drops the record that `filler` makes of a deletion.
static bool drops_filled(struct plan *p, struct plan_node *n, const struct plan_node *filler)
{
    const struct expr *x = filter_condition(n);

    for (int i = 0; x != NULL && i < expr_paths(x); i++) {
        const struct field_write *w = plan_node_write(filler, expr_field(x, i));

        if (w != NULL && w->expr->compiled != NULL && expr_reads_meta(w->expr->compiled))
            return false;
    }
    return !filter_passes_deletions(p, n);
}

static struct deletions pass_filter(struct plan *p, struct plan_node *n, struct deletions d)
{
    if (d.fate == FATE_FILLED_BY_OLD)
        return drops_filled(p, n, d.cause) ? none : d;
    if (!arrive(&d))
        return d;

    const struct expr *x = filter_condition(n);
    bool passes =
        filter_passes_deletions(p, n) || (n->on_changelog && plan_node_has(n, TRAIT_SAME_VALUE));
    if (plan_node_reads_old(n)) // the job selects events
        return passes ? d : none;
    if (!passes)
        return dropped(d, n);
    d.drops = x != NULL && expr_paths(x) == 0 ? d.drops : n;
    return d;
}

static struct deletions reaching(const struct plan *p, const struct plan_node *n,
                                 const struct deletions *out)
{
    struct deletions worst = none;

    for (int i = 0; i < (plan_node_has(n, TRAIT_MERGES) ? n->n_inputs : n->n_inputs > 0); i++) {
        const struct plan_node *from = &p->nodes[n->inputs[i].node];
        struct deletions d = out[n->inputs[i].node];

        if (d.fate == FATE_ARRIVES && plan_node_has(n, TRAIT_MERGES) && !n->on_changelog &&
            (from->on_changelog || plan_starts_rows(from)))
            d = with_fate(d, FATE_MERGED, n);
        if (d.fate > worst.fate)
            worst = d;
    }
    return worst;
}

// --- the warnings ---

static bool lint_filled_by_old(struct plan *p, const struct plan_node *n, const struct deletions *d)
{
    if (n->kind == NODE_INTO ? keys_events(p, n) : n->kind != NODE_AGGREGATE || !n->on_changelog)
        return false;
    plan_warn(
        p, CODE("deletion-lost"), d->cause->line,
        "in %s: reading $old makes a record of a deletion, so the :%s of line %d keeps the row or "
        "parks the record. %s with a :where on a column that every row has, such as \"id ~= nil\"",
        plan_node_word(d->cause), plan_node_word(n), n->line,
        n->on_changelog ? "Follow it" : "Read changelog(), and follow this operator")
        ->is_extension = true;
    return true;
}

// Warns if the node keeps rows that the deletions do not remove. Returns whether it has warned.
static bool lint_kept_rows(struct plan *p, const struct plan_node *n, const struct deletions *d)
{
    bool is_into = n->kind == NODE_INTO, is_sent = n->effects->of.deletions == DELETIONS_SENT;

    if (is_into ? n->into.n > 0 && !n->on_changelog : !is_sent && n->kind != NODE_AGGREGATE)
        return false;
    if (d->fate == FATE_FILLED_BY_OLD)
        return lint_filled_by_old(p, n, d);
    if (d->fate == FATE_FILLED_BY_FUNCTION && (n->on_changelog || n->kind != NODE_AGGREGATE))
        plan_warn(p, CODE("deletion-lost"), d->cause->line,
                  "in %s: for a deletion the function gets nil and builds a row all the same, "
                  "which the :%s of line %d keeps. Begin it with `if v == nil then return %s end`",
                  plan_node_word(d->cause), plan_node_word(n), n->line,
                  n->on_changelog ? "nil" : "null")
            ->is_extension = true;
    else if (d->fate == FATE_IGNORED && is_into && is_copy(p, n, d, n->into.table, NULL))
        plan_warn(p, CODE("deletion-lost"), d->cause->line,
                  "in %s: its results are events, and it has none for a deletion, so %s keeps the "
                  "row. Call ctx.db.%s:delete(ctx.key) when the record is nil%s",
                  plan_node_word(d->cause), p->tables[n->into.table].name,
                  p->tables[n->into.table].name,
                  d->cause->kind == NODE_MATCH ? ", in the case `_`" : "")
            ->is_extension = true;
    else if (d->fate == FATE_FILTERED || (d->fate == FATE_MERGED && !is_sent))
        plan_warn(
            p, CODE("deletion-lost"), d->cause->line,
            "in %s: a changelog that is merged with events becomes events, so the :%s of line %d "
            "keeps deleted rows. Make every input a changelog, or give each its own operators",
            plan_node_word(d->cause), plan_node_word(n), n->line)
            ->is_extension = true;
    else
        return false;
    return true;
}

static struct deletions pass_node(struct plan *p, struct plan_node *n, struct deletions d)
{
    const struct fn_facts *body = body_of(n);
    struct operator_effects effects = n->effects->of;

    if (n->kind == NODE_MATCH)
        return pass_match(p, n, d);
    if (body != NULL)
        return pass_function(p, n, d, body);
    if (lint_kept_rows(p, n, &d) || effects.deletions == DELETIONS_ENDED)
        return none;
    if (effects.deletions == DELETIONS_FILTERED)
        return pass_filter(p, n, d);
    d.is_rekeyed = d.is_rekeyed || effects.key == KEY_REPLACED;
    return arrive(&d) && fills_by_old(n) ? with_fate(d, FATE_FILLED_BY_OLD, n) : d;
}

void plan_lint_deletions(struct plan *p)
{
    struct deletions *out = arena_zalloc(&p->arena, ((size_t)p->n_nodes + 1) * sizeof *out);

    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];
        struct deletions d = reaching(p, n, out);

        if (n->kind == NODE_CHANGES ? changes_may_delete(p, n) : plan_starts_rows(n))
            out[i] = (struct deletions){.fate = FATE_ARRIVES, .start = n};
        else if (n->kind != NODE_CHANGES && d.fate != FATE_NONE)
            out[i] = pass_node(p, n, d);
    }
}
