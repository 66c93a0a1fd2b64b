// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/blocking_assert.h"

static thread_local bool forbidden;

void blocking_forbid(void)
{
    forbidden = true;
}

bool blocking_is_allowed(void)
{
    return !forbidden;
}
