// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/extra_rows.h"

#include "runtime/base/number.h"
#include "runtime/record/json_put.h"

struct scan {
    struct row_batch *batch;
    const struct target_table *table;
};

bool extra_rows_have_exact_keys(const struct feed_target *t)
{
    for (const struct feed_column *c = t->columns; c < t->columns + t->n_columns; c++)
        if (c->key && c->type != LOGICAL_TEXT && c->type != LOGICAL_INTEGER)
            return false;
    return true;
}

// `text` ends in a NUL.
static void put_key_part(struct buf *key, const struct target_table *t, int i, struct bytes text)
{
    enum logical type = t->target->columns[i].type;
    const char *p = (const char *)text.p, *point = strchr(p, '.');
    bool is_padded = (t->is_json[i] || strcmp(t->types[i].scalar, "numeric") == 0) &&
                     point != NULL && point[strspn(point, ".0")] == 0;
    struct bytes digits = is_padded ? bytes_of(p, (size_t)(point - p)) : text;
    char plain[NUMBER_TEXT_SIZE];
    int64_t n;

    if (type == LOGICAL_INTEGER && number_parse_int(digits, &n) == 0 &&
        bytes_eq(digits, bytes_of(plain, number_format_int(n, plain))))
        json_put_raw(key, NULL, digits);
    else if (type == LOGICAL_ANY && t->is_json[i] && strchr("\"-0123456789", *p) != NULL)
        json_put_raw(key, NULL, text);
    else
        json_put_string(key, NULL, text);
}

static int spool_deletion(void *arg, const struct bytes *found, int n, struct err *e)
{
    const struct scan *s = arg;
    const struct feed_target *t = s->table->target;
    struct arena *a = &s->batch->cells;
    struct buf key = BUF_EMPTY;

    arena_reset(a);
    struct feed_cell *cells = arena_zalloc(a, (size_t)t->n_columns * sizeof *cells);
    for (int i = 0, k = 0; i < t->n_columns && k < n; i++)
        if (t->columns[i].key)
            cells[i].text = found[k++];
    json_put_open(&key, NULL, '[');
    for (int k = 0; k < n; k++)
        for (int i = 0; i < t->n_columns; i++)
            if (!bytes_is_null(cells[i].text) && t->columns[i].key_index == k)
                put_key_part(&key, s->table, i, cells[i].text);
    json_put_close(&key, ']');
    // Each resync meets these rows again, so they are no evidence of an outage.
    struct feed_row row = {.target = t->index,
                           .deleted = true,
                           .retried = true,
                           .key = arena_move(a, &key),
                           .cells = cells};
    s->batch->parts[t->index].removes++;
    return row_spool_add(s->batch->spool, &row, e);
}

int extra_rows_spool(struct row_batch *b, const struct target_table *t, struct err *e)
{
    b->parts[t->target->index].removes = 0;
    return pg_conn_rows(b->session->conn, t->sql.select_unlisted, spool_deletion,
                        &(struct scan){b, t}, e);
}
