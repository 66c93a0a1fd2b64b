// SPDX-License-Identifier: Apache-2.0
//
// Incremental maintenance of select-project-join queries by partial recomputation. This file lays
// out the stage's table, in which each row records the branch and the anchor rows it comes from.
#include "projections/views/compile/row_stage.h"

#include <string.h>

#include "projections/views/compile/row_stage_internal.h"

static bool same_storage(const char *x, const char *y)
{
    return strcmp(x != NULL ? x : "ANY", y != NULL ? y : "ANY") == 0;
}

static int add_column(struct row_compiler *c, struct row_layout *l, struct view_column column,
                      int copied)
{
    int n = c->stage->n_columns;

    ROW_PUSH(c->arena, l->copied, n, copied);
    ROW_PUSH(c->arena, c->stage->columns, c->stage->n_columns, column);
    return n - 1;
}

static int add_integer(struct row_compiler *c, struct row_layout *l, const char *name)
{
    struct view_column column = {.name = name, .storage = "INTEGER", .not_null = true};

    return add_column(c, l, column, -1);
}

// Returns the storage type that keeps the affinity of an internal column, or NULL for ANY.
static const char *storage_by_affinity(const struct sql_select *s, int i)
{
    const char *affinity = NULL;

    for (int p = 0; p < s->n_parts; p++) {
        const struct sql_expr *x = s->parts[p]->results[i].expr;
        if (row_is_null(x))
            continue;
        if (affinity != NULL && strcmp(affinity, sql_expr_affinity(x)) != 0)
            return NULL;
        affinity = sql_expr_affinity(x);
    }
    if (affinity == NULL || affinity[0] == '\0' || strcmp(affinity, "NUMERIC") == 0)
        return NULL;
    return affinity;
}

static void add_results(struct row_compiler *c, const struct sql_select *s, struct row_layout *l)
{
    l->n_shown = s->parts[0]->n_results;
    for (int i = 0; i < l->n_shown; i++) {
        const struct column *given = &c->q->columns[i];
        struct view_column column = {.name = given->name,
                                     .collation = sql_expr_collation(s->parts[0]->results[i].expr),
                                     .declared = given->type_text,
                                     .not_null = true,
                                     .no_strings = true};

        for (int p = 0; p < s->n_parts; p++)
            column.no_strings =
                column.no_strings && row_has_no_strings(c->q->facts, s->parts[p]->results[i].expr);
        if (given->type_text == NULL)
            column.storage = storage_by_affinity(s, i);
        else if (given->type != LOGICAL_ANY)
            column.storage = logical_storage(given->type);
        for (int b = 0; b < l->n_branches; b++)
            column.not_null =
                column.not_null && row_never_null(c, l->branches[b].core->results[i].expr);
        add_column(c, l, column, -1);
    }
}

// Returns a result column that can serve as the slot, or -1.
static int selected_slot(const struct row_compiler *c, const struct sql_select *s,
                         const struct row_layout *l, const struct sql_from *f,
                         const struct view_column *source)
{
    // Without a key the slots form the primary key, so they must never be NULL.
    if (s->n_parts > 1 || (l->n_branches > 1 && c->key == NULL) || f->kind != FROM_TABLE)
        return -1;
    for (int i = 0; i < l->n_shown; i++) {
        const struct sql_expr *x = s->parts[0]->results[i].expr;
        const struct view_column *column = &c->stage->columns[i];

        if (x->kind == EXPR_COLUMN && strcmp(x->from->alias, f->alias) == 0 &&
            strcasecmp(x->op, source->name) == 0 &&
            same_storage(column->storage, source->storage) &&
            row_same_collation(column->collation, source->collation))
            return i;
    }
    return -1;
}

static void add_slot(struct row_compiler *c, const struct sql_select *s, struct row_layout *l,
                     const struct sql_from *f, struct view_column source, int part)
{
    struct row_slot slot = {f->alias, source.name, part, selected_slot(c, s, l, f, &source)};

    for (int i = 0; i < l->n_slots; i++)
        if (l->slots[i].part == part && strcmp(l->slots[i].alias, slot.alias) == 0 &&
            strcmp(l->slots[i].name, slot.name) == 0)
            return;
    if (slot.column < 0) {
        source.name = arena_printf(c->arena, "_leat_source_%d", l->n_slots);
        slot.column = add_column(c, l, source, -1);
    }
    ROW_PUSH(c->arena, l->slots, l->n_slots, slot);
}

