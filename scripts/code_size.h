// SPDX-License-Identifier: Apache-2.0
//
// Inspects the `code` of a plan without loading it, such as code that has no checksum.
#ifndef LEAT_SCRIPTS_CODE_SIZE_H
#define LEAT_SCRIPTS_CODE_SIZE_H

#include "runtime/base/bytes.h"

// Returns the number of bytes that script_code_digest covers without schemas, or 0 if `code` is
// malformed. A changed byte leaves the number as it is, or makes it 0.
size_t script_code_size(struct bytes code);
// Returns whether the code has a value for that parameter.
bool script_code_has_param(struct bytes code, const char *name);

#endif
