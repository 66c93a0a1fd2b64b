// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/restore/reused_offsets.h"

#include "runtime/base/bytes_split.h"

static uint64_t take_number(struct bytes *line)
{
    struct bytes digits = bytes_take_until(line, ' ');
    uint64_t n = 0;

    for (size_t i = 0; i < digits.n; i++)
        n = n * 10 + (uint64_t)(digits.p[i] - '0');
    return n;
}

const struct reused_offsets *reused_offsets_parse(struct bytes text, struct bytes topic,
                                                  struct arena *a)
{
    const struct reused_offsets *newest = NULL;

    while (text.n > 0) {
        struct bytes line = bytes_take_until(&text, '\n');
        uint64_t nonce = take_number(&line);

        if (line.n == 0 || !bytes_eq(bytes_take_until(&line, ' '), topic))
            continue;
        struct reused_offsets *r = arena_alloc(a, sizeof *r);
        *r = (struct reused_offsets){.nonce = nonce,
                                     .ends = arena_alloc(a, (line.n + 1) * sizeof *r->ends),
                                     .earlier = newest};
        while (line.n > 0)
            r->ends[r->n_ends++] = (int64_t)take_number(&line);
        newest = r;
    }
    return newest;
}

uint64_t reused_offsets_nonce(const struct reused_offsets *r, int32_t partition, int64_t offset)
{
    for (; r != NULL && partition >= 0; r = r->earlier)
        if (r->nonce != 0 && offset >= (partition < r->n_ends ? r->ends[partition] : 0))
            return r->nonce;
    return 0;
}
