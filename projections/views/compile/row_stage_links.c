// SPDX-License-Identifier: Apache-2.0
//
// The join graph of a branch as a spanning forest: each tree has an anchor as its root, and each
// edge is an equality. Also chooses join orders greedily, and the indexes that they need.
//
// A row of the result can change only if a row that it depends on changes. On the path from that
// row to the anchor, take the changed row nearest to the anchor: the rows above it are unchanged,
// so joining its old or new image to the current tables reaches the anchor. This needs conditions
// that hold for every row that affects the result, in the state in which it does: the WHERE of its
// own SELECT, or only the ON if it is left-joined, because the WHERE applies after padding.
#include <string.h>

#include "projections/views/compile/row_stage_internal.h"
#include "runtime/base/failpoint.h"

// How well a table can be joined to what is already there. Equalities add to the score.
enum {
    SCORE_SCAN = 1,
    SCORE_CONSTANT = 2, // an equality with a constant
    SCORE_UNINDEXED = 3,
    SCORE_LEFT = 4,
    SCORE_LINK = 100,
    SCORE_TO_ONE = 1000,
};

struct linker {
    struct row_compiler *c;
    struct row_branch *b;
};

// Equalities by which the rows of one table are looked up.
struct lookup {
    struct row_equality *terms;
    int n;
};

// --- indexes ---

static void lookup_add(struct arena *a, struct lookup *l, const struct row_equality *eq)
{
    if (eq->converts || !row_cannot_fail(eq->own))
        return;
    for (int i = 0; i < l->n; i++)
        if (sql_expr_equal(l->terms[i].own, eq->own))
            return;
    ROW_PUSH(a, l->terms, l->n, *eq);
    // Columns are kept in the table's order, so that equal lookups share an index.
    for (int i = l->n - 1; i > 0 && l->terms[i].own->column < l->terms[i - 1].own->column; i--) {
        l->terms[i] = l->terms[i - 1];
        l->terms[i - 1] = *eq;
    }
}

static bool lookup_has(const struct lookup *l, const struct view_column *column)
{
    for (int i = 0; i < l->n && column->name != NULL; i++)
        if (l->terms[i].own->kind == EXPR_COLUMN &&
            strcasecmp(l->terms[i].own->op, column->name) == 0 &&
            row_same_collation(l->terms[i].collation, column->collation))
            return true;
    return false;
}

static bool is_served(const struct row_table *t, const struct lookup *l, bool unique_only)
{
    for (int i = 0; i < t->n_indexes; i++) {
        const struct row_index *x = &t->indexes[i];
        int n = 0;
        while (n < x->n && lookup_has(l, &x->columns[n]))
            n++;
        if ((n == l->n && !unique_only) || (n == x->n && x->unique))
            return true;
    }
    return false;
}

static bool print_unqualified(struct sql_printer *p, const struct sql_expr *x)
{
    if (x->kind == EXPR_COLUMN)
        view_append_name(p->out, x->op);
    return x->kind == EXPR_COLUMN;
}

// Adds an index for the lookup, unless the table has one. If `sorted` is not NULL, the index also
// gives that select's order, so that its LIMIT ends the search.
static void require_index(struct row_compiler *c, const struct sql_from *f, const struct lookup *l,
                          const struct sql_select *sorted)
{
    struct buf terms = BUF_EMPTY;
    struct sql_printer p = {.out = &terms, .expr = print_unqualified};

    if (l->n == 0 || is_served(row_table_of(c, f->table), l, sorted != NULL))
        return;
    for (int i = 0; i < l->n; i++) {
        buf_append_str(&terms, i > 0 ? ", " : "");
        sql_print_expr(&p, l->terms[i].own);
        if (!row_same_collation(l->terms[i].collation, sql_expr_collation(l->terms[i].own)) ||
            (l->terms[i].own->kind != EXPR_COLUMN && l->terms[i].collation != NULL))
            buf_printf(&terms, " COLLATE %s",
                       l->terms[i].collation != NULL ? l->terms[i].collation : "binary");
    }
    for (int i = 0; sorted != NULL && i < sorted->n_order; i++) {
        buf_append_str(&terms, ", ");
        sql_print_expr(&p, sorted->order[i].expr);
        buf_append_str(&terms, sorted->order[i].descending ? " DESC" : "");
    }
    view_stage_add_index(c->stage, c->arena, f->table->name, arena_move_str(c->arena, &terms),
                         NULL);
}

