// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/http_escape.h"

#include <ctype.h>

void http_escape(struct bytes text, struct buf *out)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c != 0 && c < 0x80 && (isalnum(c) || strchr("-._~", c) != NULL))
            buf_append_byte(out, c);
        else
            buf_printf(out, "%%%02X", c);
    }
}
