// SPDX-License-Identifier: Apache-2.0
//
// A keyed hash for tables whose keys are chosen by clients. bytes_hash cannot serve there: some
// inputs collide under every seed, and its results are stored on disk, so it cannot change.
#ifndef LEAT_BASE_KEYED_HASH_H
#define LEAT_BASE_KEYED_HASH_H

#include "runtime/base/bytes.h"

// Hashes `b` under a secret, which should be random. With the secret 0 it equals bytes_hash.
uint64_t bytes_hash_keyed(struct bytes b, uint64_t secret);

#endif
