// SPDX-License-Identifier: Apache-2.0
//
// Row verbs: insert, put, patch, add, delete.
//
// An action is one verb over one column set. A record may lack some of the columns, so an action
// has variants, one per set of cells that were there, each with its statements prepared once:
//
//   insert   INSERT OR ABORT
//   put      UPDATE OR ABORT of the other columns by key; no row: INSERT OR ABORT
//   patch    UPDATE OR ABORT by key; no row: LEAT_EMISSING
//   add      UPDATE OR ABORT, column + value, by key; no row: INSERT OR ABORT from the columns'
//            defaults
//   delete   DELETE by key; no row is fine
//
// Two statements and not an upsert: SQLite checks NOT NULL before it looks for the conflict, so an
// upsert of some columns fails on a row that exists. Parameter i is present cell i; the key's
// follow the cells'. Texts are bound where they lie.
#include "projections/tables/rows.h"

#include <stdio.h>
#include <string.h>

#include "projections/tables/changes.h"
#include "projections/tables/expire.h"
#include "projections/tables/history.h"
#include "projections/tables/row_update.h"
#include "projections/tables/write_back.h"
#include "projections/sql/wide_decimal.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/heap.h"
#include "runtime/record/timestamp.h"

enum { CELLS_MAX = 128, VARIANTS_MAX = 32 };

struct variant {
    uint64_t present[CELLS_MAX / 64];
    int n_present;
    struct row_update *update;
    struct db_stmt *insert, *remove;
    const char *required; // a column that an insert would need and does not have
    struct variant *next;
};

static void variant_free(struct variant *v)
{
    row_update_free(v->update);
    db_stmt_free(v->remove);
    db_stmt_free(v->insert);
    heap_free(v);
}

static bool has(const struct variant *v, int i)
{
    return v->present[i / 64] >> (i % 64) & 1;
}

static bool in_key(const struct table_action *a, const struct column *c)
{
    for (int i = 0; i < a->n_key; i++)
        if (a->key[i] == c)
            return true;
    return false;
}

// --- SQL ---

static void append_start(struct buf *sql, const char *text, const char *table)
{
    buf_append_str(sql, text);
    sql_append_name(sql, table);
}

// Appends the sum of parameter `param` and the column, or its default where `of_row` is false.
static void append_sum(struct buf *sql, const struct column *c, bool of_row, int param)
{
    bool wide = c->type == LOGICAL_WIDE;
    bool checks = c->type == LOGICAL_TIME || c->type == LOGICAL_REAL || c->type == LOGICAL_ANY;

    buf_append_str(sql, checks ? "_leat_in_range(" : "");
    buf_append_str(sql, wide ? "_leat_wide_add(coalesce(" : "coalesce(");
    if (of_row)
        sql_append_name(sql, c->name);
    else
        buf_append_str(sql, "NULL");
    if (c->fallback != NULL)
        buf_printf(sql, ", (%s)", c->fallback);
    buf_printf(sql, wide ? ", " WIDE_ZERO_SQL "), ?%d)" : ", 0) + ?%d", param);
    if (!checks)
        return;
    buf_append_str(sql, ", x'"); // the name as a blob, which needs no quoting
    for (const char *p = c->name; *p != 0; p++)
        buf_printf(sql, "%02x", (unsigned char)*p);
    buf_printf(sql, "', %d, %d)", (int)c->type, c->scale);
}

// put takes the key from the cells, the others after them.
static void append_where(const struct table_action *a, const struct variant *v, struct buf *sql)
{
    for (int k = 0; k < a->n_key; k++) {
        int param = v->n_present + k + 1;
        buf_append_str(sql, k == 0 ? " WHERE " : " AND ");
        sql_append_name(sql, a->key[k]->name);
        if (a->verb == VERB_PUT) {
            param = 0;
            for (int i = 0; i < a->n_cells; i++) {
                param += has(v, i);
                if (a->cells[i] == a->key[k])
                    break;
            }
        }
        buf_printf(sql, " = ?%d", param);
    }
}

