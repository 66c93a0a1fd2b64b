// SPDX-License-Identifier: Apache-2.0
//
// What `leat check` finds without a file: every statement of the plan is prepared against an empty
// database in memory that has the plan's tables, and SQLite is asked how it would run the queries.
#include <string.h>
#include <strings.h>

#include "projections/sinks/feed_source.h"
#include "projections/jobfile_internal.h"
#include "projections/query/complete_results.h"
#include "projections/query/query_merge.h"
#include "projections/query/query_params.h"
#include "projections/query/query_scans.h"
#include "projections/query/routed_columns.h"
#include "projections/sql/sql_prepare.h"
#include "projections/sql/sql_tree.h"
#include "projections/tables/stored_units.h"
#include "projections/views/compile/view_compile.h"
#include "projections/views/view_report.h"
#include "projections/views/compile/view_origins.h"
#include "runtime/base/err_tag.h"
#include "runtime/db/db_query.h"
#include "runtime/expr/operand_fields.h"
#include "runtime/plan/lint/plan_lint_view_reads.h"
#include "runtime/plan/plan_query_routing.h"


static int check_params(const struct plan_query *q, struct db_stmt *s, struct err *e)
{
    int n = db_bind_count(s);

    if (query_check_declared(q, s, e) != 0)
        return LEAT_ELOAD;
    for (int k = 0; k < q->n_params; k++) {
        enum logical type;
        int p, scale;
        bool used = sql_has_parameter(bytes_str(q->merge), bytes_str(q->params[k].name));
        if (!logical_parse(query_param_type(&q->params[k]), &type, &p, &scale))
            return err_set(e, LEAT_ELOAD, "the type of parameter %s is unknown: %s",
                           q->params[k].name, q->params[k].type);
        for (int i = 1; i <= n; i++)
            used = used || strcmp(db_bind_name(s, i) + 1, q->params[k].name) == 0;
        if (!used)
            return err_set(e, LEAT_ELOAD, "the parameter %s is declared but not used",
                           q->params[k].name);
    }
    return 0;
}

static int prepare(const struct sql_request *q, struct arena *a, struct sql_prepared *out,
                   struct err *e)
{
    struct db_policy policy = {.may = query_may, .ctx = (void *)(uintptr_t)q->ddl};
    int rc = sql_prepare(q, &policy, a, out, e);

    db_set_policy(q->db, NULL);
    return rc;
}

// A view or a query, to which a warning refers.
struct sql_subject {
    const char *file;
    int line;
    const char *kind, *name;
};

// Warns of SQL that is refused with `why`, or whose types are lost.
static void warn_types(struct sql_subject s, const struct sql_prepared *prepared,
                       const struct err *why, struct diagnostics *warnings)
{
    if (why != NULL)
        warn_at(CODE("sql-rejected"), warnings, s.file, s.line, "%s %s will be rejected: %s",
                s.kind, s.name, why->text);
    else if (prepared->typed.warning != NULL)
        warn_at(CODE("sql-wrong-rows"), warnings, s.file, s.line, "%s %s may have wrong rows: %s",
                s.kind, s.name, prepared->typed.warning)
            ->is_extension = prepared->typed.unparsed == NULL;
    else if (prepared->typed.unparsed != NULL)
        warn_at(CODE("sql-not-analyzed"), warnings, s.file, s.line,
                "%s %s shows times, decimals and bools in expressions as their stored integers, "
                "because it could not be analyzed: %s",
                s.kind, s.name, prepared->typed.unparsed);
    else if (prepared->shows_hidden)
        warn_at(CODE("sql-hidden-columns"), warnings, s.file, s.line,
                "%s %s runs as it is written: %s", s.kind, s.name, prepared->remark)
            ->is_extension = true;
}

static void warn_views(struct db *db, const struct ddl *d, const struct plan *p,
                       struct diagnostics *warnings)
{
    struct sql_prepared prepared;
    struct err why = {0};
    struct arena a = {0};

    for (const struct plan_view *v = p->views; v < p->views + p->n_views; v++) {
        struct sql_request q = {.db = db, .ddl = d, .sql = bytes_str(v->sql)};
        int rc = prepare(&q, &a, &prepared, &why);

        warn_types((struct sql_subject){p->file, v->line, "view", v->name}, &prepared,
                   rc < 0 ? &why : NULL, warnings);
        db_stmt_free(prepared.s);
        arena_reset(&a);
    }
    arena_deinit(&a);
}

