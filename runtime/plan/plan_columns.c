// SPDX-License-Identifier: Apache-2.0
//
// What a table's declaration says of its rows, as far as it can be told by reading it: names and
// types, so that expressions over rows are checked when the job is loaded. What is wrong with a
// declaration is not said here: the job file makes the table, and SQLite judges it.
//
//   id text primary key, "unit price" decimal(10,2) not null, n integer, check (n > 0)
//      -> id text, unit price decimal(10,2), n integer
#include "runtime/plan/plan_columns.h"

#include <strings.h>

#include "runtime/plan/plan_passes.h"

static const struct type *declared_type(const char *text, struct arena *a)
{
    static const struct {
        const char *word;
        const struct type *type;
    } types[] = {
        {"text", &type_text},   {"integer", &type_integer}, {"int", &type_integer},
        {"real", &type_number}, {"number", &type_number},   {"blob", &type_bytes},
        {"bool", &type_bool},   {"time", &type_time},
    };
    const struct type *decimal;

    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (strcasecmp(text, types[i].word) == 0)
            return types[i].type;
    if (strncasecmp(text, "time(", 5) == 0)
        return &type_time_micros;
    if (strncasecmp(text, "decimal(", 8) == 0 &&
        type_parse(bytes_str(arena_printf(a, "decimal%s", text + 7)), a, &decimal, NULL) == 0)
        return decimal;
    return &type_any;
}

const struct type *plan_type_of_definition(const struct sql_definition *d, const char *table,
                                           struct arena *a)
{
    struct type_field *fields = arena_alloc(a, ((size_t)d->n_parts + 1) * sizeof *fields);
    struct type *row = arena_alloc(a, sizeof *row);
    size_t n = 0;

    for (const struct definition_part *c = d->parts; c < d->parts + d->n_parts; c++)
        if (c->name != NULL && (c->tokens->kind == SQL_WORD || c->tokens->kind == SQL_NAME))
            fields[n++] = (struct type_field){bytes_str(c->name), declared_type(c->type, a)};
    if (n == 0 || d->tokens[d->n_tokens - 1].kind == SQL_BAD)
        return &type_any;
    *row = *type_object(a, fields, n, false);
    row->name = arena_printf(a, "table %s", table);
    return row;
}

const struct type *plan_row_type(struct plan *p, int table)
{
    struct plan_table *t = &p->tables[table];

    if (t->row == NULL)
        t->row = plan_type_of_definition(&t->definition, t->name, &p->arena);
    return t->row;
}

bool plan_table_has_blobs(const struct plan_table *t)
{
    for (int i = 0; i < t->definition.n_parts; i++)
        if (strcasecmp(t->definition.parts[i].type, "blob") == 0)
            return true;
    return false;
}

int plan_column_key_position(const struct plan_table *t, struct bytes column)
{
    int position = 0;

    for (const struct definition_expr *x = t->definition.exprs; x != NULL; x = x->next) {
        if (x->clause != DEF_PRIMARY_KEY)
            continue;
        if (x->column != NULL && bytes_eq_str(column, x->column))
            return position;
        position++;
    }
    return -1;
}

bool plan_column_is_key(const struct plan_table *t, struct bytes column)
{
    return plan_column_key_position(t, column) >= 0;
}

bool plan_table_has_foreign_keys(const struct plan_table *t)
{
    return t->definition.clauses & DEF_REFERENCES;
}

bool plan_is_key_column(struct plan *p, int table, struct bytes column)
{
    return plan_column_is_key(&p->tables[table], column);
}

static bool column_has(const struct plan_table *t, struct bytes column, unsigned clauses)
{
    const struct definition_part *c = definition_column(&t->definition, column);

    return c != NULL && (c->clauses & clauses);
}

bool plan_column_fills_itself(const struct plan_table *t, struct bytes column)
{
    return column_has(t, column, DEF_DEFAULT | DEF_GENERATED);
}

bool plan_column_is_required(const struct plan_table *t, struct bytes column)
{
    return column_has(t, column, DEF_NOT_NULL);
}

bool plan_replaces_rows(const struct plan *p, const struct plan_node *n)
{
    if (n->kind != NODE_INTO || !n->on_changelog)
        return false;
    for (int i = 0; i < p->n_nodes && (n->row_effects & ROWS_REBUILT); i++)
        if (&p->nodes[i] != n &&
            (plan_node_writes(&p->nodes[i], n->into.table) || plan_node_names_db(p, i)))
            return false;
    return true;
}
