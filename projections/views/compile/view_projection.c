// SPDX-License-Identifier: Apache-2.0
//
// Projection pushdown: moves expressions into the columns of a stage, and substitutes references
// to those columns. The syntax tree shares nodes, so substitution copies instead of overwriting.
#include <string.h>

#include "projections/views/compile/view_planner.h"

void *planner_grow(struct planner *p, void *items, int n, size_t size)
{
    void *grown = arena_zalloc(p->arena, (size_t)(n + 1) * size);

    if (n > 0)
        memcpy(grown, items, (size_t)n * size);
    return grown;
}

// --- copying ---

struct copied_from {
    const struct sql_from *original;
    struct sql_from *copy;
    struct copied_from *next;
};

static struct sql_select *copy_select(struct planner_copier *k, struct sql_select *s);

static void *duplicate(struct planner_copier *k, const void *node, size_t size)
{
    return memcpy(arena_alloc(k->planner->arena, size), node, size);
}

static struct sql_expr **copy_list(struct planner_copier *k, struct sql_expr **list, int n)
{
    struct sql_expr **out = planner_grow(k->planner, list, n, sizeof(struct sql_expr *));

    for (int i = 0; i < n; i++)
        out[i] = planner_copy(k, list[i]);
    return out;
}

static struct sql_order_term *copy_terms(struct planner_copier *k, struct sql_order_term *terms,
                                         int n)
{
    struct sql_order_term *out = planner_grow(k->planner, terms, n, sizeof *out);

    for (int i = 0; i < n; i++)
        out[i].expr = planner_copy(k, terms[i].expr);
    return out;
}

static void copy_results(struct planner_copier *k, struct sql_core *c)
{
    c->results = planner_grow(k->planner, c->results, c->n_results, sizeof *c->results);
    for (int i = 0; i < c->n_results; i++)
        c->results[i].expr = planner_copy(k, c->results[i].expr);
    c->having = planner_copy(k, c->having);
}

static struct sql_core *copy_core(struct planner_copier *k, const struct sql_core *original)
{
    struct sql_core *c = duplicate(k, original, sizeof *c);

    c->from = planner_grow(k->planner, c->from, c->n_from, sizeof(struct sql_from *));
    for (int i = 0; i < c->n_from; i++) {
        struct copied_from pair = {c->from[i], duplicate(k, c->from[i], sizeof **c->from),
                                   k->copied};
        k->copied = duplicate(k, &pair, sizeof pair);
        c->from[i] = pair.copy;
    }
    for (int i = 0; i < c->n_from; i++) {
        struct sql_from *f = c->from[i];
        f->select = copy_select(k, f->select);
        f->args = copy_list(k, f->args, f->n_args);
        f->on = planner_copy(k, f->on);
    }
    copy_results(k, c);
    c->where = planner_copy(k, c->where);
    c->group = copy_list(k, c->group, c->n_group);
    return c;
}

static struct sql_select *copy_select(struct planner_copier *k, struct sql_select *s)
{
    if (s == NULL)
        return NULL;
    s = duplicate(k, s, sizeof *s);
    s->parts = planner_grow(k->planner, s->parts, s->n_parts, sizeof(struct sql_core *));
    k->depth++;
    for (int i = 0; i < s->n_parts; i++)
        s->parts[i] = copy_core(k, s->parts[i]);
    s->order = copy_terms(k, s->order, s->n_order);
    s->limit = planner_copy(k, s->limit);
    k->depth--;
    return s;
}

struct sql_expr *planner_copy(struct planner_copier *k, struct sql_expr *x)
{
    struct sql_expr *replacement = x != NULL ? k->replace(k, x) : NULL;

    if (x == NULL || replacement != NULL)
        return replacement;
    x = duplicate(k, x, sizeof *x);
    for (const struct copied_from *f = k->copied; f != NULL; f = f->next)
        if (x->from == f->original)
            x->from = f->copy;
    x->args = copy_list(k, x->args, x->n_args);
    x->select = copy_select(k, x->select);
    x->filter = planner_copy(k, x->filter);
    if (x->over != NULL) {
        x->over = duplicate(k, x->over, sizeof *x->over);
        x->over->partition = copy_list(k, x->over->partition, x->over->n_partition);
        x->over->order = copy_terms(k, x->over->order, x->over->n_order);
    }
    return x;
}

