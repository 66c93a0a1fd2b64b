// SPDX-License-Identifier: Apache-2.0
//
// Questions to a job's read model. One read transaction holds the rows and the offsets they follow
// from, so an answer and its position agree. Statements run on a hardened connection under a
// deadline, and stop at a number of rows and bytes.
//
// A position is "topic:partition@offset,...": the last record of each partition that the rows
// reflect. It is reached when that record has been committed, so the position of an answer, or of a
// produced record, asks the next question for at least that much. That of very many partitions is
// the number of a commit instead.
//
// In memory (tests) there is one connection: the reader borrows the store's, between steps, with
// the same policy.
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "projections/sql/inferred_types.h"
#include "projections/query/ad_hoc_limits.h"
#include "projections/query/query_error_hints.h"
#include "projections/query/query_internal.h"
#include "projections/query/query_merge.h"
#include "projections/query/query_params.h"
#include "projections/query/query_part.h"
#include "projections/command_results.h"
#include "projections/query/query_result_options.h"
#include "projections/query/query_tables.h"
#include "projections/query/query_view_errors.h"
#include "projections/tables/rows.h"
#include "projections/sql/sql_types.h"
#include "projections/sql/wide_decimal.h"
#include "projections/upgrade/sqlite_repair.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/base/datetime.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/base/time_limit.h"
#include "runtime/db/db_limits.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/plan_query_routing.h"

// Returns the bit of question.reads for a table.
static uint64_t read_bit(const struct ddl *d, const char *table)
{
    for (int i = 0; i < d->n_materialized && i < 63; i++)
        if (strcasecmp(d->materialized[i].name, table) == 0)
            return (uint64_t)1 << i;
    return QUERY_READS_OTHER;
}

static bool may_read(void *ctx, const struct db_access *a)
{
    struct reader *r = ctx;

    r->read_partitioned |= query_tables_is_partitioned(r->ddl, r->plan, a->table);
    r->reads |= read_bit(r->ddl, a->table);
    return query_may((void *)(uintptr_t)r->ddl, a);
}

int reader_prepare(struct reader *r, struct bytes sql, struct db_stmt **out, struct err *e)
{
    struct db_policy policy = {.may = may_read, .ctx = r};
    int rc;

    db_set_policy(r->db, &policy);
    rc = db_prepare_bytes(r->db, sql, out, e);
    // On a hardened connection a policy always stands: ours is lifted for our own statements only.
    if (r->borrowed)
        db_set_policy(r->db, NULL);
    if (rc == 0 && !db_stmt_readonly(*out)) {
        db_stmt_free(*out);
        *out = NULL;
        rc = err_set(e, LEAT_EINVAL, "only read-only statements are allowed here: select or with");
    }
    return rc;
}

// The text as it was written is prepared first: what is wrong with it is told in its own words.
static int understand(struct reader *r, const struct plan_query *named, struct bytes sql,
                      struct arena *a, struct question *out, struct err *e)
{
    struct sql_request asked = {.db = r->db, .ddl = r->ddl, .named = named, .sql = sql};
    struct sql_typed typed;
    struct db_stmt *converted = NULL;
    struct err why = {0};

    r->read_partitioned = false;
    r->reads = 0;
    int n, rc = reader_prepare(r, sql, &out->s, e);
    if (rc < 0 && sql_expand_stars(&asked, e, a))
        return understand(r, named, asked.sql, a, out, e);
    if (rc < 0)
        query_error_explain(r->ddl, sql, e);
    if (rc < 0)
        return rc;
    n = db_column_count(out->s);
    out->names = arena_alloc(a, (size_t)(n + 1) * sizeof *out->names);
    for (int i = 0; i < n; i++)
        out->names[i] = arena_strdup(a, db_column_name(out->s, i));
    out->key = query_tables_key(r->ddl, out->s, a);
    // SQLite does not report a table that is only joined with USING. sql_types prepares a statement
    // for each table, so the policy sees them all.
    db_set_policy(r->db, &(struct db_policy){.may = may_read, .ctx = r});
    rc = sql_types(&asked, a, &typed, e);
    if (r->borrowed)
        db_set_policy(r->db, NULL);
    if (rc < 0)
        return rc;
    out->partitioned = r->read_partitioned || typed.unparsed != NULL;
    out->reads = r->reads;
    out->sql = sql;
    out->remark = typed.unparsed;
    if (typed.sql.p != sql.p && reader_prepare(r, typed.sql, &converted, &why) < 0) {
        if (typed.converts || !sql_align_types(&typed, out->s, a))
            return sql_explain_rewrite_error(err_forward(e, why.code, &why), e);
        out->remark = arena_strdup(a, why.text);
    }
    if (converted != NULL && db_column_count(converted) < n) {
        n = query_tables_drop_hidden(out->names, n, converted);
        out->key = query_tables_key(r->ddl, converted, a);
    }
    if (typed.unparsed == NULL && typed.n == n) {
        out->columns = typed.columns;
        out->as_table = typed.as_table;
    } else {
        out->as_table = arena_zalloc(a, (size_t)(n + 1) * sizeof *out->as_table);
        for (int i = 0; i < n; i++)
            out->as_table[i] = rows_origin(r->ddl, out->s, i);
    }
    if (converted == NULL)
        return 0;
    db_stmt_free(out->s);
    out->s = converted;
    out->sql = typed.sql;
    return 0;
}

