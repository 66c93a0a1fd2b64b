// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the decoder of HTTP's chunked coding. How the input is split must not matter. The input
// must also survive a round trip as data, and no proper prefix of that body may count as complete.
#include <sys/param.h>

#include "runtime/client/http_get.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum http_chunk_state decode(struct bytes body, size_t piece, struct buf *out)
{
    struct http_chunks c = {0};

    buf_clear(out);
    for (size_t at = 0; at < body.n; at += piece) {
        size_t from = out->n;

        buf_append(out, body.p + at, MIN(piece, body.n - at));
        http_chunks_decode(&c, out, from);
    }
    return c.state;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf whole = BUF_EMPTY, split = BUF_EMPTY, body = BUF_EMPTY;
    struct bytes input = bytes_of(data, size);

    if (size == 0)
        return 0;
    size_t piece = 1 + (size_t)data[size - 1];
    enum http_chunk_state state = decode(input, size, &whole);

    ASSERT(decode(input, 1, &split) == state && bytes_eq(buf_bytes(&whole), buf_bytes(&split)));
    ASSERT(decode(input, piece, &split) == state && bytes_eq(buf_bytes(&whole), buf_bytes(&split)));
    for (size_t at = 0; at < size; at += piece) {
        buf_printf(&body, "%zx\r\n", MIN(piece, size - at));
        buf_append(&body, data + at, MIN(piece, size - at));
        buf_append_str(&body, "\r\n");
    }
    buf_append_str(&body, "0\r\n\r\n");
    ASSERT(decode(buf_bytes(&body), 7, &whole) == CHUNK_DONE && bytes_eq(buf_bytes(&whole), input));
    state = decode(bytes_of(body.p, body.n - 1 - data[0] % body.n), 7, &whole);
    ASSERT(state != CHUNK_DONE && state != CHUNK_MALFORMED);
    buf_deinit(&whole);
    buf_deinit(&split);
    buf_deinit(&body);
    return 0;
}