static void warn_materialized_views(struct db *db, const struct ddl *d, const struct plan *p,
                                    struct diagnostics *warnings)
{
    struct sql_prepared prepared = {0};
    struct err why = {0};
    struct arena a = {0};

    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++) {
        struct sql_request q = {.db = db, .ddl = d, .sql = bytes_str(t->select), .json = true};

        if (t->select != NULL && sql_types(&q, &a, &prepared.typed, &why) < 0)
            warn_at(CODE("sql-wrong-rows"), warnings, p->file, t->line,
                    "view %s may have wrong rows: %s", t->name, why.text)
                ->is_extension = true;
        else if (t->select != NULL && prepared.typed.warning != NULL)
            warn_types((struct sql_subject){p->file, t->line, "view", t->name}, &prepared, NULL,
                       warnings);
        arena_reset(&a);
    }
    arena_deinit(&a);
}

// Prepares `merge` against the columns of `sql`, and warns if a job with shards cannot route the
// query.
static int check_over_shards(struct db *db, const struct ddl *d, const struct plan *p,
                             const struct plan_query *q, struct diagnostics *warnings,
                             struct err *e)
{
    struct query_request r = {.named = q, .only_columns = true, .only_broadcast = q->merge == NULL};
    struct query_answer columns;
    struct err why = {0};
    struct arena a = {0};

    if (q->merge == NULL && (warnings == NULL || !plan_is_sharded(p) || q->shard != NULL))
        return 0;
    int rc = query_run_scratch(&(struct query_scratch){db, d, p}, &r, &a, &columns, &why);
    struct sql_typed whole = {0};
    bool is_mistyped = q->merge != NULL &&
                       sql_types(&(struct sql_request){db, d, q, .sql = sql_of_merge(q, &a)}, &a,
                                 &whole, NULL) < 0 &&
                       rc < 0;
    const char *doubt = rc == 0 && whole.warning == NULL ? columns.warning : whole.warning;
    if (doubt != NULL && whole.unparsed == NULL && warnings != NULL)
        warn_at(CODE("sql-wrong-rows"), warnings, p->file, q->line,
                "the merge of query %s may have wrong rows: %s", q->name, doubt)
            ->is_extension = true;
    if (is_mistyped && warnings != NULL)
        warn_types((struct sql_subject){p->file, q->line, "query", q->name}, NULL, &why, warnings);
    arena_deinit(&a);
    if (is_mistyped)
        return 0;
    if (rc < 0 && why.tag == ERR_TAG_NEEDS_SHARD)
        warn_at(CODE("query-needs-shard"), warnings, p->file, q->line,
                "query %s has neither `shard` nor `merge`, so each request must name one shard, "
                "and gets only that shard's rows",
                q->name);
    return rc < 0 && q->merge != NULL ? err_forward(e, rc, &why) : 0;
}

// Checks that the result has the columns that `json` and `etag` name.
static int check_result_options(struct db *db, const struct ddl *d, const struct plan *p,
                                const struct plan_query *q, struct err *e)
{
    struct query_request r = {.named = q, .only_columns = true};
    struct query_answer columns;
    struct arena a = {0};

    if (q->n_json == 0 && q->etag == NULL)
        return 0;
    int rc = query_run_scratch(&(struct query_scratch){db, d, p}, &r, &a, &columns, e);
    arena_deinit(&a);
    return rc;
}

static int check_query(struct db *db, const struct ddl *d, const struct plan *p,
                       const struct plan_query *q, struct diagnostics *warnings, struct err *e)
{
    struct sql_request asked = {.db = db, .ddl = d, .named = q, .sql = bytes_str(q->sql)};
    struct sql_prepared prepared;
    struct err why = {0};
    struct arena a = {0};
    int rc = prepare(&asked, &a, &prepared, &why);

    // A type error fails only the query's requests, so that a stricter release still runs the job.
    rc = rc == 0 || prepared.is_mistyped ? check_params(q, prepared.s, e)
                                         : err_forward(e, rc, &why);
    db_stmt_free(prepared.s);
    if (rc == 0)
        rc = plan_query_check_routing(p, q, e);
    if (rc == 0 && !prepared.is_mistyped)
        rc = check_over_shards(db, d, p, q, warnings, e);
    if (rc == 0 && !prepared.is_mistyped && q->merge == NULL)
        rc = check_result_options(db, d, p, q, e);
    if (rc == 0 && warnings != NULL) {
        warn_types((struct sql_subject){p->file, q->line, "query", q->name}, &prepared,
                   prepared.is_mistyped ? &why : NULL, warnings);
        routed_columns_warn(&asked, p, warnings);
        asked.sql = prepared.written;
        rc = query_scans_warn(&asked, p, warnings, e);
    }
    arena_deinit(&a);
    return rc;
}