// --- the answer ---

static const char *own_column(struct db_stmt *s, int i, struct arena *a)
{
    const char *table = db_column_table(s, i);

    if (table == NULL || strncmp(table, "_leat_", 6) != 0)
        return NULL;
    return arena_strdup(a, db_column_origin(s, i));
}

static const char *shown_type(const struct column *c)
{
    if (c->type == LOGICAL_WIDE && c->scale < 0)
        return NULL; // the values decide
    return c->type == LOGICAL_ANY && column_shows_time(c) ? "time" : c->type_text;
}

static void describe(struct reader *r, const struct question *q, struct collector *c)
{
    struct db_stmt *s = q->s;
    size_t n = (size_t)db_column_count(s);
    struct query_answer *out = c->out;
    bool *key = q->key != NULL ? arena_zalloc(c->arena, n * sizeof *key) : NULL;

    out->key = key;
    out->columns = arena_zalloc(c->arena, (n + 1) * sizeof *out->columns);
    out->types = arena_zalloc(c->arena, (n + 1) * sizeof *out->types);
    out->own = arena_zalloc(c->arena, (n + 1) * sizeof *out->own);
    c->origins = arena_zalloc(c->arena, (n + 1) * sizeof *c->origins);
    c->shown = arena_zalloc(c->arena, (n + 1) * sizeof *c->shown);
    for (int i = 0; i < (int)n; i++) {
        if (rows_hidden(s, i))
            continue;
        c->origins[out->n_columns] = q->columns != NULL ? q->columns[i] : rows_origin(r->ddl, s, i);
        c->shown[out->n_columns] = i;
        out->columns[out->n_columns] = arena_copy(c->arena, bytes_str(q->names[i]));
        out->own[out->n_columns] = own_column(s, i, c->arena);
        if (c->origins[out->n_columns] != NULL)
            out->types[out->n_columns] = shown_type(c->origins[out->n_columns]);
        if (key != NULL)
            key[out->n_columns] = q->key[i];
        out->n_columns++;
    }
}

static const char *stored_type(struct db_stmt *s, int i)
{
    switch (db_column_type(s, i)) {
    case DB_INT:
        return "integer";
    case DB_DOUBLE:
        return "real";
    case DB_TEXT:
        return "text";
    case DB_BLOB:
        return "blob";
    case DB_NULL:
        break;
    }
    return NULL;
}

// A mean of times.
static void unscale(struct value *v, const struct column *c, struct arena *a)
{
    if (v->type != VALUE_FLOAT || c == NULL)
        return;
    if (column_has_micros(c) && fabs(v->f) < 0x1p62)
        *v = cell_of_micros(llround(v->f), a);
    else if (c->type == LOGICAL_TIME && v->f >= DATETIME_MIN && v->f <= DATETIME_MAX)
        *v = value_int((int64_t)llround(v->f));
}

// Refuses a decimal that has outgrown an integer, of which SQLite has made a float. Shows what was
// computed from the decimals of an `any` column as a number, where that loses no digit.
static int finish_decimal(struct value *v, const struct column *c, const char **type, struct err *e)
{
    double f;

    if (c->type == LOGICAL_DECIMAL && v->type == VALUE_FLOAT)
        return err_set(e, LEAT_EINVAL, "%s", SQL_DECIMAL_OVERFLOW);
    if (c->type != LOGICAL_WIDE || c->scale >= 0 || v->type != VALUE_DECIMAL)
        return 0;
    if (wide_is_float(value_as_decimal(v), &f))
        *v = value_float(f);
    if (*type == NULL || v->type != VALUE_FLOAT)
        *type = v->type == VALUE_FLOAT ? "real" : "any";
    return 0;
}

