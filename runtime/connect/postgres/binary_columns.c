// SPDX-License-Identifier: Apache-2.0
//
// Lists a table's bytea columns for the job, to which they arrive as base64 strings
// (record/binary_fields.h).
#include "runtime/connect/postgres/pg_session.h"

#include "runtime/connect/postgres/type_conversion.h"

int binary_columns_note(struct pg_table *t, const struct pg_column *columns, int n, struct err *e)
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
    buf_deinit(&names);
    return rc;
}
