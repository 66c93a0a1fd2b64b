// SPDX-License-Identifier: Apache-2.0
//
// Questions to a job's read model. One read transaction holds the rows and the offsets they follow
// from, so an answer and its position agree. Statements run on a hardened connection under a
// deadline, and stop at a number of rows and bytes.
//
// In memory (tests) there is one connection: the reader borrows the store's, between steps, with
// the same policy.
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "projections/domains/result_schemas.h"
#include "projections/query/keyset_pager.h"
#include "projections/query/query_internal.h"
#include "projections/query/query_merge.h"
#include "projections/query/query_params.h"
#include "projections/query/query_part.h"
#include "projections/command_results.h"
#include "projections/query/query_result_options.h"
#include "projections/query/repeated_rows.h"
#include "projections/query/result_bounds.h"
#include "projections/stored_numbers.h"
#include "projections/tables/rows.h"
#include "projections/sql/sql_prepare.h"
#include "projections/sql/sql_tree.h"
#include "projections/upgrade/sqlite_repair.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/time_limit.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_query_routing.h"

struct bare_use {
    const char *column;
    bool is_found;
};

static bool is_merge_input(const struct sql_from *f)
{
    return f->name != NULL && strcasecmp(f->name, "rows") == 0;
}

static bool is_in_merge(struct sql_visitor *v, struct sql_from *f)
{
    (void)v;
    return !is_merge_input(f);
}

static bool find_bare_use(struct sql_visitor *v, struct sql_expr *x)
{
    struct bare_use *use = v->ctx;

    use->is_found |=
        x->kind == EXPR_COLUMN && is_merge_input(x->from) && strcasecmp(x->op, use->column) == 0;
    return x->kind != EXPR_COLLATE || x->args[0]->kind != EXPR_COLUMN;
}

// Tests whether each use of the column in the query's `merge` has a COLLATE.
static bool collates(struct reader *r, const struct plan_query *q, const char *column,
                     struct arena *a)
{
    struct sql_request request = {.db = r->db, .ddl = r->ddl, .sql = sql_of_merge(q, a)};
    struct sql_select *both = sql_tree_parse_recursive(&request, a);
    struct bare_use use = {.column = column, .is_found = both == NULL};

    if (both != NULL)
        sql_walk_select(&(struct sql_visitor){find_bare_use, is_in_merge, .ctx = &use}, both);
    return !use.is_found;
}

// Returns the collations of the columns for a merge. Where 0.2.0 may run another shard, whose part
// must agree, a COLLATE in the statement is not passed on; a check then gets a warning.
static const enum part_collation *result_collations(struct reader *r, const struct query_request *q,
                                                    const struct question *asked,
                                                    const struct collector *c)
{
    struct arena *a = c->arena;
    bool is_exact = (q->named != NULL && q->named->page != NULL) ||
                    edition_has(r->ddl->edition, RULE_COMPUTED_AFFINITY);
    const struct sql_select *tree = is_exact || q->only_columns ? result_tree(r, asked, a) : NULL;
    int n = db_column_count(asked->s);
    enum part_collation *out = arena_zalloc(a, (size_t)n * sizeof *out);

    for (int i = 0; i < n; i++) {
        int k = result_index(asked, i);

        out[i] = query_part_collation(query_declared_collation(r->db, asked->s, i));
        if (tree == NULL || k >= tree->parts[0]->n_results)
            continue;
        const char *name = sql_expr_collation(tree->parts[0]->results[k].expr);
        enum part_collation written = name != NULL ? query_part_collation(name) : PART_BINARY;
        if (is_exact)
            out[i] = written;
        else if (written != out[i] && c->out->warning == NULL && q->named != NULL &&
                 q->named->merge != NULL && !collates(r, q->named, asked->names[i], a))
            c->out->warning = arena_printf(
                a, "before edition 4, the collation of %s is lost: `collate` each use in merge",
                asked->names[i]);
    }
    return out;
}