void planner_copy_outputs(struct planner_copier *k, struct sql_select *s, struct sql_core *c)
{
    copy_results(k, c);
    if (s->n_parts == 1)
        s->order = copy_terms(k, s->order, s->n_order);
}

// --- properties of expressions ---

bool planner_reads(const struct sql_core *c, const struct sql_from *f)
{
    for (int i = 0; i < c->n_from; i++)
        if (c->from[i] == f)
            return true;
    return false;
}

// The rules of a zone can change, so the value of a stored row's image may not be reproducible.
static bool uses_zone(const struct sql_expr *x)
{
    return x->kind == EXPR_CALL &&
           (strcmp(x->op, "_leat_local") == 0 || strcmp(x->op, "_leat_time") == 0 ||
            strcmp(x->op, "_leat_micros") == 0);
}

static bool note_not_local(struct sql_visitor *v, struct sql_expr *x)
{
    if (x->select != NULL || uses_zone(x))
        *(bool *)v->ctx = false;
    return x->select == NULL;
}

bool planner_is_local(struct sql_expr *x)
{
    bool local = true;
    struct sql_visitor v = {.expr = note_not_local, .ctx = &local};

    sql_walk_expr(&v, x);
    return local;
}

bool planner_has_own_collation(const struct sql_expr *x)
{
    const char *collation = sql_expr_collation(x);

    return collation != NULL && strncmp(collation, "_leat", 5) == 0;
}

static bool note_own_collation(struct sql_visitor *v, struct sql_expr *x)
{
    *(bool *)v->ctx |= planner_has_own_collation(x);
    return true;
}

bool planner_uses_own_collation(struct sql_expr *x)
{
    bool uses = false;

    sql_walk_expr(&(struct sql_visitor){.expr = note_own_collation, .ctx = &uses}, x);
    return uses;
}

static bool can_fail(const struct sql_expr *x)
{
    static const char *const total[] = {"coalesce", "ifnull", "iif",   "length", "lower",
                                        "ltrim",    "nullif", "round", "rtrim",  "substr",
                                        "trim",     "typeof", "upper"};

    if (x->kind == EXPR_BINARY)
        return strncmp(x->op, "->", 2) == 0 || strcmp(x->op, "||") == 0;
    if (x->kind != EXPR_CALL)
        return x->select != NULL || x->kind == EXPR_LIKE || x->kind == EXPR_ROW;
    for (size_t i = 0; i < ARRAY_LEN(total); i++)
        if (strcmp(x->op, total[i]) == 0)
            return false;
    return true;
}

struct index_fitness {
    bool has_column, can_fail;
};

static bool note_fitness(struct sql_visitor *v, struct sql_expr *x)
{
    struct index_fitness *fitness = v->ctx;

    fitness->has_column |= x->kind == EXPR_COLUMN;
    fitness->can_fail |= can_fail(x);
    return !fitness->can_fail;
}

bool planner_is_indexable(struct sql_expr *x)
{
    struct index_fitness fitness = {0};
    struct sql_visitor v = {.expr = note_fitness, .ctx = &fitness};

    sql_walk_expr(&v, x);
    return x == NULL || (fitness.has_column && !fitness.can_fail);
}

// --- printing ---

struct column_uses {
    struct arena *arena;
    struct view_stage *stage;
};

static bool print_unqualified(struct sql_printer *printer, const struct sql_expr *x)
{
    const struct column_uses *uses = printer->ctx;

    if (x->kind != EXPR_COLUMN)
        return false;
    view_stage_use(uses->stage, uses->arena, x->from->table->name, x->from->columns[x->column]);
    view_append_name(printer->out, x->from->columns[x->column]);
    return true;
}

