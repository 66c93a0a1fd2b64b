// SPDX-License-Identifier: Apache-2.0
//
// Predicate analysis for row stages: what an expression reads, whether it rejects NULLs, and how
// SQLite compares the sides of an equality. Also makes deep copies of syntax trees.
#include <string.h>

#include "projections/views/compile/row_stage_internal.h"

void *row_grow(struct arena *a, void *array, int n, size_t size)
{
    void *larger;

    ASSERT(n >= 0);
    if ((n & (n - 1)) != 0)
        return array;
    larger = arena_zalloc(a, (n == 0 ? 1 : 2 * (size_t)n) * size);
    if (n > 0)
        memcpy(larger, array, (size_t)n * size);
    return larger;
}

void row_refuse(struct row_compiler *c, const char *fmt, ...)
{
    struct buf text = BUF_EMPTY;
    va_list ap;

    if (c->rc < 0)
        return;
    va_start(ap, fmt);
    buf_vprintf(&text, fmt, ap);
    va_end(ap);
    c->rc = err_set(c->e, LEAT_ELOAD, "%s", buf_cstr(&text));
    buf_deinit(&text);
}

const char *row_label(const struct sql_from *f)
{
    if (f->name != NULL && (f->label == NULL || strncmp(f->name, "_leat", 5) != 0))
        return f->name;
    return f->label != NULL ? f->label : "a subquery";
}

struct sql_expr *row_literal(struct arena *a, const char *sql)
{
    return sql_expr_new(a, EXPR_LITERAL, sql, NULL, 0);
}

bool row_is_op(const struct sql_expr *x, const char *op)
{
    return x->kind == EXPR_BINARY && strcmp(x->op, op) == 0;
}

bool row_is_null(const struct sql_expr *x)
{
    return x->kind == EXPR_LITERAL && strcasecmp(x->op, "null") == 0;
}

bool row_same_collation(const char *x, const char *y)
{
    return strcasecmp(x != NULL ? x : "binary", y != NULL ? y : "binary") == 0;
}

// --- copying ---

// The FROM items of one enclosing core, and their copies.
struct copy_scope {
    struct arena *arena;
    const struct sql_core *original, *copy;
    const struct copy_scope *outer;
};

static struct sql_expr *copy_expr(const struct copy_scope *s, const struct sql_expr *x);
static struct sql_select *copy_select(const struct copy_scope *s, const struct sql_select *old);

static void *duplicate(struct arena *a, const void *p, int n, size_t size)
{
    void *copy = arena_zalloc(a, ((size_t)n + 1) * size);

    if (n > 0)
        memcpy(copy, p, (size_t)n * size);
    return copy;
}

static struct sql_expr **copy_exprs(const struct copy_scope *s, struct sql_expr *const *xs, int n)
{
    struct sql_expr **copy = arena_zalloc(s->arena, ((size_t)n + 1) * sizeof(struct sql_expr *));

    for (int i = 0; i < n; i++)
        copy[i] = copy_expr(s, xs[i]);
    return copy;
}

static struct sql_order_term *copy_terms(const struct copy_scope *s,
                                         const struct sql_order_term *terms, int n)
{
    struct sql_order_term *copy = duplicate(s->arena, terms, n, sizeof *terms);

    for (int i = 0; i < n; i++)
        copy[i].expr = copy_expr(s, terms[i].expr);
    return copy;
}

static struct sql_from *copy_of(const struct copy_scope *s, struct sql_from *f)
{
    for (; s != NULL && s->original != NULL; s = s->outer) {
        int i = row_position(s->original, f);
        if (i >= 0)
            return s->copy->from[i];
    }
    return f;
}

static struct sql_expr *copy_expr(const struct copy_scope *s, const struct sql_expr *x)
{
    struct sql_expr *copy;

    if (x == NULL)
        return NULL;
    copy = duplicate(s->arena, x, 1, sizeof *x);
    copy->args = copy_exprs(s, x->args, x->n_args);
    copy->filter = copy_expr(s, x->filter);
    if (x->kind == EXPR_COLUMN)
        copy->from = copy_of(s, x->from);
    if (x->kind == EXPR_COLUMN && x->column >= 0)
        copy->op = x->from->columns[x->column];
    if (x->select != NULL)
        copy->select = copy_select(s, x->select);
    if (x->over != NULL) {
        copy->over = duplicate(s->arena, x->over, 1, sizeof *x->over);
        copy->over->partition = copy_exprs(s, x->over->partition, x->over->n_partition);
        copy->over->order = copy_terms(s, x->over->order, x->over->n_order);
    }
    return copy;
}

static struct sql_core *copy_core(const struct copy_scope *outer, const struct sql_core *old)
{
    struct sql_core *core = duplicate(outer->arena, old, 1, sizeof *old);
    struct copy_scope s = {outer->arena, old, core, outer};

