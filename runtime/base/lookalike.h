// SPDX-License-Identifier: Apache-2.0
//
// Decides whether one name is so close to another that the two are hardly different fields.
#ifndef LEAT_BASE_LOOKALIKE_H
#define LEAT_BASE_LOOKALIKE_H

#include "runtime/base/buf.h"

// True if the names differ only in case and separators, in one letter of at least three, or in two
// of at least eight. So `id` and `ip` do not look alike.
bool name_looks_like(struct bytes wanted, struct bytes other);

#endif