// Appends the rows in c->cells as a part. Truncated rows would be merged into a wrong result.
static int put_part(struct reader *r, const struct query_request *q, const struct question *asked,
                    const struct collector *c, struct buf *out, struct err *e)
{
    struct buf statement = BUF_EMPTY;
    const enum part_collation *collations = result_collations(r, q, asked, c);
    const char *remark = c->out->warning;

    // A named query gets this warning once, when its job is checked.
    if (remark == NULL && plan_is_sharded(r->plan) && asked->partitioned &&
        (q->named == NULL || q->only_columns))
        remark = repeated_rows_warning(r, q, c->arena);
    if (remark == NULL && asked->remark != NULL)
        remark = arena_printf(c->arena, "types may be lost: %s", asked->remark);
    if (c->out->truncated && !fail_switch("merge_takes_truncated_rows"))
        return err_set(e, LEAT_ETOOBIG,
                       "the rows for merge exceed %zu KiB%s: %s", c->bytes_max >> 10,
                       plan_is_sharded(r->plan) ? " in one shard" : "",
                       c->pager != NULL ? "request fewer rows with the parameter limit"
                                        : "filter, aggregate or limit them in sql");
    query_part_put_statement(q, asked->s, collations, asked->names, asked->as_table, &statement);
    query_part_put(&(struct query_part){.version = r->plan->version,
                                        .is_broadcast = !asked->partitioned,
                                        .position = c->out->position,
                                        .commit = c->commit,
                                        .remark = bytes_str(remark),
                                        .types = query_part_types(r->ddl->edition, asked->s,
                                                                  asked->as_table, c->arena),
                                        .page = bytes_str(c->pager ? q->named->page : NULL),
                                        .statement = buf_bytes(&statement),
                                        .cells = buf_bytes(c->cells)},
                   r->plan, out);
    buf_deinit(&statement);
    return 0;
}

// Finds or creates the query's pager. It belongs to the reader if the question is `kept`.
static int find_pager(struct reader *r, const struct plan_query *q, const struct question *asked,
                      bool kept, struct pager **out, struct err *e)
{
    struct pager **place = kept ? &r->pagers[q - r->plan->queries] : out;
    int rc = 0;

    if (*place == NULL && q->merge != NULL)
        *place = pager_new_for_part(r, q, asked);
    else if (*place == NULL)
        rc = pager_new(r, q, asked, place, e);
    *out = *place;
    return rc;
}

// Runs the query's `sql`. Its rows go to `out`, or to `part` unless that is NULL.
static int run_sql(struct reader *r, const struct query_request *q, struct arena *a,
                   struct query_answer *out, struct buf *part, struct err *e)
{
    struct buf cells = BUF_EMPTY;
    struct collector c = {.out = out,
                          .arena = a,
                          .rows_max = q->rows_max ? q->rows_max : QUERY_ROWS_MAX,
                          .bytes_max = query_part_bytes_max(q, part ? r->plan->shard.count : 1),
                          .unformatted = q->unformatted,
                          .cells = part != NULL ? &cells : NULL};
    struct question asked = {0};
    bool kept;
    int rc = reader_find_question(r, q, a, &asked, &kept, e);

    *out = (struct query_answer){.remark = asked.remark, .edition = r->ddl->edition};
    if (rc == 0 && q->only_broadcast && asked.partitioned)
        rc = err_set_tagged(e, LEAT_EINVAL, ERR_TAG_NEEDS_SHARD,
                            "job %s has %d shards, and this query has neither a key nor a merge",
                            r->plan->job, r->plan->shard.count);
    if (rc == 0 && q->named != NULL && q->named->page != NULL)
        rc = find_pager(r, q->named, &asked, kept, &c.pager, e);
    if (rc == 0 && part == NULL && q->analyzes)
        result_analyze(r, &asked, c.pager != NULL ? pager_order(c.pager) : NULL, a, out);
    if (rc == 0 && q->only_columns) {
        reader_describe(r, &asked, &c);
        result_schemas_infer(r, q, &asked, &c);
        rc = q->named != NULL ? query_check_declared(q->named, asked.s, e) : 0;
    }
    if (rc == 0 && !q->only_columns)
        rc = c.pager != NULL ? pager_begin(c.pager, q, a, e) : query_bind(q, asked.s, a, e);
    if (rc == 0 && !q->only_columns)
        rc = reader_collect(r, q, &asked, &c, e);
    if (rc == 0 && part != NULL)
        rc = put_part(r, q, &asked, &c, part, e);
    buf_deinit(&cells);
    if (!kept)
        pager_free(c.pager);
    return reader_end_question(r, q, &asked, kept, rc, e);
}

static int reader_run_part(struct query_reader *base, const struct query_request *q,
                           struct buf *out, struct err *e)
{
    struct query_answer unused;
    struct arena a = {0};
    int rc = run_sql(container_of(base, struct reader, base), q, &a, &unused, out, e);

    arena_deinit(&a);
    return rc;
}

