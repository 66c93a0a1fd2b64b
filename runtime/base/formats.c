// SPDX-License-Identifier: Apache-2.0
//
// The feature level of the process, which the server keeps equal to that of its peers.
#include "runtime/base/formats.h"

#include <stdatomic.h>

static atomic_int level_in_use = FEATURE_LEVEL;

int feature_level(void)
{
    return level_in_use;
}

void feature_level_set(int level)
{
    level_in_use = level;
}
