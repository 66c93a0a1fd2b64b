// SPDX-License-Identifier: Apache-2.0
#include "projections/query/query_merge.h"

#include <strings.h>

#include "projections/query/ad_hoc_limits.h"
#include "projections/query/position_union.h"
#include "projections/query/query_params.h"
#include "projections/sql/sql_types.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/base/sql_text.h"

// How many times its even share of the limit one part may have. It allows for skew, and bounds the
// memory of the parts that are in transit.
enum { SKEW_MAX = 4, SHARDS_NAMED_MAX = 3 };

size_t query_merge_bytes_max(const struct query_request *q)
{
    return q->bytes_max != 0 ? q->bytes_max : QUERY_BYTES_MAX;
}

size_t query_part_bytes_max(const struct query_request *q, int n_shards)
{
    size_t all = query_merge_bytes_max(q);

    return n_shards > SKEW_MAX ? all / (size_t)n_shards * SKEW_MAX : all;
}

int query_merge_too_large(const struct query_request *q, struct err *e)
{
    return err_set(e, LEAT_ETOOBIG,
                   "the shards' rows for merge exceed %zu KiB: filter, aggregate or limit them in "
                   "sql",
                   query_merge_bytes_max(q) >> 10);
}

// --- choosing the parts ---

static bool is_same_query(const struct query_part *x, const struct query_part *y)
{
    return (x->version == y->version && bytes_eq(x->statement, y->statement)) ||
           fail_switch("merge_mixes_versions");
}

// Returns the part that most others agree with, or NULL if all are missing.
static const struct query_part *majority(const struct merge *m, const struct query_part *parts)
{
    const struct query_part *best = NULL;
    size_t most = 0;

    for (size_t i = 0; i < m->n && most < m->n - i; i++) {
        size_t votes = 0;

        for (size_t k = i; k < m->n && m->inputs[i].missing == NULL; k++)
            votes += m->inputs[k].missing == NULL && is_same_query(&parts[i], &parts[k]);
        if (votes > most) {
            most = votes;
            best = &parts[i];
        }
    }
    return best;
}

static int fail_for_missing(const struct merge *m, struct err *e)
{
    struct buf text = BUF_EMPTY;
    size_t n = 0;

    for (size_t i = 0; i < m->n; i++)
        if (m->inputs[i].missing != NULL && n++ < SHARDS_NAMED_MAX)
            buf_printf(&text, "%sshard %zu %.200s", n > 1 ? "; " : "", i, m->inputs[i].missing);
    if (n > SHARDS_NAMED_MAX)
        buf_printf(&text, "; %zu more shards are missing", n - SHARDS_NAMED_MAX);
    (void)err_set(e, LEAT_EAGAIN, "%s", buf_cstr(&text));
    buf_deinit(&text);
    return LEAT_EAGAIN;
}

#define OTHER_QUERY "has another edition of the query, as during a reload"

// Tests whether the part is one page in another order than this process merges by.
static bool has_other_order(const struct query_part *part, const struct query_request *q)
{
    return part->page.n > 0 && (q->named == NULL || q->named->page == NULL ||
                                !bytes_eq_str(part->page, q->named->page));
}

// Decodes the parts, and moves those that are merged to the front. Returns their number, or an
// error.
static int choose_parts(struct merge *m, const struct query_request *q, struct query_part *parts,
                        struct arena *a, struct err *e)
{
    struct err why;
    int n = 0;

