// SPDX-License-Identifier: Apache-2.0
//
// Builds the syntax tree with shift-reduce actions, and normalizes it as sql_tree.h describes.
// Names and ordinals are resolved by SQLite's rules.
#include "projections/sql/sql_tree_record.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "runtime/base/number.h"

// Returns whether a tree is wanted and the parse has not failed, so that the stack is well formed.
static bool recording(const struct typer *t)
{
    return t->tree != NULL && t->unparsed == NULL && t->rc >= 0;
}

// Returns a copy of an array of `n` elements, with room for one more.
static void *extended(struct typer *t, const void *array, int n, size_t size)
{
    void *out = arena_zalloc(t->arena, (size_t)(n + 1) * size);

    if (n > 0)
        memcpy(out, array, (size_t)n * size);
    return out;
}

void tree_refuse(struct typer *t, const char *what)
{
    if (t->tree != NULL)
        typer_give_up(t, what);
}

void tree_lose_hint(struct typer *t)
{
    if (t->tree != NULL)
        t->tree->loses_hints = true;
}

// --- the stack ---

int tree_mark(const struct typer *t)
{
    return t->tree != NULL ? t->tree->n : 0;
}

static void push(struct typer *t, struct sql_expr *x)
{
    struct sql_recorder *r = t->tree;

    if (r->n == r->cap) {
        r->cap = 2 * r->cap + 16;
        struct sql_expr **grown = arena_alloc(t->arena, (size_t)r->cap * sizeof(void *));
        if (r->n > 0)
            memcpy(grown, r->stack, (size_t)r->n * sizeof(void *));
        r->stack = grown;
    }
    r->stack[r->n++] = x;
}

struct sql_expr *tree_pop(struct typer *t)
{
    return recording(t) ? t->tree->stack[--t->tree->n] : NULL;
}

struct sql_expr *tree_reduce(struct typer *t, int mark, enum sql_expr_kind kind, const char *op)
{
    if (!recording(t))
        return NULL;
    int n = t->tree->n - mark;
    struct sql_expr *x = sql_expr_new(t->arena, kind, op, n > 0 ? t->tree->stack + mark : NULL, n);

    t->tree->n = mark;
    push(t, x);
    return x;
}

// --- expressions ---

static struct sql_token token_at(const struct typer *t, size_t i)
{
    return i < t->n ? t->tokens[i].t : (struct sql_token){.kind = SQL_END};
}

static const char *lowered(struct typer *t, struct bytes text)
{
    char *out = arena_printf(t->arena, "%.*s", BYTES_FMT(text));

    for (char *p = out; *p != '\0'; p++)
        *p = (char)tolower((unsigned char)*p);
    return out;
}

void tree_reduce_text(struct typer *t, int mark, enum sql_expr_kind kind, size_t from)
{
    if (!recording(t))
        return;
    struct bytes text = typer_text(t, &(struct sql_item){.from = from, .to = t->at});
    bool keyword = t->at == from + 1 && token_at(t, from).kind == SQL_WORD && text.p[0] != '$';

    (void)tree_reduce(t, mark, kind,
                      keyword ? lowered(t, text) : arena_printf(t->arena, "%.*s", BYTES_FMT(text)));
}

void tree_string(struct typer *t, const char *text)
{
    struct buf sql = BUF_EMPTY;

    if (!recording(t))
        return;
    buf_append_byte(&sql, '\'');
    for (const char *p = text; *p != '\0'; p++) {
        if (*p == '\'')
            buf_append_byte(&sql, '\'');
        buf_append_byte(&sql, (uint8_t)*p);
    }
    buf_append_byte(&sql, '\'');
    (void)tree_reduce(t, tree_mark(t), EXPR_LITERAL, arena_move_str(t->arena, &sql));
}

static bool is_one_of(const char *word, const char *const *words, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(word, words[i]) == 0)
            return true;
    return false;
}

// Returns the binary operator that begins with `word` at token `sign`, in its normal spelling.
static const char *binary_operator(struct typer *t, const char *word, size_t sign)
{
    if (strcmp(word, "is") == 0) {
        bool negated = sql_is(token_at(t, sign + 1), "not");
        return negated != sql_is(token_at(t, sign + 1 + negated), "distinct") ? "is not" : "is";
    }
    if (strcmp(word, "isnull") == 0 || strcmp(word, "notnull") == 0 || strcmp(word, "null") == 0) {
        (void)tree_reduce(t, tree_mark(t), EXPR_LITERAL, "null");
        return word[0] == 'i' ? "is" : "is not";
    }
    return strcmp(word, "==") == 0 ? "=" : strcmp(word, "!=") == 0 ? "<>" : word;
}

