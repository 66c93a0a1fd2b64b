// SPDX-License-Identifier: Apache-2.0
//
// Of a token's header only `alg`, `kid` and `crit` are read. A key or a URL in it (`jwk`, `jku`,
// `x5c`, `x5u`) is ignored, since whoever has written the token has chosen it.
#include "runtime/auth/jwt.h"

#include "runtime/auth/jwt_verifier.h"
#include "runtime/base/base64.h"
#include "runtime/base/bytes_split.h"
#include "runtime/record/json_get.h"

#define NUMERIC_DATE_MAX 1e14 // seconds; as milliseconds it is far within 64 bits

static const struct jwt_algorithm jwt_algorithms[] = {
    {"RS256", CRYPTO_KEY_RSA, CRYPTO_RSA_SHA256},
    {"RS384", CRYPTO_KEY_RSA, CRYPTO_RSA_SHA384},
    {"RS512", CRYPTO_KEY_RSA, CRYPTO_RSA_SHA512},
    {"PS256", CRYPTO_KEY_RSA, CRYPTO_RSA_PSS_SHA256},
    {"PS384", CRYPTO_KEY_RSA, CRYPTO_RSA_PSS_SHA384},
    {"PS512", CRYPTO_KEY_RSA, CRYPTO_RSA_PSS_SHA512},
    {"ES256", CRYPTO_KEY_P256, CRYPTO_ECDSA_SHA256},
    {"ES384", CRYPTO_KEY_P384, CRYPTO_ECDSA_SHA384},
    {"ES512", CRYPTO_KEY_P521, CRYPTO_ECDSA_SHA512},
    {"EdDSA", CRYPTO_KEY_ED25519, CRYPTO_EDDSA},
};

const struct jwt_algorithm *jwt_algorithm_named(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_LEN(jwt_algorithms); i++)
        if (bytes_eq_str(name, jwt_algorithms[i].name))
            return &jwt_algorithms[i];
    return NULL;
}

bool jwt_list_has(const struct value *list, const char *text, struct arena *a)
{
    struct value_iter it;
    struct value item;
    struct bytes name;

    if (!value_is_array(list))
        return false;
    value_iter_init(&it, list, a);
    while (value_iter_next(&it, &name, &item, NULL) == 1)
        if (item.type == VALUE_TEXT && bytes_eq_str(item.s, text))
            return true;
    return false;
}

bool jwt_has_form(struct bytes token)
{
    (void)bytes_take_until(&token, '.');
    (void)bytes_take_until(&token, '.');
    return !bytes_is_null(token);
}

static bool decode_object(struct bytes part, struct arena *a, struct value *out)
{
    struct bytes json;

    return base64url_read(part, a, &json) && value_decode(FORMAT_JSON, json, a, out, NULL) == 0 &&
           value_is_object(out);
}

// Returns whether the object has the field, even if its value cannot be decoded.
static bool has_field(const struct value *object, const char *name, struct arena *a)
{
    struct value v;

    return value_member_token(object, bytes_str(name), a, &v, NULL) != 0 || v.type != VALUE_MISSING;
}

static bool read_numeric_date(const struct value *claims, const char *name, struct arena *a,
                              int64_t *ms)
{
    double seconds = json_get_real(claims, name, -1, a);

    if (seconds < 0 || seconds > NUMERIC_DATE_MAX)
        return false;
    *ms = (int64_t)(seconds * 1000);
    return true;
}

static bool subject_is_valid(struct bytes subject)
{
    for (size_t i = 0; i < subject.n; i++)
        if (subject.p[i] < ' ' || subject.p[i] == 0x7f)
            return false;
    return subject.n > 0 && subject.n <= JWT_SUBJECT_BYTES_MAX && bytes_is_utf8(subject);
}

// The messages quote nothing of a token, since they go to the client and to the audit trail.
int jwt_parse(struct bytes token, struct arena *a, struct jwt *out, struct err *e)
{
    struct bytes rest = token;
    struct bytes first = bytes_take_until(&rest, '.'), second = bytes_take_until(&rest, '.');
    struct value header;

    *out = (struct jwt){.signed_part = bytes_of(token.p, first.n + 1 + second.n)};
    if (token.n > JWT_BYTES_MAX)
        return err_set(e, LEAT_EINVAL, "the token is longer than %d bytes", JWT_BYTES_MAX);
    // With padding, which RFC 7515 forbids, one token could fill the cache in many spellings.
    if (bytes_is_null(rest) || memchr(rest.p, '=', rest.n) != NULL ||
        !decode_object(first, a, &header) || !decode_object(second, a, &out->claims) ||
        !base64url_read(rest, a, &out->signature))
        return err_set(e, LEAT_EINVAL, "the token is not a signed JWT");
    out->algorithm = jwt_algorithm_named(json_get_bytes(&header, "alg", a));
    out->kid = json_get_bytes(&header, "kid", a);
    out->subject = json_get_bytes(&out->claims, "sub", a);
    if (out->algorithm == NULL)
        return err_set(e, LEAT_EINVAL,
                       "the token's `alg` is not supported: sign it with a private key, such as by "
                       "RS256, PS256, ES256 or EdDSA");
    if (has_field(&header, "crit", a))
        return err_set(e, LEAT_EINVAL, "the token requires an extension of JWT in `crit`");
    if (!subject_is_valid(out->subject))
        return err_set(
            e, LEAT_EINVAL,
            "the token needs `sub`, a string of 1 to %d bytes without control characters",
            JWT_SUBJECT_BYTES_MAX);
    if (!read_numeric_date(&out->claims, "exp", a, &out->expires_ms))
        return err_set(e, LEAT_EINVAL, "the token needs `exp`, in seconds since 1970");
    if (has_field(&out->claims, "nbf", a) &&
        !read_numeric_date(&out->claims, "nbf", a, &out->not_before_ms))
        return err_set(e, LEAT_EINVAL, "the token's `nbf` must be in seconds since 1970");
    return 0;
}
