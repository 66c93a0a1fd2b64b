// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/principal.h"

struct bytes principal_user(const struct principal *p)
{
    struct bytes name = bytes_str(p->name);
    struct bytes prefix = BYTES_LIT(PRINCIPAL_USER_PREFIX);

    return bytes_starts(name, prefix) ? bytes_of(name.p + prefix.n, name.n - prefix.n) : BYTES_NULL;
}
