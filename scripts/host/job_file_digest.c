// SPDX-License-Identifier: Apache-2.0
//
// Hashes the items "job" and "param" of a plan's code, whose format job_code_bundle.c describes.
#include "scripts/job_file_digest.h"

#include "runtime/base/endian.h"
#include "scripts/sandbox/source.h"

static struct bytes take_text(struct bytes *rest)
{
    if (rest->n < sizeof(uint32_t) || load_be32(rest->p) > rest->n - sizeof(uint32_t)) {
        *rest = BYTES_NULL;
        return BYTES_NULL;
    }
    struct bytes text = bytes_of(rest->p + sizeof(uint32_t), load_be32(rest->p));
    *rest = bytes_of(text.p + text.n, rest->n - sizeof(uint32_t) - text.n);
    return text;
}

uint64_t script_job_file_digest(struct bytes code)
{
    uint64_t sum = 0; // a sum, because the order of the parameters is arbitrary

    while (code.n > 0) {
        struct bytes kind = take_text(&code);

        (void)take_text(&code); // the name
        (void)take_text(&code); // the path
        struct bytes content = take_text(&code);
        if (bytes_eq_str(kind, "job")) {
            sum += source_hash_tokens(content);
        } else if (bytes_eq_str(kind, "param")) {
            sum += bytes_hash(content, 0);
        }
    }
    return sum | 1;
}
