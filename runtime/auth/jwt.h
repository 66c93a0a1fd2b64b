// SPDX-License-Identifier: Apache-2.0
//
// Parsers of JSON Web Tokens in the compact form (RFC 7515, RFC 7519) and of JSON Web Key Sets
// (RFC 7517). They verify nothing, and their results point into their input and into the arena.
//
//   token = base64url(header) "." base64url(claims) "." base64url(signature)
#ifndef LEAT_AUTH_JWT_H
#define LEAT_AUTH_JWT_H

#include "runtime/io/crypto.h"
#include "runtime/record/value.h"

enum { JWT_KEYS_MAX = 100 };

// A value of `alg`. Only algorithms with public keys have one.
struct jwt_algorithm {
    const char *name;
    enum crypto_key_type key_type;
    enum crypto_signature signature;
};

struct jwt {
    const struct jwt_algorithm *algorithm;
    struct bytes kid; // BYTES_NULL if the header names no key
    struct bytes signed_part, signature;
    struct value claims; // an object
    struct bytes subject;
    int64_t not_before_ms, expires_ms;
};

struct jwt_key {
    uint64_t id;                           // a digest of the other fields
    struct bytes kid;                      // BYTES_NULL if the key has no name
    const struct jwt_algorithm *algorithm; // NULL: any for this type of key
    struct crypto_public_key public_key;
};

struct jwt_key_set {
    struct jwt_key *keys;
    size_t n;
    uint64_t id; // a digest of the keys that does not depend on their order
};

// Returns NULL if the algorithm is not supported.
const struct jwt_algorithm *jwt_algorithm_named(struct bytes name);
// Returns whether `list` is an array with this string among its elements.
bool jwt_list_has(const struct value *list, const char *text, struct arena *a);
// Parses a token, which must have `sub` and `exp`. Fails with LEAT_EINVAL.
int jwt_parse(struct bytes token, struct arena *a, struct jwt *out, struct err *e) LEAT_CHECKED;
// Parses a key set, and skips the keys that cannot verify a token. Fails with LEAT_EINVAL.
int jwt_key_set_parse(struct bytes text, struct arena *a, struct jwt_key_set *out,
                      struct err *e) LEAT_CHECKED;

#endif