static void add_assignments(const struct table_action *a, const struct variant *v, struct buf *sql)
{
    int param = 0, n = 0;

    for (int i = 0; i < a->n_cells; i++) {
        param += has(v, i);
        if ((!has(v, i) && !a->replaces) || (a->verb == VERB_PUT && in_key(a, a->cells[i])))
            continue;
        if (!has(v, i))
            buf_append_str(sql, a->cells[i]->fallback ? a->cells[i]->fallback : "NULL");
        else if (a->verb == VERB_ADD)
            append_sum(sql, a->cells[i], true, param);
        else
            buf_printf(sql, "?%d", param);
        row_update_set(v->update, a->cells[i]->name, buf_cstr(sql),
                       has(v, i) ? a->verb != VERB_ADD
                                 : definition_is_constant(a->cells[i]->fallback_expr));
        buf_clear(sql);
        n++;
    }
    // Nothing to set: still finds out whether the row is there.
    if (n == 0) {
        sql_append_name(sql, a->key[0]->name);
        row_update_set(v->update, a->key[0]->name, buf_cstr(sql), true);
        buf_clear(sql);
    }
}

static void insert_text(const struct table_action *a, const struct variant *v, struct buf *sql)
{
    int n_key = a->verb == VERB_ADD ? a->n_key : 0;

    append_start(sql, "INSERT OR ABORT INTO ", a->t->name);
    if (v->n_present + n_key == 0) {
        buf_append_str(sql, " DEFAULT VALUES");
        return;
    }
    for (int i = 0, n = 0; i < a->n_cells; i++)
        if (has(v, i)) {
            buf_append_str(sql, n++ ? ", " : " (");
            sql_append_name(sql, a->cells[i]->name);
        }
    for (int k = 0; k < n_key; k++) {
        buf_append_str(sql, v->n_present + k ? ", " : " (");
        sql_append_name(sql, a->key[k]->name);
    }
    buf_append_str(sql, ") VALUES (");
    for (int i = 0, n = 0; i < a->n_cells; i++)
        if (has(v, i)) {
            buf_append_str(sql, n ? ", " : "");
            if (a->verb == VERB_ADD)
                append_sum(sql, a->cells[i], false, ++n);
            else
                buf_printf(sql, "?%d", ++n);
        }
    for (int k = 0; k < n_key; k++)
        buf_printf(sql, "%s?%d", v->n_present + k ? ", " : "", v->n_present + k + 1);
    buf_append_str(sql, ")");
}

static const char *required_column(const struct table_action *a, const struct variant *v)
{
    for (int j = 0; j < a->t->n_columns; j++) {
        const struct column *c = &a->t->columns[j];
        bool given = a->verb == VERB_ADD && in_key(a, c);
        for (int i = 0; i < a->n_cells && !given; i++)
            given = a->cells[i] == c && has(v, i);
        // An INTEGER PRIMARY KEY numbers itself.
        if (!given && c->not_null && c->fallback == NULL && !c->generated &&
            !(c->pk > 0 && a->t->n_pk == 1 && c->type == LOGICAL_INTEGER))
            return c->name;
    }
    return NULL;
}

static int prepare_text(struct table_action *a, struct buf *sql, struct db_stmt **out,
                        struct err *e)
{
    int rc = db_prepare(a->jf->db, buf_cstr(sql), out, e);

    buf_clear(sql);
    return rc;
}

static int variant_prepare(struct table_action *a, struct variant *v, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc = 0;

    if (a->verb == VERB_DELETE) {
        append_start(&sql, "DELETE FROM ", a->t->name);
        append_where(a, v, &sql);
        rc = prepare_text(a, &sql, &v->remove, e);
    } else if (a->verb != VERB_INSERT) {
        v->update = row_update_new(a->jf, a->t->name);
        add_assignments(a, v, &sql);
        append_where(a, v, &sql);
        rc = row_update_prepare(v->update, buf_cstr(&sql), e);
        buf_clear(&sql);
    }
    if (rc == 0 && a->verb != VERB_DELETE && a->verb != VERB_PATCH) {
        insert_text(a, v, &sql);
        v->required = required_column(a, v);
        rc = prepare_text(a, &sql, &v->insert, e);
    }
    buf_deinit(&sql);
    return rc;
}

