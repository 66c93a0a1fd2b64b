// SPDX-License-Identifier: Apache-2.0
//
// Checks the structure of a plan's `code` that was stored without a checksum.
#ifndef LEAT_SCRIPTS_CODE_SIZE_H
#define LEAT_SCRIPTS_CODE_SIZE_H

#include "runtime/base/bytes.h"

// Returns the number of bytes that script_code_digest covers without schemas, or 0 if `code` is
// malformed. A changed byte leaves the number as it is, or makes it 0.
size_t script_code_size(struct bytes code);

#endif