// --- indexes that cost more than they give ---

static bool reads_the_clock(const struct plan_expr *x)
{
    return x->compiled != NULL &&
           (expr_names_meta(x->compiled, "$time") || expr_names_meta(x->compiled, "$now") ||
            expr_names_meta(x->compiled, "$offset"));
}

static const struct plan_field *cell_of(const struct plan_field *f, int n, struct bytes name)
{
    for (int i = 0; i < n; i++)
        if (bytes_eq(f[i].name, name))
            return &f[i];
    return NULL;
}

// How the writers of a table treat one column of existing rows.
struct churn {
    int updates, changes; // actions that update rows, and those of them that change the column
};

static void count_action(struct churn *c, const struct plan_action *a, struct bytes column)
{
    const struct plan_field *f = cell_of(a->cells, a->n_cells, column);

    if (a->verb != VERB_PUT && a->verb != VERB_PATCH && a->verb != VERB_ADD)
        return;
    c->updates++;
    c->changes += f != NULL && (a->verb == VERB_ADD || reads_the_clock(&f->expr));
}

static void count_node(struct churn *c, const struct plan_node *n, int table, struct bytes column)
{
    const struct plan_field *f;

    if (n->kind == NODE_INTO && n->into.table == table) {
        f = cell_of(n->into.columns, n->into.n, column);
        c->updates++;
        c->changes += f != NULL && reads_the_clock(&f->expr);
    }
    for (int i = 0; n->kind == NODE_MATCH && i < n->match.n; i++)
        for (int k = 0; k < n->match.cases[i].n_actions; k++)
            if (n->match.cases[i].actions[k].table == table)
                count_action(c, &n->match.cases[i].actions[k], column);
}

static bool is_result(const struct plan_node *n, struct bytes column)
{
    for (int i = 0; i < n->aggregate.n; i++)
        if (bytes_eq(n->aggregate.aggs[i].name, column))
            return true;
    return false;
}

// Whether every event that touches a row gives this column another value.
static bool always_changes(const struct plan *p, int table, struct bytes column)
{
    struct churn c = {0};

    if (p->tables[table].aggregate >= 0)
        return is_result(&p->nodes[p->tables[table].aggregate], column);
    for (int i = 0; i < p->n_nodes; i++)
        count_node(&c, &p->nodes[i], table, column);
    return c.updates > 0 && c.changes == c.updates;
}

static void warn_index(const struct plan *p, const struct jobindex *x, struct diagnostics *warnings)
{
    for (const struct definition_expr *term = x->definition.exprs; term != NULL; term = term->next)
        if (term->column != NULL && always_changes(p, x->table, bytes_str(term->column)))
            warn_at(CODE("index-always-changes"), warnings, p->file, x->declared->line,
                    "index \"%s\" of table %s: every event changes %s and therefore the index, "
                    "which slows down each write",
                    x->declared->sql, p->tables[x->table].name, term->column);
}

// --- changelogs of materialized views ---

// Tests whether a result is the `key` of json_each or json_tree. The keys of an object are all
// strings, and those of an array all integers.
static bool is_json_key(const struct sql_select *s, int result)
{
    const struct sql_expr *x = s != NULL && s->n_parts == 1 && result < s->parts[0]->n_results
                                   ? s->parts[0]->results[result].expr
                                   : NULL;

    if (x == NULL || x->kind != EXPR_COLUMN || x->column < 0)
        return false;
    if (x->from->kind == FROM_FUNCTION)
        return strcmp(x->from->columns[x->column], "key") == 0;
    return x->from->kind == FROM_SELECT && is_json_key(x->from->select, x->column);
}

