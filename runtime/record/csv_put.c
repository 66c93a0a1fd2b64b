// SPDX-License-Identifier: Apache-2.0
#include "runtime/record/csv_put.h"

void csv_put_cell(struct buf *out, struct bytes text, bool quoted)
{
    for (size_t i = 0; i < text.n && !quoted; i++)
        quoted = text.p[i] != 0 && strchr(",\"\r\n", text.p[i]) != NULL;
    buf_append_str(out, quoted ? "\"" : "");
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '"')
            buf_append_byte(out, '"');
        buf_append_byte(out, text.p[i]);
    }
    buf_append_str(out, quoted ? "\"" : "");
}