void tree_operator(struct typer *t, int mark, size_t sign)
{
    static const char *const patterns[] = {"like", "glob", "match", "regexp"};

    if (!recording(t))
        return;
    bool negated = sql_is(token_at(t, sign), "not");
    const char *word = lowered(t, token_at(t, sign + negated).text);
    struct sql_expr *x, *top = t->tree->stack[t->tree->n - 1];

    if (strcmp(word, "collate") == 0) {
        x = tree_reduce(t, mark, EXPR_COLLATE, sql_name(token_at(t, sign + 1), t->arena));
    } else if (strcmp(word, "between") == 0) {
        x = tree_reduce(t, mark, EXPR_BETWEEN, "between");
    } else if (is_one_of(word, patterns, ARRAY_LEN(patterns))) {
        x = tree_reduce(t, mark, EXPR_LIKE, word);
    } else if (strcmp(word, "in") != 0) {
        (void)tree_reduce(t, mark, EXPR_BINARY, binary_operator(t, word, sign));
        return;
    } else if (top->kind == EXPR_IN_SELECT && top->n_args == 0) {
        t->tree->n--;
        x = tree_reduce(t, mark, EXPR_IN_SELECT, "in");
        x->select = top->select;
    } else {
        x = tree_reduce(t, mark, EXPR_IN_LIST, "in");
    }
    x->negated = negated;
}

void tree_call(struct typer *t, int mark, size_t from)
{
    if (!recording(t))
        return;
    const char *name = lowered(t, bytes_str(sql_name(token_at(t, from), t->arena)));
    struct sql_expr *x = tree_reduce(t, mark, EXPR_CALL, name);

    x->distinct = sql_is(token_at(t, from + 2), "distinct");
    x->all = sql_is(token_at(t, from + 2), "all");
}

void tree_filter(struct typer *t)
{
    struct sql_expr *condition = tree_pop(t);

    if (condition != NULL)
        t->tree->stack[t->tree->n - 1]->filter = condition;
}

static bool is_aggregate(const struct sql_expr *x)
{
    static const char *const names[] = {"avg",
                                        "count",
                                        "group_concat",
                                        "json_group_array",
                                        "json_group_object",
                                        "jsonb_group_array",
                                        "jsonb_group_object",
                                        "string_agg",
                                        "sum",
                                        "total",
                                        "_leat_wide_avg",
                                        "_leat_wide_sum"};

    if (strcmp(x->op, "min") == 0 || strcmp(x->op, "max") == 0)
        return x->n_args == 1;
    // The last two prefixes belong to the aggregates of view_stage.h.
    return is_one_of(x->op, names, ARRAY_LEN(names)) || strncmp(x->op, "leat_exact_", 11) == 0 ||
           strncmp(x->op, "leat_sorted_", 12) == 0;
}

struct owners {
    const struct sql_scope *scope;
    bool own, outer;
};

static bool scope_has(const struct sql_scope *s, const struct sql_from *f)
{
    for (int i = 0; i < s->n; i++)
        if (s->relations[i].from == f)
            return true;
    return false;
}

static bool note_owner(struct sql_visitor *v, struct sql_expr *x)
{
    struct owners *o = v->ctx;

    if (x->kind != EXPR_COLUMN)
        return true;
    o->own = o->own || scope_has(o->scope, x->from);
    for (const struct sql_scope *s = o->scope->outer; s != NULL; s = s->outer)
        o->outer = o->outer || scope_has(s, x->from);
    return true;
}

void tree_over(struct typer *t, struct sql_over *over)
{
    if (!recording(t))
        return;
    struct sql_expr *x = t->tree->stack[t->tree->n - 1];
    struct owners o = {.scope = t->scope};

    x->over = over;
    x->aggregate = over == NULL && is_aggregate(x);
    t->scope->core->windowed |= over != NULL;
    t->scope->core->aggregated |= x->aggregate;
    if (x->aggregate)
        sql_walk_expr(&(struct sql_visitor){.expr = note_owner, .ctx = &o}, x);
    if (o.outer && !o.own) // SQL evaluates such a call in the enclosing SELECT
        tree_refuse(t, "an aggregate in a subquery over columns of the outer select only");
}

