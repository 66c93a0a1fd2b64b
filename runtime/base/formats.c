// SPDX-License-Identifier: Apache-2.0
//
// The feature level of the process, which the server keeps equal to that of its peers.
#include "runtime/base/formats.h"

#include <stdatomic.h>

static atomic_int level_in_use = FEATURE_LEVEL;
static atomic_bool is_held;

int feature_level(void)
{
    return level_in_use;
}

void feature_level_set(int level)
{
    level_in_use = level;
}

void feature_level_hold(void)
{
    is_held = true;
}

bool feature_level_is_held(void)
{
    return is_held;
}
