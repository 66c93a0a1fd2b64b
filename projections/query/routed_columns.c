// SPDX-License-Identifier: Apache-2.0
#include "projections/query/routed_columns.h"

#include "projections/tables/ddl.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/plan/lint/plan_lint_shard_rows.h"
#include "runtime/plan/plan_key_flow.h"
#include "runtime/plan/plan_shard.h"

// --- columns ---

struct view_expansion {
    struct sql_request request;
    struct arena *arena;
    struct sql_select **selects; // by table: the tree that all uses of a view share, or NULL
};

static bool expand_stored_view(struct sql_visitor *v, struct sql_from *f)
{
    struct view_expansion *x = v->ctx;

    if (f->table == NULL || f->table->view == NULL)
        return true;
    struct sql_select **s = &x->selects[f->table - x->request.ddl->tables];
    bool is_new = *s == NULL;

    x->request.sql = bytes_str(f->table->view->plain_sql);
    if ((is_new && sql_tree_parse(&x->request, NULL, 0, x->arena, s, NULL) != 0) ||
        (*s)->parts[0]->n_results != f->n_columns)
        return false;
    f->kind = FROM_SELECT;
    f->select = *s;
    return is_new;
}

struct sql_select *routed_columns_parse(const struct sql_request *q, struct arena *a)
{
    struct view_expansion x = {{.db = q->db, .ddl = q->ddl},
                               a,
                               arena_zalloc(a, ((size_t)q->ddl->n_tables + 1) * sizeof(void *))};
    struct sql_select *select;

    if (sql_tree_parse(q, NULL, 0, a, &select, NULL) != 0)
        return NULL;
    if (q->ddl->n_materialized > 0)
        sql_walk_select(&(struct sql_visitor){.from = expand_stored_view, .ctx = &x}, select);
    return select;
}

// The column of a job's table that an expression merely names, through derived tables.
struct named_column {
    int table; // -1: there is none
    struct bytes name;
    bool is_whole_key;
    bool is_in_view; // a materialized view is on the way
};

static struct named_column named_column(const struct plan *p, const struct sql_expr *x)
{
    struct named_column c = {.table = -1};

    while (x->kind == EXPR_COLUMN && x->from->kind == FROM_SELECT && x->column >= 0 &&
           x->from->select->n_parts == 1) {
        c.is_in_view |= x->from->table != NULL;
        x = x->from->select->parts[0]->results[x->column].expr;
    }
    if (x->kind != EXPR_COLUMN || x->from->kind != FROM_TABLE || x->from->table == NULL)
        return c;
    c.table = plan_table_find(p, x->from->table->name);
    c.name = bytes_str(x->op);
    c.is_whole_key = x->from->table->n_pk == 1 && x->from->table->pk[0] == x->column;
    return c;
}

static struct column_sources uses_of(const struct plan *p, struct named_column c)
{
    return c.table >= 0 ? plan_column_uses(p, c.table, c.name, c.is_whole_key)
                        : (struct column_sources){0};
}

static bool has_other_field(struct column_sources c)
{
    return !c.has_key && !c.may_have_key && !bytes_is_null(c.field);
}

static const char *explain_field(const struct plan *p, struct named_column column,
                                 struct column_sources c, struct arena *a)
{
    const struct key_flow *keys = c.node->key_flow;

    return arena_printf(
        a, "line %d fills %s.%.*s from the field %.*s, and the records are split by %s", c.line,
        p->tables[column.table].name, BYTES_FMT(column.name), BYTES_FMT(c.field),
        keys->n_fields > 0 ? keys->fields[0] : "their topic's key");
}

static bool is_equality(const struct sql_expr *x)
{
    return x->kind == EXPR_BINARY && strcmp(x->op, "=") == 0;
}

// --- routed queries ---

struct search {
    const struct plan *plan;
    const struct plan_query *query;
    const struct ddl *ddl;
    struct arena arena;
    const char *warning;
    bool was_reported; // release 0.3.0 gave the warning too
};

// Examines the writers of `x` if it is a column, and `y` is the query's key parameter.
static void check_equality(struct search *s, const struct sql_expr *x, const struct sql_expr *y)
{
    const struct plan *p = s->plan;
    struct named_column column = named_column(p, x);
    struct column_sources c = {0};

    if (column.table < 0 || y->kind != EXPR_PARAMETER || strcmp(y->op + 1, s->query->shard) != 0)
        return;
    const struct plan_table *t = &p->tables[column.table];

    bool is_direct = x->from->kind == FROM_TABLE && t->by_key && t->aggregate < 0;

    if (is_direct)
        c = plan_column_writes(p, column.table, column.name, column.is_whole_key);
    else if (has_other_field(uses_of(p, column)))
        c = uses_of(p, column);
    if (c.node == NULL || bytes_is_null(c.field))
        return;
    s->was_reported |= is_direct;
    s->warning = arena_printf(&s->arena,
                              "it asks only the shard of :%s, but %s. Fill the column from that "
                              "key, or replace `shard` by `merge`",
                              s->query->shard, explain_field(p, column, c, &s->arena));
}

