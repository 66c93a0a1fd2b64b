// SPDX-License-Identifier: Apache-2.0
#include "runtime/backup/chunk_digest.h"

#include <blake2.h>

#include "runtime/base/dynlib.h"
#include "runtime/base/hex.h"

static_assert(__builtin_types_compatible_p(blake2b_fn, typeof(blake2b)), "libb2 has changed");

int digester_load(struct digester *d, struct err *e)
{
    if (dynlib_bind(dynlib_open(NULL, "libb2.so.1"), "blake2b", &d->blake2b))
        return 0;
    return err_set(e, LEAT_EUNSUPPORTED,
                   "cannot load libb2 (%s); on Debian: apt-get install libb2-1", dynlib_error());
}

struct digest digest_of(const struct digester *d, struct bytes b)
{
    uint8_t hash[DIGEST_DIGITS / 2];
    struct digest out;
    int rc = d->blake2b(hash, b.p, NULL, sizeof hash, b.n, 0);

    ASSERT(rc == 0);
    hex_write(bytes_of(hash, sizeof hash), out.text);
    return out;
}