static int reader_run(struct query_reader *base, const struct query_request *q, struct arena *a,
                      struct query_answer *out, struct err *e)
{
    struct buf part = BUF_EMPTY;
    bool merges = query_request_merges(q);
    struct reader *r = container_of(base, struct reader, base);
    int rc = run_sql(r, q, a, out, merges ? &part : NULL, e);

    if (rc == 0 && merges)
        rc = query_merge(&(struct merge){&(struct merge_input){.part = buf_bytes(&part)}, .n = 1,
                                         .job = r->plan->job},
                         q, a, out, e);
    else if (rc == 0)
        rc = query_apply_result_options(q, a, out, e);
    buf_deinit(&part);
    return rc;
}

// Runs a live query. Those share threads and a snapshot, so `timeout` cannot give one more time.
static int reader_run_live(struct query_reader *base, const struct query_request *q,
                           struct query_cursor *cursor, struct arena *a, struct query_answer *out,
                           struct err *e)
{
    struct query_request brief = *q;

    if (query_time_limit_ms(q) > time_limit_query_ms())
        brief.deadline_ms = time_limit_query_ms();
    if (q->named == NULL || q->named->page == NULL)
        return reader_run_again(base, &brief, cursor, a, out, e);
    query_cursor_reset(cursor);
    int rc = reader_run(base, &brief, a, out, e);
    out->truncated = out->next != NULL;
    return rc;
}

int query_run_scratch(const struct query_scratch *s, const struct query_request *q, struct arena *a,
                      struct query_answer *out, struct err *e)
{
    struct plan no_queries = *s->plan; // so that no statement is kept
    struct reader r = {
        .plan = &no_queries, .db = s->db, .borrowed = true, .pinned = BYTES_LIT(""), .ddl = s->ddl};

    no_queries.n_queries = 0;
    return reader_run(&r.base, q, a, out, e);
}

static int reader_pin(struct query_reader *base, struct err *e)
{
    struct reader *r = container_of(base, struct reader, base);
    int rc;

    ASSERT(!r->borrowed && r->pinned.p == NULL);
    rc = db_begin(r->db, e);
    return rc == 0 ? reader_position(r, &r->pin_arena, &r->pinned, e) : rc;
}

static void reader_unpin(struct query_reader *base)
{
    struct reader *r = container_of(base, struct reader, base);

    db_rollback(r->db);
    r->pinned = BYTES_NULL;
    arena_reset(&r->pin_arena);
}

static int reader_find_result(struct query_reader *base, const struct command_lookup *q,
                              struct arena *a, struct command_result *out, struct err *e)
{
    struct reader *r = container_of(base, struct reader, base);

    return result_finder_find(&r->results, r->db, q, a, out, e);
}

static const struct plan *reader_plan(struct query_reader *base)
{
    return container_of(base, struct reader, base)->plan;
}

static void reader_close(struct query_reader *base)
{
    struct reader *r = container_of(base, struct reader, base);

    for (int i = 0; r->named != NULL && i < r->plan->n_queries; i++)
        db_stmt_free(r->named[i].s);
    for (int i = 0; r->pagers != NULL && i < r->plan->n_queries; i++)
        pager_free(r->pagers[i]);
    heap_free(r->pagers);
    result_finder_deinit(&r->results);
    db_stmt_free(r->position);
    db_stmt_free(r->next);
    db_stmt_free(r->commit);
    db_stmt_free(r->source);
    db_stmt_free(r->view_errors);
    db_stmt_free(r->view_backlog);
    if (!r->borrowed)
        db_close(r->db);
    arena_deinit(&r->arena);
    arena_deinit(&r->pin_arena);
    plan_free(r->stored);
    heap_free(r->named);
    heap_free(r);
}

static const struct query_ops reader_ops = {.run = reader_run,
                                            .run_part = reader_run_part,
                                            .run_again = reader_run_live,
                                            .plan = reader_plan,
                                            .reached = reader_reached,
                                            .pin = reader_pin,
                                            .unpin = reader_unpin,
                                            .find_result = reader_find_result,
                                            .close = reader_close};

static struct reader *reader_new(void)
{
    struct reader *r = heap_zalloc(sizeof *r);

    r->base.ops = &reader_ops;
    arena_init(&r->arena);
    arena_init(&r->pin_arena);
    return r;
}

static void use_plan(struct reader *r, const struct plan *p)
{
    r->plan = p;
    r->named = heap_zalloc((size_t)(p->n_queries + 1) * sizeof *r->named);
    r->pagers = heap_zalloc((size_t)(p->n_queries + 1) * sizeof(struct pager *));
}