    core->from = duplicate(s.arena, old->from, old->n_from, sizeof(struct sql_from *));
    for (int i = 0; i < old->n_from; i++)
        core->from[i] = duplicate(s.arena, old->from[i], 1, sizeof(struct sql_from));
    for (int i = 0; i < old->n_from; i++) {
        struct sql_from *f = core->from[i];
        f->on = copy_expr(&s, f->on);
        f->args = copy_exprs(&s, f->args, f->n_args);
        if (f->select != NULL)
            f->select = copy_select(&s, f->select);
    }
    core->results = duplicate(s.arena, old->results, old->n_results, sizeof *old->results);
    for (int i = 0; i < old->n_results; i++)
        core->results[i].expr = copy_expr(&s, old->results[i].expr);
    core->where = copy_expr(&s, old->where);
    core->group = copy_exprs(&s, old->group, old->n_group);
    core->having = copy_expr(&s, old->having);
    return core;
}

static struct sql_select *copy_select(const struct copy_scope *s, const struct sql_select *old)
{
    struct sql_select *select = duplicate(s->arena, old, 1, sizeof *old);
    struct copy_scope first = {s->arena, old->parts[0], NULL, s};

    select->parts = duplicate(s->arena, old->parts, old->n_parts, sizeof(struct sql_core *));
    for (int i = 0; i < old->n_parts; i++)
        select->parts[i] = copy_core(s, old->parts[i]);
    first.copy = select->parts[0];
    select->order = copy_terms(&first, old->order, old->n_order);
    select->limit = copy_expr(s, old->limit);
    select->offset = copy_expr(s, old->offset);
    return select;
}

struct sql_core *row_copy_core(struct arena *a, const struct sql_core *core)
{
    return copy_core(&(struct copy_scope){.arena = a}, core);
}

// --- predicates ---

struct search {
    const struct sql_from *from;
    bool found;
};

static bool search_column(struct sql_visitor *v, struct sql_expr *x)
{
    struct search *s = v->ctx;

    s->found = s->found || (x->kind == EXPR_COLUMN && x->from == s->from);
    return !s->found;
}

bool row_reads(struct sql_expr *x, const struct sql_from *f)
{
    struct search s = {.from = f};

    sql_walk_expr(&(struct sql_visitor){.expr = search_column, .ctx = &s}, x);
    return s.found;
}

bool row_reads_only(const struct sql_expr *x, const struct sql_from *f, const struct sql_from *g)
{
    if (x->select != NULL || x->aggregate || x->over != NULL)
        return false;
    if (x->kind == EXPR_COLUMN)
        return x->from == f || x->from == g;
    for (int i = 0; i < x->n_args; i++)
        if (!row_reads_only(x->args[i], f, g))
            return false;
    return true;
}

static bool is_among(const char *word, const char *const *list)
{
    for (; *list != NULL; list++)
        if (strcmp(word, *list) == 0)
            return true;
    return false;
}

bool row_cannot_fail(const struct sql_expr *x)
{
    static const char *const safe[] = {"coalesce", "ifnull", "iif",    "instr", "length",
                                       "lower",    "ltrim",  "nullif", "rtrim", "substr",
                                       "trim",     "typeof", "upper",  NULL};

    if (x->select != NULL || x->kind == EXPR_LIKE || row_is_op(x, "->") || row_is_op(x, "->>"))
        return false;
    if (x->kind == EXPR_CALL && !is_among(x->op, safe))
        return false;
    for (int i = 0; i < x->n_args; i++)
        if (!row_cannot_fail(x->args[i]))
            return false;
    return true;
}

bool row_propagates_null(const struct sql_expr *x, const struct sql_from *f)
{
    static const char *const lenient[] = {"and", "or", "is", "is not", NULL};
    static const char *const strict[] = {
        "_leat_fixed", "_leat_no_zone", "_leat_lower",  "_leat_upper", "abs",   "date",
        "datetime",    "json",          "json_extract", "length",      "lower", "ltrim",
        "replace",     "round",         "rtrim",        "substr",      "trim",  "upper",
        NULL};

    switch (x->kind) {
    case EXPR_LITERAL:
        return row_is_null(x);
    case EXPR_COLUMN:
        return x->from == f;
    case EXPR_BINARY:
        return !is_among(x->op, lenient) &&
               (row_propagates_null(x->args[0], f) || row_propagates_null(x->args[1], f));
    case EXPR_CALL:
        return is_among(x->op, strict) && x->n_args > 0 && row_propagates_null(x->args[0], f);
    case EXPR_IN_LIST:
        return x->n_args > 1 && row_propagates_null(x->args[0], f);
    case EXPR_UNARY:
    case EXPR_CAST:
    case EXPR_COLLATE:
    case EXPR_BETWEEN:
        return row_propagates_null(x->args[0], f);
    default:
        return false;
    }
}