void tree_subquery(struct typer *t, enum sql_expr_kind kind)
{
    if (recording(t))
        tree_reduce(t, tree_mark(t), kind, "")->select = t->tree->last;
}

static struct sql_from *rowid_owner(const struct typer *t, const char *table)
{
    for (const struct sql_scope *s = t->scope; s != NULL; s = s->outer)
        for (int i = 0; i < s->n; i++)
            if (table == NULL ? s->n == 1 : strcasecmp(s->relations[i].name, table) == 0)
                return s->relations[i].from;
    return NULL;
}

void tree_name(struct typer *t, const char *table, const struct sql_item *found)
{
    if (!recording(t))
        return;
    struct sql_expr *x = table == NULL && found->joined != NULL ? found->joined : found->node;

    if (x != NULL) {
        push(t, x->kind == EXPR_COLUMN ? sql_expr_column(t->arena, x->from, x->column) : x);
        return;
    }
    struct sql_from *f = rowid_owner(t, table);
    if (f != NULL && f->kind != FROM_SELECT)
        push(t, sql_expr_column(t->arena, f, -1));
    else
        tree_refuse(t, "a rowid that does not name its table");
}

// --- SELECT ---

void tree_begin_select(struct typer *t)
{
    if (t->tree != NULL)
        t->scope->select = arena_zalloc(t->arena, sizeof *t->scope->select);
}

void tree_end_select(struct typer *t, struct sql_select *s)
{
    if (t->tree != NULL)
        t->tree->last = s;
}

void tree_begin_core(struct typer *t, enum sql_set_op op)
{
    struct sql_select *s = t->scope->select;

    if (t->tree == NULL)
        return;
    t->scope->core = arena_zalloc(t->arena, sizeof *t->scope->core);
    t->scope->core->op = op;
    s->parts = extended(t, s->parts, s->n_parts, sizeof(void *));
    s->parts[s->n_parts++] = t->scope->core;
}

// Returns `name`, with a suffix as in SQLite if one of the first `n` results already has it.
static const char *unique_name(struct typer *t, const struct sql_core *c, int n, const char *name)
{
    const char *out = name;
    int suffix = 0;

    for (int i = 0; i < n; i++)
        if (strcasecmp(c->results[i].name, out) == 0) {
            out = arena_printf(t->arena, "%s:%d", name, ++suffix);
            i = -1;
        }
    return out;
}

void tree_result(struct typer *t, struct sql_item *x, bool star)
{
    if (!recording(t))
        return;
    struct sql_core *c = t->scope->core;

    if (star) {
        tree_name(t, NULL, x);
        x->aliased = true;
    }
    x->node = tree_pop(t);
    x->joined = NULL;
    c->results = extended(t, c->results, c->n_results, sizeof *c->results);
    c->results[c->n_results] =
        (struct sql_result){.expr = x->node, .name = unique_name(t, c, c->n_results, x->name)};
    c->n_results++;
}

// Returns the place in a term below its COLLATE operators.
static struct sql_expr **uncollated(struct sql_expr **x)
{
    while ((*x)->kind == EXPR_COLLATE)
        x = &(*x)->args[0];
    return x;
}

// Returns the token that the term [from, to) consists of, without parentheses, unary plus and
// COLLATE; SQL_END if it has several.
static struct sql_token lone_token(const struct typer *t, size_t from, size_t to)
{
    struct sql_token lone = {.kind = SQL_END};
    bool plus = false;

    for (size_t i = from; i < to; i++) {
        struct sql_token x = token_at(t, i);
        if (sql_is(x, "collate"))
            i++;
        else if (lone.kind == SQL_END && sql_is_punct(x, '+'))
            plus = true;
        else if (sql_is_punct(x, ')') || (lone.kind == SQL_END && sql_is_punct(x, '(')))
            continue;
        else if (lone.kind != SQL_END)
            return (struct sql_token){.kind = SQL_END};
        else
            lone = x;
    }
    return plus && lone.kind != SQL_NUMBER ? (struct sql_token){.kind = SQL_END} : lone;
}

