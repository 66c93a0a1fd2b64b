// SPDX-License-Identifier: Apache-2.0
//
// Lists a table's bytea columns for the job, to which they arrive as base64 strings
// (record/binary_fields.h).
#include "runtime/connect/postgres/pg_session.h"

#include "runtime/base/trace.h"
#include "runtime/connect/postgres/type_conversion.h"

// Returns 1 if the list has columns, and is the first one for records that are already stored.
static int note(struct pg_table *t, const struct pg_column *columns, int n, struct err *e)
{
    struct buf names = BUF_EMPTY;
    int n_keys = 0, n_binary_keys = 0;

    for (int i = 0; i < n && !t->plan->outbox.payload_only; i++) {
        bool is_binary = pg_type_is_binary(columns[i].type);

        n_keys += columns[i].key > 0;
        n_binary_keys += columns[i].key > 0 && is_binary;
        if (!is_binary || (!t->kind->keyed && row_record_column(columns[i].name) != NULL))
            continue;
        buf_append_byte(&names, names.n > 0 ? ',' : '[');
        json_write_text(bytes_str(columns[i].name), &names);
    }
    if (names.n > 0)
        buf_append_str(&names,
                       t->kind->keyed && n_keys == 1 && n_binary_keys == 1 ? ",\"\"]" : "]");

    int rc = spool_set_binary_fields(&t->stream, buf_cstr(&names), t->arena, e);
    if (rc == 1 && names.n == 0)
        rc = 0;
    buf_deinit(&names);
    return rc;
}

int binary_columns_note(struct pg_table *t, const struct pg_column *columns, int n, struct err *e)
{
    int rc = note(t, columns, n, e);

    return rc < 0 ? rc : 0;
}

int binary_columns_begin(const struct plan *p, struct pg_table *t, struct err *e)
{
    int rc = note(t, t->columns, t->n_columns, e);

    for (int i = 0; i < p->n_tables && rc == 1; i++)
        if (p->tables[i].body != NULL && strcasestr(p->tables[i].body, "blob") != NULL)
            trace_job(TRACE_WARN, p->job,
                      "PostgreSQL: blob columns now get the bytes of the bytea columns of %s, and "
                      "no longer "
                      "their base64. If table %s has such a column, raise the job's version to "
                      "correct its rows",
                      t->name, p->tables[i].name);
    return rc < 0 ? rc : 0;
}

int binary_columns_changed(struct pg_table *t, int64_t offset, struct err *e)
{
    struct buf name = BUF_EMPTY;
    struct bytes names;
    int rc = spool_binary_fields(&t->stream, offset, t->arena, &names, e);

    for (int i = 0; i < t->n_columns && rc == 0; i++) {
        buf_clear(&name);
        if (names.n > 0)
            json_write_text(bytes_str(t->columns[i].name), &name);

        bool was_binary = names.n > 0 && memmem(names.p, names.n, name.p, name.n) != NULL;
        rc = was_binary != pg_type_is_binary(t->columns[i].type);
    }
    buf_deinit(&name);
    return rc;
}