// --- join orders ---

struct joining {
    const struct sql_core *core;
    bool *placed;
    const struct sql_select *sorted; // see require_index
    bool must_link;                  // a table without an equality needs full_scan
};

static bool is_available(const struct joining *j, const struct sql_from *f, struct sql_expr *x)
{
    for (int i = 0; i < j->core->n_from; i++)
        if (!j->placed[i] && j->core->from[i] != f && row_reads(x, j->core->from[i]))
            return false;
    return true;
}

// Returns how well `f` can be joined next, or 0 if it cannot, and sets `out` to its lookup.
static int score_join(struct row_compiler *c, const struct joining *j, const struct sql_from *f,
                      struct lookup *out)
{
    struct lookup constant = {0};
    struct sql_expr **xs;
    int n = row_conditions(c->arena, j->core, f, &xs), n_links;
    bool linked = false, any_placed = false, to_one;

    *out = (struct lookup){0};
    for (int i = 0; i < j->core->n_from; i++)
        any_placed = any_placed || j->placed[i];
    for (int i = 0; i < f->n_args; i++)
        if (!is_available(j, f, f->args[i]))
            return 0;
    if (f->join == JOIN_LEFT && (!any_placed || !is_available(j, f, f->on)))
        return 0;
    if (f->table == NULL)
        return SCORE_LEFT;
    for (int i = 0; i < n; i++) {
        struct row_equality eq;
        if (!row_equality_of(xs[i], f, &eq) || !is_available(j, f, eq.other))
            continue;
        linked = linked || !row_reads_only(eq.other, NULL, NULL);
        lookup_add(c->arena, row_reads_only(eq.other, NULL, NULL) ? &constant : out, &eq);
    }
    to_one = row_is_to_one(c, j->core, f, j->placed);
    n_links = out->n;
    // A unique key may consist of both linked and constant columns.
    for (int i = 0; i < constant.n && (to_one || n_links == 0); i++)
        lookup_add(c->arena, out, &constant.terms[i]);
    if (f->join == JOIN_LEFT)
        return SCORE_LEFT;
    if (to_one ? out->n > 0 : n_links > 0)
        return to_one ? SCORE_TO_ONE : SCORE_LINK + n_links;
    if (linked || to_one)
        return SCORE_UNINDEXED;
    return constant.n > 0 ? SCORE_CONSTANT : SCORE_SCAN;
}

static void refuse_scan(struct row_compiler *c, const struct sql_from *changed,
                        const struct sql_from *scanned)
{
    if (!c->q->full_scan)
        row_refuse(c,
                   "a change to %s would scan %s: no equality links them. Add one, or set "
                   "full_scan = true",
                   row_label(changed), row_label(scanned));
}

static struct sql_from **order_joins(struct row_compiler *c, struct joining *j,
                                     struct sql_from *first)
{
    struct sql_from **order = NULL;
    int n = 0;

    j->placed = arena_zalloc(c->arena, (size_t)j->core->n_from + 1);
    if (first != NULL) {
        ROW_PUSH(c->arena, order, n, first);
        j->placed[row_position(j->core, first)] = true;
    }
    while (n < j->core->n_from) {
        struct lookup best = {0}, lookup;
        int at = -1, high = -1;

        for (int i = 0; i < j->core->n_from; i++) {
            int score = j->placed[i] ? -1 : score_join(c, j, j->core->from[i], &lookup);
            if (score > high) {
                at = i;
                high = score;
                best = lookup;
            }
        }
        if (j->must_link && high <= SCORE_CONSTANT && !row_has_at_most_one(c, first))
            refuse_scan(c, first, j->core->from[at]);
        if (j->core->from[at]->table != NULL)
            require_index(c, j->core->from[at], &best, j->sorted);
        j->placed[at] = true;
        ROW_PUSH(c->arena, order, n, j->core->from[at]);
    }
    return order;
}

