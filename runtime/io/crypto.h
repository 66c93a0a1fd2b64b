// SPDX-License-Identifier: Apache-2.0
//
// Cryptographic primitives: SHA-2, HMAC and PBKDF2 from GnuTLS, which is loaded on first use. Any
// thread may call them. Salts, nonces and keys come from random_entropy (base/random.h).
//
// The hash functions fail closed: if GnuTLS is missing or reports an error, they log it and write
// random bytes, which match nothing. Call crypto_load before storing a result, and at startup if
// logins are configured.
#ifndef LEAT_IO_CRYPTO_H
#define LEAT_IO_CRYPTO_H

#include "runtime/base/bytes.h"
#include "runtime/base/err.h"

enum crypto_hash { CRYPTO_SHA256, CRYPTO_SHA512 };
enum { CRYPTO_SHA256_BYTES = 32, CRYPTO_SHA512_BYTES = 64, CRYPTO_DIGEST_BYTES_MAX = 64 };

// Loads GnuTLS until the process exits. Fails with LEAT_EUNSUPPORTED if it is not installed.
int crypto_load(struct err *e) LEAT_CHECKED;

// Returns the number of bytes that the next three functions write to `out`.
size_t crypto_digest_size(enum crypto_hash hash);
void crypto_digest(enum crypto_hash hash, struct bytes data, uint8_t *out);
void crypto_hmac(enum crypto_hash hash, struct bytes key, struct bytes data, uint8_t *out);
// Derives a key with PBKDF2, which is SCRAM's Hi(). It takes milliseconds: call it on a worker.
void crypto_pbkdf2(enum crypto_hash hash, struct bytes password, struct bytes salt,
                   uint32_t iterations, uint8_t *out);

// Compares in a time that depends only on the lengths. Does not load GnuTLS.
bool crypto_equal(struct bytes a, struct bytes b);
// Zeroes a secret in a way that the compiler cannot remove. Does not load GnuTLS.
void crypto_wipe(void *p, size_t n);

#endif