static void add_slots(struct row_compiler *c, const struct sql_select *s, struct row_layout *l)
{
    const struct view_column element = {.name = "id", .storage = "INTEGER", .not_null = true};

    l->branch_column = l->n_branches > 1 ? add_integer(c, l, ROW_BRANCH_COLUMN) : -1;
    for (int i = 0; i < l->n_branches; i++) {
        const struct row_branch *b = &l->branches[i];

        for (int j = 0; j < b->n_anchors; j++) {
            const struct row_table *t = row_table_of(c, b->anchors[j]->from->table);
            for (int k = 0; k < t->n_pk; k++)
                add_slot(c, s, l, b->anchors[j]->from, t->pk[k], b->part);
        }
        for (int j = 0; j < b->core->n_from && c->key == NULL; j++)
            if (b->core->from[j]->kind == FROM_FUNCTION)
                add_slot(c, s, l, b->core->from[j], element, b->part);
    }
}

// Makes the view's key the primary key. Queries look up a nullable key through an index.
static void add_view_key(struct row_compiler *c, struct row_layout *l)
{
    struct view_stage *stage = c->stage;
    struct buf terms = BUF_EMPTY;
    bool nullable = false;

    for (int i = 0; i < c->key->n; i++) {
        int at = c->key->columns[i];
        struct view_column shown = stage->columns[at];

        buf_append_str(&terms, i > 0 ? ", " : "");
        view_append_name(&terms, shown.name);
        if (!shown.not_null) {
            struct view_column copy = {.name = arena_printf(c->arena, "_leat_key_%s", shown.name),
                                       .collation = shown.collation,
                                       .not_null = true};
            at = add_column(c, l, copy, at);
            nullable = true;
        }
        ROW_PUSH(c->arena, stage->pk, stage->n_pk, at);
    }
    if (nullable)
        view_stage_add_index(stage, c->arena, stage->table, arena_move_str(c->arena, &terms), NULL);
    buf_deinit(&terms);
}

static void add_primary_key(struct row_compiler *c, struct row_layout *l)
{
    struct view_stage *stage = c->stage;

    if (c->key != NULL)
        add_view_key(c, l);
    if (c->key == NULL && l->branch_column >= 0)
        ROW_PUSH(c->arena, stage->pk, stage->n_pk, l->branch_column);
    for (int i = 0; i < l->n_slots && c->key == NULL; i++)
        ROW_PUSH(c->arena, stage->pk, stage->n_pk, l->slots[i].column);
    if (stage->n_pk == 0)
        ROW_PUSH(c->arena, stage->pk, stage->n_pk, add_integer(c, l, "_leat_only"));
}

static struct column describe_column(const struct row_compiler *c, const struct row_layout *l,
                                     int i)
{
    const struct view_column *stored = &c->stage->columns[i];
    struct column out = {0};

    if (i < l->n_shown)
        out = (struct column){.type_text = c->q->columns[i].type_text,
                              .type = c->q->columns[i].type,
                              .holds = c->q->columns[i].holds,
                              .precision = c->q->columns[i].precision,
                              .scale = c->q->columns[i].scale};
    if (out.type_text == NULL) {
        const struct sql_expr *x = i < l->n_shown ? c->q->select->parts[0]->results[i].expr : NULL;
        const struct column *origin =
            x != NULL && c->q->select->n_parts == 1 ? sql_expr_origin(x) : NULL;

        out.type_text = stored->storage != NULL ? stored->storage : "any";
        if (!logical_parse(bytes_str(out.type_text), &out.type, &out.precision, &out.scale))
            out.type = LOGICAL_ANY;
        if (origin != NULL)
            out.holds = origin->holds;
    }
    out.name = stored->name;
    out.not_null = stored->not_null;
    return out;
}

