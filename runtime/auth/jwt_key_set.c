// SPDX-License-Identifier: Apache-2.0
//
// The parser of JSON Web Key Sets. Providers publish keys for encryption and keys of newer types
// beside those for signatures, so a key that cannot be used is skipped, as RFC 7517 asks.
#include "runtime/auth/jwt.h"
#include "runtime/base/base64.h"
#include "runtime/base/bytes.h"
#include "runtime/record/json_get.h"

enum { RSA_BYTES_MIN = 256, RSA_BYTES_MAX = 1024, RSA_EXPONENT_BYTES_MAX = 8 };

static const struct {
    const char *kty, *crv;
    enum crypto_key_type type;
    size_t coordinate_bytes;
} jwk_curves[] = {{"EC", "P-256", CRYPTO_KEY_P256, 32},
                  {"EC", "P-384", CRYPTO_KEY_P384, 48},
                  {"EC", "P-521", CRYPTO_KEY_P521, 66},
                  {"OKP", "Ed25519", CRYPTO_KEY_ED25519, 32}};

// Returns the bytes of a field in base64url, which are empty if it is absent or invalid.
static struct bytes jwk_bytes(const struct value *jwk, const char *name, struct arena *a)
{
    struct bytes b;

    return base64url_read(json_get_bytes(jwk, name, a), a, &b) ? b : BYTES_LIT("");
}

// Returns a big-endian number without leading zeros, which libraries add and omit.
static struct bytes jwk_number(const struct value *jwk, const char *name, struct arena *a)
{
    struct bytes b = jwk_bytes(jwk, name, a);

    while (b.n > 0 && b.p[0] == 0)
        b = bytes_of(b.p + 1, b.n - 1);
    return b;
}

// GnuTLS would accept a short modulus, and with the exponent 1 anyone could sign.
static bool jwk_read_rsa(const struct value *jwk, struct arena *a, struct crypto_public_key *out)
{
    struct bytes n = jwk_number(jwk, "n", a), e = jwk_number(jwk, "e", a);

    *out = (struct crypto_public_key){CRYPTO_KEY_RSA, n, e};
    return (n.n > RSA_BYTES_MIN || (n.n == RSA_BYTES_MIN && n.p[0] >= 0x80)) &&
           n.n <= RSA_BYTES_MAX && (e.n > 1 || (e.n == 1 && e.p[0] >= 3)) &&
           e.n <= RSA_EXPONENT_BYTES_MAX;
}

static bool jwk_read_public_key(const struct value *jwk, struct arena *a,
                                struct crypto_public_key *out)
{
    struct bytes kty = json_get_bytes(jwk, "kty", a), crv = json_get_bytes(jwk, "crv", a);

    if (bytes_eq_str(kty, "RSA"))
        return jwk_read_rsa(jwk, a, out);
    for (size_t i = 0; i < ARRAY_LEN(jwk_curves); i++) {
        enum crypto_key_type type = jwk_curves[i].type;
        size_t size = jwk_curves[i].coordinate_bytes;

        if (!bytes_eq_str(kty, jwk_curves[i].kty) || !bytes_eq_str(crv, jwk_curves[i].crv))
            continue;
        if (type == CRYPTO_KEY_ED25519) {
            *out = (struct crypto_public_key){type, jwk_bytes(jwk, "x", a), BYTES_NULL};
            return out->first.n == size;
        }
        *out = (struct crypto_public_key){type, jwk_number(jwk, "x", a), jwk_number(jwk, "y", a)};
        return out->first.n > 0 && out->first.n <= size && out->second.n > 0 &&
               out->second.n <= size;
    }
    return false;
}

static uint64_t jwk_digest(const struct jwt_key *k)
{
    const struct bytes parts[] = {k->kid, bytes_str(k->algorithm != NULL ? k->algorithm->name : ""),
                                  k->public_key.first, k->public_key.second};
    uint64_t id = k->public_key.type;

    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        id = parts[i].n > 0 ? bytes_hash(parts[i], id + i) : id;
    return id;
}

static bool jwk_read(const struct value *jwk, struct arena *a, struct jwt_key *out)
{
    struct bytes alg = json_get_bytes(jwk, "alg", a), use = json_get_bytes(jwk, "use", a);
    struct value operations = json_get(jwk, "key_ops", a);

    *out = (struct jwt_key){.kid = json_get_bytes(jwk, "kid", a),
                            .algorithm = jwt_algorithm_named(alg)};
    if ((!bytes_is_null(use) && !bytes_eq_str(use, "sig")) ||
        (!value_is_nil(&operations) && !jwt_list_has(&operations, "verify", a)) ||
        !jwk_read_public_key(jwk, a, &out->public_key))
        return false;
    out->id = jwk_digest(out);
    return bytes_is_null(alg) ||
           (out->algorithm != NULL && out->algorithm->key_type == out->public_key.type);
}

int jwt_key_set_parse(struct bytes text, struct arena *a, struct jwt_key_set *out, struct err *e)
{
    struct value document, list = VALUE_OF_MISSING, jwk;
    struct value_iter it;
    struct bytes name;
    struct jwt_key key;
    int rc;

    *out = (struct jwt_key_set){.keys = arena_alloc(a, JWT_KEYS_MAX * sizeof *out->keys)};
    if (value_decode(FORMAT_JSON, text, a, &document, NULL) == 0)
        list = json_get(&document, "keys", a);
    if (!value_is_array(&list))
        return err_set(e, LEAT_EINVAL,
                       "not a JSON Web Key Set, which has the array \"keys\"; a provider names its "
                       "own in jwks_uri of /.well-known/openid-configuration");
    value_iter_init(&it, &list, a);
    while ((rc = value_iter_token(&it, &name, &jwk, NULL)) == 1) {
        if (!value_is_object(&jwk) || !jwk_read(&jwk, a, &key))
            continue;
        if (out->n == JWT_KEYS_MAX)
            return err_set(e, LEAT_EINVAL, "the set has more than %d keys", JWT_KEYS_MAX);
        out->keys[out->n++] = key;
        out->id += key.id;
    }
    return rc == 0 ? 0 : err_set(e, LEAT_EINVAL, "the array \"keys\" cannot be read");
}