// --- actions ---

static const struct column *find_column(const struct jobtable *t, struct bytes name, struct err *e)
{
    const struct column *c = jobtable_column(t, name);

    if (c == NULL)
        err_set(e, LEAT_EINVAL, "table %s has no column %.*s", t->name, BYTES_FMT(name));
    return c;
}

static int check_cell(const struct table_action *a, const struct column *c, struct err *e)
{
    if (c->generated)
        return err_set(e, LEAT_EINVAL, "column %s of table %s is computed: it cannot be written",
                       c->name, a->t->name);
    if (a->verb == VERB_ADD && (c->type == LOGICAL_TEXT || c->type == LOGICAL_BLOB ||
                                c->type == LOGICAL_BOOL || c->type == LOGICAL_JSON))
        return err_set(e, LEAT_EINVAL, "column %s of table %s is %s: nothing can be added to it",
                       c->name, a->t->name, c->type_text);
    return 0;
}

static int set_cells(struct table_action *a, const struct table_shape *s, struct err *e)
{
    if (s->n_cells > CELLS_MAX)
        return err_set(e, LEAT_EINVAL, "table %s: more than %d columns at once", a->t->name,
                       CELLS_MAX);
    a->cells = arena_zalloc(&a->jf->arena, (size_t)(s->n_cells + 1) * sizeof *a->cells);
    a->n_cells = s->n_cells;
    for (int i = 0; i < s->n_cells; i++) {
        a->cells[i] = find_column(a->t, s->columns[i], e);
        if (a->cells[i] == NULL)
            return LEAT_EINVAL;
        for (int j = 0; j < i; j++)
            if (a->cells[i] == a->cells[j])
                return err_set(e, LEAT_EINVAL, "table %s: column %s is given twice", a->t->name,
                               a->cells[i]->name);
        int rc = check_cell(a, a->cells[i], e);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static int key_is_wrong(const struct table_action *a, struct err *e)
{
    char names[256] = "";
    size_t n = 0;

    for (int i = 0; i < a->t->n_pk && n < sizeof names; i++)
        n +=
            (size_t)snprintf(names + n, sizeof names - n, "%s%s", i ? ", " : "", a->t->pk_names[i]);
    return err_set(e, LEAT_EINVAL, "%s of table %s requires the whole primary key: %s",
                   a->verb == VERB_PUT ? "put" : "this verb", a->t->name, names);
}

// The key is the primary key: in its own order, or by name in any order.
static int set_key(struct table_action *a, const struct table_shape *s, struct err *e)
{
    bool by_name = s->n_key > 0 && !bytes_is_null(s->key_columns[0]);

    if (a->verb == VERB_INSERT)
        return 0;
    a->n_key = a->t->n_pk;
    a->key = arena_zalloc(&a->jf->arena, (size_t)a->n_key * sizeof *a->key);
    if (s->n_key > 0 && s->n_key != a->n_key)
        return key_is_wrong(a, e);
    for (int i = 0; i < a->n_key; i++) {
        a->key[i] = by_name ? find_column(a->t, s->key_columns[i], e) : &a->t->columns[a->t->pk[i]];
        if (a->key[i] == NULL)
            return LEAT_EINVAL;
        if (a->key[i]->pk == 0)
            return key_is_wrong(a, e);
        bool given = a->verb != VERB_PUT;
        for (int j = 0; j < a->n_cells && !given; j++)
            given = a->cells[j] == a->key[i];
        if (!given)
            return key_is_wrong(a, e);
    }
    return 0;
}

struct rows *rows_of(struct jobfile *jf)
{
    if (jf->rows == NULL) {
        jf->rows = heap_zalloc(sizeof *jf->rows);
        jf->rows->gets = heap_zalloc((size_t)(jf->ddl.n_tables + 1) * sizeof(struct db_stmt *));
        hashmap_init(&jf->rows->statements, 0);
    }
    return jf->rows;
}

static int rows_prepare(struct tables *tables, const struct table_shape *shape,
                        struct table_action **out, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);
    struct table_action *a;
    int rc;

    ASSERT(shape->table >= 0 && shape->table < jf->ddl.n_tables);
    if (jf->ddl.tables[shape->table].view != NULL)
        return err_set(e, LEAT_EINVAL, "view %s is read-only: write the tables that it reads",
                       jf->ddl.tables[shape->table].name);
    a = heap_zalloc(sizeof *a);
    *a = (struct table_action){.jf = jf,
                               .t = &jf->ddl.tables[shape->table],
                               .verb = shape->verb,
                               .replaces = shape->replaces,
                               .in_order = shape->in_order};
    rc = set_cells(a, shape, e);
    if (rc == 0)
        rc = set_key(a, shape, e);
    if (rc < 0) {
        heap_free(a);
        return rc;
    }
    a->next = rows_of(jf)->actions;
    jf->rows->actions = a;
    *out = a;
    return 0;
}

static void variants_drop_last(struct table_action *a)
{
    struct variant **p = &a->variants;

    while ((*p)->next != NULL)
        p = &(*p)->next;
    variant_free(*p);
    *p = NULL;
    a->n_variants--;
}

static int variant_find(struct table_action *a, const struct variant *want, struct variant **out,
                        struct err *e)
{
    struct variant *v;
    int rc;

    for (struct variant **p = &a->variants; *p != NULL; p = &(*p)->next) {
        v = *p;
        if (memcmp(v->present, want->present, sizeof v->present) != 0)
            continue;
        *p = v->next;
        v->next = a->variants;
        *out = a->variants = v;
        return 0;
    }
    v = heap_alloc(sizeof *v);
    *v = *want;
    rc = variant_prepare(a, v, e);
    if (rc < 0) {
        variant_free(v);
        return rc;
    }
    if (a->n_variants == VARIANTS_MAX)
        variants_drop_last(a);
    a->n_variants++;
    v->next = a->variants;
    *out = a->variants = v;
    return 0;
}

// --- running ---

// A number for a column of type time that is plainly none: the record's own time says whether it
// may be of 1970.
int rows_check_moment(const struct table_action *a, const struct column *c, const struct value *v,
                      struct err *e)
{
    const char *why = NULL;
    struct timestamp t = {0};
    int64_t ms;

    if (c->type != LOGICAL_TIME)
        return 0;
    if ((v->type == VALUE_INT || v->type == VALUE_FLOAT ||
         (v->type == VALUE_LAZY && v->format == FORMAT_JSON && v->s.p[0] != '"')) &&
        timestamp_of(v, &t))
        why = datetime_of_field(t.ms, a->jf->tables.time, &ms);
    if (why == NULL)
        return 0;
    return err_set(e, LEAT_ETYPE, "column %s: %lld is not a time: %s", c->name, (long long)t.ms,
                   why);
}

static int bind_row(struct table_action *a, const struct variant *v, struct db_stmt *s,
                    const struct value *key, const struct value *cells, struct err *e)
{
    int param = 0, rc = 0;

    for (int i = 0; i < a->n_cells && rc == 0; i++)
        if (has(v, i) && a->stored) {
            cell_bind_stored(s, ++param, &cells[i]);
        } else if (has(v, i)) {
            rc = rows_check_moment(a, a->cells[i], &cells[i], e);
            if (rc == 0)
                rc = cell_bind(s, ++param, a->cells[i], &cells[i], &a->jf->scratch, e);
        }
    if (a->verb == VERB_PUT || a->verb == VERB_INSERT)
        return rc;
    for (int k = 0; k < a->n_key && rc == 0; k++) {
        if (value_is_nil(&key[k]))
            return err_set(e, LEAT_EKEY, "the key column %s is nil", a->key[k]->name);
        if (a->stored)
            cell_bind_stored(s, v->n_present + k + 1, &key[k]);
        else
            rc = cell_bind(s, v->n_present + k + 1, a->key[k], &key[k], &a->jf->scratch, e);
    }
    return rc;
}

static int exec(struct table_action *a, const struct variant *v, struct db_stmt *s,
                const struct value *key, const struct value *cells, struct err *e)
{
    int rc = bind_row(a, v, s, key, cells, e);

    if (rc == 0)
        rc = db_run(s, e);
    else
        db_reset(s);
    return rc;
}

static int run_variant(struct table_action *a, struct variant *v, const struct value *key,
                       const struct value *cells, bool *changed, struct err *e)
{
    int rc;

    if (a->verb != VERB_INSERT) {
        do
            rc = exec(a, v, v->update ? row_update_begin(v->update) : v->remove, key, cells, e);
        while (v->update != NULL && (rc = row_update_end(v->update, rc, e)) == ROW_UPDATE_AGAIN);
        if (rc < 0)
            return rc;
        *changed = v->update != NULL ? rc == 1 : db_changes(a->jf->db) > 0;
        if (a->outcome != ROW_OLDER)
            a->outcome = *changed                                       ? ROW_FOUND
                         : a->verb == VERB_PATCH || v->required != NULL ? ROW_ABSENT
                                                                        : ROW_NEW;
        if (*changed || a->verb == VERB_DELETE)
            return 0;
        if (a->verb == VERB_PATCH)
            return err_set(e, LEAT_EMISSING, "there is no row with that key");
    }
    if (v->required != NULL)
        return err_set(e, LEAT_EMISSING,
                       a->verb == VERB_INSERT
                           ? "column %s is required"
                           : "there is no row with that key yet, and a new one needs column %s",
                       v->required);
    *changed = true;
    return exec(a, v, v->insert, key, cells, e);
}

// One verb with what it is given.
struct running {
    struct table_action *a;
    struct variant *v;
    const struct value *key, *cells;
    bool *changed;
};

static int run_it(void *arg, struct err *e)
{
    struct running *r = arg;
    struct jobfile *jf = r->a->jf;
    int rc = run_variant(r->a, r->v, r->key, r->cells, r->changed, e);

    if (rc == 0 && r->a->verb == VERB_DELETE && !*r->changed && !r->a->stored)
        return rows_report_absent(&jf->tables, (int)(r->a->t - jf->ddl.tables), r->key,
                                  r->a->n_key);
    return rc;
}

// The value of a part of the primary key; NULL if it has none, or a patch changes it.
static const struct value *key_part(const struct running *r, const struct column *c)
{
    const struct table_action *a = r->a;
    const struct value *cell = NULL;

    for (int i = 0; i < a->n_cells; i++)
        if (a->cells[i] == c && has(r->v, i))
            cell = &r->cells[i];
    if (a->verb == VERB_PUT || a->verb == VERB_INSERT)
        return cell;
    for (int i = 0; i < a->n_key; i++)
        if (a->key[i] == c && (cell == NULL || value_eq(cell, &r->key[i], &a->jf->scratch)))
            return &r->key[i];
    return NULL;
}

// Returns, by column of the table, whether the write sets it; NULL for a deletion.
static const bool *given_columns(const struct running *r)
{
    const struct table_action *a = r->a;
    bool *given;

    if (a->verb == VERB_DELETE)
        return NULL;
    given = arena_zalloc(&a->jf->scratch, (size_t)a->t->n_columns * sizeof *given);
    for (int i = 0; i < a->n_cells; i++)
        given[a->cells[i] - a->t->columns] = a->replaces || has(r->v, i);
    return given;
}

static int run_at(struct running *r, struct history_place *p, bool late, struct err *e)
{
    struct table_action *a = r->a;
    int rc;

    a->has_version = a->in_order;
    a->version = p->from;
    if (p->in_order)
        return history_in_order(a->jf, p, a->verb == VERB_DELETE, run_it, r, e);
    if (a->in_order) {
        a->outcome = ROW_OLDER;
        return history_outdated(a->jf, p, run_it, r, e);
    }
    if (late && a->verb != VERB_ADD) {
        a->outcome = ROW_OLDER;
        return history_late(a->jf, p, run_it, r, e);
    }
    rc = run_it(r, e);
    return rc == 0 && a->verb == VERB_DELETE && !*r->changed ? history_gone(a->jf, p, e) : rc;
}

// What says how a row is says so of its own time.
static int run_in_time(struct running *r, struct err *e)
{
    struct table_action *a = r->a;
    const struct jobtable *t = a->t;
    struct value *key;
    struct history_place place;
    int rc;

    if (t->history == NULL)
        return run_it(r, e);
    key = arena_alloc(&a->jf->scratch, (size_t)t->n_pk * sizeof *key);
    for (int i = 0; i < t->n_pk; i++) {
        const struct value *part = key_part(r, &t->columns[t->pk[i]]);

        if (part == NULL || value_is_nil(part))
            return run_it(r, e); // which says what is wrong, or makes a key
        key[i] = *part;
    }
    for (int i = 0; i < t->n_pk && !a->stored; i++) {
        struct value part = key[i];

        if ((rc = cell_convert(&t->columns[t->pk[i]], &part, &a->jf->scratch, &key[i], e)) != 0)
            return rc;
    }
    place = (struct history_place){.table = (int)(t - a->jf->ddl.tables),
                                   .key = key,
                                   .given = given_columns(r),
                                   .in_order =
                                       a->in_order && (a->stored || !a->jf->tables.outdated)};
    rc = history_place(a->jf, &place, e);
    if (rc == 1 && a->verb == VERB_PATCH && place.from == INT64_MIN) // it has waited for its row
        rc = history_place_at_begin(a->jf, &place, e);
    if (rc >= 0)
        rc = run_at(r, &place, rc == 1, e);
    return rc == 0 ? history_note_write(a->jf, &place, e) : rc;
}

static int find_present(const struct table_action *a, const struct value *cells,
                        struct variant *out, struct err *e)
{
    *out = (struct variant){0};
    for (int i = 0; i < a->n_cells; i++) {
        if (cells[i].type == VALUE_MISSING) {
            if (a->verb == VERB_PUT && in_key(a, a->cells[i]))
                return err_set(e, LEAT_EMISSING, "the key column %s is missing", a->cells[i]->name);
            continue;
        }
        if (a->verb == VERB_ADD && cells[i].type == VALUE_NULL)
            return err_set(e, LEAT_ETYPE, "nil cannot be added to column %s", a->cells[i]->name);
        out->present[i / 64] |= UINT64_C(1) << (i % 64);
        out->n_present++;
    }
    return 0;
}

// Deletes the row that the action is about to write if its ttl has ended before the record's time.
// What is wrong with the key is left for the action to report.
static int expire_target(struct table_action *a, const struct value *key, const struct value *cells,
                         struct err *e)
{
    const struct jobtable *t = a->t;
    int table = (int)(t - a->jf->ddl.tables), rc;
    struct arena *scratch = &a->jf->scratch;
    struct value *pk, row;
    int64_t at;

    arena_reset(scratch);
    pk = rows_target(a, key, cells);
    rc = rows_get_stored(a->jf, table, pk, scratch, &row, e);
    if (rc < 0)
        return rc == LEAT_ETYPE || rc == LEAT_EKEY ? 0 : rc;
    at = expire_moment(t, &row, scratch);
    return at <= a->jf->tables.time ? expire_row(a->jf, table, pk, at, e) : 0;
}

int rows_end_statement(struct jobfile *jf, struct err *e)
{
    changes_flush_tap(jf);
    return history_write(jf, e);
}

static int run_verb(struct table_action *a, const struct value *key, const struct value *cells,
                    bool *changed, struct err *e)
{
    struct variant want, *v;
    bool ignored;
    size_t mark;
    int rc = jf_inside(a->jf, e);

    if (rc == 0 && a->t->ttl_column != NULL &&
        expire_is_near(a->jf, (int)(a->t - a->jf->ddl.tables)))
        rc = expire_target(a, key, cells, e);
    if (rc < 0)
        return rc;
    mark = changes_mark(a->jf);
    arena_reset(&a->jf->scratch);
    rc = find_present(a, cells, &want, e);
    if (rc == 0)
        rc = variant_find(a, &want, &v, e);
    if (rc == 0)
        rc = run_in_time(&(struct running){a, v, key, cells, changed != NULL ? changed : &ignored},
                         e);
    if (rc == 0)
        rc = rows_end_statement(a->jf, e);
    if (rc == 0)
        return 0;
    changes_undo(a->jf, mark);
    history_forget(a->jf);
    rc = jf_error(a->jf, rc, e);
    if (rc == LEAT_EMISSING && db_in_transaction(a->jf->db))
        rows_explain_missing(a->jf, a->t, a->cells, a->n_cells, cells, e);
    return err_wrap(e, rc, "table %s", a->t->name);
}

int rows_run_stored(struct table_action *a, const struct value *key, const struct value *cells,
                    bool likely_new, struct err *e)
{
    struct variant want, *v;
    struct err why;
    bool changed;
    int rc = find_present(a, cells, &want, e);

    if (rc == 0)
        rc = variant_find(a, &want, &v, e);
    if (rc < 0)
        return rc;
    a->outcome = ROW_NEW;
    a->stored = true;
    likely_new = likely_new && v->insert != NULL && v->update != NULL && v->required == NULL;
    if (likely_new)
        rc = exec(a, v, v->insert, key, cells, &why);
    if (!likely_new || rc == LEAT_ECONSTRAINT)
        rc = run_in_time(&(struct running){a, v, key, cells, &changed}, e);
    else if (rc != 0)
        rc = err_set(e, rc, "%s", why.text);
    a->stored = false;
    return rc;
}

static int rows_run(struct table_action *a, const struct value *key, const struct value *cells,
                    bool *changed, struct err *e)
{
    int rc = write_back_add(a, key, cells, changed == NULL, e);

    if (rc != 0)
        return rc < 0 ? rc : 0;
    a->outcome = ROW_NEW;
    a->has_version = false;
    if (a->jf->tables.trace == NULL)
        return run_verb(a, key, cells, changed, e);
    return rows_trace_write(a, key, cells, run_verb(a, key, cells, changed, e));
}

static int rows_get(struct tables *tables, int table, const struct value *key, int n_key,
                    struct arena *a, struct value *row, struct err *e)
{
    return rows_get_now(tables, &(struct table_moment){table, key, n_key, tables->time}, a, row, e);
}

static int rows_columns(struct tables *tables, int table, const char *const **names,
                        const char *const **types)
{
    const struct jobtable *t = &container_of(tables, struct jobfile, tables)->ddl.tables[table];

    if (names != NULL)
        *names = t->names;
    if (types != NULL)
        *types = t->types;
    return t->n_names;
}

static int rows_primary_key(struct tables *tables, int table, const char *const **names)
{
    const struct jobtable *t = &container_of(tables, struct jobfile, tables)->ddl.tables[table];

    if (names != NULL)
        *names = t->pk_names;
    return t->n_pk;
}

static int rows_collation(struct tables *tables, int table, const char *column, struct arena *a,
                          const char **out, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);

    return history_collation(jf->db, &jf->ddl.tables[table], column, a, out, e);
}