bool row_rejects_nulls(const struct sql_expr *x, const struct sql_from *f)
{
    if (x == NULL)
        return false;
    if (row_is_op(x, "and"))
        return row_rejects_nulls(x->args[0], f) || row_rejects_nulls(x->args[1], f);
    if (row_is_op(x, "or"))
        return row_rejects_nulls(x->args[0], f) && row_rejects_nulls(x->args[1], f);
    if (row_is_op(x, "is not") && row_is_null(x->args[1]))
        return row_propagates_null(x->args[0], f);
    return row_propagates_null(x, f);
}

bool row_is_numeric(const struct sql_expr *x)
{
    const char *affinity = sql_expr_affinity(x);

    return affinity[0] != '\0' && strcmp(affinity, "TEXT") != 0;
}

static bool column_has_no_strings(const struct row_facts *facts, const struct sql_expr *x)
{
    const struct column *column = sql_expr_origin(x);

    for (; facts != NULL && x->from->table != NULL; facts = facts->next)
        if (strcmp(facts->table->name, x->from->table->name) == 0 &&
            facts->columns[x->column].no_strings)
            return true;
    return column != NULL && (column->holds == HELD_INTEGER || column->holds == HELD_TIME ||
                              column->holds == HELD_BOOL);
}

bool row_has_no_strings(const struct row_facts *facts, const struct sql_expr *x)
{
    static const char *const textual[] = {"||", "->", "->>", NULL};
    static const char *const numeric[] = {"abs",   "count",     "instr", "length",
                                          "round", "unixepoch", NULL};
    static const char *const selective[] = {"coalesce", "ifnull", "iif", "max",
                                            "min",      "nullif", NULL};
    bool all = true;

    if (row_is_numeric(x))
        return true;
    if (x->kind == EXPR_COLUMN)
        return column_has_no_strings(facts, x);
    if (x->kind == EXPR_LITERAL)
        return strchr(x->op, '\'') == NULL && strncasecmp(x->op, "current", 7) != 0;
    if (x->kind == EXPR_BINARY)
        return !is_among(x->op, textual);
    if (x->kind == EXPR_SUBQUERY)
        return x->select->n_parts == 1 &&
               row_has_no_strings(facts, x->select->parts[0]->results[0].expr);
    if (x->kind == EXPR_CALL && !is_among(x->op, selective))
        return is_among(x->op, numeric) || strcmp(x->op, VIEW_FN_SUM) == 0;
    for (int i = 0; i < x->n_args; i++)
        all = all && row_has_no_strings(facts, x->args[i]);
    return all && x->kind != EXPR_CAST;
}

static const char *explicit_collation(const struct sql_expr *x)
{
    const char *found = x->kind == EXPR_COLLATE ? x->op : NULL;

    for (int i = 0; i < x->n_args && found == NULL; i++)
        found = explicit_collation(x->args[i]);
    return found;
}

// Returns the collation with which SQLite compares the two sides of `x`.
static const char *comparison_collation(const struct sql_expr *x)
{
    const struct sql_expr *left = x->args[0];
    const char *written = explicit_collation(x);

    if (written != NULL)
        return written;
    while (left->kind == EXPR_CAST || (left->kind == EXPR_UNARY && strcmp(left->op, "+") == 0))
        left = left->args[0];
    return sql_expr_collation(left->kind == EXPR_COLUMN ? left : x->args[1]);
}

// Tests whether a comparison applies the affinity of `other` to `x`.
static bool is_converted(const struct sql_expr *x, const struct sql_expr *other)
{
    if (row_is_numeric(other))
        return !row_is_numeric(x);
    while (x->kind == EXPR_COLLATE)
        x = x->args[0];
    return sql_expr_affinity(other)[0] != '\0' && sql_expr_affinity(x)[0] == '\0' &&
           x->kind != EXPR_COLUMN;
}

bool row_equality_of(struct sql_expr *x, const struct sql_from *f, struct row_equality *out)
{
    if (!row_is_op(x, "=") && !row_is_op(x, "is"))
        return false;
    // "x IS TRUE" tests truth, and holds for many values.
    if (row_is_op(x, "is") && x->args[1]->kind == EXPR_LITERAL &&
        (strcasecmp(x->args[1]->op, "true") == 0 || strcasecmp(x->args[1]->op, "false") == 0))
        return false;
    for (int side = 0; side < 2; side++) {
        struct sql_expr *own = x->args[side], *other = x->args[1 - side];
        if (own->kind == EXPR_ROW || !row_reads_only(own, f, NULL) || !row_reads(own, f) ||
            row_reads(other, f))
            continue;
        *out = (struct row_equality){.own = own,
                                     .other = other,
                                     .collation = comparison_collation(x),
                                     .strict = row_is_op(x, "="),
                                     .converts = is_converted(own, other)};
        return true;
    }
    return false;
}

int row_conditions(struct arena *a, const struct sql_core *core, const struct sql_from *f,
                   struct sql_expr ***out)
{
    return sql_split(f->join == JOIN_INNER ? core->where : f->on, "and", a, out);
}

int row_position(const struct sql_core *core, const struct sql_from *f)
{
    for (int i = 0; i < core->n_from; i++)
        if (core->from[i] == f)
            return i;
    return -1;
}