static int add_row(struct db_stmt *s, struct collector *c, struct err *e)
{
    struct query_answer *out = c->out;
    struct value *row;

    if (out->n_rows == c->cap) {
        size_t cap = c->cap ? 2 * c->cap : 16;
        struct value *grown = arena_alloc(c->arena, (cap * out->n_columns + 1) * sizeof *grown);
        if (c->cap > 0)
            memcpy(grown, out->cells, c->cap * out->n_columns * sizeof *grown);
        out->cells = grown;
        c->cap = cap;
    }
    row = &out->cells[out->n_rows * out->n_columns];
    for (size_t k = 0; k < out->n_columns; k++) {
        int i = c->shown[k];
        int rc = cell_read(s, i, c->origins[k], c->arena, &row[k], e);
        if (db_column_type(s, i) == DB_DOUBLE)
            unscale(&row[k], c->origins[k], c->arena);
        if (rc == 0 && c->origins[k] != NULL)
            rc = finish_decimal(&row[k], c->origins[k], &out->types[k], e);
        if (rc == 0 && !c->unformatted)
            rc = cell_show(&row[k], c->origins[k], c->arena, e);
        if (rc < 0)
            return rc;
        if (out->types[k] == NULL)
            out->types[k] = stored_type(s, i);
        c->bytes += sizeof *row + (row[k].type >= VALUE_TEXT ? db_column_text(s, i).n : 0);
    }
    out->n_rows++;
    return 0;
}

static int collect(struct reader *r, const struct question *q, struct collector *c, struct err *e)
{
    struct db_stmt *s = c->keyed != NULL ? c->keyed : q->s;
    int rc;

    describe(r, q, c);
    while ((rc = db_next(s, e)) == 1) {
        if (c->is_ad_hoc && (rc = ad_hoc_limits_check_row(s, e)) < 0)
            break;
        if (c->cells != NULL) {
            query_part_put_row(s, c->cells);
            c->out->truncated = c->cells->n > c->bytes_max;
            if (c->out->truncated)
                break;
            continue;
        }
        if (c->out->n_rows == c->rows_max || c->bytes > c->bytes_max) {
            c->out->truncated = true;
            break;
        }
        rc = add_row(s, c, e);
        if (rc < 0)
            break;
        if (c->keyed != NULL)
            view_key_put_row(c->keys, s, db_column_count(q->s));
    }
    db_reset(s);
    for (size_t k = 0; k < c->out->n_columns; k++)
        if (c->out->types[k] == NULL)
            c->out->types[k] = "any";
    if (rc < 0 && e != NULL && strcmp(e->text, "integer overflow") == 0) // SQLite's sum()
        return err_set(e, rc,
                       "integer overflow: a sum has more than 18 digits. For up to 38, write "
                       "sum(cast(x as decimal(38,2))) with the scale of x");
    return rc < 0 ? rc : 0;
}

// The position of thousands of partitions fits into no header: then the file's last commit stands
// for all of them, "~1a2b3c4d:0@5120". A replicated job has its owner epoch in place of the 0.
static int read_commit(struct reader *r, struct buf *out, struct err *e)
{
    int rc = db_next(r->commit, e);

    buf_clear(out);
    if (rc == 1)
        buf_printf(out, "~%.8s:%" PRId64 "@%" PRId64, (const char *)db_column_text(r->commit, 0).p,
                   db_column_int(r->commit, 3) ? db_column_int(r->commit, 2) : 0,
                   db_column_int(r->commit, 1));
    db_reset(r->commit);
    return rc < 0 ? rc : 0;
}

