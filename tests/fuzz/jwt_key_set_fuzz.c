// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the parser of JSON Web Key Sets, and hands each key that it accepts to GnuTLS.
#include <stdlib.h>

#include "runtime/auth/jwt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool condition)
{
    if (!condition)
        abort();
}

static void use_key(const struct jwt_key *k)
{
    static const struct {
        const char *algorithm;
        size_t signature_bytes;
    } of_type[] = {[CRYPTO_KEY_RSA] = {"RS256", 0},
                   [CRYPTO_KEY_P256] = {"ES256", 64},
                   [CRYPTO_KEY_P384] = {"ES384", 96},
                   [CRYPTO_KEY_P521] = {"ES512", 132},
                   [CRYPTO_KEY_ED25519] = {"EdDSA", 64}};
    const struct crypto_public_key *key = &k->public_key;
    const struct jwt_algorithm *algorithm =
        k->algorithm != NULL ? k->algorithm
                             : jwt_algorithm_named(bytes_str(of_type[key->type].algorithm));
    size_t n = key->type == CRYPTO_KEY_RSA ? key->first.n : of_type[key->type].signature_bytes;
    uint8_t signature[1024];

    require(algorithm->key_type == key->type && n <= sizeof signature);
    require(key->type != CRYPTO_KEY_RSA || n > 256 || (n == 256 && key->first.p[0] >= 0x80));
    memset(signature, 1, n);
    require(!crypto_verify(key, algorithm->signature, BYTES_LIT("data"), bytes_of(signature, n)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a = {0};
    struct jwt_key_set set;

    if (jwt_key_set_parse(bytes_of(data, size), &a, &set, NULL) == 0)
        for (size_t i = 0; i < set.n; i++)
            use_key(&set.keys[i]);
    arena_deinit(&a);
    return 0;
}