struct sql_from **row_join_order(struct row_compiler *c, const struct row_branch *b,
                                 const struct row_ref *anchor)
{
    struct joining j = {.core = b->core, .must_link = anchor != NULL};

    return order_joins(c, &j, anchor != NULL ? anchor->from : NULL);
}

// Tests for "SELECT ... FROM t WHERE ... ORDER BY t.a, t.b LIMIT n".
static bool reads_first_rows(const struct sql_select *s)
{
    const struct sql_core *core = s->parts[0];

    if (s->n_parts > 1 || core->n_from != 1 || core->aggregated || core->windowed ||
        s->limit == NULL || s->n_order == 0)
        return false;
    for (int i = 0; i < s->n_order; i++)
        if (s->order[i].expr->kind != EXPR_COLUMN || s->order[i].expr->from != core->from[0])
            return false;
    return true;
}

// --- references ---

static void add_refs(struct row_compiler *c, struct row_branch *b, const struct sql_core *core)
{
    for (int i = 0; i < core->n_from; i++) {
        struct sql_from *f = core->from[i];
        struct row_ref r = {.from = f, .paddable = f->join == JOIN_LEFT};

        if (f->table == NULL)
            continue;
        view_stage_use(c->stage, c->arena, f->table->name, NULL);
        r.n_conditions = row_conditions(c->arena, core, f, &r.conditions);
        if (f->join == JOIN_LEFT && fail_switch("view_link_where"))
            r.n_conditions = sql_split(sql_expr_binary(c->arena, "and", f->on, core->where), "and",
                                       c->arena, &r.conditions);
        // An aggregate over no rows has NULL in its other columns.
        r.paddable = r.paddable || (core->aggregated && core->n_group == 0);
        r.is_empty = row_rejects_nulls(core->where, NULL) || row_rejects_nulls(f->on, NULL);
        ROW_PUSH(c->arena, b->refs, b->n_refs, r);
    }
}

static bool visit_subquery(struct sql_visitor *v, struct sql_select *s)
{
    struct linker *k = v->ctx;

    for (int p = 0; p < s->n_parts; p++) {
        struct sql_core *core = s->parts[p];
        struct joining j = {.core = core, .sorted = reads_first_rows(s) ? s : NULL};

        add_refs(k->c, k->b, core);
        core->from = order_joins(k->c, &j, NULL);
        for (int i = 1; i < core->n_from; i++)
            core->from[i]->cross = core->from[i]->join == JOIN_INNER;
    }
    return true;
}

static bool visit_column(struct sql_visitor *v, struct sql_expr *x)
{
    struct linker *k = v->ctx;

    if (x->kind == EXPR_COLUMN && x->from->table != NULL && x->column >= 0)
        view_stage_use(k->c->stage, k->c->arena, x->from->table->name,
                       x->from->table->columns[x->column].name);
    return true;
}

// --- anchors ---

// Tests whether one row of each chosen table leaves at most one row of every inner-joined table.
static bool determine_all(struct row_compiler *c, const struct sql_core *core, const bool *chosen)
{
    bool *known = arena_zalloc(c->arena, (size_t)core->n_from + 1), all = true;
    struct joining j = {.core = core, .placed = known};

    memcpy(known, chosen, (size_t)core->n_from);
    for (bool changed = true; changed;) {
        changed = false;
        for (int i = 0; i < core->n_from; i++) {
            const struct sql_from *f = core->from[i];
            bool follows = f->join == JOIN_INNER || is_available(&j, f, f->on);

            if (known[i])
                continue;
            // The elements of json_each follow from its arguments, and are told apart by their id.
            for (int arg = 0; arg < f->n_args; arg++)
                follows = follows && is_available(&j, f, f->args[arg]);
            known[i] = follows && (f->table == NULL || row_is_to_one(c, core, f, known));
            changed = changed || known[i];
        }
    }
    for (int i = 0; i < core->n_from; i++)
        all = all && known[i];
    return all;
}

