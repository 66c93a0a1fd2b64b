// SPDX-License-Identifier: Apache-2.0
#include "runtime/record/keys/key_text.h"

#include <stdio.h>

#include "runtime/base/hex.h"
#include "runtime/record/fieldplan.h"
#include "runtime/record/value.h"

static bool is_text(struct bytes b)
{
    return b.n == 0 || (bytes_is_utf8(b) && memchr(b.p, 0, b.n) == NULL);
}

static bool append_parts(struct bytes key, struct buf *out)
{
    struct arena a = {0};
    struct value parts;
    bool is_composite = value_decode(FORMAT_MSGPACK, key, &a, &parts, NULL) == 0 &&
                        value_is_array(&parts) && value_write_json(&parts, out, NULL) == 0;

    arena_deinit(&a);
    return is_composite && is_text(buf_bytes(out));
}

void key_text_format(struct bytes key, char *out, size_t size)
{
    struct buf text = BUF_EMPTY;

    if (is_text(key)) {
        buf_append_bytes(&text, key);
    } else if (!append_parts(key, &text)) {
        buf_clear(&text);
        buf_append_str(&text, "0x");
        hex_append(bytes_of(key.p, key.n < size ? key.n : size), &text);
    }
    snprintf(out, size, "%s", buf_cstr(&text));
    out[bytes_utf8_prefix(bytes_str(out))] = 0;
    buf_deinit(&text);
}
