// SPDX-License-Identifier: Apache-2.0
//
// Percent-encoding, for all who build a URL.
#ifndef LEAT_BASE_HTTP_ESCAPE_H
#define LEAT_BASE_HTTP_ESCAPE_H

#include "runtime/base/buf.h"

// Appends text as a segment of a path or as the value of a parameter.
void http_escape(struct bytes text, struct buf *out);

#endif