const char *planner_sql(struct planner *p, const struct sql_expr *x, struct view_stage *stage)
{
    struct buf sql = BUF_EMPTY;
    struct column_uses uses = {p->arena, stage};
    struct sql_printer printer = {.out = &sql, .expr = print_unqualified, .ctx = &uses};

    if (x == NULL)
        return NULL;
    sql_print_expr(&printer, x);
    return arena_move_str(p->arena, &sql);
}

// --- projections ---

struct sql_from *planner_new_from(struct planner *p, const char *label)
{
    struct sql_from *f = arena_zalloc(p->arena, sizeof *f);

    f->kind = FROM_SELECT;
    f->label = label;
    f->alias = arena_printf(p->arena, "stage%d", ++p->n_aliases);
    return f;
}

struct sql_select *planner_new_select(struct planner *p, struct sql_core *c)
{
    struct sql_select *s = arena_zalloc(p->arena, sizeof *s);

    PLANNER_APPEND(p, s->parts, s->n_parts, c);
    return s;
}

int projection_find(const struct projection *j, const struct sql_expr *x)
{
    for (int i = 0; i < j->n; i++)
        if (sql_expr_equal(j->exprs[i], x))
            return i;
    return -1;
}

struct sql_expr *projection_add(struct planner *p, struct projection *j, struct sql_expr *x)
{
    int i = projection_find(j, x), n = j->n;
    struct sql_expr *ref;

    if (i >= 0)
        return j->refs[i];
    ref = arena_zalloc(p->arena, sizeof *ref);
    *ref = (struct sql_expr){.kind = EXPR_COLUMN, .op = "", .from = j->from, .column = n};
    PLANNER_APPEND(p, j->exprs, n, x);
    PLANNER_APPEND(p, j->refs, j->n, ref);
    return ref;
}

static struct sql_expr *replace_leaf(struct planner_copier *k, struct sql_expr *x)
{
    bool leaf = x->kind == EXPR_COLUMN || x->select != NULL || uses_zone(x);

    // A subquery with several columns has no value by itself.
    for (int i = 0; i < x->n_args; i++)
        leaf |= x->args[i]->kind == EXPR_SUBQUERY && x->args[i]->select->parts[0]->n_results > 1;
    return leaf ? projection_add(k->planner, k->ctx, x) : NULL;
}

struct sql_expr *projection_add_leaves(struct planner *p, struct projection *j, struct sql_expr *x)
{
    struct planner_copier k = {.planner = p, .replace = replace_leaf, .ctx = j};

    return planner_copy(&k, x);
}

static void bind(struct sql_expr *ref, int column)
{
    ref->column = column;
    ref->op = ref->from->columns[column];
}

void projection_bind(struct projection *j, int first)
{
    for (int i = 0; i < j->n; i++)
        bind(j->refs[i], first + i);
}

static bool note_window(struct sql_visitor *v, struct sql_expr *x)
{
    *(bool *)v->ctx |= x->over != NULL;
    return x->select == NULL;
}

void projection_store(struct planner *p, struct projection *j, struct sql_core *c)
{
    struct sql_core *input = arena_zalloc(p->arena, sizeof *input);
    struct sql_visitor windows = {.expr = note_window, .ctx = &input->windowed};
    struct view_column *names;
    const int *columns;

    if (j->n == 0) // as for count(*)
        (void)projection_add(p, j, sql_expr_new(p->arena, EXPR_LITERAL, "0", NULL, 0));
    *input = (struct sql_core){.from = c->from, .n_from = c->n_from, .where = c->where};
    names = arena_zalloc(p->arena, (size_t)j->n * sizeof *names);
    for (int i = 0; i < j->n; i++) {
        names[i].name = planner_column_name(p, j->exprs[i], names, i);
        PLANNER_APPEND(p, input->results, input->n_results,
                       ((struct sql_result){j->exprs[i], names[i].name}));
        sql_walk_expr(&windows, j->exprs[i]);
    }
    j->from->select = planner_new_select(p, input);
    columns = planner_store(p, j->from);
    for (int i = 0; i < j->n && columns != NULL; i++)
        bind(j->refs[i], columns[i]);
    c->n_from = 0;
    c->where = NULL;
    PLANNER_APPEND(p, c->from, c->n_from, j->from);
}