static int read_position(struct reader *r, struct arena *a, struct bytes *out, struct err *e)
{
    struct buf b = BUF_EMPTY;
    char topic[TOPIC_NAME_MAX + 1] = "";
    int rc;

    while ((rc = db_next(r->position, e)) == 1 && b.n <= POSITION_BYTES_MAX) {
        const char *name = (const char *)db_column_text(r->position, 0).p;
        if (strcmp(topic, name) != 0)
            buf_printf(&b, "%s%s:", b.n ? ";" : "", name);
        else
            buf_append_byte(&b, ',');
        snprintf(topic, sizeof topic, "%s", name);
        buf_printf(&b, "%" PRId64 "@%" PRId64, db_column_int(r->position, 1),
                   db_column_int(r->position, 2) - 1);
    }
    db_reset(r->position);
    if (rc >= 0 && b.n > POSITION_BYTES_MAX)
        rc = read_commit(r, &b, e);
    *out = arena_copy(a, b.n ? buf_bytes(&b) : BYTES_LIT(""));
    buf_deinit(&b);
    return rc < 0 ? rc : 0;
}

// *kept: the question is the reader's. A query that is not in the reader's plan is prepared each
// time.
int reader_find_question(struct reader *r, const struct query_request *q, struct arena *a,
                         struct question *out, bool *kept, struct err *e)
{
    struct bytes sql = q->named != NULL ? bytes_str(q->named->sql) : q->sql;

    *kept = false;
    for (int i = 0; q->named != NULL && r->plan != NULL && i < r->plan->n_queries; i++) {
        int rc = 0;
        if (&r->plan->queries[i] != q->named)
            continue;
        if (r->named[i].s == NULL)
            rc = understand(r, q->named, sql, &r->arena, &r->named[i], e);
        if (rc < 0) {
            db_stmt_free(r->named[i].s);
            r->named[i] = (struct question){0};
        }
        *out = r->named[i];
        *kept = true;
        return rc;
    }
    int rc = r->borrowed ? 0 : ad_hoc_limits_begin(r->db, r->ddl, q, e);
    return rc == 0 ? understand(r, q->named, sql, a, out, e) : rc;
}

static int tell_timeout(struct reader *r, const struct query_request *q, int64_t ms,
                        struct arena *a, struct err *e)
{
    struct bytes sql = q->named != NULL ? bytes_str(q->named->sql) : q->sql;
    const char *table = NULL;
    struct db_stmt *plan = NULL;

    if (reader_prepare(r, bytes_str(arena_printf(a, "EXPLAIN QUERY PLAN %.*s", BYTES_FMT(sql))),
                       &plan, NULL) == 0)
        table = query_tables_scanned(r->ddl, plan, sql, a);
    db_stmt_free(plan);
    return err_set(e, LEAT_ETIMEDOUT, "the query ran longer than %d ms%s%s", (int)ms,
                   table != NULL ? "; it does a full scan of table " : "",
                   table != NULL ? table : "");
}

int reader_collect(struct reader *r, const struct query_request *q, const struct question *asked,
                   struct collector *c, struct err *e)
{
    int64_t ms = q->deadline_ms ? q->deadline_ms : time_limit_query_ms();
    bool own_transaction = !r->borrowed && r->pinned.p == NULL;
    int rc = own_transaction ? db_begin(r->db, e) : 0;

    if (rc < 0)
        return rc;
    db_set_deadline(r->db, clock_mono_ns(clock_system()) + ms * 1000000);
    c->is_ad_hoc = q->named == NULL;
    int pattern_bytes = db_limits_set_pattern(r->db, ad_hoc_limits_named_pattern(q));
    rc = collect(r, asked, c, e);
    (void)db_limits_set_pattern(r->db, pattern_bytes);
    db_set_deadline(r->db, 0);
    if (rc == LEAT_ETIMEDOUT)
        rc = tell_timeout(r, q, ms, c->arena, e);
    if (rc == 0)
        rc = query_view_errors_remark(r, asked, c, e);
    query_warn_of_repair(r, c);
    if (rc == 0 && r->pinned.p != NULL)
        c->out->position = arena_copy(c->arena, r->pinned);
    else if (rc == 0)
        rc = read_position(r, c->arena, &c->out->position, e);
    if (rc == 0 && c->cells != NULL && r->commit != NULL) {
        struct buf commit = BUF_EMPTY;
        rc = read_commit(r, &commit, e);
        c->commit = arena_move(c->arena, &commit);
    }
    if (own_transaction)
        db_rollback(r->db);
    return rc;
}