static bool visit_select(struct sql_visitor *v, struct sql_select *select)
{
    struct search *s = v->ctx;

    for (int i = 0; i < select->n_parts; i++) {
        struct sql_expr **terms;
        int n = sql_split(select->parts[i]->where, "and", &s->arena, &terms);

        for (int k = 0; k < n; k++) {
            if (!is_equality(terms[k]))
                continue;
            check_equality(s, terms[k]->args[0], terms[k]->args[1]);
            check_equality(s, terms[k]->args[1], terms[k]->args[0]);
        }
    }
    return true;
}

// Skips a view, which has no parameters, and whose joins are reported at its own line.
static bool is_not_view(struct sql_visitor *v, struct sql_from *f)
{
    const struct search *s = v->ctx;

    return f->table == NULL && (f->name == NULL || ddl_view(s->ddl, f->name) == NULL);
}

void routed_columns_warn(const struct sql_request *q, const struct plan *p,
                         struct diagnostics *warnings)
{
    struct search s = {.plan = p, .query = q->named, .ddl = q->ddl};
    struct sql_select *select =
        plan_is_sharded(p) && s.query->shard != NULL ? routed_columns_parse(q, &s.arena) : NULL;

    if (select != NULL)
        sql_walk_select(
            &(struct sql_visitor){.from = is_not_view, .select = visit_select, .ctx = &s}, select);
    if (s.warning != NULL)
        warn_at(CODE("query-wrong-shard"), warnings, p->file, s.query->line,
                "query %s may miss rows: %s", s.query->name, s.warning)
            ->strict_from = s.was_reported ? 0 : 5;
    arena_deinit(&s.arena);
}

// --- joins ---

static bool has_topic_key(const struct plan *p, const struct sql_expr *x)
{
    return uses_of(p, named_column(p, x)).has_key;
}

// Examines the equality of `x` and `key`. It is harmless if another of the `n` conditions compares
// the topic's keys of the same two items.
static void check_join(struct search *s, const struct sql_expr *x, const struct sql_expr *key,
                       struct sql_expr *const *terms, int n)
{
    const struct plan *p = s->plan;
    struct named_column column = named_column(p, x), other = named_column(p, key);

    if (!has_other_field(uses_of(p, column)) || !has_topic_key(p, key) || x->from == key->from)
        return;
    for (int i = 0; i < n; i++)
        for (int k = 0; k < 2 && is_equality(terms[i]); k++)
            if (terms[i]->args[k]->from == x->from && terms[i]->args[1 - k]->from == key->from &&
                has_topic_key(p, terms[i]->args[0]) && has_topic_key(p, terms[i]->args[1]))
                return;
    s->warning = arena_printf(
        &s->arena,
        "a shard finds only its own rows of %s by %.*s, but %s. Give both topics the key of the "
        "join, or read %s from a changelog that only fills tables",
        p->tables[other.table].name, BYTES_FMT(other.name),
        explain_field(p, column, uses_of(p, column), &s->arena), p->tables[other.table].name);
}

static bool visit_joins(struct sql_visitor *v, struct sql_select *select)
{
    struct search *s = v->ctx;

    for (int i = 0; i < select->n_parts; i++) {
        const struct sql_core *c = select->parts[i];
        struct sql_expr *all = c->where, **terms;

        for (int k = 0; k < c->n_from; k++)
            all = sql_expr_binary(&s->arena, "and", all, c->from[k]->on);
        int n = sql_split(all, "and", &s->arena, &terms);
        for (int k = 0; k < n; k++) {
            const struct sql_expr *x = terms[k], *y = is_equality(x) ? x->args[1] : NULL;

            if (x->kind == EXPR_IN_SELECT && !sql_is_correlated(x->select))
                y = x->select->parts[0]->results[0].expr;
            if (y == NULL)
                continue;
            check_join(s, x->args[0], y, terms, n);
            check_join(s, y, x->args[0], terms, n);
        }
    }
    return true;
}

static void warn_of_join(struct sql_request q, const struct plan *p, const char *name, int line,
                         struct diagnostics *warnings)
{
    struct search s = {.plan = p, .ddl = q.ddl};
    struct sql_select *select = routed_columns_parse(&q, &s.arena);

    if (select != NULL)
        sql_walk_select(
            &(struct sql_visitor){.from = is_not_view, .select = visit_joins, .ctx = &s}, select);
    if (s.warning != NULL)
        warn_at(CODE("join-across-shards"), warnings, p->file, line, "%s %s may miss rows: %s",
                q.named != NULL ? "query" : "view", name, s.warning);
    arena_deinit(&s.arena);
}

void routed_columns_warn_of_joins(struct db *db, const struct ddl *d, const struct plan *p,
                                  struct diagnostics *warnings)
{
    if (!plan_is_sharded(p))
        return;
    for (const struct plan_view *v = p->views; v < p->views + p->n_views; v++)
        warn_of_join((struct sql_request){db, d, .sql = bytes_str(v->sql)}, p, v->name, v->line,
                     warnings);
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++)
        if (t->select != NULL)
            warn_of_join((struct sql_request){db, d, .sql = bytes_str(t->select)}, p, t->name,
                         t->line, warnings);
    for (const struct plan_query *q = p->queries; q < p->queries + p->n_queries; q++)
        warn_of_join((struct sql_request){db, d, q, .sql = bytes_str(q->sql)}, p, q->name, q->line,
                     warnings);
}
