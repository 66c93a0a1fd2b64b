// SPDX-License-Identifier: Apache-2.0
#include "runtime/io/crypto.h"

#include <string.h>

#include "runtime/base/random.h"
#include "runtime/base/trace.h"
#include "runtime/io/gnutls_loader.h"

int crypto_load(struct err *e)
{
    return gnu_load(e);
}

size_t crypto_digest_size(enum crypto_hash hash)
{
    return hash == CRYPTO_SHA256 ? CRYPTO_SHA256_BYTES : CRYPTO_SHA512_BYTES;
}

static gnutls_mac_algorithm_t mac_of(enum crypto_hash hash)
{
    return hash == CRYPTO_SHA256 ? GNUTLS_MAC_SHA256 : GNUTLS_MAC_SHA512;
}

// Returns a pointer that is not NULL even if there are no bytes.
static const void *data_of(struct bytes b)
{
    return b.n > 0 ? (const void *)b.p : "";
}

// Replaces the result of a failed computation with bytes that match nothing.
static void fail_closed(const char *what, enum crypto_hash hash, uint8_t *out)
{
    struct err e;

    trace(TRACE_ERROR, "crypto", "cannot compute %s: %s", what,
          gnu_load(&e) < 0 ? e.text : "GnuTLS refused the parameters");
    random_entropy(out, crypto_digest_size(hash));
}

void crypto_digest(enum crypto_hash hash, struct bytes data, uint8_t *out)
{
    gnutls_digest_algorithm_t digest =
        hash == CRYPTO_SHA256 ? GNUTLS_DIG_SHA256 : GNUTLS_DIG_SHA512;

    if (gnu_load(NULL) < 0 || gnu.hash_fast(digest, data_of(data), data.n, out) < 0)
        fail_closed("a digest", hash, out);
}

void crypto_hmac(enum crypto_hash hash, struct bytes key, struct bytes data, uint8_t *out)
{
    if (gnu_load(NULL) < 0 ||
        gnu.hmac_fast(mac_of(hash), data_of(key), key.n, data_of(data), data.n, out) < 0)
        fail_closed("an HMAC", hash, out);
}

void crypto_pbkdf2(enum crypto_hash hash, struct bytes password, struct bytes salt,
                   uint32_t iterations, uint8_t *out)
{
    gnutls_datum_t key = gnu_datum(data_of(password), password.n);
    gnutls_datum_t seed = gnu_datum(data_of(salt), salt.n);

    if (iterations == 0 || gnu_load(NULL) < 0 ||
        gnu.pbkdf2(mac_of(hash), &key, &seed, iterations, out, crypto_digest_size(hash)) < 0)
        fail_closed("PBKDF2", hash, out);
}

bool crypto_equal(struct bytes a, struct bytes b)
{
    volatile uint8_t difference = 0;

    if (a.n != b.n)
        return false;
    for (size_t i = 0; i < a.n; i++)
        difference |= a.p[i] ^ b.p[i];
    return difference == 0;
}

void crypto_wipe(void *p, size_t n)
{
    if (n > 0)
        explicit_bzero(p, n);
}
