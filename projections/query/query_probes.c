// SPDX-License-Identifier: Apache-2.0
#include "projections/query/query_probes.h"

#include "projections/query/query_params.h"
#include "projections/views/compile/view_compile.h"
#include "projections/views/live/change_stamps.h"
#include "projections/views/live/read_filters.h"
#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/db/db_stmt_handle.h"

enum { VALUES_MAX = 256, READS_MAX = 256 }; // for each query

struct builder {
    struct reader *reader;
    const struct query_request *request;
    struct arena arena;
    struct buf *out;
    int n_values;
    int64_t deadline_ns;
};

// Binds those of the request's parameters that the statement uses.
static int bind_used(struct builder *b, struct db_stmt *s)
{
    struct query_request used = *b->request;
    struct bytes *names = arena_alloc(&b->arena, (2 * used.n_params + 1) * sizeof *names);
    struct bytes *texts = names + used.n_params;

    used.names = names;
    used.texts = texts;
    used.n_params = 0;
    for (size_t i = 0; i < b->request->n_params; i++)
        for (int k = 1; k <= db_bind_count(s); k++) {
            const char *name = db_bind_name(s, k);

            if (name != NULL && bytes_eq_str(b->request->names[i], name + 1)) {
                names[used.n_params] = b->request->names[i];
                texts[used.n_params++] = b->request->texts[i];
                break;
            }
        }
    return query_bind(&used, s, &b->arena, NULL);
}

// Hashes the first column as a comparison with a column of that affinity converts it.
static bool hash_converted(struct db_stmt *s, const char *affinity, uint32_t *hash)
{
    sqlite3_value *v = sqlite3_value_dup(sqlite3_column_value(db_stmt_handle(s), 0));
    bool is_text = strcmp(affinity, "TEXT") == 0, is_known = true;

    if (v == NULL)
        return false;
    if (!is_text && affinity[0] != 0)
        (void)sqlite3_value_numeric_type(v);
    struct view_cell cell = view_cell_of(v);
    if (is_text && (cell.type == SQLITE_INTEGER || cell.type == SQLITE_FLOAT)) {
        cell = (struct view_cell){.type = SQLITE_TEXT, .p = sqlite3_value_text(v)};
        cell.n = (uint32_t)sqlite3_value_bytes(v);
        is_known = cell.p != NULL;
    } else if (cell.type == SQLITE_INTEGER && strcmp(affinity, "REAL") == 0) {
        cell = VIEW_CELL_FLOAT((double)cell.i);
    }
    if (is_known)
        *hash = change_stamps_hash(cell);
    sqlite3_value_free(v);
    return is_known;
}

static bool hash_value(struct builder *b, const struct read_equality *q, uint32_t *hash)
{
    const char *affinity = fail_switch("live_ignores_affinity") ? "" : sql_expr_affinity(q->column);
    struct buf sql = BUF_EMPTY;
    struct db_stmt *s = NULL;

    if (++b->n_values > VALUES_MAX || clock_mono_ns(clock_system()) > b->deadline_ns)
        return false;
    buf_append_str(&sql, "SELECT ");
    sql_print_expr(&(struct sql_printer){.out = &sql}, q->value);
    bool is_known = reader_prepare(b->reader, buf_bytes(&sql), &s, NULL) == 0 &&
                    bind_used(b, s) == 0 && db_next(s, NULL) == 1 &&
                    hash_converted(s, affinity, hash);
    db_stmt_free(s);
    buf_deinit(&sql);
    return is_known;
}

// Appends the probes of a filter. Leaving a filter out only makes the query run more often.
static void add_condition(struct builder *b, int table, const struct read_equality *any)
{
    const struct jobtable *t = &b->reader->ddl->tables[table];
    const struct jobtable *stored = t->view != NULL ? t->view->table : t;
    size_t start = b->out->n;

    for (const struct read_equality *q = any; q != NULL; q = q->next) {
        const struct column *c = jobtable_column(stored, bytes_str(q->column->op));
        struct change_probe p = {.table = table, .ends_condition = q->next == NULL};

        // The positions of hidden columns depend on the feature level of the writer.
        if (c == NULL || c - stored->columns >= t->n_columns ||
            c->type != sql_expr_origin(q->column)->type || !hash_value(b, q, &p.hash)) {
            b->out->n = start;
            return;
        }
        p.column = (int)(c - stored->columns);
        buf_append(b->out, &p, sizeof p);
    }
}

// Fails for a system table or a history table, whose writes are not stamped.
static bool add_read(struct builder *b, const struct table_read *read)
{
    const struct ddl *d = b->reader->ddl;
    struct change_probe p = {.column = CHANGE_ANY_ROW, .ends_condition = true, .ends_read = true};

    while (p.table < d->n_tables && read->table != &d->tables[p.table])
        p.table++;
    if (p.table == d->n_tables)
        return false;
    for (const struct read_filter *f = read->filters; f != NULL; f = f->next)
        add_condition(b, p.table, f->any);
    buf_append(b->out, &p, sizeof p);
    return true;
}

bool query_probes_find(struct reader *r, const struct query_request *q, struct bytes sql,
                       struct buf *out)
{
    struct sql_request asked = {.db = r->db, .ddl = r->ddl, .sql = sql};
    struct builder b = {.reader = r, .request = q, .out = out};
    const struct table_read *read = NULL;
    struct sql_select *select;
    bool found = sql_tree_parse(&asked, NULL, 0, &b.arena, &select, NULL) == 0 &&
                 read_filters_find(select, &b.arena, &read);

    b.deadline_ns = clock_mono_ns(clock_system()) + (int64_t)QUERY_MS_MAX * 1000000;
    db_set_deadline(r->db, b.deadline_ns);
    for (int n = 0; found && read != NULL; read = read->next)
        found = ++n <= READS_MAX && add_read(&b, read);
    db_set_deadline(r->db, 0);
    arena_deinit(&b.arena);
    return found;
}
