// SPDX-License-Identifier: Apache-2.0
//
// Translates a changelog's lookup join into the materialized view that is a table-table join, as
// advice for `leat check`. The view has the columns of a :select that follows the join, if those
// are plain fields, and the destination of the stream.
#include "operators/join.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/plan_passes.h"

struct advice {
    struct plan *plan;
    const struct join_settings *join;
    const char *left, *right; // the names of the two tables in the SQL
    const char *key;          // the column that holds the changelog's key
    bool key_selected;
    struct buf sql;
};

// Returns the node that alone reads the output of `n`, or NULL.
static struct plan_node *only_reader(struct plan *p, const struct plan_node *n)
{
    return n->n_outs[OUT_MAIN] == 1 ? &p->nodes[n->outs[OUT_MAIN][0].node] : NULL;
}

static const char *as_identifier(struct plan *p, const char *name)
{
    char *copy = arena_strdup(&p->arena, name);

    for (char *c = copy; *c != 0; c++)
        if (*c == '.' || *c == '-')
            *c = '_';
    return copy;
}

// Returns the column for a field of either side, such as "team" or "t.name"; else NULL.
static const char *column_of(const struct advice *v, const struct plan_expr *x)
{
    struct arena *a = &v->plan->arena;
    struct bytes last;

    if (x->text == NULL || strcmp(x->text, "$key") == 0)
        return x->text != NULL ? arena_printf(a, "%s.%s", v->left, v->key) : NULL;
    if (x->compiled == NULL || !expr_is_path(x->compiled, &last))
        return NULL;
    struct bytes path = expr_path(x->compiled, 0), as = v->join->as;
    if (bytes_eq(path, last) && !bytes_eq(path, as))
        return arena_printf(a, "%s.%.*s", v->left, BYTES_FMT(last));
    if (bytes_eq_str(path, arena_printf(a, "%.*s.%.*s", BYTES_FMT(as), BYTES_FMT(last))))
        return arena_printf(a, "%s.%.*s", v->right, BYTES_FMT(last));
    return NULL;
}

static bool append_selected(struct advice *v, struct plan_node *select)
{
    int n = 0;
    const struct plan_field *fields = select != NULL ? select_fields(select, &n) : NULL;

    for (int i = 0; i < n; i++)
        if (column_of(v, &fields[i].expr) == NULL)
            return false;
    for (int i = 0; i < n; i++)
        v->key_selected = v->key_selected || bytes_eq_str(fields[i].name, v->key);
    if (n > 0 && !v->key_selected)
        buf_printf(&v->sql, "%s.%s, ", v->left, v->key);
    for (int i = 0; i < n; i++) {
        const char *column = column_of(v, &fields[i].expr);

        buf_printf(&v->sql, "%s%s", i > 0 ? ", " : "", column);
        if (!bytes_eq_str(fields[i].name, strrchr(column, '.') + 1))
            buf_printf(&v->sql, " as %.*s", BYTES_FMT(fields[i].name));
    }
    return n > 0;
}

static void append_all_columns(struct advice *v, const struct type *row)
{
    buf_printf(&v->sql, "%s.*", v->left);
    for (size_t i = 0; i < row->n_fields; i++) {
        struct bytes name = row->fields[i].name;

        if (!plan_is_key_column(v->plan, v->join->table, name))
            buf_printf(&v->sql, ", %s.%.*s as %s_%.*s", v->right, BYTES_FMT(name), v->right,
                       BYTES_FMT(name));
    }
}

static void append_condition(struct advice *v, const struct type *row)
{
    const char *word = " on ";

    for (size_t i = 0; i < row->n_fields; i++) {
        struct bytes name = row->fields[i].name;
        const char *value = column_of(v, &(struct plan_expr){.text = "$key"});

        if (!plan_is_key_column(v->plan, v->join->table, name))
            continue;
        for (const struct plan_field *f = v->join->on; f < v->join->on + v->join->n_on; f++)
            if (bytes_is_null(f->name) || bytes_eq(f->name, name))
                value = column_of(v, &f->expr);
        buf_printf(&v->sql, "%s%s.%.*s = %s", word, v->right, BYTES_FMT(name),
                   value != NULL ? value : "...");
        word = " and ";
    }
}

const char *join_view_advice(struct plan *p, const struct plan_node *n)
{
    const struct plan_source *source = &plan_origin(p, n)->source;
    const struct join_settings *x = join_settings(n);
    const struct type *row = plan_row_type(p, x->table);
    const char *table = p->tables[x->table].name;
    struct advice v = {.plan = p,
                       .join = x,
                       .left = as_identifier(p, source->topic),
                       .right = arena_printf(&p->arena, "%s_row", table),
                       .key = source->has_key && source->key.text ? source->key.text : "id"};
    struct plan_node *next = only_reader(p, n);

    if (strcmp(v.left, table) != 0)
        v.right = table;
    if (append_selected(&v, next))
        next = only_reader(p, next);
    else
        append_all_columns(&v, row);
    buf_printf(&v.sql, " from %s %sjoin %s%s%s", v.left, x->kind == JOIN_LEFT ? "left " : "", table,
               v.right != table ? " " : "", v.right != table ? v.right : "");
    append_condition(&v, row);

    bool published = next != NULL && next->kind == NODE_TO && !next->to.has_route;
    const char *name = arena_printf(&p->arena, "%s_%s", v.left, table);
    if (next != NULL && next->kind == NODE_INTO)
        name = p->tables[next->into.table].name;
    return arena_printf(
        &p->arena,
        "Rows of a changelog are not joined again when %s changes. Write \"%s\" into a table %s "
        "with the primary key %s, and join the tables in a materialized view: view \"%s\" "
        "[[ select %s ]] { materialized = true, key = \"%s\" }%s",
        table, source->topic, v.left, v.key, name, arena_move_str(&p->arena, &v.sql), v.key,
        published ? arena_printf(&p->arena, " :changes():to \"%s\"", next->to.topic) : "");
}
