// SPDX-License-Identifier: Apache-2.0
//
// Assertions that an event loop thread, such as the broker's, never blocks on a sync. A function
// that may block, even rarely, begins with ASSERT_MAY_BLOCK(), which test builds check.
#ifndef LEAT_BASE_BLOCKING_ASSERT_H
#define LEAT_BASE_BLOCKING_ASSERT_H

#include "runtime/base/assert.h"

// Forbids blocking on the calling thread for the rest of its life.
void blocking_forbid(void);
bool blocking_is_allowed(void);

#define ASSERT_MAY_BLOCK() DEBUG_ASSERT(blocking_is_allowed())

#endif
