// SPDX-License-Identifier: Apache-2.0
//
// SQL generation for row stages: the delta queries that find the dirty anchor keys, and the query
// that recomputes their rows. CROSS JOIN fixes the join order, so each starts from the changes.
#include <string.h>

#include "projections/views/compile/row_stage_internal.h"

// One pass while it is generated. `anchor` is NULL if the branch reads no table in its FROM.
struct pass_writer {
    struct row_compiler *c;
    const struct row_layout *layout;
    const struct row_branch *branch;
    const struct row_ref *anchor;
    struct view_pass *pass;
    const struct view_column *pk; // the anchor's primary key
    int n_pk;
    struct buf sql;
    struct sql_printer printer;
    const char *joiner; // what precedes the next condition
};

static const char *column_sql(struct arena *a, const char *alias, const char *name)
{
    struct buf sql = BUF_EMPTY;

    buf_printf(&sql, "%s.", alias);
    view_append_name(&sql, name);
    return arena_move_str(a, &sql);
}

static const char *finish(struct pass_writer *w)
{
    const char *sql = arena_strdup(w->c->arena, buf_cstr(&w->sql));

    buf_clear(&w->sql);
    w->joiner = " WHERE ";
    return sql;
}

static void begin_condition(struct pass_writer *w)
{
    buf_append_str(&w->sql, w->joiner);
    w->joiner = " AND ";
}

static void append_table(struct pass_writer *w, const struct row_ref *r, bool images)
{
    const char *name = r->from->table->name;

    view_append_name(&w->sql,
                     images ? arena_printf(w->c->arena, VIEW_IMAGES_PREFIX "%s", name) : name);
    buf_printf(&w->sql, " AS %s", r->from->alias);
}

static void append_select_unit(struct pass_writer *w)
{
    buf_append_str(&w->sql, w->n_pk > 0 ? "SELECT " : "SELECT 0");
    for (int i = 0; i < w->n_pk; i++)
        buf_printf(&w->sql, "%s%s", i > 0 ? ", " : "",
                   column_sql(w->c->arena, w->anchor->from->alias, w->pk[i].name));
}

// --- finding dirty units ---

// Appends the conditions between `r` and its parent. Leaving one out only finds more units, so
// those that can fail are left out, unless they link the two.
static void append_link(struct pass_writer *w, const struct row_ref *r)
{
    const struct sql_from *parent = r->parent != NULL ? r->parent->from : NULL;

    for (int i = 0; i < r->n_conditions; i++) {
        struct sql_expr *x = r->conditions[i];
        struct row_equality eq;

        if (!row_reads_only(x, r->from, parent))
            continue;
        if (!row_cannot_fail(x) &&
            (r->scans || !row_equality_of(x, r->from, &eq) || !row_reads(eq.other, parent)))
            continue;
        begin_condition(w);
        sql_print_expr(&w->printer, x);
    }
}

// Appends FROM and WHERE for the path from the images of `r` up to `end`.
static void append_path(struct pass_writer *w, const struct row_ref *r, const struct row_ref *end)
{
    buf_append_str(&w->sql, " FROM ");
    append_table(w, r, true);
    for (const struct row_ref *p = r; p != end; p = p->parent) {
        buf_append_str(&w->sql, " CROSS JOIN ");
        append_table(w, p->parent, false);
    }
    w->joiner = " WHERE ";
    for (const struct row_ref *p = r; p != end; p = p->parent)
        append_link(w, p);
    append_link(w, end);
}

static void add_find(struct pass_writer *w, const struct row_ref *r)
{
    struct view_find find = {.input = r->from->table->name};
    const struct row_ref *end = r;

    while (!end->is_anchor && !end->scans)
        end = end->parent;
    if ((end->is_anchor ? end : end->parent) != w->anchor)
        return;
    append_select_unit(w);
    if (end->is_anchor || w->anchor == NULL) {
        append_path(w, r, end);
    } else {
        find.scans = true;
        buf_append_str(&w->sql, " FROM ");
        append_table(w, w->anchor, false);
        append_link(w, w->anchor);
        begin_condition(w);
        buf_append_str(&w->sql, "EXISTS (SELECT 1");
        append_path(w, r, end);
        buf_append_str(&w->sql, ")");
    }
    find.sql = finish(w);
    for (int i = 0; i < w->pass->n_finds; i++)
        if (strcmp(w->pass->finds[i].sql, find.sql) == 0)
            return;
    ROW_PUSH(w->c->arena, w->pass->finds, w->pass->n_finds, find);
}