// Warns if two rows of the view can get one record key, which does not show the type of a value.
static void warn_untyped_key(struct db *db, const struct ddl *d, const struct plan *p,
                             const struct plan_node *changes, struct diagnostics *warnings)
{
    const struct jobtable *t = &d->tables[changes->changes.table];
    struct arena a = {0};

    for (int i = 0; t->view != NULL && i < t->n_pk; i++) {
        const struct column *c = &t->columns[t->pk[i]];
        struct sql_request q = {.db = db, .ddl = d, .sql = bytes_str(t->view->plain_sql)};

        if (c->type == LOGICAL_ANY && !is_json_key(sql_tree_parse_recursive(&q, &a), t->pk[i]))
            warn_at(CODE("key-column-untyped"), warnings, p->file, changes->line,
                    "view %s: key column %s has the type any, so %s() can give two rows one record "
                    "key, as for 1 and '1': give the table's column a type, or select cast(... as "
                    "text), group by the key, and put each other column into an aggregate, such "
                    "as max()",
                    t->name, c->name, plan_node_word(changes));
    }
    arena_deinit(&a);
}

static void warn_view_changes(struct db *db, const struct ddl *d, const struct plan *p,
                              struct diagnostics *warnings)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_CHANGES && n->changes.table >= 0)
            warn_untyped_key(db, d, p, n, warnings);
}

// --- lookups of materialized views ---

// Gives at most one warning for each lookup. A plan that is exempt from law 2 is so from law 3 too.
static void warn_view_reads(const struct plan *p, int table, const struct view_compiled *view,
                            struct diagnostics *warnings)
{
    const struct view_origin *end = view->origins + view->n_origins;
    size_t before = warnings->n;

    for (const struct view_origin *o = view->origins; o < end && warnings->n == before; o++)
        if (o->has_ttl && !o->is_required)
            plan_lint_view_expiry(p, table, plan_table_find(p, o->table), warnings);
    for (const struct view_origin *o = view->origins; o < end && warnings->n == before; o++)
        if (o->key == NULL)
            plan_lint_view_holds(p, table, plan_table_find(p, o->table), warnings);
}

static void warn_view_orders(const struct plan *p, const struct ddl *d,
                             struct diagnostics *warnings)
{
    for (int i = 0; i < d->n_tables; i++)
        if (d->tables[i].view != NULL && d->tables[i].view->ignores_order &&
            d->tables[i].view->key_kind != VIEW_KEY_DECLARED)
            warn_at(CODE("view-order-ignored"), warnings, p->file, p->tables[i].line,
                    "view %s: a materialized view does not keep the order of its rows: move order "
                    "by to the queries",
                    d->tables[i].name);
}

// --- all checks ---

int jf_check(const struct plan *p, struct arena *a, struct ddl *d, struct diagnostics *warnings,
             struct err *e)
{
    struct db *db = NULL;
    int rc = jf_scratch(p, a, d, &db, e);

    if (rc == 0)
        rc = sql_functions_install(db, e);
    for (int i = 0; i < p->n_queries && rc == 0; i++) {
        const struct plan_query *q = &p->queries[i];
        rc = check_query(db, d, p, q, warnings, e);
        if (rc == 0)
            rc = complete_results_check(&(struct query_scratch){db, d, p}, q, warnings, e);
        if (rc < 0) {
            if (e != NULL && rc != LEAT_ENOMEM)
                e->code = rc = LEAT_ELOAD;
            rc = err_wrap_line(e, err_wrap(e, rc, "query %s", q->name), p->file, q->line);
        }
    }
    if (rc == 0)
        rc = feed_sources_check(p, db, d, e);
    if (rc == 0 && warnings != NULL) {
        warn_views(db, d, p, warnings);
        warn_materialized_views(db, d, p, warnings);
        routed_columns_warn_of_joins(db, d, p, warnings);
        for (int i = 0; i < d->n_indexes; i++)
            warn_index(p, &d->indexes[i], warnings);
        complete_results_mark(&(struct query_scratch){db, d, p});
        warn_view_changes(db, d, p, warnings);
        warn_view_orders(p, d, warnings);
        view_warn_rereads(p, d, warnings);
        stored_units_warn(db, d, p, warnings);
        for (int i = 0; i < d->n_tables; i++)
            if (d->tables[i].view != NULL)
                warn_view_reads(p, i, d->tables[i].view, warnings);
    }
    db_close(db);
    return rc;
}

int jobfile_check(const struct plan *p, struct diagnostics *warnings, struct err *e)
{
    struct arena a = {0};
    struct ddl d;
    int rc = jf_check(p, &a, &d, warnings, e);

    arena_deinit(&a);
    return rc;
}