    for (size_t i = 0; i < m->n; i++) {
        if (m->inputs[i].missing != NULL)
            continue;
        if (query_part_read(m->inputs[i].part, a, &parts[i], &why) != 0) {
            m->inputs[i].missing = arena_printf(a, "cannot be merged: %s", why.text);
        } else if (has_other_order(&parts[i], q)) {
            m->inputs[i].missing = OTHER_QUERY;
            m->is_mixed = true;
        }
    }
    const struct query_part *best = majority(m, parts);
    if (best == NULL)
        return fail_for_missing(m, e);
    struct query_part model = *best;
    for (size_t i = 0; i < m->n; i++) {
        if (m->inputs[i].missing != NULL)
            continue;
        m->is_mixed = m->is_mixed || !is_same_query(&model, &parts[i]);
        if (is_same_query(&model, &parts[i]))
            parts[n++] = parts[i];
        else if (parts[i].version != model.version)
            m->inputs[i].missing = arena_printf(a, "answers from version %d, and others from %d",
                                                parts[i].version, model.version);
        else
            m->inputs[i].missing = OTHER_QUERY;
    }
    m->version = model.version;
    if (model.is_broadcast && !fail_switch("merge_repeats_broadcast_rows")) {
        for (size_t i = 0; i < m->n; i++)
            m->inputs[i].missing = NULL; // one shard has all the rows
        return 1;
    }
    return (size_t)n == m->n || m->partial ? n : fail_for_missing(m, e);
}

// --- the table ---

// Returns the affinity that the column had in its table. A computed column has none.
static const char *affinity(const struct column *c)
{
    bool is_plain =
        c->type == LOGICAL_TEXT || c->type == LOGICAL_INTEGER || c->type == LOGICAL_REAL;

    return is_plain && c->type_text != NULL ? logical_storage(c->type) : "";
}

static const char *create_sql(const struct part_statement *s, struct arena *a)
{
    static const char *const collations[PART_COLLATIONS] = {"BINARY", "NOCASE", "RTRIM"};
    struct buf sql = BUF_EMPTY;

    for (int i = 0; i < s->n_columns; i++) {
        buf_append_str(&sql, i == 0 ? "CREATE TABLE \"rows\" (" : ", ");
        sql_append_name(&sql, s->columns[i].name);
        buf_printf(&sql, " %s COLLATE %s", affinity(&s->columns[i]), collations[s->collations[i]]);
    }
    buf_append_byte(&sql, ')');
    return arena_move_str(a, &sql);
}

static int create_table(struct db *db, const struct jobtable *t, struct err *e)
{
    for (int i = 0; i < t->n_columns; i++)
        for (int k = 0; k < i; k++)
            if (strcasecmp(t->columns[i].name, t->columns[k].name) == 0)
                return err_set(e, LEAT_EINVAL,
                               "sql has two columns named %s, so they cannot be in the table rows: "
                               "rename one with `as`",
                               t->columns[i].name);
    return db_exec(db, t->create, e);
}

static int insert_cells(struct db_stmt *insert, struct bytes cells, struct err *e)
{
    int n_columns = db_bind_count(insert), rc = 0;
    struct value v;

    while (rc == 0 && cells.n > 0) {
        for (int i = 1; i <= n_columns; i++) {
            if (!query_part_take_cell(&cells, &v))
                return err_set(e, LEAT_ECORRUPT, "the rows of a shard are malformed");
            cell_bind_stored(insert, i, &v);
        }
        rc = db_run(insert, e);
    }
    return rc;
}

static int fill_table(struct db *db, int n_columns, const struct query_part *parts, int n,
                      struct err *e)
{
    struct buf sql = BUF_EMPTY;
    struct db_stmt *insert = NULL;

    for (int i = 0; i < n_columns; i++)
        buf_append_str(&sql, i == 0 ? "INSERT INTO \"rows\" VALUES (?" : ", ?");
    buf_append_byte(&sql, ')');
    int rc = db_prepare(db, buf_cstr(&sql), &insert, e);
    for (int i = 0; i < n && rc == 0; i++)
        rc = insert_cells(insert, parts[i].cells, e);
    db_stmt_free(insert);
    buf_deinit(&sql);
    return rc;
}

// Opens a database with the table `rows`, guarded like a reader. Its transaction is never
// committed. The caller closes it, also after an error.
static int open_rows(struct db **db, const struct jobtable *t, const struct query_part *parts,
                     int n, struct err *e)
{
    int rc = db_open(db, NULL, &(struct db_options){.mode = DB_MEMORY}, e);

    if (rc == 0) {
        db_set_now(*db, clock_wall_ms(clock_system()), random_entropy_u64());
        rc = sql_functions_install(*db, e);
    }
    if (rc == 0)
        rc = db_begin(*db, e);
    if (rc == 0)
        rc = create_table(*db, t, e);
    if (rc == 0)
        rc = fill_table(*db, t->n_columns, parts, n, e);
    return rc == 0 ? db_guard_reader(*db, e) : rc;
}