// Returns the result column that `x` names by its position, or -1.
static int ordinal(struct typer *t, struct sql_token x, int n_results)
{
    int64_t position;

    if (x.kind != SQL_NUMBER)
        return -1;
    if (number_parse_int(x.text, &position) == 0 && position >= 1 && position <= n_results)
        return (int)position - 1;
    tree_refuse(t, "a number in order by or group by that is not the position of a column");
    return -1;
}

// Returns the result column that has the alias `x`, or -1. `any` includes names without AS.
static int named_result(struct typer *t, struct sql_token x, const struct sql_item *results, int n,
                        bool any)
{
    if (x.kind != SQL_WORD && x.kind != SQL_NAME)
        return -1;
    const char *name = sql_name(x, t->arena);

    for (int i = 0; i < n; i++)
        if ((any || results[i].aliased) && strcasecmp(results[i].name, name) == 0)
            return i;
    return -1;
}

void tree_group_term(struct typer *t, const struct sql_item *x)
{
    struct sql_expr *term = tree_pop(t);

    if (term == NULL)
        return;
    struct sql_core *c = t->scope->core;
    int i = ordinal(t, lone_token(t, x->from, x->to), c->n_results);

    if (i >= 0)
        *uncollated(&term) = c->results[i].expr;
    c->group = extended(t, c->group, c->n_group, sizeof(void *));
    c->group[c->n_group++] = term;
    c->aggregated = true;
}

// Returns a term with the direction that is written from token `at` on.
static struct sql_order_term directed(const struct typer *t, struct sql_expr *x, size_t at)
{
    struct sql_order_term term = {.expr = x, .result = -1};

    term.descending = sql_is(token_at(t, at), "desc");
    at += term.descending || sql_is(token_at(t, at), "asc");
    if (sql_is(token_at(t, at), "nulls"))
        term.nulls = sql_is(token_at(t, at + 1), "first") ? "first" : "last";
    return term;
}

static void add_order(struct typer *t, struct sql_order_term **terms, int *n,
                      struct sql_order_term term)
{
    *terms = extended(t, *terms, *n, sizeof term);
    (*terms)[(*n)++] = term;
}

void tree_order_term(struct typer *t, const struct sql_item *x, struct sql_over *over)
{
    if (!recording(t))
        return;
    struct sql_order_term term = directed(t, tree_pop(t), x->to);
    const struct sql_core *c = t->scope->core;

    if (over != NULL) {
        add_order(t, &over->order, &over->n_order, term);
        return;
    }
    struct sql_token lone = lone_token(t, x->from, x->to);
    int i = ordinal(t, lone, c->n_results);

    if (i < 0)
        i = named_result(t, lone, t->scope->results, t->scope->n_results, false);
    if (i >= 0) {
        // An alias may have resolved to a shared node, so only written COLLATEs are kept.
        term.expr = c->results[i].expr;
        for (size_t k = x->from; k < x->to; k++)
            if (sql_is(token_at(t, k), "collate"))
                term.expr = sql_expr_new(t->arena, EXPR_COLLATE,
                                         sql_name(token_at(t, k + 1), t->arena), &term.expr, 1);
    }
    for (int k = 0; k < c->n_results && term.result < 0; k++)
        if (sql_expr_equal(term.expr, c->results[k].expr))
            term.result = k;
    add_order(t, &t->scope->select->order, &t->scope->select->n_order, term);
}

void tree_compound_order(struct typer *t, const struct sql_results *r)
{
    struct sql_select *s = t->scope->select;

    while (recording(t)) {
        struct sql_token x = typer_peek(t, 0);
        int i = ordinal(t, x, r->n);
        for (int k = 0; k < r->n_parts && i < 0; k++)
            i = named_result(t, x, r->parts[k], r->n, true);
        if (i < 0 || sql_is_punct(typer_peek(t, 1), '.') || sql_is_punct(typer_peek(t, 1), '(')) {
            tree_refuse(t, "an expression in the order by of a compound select");
            return;
        }
        t->at++;
        struct sql_expr *expr = s->parts[0]->results[i].expr;
        if (typer_take(t, "collate"))
            expr = sql_expr_new(t->arena, EXPR_COLLATE, typer_take_name(t), &expr, 1);
        add_order(t, &s->order, &s->n_order, directed(t, expr, t->at));
        s->order[s->n_order - 1].result = i;
        (void)(typer_take(t, "asc") || typer_take(t, "desc"));
        if (typer_take(t, "nulls"))
            t->at++;
        if (!typer_take(t, ","))
            return;
    }
}

