// SPDX-License-Identifier: Apache-2.0
//
// Base64 with the standard alphabet. Padding is written, and is optional when reading.
#ifndef LEAT_BASE_BASE64_H
#define LEAT_BASE_BASE64_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"

// Decodes the text into the arena. Returns false if it is not base64.
bool base64_read(struct bytes text, struct arena *a, struct bytes *out) LEAT_CHECKED;
// Decodes the alphabet for URLs, which has - and _ instead of + and /.
bool base64url_read(struct bytes text, struct arena *a, struct bytes *out) LEAT_CHECKED;
// Appends the encoding of `data`.
void base64_append(struct buf *out, struct bytes data);

#endif
