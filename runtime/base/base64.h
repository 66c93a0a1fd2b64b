// SPDX-License-Identifier: Apache-2.0
//
// Reads base64 with the standard alphabet. The padding may be left out.
#ifndef LEAT_BASE_BASE64_H
#define LEAT_BASE_BASE64_H

#include "runtime/base/arena.h"

// Returns false if the text is not base64. The bytes are in the arena.
bool base64_read(struct bytes text, struct arena *a, struct bytes *out) LEAT_CHECKED;

#endif