// Appends the rows in c->cells as a part. Truncated rows would be merged into a wrong result.
static int put_part(struct reader *r, const struct query_request *q, const struct question *asked,
                    const struct collector *c, struct buf *out, struct err *e)
{
    struct buf statement = BUF_EMPTY;
    const char *remark = c->out->warning;

    if (remark == NULL && asked->remark != NULL)
        remark = arena_printf(c->arena, "types may be lost: %s", asked->remark);
    if (c->out->truncated && !fail_switch("merge_takes_truncated_rows"))
        return err_set(e, LEAT_ETOOBIG,
                       "the rows for merge exceed %zu KiB%s: filter, aggregate or limit them in "
                       "sql",
                       c->bytes_max >> 10, plan_is_sharded(r->plan) ? " in one shard" : "");
    query_part_put_statement(q, r->db, asked->s, asked->names, asked->as_table, &statement);
    query_part_put(&(struct query_part){.version = r->plan->version,
                                        .is_broadcast = !asked->partitioned,
                                        .position = c->out->position,
                                        .commit = c->commit,
                                        .remark = bytes_str(remark),
                                        .statement = buf_bytes(&statement),
                                        .cells = buf_bytes(c->cells)},
                   r->plan, out);
    buf_deinit(&statement);
    return 0;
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

    *out = (struct query_answer){.remark = asked.remark};
    if (rc == 0 && q->only_broadcast && asked.partitioned)
        rc = err_set_tagged(e, LEAT_EINVAL, ERR_TAG_NEEDS_SHARD,
                            "job %s has %d shards, and this query has neither a key nor a merge",
                            r->plan->job, r->plan->shard.count);
    if (rc == 0 && q->only_columns) {
        describe(r, &asked, &c);
        rc = q->named != NULL ? query_check_declared(q->named, asked.s, e) : 0;
    }
    if (rc == 0 && !q->only_columns)
        rc = query_bind(q, asked.s, a, e);
    if (rc == 0 && !q->only_columns)
        rc = reader_collect(r, q, &asked, &c, e);
    if (rc == 0 && part != NULL)
        rc = put_part(r, q, &asked, &c, part, e);
    buf_deinit(&cells);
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
    int rc = run_sql(container_of(base, struct reader, base), q, a, out, merges ? &part : NULL, e);

    if (rc == 0 && merges)
        rc = query_merge(&(struct merge){&(struct merge_input){.part = buf_bytes(&part)}, .n = 1},
                         q, a, out, e);
    else if (rc == 0)
        rc = query_apply_result_options(q, a, out, e);
    buf_deinit(&part);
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
    return rc == 0 ? read_position(r, &r->pin_arena, &r->pinned, e) : rc;
}

static void reader_unpin(struct query_reader *base)
{
    struct reader *r = container_of(base, struct reader, base);

    db_rollback(r->db);
    r->pinned = BYTES_NULL;
    arena_reset(&r->pin_arena);
}

// --- positions ---

// A stored plan is read without its operators: its text says.
static int reads(struct reader *r, struct bytes topic, struct err *e)
{
    int rc;

    if (r->stored == NULL)
        return plan_reads(r->plan, topic);
    db_bind_text(r->source, 1, topic);
    rc = db_next(r->source, e);
    db_reset(r->source);
    return rc;
}

// A commit of another file was answered by a version before this one, which had caught up with it
// when it took its place. But a takeover may have discarded a commit with an epoch, or the switch
// to its file. Then it counts as reached once the job has caught up with its inputs.
static int reached_commit(struct reader *r, struct bytes file, int64_t epoch, int64_t commit,
                          struct err *e)
{
    int rc = db_next(r->commit, e);

    if (rc == 1) {
        struct bytes own = db_column_text(r->commit, 0);
        bool same_file = file.n - 1 <= own.n && memcmp(own.p, file.p + 1, file.n - 1) == 0;
        int64_t own_epoch = db_column_int(r->commit, 2);

        if (epoch != 0 && (!same_file || epoch < own_epoch))
            rc = db_column_int(r->commit, 4) != 0;
        else
            rc = !same_file || (epoch <= own_epoch && db_column_int(r->commit, 1) >= commit);
    }
    db_reset(r->commit);
    return rc;
}

