// SPDX-License-Identifier: Apache-2.0
#include "projections/views/view_stage.h"

#include <strings.h>

#include "runtime/base/sql_text.h"

// Returns a copy of an array of n items with room for one more.
static void *extend(struct arena *a, const void *items, int n, size_t size)
{
    void *copy = arena_zalloc(a, (size_t)(n + 1) * size);

    if (n > 0)
        memcpy(copy, items, (size_t)n * size);
    return copy;
}

void view_stage_use(struct view_stage *s, struct arena *a, const char *table, const char *column)
{
    int i = 0;

    while (i < s->n_inputs && strcasecmp(s->inputs[i].table, table) != 0)
        i++;
    if (i == s->n_inputs) {
        s->inputs = extend(a, s->inputs, s->n_inputs, sizeof *s->inputs);
        s->inputs[s->n_inputs++].table = arena_strdup(a, table);
    }
    if (column == NULL)
        return;
    struct view_input *input = &s->inputs[i];
    for (int k = 0; k < input->n_columns; k++)
        if (strcasecmp(input->columns[k], column) == 0)
            return;
    input->columns = extend(a, input->columns, input->n_columns, sizeof *input->columns);
    input->columns[input->n_columns++] = arena_strdup(a, column);
}

bool view_stages_use(const struct view_stages *stages, const char *table, const char *column)
{
    for (const struct view_stage *s = stages->stages; s < stages->stages + stages->n_stages; s++)
        for (int k = 0; k < s->n_inputs; k++) {
            const struct view_input *input = &s->inputs[k];
            bool uses = column == NULL;

            for (int c = 0; c < input->n_columns && !uses; c++)
                uses = strcasecmp(input->columns[c], column) == 0;
            if (uses && strcasecmp(input->table, table) == 0)
                return true;
        }
    return false;
}

void view_stage_add_index(struct view_stage *s, struct arena *a, const char *table,
                          const char *terms, const char *where)
{
    const char *definition = where != NULL ? arena_printf(a, "(%s) WHERE %s", terms, where)
                                           : arena_printf(a, "(%s)", terms);
    const char *name = arena_printf(a, VIEW_INDEX_PREFIX "%s_%08x", table,
                                    (unsigned)bytes_murmur2(bytes_str(definition)));
    struct buf sql = BUF_EMPTY;

    for (int i = 0; i < s->n_indexes; i++)
        if (strcmp(s->indexes[i].name, name) == 0)
            return;
    buf_append_str(&sql, "CREATE INDEX IF NOT EXISTS ");
    sql_append_name(&sql, name);
    buf_append_str(&sql, " ON ");
    sql_append_name(&sql, table);
    buf_printf(&sql, " %s", definition);
    s->indexes = extend(a, s->indexes, s->n_indexes, sizeof *s->indexes);
    s->indexes[s->n_indexes++] = (struct view_index){
        .name = name, .table = arena_strdup(a, table), .create = arena_move_str(a, &sql)};
}

void view_append_name(struct buf *sql, const char *name)
{
    sql_append_name(sql, name);
}

void view_append_column(struct buf *sql, const struct view_column *c)
{
    sql_append_name(sql, c->name);
    buf_printf(sql, " %s", c->storage != NULL ? c->storage : "ANY");
    if (c->collation != NULL)
        buf_printf(sql, " COLLATE %s", c->collation);
}

// Returns the column at this position of a stored record, which begins with the primary key.
static const struct view_column *column_of_record(const struct view_stage *s, int position)
{
    if (position < s->n_pk)
        return &s->columns[s->pk[position]];
    position -= s->n_pk;
    for (int i = 0;; i++) {
        bool is_key = false;

        for (int k = 0; k < s->n_pk; k++)
            is_key = is_key || s->pk[k] == i;
        if (!is_key && position-- == 0)
            return &s->columns[i];
    }
}

// Tests whether column i is stored as ANY instead of REAL, because position i of the record may
// hold an integer (see preupdate_row.c). This is a part of the stored format.
static bool is_real_stored_as_any(const struct view_stage *s, int i)
{
    const char *own = s->columns[i].storage, *other = column_of_record(s, i)->storage;

    return s->is_last && own != NULL && strcmp(own, "REAL") == 0 &&
           (other == NULL || strcmp(other, "INTEGER") == 0 || strcmp(other, "ANY") == 0);
}

void view_stage_append_create(const struct view_stage *s, struct buf *sql)
{
    buf_append_str(sql, "CREATE TABLE ");
    sql_append_name(sql, s->table);
    buf_append_str(sql, " (");
    for (int i = 0; i < s->n_columns; i++) {
        struct view_column c = s->columns[i];

        c.storage = is_real_stored_as_any(s, i) ? NULL : c.storage;
        view_append_column(sql, &c);
        buf_append_str(sql, ", ");
    }
    buf_append_str(sql, "PRIMARY KEY (");
    for (int i = 0; i < s->n_pk; i++) {
        buf_append_str(sql, i > 0 ? ", " : "");
        sql_append_name(sql, s->columns[s->pk[i]].name);
    }
    buf_append_str(sql, ")) STRICT, WITHOUT ROWID");
}