static const char *find_all_sql(struct pass_writer *w)
{
    append_select_unit(w);
    if (w->anchor != NULL) {
        buf_append_str(&w->sql, " FROM ");
        append_table(w, w->anchor, false);
        append_link(w, w->anchor);
    }
    return finish(w);
}

// --- computing rows ---

// Appends the value of a slot: its source column, or a constant if the branch has no such anchor.
static void append_slot(struct pass_writer *w, const struct row_slot *slot)
{
    const char *storage = w->c->stage->columns[slot->column].storage;
    const char *sql = column_sql(w->c->arena, slot->alias, slot->name);
    const struct row_branch *b = w->branch;

    for (int i = 0; i < b->core->n_from && slot->part == b->part; i++) {
        const struct sql_from *f = b->core->from[i];
        bool is_anchor = false;

        if (strcmp(f->alias, slot->alias) != 0)
            continue;
        for (int j = 0; j < b->n_anchors; j++)
            is_anchor = is_anchor || b->anchors[j]->from == f;
        if (is_anchor || f->kind == FROM_FUNCTION) {
            buf_printf(&w->sql, "%s%s%s", is_anchor ? "" : "ifnull(", sql,
                       is_anchor ? "" : ", -1)");
            return;
        }
    }
    if (storage != NULL && strcmp(storage, "TEXT") == 0)
        buf_append_str(&w->sql, "''");
    else if (storage != NULL && strcmp(storage, "BLOB") == 0)
        buf_append_str(&w->sql, "x''");
    else
        buf_append_str(&w->sql, storage != NULL && strcmp(storage, "REAL") == 0 ? "0.0" : "0");
}

static void append_value(struct pass_writer *w, int column)
{
    const struct row_layout *l = w->layout;
    const struct sql_result *results = w->branch->core->results;

    if (column < l->n_shown) {
        sql_print_expr(&w->printer, results[column].expr);
        return;
    }
    if (l->copied[column] >= 0) {
        buf_append_str(&w->sql, "ifnull(");
        sql_print_expr(&w->printer, results[l->copied[column]].expr);
        buf_append_str(&w->sql, ", " VIEW_NULL_KEY ")");
        return;
    }
    for (int i = 0; i < l->n_slots; i++)
        if (l->slots[i].column == column) {
            append_slot(w, &l->slots[i]);
            return;
        }
    buf_printf(&w->sql, "%d", column == l->branch_column ? (int)(w->branch - l->branches) : 0);
}

static void append_batch(struct pass_writer *w)
{
    buf_append_str(&w->sql, " FROM ");
    view_append_name(&w->sql, w->pass->batch);
    buf_append_str(&w->sql, " AS batch");
}

// The batch's column is on the left, so that the comparison has the primary key's collation.
static void append_unit_match(struct pass_writer *w, int i, const char *alias, const char *name)
{
    begin_condition(w);
    buf_printf(&w->sql, "batch.%s = %s", w->pass->unit[i].name,
               column_sql(w->c->arena, alias, name));
}

static const char *select_sql(struct pass_writer *w)
{
    const struct sql_core *core = w->branch->core;
    struct sql_from **order = row_join_order(w->c, w->branch, w->anchor);

    for (int i = 0; i < w->c->stage->n_columns; i++) {
        buf_append_str(&w->sql, i > 0 ? ", " : "SELECT ");
        append_value(w, i);
    }
    append_batch(w);
    for (int i = 0; i < core->n_from; i++) {
        buf_append_str(&w->sql, order[i]->join == JOIN_LEFT ? " LEFT JOIN " : " CROSS JOIN ");
        sql_print_from(&w->printer, order[i]);
        if (order[i]->on != NULL) {
            buf_append_str(&w->sql, " ON ");
            sql_print_expr(&w->printer, order[i]->on);
        }
    }
    for (int i = 0; i < w->n_pk; i++)
        append_unit_match(w, i, w->anchor->from->alias, w->pk[i].name);
    if (core->where != NULL) {
        begin_condition(w);
        sql_print_expr(&w->printer, core->where);
    }
    return finish(w);
}

// --- reading stored rows ---

// Returns the stage's column that holds column `i` of the anchor's primary key.
static int unit_column(const struct pass_writer *w, int i)
{
    const struct row_slot *s = w->layout->slots;

    while (s->part != w->branch->part || strcmp(s->alias, w->anchor->from->alias) != 0 ||
           strcmp(s->name, w->pk[i].name) != 0)
        s++;
    return s->column;
}

static void append_stage_column(struct pass_writer *w, int column, bool first)
{
    buf_printf(&w->sql, "%s%s", first ? "SELECT " : ", ",
               column_sql(w->c->arena, "stored", w->c->stage->columns[column].name));
}