void tree_partition_term(struct typer *t, struct sql_over *over)
{
    if (!recording(t))
        return;
    over->partition = extended(t, over->partition, over->n_partition, sizeof(void *));
    over->partition[over->n_partition++] = tree_pop(t);
}

void tree_cte(struct typer *t, struct sql_cte *c)
{
    if (!recording(t))
        return;
    struct sql_core *first = t->tree->last->parts[0];

    c->select = t->tree->last;
    for (int i = 0; i < c->n_names && i < first->n_results; i++)
        first->results[i].name = unique_name(t, first, i, c->names[i].name);
}

void tree_cte_anchor(struct typer *t, struct sql_cte *c)
{
    if (!recording(t) || !t->tree->allows_recursion)
        return;
    t->tree->last = extended(t, t->scope->select, 1, sizeof *t->scope->select);
    tree_cte(t, c);
}

// --- FROM ---

const struct jobtable *tree_table(const struct typer *t, const char *name)
{
    if (t->tree == NULL)
        return NULL;
    for (int i = 0; i < t->tree->n_tables; i++)
        if (strcasecmp(t->tree->tables[i]->name, name) == 0)
            return t->tree->tables[i];
    return ddl_readable(t->ddl, name);
}

void tree_from(struct typer *t, struct sql_relation *r, enum sql_from_kind kind, int mark)
{
    if (!recording(t))
        return;
    struct sql_core *c = t->scope->core;
    struct sql_from *f = arena_zalloc(t->arena, sizeof *f);
    struct sql_item *fields = arena_zalloc(t->arena, (size_t)(r->n + 1) * sizeof *fields);

    *f = (struct sql_from){.kind = kind, .join = t->scope->join, .cross = t->scope->cross};
    f->name = r->name[0] != '\0' ? r->name : NULL;
    f->label = f->name != NULL ? f->name : "a subquery";
    f->alias = arena_printf(t->arena, "t%d", ++t->tree->aliases);
    if (kind == FROM_TABLE) {
        f->table = tree_table(t, r->name);
        f->name = f->table != NULL ? f->table->name : f->name;
    } else if (kind == FROM_SELECT) {
        f->select = t->tree->last;
    } else {
        f->n_args = t->tree->n - mark;
        f->args = extended(t, f->n_args ? t->tree->stack + mark : NULL, f->n_args, sizeof(void *));
        t->tree->n = mark;
    }
    f->n_columns = r->n;
    f->columns = arena_zalloc(t->arena, (size_t)(r->n + 1) * sizeof *f->columns);
    for (int i = 0; i < r->n; i++) {
        f->columns[i] = f->select ? f->select->parts[0]->results[i].name : r->fields[i].name;
        fields[i] = (struct sql_item){.name = f->columns[i]};
        fields[i].node = sql_expr_column(t->arena, f, i);
    }
    r->fields = fields;
    r->from = f;
    c->from = extended(t, c->from, c->n_from, sizeof(void *));
    c->from[c->n_from++] = f;
}

void tree_on(struct typer *t)
{
    if (!recording(t))
        return;
    struct sql_from *f = t->scope->core->from[t->scope->core->n_from - 1];

    f->on = sql_expr_binary(t->arena, "and", f->on, tree_pop(t));
}

void tree_using(struct typer *t, struct sql_item *left, const struct sql_item *right)
{
    if (!recording(t))
        return;
    int mark = tree_mark(t);

    tree_name(t, NULL, left);
    tree_name(t, NULL, right);
    (void)tree_reduce(t, mark, EXPR_BINARY, "=");
    tree_on(t);
    if (t->scope->join == JOIN_RIGHT)
        left->joined = right->node;
    if (t->scope->join != JOIN_FULL)
        return;
    tree_name(t, NULL, left);
    tree_name(t, NULL, right);
    (void)tree_reduce(t, mark, EXPR_CALL, "coalesce");
    left->joined = tree_pop(t);
}
