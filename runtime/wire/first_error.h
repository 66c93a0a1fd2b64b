// SPDX-License-Identifier: Apache-2.0
//
// The error of a response, wherever in it that stands.
#ifndef LEAT_WIRE_FIRST_ERROR_H
#define LEAT_WIRE_FIRST_ERROR_H

#include "runtime/wire/wire.h"

// The first error code that is not 0, in the order of the wire; 0 if there is none.
int wire_first_error(const struct wire_message *m, int version, const void *response);

#endif
