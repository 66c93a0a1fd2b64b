// SPDX-License-Identifier: Apache-2.0
#include "runtime/replication/erasure/purge_mark.h"

#include <stdlib.h>

#include "runtime/base/minmax.h"

int64_t purge_mark_of(struct bytes versions)
{
    struct bytes word = BYTES_LIT("\npurged ");
    const uint8_t *line = versions.n > 0 ? memmem(versions.p, versions.n, word.p, word.n) : NULL;
    char digits[24] = "";

    if (line == NULL)
        return 0;
    line += word.n;
    memcpy(digits, line, (size_t)min_i64(versions.p + versions.n - line, sizeof digits - 1));
    return strtoll(digits, NULL, 10);
}
