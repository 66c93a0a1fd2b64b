// SPDX-License-Identifier: Apache-2.0
#include "runtime/record/cell_text.h"

// Replaces the JSON string that begins at `start` by its content.
static int unquote_cell(struct buf *out, size_t start, struct err *e)
{
    struct arena a = {0};
    struct bytes json = arena_copy(&a, bytes_of(out->p + start, out->n - start));
    struct value text;
    int rc = value_decode(FORMAT_JSON, json, &a, &text, e);

    if (rc == 0)
        rc = value_force(&text, &a, e);
    if (rc == 0) {
        out->n = start;
        buf_append_bytes(out, text.s);
    }
    arena_deinit(&a);
    return rc;
}

int cell_text_append(const struct value *v, struct buf *out, struct err *e)
{
    size_t start = out->n;

    if (v->type == VALUE_TEXT)
        buf_append_bytes(out, v->s);
    if (v->type == VALUE_TEXT || value_is_nil(v))
        return 0;
    int rc = value_write_json(v, out, e);

    return rc == 0 && out->p[start] == '"' ? unquote_cell(out, start, e) : rc;
}