static const struct jobtable *describe_table(struct row_compiler *c, const struct row_layout *l)
{
    const struct view_stage *stage = c->stage;
    struct jobtable *t = arena_zalloc(c->arena, sizeof *t);
    size_t n = (size_t)stage->n_columns + 1;
    struct buf sql = BUF_EMPTY;

    view_stage_append_create(stage, &sql);
    *t = (struct jobtable){.name = stage->table,
                           .create = arena_move_str(c->arena, &sql),
                           .columns = arena_zalloc(c->arena, n * sizeof *t->columns),
                           .n_columns = stage->n_columns,
                           .bare = true,
                           .names = arena_zalloc(c->arena, n * sizeof *t->names),
                           .types = arena_zalloc(c->arena, n * sizeof *t->types),
                           .n_names = stage->n_columns,
                           .pk = stage->pk,
                           .n_pk = stage->n_pk,
                           .pk_names = arena_zalloc(c->arena, n * sizeof *t->pk_names)};
    t->definition = definition_of_statement(t->create, c->arena);
    for (int i = 0; i < t->n_columns; i++) {
        t->columns[i] = describe_column(c, l, i);
        t->names[i] = t->columns[i].name;
        t->types[i] = t->columns[i].type_text;
    }
    for (int i = 0; i < t->n_pk; i++) {
        t->columns[t->pk[i]].pk = i + 1;
        t->pk_names[i] = t->names[t->pk[i]];
    }
    return t;
}

static const char *describe_work(const struct view_stage *stage)
{
    for (int i = 0; i < stage->n_passes; i++)
        for (int j = 0; j < stage->passes[i].n_finds; j++)
            if (stage->passes[i].finds[j].scans)
                return "up to one table";
    return "the affected rows";
}

static const struct row_key *choose_key(struct row_compiler *c, const struct sql_select *s)
{
    if (c->q->n_key == 0)
        return c->q->derives_key ? row_derive_key(c, s) : NULL;

    struct row_key *key = arena_alloc(c->arena, sizeof *key);
    *key = (struct row_key){c->q->key, c->q->n_key};
    return key;
}

static void compile(struct row_compiler *c, struct row_query *query, struct row_layout *l)
{
    query->select = row_normalize(c);
    if (c->rc == 0)
        row_split(c, query->select, l);
    for (int i = 0; i < l->n_branches && c->rc == 0; i++)
        row_link(c, &l->branches[i]);
    if (c->rc < 0)
        return;
    c->key = choose_key(c, query->select);
    add_results(c, query->select, l);
    add_slots(c, query->select, l);
    add_primary_key(c, l);
    for (int i = 0; i < l->n_branches && c->rc == 0; i++)
        row_add_passes(c, l, i);
    if (c->rc == 0 && c->q->n_key > 0)
        row_prove_key(c, query->select);
    c->stage->work = describe_work(c->stage);
    if (c->rc == 0 && !c->q->full_scan)
        c->stage->rereads = row_find_rereads(c, query->select);
}

int row_stage_compile(const struct row_request *q, struct arena *a, struct row_result *out,
                      struct err *e)
{
    struct view_stage *stage = arena_zalloc(a, sizeof *stage);
    struct row_query *query = arena_zalloc(a, sizeof *query);
    struct row_compiler c = {.q = q, .arena = a, .stage = stage, .e = e};
    struct row_layout layout = {0};
    int rc;

    *stage = (struct view_stage){.kind = VIEW_STAGE_ROW, .table = q->name};
    compile(&c, query, &layout);
    if (c.rc < 0)
        return c.rc;
    out->stage = stage;
    out->key = c.key;
    out->facts = arena_zalloc(a, sizeof *out->facts);
    *out->facts = (struct row_facts){.table = describe_table(&c, &layout),
                                     .columns = stage->columns,
                                     .query = query,
                                     .next = q->facts};
    rc = db_exec(q->scratch, out->facts->table->create, e);
    for (int i = 0; i < stage->n_indexes && rc == 0; i++)
        rc = db_exec(q->scratch, stage->indexes[i].create, e);
    return rc;
}