static int read_stored_plan(struct reader *r, struct err *e)
{
    struct db_stmt *s;
    int rc;

    db_set_policy(r->db, NULL);
    rc = db_query_exists(r->db, "SELECT 1 FROM sqlite_schema", NULL, e);
    if (rc == 0) // the first start creates the file, and commits its tables later
        return err_set(e, LEAT_ENOTFOUND,
                       "the job database is still empty, because the job has not finished its "
                       "first start: try again when `leat status` shows that it is running");
    if (rc < 0)
        return rc;
    rc = db_query_first(r->db, "SELECT value FROM _leat_meta WHERE name = 'plan'", NULL, &s, e);
    if (rc == 0)
        rc = err_set(e, LEAT_ENOTFOUND, "the job database has no plan: has the job ever started?");
    else if (rc > 0)
        rc = plan_read_json(&r->stored, db_column_text(s, 0), e);
    db_stmt_free(s);
    return rc;
}

#define IS_EPOCH "o.value = " NUMBER_NAMED_SQL("main", "'%s'")

static int prepare_commit(struct reader *r, struct err *e)
{
    char sql[512];

    snprintf(sql, sizeof sql,
             "SELECT m.value, (SELECT coalesce(max(id), 0) FROM _leat_commits), o.value,"
             " " IS_EPOCH ", " IS_EPOCH
             " FROM _leat_meta m LEFT JOIN _leat_meta o ON o.name = 'owner_epoch'"
             " WHERE m.name = 'incarnation'",
             number_key_name(NUMBER(EPOCH_REPLICATED), NULL),
             number_key_name(NUMBER(EPOCH_CAUGHT_UP), NULL));
    return db_prepare(r->db, sql, &r->commit, e);
}

static int prepare_own(struct reader *r, struct err *e)
{
    int rc;

    db_set_policy(r->db, NULL);
    rc = sql_functions_install(r->db, e);
    if (rc < 0)
        return rc;
    rc = db_prepare(r->db,
                    "SELECT topic, partition, next FROM _leat_offsets WHERE next > 0"
                    " ORDER BY topic, partition",
                    &r->position, e);
    if (rc == 0)
        rc = db_prepare(r->db, "SELECT next FROM _leat_offsets WHERE topic = ?1 AND partition = ?2",
                        &r->next, e);
    if (rc == 0)
        rc = prepare_commit(r, e);
    if (rc == 0 && r->stored != NULL)
        rc = db_prepare(r->db,
                        "SELECT 1 FROM _leat_meta AS m, json_each(m.value, '$.nodes') AS node"
                        " WHERE m.name = 'plan' AND node.value ->> 'kind' = 'from'"
                        " AND node.value ->> 'topic' = ?1",
                        &r->source, e);
    return rc;
}

int jobfile_reader(struct query_reader **out, const struct plan *p, const char *path, struct err *e)
{
    struct db_options o = {.mode = DB_READER};
    struct reader *r = reader_new();
    int rc;

    r->ddl = &r->own_ddl;
    rc = db_open(&r->db, path, &o, e);
    if (rc == 0 && p == NULL)
        rc = read_stored_plan(r, e);
    if (rc == 0) {
        use_plan(r, p != NULL ? p : r->stored);
        rc = p != NULL ? jf_scratch(p, &r->arena, &r->own_ddl, NULL, e)
                       : ddl_build_stored(r->db, r->plan, &r->arena, &r->own_ddl, e);
    }
    if (rc == 0 && p != NULL) {
        r->path = arena_strdup(&r->arena, path);
        rc = view_key_function_install(r->db, &r->key_set, e);
    }
    if (rc == 0)
        rc = prepare_own(r, e);
    // A file whose indexes cannot be listed may still answer queries.
    r->awaits_repair = rc == 0 && sqlite_repair_is_due(r->db, NULL) == 1;
    *out = rc == 0 ? &r->base : NULL;
    if (rc < 0)
        reader_close(&r->base);
    return rc;
}

int jobfile_reader_of(struct query_reader **out, struct store *s, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);
    struct reader *r = reader_new();
    int rc;

    use_plan(r, jf->plan);
    r->db = jf->db;
    r->borrowed = true;
    r->ddl = &jf->ddl;
    rc = prepare_own(r, e);
    *out = rc == 0 ? &r->base : NULL;
    if (rc < 0)
        reader_close(&r->base);
    return rc;
}
