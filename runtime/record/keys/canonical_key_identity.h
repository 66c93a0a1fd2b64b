// SPDX-License-Identifier: Apache-2.0
//
// A canonical encoding of keys (their "identity"): two keys have the same bytes if and only if they
// have the same value, regardless of format, schema or field order. The bytes are stored in job
// databases, so the encoding must not change between releases.
#ifndef LEAT_RECORD_KEYS_CANONICAL_KEY_IDENTITY_H
#define LEAT_RECORD_KEYS_CANONICAL_KEY_IDENTITY_H

#include "runtime/record/value.h"

// The first byte of every canonical key encoding. A key in Confluent's wire format starts with 0.
enum { IDENTITY_MARK = 0xff };

// Writes the key's canonical encoding to the arena. Fails if a part of the key cannot be decoded.
int identity_of(const struct value *key, struct arena *a, struct bytes *out,
                struct err *e) LEAT_CHECKED;

#endif