// "0@12" after a topic. 1 reached, 0 not yet.
static int reached_one(struct reader *r, struct bytes topic, struct bytes part, struct err *e)
{
    const uint8_t *at = memchr(part.p, '@', part.n);
    int64_t partition, offset;
    int rc;

    if (at == NULL || number_parse_int(bytes_of(part.p, (size_t)(at - part.p)), &partition) < 0 ||
        number_parse_int(bytes_of(at + 1, part.n - (size_t)(at - part.p) - 1), &offset) < 0)
        return err_set(e, LEAT_EINVAL, "invalid position \"%.*s\": expected topic:partition@offset",
                       BYTES_FMT(part));
    if (topic.p[0] == '~')
        return reached_commit(r, topic, partition, offset, e);
    if (plan_partition_is_foreign(r->plan, topic, partition) && reads(r, topic, e) == 1)
        return 1; // it is awaited in the shard that reads it
    db_bind_text(r->next, 1, topic);
    db_bind_int(r->next, 2, partition);
    rc = db_next(r->next, e);
    if (rc == 1)
        rc = db_column_int(r->next, 0) > offset;
    else if (rc == 0 && (rc = reads(r, topic, e)) == 0)
        rc = err_set_tagged(e, LEAT_EINVAL, ERR_TAG_TOPIC_NOT_READ, "job %s does not read %.*s",
                            r->plan->job, BYTES_FMT(topic));
    else if (rc == 1)
        rc = offset < 0;
    db_reset(r->next);
    return rc;
}

static struct bytes cut(struct bytes *rest, uint8_t by)
{
    const uint8_t *p = rest->n > 0 ? memchr(rest->p, by, rest->n) : NULL;
    struct bytes head = *rest;

    if (p == NULL) {
        *rest = bytes_of(rest->p + rest->n, 0);
        return head;
    }
    head.n = (size_t)(p - rest->p);
    *rest = bytes_of(p + 1, rest->n - head.n - 1);
    return head;
}

static int reader_reached(struct query_reader *base, struct bytes position, struct err *e)
{
    struct reader *r = container_of(base, struct reader, base);
    int all = 1;

    while (position.n > 0) {
        struct bytes parts = cut(&position, ';');
        const uint8_t *colon = parts.n > 0 ? memrchr(parts.p, ':', parts.n) : NULL;
        struct bytes topic = bytes_of(parts.p, colon != NULL ? (size_t)(colon - parts.p) : 0);
        if (topic.n == 0)
            return err_set(e, LEAT_EINVAL,
                           "invalid position \"%.*s\": expected topic:partition@offset",
                           BYTES_FMT(parts));
        parts = bytes_of(colon + 1, parts.n - topic.n - 1);
        do {
            int rc = reached_one(r, topic, cut(&parts, ','), e);
            if (rc < 0)
                return rc;
            all = all && rc;
        } while (parts.n > 0);
    }
    return all;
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
    result_finder_deinit(&r->results);
    db_stmt_free(r->position);
    db_stmt_free(r->next);
    db_stmt_free(r->commit);
    db_stmt_free(r->source);
    db_stmt_free(r->view_errors);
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
                                            .run_again = reader_run_again,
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
}

static int read_stored_plan(struct reader *r, struct err *e)
{
    struct db_stmt *s;
    int rc;

    db_set_policy(r->db, NULL);
    rc = db_query_first(r->db, "SELECT value FROM _leat_meta WHERE name = 'plan'", NULL, &s, e);
    if (rc == 0)
        rc = err_set(e, LEAT_ENOTFOUND, "the job database has no plan: has the job ever started?");
    else if (rc > 0)
        rc = plan_read_json(&r->stored, db_column_text(s, 0), e);
    db_stmt_free(s);
    return rc;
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
        rc = db_prepare(r->db,
                        "SELECT m.value, (SELECT coalesce(max(id), 0) FROM _leat_commits), o.value,"
                        " o.value = (SELECT value FROM _leat_numbers"
                        " WHERE name = '" EPOCH_REPLICATED "'),"
                        " o.value = (SELECT value FROM _leat_numbers"
                        " WHERE name = '" EPOCH_CAUGHT_UP "')"
                        " FROM _leat_meta m LEFT JOIN _leat_meta o ON o.name = 'owner_epoch'"
                        " WHERE m.name = 'incarnation'",
                        &r->commit, e);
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
        rc = jf_scratch(r->plan, &r->arena, &r->own_ddl, NULL, e);
    }
    if (rc == 0 && p == NULL)
        rc = inferred_types_read(r->db, &r->own_ddl, e);
    if (rc == 0 && p != NULL && r->ddl->n_materialized > 0) {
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