// --- the statement ---

// Returns `q` with the merge statement instead of its own, and with the parameters that it uses.
static struct query_request merge_request(const struct query_request *q,
                                          const struct part_statement *s, struct arena *a)
{
    struct query_request r = *q;
    struct bytes *names = arena_alloc(a, (q->n_params + 1) * sizeof *names);
    struct bytes *texts = arena_alloc(a, (q->n_params + 1) * sizeof *texts);
    struct plan_query *named = s->n_params >= 0 ? arena_alloc(a, sizeof *named) : NULL;

    if (named != NULL)
        *named = (struct plan_query){
            .sql = s->merge, .etag = s->etag, .params = s->params, .n_params = s->n_params};
    if (named != NULL && q->named != NULL) {
        named->name = q->named->name;
        named->page = q->named->page;
        named->all_rows = q->named->all_rows;
        named->timeout_ms = q->named->timeout_ms;
        named->one = s->one;
    }
    r.named = named;
    r.json = s->json;
    r.sql = bytes_str(s->merge);
    r.merge = BYTES_NULL;
    r.only_broadcast = false;
    if (named != NULL && named->page != NULL)
        return r; // a cursor belongs to all parameters
    r.names = names;
    r.texts = texts;
    r.n_params = 0;
    for (size_t i = 0; i < q->n_params; i++) {
        // A named query keeps them all, since a column's time zone may be a parameter.
        if (named == NULL && !sql_has_parameter(r.sql, q->names[i]))
            continue;
        names[r.n_params] = q->names[i];
        texts[r.n_params++] = q->texts[i];
    }
    return r;
}

int query_merge(struct merge *m, const struct query_request *q, struct arena *a,
                struct query_answer *out, struct err *e)
{
    struct query_part *parts = arena_zalloc(a, m->n * sizeof *parts);
    struct part_statement s;
    struct db *db = NULL;
    int n = choose_parts(m, q, parts, a, e);
    size_t bytes = 0;

    if (n < 0)
        return n;
    for (int i = 0; i < n; i++)
        bytes += parts[i].cells.n;
    if (bytes > query_merge_bytes_max(q))
        return query_merge_too_large(q, e);
    int rc = query_part_read_statement(parts->statement, a, &s, e), edition = 0; // 0.2.0 sends none
    for (int i = 0; i < n && rc == 0 && edition == 0; i++)
        if (parts[i].types.n > 0)
            rc = query_part_read_types(parts[i].types, a, &s, &edition, e);
    if (rc != 0)
        return err_wrap(e, rc, "a shard cannot be merged");
    m->one = s.one;
    struct jobtable table = {.name = "rows", .columns = s.columns, .n_columns = s.n_columns};
    table.create = create_sql(&s, a);
    table.definition = definition_of_statement(table.create, a); // `page` needs the collations
    struct query_request request = merge_request(q, &s, a);
    rc = open_rows(&db, &table, parts, n, e);
    if (rc == 0) {
        struct query_scratch rows = {db, &(struct ddl){&table, .n_tables = 1, .edition = edition},
                                     &(struct plan){.job = m->job, .edition = edition}};

        rc = ad_hoc_limits_begin(db, rows.ddl, &request, e);
        if (rc == 0)
            rc = query_run_scratch(&rows, &request, a, out, e);
        rc = ad_hoc_limits_end(db, &request, rc, e);
    }
    db_close(db);
    if (rc != 0)
        return err_wrap(e, rc, "merge");
    out->position = position_union(parts, (size_t)n, a);
    for (int i = 0; i < n && out->warning == NULL; i++)
        if (parts[i].remark.n > 0)
            out->warning = arena_printf(a, "%.*s", BYTES_FMT(parts[i].remark));
    return 0;
}