static void append_stage_rows(struct pass_writer *w)
{
    view_append_name(&w->sql, w->c->stage->table);
    buf_append_str(&w->sql, " AS stored");
    if (w->layout->branch_column >= 0) {
        begin_condition(w);
        buf_printf(&w->sql, "stored." ROW_BRANCH_COLUMN " = %d",
                   (int)(w->branch - w->layout->branches));
    }
}

static const char *stored_sql(struct pass_writer *w)
{
    const struct view_stage *stage = w->c->stage;

    for (int i = 0; i < stage->n_pk; i++)
        append_stage_column(w, stage->pk[i], i == 0);
    append_batch(w);
    buf_append_str(&w->sql, " CROSS JOIN ");
    append_stage_rows(w);
    for (int i = 0; i < w->n_pk; i++)
        append_unit_match(w, i, "stored", stage->columns[unit_column(w, i)].name);
    return finish(w);
}

static const char *stored_units_sql(struct pass_writer *w)
{
    for (int i = 0; i < w->n_pk; i++)
        append_stage_column(w, unit_column(w, i), i == 0);
    buf_append_str(&w->sql, w->n_pk > 0 ? " FROM " : "SELECT 0 FROM ");
    append_stage_rows(w);
    return finish(w);
}

// Adds an index on the unit's columns of the stage, unless its primary key begins with them.
static void index_units(struct pass_writer *w)
{
    struct view_stage *stage = w->c->stage;
    int *columns = NULL, n = 0, n_leading = 0;

    if (w->layout->branch_column >= 0)
        ROW_PUSH(w->c->arena, columns, n, w->layout->branch_column);
    for (int i = 0; i < w->n_pk; i++)
        ROW_PUSH(w->c->arena, columns, n, unit_column(w, i));
    for (int i = 0; i < n; i++) {
        for (int j = 0; j < n && j < stage->n_pk; j++)
            n_leading += stage->pk[j] == columns[i];
        buf_append_str(&w->sql, i > 0 ? ", " : "");
        view_append_name(&w->sql, stage->columns[columns[i]].name);
    }
    if (n_leading < n && n_leading < stage->n_pk)
        view_stage_add_index(stage, w->c->arena, stage->table, finish(w), NULL);
    buf_clear(&w->sql);
}

// --- passes ---

static void describe_unit(struct pass_writer *w)
{
    struct view_pass *pass = w->pass;
    struct arena *a = w->c->arena;

    if (w->anchor == NULL) {
        struct view_column constant = {.name = "k0", .storage = "INTEGER", .not_null = true};
        ROW_PUSH(a, pass->unit, pass->n_unit, constant);
        pass->label = "the whole result";
        return;
    }
    buf_printf(&w->sql, "%s (", row_label(w->anchor->from));
    for (int i = 0; i < w->n_pk; i++) {
        struct view_column column = w->pk[i];
        buf_printf(&w->sql, "%s%s", i > 0 ? ", " : "", column.name);
        column.name = arena_printf(a, "k%d", i);
        ROW_PUSH(a, pass->unit, pass->n_unit, column);
    }
    buf_append_str(&w->sql, ")");
    pass->label = finish(w);
}

void row_add_passes(struct row_compiler *c, const struct row_layout *l, int branch)
{
    const struct row_branch *b = &l->branches[branch];

    for (int i = 0; i == 0 || i < b->n_anchors; i++) {
        struct view_pass pass = {.repeats = i > 0};
        struct pass_writer w = {
            .c = c, .layout = l, .branch = b, .pass = &pass, .joiner = " WHERE "};

        w.printer.out = &w.sql;
        if (b->n_anchors > 0) {
            const struct row_table *t = row_table_of(c, b->anchors[i]->from->table);
            w.anchor = b->anchors[i];
            w.pk = t->pk;
            w.n_pk = t->n_pk;
        }
        pass.batch = arena_printf(c->arena, "_leat_batch_%s_%d", c->q->name, c->stage->n_passes);
        describe_unit(&w);
        for (int j = 0; j < b->n_refs; j++)
            if (!b->refs[j].is_empty)
                add_find(&w, &b->refs[j]);
        pass.find_all = find_all_sql(&w);
        pass.select = select_sql(&w);
        pass.stored = stored_sql(&w);
        pass.stored_units = stored_units_sql(&w);
        index_units(&w);
        buf_deinit(&w.sql);
        ROW_PUSH(c->arena, c->stage->passes, c->stage->n_passes, pass);
    }
}