static void choose_anchors(struct row_compiler *c, struct row_branch *b)
{
    const struct sql_core *core = b->core;
    bool *chosen = arena_zalloc(c->arena, (size_t)core->n_from + 1);
    int n = 0;

    for (int i = 0; i < core->n_from; i++) {
        chosen[i] = core->from[i]->table != NULL && core->from[i]->join == JOIN_INNER;
        n += chosen[i];
    }
    for (int i = core->n_from - 1; i >= 0 && n > 1; i--) {
        if (!chosen[i])
            continue;
        chosen[i] = false;
        chosen[i] = !determine_all(c, core, chosen);
        n -= !chosen[i];
    }
    for (int i = 0; i < b->n_refs; i++) {
        struct row_ref *r = &b->refs[i];
        int at = row_position(core, r->from);
        r->is_anchor = r->is_placed = at >= 0 && chosen[at];
        if (r->is_anchor)
            ROW_PUSH(c->arena, b->anchors, b->n_anchors, r);
    }
}

// --- links ---

// Returns how well `parent` serves as the parent of `r`, or 0 if no equality links them. Sets `up`
// to the lookup of the parent's rows.
static int score_link(struct row_compiler *c, const struct row_ref *r, const struct row_ref *parent,
                      struct lookup *up)
{
    struct lookup down = {0};
    bool linked = false;

    *up = (struct lookup){0};
    for (int i = 0; i < r->n_conditions; i++) {
        struct row_equality to_parent, to_child;
        if (!row_equality_of(r->conditions[i], parent->from, &to_parent) ||
            !row_equality_of(r->conditions[i], r->from, &to_child))
            continue;
        // A padded parent has no row that the walk could find, so it must match no child.
        linked = linked || !parent->paddable || fail_switch("view_link_coalesce") ||
                 row_rejects_nulls(r->conditions[i], parent->from);
        lookup_add(c->arena, up, &to_parent);
        lookup_add(c->arena, &down, &to_child);
    }
    if (!linked)
        return 0;
    if (up->n == 0)
        return SCORE_UNINDEXED;
    // The fewest parent rows are found through a unique key of either table.
    if (is_served(row_table_of(c, parent->from->table), up, true) ||
        is_served(row_table_of(c, r->from->table), &down, true))
        return SCORE_TO_ONE + up->n;
    return SCORE_LINK + up->n;
}

// Adds the reference with the best link to a tree. Returns false if none has a link.
static bool link_one(struct row_compiler *c, struct row_branch *b)
{
    struct row_ref *child = NULL, *parent = NULL;
    struct lookup best = {0}, up;
    int high = 0;

    for (struct row_ref *p = b->refs; p < b->refs + b->n_refs; p++)
        for (struct row_ref *r = b->refs; p->is_placed && r < b->refs + b->n_refs; r++) {
            int score = r->is_placed ? 0 : score_link(c, r, p, &up);
            if (score > high) {
                child = r;
                parent = p;
                best = up;
                high = score;
            }
        }
    if (child == NULL)
        return false;
    child->parent = parent;
    child->is_placed = true;
    child->is_empty = parent->is_empty;
    if (!child->is_empty)
        require_index(c, parent->from, &best, NULL);
    return true;
}

static void link_all(struct row_compiler *c, struct row_branch *b)
{
    for (int i = 0; i < b->n_refs; i++)
        b->refs[i].is_placed = b->refs[i].is_placed || b->refs[i].is_empty;
    for (int i = 0; i < b->n_refs; i++) {
        struct row_ref *r = &b->refs[i];

        while (link_one(c, b))
            continue;
        if (r->is_placed)
            continue;
        r->is_placed = r->scans = true;
        r->parent = b->n_anchors > 0 ? b->anchors[0] : NULL;
        if (r->parent != NULL && !row_has_at_most_one(c, r->parent->from))
            refuse_scan(c, r->from, r->parent->from);
    }
}

void row_link(struct row_compiler *c, struct row_branch *b)
{
    struct linker k = {c, b};

    add_refs(c, b, b->core);
    sql_walk_core(&(struct sql_visitor){.expr = visit_column, .select = visit_subquery, .ctx = &k},
                  b->core);
    choose_anchors(c, b);
    link_all(c, b);
}
