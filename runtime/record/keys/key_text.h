// SPDX-License-Identifier: Apache-2.0
//
// A record key as it is shown in messages and in the log, which must be valid UTF-8.
#ifndef LEAT_RECORD_KEYS_KEY_TEXT_H
#define LEAT_RECORD_KEYS_KEY_TEXT_H

#include "runtime/base/bytes.h"

// Writes text as it is, a composite key (value_key_bytes) as JSON, and other bytes in hexadecimal.
// The result ends with a NUL, and is cut between two characters if it does not fit.
void key_text_format(struct bytes key, char *out, size_t size);

#endif
