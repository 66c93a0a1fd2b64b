// SPDX-License-Identifier: Apache-2.0
//
// Cryptographic primitives: SHA-2, HMAC, PBKDF2 and signatures from GnuTLS, which is loaded on
// first use. Any thread may call them. Salts, nonces and keys come from random_entropy
// (base/random.h).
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

enum crypto_key_type {
    CRYPTO_KEY_RSA,
    CRYPTO_KEY_P256,
    CRYPTO_KEY_P384,
    CRYPTO_KEY_P521,
    CRYPTO_KEY_ED25519,
};

enum crypto_signature {
    CRYPTO_RSA_SHA256,
    CRYPTO_RSA_SHA384,
    CRYPTO_RSA_SHA512,
    CRYPTO_RSA_PSS_SHA256,
    CRYPTO_RSA_PSS_SHA384,
    CRYPTO_RSA_PSS_SHA512,
    CRYPTO_ECDSA_SHA256,
    CRYPTO_ECDSA_SHA384,
    CRYPTO_ECDSA_SHA512,
    CRYPTO_EDDSA,
};

struct crypto_public_key {
    enum crypto_key_type type;
    // The modulus and the exponent of RSA, or the coordinates of a point, big-endian and without
    // leading zeros. Ed25519 has only `first`, with its 32 bytes.
    struct bytes first, second;
};

// Returns whether the key has signed `data`. A signature of ECDSA is r and s in their full widths.
bool crypto_verify(const struct crypto_public_key *key, enum crypto_signature algorithm,
                   struct bytes data, struct bytes signature) LEAT_CHECKED;

// Compares in a time that depends only on the lengths. Does not load GnuTLS.
bool crypto_equal(struct bytes a, struct bytes b);
// Zeroes a secret in a way that the compiler cannot remove. Does not load GnuTLS.
void crypto_wipe(void *p, size_t n);

#endif
