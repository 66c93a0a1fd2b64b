// SPDX-License-Identifier: Apache-2.0
#include "projections/query/page_cursor.h"

#include "projections/query/query_part.h"
#include "runtime/base/base64.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"

enum { CHECKSUM_BYTES = 4 };

static void translate(struct buf *text, const char from[2], const char to[2])
{
    for (size_t i = 0; i < text->n; i++)
        for (int k = 0; k < 2; k++)
            if (text->p[i] == (uint8_t)from[k])
                text->p[i] = (uint8_t)to[k];
}

const char *page_cursor_encode(struct bytes cells, uint32_t scope, struct arena *a)
{
    struct buf raw = BUF_EMPTY, text = BUF_EMPTY;

    buf_append_bytes(&raw, cells);
    buf_append_be32(&raw, crc32c_more(scope, cells));
    base64_append(&text, buf_bytes(&raw));
    buf_deinit(&raw);
    while (text.p[text.n - 1] == '=')
        text.n--;
    translate(&text, "+/", "-_");
    return arena_move_str(a, &text);
}

static bool decode_cursor(struct bytes text, const uint32_t *scope, struct arena *a,
                          struct value *key, int n)
{
    struct buf standard = BUF_EMPTY;
    struct bytes cells;

    buf_append_bytes(&standard, text);
    translate(&standard, "-_", "+/");
    if (!base64_read(arena_move(a, &standard), a, &cells) || cells.n <= CHECKSUM_BYTES)
        return false;
    cells.n -= CHECKSUM_BYTES;
    if (scope != NULL && load_be32(cells.p + cells.n) != crc32c_more(*scope, cells))
        return false;
    for (int i = 0; i < n; i++)
        if (!query_part_take_cell(&cells, &key[i]))
            return false;
    return cells.n == 0;
}

bool page_cursor_decode(struct bytes text, uint32_t scope, struct arena *a, struct value *key,
                        int n)
{
    return decode_cursor(text, &scope, a, key, n);
}

bool page_cursor_peek(struct bytes text, struct arena *a, struct value *key, int n)
{
    return decode_cursor(text, NULL, a, key, n);
}