void rows_unload(struct jobfile *jf)
{
    write_back_unload(jf);
    if (jf->rows == NULL)
        return;
    while (jf->rows->actions != NULL) {
        struct table_action *a = jf->rows->actions;
        jf->rows->actions = a->next;
        while (a->variants != NULL) {
            struct variant *v = a->variants;
            a->variants = v->next;
            variant_free(v);
        }
        heap_free(a);
    }
    for (int i = 0; i < jf->ddl.n_tables; i++)
        db_stmt_free(jf->rows->gets[i]);
    rows_forget_statements(jf->rows);
    heap_free(jf->rows->indexed);
    heap_free(jf->rows->gets);
    heap_free(jf->rows);
    jf->rows = NULL;
}

const struct tables_ops jobfile_tables_ops = {
    .prepare = rows_prepare,
    .run = rows_run,
    .get = rows_get,
    .get_at = rows_get_at,
    .sql = rows_sql,
    .columns = rows_columns,
    .primary_key = rows_primary_key,
    .collation = rows_collation,
    .required_default = rows_required_default,
    .watch = changes_watch,
    .next_change = changes_next,
    .due = expire_due,
    .expire = expire_rows,
    .expires = expire_may,
    .tap = changes_tap,
    .defer = write_back_defer,
    .flush = write_back_end,
    .held = write_back_held,
};
